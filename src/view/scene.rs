//! What a frame is drawn from, and what a quiz hides from it.

use super::theme::Theme;
use crate::ui::Ui;
use kadscope_engine::{
    command::ScriptVariable,
    dht::{PeerId, Timestamp},
    state::{DemoNetwork, Query, State, demo::LifecycleState},
};

/// Everything that a frame is drawn from.
#[derive(Clone, Copy)]
pub struct Scene<'a> {
    pub state: &'a State,
    pub demo: &'a DemoNetwork,
    pub ui: &'a Ui,
    pub theme: &'a Theme,
    pub now: Timestamp,
}

impl Scene<'_> {
    /// Returns whether a peer is a demo node that has stopped.
    pub(super) fn is_stopped(&self, peer: &PeerId) -> bool {
        self.demo.index_of(peer).is_some_and(|index| self.demo.nodes[index].state == LifecycleState::Stopped)
    }

    /// Returns whether a demo node has stopped since `query` began, even if it has been restarted.
    pub(super) fn has_stopped_since(&self, peer: &PeerId, query: &Query) -> bool {
        self.is_stopped(peer) || self.state.peers.get(peer).is_some_and(|peer| peer.stopped_at > Some(query.started))
    }

    /// Returns the number that a quiz is asking for. The screen must not show it.
    pub(super) fn quiz(&self) -> Option<ScriptVariable> {
        self.ui.quiz(self.demo)
    }

    /// Returns whether a quiz asks how many nodes or peers there are, which the panes and the map would give away.
    pub(super) fn hides_peer_counts(&self) -> bool {
        matches!(
            self.quiz(),
            Some(
                ScriptVariable::Nodes
                    | ScriptVariable::K
                    | ScriptVariable::Peers
                    | ScriptVariable::Far
                    | ScriptVariable::FarPeers
            )
        )
    }

    /// Returns whether a quiz asks how many nodes hold a record.
    pub(super) fn hides_holders(&self) -> bool {
        self.quiz() == Some(ScriptVariable::Holders)
    }

    /// Returns a hint about keys, or nothing on a web page, where the keys do not work.
    pub(super) fn key_hint(&self, hint: &'static str) -> &'static str {
        if self.ui.is_web_page() { "" } else { hint }
    }

    /// Returns whether the viewer is to guess the next step of a lookup.
    pub(super) fn hides_next_step(&self) -> bool {
        self.ui.hides_next_step() || self.ui.playback().is_some() && self.demo.caption.guess
    }
}
