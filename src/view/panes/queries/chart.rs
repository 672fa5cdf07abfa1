//! The chart. A *lifeline* hangs from each leaf and pile of the tree, and each request is an arrow between two of
//! them. Time runs downward.
//!
//! ```text
//! get foo → “bar”  on bob
//!                     ╭───0───┴──1─╮
//!                     ■            ●
//!                    bob         @ you
//!                   “bar”       no copy
//! ← bob joined        ●            │                        5 s ago
//! ✓ get foo           │            │                       just now
//!   GET_VALUE         ■◀───────────●  bob had “bar”          2.1 ms
//! ```
//!
//! The engine's log says what has happened. `groups` and `arrows` put that into words, `fold` or `feature` chooses the
//! rows, and `rows` draws them. `room` decides whether a network gets the chart.

mod arrows;
mod block;
mod feature;
mod fold;
mod groups;
mod headline;
mod join;
mod referrals;
pub(crate) mod room;
mod rounds;
mod rows;
mod shaft;

use std::collections::HashSet;

use ratatui::layout::{Rect, Size};

pub(crate) use self::groups::question;
use self::{
    feature::{Feature, Omissions},
    fold::{Log, Window},
    groups::Narrator,
    headline::Headline,
    join::JoinChart,
    room::Needs,
    rows::Painter,
};
use super::needs_lookup;
use crate::{
    script::variables::RecordTarget,
    ui::{ChartStatus, ClickTarget, Script, Spotlight, lists::node_list::SortTarget},
    view::{
        Scene,
        diagrams::map::{Extras, Leaves, Stature},
        widgets::{
            canvas::{Canvas, split_top, to_u16},
            figure::Figure,
            frame::Legend,
            query_status::animate_if_running,
        },
    },
};
use kadscope_engine::{
    dht::Kind,
    state::{Query, demo::LifecycleState},
};

/// A title and one request.
const MIN_LOG_ROWS: usize = 2;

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
    needs: Needs,
    /// The height without a long result.
    usual_height: usize,
}

/// What the rows may tell.
enum Story {
    Log(Log),
    Feature(Box<Feature>),
}

/// How the rows of the chart are divided.
struct Parts<'a> {
    headline: Headline<'a>,
    stature: Stature,
    story: Story,
    story_height: usize,
}

impl Story {
    fn window(&self, narrator: &Narrator, height: usize) -> (Window<'_>, Omissions) {
        match self {
            Self::Log(log) => (log.window(narrator, height), Omissions::default()),
            Self::Feature(feature) => feature.window(height),
        }
    }
}

impl<'a> Chart<'a> {
    /// Returns the scene with the chart below its caption, if that asks for one and `size` has room for it.
    pub(crate) fn below_caption(scene: &Scene<'a>, size: Size) -> Option<Scene<'a>> {
        // The rows would give away the answer to a quiz.
        if !scene.ui.asks_for_chart() || scene.hides.details || scene.demo.is_starting() {
            return None;
        }
        let has_alternative = scene.ui.active_script()?.current_cue()?.spotlight.is_some();
        let scene = Scene { chart_size: Some(size), spotlight: Some(Spotlight::Queries), ..*scene };
        if has_alternative && Needs::new(&scene).is_some_and(|needs| !needs.fits_without_counting(size)) {
            return None;
        }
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
                canvas.drawn.chart = ChartStatus::Shown { scroll_limit: 0, height: 0 };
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
        let needs = Needs::new(scene).filter(|needs| needs.fits(size))?;
        Some(Self { scene, query, target, needs, usual_height: size.height.into() })
    }

    fn narrator<'l>(&'l self, leaves: &'l Leaves<'l>) -> Narrator<'l> {
        let shown_key = self.target.as_ref().map(|target| target.key.clone());
        let shown_kind = self.target.as_ref().map(|target| target.kind);
        Narrator { scene: self.scene, leaves, followed: self.query, shown_key, shown_kind }
    }

    /// Returns the tree. A stopped demo node is in it only while a visible row is about it.
    fn leaves(&self, area: Rect) -> Leaves<'a> {
        let Self { scene, query, .. } = *self;
        let with = |stopped: &HashSet<_>| Leaves::new(scene, self.target.clone(), query, area.width.into(), stopped);
        let leaves = with(&HashSet::new());
        if scene.demo.count(LifecycleState::Stopped) == 0 {
            return leaves;
        }
        let Parts { story, story_height, .. } = self.divide(&leaves, area);
        let mut stopped = rows::list_nodes(&story.window(&self.narrator(&leaves), story_height).0);
        stopped.retain(|node| scene.is_stopped(node));
        if stopped.is_empty() { leaves } else { with(&stopped) }
    }

    fn divide<'l>(&'l self, leaves: &'l Leaves<'l>, area: Rect) -> Parts<'l> {
        let Self { scene, query, needs, usual_height, .. } = *self;
        let extras = needs.extras(leaves, usual_height);
        let least_height = 1 + usize::from(extras >= Extras::Heading);
        let headline = Headline::new(scene, query, leaves, area.width.into(), least_height);
        let height = usize::from(area.height).saturating_sub(headline.height());

        let is_scrolled = scene.ui.chart_scroll().is_some();
        let narrator = self.narrator(leaves);
        let featured = headline.query.filter(|_| leaves.has_piles());
        let feature = featured.map(|query| Feature::new(&narrator, query, height));
        // The tree gives up further rows only for arrows that are not gray, and stays as it is while the user scrolls.
        let essential_rows = feature.as_ref().map_or(MIN_LOG_ROWS, Feature::essential_rows);
        let tree_rows = needs.rows_for_tree(usual_height - least_height).min(height.saturating_sub(essential_rows));
        let stature = Stature { extras, fork_rows: tree_rows.saturating_sub(leaves.rows_beside_forks(extras)) };
        // The last row says that there are later ones.
        let story_height = height.saturating_sub(leaves.height(stature) + usize::from(is_scrolled));
        let story = match feature {
            Some(feature) if !is_scrolled => Story::Feature(Box::new(feature)),
            _ => Story::Log(Log::new(&narrator, story_height)),
        };
        Parts { headline, stature, story, story_height }
    }

    fn draw(self, canvas: &mut Canvas, area: Rect) -> Legend {
        let Scene { state, theme, .. } = *self.scene;
        let leaves = self.leaves(area);
        let Parts { headline, stature, story, story_height } = self.divide(&leaves, area);
        let (top, rest) = split_top(area, to_u16(headline.height()));
        let width = to_u16(leaves.width());
        let centered = Rect { x: rest.x + (rest.width - width) / 2, width, ..rest };
        let (tree_area, rest) = split_top(centered, to_u16(leaves.height(stature)));
        let (rows_area, last_row) = split_top(rest, to_u16(story_height));

        let (window, mut omissions) = story.window(&self.narrator(&leaves), story_height);
        let mut painter = Painter::new(self.scene, &leaves, width.into());
        let mut pieces = painter.compose(&window);
        match &story {
            Story::Log(log) => painter.draw_later_note(canvas, last_row, &log.later, &window),
            Story::Feature(feature) if !painter.count_hidden(&feature.main, &window, &mut pieces) => {
                omissions.shown = Some(feature.count_shown(&window));
            }
            Story::Feature(_) => {}
        }
        painter.draw(canvas, rows_area, &window, pieces);
        if let Some(query) = headline.query.filter(|_| self.scene.is_current_node()) {
            canvas.add_click_target(top, ClickTarget::Lookup(query.id, None));
        }
        canvas.write_lines(top, headline.lines(&omissions));
        canvas.drawn.chart = ChartStatus::Shown { scroll_limit: window.scroll_limit, height: story_height };
        if let Some(query) = state.queries.running().find(|query| !query.is_routine()) {
            animate_if_running(canvas, self.scene, query);
        }

        let chain = window.chain();
        let mut legend = Legend::default();
        if let Some(end) = chain.last() {
            legend.push(shaft::HEAVY, theme.accent, format!("path to {}", leaves.name(end)));
        }
        let mut legend = legend.drawn_in(canvas, rows_area).merged(leaves.draw(canvas, tree_area, stature, chain));
        if window.rows.iter().any(|row| row.is_gray(&leaves)) {
            legend.push("─", theme.quiet, "also asked");
        }
        // The key and the piles have labels in the tree.
        legend.ending_with('◆').ending_with('⣿')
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

/// Returns the user's latest query, if it ran on another node of the demo. A join there has no key, and does not count.
fn latest_query_before_switch<'a>(scene: &Scene<'a>) -> Option<&'a Query> {
    let Scene { state, ui, .. } = *scene;
    if !state.session.is_demo() || ui.selected_query().is_some() {
        return None;
    }
    let mut typed = state.log_groups().filter(|group| group.query.is_some_and(Query::is_on_behalf_of_user));
    let latest = typed.find(|group| {
        group.node() == state.session.peer || group.query.is_some_and(|query| query.kind != Kind::Bootstrap)
    })?;
    if latest.node() == state.session.peer { None } else { latest.query }
}
