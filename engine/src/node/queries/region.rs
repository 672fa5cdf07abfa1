//! Runs `put --region` and `provide --region`, which follow the normal query by sending the record to all other peers
//! near its key. [`RegionSearch`] decides which peers those are.

use libp2p::kad::{self, Quorum, Record};
use tracing::info;

use super::{FollowUp, Queries, network_size::estimate_size_from_table};
use crate::{
    dht::{Key, PeerId, QueryId, RegionSearch, Rpc, name::display_key},
    event::Event,
    node::{context::Context, log_target, probes::FollowUpResult, store::record_key},
};

/// The number of random keys that are looked up if the size of the network is still uncertain. Three samples are
/// enough, but some lookups may fail or overlap.
const SAMPLING_LOOKUPS: usize = 5;

/// What is sent to the peers in a region.
pub(super) enum RegionRecord {
    Value(Vec<u8>),
    Provider,
}

/// The progress of a command with `--region`.
pub(super) struct RegionJob {
    key: Key,
    record: RegionRecord,
    search: RegionSearch,
    stage: Stage,
    /// The ID under which the initial query was reported. It is set when that query has finished.
    query: Option<QueryId>,
    running_queries: usize,
}

#[derive(Clone, Copy, PartialEq, Eq)]
enum Stage {
    /// The normal `put` or `provide` is running.
    Initial,
    /// Random keys are being looked up to estimate the size of the network.
    Sampling,
    Searching,
    Storing,
}

impl Queries {
    /// Extends the query `initial`, which has just started, to the region of its key.
    pub(super) fn start_region_job(&mut self, initial: kad::QueryId, key: &Key, record: RegionRecord) {
        let search = RegionSearch::new(key.position());
        let job =
            RegionJob { key: key.clone(), record, search, stage: Stage::Initial, query: None, running_queries: 1 };
        self.regions.insert(initial, job);
    }

    /// Handles a request of any query, and ignores those that belong to no region.
    pub(super) fn on_region_rpc(&mut self, ctx: &mut Context, id: kad::QueryId, rpc: &Rpc) {
        let initial = match self.follow_ups.get(&id) {
            Some(FollowUp::Region(initial)) => *initial,
            _ => id,
        };
        let Some(job) = self.regions.get_mut(&initial) else { return };
        job.search.on_rpc(rpc);

        // kad cannot announce to chosen peers, and so would not dial them. Each peer is therefore told as soon as it
        // has responded, while it is still connected.
        if matches!(job.record, RegionRecord::Provider) {
            for peer in job.search.remaining_peers() {
                if ctx.kademlia_mut().announce_if_connected(initial, peer, &job.key) {
                    job.search.on_announced(peer);
                }
            }
        }
    }

    /// Continues the job that the finished query `id` has begun, if any. `query` is `None` if nobody observes it.
    pub(super) fn on_initial_query_finished(&mut self, ctx: &mut Context, id: kad::QueryId, query: Option<QueryId>) {
        let Some(mut job) = self.regions.remove(&id) else { return };
        let Some(query) = query else { return };
        job.query = Some(query);
        self.commands.expect_result(query);

        let k = ctx.config.k;
        let needs_samples =
            self.estimate_size(ctx, &job.key.position()).is_some_and(|estimate| estimate.needs_more_lookups(k));
        // Skip sampling in a network with fewer than k peers. It yields no samples, and the routing table describes it
        // well.
        if needs_samples && job.search.responder_count() >= k {
            info!(target: log_target::QUERY, node = %ctx.local_peer_id, key = display_key(&job.key), "looking up random keys to estimate the network size");
            job.stage = Stage::Sampling;
            let keys = (0..SAMPLING_LOOKUPS).map(|_| PeerId::random().to_bytes()).collect();
            self.start_region_lookups(ctx, id, &mut job, keys);
        } else {
            self.search_region(ctx, id, &mut job);
        }
        self.regions.insert(id, job);
    }

    /// Advances a job when one of its later queries has finished. Returns the final result if nothing is left to do.
    pub(super) fn on_region_query_finished(
        &mut self,
        ctx: &mut Context,
        initial: kad::QueryId,
    ) -> Option<FollowUpResult> {
        let mut job = self.regions.remove(&initial)?;
        let query = job.query?;
        job.running_queries -= 1;

        if job.running_queries == 0 {
            match job.stage {
                Stage::Sampling => {
                    self.report_size_estimate(ctx, query, &job.key.position());
                    self.search_region(ctx, initial, &mut job);
                }
                Stage::Searching => self.store_in_region(ctx, initial, &mut job),
                Stage::Initial | Stage::Storing => {}
            }
        }

        if job.running_queries == 0 {
            let event = Event::RegionStored { query, region: job.search.summary() };
            return Some(FollowUpResult { query, event });
        }
        self.regions.insert(initial, job);
        None
    }

    fn search_region(&mut self, ctx: &mut Context, initial: kad::QueryId, job: &mut RegionJob) {
        let estimated_nodes = self.estimate_size(ctx, &job.key.position()).and_then(|estimate| estimate.nodes);
        let network_size = estimated_nodes.map_or_else(|| estimate_size_from_table(ctx), f64::from);

        info!(target: log_target::QUERY, node = %ctx.local_peer_id, key = display_key(&job.key), network_size, "looking up the region around a key");
        job.stage = Stage::Searching;
        let keys = job.search.plan_lookups(network_size, ctx.config.k);
        self.start_region_lookups(ctx, initial, job, keys);
    }

    fn start_region_lookups(
        &mut self,
        ctx: &mut Context,
        initial: kad::QueryId,
        job: &mut RegionJob,
        keys: Vec<Vec<u8>>,
    ) {
        let k = ctx.k();
        job.running_queries = keys.len();
        for key in keys {
            self.start_internal_query(ctx, FollowUp::Region(initial), |kad| kad.get_n_closest_peers(key, k));
        }
    }

    /// Sends a value to the peers that the search has found, if there are any.
    fn store_in_region(&mut self, ctx: &mut Context, initial: kad::QueryId, job: &mut RegionJob) {
        let RegionRecord::Value(value) = &job.record else { return };
        let peers = job.search.take_remaining_peers();
        if peers.is_empty() {
            return;
        }

        info!(target: log_target::QUERY, node = %ctx.local_peer_id, key = display_key(&job.key), peers = peers.len(), "storing a value in its region");
        job.stage = Stage::Storing;
        job.running_queries = 1;
        let publisher = Some(ctx.local_peer_id);
        let record = Record { key: record_key(&job.key), value: value.clone(), publisher, expires: None };
        self.start_internal_query(ctx, FollowUp::Region(initial), |kad| {
            kad.put_record_to(record, peers.into_iter(), Quorum::All)
        });
    }

    /// Reports the partial results of all jobs whose initial query has finished. Called when the observer detaches.
    pub(in crate::node) fn abort_region_jobs(&mut self, ctx: &mut Context) {
        let aborted: Vec<_> = self.regions.extract_if(|_, job| job.query.is_some()).collect();
        for (_, job) in aborted {
            if let Some(query) = job.query {
                self.commands.emit_result(ctx, query, Event::RegionStored { query, region: job.search.summary() });
            }
        }
    }
}

/// The peers to which `put` or `provide` sends its record.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum RecordScope {
    /// The k closest peers.
    Closest,
    /// The k closest peers, and all other peers in the region of the key.
    Region,
}
