//! Kademlia data types that are shared by the node, the recordings and the user interface.
//!
//! This module contains only data and formatting. It uses no swarm, terminal or clock, and its only libp2p types are
//! plain values such as `PeerId` and `Multiaddr`.

mod address;
mod agent;
pub mod alike;
mod answer;
mod caption;
mod copies;
mod crawl;
mod data_warning;
mod event;
mod mdns;
pub mod name;
mod own_record;
mod query;
mod region;
mod reports;
mod routing_table;
mod session;
mod signed;
mod text;
mod units;
pub mod verdict;
mod warning;

pub use address::{AddressScope, may_dial, peer_of, without_peer};
pub use agent::ProgramTraits;
pub use answer::{Answer, Detail};
pub use caption::{Caption, CaptionSpan};
pub use copies::{Copies, CopyKind, CopyMark, HeldCopy};
pub use crawl::{CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, Crawled, DEFAULT_PEER_LIMIT, PARALLEL};
pub use data_warning::DataWarning;
pub use event::{Event, NodeRoles, StartedNodes};
pub use kadscope_tap::{
    ALPHA, Bucket, Cause, Change, ChangeCause, Direction, Distance, EarlierChange, Entry, Failure, KEY_BITS, Key, Kind,
    MAX_K, MAX_LAST, MAX_SHOWN, Mode, Multiaddr, NodeEvent, Obstacle, Outcome, PROTOCOL, PeerId, Phase, Position,
    QueryCall, QueryId, QueryReturn, RECORD_TTL, REPUBLISH, RecordOrigin, RemovalReason, Reply, Request, Requests,
    RoutingChange, Rpc, RpcKind, SessionInfo, StoredProvider, StoredRecord, TAIL, Timestamp, Via, Way, cut, hex,
    in_words, is_hostile, is_plain, kad_index, parse_address, parse_peer_id, tail,
};
pub use mdns::{Announcement, Ignored, Interface, LAPSED_FOR, MdnsReport, Unusable, mdns_interface};
pub use own_record::OwnRecord;
pub use query::{LyingPeers, Quorum, StoreCheck, Truth};
pub use region::{RegionStored, estimate_nodes, region_bits};
pub use reports::{
    ASKED_OF_A_KEY, IDENTIFY_TIMEOUT, KeyReport, Pinged, ROUND_TRIPS, RemoteBucket, RemoteEntry, RemoteTable,
    buckets_of,
};
pub use routing_table::table_change;
pub use session::{LAN_PROTOCOL, LISTEN_TIMEOUT, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, STEP_TIMEOUT};
pub use signed::{Flaw, SignedValue, value_in_words};
pub use text::{as_text, peers, printable, shown, shown_in, some_names, system, times, visible};
pub use units::{approximately, clock, duration, long};
pub use verdict::Verdict;
pub use warning::{CONNECTION_LIMIT, Warning, not_dialed};

pub(crate) use kadscope_tap::{field, quoted};
pub(crate) use text::{clause, entries, tails, uncapitalized};
