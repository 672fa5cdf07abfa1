//! Dials a DNS name at all of its addresses at once, and keeps the first connection.
//!
//! libp2p's DNS transport tries the addresses one at a time within a single timeout, so one that drops packets hides
//! the others. It also reads the system's settings only once, and panics on some replies.

use std::{
    collections::VecDeque,
    io,
    pin::{Pin, pin},
    sync::Arc,
    task::{Context, Poll},
};

use futures::{FutureExt as _, StreamExt as _, TryFutureExt as _, future::BoxFuture, stream::FuturesUnordered};
use kadscope_tap::{internal::push_bounded, reason};
use libp2p::{
    Multiaddr, PeerId, Transport as _,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    swarm::DialError,
};
use parking_lot::Mutex;

use super::{
    Connection, QuicSupport, SharedTransport, Transport,
    resolver::{Resolver, is_dns_name},
};
use crate::dht::{Failure, Way};

/// The limit on addresses that are tried per dial. It is the same as libp2p's.
const MAX_ATTEMPTS: usize = 16;
/// The swarm takes an entry as soon as its dial has ended, and runs no more dials than this.
const MAX_RESOLVED_DIALS: usize = 512;

type FailedAttempt = (Multiaddr, TransportError<io::Error>);

/// Where the latest dials by name have led, which the swarm does not know. Clones share their contents.
#[derive(Clone, Default)]
pub(in crate::node) struct ResolvedDials(Arc<Mutex<VecDeque<ResolvedDial>>>);

struct ResolvedDial {
    peer: PeerId,
    name: Multiaddr,
    address: Multiaddr,
}

impl ResolvedDials {
    /// Returns the resolved address of the connection that has just been established to `peer` at `name`.
    pub(in crate::node) fn take(&self, peer: PeerId, name: &Multiaddr) -> Option<Multiaddr> {
        let mut dials = self.0.lock();
        let index = dials.iter().rposition(|dial| dial.peer == peer && dial.name == *name)?;
        Some(dials.remove(index)?.address)
    }
}

/// Adds support for DNS names to a transport.
pub(super) struct NameTransport {
    inner: SharedTransport<Connection>,
    quic: QuicSupport,
    /// A failed dial discards the resolver, whose cache or settings may date from a network that was not up yet.
    resolver: Arc<Mutex<Option<Resolver>>>,
    resolved: ResolvedDials,
}

impl NameTransport {
    pub(super) fn new(inner: Transport, quic: QuicSupport, resolved: ResolvedDials) -> Self {
        Self { inner: inner.into(), quic, resolver: Arc::default(), resolved }
    }

    fn current_resolver(&self) -> Resolver {
        let mut resolver = self.resolver.lock();
        resolver.take_if(|resolver| resolver.is_outdated());
        resolver.get_or_insert_with(Resolver::new).clone()
    }
}

impl libp2p::Transport for NameTransport {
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
        if !is_dns_name(&address) {
            return self.inner.dial(address, opts);
        }
        if !is_supported(&address, self.quic) {
            return Err(TransportError::MultiaddrNotSupported(address));
        }

        let resolver = Arc::clone(&self.resolver);
        let dial = resolve_and_dial(
            self.current_resolver(),
            self.inner.clone(),
            address,
            opts,
            self.quic,
            self.resolved.clone(),
        );
        Ok(dial.inspect_err(move |_| *resolver.lock() = None).boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut self.get_mut().inner).poll(cx)
    }
}

fn is_supported(address: &Multiaddr, quic: QuicSupport) -> bool {
    Way::from_address(address) == Way::Spoken && !quic.rules_out(address)
}

async fn resolve_and_dial(
    resolver: Resolver,
    mut transport: SharedTransport<Connection>,
    name: Multiaddr,
    opts: DialOpts,
    quic: QuicSupport,
    log: ResolvedDials,
) -> io::Result<Connection> {
    let mut answers = pin!(resolver.resolve(&name).fuse());
    let mut dials = FuturesUnordered::new();
    let mut failed: Vec<FailedAttempt> = Vec::new();
    let mut attempt_count = 0;

    loop {
        let answer = tokio::select! {
            Some(answer) = answers.next() => answer,
            Some(result) = dials.next() => {
                match result {
                    Ok((address, (peer, muxer))) => {
                        push_bounded(&mut log.0.lock(), ResolvedDial { peer, name, address }, MAX_RESOLVED_DIALS);
                        return Ok((peer, muxer));
                    }
                    Err(attempt) => failed.push(attempt),
                }
                continue;
            }
            else => return Err(most_telling_error(failed)),
        };

        let addresses = answer.unwrap_or_else(|failure| {
            failed.push((name.clone(), TransportError::Other(io::Error::other(failure))));
            Vec::new()
        });
        for address in addresses {
            if !is_supported(&address, quic) {
                failed.push((address.clone(), TransportError::MultiaddrNotSupported(address)));
            } else if attempt_count < MAX_ATTEMPTS {
                attempt_count += 1;
                match transport.dial(address.clone(), opts) {
                    Ok(dial) => dials.push(dial.map(|result| match result {
                        Ok(connection) => Ok((address, connection)),
                        Err(error) => Err((address, TransportError::Other(error))),
                    })),
                    Err(error) => failed.push((address, error)),
                }
            }
        }
    }
}

/// Returns the error of the attempt that got furthest.
fn most_telling_error(attempts: Vec<FailedAttempt>) -> io::Error {
    if attempts.is_empty() {
        return io::Error::other(Failure::NoSuchName);
    }

    // The tap classifies only whole dials.
    let error = DialError::Transport(attempts);
    let failure = reason::from_dial_error(&error);
    let DialError::Transport(attempts) = error else { unreachable!("the error was built above") };

    // The original error may have details that its classification lacks.
    let original = attempts.into_iter().find_map(|(_, error)| match error {
        TransportError::Other(error) if reason::from_error_chain(&error) == failure => Some(error),
        _ => None,
    });
    original.unwrap_or_else(|| io::Error::other(failure))
}
