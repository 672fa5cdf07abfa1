//! The Queries pane: its frame, and the figure inside.

pub(crate) mod chart;
mod copies;
pub(crate) mod figure;
mod hops;
pub(crate) mod idle;
pub(crate) mod incoming;
mod lesson;
mod list_heights;
mod lists;
pub(super) mod lone;
mod lookup_map;
mod rows;
mod table;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{LookupView, Pane, View},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, split_top, to_u16},
            figure::{Figure, LessonFigure},
            frame::{self, Legend},
            line::{Part, part},
            list::Overflow,
            names, pulse, text,
        },
    },
};
use kadscope_engine::{dht::Kind, format::pluralize, state::Query};

/// The minimum height at which the pane shows a row of recent activity charts at the top, even when not zoomed.
const MIN_HEIGHT_FOR_CHARTS: u16 = 48;
const MIN_ZOOMED_HEIGHT_FOR_CHARTS: u16 = 24;
/// In a narrower pane, the hint on the border is short, which leaves room for the legend.
const MIN_WIDTH_FOR_LONG_HINT: u16 = 70;
/// A key in a row is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 24;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = frame::draw(canvas, area, scene, Pane::Queries, title(scene, canvas.layout.figure));
    let (legend, overflow) = draw_contents(canvas, inside, scene);

    let hint = border_hint(canvas, area, inside, scene);
    let hint_width = hint.as_ref().map_or(0, |hint| to_u16(hint.width()) + 3);
    frame::draw_legend(canvas, Rect { width: area.width.saturating_sub(hint_width), ..area }, scene, &legend, overflow);
    if let Some(hint) = hint {
        frame::print_on_border(canvas, area, area.right() - hint_width - 1, area.bottom() - 1, hint.spans);
    }
}

/// Draws everything inside the frame. Returns the legend, and whether queries are hidden.
pub(crate) fn draw_contents(canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
    let figure = canvas.layout.figure;
    let min_height = if scene.ui.is_zoomed() { MIN_ZOOMED_HEIGHT_FOR_CHARTS } else { MIN_HEIGHT_FOR_CHARTS };
    let has_charts = !scene.hides.extras && area.height >= min_height && figure != Figure::Selection;
    let (charts, area) = split_top(area, has_charts.into());
    if has_charts {
        pulse::draw(canvas, charts, scene);
    }
    figure.draw(canvas, area, scene)
}

/// Returns the key that leads from the chart to the lookup, or from a lookup that stands alone to a tree.
fn border_hint(canvas: &Canvas, area: Rect, inside: Rect, scene: &Scene) -> Option<Line<'static>> {
    if !frame::is_framed(canvas.layout, area) || scene.hides.controls {
        return None;
    }
    scene.ui.followed_query(scene.state)?;
    let lacks_tree = || {
        let has_room = lookup_map::lookup_height(scene, inside, canvas.frame.area()) < inside.height;
        !has_room && !needs_lookup(scene) && !scene.state.is_alone()
    };
    let (pane, purpose) = match canvas.layout.figure {
        Figure::Lookup if lacks_tree() => (Pane::Nodes, "tree"),
        Figure::Chart | Figure::Join if area.width < MIN_WIDTH_FOR_LONG_HINT => (Pane::Queries, "details"),
        Figure::Chart | Figure::Join => (Pane::Queries, "one lookup in detail"),
        _ => return None,
    };
    Some(Line::from(vec![
        Span::styled(format!("F{} ", View::Pane(pane).function_key()), scene.theme.strong_accent),
        Span::styled(purpose, scene.theme.quiet),
    ]))
}

fn title(scene: &Scene, figure: Figure) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let mut title = vec![part(0, "Queries", theme.strong)];
    let stands_for_queries =
        matches!(figure, Figure::Table | Figure::Chart | Figure::Idle | Figure::Lesson(LessonFigure::Map));
    if state.queries.is_empty() && scene.demo.own.queries.is_empty() && stands_for_queries {
        title.push(part(4, "none yet", theme.quiet));
    }
    title.extend(figure.title(scene).map(|name| part(1, name, Style::new())));
    if matches!(figure, Figure::Lesson(_)) {
        return title;
    }

    let in_flight = state.queries.running_count();
    if in_flight > 0 {
        let activity = if state.paused.is_some() { "paused" } else { "in flight" };
        title.push(part(1, format!("{in_flight} {activity}"), theme.active));
    }
    let done = rows::count(scene).saturating_sub(in_flight);
    if done > 0 {
        let qualifier = if state.queries.has_overflowed() { "last " } else { "" };
        title.push(part(2, format!("{qualifier}{done} done"), theme.quiet));
    }
    let received = usize::try_from(state.requests.received_count()).unwrap_or(usize::MAX);
    if received > 0 {
        title.push(part(3, format!("{} received", pluralize(received, "request")), theme.quiet));
    }
    title
}

/// Returns whether a script or a presenter is explaining the lookup, which then gets nearly all the room.
fn is_narrated(scene: &Scene) -> bool {
    !is_browsed(scene) && scene.hides.other_queries
}

/// Returns whether the user or a script has asked for another figure than the chart.
fn needs_lookup(scene: &Scene) -> bool {
    let ui = scene.ui;
    let has_other_figure = scene.hides.idle_hint && scene.chart_size.is_none();
    is_browsed(scene) || ui.lookup_view() != LookupView::Diagram || ui.guess().is_some() || has_other_figure
}

fn is_browsed(scene: &Scene) -> bool {
    frame::has_focus(scene, Pane::Queries) || frame::filter(scene, Pane::Queries).is_some()
}

fn name(scene: &Scene, query: &Query) -> String {
    if query.kind == Kind::Bootstrap {
        return query.kind.word().to_owned();
    }
    format!("{} {}", query.verb(), text::escape_key(&names::target(scene, query), MAX_KEY_WIDTH))
}
