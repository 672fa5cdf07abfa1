//! Explains a lookup's choice of peers for its next step.

use super::{Lookup, LookupEnd, LookupPeer, PeerStage};
use crate::dht::Timestamp;

/// The reason for a lookup's next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum StepReason {
    /// No peer has been queried yet, so the lookup starts with the closest peers in the routing table.
    Start,
    /// The last responses contained closer peers.
    CloserFound,
    /// The last responses contained no closer peer.
    NoneCloser,
    /// α consecutive responses contained no closer peer, so all of the closest peers are queried at once.
    Stalled,
    /// None of the peers queried in the last step responded. The field is the number of those peers.
    NoneResponded(usize),
    /// The lookup has ended.
    Finished(LookupEnd),
}

impl Lookup {
    /// Returns the reason for the next step.
    pub fn step_reason(&self, now: Timestamp) -> StepReason {
        if let Some(end) = self.end_reason.or_else(|| self.end_condition(now)) {
            return StepReason::Finished(end);
        }

        let last_queried: Vec<&LookupPeer> =
            self.peers.values().filter(|peer| peer.step == self.steps.last && peer.step > 0).collect();
        if last_queried.is_empty() {
            StepReason::Start
        } else if last_queried.iter().all(|peer| peer.stage != PeerStage::Responded) {
            StepReason::NoneResponded(last_queried.len())
        } else if self.is_stalled() {
            StepReason::Stalled
        } else if last_queried.iter().any(|peer| peer.found_closer) {
            StepReason::CloserFound
        } else {
            StepReason::NoneCloser
        }
    }
}
