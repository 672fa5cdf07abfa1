//! Results of probing individual peers: their ping times, and what they know about a key.

use std::collections::VecDeque;

use crate::{
    dht::{Key, PeerId, Timestamp},
    event::{KeyReport, PingReport},
    state::push_bounded,
};

/// The number of results to retain per kind of probe, across all peers.
const MAX_RESULTS: usize = 64;

/// The latest probe results, oldest first.
#[derive(Clone, Debug, Default)]
pub struct PeerReports {
    pings: VecDeque<(Timestamp, PingReport)>,
    key_reports: VecDeque<(Timestamp, KeyReport)>,
}

impl PeerReports {
    /// Records a ping result, replacing any earlier result for the same peer.
    pub(in crate::state) fn add_ping(&mut self, ping: &PingReport, now: Timestamp) {
        self.pings.retain(|(_, earlier)| earlier.peer.is_none() || earlier.peer != ping.peer);
        push_bounded(&mut self.pings, (now, ping.clone()), MAX_RESULTS);
    }

    /// Records a peer's report about a key, replacing any earlier one. Always returns `true`, because the screen needs
    /// to be redrawn.
    pub(in crate::state) fn add_key_report(&mut self, report: &KeyReport, now: Timestamp) -> bool {
        self.key_reports.retain(|(_, earlier)| earlier.peer != report.peer || earlier.key != report.key);
        push_bounded(&mut self.key_reports, (now, report.clone()), MAX_RESULTS);
        true
    }

    /// Returns the latest ping result for a peer.
    pub fn latest_ping(&self, peer: &PeerId) -> Option<&(Timestamp, PingReport)> {
        self.pings.iter().rfind(|(_, ping)| ping.peer == Some(*peer))
    }

    /// Returns the latest report of any peer about a key.
    pub fn latest_key_report(&self, key: &Key) -> Option<&KeyReport> {
        self.key_reports.iter().map(|(_, report)| report).rfind(|report| report.key == *key)
    }

    /// Returns a peer's reports about keys, newest first.
    pub fn key_reports(&self, peer: &PeerId) -> impl Iterator<Item = &(Timestamp, KeyReport)> {
        self.key_reports.iter().rev().filter(move |(_, report)| report.peer == *peer)
    }
}
