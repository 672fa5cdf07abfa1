//! Logs what happens to a demo network, and passes the log on when another of its nodes is selected.

use std::{collections::BTreeMap, sync::Arc};

use super::{EntryKind, Log};
use crate::{
    command::{Command, parse_node_index},
    dht::{PeerId, Timestamp},
    event::{NetworkFaults, NodeIndex},
    state::Queries,
};

/// No screen has more lifelines than this.
const MAX_LISTED_NODES: usize = 64;

/// The same thing has happened to some demo nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct DemoChange {
    pub kind: DemoChangeKind,
    /// The first of the nodes.
    pub nodes: Vec<NodeIndex>,
    pub count: usize,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum DemoChangeKind {
    Stopped,
    Started,
    /// A partition separates the nodes from all others.
    CutOff,
    /// All partitions have ended. No nodes are listed.
    Healed,
}

impl Log {
    /// `command` is `None` if it cannot be parsed without the network's names.
    pub(in crate::state) fn on_command(&mut self, command: Option<&Command>) {
        self.has_demo_command |= !matches!(command, Some(Command::Node(_) | Command::Session(_)));
    }

    /// Logs that a node has stopped or started. Nodes that do so one after another share an entry. During churn, such
    /// entries would crowd out the queries.
    pub(in crate::state) fn on_demo_node(
        &mut self,
        name: &str,
        peer: &PeerId,
        kind: DemoChangeKind,
        now: Timestamp,
    ) -> bool {
        if self.retold.take_node(peer, kind) || !self.has_demo_command || self.faults.churn_per_minute > 0 {
            return false;
        }
        let Some(node) = parse_node_index(name) else { return false };
        if let Some(EntryKind::Demo(earlier)) = self.latest(now)
            && earlier.kind == kind
        {
            let mut change = earlier.clone();
            change.count += 1;
            change.nodes.push(node);
            change.nodes.truncate(MAX_LISTED_NODES);
            self.entries.pop_back();
            self.push(now, EntryKind::Demo(change));
        } else {
            self.push_demo_change(kind, &[node], now);
        }
        true
    }

    /// Logs a new partition, which is the last of the list, or the end of all.
    pub(in crate::state) fn on_faults(&mut self, faults: &Arc<NetworkFaults>, now: Timestamp) -> bool {
        let is_news = self.has_demo_command && faults.partitions != self.faults.partitions;
        self.faults = Arc::clone(faults);
        match faults.partitions.last() {
            _ if !is_news => {}
            Some(side) => self.push_demo_change(DemoChangeKind::CutOff, side, now),
            None => self.push_demo_change(DemoChangeKind::Healed, &[], now),
        }
        is_news
    }

    fn push_demo_change(&mut self, kind: DemoChangeKind, nodes: &[NodeIndex], now: Timestamp) {
        let listed = nodes.iter().take(MAX_LISTED_NODES).copied().collect();
        self.push(now, EntryKind::Demo(DemoChange { kind, nodes: listed, count: nodes.len() }));
    }

    /// Returns the log with which `node` goes on. `queries` are those of the node that was selected until now.
    pub(in crate::state) fn passed_to(&self, node: PeerId, queries: &Queries) -> Self {
        let mut log = Self { node, selection: self.selection + 1, earlier_queries: BTreeMap::new(), ..self.clone() };
        for entry in self.entries.iter().rev() {
            let Some(reference) = entry.query() else { continue };
            if log.earlier_queries.contains_key(&reference) {
                continue;
            }

            let query = if reference.selection == self.selection {
                queries.share_as_finished(reference.id, entry.at)
            } else {
                self.earlier_queries.get(&reference).cloned()
            };
            log.earlier_queries.extend(query.map(|query| (reference, query)));
        }
        log
    }
}
