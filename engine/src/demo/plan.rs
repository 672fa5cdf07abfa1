//! The addresses and configurations of the nodes in a demo network.

use std::{
    collections::{HashMap, HashSet},
    io,
    net::{IpAddr, TcpListener, UdpSocket},
    ops::Range,
    sync::atomic::{AtomicU64, Ordering},
};

use libp2p::multiaddr::Protocol;

use super::{Config, keys::identity};
use crate::{
    command::ModeChoice,
    dht::{Multiaddr, PeerId},
    node::{self, link::Paths},
};

/// TCP ports for nodes. They are below the range from which systems assign ports, so that none is taken before its node
/// starts.
const PORTS: Range<u16> = 10_000..32_768;
/// Ports per block. A network claims a block with a UDP socket on its first port, so that other networks skip it.
const BLOCK: u16 = 100;

/// Memory ports of a network: more than it ever has nodes.
const MEMORY_PORTS: u64 = 1 << 24;
/// The whole process shares its memory ports; two demo networks must not use the same.
static NEXT_PORT: AtomicU64 = AtomicU64::new(1);

/// The nodes planned so far.
pub(super) struct Plan {
    pub(super) config: Config,
    pub(super) paths: Paths,
    /// The nodes that look up on disjoint paths, although the others do not.
    pub(super) with_paths: HashSet<usize>,
    peers: Vec<PeerId>,
    /// The memory port of n0. Those of the others follow it.
    first_port: u64,
    /// The TCP ports of the nodes, if they listen on TCP.
    tcp_ports: Vec<u16>,
    /// The first TCP port to try for the next node.
    next_port: u16,
    /// The sockets that claim blocks, by port.
    claims: HashMap<u16, UdpSocket>,
}

impl Plan {
    /// Starts without any nodes.
    pub(super) fn new(config: &Config) -> Self {
        let next_port = fastrand::u16(PORTS); // not from the seed: the same network may run twice
        let first_port = NEXT_PORT.fetch_add(MEMORY_PORTS, Ordering::Relaxed);
        let (paths, config) = (Paths::new(config.seed), config.clone());
        Self {
            config,
            paths,
            with_paths: HashSet::new(),
            peers: Vec::new(),
            first_port,
            tcp_ports: Vec::new(),
            next_port,
            claims: HashMap::new(),
        }
    }

    /// Plans another node. Returns its number, or why it has no port.
    pub(super) fn another(&mut self) -> io::Result<usize> {
        let number = self.peers.len();
        if let Some(ip) = self.config.tcp {
            let port = self.free_port(ip)?;
            self.tcp_ports.push(port);
        }
        self.peers.push(self.config.peer(number));
        Ok(number)
    }

    /// Plans the next nodes of a network in memory. These must be their peer IDs.
    pub(super) fn add(&mut self, peers: impl Iterator<Item = PeerId>) {
        self.peers.extend(peers);
    }

    pub(super) fn memory_ports(&self) -> Range<u64> {
        self.first_port..self.first_port + MEMORY_PORTS
    }

    /// Returns a TCP port that no program uses and no node was given. Routing tables contain the ports before the nodes
    /// listen, so the system cannot assign them later.
    fn free_port(&mut self, ip: IpAddr) -> io::Result<u16> {
        for _ in PORTS {
            let port = self.next_port;
            self.next_port = if port + 1 == PORTS.end { PORTS.start } else { port + 1 };
            let first = port - port % BLOCK;
            if port == first {
                self.claims.extend(UdpSocket::bind((ip, port)).map(|claim| (port, claim)));
            }
            if self.claims.contains_key(&first) && TcpListener::bind((ip, port)).is_ok() {
                return Ok(port);
            }
        }
        TcpListener::bind((ip, 0))?.local_addr().map(|address| address.port())
    }

    /// Returns the number of planned nodes.
    pub(super) fn len(&self) -> usize {
        self.peers.len()
    }

    pub(super) fn peer(&self, number: usize) -> PeerId {
        self.peers[number]
    }

    pub(super) fn address(&self, number: usize) -> Multiaddr {
        match self.config.tcp {
            Some(ip) => Multiaddr::from(ip).with(Protocol::Tcp(self.tcp_ports[number])),
            None => Multiaddr::empty().with(Protocol::Memory(self.first_port + number as u64)),
        }
    }

    /// Returns a node as an entry of a routing table.
    pub(super) fn entry(&self, number: usize) -> (PeerId, Multiaddr) {
        (self.peer(number), self.address(number))
    }

    /// Returns a node's address with its peer id, for dials that must reach this very node.
    pub(super) fn dialed(&self, number: usize) -> Multiaddr {
        self.address(number).with(Protocol::P2p(self.peer(number)))
    }

    /// Returns the configuration of a node that knows no peers.
    pub(super) fn alone(&self, number: usize) -> node::Config {
        let (identity, address) = (identity(self.config.seed, number), self.address(number));
        let Config { node, nodes, .. } = &self.config;
        let is_exposed = self.config.tcp.is_some() || (number == 0 && !node.listen.is_empty());
        let policy = if is_exposed { node.policy.exposed() } else { node.policy };
        let disjoint_paths = node.disjoint_paths || self.with_paths.contains(&number);
        let ours = node::Config { disjoint_paths, identity, nodes: *nodes, policy, ..node.clone() };
        if number == 0 {
            let listen = std::iter::once(address).chain(node.listen.clone()).collect();
            return node::Config { listen, ..ours };
        }
        let (listen, peers, external) = (vec![address], Vec::new(), Vec::new());
        node::Config { listen, peers, external, mdns: false, mode: ModeChoice::Server, ..ours }
    }
}

#[cfg(test)]
mod tests {
    use std::collections::HashSet;

    use super::*;

    #[test]
    fn each_node_has_its_own_port_also_if_two_networks_start_at_once() {
        let node = node::Config::new(identity(0, 0));
        let config = Config { tcp: Some([127, 0, 0, 1].into()), ..Config::new(500, 7, node) };
        let mut plans = [(); 2].map(|()| Plan { next_port: PORTS.start, ..Plan::new(&config) });
        let mut addresses = HashSet::new();
        for which in [0, 1].repeat(500) {
            let number = plans[which].another().expect("a free port");
            addresses.insert(plans[which].address(number));
        }
        assert_eq!(addresses.len(), 1_000);
    }
}
