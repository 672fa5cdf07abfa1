//! Simulates latency, packet loss and partitions in a demo network. This happens below the encryption layer, so
//! everything above it behaves as it would on a real network.
//!
//! ```text
//!   node ─ yamux ─ noise ─ Link ─ queue ═══ memory channel or TCP socket ═══ queue ─ Link ─ noise ─ yamux ─ node
//! ```
//!
//! A link behaves like TCP over a lossy path. Written bytes are queued for the latency of the path, plus the time that
//! retransmissions would take, and are delivered in order. Nothing crosses a partition: bytes, dials and closes all wait
//! until it is healed.
//!
//! Only the dialer knows which node is at the other end, because a listener just sees an ephemeral port. The dialer
//! therefore enforces a partition in both directions, by holding back its writes and not reading. Programs outside the
//! demo network are never partitioned, and only the traffic sent to them has latency and loss.
//!
//! | module | contents |
//! |---|---|
//! | this one | [`Paths`], which the demo network controls, and [`PathEnd`], which each node is started with |
//! | `path` | the state of the path between two nodes, and waiting for it to open |
//! | `pipe` | a stream with a delay queue |
//! | `linked` | a transport whose streams are links |
//! | `sleepers` | nodes that are started when they are dialed |

mod path;
mod pipe;
mod sleepers;
#[cfg(test)]
mod tests;
mod transport;

pub(super) use transport::LinkTransport;

use std::{
    any::Any,
    collections::{HashMap, HashSet},
    fmt,
    sync::{
        Arc, OnceLock,
        atomic::{AtomicBool, AtomicU8, AtomicU32, AtomicU64, Ordering},
    },
    task::Waker,
    time::Duration,
};

use libp2p::Multiaddr;
use parking_lot::Mutex;

use crate::dht::strip_peer_id;
use sleepers::Sleepers;

/// The simulated conditions of one demo network. Clones share their state; separate networks in a process do not.
#[derive(Clone)]
pub struct Paths {
    shared: Arc<SharedState>,
}

/// The state that all links consult. The numbers are atomic because every read and write loads them.
///
/// To open or close a path, update the state before taking the wakers, so that no waiting task misses the change.
#[derive(Default)]
struct SharedState {
    /// Whether there is any latency, loss, partition or muted node. If not, bytes pass straight through.
    is_shaped: AtomicBool,
    latency_micros: AtomicU64,
    loss_percent: AtomicU8,
    topology: Mutex<Topology>,
    /// The tasks that are waiting for a path to open, by waiter ID.
    wakers: Mutex<HashMap<u64, Waker>>,
    next_waiter_id: AtomicU64,
    /// Addresses that cannot be dialed, as if they were behind a NAT.
    hidden_addresses: Mutex<HashSet<Multiaddr>>,
    /// This is unset if no node ever sleeps.
    sleepers: OnceLock<Sleepers>,
}

#[derive(Default)]
struct Topology {
    /// The node at each address. The keys have no peer ID, because a different peer may use the address later.
    instances: HashMap<Multiaddr, Arc<NodeInstance>>,
    /// The number of the most recently created side. Nodes that are not partitioned off are on side 0.
    last_side: u32,
    is_partitioned: bool,
    has_muted_nodes: bool,
    /// The streams of muted nodes, kept open because their peers must never see them close.
    muted_streams: Vec<Box<dyn Any + Send>>,
    rng: fastrand::Rng,
}

/// One run of a node. A restarted node gets a new instance.
#[derive(Debug, Default)]
struct NodeInstance {
    is_muted: AtomicBool,
    /// The side of the partition that the node is on. Later instances share it, so that healing also delivers what a
    /// killed node had sent.
    side: Arc<AtomicU32>,
    retained: Mutex<RetainedListeners>,
}

/// The listeners of a muted node that was dropped. They stay open so that outside dials hang instead of being refused.
#[derive(Debug, Default)]
struct RetainedListeners {
    /// Whether the node has been restarted, and so needs its ports back.
    is_restarted: bool,
    listeners: Vec<Box<dyn Any + Send>>,
}

/// Attaches one node to the [`Paths`] of its demo network.
#[derive(Clone, Debug)]
pub struct PathEnd {
    paths: Paths,
    instance: Arc<NodeInstance>,
}

impl Paths {
    /// Creates paths without latency, loss or partitions. `seed` determines which writes are lost once loss is set.
    pub fn new(seed: u64) -> Self {
        let topology = Topology { rng: fastrand::Rng::with_seed(seed), ..Topology::default() };
        let shared = SharedState { topology: Mutex::new(topology), ..SharedState::default() };
        Self { shared: Arc::new(shared) }
    }

    /// Sets the one-way latency. Bytes that are already in flight are not affected.
    pub fn set_latency(&self, one_way: Duration) {
        let micros = u64::try_from(one_way.as_micros()).unwrap_or(u64::MAX);
        self.update(|_| self.shared.latency_micros.store(micros, Ordering::Relaxed));
    }

    /// Sets the percentage of writes that are lost and retransmitted. A value of 100 blocks all paths.
    pub fn set_loss(&self, percent: u8) {
        self.update(|_| self.shared.loss_percent.store(percent.min(100), Ordering::Relaxed));
    }

    /// Registers the node that listens on `address`, and returns its end of the paths.
    ///
    /// Calling this again for the same address registers a restarted node. The new instance is not muted, but the
    /// connections of a muted predecessor stay silent. The predecessor must have stopped, so that its ports are free.
    pub fn register_node(&self, address: &Multiaddr) -> PathEnd {
        let address = strip_peer_id(address.clone());

        let mut topology = self.shared.topology.lock();
        let previous = topology.instances.remove(&address);
        let side = previous.as_ref().map_or_default(|previous| Arc::clone(&previous.side));
        let instance = Arc::new(NodeInstance { side, ..NodeInstance::default() });
        topology.instances.insert(address, Arc::clone(&instance));
        drop(topology);

        if let Some(previous) = previous {
            let mut retained = previous.retained.lock();
            retained.is_restarted = true;
            retained.listeners.clear();
        }

        self.wake_all();
        PathEnd { paths: self.clone(), instance }
    }

    /// Separates the nodes at `addresses` from all others, but not from each other. Each call creates a new side.
    pub fn partition<'a>(&self, addresses: impl IntoIterator<Item = &'a Multiaddr>) {
        self.update(|topology| {
            topology.last_side += 1;
            topology.is_partitioned = true;
            let side = topology.last_side;
            for address in addresses {
                topology.get_or_insert(address).side.store(side, Ordering::Relaxed);
            }
        });
    }

    /// Removes all partitions, and delivers the bytes that they held back.
    pub fn heal(&self) {
        self.update(|topology| {
            topology.is_partitioned = false;
            for instance in topology.instances.values() {
                instance.side.store(0, Ordering::Relaxed);
            }
        });
    }

    /// Replaces the set of addresses that cannot be dialed.
    pub fn set_hidden_addresses(&self, addresses: HashSet<Multiaddr>) {
        *self.shared.hidden_addresses.lock() = addresses;
    }

    /// Permanently mutes the node at `address`. Dials to it hang, and its connections stay open but silent, even after
    /// the node is dropped.
    pub fn mute(&self, address: &Multiaddr) {
        self.update(|topology| {
            topology.has_muted_nodes = true;
            topology.get_or_insert(address).is_muted.store(true, Ordering::Relaxed);
        });
    }

    fn is_hidden(&self, address: &Multiaddr) -> bool {
        let hidden = self.shared.hidden_addresses.lock();
        !hidden.is_empty() && hidden.contains(&strip_peer_id(address.clone()))
    }

    /// Applies a change under the lock, and then wakes the tasks that it may affect.
    fn update(&self, change: impl FnOnce(&mut Topology)) {
        let mut topology = self.shared.topology.lock();
        change(&mut topology);
        let is_shaped =
            topology.is_partitioned || topology.has_muted_nodes || self.loss_percent() > 0 || !self.latency().is_zero();
        self.shared.is_shaped.store(is_shaped, Ordering::Relaxed);
        drop(topology);

        self.wake_all();
    }

    /// Wakes all tasks that are waiting for a path to open, so that they check it again.
    fn wake_all(&self) {
        let wakers = std::mem::take(&mut *self.shared.wakers.lock());
        for waker in wakers.into_values() {
            waker.wake();
        }
    }

    fn is_shaped(&self) -> bool {
        self.shared.is_shaped.load(Ordering::Relaxed)
    }

    fn latency(&self) -> Duration {
        Duration::from_micros(self.shared.latency_micros.load(Ordering::Relaxed))
    }

    fn loss_percent(&self) -> u8 {
        self.shared.loss_percent.load(Ordering::Relaxed)
    }

    /// Returns the current instance of the node at `address`, if it belongs to this network.
    fn instance_at(&self, address: &Multiaddr) -> Option<Arc<NodeInstance>> {
        let mut topology = self.shared.topology.lock();
        if self.may_sleep(address) {
            return Some(Arc::clone(topology.get_or_insert(address)));
        }
        topology.instances.get(&strip_peer_id(address.clone())).cloned()
    }

    fn fork_rng(&self) -> fastrand::Rng {
        self.shared.topology.lock().rng.fork()
    }
}

impl fmt::Debug for Paths {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Paths")
            .field("latency", &self.latency())
            .field("loss", &self.loss_percent())
            .finish_non_exhaustive()
    }
}

impl PathEnd {
    /// Creates the end for a node outside any demo network, whose traffic is never delayed.
    pub(super) fn standalone() -> Self {
        Self { paths: Paths::new(0), instance: Arc::default() }
    }

    /// Registers an additional address of this node, such as one with a port that the OS assigned.
    fn add_listen_address(&self, address: &Multiaddr) {
        let is_restarted = self.instance.retained.lock().is_restarted;
        if !is_restarted {
            let mut topology = self.paths.shared.topology.lock();
            topology.instances.insert(strip_peer_id(address.clone()), Arc::clone(&self.instance));
        }
    }

    /// If this node is muted, keeps `listener` open until the node is restarted.
    fn retain_if_muted(&self, listener: impl Any + Send) {
        let mut retained = self.instance.retained.lock();
        if self.instance.is_muted() && !retained.is_restarted {
            retained.listeners.push(Box::new(listener));
        }
    }
}

impl Topology {
    fn get_or_insert(&mut self, address: &Multiaddr) -> &Arc<NodeInstance> {
        self.instances.entry(strip_peer_id(address.clone())).or_default()
    }
}

impl NodeInstance {
    fn is_muted(&self) -> bool {
        self.is_muted.load(Ordering::Relaxed)
    }

    fn side(&self) -> u32 {
        self.side.load(Ordering::Relaxed)
    }
}
