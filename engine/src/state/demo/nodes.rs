//! A copy-on-write list of the demo nodes.
//!
//! Clones share the chunks that have not changed. This matters because a replay keeps 64 snapshots of the network, and
//! a frozen screen keeps one.

use std::{
    ops::{Index, IndexMut},
    sync::Arc,
};

use super::DemoNode;
use crate::event::NodeIndex;

/// The number of nodes that are cloned together when one of them changes.
const CHUNK_LEN: usize = 256;

/// The demo nodes, addressed by node index.
#[derive(Clone, Debug, Default)]
pub struct DemoNodes {
    /// Every chunk except the last one is full.
    chunks: Vec<Arc<Vec<DemoNode>>>,
}

impl DemoNodes {
    pub(super) fn push(&mut self, node: DemoNode) {
        if self.chunks.last().is_none_or(|chunk| chunk.len() == CHUNK_LEN) {
            self.chunks.push(Arc::new(Vec::with_capacity(CHUNK_LEN)));
        }
        let last = self.chunks.last_mut().expect("a chunk was added if there was none");
        Arc::make_mut(last).push(node);
    }

    pub fn len(&self) -> usize {
        self.chunks.last().map_or(0, |last| (self.chunks.len() - 1) * CHUNK_LEN + last.len())
    }

    pub fn is_empty(&self) -> bool {
        self.chunks.is_empty()
    }

    pub fn get(&self, index: NodeIndex) -> Option<&DemoNode> {
        self.chunks.get(index.0 / CHUNK_LEN)?.get(index.0 % CHUNK_LEN)
    }

    pub fn get_mut(&mut self, index: NodeIndex) -> Option<&mut DemoNode> {
        self.chunks.get_mut(index.0 / CHUNK_LEN).and_then(|chunk| Arc::make_mut(chunk).get_mut(index.0 % CHUNK_LEN))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &DemoNode> + ExactSizeIterator {
        self.indices().map(|index| &self[index])
    }

    pub fn indices(&self) -> impl DoubleEndedIterator<Item = NodeIndex> + ExactSizeIterator + use<> {
        NodeIndex::range(0..self.len())
    }

    /// Returns all nodes, each with its index.
    pub fn enumerate(&self) -> impl DoubleEndedIterator<Item = (NodeIndex, &DemoNode)> {
        self.indices().zip(self.iter())
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut DemoNode> {
        self.chunks.iter_mut().flat_map(|chunk| Arc::make_mut(chunk).iter_mut())
    }
}

impl Index<NodeIndex> for DemoNodes {
    type Output = DemoNode;

    fn index(&self, index: NodeIndex) -> &DemoNode {
        &self.chunks[index.0 / CHUNK_LEN][index.0 % CHUNK_LEN]
    }
}

impl IndexMut<NodeIndex> for DemoNodes {
    fn index_mut(&mut self, index: NodeIndex) -> &mut DemoNode {
        &mut Arc::make_mut(&mut self.chunks[index.0 / CHUNK_LEN])[index.0 % CHUNK_LEN]
    }
}
