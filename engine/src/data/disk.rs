//! The two ways to change a file of a data directory, neither of which leaves it half written.

use std::{
    fs::{self, File, Metadata},
    io::{self, ErrorKind, Write},
    path::{Path, PathBuf},
    sync::Arc,
};

use crate::files::{self, PRIVATE_FILE_MODE, WRITE_TIMEOUT};

/// Whether a write waits until it has reached the disk.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Durability {
    Synced,
    Buffered,
}

/// A file that grows by whole lines.
#[derive(Debug)]
pub(super) struct AppendFile {
    path: PathBuf,
    handle: Option<Arc<File>>,
    metadata: Metadata,
    /// The length that the file has unless another program has modified it.
    length: u64,
}

impl AppendFile {
    /// Opens a file, and creates it if it does not exist.
    pub(super) fn open(path: &Path) -> io::Result<Self> {
        let file = open_private(path)?;
        let metadata = file.metadata()?;
        Ok(Self { path: path.to_owned(), handle: Some(Arc::new(file)), length: metadata.len(), metadata })
    }

    pub(super) fn length(&self) -> u64 {
        self.length
    }

    pub(super) fn handle(&mut self) -> io::Result<Arc<File>> {
        match &self.handle {
            Some(handle) => Ok(handle.clone()),
            None => Ok(self.handle.insert(Arc::new(open_private(&self.path)?)).clone()),
        }
    }

    /// Closes the file until the next write. On some file systems, Windows cannot replace a file that is open.
    pub(super) fn close(&mut self) {
        self.handle = None;
    }

    /// Appends all of `lines` or nothing, so that the next line never follows a fragment.
    pub(super) fn append(&mut self, lines: &[u8], durability: Durability) -> io::Result<()> {
        let file = self.handle()?;
        let mut result = file.as_ref().write_all(lines);
        if result.is_ok() && durability == Durability::Synced {
            result = files::sync(&file, File::sync_data);
        }
        match result {
            Ok(()) => self.length += lines.len() as u64,
            Err(_) => truncate(&self.path, self.length)?,
        }
        result
    }

    /// Returns `true` if `on_disk` describes this same file, with the expected length.
    pub(super) fn matches(&self, on_disk: &Metadata) -> bool {
        on_disk.len() == self.length && files::file_id(on_disk) == files::file_id(&self.metadata)
    }
}

/// Shortens a file. This needs a handle of its own, because Windows does not let one that appends do it.
pub(super) fn truncate(path: &Path, length: u64) -> io::Result<()> {
    File::options().write(true).open(path)?.set_len(length)
}

/// Atomically replaces or creates `NAME.jsonl`, by way of `NAME.next`.
pub(super) fn replace(path: &Path, write: impl FnOnce(&mut dyn Write) -> io::Result<()>) -> io::Result<()> {
    // A process that was killed while writing may have left this file behind.
    let next_path = path.with_extension("next");
    remove_if_present(&next_path)?;
    files::write_atomically(path, &next_path, open_private(&next_path)?, write)
}

fn open_private(path: &Path) -> io::Result<File> {
    files::open_append(path, PRIVATE_FILE_MODE, WRITE_TIMEOUT)
}

pub(super) fn remove_if_present(path: &Path) -> io::Result<()> {
    match fs::remove_file(path) {
        Err(error) if error.kind() == ErrorKind::NotFound => Ok(()),
        result => result,
    }
}

/// Preserves `NAME.jsonl` as `NAME.REASON-N.jsonl` before it is replaced, and returns that path.
pub(super) fn back_up(path: &Path, reason: &str) -> io::Result<PathBuf> {
    let backup = (1..u32::MAX)
        .map(|number| path.with_extension(format!("{reason}-{number}.jsonl")))
        .find(|path| !path.exists())
        .expect("a directory has fewer than 2^32 files");

    // Not all file systems support hard links.
    if fs::hard_link(path, &backup).is_err() {
        fs::copy(path, &backup)?;
    }
    Ok(backup)
}

pub(super) fn display_path(path: &Path) -> String {
    path.display().to_string()
}
