//! The only place that parses typed keys and peers. `dht::name` knows the forms of their names.

use libp2p::multiaddr::Protocol;

use super::{ArgumentReader, MIN_TAIL, no_address, node_number};
use crate::{
    command::{
        DialTarget, Meaning, NameMatch, ParseError,
        words::{Form, Word, Words},
    },
    dht::{
        Key, Multiaddr, PeerId,
        name::{self, Name},
        peer_of, printable,
    },
};

const DAMAGED: &str = "is not a valid CID or peer ID: it was cut, or mistyped. Quote it to use it as text";
const AT_NAME_SERVER: &str =
    "is at a name server, not in a DHT: only names that begin with k51, 12D3 or Qm are. Quote it to use it as text";

impl ArgumentReader<'_> {
    /// Parses the key of a record. Records are not stored under CIDs, so a CID is just text here.
    pub(in crate::command) fn record_key(&mut self) -> Result<Key, ParseError> {
        let word = self.word("key")?;
        match named(&word) {
            Some(name @ Name::Record(..)) => Ok(self.understood(name)),
            Some(Name::Content(_) | Name::ContentOrPeer(_)) => {
                self.meaning = Some(Meaning::TextOfCid);
                self.key_of(&word)
            }
            Some(Name::Peer(_)) | None => self.record_key_of(&word),
        }
    }

    /// Parses the key of content, under which its providers are found.
    pub(in crate::command) fn content_key(&mut self) -> Result<Key, ParseError> {
        let word = self.word("key")?;
        match named(&word) {
            Some(name) => Ok(self.understood(name)),
            None => self.content_key_of(&word),
        }
    }

    /// Parses the target of a lookup: a peer ID, or a key of any kind.
    pub(in crate::command) fn key_or_peer(&mut self) -> Result<Key, ParseError> {
        let word = self.word("key or peer")?;
        if word.form != Form::Bare || word.raw.starts_with("0x") {
            return self.key_of(&word);
        }
        if let Some(name) = named(&word) {
            return Ok(self.understood(name));
        }
        match self.look_up(word.raw) {
            NameMatch::One(peer) => Ok(self.understood(Name::Peer(peer))),
            NameMatch::None => self.content_key_of(&word),
            NameMatch::Many(peers) => self.wrong(&word, several(word.raw, peers) + ", or quote it to use it as a key"),
        }
    }

    pub(in crate::command) fn peer(&mut self) -> Result<PeerId, ParseError> {
        let word = self.word("peer")?;
        let name = word.plain();
        match self.look_up(name) {
            NameMatch::One(peer) => {
                self.meaning = Some(Meaning::Name(Name::Peer(peer)));
                Ok(peer)
            }
            NameMatch::Many(peers) => self.wrong(&word, several(name, peers)),
            NameMatch::None if name::address(name).is_some() => {
                self.refuse(&word, "contains no peer ID: add /p2p/ID at the end")
            }
            NameMatch::None if node_number(name).is_some() => {
                self.wrong(&word, format!("node {} does not exist here", printable(name)))
            }
            NameMatch::None if name.chars().count() < MIN_TAIL => {
                self.refuse(&word, &format!("is too short: type at least the last {MIN_TAIL} characters of a peer ID"))
            }
            NameMatch::None => self.wrong(&word, format!("no known peer ID ends in {}", printable(name))),
        }
    }

    /// Parses the peer to dial: an address, or a peer whose addresses are known.
    pub(in crate::command) fn dial_target(&mut self) -> Result<DialTarget, ParseError> {
        let word = self.word("multiaddr or peer")?;
        let name = word.plain();
        let is_route = |address: &Multiaddr| !matches!(address.iter().next(), Some(Protocol::P2p(_)));
        if let Some(address) = name::address(name).filter(is_route) {
            return Ok(DialTarget::Address(address));
        }
        match self.look_up(name) {
            NameMatch::One(peer) => {
                self.meaning = Some(Meaning::Name(Name::Peer(peer)));
                Ok(DialTarget::Peer(peer))
            }
            NameMatch::Many(peers) => self.wrong(&word, several(name, peers)),
            NameMatch::None => self.wrong(&word, no_address(name, "is neither a known peer nor")),
        }
    }

    /// Stores how a word was interpreted, and returns its key.
    fn understood(&mut self, name: Name) -> Key {
        let key = name.key();
        self.meaning = Some(Meaning::Name(name));
        key
    }

    /// Parses a key that is a part of a word.
    pub(super) fn key_within(&mut self, text: &str) -> Result<Key, ParseError> {
        let mut words = Words::of(text);
        match (words.next(), words.next()) {
            (Some(word), None) => match named(&word) {
                Some(name) => Ok(self.understood(name)),
                None => self.key_of(&word),
            },
            _ => Ok(Key::new(text)),
        }
    }

    /// Parses a word that is no valid name. As text, a damaged CID would be another key, at which nothing is found.
    fn content_key_of(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if is_bare(word) && name::is_damaged(word.raw) {
            return self.refuse(word, DAMAGED);
        }
        self.record_key_of(word)
    }

    /// Parses a word that is no valid name as the key of a record. Any text is one, except an IPNS name that no record can
    /// have.
    fn record_key_of(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if is_bare(word) && name::is_dns_name(word.raw) {
            return self.wrong(word, format!("the record of {} {AT_NAME_SERVER}", printable(word.raw)));
        }
        if is_bare(word) && name::is_damaged_ipns(word.raw) {
            return self.refuse(word, DAMAGED);
        }
        self.key_of(word)
    }

    fn key_of(&mut self, word: &Word<'_>) -> Result<Key, ParseError> {
        if word.text.is_empty() {
            return self.wrong(word, "the key is empty");
        }
        match (word.form, word.text.strip_prefix("0x")) {
            (Form::Hashed, _) => {
                let key = Key::hash_of(&word.text);
                self.meaning = Some(Meaning::Hashed(key.clone()));
                Ok(key)
            }
            (Form::Bare, Some("")) => self.wrong(word, "the key is empty: hex digits must follow 0x"),
            (Form::Bare, Some(digits)) => self.bytes(word, digits).map(Key::new),
            (Form::Bare, None) => {
                if name::is_nearly_one(&word.text) || node_number(&word.text).is_some() {
                    self.meaning.get_or_insert(Meaning::NearlyName);
                }
                Ok(Key::new(word.text.as_str()))
            }
            (Form::Quoted, _) => Ok(Key::new(word.text.as_str())),
        }
    }

    /// Finds a peer by any form of its ID, an address that ends in it, a node's name, or the end of the ID.
    pub(super) fn look_up(&self, word: &str) -> NameMatch {
        let by_id = Name::of(word).and_then(|name| name.peer());
        let by_address = || name::address(word).and_then(|address| peer_of(&address));
        by_id.or_else(by_address).map_or_else(|| (self.find)(word), NameMatch::One)
    }
}

/// Returns whether a word may be a name: it is not quoted, and complete.
fn is_bare(word: &Word<'_>) -> bool {
    word.form == Form::Bare && word.fault.is_none()
}

/// Returns the meaning of an unquoted word, if it is more than text.
fn named(word: &Word<'_>) -> Option<Name> {
    is_bare(word).then(|| Name::of(word.raw)).flatten()
}

pub(super) fn several(tail: &str, peers: usize) -> String {
    format!("{peers} peer IDs end in {}: type more characters", printable(tail))
}
