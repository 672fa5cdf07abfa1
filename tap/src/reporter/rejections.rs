//! Tracks the calls that kad rejects because of the local store. They start no query, so nothing else shows them.

use std::{
    collections::VecDeque,
    panic::Location,
    time::{Duration, Instant},
};

use libp2p::{PeerId, kad::store};

use crate::{Failure, Key, NodeEvent, RejectedCall, RpcKind, push_bounded};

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
    pub(super) fn take_unreported(&mut self, local_peer: PeerId) -> Option<NodeEvent> {
        let is_flood = || self.report_times.len() == MAX_LISTED && self.report_times[0].elapsed() < REPORT_PERIOD;
        if self.reported_count == self.count || is_flood() {
            return None;
        }
        self.reported_count = self.count;
        push_bounded(&mut self.report_times, Instant::now(), MAX_LISTED);
        self.latest(local_peer).next_back()
    }

    pub(super) fn latest(&self, from: PeerId) -> impl DoubleEndedIterator<Item = NodeEvent> {
        self.latest.iter().map(move |(at, number, Rejection { key, kind, error, location })| {
            let key = key.clone();
            let failure =
                if matches!(error, store::Error::ValueTooLarge) { Failure::TooLarge } else { Failure::StoreFull };
            let call = Some(Box::new(RejectedCall {
                error: format!("{error:?}"),
                source: format!("{}:{}", location.file(), location.line()),
                count: *number,
                ago: at.elapsed(),
            }));
            match kind {
                RpcKind::AddProvider => NodeEvent::ProviderRefused { key, from, failure, call },
                _ => NodeEvent::RecordRefused { key, from, failure, call },
            }
        })
    }
}
