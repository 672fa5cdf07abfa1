//! Estimates when the copies of a value at other peers expire.
//!
//! Peers do not announce an expiry. It is derived from the TTL with which the local node sent the value, and from the
//! results of the `copies` command.

use std::{collections::BTreeMap, time::Duration};

use crate::{
    dht::{Key, Kind, PeerId, Timestamp},
    event::CopyReport,
    format::format_long_duration,
    state::{Query, State},
};

/// TTLs are sent in whole seconds, so a copy can expire this much earlier than computed.
const TTL_RESOLUTION: Duration = Duration::from_secs(1);

/// The copies of a value that the local node knows other peers to hold.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct KnownCopies {
    /// The expiry time of each peer's copy, or `None` if it is unknown.
    expiries: BTreeMap<PeerId, Option<Timestamp>>,
}

impl KnownCopies {
    /// Describes how many copies have expired and when the last of them did. Returns `None` if none has expired.
    pub fn describe_expired(&self, now: Timestamp) -> Option<String> {
        let last_expiry = self.expiries.values().flatten().copied().filter(|&expiry| expiry <= now).max()?;
        let copies = match (self.expiries.len(), self.unexpired_count(now)) {
            (1, _) => "1 copy".to_owned(),
            (2, 0) => "both copies".to_owned(),
            (total, 0) => format!("all {total} copies"),
            (total, unexpired) => format!("{} of {total} copies", total - unexpired),
        };
        let ago = match now.since(last_expiry).as_secs() {
            0 => "just now".to_owned(),
            seconds @ 1..60 => format!("{seconds} s ago"),
            seconds => format!("{} ago", format_long_duration(seconds)),
        };
        Some(format!("{copies} expired {ago}"))
    }

    /// Returns the number of copies that are not known to have expired.
    pub fn unexpired_count(&self, now: Timestamp) -> usize {
        self.expiries.values().filter(|expiry| expiry.is_none_or(|expiry| expiry > now)).count()
    }

    /// Returns whether the copy on `peer` is known to have expired.
    pub fn is_expired(&self, peer: &PeerId, now: Timestamp) -> bool {
        self.expiries.get(peer).copied().flatten().is_some_and(|expiry| expiry <= now)
    }

    /// Returns whether at least one copy existed and all copies have expired.
    pub fn are_all_expired(&self, now: Timestamp) -> bool {
        !self.expiries.is_empty() && self.unexpired_count(now) == 0
    }

    /// Applies the result of a `copies` command.
    fn update(&mut self, copies: &CopyReport, queried_at: Timestamp) {
        for copy in copies.closest.iter().filter(|copy| copy.failure.is_none()) {
            if copy.has_record {
                let expiry = copy.expires_in.map(|ttl| queried_at.after(ttl + TTL_RESOLUTION));
                self.expiries.insert(copy.peer, expiry);
            } else if let Some(expiry) = self.expiries.get(&copy.peer)
                && expiry.is_none_or(|expiry| expiry > queried_at.after(TTL_RESOLUTION))
            {
                // A copy that is missing before its expiry was lost, and must not be reported as expired.
                self.expiries.remove(&copy.peer);
            }
        }
    }
}

impl State {
    /// Returns the copies of a value that the local node has sent to other peers or found there.
    pub fn known_copies(&self, key: &Key) -> KnownCopies {
        let mut known = KnownCopies::default();
        for query in self.queries.iter().rev().filter(|query| query.key == *key && !self.is_outdated(query)) {
            match (query.kind, &query.copies) {
                (Kind::Put | Kind::Republish, _) => {
                    let expiry = query.started.after(self.session.record_ttl);
                    for peer in &query.stored_at {
                        let honors_ttl = !self.peers.program_traits(peer).ignores_ttl;
                        known.expiries.insert(*peer, honors_ttl.then_some(expiry));
                    }
                }
                (Kind::Copies, Some(copies)) => known.update(copies, query.finished.unwrap_or(query.started)),
                _ => {}
            }
        }
        known
    }

    /// Returns whether a query's information about copies may be stale.
    ///
    /// That is the case if the query finished, or the value may have been republished, while another node was selected.
    /// Most queries of upkeep are not kept, so one of those may have republished it too.
    fn is_outdated(&self, query: &Query) -> bool {
        let republish_at = query.started.after(self.session.republish);
        if query.outcome.unseen || self.queries.dropped_republish_at.is_some_and(|time| republish_at <= time) {
            return true;
        }
        query.started < self.selected_at
            && self.records.schedule.next_republish(&self.session, query.started) <= self.selected_at
    }
}

#[cfg(test)]
mod tests;
