//! Finds other running instances of a program.
//!
//! Each additional instance listens on, or records to, the path of the first one followed by a dot and its process ID.

#[cfg(unix)]
use std::fs::{File, TryLockError};
use std::path::{Path, PathBuf};

/// Returns the sockets of the other instances that are running.
#[cfg(unix)]
pub fn other_instances(path: &Path) -> Vec<PathBuf> {
    find_instance_paths(path, |socket| std::os::unix::net::UnixStream::connect(socket).is_ok())
}

/// Returns the files that other instances are recording to. An instance holds a lock on its file while it records.
#[cfg(unix)]
pub(crate) fn other_recordings(path: &Path) -> Vec<PathBuf> {
    // NFS refuses an exclusive lock on a handle that can only read.
    let is_locked = |file: File| matches!(file.try_lock_shared(), Err(TryLockError::WouldBlock));
    find_instance_paths(path, |candidate| candidate.is_file() && File::open(candidate).is_ok_and(is_locked))
}

/// Returns the paths of the form `PATH.PID` that are in use, in sorted order.
#[cfg(unix)]
fn find_instance_paths(path: &Path, is_in_use: impl Fn(&Path) -> bool) -> Vec<PathBuf> {
    let Some(base_name) = path.file_name().and_then(|name| name.to_str()) else { return Vec::new() };
    let dir = path.parent().filter(|dir| !dir.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let Ok(entries) = dir.read_dir() else { return Vec::new() };

    let mut paths: Vec<PathBuf> = entries
        .filter_map(Result::ok)
        .map(|entry| entry.path())
        .filter(|candidate| has_pid_suffix(candidate, base_name) && is_in_use(candidate))
        .collect();
    paths.sort();
    paths
}

/// Returns whether the file name of `path` consists of `base_name`, a dot and a number.
#[cfg(unix)]
fn has_pid_suffix(path: &Path, base_name: &str) -> bool {
    let suffix = path.file_name().and_then(|name| name.to_str()?.strip_prefix(base_name)?.strip_prefix('.'));
    suffix.is_some_and(|pid| !pid.is_empty() && pid.bytes().all(|byte| byte.is_ascii_digit()))
}

#[cfg(not(unix))]
pub fn other_instances(_: &Path) -> Vec<PathBuf> {
    Vec::new()
}

#[cfg(not(unix))]
pub(crate) fn other_recordings(_: &Path) -> Vec<PathBuf> {
    Vec::new()
}

/// Lists the commands that attach to each of these sockets.
pub(super) fn format_attach_commands(sockets: &[PathBuf]) -> String {
    let commands: Vec<_> = sockets.iter().map(|socket| format!("`kadscope attach {}`", socket.display())).collect();
    commands.join(", ")
}
