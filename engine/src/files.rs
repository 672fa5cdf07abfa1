//! Writes files that the user has named, without ever losing their old contents.
//!
//! A regular file is replaced by writing a temporary file next to it and renaming that. Symbolic links are followed
//! rather than replaced, and devices and pipes are written to directly.

mod owner;

use std::{
    env,
    fs::{self, File, Metadata, OpenOptions},
    io::{self, BufWriter, ErrorKind, Seek as _, SeekFrom, Write},
    path::{Path, PathBuf},
    sync::atomic::{AtomicBool, Ordering},
    thread,
    time::{Duration, Instant},
};

pub use owner::describe_access_error;
#[cfg(unix)]
pub(crate) use owner::owner_name;

/// The mode of an ordinary new file, before the umask is applied.
pub const DEFAULT_FILE_MODE: u32 = 0o666;
/// The mode of a new file that only its owner may read and write.
pub const PRIVATE_FILE_MODE: u32 = 0o600;

/// How long a pipe may have no reader, or accept no data, before a write to it fails.
pub const WRITE_TIMEOUT: Duration = Duration::from_secs(2);
/// The delay between two attempts to open or write to a pipe.
const PIPE_RETRY_INTERVAL: Duration = Duration::from_millis(5);
/// Limit on the symbolic links to follow. Beyond it, the operating system reports a loop when the file is opened.
const MAX_SYMLINK_DEPTH: usize = 40;

const FILE_IN_USE: &str = "a recording is being written to this file";
const PIPE_WITHOUT_READER: &str = "no process is reading from this pipe";

/// Expands a leading `~` to the home directory, for paths that have not passed through a shell.
pub fn expand_tilde(path: impl Into<PathBuf>) -> PathBuf {
    let path = path.into();
    match (path.strip_prefix("~"), env::home_dir()) {
        (Ok(rest), Some(home)) => home.join(rest),
        _ => path,
    }
}

/// Replaces the contents of a file, or creates it with `mode`.
///
/// # Errors
/// Returns an error if the file cannot be written. Its old contents are then preserved.
pub fn replace(path: &Path, contents: &[u8], mode: u32) -> io::Result<()> {
    let target = resolve_symlinks(path);
    let metadata = match fs::metadata(&target) {
        Ok(metadata) => metadata,
        Err(error) if error.kind() == ErrorKind::NotFound => return replace_by_rename(&target, contents, mode, None),
        Err(error) => return Err(error),
    };

    if !metadata.is_file() || is_descriptor_path(&target) {
        let file = open_append(&target, mode, WRITE_TIMEOUT)?;
        return TimeoutWriter { file, timeout: WRITE_TIMEOUT }.write_all(contents);
    }

    // A rename would bypass the permissions and locks of the file, so they are checked first.
    try_lock(&OpenOptions::new().write(true).open(&target)?)?;

    if !has_multiple_links(&metadata) && replace_by_rename(&target, contents, mode, Some(&metadata)).is_ok() {
        return Ok(());
    }
    overwrite_in_place(&target, contents)
}

/// Opens a file for appending, and creates it with `mode` if it does not exist.
///
/// If the file is a pipe, this waits up to `timeout` for a reader. Writes to the returned file never block: a
/// full pipe returns `WouldBlock`.
///
/// # Errors
/// Returns an error if the file cannot be opened, is a pipe without a reader, or is the terminal of the explorer.
pub fn open_append(path: &Path, mode: u32, timeout: Duration) -> io::Result<File> {
    let file = open_nonblocking(path, mode, timeout)?;
    if is_own_terminal(&file) && is_terminal_in_use() {
        return Err(io::Error::other("the explorer is using this terminal"));
    }
    Ok(file)
}

/// Opens a file for a recording. On Windows this also keeps other writers out; elsewhere the caller must lock the file.
pub(crate) fn open_append_exclusive(path: &Path, timeout: Duration) -> io::Result<File> {
    #[cfg(windows)]
    if path.metadata().map_or(true, |metadata| metadata.is_file()) {
        // Append mode is not used, because a file in that mode cannot be truncated.
        let mut options = OpenOptions::new();
        options.create(true).truncate(false).write(true);
        let mut file = kadscope_tap::internal::open_as_only_writer(&mut options, path)?
            .ok_or_else(|| io::Error::other(FILE_IN_USE))?;
        // Seeking fails on a device, which has no end.
        let _ = file.seek(SeekFrom::End(0));
        return Ok(file);
    }
    // On SMB, a lock keeps out all other handles, so the one that gets the lock must be able to read.
    #[cfg(unix)]
    if path.is_file()
        && !is_descriptor_path(&resolve_symlinks(path))
        && let Ok(file) = OpenOptions::new().read(true).append(true).open(path)
    {
        return Ok(file);
    }
    open_append(path, PRIVATE_FILE_MODE, timeout)
}

#[cfg(unix)]
fn open_nonblocking(path: &Path, mode: u32, timeout: Duration) -> io::Result<File> {
    use std::os::{fd::AsFd as _, unix::fs::OpenOptionsExt as _};

    use rustix::{fs::OFlags, io::Errno};

    // Reopening standard output or error would create a second file offset, and the two writers would overwrite each
    // other's text. A duplicated descriptor shares the offset.
    match resolve_symlinks(path).to_str() {
        Some("/proc/self/fd/1" | "/dev/fd/1") => return io::stdout().as_fd().try_clone_to_owned().map(File::from),
        Some("/proc/self/fd/2" | "/dev/fd/2") => return io::stderr().as_fd().try_clone_to_owned().map(File::from),
        _ => {}
    }

    let mut options = OpenOptions::new();
    options.create(true).append(true).mode(mode).custom_flags(OFlags::NONBLOCK.bits().cast_signed());

    let start = Instant::now();
    loop {
        match options.open(path) {
            // The pipe has no reader yet, but a script may be starting one at the same time.
            Err(error) if error.raw_os_error() == Some(Errno::NXIO.raw_os_error()) => {
                if start.elapsed() >= timeout {
                    return Err(io::Error::other(PIPE_WITHOUT_READER));
                }
                thread::sleep(PIPE_RETRY_INTERVAL);
            }
            result => return result,
        }
    }
}

#[cfg(not(unix))]
fn open_nonblocking(path: &Path, _mode: u32, _timeout: Duration) -> io::Result<File> {
    OpenOptions::new().create(true).append(true).open(path)
}

/// Returns `true` if `file` is the terminal that this process runs in.
#[cfg(unix)]
pub fn is_own_terminal(file: &File) -> bool {
    use std::{io::IsTerminal as _, os::unix::fs::MetadataExt as _};

    let device_id = |metadata: io::Result<Metadata>| metadata.ok().map(|metadata| metadata.rdev());
    let own_devices = ["/dev/stdout", "/dev/tty"].map(|path| device_id(fs::metadata(path)));
    file.is_terminal() && own_devices.contains(&device_id(file.metadata()))
}

/// Always returns `false`, because a terminal has no path on this platform.
#[cfg(not(unix))]
pub fn is_own_terminal(_file: &File) -> bool {
    false
}

static IS_TERMINAL_IN_USE: AtomicBool = AtomicBool::new(false);

/// Returns `true` if the explorer is drawing on the terminal, so that any other output would garble the screen.
pub fn is_terminal_in_use() -> bool {
    IS_TERMINAL_IN_USE.load(Ordering::Relaxed)
}

/// Declares whether a user interface is drawing on the terminal.
pub fn set_terminal_in_use(is_in_use: bool) {
    IS_TERMINAL_IN_USE.store(is_in_use, Ordering::Relaxed);
}

/// Locks a file until it is closed, so that other instances can neither record to it nor replace it.
///
/// Returns `false` if the file system does not support locks, as is the case for some network drives.
///
/// # Errors
/// Returns an error if the file is already locked, which means that a recording is being written to it.
#[cfg(unix)]
pub fn try_lock(file: &File) -> io::Result<bool> {
    use kadscope_tap::internal::{FileLock, lock_file};

    match lock_file(file) {
        FileLock::Acquired => Ok(true),
        FileLock::HeldElsewhere => Err(io::Error::other(FILE_IN_USE)),
        FileLock::Unsupported => Ok(false),
    }
}

/// Does nothing, because a lock on this platform would also keep readers out.
///
/// # Errors
/// Never fails on this platform.
#[cfg(not(unix))]
pub fn try_lock(_file: &File) -> io::Result<bool> {
    Ok(true)
}

/// A writer for a non-blocking file, such as a pipe with a slow reader, that retries until a timeout expires.
pub struct TimeoutWriter {
    pub file: File,
    /// How long the file may accept no data before a write fails.
    pub timeout: Duration,
}

impl Write for TimeoutWriter {
    fn write(&mut self, buf: &[u8]) -> io::Result<usize> {
        let start = Instant::now();
        loop {
            match self.file.write(buf) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => {
                    if start.elapsed() > self.timeout {
                        return Err(io::Error::other(PIPE_WITHOUT_READER));
                    }
                    thread::sleep(PIPE_RETRY_INTERVAL);
                }
                result => return result,
            }
        }
    }

    fn flush(&mut self) -> io::Result<()> {
        self.file.flush()
    }
}

/// Returns the directory for large temporary files.
///
/// Unless `TMPDIR` is set, `/var/tmp` is preferred, because `/tmp` is often held in memory.
pub fn temporary_dir() -> PathBuf {
    let var_tmp = Path::new("/var/tmp");
    if env::var_os("TMPDIR").is_none() && var_tmp.is_dir() { var_tmp.to_owned() } else { env::temp_dir() }
}

/// Creates an unnamed file in [`temporary_dir`], which disappears when it is closed or the process exits.
///
/// # Errors
/// Returns an error if the file cannot be created.
pub fn temporary_file() -> io::Result<File> {
    tempfile::tempfile_in(temporary_dir())
}

/// Returns whether two paths lead to the same regular file, or would create the same one.
pub fn is_same_regular_file(first: &Path, second: &Path) -> bool {
    match (fs::metadata(first), fs::metadata(second)) {
        (Ok(metadata), _) if !metadata.is_file() => false,
        // Only Unix has IDs that are certain to differ between files.
        (Ok(first), Ok(second)) if cfg!(unix) => file_id(&first) == file_id(&second),
        _ => canonical_path(first).is_some_and(|first| Some(first) == canonical_path(second)),
    }
}

/// Like [`fs::canonicalize`], but only the directory of the file has to exist.
pub(crate) fn canonical_path(path: &Path) -> Option<PathBuf> {
    let path = std::path::absolute(resolve_symlinks(path)).ok()?;
    fs::canonicalize(&path).ok().or_else(|| Some(fs::canonicalize(path.parent()?).ok()?.join(path.file_name()?)))
}

/// Follows symbolic links. Unlike [`fs::canonicalize`], this works if the final target does not exist.
fn resolve_symlinks(path: &Path) -> PathBuf {
    let mut target = path.to_owned();
    for _ in 0..MAX_SYMLINK_DEPTH {
        // The file behind a descriptor either has no path, or is already open.
        if is_descriptor_path(&target) {
            break;
        }
        let Ok(link) = fs::read_link(&target) else { break };
        target = target.parent().unwrap_or(Path::new("")).join(link);
    }
    target
}

/// Returns `true` if `path` refers to an open file descriptor, as `/dev/fd/3` does.
fn is_descriptor_path(path: &Path) -> bool {
    path.parent().is_some_and(|dir| dir == Path::new("/dev/fd") || (dir.starts_with("/proc") && dir.ends_with("fd")))
}

/// Writes a temporary file next to `path`, and renames it. It gets the owner and mode of the `existing` file, if any.
fn replace_by_rename(path: &Path, contents: &[u8], mode: u32, existing: Option<&Metadata>) -> io::Result<()> {
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    // A missing directory is reported here, because the next error would name a temporary file unknown to the user.
    fs::metadata(dir)?;

    let mut builder = tempfile::Builder::new();
    #[cfg(unix)]
    builder.permissions(std::os::unix::fs::PermissionsExt::from_mode(mode));
    #[cfg(not(unix))]
    let _ = mode;
    let temp_file = builder.prefix(".").suffix(".part").tempfile_in(dir).map_err(|error| error.kind())?;

    if let Some(existing) = existing {
        copy_owner(existing, temp_file.as_file())?;
        temp_file.as_file().set_permissions(existing.permissions())?;
    }

    let (file, temp_path) = temp_file.keep()?;
    write_atomically(path, &temp_path, file, |file| file.write_all(contents))
}

/// Fills a temporary file, and renames it to `path`. After a crash, `path` has either its old or its new contents.
pub(crate) fn write_atomically(
    path: &Path,
    temp_path: &Path,
    temp_file: File,
    write: impl FnOnce(&mut dyn Write) -> io::Result<()>,
) -> io::Result<()> {
    let mut writer = BufWriter::new(temp_file);
    // Some file systems only report a full disk when the file is synced.
    let written = write(&mut writer).and_then(|()| sync(&writer.into_inner()?, File::sync_all));
    if let Err(error) = written.and_then(|()| fs::rename(temp_path, path)) {
        // The disk may be full, so the space is released.
        let _ = fs::remove_file(temp_path);
        return Err(error);
    }
    sync_parent(path)
}

/// Makes the creation or renaming of `path` durable, if the file system supports syncing directories.
#[cfg(unix)]
pub(crate) fn sync_parent(path: &Path) -> io::Result<()> {
    match File::open(path.with_file_name(".")).and_then(|dir| sync(&dir, File::sync_all)) {
        // A directory may be writable without being readable.
        Err(error) if error.kind() == ErrorKind::PermissionDenied => Ok(()),
        Err(error) if matches!(error.kind(), ErrorKind::InvalidInput | ErrorKind::Unsupported) => Ok(()),
        result => result,
    }
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "it can fail on Unix")]
pub(crate) fn sync_parent(_path: &Path) -> io::Result<()> {
    Ok(())
}

/// Overwrites a file that cannot be replaced by a rename.
///
/// That is the case if its directory is read-only, if it is a mount point, or if it has hard links or another owner.
fn overwrite_in_place(path: &Path, contents: &[u8]) -> io::Result<()> {
    let mut file = OpenOptions::new().write(true).open(path)?;

    // Appending the new contents first detects a full disk while the old contents are still intact.
    let old_length = file.seek(SeekFrom::End(0))?;
    if let Err(error) = file.write_all(contents).and_then(|()| sync(&file, File::sync_all)) {
        file.set_len(old_length)?;
        return Err(error);
    }

    file.rewind()?;
    file.write_all(contents)?;
    file.set_len(contents.len() as u64)?;
    sync(&file, File::sync_all)
}

/// Calls [`File::sync_all`] or [`File::sync_data`], and falls back to `fsync` where that is not supported.
///
/// On macOS, both use `F_FULLFSYNC`, which network shares and FUSE refuse. Other errors are not retried, because a
/// second `fsync` may succeed although the data was lost.
///
/// # Errors
/// Returns an error if the data may not have reached the disk.
pub fn sync(file: &File, method: fn(&File) -> io::Result<()>) -> io::Result<()> {
    let result = method(file);
    #[cfg(unix)]
    if let Err(error) = &result {
        use rustix::io::Errno;

        if matches!(Errno::from_io_error(error), Some(Errno::NOTSUP | Errno::NOTTY | Errno::INVAL)) {
            return Ok(rustix::io::retry_on_intr(|| rustix::fs::fsync(file))?);
        }
    }
    result
}

/// Returns whether the open file that has the metadata `open` is still at `path`.
///
/// On NTFS, a new file inherits the creation time, and thus the ID, of the one that it replaces. A shorter file
/// therefore also counts as a different one.
pub fn is_still_at(path: &Path, open: &Metadata) -> bool {
    path.metadata().is_ok_and(|at_path| file_id(&at_path) == file_id(open) && at_path.len() >= open.len())
}

/// Returns a value that distinguishes a file from another one that replaces it at the same path.
#[cfg(unix)]
pub fn file_id(metadata: &Metadata) -> impl PartialEq + use<> {
    use std::os::unix::fs::MetadataExt as _;
    (metadata.dev(), metadata.ino())
}

/// Returns a value that distinguishes a file from another one that replaces it at the same path.
#[cfg(not(unix))]
pub fn file_id(metadata: &Metadata) -> impl PartialEq + use<> {
    metadata.created().ok()
}

#[cfg(unix)]
fn has_multiple_links(metadata: &Metadata) -> bool {
    std::os::unix::fs::MetadataExt::nlink(metadata) > 1
}

#[cfg(not(unix))]
fn has_multiple_links(_metadata: &Metadata) -> bool {
    false
}

#[cfg(unix)]
fn copy_owner(source: &Metadata, target: &File) -> io::Result<()> {
    use std::os::unix::fs::{MetadataExt as _, fchown};

    let current = target.metadata()?;
    if current.uid() == source.uid() && current.gid() == source.gid() {
        return Ok(());
    }
    fchown(target, Some(source.uid()), Some(source.gid()))
}

#[cfg(not(unix))]
#[expect(clippy::unnecessary_wraps, reason = "the Unix version can fail")]
fn copy_owner(_source: &Metadata, _target: &File) -> io::Result<()> {
    Ok(())
}

#[cfg(all(test, unix))]
mod tests {
    use rustix::io::Errno;

    use super::*;

    #[test]
    fn sync_falls_back_only_if_the_method_is_not_supported() {
        let file = tempfile::tempfile().expect("failed to create a file");
        sync(&file, |_| Err(Errno::NOTSUP.into())).expect("fsync should work");

        let error = sync(&file, |_| Err(Errno::NOSPC.into())).expect_err("a full disk is an error");
        assert_eq!(error.kind(), io::ErrorKind::StorageFull);
    }
}
