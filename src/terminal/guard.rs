//! Restores the terminal when the main process cannot, which is the case after a crash or `SIGKILL`.
//!
//! The main process starts a second copy of the program as a guard. The guard waits for the main process to end,
//! restores the terminal, and exits. On a normal exit, the main process kills the guard first.

use std::{env, io, process::Child};

/// The argument that makes the program run as the guard.
const GUARD_ARG: &str = "--restore-terminal";

/// A handle to the guard process. Dropping it kills the process.
pub(super) struct Guard {
    process: Child,
}

impl Guard {
    /// Spawns the guard, and waits until it has saved the settings of the terminal.
    #[cfg(unix)]
    pub(super) fn spawn() -> io::Result<Self> {
        use std::{
            ffi::OsStr,
            io::Read as _,
            os::unix::process::CommandExt as _,
            process::{Command, Stdio},
        };

        let program = env::current_exe()?;
        // Linux names the process after this link, so that `killall -9 kadscope` does not kill the guard too.
        let executable = if cfg!(target_os = "linux") { OsStr::new("/proc/self/exe") } else { program.as_os_str() };
        let process = Command::new(executable)
            .arg0(&program)
            .arg(GUARD_ARG)
            .stdin(Stdio::piped())
            .stderr(Stdio::piped())
            // In its own process group, the guard does not receive the signals for the main process.
            .process_group(0)
            .spawn()?;

        let mut guard = Self { process };
        if let Some(mut ready_pipe) = guard.process.stderr.take() {
            ready_pipe.read_exact(&mut [0])?;
        }
        Ok(guard)
    }

    /// Always fails, because only Unix terminals need a guard.
    #[cfg(not(unix))]
    pub(super) fn spawn() -> io::Result<Self> {
        Err(io::ErrorKind::Unsupported.into())
    }
}

impl Drop for Guard {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

/// Returns whether this process was started as the guard.
pub fn is_guard_process() -> bool {
    cfg!(unix) && env::args_os().skip(1).eq([GUARD_ARG])
}

/// Runs the guard: waits for the main process to end, and then restores the terminal.
#[cfg(unix)]
pub fn run() {
    use std::io::Write as _;

    use rustix::{
        process::setpgid,
        termios::{OptionalActions, tcgetattr, tcgetpgrp, tcsetattr},
    };

    let terminal = io::stdout();
    let saved_settings = tcgetattr(&terminal);
    let foreground_group = tcgetpgrp(&terminal);

    // Tell the main process that the settings are saved. Standard input closes when that process ends.
    let _ = io::stderr().write_all(b".");
    let _ = io::copy(&mut io::stdin(), &mut io::sink());

    // Only the foreground process group may change the settings, so the guard joins it. If the shell has already taken
    // the terminal back, it has applied its own settings.
    if let Ok(settings) = saved_settings
        && let Ok(group) = foreground_group
        && tcgetpgrp(&terminal) == Ok(group)
        && setpgid(None, Some(group)).is_ok()
    {
        let _ = tcsetattr(&terminal, OptionalActions::Now, &settings);
    }
    super::restore_terminal();
}

/// Does nothing, because only Unix terminals need a guard.
#[cfg(not(unix))]
pub fn run() {}
