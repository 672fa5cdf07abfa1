//! What any Kademlia node does, whichever program it is part of: the events, from whose types serde derives the lines.
//! A line has the fields of its event in the order of their definition. Fields that older recordings lack need a default.

use std::time::Duration;

use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize};

use super::{
    Bucket, Cause, EarlierChange, Failure, Key, Kind, Mode, Obstacle, Outcome, QueryCall, QueryId, QueryReturn,
    RemovalReason, Requests, RoutingChange, Rpc, SessionInfo, StoredProvider, StoredRecord,
    field::{self, is_default, known, millis, seconds},
};

/// Microseconds since the session's start. The caller keeps the time, so replays and tests have their own.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Returns the time since an earlier moment, or zero if it is not earlier.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// Returns the moment this long before, or the start if that is later.
    #[must_use]
    pub fn before(self, by: Duration) -> Self {
        Self(self.0.saturating_sub(Self::from(by).0))
    }

    /// Returns the time since the last full second.
    #[must_use]
    pub fn subsecond(self) -> Duration {
        Duration::from_micros(self.0 % 1_000_000)
    }

    #[must_use]
    pub fn after(self, by: Duration) -> Self {
        Self(self.0.saturating_add(Self::from(by).0))
    }
}

impl From<Duration> for Timestamp {
    fn from(since_start: Duration) -> Self {
        Self(u64::try_from(since_start.as_micros()).unwrap_or(u64::MAX))
    }
}

crate::enum_with_words! {
    /// How this node learned of a peer, the most informative way first.
    pub enum Via(code, word) as "a way to discover peers" {
        Mdns = "mdns" => "mDNS",
        /// It runs in the same process.
        SameProcess = "practice" => "practice",
        /// The program was given its address.
        Dial = "dial" => "dial",
        /// Another peer returned it, or kad added it to the routing table.
        Kad = "kad" => "kad",
        /// It identified itself when it connected, as every peer does.
        Identify = "identify" => "identify",
    }
}

crate::enum_with_words! {
    /// The direction of a connection or a message.
    pub enum Direction(word) as "a direction" {
        /// From the remote peer to this node.
        In = "in",
        /// From this node to the remote peer.
        Out = "out",
    }
}

/// Something that happened at a node.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeEvent {
    /// The node started.
    Session(SessionInfo),
    Listening {
        #[serde(with = "field")]
        address: Multiaddr,
    },
    NotListening {
        #[serde(with = "field")]
        address: Multiaddr,
    },
    ModeChanged {
        mode: Mode,
    },
    /// This node learned of a peer, or learned of it in another way.
    PeerDiscovered {
        #[serde(with = "field")]
        peer: PeerId,
        via: Via,
        /// Addresses that can be dialed.
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    Connected {
        #[serde(with = "field")]
        peer: PeerId,
        /// Whether the remote peer or this node dialed.
        direction: Direction,
        /// The remote address.
        #[serde(with = "field")]
        address: Multiaddr,
    },
    /// The last connection to a peer closed.
    Disconnected {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    /// A dial failed. The peer counts as unreachable until it is heard of again.
    DialFailed {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    Identified {
        #[serde(with = "field")]
        peer: PeerId,
        /// The program and its version, as reported by the peer.
        agent: String,
        #[serde(default)]
        protocols: Vec<String>,
        /// Its listen addresses, as reported by the peer.
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    Rtt {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(rename = "ms", with = "millis")]
        rtt: Duration,
    },
    /// A connected peer did not respond to a ping in time.
    PingFailed {
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// The whole routing table.
    RoutingTable {
        /// Buckets that are not empty, by common prefix length.
        #[serde(default)]
        buckets: Vec<Bucket>,
    },
    RoutingChanged(Box<RoutingChange>),
    QueryStarted {
        query: QueryId,
        kind: Kind,
        /// The bytes of the key or peer ID that is looked up.
        key: Key,
        #[serde(flatten)]
        cause: Cause,
        /// The closest peers in this node's routing table, closest first: at most k.
        #[serde(default, with = "field")]
        known: Vec<PeerId>,
    },
    /// A Kademlia message was sent or received, or failed.
    Rpc(Rpc),
    /// A peer, or this node's store, has a value.
    RecordFound {
        query: QueryId,
        /// `None` is this node's store.
        #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
        peer: Option<PeerId>,
        #[serde(with = "field")]
        value: Vec<u8>,
    },
    /// A peer returned a provider.
    ProviderFound {
        query: QueryId,
        /// May be this node.
        #[serde(with = "field")]
        peer: PeerId,
    },
    QueryFinished {
        query: QueryId,
        /// The number of requests, as counted by kad.
        asked: u32,
        /// The number of responses, as counted by kad.
        answered: u32,
        /// The number of failures, as counted by kad.
        failed: u32,
        #[serde(flatten)]
        outcome: Outcome,
    },
    /// This node's store has a value.
    RecordStored(Box<StoredRecord>),
    /// A value left this node's store.
    RecordExpired {
        key: Key,
        /// Older recordings lack it.
        #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
        why: Option<RemovalReason>,
    },
    /// This node's store refused a value.
    RecordRefused {
        key: Key,
        /// The sender.
        #[serde(with = "field")]
        from: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    /// This node's store has a provider record.
    ProviderAdded(Box<StoredProvider>),
    /// A provider record left this node's store.
    ProviderExpired {
        key: Key,
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
        why: Option<RemovalReason>,
    },
    /// This node's store refused a provider record.
    ProviderRefused {
        key: Key,
        /// The provider, which is also the sender.
        #[serde(with = "field")]
        from: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    /// The requests that the node has sent and received so far. Times say how long ago each arrived.
    Requests(Box<Requests<Duration>>),
    /// The addresses at which other machines reach this node, as far as the program has confirmed them.
    ExternalAddresses {
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    /// A connected peer serves this node's DHT.
    Serving {
        #[serde(with = "field")]
        peer: PeerId,
        /// Why it is not in the routing table, if kad says so.
        #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
        obstacle: Option<Obstacle>,
    },
    QueryCalled(Box<QueryCall>),
    /// Comes before the end of the query.
    QueryReturned(Box<QueryReturn>),
    /// The last changes of the routing table before a snapshot, oldest first.
    EarlierChanges {
        #[serde(default)]
        changes: Vec<EarlierChange>,
    },
    /// The store has more than the records in a snapshot.
    StoreUnread {
        /// How many values there are beside them, at least.
        #[serde(default, skip_serializing_if = "is_default")]
        more: usize,
        /// Whether the store was not read at all, because the program has not allowed it.
        #[serde(default, skip_serializing_if = "is_default")]
        closed: bool,
    },
    /// The program has not polled its swarm, so nothing happens.
    NotPolled {
        /// For how long. Zero: it does again.
        #[serde(with = "seconds")]
        silence: Duration,
    },
    /// The program's own copy of a value has expired, perhaps before the lines began.
    CopyExpired {
        key: Key,
        #[serde(with = "seconds")]
        ago: Duration,
    },
}
