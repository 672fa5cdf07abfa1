//! The ways in which the two ends of a connection can turn out to be incompatible.

use std::{error::Error, fmt, io};

use libp2p::{TransportError, swarm::DialError};

use crate::dht::Failure;

/// The cause of a failed handshake. Timeouts and closed connections are ordinary I/O errors instead.
///
/// A dial reports the coarser [`Failure`] that is this error's source. The message is for incoming connections, and for
/// a `dial` command whose WebSocket upgrade was refused.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, strum::Display)]
pub(super) enum HandshakeError {
    #[strum(
        to_string = "not a libp2p handshake; the peer may be using a swarm key, but this node has none (--swarm-key)"
    )]
    Unrecognized,
    #[strum(to_string = "the peer does not use a swarm key")]
    PeerHasNoSwarmKey,
    #[strum(to_string = "the peer uses a different swarm key, or is not a libp2p node")]
    SwarmKeyMismatch,
    #[strum(to_string = "the peer supports neither Noise nor TLS")]
    NoCommonSecurity,
    /// This is never reported, because the dial is repeated without a guess.
    WrongGuess,
    #[strum(to_string = "the peer does not support Yamux (it may only support mplex)")]
    NoYamux,
    #[strum(to_string = "the peer rejected this node's certificate")]
    CertificateRejected,
    #[strum(to_string = "the peer does not support TLS 1.3")]
    OldTlsVersion,
    #[strum(to_string = "not a WebSocket request. A proxy must forward the Upgrade and Connection headers")]
    NotWebSocket,
    #[strum(to_string = "no WebSocket upgrade {0}")]
    UpgradeRejected(HttpStatus),
    #[strum(to_string = "no WebSocket upgrade (HTTP/1.0); a proxy must forward the Upgrade header")]
    OldHttpVersion,
}

/// The status of a response that did not switch to WebSocket. It is displayed with its likely cause.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct HttpStatus(pub(super) u16);

impl fmt::Display for HttpStatus {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let cause = match self.0 {
            300..=399 => "redirects are not followed",
            401 | 403 | 407 => "the server denies access; check the access rules of its proxy",
            404 | 410 => "nothing is served at this path; check the host name, and set a path with /http-path/PATH",
            429 => "the server limits requests; try again later",
            502..=504 => "the proxy cannot reach the node behind it; check that the node is listening on /ws",
            500..=599 => "the server failed; check its log",
            _ => "a proxy must forward the Upgrade header",
        };
        write!(f, "(HTTP {}); {cause}", self.0)
    }
}

/// Describes the response of a web server that did not switch to WebSocket, if that is why a dial failed.
///
/// Such a dial counts as [`Failure::NotLibp2p`], which cannot carry the HTTP status.
pub(in crate::node) fn describe_refused_upgrade(error: &DialError) -> Option<String> {
    let DialError::Transport(attempts) = error else { return None };
    attempts.iter().find_map(|(_, error)| {
        let TransportError::Other(error) = error else { return None };
        let cause = HandshakeError::find_in(error)?;
        cause.is_refused_upgrade().then(|| cause.to_string())
    })
}

impl HandshakeError {
    fn is_refused_upgrade(self) -> bool {
        matches!(self, Self::UpgradeRejected(_) | Self::OldHttpVersion)
    }

    pub(super) fn is_wrong_guess(error: &io::Error) -> bool {
        Self::find_in(error) == Some(Self::WrongGuess)
    }

    /// Searches an error and its causes for a handshake error.
    pub(super) fn find_in(mut error: &(dyn Error + 'static)) -> Option<Self> {
        loop {
            if let Some(found) = error.downcast_ref::<Self>() {
                return Some(*found);
            }
            // `io::Error::source` would skip the wrapped error.
            error = match error.downcast_ref::<io::Error>() {
                Some(wrapper) => wrapper.get_ref()?,
                None => error.source()?,
            };
        }
    }
}

impl Error for HandshakeError {
    fn source(&self) -> Option<&(dyn Error + 'static)> {
        match self {
            Self::Unrecognized
            | Self::PeerHasNoSwarmKey
            | Self::SwarmKeyMismatch
            | Self::UpgradeRejected(_)
            | Self::OldHttpVersion => Some(&Failure::NotLibp2p),
            Self::NoCommonSecurity | Self::WrongGuess | Self::NoYamux => Some(&Failure::NoNoise),
            // These occur only in incoming connections.
            Self::CertificateRejected | Self::OldTlsVersion | Self::NotWebSocket => None,
        }
    }
}

impl From<HandshakeError> for io::Error {
    fn from(error: HandshakeError) -> Self {
        Self::other(error)
    }
}
