//! Runs the program in a pseudo-terminal, and checks that it restores the terminal however it ends.
//!
//! Every wait has a time limit, and no test asserts a duration.
#![cfg(unix)]

mod appearance;
mod attach;
mod certificates;
mod completion;
mod files;
mod input;
mod layout;
mod lectures;
mod lessons;
mod pictures;
mod playback;
mod replay;
mod scripts;
mod server;
mod service;
mod shutdown;
mod startup;
mod tour;

use std::{
    fs,
    io::{Read, Write},
    num::NonZeroU16,
    path::Path,
    process::{Command, Stdio},
    sync::{Arc, Mutex, MutexGuard},
    thread::{self, JoinHandle},
    time::{Duration, Instant},
};

use portable_pty::{Child, CommandBuilder, ExitStatus, MasterPty, PtyPair, PtySize, SlavePty, native_pty_system};
use tempfile::TempDir;
use vt100::MouseProtocolMode;

use crate::common::TEST_TIMEOUT;

const PROGRAM: &str = env!("CARGO_BIN_EXE_kadscope");
/// The arguments for a small demo network without the tour and without latency.
const SMALL_DEMO: [&str; 7] = ["demo", "12", "--expert", "--seed", "1", "--latency", "0"];
/// The arguments for a real node that other machines cannot see.
const LOOPBACK_ONLY: [&str; 3] = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];
const PANE_TITLES: [&str; 4] = ["F2 Peers", "F3 Routing table", "F4 Queries", "╭ Command"];
const POLL_INTERVAL: Duration = Duration::from_millis(10);

const BEGIN_FRAME: &str = "\x1b[?2026h";
const END_FRAME: &str = "\x1b[?2026l";
const LEAVE_ALTERNATE_SCREEN: &str = "\x1b[?1049l";

/// The bytes that a terminal sends for special keys.
mod key {
    pub(crate) const BACKSPACE: &str = "\x7f";
    pub(crate) const CTRL_C: &str = "\x03";
    pub(crate) const CTRL_L: &str = "\x0c";
    pub(crate) const CTRL_R: &str = "\x12";
    pub(crate) const CTRL_U: &str = "\x15";
    pub(crate) const CTRL_Z: &str = "\x1a";
    pub(crate) const DOWN: &str = "\x1b[B";
    pub(crate) const ENTER: &str = "\r";
    pub(crate) const ESC: &str = "\x1b";
    pub(crate) const F2: &str = "\x1bOQ";
    pub(crate) const F4: &str = "\x1bOS";
    pub(crate) const F5: &str = "\x1b[15~";
    pub(crate) const F6: &str = "\x1b[17~";
    pub(crate) const HOME: &str = "\x1b[H";
    pub(crate) const LEFT: &str = "\x1b[D";
    pub(crate) const PAGE_DOWN: &str = "\x1b[6~";
    pub(crate) const RIGHT: &str = "\x1b[C";
    pub(crate) const UP: &str = "\x1b[A";
}

/// The output of the program so far, as bytes and as a terminal shows it.
struct Output {
    bytes: Vec<u8>,
    /// The number of bytes that the emulator has processed.
    processed: usize,
    terminal: vt100::Parser,
}

impl Output {
    /// Appends bytes. An unfinished frame is held back, so that tests never see a half-drawn screen.
    fn append(&mut self, chunk: &[u8]) {
        self.bytes.extend_from_slice(chunk);
        let pending = &self.bytes[self.processed..];
        let is_marker = |window: &[u8]| window == BEGIN_FRAME.as_bytes() || window == END_FRAME.as_bytes();
        let last_marker =
            pending.windows(BEGIN_FRAME.len()).rposition(|window| window[0] == b'\x1b' && is_marker(window));
        let complete = match last_marker {
            Some(start) if pending[start..].starts_with(BEGIN_FRAME.as_bytes()) => start,
            _ => pending.len(),
        };
        self.terminal.process(&pending[..complete]);
        self.processed += complete;
    }
}

/// A program running in a pseudo-terminal.
struct PtySession {
    master: Box<dyn MasterPty + Send>,
    /// The program's side of the terminal stays open until the program has ended.
    slave: Option<Box<dyn SlavePty + Send>>,
    reader: JoinHandle<()>,
    child: Box<dyn Child + Send + Sync>,
    keyboard: Box<dyn Write + Send>,
    output: Arc<Mutex<Output>>,
    initial_settings: String,
    home: TempDir,
}

impl PtySession {
    fn start(arguments: &[&str]) -> Self {
        Self::start_with_env(arguments, &[])
    }

    fn start_with_env(arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_program(PROGRAM, arguments, variables)
    }

    fn start_program(program: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_with_size(pty_size(30, 100), program, arguments, variables)
    }

    /// Starts a program in a terminal that reports this size. If the size is 0, the emulator uses 80x24.
    fn start_with_size(reported: PtySize, program: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let home = temp_dir();
        let PtyPair { master, slave } = open_pty(reported);
        let initial_settings = terminal_settings(master.as_ref());
        let actual = if reported.rows == 0 { pty_size(24, 80) } else { reported };
        let terminal = emulator(actual);
        let output = Arc::new(Mutex::new(Output { bytes: Vec::new(), processed: 0, terminal }));
        let reader = spawn_reader(master.as_ref(), Arc::clone(&output));
        let keyboard = master.take_writer().expect("failed to open the terminal for writing");
        let child =
            slave.spawn_command(terminal_command(program, arguments, variables, &home)).expect("failed to start");
        Self { master, slave: Some(slave), reader, child, keyboard, output, initial_settings, home }
    }

    /// Opens a small demo network, and waits until it is built.
    fn start_small_demo() -> Self {
        Self::start_small_demo_with(&[], &[])
    }

    fn start_small_demo_with(arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        let session = Self::start_with_env(&[&SMALL_DEMO, arguments].concat(), variables);
        session.wait_for("demo, 12 nodes");
        session
    }

    fn type_keys(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("failed to write to the terminal");
        self.keyboard.flush().expect("failed to flush the terminal");
    }

    /// Types a line and presses Enter.
    fn type_line(&mut self, line: &str) {
        self.type_keys(&format!("{line}\r"));
    }

    /// Types a command, and waits until the screen shows `expected`.
    #[track_caller]
    fn run(&mut self, line: &str, expected: &str) {
        self.type_line(line);
        self.wait_for(expected);
    }

    fn paste(&mut self, text: &str) {
        self.type_keys(&format!("\x1b[200~{text}\x1b[201~"));
    }

    fn use_mouse(&mut self, button: MouseButton, Position { column, row }: Position) {
        let button = button as u8;
        self.type_keys(&format!("\x1b[<{button};{column};{row}M\x1b[<{button};{column};{row}m"));
    }

    fn send_signal(&self, name: &str) {
        send_signal(self.child.process_id().expect("the program should be running"), name);
    }

    fn resize(&self, rows: u16, columns: u16) {
        // The emulator is resized first, so that it has the new size when the next frame arrives.
        lock(&self.output).terminal.screen_mut().set_size(nonzero(rows), nonzero(columns));
        self.master.resize(pty_size(rows, columns)).expect("failed to resize the terminal");
    }

    fn contents(&self) -> String {
        lock(&self.output).terminal.screen().contents()
    }

    /// Returns the screen as one line without vertical borders, so that wrapped sentences can be found.
    fn unwrapped_text(&self) -> String {
        unwrap_lines(&self.contents())
    }

    fn bytes(&self) -> Vec<u8> {
        lock(&self.output).bytes.clone()
    }

    fn mouse_mode(&self) -> MouseProtocolMode {
        lock(&self.output).terminal.screen().mouse_protocol_mode()
    }

    fn shows(&self, text: &str) -> bool {
        self.contents().contains(text)
    }

    #[track_caller]
    fn assert_shows(&self, text: &str) {
        let screen = self.contents();
        assert!(screen.contains(text), "{text:?} is missing from\n{screen}");
    }

    #[track_caller]
    fn assert_hides(&self, text: &str) {
        let screen = self.contents();
        assert!(!screen.contains(text), "{text:?} should not be in\n{screen}");
    }

    /// Waits until `extract` finds something on the screen, and returns it.
    #[track_caller]
    fn wait_for_value<T>(&self, description: &str, extract: impl Fn(&str) -> Option<T>) -> T {
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let screen = self.contents();
            if let Some(value) = extract(&screen) {
                return value;
            }
            assert!(Instant::now() < deadline, "timed out waiting for {description}:\n{screen}");
            thread::sleep(POLL_INTERVAL);
        }
    }

    #[track_caller]
    fn wait_for_screen(&self, description: &str, predicate: impl Fn(&str) -> bool) {
        self.wait_for_value(description, |screen| predicate(screen).then_some(()));
    }

    #[track_caller]
    fn wait_for(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?}"), |screen| screen.contains(text));
    }

    /// Waits until any frame since the start has shown a text. Polling the screen can miss a brief message.
    #[track_caller]
    fn wait_for_in_any_frame(&self, text: &str) {
        let mut terminal = emulator(self.master.get_size().expect("failed to read the size of the terminal"));
        let mut processed = 0;
        let deadline = Instant::now() + TEST_TIMEOUT;
        loop {
            let bytes = self.bytes();
            while let Some(offset) =
                bytes[processed..].windows(END_FRAME.len()).position(|window| window == END_FRAME.as_bytes())
            {
                let frame_end = processed + offset + END_FRAME.len();
                terminal.process(&bytes[processed..frame_end]);
                processed = frame_end;
                if terminal.screen().contents().contains(text) {
                    return;
                }
            }
            assert!(Instant::now() < deadline, "no frame has shown {text:?}. The last one is:\n{}", self.contents());
            thread::sleep(POLL_INTERVAL);
        }
    }

    /// Waits for a text that may be wrapped over several lines.
    #[track_caller]
    fn wait_for_wrapped(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?}"), |screen| unwrap_lines(screen).contains(text));
    }

    #[track_caller]
    fn wait_until_hidden(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?} to disappear"), |screen| !screen.contains(text));
    }

    /// Waits for a text, and returns where it starts.
    #[track_caller]
    fn locate(&self, text: &str) -> Position {
        self.wait_for_value(&format!("{text:?}"), |screen| {
            screen.lines().zip(1..).find_map(|(line, row)| {
                let (before, _) = line.split_once(text)?;
                Some(Position { column: before.chars().count() + 1, row })
            })
        })
    }

    /// Types `quit`, and checks that the program succeeds.
    #[track_caller]
    fn quit(mut self) {
        self.type_line("quit");
        self.assert_succeeds();
    }

    #[track_caller]
    fn assert_succeeds(self) {
        let (status, screen) = self.wait_for_end();
        assert_eq!(status.exit_code(), 0, "{screen}");
    }

    /// Ends the program with SIGTERM, which works wherever the focus is.
    fn terminate(self) {
        self.send_signal("TERM");
        self.wait_for_end();
    }

    /// Waits until the program ends, and checks that the terminal is restored. Returns the exit status and the screen.
    fn wait_for_end(mut self) -> (ExitStatus, String) {
        let Some(status) = wait_for_exit(self.child.as_mut()) else {
            panic!("the program did not end:\n{}", self.contents());
        };
        // Closing this side lets the reader reach the end of the output.
        self.slave = None;
        wait_until(|| self.reader.is_finished(), || format!("the terminal is still open:\n{}", self.contents()));
        self.assert_terminal_restored();
        (status, self.contents())
    }

    /// Waits until the program ends, and returns everything that it wrote, including escape sequences.
    fn into_raw_output(self) -> String {
        let output = Arc::clone(&self.output);
        self.wait_for_end();
        String::from_utf8_lossy(&lock(&output).bytes).into_owned()
    }

    fn assert_terminal_restored(&self) {
        let has_default_modes = || {
            let output = lock(&self.output);
            let screen = output.terminal.screen();
            let has_mouse = screen.mouse_protocol_mode() != MouseProtocolMode::None;
            !screen.alternate_screen() && !screen.hide_cursor() && !screen.bracketed_paste() && !has_mouse
        };
        // The last bytes may not have been read yet.
        wait_until(has_default_modes, || {
            format!("the terminal modes were not restored:\n{}", String::from_utf8_lossy(&self.bytes()))
        });
        wait_until(
            || terminal_settings(self.master.as_ref()) == self.initial_settings,
            || "the terminal settings were not restored".to_owned(),
        );
    }
}

/// A cell of the screen. Rows and columns count from 1, as in mouse reports.
#[derive(Clone, Copy)]
struct Position {
    column: usize,
    row: usize,
}

#[derive(Clone, Copy)]
enum MouseButton {
    Left = 0,
    WheelUp = 64,
}

fn lock(output: &Mutex<Output>) -> MutexGuard<'_, Output> {
    output.lock().expect("the lock should not be poisoned")
}

fn unwrap_lines(screen: &str) -> String {
    screen.replace('│', " ").split_whitespace().collect::<Vec<_>>().join(" ")
}

/// Returns the exit status of a program, or `None` if it did not end in time and was killed.
fn wait_for_exit(child: &mut dyn Child) -> Option<ExitStatus> {
    let deadline = Instant::now() + TEST_TIMEOUT;
    while Instant::now() < deadline {
        if let Some(status) = child.try_wait().expect("failed to wait for the program") {
            return Some(status);
        }
        thread::sleep(POLL_INTERVAL);
    }
    child.kill().expect("failed to kill the program");
    None
}

#[track_caller]
fn wait_until(condition: impl Fn() -> bool, failure_message: impl FnOnce() -> String) {
    let deadline = Instant::now() + TEST_TIMEOUT;
    while !condition() {
        assert!(Instant::now() < deadline, "{}", failure_message());
        thread::sleep(POLL_INTERVAL);
    }
}

fn send_signal(pid: u32, name: &str) {
    let status = Command::new("kill").args([format!("-{name}"), pid.to_string()]).status().expect("failed to run kill");
    assert!(status.success(), "failed to send SIG{name} to {pid}");
}

/// Prepares a program for a terminal, isolated from the user's files and environment.
fn terminal_command(program: &str, arguments: &[&str], variables: &[(&str, &str)], home: &TempDir) -> CommandBuilder {
    let mut command = CommandBuilder::new(program);
    command.args(arguments);
    command.cwd(home.path());
    for name in [
        "NO_COLOR",
        "XDG_STATE_HOME",
        "XDG_CONFIG_HOME",
        "KADSCOPE_CONFIG",
        "KADSCOPE_LOG",
        "RUST_BACKTRACE",
        "LINES",
        "COLUMNS",
    ] {
        command.env_remove(name);
    }
    command.env("TERM", "xterm-256color");
    command.env("LC_ALL", "C.UTF-8");
    command.env("HOME", home.path());
    command.env("KADSCOPE_HISTORY", home.path().join("history"));
    for (name, value) in variables {
        command.env(name, value);
    }
    command
}

/// Prepares a program that runs without a terminal and ignores the user's configuration of kadscope.
fn headless_command(program: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new(program);
    command.args(arguments).env("KADSCOPE_CONFIG", "").stdin(Stdio::null());
    command
}

/// Returns a value for `PATH` in which shells find kadscope.
fn search_path_with_program() -> String {
    let folder = Path::new(PROGRAM).parent().expect("the program should be in a folder");
    format!("{}:{}", folder.display(), std::env::var("PATH").unwrap_or_default())
}

fn pty_size(rows: u16, cols: u16) -> PtySize {
    PtySize { rows, cols, pixel_width: 0, pixel_height: 0 }
}

fn nonzero(count: u16) -> NonZeroU16 {
    NonZeroU16::new(count).expect("a terminal needs at least one row and one column")
}

fn emulator(size: PtySize) -> vt100::Parser {
    vt100::Parser::new(nonzero(size.rows), nonzero(size.cols), 0)
}

fn open_pty(size: PtySize) -> PtyPair {
    native_pty_system().openpty(size).expect("failed to open a pseudo-terminal")
}

fn terminal_settings(terminal: &dyn MasterPty) -> String {
    format!("{:?}", terminal.get_termios().expect("failed to read the terminal settings"))
}

/// Starts a thread that reads the program's output until the terminal is closed.
fn spawn_reader(terminal: &dyn MasterPty, output: Arc<Mutex<Output>>) -> JoinHandle<()> {
    let mut reader = terminal.try_clone_reader().expect("failed to open the terminal for reading");
    thread::spawn(move || {
        let mut chunk = [0; 4096];
        while let Ok(count @ 1..) = reader.read(&mut chunk) {
            lock(&output).append(&chunk[..count]);
        }
    })
}

fn temp_dir() -> TempDir {
    tempfile::tempdir().expect("failed to create a temporary folder")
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

#[track_caller]
fn assert_contains(text: &str, expected: &str) {
    assert!(text.contains(expected), "{expected:?} is missing from\n{text}");
}

#[track_caller]
fn assert_lacks(text: &str, unexpected: &str) {
    assert!(!text.contains(unexpected), "{unexpected:?} should not be in\n{text}");
}

/// Runs kadscope, expecting it to fail with this status and one message. Returns the message without line breaks.
#[track_caller]
fn run_to_error(arguments: &[&str], expected_status: u32) -> String {
    let (status, screen) = PtySession::start(arguments).wait_for_end();
    assert_eq!(status.exit_code(), expected_status, "{arguments:?}: {screen}");
    let message = screen.trim().replace('\n', "");
    assert!(message.starts_with("kadscope: "), "{message}");
    assert_eq!(message.matches("kadscope: ").count(), 1, "{message}");
    message
}

/// Records commands in a demo network of 12 nodes, and returns the path of the recording.
fn record_script(folder: &TempDir, script: &[&str]) -> String {
    let path = path_in(folder, "session.jsonl");
    let mut command = headless_command(PROGRAM, &["run", "--demo=12", "--seed", "1", "--record", &path]);
    for line in script {
        command.args(["-c", line]);
    }
    let output = command.output().expect("failed to start");
    assert_eq!(String::from_utf8_lossy(&output.stderr), "");
    path
}
