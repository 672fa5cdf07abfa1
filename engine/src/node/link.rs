//! The links of a demo network: latency, loss and partitions, below the encryption, so that everything above behaves as
//! on a real network.
//!
//! ```text
//!   node ─ yamux ─ noise ─ Link ─ queue ═══ memory channel or TCP socket ═══ queue ─ Link ─ noise ─ yamux ─ node
//! ```
//!
//! A link behaves like TCP over a lossy path. Written bytes wait in a queue until they are due: after one latency, plus
//! the time that lost writes need to be sent again. The order is kept. Across a partition nothing is due: bytes, dials
//! and closes wait until it is healed.
//!
//! Only the end that dialed knows the other node, because a listener sees only a temporary port. So the dialing end
//! enforces a partition for both: it holds what it writes, and does not read what the other end wrote. Programs outside
//! the demo network are never cut off; only what the nodes send to them has latency and loss.
//!
//! | module | what is in it |
//! |---|---|
//! | this | [`Paths`], which the demo network controls, and [`PathEnd`], which a node is started with |
//! | `path` | the state of a path between two ends, and waiting until it opens |
//! | `pipe` | a stream behind its queue |
//! | `linked` | a transport whose streams are links |
//! | `sleepers` | nodes that start when they are dialed |

mod linked;
mod path;
mod pipe;
mod sleepers;
#[cfg(test)]
mod tests;

pub(super) use linked::Linked;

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

use crate::dht::without_peer;
use sleepers::Sleepers;

/// The paths of one demo network. Clones share them; two demo networks in one process do not.
#[derive(Clone)]
pub struct Paths(Arc<Shaping>);

/// The state that all links check. The numbers are atomic because every read and write loads them. To close or open a
/// path, change them first and then take the wakers, so that no waiting task misses the change.
#[derive(Default)]
struct Shaping {
    /// Whether any latency, loss, partition or muted node exists. If not, bytes pass straight through.
    shaped: AtomicBool,
    latency_micros: AtomicU64,
    loss: AtomicU8,
    book: Mutex<Book>,
    waiting: Mutex<HashMap<u64, Waker>>,
    next_place: AtomicU64,
    /// Addresses that cannot be dialed, as behind a router.
    hidden: Mutex<HashSet<Multiaddr>>,
    /// None if all nodes run.
    sleepers: OnceLock<Sleepers>,
}

#[derive(Default)]
struct Book {
    /// By address without the peer ID, because another peer may use the address later.
    lives: HashMap<Multiaddr, Arc<Liveness>>,
    sides: u32,
    cut: bool,
    muted: bool,
    /// Streams of muted nodes: the other ends must never see them close.
    silenced: Vec<Box<dyn Any + Send>>,
    chance: fastrand::Rng,
}

/// One run of a node. A restarted node gets a new one.
#[derive(Debug, Default)]
struct Liveness {
    mute: AtomicBool,
    /// The node's side of the partitions. It outlives the node, so that healing also delivers what a killed node had
    /// sent.
    side: Arc<AtomicU32>,
    kept: Mutex<HeldBack>,
}

/// The listeners of a muted node that was dropped. A dial from outside must hang, not be refused.
#[derive(Debug, Default)]
struct HeldBack {
    /// Whether the node was restarted: its ports are needed again.
    over: bool,
    listeners: Vec<Box<dyn Any + Send>>,
}

#[derive(Clone, Debug)]
pub struct PathEnd {
    paths: Paths,
    life: Arc<Liveness>,
}

impl Paths {
    /// Returns paths without latency, loss or partition. The seed decides which writes are lost later.
    pub fn new(seed: u64) -> Self {
        let book = Book { chance: fastrand::Rng::with_seed(seed), ..Book::default() };
        Self(Arc::new(Shaping { book: Mutex::new(book), ..Shaping::default() }))
    }

    /// Sets the one-way latency. Bytes already on the way keep theirs.
    pub fn set_latency(&self, one_way: Duration) {
        let micros = u64::try_from(one_way.as_micros()).unwrap_or(u64::MAX);
        self.change(|_| self.0.latency_micros.store(micros, Ordering::Relaxed));
    }

    /// Sets the percentage of writes that are lost and sent again; 100 closes all paths.
    pub fn set_loss(&self, percent: u8) {
        self.change(|_| self.0.loss.store(percent.min(100), Ordering::Relaxed));
    }

    /// Returns the end for the node that listens at an address. A later call for the same address starts a new run
    /// there: the new node is not muted, but the old connections of a muted predecessor stay so. Call this after the
    /// old node has ended, so that its ports are free.
    pub fn end(&self, address: &Multiaddr) -> PathEnd {
        let mut book = self.0.book.lock();
        let former = book.lives.remove(&without_peer(address.clone()));
        let side = former.as_ref().map(|former| Arc::clone(&former.side)).unwrap_or_default();
        let life = Arc::new(Liveness { side, ..Liveness::default() });
        book.lives.insert(without_peer(address.clone()), Arc::clone(&life));
        drop(book);
        if let Some(former) = former {
            let mut kept = former.kept.lock();
            kept.over = true;
            kept.listeners.clear();
        }
        self.wake();
        PathEnd { paths: self.clone(), life }
    }

    /// Separates the nodes that listen at these addresses from all others, not from each other. Each further partition
    /// adds a side.
    pub fn partition<'a>(&self, ends: impl IntoIterator<Item = &'a Multiaddr>) {
        self.change(|book| {
            book.sides += 1;
            book.cut = true;
            for address in ends {
                let life = book.lives.entry(without_peer(address.clone())).or_default();
                life.side.store(book.sides, Ordering::Relaxed);
            }
        });
    }

    /// Ends all partitions: held bytes are delivered.
    pub fn heal(&self) {
        self.change(|book| {
            book.cut = false;
            book.lives.values().for_each(|life| life.side.store(0, Ordering::Relaxed));
        });
    }

    /// Lets dials to these addresses fail from now on, and to no others.
    pub fn hide(&self, addresses: HashSet<Multiaddr>) {
        *self.0.hidden.lock() = addresses;
    }

    fn is_hidden(&self, address: &Multiaddr) -> bool {
        let hidden = self.0.hidden.lock();
        !hidden.is_empty() && hidden.contains(&without_peer(address.clone()))
    }

    /// Mutes the node that listens at an address for good: its connections stay open and silent, even after it is
    /// dropped, and dials to it hang.
    pub fn mute(&self, address: &Multiaddr) {
        self.change(|book| {
            book.muted = true;
            book.lives.entry(without_peer(address.clone())).or_default().mute.store(true, Ordering::Relaxed);
        });
    }

    fn change(&self, change: impl FnOnce(&mut Book)) {
        let mut book = self.0.book.lock();
        change(&mut book);
        let shaped = book.cut || book.muted || self.loss() > 0 || self.latency() > Duration::ZERO;
        self.0.shaped.store(shaped, Ordering::Relaxed);
        drop(book);
        self.wake();
    }

    /// Wakes everything that waits for a path, to check again.
    fn wake(&self) {
        let waiting = std::mem::take(&mut *self.0.waiting.lock());
        waiting.into_values().for_each(Waker::wake);
    }

    fn is_shaped(&self) -> bool {
        self.0.shaped.load(Ordering::Relaxed)
    }

    fn latency(&self) -> Duration {
        Duration::from_micros(self.0.latency_micros.load(Ordering::Relaxed))
    }

    fn loss(&self) -> u8 {
        self.0.loss.load(Ordering::Relaxed)
    }

    /// Returns the current run of the node at an address, if it belongs to this network.
    fn life(&self, address: &Multiaddr) -> Option<Arc<Liveness>> {
        let mut book = self.0.book.lock();
        if self.may_sleep(address) {
            return Some(Arc::clone(book.lives.entry(without_peer(address.clone())).or_default()));
        }
        book.lives.get(&without_peer(address.clone())).cloned()
    }

    fn chance(&self) -> fastrand::Rng {
        self.0.book.lock().chance.fork()
    }
}

impl fmt::Debug for Paths {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        f.debug_struct("Paths").field("latency", &self.latency()).field("loss", &self.loss()).finish_non_exhaustive()
    }
}

impl PathEnd {
    /// Returns the end for a node outside any demo network: its bytes have no latency.
    pub(super) fn alone() -> Self {
        Self { paths: Paths::new(0), life: Arc::default() }
    }

    /// Notes another address of this node, such as a port that the system chose.
    fn listens_at(&self, address: &Multiaddr) {
        let over = self.life.kept.lock().over;
        if !over {
            self.paths.0.book.lock().lives.insert(without_peer(address.clone()), Arc::clone(&self.life));
        }
    }

    /// Keeps a muted node's listener open until the node is restarted.
    fn keep(&self, listener: impl Any + Send) {
        let mut kept = self.life.kept.lock();
        if self.life.is_mute() && !kept.over {
            kept.listeners.push(Box::new(listener));
        }
    }
}

impl Liveness {
    fn is_mute(&self) -> bool {
        self.mute.load(Ordering::Relaxed)
    }

    fn side(&self) -> u32 {
        self.side.load(Ordering::Relaxed)
    }
}
