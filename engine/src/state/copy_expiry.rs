//! When the copies of a value at other peers expire. No peer reports that. It is computed from the TTL with which this
//! node sent them, and from what `copies` found.

use std::{collections::BTreeMap, time::Duration};

use super::{Query, State};
use crate::dht::{Copies, Key, Kind, PeerId, Timestamp, long};

/// TTLs are sent in whole seconds, so a copy can expire this much earlier than computed.
const ROUNDED: Duration = Duration::from_secs(1);

/// The copies of a value at other peers, as far as this node knows them.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KnownCopies {
    /// When each copy expires; `None` if that is not known.
    expires: BTreeMap<PeerId, Option<Timestamp>>,
}

impl KnownCopies {
    /// Returns how many copies have expired, and how long ago the last of them did; `None` if none has.
    pub fn expired(&self, now: Timestamp) -> Option<String> {
        let last = self.expires.values().flatten().filter(|at| **at <= now).max()?;
        let copies = match (self.expires.len(), self.unexpired(now)) {
            (1, _) => "1 copy".to_owned(),
            (2, 0) => "both copies".to_owned(),
            (all, 0) => format!("all {all} copies"),
            (all, left) => format!("{} of {all} copies", all - left),
        };
        let ago = match now.since(*last).as_secs() {
            0 => "just now".to_owned(),
            seconds @ 1..60 => format!("{seconds} s ago"),
            seconds => format!("{} ago", long(seconds)),
        };
        Some(format!("{copies} expired {ago}"))
    }

    /// Returns the number of copies that have not expired, as far as known.
    pub fn unexpired(&self, now: Timestamp) -> usize {
        self.expires.values().filter(|at| at.is_none_or(|at| at > now)).count()
    }

    /// Returns whether there were copies, and all have expired.
    pub fn are_all_expired(&self, now: Timestamp) -> bool {
        !self.expires.is_empty() && self.unexpired(now) == 0
    }

    /// Takes in what the closest peers held when they were queried. A copy that was missing before its time was lost,
    /// and has not expired.
    fn found(&mut self, copies: &Copies, asked: Timestamp) {
        for copy in copies.closest.iter().filter(|copy| copy.failure.is_none()) {
            if copy.has {
                self.expires.insert(copy.peer, copy.expires_in.map(|left| asked.after(left + ROUNDED)));
            } else if self.expires.get(&copy.peer).is_some_and(|at| at.is_none_or(|at| at > asked.after(ROUNDED))) {
                self.expires.remove(&copy.peer);
            }
        }
    }
}

impl State {
    /// Returns the copies of a value that this node sent to other peers or found there.
    pub fn known_copies(&self, key: &Key) -> KnownCopies {
        let mut known = KnownCopies::default();
        for query in self.queries.iter().rev().filter(|query| query.key == *key && !self.is_outdated(query)) {
            match (query.kind, &query.copies) {
                (Kind::Put | Kind::Republish, _) => {
                    let at = query.started.after(self.session.record_ttl);
                    let expires = |peer| (!self.peers.program_traits(peer).ignores_ttl).then_some(at);
                    known.expires.extend(query.stored.iter().map(|peer| (*peer, expires(peer))));
                }
                (Kind::Copies, Some(copies)) => known.found(copies, query.finished.unwrap_or(query.started)),
                _ => {}
            }
        }
        known
    }

    /// Returns whether this query's copies may be out of date: it ended while another node was selected, or this node
    /// may have republished the value meanwhile.
    fn is_outdated(&self, query: &Query) -> bool {
        let renewed = || self.records.stores.next_republish(&self.session, query.started);
        query.outcome.unseen || query.started < self.looked_at && renewed() <= self.looked_at
    }
}

#[cfg(test)]
mod tests;
