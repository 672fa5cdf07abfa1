//! Predicts when a node will next resend a record.
//!
//! Upkeep counts its intervals from the arrival of each record. Demo nodes and other programs run kad's periodic jobs,
//! whose timers cannot be read, so that prediction is based on the node's start time and on the last observed run of
//! each job (see `jobs.rs` in libp2p-kad):
//!
//! - After each *replicate* interval, kad sends other peers' values to the k closest peers, except for the values that
//!   it has received since the previous run.
//! - The same job sends the node's own values, but only if the *republish* interval has elapsed too.
//! - After each *reprovide* interval, kad sends the node's own provider records. It never sends those of other peers.

use std::time::Duration;

use super::RecordEntry;
use crate::dht::{Kind, REPLICATION_INTERVAL, REPROVIDE_INTERVAL, RecordOrigin, SessionInfo, Timestamp};

/// When the local node will next resend a record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum NextResend {
    /// The record will be resent at about this time.
    At(Timestamp),
    /// Another program does not report its intervals. Upkeep counts from the arrival of the record, which may have come
    /// before a snapshot or a restart.
    Unknown,
    Never,
}

/// The node's start time, and when each of kad's periodic jobs last ran.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ResendSchedule {
    pub started_at: Timestamp,
    last_republish: Option<Timestamp>,
    last_replication: Option<Timestamp>,
    last_reprovide: Option<Timestamp>,
}

impl ResendSchedule {
    /// Creates the schedule of a node that started at `start`.
    pub fn new(start: Timestamp) -> Self {
        Self { started_at: start, ..Self::default() }
    }

    /// Records the start of a query. Only the queries of periodic jobs affect the schedule.
    pub(in crate::state) fn on_query_started(&mut self, kind: Kind, now: Timestamp) {
        match kind {
            Kind::Republish => {
                // Republishing happens as part of a replication run.
                self.last_republish = Some(now);
                self.last_replication = Some(now);
            }
            Kind::Replicate => self.last_replication = Some(now),
            Kind::Reprovide => self.last_reprovide = Some(now),
            _ => {}
        }
    }

    /// Returns when a record will be resent.
    pub fn next_resend(&self, record: &RecordEntry, session: &SessionInfo, now: Timestamp) -> NextResend {
        let lacks_arrival = runs_upkeep(session) && record.last_arrived_at().is_none();
        let is_unknown = lacks_arrival || session.program.is_some();
        if is_unknown && self.next_run_for(record, session, now).is_some() {
            return NextResend::Unknown;
        }
        self.estimate(record, session, now).map_or(NextResend::Never, NextResend::At)
    }

    /// Like [`Self::next_resend`], but takes the start of the node for an unknown arrival.
    ///
    /// If the record expires first, kad drops it instead.
    pub fn estimate(&self, record: &RecordEntry, session: &SessionInfo, now: Timestamp) -> Option<Timestamp> {
        self.next_run_for(record, session, now).filter(|run| record.expires_at.is_none_or(|expiry| expiry > *run))
    }

    /// Returns the time of the next job run that would send a record, ignoring its expiry.
    fn next_run_for(&self, record: &RecordEntry, session: &SessionInfo, now: Timestamp) -> Option<Timestamp> {
        let arrival = record.last_arrived_at();
        let reprovide_interval = session.republish.min(REPROVIDE_INTERVAL);
        match (record.identity.provider(), record.is_own(&session.peer)) {
            (Some(_), true) if runs_upkeep(session) => Some(self.next_run(arrival, reprovide_interval, now)),
            (None, true) if runs_upkeep(session) => Some(self.next_run(arrival, session.republish, now)),
            (None, false) if runs_upkeep(session) => Some(self.next_run(arrival, replication_interval(session), now)),
            (Some(_), true) => Some(self.next_run(self.last_reprovide, reprovide_interval, now)),
            (Some(_), false) => None,
            (None, true) => Some(self.next_republish(session, now)),
            (None, false) => Some(self.next_replication(record, session, now)),
        }
    }

    /// Returns when kad will next send a value that another peer published.
    fn next_replication(&self, record: &RecordEntry, session: &SessionInfo, now: Timestamp) -> Timestamp {
        let interval = replication_interval(session);
        let last_run = self.last_replication.unwrap_or(self.started_at);
        let next_run = self.next_run(self.last_replication, interval, now);

        // kad skips a freshly received value once, because its sender is expected to replicate it.
        let is_skipped = record.origin() != RecordOrigin::Typed
            && record.last_arrived_at().is_some_and(|arrival| arrival > last_run);
        if is_skipped { next_run.after(interval) } else { next_run }
    }

    /// Returns when kad will next send the node's own values.
    pub(in crate::state) fn next_republish(&self, session: &SessionInfo, now: Timestamp) -> Timestamp {
        let due = self.next_run(self.last_republish, session.republish, now);
        let last_replication = self.last_replication.unwrap_or(self.started_at);
        first_run_not_before(due, last_replication, replication_interval(session))
    }

    /// Returns a job's first run after `now`, counting from its last run or else from the node's start.
    fn next_run(&self, last_run: Option<Timestamp>, interval: Duration, now: Timestamp) -> Timestamp {
        let origin = last_run.unwrap_or(self.started_at);
        let interval = interval.max(Duration::from_micros(1));
        let runs = now.since(origin).as_micros() / interval.as_micros() + 1;
        origin.after(interval.saturating_mul(u32::try_from(runs).unwrap_or(u32::MAX)))
    }
}

/// Returns whether a node keeps its records current by kadscope's upkeep, instead of kad's periodic jobs.
pub fn runs_upkeep(session: &SessionInfo) -> bool {
    !session.is_demo() && session.program.is_none()
}

fn replication_interval(session: &SessionInfo) -> Duration {
    session.republish.min(REPLICATION_INTERVAL)
}

/// Returns the first run at or after `earliest` of a job that runs every `interval`, starting at `origin`.
fn first_run_not_before(earliest: Timestamp, origin: Timestamp, interval: Duration) -> Timestamp {
    let interval = interval.max(Duration::from_micros(1));
    let runs = earliest.since(origin).as_micros().div_ceil(interval.as_micros());
    origin.after(interval.saturating_mul(u32::try_from(runs).unwrap_or(u32::MAX)))
}
