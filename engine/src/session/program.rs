//! The commands that write files, which the program handles itself.

use std::{io, path::Path};

use super::Commands;
use crate::{
    command::{Drawing, SessionCommand},
    dht::{Answer, Warning, in_words, times},
    files,
};

/// Extensions of binary formats: a text must not be saved under them.
const NO_TEXT: [&str; 21] = [
    "png", "jpg", "jpeg", "gif", "bmp", "webp", "avif", "heic", "tif", "tiff", "ico", "pdf", "ps", "eps", "svgz",
    "xls", "xlsx", "ods", "gz", "zst", "zip",
];

/// The endings of screens, and what to do for slides that take no SVG.
const SCREENS: &str = ".svg or .txt. `rsvg-convert -o x.png x.svg` or a browser converts an SVG";

/// Returns the document for a file of this name, with lines of recent events if given; or why there is none.
pub type Documents<'a> = dyn Fn(&Path, Option<&str>) -> Result<String, String> + 'a;

/// A command that the program handles itself.
pub struct Given {
    pub n: u64,
    /// The result; `None` if it follows later.
    pub answer: Option<Answer>,
}

/// Handles one command. `document` and `screen` return what to write. The end of a recording is awaited on another
/// thread, so that keys still work.
pub fn perform(
    commands: &mut Commands,
    line: String,
    command: SessionCommand,
    document: &Documents,
    screen: &dyn Fn(Drawing) -> String,
) -> Given {
    let hub = commands.hub.clone();
    if let (SessionCommand::Record { file, .. }, Some(remote)) = (&command, commands.remote().cloned()) {
        return commands
            .answer(line, || file.as_ref().map_or_else(|| remote.stop_recording(), |file| remote.record(file)).into());
    }
    match command {
        SessionCommand::Record { file: None, .. } => end_recording(commands, line),
        SessionCommand::Record { file: Some(file), last } => {
            let done = hub.record(&file, last, None); // before the answer, so that the command is in the recording
            commands.answer(line, || done.map(|()| format!("recording to {}", file.display())).into())
        }
        SessionCommand::Export { file, last } => {
            let lines = last.map(|last| hub.lines_of_last(last));
            let endings = ".json, .csv or .dot";
            let document = || supported("export", &file, endings).and_then(|()| document(&file, lines.as_deref()));
            commands.answer(line, || document().and_then(|text| written("export", &file, &text)).into())
        }
        SessionCommand::Screen { file, drawing } => commands.answer(line, || {
            supported("screen", &file, SCREENS).and_then(|()| written("screen", &file, &screen(drawing))).into()
        }),
        other => commands.answer(line, || Answer::failed(not_here(&other))),
    }
}

fn end_recording(commands: &mut Commands, line: String) -> Given {
    let n = commands.begin(line);
    let (hub, later) = (commands.hub.clone(), commands.hub.clone());
    let answer = match hub.stop_recording(move |done| _ = later.end(n, done.into())) {
        Ok(()) => None,
        Err(why) => Some(hub.end(n, Answer::failed(why))),
    };
    Given { n, answer }
}

/// Refuses extensions of binary formats, and lists the supported ones.
fn supported(command: &str, file: &Path, endings: &str) -> Result<(), String> {
    let is_text = file.extension().is_none_or(|ending| !NO_TEXT.iter().any(|other| ending.eq_ignore_ascii_case(other)));
    if is_text {
        return Ok(());
    }
    let file = file.display();
    Err(format!("{command}: {file} not saved: this format is not supported. Use a name that ends in {endings}"))
}

fn written(command: &str, file: &Path, text: &str) -> Result<String, String> {
    files::replace(file, text.as_bytes()).map_err(|error| not_written(command, file, &error))?;
    Ok(format!("{command}: saved {}", file.display()))
}

/// The answer to `record off` if there is no recording.
pub(super) const NOT_RECORDING: &str = "record: not recording";

pub(super) fn already_recording(file: &Path) -> String {
    format!("record: already recording to {}: run `record off` first", file.display())
}

pub(super) fn not_written(command: &str, file: &Path, error: &io::Error) -> String {
    format!("{command}: cannot write {}: {}", file.display(), in_words(error))
}

/// Returns the answer when a recording has ended. Without a number of lines, some are missing.
pub(super) fn recorded(file: &Path, lines: Option<u64>) -> Result<String, String> {
    let file = file.display().to_string();
    match lines {
        Some(lines) => {
            Ok(format!("recorded {} to {file}", times(usize::try_from(lines).unwrap_or(usize::MAX), "line")))
        }
        None => Err(Warning::Incomplete { file }.to_string()),
    }
}

pub(super) fn not_here(command: &SessionCommand) -> String {
    format!("{command}: not available here")
}
