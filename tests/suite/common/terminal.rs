//! Runs a program in a pseudo-terminal and reads its screen through a terminal emulator.

use std::{
    io::{Read as _, Write},
    num::NonZeroU16,
    sync::{Arc, Mutex},
    thread,
    time::{Duration, Instant},
};

use portable_pty::{Child, CommandBuilder, MasterPty, PtySize, native_pty_system};

use super::TEST_TIMEOUT;

const SCREEN_POLL_INTERVAL: Duration = Duration::from_millis(30);

/// A program running in its own terminal. Dropping this kills the program.
pub(crate) struct Terminal {
    emulator: Arc<Mutex<vt100::Parser>>,
    input: Box<dyn Write + Send>,
    child: Box<dyn Child + Send + Sync>,
    /// Keeps the pseudo-terminal open.
    _master: Box<dyn MasterPty + Send>,
}

impl Terminal {
    pub(crate) fn start(command: CommandBuilder, cols: u16, rows: u16) -> Self {
        let size = PtySize { rows, cols, pixel_width: 0, pixel_height: 0 };
        let pty = native_pty_system().openpty(size).expect("failed to open a pseudo-terminal");
        let child = pty.slave.spawn_command(command).expect("failed to start the program");
        let mut output = pty.master.try_clone_reader().expect("failed to open the terminal for reading");
        let input = pty.master.take_writer().expect("failed to open the terminal for writing");

        let emulator = Arc::new(Mutex::new(vt100::Parser::new(nonzero(rows), nonzero(cols), 0)));
        thread::spawn({
            let emulator = Arc::clone(&emulator);
            move || {
                let mut buffer = [0; 4096];
                while let Ok(len @ 1..) = output.read(&mut buffer) {
                    emulator.lock().expect("the lock should not be poisoned").process(&buffer[..len]);
                }
            }
        });

        Self { emulator, input, child, _master: pty.master }
    }

    /// Returns the text on the screen.
    pub(crate) fn contents(&self) -> String {
        self.emulator.lock().expect("the lock should not be poisoned").screen().contents()
    }

    /// Waits until the screen contains `text`.
    pub(crate) fn wait_for(&self, text: &str) {
        self.wait_until(text, |screen| screen.contains(text));
    }

    /// Waits until the screen matches the predicate. `description` appears in the panic message on timeout.
    pub(crate) fn wait_until(&self, description: &str, predicate: impl Fn(&str) -> bool) {
        let start = Instant::now();
        while !predicate(&self.contents()) {
            assert!(start.elapsed() < TEST_TIMEOUT, "timed out waiting for {description:?}:\n{}", self.contents());
            thread::sleep(SCREEN_POLL_INTERVAL);
        }
    }

    pub(crate) fn press(&mut self, keys: &str) {
        self.input.write_all(keys.as_bytes()).expect("failed to write to the terminal");
        self.input.flush().expect("failed to flush the terminal");
    }

    /// Types a line and presses Enter.
    pub(crate) fn type_line(&mut self, line: &str) {
        self.press(line);
        self.press("\r");
    }
}

impl Drop for Terminal {
    fn drop(&mut self) {
        let _ = self.child.kill();
        let _ = self.child.wait();
    }
}

fn nonzero(size: u16) -> NonZeroU16 {
    NonZeroU16::new(size).expect("a terminal needs at least one row and one column")
}
