//! The dialer's side of the TLS and WebSocket handshakes.

use std::io;

use futures_rustls::{
    pki_types::ServerName,
    rustls::{self, AlertDescription, CertificateError},
};
use libp2p::{Multiaddr, multiaddr::Protocol, tcp::tokio::TcpStream};
use soketto::{
    Mode, connection,
    handshake::{self, ServerResponse},
};

use super::{MAX_FRAME_SIZE, stream::WebSocketStream, tls_cause};
use crate::{
    dht::{Failure, strip_peer_id},
    node::transport::{
        BoxedStream, Certificates, HandshakeError, checked_stream::CheckedStream, handshake_error::HttpStatus,
        ip_address,
    },
};

/// The limit on the HTTP response to the upgrade request, in bytes. soketto would buffer a header of any length.
const MAX_RESPONSE_SIZE: usize = 64 * 1024;

/// The parts of a WebSocket address.
pub(super) struct Target {
    tcp_address: Multiaddr,
    /// The value of the `Host` header.
    authority: String,
    path: String,
    /// The name that the server's certificate must have, or `None` for plain WebSocket.
    tls_name: Option<ServerName<'static>>,
}

impl Target {
    /// Returns `None` if `address` is not a valid WebSocket address with an IP address.
    pub(super) fn from_address(address: &Multiaddr) -> Option<Self> {
        let address = strip_peer_id(address.clone());
        let parts: Vec<_> = address.iter().collect();
        let [_, Protocol::Tcp(port), layers @ ..] = parts.as_slice() else { return None };

        let ip = ip_address(&address)?.to_string();
        let (name, path) = match layers {
            [Protocol::Ws(path) | Protocol::Wss(path)] | [Protocol::Tls, Protocol::Ws(path)] => (ip, path),
            [Protocol::Sni(name), Protocol::Ws(path)] | [Protocol::Tls, Protocol::Sni(name), Protocol::Ws(path)] => {
                (name.to_string(), path)
            }
            _ => return None,
        };

        // Other peers supply addresses, and must not be able to add lines to the request.
        let server_name = ServerName::try_from(name.clone()).ok()?;
        if !path.bytes().all(|byte| byte.is_ascii_graphic()) {
            return None;
        }

        let is_plain = matches!(layers, [Protocol::Ws(_)] | [Protocol::Sni(_), Protocol::Ws(_)]);
        let is_ipv6 = name.contains(':');
        Some(Self {
            tcp_address: address.iter().take(2).collect(),
            authority: if is_ipv6 { format!("[{name}]:{port}") } else { format!("{name}:{port}") },
            path: path.to_string(),
            tls_name: if is_plain { None } else { Some(server_name) },
        })
    }

    pub(super) fn tcp_address(&self) -> Multiaddr {
        self.tcp_address.clone()
    }

    /// Performs the handshakes on a connection to [`Self::tcp_address`].
    pub(super) async fn connect(self, tcp: TcpStream, certificates: &Certificates) -> io::Result<BoxedStream> {
        let mut stream: BoxedStream = Box::new(tcp);
        if let Some(name) = self.tls_name {
            stream = Box::new(certificates.connector().connect(name, stream).await.map_err(convert_tls_error)?);
        }

        let mut response_size = 0;
        let limited = CheckedStream::new(&mut stream, move |bytes: &[u8]| {
            response_size += bytes.len();
            if response_size > MAX_RESPONSE_SIZE { Err(io::Error::other(Failure::NotLibp2p)) } else { Ok(()) }
        });
        let mut client = handshake::Client::new(limited, &self.authority, &self.path);
        check_response(client.handshake().await)?;
        let first_frames = client.take_buffer();
        drop(client);

        let mut builder = connection::Builder::new(stream, Mode::Client);
        builder.set_buffer(first_frames);
        builder.set_max_frame_size(MAX_FRAME_SIZE);
        builder.set_max_message_size(MAX_FRAME_SIZE);
        Ok(Box::new(WebSocketStream::new(builder)))
    }
}

/// Returns an error unless the server has switched to WebSocket.
fn check_response(response: Result<ServerResponse, handshake::Error>) -> io::Result<()> {
    let cause = match response {
        Ok(ServerResponse::Accepted { .. }) => return Ok(()),
        Ok(ServerResponse::Rejected { status_code } | ServerResponse::Redirect { status_code, .. }) => {
            HandshakeError::UpgradeRejected(HttpStatus(status_code))
        }
        Err(handshake::Error::UnsupportedHttpVersion) => HandshakeError::OldHttpVersion,
        Err(handshake::Error::Io(error)) => return Err(error),
        Err(_) => return Err(io::Error::other(Failure::NotLibp2p)),
    };
    Err(cause.into())
}

/// Describes why a TLS handshake failed. The messages of rustls are so long that the cause would be truncated.
fn convert_tls_error(error: io::Error) -> io::Error {
    let reason = match tls_cause(&error) {
        None => return error,
        Some(rustls::Error::InvalidCertificate(cause)) => describe_certificate_error(cause).to_owned(),
        // Older servers respond with a general alert, because they know none of the cipher suites of TLS 1.3.
        Some(
            rustls::Error::PeerIncompatible(_)
            | rustls::Error::AlertReceived(AlertDescription::ProtocolVersion | AlertDescription::HandshakeFailure),
        ) => "TLS 1.3 is required; the server may only offer TLS 1.2".to_owned(),
        Some(cause) => cause.to_string(),
    };
    io::Error::other(Failure::Other(format!("the TLS handshake failed: {reason}")))
}

fn describe_certificate_error(error: &CertificateError) -> &'static str {
    match error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "unknown certificate; trust it with --certificate"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "the certificate is not for this name or IP address"
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "the certificate has expired",
        CertificateError::NotValidYet | CertificateError::NotValidYetContext { .. } => {
            "the certificate is not valid yet; check the clock"
        }
        _ => "not a valid server certificate, e.g. it has CA:TRUE",
    }
}
