//! Dials addresses with DNS names. libp2p reads the system's name servers and hosts only once. Here they are read again
//! before a dial if they have changed, as in another Wi-Fi, or if a dial to a name has failed, as before the network is up.

use std::{
    fs, io,
    pin::Pin,
    sync::{
        Arc,
        atomic::{AtomicBool, Ordering::Relaxed},
    },
    task::{Context, Poll},
    time::SystemTime,
};

use futures::{FutureExt as _, future::BoxFuture};
use libp2p::{
    Multiaddr,
    core::transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
    dns::{self, ResolverConfig, ResolverOpts},
};

use super::{Shared, ip_of};

/// The files with name servers and hosts. Systems without them have their settings elsewhere.
const FILES: [&str; 2] = ["/etc/resolv.conf", "/etc/hosts"];

type Resolving<C> = dns::tokio::Transport<Shared<C>>;
type Error = dns::Error<io::Error>;

/// `C` is what a dial results in: a stream of bytes, or a whole connection.
pub(super) struct Names<C> {
    ip: Shared<C>,
    resolving: Resolving<C>,
    /// When the files were changed, and their lengths.
    read: [Option<(SystemTime, u64)>; 2],
    /// Whether a dial to a name has failed since.
    has_failed: Arc<AtomicBool>,
}

impl<C: Send + 'static> Names<C> {
    /// Adds names to a transport for IP addresses.
    pub(super) fn new(ip: Boxed<C>) -> Self {
        let ip = Shared::from(ip);
        Self { resolving: resolving(&ip), ip, read: files(), has_failed: Arc::default() }
    }
}

/// Returns a transport with the current settings of the system. If it has no name server, dials to names fail: no other
/// server is used.
fn resolving<C: Send + 'static>(ip: &Shared<C>) -> Resolving<C> {
    dns::tokio::Transport::system(ip.clone())
        .unwrap_or_else(|_| Resolving::custom(ip.clone(), ResolverConfig::default(), ResolverOpts::default()))
}

fn files() -> [Option<(SystemTime, u64)>; 2] {
    FILES.map(|path| fs::metadata(path).ok().and_then(|file| Some((file.modified().ok()?, file.len()))))
}

impl<C: Send + 'static> libp2p::Transport for Names<C> {
    type Output = <Resolving<C> as libp2p::Transport>::Output;
    type Error = Error;
    type ListenerUpgrade = <Resolving<C> as libp2p::Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, Result<Self::Output, Error>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<Error>> {
        self.resolving.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.resolving.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<Error>> {
        if ip_of(&address).is_some() {
            return Ok(self.resolving.dial(address, opts)?.boxed());
        }
        let now = files();
        if self.has_failed.swap(false, Relaxed) || now != self.read {
            (self.resolving, self.read) = (resolving(&self.ip), now);
        }
        let has_failed = Arc::clone(&self.has_failed);
        let dial = self.resolving.dial(address, opts)?;
        Ok(dial.inspect(move |dialed| _ = has_failed.fetch_or(dialed.is_err(), Relaxed)).boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, Error>> {
        Pin::new(&mut self.get_mut().resolving).poll(cx)
    }
}
