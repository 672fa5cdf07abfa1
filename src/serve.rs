//! `kadscope serve`: runs a node as a service until a signal stops it.
//!
//! Notices are logged to standard error. Viewers, which are `kadscope attach` processes, connect through a socket.

mod certificate;
mod notices;
mod pause;
mod socket;

use std::{
    net::{Ipv4Addr, Ipv6Addr, SocketAddr},
    path::{Path, PathBuf},
    pin::pin,
    time::Duration,
};

use tokio::{select, spawn, sync::mpsc, time::interval};

use crate::{
    certificate::CertificateFiles,
    lifecycle::{self, Error},
    log, metrics, stderr,
};
use certificate::CertificateMonitor;
use kadscope_engine::{
    command::{Command, NodeCommand},
    dht::plain_error_message,
    event::{CommandReply, Event, MdnsOffReason, Warning},
    format::Message,
    session::{self, CommandSender, Hub, ObservedState, RecordingOptions, Session, Signal},
    state::{DemoNetwork, parse_command},
    time_of_day,
};
use kadscope_tap::Socket;
use notices::NoticeLogger;
use pause::PauseOwner;
use socket::{ViewerEvent, ViewerId};

/// The interval at which new notices are logged. Peers that are lost within one interval share a notice.
const NOTICE_INTERVAL: Duration = Duration::from_secs(1);

/// The number of commands and other events from viewers that can be queued.
const VIEWER_QUEUE_CAPACITY: usize = 64;

pub struct Config {
    pub session: session::Config,
    pub record: Option<RecordingOptions>,
    /// The path of the socket that viewers connect to.
    pub socket: Option<PathBuf>,
    /// Whether commands from viewers are rejected.
    pub read_only: bool,
    pub metrics: Option<metrics::Listener>,
    /// The files from which the node's certificates were loaded. They are read again on SIGHUP.
    pub certificates: CertificateFiles,
}

/// Runs a node until a signal arrives, and returns that signal.
///
/// # Errors
/// Returns an error if the service cannot start, if the node stops on its own, or if it cannot save a change.
pub async fn run(config: Config) -> Result<Signal, Error> {
    let Config { session, record, socket: socket_path, read_only, metrics, certificates } = config;
    let (stop_signal, mut hangups) = session::service_shutdown_signal()?;
    let mut stop_signal = pin!(stop_signal);

    let socket = socket_path.as_deref().map(bind_socket).transpose()?;
    // The node itself warns if the reason is its data directory.
    let mdns_off_reason = session.mdns().off_reason().filter(|reason| *reason != MdnsOffReason::SavedNetwork);
    let (session, ()) = lifecycle::start_session(session, record.as_ref(), |_| Ok(()))?;
    let Session { mut task, observed, demo, commands } = session;
    let hub = commands.hub.clone();

    let (viewer_sender, mut viewer_events) = mpsc::channel(VIEWER_QUEUE_CAPACITY);
    if let (Some(socket), Some(path)) = (&socket, socket_path) {
        socket::accept_viewers(socket, path, hub.clone(), viewer_sender.clone())?;
    }

    stderr::enable_log_format();
    stderr::log("✓", &format!("peer ID {}", observed.read(|state| state.session.peer)));
    if let Some(reason) = mdns_off_reason {
        stderr::log("✓", &reason.to_string());
    }
    if time_of_day::is_zone_unknown() {
        stderr::print_message(
            "times are in UTC because the local time zone is unknown; install tzdata and set TZ to use local time",
        );
    }
    if let Some(listener) = metrics {
        spawn(serve_metrics(listener, observed.clone()));
    }

    let mut controller =
        Controller { commands, observed: observed.clone(), read_only, pause_owner: PauseOwner::default() };
    let mut notices = NoticeLogger::default();
    let mut certificates = CertificateMonitor::new(certificates);
    let mut ticks = interval(NOTICE_INTERVAL);
    let signal = loop {
        select! {
            signal = &mut stop_signal => break signal,
            result = &mut task => {
                notices.log_new(&observed);
                lifecycle::flatten_task_result(result)?;
                // A node only stops when it is told to, so this is a bug even without a panic.
                return Err(Error::Panicked);
            }
            () = hangups.recv() => {
                reopen_files(&hub, record.as_ref());
                certificates.reload();
            }
            _ = ticks.tick() => {
                hub.check_wall_clock();
                controller.resume_if_abandoned();
                if let Some(warning) = certificates.due_warning() {
                    controller.emit_warning(warning);
                }
                notices.log_new(&observed);
            }
            Some(event) = viewer_events.recv() => match event {
                ViewerEvent::Connected(viewer) => controller.pause_owner.on_connected(&viewer),
                ViewerEvent::Disconnected(viewer) => controller.pause_owner.on_disconnected(&viewer),
                ViewerEvent::Watch(_) if read_only => {}
                ViewerEvent::Watch(request) => controller.commands.watch_key(request),
                ViewerEvent::Unreadable { reason, connection } => {
                    controller.commands.acknowledge_next(connection);
                    controller.reject("…".to_owned(), format!("ignoring invalid input from a viewer: {reason}"));
                }
                ViewerEvent::Command { line, viewer, connection } => {
                    controller.commands.acknowledge_next(connection);
                    let was_paused = controller.is_paused();
                    let is_pause = controller.submit(line, &demo.borrow());
                    if is_pause && !was_paused {
                        controller.on_paused(viewer);
                    }
                }
            },
        }
    };

    // Viewers and recordings can tell this end from a crash.
    controller.commands.run_local("quit".to_owned(), || CommandReply::ok("stopping, as a signal has asked"));
    // Dropping the command sender stops the node.
    drop(controller);
    let result = lifecycle::finish_session(task, &hub).await;
    notices.log_new(&observed);
    result.map(|()| signal)
}

fn bind_socket(path: &Path) -> Result<Socket, Error> {
    Socket::bind(path).map_err(|error| Error::BindSocket(path.to_owned(), error))
}

/// Serves metrics as soon as this machine has their address, and logs the URL.
async fn serve_metrics(listener: metrics::Listener, observed: ObservedState) {
    let address = listener.address();
    if !listener.is_bound() {
        let wildcard_ip = if address.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { Ipv6Addr::UNSPECIFIED.into() };
        let wildcard = SocketAddr::new(wildcard_ip, address.port());
        let warning = Warning::AddressMissing { address: address.to_string(), any: wildcard.to_string() };
        stderr::print_message(&warning.to_string());
    }

    let result = match listener.wait_until_bound().await {
        Ok(listener) => listener.serve(observed).map_err(|error| plain_error_message(&error)),
        Err(error) => Err(error.to_string()),
    };
    match result {
        Ok(()) => stderr::log("✓", &format!("serving metrics at http://{address}/metrics")),
        Err(message) => stderr::print_message(&message),
    }
}

/// Reopens the log and the recording, in case they have been rotated. A recording that has stopped is restarted.
fn reopen_files(hub: &Hub, record: Option<&RecordingOptions>) {
    if let Err(message) = log::reopen() {
        stderr::print_message(&message);
    }

    hub.rotate_recording(None);
    if hub.recording_path().is_none()
        && let Some(record) = record
        && let Err(message) = hub.start_recording(&record.path, None, record.max_bytes)
    {
        stderr::print_message(&message);
    }
}

/// Passes commands from viewers to the node, and keeps track of who has paused it.
struct Controller {
    commands: CommandSender,
    observed: ObservedState,
    read_only: bool,
    pause_owner: PauseOwner,
}

impl Controller {
    fn is_paused(&self) -> bool {
        self.observed.read(|state| state.paused.is_some())
    }

    /// Submits a command from a viewer. Returns whether it was a `pause` that the node accepted.
    fn submit(&mut self, line: String, demo: &DemoNetwork) -> bool {
        let command = self.observed.read(|state| parse_command(&line, state, demo));
        match command {
            Ok(_) if self.read_only => {
                self.reject(line, "this node takes no commands because it was started with --read-only".to_owned());
                false
            }
            Ok(command) => {
                let is_pause = command == Command::Node(NodeCommand::Pause);
                let is_accepted = self.enqueue(line, command);
                is_pause && is_accepted
            }
            Err(error) => {
                let has_value = notices::may_have_value(&line);
                self.reject_quoting(line, error.to_string(), has_value);
                false
            }
        }
    }

    /// Queues a command, and returns whether it was accepted. Its result is an event, which all viewers receive.
    fn enqueue(&mut self, line: String, command: Command) -> bool {
        let has_value = matches!(command, Command::Node(NodeCommand::Put { .. }));
        match self.commands.submit_in_key_order(line.clone(), command) {
            Ok(command_id) => {
                if let Some((_, message)) = self.commands.hub.waiting_notice().filter(|(id, _)| *id == command_id) {
                    self.emit_warning(Warning::CommandWaits(message));
                }
                true
            }
            Err(reason) => {
                self.reject_quoting(line, reason, has_value);
                false
            }
        }
    }

    fn reject(&mut self, line: String, reason: impl Into<Message>) {
        self.commands.run_local(line, || CommandReply::failed(reason));
    }

    /// Rejects a command for a reason that may quote it.
    fn reject_quoting(&mut self, line: String, reason: String, has_value: bool) {
        let reason = Message::from(reason);
        let reason = if has_value { reason.into_value() } else { reason };
        self.reject(line, reason);
    }

    /// Records who has paused the queries. `viewer` is `None` for a script.
    fn on_paused(&mut self, viewer: Option<ViewerId>) {
        if let Some(viewer) = &viewer {
            self.emit_warning(Warning::PausedByWindow { process: viewer.process_id, is_gone: false });
        }
        self.pause_owner = PauseOwner::new(viewer);
    }

    /// Resumes the queries if the viewer that paused them has left.
    fn resume_if_abandoned(&mut self) {
        if let Some(viewer) = self.pause_owner.take_if_gone()
            && self.is_paused()
        {
            self.emit_warning(Warning::PausedByWindow { process: viewer.process_id, is_gone: true });
            self.enqueue("resume".to_owned(), Command::Node(NodeCommand::Resume));
        }
    }

    fn emit_warning(&self, warning: Warning) {
        self.commands.hub.emit(Event::Notice { warning });
    }
}
