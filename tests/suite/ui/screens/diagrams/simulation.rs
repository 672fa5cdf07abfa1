//! A lookup in a simulated network, whose peers always respond in the same way.

use std::collections::VecDeque;

use kadscope_engine::{
    state::{Lookup, Query},
    testing::{outbound_rpc, query_started},
};

use super::*;
use kadscope_engine::event::{CommandId, NodeIndex};

pub(crate) const NODE_COUNT: u16 = 200;
/// The ID of the simulated query.
pub(crate) const QUERY: QueryId = QueryId(1);

pub(crate) struct Simulation {
    pub(crate) world: World,
    pub(crate) key: Key,
    /// The time of the latest event.
    pub(crate) seconds: f64,
    /// Whether the node with a number fails to respond.
    pub(crate) is_dead: fn(u16) -> bool,
    /// Whether the node with a number is left out of all responses.
    pub(crate) is_hidden: Box<dyn Fn(u16) -> bool>,
}

impl Simulation {
    /// Starts a query in a demo network.
    pub(crate) fn new(kind: Kind, key: &str) -> Self {
        Self::start(demo_network(NODE_COUNT), kind, Key::new(key), 20)
    }

    /// Starts a query while queries are paused.
    pub(crate) fn paused(kind: Kind, key: &str) -> Self {
        let mut world = demo_network(NODE_COUNT);
        world.apply(69.0, Event::Paused);
        Self::start(world, kind, Key::new(key), 20)
    }

    /// Creates a simulation whose query has not started yet.
    pub(crate) fn idle(mut world: World) -> Self {
        let seconds = 70.0;
        world.now = timestamp(seconds);
        Self { world, key: Key::new(""), seconds, is_dead: |_| false, is_hidden: Box::new(|_| false) }
    }

    pub(crate) fn start(world: World, kind: Kind, key: Key, initial_peers: u16) -> Self {
        let mut simulation = Self::idle(world);
        simulation.start_query(kind, key, initial_peers);
        simulation
    }

    /// Starts the query. Its lookup begins with the peers 1 to `initial_peers`.
    pub(crate) fn start_query(&mut self, kind: Kind, key: Key, initial_peers: u16) {
        let known = (1..=initial_peers).map(id).collect();
        let started = query_started(QUERY, kind, key.clone(), known);
        self.world.report_query(1, key.clone());
        self.world
            .apply(self.seconds, Event::Command { command_id: CommandId(1), line: format!("{} {key}", kind.word()) });
        self.world.apply(self.seconds, started);
        self.key = key;
    }

    pub(crate) fn query(&self) -> &Query {
        self.world.state.queries.get(QUERY).expect("the query should have started")
    }

    pub(crate) fn closest_peers(&self) -> Vec<PeerId> {
        lookup(&self.world).closest_responders().map(|peer| peer.id).collect()
    }

    pub(crate) fn next_peers(&self) -> Vec<PeerId> {
        lookup(&self.world).next_peers(timestamp(self.seconds))
    }

    pub(crate) fn wait(&mut self, seconds: f64) {
        self.seconds += seconds;
        self.world.now = timestamp(self.seconds);
    }

    /// Reports one phase of a request.
    pub(crate) fn report(&mut self, kind: RpcKind, peer: PeerId, phase: Phase) {
        let rpc = Rpc {
            key: Some(self.key.clone()),
            late: self.query().finished.is_some(),
            ..outbound_rpc(Some(QUERY), kind, peer, phase)
        };
        self.world.apply(self.seconds, NodeEvent::Rpc(rpc));
    }

    /// Lets a peer fail, or return the 20 closest of the peers that it knows.
    pub(crate) fn respond(&mut self, peer: PeerId) {
        let number = number_of(&peer);
        self.wait(0.002 + f64::from(number % 7) * 0.000_7);
        if (self.is_dead)(number) {
            self.report(RpcKind::FindNode, peer, Phase::Failed { failure: Failure::Closed });
            return;
        }

        let target = self.key.position();
        let is_known = |other: &u16| *other != number && (other * 31 + number * 17).is_multiple_of(6);
        let mut known: Vec<u16> = (1..NODE_COUNT).filter(is_known).collect();
        known.sort_by_cached_key(|other| {
            self.world.demo.nodes[NodeIndex(usize::from(*other))].position.distance(&target)
        });
        let closer = known.into_iter().take(20).filter(|other| !(self.is_hidden)(*other)).map(id).collect();
        self.report(RpcKind::FindNode, peer, answered(closer));
    }

    /// Runs the lookup until it has no open requests, or until `max_responses` peers have responded or failed.
    pub(crate) fn run(&mut self, max_responses: usize) {
        let mut open = VecDeque::new();
        for _ in 0..max_responses {
            for peer in self.next_peers() {
                self.report(RpcKind::FindNode, peer, ASKED);
                open.push_back(peer);
            }
            let Some(peer) = open.pop_front() else { break };
            self.respond(peer);
        }
    }

    pub(crate) fn run_to_end(&mut self) {
        self.run(usize::MAX);
    }

    /// Makes one step of a paused query: a round of requests, the stores of a put, or the end.
    pub(crate) fn step(&mut self) {
        let mut recipients = self.next_peers();
        if !recipients.is_empty() {
            for peer in &recipients {
                self.report(RpcKind::FindNode, *peer, ASKED);
            }
            for peer in &recipients {
                self.respond(*peer);
            }
        } else if self.query().kind.stores() && self.query().store_requests == 0 {
            recipients = self.closest_peers();
            self.store(&recipients, None);
        } else {
            self.finish();
        }
        let step = self.world.state.paused.expect("queries should be paused") + 1;
        self.world.apply(self.seconds, Event::Stepped { step, queried_peers: recipients });
    }

    /// Sends the value to peers. All acknowledge it, except for `failing`.
    pub(crate) fn store(&mut self, peers: &[PeerId], failing: Option<PeerId>) {
        for peer in peers {
            self.report(RpcKind::PutValue, *peer, ASKED);
        }
        self.wait(0.004);
        for peer in peers {
            let phase =
                if failing == Some(*peer) { Phase::Failed { failure: Failure::Reset } } else { answered(Vec::new()) };
            self.report(RpcKind::PutValue, *peer, phase);
        }
    }

    pub(crate) fn finish(&mut self) {
        self.wait(0.001);
        let Query { requests: asked, responses: answered, failures: failed, .. } = *self.query();
        let finished = NodeEvent::QueryFinished { query: QUERY, asked, answered, failed, outcome: Outcome::default() };
        self.world.apply(self.seconds, finished);
        self.world.now = timestamp(self.seconds + 20.0);
    }

    /// Returns the world with the page of the query open.
    pub(crate) fn into_page(self) -> World {
        self.world.with_page(Page::Query(QUERY))
    }
}

/// Returns the current lookup of the simulated query.
pub(crate) fn lookup(world: &World) -> &Lookup {
    world.state.queries.get(QUERY).and_then(Query::lookup).expect("the query should have started")
}

pub(crate) fn number_of(peer: &PeerId) -> u16 {
    (0..NODE_COUNT).find(|number| id(*number) == *peer).expect("the peer should be a simulated node")
}
