//! Works out which values a server needs from this node when one of the two joins or leaves.

use std::time::Instant;

use super::{
    entry::Entry,
    servers::{Neighbor, Newcomer},
};
use crate::dht::Position;

/// The number of nodes that send a value to a newcomer. If all holders did, the cost would grow with their number.
const SENDER_COUNT: usize = 2;

/// This node and the peers around it.
pub(super) struct Neighborhood {
    pub(super) local_position: Position,
    pub(super) neighbors: Vec<Neighbor>,
    pub(super) k: usize,
}

impl Neighborhood {
    /// Returns whether this node should hand a value over to a newcomer.
    pub(super) fn owes(&self, newcomer: &Newcomer, entry: &Entry) -> bool {
        let recipient = self.neighbors.iter().find(|neighbor| neighbor.peer == newcomer.peer);
        recipient.is_some_and(|recipient| self.lacks(recipient, entry)) && self.is_sender(entry, newcomer.joined_at)
    }

    /// Returns whether this node can leave, because some peer holds a value and none of the closest still needs it.
    pub(super) fn is_covered(&self, entry: &Entry) -> bool {
        let has_holder = self.neighbors.iter().filter_map(|neighbor| neighbor.id).any(|id| entry.is_held_by(id));
        has_holder && !self.neighbors.iter().any(|neighbor| self.lacks(neighbor, entry))
    }

    /// Returns whether a peer is among the k closest to a value, and is not known to hold it.
    fn lacks(&self, peer: &Neighbor, entry: &Entry) -> bool {
        let is_informed = peer.id.is_some_and(|id| entry.informed.contains(&id));
        !is_informed && self.closer_than(&peer.position, entry).nth(self.k - 1).is_none()
    }

    /// Returns whether this node is one of the closest to a value, among those that had their values at `time`.
    fn is_sender(&self, entry: &Entry, time: Instant) -> bool {
        let is_settled = |neighbor: &&Neighbor| neighbor.settled_at.is_some_and(|settled_at| settled_at <= time);
        self.closer_than(&self.local_position, entry).filter(is_settled).nth(SENDER_COUNT - 1).is_none()
    }

    fn closer_than(&self, position: &Position, entry: &Entry) -> impl Iterator<Item = &Neighbor> {
        let key = entry.position;
        let limit = position.distance(&key);
        self.neighbors.iter().filter(move |neighbor| neighbor.position.distance(&key) < limit)
    }
}
