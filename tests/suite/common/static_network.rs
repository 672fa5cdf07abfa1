//! A network with precomputed routing tables, in which some nodes may be stopped or unresponsive.
//!
//! The network logs which nodes receive which requests.

use std::{
    collections::{BTreeMap, BTreeSet},
    sync::{
        Arc, Mutex,
        atomic::{AtomicU64, Ordering},
    },
};

use futures::StreamExt as _;
use kadscope_engine::{
    demo::SettledTables,
    dht::{Direction, Key, Multiaddr, NodeEvent, PeerId, Phase, Position, RpcKind},
    event::{Event, NodeIndex},
    node::{self, NodeMessage},
};
use libp2p::{
    Transport as _,
    core::transport::{ListenerId, MemoryTransport, TransportEvent},
    identity::Keypair,
};
use tokio::sync::mpsc;

use super::{
    NodeHarness,
    identity::new_identity,
    wait::{wait_until_async, within_deadline},
};

/// The next unused memory port. It starts far above the ports of demo networks, which count from 1.
static NEXT_PORT: AtomicU64 = AtomicU64::new(1 << 40);

/// How a node of the network behaves.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NodeCondition {
    /// The node responds to requests.
    Alive,
    /// Nothing listens at the node's address.
    Dead,
    /// The node accepts connections, but never responds.
    Silent,
}

/// A running network. Node 0 is the node under test.
pub(crate) struct StaticNetwork {
    pub(crate) node: NodeHarness,
    requests: Arc<RequestLog>,
    /// Keeps the other nodes running, since a node stops when its inbox is closed.
    _inboxes: Vec<mpsc::Sender<NodeMessage>>,
}

impl StaticNetwork {
    /// Starts `node_count` nodes. `behavior` is called with the index of every node except node 0.
    pub(crate) async fn start(
        node_count: usize,
        behavior: impl Fn(usize) -> NodeCondition,
        configure: impl Fn(&mut node::Config),
    ) -> Self {
        let peers: Vec<PeerIdentity> = (0..node_count).map(PeerIdentity::from_index).collect();
        let tables = SettledTables::new(peers.iter().map(|peer| Position::from_peer(&peer.id)).collect(), 7);
        let node_config = |node_index: usize| {
            let mut config = node::Config::new(peers[node_index].keypair.clone());
            config.policy = node::Policy::DEMO;
            configure(&mut config);
            config.listen = vec![peers[node_index].address.clone()];
            config.demo_node_count = node_count;
            let entries = tables.entries(NodeIndex(node_index), config.k);
            config.initial_table =
                Some(entries.map(|index| (peers[index.0].id, peers[index.0].address.clone())).collect());
            config
        };

        let requests = Arc::new(RequestLog::default());
        let (ready_tx, mut ready_rx) = mpsc::unbounded_channel();
        let mut inboxes = Vec::new();
        for (node_index, peer) in peers.iter().enumerate().skip(1) {
            match behavior(node_index) {
                NodeCondition::Dead => {}
                NodeCondition::Silent => spawn_silent_listener(peer.address.clone()),
                NodeCondition::Alive => {
                    let inbox = spawn_node(node_config(node_index), peer.id, Arc::clone(&requests), ready_tx.clone());
                    inboxes.push(inbox);
                }
            }
        }

        let mut ready_peers = BTreeSet::new();
        within_deadline("the routing tables", async {
            while ready_peers.len() < inboxes.len() {
                ready_peers.insert(ready_rx.recv().await.expect("every node should report its routing table"));
            }
        })
        .await;

        let node = NodeHarness::start_node(node_config(0)).await;
        Self { node, requests, _inboxes: inboxes }
    }

    /// Waits until `count` nodes have received a request for `key`. Requests may still be in transit when a query ends.
    pub(crate) async fn wait_for_requests(&self, kind: RpcKind, key: &Key, count: usize) {
        let all_received = || self.recipient_count(kind, key) >= count;
        wait_until_async(all_received, || format!("fewer than {count} nodes received the request")).await;
    }

    /// Returns the number of nodes that have received a request for `key`.
    pub(crate) fn recipient_count(&self, kind: RpcKind, key: &Key) -> usize {
        self.requests.recipient_count(kind, key)
    }
}

/// The nodes that received a request, by request type and key.
#[derive(Default)]
struct RequestLog {
    recipients: Mutex<BTreeMap<(&'static str, Key), BTreeSet<PeerId>>>,
}

impl RequestLog {
    fn on_event(&self, recipient: PeerId, event: Event) {
        if let Event::Node(NodeEvent::Rpc(rpc)) = event
            && rpc.direction == Direction::In
            && matches!(rpc.phase, Phase::Asked { .. })
            && let Some(key) = rpc.key
        {
            let mut recipients = self.recipients.lock().expect("the lock should not be poisoned");
            recipients.entry((rpc.kind.word(), key)).or_default().insert(recipient);
        }
    }

    fn recipient_count(&self, kind: RpcKind, key: &Key) -> usize {
        let recipients = self.recipients.lock().expect("the lock should not be poisoned");
        recipients.get(&(kind.word(), key.clone())).map_or(0, BTreeSet::len)
    }
}

/// A key pair, its peer ID, and an unused memory address.
struct PeerIdentity {
    keypair: Keypair,
    id: PeerId,
    address: Multiaddr,
}

impl PeerIdentity {
    fn new(keypair: Keypair) -> Self {
        let port = NEXT_PORT.fetch_add(1, Ordering::Relaxed);
        let id = keypair.public().to_peer_id();
        let address = format!("/memory/{port}").parse().expect("valid multiaddr");
        Self { keypair, id, address }
    }

    /// Derives the key pair from the index, so that the distances between keys and silent nodes are the same in every
    /// run.
    fn from_index(node_index: usize) -> Self {
        let mut secret = [0; 32];
        secret[..size_of::<usize>()].copy_from_slice(&node_index.to_le_bytes());
        Self::new(Keypair::ed25519_from_bytes(secret).expect("any 32 bytes are a valid secret key"))
    }
}

/// Returns a random key pair, its peer ID, and an unused memory address.
pub(crate) fn random_identity() -> (Keypair, PeerId, Multiaddr) {
    let PeerIdentity { keypair, id, address } = PeerIdentity::new(new_identity());
    (keypair, id, address)
}

/// Spawns a node that logs its requests, and returns its inbox. The node sends its peer ID to `ready_tx` whenever it
/// reports its routing table.
fn spawn_node(
    config: node::Config,
    peer_id: PeerId,
    requests: Arc<RequestLog>,
    ready_tx: mpsc::UnboundedSender<PeerId>,
) -> mpsc::Sender<NodeMessage> {
    let (command_tx, command_rx) = mpsc::channel(1);
    let observer = move |event| {
        if matches!(event, Event::Node(NodeEvent::RoutingTable { .. })) {
            let _ = ready_tx.send(peer_id);
        }
        requests.on_event(peer_id, event);
    };
    tokio::spawn(node::run(config, command_rx, Some(Box::new(observer))));
    command_tx
}

/// Spawns a listener that accepts connections and keeps them open, but never responds.
pub(crate) fn spawn_silent_listener(address: Multiaddr) {
    let listener = ListenerId::next();
    let mut transport = std::mem::DropGuard::new(MemoryTransport::new().boxed(), move |mut transport| {
        transport.remove_listener(listener);
    });
    transport.listen_on(listener, address).expect("the memory port should be free");

    tokio::spawn(async move {
        let mut connections = Vec::new();
        while let Some(event) = transport.next().await {
            if let TransportEvent::Incoming { upgrade, .. } = event {
                connections.push(upgrade.await);
            }
        }
    });
}
