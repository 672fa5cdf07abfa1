//! The state of a peer in a lookup: one glyph, word and style each, the same in the picture and in the list.

use ratatui::style::Style;

use crate::view::{Scene, theme::Theme};
use kadscope_engine::{
    dht::PeerId,
    state::{
        Lookup, Query,
        demo::Role,
        lookup::{Hop, HopEnd, Stage},
    },
};

#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum HopMark {
    /// This node.
    Me,
    Answered,
    /// A demo node that answered, and lied: one that hides a key, or one that lies about all keys.
    Sybil,
    Liar,
    Dialing,
    Asked,
    /// Asked so long ago that the lookup continues without it.
    Silent,
    /// The lookup ended before it answered, because closer peers had.
    NotNeeded,
    /// The lookup ended before it answered, for another reason.
    NotAwaited,
    /// It answered after the lookup had ended.
    Late,
    /// It is a DHT client, and answers no requests.
    Client,
    /// It serves a DHT with another protocol name.
    Stranger,
    /// Known, but not asked.
    Heard,
    /// The next step asks it.
    Next,
    Failed,
    /// The lookup broke a rule when it asked this peer.
    BreaksRule,
    /// A demo node that had the value, and has stopped.
    Gone,
    /// It has the value, or was told who provides the key, or returned a provider.
    Holder,
    /// It has another value than most.
    OtherHolder,
    /// It was sent the value, and has not acknowledged it.
    Storing,
    /// The user can mark it as one that the next step asks.
    Choice,
    /// The user expects that the next step asks it; then whether that was right.
    Guessed,
    Right,
    Wrong,
    /// The step asked it, but the guess lacks it.
    Missed,
}

impl HopMark {
    /// Returns the state of a peer. `is_next` tells whether the next step asks it.
    pub(super) fn of(scene: &Scene, query: &Query, lookup: &Lookup, hop: &Hop, is_next: bool) -> Self {
        let now = scene.now;
        match hop.stage {
            Stage::Heard if is_next => Self::Next,
            Stage::Heard => Self::Heard,
            Stage::Answered => Self::of_liar(scene, query, &hop.peer).unwrap_or(Self::Answered),
            Stage::Failed if hop.is_client() && scene.state.peers.get(&hop.peer).is_some_and(|peer| peer.stranger) => {
                Self::Stranger
            }
            Stage::Failed if hop.is_client() => Self::Client,
            Stage::Failed => Self::Failed,
            Stage::Dialing | Stage::Asked if hop.late => Self::Late,
            Stage::Dialing | Stage::Asked if !hop.is_waiting(lookup.ended.unwrap_or(now)) => Self::Silent,
            Stage::Dialing | Stage::Asked if lookup.end == Some(HopEnd::ClosestAnswered) => Self::NotNeeded,
            Stage::Dialing | Stage::Asked if lookup.ended.is_some() => Self::NotAwaited,
            Stage::Dialing => Self::Dialing,
            Stage::Asked => Self::Asked,
        }
    }

    /// Returns the mark of a demo node that lies, or that lied to a query which has ended.
    pub(super) fn of_liar(scene: &Scene, query: &Query, peer: &PeerId) -> Option<Self> {
        if let Some(truth) = &query.truth {
            let lying = truth.lying.as_ref()?;
            let sybil = lying.sybils.contains(peer).then_some(Self::Sybil);
            return sybil.or(lying.liars.contains(peer).then_some(Self::Liar));
        }
        match scene.demo.nodes[scene.demo.number(peer)?].role {
            Role::Sybil => Some(Self::Sybil),
            Role::Liar => Some(Self::Liar),
            Role::Honest | Role::Unreachable => None,
        }
    }

    pub(super) fn glyph(self) -> &'static str {
        self.shown().0
    }

    pub(super) fn word(self) -> &'static str {
        self.shown().1
    }

    pub(super) fn style(self, theme: &Theme) -> Style {
        (self.shown().2)(theme)
    }

    fn shown(self) -> (&'static str, &'static str, fn(&Theme) -> Style) {
        match self {
            Self::Me => ("@", "this node", |theme| theme.strong),
            Self::Answered => ("●", "answered", |theme| theme.good),
            Self::Sybil => ("▲", "sybil", |theme| theme.bad),
            Self::Liar => ("▲", "liar", |theme| theme.bad),
            Self::Dialing => ("○", "dialing", |theme| theme.mark),
            Self::Asked => ("○", "asked", |theme| theme.mark),
            Self::Silent => ("○", "no answer", |theme| theme.mark),
            Self::NotNeeded => ("○", "not needed", |theme| theme.mark),
            Self::NotAwaited => ("○", "abandoned", |theme| theme.mark),
            Self::Late => ("~", "late", |theme| theme.mark),
            Self::Client => ("◌", "client", |theme| theme.quiet),
            Self::Stranger => ("◌", "other DHT", |theme| theme.quiet),
            Self::Heard => ("·", "known", |theme| theme.quiet),
            Self::Next => ("▸", "next", |theme| theme.strong),
            Self::Failed => ("×", "failed", |theme| theme.bad),
            Self::BreaksRule => ("!", "against the rules", |theme| theme.bad),
            Self::Gone => ("×", "stopped", |theme| theme.bad),
            Self::Holder => ("■", "has it", |theme| theme.mark),
            Self::OtherHolder => ("□", "has another value", |theme| theme.bad),
            Self::Storing => ("□", "not acknowledged", |theme| theme.mark),
            Self::Choice => ("·", "to choose from", |_| Style::new()),
            Self::Guessed => ("?", "your guess", |theme| theme.strong),
            Self::Right => ("✓", "right", |theme| theme.good),
            Self::Wrong => ("✗", "wrong", |theme| theme.bad),
            Self::Missed => ("▸", "missed", |theme| theme.mark),
        }
    }
}
