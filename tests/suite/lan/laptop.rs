//! A kadscope node in a network namespace, driven through `kadscope run --json`.

use serde_json::Value;

use super::net::{Lan, LineProcess};

pub(super) struct Laptop(LineProcess);

impl Laptop {
    pub(super) fn start(lan: &Lan, host: usize, options: &[&str]) -> Self {
        let mut command = lan.kadscope_command(host);
        command.args(["run", "--json", "--ready", "0"]).args(options).arg("-");
        Self(LineProcess::start(command))
    }

    /// Waits for the next event with this name, and returns it.
    pub(super) fn wait_for(&self, event: &str) -> Value {
        self.wait_for_line(&format!(r#""event":"{event}""#))
    }

    /// Waits for the next event whose line contains this text, and returns it.
    pub(super) fn wait_for_line(&self, text: &str) -> Value {
        serde_json::from_str(&self.0.wait_for(text)).expect("each line is JSON")
    }

    /// Waits until the output has contained each of these texts, in any order.
    pub(super) fn wait_for_all(&self, texts: &[&str]) {
        self.0.wait_for_all(texts);
    }

    /// Runs a command, and returns the text of its result.
    pub(super) fn run(&mut self, line: &str) -> String {
        self.0.send_line(line);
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
