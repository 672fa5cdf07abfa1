//! The Queries pane: the list of queries and incoming requests, and below it one lookup or the map.

mod copies;
mod hops;
pub(crate) mod idle;
pub(crate) mod incoming;
mod table;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{ClickTarget, LookupView, Pane, Row, RowAnchor},
    view::{
        Scene,
        diagrams::lookup,
        widgets::{
            canvas::{Canvas, padded, split_left, split_top, to_u16},
            detail::Detail,
            frame::{self, Legend, Searched},
            line::{self, Part, part},
            list::{self, Overflow},
            pulse,
            query_status::{animate_if_running, glyph, summary},
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Cause, Kind},
    format::format_omitted,
    state::Query,
};

/// From this height on, the pane starts with charts of the last minutes.
const MIN_HEIGHT_FOR_CHARTS: u16 = 48;
/// A key in a row is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 24;
/// Draws the pane. A `detail` about the selection in another pane takes the place of the lookup.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, detail: Option<Detail>) {
    let inside = frame::draw(canvas, area, scene, Pane::Queries, title(scene));
    let (legend, overflow) = match detail {
        Some(detail) => {
            let rest = draw_list_above_detail(canvas, inside, scene);
            detail.draw(canvas, rest, scene)
        }
        None => draw_contents(canvas, inside, scene),
    };
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

/// Draws the first rows of the list, which are the running queries. Returns the area below them.
fn draw_list_above_detail(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let queries = &scene.state.queries;
    let note = |text: String| vec![Line::styled(format!(" {text}"), scene.theme.quiet)];
    if queries.is_empty() {
        return canvas.write_above(area, note("No queries yet.".to_owned()));
    }

    let rest = draw_list(canvas, area, scene, None);
    match queries.running_count().saturating_sub((area.height - rest.height).into()) {
        0 => rest,
        hidden => canvas.write_above(rest, note(format!("  {} in flight", format_omitted(hidden)))),
    }
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let in_flight = state.queries.running_count();
    let mut title = vec![part(0, "Queries", theme.strong)];
    if in_flight > 0 {
        title.push(part(1, format!("{in_flight} in flight"), theme.active));
    }
    if state.queries.len() > in_flight {
        title.push(part(2, format!("{} done", state.queries.len() - in_flight), theme.quiet));
    }
    if state.requests.received_count() > 0 {
        title.push(part(3, format!("{} incoming", state.requests.received_count()), theme.quiet));
    }
    title
}

/// Draws everything inside the frame. Returns the legend, and whether queries are hidden.
pub(crate) fn draw_contents(canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
    let Scene { state, ui, .. } = *scene;
    let has_charts = !ui.is_presenting()
        && ui.active_script().is_none()
        && (ui.is_zoomed() && area.height >= 24 || area.height >= MIN_HEIGHT_FOR_CHARTS);
    let (charts, area) = split_top(area, has_charts.into());
    if has_charts {
        pulse::draw(canvas, charts, scene);
    }
    if ui.lookup_view() == LookupView::Hidden && !state.queries.is_empty() {
        return (Legend::default(), table::draw(canvas, area, scene));
    }
    if let Some(legend) = idle::draw_lesson_figure(canvas, padded(area), scene) {
        return (legend, Overflow::default());
    }

    let followed = ui.followed_query(state);
    let mut rest = draw_list(canvas, area, scene, followed);
    rest = incoming::draw(canvas, rest, scene, if area.height < 20 && followed.is_some() { 2 } else { 3 });
    if rest.height < area.height && area.height >= 12 {
        frame::draw_divider(canvas, rest, scene, Vec::new());
        rest = split_top(rest, 1).1;
    }
    let legend = match followed {
        Some(query) => lookup::draw(canvas, rest, scene, query),
        None => idle::draw(canvas, rest, scene),
    };
    (legend, Overflow::default())
}

/// Draws one row per query, for as many as fit above a diagram. Returns the area below them.
fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene, followed: Option<&Query>) -> Rect {
    let Scene { state, ui, theme, .. } = *scene;
    let is_filtered = frame::filter(scene, Pane::Queries).is_some();
    let height = if frame::has_focus(scene, Pane::Queries) || is_filtered {
        area.height / 3
    } else if ui.is_presenting() || ui.spotlight(state).is_some() {
        1
    } else {
        (area.height / 8).max(to_u16(state.queries.running_count()).min(area.height / 3))
    };

    let rows = ui.query_rows(RowAnchor::from(followed.map(|query| Row::Query(query.id))), state);
    let size = (usize::from(height.max(1)), frame::clicked_line(scene, Pane::Queries));
    let window = list::window(rows.above, rows.current, rows.below, size, |_| 1);
    if window.rows.is_empty() && is_filtered {
        let (message, rest) = split_top(area, 1);
        frame::draw_no_match(canvas, message, scene, "query", Searched::All);
        return rest;
    }

    let name_width = window.rows.iter().map(|(_, query)| text::width(&name(scene, query))).max().unwrap_or(0);
    let mut rest = area;
    for (line_index, (row, query)) in (0..).zip(&window.rows) {
        let (row_area, below) = split_top(rest, 1);
        let is_followed = followed.is_some_and(|followed| followed.id == query.id);
        let text_area = padded(row_area);
        canvas.render_widget(list_row(scene, query, is_followed, name_width, text_area.width.into()), text_area);
        canvas.add_click_target(row_area, ClickTarget::Row(Pane::Queries, *row, Some(line_index)));
        animate_if_running(canvas, scene, query);

        if let Some(style) = frame::selection_style(scene, Pane::Queries, *row) {
            canvas.print(row_area, row_area.x, row_area.y, &[Span::styled("›", theme.strong_accent)]);
            if style == theme.selected {
                canvas.replace_style(split_left(row_area, 1).1, style);
            }
        }
        rest = below;
    }
    rest
}

fn name(scene: &Scene, query: &Query) -> String {
    if query.kind == Kind::Bootstrap {
        return query.kind.word().to_owned();
    }
    format!("{} {}", query.kind.word(), text::escape_key(&scene.state.target_label(query), MAX_KEY_WIDTH))
}

fn list_row(scene: &Scene, query: &Query, is_followed: bool, name_width: usize, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let is_running = query.finished.is_none();
    let is_background = query.cause == Cause::Automatic && query.kind.is_automatic();
    let (name_style, summary_style) = match (is_background, is_running) {
        (true, _) => (theme.quiet, theme.quiet),
        (false, true) => (theme.strong, theme.active),
        (false, false) => (if is_followed { theme.strong } else { Style::new() }, theme.quiet),
    };

    let name = name(scene, query);
    let padding = " ".repeat(name_width - text::width(&name) + 2);
    let mut line =
        Line::from(vec![glyph(scene, query), Span::raw(" "), Span::styled(name, name_style), Span::raw(padding)]);
    line.push_span(Span::styled(summary(scene, query), summary_style));
    if let Some(source) = query.call.as_ref().and_then(|call| call.source.as_ref()) {
        line.push_span(Span::styled(format!(" · {}", text::escape(source)), theme.quiet));
    }

    // The time of a paused query would only measure how long the viewer takes.
    let time = if is_running && state.paused.is_some() {
        "paused".to_owned()
    } else {
        text::format_short_duration(query.elapsed(now))
    };
    let number = query.id.to_string();
    let ending =
        [format!("{number}  {time:>6}"), time].into_iter().find(|ending| line.width() + 2 + ending.len() <= width);
    if let Some(ending) = ending {
        line.push_span(Span::styled(format!("{ending:>0$}", width - line.width()), theme.quiet));
    }
    line::truncate(line, width)
}
