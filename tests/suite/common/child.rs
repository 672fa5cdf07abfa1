//! A child process that runs beside a test.

use std::{
    io::{BufRead as _, BufReader, Write as _},
    process::{Child, Command, Stdio},
    sync::mpsc,
    thread,
};

use parking_lot::Mutex;
use serde_json::Value;

use super::{
    process::{send_signal, wait_for_exit},
    wait::{Deadline, time_out},
};

/// A process that is killed on drop.
pub(crate) struct Process {
    pub(crate) child: Child,
    lines: Mutex<mpsc::Receiver<String>>,
}

impl Process {
    /// Starts a process that is driven line by line.
    pub(crate) fn start(command: &mut Command) -> Self {
        Self::spawn(command.stdin(Stdio::piped()).stdout(Stdio::piped()))
    }

    /// Starts a process with the streams that `command` has. A piped standard output never fills up.
    pub(crate) fn spawn(command: &mut Command) -> Self {
        let mut child = command.spawn().expect("failed to start the process");
        let (line_tx, lines) = mpsc::channel();
        if let Some(stdout) = child.stdout.take() {
            thread::spawn(move || {
                BufReader::new(stdout).lines().map_while(Result::ok).try_for_each(|line| line_tx.send(line))
            });
        }
        Self { child, lines: Mutex::new(lines) }
    }

    pub(crate) fn send_signal(&self, name: &str) {
        send_signal(self.child.id(), name);
    }

    pub(crate) fn send_line(&mut self, line: &(impl AsRef<[u8]> + ?Sized)) {
        let stdin = self.child.stdin.as_mut().expect("stdin is piped");
        stdin.write_all(&[line.as_ref(), b"\n"].concat()).expect("failed to write to the process");
    }

    pub(crate) fn read_line(&self) -> String {
        self.read_until(|_| true)
    }

    /// Reads lines until one matches, and returns that.
    pub(crate) fn read_until(&self, mut is_last: impl FnMut(&str) -> bool) -> String {
        let deadline = Deadline::start();
        let mut lines: Vec<String> = Vec::new();
        loop {
            let seen = || format!("the awaited line is not among these:\n{}", lines.join("\n"));
            deadline.check(seen);
            let line = self.lines.lock().recv_timeout(deadline.remaining()).unwrap_or_else(|_| time_out(seen()));
            if is_last(&line) {
                return line;
            }
            lines.push(line);
        }
    }

    /// Waits for a line that contains `text`, and returns it.
    pub(crate) fn wait_for(&self, text: &str) -> String {
        self.read_until(|line| line.contains(text))
    }

    /// Waits until the output has contained each of these texts, in any order.
    pub(crate) fn wait_for_all(&self, texts: &[&str]) {
        let mut missing = texts.to_vec();
        self.read_until(|line| {
            missing.retain(|text| !line.contains(text));
            missing.is_empty()
        });
    }

    /// Reads the output of `--json` until the node is listening, and returns its address.
    pub(crate) fn read_listen_address(&self) -> String {
        let event: Value = serde_json::from_str(&self.wait_for(r#""event":"listening""#)).expect("each line is JSON");
        event["address"].as_str().expect("`address` should be a string").to_owned()
    }

    /// Ends the input, and returns the exit code.
    pub(crate) fn finish(mut self) -> Option<i32> {
        drop(self.child.stdin.take());
        wait_for_exit(&mut self.child).code()
    }
}

impl Drop for Process {
    fn drop(&mut self) {
        // Both calls fail if the process has already ended.
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}
