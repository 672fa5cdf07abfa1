//! Reads script files and validates their commands before any of them runs.

use std::{
    fs::File,
    path::{Path, PathBuf},
};

use super::Outline;
use crate::script::variables::find_misspelled_variable;
use kadscope_engine::{
    command::{
        Context, MIN_PEER_SUFFIX_LEN, NameMatch, ParseError, command_for_line, has_command, needs_demo, parse,
        parse_node_index, strip_decorations,
    },
    dht::{IdSpace, PeerId, id_space::is_number, name::parse_typed_address, peer_id_from_address},
    encoding::{self, LineError, Lines},
    format::sanitize_input,
    recording::is_recording_file,
};

/// The size limit for any script file, which is several times what it takes to fill a store with the largest values.
const MAX_SCRIPT_BYTES: u64 = 256 * 1024 * 1024;
/// The size limit for scripts that are played in the UI, which blocks while the file is read.
const MAX_PLAYABLE_BYTES: u64 = 1024 * 1024;

/// The reason why a script cannot run.
#[derive(Debug, thiserror::Error)]
pub enum ScriptError {
    /// A line is invalid. The string describes its location.
    #[error("{0}: {1}")]
    Line(String, InvalidLine),
    #[error("{}: {}", .0.display(), .1)]
    Unreadable(PathBuf, LineError),
    #[error("{}: this is a recording, not a script; use `kadscope replay FILE` to play it", .0.display())]
    IsRecording(PathBuf),
    #[error("{}: the explorer can only play scripts from regular files of up to 1 MiB", .0.display())]
    NotPlayable(PathBuf),
}

impl ScriptError {
    fn at_line(path: &Path, line_number: usize, error: InvalidLine) -> Self {
        Self::Line(format!("{} line {line_number}", path.display()), error)
    }
}

/// The reason why a line of a script was rejected.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error)]
pub enum InvalidLine {
    #[error("{0}")]
    Parse(ParseError),
    #[error("{0}: needs a demo network; start one with --demo")]
    NeedsDemo(String),
    #[error("unknown variable {{{}}}; did you mean {{{suggestion}}}?", sanitize_input(.name))]
    UnknownVariable { name: String, suggestion: &'static str },
}

/// The network in which a script is going to run.
#[derive(Clone, Copy)]
pub struct Network<'a> {
    /// Resolves the name of a demo node to its peer ID.
    pub find_node: &'a dyn Fn(&str) -> Option<PeerId>,
    pub is_demo: bool,
    pub ids: Option<IdSpace>,
}

/// Loads a script for playback in the UI.
///
/// # Errors
/// Fails if the path is not a regular file, or if the file is too large, unreadable or invalid.
pub fn load(path: &Path, network: Network) -> Result<Outline, ScriptError> {
    if let Ok(metadata) = path.metadata()
        && (!metadata.is_file() || metadata.len() > MAX_PLAYABLE_BYTES)
    {
        return Err(ScriptError::NotPlayable(path.to_owned()));
    }

    read_with_captions(path, network)
}

/// Reads a script whose comments are shown as captions, and checks the variables in its captions and questions.
///
/// # Errors
/// Fails if the file cannot be read, or if a line has an invalid command or a misspelled variable.
pub fn read_with_captions(path: &Path, network: Network) -> Result<Outline, ScriptError> {
    let lines = read_checked_lines(path, network)?;
    for (line_number, line) in (1..).zip(&lines) {
        let is_displayed = !has_command(line) || command_for_line(line).is_some_and(|spec| spec.name == "quiz");
        if is_displayed && let Some(typo) = find_misspelled_variable(line) {
            let error = InvalidLine::UnknownVariable { name: typo.name.to_owned(), suggestion: typo.suggestion };
            return Err(ScriptError::at_line(path, line_number, error));
        }
    }
    Ok(parse_outline(path, &lines, network))
}

/// Reads a script whose captions are not shown.
///
/// # Errors
/// Fails if the file cannot be read, or at the first line that is not a valid command.
pub fn read(path: &Path, network: Network) -> Result<Outline, ScriptError> {
    Ok(parse_outline(path, &read_checked_lines(path, network)?, network))
}

/// Parses a script, and adds the name of its file to the warnings.
fn parse_outline(path: &Path, lines: &[String], network: Network) -> Outline {
    let mut outline = Outline::parse(lines).with_ids(network.ids);
    for warning in &mut outline.warnings {
        *warning = format!("{} {warning}", path.display());
    }
    outline
}

fn read_checked_lines(path: &Path, network: Network) -> Result<Vec<String>, ScriptError> {
    match read_lines(path, network) {
        Err(_) if is_recording_file(path) => Err(ScriptError::IsRecording(path.to_owned())),
        result => result,
    }
}

fn read_lines(path: &Path, network: Network) -> Result<Vec<String>, ScriptError> {
    let read_error = |error| ScriptError::Unreadable(path.to_owned(), error);

    let bytes = File::open(path).and_then(|file| encoding::read_limited(&file, MAX_SCRIPT_BYTES));
    let text = encoding::try_decode(&bytes.map_err(|error| read_error(error.into()))?).map_err(read_error)?;

    let mut lines = Vec::new();
    for line in Lines::new(text.as_bytes()) {
        let (line_number, line) = line.map_err(read_error)?;
        check_line(&line, network).map_err(|error| ScriptError::at_line(path, line_number, error))?;

        if has_command(&line) || line.trim_start().starts_with('#') {
            lines.push(strip_decorations(&line).to_owned());
        } else {
            lines.push(String::new());
        }
    }
    Ok(lines)
}

/// Validates a line as far as possible without running it.
///
/// Peers that are given by a suffix of their ID can only be resolved at run time, so any suffix is accepted here.
///
/// # Errors
/// Fails if the line does not parse, or if it needs a demo network and there is none.
pub fn check_line(line: &str, network: Network) -> Result<(), InvalidLine> {
    if !has_command(line) {
        return Ok(());
    }

    if !network.is_demo && needs_demo(line) {
        return Err(InvalidLine::NeedsDemo(sanitize_input(line.trim())));
    }

    let peer_in_address =
        line.split_whitespace().filter_map(parse_typed_address).find_map(|address| peer_id_from_address(&address));
    let placeholder_peer = peer_in_address.unwrap_or_else(PeerId::random);
    let find_peer = |word: &str| match (network.find_node)(word) {
        Some(peer) => NameMatch::One(peer),
        None if word.len() < MIN_PEER_SUFFIX_LEN || parse_node_index(word).is_some() => NameMatch::None,
        None if network.ids.is_some() && is_number(word) => NameMatch::None,
        None => NameMatch::One(placeholder_peer),
    };

    let context = Context { find_peer: &find_peer, is_demo: network.is_demo, ids: network.ids };
    parse(line, context).map(drop).map_err(InvalidLine::Parse)
}

#[cfg(test)]
mod tests {
    use std::fs;

    use super::*;

    #[test]
    fn misspelled_variable_in_caption_is_reported() {
        let file = tempfile::NamedTempFile::new().expect("failed to create a temporary file");
        let try_open = |text: &str| {
            fs::write(file.path(), text).expect("failed to write the script");
            load(file.path(), Network { find_node: &|_| None, is_demo: false, ids: None })
                .map(|_| ())
                .map_err(|error| error.to_string())
        };

        let error = try_open("# {node} nodes\nget a").expect_err("the typo should be rejected");
        assert!(error.ends_with("line 1: unknown variable {node}; did you mean {nodes}?"), "{error}");
        assert_eq!(try_open("# {nodes} and {anything}\nput a {node}"), Ok(()));
    }
}
