//! Follows the record of the last typed query, and reports each change of its copies with the cause. It does no I/O.
//!
//! It compares the copies with those that it has reported last, so it must be told after the network has changed.

use std::{
    collections::{BTreeMap, HashMap, HashSet},
    time::Duration,
};

use libp2p::kad::QueryId;

use crate::{
    dht::{Key, NodeEvent, PeerId, RemovalReason, Timestamp},
    event::{ChangedCopy, CopyCause, CopyChanges, CopyEffect, NodeIndex, RecordKind},
    state::{
        DemoNetwork,
        demo::{CopyId, DemoCopy},
    },
};

/// A lifetime is sent in whole seconds, and its message takes time.
const EXPIRY_TOLERANCE: Duration = Duration::from_millis(1_500);

/// The key of a query, and the kind of record that the query is about.
#[derive(Clone, PartialEq, Eq)]
pub(super) struct Target {
    pub(super) holding: RecordKind,
    pub(super) key: Key,
}

/// A sender and a receiver.
type Pair = (PeerId, PeerId);

/// The last request with which one node has sent the record to another.
struct Sending {
    query: QueryId,
    round: u64,
    /// This is `None` for kad's periodic jobs.
    cause: Option<CopyCause>,
}

#[derive(Default)]
pub(super) struct Follower {
    target: Option<Target>,
    reported: BTreeMap<CopyId, DemoCopy>,
    sendings: HashMap<Pair, Sending>,
    /// The handovers that have been ordered, but not sent yet.
    handovers: HashSet<Pair>,
    round_count: u64,
    /// The nodes that wait for a `bootstrap` command.
    paused: HashSet<NodeIndex>,
}

impl Follower {
    pub(super) fn target(&self) -> Option<&Target> {
        self.target.as_ref()
    }

    fn is_followed(&self, key: &Key) -> bool {
        self.target.as_ref().is_some_and(|target| target.key == *key)
    }

    /// Turns to another record, and lists its copies.
    pub(super) fn follow(&mut self, demo: &DemoNetwork, target: Target, now: Timestamp) -> Option<CopyChanges> {
        if self.target.as_ref() == Some(&target) {
            return None;
        }
        self.target = Some(target);
        self.reported.clear();
        self.sendings.clear();
        self.handovers.clear();
        let copies = self.take_changes(demo, None, now);
        self.report(CopyCause::Followed, copies)
    }

    pub(super) fn on_handover_ordered(&mut self, pair: Pair, key: &Key) {
        if self.is_followed(key) {
            self.handovers.insert(pair);
        }
    }

    pub(super) fn on_sending(&mut self, pair: Pair, query: QueryId, target: &Target, is_typed: bool) {
        if self.target() != Some(target) || self.sendings.get(&pair).is_some_and(|sending| sending.query == query) {
            return;
        }
        let sibling = self.sendings.iter().find(|((sender, _), sending)| *sender == pair.0 && sending.query == query);
        let round = sibling.map_or(self.round_count + 1, |(_, sending)| sending.round);
        self.round_count = self.round_count.max(round);
        let handover = self.handovers.remove(&pair).then_some(CopyCause::Handover);
        self.sendings.insert(pair, Sending { query, round, cause: is_typed.then_some(CopyCause::Put).or(handover) });
    }

    pub(super) fn on_store_event(
        &mut self,
        demo: &DemoNetwork,
        node: NodeIndex,
        event: &NodeEvent,
        now: Timestamp,
    ) -> Option<CopyChanges> {
        let (key, provider, from, publisher) = match event {
            NodeEvent::RecordStored(record) => (&record.key, None, record.from, record.publisher),
            NodeEvent::ProviderAdded(record) => (&record.key, Some(record.peer), record.from, Some(record.peer)),
            NodeEvent::RecordExpired { key, why } | NodeEvent::ProviderExpired { key, why, .. }
                if self.is_followed(key) =>
            {
                let cause = if *why == Some(RemovalReason::Expired) { CopyCause::Expiry } else { CopyCause::Removal };
                return self.explain(demo, cause, now);
            }
            _ => return None,
        };
        if !self.is_followed(key) {
            return None;
        }

        let mut copies = self.take_changes(demo, Some(CopyId { node, provider }), now);
        let sending = from.and_then(|from| self.sendings.get(&(from, demo.nodes[node].peer)));
        let copy = copies.first_mut()?;
        let is_news = matches!(copy.effect, CopyEffect::New | CopyEffect::Replaced);
        let cause = match sending.map(|sending| sending.cause) {
            Some(Some(cause)) => cause,
            _ if from.is_none() => CopyCause::Put,
            _ if publisher.is_some() && publisher != from => CopyCause::Replication,
            // A guest does not say why it sends a record.
            None if is_news => CopyCause::Put,
            _ => CopyCause::Republish,
        };
        if copy.effect == CopyEffect::Unchanged && cause == CopyCause::Republish {
            copy.effect = CopyEffect::Renewed;
        }
        Some(CopyChanges { from, round: sending.map(|sending| sending.round), ..self.report(cause, copies)? })
    }

    pub(super) fn on_stopped(&mut self, demo: &DemoNetwork, now: Timestamp) -> Option<CopyChanges> {
        let is_running = |peer: &PeerId| demo.index_of(peer).is_some_and(|node| demo.is_running(node));
        self.sendings.retain(|(sender, receiver), _| is_running(sender) && is_running(receiver));
        let has_lost_holder = self.reported.keys().any(|copy| !demo.is_running(copy.node));
        if has_lost_holder { self.explain(demo, CopyCause::Stop, now) } else { None }
    }

    pub(super) fn on_paused_start(&mut self, node: NodeIndex) {
        self.paused.insert(node);
    }

    /// A node that was started paused joins only with its first bootstrap.
    pub(super) fn on_joined(&mut self, demo: &DemoNetwork, node: NodeIndex, k: usize) -> Option<CopyChanges> {
        let is_news = self.paused.remove(&node) && self.reported.keys().all(|copy| copy.node != node);
        if is_news { self.on_started(demo, node, k) } else { None }
    }

    pub(super) fn on_started(&self, demo: &DemoNetwork, node: NodeIndex, k: usize) -> Option<CopyChanges> {
        if self.reported.is_empty() || self.paused.contains(&node) {
            return None;
        }
        let target = self.target()?;
        if !demo.closest(&target.key.position(), k, None).contains(&node) {
            return None;
        }
        let id = CopyId { node, provider: None };
        self.report(CopyCause::Join, vec![describe(demo, id, &DemoCopy::default(), CopyEffect::Gone, Timestamp(0))])
    }

    /// Reports whatever has changed, with this cause.
    pub(super) fn explain(&mut self, demo: &DemoNetwork, cause: CopyCause, now: Timestamp) -> Option<CopyChanges> {
        let copies = self.take_changes(demo, None, now);
        if copies.is_empty() { None } else { self.report(cause, copies) }
    }

    /// Returns the copies that differ from those last reported, and also the one that was just `stored`.
    fn take_changes(&mut self, demo: &DemoNetwork, stored: Option<CopyId>, now: Timestamp) -> Vec<ChangedCopy> {
        let Some(Target { holding, key }) = &self.target else { return Vec::new() };
        let mut earlier = std::mem::replace(&mut self.reported, demo.copies(*holding, key));
        let mut changes = Vec::new();
        for (id, copy) in &self.reported {
            let before = earlier.remove(id);
            if before.as_ref() != Some(copy) || stored == Some(*id) {
                changes.push(describe(demo, *id, copy, judge(before.as_ref(), copy), now));
            }
        }
        for (id, copy) in earlier {
            let rest = DemoCopy { is_publisher: copy.is_publisher, ..DemoCopy::default() };
            changes.push(describe(demo, id, &rest, CopyEffect::Gone, now));
        }
        changes
    }

    fn report(&self, cause: CopyCause, copies: Vec<ChangedCopy>) -> Option<CopyChanges> {
        let Target { holding, key } = self.target.clone()?;
        Some(CopyChanges { key, kind: holding, cause, from: None, round: None, copies })
    }
}

fn judge(before: Option<&DemoCopy>, after: &DemoCopy) -> CopyEffect {
    let Some(before) = before else { return CopyEffect::New };
    match (before.expires_at, after.expires_at) {
        _ if before.fingerprint != after.fingerprint => CopyEffect::Replaced,
        (Some(before), Some(after)) if after.since(before) > EXPIRY_TOLERANCE => CopyEffect::Renewed,
        (Some(before), Some(after)) if before.since(after) > EXPIRY_TOLERANCE => CopyEffect::Shortened,
        (None, Some(_)) => CopyEffect::Shortened,
        _ => CopyEffect::Unchanged,
    }
}

fn describe(demo: &DemoNetwork, id: CopyId, copy: &DemoCopy, effect: CopyEffect, now: Timestamp) -> ChangedCopy {
    ChangedCopy {
        peer: demo.nodes[id.node].peer,
        provider: id.provider,
        effect,
        is_publisher: copy.is_publisher,
        expires_in: copy.expires_at.map(|expires_at| expires_at.since(now)),
        fingerprint: copy.fingerprint,
        preview: copy.preview.as_deref().map(str::to_owned),
    }
}
