//! Creates files that are not regular files.

use std::{
    fs,
    path::{Path, PathBuf},
    process::Command,
};

use super::{process::RunToEnd as _, report_skipped};

/// Creates a device like `/dev/null` in `dir`. If that is not permitted, reports the test as skipped and returns
/// `None`.
pub(crate) fn create_null_device(dir: &Path) -> Option<PathBuf> {
    let path = dir.join("null");
    let mknod = Command::new("mknod").arg(&path).args(["c", "1", "3"]).run_to_end();
    let was_created = mknod.is_ok_and(|output| output.status.success());

    if was_created && fs::write(&path, "").is_ok() {
        Some(path)
    } else {
        report_skipped("creating a device needs root");
        None
    }
}

/// Creates a named pipe in `dir`.
pub(crate) fn create_named_pipe(dir: &Path) -> PathBuf {
    let path = dir.join("pipe");
    let status = Command::new("mkfifo").arg(&path).status().expect("failed to run mkfifo");
    assert!(status.success(), "mkfifo: {status}");
    path
}
