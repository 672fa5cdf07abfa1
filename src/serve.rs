//! `kadscope serve`: runs a node as a service until a signal stops it.
//!
//! Notices are logged to standard error. Viewers, which are `kadscope attach` processes, connect through a socket.

mod certificate;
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
    format::escape_unsafe_chars,
    session::{self, CommandSender, Hub, ObservedState, RecordingOptions, Session, Signal},
    state::{
        DemoNetwork, State,
        notices::{Notice, NoticeKind},
        parse_command,
    },
    time_of_day,
};
use kadscope_tap::Socket;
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
                self.reject(line, error.to_string());
                false
            }
        }
    }

    /// Queues a command, and returns whether it was accepted. Its result is an event, which all viewers receive.
    fn enqueue(&mut self, line: String, command: Command) -> bool {
        match self.commands.submit_in_key_order(line.clone(), command) {
            Ok(command_id) => {
                if let Some((_, message)) = self.commands.hub.waiting_notice().filter(|(id, _)| *id == command_id) {
                    self.emit_warning(Warning::Recorded(message));
                }
                true
            }
            Err(reason) => {
                self.reject(line, reason);
                false
            }
        }
    }

    fn reject(&mut self, line: String, reason: String) {
        self.commands.run_local(line, || CommandReply::failed(reason));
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

/// Writes each notice to standard error once.
#[derive(Default)]
struct NoticeLogger {
    /// The last notice other than a discovery, as it was logged. It can still gain peers.
    last_logged: Option<Notice>,
    next_number: u64,
}

impl NoticeLogger {
    fn log_new(&mut self, observed: &ObservedState) {
        let notices = observed.read(|state| self.new_notices(state));
        for notice in &notices {
            for line in self.format_lines(notice) {
                stderr::log(notice.kind.tone().symbol(), &escape_unsafe_chars(&line));
            }
            if let NoticeKind::Listening(address) = &notice.kind {
                stderr::log("✓", &format!("full address {address}/p2p/{}", observed.read(|state| state.session.peer)));
            }
        }
        self.mark_logged(notices);
    }

    fn mark_logged(&mut self, notices: Vec<Notice>) {
        for notice in notices {
            self.next_number = self.next_number.max(notice.number + 1);
            if !matches!(notice.kind, NoticeKind::PeerDiscovered(_)) {
                self.last_logged = Some(notice);
            }
        }
    }

    /// Returns the notices that have not been logged or have changed since, oldest first.
    fn new_notices(&self, state: &State) -> Vec<Notice> {
        let oldest = self.last_logged.as_ref().map_or(0, |last| last.number);
        let recent = state.notices.newest_first().take_while(|notice| notice.number >= oldest);
        let candidates = recent.chain(state.notices.withdrawn().rev());
        let mut notices: Vec<_> = candidates.filter(|notice| self.is_new(notice)).cloned().collect();
        notices.reverse();
        notices
    }

    fn is_new(&self, notice: &Notice) -> bool {
        let has_changed = |last: &Notice| notice.number == last.number && notice.kind != last.kind;
        notice.number >= self.next_number || self.last_logged.as_ref().is_some_and(has_changed)
    }

    /// Formats the part of a notice that has not been logged yet.
    ///
    /// On the screen, peers that are lost or return together share a line. Here, each peer gets its own line, so that
    /// the log names all of them.
    fn format_lines(&self, notice: &Notice) -> Vec<String> {
        // Peers are only ever appended to a notice, so those that were logged come first.
        let logged_version = self.last_logged.as_ref().filter(|last| last.number == notice.number);
        let logged_peers = match logged_version.map(|last| &last.kind) {
            Some(NoticeKind::PeersLost { peers, .. } | NoticeKind::PeersReconnected { peers }) => peers.len(),
            _ => 0,
        };

        match &notice.kind {
            NoticeKind::PeersLost { peers, failure } => peers
                .iter()
                .skip(logged_peers)
                .map(|peer| NoticeKind::PeersLost { peers: vec![peer.clone()], failure: failure.clone() }.text())
                .collect(),
            NoticeKind::PeersReconnected { peers } => peers
                .iter()
                .skip(logged_peers)
                .map(|peer| NoticeKind::PeersReconnected { peers: vec![peer.clone()] }.text())
                .collect(),
            other => vec![other.text()],
        }
    }
}

#[cfg(test)]
mod tests {
    use kadscope_engine::dht::{Failure, PeerId, SessionInfo, Timestamp, short_id};

    use super::*;

    #[test]
    fn loss_is_logged_although_it_joins_a_notice_before_a_discovery() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let mut logger = NoticeLogger::default();
        for peer in [(); 3].map(|()| (PeerId::random(), None)) {
            let lost = NoticeKind::PeersLost { peers: vec![peer.clone()], failure: Failure::Refused };
            for kind in [NoticeKind::PeerDiscovered(peer), lost] {
                state.notices.add(kind.clone(), Timestamp::default());
                let notices = logger.new_notices(&state);
                let lines: Vec<String> = notices.iter().flat_map(|notice| logger.format_lines(notice)).collect();
                assert_eq!(lines, [kind.text()]);
                logger.mark_logged(notices);
            }
        }
    }

    #[test]
    fn visitor_is_logged_although_the_screen_has_already_dropped_it() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let mut logger = NoticeLogger::default();
        for peer in [(); 3].map(|()| PeerId::random()) {
            let visit = [
                NoticeKind::PeerDiscovered((peer, None)),
                NoticeKind::PeersLost { peers: vec![(peer, None)], failure: Failure::Refused },
            ];
            for kind in visit.clone() {
                state.notices.add(kind, Timestamp::default());
            }
            state.notices.forget_visit(peer);

            let notices = logger.new_notices(&state);
            let lines: Vec<String> = notices.iter().flat_map(|notice| logger.format_lines(notice)).collect();
            assert_eq!(lines, visit.map(|kind| kind.text()));
            logger.mark_logged(notices);
        }
    }

    #[test]
    fn each_lost_peer_has_one_line() {
        let peers: Vec<_> = (0..30).map(|_| (PeerId::random(), None)).collect();
        let lost_notice = |count: usize| {
            let kind = NoticeKind::PeersLost { peers: peers[..count].to_vec(), failure: Failure::Refused };
            Notice { number: 7, kind, at: Timestamp::default() }
        };

        let mut logger = NoticeLogger::default();
        let mut lines = Vec::new();
        for count in [1, 12, 30] {
            lines.extend(logger.format_lines(&lost_notice(count)));
            logger.last_logged = Some(lost_notice(count));
        }

        assert_eq!(lines.len(), 30);
        for (line, (peer, _)) in lines.iter().zip(&peers) {
            assert!(line.starts_with(&format!("lost {}", short_id(peer))), "{line}");
        }
    }
}
