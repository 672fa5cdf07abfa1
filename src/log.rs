//! The file with libp2p's own log. If it cannot be written, the program continues and reports this once.

use std::{
    fs::File,
    io::{self, Write},
    path::{Path, PathBuf},
    sync::{
        OnceLock,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
};

use parking_lot::Mutex;

use kadscope_engine::{
    dht::in_words,
    files::{self, PUBLIC, WRITE_TIMEOUT},
};

/// Why the log is incomplete. A process has a single log, as `tracing` does.
static PROBLEM: OnceLock<String> = OnceLock::new();
static IS_REPORTED: AtomicBool = AtomicBool::new(false);

static LOG: OnceLock<Log> = OnceLock::new();

pub struct Log {
    path: PathBuf,
    to: Mutex<Opened>,
}

struct Opened {
    file: File,
    is_own_terminal: bool,
}

impl Opened {
    fn at(path: &Path) -> io::Result<Self> {
        let file = files::append(path, PUBLIC, WRITE_TIMEOUT)?;
        Ok(Self { is_own_terminal: files::is_own_terminal(&file), file })
    }
}

/// Opens the log to append to. Call it once.
///
/// # Errors
/// Returns why the file cannot be written.
pub fn open(path: &Path) -> io::Result<impl Fn() -> &'static Log + use<>> {
    let log = Log { path: path.to_owned(), to: Mutex::new(Opened::at(path)?) };
    let log = LOG.get_or_init(|| log);
    Ok(move || log)
}

/// Opens the file again, if there is a log: the old one may have been moved.
///
/// # Errors
/// Returns why the file cannot be written. The log then continues in the old one.
pub(crate) fn reopen() -> Result<(), String> {
    let Some(log) = LOG.get() else { return Ok(()) };
    let opened = Opened::at(&log.path).map_err(|error| log.problem(&error))?;
    *log.to.lock() = opened;
    Ok(())
}

impl Log {
    fn problem(&self, error: &io::Error) -> String {
        format!("the log is incomplete: {}: {}", self.path.display(), in_words(error))
    }
}

impl Write for &Log {
    /// Never fails: `tracing-subscriber` would print the error on the screen.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut to = self.to.lock();
        let written = if to.is_own_terminal && files::is_drawn_on() {
            Err(io::Error::other("the explorer uses this terminal"))
        } else {
            to.file.write_all(bytes)
        };
        if let Err(error) = written {
            PROBLEM.get_or_init(|| self.problem(&error));
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

/// Returns why the log is incomplete, but only once.
pub fn problem() -> Option<String> {
    PROBLEM.get().filter(|_| !IS_REPORTED.swap(true, Relaxed)).cloned()
}
