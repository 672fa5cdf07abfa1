//! Runs the program in a pseudo-terminal, and checks that it restores the terminal however it ends.
//!
//! Every wait has a time limit, and no test asserts a duration.
#![cfg(unix)]

mod pictures;
mod serve;
mod sessions;
mod teaching;
mod terminal;

use std::{
    fs,
    process::{Command, Stdio},
};

use tempfile::TempDir;

use crate::common::{
    process::{KADSCOPE_BIN, RunToEnd as _, clean_command},
    terminal::Terminal,
    wait::wait_until,
};

/// The arguments for a small demo network without the tour and without latency.
const SMALL_DEMO: [&str; 7] = ["demo", "12", "--expert", "--seed", "1", "--latency", "0"];
/// The start of each pane's title. After its key, the `F4` pane names whatever it shows.
const PANE_TITLES: [&str; 4] = ["F2 Peers", "F3 Routing table", "╭ F4 ", "╭ Command"];

const LEAVE_ALTERNATE_SCREEN: &str = "\x1b[?1049l";

impl Terminal {
    /// Opens a small demo network, and waits until it is built.
    fn start_small_demo() -> Self {
        Self::start_small_demo_with(&[], &[])
    }

    fn start_small_demo_with(arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let session = Self::start_with_env(&[&SMALL_DEMO, arguments].concat(), variables);
        session.wait_for("demo, 12 nodes");
        session
    }
}

/// Prepares a program that runs without a terminal and without input.
fn headless_command(program: &str, arguments: &[&str]) -> Command {
    let mut command = clean_command(program);
    command.args(arguments).stdin(Stdio::null());
    command
}

fn path_in(folder: &TempDir, name: &str) -> String {
    folder.path().join(name).display().to_string()
}

/// Writes a file into a folder, and returns its path.
fn write_file(folder: &TempDir, name: &str, contents: impl AsRef<[u8]>) -> String {
    let path = path_in(folder, name);
    fs::write(&path, contents).expect("failed to write the file");
    path
}

/// Returns the text of a file, which is empty if the file does not exist yet.
fn read_file(folder: &TempDir, name: &str) -> String {
    fs::read_to_string(folder.path().join(name)).unwrap_or_default()
}

#[track_caller]
fn wait_for_file_text(folder: &TempDir, name: &str, text: &str) {
    wait_until(
        || read_file(folder, name).contains(text),
        || format!("{text:?} is missing from {name}:\n{}", read_file(folder, name)),
    );
}

/// Runs kadscope, expecting it to fail with this status and one message. Returns the message without line breaks.
#[track_caller]
fn run_to_error(arguments: &[&str], expected_status: u32) -> String {
    let (status, screen) = Terminal::start(arguments).wait_for_end();
    assert_eq!(status.exit_code(), expected_status, "{arguments:?}: {screen}");
    let message = screen.trim().replace('\n', "");
    assert!(message.starts_with("kadscope: "), "{message}");
    assert_eq!(message.matches("kadscope: ").count(), 1, "{message}");
    message
}

/// Records commands in a demo network of 12 nodes, and returns the path of the recording.
fn record_script(folder: &TempDir, script: &[&str]) -> String {
    let path = path_in(folder, "session.jsonl");
    let mut command = headless_command(KADSCOPE_BIN, &["run", "--demo=12", "--seed", "1", "--record", &path]);
    for line in script {
        command.args(["-c", line]);
    }
    let output = command.run_to_end().expect("failed to start");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    path
}
