//! Simulates nodes that cannot be dialed, as if they were behind a NAT.
//!
//! Such nodes run in client mode. They can query, store and provide, but they appear in no routing table.

use std::{collections::HashSet, sync::Arc};

use super::{Network, SettledTables, commands::CommandResult};
use crate::{
    command::ModeChoice,
    dht::PeerId,
    event::{NodeIndex, NodeRoles},
    node::NodeMessage,
    state::demo::{LifecycleState, NodeRole},
};

/// A random selection of nodes.
pub(super) struct NodeSample {
    /// The indices of the chosen nodes, in ascending order.
    pub(super) chosen: Vec<NodeIndex>,
    /// The number of nodes that the percentage refers to, including the observed one.
    pub(super) population: usize,
}

impl Network {
    /// Makes a random percentage of the nodes unreachable, and all others reachable.
    pub(super) async fn set_unreachable(&mut self, percent: u8) -> CommandResult {
        if self.plan.config.tcp_ip.is_some() {
            return Err(
                "these nodes listen on TCP, so they cannot be made unreachable; start the network without --tcp"
                    .to_owned(),
            );
        }

        let NodeSample { chosen, population } = self.sample_nodes(percent, |_| true);
        let unreachable: HashSet<NodeIndex> = chosen.iter().copied().collect();
        let count = chosen.len();
        self.plan.paths.set_hidden_addresses(chosen.iter().map(|node_index| self.plan.address(*node_index)).collect());

        // An unreachable node receives no requests, so it stops being a liar.
        let previous = Arc::clone(self.demo.borrow().roles());
        let liars: Vec<_> = previous.liars.iter().copied().filter(|liar| !unreachable.contains(liar)).collect();
        let silenced_count = previous.liars.len() - liars.len();
        self.set_roles(NodeRoles { sybils: previous.sybils.clone(), liars, unreachable: chosen });

        // A sleeping node misses these orders, but wakes up in the mode that its role implies.
        for &node_index in &previous.unreachable {
            if !unreachable.contains(&node_index) {
                self.supervisor.try_send(node_index, NodeMessage::SetMode(ModeChoice::Server));
            }
        }
        for &node_index in &unreachable {
            self.supervisor.try_send(node_index, NodeMessage::SetMode(ModeChoice::Client));
        }

        self.rebuild_routing_tables(unreachable).await;
        self.emit_roles();

        if count == 0 {
            return Ok("every node can be dialed".to_owned());
        }
        let liars_note =
            if silenced_count > 0 { format!(". {silenced_count} of them can no longer lie") } else { String::new() };
        Ok(format!(
            "{count} of {population} nodes cannot be dialed, as if behind NAT. They run in client mode and are not in \
             any routing table{liars_note}"
        ))
    }

    /// Removes the unreachable nodes from the routing tables of running and sleeping nodes, and refills the buckets.
    async fn rebuild_routing_tables(&mut self, unreachable: HashSet<NodeIndex>) {
        let plan = &self.plan;
        let k = plan.config.node.k;
        let removed: Arc<HashSet<PeerId>> =
            Arc::new(unreachable.iter().map(|node_index| plan.peer(*node_index)).collect());
        let tables = self.compute_tables_without(unreachable);

        let entries_for = |node_index| tables.entries(node_index, k).map(|other| plan.table_entry(other)).collect();
        self.supervisor.update_routing_tables(&removed, entries_for).await;

        // Running nodes report the sizes of their tables themselves.
        self.demo.send_modify(|demo| {
            for (node_index, size) in demo.nodes.indices().zip(tables.sizes(k)) {
                let is_asleep =
                    demo.nodes[node_index].state == LifecycleState::Running && !self.supervisor.is_running(node_index);
                if is_asleep {
                    demo.nodes[node_index].table_size = size;
                }
            }
        });
        self.sleep.replace_tables(tables);
    }

    /// Computes routing tables without the `excluded` nodes and without sybils.
    ///
    /// Stopped nodes remain in the tables only if they belong to the initial network.
    fn compute_tables_without(&self, mut excluded: HashSet<NodeIndex>) -> SettledTables {
        let demo = self.demo.borrow();
        let initial_count = self.plan.config.node_count;
        for (node_index, node) in demo.nodes.enumerate().skip(initial_count) {
            if node.state != LifecycleState::Running || node.role == NodeRole::Sybil {
                excluded.insert(node_index);
            }
        }

        let positions = demo.nodes.iter().map(|node| node.position).collect();
        let mut tables = SettledTables::new(positions, self.plan.config.seed);
        tables.set_excluded(&excluded);
        tables
    }

    /// Chooses a random percentage of the running nodes whose role is eligible. Never chooses sybils or the observed
    /// node.
    pub(super) fn sample_nodes(&mut self, percent: u8, is_eligible: impl Fn(NodeRole) -> bool) -> NodeSample {
        let mut candidates = self.other_alive_nodes();
        let demo = self.demo.borrow();
        candidates.retain(|node_index| is_eligible(demo.nodes[*node_index].role));

        let population = candidates.len() + 1;
        let count = (population * usize::from(percent)).div_ceil(100).min(candidates.len());
        let mut chosen = self.rng.choose_multiple(candidates, count);
        chosen.sort_unstable();
        NodeSample { chosen, population }
    }

    /// Returns the running nodes that a newcomer can bootstrap from.
    pub(super) fn honest_servers(&self) -> Vec<NodeIndex> {
        let demo = self.demo.borrow();
        demo.nodes
            .enumerate()
            .filter(|(_, node)| node.state == LifecycleState::Running && node.is_honest_server())
            .map(|(node_index, _)| node_index)
            .collect()
    }
}
