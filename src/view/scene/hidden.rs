//! Decides which parts of the screen to hide: those that would reveal the answer to a question, distract from a
//! caption, or be of no use to the audience of a presentation.

use crate::ui::{Script, Ui};
use kadscope_engine::{
    command::ScriptVariable,
    state::{DemoNetwork, State},
};

/// The parts of the screen that a frame leaves out.
#[derive(Clone, Copy)]
#[expect(clippy::struct_excessive_bools, reason = "each part is hidden independently")]
pub(crate) struct Hidden {
    // These would give away the answer to a quiz or a guess.
    pub(crate) k: bool,
    pub(crate) network_size: bool,
    /// The numbers of nodes and peers in the panes and the map.
    pub(crate) peer_counts: bool,
    pub(crate) holders: bool,
    pub(crate) request_count: bool,
    pub(crate) requests_pane: bool,
    pub(crate) query_summaries: bool,
    /// The marks and arrows of a lookup on the map.
    pub(crate) route: bool,
    /// Explanations and statistics, which could contain any number.
    pub(crate) details: bool,
    pub(crate) next_step: bool,

    // These would distract from a caption, or repeat it.
    /// The request times of a lookup, the activity charts, and a record's details unless the user has selected it.
    pub(crate) extras: bool,
    pub(crate) previews: bool,
    pub(crate) idle_hint: bool,
    pub(crate) incoming_requests: bool,
    pub(crate) other_queries: bool,
    /// The sentences about a query's progress and result.
    pub(crate) narration: bool,
    /// The sentences about the latest step of a running lookup, while the caption gives feedback on an answer. They are
    /// hidden only if the picture replaces the other panes, or if the diagram needs their rows for the closest peers.
    pub(crate) step_narration: bool,
    /// The previous command's result above the prompt. It is hidden only in the `Picture` and `FullWidth` arrangements,
    /// which give its rows to the body.
    pub(crate) last_result: bool,
    pub(crate) pause_badge: bool,

    // These are of no use to an audience.
    /// Addresses, agents, protocol names, and the extra columns of the zoomed routing table.
    pub(crate) technical_data: bool,
    pub(crate) map_below_lookup: bool,
    /// Scroll bars, and hints about keys and commands.
    pub(crate) controls: bool,
}

impl Hidden {
    pub(super) fn new(state: &State, demo: &DemoNetwork, ui: &Ui) -> Self {
        use ScriptVariable::{Asked, Far, FarPeers, Holders, Hops, K, Nodes, Peers};

        let quiz = ui.quiz(demo);
        let script: Option<&Script> = ui.shown_script();
        let has_caption = script.is_some() || !demo.caption.is_empty();
        let has_spotlight = ui.spotlight(state).is_some();
        let has_audience = ui.is_presenting();
        let is_replayed_guess = ui.playback().is_some() && demo.caption.guess;
        let next_step = ui.hides_next_step() || is_replayed_guess;
        Self {
            k: quiz == Some(K),
            network_size: quiz == Some(Nodes),
            peer_counts: matches!(quiz, Some(Nodes | K | Peers | Far | FarPeers)),
            holders: quiz == Some(Holders),
            request_count: quiz == Some(Asked),
            requests_pane: matches!(quiz, Some(Asked | Holders)),
            query_summaries: matches!(quiz, Some(Asked | Holders | K)),
            route: matches!(quiz, Some(Asked | Hops)),
            details: quiz.is_some(),
            next_step,

            extras: has_audience || script.is_some(),
            previews: has_audience || has_caption,
            idle_hint: has_caption,
            incoming_requests: has_spotlight,
            other_queries: has_audience || has_spotlight,
            narration: ui.is_in_tour(),
            step_narration: !next_step && script.is_some_and(|script| !script.caption().feedback.is_empty()),
            last_result: script.is_some_and(|script| script.is_at_slide() || script.has_query()),
            pause_badge: ui.is_script_stepping(),

            technical_data: has_audience,
            map_below_lookup: has_audience,
            controls: ui.is_web_page(),
        }
    }
}
