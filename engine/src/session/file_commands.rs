//! Runs the commands that write files. They involve no node.

use super::{
    CommandSender,
    commands::{CommandReceipt, unavailable_message},
};
use crate::{command::SessionCommand, event::CommandReply, export::Renderers};

/// Runs a command that writes a file.
///
/// `record off` waits for the file on another thread, so that the user interface stays responsive.
pub fn run_file_command(
    commands: &mut CommandSender,
    line: String,
    command: SessionCommand,
    renderers: Renderers<'_>,
) -> CommandReceipt {
    match command {
        SessionCommand::Record { file: None, .. } => stop_recording(commands, line),
        SessionCommand::Record { file: Some(file), last } => {
            // The recording starts first, so that it includes this command.
            let result = commands.hub.start_recording(&file, last, None);
            commands.run_local(line, || result.map(|()| format!("recording to {}", file.display())).into())
        }
        SessionCommand::Export { file, last } => {
            let recent_events = last.map(|period| commands.hub.recent_events_as_json(period));
            commands.run_local(line, || renderers.save_document(&file, recent_events.as_deref()).into())
        }
        SessionCommand::Screen { file, format } => {
            commands.run_local(line, || renderers.save_screen(&file, format).into())
        }
        other => commands.run_local(line, || CommandReply::failed(unavailable_message(&other))),
    }
}

fn stop_recording(commands: &mut CommandSender, line: String) -> CommandReceipt {
    let command_id = commands.start_local(line);
    let hub = commands.hub.clone();
    let on_closed = move |result: Result<String, String>| {
        hub.finish_command(command_id, result.into());
    };

    let answer = match commands.hub.stop_recording(on_closed) {
        Ok(()) => None,
        Err(message) => Some(commands.hub.finish_command(command_id, CommandReply::failed(message))),
    };
    CommandReceipt { command_id, answer }
}
