//! The work that upkeep asks its node to do, and the results that it expects back.

use std::time::{Duration, Instant, SystemTime};

use libp2p::kad::Record;

use super::schedule::Generation;
use crate::{
    dht::{Direction, Key, Kind, PeerId, Position, Stamp, Version, newest::ValueCopy},
    event::{Arrival, Receipt, RecordKind, RecordName, Warning},
    node::{
        store::{HeldValue, Tombstone},
        version_protocol::{Reply, Request},
    },
};

/// The node's store and state, as upkeep sees them.
pub(in crate::node) trait LocalNode {
    fn held(&mut self, key: &Key) -> Option<HeldValue>;
    fn bytes(&mut self, key: &Key) -> Option<Vec<u8>>;
    fn tombstone(&mut self, key: &Key) -> Option<Tombstone>;
    fn value_count(&mut self) -> usize;
    /// Stores a peer's value, and returns whether it fits.
    fn store(&mut self, key: &Key, value: Vec<u8>, held: HeldValue) -> bool;
    fn set_version(&mut self, key: &Key, version: Version);
    /// Notes that this node's value is about to be published with this expiry.
    fn renew(&mut self, key: &Key, expires: Instant);
    /// Stops serving a value for which a newer one exists.
    fn retire(&mut self, key: &Key);
    fn position(&self) -> Position;
    fn routing_table(&mut self) -> Vec<PeerId>;
    fn round_trip(&self, peer: &PeerId) -> Option<Duration>;
    fn has_routes(&mut self) -> bool;
    fn is_paused(&self) -> bool;
    fn is_server(&self) -> bool;
    fn wall_clock(&self) -> SystemTime;
}

/// Something that the node must do. Every [`Job`] must be returned with its result, even if it could not be started.
#[derive(Debug)]
pub(in crate::node) enum Action {
    /// Look up the key's value, and then call `on_looked_up`.
    LookUp(Job),
    /// Announce this node as a provider of the key, and then call `on_sent`.
    Announce(Job),
    /// Send a value to some peers without a lookup. Call `on_put_value_sent` for each, `settle` until it returns a
    /// result, and then `on_sent`.
    Send {
        job: Job,
        record: Record,
        peers: Vec<PeerId>,
    },
    /// Send a request of the version protocol, and then call `on_response` or `on_request_failed`.
    Offer {
        peer: PeerId,
        request: Request,
    },
    /// Save that one of this node's records has reached a peer.
    MarkSent(RecordName),
    /// Save that a newer version has replaced this node's value.
    MarkOutdated(Key),
    Report(Report),
}

/// Something that the user should learn.
#[derive(Debug)]
pub(in crate::node) enum Report {
    /// A record has reached no peer, and is queued.
    Unsent(RecordName),
    /// A record is no longer queued, because it has reached a peer.
    Sent(RecordName),
    /// A queued record was removed or replaced.
    SendCanceled(RecordName),
    Received(Box<Arrival>),
    Delivered(Box<Receipt>),
    HandedOver {
        key: Key,
        peer: PeerId,
    },
    /// A peer already holds the values that it was offered.
    Confirmed {
        peer: PeerId,
        keys: Vec<Key>,
    },
    Ignored {
        key: Key,
        from: PeerId,
    },
    Exchanged {
        peer: PeerId,
        direction: Direction,
        count: usize,
    },
    Warning(Warning),
}

/// A round of work on one record.
#[derive(Debug)]
pub(in crate::node) struct Job {
    pub(in crate::node) record: RecordName,
    pub(super) generation: Generation,
    pub(super) purpose: Purpose,
    /// Whether the lookup must wait for slow peers.
    pub(in crate::node) is_patient: bool,
    /// The peers that missed the command of the record.
    pub(super) waiting_peers: Vec<PeerId>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Purpose {
    /// A `put` or `provide` is sending the record.
    Command,
    /// The record of a command that reached no peer is sent as new.
    Retry,
    /// This node's record is sent with a full TTL.
    Renewal,
    /// This node's own value is sent to the peers that lack it.
    OwnRepair,
    /// Another node's value is sent to the peers that lack it.
    Repair,
}

impl Job {
    /// Returns the kind of query that the job's writes are reported as.
    pub(in crate::node) fn query_kind(&self) -> Kind {
        match (self.purpose, self.record.kind) {
            (Purpose::Command | Purpose::Retry, RecordKind::Value) => Kind::Put,
            (Purpose::Command | Purpose::Retry, RecordKind::Provider) => Kind::Provide,
            (Purpose::Renewal | Purpose::OwnRepair, RecordKind::Value) => Kind::Republish,
            (Purpose::Repair, RecordKind::Value) => Kind::Replicate,
            (_, RecordKind::Provider) => Kind::Reprovide,
        }
    }
}

/// What the requests of a query have achieved.
#[derive(Clone, Debug, Default)]
pub(in crate::node) struct JobResult {
    /// The peers that the lookup has queried.
    pub(in crate::node) queried: Vec<PeerId>,
    /// The peers that have responded to the lookup.
    pub(in crate::node) responders: Vec<PeerId>,
    pub(in crate::node) copies: Vec<FoundCopy>,
    /// The peers that have acknowledged the value, or were sent the announcement.
    pub(in crate::node) accepted: Vec<PeerId>,
    pub(in crate::node) refused: Vec<PeerId>,
}

/// Why a peer that has acknowledged a `PUT_VALUE` may not hold its value.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum Doubt {
    /// It has confirmed neither this version nor a newer one.
    Declined,
    /// It has not responded to the version.
    Unchecked,
}

/// The value that a node has returned.
#[derive(Clone, Debug)]
pub(in crate::node) struct FoundCopy {
    pub(in crate::node) holder: PeerId,
    pub(in crate::node) value: Vec<u8>,
    pub(super) publisher: Option<PeerId>,
    pub(super) expires: Option<Instant>,
    pub(super) stamp: Stamp,
    /// Whether the holder has versions but none for this value, which means that it has only followed other holders.
    pub(super) is_secondhand: bool,
    was_away: bool,
    /// Whether the holder was asked for its version in vain.
    pub(in crate::node) is_unchecked: bool,
}

impl FoundCopy {
    pub(in crate::node) fn new(holder: PeerId, Record { value, publisher, expires, .. }: Record) -> Self {
        Self {
            holder,
            stamp: Stamp::new(Version::UNKNOWN, &value),
            value,
            publisher,
            expires,
            is_secondhand: false,
            was_away: false,
            is_unchecked: false,
        }
    }

    /// Adds what the holder has said about the key.
    pub(in crate::node) fn add_version(&mut self, reply: Reply) {
        let Reply::Holds { stamp, was_away } = reply else { return };
        // The holder may have replaced the value since it returned it.
        self.stamp.version = if stamp.digest == self.stamp.digest { stamp.version } else { Version::OLDEST };
        self.is_secondhand = !stamp.version.is_known();
        self.was_away = was_away;
    }

    pub(in crate::node) fn as_value_copy(&self) -> ValueCopy<'_> {
        let &Self { holder, publisher, stamp, was_away, .. } = self;
        ValueCopy { holder: Some(holder), value: &self.value, publisher, version: stamp.version, was_away }
    }
}
