//! The keys that were recently typed, stored or queried, for use in tab completion.

use std::{
    collections::{BTreeSet, VecDeque, btree_set},
    iter,
    sync::Arc,
};

use crate::{dht::Key, state::push_bounded};

/// The number of keys to retain, which is more than a lecture uses.
const MAX_KEYS: usize = 500;

pub type Iter<'a> = iter::Map<btree_set::Iter<'a, Arc<Key>>, fn(&Arc<Key>) -> &Key>;

/// A sorted set of keys that evicts its oldest key when it is full.
#[derive(Clone, Debug, Default)]
pub struct RecentKeys {
    sorted: BTreeSet<Arc<Key>>,
    insertion_order: VecDeque<Arc<Key>>,
}

impl RecentKeys {
    pub fn len(&self) -> usize {
        self.sorted.len()
    }

    pub fn is_empty(&self) -> bool {
        self.sorted.is_empty()
    }

    /// Returns the keys in lexicographic byte order.
    pub fn iter(&self) -> Iter<'_> {
        self.sorted.iter().map(AsRef::as_ref)
    }

    pub fn contains(&self, key: &Key) -> bool {
        self.sorted.contains(key)
    }

    /// Inserts a key. Inserting an existing key does not postpone its eviction.
    pub(in crate::state) fn insert(&mut self, key: &Key) {
        if self.sorted.contains(key) {
            return;
        }
        let key = Arc::new(key.clone());
        if let Some(oldest) = push_bounded(&mut self.insertion_order, Arc::clone(&key), MAX_KEYS) {
            self.sorted.remove(&oldest);
        }
        self.sorted.insert(key);
    }
}

impl<'a> IntoIterator for &'a RecentKeys {
    type Item = &'a Key;
    type IntoIter = Iter<'a>;

    fn into_iter(self) -> Iter<'a> {
        self.iter()
    }
}
