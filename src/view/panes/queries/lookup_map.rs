//! The map below the lookup in a large window.

use ratatui::layout::{Margin, Rect};

use crate::{
    ui::Pane,
    view::{
        Scene,
        diagrams::{
            lookup,
            map::{self, KeyMap},
        },
        widgets::{
            canvas::{Canvas, padded, split_top},
            frame::{self, Legend},
        },
    },
};
use kadscope_engine::{dht::Kind, state::Query};

/// The heights of the map, including the divider above it.
const MIN_HEIGHT: u16 = 17;
const MAX_HEIGHT: u16 = 22;
/// The lines for the list of queries.
const LIST_HEIGHT: u16 = 2;
/// The most lines of a window that are usually outside the pane.
const CHROME_HEIGHT: u16 = 13;
/// A long result or caption may take this many lines from the map without making it disappear.
const SQUEEZE_HEIGHT: u16 = 4;
/// About how many bits a lookup gains with each hop.
const BITS_PER_HOP: usize = 3;
const MIN_USUAL_HOPS: usize = 3;

/// Returns the lines of `area` that are not for the map. They depend on the network and the window, but on no query.
pub(super) fn lookup_height(scene: &Scene, area: Rect, window: Rect) -> u16 {
    let needed = lookup::full_height(usual_peer_count(scene)).saturating_add(LIST_HEIGHT);
    let room = window.height.saturating_sub(CHROME_HEIGHT).min(area.height + SQUEEZE_HEIGHT);
    if scene.hides.map_below_lookup || room.saturating_sub(needed) < MIN_HEIGHT || !map::fits(padded(area)) {
        return area.height;
    }
    needed.max(room.saturating_sub(MAX_HEIGHT))
}

/// Whether a pane with this outer size shows the map below a lookup.
pub(in crate::view::panes) fn has_room_for_map(scene: &Scene, pane: Rect, window: Rect) -> bool {
    let inside = pane.inner(Margin::new(1, 1));
    lookup_height(scene, inside, window) < inside.height
}

/// Estimates how many peers a lookup queries: the k closest, and α for each hop on the way.
fn usual_peer_count(scene: &Scene) -> usize {
    let Scene { state, demo, .. } = *scene;
    let bits = demo.nodes.len().max(1).ilog2() as usize;
    let hops = bits.div_ceil(BITS_PER_HOP).max(MIN_USUAL_HOPS);
    let count = state.session.k.saturating_add(state.session.alpha.saturating_mul(hops));
    // The number of peers that a real node knows would change with every lookup.
    if demo.exists() { count.min(demo.nodes.len()) } else { count }
}

/// Draws a divider with the legend of the lookup above it, and the map of a query. Returns the legend of the map.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query, lookup_legend: &Legend) -> Legend {
    let (divider, rest) = split_top(area, 1);
    frame::draw_divider(canvas, divider, scene, Vec::new());
    canvas.print(divider, divider.x, divider.y, &lookup_legend.to_line(scene, divider.width.into()).spans);
    if query.kind == Kind::Bootstrap {
        map::draw_own_table(canvas, padded(rest), scene, Pane::Peers)
    } else {
        KeyMap::for_query(scene, query).draw(canvas, padded(rest))
    }
}
