//! The `copies` command, which finds out which peers hold a key.
//!
//! Each round looks up the closest peers and then sends a request to each of them. A check runs either once or at an
//! interval. The results of a round are reported under the ID of its lookup.

use std::{
    collections::{BTreeMap, HashMap},
    time::Duration,
};

use futures::{StreamExt as _, stream};
use libp2p::kad::{self, store::RecordStore as _};
use tokio::time::{Instant, sleep_until};
use tracing::info;

use super::{
    FollowUp, Queries,
    provider_checks::{FoundProviders, ProviderChecker},
};
use crate::{
    dht::{Failure, Key, Kind, PeerId, Phase, Position, QueryId, Rpc, RpcKind, name::display_key},
    event::{CommandId, CommandReply, CopyReport, Event, PeerCopy, RecordKind},
    format::pluralize,
    node::{
        context::{Context, Handled},
        host::open_files,
        log_target,
        peers::Peers,
        probes::{Exchange, Probes, Requester},
        store::record_key,
        timing::lenient_timeout,
        wire,
    },
};

/// The maximum number of keys that can be checked repeatedly.
const MAX_REPEATED_CHECKS: usize = 16;
/// The timeout for the request to each of the closest peers.
const REQUEST_TIMEOUT: Duration = Duration::from_secs(10);
/// Providers beyond this number in a single response are only counted.
const MAX_PROVIDERS_PER_RESPONSE: usize = 200;

/// The state of all running and scheduled `copies` checks.
#[derive(Default)]
pub(super) struct CopyChecks {
    /// The rounds that have finished their lookup and are waiting for responses from the closest peers.
    pending_rounds: HashMap<QueryId, CopyRound>,
    repeated: Vec<RepeatedCheck>,
}

/// The record whose copies are counted.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(in crate::node) struct CopyTarget {
    pub(in crate::node) key: Key,
    pub(in crate::node) kind: RecordKind,
    /// Whether the check fails unless a provider is reached.
    pub(in crate::node) needs_reachable: bool,
}

/// A single lookup and the requests that follow it.
#[derive(Clone)]
pub(super) struct CopyRound {
    target: CopyTarget,
    /// The closest peers found by the lookup, excluding this node. Their addresses are stored too, because their
    /// connections may have closed by the time they are queried.
    closest: Vec<kad::PeerInfo>,
    /// The peers that did not respond during the lookup. They are not queried again.
    unresponsive: BTreeMap<PeerId, Failure>,
}

impl CopyRound {
    fn new(target: CopyTarget) -> Self {
        Self { target, closest: Vec::new(), unresponsive: BTreeMap::new() }
    }

    pub(super) fn query_kind(&self) -> Kind {
        self.target.kind.query_kind()
    }

    /// Tracks which peers have responded during the lookup.
    pub(super) fn on_rpc(&mut self, rpc: &Rpc) {
        match &rpc.phase {
            // A peer counts as timed out until it responds.
            Phase::Dialing | Phase::Asked { .. } => {
                self.unresponsive.insert(rpc.peer, Failure::TimedOut);
            }
            Phase::Failed { failure } => {
                self.unresponsive.insert(rpc.peer, failure.clone());
            }
            Phase::Answered { .. } | Phase::NotSent => {
                self.unresponsive.remove(&rpc.peer);
            }
        }
    }

    /// Stores the result of the lookup. Unresponsive peers are only kept if they are closer to the key than the
    /// farthest peer in the result, or are servers among the k closest.
    fn set_closest(&mut self, closest: Vec<kad::PeerInfo>, k: usize) {
        let key_position = self.target.key.position();
        let distance = |peer: &PeerId| Position::from_peer(peer).distance(&key_position);
        let mut ranked: Vec<PeerId> = closest.iter().map(|info| info.peer_id).collect();
        let farthest = ranked.iter().map(distance).max();
        self.unresponsive.retain(|peer, _| !ranked.contains(peer));

        let servers = self.unresponsive.iter().filter(|(_, failure)| **failure != Failure::NoProtocol);
        ranked.extend(servers.map(|(peer, _)| *peer));
        ranked.sort_by_cached_key(distance);
        ranked.truncate(k);
        self.unresponsive.retain(|peer, _| Some(distance(peer)) < farthest || ranked.contains(peer));
        self.closest = closest;
    }

    /// Adds the unresponsive peers to `copies`, and sorts the result by distance to the key.
    fn merge_unresponsive(self, mut copies: Vec<PeerCopy>) -> Vec<PeerCopy> {
        let key_position = self.target.key.position();
        copies.extend(self.unresponsive.into_iter().map(|(peer, failure)| PeerCopy::failed(peer, failure)));
        copies.sort_by_cached_key(|copy| Position::from_peer(&copy.peer).distance(&key_position));
        copies
    }
}

struct RepeatedCheck {
    target: CopyTarget,
    interval: Duration,
    due: Instant,
}

impl CopyChecks {
    /// Ends the round of a query, if it has one, because all peers have responded.
    pub(super) fn finish_round(&mut self, query: QueryId) {
        self.pending_rounds.remove(&query);
    }

    /// Waits until the next repeated check is due. Never completes if there are no repeated checks.
    pub(super) async fn next_due(&self) -> CopyTarget {
        let Some(check) = self.repeated.iter().min_by_key(|check| check.due) else {
            return std::future::pending().await;
        };
        sleep_until(check.due).await;
        check.target.clone()
    }
}

impl Queries {
    /// Starts the first round of a check, and schedules further rounds if `interval` is set.
    pub(in crate::node) fn start_copy_check(
        &mut self,
        ctx: &mut Context,
        command_id: CommandId,
        target: CopyTarget,
        interval: Option<Duration>,
    ) -> Handled {
        if interval.is_some() {
            self.copy_checks
                .repeated
                .retain(|check| check.target.key != target.key || check.target.kind != target.kind);
            if self.copy_checks.repeated.len() >= MAX_REPEATED_CHECKS {
                let text = format!(
                    "{MAX_REPEATED_CHECKS} keys are already being checked periodically; run `copies off` first"
                );
                return CommandReply::failed(text).into();
            }
        }

        let key = target.key.bytes().to_vec();
        let k = ctx.k();
        let started = self.start_command_query(ctx, command_id, |kad| Ok(kad.get_n_closest_peers(key, k)));
        let Ok(id) = started else { return started.into() };
        if let Some(interval) = interval {
            self.copy_checks.repeated.push(RepeatedCheck {
                target: target.clone(),
                interval,
                due: Instant::now() + interval,
            });
        }
        self.follow_ups.insert(id, FollowUp::Copies(CopyRound::new(target)));
        Handled::Running
    }

    /// Starts the next round, unless no observer is set, queries are paused, or the last round is still running.
    pub(super) fn repeat_copy_check(&mut self, ctx: &mut Context, target: CopyTarget) {
        let now = Instant::now();
        for check in self.copy_checks.repeated.iter_mut().filter(|check| check.target == target) {
            check.due = now + check.interval;
        }

        let is_suspended = !ctx.is_observed() || ctx.kademlia().is_paused();
        let is_lookup_running = self
            .follow_ups
            .values()
            .any(|follow_up| matches!(follow_up, FollowUp::Copies(round) if round.target == target));
        let has_pending_requests = self.copy_checks.pending_rounds.values().any(|round| round.target == target);
        if is_suspended || is_lookup_running || has_pending_requests {
            return;
        }

        let key = target.key.bytes().to_vec();
        let k = ctx.k();
        self.start_internal_query(ctx, FollowUp::Copies(CopyRound::new(target)), |kad| kad.get_n_closest_peers(key, k));
    }

    pub(in crate::node) fn stop_copy_checks(&mut self) -> CommandReply {
        let stopped = std::mem::take(&mut self.copy_checks.repeated);
        match stopped.len() {
            0 => CommandReply::failed(
                "no key is being checked periodically; start a check with `copies KEY --every 30s`",
            ),
            count => CommandReply::ok(format!("stopped the repeated checks for {}", pluralize(count, "key"))),
        }
    }

    /// Sends a request to each peer that the lookup found. Returns those peers.
    pub(super) fn request_copies(
        &mut self,
        ctx: &mut Context,
        peers: &Peers,
        probes: &mut Probes,
        query: QueryId,
        mut round: CopyRound,
        found: &[kad::PeerInfo],
    ) -> Vec<PeerId> {
        let me = ctx.local_peer_id;
        round.set_closest(found.iter().filter(|info| info.peer_id != me).cloned().collect(), ctx.config.k);
        let recipients: Vec<PeerId> = round.closest.iter().map(|info| info.peer_id).collect();
        if recipients.is_empty() {
            return recipients;
        }
        info!(
            target: log_target::QUERY,
            node = %me,
            key = display_key(&round.target.key),
            peers = recipients.len(),
            "requesting copies from the closest peers"
        );

        let mut requesters = Vec::new();
        for info in &round.closest {
            requesters.push((info.peer_id, probes.requester_for(ctx, peers, info.peer_id, &info.addrs)));
        }
        self.copy_checks.pending_rounds.insert(query, round.clone());
        self.commands.expect_result(query);

        let CopyTarget { key, kind, needs_reachable } = round.target.clone();
        let is_stored_locally = holds_locally(ctx, &key, kind);
        let checker = (kind == RecordKind::Provider).then(|| ProviderChecker::new(ctx, peers, probes));

        probes.spawn(async move {
            let mut providers = FoundProviders::new(needs_reachable);
            let held = request_from_all(requesters, &key, kind, &mut providers).await;
            let closest = round.merge_unresponsive(held);
            let mut copies = CopyReport { needs_reachable, ..CopyReport::new(kind, closest, is_stored_locally) };
            if let Some(checker) = checker {
                copies = copies.with_checks(checker.check_all(providers).await);
            }
            Event::Copies { query, key, copies: Box::new(copies) }
        });
        recipients
    }

    /// Reports all running rounds as canceled. Their tasks must have been aborted.
    pub(super) fn cancel_copy_rounds(&mut self, ctx: &mut Context) {
        for (query, round) in std::mem::take(&mut self.copy_checks.pending_rounds) {
            let CopyTarget { key, kind, .. } = round.target.clone();
            let canceled = round.closest.iter().map(|info| PeerCopy::failed(info.peer_id, Failure::GivenUp)).collect();
            let closest = round.merge_unresponsive(canceled);
            let copies = CopyReport::new(kind, closest, holds_locally(ctx, &key, kind));
            self.commands.emit_result(ctx, query, Event::Copies { query, key, copies: Box::new(copies) });
        }
    }
}

fn holds_locally(ctx: &mut Context, key: &Key, kind: RecordKind) -> bool {
    let key = record_key(key);
    let store = ctx.kad().store_mut();
    // An expired record stays until the next check of the store, so check the expiry here.
    let now = std::time::Instant::now();
    match kind {
        RecordKind::Value => store.get(&key).is_some_and(|record| !record.is_expired(now)),
        RecordKind::Provider => store.providers(&key).iter().any(|record| !record.is_expired(now)),
    }
}

/// Queries the peers concurrently. Returns what each peer holds, and collects the providers in their responses.
async fn request_from_all(
    requesters: Vec<(PeerId, Requester)>,
    key: &Key,
    kind: RecordKind,
    providers: &mut FoundProviders,
) -> Vec<PeerCopy> {
    let rpc_kind = match kind {
        RecordKind::Value => RpcKind::GetValue,
        RecordKind::Provider => RpcKind::GetProviders,
    };
    let requests: Vec<_> = requesters
        .iter()
        .map(|(_, requester)| lenient_timeout(REQUEST_TIMEOUT, requester.connect_and_request(rpc_kind, key)))
        .collect();
    // Each request opens its own connection. Use at most half of the open file limit, and leave the rest to the swarm.
    let responses: Vec<_> =
        stream::iter(requests).buffered(open_files::connection_budget(2, usize::MAX)).collect().await;

    let mut copies = Vec::new();
    for ((peer, requester), response) in requesters.iter().zip(responses) {
        match response.unwrap_or(Err(Failure::TimedOut)) {
            Ok(Exchange { response, used_open_connection }) => {
                providers.add(&response.providers, requester.address_scope());
                copies.push(PeerCopy { used_open_connection, ..parse_response(*peer, key, kind, response) });
            }
            Err(failure) => copies.push(PeerCopy::failed(*peer, failure)),
        }
    }
    copies
}

/// Extracts what a peer holds from its response. A value for a different key is ignored.
fn parse_response(peer: PeerId, key: &Key, kind: RecordKind, response: wire::Response) -> PeerCopy {
    let no_copy = PeerCopy::empty(peer);
    match kind {
        RecordKind::Value => match response.value {
            Some(wire::ReturnedValue { bytes, publisher, expires_in }) if response.key == key.bytes() => {
                PeerCopy { has_record: true, value: Some(bytes), publisher, expires_in, ..no_copy }
            }
            _ => PeerCopy { has_record: false, value: None, expires_in: None, ..no_copy },
        },
        RecordKind::Provider => {
            let mut providers: Vec<_> = response.providers.into_iter().map(|(provider, _)| provider).collect();
            let more_providers = providers.len().saturating_sub(MAX_PROVIDERS_PER_RESPONSE);
            providers.truncate(MAX_PROVIDERS_PER_RESPONSE);
            PeerCopy { has_record: !providers.is_empty(), providers, more_providers, ..no_copy }
        }
    }
}
