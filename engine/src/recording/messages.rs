//! The results of the `record` command, which are the same for a live session and an attached one.

use std::{io, path::Path};

use crate::{dht::plain_error_message, event::Warning, format::pluralize};

/// The error message for `record off` if there is no recording.
pub(crate) const NOT_RECORDING_MESSAGE: &str = "record: not recording";

pub(crate) fn already_recording_message(path: &Path) -> String {
    format!("record: already recording to {}; run `record off` first", path.display())
}

pub(crate) fn write_error_message(path: &Path, error: &io::Error) -> String {
    format!("record: cannot write {}: {}", path.display(), plain_error_message(error))
}

/// Returns the result of `record off`. `line_count` is `None` if the recording is incomplete.
pub(crate) fn recording_result(path: &Path, line_count: Option<u64>) -> Result<String, String> {
    let file = path.display().to_string();
    let Some(line_count) = line_count else {
        return Err(Warning::Incomplete { file }.to_string());
    };

    let line_count = usize::try_from(line_count).unwrap_or(usize::MAX);
    Ok(format!("recorded {} to {file}", pluralize(line_count, "line")))
}
