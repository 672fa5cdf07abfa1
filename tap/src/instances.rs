//! Names for further copies of a program, since a socket or a file belongs to one node.

use std::{
    iter,
    path::{Path, PathBuf},
    process,
};

/// Returns `PATH.PID`, `PATH.PID1`, `PATH.PID2` and so on: `kadscope attach PATH` looks for a dot and digits.
pub(crate) fn beside(path: &Path) -> impl Iterator<Item = PathBuf> {
    let name = |number: String| {
        let mut name = path.as_os_str().to_owned();
        name.push(format!(".{}{number}", process::id()));
        PathBuf::from(name)
    };
    iter::once(name(String::new())).chain((1_u32..).map(move |number| name(number.to_string())))
}

/// Returns the files with such names, each with its number.
#[cfg(unix)]
pub(crate) fn further(path: &Path) -> impl Iterator<Item = (PathBuf, i32)> {
    let folder = path.parent().filter(|folder| !folder.as_os_str().is_empty()).unwrap_or(Path::new("."));
    let prefix = path.file_name().and_then(|name| name.to_str()).map(|name| format!("{name}."));
    folder.read_dir().into_iter().flatten().filter_map(move |file| {
        let file = file.ok()?;
        let name = file.file_name();
        let number = name.to_str()?.strip_prefix(prefix.as_ref()?)?;
        let is_number = number.bytes().all(|byte| byte.is_ascii_digit());
        Some((file.path(), number.parse().ok().filter(|_| is_number)?))
    })
}
