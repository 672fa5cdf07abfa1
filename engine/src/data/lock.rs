//! The lock file of a data directory. It keeps other processes out, and tells them which process holds it.

use std::{
    fmt,
    fs::{self, File},
    io::{self, BufReader, Seek as _, Write as _},
    path::{Path, absolute},
    process, thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

#[cfg(unix)]
use crate::files::{self, PRIVATE_FILE_MODE, WRITE_TIMEOUT};
use crate::format::escape_unsafe_chars;

/// How long to wait for a process that is shutting down to release the lock.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);
const LOCK_RETRY_INTERVAL: Duration = Duration::from_millis(50);

/// Locks a file without blocking. Fails if it is already locked, and returns `false` if locks are not supported.
///
/// Tests substitute their own function to simulate a file system without locks.
pub(super) type LockFn = fn(&File) -> io::Result<bool>;

/// Describes the process that holds the lock. It is stored in the lock file as JSON.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct LockOwner {
    #[serde(rename = "process")]
    pid: u32,
    /// The command that started the process, such as `kadscope serve`.
    command: String,
    /// The socket through which `kadscope attach` can reach the process.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    socket: Option<String>,
}

impl LockOwner {
    /// Describes the current process.
    pub fn current_process(command: &str, socket: Option<&Path>) -> Self {
        let socket = socket.map(|path| absolute(path).unwrap_or_else(|_| path.to_owned()).display().to_string());
        Self { pid: process::id(), command: command.to_owned(), socket }
    }
}

impl fmt::Display for LockOwner {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} (`{}`)", self.pid, escape_unsafe_chars(&self.command))
    }
}

/// Returns the error message for a directory that is in use, with advice on what to do.
pub(super) fn in_use_message(dir: &Path, owner: Option<&LockOwner>) -> String {
    let advice = match owner.and_then(|owner| owner.socket.as_ref()) {
        Some(socket) => {
            format!("Attach to it with `kadscope attach {}`, or choose a different folder", escape_unsafe_chars(socket))
        }
        None => "Each node needs its own folder".to_owned(),
    };
    let owner = owner.map_or_else(|| "another kadscope process".to_owned(), ToString::to_string);
    format!("{owner} is already using the data directory {}. {advice}", dir.display())
}

/// An error from [`DirLock::acquire`].
#[derive(Debug)]
pub(super) enum LockError {
    /// Another process holds the lock. It is `None` if the lock file does not identify it.
    Held(Option<LockOwner>),
    Io(io::Error),
}

impl From<io::Error> for LockError {
    fn from(error: io::Error) -> Self {
        Self::Io(error)
    }
}

/// The lock on a data directory, which is released when this value is dropped.
#[derive(Debug)]
pub(super) struct DirLock {
    file: File,
    /// Whether other processes are really locked out. Some network drives do not support locks.
    pub(super) is_exclusive: bool,
}

impl DirLock {
    /// Locks the file at `path` and writes `owner` to it, waiting up to [`LOCK_TIMEOUT`] for another process to exit.
    pub(super) fn acquire(path: &Path, owner: &LockOwner, lock_file: LockFn) -> Result<Self, LockError> {
        let start = Instant::now();
        loop {
            if let Some(mut lock) = Self::try_acquire(path, lock_file)? {
                // The contents are only informational. The lock holds even if they cannot be written to a full disk.
                let _ = lock.write_owner(owner);
                return Ok(lock);
            }

            if start.elapsed() > LOCK_TIMEOUT {
                return Err(LockError::Held(read_owner(path)));
            }
            thread::sleep(LOCK_RETRY_INTERVAL);
        }
    }

    /// Returns `None` if another process holds the lock.
    #[cfg(unix)]
    fn try_acquire(path: &Path, lock_file: LockFn) -> io::Result<Option<Self>> {
        let file = files::open_append(path, PRIVATE_FILE_MODE, WRITE_TIMEOUT)?;
        let Ok(is_exclusive) = lock_file(&file) else { return Ok(None) };
        Ok(Some(Self { file, is_exclusive }))
    }

    /// Returns `None` if another process holds the lock. On Windows, the share mode keeps other writers out.
    #[cfg(not(unix))]
    fn try_acquire(path: &Path, _lock_file: LockFn) -> io::Result<Option<Self>> {
        use std::os::windows::fs::OpenOptionsExt as _;

        const FILE_SHARE_READ: u32 = 1;
        const ERROR_SHARING_VIOLATION: i32 = 32;

        match File::options().create(true).truncate(false).write(true).share_mode(FILE_SHARE_READ).open(path) {
            Ok(file) => Ok(Some(Self { file, is_exclusive: true })),
            Err(error) if error.raw_os_error() == Some(ERROR_SHARING_VIOLATION) => Ok(None),
            Err(error) => Err(error),
        }
    }

    fn write_owner(&mut self, owner: &LockOwner) -> io::Result<()> {
        let json = serde_json::to_vec(owner)?;
        self.file.set_len(0)?;
        self.file.rewind()?;
        self.file.write_all(&json)
    }
}

/// Returns whether `path` is a file that is neither empty nor a description of a process.
pub(super) fn has_other_contents(path: &Path) -> bool {
    let is_filled = fs::metadata(path).is_ok_and(|metadata| metadata.is_file() && metadata.len() > 0);
    is_filled && read_owner(path).is_none()
}

fn read_owner(path: &Path) -> Option<LockOwner> {
    serde_json::from_reader(BufReader::new(File::open(path).ok()?)).ok()
}
