//! The filter of records and received requests.

use std::{cell::RefCell, collections::HashMap};

use kadscope_engine::{
    dht::{PeerId, hex, tail},
    state::{DemoNetwork, filter::occurs, records::KeptRecord, requests::ServedRequest},
};

/// Records that a filter checks on each side of the selection, so that a frame stays within a millisecond.
pub const MAX_FILTERED: usize = 2_000;

/// Filters records and requests. Whether a peer matches is checked once per peer, since few peers send much.
pub struct StoredFilter<'a> {
    text: &'a str,
    demo: &'a DemoNetwork,
    named: RefCell<HashMap<PeerId, bool>>,
}

impl<'a> StoredFilter<'a> {
    pub fn new(text: &'a str, demo: &'a DemoNetwork) -> Self {
        Self { text, demo, named: RefCell::default() }
    }

    /// Returns whether the text occurs in a record's key, value or origin, or in the name of one of its peers.
    pub fn has_record(&self, record: &KeptRecord) -> bool {
        self.text.is_empty()
            || self.is_in_bytes(record.item.key.bytes())
            || self.is_in(record.how().word())
            || record.value.as_deref().is_some_and(|value| self.is_in_bytes(value))
            || [record.item.provider(), record.publisher, record.from()].iter().flatten().any(|peer| self.names(peer))
    }

    /// Returns whether the text occurs in a request's kind, key or reply, or in the name of its sender.
    pub fn has_request(&self, request: &ServedRequest) -> bool {
        self.text.is_empty()
            || self.is_in(request.kind.word())
            || request.reply.is_some_and(|reply| self.is_in(reply.word()))
            || request.key.as_ref().is_some_and(|key| self.is_in_bytes(key.bytes()))
            || self.names(&request.peer)
    }

    fn is_in(&self, text: &str) -> bool {
        occurs(self.text, text)
    }

    fn is_in_bytes(&self, bytes: &[u8]) -> bool {
        match std::str::from_utf8(bytes) {
            Ok(text) => self.is_in(text),
            Err(_) => self.is_in(&hex(bytes)),
        }
    }

    fn names(&self, peer: &PeerId) -> bool {
        let is_named = || self.is_in(&tail(peer)) || self.demo.name(peer).is_some_and(|name| self.is_in(&name));
        *self.named.borrow_mut().entry(*peer).or_insert_with(is_named)
    }
}
