//! Further copies of a program: each listens at the path of the first, or records to it, with a dot and its process ID.

#[cfg(unix)]
use std::fs::File;
use std::path::{Path, PathBuf};

#[cfg(unix)]
use crate::files;

/// Returns the sockets of the further copies that run now.
#[cfg(unix)]
pub fn other_instances(path: &Path) -> Vec<PathBuf> {
    beside(path, |file| std::os::unix::net::UnixStream::connect(file).is_ok())
}

/// Returns the files to which further copies record now.
#[cfg(unix)]
pub(in crate::session) fn other_recordings(path: &Path) -> Vec<PathBuf> {
    beside(path, |file| file.is_file() && File::open(file).is_ok_and(|file| files::lock(&file).is_err()))
}

#[cfg(unix)]
fn beside(path: &Path, is_used: impl Fn(&PathBuf) -> bool) -> Vec<PathBuf> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let (Some(name), Ok(files)) = (path.file_name().and_then(|name| name.to_str()), folder.read_dir()) else {
        return Vec::new();
    };
    let is_copy = |file: &PathBuf| {
        let id = file.file_name().and_then(|other| other.to_str()?.strip_prefix(name)?.strip_prefix('.'));
        id.is_some_and(|id| !id.is_empty() && id.bytes().all(|byte| byte.is_ascii_digit()))
    };
    let files = files.filter_map(|file| Some(file.ok()?.path())).filter(is_copy);
    let mut copies: Vec<PathBuf> = files.filter(is_used).collect();
    copies.sort();
    copies
}

#[cfg(not(unix))]
pub fn other_instances(_: &Path) -> Vec<PathBuf> {
    Vec::new()
}

#[cfg(not(unix))]
pub(in crate::session) fn other_recordings(_: &Path) -> Vec<PathBuf> {
    Vec::new()
}

/// Returns their paths as a list of commands.
pub(super) fn commands(copies: &[PathBuf]) -> String {
    copies.iter().map(|copy| format!("`kadscope attach {}`", copy.display())).collect::<Vec<_>>().join(", ")
}
