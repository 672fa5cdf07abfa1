//! The Queries pane: the list of queries and incoming requests, and below it one lookup, the map, or both. If the
//! chart fits, it takes their place.

pub(crate) mod chart;
mod copies;
mod hops;
pub(crate) mod idle;
pub(crate) mod incoming;
mod list_heights;
pub(super) mod lone;
mod lookup_map;
mod outdated;
mod rows;
mod table;

use ratatui::{
    layout::{Margin, Rect},
    style::Style,
    text::{Line, Span},
};

use self::{chart::Chart, idle::LessonFigure, list_heights::ListHeights, rows::VisibleQueries};
use crate::{
    ui::{ChartStatus, ClickTarget, LookupView, Pane, View},
    view::{
        Scene,
        diagrams::lookup,
        widgets::{
            canvas::{Canvas, QueriesFigure, padded, split_left, split_top, to_u16},
            detail::Detail,
            frame::{self, Legend},
            line::{self, Part, part},
            list::Overflow,
            names, pulse,
            query_status::{animate_if_running, glyph, summary},
            text,
        },
    },
};
use kadscope_engine::{dht::Kind, format::pluralize, state::Query};

/// The minimum height at which the pane shows a row of recent activity charts at the top, even when not zoomed.
const MIN_HEIGHT_FOR_CHARTS: u16 = 48;
const MIN_ZOOMED_HEIGHT_FOR_CHARTS: u16 = 24;
/// The minimum height at which a plain divider is drawn below the lists. In a shorter area, the divider is drawn only
/// if it carries a count of hidden rows, such as `3 more done`.
const MIN_HEIGHT_FOR_BARE_DIVIDER: u16 = 12;
/// In a narrower pane, the hint on the border is short, which leaves room for the legend.
const MIN_WIDTH_FOR_LONG_HINT: u16 = 70;
/// A key in a row is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 24;

/// Draws the pane. A `detail` about the selection in another pane takes the place of the lookup.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, detail: Option<Detail>) {
    let inside = area.inner(Margin::new(1, 1));
    // Only the title of a pane without a query differs.
    let has_chart =
        scene.ui.followed_query(scene.state).is_none() && Chart::new(canvas, padded(inside), scene).is_some();
    let has_detail = detail.is_some();
    let title = title(scene, inside, has_detail, has_chart);
    let inside = frame::draw(canvas, area, scene, Pane::Queries, title);
    let (legend, overflow) = match detail {
        Some(detail) => {
            let visible = visible_queries(scene, None, list_heights::query_limit(scene, inside, None));
            let rest = if scene.state.queries.is_empty() {
                canvas.write_above(inside, vec![Line::styled(" No queries yet.", scene.theme.quiet)])
            } else {
                draw_list(canvas, inside, scene, &visible, None)
            };
            detail.draw(canvas, rest, scene, &visible.format_hidden_count())
        }
        None => draw_contents(canvas, inside, scene),
    };
    if canvas.drawn.chart == ChartStatus::Absent && !has_detail && Chart::fits_if_zoomed(canvas, scene) {
        canvas.drawn.chart = ChartStatus::NeedsZoom;
    }

    let offers_tree = !has_detail && lacks_tree(canvas, inside, scene);
    let hint = border_hint(canvas, area, scene, offers_tree);
    let hint_width = hint.as_ref().map_or(0, |hint| to_u16(hint.width()) + 3);
    frame::draw_legend(canvas, Rect { width: area.width.saturating_sub(hint_width), ..area }, scene, &legend, overflow);
    if let Some(hint) = hint {
        frame::print_on_border(canvas, area, area.right() - hint_width - 1, area.bottom() - 1, hint.spans);
    }
}

/// Draws the chart without a frame, above its legend.
pub(crate) fn draw_bare(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let (contents, last_row) = split_top(area, area.height.saturating_sub(1));
    let legend = match Chart::new(canvas, padded(contents), scene) {
        Some(chart) => chart.draw(canvas, padded(contents)),
        None => draw_contents(canvas, contents, scene).0,
    };
    legend.register(canvas, contents);

    // Nothing else on this screen says why it stands still.
    let hint = if scene.ui.is_frozen() {
        format_hint(scene, "!", "unfreeze the screen")
    } else if scene.state.paused.is_some() {
        format_hint(scene, "Alt-P", "resume the paused queries")
    } else {
        format_hint(scene, "+", "all panes")
    };
    let width = usize::from(padded(last_row).width).saturating_sub(hint.width() + 2);
    canvas.render_widget(legend.to_line(scene, width), last_row);
    canvas.render_widget(hint.right_aligned(), padded(last_row));
}

/// Returns whether a lookup stands without a tree, although nobody has asked for that.
fn lacks_tree(canvas: &Canvas, inside: Rect, scene: &Scene) -> bool {
    canvas.drawn.queries_figure == QueriesFigure::Lookup
        && !chart::needs_lookup(scene)
        && scene.ui.followed_query(scene.state).is_some()
        && !scene.state.is_alone()
        && lookup_map::lookup_height(scene, inside, canvas.frame.area()) >= inside.height
}

/// Returns the key that leads from the chart to the lookup, or from that to the chart or a tree.
fn border_hint(canvas: &Canvas, area: Rect, scene: &Scene, offers_tree: bool) -> Option<Line<'static>> {
    let key_of = |pane: Pane| format!("F{}", View::Pane(pane).function_key());
    let (key, purpose) = match canvas.drawn.chart {
        _ if !frame::is_framed(canvas, area) || scene.hides.controls => return None,
        ChartStatus::Absent if offers_tree => (key_of(Pane::Nodes), "tree"),
        ChartStatus::Absent => return None,
        ChartStatus::NeedsZoom => ("+".to_owned(), "chart"),
        ChartStatus::Shown { .. } if scene.ui.followed_query(scene.state).is_none() => return None,
        ChartStatus::Shown { .. } if area.width < MIN_WIDTH_FOR_LONG_HINT => (key_of(Pane::Queries), "details"),
        ChartStatus::Shown { .. } => (key_of(Pane::Queries), "one lookup in detail"),
    };
    Some(format_hint(scene, &key, purpose))
}

fn format_hint(scene: &Scene, key: &str, purpose: &'static str) -> Line<'static> {
    Line::from(vec![
        Span::styled(format!("{key} "), scene.theme.strong_accent),
        Span::styled(purpose, scene.theme.quiet),
    ])
}

fn title(scene: &Scene, inside: Rect, has_detail: bool, has_chart: bool) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let mut title = vec![part(0, "Queries", theme.strong)];
    if !has_detail {
        let figure = LessonFigure::new(scene, padded(inside)).filter(|_| !shows_table(scene));
        if state.queries.is_empty() && matches!(figure, None | Some(LessonFigure::Map)) {
            title.push(part(4, "none yet", theme.quiet));
        }
        title.extend(
            figure
                .as_ref()
                .map(LessonFigure::title)
                .or_else(|| view_name(scene, has_chart))
                .map(|name| part(1, name, Style::new())),
        );
        if figure.is_some() {
            return title;
        }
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

/// Returns the name of the current view for the pane's title, such as `table` or `timeline`. The default view, the
/// diagram of a lookup, has no name.
fn view_name(scene: &Scene, has_chart: bool) -> Option<&'static str> {
    match (scene.ui.lookup_view(), scene.ui.followed_query(scene.state)) {
        _ if shows_table(scene) => Some("table"),
        (_, None) if has_chart => None,
        (_, None) => (idle::has_map(scene) || scene.state.is_alone()).then_some(idle::OWN_TREE_TITLE),
        (LookupView::Timeline, Some(_)) => Some("timeline"),
        (_, Some(_)) => None,
    }
}

/// Draws everything inside the frame. Returns the legend, and whether queries are hidden.
pub(crate) fn draw_contents(canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
    let Scene { state, ui, .. } = *scene;
    let min_height = if ui.is_zoomed() { MIN_ZOOMED_HEIGHT_FOR_CHARTS } else { MIN_HEIGHT_FOR_CHARTS };
    let has_charts = !scene.hides.extras && area.height >= min_height;
    let (charts, area) = split_top(area, has_charts.into());
    if has_charts {
        pulse::draw(canvas, charts, scene);
    }

    if shows_table(scene) {
        let legend = Legend::default().with(";", scene.theme.strong_accent, "diagram");
        return (legend, table::draw(canvas, area, scene));
    }
    if let Some(figure) = LessonFigure::new(scene, padded(area)) {
        return (figure.draw(canvas, padded(area), scene), Overflow::default());
    }

    if let Some(chart) = Chart::new(canvas, padded(area), scene) {
        return (chart.draw(canvas, padded(area)), Overflow::default());
    }

    let followed = ui.followed_query(state).filter(|query| ui.is_query_listed(query, state, scene.demo));
    if followed.is_none() && frame::filter(scene, Pane::Queries).is_some() {
        return (Legend::default(), table::draw(canvas, area, scene));
    }

    let puts_peers_first = canvas.layout.puts_peers_first(scene);
    let Some(query) = followed else {
        let rest = draw_lists(canvas, area, scene, None, &ListHeights::new(scene, area, None, puts_peers_first));
        return (idle::draw(canvas, rest, scene), Overflow::default());
    };

    let (top, map_area) = split_top(area, lookup_map::lookup_height(scene, area, canvas.frame.area()));
    if map_area.is_empty()
        && let Some(legend) = outdated::replace_lookup(canvas, area, scene, query)
    {
        return (legend, Overflow::default());
    }
    let rest = draw_lists(canvas, top, scene, followed, &ListHeights::new(scene, top, followed, puts_peers_first));
    let lookup_legend = lookup::draw(canvas, rest, scene, query);
    if map_area.is_empty() {
        return (lookup_legend, Overflow::default());
    }
    (lookup_map::draw(canvas, map_area, scene, query, &lookup_legend), Overflow::default())
}

/// Draws the list of queries, the list of incoming requests, and a divider that says how many entries did not fit.
/// Returns the remaining area below.
fn draw_lists(canvas: &mut Canvas, area: Rect, scene: &Scene, followed: Option<&Query>, heights: &ListHeights) -> Rect {
    let visible = visible_queries(scene, followed, heights.queries);
    let rest = draw_list(canvas, area, scene, &visible, followed);
    let rest = incoming::draw(canvas, rest, scene, heights.incoming);

    let mut notes = vec![visible.format_hidden_count()];
    if heights.hidden_incoming > 0 {
        notes.push(format!("{} more from peers", heights.hidden_incoming));
    }
    notes.retain(|note| !note.is_empty() && !is_narrated(scene));
    let omits_bare_divider = area.height < MIN_HEIGHT_FOR_BARE_DIVIDER || canvas.layout.picture.is_some();
    let is_unneeded = omits_bare_divider && notes.is_empty();
    if rest.height == area.height || is_unneeded || !heights.has_room_for_divider {
        return rest;
    }

    frame::draw_divider(canvas, rest, scene, Vec::new());
    frame::draw_note_on_divider(canvas, rest, scene, &notes.join(" · "));
    split_top(rest, 1).1
}

/// Returns whether the user has chosen a table of the queries instead of a lookup.
fn shows_table(scene: &Scene) -> bool {
    scene.ui.lookup_view() == LookupView::QueryTable && !scene.state.queries.is_empty()
}

/// Returns whether a script or a presenter is explaining the lookup, which then gets nearly all the room.
fn is_narrated(scene: &Scene) -> bool {
    !is_browsed(scene) && scene.hides.other_queries
}

fn is_browsed(scene: &Scene) -> bool {
    frame::has_focus(scene, Pane::Queries) || frame::filter(scene, Pane::Queries).is_some()
}

fn visible_queries<'a>(scene: &Scene<'a>, followed: Option<&Query>, height: u16) -> VisibleQueries<'a> {
    VisibleQueries::new(scene, followed.map(|query| query.id), height.into(), |_| 1)
}

/// Draws one row per query. Returns the area below them.
fn draw_list(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    visible: &VisibleQueries,
    followed: Option<&Query>,
) -> Rect {
    let theme = scene.theme;
    let name_width = visible.queries.iter().map(|query| text::width(&name(scene, query))).max().unwrap_or(0);
    let mut rest = area;
    for (line_index, (row, query)) in (0..).zip(visible.rows()) {
        let (row_area, below) = split_top(rest, 1);
        let is_followed = followed.is_some_and(|followed| followed.id == query.id);
        let is_drawn = is_followed && canvas.drawn.queries_figure == QueriesFigure::Lookup;
        let text_area = padded(row_area);
        canvas.render_widget(list_row(scene, query, is_drawn, name_width, text_area.width.into()), text_area);
        canvas.add_click_target(row_area, ClickTarget::Row(Pane::Queries, row, Some(line_index)));
        animate_if_running(canvas, scene, query);

        let selection = frame::selection_style(scene, Pane::Queries, row);
        if selection.is_some() || (is_drawn && scene.state.queries.running_count() > 1) {
            canvas.print(row_area, row_area.x, row_area.y, &[Span::styled("›", theme.strong_accent)]);
        }
        if selection == Some(theme.selected) {
            canvas.replace_style(split_left(row_area, 1).1, theme.selected);
        }
        rest = below;
    }
    rest
}

fn name(scene: &Scene, query: &Query) -> String {
    if query.kind == Kind::Bootstrap {
        return query.kind.word().to_owned();
    }
    format!("{} {}", query.verb(), text::escape_key(&names::target(scene, query), MAX_KEY_WIDTH))
}

fn list_row(scene: &Scene, query: &Query, is_drawn: bool, name_width: usize, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let is_running = query.finished.is_none();
    let is_background = rows::is_background(query);
    let name_style = if is_drawn { theme.strong } else { Style::new() };
    let name_style = if is_background { theme.quiet } else { name_style };
    let summary_style = if is_running && !is_background { theme.active } else { theme.quiet };

    let name = name(scene, query);
    let padding = " ".repeat(name_width - text::width(&name) + 2);
    let mut line =
        Line::from(vec![glyph(scene, query), Span::raw(" "), Span::styled(name, name_style), Span::raw(padding)]);
    line.push_span(Span::styled(summary(scene, query), summary_style));
    if let Some(source) = query.call.as_ref().and_then(|call| call.source.as_ref()) {
        line.push_span(Span::styled(format!(" · {}", text::escape(source)), theme.quiet));
    }

    // Hide the elapsed time of a paused query, because it would only measure how long the user has kept it paused.
    let time = if is_running && state.paused.is_some() {
        "paused".to_owned()
    } else {
        text::format_short_duration(query.elapsed(now))
    };
    // At a glance, `#1` would be taken for a bucket.
    let numbered = is_browsed(scene).then(|| format!("{}  {time:>6}", query.id));
    let ending = numbered.into_iter().chain([time]).find(|ending| line.width() + 2 + ending.len() <= width);
    if let Some(ending) = ending {
        line.push_span(Span::styled(format!("{ending:>0$}", width - line.width()), theme.quiet));
    }
    line::truncate(line, width)
}
