//! Finds out whose file keeps this process out.

#[cfg(unix)]
use std::{fs, os::unix::fs::MetadataExt as _};
use std::{io, path::Path};

use crate::format::describe_io_error;

/// Describes why a file cannot be opened. If it or its folder belongs to another user, that is said, followed by
/// `advice`.
#[cfg_attr(not(unix), expect(unused_variables, reason = "only Unix has owners by ID"))]
pub fn describe_access_error(path: &Path, error: &io::Error, advice: &str) -> String {
    let reason = describe_io_error(error);
    #[cfg(unix)]
    if error.kind() == io::ErrorKind::PermissionDenied
        && let Some(found) = path.ancestors().find(|ancestor| ancestor.exists())
        && fs::metadata(found).is_ok_and(|metadata| metadata.uid() != rustix::process::geteuid().as_raw())
        && let Some(owner) = owner_name(found)
    {
        let subject = if found == path { "It".to_owned() } else { found.display().to_string() };
        return format!("{reason}. {subject} belongs to {owner}; {advice}");
    }
    reason
}

/// Returns the name of the user who owns `path` or, if it is not accessible, its nearest accessible ancestor.
#[cfg(unix)]
pub(crate) fn owner_name(path: &Path) -> Option<String> {
    let metadata = path.ancestors().find_map(|ancestor| fs::metadata(ancestor).ok())?;
    let uid = metadata.uid().to_string();

    // Each line has the form `NAME:PASSWORD:UID:…`.
    let passwd = fs::read_to_string("/etc/passwd").unwrap_or_default();
    for entry in passwd.lines() {
        let fields: Vec<_> = entry.split(':').collect();
        if let [name, _, entry_uid, ..] = fields[..]
            && entry_uid == uid
        {
            return Some(name.to_owned());
        }
    }

    // The dynamic users of systemd are not listed in the file.
    Some(uid)
}
