//! The errors with which a node ends.

use std::io;

use crate::{dht::Multiaddr, format::describe_io_error};

/// The reason why a node could not start, or could not stop without a loss.
#[derive(Debug, thiserror::Error)]
pub enum Error {
    #[error("cannot listen on {address}: {reason}")]
    Listen { address: Multiaddr, reason: ListenFailure },
    #[error("the node cannot start: {}", describe_io_error(.0))]
    Start(#[from] io::Error),
    #[error("the data directory cannot be written, so the latest changes to the records of peers are lost")]
    Unsaved,
}

/// The reason why a node cannot listen on an address.
#[derive(Debug, thiserror::Error)]
pub enum ListenFailure {
    #[error("the port is in use by another program; choose a different port, or use 0 for any free port")]
    PortInUse,
    #[error(
        "this machine does not have that IP address. Use --listen {any} to listen on all of its addresses, and \
         --external to announce one that is forwarded to it"
    )]
    MissingAddress { any: Multiaddr },
    #[error(
        "expected an IP address with TCP, QUIC or WebSocket, such as /ip4/0.0.0.0/tcp/4001, \
         /ip4/0.0.0.0/udp/4001/quic-v1 or /ip4/0.0.0.0/tcp/4002/ws; /wss requires --certificate with a private key"
    )]
    UnsupportedAddress,
    /// Any other error, with the message from the operating system.
    #[error("{0}")]
    Other(String),
}
