//! Matches rows against a filter. A peer or a key matches by any of its names, in whichever list it appears.

use std::{cell::RefCell, collections::HashMap};

use super::{requests::ListedRequest, value_prefix};
use kadscope_engine::{
    command::parse_key,
    dht::{
        Key, PeerId, hex,
        name::{display_key, format_short_address, possible_peer_id},
        short_id,
    },
    format::Message,
    state::{
        DemoNetwork, Peer, PeerStatus, Query, State,
        filter::matches_filter,
        peers::source_label,
        records::RecordEntry,
        requests::{SentRequest, SentStatus},
    },
};

/// The minimum length of a pattern that `matches_name` compares with the whole peer ID. Shorter patterns are compared
/// only with the short ID on the screen, because they would match the hidden part of many IDs by chance.
const MIN_WHOLE_ID_PATTERN: usize = 7;

pub(crate) struct Filter<'a> {
    pattern: &'a str,
    /// The key that the pattern would stand for in a command, such as the multihash of a CID.
    key: Option<Key>,
    /// The demo node that the pattern would stand for in a command. With 4-bit IDs, for example, `1010` is `n10`.
    node: Option<PeerId>,
    state: &'a State,
    demo: &'a DemoNetwork,
    /// The cached result of `matches_name` for each peer, since most rows of a list mention the same few peers.
    peer_matches: RefCell<HashMap<PeerId, bool>>,
}

impl<'a> Filter<'a> {
    pub(crate) fn new(pattern: &'a str, state: &'a State, demo: &'a DemoNetwork) -> Self {
        let key = if pattern.is_empty() { None } else { parse_key(pattern, state.chosen_ids()) };
        Self { pattern, key, node: demo.peer_by_name(pattern), state, demo, peer_matches: RefCell::default() }
    }

    pub(crate) fn matches_peer(&self, peer: &Peer) -> bool {
        let mut sources = peer.sources.iter().flat_map(|via| [via.word(), source_label(*via)]);
        let matches_decimal_id = self.demo.has_decimal_ids && self.matches_text(&self.demo.shown_name(&peer.id));
        self.matches_text(&peer.base58_id)
            || matches_decimal_id
            || self.demo.name(&peer.id).iter().chain(&peer.name).chain(&peer.agent).any(|text| self.matches_text(text))
            || self.matches_status_of(peer)
            || sources.any(|label| label.eq_ignore_ascii_case(self.pattern))
            || self.matches_address_of(peer)
            || self.node == Some(peer.id)
    }

    fn matches_status_of(&self, peer: &Peer) -> bool {
        let matches_unreachable = peer.status == PeerStatus::Unreachable && self.matches_text("unreachable");
        let matches_left = peer.has_left() && self.matches_text("left");
        self.matches_text(peer.status.word()) || matches_unreachable || matches_left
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

    pub(crate) fn matches_query(&self, query: &Query) -> bool {
        self.matches_text(query.verb())
            || query.id.to_string() == self.pattern
            || self.matches_key(&query.key)
            || query.format_result().is_some_and(|result| self.matches_message(&result))
    }

    pub(super) fn matches_record(&self, record: &RecordEntry) -> bool {
        let replacer = record.replacement.as_ref().map(|replacement| replacement.publisher);
        let peers = [record.identity.provider(), record.publisher, record.sender(), replacer];
        self.matches_text(record.origin().word())
            || self.matches_key(&record.identity.key)
            || record.value.as_deref().is_some_and(|value| self.matches_bytes(value_prefix(value)))
            || peers.iter().flatten().any(|peer| self.matches_name(peer))
    }

    pub(super) fn matches_request(&self, request: ListedRequest) -> bool {
        let matches_result = || match request {
            ListedRequest::In(request) => request.reply.is_some_and(|reply| self.matches_text(reply.word())),
            ListedRequest::Out(SentRequest { status: SentStatus::Failed(failure), .. }) => {
                self.matches_text(&format!("failed {failure}"))
            }
            ListedRequest::Out(_) => false,
        };
        self.matches_text(request.kind().word())
            || matches_result()
            || request.key(self.state).is_some_and(|key| self.matches_key(key))
            || self.matches_name(request.peer())
    }

    pub(in crate::ui) fn matches_message(&self, message: &Message) -> bool {
        self.pattern.is_empty()
            || self.matches_text(&self.demo.render(&self.state.label_key_in(message)))
            || message.key().is_some_and(|key| self.matches_key(key))
            || message.mentions().any(|(_, peer)| self.matches_name(&peer))
    }

    pub(super) fn matches_name(&self, peer: &PeerId) -> bool {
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
        matches_filter(self.pattern, text)
    }

    fn matches_bytes(&self, bytes: &[u8]) -> bool {
        match std::str::from_utf8(bytes) {
            Ok(text) => self.matches_text(text),
            Err(_) => self.matches_text(&hex(bytes)),
        }
    }
}
