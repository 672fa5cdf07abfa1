//! Runs commands on a node in another process, one after another, and waits for their results.

use std::{
    io::{self, BufRead as _},
    sync::mpsc::{Receiver, channel},
    thread,
    time::Duration,
};

use serde::Deserialize;

use super::{AttachTarget, connection::Connection, write_line};
use crate::{encoding::MAX_LINE_BYTES, event::CommandId, recording::OpenError};

/// How long the node must be silent before its history counts as complete.
///
/// A node first repeats its recent events and then sends a clock event, but older versions omit the clock event.
const HISTORY_TIMEOUT: Duration = Duration::from_secs(2);

/// The fields of an event that are needed to find the result of a command.
#[derive(Deserialize)]
struct PartialEvent {
    #[serde(rename = "event")]
    kind: String,
    #[serde(default, rename = "n")]
    command_id: CommandId,
    #[serde(default)]
    line: String,
    #[serde(default)]
    ok: bool,
    #[serde(default)]
    verdict: String,
}

/// Runs commands in order, and passes each result to `print`. Returns whether all of them succeeded.
///
/// # Errors
/// Returns an error if the connection cannot be established, or if it ends before the last result.
pub fn run_remote_commands(
    place: &AttachTarget,
    commands: &[String],
    print: &mut dyn FnMut(&str),
) -> Result<bool, OpenError> {
    let mut connection = Connection::open(place, None)?;
    if let Some(program) = connection.host_program.take() {
        print(&format!("{program} takes no commands from attached sessions; use the program directly"));
        return Ok(false);
    }
    let mut writer = connection.writer.take().ok_or(OpenError::Closed)?;
    let events = spawn_reader(connection)?;
    skip_history(&events);

    let mut all_succeeded = true;
    for command in commands {
        let command = command.trim();
        if command.is_empty() || command.contains(['\n', '\r']) || command.len() >= MAX_LINE_BYTES {
            print("a command must be a single, non-empty line");
            all_succeeded = false;
            continue;
        }

        write_line(&mut writer, command).map_err(|_| OpenError::Closed)?;
        let started = wait_for(&events, |event| event.kind == "command" && event.line == command)?;
        let result =
            wait_for(&events, |event| event.kind == "command_finished" && event.command_id == started.command_id)?;
        print(&result.verdict);
        all_succeeded &= result.ok;
    }
    Ok(all_succeeded)
}

/// Spawns a thread that parses the events of a connection. It skips lines that it cannot parse.
fn spawn_reader(mut connection: Connection) -> io::Result<Receiver<PartialEvent>> {
    let (sender, receiver) = channel();
    thread::Builder::new().name("lines".to_owned()).spawn(move || {
        let mut line = Vec::new();
        while connection.reader.read_until(b'\n', &mut line).is_ok_and(|length| length > 0) {
            if let Ok(event) = serde_json::from_slice(&line)
                && sender.send(event).is_err()
            {
                return;
            }
            line.clear();
        }
    })?;
    Ok(receiver)
}

/// Discards the past events that a node sends to every new connection.
fn skip_history(events: &Receiver<PartialEvent>) {
    while let Ok(event) = events.recv_timeout(HISTORY_TIMEOUT) {
        if event.kind == "clock" {
            break;
        }
    }
}

fn wait_for(
    events: &Receiver<PartialEvent>,
    predicate: impl Fn(&PartialEvent) -> bool,
) -> Result<PartialEvent, OpenError> {
    events.iter().find(predicate).ok_or(OpenError::Closed)
}
