//! Aliases that keep the released names of renamed functions working. They are hidden from the documentation, and new
//! code should not use them.

use libp2p::kad::{self, store::RecordStore};
use serde::Serialize;

use crate::{
    Direction, Distance, Key, LineBuffer, Multiaddr, NodeEvent, PeerId, Position, QueryId, QueryIds, RecordOrigin,
    Reply, Report, Request, Requests, Rpc, RpcKind, SessionInfo, StoredRecord, Tap, Timestamp, Way,
};

#[doc(hidden)]
#[expect(clippy::unsafe_removed_from_name, reason = "the name is about text, not about memory safety")]
pub use crate::{
    closest_peers as closest, convert_mode as mode, inbound_response as response_in, is_unsafe_char as is_hostile,
    outbound_request as outbound, plain_error_message as in_words, progress_events as found,
    sanitize_message as quoted, short_id as tail, truncate_chars as cut,
};

impl Key {
    #[doc(hidden)]
    #[must_use]
    pub fn placed_at(self, position: Position) -> Self {
        self.with_position(position)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn hash_of(text: &str) -> Self {
        Self::sha256_multihash(text)
    }
}

impl Position {
    #[doc(hidden)]
    #[must_use]
    pub fn of(bytes: &[u8]) -> Self {
        Self::from_preimage(bytes)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn of_peer(peer: &PeerId) -> Self {
        Self::from_peer(peer)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn of_hex(digits: &str) -> Option<Self> {
        Self::from_hex(digits)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn at(&self, distance: &Distance) -> Self {
        self.at_distance(distance)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn leading(&self, count: u16) -> u16 {
        self.leading_bits(count)
    }
}

impl Distance {
    #[doc(hidden)]
    #[must_use]
    pub fn share(&self) -> f64 {
        self.as_fraction()
    }
}

impl LineBuffer {
    #[doc(hidden)]
    pub fn node_event(&mut self, at: Timestamp, event: &NodeEvent) {
        self.push_node_event(at, event);
    }

    #[doc(hidden)]
    pub fn event(&mut self, at: Timestamp, event: &impl Serialize) {
        self.push_event(at, event);
    }

    #[doc(hidden)]
    pub fn fields(&mut self, at: Timestamp, name: &str, fields: &impl Serialize) {
        self.push_fields(at, name, fields);
    }
}

impl QueryIds {
    #[doc(hidden)]
    pub fn give(&mut self, kad_id: kad::QueryId) -> QueryId {
        self.assign(kad_id)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn of(&self, kad_id: kad::QueryId) -> Option<QueryId> {
        self.get(kad_id)
    }
}

impl RecordOrigin {
    #[doc(hidden)]
    #[must_use]
    pub fn of(sender: Option<&PeerId>, publisher: Option<&PeerId>) -> Self {
        Self::from_sender(sender, publisher)
    }
}

impl Reply {
    #[doc(hidden)]
    #[must_use]
    pub fn of_word(word: &str, count: usize) -> Option<Self> {
        Self::from_word(word, count)
    }
}

impl<Time> Requests<Time> {
    #[doc(hidden)]
    #[must_use]
    pub fn of(total: impl Fn(Direction, RpcKind) -> u64, recent: impl IntoIterator<Item = Request<Time>>) -> Self {
        Self::from_parts(total, recent)
    }

    #[doc(hidden)]
    pub fn note(&mut self, rpc: &Rpc, at: Time) -> bool {
        self.record(rpc, at)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn served(&self) -> u64 {
        self.total_received()
    }

    #[doc(hidden)]
    #[must_use]
    pub fn with_time<Other>(&self, convert: impl Fn(&Time) -> Other) -> Requests<Other> {
        self.map_time(convert)
    }
}

impl Rpc {
    #[doc(hidden)]
    #[must_use]
    pub fn is_asked(&self) -> bool {
        self.is_direct()
    }
}

impl SessionInfo {
    #[doc(hidden)]
    #[must_use]
    pub fn of(peer: PeerId) -> Self {
        Self::new(peer)
    }
}

impl StoredRecord {
    #[doc(hidden)]
    #[must_use]
    pub fn of(key: Key, size: usize) -> Self {
        Self::new(key, size)
    }
}

impl<S: RecordStore + Send + 'static> Tap<S> {
    #[doc(hidden)]
    pub fn reports(&mut self) -> Vec<Report> {
        self.take_reports()
    }

    #[doc(hidden)]
    pub fn note_started(&mut self) {
        self.detect_new_queries();
    }

    #[doc(hidden)]
    #[must_use]
    pub fn wanted_from(&self, peer: PeerId) -> Vec<(kad::QueryId, RpcKind)> {
        self.awaited_requests(peer)
    }

    #[doc(hidden)]
    #[must_use]
    pub fn presently_open(&self, id: kad::QueryId, peer: PeerId) -> Option<RpcKind> {
        self.pending_request_kind(id, peer)
    }
}

impl Way {
    #[doc(hidden)]
    #[must_use]
    pub fn of(address: &Multiaddr) -> Self {
        Self::from_address(address)
    }
}
