//! Lists the files that the arguments name, so that nothing overwrites them.

use std::path::PathBuf;

use super::{Arguments, Attach, ConfigLocation, Subcommands};
use crate::{
    app::StartupScript,
    safeguard::{FilesInUse, Role},
};
use kadscope_engine::format::escape_unsafe_chars;

impl Arguments {
    /// Returns an error message if the log would damage another file.
    pub(super) fn find_log_conflict(&self, default_config: Option<&ConfigLocation>) -> Option<String> {
        let log = self.log_path()?;
        let role = self.files_in_use(default_config).find_conflict(log, Some(Role::Log))?;
        let log = escape_unsafe_chars(&log.display().to_string());
        Some(format!("--log {log} is also {role}, which the log would corrupt; choose another file for the log"))
    }

    pub fn files_in_use(&self, default_config: Option<&ConfigLocation>) -> FilesInUse {
        let options = &self.options;
        let mut files: Vec<(Role, &PathBuf)> = Vec::new();
        files.extend(options.identity.iter().map(|path| (Role::Identity, path)));
        files.extend(options.swarm_key.iter().map(|path| (Role::SwarmKey, path)));
        files.extend(options.certificate.iter().map(|path| (Role::Certificate, path)));
        files.extend(options.record.iter().map(|path| (Role::Recording, path)));
        files.extend(options.log.iter().map(|path| (Role::Log, path)));
        files.extend(self.peer_lists().filter_map(|list| Some((Role::PeerList, list.path.as_ref()?))));
        let configs = self.config.iter().chain(default_config.map(|location| &location.path));
        files.extend(configs.map(|path| (Role::Configuration, path)));

        let script = self.script();
        if let Some(StartupScript::File(path)) = &script {
            files.push((Role::Script, path));
        }
        match &self.subcommand {
            Some(Subcommands::Replay { file: path, .. } | Subcommands::Attach(Attach { place: Some(path), .. })) => {
                files.push((Role::Recording, path));
            }
            Some(Subcommands::Check(check)) => files.extend(check.files.iter().map(|path| (Role::Recording, path))),
            _ => {}
        }
        let files = files.into_iter().map(|(role, path)| (role, path.clone())).collect();
        FilesInUse { data_dir: options.data.clone(), files }
    }
}
