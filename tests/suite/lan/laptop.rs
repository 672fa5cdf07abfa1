//! A kadscope node in a network namespace, driven through `kadscope run --json`.

use std::fs;

use serde_json::Value;
use tempfile::TempDir;

use super::net::Lan;
use crate::common::{child::Process, identity::new_identity, temp_dir};

pub(super) struct Laptop {
    pub(super) process: Process,
    _identity_dir: TempDir,
}

impl Laptop {
    pub(super) fn start(lan: &Lan, host: usize, options: &[&str]) -> Self {
        let mut command = lan.kadscope_command(host);
        command.args(["run", "--json", "--ready", "0"]).args(options).arg("-");
        let dir = temp_dir();
        if !options.iter().any(|option| ["--identity", "--data", "--demo"].contains(option)) {
            let path = dir.path().join("identity");
            let key = new_identity().to_protobuf_encoding().expect("an Ed25519 key can be encoded");
            fs::write(&path, key).expect("failed to write the identity");
            command.arg("--identity").arg(path);
        }
        Self { process: Process::start(&mut command), _identity_dir: dir }
    }

    /// Waits for the next event with this name, and returns it.
    pub(super) fn wait_for(&self, event: &str) -> Value {
        self.wait_for_line(&format!(r#""event":"{event}""#))
    }

    /// Waits for the next event whose line contains this text, and returns it.
    pub(super) fn wait_for_line(&self, text: &str) -> Value {
        serde_json::from_str(&self.process.wait_for(text)).expect("each line is JSON")
    }

    /// Waits until the output has contained each of these texts, in any order.
    pub(super) fn wait_for_all(&self, texts: &[&str]) {
        self.process.wait_for_all(texts);
    }

    /// Runs a command, and returns the text of its result.
    pub(super) fn run(&mut self, line: &str) -> String {
        self.process.send_line(line);
        let result = self.wait_for("command_finished");
        result["verdict"].as_str().expect("the result has a text").to_owned()
    }

    /// Runs a command, and checks that its result contains `expected`.
    #[track_caller]
    pub(super) fn expect(&mut self, line: &str, expected: &str) {
        let result = self.run(line);
        assert!(result.contains(expected), "`{line}` should report {expected:?}, but reported: {result}");
    }
}
