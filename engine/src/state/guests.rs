//! Guests: peers that join the demo network from outside, over TCP. Only what they report about themselves is known,
//! not what they store.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use super::push_latest;
use crate::dht::{Multiaddr, PeerId};

/// Guests kept: a class of students, and the nodes that some of them restarted.
const MAX_GUESTS: usize = 100;

/// IDs kept of the clients for direct queries: each is in use for a minute at most, some at the same time.
const MAX_ASKERS: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct Guests {
    by_id: BTreeMap<PeerId, Guest>,
    /// Number of guests so far.
    came: u64,
    /// IDs of the clients that demo nodes use for direct queries, newest last: these are not guests.
    askers: VecDeque<PeerId>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Guest {
    /// Its listen address, or else the address at which it was met.
    pub address: Multiaddr,
    /// Its program; `None` until identified.
    pub agent: Option<String>,
    /// Whether it serves this DHT; `None` until identified. Routing tables contain only servers.
    pub is_server: Option<bool>,
    /// Numbers of the demo nodes that it is connected to.
    pub nodes: BTreeSet<usize>,
    /// Whether the last attempt to reach it failed.
    pub is_gone: bool,
    /// Its place in the order of arrival.
    pub number: u64,
}

impl Guests {
    /// Records a client ID that is not a guest.
    pub fn leave_out(&mut self, asker: PeerId) {
        push_latest(&mut self.askers, asker, MAX_ASKERS);
    }

    /// Records a connection to a demo node. Returns whether a guest has joined or returned.
    pub fn met(&mut self, node: usize, peer: PeerId, address: Multiaddr) -> bool {
        let is_new = !self.by_id.contains_key(&peer);
        if self.askers.contains(&peer) || (is_new && self.by_id.len() >= MAX_GUESTS && !self.make_room()) {
            return false;
        }
        self.came += u64::from(is_new);
        let number = self.came;
        let new = Guest { address, agent: None, is_server: None, nodes: BTreeSet::new(), is_gone: false, number };
        let guest = self.by_id.entry(peer).or_insert(new);
        guest.nodes.insert(node);
        is_new || std::mem::take(&mut guest.is_gone)
    }

    /// Drops an unreachable guest, or else one without connections, the earliest first. Returns whether there was one.
    fn make_room(&mut self) -> bool {
        let idle = self.by_id.iter().filter(|(_, guest)| guest.nodes.is_empty());
        let first = idle.min_by_key(|(_, guest)| (!guest.is_gone, guest.number)).map(|(peer, _)| *peer);
        first.is_some_and(|peer| self.by_id.remove(&peer).is_some())
    }

    pub fn identified(&mut self, peer: &PeerId, agent: String, address: Option<Multiaddr>, is_server: bool) {
        if let Some(guest) = self.by_id.get_mut(peer) {
            guest.is_server = Some(is_server);
            guest.agent = Some(agent);
            guest.address = address.unwrap_or_else(|| guest.address.clone());
        }
    }

    /// Records that a demo node is no longer connected to the guest.
    pub fn parted(&mut self, node: usize, peer: &PeerId) {
        if let Some(guest) = self.by_id.get_mut(peer) {
            guest.nodes.remove(&node);
        }
    }

    /// Records that a demo node has no connections left.
    pub fn parted_from_all(&mut self, node: usize) {
        self.by_id.values_mut().for_each(|guest| _ = guest.nodes.remove(&node));
    }

    /// Records that a guest could not be reached. Returns whether it has left just now.
    pub fn unreached(&mut self, peer: &PeerId) -> bool {
        let lost = self.by_id.get_mut(peer).filter(|guest| guest.nodes.is_empty() && !guest.is_gone);
        lost.map(|guest| guest.is_gone = true).is_some()
    }

    /// Returns the guests that are reachable, as far as is known.
    pub fn present(&self) -> impl Iterator<Item = &PeerId> {
        self.by_id.iter().filter(|(_, guest)| !guest.is_gone).map(|(peer, _)| peer)
    }

    /// Returns those of them that may be in routing tables.
    pub fn servers(&self) -> impl Iterator<Item = &PeerId> {
        let serves = |guest: &Guest| !guest.is_gone && guest.is_server != Some(false);
        self.by_id.iter().filter(move |(_, guest)| serves(guest)).map(|(peer, _)| peer)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&PeerId, &Guest)> {
        self.by_id.iter()
    }

    pub fn contains(&self, peer: &PeerId) -> bool {
        self.by_id.contains_key(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guest_joins_once_and_leaves_when_unreachable() {
        let (mut guests, peer, here) = (Guests::default(), PeerId::random(), Multiaddr::empty());
        assert!(guests.met(0, peer, here.clone()) && !guests.met(7, peer, here.clone()));
        assert!(!guests.unreached(&peer), "n0 and n7 are still connected to the guest");
        guests.parted(0, &peer);
        guests.parted_from_all(7);
        assert_eq!(guests.present().count(), 1, "a guest remains after its connections close");
        assert!(guests.unreached(&peer) && !guests.unreached(&peer));
        assert_eq!((guests.present().count(), guests.iter().len()), (0, 1));
        assert!(guests.met(0, peer, here), "the guest has returned");
        assert!(!guests.unreached(&PeerId::random()), "an unknown peer is not a guest");
    }

    #[test]
    fn absent_guests_are_dropped_first() {
        let (mut guests, here) = (Guests::default(), Multiaddr::empty());
        let first: Vec<PeerId> = (0..MAX_GUESTS).map(|_| PeerId::random()).collect();
        assert!(first.iter().all(|peer| guests.met(0, *peer, here.clone())));
        assert!(!guests.met(0, PeerId::random(), here.clone()), "all are connected");
        for at in [7, 9] {
            guests.parted(0, &first[at]);
        }
        assert!(guests.unreached(&first[9]));
        for gone in [9, 7] {
            assert!(guests.met(0, PeerId::random(), here.clone()));
            assert!(
                !guests.contains(&first[gone]),
                "guests that left are dropped first, then those without a connection"
            );
        }
        assert_eq!(guests.iter().len(), MAX_GUESTS);
    }
}
