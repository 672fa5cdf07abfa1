//! A cloneable handle to a transport. It lets one transport dial the addresses of a name as they are resolved, and
//! serve all clients of a crawl.

use std::{
    io,
    pin::Pin,
    sync::Arc,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr,
    core::transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
};
use parking_lot::Mutex;

pub(in crate::node) struct SharedTransport<C>(Arc<Mutex<Boxed<C>>>);

impl<C> From<Boxed<C>> for SharedTransport<C> {
    fn from(transport: Boxed<C>) -> Self {
        Self(Arc::new(Mutex::new(transport)))
    }
}

impl<C> Clone for SharedTransport<C> {
    fn clone(&self) -> Self {
        Self(Arc::clone(&self.0))
    }
}

impl<C: 'static> libp2p::Transport for SharedTransport<C> {
    type Output = <Boxed<C> as libp2p::Transport>::Output;
    type Error = io::Error;
    type ListenerUpgrade = <Boxed<C> as libp2p::Transport>::ListenerUpgrade;
    type Dial = <Boxed<C> as libp2p::Transport>::Dial;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.0.lock().listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.0.lock().remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        self.0.lock().dial(address, opts)
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        Pin::new(&mut *self.0.lock()).poll(cx)
    }
}
