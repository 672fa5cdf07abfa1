//! The transports: TCP and WebSocket with Noise and Yamux, QUIC, and the memory transport of demo networks.

mod dialing;
pub mod link;
mod reloading_dns;
mod shared;

use std::{
    io,
    net::{IpAddr, SocketAddr},
    time::Duration,
};

use libp2p::{
    Multiaddr, PeerId, Transport as _,
    core::{
        ConnectedPoint,
        muxing::StreamMuxerBox,
        transport::{Boxed, MemoryTransport, OrTransport, timeout::TransportTimeout, upgrade},
    },
    identity::Keypair,
    multiaddr::Protocol,
    noise, quic,
    swarm::derive_prelude::Either,
    tcp,
    websocket::{self, tls},
    yamux,
};
use socket2::{Domain, Socket, Type};

use dialing::DialPolicy;
use link::{LinkTransport, PathEnd};
use reloading_dns::ReloadingDns;
pub(super) use shared::SharedTransport;

/// The timeout for inbound and outbound handshakes. Without it, silent strangers could use up all connections, and a
/// dial to an address that drops packets would take as long as the OS allows.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long sent data may remain unacknowledged, which is as long as kad waits for a response.
#[cfg(any(target_os = "linux", target_os = "android"))]
const TCP_USER_TIMEOUT: Duration = Duration::from_secs(10);

/// The maximum size of an inbound WebSocket frame in bytes. libp2p implementations send up to 64 KiB.
const MAX_WEB_SOCKET_FRAME_SIZE: usize = 1 << 20;

pub(super) type Connection = (PeerId, StreamMuxerBox);
pub(super) type Transport = Boxed<Connection>;

/// Builds the transport for a node with the given listen addresses: only the memory transport if those are all memory
/// addresses, and every transport otherwise. In a demo network, all but QUIC go through its simulated links.
pub(super) fn build(
    identity: &Keypair,
    listen: &[Multiaddr],
    link: Option<&PathEnd>,
    tls: Option<&tls::Config>,
) -> io::Result<Transport> {
    let end = link.cloned().unwrap_or_else(PathEnd::standalone);
    let memory = secure_and_multiplex(LinkTransport::new(MemoryTransport::new(), end.clone()), identity)?;
    if is_memory_only(listen) {
        return Ok(TransportTimeout::new(memory, HANDSHAKE_TIMEOUT).boxed());
    }

    let tcp_and_quic = ReloadingDns::new(tcp_and_quic_transport(identity, &end)?).map_err(io::Error::other).boxed();
    let web_socket = web_socket_transport(identity, &end, tls)?;
    let combined = or_transport(memory, or_transport(web_socket, tcp_and_quic));

    let transport = DialPolicy::new(combined, identity.public().to_peer_id());
    Ok(TransportTimeout::new(transport, HANDSHAKE_TIMEOUT).boxed())
}

/// Returns a transport that uses `second` for the addresses that `first` does not support.
fn or_transport(first: Transport, second: Transport) -> Transport {
    OrTransport::new(first, second).map(|either, _| either.into_inner()).map_err(Either::into_inner).boxed()
}

/// Returns whether a node with these listen addresses only needs the memory transport.
pub(super) fn is_memory_only(listen: &[Multiaddr]) -> bool {
    !listen.is_empty() && listen.iter().all(is_memory)
}

fn tcp_and_quic_transport(identity: &Keypair, end: &PathEnd) -> io::Result<Transport> {
    let quic = quic::tokio::Transport::new(quic::Config::new(identity))
        .map_err(SourceError)
        .map(|(peer, connection), _| (peer, StreamMuxerBox::new(connection)));
    let tcp = secure_and_multiplex(LinkTransport::new(tcp_transport(), end.clone()), identity)?;
    Ok(OrTransport::new(quic, tcp).map(|either, _| either.into_inner()).boxed())
}

fn tcp_transport() -> Boxed<tcp::tokio::TcpStream> {
    tcp::tokio::Transport::new(tcp::Config::default().nodelay(true)).map(set_user_timeout).boxed()
}

/// Builds the transport for plain and secure WebSocket. It resolves DNS names itself, because it needs the name to
/// verify the certificate.
fn web_socket_transport(identity: &Keypair, end: &PathEnd, tls: Option<&tls::Config>) -> io::Result<Transport> {
    let mut web_socket = websocket::Config::new(ReloadingDns::new(tcp_transport()));
    web_socket.set_max_data_size(MAX_WEB_SOCKET_FRAME_SIZE);
    if let Some(tls) = tls {
        web_socket.set_tls_config(tls.clone());
    }

    let web_socket = web_socket.map_err(|error| match error {
        websocket::error::Error::Tls(tls::Error::Io(error)) => {
            io::Error::other(format!("the TLS handshake failed: {}", describe_tls_error(&error)))
        }
        websocket::error::Error::Handshake(error) => io::Error::new(io::ErrorKind::InvalidData, error),
        other => io::Error::other(other),
    });
    secure_and_multiplex(LinkTransport::new(web_socket, end.clone()), identity)
}

/// Describes why a TLS handshake failed. The messages of rustls are so long that the cause would be truncated.
fn describe_tls_error(error: &io::Error) -> String {
    use rustls::{CertificateError, Error::InvalidCertificate};

    let Some(InvalidCertificate(certificate_error)) = error.get_ref().and_then(|inner| inner.downcast_ref()) else {
        return error.to_string();
    };

    let description = match certificate_error {
        CertificateError::UnknownIssuer | CertificateError::BadSignature => {
            "unknown certificate; trust it with --certificate"
        }
        CertificateError::NotValidForName | CertificateError::NotValidForNameContext { .. } => {
            "the certificate is not for this name or IP address"
        }
        CertificateError::Expired | CertificateError::ExpiredContext { .. } => "the certificate has expired",
        _ => "not a valid server certificate, e.g. it has CA:TRUE",
    };
    description.to_owned()
}

/// Makes the connection close when sent data remains unacknowledged for [`TCP_USER_TIMEOUT`]. This is best effort and
/// only supported on Linux. Elsewhere, pings detect a dead connection a little later.
fn set_user_timeout(stream: tcp::tokio::TcpStream, _: ConnectedPoint) -> tcp::tokio::TcpStream {
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let _ = socket2::SockRef::from(&stream.0).set_tcp_user_timeout(Some(TCP_USER_TIMEOUT));
    stream
}

/// Exposes an error of the innermost transport as a source, because libp2p's outer layers pass on the source of an
/// error but not the error itself.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct SourceError<E: std::error::Error + 'static>(#[source] E);

fn secure_and_multiplex<T>(transport: T, identity: &Keypair) -> io::Result<Transport>
where
    T: libp2p::Transport + Send + Unpin + 'static,
    T::Output: futures::AsyncRead + futures::AsyncWrite + Send + Unpin + 'static,
    T::Error: Send + Sync + 'static,
    T::Dial: Send + 'static,
    T::ListenerUpgrade: Send + 'static,
{
    Ok(transport
        .map_err(SourceError)
        .upgrade(upgrade::Version::V1Lazy)
        .authenticate(noise::Config::new(identity).map_err(io::Error::other)?)
        .multiplex(yamux::Config::default())
        .boxed())
}

/// Returns whether another program is using the port of `address`. libp2p would silently share a TCP port with other
/// programs of the same user, and each would receive some of the connections.
pub(super) fn is_port_in_use(address: &Multiaddr) -> bool {
    bind_error(address) == Some(io::ErrorKind::AddrInUse)
}

/// Returns whether the IP address of `address` is not assigned to this machine, or is not usable yet.
pub(super) fn is_ip_unavailable(address: &Multiaddr) -> bool {
    bind_error(address) == Some(io::ErrorKind::AddrNotAvailable)
}

/// Returns the error that binding a socket to `address` would produce, if any.
fn bind_error(address: &Multiaddr) -> Option<io::ErrorKind> {
    let ip = ip_address(address)?;
    let result = match address.iter().nth(1)? {
        Protocol::Tcp(port) => try_bind((ip, port).into(), Type::STREAM),
        Protocol::Udp(port) => try_bind((ip, port).into(), Type::DGRAM),
        _ => return None,
    };
    result.err().map(|error| error.kind())
}

/// Binds a socket the way libp2p does, and closes it again. A socket bound to `::` leaves IPv4 to other programs.
fn try_bind(address: SocketAddr, kind: Type) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(address), kind, None)?;
    if address.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    if cfg!(unix) && kind == Type::STREAM {
        // Without this, a recently closed connection would still occupy the port.
        socket.set_reuse_address(true)?;
    }
    socket.bind(&address.into())
}

pub(super) fn is_memory(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Memory(_)))
}

pub(super) fn is_loopback(address: &Multiaddr) -> bool {
    ip_address(address).is_some_and(|ip| ip.is_loopback())
}

/// Returns whether `address` is a link-local IPv6 address. Such an address is only valid on one interface, which libp2p
/// has no way to specify.
pub(super) fn is_link_local(address: &Multiaddr) -> bool {
    matches!(ip_address(address), Some(IpAddr::V6(ip)) if ip.is_unicast_link_local())
}

/// Returns whether `address` is on this machine, judging by the addresses in `listeners`.
pub(super) fn is_on_this_machine<'a>(address: &Multiaddr, mut listeners: impl Iterator<Item = &'a Multiaddr>) -> bool {
    let ip = ip_address(address);
    is_loopback(address) || (ip.is_some() && listeners.any(|listener| ip_address(listener) == ip))
}

/// Replaces unspecified IP addresses, which py-libp2p announces, with `peer_ip`, and removes duplicates. An unspecified
/// IPv4 address is dropped if `peer_ip` is an IPv6 address.
pub(super) fn resolve_unspecified(addresses: &[Multiaddr], peer_ip: IpAddr) -> Vec<Multiaddr> {
    let substitute = |protocol| match (protocol, peer_ip) {
        (Protocol::Ip4(ip), IpAddr::V4(peer_ip)) if ip.is_unspecified() => Protocol::Ip4(peer_ip),
        (Protocol::Ip6(ip), _) if ip.is_unspecified() => peer_ip.into(),
        (other, _) => other,
    };

    let mut resolved = Vec::new();
    for address in addresses {
        let address: Multiaddr = address.iter().map(substitute).collect();
        let is_unspecified = ip_address(&address).is_some_and(|ip| ip.is_unspecified());
        if !is_unspecified && !resolved.contains(&address) {
            resolved.push(address);
        }
    }
    resolved
}

/// Returns the IP address that `address` starts with, if any.
pub(super) fn ip_address(address: &Multiaddr) -> Option<IpAddr> {
    match address.iter().next()? {
        Protocol::Ip4(ip) => Some(ip.into()),
        Protocol::Ip6(ip) => Some(ip.into()),
        _ => None,
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn unspecified_addresses_become_the_peers_own() {
        let addresses = ["/ip4/0.0.0.0/tcp/1", "/ip4/10.0.0.2/tcp/1", "/ip6/::/tcp/1", "/dns4/host.example/tcp/1"];
        let addresses = addresses.map(|address| address.parse().expect("valid multiaddr"));
        let resolve = |ip: &str| -> Vec<String> {
            resolve_unspecified(&addresses, ip.parse().expect("valid IP address"))
                .iter()
                .map(ToString::to_string)
                .collect()
        };
        assert_eq!(resolve("10.0.0.2"), ["/ip4/10.0.0.2/tcp/1", "/dns4/host.example/tcp/1"]);
        assert_eq!(resolve("fd00::2"), ["/ip4/10.0.0.2/tcp/1", "/ip6/fd00::2/tcp/1", "/dns4/host.example/tcp/1"]);
    }
}
