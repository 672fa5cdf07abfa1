//! What is known of one peer.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use super::Rank;
use crate::{
    dht::{Direction, Failure, Multiaddr, PeerId, Position, Timestamp, Via, Way, without_peer},
    state::{DemoNetwork, columns::Columns, filter::occurs},
};

/// Addresses kept per peer: no honest node has more that are worth dialing.
const MAX_ADDRESSES: usize = 16;

/// Returns the word in the panes. The tap's own is older than the name of the demo network.
pub fn via_word(via: Via) -> &'static str {
    if via == Via::SameProcess { "demo" } else { via.word() }
}

kadscope_tap::enum_with_words! {
    pub enum Status(word) {
        Connected = "connected",
        /// Not connected, which is normal for a peer in the routing table.
        Known = "known",
        /// The last dial failed.
        Gone = "gone",
    }
}

/// A peer's role in this DHT, as it identified itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// Not identified yet.
    Unknown,
    /// It serves this DHT.
    Server,
    /// It serves no DHT.
    Client,
    /// It serves only another DHT.
    Stranger,
}

#[derive(Clone, Debug)]
pub struct Peer {
    pub id: PeerId,
    /// Its ID in base58, cached because it is searched and shown often.
    pub text: String,
    /// Cached because each lookup needs it.
    pub position: Position,
    /// Number of leading bits that its position shares with this node's.
    pub cpl: u16,
    pub status: Status,
    /// Every way in which it was found.
    pub via: BTreeSet<Via>,
    /// Whether its mDNS announcement has expired.
    pub lapsed: bool,
    /// Addresses to dial.
    pub addresses: Vec<Multiaddr>,
    /// The program that it says it is.
    pub agent: Option<String>,
    /// The protocols that it supports; empty until identified.
    pub protocols: Vec<String>,
    /// Whether it serves this DHT; `None` until identified.
    pub server: Option<bool>,
    /// Whether it serves only another DHT.
    pub stranger: bool,
    /// The latest round-trip time.
    pub rtt: Option<Duration>,
    /// The longest round-trip time in each five seconds.
    pub times: Columns<Duration>,
    /// Which side opened the latest connection.
    pub direction: Option<Direction>,
    /// Where its last connection came from, if it opened it.
    pub came_from: Option<Multiaddr>,
    /// When the current or latest connection was opened.
    pub connected: Option<Timestamp>,
    /// When it last identified itself.
    pub identified: Option<Timestamp>,
    /// When it last failed to answer a ping.
    pub unanswered: Option<Timestamp>,
    /// When it last sent something itself; `None` if it is only known from others.
    pub seen: Option<Timestamp>,
    /// When it was found.
    pub since: Timestamp,
    /// Why the last dial failed or the last connection closed.
    pub failure: Option<Failure>,
    /// When it became unreachable, if it had been reachable.
    pub lost: Option<Timestamp>,
}

impl Peer {
    pub(super) fn rank(&self) -> Rank {
        let announced = self.via.contains(&Via::Mdns) && !self.lapsed;
        (self.status, !announced, Reverse(self.cpl), self.id)
    }

    /// Records how it was found, unless that is known.
    pub(super) fn found_by(&mut self, via: Via) {
        if self.via.is_empty() {
            self.via.insert(via);
        }
    }

    /// Adds addresses without the peer ID that some have at their end.
    pub(super) fn add(&mut self, new: Vec<Multiaddr>) {
        for address in new.into_iter().map(without_peer) {
            if self.addresses.len() < MAX_ADDRESSES && !self.addresses.contains(&address) {
                self.addresses.push(address);
            }
        }
    }

    /// Returns whether it has connected from an IP address that it does not announce, as from behind a router.
    pub(in crate::state) fn is_behind_router(&self) -> bool {
        let ip = self.came_from.as_ref().and_then(|from| from.iter().next()).filter(|ip| ip.tag().starts_with("ip"));
        ip.is_some() && !self.addresses.is_empty() && self.addresses.iter().all(|address| address.iter().next() != ip)
    }

    /// Puts the address where it was reached before all others.
    pub(super) fn move_to(&mut self, address: Multiaddr) {
        let address = without_peer(address);
        self.addresses.retain(|other| *other != address);
        self.addresses.insert(0, address);
        self.addresses.truncate(MAX_ADDRESSES);
    }

    /// Returns whether it is connected, but has sent nothing since an unanswered ping.
    pub fn is_silent(&self) -> bool {
        self.status == Status::Connected && self.unanswered.is_some_and(|at| self.seen.is_none_or(|seen| seen < at))
    }

    pub(super) fn role(&self) -> Role {
        match self.server {
            None => Role::Unknown,
            Some(true) => Role::Server,
            Some(false) if self.stranger => Role::Stranger,
            Some(false) => Role::Client,
        }
    }

    /// Returns the first Kademlia protocol that it supports.
    pub fn kademlia(&self) -> Option<&str> {
        self.protocols.iter().map(String::as_str).find(|protocol| is_kademlia(protocol))
    }

    /// Returns the transport of its first address, if this program supports none of its addresses.
    pub fn only_by(&self) -> Option<Way> {
        let mut ways = self.addresses.iter().map(Way::of);
        let first = ways.next().filter(|way| *way != Way::Spoken)?;
        ways.all(|way| way != Way::Spoken).then_some(first)
    }

    /// Returns whether the filter occurs in what the list shows of the peer: node name, ID, agent, status or how it was
    /// found.
    pub fn matches(&self, filter: &str, demo: &DemoNetwork) -> bool {
        let mut ways = self.via.iter().flat_map(|via| [via.word(), via_word(*via)]);
        filter.is_empty()
            || demo.name(&self.id).is_some_and(|name| occurs(filter, &name))
            || occurs(filter, &self.text)
            || occurs(filter, self.status.word())
            || self.agent.as_ref().is_some_and(|agent| occurs(filter, agent))
            || ways.any(|word| word.eq_ignore_ascii_case(filter))
    }

    /// Returns the most informative way in which it was found: mDNS first.
    pub fn first_via(&self) -> Option<Via> {
        self.via.first().copied()
    }
}

/// Returns a peer of which only the ID is known.
pub(super) fn unmet(id: PeerId, me: &Position, now: Timestamp) -> Peer {
    let position = Position::of_peer(&id);
    Peer {
        id,
        text: id.to_base58(),
        position,
        cpl: me.common_prefix(&position),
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

/// Returns whether a protocol belongs to a Kademlia DHT: all known names contain `/kad/`, or end in `/kad` as those of
/// Substrate do.
pub(super) fn is_kademlia(protocol: &str) -> bool {
    protocol.contains("/kad/") || protocol.ends_with("/kad")
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn protocol_of_any_dht_is_kademlia() {
        let dhts = ["/ipfs/kad/1.0.0", "/fil/kad/testnetnet/kad/1.0.0", "/ksmcc3/kad"];
        assert!(dhts.into_iter().all(is_kademlia));
        assert!(!["/ipfs/ping/1.0.0", "/my/kadabra", "/x/kad-like"].into_iter().any(is_kademlia));
    }

    #[test]
    fn connected_peer_is_silent_after_unanswered_ping() {
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let mut peer = unmet(PeerId::random(), &Position::of(b"us"), at(0));
        (peer.status, peer.seen, peer.unanswered) = (Status::Connected, Some(at(1)), Some(at(20)));
        assert!(peer.is_silent());
        peer.seen = Some(at(21));
        assert!(!peer.is_silent(), "the peer has responded since");
        (peer.unanswered, peer.status) = (Some(at(40)), Status::Known);
        assert!(!peer.is_silent(), "a disconnected peer is not awaited");
    }
}
