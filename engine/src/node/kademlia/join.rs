//! Runs a join as a series of kad's ordinary lookups, in place of kad's bootstrap, whose random keys miss small buckets.
//!
//! kad still decides when to bootstrap. Its query is suppressed, and lends its ID to the lookups that replace it. A node
//! runs one join at a time, because two would take each other's work for their own.

mod plan;
mod turns;

use std::{
    collections::{HashSet, VecDeque},
    num::NonZeroUsize,
    task::{Context, Poll},
};

use fastrand::Rng;
use futures::FutureExt as _;
use kadscope_tap::{QueryEnd, closest_peers};
use libp2p::{
    PeerId,
    kad::{BootstrapOk, NoKnownPeers, QueryId, QueryResult},
};
use tokio::{
    task::{JoinHandle, spawn_blocking},
    time::Instant,
};

use super::{EarlyEnd, Event, FinishedQuery, Goal, Kademlia};
use crate::{
    dht::{Key, Kind, MAX_K, Position, Rpc},
    node::Config,
};
use plan::{JoinPlan, LastRefresh, find_keys};
use turns::Turns;

/// Without retries, overload strands newcomers: one that has gained no peer is never made to bootstrap again.
const MAX_RETRIES: u8 = 5;
/// Results can arrive after their lookup has ended, so this covers the lookups of several joins.
const MAX_ALIASES: usize = 64;

/// Who has asked for a join. A later variant replaces a running join of an earlier one.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(in crate::node) enum JoinCause {
    Kad,
    /// The node has slept, or has had an outage.
    Recovery,
    Command,
}

struct Join {
    id: QueryId,
    cause: JoinCause,
    plan: JoinPlan,
    stage: Stage,
    /// The routing table when it began.
    initial_table: HashSet<PeerId>,
    /// The requests, responses and failures of its finished lookups.
    counts: [u32; 3],
    started_at: Instant,
}

enum Stage {
    OwnId(QueryId),
    FindingKeys(JoinHandle<Vec<PeerId>>),
    /// The key is `None` once the lookup has done its job.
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
    running: Option<Box<Join>>,
    /// The joins that come after the running one.
    waiting: VecDeque<(QueryId, JoinCause)>,
    /// The latest lookups, each with its join.
    aliases: VecDeque<(QueryId, QueryId)>,
    refill: Refill,
    /// Whether a typed join may end its lookups without their slow peers.
    skips_slow_peers: bool,
    max_retries: u8,
    retry_count: u8,
    last_refresh: Option<LastRefresh>,
    /// This is `None` unless the IDs were chosen.
    turns: Option<Box<Turns>>,
    rng: Rng,
}

/// Whether kad has asked for a bootstrap during the running join.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Refill {
    Forbidden,
    NotRequested,
    Requested,
}

impl Joins {
    pub(super) fn new(local_peer: PeerId, config: &Config) -> Self {
        let seed = Position::from_peer(&local_peer).bytes().last_chunk().map_or(0, |bytes| u64::from_le_bytes(*bytes));
        let policy = config.policy;
        // A regular node redials and rejoins at its own pace. In an exercise, only commands change the routing tables.
        let may_retry = !policy.recovers_connections && !policy.joins_in_turns;
        Self {
            is_enabled: policy.joins_as_in_paper,
            k: NonZeroUsize::new(config.k).unwrap_or(NonZeroUsize::MIN),
            running: None,
            waiting: VecDeque::new(),
            aliases: VecDeque::new(),
            refill: if policy.refills_table { Refill::NotRequested } else { Refill::Forbidden },
            // A request that waits for its turn would count as slow.
            skips_slow_peers: config.allows_early_ends() && !policy.joins_in_turns,
            max_retries: if may_retry { MAX_RETRIES } else { 0 },
            retry_count: 0,
            last_refresh: None,
            turns: policy.joins_in_turns.then(Box::default),
            rng: if policy.is_simulated { Rng::with_seed(seed) } else { Rng::new() },
        }
    }

    /// Returns whether a join takes the place of a bootstrap.
    pub(super) fn is_enabled(&self) -> bool {
        self.is_enabled
    }

    fn with_lookup(&self, lookup: QueryId) -> Option<&Join> {
        self.running.as_deref().filter(|join| join.lookup() == Some(lookup))
    }

    fn join_of(&self, lookup: QueryId) -> Option<QueryId> {
        self.aliases.iter().find(|(alias, _)| *alias == lookup).map(|(_, join)| *join)
    }

    /// Returns when the join began that a lookup belongs to.
    pub(super) fn started_at(&self, lookup: QueryId) -> Option<Instant> {
        self.with_lookup(lookup).map(|join| join.started_at)
    }

    pub(super) fn is_finding_keys(&self) -> bool {
        self.running.as_ref().is_some_and(|join| join.lookup().is_none())
    }

    /// Counts the joins that have no lookup at the moment.
    pub(super) fn idle_count(&self) -> usize {
        self.waiting.len() + usize::from(self.is_finding_keys())
    }

    /// Handles a request of any query. Returns `false` if a later lookup of its join has asked the same peer, because
    /// the event would then be taken for that request's.
    pub(super) fn on_rpc(&mut self, lookup: QueryId, rpc: &Rpc) -> bool {
        let join_id = self.join_of(lookup);
        let Some(join) = self.running.as_mut().filter(|join| Some(join.id) == join_id) else { return true };
        if join.lookup() == Some(lookup) {
            join.plan.on_request(rpc.peer, &rpc.phase, Instant::now().into_std());
            return true;
        }
        !join.plan.has_asked_again(&rpc.peer)
    }

    /// Makes the event of a lookup one of its join.
    pub(super) fn rename(&self, event: &mut Event) {
        if let Event::Rpc { id: Some(id), .. }
        | Event::PeersReturned { id, .. }
        | Event::ReferralsDropped { id, .. }
        | Event::RequestSlow { id, .. }
        | Event::PeersLeftBehind { id, .. }
        | Event::LookupWidened { id } = event
            && let Some(join) = self.join_of(*id)
        {
            *id = join;
        }
    }
}

impl Kademlia {
    /// Starts a join, or makes it wait for the running one.
    pub(in crate::node) fn start_join(&mut self, cause: JoinCause) -> Result<QueryId, NoKnownPeers> {
        let id = self.tap.bootstrap()?;
        if self.joins.is_enabled {
            self.suppressed_bootstraps.insert(id);
            self.finish_lookup(id);
            self.joins.waiting.push_back((id, cause));
            if let Some(join) = self.joins.running.take_if(|join| join.cause < cause) {
                self.abort_join(*join);
            }
            self.begin_next_join();
        }
        self.report_new_queries();
        Ok(id)
    }

    pub(in crate::node) fn is_join_waiting(&self, id: QueryId) -> bool {
        self.joins.waiting.iter().any(|(waiting, _)| *waiting == id)
    }

    /// Returns how many peers the lookups of a query seek, if it is a join.
    pub(in crate::node) fn join_width(&self, id: QueryId) -> Option<NonZeroUsize> {
        self.joins.aliases.iter().any(|(_, join)| *join == id).then_some(self.joins.k)
    }

    /// Handles a bootstrap that kad has started by itself.
    pub(super) fn replace_bootstrap(&mut self, id: QueryId) {
        self.suppressed_bootstraps.insert(id);
        self.finish_lookup(id);
        if self.joins.running.is_none() {
            self.begin_join(id, JoinCause::Kad);
        } else if self.joins.refill == Refill::NotRequested {
            self.joins.refill = Refill::Requested;
        }
    }

    fn begin_next_join(&mut self) {
        if self.joins.running.is_none()
            && let Some((id, cause)) = self.joins.waiting.pop_front()
        {
            self.joins.retry_count = 0;
            self.begin_join(id, cause);
        }
    }

    fn begin_join(&mut self, id: QueryId, cause: JoinCause) {
        let initial_table = self.table_peers().collect();
        let plan = JoinPlan::new(self.local_peer_id, self.joins.k.get());
        let stage = Stage::OwnId(self.start_join_lookup(id, self.local_peer_id));
        let join = Join { id, cause, plan, stage, initial_table, counts: [0; 3], started_at: Instant::now() };
        self.joins.running = Some(Box::new(join));
    }

    /// Ends a join at once. Its lookup sends and reports nothing more.
    fn abort_join(&mut self, mut join: Join) {
        if let Some(lookup) = join.lookup() {
            if let Some(query) = self.tap.query(&lookup) {
                let stats = query.stats();
                add_counts(&mut join.counts, [stats.num_requests(), stats.num_successes(), stats.num_failures()]);
            }
            self.suppressed_bootstraps.insert(lookup);
            self.finish_lookup(lookup);
            self.queries.remove(&lookup);
            self.pacer.on_query_ended(lookup);
            self.requests.retain(|request, _| request.query != lookup);
        }
        self.report_join_end(&join, false);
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

    /// Handles the start of the running join's lookup, the first of which is the start of the join.
    pub(super) fn on_join_lookup_started(&mut self, lookup: QueryId, key: Key, known: Vec<PeerId>) {
        let Some(join) = &mut self.joins.running else { return };
        join.plan.on_lookup_started(&known);
        if join.cause == JoinCause::Command && self.joins.skips_slow_peers {
            let early_end = EarlyEnd::new(self.local_peer_id, &key, self.joins.k.get(), Goal::AnyPeer, &known);
            self.pacer.allow_early_end(lookup, early_end);
        }
        if let Join { id, stage: Stage::OwnId(_), .. } = **join {
            self.emit(Event::QueryStarted { id, kind: Kind::Bootstrap, key, known });
        }
    }

    fn bucket_size(&mut self, key: PeerId) -> usize {
        self.tap.kbucket(key).map_or(0, |bucket| bucket.num_entries())
    }

    fn table_peers(&mut self) -> impl Iterator<Item = PeerId> {
        let buckets = self.tap.kbuckets();
        buckets.flat_map(|bucket| bucket.iter().map(|entry| *entry.node.key.preimage()).collect::<Vec<PeerId>>())
    }

    /// Ends a refresh that has done its job, or continues the join once its keys have been found.
    pub(super) fn poll_join(&mut self, cx: &mut Context<'_>) {
        let Some(mut join) = self.joins.running.take() else { return };
        match &mut join.stage {
            &mut Stage::Refresh(lookup, Some(key)) => {
                if join.plan.is_bucket_done(self.bucket_size(key)) {
                    join.stage = Stage::Refresh(lookup, None);
                    self.finish_lookup(lookup);
                }
            }
            Stage::FindingKeys(search) => {
                if let Poll::Ready(keys) = search.poll_unpin(cx) {
                    // The search fails only while the program ends.
                    join.plan.set_keys(keys.unwrap_or_default());
                    self.refresh_next_bucket(join);
                    return self.process_reports();
                }
            }
            Stage::OwnId(_) | Stage::Refresh(_, None) => {}
        }
        self.joins.running = Some(join);
    }

    /// Reports the end of a query, or continues the join that it is a part of. `started_at` leaves out pauses.
    pub(super) fn on_lookup_or_query_finished(&mut self, finished: FinishedQuery, started_at: Instant) {
        let FinishedQuery { end, timed_out, .. } = &finished;
        let Some(mut join) = self.joins.running.take_if(|join| join.lookup() == Some(end.id)) else {
            return self.emit(Event::QueryFinished(finished));
        };
        join.started_at = started_at;
        let unsent = self.joins.turns.as_deref().map_or_default(Turns::waiting_peers);
        join.plan.on_lookup_ended(&unsent, Instant::now().into_std());
        add_counts(&mut join.counts, end.counts);
        if *timed_out {
            return self.end_join(&join, true);
        }
        if matches!(join.stage, Stage::Refresh(..)) {
            return self.continue_refresh(join);
        }

        let neighbors = end.result.as_ref().map_or_default(closest_peers);
        let first = join.plan.first_bucket(neighbors.iter().map(|neighbor| Position::from_peer(&neighbor.peer_id)));
        let table_size = self.table_peers().count();
        let is_unchanged = |last: LastRefresh| last.still_holds(table_size, Instant::now().into_std());
        let is_settled = join.cause == JoinCause::Kad && self.joins.last_refresh.is_some_and(is_unchanged);
        let Some(first) = first.filter(|_| !is_settled) else { return self.end_join(&join, false) };
        let own = Position::from_peer(&self.local_peer_id);
        let mut rng = self.joins.rng.fork();
        join.stage = Stage::FindingKeys(spawn_blocking(move || find_keys(own, first, &mut rng)));
        self.joins.running = Some(join);
    }

    /// Looks up a node of the neighboring branch that has yet to meet this one, or else goes on to the next bucket.
    fn continue_refresh(&mut self, mut join: Box<Join>) {
        match join.plan.take_stranger() {
            Some(stranger) => self.start_refresh(join, stranger),
            None => self.refresh_next_bucket(join),
        }
    }

    fn refresh_next_bucket(&mut self, mut join: Box<Join>) {
        while let Some((cpl, key)) = join.plan.next_bucket() {
            let is_skipped = join.plan.is_bucket_done(self.bucket_size(key));
            self.emit(Event::BucketReached { id: join.id, cpl, is_skipped });
            if !is_skipped {
                let key = join.plan.take_stranger().unwrap_or(key);
                return self.start_refresh(join, key);
            }
        }
        let refresh = LastRefresh { table_size: self.table_peers().count(), at: Instant::now().into_std() };
        self.joins.last_refresh = (!join.plan.has_failed()).then_some(refresh);
        self.end_join(&join, false);
    }

    fn start_refresh(&mut self, mut join: Box<Join>, key: PeerId) {
        join.stage = Stage::Refresh(self.start_join_lookup(join.id, key), Some(key));
        self.joins.running = Some(join);
    }

    fn end_join(&mut self, join: &Join, timed_out: bool) {
        self.report_join_end(join, timed_out);
        let has_failed = timed_out || join.plan.has_failed();
        let needs_retry = has_failed && self.joins.retry_count < self.joins.max_retries;
        self.joins.retry_count = if has_failed { self.joins.retry_count + u8::from(needs_retry) } else { 0 };
        let needs_refill = self.take_refill(join);

        if !self.joins.waiting.is_empty() {
            self.begin_next_join();
        } else if needs_retry || needs_refill {
            // With an empty table, kad bootstraps as soon as it has a peer.
            let _ = self.tap.bootstrap();
        }
    }

    /// Returns whether kad has asked for a bootstrap that may find more than the join. kad also asks after the join's own
    /// insertions.
    fn take_refill(&mut self, join: &Join) -> bool {
        if self.joins.refill != Refill::Requested {
            return false;
        }
        self.joins.refill = Refill::NotRequested;
        let table: Vec<PeerId> = self.table_peers().collect();
        table.len() < MAX_K && table.iter().any(|peer| !join.initial_table.contains(peer) && !join.plan.has_asked(peer))
    }

    fn report_join_end(&mut self, join: &Join, timed_out: bool) {
        let result = QueryResult::Bootstrap(Ok(BootstrapOk { peer: self.local_peer_id, num_remaining: 0 }));
        let end = QueryEnd { id: join.id, counts: join.counts, result: Some(result) };
        self.emit(Event::QueryFinished(FinishedQuery { end, timed_out, is_withdrawn: false }));
    }
}

fn add_counts(totals: &mut [u32; 3], counts: [u32; 3]) {
    for (total, count) in totals.iter_mut().zip(counts) {
        *total += count;
    }
}
