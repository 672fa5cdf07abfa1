//! Chooses the figure of the Queries pane, and draws it.

use ratatui::layout::{Rect, Size};

use super::{chart::Chart, idle, lesson, list_heights::ListHeights, lists, lookup_map, needs_lookup, table};
use crate::{
    ui::{LookupView, Pane},
    view::{
        Scene,
        diagrams::lookup,
        panes::details,
        widgets::{
            canvas::{Canvas, padded, split_top},
            figure::{Figure, LessonFigure},
            frame::{self, Legend},
            list::Overflow,
        },
    },
};
use kadscope_engine::state::Query;

/// The room that a figure has.
#[derive(Clone, Copy)]
pub(crate) struct Space {
    pub(crate) size: Size,
    /// The size without a long result, which must not make the chart come or go.
    pub(crate) usual: Size,
}

impl Figure {
    pub(crate) fn choose(scene: &Scene, space: Space) -> Self {
        let Scene { state, ui, .. } = *scene;
        if details::for_selection(scene, space.size.width).is_some() {
            return Self::Selection;
        }
        if ui.lookup_view() == LookupView::QueryTable && !state.queries.is_empty() {
            return Self::Table;
        }
        if let Some(figure) = LessonFigure::choose(scene, space.size) {
            return Self::Lesson(figure);
        }
        if !needs_lookup(scene)
            && let Some(chart) = Chart::new(&scene.for_chart(), space.usual)
        {
            return chart.figure();
        }
        match listed_query(scene) {
            Some(_) if ui.lookup_view() == LookupView::Timeline => Self::Timeline,
            Some(_) => Self::Lookup,
            None if frame::filter(scene, Pane::Queries).is_some() => Self::Table,
            None => Self::Idle,
        }
    }

    /// Returns what the pane's title calls the figure. The chart and a lookup need no name.
    pub(super) fn title(self, scene: &Scene) -> Option<&'static str> {
        match self {
            Self::Absent | Self::Selection | Self::Chart | Self::Join | Self::Lookup => None,
            Self::Table => Some("table"),
            Self::Lesson(figure) => Some(figure.title()),
            Self::Idle => (idle::has_map(scene) || scene.state.is_alone()).then_some(lesson::OWN_TREE_TITLE),
            Self::Timeline => Some("timeline"),
        }
    }

    /// Draws the inside of the pane. Returns the legend, and whether rows are hidden.
    pub(super) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
        let legend = match self {
            Self::Absent => Legend::default(),
            Self::Selection => {
                let detail = details::for_selection(scene, padded(area).width);
                return detail.map_or_default(|detail| lists::draw_above_detail(canvas, area, scene, detail));
            }
            Self::Table => {
                let mut legend = Legend::default();
                if scene.ui.lookup_view() == LookupView::QueryTable {
                    legend.push(";", scene.theme.strong_accent, "diagram");
                }
                return (legend, table::draw(canvas, area, scene));
            }
            Self::Lesson(figure) => figure.draw(canvas, padded(area), scene),
            Self::Chart | Self::Join => Chart::new(&scene.for_chart(), canvas.layout.figure_size)
                .map_or_default(|chart| chart.draw(canvas, padded(area))),
            Self::Idle => {
                let heights = ListHeights::new(scene, area, None, canvas.layout.puts_peers_first(scene));
                let rest = lists::draw(canvas, area, scene, None, &heights);
                idle::draw(canvas, rest, scene)
            }
            Self::Lookup | Self::Timeline => {
                listed_query(scene).map_or_default(|query| draw_lookup(canvas, area, scene, query))
            }
        };
        (legend, Overflow::default())
    }
}

fn listed_query<'a>(scene: &Scene<'a>) -> Option<&'a Query> {
    let Scene { state, demo, ui, .. } = *scene;
    ui.followed_query(state).filter(|query| ui.is_query_listed(query, state, demo))
}

fn draw_lookup(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let (top, map_area) = split_top(area, lookup_map::lookup_height(scene, area, canvas.frame.area()));
    let heights = ListHeights::new(scene, top, Some(query), canvas.layout.puts_peers_first(scene));
    let rest = lists::draw(canvas, top, scene, Some(query), &heights);
    let legend = lookup::draw(canvas, rest, scene, query);
    if map_area.is_empty() { legend } else { lookup_map::draw(canvas, map_area, scene, query, &legend) }
}
