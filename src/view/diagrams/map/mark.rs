//! What the map says about a single node.

use ratatui::{style::Style, text::Span};

use crate::view::{Theme, widgets::frame::Legend};
use kadscope_engine::state::{
    Peer, PeerStatus,
    demo::{DemoNode, LifecycleState, NodeRole},
    peers::PeerCondition,
};

/// A node's role or state, most important first. When a pile has no room to show every marked node, the earlier marks
/// get their glyphs first, and the rest are reduced to counts.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Mark {
    ThisNode,
    Provider,
    Holder,
    ProviderHolder,
    Sent,
    CutOffHolder,
    OtherValue,
    /// One of the k closest nodes, which is known to lack a record that it should have.
    Missing,
    /// One of the k closest nodes, where no record is expected yet.
    Closest,
    /// One of the k closest nodes, which may or may not have the record.
    Unchecked,
    Sybil,
    Next,
    Waiting,
    TooSlow,
    Stopped,
    Unreachable,
    Refused,
    Failed,
    Left,
    Silent,
    Unresponsive,
    Liar,
    CutOff,
    OtherDht,
    Responded,
    /// The request was still open when the lookup ended.
    NotNeeded,
    InTable,
    InRemoteTable,
    Connected,
    NotCrawled,
    /// A node among the k closest that cannot store records, such as a client.
    NoServer,
    Plain,
}

impl Mark {
    pub(super) fn is_copy(self) -> bool {
        matches!(self, Self::Holder | Self::ProviderHolder | Self::Sent | Self::OtherValue | Self::CutOffHolder)
    }

    pub(super) fn is_gone(self) -> bool {
        matches!(self, Self::Left | Self::Unreachable | Self::Refused)
    }

    /// Returns what is wrong with a demo node, if anything. If the network is partitioned, `own_side` is this node's
    /// partition, and an otherwise healthy node in another partition counts as cut off.
    pub(super) fn for_demo_fault(node: &DemoNode, own_side: Option<u32>) -> Option<Self> {
        match (node.state, node.role) {
            (LifecycleState::Stopped, _) => Some(Self::Stopped),
            (LifecycleState::Silent, _) => Some(Self::Silent),
            (LifecycleState::Waiting, _) => None,
            (LifecycleState::Running, NodeRole::Sybil) => Some(Self::Sybil),
            (LifecycleState::Running, NodeRole::Liar) => Some(Self::Liar),
            (LifecycleState::Running, NodeRole::Unreachable) => Some(Self::Unreachable),
            (LifecycleState::Running, NodeRole::Honest) => {
                own_side.filter(|side| *side != node.partition).map(|_| Self::CutOff)
            }
        }
    }

    /// Returns what this node has found to be wrong with a peer.
    pub(super) fn for_peer_fault(peer: &Peer) -> Option<Self> {
        match peer.condition() {
            Some(PeerCondition::OtherDht) => Some(Self::OtherDht),
            Some(PeerCondition::Left) => Some(Self::Left),
            Some(PeerCondition::Refused) => Some(Self::Refused),
            Some(PeerCondition::Silent) => Some(Self::Unresponsive),
            Some(PeerCondition::Mentioned) | None => {
                (peer.status == PeerStatus::Unreachable).then_some(Self::Unreachable)
            }
        }
    }

    /// Unlike [`Peer::is_gone`], this leaves out a peer that is only silent.
    pub(super) fn has_left_or_is_unreachable(peer: &Peer) -> bool {
        Self::for_peer_fault(peer).is_some_and(Self::is_gone)
    }

    pub(super) fn glyph(self) -> &'static str {
        match self {
            Self::ThisNode => "@",
            Self::Provider => "★",
            Self::Holder | Self::ProviderHolder => "■",
            Self::Sent => "▣",
            Self::CutOffHolder => "▨",
            Self::OtherValue | Self::OtherDht => "≠",
            Self::Missing | Self::Closest => "□",
            Self::Unchecked => "?",
            Self::Sybil => "▲",
            Self::Next => "▸",
            Self::Waiting | Self::TooSlow => "◐",
            Self::Stopped | Self::Unreachable | Self::Refused | Self::Failed | Self::Left => "×",
            Self::Silent | Self::Unresponsive => "∅",
            Self::Liar => "△",
            Self::CutOff => "◌",
            Self::Responded | Self::Connected => "●",
            Self::InTable | Self::InRemoteTable => "○",
            Self::NotNeeded | Self::NotCrawled | Self::NoServer => "·",
            Self::Plain => "•",
        }
    }

    pub(super) fn style(self, theme: &Theme) -> Style {
        match self {
            Self::ThisNode => theme.strong_accent,
            Self::Provider => theme.strong,
            Self::Holder | Self::ProviderHolder | Self::Sent | Self::Closest | Self::Unchecked => {
                theme.mark.patch(theme.strong)
            }
            Self::CutOffHolder | Self::Missing => theme.active.patch(theme.strong),
            Self::Next | Self::Waiting | Self::TooSlow | Self::Unresponsive | Self::CutOff | Self::OtherDht => {
                theme.active
            }
            Self::OtherValue
            | Self::Sybil
            | Self::Stopped
            | Self::Unreachable
            | Self::Refused
            | Self::Failed
            | Self::Silent
            | Self::Liar => theme.bad,
            Self::Responded | Self::Connected => theme.good,
            Self::InTable | Self::InRemoteTable => Style::new(),
            Self::Left | Self::NotNeeded | Self::NotCrawled | Self::NoServer | Self::Plain => theme.quiet,
        }
    }

    pub(super) fn to_span(self, theme: &Theme) -> Span<'static> {
        Span::styled(self.glyph(), self.style(theme))
    }

    /// Returns the long and the short wording for a legend.
    pub(super) fn meanings(self) -> [&'static str; 2] {
        match self {
            Self::ThisNode => ["you"; 2],
            Self::Holder => ["has the value", "has it"],
            Self::ProviderHolder => ["points to a provider", "pointer"],
            Self::Provider => ["provides it"; 2],
            Self::Sent => ["was told, not confirmed", "was told"],
            Self::CutOffHolder => ["has it, but cut off", "cut-off copy"],
            Self::OtherValue => ["has a different value", "other value"],
            Self::Missing => ["close, but no copy", "no copy"],
            Self::Closest => ["closest to the key", "closest"],
            Self::Unchecked => ["close, may have a copy", "may have it"],
            Self::Sybil => ["sybil"; 2],
            Self::Next => ["next"; 2],
            Self::Waiting => ["waiting"; 2],
            Self::TooSlow => ["too slow"; 2],
            Self::Stopped => ["stopped"; 2],
            Self::Unreachable => ["unreachable"; 2],
            Self::Refused => ["refused"; 2],
            Self::Failed => ["failed"; 2],
            Self::Left => ["left"; 2],
            Self::Silent | Self::Unresponsive => ["silent"; 2],
            Self::Liar => ["liar"; 2],
            Self::CutOff => ["cut off"; 2],
            Self::OtherDht => ["other DHT"; 2],
            Self::Responded => ["responded"; 2],
            Self::NotNeeded => ["asked, but not needed", "not needed"],
            Self::InTable => ["in your table"; 2],
            Self::InRemoteTable => ["in its table"; 2],
            Self::Connected => ["connected"; 2],
            Self::NotCrawled => ["not queried"; 2],
            Self::NoServer => ["not a server"; 2],
            Self::Plain => ["other node", "others"],
        }
    }

    /// Returns the word that follows a count of nodes with this mark below a pile, such as "down" in "12 down".
    pub(super) fn tally_word(self) -> &'static str {
        match self {
            Self::Stopped => "down",
            Self::InTable | Self::InRemoteTable => "known",
            Self::Holder => "have it",
            Self::ProviderHolder => "pointers",
            Self::Provider => "provide it",
            Self::Sybil => "sybils",
            Self::Liar => "liars",
            _ => self.meanings()[1],
        }
    }
}

/// Returns the legend for `marks`. Marks with the same glyph share an entry, as in "stopped or failed".
pub(super) fn legend(marks: &[Mark], theme: &Theme) -> Legend {
    let mut legend = Legend::default();
    for mark in marks.iter().filter(|mark| **mark != Mark::ThisNode) {
        let [long, short] = [0, 1].map(|length| {
            let alike = marks.iter().filter(|other| other.glyph() == mark.glyph());
            let mut meanings: Vec<&str> = alike.map(|other| other.meanings()[length]).collect();
            meanings.dedup();
            meanings.join(" or ")
        });
        legend.push_either(mark.glyph(), mark.style(theme), [&long, &short]);
    }
    legend
}
