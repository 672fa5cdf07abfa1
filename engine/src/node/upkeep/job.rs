//! The work that upkeep asks its node to do, and the results that it expects back.

use std::time::SystemTime;

use libp2p::kad::Record;

use super::{FoundCopy, schedule::Generation};
use crate::{
    dht::{Key, Kind, PeerId},
    event::{RecordKind, RecordName, Warning},
};

/// What upkeep may read from its node.
pub(in crate::node) trait LocalNode {
    /// Returns the record that the node would serve for a key.
    fn value(&mut self, key: &Key) -> Option<Record>;
    fn routing_table(&mut self) -> Vec<PeerId>;
    fn wall_clock(&self) -> SystemTime;
}

/// Something that the node must do. Every [`Job`] must be returned with its result, even if it could not be started.
#[derive(Debug)]
pub(in crate::node) enum Action {
    /// Look up the key's value, and then call `on_looked_up`.
    LookUp(Job),
    /// Announce this node as a provider of the key, and then call `on_sent`.
    Announce(Job),
    /// Send a value to some peers without a lookup, and then call `on_sent`.
    Send {
        job: Job,
        record: Record,
        peers: Vec<PeerId>,
    },
    /// Store a newer value that was found at `holder`.
    Adopt {
        record: Record,
        holder: PeerId,
    },
    /// Store this node's own value, which is about to be published with the expiry of this record.
    Renew(Record),
    /// Save that one of this node's records has reached a peer.
    MarkSent(RecordName),
    /// Stop serving this node's value, because peers hold a newer one.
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
    HandedOver {
        key: Key,
        peer: PeerId,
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
    /// Whether the lookup has found a peer with the value that is being sent.
    pub(super) has_found_holder: bool,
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
    /// Another node's value is sent to this newcomer, without a lookup.
    Handover(PeerId),
}

impl Job {
    /// Returns the kind of query that the job's writes are reported as.
    pub(in crate::node) fn query_kind(&self) -> Kind {
        match (self.purpose, self.record.kind) {
            (Purpose::Command | Purpose::Retry, RecordKind::Value) => Kind::Put,
            (Purpose::Command | Purpose::Retry, RecordKind::Provider) => Kind::Provide,
            (Purpose::Renewal | Purpose::OwnRepair, RecordKind::Value) => Kind::Republish,
            (Purpose::Repair | Purpose::Handover(_), RecordKind::Value) => Kind::Replicate,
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
