//! Places the map below the lookup if the Queries pane has room for both.

use ratatui::layout::Rect;

use crate::view::{
    Scene,
    diagrams::{lookup, map},
    widgets::{
        areas::{self, FRAME_HEIGHT},
        canvas::{Canvas, padded, split_top, to_u16},
        frame::Legend,
    },
};
use kadscope_engine::{dht::MAX_SMALL_NETWORK, state::Query};

/// The minimum and maximum height of the map, including the lookup's legend and the divider above it. A shorter tree
/// is worse than none.
const MIN_HEIGHT: u16 = 14;
const MAX_HEIGHT: u16 = 22;
/// Replaces [`MIN_HEIGHT`] while a caption is shown.
const MIN_HEIGHT_BELOW_CAPTION: u16 = 17;
/// The fewest lines above the map besides the lookup's peers: a query, a divider, the sentences, the titles and the key.
const LOOKUP_OVERHEAD: u16 = 9;
/// The lines for the list of queries.
const LIST_HEIGHT: u16 = 2;
/// The lines of the window to set aside for everything around the pane's contents while a caption is shown.
const CHROME_HEIGHT: u16 = 13;
/// The lines that a long command result or caption may take from the map before the map is hidden.
const SQUEEZE_HEIGHT: u16 = 4;
/// Roughly how many bits each hop of a lookup adds to the prefix shared with the key.
const BITS_PER_HOP: usize = 3;
const MIN_USUAL_HOPS: usize = 3;

/// The fixed part of the map's height in a small network. Each level of branches adds one more line.
const SMALL_MAP_OVERHEAD: u16 = 8;

/// Returns the height of the lists and the lookup, or `None` if there is no room for the map.
///
/// This depends only on the network and the window, so the map does not move from one query to the next.
fn divide(scene: &Scene, area: Rect, window: Rect) -> Option<u16> {
    if scene.hides.map_below_lookup || !map::fits(padded(area)) {
        return None;
    }
    // Captions differ in height, so a map that barely fits would appear and disappear from one caption to the next.
    if scene.hides.previews {
        return divide_below_caption(scene, area, window);
    }

    let room = areas::usual_body_height(window).saturating_sub(FRAME_HEIGHT);
    let Some(nodes) = scene.small_network_size() else { return divide_large(scene, area, room) };
    // With a small k, the routing table stays small although the tree has more nodes.
    let has_more_nodes = !scene.knows_all_nodes() && scene.state.peers.server_count() >= MAX_SMALL_NETWORK;
    has_more_nodes.then(|| divide_large(scene, area, room)).flatten().or_else(|| divide_small(nodes, area, room))
}

/// Gives each node a row in the lookup, and a leaf in the tree.
fn divide_small(nodes: usize, area: Rect, room: u16) -> Option<u16> {
    let needed = lookup::least_height(nodes - 1) + LIST_HEIGHT;
    let map = SMALL_MAP_OVERHEAD + to_u16(nodes.next_power_of_two().ilog2() as usize);
    let spare = room.checked_sub(needed + map)?;
    let lookup = (needed + spare / 2).max(room.saturating_sub(MAX_HEIGHT));
    map::fits(split_top(area, lookup + 1).1).then_some(lookup)
}

/// Shows the tree as soon as it fits below a short lookup. A longer lookup folds its least important rows.
fn divide_large(scene: &Scene, area: Rect, room: u16) -> Option<u16> {
    let room = room.min(area.height + SQUEEZE_HEIGHT);
    let least = to_u16(peer_count(scene, usual_hops(scene) - 1)).saturating_add(LOOKUP_OVERHEAD);
    let spare = room.checked_sub(least.saturating_add(MIN_HEIGHT))?;
    Some((least + spare / 2).min(usual_lookup_height(scene)).max(room.saturating_sub(MAX_HEIGHT)))
}

fn divide_below_caption(scene: &Scene, area: Rect, window: Rect) -> Option<u16> {
    let needed = usual_lookup_height(scene);
    let room = window.height.saturating_sub(CHROME_HEIGHT).min(area.height + SQUEEZE_HEIGHT);
    let lookup = needed.max(room.saturating_sub(MAX_HEIGHT));
    (room.saturating_sub(needed) >= MIN_HEIGHT_BELOW_CAPTION).then_some(lookup)
}

/// Returns the height of the part of `area` above the map, which holds the lists and the lookup. If there is no room
/// for the map, this is the whole height.
pub(super) fn lookup_height(scene: &Scene, area: Rect, window: Rect) -> u16 {
    divide(scene, area, window).unwrap_or(area.height)
}

/// Returns the height in which the lists and most lookups fit without folding.
fn usual_lookup_height(scene: &Scene) -> u16 {
    lookup::full_height(peer_count(scene, usual_hops(scene))).saturating_add(LIST_HEIGHT)
}

fn usual_hops(scene: &Scene) -> usize {
    let bits = scene.demo.nodes.len().max(1).ilog2() as usize;
    bits.div_ceil(BITS_PER_HOP).max(MIN_USUAL_HOPS)
}

/// Estimates how many peers a lookup queries: the k closest, and α for each of `hops` on the way.
fn peer_count(scene: &Scene, hops: usize) -> usize {
    let Scene { state, demo, .. } = *scene;
    let count = state.session.k.saturating_add(state.session.alpha.saturating_mul(hops));
    // Only a demo has a known size to cap the estimate with. Elsewhere, the number of known peers changes with every
    // lookup, so using it would make the layout jump.
    if scene.knows_all_nodes() { count.min(demo.nodes.len()) } else { count }
}

/// Ends the lookup with `lookup_legend`, and draws the map for `query` below it. Returns the map's legend.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query, lookup_legend: &Legend) -> Legend {
    let (legend_row, rest) = split_top(area, 1);
    lookup_legend.register(canvas, area);
    canvas.render_widget(lookup_legend.to_line(scene, legend_row.width.into()), legend_row);
    map::draw_below_lookup(canvas, rest, scene, query)
}
