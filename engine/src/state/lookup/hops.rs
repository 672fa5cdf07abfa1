//! All peers that a lookup has found, sorted by distance to the key. They are boxed, so that inserting many moves only
//! pointers.

use super::Hop;
use crate::dht::Distance;

/// Peers by their distance to the key, which is as unique as their IDs.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Hops {
    closest_first: Vec<(Distance, Box<Hop>)>,
}

impl Hops {
    pub fn len(&self) -> usize {
        self.closest_first.len()
    }

    pub fn is_empty(&self) -> bool {
        self.closest_first.is_empty()
    }

    /// Returns the peers with their distances, closest first.
    pub fn iter(&self) -> impl DoubleEndedIterator<Item = (&Distance, &Hop)> {
        self.closest_first.iter().map(|(place, hop)| (place, hop.as_ref()))
    }

    /// Returns the peers, closest first.
    pub fn values(&self) -> impl DoubleEndedIterator<Item = &Hop> {
        self.iter().map(|(_, hop)| hop)
    }

    /// Returns the distances, closest first.
    pub fn keys(&self) -> impl DoubleEndedIterator<Item = &Distance> {
        self.iter().map(|(place, _)| place)
    }

    pub fn get(&self, place: &Distance) -> Option<&Hop> {
        self.find(place).ok().map(|at| self.closest_first[at].1.as_ref())
    }

    pub(super) fn get_mut(&mut self, place: &Distance) -> Option<&mut Hop> {
        self.find(place).ok().map(|at| self.closest_first[at].1.as_mut())
    }

    /// Adds a peer at this distance, if there is none. Returns whether it did.
    pub(super) fn insert(&mut self, place: Distance, new: impl FnOnce() -> Hop) -> bool {
        let Err(at) = self.find(&place) else { return false };
        self.closest_first.insert(at, (place, Box::new(new())));
        true
    }

    pub(super) fn remove(&mut self, place: &Distance) {
        if let Ok(at) = self.find(place) {
            self.closest_first.remove(at);
        }
    }

    /// Drops the peers for which `keeps` returns false; it is called for the closest first.
    pub(super) fn retain(&mut self, mut keeps: impl FnMut(&Hop) -> bool) {
        self.closest_first.retain(|(_, hop)| keeps(hop));
        self.closest_first.shrink_to_fit();
    }

    fn find(&self, place: &Distance) -> Result<usize, usize> {
        self.closest_first.binary_search_by_key(place, |(place, _)| *place)
    }
}
