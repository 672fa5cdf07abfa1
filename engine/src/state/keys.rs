//! Keys that were typed, stored or queried: Tab offers them.

use std::{
    collections::{BTreeSet, VecDeque, btree_set},
    iter,
    sync::Arc,
};

use super::push_latest;
use crate::dht::Key;

/// Keys kept: more than a lecture uses. The oldest is dropped first.
const MAX_KEYS: usize = 500;

pub type Iter<'a> = iter::Map<btree_set::Iter<'a, Arc<Key>>, fn(&Arc<Key>) -> &Key>;

#[derive(Clone, Debug, Default)]
pub struct Keys {
    sorted: BTreeSet<Arc<Key>>,
    oldest_first: VecDeque<Arc<Key>>,
}

impl Keys {
    pub fn len(&self) -> usize {
        self.sorted.len()
    }

    pub fn is_empty(&self) -> bool {
        self.sorted.is_empty()
    }

    /// Returns the keys in the order of their bytes.
    pub fn iter(&self) -> Iter<'_> {
        self.sorted.iter().map(AsRef::as_ref)
    }

    pub fn contains(&self, key: &Key) -> bool {
        self.sorted.contains(key)
    }

    /// Adds a key, if it is new.
    pub(super) fn remember(&mut self, key: &Key) {
        if self.sorted.contains(key) {
            return;
        }
        let key = Arc::new(key.clone());
        if let Some(oldest) = push_latest(&mut self.oldest_first, Arc::clone(&key), MAX_KEYS) {
            self.sorted.remove(&oldest);
        }
        self.sorted.insert(key);
    }
}

impl<'a> IntoIterator for &'a Keys {
    type Item = &'a Key;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}
