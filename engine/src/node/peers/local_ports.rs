//! Notices that a peer on this machine has crashed, which does not end its QUIC connections.
//!
//! Its port is sent one byte a second, which QUIC ignores. The port of a suspended process stays open.

use std::{
    collections::HashMap,
    future::pending,
    io,
    net::{IpAddr, Ipv4Addr, Ipv6Addr, SocketAddr, UdpSocket},
    time::{Duration, SystemTime},
};

use libp2p::{Multiaddr, swarm::ConnectionId};
use tokio::time::{Instant, sleep_until};

use crate::node::transport::{is_refusal, quic_socket_address};

/// The limit on watched ports, each of which takes a file.
const MAX_PORTS: usize = 32;

#[derive(Default)]
pub(super) struct LocalPorts {
    watches: HashMap<SocketAddr, Watch>,
    next_probe_at: Option<Instant>,
}

struct Watch {
    socket: UdpSocket,
    connections: Vec<ConnectionId>,
    /// Whether a byte has been accepted. Until then, a refusal proves nothing, because a proxy may refuse strangers.
    was_open: bool,
}

impl LocalPorts {
    pub(super) fn on_opened(&mut self, id: ConnectionId, remote: &Multiaddr) {
        let Some(target) = quic_socket_address(remote) else { return };
        if let Some(port) = self.watches.get_mut(&target) {
            port.connections.push(id);
        } else if self.watches.len() < MAX_PORTS
            && let Some(socket) = connect_if_local(target)
            && send_byte(&socket).is_ok()
        {
            // Linux reports a closed port at once, and other systems by the next probe.
            self.watches.insert(target, Watch { socket, connections: vec![id], was_open: cfg!(target_os = "linux") });
        }
    }

    pub(super) fn on_closed(&mut self, id: ConnectionId) {
        self.watches.retain(|_, port| {
            port.connections.retain(|other| *other != id);
            !port.connections.is_empty()
        });
    }

    /// Waits until ports have closed, and returns the connections to them. This method is cancel safe.
    pub(super) async fn next_broken(&mut self) -> Vec<ConnectionId> {
        while !self.watches.is_empty() {
            sleep_until(*self.next_probe_at.get_or_insert_with(next_whole_second)).await;
            self.next_probe_at = None;
            let broken = self.probe();
            if !broken.is_empty() {
                return broken;
            }
        }
        pending().await
    }

    fn probe(&mut self) -> Vec<ConnectionId> {
        let mut broken = Vec::new();
        self.watches.retain(|_, port| {
            let is_closed = send_byte(&port.socket).is_err_and(|error| is_refusal(&error));
            if is_closed && port.was_open {
                broken.append(&mut port.connections);
            }
            port.was_open = true;
            !is_closed
        });
        broken
    }
}

/// All nodes of a machine probe at the same moment, so that each wakes up once for all the bytes that it receives.
fn next_whole_second() -> Instant {
    let elapsed = SystemTime::UNIX_EPOCH.elapsed().unwrap_or_default().subsec_nanos();
    Instant::now() + Duration::from_secs(1).saturating_sub(Duration::from_nanos(elapsed.into()))
}

/// Returns a socket that is connected to `target`, if that is on this machine. Connecting sends nothing.
fn connect_if_local(target: SocketAddr) -> Option<UdpSocket> {
    let any = if target.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { IpAddr::from(Ipv6Addr::UNSPECIFIED) };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect(target).ok()?;
    socket.set_nonblocking(true).ok()?;
    (target.ip().is_loopback() || socket.local_addr().ok()?.ip() == target.ip()).then_some(socket)
}

/// Sends a byte, and returns the error that it or an earlier one has caused.
fn send_byte(socket: &UdpSocket) -> io::Result<()> {
    socket.send(&[0])?;
    match socket.recv(&mut [0]) {
        Err(error) if error.kind() != io::ErrorKind::WouldBlock => Err(error),
        _ => Ok(()),
    }
}

#[cfg(test)]
#[cfg(target_os = "linux")]
mod tests {
    use super::*;

    fn probing(server: &UdpSocket) -> LocalPorts {
        let port = server.local_addr().expect("a bound socket").port();
        let address = format!("/ip4/127.0.0.1/udp/{port}/quic-v1").parse().expect("a multiaddr");
        let mut ports = LocalPorts::default();
        for id in [1, 2] {
            ports.on_opened(ConnectionId::new_unchecked(id), &address);
        }
        ports
    }

    #[test]
    fn connections_break_only_if_their_port_was_open_before() {
        let server = UdpSocket::bind("127.0.0.1:0").expect("a free port");
        let mut ports = probing(&server);
        assert_eq!(ports.probe(), [], "the port is open, although nobody reads from it");

        // A connected socket keeps its port, but refuses everyone else.
        server.connect("127.0.0.1:9").expect("connecting sends nothing");
        assert_eq!(ports.probe(), [1, 2].map(ConnectionId::new_unchecked));
        assert!(probing(&server).watches.is_empty());
    }

    #[test]
    fn other_machines_are_not_probed() {
        assert!(connect_if_local(([192, 0, 2, 77], 4001).into()).is_none());
    }
}
