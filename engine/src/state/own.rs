//! The *own nodes* of a viewer, which are those of its sources if it has several. Each keeps its [`State`], and all
//! else is computed from those, so a jump back in a replay needs no care.

pub mod problems;

use std::{
    cmp::Reverse,
    collections::HashMap,
    sync::{Arc, OnceLock},
    time::{Duration, SystemTime},
};

use super::{Query, State};
use crate::dht::{Mode, PeerId, Timestamp, short_id};
use problems::{Problem, Reach};

/// How many queries are kept of each node's earlier runs, and how many are listed of its present one.
const MAX_QUERIES_PER_NODE: usize = 50;
const MAX_RUNS: usize = 100;
/// A node that knows more peers gets no chart.
const MAX_JOINT_PEERS: usize = 1_000;

/// One run of a node's process.
#[derive(Clone, Copy, Debug)]
pub struct Run {
    pub started: SystemTime,
    pub peer: PeerId,
    /// Whether the run has ended with `quit`, or right after the result of a command, as a script does.
    pub has_quit: bool,
}

/// What a source has shown of a node that outlives the node's state.
#[derive(Clone, Debug, Default)]
pub struct RunHistory {
    /// The runs, oldest first. The last is the present one.
    pub runs: Vec<Run>,
    /// The queries of the earlier runs with their start times, newest first.
    queries: Vec<(SystemTime, Arc<Query>)>,
}

impl RunHistory {
    pub(crate) fn begin_run(&mut self, started: SystemTime, peer: PeerId) {
        self.runs.drain(..(self.runs.len() + 1).saturating_sub(MAX_RUNS));
        self.runs.push(Run { started, peer, has_quit: false });
    }

    /// Ends the present run, whose last event happened at `end`.
    pub(crate) fn end_run(&mut self, state: &State, end: Timestamp, has_quit: bool) {
        if let Some(run) = self.runs.last_mut() {
            run.has_quit = has_quit;
        }
        let keep = |query: &Query| {
            Some((state.wall_clock_at(query.started)?, state.queries.share_as_finished(query.id, end)?))
        };
        self.queries.splice(..0, asked_queries(state).filter_map(keep));
        self.queries.truncate(MAX_QUERIES_PER_NODE);
    }
}

#[derive(Clone, Debug)]
pub struct OwnNode {
    /// The node's `--name`, or else that of its socket or file.
    pub name: String,
    /// This is a placeholder until the node has been seen.
    pub peer: PeerId,
    pub state: Option<Arc<State>>,
    /// The displayed moment on this node's own timeline.
    pub now: Timestamp,
    pub is_up: bool,
    /// How long a recording has had no event, if none is known to follow.
    pub quiet_for: Option<Duration>,
    /// Why the source cannot be shown.
    pub fault: Option<String>,
    pub history: Arc<RunHistory>,
}

impl OwnNode {
    /// Returns the state of a node that is running.
    pub fn live_state(&self) -> Option<&State> {
        self.state.as_deref().filter(|_| self.is_up)
    }

    /// Converts a time on this node's timeline to one on which the present is `other_now`.
    pub(super) fn time_on(&self, other_now: Timestamp, at: Timestamp) -> Timestamp {
        other_now.after(at.since(self.now)).before(self.now.since(at))
    }

    /// Returns how long ago this node has heard a peer say goodbye, each time.
    pub(super) fn goodbye_ages(&self, peer: PeerId) -> impl Iterator<Item = Duration> {
        self.state.iter().flat_map(move |state| state.peers.goodbyes_of(peer)).map(|at| self.now.since(at))
    }
}

/// A query that somebody has asked for on one of the nodes.
#[derive(Clone, Debug)]
pub struct OwnQuery {
    /// The index of the node.
    pub node: usize,
    pub started: SystemTime,
    pub query: Arc<Query>,
    /// Whether the node has restarted since.
    pub is_from_earlier_run: bool,
}

/// The default value stands for a session with one source, or none.
#[derive(Debug, Default)]
pub struct OwnNodes {
    /// The nodes in the order of the command line.
    pub nodes: Vec<OwnNode>,
    /// The index of the node that the panes show, and that gets commands.
    pub current: usize,
    /// The latest queries of all nodes, newest first.
    pub queries: Vec<OwnQuery>,
    /// How each node gets on with its peers.
    pub reaches: Vec<Reach>,
    pub problems: Vec<Problem>,
    /// The displayed time of day.
    wall: Option<SystemTime>,
    joints: Vec<OnceLock<State>>,
}

impl OwnNodes {
    pub fn new(mut nodes: Vec<OwnNode>, current: usize, wall: SystemTime) -> Self {
        add_ids_to_namesakes(&mut nodes);
        // A recording does not say that its node has quit, but that node's peers have heard it.
        for index in 0..nodes.len() {
            let OwnNode { peer, quiet_for, .. } = nodes[index];
            let is_last_word = |age: Duration| quiet_for.is_some_and(|quiet| age <= quiet + Duration::from_secs(1));
            let has_quit = nodes.iter().any(|other| other.goodbye_ages(peer).any(is_last_word));
            nodes[index].is_up &= !has_quit;
        }

        let joints = nodes.iter().map(|_| OnceLock::new()).collect();
        let mut own =
            Self { queries: list_queries(&nodes, wall), nodes, current, wall: Some(wall), joints, ..Self::default() };
        own.reaches = own.nodes.iter().map(|node| Reach::new(&own, node)).collect();
        own.problems = problems::find_problems(&own);
        own
    }

    pub fn exist(&self) -> bool {
        !self.nodes.is_empty()
    }

    pub fn index_of(&self, peer: &PeerId) -> Option<usize> {
        self.nodes.iter().position(|node| node.peer == *peer)
    }

    pub fn get(&self, peer: &PeerId) -> Option<&OwnNode> {
        Some(&self.nodes[self.index_of(peer)?])
    }

    pub fn find(&self, name: &str) -> Option<&OwnNode> {
        let exact = self.nodes.iter().find(|node| node.name == name);
        exact.or_else(|| self.nodes.iter().find(|node| node.name.to_lowercase() == name.to_lowercase()))
    }

    /// Returns whether a peer is one of the nodes, or was one in an earlier run.
    pub(super) fn has_run_of(&self, peer: &PeerId) -> bool {
        self.nodes.iter().flat_map(|node| &node.history.runs).any(|run| run.peer == *peer)
    }

    pub fn states(&self) -> impl Iterator<Item = (&OwnNode, &State)> {
        self.nodes.iter().filter_map(|node| Some((node, node.state.as_deref()?)))
    }

    /// Returns how long before the displayed moment a time of day is.
    pub fn age_of(&self, time: SystemTime) -> Duration {
        self.wall.and_then(|wall| wall.duration_since(time).ok()).unwrap_or_default()
    }

    /// Returns the index of the node that has run the latest query, or else of the current one.
    pub fn latest_asker(&self) -> usize {
        self.queries.iter().find(|listed| !listed.is_from_earlier_run).map_or(self.current, |listed| listed.node)
    }

    /// Returns the state of a node with the log and the peers of all, which is what the chart draws.
    pub fn joint_state(&self, index: usize) -> Option<&State> {
        let node = self.nodes.get(index)?;
        let state = node.state.as_deref().filter(|state| state.peers.len() <= MAX_JOINT_PEERS)?;
        Some(self.joints[index].get_or_init(|| self.join(node, state)))
    }

    fn join(&self, node: &OwnNode, state: &State) -> State {
        let mut joint = state.clone();
        for (_, other) in self.states() {
            for peer in other.peers.iter().take(MAX_JOINT_PEERS).filter(|peer| peer.is_server == Some(true)) {
                if joint.peers.get(&peer.id).is_none() && !peer.is_gone() && !self.has_run_of(&peer.id) {
                    joint.peers.adopt(peer.id, peer.name.clone(), true, true, node.now);
                }
            }
        }
        for (other, state) in self.states() {
            let is_server = state.session.mode == Mode::Server;
            joint.peers.adopt(other.peer, Some(other.name.clone()), is_server, other.is_up, node.now);
        }
        joint.log.join(self, node);
        joint
    }
}

/// Returns the latest queries that a user or a program has asked for, newest first.
fn asked_queries(state: &State) -> impl Iterator<Item = &Query> {
    let is_asked_for = |query: &&Query| query.is_on_behalf_of_user() || !(query.kind.is_automatic() || query.is_upkeep);
    state.queries.iter().filter(is_asked_for).filter(|query| !query.is_routine()).take(MAX_QUERIES_PER_NODE)
}

fn list_queries(nodes: &[OwnNode], wall: SystemTime) -> Vec<OwnQuery> {
    let mut queries = Vec::new();
    for (index, node) in nodes.iter().enumerate() {
        let list = |started, query, is_from_earlier_run| OwnQuery { node: index, started, query, is_from_earlier_run };
        queries.extend(node.history.queries.iter().map(|(started, query)| list(*started, Arc::clone(query), true)));
        let Some(state) = &node.state else { continue };
        for query in asked_queries(state) {
            let started = state.wall_clock_at(query.started).unwrap_or(wall);
            queries.extend(state.queries.share(query.id).map(|query| list(started, query, false)));
        }
    }
    queries.sort_by_key(|listed| Reverse(listed.started));
    queries
}

fn add_ids_to_namesakes(nodes: &mut [OwnNode]) {
    let mut counts: HashMap<String, usize> = HashMap::new();
    for node in &*nodes {
        *counts.entry(node.name.to_lowercase()).or_default() += 1;
    }
    for node in nodes.iter_mut().filter(|node| counts[&node.name.to_lowercase()] > 1) {
        node.name = format!("{}-{}", node.name, short_id(&node.peer));
    }
}
