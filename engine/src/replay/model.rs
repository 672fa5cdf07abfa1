//! Rebuilds the states of the observed nodes and the demo network from a recording. This mirrors what a live
//! session does.

use std::{
    collections::HashMap,
    mem,
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{
    command::{Command, Context, Effect, NodeCommand, effect_of, is_pacing_line, parse, parse_node_index},
    demo::MAX_NODES,
    dht::{Cause, Direction, IdSpace, KEY_BITS, NodeEvent, PeerId, QueryId, Rpc, SessionInfo, Timestamp},
    event::{CommandId, Event, NodeIndex, RecordKind, StartedNodes, Warning},
    recording::{Milestone, Replayable},
    session::MAX_OBSERVED,
    state::{
        DemoNetwork, Query, State,
        demo::{DemoNode, LifecycleState},
        notices::NoticeKind,
        own::RunHistory,
        queries::lookup::RuleSet,
    },
};

/// The multihash code of SHA-256.
const SHA2_256: u64 = 0x12;
/// A script quits within this time of its last result.
const SCRIPT_EXIT_TIME: Duration = Duration::from_secs(1);

/// The stages that a query has reached.
#[derive(Clone, Copy, Default)]
struct QueryProgress {
    /// The highest round in which a request was sent.
    round: u16,
    /// Whether the last responses returned no closer peers.
    is_stalled: bool,
    /// Whether the closest peers have responded.
    has_converged: bool,
    /// Whether a peer has acknowledged the value.
    has_stored: bool,
}

impl QueryProgress {
    fn new(query: &Query, now: Timestamp) -> Self {
        let Some(lookup) = query.lookup() else { return Self::default() };
        Self {
            round: lookup.hop_count(),
            is_stalled: lookup.is_stalled(),
            has_converged: lookup.end_condition(now).is_some(),
            has_stored: query.stored_on().next().is_some(),
        }
    }

    /// Returns whether the query has reached a new stage, at which the player should stop.
    fn has_advanced_since(self, previous: Self) -> bool {
        self.round > previous.round
            || (self.is_stalled && !previous.is_stalled)
            || (self.has_converged && !previous.has_converged)
            || (self.has_stored && !previous.has_stored)
    }
}

#[derive(Clone)]
struct NodeState {
    peer: PeerId,
    /// The player's snapshots share this state until it changes.
    state: Arc<State>,
}

/// The observed nodes and the demo network at some point in a recording.
#[derive(Clone, Default)]
pub struct ReplayModel {
    /// The nodes in the order in which they were last selected. The last one is being observed.
    visited: Vec<NodeState>,
    demo: Arc<DemoNetwork>,
    /// The start time of the current session. A file can contain several sessions, one after another.
    session_start: Option<SystemTime>,
    history: Arc<RunHistory>,
    last_event_at: Timestamp,
    last_result_at: Option<Timestamp>,
    /// Whether the latest command was `quit`, which a service records when it is told to stop.
    is_quitting: bool,
    /// The progress of each running query.
    progress: HashMap<QueryId, QueryProgress>,
    /// The latest command that changes the demo network if it succeeds.
    network_command: Option<CommandId>,
    /// Whether a command was entered since the caption last changed.
    has_command_since_caption: bool,
    /// The number of commands so far, without those that pause, step or resume queries.
    command_count: usize,
    /// Warnings about lines that precede the event that identifies the node.
    early_warnings: Vec<String>,
    /// The rules that lookups are checked against. With `None`, they are derived from each session.
    rule_set: Option<RuleSet>,
}

impl ReplayModel {
    /// Creates an empty state in which all lookups are checked against `rule_set`.
    pub fn with_rule_set(rule_set: Option<RuleSet>) -> Self {
        Self { rule_set, ..Self::default() }
    }

    /// Returns the state of the observed node, or `None` before the first event.
    pub fn state(&self) -> Option<&State> {
        self.visited.last().map(|node| &*node.state)
    }

    /// Returns the state of the observed node as an `Arc`, which can be published without a copy.
    pub(super) fn shared_state(&self) -> Option<Arc<State>> {
        self.visited.last().map(|node| Arc::clone(&node.state))
    }

    pub fn demo(&self) -> &DemoNetwork {
        &self.demo
    }

    /// Returns the demo network as an `Arc`, so that a pointer comparison can detect changes.
    pub(super) fn shared_demo(&self) -> &Arc<DemoNetwork> {
        &self.demo
    }

    pub(super) fn command_count(&self) -> usize {
        self.command_count
    }

    pub(super) fn history(&self) -> &Arc<RunHistory> {
        &self.history
    }

    /// Returns the empty state for a file that the next run of the node writes.
    pub(super) fn successor(&self) -> Self {
        let mut ended = self.clone();
        ended.end_run();
        Self { history: ended.history, ..Self::default() }
    }

    /// Returns whether an event ends a command. A viewer's own notices are results without one.
    fn is_result(&self, event: &Event) -> bool {
        match event {
            Event::CommandFinished { command_id, .. } => *command_id != CommandId::default(),
            Event::Node(NodeEvent::QueryFinished { query, .. }) => {
                let query = self.state().and_then(|state| state.queries.get(*query));
                query.is_some_and(|query| matches!(query.cause, Cause::Command(_)))
            }
            _ => false,
        }
    }

    fn end_run(&mut self) {
        let Some(state) = self.shared_state() else { return };
        let is_script = self.last_result_at.take().is_some_and(|at| self.last_event_at.since(at) < SCRIPT_EXIT_TIME);
        let has_quit = mem::take(&mut self.is_quitting) || is_script;
        Arc::make_mut(&mut self.history).end_run(&state, self.last_event_at, has_quit);
    }

    fn observed_peer(&self) -> Option<PeerId> {
        self.visited.last().map(|node| node.peer)
    }

    fn demo_mut(&mut self) -> &mut DemoNetwork {
        Arc::make_mut(&mut self.demo)
    }

    /// Selects a node, and restores its state if it was observed before.
    fn select_node(&mut self, peer: PeerId) {
        if self.observed_peer() == Some(peer) {
            return;
        }

        let previous = self.shared_state();
        let mut node = if let Some(index) = self.visited.iter().position(|node| node.peer == peer) {
            self.visited.remove(index)
        } else {
            let id_bits = self.demo.id_bits();
            let state = State { id_bits, rule_set: self.rule_set, ..State::new(self.provisional_session(peer)) };
            NodeState { peer, state: Arc::new(state) }
        };
        if let Some(previous) = previous {
            Arc::make_mut(&mut node.state).catch_up(&previous);
        }

        self.visited.push(node);
        if self.visited.len() > MAX_OBSERVED {
            self.visited.remove(0);
        }
    }

    fn set_id_bits(&mut self, bits: u16) {
        let Some(node) = self.visited.last_mut() else { return };
        Arc::make_mut(&mut node.state).id_bits = bits;
        let ids = if self.demo.exists() { IdSpace::new(bits) } else { None };
        if ids != self.demo.ids {
            self.demo_mut().ids = ids;
        }
    }

    /// Returns session info for a node that has not reported its own yet.
    fn provisional_session(&self, peer: PeerId) -> SessionInfo {
        match self.state() {
            Some(state) => SessionInfo { peer, ..state.session.clone() },
            None => SessionInfo { protocol: String::new(), ..SessionInfo::new(peer) },
        }
    }

    fn on_session(&mut self, session: &SessionInfo) {
        let is_new_session = self.session_start.zip(session.started).is_some_and(|(before, now)| before != now);
        self.session_start = session.started.or(self.session_start);
        let last_start = self.history.runs.last().map(|run| run.started);
        if let Some(started) = session.started.filter(|started| last_start != Some(*started) && !session.is_demo()) {
            self.end_run();
            Arc::make_mut(&mut self.history).begin_run(started, session.peer);
        }
        if self.demo.exists() && (is_new_session || !session.is_demo()) {
            // The file continues with another session, so the demo network and its nodes are gone.
            self.demo = Arc::default();
            self.visited.clear();
            self.progress.clear();
        }

        self.select_node(session.peer);
        if session.is_demo() && !self.demo.exists() {
            let demo = self.demo_mut();
            demo.initial_size = session.nodes.min(MAX_NODES);
            demo.started_count = demo.initial_size;
        }
    }

    fn set_lifecycle_state(&mut self, name: &str, peer: PeerId, lifecycle_state: LifecycleState) {
        let Some(node_index) = parse_node_index(name).filter(|index| index.0 < MAX_NODES) else { return };
        let demo = self.demo_mut();

        if demo.nodes.len() <= node_index.0 {
            // The nodes in between are not running, or the recording would have reported them.
            let unreported = NodeIndex::range(demo.nodes.len()..node_index.0);
            demo.extend(unreported.clone().map(|index| DemoNode::new(placeholder_peer_id(index))));
            for index in unreported {
                demo.set_state(index, LifecycleState::Stopped);
            }
            demo.push(peer);
        }

        demo.replace_node(node_index, peer);
        demo.set_state(node_index, lifecycle_state);
    }

    fn on_network_started(&mut self, started: &StartedNodes) {
        let demo = self.demo_mut();
        if demo.nodes.len() == started.first.0 {
            demo.extend(started.peers.iter().copied().map(DemoNode::new));
        }
        for (node_index, peer) in NodeIndex::range(started.first.0..MAX_NODES).zip(&started.peers) {
            self.set_lifecycle_state(&node_index.to_string(), *peer, LifecycleState::Running);
        }
    }

    /// Marks a node as stopped, and drops its state unless it is being observed.
    fn on_node_stopped(&mut self, name: &str, peer: PeerId) {
        self.set_lifecycle_state(name, peer, LifecycleState::Stopped);
        if self.observed_peer() != Some(peer) {
            self.visited.retain(|node| node.peer != peer);
        }
    }

    /// Applies the demo network's report of which nodes hold the key of a query.
    fn record_holders(&mut self, query_id: QueryId, holders: &[PeerId]) {
        let Some(query) = self.state().and_then(|state| state.queries.get(query_id)) else { return };
        let holding = RecordKind::for_query(query.kind);
        let key = query.key.clone();
        self.demo_mut().set_reported_holders(holding, &key, holders);
    }

    /// Determines what an event means for navigation and the timeline. The event must already have been applied.
    fn milestone(&mut self, event: &Event, at: Timestamp) -> Milestone {
        let mut milestone = Milestone::default();
        let Some(NodeState { state, .. }) = self.visited.last() else { return milestone };

        match event {
            Event::Node(NodeEvent::DialFailed { peer, .. }) => milestone.peer_lost = state.reported_loss_at(peer, at),
            Event::Node(NodeEvent::QueryStarted { .. }) => {
                milestone.query_started = true;
                milestone.round_ended = true;
            }
            Event::Node(NodeEvent::Session(_)) | Event::Clock { .. } => milestone.wall_clock = state.wall_clock_at(at),
            Event::Stepped { .. } | Event::Caption { .. } => milestone.round_ended = true,
            Event::Command { command_id, line } if effect_of(line) == Some(Effect::ChangesNetwork) => {
                self.network_command = Some(*command_id);
            }
            Event::CommandFinished { command_id, answer } => {
                milestone.network_changed = self.network_command == Some(*command_id) && answer.is_ok();
            }
            // The query is not over while unconfirmed peers are being checked.
            Event::Node(NodeEvent::QueryFinished { outcome, .. }) if !outcome.unconfirmed.is_empty() => {}
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. } => {
                self.progress.remove(query);
                let verdict = state.queries.get(*query).and_then(|query| query.verdict.as_ref());
                milestone.round_ended = true;
                milestone.query_failed = verdict.is_some_and(|verdict| !verdict.is_ok());
            }
            Event::Node(NodeEvent::Rpc(Rpc { direction: Direction::Out, query: Some(query_id), .. })) => {
                let Some(query) = state.queries.get(*query_id).filter(|query| query.finished.is_none()) else {
                    return milestone;
                };
                let is_paused = state.paused.is_some();
                let current = QueryProgress::new(query, at);
                let mut previous = self.progress.insert(*query_id, current).unwrap_or_default();
                if is_paused {
                    // Each step is already a milestone, so a new round does not add another.
                    previous.round = current.round;
                }

                milestone.round_ended = current.has_advanced_since(previous);
                // An unpaused query needed no key presses, so its stages stand in for them.
                milestone.key_press_ended = milestone.round_ended && !is_paused && query.is_from_command();
            }
            _ => {}
        }
        milestone
    }

    fn any_running_query(&self, predicate: impl Fn(&Query) -> bool) -> bool {
        self.state().is_some_and(|state| state.queries.running().any(predicate))
    }
}

impl Replayable for ReplayModel {
    fn item_count(&self) -> usize {
        self.state().map_or(0, |state| state.peers.stored_count())
    }

    fn apply(&mut self, mut event: Event, at: Timestamp) -> Milestone {
        // Older recordings do not list the faults with each query.
        if let Event::Truth { query, truth } = &mut event
            && truth.cut_off.is_empty()
            && truth.loss_percent == 0
            && let Some(state) = self.state()
            && let Some(query) = state.queries.get(*query)
        {
            let queried = query.lookup_peers().filter(|peer| peer.requested_at.is_some()).map(|peer| peer.id);
            self.demo.add_faults(truth, &state.session.peer, queried);
        }
        let earlier_start = self.session_start;
        match &event {
            Event::Node(NodeEvent::Session(session)) => self.on_session(session),
            Event::NodeSelected { peer, .. } => self.select_node(*peer),
            Event::Truth { query, truth } => self.record_holders(*query, &truth.holders),
            Event::Caption(caption) => {
                self.has_command_since_caption = false;
                self.demo_mut().caption.clone_from(caption);
            }
            Event::Command { line, .. } => {
                self.has_command_since_caption = true;
                if !is_pacing_line(line) {
                    self.command_count += 1;
                }
            }
            Event::NodeStarted { name, peer, decimal } => {
                self.demo_mut().has_decimal_ids = *decimal;
                self.set_lifecycle_state(name, *peer, LifecycleState::Running);
            }
            Event::NodeStopped { name, peer } => self.on_node_stopped(name, *peer),
            Event::CopiesChanged(changes) => self.demo_mut().on_recorded_changes(changes, at),
            Event::NetworkStarted(started) => self.on_network_started(started),
            Event::NodeRoles(roles) => self.demo_mut().set_roles(roles),
            Event::NetworkFaults(faults) => self.demo_mut().set_faults(faults),
            Event::GuestJoined { peer, address } => {
                self.demo_mut().guests.on_connected(NodeIndex::FIRST, *peer, address.clone());
            }
            Event::GuestLeft { peer, .. } => {
                let guests = &mut self.demo_mut().guests;
                guests.on_disconnected(NodeIndex::FIRST, peer);
                guests.on_dial_failed(peer);
            }
            _ => {}
        }
        self.last_event_at = at;
        if self.is_result(&event) {
            self.last_result_at = Some(at);
        }
        if let Event::Command { line, .. } = &event {
            self.is_quitting = line == "quit";
        }

        if let Some(node) = self.visited.last_mut() {
            let state = Arc::make_mut(&mut node.state);
            state.apply(&event, at);
            // In a later run, `at` includes the earlier ones, whichever node they had.
            if let Event::Node(NodeEvent::Session(session)) = &event
                && earlier_start.is_some_and(|start| Some(start) != session.started)
                && !session.is_demo()
            {
                state.anchor_wall_clock(session, at);
            }
            for text in self.early_warnings.drain(..) {
                state.notices.add(NoticeKind::Warning(Warning::Recorded(text)), at);
            }
        }
        if let Event::Node(NodeEvent::Session(session)) = &event {
            self.set_id_bits(session.bits.unwrap_or(KEY_BITS));
        }
        self.milestone(&event, at)
    }

    fn is_before_press(&self, event: &Event) -> bool {
        match event {
            // A script pauses and resumes without a key press, and also makes the step that merely ends a query.
            Event::Command { line, .. } => match node_command(line) {
                Some(NodeCommand::Pause) => false,
                Some(NodeCommand::Resume) => self.any_running_query(Query::is_from_command),
                Some(NodeCommand::Step { steps: 1 }) => !self.any_running_query(Query::is_store_phase_done),
                _ => true,
            },
            // After a question, a key press shows the next caption without running a command.
            Event::Caption(caption) => {
                let current = &self.demo.caption;
                // The closing caption has the same number as the last command, which may be a question or a slide.
                let has_quiz_ended = current.quiz.is_some() && caption.quiz.is_none();
                let has_slide_ended = current.slide && !caption.slide;
                let has_advanced = !caption.is_same_cue(current) || has_quiz_ended || has_slide_ended;
                !self.has_command_since_caption && !current.is_empty() && has_advanced
            }
            _ => false,
        }
    }

    fn add_notice(&mut self, text: String, at: Timestamp) {
        if let Some(node) = self.visited.last_mut() {
            Arc::make_mut(&mut node.state).notices.add(NoticeKind::Warning(Warning::Recorded(text)), at);
        } else {
            self.early_warnings.push(text);
        }
    }
}

/// Parses a recorded command line, if it is for a node.
fn node_command(line: &str) -> Option<NodeCommand> {
    match parse(line, Context::syntax_only()) {
        Ok(Command::Node(command)) => Some(command),
        _ => None,
    }
}

/// Returns a peer ID that no real node has.
pub(super) fn placeholder_peer_id(node_index: NodeIndex) -> PeerId {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&(node_index.0 as u64).to_be_bytes());
    let hash = libp2p::multihash::Multihash::wrap(SHA2_256, &digest);
    hash.ok().and_then(|hash| PeerId::from_multihash(hash).ok()).unwrap_or_else(PeerId::random)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        dht::{Cause, Key, Kind, Outcome, Phase, RpcKind, Via},
        event::{Caption, CommandId},
        testing::{outbound_rpc, query_started, query_started_by},
    };

    fn started_session() -> ReplayModel {
        let mut past = ReplayModel::default();
        past.apply(Event::Node(NodeEvent::Session(SessionInfo::new(PeerId::random()))), Timestamp(0));
        past
    }

    /// Applies the events, and returns for each whether the player stops there when it steps by rounds.
    fn round_milestones(events: Vec<Event>) -> Vec<bool> {
        let mut past = started_session();
        let mut milestones = Vec::new();
        for (micros, event) in (1..).zip(events) {
            milestones.push(past.apply(event, Timestamp(micros)).round_ended);
        }
        milestones
    }

    #[test]
    fn demo_network_ends_when_a_normal_session_follows() {
        let mut past = ReplayModel::default();
        for nodes in [200, 0] {
            let session = SessionInfo { nodes, ..SessionInfo::new(PeerId::random()) };
            past.apply(NodeEvent::Session(session).into(), Timestamp::default());
            assert_eq!(past.demo().exists(), nodes > 0);
        }
    }

    #[test]
    fn nodes_and_faults_end_when_another_demo_network_follows() {
        let session = |seconds: u64| {
            let started = Some(SystemTime::UNIX_EPOCH + std::time::Duration::from_secs(seconds));
            Event::from(NodeEvent::Session(SessionInfo { nodes: 20, started, ..SessionInfo::new(PeerId::random()) }))
        };
        let mut past = ReplayModel::default();

        // Switching nodes reports the session again.
        for event in [session(1), Event::NetworkFaults(Arc::default()), session(1)] {
            past.apply(event, Timestamp::default());
        }
        assert!(past.demo().faults().is_some());

        past.apply(session(2), Timestamp::default());
        assert!(past.demo().faults().is_none());
        assert_eq!(past.visited.len(), 1);
    }

    #[test]
    fn query_that_ended_in_gap_is_not_shown_as_running() {
        let mut past = ReplayModel::default();
        let local_peer = PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash");
        let peer = PeerId::random();
        let session = || NodeEvent::Session(SessionInfo::new(local_peer));
        let address = "/memory/1".parse().expect("a valid address");
        let connected = NodeEvent::Connected { peer, direction: Direction::Out, address };
        let discovered = NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: Vec::new() };
        let query = |id| query_started_by(Cause::Command(1), QueryId(id), Kind::Get, Key::new("a"), vec![peer]);
        // A node that has just started sends no snapshot, but after the gap it does.
        let before_gap = vec![session(), discovered, connected, query(1), query(2)];
        let after_gap = vec![session(), NodeEvent::Requests(Box::default()), query(2)];

        let mut states = Vec::new();
        for events in [before_gap, after_gap] {
            for event in events {
                past.apply(Event::Node(event), Timestamp(1));
            }
            states.push(past.state().expect("a node").clone());
        }

        let counts =
            |state: &State| (state.peers.connected_count(), state.queries.running_count(), state.queries.len());
        assert_eq!(states.iter().map(counts).collect::<Vec<_>>(), [(1, 2, 2), (0, 1, 2)]);

        let first_query = states[1].queries.get(QueryId(1));
        let verdict = first_query.and_then(|query| query.verdict.clone()).expect("the query has ended");
        assert!(verdict.text.starts_with("finished while no events arrived"), "{}", verdict.text);

        let notices: Vec<_> = states[1].notices.newest_first().map(|notice| notice.kind.text()).collect();
        assert_eq!(notices, Vec::<String>::new(), "the query may still be running");
    }

    #[test]
    fn caption_stays_when_another_node_is_selected() {
        let mut past = ReplayModel::default();
        let events = [
            Event::Node(NodeEvent::Session(SessionInfo::new(PeerId::random()))),
            Event::Caption(Caption::plain("1 of 2").into()),
            Event::NodeSelected { name: "n5".to_owned(), peer: PeerId::random(), reason: None },
        ];
        for event in events {
            past.apply(event, Timestamp(1));
        }
        assert_eq!(past.demo().caption.text, "1 of 2");
    }

    #[test]
    fn key_presses_of_presenter_are_detected() {
        let mut past = started_session();
        let command = |line: &str| Event::Command { command_id: CommandId(1), line: line.to_owned() };
        let caption = |text: &str| {
            let mut caption = Caption::plain(text);
            caption.fill_cue();
            Event::Caption(caption.into())
        };
        let started = Event::Node(query_started(QueryId(1), Kind::Get, Key::new("a"), Vec::new()));
        let events = [
            (caption("1 of 3  Where?"), false),
            (command("pause"), false),
            (Event::Paused, false),
            (command("get a"), true),
            (started, false),
            (command("step"), true),
            (Event::Stepped { step: 1, queried_peers: Vec::new() }, false),
            (command("resume"), true),
            (caption("2 of 3  How many?"), false),
            (caption("2 of 3  How many now?"), false),
            (caption("3 of 3  Two."), true),
            (command("kill n1"), true),
        ];

        for (event, starts_press) in events {
            assert_eq!(past.is_before_press(&event), starts_press, "{event:?}");
            past.apply(event, Timestamp(1));
        }
    }

    #[test]
    fn query_has_milestone_at_each_stage() {
        let query = QueryId(1);
        let key = Key::new("a");
        let near = PeerId::random();
        let far = PeerId::random();
        let rpc = |peer, kind, phase| {
            Event::Node(NodeEvent::Rpc(Rpc { key: Some(key.clone()), ..outbound_rpc(Some(query), kind, peer, phase) }))
        };
        let asked = |peer| rpc(peer, RpcKind::FindNode, Phase::Asked { after_dial: false });
        let answered = |peer| rpc(peer, RpcKind::FindNode, Phase::Answered { closer: Vec::new(), unroutable: 0 });
        let known = vec![near, far];
        let cause = Cause::Command(1);
        let outcome = Outcome::default();

        let milestones = round_milestones(vec![
            Event::Node(query_started_by(cause, query, Kind::Closest, key.clone(), known)),
            asked(near),
            asked(far),
            answered(near),
            answered(far),
            Event::Node(NodeEvent::QueryFinished { query, asked: 2, answered: 2, failed: 0, outcome }),
            Event::Caption(Caption::plain("The end.").into()),
        ]);

        assert_eq!(milestones, [true, true, false, false, true, true, true]);
    }
}
