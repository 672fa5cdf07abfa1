//! What a node hears by mDNS, with which libp2p programs find each other on a local network (libp2p specification,
//! discovery/mdns.md).

use std::{fmt, net::IpAddr, time::Duration};

use serde::{Deserialize, Deserializer, Serialize};

use super::{
    PeerId,
    field::{self, known, seconds},
};

/// How long a peer is still reported after its announcement expired.
pub const LAPSED_FOR: Duration = Duration::from_secs(60);

/// What was heard since the last report.
#[derive(Clone, PartialEq, Debug, Serialize, Deserialize, Default)]
pub struct MdnsReport {
    /// The interfaces that the node listens on, with the totals of each.
    #[serde(default)]
    pub interfaces: Vec<Interface>,
    /// The peers that announced themselves since the last report, each once.
    #[serde(default)]
    pub announcements: Vec<Announcement>,
    /// The messages and peers among them that cannot be used.
    #[serde(default, deserialize_with = "ignored")]
    pub ignored: Vec<Ignored>,
}

/// A network interface, and how many messages about libp2p arrived there.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Interface {
    #[serde(with = "field")]
    pub address: IpAddr,
    /// The length of the network prefix, in bits.
    pub prefix: u8,
    /// Queries from this machine, including those of other programs.
    pub asked: u64,
    /// Queries from other machines.
    pub heard: u64,
    /// Responses that contain this node.
    pub answered: u64,
    /// Responses that contain other peers.
    pub answers: u64,
}

/// A peer that announced itself.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct Announcement {
    /// The sender of the message.
    #[serde(with = "field")]
    pub from: IpAddr,
    #[serde(with = "field")]
    pub peer: PeerId,
    #[serde(with = "seconds")]
    pub ago: Duration,
    /// Time until the announcement expires.
    #[serde(with = "seconds")]
    pub lapses_in: Duration,
    /// Why none of the announced addresses can be used, if that is so.
    #[serde(default, deserialize_with = "known", skip_serializing_if = "Option::is_none")]
    pub unusable: Option<Unusable>,
}

/// A response that cannot be used, or a peer in it.
#[derive(Clone, PartialEq, Eq, Debug, Serialize)]
pub struct Ignored {
    /// The sender of the message.
    #[serde(with = "field")]
    pub from: IpAddr,
    #[serde(with = "field", skip_serializing_if = "Option::is_none")]
    pub peer: Option<PeerId>,
    pub reason: Unusable,
}

kadscope_tap::enum_with_words! {
    /// Why a response, or a peer in it, cannot be used.
    pub enum Unusable(code, text) as "a reason to ignore a message" {
        /// It is not a DNS message.
        Garbled = "garbled" => "not a DNS message",
        /// It has no TXT record with an address.
        NoTxt = "no_txt" => "response without an address (no TXT record)",
        /// Its addresses contain no peer ID.
        NoPeer = "no_peer" => "response without a peer ID in its addresses",
        /// It has only loopback addresses, and comes from another machine.
        Loopback = "loopback" => "loopback addresses only",
        /// It has no address with a transport that kadscope supports.
        NotSpoken = "not_spoken" => "no transport that kadscope supports",
        /// Another program has this node's identity.
        Twin = "twin" => "another program uses this node's identity",
        /// The peer is already announced at another port of the same host: it restarted, or two programs share its
        /// identity.
        OtherPort = "other_port" => "also announced on another port: restarted, or two programs share its identity",
    }
}

pub fn mdns_interface(interface: &Interface) -> String {
    let Interface { asked, heard, answered, answers, .. } = *interface;
    format!(
        "queries: {asked} from this machine, {heard} from others; responses: {answered} for this node, {answers} for \
         others"
    )
}

impl fmt::Display for Unusable {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.write_str(self.text())
    }
}

/// Reads ignored messages, except those whose reason is from a later version.
fn ignored<'de, D: Deserializer<'de>>(from: D) -> Result<Vec<Ignored>, D::Error> {
    #[derive(Deserialize)]
    struct Fields {
        #[serde(with = "field")]
        from: IpAddr,
        #[serde(default, with = "field")]
        peer: Option<PeerId>,
        #[serde(deserialize_with = "known")]
        reason: Option<Unusable>,
    }
    let all = Vec::<Fields>::deserialize(from)?.into_iter();
    Ok(all.filter_map(|Fields { from, peer, reason }| Some(Ignored { from, peer, reason: reason? })).collect())
}
