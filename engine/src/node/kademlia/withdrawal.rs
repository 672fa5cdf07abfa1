//! Keeps kad's periodic jobs from sending a record that was removed, or has run out, during their lookup. kad copies
//! the record when the job starts.

use std::time::{Duration, Instant};

use libp2p::kad::{QueryId, QueryInfo, RecordKey, store::RecordStore as _};

use super::Kademlia;
use crate::{
    dht::{Key, Kind, Phase, Rpc, RpcKind},
    node::store::record_key,
};

/// A TTL is sent in whole seconds, and at least as one. A copy with less would gain time with each replication.
const MIN_REPLICATED_TTL: Duration = Duration::from_secs(1);

/// A query that kad has started in order to send a record again.
pub(super) struct Job {
    kind: Kind,
    key: RecordKey,
    /// Its requests, responses and failures. kad would also count the stores that are dropped.
    counts: [u32; 3],
    /// This is decided at its first request to store the record.
    is_withdrawn: Option<bool>,
}

impl Job {
    /// Returns `None` for any other query.
    pub(super) fn new(kind: Kind, key: &Key) -> Option<Box<Self>> {
        let is_job = matches!(kind, Kind::Republish | Kind::Replicate | Kind::Reprovide);
        is_job.then(|| Box::new(Self { kind, key: record_key(key), counts: [0; 3], is_withdrawn: None }))
    }

    pub(super) fn on_rpc(&mut self, rpc: &Rpc) {
        let [requests, responses, failures] = &mut self.counts;
        match rpc.phase {
            _ if rpc.late => {}
            Phase::Dialing | Phase::Asked { after_dial: false } => *requests += 1,
            Phase::Answered { .. } => *responses += 1,
            Phase::Failed { .. } => *failures += 1,
            Phase::Asked { after_dial: true } | Phase::NotSent => {}
        }
    }

    pub(super) fn counts_if_withdrawn(&self) -> Option<[u32; 3]> {
        self.is_withdrawn?.then_some(self.counts)
    }
}

impl Kademlia {
    /// Returns whether a request of kad must be dropped, because it would store a stale record. That ends its job.
    pub(super) fn withdraws(&mut self, id: QueryId, rpc: &Rpc) -> bool {
        let is_store = matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider);
        let job = self.queries.get_mut(&id).and_then(|query| query.job.as_mut());
        let Some(job) = job.filter(|_| is_store) else { return false };
        if let Some(is_withdrawn) = job.is_withdrawn {
            return is_withdrawn;
        }

        let sent = self.tap.query(&id).and_then(|query| match query.info() {
            QueryInfo::PutRecord { record, .. } => Some(record.clone()),
            _ => None,
        });
        let store = self.tap.store_mut();
        let is_stale = match sent {
            Some(sent) if job.kind == Kind::Replicate && sent.is_expired(Instant::now() + MIN_REPLICATED_TTL) => true,
            Some(sent) => store.get(&job.key).is_none_or(|held| held.value != sent.value),
            None => job.kind == Kind::Reprovide && !store.is_provided(&job.key),
        };
        job.is_withdrawn = Some(is_stale);
        if is_stale {
            self.finish_lookup(id);
        }
        is_stale
    }
}
