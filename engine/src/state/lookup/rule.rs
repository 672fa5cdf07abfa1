//! Why the next step of a lookup asks the peers that it asks.

use super::{Hop, HopEnd, Lookup, Stage};
use crate::dht::Timestamp;

/// The rule behind the next step.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Rule {
    /// No peer was asked yet: the closest ones in the routing table are the first.
    Start,
    /// The last responses contained closer peers.
    CloserFound,
    /// The last responses contained no closer peer.
    NoneCloser,
    /// That happened α times in a row, so all of the closest are asked at once.
    Stalled,
    /// None of the peers that were asked last responded; their number.
    NoneResponded(usize),
    /// The lookup is over.
    Over(HopEnd),
}

impl Lookup {
    /// Returns why the next step asks the peers in [`next`](Self::next).
    pub fn rule(&self, now: Timestamp) -> Rule {
        if let Some(end) = self.end.or_else(|| self.ends(now)) {
            return Rule::Over(end);
        }
        let last: Vec<&Hop> = self.hops.values().filter(|hop| hop.step == self.steps.last && hop.step > 0).collect();
        if last.is_empty() {
            Rule::Start
        } else if last.iter().all(|hop| hop.stage != Stage::Answered) {
            Rule::NoneResponded(last.len())
        } else if self.is_stalled() {
            Rule::Stalled
        } else if last.iter().any(|hop| hop.found_closer) {
            Rule::CloserFound
        } else {
            Rule::NoneCloser
        }
    }
}
