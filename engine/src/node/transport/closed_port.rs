//! Finds out that nothing listens at a QUIC address.
//!
//! The host reports a closed UDP port through ICMP, but only to a connected socket. QUIC's socket is not connected, so
//! its dial takes five seconds to time out. A refused TCP dial proves nothing about QUIC, because of firewalls.

use std::{
    future::pending,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr},
};

use libp2p::{Multiaddr, multiaddr::Protocol};
use tokio::{net::UdpSocket, select};

use super::ip_address;
use crate::dht::AddressScope;

/// Awaits a dial to `address`, but fails as soon as the host says that its QUIC port is closed.
pub(super) async fn fail_if_closed<T>(address: Multiaddr, dial: impl Future<Output = io::Result<T>>) -> io::Result<T> {
    let Some(target) = probe_target(&address) else { return dial.await };
    let refusal = async {
        match probe(target).await {
            Err(error) if is_refusal(&error) => Err(io::ErrorKind::ConnectionRefused.into()),
            _ => pending().await,
        }
    };
    // The probe goes first, because hosts limit how many errors they send.
    select! {
        biased;
        result = refusal => result,
        result = dial => result,
    }
}

/// Returns whether the error of a connected UDP socket means that the port is closed. Windows reports that as a reset.
pub(in crate::node) fn is_refusal(error: &io::Error) -> bool {
    matches!(error.kind(), io::ErrorKind::ConnectionRefused | io::ErrorKind::ConnectionReset)
}

pub(in crate::node) fn quic_socket_address(address: &Multiaddr) -> Option<SocketAddr> {
    let parts: Vec<Protocol> = address.iter().collect();
    let ([_, Protocol::Udp(port), Protocol::QuicV1] | [_, Protocol::Udp(port), Protocol::QuicV1, Protocol::P2p(_)]) =
        parts[..]
    else {
        return None;
    };
    Some(SocketAddr::new(ip_address(address)?, port))
}

/// Returns the socket address of a QUIC address on this machine or a private network. Others are not sent stray bytes.
fn probe_target(address: &Multiaddr) -> Option<SocketAddr> {
    let is_near = matches!(AddressScope::from_address(address)?, AddressScope::Machine | AddressScope::Private);
    if is_near { quic_socket_address(address) } else { None }
}

/// Sends one byte, which a QUIC server ignores, and waits for the socket to report an error.
async fn probe(target: SocketAddr) -> io::Result<()> {
    let any = if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { IpAddr::from(Ipv6Addr::UNSPECIFIED) };
    let socket = UdpSocket::bind((any, 0)).await?;
    socket.connect(target).await?;
    socket.send(&[0]).await?;
    // Only Linux signals an error event. Other systems make the socket readable.
    socket.recv(&mut [0]).await?;
    Ok(())
}

#[cfg(test)]
mod tests {
    use super::*;

    fn parse(text: &str) -> Multiaddr {
        text.parse().expect("a multiaddr")
    }

    #[test]
    fn only_quic_on_private_networks_is_probed() {
        assert_eq!(probe_target(&parse("/ip4/192.168.1.5/udp/7/quic-v1")), Some(([192, 168, 1, 5], 7).into()));
        for address in [
            "/ip4/5.6.7.8/udp/7/quic-v1",
            "/ip4/192.168.1.5/tcp/7",
            "/dns4/example.org/udp/7/quic-v1",
            "/ip4/192.168.1.5/udp/7/quic-v1/webtransport",
        ] {
            assert_eq!(probe_target(&parse(address)), None, "{address}");
        }
    }

    #[cfg(target_os = "linux")]
    #[tokio::test]
    async fn dial_fails_only_if_the_port_is_closed() {
        let server = UdpSocket::bind("127.0.0.1:0").await.expect("a free port");
        let port = server.local_addr().expect("a bound socket").port();
        let address = parse(&format!("/ip4/127.0.0.1/udp/{port}/quic-v1"));
        assert_eq!(fail_if_closed(address.clone(), server.recv(&mut [0; 8])).await.ok(), Some(1));

        // A connected socket keeps its port, but does not receive from anyone else.
        server.connect("127.0.0.1:9").await.expect("connecting sends nothing");
        let result = fail_if_closed(address, pending::<io::Result<()>>()).await;
        assert_eq!(result.map_err(|error| error.kind()), Err(io::ErrorKind::ConnectionRefused));
    }
}
