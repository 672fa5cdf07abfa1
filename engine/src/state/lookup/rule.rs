//! Explains a lookup's choice of peers for its next step.

use super::{Hop, HopEnd, Lookup, Stage};
use crate::dht::Timestamp;

/// The reason for a lookup's next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rule {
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
    Over(HopEnd),
}

impl Lookup {
    /// Returns the reason for the next step.
    pub fn rule(&self, now: Timestamp) -> Rule {
        if let Some(end) = self.end.or_else(|| self.ends(now)) {
            return Rule::Over(end);
        }

        let last_queried: Vec<&Hop> =
            self.hops.values().filter(|peer| peer.step == self.steps.last && peer.step > 0).collect();
        if last_queried.is_empty() {
            Rule::Start
        } else if last_queried.iter().all(|peer| peer.stage != Stage::Answered) {
            Rule::NoneResponded(last_queried.len())
        } else if self.is_stalled() {
            Rule::Stalled
        } else if last_queried.iter().any(|peer| peer.found_closer) {
            Rule::CloserFound
        } else {
            Rule::NoneCloser
        }
    }
}
