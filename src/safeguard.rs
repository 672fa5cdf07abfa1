//! Keeps commands and the log from overwriting a file that kadscope needs, such as a private key.

use std::{
    path::{Path, PathBuf},
    sync::{PoisonError, RwLock},
};

use crate::identity;
use kadscope_engine::{
    command::{Destination, SessionCommand},
    data::DataDir,
    encoding,
    files::is_same_regular_file,
};

/// The first line of a swarm key's file.
pub(crate) const SWARM_KEY_HEADER: &str = "/key/swarm/psk/1.0.0/";

/// Why kadscope needs a file.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
pub enum Role {
    #[strum(to_string = "a file of the data directory")]
    Data,
    #[strum(to_string = "the identity file")]
    Identity,
    #[strum(to_string = "the swarm key")]
    SwarmKey,
    #[strum(to_string = "a private key")]
    PrivateKey,
    #[strum(to_string = "a certificate file")]
    Certificate,
    #[strum(to_string = "the recording")]
    Recording,
    #[strum(to_string = "a list of peers")]
    PeerList,
    #[strum(to_string = "the configuration file")]
    Configuration,
    #[strum(to_string = "the script")]
    Script,
    #[strum(to_string = "the log")]
    Log,
}

/// The files that the command line names.
#[derive(Clone, Debug)]
pub struct FilesInUse {
    pub data_dir: Option<PathBuf>,
    pub files: Vec<(Role, PathBuf)>,
}

static PROTECTED: RwLock<FilesInUse> = RwLock::new(FilesInUse { data_dir: None, files: Vec::new() });

impl FilesInUse {
    /// Returns why `path` must not be written. A use in the `allowed` role is no obstacle.
    pub fn find_conflict(&self, path: &Path, allowed: Option<Role>) -> Option<Role> {
        // A viewer is not told where its node keeps its data.
        if self.data_dir.as_deref().is_some_and(|dir| DataDir::uses_file(dir, path)) || DataDir::is_data_file(path) {
            return Some(Role::Data);
        }
        let mut files = self.files.iter().filter(|(role, _)| Some(*role) != allowed);
        let named = files.find(|(_, file)| is_same_regular_file(path, file)).map(|(role, _)| *role);
        named.or_else(|| is_private_key(path).then_some(Role::PrivateKey))
    }

    /// Makes [`check`] refuse commands that would write one of these files.
    pub fn protect(self) {
        *PROTECTED.write().unwrap_or_else(PoisonError::into_inner) = self;
    }
}

/// Returns whether a file is unmistakably a private key. Raw bytes, hex and certificates may as well be fetched values.
fn is_private_key(path: &Path) -> bool {
    // Reading a pipe or a device could block.
    if !path.is_file() {
        return false;
    }
    let Ok(bytes) = encoding::read_small_file(path) else { return false };
    let is_pem_header = |line: &str| line.starts_with("-----BEGIN ") && line.ends_with("PRIVATE KEY-----");
    let text = encoding::decode(&bytes).unwrap_or_default();
    identity::is_declared_key(&bytes)
        || text.trim_start().starts_with(SWARM_KEY_HEADER)
        || text.lines().map(str::trim).any(is_pem_header)
}

/// Checks the file that a command writes, if any.
///
/// # Errors
/// Returns the result of the command if it must not run.
pub fn check(command: &SessionCommand) -> Result<(), String> {
    let (name, path, allowed) = match command {
        SessionCommand::GetToFile { destination: Destination::File(path), .. } => ("get", path, None),
        SessionCommand::Screen { file, .. } => ("screen", file, None),
        SessionCommand::Export { file, .. } => ("export", file, Some(Role::PeerList)),
        SessionCommand::Record { file: Some(file), .. } => ("record", file, Some(Role::Recording)),
        _ => return Ok(()),
    };
    match PROTECTED.read().unwrap_or_else(PoisonError::into_inner).find_conflict(path, allowed) {
        Some(role) => Err(format!("{name}: cannot write {}: it is {role}; choose another file", path.display())),
        None => Ok(()),
    }
}
