//! Recognizes a firewall between this node and a peer on the local network: the peer's mDNS announcements arrive, but
//! connections to it time out.

use std::{fmt, net::IpAddr, time::Duration};

use libp2p::multiaddr::Protocol;

use crate::{
    dht::{AddressScope, Failure, MDNS_QUERY_INTERVALS, Multiaddr, PeerId, short_id},
    format::pluralize,
    state::{Peer, PeerStatus, State, peers::mdns::ReceivedAnnouncement},
};

/// A peer that has been silent for this long has missed two mDNS queries, and has probably stopped. Its announcement
/// stays valid for several more minutes.
const MAX_ANNOUNCEMENT_AGE: Duration = Duration::from_secs(2 * MDNS_QUERY_INTERVALS.end.as_secs() + 10);
/// A dial that fails this soon after a peer has announced a new address may have gone to the old one.
const NEW_ADDRESS_GRACE: Duration = Duration::from_secs(20);

/// The peers that seem to be behind a firewall. The `Display` implementation explains the problem and its remedy.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FirewallDiagnosis {
    /// The affected peer with the most recent announcement.
    pub peer: PeerId,
    /// The address from which that peer announces itself.
    pub host: IpAddr,
    /// The number of other peers with the same symptoms.
    pub other_peers: usize,
    remote_port: Option<Port>,
    local_port: Option<Port>,
}

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
enum Port {
    Tcp(u16),
    Udp(u16),
}

impl State {
    /// Returns a diagnosis if any peer announces itself by mDNS while connections to it time out.
    pub fn firewall_diagnosis(&self) -> Option<FirewallDiagnosis> {
        let blocked: Vec<(&Peer, &ReceivedAnnouncement)> = self
            .mdns
            .announcements
            .iter()
            .filter(|(_, announcement)| self.mdns.reported_at.since(announcement.received_at) <= MAX_ANNOUNCEMENT_AGE)
            .filter_map(|(id, announcement)| Some((self.peers.get(id)?, announcement)))
            .filter(|(peer, announcement)| is_blocked(peer, announcement))
            .collect();
        let (peer, announcement) = blocked.iter().max_by_key(|(_, announcement)| announcement.received_at)?;
        Some(FirewallDiagnosis {
            peer: peer.id,
            host: announcement.sender,
            other_peers: blocked.len() - 1,
            remote_port: port_to_open(&peer.addresses),
            local_port: port_to_open(&self.listen_addresses),
        })
    }
}

fn is_blocked(peer: &Peer, announcement: &ReceivedAnnouncement) -> bool {
    let times_out = peer.status == PeerStatus::Unreachable && peer.last_failure == Some(Failure::TimedOut);
    // Connections to a laptop that has just gone to sleep time out, too. A peer that was connected before therefore
    // counts only if it has announced itself since it was lost.
    let is_running = peer.lost_at.is_some_and(|lost| announcement.received_at > lost);
    let has_tried_latest_address = peer.failed_at > peer.new_address_at.map(|at| at.after(NEW_ADDRESS_GRACE));
    let is_evidence = peer.connected_at.is_none() || (is_running && has_tried_latest_address);
    times_out && is_evidence && !peer.is_mdns_expired
}

/// Returns the port of an address that other machines can dial, preferring TCP. mDNS finds only IPv4 addresses.
fn port_to_open(addresses: &[Multiaddr]) -> Option<Port> {
    let reachable =
        addresses.iter().filter(|address| AddressScope::from_address(address) != Some(AddressScope::Machine));
    let ports = reachable.filter_map(|address| {
        let mut parts = address.iter();
        match (parts.next()?, parts.next()?) {
            (Protocol::Ip4(_), Protocol::Tcp(port)) => Some(Port::Tcp(port)),
            (Protocol::Ip4(_), Protocol::Udp(port)) => Some(Port::Udp(port)),
            _ => None,
        }
    });
    ports.min()
}

impl fmt::Display for Port {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Tcp(port) => write!(f, "TCP port {port}"),
            Self::Udp(port) => write!(f, "UDP port {port}"),
        }
    }
}

impl fmt::Display for FirewallDiagnosis {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "cannot connect to {} at {}", short_id(&self.peer), self.host)?;
        match self.other_peers {
            0 => f.write_str(". It is visible")?,
            count => write!(f, " and {}. They are visible", pluralize(count, "other peer"))?,
        }
        f.write_str(" via mDNS, but connections time out (probably a firewall)")?;
        // One open port is enough, because requests travel in both directions over a connection.
        let local = self.local_port.map(|port| format!("{port} on this machine"));
        let remote = self.remote_port.map(|port| format!("{port} on {}", self.host));
        let ports: Vec<String> = local.into_iter().chain(remote).collect();
        if !ports.is_empty() {
            write!(f, ". Open {}", ports.join(", or "))?;
        }
        f.write_str(". To choose a fixed port, start with --listen /ip4/0.0.0.0/tcp/4001")
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        dht::{Direction, NodeEvent, PROTOCOL, SessionInfo, Timestamp, Via},
        event::{Announcement, Event, MdnsReport},
    };

    /// Applies the events of an mDNS announcement with a new address.
    fn announce(state: &mut State, peer: PeerId, at: Timestamp) {
        let announcement = Announcement {
            peer,
            from: [10, 0, 0, 9].into(),
            ago: Duration::ZERO,
            expires_in: Duration::from_secs(360),
            unusable: None,
        };
        state.apply(&NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: Vec::new() }.into(), at);
        state.apply(&Event::Mdns(MdnsReport { announcements: vec![announcement], ..MdnsReport::default() }), at);
    }

    #[test]
    fn dial_that_may_have_started_before_a_move_is_no_evidence() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let peer = PeerId::random();
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let timeout = Event::from(NodeEvent::DialFailed { peer, failure: Failure::TimedOut });
        announce(&mut state, peer, at(0));
        let connected = NodeEvent::Connected { peer, direction: Direction::Out, address: Multiaddr::empty() };
        state.apply(&connected.into(), at(1));
        let protocols = vec![PROTOCOL.to_owned()];
        state.apply(
            &NodeEvent::Identified { peer, agent: String::new(), protocols, addresses: Vec::new() }.into(),
            at(1),
        );
        state.apply(&NodeEvent::Disconnected { peer, failure: Failure::TimedOut }.into(), at(60));
        state.apply(&timeout, at(75));

        announce(&mut state, peer, at(80));
        state.apply(&timeout, at(100));
        assert_eq!(state.firewall_diagnosis(), None);

        state.apply(&timeout, at(101));
        assert!(state.firewall_diagnosis().is_some());
    }

    #[test]
    fn diagnosis_ends_when_the_peer_stops_announcing_itself() {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let peer = PeerId::random();
        let start = Timestamp::default();
        announce(&mut state, peer, start);
        state.apply(&NodeEvent::DialFailed { peer, failure: Failure::TimedOut }.into(), start);
        assert_eq!(state.firewall_diagnosis().map(|diagnosis| diagnosis.peer), Some(peer));

        state.apply(&Event::Mdns(MdnsReport::default()), start.after(Duration::from_secs(61)));
        assert!(state.firewall_diagnosis().is_some(), "the peer may have missed only one query");

        state.apply(&Event::Mdns(MdnsReport::default()), start.after(Duration::from_secs(75)));
        assert_eq!(state.firewall_diagnosis(), None);
    }
}
