//! Parses key and peer arguments.
//!
//! All keys and peers that the user types are parsed here. The syntax of CIDs, peer IDs and IPNS names is defined in
//! `dht::name`.

use libp2p::multiaddr::Protocol;

use super::{ArgumentReader, MIN_PEER_SUFFIX_LEN, invalid_address_message, parse_node_index, parse_node_number};
use crate::{
    command::{
        DialTarget, Interpretation, NameMatch, ParseError, placeholder_peer,
        words::{Word, WordForm, Words},
    },
    dht::{
        IdSpace, Key, PeerId,
        id_space::{is_number, split_id},
        name::{self, Name},
        peer_id_from_address,
    },
    format::{Message, inflect, sanitize_input},
};

const MALFORMED_ID: &str = "is not a valid CID or peer ID; it may be truncated or mistyped. Quote it to use it as text";
const UNSUPPORTED_DNS_NAME: &str =
    "is stored in DNS; the DHT only holds names that start with k51, 12D3 or Qm. Quote it to use it as text";

impl ArgumentReader<'_> {
    /// Parses the key of a record. Records are not stored under CIDs, so a CID is treated as text.
    pub(in crate::command) fn record_key(&mut self) -> Result<Key, ParseError> {
        let word = self.next_word("key")?;
        match parse_name(&word) {
            Some(name @ Name::Record(..)) => Ok(self.interpret_as(name)),
            Some(Name::Content(_) | Name::ContentOrPeer(_)) => {
                self.interpretation = Some(Interpretation::CidAsText);
                self.literal_key(&word)
            }
            Some(Name::Peer(_)) | None => self.literal_record_key(&word),
        }
    }

    /// Parses the key under which the providers of some content are announced.
    pub(in crate::command) fn content_key(&mut self) -> Result<Key, ParseError> {
        let word = self.next_word("key")?;
        match parse_name(&word) {
            Some(name) => Ok(self.interpret_as(name)),
            None => self.literal_content_key(&word),
        }
    }

    /// Parses the target of a lookup, which is a peer or any kind of key.
    pub(in crate::command) fn key_or_peer(&mut self) -> Result<Key, ParseError> {
        let word = self.next_word("key or peer")?;
        let is_short_id = self.context.ids.is_some() && is_number(word.raw);
        if !word.is_bare() || word.raw.starts_with("0x") || is_short_id {
            return self.literal_key(&word);
        }
        if let Some(name) = parse_name(&word) {
            return Ok(self.interpret_as(name));
        }

        match self.resolve_peer(word.raw) {
            NameMatch::One(peer) if peer != placeholder_peer() => Ok(self.interpret_as(Name::Peer(peer))),
            NameMatch::One(_) | NameMatch::None | NameMatch::Claimed(_) => self.literal_content_key(&word),
            NameMatch::Many(count) => {
                let message = ambiguous_suffix_message(word.raw, count);
                Err(self.error(&word, format!("{message}, or quote it to use it as a key")))
            }
        }
    }

    pub(in crate::command) fn peer(&mut self) -> Result<PeerId, ParseError> {
        let word = self.next_word("peer")?;
        match self.resolve_node(word.unquoted()) {
            NameMatch::One(peer) => {
                self.interpretation = Some(Interpretation::Name(Name::Peer(peer)));
                Ok(peer)
            }
            NameMatch::Many(count) => Err(self.error(&word, ambiguous_suffix_message(word.unquoted(), count))),
            NameMatch::Claimed(peers) => Err(self.claimed_name(&word, &peers)),
            NameMatch::None => Err(self.unknown_peer(&word)),
        }
    }

    fn claimed_name(&self, word: &Word<'_>, peers: &[PeerId]) -> ParseError {
        const MAX_LISTED: usize = 5;

        let ids = Message::list(peers, MAX_LISTED, 0);
        let remedy = inflect(peers.len(), "that ID", "one of these IDs");
        self.invalid(word, format!("is the name of {ids}. Any peer can claim a name, so type {remedy} instead"))
    }

    /// Builds the error for a word that matches no peer, based on what the word looks like.
    fn unknown_peer(&self, word: &Word<'_>) -> ParseError {
        let text = word.unquoted();
        if name::parse_typed_address(text).is_some() {
            self.invalid(word, "has no peer ID; append /p2p/ID")
        } else if is_cut_off_id(text) {
            self.invalid(word, "is an incomplete or mistyped peer ID; type all of it, or just its end")
        } else if self.node_number(text).is_some() {
            self.error(word, format!("node {} does not exist in this session", sanitize_input(text)))
        } else if let Some(error) = self.malformed_id(word) {
            error
        } else if text.chars().count() < MIN_PEER_SUFFIX_LEN {
            self.invalid(
                word,
                format!("is too short; type at least the last {MIN_PEER_SUFFIX_LEN} characters of a peer ID"),
            )
        } else {
            self.error(word, format!("no known peer ID ends in {}", sanitize_input(text)))
        }
    }

    /// Parses the target of a dial: an address, or a peer whose addresses are already known.
    pub(in crate::command) fn dial_target(&mut self) -> Result<DialTarget, ParseError> {
        let word = self.next_word("multiaddr or peer")?;
        let text = word.unquoted();

        // An address that starts with `/p2p/` has no transport, so it only names a peer.
        if let Some(address) = name::parse_typed_address(text).or_else(|| name::parse_host_and_port(text))
            && !matches!(address.iter().next(), Some(Protocol::P2p(_)))
        {
            return Ok(DialTarget::Address(address));
        }

        match self.resolve_node(text) {
            NameMatch::One(peer) => {
                self.interpretation = Some(Interpretation::Name(Name::Peer(peer)));
                Ok(DialTarget::Peer(peer))
            }
            NameMatch::Many(count) => Err(self.error(&word, ambiguous_suffix_message(text, count))),
            NameMatch::Claimed(peers) => Err(self.claimed_name(&word, &peers)),
            NameMatch::None if is_cut_off_id(text) || self.malformed_id(&word).is_some() => {
                Err(self.unknown_peer(&word))
            }
            NameMatch::None => Err(self.error(&word, invalid_address_message(text, "is neither a known peer nor"))),
        }
    }

    /// Records that the argument was interpreted as `name`, and returns the key of that name.
    fn interpret_as(&mut self, name: Name) -> Key {
        let key = name.key();
        self.interpretation = Some(Interpretation::Name(name));
        key
    }

    /// Parses a key that is part of a larger word, as in `holders:10:KEY`.
    pub(super) fn parse_embedded_key(&mut self, text: &str) -> Result<Key, ParseError> {
        let mut words = Words::new(text);
        let (Some(word), None) = (words.next(), words.next()) else {
            return Ok(Key::new(text));
        };

        match parse_name(&word) {
            Some(name) => Ok(self.interpret_as(name)),
            None => self.literal_key(&word),
        }
    }

    /// Converts a word that is not a valid name into a content key.
    ///
    /// A malformed CID is rejected: as text it would be a different key, and the lookup would find nothing.
    fn literal_content_key(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if may_be_name(word) && name::is_malformed_id(word.raw) {
            return Err(self.invalid(word, MALFORMED_ID));
        }
        self.literal_record_key(word)
    }

    /// Converts a word that is not a valid name into a record key.
    ///
    /// Any text is accepted, except for IPNS names under which no record can exist.
    fn literal_record_key(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if may_be_name(word) {
            if name::is_dns_name(word.raw) {
                return Err(
                    self.error(word, format!("the record for {} {UNSUPPORTED_DNS_NAME}", sanitize_input(word.raw)))
                );
            }
            if name::is_malformed_ipns_path(word.raw) {
                return Err(self.invalid(word, MALFORMED_ID));
            }
        }
        self.literal_key(word)
    }

    /// Converts a word into a key without interpreting it as a name. Only `hash:` and `0x` have a special meaning.
    fn literal_key(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if word.text.is_empty() {
            return Err(self.error(word, "the key is empty"));
        }

        match (word.form, word.text.strip_prefix("0x")) {
            (WordForm::Hashed, _) => {
                let key = Key::sha256_multihash(&word.text);
                self.interpretation = Some(Interpretation::Hashed { key: key.clone(), word: sanitize_input(word.raw) });
                Ok(key)
            }
            (WordForm::Bare, Some("")) => Err(self.error(word, "the key is empty; expected hex digits after 0x")),
            (WordForm::Bare, Some(digits)) => self.hex_key(word, digits),
            (WordForm::Bare, None) => {
                // In `put`, the next word is the value.
                if let Some(digest) = self.words.peek()
                    && self.spec.name != "put"
                    && let Some(key) = name::ContentHash::parse_key(word.raw, digest.raw)
                {
                    self.words.next();
                    return Ok(key);
                }
                if let Some(ids) = self.context.ids
                    && is_number(word.raw)
                {
                    return self.id_key(word, ids);
                }
                if name::resembles_name(&word.text) || parse_node_index(&word.text).is_some() {
                    self.interpretation.get_or_insert(Interpretation::ResemblesName);
                }
                Ok(Key::new(word.text.as_str()))
            }
            (WordForm::Quoted, _) => Ok(Key::new(word.text.as_str())),
        }
    }

    /// A key in hex is bytes, even among chosen IDs. If it is not whole bytes, the ID was probably meant.
    fn hex_key(&self, word: &Word<'_>, digits: &str) -> Result<Key, ParseError> {
        let meant_id = self.context.ids.and_then(|ids| Some(ids.format(ids.parse_prefixed(word.raw)?)));
        match (self.decode_hex(word, digits), meant_id) {
            (Err(_), Some(id)) => {
                Err(self.invalid(word, format!("has an odd number of hex digits; for the ID, type `{id}`")))
            }
            (bytes, _) => bytes.map(Key::new),
        }
    }

    fn id_key(&mut self, word: &Word<'_>, ids: IdSpace) -> Result<Key, ParseError> {
        let Some(id) = ids.parse(word.raw) else {
            return Err(self.invalid(word, format!("{}, or quote it to use it as text", id_advice(ids))));
        };
        self.interpretation = Some(Interpretation::Id(ids, id));
        Ok(ids.key(id))
    }

    /// Returns the error for a number that should have been one of the network's IDs.
    pub(super) fn malformed_id(&self, word: &Word<'_>) -> Option<ParseError> {
        let ids = self.context.ids?;
        split_id(word.unquoted()).map(|_| self.invalid(word, id_advice(ids)))
    }

    /// Parses a word that can only be a demo node. Scripts rely on `n0010` being node 10 wherever that is an ID.
    pub(super) fn node_number(&self, text: &str) -> Option<usize> {
        let Some(ids) = self.context.ids else {
            // A longer word may be the end of a peer ID.
            let name = if text.len() < MIN_PEER_SUFFIX_LEN { &text.to_ascii_lowercase() } else { text };
            return parse_node_number(name, None);
        };
        let number = parse_node_number(&text.to_ascii_lowercase(), self.context.ids);
        number.filter(|number| *number < ids.size()).or_else(|| ids.parse_prefixed(text)).or(number)
    }

    /// Like [`Self::resolve_peer`], for a word that cannot be a key.
    pub(super) fn resolve_node(&self, text: &str) -> NameMatch {
        match self.node_number(text).map(|number| (self.context.find_peer)(&format!("n{number}"))) {
            Some(node @ NameMatch::One(_)) => node,
            _ => self.resolve_peer(text),
        }
    }

    /// Resolves a peer from any encoding of its ID, an address that ends in its ID, a node name, or a suffix of its ID.
    pub(super) fn resolve_peer(&self, text: &str) -> NameMatch {
        let peer = Name::parse(text)
            .and_then(|name| name.peer())
            .or_else(|| name::parse_typed_address(text).and_then(|address| peer_id_from_address(&address)));
        match peer {
            Some(peer) => NameMatch::One(peer),
            None => (self.context.find_peer)(text),
        }
    }
}

/// Returns `true` if the word is unquoted and complete. Other words are never interpreted as names.
fn may_be_name(word: &Word<'_>) -> bool {
    word.is_bare() && word.quote_error.is_none()
}

/// Parses an unquoted word as a CID, a peer ID or the name of a record.
fn parse_name(word: &Word<'_>) -> Option<Name> {
    if may_be_name(word) { Name::parse(word.raw) } else { None }
}

pub(super) fn id_advice(ids: IdSpace) -> String {
    format!("is not an ID in this network; write exactly {} bits or a number from 0 to {}", ids.bits(), ids.size() - 1)
}

pub(super) fn ambiguous_suffix_message(suffix: &str, count: usize) -> String {
    format!("{count} peer IDs end in {}; type more characters", sanitize_input(suffix))
}

/// Returns whether a word that is no peer ID starts like that of an Ed25519 key.
fn is_cut_off_id(word: &str) -> bool {
    word.starts_with("12D3Koo") && word.chars().all(|c| c.is_ascii_alphanumeric())
}
