//! Corrects what one node knows of a record with the stores of the viewer's own nodes.

use super::{Evidence, Holders, Holding, NodeHolding, Provision, Subject};
use crate::{
    dht::{Key, PeerId},
    event::RecordKind,
    state::{
        own::{OwnNode, OwnNodes},
        previews::preview_if_plain,
        records::RecordEntry,
    },
};

impl OwnNode {
    /// Returns the node's value, or its provider records.
    pub fn records<'a>(&'a self, kind: RecordKind, key: &'a Key) -> impl Iterator<Item = &'a RecordEntry> {
        let records = self.live_state().into_iter().flat_map(|state| state.records.with_key(key));
        records.filter(move |record| !record.is_expired(self.now) && Subject::from(*record).kind == kind)
    }

    pub(super) fn provision(&self, key: &Key) -> Provision {
        let announces =
            self.records(RecordKind::Provider, key).any(|record| record.identity.provider() == Some(self.peer));
        match self.live_state() {
            None => Provision::Gone,
            Some(state) if announces || state.program.is_store_unreadable => Provision::Active,
            Some(_) => Provision::Withdrawn,
        }
    }
}

impl OwnNodes {
    /// Returns the providers that any of the nodes has a record of.
    pub(super) fn providers<'a>(&'a self, key: &'a Key) -> impl Iterator<Item = PeerId> {
        let records = self.nodes.iter().flat_map(|node| node.records(RecordKind::Provider, key));
        records.filter_map(|record| record.identity.provider())
    }

    /// Replaces what `local_peer` has found out about the nodes. The value that has arrived last is the current one.
    pub(super) fn correct(&self, subject: Subject, holders: &mut Holders, local_peer: PeerId) {
        let record_of = |node| OwnNode::records(node, subject.kind, subject.key).next();
        let age = |(node, record): &(&OwnNode, &RecordEntry)| {
            node.now.since(record.changed_at.or(record.first_arrived_at).unwrap_or_default())
        };
        let held = self.nodes.iter().filter_map(|node| Some((node, record_of(node)?)));
        let current = subject.value.or(held.min_by_key(age).map(|(_, record)| record));
        let is_current = |record: &RecordEntry| {
            subject.kind == RecordKind::Provider
                || current.is_some_and(|current| (record.size, &record.value) == (current.size, &current.value))
        };

        for (node, _) in self.states().filter(|(_, state)| !state.program.is_store_unreadable) {
            let record = record_of(node);
            let known = match record {
                _ if !node.is_up => NodeHolding::new(Holding::Gone, "is down"),
                None => NodeHolding::new(Holding::Nothing, "has no copy"),
                Some(record) if is_current(record) => NodeHolding::new(Holding::Copy, "has a copy"),
                Some(_) => NodeHolding::new(Holding::OtherValue, "has another value"),
            };
            holders.stale.remove(&node.peer);
            let value = record.filter(|_| subject.kind == RecordKind::Value).and_then(|record| record.value.as_deref());
            holders
                .known_values
                .extend(value.and_then(|value| Some((node.peer, preview_if_plain(subject.key, value)?))));
            if node.peer == local_peer {
                holders.own = record.map(|_| known.holding);
            } else {
                holders.peers.insert(node.peer, known);
            }
        }
        holders.is_unread &= current.is_none();
        if current.is_some() && holders.peers_with(Holding::Copy).all(|peer| self.get(peer).is_some()) {
            holders.evidence = Evidence::Watched;
        }
    }
}
