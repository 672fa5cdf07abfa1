//! What the screen calls a key. A label that is shown whole can be typed back.

use std::collections::{BTreeSet, VecDeque};

use super::query::MAX_TARGET_CHARS;
use crate::{
    command::{Command, NodeCommand, TypedKey, format_key, parse_key, typed_key},
    dht::{
        Key,
        id_space::IdSpace,
        is_plain,
        name::{display_key_among, raw_cid},
        truncate_chars,
    },
    event::RecordKind,
    format::Message,
    state::{Query, State, push_bounded},
};

/// The number of keys to retain, which is more than the queries that are listed.
const MAX_KEYS: usize = 256;
/// A suggested command has `KEY` in place of a longer key, because a cut one would be another key.
const MAX_SUGGESTED_KEY_LEN: usize = 100;

#[derive(Clone, Debug, Default)]
pub struct TypedKeys {
    /// The keys with their typed forms, oldest first.
    entries: VecDeque<(Key, TypedKey)>,
    /// The keys that `closest` was last given without quotes, and that may have been meant as names.
    bare_words: VecDeque<Key>,
    /// The keys of one byte that were last given in hex, and that may have been meant as IDs.
    hex_bytes: BTreeSet<u8>,
}

impl TypedKeys {
    pub(in crate::state) fn on_command(&mut self, line: &str, command: Option<&Command>) {
        if let Some(Command::Node(NodeCommand::Closest { key })) = command {
            self.bare_words.retain(|known| known != key);
            if line.split_whitespace().any(|word| word.as_bytes() == key.bytes()) {
                push_bounded(&mut self.bare_words, key.clone(), MAX_KEYS);
            }
        }
        self.remember_hex_byte(line);
        let Some((key, typed)) = typed_key(line) else { return };
        self.entries.retain(|(known, _)| *known != key);
        push_bounded(&mut self.entries, (key, typed), MAX_KEYS);
    }

    /// Looks at the first argument that stands for one byte, because a key precedes its value.
    fn remember_hex_byte(&mut self, line: &str) {
        let short_words = line.split_whitespace().skip(1).filter(|word| word.len() <= "0xff".len());
        let mut bytes = short_words.filter_map(|word| Some((word, only_byte(&parse_key(word, None)?)?)));
        let Some((word, byte)) = bytes.next() else { return };
        if word.starts_with("0x") {
            self.hex_bytes.insert(byte);
        } else {
            self.hex_bytes.remove(&byte);
        }
    }

    /// Returns the number that a key of one byte was written as, if that was in hex.
    pub(in crate::state) fn hex_number(&self, key: &Key) -> Option<usize> {
        only_byte(key).filter(|byte| self.hex_bytes.contains(byte)).map(usize::from)
    }

    fn get(&self, key: &Key) -> Option<&TypedKey> {
        self.entries.iter().rfind(|(known, _)| known == key).map(|(_, typed)| typed)
    }

    pub(in crate::state) fn is_bare_word(&self, key: &Key) -> bool {
        self.bare_words.contains(key)
    }

    /// Returns how a key was typed, if that was as a CID or as `hash:TEXT`.
    pub fn text(&self, key: &Key) -> Option<&str> {
        self.get(key).map(|(TypedKey::Cid(text) | TypedKey::Hashed(text))| text.as_str())
    }
}

fn only_byte(key: &Key) -> Option<u8> {
    if let [byte] = key.bytes() { Some(*byte) } else { None }
}

impl State {
    /// Formats a key for a pane: as it was typed, if that was a CID or `hash:TEXT`.
    pub fn key_label(&self, key: &Key) -> String {
        match self.typed_keys.text(key) {
            Some(typed) => typed.to_owned(),
            None if str::from_utf8(key.bytes()).is_ok_and(is_plain) => format_key(key, self.chosen_ids()),
            None => display_key_among(key, self.chosen_ids()),
        }
    }

    pub fn label_key_in(&self, message: &Message) -> Message {
        message.with_key_name(|key| truncate_chars(&self.key_label(key), MAX_TARGET_CHARS))
    }

    /// Formats a key for a command about this kind of record. In a command about a value, a CID would be text.
    pub fn key_argument(&self, kind: RecordKind, key: &Key) -> String {
        match self.typed_keys.get(key) {
            Some(TypedKey::Cid(cid)) if kind == RecordKind::Provider => cid.clone(),
            Some(TypedKey::Hashed(word)) if parse_key(word, None).as_ref() == Some(key) => word.clone(),
            _ => format_key(key, self.chosen_ids()),
        }
    }

    pub fn copies_command(&self, kind: RecordKind, key: &Key) -> String {
        let option = if kind == RecordKind::Provider { "--providers " } else { "" };
        match self.key_argument(kind, key) {
            key if key.len() > MAX_SUGGESTED_KEY_LEN => format!("copies {option}KEY"),
            key if key.eq_ignore_ascii_case("off") || key.starts_with("--") => format!("copies {option}\"{key}\""),
            key => format!("copies {option}{key}"),
        }
    }

    /// Returns the IDs that numbers stand for in commands.
    pub fn chosen_ids(&self) -> Option<IdSpace> {
        if self.session.is_demo() { IdSpace::new(self.id_bits) } else { None }
    }

    /// Formats a key in full: as its CID if it was typed as one.
    pub fn whole_key(&self, key: &Key) -> String {
        match self.typed_keys.get(key) {
            Some(TypedKey::Cid(cid)) => cid.clone(),
            Some(TypedKey::Hashed(_)) | None => display_key_among(key, self.chosen_ids()),
        }
    }

    /// Formats the CID of a provider record's key, if the key is the hash of some content.
    pub fn format_cid(&self, key: &Key) -> Option<String> {
        match self.typed_keys.get(key) {
            Some(TypedKey::Cid(cid)) => Some(cid.clone()),
            Some(TypedKey::Hashed(_)) | None => raw_cid(key).map(|cid| format!("{cid} (codec unknown, shown as raw)")),
        }
    }

    /// Formats the key or the peer that a query looks for, as [`Self::key_label`] does.
    pub fn target_label(&self, query: &Query) -> Message {
        if query.target_peer.is_some() { query.format_target() } else { self.key_label(&query.key).into() }
    }
}

#[cfg(test)]
mod tests {
    use super::*;
    use crate::{
        dht::{KEY_BITS, SessionInfo},
        testing::peer,
    };

    #[test]
    fn labels_can_be_typed_back() {
        for id_bits in [4, KEY_BITS] {
            let mut state = State::new(SessionInfo { nodes: 7, ..SessionInfo::new(peer(0)) });
            state.id_bits = id_bits;
            state.typed_keys.on_command("provide hash:film", None);
            let texts = ["12", "1000", "two words", "hash:film", "0xff", "\u{1}"].map(Key::new);
            let ids = [3, 4].map(|bits| IdSpace::new(bits).expect("a valid width").key(5));
            for key in texts.into_iter().chain(ids).chain(["film", "song"].map(Key::sha256_multihash)) {
                for text in [state.key_label(&key), state.key_argument(RecordKind::Provider, &key)] {
                    assert_eq!(parse_key(&text, state.chosen_ids()).as_ref(), Some(&key), "{text}");
                }
            }
        }
    }
}
