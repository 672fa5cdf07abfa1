//! The handshake of a query's dial, which saves two round trips by guessing that the peer has Noise and Yamux.
//!
//! It starts each of them without waiting for the peer's consent, and proposes the DHT's protocol together with Yamux.
//! The connection counts as established only once the peer has confirmed both. If it refuses one, the dial is repeated
//! without a guess, so every failure has the reason that it has for `dial`.

use std::{collections::HashSet, io, sync::Arc, task::Poll};

use futures::{future::poll_fn, io::BufWriter};
use hashlink::LinkedHashSet;
use kadscope_tap::reason;
use libp2p::{
    PeerId,
    core::{
        Endpoint,
        muxing::{StreamMuxerBox, StreamMuxerExt as _},
        upgrade::OutboundConnectionUpgrade as _,
    },
    yamux,
};
use multistream_select::{Version, dialer_select_proto};
use parking_lot::Mutex;

use super::{Handshaker, Layer};
use crate::{
    dht::Failure,
    node::transport::{
        BoxedStream, Connection, HandshakeError, checked_stream::CheckedStream, negotiation::Received, pipelining,
    },
};

/// This is several times the size of a routing table on the public IPFS network.
const MAX_REFUSING_PEERS: usize = 1_024;
/// Room for the proposal of Noise and its first message.
const FIRST_WRITE_SIZE: usize = 128;

/// Tells the transport which dials may guess, because the swarm has no way to pass that on. Clones share their contents.
#[derive(Clone)]
pub(in crate::node) struct Guesses {
    protocol: Arc<str>,
    peers: Arc<Mutex<Peers>>,
}

#[derive(Default)]
struct Peers {
    /// The peers that a query is dialing.
    dialing: HashSet<PeerId>,
    /// The peers for which a guess was wrong, oldest first.
    refusing: LinkedHashSet<PeerId>,
}

impl Guesses {
    pub(in crate::node) fn new(protocol: &str) -> Self {
        Self { protocol: protocol.into(), peers: Arc::default() }
    }

    pub(in crate::node) fn on_dial_started(&self, peer: PeerId) {
        self.peers.lock().dialing.insert(peer);
    }

    pub(in crate::node) fn on_dial_ended(&self, peer: &PeerId) {
        self.peers.lock().dialing.remove(peer);
    }

    pub(super) fn may_guess(&self, peer: &PeerId) -> bool {
        let peers = self.peers.lock();
        peers.dialing.contains(peer) && !peers.refusing.contains(peer)
    }

    fn on_wrong_guess(&self, peer: PeerId) {
        let refusing = &mut self.peers.lock().refusing;
        refusing.insert(peer);
        if refusing.len() > MAX_REFUSING_PEERS {
            refusing.pop_front();
        }
    }
}

impl Handshaker {
    /// Fails with [`HandshakeError::WrongGuess`] if the dial must be repeated.
    pub(super) async fn guess(
        &self,
        stream: BoxedStream,
        guesses: &Guesses,
        expected: PeerId,
    ) -> io::Result<Connection> {
        let result = self.guess_layers(stream, &guesses.protocol).await;
        if result.as_ref().is_err_and(HandshakeError::is_wrong_guess) {
            guesses.on_wrong_guess(expected);
        }
        result
    }

    async fn guess_layers(&self, stream: BoxedStream, protocol: &str) -> io::Result<Connection> {
        // A second write could fail before the answer of a server that is not libp2p has been read.
        let stream: BoxedStream = Box::new(BufWriter::with_capacity(FIRST_WRITE_SIZE, stream));
        let (stream, noise) = Proposal::send(stream, Layer::Noise).await?;
        let secured = self.secure_with_noise(stream, Endpoint::Dialer).await;
        let (peer, stream) = secured.map_err(|error| noise.explain(error))?;

        let (stream, yamux) = Proposal::send(stream, Layer::Yamux).await?;
        let muxer = yamux::Config::default().upgrade_outbound(stream, Layer::Yamux.as_ref()).await?;
        let mut muxer = pipelining::open_early_stream(StreamMuxerBox::new(muxer), protocol).await?;
        yamux.await_confirmation(&mut muxer).await?;
        Ok((peer, muxer))
    }
}

/// A layer that is in use although the peer may not have answered its proposal.
struct Proposal {
    layer: Layer,
    answer: Arc<Mutex<Received>>,
}

impl Proposal {
    /// Returns a stream that sends the proposal with its first bytes.
    async fn send(stream: BoxedStream, layer: Layer) -> io::Result<(BoxedStream, Self)> {
        let answer: Arc<Mutex<Received>> = Arc::default();
        let received = Arc::clone(&answer);
        let stream = CheckedStream::new(stream, move |bytes: &[u8]| received.lock().push_checked(bytes));
        let (_, stream) = dialer_select_proto(stream, [layer], Version::V1Lazy).await?;
        Ok((Box::new(stream), Self { layer, answer }))
    }

    fn is_confirmed(&self) -> bool {
        self.answer.lock().confirms(self.layer.as_ref())
    }

    /// Lets the multiplexer send and receive until the peer has confirmed it. A later error is the swarm's to report.
    async fn await_confirmation(&self, muxer: &mut StreamMuxerBox) -> io::Result<()> {
        poll_fn(|cx| match muxer.poll_unpin(cx) {
            _ if self.is_confirmed() => Poll::Ready(Ok(())),
            Poll::Ready(Err(error)) => Poll::Ready(Err(self.explain(error))),
            // Yamux has no events.
            Poll::Ready(Ok(_)) | Poll::Pending => Poll::Pending,
        })
        .await
    }

    /// Turns an error of the layer into the one that its negotiation would have had.
    fn explain(&self, error: io::Error) -> io::Error {
        let failure = reason::from_error_chain(&error);
        if self.is_confirmed() || matches!(failure, Failure::TimedOut | Failure::Unreachable) {
            return error;
        }
        let answer = self.answer.lock();
        // A peer that cannot read what follows its refusal resets the connection, and Windows then discards the refusal.
        let may_have_refused = answer.has_header() || (cfg!(windows) && failure == Failure::Reset);
        if answer.differs_from_header() {
            HandshakeError::Unrecognized.into()
        } else if may_have_refused {
            HandshakeError::WrongGuess.into()
        } else {
            io::ErrorKind::UnexpectedEof.into()
        }
    }
}
