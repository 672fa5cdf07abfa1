//! Previews of the Records and Requests panes, which show the newest entries in the rows that the main panes can spare.
//! Clicking a preview opens the full pane.

use ratatui::{layout::Rect, text::Line};

use super::{buckets, peers, records};
use crate::{
    ui::{
        ClickTarget, Pane, View,
        lists::requests::{ListedRequest, RequestsView},
    },
    view::{
        Scene,
        widgets::{
            areas::{PaneAreas, TABLE_OVERHEAD},
            canvas::{Canvas, padded, to_u16},
            columns::{Column, Columns, KeyText},
            frame,
            line::part,
            names::Label,
            request_status::{self, Listing},
            text,
        },
    },
};
use kadscope_engine::{dht::TAIL, state::records::RecordEntry};

/// The main panes reserve rows for a multiple of this many peers, so that their borders rarely move as peers join.
const PEERS_PER_STEP: usize = 4;

/// Shrinks the panes of the left column to the heights that a network of this size needs, and gives the freed rows to the previews.
pub(super) fn make_room(areas: PaneAreas, scene: &Scene, window: Rect, needs_address: bool) -> PaneAreas {
    let Scene { state, demo, .. } = *scene;
    if scene.hides.previews || demo.is_starting() {
        return areas;
    }
    // Ignore the temporary clients that another kadscope creates for direct requests, so that the borders do not move
    // when such a client comes and goes.
    let lasting_peers =
        state.peers.filter_candidates().take(areas.queries.height.into()).filter(|peer| !peer.is_temporary());
    let peer_count = demo.nodes.len().saturating_sub(1).max(lasting_peers.count());
    let width = areas.peers.width;
    let peers_heights = peers::height(scene, to_u16(peer_count), width)
        ..=peers::height(scene, to_u16(reserved_rows(peer_count, window)), width);
    let address_height = if needs_address { peers::address_height(scene, width) } else { 0 };
    areas
        .with_records(peers_heights, address_height, buckets::heights(scene, width), to_u16(state.records.len()))
        .with_requests()
}

/// Returns the number of peers that the Peers pane should have room for, including peers that may join later.
///
/// A tall window always reserves a spare row for a temporary peer. A short window reserves no rows if the node has no
/// peers, because the rows are needed for the empty buckets and for the advice that follows a failed command.
fn reserved_rows(peer_count: usize, window: Rect) -> usize {
    let least = match window.height {
        ..30 => peer_count,
        30..36 => peer_count.max(1),
        36.. => peer_count + 1,
    };
    least.next_multiple_of(PEERS_PER_STEP)
}

pub(super) fn draw(canvas: &mut Canvas, areas: &PaneAreas, scene: &Scene) {
    if !areas.records.is_empty() {
        draw_records(canvas, areas.records, scene);
    }
    if !areas.requests.is_empty() {
        draw_requests(canvas, areas.requests, scene);
    }
}

fn draw_records(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, theme, .. } = *scene;
    let total = state.records.len() as u64;
    let inside = draw_frame(canvas, area, scene, Pane::Records, "Records", total);
    if total == 0 {
        let message = if state.program.is_store_unreadable {
            "The program's store is not read."
        } else {
            "Nothing is stored here."
        };
        frame::draw_message(canvas, inside, theme.quiet, message);
        return;
    }

    let rows: Vec<&RecordEntry> =
        state.records.iter().take(usize::from(inside.height) - 1).map(|(_, record)| record).collect();
    let key = |record: &RecordEntry| state.key_label(&record.identity.key);
    let origin = |record: &RecordEntry, width: usize| {
        let peer = record.identity.provider().or(record.publisher).or(record.sender());
        peer.map_or_default(|peer| Label::short_or_you(scene, &peer).fit(width))
    };
    let widest = |format: &dyn Fn(&RecordEntry) -> String| {
        let widths = rows.iter().map(|record| text::width(&format(record)));
        widths.fold(TAIL, usize::max).min(usize::from(inside.width) / 3)
    };
    let columns = Columns::<&RecordEntry>::styled(|record| records::record_style(scene, record))
        .with(Column::text("key").width(widest(&key)), |record, _| KeyText(key(record)))
        .with(Column::text("value").width(11).fill(), |record, width| records::format_content(scene, record, width))
        .with(Column::text("from").width(widest(&|record| origin(record, usize::MAX))), |record, width| {
            origin(record, width)
        })
        .with(Column::number("expires").width(8), |record, width| records::format_expiry(scene, record, width));
    draw_table(canvas, padded(inside), scene, &columns, &rows);
}

fn draw_requests(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let log = &scene.state.requests;
    let total = log.received_count().saturating_add(log.outbound.attempt_count());
    let inside = draw_frame(canvas, area, scene, Pane::Requests, "Requests", total);
    let rows = ListedRequest::latest(log, RequestsView::All, inside.height.into());
    if rows.is_empty() {
        frame::draw_message(canvas, inside, scene.theme.quiet, "No requests yet. Every query sends some to its peers.");
        return;
    }

    let table = padded(inside);
    draw_table(canvas, table, scene, &request_status::columns(scene, Listing::Preview), &rows);
    canvas.dim(table, scene.theme);
}

/// Draws a frame whose title says how many of `total` rows it shows, and returns the area inside.
fn draw_frame(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, name: &'static str, total: u64) -> Rect {
    let room = u64::from(area.height - TABLE_OVERHEAD);
    let mut title = vec![part(0, name, scene.theme.strong)];
    if total > 0 {
        let count = if total > room { format!("newest {room} of {total}") } else { format!("{total}, newest first") };
        title.push(part(1, count, scene.theme.quiet));
    }
    let inside = frame::draw(canvas, area, scene, pane, title);
    canvas.add_click_target(area, ClickTarget::View(View::Pane(pane)));
    inside
}

fn draw_table<T>(canvas: &mut Canvas, area: Rect, scene: &Scene, columns: &Columns<T>, rows: &[T]) {
    let rest = canvas.write_above(area, vec![columns.titles(area.width, scene.theme.quiet)]);
    let lines: Vec<Line> = rows.iter().take(rest.height.into()).map(|row| columns.line(area.width, row)).collect();
    canvas.write_lines(rest, lines);
}
