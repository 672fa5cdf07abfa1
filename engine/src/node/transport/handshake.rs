//! Turns a TCP or WebSocket stream into a libp2p connection: the swarm key if there is one, Noise or TLS, and Yamux.
//!
//! libp2p's upgrade builder is not used here, because it can offer only one security protocol, and reports the same
//! error for a rejected protocol as for a closed connection.

mod guess;

pub(in crate::node) use guess::Guesses;

use std::{io, time::Duration};

use libp2p::{
    PeerId,
    core::{
        Endpoint,
        muxing::StreamMuxerBox,
        upgrade::{InboundConnectionUpgrade as _, OutboundConnectionUpgrade as _},
    },
    identity::Keypair,
    noise,
    pnet::PnetError,
    tls, yamux,
};
use multistream_select::{NegotiationError, ProtocolError, Version, dialer_select_proto, listener_select_proto};
use tokio::time::{Instant, timeout_at};

use super::{BoxedStream, Connection, HandshakeError, SwarmKey, checked_stream::CheckedStream, negotiation::Received};
use crate::dht::Failure;

/// How long a peer in a private network may take to show that it has the same key. A peer with another key, or with
/// none, may wait forever for the rest of what it takes for a message. This must be less than the timeout of the whole
/// handshake, whose error does not mention the key.
const SWARM_KEY_TIMEOUT: Duration = Duration::from_secs(9);

/// A protocol that is negotiated during the handshake.
#[derive(Clone, Copy, PartialEq, Eq, strum::AsRefStr)]
enum Layer {
    #[strum(serialize = "/noise")]
    Noise,
    #[strum(serialize = "/tls/1.0.0")]
    Tls,
    #[strum(serialize = "/yamux/1.0.0")]
    Yamux,
}

/// The security protocols, in order of preference.
const SECURITY_LAYERS: &[Layer] = &[Layer::Noise, Layer::Tls];

/// The keys with which a node performs handshakes.
pub(super) struct Handshaker {
    noise: noise::Config,
    tls: tls::Config,
    swarm_key: Option<SwarmKey>,
    guesses: Option<Guesses>,
}

impl Handshaker {
    pub(super) fn new(identity: &Keypair, swarm_key: Option<SwarmKey>, guesses: Option<Guesses>) -> io::Result<Self> {
        Ok(Self {
            noise: noise::Config::new(identity).map_err(io::Error::other)?,
            tls: tls::Config::new(identity).map_err(io::Error::other)?,
            // Only the ordinary handshake can tell that the keys differ.
            guesses: if swarm_key.is_some() { None } else { guesses },
            swarm_key,
        })
    }

    /// Performs the handshake of a dial that expects this peer.
    pub(super) async fn upgrade_dial(&self, stream: BoxedStream, expected: PeerId) -> io::Result<Connection> {
        match self.guesses.as_ref().filter(|guesses| guesses.may_guess(&expected)) {
            Some(guesses) => self.guess(stream, guesses, expected).await,
            None => self.upgrade(stream, Endpoint::Dialer).await,
        }
    }

    pub(super) async fn upgrade(&self, mut stream: BoxedStream, role: Endpoint) -> io::Result<Connection> {
        let security = if let Some(key) = &self.swarm_key {
            let deadline = Instant::now() + SWARM_KEY_TIMEOUT;
            stream = exchange_nonces(stream, key, deadline).await?;
            select_private_security(&mut stream, role, deadline).await?
        } else {
            negotiate(&mut stream, role, SECURITY_LAYERS, &mut Received::default()).await?
        };

        let (peer, mut stream) = match security.ok_or(HandshakeError::NoCommonSecurity)? {
            Layer::Noise => self.secure_with_noise(stream, role).await?,
            _ => self.secure_with_tls(stream, role).await?,
        };

        let muxer = negotiate(&mut stream, role, &[Layer::Yamux], &mut Received::default()).await?;
        muxer.ok_or(HandshakeError::NoYamux)?;
        let muxer = match role {
            Endpoint::Dialer => yamux::Config::default().upgrade_outbound(stream, Layer::Yamux.as_ref()).await?,
            Endpoint::Listener => yamux::Config::default().upgrade_inbound(stream, Layer::Yamux.as_ref()).await?,
        };
        Ok((peer, StreamMuxerBox::new(muxer)))
    }

    async fn secure_with_noise(&self, stream: BoxedStream, role: Endpoint) -> io::Result<(PeerId, BoxedStream)> {
        let handshake = match role {
            Endpoint::Dialer => self.noise.clone().upgrade_outbound(stream, Layer::Noise.as_ref()),
            Endpoint::Listener => self.noise.clone().upgrade_inbound(stream, Layer::Noise.as_ref()),
        };
        let (peer, stream) = handshake.await.map_err(io::Error::other)?;
        Ok((peer, Box::new(stream)))
    }

    async fn secure_with_tls(&self, stream: BoxedStream, role: Endpoint) -> io::Result<(PeerId, BoxedStream)> {
        let handshake = match role {
            Endpoint::Dialer => self.tls.clone().upgrade_outbound(stream, Layer::Tls.as_ref()),
            Endpoint::Listener => self.tls.clone().upgrade_inbound(stream, Layer::Tls.as_ref()),
        };
        match handshake.await {
            Ok((peer, stream)) => Ok((peer, Box::new(stream))),
            // These variants do not expose their cause as a source.
            Err(tls::UpgradeError::ClientUpgrade(error) | tls::UpgradeError::ServerUpgrade(error)) => Err(error),
            Err(error) => Err(io::Error::other(error)),
        }
    }
}

/// Starts encrypting a stream with the swarm key. This succeeds even if the peer has a different key.
async fn exchange_nonces(stream: BoxedStream, key: &SwarmKey, deadline: Instant) -> io::Result<BoxedStream> {
    let mut received = Received::default();
    let stream = CheckedStream::new(stream, move |bytes: &[u8]| {
        received.push(bytes);
        if received.has_header() { Err(HandshakeError::PeerHasNoSwarmKey.into()) } else { Ok(()) }
    });

    match timeout_at(deadline, key.pnet_config().handshake(stream)).await {
        Ok(Ok(stream)) => Ok(Box::new(stream)),
        Ok(Err(PnetError::HandshakeError(error) | PnetError::IoError(error))) => Err(error),
        Err(_elapsed) => {
            let message = "no response to the handshake; the peer may not use a swarm key";
            Err(io::Error::other(Failure::Other(message.to_owned())))
        }
    }
}

/// Negotiates the security protocol in a private network, where this is the first step that depends on the key.
async fn select_private_security(
    stream: &mut BoxedStream,
    role: Endpoint,
    deadline: Instant,
) -> io::Result<Option<Layer>> {
    let mut received = Received::default();
    let result = timeout_at(deadline, negotiate(stream, role, SECURITY_LAYERS, &mut received)).await;

    // A listener that cannot decrypt this node's header may close the connection or wait, instead of sending its own.
    // The same behavior from a dialer means nothing, because dialers abandon attempts once another address responds.
    let was_ignored = role == Endpoint::Dialer && !received.has_header();
    if received.differs_from_header() || was_ignored {
        return Err(HandshakeError::SwarmKeyMismatch.into());
    }
    result?
}

/// Agrees on one of `layers` with the peer. Returns `None` if the peer supports none of them.
async fn negotiate(
    stream: &mut BoxedStream,
    role: Endpoint,
    layers: &[Layer],
    received: &mut Received,
) -> io::Result<Option<Layer>> {
    let stream = CheckedStream::new(stream, |bytes: &[u8]| received.push_checked(bytes));

    // The negotiation never reads past its last message, so the caller can go on with the underlying stream.
    let offered = layers.to_vec();
    let result = match role {
        Endpoint::Dialer => dialer_select_proto(stream, offered, Version::V1).await.map(|(layer, _)| layer),
        Endpoint::Listener => listener_select_proto(stream, offered).await.map(|(layer, _)| layer),
    };

    let error = match result {
        Ok(layer) => return Ok(Some(layer)),
        Err(NegotiationError::Failed) => io::ErrorKind::UnexpectedEof.into(),
        Err(NegotiationError::ProtocolError(ProtocolError::IoError(error))) => error,
        Err(NegotiationError::ProtocolError(_)) => HandshakeError::Unrecognized.into(),
    };

    // After a rejection, most peers close the connection, but js-libp2p resets it.
    let has_hung_up = matches!(error.kind(), io::ErrorKind::UnexpectedEof | io::ErrorKind::ConnectionReset);
    if has_hung_up && received.has_message_without(layers) { Ok(None) } else { Err(error) }
}
