//! `kadscope check`: verifies that the lookups in recordings follow the rules of Kademlia.
//!
//! The command is meant for courses in which students write their own node, and for authors of other implementations.
//! The rules themselves are in `engine/src/state/queries/lookup`. This module replays each file once, and prints each lookup
//! when it ends.

mod file;
mod judgment;
mod lines;
mod print;

use std::{
    fs::File,
    io::{self, Read, Write},
    path::{Path, PathBuf},
};

use file::FileChecker;
use judgment::FileOutcome;
use kadscope_engine::{
    format::escape_unsafe_chars,
    recording::{OpenError, StreamEntry, stream},
    state::queries::lookup::RuleSet,
};
use print::Printer;

#[derive(Clone, Debug)]
pub struct Config {
    /// The recordings to check. `-` stands for standard input.
    pub files: Vec<PathBuf>,
    /// The rules to apply. By default, they are derived from each recorded session.
    pub rules: Option<RuleSet>,
    /// Overrides the recorded value of k.
    pub k: Option<usize>,
    /// Overrides the recorded value of alpha.
    pub alpha: Option<usize>,
    /// Whether the lookups use disjoint paths, even if the recording does not say so.
    pub disjoint_paths: bool,
    /// Whether to print JSON Lines instead of text.
    pub json: bool,
    /// Whether to print only the totals of each file.
    pub quiet: bool,
}

/// The overall result. The discriminant is the exit code.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Outcome {
    /// Every lookup follows the rules.
    Passed = 0,
    /// At least one lookup breaks a rule.
    Failed = 1,
    /// A file cannot be checked at all, or no rule is broken but a file cannot be read completely.
    NotChecked = 2,
}

/// Checks all files and prints the results to `out`. Problems with the files themselves are passed to `warn`.
///
/// If the reader closes `out` early, the remaining files are still checked, so that the outcome is correct.
///
/// # Errors
/// Returns an error if writing to `out` fails for any other reason.
pub fn run(config: &Config, out: impl Write, warn: fn(&str)) -> io::Result<Outcome> {
    let mut printer = Printer::new(config.clone(), out);
    let mut worst = FileOutcome::Passed;

    for path in &config.files {
        let outcome = match open_recording(path) {
            Ok(entries) => FileChecker::new(config, &mut printer, path, warn).run(entries)?,
            Err(error) => {
                warn(&format_warning(&display_name(path), &error.to_string()));
                FileOutcome::NotChecked
            }
        };
        worst = worst.max(outcome);
    }
    Ok(worst.into())
}

fn is_stdin(path: &Path) -> bool {
    path.as_os_str() == "-"
}

fn display_name(path: &Path) -> String {
    if is_stdin(path) { "standard input".to_owned() } else { path.display().to_string() }
}

fn format_warning(file_name: &str, message: &str) -> String {
    escape_unsafe_chars(&format!("{file_name}: {message}"))
}

fn open_recording(path: &Path) -> Result<impl Iterator<Item = StreamEntry>, OpenError> {
    if path.is_dir() {
        return Err(OpenError::IsDirectory);
    }
    let reader: Box<dyn Read + Send> = if is_stdin(path) { Box::new(io::stdin()) } else { Box::new(File::open(path)?) };
    stream(reader)
}
