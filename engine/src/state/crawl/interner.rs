//! Deduplicates agent names and protocol lists, which many peers have in common.

use crate::{dht::truncate_chars, state::HashMap};

/// The limit on distinct strings. Honest networks have a few hundred.
const MAX_STRINGS: usize = 2_000;
/// Strings are truncated to this length.
const MAX_STRING_CHARS: usize = 2_000;

/// A bounded set of strings, each of which is stored once and referred to by index.
#[derive(Clone, Debug, Default)]
pub struct Interner {
    strings: Vec<String>,
    indices: HashMap<String, u32>,
}

impl Interner {
    /// Returns the string at `index`, or an empty string if there is none.
    pub fn get(&self, index: u32) -> &str {
        self.strings.get(index as usize).map_or("", String::as_str)
    }

    /// Returns the index of a string, inserting it if necessary. Returns `None` if it is new and the set is full.
    pub(super) fn intern(&mut self, text: &str) -> Option<u32> {
        let text = truncate_chars(text, MAX_STRING_CHARS);
        if let Some(&index) = self.indices.get(&text) {
            return Some(index);
        }
        if self.strings.len() >= MAX_STRINGS {
            return None;
        }

        let index = u32::try_from(self.strings.len()).ok()?;
        self.strings.push(text.clone());
        self.indices.insert(text, index);
        Some(index)
    }
}
