//! Decides whether a network gets the chart, and how many rows its tree may take.
//!
//! The decision depends on the window, the size of the network and k, so that no query makes the chart come or go.

use ratatui::layout::Size;

use crate::view::{
    Scene,
    diagrams::map::{Extras, LaneCount, Leaves, MAX_NAMED_LEAVES, Widths, count_nodes},
    widgets::names,
};
use kadscope_engine::dht::TAIL;

/// With a larger k, a `put` in a network that is not small is a wall of arrows.
const MAX_K: usize = 8;
/// A real network of more known peers is not counted, which would slow down each frame.
const MAX_REAL_NODES: usize = 1_000;
/// In fewer rows, not even the `put` of two nodes has room.
const MIN_HEIGHT: usize = 10;
/// The rows of the headline, the names, the values and the bracket.
const TEXT_ROWS: usize = 4;
/// How many more rows than levels a usual tree has above the ground.
const SPARE_FORK_ROWS: usize = 3;
/// The rows that must remain for the headline and the arrows if the tree has extras, which come richest first.
const ROWS_BESIDE_EXTRAS: [(Extras, usize); 3] = [(Extras::Tall, 20), (Extras::Bits, 20), (Extras::Heading, 18)];
/// A lookup among piles has several hops, which need this many more rows below a tall tree.
const ROWS_FOR_HOPS: usize = 6;

#[derive(Clone, Copy)]
pub(super) struct Room {
    height: usize,
    /// The rows of a usual lookup once it is folded: a referral for each level, and the k closest.
    lookup_rows: usize,
}

impl Room {
    /// Returns `None` unless `space` has room for a usual lookup below a tree in which no branches are merged.
    pub(super) fn new(space: Size, scene: &Scene) -> Option<Self> {
        let k = scene.state.session.k.max(1);
        let limit = match k {
            ..=MAX_K if scene.knows_all_nodes() => usize::MAX,
            ..=MAX_K => MAX_REAL_NODES,
            _ => MAX_NAMED_LEAVES,
        };
        let size = count_nodes(scene, limit)?.max(planned_size(scene));
        if size > limit {
            return None;
        }
        let levels = size.next_power_of_two().ilog2() as usize;
        let room = Self { height: space.height.into(), lookup_rows: levels + k.min(size - 1) };

        // A tree has at most a fork per node, and no bracket if that would span all peers.
        let tree_rows = (levels + SPARE_FORK_ROWS).min(size + 1) - usize::from(size <= k + 1);
        let is_tall_enough = room.height >= MIN_HEIGHT && room.fork_rows() >= tree_rows;
        (is_tall_enough && least_width(scene, size, k) <= space.width.into()).then_some(room)
    }

    /// Returns the rows that the tree may take above the ground.
    pub(super) fn fork_rows(self) -> usize {
        self.height.saturating_sub(TEXT_ROWS + self.lookup_rows)
    }

    pub(super) fn extras(self, leaves: &Leaves) -> Extras {
        let fits = |(extras, rows): &(Extras, usize)| {
            let hop_rows = if leaves.has_piles() && *extras == Extras::Tall { ROWS_FOR_HOPS } else { 0 };
            leaves.height(*extras) + rows + hop_rows <= self.height
        };
        ROWS_BESIDE_EXTRAS.into_iter().find(fits).map_or(Extras::None, |(extras, _)| extras)
    }
}

/// Returns how many nodes a script with the chart can reach, so that its figure stays the same after a `spawn`.
fn planned_size(scene: &Scene) -> usize {
    match scene.script_with_chart() {
        Some(script) if scene.knows_all_nodes() => scene.demo.initial_size.saturating_add(script.spawn_count()),
        _ => 0,
    }
}

/// Returns the width for a leaf per node, or else for this node, the k closest, and a pile per branch beyond them.
fn least_width(scene: &Scene, size: usize, k: usize) -> usize {
    let id_width = if scene.knows_all_nodes() { names::demo_name_width(scene) } else { TAIL };
    let piles = if size > k + 1 { (size / k).ilog2().max(1) as usize } else { 0 };
    let with_piles = Widths::beside_piles(id_width).total(LaneCount { leaves: size.min(k + 1), piles });
    if size > MAX_NAMED_LEAVES {
        return with_piles;
    }
    with_piles.min(Widths::LEAST.total(LaneCount { leaves: size, piles: 0 }))
}
