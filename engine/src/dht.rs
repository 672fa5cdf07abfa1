//! Kademlia data types that are shared by the node, the recordings and the user interface.
//!
//! This module contains only data and formatting. It uses no swarm, terminal or clock, and its only libp2p types are
//! plain values such as `PeerId` and `Multiaddr`.

mod address;
mod caption;
pub mod confusable;
mod copies;
mod crawl;
mod data_warning;
mod defaults;
mod event;
mod ids;
mod lookup_details;
mod mdns;
pub mod name;
mod network_size;
mod own_record;
mod query;
mod quirks;
mod region;
mod reply;
mod reports;
mod routing_table;
mod signed;
mod text;
mod units;
pub mod verdict;
mod warning;

pub use address::{AddressScope, is_safe_to_dial, peer_id_from_address, strip_peer_id};
pub use caption::{Caption, CaptionSpan};
pub use copies::{CopyKind, CopyReport, CopyStatus, PeerCopy};
pub use crawl::{
    CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, DEFAULT_CRAWL_PARALLELISM, DEFAULT_PEER_LIMIT, VisitedPeer,
};
pub use data_warning::DataWarning;
pub use defaults::{LAN_PROTOCOL, LISTEN_TIMEOUT, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, STEP_TIMEOUT};
pub use event::{Event, NodeRoles, StartedNodes};
pub use ids::{CommandId, NodeIndex};
pub use kadscope_tap::{
    ALPHA, Bucket, Cause, Change, ChangeCause, Direction, Distance, EarlierChange, Entry, Failure, KEY_BITS, Key, Kind,
    MAX_K, MAX_LAST, MAX_SHOWN, Mode, Multiaddr, NodeEvent, Obstacle, Outcome, PROTOCOL, PeerId, Phase, Position,
    QueryCall, QueryId, QueryReturn, RECORD_TTL, REPUBLISH, RecordOrigin, RemovalReason, Reply, Request, Requests,
    RoutingChange, Rpc, RpcKind, SessionInfo, StoredProvider, StoredRecord, TAIL, Timestamp, Via, Way, hex, is_plain,
    is_unsafe_char, kad_index, parse_address, parse_peer_id, plain_error_message, short_id, truncate_chars,
};
pub use lookup_details::LookupDetails;
pub use mdns::{
    Announcement, IgnoredResponse, MDNS_GRACE_PERIOD, MdnsInterface, MdnsReport, UnusableReason, format_mdns_counts,
};
pub use network_size::{SizeEstimate, SizeEstimator};
pub use own_record::OwnRecord;
pub use query::{GroundTruth, LyingPeers, Quorum, StoreCheck};
pub use quirks::AgentQuirks;
pub use region::{RegionPutSummary, RegionSearch, estimate_network_size, region_bits};
pub use reply::{CommandReply, ReplyDetail};
pub use reports::{
    IDENTIFY_TIMEOUT, KEY_REPORT_REQUESTS, KeyReport, PING_ROUND_TRIPS, PingReport, RemoteBucket, RemoteEntry,
    RemoteTable, group_into_buckets,
};
pub use routing_table::describe_routing_change;
pub use signed::{Flaw, SignedValue, describe_record_value};
pub use text::{
    describe_io_error, escape_unsafe_chars, format_peer_count, list_names, pluralize, preview_value,
    preview_value_with_limit, sanitize_input, value_as_text,
};
pub use units::{count_to_f64, format_long_duration, format_session_time, format_short_duration};
pub use verdict::Verdict;
pub use warning::{CLOSED_HANDSHAKE_HINT, CONNECTION_LIMIT_HINT, Warning, describe_dial_failure};

pub(crate) use kadscope_tap::{field, sanitize_message};
pub(crate) use text::{format_entry_count, list_short_ids, lowercase_first, to_clause};
