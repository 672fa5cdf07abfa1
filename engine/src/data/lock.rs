//! The file `lock` in a data folder. It keeps other processes out, and tells them which one uses the folder.

use std::{
    fmt,
    fs::{self, File},
    io::{self, Seek as _, Write as _},
    path::{Path, absolute},
    process, thread,
    time::{Duration, Instant},
};

use serde::{Deserialize, Serialize};

use crate::dht::visible;
#[cfg(unix)]
use crate::files::{self, PRIVATE, WRITE_TIMEOUT};

/// How long a process may take to release the folder at its end.
const LOCK_TIMEOUT: Duration = Duration::from_secs(1);

/// The process that uses a folder.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct User {
    process: u32,
    /// The command that started it, e.g. `kadscope serve`.
    command: String,
    /// Where `kadscope attach` looks into it.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    socket: Option<String>,
}

impl User {
    /// Returns this process.
    pub fn this(command: &str, socket: Option<&Path>) -> Self {
        let socket = socket.map(|path| absolute(path).unwrap_or(path.to_owned()).display().to_string());
        Self { process: process::id(), command: command.to_owned(), socket }
    }
}

impl fmt::Display for User {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "process {} (`{}`)", self.process, visible(&self.command))
    }
}

/// Says who uses a folder, and what to do.
pub(super) fn in_use(folder: &Path, user: Option<&User>) -> String {
    let who = user.map_or("another kadscope".to_owned(), ToString::to_string);
    let remedy = match user.and_then(|user| user.socket.as_ref()) {
        Some(socket) => {
            format!("Look into it with `kadscope attach {}`, or give this node another folder", visible(socket))
        }
        None => "Give each node a folder of its own".to_owned(),
    };
    format!("{who} uses the data folder {}. {remedy}", folder.display())
}

/// An open file `lock`.
#[derive(Debug)]
pub(super) struct Lock {
    /// Locked while it is open.
    _file: File,
    /// Whether other processes are kept out. Some network drives have no locks.
    pub(super) is_exclusive: bool,
}

/// Locks the folder with this file, and notes its user there. Waits for a process that is just ending. `lock` returns
/// whether there are locks at all.
///
/// # Errors
/// Returns the process that uses the folder, if it is known; or else why the file cannot be written.
pub(super) fn lock(
    path: &Path,
    user: &User,
    lock: fn(&File) -> io::Result<bool>,
) -> io::Result<Result<Lock, Option<User>>> {
    let start = Instant::now();
    loop {
        if let Some((mut file, is_exclusive)) = try_lock(path, lock)? {
            // For people and later processes: the lock holds without it, e.g. on a full disk.
            let text = serde_json::to_vec(user)?;
            let _ = file.set_len(0).and_then(|()| file.rewind()).and_then(|()| file.write_all(&text));
            return Ok(Ok(Lock { _file: file, is_exclusive }));
        }
        if start.elapsed() > LOCK_TIMEOUT {
            return Ok(Err(fs::read(path).ok().and_then(|text| serde_json::from_slice(&text).ok())));
        }
        thread::sleep(LOCK_TIMEOUT / 20);
    }
}

#[cfg(unix)]
fn try_lock(path: &Path, lock: fn(&File) -> io::Result<bool>) -> io::Result<Option<(File, bool)>> {
    let file = files::append(path, PRIVATE, WRITE_TIMEOUT)?;
    Ok(lock(&file).ok().map(|is_exclusive| (file, is_exclusive)))
}

/// On this system, other processes can open the file only to read it.
#[cfg(not(unix))]
fn try_lock(path: &Path, _: fn(&File) -> io::Result<bool>) -> io::Result<Option<(File, bool)>> {
    use std::os::windows::fs::OpenOptionsExt as _;

    const READ: u32 = 1;
    const SHARING_VIOLATION: i32 = 32;
    match File::options().create(true).truncate(false).write(true).share_mode(READ).open(path) {
        Err(error) if error.raw_os_error() == Some(SHARING_VIOLATION) => Ok(None),
        opened => opened.map(|file| Some((file, true))),
    }
}
