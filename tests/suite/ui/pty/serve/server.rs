//! A fixture that runs `kadscope serve` as a service manager does.

use std::{
    fs::{self, OpenOptions},
    io::Write as _,
    os::unix::net::UnixStream,
    process::{Command, Stdio},
};

use tempfile::TempDir;

use crate::{
    common::{
        child::Process,
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, send_signal, wait_for_exit},
        temp_dir,
        terminal::Terminal,
        wait::wait_until,
    },
    ui::pty::{headless_command, path_in, read_file, wait_for_file_text},
};

const STARTED_NOTICE: &str = "listening on";

/// A node without a terminal. Its socket and its notices are files in the folder.
pub(crate) struct Server {
    process: Process,
    pub(crate) folder: TempDir,
}

impl Server {
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::start_in(temp_dir(), arguments)
    }

    pub(crate) fn start_in(folder: TempDir, arguments: &[&str]) -> Self {
        let process = spawn(&folder, arguments);
        let server = Self { process, folder };
        server.wait_for_notice(STARTED_NOTICE);
        server
    }

    /// Starts a stopped node again, and waits until it listens.
    pub(crate) fn restart(&mut self, arguments: &[&str]) {
        let earlier_starts = self.count_starts();
        self.process = spawn(&self.folder, arguments);
        wait_until(|| self.count_starts() > earlier_starts, || self.notices());
    }

    fn count_starts(&self) -> usize {
        self.notices().matches(STARTED_NOTICE).count()
    }

    /// Ends the node with SIGTERM, and checks that it succeeds.
    pub(crate) fn stop(&mut self) {
        self.signal("TERM");
        let status = wait_for_exit(&mut self.process.child);
        assert!(status.success(), "{}", self.notices());
    }

    pub(crate) fn crash(&mut self) {
        self.signal("KILL");
        wait_for_exit(&mut self.process.child);
    }

    pub(crate) fn pid(&self) -> u32 {
        self.process.child.id()
    }

    pub(crate) fn signal(&self, name: &str) {
        send_signal(self.pid(), name);
    }

    pub(crate) fn path(&self, name: &str) -> String {
        path_in(&self.folder, name)
    }

    pub(crate) fn socket(&self) -> String {
        self.path("socket")
    }

    pub(crate) fn read(&self, name: &str) -> String {
        read_file(&self.folder, name)
    }

    pub(crate) fn notices(&self) -> String {
        self.read("notices")
    }

    pub(crate) fn address(&self) -> String {
        let notices = self.notices();
        let line = notices.lines().find_map(|line| line.split_once(STARTED_NOTICE));
        let (_, address) = line.expect("the node should be listening");
        address.trim().to_owned()
    }

    #[track_caller]
    pub(crate) fn wait_for_text(&self, name: &str, text: &str) {
        wait_for_file_text(&self.folder, name, text);
    }

    #[track_caller]
    pub(crate) fn wait_for_notice(&self, text: &str) {
        self.wait_for_text("notices", text);
    }

    /// Sends commands without waiting for their results.
    pub(crate) fn send(&self, lines: &str) {
        let mut stream = UnixStream::connect(self.socket()).expect("failed to connect to the node");
        stream.write_all(format!("{lines}\n").as_bytes()).expect("failed to send the commands");
    }

    /// Renames a file in the node's folder, as log rotation does.
    pub(crate) fn rename(&self, from: &str, to: &str) {
        fs::rename(self.path(from), self.path(to)).expect("failed to rename the file");
    }

    /// Opens a viewer on the node's socket.
    pub(crate) fn attach(&self) -> Terminal {
        self.attach_to("socket")
    }

    /// Opens a viewer on a socket or a recording in the node's folder.
    pub(crate) fn attach_to(&self, name: &str) -> Terminal {
        let viewer = Terminal::start(&["attach", &self.path(name)]);
        viewer.wait_for(" LIVE ");
        viewer
    }
}

/// Prepares to run kadscope in a new session, where it has no controlling terminal.
fn detached_command() -> Command {
    if cfg!(target_os = "linux") {
        return headless_command("setsid", &[KADSCOPE_BIN]);
    }

    // macOS has no `setsid` program, and making the system call between fork and exec would need unsafe code.
    let mut command = headless_command("perl", &["-MPOSIX", "-e", "setsid(); exec @ARGV or die $!", KADSCOPE_BIN]);
    // Perl would otherwise warn if the system lacks the locale of the tests.
    command.env("PERL_BADLANG", "0");
    command
}

fn spawn(folder: &TempDir, arguments: &[&str]) -> Process {
    let notices = OpenOptions::new().create(true).append(true).open(path_in(folder, "notices"));
    let mut command = detached_command();
    command
        .arg("serve")
        .args(LOOPBACK_ARGS)
        .args(["--identity", &path_in(folder, "key"), "--socket", &path_in(folder, "socket")])
        .args(arguments)
        .env("KADSCOPE_TEST_CLOCK", path_in(folder, "clock"))
        .env("KADSCOPE_LOG", "debug")
        .current_dir(folder.path())
        .stdout(Stdio::null())
        .stderr(notices.expect("failed to open the file for notices"));
    Process::spawn(&mut command)
}
