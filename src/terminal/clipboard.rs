//! Copies text through the desktop's clipboard program, because some terminals ignore the escape sequence for that.

use std::{env, io, process::Stdio, time::Duration};

use tokio::{io::AsyncWriteExt, process::Command, task::JoinHandle, time::timeout};

/// A clipboard program that has not finished after this time is stopped.
const PROGRAM_TIMEOUT: Duration = Duration::from_secs(5);
/// Copies its input, which it reads as UTF-8 whatever the console's code page. `clip.exe` guesses the encoding, and
/// garbles even some ASCII texts.
const POWERSHELL_SCRIPT: &str =
    "Set-Clipboard -Value ([IO.StreamReader]::new([Console]::OpenStandardInput()).ReadToEnd())";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Program {
    Pbcopy,
    WlCopy,
    Xclip,
    PowerShell,
}

impl Program {
    fn command(self) -> Command {
        let (name, arguments): (&str, &[&str]) = match self {
            Self::Pbcopy => ("pbcopy", &[]),
            Self::WlCopy => ("wl-copy", &[]),
            Self::Xclip => ("xclip", &["-selection", "clipboard"]),
            Self::PowerShell => ("powershell.exe", &["-NoProfile", "-NonInteractive", "-Command", POWERSHELL_SCRIPT]),
        };
        let mut command = Command::new(name);
        command.args(arguments).stdin(Stdio::piped()).stdout(Stdio::null()).stderr(Stdio::null()).kill_on_drop(true);
        // `xclip` and `wl-copy` stay in the background to serve the text, and must outlive the terminal's signals.
        #[cfg(unix)]
        command.process_group(0);
        command
    }

    /// Returns whether the program accepted the text.
    async fn run(self, text: &str) -> io::Result<bool> {
        let mut child = self.command().spawn()?;
        if let Some(mut stdin) = child.stdin.take() {
            stdin.write_all(text.as_bytes()).await?;
        }
        Ok(child.wait().await?.success())
    }
}

/// Starts to copy `text` in the background. The task returns whether it is known to have been copied.
pub(super) fn start_copy(text: &str) -> JoinHandle<bool> {
    let is_set = |name: &str| env::var_os(name).is_some_and(|value| !value.is_empty());
    if terminal_copies(is_set) {
        return tokio::spawn(async { true });
    }

    let programs = programs(is_set);
    let text = text.to_owned();
    tokio::spawn(async move {
        for program in programs {
            if matches!(timeout(PROGRAM_TIMEOUT, program.run(&text)).await, Ok(Ok(true))) {
                return true;
            }
        }
        false
    })
}

/// Returns whether the escape sequence is known to work. It does in Windows Terminal, unless tmux is in between.
fn terminal_copies(is_set: impl Fn(&str) -> bool) -> bool {
    is_set("WT_SESSION") && !is_set("TMUX")
}

/// Returns the programs to try, given which environment variables are set.
fn programs(is_set: impl Fn(&str) -> bool) -> Vec<Program> {
    // Over SSH, a program would fill the clipboard of the wrong machine.
    if ["SSH_CONNECTION", "SSH_CLIENT", "SSH_TTY"].into_iter().any(&is_set) {
        return Vec::new();
    }
    let candidates = [
        (Program::Pbcopy, cfg!(target_os = "macos")),
        (Program::PowerShell, cfg!(windows) || is_set("WSL_DISTRO_NAME")),
        (Program::WlCopy, is_set("WAYLAND_DISPLAY")),
        (Program::Xclip, is_set("DISPLAY")),
    ];
    candidates.into_iter().filter(|(_, applies)| *applies).map(|(program, _)| program).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn no_program_runs_over_ssh() {
        assert_eq!(programs(|name| matches!(name, "SSH_TTY" | "DISPLAY")), []);
    }

    #[test]
    fn wayland_is_tried_before_x11() {
        let programs = programs(|name| matches!(name, "WAYLAND_DISPLAY" | "DISPLAY"));
        assert!(programs.ends_with(&[Program::WlCopy, Program::Xclip]), "{programs:?}");
    }

    #[test]
    fn windows_terminal_needs_no_program_except_inside_tmux() {
        assert!(terminal_copies(|name| name == "WT_SESSION"));
        assert!(!terminal_copies(|name| matches!(name, "WT_SESSION" | "TMUX")));
    }
}
