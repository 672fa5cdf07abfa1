//! What a node reports at its start, and the default settings.

use std::{
    fmt,
    time::{Duration, SystemTime},
};

use libp2p::PeerId;
use serde::{Deserialize, Deserializer, Serialize};

use super::{
    MAX_K,
    field::{self, is_default, seconds},
};

/// The protocol of IPFS, and of the classic kv-store programs.
pub const PROTOCOL: &str = "/ipfs/kad/1.0.0";
/// Kademlia's default parallelism.
pub const ALPHA: usize = 3;

/// kad's default TTL of records.
pub const RECORD_TTL: Duration = Duration::from_secs(48 * 60 * 60);
/// kad's default interval for republishing this node's records.
pub const REPUBLISH: Duration = Duration::from_secs(22 * 60 * 60);

/// What a node reports at its start.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SessionInfo {
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The Kademlia protocol's name, e.g. `/ipfs/kad/1.0.0`.
    pub protocol: String,
    /// Bucket size and replication factor.
    pub k: usize,
    /// How many peers a lookup queries in parallel.
    pub alpha: usize,
    pub mode: Mode,
    /// Number of nodes, if the process runs a whole network of them; else 0.
    #[serde(default)]
    pub nodes: usize,
    /// Whether mDNS looks for peers on the local network.
    #[serde(default, skip_serializing_if = "is_default")]
    pub mdns: bool,
    /// Whether lookups use disjoint paths (S/Kademlia). kad does not report the paths.
    #[serde(default, skip_serializing_if = "is_default")]
    pub disjoint_paths: bool,
    /// How long other peers keep this node's records.
    #[serde(default = "record_ttl", with = "seconds", skip_serializing_if = "is_record_ttl")]
    pub record_ttl: Duration,
    /// Republish interval of this node's records.
    #[serde(default = "republish", with = "seconds", skip_serializing_if = "is_republish")]
    pub republish: Duration,
    /// The program that the node is part of, if it is not kadscope.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub program: Option<String>,
    /// The seed of the demo network, if the user gave it: it decides the peer ID of each node.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub seed: Option<u64>,
    /// How long the node had been running at this report. Older recordings lack it.
    #[serde(default, with = "seconds", skip_serializing_if = "Option::is_none")]
    pub up: Option<Duration>,
    /// When the session started, by the wall clock, in whole milliseconds. All its timestamps count from here. The
    /// recorder adds it, because the node does not know it.
    #[serde(
        default,
        serialize_with = "field::serialize",
        deserialize_with = "started",
        skip_serializing_if = "Option::is_none"
    )]
    pub started: Option<SystemTime>,
}

fn record_ttl() -> Duration {
    RECORD_TTL
}

fn is_record_ttl(time: &Duration) -> bool {
    *time == RECORD_TTL
}

fn republish() -> Duration {
    REPUBLISH
}

fn is_republish(time: &Duration) -> bool {
    *time == REPUBLISH
}

/// Reads the start of a session; `None` if the text is not a time.
fn started<'de, D: Deserializer<'de>>(from: D) -> Result<Option<SystemTime>, D::Error> {
    String::deserialize(from).map(|text| field::time(&text))
}

impl SessionInfo {
    /// Returns whether the node belongs to a demo network.
    #[must_use]
    pub fn is_demo(&self) -> bool {
        self.nodes > 0
    }

    /// Returns the report of a server with kad's defaults, without mDNS or a demo network.
    #[must_use]
    pub fn of(peer: PeerId) -> Self {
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
        }
    }
}

crate::enum_with_words! {
    pub enum Mode(word) as "a mode" {
        /// Sends requests, but receives none, and is in no routing table.
        Client = "client",
        /// Sends and receives requests.
        Server = "server",
    }
}

impl fmt::Display for Mode {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.word())
    }
}
