//! Closes connections that no longer work: their local address is gone from this machine, or pings are not answered.
//! TCP itself keeps them open for many minutes, and kad sends its requests over any open connection.

use std::{
    collections::{HashMap, HashSet},
    net::{IpAddr, Ipv4Addr, Ipv6Addr, UdpSocket},
    time::Duration,
};

use libp2p::{core::ConnectedPoint, multiaddr::Protocol, swarm::ConnectionId};
use tokio::time::Instant;

use super::{Node, interfaces::InterfaceChange, open_files, transport};
use crate::dht::{Event, Failure, NodeEvent, PeerId};

/// A connection that opens this much later than another to the same peer is not a second attempt of the same dial. The
/// peer has lost the older one, which this side may not notice for a while.
const LATER: Duration = Duration::from_secs(1);
/// Any port: nothing is sent to it.
const DISCARD: u16 = 9;

#[derive(Default)]
pub(super) struct Connections(HashMap<ConnectionId, Connection>);

struct Connection {
    peer: PeerId,
    since: Instant,
    /// This machine's address; none if it is unknown, because the peer was dialed by a DNS name.
    local: Option<IpAddr>,
    is_tcp: bool,
    /// Why this node is closing it.
    closing: Option<Failure>,
}

impl Connections {
    /// Notes a new connection. Returns whether it replaces an older one.
    pub(super) fn opened(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) -> bool {
        let remote = endpoint.get_remote_address();
        if transport::is_memory(remote) || transport::is_loopback(remote) {
            return false;
        }
        let accepted_at = match endpoint {
            ConnectedPoint::Listener { local_addr, .. } => transport::ip_of(local_addr),
            ConnectedPoint::Dialer { .. } => None,
        };
        let accepted_at = accepted_at.filter(|ip| !ip.is_unspecified()); // QUIC reports the listening address
        let local = accepted_at.or_else(|| transport::ip_of(remote).and_then(source));
        let is_tcp = remote.iter().any(|part| matches!(part, Protocol::Tcp(_)));
        let replaces = self.0.values().any(|other| other.peer == peer && other.since.elapsed() >= LATER);
        self.0.insert(id, Connection { peer, since: Instant::now(), local, is_tcp, closing: None });
        replaces
    }

    /// Forgets a connection. Returns why this node closed it, if it did.
    pub(super) fn closed(&mut self, id: ConnectionId) -> Option<Failure> {
        self.0.remove(&id).and_then(|connection| connection.closing)
    }

    /// Returns the connections that use one of these local addresses, or may do so.
    fn leaving_from(&self, addresses: &HashSet<IpAddr>) -> Vec<ConnectionId> {
        let leaves = |connection: &Connection| connection.local.is_none_or(|local| addresses.contains(&local));
        self.0.iter().filter(|(_, connection)| leaves(connection)).map(|(id, _)| *id).collect()
    }
}

/// Returns the local address for packets to another machine. No packet is sent.
fn source(remote: IpAddr) -> Option<IpAddr> {
    let any = if remote.is_ipv4() { Ipv4Addr::UNSPECIFIED.into() } else { IpAddr::from(Ipv6Addr::UNSPECIFIED) };
    let socket = UdpSocket::bind((any, 0)).ok()?;
    socket.connect((remote, DISCARD)).ok()?;
    socket.local_addr().ok().map(|address| address.ip())
}

impl Node {
    /// Reports address changes of this machine, and closes the connections of removed addresses.
    pub(super) fn on_interfaces(&mut self, changes: Vec<InterfaceChange>) {
        self.stopped.doubt();
        let mut gone = HashSet::new();
        for InterfaceChange { address, interface: name, is_up } in changes {
            if is_up {
                self.redials.hurry();
                self.say(Event::InterfaceUp { name, address });
            } else {
                gone.insert(address);
                self.say(Event::InterfaceDown { name, address });
            }
        }
        if !gone.is_empty() {
            for id in self.connections.leaving_from(&gone) {
                self.close(id, Failure::Unreachable);
            }
        }
    }

    /// Handles a peer that has not answered two pings. QUIC connections stay open: rust-libp2p answers some pings late
    /// over QUIC, and QUIC itself closes a connection that receives nothing.
    pub(super) fn on_silence(&mut self, peer: PeerId, id: ConnectionId) {
        self.say(NodeEvent::PingFailed { peer });
        if self.config.policy.recovers && self.connections.0.get(&id).is_some_and(|connection| connection.is_tcp) {
            self.close(id, Failure::TimedOut);
        }
    }

    /// Closes the oldest idle connections if they use more than half of the files that this program may open.
    pub(super) fn close_idle(&mut self) {
        if !self.config.policy.limits_connections {
            return;
        }
        let open = self.swarm.network_info().connection_counters().num_established() as usize;
        let excess = open.saturating_sub(open_files::share(2, usize::MAX));
        if excess > 0 {
            let behaviour = self.swarm.behaviour();
            let mut idle = behaviour.kad.idle_connections(usize::MAX);
            if let Some(keep_alive) = behaviour.keep_alive.as_ref() {
                idle.retain(|id| !keep_alive.keeps_connection(*id));
            }
            for id in idle.into_iter().take(excess) {
                self.swarm.close_connection(id);
            }
        }
    }

    fn close(&mut self, id: ConnectionId, why: Failure) {
        if let Some(connection) = self.connections.0.get_mut(&id) {
            connection.closing = Some(why);
            self.swarm.close_connection(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::Multiaddr;

    use super::*;

    #[tokio::test(start_paused = true)]
    async fn later_connection_replaces_older_one() {
        let endpoint = ConnectedPoint::Listener {
            local_addr: "/ip4/10.0.0.1/tcp/1".parse().expect("a multiaddr"),
            send_back_addr: "/ip4/10.0.0.9/tcp/5".parse().expect("a multiaddr"),
        };
        let (peer, mut connections) = (PeerId::random(), Connections::default());
        let mut opened = |peer, id| connections.opened(peer, ConnectionId::new_unchecked(id), &endpoint);
        assert!(!opened(peer, 1));
        assert!(!opened(peer, 2), "one dial may open two connections");
        tokio::time::advance(LATER).await;
        assert!(opened(peer, 3) && !opened(PeerId::random(), 4));
    }

    #[test]
    fn connections_are_found_by_their_local_address() {
        let mut connections = Connections::default();
        let address = |text: &str| text.parse::<Multiaddr>().expect("a multiaddr");
        let accepted = |local: &str, remote: &str| ConnectedPoint::Listener {
            local_addr: address(local),
            send_back_addr: address(remote),
        };
        let (peer, [old, new, near]) = (PeerId::random(), [1, 2, 3].map(ConnectionId::new_unchecked));
        connections.opened(peer, old, &accepted("/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.9/tcp/5"));
        connections.opened(peer, new, &accepted("/ip4/10.0.0.2/tcp/1", "/ip4/10.0.0.9/tcp/6"));
        connections.opened(peer, near, &accepted("/ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/7"));
        assert_eq!(connections.leaving_from(&[IpAddr::from([10, 0, 0, 1])].into()), [old]);
        assert_eq!(connections.closed(old), None, "the remote peer closed the connection");
        assert_eq!(source([127, 0, 0, 1].into()), Some([127, 0, 0, 1].into()));
    }
}
