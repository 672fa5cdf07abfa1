//! Tracks when the records of demo nodes expire. `libp2p-kad` only notices an expiry when it next accesses the record.

use std::collections::{BTreeMap, HashMap};

use tokio::time::Instant;

use crate::{
    dht::{Key, PeerId},
    event::NodeIndex,
};

/// A position in the queue.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct Deadline {
    time: Instant,
    /// Distinguishes records that expire at the same time.
    sequence: u64,
}

/// A record in the store of one node.
#[derive(Clone, PartialEq, Eq, Hash, Debug)]
pub(super) struct RecordAtNode {
    pub(super) node_index: NodeIndex,
    /// The provider of a provider record, or `None` for a value.
    pub(super) provider: Option<PeerId>,
    pub(super) key: Key,
}

/// The records of running nodes, ordered by expiry. The limits of the nodes' stores bound its size.
#[derive(Default)]
pub(super) struct ExpiryQueue {
    by_deadline: BTreeMap<Deadline, RecordAtNode>,
    by_node: HashMap<NodeIndex, HashMap<RecordAtNode, Deadline>>,
    last_sequence: u64,
}

impl ExpiryQueue {
    /// Sets when a record expires, replacing any previous time.
    pub(super) fn insert(&mut self, record: RecordAtNode, time: Instant) {
        self.remove(&record);

        self.last_sequence += 1;
        let deadline = Deadline { time, sequence: self.last_sequence };
        self.by_node.entry(record.node_index).or_default().insert(record.clone(), deadline);
        self.by_deadline.insert(deadline, record);
    }

    /// Removes a record that is gone or never expires.
    pub(super) fn remove(&mut self, record: &RecordAtNode) {
        if let Some(records) = self.by_node.get_mut(&record.node_index)
            && let Some(deadline) = records.remove(record)
        {
            self.by_deadline.remove(&deadline);
        }
    }

    /// Removes all records of a node.
    pub(super) fn remove_node(&mut self, node_index: NodeIndex) {
        let Some(records) = self.by_node.remove(&node_index) else { return };
        for deadline in records.values() {
            self.by_deadline.remove(deadline);
        }
    }

    pub(super) fn next_expiry(&self) -> Option<Instant> {
        self.by_deadline.first_key_value().map(|(deadline, _)| deadline.time)
    }

    /// Removes and returns the records that have expired by `now`.
    pub(super) fn take_expired(&mut self, now: Instant) -> Vec<RecordAtNode> {
        let unexpired = self.by_deadline.split_off(&Deadline { time: now, sequence: u64::MAX });
        let expired: Vec<_> = std::mem::replace(&mut self.by_deadline, unexpired).into_values().collect();
        for record in &expired {
            self.remove(record);
        }
        expired
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn later_updates_replace_earlier_ones() {
        let start = Instant::now();
        let after = |seconds| start + Duration::from_secs(seconds);
        let value = |node_index| RecordAtNode { node_index, provider: None, key: Key::new("a") };
        let provider_record = RecordAtNode { provider: Some(PeerId::random()), ..value(NodeIndex(1)) };

        let mut queue = ExpiryQueue::default();
        queue.insert(value(NodeIndex(1)), after(5));
        queue.insert(value(NodeIndex(1)), after(9));
        queue.insert(provider_record.clone(), after(2));
        queue.insert(value(NodeIndex(2)), after(3));
        queue.insert(value(NodeIndex(3)), after(4));
        queue.remove(&value(NodeIndex(2)));
        queue.remove_node(NodeIndex(3));

        assert_eq!(queue.next_expiry(), Some(after(2)));
        assert_eq!(queue.take_expired(after(8)), [provider_record]);
        assert_eq!(queue.take_expired(after(9)), [value(NodeIndex(1))]);
        assert_eq!(queue.next_expiry(), None);
    }
}
