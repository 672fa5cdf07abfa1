//! What became of a peer in a lookup: a few words, and a glyph that groups them.

use std::{borrow::Cow, collections::HashMap};

use ratatui::style::Style;

use super::format_oddities;
use crate::{
    script::guess::Guess,
    view::{
        Scene,
        theme::Theme,
        widgets::{names, query_status::quote_value},
    },
};
use kadscope_engine::{
    dht::{Failure, Kind, PeerId},
    event::{RecordKind, StoreCheck},
    state::{
        FoundValue, Lookup, PeerStatus, Query,
        demo::NodeRole,
        queries::lookup::{LookupEnd, LookupPeer, PeerStage, StoreStatus},
        records::{
            RecordIdentity,
            holders::{Holding, Subject},
        },
    },
};

const MAX_VALUE_WIDTH: usize = 18;
pub(super) const NOT_NEEDED: &str = "not needed";
const KNOWS_PROVIDER: &str = "knows a provider";
const RETURNED_NONE: &str = "returned none";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mark {
    /// The peer was not queried, or its response did not matter.
    Unused,
    Next,
    Waiting,
    /// The lookup ended without the peer, which has sent nothing since.
    Silent,
    /// The lookup ended without the peer, whose response came later.
    TooSlow,
    Responded,
    Holder,
    Sent,
    FormerHolder,
    /// A holder that is gone.
    Lost,
    /// A demo node that the lookup should have reached.
    Missed,
    /// An honest referral that lost to those of liars.
    CrowdedOut,
    OtherValue,
    Failed,
    Liar,
    Sybil,
    Guessed,
    Right,
    Wrong,
}

impl Mark {
    pub(super) fn glyph(self) -> &'static str {
        match self {
            Self::Unused | Self::CrowdedOut => "·",
            Self::Next => "▸",
            Self::Waiting | Self::TooSlow => "◐",
            Self::Silent => "∅",
            Self::Responded | Self::FormerHolder => "●",
            Self::Holder => "■",
            Self::Sent => "▣",
            Self::Missed => "▨",
            Self::OtherValue => "≠",
            Self::Failed | Self::Lost => "×",
            Self::Liar => "△",
            Self::Sybil => "▲",
            Self::Guessed => "?",
            Self::Right => "✓",
            Self::Wrong => "✗",
        }
    }

    /// Returns whether only a demo network can know this.
    pub(super) fn is_demo_only(self) -> bool {
        matches!(self, Self::Missed | Self::CrowdedOut | Self::Liar | Self::Sybil)
    }

    pub(super) fn style(self, theme: &Theme) -> Style {
        match self {
            Self::Unused => theme.quiet,
            Self::Next | Self::Waiting | Self::Silent | Self::TooSlow | Self::CrowdedOut => theme.active,
            Self::Responded | Self::FormerHolder | Self::Right => theme.good,
            Self::Holder | Self::Sent | Self::Missed => theme.mark,
            Self::OtherValue | Self::Failed | Self::Lost | Self::Liar | Self::Sybil | Self::Wrong => theme.bad,
            Self::Guessed => theme.strong_accent,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Status {
    pub(crate) mark: Mark,
    /// A final `°` marks what only a demo network can know.
    pub(super) words: Cow<'static, str>,
}

impl Status {
    pub(super) fn new(mark: Mark, words: impl Into<Cow<'static, str>>) -> Self {
        Self { mark, words: words.into() }
    }

    /// Returns the words for a narrow column.
    pub(super) fn short_words(&self) -> &str {
        match &*self.words {
            KNOWS_PROVIDER => "knows one",
            RETURNED_NONE => "named none",
            words => words,
        }
    }

    /// Returns the state of the lookup's request to a peer.
    pub(crate) fn for_request(scene: &Scene, query: &Query, lookup: &Lookup, peer: &LookupPeer) -> Self {
        let waited = peer.requested_at.map_or(0, |start| scene.now.since(start).as_secs());
        let is_over = lookup.ended.is_some() || query.store_requests > 0;
        match peer.stage {
            PeerStage::Discovered if is_over => Self::new(Mark::Unused, "not queried"),
            PeerStage::Discovered => Self::new(Mark::Unused, "candidate"),
            PeerStage::Responded => Self::for_response(scene, query, peer),
            PeerStage::Failed if !peer.is_late => Self::for_failure(scene, peer),
            // What happens after the end of the lookup does not change what the lookup saw.
            _ if lookup.is_silent(peer, scene.now) => Self::new(Mark::Failed, "timed out"),
            _ if scene.state.slow_peers(lookup).contains(&peer.id) => Self::for_left_behind(scene, peer),
            _ if lookup.left_behind.contains(&peer.id) => Self::new(Mark::Failed, "left"),
            _ if !is_over && waited > 0 => Self::new(Mark::Waiting, format!("waiting {waited} s")),
            PeerStage::Dialing if !is_over => Self::new(Mark::Waiting, "connecting"),
            _ if !is_over => Self::new(Mark::Waiting, "waiting"),
            _ if matches!(lookup.end_reason, None | Some(LookupEnd::ClosestResponded)) => {
                Self::new(Mark::Unused, NOT_NEEDED)
            }
            _ => Self::new(Mark::Unused, "abandoned"),
        }
    }

    /// Returns the status of a peer that the lookup did not wait for. It is silent only until it is heard from or lost.
    fn for_left_behind(scene: &Scene, peer: &LookupPeer) -> Self {
        let known = scene.state.peers.get(&peer.id);
        let is_lost = known.is_some_and(|known| known.status == PeerStatus::Unreachable);
        let was_heard = known.is_some_and(|known| known.last_seen > peer.requested_at && !known.is_silent());
        let has_connected_late = peer.was_only_dialed() && was_heard;
        if peer.has_responded_late() || has_connected_late {
            Self::new(Mark::TooSlow, "too slow")
        } else if is_lost || was_heard {
            Self::new(Mark::Failed, "no response")
        } else {
            Self::new(Mark::Silent, "silent")
        }
    }

    fn for_response(scene: &Scene, query: &Query, peer: &LookupPeer) -> Self {
        let is_empty = !peer.has_record && !scene.hides.holders;
        match (attacker(scene, query, &peer.id), query.kind) {
            (Some(Mark::Sybil), _) => Self::new(Mark::Sybil, "sybil°"),
            (Some(mark), _) => Self::new(mark, "liar°"),
            (None, Kind::Get) if is_empty => Self::new(Mark::Responded, "no value"),
            (None, Kind::Providers) if is_empty => Self::new(Mark::Responded, RETURNED_NONE),
            (None, _) => Self::new(Mark::Responded, "responded"),
        }
    }

    fn for_failure(scene: &Scene, peer: &LookupPeer) -> Self {
        if peer.is_client() {
            let words = match scene.state.peers.get(&peer.id) {
                Some(known) if known.is_foreign_server => "other DHT",
                Some(known) if known.is_server == Some(false) || scene.demo.exists() => "client",
                // Only identify tells the two apart.
                _ => "client or other DHT",
            };
            return Self::new(Mark::Unused, words);
        }
        let words = match peer.failure {
            Some(Failure::TimedOut) => "timed out",
            Some(Failure::Refused) => "refused",
            Some(Failure::Unreachable) => "unreachable",
            Some(Failure::NoListener) => "not running",
            Some(Failure::NoAddress) => "no address",
            _ => "failed",
        };
        Self::new(Mark::Failed, words)
    }

    /// Returns what a guess says about one of its choices, if anything.
    pub(super) fn for_choice(guess: &Guess, peer: &PeerId) -> Option<Self> {
        Some(match (guess.marked.contains(peer), guess.is_incomplete()) {
            (true, true) => Self::new(Mark::Guessed, "your guess"),
            (true, false) if guess.is_correct(peer) => Self::new(Mark::Right, "right"),
            (true, false) => Self::new(Mark::Wrong, "wrong"),
            (false, false) if guess.has_missed(peer) => Self::new(Mark::Next, "missed"),
            (false, _) => return None,
        })
    }
}

/// Returns the mark of a demo node that is a sybil or a liar now, or was one when the query ended.
pub(super) fn attacker(scene: &Scene, query: &Query, peer: &PeerId) -> Option<Mark> {
    let role = match &query.truth {
        Some(truth) if truth.lying.as_ref()?.sybils.contains(peer) => NodeRole::Sybil,
        Some(truth) if truth.lying.as_ref()?.liars.contains(peer) => NodeRole::Liar,
        Some(_) => NodeRole::Honest,
        None => scene.demo.nodes[scene.demo.index_of(peer)?].role,
    };
    match role {
        NodeRole::Sybil => Some(Mark::Sybil),
        NodeRole::Liar => Some(Mark::Liar),
        NodeRole::Honest | NodeRole::Unreachable => None,
    }
}

/// Returns the status of each node that has the record or was sent it, including this node.
pub(crate) fn record_statuses(scene: &Scene, query: &Query, lookup: &Lookup) -> HashMap<PeerId, Status> {
    let mut statuses = HashMap::new();
    if scene.hides.holders {
        return statuses;
    }

    let local_peer = scene.state.session.peer;
    let best_value = query.best_value().map(|(value, _)| value);
    for FoundValue { value, holders } in &query.values {
        let mark = if Some(&value[..]) == best_value { Mark::Holder } else { Mark::OtherValue };
        let status = Status::new(mark, format!("has {}", quote_value(query, value, MAX_VALUE_WIDTH)));
        statuses.extend(holders.iter().map(|holder| (holder.unwrap_or(local_peer), status.clone())));
    }
    for peer in lookup.peers.values() {
        statuses.extend(store_status(query, peer).map(|status| (peer.id, status)));
    }
    let best_copy = query.copies.as_ref().and_then(|copies| copies.best_value(&query.key, query.wall_clock_start));
    for copy in query.copies.iter().flat_map(|copies| &copies.closest).filter(|copy| copy.failure.is_none()) {
        let (mark, words) = match (copy.value.as_deref(), best_copy) {
            (Some(value), Some(best)) if value != best => (Mark::OtherValue, "other value"),
            _ if copy.has_record && query.kind == Kind::ProviderCopies => (Mark::Holder, KNOWS_PROVIDER),
            _ if copy.has_record => (Mark::Holder, "has a copy"),
            _ if query.kind == Kind::ProviderCopies => (Mark::Responded, RETURNED_NONE),
            _ => (Mark::Responded, "no copy"),
        };
        statuses.insert(copy.peer, Status::new(mark, words));
    }
    let has_own_copy = query.copies.as_ref().is_some_and(|copies| copies.is_stored_locally)
        || (query.store_requests > 0 || query.deferral.is_some()) && scene.state.holds_own_copy(query);
    if has_own_copy {
        statuses.insert(local_peer, Status::new(Mark::Holder, "own copy"));
    } else if query.providers.iter().any(|provider| held_provider_record(scene, query, *provider)) {
        statuses.insert(local_peer, Status::new(Mark::Holder, KNOWS_PROVIDER));
    }

    // The query may have ended long ago, and only a node that still holds the record keeps its mark.
    let holders = scene.holders(Subject::new(RecordKind::for_query(query.kind), &query.key));
    let is_replaced = best_value.zip(scene.state.records.find_value(&query.key)).is_some_and(|(found, own)| {
        query.finished.is_some() && own.changed_at > query.finished && own.value.as_deref() != Some(found)
    });
    let is_real_announcement = query.kind.is_provide() && !scene.demo.exists();
    for (peer, status) in statuses.iter_mut().filter(|(_, status)| status.mark == Mark::Holder) {
        if query.kind.stores()
            && let Some(mark) = attacker(scene, query, peer)
        {
            *status = Status::new(mark, "discarded°");
        } else if scene.has_stopped_since(peer, query) {
            *status = Status::new(Mark::Lost, "now stopped");
        } else if is_replaced {
            *status = Status::new(Mark::FormerHolder, "had it");
        } else if query.kind.is_provide() && scene.state.ignores_announcement(query, peer) {
            *status = Status::new(Mark::Responded, "ignores it");
        } else if *peer != local_peer && (query.finished.is_some() || query.kind.is_provide()) {
            *status = match holders.get(peer) {
                Holding::Copy if is_real_announcement => Status::new(Mark::Holder, KNOWS_PROVIDER),
                Holding::Nothing if is_real_announcement => Status::new(Mark::FormerHolder, RETURNED_NONE),
                Holding::Copy => continue,
                Holding::Gone => Status::new(Mark::Lost, "now gone"),
                Holding::OtherValue => Status::new(Mark::FormerHolder, "outdated"),
                Holding::Expired(_) => Status::new(Mark::FormerHolder, "expired"),
                _ if query.kind.is_provide() => Status::new(Mark::Sent, "sent"),
                Holding::Sent | Holding::Nothing | Holding::Unchecked => Status::new(Mark::FormerHolder, "had it"),
            };
        }
    }
    statuses
}

fn held_provider_record(scene: &Scene, query: &Query, provider: PeerId) -> bool {
    let record = scene.state.records.find(&RecordIdentity::new(query.key.clone(), Some(provider)));
    record.is_some_and(|record| record.first_arrived_at <= Some(query.started))
}

fn store_status(query: &Query, peer: &LookupPeer) -> Option<Status> {
    // Asking a peer what it holds is more reliable than its acknowledgment.
    let check = query.store_checks.as_ref().and_then(|checks| checks.get(&peer.id));
    let may_have_arrived = matches!(peer.failure, Some(Failure::TimedOut | Failure::Closed | Failure::ClosedThere));
    let (mark, words) = match (check, peer.store_status) {
        (Some(StoreCheck::Same), _) => (Mark::Holder, "stored it"),
        (Some(StoreCheck::Different), _) => (Mark::OtherValue, "other value"),
        (None | Some(StoreCheck::Unknown), Some(StoreStatus::Failed)) if may_have_arrived => {
            (Mark::Unused, "unconfirmed")
        }
        (Some(StoreCheck::Missing), _) | (_, Some(StoreStatus::Failed | StoreStatus::NotSent)) => {
            (Mark::Failed, "not stored")
        }
        (_, Some(StoreStatus::Done)) if query.kind.is_provide() => (Mark::Holder, "sent"),
        (_, Some(StoreStatus::Done)) if query.unchecked.contains(&peer.id) => (Mark::Responded, "unchecked"),
        (_, Some(StoreStatus::Done)) => (Mark::Holder, "stored it"),
        (_, Some(StoreStatus::Pending)) if query.finished.is_some() => (Mark::Unused, "unconfirmed"),
        (_, Some(StoreStatus::Pending)) => (Mark::Waiting, "storing"),
        (_, None) if query.kind == Kind::Providers && peer.has_record && !peer.is_late => {
            (Mark::Holder, KNOWS_PROVIDER)
        }
        (_, None) => return None,
    };
    Some(Status::new(mark, words))
}

/// Returns what went wrong with a peer, if anything did.
pub(crate) fn describe_problem(scene: &Scene, query: &Query, peer: &LookupPeer) -> Option<String> {
    if let Some(rule) = scene.state.visible_violations(query).iter().find(|rule| rule.peer() == Some(peer.id)) {
        return Some(rule.describe(|peer| names::short(scene, peer)));
    }
    match &peer.failure {
        Some(failure) if peer.is_late => Some(format!("later: {failure}")),
        Some(failure) => Some(failure.to_string()),
        None if peer.anomalies.is_empty() => None,
        None => Some(format_oddities(&peer.anomalies)),
    }
}
