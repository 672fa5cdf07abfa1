//! The queries: running ones, then the latest finished ones, in one row each above the picture of the followed one. `;`
//! shows them alone, as a table.

use ratatui::{
    layout::{Constraint, Layout, Margin, Rect},
    style::Style,
    text::{Line, Span, Text},
};

use super::{
    Scene,
    canvas::Canvas,
    columns::{Columns, KeyText},
    line::{self, Part, part},
    list, lookup, map, names, pane, pulse, script, text,
    theme::Theme,
};
use crate::ui::{ClickTarget, LookupPicture, Pane, Place, Row};
use kadscope_engine::{
    dht::{Cause, Kind, PeerId},
    state::{Lookup, Query, lookup::HopEnd},
};

const DISJOINT_PATHS: &str = "disjoint paths: the next requests cannot be predicted";

/// Peers listed by name for the next step of a query.
const NAMES: usize = 8;
/// Queries whose next step is shown above the panes.
const MAX_STEPPED: usize = 3;
/// Minimum height within the frame for the charts of the last minutes.
const PULSED: u16 = 24;
/// The rows of queries above a picture take this part of the height, more if they have the focus.
const ROWS: u16 = 7;
/// Columns of a key in such a row.
const MAX_KEY: usize = 40;
/// Minimum width for complete column titles.
const ROOMY: u16 = 100;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let inside = pane::draw(canvas, area, scene, Pane::Queries, title(scene));
    let (legend, more) = draw_inside(canvas, inside, scene);
    pane::foot(canvas, area, scene, legend, more);
}

/// Draws everything within the frame. Returns the legend, and whether there are more queries above and below.
pub(super) fn draw_inside(canvas: &mut Canvas, inside: Rect, scene: &Scene) -> (Line<'static>, [bool; 2]) {
    let caption = script::shown(scene);
    let inside = if caption.is_empty() { inside } else { script::draw(canvas, inside, scene, &caption) };
    let lines = u16::from(inside.height >= PULSED && caption.is_empty() && !scene.ui.has_one_picture());
    let [above, inside] = Layout::vertical([Constraint::Length(lines), Constraint::Fill(1)]).areas(inside);
    if lines > 0 {
        pulse::draw(canvas, above, scene);
    }
    let followed = scene.ui.followed(scene.state);
    if scene.ui.picture == LookupPicture::Off && !scene.state.queries.is_empty() {
        return (Line::default(), draw_list(canvas, inside, scene));
    }
    let (inside, more) = if scene.ui.is_in_tour() {
        (inside, [false, false]) // the sentences say enough
    } else {
        draw_rows(canvas, inside, scene, followed)
    };
    let inside = inside.inner(Margin::new(1, 0));
    let first = if followed.is_none() { script::first_search(scene) } else { None };
    let legend = match followed.or(first.as_ref()) {
        Some(query) => lookup::draw_in_pane(canvas, inside, scene, query),
        None => map::draw(canvas, inside, scene, caption.is_empty()),
    };
    (legend, more)
}

/// Draws one row per query, as many as are useful above a picture. Returns the area below them, and whether there are
/// more above and below.
fn draw_rows(canvas: &mut Canvas, area: Rect, scene: &Scene, followed: Option<&Query>) -> (Rect, [bool; 2]) {
    let Scene { state, ui, theme, .. } = *scene;
    let focused = pane::has_focus(scene, Pane::Queries);
    let filter = pane::filter(scene, Pane::Queries);
    let running = u16::try_from(state.queries.in_flight()).unwrap_or(u16::MAX).min(area.height / 4);
    let share = if focused || filter.is_some() { 3 } else { ROWS };
    let most = if ui.presents { 1 } else { (area.height / share).max(running) };
    let height = usize::from(most.max(1).min(area.height));
    let rows = ui.queries(Place::from(followed.map(|query| Row::Query(query.id))), state);
    let window =
        list::window(rows.above, rows.at, rows.below, (height, pane::clicked_line(scene, Pane::Queries)), |_| 1);
    let (mut lines, mut selected) = (Vec::new(), None);
    for ((_, query), nth) in window.rows.iter().zip(0..) {
        let is_selected = ui.query() == Some(query.id);
        let is_followed = followed.is_some_and(|followed| followed.id == query.id);
        let mut line = row(scene, query, is_followed, usize::from(area.width).saturating_sub(1));
        line.spans.insert(0, Span::styled(if is_selected { "›" } else { " " }, theme.strong));
        lines.push(line);
        let spot = Rect { y: area.y.saturating_add(nth), height: 1, ..area };
        canvas.mark(spot, ClickTarget::Row(Pane::Queries, Row::Query(query.id), Some(nth)));
        selected = selected.or((is_selected && focused).then_some(spot));
    }
    if let Some(filter) = filter.filter(|_| lines.is_empty()) {
        let words = format!(" No query matches “{}”. Press Esc to clear the filter.", text::clean(filter));
        lines.push(Line::styled(words, theme.quiet));
    }
    let below = canvas.write_above(area, lines);
    if let Some(spot) = selected {
        canvas.set_one_style(Rect { x: spot.x + 1, width: spot.width.saturating_sub(1), ..spot }, theme.selected);
    }
    (below, window.more)
}

/// Returns a query in one line. The result of the followed one is above its picture.
fn row(scene: &Scene, query: &Query, is_followed: bool, width: usize) -> Line<'static> {
    let Scene { theme, now, state, .. } = *scene;
    let counts = query.counts(now);
    let mark = glyph(theme, query);
    let target = text::clean_key(&query.target(), MAX_KEY);
    let name = vec![
        Span::styled(mark.to_string(), mark.style),
        Span::styled(format!(" {:<4} ", query.id.to_string()), theme.quiet),
        Span::styled(format!("{} {target}", query.kind.word()), theme.strong),
    ];
    let mut parts = vec![Part { priority: 0, spans: name }];
    if query.finished.is_none() && state.paused.is_some() {
        parts.push(part(2, "paused", theme.mark));
    }
    if is_followed {
        let failed = if counts.failed > 0 { format!(", {} failed", counts.failed) } else { String::new() };
        let is_over = query.lookup().is_some_and(|lookup| lookup.end == Some(HopEnd::ClosestAnswered));
        let open = if is_over && counts.open > 0 { format!(", {} not needed", counts.open) } else { String::new() };
        let counts = format!("{} asked, {} answered{failed}{open}", counts.asked, counts.answered);
        parts.extend((!scene.ui.asks_for_number()).then(|| part(1, counts, Style::new())));
    } else {
        let used = text::width(&target) + 24;
        let outcome = text::cut(&outcome(scene, query, true), width.saturating_sub(used).max(16)).into_owned();
        parts.push(part(1, outcome, Style::new()));
    }
    parts.push(part(3, text::duration(query.lasted(now)), theme.quiet));
    if is_followed {
        parts.extend(call(theme, query, 2));
        parts.extend((query.cause == Cause::Automatic).then(|| part(4, "automatic", theme.quiet)));
    }
    line::fit(parts, "  ", width)
}

/// Returns where the observed program started a query, with this priority, and its number there.
pub(super) fn call(theme: &Theme, query: &Query, priority: u8) -> Vec<Part> {
    let Some(call) = &query.call else { return Vec::new() };
    let source = call.source.iter().map(|source| part(priority, text::clean(source), theme.strong));
    source.chain([part(5, format!("kad's number {}", text::clean(&call.kad)), theme.quiet)]).collect()
}

/// Draws the list. Returns whether there are more rows above and below.
fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene) -> [bool; 2] {
    let Scene { theme, now, state, ui, .. } = *scene;
    let widest = |of: &dyn Fn(&Query) -> usize, least: usize, most: usize| {
        state.queries.iter().take(area.height.into()).map(of).max().unwrap_or(0).clamp(least, most)
    };
    let number = widest(&|query| query.id.to_string().len(), 2, 8);
    let kind = widest(&|query| query.kind.word().len(), 4, 9);
    let key = widest(&|query| text::width(&text::clean(&query.target())), 6, 40).min((area.width / 6).max(10).into());
    let is_roomy = area.width >= ROOMY;
    let [answered, failed] = if is_roomy { ["answered", "failed"] } else { ["answ", "fail"] };
    let columns = Columns::<(&Query, Vec<String>)>::new()
        .text("", [1, 1], 0, |(query, _), _| glyph(theme, query))
        .number("#", [number, number], 3, |(query, _), _| query.id.to_string())
        .text("kind", [kind, kind], 2, |(query, _), _| query.kind.word())
        .text("key", [key, key], 4, |(query, _), _| KeyText(query.target()))
        .number("asked", [5, 5], 6, |(query, _), _| query.counts(now).asked.to_string())
        .number(answered, [answered.len(); 2], 7, |(query, _), _| query.counts(now).answered.to_string())
        .number(failed, [failed.len(); 2], 8, |(query, _), _| query.counts(now).failed.to_string())
        .number("time", [6, 6], 5, |(query, _), _| text::duration(query.lasted(now)))
        .text("outcome", [if is_roomy { 24 } else { 16 }, usize::MAX], 1, |(_, outcome), _| {
            Text::raw(outcome.join("\n"))
        });

    let is_named = columns.width("key", area) > 0; // else the outcome contains kind and key
    let width = columns.width("outcome", area);
    let row = |(row, query): (Row, _)| {
        let words = outcome(scene, query, is_named);
        let mut lines = text::wrap(&words, width);
        let is_whole = ui.followed(state).is_none_or(|followed| followed.id == query.id);
        if !is_whole && lines.len() > 1 {
            lines = vec![format!("{}…", text::cut(&words, width.saturating_sub(1)).trim_end_matches('…'))];
        }
        (row, (query, lines))
    };
    let rows = ui.queries(ui.place_in(Pane::Queries), state);
    let height = (area.height.saturating_sub(1).into(), pane::clicked_line(scene, Pane::Queries));
    let window =
        list::window(rows.above.map(row), rows.at.map(row), rows.below.map(row), height, |(_, (_, lines))| lines.len());
    if window.rows.is_empty() {
        pane::say_unmatched(canvas, area, scene, "query", false);
        return [false, false];
    }
    columns.draw(canvas, area, scene, Pane::Queries, window.rows);
    window.more
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = scene;
    let flying = state.queries.in_flight();
    let mut title = vec![part(0, "Queries", theme.strong)];
    if flying > 0 {
        title.push(part(1, format!("{flying} in flight"), theme.mark));
    }
    if state.queries.len() > flying {
        title.push(part(2, format!("{} done", state.queries.len() - flying), theme.quiet));
    }
    title
}

/// Returns the mark for a query's state: running, succeeded or failed.
pub(super) fn glyph(theme: &Theme, query: &Query) -> Line<'static> {
    match (&query.finished, &query.verdict) {
        (None, _) => Line::styled("▸", theme.mark),
        (Some(_), Some(verdict)) if !verdict.is_ok() => Line::styled("✗", theme.bad),
        (Some(_), _) => Line::styled("✓", theme.good),
    }
}

/// Returns the result of a query, or its progress. `named` tells that kind and key are shown next to it.
pub(super) fn outcome(scene: &Scene, query: &Query, named: bool) -> String {
    let words = match (&query.verdict, query.finished) {
        (Some(verdict), _) if named => verdict.text.clone() + &query.late_text(),
        (Some(_), _) => query.said().unwrap_or_default(),
        (None, None) if query.asked == 0 => "starting…".to_owned(),
        (None, None) => acknowledged(query).unwrap_or_else(|| match query.counts(scene.now).open {
            0 => "asking…".to_owned(),
            open => format!("asking… {open} open"),
        }),
        (None, Some(_)) => "ended".to_owned(),
    };
    let words = if named || query.verdict.is_some() { words } else { format!("{}: {words}", query.target()) };
    let words =
        if query.cause == Cause::Automatic && !query.kind.asks_each() { format!("automatic: {words}") } else { words };
    let words = if scene.state.broken_by(query).is_empty() { words } else { format!("breaks a rule · {words}") };
    text::clean(&words).into_owned()
}

/// Returns how many of the peers that were asked to store a record acknowledged it; `None` if none were asked.
pub(super) fn acknowledged(query: &Query) -> Option<String> {
    let done = if query.kind.is_provide() { "sent to" } else { "acknowledged" };
    (query.stores > 0).then(|| format!("{done}: {} of {}", query.stored.len(), query.stores))
}

/// Returns what the next step does, for all queries; `None` if they are not paused.
pub(super) fn next_step(scene: &Scene) -> Option<String> {
    scene.state.paused?;
    if script::hides_next_step(scene) {
        return Some("guess the next step".to_owned());
    }
    if scene.state.queries.in_flight() == 0 {
        return Some("nothing to step: type a command".to_owned());
    }
    if scene.state.session.disjoint_paths {
        return Some(DISJOINT_PATHS.to_owned());
    }
    let running = || scene.state.queries.running();
    let asks: Vec<(&Query, Vec<PeerId>)> =
        running().map(|query| (query, lookup::next(scene, query))).filter(|(_, next)| !next.is_empty()).collect();
    let asked = asks.iter().take(MAX_STEPPED).map(|(query, next)| {
        let peers = names::several(scene, next, NAMES);
        if running().count() > 1 { format!("{} {peers}", query.id) } else { peers }
    });
    let asked = asked.collect::<Vec<_>>().join(" · ");
    if !asked.is_empty() {
        return Some(format!("next step asks {asked}"));
    }
    let lookups = || running().filter_map(|query| Some((query, query.lookup()?)));
    if lookups().any(|(_, lookup)| lookup.awaited_at(scene.now) > 0) {
        return Some("waiting for responses".to_owned());
    }
    let starts_next =
        |(query, lookup): (&Query, &Lookup)| query.kind == Kind::Bootstrap && lookup.ends(scene.now).is_some();
    let words = if lookups().any(starts_next) {
        "next step sends no request, or starts the next lookup"
    } else {
        "next step sends no request"
    };
    Some(words.to_owned())
}
