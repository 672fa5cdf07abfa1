//! A compact layout of the Queries pane for networks of up to three nodes. It is used when the window is slightly too
//! short for the regular map below the lookup.
//!
//! The lists, the lookup and the map get just enough rows to show every node, so all three fit in a 120×30 window.

use ratatui::{layout::Rect, text::Span};

use super::{
    draw_lists,
    idle::KEY_TREE_TITLE,
    is_browsed,
    list_heights::{self, ListHeights},
};
use crate::view::{
    Scene,
    diagrams::{lookup, map::KeyMap},
    widgets::{
        areas::{self, FRAME_HEIGHT},
        canvas::{Canvas, padded, split_top},
        frame::{self, Legend},
    },
};
use kadscope_engine::{
    dht::Kind,
    state::{Peer, Query},
};

const MAX_PEERS: usize = 2;
/// The rows that the queries and the incoming requests share.
const LIST_ROWS: u16 = 4;
/// The rows above the map: the lists, a divider, and the lookup, which has two lines of text, the column titles, three
/// nodes and the key.
const TOP_HEIGHT: u16 = LIST_ROWS + 8;
/// The rows of the map: a divider, up to four rows of forks, and one row each for the nodes' glyphs, claimed names and
/// IDs.
const MAP_HEIGHT: u16 = 8;
/// The minimum width for this layout. In a narrower pane, the lookup's two lines of text cannot hold both its result
/// and the cause of a delay.
const MIN_WIDTH: u16 = 66;

/// Returns whether the compact layout can be used without hiding a peer or a running query. It is never used while the
/// user browses the queries, because their list then gets more rows.
pub(super) fn fits(scene: &Scene, area: Rect, window: Rect, query: &Query) -> bool {
    let Scene { state, demo, .. } = *scene;
    let usual_height = areas::usual_body_height(window).saturating_sub(FRAME_HEIGHT);
    // Tolerate the loss of one row to a long result in the Command pane. Only the deepest maps need all their rows.
    let height = usual_height.min(area.height + 1);
    let has_room = height >= TOP_HEIGHT + MAP_HEIGHT && area.width >= MIN_WIDTH;

    let is_drawn =
        |peer: &&Peer| !peer.is_gone() || query.lookup().is_some_and(|lookup| lookup.peer(&peer.id).is_some());
    let peer_counts = [
        demo.nodes.len().saturating_sub(1),
        state.peers.iter().filter(|peer| !peer.is_temporary()).filter(is_drawn).take(MAX_PEERS + 1).count(),
        state.crawls.latest.as_ref().map_or(0, |crawl| crawl.peers.len()),
        query.lookup().map_or(0, |lookup| lookup.peers.len()),
    ];
    let is_tiny = scene.small_network_size().is_some() && peer_counts.iter().all(|count| *count <= MAX_PEERS);
    let are_lists_short = !is_browsed(scene) && list_heights::essential_queries(scene, Some(query)) <= LIST_ROWS;
    has_room && is_tiny && are_lists_short && !scene.hides.previews && query.kind != Kind::Bootstrap
}

/// Draws the lists, the lookup and the map, and returns one legend for all of them.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let (top, bottom) = split_top(area, TOP_HEIGHT);
    let heights = ListHeights::with_total(scene, top, query, LIST_ROWS);
    let lookup_area = draw_lists(canvas, top, scene, Some(query), &heights);
    let lookup_legend = lookup::draw(canvas, lookup_area, scene, query);

    let (divider, map_area) = split_top(bottom, 1);
    frame::draw_divider(canvas, divider, scene, vec![Span::styled(KEY_TREE_TITLE, scene.theme.quiet)]);
    frame::draw_note_on_divider(canvas, divider, scene, "closer →");
    KeyMap::for_query(scene, query).draw_compact(canvas, padded(map_area)).merged(lookup_legend)
}
