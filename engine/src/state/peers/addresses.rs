//! The addresses that responses have returned for other peers, and the results of dialing them.

use std::collections::VecDeque;

use crate::{
    dht::{Direction, Multiaddr, PeerId, Way},
    event::{AddressReport, DialStatus, MAX_PEER_ADDRESSES},
    state::{HashMap, State},
};

/// The limit on peers, which covers a few dozen lookups on a large network. It exceeds the node's own limit, because the
/// node does not report an address again while it remembers it.
const MAX_PEERS: usize = 4_096;

/// The addresses of the peers that were reported most recently.
#[derive(Clone, Debug, Default)]
pub struct AddressLog {
    by_peer: HashMap<PeerId, Vec<AddressReport>>,
    /// The peers in `by_peer`, oldest first.
    order: VecDeque<PeerId>,
}

impl AddressLog {
    pub fn get(&self, peer: &PeerId) -> &[AddressReport] {
        self.by_peer.get(peer).map_or(&[], Vec::as_slice)
    }

    /// Returns all peers with their addresses, oldest first.
    pub fn iter(&self) -> impl Iterator<Item = (PeerId, &[AddressReport])> {
        self.order.iter().map(|peer| (*peer, self.get(peer)))
    }

    /// Adds addresses and results. A less informative result does not replace an earlier one.
    fn merge(&mut self, peer: PeerId, reports: &[AddressReport]) -> bool {
        if reports.is_empty() {
            return false;
        }
        if !self.by_peer.contains_key(&peer) {
            if self.order.len() == MAX_PEERS
                && let Some(oldest) = self.order.pop_front()
            {
                self.by_peer.remove(&oldest);
            }
            self.order.push_back(peer);
        }

        let known = self.by_peer.entry(peer).or_default();
        for report in reports.iter().take(MAX_PEER_ADDRESSES) {
            match known.iter_mut().find(|known| known.address == report.address) {
                Some(known) if is_less_informative(report.status, known.status) => {}
                Some(known) => known.clone_from(report),
                None => known.push(report.clone()),
            }
        }
        known.drain(..known.len().saturating_sub(MAX_PEER_ADDRESSES));
        true
    }

    /// Notes that kad is dialing a peer. It dials every address for which the node has a transport.
    pub(in crate::state) fn on_dialing(&mut self, peer: &PeerId) {
        for report in self.by_peer.get_mut(peer).into_iter().flatten() {
            let is_new = report.status == DialStatus::NotTried && report.failure.is_none();
            if is_new && Way::from_address(&report.address) == Way::Spoken {
                report.status = DialStatus::Pending;
            }
        }
    }

    /// Ends a dial of kad. The node reports the addresses that have failed in a separate event.
    pub(in crate::state) fn on_dial_failed(&mut self, peer: &PeerId) {
        self.replace_pending(peer, DialStatus::NotTried);
    }

    /// Ends a dial of kad. `dialed` is the address of the connection, unless the peer has dialed this node.
    pub(in crate::state) fn on_connected(&mut self, peer: PeerId, dialed: Option<&Multiaddr>) {
        self.replace_pending(&peer, DialStatus::Canceled);
        if let Some(address) = dialed
            && self.by_peer.contains_key(&peer)
        {
            self.merge(peer, &[AddressReport::new(address.clone(), DialStatus::Reached)]);
        }
    }

    fn replace_pending(&mut self, peer: &PeerId, status: DialStatus) {
        for report in self.by_peer.get_mut(peer).into_iter().flatten() {
            if report.status == DialStatus::Pending {
                report.status = status;
            }
        }
    }
}

fn is_less_informative(later: DialStatus, earlier: DialStatus) -> bool {
    match later {
        DialStatus::NotTried => earlier != DialStatus::NotTried,
        DialStatus::Canceled => earlier == DialStatus::Failed,
        _ => false,
    }
}

impl State {
    /// Adds reports about a peer's addresses. This node may have dialed the peer before any response returned it.
    pub(in crate::state) fn add_address_reports(&mut self, id: PeerId, reports: &[AddressReport]) -> bool {
        if self.address_log.get(&id).is_empty()
            && let Some(peer) =
                self.peers.get(&id).filter(|peer| peer.direction == Some(Direction::Out) && !peer.is_gone())
            && let Some(dialed) = peer.addresses.first()
        {
            self.address_log.merge(id, &[AddressReport::new(dialed.clone(), DialStatus::Reached)]);
        }
        self.address_log.merge(id, reports)
    }

    /// Returns every known address of a peer: those from its connections and its own reports, then those from responses.
    pub fn all_addresses(&self, peer: &PeerId) -> Vec<Multiaddr> {
        let mut addresses = self.peers.get(peer).map_or_default(|peer| peer.addresses.clone());
        for report in self.address_log.get(peer) {
            if !addresses.contains(&report.address) {
                addresses.push(report.address.clone());
            }
        }
        addresses
    }

    /// Formats every known address of a peer, with the result of dialing it where that is tracked.
    pub fn format_addresses(&self, peer: &PeerId) -> Vec<String> {
        let reports = self.address_log.get(peer);
        let format = |address: Multiaddr| match reports.iter().find(|report| report.address == address) {
            Some(report) => report.to_string(),
            None => address.to_string(),
        };
        self.all_addresses(peer).into_iter().map(format).collect()
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::dht::Failure;

    fn address(port: usize) -> Multiaddr {
        format!("/ip4/10.0.0.1/tcp/{port}").parse().expect("valid multiaddr")
    }

    fn untried(port: usize) -> AddressReport {
        AddressReport::new(address(port), DialStatus::NotTried)
    }

    #[test]
    fn result_survives_when_address_is_returned_again() {
        let peer = PeerId::random();
        let refused = AddressReport::from_failure(address(1), Failure::Refused);
        let mut log = AddressLog::default();
        log.merge(peer, std::slice::from_ref(&refused));
        log.merge(peer, &[untried(1), untried(2)]);
        assert_eq!(log.get(&peer), [refused, untried(2)]);
    }

    #[test]
    fn oldest_addresses_and_peers_are_dropped() {
        let first = PeerId::random();
        let mut log = AddressLog::default();
        for port in 1..=MAX_PEER_ADDRESSES + 1 {
            log.merge(first, &[untried(port)]);
        }
        assert_eq!(log.get(&first).len(), MAX_PEER_ADDRESSES);
        assert_eq!(log.get(&first)[0], untried(2));

        for _ in 0..MAX_PEERS {
            log.merge(PeerId::random(), &[untried(1)]);
        }
        assert_eq!(log.iter().count(), MAX_PEERS);
        assert_eq!(log.get(&first), []);
    }
}
