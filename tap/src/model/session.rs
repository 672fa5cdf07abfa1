//! The description of a node that opens every session, and kad's default settings.

use std::{
    fmt,
    time::{Duration, SystemTime},
};

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize};

use super::field::{self, is_default, seconds};
use crate::MAX_K;

/// The default Kademlia protocol name. IPFS and the usual key-value store examples use it.
pub const PROTOCOL: &str = "/ipfs/kad/1.0.0";
/// The default number of parallel requests in a lookup.
pub const ALPHA: usize = 3;

/// kad's default time to live for records.
pub const RECORD_TTL: Duration = Duration::from_hours(48);
/// kad's default interval for republishing this node's records.
pub const REPUBLISH: Duration = Duration::from_hours(22);

/// A node's identity and settings, which it reports at the start of a session.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SessionInfo {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The name of the Kademlia protocol, such as `/ipfs/kad/1.0.0`.
    pub protocol: String,
    /// The bucket size, which is also the replication factor.
    pub k: usize,
    /// The number of requests that a lookup sends in parallel.
    pub alpha: usize,
    pub mode: Mode,
    /// The number of nodes in the demo network, or 0 if this node is not part of one.
    #[serde(default)]
    pub nodes: usize,
    /// Whether the node discovers peers on the local network with mDNS.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mdns: bool,
    /// Whether lookups use disjoint paths (S/Kademlia). kad does not report the paths.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disjoint_paths: bool,
    /// How long other peers keep this node's records.
    #[serde(default = "default_record_ttl", with = "seconds", skip_serializing_if = "is_default_record_ttl")]
    pub record_ttl: Duration,
    /// How often this node republishes its records.
    #[serde(default = "default_republish", with = "seconds", skip_serializing_if = "is_default_republish")]
    pub republish: Duration,
    /// The name of the program that runs the node, unless that is kadscope itself.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The seed of the demo network, if the user chose one. It determines the peer IDs of all nodes.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// The node's uptime when this was reported. Older recordings do not have this field.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub up: Option<Duration>,
    /// The wall-clock time at which the session started, with millisecond precision. All timestamps in the session are
    /// relative to it. kadscope's nodes do not know this time, so the recorder fills it in.
    #[serde(
        default,
        serialize_with = "field::serialize",
        deserialize_with = "deserialize_start_time",
        skip_serializing_if = "Option::is_none"
    )]
    pub started: Option<SystemTime>,
    /// The width of the IDs, if they are not whole hashes. It depends on other fields of a line, so the decoder sets it.
    #[serde(skip_deserializing, skip_serializing_if = "Option::is_none")]
    pub bits: Option<u16>,
}

fn default_record_ttl() -> Duration {
    RECORD_TTL
}

fn is_default_record_ttl(ttl: &Duration) -> bool {
    *ttl == RECORD_TTL
}

fn default_republish() -> Duration {
    REPUBLISH
}

fn is_default_republish(interval: &Duration) -> bool {
    *interval == REPUBLISH
}

/// Deserializes the start time of a session. A string that is not a valid time becomes `None` rather than an error.
fn deserialize_start_time<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Option<SystemTime>, D::Error> {
    let text = String::deserialize(deserializer)?;
    Ok(field::parse_time(&text))
}

impl SessionInfo {
    /// Describes a standalone node in server mode, with kad's default settings and without mDNS.
    #[must_use]
    pub fn new(peer: PeerId) -> Self {
        Self {
            peer,
            protocol: PROTOCOL.to_owned(),
            k: MAX_K,
            alpha: ALPHA,
            mode: Mode::Server,
            nodes: 0,
            mdns: false,
            disjoint_paths: false,
            record_ttl: RECORD_TTL,
            republish: REPUBLISH,
            program: None,
            seed: None,
            up: None,
            started: None,
            bits: None,
        }
    }

    /// Returns whether the node belongs to a demo network.
    #[must_use]
    pub fn is_demo(&self) -> bool {
        self.nodes > 0
    }
}

crate::enum_with_words! {
    /// The role of a node in the DHT.
    pub enum Mode(word) as "a mode" {
        /// The node sends requests but does not accept any, so other peers do not add it to their routing tables.
        Client = "client",
        /// The node both sends and accepts requests.
        Server = "server",
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}
