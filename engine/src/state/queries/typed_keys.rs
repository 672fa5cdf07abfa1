//! Remembers which keys were typed as a CID or as `hash:TEXT`.

use std::collections::VecDeque;

use crate::{
    command::{TypedKey, typed_key},
    dht::{Key, id_space::IdSpace, name::display_key_among},
    format::Message,
    state::{Query, State, filter::matches_filter, push_bounded},
};

/// The number of keys to retain, which is more than the queries that are listed.
const MAX_KEYS: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct TypedKeys {
    /// The keys with their typed forms, oldest first.
    entries: VecDeque<(Key, TypedKey)>,
}

impl TypedKeys {
    pub(in crate::state) fn on_command(&mut self, line: &str) {
        let Some((key, typed)) = typed_key(line) else { return };
        self.entries.retain(|(known, _)| *known != key);
        push_bounded(&mut self.entries, (key, typed), MAX_KEYS);
    }

    /// Returns whether `key` was typed in a form that matches a filter.
    pub fn matches_filter(&self, key: &Key, filter: &str) -> bool {
        self.text(key).is_some_and(|text| matches_filter(filter, text))
    }

    fn get(&self, key: &Key) -> Option<&TypedKey> {
        self.entries.iter().rfind(|(known, _)| known == key).map(|(_, typed)| typed)
    }

    fn text(&self, key: &Key) -> Option<&str> {
        self.get(key).map(|(TypedKey::Cid(text) | TypedKey::Hashed(text))| text.as_str())
    }
}

impl State {
    /// Formats a key for a pane: as it was typed, if that was a CID or `hash:TEXT`.
    pub fn key_label(&self, key: &Key) -> String {
        self.typed_keys.text(key).map_or_else(|| display_key_among(key, self.chosen_ids()), str::to_owned)
    }

    pub(in crate::state) fn chosen_ids(&self) -> Option<IdSpace> {
        if self.session.is_demo() { IdSpace::new(self.id_bits) } else { None }
    }

    /// Formats a key in full: as its CID if it was typed as one.
    pub fn whole_key(&self, key: &Key) -> String {
        match self.typed_keys.get(key) {
            Some(TypedKey::Cid(cid)) => cid.clone(),
            Some(TypedKey::Hashed(_)) | None => display_key_among(key, self.chosen_ids()),
        }
    }

    /// Formats the key or the peer that a query looks for, as [`Self::key_label`] does.
    pub fn target_label(&self, query: &Query) -> Message {
        if query.target_peer.is_some() { query.format_target() } else { self.key_label(&query.key).into() }
    }
}
