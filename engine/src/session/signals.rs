//! Handles the signals that terminate the program.

use std::io;
#[cfg(unix)]
use std::process::{Command, Stdio};

/// A termination signal, with its display name and its Unix signal number.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Signal {
    pub name: &'static str,
    pub number: u8,
}

impl Signal {
    /// Sent when the terminal is closed.
    pub const HANGUP: Self = Self { name: "SIGHUP", number: 1 };

    /// Returns whether this is the signal that Ctrl-C sends.
    pub fn is_interrupt(self) -> bool {
        self.number == 2
    }
}

/// Returns a future that completes on a termination signal.
///
/// SIGHUP stays ignored if it was ignored at startup, as `nohup` requests. The other signals are always handled,
/// because shells ignore some of them in the background jobs of a script.
///
/// # Errors
/// Returns an error if a signal handler cannot be installed.
#[cfg(unix)]
pub fn shutdown_signal() -> io::Result<impl Future<Output = Signal>> {
    let hangups = if is_hangup_ignored() { Hangups::never() } else { Hangups::new()? };
    termination_signal(hangups)
}

/// Returns a future that completes on a signal that terminates a headless node, and the hangups that do not.
///
/// SIGHUP does not terminate a node that has no controlling terminal or was started with `nohup`. As with other
/// services, the signal then asks the node to reopen its files.
///
/// # Errors
/// Returns an error if a signal handler cannot be installed.
#[cfg(unix)]
pub fn service_shutdown_signal() -> io::Result<(impl Future<Output = Signal>, Hangups)> {
    let ends_with_terminal = std::fs::File::open("/dev/tty").is_ok() && !is_hangup_ignored();
    let hangups = Hangups::new()?;
    if ends_with_terminal {
        Ok((termination_signal(hangups)?, Hangups::never()))
    } else {
        Ok((termination_signal(Hangups::never())?, hangups))
    }
}

#[cfg(unix)]
fn termination_signal(mut hangups: Hangups) -> io::Result<impl Future<Output = Signal>> {
    use tokio::signal::unix::{SignalKind, signal};

    let mut terminated = signal(SignalKind::terminate())?;
    let mut interrupted = signal(SignalKind::interrupt())?;
    let mut quit = signal(SignalKind::quit())?;
    Ok(async move {
        tokio::select! {
            _ = terminated.recv() => Signal { name: "SIGTERM", number: 15 },
            _ = interrupted.recv() => Signal { name: "SIGINT", number: 2 },
            _ = quit.recv() => Signal { name: "SIGQUIT", number: 3 },
            () = hangups.recv() => Signal::HANGUP,
        }
    })
}

/// Returns a future that completes on the first Ctrl-C after this call.
///
/// # Errors
/// Returns an error if a signal handler cannot be installed.
pub fn next_interrupt() -> io::Result<impl Future<Output = ()>> {
    #[cfg(unix)]
    let mut interrupts = tokio::signal::unix::signal(tokio::signal::unix::SignalKind::interrupt())?;
    #[cfg(windows)]
    let mut interrupts = tokio::signal::windows::ctrl_c()?;
    Ok(async move { _ = interrupts.recv().await })
}

/// A stream of SIGHUP signals, which mean that the terminal was closed or that log files were rotated.
#[cfg(unix)]
pub struct Hangups(Option<tokio::signal::unix::Signal>);

#[cfg(unix)]
impl Hangups {
    fn new() -> io::Result<Self> {
        use tokio::signal::unix::{SignalKind, signal};

        let hangups = signal(SignalKind::hangup())?;
        Ok(Self(Some(hangups)))
    }

    /// Returns a stream that never yields, without installing a signal handler.
    fn never() -> Self {
        Self(None)
    }

    /// Waits for the next hangup.
    pub async fn recv(&mut self) {
        match &mut self.0 {
            Some(hangups) => _ = hangups.recv().await,
            None => std::future::pending().await,
        }
    }
}

/// Returns whether this process was started with SIGHUP ignored.
///
/// No safe function reports the disposition of a signal, but child processes inherit it. A shell that sends itself
/// SIGHUP therefore survives only if the signal is ignored.
#[cfg(unix)]
fn is_hangup_ignored() -> bool {
    let mut shell = Command::new("sh");
    shell.args(["-c", "kill -s HUP $$"]).stdin(Stdio::null()).stdout(Stdio::null()).stderr(Stdio::null());
    shell.status().is_ok_and(|status| status.success())
}

/// Returns a future that completes on Ctrl-C or Ctrl-Break, or when the console window is closed, the user logs off or
/// the machine shuts down.
///
/// Windows then allows a few seconds to finish a recording. The signal numbers are the Unix equivalents.
///
/// # Errors
/// Returns an error if a handler cannot be installed.
#[cfg(windows)]
pub fn shutdown_signal() -> io::Result<impl Future<Output = Signal>> {
    use tokio::signal::windows::{ctrl_break, ctrl_c, ctrl_close, ctrl_shutdown};

    let mut interrupted = ctrl_c()?;
    let mut quit = ctrl_break()?;
    let mut closed = ctrl_close()?;
    let mut shut_down = ctrl_shutdown()?;
    Ok(async move {
        tokio::select! {
            _ = interrupted.recv() => Signal { name: "Ctrl-C", number: 2 },
            _ = quit.recv() => Signal { name: "Ctrl-Break", number: 3 },
            _ = closed.recv() => Signal { name: "closing its window", number: 1 },
            _ = shut_down.recv() => Signal { name: "a shutdown", number: 15 },
        }
    })
}

/// Behaves like [`shutdown_signal`], because this platform has no SIGHUP.
///
/// # Errors
/// Returns an error if a handler cannot be installed.
#[cfg(not(unix))]
pub fn service_shutdown_signal() -> io::Result<(impl Future<Output = Signal>, Hangups)> {
    Ok((shutdown_signal()?, Hangups))
}

/// A stream that never yields, because this platform has no SIGHUP.
#[cfg(not(unix))]
pub struct Hangups;

#[cfg(not(unix))]
impl Hangups {
    /// Never completes.
    pub async fn recv(&mut self) {
        std::future::pending().await
    }
}
