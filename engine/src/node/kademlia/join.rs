//! Runs a join as a series of kad's ordinary lookups, in place of kad's bootstrap, whose random keys miss small buckets.
//!
//! kad still decides when to bootstrap. Its query is suppressed, and lends its ID to the lookups that replace it.

mod plan;
mod turns;

use std::{
    collections::VecDeque,
    num::NonZeroUsize,
    task::{Context, Poll},
};

use fastrand::Rng;
use futures::FutureExt as _;
use kadscope_tap::{QueryEnd, closest_peers};
use libp2p::{
    PeerId,
    kad::{BootstrapOk, QueryId, QueryResult},
};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::Instant,
};

use super::{Event, FinishedQuery, Kademlia};
use crate::{
    dht::{Key, Kind, Position, Rpc},
    node::Config,
};
use plan::{JoinPlan, LastRefresh, find_keys};
use turns::Turns;

/// Without retries, overload strands newcomers: one that has gained no peer is never made to bootstrap again.
const MAX_RETRIES: u8 = 5;
/// Results can arrive after their lookup has ended, so this covers the lookups of several joins.
const MAX_ALIASES: usize = 64;

struct Join {
    id: QueryId,
    plan: JoinPlan,
    stage: Stage,
    /// The requests, responses and failures of its finished lookups.
    counts: [u32; 3],
    started_at: Instant,
}

enum Stage {
    OwnId(QueryId),
    FindingKeys(JoinHandle<Vec<PeerId>>),
    /// The key is `None` once its bucket is full.
    Refresh(QueryId, Option<PeerId>),
}

impl Join {
    fn lookup(&self) -> Option<QueryId> {
        match self.stage {
            Stage::OwnId(lookup) | Stage::Refresh(lookup, _) => Some(lookup),
            Stage::FindingKeys(_) => None,
        }
    }
}

pub(super) struct Joins {
    is_enabled: bool,
    k: NonZeroUsize,
    running: Vec<Join>,
    /// The latest lookups, each with its join.
    aliases: VecDeque<(QueryId, QueryId)>,
    max_retries: u8,
    retry_count: u8,
    last_refresh: Option<LastRefresh>,
    /// This is `None` unless the IDs were chosen.
    turns: Option<Box<Turns>>,
    rng: Rng,
}

impl Joins {
    pub(super) fn new(local_peer: PeerId, config: &Config) -> Self {
        let seed = Position::from_peer(&local_peer).bytes().last_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        // A regular node redials and rejoins at its own pace. In an exercise, only commands change the routing tables.
        let may_retry = !config.policy.recovers_connections && !config.policy.joins_in_turns;
        Self {
            is_enabled: config.policy.joins_as_in_paper,
            k: NonZeroUsize::new(config.k).unwrap_or(NonZeroUsize::MIN),
            running: Vec::new(),
            aliases: VecDeque::new(),
            max_retries: if may_retry { MAX_RETRIES } else { 0 },
            retry_count: 0,
            last_refresh: None,
            turns: config.policy.joins_in_turns.then(Box::default),
            rng: if config.policy.is_simulated { Rng::with_seed(seed) } else { Rng::new() },
        }
    }

    /// Returns whether a join takes the place of a bootstrap.
    pub(super) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    /// Returns when the join began that a lookup belongs to.
    pub(super) fn started_at(&self, lookup: QueryId) -> Option<Instant> {
        self.running.iter().find(|join| join.lookup() == Some(lookup)).map(|join| join.started_at)
    }

    pub(super) fn is_finding_keys(&self) -> bool {
        self.running.iter().any(|join| join.lookup().is_none())
    }

    pub(super) fn on_rpc(&mut self, lookup: QueryId, rpc: &Rpc) {
        if let Some(join) = self.running.iter_mut().find(|join| join.lookup() == Some(lookup)) {
            join.plan.on_request(rpc.peer, &rpc.phase, Instant::now().into_std());
        }
    }

    /// Makes the event of a lookup one of its join.
    pub(super) fn rename(&self, event: &mut Event) {
        if let Event::Rpc { id: Some(id), .. }
        | Event::PeersReturned { id, .. }
        | Event::ReferralsDropped { id, .. }
        | Event::RequestSlow { id, .. }
        | Event::LookupWidened { id } = event
            && let Some((_, join)) = self.aliases.iter().find(|(lookup, _)| lookup == id)
        {
            *id = *join;
        }
    }
}

impl Kademlia {
    /// Returns how many peers the lookups of a query seek, if it is a join.
    pub(in crate::node) fn join_width(&self, id: QueryId) -> Option<NonZeroUsize> {
        self.joins.aliases.iter().any(|(_, join)| *join == id).then_some(self.joins.k)
    }

    /// `is_ordered` is false if kad has started the bootstrap by itself.
    pub(super) fn replace_bootstrap(&mut self, id: QueryId, key: Key, known: Vec<PeerId>, is_ordered: bool) {
        self.suppressed_bootstraps.insert(id);
        self.finish_lookup(id);
        // kad does not know that a join is running, and takes its insertions as a reason for another.
        if !is_ordered && !self.joins.running.is_empty() {
            return;
        }
        if is_ordered {
            self.joins.retry_count = 0;
            self.joins.last_refresh = None;
        }
        self.emit(Event::QueryStarted { id, kind: Kind::Bootstrap, key, known });
        let stage = Stage::OwnId(self.start_join_lookup(id, self.local_peer_id));
        let plan = JoinPlan::new(Position::from_peer(&self.local_peer_id), self.joins.k.get());
        self.joins.running.push(Join { id, plan, stage, counts: [0; 3], started_at: Instant::now() });
    }

    fn start_join_lookup(&mut self, join: QueryId, key: PeerId) -> QueryId {
        let lookup = self.tap.get_n_closest_peers(key, self.joins.k);
        self.tap.detect_new_queries();
        if self.joins.aliases.len() == MAX_ALIASES {
            self.joins.aliases.pop_front();
        }
        self.joins.aliases.push_back((lookup, join));
        lookup
    }

    fn is_bucket_full(&mut self, key: PeerId) -> bool {
        self.tap.kbucket(key).is_some_and(|bucket| bucket.num_entries() >= self.joins.k.get())
    }

    fn table_size(&mut self) -> usize {
        self.tap.kbuckets().map(|bucket| bucket.num_entries()).sum()
    }

    /// Ends the refreshes whose buckets have become full, and continues the joins whose keys have been found.
    pub(super) fn poll_joins(&mut self, cx: &mut Context<'_>) {
        for index in (0..self.joins.running.len()).rev() {
            match &mut self.joins.running[index].stage {
                &mut Stage::Refresh(lookup, Some(key)) => {
                    if self.is_bucket_full(key) {
                        self.joins.running[index].stage = Stage::Refresh(lookup, None);
                        self.finish_lookup(lookup);
                    }
                }
                Stage::FindingKeys(search) => {
                    let Poll::Ready(keys) = search.poll_unpin(cx) else { continue };
                    let mut join = self.joins.running.remove(index);
                    // The search fails only while the program ends.
                    join.plan.set_keys(keys.unwrap_or_default());
                    self.refresh_next_bucket(join);
                    self.process_reports();
                }
                Stage::OwnId(_) | Stage::Refresh(_, None) => {}
            }
        }
    }

    /// Reports the end of a query, or continues the join that it is a part of. `started_at` leaves out pauses.
    pub(super) fn on_lookup_or_query_finished(&mut self, finished: FinishedQuery, started_at: Instant) {
        let FinishedQuery { end, timed_out } = &finished;
        let Some(index) = self.joins.running.iter().position(|join| join.lookup() == Some(end.id)) else {
            return self.emit(Event::QueryFinished(finished));
        };
        let mut join = Join { started_at, ..self.joins.running.remove(index) };
        join.plan.on_lookup_ended(Instant::now().into_std());
        for (total, count) in join.counts.iter_mut().zip(end.counts) {
            *total += count;
        }
        if *timed_out {
            return self.end_join(&join, true);
        }
        if matches!(join.stage, Stage::Refresh(..)) {
            return self.refresh_next_bucket(join);
        }

        let neighbors = end.result.as_ref().map_or_default(closest_peers);
        let first = join.plan.first_bucket(neighbors.iter().map(|neighbor| Position::from_peer(&neighbor.peer_id)));
        let table_size = self.table_size();
        let is_settled =
            self.joins.last_refresh.is_some_and(|last| last.still_holds(table_size, Instant::now().into_std()));
        let Some(first) = first.filter(|_| !is_settled) else { return self.end_join(&join, false) };
        let own = Position::from_peer(&self.local_peer_id);
        let mut rng = self.joins.rng.fork();
        let search = spawn_blocking(move || find_keys(own, first, &mut rng));
        self.joins.running.push(Join { stage: Stage::FindingKeys(search), ..join });
    }

    fn refresh_next_bucket(&mut self, mut join: Join) {
        while let Some((cpl, key)) = join.plan.next_bucket() {
            let is_skipped = self.is_bucket_full(key);
            self.emit(Event::BucketReached { id: join.id, cpl, is_skipped });
            if !is_skipped {
                join.stage = Stage::Refresh(self.start_join_lookup(join.id, key), Some(key));
                return self.joins.running.push(join);
            }
        }
        let refresh = LastRefresh { table_size: self.table_size(), at: Instant::now().into_std() };
        self.joins.last_refresh = (!join.plan.has_failed()).then_some(refresh);
        self.end_join(&join, false);
    }

    fn end_join(&mut self, join: &Join, timed_out: bool) {
        let has_failed = timed_out || join.plan.has_failed();
        if !has_failed {
            self.joins.retry_count = 0;
        } else if self.joins.retry_count < self.joins.max_retries {
            self.joins.retry_count += 1;
            // With an empty table, kad bootstraps as soon as it has a peer.
            let _ = self.tap.bootstrap();
        }
        let result = QueryResult::Bootstrap(Ok(BootstrapOk { peer: self.local_peer_id, num_remaining: 0 }));
        let end = QueryEnd { id: join.id, counts: join.counts, result: Some(result) };
        self.emit(Event::QueryFinished(FinishedQuery { end, timed_out }));
    }
}
