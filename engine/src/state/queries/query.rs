//! The requests, responses and results of a single query.

mod join;
mod requests;
mod stores;

pub use join::{JoinGap, JoinRecord, ReachedBucket};
pub use requests::{RequestId, RequestReport, Response, Stage};
pub use stores::StoreResult;

use std::{
    collections::{BTreeSet, HashMap},
    sync::Arc,
    time::{Duration, SystemTime},
};

use super::{
    lookup::{LookupCounts, LookupEnd, LookupPeer, RuleViolation},
    providers::Presence,
    target::TargetStatus,
};
use crate::{
    dht::{
        Cause, Digest, Failure, Key, Kind, Multiaddr, Outcome, PeerId, Phase, QueryCall, QueryId, QueryReturn,
        RegionPutSummary, Rpc, RpcKind, SizeEstimate, Timestamp, format_if_shortened,
        id_space::IdSpace,
        name,
        newest::{self, Choice, ChosenValue, ValueCopy},
    },
    event::{CopyReport, GroundTruth, Verdict},
    format::Message,
    format::format_kind,
    state::{
        Lookup, Peer, Peers, State, crawl::KnownClosest, notices::NoticeKind, previews::Preview,
        queries::lookup::PeerStage,
    },
};
use requests::{NamedPeers, QueryRequest};
use stores::Evidence;

/// Limit on the lookups kept per bootstrap, which runs one for each of 16 buckets, and a few for its neighbors.
const MAX_LOOKUPS: usize = 40;
/// Limit on the distinct values kept per query. Two values are a disagreement; many more suggest an attack.
const MAX_VALUES: usize = 20;
/// Limit on the providers kept once a query has finished. kad's store keeps 20 per key, but Kubo keeps thousands.
const MAX_PROVIDERS_AFTER_FINISH: usize = 200;
/// Limit on the providers kept while a query runs. This allows several full responses, or a few megabytes.
const MAX_PROVIDERS_WHILE_RUNNING: usize = 50_000;
/// Limit on the characters of a query's target that are shown in a message.
pub(super) const MAX_TARGET_CHARS: usize = 60;
/// Limit on the rule violations kept per query. Nobody would read more.
const MAX_VIOLATIONS: usize = 100;
/// Limit on the request counts that a recording reports. No real query comes close, and sums of counts cannot overflow.
const MAX_REPORTED_REQUESTS: u32 = 1_000_000_000;

/// A cause of failure that lies in the tapped program itself.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum ProgramFault {
    /// A `get` found nothing, and the program's own copy had expired this long before.
    ExpiredCopy { age: Duration },
    /// The value exceeds libp2p-kad's limit on a message.
    OversizedValue,
}

/// The request counts that kad reports when a query finishes.
#[derive(Clone, Copy, Debug)]
pub(in crate::state) struct RequestTotals {
    pub(in crate::state) requests: u32,
    pub(in crate::state) responses: u32,
    pub(in crate::state) failures: u32,
}

/// A value that a `get` has found.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct FoundValue {
    pub value: Vec<u8>,
    /// The peers that returned the value. `None` stands for this node's own store.
    pub holders: Vec<Option<PeerId>>,
}

/// Where the value that one node has returned comes from.
#[derive(Clone, Copy, Debug)]
pub struct CopyOrigin {
    pub holder: PeerId,
    pub publisher: Option<PeerId>,
    pub expires_in: Option<Duration>,
}

/// A running or finished Kademlia query.
#[derive(Clone, Debug)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Query {
    pub id: QueryId,
    pub kind: Kind,
    pub key: Key,
    /// The peer that the query looks for, if the key is known to be a peer ID.
    pub target_peer: Option<PeerId>,
    /// What was known about that peer when the query finished.
    pub target_status: Option<TargetStatus>,
    /// The network's IDs, if they were chosen.
    pub ids: Option<IdSpace>,
    pub cause: Cause,
    /// Whether the query only keeps a record current. There can be thousands of these in a few seconds.
    pub is_upkeep: bool,
    /// Whether the query sends the value of a running `put` ahead, to find out whether that needs its slow peers.
    pub is_repeat: bool,
    /// The value of a `put`, if it is known.
    pub sent_value: Option<Preview>,
    /// The digest of the value that the query stores, if it is known.
    pub sent_digest: Option<Digest>,
    /// The number of matching values or acknowledgments that the query needs to succeed.
    pub quorum_size: usize,
    pub started: Timestamp,
    /// The wall-clock start time, if known. It decides whether an IPNS record has expired.
    pub wall_clock_start: Option<SystemTime>,
    /// When the query finished, or `None` if it is still running.
    pub finished: Option<Timestamp>,
    /// The number of requests that were sent, or for which a peer was dialed.
    pub requests: u32,
    /// The number of responses that arrived before the query finished.
    pub responses: u32,
    /// The number of requests that failed before the query finished.
    pub failures: u32,
    /// The number of responses that arrived after the query finished.
    pub late_responses: u32,
    /// The number of store requests (`PUT_VALUE` or `ADD_PROVIDER`) that were started.
    pub store_requests: u32,
    /// The peers that acknowledged the value, or that were sent `ADD_PROVIDER`.
    acknowledged_by: BTreeSet<PeerId>,
    /// The number of store requests that failed or were refused.
    pub failed_stores: u32,
    /// The number of store requests that were never sent because the connection had closed.
    pub unsent_stores: u32,
    /// How many of the acknowledging peers returned the value on request, or `None` if this was not checked.
    pub read_back_count: Option<usize>,
    pub region: Option<RegionPutSummary>,
    /// The size of the network according to other lookups, if the node reported it for this query.
    pub size_estimate: Option<SizeEstimate>,
    /// Set if the query queued its record to be sent later, or sent such a record.
    pub deferral: Option<Deferral>,
    /// Set for a bootstrap that follows the paper, if it was observed from its start.
    pub join: Option<Box<JoinRecord>>,
    evidence: Evidence,
    /// The requests of kad, oldest first. A routine query keeps none.
    sent: Vec<QueryRequest>,
    named_peers: NamedPeers,
    /// Whether a `get` fails even if it finds a value here, because its script has reached no peer.
    pub is_cut_off: bool,
    /// The mistake of a tapped program that made the query fail, as it was known when the query ended.
    pub program_fault: Option<ProgramFault>,
    /// The address of a peer whose referrals were dropped, because they lead outside the local network.
    pub way_outside: Option<Multiaddr>,
    /// The distinct values found, each with its holders. A holder of `None` is the local store.
    pub values: Vec<FoundValue>,
    /// The publishers of the values, by holder. Demo nodes, other programs and old recordings do not report them.
    pub origins: HashMap<Option<PeerId>, CopyOrigin>,
    /// The value that the node has chosen, if it has found several.
    pub chosen: Option<ChosenValue>,
    /// The providers found. A long list is truncated when the query finishes.
    pub providers: BTreeSet<PeerId>,
    /// The [ranked providers](Self::ranked_providers) as they were when the result was given.
    pub final_providers: Vec<(Presence, PeerId)>,
    /// The providers that it found or announced, and that were not known to have gone or withdrawn by then.
    pub live_providers: Vec<PeerId>,
    /// The number of providers that were found but not kept.
    pub dropped_providers: usize,
    /// The number of providers without an address. kad counts them as queried peers, but no other count here does.
    pub providers_without_address: u32,
    /// The query's lookups, oldest first. A bootstrap has several, and every other query has exactly one.
    pub lookups: Vec<Lookup>,
    /// The rule violations of the lookups, oldest first.
    pub violations: Vec<RuleViolation>,
    /// Whether some messages were missed, in which case the lookups cannot be checked against the rules.
    pub has_gaps: bool,
    /// The outcome that kad reported when the query finished.
    pub outcome: Outcome,
    /// The demo network's ground truth about the key.
    pub truth: Option<GroundTruth>,
    /// What the peers closest to the key hold, once they have been checked.
    pub copies: Option<Box<CopyReport>>,
    /// The peers closest to the key according to a crawl. This is `None` if there is no crawl, or if the ground truth
    /// is known.
    pub crawl_closest: Option<KnownClosest>,
    pub verdict: Option<Arc<Verdict>>,
    /// The call with which an external program started the query.
    pub call: Option<QueryCall>,
    /// The result that the external program received.
    pub returned: Option<QueryReturn>,
}

impl Query {
    pub fn new(
        id: QueryId,
        kind: Kind,
        key: Key,
        cause: Cause,
        lookup: Lookup,
        needed: usize,
        started: Timestamp,
    ) -> Self {
        Self {
            id,
            kind,
            key,
            target_peer: None,
            target_status: None,
            ids: None,
            cause,
            is_upkeep: false,
            is_repeat: false,
            sent_value: None,
            sent_digest: None,
            quorum_size: needed,
            started,
            wall_clock_start: None,
            finished: None,
            requests: 0,
            responses: 0,
            failures: 0,
            late_responses: 0,
            store_requests: 0,
            acknowledged_by: BTreeSet::new(),
            failed_stores: 0,
            unsent_stores: 0,
            read_back_count: None,
            region: None,
            size_estimate: None,
            deferral: None,
            join: None,
            evidence: Evidence::default(),
            sent: Vec::new(),
            named_peers: NamedPeers::default(),
            is_cut_off: false,
            program_fault: None,
            way_outside: None,
            values: Vec::new(),
            origins: HashMap::new(),
            chosen: None,
            providers: BTreeSet::new(),
            final_providers: Vec::new(),
            live_providers: Vec::new(),
            dropped_providers: 0,
            providers_without_address: 0,
            lookups: vec![lookup],
            violations: Vec::new(),
            has_gaps: false,
            outcome: Outcome::default(),
            truth: None,
            copies: None,
            crawl_closest: None,
            verdict: None,
            call: None,
            returned: None,
        }
    }

    /// Returns a copy of a running query that is no longer observed, and so ends unseen.
    pub(super) fn cut_short(&self, end: Timestamp) -> Self {
        Self { finished: Some(end), outcome: Outcome { unseen: true, ..Outcome::default() }, ..self.clone() }
    }

    /// Returns the running lookup, or the most recent one if none is running. A finished join is about its first.
    pub fn lookup(&self) -> Option<&Lookup> {
        if self.join.is_some() && self.finished.is_some() { self.lookups.first() } else { self.lookups.last() }
    }

    /// Returns what is now known about the peer that the query looks for, unless the target is a key or this node.
    pub(in crate::state) fn judge_target(&self, peers: &Peers) -> Option<TargetStatus> {
        let target = self.target_peer.filter(|peer| *peer != peers.local_peer())?;
        Some(TargetStatus::new(&target, self.lookup()?, peers))
    }

    /// Returns the peers of all of the query's lookups.
    pub fn lookup_peers(&self) -> impl Iterator<Item = &LookupPeer> {
        self.lookups.iter().flat_map(|lookup| lookup.peers.values())
    }

    /// Returns the request counts observed so far.
    pub(in crate::state) fn totals(&self) -> RequestTotals {
        RequestTotals { requests: self.requests, responses: self.responses, failures: self.failures }
    }

    /// Returns the number of store requests that have no result yet.
    pub fn pending_stores(&self) -> usize {
        let completed = self.acknowledged_by.len() + (self.failed_stores + self.unsent_stores) as usize;
        (self.store_requests as usize).saturating_sub(completed)
    }

    /// Returns whether the query has started store requests and all of them have succeeded or failed.
    pub fn is_store_phase_done(&self) -> bool {
        self.store_requests > 0 && self.pending_stores() == 0
    }

    /// Predicts which peers will receive a request in the next step, based on the current lookup.
    pub fn next_recipients(&self, now: Timestamp) -> Vec<PeerId> {
        let Some(lookup) = self.lookup() else { return Vec::new() };
        if self.store_requests > 0 {
            // All store requests are sent at once, so no more will follow.
            Vec::new()
        } else if self.kind.stores() && lookup.end_condition(now).is_some() {
            lookup.closest_responders().map(|peer| peer.id).collect()
        } else {
            lookup.next_peers(now)
        }
    }

    /// Returns the providers that were found, starting with those that are there.
    pub fn ranked_providers(&self, state: &State) -> Vec<(Presence, PeerId)> {
        let mut ranked: Vec<(Presence, PeerId)> =
            self.providers.iter().map(|peer| (self.presence(peer, state), *peer)).collect();
        ranked.sort_unstable();
        ranked
    }

    /// The query's own request counts for more than a connection, which outlasts an unplugged peer.
    pub fn presence(&self, provider: &PeerId, state: &State) -> Presence {
        if *provider == state.session.peer {
            return Presence::Present;
        }
        let peer = state.peers.get(provider);
        if peer.is_some_and(Peer::has_left) {
            return Presence::Left;
        }
        let requested = self.lookup().and_then(|lookup| lookup.peer(provider)).and_then(Presence::from_request);
        requested.or(peer.map(Presence::from_connection)).unwrap_or(Presence::Unknown)
    }

    /// Returns the best value that a `get` or `copies` has found.
    pub fn found_value(&self) -> Option<&[u8]> {
        let checked = self.copies.as_ref().and_then(|copies| copies.best_value(&self.key, self.wall_clock_start));
        checked.or_else(|| self.best_value().map(|(value, _)| value))
    }

    /// Returns the value that a peer has returned to a `get` or `copies`.
    pub fn value_returned_by(&self, peer: &PeerId) -> Option<&[u8]> {
        let found = self.values.iter().find(|found| found.holders.contains(&Some(*peer)));
        let checked = || self.copies.as_ref()?.closest.iter().find(|copy| copy.peer == *peer)?.value.as_deref();
        found.map(|found| found.value.as_slice()).or_else(checked)
    }

    /// Returns whether the query stores a record, or has found a value.
    pub fn has_value(&self) -> bool {
        self.kind.stores() || self.found_value().is_some()
    }

    /// Returns how long the query waited for a peer of `lookup`: to connect, to respond, and to store the record.
    pub fn time_spent_on(&self, lookup: &Lookup, peer: &LookupPeer, now: Timestamp) -> Option<Duration> {
        let periods =
            [peer.request_period(lookup.ended, now)?].into_iter().chain(peer.store_period(self.finished, now));
        Some(periods.map(|period| period.end.since(period.start)).sum())
    }

    /// Returns the number of requests, without those that store the record.
    pub fn lookup_requests(&self) -> u32 {
        self.requests.saturating_sub(self.store_requests)
    }

    /// Counts the requests of the query's lookups by result. Store requests are not included.
    pub fn counts(&self, now: Timestamp) -> LookupCounts {
        let count =
            |predicate: fn(&LookupPeer) -> bool| to_u32(self.lookup_peers().filter(|peer| predicate(peer)).count());

        let requests = self.lookup_requests();
        let responses =
            self.responses.saturating_sub(to_u32(self.acknowledged_by.len()).saturating_add(self.unsent_stores));
        let failures = self.failures.saturating_sub(self.failed_stores);
        let unresolved = requests.saturating_sub(responses).saturating_sub(failures);

        let clients = count(|peer| peer.is_client() && !peer.is_late).min(failures);
        let silent = to_u32(self.lookups.iter().map(|lookup| lookup.silent_peers(now).count()).sum()).min(unresolved);

        LookupCounts {
            requests,
            sent: requests.saturating_sub(count(LookupPeer::was_only_dialed)),
            responses,
            failures: failures - clients + silent,
            clients,
            pending: unresolved - silent,
            late_responses: count(|peer| peer.is_late && peer.stage != PeerStage::Failed),
            late_failures: count(|peer| peer.is_late && peer.stage == PeerStage::Failed),
        }
    }

    /// Returns whether the query has finished, and has succeeded.
    pub fn is_successful(&self) -> bool {
        self.verdict.as_ref().is_some_and(|verdict| verdict.is_ok())
    }

    /// Returns whether a `get` queried all the peers that it could, and yet found a value only in the local store.
    pub fn is_found_only_locally(&self) -> bool {
        let end = self.lookup().and_then(|lookup| lookup.end_reason);
        let has_searched = end.is_some_and(|end| end != LookupEnd::EndedEarly) && !self.is_partly_observed();
        let mut holders = self.values.iter().flat_map(|found| &found.holders);
        self.kind == Kind::Get
            && !self.is_upkeep
            && has_searched
            && !self.values.is_empty()
            && holders.all(Option::is_none)
    }

    /// Returns whether the query counts as a success, but has less to show than the user has asked for.
    pub fn is_partial_success(&self) -> bool {
        self.is_successful() && (self.is_found_only_locally() || self.join_gap().is_some())
    }

    /// Returns whether a `put` or `provide` has reached no peer, and has left its record to be sent later.
    pub fn is_queued_locally(&self) -> bool {
        self.deferral == Some(Deferral::Queued) && self.responses == 0
    }

    /// Returns whether `peer` was a sybil or a liar when the query ended. Only a demo network knows that.
    pub fn is_attacker(&self, peer: &PeerId) -> bool {
        let lying = self.truth.as_ref().and_then(|truth| truth.lying.as_ref());
        lying.is_some_and(|lying| lying.sybils.contains(peer) || lying.liars.contains(peer))
    }

    /// Returns whether a user command started the query, in which case its result deserves a notice.
    pub fn is_from_command(&self) -> bool {
        matches!(self.cause, Cause::Command(_))
    }

    /// Returns whether a command started the query, or the query delivered what an earlier command could not send.
    pub fn is_on_behalf_of_user(&self) -> bool {
        self.is_from_command() || matches!(self.deferral, Some(Deferral::Sent | Deferral::Rejected))
    }

    /// Returns whether the node has looked the key up by itself, to see what its peers hold.
    pub fn is_automatic_check(&self) -> bool {
        self.is_upkeep && self.kind == Kind::Get
    }

    /// Returns whether the query is a step of the node's own routine, which is worth listing only if it fails.
    pub fn is_routine(&self) -> bool {
        self.is_automatic_check() || self.is_repeat || (self.kind == Kind::Bootstrap && self.cause == Cause::Automatic)
    }

    /// Returns whether a `get` found that only this node's copy differs from its result.
    pub fn differs_only_here(&self) -> bool {
        let best = self.best_value().map(|(value, _)| value);
        let mut others = self.values.iter().filter(|found| Some(found.value.as_slice()) != best);
        self.values.len() > 1 && others.all(|found| found.holders == [None])
    }

    /// Says why the node has run this query by itself.
    pub fn explain_purpose(&self) -> Option<&'static str> {
        Some(match self.kind {
            Kind::Put if matches!(self.deferral, Some(Deferral::Sent | Deferral::Rejected)) => {
                "The value was queued, so this node sent it by itself once a peer was reachable"
            }
            _ if !self.is_upkeep => return None,
            _ if self.is_repeat => {
                "This node sent the value of a put ahead, to see whether it must wait for slow peers"
            }
            Kind::Get => "This node checked by itself which peers lack the value, or have a newer one",
            Kind::Republish => "This node sent its value again by itself, to renew or restore the copies",
            Kind::Replicate => "This node passed the value on by itself, because these peers lacked it",
            _ => "This node announced itself again, so that the closest peers keep knowing it",
        })
    }

    /// Returns what a list calls the query. One that nobody has typed must not look like a command.
    pub fn verb(&self) -> &'static str {
        if self.is_automatic_check() { "check" } else { format_kind(self.kind) }
    }

    /// Formats the query's target for display, as either a key or a peer.
    pub fn format_target(&self) -> Message {
        match self.target_peer {
            Some(peer) => Message::from("peer ") + peer,
            None => name::display_key_among(&self.key, self.ids).into(),
        }
    }

    /// Formats the query's target for use in a message. The text is truncated, because a key can be 64 KiB long.
    pub fn format_short_target(&self) -> Message {
        let target = self.format_target().truncated(MAX_TARGET_CHARS);
        if self.target_peer.is_some() { target } else { target.into_name_of(&self.key) }
    }

    /// Returns the notice that reports the query's result, if there is a verdict.
    pub fn result_notice(&self) -> Option<NoticeKind> {
        self.verdict.as_ref().map(|verdict| self.notice_with_verdict(verdict))
    }

    /// Returns the notice that reports `verdict` as the query's result.
    pub(in crate::state) fn notice_with_verdict(&self, verdict: &Arc<Verdict>) -> NoticeKind {
        NoticeKind::QueryFinished {
            query: self.id,
            kind: self.kind,
            target_name: self.format_short_target(),
            verdict: Arc::clone(verdict),
            breaks_rule: false,
            has_shortened_value: self
                .best_value()
                .is_some_and(|(value, _)| format_if_shortened(&self.key, value).is_some()),
        }
    }

    /// Formats the query's result, if there is a verdict.
    pub fn format_result(&self) -> Option<Message> {
        self.result_notice().map(|notice| notice.message() + self.late_responses_suffix())
    }

    /// Describes the responses that arrived after the query had failed. The text is empty if there are none.
    pub fn late_responses_suffix(&self) -> String {
        let has_failed = self.finished.is_some() && self.verdict.as_ref().is_some_and(|verdict| !verdict.is_ok());
        match self.late_responses {
            1 if has_failed => ". 1 response arrived too late and was ignored".to_owned(),
            2.. if has_failed => format!(". {} responses arrived too late and were ignored", self.late_responses),
            _ => String::new(),
        }
    }

    /// Returns how long the query ran, or how long it has been running. This is its duration wherever one is shown.
    pub fn elapsed(&self, now: Timestamp) -> Duration {
        self.finished.unwrap_or(now).since(self.started)
    }

    /// Returns the [newest](newest::choose) value and the number of its holders.
    pub fn best_value(&self) -> Option<(&[u8], usize)> {
        self.best_found().map(|found| (found.value.as_slice(), found.holders.len()))
    }

    /// Returns the nodes that returned the [best value](Self::best_value). `None` stands for this node.
    pub fn best_holders(&self) -> &[Option<PeerId>] {
        self.best_found().map_or(&[], |found| &found.holders)
    }

    fn best_found(&self) -> Option<&FoundValue> {
        if self.values.len() < 2 {
            return self.values.first();
        }
        let choice = self.choose_value()?;
        self.values.iter().find(|found| found.value == choice.value)
    }

    /// Returns the best of the values found, and the reason for choosing it.
    pub fn choose_value(&self) -> Option<Choice<'_>> {
        if let Some(ChosenValue { value, criterion }) = &self.chosen
            && self.values.iter().any(|found| found.value == *value)
        {
            return Some(Choice { value, criterion: Some(*criterion) });
        }
        let mut copies = Vec::new();
        for FoundValue { value, holders } in &self.values {
            copies.extend(holders.iter().map(|holder| match self.origins.get(holder) {
                Some(&CopyOrigin { holder, publisher, .. }) => {
                    ValueCopy { holder: Some(holder), publisher, ..ValueCopy::new(value) }
                }
                None => ValueCopy::new(value),
            }));
        }
        newest::choose(&self.key, &copies, self.quorum_size, self.wall_clock_start)
    }

    /// Returns whether an event of one of its requests shows that the latest lookup has just ended.
    pub(in crate::state) fn is_past_lookup(&self, rpc: &Rpc) -> bool {
        let has_other_key =
            || self.lookups.last().zip(rpc.key.as_ref()).is_some_and(|(lookup, key)| lookup.key.bytes() != key.bytes());
        let is_store = matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider);
        let starts_lookup = self.kind == Kind::Bootstrap && starts_request(rpc) && has_other_key();
        self.finished.is_none() && self.store_requests == 0 && (rpc.late || is_store || starts_lookup)
    }

    /// Handles an outbound request or its result. `node_step` is the current step if the node is paused.
    pub(in crate::state) fn on_rpc(&mut self, rpc: &Rpc, peers: &Peers, node_step: Option<u64>, now: Timestamp) {
        if self.discard_provider_without_address(rpc, peers) {
            return;
        }
        self.forward_to_lookup(rpc, peers, node_step, now);

        // kad ends a put at its quorum, but the remaining peers store the value all the same.
        let is_beyond_quorum = rpc.kind == RpcKind::PutValue && self.acknowledged_by.len() >= self.quorum_size;
        if !rpc.late || (is_beyond_quorum && self.pending_stores() > 0) {
            self.count_rpc(rpc);
        } else if matches!(rpc.phase, Phase::Answered { .. }) {
            self.late_responses += 1;
        }
    }

    fn count_rpc(&mut self, rpc: &Rpc) {
        let is_store = matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider);

        // A request that needs a dial is counted when the dial starts.
        if starts_request(rpc) {
            self.requests += 1;
            if is_store {
                self.store_requests += 1;
            }
        }

        match &rpc.phase {
            Phase::Asked { .. } if rpc.kind == RpcKind::AddProvider => {
                // `ADD_PROVIDER` has no response, so kad counts it as a success once it is sent.
                self.responses += 1;
                self.acknowledged_by.insert(rpc.peer);
            }
            Phase::Dialing | Phase::Asked { .. } => {}
            Phase::Answered { .. } => {
                self.responses += 1;
                if is_store {
                    self.acknowledged_by.insert(rpc.peer);
                }
            }
            Phase::Failed { .. } => {
                self.failures += 1;
                if is_store {
                    self.failed_stores += 1;
                }
            }
            Phase::NotSent => {
                // kad counts an unsent request as a success.
                self.requests += 1;
                self.responses += 1;
                self.store_requests += 1;
                self.unsent_stores += 1;
            }
        }
    }

    /// Records that `holder` returned a value, where `None` is the local store. Returns whether anything was added.
    pub(in crate::state) fn add_value(&mut self, holder: Option<PeerId>, value: &[u8]) -> bool {
        if let Some(FoundValue { holders, .. }) = self.values.iter_mut().find(|found| found.value == value) {
            let is_new = !holders.contains(&holder);
            if is_new {
                holders.push(holder);
            }
            return is_new;
        }

        if self.values.len() == MAX_VALUES {
            return false;
        }
        self.values.push(FoundValue { value: value.to_vec(), holders: vec![holder] });
        true
    }

    /// Records a provider. Returns whether it was added.
    pub(in crate::state) fn add_provider(&mut self, provider: PeerId) -> bool {
        self.providers.len() < MAX_PROVIDERS_WHILE_RUNNING && self.providers.insert(provider)
    }

    /// Finishes the query, replacing the observed request counts with those that kad reports.
    pub(in crate::state) fn finish(
        &mut self,
        reported: RequestTotals,
        outcome: Outcome,
        local_id: &PeerId,
        now: Timestamp,
    ) {
        let observed = self.totals();
        self.requests = reported.requests.min(MAX_REPORTED_REQUESTS).saturating_sub(self.providers_without_address);
        self.responses = reported.responses.min(MAX_REPORTED_REQUESTS);
        self.failures = reported.failures.min(MAX_REPORTED_REQUESTS).saturating_sub(self.providers_without_address);
        if self.kind == Kind::Replicate {
            // For a replication, kad reports only the number of requests.
            self.responses = self.responses.max(observed.responses);
            self.failures = self.failures.max(observed.failures);
        }

        if outcome.unseen {
            // A request has not timed out just because its response came while nobody watched.
            let times = self.lookup_peers().flat_map(|peer| [peer.requested_at, peer.completed_at]);
            let last_seen = times.flatten().max().unwrap_or(now);
            self.finish_lookup(&outcome, local_id, last_seen);
        } else {
            self.finish_lookup(&outcome, local_id, now);
            self.abandon_lookup_requests(now);
        }
        self.sent.shrink_to_fit();
        self.named_peers.shrink_to_fit();
        self.truncate_providers(local_id);
        if !self.origins.is_empty()
            && let Some(best) = self.best_found().map(|found| found.value.clone())
        {
            self.values.sort_by_key(|found| found.value != best);
        }
        self.outcome = outcome;
        self.finished = Some(now);

        // A query from a snapshot started and finished before it was reported.
        if let Some(QueryReturn { ago, took: Some(took), .. }) = self.returned {
            self.finished = Some(now.before(ago));
            self.started = now.before(ago + took);
        }
    }

    fn finish_lookup(&mut self, outcome: &Outcome, local_id: &PeerId, now: Timestamp) {
        let may_end_early = self.may_end_early(outcome, local_id);
        if let Some(lookup) = self.lookups.last_mut() {
            if !may_end_early {
                lookup.check_end(now);
            }
            // A timeout excuses missing copies only if the query was still waiting for something.
            let has_stored = self.kind.stores() && !outcome.unseen && !outcome.is_withdrawn;
            if has_stored && (!outcome.timed_out || lookup.is_complete_and_idle(now)) {
                lookup.check_copies();
            }
            if outcome.timed_out {
                lookup.time_out(now);
            } else {
                lookup.finish(now);
            }
        }

        self.collect_violations();
        if outcome.timed_out {
            // A timeout excuses an early end that was detected when the store phase began.
            self.violations.retain(|violation| !matches!(violation, RuleViolation::EndedEarly { .. }));
        }
    }

    /// Passes a message to its lookup. In a bootstrap, the first request for a different key starts a new lookup.
    fn forward_to_lookup(&mut self, rpc: &Rpc, peers: &Peers, node_step: Option<u64>, now: Timestamp) {
        let is_new_request = starts_request(rpc);
        if self.kind == Kind::Bootstrap
            && is_new_request
            && let Some(key) = &rpc.key
        {
            self.start_lookup_if_key_changed(key, peers, now);
        }

        let mut newest_first = self.lookups.iter_mut().rev();
        if let Some(lookup) = newest_first.find(|lookup| is_new_request || lookup.has_queried(&rpc.peer, peers)) {
            lookup.on_rpc(rpc, peers, node_step, now);
        }
        self.collect_violations();
    }

    /// Moves new rule violations from the lookups to the query. If messages were missed, discards all violations.
    fn collect_violations(&mut self) {
        if self.has_gaps {
            for lookup in &mut self.lookups {
                lookup.take_violations();
            }
            self.violations.clear();
        } else {
            let remaining = MAX_VIOLATIONS.saturating_sub(self.violations.len());
            let violations = self.lookups.iter_mut().flat_map(Lookup::take_violations);
            self.violations.extend(violations.take(remaining));
        }
    }

    /// Returns whether the query may end before the closest peers have responded. That is the case if it found what it
    /// was looking for, timed out, or ended unobserved. Without a request, it can find only what this node stores.
    fn may_end_early(&self, outcome: &Outcome, local_id: &PeerId) -> bool {
        let has_queried_any = self.lookup().is_some_and(Lookup::has_queried_any);
        let has_found = match self.kind {
            Kind::Get if has_queried_any => !self.values.is_empty(),
            Kind::Get => self
                .values
                .iter()
                .flat_map(|found| &found.holders)
                .any(|holder| holder.is_none_or(|peer| peer == *local_id)),
            Kind::Providers => !self.providers.is_empty(),
            Kind::Closest => has_queried_any && self.lookup().is_some_and(Lookup::may_end_at_target),
            _ => false,
        };
        has_found || outcome.timed_out || outcome.unseen
    }

    fn start_lookup_if_key_changed(&mut self, key: &Key, peers: &Peers, now: Timestamp) {
        let Some(previous) = self.lookups.last_mut() else { return };
        // Only the first key can have a reported position, so the positions are not compared.
        if previous.key.bytes() == key.bytes() {
            return;
        }
        previous.check_end(now);
        previous.finish(now);

        let next = Lookup::new(key.clone(), peers, &[], previous.num_results, previous.alpha, now).following(previous);
        if self.lookups.len() == MAX_LOOKUPS {
            self.lookups.remove(0);
        }
        self.lookups.push(next);
        self.abandon_lookup_requests(now);
    }

    /// Removes a provider from the lookup if `rpc` reports that kad has no address for it, unless a response also
    /// returned it as a closer peer. Returns whether the provider was removed.
    fn discard_provider_without_address(&mut self, rpc: &Rpc, peers: &Peers) -> bool {
        let has_no_address = matches!(rpc.phase, Phase::Failed { failure: Failure::NoAddress });
        if !has_no_address || !self.providers.contains(&rpc.peer) {
            return false;
        }
        let Some(lookup) = self.lookups.last_mut() else { return false };

        let is_removed = lookup.remove_unless_referred(&rpc.peer, peers);
        if is_removed {
            self.requests = self.requests.saturating_sub(1);
            self.providers_without_address += 1;
            self.violations.retain(|violation| *violation != RuleViolation::NotNamed(rpc.peer));
        }
        is_removed
    }

    /// Drops the providers beyond [`MAX_PROVIDERS_AFTER_FINISH`], but always keeps the local node.
    fn truncate_providers(&mut self, local_id: &PeerId) {
        let is_local_provider = self.providers.remove(local_id);
        if let Some(first_dropped) = self.providers.iter().nth(MAX_PROVIDERS_AFTER_FINISH).copied() {
            self.dropped_providers = self.providers.split_off(&first_dropped).len();
        }
        if is_local_provider {
            self.providers.insert(*local_id);
        }
    }
}

fn to_u32(count: usize) -> u32 {
    u32::try_from(count).unwrap_or(u32::MAX)
}

/// Returns whether `rpc` is the first event of a request.
fn starts_request(rpc: &Rpc) -> bool {
    matches!(rpc.phase, Phase::Dialing | Phase::Asked { after_dial: false })
}

/// How a query relates to a record that could not be sent immediately.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Deferral {
    /// The query reached no peer, so its record will be sent later.
    Queued,
    /// The query started automatically, and sent a record that had been waiting.
    Sent,
    /// The query sent a value that had been waiting, but it was rejected and is waiting for another server.
    Rejected,
}
