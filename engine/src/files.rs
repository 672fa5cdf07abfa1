//! Writes the user's files. The new text of a regular file is written next to it and then renamed, so that nothing is
//! lost. Only regular files are replaced: links are followed, devices and pipes are written to.

use std::{
    env,
    fs::{self, File, Metadata, OpenOptions},
    io::{self, ErrorKind, Seek as _, SeekFrom, Write},
    path::{Path, PathBuf},
    thread,
    time::{Duration, Instant},
};

/// The permissions of a new file, before the umask applies.
pub const PUBLIC: u32 = 0o666;

const IS_RECORDED_TO: &str = "a recording is being written to this file";
/// The permissions of a new file that only its owner may read.
pub const PRIVATE: u32 = 0o600;

/// How long a pipe may have no reader, or accept nothing, before writing to it fails.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// The time between two attempts to write to a pipe.
const POLL: Duration = Duration::from_millis(5);
/// Links to follow before the system reports that they form a loop.
const MAX_LINKS: usize = 40;

/// Returns the path that a user means: `~/` is the home folder, also where no shell has replaced it.
pub fn typed_path(path: impl Into<PathBuf>) -> PathBuf {
    let path = path.into();
    match (path.strip_prefix("~"), env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => path,
    }
}

/// Replaces the content of a file. On failure, the old content is kept.
///
/// # Errors
/// Returns why the file cannot be written.
pub fn replace(path: &Path, text: &[u8]) -> io::Result<()> {
    let target = follow(path);
    let old = match fs::metadata(&target) {
        Ok(old) if !old.is_file() || is_descriptor(&target) => {
            return Patient { file: append(&target, PUBLIC, WRITE_TIMEOUT)?, time_limit: WRITE_TIMEOUT }
                .write_all(text);
        }
        Ok(old) => old,
        Err(error) if error.kind() == ErrorKind::NotFound => return put(&target, text, None),
        Err(error) => return Err(error),
    };
    lock(&OpenOptions::new().write(true).open(&target)?)?; // a rename would ignore its permissions and locks
    if has_other_names(&old) || put(&target, text, Some(&old)).is_err() {
        overwrite(&target, text)?;
    }
    Ok(())
}

/// Opens a file to append to, and creates it with these permissions if it does not exist. Writing never blocks: a full
/// pipe returns `WouldBlock`. Waits up to `time_limit` until a pipe has a reader.
///
/// # Errors
/// Returns why the file cannot be written, e.g. that nothing reads from the pipe.
pub fn append(path: &Path, mode: u32, time_limit: Duration) -> io::Result<File> {
    let file = open(path, mode, time_limit)?;
    if is_own_terminal(&file) && is_drawn_on() {
        return Err(io::Error::other("the explorer uses this terminal"));
    }
    Ok(file)
}

/// Opens a file to record to. Windows keeps other writers out from now on; elsewhere [`lock`] does.
pub(crate) fn append_alone(path: &Path, time_limit: Duration) -> io::Result<File> {
    #[cfg(windows)]
    if path.metadata().map_or(true, |file| file.is_file()) {
        use std::{io::Seek, os::windows::fs::OpenOptionsExt as _};

        /// Others may read, rename and delete the file.
        const READ_AND_DELETE: u32 = 1 | 4;
        const SHARING_VIOLATION: i32 = 32;
        // a file that is open only to append cannot be cut
        return match OpenOptions::new().create(true).truncate(false).write(true).share_mode(READ_AND_DELETE).open(path)
        {
            Err(error) if error.raw_os_error() == Some(SHARING_VIOLATION) => Err(io::Error::other(IS_RECORDED_TO)),
            file => file.inspect(|mut file| _ = Seek::seek(&mut file, io::SeekFrom::End(0))), // a device has no end
        };
    }
    append(path, PUBLIC, time_limit)
}

#[cfg(unix)]
fn open(path: &Path, mode: u32, time_limit: Duration) -> io::Result<File> {
    use std::os::{fd::AsFd as _, unix::fs::OpenOptionsExt as _};

    use rustix::{fs::OFlags, io::Errno};

    // opened again, they would have separate positions, and one text would overwrite the other
    match follow(path).to_str() {
        Some("/proc/self/fd/1" | "/dev/fd/1") => return io::stdout().as_fd().try_clone_to_owned().map(File::from),
        Some("/proc/self/fd/2" | "/dev/fd/2") => return io::stderr().as_fd().try_clone_to_owned().map(File::from),
        _ => {}
    }
    let mut options = OpenOptions::new();
    options.create(true).append(true).mode(mode).custom_flags(OFlags::NONBLOCK.bits().cast_signed());
    let start = Instant::now();
    loop {
        match options.open(path) {
            Err(error) if error.raw_os_error() == Some(Errno::NXIO.raw_os_error()) => {
                if start.elapsed() >= time_limit {
                    return Err(io::Error::other("no program reads from this pipe"));
                }
                thread::sleep(POLL); // a script may start the reader at the same time
            }
            opened => return opened,
        }
    }
}

#[cfg(not(unix))]
fn open(path: &Path, _: u32, _: Duration) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Returns whether a file is the terminal of this program.
#[cfg(unix)]
pub fn is_own_terminal(file: &File) -> bool {
    use std::{io::IsTerminal as _, os::unix::fs::MetadataExt as _};

    let device = |file: io::Result<Metadata>| file.map(|file| file.rdev()).ok();
    let own = ["/dev/stdout", "/dev/tty"].map(|name| device(fs::metadata(name)));
    file.is_terminal() && own.contains(&device(file.metadata()))
}

/// Returns `false`: on this system, a terminal has no file name.
#[cfg(not(unix))]
pub fn is_own_terminal(_: &File) -> bool {
    false
}

/// Returns whether the explorer is drawing on its terminal, where any other text would garble the screen.
pub fn is_drawn_on() -> bool {
    crossterm::terminal::is_raw_mode_enabled().unwrap_or(false)
}

/// Locks a file while it is open: others can neither record to it nor replace it. Returns whether that is so: some
/// network drives have no locks.
///
/// # Errors
/// Returns an error if a recording is being written to the file.
#[cfg(unix)]
pub fn lock(file: &File) -> io::Result<bool> {
    use rustix::{
        fs::{FlockOperation, flock},
        io::Errno,
    };

    match flock(file, FlockOperation::NonBlockingLockExclusive) {
        Err(Errno::WOULDBLOCK) => Err(io::Error::other(IS_RECORDED_TO)),
        locked => Ok(locked.is_ok()),
    }
}

/// Does nothing: on this system, a lock would also keep others from reading.
///
/// # Errors
/// None.
#[cfg(not(unix))]
pub fn lock(_: &File) -> io::Result<bool> {
    Ok(true)
}

/// A file that may be a pipe with a slow reader.
pub struct Patient {
    pub file: File,
    /// How long the pipe may accept nothing before writing fails.
    pub time_limit: Duration,
}

impl Write for Patient {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let start = Instant::now();
        loop {
            match self.file.write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    if start.elapsed() > self.time_limit {
                        return Err(io::Error::other("no program reads from this pipe"));
                    }
                    thread::sleep(POLL);
                }
                written => return written,
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Returns the folder for large temporary files: `TMPDIR`, or one that is on a disk. `/tmp` often is in memory.
pub fn temporary_folder() -> PathBuf {
    let usual = Path::new("/var/tmp");
    if env::var_os("TMPDIR").is_none() && usual.is_dir() { usual.to_owned() } else { env::temp_dir() }
}

/// Creates a file without a name, for much data. It ends with the process.
///
/// # Errors
/// Returns why this is not possible.
pub fn temporary() -> io::Result<File> {
    tempfile::tempfile_in(temporary_folder())
}

/// Follows links. The last one may lead to a file that does not exist.
fn follow(path: &Path) -> PathBuf {
    let mut target = path.to_owned();
    for _ in 0..MAX_LINKS {
        if is_descriptor(&target) {
            break; // its target has no name, or is already open
        }
        let Ok(next) = fs::read_link(&target) else { break };
        target = target.parent().unwrap_or(Path::new("")).join(next);
    }
    target
}

/// Returns whether a path stands for an open file of a process, such as `/dev/fd/3`.
fn is_descriptor(path: &Path) -> bool {
    let folder = path.parent().unwrap_or(Path::new(""));
    folder == Path::new("/dev/fd") || folder.starts_with("/proc") && folder.ends_with("fd")
}

/// Writes a new file next to the old one, and renames it.
fn put(path: &Path, text: &[u8], old: Option<&Metadata>) -> io::Result<()> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    fs::metadata(folder)?; // the next error would name a file that the user does not know
    let mut part = tempfile::Builder::new();
    #[cfg(unix)]
    part.permissions(std::os::unix::fs::PermissionsExt::from_mode(PUBLIC));
    let mut part = part.prefix(".").suffix(".part").tempfile_in(folder).map_err(|error| error.kind())?;
    if let Some(old) = old {
        keep_owner(part.as_file(), old)?;
        part.as_file().set_permissions(old.permissions())?;
    }
    part.as_file_mut().write_all(text)?;
    part.as_file().sync_all()?; // some systems report a full disk only now
    part.persist(path).map_err(|error| error.error)?;
    Ok(())
}

/// Overwrites a file that a rename cannot replace: its folder is read-only, it is a mount point, or it has other names
/// or another owner. First appends the text, so that a full disk is noticed while the old text is intact.
fn overwrite(path: &Path, text: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;
    let end = file.seek(SeekFrom::End(0))?;
    if let Err(error) = file.write_all(text).and_then(|()| file.sync_all()) {
        file.set_len(end)?;
        return Err(error);
    }
    file.rewind()?;
    file.write_all(text)?;
    file.set_len(text.len() as u64)?;
    file.sync_all()
}

/// Returns what distinguishes a file from another that replaces it.
#[cfg(unix)]
pub fn identity(file: &Metadata) -> impl PartialEq + use<> {
    use std::os::unix::fs::MetadataExt as _;
    (file.dev(), file.ino())
}

/// Returns what distinguishes a file from another that replaces it.
#[cfg(not(unix))]
pub fn identity(file: &Metadata) -> impl PartialEq + use<> {
    file.created().ok()
}

#[cfg(unix)]
fn has_other_names(file: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::nlink(file) > 1
}

#[cfg(not(unix))]
fn has_other_names(_: &Metadata) -> bool {
    false
}

#[cfg(unix)]
fn keep_owner(file: &File, old: &Metadata) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt as _, fchown};

    let new = file.metadata()?;
    if (new.uid(), new.gid()) == (old.uid(), old.gid()) {
        return Ok(());
    }
    fchown(file, Some(old.uid()), Some(old.gid()))
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "elsewhere it can fail")]
fn keep_owner(_: &File, _: &Metadata) -> io::Result<()> {
    Ok(())
}
