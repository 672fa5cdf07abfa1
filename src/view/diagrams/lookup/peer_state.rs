//! The state of a peer in a lookup. Each state has the same glyph, word and color in the diagram and in the timeline.

use std::collections::BTreeSet;

use ratatui::{style::Style, text::Span};

use crate::view::{Scene, theme::Theme, widgets::frame::Legend};
use kadscope_engine::{
    dht::PeerId,
    state::{
        Lookup, Query,
        demo::NodeRole,
        queries::lookup::{LookupEnd, LookupPeer, PeerStage},
    },
};

/// The order of the variants is that of the legend.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum PeerState {
    ThisNode,
    Responded,
    /// A demo node that responded, but was started to hide a key.
    Sybil,
    /// A demo node that responded, but lies about all keys.
    Liar,
    Connecting,
    Waiting,
    /// The request is taking much longer than usual, or was when the lookup ended.
    Slow,
    /// The next step queries this peer.
    Next,
    Failed,
    /// The lookup broke a rule by querying this peer.
    BreaksRule,
    /// The lookup broke a rule by never querying this peer.
    Skipped,
    /// A demo node that held the value and has stopped since.
    Stopped,
    /// The peer holds the value, or a provider record.
    Holder,
    /// The peer holds a different value than most.
    OtherValue,
    /// The peer was sent the value and has not acknowledged it yet.
    Storing,
    /// The peer has been silent for so long that the lookup went on without it.
    Silent,
    /// The lookup ended before the peer responded, because enough closer peers had.
    NotNeeded,
    /// The lookup ended for another reason before the peer responded.
    Abandoned,
    /// The peer responded after the lookup had ended.
    Late,
    /// The peer is a DHT client, so it does not respond to requests.
    Client,
    /// The peer serves a DHT with a different protocol name.
    OtherDht,
    NotQueried,
    /// One of the peers offered for a guess.
    Choice,
    Guessed,
    GuessedRight,
    GuessedWrong,
    /// The step queried this peer, but the guess left it out.
    Missed,
}

impl PeerState {
    pub(super) fn new(scene: &Scene, query: &Query, lookup: &Lookup, hop: &LookupPeer) -> Self {
        if scene.state.visible_violations(query).iter().any(|rule| rule.peer() == Some(hop.id)) {
            return Self::BreaksRule;
        }
        let serves_other_dht = || scene.state.peers.get(&hop.id).is_some_and(|peer| peer.is_foreign_server);
        match hop.stage {
            PeerStage::Discovered if Self::is_skipped(scene, query, hop) => Self::Skipped,
            PeerStage::Discovered => Self::NotQueried,
            PeerStage::Responded => Self::for_attacker(scene, query, &hop.id).unwrap_or(Self::Responded),
            PeerStage::Failed if !hop.is_late && hop.is_client() && serves_other_dht() => Self::OtherDht,
            PeerStage::Failed if !hop.is_late && hop.is_client() => Self::Client,
            PeerStage::Failed if !hop.is_late => Self::Failed,
            PeerStage::Dialing | PeerStage::Requested if hop.is_late => Self::Late,
            // A failure after the end of the lookup does not change what the lookup saw.
            _ if lookup.is_silent(hop, scene.now) => Self::Silent,
            _ if hop.slow_at.is_some() => Self::Slow,
            _ if lookup.end_reason == Some(LookupEnd::ClosestResponded) => Self::NotNeeded,
            _ if lookup.ended.is_some() => Self::Abandoned,
            PeerStage::Failed => Self::Abandoned,
            PeerStage::Dialing => Self::Connecting,
            PeerStage::Requested => Self::Waiting,
        }
    }

    /// Returns whether the rules required a request to a peer that was never queried.
    pub(super) fn is_skipped(scene: &Scene, query: &Query, hop: &LookupPeer) -> bool {
        let violations = scene.state.visible_violations(query);
        hop.stage == PeerStage::Discovered && violations.iter().any(|rule| rule.expected_peers().contains(&hop.id))
    }

    /// Returns `Sybil` or `Liar` for a demo node that is one now, or was one when the query ended.
    pub(super) fn for_attacker(scene: &Scene, query: &Query, peer: &PeerId) -> Option<Self> {
        let role = match &query.truth {
            Some(truth) if truth.lying.as_ref()?.sybils.contains(peer) => NodeRole::Sybil,
            Some(truth) if truth.lying.as_ref()?.liars.contains(peer) => NodeRole::Liar,
            Some(_) => NodeRole::Honest,
            None => scene.demo.nodes[scene.demo.index_of(peer)?].role,
        };
        match role {
            NodeRole::Sybil => Some(Self::Sybil),
            NodeRole::Liar => Some(Self::Liar),
            NodeRole::Honest | NodeRole::Unreachable => None,
        }
    }

    /// Returns the state's glyph. States share one only if the legend joins them, or if they never occur together.
    pub(super) fn glyph(self) -> &'static str {
        match self {
            Self::ThisNode => "@",
            Self::Responded => "●",
            Self::Sybil => "▲",
            Self::Liar => "△",
            Self::Connecting | Self::Waiting => "◐",
            Self::Silent => "∅",
            Self::NotNeeded | Self::Abandoned => "◦",
            Self::Slow => "◇",
            Self::Next | Self::Missed => "▸",
            Self::Failed => "×",
            Self::Stopped => "†",
            Self::BreaksRule => "!",
            Self::Holder => "■",
            Self::OtherValue => "≠",
            Self::Storing => "□",
            Self::Late => "◉",
            Self::Client | Self::OtherDht => "◌",
            Self::NotQueried | Self::Choice => "·",
            Self::Guessed => "?",
            Self::GuessedRight => "✓",
            Self::GuessedWrong | Self::Skipped => "✗",
        }
    }

    pub(super) fn label(self) -> &'static str {
        match self {
            Self::ThisNode => "this node",
            Self::Responded => "responded",
            Self::Sybil => "sybil",
            Self::Liar => "liar",
            Self::Connecting => "connecting",
            Self::Waiting => "waiting",
            Self::Slow => "slow",
            Self::Next => "next",
            Self::Failed => "failed",
            Self::BreaksRule => "breaks a rule",
            Self::Skipped => "skipped",
            Self::Stopped => "stopped",
            Self::Holder => "has it",
            Self::OtherValue => "different value",
            Self::Storing => "not acknowledged",
            Self::Silent => "silent",
            Self::NotNeeded => "not needed",
            Self::Abandoned => "abandoned",
            Self::Late => "late",
            Self::Client => "client",
            Self::OtherDht => "other DHT",
            Self::NotQueried => "not queried",
            Self::Choice => "candidate",
            Self::Guessed => "your guess",
            Self::GuessedRight => "right",
            Self::GuessedWrong => "wrong",
            Self::Missed => "missed",
        }
    }

    pub(super) fn style(self, theme: &Theme) -> Style {
        match self {
            Self::ThisNode | Self::Guessed => theme.strong_accent,
            Self::Responded | Self::GuessedRight => theme.good,
            Self::Connecting | Self::Waiting | Self::Slow | Self::Next | Self::Storing | Self::Missed => theme.active,
            Self::Holder => theme.mark,
            Self::Sybil
            | Self::Liar
            | Self::Failed
            | Self::BreaksRule
            | Self::Skipped
            | Self::Stopped
            | Self::OtherValue
            | Self::Silent
            | Self::GuessedWrong => theme.bad,
            Self::NotNeeded | Self::Abandoned | Self::Late | Self::Client | Self::OtherDht | Self::NotQueried => {
                theme.quiet
            }
            Self::Choice => Style::new(),
        }
    }

    /// Explains each glyph of `states` once. `holder_label` says what the holders have in common.
    pub(super) fn legend(states: impl Iterator<Item = Self>, holder_label: &'static str, theme: &Theme) -> Legend {
        let states: BTreeSet<Self> = states.collect();
        let mut legend = Legend::default();
        for state in &states {
            let label = match state {
                Self::ThisNode => continue,
                Self::Connecting => Self::Waiting.label(),
                Self::Client if states.contains(&Self::OtherDht) => "client or other DHT",
                Self::Holder => holder_label,
                _ => state.label(),
            };
            legend.push(state.glyph(), state.style(theme), label);
        }
        legend
    }

    pub(super) fn glyph_span(self, theme: &Theme) -> Span<'static> {
        Span::styled(self.glyph(), self.style(theme))
    }
}
