//! Runs the queries that [`Upkeep`] asks for, and gives it their results.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::{Duration, Instant, SystemTime},
};

use libp2p::{
    kad::{self, Quorum, Record, store::RecordStore as _},
    request_response::OutboundFailure,
};
use tokio::time::Interval;
use tracing::{debug, info};

use super::{FollowUp, Queries, StoredValue, ipns, key_watch::KeyWatcher};
use crate::{
    command::WatchRequest,
    dht::{Failure, Key, Kind, Mode, PeerId, Phase, Position, QueryId, Rpc, RpcKind, Version, name::display_key},
    event::{Event, RecordKind, RecordName, Warning},
    node::{
        Config,
        context::Context,
        exchanges::ExchangeId,
        log_target,
        routing::table,
        store::{HeldValue, Tombstone, record_key, to_key},
        timing::{delaying_interval, sleep_until_some},
        upkeep::{Action, Doubt, EarlierPublication, FoundCopy, Job, JobResult, LocalNode, PeerKind, Report, Upkeep},
        version_protocol,
    },
    time_of_day,
};

/// How often the node looks for expired records, a suspend, and changes to its data directory.
const CHECK_INTERVAL: Duration = Duration::from_secs(1);

pub(super) struct UpkeepRunner {
    pub(super) upkeep: Upkeep,
    pub(super) key_watch: KeyWatcher,
    /// The requests that carry offers, as opposed to questions.
    offers: HashSet<ExchangeId>,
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
            upkeep: Upkeep::new(config.into()),
            key_watch: KeyWatcher::default(),
            offers: HashSet::new(),
            running: HashMap::new(),
            check_timer: delaying_interval(CHECK_INTERVAL),
            wake_at: None,
        }
    }

    /// Waits until a job, a check of the store or the watch is due. This method is cancel safe.
    pub(super) async fn wait_until_due(&mut self) {
        tokio::select! {
            _ = self.check_timer.tick() => {}
            () = sleep_until_some(self.wake_at.map(Into::into)) => {}
            () = sleep_until_some(self.key_watch.next_due().map(Into::into)) => {}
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
    pub(super) fn on_command(&mut self, id: kad::QueryId, record: &RecordName) {
        if let Some(job) = self.upkeep.on_command(record, Instant::now()) {
            self.running.insert(id, RunningJob::new(job));
        }
    }

    pub(super) fn on_rpc(&mut self, id: kad::QueryId, rpc: &Rpc) {
        if let Rpc { kind: RpcKind::PutValue, phase: Phase::Asked { .. }, key: Some(key), .. } = rpc {
            self.upkeep.on_put_value_sent(rpc.peer, key);
        }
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

    pub(super) fn has_job(&self, id: kad::QueryId) -> bool {
        self.running.contains_key(&id)
    }

    pub(super) fn set_copies(&mut self, id: kad::QueryId, copies: Vec<FoundCopy>) {
        if let Some(running) = self.running.get_mut(&id) {
            running.result.copies = copies;
        }
    }

    /// Calls [`Upkeep::settle`] if the query has a job.
    pub(super) fn settle(&mut self, ctx: &mut Context, id: kad::QueryId) -> Option<BTreeMap<PeerId, Doubt>> {
        let Some(RunningJob { job, result, .. }) = self.running.get(&id) else { return Some(BTreeMap::new()) };
        self.upkeep.settle(job, result, ctx)
    }

    /// Passes a job to upkeep after its query has ended, or could not be started.
    fn finish(&mut self, ctx: &mut Context, running: RunningJob) {
        let RunningJob { job, is_lookup, result, .. } = running;
        if !is_lookup {
            self.upkeep.on_sent(&job, &result, Instant::now());
        } else if let Some(why) = ipns_objection(ctx, &job.record.key, &result) {
            self.upkeep.on_outdated(&job, Warning::NotRepublished { key: job.record.key.clone(), why }, ctx);
        } else {
            self.upkeep.on_looked_up(job, &result, ctx, Instant::now());
        }
    }

    fn apply_store_changes(&mut self, ctx: &mut Context) {
        for change in ctx.kad().store_mut().take_changes() {
            self.upkeep.on_store_change(change, ctx, Instant::now());
        }
    }

    /// Starts the jobs that are due, and sets the time for the next.
    fn poll(&mut self, ctx: &mut Context) {
        let now = Instant::now();
        self.upkeep.poll(ctx, now);
        self.wake_at = self.upkeep.next_due(now);
    }
}

impl RunningJob {
    fn new(job: Job) -> Self {
        Self { job, recipients: None, is_lookup: false, result: JobResult::default() }
    }
}

impl LocalNode for Context {
    fn held(&mut self, key: &Key) -> Option<HeldValue> {
        self.kad().store_mut().held_value(key)
    }

    fn bytes(&mut self, key: &Key) -> Option<Vec<u8>> {
        self.kad().store_mut().value_bytes(key)
    }

    fn tombstone(&mut self, key: &Key) -> Option<Tombstone> {
        self.kad().store_mut().tombstone(key.bytes())
    }

    fn value_count(&mut self) -> usize {
        self.kad().store_mut().value_count()
    }

    fn store(&mut self, key: &Key, value: Vec<u8>, held: HeldValue) -> bool {
        self.kad().store_mut().store_replica(key, value, held).is_ok()
    }

    fn set_version(&mut self, key: &Key, version: Version) {
        self.kad().store_mut().set_version(key, version);
    }

    fn renew(&mut self, key: &Key, expires: Instant) {
        log_publication(self, &RecordName::value(key.clone()));
        self.kad().store_mut().renew(key, expires);
    }

    fn retire(&mut self, key: &Key) {
        let node = self.local_peer_id;
        info!(target: log_target::REPUBLISH, %node, key = display_key(key), "not republishing an outdated value");
        self.kad().store_mut().retire(key);
    }

    fn round_trip(&self, peer: &PeerId) -> Option<Duration> {
        self.kademlia().round_trip(peer)
    }

    fn has_routes(&mut self) -> bool {
        self.kad().kbuckets().next().is_some()
    }

    fn is_paused(&self) -> bool {
        self.kademlia().is_paused()
    }

    fn is_server(&self) -> bool {
        self.mode() == Mode::Server
    }

    fn position(&self) -> Position {
        Position::from_peer(&self.local_peer_id)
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
        for (kind, key, _) in data.records() {
            if kind == RecordKind::Value && data.is_outdated(key) {
                let why = "a later put replaced it. Run `put` to publish it again, or `remove` to drop it".to_owned();
                ctx.warn(Warning::NotRepublished { key: key.clone(), why });
                continue;
            }
            let publication = data.was_sent(kind, key, &local_peer).then(|| EarlierPublication {
                age: data.last_sent(kind, key, &local_peer).and_then(|at| time_of_day::now().duration_since(at).ok()),
                replaced: data.replaced_values(key),
            });
            upkeep.restore_own(RecordName { kind, key: key.clone() }, publication, now);
        }
        drop(data);

        let store = ctx.kad().store_mut();
        // This node's own values have no expiry, so this selects the values of other publishers.
        for record in store.records().filter(|record| record.expires.is_some()) {
            upkeep.restore_held(to_key(&record.key), store.saved_at(), now);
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

    pub(in crate::node) fn watch_key(&mut self, ctx: &mut Context, request: WatchRequest) {
        if let Some(runner) = &mut self.upkeep {
            runner.key_watch.on_request(ctx, request, Instant::now());
        }
    }

    pub(in crate::node) fn is_watching_key_on(&self, peer: &PeerId) -> bool {
        self.upkeep.as_ref().is_some_and(|runner| runner.key_watch.has_standing_response(peer))
    }

    pub(in crate::node) fn run_watch(&mut self, ctx: &mut Context) {
        if let Some(runner) = &mut self.upkeep {
            runner.key_watch.poll(ctx, &runner.upkeep, Instant::now());
        }
    }

    pub(in crate::node) fn store_received_values(&mut self, ctx: &mut Context) {
        if let Some(runner) = &mut self.upkeep {
            runner.apply_store_changes(ctx);
        }
    }

    pub(in crate::node) fn on_version_event(&mut self, ctx: &mut Context, event: version_protocol::Event) {
        let Some(runner) = &mut self.upkeep else { return };
        ctx.kad().store_mut().count_suspended_time();
        runner.apply_store_changes(ctx);
        let now = Instant::now();
        let (peer, id, result) = match event {
            version_protocol::Event::Request { peer, request, channel } => {
                if let Some(response) = runner.upkeep.on_request(peer, request, ctx, now) {
                    ctx.versions().send_response(peer, channel, response);
                }
                return;
            }
            version_protocol::Event::Finished { peer, id, result } => (peer, id, result),
        };
        if matches!(result, Err(OutboundFailure::UnsupportedProtocols)) && runner.upkeep.may_have_versions(&peer) {
            runner.upkeep.on_identified(peer, PeerKind::OtherProgram);
        }

        match (runner.offers.remove(&id), result) {
            (true, Ok(response)) => runner.upkeep.on_response(peer, response, ctx, now),
            (true, Err(_)) => runner.upkeep.on_request_failed(peer, ctx, now),
            (false, result) => {
                let reply = result.as_ref().ok().and_then(|response| response.items.first().copied());
                runner.key_watch.on_response(ctx, &mut runner.upkeep, (peer, id), reply);
                self.version_checks.on_response(peer, id, result);
            }
        }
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
        let Some(UpkeepRunner { upkeep, key_watch, .. }) = self.upkeep.as_deref_mut() else { return };
        key_watch.stop();
        upkeep.stop(ctx, Instant::now());
        if upkeep.unconfirmed_count() > 0 && ctx.kademlia().is_paused() {
            ctx.kademlia_mut().resume();
            ctx.emit(Event::Resumed);
        }
        self.run_upkeep(ctx);
    }

    /// Waits until upkeep has something to do. This method is cancel safe.
    pub(in crate::node) async fn wait_for_upkeep(&self) {
        sleep_until_some(self.upkeep.as_ref().and_then(|runner| runner.wake_at).map(Into::into)).await;
    }

    /// Warns about the values that [`Self::stop_upkeep`] has not handed over.
    pub(in crate::node) fn report_remaining_values(&mut self, ctx: &mut Context) {
        let Some(upkeep) = self.upkeep() else { return };
        let has_peers = ctx.swarm.connected_peers().next().is_some();
        let remaining = upkeep.remaining_values(has_peers);
        if remaining.acknowledged > 0 {
            ctx.warn(Warning::NotCheckedAgain { count: remaining.acknowledged });
        }
        let is_saved = ctx.config.data.is_some();
        // The last node of a network loses nothing if it saves its values, so it needs no warning.
        if remaining.at_risk > 0 && (!is_saved || has_peers) {
            let has_own = remaining.is_own_at_risk;
            ctx.warn(Warning::NotHandedOver { count: remaining.at_risk, is_saved, has_peers, has_own });
        }
    }

    /// Performs upkeep's actions until none are left. `query` is the query whose end has led to the actions.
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
                if let Some(id) = id {
                    self.version_checks.collect_copies(id, &job.record.key);
                }
                self.track_job(ctx, id, RunningJob { is_lookup: true, ..RunningJob::new(job) });
            }
            Action::Announce(job) => {
                log_publication(ctx, &job.record);
                let id = ctx.try_start_query(|kad| kad.start_providing(record_key(&job.record.key)).ok());
                self.track_job(ctx, id, RunningJob::new(job));
            }
            Action::Send { job, record, peers } => self.send_value(ctx, job, record, peers),
            Action::Offer { peer, request } => {
                if let Some(runner) = &mut self.upkeep {
                    runner.offers.insert(ctx.send_version_request(peer, request));
                }
            }
            Action::MarkSent(record) => ctx.kad().store_mut().mark_sent(&record),
            Action::MarkOutdated(key) => ctx.kad().store_mut().mark_outdated(&key),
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

    /// Keeps a job until its query ends. If `id` is `None`, the query could not be started, and the job ends at once.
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

/// Returns why this node must not republish its value, if that is an IPNS record.
fn ipns_objection(ctx: &mut Context, key: &Key, result: &JobResult) -> Option<String> {
    if !ctx.config.record_rules.requires_ipns_check(key.bytes()) {
        return None;
    }
    let ours = ctx.bytes(key)?;
    ipns::objection(ctx, key, &ours, result.copies.iter().map(|copy| copy.value.as_slice()))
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
        Report::Confirmed { peer, keys } => Event::ValuesConfirmed { peer, keys },
        Report::Received(arrival) => Event::ValueReceived(arrival),
        Report::Delivered(receipt) => Event::ValueDelivered(receipt),
        Report::Ignored { key, from } => Event::RecordIgnored { key, from },
        Report::Exchanged { peer, direction, count } => Event::ValuesExchanged { peer, direction, count },
        Report::Warning(warning) => Event::Notice { warning },
    }
}
