//! The chart. A *lifeline* hangs from each leaf and pile of the tree, and each request is an arrow between two of
//! them. Time runs downward.
//!
//! ```text
//! Found “bar” on bob.
//!                     ╭───0───┴──1─╮
//!                     ■            ●
//!                    bob         @ you
//!                   “bar”       no copy
//! ← bob joined        ●            │                        5 s ago
//! ✓ get foo           │            │                       just now
//!   GET_VALUE         ■◀───────────●  bob had “bar”          2.1 ms
//! ```
//!
//! The engine's log says what has happened. `groups` and `arrows` put that into words, `fold` chooses the rows, and
//! `rows` draws them. `room` decides whether a network gets the chart.

mod arrows;
mod fold;
mod groups;
mod headline;
mod join;
mod room;
mod rounds;
mod rows;

use std::collections::HashSet;

use ratatui::layout::{Rect, Size};

use self::{groups::Narrator, join::JoinChart, room::Room};
use super::figure::needs_lookup;
use crate::{
    script::variables::RecordTarget,
    ui::{ChartStatus, Script, Spotlight, lists::node_list::SortTarget},
    view::{
        Scene,
        diagrams::map::Leaves,
        widgets::{
            canvas::{Canvas, split_top, to_u16},
            figure::Figure,
            frame::Legend,
        },
    },
};
use kadscope_engine::{
    dht::Kind,
    state::{Query, demo::LifecycleState},
};

pub(crate) struct Chart<'a>(Subject<'a>);

enum Subject<'a> {
    Log(LogChart<'a>),
    Join(JoinChart<'a>),
}

/// The chart of all that has happened, below the tree of a key.
struct LogChart<'a> {
    scene: &'a Scene<'a>,
    /// The query of this node that the headline is about.
    query: Option<&'a Query>,
    /// The key that the tree is drawn around, unless that is this node.
    target: Option<SortTarget>,
    room: Room,
}

impl<'a> Chart<'a> {
    /// Returns the scene with the chart below its caption, if that asks for one and `size` has room for it.
    pub(crate) fn below_caption(scene: &Scene<'a>, size: Size) -> Option<Scene<'a>> {
        // The rows would give away the answer to a quiz.
        if !scene.ui.asks_for_chart() || scene.hides.details || scene.demo.is_starting() {
            return None;
        }
        let scene = Scene { chart_size: Some(size), spotlight: Some(Spotlight::Queries), ..*scene };
        (!needs_lookup(&scene) && Chart::new(&scene, size).is_some()).then_some(scene)
    }

    /// Returns `None` unless something has happened, and the chart fits.
    pub(crate) fn new(scene: &'a Scene<'a>, size: Size) -> Option<Self> {
        let size = scene.chart_size.unwrap_or(size);
        let (query, target) = subject(scene);
        let join = query.and_then(|query| JoinChart::new(scene, query, size)).map(Subject::Join);

        // The chart of a join has no rows for what has happened to records since.
        let end = query.and_then(|query| query.finished);
        let round = end.and_then(|end| scene.state.log.rounds_since(end).find(|round| !round.is_routine()));
        let last_request = scene.state.log.received().next().map(|(at, _)| at);
        let has_news = round.is_some() || end.is_some_and(|end| last_request > Some(end));
        if join.is_some() && !has_news {
            return join.map(Self);
        }

        let (query, target) = match (target, round) {
            (None, Some(round)) => (None, Some(RecordTarget { kind: round.kind, key: round.key.clone() }.into())),
            (None, None) if join.is_none() => {
                (query, scene.script_with_chart().and_then(Script::current_record).map(SortTarget::from))
            }
            (target, _) => (query, target),
        };
        LogChart::new(scene, query, target, size).map(Subject::Log).or(join).map(Self)
    }

    pub(super) fn figure(&self) -> Figure {
        match self.0 {
            Subject::Log(_) => Figure::Chart,
            Subject::Join(_) => Figure::Join,
        }
    }

    /// Draws the chart, and returns its legend.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect) -> Legend {
        match self.0 {
            Subject::Log(chart) => chart.draw(canvas, area),
            Subject::Join(chart) => {
                canvas.drawn.chart = ChartStatus::Shown { scroll_limit: 0 };
                chart.draw(canvas, area)
            }
        }
    }
}

impl<'a> LogChart<'a> {
    fn new(scene: &'a Scene<'a>, query: Option<&'a Query>, target: Option<SortTarget>, size: Size) -> Option<Self> {
        // Without a key, a demo has more to tell with the tree of this node's buckets.
        if target.is_none() && scene.knows_all_nodes() {
            return None;
        }
        if scene.chart_size.is_none() && scene.state.log_groups().next().is_none() {
            return None;
        }
        Some(Self { scene, query, target, room: Room::new(size, scene)? })
    }

    fn narrator<'l>(&'l self, leaves: &'l Leaves<'l>) -> Narrator<'l> {
        let shown_key = self.target.as_ref().map(|target| target.key.clone());
        let shown_kind = self.target.as_ref().map(|target| target.kind);
        Narrator { scene: self.scene, leaves, followed: self.query, shown_key, shown_kind }
    }

    /// Returns the tree. A stopped demo node is in it only while a visible row is about it.
    fn leaves(&self, area: Rect) -> Leaves<'a> {
        let Self { scene, query, room, .. } = *self;
        let size = Size::new(area.width, to_u16(room.fork_rows()));
        let leaves = Leaves::new(scene, self.target.clone(), query, size, &HashSet::new());
        if scene.demo.count(LifecycleState::Stopped) == 0 {
            return leaves;
        }
        let height = usize::from(area.height).saturating_sub(1 + leaves.height(room.extras(&leaves)));
        let mut stopped = rows::visible_nodes(&self.narrator(&leaves), height);
        stopped.retain(|node| scene.is_stopped(node));
        if stopped.is_empty() { leaves } else { Leaves::new(scene, self.target.clone(), query, size, &stopped) }
    }

    fn draw(self, canvas: &mut Canvas, area: Rect) -> Legend {
        let Self { scene, query, room, .. } = self;
        let leaves = self.leaves(area);
        let extras = room.extras(&leaves);
        let rest = canvas.write_above(area, headline::lines(scene, query, &leaves, extras, area.width.into()));

        let width = to_u16(leaves.width());
        let centered = Rect { x: rest.x + (rest.width - width) / 2, width, ..rest };
        let (top, bottom) = split_top(centered, to_u16(leaves.height(extras)));
        let scroll_limit = rows::draw(canvas, bottom, &self.narrator(&leaves));
        canvas.drawn.chart = ChartStatus::Shown { scroll_limit };

        let legend = leaves.draw(canvas, top, extras);
        if leaves.has_piles() { rows::legend(scene).drawn_in(canvas, bottom).merged(legend) } else { legend }
    }
}

/// Returns the query that the headline is about, and the key of the tree. The tour and the lessons keep their own key.
fn subject<'a>(scene: &Scene<'a>) -> (Option<&'a Query>, Option<SortTarget>) {
    match (latest_subject(scene), scene.script_with_chart().and_then(Script::described_record)) {
        ((_, Some(target)), Some(record)) if target.key != record.key => (None, Some(record.into())),
        (latest, _) => latest,
    }
}

fn latest_subject<'a>(scene: &Scene<'a>) -> (Option<&'a Query>, Option<SortTarget>) {
    let Scene { state, ui, .. } = *scene;
    let target_of = |query: &Query| (query.kind != Kind::Bootstrap).then(|| ui.target_of(query, state));
    if let Some(query) = latest_query_before_switch(scene) {
        return (None, target_of(query));
    }
    if let Some(query) = ui.followed_query(state) {
        return (Some(query), target_of(query));
    }
    let shown = ui.shown_record(state);
    (
        None,
        shown.map(|shown| SortTarget { position: shown.key.position(), key: shown.key, kind: shown.kind, peer: None }),
    )
}

/// Returns the user's latest query, if it ran on another node of the demo.
fn latest_query_before_switch<'a>(scene: &Scene<'a>) -> Option<&'a Query> {
    let Scene { state, ui, .. } = *scene;
    if !state.session.is_demo() || ui.selected_query().is_some() {
        return None;
    }
    let latest = state.log_groups().find(|group| group.query.is_some_and(Query::is_on_behalf_of_user))?;
    if latest.node() == state.session.peer { None } else { latest.query }
}
