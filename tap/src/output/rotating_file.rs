//! The recording file, with locking and size-based rotation.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write},
    iter,
    path::{Path, PathBuf},
};

use crate::{
    internal::{copy_permissions, rotated_path},
    output::instances::instance_paths,
};

/// An append-only file that is renamed to `PATH.1` when it reaches half of its size limit.
///
/// Each file must start with a snapshot to be readable on its own. A full file therefore calls `on_full` to request a
/// snapshot, and keeps growing until that snapshot arrives.
pub(crate) struct RotatingFile<F> {
    file: File,
    path: PathBuf,
    /// The size at which a single file is full, in bytes.
    max_file_size: u64,
    /// The number of bytes left until the file is full, or `None` while it waits for a snapshot.
    remaining: Option<u64>,
    on_full: F,
}

impl<F> RotatingFile<F> {
    /// Opens a recording. `max_bytes` limits the combined size of the current and the previous file.
    pub(crate) fn open(path: &Path, max_bytes: u64, on_full: F) -> io::Result<Self> {
        let (file, path) = open_for_append(path)?;
        let metadata = file.metadata()?;

        // Pipes and devices are never rotated.
        let max_file_size = if metadata.is_file() { max_bytes / 2 } else { u64::MAX };
        let remaining = Some(max_file_size.saturating_sub(metadata.len()));
        Ok(Self { file, path, max_file_size, remaining, on_full })
    }

    /// Moves the file to `PATH.1` and opens a new one. If the file cannot be moved, it stays in use.
    fn rotate(&mut self) -> io::Result<()> {
        let was_renamed = fs::rename(&self.path, rotated_path(&self.path)).is_ok();
        if was_renamed || !self.path.exists() {
            let (file, path) = open_for_append(&self.path)?;
            copy_permissions(&self.file, &file);
            self.file = file;
            self.path = path;
        }
        Ok(())
    }
}

impl<F: Fn()> Write for RotatingFile<F> {
    /// Writes a chunk of complete lines. A snapshot must be passed in a single call.
    fn write(&mut self, chunk: &[u8]) -> io::Result<usize> {
        let chunk_size = chunk.len() as u64;
        if self.remaining.is_none() && is_snapshot(chunk) {
            self.rotate()?;
            // The snapshot alone must not fill the new file, or every snapshot would trigger another rotation.
            self.remaining = Some(self.max_file_size.max(2 * chunk_size));
        }

        self.file.write_all(chunk)?;

        if let Some(remaining) = self.remaining {
            self.remaining = remaining.checked_sub(chunk_size);
            if self.remaining.is_none() {
                (self.on_full)();
            }
        }
        Ok(chunk.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Returns whether a chunk starts with a `session` event. The event name is always the second field of a line.
fn is_snapshot(chunk: &[u8]) -> bool {
    let second_field = chunk.split(|byte| *byte == b',').nth(1);
    second_field == Some(br#""event":"session""#)
}

/// Opens `path` for appending, or the first free instance path if another node is writing to it. Returns the file and
/// the path that was used.
fn open_for_append(path: &Path) -> io::Result<(File, PathBuf)> {
    for candidate in iter::once(path.to_owned()).chain(instance_paths(path)) {
        if let Some(mut file) = open_exclusive(&candidate)? {
            terminate_last_line(&mut file)?;
            return Ok((file, candidate));
        }
    }
    Err(io::Error::other("there is no free name"))
}

/// Appends a newline if the file ends in the middle of a line.
fn terminate_last_line(file: &mut File) -> io::Result<()> {
    if !file.metadata()?.is_file() || file.seek(SeekFrom::End(0))? == 0 {
        return Ok(());
    }

    let mut last_byte = [0];
    file.seek(SeekFrom::End(-1))?;
    file.read_exact(&mut last_byte)?;
    if last_byte != *b"\n" {
        file.write_all(b"\n")?;
    }
    Ok(())
}

/// Opens and locks a file. Returns `None` if another node is writing to it.
#[cfg(unix)]
fn open_exclusive(path: &Path) -> io::Result<Option<File>> {
    use std::os::unix::fs::OpenOptionsExt as _;

    let mut options = OpenOptions::new();
    options.mode(0o600).create(true).read(true).append(true);
    let (file, origin) = match options.clone().create_new(true).open(path) {
        Ok(file) => (file, FileOrigin::Created),
        Err(_) => (options.open(path)?, FileOrigin::Existing),
    };

    if file.metadata()?.is_file() && !try_claim(&file, origin) {
        return Ok(None);
    }
    Ok(Some(file))
}

#[cfg(unix)]
#[derive(Clone, Copy, PartialEq, Eq)]
enum FileOrigin {
    Created,
    Existing,
}

/// Tries to lock a file, and returns whether this node may write to it.
#[cfg(unix)]
fn try_claim(file: &File, origin: FileOrigin) -> bool {
    use crate::internal::{FileLock, lock_file};

    match lock_file(file) {
        FileLock::Acquired => true,
        // Even if this node created the file, another node may have opened and locked it first.
        FileLock::HeldElsewhere => false,
        // Without locks, each node writes only to a file that it created.
        FileLock::Unsupported => origin == FileOrigin::Created,
    }
}

/// Opens a file without sharing write access. Returns `None` if another node is writing to it.
#[cfg(windows)]
fn open_exclusive(path: &Path) -> io::Result<Option<File>> {
    crate::internal::open_as_only_writer(OpenOptions::new().create(true).read(true).append(true), path)
}

/// Opens a file. Other platforms offer no way to detect a second writer.
#[cfg(not(any(unix, windows)))]
fn open_exclusive(path: &Path) -> io::Result<Option<File>> {
    OpenOptions::new().create(true).read(true).append(true).open(path).map(Some)
}

#[cfg(all(test, unix))]
mod tests {
    use std::{env, process};

    use super::*;

    #[test]
    fn created_file_cannot_be_claimed_if_another_node_locked_it_first() {
        let path = env::temp_dir().join(format!("kadscope-tap-{}.jsonl", process::id()));
        let _lock_holder = open_for_append(&path).expect("failed to create the file");

        let file = File::open(&path).expect("failed to reopen the file");
        let was_claimed = try_claim(&file, FileOrigin::Created);

        fs::remove_file(&path).expect("failed to remove the file");
        assert!(!was_claimed, "a locked file was claimed a second time");
    }
}
