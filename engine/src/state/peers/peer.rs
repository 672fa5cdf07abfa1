//! The information that the node has about a single peer.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use super::{Classification, SortKey};
use crate::{
    dht::{Direction, Failure, Multiaddr, PeerId, Position, Timestamp, Via, Way, without_peer},
    state::{DemoNetwork, columns::Columns, filter::occurs},
};

/// The limit on addresses per peer. No honest node has more addresses that are worth dialing.
const MAX_ADDRESSES: usize = 16;

/// Returns the label of a discovery source for display. It differs from the tap's code only for the demo network.
pub fn via_word(via: Via) -> &'static str {
    if via == Via::SameProcess { "demo" } else { via.word() }
}

kadscope_tap::enum_with_words! {
    /// The connection status of a peer.
    pub enum Status(word) {
        Connected = "connected",
        /// The peer is not connected, which is normal for an entry of the routing table.
        Known = "known",
        /// The last attempt to dial the peer failed.
        Gone = "gone",
    }
}

/// A peer's role in this DHT, according to its identify message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// The peer has not been identified yet.
    Unknown,
    /// The peer serves this DHT.
    Server,
    /// The peer serves no DHT.
    Client,
    /// The peer serves only another DHT.
    ForeignServer,
}

/// A remote peer, as seen from the local node.
#[derive(Clone, Debug)]
pub struct Peer {
    pub id: PeerId,
    /// The ID in base58, cached because it is often searched and displayed.
    pub text: String,
    /// The position in the keyspace, cached because every lookup needs it.
    pub position: Position,
    /// The common prefix length with the local node.
    pub cpl: u16,
    pub status: Status,
    /// All sources from which the peer was discovered.
    pub via: BTreeSet<Via>,
    /// Whether the peer's mDNS announcement has expired.
    pub lapsed: bool,
    /// The addresses to dial, most promising first.
    pub addresses: Vec<Multiaddr>,
    /// The agent version from the identify message.
    pub agent: Option<String>,
    /// The supported protocols. The list is empty until the peer is identified.
    pub protocols: Vec<String>,
    /// Whether the peer serves this DHT, or `None` if that is not known yet.
    pub server: Option<bool>,
    /// Whether the peer serves only another DHT.
    pub stranger: bool,
    /// The latest round-trip time.
    pub rtt: Option<Duration>,
    /// The longest round-trip time in each five-second interval.
    pub times: Columns<Duration>,
    /// The direction of the latest connection.
    pub direction: Option<Direction>,
    /// The remote address of the latest connection, if that connection was inbound.
    pub came_from: Option<Multiaddr>,
    /// When the current or latest connection was opened.
    pub connected: Option<Timestamp>,
    /// When the latest identify message arrived.
    pub identified: Option<Timestamp>,
    /// When the peer last failed to respond to a ping.
    pub unanswered: Option<Timestamp>,
    /// When the peer last sent anything, or `None` if it is only known from referrals.
    pub seen: Option<Timestamp>,
    /// When the peer was discovered.
    pub since: Timestamp,
    /// Why the last dial failed or the last connection closed.
    pub failure: Option<Failure>,
    /// When the peer became unreachable after having been reachable.
    pub lost: Option<Timestamp>,
}

impl Peer {
    /// Creates a peer of which only the ID is known.
    pub(super) fn new(id: PeerId, local_position: &Position, now: Timestamp) -> Self {
        let position = Position::of_peer(&id);
        Self {
            id,
            text: id.to_base58(),
            position,
            cpl: local_position.common_prefix(&position),
            status: Status::Known,
            via: BTreeSet::new(),
            lapsed: false,
            addresses: Vec::new(),
            agent: None,
            protocols: Vec::new(),
            server: None,
            stranger: false,
            rtt: None,
            times: Columns::default(),
            direction: None,
            came_from: None,
            connected: None,
            identified: None,
            unanswered: None,
            seen: None,
            since: now,
            failure: None,
            lost: None,
        }
    }

    pub(super) fn sort_key(&self) -> SortKey {
        let is_announced = self.via.contains(&Via::Mdns) && !self.lapsed;
        SortKey { status: self.status, is_announced: Reverse(is_announced), cpl: Reverse(self.cpl), id: self.id }
    }

    pub(super) fn classify(&self) -> Classification {
        let role = match self.server {
            None => Role::Unknown,
            Some(true) => Role::Server,
            Some(false) if self.stranger => Role::ForeignServer,
            Some(false) => Role::Client,
        };
        Classification { sort_key: self.sort_key(), role }
    }

    pub(super) fn set_source_if_unknown(&mut self, via: Via) {
        if self.via.is_empty() {
            self.via.insert(via);
        }
    }

    /// Appends the addresses that are new, after stripping any trailing peer ID.
    pub(super) fn add_addresses(&mut self, addresses: Vec<Multiaddr>) {
        for address in addresses.into_iter().map(without_peer) {
            if self.addresses.len() < MAX_ADDRESSES && !self.addresses.contains(&address) {
                self.addresses.push(address);
            }
        }
    }

    /// Moves an address at which the peer was reached to the front of the list.
    pub(super) fn prefer_address(&mut self, address: Multiaddr) {
        let address = without_peer(address);
        self.addresses.retain(|other| *other != address);
        self.addresses.insert(0, address);
        self.addresses.truncate(MAX_ADDRESSES);
    }

    /// Returns whether the peer connected from an IP address that it does not advertise, which suggests NAT.
    pub(in crate::state) fn is_behind_router(&self) -> bool {
        let Some(host) = self.came_from.as_ref().and_then(|address| address.iter().next()) else { return false };
        let is_ip = host.tag().starts_with("ip");
        let is_advertised = self.addresses.iter().any(|address| address.iter().next().as_ref() == Some(&host));
        is_ip && !self.addresses.is_empty() && !is_advertised
    }

    /// Returns whether the peer is connected but has sent nothing since it failed to respond to a ping.
    pub fn is_silent(&self) -> bool {
        let Some(ping_failed_at) = self.unanswered else { return false };
        self.status == Status::Connected && self.seen.is_none_or(|last_seen| last_seen < ping_failed_at)
    }

    /// Returns the first Kademlia protocol that the peer supports.
    pub fn kademlia(&self) -> Option<&str> {
        self.protocols.iter().map(String::as_str).find(|protocol| is_kademlia(protocol))
    }

    /// Returns the transport of the peer's first address if kadscope can dial none of its addresses.
    pub fn only_by(&self) -> Option<Way> {
        if self.addresses.iter().any(|address| Way::of(address) == Way::Spoken) {
            return None;
        }
        self.addresses.first().map(Way::of)
    }

    /// Returns whether `filter` matches the peer's node name, ID, status, agent or discovery source.
    pub fn matches(&self, filter: &str, demo: &DemoNetwork) -> bool {
        let mut source_labels = self.via.iter().flat_map(|via| [via.word(), via_word(*via)]);
        filter.is_empty()
            || demo.name(&self.id).is_some_and(|name| occurs(filter, &name))
            || occurs(filter, &self.text)
            || occurs(filter, self.status.word())
            || self.agent.as_ref().is_some_and(|agent| occurs(filter, agent))
            || source_labels.any(|label| label.eq_ignore_ascii_case(filter))
    }

    /// Returns the most informative discovery source. mDNS ranks highest.
    pub fn first_via(&self) -> Option<Via> {
        self.via.first().copied()
    }
}

/// Returns whether a protocol belongs to any Kademlia DHT.
///
/// All known protocol names contain `/kad/`, except for Substrate's, which end in `/kad`.
pub(super) fn is_kademlia(protocol: &str) -> bool {
    protocol.contains("/kad/") || protocol.ends_with("/kad")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocol_of_any_dht_is_kademlia() {
        for protocol in ["/ipfs/kad/1.0.0", "/fil/kad/testnetnet/kad/1.0.0", "/ksmcc3/kad"] {
            assert!(is_kademlia(protocol), "{protocol}");
        }
        for protocol in ["/ipfs/ping/1.0.0", "/my/kadabra", "/x/kad-like"] {
            assert!(!is_kademlia(protocol), "{protocol}");
        }
    }

    #[test]
    fn connected_peer_is_silent_after_unanswered_ping() {
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let mut peer = Peer::new(PeerId::random(), &Position::of(b"us"), at(0));
        peer.status = Status::Connected;
        peer.seen = Some(at(1));
        peer.unanswered = Some(at(20));
        assert!(peer.is_silent());

        peer.seen = Some(at(21));
        assert!(!peer.is_silent(), "the peer has responded since");

        peer.unanswered = Some(at(40));
        peer.status = Status::Known;
        assert!(!peer.is_silent(), "a disconnected peer is not awaited");
    }
}
