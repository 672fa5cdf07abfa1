//! Restores the terminal if this program cannot do so itself: after a crash, or SIGKILL.
//!
//! A second process of this program does it. It waits until the first has ended, and then ends, too.

use std::{env, io, process::Child};

/// The only argument of the second process.
const ARGUMENT: &str = "--restore-terminal";

/// The second process. Dropping this ends it.
pub(super) struct Guard(Child);

impl Guard {
    /// Starts the second process, and waits until it has read the terminal's settings.
    #[cfg(unix)]
    pub(super) fn start() -> io::Result<Self> {
        use std::{
            ffi::OsStr,
            io::Read as _,
            os::unix::process::CommandExt as _,
            process::{Command, Stdio},
        };

        let program = env::current_exe()?;
        // Linux names a process after this link, so that `killall -9 kadscope` spares the second one.
        let link = if cfg!(target_os = "linux") { OsStr::new("/proc/self/exe") } else { program.as_os_str() };
        let mut command = Command::new(link);
        command.arg0(&program).arg(ARGUMENT).stdin(Stdio::piped()).stderr(Stdio::piped());
        command.process_group(0); // signals to the program's own group do not reach it
        let mut guard = Self(command.spawn()?);
        if let Some(mut ready) = guard.0.stderr.take() {
            ready.read_exact(&mut [0])?;
        }
        Ok(guard)
    }

    /// Only Unix terminals need this.
    #[cfg(not(unix))]
    pub(super) fn start() -> io::Result<Self> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let _ = self.0.kill();
        let _ = self.0.wait();
    }
}

/// Returns whether this is the second process.
pub fn is_this_process() -> bool {
    cfg!(unix) && env::args_os().skip(1).eq([ARGUMENT])
}

/// Waits until the first process has ended, and restores the terminal.
#[cfg(unix)]
pub fn run() {
    use std::io::Write as _;

    use rustix::{
        process::setpgid,
        termios::{OptionalActions, tcgetattr, tcgetpgrp, tcsetattr},
    };

    let terminal = io::stdout();
    let (found, group) = (tcgetattr(&terminal), tcgetpgrp(&terminal));
    let _ = io::stderr().write_all(b".");
    let _ = io::copy(&mut io::stdin(), &mut io::sink()); // returns when the first process has ended
    // Only the process group that owns the terminal may change its settings. A shell that owns it again has its own.
    if let (Ok(found), Ok(group)) = (found, group)
        && tcgetpgrp(&terminal) == Ok(group)
        && setpgid(None, Some(group)).is_ok()
    {
        let _ = tcsetattr(&terminal, OptionalActions::Now, &found);
    }
    super::leave();
}

/// Only Unix terminals need this.
#[cfg(not(unix))]
pub fn run() {}
