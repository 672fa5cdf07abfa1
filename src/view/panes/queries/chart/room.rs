//! Decides whether a network gets the chart, and how many rows its tree may take.
//!
//! The decision depends on the window, the size of the network and k, so that no query makes the chart come or go.

use ratatui::layout::Size;

use crate::view::{
    Scene,
    diagrams::map::{Extras, LaneCount, Leaves, MAX_NAMED_LEAVES, Widths, count_nodes},
    widgets::{canvas::to_u16, names},
};
use kadscope_engine::dht::TAIL;

/// With a larger k, a `put` in a network that is not small is a wall of arrows.
const MAX_K: usize = 8;
/// A real network of more known peers is not counted, which would slow down each frame.
const MAX_REAL_NODES: usize = 1_000;
const MIN_HEIGHT: usize = 13;
/// The rows of the headline, of the lowest tree, and of the three rows below it.
const ROWS_ABOVE_ARROWS: usize = 8;
/// The rows that must remain for the headline and the arrows if the tree has extras, which come richest first.
const ROWS_BESIDE_EXTRAS: [(Extras, usize); 3] = [(Extras::Tall, 20), (Extras::Bits, 20), (Extras::Heading, 18)];

/// What the chart of a network needs.
#[derive(Clone, Copy)]
pub(crate) struct Needs {
    pub(crate) has_piles: bool,
    least: Size,
    /// The rows of a usual query without its gray requests.
    query_rows: usize,
}

impl Needs {
    /// Returns `None` if the network gets no chart in any window.
    pub(crate) fn new(scene: &Scene) -> Option<Self> {
        let k = scene.state.session.k.max(1);
        let limit = match k {
            ..=MAX_K if scene.knows_all_nodes() => usize::MAX,
            ..=MAX_K => MAX_REAL_NODES,
            _ => MAX_NAMED_LEAVES.max(scene.demo.own.nodes.len()),
        };
        let size = count_nodes(scene, limit).unwrap_or(0).max(planned_size(scene));
        if !(2..=limit).contains(&size) {
            return None;
        }

        let far_branches = (size / k).max(1).ilog2() as usize;
        let hops = far_branches.div_ceil(2);
        if size <= MAX_NAMED_LEAVES || k > MAX_K {
            let width = Widths::LEAST.total(LaneCount { leaves: size, piles: 0 });
            let least = to_size(width, MIN_HEIGHT.min(2 * size + 6));
            return Some(Self { has_piles: false, least, query_rows: 1 + (k + hops).min(size - 1) });
        }
        let id_width = if scene.knows_all_nodes() { names::demo_name_width(scene) } else { TAIL };
        // Each branch beyond the k closest keeps a pile of its own.
        let width = Widths::beside_piles(id_width).total(LaneCount { leaves: k + 1, piles: far_branches.max(1) });
        Some(Self { has_piles: true, least: to_size(width.max(5 * k + 32), MIN_HEIGHT), query_rows: k + hops })
    }

    pub(crate) fn fits(self, size: Size) -> bool {
        self.least.width <= size.width && self.least.height <= size.height
    }

    /// Returns whether each holder and failure of a usual query has a row of its own.
    pub(super) fn fits_without_counting(self, size: Size) -> bool {
        !self.has_piles || ROWS_ABOVE_ARROWS + self.query_rows <= size.height.into()
    }

    /// Returns what the tree shows in a chart of this height.
    pub(super) fn extras(self, leaves: &Leaves, height: usize) -> Extras {
        let whole_query = 2 * self.query_rows + 4;
        let fits = |(extras, rows): &(Extras, usize)| leaves.height(*extras) + whole_query.max(*rows) <= height;
        ROWS_BESIDE_EXTRAS.into_iter().find(fits).map_or(Extras::None, |(extras, _)| extras)
    }

    /// Returns the rows that a usual query leaves to the tree in a chart of this height.
    pub(super) fn rows_for_tree(self, height: usize) -> usize {
        height.saturating_sub(self.query_rows)
    }
}

fn to_size(width: usize, height: usize) -> Size {
    Size::new(to_u16(width), to_u16(height))
}

/// Returns how many nodes a demo is about to have, so that the figure stays the same while they start.
fn planned_size(scene: &Scene) -> usize {
    match scene.script_with_chart() {
        Some(script) if scene.knows_all_nodes() => scene.demo.initial_size.saturating_add(script.spawn_count()),
        _ if scene.demo.is_starting() => scene.demo.initial_size,
        _ => 0,
    }
}
