//! Runs a program in a pseudo-terminal and reads its screen through a terminal emulator.

use std::{
    io::{Read as _, Write},
    mem,
    num::NonZeroU16,
    process::Command,
    sync::{Arc, Mutex, MutexGuard},
    thread::{self, JoinHandle},
};

use portable_pty::{Child, CommandBuilder, ExitStatus, MasterPty, PtyPair, PtySize, SlavePty, native_pty_system};
use tempfile::TempDir;
use vt100::MouseProtocolMode;

use super::{
    pipe::Pipe,
    process::{KADSCOPE_BIN, clean_command, send_signal, set_home},
    temp_dir, test_timeout,
    wait::{Deadline, poll_for, time_out, wait_until},
};

pub(crate) const BEGIN_FRAME: &str = "\x1b[?2026h";
pub(crate) const END_FRAME: &str = "\x1b[?2026l";

/// The bytes that a terminal sends for special keys.
pub(crate) mod key {
    pub(crate) const BACKSPACE: &str = "\x7f";
    pub(crate) const CTRL_C: &str = "\x03";
    pub(crate) const CTRL_D: &str = "\x04";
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
    pub(crate) const F7: &str = "\x1b[18~";
    pub(crate) const F8: &str = "\x1b[19~";
    pub(crate) const HOME: &str = "\x1b[H";
    pub(crate) const LEFT: &str = "\x1b[D";
    pub(crate) const PAGE_DOWN: &str = "\x1b[6~";
    pub(crate) const PAGE_UP: &str = "\x1b[5~";
    pub(crate) const RIGHT: &str = "\x1b[C";
    pub(crate) const UP: &str = "\x1b[A";
}

/// The output of the program so far, as bytes and as a terminal shows it.
pub(crate) struct Output {
    pub(crate) bytes: Vec<u8>,
    /// The number of bytes that the emulator has processed.
    processed: usize,
    pub(crate) terminal: vt100::Parser,
}

impl Output {
    pub(crate) fn reports_focus(&self) -> bool {
        let text = String::from_utf8_lossy(&self.bytes);
        text.rfind("\x1b[?1004h") > text.rfind("\x1b[?1004l")
    }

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

/// A program running in a pseudo-terminal. Dropping this kills the program.
pub(crate) struct Terminal {
    master: Box<dyn MasterPty + Send>,
    /// The program's side of the terminal stays open until the program has ended.
    slave: Option<Box<dyn SlavePty + Send>>,
    reader: JoinHandle<()>,
    child: Box<dyn Child + Send + Sync>,
    keyboard: Box<dyn Write + Send>,
    pub(crate) output: Arc<Mutex<Output>>,
    initial_settings: String,
    /// The program's home directory, and by default its working directory.
    pub(crate) home: TempDir,
}

impl Terminal {
    /// Starts kadscope with these arguments.
    pub(crate) fn start(arguments: &[&str]) -> Self {
        Self::start_with_env(arguments, &[])
    }

    pub(crate) fn start_with_env(arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_program(KADSCOPE_BIN, arguments, variables)
    }

    /// Starts another program, such as a shell, in the environment that kadscope gets.
    pub(crate) fn start_program(program: &str, arguments: &[&str], variables: &[(&str, &str)]) -> Self {
        Self::start_with_size(default_size(), program, arguments, variables)
    }

    pub(crate) fn start_with_size(
        size: PtySize,
        program: &str,
        arguments: &[&str],
        variables: &[(&str, &str)],
    ) -> Self {
        Self::spawn(clean_command(program).args(arguments).envs(variables.iter().copied()), size)
    }

    /// Starts a [`clean_command`] in a terminal that reports this size. If the size is 0, the emulator uses 80x24.
    pub(crate) fn spawn(command: &mut Command, reported: PtySize) -> Self {
        let home = temp_dir();
        let PtyPair { master, slave } = open_pty(reported);
        let initial_settings = terminal_settings(master.as_ref());
        let actual = if reported.rows == 0 { pty_size(24, 80) } else { reported };
        let terminal = emulator(actual);
        let output = Arc::new(Mutex::new(Output { bytes: Vec::new(), processed: 0, terminal }));
        let reader = spawn_reader(master.as_ref(), Arc::clone(&output));
        let keyboard = master.take_writer().expect("failed to open the terminal for writing");
        let child = spawn_child(slave.as_ref(), command, &home);
        Self { master, slave: Some(slave), reader, child, keyboard, output, initial_settings, home }
    }

    pub(crate) fn type_keys(&mut self, keys: &str) {
        self.keyboard.write_all(keys.as_bytes()).expect("failed to write to the terminal");
        self.keyboard.flush().expect("failed to flush the terminal");
    }

    /// Types a line and presses Enter.
    pub(crate) fn type_line(&mut self, line: &str) {
        self.type_keys(&format!("{line}\r"));
    }

    /// Types a command, and waits until the screen shows `expected`.
    #[track_caller]
    pub(crate) fn run(&mut self, line: &str, expected: &str) {
        self.type_line(line);
        self.wait_for(expected);
    }

    pub(crate) fn paste(&mut self, text: &str) {
        self.type_keys(&format!("\x1b[200~{text}\x1b[201~"));
    }

    pub(crate) fn use_mouse(&mut self, button: MouseButton, Position { column, row }: Position) {
        let button = button as u8;
        self.type_keys(&format!("\x1b[<{button};{column};{row}M\x1b[<{button};{column};{row}m"));
    }

    pub(crate) fn send_signal(&self, name: &str) {
        send_signal(self.child.process_id().expect("the program should be running"), name);
    }

    pub(crate) fn resize(&self, rows: u16, columns: u16) {
        // The emulator is resized first, so that it has the new size when the next frame arrives.
        lock(&self.output).terminal.screen_mut().set_size(nonzero(rows), nonzero(columns));
        self.master.resize(pty_size(rows, columns)).expect("failed to resize the terminal");
    }

    pub(crate) fn contents(&self) -> String {
        lock(&self.output).terminal.screen().contents()
    }

    /// Returns the screen as one line without vertical borders, so that wrapped sentences can be found.
    pub(crate) fn unwrapped_text(&self) -> String {
        unwrap_lines(&self.contents())
    }

    pub(crate) fn bytes(&self) -> Vec<u8> {
        lock(&self.output).bytes.clone()
    }

    pub(crate) fn mouse_mode(&self) -> MouseProtocolMode {
        lock(&self.output).terminal.screen().mouse_protocol_mode()
    }

    pub(crate) fn shows(&self, text: &str) -> bool {
        self.contents().contains(text)
    }

    #[track_caller]
    pub(crate) fn assert_shows(&self, text: &str) {
        let screen = self.contents();
        assert!(screen.contains(text), "{text:?} is missing from\n{screen}");
    }

    #[track_caller]
    pub(crate) fn assert_hides(&self, text: &str) {
        let screen = self.contents();
        assert!(!screen.contains(text), "{text:?} should not be in\n{screen}");
    }

    /// Waits until `extract` finds something on the screen, and returns it.
    #[track_caller]
    pub(crate) fn wait_for_value<T>(&self, description: &str, extract: impl Fn(&str) -> Option<T>) -> T {
        let mut seen_bytes = None;
        let extract_if_changed = || {
            let processed = Some(lock(&self.output).processed);
            if mem::replace(&mut seen_bytes, processed) == processed { None } else { extract(&self.contents()) }
        };
        let Some(value) = poll_for(test_timeout(), extract_if_changed) else {
            time_out(format!("waited for {description}:\n{}", self.contents()));
        };
        value
    }

    #[track_caller]
    pub(crate) fn wait_for_screen(&self, description: &str, predicate: impl Fn(&str) -> bool) {
        self.wait_for_value(description, |screen| predicate(screen).then_some(()));
    }

    #[track_caller]
    pub(crate) fn wait_for(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?}"), |screen| screen.contains(text));
    }

    /// Waits until any frame since the start has shown a text. Polling the screen can miss a brief message.
    #[track_caller]
    pub(crate) fn wait_for_in_any_frame(&self, text: &str) {
        let mut terminal = emulator(self.master.get_size().expect("failed to read the size of the terminal"));
        let mut processed = 0;
        let has_shown_text = || {
            let bytes = self.bytes();
            while let Some(offset) =
                bytes[processed..].windows(END_FRAME.len()).position(|window| window == END_FRAME.as_bytes())
            {
                let frame_end = processed + offset + END_FRAME.len();
                terminal.process(&bytes[processed..frame_end]);
                processed = frame_end;
                if terminal.screen().contents().contains(text) {
                    return true;
                }
            }
            false
        };
        wait_until(has_shown_text, || format!("no frame has shown {text:?}. The last one is:\n{}", self.contents()));
    }

    /// Waits for a text that may be wrapped over several lines.
    #[track_caller]
    pub(crate) fn wait_for_wrapped(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?}"), |screen| unwrap_lines(screen).contains(text));
    }

    #[track_caller]
    pub(crate) fn wait_until_hidden(&self, text: &str) {
        self.wait_for_screen(&format!("{text:?} to disappear"), |screen| !screen.contains(text));
    }

    /// Waits for a text, and returns where it starts.
    #[track_caller]
    pub(crate) fn locate(&self, text: &str) -> Position {
        self.wait_for_value(&format!("{text:?}"), |screen| {
            screen.lines().zip(1..).find_map(|(line, row)| {
                let (before, _) = line.split_once(text)?;
                Some(Position { column: before.chars().count() + 1, row })
            })
        })
    }

    /// Types `quit`, and checks that the program succeeds.
    #[track_caller]
    pub(crate) fn quit(mut self) {
        self.type_line("quit");
        self.assert_succeeds();
    }

    #[track_caller]
    pub(crate) fn assert_succeeds(self) {
        let (status, screen) = self.wait_for_end();
        assert_eq!(status.exit_code(), 0, "{screen}");
    }

    /// Ends the program with SIGTERM, which works wherever the focus is.
    pub(crate) fn terminate(self) {
        self.send_signal("TERM");
        self.wait_for_end();
    }

    /// Waits until the program ends, and checks that the terminal is restored. Returns the exit status and the screen.
    pub(crate) fn wait_for_end(mut self) -> (ExitStatus, String) {
        let Some(status) = wait_or_kill(self.child.as_mut()) else {
            panic!("the program did not end:\n{}", self.contents());
        };
        // Closing this side lets the reader reach the end of the output.
        self.slave = None;
        wait_until(|| self.reader.is_finished(), || format!("the terminal is still open:\n{}", self.contents()));
        self.assert_terminal_restored();
        (status, self.contents())
    }

    /// Waits until the program ends, and returns everything that it wrote, including escape sequences.
    pub(crate) fn into_raw_output(self) -> String {
        let output = Arc::clone(&self.output);
        self.wait_for_end();
        String::from_utf8_lossy(&lock(&output).bytes).into_owned()
    }

    pub(crate) fn assert_terminal_restored(&self) {
        let has_default_modes = || {
            let output = lock(&self.output);
            let screen = output.terminal.screen();
            let has_mouse = screen.mouse_protocol_mode() != MouseProtocolMode::None;
            !screen.alternate_screen()
                && !screen.hide_cursor()
                && !screen.bracketed_paste()
                && !has_mouse
                && !output.reports_focus()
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

impl Drop for Terminal {
    fn drop(&mut self) {
        if matches!(self.child.try_wait(), Ok(None)) {
            let _ = self.child.kill();
            let _ = self.child.wait();
        }
    }
}

/// A cell of the screen. Rows and columns count from 1, as in mouse reports.
#[derive(Clone, Copy)]
pub(crate) struct Position {
    pub(crate) column: usize,
    pub(crate) row: usize,
}

#[derive(Clone, Copy)]
pub(crate) enum MouseButton {
    Left = 0,
    Right = 2,
    WheelUp = 64,
    WheelDown = 65,
    CtrlWheelUp = 80,
}

/// Starts a program, closes its terminal as soon as it shows `marker`, and returns the exit status.
///
/// A [`Terminal`] cannot be closed like this, because its reader thread keeps it open.
pub(crate) fn exit_on_close(program: &str, arguments: &[&str], marker: &str) -> ExitStatus {
    let home = temp_dir();
    let size = default_size();
    let PtyPair { master, slave } = open_pty(size);
    let mut child = spawn_child(slave.as_ref(), clean_command(program).args(arguments), &home);
    drop(slave);

    let source = master.try_clone_reader().expect("failed to open the terminal for reading");
    let mut reader = Pipe::new(source, Deadline::start());
    let mut terminal = emulator(size);
    let mut chunk = [0; 4096];
    while !terminal.screen().contents().contains(marker) {
        let count = reader.read(&mut chunk).expect("failed to read from the terminal");
        assert_ne!(count, 0, "the program ended early:\n{}", terminal.screen().contents());
        terminal.process(&chunk[..count]);
    }
    drop(reader);
    drop(master);
    wait_or_kill(child.as_mut()).expect("the program should end without its terminal")
}

pub(crate) fn lock(output: &Mutex<Output>) -> MutexGuard<'_, Output> {
    output.lock().expect("the lock should not be poisoned")
}

pub(crate) fn unwrap_lines(screen: &str) -> String {
    screen.replace('│', " ").split_whitespace().collect::<Vec<_>>().join(" ")
}

pub(crate) fn pty_size(rows: u16, cols: u16) -> PtySize {
    PtySize { rows, cols, pixel_width: 0, pixel_height: 0 }
}

fn default_size() -> PtySize {
    pty_size(30, 100)
}

/// Starts a [`clean_command`] in a terminal, with this home directory.
fn spawn_child(terminal: &dyn SlavePty, command: &mut Command, home: &TempDir) -> Box<dyn Child + Send + Sync> {
    set_home(command, home.path());
    let mut builder = CommandBuilder::new(command.get_program());
    builder.args(command.get_args());
    builder.cwd(command.get_current_dir().unwrap_or_else(|| home.path()));
    builder.env_clear();
    for (name, value) in command.get_envs() {
        if let Some(value) = value {
            builder.env(name, value);
        }
    }
    terminal.spawn_command(builder).expect("failed to start the program")
}

/// Returns the exit status of a program, or `None` if it did not end in time and was killed.
fn wait_or_kill(child: &mut dyn Child) -> Option<ExitStatus> {
    let status = poll_for(test_timeout(), || child.try_wait().expect("failed to wait for the program"));
    if status.is_none() {
        child.kill().expect("failed to kill the program");
    }
    status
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
