//! Resolves the host names in addresses.
//!
//! libp2p reads the system's name servers and hosts file only once. This transport reloads them before a dial if they
//! have changed, for example after switching Wi-Fi networks, or if a dial to a name has failed, for example because the
//! network was not up yet.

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

use super::{SharedTransport, ip_address};

/// The files that configure name resolution. They do not exist on systems that keep these settings elsewhere.
const CONFIG_FILES: [&str; 2] = ["/etc/resolv.conf", "/etc/hosts"];

type DnsTransport<C> = dns::tokio::Transport<SharedTransport<C>>;
type Error = dns::Error<io::Error>;

/// Adds DNS resolution to a transport for IP addresses. `C` is the result of a dial: a byte stream or a connection.
pub(super) struct ReloadingDns<C> {
    inner: SharedTransport<C>,
    dns: DnsTransport<C>,
    /// The versions of [`CONFIG_FILES`] when `dns` was built.
    config_versions: [Option<FileVersion>; 2],
    /// Whether a dial to a name has failed since `dns` was built.
    has_failed: Arc<AtomicBool>,
}

/// The metadata by which a change to a file is detected.
#[derive(PartialEq, Eq)]
struct FileVersion {
    modified: SystemTime,
    len: u64,
}

impl FileVersion {
    fn read(path: &str) -> Option<Self> {
        let metadata = fs::metadata(path).ok()?;
        Some(Self { modified: metadata.modified().ok()?, len: metadata.len() })
    }
}

impl<C: Send + 'static> ReloadingDns<C> {
    pub(super) fn new(inner: Boxed<C>) -> Self {
        let inner = SharedTransport::from(inner);
        let dns = system_dns_transport(&inner);
        Self { inner, dns, config_versions: CONFIG_FILES.map(FileVersion::read), has_failed: Arc::default() }
    }

    fn reload_if_stale(&mut self) {
        let config_versions = CONFIG_FILES.map(FileVersion::read);
        let has_failed = self.has_failed.swap(false, Relaxed);
        if has_failed || config_versions != self.config_versions {
            self.dns = system_dns_transport(&self.inner);
            self.config_versions = config_versions;
        }
    }
}

/// Builds a transport from the system's current DNS settings.
///
/// If the system has no name server, only the names in its hosts file resolve. There is deliberately no fallback to a
/// public server.
fn system_dns_transport<C: Send + 'static>(inner: &SharedTransport<C>) -> DnsTransport<C> {
    dns::tokio::Transport::system(inner.clone())
        .unwrap_or_else(|_| DnsTransport::custom(inner.clone(), ResolverConfig::default(), ResolverOpts::default()))
}

impl<C: Send + 'static> libp2p::Transport for ReloadingDns<C> {
    type Output = <DnsTransport<C> as libp2p::Transport>::Output;
    type Error = Error;
    type ListenerUpgrade = <DnsTransport<C> as libp2p::Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, Result<Self::Output, Error>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<Error>> {
        self.dns.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.dns.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<Error>> {
        if ip_address(&address).is_some() {
            return Ok(self.dns.dial(address, opts)?.boxed());
        }

        self.reload_if_stale();
        let has_failed = Arc::clone(&self.has_failed);
        let dial = self.dns.dial(address, opts)?;
        let dial = dial.inspect(move |result| {
            if result.is_err() {
                has_failed.store(true, Relaxed);
            }
        });
        Ok(dial.boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, Error>> {
        Pin::new(&mut self.get_mut().dns).poll(cx)
    }
}
