//! Describes each request as an arrow, with its response in words.

use std::time::Duration;

use super::referrals::Referrals;
use crate::{
    ui::lists::requests::MAX_WAIT,
    view::{
        Scene,
        diagrams::lookup::failure_word,
        widgets::{query_status::next_peers, text},
    },
};
use kadscope_engine::{
    dht::{Direction, Failure, Kind, PeerId, Reply, RpcKind},
    event::{CopyEffect, RecordKind, StoreOutcome},
    format::pluralize,
    state::{
        Query,
        log::{Received, RoundCopy},
        queries::query::{RequestReport, Response, Stage, StoreResult},
    },
};

pub(super) struct Arrow {
    pub(super) from: PeerId,
    pub(super) to: PeerId,
    pub(super) cargo: Cargo,
    /// The part of its query that the request belongs to.
    pub(super) stage: Option<Stage>,
    pub(super) outcome: Outcome,
    /// The rest of a sentence about the recipient, longest first.
    pub(super) wordings: Vec<String>,
    pub(super) time: Option<Duration>,
    pub(super) is_slow: bool,
    pub(super) importance: Importance,
}

/// What an arrow carries.
#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Cargo {
    Request(RpcKind),
    /// This many values were handed over, which takes no Kademlia message.
    Values(usize),
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Outcome {
    /// The paused query sends the request in its next step.
    Next,
    Awaited,
    Failed,
    /// The recipient has stored the record, or returned it.
    Record,
    /// The lookup ended without the result, or that came after another node had been selected.
    Unseen,
    Other,
}

/// The least important arrows are left out first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Importance {
    Unneeded,
    DeadEnd,
    /// The lookup has asked other peers because of the response.
    Referral,
    /// A holder, a store, a failure or a request that is still open. Those below it are gray.
    Result,
    /// A link of the chain that leads to the result.
    Chain,
}

/// What has become of a request, and its wordings.
type Description = (Outcome, Vec<String>);

fn describe(outcome: Outcome, wordings: &[&str]) -> Description {
    (outcome, wordings.iter().map(|words| (*words).to_owned()).collect())
}

impl Arrow {
    fn new(from: PeerId, to: PeerId, cargo: Cargo, (outcome, wordings): Description) -> Self {
        let importance = Importance::Result;
        Self { from, to, cargo, stage: None, outcome, wordings, time: None, is_slow: false, importance }
    }

    pub(super) fn for_handover(node: PeerId, peer: PeerId, direction: Direction, count: usize) -> Self {
        let (from, to) = if direction == Direction::Out { (node, peer) } else { (peer, node) };
        let words = if count == 1 { "got it" } else { "got them" };
        Self::new(from, to, Cargo::Values(count), describe(Outcome::Record, &[words]))
    }

    pub(super) fn for_copy(sender: PeerId, kind: RecordKind, copy: &RoundCopy) -> Self {
        let (request, news): (RpcKind, &[&str]) = match kind {
            RecordKind::Value => (RpcKind::PutValue, &["got a copy", "got it"]),
            RecordKind::Provider => (RpcKind::AddProvider, &["got a record", "got it"]),
        };
        let description = match copy.effect {
            CopyEffect::New => describe(Outcome::Record, news),
            CopyEffect::Replaced => describe(Outcome::Record, &["replaced its value", "replaced it"]),
            CopyEffect::Renewed => describe(Outcome::Record, &["renewed it"]),
            CopyEffect::Shortened => describe(Outcome::Record, &["now loses it sooner", "shortened it"]),
            CopyEffect::Unchanged => describe(Outcome::Other, &["had it already", "had it"]),
            CopyEffect::Gone => describe(Outcome::Failed, &["did not keep it", "not kept"]),
        };
        Self::new(sender, copy.peer, Cargo::Request(request), description)
    }

    pub(super) fn for_received(node: PeerId, request: &Received) -> Self {
        Self::new(request.from, node, Cargo::Request(request.kind), describe_received(request))
    }

    pub(super) fn for_sent(referrals: &Referrals, from: PeerId, request: &RequestReport) -> Self {
        let is_slow = request.is_slow || request.response == Response::Failed(Failure::TimedOut);
        // A lookup that gave up on a slow peer was held up by it.
        let is_unneeded = request.is_cut_off && !request.is_slow;
        let description = if is_unneeded {
            describe(Outcome::Unseen, &["sent, but not needed", "not needed"])
        } else {
            describe_sent(referrals, request)
        };
        let importance = match request.stage {
            Stage::Hop(_) if request.bucket.is_none() && referrals.chain.contains(&request.to) => Importance::Chain,
            _ if is_unneeded => Importance::Unneeded,
            Stage::Hop(_) if description.0 == Outcome::Other && !is_slow => {
                if referrals.list_followed(request.to).is_empty() { Importance::DeadEnd } else { Importance::Referral }
            }
            _ => Importance::Result,
        };
        Self {
            stage: Some(request.stage),
            time: request.time.filter(|_| !is_unneeded),
            is_slow,
            importance,
            ..Self::new(from, request.to, Cargo::Request(request.kind), description)
        }
    }

    /// Returns the requests that a paused query sends in its next step.
    pub(super) fn for_next_step(scene: &Scene, query: &Query) -> Vec<Self> {
        let Some(lookup) = query.lookup() else { return Vec::new() };
        let (read, write) = match RecordKind::for_query(query.kind) {
            RecordKind::Value => (RpcKind::GetValue, RpcKind::PutValue),
            RecordKind::Provider => (RpcKind::GetProviders, RpcKind::AddProvider),
        };
        let mut arrows = Vec::new();
        for peer in next_peers(scene, query) {
            let hop = Stage::Hop(lookup.peer(&peer).map_or(1, |peer| peer.depth.saturating_add(1)));
            let (kind, stage) = match (query.kind, lookup.has_response_from(&peer)) {
                (kind, true) if kind.stores() => (write, Stage::Store),
                (_, true) => (read, Stage::Check),
                (Kind::Get | Kind::Providers, false) => (read, hop),
                (_, false) => (RpcKind::FindNode, hop),
            };
            let description = describe(Outcome::Next, &["is next", "next"]);
            let arrow = Self::new(scene.state.session.peer, peer, Cargo::Request(kind), description);
            arrows.push(Self { stage: Some(stage), ..arrow });
        }
        arrows
    }

    pub(super) fn is_gray(&self, has_chain: bool) -> bool {
        has_chain && self.importance < Importance::Result
    }

    pub(super) fn is_in_lookup(&self) -> bool {
        matches!(self.stage, Some(Stage::Hop(_)))
    }

    /// Returns what a row says after the number of peers, if it stands for several arrows like this one.
    pub(super) fn counted_words(&self) -> &'static str {
        match (self.outcome, self.cargo) {
            (Outcome::Failed, _) => "failed",
            (Outcome::Next, _) => "are next",
            (Outcome::Awaited, _) => "are awaited",
            (Outcome::Unseen, _) => "were asked",
            (_, Cargo::Request(RpcKind::AddProvider)) => "were told",
            (Outcome::Record, Cargo::Request(RpcKind::GetValue)) => "had it",
            (Outcome::Record, Cargo::Request(RpcKind::GetProviders)) => "knew providers",
            (Outcome::Record, _) => "stored it",
            (Outcome::Other, _) => "replied",
        }
    }
}

/// Adds a holder's referrals to its wordings. If both do not fit, a link of the chain keeps the referral, because the
/// arrow's end still shows that it has the record.
fn with_referrals(referrals: &Referrals, request: &RequestReport, (outcome, wordings): Description) -> Description {
    let followed = if request.stage == Stage::Check { Vec::new() } else { referrals.list_followed(request.to) };
    let both = followed.iter().take(2).flat_map(|list| wordings.iter().map(move |words| format!("{words}, {list}")));
    let rest = if referrals.is_link(&request.to) && !followed.is_empty() { &followed } else { &wordings };
    (outcome, both.chain(rest.iter().cloned()).collect())
}

/// Describes a response without a record. `closer` is its best referral.
fn describe_referrals(referrals: &Referrals, request: &RequestReport, closer: Option<PeerId>) -> Description {
    let query = referrals.query;
    let may_ask = query.finished.is_none() && query.store_requests == 0 && query.refreshed_bucket().is_none();
    // Once the lookup is over, it matters more that the end of its chain knew no closer peer.
    let is_end = referrals.chain.last() == Some(&request.to) && closer.is_none() && !may_ask;
    let mut wordings = if is_end { Vec::new() } else { referrals.list_followed(request.to) };
    if wordings.is_empty() {
        match closer {
            Some(closer) if may_ask || referrals.has_asked(&closer) => {
                wordings.push(format!("suggested {}", referrals.name(&closer)));
            }
            Some(_) if request.kind == RpcKind::FindNode => {
                return describe(Outcome::Other, &["had no better lead", "added no lead", "replied"]);
            }
            _ => return describe_empty(request.kind),
        }
    }
    // If nobody had the value, the headline says so.
    if !may_ask && !query.values.is_empty() && referrals.is_among_closest(&request.to) {
        let longer: Vec<String> = wordings.iter().take(2).map(|words| format!("had no copy, {words}")).collect();
        wordings.splice(..0, longer);
    }
    wordings.push("replied".to_owned());
    (Outcome::Other, wordings)
}

fn describe_sent(referrals: &Referrals, request: &RequestReport) -> Description {
    let Referrals { scene, query, .. } = *referrals;
    let age = scene.now.since(request.started_at);
    match &request.response {
        Response::Awaited if age <= MAX_WAIT => {
            describe(Outcome::Awaited, &[&format!("waiting, {} s", age.as_secs()), "waiting"])
        }
        Response::Awaited | Response::Unknown => describe(Outcome::Failed, &["no result"]),
        Response::Unseen => describe(Outcome::Unseen, &["result not seen", "not seen"]),
        Response::NotSent => describe(Outcome::Failed, &["not sent"]),
        Response::Failed(failure) => describe_failure(failure),
        Response::Peers { .. } if request.stage == Stage::Check => describe_empty(request.kind),
        Response::Peers { closer } => describe_referrals(referrals, request, *closer),
        Response::Value(value) => {
            let quoted = value.as_ref().map(|value| format!("had “{}”", text::escape(value)));
            with_referrals(
                referrals,
                request,
                (Outcome::Record, quoted.into_iter().chain(["had it".to_owned()]).collect()),
            )
        }
        Response::OtherValue => describe(Outcome::Other, &["had another value", "differed"]),
        Response::Providers { count: 1, is_itself: true } => {
            with_referrals(referrals, request, describe(Outcome::Record, &["provides it"]))
        }
        Response::Providers { count, .. } => with_referrals(referrals, request, describe_providers(*count)),
        Response::Store(result) => describe_store(scene, query, request, result),
    }
}

fn describe_store(scene: &Scene, query: &Query, request: &RequestReport, result: &StoreResult) -> Description {
    // A node's own query ends only once it has checked every acknowledgment that it has reason to doubt.
    let is_trusted = query.finished.is_some() && scene.state.session.program.is_none();
    match result {
        StoreResult::Pending | StoreResult::NotSent => describe(Outcome::Failed, &["not sent"]),
        StoreResult::Failed(failure) => describe_failure(failure),
        _ if query.is_attacker(&request.to) => describe(Outcome::Failed, &["discarded it°", "lied°"]),
        _ if request.kind == RpcKind::AddProvider => describe(Outcome::Other, &["was told", "told"]),
        StoreResult::Stored => describe(Outcome::Record, &["stored it", "stored"]),
        StoreResult::Acknowledged | StoreResult::AcknowledgedLate if is_trusted => {
            describe(Outcome::Record, &["stored it", "stored"])
        }
        StoreResult::Acknowledged | StoreResult::AcknowledgedLate => {
            describe(Outcome::Other, &["acknowledged it", "acknowledged", "replied"])
        }
        StoreResult::Unconfirmed => describe(Outcome::Other, &["did not confirm it", "did not confirm", "unconfirmed"]),
        StoreResult::KeptOther => describe(Outcome::Other, &["kept another value", "kept another"]),
        StoreResult::Declined => describe(Outcome::Failed, &["did not keep it", "not kept"]),
    }
}

fn describe_failure(failure: &Failure) -> Description {
    let word = failure_word(Some(failure));
    match failure {
        Failure::NoListener => describe(Outcome::Failed, &[word, "down"]),
        _ => describe(Outcome::Failed, &[&text::escape(&failure.to_string()), word, "failed"]),
    }
}

/// Describes a response that has neither a record nor a closer peer.
fn describe_empty(kind: RpcKind) -> Description {
    match kind {
        RpcKind::GetValue => describe(Outcome::Other, &["had no copy", "had none"]),
        RpcKind::GetProviders => describe(Outcome::Other, &["returned no provider", "knew none"]),
        _ => describe(Outcome::Other, &["knew none closer", "replied"]),
    }
}

fn describe_providers(count: usize) -> Description {
    if count == 0 {
        return describe_empty(RpcKind::GetProviders);
    }
    describe(Outcome::Record, &[&format!("knew {}", pluralize(count, "provider")), &format!("knew {count}")])
}

fn describe_received(request: &Received) -> Description {
    if let Some(value) = &request.value {
        return match value.outcome {
            StoreOutcome::Stored | StoreOutcome::Replaced => describe(Outcome::Record, &["stored it", "stored"]),
            StoreOutcome::Held => describe(Outcome::Record, &["had it already", "had it"]),
            StoreOutcome::KeptOwn | StoreOutcome::KeptOther => describe(Outcome::Other, &["kept another"]),
            StoreOutcome::Declined => describe(Outcome::Failed, &["declined"]),
        };
    }
    match (request.reply, request.kind) {
        (Some(Reply::Stored), RpcKind::PutValue) => describe(Outcome::Other, &["acknowledged it", "acknowledged"]),
        (Some(Reply::Stored), _) => describe(Outcome::Other, &["noted it"]),
        (Some(Reply::Refused), _) => describe(Outcome::Failed, &["refused it"]),
        (Some(Reply::Ignored), _) => describe(Outcome::Other, &["ignored it"]),
        (Some(Reply::Passed) | None, _) => describe(Outcome::Other, &["got it"]),
        (Some(Reply::Value), _) => describe(Outcome::Record, &["had it"]),
        (Some(Reply::Providers(count)), _) => describe_providers(count),
        (Some(_), kind) => describe_empty(kind),
    }
}
