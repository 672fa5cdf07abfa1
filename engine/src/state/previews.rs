//! The beginnings of the values that the user has seen lately. A watch reports only the digest of a value.

use std::{collections::VecDeque, sync::Arc};

use crate::{
    dht::{Digest, Key, SignedValue},
    format::preview_value_with_limit,
    state::push_bounded,
};

const MAX_PREVIEWS: usize = 256;
const MAX_VALUE_CHARS: usize = 24;

/// The beginning of a value as text. It is not escaped yet.
pub type Preview = Arc<str>;

pub fn preview(value: &[u8]) -> Preview {
    preview_value_with_limit(value, MAX_VALUE_CHARS).into()
}

#[derive(Clone, Debug, Default)]
pub struct Previews(VecDeque<(Digest, Preview)>);

impl Previews {
    pub fn get(&self, digest: Digest) -> Option<Preview> {
        self.0.iter().rfind(|(other, _)| *other == digest).map(|(_, preview)| Arc::clone(preview))
    }

    /// Remembers a value, unless it is a signed record, whose first bytes say nothing.
    pub(in crate::state) fn insert(&mut self, key: &Key, value: &[u8]) {
        let digest = Digest::new(value);
        if self.get(digest).is_none() && SignedValue::decode(key, value).is_none() {
            push_bounded(&mut self.0, (digest, preview(value)), MAX_PREVIEWS);
        }
    }
}
