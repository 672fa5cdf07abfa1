//! The map below the lookup where there is room for both.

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
            areas::{self, FRAME_HEIGHT},
            canvas::{Canvas, padded, split_top, to_u16},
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

/// The lines of a small network's map, apart from one for each level of its tree.
const SMALL_MAP_OVERHEAD: u16 = 8;
/// The most lines that a small network has a use for beyond those that it needs.
const MAX_SPARE_HEIGHT: u16 = 6;

/// How the inside of the pane is shared. That depends on the network and the window, but on no query.
struct Division {
    lookup: u16,
    /// Further lines would stay blank.
    total: u16,
}

fn divide(scene: &Scene, area: Rect, window: Rect) -> Option<Division> {
    if scene.hides.map_below_lookup || !map::fits(padded(area)) {
        return None;
    }
    // Captions differ in height, so a tight fit would come and go with them.
    if let Some(nodes) = scene.small_network_size()
        && !scene.hides.previews
    {
        let room = areas::usual_body_height(window).saturating_sub(FRAME_HEIGHT);
        let needed = lookup::least_height(nodes - 1) + LIST_HEIGHT;
        let map = SMALL_MAP_OVERHEAD + to_u16(nodes.next_power_of_two().ilog2() as usize);
        let spare = room.checked_sub(needed + map)?.min(MAX_SPARE_HEIGHT);
        let division = Division { lookup: needed + spare / 2, total: needed + map + spare };
        return map::fits(split_top(area, division.lookup + 1).1).then_some(division);
    }

    let needed = lookup::full_height(usual_peer_count(scene)).saturating_add(LIST_HEIGHT);
    let room = window.height.saturating_sub(CHROME_HEIGHT).min(area.height + SQUEEZE_HEIGHT);
    let lookup = needed.max(room.saturating_sub(MAX_HEIGHT));
    (room.saturating_sub(needed) >= MIN_HEIGHT).then_some(Division { lookup, total: area.height })
}

/// Returns the lines of `area` that are not for the map.
pub(super) fn lookup_height(scene: &Scene, area: Rect, window: Rect) -> u16 {
    divide(scene, area, window).map_or(area.height, |division| division.lookup)
}

/// Returns how much of its outer height a pane can fill, if it has room for the map.
pub(in crate::view::panes) fn height_with_map(scene: &Scene, pane: Rect, window: Rect) -> Option<u16> {
    divide(scene, pane.inner(Margin::new(1, 1)), window).map(|division| division.total + FRAME_HEIGHT)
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
    lookup_legend.register(canvas, area);
    frame::draw_divider(canvas, divider, scene, Vec::new());
    canvas.print(divider, divider.x, divider.y, &lookup_legend.to_line(scene, divider.width.into()).spans);
    if query.kind == Kind::Bootstrap {
        map::draw_own_table(canvas, padded(rest), scene, Pane::Peers)
    } else {
        KeyMap::for_query(scene, query).draw(canvas, padded(rest))
    }
}
