//! The transport for connections through a relay (circuit relay v2).

use std::{error::Error, io, sync::Arc};

use libp2p::{
    Transport as _, TransportError,
    core::Endpoint,
    identity::Keypair,
    swarm::{DialError, derive_prelude::Either},
};
use libp2p_relay::{client, outbound::hop::ConnectError};

use super::{BoxedStream, Security, Transport, handshake::Handshaker};

/// The reason why a relay did not open a circuit.
#[derive(Clone, Copy, PartialEq, Eq, Debug, thiserror::Error)]
pub(in crate::node) enum CircuitError {
    #[error("the relay has no reservation for it")]
    NoReservation,
    #[error("the relay could not connect to it")]
    ConnectionFailed,
    #[error("the relay has reached its limit on connections")]
    Busy,
    #[error("the relay denied the request")]
    Denied,
    #[error("the relay does not support circuit relay v2")]
    NotARelay,
    #[error("the relay did not complete the request")]
    Interrupted,
}

impl From<client::transport::Error> for CircuitError {
    fn from(error: client::transport::Error) -> Self {
        let client::transport::Error::Connect(error) = error else { return Self::Interrupted };
        match error {
            ConnectError::NoReservation => Self::NoReservation,
            ConnectError::ConnectionFailed => Self::ConnectionFailed,
            ConnectError::ResourceLimitExceeded => Self::Busy,
            ConnectError::PermissionDenied => Self::Denied,
            ConnectError::Unsupported => Self::NotARelay,
            ConnectError::Io(_) | ConnectError::Protocol(_) => Self::Interrupted,
        }
    }
}

impl CircuitError {
    /// Returns the relay's reason for a failed dial, or `None` if the dial failed after the circuit had opened.
    pub(in crate::node) fn find_in(error: &DialError) -> Option<Self> {
        let DialError::Transport(attempts) = error else { return None };
        let (_, TransportError::Other(error)) = attempts.first()? else { return None };

        // Each boxed transport wraps the error once more.
        let mut error: &(dyn Error + 'static) = error;
        while let Some(wrapper) = error.downcast_ref::<io::Error>() {
            error = wrapper.get_ref()?;
        }
        error.downcast_ref().copied()
    }
}

/// Builds a transport for relay addresses, and the behaviour that opens its circuits.
///
/// The two are joined by a channel, so they may be in different swarms. The behaviour panics if it is polled after the
/// transport has been dropped.
pub(in crate::node) fn build_circuit_transport(
    identity: &Keypair,
    security: &Security,
) -> io::Result<(Transport, client::Behaviour)> {
    let handshaker = Arc::new(Handshaker::new(identity, security.swarm_key.clone(), None)?);
    let (circuits, behaviour) = client::new(identity.public().to_peer_id());
    let transport = circuits
        .map(|stream, _| Box::new(stream) as BoxedStream)
        .map_err(CircuitError::from)
        .boxed()
        .and_then(move |stream, _| async move { handshaker.upgrade(stream, Endpoint::Dialer).await })
        .map_err(Either::into_inner)
        .boxed();
    Ok((transport, behaviour))
}
