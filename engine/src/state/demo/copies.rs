//! The single copies of a record: their values and lifetimes, as the nodes or a recording report them.

use std::{
    collections::BTreeMap,
    hash::{BuildHasher as _, BuildHasherDefault, DefaultHasher},
};

use super::{DemoNetwork, HeldCopy};
use crate::{
    dht::{Key, PeerId, StoredRecord, Timestamp, truncate_chars},
    event::{ChangedCopy, CopyCause, CopyChanges, CopyEffect, NodeIndex, RecordKind},
    state::previews::{MAX_REPORTED_PREVIEW_CHARS, Preview, preview_if_plain},
};

/// A node holds one value under a key, or a record for each of several providers.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub struct CopyId {
    pub node: NodeIndex,
    pub provider: Option<PeerId>,
}

#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct DemoCopy {
    pub expires_at: Option<Timestamp>,
    pub fingerprint: Option<u32>,
    pub preview: Option<Preview>,
    /// Whether the node publishes the value, or is the provider.
    pub is_publisher: bool,
}

impl DemoNetwork {
    /// Returns the copies that the [holders](Self::holders) of a record have.
    pub fn copies(&self, kind: RecordKind, key: &Key) -> BTreeMap<CopyId, DemoCopy> {
        let mut copies = BTreeMap::new();
        let Some(holders) = self.holders.get(&(kind, key.clone())) else { return copies };
        if kind == RecordKind::Value {
            for node in self.holders(kind, key) {
                let HeldCopy { expires_at, fingerprint, preview, .. } = holders.nodes[&node].clone();
                let is_publisher = self.publishers(key).contains(&node);
                copies.insert(
                    CopyId { node, provider: None },
                    DemoCopy { expires_at, fingerprint, preview, is_publisher },
                );
            }
            return copies;
        }

        for ((_, provider), expiries) in self.provider_holders.iter().filter(|((other, _), _)| other == key) {
            for node in self.holders(kind, key) {
                let Some(&expires_at) = expiries.get(&node) else { continue };
                let is_publisher = self.nodes[node].peer == *provider;
                let copy = DemoCopy { expires_at, is_publisher, ..DemoCopy::default() };
                copies.insert(CopyId { node, provider: Some(*provider) }, copy);
            }
        }
        copies
    }

    /// Returns the keys under which running nodes hold a value.
    pub fn value_keys(&self) -> impl Iterator<Item = &Key> {
        self.holders.keys().filter(|(kind, _)| *kind == RecordKind::Value).map(|(_, key)| key)
    }

    /// Records that a node has stored a value.
    pub fn on_value_stored(&mut self, node_index: NodeIndex, record: &StoredRecord, now: Timestamp) {
        // A large value is reported only by its size.
        let hash = BuildHasherDefault::<DefaultHasher>::new().hash_one((record.size, &record.value));
        let copy = DemoCopy {
            expires_at: record.expires_in.map(|remaining| now.after(remaining)),
            fingerprint: u32::try_from(hash >> u32::BITS).ok(),
            preview: record.value.as_deref().and_then(|value| preview_if_plain(&record.key, value)),
            is_publisher: false,
        };
        let sender = record.from.unwrap_or(self.nodes[node_index].peer);
        let is_from_publisher = record.publisher.is_none_or(|publisher| publisher == sender);
        self.hold_value(node_index, &record.key, copy, is_from_publisher, now);
    }

    fn hold_value(&mut self, node: NodeIndex, key: &Key, copy: DemoCopy, is_from_publisher: bool, now: Timestamp) {
        self.set_holder(node, RecordKind::Value, key, true);
        let Some(holders) = self.holders.get_mut(&(RecordKind::Value, key.clone())) else { return };

        let DemoCopy { expires_at, fingerprint, preview, .. } = copy;
        let alike = holders.nodes.values().filter(|copy| copy.fingerprint == fingerprint);
        let preview = alike.clone().next().map_or(preview, |alike| alike.preview.clone());
        let mut published_at = alike.map(|copy| copy.published_at).max().unwrap_or(0);
        if is_from_publisher {
            if holders.latest_value != fingerprint {
                holders.changed_at = Some(now);
            }
            holders.latest_value = fingerprint;
            self.logical_clock += 1;
            published_at = self.logical_clock;
        }
        if let Some(copy) = holders.nodes.get_mut(&node) {
            *copy = HeldCopy { expires_at, fingerprint, preview, published_at };
        }
    }

    /// Sets when a provider record expires that a node holds.
    pub fn set_provider_expiry(&mut self, node: NodeIndex, key: &Key, provider: PeerId, expiry: Option<Timestamp>) {
        if let Some(held) =
            self.provider_holders.get_mut(&(key.clone(), provider)).and_then(|nodes| nodes.get_mut(&node))
        {
            *held = expiry;
        }
    }

    /// Returns whether a recording reports every change of a record.
    pub fn is_followed(&self, kind: RecordKind, key: &Key) -> bool {
        self.followed_record.as_ref().is_some_and(|followed| followed.0 == kind && followed.1 == *key)
    }

    /// Applies the changes that a recording reports.
    pub fn on_recorded_changes(&mut self, changes: &CopyChanges, now: Timestamp) {
        if changes.cause == CopyCause::Followed {
            self.follow(changes.kind, &changes.key);
        }
        // A recording that began later lacks the list of all copies.
        if !self.is_followed(changes.kind, &changes.key) {
            return;
        }
        for copy in &changes.copies {
            if let Some(node) = self.index_of(&copy.peer) {
                self.on_recorded_copy(node, changes, copy, now);
            }
        }
    }

    /// Forgets the copies of a record that are about to be listed, and the details of the record before it.
    fn follow(&mut self, kind: RecordKind, key: &Key) {
        if let Some(previous) = self.followed_record.take() {
            self.publishers.remove(&previous.1);
            self.provider_holders.clear();
            for copy in self.holders.get_mut(&previous).into_iter().flat_map(|holders| holders.nodes.values_mut()) {
                *copy = HeldCopy::default();
            }
        }
        self.set_reported_holders(kind, key, &[]);
        self.followed_record = Some((kind, key.clone()));
    }

    fn on_recorded_copy(&mut self, node: NodeIndex, changes: &CopyChanges, copy: &ChangedCopy, now: Timestamp) {
        let CopyChanges { key, kind, cause, .. } = changes;
        let is_held = copy.effect != CopyEffect::Gone;
        let expires_at = copy.expires_in.map(|remaining| now.after(remaining));
        if let Some(provider) = copy.provider {
            self.set_provider_holder(node, key, provider, is_held);
            return self.set_provider_expiry(node, key, provider, expires_at);
        }
        if *kind == RecordKind::Provider {
            return;
        }

        self.set_publisher(node, key, is_held && copy.is_publisher);
        if !is_held {
            return self.set_holder(node, RecordKind::Value, key, false);
        }
        let preview = copy.preview.as_deref().map(|text| truncate_chars(text, MAX_REPORTED_PREVIEW_CHARS).into());
        let is_from_publisher = copy.is_publisher || matches!(cause, CopyCause::Put | CopyCause::Republish);
        let copy = DemoCopy { expires_at, fingerprint: copy.fingerprint, preview, is_publisher: copy.is_publisher };
        self.hold_value(node, key, copy, is_from_publisher, now);
    }
}
