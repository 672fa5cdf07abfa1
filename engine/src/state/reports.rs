//! Results of direct queries to single peers: how quickly they respond, and what they know about keys.

use std::collections::VecDeque;

use super::push_latest;
use crate::dht::{KeyReport, PeerId, Pinged, Timestamp};

/// Results kept of each kind, for all peers together.
const MAX_ANSWERS: usize = 64;

#[derive(Clone, Debug, Default)]
pub struct PeerReports {
    pings: VecDeque<(Timestamp, Pinged)>,
    keys: VecDeque<(Timestamp, KeyReport)>,
}

impl PeerReports {
    pub(super) fn pinged(&mut self, pinged: &Pinged, now: Timestamp) {
        self.pings.retain(|(_, other)| other.peer.is_none() || other.peer != pinged.peer);
        push_latest(&mut self.pings, (now, pinged.clone()), MAX_ANSWERS);
    }

    /// Adds a peer's report about a key. Returns `true`, since it is visible.
    pub(super) fn add_report(&mut self, report: &KeyReport, now: Timestamp) -> bool {
        self.keys.retain(|(_, other)| other.peer != report.peer || other.key != report.key);
        push_latest(&mut self.keys, (now, report.clone()), MAX_ANSWERS);
        true
    }

    /// Returns the latest ping of a peer.
    pub fn ping_of(&self, peer: &PeerId) -> Option<&(Timestamp, Pinged)> {
        self.pings.iter().rev().find(|(_, pinged)| pinged.peer == Some(*peer))
    }

    /// Returns a peer's reports about keys, the latest first.
    pub fn keys_of(&self, peer: &PeerId) -> impl Iterator<Item = &(Timestamp, KeyReport)> {
        self.keys.iter().rev().filter(move |(_, report)| report.peer == *peer)
    }
}
