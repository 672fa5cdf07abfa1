//! Helpers for tests that run kadscope as a child process.

use std::{
    env,
    ffi::OsStr,
    fs,
    io::{self, BufRead as _, BufReader, Read},
    iter,
    path::Path,
    process::{Child, Command, ExitStatus, Output, Stdio},
    thread::{self, JoinHandle},
};

use super::{
    SESSION_TIMEOUT, print_captured, temp_dir, test_timeout,
    wait::{poll_for, time_out, wait_until},
};

/// The path of the binary under test, as an argument for a [`clean_command`] that starts it.
pub(crate) const KADSCOPE_BIN: &str = env!("CARGO_BIN_EXE_kadscope");

/// The variables that a [`clean_command`] inherits, because the system or a coverage tool needs them.
const INHERITED_VARIABLES: [&str; 6] = ["LD_LIBRARY_PATH", "LLVM_PROFILE_FILE", "SYSTEMROOT", "TEMP", "TMP", "TMPDIR"];

/// Arguments that keep a real node off the local network.
pub(crate) const LOOPBACK_ARGS: [&str; 3] = ["--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"];

/// Returns [`LOOPBACK_ARGS`] followed by `args`.
pub(crate) fn loopback_args<'a>(args: &[&'a str]) -> Vec<&'a str> {
    [&LOOPBACK_ARGS, args].concat()
}

/// Returns a command that runs kadscope in the environment of [`clean_command`].
pub(crate) fn kadscope() -> Command {
    clean_command(KADSCOPE_BIN)
}

/// Builds `kadscope run ARGS -c COMMAND...`, with no input and with both outputs piped.
pub(crate) fn kadscope_command(args: &[&str], commands: &[&str]) -> Command {
    let mut command = kadscope();
    command.arg("run").args(args).args(command_args(commands));
    command.stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

/// Runs a [`kadscope_command`] to its end.
pub(crate) fn run_kadscope(args: &[&str], commands: &[&str]) -> Output {
    kadscope_command(args, commands).run_to_end().expect("failed to run kadscope")
}

/// Returns a command that runs a program without the developer's files and variables. Use it for any program that
/// starts kadscope, such as `sh` or `setsid`.
///
/// The binary under test comes first in `PATH`. The home directory is unique to the command, and does not exist.
pub(crate) fn clean_command(program: impl AsRef<OsStr>) -> Command {
    let bin_dir = Path::new(KADSCOPE_BIN).parent().expect("the binary should be in a directory");
    let inherited_path = env::var_os("PATH").unwrap_or_default();
    let search_path = env::join_paths(iter::once(bin_dir.to_owned()).chain(env::split_paths(&inherited_path)));
    let search_path = search_path.expect("the directory of the binary should be valid in PATH");
    // To search a changed `PATH`, the standard library would fork this large process, which is slow.
    let found = env::split_paths(&search_path).map(|dir| dir.join(program.as_ref())).find(|path| path.is_file());

    let mut command = Command::new(found.as_deref().map_or(program.as_ref(), Path::as_os_str));
    command
        .stdin(Stdio::null())
        .stderr(captured_output())
        .env_clear()
        .envs(INHERITED_VARIABLES.into_iter().filter_map(|name| Some((name, env::var_os(name)?))))
        .env("PATH", search_path)
        .env("TERM", "xterm-256color")
        .env("LC_ALL", "C.UTF-8");
    set_home(&mut command, temp_dir().path());
    command
}

/// Returns an output for a child process, which is shown only if the test fails.
pub(crate) fn captured_output() -> Stdio {
    let (reader, writer) = io::pipe().expect("failed to create a pipe");
    thread::spawn(move || {
        for line in BufReader::new(reader).split(b'\n').map_while(Result::ok) {
            print_captured(&String::from_utf8_lossy(&line));
        }
    });
    writer.into()
}

/// Sets the home directory of a [`clean_command`]. The XDG variables are unset, so their directories are inside it.
pub(super) fn set_home(command: &mut Command, home: &Path) {
    let names: &[&str] = if cfg!(windows) { &["USERPROFILE", "APPDATA", "LOCALAPPDATA"] } else { &["HOME"] };
    command.envs(names.iter().map(|name| (name, home)));
}

/// Waits until a process exits. Kills it and panics after [`test_timeout`].
#[track_caller]
pub(crate) fn wait_for_exit(child: &mut Child) -> ExitStatus {
    let Some(status) = poll_for(test_timeout(), || child.try_wait().expect("failed to get the process status")) else {
        let _ = child.kill();
        time_out("the process did not exit");
    };
    status
}

pub(crate) trait RunToEnd {
    /// Like [`Command::output`], but with the deadline of [`collect_output`].
    fn run_to_end(&mut self) -> io::Result<Output>;
}

impl RunToEnd for Command {
    fn run_to_end(&mut self) -> io::Result<Output> {
        self.stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().map(collect_output)
    }
}

/// Like [`Child::wait_with_output`], but kills the process and panics after [`SESSION_TIMEOUT`].
pub(crate) fn collect_output(mut child: Child) -> Output {
    drop(child.stdin.take());
    let readers = [read_in_background(child.stdout.take()), read_in_background(child.stderr.take())];
    let status = poll_for(SESSION_TIMEOUT, || child.try_wait().expect("failed to get the process status"));
    if status.is_none() {
        let _ = child.kill();
    }

    wait_until(|| readers.iter().all(JoinHandle::is_finished), || "the output is still open".to_owned());
    let [stdout, stderr] = readers.map(|reader| reader.join().expect("the reader panicked"));
    let Some(status) = status else { time_out(String::from_utf8_lossy(&[stdout, stderr].concat())) };
    Output { status, stdout, stderr }
}

fn read_in_background(stream: Option<impl Read + Send + 'static>) -> JoinHandle<Vec<u8>> {
    thread::spawn(move || {
        let mut bytes = Vec::new();
        if let Some(mut stream) = stream {
            stream.read_to_end(&mut bytes).expect("failed to read the output");
        }
        bytes
    })
}

/// Sends a signal such as `TERM` to a process.
#[track_caller]
pub(crate) fn send_signal(pid: u32, name: &str) {
    assert!(try_send_signal(pid, name), "failed to send SIG{name} to {pid}");
    if name == "STOP" {
        // Until the thread that got the signal is scheduled, the others keep responding to requests.
        wait_until(|| !has_running_thread(pid), || format!("process {pid} has not stopped"));
    }
}

/// Returns whether any thread of a process has yet to stop. This is always `false` on a system without `/proc`.
fn has_running_thread(pid: u32) -> bool {
    let Ok(threads) = fs::read_dir(format!("/proc/{pid}/task")) else { return false };
    let mut statuses = threads.flatten().filter_map(|thread| fs::read_to_string(thread.path().join("status")).ok());
    statuses.any(|status| !status.contains("(stopped)") && !status.contains("(zombie)"))
}

/// Sends a signal to a process that may have exited. Returns whether it was delivered.
pub(crate) fn try_send_signal(pid: u32, name: &str) -> bool {
    let status = Command::new("kill").arg(format!("-{name}")).arg(pid.to_string()).stderr(captured_output()).status();
    status.expect("failed to run kill").success()
}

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
