//! Direct queries, which bypass kad to ping one peer, ask it about a key, or read its routing table.
//!
//! Each query runs in a task of its own with a separate client. Results are emitted as events of the node.

pub(super) mod client;
pub(super) mod lending;
mod requester;
pub(super) mod table_reader;
pub(super) mod wire;

use std::{
    collections::{HashMap, HashSet},
    sync::Arc,
    time::Duration,
};

use libp2p::identity::Keypair;
use tokio::{sync::mpsc, task::JoinSet};

use super::{
    Node, connected_peer::ConnectionStatus, discovery::MAX_REPORTED_ADDRESSES, queries::StoredValue,
    statistics::Statistic,
};
use crate::{
    command::{DialTarget, DirectQuery},
    dht::{
        CONNECTION_LIMIT_HINT, CommandReply, Direction, Event, Failure, Multiaddr, PeerId, QueryId, ReplyDetail,
        StoreCheck, short_id, strip_peer_id, verdict::OutcomeCode,
    },
};
use client::{ClientConfig, QueryTarget};
use requester::failure_report;

pub(super) use requester::Requester;

/// The maximum number of concurrent direct queries.
const MAX_DIRECT_QUERIES: usize = 32;
/// The maximum number of peers whose addresses are cached from earlier queries.
const MAX_CACHED_PEERS: usize = 1_000;
/// The maximum number of stored values that are checked concurrently, each at up to k peers. Any further values
/// remain unconfirmed.
const MAX_STORE_CHECKS: usize = 8;

/// The direct queries in flight.
pub(super) struct DirectQueries {
    /// Dropping the node aborts these tasks.
    pub(super) tasks: JoinSet<()>,
    /// The addresses that each running command dials, by command ID.
    commands: HashMap<u64, Vec<Multiaddr>>,
    /// The queries whose stored values are being checked.
    store_checks: HashSet<QueryId>,
    /// The addresses of peers that have responded, so that the user only has to type an address once.
    address_cache: HashMap<PeerId, Vec<Multiaddr>>,
    pub(super) event_tx: mpsc::UnboundedSender<Event>,
    pub(super) event_rx: mpsc::UnboundedReceiver<Event>,
}

impl Default for DirectQueries {
    fn default() -> Self {
        let (event_tx, events) = mpsc::unbounded_channel();
        Self {
            tasks: JoinSet::new(),
            commands: HashMap::new(),
            store_checks: HashSet::new(),
            address_cache: HashMap::new(),
            event_tx,
            event_rx: events,
        }
    }
}

impl DirectQueries {
    /// Spawns a task, and sends the event that it returns to the node.
    pub(super) fn spawn(&mut self, task: impl Future<Output = Event> + Send + 'static) {
        let event_tx = self.event_tx.clone();
        self.tasks.spawn(async move {
            // Sending fails only if the node has shut down.
            let _ = event_tx.send(task.await);
        });
    }

    fn cache_addresses(&mut self, peer: PeerId, addresses: Vec<Multiaddr>) {
        if self.address_cache.len() >= MAX_CACHED_PEERS {
            self.address_cache.clear();
        }
        self.address_cache.insert(peer, addresses);
    }
}

impl Node {
    /// Starts a direct query to one peer.
    pub(super) fn start_direct_query(&mut self, command_id: u64, query: DirectQuery, target: DialTarget) {
        let peer = target.peer();
        let addresses = match target {
            DialTarget::Address(address) => vec![address],
            DialTarget::Peer(peer) => self.peer_addresses(peer),
        };
        let target = QueryTarget { peer, addresses };

        if let Some(answer) = self.direct_query_refusal(&target) {
            if let Some(failure) = answer.failure.clone()
                && let Some(event) = failure_report(&query, peer, Duration::ZERO, failure)
            {
                self.emit(event);
            }
            self.finish_command(command_id, answer);
            return;
        }

        self.direct_queries.commands.insert(command_id, target.addresses.clone());
        let requester = self.new_requester(target);
        self.direct_queries.spawn(async move {
            let answer = requester.run(query).await;
            Event::CommandFinished { command_id, answer }
        });
    }

    /// Checks whether the peers that did not confirm a stored value hold it, and returns the peers being checked.
    ///
    /// All results are reported together, in a single event.
    pub(super) fn start_store_check(&mut self, query: QueryId, stored: StoredValue) -> Vec<PeerId> {
        let StoredValue { key, value, unconfirmed, .. } = stored;
        if unconfirmed.is_empty() || self.direct_queries.store_checks.len() >= MAX_STORE_CHECKS {
            return Vec::new();
        }

        let requesters: Vec<_> = unconfirmed.iter().map(|&peer| (peer, self.requester_for(peer, &[]))).collect();
        self.direct_queries.store_checks.insert(query);
        self.direct_queries.spawn(async move {
            let checks =
                requesters.iter().map(|(peer, requester)| async { (*peer, requester.check_value(&key, &value).await) });
            let mut held = futures::future::join_all(checks).await;
            held.sort_by_key(|(_, result)| StoreCheck::ALL.iter().position(|variant| variant == result));
            Event::StoreChecked { query, checks: held }
        });
        unconfirmed
    }

    fn new_requester(&self, target: QueryTarget) -> Requester {
        Requester { setup: self.new_client_config(), target, event_tx: self.direct_queries.event_tx.clone() }
    }

    /// Returns a requester that dials the known addresses of `peer`, or `fallback_addresses` if there are none.
    pub(super) fn requester_for(&mut self, peer: PeerId, fallback_addresses: &[Multiaddr]) -> Requester {
        let mut addresses = self.peer_addresses(peer);
        if addresses.is_empty() {
            addresses.extend_from_slice(fallback_addresses);
        }
        self.new_requester(QueryTarget { peer: Some(peer), addresses })
    }

    /// Returns client settings with a newly generated identity.
    pub(super) fn new_client_config(&self) -> ClientConfig {
        let identity = Keypair::generate_ed25519();
        self.report_statistic(|| Statistic::DirectClientId(identity.public().to_peer_id()));
        ClientConfig {
            identity,
            listen_addresses: self.config.listen.clone(),
            link: self.config.link.clone(),
            tls: self.config.tls.clone(),
            protocol: self.config.protocol.clone(),
            lender: self.loans.lender.clone(),
            transport: Arc::default(),
        }
    }

    /// Returns the error for the user if `target` cannot be queried right now.
    fn direct_query_refusal(&self, target: &QueryTarget) -> Option<CommandReply> {
        if target.peer == Some(self.local_peer_id) {
            let text = "the target is this node itself. For its state, run `export FILE`";
            return Some(CommandReply { failure: Some(Failure::Ourselves), ..CommandReply::failed(text) });
        }

        if target.addresses.is_empty()
            && let Some(peer) = target.peer
        {
            let short_id = short_id(&peer);
            let text = if self.swarm.is_connected(&peer) {
                format!("cannot query {short_id} directly: it dialed this node, and none of its addresses is known")
            } else {
                format!("{short_id} has no known address: give one, e.g. /ip4/10.0.0.1/tcp/4001/p2p/ID")
            };
            return Some(CommandReply { failure: Some(Failure::NoAddress), ..CommandReply::failed(text) });
        }

        if self.direct_queries.commands.len() >= MAX_DIRECT_QUERIES {
            let text = format!("{MAX_DIRECT_QUERIES} direct queries are already running: wait until some finish");
            return Some(CommandReply::failed(text));
        }
        None
    }

    /// Handles an event from the task of a direct query or a crawl.
    pub(super) fn on_direct_query_event(&mut self, mut event: Event) {
        // Reap the tasks that have finished.
        while self.direct_queries.tasks.try_join_next().is_some() {}

        let finished_crawl = self.on_crawl_event(&event);
        match &mut event {
            Event::Copies { query, .. } => {
                self.copy_checks.pending_rounds.remove(query);
            }
            Event::StoreChecked { query, .. } => {
                self.direct_queries.store_checks.remove(query);
            }
            Event::CommandFinished { command_id, answer } => self.on_direct_query_finished(*command_id, answer),
            _ => {}
        }

        self.emit(event);
        if let Some((command_id, answer)) = finished_crawl {
            self.finish_command(command_id, answer);
        }
    }

    /// Caches the addresses of a peer that responded. If the peer was unreachable, adds to `answer` what the node
    /// knows about its own connection to that peer.
    fn on_direct_query_finished(&mut self, command_id: u64, answer: &mut CommandReply) {
        let addresses = self.direct_queries.commands.remove(&command_id);
        match (addresses, &answer.detail, &answer.failure) {
            (Some(addresses), Some(ReplyDetail::Responded(peer) | ReplyDetail::TableRead(peer)), _) => {
                self.direct_queries.cache_addresses(*peer, addresses);
            }
            (_, Some(ReplyDetail::Unreachable(Some(peer))), Some(failure)) => {
                let link = self.connected_peers.get(peer).map(|reached| reached.connection_status(failure));
                *answer = unreachable_answer(Some(*peer), failure.clone(), link);
            }
            _ => {}
        }
    }

    /// Aborts all direct queries after the last observer has left, and returns the IDs of their commands.
    pub(super) fn abort_direct_queries(&mut self) -> Vec<u64> {
        let crawl_command = self.abort_crawl();
        self.cancel_copy_rounds();

        // Dropping the old value aborts its tasks.
        let direct_queries = std::mem::take(&mut self.direct_queries);
        for query in direct_queries.store_checks {
            self.emit(Event::StoreChecked { query, checks: Vec::new() });
        }
        direct_queries.commands.into_keys().chain(crawl_command).collect()
    }

    /// Returns the known addresses of `peer`, without duplicates.
    ///
    /// The address at which it was dialed comes first, followed by those from kad, identify, mDNS, earlier direct
    /// queries and the last crawl.
    pub(super) fn peer_addresses(&mut self, peer: PeerId) -> Vec<Multiaddr> {
        let mut addresses = Vec::new();
        if let Some(reached) = self.connected_peers.get(&peer)
            && reached.direction == Direction::Out
        {
            addresses.push(reached.address.clone());
        }
        addresses.extend(self.swarm.behaviour_mut().known_addresses(peer));
        addresses.extend(self.address_cache.get(&peer).cloned().unwrap_or_default());
        addresses.extend(self.announced_addresses(&peer));
        addresses.extend(self.direct_queries.address_cache.get(&peer).cloned().unwrap_or_default());
        addresses.extend(self.crawled_address(&peer));

        let mut seen = HashSet::new();
        addresses.retain(|address| seen.insert(strip_peer_id(address.clone())));
        addresses.truncate(MAX_REPORTED_ADDRESSES);
        addresses
    }
}

/// Returns the result of a direct query that could not connect. `link` is the node's own connection to the peer.
fn unreachable_answer(peer: Option<PeerId>, failure: Failure, link: Option<ConnectionStatus>) -> CommandReply {
    let text = if let (Some(peer), Some(ConnectionStatus::Silent)) = (peer, link) {
        format!("{} is connected, but does not respond, and a new connection failed: {failure}", short_id(&peer))
    } else {
        let destination = peer.map(|peer| format!(" to {}", short_id(&peer))).unwrap_or_default();
        let hint = match link {
            Some(ConnectionStatus::Incoming) => {
                ". The peer dialed this node and is still connected, but this node cannot dial it"
            }
            Some(ConnectionStatus::Outgoing) => ". The existing connection still works",
            None if failure == Failure::ClosedThere => CONNECTION_LIMIT_HINT,
            Some(ConnectionStatus::Silent) | None => "",
        };
        format!("could not connect{destination}: {failure}{hint}")
    };

    let code = if matches!(failure, Failure::OpenFiles(_)) { OutcomeCode::OpenFiles } else { OutcomeCode::NoResponse };
    CommandReply {
        failure: Some(failure),
        detail: Some(ReplyDetail::Unreachable(peer)),
        ..CommandReply::new(code, text)
    }
}
