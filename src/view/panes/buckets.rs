//! The routing table pane: one row per bucket, with the bucket's prefix and peers. Peers are named if there is room.
//!
//! When zoomed, the pane shows the map instead. A wide window adds a column of details beside the map: the table, the
//! peers in one bucket, and the latest changes.

mod rows;

pub(crate) use rows::remote_lines;

use std::ops::RangeInclusive;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    peers::table::{self as peer_table, PeerRow},
    routing_changes,
};
use crate::{
    ui::{ClickTarget, Pane, Row, RowAnchor},
    view::{
        Scene,
        diagrams::map,
        widgets::{
            areas::{FRAME_HEIGHT, TABLE_OVERHEAD},
            canvas::{Canvas, padded, split_left, split_top, to_u16},
            frame::{self, Legend, Searched},
            line::{self, Part, part},
            list::{self, Overflow},
            names, peer_status,
            prose::Prose,
            text,
        },
    },
};
use kadscope_engine::{dht::Kind, dht::kad_index, format::pluralize, state::Query};
use rows::{Table, TableLayout, bucket_line, empty_runs, own_line, run_line};

/// The minimum width at which the zoomed pane shows the column of details beside the map.
const MIN_WIDTH_FOR_DETAILS: u16 = 110;
/// The width of the column of details.
const DETAILS_WIDTH: u16 = 60;
/// The rows for the latest routing table changes in the column of details, including their title.
const CHANGES_HEIGHT: u16 = 6;

/// The mark in front of a bucket's number if empty buckets directly above that bucket are omitted.
const GAP_MARK: &str = "⋮";

/// Returns the height that the pane needs for its frame and either the open bucket or the table with its note.
///
/// For an empty table, only the note counts. `heights` allows for the empty buckets of a node that is alone.
pub(crate) fn preferred_height(scene: &Scene, width: u16) -> u16 {
    let buckets = &scene.state.buckets;
    if let Some(cpl) = scene.ui.open_bucket() {
        let entries = buckets.get(cpl).map_or(1, |bucket| bucket.entries.len());
        return TABLE_OVERHEAD + 1 + to_u16(entries);
    }
    let note_height = table_problem(scene).map_or(0, |note| note.height(scene, width.saturating_sub(4).into()));
    let table_height = if buckets.entry_count() == 0 {
        FRAME_HEIGHT
    } else {
        TABLE_OVERHEAD + scene.state.bucket_count() - folded_count(scene) + 1
    };
    table_height + note_height
}

/// Returns the pane's minimum and preferred heights. On a real network, the minimum omits the empty buckets.
pub(super) fn heights(scene: &Scene, width: u16) -> RangeInclusive<u16> {
    let Scene { state, demo, ui, .. } = *scene;
    let preferred = preferred_height(scene, width);
    if scene.state.is_alone() {
        return preferred..=TABLE_OVERHEAD + scene.state.bucket_count() + 1;
    }
    // A demo always shows its empty buckets, because they are part of what it teaches.
    if demo.exists() || ui.open_bucket().is_some() || table_problem(scene).is_some() {
        return preferred..=preferred;
    }
    let empty_count = (0..state.bucket_count()).filter(|cpl| state.buckets.get(*cpl).is_none()).count();
    preferred + folded_count(scene) - to_u16(empty_count)..=preferred
}

/// Returns the rows that are saved by folding each run of empty buckets into one.
fn folded_count(scene: &Scene) -> u16 {
    empty_runs(scene).iter().map(|run| run.end() - run.start()).sum()
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, ui, .. } = *scene;
    let inside = frame::draw(canvas, area, scene, Pane::Buckets, title(scene, area.width));
    let shows_map = ui.is_zoomed() && state.buckets.entry_count() > 0 && map::fits(padded(inside));

    let (legend, overflow) = if shows_map && inside.width >= MIN_WIDTH_FOR_DETAILS {
        let (details, map_area) = split_left(inside, DETAILS_WIDTH);
        let table_legend = draw_details(canvas, details, scene);
        let map_legend = map::draw_own_table(canvas, padded(map_area), scene, Pane::Buckets);
        (map_legend.merged(table_legend), Overflow::default())
    } else if let Some(cpl) = ui.open_bucket() {
        (Legend::default(), draw_members(canvas, inside, scene, cpl))
    } else if shows_map && frame::filter(scene, Pane::Buckets).is_none() {
        let (summary, map_area) = split_top(inside, u16::from(ui.selected_bucket(state).is_some()));
        if let Some(cpl) = ui.selected_bucket(state) {
            canvas.render_widget(summary_line(scene, cpl, summary.width), padded(summary));
        }
        (map::draw_own_table(canvas, padded(map_area), scene, Pane::Buckets), Overflow::default())
    } else {
        draw_table(canvas, inside, scene)
    };
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

fn title(scene: &Scene, width: u16) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let mut title = vec![part(0, "Routing table", theme.strong)];
    if !scene.hides.peer_counts && state.buckets.entry_count() > 0 {
        title.push(part(1, pluralize(state.buckets.entry_count(), "peer"), theme.quiet));
        if !frame::fits_title(width, title.iter().cloned()) {
            title[1] = part(1, state.buckets.entry_count().to_string(), theme.quiet);
        }
    }
    title
}

/// Returns the legend of the table's glyphs. `skipped` is the number of empty buckets omitted for lack of room, and
/// `has_own_row` is true if this node's `@ you` row is visible.
fn legend(scene: &Scene, skipped: usize, has_own_row: bool) -> Legend {
    let Scene { state, theme, .. } = *scene;
    let mut legend = Legend::default();
    if state.buckets.entry_count() == 0 || scene.hides.peer_counts {
        return legend;
    }

    if skipped > 0 {
        legend.push_either(
            GAP_MARK,
            theme.active,
            [&format!("{skipped} empty not shown"), &format!("{skipped} empty")],
        );
    }

    let mut entries: Vec<_> = state.buckets.iter().flat_map(|bucket| &bucket.entries).collect();
    entries.sort_by_cached_key(|entry| peer_status::status(scene, &entry.peer));
    for label in entries.iter().map(|entry| peer_status::StatusLabel::for_peer(scene, &entry.peer)) {
        legend.push(label.glyph, label.style, label.word);
    }

    if key_bucket(scene).is_some_and(|cpl| cpl < state.bucket_count() || has_own_row) {
        legend.push("◆", theme.mark, "key");
    }
    if state.buckets.iter().any(|bucket| bucket.pending) {
        legend.push("+", theme.active, "pending");
    }
    legend
}

/// Draws the column of details: from top to bottom, the table, the peers in the selected or closest bucket, and the
/// latest changes. Returns the table's legend.
fn draw_details(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let Scene { state, ui, .. } = *scene;
    let table_height = (preferred_height(scene, area.width) - 2).max(state.bucket_count() + 2);
    let max_height = if ui.open_bucket().is_some() { area.height / 2 } else { area.height };
    let (table, rest) = split_top(area, table_height.min(max_height));
    let (legend, _) = draw_table(canvas, table, scene);

    let (_, rest) = split_top(rest, 1);
    let has_changes = !state.routing_changes.is_empty() && rest.height >= 2 * CHANGES_HEIGHT;
    let (members, changes) = split_top(rest, rest.height - if has_changes { CHANGES_HEIGHT } else { 0 });
    let closest_bucket = state.buckets.iter().last().map(|bucket| bucket.cpl);
    if let Some(cpl) = ui.selected_bucket(state).or(closest_bucket)
        && members.height >= 3
        && !scene.hides.peer_counts
    {
        draw_members(canvas, members, scene, cpl);
    }
    routing_changes::draw(canvas, changes, scene);
    legend
}

/// Returns the bucket that covers the key of the query being shown.
///
/// Returns `None` while the user is asked to guess the lookup's next step. A lookup starts with the peers in this
/// bucket, so marking the bucket would give away the answer.
fn key_bucket(scene: &Scene) -> Option<u16> {
    if scene.state.is_alone() || scene.hides.next_step {
        return None;
    }
    let has_key = |query: &&Query| query.kind != Kind::Bootstrap || query.finished.is_none();
    let lookup = scene.ui.followed_query(scene.state).filter(has_key).and_then(Query::lookup)?;
    Some(lookup.target.common_prefix(&scene.state.position))
}

/// Draws one row per bucket, followed by a row for this node. If the area is too short, this node's row is dropped
/// first, and then the rows of empty buckets.
fn draw_table(canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
    let Scene { state, demo, ui, theme, .. } = *scene;
    if scene.state.is_alone() && area.height >= scene.state.bucket_count() {
        return (draw_empty_table(canvas, area, scene), Overflow::default());
    }
    if state.buckets.entry_count() == 0 {
        table_problem(scene).unwrap_or_default().draw(canvas, area, scene, theme.quiet);
        return Default::default();
    }
    let mut cpls: Vec<u16> = ui.bucket_rows(RowAnchor::Top, state, demo).below.map(|(_, cpl)| cpl).collect();
    if cpls.is_empty() {
        frame::draw_no_match(canvas, area, scene, "bucket", Searched::All);
        return Default::default();
    }

    let height = usize::from(area.height.saturating_sub(1));
    let selected = ui.selected_bucket(state);
    let is_browsed = frame::has_focus(scene, Pane::Buckets) || frame::filter(scene, Pane::Buckets).is_some();
    let runs = if is_browsed { Vec::new() } else { empty_runs(scene) };
    cpls.retain(|cpl| runs.iter().all(|run| run.start() == cpl || !run.contains(cpl)));
    let mut skipped = Vec::new();
    while cpls.len() > height
        && let Some(index) = cpls.iter().rposition(|cpl| state.buckets.get(*cpl).is_none() && Some(*cpl) != selected)
    {
        let cpl = cpls.remove(index);
        skipped.extend(runs.iter().find(|run| run.contains(&cpl)).cloned().unwrap_or(cpl..=cpl));
    }
    let selected = selected.filter(|cpl| cpls.contains(cpl));
    let above = cpls.iter().copied().filter(|cpl| Some(*cpl) < selected).rev();
    let below = cpls.iter().copied().filter(|cpl| Some(*cpl) > selected);
    let clicked_line = if ui.open_bucket().is_none() { frame::clicked_line(scene, Pane::Buckets) } else { None };
    let window = list::window(above, selected, below, (height, clicked_line), |_| 1);

    let layout = TableLayout::new(scene, Table::own(state), area.width);
    let mut rest = canvas.write_above(area, vec![Line::styled(layout.titles(), theme.quiet)]);
    for (line_index, &cpl) in (0..).zip(&window.rows) {
        let (row_area, below) = split_top(rest, 1);
        match runs.iter().find(|run| run.contains(&cpl)) {
            Some(run) => canvas.render_widget(run_line(scene, run), row_area),
            None => draw_row(canvas, row_area, scene, &layout, cpl, line_index),
        }
        let has_pointer = frame::selection_style(scene, Pane::Buckets, Row::Bucket(cpl)).is_some();
        if cpl > 0 && skipped.contains(&(cpl - 1)) && !has_pointer {
            canvas.print(row_area, row_area.x, row_area.y, &[Span::styled(GAP_MARK, theme.active)]);
        }
        rest = below;
    }

    let has_own_row = !rest.is_empty();
    let rest = canvas.write_above(rest, vec![own_line(scene, &layout, area.width)]);
    if let Some(note) = table_problem(scene) {
        note.draw(canvas, rest, scene, theme.active);
    }
    let mut legend = legend(scene, skipped.len(), has_own_row);
    if window.rows.iter().any(|cpl| layout.shows_free_slots(scene, *cpl)) && !scene.hides.peer_counts {
        legend.push("·", theme.frame, "free");
    }
    (legend, Overflow { hidden: Some(cpls.len() - window.rows.len()), ..window.overflow })
}

/// Draws the row of a bucket. `line_index` counts the rows from the top of the list.
fn draw_row(canvas: &mut Canvas, area: Rect, scene: &Scene, layout: &TableLayout, cpl: u16, line_index: u16) {
    canvas.render_widget(bucket_line(scene, layout, cpl), area);
    canvas.add_click_target(area, ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), Some(line_index)));
    if let Some(style) = frame::selection_style(scene, Pane::Buckets, Row::Bucket(cpl)) {
        canvas.print(area, area.x, area.y, &[Span::styled("›", scene.theme.strong_accent)]);
        if style == scene.theme.selected {
            canvas.replace_style(split_left(area, 1).1, style);
        }
    }
}

/// Draws the first few buckets, all empty, of a node that knows no peers. If the area is too short, the column titles
/// are dropped first.
fn draw_empty_table(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let layout = TableLayout::new(scene, Table::own(scene.state), area.width);
    let count = scene.state.bucket_count();
    let (titles, rest) = split_top(area, u16::from(area.height > count + 1));
    let (rows, own_row) = split_top(rest, count);
    canvas.write_lines(titles, vec![Line::styled(layout.titles(), scene.theme.quiet)]);
    for (cpl, row) in (0..).zip(rows.rows()) {
        draw_row(canvas, row, scene, &layout, cpl, cpl);
    }
    canvas.write_lines(own_row, vec![own_line(scene, &layout, area.width)]);
    Legend::default().with("·", scene.theme.frame, "free").drawn_in(canvas, area)
}

/// Returns why the table is empty, or what else is wrong with it.
fn table_problem(scene: &Scene) -> Option<Prose> {
    let state = scene.state;
    if state.buckets.entry_count() > 0 {
        let peer = names::full(scene, &state.rejected_by()?);
        return Some(
            Prose::plain(&peer)
                .text(" will not add this node until this node knows another peer.")
                .markup(scene.command_hint(" Use `dial` to add a peer.")),
        );
    }
    if let Some(reason) = state.explain_empty_program_table() {
        return Some(Prose::plain(&format!("{reason}.")));
    }
    if state.peers.is_empty() || has_eligible_peer(scene) {
        return Some(Prose::new("All buckets are empty."));
    }

    let reason = state.explain_gone_servers().unwrap_or_else(|| match state.peers.server_count() {
        0 => format!("no known peer has identified as a server for {}", state.session.protocol),
        1 => "the only known server has no dialable address".to_owned(),
        servers => format!("none of the {servers} known servers has a dialable address"),
    });
    Some(Prose::plain(&format!("All buckets are empty: {reason}.")))
}

/// Returns whether a connected server qualifies for the routing table.
///
/// The node reports its table later than it reports the peer, so the table may still look empty for a moment.
fn has_eligible_peer(scene: &Scene) -> bool {
    let peers = &scene.state.peers;
    let mut connected = peers.iter().take(peers.connected_count());
    connected
        .any(|peer| peer.is_server == Some(true) && crate::view::widgets::peer_status::dialable_address(peer).is_some())
}

/// Returns a one-line summary of a bucket, such as `Bucket #0 · 4/20 · index 255 · 50% of the keyspace`.
fn summary_line(scene: &Scene, cpl: u16, width: u16) -> Line<'static> {
    let Scene { state, theme, .. } = *scene;
    let bucket = state.buckets.get(cpl);
    let entries = bucket.map_or(0, |bucket| bucket.entries.len());
    let mut parts = vec![
        part(0, format!("Bucket #{cpl}"), theme.strong),
        part(1, format!("{entries}/{}", state.session.k), Style::new()),
        part(3, format!("index {}", kad_index(cpl)), theme.quiet),
        part(4, format!("{} of the keyspace", text::format_keyspace_share(cpl)), theme.quiet),
        part(5, "least recently connected first", theme.quiet),
    ];
    if bucket.is_some_and(|bucket| bucket.pending) {
        parts.insert(2, part(2, "1 pending", theme.active));
    }
    line::fit(parts, &Span::styled(" · ", theme.quiet), width.saturating_sub(2).into())
}

/// Lists the peers in one bucket.
fn draw_members(canvas: &mut Canvas, area: Rect, scene: &Scene, cpl: u16) -> Overflow {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let (summary, list) = split_top(area, 1);
    canvas.render_widget(summary_line(scene, cpl, area.width), padded(summary));
    if state.buckets.get(cpl).is_none() {
        let advice = scene.command_hint(" A lookup or `bootstrap` may find such peers.");
        Prose::new("No known peer has this prefix.").markup(advice).draw(canvas, list, scene, theme.quiet);
        return Overflow::default();
    }

    let rows = ui.bucket_peer_rows(cpl, ui.anchor_for(Pane::Buckets), state, demo);
    let window = frame::visible_rows(scene, Pane::Buckets, list, rows);
    let rows = window.rows.into_iter();
    let rows = rows.map(|(row, entry)| (row, PeerRow::from_entry(entry, cpl, state.peers.get(&entry.peer))));
    peer_table::draw(canvas, list, scene, Pane::Buckets, rows.collect());
    window.overflow
}
