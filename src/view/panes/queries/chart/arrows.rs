//! Describes each request as an arrow, with its response in words.

use std::{collections::HashSet, time::Duration};

use crate::{
    ui::lists::requests::MAX_WAIT,
    view::{
        Scene,
        diagrams::{
            lookup::{failure_word, referral_path},
            map::fit_name,
        },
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
    /// The lookup has asked other peers because of the response.
    Suggested,
    /// The result came after another node had been selected.
    Unseen,
    Other,
}

/// The least important arrows are folded first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
pub(super) enum Importance {
    DeadEnd,
    /// The response is a referral on the way to the result.
    Path,
    Result,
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
        let description = describe_sent(referrals, request);
        let is_slow = request.is_slow || request.response == Response::Failed(Failure::TimedOut);
        let is_plain = matches!(description.0, Outcome::Suggested | Outcome::Other) && !is_slow;
        let is_lookup = matches!(request.stage, Stage::Hop(_));
        Self {
            stage: Some(request.stage),
            time: request.time,
            is_slow,
            importance: if is_plain && is_lookup { Importance::DeadEnd } else { Importance::Result },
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
            let description = describe(Outcome::Next, &["is next"]);
            let arrow = Self::new(scene.state.session.peer, peer, Cargo::Request(kind), description);
            arrows.push(Self { stage: Some(stage), ..arrow });
        }
        arrows
    }
}

/// Raises the referrals that led to the holders of a query's record, or else to the closest peers.
pub(super) fn mark_path(query: &Query, arrows: &mut [Arrow]) {
    let Some(lookup) = query.lookup() else { return };
    let mut ends: Vec<_> =
        lookup.peers.values().filter(|peer| peer.has_record || peer.store_status.is_some()).collect();
    let mut path = HashSet::new();
    if ends.is_empty() {
        ends.extend(lookup.closest_responders());
        path.extend(ends.iter().map(|peer| peer.id));
    }
    for end in ends {
        path.extend(referral_path(lookup, end).iter().filter_map(|peer| peer.referrer));
    }
    for arrow in arrows.iter_mut().filter(|arrow| path.contains(&arrow.to)) {
        arrow.importance = arrow.importance.max(Importance::Path);
    }
}

/// Whom a query has asked because of whose response.
pub(super) struct Referrals<'a> {
    scene: &'a Scene<'a>,
    name_width: usize,
    query: &'a Query,
    /// The peers that have an arrow in the lookup, with their referrers.
    asked: Vec<(PeerId, Option<PeerId>)>,
}

impl<'a> Referrals<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, name_width: usize, query: &'a Query, is_followed: bool) -> Self {
        let is_in_lookup = |request: &RequestReport| matches!(request.stage, Stage::Hop(_)) && request.bucket.is_none();
        let drawn = query.reports().filter(|request| is_in_lookup(request) && has_arrow(request));
        let mut asked: Vec<(PeerId, Option<PeerId>)> = drawn.map(|request| (request.to, request.referrer)).collect();
        if is_followed
            && query.refreshed_bucket().is_none()
            && let Some(lookup) = query.lookup()
        {
            let next = next_peers(scene, query).into_iter().filter(|peer| !lookup.has_response_from(peer));
            asked.extend(next.filter_map(|peer| Some((peer, lookup.peer(&peer)?.referrer))));
        }
        Self { scene, name_width, query, asked }
    }

    /// Returns the wordings for the peers that were asked because of a response, longest first.
    fn list_followed(&self, request: &RequestReport) -> Vec<String> {
        let mut followed: Vec<String> = Vec::new();
        for (peer, _) in self.asked.iter().filter(|(_, referrer)| *referrer == Some(request.to)) {
            let name = fit_name(self.scene, peer, self.name_width);
            // Each lookup of a bootstrap may ask the same peer.
            if !followed.contains(&name) {
                followed.push(name);
            }
        }
        let list = |shown: usize| match followed.len() - shown {
            0 => format!("suggested {}", followed.join(", ")),
            more => format!("suggested {} +{more}", followed[..shown].join(", ")),
        };
        (1..=followed.len()).rev().map(list).collect()
    }

    /// Adds a holder's referrals to its wordings. If both do not fit, the arrow's end still shows that it has the record.
    fn extend(&self, request: &RequestReport, (outcome, wordings): Description) -> Description {
        let followed = self.list_followed(request);
        if followed.is_empty() || request.stage == Stage::Check {
            return (outcome, wordings);
        }
        let both = followed.iter().flat_map(|list| wordings.iter().map(move |words| format!("{words}, {list}")));
        (outcome, both.chain(followed.iter().cloned()).collect())
    }

    /// Describes a response without a record. `closer` is its best referral.
    fn describe(&self, request: &RequestReport, closer: Option<PeerId>) -> Description {
        let followed = self.list_followed(request);
        if !followed.is_empty() {
            return (Outcome::Suggested, followed);
        }

        let Some(closer) = closer else { return describe_empty(request.kind) };
        let name = fit_name(self.scene, &closer, self.name_width);
        let suggested = format!("suggested {name}");
        if self.asked.iter().any(|(peer, _)| *peer == closer) {
            (Outcome::Other, vec![format!("also {suggested}"), format!("also said {name}")])
        } else if self.query.finished.is_none()
            && self.query.store_requests == 0
            && self.query.refreshed_bucket().is_none()
        {
            (Outcome::Other, vec![suggested])
        } else if request.kind == RpcKind::FindNode {
            describe(Outcome::Other, &["had no better lead", "added no lead"])
        } else {
            describe_empty(request.kind)
        }
    }
}

/// A lookup that gave up on a slow peer was held up by it, so that request keeps its arrow.
pub(super) fn has_arrow(request: &RequestReport) -> bool {
    !request.is_cut_off || request.is_slow
}

fn describe_sent(referrals: &Referrals, request: &RequestReport) -> Description {
    let Referrals { scene, query, .. } = *referrals;
    let age = scene.now.since(request.started_at);
    match &request.response {
        Response::Awaited if age <= MAX_WAIT => (Outcome::Awaited, vec![format!("{} s", age.as_secs())]),
        Response::Awaited | Response::Unknown => describe(Outcome::Failed, &["no result"]),
        Response::Unseen => describe(Outcome::Unseen, &["result not seen", "not seen"]),
        Response::NotSent => describe(Outcome::Failed, &["not sent"]),
        Response::Failed(failure) => describe_failure(failure),
        Response::Peers { .. } if request.stage == Stage::Check => describe_empty(request.kind),
        Response::Peers { closer } => referrals.describe(request, *closer),
        Response::Value(value) => {
            let quoted = value.as_ref().map(|value| format!("had “{}”", text::escape(value)));
            referrals.extend(request, (Outcome::Record, quoted.into_iter().chain(["had it".to_owned()]).collect()))
        }
        Response::OtherValue => describe(Outcome::Other, &["had another value", "differed"]),
        Response::Providers { count: 1, is_itself: true } => {
            referrals.extend(request, describe(Outcome::Record, &["provides it"]))
        }
        Response::Providers { count, .. } => referrals.extend(request, describe_providers(*count)),
        Response::Store(result) => describe_store(scene, query, request, result),
    }
}

fn describe_store(scene: &Scene, query: &Query, request: &RequestReport, result: &StoreResult) -> Description {
    // A node's own query ends only once it has checked every acknowledgment that it has reason to doubt.
    let is_trusted = query.finished.is_some() && scene.state.session.program.is_none();
    match result {
        StoreResult::Pending | StoreResult::NotSent => describe(Outcome::Failed, &["not sent"]),
        StoreResult::Failed(failure) => describe_failure(failure),
        _ if query.is_attacker(&request.to) => describe(Outcome::Failed, &["discarded it°"]),
        _ if request.kind == RpcKind::AddProvider => describe(Outcome::Other, &["was told"]),
        StoreResult::Stored => describe(Outcome::Record, &["stored it"]),
        StoreResult::Acknowledged | StoreResult::AcknowledgedLate if is_trusted => {
            describe(Outcome::Record, &["stored it"])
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
    describe(Outcome::Failed, &[&text::escape(&failure.to_string()), failure_word(Some(failure))])
}

/// Describes a response that has neither a record nor a closer peer.
fn describe_empty(kind: RpcKind) -> Description {
    match kind {
        RpcKind::GetValue => describe(Outcome::Other, &["had no copy", "had none"]),
        RpcKind::GetProviders => describe(Outcome::Other, &["returned no provider", "no provider"]),
        _ => describe(Outcome::Other, &["knew none closer", "had no lead"]),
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
            StoreOutcome::Stored | StoreOutcome::Replaced => describe(Outcome::Record, &["stored it"]),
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
