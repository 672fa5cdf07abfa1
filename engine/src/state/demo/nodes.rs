//! The nodes by number. Copies of the list share what does not differ: a replay keeps 64 copies of the network, and a frozen
//! screen one.

use std::{
    ops::{Index, IndexMut},
    sync::Arc,
};

use super::DemoNode;

/// Nodes that are copied together when one of them changes.
const PART: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct Nodes {
    /// All are full, except the last.
    parts: Vec<Arc<Vec<DemoNode>>>,
}

impl Nodes {
    pub(super) fn push(&mut self, node: DemoNode) {
        if self.parts.last().is_none_or(|part| part.len() == PART) {
            self.parts.push(Arc::new(Vec::with_capacity(PART)));
        }
        let last = self.parts.last_mut().expect("there is room in it");
        Arc::make_mut(last).push(node);
    }

    pub fn len(&self) -> usize {
        self.parts.last().map_or(0, |last| (self.parts.len() - 1) * PART + last.len())
    }

    pub fn is_empty(&self) -> bool {
        self.parts.is_empty()
    }

    pub fn get(&self, number: usize) -> Option<&DemoNode> {
        self.parts.get(number / PART)?.get(number % PART)
    }

    pub fn get_mut(&mut self, number: usize) -> Option<&mut DemoNode> {
        self.parts.get_mut(number / PART).and_then(|part| Arc::make_mut(part).get_mut(number % PART))
    }

    pub fn iter(&self) -> impl DoubleEndedIterator<Item = &DemoNode> + ExactSizeIterator {
        (0..self.len()).map(|number| &self[number])
    }

    pub fn iter_mut(&mut self) -> impl Iterator<Item = &mut DemoNode> {
        self.parts.iter_mut().flat_map(|part| Arc::make_mut(part).iter_mut())
    }
}

impl Index<usize> for Nodes {
    type Output = DemoNode;

    fn index(&self, number: usize) -> &DemoNode {
        &self.parts[number / PART][number % PART]
    }
}

impl IndexMut<usize> for Nodes {
    fn index_mut(&mut self, number: usize) -> &mut DemoNode {
        &mut Arc::make_mut(&mut self.parts[number / PART])[number % PART]
    }
}
