//! The output file of a recording, which another program may move or truncate at any time, as log rotation does.

use std::{
    fs,
    io::{self, Write as _},
    mem,
    path::{Path, PathBuf},
};

use super::{
    append::{AppendTarget, open_for_append},
    error::WriteError,
};
use crate::files::{TimeoutWriter, is_still_at};
use kadscope_tap::internal::{copy_permissions, rotated_path};

/// The state of the file on disk, compared with what has been written to it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum FileStatus {
    Intact,
    /// The file has been renamed.
    Moved,
    /// The contents have been removed, usually after being copied elsewhere.
    Truncated,
    Deleted,
    /// The file has nearly reached its size limit.
    Full,
}

/// An open file that a recording is appended to.
pub struct RecordingFile {
    path: PathBuf,
    writer: TimeoutWriter,
    /// The expected length of the file, or `None` for a device or a pipe.
    length: Option<u64>,
    /// The size limit of this file, which is half of the limit for this file and its predecessor together.
    max_length: Option<u64>,
    /// Problems that were found when the file was opened, and have not been reported yet.
    warnings: Vec<WriteError>,
}

impl RecordingFile {
    /// Opens a file for appending.
    ///
    /// If `max_bytes` is set, the file is rotated to `FILE.1` early enough that the two files together never exceed it.
    ///
    /// # Errors
    /// Returns an error if the file cannot be written or is not a recording. The file is then left unchanged.
    pub fn open(path: &Path, max_bytes: Option<u64>) -> io::Result<Self> {
        let AppendTarget { writer, damaged_bytes, is_locked } = open_for_append(path)?;

        let mut warnings = Vec::new();
        if damaged_bytes > 0 {
            warnings.push(WriteError::Damaged(damaged_bytes));
        }
        if !is_locked {
            warnings.push(WriteError::NoLocks);
        }

        let length = writer.file.metadata().ok().filter(fs::Metadata::is_file).map(|metadata| metadata.len());
        let max_length = max_bytes.map(|bytes| bytes / 2);
        Ok(Self { path: path.to_owned(), writer, length, max_length, warnings })
    }

    pub(super) fn write(&mut self, lines: &[u8]) -> io::Result<()> {
        self.writer.write_all(lines)?;
        if let Some(length) = &mut self.length {
            *length += lines.len() as u64;
        }
        Ok(())
    }

    pub(super) fn take_warnings(&mut self) -> Vec<WriteError> {
        mem::take(&mut self.warnings)
    }

    /// Returns `true` if the file is shorter than expected. This is cheap enough to call before every write.
    pub(super) fn is_truncated(&self) -> bool {
        let Some(expected_length) = self.length else { return false };
        self.writer.file.metadata().is_ok_and(|metadata| metadata.len() < expected_length)
    }

    /// Returns `true` if the file has reached seven eighths of its size limit.
    ///
    /// The remainder leaves room for the lines that arrive before the next file can be started.
    pub(super) fn is_full(&self) -> bool {
        match (self.length, self.max_length) {
            (Some(length), Some(max_length)) => length >= max_length / 8 * 7,
            _ => false,
        }
    }

    pub(super) fn status(&self) -> FileStatus {
        let Ok(metadata) = self.writer.file.metadata() else { return FileStatus::Deleted };
        let is_still_at_path = is_still_at(&self.path, &metadata);

        if self.is_truncated() {
            FileStatus::Truncated
        } else if is_still_at_path {
            if self.is_full() { FileStatus::Full } else { FileStatus::Intact }
        } else if self.length.is_some() && has_links(&metadata) {
            FileStatus::Moved
        } else {
            FileStatus::Deleted
        }
    }

    /// Starts a new file if the current one was moved, was truncated or is full. Returns `true` if it did.
    pub(super) fn rotate_if_needed(&mut self) -> io::Result<bool> {
        match self.status() {
            FileStatus::Intact | FileStatus::Deleted => return Ok(false),
            FileStatus::Truncated => self.length = Some(0),
            FileStatus::Moved => self.reopen()?,
            FileStatus::Full => {
                fs::rename(&self.path, rotated_path(&self.path))?;
                self.reopen()?;
            }
        }
        Ok(true)
    }

    /// Continues at the same path. The new file gets the mode of the old one, unless another program has created it.
    fn reopen(&mut self) -> io::Result<()> {
        let is_new = !self.path.exists();
        let next = Self::open(&self.path, None)?;
        if is_new {
            copy_permissions(&self.writer.file, &next.writer.file);
        }
        *self = Self { max_length: self.max_length, ..next };
        Ok(())
    }
}

/// Returns `true` if an open file still has a name in some directory.
#[cfg(unix)]
fn has_links(metadata: &fs::Metadata) -> bool {
    std::os::unix::fs::MetadataExt::nlink(metadata) > 0
}

/// Always returns `true`, because an open file cannot lose its name on this platform.
#[cfg(not(unix))]
fn has_links(_metadata: &fs::Metadata) -> bool {
    true
}
