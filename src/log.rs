//! The file that receives the log of kadscope and libp2p.
//!
//! If a write fails, the program continues and warns about it once.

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
    dht::plain_error_message,
    files::{self, DEFAULT_FILE_MODE, WRITE_TIMEOUT},
};

/// The log of this process. Like the `tracing` subscriber, it is global.
static LOG: OnceLock<Log> = OnceLock::new();

/// The warning about the first failed write.
static WARNING: OnceLock<String> = OnceLock::new();
static WARNING_TAKEN: AtomicBool = AtomicBool::new(false);

/// A log file that can be reopened while it is in use.
pub struct Log {
    path: PathBuf,
    output: Mutex<Output>,
}

struct Output {
    file: File,
    /// Whether the file is the terminal of this process.
    is_own_terminal: bool,
}

impl Output {
    fn open(path: &Path) -> io::Result<Self> {
        let file = files::open_append(path, DEFAULT_FILE_MODE, WRITE_TIMEOUT)?;
        let is_own_terminal = files::is_own_terminal(&file);
        Ok(Self { file, is_own_terminal })
    }
}

/// Opens the log for appending, and returns a writer factory for `tracing-subscriber`. Call this at most once.
///
/// # Errors
/// Returns an error if the file cannot be opened.
pub fn open(path: &Path) -> io::Result<impl Fn() -> &'static Log + use<>> {
    let output = Output::open(path)?;
    let log = LOG.get_or_init(|| Log { path: path.to_owned(), output: Mutex::new(output) });
    Ok(move || log)
}

/// Reopens the log, if there is one, in case the file has been rotated.
///
/// # Errors
/// Returns a warning if the file cannot be opened. Logging then continues in the old file.
pub(crate) fn reopen() -> Result<(), String> {
    let Some(log) = LOG.get() else { return Ok(()) };

    let output = Output::open(&log.path).map_err(|error| log.format_warning(&error))?;
    *log.output.lock() = output;
    Ok(())
}

/// Takes the warning that explains why the log is incomplete. The warning is returned only once.
pub fn take_warning() -> Option<String> {
    let warning = WARNING.get()?;
    let already_taken = WARNING_TAKEN.swap(true, Relaxed);
    if already_taken { None } else { Some(warning.clone()) }
}

impl Log {
    fn format_warning(&self, error: &io::Error) -> String {
        format!("the log is incomplete: {}: {}", self.path.display(), plain_error_message(error))
    }
}

impl Write for &Log {
    /// Never returns an error, because `tracing-subscriber` would print it over the explorer's screen.
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut output = self.output.lock();
        let result = if output.is_own_terminal && files::is_terminal_in_use() {
            Err(io::Error::other("the explorer is using this terminal"))
        } else {
            output.file.write_all(bytes)
        };

        if let Err(error) = result {
            WARNING.get_or_init(|| self.format_warning(&error));
        }
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}
