//! Helpers for tests that run kadscope as a child process.

use std::process::Output;

/// The path of the kadscope binary under test.
pub(crate) const KADSCOPE_BIN: &str = env!("CARGO_BIN_EXE_kadscope");

/// Returns the arguments that run these commands: `-c COMMAND` for each one.
pub(crate) fn command_args(commands: &[impl AsRef<str>]) -> Vec<&str> {
    commands.iter().flat_map(|command| ["-c", command.as_ref()]).collect()
}

/// Returns the standard output of a process. Panics if it is not UTF-8.
pub(crate) fn stdout_text(output: &Output) -> String {
    String::from_utf8(output.stdout.clone()).expect("stdout should be UTF-8")
}

/// Returns the standard error of a process. Panics if it is not UTF-8.
pub(crate) fn stderr_text(output: &Output) -> String {
    String::from_utf8(output.stderr.clone()).expect("stderr should be UTF-8")
}

/// Returns the standard output of a process, followed by its standard error.
pub(crate) fn combined_output(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}
