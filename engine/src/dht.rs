//! Kademlia data types that are shared by the node, the recordings and the user interface.
//!
//! This module contains only data and formatting. It uses no swarm, terminal or clock, and its only libp2p types are
//! plain values such as `PeerId` and `Multiaddr`.

mod address;
pub mod agent;
mod defaults;
mod goodbye;
pub mod id_space;
pub mod name;
mod network_size;
pub mod newest;
mod quirks;
mod region;
mod role;
mod signed;
mod version;

pub use address::{
    AddressScope, Circuit, is_reachable_from_outside, is_safe_to_dial, leads_to_other_machines, peer_id_from_address,
    strip_peer_id,
};
pub use defaults::{
    GREETING_DELAY, LAN_PROTOCOL, LISTEN_TIMEOUT, MAX_REPORTED_VALUE, MAX_SMALL_NETWORK, MDNS_QUERY_INTERVALS,
    PEER_TIMEOUT, PHASE_TIMEOUT, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, STEP_TIMEOUT, TOTAL_TIMEOUT, WATCH_INTERVAL,
    WATCH_RENEWAL_INTERVAL, WATCH_TIMEOUT, watch_timeout,
};
pub use goodbye::has_said_goodbye;
pub use id_space::IdSpace;
pub use kadscope_tap::{
    ALPHA, Bucket, Cause, Change, ChangeCause, Direction, Distance, EarlierChange, Entry, Failure, KEY_BITS, Key, Kind,
    MAX_K, MAX_LAST, MAX_SHOWN, Mode, Multiaddr, NodeEvent, Obstacle, Outcome, PROTOCOL, PeerId, Phase, Position,
    QueryCall, QueryId, QueryReturn, RECORD_TTL, REPUBLISH, RecordOrigin, RejectedCall, RemovalReason, Reply, Request,
    Requests, RoutingChange, Rpc, RpcKind, SessionInfo, StoredProvider, StoredRecord, TAIL, Timestamp, Via, Way, hex,
    is_plain, is_unsafe_char, kad_index, parse_address, parse_peer_id, plain_error_message, short_id, truncate_chars,
};
pub use network_size::{SizeEstimate, SizeEstimator};
pub use quirks::AgentQuirks;
pub(crate) use quirks::PROBE_AGENT_SUFFIX;
pub use region::{RegionPutSummary, RegionSearch, estimate_network_size, region_bits};
pub use role::{OtherRole, is_kademlia, serves_other_dht};
pub use signed::{Flaw, SignedValue, describe_record_value, format_if_shortened};
pub use version::{Digest, Stamp, Version};

pub(crate) use kadscope_tap::{field, sanitize_message};
