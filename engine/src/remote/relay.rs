//! Relays between a node and the standard streams. A viewer runs this on the node's machine, as over `ssh`.

use std::{
    io::{self, BufRead as _, IsTerminal as _, Write},
    mem,
    sync::mpsc::{self, Sender},
    thread,
};

use super::{AttachTarget, connection::Connection};
use crate::recording::OpenError;

/// Why relaying has ended.
enum RelayEnd {
    /// Standard output was closed, or the viewer on the other side has quit.
    ReaderLeft,
    NodeClosed,
}

/// Prints a node's events to standard output, and sends it the lines of standard input. Returns when standard output is
/// closed.
///
/// `on_sent` receives each line that is forwarded from a pipe. Inside a shell loop such as `while read key`, that line
/// may have been meant for the loop.
///
/// Threads that are blocked on the standard streams cannot be stopped, so the caller should exit afterwards.
///
/// # Errors
/// Returns an error if the connection cannot be established, or when the node closes it.
pub fn relay_stdio(target: &AttachTarget, on_sent: impl Fn(&str) + Send + 'static) -> Result<(), OpenError> {
    let mut connection = Connection::open(target, None)?;
    let (end_tx, end_rx) = mpsc::channel();

    if let Some(writer) = connection.writer.take()
        && stdin::is_for_node()
    {
        let end_tx = end_tx.clone();
        thread::Builder::new().name("stdin".to_owned()).spawn(move || forward_stdin(writer, &on_sent, &end_tx))?;
    }
    #[cfg(unix)]
    {
        let end_tx = end_tx.clone();
        thread::Builder::new().name("stdout".to_owned()).spawn(move || watch_stdout(&end_tx))?;
    }

    // The connection stays on this thread, so that a child process is stopped when this function returns.
    let mut line = mem::take(&mut connection.first_line);
    let mut events = mem::replace(&mut connection.reader, io::BufReader::new(Box::new(io::empty())));
    thread::Builder::new().name("events".to_owned()).spawn(move || {
        let mut stdout = io::stdout();
        // A node that drops a slow reader may do so in the middle of a line.
        while line.ends_with(b"\n") {
            if stdout.write_all(&line).is_err() {
                let _ = end_tx.send(RelayEnd::ReaderLeft);
                return;
            }
            line.clear();
            let _ = events.read_until(b'\n', &mut line);
        }
        let _ = end_tx.send(RelayEnd::NodeClosed);
    })?;

    match end_rx.recv() {
        Ok(RelayEnd::ReaderLeft) => Ok(()),
        Ok(RelayEnd::NodeClosed) | Err(_) => Err(OpenError::Closed),
    }
}

/// Sends the lines of standard input to the node.
///
/// A viewer identifies itself with a blank first line, and relaying ends when a viewer's input does. A script, in
/// contrast, may close its input and continue to read events.
fn forward_stdin(mut writer: Box<dyn Write + Send>, on_sent: &dyn Fn(&str), end_tx: &Sender<RelayEnd>) {
    let mut input = io::stdin().lock();
    let is_terminal = input.is_terminal();
    let mut line = Vec::new();
    let mut starts_with_blank_line = None;

    loop {
        stdin::wait_for_foreground();
        line.clear();
        if matches!(input.read_until(b'\n', &mut line), Ok(0) | Err(_)) {
            break;
        }

        let is_viewer = *starts_with_blank_line.get_or_insert(line.trim_ascii().is_empty());
        if !is_viewer && !is_terminal {
            on_sent(String::from_utf8_lossy(&line).trim());
        }
        if writer.write_all(&line).and_then(|()| writer.flush()).is_err() {
            // The event stream ends too, which is then reported.
            return;
        }
    }

    if starts_with_blank_line == Some(true) {
        let _ = end_tx.send(RelayEnd::ReaderLeft);
    }
}

/// Reports when standard output is closed. A write would notice this only at the next event, which may be a
/// long time away.
#[cfg(unix)]
fn watch_stdout(end_tx: &Sender<RelayEnd>) {
    use rustix::{
        event::{PollFd, PollFlags, poll},
        io::Errno,
    };

    let stdout = io::stdout();
    // Linux always reports a hangup, but macOS only if it is requested.
    let mut poll_fds = [PollFd::new(&stdout, PollFlags::HUP)];
    while poll(&mut poll_fds, None) == Err(Errno::INTR) {}

    // macOS also returns at once for a device that it cannot poll. The next write then has to notice the end.
    if poll_fds[0].revents().intersects(PollFlags::HUP | PollFlags::ERR) {
        let _ = end_tx.send(RelayEnd::ReaderLeft);
    }
}

/// Decides whether and when this process may read standard input.
#[cfg(unix)]
mod stdin {
    use std::{io, thread, time::Duration};

    use rustix::{
        fs::{FileType, SeekFrom, fstat, seek},
        process::getpgrp,
        termios::{isatty, tcgetpgrp},
    };

    /// How often to check whether this process is in the foreground again.
    const FOREGROUND_CHECK_INTERVAL: Duration = Duration::from_millis(200);

    /// Returns `false` if standard input is a file that another program has begun to read.
    ///
    /// In `while read key; do …; done < keys.txt`, for example, the file belongs to the loop.
    pub(super) fn is_for_node() -> bool {
        let input = io::stdin();
        let is_file = fstat(&input).is_ok_and(|stat| FileType::from_raw_mode(stat.st_mode) == FileType::RegularFile);
        !is_file || seek(&input, SeekFrom::Current(0)).is_ok_and(|offset| offset == 0)
    }

    /// Blocks while this process is in the background, where reading from the terminal would suspend it.
    pub(super) fn wait_for_foreground() {
        let input = io::stdin();
        while isatty(&input) && tcgetpgrp(&input).is_ok_and(|group| group != getpgrp()) {
            thread::sleep(FOREGROUND_CHECK_INTERVAL);
        }
    }
}

#[cfg(not(unix))]
mod stdin {
    pub(super) fn is_for_node() -> bool {
        true
    }

    pub(super) fn wait_for_foreground() {}
}
