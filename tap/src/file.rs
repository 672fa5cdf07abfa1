//! The file to which a node's lines are appended.

use std::{
    fs::{self, File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write},
    iter,
    path::{Path, PathBuf},
};

use crate::instances::beside;

/// A file that is renamed to `PATH.1` when it has half of a limit. The next one begins with a snapshot.
pub(crate) struct Recording<F> {
    file: File,
    path: PathBuf,
    half: u64,
    /// Bytes until it is full; `None` while it waits for the snapshot.
    room: Option<u64>,
    ask_for_snapshot: F,
}

impl<F> Recording<F> {
    pub(crate) fn open(path: &Path, max_bytes: u64, ask_for_snapshot: F) -> io::Result<Self> {
        let (file, path) = append(path)?;
        let half = if file.metadata()?.is_file() { max_bytes / 2 } else { u64::MAX };
        Ok(Self { room: Some(half.saturating_sub(file.metadata()?.len())), file, path, half, ask_for_snapshot })
    }
}

impl<F: Fn()> Write for Recording<F> {
    /// Takes whole lines, and a snapshot as a whole.
    fn write(&mut self, lines: &[u8]) -> io::Result<usize> {
        let length = lines.len() as u64;
        if self.room.is_none() && lines.split(|byte| *byte == b',').nth(1) == Some(br#""event":"session""#) {
            let mut older = self.path.clone().into_os_string();
            older.push(".1");
            if fs::rename(&self.path, older).is_ok() || !self.path.exists() {
                (self.file, self.path) = append(&self.path)?;
            }
            self.room = Some(self.half.max(2 * length)); // a snapshot alone must not fill it
        }
        self.file.write_all(lines)?;
        if let Some(room) = self.room {
            self.room = room.checked_sub(length);
            if self.room.is_none() {
                (self.ask_for_snapshot)();
            }
        }
        Ok(lines.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Opens a file to write after its content, on a line of its own. If another node writes to it, opens one beside it.
fn append(path: &Path) -> io::Result<(File, PathBuf)> {
    let free =
        iter::once(path.to_owned()).chain(beside(path)).find_map(|path| Some((open_alone(&path).transpose()?, path)));
    let (file, path) = free.ok_or_else(|| io::Error::other("there is no free name"))?;
    let mut file = file?;
    if file.metadata()?.is_file() && file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        let mut last = [0];
        file.read_exact(&mut last)?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    Ok((file, path))
}

/// Opens a file that no other node writes to; `None` if one does. Some network drives have no locks: there, each node
/// begins a new file.
#[cfg(unix)]
fn open_alone(path: &Path) -> io::Result<Option<File>> {
    use std::os::unix::fs::OpenOptionsExt as _;

    let open =
        |is_new| OpenOptions::new().mode(0o600).create_new(is_new).create(true).read(true).append(true).open(path);
    let (file, is_new) = match open(true) {
        Ok(file) => (file, true),
        Err(_) => (open(false)?, false),
    };
    let is_free = !file.metadata()?.is_file() || lock(&file, is_new);
    Ok(is_free.then_some(file))
}

/// Locks a file. Returns whether this node may write to it.
#[cfg(unix)]
fn lock(file: &File, is_new: bool) -> bool {
    use rustix::{
        fs::{FlockOperation, flock},
        io::Errno,
    };

    match flock(file, FlockOperation::NonBlockingLockExclusive) {
        Ok(()) => true,
        Err(Errno::WOULDBLOCK) => false, // another node may open a new file, and lock it first
        Err(_) => is_new,
    }
}

/// Opens a file that no other node writes to; `None` if one does.
#[cfg(windows)]
fn open_alone(path: &Path) -> io::Result<Option<File>> {
    use std::os::windows::fs::OpenOptionsExt as _;

    /// Others may read, rename and delete the file.
    const READ_AND_DELETE: u32 = 1 | 4;
    const SHARING_VIOLATION: i32 = 32;

    match OpenOptions::new().create(true).read(true).append(true).share_mode(READ_AND_DELETE).open(path) {
        Err(error) if error.raw_os_error() == Some(SHARING_VIOLATION) => Ok(None),
        file => file.map(Some),
    }
}

/// Opens a file.
#[cfg(not(any(unix, windows)))]
fn open_alone(path: &Path) -> io::Result<Option<File>> {
    OpenOptions::new().create(true).read(true).append(true).open(path).map(Some)
}

#[cfg(all(test, unix))]
mod tests {
    use super::*;

    #[test]
    fn new_file_that_another_node_has_locked_is_taken() {
        let path = std::env::temp_dir().join(format!("kadscope-tap-{}.jsonl", std::process::id()));
        let _first = append(&path).expect("can be opened");
        let is_free = lock(&File::open(&path).expect("exists"), true);
        std::fs::remove_file(&path).expect("exists");
        assert!(!is_free);
    }
}
