//! The events that any Kademlia node can report, regardless of which program runs it.
//!
//! The recording format is derived from these types. Fields are written in the order in which they are declared, and a
//! field that older recordings do not have needs a default.

use std::{num::NonZeroUsize, time::Duration};

use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize};

use super::{
    field::{self, deserialize_if_known, is_default, millis, seconds},
    query::deserialize_query_kind,
    rpc::Direction,
};
use crate::{
    Bucket, Cause, EarlierChange, Failure, Key, Kind, Mode, Obstacle, Outcome, QueryCall, QueryId, QueryReturn,
    RejectedCall, RemovalReason, Requests, RoutingChange, Rpc, SessionInfo, StoredProvider, StoredRecord,
};

/// A point in time, in microseconds since the start of the session.
///
/// Timestamps are always supplied by the caller, so that replays and tests can use their own clock.
#[derive(Clone, Copy, PartialEq, Eq, Hash, PartialOrd, Ord, Debug, Default)]
pub struct Timestamp(pub u64);

impl Timestamp {
    /// Returns the time that has passed since `earlier`, or zero if `earlier` is actually later.
    #[must_use]
    pub fn since(self, earlier: Self) -> Duration {
        Duration::from_micros(self.0.saturating_sub(earlier.0))
    }

    /// Subtracts `duration`, saturating at the start of the session.
    #[must_use]
    pub fn before(self, duration: Duration) -> Self {
        Self(self.0.saturating_sub(Self::from(duration).0))
    }

    /// Returns the fractional part of the timestamp, which is less than one second.
    #[must_use]
    pub fn subsecond(self) -> Duration {
        Duration::from_micros(self.0 % 1_000_000)
    }

    /// Adds `duration`, saturating on overflow.
    #[must_use]
    pub fn after(self, duration: Duration) -> Self {
        Self(self.0.saturating_add(Self::from(duration).0))
    }
}

impl From<Duration> for Timestamp {
    fn from(since_start: Duration) -> Self {
        Self(u64::try_from(since_start.as_micros()).unwrap_or(u64::MAX))
    }
}

crate::enum_with_words! {
    /// How this node discovered a peer. The variants are ordered from most to least informative.
    pub enum Via(code, word) as "a way to discover peers" {
        /// The peer announced itself on the local network.
        Mdns = "mdns" => "mDNS",
        /// The peer runs in the same process.
        SameProcess = "practice" => "practice",
        /// The program was given the peer's address.
        Dial = "dial" => "dial",
        /// Another peer returned this one in a response, or kad added it to the routing table.
        Kad = "kad" => "kad",
        /// The peer identified itself after connecting, as every peer does.
        Identify = "identify" => "identify",
    }
}

/// Something that happened at a node.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum NodeEvent {
    /// The node started.
    Session(SessionInfo),
    /// The node started listening on an address.
    Listening {
        #[serde(with = "field")]
        address: Multiaddr,
    },
    /// The node stopped listening on an address.
    NotListening {
        #[serde(with = "field")]
        address: Multiaddr,
    },
    /// The node switched between client and server mode.
    ModeChanged { mode: Mode },
    /// The node discovered a new peer, or discovered a known peer in a new way.
    PeerDiscovered {
        #[serde(with = "field")]
        peer: PeerId,
        via: Via,
        /// The addresses at which the peer can be dialed.
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    /// The first connection to a peer was established.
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
    /// A dial failed. The peer counts as unreachable until it is seen again.
    DialFailed {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    /// A peer described itself through the identify protocol.
    Identified {
        #[serde(with = "field")]
        peer: PeerId,
        /// The name and version of the peer's implementation, as reported by the peer.
        agent: String,
        #[serde(default)]
        protocols: Vec<String>,
        /// The addresses that the peer says it is listening on.
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    /// A ping measured the round-trip time to a peer.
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
    /// The current contents of the whole routing table.
    RoutingTable {
        /// The non-empty buckets, ordered by common prefix length.
        #[serde(default)]
        buckets: Vec<Bucket>,
    },
    /// A single entry of the routing table changed.
    RoutingChanged(Box<RoutingChange>),
    /// A query started.
    QueryStarted {
        query: QueryId,
        #[serde(deserialize_with = "deserialize_query_kind")]
        kind: Kind,
        /// The bytes of the key or peer ID that is looked up.
        key: Key,
        #[serde(flatten)]
        cause: Cause,
        /// Up to k peers from this node's routing table that the lookup starts from, closest first, if they are reported.
        #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
        known: Option<Vec<PeerId>>,
        /// The number of closest peers to find, if the program reports it.
        #[serde(default, deserialize_with = "field::deserialize_if_valid", skip_serializing_if = "Option::is_none")]
        wanted: Option<NonZeroUsize>,
    },
    /// A Kademlia message was sent or received, or failed.
    Rpc(Rpc),
    /// A query found a value, either at a peer or in this node's store.
    RecordFound {
        query: QueryId,
        /// The peer that returned the value, or `None` if it came from this node's store.
        #[serde(default, with = "field", skip_serializing_if = "Option::is_none")]
        peer: Option<PeerId>,
        #[serde(with = "field")]
        value: Vec<u8>,
    },
    /// A query found a provider.
    ProviderFound {
        query: QueryId,
        /// The provider, which can be this node itself.
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// A query ended.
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
    /// A value is now in this node's store.
    RecordStored(Box<StoredRecord>),
    /// A value expired or was otherwise removed from this node's store.
    RecordExpired {
        key: Key,
        /// Older recordings do not have this field.
        #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
        why: Option<RemovalReason>,
    },
    /// This node's store refused a value.
    RecordRefused {
        key: Key,
        /// The peer that sent the value.
        #[serde(with = "field")]
        from: PeerId,
        #[serde(flatten)]
        failure: Failure,
        #[serde(flatten)]
        call: Option<Box<RejectedCall>>,
    },
    /// A provider record is now in this node's store.
    ProviderAdded(Box<StoredProvider>),
    /// A provider record expired or was otherwise removed from this node's store.
    ProviderExpired {
        key: Key,
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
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
        #[serde(flatten)]
        call: Option<Box<RejectedCall>>,
    },
    /// A summary of the requests so far. The time of each listed request is how long ago it arrived.
    ///
    /// This event also ends a snapshot: the peers, buckets and records that precede it are complete.
    Requests(Box<Requests<Duration>>),
    /// The addresses at which the program has confirmed that other machines can reach this node.
    ExternalAddresses {
        #[serde(default, with = "field")]
        addresses: Vec<Multiaddr>,
    },
    /// A connected peer serves this node's DHT.
    Serving {
        #[serde(with = "field")]
        peer: PeerId,
        /// The reason why the peer is not in the routing table, if kad gave one.
        #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
        obstacle: Option<Obstacle>,
    },
    /// The program started a query by calling kad.
    QueryCalled(Box<QueryCall>),
    /// The program received the final result of a query. This event precedes [`NodeEvent::QueryFinished`].
    QueryReturned(Box<QueryReturn>),
    /// The most recent changes to the routing table before a snapshot, oldest first.
    EarlierChanges {
        #[serde(default)]
        changes: Vec<EarlierChange>,
    },
    /// A snapshot does not include the complete store.
    StoreUnread {
        /// A lower bound on the number of values that were left out.
        #[serde(default, skip_serializing_if = "is_default")]
        more: usize,
        /// Whether the store was not read at all, because the program has not allowed it.
        #[serde(default, skip_serializing_if = "is_default")]
        closed: bool,
    },
    /// The program has stopped polling its swarm, so the node makes no progress.
    NotPolled {
        /// The time since the last poll. Zero means that polling has resumed.
        #[serde(with = "seconds")]
        silence: Duration,
    },
    /// The program's own copy of a value has expired, possibly before the recording began.
    CopyExpired {
        key: Key,
        #[serde(with = "seconds")]
        ago: Duration,
    },
}
