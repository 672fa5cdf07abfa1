//! Ends a lookup that has a good result and is only waiting for slow peers.
//!
//! kad waits ten seconds for each of the k closest peers. It does not reveal the state of a lookup, so that state is
//! rebuilt here from the requests.

use std::{
    collections::{BTreeMap, HashSet},
    time::SystemTime,
};

use libp2p::PeerId;

use super::Action;
use crate::dht::{Distance, Key, Phase, Position, Rpc, SignedValue, name};

/// What a lookup must have found before it may leave slow peers behind.
pub(in crate::node) enum Goal {
    /// `quorum` other peers have returned the same valid value, and no different value has been seen.
    Value {
        quorum: usize,
        /// The first value that was seen, starting with this node's own copy.
        value: Option<Vec<u8>>,
    },
    /// A peer has returned a provider other than this node.
    Provider,
    /// A peer has responded.
    AnyPeer,
    /// A peer has responded, and the peer whose ID is the key has been discovered.
    TargetPeer,
    /// The peers that have responded take the query's record. Only the node can tell that, so it is asked with
    /// [`Action::TryStoring`] once `quorum` peers have responded.
    Store { quorum: usize, was_asked: bool },
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Progress {
    /// The peer has not been queried, or its response is not overdue.
    Awaited,
    Slow,
    Responded,
    Failed,
}

/// The state of a lookup that may end early.
pub(in crate::node) struct EarlyEnd {
    local_peer: PeerId,
    key: Key,
    target: Position,
    k: usize,
    goal: Goal,
    /// The peers that the lookup has discovered, closest first.
    peers: BTreeMap<Distance, (PeerId, Progress)>,
    /// The peers that returned the value, or a provider other than this node.
    holders: HashSet<PeerId>,
    /// Whether a value was seen that a slow peer could improve on.
    is_in_doubt: bool,
    /// Whether the latest response has left the k closest peers unchanged.
    is_settled: bool,
}

impl EarlyEnd {
    /// Tracks a lookup that starts from the `known` peers and has not sent a request yet.
    pub(in crate::node) fn new(local_peer: PeerId, key: &Key, k: usize, goal: Goal, known: &[PeerId]) -> Self {
        let mut early_end = Self {
            local_peer,
            key: key.clone(),
            target: key.position(),
            k,
            goal,
            peers: BTreeMap::new(),
            holders: HashSet::new(),
            is_in_doubt: false,
            is_settled: false,
        };
        early_end.discover(known);
        early_end
    }

    pub(super) fn on_rpc(&mut self, rpc: &Rpc) {
        match &rpc.phase {
            Phase::Dialing | Phase::Asked { .. } => self.discover(&[rpc.peer]),
            Phase::Answered { closer, .. } => {
                self.set_progress(rpc.peer, Progress::Responded);
                let farthest = self.kth_distance();
                self.discover(closer);
                self.is_settled = farthest.is_some() && self.kth_distance() == farthest;
            }
            Phase::Failed { .. } | Phase::NotSent => self.set_progress(rpc.peer, Progress::Failed),
        }
    }

    pub(super) fn is_settled(&self) -> bool {
        self.is_settled
    }

    /// Any new peer among the k closest changes this, once there are k.
    fn kth_distance(&self) -> Option<Distance> {
        self.peers.keys().nth(self.k.saturating_sub(1)).copied()
    }

    pub(super) fn on_slow(&mut self, peer: PeerId) {
        self.set_progress(peer, Progress::Slow);
    }

    pub(super) fn on_timeout(&mut self, peer: PeerId) {
        self.set_progress(peer, Progress::Failed);
    }

    pub(super) fn on_providers(&mut self, peer: PeerId, mut providers: impl Iterator<Item = PeerId>) {
        if matches!(self.goal, Goal::Provider) && providers.any(|provider| provider != self.local_peer) {
            self.holders.insert(peer);
        }
    }

    pub(super) fn on_stored(&mut self) {
        self.goal = Goal::AnyPeer;
    }

    pub(super) fn on_value(&mut self, peer: PeerId, found: &[u8], wall_clock: SystemTime) {
        let Goal::Value { value, .. } = &mut self.goal else { return };
        // Of an IPNS name, any peer may hold a newer record than all the others.
        self.is_in_doubt |= name::is_ipns(self.key.bytes())
            || value.get_or_insert_with(|| found.to_vec()) != found
            || SignedValue::decode(&self.key, found).is_some_and(|signed| signed.flaw(Some(wall_clock)).is_some());
        self.holders.insert(peer);
    }

    fn discover(&mut self, peers: &[PeerId]) {
        for &peer in peers.iter().filter(|peer| **peer != self.local_peer) {
            let distance = Position::from_peer(&peer).distance(&self.target);
            self.peers.entry(distance).or_insert((peer, Progress::Awaited));
        }
    }

    fn set_progress(&mut self, peer: PeerId, progress: Progress) {
        self.peers.insert(Position::from_peer(&peer).distance(&self.target), (peer, progress));
    }

    fn closest_responders(&self) -> impl Iterator<Item = PeerId> {
        let responders = self.peers.values().filter(|(_, progress)| *progress == Progress::Responded);
        responders.take(self.k).map(|(peer, _)| *peer)
    }

    fn has_good_result(&self) -> bool {
        let closest = self.peers.first_key_value();
        let target_progress = closest.filter(|(distance, _)| distance.leading_zeros() == 256).map(|(_, entry)| entry.1);

        match self.goal {
            Goal::Value { quorum, .. } => self.holders.len() >= quorum && !self.is_in_doubt,
            Goal::Provider => !self.holders.is_empty(),
            Goal::Store { quorum, was_asked } => !was_asked && self.closest_responders().count() >= quorum,
            Goal::TargetPeer if target_progress.is_none() => false,
            Goal::AnyPeer | Goal::TargetPeer => {
                target_progress != Some(Progress::Slow) && self.closest_responders().next().is_some()
            }
        }
    }

    /// Returns the unqueried ones of the k closest peers that are neither slow nor failed, as far as no more than k
    /// requests to such peers would be pending.
    pub(super) fn next_peers(&self, is_pending: impl Fn(PeerId) -> bool) -> Vec<PeerId> {
        let prompt =
            self.peers.values().filter(|(_, progress)| matches!(progress, Progress::Awaited | Progress::Responded));
        let room = self.k.saturating_sub(prompt.clone().filter(|(peer, _)| is_pending(*peer)).count());
        let unqueried =
            prompt.take(self.k).filter(|(peer, progress)| *progress == Progress::Awaited && !is_pending(*peer));
        unqueried.take(room).map(|(peer, _)| *peer).collect()
    }

    /// Returns whether the k closest peers that did not fail have responded, and no slow peer is worth waiting for.
    fn is_complete(&self) -> bool {
        let candidates = self.peers.values().filter(|(_, progress)| *progress != Progress::Failed);
        candidates.take(self.k).all(|(_, progress)| *progress == Progress::Responded)
            && (self.has_good_result() || self.peers.values().all(|(_, progress)| *progress != Progress::Slow))
    }

    /// Returns the slow peers among the k closest if the lookup may end without them, and otherwise nothing.
    fn peers_to_leave_behind(&self) -> Vec<PeerId> {
        let candidates = self.peers.values().filter(|(_, progress)| *progress != Progress::Failed);
        let mut prompt_peers = candidates.clone().filter(|(_, progress)| *progress != Progress::Slow).take(self.k);
        if prompt_peers.any(|(_, progress)| *progress == Progress::Awaited) || !self.has_good_result() {
            return Vec::new();
        }
        candidates.take(self.k).filter(|(_, progress)| *progress == Progress::Slow).map(|(peer, _)| *peer).collect()
    }

    /// Returns how to end the lookup, if it need not wait any longer.
    pub(super) fn poll_end(&mut self, is_widened: bool) -> Option<Action> {
        let left_behind = self.peers_to_leave_behind();
        if left_behind.is_empty() {
            // kad's slots may be held by peers that are no longer among the closest, or have timed out.
            return (is_widened && self.is_complete()).then_some(Action::End { left_behind });
        }
        let Goal::Store { was_asked, .. } = &mut self.goal else { return Some(Action::End { left_behind }) };
        *was_asked = true;
        Some(Action::TryStoring { key: self.key.clone(), responders: self.closest_responders().collect() })
    }
}

#[cfg(test)]
mod tests {
    use libp2p::identity::Keypair;

    use super::{
        Progress::{Awaited, Failed, Responded, Slow},
        *,
    };

    /// Returns a lookup with k = 2, and its peers, whose progress is given closest first.
    fn lookup(key: &Key, goal: Goal, progress: &[Progress]) -> (EarlyEnd, Vec<PeerId>) {
        let mut peers: Vec<PeerId> = progress.iter().map(|_| PeerId::random()).collect();
        peers.sort_by_key(|peer| Position::from_peer(peer).distance(&key.position()));

        let mut lookup = EarlyEnd::new(PeerId::random(), key, 2, goal, &peers);
        for (peer, progress) in peers.iter().zip(progress) {
            lookup.set_progress(*peer, *progress);
        }
        (lookup, peers)
    }

    #[test]
    fn closest_peers_that_are_neither_failed_nor_slow_must_respond() {
        let key = Key::new("greeting");
        for (progress, left_behind) in [
            (&[Slow, Responded, Failed, Responded, Awaited][..], &[0][..]),
            (&[Failed, Responded, Slow, Slow, Responded], &[2]),
            (&[Slow, Slow, Responded], &[0, 1]),
            (&[Slow, Responded, Awaited, Responded], &[]),
            (&[Responded, Responded, Slow], &[]),
            (&[Slow, Failed], &[]),
        ] {
            let (lookup, peers) = lookup(&key, Goal::AnyPeer, progress);
            let expected: Vec<PeerId> = left_behind.iter().map(|index| peers[*index]).collect();
            assert_eq!(lookup.peers_to_leave_behind(), expected);
        }
    }

    #[test]
    fn value_must_be_valid_undisputed_and_reach_the_quorum() {
        let public_key = [b"/pk/".as_slice(), &Keypair::generate_ed25519().public().to_peer_id().to_bytes()].concat();
        for (key, own_copy, values, is_good) in [
            (&b"greeting"[..], None, &["a", "a"][..], true),
            (b"greeting", Some("a"), &["a", "a"], true),
            (b"greeting", Some("a"), &["a"], false),
            (b"greeting", Some("b"), &["a", "a"], false),
            (b"greeting", None, &["a", "b", "a"], false),
            (b"/ipns/name", None, &["a", "a"], false),
            (&public_key, None, &["a", "a"], false),
        ] {
            let goal = Goal::Value { quorum: 2, value: own_copy.map(Vec::from) };
            let (mut lookup, _) = lookup(&Key::new(key), goal, &[]);
            for value in values {
                lookup.on_value(PeerId::random(), value.as_bytes(), SystemTime::UNIX_EPOCH);
            }
            assert_eq!(lookup.has_good_result(), is_good, "own copy {own_copy:?}, values {values:?}");
        }
    }

    #[test]
    fn lookup_of_a_peer_waits_for_that_peer() {
        let target = PeerId::random();
        let (mut lookup, peers) = lookup(&Key::new(target.to_bytes()), Goal::TargetPeer, &[Slow, Responded]);
        assert_eq!(lookup.peers_to_leave_behind(), [], "only the slow peer may know the target");

        lookup.on_slow(target);
        assert_eq!(lookup.peers_to_leave_behind(), []);

        lookup.set_progress(target, Responded);
        assert_eq!(lookup.peers_to_leave_behind(), [peers[0]]);
    }
}
