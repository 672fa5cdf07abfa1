//! Rebuilds from a recording the states of the observed nodes and the demo network, as [`observed`](super::observed)
//! keeps them live.

use std::{collections::HashMap, sync::Arc};

use super::observed::MAX_OBSERVED;
use crate::{
    command::node_number,
    demo::MAX_NODES,
    dht::{Direction, Event, NodeEvent, PeerId, QueryId, Rpc, SessionInfo, StartedNodes, Timestamp, Warning},
    recording::{Milestone, Replayable},
    state::{
        DemoNetwork, Query, State,
        demo::{DemoNode, Holding, Life},
        guests::Guests,
        lookup::RuleSet,
        notices::What,
    },
};

/// How far a query has got.
#[derive(Clone, Copy, Default)]
struct QueryProgress {
    /// The highest round in which a peer was asked.
    round: u16,
    /// The last responses returned no closer peers.
    is_stalled: bool,
    /// The closest peers have responded.
    is_at_end: bool,
    /// A peer has acknowledged the value.
    has_stored: bool,
}

impl QueryProgress {
    fn of(query: &Query, now: Timestamp) -> Self {
        let Some(lookup) = query.lookup() else { return Self::default() };
        let (is_stalled, is_at_end) = (lookup.is_stalled(), lookup.ends(now).is_some());
        Self { round: lookup.rounds(), is_stalled, is_at_end, has_stored: !query.stored.is_empty() }
    }

    /// Returns whether a viewer should stop here.
    fn is_turning_point(self, before: Self) -> bool {
        self.round > before.round
            || self.is_stalled && !before.is_stalled
            || self.is_at_end && !before.is_at_end
            || self.has_stored && !before.has_stored
    }
}

/// The observed nodes and the demo network at some point of a recording.
#[derive(Clone, Default)]
pub struct Past {
    /// Oldest first; the last one is being observed. States are shared with the player's snapshots until they change.
    visited: Vec<(PeerId, Arc<State>)>,
    demo: Arc<DemoNetwork>,
    /// How far each running query has got.
    progress: HashMap<QueryId, QueryProgress>,
    /// Whether a command was entered since the caption changed.
    has_acted: bool,
    /// Warnings about lines before the one that identifies the node.
    early_warnings: Vec<String>,
    /// The rules that lookups have to follow; `None` derives them from each session.
    rule_set: Option<RuleSet>,
}

impl Past {
    /// Judges all lookups by these rules.
    pub fn judged_by(rule_set: Option<RuleSet>) -> Self {
        Self { rule_set, ..Self::default() }
    }

    /// Returns the state of the observed node; `None` before the first line.
    pub fn state(&self) -> Option<&State> {
        self.visited.last().map(|(_, state)| &**state)
    }

    /// Returns the same, to publish it without a copy.
    pub(super) fn shared_state(&self) -> Option<Arc<State>> {
        self.visited.last().map(|(_, state)| Arc::clone(state))
    }

    pub fn demo(&self) -> &DemoNetwork {
        &self.demo
    }

    /// Returns the same, to find out whether it has changed.
    pub(super) fn shared_demo(&self) -> &Arc<DemoNetwork> {
        &self.demo
    }

    /// Selects a node, with its previous state if it was observed before.
    fn look(&mut self, peer: PeerId) {
        let at = self.visited.iter().position(|(visited, _)| *visited == peer);
        let crawls = self.state().map(|former| former.crawls.clone());
        let mut visit = match at {
            Some(at) if at + 1 == self.visited.len() => return,
            Some(at) => self.visited.remove(at),
            None => (peer, Arc::new(State { rule_set: self.rule_set, ..State::new(self.session(peer)) })),
        };
        if let Some(crawls) = crawls.filter(|crawls| crawls.last.is_some()) {
            Arc::make_mut(&mut visit.1).crawls.take_over(&crawls);
        }
        self.visited.push(visit);
        if self.visited.len() > MAX_OBSERVED {
            self.visited.remove(0);
        }
    }

    /// Returns session info for a node that has not reported its own so far.
    fn session(&self, peer: PeerId) -> SessionInfo {
        match self.state() {
            Some(state) => SessionInfo { peer, ..state.session.clone() },
            None => SessionInfo { protocol: String::new(), ..SessionInfo::of(peer) },
        }
    }

    fn began(&mut self, session: &SessionInfo) {
        self.look(session.peer);
        if session.is_demo() && !self.demo.exists() {
            let demo = Arc::make_mut(&mut self.demo);
            (demo.wanted, demo.started) = (session.nodes, session.nodes);
        } else if !session.is_demo() && self.demo.exists() {
            self.demo = Arc::default(); // the file goes on with another session
        }
    }

    fn set_life(&mut self, name: &str, peer: PeerId, life: Life) {
        let Some(number) = node_number(name).filter(|number| *number < MAX_NODES) else { return };
        let demo = Arc::make_mut(&mut self.demo);
        if demo.nodes.len() <= number {
            let missing = demo.nodes.len()..number; // they are not running, or the recording would say so
            demo.extend(missing.clone().map(|number| DemoNode::of(unused_peer_id(number))));
            missing.for_each(|number| demo.set_life(number, Life::Dead));
            demo.push(peer);
        }
        demo.rename(number, peer);
        demo.set_life(number, life);
    }

    fn start_all(&mut self, started: &StartedNodes) {
        let demo = Arc::make_mut(&mut self.demo);
        if demo.nodes.len() == started.first {
            demo.extend(started.peers.iter().copied().map(DemoNode::of));
        }
        for (number, peer) in (started.first..).zip(&started.peers) {
            self.set_life(&format!("n{number}"), *peer, Life::Alive);
        }
    }

    /// Applies the demo network's report of which nodes hold the key of a query.
    fn record_holders(&mut self, query: QueryId, holders: &[PeerId]) {
        let query = self.state().and_then(|state| state.queries.get(query));
        let Some((what, key)) = query.map(|query| (Holding::of(query.kind), query.key.clone())) else { return };
        Arc::make_mut(&mut self.demo).record_holders(what, &key, holders);
    }

    fn guests(&mut self) -> &mut Guests {
        &mut Arc::make_mut(&mut self.demo).guests
    }

    fn moment(&mut self, event: &Event, at: Timestamp) -> Milestone {
        let mut moment = Milestone::default();
        let Some((_, state)) = self.visited.last() else { return moment };
        match event {
            Event::Node(NodeEvent::DialFailed { peer, .. }) => moment.loss = state.has_lost(peer, at),
            Event::Node(NodeEvent::QueryStarted { .. }) => (moment.query, moment.round) = (true, true),
            Event::Node(NodeEvent::Session(_)) | Event::Clock { .. } => moment.clock = state.time_of_day(at),
            Event::Stepped { .. } | Event::Caption { .. } => moment.round = true,
            // peers are still being asked, so the query is not over
            Event::Node(NodeEvent::QueryFinished { outcome, .. }) if !outcome.unconfirmed.is_empty() => {}
            Event::Node(NodeEvent::QueryFinished { query, .. })
            | Event::StoreChecked { query, .. }
            | Event::Copies { query, .. } => {
                self.progress.remove(query);
                let verdict = state.queries.get(*query).and_then(|query| query.verdict.as_ref());
                (moment.round, moment.failure) = (true, verdict.is_some_and(|verdict| !verdict.is_ok()));
            }
            Event::Node(NodeEvent::Rpc(Rpc { direction: Direction::Out, query: Some(id), .. })) => {
                let Some(query) = state.queries.get(*id).filter(|query| query.finished.is_none()) else {
                    return moment;
                };
                let now = QueryProgress::of(query, at);
                let before = self.progress.insert(*id, now).unwrap_or_default();
                let before = if state.paused.is_some() { QueryProgress { round: now.round, ..before } } else { before };
                moment.round = now.is_turning_point(before); // a step is one already
                moment.press = moment.round && state.paused.is_none() && query.is_commanded(); // no key was needed
            }
            _ => {}
        }
        moment
    }
}

impl Replayable for Past {
    fn apply(&mut self, event: Event, at: Timestamp) -> Milestone {
        match &event {
            Event::Node(NodeEvent::Session(session)) => self.began(session),
            Event::Looking { peer, .. } => self.look(*peer),
            Event::Truth { query, truth } => self.record_holders(*query, &truth.holders),
            Event::Caption { text, guess } => {
                self.has_acted = false;
                let demo = Arc::make_mut(&mut self.demo);
                text.clone_into(&mut demo.caption);
                demo.has_guess = *guess;
            }
            Event::Command { .. } => self.has_acted = true,
            Event::NodeStarted { name, peer } => self.set_life(name, *peer, Life::Alive),
            Event::NetworkStarted(started) => self.start_all(started),
            Event::NodeRoles(roles) => Arc::make_mut(&mut self.demo).set_roles(roles),
            Event::GuestJoined { peer, address } => _ = self.guests().met(0, *peer, address.clone()),
            Event::GuestLeft { peer, .. } => {
                self.guests().parted(0, peer);
                self.guests().unreached(peer);
            }
            Event::NodeStopped { name, peer } => {
                self.set_life(name, *peer, Life::Dead);
                let here = self.visited.last().map(|(peer, _)| *peer);
                self.visited.retain(|(visited, _)| visited != peer || here == Some(*visited));
            }
            _ => {}
        }
        if let Some((_, state)) = self.visited.last_mut() {
            let state = Arc::make_mut(state);
            state.apply(&event, at);
            for text in self.early_warnings.drain(..) {
                state.notices.add(What::Warned(Warning::Recorded(text)), at);
            }
        }
        self.moment(&event, at)
    }

    fn is_before_press(&self, event: &Event) -> bool {
        let runs = || self.state().is_some_and(|state| state.queries.running().any(Query::is_commanded));
        match event {
            // a script pauses and resumes by itself, and makes the step that only ends a query
            Event::Command { line, .. } => match &line[..] {
                "pause" => false,
                "resume" => runs(),
                "step" => !self.state().is_some_and(|state| state.queries.running().any(Query::has_stored)),
                _ => true,
            },
            // after a question, the next caption comes without a command
            Event::Caption { text, .. } => {
                let shown = &self.demo.caption;
                !self.has_acted && !shown.is_empty() && place(text) != place(shown)
            }
            _ => false,
        }
    }

    fn add_notice(&mut self, text: String, at: Timestamp) {
        match self.visited.last_mut() {
            Some((_, state)) => _ = Arc::make_mut(state).notices.add(What::Warned(Warning::Recorded(text)), at),
            None => self.early_warnings.push(text),
        }
    }
}

/// Returns the place of a caption in its script, with which it begins.
fn place(caption: &str) -> Option<&str> {
    caption.split(' ').next()
}

/// Returns a peer ID that no node has.
fn unused_peer_id(number: usize) -> PeerId {
    let mut digest = [0; 32];
    digest[..8].copy_from_slice(&(number as u64).to_be_bytes());
    let hash = libp2p::multihash::Multihash::wrap(0x12, &digest);
    hash.ok().and_then(|hash| PeerId::from_multihash(hash).ok()).unwrap_or_else(PeerId::random)
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::{Cause, Key, Kind, Outcome, Phase, RpcKind};

    /// Returns which of these events are turning points.
    fn turning_points(events: Vec<Event>) -> Vec<bool> {
        let mut past = Past::default();
        past.apply(Event::Node(NodeEvent::Session(SessionInfo::of(PeerId::random()))), Timestamp(0));
        events.into_iter().zip(1..).map(|(event, at)| past.apply(event, Timestamp(at)).round).collect()
    }

    #[test]
    fn demo_network_ends_when_a_normal_session_follows() {
        let mut past = Past::default();
        for nodes in [200, 0] {
            let session = SessionInfo { nodes, ..SessionInfo::of(PeerId::random()) };
            past.apply(NodeEvent::Session(session).into(), Timestamp::default());
            assert_eq!(past.demo().exists(), nodes > 0);
        }
    }

    #[test]
    fn what_ended_in_gap_is_not_shown_as_running() {
        let (mut past, peer) = (Past::default(), PeerId::random());
        let session =
            || NodeEvent::Session(SessionInfo::of(PeerId::from_bytes(&[0, 1, 7]).expect("an identity multihash")));
        let connected =
            || NodeEvent::Connected { peer, direction: Direction::Out, address: "/memory/1".parse().expect("one") };
        let found = || NodeEvent::PeerDiscovered { peer, via: crate::dht::Via::Dial, addresses: Vec::new() };
        let query = |id| NodeEvent::QueryStarted {
            query: QueryId(id),
            kind: Kind::Get,
            key: Key::new("a"),
            cause: Cause::Command(1),
            known: vec![peer],
        };
        let arrived = || NodeEvent::Requests(Box::default());
        let before = [session(), found(), connected(), query(1), query(2)]; // a new node sends no snapshot
        let after = [session(), arrived(), query(2)];
        let mut states = Vec::new();
        for events in [before.to_vec(), after.to_vec()] {
            for event in events {
                past.apply(Event::Node(event), Timestamp(1));
            }
            states.push(past.state().expect("a node").clone());
        }
        let seen = |state: &State| (state.peers.connected_count(), state.queries.in_flight(), state.queries.len());
        assert_eq!(states.iter().map(seen).collect::<Vec<_>>(), [(1, 2, 2), (0, 1, 2)]);
        let ended = states[1].queries.get(QueryId(1)).and_then(|query| query.verdict.clone()).expect("it has ended");
        assert!(ended.text.starts_with("finished while no events arrived"), "{}", ended.text);
        let said: Vec<_> = states[1].notices.newest_first().map(|notice| notice.what.said()).collect();
        assert_eq!(said, Vec::<String>::new(), "it may still run");
    }

    #[test]
    fn caption_stays_when_another_node_is_selected() {
        let mut past = Past::default();
        let events = [
            Event::Node(NodeEvent::Session(SessionInfo::of(PeerId::random()))),
            Event::Caption { text: "1 of 2".to_owned(), guess: false },
            Event::Looking { name: "n5".to_owned(), peer: PeerId::random() },
        ];
        for event in events {
            past.apply(event, Timestamp(1));
        }
        assert_eq!(past.demo().caption, "1 of 2");
    }

    #[test]
    fn each_press_of_a_presenter_ends_before_the_next() {
        let mut past = Past::default();
        past.apply(Event::Node(NodeEvent::Session(SessionInfo::of(PeerId::random()))), Timestamp(0));
        let command = |line: &str| Event::Command { n: 1, line: line.to_owned() };
        let caption = |text: &str| Event::Caption { text: text.to_owned(), guess: false };
        let (key, cause, known) = (Key::new("a"), Cause::Command(1), Vec::new());
        let events = [
            (caption("1 of 3  Where?"), false),
            (command("pause"), false),
            (Event::Paused, false),
            (command("get a"), true),
            (Event::Node(NodeEvent::QueryStarted { query: QueryId(1), kind: Kind::Get, key, cause, known }), false),
            (command("step"), true),
            (Event::Stepped { step: 1, asks: Vec::new() }, false),
            (command("resume"), true),
            (caption("2 of 3  How many?"), false),
            (caption("2 of 3  How many now?"), false),
            (caption("3 of 3  Two."), true),
            (command("kill n1"), true),
        ];
        for (event, begins) in events {
            assert_eq!(past.is_before_press(&event), begins, "{event:?}");
            past.apply(event, Timestamp(1));
        }
    }

    #[test]
    fn query_has_turning_points() {
        let (query, key) = (QueryId(1), Key::new("a"));
        let [near, far] = [PeerId::random(), PeerId::random()];
        let rpc = |peer, kind, phase| {
            let (direction, key, query) = (Direction::Out, Some(key.clone()), Some(query));
            Event::Node(NodeEvent::Rpc(Rpc { direction, kind, phase, peer, key, query, late: false, reply: None }))
        };
        let asked = |peer| rpc(peer, RpcKind::FindNode, Phase::Asked { after_dial: false });
        let answered = |peer| rpc(peer, RpcKind::FindNode, Phase::Answered { closer: Vec::new(), unroutable: 0 });
        let known = vec![near, far];
        let cause = Cause::Command(1);
        let outcome = Outcome::default();
        let points = turning_points(vec![
            Event::Node(NodeEvent::QueryStarted { query, kind: Kind::Closest, key: key.clone(), cause, known }),
            asked(near),
            asked(far),
            answered(near),
            answered(far),
            Event::Node(NodeEvent::QueryFinished { query, asked: 2, answered: 2, failed: 0, outcome }),
            Event::Caption { text: "The end.".to_owned(), guess: false },
        ]);
        assert_eq!(points, [true, true, false, false, true, true, true]);
    }
}
