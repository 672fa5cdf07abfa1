//! Finds the peers whose names look alike, without visiting all peers in every frame.

use std::collections::HashSet;

use super::HashMap;
use crate::{dht::PeerId, format::confusable::appearance};

/// Peers by the [`appearance`] of their names.
#[derive(Clone, Debug, Default)]
pub(super) struct NameIndex(HashMap<String, HashSet<PeerId>>);

impl NameIndex {
    pub(super) fn rename(&mut self, peer: PeerId, old: Option<&str>, new: Option<&str>) {
        if let Some(old) = old.map(appearance)
            && let Some(peers) = self.0.get_mut(&old)
        {
            peers.remove(&peer);
            if peers.is_empty() {
                self.0.remove(&old);
            }
        }
        if let Some(new) = new {
            self.0.entry(appearance(new)).or_default().insert(peer);
        }
    }

    pub(super) fn get(&self, appearance: &str) -> impl Iterator<Item = &PeerId> {
        self.0.get(appearance).into_iter().flatten()
    }
}
