//! What became of a peer in a lookup. A [`Status`] says it in a few words, and its [`Mark`] selects the glyph and the
//! color, which similar statuses share.

use std::borrow::Cow;

use ratatui::style::Style;

use super::format_oddities;
use crate::{
    script::guess::Guess,
    view::{
        Scene,
        theme::Theme,
        widgets::{
            names::{self, Label},
            peer_status::StatusLabel,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Failure, Kind, PeerId},
    state::{
        Lookup, PeerStatus, Query,
        demo::NodeRole,
        queries::lookup::{LookupEnd, LookupPeer, PeerStage},
    },
};

/// The width that is always reserved for the result column. Most results, such as "not queried", fit.
pub(super) const MIN_RESULT_WIDTH: usize = 11;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Mark {
    /// The peer was not queried, or its response did not matter.
    Unused,
    /// The request was still open when enough closer peers had responded.
    NotNeeded,
    Next,
    Waiting,
    /// The lookup ended without the peer, which has sent nothing since.
    Silent,
    /// The lookup ended without the peer, whose response came later.
    TooSlow,
    Responded,
    Provider,
    Holder,
    Sent,
    FormerHolder,
    /// A holder that is gone.
    Lost,
    /// A holder that no longer responds to pings.
    SilentHolder,
    /// A demo node that the lookup should have reached.
    Missed,
    /// An honest peer that was never queried, because the peers that liars returned were closer to the key.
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
            Self::Unused | Self::NotNeeded | Self::CrowdedOut => "·",
            Self::Next => "▸",
            Self::Waiting | Self::TooSlow => "◐",
            Self::Silent | Self::SilentHolder => "∅",
            Self::Responded | Self::FormerHolder => "●",
            Self::Provider => "★",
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

    /// Returns whether the mark relies on knowledge that only a demo network has, such as which nodes are liars.
    pub(super) fn is_demo_only(self) -> bool {
        matches!(self, Self::Missed | Self::CrowdedOut | Self::Liar | Self::Sybil)
    }

    pub(super) fn style(self, theme: &Theme) -> Style {
        match self {
            Self::Unused | Self::NotNeeded => theme.quiet,
            Self::Next | Self::Waiting | Self::Silent | Self::SilentHolder | Self::TooSlow | Self::CrowdedOut => {
                theme.active
            }
            Self::Responded | Self::FormerHolder | Self::Right => theme.good,
            Self::Holder | Self::Sent | Self::Missed => theme.mark,
            Self::OtherValue | Self::Failed | Self::Lost | Self::Liar | Self::Sybil | Self::Wrong => theme.bad,
            Self::Provider => theme.strong,
            Self::Guessed => theme.strong_accent,
        }
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Status {
    pub(crate) mark: Mark,
    /// The text in the result column. A final `°` marks a fact that only a demo network can know.
    pub(super) words: Cow<'static, str>,
    short_words: Option<Cow<'static, str>>,
    /// Whether the node has got its copy since the query.
    pub(super) is_news: bool,
}

impl Status {
    pub(super) fn new(mark: Mark, words: impl Into<Cow<'static, str>>) -> Self {
        Self { mark, words: words.into(), short_words: None, is_news: false }
    }

    fn or_short(self, words: impl Into<Cow<'static, str>>) -> Self {
        Self { short_words: Some(words.into()), ..self }
    }

    /// Returns the status of a node that holds a provider record, such as "points to n0". If there are several
    /// providers, it is "points to a provider", because a lookup cannot tell whose record the node holds.
    pub(super) fn pointing_to(scene: &Scene, only_provider: Option<PeerId>) -> Self {
        let pointee = names::pointee(scene, only_provider);
        let label = only_provider.map(|provider| Label::short_or_you(scene, &provider));
        let short = label.as_ref().map_or("provider", |label| label.word(MIN_RESULT_WIDTH - text::width("→ ")));
        Self::new(Mark::Holder, format!("points to {pointee}")).or_short(format!("→ {short}"))
    }

    pub(super) fn new_holder() -> Self {
        Self { is_news: true, ..Self::new(Mark::Holder, "has it now") }
    }

    pub(super) fn former_holder() -> Self {
        Self::new(Mark::FormerHolder, "had it")
    }

    /// Returns the status of a holder whose copy is out of reach, in the word that the Peers pane has for it.
    pub(super) fn for_gone_holder(scene: &Scene, id: &PeerId) -> Self {
        match scene.state.peers.get(id) {
            Some(peer) if peer.has_left() || peer.status == PeerStatus::Unreachable => {
                Self::new(Mark::Lost, StatusLabel::for_peer(scene, id).word)
            }
            _ => Self::new(Mark::SilentHolder, "silent"),
        }
    }

    pub(super) fn naming_no_provider(mark: Mark) -> Self {
        Self::new(mark, "named no provider").or_short("no provider")
    }

    /// Returns the words for a narrow column.
    pub(super) fn short_words(&self) -> &str {
        self.short_words.as_ref().unwrap_or(&self.words)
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
            // A response or failure that came after the lookup ended is handled below, like a request that is still
            // open, because the lookup never saw it.
            _ if lookup.is_silent(peer, scene.now) => Self::new(Mark::Failed, "timed out"),
            _ if scene.state.slow_peers(lookup).contains(&peer.id) => Self::for_left_behind(scene, peer),
            _ if lookup.left_behind.contains(&peer.id) => Self::new(Mark::Failed, "left"),
            _ if !is_over && waited > 0 => Self::new(Mark::Waiting, format!("waiting {waited} s")),
            PeerStage::Dialing if !is_over => Self::new(Mark::Waiting, "connecting"),
            _ if !is_over => Self::new(Mark::Waiting, "waiting"),
            _ if matches!(lookup.end_reason, None | Some(LookupEnd::ClosestResponded)) => {
                Self::new(Mark::NotNeeded, "not needed")
            }
            _ => Self::new(Mark::Unused, "abandoned"),
        }
    }

    /// Returns the status of a peer that the lookup did not wait for. The status is "silent" for as long as the peer
    /// is. It then becomes "too slow" if the awaited response or connection came late,
    /// and "no response" otherwise.
    fn for_left_behind(scene: &Scene, peer: &LookupPeer) -> Self {
        let known = scene.state.peers.get(&peer.id);
        let was_heard = known.is_some_and(|known| known.last_seen > peer.requested_at && !known.is_silent());
        let has_connected_late = peer.was_only_dialed() && was_heard;
        if peer.has_responded_late() || has_connected_late {
            Self::new(Mark::TooSlow, "too slow")
        } else if known.is_some_and(|known| !known.is_silent()) {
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
            // This node is a provider, and a peer may omit the requester from the providers that it returns. An empty
            // response therefore only shows that the peer knows no other provider.
            (None, Kind::Providers) if is_empty && query.providers.contains(&scene.state.session.peer) => {
                Self::new(Mark::Responded, "named no other").or_short("no other")
            }
            (None, Kind::Providers) if is_empty => Self::naming_no_provider(Mark::Responded),
            (None, _) => Self::new(Mark::Responded, "responded"),
        }
    }

    fn for_failure(scene: &Scene, peer: &LookupPeer) -> Self {
        if peer.is_client() {
            let words = match scene.state.peers.get(&peer.id) {
                Some(known) if known.is_foreign_server => "other DHT",
                Some(known) if known.is_server == Some(false) || scene.knows_all_nodes() => "client",
                // Without the identify protocol, a client looks the same as a server of another DHT.
                _ => "client or other DHT",
            };
            return Self::new(Mark::Unused, words);
        }
        Self::new(Mark::Failed, failure_word(peer.failure.as_ref()))
    }

    /// Returns the status of a choice in a guess: "your guess" while the user is choosing, and then "right", "wrong" or
    /// "missed". Returns `None` for a peer that the user neither picked nor missed.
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

/// Returns why a request failed, in a word or two.
pub(crate) fn failure_word(failure: Option<&Failure>) -> &'static str {
    match failure {
        Some(Failure::TimedOut) => "timed out",
        Some(failure) if *failure == Failure::Refused || failure.is_confinement() => "refused",
        Some(Failure::Unreachable) => "unreachable",
        Some(Failure::NoListener) => "not running",
        Some(Failure::NoAddress) => "no address",
        _ => "failed",
    }
}

/// Returns `Mark::Sybil` or `Mark::Liar` if the peer is a demo node with that role. Uses the roles that were recorded
/// when the query ended, or the current roles if there is no such record.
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
