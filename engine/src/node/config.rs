//! The configuration of a node.

use std::time::Duration;

use libp2p::{Multiaddr, identity::Keypair, websocket::tls};

use super::{Counter, Policy, Slept, StatisticsSink, link::PathEnd, transport};
use crate::{
    command::ModeChoice,
    data::SharedData,
    dht::{
        ALPHA, MAX_K, Mode, PROTOCOL, PeerId, RECORD_TTL, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, REPUBLISH,
        SessionInfo, Warning,
    },
};

/// Which records the nodes of a network accept.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RecordRules {
    /// Any record, even one that other programs refuse: demo networks show what differing records do.
    Any,
    /// Those under `/ipns/` and `/pk/` must be valid, and no peer may hold a newer one.
    Signed,
    /// No others than these.
    Ipfs,
}

#[derive(Clone, Debug)]
pub struct Config {
    pub identity: Keypair,
    /// Where it listens: IP addresses, or a memory port of a demo network.
    pub listen: Vec<Multiaddr>,
    /// Peers to connect to at the start.
    pub peers: Vec<Multiaddr>,
    /// The entries of `peers` that are bootstrap peers of a named network. They serve many nodes, so idle connections
    /// to them are not kept open.
    pub network_peers: Vec<Multiaddr>,
    /// Further addresses that are declared external, wherever it listens.
    pub external: Vec<Multiaddr>,
    /// Its certificate for secure WebSocket, and those that it trusts besides the public ones.
    pub tls: Option<tls::Config>,
    pub protocol: String,
    /// Whether it is a server or a client.
    pub mode: ModeChoice,
    pub mdns: bool,
    /// Bucket size and replication factor, 1 to 20.
    pub k: usize,
    /// The most requests that a lookup has in flight, at least 1.
    pub alpha: usize,
    /// Whether lookups take disjoint paths (S/Kademlia).
    pub disjoint_paths: bool,
    /// How long other peers keep a record; kad's default is 48 h.
    pub record_ttl: Duration,
    /// The republish interval of this node's own records; kad's default is 22 h.
    pub republish: Duration,
    /// Where its own records are kept across restarts, if anywhere.
    pub data: Option<SharedData>,
    /// What is to be reported at the start.
    pub warnings: Vec<Warning>,
    /// The most values in its store, and the most keys with providers; both count its own records and those of others.
    pub max_records: usize,
    /// Whether its listening addresses are declared external.
    pub is_reachable: bool,
    /// Which records other peers accept: it sends no others.
    pub records: RecordRules,
    /// The size of its demo network, or 0.
    pub nodes: usize,
    /// The seed of its demo network, if the user gave it.
    pub seed: Option<u64>,
    /// Whether it behaves like a demo node or a normal one.
    pub policy: Policy,
    /// The source of its query numbers.
    pub numbers: Counter,
    /// Where it reports statistics, with or without an observer.
    pub statistics: Option<StatisticsSink>,
    /// The routing table it starts with; none for a node that joins by itself.
    pub table: Option<Vec<(PeerId, Multiaddr)>>,
    /// What it kept while it slept; none if it starts for the first time.
    pub slept: Option<Slept>,
    /// Its end of the demo network's links; without one its bytes have no latency.
    pub link: Option<PathEnd>,
}

/// kad's default limit for values, and for keys with providers.
const MAX_RECORDS: usize = 1_024;

impl Config {
    pub(super) fn is_demo(&self) -> bool {
        self.nodes > 0
    }

    /// Returns the configuration of a server with this identity that does not listen and knows no peers; all else is
    /// kad's default.
    pub fn new(identity: Keypair) -> Self {
        Self {
            identity,
            listen: Vec::new(),
            peers: Vec::new(),
            network_peers: Vec::new(),
            external: Vec::new(),
            tls: None,
            protocol: PROTOCOL.to_owned(),
            mode: ModeChoice::Server,
            mdns: false,
            k: MAX_K,
            alpha: ALPHA,
            disjoint_paths: false,
            record_ttl: RECORD_TTL,
            republish: REPUBLISH,
            data: None,
            warnings: Vec::new(),
            max_records: MAX_RECORDS,
            is_reachable: true,
            records: RecordRules::Signed,
            nodes: 0,
            seed: None,
            policy: Policy::PLAIN,
            numbers: Counter::default(),
            statistics: None,
            table: None,
            slept: None,
            link: None,
        }
    }

    /// Returns whether the node can neither reach another process nor be reached from there: it knows only memory ports, and
    /// so it has no other transport.
    pub(crate) fn stays_inside(&self) -> bool {
        let mut others = self.peers.iter().chain(&self.external);
        transport::is_memory_alone(&self.listen) && others.all(transport::is_memory) && !self.mdns
    }

    /// Returns how often records held for other peers are replicated.
    pub(super) fn replicate(&self) -> Duration {
        self.republish.min(REPLICATION_INTERVAL)
    }

    /// Returns how often this node's provider records are sent again.
    pub(super) fn reprovide(&self) -> Duration {
        self.republish.min(REPROVIDE_INTERVAL)
    }

    /// Returns the session that the node will report at its start.
    pub fn session(&self) -> SessionInfo {
        SessionInfo {
            peer: self.identity.public().to_peer_id(),
            protocol: self.protocol.clone(),
            k: self.k,
            alpha: self.alpha,
            mode: if self.mode == ModeChoice::Server { Mode::Server } else { Mode::Client },
            nodes: self.nodes,
            mdns: self.mdns,
            disjoint_paths: self.disjoint_paths,
            record_ttl: self.record_ttl,
            republish: self.republish,
            program: None,
            seed: self.seed,
            up: None,
            started: None,
        }
    }
}
