//! The transports: TCP and WebSocket with Noise and Yamux, QUIC, and the memory transport of demo networks.

mod dialing;
mod names;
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

use super::link::{Linked, PathEnd};
use dialing::Dialing;
use names::Names;
pub(super) use shared::Shared;

/// The time limit for a handshake, dialed or accepted. Without it, silent strangers could use up all connections, and a
/// dial to an address that drops packets would take as long as the system allows.
const HANDSHAKE_TIMEOUT: Duration = Duration::from_secs(15);
/// How long sent data may stay unacknowledged: as long as kad waits for a response.
#[cfg(any(target_os = "linux", target_os = "android"))]
const UNACKNOWLEDGED: Duration = Duration::from_secs(10);

/// The most data that another program may send in one frame. Those of libp2p have up to 64 KiB.
const MAX_WEB_SOCKET_FRAME: usize = 1 << 20;

pub(super) type Connection = (PeerId, StreamMuxerBox);
pub(super) type Transport = Boxed<Connection>;

/// Returns the transport that these listening addresses need: memory alone, or all. In a demo network,
/// all but QUIC use its links.
pub(super) fn new(
    identity: &Keypair,
    listen: &[Multiaddr],
    link: Option<&PathEnd>,
    tls: Option<&tls::Config>,
) -> io::Result<Transport> {
    let end = link.cloned().unwrap_or_else(PathEnd::alone);
    let memory = upgraded(Linked::new(MemoryTransport::new(), end.clone()), identity)?;
    if is_memory_alone(listen) {
        return Ok(TransportTimeout::new(memory, HANDSHAKE_TIMEOUT).boxed());
    }
    let named = Names::new(ip(identity, &end)?).map_err(io::Error::other).boxed();
    let ip = OrTransport::new(web_socket(identity, &end, tls)?, named);
    let ip = ip.map(|either, _| either.into_inner()).map_err(Either::into_inner).boxed();
    let all = OrTransport::new(memory, ip).map(|either, _| either.into_inner()).map_err(Either::into_inner);
    Ok(TransportTimeout::new(Dialing::new(all.boxed(), identity.public().to_peer_id()), HANDSHAKE_TIMEOUT).boxed())
}

/// Returns whether a node that listens at these addresses has memory transport alone.
pub(super) fn is_memory_alone(listen: &[Multiaddr]) -> bool {
    !listen.is_empty() && listen.iter().all(is_memory)
}

/// Returns TCP and QUIC for IP addresses.
fn ip(identity: &Keypair, end: &PathEnd) -> io::Result<Transport> {
    let quic = quic::tokio::Transport::new(quic::Config::new(identity))
        .map_err(Origin)
        .map(|(peer, connection), _| (peer, StreamMuxerBox::new(connection)));
    let tcp = upgraded(Linked::new(tcp(), end.clone()), identity)?;
    Ok(OrTransport::new(quic, tcp).map(|either, _| either.into_inner()).boxed())
}

fn tcp() -> Boxed<tcp::tokio::TcpStream> {
    tcp::tokio::Transport::new(tcp::Config::default().nodelay(true)).map(patient).boxed()
}

/// Returns WebSocket, plain and secure. It resolves names by itself, since a certificate is for a name.
fn web_socket(identity: &Keypair, end: &PathEnd, tls: Option<&tls::Config>) -> io::Result<Transport> {
    let mut web_socket = websocket::Config::new(Names::new(tcp()));
    web_socket.set_max_data_size(MAX_WEB_SOCKET_FRAME);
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
    upgraded(Linked::new(web_socket, end.clone()), identity)
}

/// Returns why a TLS handshake failed. The texts of rustls are so long that their cause would be cut off.
fn describe_tls_error(error: &io::Error) -> String {
    use rustls::{CertificateError as E, Error::InvalidCertificate};
    let Some(InvalidCertificate(flaw)) = error.get_ref().and_then(|inner| inner.downcast_ref()) else {
        return error.to_string();
    };
    match flaw {
        E::UnknownIssuer | E::BadSignature => "unknown certificate; trust it with --certificate",
        E::NotValidForName | E::NotValidForNameContext { .. } => "the certificate is not for this name or IP address",
        E::Expired | E::ExpiredContext { .. } => "the certificate has expired",
        _ => "not a valid server certificate, e.g. it has CA:TRUE",
    }
    .to_owned()
}

/// Closes a connection when sent data stays unacknowledged for [`UNACKNOWLEDGED`]. Only Linux supports this; elsewhere
/// pings notice it later.
fn patient(stream: tcp::tokio::TcpStream, _: ConnectedPoint) -> tcp::tokio::TcpStream {
    #[cfg(any(target_os = "linux", target_os = "android"))]
    let _ = socket2::SockRef::from(&stream.0).set_tcp_user_timeout(Some(UNACKNOWLEDGED)); // optional
    stream
}

/// An error of the innermost transport. libp2p's outer layers pass on the source of an error, not the error itself.
#[derive(Debug, thiserror::Error)]
#[error("{0}")]
struct Origin<E: std::error::Error + 'static>(#[source] E);

fn upgraded<T>(transport: T, identity: &Keypair) -> io::Result<Transport>
where
    T: libp2p::Transport + Send + Unpin + 'static,
    T::Output: futures::AsyncRead + futures::AsyncWrite + Send + Unpin + 'static,
    T::Error: Send + Sync + 'static,
    T::Dial: Send + 'static,
    T::ListenerUpgrade: Send + 'static,
{
    Ok(transport
        .map_err(Origin)
        .upgrade(upgrade::Version::V1Lazy)
        .authenticate(noise::Config::new(identity).map_err(io::Error::other)?)
        .multiplex(yamux::Config::default())
        .boxed())
}

/// Returns whether another program uses a port. libp2p would share a TCP port with other programs of the same user, and
/// each would get some of the connections.
pub(super) fn is_taken(address: &Multiaddr) -> bool {
    obstacle(address) == Some(io::ErrorKind::AddrInUse)
}

/// Returns whether this machine does not have an IP address, or cannot use it yet.
pub(super) fn is_absent(address: &Multiaddr) -> bool {
    obstacle(address) == Some(io::ErrorKind::AddrNotAvailable)
}

/// Returns why no socket can be bound at an address.
fn obstacle(address: &Multiaddr) -> Option<io::ErrorKind> {
    let ip = ip_of(address)?;
    let bound = match address.iter().nth(1)? {
        Protocol::Tcp(port) => bind((ip, port).into(), Type::STREAM),
        Protocol::Udp(port) => bind((ip, port).into(), Type::DGRAM),
        _ => return None,
    };
    bound.err().map(|error| error.kind())
}

/// Binds a socket like libp2p, and closes it. A socket at `::` leaves IPv4 to other programs.
fn bind(at: SocketAddr, kind: Type) -> io::Result<()> {
    let socket = Socket::new(Domain::for_address(at), kind, None)?;
    if at.is_ipv6() {
        socket.set_only_v6(true)?;
    }
    if cfg!(unix) && kind == Type::STREAM {
        socket.set_reuse_address(true)?; // a recently closed connection still occupies the port
    }
    socket.bind(&at.into())
}

pub(super) fn is_memory(address: &Multiaddr) -> bool {
    matches!(address.iter().next(), Some(Protocol::Memory(_)))
}

pub(super) fn is_loopback(address: &Multiaddr) -> bool {
    ip_of(address).is_some_and(|ip| ip.is_loopback())
}

/// Returns whether an address is a link-local IPv6 address: it is valid on one interface only, which libp2p cannot
/// specify.
pub(super) fn is_link_local(address: &Multiaddr) -> bool {
    matches!(ip_of(address), Some(IpAddr::V6(ip)) if ip.is_unicast_link_local())
}

/// Returns whether an address is on this machine, which listens at these addresses.
pub(super) fn is_here<'a>(address: &Multiaddr, mut listeners: impl Iterator<Item = &'a Multiaddr>) -> bool {
    let ip = ip_of(address);
    is_loopback(address) || ip.is_some() && listeners.any(|ours| ip_of(ours) == ip)
}

/// Returns a peer's addresses with `at`, its IP address, in place of an unspecified one, which py-libp2p announces. An
/// unspecified IPv4 address of a peer that is reached over IPv6 is left out.
pub(super) fn placed(addresses: &[Multiaddr], at: IpAddr) -> Vec<Multiaddr> {
    let part = |part| match (part, at) {
        (Protocol::Ip4(ip), IpAddr::V4(at)) if ip.is_unspecified() => Protocol::Ip4(at),
        (Protocol::Ip6(ip), at) if ip.is_unspecified() => at.into(),
        (other, _) => other,
    };
    let mut placed: Vec<Multiaddr> = Vec::new();
    for address in addresses.iter().map(|address| address.iter().map(part).collect()) {
        if !ip_of(&address).is_some_and(|ip| ip.is_unspecified()) && !placed.contains(&address) {
            placed.push(address);
        }
    }
    placed
}

/// Returns the IP address at the start of an address.
pub(super) fn ip_of(address: &Multiaddr) -> Option<IpAddr> {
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
        let addresses = addresses.map(|address| address.parse().expect("a multiaddr"));
        let at = |ip: &str| -> Vec<String> {
            placed(&addresses, ip.parse().expect("an IP address")).iter().map(ToString::to_string).collect()
        };
        assert_eq!(at("10.0.0.2"), ["/ip4/10.0.0.2/tcp/1", "/dns4/host.example/tcp/1"]);
        assert_eq!(at("fd00::2"), ["/ip4/10.0.0.2/tcp/1", "/ip6/fd00::2/tcp/1", "/dns4/host.example/tcp/1"]);
    }
}
