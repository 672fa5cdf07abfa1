//! The inputs for drawing one frame of the screen, including which parts of the screen to hide.

mod hidden;
mod session;

use std::time::{Duration, SystemTime};

use ratatui::layout::Size;

use super::theme::Theme;
use crate::script::guess::Guess;
use crate::ui::{Script, Spotlight, Ui};
use hidden::Hidden;
use kadscope_engine::{
    dht::{Key, MAX_SMALL_NETWORK, PeerId, Timestamp},
    event::RecordKind,
    format::format_ago,
    state::{
        DemoNetwork, Query, State,
        demo::LifecycleState,
        records::holders::{Changes, Holders, Providers, Subject},
    },
    time_of_day,
};

const NODES_PER_STEP: usize = 4;
/// With a longer record TTL, a countdown for each copy would barely move.
const MAX_COUNTED_TTL: Duration = Duration::from_hours(1);
/// An older time of day could be taken for today's.
const MAX_AGE_FOR_CLOCK: Duration = Duration::from_hours(12);

/// Everything that a frame is drawn from.
#[derive(Clone, Copy)]
pub struct Scene<'a> {
    pub state: &'a State,
    pub demo: &'a DemoNetwork,
    pub ui: &'a Ui,
    pub theme: &'a Theme,
    pub now: Timestamp,
    pub(super) hides: Hidden,
    /// The panes or the figure that a caption refers to.
    pub(super) spotlight: Option<Spotlight>,
    /// The size for which the chart below a caption is laid out, if the caption has one.
    pub(super) chart_size: Option<Size>,
    /// Whether every peer is shown with its ID, even if its name could stand alone.
    pub(super) shows_ids: bool,
    /// Whether a sentence lists a lookup's closest peers, because the tree below it brackets others.
    pub(super) names_closest: bool,
    /// Whether the frame is saved as text, which loses its styles.
    pub(super) is_text_capture: bool,
}

impl<'a> Scene<'a> {
    pub fn new(state: &'a State, demo: &'a DemoNetwork, ui: &'a Ui, theme: &'a Theme, now: Timestamp) -> Self {
        Self {
            state,
            demo,
            ui,
            theme,
            now,
            hides: Hidden::new(state, demo, ui),
            spotlight: ui.spotlight(state),
            chart_size: None,
            shows_ids: false,
            names_closest: false,
            is_text_capture: false,
        }
    }

    /// Returns the scene for a part of the screen in which the user looks up IDs, such as a page.
    pub(super) fn with_ids(&self) -> Self {
        Self { shows_ids: true, ..*self }
    }

    /// Returns the scene that the chart draws. With several sources, it is that of the node which has run the latest or
    /// the chosen query, with the log and the peers of all.
    pub(super) fn for_chart(&self) -> Self {
        let own = &self.demo.own;
        let index = if self.ui.selected_query().is_some() { own.current } else { own.latest_asker() };
        own.joint_state(index).map_or(*self, |state| Self { state, now: own.nodes[index].now, ..*self })
    }

    /// Returns whether the state is that of the node whose queries a click would open.
    pub(super) fn is_current_node(&self) -> bool {
        self.demo.own.index_of(&self.state.session.peer).is_none_or(|index| index == self.demo.own.current)
    }

    /// Returns the script whose caption has the chart below it.
    pub(super) fn script_with_chart(&self) -> Option<&'a Script> {
        self.chart_size.and(self.ui.active_script())
    }

    /// Returns whether each copy is shown with the time that it has left.
    pub(super) fn counts_down(&self) -> bool {
        self.knows_all_nodes() && self.state.session.record_ttl <= MAX_COUNTED_TTL
    }

    pub(super) fn shows_color(&self) -> bool {
        self.theme.has_color && !self.is_text_capture
    }

    /// Returns the number of nodes to reserve rows for, or `None` if the network is too large to give each node a row
    /// or its size is unknown.
    ///
    /// Outside a demo, the number is based on the peak size of the routing table. It is rounded up to a multiple of
    /// `NODES_PER_STEP`, so that the layout does not change with every new peer.
    pub(super) fn small_network_size(&self) -> Option<usize> {
        let Self { state, demo, .. } = self;
        let size = if self.knows_all_nodes() {
            demo.nodes.len().max(demo.initial_size)
        } else if state.is_routing_table_unknown() {
            return None;
        } else {
            (state.peak_table_size + 1).next_multiple_of(NODES_PER_STEP)
        };
        (size <= MAX_SMALL_NETWORK).then_some(size)
    }

    /// Returns the open guess, in which the user predicts the next step of a lookup, if it is about `query`.
    pub(super) fn guess(&self, query: &Query) -> Option<&'a Guess> {
        self.ui.guess().filter(|guess| guess.query == query.id)
    }

    /// Returns whether a peer is a demo node that has stopped.
    pub(super) fn is_stopped(&self, peer: &PeerId) -> bool {
        self.demo.index_of(peer).is_some_and(|index| self.demo.nodes[index].state == LifecycleState::Stopped)
    }

    pub(super) fn holders<'k>(&self, subject: impl Into<Subject<'k>>) -> Holders {
        self.state.holders(subject.into(), self.ui.oracle(self.demo), self.now)
    }

    /// Returns the providers to show for a record. The result is empty for a value record, and while a quiz asks about
    /// the record's holders.
    pub(super) fn providers(&self, kind: RecordKind, key: &Key) -> Providers {
        if kind == RecordKind::Value || self.hides.holders {
            return Providers::default();
        }
        self.state.providers(key, self.ui.oracle(self.demo), self.now)
    }

    pub(super) fn changes_since(&self, query: &Query, holders: &Holders) -> Changes {
        self.state.changes_since(query, holders, self.ui.oracle(self.demo), self.now)
    }

    /// Returns the clock at a past moment, if it is known and needs no date.
    pub(super) fn recent_clock(&self, at: Timestamp) -> Option<SystemTime> {
        self.state.wall_clock_at(at).filter(|_| self.now.since(at) < MAX_AGE_FOR_CLOCK)
    }

    /// Formats a past moment as the time of day, such as `11:35:02`, or else as its age.
    pub(super) fn format_time(&self, at: Timestamp) -> String {
        self.recent_clock(at).map_or_else(|| format_ago(at, self.now), time_of_day::format_time)
    }

    /// Like [`Self::format_time`], but for use in a sentence: `at 11:35:02` or `5 min ago`.
    pub(super) fn format_when(&self, at: Timestamp) -> String {
        let preposition = if self.recent_clock(at).is_some() { "at " } else { "" };
        format!("{preposition}{}", self.format_time(at))
    }

    /// Returns `hint`, a text about keyboard shortcuts. On an exported web page, where the shortcuts do not work,
    /// returns an empty string.
    pub(super) fn key_hint(&self, hint: &'static str) -> &'static str {
        if self.hides.controls { "" } else { hint }
    }
}
