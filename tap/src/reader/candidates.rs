//! Predicts which peer a query will contact next.
//!
//! kad does not say which query a dial belongs to. But every query contacts the closest peer that it knows of and has
//! not contacted yet, and that rule can be replayed here.

use std::collections::BTreeMap;

use libp2p::PeerId;

use crate::{Distance, Position};

/// The peers that a query knows of, ordered by their distance to its target.
pub(super) struct Candidates {
    target: Position,
    by_distance: BTreeMap<Distance, Candidate>,
}

struct Candidate {
    peer: PeerId,
    state: CandidateState,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum CandidateState {
    NotContacted,
    Contacted,
    Responded,
}

impl Candidates {
    pub(super) fn new(target: Position, initial_peers: &[PeerId]) -> Self {
        let mut candidates = Self { target, by_distance: BTreeMap::new() };
        candidates.add_peers(initial_peers);
        candidates
    }

    /// Returns the peer that the next request will go to, and marks it as contacted.
    pub(super) fn contact_next(&mut self) -> Option<PeerId> {
        let next = self.by_distance.values_mut().find(|candidate| candidate.state == CandidateState::NotContacted)?;
        next.state = CandidateState::Contacted;
        Some(next.peer)
    }

    /// Adds peers that the query has learned of. Peers that are already known keep their state.
    pub(super) fn add_peers<'a>(&mut self, peers: impl IntoIterator<Item = &'a PeerId>) {
        for &peer in peers {
            let distance = self.distance_to_target(&peer);
            self.by_distance.entry(distance).or_insert(Candidate { peer, state: CandidateState::NotContacted });
        }
    }

    pub(super) fn mark_responded(&mut self, peer: PeerId) {
        let distance = self.distance_to_target(&peer);
        self.by_distance.insert(distance, Candidate { peer, state: CandidateState::Responded });
    }

    /// Starts the store phase, which contacts the peers that responded to the lookup a second time.
    pub(super) fn start_store_phase(&mut self) {
        self.by_distance.retain(|_, candidate| candidate.state == CandidateState::Responded);
        for candidate in self.by_distance.values_mut() {
            candidate.state = CandidateState::NotContacted;
        }
    }

    fn distance_to_target(&self, peer: &PeerId) -> Distance {
        Position::from_peer(peer).distance(&self.target)
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn closest_uncontacted_peer_is_next() {
        let target = Position::from_peer(&PeerId::random());
        let mut peers: Vec<PeerId> = (0..4).map(|_| PeerId::random()).collect();
        peers.sort_by_key(|peer| Position::from_peer(peer).distance(&target));

        let mut candidates = Candidates::new(target, &peers[1..3]);
        assert_eq!(candidates.contact_next(), Some(peers[1]));

        candidates.mark_responded(peers[1]);
        candidates.add_peers(&peers);
        assert_eq!(candidates.contact_next(), Some(peers[0]));
        assert_eq!(candidates.contact_next(), Some(peers[2]));
        assert_eq!(candidates.contact_next(), Some(peers[3]));

        candidates.start_store_phase();
        assert_eq!(candidates.contact_next(), Some(peers[1]));
        assert_eq!(candidates.contact_next(), None, "only one peer responded to the lookup");
    }
}
