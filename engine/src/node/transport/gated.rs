//! Lets only those connections through that a node's [`Gate`] admits.

use std::{
    io,
    net::IpAddr,
    pin::Pin,
    task::{Context, Poll, ready},
};

use futures::{FutureExt as _, future::BoxFuture};
use libp2p::{
    Multiaddr, PeerId,
    core::transport::{DialOpts, ListenerId, TransportError, TransportEvent},
    identity::PublicKey,
};

use super::{Connection, Transport, canonical_ip, refusal::Refusal};
use crate::{
    dht::{Failure, peer_id_from_address},
    node::{
        home::{Gate, Ruling},
        host::interfaces,
    },
};

type Connecting = BoxFuture<'static, io::Result<Connection>>;

pub(super) struct GatedTransport {
    inner: Transport,
    gate: Gate,
    public_key: PublicKey,
}

impl GatedTransport {
    pub(super) fn new(inner: Transport, gate: Gate, public_key: PublicKey) -> Self {
        Self { inner, gate, public_key }
    }
}

impl libp2p::Transport for GatedTransport {
    type Output = Connection;
    type Error = io::Error;
    type ListenerUpgrade = Connecting;
    type Dial = Connecting;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.inner.listen_on(id, address)
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.inner.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Connecting, TransportError<io::Error>> {
        let ip = canonical_ip(&address);
        let peer = peer_id_from_address(&address);
        // Nothing is sent until this future is polled.
        let connecting = self.inner.dial(address, opts)?;
        let gate = self.gate.clone();
        Ok(match (ip, peer) {
            (Some(ip), Some(peer)) => dial_peer(gate, peer, ip, connecting).boxed(),
            // Only the user's addresses can lack a peer ID.
            (Some(ip), None) => dial_for_user(gate, ip, connecting).boxed(),
            (None, _) => connecting,
        })
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Connecting, io::Error>> {
        let this = self.get_mut();
        let event = ready!(Pin::new(&mut this.inner).poll(cx));
        if let TransportEvent::Incoming { send_back_addr, .. } = &event
            && let Some(ip) = canonical_ip(send_back_addr)
        {
            let gate = this.gate.clone();
            let public_key = this.public_key.clone();
            return Poll::Ready(event.map_upgrade(|connecting| accept(gate, public_key, ip, connecting).boxed()));
        }
        Poll::Ready(event)
    }
}

async fn dial_peer(gate: Gate, peer: PeerId, ip: IpAddr, connecting: Connecting) -> io::Result<Connection> {
    match gate.admit(peer, ip).await {
        Ruling::Admitted => connecting.await,
        Ruling::Wait | Ruling::Away => Err(io::Error::other(Failure::Away)),
        Ruling::LinkDown => Err(io::Error::other(Failure::Unreachable)),
        Ruling::Outside => Err(outside_error(ip)),
    }
}

async fn dial_for_user(gate: Gate, ip: IpAddr, connecting: Connecting) -> io::Result<Connection> {
    if gate.is_outside(ip).await {
        return Err(outside_error(ip));
    }
    let (peer, muxer) = connecting.await?;
    gate.lock().invite(peer);
    // This brings the links up to date, by which the peer may add a home.
    match gate.admit_connected(peer, ip).await {
        Ruling::LinkDown | Ruling::Outside => Err(outside_error(ip)),
        Ruling::Admitted | Ruling::Wait | Ruling::Away => Ok((peer, muxer)),
    }
}

/// While this machine is offline, every address is outside its links, but no option would help.
fn outside_error(ip: IpAddr) -> io::Error {
    io::Error::other(if interfaces::has_route_to(ip) { Failure::NotLocal } else { Failure::Unreachable })
}

/// Completes the handshake even with an outsider, because that is the only way to tell it why it is refused.
async fn accept(gate: Gate, public_key: PublicKey, ip: IpAddr, connecting: Connecting) -> io::Result<Connection> {
    let (peer, muxer) = connecting.await?;
    let (refusal, failure) = match gate.admit_connected(peer, ip).await {
        Ruling::Admitted => return Ok((peer, muxer)),
        Ruling::Wait | Ruling::Away => (Refusal::Away, Failure::Away),
        Ruling::LinkDown | Ruling::Outside => {
            gate.lock().on_outsider_refused(ip);
            (Refusal::LocalOnly, Failure::NotLocal)
        }
    };
    refusal.send(muxer, &public_key).await;
    Err(io::Error::other(failure))
}
