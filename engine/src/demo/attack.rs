//! Demonstrates two attacks: sybils that hide one key, and nodes that lie about all keys. Disjoint paths defend against
//! the latter.
//!
//! Both attacks are refused if the network can reach another process or be reached from one, and `node/lies.rs` checks
//! this again for each node. The private keys of sybils are random and known only to the sybils themselves. They are
//! neither stored here nor derived from the seed.

use std::sync::Arc;

use libp2p::identity::Keypair;
use tokio::task::yield_now;

use super::{
    MAX_RUNNING_NODES, Network,
    commands::CommandResult,
    memory::{self, Footprint},
    parallel::map_in_parallel,
};
use crate::{
    command::{PlainKey, format_key},
    dht::{Distance, Position},
    event::{CopyCause, Event, NodeIndex, NodeRoles},
    format::pluralize,
    node,
    state::{
        DemoNetwork,
        demo::{LifecycleState, NodeRole},
    },
};

/// Limit on the sybils that one command starts. It is several times the number needed to hide a key.
const MAX_SYBILS: usize = 100;
/// Limit on the product of nodes and sybils. Finding the sybils' keys takes about 1.5 times that many attempts, at up
/// to 0.1 ms each.
const MAX_SEARCH_EFFORT: usize = 100_000;
/// The number of keys to try before yielding to other tasks.
const KEYS_PER_BATCH: usize = 1_024;
/// A position is close enough if its shared prefix with the target exceeds log2(nodes) by this many bits, even if an
/// honest node happens to be closer.
const EXTRA_PREFIX_BITS: u32 = 3;

const NO_ROOM_FOR_SYBILS: &str =
    "short IDs leave no room between a key and its closest node; use `liars`, or start a demo without --ids";

impl Network {
    /// Checks that no node can reach another process or be reached from one. Nodes may only lie in such a network.
    fn check_isolation(&self) -> Result<(), String> {
        if self.plan.node_config(NodeIndex::FIRST).is_isolated() {
            return Ok(());
        }
        Err("refused: nodes may be made malicious only in an isolated network. Restart the demo without --tcp, \
             --listen, --peer or --external"
            .to_owned())
    }

    /// Starts nodes that are closer to a key than all others, and adds them to the routing tables.
    pub(super) async fn start_sybils(&mut self, key: &PlainKey, count: Option<usize>) -> CommandResult {
        if self.plan.config.ids.is_some() {
            return Err(NO_ROOM_FOR_SYBILS.to_owned());
        }
        self.check_isolation()?;
        let count = count.unwrap_or(self.plan.config.node.k);
        let node_count = self.alive_nodes().len();
        check_sybil_limits(count, node_count)?;

        let target = key.key().position();
        let closest_node = self.demo.borrow().closest(&target, 1, None).first().copied();
        let closest_distance = closest_node.map(|node_index| self.distance_to(node_index, &target));
        let identities = find_close_identities(&target, closest_distance, node_count, count).await;
        let sybils = self.launch_sybils(identities).await;

        let names = self.names(&sybils);
        let key = format_key(key.key(), None);
        let farthest_sybil_distance = sybils.iter().map(|sybil| self.distance_to(*sybil, &target)).max();
        if let Some(closer) = closest_node
            && closest_distance < farthest_sybil_distance
        {
            return Ok(format!(
                "started {names} close to {key}, but {closer} happens to be closer than some of them and will store \
                 a copy, so the sybils cannot hide this key. Try a different key"
            ));
        }
        Ok(format!(
            "started {names}, closer to {key} than all other nodes. They discard records and return only other sybils"
        ))
    }

    fn distance_to(&self, node_index: NodeIndex, target: &Position) -> Distance {
        self.demo.borrow().nodes[node_index].position.distance(target)
    }

    /// Starts a sybil for each identity, adds the sybils to the routing tables, and returns their indices.
    async fn launch_sybils(&mut self, identities: Vec<Keypair>) -> Vec<NodeIndex> {
        let first_index = self.plan.len();
        let peers: Vec<_> = identities.iter().map(|identity| identity.public().to_peer_id()).collect();
        self.plan.add_peers(peers.iter().copied());
        self.demo.send_modify(|demo| {
            for peer in peers {
                demo.push(peer);
            }
        });

        let sybils: Vec<NodeIndex> = NodeIndex::range(first_index..self.plan.len()).collect();
        let mut roles = self.clone_roles();
        roles.sybils.extend(&sybils);
        self.set_roles(roles);

        for (&sybil, identity) in sybils.iter().zip(identities) {
            self.start_node(sybil, node::Config { identity, ..self.plan.node_config(sybil) });
        }
        for &sybil in &sybils {
            // A node responds to this request only once it is ready.
            self.supervisor.routing_table(sybil).await;
        }

        let entries: Arc<[_]> = sybils.iter().map(|sybil| self.plan.table_entry(*sybil)).collect();
        self.supervisor.update_routing_tables(&Arc::default(), |_| Arc::clone(&entries)).await;
        self.emit_roles();
        sybils
    }

    /// Stops all sybils, and removes them from the routing tables.
    pub(super) async fn stop_sybils(&mut self) -> CommandResult {
        let running_sybils: Vec<NodeIndex> = self.demo.borrow().sybils().collect();
        for &sybil in &running_sybils {
            self.stop_node(sybil, LifecycleState::Stopped).await;
        }

        // The roles also list the sybils that were killed earlier, which may still be in routing tables.
        let roles = self.clone_roles();
        let peers = Arc::new(roles.sybils.iter().map(|sybil| self.plan.peer(*sybil)).collect());
        self.supervisor.update_routing_tables(&peers, |_| Arc::default()).await;
        if running_sybils.is_empty() {
            return Ok("no sybil is running, and none remain in any routing table".to_owned());
        }

        self.set_roles(roles);
        self.emit_roles();
        Ok(format!("stopped {}, and removed all sybils from the routing tables", self.names(&running_sybils)))
    }

    /// Turns a random percentage of the nodes into liars, and makes all other liars honest.
    pub(super) fn set_liars(&mut self, percent: u8) -> CommandResult {
        self.check_isolation()?;
        let sample = self.sample_nodes(percent, |role| role != NodeRole::Unreachable);
        let count = sample.chosen.len();
        let total = sample.population;

        self.set_roles(NodeRoles { liars: sample.chosen, ..self.clone_roles() });
        self.emit_roles();
        Ok(match count {
            0 => "no node lies, except sybils".to_owned(),
            _ => {
                format!("{count} of {total} nodes lie about all keys; they discard records and return only other liars")
            }
        })
    }

    /// Makes a node use disjoint paths for its lookups.
    ///
    /// `libp2p-kad` cannot change this setting at run time, so the node restarts with its current routing table.
    pub(super) async fn enable_disjoint_paths(&mut self, node_index: NodeIndex) -> Result<(), String> {
        let restart_note = format!("--disjoint-paths restarts {}", self.name(node_index));
        if node_index == self.observed.node_index {
            return Err(format!("{restart_note}, which is selected; switch to another node with `be` first"));
        }
        if self.demo.borrow().nodes[node_index].record_count > 0 {
            return Err(format!("{restart_note}, which would erase its records; choose a node with an empty store"));
        }

        self.wake(node_index);
        let peers = match self.supervisor.routing_table(node_index).await {
            Some(peers) if !self.is_sybil(node_index) => peers,
            _ => return Err(format!("{restart_note}; choose a running node that is not a sybil")),
        };
        let table = peers
            .iter()
            .filter_map(|peer| self.demo.borrow().index_of(peer))
            .map(|other| self.plan.table_entry(other))
            .collect();

        self.supervisor.kill(node_index).await;
        self.plan.disjoint_path_nodes.insert(node_index);
        self.start_node(node_index, self.plan.node_config_with_table(node_index, table));
        Ok(())
    }

    fn clone_roles(&self) -> NodeRoles {
        NodeRoles::clone(self.demo.borrow().roles())
    }

    /// Assigns roles to the nodes. Call [`emit_roles`](Self::emit_roles) once those nodes are running.
    pub(super) fn set_roles(&self, roles: NodeRoles) {
        let roles = Arc::new(roles);
        self.demo.send_modify(|demo| {
            demo.set_roles(&roles);
            self.statistics.report_copies(|follower, now| follower.explain(demo, CopyCause::Role, now));
        });

        let demo = self.demo.borrow();
        let attackers = roles.liars.iter().copied().chain(demo.sybils());
        self.plot.set(attackers.map(|node_index| self.plan.table_entry(node_index)));
    }

    pub(super) fn emit_roles(&mut self) {
        let roles = Arc::clone(self.demo.borrow().roles());
        self.emit(Event::NodeRoles(roles));
    }
}

/// Checks that starting `count` sybils among `node_count` nodes takes acceptable time and memory.
fn check_sybil_limits(count: usize, node_count: usize) -> Result<(), String> {
    if count > MAX_SYBILS {
        return Err(format!("start at most {MAX_SYBILS} at a time; k sybils are enough to hide a key"));
    }
    if count * node_count > MAX_SEARCH_EFFORT {
        return Err(format!(
            "it would take too long to find {} close enough to the key among {node_count} nodes; use a network of \
             at most {} nodes",
            pluralize(count, "position"),
            MAX_SEARCH_EFFORT / count
        ));
    }
    memory::check_available(count, Footprint::Settled, MAX_RUNNING_NODES)
}

/// Generates `count` identities that are closer to `target` than `closest_distance`, or close enough for a network of
/// `node_count` nodes.
async fn find_close_identities(
    target: &Position,
    closest_distance: Option<Distance>,
    node_count: usize,
    count: usize,
) -> Vec<Keypair> {
    let sufficient_prefix_bits = node_count.next_power_of_two().ilog2() + EXTRA_PREFIX_BITS;
    let is_close = |identity: &Keypair| {
        let distance = Position::from_peer(&identity.public().to_peer_id()).distance(target);
        u32::from(distance.leading_zeros()) >= sufficient_prefix_bits
            || closest_distance.is_none_or(|closest| distance < closest)
    };

    let mut identities = Vec::new();
    while identities.len() < count {
        let batch = map_in_parallel(0..KEYS_PER_BATCH, |attempts| {
            attempts.map(|_| Keypair::generate_ed25519()).filter(is_close).collect()
        });
        identities.extend(batch);
        yield_now().await;
    }
    identities.truncate(count);
    identities
}

/// Brings the computed or saved routing table of a waking node up to date with the current roles.
///
/// This removes unreachable nodes and stopped sybils, and adds running sybils to buckets with fewer than `k` entries.
pub(super) fn apply_roles_to_table(demo: &DemoNetwork, node_index: NodeIndex, k: usize, table: &mut Vec<NodeIndex>) {
    if **demo.roles() == NodeRoles::default() {
        return;
    }
    table.retain(|other| !matches!(demo.nodes[*other].role, NodeRole::Sybil | NodeRole::Unreachable));

    let bucket_of = |other: NodeIndex| demo.nodes[other].position.common_prefix(&demo.nodes[node_index].position);
    for sybil in demo.sybils() {
        let bucket = bucket_of(sybil);
        let bucket_size = table.iter().filter(|other| bucket_of(**other) == bucket).count();
        if bucket_size < k {
            table.push(sybil);
        }
    }
}
