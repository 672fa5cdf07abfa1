//! Agent names and protocol lists: many peers share them, so each is stored once.

use crate::{dht::cut, state::HashMap};

/// Different texts kept: honest networks have a few hundred.
const MAX_NAMES: usize = 2_000;
/// Characters kept of each text.
const MAX_LENGTH: usize = 2_000;

#[derive(Clone, Debug, Default)]
pub struct Names {
    texts: Vec<String>,
    numbers: HashMap<String, u32>,
}

impl Names {
    /// Returns the text with this number.
    pub fn get(&self, number: u32) -> &str {
        self.texts.get(number as usize).map_or("", String::as_str)
    }

    /// Returns the number of a text, or `None` if it is new and too many are kept.
    pub(super) fn number(&mut self, text: &str) -> Option<u32> {
        let text = cut(text, MAX_LENGTH);
        if let Some(number) = self.numbers.get(&text) {
            return Some(*number);
        }
        let number = u32::try_from(self.texts.len()).ok().filter(|_| self.texts.len() < MAX_NAMES)?;
        self.texts.push(text.clone());
        self.numbers.insert(text, number);
        Some(number)
    }
}
