//! Places the map below the lookup if the Queries pane has room for both.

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

/// The minimum and maximum height of the map, including the divider above it.
const MIN_HEIGHT: u16 = 17;
const MAX_HEIGHT: u16 = 22;
/// The lines for the list of queries.
const LIST_HEIGHT: u16 = 2;
/// The lines of the window to set aside for everything around the pane's contents, such as the header, the console and
/// the footer. They usually need no more than this.
const CHROME_HEIGHT: u16 = 13;
/// The lines that a long command result or caption may take from the map before the map is hidden.
const SQUEEZE_HEIGHT: u16 = 4;
/// Roughly how many bits each hop of a lookup adds to the prefix shared with the key.
const BITS_PER_HOP: usize = 3;
const MIN_USUAL_HOPS: usize = 3;

/// The fixed part of the map's height in a small network. Each level of branches adds one more line.
const SMALL_MAP_OVERHEAD: u16 = 8;
/// The maximum number of extra lines that the lookup and the map of a small network share, beyond their minimum
/// heights.
const MAX_SPARE_HEIGHT: u16 = 6;

/// How the height inside the pane is divided between the lookup and the map.
///
/// The division depends only on the network and the window, so the map does not move from one query to the next.
struct Division {
    lookup: u16,
    /// The height that the lists, the lookup and the map can fill together. Any further lines would stay blank.
    total: u16,
}

fn divide(scene: &Scene, area: Rect, window: Rect) -> Option<Division> {
    if scene.hides.map_below_lookup || !map::fits(padded(area)) {
        return None;
    }
    // A small network gets a tighter layout, but not while a caption is shown. Captions differ in height, so a map that
    // barely fits would appear and disappear from one caption to the next.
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

/// Returns the height of the part of `area` above the map, which holds the lists and the lookup. If there is no room
/// for the map, this is the whole height.
pub(super) fn lookup_height(scene: &Scene, area: Rect, window: Rect) -> u16 {
    divide(scene, area, window).map_or(area.height, |division| division.lookup)
}

/// Returns the height, including the frame, that the Queries pane can fill with a lookup and the map. Returns `None` if
/// `pane` has no room for the map.
pub(in crate::view::panes) fn height_with_map(scene: &Scene, pane: Rect, window: Rect) -> Option<u16> {
    divide(scene, pane.inner(Margin::new(1, 1)), window).map(|division| division.total + FRAME_HEIGHT)
}

/// Estimates how many peers a lookup queries: the k closest, and α for each hop on the way.
fn usual_peer_count(scene: &Scene) -> usize {
    let Scene { state, demo, .. } = *scene;
    let bits = demo.nodes.len().max(1).ilog2() as usize;
    let hops = bits.div_ceil(BITS_PER_HOP).max(MIN_USUAL_HOPS);
    let count = state.session.k.saturating_add(state.session.alpha.saturating_mul(hops));
    // Only a demo has a known size to cap the estimate with. Elsewhere, the number of known peers changes with every
    // lookup, so using it would make the layout jump.
    if demo.exists() { count.min(demo.nodes.len()) } else { count }
}

/// Draws a divider that carries `lookup_legend`, and below the divider the map for `query`. Returns the map's legend.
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
