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

/// Starts to copy `text` in the background. The task returns whether a program accepted it.
pub(super) fn start_copy(text: &str) -> JoinHandle<bool> {
    let programs = programs(|name| env::var_os(name).is_some_and(|value| !value.is_empty()));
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

/// Returns the programs to try, given which environment variables are set.
fn programs(is_set: impl Fn(&str) -> bool) -> Vec<Program> {
    // Over SSH, a program would fill the clipboard of the wrong machine.
    if ["SSH_CONNECTION", "SSH_CLIENT", "SSH_TTY"].into_iter().any(&is_set) {
        return Vec::new();
    }
    // Windows Terminal has already copied the text, unless tmux has kept the escape sequence from it.
    if is_set("WT_SESSION") && !is_set("TMUX") {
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
    fn no_program_overwrites_what_windows_terminal_has_copied() {
        assert_eq!(programs(|name| matches!(name, "WT_SESSION" | "WSL_DISTRO_NAME" | "DISPLAY")), []);

        let inside_tmux = programs(|name| matches!(name, "WT_SESSION" | "WSL_DISTRO_NAME" | "TMUX"));
        assert!(inside_tmux.contains(&Program::PowerShell), "{inside_tmux:?}");
    }
}
