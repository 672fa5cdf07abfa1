//! Direct queries to one peer, without kad: a ping, what it knows of a key, or its routing table. Each runs in its own
//! task with its own client, and its results are reported as the node's events are.

pub(super) mod client;
pub(super) mod lending;
pub(super) mod reading;
mod requester;
pub(super) mod wire;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use libp2p::identity::Keypair;
use tokio::{sync::mpsc, task::JoinSet};

use super::{Node, discovery::MAX_ADDRESSES, queries::StoredValue, reached::OpenLink, statistics::Statistic};
use crate::{
    command::{DialTarget, DirectQuery},
    dht::{
        Answer, CONNECTION_LIMIT, Detail, Direction, Event, Failure, Multiaddr, PeerId, QueryId, StoreCheck, tail,
        verdict::Code, without_peer,
    },
};
use client::{Setup, Target};
use requester::empty_report;

pub(super) use requester::Requester;

/// The most direct queries at a time.
const MAX_DIRECT_QUERIES: usize = 32;
/// Peers whose addresses from earlier queries are kept.
const MAX_FOUND: usize = 1_000;
/// The most stored values that are checked at a time, each at up to k peers. Further ones stay unconfirmed.
const MAX_CHECKS: usize = 8;

/// The direct queries in flight.
pub(super) struct DirectQueries {
    /// They end with the node.
    pub(super) tasks: JoinSet<()>,
    /// The commands in flight, each with the addresses of its peer.
    by_command: HashMap<u64, Vec<Multiaddr>>,
    /// Queries whose stored values are being checked.
    checks: HashSet<QueryId>,
    /// Where the peers that answered were reached, so that an address needs to be typed only once.
    found: HashMap<PeerId, Vec<Multiaddr>>,
    pub(super) reports: mpsc::UnboundedSender<Event>,
    pub(super) events: mpsc::UnboundedReceiver<Event>,
}

impl Default for DirectQueries {
    fn default() -> Self {
        let (reports, events) = mpsc::unbounded_channel();
        let (by_command, checks, found) = Default::default();
        Self { tasks: JoinSet::new(), by_command, checks, found, reports, events }
    }
}

impl DirectQueries {
    /// Runs a task, and reports its result.
    pub(super) fn spawn(&mut self, task: impl Future<Output = Event> + Send + 'static) {
        let reports = self.reports.clone();
        self.tasks.spawn(async move { _ = reports.send(task.await) }); // the node may have ended
    }
}

impl Node {
    /// Queries a peer directly.
    pub(super) fn ask(&mut self, n: u64, query: DirectQuery, target: DialTarget) {
        let peer = target.peer();
        let addresses = match target {
            DialTarget::Address(address) => vec![address],
            DialTarget::Peer(peer) => self.addresses_of(peer),
        };
        let target = Target { peer, addresses };
        if let Some(answer) = self.refusal_to_ask(&target) {
            let report = answer.failure.clone().and_then(|why| empty_report(&query, peer, Duration::ZERO, why));
            if let Some(event) = report {
                self.say(event);
            }
            return self.done(n, answer);
        }
        self.direct_queries.by_command.insert(n, target.addresses.clone());
        let requester = self.requester(target);
        self.direct_queries
            .spawn(async move { Event::CommandFinished { n, answer: requester.carry_out(query).await } });
    }

    /// Asks the unconfirmed peers what they hold of a value that a query stored. All results are reported at once.
    /// Returns the peers that are asked.
    pub(super) fn check(&mut self, query: QueryId, stored: StoredValue) -> Vec<PeerId> {
        let StoredValue { key, value, unconfirmed, .. } = stored;
        if unconfirmed.is_empty() || self.direct_queries.checks.len() >= MAX_CHECKS {
            return Vec::new();
        }
        let requesters: Vec<_> = unconfirmed.iter().map(|&peer| (peer, self.requester_of(peer, &[]))).collect();
        self.direct_queries.checks.insert(query);
        self.direct_queries.spawn(async move {
            let each =
                requesters.iter().map(|(peer, requester)| async { (*peer, requester.check_value(&key, &value).await) });
            let mut held = futures::future::join_all(each).await;
            held.sort_by_key(|(_, held)| StoreCheck::ALL.iter().position(|one| one == held));
            Event::StoreChecked { query, held }
        });
        unconfirmed
    }

    /// Returns a client for one peer, with its own identity.
    fn requester(&self, target: Target) -> Requester {
        Requester { setup: self.setup(), target, reports: self.direct_queries.reports.clone() }
    }

    /// Returns a client for a peer at its known addresses, or else where a lookup found it.
    pub(super) fn requester_of(&mut self, peer: PeerId, found: &[Multiaddr]) -> Requester {
        let mut addresses = self.addresses_of(peer);
        if addresses.is_empty() {
            addresses.extend_from_slice(found);
        }
        self.requester(Target { peer: Some(peer), addresses })
    }

    /// Returns the settings of clients with a new identity.
    pub(super) fn setup(&self) -> Setup {
        let identity = Keypair::generate_ed25519();
        self.statistic(|| Statistic::Asks(identity.public().to_peer_id()));
        Setup {
            identity,
            listen: self.config.listen.clone(),
            link: self.config.link.clone(),
            tls: self.config.tls.clone(),
            protocol: self.config.protocol.clone(),
            lender: self.loans.lender.clone(),
            transport: Arc::default(),
        }
    }

    /// Returns why a peer cannot be queried, if so.
    fn refusal_to_ask(&self, target: &Target) -> Option<Answer> {
        if target.peer == Some(self.me) {
            let text = "the target is this node itself. For its state, run `export FILE`";
            return Some(Answer { failure: Some(Failure::Ourselves), ..Answer::failed(text) });
        }
        if let Some(peer) = target.peer.filter(|_| target.addresses.is_empty()) {
            let (is_connected, peer) = (self.swarm.is_connected(&peer), tail(&peer));
            let text = if is_connected {
                format!("cannot query {peer} directly: it dialed this node, and none of its addresses is known")
            } else {
                format!("{peer} has no known address: give one, e.g. /ip4/10.0.0.1/tcp/4001/p2p/ID")
            };
            return Some(Answer { failure: Some(Failure::NoAddress), ..Answer::failed(text) });
        }
        (self.direct_queries.by_command.len() >= MAX_DIRECT_QUERIES).then(|| {
            Answer::failed(format!("{MAX_DIRECT_QUERIES} direct queries are already running: wait until some finish"))
        })
    }

    /// Handles an event of a direct query.
    pub(super) fn on_report(&mut self, mut event: Event) {
        while self.direct_queries.tasks.try_join_next().is_some() {} // removes finished tasks
        let crawled = self.note_crawl(&event);
        match &mut event {
            Event::Copies { query, .. } => _ = self.copies.asked.remove(query),
            Event::StoreChecked { query, .. } => _ = self.direct_queries.checks.remove(query),
            Event::CommandFinished { n, answer } => {
                match (self.direct_queries.by_command.remove(n), &answer.detail, &answer.failure) {
                    (Some(addresses), Some(Detail::Responded(peer) | Detail::TableRead(peer)), _) => {
                        if self.direct_queries.found.len() >= MAX_FOUND {
                            self.direct_queries.found.clear();
                        }
                        self.direct_queries.found.insert(*peer, addresses);
                    }
                    (_, Some(Detail::NotReached(Some(peer))), Some(failure)) => {
                        let link = self.reached.get(peer).map(|reached| reached.link(failure));
                        *answer = not_reached(Some(*peer), failure.clone(), link);
                    }
                    _ => {}
                }
            }
            _ => {}
        }
        self.say(event);
        if let Some((n, answer)) = crawled {
            self.done(n, answer);
        }
    }

    /// Ends all direct queries, because no observer is left. Returns their commands.
    pub(super) fn end_direct_queries(&mut self) -> Vec<u64> {
        let crawl = self.leave_crawl();
        self.leave_copies();
        let direct_queries = std::mem::take(&mut self.direct_queries); // dropping it ends its tasks
        for query in direct_queries.checks {
            self.say(Event::StoreChecked { query, held: Vec::new() });
        }
        direct_queries.by_command.into_keys().chain(crawl).collect()
    }

    /// Returns where a peer may be: the address where it was reached, what kad, identify and mDNS know, and where
    /// direct queries found it.
    pub(super) fn addresses_of(&mut self, peer: PeerId) -> Vec<Multiaddr> {
        let known = self.swarm.behaviour_mut().known_addresses(peer);
        let found = self.direct_queries.found.get(&peer).cloned();
        let reached = self.reached.get(&peer).filter(|reached| reached.direction == Direction::Out);
        let mut all: Vec<Multiaddr> = reached.map(|reached| reached.address.clone()).into_iter().collect();
        all.extend(known);
        all.extend(self.listening_at.get(&peer).cloned().unwrap_or_default());
        all.extend(self.announced_at(&peer));
        all.extend(found.unwrap_or_default());
        all.extend(self.crawled_at(&peer));
        let mut seen = HashSet::new();
        all.retain(|address| seen.insert(without_peer(address.clone())));
        all.truncate(MAX_ADDRESSES);
        all
    }
}

/// Returns the answer of a direct query whose peer could not be reached.
fn not_reached(peer: Option<PeerId>, why: Failure, link: Option<OpenLink>) -> Answer {
    let text = if let (Some(peer), Some(OpenLink::Silent)) = (peer, link) {
        format!("{} is connected, but does not respond, and a new connection failed: {why}", tail(&peer))
    } else {
        let who = peer.map(|peer| format!(" to {}", tail(&peer))).unwrap_or_default();
        let but = match link {
            Some(OpenLink::Incoming) => {
                ". The peer dialed this node and is still connected, but this node cannot dial it"
            }
            Some(OpenLink::Outgoing) => ". The existing connection still works",
            None if why == Failure::ClosedThere => CONNECTION_LIMIT,
            Some(OpenLink::Silent) | None => "",
        };
        format!("could not connect{who}: {why}{but}")
    };
    let code = if matches!(why, Failure::OpenFiles(_)) { Code::OpenFiles } else { Code::NoAnswer };
    Answer { failure: Some(why), detail: Some(Detail::NotReached(peer)), ..Answer::new(code, text) }
}
