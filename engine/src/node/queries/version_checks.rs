//! Holds back the result of a query until versions have been compared.
//!
//! A query that has found different values asks their holders for versions; if the values agree, it asks nothing more.
//! A `put` follows each `PUT_VALUE` with a version request if the peer may support versions. Its result waits for the
//! requests to those peers that have acknowledged the value.

use std::{
    collections::{BTreeMap, HashMap},
    time::Instant,
};

use libp2p::{
    kad::{self, PeerRecord, Record, store::RecordStore as _},
    request_response::OutboundFailure,
};

use super::{FollowUp, Queries};
use crate::{
    dht::{
        Key, PeerId, QueryId,
        newest::{self, ChosenValue, Criterion},
    },
    event::{CopyReport, Event},
    node::{
        PeerNeed,
        context::Context,
        exchanges::ExchangeId,
        home::Ruling,
        kademlia::{FinishedQuery, Step},
        store::record_key,
        upkeep::{Doubt, FoundCopy},
        version_protocol::{Request, Response},
    },
    time_of_day,
};

#[derive(Default)]
pub(super) struct VersionChecks {
    /// The copies that running lookups have found.
    collecting: HashMap<kad::QueryId, Check>,
    held: Vec<(HeldResult, Option<Check>)>,
}

enum HeldResult {
    Query(Box<FinishedQuery>),
    Copies(QueryId, Box<CopyReport>),
    /// The last step of paused queries, which ends its command and must therefore follow their results.
    Step(Step),
}

struct Check {
    key: Key,
    copies: Vec<FoundCopy>,
    open_requests: Vec<ExchangeId>,
}

impl Check {
    fn new(key: &Key) -> Self {
        Self { key: key.clone(), copies: Vec::new(), open_requests: Vec::new() }
    }

    fn unchecked_holders(&self) -> Vec<PeerId> {
        self.copies.iter().filter(|copy| copy.is_unchecked).map(|copy| copy.holder).collect()
    }

    fn is_disputed(&self) -> bool {
        self.copies.array_windows().any(|[a, b]| a.value != b.value)
    }
}

impl VersionChecks {
    pub(super) fn collect_copies(&mut self, id: kad::QueryId, key: &Key) {
        self.collecting.insert(id, Check::new(key));
    }

    pub(super) fn on_record_found(&mut self, ctx: &Context, id: kad::QueryId, found: &PeerRecord) {
        if let Some(check) = self.collecting.get_mut(&id).filter(|check| found.record.key.as_ref() == check.key.bytes())
        {
            check.copies.push(FoundCopy::new(found.peer.unwrap_or(ctx.local_peer_id), found.record.clone()));
        }
    }

    pub(super) fn on_response(&mut self, peer: PeerId, request: ExchangeId, result: Result<Response, OutboundFailure>) {
        let mut checks = self.held.iter_mut().filter_map(|(_, check)| check.as_mut());
        let Some(check) = checks.find(|check| check.open_requests.contains(&request)) else { return };
        check.open_requests.retain(|open| *open != request);
        let Some(copy) = check.copies.iter_mut().find(|copy| copy.holder == peer) else { return };
        match result.map(|mut response| response.items.pop()) {
            Ok(Some(reply)) => copy.add_version(reply),
            // The holder has said that it has no versions, so there is nothing left to check.
            Err(OutboundFailure::UnsupportedProtocols) => {}
            Ok(None) | Err(_) => copy.is_unchecked = true,
        }
    }
}

impl Queries {
    /// Takes a query that kad has finished. [`Self::next_checked_query`] returns it when its result is known.
    pub(in crate::node) fn check_query(&mut self, ctx: &mut Context, finished: FinishedQuery) {
        let id = finished.end.id;
        let needs_peer = match (ctx.config.needs_peer, &ctx.gate) {
            (PeerNeed::WhileAway, Some(gate)) => gate.lock().judge_whereabouts() == Ruling::Away,
            (need, _) => need == PeerNeed::Always,
        };
        if needs_peer
            && matches!(finished.end.result, Some(kad::QueryResult::GetRecord(_)))
            && self.upkeep.as_ref().is_none_or(|runner| !runner.has_job(id))
            && let Some(query) = self.ids.get(id)
        {
            ctx.emit(Event::NoPeerReached { query });
        }
        let check = self.version_checks.collecting.remove(&id).map(|check| self.ask_holders(ctx, check));
        self.version_checks.held.push((HeldResult::Query(Box::new(finished)), check));
    }

    pub(super) fn check_copies(&mut self, ctx: &mut Context, query: QueryId, key: &Key, report: Box<CopyReport>) {
        let mut check = Check::new(key);
        let local_peer = ctx.local_peer_id;
        let local = ctx.kad().store_mut().get(&record_key(key));
        check.copies.extend(local.map(|record| FoundCopy::new(local_peer, record.into_owned())));
        for copy in &report.closest {
            let record = copy
                .value
                .clone()
                .map(|value| Record { publisher: copy.publisher, ..Record::new(record_key(key), value) });
            check.copies.extend(record.map(|record| FoundCopy::new(copy.peer, record)));
        }
        let check = self.ask_holders(ctx, check);
        self.version_checks.held.push((HeldResult::Copies(query, report), Some(check)));
    }

    pub(in crate::node) fn report_step_in_order(&mut self, ctx: &mut Context, step: Step) {
        if step.has_finished_all_queries && !self.version_checks.held.is_empty() {
            self.version_checks.held.push((HeldResult::Step(step), None));
        } else {
            self.on_stepped(ctx, step);
        }
    }

    fn ask_holders(&mut self, ctx: &mut Context, mut check: Check) -> Check {
        let needs_versions = check.is_disputed() && ctx.kad().store_mut().is_versioned(check.key.bytes());
        if !needs_versions {
            return check;
        }
        let Some(upkeep) = self.upkeep() else { return check };
        for copy in &mut check.copies {
            if copy.holder == ctx.local_peer_id {
                copy.add_version(upkeep.describe(&check.key, ctx));
            } else if upkeep.may_have_versions(&copy.holder) {
                check.open_requests.push(ctx.send_version_request(copy.holder, Request::for_stamp_of(&check.key)));
            }
        }
        check
    }

    /// Emits the results that need not wait any longer, until one of them is a query, whose end the caller must handle.
    pub(in crate::node) fn next_checked_query(&mut self, ctx: &mut Context) -> Option<FinishedQuery> {
        loop {
            match self.take_ready_result(ctx)? {
                (HeldResult::Query(finished), check) => {
                    if let Some(check) = check {
                        self.report_copies(ctx, finished.end.id, check);
                    }
                    return Some(*finished);
                }
                (HeldResult::Copies(query, mut copies), check) => {
                    let check = check?;
                    report_unchecked(ctx, query, check.unchecked_holders());
                    copies.chosen = self.choose(ctx, &check);
                    self.commands.emit_result(ctx, query, Event::Copies { query, key: check.key, copies });
                }
                (HeldResult::Step(step), _) => self.on_stepped(ctx, step),
            }
        }
    }

    /// Removes the first result that need not wait any longer. On the way, it lets each `put` settle its version.
    fn take_ready_result(&mut self, ctx: &mut Context) -> Option<(HeldResult, Option<Check>)> {
        for index in 0..self.version_checks.held.len() {
            match (&self.version_checks.held[index], &mut self.upkeep) {
                ((_, Some(check)), _) if !check.open_requests.is_empty() => continue,
                ((HeldResult::Query(finished), None), Some(runner)) => {
                    let id = finished.end.id;
                    let Some(doubts) = runner.settle(ctx, id) else { continue };
                    self.report_doubts(ctx, id, doubts);
                }
                // A step waits for the results before it. So does a query without a check, if there is no upkeep.
                ((_, None), _) if index > 0 => continue,
                _ => {}
            }
            return Some(self.version_checks.held.remove(index));
        }
        None
    }

    /// Handles the recipients of a `put` that have not confirmed its version, so that its result does not count on
    /// them.
    fn report_doubts(&mut self, ctx: &mut Context, id: kad::QueryId, mut doubts: BTreeMap<PeerId, Doubt>) {
        if let Some(FollowUp::Store(stored)) = self.follow_ups.get_mut(&id) {
            stored.unconfirmed.extend(doubts.keys());
        }
        if let Some(query) = self.ids.get(id) {
            doubts.retain(|_, doubt| *doubt == Doubt::Unchecked);
            report_unchecked(ctx, query, doubts.into_keys().collect());
        }
    }

    fn report_copies(&mut self, ctx: &mut Context, id: kad::QueryId, mut check: Check) {
        if let Some(runner) = self.upkeep.as_mut().filter(|runner| runner.has_job(id)) {
            check.copies.retain(|copy| copy.holder != ctx.local_peer_id);
            runner.set_copies(id, check.copies);
        } else if let Some((query, chosen)) = self.ids.get(id).zip(self.choose(ctx, &check)) {
            report_unchecked(ctx, query, check.unchecked_holders());
            ctx.emit(Event::ValueChosen { query, chosen });
        }
    }

    /// Chooses among the values of a check. If a version has outdated this node's, upkeep is told.
    fn choose(&mut self, ctx: &Context, check: &Check) -> Option<ChosenValue> {
        let mut copies: Vec<_> = check.copies.iter().map(FoundCopy::as_value_copy).collect();
        // A tie goes to the first value, so sort them to make the choice independent of which peer responded first.
        copies.sort_by_key(|copy| copy.value);
        let quorum = self.quorum.required_count(ctx.k()).get();
        let choice = newest::choose(&check.key, &copies, quorum, Some(time_of_day::now()))?;
        let has_lost = check.copies.iter().any(|copy| copy.holder == ctx.local_peer_id && copy.value != choice.value);
        if has_lost
            && choice.criterion == Some(Criterion::Version)
            && let Some(upkeep) = self.upkeep()
        {
            upkeep.on_newer_value_seen(&check.key, Instant::now());
        }
        Some(ChosenValue { value: choice.value.to_vec(), criterion: choice.criterion? })
    }
}

fn report_unchecked(ctx: &mut Context, query: QueryId, peers: Vec<PeerId>) {
    if !peers.is_empty() {
        ctx.emit(Event::VersionsUnchecked { query, peers });
    }
}
