//! Tracks the calls that kad rejects because of the local store. They start no query, so nothing else shows them.

use std::{
    collections::VecDeque,
    panic::Location,
    time::{Duration, Instant},
};

use libp2p::{PeerId, kad::store};

use crate::{Failure, Key, RpcKind, output::rejected_call::RejectedCall, push_bounded};

/// The number of calls that a snapshot lists, and that are reported within [`REPORT_PERIOD`]. The rest are counted.
const MAX_LISTED: usize = 5;
const REPORT_PERIOD: Duration = Duration::from_secs(1);

pub(crate) struct Rejection {
    pub(crate) key: Key,
    /// The request that the call would have led to.
    pub(crate) kind: RpcKind,
    pub(crate) error: store::Error,
    pub(crate) location: &'static Location<'static>,
}

#[derive(Default)]
pub(super) struct Rejections {
    /// The latest rejections, oldest first, each with its time and its number.
    latest: VecDeque<(Instant, u64, Rejection)>,
    count: u64,
    reported_count: u64,
    /// When the latest ones were reported, oldest first.
    report_times: VecDeque<Instant>,
}

impl Rejections {
    pub(super) fn add(&mut self, rejection: Rejection) {
        self.count += 1;
        push_bounded(&mut self.latest, (Instant::now(), self.count, rejection), MAX_LISTED);
    }

    /// Returns the newest call, unless it has been reported, or too many have been lately.
    pub(super) fn take_unreported(&mut self, local_peer: PeerId) -> Option<RejectedCall> {
        let is_flood = || self.report_times.len() == MAX_LISTED && self.report_times[0].elapsed() < REPORT_PERIOD;
        if self.reported_count == self.count || is_flood() {
            return None;
        }
        self.reported_count = self.count;
        push_bounded(&mut self.report_times, Instant::now(), MAX_LISTED);
        self.latest(local_peer).next_back()
    }

    pub(super) fn latest(&self, local_peer: PeerId) -> impl DoubleEndedIterator<Item = RejectedCall> {
        self.latest.iter().map(move |(at, number, Rejection { key, kind, error, location })| RejectedCall {
            event_name: if *kind == RpcKind::AddProvider { "provider_refused" } else { "record_refused" },
            key: key.clone(),
            from: local_peer,
            failure: if matches!(error, store::Error::ValueTooLarge) { Failure::TooLarge } else { Failure::StoreFull },
            error: format!("{error:?}"),
            source: format!("{}:{}", location.file(), location.line()),
            count: *number,
            ago: at.elapsed(),
        })
    }
}
