//! Resolves `/dnsaddr` names to the addresses in their TXT records.
//!
//! libp2p's DNS transport can do this too, but it goes on to replace the host names in those addresses with IP
//! addresses. Secure WebSocket needs the name to verify the certificate.

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use futures::{FutureExt as _, StreamExt as _, TryFutureExt as _, future::BoxFuture, stream::FuturesUnordered};
use hickory_resolver::{TokioResolver, proto::rr::RData};
use kadscope_tap::reason::OtherPeer;
use libp2p::{
    Multiaddr, PeerId, Transport as _,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    dns,
    multiaddr::Protocol,
};

use super::{Connection, QuicSupport, SharedTransport, Transport};
use crate::dht::{Failure, Way, peer_id_from_address};

/// The limit on TXT lookups per dial, which ends cycles of names. It is the same as libp2p's.
const MAX_LOOKUPS: usize = 32;
/// The limit on addresses that are tried per dial. It is the same as libp2p's.
const MAX_ATTEMPTS: usize = 16;

type DnsError = dns::Error<io::Error>;

/// Adds support for `/dnsaddr` to a transport.
pub(super) struct DnsaddrTransport {
    inner: SharedTransport<Connection>,
    quic: QuicSupport,
}

impl DnsaddrTransport {
    pub(super) fn new(inner: Transport, quic: QuicSupport) -> Self {
        Self { inner: inner.into(), quic }
    }
}

impl libp2p::Transport for DnsaddrTransport {
    type Output = Connection;
    type Error = io::Error;
    type ListenerUpgrade = <Transport as libp2p::Transport>::ListenerUpgrade;
    type Dial = BoxFuture<'static, io::Result<Connection>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        if dnsaddr_name(&address).is_some() {
            Ok(resolve_and_dial(self.inner.clone(), address, opts, self.quic).boxed())
        } else {
            self.inner.dial(address, opts)
        }
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut self.get_mut().inner).poll(cx)
    }
}

pub(super) fn dnsaddr_name(address: &Multiaddr) -> Option<String> {
    match address.iter().next()? {
        Protocol::Dnsaddr(name) => Some(name.into_owned()),
        _ => None,
    }
}

/// The result of a successful lookup or dial.
enum Progress {
    Resolved(Vec<Multiaddr>),
    Connected(Connection),
}

/// Follows a name and the names that it refers to, and returns the first connection to any of their addresses.
///
/// The addresses are dialed concurrently, so that one that drops packets does not use up the time for the others.
async fn resolve_and_dial(
    mut transport: SharedTransport<Connection>,
    address: Multiaddr,
    opts: DialOpts,
    quic: QuicSupport,
) -> io::Result<Connection> {
    // A new resolver always has the system's current settings. These dials are too rare to benefit from a cache.
    let Ok(Ok(resolver)) = TokioResolver::builder_tokio().map(hickory_resolver::ResolverBuilder::build) else {
        return Err(io::Error::other(Failure::NameServers));
    };

    let mut tasks = FuturesUnordered::new();
    let mut new_addresses = vec![address];
    let mut errors = Vec::new();
    let mut lookups = 0;
    let mut attempts = 0;
    loop {
        while let Some(address) = new_addresses.pop() {
            if let Some(name) = dnsaddr_name(&address) {
                if lookups < MAX_LOOKUPS {
                    lookups += 1;
                    tasks.push(resolve(resolver.clone(), name, address).map_ok(Progress::Resolved).boxed());
                }
            } else if Way::from_address(&address) != Way::Spoken || quic.rules_out(&address) {
                errors.push(DnsError::MultiaddrNotSupported(address));
            } else if attempts < MAX_ATTEMPTS {
                attempts += 1;
                let expected_peer = peer_id_from_address(&address);
                tasks.push(dial(transport.dial(address, opts), expected_peer).boxed());
            }
        }

        match tasks.next().await {
            Some(Ok(Progress::Resolved(addresses))) => new_addresses = addresses,
            Some(Ok(Progress::Connected(connection))) => return Ok(connection),
            Some(Err(error)) => errors.push(error),
            None if errors.is_empty() => return Err(io::Error::other(Failure::NoSuchName)),
            None => return Err(io::Error::other(DnsError::Dial(errors))),
        }
    }
}

/// Follows a name and the names that it refers to, and returns all their addresses. Failed lookups are skipped.
pub(super) async fn resolve_all(resolver: TokioResolver, address: Multiaddr) -> Vec<Multiaddr> {
    let mut pending = vec![address];
    let mut found = Vec::new();
    let mut lookups = 0;
    while let Some(address) = pending.pop() {
        match dnsaddr_name(&address) {
            Some(name) if lookups < MAX_LOOKUPS => {
                lookups += 1;
                pending.extend(resolve(resolver.clone(), name, address).await.unwrap_or_default());
            }
            Some(_) => {}
            None => found.push(address),
        }
    }
    found
}

/// Looks up the addresses of `name` that end like `address`, which is usually with a peer ID.
async fn resolve(resolver: TokioResolver, name: String, address: Multiaddr) -> Result<Vec<Multiaddr>, DnsError> {
    let lookup = resolver.txt_lookup(format!("_dnsaddr.{name}")).await.map_err(DnsError::ResolveError)?;
    let suffix: Multiaddr = address.iter().skip(1).collect();
    let addresses = lookup.answers().iter().filter_map(|record| parse_record(&record.data));
    Ok(addresses.filter(|address| address.ends_with(&suffix)).collect())
}

fn parse_record(data: &RData) -> Option<Multiaddr> {
    let RData::TXT(record) = data else { return None };
    // DNS splits a text of more than 255 bytes into several strings.
    let text = String::from_utf8(record.txt_data.concat()).ok()?;
    text.strip_prefix("dnsaddr=")?.parse().ok()
}

/// Awaits a dial. It fails if the record names a peer and another one responds, so that the other records still count.
async fn dial(
    attempt: Result<BoxFuture<'static, io::Result<Connection>>, TransportError<io::Error>>,
    expected_peer: Option<PeerId>,
) -> Result<Progress, DnsError> {
    let (found, muxer) = match attempt {
        Ok(attempt) => attempt.await.map_err(DnsError::Transport)?,
        Err(TransportError::MultiaddrNotSupported(address)) => return Err(DnsError::MultiaddrNotSupported(address)),
        Err(TransportError::Other(error)) => return Err(DnsError::Transport(error)),
    };
    if expected_peer.is_some_and(|expected| expected != found) {
        return Err(DnsError::Transport(io::Error::other(OtherPeer { found, is_here: false })));
    }
    Ok(Progress::Connected((found, muxer)))
}
