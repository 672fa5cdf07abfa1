//! Applies every event to the state of its node, then forwards it to recordings and to scripts that wait for commands.
//!
//! ```text
//!   node ──► Event ──► State::apply ──► Derived ──► writers: --json, --record
//!    │         ▲                           │
//!    │         └── the program itself      ▼
//!    └─────► CommandSignal ─────────────► Progress of commands
//! ```
//!
//! Emitting an event never blocks on a file or a reader. Only starting a recording and ending the session do.

mod key_queue;
mod progress;
mod recent;
mod recording;
mod writes;

use std::{
    collections::{HashMap, HashSet},
    io,
    sync::Arc,
    thread::JoinHandle,
    time::{Duration, SystemTime},
};

use kadscope_tap::internal::Backlog;
use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, watch};

use super::{Clock, snapshot};
use crate::{
    command::Command,
    dht::{NodeEvent, PeerId, SessionInfo, Timestamp},
    event::{CommandId, CommandReply, Event, NodeIndex, StartedNodes, Warning},
    node::{CommandSignal, ExitControl},
    recording::{
        Preamble, RecordingEntry, RecordingOutput, RecordingWriter, WriteError,
        line::{CommandResult, Derived},
    },
    state::{
        DemoNetwork, State,
        demo::{DemoNode, LifecycleState},
    },
    time_of_day,
};
use progress::CommandTracker;
use recent::{RecentEvents, estimate_entry_size};
use recording::Recording;

pub(super) use key_queue::{Dispatch, InboxFull, Scheduling, busy_message};
pub use progress::{CommandOutcome, Progress, with_time_of_day};
pub use recording::RecordingOptions;
pub use writes::{UnfinishedWrites, WriteCounts};

/// The smallest jump of the wall clock that is reported as an adjustment. Smaller differences are drift.
const MIN_CLOCK_JUMP: Duration = Duration::from_secs(2);

/// How long a write to a file may stall before the file is abandoned.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// Describes whether the printed events and the recording are complete at the end of a session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShutdownReport {
    /// Whether all events were printed. This is also true if there was nothing to print.
    pub is_output_complete: bool,
    /// Why the recording is incomplete, unless `record off` has already reported it.
    pub recording_warning: Option<Warning>,
}

/// Distributes the events of a session.
#[derive(Clone)]
pub struct Hub(Arc<HubState>);

struct HubState {
    clock: Clock,
    /// The wall-clock time at which `clock` was zero.
    start_time: SystemTime,
    /// Like `start_time`, but updated whenever the wall clock is adjusted.
    adjusted_start_time: Mutex<SystemTime>,
    demo: watch::Receiver<DemoNetwork>,
    observed: Mutex<Option<SelectedNode>>,
    /// The demo nodes that stopped since the last call to [`Hub::take_stopped_nodes`].
    stopped_nodes: Mutex<HashSet<PeerId>>,
    subscribers: Mutex<Subscribers>,
    stop_work: Mutex<StopWork>,
    exit_control: ExitControl,
}

/// What a session does when it stops. The process must wait for it.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StopWork {
    Nothing,
    /// The node hands its values over to its peers.
    Handover,
    /// The node also writes to its data directory.
    Save,
}

/// Identifies one connection of a viewer or a script.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub struct ViewerHandle(u64);

struct Viewer {
    writer: RecordingWriter,
    backlog: Backlog,
}

impl Viewer {
    /// Queues an entry. Returns `false` if the viewer has gone, or is too far behind.
    fn write(&self, entry: RecordingEntry) -> bool {
        let charge = self.backlog.charge(estimate_entry_size(&entry));
        charge.is_some() && self.writer.write_charged(entry, charge)
    }
}

/// The node that is currently observed.
#[derive(Clone)]
struct SelectedNode {
    peer: PeerId,
    state: watch::Sender<Arc<State>>,
}

/// The receivers of events, and the bookkeeping that must change under the same lock.
#[derive(Default)]
struct Subscribers {
    recent: RecentEvents,
    /// The writer for `--json`, which prints to standard output.
    json_output: Option<RecordingWriter>,
    recording: Option<Recording>,
    /// The writers for `kadscope attach` sessions.
    viewers: HashMap<ViewerHandle, Viewer>,
    last_viewer: ViewerHandle,
    /// The thread that waits for the previous recording to be written.
    closing_recording: Option<JoinHandle<()>>,
    /// The last warning about events that are missing from the recording.
    recording_warning: Option<Warning>,
    tracker: CommandTracker,
    /// The demo nodes whose start has been reported, which happens shortly after they begin to run.
    announced_nodes: HashSet<PeerId>,
    /// The number of demo nodes that started together with the network.
    initial_node_count: usize,
    /// The highest ID among the commands whose start has been reported.
    last_started_command_id: CommandId,
}

impl Subscribers {
    /// Forwards an event that has already been applied to `state`.
    fn publish(&mut self, peer: PeerId, state: &State, event: Event, now: Timestamp) {
        let derived = self.tracker.on_event(state, &event);
        match &event {
            Event::Command { command_id, .. } => {
                self.last_started_command_id = self.last_started_command_id.max(*command_id);
            }
            Event::NodeStarted { peer, .. } => {
                self.announced_nodes.insert(*peer);
            }
            Event::NetworkStarted(started) => self.initial_node_count = started.peers.len(),
            _ => {}
        }

        self.write(RecordingEntry::Event { peer, at: now, event, derived });
        for result in self.tracker.take_results() {
            self.write(RecordingEntry::Result(result));
        }
    }

    fn write(&mut self, entry: RecordingEntry) {
        // These two writers count the entries that they drop, whereas a viewer that falls behind is disconnected.
        if let Some(writer) = &self.json_output {
            writer.write(entry.clone());
        }
        if let Some(recording) = &self.recording {
            recording.writer.write(entry.clone());
        }
        self.viewers.retain(|_, viewer| viewer.write(entry.clone()));
        self.recent.push(entry);
    }
}

impl Hub {
    pub(super) fn new(clock: Clock, demo: watch::Receiver<DemoNetwork>) -> Self {
        let start_time = truncate_to_millis(time_of_day::now() - Duration::from_micros(clock().0));
        Self(Arc::new(HubState {
            clock,
            start_time,
            adjusted_start_time: Mutex::new(start_time),
            demo,
            observed: Mutex::default(),
            stopped_nodes: Mutex::default(),
            subscribers: Mutex::default(),
            stop_work: Mutex::new(StopWork::Nothing),
            exit_control: ExitControl::default(),
        }))
    }

    /// Creates a hub without a network, for tests.
    pub fn without_network(clock: Clock) -> Self {
        let (_, demo) = watch::channel(DemoNetwork::default());
        Self::new(clock, demo)
    }

    pub fn stop_work(&self) -> StopWork {
        *self.0.stop_work.lock()
    }

    pub fn exit_control(&self) -> &ExitControl {
        &self.0.exit_control
    }

    pub(super) fn set_stop_work(&self, work: StopWork) {
        *self.0.stop_work.lock() = work;
    }

    /// Subscribes to the progress of commands, replacing any earlier subscriber.
    pub fn subscribe_progress(&self) -> mpsc::UnboundedReceiver<Progress> {
        self.subscribers().tracker.subscribe_progress()
    }

    /// Subscribes to warnings, replacing any earlier subscriber.
    pub fn subscribe_warnings(&self) -> mpsc::UnboundedReceiver<Warning> {
        self.subscribers().tracker.subscribe_warnings()
    }

    /// Writes a snapshot of the current state, if there is one, and all future events to `output` as JSON Lines.
    ///
    /// # Errors
    /// Returns an error if the writer thread cannot be spawned. Later errors are passed to `on_error`.
    pub fn start_json_output(
        &self,
        output: impl io::Write + Send + 'static,
        on_error: impl Fn(WriteError) + Send + 'static,
    ) -> io::Result<()> {
        let (mut subscribers, preamble) = self.lock_with_preamble(None);
        let writer = RecordingWriter::new(RecordingOutput::Stream(Box::new(output)), preamble, on_error)?;
        subscribers.json_output = Some(writer);
        Ok(())
    }

    /// Streams the events of the last few minutes to a viewer, followed by a clock event and all future events. The
    /// viewer also gets the notices and routing table changes of the hour before.
    ///
    /// A viewer that falls behind is disconnected, and may connect again. `output` needs a write timeout for that.
    ///
    /// # Errors
    /// Returns an error if the writer thread cannot be spawned.
    pub fn add_viewer(&self, output: impl io::Write + Send + 'static) -> io::Result<ViewerHandle> {
        // As in `deliver`, the state must be locked before the subscribers.
        let session = self.observed_node().map(|node| node.state.borrow().session.clone());
        let mut subscribers = self.subscribers();
        let mut history = subscribers.recent.with_history();

        if let Some(session) = session {
            let peer = session.peer;
            let entry = |event| RecordingEntry::Event { peer, at: self.now(), event, derived: Derived::Nothing };
            if history.is_empty() {
                history.push(entry(NodeEvent::Session(self.with_start_time(&session)).into()));
            }
            // Only the latest wall-clock time matters, so one clock event can mark the end of the history.
            history.retain(|entry| !matches!(entry, RecordingEntry::Event { event: Event::Clock { .. }, .. }));
            history.push(entry(Event::Clock { time: truncate_to_millis(time_of_day::now()) }));
        }
        if let Some(RecordingEntry::Event { derived, .. }) = history.first_mut() {
            *derived = Derived::Acknowledges;
        }

        let preamble = self.build_preamble(history, &subscribers);
        let backlog = Backlog::default();
        let writer = RecordingWriter::new(RecordingOutput::Stream(Box::new(backlog.limit(output))), preamble, |_| ())?;
        let viewer = ViewerHandle(subscribers.last_viewer.0 + 1);
        subscribers.last_viewer = viewer;
        subscribers.viewers.insert(viewer, Viewer { writer, backlog });
        Ok(viewer)
    }

    /// Frees the queue and the thread of a viewer that has closed its connection.
    pub fn remove_viewer(&self, viewer: ViewerHandle) {
        self.subscribers().viewers.remove(&viewer);
    }

    /// Tells a viewer the command ID of a line that it has sent. Lines are acknowledged in the order of their arrival.
    pub(super) fn acknowledge(&self, viewer: ViewerHandle, command_id: CommandId) {
        let Some(node) = self.observed_node() else { return };
        let event = Event::CommandAccepted { command_id };
        let entry = RecordingEntry::Event { peer: node.peer, at: self.now(), event, derived: Derived::Nothing };

        let viewers = &mut self.subscribers().viewers;
        if viewers.get(&viewer).is_some_and(|viewer| !viewer.write(entry)) {
            viewers.remove(&viewer);
        }
    }

    /// Reports what was cut short because the node has stopped, and then [closes](Self::close) the outputs.
    pub fn finish(&self, timeout: Duration) -> ShutdownReport {
        self.finish_crawl();
        self.close(timeout)
    }

    /// Closes the JSON output and the recording after the same event, and waits until both are written.
    ///
    /// Gives up on the JSON output if it makes no progress for `timeout`.
    pub fn close(&self, timeout: Duration) -> ShutdownReport {
        // Nodes may still emit events, so both writers must be removed under one lock.
        let mut subscribers = self.subscribers();
        let json_output = subscribers.json_output.take();
        let recording = subscribers.recording.take();
        let closing_recording = subscribers.closing_recording.take();
        drop(subscribers);

        if let Some(thread) = closing_recording {
            // If the thread panicked, it has already printed its message, so the error can be ignored.
            let _ = thread.join();
        }

        let mut stall_warning = None;
        if let Some(Recording { path, writer, .. }) = recording
            && writer.close(STALL_TIMEOUT).is_none()
        {
            stall_warning = Some(Warning::Incomplete { file: path.display().to_string() });
        }
        let recording_warning = self.subscribers().recording_warning.take().or(stall_warning);

        let is_output_complete = json_output.is_none_or(|writer| writer.close(timeout).is_some());
        ShutdownReport { is_output_complete, recording_warning }
    }

    /// Emits the partial result of a crawl that is still running when the program exits.
    fn finish_crawl(&self) {
        let Some(node) = self.observed_node() else { return };
        let now = self.now();
        let summary = node.state.borrow().crawls.running().map(|crawl| crawl.summary_if_stopped(now));
        if let Some(summary) = summary {
            self.emit(Event::CrawlFinished(summary));
        }
    }

    /// Emits a clock event if the wall clock was adjusted since the last call.
    pub fn check_wall_clock(&self) {
        let time = truncate_to_millis(time_of_day::now());
        let implied_start_time = time - Duration::from_micros(self.now().0);

        let mut start_time = self.0.adjusted_start_time.lock();
        let jump = implied_start_time.duration_since(*start_time).unwrap_or_else(|backwards| backwards.duration());
        if jump >= MIN_CLOCK_JUMP {
            *start_time = implied_start_time;
            drop(start_time);
            self.emit(Event::Clock { time });
        }
    }

    /// Emits an event of the program itself, as if it came from the observed node.
    pub fn emit(&self, event: Event) {
        if let Some(node) = self.observed_node() {
            self.deliver(node.peer, &node.state, event);
        }
    }

    /// Emits the result of a command that involved no node, and returns that result.
    pub(super) fn finish_command(&self, command_id: CommandId, answer: CommandReply) -> CommandReply {
        self.emit(Event::CommandFinished { command_id, answer: answer.clone() });
        answer
    }

    /// Dispatches or queues a command.
    pub(super) fn submit(
        &self,
        command_id: CommandId,
        line: &str,
        command: &Command,
        scheduling: Scheduling,
        dispatch: Dispatch,
    ) -> Result<(), InboxFull> {
        // The lock holds back the command's events until the command is in the queue.
        let tracker = &mut self.subscribers().tracker;
        let result = tracker.queue.submit(command_id, line, command, scheduling, dispatch);
        tracker.writes.refused += usize::from(result.is_err() && command.is_write());
        result
    }

    /// Makes typed queries, and the commands after them, wait for [`Self::release_queries`].
    pub fn hold_queries(&self) {
        self.subscribers().tracker.queue.hold();
    }

    pub fn release_queries(&self) {
        self.subscribers().tracker.queue.release();
    }

    /// Sends all waiting commands at once to a node that is about to stop.
    pub fn flush_commands(&self) {
        self.subscribers().tracker.queue.flush();
    }

    pub fn unfinished_writes(&self) -> UnfinishedWrites {
        self.subscribers().tracker.queue.unfinished_writes()
    }

    pub fn write_counts(&self) -> WriteCounts {
        self.subscribers().tracker.writes
    }

    /// Discards the writes that have not started.
    pub fn drop_waiting_writes(&self) {
        let tracker = &mut self.subscribers().tracker;
        tracker.writes.dropped += tracker.queue.unfinished_writes().waiting;
        tracker.queue.drop_waiting_writes();
    }

    /// Returns the last command that has yet to start, and a notice that says so.
    pub fn waiting_notice(&self) -> Option<(CommandId, String)> {
        let subscribers = self.subscribers();
        if let Some((command_id, line)) = subscribers.tracker.queue.last_held() {
            return Some((command_id, format!("`{line}` will run in a moment; looking for peers")));
        }
        let (command_id, line, earlier_line) = subscribers.tracker.queue.last_waiting()?;
        Some((command_id, format!("`{line}` will run after `{earlier_line}` finishes")))
    }

    /// Returns the highest ID among the commands whose start has been reported.
    pub(super) fn last_started_command_id(&self) -> CommandId {
        self.subscribers().last_started_command_id
    }

    /// Returns a copy of `session` that includes the wall-clock time of its start.
    pub(super) fn with_start_time(&self, session: &SessionInfo) -> SessionInfo {
        SessionInfo { started: Some(self.0.start_time), ..session.clone() }
    }

    pub(super) fn new_state(&self, session: &SessionInfo) -> State {
        let mut state = State::new(self.with_start_time(session));
        state.id_bits = self.0.demo.borrow().id_bits();
        state
    }

    pub(super) fn set_observed(&self, peer: PeerId, state: watch::Sender<Arc<State>>) {
        *self.0.observed.lock() = Some(SelectedNode { peer, state });
    }

    pub(super) fn node_name(&self, peer: &PeerId) -> String {
        self.0.demo.borrow().short_name(peer)
    }

    /// Returns the demo nodes that stopped since the last call.
    pub(super) fn take_stopped_nodes(&self) -> HashSet<PeerId> {
        std::mem::take(&mut self.0.stopped_nodes.lock())
    }

    /// Applies an event to the state of its node, and forwards it to all subscribers.
    pub(super) fn deliver(&self, peer: PeerId, state: &watch::Sender<Arc<State>>, mut event: Event) {
        if let Event::Node(NodeEvent::Session(session)) = &mut event {
            *session = self.with_start_time(session);
        }
        self.deliver_at(peer, state, event, self.now());
    }

    /// Like [`Self::deliver`], but for an event that already has its time.
    pub(super) fn deliver_at(&self, peer: PeerId, state: &watch::Sender<Arc<State>>, event: Event, now: Timestamp) {
        if let Event::NodeStopped { peer, .. } = &event {
            self.0.stopped_nodes.lock().insert(*peer);
        }

        state.send_if_modified(|state| {
            // This clones the state only while a frozen screen holds on to it.
            let state = Arc::make_mut(state);
            let mut subscribers = self.subscribers();

            if subscribers.recent.needs_new_segment(now) {
                let starts_session = matches!(event, Event::Node(NodeEvent::Session(_)));
                let snapshot = if starts_session { Vec::new() } else { self.snapshot(state, now) };
                subscribers.recent.start_segment(peer, now, snapshot);
                // Keep the earlier notices and routing table changes for viewers that attach later. A demo network has
                // no viewers.
                if !starts_session && !state.session.is_demo() {
                    subscribers.recent.set_history(state.to_history(now));
                }
            }

            let event = state.enrich_event(event, now);
            let changed = state.apply(&event, now);
            subscribers.publish(peer, state, event, now);
            changed
        });
    }

    /// Forwards a result that a node in another process has derived from its last query or step.
    pub(super) fn deliver_result(&self, state: &State, result: &CommandResult, step_recipients: &[PeerId]) {
        let mut subscribers = self.subscribers();
        subscribers.write(RecordingEntry::Result(result.clone()));
        subscribers.tracker.on_remote_result(result, step_recipients, state);
    }

    /// Handles a signal from the observed node. It changes no state and is not recorded.
    pub(super) fn on_signal(&self, signal: CommandSignal) {
        self.subscribers().tracker.on_signal(signal);
    }

    /// Returns the time since the start of the session.
    pub fn now(&self) -> Timestamp {
        (self.0.clock)()
    }

    pub fn clock(&self) -> Clock {
        Arc::clone(&self.0.clock)
    }

    fn observed_node(&self) -> Option<SelectedNode> {
        self.0.observed.lock().clone()
    }

    fn subscribers(&self) -> MutexGuard<'_, Subscribers> {
        self.0.subscribers.lock()
    }

    /// Builds the preamble of a recording from `entries` and the demo nodes that were running before them.
    ///
    /// If a node starts or stops within `entries`, its first such event decides. Any other node counts if it is running
    /// now and its start has been reported.
    fn build_preamble(&self, mut entries: Vec<RecordingEntry>, subscribers: &Subscribers) -> Preamble {
        let mut was_running = HashMap::new();
        let mut has_network_start = false;
        for entry in &entries {
            let RecordingEntry::Event { event, .. } = entry else { continue };
            match event {
                // This event precedes all other events about demo nodes, so none was running before `entries`.
                Event::NetworkStarted(_) => has_network_start = true,
                Event::NodeStarted { peer, .. } => {
                    was_running.entry(*peer).or_insert(false);
                }
                Event::NodeStopped { peer, .. } => {
                    was_running.entry(*peer).or_insert(!has_network_start);
                }
                _ => {}
            }
        }

        let was_announced = |node_index: NodeIndex, peer: &PeerId| {
            if node_index.0 < subscribers.initial_node_count {
                !has_network_start
            } else {
                subscribers.announced_nodes.contains(peer)
            }
        };

        // Nodes with consecutive indices share one range.
        let mut running_nodes: Vec<StartedNodes> = Vec::new();
        let demo = self.0.demo.borrow();
        for (node_index, DemoNode { peer, state, .. }) in demo.nodes.enumerate() {
            let is_running = || *state == LifecycleState::Running && was_announced(node_index, peer);
            if !was_running.get(peer).copied().unwrap_or_else(is_running) {
                continue;
            }
            match running_nodes.last_mut() {
                Some(range) if range.first.0 + range.peers.len() == node_index.0 => range.peers.push(*peer),
                _ => running_nodes.push(StartedNodes { first: node_index, peers: vec![*peer] }),
            }
        }

        // A replay fills gaps in the node indices with placeholder peers. With short IDs, a placeholder's ID could
        // equal a real node's. So report the real peer of each node that is neither running nor in `entries`.
        if demo.ids.is_some()
            && let Some(&RecordingEntry::Event { peer: observed, at, .. }) = entries.first()
        {
            let is_unmentioned =
                |node: &DemoNode| !was_running.contains_key(&node.peer) && node.state != LifecycleState::Running;
            let stopped = demo.nodes.enumerate().filter(|(_, node)| is_unmentioned(node)).map(|(index, node)| {
                let event = Event::NodeStopped { name: index.to_string(), peer: node.peer };
                RecordingEntry::Event { peer: observed, at, event, derived: Derived::Nothing }
            });
            entries.splice(1..1, stopped);
        }
        Preamble { entries, running_nodes, ids: demo.ids, has_decimal_ids: demo.has_decimal_ids }
    }
}

/// Truncates a time to milliseconds, the precision of recordings.
fn truncate_to_millis(time: SystemTime) -> SystemTime {
    let since_epoch = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    let millis = u64::try_from(since_epoch.as_millis()).unwrap_or(u64::MAX);
    SystemTime::UNIX_EPOCH + Duration::from_millis(millis)
}

#[cfg(test)]
mod tests;
