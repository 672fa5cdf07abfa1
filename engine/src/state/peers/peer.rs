//! The information that the node has about a single peer.

use std::{cmp::Reverse, collections::BTreeSet, time::Duration};

use super::{Classification, SortKey};
use crate::{
    dht::{
        Direction, Failure, LAN_PROTOCOL, Multiaddr, PROBE_AGENT_SUFFIX, PeerId, Position, Timestamp, Via, Way,
        has_said_goodbye, is_kademlia, strip_peer_id,
    },
    state::time_series::TimeSeries,
};

/// The limit on addresses per peer. No honest node has more addresses that are worth dialing.
const MAX_ADDRESSES: usize = 16;

/// The reason for the loss of a peer that has said goodbye. As a failure, it is also part of snapshots.
pub(in crate::state) const LEFT: &str = "it has left";

pub(in crate::state) fn is_goodbye(failure: &Failure) -> bool {
    matches!(failure, Failure::Other(why) if why == LEFT)
}

/// Returns the label of a discovery source for display. It differs from the tap's code only for the demo network.
pub fn source_label(via: Via) -> &'static str {
    if via == Via::SameProcess { "demo" } else { via.word() }
}

kadscope_tap::enum_with_words! {
    /// The connection status of a peer.
    pub enum PeerStatus(word) {
        Connected = "connected",
        /// The peer is not connected, which is normal for an entry of the routing table.
        Known = "known",
        /// The last attempt to dial the peer failed.
        Unreachable = "gone",
    }
}

kadscope_tap::enum_with_words! {
    /// What the lists say about a peer in place of its [`PeerStatus`].
    pub enum PeerCondition(word) {
        OtherDht = "other DHT",
        Left = "left",
        Refused = "refused",
        Silent = "silent",
        Mentioned = "mentioned",
    }
}

/// A peer's role in this DHT, according to its identify message.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Role {
    /// The peer has not been identified yet.
    Unknown,
    /// The peer serves this DHT.
    Server,
    /// The peer is a client of this DHT, or serves no DHT.
    Client,
    /// The peer serves only another DHT.
    ForeignServer,
}

/// Whether a peer is worth listing once it is neither connected nor in the routing table.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Standing {
    New,
    /// The peer has been here for longer than a visit.
    Resident,
    /// The peer was only a visitor, or mDNS has forgotten it. It is kept to explain its copies and records.
    Past,
}

/// A remote peer, as seen from the local node.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Peer {
    pub id: PeerId,
    /// The ID in base58, cached because it is often searched and displayed.
    pub base58_id: String,
    /// The position in the keyspace, cached because every lookup needs it.
    pub position: Position,
    /// The common prefix length with the local node.
    pub cpl: u16,
    pub status: PeerStatus,
    pub is_in_table: bool,
    /// Whether the peer has been in the routing table before.
    pub was_in_table: bool,
    pub standing: Standing,
    /// When the peer last left, could not be dialed, or was stopped. It may have come back with an empty store.
    pub gone_at: Option<Timestamp>,
    /// All sources from which the peer was discovered.
    pub sources: BTreeSet<Via>,
    /// Whether the peer's mDNS announcement has expired.
    pub is_mdns_expired: bool,
    /// When mDNS last reported a new address.
    pub new_address_at: Option<Timestamp>,
    /// The addresses to dial, most promising first.
    pub addresses: Vec<Multiaddr>,
    /// The agent version from the identify message, without the name.
    pub agent: Option<String>,
    /// The name that the peer claims to have.
    pub name: Option<String>,
    /// The supported protocols. The list is empty until the peer is identified.
    pub protocols: Vec<String>,
    /// Whether the peer serves this DHT, or `None` if that is not known yet.
    pub is_server: Option<bool>,
    /// Whether the peer serves only another DHT.
    pub is_foreign_server: bool,
    /// Whether it did so earlier, and has not served this DHT since. After its goodbye, it serves none.
    pub was_foreign_server: bool,
    /// Whether it is a server of IPFS, and so counts as a foreign server although its protocol has the same name.
    pub is_excluded: bool,
    /// The latest round-trip time.
    pub rtt: Option<Duration>,
    /// The longest round-trip time in each five-second interval.
    pub rtt_history: TimeSeries<Duration>,
    /// The direction of the latest connection.
    pub direction: Option<Direction>,
    /// The remote address of the latest connection, if that connection was inbound.
    pub inbound_address: Option<Multiaddr>,
    /// When the current or latest connection was opened.
    pub connected_at: Option<Timestamp>,
    /// When the latest identify message arrived.
    pub identified_at: Option<Timestamp>,
    /// When the peer stopped being a server, unless it is one again.
    pub stopped_serving_at: Option<Timestamp>,
    /// When the peer last failed to respond to a ping.
    pub ping_failed_at: Option<Timestamp>,
    /// When this node last gave up waiting for the peer, or failed to dial it.
    pub failed_at: Option<Timestamp>,
    /// When that first happened since the peer was last heard from.
    pub failing_since: Option<Timestamp>,
    /// Whether the peer's arrival has been noticed. This is reset when the peer is gone.
    pub has_joined: bool,
    /// When the peer last sent anything, or `None` if it is only known from referrals.
    pub last_seen: Option<Timestamp>,
    /// When the peer was discovered.
    pub discovered_at: Timestamp,
    /// Why the last dial failed or the last connection closed.
    pub last_failure: Option<Failure>,
    /// When the peer became unreachable after having been reachable.
    pub lost_at: Option<Timestamp>,
}

impl Peer {
    /// Creates a peer of which only the ID is known.
    pub(super) fn new(id: PeerId, local_position: &Position, now: Timestamp) -> Self {
        let position = Position::from_peer(&id);
        Self {
            id,
            base58_id: id.to_base58(),
            position,
            cpl: local_position.common_prefix(&position),
            status: PeerStatus::Known,
            is_in_table: false,
            was_in_table: false,
            standing: Standing::New,
            sources: BTreeSet::new(),
            is_mdns_expired: false,
            new_address_at: None,
            addresses: Vec::new(),
            agent: None,
            name: None,
            protocols: Vec::new(),
            is_server: None,
            is_foreign_server: false,
            was_foreign_server: false,
            is_excluded: false,
            rtt: None,
            rtt_history: TimeSeries::default(),
            direction: None,
            inbound_address: None,
            connected_at: None,
            gone_at: None,
            identified_at: None,
            stopped_serving_at: None,
            ping_failed_at: None,
            failed_at: None,
            failing_since: None,
            has_joined: false,
            last_seen: None,
            discovered_at: now,
            last_failure: None,
            lost_at: None,
        }
    }

    pub(super) fn sort_key(&self) -> SortKey {
        let is_announced = self.sources.contains(&Via::Mdns) && !self.is_mdns_expired;
        SortKey {
            is_only_mentioned: self.is_only_mentioned(),
            status: self.status,
            is_announced: Reverse(is_announced),
            cpl: Reverse(self.cpl),
            id: self.id,
        }
    }

    pub(super) fn classify(&self) -> Classification {
        let role = match self.is_server {
            None => Role::Unknown,
            Some(true) => Role::Server,
            Some(false) if self.is_foreign_server => Role::ForeignServer,
            Some(false) => Role::Client,
        };
        Classification { sort_key: self.sort_key(), role, is_hidden: self.is_hidden(), is_silent: self.is_silent() }
    }

    /// A disconnected peer that leaves the routing table is no longer redialed, and so stops being silent.
    pub(super) fn set_in_table(&mut self, is_in_table: bool) {
        if self.is_in_table && !is_in_table && self.status == PeerStatus::Known {
            self.failed_at = None;
        }
        self.was_in_table |= self.is_in_table;
        self.is_in_table = is_in_table;
    }

    pub(super) fn set_source_if_unknown(&mut self, via: Via) {
        if self.sources.is_empty() {
            self.sources.insert(via);
        }
    }

    /// Appends the addresses that are new, after stripping any trailing peer ID.
    pub(super) fn add_addresses(&mut self, addresses: Vec<Multiaddr>) {
        for address in addresses.into_iter().map(strip_peer_id) {
            if self.addresses.len() < MAX_ADDRESSES && !self.addresses.contains(&address) {
                self.addresses.push(address);
            }
        }
    }

    /// Moves an address at which the peer was reached to the front of the list.
    pub(super) fn prefer_address(&mut self, address: Multiaddr) {
        let address = strip_peer_id(address);
        self.addresses.retain(|other| *other != address);
        self.addresses.insert(0, address);
        self.addresses.truncate(MAX_ADDRESSES);
    }

    /// Returns whether the peer connected from an IP address that it does not advertise, which suggests NAT.
    pub(in crate::state) fn is_behind_nat(&self) -> bool {
        let Some(host) = self.inbound_address.as_ref().and_then(|address| address.iter().next()) else { return false };
        let is_ip = host.tag().starts_with("ip");
        let is_advertised = self.addresses.iter().any(|address| address.iter().next().as_ref() == Some(&host));
        is_ip && !self.addresses.is_empty() && !is_advertised
    }

    pub fn condition(&self) -> Option<PeerCondition> {
        if self.is_foreign_server && self.status == PeerStatus::Connected {
            Some(PeerCondition::OtherDht)
        } else if self.has_left() {
            Some(PeerCondition::Left)
        } else if self.refusal().is_some() {
            Some(PeerCondition::Refused)
        } else if self.is_silent() {
            Some(PeerCondition::Silent)
        } else {
            self.is_only_mentioned().then_some(PeerCondition::Mentioned)
        }
    }

    /// Returns whether a response contained the peer, but this node has neither heard from it nor failed to reach it.
    pub fn is_only_mentioned(&self) -> bool {
        self.status == PeerStatus::Known
            && !self.is_in_table
            && self.last_seen.is_none()
            && self.sources.iter().eq(&[Via::Kad])
    }

    /// Returns whether the peer has ever been in the routing table, was found by mDNS, or was named by the user.
    pub(in crate::state) fn is_acquaintance(&self) -> bool {
        self.is_in_table || self.was_in_table || self.sources.contains(&Via::Mdns) || self.sources.contains(&Via::Dial)
    }

    pub fn is_in_other_dht(&self) -> bool {
        self.is_server == Some(false) && (self.is_foreign_server || self.was_foreign_server)
    }

    /// Returns "client" or "other DHT" unless the peer is a server of this DHT, or may be one that is saying goodbye.
    pub fn other_role(&self, now: Timestamp) -> Option<&'static str> {
        let is_leaving =
            self.stopped_serving_at.is_some_and(|at| has_said_goodbye(now.since(at), &Failure::ClosedThere));
        if self.is_in_other_dht() {
            Some(PeerCondition::OtherDht.word())
        } else {
            (self.is_server == Some(false) && !is_leaving).then_some("client")
        }
    }

    /// Returns whether lists, counts and the tree leave the peer out.
    pub fn is_hidden(&self) -> bool {
        self.standing == Standing::Past && !self.is_in_table
    }

    pub(in crate::state) fn is_kadscope(&self) -> bool {
        self.agent.as_deref().is_some_and(|agent| agent.starts_with("kadscope/"))
    }

    /// Returns whether the peer is a client that another kadscope has created for a few direct requests.
    pub fn is_temporary(&self) -> bool {
        self.is_kadscope() && self.agent.as_deref().is_some_and(|agent| agent.ends_with(PROBE_AGENT_SUFFIX))
    }

    /// Returns whether the peer has said goodbye and disconnected, and has not been seen since.
    pub fn has_left(&self) -> bool {
        self.status != PeerStatus::Connected && self.last_failure.as_ref().is_some_and(is_goodbye)
    }

    /// Returns why this node has refused the peer, or the peer this node, unless the two have connected since.
    pub fn refusal(&self) -> Option<&Failure> {
        self.last_failure.as_ref().filter(|failure| failure.is_confinement() && self.status != PeerStatus::Connected)
    }

    /// Returns `incoming` if the peer has opened the current connection, and `outgoing` if this node has.
    pub fn format_direction(&self) -> Option<&'static str> {
        if self.status != PeerStatus::Connected {
            return None;
        }
        Some(if self.direction? == Direction::In { "incoming" } else { "outgoing" })
    }

    /// Returns whether the peer has left, cannot be dialed, or no longer responds to pings.
    pub fn is_gone(&self) -> bool {
        self.status == PeerStatus::Unreachable || self.has_left() || self.misses_pings()
    }

    /// Returns whether the peer may be a server, and is not gone.
    pub fn can_store(&self) -> bool {
        self.is_server != Some(false) && !self.is_gone()
    }

    /// Returns whether the peer has sent nothing since this node gave up waiting for it, but is not lost yet.
    ///
    /// A second's delay can be enough for that, so a silent peer need not be [gone](Self::is_gone).
    pub fn is_silent(&self) -> bool {
        self.status != PeerStatus::Unreachable && self.failed_at > self.last_seen
    }

    /// Returns whether this node has heard from the peer after `time`, or has tried in vain to reach it.
    pub fn has_news_since(&self, time: Timestamp) -> bool {
        self.last_seen.max(self.failed_at) > Some(time)
    }

    /// Returns whether the peer is connected but has sent nothing since it failed to respond to a ping.
    pub(in crate::state) fn misses_pings(&self) -> bool {
        let Some(ping_failed_at) = self.ping_failed_at else { return false };
        self.status == PeerStatus::Connected && self.last_seen.is_none_or(|last_seen| last_seen < ping_failed_at)
    }

    /// Returns the latest round-trip time, unless the peer is disconnected or has stopped responding since.
    pub fn current_rtt(&self) -> Option<Duration> {
        if self.status == PeerStatus::Connected && !self.is_silent() { self.rtt } else { None }
    }

    /// Returns the first Kademlia protocol that the peer supports, or the one that it was excluded for.
    pub fn kademlia_protocol(&self) -> Option<&str> {
        if self.is_excluded {
            return Some(LAN_PROTOCOL);
        }
        self.protocols.iter().map(String::as_str).find(|protocol| is_kademlia(protocol))
    }

    /// Returns the transport of the peer's first address if kadscope can dial none of its addresses.
    pub fn unsupported_transport(&self) -> Option<Way> {
        if self.addresses.iter().any(|address| Way::from_address(address) == Way::Spoken) {
            return None;
        }
        self.addresses.first().map(Way::from_address)
    }

    /// Returns the most informative discovery source. mDNS ranks highest.
    pub fn primary_source(&self) -> Option<Via> {
        self.sources.first().copied()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn connected_peer_is_gone_after_unanswered_ping() {
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let mut peer = Peer::new(PeerId::random(), &Position::from_preimage(b"us"), at(0));
        peer.status = PeerStatus::Connected;
        peer.last_seen = Some(at(1));
        peer.ping_failed_at = Some(at(20));
        assert!(peer.is_gone());

        peer.last_seen = Some(at(21));
        assert!(!peer.is_gone(), "the peer has responded since");

        peer.ping_failed_at = Some(at(40));
        peer.status = PeerStatus::Known;
        assert!(!peer.is_gone(), "a disconnected peer is not awaited");
    }
}
