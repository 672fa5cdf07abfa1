//! The file to which a node's lines are appended.

use std::{
    fs::{File, OpenOptions},
    io::{self, Read as _, Seek as _, SeekFrom, Write as _},
    iter,
    path::Path,
};

use crate::instances::beside;

/// Opens a file to write after its content, on a line of its own. If another node writes to it, opens one beside it.
pub(crate) fn append(path: &Path) -> io::Result<File> {
    let free = iter::once(path.to_owned()).chain(beside(path)).find_map(|path| open_alone(&path).transpose());
    let mut file = free.ok_or_else(|| io::Error::other("there is no free name"))??;
    if file.metadata()?.is_file() && file.seek(SeekFrom::End(0))? > 0 {
        file.seek(SeekFrom::End(-1))?;
        let mut last = [0];
        file.read_exact(&mut last)?;
        if last != *b"\n" {
            file.write_all(b"\n")?;
        }
    }
    Ok(file)
}

/// Opens a file that no other node writes to; `None` if one does. Some network drives have no locks: there, each node
/// begins a new file.
#[cfg(unix)]
fn open_alone(path: &Path) -> io::Result<Option<File>> {
    let open = |is_new| OpenOptions::new().create_new(is_new).create(true).read(true).append(true).open(path);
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
