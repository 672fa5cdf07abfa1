//! A transport whose streams are links: dials take the path's time, and accepted streams get a queue.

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
    pipe::{Link, Stream},
};

/// A memory port at which no node listens.
const NOBODY: u64 = u64::MAX;

/// A transport over the paths of a demo network.
pub(in crate::node) struct Linked<T: Transport + Send + 'static> {
    /// Shared with pending dials.
    inner: Arc<Mutex<Inner<T>>>,
    end: PathEnd,
}

struct Inner<T: Transport> {
    transport: T,
    listeners: Vec<ListenerId>,
}

impl<T: Transport + Send + 'static> Linked<T> {
    pub(in crate::node) fn new(transport: T, end: PathEnd) -> Self {
        Self { inner: Arc::new(Mutex::new(Inner { transport, listeners: Vec::new() })), end }
    }
}

/// Keeps the listeners of a muted node open; nothing accepts their connections.
impl<T: Transport + Send + 'static> Drop for Linked<T> {
    fn drop(&mut self) {
        self.end.keep(Arc::clone(&self.inner));
    }
}

/// Frees the ports: a dropped memory transport would keep them for good.
impl<T: Transport> Drop for Inner<T> {
    fn drop(&mut self) {
        for id in std::mem::take(&mut self.listeners) {
            self.transport.remove_listener(id);
        }
    }
}

impl<T> Transport for Linked<T>
where
    T: Transport<Output: Stream, Error: Send, Dial: Send, ListenerUpgrade: Send> + Send + Unpin + 'static,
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
            address = Protocol::Memory(NOBODY).into();
        }
        if self.end.paths.may_sleep(&address) {
            return Ok(far(Arc::downgrade(&self.inner), self.end.clone(), address, opts).boxed());
        }
        let dial = self.inner.lock().transport.dial(address.clone(), opts);
        let path = Path::to(&self.end, &address);
        match dial {
            // another transport may support it
            Err(TransportError::MultiaddrNotSupported(address)) => Err(TransportError::MultiaddrNotSupported(address)),
            dial if path.is_straight() => Ok(dial?.map_ok(|stream| Link::new(stream, path)).boxed()),
            // the result, even an error, comes from the other end of the path: the dial is repeated from there
            _ => Ok(far(Arc::downgrade(&self.inner), self.end.clone(), address, opts).boxed()),
        }
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, Self::Error>> {
        let event = ready!(Pin::new(&mut self.inner.lock().transport).poll(cx));
        if let TransportEvent::NewAddress { listen_addr, .. } = &event {
            self.end.listens_at(listen_addr);
        }
        Poll::Ready(event.map_upgrade(|upgrade| {
            let path = Path::new(self.end.clone(), None);
            upgrade.map_ok(|stream| Link::new(stream, path)).boxed()
        }))
    }
}

/// Dials over a path that takes time: the request travels, the other node is started if it sleeps, the inner transport
/// dials, and its result travels back.
async fn far<T>(
    inner: Weak<Mutex<Inner<T>>>,
    end: PathEnd,
    address: Multiaddr,
    opts: DialOpts,
) -> Result<Link<T::Output>, T::Error>
where
    T: Transport<Output: Stream>,
{
    end.reach(&address).await;
    let arrival = end.rouse(&address).await;
    let dial = inner.upgrade().map(|inner| inner.lock().transport.dial(address.clone(), opts));
    let path = Path::to(&end, &address);
    let answer = match dial {
        Some(Ok(dial)) => dial.await.map(|stream| Link::new(stream, path)),
        Some(Err(TransportError::Other(error))) => Err(error),
        // the address was supported before; if the node has ended, nothing waits for this
        Some(Err(TransportError::MultiaddrNotSupported(_))) | None => pending().await,
    };
    drop(arrival);
    end.return_from(&address).await;
    answer
}
