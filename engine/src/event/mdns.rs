//! Reports about mDNS, which libp2p nodes use to discover each other on a local network. See `discovery/mdns.md` in the
//! libp2p specification.

use std::{fmt, net::IpAddr, time::Duration};

use serde::{Deserialize, Deserializer, Serialize};

use crate::dht::{
    PeerId,
    field::{self, deserialize_if_known, seconds},
};

/// How long a peer is still reported after its announcement expired.
pub const MDNS_GRACE_PERIOD: Duration = Duration::from_secs(60);

/// Why a node does not use mDNS, although the user has not turned it off.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
#[serde(rename_all = "snake_case")]
pub enum MdnsOffReason {
    NamedPeers,
    Loopback,
    SavedNetwork,
    External,
}

impl fmt::Display for MdnsOffReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self {
            Self::NamedPeers => "you have named peers",
            Self::Loopback => "this node listens only on loopback",
            Self::External => "this node has an external address",
            Self::SavedNetwork => "the data directory has joined its network without it",
        };
        let options =
            if *self == Self::SavedNetwork { "--mdns --move-data" } else { "--mdns (with --data, also --move-data)" };
        write!(
            f,
            "mDNS is off because {cause}. To join the local network, which then gets this node's values, add {options}"
        )
    }
}

/// The mDNS activity since the previous report.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, Default)]
pub struct MdnsReport {
    /// The interfaces that the node listens on, with the totals of each.
    #[serde(default)]
    pub interfaces: Vec<MdnsInterface>,
    /// The loopback interface, which is used while no other one works. It is not among `interfaces`.
    #[serde(default, skip_serializing_if = "Option::is_none")]
    pub loopback: Option<MdnsInterface>,
    /// Whether not even the node's own queries arrive on `interfaces`.
    #[serde(default, skip_serializing_if = "std::ops::Not::not")]
    pub blocked: bool,
    /// The peers that announced themselves since the last report, each once.
    #[serde(default)]
    pub announcements: Vec<Announcement>,
    /// The responses and announced peers that cannot be used.
    #[serde(default, deserialize_with = "deserialize_ignored")]
    pub ignored: Vec<IgnoredResponse>,
}

/// A network interface, with counts of the libp2p mDNS messages that arrived on it.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct MdnsInterface {
    #[serde(with = "field")]
    pub address: IpAddr,
    /// The length of the network prefix, in bits.
    pub prefix: u8,
    /// Queries from this machine, including those of other programs.
    #[serde(rename = "asked")]
    pub local_queries: u64,
    /// Queries from other machines.
    #[serde(rename = "heard")]
    pub remote_queries: u64,
    /// Responses that contain this node.
    #[serde(rename = "answered")]
    pub own_responses: u64,
    /// Responses that contain other peers.
    #[serde(rename = "answers")]
    pub peer_responses: u64,
}

/// A peer that announced itself.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Announcement {
    /// The sender of the message.
    #[serde(with = "field")]
    pub from: IpAddr,
    #[serde(with = "field")]
    pub peer: PeerId,
    /// The time since the announcement was received.
    #[serde(with = "seconds")]
    pub ago: Duration,
    /// The time until the announcement expires.
    #[serde(rename = "lapses_in", with = "seconds")]
    pub expires_in: Duration,
    /// The reason why none of the announced addresses can be used, or `None` if one can.
    #[serde(default, deserialize_with = "deserialize_if_known", skip_serializing_if = "Option::is_none")]
    pub unusable: Option<UnusableReason>,
}

/// A response, or a peer within a response, that cannot be used.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct IgnoredResponse {
    /// The sender of the message.
    #[serde(with = "field")]
    pub from: IpAddr,
    #[serde(with = "field", skip_serializing_if = "Option::is_none")]
    pub peer: Option<PeerId>,
    pub reason: UnusableReason,
}

kadscope_tap::enum_with_words! {
    /// Why a response, or a peer in it, cannot be used.
    pub enum UnusableReason(code, text) as "a reason to ignore a message" {
        /// The packet is not a DNS message.
        Malformed = "garbled" => "not a DNS message",
        /// The response has no TXT record with an address.
        NoTxt = "no_txt" => "response without an address (no TXT record)",
        /// The announced addresses contain no peer ID.
        NoPeer = "no_peer" => "response whose addresses have no peer ID",
        /// The response comes from another machine, but announces only loopback addresses.
        Loopback = "loopback" => "loopback addresses only",
        /// None of the announced addresses uses a transport that kadscope supports.
        UnsupportedTransport = "not_spoken" => "no supported transport",
        /// Another program has this node's identity.
        DuplicateIdentity = "twin" => "another program uses this node's identity",
        /// The peer is already announced at another port of the same host: it restarted, or two programs share its
        /// identity.
        OtherPort = "other_port" => "also announced on another port (restarted, or duplicate identity)",
    }
}

/// Formats the message counts of an interface.
pub fn format_mdns_counts(interface: &MdnsInterface) -> String {
    format!(
        "queries: {} from this machine, {} from others; responses: {} for this node, {} for others",
        interface.local_queries, interface.remote_queries, interface.own_responses, interface.peer_responses
    )
}

impl fmt::Display for UnusableReason {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

/// Deserializes a list of ignored responses, skipping those whose reason was added in a later version.
fn deserialize_ignored<'de, D: Deserializer<'de>>(deserializer: D) -> Result<Vec<IgnoredResponse>, D::Error> {
    #[derive(Deserialize)]
    struct RawEntry {
        #[serde(with = "field")]
        from: IpAddr,
        #[serde(default, with = "field")]
        peer: Option<PeerId>,
        #[serde(deserialize_with = "deserialize_if_known")]
        reason: Option<UnusableReason>,
    }

    let mut ignored = Vec::new();
    for entry in Vec::<RawEntry>::deserialize(deserializer)? {
        if let Some(reason) = entry.reason {
            ignored.push(IgnoredResponse { from: entry.from, peer: entry.peer, reason });
        }
    }
    Ok(ignored)
}
