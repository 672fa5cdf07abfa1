//! Where the time of a lookup went.

use std::{fmt, time::Duration};

use super::{HopEnd, Lookup, Stage, hop::PEER_TIMEOUT};
use crate::dht::{PeerId, Timestamp, duration, peers};

/// The most peers without a response that are looked at: more than a lookup waits for in its 60 s.
const MAX_SILENT: usize = 200;

/// From when until when a request was open.
type Span = (Timestamp, Timestamp);

/// Requests overlap, so each moment counts for the most useful one: a response on its way, else a dial that succeeds,
/// else a peer that never responds.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct TimeSpent {
    pub responses: Duration,
    pub connecting: Duration,
    pub in_vain: Duration,
    /// The peers that it waited for in vain, the longest first.
    pub silent: Vec<PeerId>,
}

impl Lookup {
    /// Returns where its time went, once it has ended. Pauses without an open request count for nothing.
    pub fn time_spent(&self) -> Option<TimeSpent> {
        let (end, mut responses, mut requests, mut in_vain) = (self.ended?, Vec::new(), Vec::new(), Vec::new());
        let is_complete = self.end == Some(HopEnd::ClosestAnswered);
        let needed = self.closest().filter_map(|hop| hop.ended).max().unwrap_or(end);
        // After the last response of the closest, it only asks others because it still waits for a closer one.
        let last = self.closest().last().map(|hop| hop.peer);
        let closer = self.hops.values().take_while(|hop| Some(hop.peer) != last);
        let awaited = closer.filter(|hop| is_complete && hop.stage != Stage::Answered);
        let held = awaited.filter_map(|hop| Some(hop.ended.unwrap_or(end).min(hop.asked?.after(PEER_TIMEOUT)))).max();
        let without_wait =
            |(from, until): Span| [(from, until.min(needed)), (from.max(needed).max(held.unwrap_or(needed)), until)];
        for (hop, asked) in self.hops.values().filter_map(|hop| Some((hop, hop.asked?))) {
            let until = hop.ended.unwrap_or(end).min(end);
            let is_needless = is_complete && hop.stage != Stage::Failed && end.since(asked) < PEER_TIMEOUT / 2;
            if hop.stage == Stage::Answered {
                responses.extend(without_wait((hop.sent.unwrap_or(asked), until)));
                requests.extend(without_wait((asked, until)));
            } else if !is_needless {
                in_vain.push((hop.peer, (asked, until.min(asked.after(PEER_TIMEOUT)))));
            }
        }
        let (responses, useful) = (covered(responses), covered(requests.clone()));
        // others were merely not needed
        let has_held_up = |span: Span| covered([&requests[..], &[span]].concat()) > useful + useful / 20;
        in_vain.sort_by_key(|(_, (from, until))| std::cmp::Reverse(until.since(*from)));
        in_vain.truncate(MAX_SILENT);
        let (silent, spans): (Vec<_>, Vec<_>) = in_vain.into_iter().filter(|(_, span)| has_held_up(*span)).unzip();
        let in_vain = covered([requests, spans].concat()).saturating_sub(useful);
        Some(TimeSpent { responses, connecting: useful.saturating_sub(responses), in_vain, silent })
    }
}

/// Returns the time during which at least one of these spans lasts.
fn covered(mut spans: Vec<Span>) -> Duration {
    spans.sort_unstable();
    let mut reached = Timestamp::default();
    let new_part = |(from, until): Span| {
        let from = from.max(reached);
        reached = from.max(until);
        reached.since(from)
    };
    spans.into_iter().map(new_part).sum()
}

impl fmt::Display for TimeSpent {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "{}: ", duration(self.in_vain + self.responses + self.connecting))?;
        if !self.silent.is_empty() {
            write!(f, "{} waiting for {} that did not respond, ", duration(self.in_vain), peers(self.silent.len()))?;
        }
        write!(f, "{} for responses, {} connecting", duration(self.responses), duration(self.connecting))
    }
}
