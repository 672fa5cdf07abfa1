//! What a join has done to the routing table.

use std::fmt;

use super::{Query, RequestReport, Response};
use crate::{
    dht::{PeerId, Timestamp},
    format::{inflect, list_names},
};

/// A node refreshes far fewer buckets, but a recording may claim more.
const MAX_BUCKETS: usize = 32;
const MAX_LISTED_BUCKETS: usize = 4;

/// The record of a bootstrap that follows the Kademlia paper.
#[derive(Clone, Debug, Default)]
pub struct JoinRecord {
    /// The buckets that it has come to, in that order.
    pub buckets: Vec<ReachedBucket>,
    /// The peers that have entered the routing table after one of its requests.
    pub added: Vec<PeerId>,
    /// The peers in the routing table when it ended.
    pub final_table: Option<Vec<PeerId>>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReachedBucket {
    pub cpl: u16,
    pub is_skipped: bool,
}

/// Why a join to which some peer has responded is incomplete.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum JoinGap {
    TimedOut,
    /// No peer has responded to the refreshes of these buckets.
    Unanswered(Vec<u16>),
}

impl fmt::Display for JoinGap {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::TimedOut => f.write_str("it ran out of time"),
            Self::Unanswered(buckets) => {
                let names = list_names(buckets.iter().map(|cpl| format!("#{cpl}")), MAX_LISTED_BUCKETS, 0);
                write!(f, "no peer responded for {} {names}", inflect(buckets.len(), "bucket", "buckets"))
            }
        }
    }
}

impl Query {
    /// Returns what a finished join has left undone, although some peer has responded.
    pub fn join_gap(&self) -> Option<JoinGap> {
        let join = self.join.as_ref().filter(|_| self.finished.is_some() && self.responses > 0)?;
        if self.outcome.timed_out {
            return Some(JoinGap::TimedOut);
        }
        let requests: Vec<RequestReport> = self.reports().collect();
        let is_unanswered = |cpl: &u16| {
            let mut requests = requests.iter().filter(|request| request.bucket == Some(*cpl));
            requests.clone().any(RequestReport::has_failed)
                && !requests.any(|request| matches!(request.response, Response::Peers { .. }))
        };
        let buckets: Vec<u16> = join.buckets.iter().rev().map(|bucket| bucket.cpl).filter(is_unanswered).collect();
        (!buckets.is_empty()).then_some(JoinGap::Unanswered(buckets))
    }

    /// Returns the bucket that a join refreshes, once it has looked up its own ID.
    pub fn refreshed_bucket(&self) -> Option<u16> {
        Some(self.join.as_ref()?.buckets.last()?.cpl)
    }

    pub(in crate::state) fn on_bucket_reached(&mut self, bucket: ReachedBucket, now: Timestamp) {
        self.abandon_lookup_requests(now);
        if let Some(join) = self.join.as_mut().filter(|join| join.buckets.len() < MAX_BUCKETS) {
            join.buckets.push(bucket);
        }
    }

    pub(in crate::state) fn on_table_entry(&mut self, peer: PeerId) {
        let was_asked =
            self.lookups.iter().filter_map(|lookup| lookup.peer(&peer)).any(|peer| peer.requested_at.is_some());
        if let Some(join) = self.join.as_mut().filter(|join| was_asked && !join.added.contains(&peer)) {
            join.added.push(peer);
        }
    }
}
