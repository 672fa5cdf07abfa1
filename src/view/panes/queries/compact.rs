//! The Queries pane of a network of up to three nodes, in a window that is slightly too short for the usual map.
//!
//! The lists, the lookup and the map each get the fewest rows that show every node. That fits a window of 120×30.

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
use kadscope_engine::{dht::Kind, state::Query};

const MAX_PEERS: usize = 2;
/// The rows that the queries and the incoming requests share.
const LIST_ROWS: u16 = 4;
/// The rows above the map. After the lists come a divider, two lines of text, the column titles, three nodes and the key.
const TOP_HEIGHT: u16 = LIST_ROWS + 8;
/// The rows of the map: a divider, up to four forks, the nodes' marks, their claimed names and their IDs.
const MAP_HEIGHT: u16 = 8;
/// In a narrower pane, two lines cannot hold both the result of a lookup and the cause of a delay.
const MIN_WIDTH: u16 = 66;

/// Returns whether the map fits without hiding a peer or a running query. It also gives way while the user browses the
/// queries.
pub(super) fn fits(scene: &Scene, area: Rect, window: Rect, query: &Query) -> bool {
    let Scene { state, demo, .. } = *scene;
    let usual_height = areas::usual_body_height(window).saturating_sub(FRAME_HEIGHT);
    // A long result in the Command pane may take one row, which only the deepest trees need.
    let height = usual_height.min(area.height + 1);
    let has_room = height >= TOP_HEIGHT + MAP_HEIGHT && area.width >= MIN_WIDTH;

    let peer_counts = [
        demo.nodes.len().saturating_sub(1),
        state.peers.iter().filter(|peer| !peer.is_temporary()).take(MAX_PEERS + 1).count(),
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
