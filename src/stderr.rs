//! Messages on standard error, and what a slow operation is waiting for, if that is a terminal.

use std::{
    io::{self, IsTerminal as _, Write as _},
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use kadscope_engine::time_of_day;
use tokio::time::Instant;

/// How long to wait before anything is shown.
pub(crate) const SILENCE: Duration = Duration::from_secs(1);

/// Whether standard error is the log of a node that runs for long.
static IS_LOG: AtomicBool = AtomicBool::new(false);

/// Whether nothing on the terminal may change after it was printed: someone may read it by ear.
static KEEPS_LINES: AtomicBool = AtomicBool::new(false);

/// Prints a message to standard error. `eprintln!` would panic after a hangup, when standard error is gone.
pub fn say(text: &str) {
    if IS_LOG.load(Relaxed) {
        return log("!", text);
    }
    let _ = writeln!(io::stderr(), "kadscope: {text}");
}

/// From now on, messages are lines of a log: with their time, and marked as on the screen.
pub(crate) fn begin_log() {
    IS_LOG.store(true, Relaxed);
}

/// From now on, what is printed stays as it is.
pub(crate) fn keep_lines() {
    KEEPS_LINES.store(true, Relaxed);
}

/// Prints a line of the log. systemd adds the time itself.
pub(crate) fn log(mark: &str, text: &str) {
    let time = if is_journal() { String::new() } else { time_of_day::date_and_time(time_of_day::now()) + " " };
    let _ = writeln!(io::stderr(), "{time}{mark} {text}"); // it may be closed
}

/// Returns whether systemd reads standard error: it names the stream by device and inode. A file to which standard error
/// was redirected is another one.
#[cfg(unix)]
fn is_journal() -> bool {
    use rustix::fs::fstat;

    let Some(journal) = std::env::var_os("JOURNAL_STREAM") else { return false };
    fstat(io::stderr()).is_ok_and(|here| journal == *format!("{}:{}", here.st_dev, here.st_ino))
}

/// This system has no systemd.
#[cfg(not(unix))]
fn is_journal() -> bool {
    false
}

/// A line that is updated in place and erased at the end. If lines must stay, or the terminal cannot erase any, it is
/// printed once.
pub(crate) struct Waiting {
    since: Instant,
    is_shown: bool,
}

impl Waiting {
    pub(crate) fn new() -> Self {
        Self { since: Instant::now(), is_shown: false }
    }

    pub(crate) fn show(&mut self, what: &str) {
        let waited = self.since.elapsed();
        if waited >= SILENCE && is_in_foreground() {
            let what: String = what.chars().filter(|c| !c.is_control()).take(60).collect();
            if keeps_lines() {
                if !std::mem::replace(&mut self.is_shown, true) {
                    say(&format!("{what} …"));
                }
                return;
            }
            self.is_shown = true;
            let _ = write!(io::stderr(), "\r\x1b[K{what}: {} s", waited.as_secs());
        }
    }
}

fn keeps_lines() -> bool {
    #[cfg(windows)]
    if !crossterm::ansi_support::supports_ansi() {
        return true; // asking also turns escape sequences on, where the console has them
    }
    KEEPS_LINES.load(Relaxed) || std::env::var_os("TERM").is_some_and(|terminal| terminal == "dumb")
}

/// Returns whether standard error is a terminal that this process may write progress to. After `… &`, the terminal belongs
/// to the shell and its prompt.
#[cfg(unix)]
fn is_in_foreground() -> bool {
    let here = rustix::process::getpgrp();
    io::stderr().is_terminal() && rustix::termios::tcgetpgrp(io::stderr()).is_ok_and(|group| group == here)
}

#[cfg(not(unix))]
fn is_in_foreground() -> bool {
    io::stderr().is_terminal()
}

impl Drop for Waiting {
    fn drop(&mut self) {
        if self.is_shown && !keeps_lines() {
            let _ = write!(io::stderr(), "\r\x1b[K");
        }
    }
}
