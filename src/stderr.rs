//! Prints messages to standard error, and shows the progress of slow operations if it is a terminal.

use std::{
    env,
    io::{self, IsTerminal as _, Write as _},
    mem,
    sync::atomic::{AtomicBool, Ordering::Relaxed},
    time::Duration,
};

use kadscope_engine::time_of_day;
use parking_lot::Mutex;
use tokio::time::Instant;

/// How long an operation must take before its progress is shown.
pub(crate) const PROGRESS_DELAY: Duration = Duration::from_secs(1);

/// The length at which the text of a progress line is truncated.
const MAX_PROGRESS_CHARS: usize = 60;

/// Moves the cursor to the start of the line, and erases the line.
const ERASE_LINE: &str = "\r\x1b[K";

/// Whether messages are formatted as the log of a long-running node.
static USES_LOG_FORMAT: AtomicBool = AtomicBool::new(false);

/// Whether printed text must stay unchanged, because the user may be following it with a screen reader.
static REDRAW_DISABLED: AtomicBool = AtomicBool::new(false);

/// Whether a progress line is on the terminal, where other output would run into it.
static IS_PROGRESS_SHOWN: Mutex<bool> = Mutex::new(false);

/// Prints a message to standard error.
///
/// Unlike `eprintln!`, this does not panic if standard error is gone after a hangup.
pub fn print_message(message: &str) {
    if USES_LOG_FORMAT.load(Relaxed) {
        log("!", message);
    } else {
        erase_progress();
        let _ = writeln!(io::stderr(), "kadscope: {message}");
    }
}

/// Formats all further messages as log lines, with a timestamp and the same symbols as in the explorer.
pub(crate) fn enable_log_format() {
    USES_LOG_FORMAT.store(true, Relaxed);
}

/// Stops progress lines from being updated or erased from now on.
pub(crate) fn disable_redraw() {
    REDRAW_DISABLED.store(true, Relaxed);
}

/// Prints a log line. It has no timestamp if it goes to the systemd journal, which adds its own.
pub(crate) fn log(symbol: &str, message: &str) {
    let timestamp = if is_journal() { String::new() } else { time_of_day::format_date_time(time_of_day::now()) + " " };
    erase_progress();
    let _ = writeln!(io::stderr(), "{timestamp}{symbol} {message}");
}

/// Returns whether standard error is connected to the systemd journal.
///
/// `JOURNAL_STREAM` holds the device and inode of the journal's stream, so it does not match after a redirection.
#[cfg(unix)]
fn is_journal() -> bool {
    let Some(journal_stream) = env::var_os("JOURNAL_STREAM") else { return false };
    rustix::fs::fstat(io::stderr()).is_ok_and(|stat| journal_stream == *format!("{}:{}", stat.st_dev, stat.st_ino))
}

#[cfg(not(unix))]
fn is_journal() -> bool {
    false
}

/// Erases the progress line, if there is one. Anything that may print to the terminal must call this first.
pub(crate) fn erase_progress() {
    let mut is_shown = IS_PROGRESS_SHOWN.lock();
    if mem::take(&mut *is_shown) {
        let _ = write!(io::stderr(), "{ERASE_LINE}");
    }
}

/// A progress line that is updated in place, and erased when it is dropped.
///
/// If redrawing is disabled or the terminal does not support it, the line is printed only once.
pub(crate) struct ProgressLine {
    started_at: Instant,
    is_shown: bool,
}

impl ProgressLine {
    pub(crate) fn new() -> Self {
        Self { started_at: Instant::now(), is_shown: false }
    }

    /// Shows `status` and the elapsed time, once the operation has taken long enough.
    pub(crate) fn show(&mut self, status: &str) {
        let elapsed = self.started_at.elapsed();
        if elapsed < PROGRESS_DELAY || !is_foreground_terminal() {
            return;
        }

        let status: String = status.chars().filter(|c| !c.is_control()).take(MAX_PROGRESS_CHARS).collect();
        if can_redraw() {
            let mut is_shown = IS_PROGRESS_SHOWN.lock();
            let _ = write!(io::stderr(), "{ERASE_LINE}{status}: {} s", elapsed.as_secs());
            *is_shown = true;
        } else if !self.is_shown {
            print_message(&format!("{status} …"));
        }
        self.is_shown = true;
    }
}

impl Drop for ProgressLine {
    fn drop(&mut self) {
        erase_progress();
    }
}

fn can_redraw() -> bool {
    // This check also enables escape sequences if the console supports them.
    #[cfg(windows)]
    if !crossterm::ansi_support::supports_ansi() {
        return false;
    }

    !REDRAW_DISABLED.load(Relaxed) && env::var_os("TERM").is_none_or(|term| term != "dumb")
}

/// Returns whether standard error is a terminal with this process in the foreground. While the process runs in the
/// background, the terminal belongs to the shell and its prompt.
#[cfg(unix)]
fn is_foreground_terminal() -> bool {
    // `getpgrp` panics if the group is outside this PID namespace. `tcgetpgrp` returns an error then, so it goes first.
    io::stderr().is_terminal()
        && rustix::termios::tcgetpgrp(io::stderr()).is_ok_and(|group| group == rustix::process::getpgrp())
}

#[cfg(not(unix))]
fn is_foreground_terminal() -> bool {
    io::stderr().is_terminal()
}
