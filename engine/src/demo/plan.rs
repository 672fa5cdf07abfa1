//! Assigns addresses and configurations to the nodes of a demo network.

use std::{
    collections::{HashMap, HashSet},
    io,
    net::{IpAddr, TcpListener, UdpSocket},
    ops::Range,
    sync::{
        Arc,
        atomic::{AtomicU64, Ordering},
    },
};

use libp2p::{identity::Keypair, multiaddr::Protocol};
use parking_lot::Mutex;

use super::{Config, keys::identity};
use crate::{
    command::ModeChoice,
    dht::{Multiaddr, PeerId, SizeEstimator},
    event::NodeIndex,
    node::{self, link::Paths},
};

/// The TCP ports for nodes. They lie below the ephemeral range, so that the system cannot hand one out before its node
/// starts.
const TCP_PORTS: Range<u16> = 10_000..32_768;
/// The size of a block of TCP ports. A network claims a block by binding a UDP socket to its first port, so that other
/// networks skip it.
const PORTS_PER_BLOCK: u16 = 100;

/// The number of memory ports that each network reserves, which exceeds the number of nodes that it can ever have.
const MEMORY_PORTS_PER_NETWORK: u64 = 1 << 24;
/// The first unreserved memory port. Memory ports are global to the process, and two networks must not share any.
static NEXT_MEMORY_PORT: AtomicU64 = AtomicU64::new(1);

/// The identities and addresses of all nodes that have been added, whether or not they are running.
pub(super) struct Plan {
    pub(super) config: Config,
    pub(super) paths: Paths,
    /// The nodes that use disjoint paths regardless of the network's configuration.
    pub(super) disjoint_path_nodes: HashSet<NodeIndex>,
    /// The nodes that built their routing table by bootstrapping, and so lack a complete one.
    pub(super) joined_nodes: HashSet<NodeIndex>,
    /// The nodes that `spawn` has added to a network with chosen IDs.
    pub(super) spawned_peers: Option<Arc<Mutex<HashSet<PeerId>>>>,
    peers: Vec<PeerId>,
    /// The identities of nodes with chosen IDs, which take long to find again.
    chosen_identities: Vec<Keypair>,
    /// The memory port of n0. The ports of the other nodes follow consecutively.
    first_memory_port: u64,
    /// The TCP port of each node. This is empty if the nodes use the memory transport.
    tcp_ports: Vec<u16>,
    /// The first TCP port to try for the next node.
    next_tcp_port: u16,
    /// The sockets that claim blocks of TCP ports, by the first port of the block.
    claimed_blocks: HashMap<u16, UdpSocket>,
}

impl Plan {
    /// Creates a plan without any nodes.
    pub(super) fn new(config: &Config) -> Self {
        Self {
            config: config.clone(),
            spawned_peers: config.ids.is_some().then(Arc::default),
            paths: Paths::new(config.seed),
            disjoint_path_nodes: HashSet::new(),
            joined_nodes: HashSet::new(),
            peers: Vec::new(),
            chosen_identities: Vec::new(),
            first_memory_port: NEXT_MEMORY_PORT.fetch_add(MEMORY_PORTS_PER_NETWORK, Ordering::Relaxed),
            tcp_ports: Vec::new(),
            // This does not follow from the seed, because the same network may run twice on one machine.
            next_tcp_port: fastrand::u16(TCP_PORTS),
            claimed_blocks: HashMap::new(),
        }
    }

    /// Adds a node and returns its index. Fails if the node needs a TCP port and none is available.
    pub(super) fn add_node(&mut self, number: usize) -> io::Result<NodeIndex> {
        let node_index = NodeIndex(self.peers.len());
        if let Some(ip) = self.config.tcp_ip {
            let port = self.allocate_tcp_port(ip)?;
            self.tcp_ports.push(port);
        }
        let identity = self.config.identity(number);
        self.peers.push(identity.public().to_peer_id());
        if self.config.ids.is_some() {
            self.chosen_identities.push(identity);
        }
        Ok(node_index)
    }

    /// Adds nodes whose peer IDs are already known. The network must use the memory transport.
    pub(super) fn add_peers(&mut self, peers: impl Iterator<Item = PeerId>) {
        self.peers.extend(peers);
    }

    pub(super) fn memory_ports(&self) -> Range<u64> {
        self.first_memory_port..self.first_memory_port + MEMORY_PORTS_PER_NETWORK
    }

    /// Returns a TCP port that is neither in use nor assigned to another node.
    ///
    /// Nodes cannot let the system choose their ports, because routing tables contain the ports before the nodes
    /// listen.
    fn allocate_tcp_port(&mut self, ip: IpAddr) -> io::Result<u16> {
        for _ in TCP_PORTS {
            let port = self.next_tcp_port;
            self.next_tcp_port = if port + 1 == TCP_PORTS.end { TCP_PORTS.start } else { port + 1 };

            let block_start = port - port % PORTS_PER_BLOCK;
            if port == block_start
                && let Ok(socket) = UdpSocket::bind((ip, port))
            {
                self.claimed_blocks.insert(block_start, socket);
            }
            if self.claimed_blocks.contains_key(&block_start) && TcpListener::bind((ip, port)).is_ok() {
                return Ok(port);
            }
        }

        // As a last resort, take an ephemeral port.
        let listener = TcpListener::bind((ip, 0))?;
        Ok(listener.local_addr()?.port())
    }

    /// Returns the number of nodes that have been added.
    pub(super) fn len(&self) -> usize {
        self.peers.len()
    }

    pub(super) fn peer(&self, node_index: NodeIndex) -> PeerId {
        self.peers[node_index.0]
    }

    pub(super) fn address(&self, node_index: NodeIndex) -> Multiaddr {
        match self.config.tcp_ip {
            Some(ip) => Multiaddr::from(ip).with(Protocol::Tcp(self.tcp_ports[node_index.0])),
            None => Multiaddr::empty().with(Protocol::Memory(self.first_memory_port + node_index.0 as u64)),
        }
    }

    /// Translates the address that a node has in the first network of a process, such as `/memory/1` for n0, to its
    /// address in this network. This lets a script dial the same addresses, whichever networks ran before it.
    pub(super) fn relocate(&self, address: &Multiaddr) -> Option<Multiaddr> {
        let mut protocols = address.iter();
        let (Some(Protocol::Memory(port)), None) = (protocols.next(), protocols.next()) else { return None };
        let index = usize::try_from(port.checked_sub(1)?).ok()?;
        (index < self.len() && self.config.tcp_ip.is_none()).then(|| self.address(NodeIndex(index)))
    }

    /// Returns a node as an entry of a routing table.
    pub(super) fn table_entry(&self, node_index: NodeIndex) -> (PeerId, Multiaddr) {
        (self.peer(node_index), self.address(node_index))
    }

    /// Returns a node's address with its peer ID appended, so that a dial can only reach this node.
    pub(super) fn dial_address(&self, node_index: NodeIndex) -> Multiaddr {
        self.address(node_index).with(Protocol::P2p(self.peer(node_index)))
    }

    /// Returns the configuration of a node, without a routing table or bootstrap peers from the demo network.
    pub(super) fn node_config(&self, node_index: NodeIndex) -> node::Config {
        let template = &self.config.node;
        let is_first = node_index == NodeIndex::FIRST;
        let is_exposed = self.config.tcp_ip.is_some() || (is_first && !template.listen.is_empty());

        let chosen_identity = self.chosen_identities.get(node_index.0).cloned();
        let mut config = node::Config {
            identity: chosen_identity.unwrap_or_else(|| identity(self.config.seed, node_index)),
            demo_node_count: self.config.node_count,
            policy: if is_exposed { template.policy.exposed() } else { template.policy },
            disjoint_paths: template.disjoint_paths || self.disjoint_path_nodes.contains(&node_index),
            spawned_peers: self.spawned_peers.clone(),
            ..template.clone()
        };

        // An exercise asks for the tables afterward, so only its own commands may change them.
        config.policy.refills_table = self.config.ids.is_none() || template.policy == node::Policy::PLAIN_DEMO;
        config.policy.joins_in_turns = self.config.ids.is_some();

        // The user's network settings apply only to n0.
        let address = self.address(node_index);
        if is_first {
            config.listen.insert(0, address);
        } else {
            config.listen = vec![address];
            config.peers = Vec::new();
            config.external = Vec::new();
            config.mode = ModeChoice::Server;
        }
        config
    }

    /// Returns the configuration of a node that starts with a routing table, and therefore does not bootstrap.
    pub(super) fn node_config_with_table(
        &self,
        node_index: NodeIndex,
        table: Vec<(PeerId, Multiaddr)>,
    ) -> node::Config {
        let mut config = node::Config { initial_table: Some(table), ..self.node_config(node_index) };
        if self.joined_nodes.contains(&node_index) {
            // The table is too sparse to estimate the size of the network from, so the node has to sample its lookups.
            let size_estimator = Some(Box::new(SizeEstimator::new(self.peer(node_index), config.k)));
            config.saved_state = Some(node::SavedState { size_estimator, ..node::SavedState::default() });
        }
        config
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn concurrent_networks_assign_distinct_ports() {
        let node = node::Config::new(identity(0, NodeIndex::FIRST));
        let config = Config { tcp_ip: Some([127, 0, 0, 1].into()), ..Config::new(500, 7, node) };
        let new_plan = || Plan { next_tcp_port: TCP_PORTS.start, ..Plan::new(&config) };
        let mut plans = [new_plan(), new_plan()];

        let mut addresses = HashSet::new();
        for _ in 0..500 {
            for plan in &mut plans {
                let node_index = plan.add_node(plan.len()).expect("a port is free");
                addresses.insert(plan.address(node_index));
            }
        }

        assert_eq!(addresses.len(), 1_000);
    }
}
