//! Predicts when a record is sent again. kad's timers cannot be read, so the time is computed from the node's start,
//! and from when it was last seen to send records again.
//!
//! At each *replicate* interval, kad sends other peers' values to the k closest peers, except values received since the
//! last time. It sends this node's own values only if the *republish* interval is over too. It sends this node's
//! provider records at each *reprovide* interval, and never those of other peers (libp2p-kad `jobs.rs`).

use std::time::Duration;

use super::KeptRecord;
use crate::dht::{Kind, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, RecordOrigin, SessionInfo, Timestamp};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Again {
    /// At about this time.
    At(Timestamp),
    /// Never by this node.
    Never,
}

/// When the node started, and when it last sent records again.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct Stores {
    pub start: Timestamp,
    published: Option<Timestamp>,
    replicated: Option<Timestamp>,
    provided: Option<Timestamp>,
}

impl Stores {
    /// Returns the state of a node that started at `start`.
    pub fn since(start: Timestamp) -> Self {
        Self { start, ..Self::default() }
    }

    /// Records the start of an automatic query.
    pub(in crate::state) fn began(&mut self, kind: Kind, now: Timestamp) {
        match kind {
            Kind::Republish => (self.published, self.replicated) = (Some(now), Some(now)), // in the same round
            Kind::Replicate => self.replicated = Some(now),
            Kind::Reprovide => self.provided = Some(now),
            _ => {}
        }
    }

    /// Returns when a record is sent again; never if it expires before, because kad then drops it.
    pub fn again(&self, record: &KeptRecord, session: &SessionInfo, now: Timestamp) -> Again {
        match self.next_round(record, session, now) {
            Some(at) if record.expires.is_none_or(|expires| expires > at) => Again::At(at),
            _ => Again::Never,
        }
    }

    /// Returns when kad next sends records of this kind, if it does.
    fn next_round(&self, record: &KeptRecord, session: &SessionInfo, now: Timestamp) -> Option<Timestamp> {
        let (republish, replicate) = (session.republish, session.republish.min(REPLICATION_INTERVAL));
        let replicated = self.replicated.unwrap_or(self.start);
        match (record.item.provider(), record.is_own(&session.peer)) {
            (Some(_), true) => Some(self.next(self.provided, republish.min(REPROVIDE_INTERVAL), now)),
            (Some(_), false) => None,
            (None, true) => Some(self.next_republish(session, now)),
            (None, false) => {
                let next = self.next(self.replicated, replicate, now);
                let is_skipped =
                    record.how() != RecordOrigin::Typed && record.came().is_some_and(|came| came > replicated);
                Some(if is_skipped { next.after(replicate) } else { next }) // its sender replicates it next time
            }
        }
    }

    /// Returns when kad next sends this node's own values.
    pub(in crate::state) fn next_republish(&self, session: &SessionInfo, now: Timestamp) -> Timestamp {
        let due = self.next(self.published, session.republish, now);
        rounded(due, self.replicated.unwrap_or(self.start), session.republish.min(REPLICATION_INTERVAL))
    }

    /// Returns the first round after `now`, counted from the last one or else from the start.
    fn next(&self, last: Option<Timestamp>, interval: Duration, now: Timestamp) -> Timestamp {
        let from = last.unwrap_or(self.start);
        let interval = interval.max(Duration::from_micros(1));
        let rounds = now.since(from).as_micros() / interval.as_micros() + 1;
        from.after(interval.saturating_mul(u32::try_from(rounds).unwrap_or(u32::MAX)))
    }
}

/// Returns the first round at or after `at`.
fn rounded(at: Timestamp, from: Timestamp, interval: Duration) -> Timestamp {
    let interval = interval.max(Duration::from_micros(1));
    let rounds = at.since(from).as_micros().div_ceil(interval.as_micros());
    from.after(interval.saturating_mul(u32::try_from(rounds).unwrap_or(u32::MAX)))
}
