//! Remembers which keys were typed as a CID or as `hash:TEXT`. Such a key is only a multihash, so what was typed cannot
//! be derived from it.

use std::{collections::VecDeque, sync::Arc};

use crate::{
    command::typed_key,
    dht::{Key, name::display_key},
    format::Message,
    state::{Query, State, filter::matches_filter, push_bounded},
};

/// The number of keys to retain, which is more than the queries that are listed.
const MAX_KEYS: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct TypedKeys {
    /// The keys with their typed forms, oldest first.
    entries: VecDeque<(Key, Arc<str>)>,
}

impl TypedKeys {
    pub(in crate::state) fn on_command(&mut self, line: &str) {
        let Some((key, typed)) = typed_key(line) else { return };
        self.entries.retain(|(known, _)| *known != key);
        push_bounded(&mut self.entries, (key, typed.into()), MAX_KEYS);
    }

    /// Returns whether `key` was typed in a form that matches a filter.
    pub fn matches_filter(&self, key: &Key, filter: &str) -> bool {
        self.get(key).is_some_and(|typed| matches_filter(filter, typed))
    }

    fn get(&self, key: &Key) -> Option<&str> {
        self.entries.iter().rfind(|(known, _)| known == key).map(|(_, typed)| &**typed)
    }
}

impl State {
    /// Formats a key for a pane: as it was typed, if that was a CID or `hash:TEXT`.
    pub fn key_label(&self, key: &Key) -> String {
        self.typed_keys.get(key).map_or_else(|| display_key(key), str::to_owned)
    }

    /// Formats the key or the peer that a query looks for, as [`Self::key_label`] does.
    pub fn target_label(&self, query: &Query) -> Message {
        if query.target_peer.is_some() { query.format_target() } else { self.key_label(&query.key).into() }
    }
}
