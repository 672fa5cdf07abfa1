//! What a server with a data directory keeps and reports if its disk or its clock fails.

#![cfg(unix)]

use std::{fs, path::PathBuf, process::Output};

use tempfile::TempDir;

use super::restarts::find_file;
use crate::common::{
    assertions::assert_contains,
    child::Process,
    process::{RunToEnd as _, combined_output, kadscope_command, loopback_args, run_kadscope},
    temp_dir,
};

/// A data directory, and the clock of its machine.
struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        Self(temp_dir())
    }

    fn command(&self, args: &[&str], lines: &[&str]) -> std::process::Command {
        let mut command = kadscope_command(&loopback_args(&["--data", "data", "--ready", "0"]), lines);
        command.args(args).current_dir(&self.0).env("KADSCOPE_TEST_CLOCK", "clock");
        command
    }

    /// Starts a server, and returns it with its address.
    fn start(&self) -> (Process, String) {
        let server = Process::start(&mut self.command(&["--json", "-"], &[]));
        let address = server.read_listen_address();
        (server, address)
    }

    fn list_records(&self) -> String {
        combined_output(&self.command(&[], &["records"]).run_to_end().expect("failed to run kadscope"))
    }

    fn file(&self, prefix: &str) -> PathBuf {
        find_file(&self.0.path().join("data"), prefix).unwrap_or_else(|| panic!("there is no {prefix} file"))
    }
}

fn run_client(server: &str, lines: &[&str]) -> Output {
    run_kadscope(&loopback_args(&["--mode", "client", "--peer", server]), lines)
}

#[test]
fn zeros_at_the_end_of_a_file_are_damage() {
    let machine = Machine::new();
    let (mut server, address) = machine.start();
    run_client(&address, &["put held-1 apple", "put held-2 pear"]);
    for line in ["put own-1 plum", "put own-2 fig"] {
        server.send_line(line);
        server.wait_for("command_finished");
    }
    drop(server);

    let files = ["received-", "records"].map(|prefix| machine.file(prefix));
    for path in &files {
        let mut bytes = fs::read(path).expect("the file exists");
        let length = bytes.len();
        bytes[length - 20..].fill(0);
        fs::write(path, bytes).expect("the file is writable");
    }
    let output = machine.list_records();
    assert_contains(&output, "apple");
    assert_contains(&output, "plum");
    for path in &files {
        let backup = path.with_extension("damaged-1.jsonl");
        assert!(fs::read(&backup).is_ok_and(|bytes| bytes.ends_with(&[0; 20])), "{output}");
        assert_contains(&output, &backup.file_name().expect("a file").to_string_lossy());
    }
}
