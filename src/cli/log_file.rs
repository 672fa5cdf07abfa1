//! Keeps `--log` from appending to a file that kadscope reads or records to, such as a private key.

use std::path::{Path, PathBuf};

use super::{Arguments, Attach, ConfigLocation, Demo, Run, Subcommands};
use crate::app::StartupScript;
use kadscope_engine::{data::DataDir, files::is_same_regular_file, format::escape_unsafe_chars};

impl Arguments {
    /// Returns an error message if the log would damage another file.
    pub(super) fn find_log_conflict(&self, default_config: Option<&ConfigLocation>) -> Option<String> {
        let log = self.log_path()?;
        let role = if self.options.data.as_deref().is_some_and(|dir| DataDir::uses_file(dir, log)) {
            "a file of the data directory"
        } else {
            self.files_in_use(default_config).into_iter().find(|(_, path)| is_same_regular_file(log, path))?.0
        };
        let log = escape_unsafe_chars(&log.display().to_string());
        Some(format!("--log {log} is also {role}, which the log would corrupt; choose another file for the log"))
    }

    /// Returns the other files that the arguments name, each with its role.
    fn files_in_use<'a>(&'a self, default_config: Option<&'a ConfigLocation>) -> Vec<(&'static str, &'a Path)> {
        let options = &self.options;
        let mut files: Vec<(&str, &PathBuf)> = Vec::new();
        files.extend(options.identity.iter().map(|path| ("the identity file", path)));
        files.extend(options.swarm_key.iter().map(|path| ("the swarm key", path)));
        files.extend(options.certificate.iter().map(|path| ("a certificate file", path)));
        files.extend(options.record.iter().map(|path| ("the recording", path)));
        files.extend(self.peer_lists().filter_map(|list| Some(("a list of peers", list.path.as_ref()?))));
        let configs = self.config.iter().chain(default_config.map(|location| &location.path));
        files.extend(configs.map(|path| ("the configuration file", path)));

        match &self.subcommand {
            Some(
                Subcommands::Run(Run { script: Some(path), .. })
                | Subcommands::Demo(Demo { script: Some(StartupScript::File(path)), .. }),
            ) => files.push(("the script", path)),
            Some(Subcommands::Replay { file: path, .. } | Subcommands::Attach(Attach { place: Some(path), .. })) => {
                files.push(("the recording", path));
            }
            Some(Subcommands::Check(check)) => files.extend(check.files.iter().map(|path| ("a recording", path))),
            _ => {}
        }
        files.into_iter().map(|(role, path)| (role, path.as_path())).collect()
    }
}
