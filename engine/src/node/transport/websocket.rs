//! The transport for plain and secure WebSocket.
//!
//! libp2p's transport accepts the connections. It does not dial, because it would let a dialed peer send frames of up
//! to 256 MiB whatever limit is set.

mod client;
mod stream;

use std::{
    io,
    pin::Pin,
    task::{Context, Poll},
};

use futures::{FutureExt as _, future::BoxFuture};
use futures_rustls::rustls::{self, AlertDescription};
use libp2p::{
    Multiaddr, Transport,
    core::transport::{Boxed, DialOpts, ListenerId, TransportError, TransportEvent},
    tcp::tokio::TcpStream,
    websocket::{self, tls},
};
use soketto::handshake;

use super::{BoxedStream, Certificates, HandshakeError, SharedTransport};
use client::Target;

/// The maximum size of a received frame or message in bytes. libp2p implementations send up to 64 KiB.
const MAX_FRAME_SIZE: usize = 1 << 20;

pub(super) struct WebSocketTransport {
    tcp: SharedTransport<TcpStream>,
    listeners: websocket::Config<SharedTransport<TcpStream>>,
    certificates: Certificates,
}

impl WebSocketTransport {
    pub(super) fn new(tcp: Boxed<TcpStream>, certificates: Certificates) -> Self {
        let tcp = SharedTransport::from(tcp);
        let mut listeners = websocket::Config::new(tcp.clone());
        listeners.set_max_data_size(MAX_FRAME_SIZE);
        Self { tcp, listeners, certificates }
    }

    /// Makes the listeners use the current certificate, which may have been replaced.
    fn update_certificate(&mut self) {
        if let Some(config) = self.certificates.server_config() {
            self.listeners.set_tls_config(config);
        }
    }
}

impl Transport for WebSocketTransport {
    type Output = BoxedStream;
    type Error = io::Error;
    type ListenerUpgrade = BoxFuture<'static, io::Result<BoxedStream>>;
    type Dial = BoxFuture<'static, io::Result<BoxedStream>>;

    fn listen_on(&mut self, id: ListenerId, address: Multiaddr) -> Result<(), TransportError<io::Error>> {
        self.update_certificate();
        self.listeners.listen_on(id, address).map_err(|error| error.map(convert_listener_error))
    }

    fn remove_listener(&mut self, id: ListenerId) -> bool {
        self.listeners.remove_listener(id)
    }

    fn dial(&mut self, address: Multiaddr, opts: DialOpts) -> Result<Self::Dial, TransportError<io::Error>> {
        let Some(target) = Target::from_address(&address) else {
            return Err(TransportError::MultiaddrNotSupported(address));
        };

        let tcp_dial = self.tcp.dial(target.tcp_address(), opts)?;
        let certificates = self.certificates.clone();
        Ok(async move { target.connect(tcp_dial.await?, &certificates).await }.boxed())
    }

    fn poll(self: Pin<&mut Self>, cx: &mut Context<'_>) -> Poll<TransportEvent<Self::ListenerUpgrade, io::Error>> {
        let this = self.get_mut();
        this.update_certificate();

        Pin::new(&mut this.listeners).poll(cx).map(|event| {
            event.map_err(convert_listener_error).map_upgrade(|upgrade| {
                let upgrade = upgrade.map(|result| match result {
                    Ok(stream) => Ok(Box::new(stream) as BoxedStream),
                    Err(error) => Err(convert_listener_error(error)),
                });
                upgrade.boxed()
            })
        })
    }
}

/// Converts an error of a listener, or of a connection that it has accepted.
fn convert_listener_error(error: websocket::error::Error<io::Error>) -> io::Error {
    use websocket::error::Error;

    match error {
        Error::Transport(error) => error,
        Error::Tls(tls::Error::Io(error)) => match tls_cause(&error) {
            Some(rustls::Error::PeerIncompatible(_)) => HandshakeError::OldTlsVersion.into(),
            Some(rustls::Error::AlertReceived(
                AlertDescription::BadCertificate
                | AlertDescription::CertificateExpired
                | AlertDescription::CertificateUnknown
                | AlertDescription::UnknownCA,
            )) => HandshakeError::CertificateRejected.into(),
            _ => error,
        },
        Error::Handshake(error) if !matches!(error.downcast_ref(), Some(handshake::Error::Io(_))) => {
            HandshakeError::NotWebSocket.into()
        }
        other => io::Error::other(other),
    }
}

/// Returns the TLS error that `error` wraps, or `None` if the underlying connection failed.
fn tls_cause(error: &io::Error) -> Option<&rustls::Error> {
    error.get_ref()?.downcast_ref()
}
