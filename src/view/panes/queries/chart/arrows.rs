//! Describes each request as an arrow, with its response in words.

use std::{collections::HashSet, time::Duration};

use crate::{
    ui::lists::requests::MAX_WAIT,
    view::{
        Scene,
        diagrams::{
            lookup::{failure_word, referral_path},
            map::Leaves,
        },
        widgets::{query_status::next_peers, text},
    },
};
use kadscope_engine::{
    dht::{Direction, Failure, Kind, PeerId, Reply, RpcKind},
    event::{RecordKind, StoreOutcome},
    format::pluralize,
    state::{
        Query,
        log::{Entry, Received, Request, Response, Stage},
    },
};

pub(super) struct Arrow {
    pub(super) from: PeerId,
    pub(super) to: PeerId,
    pub(super) message: Message,
    /// The part of its query that the request belongs to.
    pub(super) stage: Option<Stage>,
    /// The peer that first suggested the recipient.
    pub(super) referrer: Option<PeerId>,
    pub(super) outcome: Outcome,
    /// The rest of a sentence about the recipient, longest first.
    pub(super) wordings: Vec<String>,
    pub(super) time: Option<Duration>,
    pub(super) is_slow: bool,
    pub(super) importance: Importance,
}

#[derive(Clone, Copy, PartialEq, Eq)]
pub(super) enum Message {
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
    /// The recipient has returned this peer, which is closer to the key.
    Suggested(PeerId),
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
    fn new(from: PeerId, to: PeerId, message: Message, (outcome, wordings): Description) -> Self {
        let importance = Importance::Result;
        Self {
            from,
            to,
            message,
            stage: None,
            referrer: None,
            outcome,
            wordings,
            time: None,
            is_slow: false,
            importance,
        }
    }

    pub(super) fn for_handover(node: PeerId, peer: PeerId, direction: Direction, count: usize) -> Self {
        let (from, to) = if direction == Direction::Out { (node, peer) } else { (peer, node) };
        let words = if count == 1 { "got it" } else { "got them" };
        Self::new(from, to, Message::Values(count), describe(Outcome::Record, &[words]))
    }

    pub(super) fn for_received(node: PeerId, request: &Received) -> Self {
        Self::new(request.from, node, Message::Request(request.kind), describe_received(request))
    }

    pub(super) fn for_sent(scene: &Scene, leaves: &Leaves, query: &Query, entry: &Entry, request: &Request) -> Self {
        let description = describe_sent(scene, leaves, query, entry, request);
        let is_slow = request.is_slow || request.response == Response::Failed(Failure::TimedOut);
        let is_plain = matches!(description.0, Outcome::Suggested(_) | Outcome::Other) && !is_slow;
        let is_lookup = matches!(request.stage, Stage::Hop(_));
        Self {
            stage: Some(request.stage),
            referrer: if is_lookup { request.referrer } else { None },
            time: request.time,
            is_slow,
            importance: if is_plain && is_lookup { Importance::DeadEnd } else { Importance::Result },
            ..Self::new(entry.node, request.to, Message::Request(request.kind), description)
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
            let arrow = Self::new(scene.state.session.peer, peer, Message::Request(kind), description);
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

fn describe_sent(scene: &Scene, leaves: &Leaves, query: &Query, entry: &Entry, request: &Request) -> Description {
    let age = scene.now.since(entry.at);
    match &request.response {
        Response::Awaited if age <= MAX_WAIT => (Outcome::Awaited, vec![format!("{} s", age.as_secs())]),
        Response::Awaited | Response::Unknown => describe(Outcome::Failed, &["no result"]),
        Response::NotSent => describe(Outcome::Failed, &["not sent"]),
        Response::Failed(failure) => describe_failure(failure),
        Response::Peers { closer: Some(peer), .. } if request.stage != Stage::Check => {
            let name = leaves.name(peer);
            (Outcome::Suggested(*peer), vec![format!("suggested {name}"), format!("→ {name}")])
        }
        Response::Peers { .. } => describe_empty(request.kind),
        Response::Value(value) => {
            let quoted = value.as_ref().map(|value| format!("had “{}”", text::escape(value)));
            (Outcome::Record, quoted.into_iter().chain(["had it".to_owned()]).collect())
        }
        Response::Providers { count: 1, is_itself: true } => describe(Outcome::Record, &["provides it"]),
        Response::Providers { count, .. } => describe_providers(*count),
        Response::Announced => describe(Outcome::Other, &["was told"]),
        Response::Acknowledged => describe(Outcome::Other, &["acknowledged it", "acknowledged", "replied"]),
        Response::Stored => describe(Outcome::Record, &["stored it"]),
        Response::KeptOther if request.stage == Stage::Check => {
            describe(Outcome::Other, &["had another value", "differed"])
        }
        Response::KeptOther => describe(Outcome::Other, &["kept another value", "kept another"]),
        Response::Discarded if query.is_attacker(&request.to) => describe(Outcome::Failed, &["discarded it°"]),
        Response::Discarded => describe(Outcome::Failed, &["did not keep it", "not kept"]),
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
