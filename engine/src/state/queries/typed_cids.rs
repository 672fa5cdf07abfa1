//! Remembers which keys were typed as CIDs. A key is only the CID's multihash, so the CID cannot be derived from it.

use std::{collections::VecDeque, sync::Arc};

use crate::{
    command::typed_cid,
    dht::{Key, name::display_key},
    format::Message,
    state::{Query, State, filter::matches_filter, push_bounded},
};

/// The number of CIDs to retain, which is more than the queries that are listed.
const MAX_CIDS: usize = 256;

#[derive(Clone, Debug, Default)]
pub struct TypedCids {
    /// The keys with their CIDs, oldest first.
    entries: VecDeque<(Key, Arc<str>)>,
}

impl TypedCids {
    pub(in crate::state) fn on_command(&mut self, line: &str) {
        let Some((key, cid)) = typed_cid(line) else { return };
        self.entries.retain(|(known, _)| *known != key);
        push_bounded(&mut self.entries, (key, cid.into()), MAX_CIDS);
    }

    /// Returns whether `key` was typed as a CID that matches a filter.
    pub fn matches_filter(&self, key: &Key, filter: &str) -> bool {
        self.get(key).is_some_and(|cid| matches_filter(filter, cid))
    }

    fn get(&self, key: &Key) -> Option<&str> {
        self.entries.iter().rfind(|(known, _)| known == key).map(|(_, cid)| &**cid)
    }
}

impl State {
    /// Formats a key for a pane: as its CID if it was typed as one.
    pub fn key_label(&self, key: &Key) -> String {
        self.typed_cids.get(key).map_or_else(|| display_key(key), str::to_owned)
    }

    /// Formats the key or the peer that a query looks for, as [`Self::key_label`] does.
    pub fn target_label(&self, query: &Query) -> Message {
        if query.target_peer.is_some() { query.format_target() } else { self.key_label(&query.key).into() }
    }
}
