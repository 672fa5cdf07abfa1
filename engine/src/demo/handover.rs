//! With chosen IDs, a newcomer among the k closest gets a value from its closest running holder, as on a slide.
//!
//! The network chooses the sender. By its own routing table, a holder would leave that to a peer that has stopped.

use std::collections::BTreeMap;

use super::Network;
use crate::{
    dht::Key,
    event::{NodeIndex, RecordKind},
    node::{NodeMessage, Policy},
    state::DemoNetwork,
};

impl Network {
    pub(super) fn hand_over_to(&self, newcomer: NodeIndex) {
        let config = &self.plan.config.node;
        if config.policy == Policy::PLAIN_DEMO {
            return;
        }
        let (peer, address) = self.plan.table_entry(newcomer);
        let senders = choose_senders(&self.demo.borrow(), newcomer, config.k);
        for (sender, keys) in senders {
            for key in &keys {
                self.statistics.follower.lock().on_handover_ordered((self.plan.peer(sender), peer), key);
            }
            self.supervisor.try_send(sender, NodeMessage::HandOver { keys, peer, address: address.clone() });
        }
    }
}

/// Returns the keys that the newcomer should get, by their senders.
fn choose_senders(demo: &DemoNetwork, newcomer: NodeIndex, k: usize) -> BTreeMap<NodeIndex, Vec<Key>> {
    let mut senders: BTreeMap<NodeIndex, Vec<Key>> = BTreeMap::new();
    let is_reachable = |node: &NodeIndex| !demo.are_partitioned(&demo.nodes[*node].peer, &demo.nodes[newcomer].peer);
    for key in demo.value_keys() {
        let position = key.position();
        let holders = || demo.holders(RecordKind::Value, key);
        let is_due = demo.started_after_record(newcomer, RecordKind::Value, key)
            && holders().all(|holder| holder != newcomer)
            && demo.closest(&position, k, None).contains(&newcomer);
        let closest = holders().filter(is_reachable).min_by_key(|node| demo.nodes[*node].position.distance(&position));
        if is_due && let Some(sender) = closest {
            senders.entry(sender).or_default().push(key.clone());
        }
    }
    senders
}
