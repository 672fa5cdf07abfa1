//! The state of one record under upkeep.

use std::{
    collections::{BTreeMap, HashSet},
    time::{Duration, Instant},
};

use super::{Doubt, peers::Peers};
use crate::{
    data::ReplacedValues,
    dht::{Digest, Key, PeerId, Position, Stamp, Version},
};

/// The delay after the first failure. It doubles with each further one.
const MIN_BACKOFF: Duration = Duration::from_secs(2);
const MAX_BACKOFF: Duration = Duration::from_mins(5);
/// This is enough for the k closest peers. Any peer can send a value again, so the number needs a limit.
const MAX_WITNESSES: usize = 24;

pub(super) struct Entry {
    pub(super) position: Position,
    /// When the record must be published with a new TTL. This is `None` unless this node is its publisher.
    pub(super) renew_at: Option<Instant>,
    pub(super) unsent: Option<Unsent>,
    pub(super) publication: Option<Box<Publication>>,
    /// Set if this node's value is from its data directory, which may be a backup.
    pub(super) restored: Option<ReplacedValues>,
    /// Whether this node may have missed an update since the last round.
    pub(super) was_away: bool,
    /// A time at which this node already held the replica, so that any later version is newer.
    pub(super) held_at: Option<Version>,
    /// The number of rounds in a row that have reached no peer.
    pub(super) failures: u32,
    /// How many of those rounds should have renewed the record.
    pub(super) failed_renewals: u32,
    /// The peers that missed the record's command, and have responded since.
    pub(super) waiting_peers: Vec<PeerId>,
    pub(super) newcomer_round_at: Option<Instant>,
    pub(super) witnesses: Vec<Witness>,
    /// The last value that has lost to this one, with its publisher. A peer without versions may still have it.
    pub(super) defeated: Option<Box<(Digest, Option<PeerId>)>>,
}

/// The state of a record that has never reached a peer.
#[derive(Default)]
pub(super) struct Unsent {
    /// Whether the command that created it belongs to an earlier run.
    pub(super) is_restored: bool,
    /// The servers that are not sent the value again until it is due to be republished.
    pub(super) refused_by: Vec<PeerId>,
}

/// The versions that accompany the `PUT_VALUE` requests of a running `put` or renewal.
#[derive(Default)]
pub(super) struct Publication {
    /// Whether this is the first attempt of a `put`, which then tries again above the newest version that it has seen.
    pub(super) may_raise: bool,
    pub(super) newest_seen: Option<Stamp>,
    /// The peers that have yet to respond.
    pub(super) awaited: Vec<PeerId>,
    pub(super) doubts: BTreeMap<PeerId, Doubt>,
}

/// The end of a peer's ID. A whole ID would quadruple the memory that witnesses take.
pub(super) type PeerTail = [u8; 8];

/// A peer that cannot be asked for a version, but has been seen to hold the record.
pub(super) struct Witness {
    tail: PeerTail,
    seen_at: Instant,
}

impl Entry {
    pub(super) fn new(key: &Key, renew_at: Option<Instant>) -> Self {
        Self {
            position: key.position(),
            renew_at,
            unsent: None,
            publication: None,
            restored: None,
            was_away: false,
            held_at: None,
            failures: 0,
            failed_renewals: 0,
            waiting_peers: Vec::new(),
            newcomer_round_at: None,
            witnesses: Vec::new(),
            defeated: None,
        }
    }

    pub(super) fn is_own(&self) -> bool {
        self.renew_at.is_some()
    }

    pub(super) fn is_renewal_due(&self, now: Instant) -> bool {
        self.renew_at.is_some_and(|time| time <= now)
    }

    pub(super) fn add_witness(&mut self, peer: &PeerId, now: Instant) {
        self.remove_witness(peer);
        if self.witnesses.len() == MAX_WITNESSES {
            self.witnesses.remove(0);
        }
        self.witnesses.push(Witness { tail: tail(peer), seen_at: now });
    }

    pub(super) fn remove_witness(&mut self, peer: &PeerId) {
        self.witnesses.retain(|witness| witness.tail != tail(peer));
    }

    pub(super) fn witnessed_at(&self, peer: &PeerId) -> Option<Instant> {
        self.witnesses.iter().find(|witness| witness.tail == tail(peer)).map(|witness| witness.seen_at)
    }

    pub(super) fn has_witness_among(&self, peers: &HashSet<PeerTail>) -> bool {
        self.witnesses.iter().any(|witness| peers.contains(&witness.tail))
    }

    /// Returns whether a peer has shown the record on its current connection.
    pub(super) fn is_witnessed_by(&self, peer: &PeerId, peers: &Peers) -> bool {
        self.witnessed_at(peer).is_some_and(|seen_at| peers.connected_at(peer).is_some_and(|since| seen_at >= since))
    }

    /// Counts a round that has reached no peer, and returns how long to wait before the next.
    pub(super) fn fail(&mut self) -> Duration {
        let backoff = MIN_BACKOFF.saturating_mul(2_u32.saturating_pow(self.failures));
        self.failures = self.failures.saturating_add(1);
        backoff.min(MAX_BACKOFF)
    }
}

pub(super) fn tail(peer: &PeerId) -> PeerTail {
    peer.as_ref().digest().last_chunk().copied().unwrap_or_default()
}
