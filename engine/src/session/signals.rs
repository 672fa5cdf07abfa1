//! The signals that end the program.

use std::io;
#[cfg(unix)]
use std::process::{Command, Stdio};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Signal {
    pub name: &'static str,
    pub number: u8,
}

impl Signal {
    /// Sent when the terminal is closed.
    pub const HANGUP: Self = Self { name: "SIGHUP", number: 1 };
}

/// Completes on a signal that ends the program. SIGHUP stays ignored if it was ignored at the start, as `nohup`
/// requests. The other signals are always handled, because shells ignore some of them in background jobs of a script.
///
/// # Errors
/// Returns an error if a signal handler cannot be installed.
#[cfg(unix)]
pub fn stopped() -> io::Result<impl Future<Output = Signal>> {
    stopped_with(if is_hangup_ignored() { Hangups::none() } else { Hangups::new()? })
}

/// Completes on a signal that ends a node without a screen, and returns its other hangups. If it has no terminal that
/// could be closed, or was started with `nohup`, SIGHUP does not end it: as for other services, it asks for new files.
///
/// # Errors
/// Returns an error if a signal handler cannot be installed.
#[cfg(unix)]
pub fn stopped_service() -> io::Result<(impl Future<Output = Signal>, Hangups)> {
    let ends_with_terminal = std::fs::File::open("/dev/tty").is_ok() && !is_hangup_ignored();
    let (hangups, none) = (Hangups::new()?, Hangups::none());
    let (closed, rotated) = if ends_with_terminal { (hangups, none) } else { (none, hangups) };
    Ok((stopped_with(closed)?, rotated))
}

#[cfg(unix)]
fn stopped_with(mut hangups: Hangups) -> io::Result<impl Future<Output = Signal>> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut quit = signal(SignalKind::quit())?;
    Ok(async move {
        tokio::select! {
            _ = terminated.recv() => Signal { name: "SIGTERM", number: 15 },
            _ = interrupted.recv() => Signal { name: "SIGINT", number: 2 },
            _ = quit.recv() => Signal { name: "SIGQUIT", number: 3 },
            () = hangups.next() => Signal::HANGUP,
        }
    })
}

/// Signals that a terminal was closed, or that log files were rotated.
#[cfg(unix)]
pub struct Hangups(Option<tokio::signal::unix::Signal>);

#[cfg(unix)]
impl Hangups {
    fn new() -> io::Result<Self> {
        tokio::signal::unix::signal(tokio::signal::unix::SignalKind::hangup()).map(|hangups| Self(Some(hangups)))
    }

    fn none() -> Self {
        Self(None)
    }

    /// Completes on the next one.
    pub async fn next(&mut self) {
        match &mut self.0 {
            Some(hangups) => _ = hangups.recv().await,
            None => std::future::pending().await,
        }
    }
}

/// Returns whether this program was started with SIGHUP ignored. No safe function reports that, but child processes
/// inherit it: a shell that sends itself the signal survives only if it is ignored.
#[cfg(unix)]
fn is_hangup_ignored() -> bool {
    let mut shell = Command::new("sh");
    shell.args(["-c", "kill -s HUP $$"]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

/// Completes on Ctrl-C and Ctrl-Break, or when the window is closed, the user logs off or the machine shuts down. Windows then
/// leaves some seconds to end a recording. The numbers are those of Unix.
///
/// # Errors
/// Returns an error if a handler cannot be installed.
#[cfg(windows)]
pub fn stopped() -> io::Result<impl Future<Output = Signal>> {
    use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};

    let (mut interrupted, mut quit, mut closed, mut shut_down) =
        (ctrl_c()?, ctrl_break()?, ctrl_close()?, ctrl_shutdown()?);
    Ok(async move {
        tokio::select! {
            _ = interrupted.recv() => Signal { name: "Ctrl-C", number: 2 },
            _ = quit.recv() => Signal { name: "Ctrl-Break", number: 3 },
            _ = closed.recv() => Signal { name: "closing its window", number: 1 },
            _ = shut_down.recv() => Signal { name: "a shutdown", number: 15 },
        }
    })
}

/// Like [`stopped`]: this system has no hangups.
///
/// # Errors
/// Returns an error if a handler cannot be installed.
#[cfg(not(unix))]
pub fn stopped_service() -> io::Result<(impl Future<Output = Signal>, Hangups)> {
    Ok((stopped()?, Hangups))
}

/// This system has none.
#[cfg(not(unix))]
pub struct Hangups;

#[cfg(not(unix))]
impl Hangups {
    /// Never completes.
    pub async fn next(&mut self) {
        std::future::pending().await
    }
}
