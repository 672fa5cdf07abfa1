//! What views need to know about the kind of session: a live node, a demo, a replay or another program.

use super::Scene;
use kadscope_engine::dht::Mode;

impl Scene<'_> {
    /// Returns whether there is a node that runs commands. A recording has none, and another program takes none.
    pub(in crate::view) fn takes_commands(&self) -> bool {
        !self.ui.is_replay() && self.state.session.program.is_none()
    }

    /// Returns whether a text may suggest a command for the node. A web page has no prompt at which to type it.
    pub(in crate::view) fn suggests_commands(&self) -> bool {
        self.takes_commands() && !self.hides.controls
    }

    /// Returns `advice`, which suggests a command, or an empty text if no command may be suggested.
    pub(in crate::view) fn command_hint<T: Default>(&self, advice: T) -> T {
        if self.suggests_commands() { advice } else { T::default() }
    }

    /// Returns whether `put` is a good first command. A client or a viewer is usually there to look at a network that
    /// others rely on.
    pub(in crate::view) fn suggests_put(&self) -> bool {
        let is_service = self.is_played_back() && !self.demo.exists();
        !is_service && self.state.session.mode == Mode::Server && !self.state.stores_only_signed_values
    }

    /// Returns whether all nodes of the network and their stores are known, as they are in a demo.
    pub(in crate::view) fn knows_all_nodes(&self) -> bool {
        self.demo.exists()
    }

    /// Returns whether every peer has a short name such as `n7`. The guests of a demo have none.
    pub(in crate::view) fn has_demo_names(&self) -> bool {
        self.demo.exists() && self.demo.guests.iter().len() == 0
    }

    /// Returns whether the node's parameters and timers are known. Another program does not report them.
    pub(in crate::view) fn knows_settings(&self) -> bool {
        self.state.session.program.is_none()
    }

    /// Returns whether events come from a recording or another process. The screen then has a playback bar, and its
    /// captions come from the events instead of a script.
    pub(in crate::view) fn is_played_back(&self) -> bool {
        self.ui.playback().is_some()
    }
}
