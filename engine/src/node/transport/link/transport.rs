//! A transport that wraps each stream in a [`Link`], and delays dials by the round-trip time of the path.

use std::{
    future::pending,
    pin::Pin,
    sync::{Arc, Weak},
    task::{Context, Poll, ready},
};

use futures::{FutureExt as _, TryFutureExt as _, future::BoxFuture};
use libp2p::{
    Transport,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    multiaddr::Protocol,
};
use parking_lot::Mutex;

use super::{
    Multiaddr, PathEnd,
    path::Path,
    pipe::{ByteStream, Link},
};

/// A memory port that no node listens on. Dials to hidden addresses are redirected to it.
const UNUSED_PORT: u64 = u64::MAX;

/// A transport over the paths of a demo network.
pub(in crate::node) struct LinkTransport<T: Transport + Send + 'static> {
    /// Pending dials hold a weak reference to this.
    inner: Arc<Mutex<Inner<T>>>,
    end: PathEnd,
}

struct Inner<T: Transport> {
    transport: T,
    listeners: Vec<ListenerId>,
}

impl<T: Transport + Send + 'static> LinkTransport<T> {
    pub(in crate::node) fn new(transport: T, end: PathEnd) -> Self {
        Self { inner: Arc::new(Mutex::new(Inner { transport, listeners: Vec::new() })), end }
    }
}

/// Keeps the listeners of a muted node open, with nothing accepting their connections.
impl<T: Transport + Send + 'static> Drop for LinkTransport<T> {
    fn drop(&mut self) {
        self.end.retain_if_muted(Arc::clone(&self.inner));
    }
}

/// Frees the ports, which a dropped memory transport would otherwise occupy forever.
impl<T: Transport> Drop for Inner<T> {
    fn drop(&mut self) {
        for id in std::mem::take(&mut self.listeners) {
            self.transport.remove_listener(id);
        }
    }
}

impl<T> Transport for LinkTransport<T>
where
    T: Transport<Output: ByteStream, Error: Send, Dial: Send, ListenerUpgrade: Send> + Send + Unpin + 'static,
{
    type Output = Link<T::Output>;
    type Error = T::Error;
    type ListenerUpgrade = BoxFuture<'static, Result<Self::Output, Self::Error>>;
    type Dial = Self::ListenerUpgrade;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<Self::Error>> {
        let mut inner = self.inner.lock();
        inner.transport.listen_on(id, address)?;
        inner.listeners.push(id);
        Ok(())
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        let mut inner = self.inner.lock();
        inner.listeners.retain(|listener| *listener != id);
        inner.transport.remove_listener(id)
    }

    fn dial(&mut self, mut address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<Self::Error>> {
        if self.end.paths.is_hidden(&address) {
            address = Protocol::Memory(UNUSED_PORT).into();
        }

        if !self.end.paths.may_sleep(&address) {
            let dial = self.inner.lock().transport.dial(address.clone(), opts);
            let path = Path::outbound(&self.end, &address);
            match dial {
                // Another transport may support the address, so report this right away.
                Err(error @ TransportError::MultiaddrNotSupported(_)) => return Err(error),
                dial if path.is_instant() => return Ok(dial?.map_ok(|stream| Link::new(stream, path)).boxed()),
                // Any result, even an error, has to come from the far end of the path, so the dial is repeated there.
                _ => {}
            }
        }

        Ok(delayed_dial(Arc::downgrade(&self.inner), self.end.clone(), address, opts).boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        let event = ready!(Pin::new(&mut self.inner.lock().transport).poll(cx));
        if let TransportEvent::NewAddress { listen_addr, .. } = &event {
            self.end.add_listen_address(listen_addr);
        }

        Poll::Ready(event.map_upgrade(|upgrade| {
            let path = Path::inbound(&self.end);
            upgrade.map_ok(|stream| Link::new(stream, path)).boxed()
        }))
    }
}

/// Simulates the round trip of a dial. The request travels to `address`, the node there is started if it is asleep, the
/// inner transport dials, and the result travels back.
async fn delayed_dial<T>(
    inner: Weak<Mutex<Inner<T>>>,
    end: PathEnd,
    address: Multiaddr,
    opts: DialOpts,
) -> Result<Link<T::Output>, T::Error>
where
    T: Transport<Output: ByteStream>,
{
    end.wait_for_dial_arrival(&address).await;
    let guard = end.begin_dial(&address).await;

    let dial = inner.upgrade().map(|inner| inner.lock().transport.dial(address.clone(), opts));
    let path = Path::outbound(&end, &address);
    let result = match dial {
        Some(Ok(dial)) => dial.await.map(|stream| Link::new(stream, path)),
        Some(Err(TransportError::Other(error))) => Err(error),
        // The address was supported earlier, so this node has shut down and nothing is waiting for the result.
        Some(Err(TransportError::MultiaddrNotSupported(_))) | None => pending().await,
    };
    drop(guard);

    end.wait_for_dial_reply(&address).await;
    result
}
