//! Guests are external peers that join the demo network over TCP.
//!
//! Only what a guest reports about itself is known. Its stored records are not.

use std::collections::{BTreeMap, BTreeSet, VecDeque};

use crate::{
    dht::{Multiaddr, PeerId, agent::Agent, short_id},
    event::NodeIndex,
    state::{name_index::NameIndex, push_bounded},
};

/// The limit on guests. It allows for a class of students, some of whom restart their nodes.
const MAX_GUESTS: usize = 100;

/// The number of probe client IDs to remember. Each is in use for at most a minute, but several can be at once.
const MAX_PROBE_CLIENTS: usize = 256;

/// The current and former guests of the demo network.
#[derive(Clone, Debug, Default)]
pub struct Guests {
    by_id: BTreeMap<PeerId, Guest>,
    pub(in crate::state) by_name: NameIndex,
    pub(in crate::state) by_short_id: NameIndex,
    /// The number of guests that have ever joined.
    total_joined: u64,
    /// The IDs of the clients that demo nodes use to probe peers, oldest first. These clients are not guests.
    probe_clients: VecDeque<PeerId>,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Guest {
    /// The guest's listen address, or else the address of its first connection.
    pub address: Multiaddr,
    /// The agent version, or `None` until the guest is identified.
    pub agent: Option<String>,
    pub name: Option<String>,
    /// Whether the guest serves this DHT, or `None` until it is identified. Routing tables contain only servers.
    pub is_server: Option<bool>,
    /// Whether the guest has stopped serving, as kadscope does before it exits.
    has_said_goodbye: bool,
    /// The indices of the demo nodes to which the guest is connected.
    pub nodes: BTreeSet<NodeIndex>,
    /// Whether the last attempt to dial the guest failed.
    pub is_unreachable: bool,
    /// The guest's rank in the order of arrival, starting at 1.
    pub arrival_rank: u64,
}

impl Guests {
    /// Registers the ID of a probe client, so that it is not mistaken for a guest.
    pub fn add_probe_client(&mut self, client: PeerId) {
        push_bounded(&mut self.probe_clients, client, MAX_PROBE_CLIENTS);
    }

    pub fn is_probe_client(&self, peer: &PeerId) -> bool {
        self.probe_clients.contains(peer)
    }

    /// Records a connection between a demo node and an external peer. Returns whether a guest has joined or returned.
    pub fn on_connected(&mut self, node_index: NodeIndex, peer: PeerId, address: Multiaddr) -> bool {
        if self.is_probe_client(&peer) {
            return false;
        }
        if let Some(guest) = self.by_id.get_mut(&peer) {
            let has_returned = guest.is_unreachable;
            guest.is_unreachable = false;
            guest.nodes.insert(node_index);
            return has_returned;
        }
        if self.by_id.len() >= MAX_GUESTS && !self.evict_idle_guest() {
            return false;
        }

        self.total_joined += 1;
        let guest = Guest {
            address,
            agent: None,
            name: None,
            is_server: None,
            has_said_goodbye: false,
            nodes: BTreeSet::from([node_index]),
            is_unreachable: false,
            arrival_rank: self.total_joined,
        };
        self.by_id.insert(peer, guest);
        self.by_short_id.rename(peer, None, Some(&short_id(&peer)));
        true
    }

    /// Evicts the oldest guest without connections, preferring unreachable ones. Returns whether one was evicted.
    fn evict_idle_guest(&mut self) -> bool {
        let idle = self.by_id.iter().filter(|(_, guest)| guest.nodes.is_empty());
        let Some((&peer, guest)) = idle.min_by_key(|(_, guest)| (!guest.is_unreachable, guest.arrival_rank)) else {
            return false;
        };
        self.by_name.rename(peer, guest.name.as_deref(), None);
        self.by_short_id.rename(peer, Some(&short_id(&peer)), None);
        self.by_id.remove(&peer);
        true
    }

    pub fn on_identified(&mut self, peer: &PeerId, agent: String, listen_address: Option<Multiaddr>, is_server: bool) {
        let Some(guest) = self.by_id.get_mut(peer) else { return };
        guest.has_said_goodbye = !is_server && (guest.has_said_goodbye || guest.is_server == Some(true));
        guest.is_server = Some(is_server);
        let Agent { program, name } = agent.into();
        guest.agent = Some(program);
        self.by_name.rename(*peer, guest.name.as_deref(), name.as_deref());
        guest.name = name;
        if let Some(address) = listen_address {
            guest.address = address;
        }
    }

    /// Records that a demo node is no longer connected to a guest. Returns whether the guest has left. After its
    /// goodbye, it is in no routing table, so no dial would find that out.
    pub fn on_disconnected(&mut self, node_index: NodeIndex, peer: &PeerId) -> bool {
        let Some(guest) = self.by_id.get_mut(peer) else { return false };
        guest.nodes.remove(&node_index);
        guest.has_said_goodbye && self.on_dial_failed(peer)
    }

    /// Records that a demo node has lost all its connections.
    pub fn on_node_disconnected(&mut self, node_index: NodeIndex) {
        for guest in self.by_id.values_mut() {
            guest.nodes.remove(&node_index);
        }
    }

    /// Records a failed dial. Returns whether the peer is a guest that has only now turned out to have left.
    pub fn on_dial_failed(&mut self, peer: &PeerId) -> bool {
        match self.by_id.get_mut(peer) {
            Some(guest) if guest.nodes.is_empty() && !guest.is_unreachable => {
                guest.is_unreachable = true;
                true
            }
            _ => false,
        }
    }

    /// Returns the guests that are not known to have left.
    pub fn present(&self) -> impl Iterator<Item = &PeerId> {
        self.by_id.iter().filter(|(_, guest)| !guest.is_unreachable).map(|(peer, _)| peer)
    }

    /// Returns the present guests that may be in routing tables, which includes those not yet identified.
    pub fn servers(&self) -> impl Iterator<Item = &PeerId> {
        self.by_id
            .iter()
            .filter(|(_, guest)| !guest.is_unreachable && guest.is_server != Some(false))
            .map(|(peer, _)| peer)
    }

    pub fn iter(&self) -> impl ExactSizeIterator<Item = (&PeerId, &Guest)> {
        self.by_id.iter()
    }

    pub fn get(&self, peer: &PeerId) -> Option<&Guest> {
        self.by_id.get(peer)
    }

    pub fn contains(&self, peer: &PeerId) -> bool {
        self.by_id.contains_key(peer)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn guest_leaves_with_the_last_connection_after_its_goodbye() {
        let mut guests = Guests::default();
        let peer = PeerId::random();
        guests.on_connected(NodeIndex::FIRST, peer, Multiaddr::empty());
        guests.on_connected(NodeIndex(7), peer, Multiaddr::empty());
        for is_server in [true, false, false] {
            guests.on_identified(&peer, "kadscope".to_owned(), None, is_server);
        }
        assert!(!guests.on_disconnected(NodeIndex::FIRST, &peer));
        assert!(guests.on_disconnected(NodeIndex(7), &peer));
    }

    #[test]
    fn guest_joins_once_and_leaves_when_unreachable() {
        let mut guests = Guests::default();
        let peer = PeerId::random();
        assert!(guests.on_connected(NodeIndex::FIRST, peer, Multiaddr::empty()));
        assert!(!guests.on_connected(NodeIndex(7), peer, Multiaddr::empty()), "the guest has already joined");
        assert!(!guests.on_dial_failed(&peer), "n0 and n7 are still connected to the guest");

        guests.on_disconnected(NodeIndex::FIRST, &peer);
        guests.on_node_disconnected(NodeIndex(7));
        assert_eq!(guests.present().count(), 1, "a guest remains after its connections close");

        assert!(guests.on_dial_failed(&peer));
        assert!(!guests.on_dial_failed(&peer), "the guest has already left");
        assert_eq!(guests.present().count(), 0);
        assert_eq!(guests.iter().len(), 1);

        assert!(guests.on_connected(NodeIndex::FIRST, peer, Multiaddr::empty()), "the guest has returned");
        assert!(!guests.on_dial_failed(&PeerId::random()), "an unknown peer is not a guest");
    }

    #[test]
    fn absent_guests_are_dropped_first() {
        let mut guests = Guests::default();
        let peers: Vec<PeerId> = (0..MAX_GUESTS).map(|_| PeerId::random()).collect();
        for peer in &peers {
            assert!(guests.on_connected(NodeIndex::FIRST, *peer, Multiaddr::empty()));
        }
        assert!(
            !guests.on_connected(NodeIndex::FIRST, PeerId::random(), Multiaddr::empty()),
            "connected guests are never evicted"
        );

        guests.on_disconnected(NodeIndex::FIRST, &peers[7]);
        guests.on_disconnected(NodeIndex::FIRST, &peers[9]);
        assert!(guests.on_dial_failed(&peers[9]));
        for evicted in [9, 7] {
            assert!(guests.on_connected(NodeIndex::FIRST, PeerId::random(), Multiaddr::empty()));
            assert!(
                !guests.contains(&peers[evicted]),
                "guests that left are dropped first, then those without a connection"
            );
        }
        assert_eq!(guests.iter().len(), MAX_GUESTS);
    }
}
