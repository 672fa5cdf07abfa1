//! Derives paths for additional instances of a program, because two nodes cannot share a socket or a recording.

use std::{
    iter,
    path::{Path, PathBuf},
    process,
};

/// Returns the endless sequence `PATH.PID`, `PATH.PID1`, `PATH.PID2` and so on.
///
/// `kadscope attach PATH` finds these files by looking for a dot followed by digits.
pub(crate) fn instance_paths(path: &Path) -> impl Iterator<Item = PathBuf> {
    let counters = iter::once(String::new()).chain((1_u32..).map(|counter| counter.to_string()));
    counters.map(|counter| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{}{counter}", process::id()));
        PathBuf::from(name)
    })
}

/// An existing file whose name could have come from [`instance_paths`].
#[cfg(unix)]
pub(crate) struct InstanceFile {
    pub(crate) path: PathBuf,
    /// The number after the dot. It is the process ID, unless a counter was appended to it.
    pub(crate) pid: i32,
}

/// Lists the files of additional instances next to `path`. Directory entries that cannot be read are skipped.
#[cfg(unix)]
pub(crate) fn find_instance_files(path: &Path) -> impl Iterator<Item = InstanceFile> {
    let directory = match path.parent() {
        Some(parent) if !parent.as_os_str().is_empty() => parent,
        _ => Path::new("."),
    };
    let base_name = path.file_name().and_then(|name| name.to_str());

    directory.read_dir().into_iter().flatten().filter_map(move |entry| {
        let entry = entry.ok()?;
        let pid = parse_pid_suffix(entry.file_name().to_str()?, base_name?)?;
        Some(InstanceFile { path: entry.path(), pid })
    })
}

#[cfg(unix)]
fn parse_pid_suffix(file_name: &str, base_name: &str) -> Option<i32> {
    let suffix = file_name.strip_prefix(base_name)?.strip_prefix('.')?;
    // `parse` alone would also accept a sign.
    if !suffix.bytes().all(|byte| byte.is_ascii_digit()) {
        return None;
    }
    suffix.parse().ok()
}
