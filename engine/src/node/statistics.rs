//! The statistics that a demo node reports to its network: a few counters, and the keys that it stores.
//!
//! A node without an observer reports nothing else.

use std::{fmt, sync::Arc};

use libp2p::kad::QueryId;

use crate::{
    dht::{Failure, Key, Mode, Multiaddr, NodeEvent, PeerId},
    event::RecordKind,
};

/// A change in a node's state that the demo network keeps track of.
#[derive(Clone, PartialEq, Debug)]
pub enum Statistic {
    /// The node has loaded its initial routing table, or is listening and has started to join.
    Ready,
    /// A bootstrap has ended.
    Joined,
    /// The node's mode has changed. A node is a server until it reports otherwise.
    Mode(Mode),
    /// The number of connected peers.
    Connections(usize),
    /// The number of entries in the routing table.
    Table(usize),
    /// The node has received a request.
    RequestReceived,
    /// An external peer has connected. Peers on the in-process memory transport are not reported.
    PeerConnected { peer: PeerId, address: Multiaddr },
    /// An external peer has identified itself.
    Identified {
        peer: PeerId,
        agent: String,
        /// The first listen address that the peer has reported.
        address: Option<Multiaddr>,
        /// Whether the peer serves this network's protocol.
        is_server: bool,
    },
    /// An external peer has disconnected.
    PeerDisconnected(PeerId),
    /// The node uses this peer ID for a direct request, so the ID must not be mistaken for a guest.
    DirectClientId(PeerId),
    /// A peer could not be reached.
    DialFailed { peer: PeerId, failure: Failure },
    /// A query is about to send a value or a provider record to a peer.
    Sending { query: QueryId, is_typed: bool, kind: RecordKind, key: Key, to: PeerId },
    /// The store has added, removed or rejected a record.
    Store(NodeEvent),
}

/// A callback that receives a node's statistics.
#[derive(Clone)]
pub struct StatisticsSink(Arc<dyn Fn(Statistic) + Send + Sync>);

impl StatisticsSink {
    /// Creates a sink from a callback, which must not block.
    pub fn new(callback: impl Fn(Statistic) + Send + Sync + 'static) -> Self {
        Self(Arc::new(callback))
    }

    pub(super) fn send(&self, statistic: Statistic) {
        (self.0)(statistic);
    }
}

impl fmt::Debug for StatisticsSink {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str("StatisticsSink")
    }
}
