//! Helpers that kadscope shares with this crate. They are not part of the public API.

mod backlog;

pub use backlog::{Backlog, Charge, VIEWER_STALL_TIMEOUT};

use std::{
    collections::VecDeque,
    fs::File,
    path::{Path, PathBuf},
};

/// Appends `item` to a queue that holds at most `capacity` items. If the queue was full, evicts and returns the oldest.
pub fn push_bounded<T>(queue: &mut VecDeque<T>, item: T, capacity: usize) -> Option<T> {
    let evicted = if queue.len() == capacity { queue.pop_front() } else { None };
    queue.push_back(item);
    evicted
}

/// Returns `FILE.1`, which is the name that log rotation gives to the previous file.
#[must_use]
pub fn rotated_path(path: &Path) -> PathBuf {
    let mut name = path.as_os_str().to_owned();
    name.push(".1");
    name.into()
}

/// The result of an attempt to lock a file.
#[cfg(unix)]
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum FileLock {
    Acquired,
    HeldElsewhere,
    /// The file system has no locks, as is the case for some network drives.
    Unsupported,
}

/// Tries to lock a file until it is closed.
#[cfg(unix)]
#[must_use]
pub fn lock_file(file: &File) -> FileLock {
    use std::fs::TryLockError;

    match file.try_lock() {
        Ok(()) => FileLock::Acquired,
        Err(TryLockError::WouldBlock) => FileLock::HeldElsewhere,
        Err(TryLockError::Error(_)) => FileLock::Unsupported,
    }
}

/// Opens a file without sharing write access. Returns `None` if another process is writing to it.
///
/// # Errors
/// Returns an error if the file cannot be opened for another reason.
#[cfg(windows)]
pub fn open_as_only_writer(options: &mut std::fs::OpenOptions, path: &Path) -> std::io::Result<Option<File>> {
    use std::os::windows::fs::OpenOptionsExt as _;

    const FILE_SHARE_READ: u32 = 1;
    /// This flag also allows renaming.
    const FILE_SHARE_DELETE: u32 = 4;
    const ERROR_SHARING_VIOLATION: i32 = 32;

    match options.share_mode(FILE_SHARE_READ | FILE_SHARE_DELETE).open(path) {
        Ok(file) => Ok(Some(file)),
        Err(error) if error.raw_os_error() == Some(ERROR_SHARING_VIOLATION) => Ok(None),
        Err(error) => Err(error),
    }
}

/// Gives a new file the mode of the one that it continues. If the file system has no modes, that is no error.
pub fn copy_permissions(old: &File, new: &File) {
    let _ = old.metadata().and_then(|metadata| new.set_permissions(metadata.permissions()));
}
