//! The top of a join's chart: the tree around this node, with the slots of each bucket.

use std::collections::BTreeMap;

use ratatui::layout::Rect;

use super::{
    builder::{Source, TreeBuilder},
    draw_pieces,
    layout::{
        buckets::{BucketLanes, Slots},
        lanes::Stature,
    },
    tree::{Center, Tree},
};
use crate::{
    ui::Pane,
    view::{
        Scene,
        widgets::{canvas::Canvas, frame::Legend},
    },
};
use kadscope_engine::dht::PeerId;

pub(crate) struct BucketTree<'a> {
    scene: &'a Scene<'a>,
    tree: Tree,
    lanes: BucketLanes,
}

impl<'a> BucketTree<'a> {
    pub(crate) fn new(scene: &'a Scene<'a>, width: usize) -> Self {
        let state = scene.state;
        let source = if scene.knows_all_nodes() { Source::Demo } else { Source::KnownPeers };
        let tree = TreeBuilder::new(scene, source, Center::ThisNode, state.position, Pane::Peers).finish(&[]);
        let lanes = BucketLanes::new(&tree, state.session.k, width);
        Self { scene, tree, lanes }
    }

    pub(crate) fn width(&self) -> usize {
        self.lanes.width
    }

    pub(crate) fn height(&self, stature: Stature) -> usize {
        self.lanes.height(&self.tree, stature, self.scene.theme)
    }

    /// Returns the columns of the lifelines, of which the last is this node's.
    pub(crate) fn lifelines(&self) -> Vec<usize> {
        self.lanes.lifelines()
    }

    /// Returns the index of a bucket's lifeline.
    pub(crate) fn index_of(&self, cpl: u16) -> usize {
        self.lanes.index_of(cpl)
    }

    /// Draws the tree above the slots of a routing table with these peers, and returns its legend.
    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect, table: &[PeerId], stature: Stature) -> Legend {
        let Scene { state, theme, .. } = *self.scene;
        let mut slots = Slots { k: state.session.k, taken: BTreeMap::new() };
        for peer in table {
            *slots.taken.entry(state.peers.position(peer).common_prefix(&state.position)).or_default() += 1;
        }
        draw_pieces(canvas, area, self.lanes.arrange(&self.tree, &slots, stature, theme))
    }
}
