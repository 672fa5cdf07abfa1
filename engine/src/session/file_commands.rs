//! Runs the commands that write files. They involve no node.

use std::{io, path::Path};

use super::CommandSender;
use crate::{
    command::{ScreenFormat, SessionCommand},
    dht::{CommandReply, Warning, plain_error_message, pluralize},
    files,
};

/// File extensions of binary formats, under which text must not be saved.
const BINARY_EXTENSIONS: [&str; 21] = [
    "png", "jpg", "jpeg", "gif", "bmp", "webp", "avif", "heic", "tif", "tiff", "ico", "pdf", "ps", "eps", "svgz",
    "xls", "xlsx", "ods", "gz", "zst", "zip",
];

/// The formats that `export` supports, as listed in its error message.
const EXPORT_FORMATS_HINT: &str = ".json, .csv or .dot";
/// The formats that `screen` supports, with advice for slide programs that cannot import SVG.
const SCREEN_FORMATS_HINT: &str = ".svg or .txt. `rsvg-convert -o x.png x.svg` or a browser converts an SVG";

/// The error message for `record off` if there is no recording.
pub(super) const NOT_RECORDING_MESSAGE: &str = "record: not recording";

/// Renders the document to export to a path, optionally with recent events as JSON Lines. The error is a message for
/// the user.
pub type DocumentRenderer<'a> = dyn Fn(&Path, Option<&str>) -> Result<String, String> + 'a;

/// The ID and result of a command that involves no node.
pub struct CommandReceipt {
    pub command_id: u64,
    /// The result, or `None` if it arrives later as an event.
    pub answer: Option<CommandReply>,
}

/// Runs a command that writes a file. `render_document` and `render_screen` produce the contents.
///
/// `record off` waits for the file on another thread, so that the user interface stays responsive.
pub fn run_file_command(
    commands: &mut CommandSender,
    line: String,
    command: SessionCommand,
    render_document: &DocumentRenderer,
    render_screen: &dyn Fn(ScreenFormat) -> String,
) -> CommandReceipt {
    if let SessionCommand::Record { file, .. } = &command
        && let Some(remote) = commands.remote().cloned()
    {
        return commands.run_local(line, || match file {
            Some(file) => remote.start_recording(file).into(),
            None => remote.stop_recording().into(),
        });
    }

    match command {
        SessionCommand::Record { file: None, .. } => stop_recording(commands, line),
        SessionCommand::Record { file: Some(file), last } => {
            // The recording starts first, so that it includes this command.
            let result = commands.hub.start_recording(&file, last, None);
            commands.run_local(line, || result.map(|()| format!("recording to {}", file.display())).into())
        }
        SessionCommand::Export { file, last } => {
            let recent_events = last.map(|period| commands.hub.recent_events_as_json(period));
            let export = || {
                check_extension("export", &file, EXPORT_FORMATS_HINT)?;
                let document = render_document(&file, recent_events.as_deref())?;
                save("export", &file, &document)
            };
            commands.run_local(line, || export().into())
        }
        SessionCommand::Screen { file, format: drawing } => {
            let save_screen = || {
                check_extension("screen", &file, SCREEN_FORMATS_HINT)?;
                save("screen", &file, &render_screen(drawing))
            };
            commands.run_local(line, || save_screen().into())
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

/// Rejects a path that has the extension of a binary format.
fn check_extension(command: &str, path: &Path, supported: &str) -> Result<(), String> {
    let Some(extension) = path.extension() else { return Ok(()) };
    if BINARY_EXTENSIONS.iter().any(|binary| extension.eq_ignore_ascii_case(binary)) {
        return Err(format!(
            "{command}: {} not saved: this format is not supported. Use a name that ends in {supported}",
            path.display()
        ));
    }
    Ok(())
}

/// Replaces the file at `path` with `contents`, and returns the result of the command.
fn save(command: &str, path: &Path, contents: &str) -> Result<String, String> {
    files::replace(path, contents.as_bytes()).map_err(|error| write_error_message(command, path, &error))?;
    Ok(format!("{command}: saved {}", path.display()))
}

pub(super) fn already_recording_message(path: &Path) -> String {
    format!("record: already recording to {}: run `record off` first", path.display())
}

pub(super) fn write_error_message(command: &str, path: &Path, error: &io::Error) -> String {
    format!("{command}: cannot write {}: {}", path.display(), plain_error_message(error))
}

/// Returns the result of `record off`. `line_count` is `None` if the recording is incomplete.
pub(super) fn recording_result(path: &Path, line_count: Option<u64>) -> Result<String, String> {
    let file = path.display().to_string();
    let Some(line_count) = line_count else {
        return Err(Warning::Incomplete { file }.to_string());
    };

    let line_count = usize::try_from(line_count).unwrap_or(usize::MAX);
    Ok(format!("recorded {} to {file}", pluralize(line_count, "line")))
}

pub(super) fn unavailable_message(command: &SessionCommand) -> String {
    format!("{command}: not available here")
}
