//! Runs the queries that [`Upkeep`] asks for, and gives it their results.

use std::{
    collections::HashMap,
    time::{Duration, Instant, SystemTime},
};

use libp2p::kad::{self, PeerRecord, Quorum, Record, store::RecordStore as _};
use tokio::time::Interval;
use tracing::{debug, info};

use super::{FollowUp, Queries, StoredValue, ipns};
use crate::{
    dht::{Failure, Key, Kind, PeerId, Phase, QueryId, Rpc, RpcKind, name::display_key},
    event::{Event, RecordKind, RecordName, Warning},
    node::{
        Config,
        context::Context,
        log_target,
        routing::table,
        store::{StoreChange, limit_expiry, record_key, to_key},
        timing::{delaying_interval, sleep_until_some},
        upkeep::{Action, EarlierPublication, FoundCopy, Job, JobResult, LocalNode, Report, Upkeep},
    },
    time_of_day,
};

/// How often the node looks for expired records, a suspend, and changes to its data directory.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct UpkeepRunner {
    upkeep: Upkeep,
    running: HashMap<kad::QueryId, RunningJob>,
    check_timer: Interval,
    /// When the next job is due. This is `None` while no job can start.
    wake_at: Option<Instant>,
}

struct RunningJob {
    job: Job,
    /// The peers that a value is sent to without a lookup.
    recipients: Option<Vec<PeerId>>,
    is_lookup: bool,
    result: JobResult,
}

impl UpkeepRunner {
    pub(super) fn new(config: &Config) -> Self {
        Self {
            upkeep: Upkeep::new(config.into(), fastrand::Rng::new()),
            running: HashMap::new(),
            check_timer: delaying_interval(CHECK_INTERVAL),
            wake_at: None,
        }
    }

    /// Waits until a job or a check of the store is due. This method is cancel safe.
    pub(super) async fn wait_until_due(&mut self) {
        tokio::select! {
            _ = self.check_timer.tick() => {}
            () = sleep_until_some(self.wake_at.map(Into::into)) => {}
        }
    }

    /// Returns the kind to report for a query that sends a record.
    pub(super) fn query_kind(&self, id: kad::QueryId) -> Option<Kind> {
        self.running.get(&id).filter(|running| !running.is_lookup).map(|running| running.job.query_kind())
    }

    /// Returns the recipients of a query that has no lookup.
    pub(super) fn recipients(&self, id: kad::QueryId) -> Option<Vec<PeerId>> {
        self.running.get(&id)?.recipients.clone()
    }

    /// Returns whether a query is a lookup of upkeep that may end without its slow peers.
    pub(super) fn may_end_early(&self, id: kad::QueryId) -> bool {
        self.running.get(&id).is_some_and(|running| running.is_lookup && !running.job.is_patient)
    }

    /// Takes over the record of a `put` or `provide`, which query `id` is sending.
    pub(super) fn on_command(&mut self, id: kad::QueryId, record: &RecordName, value: &[u8]) {
        if let Some(job) = self.upkeep.on_command(record, value, Instant::now()) {
            self.running.insert(id, RunningJob::new(job));
        }
    }

    pub(super) fn on_rpc(&mut self, id: kad::QueryId, rpc: &Rpc) {
        let Some(RunningJob { result, .. }) = self.running.get_mut(&id).filter(|_| !rpc.late) else { return };
        let peers = match (rpc.kind, &rpc.phase) {
            // `ADD_PROVIDER` has no response, so sending it is all that can be observed.
            (RpcKind::AddProvider, Phase::Asked { .. }) | (RpcKind::PutValue, Phase::Answered { .. }) => {
                &mut result.accepted
            }
            (RpcKind::PutValue, Phase::Failed { failure: Failure::Reset | Failure::WrongMessage }) => {
                &mut result.refused
            }
            (RpcKind::PutValue | RpcKind::AddProvider, _) => return,
            (_, Phase::Answered { .. }) => &mut result.responders,
            (_, _) => &mut result.queried,
        };
        if !peers.contains(&rpc.peer) {
            peers.push(rpc.peer);
        }
    }

    pub(super) fn on_record_found(&mut self, id: kad::QueryId, found: &PeerRecord) {
        if let Some(running) = self.running.get_mut(&id)
            && let Some(holder) = found.peer
            && found.record.key.as_ref() == running.job.record.key.bytes()
        {
            let record = Record { expires: found.record.expires.map(limit_expiry), ..found.record.clone() };
            running.result.copies.push(FoundCopy { holder, record });
        }
    }

    /// Passes a job to upkeep after its query has ended, or could not be started.
    fn finish(&mut self, ctx: &mut Context, running: RunningJob) {
        let RunningJob { job, is_lookup, result, .. } = running;
        if !is_lookup {
            self.upkeep.on_sent(&job, &result, Instant::now());
        } else if let Some(why) = ipns_objection(ctx, &job.record.key, &result) {
            self.upkeep.on_outdated(&job, Warning::NotRepublished { key: job.record.key.clone(), why });
        } else {
            self.upkeep.on_looked_up(job, &result, ctx, Instant::now());
        }
    }

    fn apply_store_changes(&mut self, ctx: &mut Context) {
        for change in ctx.kad().store_mut().take_changes() {
            if let StoreChange::Ignored { key, sender } = &change {
                ctx.emit(Event::RecordIgnored { key: key.clone(), from: *sender });
            }
            self.upkeep.on_store_change(change, Instant::now());
        }
    }

    /// Starts the jobs that are due, and sets the time for the next.
    fn poll(&mut self, ctx: &mut Context) {
        let now = Instant::now();
        if self.upkeep.next_due(now).is_some_and(|due| due <= now) && can_run(ctx) {
            self.upkeep.poll(ctx, now);
        }
        // What is still due waits for `resume` or for a peer, and both are events.
        self.wake_at = self.upkeep.next_due(now).filter(|due| *due > now);
    }
}

impl RunningJob {
    fn new(job: Job) -> Self {
        Self { job, recipients: None, is_lookup: false, result: JobResult::default() }
    }
}

impl LocalNode for Context {
    fn value(&mut self, key: &Key) -> Option<Record> {
        let record = self.kad().store_mut().get(&record_key(key))?;
        Some(record.into_owned()).filter(|record| !record.is_expired(Instant::now()))
    }

    fn routing_table(&mut self) -> Vec<PeerId> {
        table::peers(self)
    }

    fn wall_clock(&self) -> SystemTime {
        time_of_day::now()
    }
}

impl Queries {
    /// Returns the plan of upkeep, which has to learn when servers come and go. A demo node has none.
    pub(in crate::node) fn upkeep(&mut self) -> Option<&mut Upkeep> {
        self.upkeep.as_mut().map(|runner| &mut runner.upkeep)
    }

    /// Puts the records from the data directory under upkeep. They must have been loaded into the store.
    pub(in crate::node) fn restore_upkeep(&mut self, ctx: &mut Context) {
        let (Some(upkeep), Some(data)) = (self.upkeep(), ctx.config.data.clone()) else { return };
        let local_peer = ctx.local_peer_id;
        let now = Instant::now();

        let data = data.lock();
        for (kind, key, value) in data.records() {
            let publication = data.was_sent(kind, key, &local_peer).then(|| EarlierPublication {
                age: data.last_sent(kind, key, &local_peer).and_then(|at| time_of_day::now().duration_since(at).ok()),
                replaced: data.replaced_values(key),
            });
            upkeep.restore_own(RecordName { kind, key: key.clone() }, value, publication, now);
        }
        drop(data);

        for record in ctx.kad().store_mut().records() {
            upkeep.restore_held(to_key(&record.key), now);
        }
        self.take_upkeep_actions(ctx, None);
    }

    /// Lets upkeep react to whatever has just happened to the node.
    pub(in crate::node) fn run_upkeep(&mut self, ctx: &mut Context) {
        let Some(runner) = &mut self.upkeep else { return };
        runner.apply_store_changes(ctx);
        runner.poll(ctx);
        self.take_upkeep_actions(ctx, None);
    }

    /// Ends the job of a query, if it has one. The query's result mentions whether its record is queued, so this must
    /// run before the end of the query is reported.
    pub(super) fn finish_upkeep_job(&mut self, ctx: &mut Context, id: kad::QueryId) {
        let Some(runner) = &mut self.upkeep else { return };
        let Some(running) = runner.running.remove(&id) else { return };
        runner.apply_store_changes(ctx);
        runner.finish(ctx, running);
        self.take_upkeep_actions(ctx, self.ids.get(id));
    }

    /// Makes upkeep hand this node's values over to its peers, because the node is about to exit.
    pub(in crate::node) fn stop_upkeep(&mut self, ctx: &mut Context) {
        let Some(upkeep) = self.upkeep() else { return };
        upkeep.stop(ctx, Instant::now());
        // The reports about canceled records would only say that the node is stopping.
        upkeep.take_actions();
        if upkeep.record_count() > 0 && ctx.kademlia().is_paused() {
            ctx.kademlia_mut().resume();
            ctx.emit(Event::Resumed);
        }
        self.run_upkeep(ctx);
    }

    /// Returns whether a job is running, or is due and can start.
    pub(in crate::node) fn has_upkeep_work(&mut self, ctx: &mut Context) -> bool {
        self.upkeep().is_some_and(|upkeep| upkeep.has_work(Instant::now())) && can_run(ctx)
    }

    /// Warns about the values that [`Self::stop_upkeep`] has not handed over.
    pub(in crate::node) fn report_remaining_values(&mut self, ctx: &mut Context) {
        let count = self.upkeep().map_or(0, |upkeep| upkeep.record_count());
        let is_saved = ctx.config.data.is_some();
        // The last node of a network loses nothing if it saves its values.
        if count > 0 && (!is_saved || ctx.swarm.connected_peers().next().is_some()) {
            ctx.warn(Warning::NotHandedOver { count, is_saved });
        }
    }

    /// `query` is the query whose end has led to the actions.
    fn take_upkeep_actions(&mut self, ctx: &mut Context, query: Option<QueryId>) {
        while let Some(actions) = self.upkeep().map(Upkeep::take_actions).filter(|actions| !actions.is_empty()) {
            for action in actions {
                self.take_upkeep_action(ctx, action, query);
            }
        }
    }

    fn take_upkeep_action(&mut self, ctx: &mut Context, action: Action, query: Option<QueryId>) {
        match action {
            Action::LookUp(job) => {
                let id = ctx.try_start_query(|kad| Some(kad.get_record(record_key(&job.record.key))));
                self.track_job(ctx, id, RunningJob { is_lookup: true, ..RunningJob::new(job) });
            }
            Action::Announce(job) => {
                log_publication(ctx, &job.record);
                let id = ctx.try_start_query(|kad| kad.start_providing(record_key(&job.record.key)).ok());
                self.track_job(ctx, id, RunningJob::new(job));
            }
            Action::Send { job, record, peers } => self.send_value(ctx, job, record, peers),
            // If the store cannot be written, the value is still sent, and the next round tries again.
            Action::Adopt { record, holder } => drop(ctx.kad().store_mut().adopt(record, holder)),
            Action::Renew(record) => {
                log_publication(ctx, &RecordName::value(to_key(&record.key)));
                let _ = ctx.kad().store_mut().renew(record);
            }
            Action::MarkSent(record) => ctx.kad().store_mut().mark_sent(&record),
            Action::MarkOutdated(key) => {
                let node = ctx.local_peer_id;
                info!(target: log_target::REPUBLISH, %node, key = display_key(&key), "not republishing an outdated value");
                ctx.kad().store_mut().mark_outdated(&record_key(&key));
            }
            Action::Report(report) => ctx.emit(report_event(report, query)),
        }
    }

    fn send_value(&mut self, ctx: &mut Context, job: Job, record: Record, peers: Vec<PeerId>) {
        let key = job.record.key.clone();
        let node = ctx.local_peer_id;
        debug!(target: log_target::REPUBLISH, %node, key = display_key(&key), peers = peers.len(), "sending a value");

        // The result of a queued `put` is shown to the user, so its acknowledgments are checked like a command's.
        let stored = (job.query_kind() == Kind::Put).then(|| StoredValue::new(key, record.value.clone()));
        let id = ctx.try_start_query(|kad| Some(kad.put_record_to(record, peers.iter().copied(), Quorum::All)));
        if let Some((id, stored)) = id.zip(stored) {
            self.follow_ups.insert(id, FollowUp::Store(stored));
        }
        self.track_job(ctx, id, RunningJob { recipients: Some(peers), ..RunningJob::new(job) });
    }

    /// `id` is `None` if the job's query could not be started.
    fn track_job(&mut self, ctx: &mut Context, id: Option<kad::QueryId>, running: RunningJob) {
        let Some(runner) = &mut self.upkeep else { return };
        match id {
            Some(id) => drop(runner.running.insert(id, running)),
            None => runner.finish(ctx, running),
        }
    }
}

/// Looks for changes that no event reports: expired records, a suspend, and damage to the data directory.
pub(super) fn check_store(ctx: &mut Context) {
    let store = ctx.kad().store_mut();
    store.count_suspended_time();
    store.drop_expired(Instant::now());

    let Some(data) = &ctx.config.data else { return };
    let warnings = {
        let mut data = data.lock();
        data.check_journal();
        data.take_warnings()
    };
    for warning in warnings {
        ctx.warn(warning);
    }
}

fn can_run(ctx: &mut Context) -> bool {
    !ctx.kademlia().is_paused() && ctx.kad().kbuckets().next().is_some()
}

/// Returns why this node must not republish its value, if that is an IPNS record.
fn ipns_objection(ctx: &mut Context, key: &Key, result: &JobResult) -> Option<String> {
    if !ctx.config.record_rules.requires_ipns_check(key.bytes()) {
        return None;
    }
    let ours = ctx.kad().store_mut().own_value(&record_key(key))?;
    ipns::objection(ctx, key, &ours, result.copies.iter().map(|copy| copy.record.value.as_slice()))
}

fn log_publication(ctx: &Context, record: &RecordName) {
    let what = if record.kind == RecordKind::Value { "a value" } else { "a provider record" };
    let key = display_key(&record.key);
    info!(target: log_target::REPUBLISH, node = %ctx.local_peer_id, key, "republishing {what}");
}

fn report_event(report: Report, query: Option<QueryId>) -> Event {
    match report {
        Report::Unsent(RecordName { kind, key }) => Event::RecordUnsent { key, kind, query },
        Report::Sent(RecordName { kind, key }) => Event::RecordSent { key, kind, query },
        Report::SendCanceled(RecordName { kind, key }) => Event::SendCanceled { key, kind },
        Report::HandedOver { key, peer } => Event::RecordHandedOver { key, peer },
        Report::Warning(warning) => Event::Notice { warning },
    }
}
