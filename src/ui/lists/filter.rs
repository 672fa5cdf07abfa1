//! Matches rows against a filter. A peer or a key matches by any of its names, in whichever list it appears.

use std::{cell::RefCell, collections::HashMap};

use super::{
    peers::{found_by, is_pending, why_undialable},
    requests::ListedRequest,
    value_prefix,
};
use kadscope_engine::{
    command::parse_key,
    dht::{
        Cause, KEY_BITS, Key, PeerId, Reply, Timestamp, hex,
        name::{display_key, format_short_address, possible_peer_id},
        short_id,
    },
    format::{Message, format_bits},
    state::{
        DemoNetwork, Peer, PeerStatus, Query, State,
        filter::{matches_filter, matches_row, matches_word_start, terms},
        peers::{PeerCondition, source_label},
        records::RecordEntry,
        requests::SentStatus,
    },
};

/// The minimum length of a pattern that `matches_name` compares with the whole peer ID. Shorter patterns are compared
/// only with the short ID on the screen, because they would match the hidden part of many IDs by chance.
const MIN_WHOLE_ID_PATTERN: usize = 7;
/// The fewest bits that are compared with the hashes of demo nodes. Fewer would be part of a name such as `n10`.
const MIN_HASH_BITS: usize = 4;

/// A pattern that a row matches as a whole, or word by word in any of its columns.
pub(crate) struct Filter<'a> {
    pattern: &'a str,
    terms: Vec<Term<'a>>,
}

impl<'a> Filter<'a> {
    pub(crate) fn new(pattern: &'a str, state: &'a State, demo: &'a DemoNetwork) -> Self {
        Self {
            pattern,
            terms: terms(pattern).map(|term| Term::new(term, Extent::new(term, pattern), state, demo)).collect(),
        }
    }

    fn matches(&self, is_match: impl Fn(&Term<'a>) -> bool) -> bool {
        let is_term_match = |text: &str| self.terms.iter().find(|term| term.pattern == text).is_some_and(&is_match);
        self.pattern.is_empty() || matches_row(self.pattern, is_term_match)
    }

    pub(crate) fn matches_peer(&self, peer: &Peer) -> bool {
        self.matches(|term| term.matches_peer(peer))
    }

    pub(crate) fn matches_query(&self, query: &Query) -> bool {
        self.matches(|term| term.matches_query(query))
    }

    pub(super) fn matches_record(&self, record: &RecordEntry) -> bool {
        self.matches(|term| term.matches_record(record))
    }

    pub(super) fn matches_request(&self, request: ListedRequest, now: Timestamp) -> bool {
        self.matches(|term| term.matches_request(request, now))
    }

    pub(in crate::ui) fn matches_message(&self, message: &Message) -> bool {
        self.matches(|term| term.matches_message(message))
    }

    pub(super) fn matches_name(&self, peer: &PeerId) -> bool {
        self.matches(|term| term.matches_name(peer))
    }
}

/// How much of a word in a row a term has to cover.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Extent {
    AnyPart,
    Start,
    WholeWord,
}

impl Extent {
    /// A short word of a longer pattern matches only whole words, or else `no referrals` would match every `FIND_NODE`.
    /// The last one may still be incomplete.
    fn new(term: &str, pattern: &str) -> Self {
        let is_short_word = term != pattern && term.len() <= 2 && term.bytes().all(|byte| byte.is_ascii_alphabetic());
        if !is_short_word {
            Self::AnyPart
        } else if pattern.rsplit(char::is_whitespace).next() == Some(term) {
            Self::Start
        } else {
            Self::WholeWord
        }
    }
}

/// A whole pattern, or one of its words.
struct Term<'a> {
    pattern: &'a str,
    extent: Extent,
    /// The key that the pattern would stand for in a command, such as the multihash of a CID.
    key: Option<Key>,
    /// The demo node that the pattern would stand for in a command. With 4-bit IDs, for example, `1010` is `n10`.
    node: Option<PeerId>,
    state: &'a State,
    demo: &'a DemoNetwork,
    /// The cached result of `matches_name` for each peer, since most rows of a list mention the same few peers.
    peer_matches: RefCell<HashMap<PeerId, bool>>,
}

impl<'a> Term<'a> {
    fn new(pattern: &'a str, extent: Extent, state: &'a State, demo: &'a DemoNetwork) -> Self {
        let key = if pattern.is_empty() { None } else { parse_key(pattern, state.chosen_ids()) };
        Self { pattern, extent, key, node: demo.peer_by_name(pattern), state, demo, peer_matches: RefCell::default() }
    }

    fn matches_peer(&self, peer: &Peer) -> bool {
        let mut sources = peer.sources.iter().flat_map(|via| [via.word(), source_label(*via)]);
        let matches_decimal_id = self.demo.has_decimal_ids && self.matches_text(&self.demo.shown_name(&peer.id));
        self.matches_text(&peer.base58_id)
            || matches_decimal_id
            || self.demo.name(&peer.id).iter().chain(&peer.name).chain(&peer.agent).any(|text| self.matches_text(text))
            || self.matches_status_of(peer)
            || self.matches_own_words(found_by(peer, self.demo))
            || sources.any(|label| label.eq_ignore_ascii_case(self.pattern))
            || self.matches_address_of(peer)
            || why_undialable(peer, self.state).is_some_and(|reason| self.matches_own_words(&reason))
            || self.matches_place_of(peer)
            || self.node == Some(peer.id)
    }

    fn matches_status_of(&self, peer: &Peer) -> bool {
        let condition = peer.condition();
        let is_shown_as_silent = peer.status == PeerStatus::Connected && condition == Some(PeerCondition::Silent);
        let words = [
            condition.map(PeerCondition::word),
            (!is_shown_as_silent).then(|| peer.status.word()),
            (peer.status == PeerStatus::Unreachable).then_some("unreachable"),
            peer.kademlia_protocol().filter(|_| peer.is_server == Some(false)),
            (peer.is_server == Some(false) && !peer.is_foreign_server).then_some("client"),
        ];
        words.into_iter().flatten().any(|word| self.matches_own_words(word))
    }

    /// Matches a peer's bucket, or the start of its hash in a demo.
    fn matches_place_of(&self, peer: &Peer) -> bool {
        if let Some(number) = self.pattern.strip_prefix('#') {
            return peer.is_in_table && (number.is_empty() || number.parse() == Ok(peer.cpl));
        }
        let has_hashes = self.demo.exists() && self.demo.ids.is_none();
        let is_hash = has_hashes && self.pattern.len() >= MIN_HASH_BITS && self.pattern.starts_with(['0', '1']);
        (is_hash && format_bits(peer.position.bytes(), KEY_BITS).starts_with(self.pattern))
            || (is_pending(&peer.id, peer.cpl, self.state) && self.matches_own_words("pending"))
    }

    fn matches_address_of(&self, peer: &Peer) -> bool {
        peer.addresses.iter().chain(&peer.inbound_address).any(|address| {
            let short = format_short_address(address);
            // Skip the short form of a demo node's `/memory/N` address. The list does not show it, and N is not the
            // node's number.
            let matches_short = !short.contains("memory") && self.matches_text(&short);
            let matches_localhost =
                short.strip_prefix("127.0.0.1").is_some_and(|port| self.matches_text(&format!("localhost{port}")));
            let matches_multiaddr = self.pattern.contains('/') && self.matches_text(&address.to_string());
            matches_short || matches_localhost || matches_multiaddr
        })
    }

    fn matches_query(&self, query: &Query) -> bool {
        let action = if query.kind.is_provide() { "announced to" } else { "stored on" };
        let words = [
            Some(query.verb()),
            (query.store_requests > 0).then_some(action),
            (query.failures > 0).then_some("failed"),
            (query.cause == Cause::Automatic).then_some("automatic"),
        ];
        let source = query.call.as_ref().and_then(|call| call.source.as_deref());
        words.into_iter().flatten().any(|word| self.matches_own_words(word))
            || source.is_some_and(|source| self.matches_text(source))
            || query.id.to_string() == self.pattern
            || (self.state.is_tapped() && self.matches_kad_id(query))
            || self.matches_key(&query.key)
            || query.values.iter().any(|found| self.matches_bytes(value_prefix(&found.value)))
            || query.format_result().is_some_and(|result| self.matches_result(&result))
    }

    /// Matches the whole query ID that a program would log. Rows do not show it, so a partial match would look wrong.
    fn matches_kad_id(&self, query: &Query) -> bool {
        query.call.as_ref().is_some_and(|call| call.kad == self.pattern)
            || query.kad_id().is_some_and(|id| id.eq_ignore_ascii_case(self.pattern))
    }

    fn matches_record(&self, record: &RecordEntry) -> bool {
        let provider = record.identity.provider();
        let replacer = record.replacement.as_ref().map(|replacement| replacement.publisher);
        let peers = [provider, record.publisher, record.sender(), replacer];
        let words = [
            Some(record.origin().word()),
            provider.map(|_| "provided by"),
            replacer.map(|_| "replaced by"),
            self.state.is_unsent(record).then_some("not sent"),
        ];
        words.into_iter().flatten().any(|word| self.matches_own_words(word))
            || self.matches_own_words(&self.state.format_origin(record.origin(), record.sender().map(|_| "")))
            || (provider.is_none() && self.pattern.trim_end_matches(" B").parse() == Ok(record.size))
            || self.matches_key(&record.identity.key)
            || record.value.as_deref().is_some_and(|value| self.matches_bytes(value_prefix(value)))
            || peers.iter().flatten().any(|peer| self.matches_name(peer))
    }

    fn matches_request(&self, request: ListedRequest, now: Timestamp) -> bool {
        let outcome = match request {
            ListedRequest::In(request) => request.reply.map(Reply::word),
            ListedRequest::Out(request) => matches!(request.progress.status, SentStatus::Failed(_)).then_some("failed"),
        };
        self.matches_own_words(request.kind().word())
            || outcome.is_some_and(|word| self.matches_own_words(word))
            || self.matches_own_words(&request.result(self.state, now).0)
            || request.key(self.state).is_some_and(|key| self.matches_key(key))
            || self.matches_name(request.peer())
    }

    /// Matches a notice, any part of which may be a typed line or a value.
    fn matches_message(&self, message: &Message) -> bool {
        self.matches_text(&self.render(message)) || self.matches_subjects_of(message)
    }

    fn matches_result(&self, result: &Message) -> bool {
        self.matches_own_words(&self.render(result)) || self.matches_subjects_of(result)
    }

    fn render(&self, message: &Message) -> String {
        self.demo.render(&self.state.label_key_in(message))
    }

    fn matches_subjects_of(&self, message: &Message) -> bool {
        message.key().is_some_and(|key| self.matches_key(key))
            || message.mentions().any(|(_, peer)| self.matches_name(&peer))
    }

    fn matches_name(&self, peer: &PeerId) -> bool {
        *self.peer_matches.borrow_mut().entry(*peer).or_insert_with(|| {
            let id = if self.pattern.len() < MIN_WHOLE_ID_PATTERN { short_id(peer) } else { peer.to_base58() };
            let matches_you = *peer == self.state.session.peer && self.pattern == "you";
            self.matches_text(&id)
                || self.node == Some(*peer)
                || self
                    .demo
                    .label(peer)
                    .is_some_and(|name| self.matches_text(&name) || self.matches_text(&self.demo.shown_name(peer)))
                || self.state.claimed_name(self.demo, peer).is_some_and(|name| self.matches_text(name))
                || matches_you
        })
    }

    fn matches_key(&self, key: &Key) -> bool {
        self.key.as_ref() == Some(key)
            || self.matches_bytes(key.bytes())
            || self.matches_text(&display_key(key))
            || self.state.typed_keys.text(key).is_some_and(|text| self.matches_text(text))
            || possible_peer_id(key).is_some_and(|peer| self.matches_name(&peer))
    }

    fn matches_text(&self, text: &str) -> bool {
        match self.extent {
            Extent::AnyPart => matches_filter(self.pattern, text),
            Extent::Start => matches_word_start(self.pattern, text),
            Extent::WholeWord => {
                let mut words = text.split(|character: char| !character.is_alphanumeric());
                words.any(|word| word.len() == self.pattern.len() && matches_filter(self.pattern, word))
            }
        }
    }

    /// Matches a text that kadscope has written itself.
    fn matches_own_words(&self, text: &str) -> bool {
        self.matches_text(text) && matches_word_start(self.pattern, text)
    }

    fn matches_bytes(&self, bytes: &[u8]) -> bool {
        match std::str::from_utf8(bytes) {
            Ok(text) => self.matches_text(text),
            Err(_) => self.matches_text(&hex(bytes)),
        }
    }
}
