//! The peers that a lookup has discovered, sorted by distance to the key.

use super::LookupPeer;
use crate::dht::Distance;

/// A sorted map from distance to peer. A distance to the key identifies a peer as uniquely as its ID does.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct LookupPeers {
    /// The entries, closest first. Peers are boxed so that an insertion moves little memory.
    entries: Vec<(Distance, Box<LookupPeer>)>,
}

impl LookupPeers {
    pub fn len(&self) -> usize {
        self.entries.len()
    }

    pub fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the peers with their distances, closest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&Distance, &LookupPeer)> {
        self.entries.iter().map(|(distance, peer)| (distance, peer.as_ref()))
    }

    /// Returns the peers, closest first.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &LookupPeer> {
        self.iter().map(|(_, peer)| peer)
    }

    /// Returns the distances, closest first.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &Distance> {
        self.iter().map(|(distance, _)| distance)
    }

    pub fn get(&self, distance: &Distance) -> Option<&LookupPeer> {
        self.search(distance).ok().map(|index| self.entries[index].1.as_ref())
    }

    pub(super) fn get_mut(&mut self, distance: &Distance) -> Option<&mut LookupPeer> {
        self.search(distance).ok().map(|index| self.entries[index].1.as_mut())
    }

    /// Inserts the result of `create` unless there is already a peer at `distance`. Returns whether it was inserted.
    pub(super) fn insert_with(&mut self, distance: Distance, create: impl FnOnce() -> LookupPeer) -> bool {
        let Err(index) = self.search(&distance) else { return false };
        self.entries.insert(index, (distance, Box::new(create())));
        true
    }

    pub(super) fn remove(&mut self, distance: &Distance) {
        if let Ok(index) = self.search(distance) {
            self.entries.remove(index);
        }
    }

    /// Keeps only the peers for which `predicate` returns `true`, visiting the closest first.
    pub(super) fn retain(&mut self, mut predicate: impl FnMut(&LookupPeer) -> bool) {
        self.entries.retain(|(_, peer)| predicate(peer));
        self.entries.shrink_to_fit();
    }

    fn search(&self, distance: &Distance) -> Result<usize, usize> {
        self.entries.binary_search_by_key(distance, |(distance, _)| *distance)
    }
}
