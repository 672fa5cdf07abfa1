//! Reads the file of `put --file`, and writes that of `get --output`. The node sees only a plain `put` or `get`.

use std::{
    fs::File,
    io::ErrorKind,
    path::{Path, PathBuf},
};

use crate::{
    command::{Command, Destination, NodeCommand, SessionCommand},
    dht::plain_error_message,
    encoding, files,
    format::{pluralize, preview_value, sanitize_input},
    node::MAX_MESSAGE_SIZE,
    state::Query,
};

/// What people write before a file name in a value, following curl, the shell, or the option itself.
const FILE_MARKERS: [&str; 3] = ["@", "<", "--file"];

/// A command whose file, if it has one, has been dealt with.
pub struct ResolvedCommand {
    pub command: Command,
    /// Where to write the value that the command finds.
    pub destination: Option<Destination>,
}

/// Turns `put --file` and `get --output` into commands for the node. Other commands are returned unchanged.
///
/// # Errors
/// Returns the result of the command if its file cannot be read or is too large.
pub fn resolve(command: Command) -> Result<ResolvedCommand, String> {
    Ok(match command {
        Command::Session(SessionCommand::PutFile { file, key, in_region }) => {
            let command = Command::Node(NodeCommand::Put { key, value: read(&file)?, in_region });
            ResolvedCommand { command, destination: None }
        }
        Command::Session(SessionCommand::GetToFile { destination, key }) => {
            ResolvedCommand { command: Command::Node(NodeCommand::Get { key }), destination: Some(destination) }
        }
        command => ResolvedCommand { command, destination: None },
    })
}

fn read(path: &Path) -> Result<Vec<u8>, String> {
    let result = File::open(path).and_then(|file| encoding::read_limited(&file, MAX_MESSAGE_SIZE as u64));
    result.map_err(|error| match error.kind() {
        ErrorKind::FileTooLarge => format!(
            "put: {} is too large; a key and its value must fit in a {} KiB message",
            path.display(),
            MAX_MESSAGE_SIZE / 1024
        ),
        ErrorKind::NotFound if path == Path::new("-") => {
            "put: `--file` needs a file; for standard input, use /dev/stdin".to_owned()
        }
        _ => format!("put: cannot read {}: {}", path.display(), plain_error_message(&error)),
    })
}

/// Returns the value to write for a finished `get`, or `None` if it has failed.
pub fn found_value(query: &Query) -> Option<&[u8]> {
    if query.is_successful() { query.best_value().map(|(value, _)| value) } else { None }
}

/// Writes the value that `query` has found to a file, and returns a message for the user.
///
/// # Errors
/// Returns a message if the file cannot be written. Its old contents are then preserved.
pub fn save(query: &Query, value: &[u8], path: &Path) -> Result<String, String> {
    files::replace(path, value, files::DEFAULT_FILE_MODE)
        .map_err(|error| format!("get: cannot write {}: {}", path.display(), plain_error_message(&error)))?;
    Ok(describe_saved(query, value, &path.display().to_string()))
}

/// Says what was written, and which value that was if there were several.
pub fn describe_saved(query: &Query, value: &[u8], destination: &str) -> String {
    let saved = format!("saved {} to {destination}", pluralize(value.len(), "byte"));
    match query.values.len() {
        ..=1 => saved,
        count => format!("{saved}; of the {count} different values, this is {}", preview_value(value)),
    }
}

/// Mentions `--file` if the value of a `put` looks like an attempt to store a file that exists.
pub fn file_hint(command: &Command) -> Option<String> {
    let Command::Node(NodeCommand::Put { value, .. }) = command else { return None };
    let text = str::from_utf8(value).ok()?;
    let name = FILE_MARKERS.iter().find_map(|marker| text.strip_prefix(marker))?.trim_start_matches('=').trim();

    let path: PathBuf = files::expand_tilde(name.trim_matches(['"', '\'']));
    path.is_file().then(|| {
        format!(
            "put: the value is the text `{}`; to store the contents of that file, use `put --file {} KEY`",
            sanitize_input(text),
            sanitize_input(name)
        )
    })
}
