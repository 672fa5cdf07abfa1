//! The beginnings of the values that the user has seen lately. A watch reports only the digest of a value.

use std::{collections::VecDeque, sync::Arc};

use crate::{
    dht::{Digest, Key, SignedValue},
    format::format_beginning,
    state::push_bounded,
};

const MAX_PREVIEWS: usize = 256;
/// Limit on a preview that a recording reports. A node's own are shorter.
pub(super) const MAX_REPORTED_PREVIEW_CHARS: usize = 100;

/// The beginning of a value as text. It is not escaped yet.
pub type Preview = Arc<str>;

pub fn preview(value: &[u8]) -> Preview {
    format_beginning(value).into()
}

/// Returns `None` for a signed record, whose first bytes say nothing.
pub(super) fn preview_if_plain(key: &Key, value: &[u8]) -> Option<Preview> {
    SignedValue::decode(key, value).is_none().then(|| preview(value))
}

#[derive(Clone, Debug, Default)]
pub struct Previews(VecDeque<(Digest, Preview)>);

impl Previews {
    pub fn get(&self, digest: Digest) -> Option<Preview> {
        self.0.iter().rfind(|(other, _)| *other == digest).map(|(_, preview)| Arc::clone(preview))
    }

    /// Remembers a value, unless it is a signed record.
    pub(in crate::state) fn insert(&mut self, key: &Key, value: &[u8]) {
        if let Some(preview) = preview_if_plain(key, value) {
            self.insert_text(Digest::new(value), preview);
        }
    }

    pub(in crate::state) fn insert_text(&mut self, digest: Digest, preview: Preview) {
        if self.get(digest).is_none() {
            push_bounded(&mut self.0, (digest, preview), MAX_PREVIEWS);
        }
    }
}
