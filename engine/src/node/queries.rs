//! Tracks kad queries from start to finish, and runs the [`FollowUp`] that a query may have.

mod commands;
mod copies;
mod ipns;
mod key_watch;
mod network_size;
mod peer_lookups;
mod provider_checks;
mod region;
mod running_commands;
mod slow_peers;
mod steps;
mod store_check;
#[cfg(test)]
mod tests;
mod upkeep_runner;
mod version_checks;

pub(super) use commands::{key_too_long_reply, write_error_reply};
pub(super) use copies::CopyTarget;
pub(super) use region::RecordScope;
pub(super) use steps::pause;

use std::collections::{HashMap, HashSet};

use kadscope_tap::{QueryEnd, QueryIds, closest_peers, progress_events};
use libp2p::kad::{self, GetRecordOk, PeerRecord, QueryResult};
use tracing::info;

use super::{
    CommandSignal, Config, MAX_MESSAGE_SIZE, Statistic,
    context::Context,
    kademlia::FinishedQuery,
    log_target,
    peers::Peers,
    probes::{FollowUpResult, Probes},
    routing::{Routing, bootstrap},
    store::{Store, record_key},
    timing::await_if_some,
    transport,
};
use crate::{
    dht::{
        Key, Kind, NodeEvent, Outcome, PeerId, Phase, QueryCall, QueryId, Rpc, RpcKind, SizeEstimator,
        name::{display_key, is_ipns},
    },
    event::{CommandId, Event, Quorum, RecordKind},
};
use copies::{CopyChecks, CopyRound};
use ipns::IpnsCheck;
use peer_lookups::PeerLookups;
use region::RegionJob;
use running_commands::RunningCommands;
use slow_peers::TrialStore;
use tokio::time::Instant;
use upkeep_runner::UpkeepRunner;
use version_checks::VersionChecks;

/// Values larger than this many bytes are read back after a `put`. A response that lists 20 closer peers with about six
/// addresses each has room for a value of roughly 9 KB, so a larger value may be stored but impossible to retrieve.
const LARGE_VALUE_THRESHOLD: usize = 8 * 1024;

/// The running queries of a node, and the work that starts new ones.
pub(super) struct Queries {
    /// The number of peers that must return a value before a `get` stops waiting for slow peers.
    pub(super) quorum: Quorum,
    /// Maps kad's query IDs to the IDs used in events.
    ids: QueryIds,
    commands: RunningCommands,
    /// The running queries that commands have started, even if their observer has left.
    typed: HashSet<kad::QueryId>,
    /// The commands that were refused for the limit on queries, and that no warning has counted yet.
    refused_count: usize,
    follow_ups: HashMap<kad::QueryId, FollowUp>,
    pub(super) peer_lookups: PeerLookups,
    unreported_ends: Vec<UnreportedEnd>,
    unreported_starts: Vec<UnreportedStart>,
    /// The running commands with `--region`, keyed by their initial query.
    regions: HashMap<kad::QueryId, RegionJob>,
    /// This is `None` for a demo node that started with a complete routing table.
    size_estimator: Option<Box<SizeEstimator<kad::QueryId>>>,
    /// The queries whose stored values are being checked.
    store_checks: HashSet<QueryId>,
    copy_checks: CopyChecks,
    version_checks: VersionChecks,
    /// This is `None` for a node that leaves its records to kad's periodic jobs.
    upkeep: Option<Box<UpkeepRunner>>,
}

/// A reason to call [`Queries::on_event`].
pub(super) enum QueriesEvent {
    CopyCheckDue(CopyTarget),
    UpkeepDue,
}

/// A query whose start was reported, but which finished while no observer was attached. The counts are kad's.
struct UnreportedEnd {
    query: QueryId,
    asked: u32,
    answered: u32,
    failed: u32,
}

/// A running query that started while no observer was attached.
struct UnreportedStart {
    id: kad::QueryId,
    kind: Kind,
    key: Key,
    known: Vec<PeerId>,
    started_at: Instant,
}

/// State that is collected while a query runs and acted on when it finishes.
enum FollowUp {
    /// The query stores a value. Afterwards, peers with an inconclusive result are queried for the value.
    ///
    /// js-libp2p acknowledges values that its validator rejects, py-libp2p closes the stream if it keeps an earlier
    /// value, and any acknowledgment can be lost.
    Store(StoredValue),
    /// The query reads back the large value that `query` has stored.
    ///
    /// A response contains the value *and* up to 20 peers, so it can exceed libp2p-kad's default message limit even
    /// though every peer has acknowledged the value.
    ReadBack { query: QueryId, holders: usize },
    /// The query announces this node as a provider, which peers do not acknowledge.
    ///
    /// `is_effective` is set if at least one peer is expected to store the announcement. The Go, JavaScript and Python
    /// implementations silently drop announcements without an address, and the first two only accept certain keys.
    Announcement { is_effective: bool },
    /// The query looks for a newer IPNS record before this node publishes its own.
    IpnsCheck(IpnsCheck),
    /// The query finds the peers that a `copies` round then sends its requests to.
    Copies(CopyRound),
    /// The query finds further peers for the command with `--region` that began with the given query, or stores the
    /// value on them.
    Region(kad::QueryId),
    /// The query finds out whether a `put` can do without its slow peers.
    Trial(TrialStore),
}

/// The value that a `put` query is storing.
struct StoredValue {
    key: Key,
    value: Vec<u8>,
    /// The peers for which it is unclear whether they have stored the value.
    unconfirmed: Vec<PeerId>,
}

impl StoredValue {
    fn new(key: Key, value: Vec<u8>) -> Self {
        Self { key, value, unconfirmed: Vec::new() }
    }
}

impl Queries {
    /// `saved_estimator` holds the samples of a node that is waking up.
    pub(super) fn new(
        config: &Config,
        saved_estimator: Option<Box<SizeEstimator<kad::QueryId>>>,
        quorum: Quorum,
    ) -> Self {
        let size_estimator = if config.initial_table.is_some() {
            saved_estimator
        } else {
            Some(Box::new(SizeEstimator::new(config.identity.public().to_peer_id(), config.k)))
        };
        Self {
            quorum,
            ids: QueryIds::new(config.query_counter.clone()),
            commands: RunningCommands::default(),
            typed: HashSet::new(),
            refused_count: 0,
            follow_ups: HashMap::new(),
            peer_lookups: PeerLookups::default(),
            unreported_ends: Vec::new(),
            unreported_starts: Vec::new(),
            regions: HashMap::new(),
            size_estimator,
            store_checks: HashSet::new(),
            copy_checks: CopyChecks::default(),
            version_checks: VersionChecks::default(),
            upkeep: config.policy.runs_upkeep.then(|| Box::new(UpkeepRunner::new(config))),
        }
    }

    /// Waits until one of the timers expires. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> QueriesEvent {
        tokio::select! {
            target = self.copy_checks.next_due() => QueriesEvent::CopyCheckDue(target),
            () = await_if_some(self.upkeep.as_deref_mut().map(UpkeepRunner::wait_until_due)) => QueriesEvent::UpkeepDue,
        }
    }

    pub(super) fn on_event(&mut self, ctx: &mut Context, event: QueriesEvent) {
        match event {
            QueriesEvent::CopyCheckDue(target) => self.repeat_copy_check(ctx, target),
            QueriesEvent::UpkeepDue => upkeep_runner::check_store(ctx),
        }
    }

    /// Returns the ID under which a query is reported, or `None` if no observer has seen it.
    pub(super) fn reported_id(&self, id: kad::QueryId) -> Option<QueryId> {
        self.ids.get(id)
    }

    /// Emits the result of a store check or of a `copies` round.
    pub(super) fn on_probe_result(&mut self, ctx: &mut Context, FollowUpResult { query, event }: FollowUpResult) {
        self.store_checks.remove(&query);
        self.copy_checks.finish_round(query);
        match event {
            Event::Copies { key, copies, .. } if ctx.kad().store_mut().is_versioned(key.bytes()) => {
                self.check_copies(ctx, query, &key, copies);
            }
            event => self.commands.emit_result(ctx, query, event),
        }
    }

    /// Reports the follow-ups that were waiting for probes as canceled, after those probes have been aborted.
    pub(super) fn on_probes_aborted(&mut self, ctx: &mut Context) {
        self.cancel_copy_rounds(ctx);
        self.cancel_store_checks(ctx);
    }

    /// Ends all `step` commands because the observer is leaving. Returns the commands that wait for a query.
    pub(super) fn abandon_commands(&mut self, ctx: &mut Context) -> Vec<CommandId> {
        self.commands.cancel_steps(ctx);
        self.commands.take_all()
    }

    /// Reports the queries that have finished while no observer was attached, and the running ones that started then.
    pub(super) fn emit_unreported(&mut self, ctx: &mut Context) {
        for UnreportedEnd { query, asked, answered, failed } in std::mem::take(&mut self.unreported_ends) {
            let outcome = Outcome { unseen: true, ..Outcome::default() };
            self.commands.emit_result(ctx, query, NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        }
        for UnreportedStart { id, kind, key, known, started_at } in std::mem::take(&mut self.unreported_starts) {
            let query = self.report_start(ctx, id, self.reported_kind(id, kind), key, known);
            let ran = Some(started_at.elapsed());
            let call = QueryCall { query, kad: id.to_string(), source: None, quorum: None, needed: None, ran };
            ctx.emit(NodeEvent::QueryCalled(Box::new(call)));
        }
    }

    /// Returns the kind of command that started a query. Several commands share the `kind` that kad reports.
    fn reported_kind(&self, id: kad::QueryId, kind: Kind) -> Kind {
        match self.follow_ups.get(&id) {
            Some(FollowUp::Copies(round)) => round.query_kind(),
            Some(FollowUp::Trial(_)) => Kind::Republish,
            _ => self.upkeep.as_ref().and_then(|upkeep| upkeep.query_kind(id)).unwrap_or(kind),
        }
    }

    fn report_start(
        &mut self,
        ctx: &mut Context,
        id: kad::QueryId,
        kind: Kind,
        key: Key,
        known: Vec<PeerId>,
    ) -> QueryId {
        let query = self.ids.assign(id);
        let cause = self.commands.on_query_started(id, query);
        let wanted = ctx.kademlia().join_width(id);
        ctx.emit(NodeEvent::QueryStarted { query, kind, key, cause, known: Some(known), wanted });
        query
    }

    /// Starts a query that does not belong to a command, and registers its follow-up.
    fn start_internal_query(
        &mut self,
        ctx: &mut Context,
        follow_up: FollowUp,
        start: impl FnOnce(&mut kad::Behaviour<Store>) -> kad::QueryId,
    ) {
        if let Some(id) = ctx.try_start_query(|kad| Some(start(kad))) {
            self.follow_ups.insert(id, follow_up);
        }
    }

    pub(super) fn on_query_started(
        &mut self,
        ctx: &mut Context,
        id: kad::QueryId,
        kind: Kind,
        key: Key,
        known: Vec<PeerId>,
    ) {
        // A query that stores without a lookup contacts only its recipients, so report those as its initial peers.
        let known = match self.follow_ups.get(&id) {
            Some(FollowUp::Trial(trial)) => trial.recipients.clone(),
            _ => self.upkeep.as_ref().and_then(|upkeep| upkeep.recipients(id)).unwrap_or(known),
        };
        if !ctx.is_observed() {
            // The query needs an ID only if an observer is attached before it ends.
            self.unreported_starts.push(UnreportedStart { id, kind, key, known, started_at: Instant::now() });
            return;
        }

        let kind = self.reported_kind(id, kind);
        self.allow_early_end(ctx, id, kind, &key, &known);
        self.report_start(ctx, id, kind, key, known);

        // This lookup is reported as automatic, so its event does not tell that a `put` has begun. Signal that
        // separately.
        if let Some(FollowUp::IpnsCheck(check)) = self.follow_ups.get(&id) {
            ctx.signal(CommandSignal::Started { command_id: check.command_id });
        }
    }

    /// Updates a query's follow-up when one of its requests is sent, succeeds or fails.
    pub(super) fn on_query_rpc(&mut self, ctx: &mut Context, peers: &Peers, id: kad::QueryId, rpc: &Rpc) {
        if let Some(upkeep) = &mut self.upkeep {
            upkeep.on_rpc(id, rpc);
        }
        if let (RpcKind::PutValue | RpcKind::AddProvider, Phase::Dialing | Phase::Asked { .. }, Some(key)) =
            (rpc.kind, &rpc.phase, &rpc.key)
        {
            let is_helper = matches!(self.follow_ups.get(&id), Some(FollowUp::Region(_) | FollowUp::Trial(_)));
            let is_typed = is_helper || self.typed.contains(&id);
            let kind = if rpc.kind == RpcKind::PutValue { RecordKind::Value } else { RecordKind::Provider };
            ctx.report_statistic(|| Statistic::Sending { query: id, is_typed, kind, key: key.clone(), to: rpc.peer });
        }
        self.on_region_rpc(ctx, id, rpc);
        self.peer_lookups.on_rpc(ctx, peers, id);
        if let Some(estimator) = &mut self.size_estimator {
            estimator.on_rpc(id, rpc);
        }
        let quirks = peers.quirks(&rpc.peer);

        match (self.follow_ups.get_mut(&id), rpc.kind, &rpc.phase) {
            (Some(FollowUp::Copies(round)), ..) => round.on_rpc(rpc),
            (Some(FollowUp::Trial(trial)), _, Phase::Answered { .. }) if !quirks.acknowledges_invalid_values => {
                trial.on_acknowledged(ctx);
            }
            (Some(FollowUp::Store(stored)), kind, phase) => {
                let is_unconfirmed = match phase {
                    Phase::Answered { .. } => quirks.acknowledges_invalid_values,
                    Phase::Failed { failure } => failure.is_inconclusive(),
                    _ => false,
                };
                if kind == RpcKind::PutValue && is_unconfirmed {
                    stored.unconfirmed.push(rpc.peer);
                }
            }
            (
                None | Some(FollowUp::Announcement { is_effective: false }),
                RpcKind::AddProvider,
                Phase::Asked { .. },
            ) if !rpc.late => {
                let accepts_key = rpc.key.as_ref().is_some_and(|key| quirks.stores_providers_for(key.bytes()));
                let is_remote = ctx.kademlia().is_remote_peer(&rpc.peer);
                let has_address =
                    ctx.swarm.external_addresses().any(|address| !is_remote || !transport::is_loopback(address));
                self.follow_ups.insert(id, FollowUp::Announcement { is_effective: accepts_key && has_address });
            }
            _ => {}
        }
    }

    /// Counts a peer as a holder of a value that is being read back, if its response is within the default limit.
    pub(super) fn on_value_returned(&mut self, id: kad::QueryId, response_size: usize) {
        if response_size <= MAX_MESSAGE_SIZE
            && let Some(FollowUp::ReadBack { holders, .. }) = self.follow_ups.get_mut(&id)
        {
            *holders += 1;
        }
    }

    /// Handles an intermediate result of a query.
    pub(super) fn on_query_progressed(&mut self, ctx: &mut Context, id: kad::QueryId, result: &QueryResult) {
        if let QueryResult::GetRecord(Ok(GetRecordOk::FoundRecord(found))) = result {
            self.on_record_found(ctx, id, found);
        }

        if let Some(query) = self.ids.get(id) {
            for event in progress_events(query, result) {
                ctx.emit(event);
            }
        }
    }

    fn on_record_found(&mut self, ctx: &mut Context, id: kad::QueryId, found: &PeerRecord) {
        self.version_checks.on_record_found(ctx, id, found);
        if let Some(FollowUp::IpnsCheck(check)) = self.follow_ups.get_mut(&id) {
            check.found.push(found.record.value.clone());
        }

        // Report the publisher and TTL, which help to tell different values apart. Skip this on a demo node, which
        // reports values as libp2p-kad does, and for IPNS records, which are compared by sequence number.
        let PeerRecord { peer, record } = found;
        let is_compared = ctx.config.policy.extends_kad && !is_ipns(record.key.as_ref());
        if let Some(query) = self.ids.get(id).filter(|query| is_compared && self.commands.is_waiting_for(*query)) {
            let now = std::time::Instant::now();
            let expires_in = record.expires.map(|expiry| expiry.saturating_duration_since(now));
            ctx.emit(Event::RecordDated { query, peer: *peer, publisher: record.publisher, expires_in });
        }
    }

    /// Runs a query's follow-up and reports that the query has finished. Any further queries that the follow-up starts
    /// report their results separately.
    pub(super) fn on_query_finished(
        &mut self,
        ctx: &mut Context,
        routing: &mut Routing,
        peers: &Peers,
        probes: &mut Probes,
        finished: FinishedQuery,
    ) {
        let FinishedQuery { end, timed_out, is_withdrawn } = finished;
        let QueryEnd { id, counts: [asked, answered, failed], result } = end;
        self.unreported_starts.retain(|query| query.id != id);
        self.typed.remove(&id);
        let is_bootstrap = matches!(result, Some(QueryResult::Bootstrap(_)));
        if is_bootstrap && !timed_out {
            bootstrap::on_finished(ctx);
            ctx.report_statistic(|| Statistic::Joined);
        }

        let query = self.ids.get(id);
        let observed_query = if ctx.is_observed() { query } else { None };
        let target = self.size_estimator.as_mut().and_then(|estimator| estimator.on_query_finished(&id));
        if !is_bootstrap
            && let Some(query) = observed_query
            && let Some(target) = target
        {
            self.report_size_estimate(ctx, query, &target);
        }

        self.finish_upkeep_job(ctx, id);
        self.peer_lookups.on_query_finished(ctx, peers, id);
        self.on_initial_query_finished(ctx, id, observed_query);

        let found = result.as_ref().map_or_default(closest_peers);
        let closest = found.iter().map(|info| info.peer_id).collect();
        let mut outcome = Outcome { timed_out, is_withdrawn, closest, ..Outcome::default() };
        let mut follow_up_result = None;

        match (self.follow_ups.remove(&id), observed_query) {
            (Some(FollowUp::IpnsCheck(check)), _) => self.finish_ipns_check(ctx, check),
            (Some(FollowUp::Announcement { is_effective }), _) => outcome.is_unused = !is_effective,
            (Some(FollowUp::ReadBack { query, holders }), _) => {
                follow_up_result = Some(FollowUpResult { query, event: Event::ReadBack { query, holders } });
            }
            (Some(FollowUp::Copies(round)), Some(query)) => {
                outcome.unconfirmed = self.request_copies(ctx, peers, probes, query, round, found);
            }
            (Some(FollowUp::Region(initial)), _) => follow_up_result = self.on_region_query_finished(ctx, initial),
            (Some(FollowUp::Store(stored)), Some(query)) => {
                outcome.unconfirmed = self.follow_up_on_put(ctx, peers, probes, query, stored);
            }
            // There is no follow-up, or no observer would see its result.
            (None | Some(FollowUp::Trial(_)), _) | (_, None) => {}
        }

        let Some(query) = query else { return };
        if asked == 0 || is_bootstrap {
            // The summary of these queries depends on the current size of the routing table, so report the table first.
            routing.report(ctx);
        } else if self.commands.is_waiting_for(query) {
            routing.flush(ctx);
        }
        if self.commands.is_waiting_for(query)
            && let Some(runner) = &mut self.upkeep
        {
            runner.key_watch.start_round_now();
        }
        if ctx.is_observed() {
            self.commands.emit_result(ctx, query, NodeEvent::QueryFinished { query, asked, answered, failed, outcome });
        } else {
            self.unreported_ends.push(UnreportedEnd { query, asked, answered, failed });
        }
        if let Some(FollowUpResult { query, event }) = follow_up_result {
            self.commands.emit_result(ctx, query, event);
        }
        routing.schedule_report();
    }

    /// Starts the queries that follow a `put`. Returns the peers that are being checked for the value.
    fn follow_up_on_put(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        probes: &mut Probes,
        query: QueryId,
        stored: StoredValue,
    ) -> Vec<PeerId> {
        if stored.value.len() > LARGE_VALUE_THRESHOLD {
            info!(
                target: log_target::QUERY,
                node = %ctx.local_peer_id,
                key = display_key(&stored.key),
                bytes = stored.value.len(),
                "reading back a large value"
            );
            self.commands.expect_result(query);
            let key = record_key(&stored.key);
            self.start_internal_query(ctx, FollowUp::ReadBack { query, holders: 0 }, |kad| kad.get_record(key));
        }
        self.start_store_check(ctx, peers, probes, query, stored)
    }
}
