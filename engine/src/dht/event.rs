//! Everything that kadscope reports, as one enum: the events of any Kademlia node ([`NodeEvent`]), and kadscope's own.
//! serde derives the line format from both enums: a line has the fields of its event in the order of their definition.
//! Fields that older recordings lack need a default.

use std::{net::IpAddr, sync::Arc, time::SystemTime};

use libp2p::{Multiaddr, PeerId};
use serde::{Deserialize, Serialize};

use super::{
    Answer, Caption, Copies, CopyKind, CrawlCounts, CrawlPlan, CrawlSummary, Crawled, Failure, Key, KeyReport,
    MdnsReport, NodeEvent, Pinged, QueryId, Quorum, RegionStored, RemoteTable, StoreCheck, Truth, Warning, field,
    query::held,
};

/// Something that happened at a node or in the explorer.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum Event {
    /// What any Kademlia node does. Its lines have the names of these events.
    #[serde(skip)]
    Node(NodeEvent),
    /// This machine has a new address that peers may reach, or has one again.
    InterfaceUp {
        name: String,
        #[serde(with = "field")]
        address: IpAddr,
    },
    /// The address was removed, or the interface is down.
    InterfaceDown {
        name: String,
        #[serde(with = "field")]
        address: IpAddr,
    },
    /// The time of day at this moment, because it was set meanwhile, or because a window needs it. From now on, it dates
    /// all events of the session.
    Clock {
        #[serde(with = "field")]
        time: SystemTime,
    },
    QuorumChanged {
        quorum: Quorum,
    },
    /// The peer's mDNS announcement expired.
    PeerExpired {
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// The peer has not announced itself for [`LAPSED_FOR`](super::LAPSED_FOR) since.
    PeerForgotten {
        #[serde(with = "field")]
        peer: PeerId,
    },
    Mdns(MdnsReport),
    /// A command was entered.
    Command {
        /// Its number in the session.
        n: u64,
        /// As typed.
        line: String,
    },
    /// A command finished that is not a query, or that could not start one.
    CommandFinished {
        n: u64,
        #[serde(flatten)]
        answer: Answer,
    },
    /// The value of this query was also sent to the other peers of its key's region.
    RegionStored {
        query: QueryId,
        #[serde(flatten)]
        region: RegionStored,
    },
    /// A large value was fetched again after it was stored.
    ReadBack {
        /// The query that stored it.
        query: QueryId,
        /// The number of peers that returned it.
        #[serde(rename = "copies")]
        holders: usize,
    },
    /// Peers that may or may not have stored a value were asked for it.
    StoreChecked {
        /// The query that stored it.
        query: QueryId,
        /// The result for each peer, in the order of [`StoreCheck::ALL`]. Empty if the peers could no longer be
        /// queried.
        #[serde(flatten, with = "held")]
        held: Vec<(PeerId, StoreCheck)>,
    },
    /// A record of this node has reached no peer. It will be sent as soon as a server is reachable.
    RecordUnsent {
        key: Key,
        what: CopyKind,
        /// The query that could not send the record. Its end is reported next.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        query: Option<QueryId>,
    },
    /// A record that was waiting for a server has reached a peer.
    RecordSent {
        key: Key,
        what: CopyKind,
        /// The query that sent the record. Its end is reported next.
        #[serde(default, skip_serializing_if = "Option::is_none")]
        query: Option<QueryId>,
    },
    /// A record that was waiting for a server will not be sent: it was removed or replaced, or it is outdated.
    SendCanceled {
        key: Key,
        what: CopyKind,
    },
    Pinged(Box<Pinged>),
    /// A peer reported what it knows of a key.
    #[serde(rename = "told")]
    KeyReport(Box<KeyReport>),
    /// The actual routing table of a demo node whose table is about to be read by requests.
    TrueTable {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(default, with = "field")]
        entries: Vec<PeerId>,
    },
    /// A peer's routing table was read.
    RemoteTable(Arc<RemoteTable>),
    /// The peers closest to a key were asked for it.
    Copies {
        /// The query that found these peers.
        query: QueryId,
        key: Key,
        #[serde(flatten)]
        copies: Box<Copies>,
    },
    CrawlStarted(CrawlPlan),
    /// The progress of a crawl.
    Crawling(CrawlCounts),
    /// The crawl queried a peer, or could not reach it.
    Crawled(Box<Crawled>),
    CrawlFinished(CrawlSummary),
    /// This node's queries are paused. It still responds to other peers.
    Paused,
    /// The paused queries made one step.
    Stepped {
        /// The number of the step since the pause.
        step: u64,
        /// The peers that it queries.
        #[serde(default, with = "field")]
        asks: Vec<PeerId>,
    },
    /// This node's queries continue.
    Resumed,
    /// The caption that a script on the screen shows from now on.
    Caption(Box<Caption>),
    /// Another demo node was selected. Its snapshot follows.
    Looking {
        /// The node's name, e.g. `n7`.
        name: String,
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// Many demo nodes started at once.
    NetworkStarted(Arc<StartedNodes>),
    /// A demo node started.
    NodeStarted {
        name: String,
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// A demo node stopped.
    NodeStopped {
        name: String,
        #[serde(with = "field")]
        peer: PeerId,
    },
    /// From now on, these demo nodes do not behave like normal ones.
    NodeRoles(Arc<NodeRoles>),
    /// A peer from outside joined the demo network: a guest.
    GuestJoined {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(with = "field")]
        address: Multiaddr,
    },
    /// A guest is no longer reachable.
    GuestLeft {
        #[serde(with = "field")]
        peer: PeerId,
        #[serde(flatten)]
        failure: Failure,
    },
    /// The actual state of a query's key, as the demo network knows it. Sent just before the query ends.
    Truth {
        query: QueryId,
        #[serde(flatten)]
        truth: Truth,
    },
    /// A problem that no other event describes.
    #[serde(serialize_with = "Warning::serialize", deserialize_with = "Warning::deserialize")]
    Notice {
        warning: Warning,
    },
}

/// Demo nodes with consecutive numbers.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct StartedNodes {
    /// The number of the first.
    pub first: usize,
    #[serde(with = "field")]
    pub peers: Vec<PeerId>,
}

/// Demo nodes that do not behave like normal ones, by number.
#[derive(Clone, PartialEq, Eq, Debug, Default, Serialize, Deserialize)]
#[serde(default)]
pub struct NodeRoles {
    /// They hide a key. Stopped ones remain in the list.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub sybils: Vec<usize>,
    /// They lie about all keys.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub liars: Vec<usize>,
    /// They are clients, and cannot be dialed.
    #[serde(skip_serializing_if = "Vec::is_empty")]
    pub unreachable: Vec<usize>,
}

impl From<NodeEvent> for Event {
    fn from(event: NodeEvent) -> Self {
        Self::Node(event)
    }
}
