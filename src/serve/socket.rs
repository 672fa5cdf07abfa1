//! The socket through which viewers attach to the node. Each viewer receives the event log, and sends commands as text.

use std::{
    io::{self, ErrorKind, Write},
    net::Shutdown,
    path::PathBuf,
    thread,
    time::Duration,
};

use kadscope_tap::{Socket, ViewerStream, internal::VIEWER_STALL_TIMEOUT};
use tokio::sync::mpsc;

use crate::stderr;
use kadscope_engine::{
    command::WatchRequest,
    encoding::{LineError, Lines},
    remote::parse_watch_request,
    session::{Hub, ViewerHandle},
};

/// How often a connection is checked whose other end has stopped sending, but may still be reading.
const CLOSE_CHECK_INTERVAL: Duration = Duration::from_secs(1);

/// Something that happened on a connection to the socket.
pub(super) enum ViewerEvent {
    /// A viewer has connected or reconnected.
    Connected(ViewerId),
    /// A command has arrived. `viewer` is `None` if it comes from a script, which does not identify itself.
    Command {
        line: String,
        viewer: Option<ViewerId>,
        connection: ViewerHandle,
    },
    /// A viewer shows the value of this key.
    Watch(WatchRequest),
    /// A line has arrived that is not text, or is too long.
    Unreadable {
        reason: String,
        connection: ViewerHandle,
    },
    Disconnected(ViewerId),
}

/// Identifies a viewer across reconnections.
#[derive(Clone)]
pub(super) struct ViewerId {
    /// The first line that the viewer sends. It consists of whitespace, in a pattern that is unique to the viewer.
    token: String,
    /// The process at the other end of the connection, if the platform reports it.
    pub(super) process_id: Option<i32>,
}

impl ViewerId {
    pub(super) fn is_same_viewer(&self, other: &Self) -> bool {
        self.token == other.token
    }
}

/// Accepts viewers in the background. Each viewer gets its own threads, so that a slow one blocks nothing else.
pub(super) fn accept_viewers(
    socket: &Socket,
    path: PathBuf,
    hub: Hub,
    events: mpsc::Sender<ViewerEvent>,
) -> io::Result<()> {
    let on_connection = move |connection: ViewerStream| {
        // This fails only if the viewer has already gone.
        let _ = connection.set_write_timeout(Some(VIEWER_STALL_TIMEOUT));
        let handle = hub.add_viewer(ClosingWriter(connection.try_clone()?))?;
        let events = events.clone();
        let hub = hub.clone();
        thread::Builder::new().name("viewer".to_owned()).spawn(move || {
            read_commands(&connection, handle, &events);
            wait_until_closed(&connection);
            hub.remove_viewer(handle);
        })?;
        Ok(())
    };

    socket.accept_and_report(on_connection, move |new_path| {
        let old_path = path.display();
        if path == new_path {
            stderr::print_message(&format!("{old_path} was deleted and has been recreated"));
        } else {
            stderr::print_message(&format!(
                "another process has replaced {old_path}; use `kadscope attach {}` instead",
                new_path.display()
            ));
        }
    })
}

/// Writes to a connection, and shuts it down when dropped.
///
/// The hub drops the writer of a viewer that is too slow. The shutdown makes that viewer reconnect.
struct ClosingWriter(ViewerStream);

impl Write for ClosingWriter {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.0.write(bytes)
    }

    fn flush(&mut self) -> io::Result<()> {
        self.0.flush()
    }
}

impl Drop for ClosingWriter {
    fn drop(&mut self) {
        // The viewer may have closed the connection already.
        let _ = self.0.shutdown(Shutdown::Both);
    }
}

/// Forwards the commands from a connection until it closes or the service ends.
fn read_commands(connection: &ViewerStream, handle: ViewerHandle, events: &mpsc::Sender<ViewerEvent>) {
    let mut viewer = None;

    for (index, line) in Lines::new(connection).enumerate() {
        let event = match line {
            Ok((_, line)) => match line.trim() {
                "" if index == 0 => {
                    let token = line.trim_end_matches(['\r', '\n']).to_owned();
                    let id = ViewerId { token, process_id: peer_process_id(connection) };
                    viewer = Some(id.clone());
                    ViewerEvent::Connected(id)
                }
                "" => match parse_watch_request(line.trim_end_matches(['\r', '\n'])).filter(|_| viewer.is_some()) {
                    Some(request) => ViewerEvent::Watch(request),
                    None => continue,
                },
                line => ViewerEvent::Command { line: line.to_owned(), viewer: viewer.clone(), connection: handle },
            },
            Err(LineError::Io(_)) => break,
            Err(error) => ViewerEvent::Unreadable { reason: error.to_string(), connection: handle },
        };
        if events.blocking_send(event).is_err() {
            return;
        }
    }

    if let Some(viewer) = viewer {
        // The service may have ended already.
        let _ = events.blocking_send(ViewerEvent::Disconnected(viewer));
    }
}

/// Waits until the other end has stopped reading too. A quiet node has no event to send, so it sends zero bytes.
fn wait_until_closed(mut connection: &ViewerStream) {
    while connection.write(&[]).err().is_none_or(|error| error.kind() == ErrorKind::WouldBlock) {
        thread::sleep(CLOSE_CHECK_INTERVAL);
    }
}

#[cfg(any(target_os = "linux", target_os = "android"))]
fn peer_process_id(connection: &ViewerStream) -> Option<i32> {
    let credentials = rustix::net::sockopt::socket_peercred(connection).ok()?;
    Some(credentials.pid.as_raw_nonzero().get())
}

#[cfg(not(any(target_os = "linux", target_os = "android")))]
fn peer_process_id(_: &ViewerStream) -> Option<i32> {
    None
}

#[cfg(all(test, unix))]
mod tests {
    use std::io::Read as _;

    use super::*;

    #[test]
    fn dropping_the_writer_closes_the_connection() {
        let (server, mut client) = ViewerStream::pair().expect("create a socket pair");
        let _read_half = server.try_clone().expect("clone the socket");

        let mut writer = ClosingWriter(server);
        writer.write_all(b"a line\n").expect("write to the socket");
        drop(writer);

        let mut received = String::new();
        client.read_to_string(&mut received).expect("read to the end");
        assert_eq!(received, "a line\n");
    }
}
