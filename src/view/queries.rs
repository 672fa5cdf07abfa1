//! The Queries pane: the list of queries and incoming requests, and below it one lookup or the map.

pub(super) mod idle;
pub(super) mod incoming;
mod table;

use std::time::Duration;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    Scene,
    canvas::{Canvas, padded, split_left, split_top, to_u16},
    line::{self, Part, part},
    list::{self, Overflow},
    lookup, names,
    pane::{self, Legend, Searched},
    pulse, text,
};
use crate::ui::{ClickTarget, LookupView, Pane, Row, RowAnchor};
use kadscope_engine::{
    command::ScriptVariable,
    dht::{Cause, Kind, SignedValue, describe_record_value, format_peer_count, pluralize},
    state::Query,
};

const SPINNER: [&str; 8] = ["⠋", "⠙", "⠹", "⠸", "⠼", "⠴", "⠦", "⠧"];
const SPINNER_INTERVAL: Duration = Duration::from_millis(100);
/// From this height on, the pane starts with charts of the last minutes.
const MIN_HEIGHT_FOR_CHARTS: u16 = 48;
/// A key in a row is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 24;
/// A row names at most this many peers of the next step.
const MAX_NAMED_NEXT: usize = 4;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = pane::draw(canvas, area, scene, Pane::Queries, title(scene));
    let (legend, overflow) = draw_contents(canvas, inside, scene);
    pane::draw_legend(canvas, area, scene, &legend, overflow);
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
pub(super) fn draw_contents(canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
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
        pane::draw_divider(canvas, rest, scene, Vec::new());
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
    let is_filtered = pane::filter(scene, Pane::Queries).is_some();
    let height = if pane::has_focus(scene, Pane::Queries) || is_filtered {
        area.height / 3
    } else if ui.is_presenting() || ui.spotlight(state).is_some() {
        1
    } else {
        (area.height / 8).max(to_u16(state.queries.running_count()).min(area.height / 3))
    };

    let rows = ui.query_rows(RowAnchor::from(followed.map(|query| Row::Query(query.id))), state);
    let size = (usize::from(height.max(1)), pane::clicked_line(scene, Pane::Queries));
    let window = list::window(rows.above, rows.current, rows.below, size, |_| 1);
    if window.rows.is_empty() && is_filtered {
        let (message, rest) = split_top(area, 1);
        pane::draw_no_match(canvas, message, scene, "query", Searched::All);
        return rest;
    }

    let name_width = window.rows.iter().map(|(_, query)| text::width(&name(query))).max().unwrap_or(0);
    let mut rest = area;
    for (line_index, (row, query)) in (0..).zip(&window.rows) {
        let (row_area, below) = split_top(rest, 1);
        let is_followed = followed.is_some_and(|followed| followed.id == query.id);
        let text_area = padded(row_area);
        canvas.render_widget(list_row(scene, query, is_followed, name_width, text_area.width.into()), text_area);
        canvas.add_click_target(row_area, ClickTarget::Row(Pane::Queries, *row, Some(line_index)));
        animate_if_running(canvas, scene, query);

        if let Some(style) = pane::selection_style(scene, Pane::Queries, *row) {
            canvas.print(row_area, row_area.x, row_area.y, &[Span::styled("›", theme.strong_accent)]);
            if style == theme.selected {
                canvas.replace_style(split_left(row_area, 1).1, style);
            }
        }
        rest = below;
    }
    rest
}

fn name(query: &Query) -> String {
    if query.kind == Kind::Bootstrap {
        return query.kind.word().to_owned();
    }
    format!("{} {}", query.kind.word(), text::escape_key(&query.format_target(), MAX_KEY_WIDTH))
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

    let name = name(query);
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

/// Returns a spinner for a running query, and otherwise a glyph for its state.
pub(super) fn glyph(scene: &Scene, query: &Query) -> Span<'static> {
    let theme = scene.theme;
    match (&query.finished, &query.verdict) {
        (None, _) if scene.state.paused.is_some() => Span::styled("‖", theme.active),
        (None, _) => {
            let frame = query.elapsed(scene.now).as_millis() / SPINNER_INTERVAL.as_millis() % SPINNER.len() as u128;
            Span::styled(SPINNER[usize::try_from(frame).unwrap_or(0)], theme.active)
        }
        (Some(_), Some(verdict)) if !verdict.is_ok() => Span::styled("✗", theme.bad),
        (Some(_), _) if !scene.state.visible_violations(query).is_empty() => Span::styled("✗", theme.bad),
        (Some(_), _) => Span::styled("✓", theme.good),
    }
}

/// Requests further frames if a query's spinner is turning.
pub(super) fn animate_if_running(canvas: &mut Canvas, scene: &Scene, query: &Query) {
    let is_time_passing = scene.ui.playback().is_none_or(|replay| replay.is_playing);
    canvas.drawn.is_animated |= query.finished.is_none() && scene.state.paused.is_none() && is_time_passing;
}

/// Returns a query's progress or result in a few words.
pub(super) fn summary(scene: &Scene, query: &Query) -> String {
    if matches!(scene.quiz(), Some(ScriptVariable::Holders | ScriptVariable::Asked | ScriptVariable::K)) {
        return String::new();
    }
    let counts = query.counts(scene.now);
    let mut parts = Vec::new();
    if !scene.state.visible_violations(query).is_empty() {
        parts.push("breaks a rule".to_owned());
    }

    if query.finished.is_some() {
        parts.push(short_result(scene, query));
    } else if query.store_requests > 0 {
        parts.push(format!("stored on {} of {}", query.stored_at.len(), query.store_requests));
    } else if counts.requests > 0 {
        parts.push(format!("{} responded", counts.responses));
        if counts.pending > 0 {
            parts.push(format!("{} waiting", counts.pending));
        }
    }
    if query.failed_stores > 0 {
        parts.push(format!("{} failed", pluralize(query.failed_stores as usize, "store")));
    }
    let lookup_failures = counts.failures + counts.timed_out;
    if lookup_failures > 0 {
        // After a number of stores, a bare count would read as stores that failed.
        let phase = if query.store_requests > 0 { " in lookup" } else { "" };
        parts.push(format!("{lookup_failures} failed{phase}"));
    }

    // The diagram shows the next peers of only one query.
    if scene.state.queries.running_count() > 1 {
        let next = lookup::next_peers(scene, query);
        if !next.is_empty() {
            parts.push(format!("next: {}", names::format_list(scene, &next, MAX_NAMED_NEXT)));
        }
    }
    text::escape(&parts.join(", ")).into_owned()
}

fn short_result(scene: &Scene, query: &Query) -> String {
    let Some(verdict) = &query.verdict else { return "ended".to_owned() };
    let opening_clause = || verdict.text.split(['.', ';', '(']).next().unwrap_or_default().trim_end().to_owned();
    if !verdict.is_ok() || query.finished_before_attach() || query.is_partly_observed() {
        return opening_clause();
    }
    match (query.kind, query.best_value()) {
        (Kind::Get, Some((value, _))) => {
            let holders = query.values.iter().find(|found| found.value == value).map(|found| &found.holders);
            let source = match holders.into_iter().flatten().flatten().count() {
                0 => "this node".to_owned(),
                count => format_peer_count(count),
            };
            if SignedValue::decode(&query.key, value).is_some() {
                return format!("IPNS record from {source}");
            }
            let value = describe_record_value(&query.key, value, query.wall_clock_start);
            format!("“{}” from {source}", text::truncate(&value, MAX_KEY_WIDTH))
        }
        (Kind::Put | Kind::Republish | Kind::Replicate, _) => {
            format!("stored on {}", format_peer_count(query.stored_at.len()))
        }
        (Kind::Provide | Kind::Reprovide, _) => format!("announced to {}", format_peer_count(query.stored_at.len())),
        (Kind::Providers, _) => pluralize(query.providers.len() + query.dropped_providers, "provider"),
        (Kind::Closest, _) => {
            format!("{} responded", format_peer_count(query.counts(scene.now).responses as usize))
        }
        // A bootstrap runs several lookups, so the same peer may respond more than once.
        (Kind::Bootstrap, _) => pluralize(query.counts(scene.now).responses as usize, "response"),
        (Kind::Get | Kind::Copies | Kind::ProviderCopies, _) => opening_clause(),
    }
}

/// Returns the complete result of a query, or its progress while it runs.
pub(super) fn outcome(scene: &Scene, query: &Query) -> String {
    match &query.verdict {
        Some(verdict) => text::escape(&format!("{}{}", verdict.text, query.late_responses_suffix())).into_owned(),
        None if query.requests == 0 && query.finished.is_none() => "starting…".to_owned(),
        None => summary(scene, query),
    }
}
