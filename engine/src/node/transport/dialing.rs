//! How addresses are dialed. Every dial passes here, whoever makes it: kad, a command, a redial, a direct query or a
//! crawl. libp2p dials all addresses of a peer at once, and ends the dial at the first that responds, even if another
//! peer is there. Here each address is judged by itself:
//!
//! - An address with another peer has failed, and the others are still tried. For a while it is not dialed again for
//!   peers that are not there: after a network was started anew, each old identity would cost a connection, and js-libp2p
//!   accepts five per second.
//! - An address that this machine has too is tried last. Any machine with Docker has 172.17.0.1, and homes with the same
//!   router share 192.168.1.5, so a program on this machine may respond there.
//! - If another program uses this node's port at another address of this machine, the dial leaves from a new port.
//! - If all files are open that the system allows, the dial waits until a connection closes.

use std::{
    collections::{HashMap, HashSet},
    io,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
    time::Duration,
};

use futures::{FutureExt as _, future::BoxFuture};
use kadscope_tap::reason::{self, OtherPeer};
use libp2p::{
    Multiaddr, PeerId,
    core::transport::{DialOpts, ListenerId, PortUse, TransportError, TransportEvent},
};
use parking_lot::Mutex;
use tokio::{
    sync::{OwnedRwLockReadGuard, RwLock},
    time::{Instant, sleep, timeout},
};

use super::{Connection, Transport, ip_of};
use crate::{
    dht::{Failure, peer_of, without_peer},
    node::interfaces,
};

/// How long a peer's other addresses are tried alone. A peer on this machine may also announce one that never responds.
const HEAD_START: Duration = Duration::from_millis(500);
/// How long a dial waits for a file; kad gives a request ten seconds.
const FILE_TIMEOUT: Duration = Duration::from_secs(3);
/// How often it tries to open one.
const FILE_INTERVAL: Duration = Duration::from_millis(50);

/// How long it is remembered which peer responds at an address: long enough for the requests of a lookup, and less than
/// it takes to start another peer there and dial it.
const REMEMBERED: Duration = Duration::from_secs(3);
/// The most addresses for which that is remembered.
const MAX_REMEMBERED: usize = 1_000;

pub(super) struct Dialing {
    /// Shared with pending dials.
    inner: Arc<Mutex<Transport>>,
    elsewhere: Elsewhere,
    responding: Responding,
    me: PeerId,
    /// Where this node listens. A peer that announced the same address, such as Docker's 172.17.0.1, is not there. A dial
    /// from the listening port would even connect to itself.
    listening: HashSet<Multiaddr>,
}

/// Which peer responds at an address where another was expected.
#[derive(Clone, Default)]
struct Responding(Arc<Mutex<HashMap<Multiaddr, (PeerId, Instant)>>>);

impl Responding {
    fn note(&self, address: Multiaddr, found: PeerId) {
        let mut all = self.0.lock();
        if all.len() >= MAX_REMEMBERED {
            all.clear();
        }
        all.insert(address, (found, Instant::now()));
    }

    /// Returns the peer at an address, if it is known and not this one.
    fn other_than(&self, expected: PeerId, address: &Multiaddr) -> Option<PeerId> {
        let (found, seen) = *self.0.lock().get(address)?;
        (found != expected && seen.elapsed() < REMEMBERED).then_some(found)
    }
}

/// The pending dials to other machines, by peer. Each holds a read lock, so that a write lock waits for all of them.
#[derive(Default)]
struct Elsewhere(Arc<Mutex<HashMap<PeerId, Weak<RwLock<()>>>>>);

impl Elsewhere {
    /// Notes a dial, which ends when the guard is dropped.
    fn note(&self, peer: PeerId) -> Option<OwnedRwLockReadGuard<()>> {
        let mut all = self.0.lock();
        let lock = all.get(&peer).and_then(Weak::upgrade).unwrap_or_default();
        all.retain(|_, lock| lock.strong_count() > 0);
        all.insert(peer, Arc::downgrade(&lock));
        lock.try_read_owned().ok() // a dial to this machine may be waiting: then it does not wait for this one
    }

    /// Returns a future that waits until no other machine is being dialed for a peer, or the head start is over. It looks
    /// only when it is polled: all addresses of a peer are dialed one after another, and only then polled.
    fn wait(&self, peer: PeerId) -> impl Future<Output = ()> + Send + 'static {
        let all = Arc::clone(&self.0);
        async move {
            let others = all.lock().get(&peer).and_then(Weak::upgrade);
            if let Some(others) = others {
                let _ = timeout(HEAD_START, others.write()).await;
            }
        }
    }
}

impl Dialing {
    pub(super) fn new(inner: Transport, me: PeerId) -> Self {
        let (elsewhere, responding, listening) = Default::default();
        Self { inner: Arc::new(Mutex::new(inner)), elsewhere, responding, me, listening }
    }

    /// Returns the peer at an address, if it is known not to be the expected one.
    fn other_at(&self, expected: PeerId, address: &Multiaddr) -> Option<PeerId> {
        let is_own = self.listening.contains(address) && expected != self.me;
        is_own.then_some(self.me).or_else(|| self.responding.other_than(expected, address))
    }
}

impl libp2p::Transport for Dialing {
    type Output = Connection;
    type Error = io::Error;
    type ListenerUpgrade = <Transport as libp2p::Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, io::Result<Connection>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.inner.lock().listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.lock().remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        let is_here = ip_of(&address).is_some_and(interfaces::has_address);
        let plain = without_peer(address.clone());
        if let Some(found) = peer_of(&address).and_then(|expected| self.other_at(expected, &plain)) {
            return Ok(async move { Err(io::Error::other(OtherPeer { found, is_here })) }.boxed());
        }
        let first = self.inner.lock().dial(address.clone(), opts)?;
        let (inner, at) = (Arc::downgrade(&self.inner), address.clone());
        let again = move |port_use| inner.upgrade()?.lock().dial(at.clone(), DialOpts { port_use, ..opts }).ok();
        let connected = with_means(first, opts.port_use, again);
        let Some(expected) = peer_of(&address) else { return Ok(connected.boxed()) }; // whoever responds is right
        let turn = is_here.then(|| self.elsewhere.wait(expected));
        let dialing = if is_here { None } else { self.elsewhere.note(expected) };
        let responding = self.responding.clone();
        let dial = async move {
            if let Some(turn) = turn {
                turn.await;
            }
            let connected = connected.await;
            drop(dialing);
            match connected? {
                (found, _) if found != expected => {
                    responding.note(plain, found);
                    Err(io::Error::other(OtherPeer { found, is_here }))
                }
                connection => Ok(connection),
            }
        };
        Ok(dial.boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let this = self.get_mut();
        let event = ready!(Pin::new(&mut *this.inner.lock()).poll(cx));
        match &event {
            TransportEvent::NewAddress { listen_addr, .. } => _ = this.listening.insert(listen_addr.clone()),
            TransportEvent::AddressExpired { listen_addr, .. } => _ = this.listening.remove(listen_addr),
            _ => {}
        }
        Poll::Ready(event)
    }
}

/// Dials, and repeats that from a new port if the usual one is taken, and while no file is left.
async fn with_means<D: Future<Output = io::Result<Connection>>>(
    first: D,
    mut port_use: PortUse,
    again: impl Fn(PortUse) -> Option<D>,
) -> io::Result<Connection> {
    let begun = Instant::now();
    let mut connected = first.await;
    loop {
        if port_use == PortUse::Reuse && connected.as_ref().is_err_and(reason::is_port_taken) {
            port_use = PortUse::New;
        } else if connected.as_ref().is_err_and(is_out_of_files) && begun.elapsed() < FILE_TIMEOUT {
            sleep(FILE_INTERVAL).await;
        } else {
            return connected;
        }
        let Some(dial) = again(port_use) else { return connected };
        connected = dial.await;
    }
}

fn is_out_of_files(error: &io::Error) -> bool {
    matches!(reason::of_chain(error), Failure::OpenFiles(_))
}
