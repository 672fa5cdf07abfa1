//! Closes connections that no longer work, because their local address has disappeared or their pings time out.
//!
//! TCP would keep such connections open for many minutes, and kad sends its requests over any open connection.

use std::{
    collections::{BTreeSet, HashMap, HashSet},
    net::IpAddr,
};

use libp2p::{core::ConnectedPoint, multiaddr::Protocol, swarm::ConnectionId};
use tracing::info;

use super::Peers;
use crate::{
    dht::{Failure, NodeEvent, PeerId},
    node::{
        behaviour::MAX_CONNECTIONS_PER_PEER,
        context::Context,
        host::{interfaces::source_address_for, open_files},
        listeners::InterfaceChange,
        log_target, transport,
    },
};

/// The open connections over IP.
#[derive(Default)]
pub(super) struct Connections(HashMap<ConnectionId, Connection>);

struct Connection {
    peer: PeerId,
    /// The local address, which is unknown if the peer was dialed by a DNS name.
    local_ip: Option<IpAddr>,
    remote_ip: Option<IpAddr>,
    is_tcp: bool,
    /// A loopback connection neither loses its address nor dies unnoticed, and its peer may be merely suspended.
    is_loopback: bool,
    /// Set once this node has decided to close the connection.
    close_reason: Option<Failure>,
}

impl Connections {
    pub(super) fn on_opened(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint) {
        let remote = endpoint.get_remote_address();
        if transport::is_memory(remote) {
            return;
        }

        let listener_ip = match endpoint {
            // QUIC reports the listen address, which may be unspecified.
            ConnectedPoint::Listener { local_addr, .. } => {
                transport::ip_address(local_addr).filter(|ip| !ip.is_unspecified())
            }
            ConnectedPoint::Dialer { .. } => None,
        };
        let local_ip = listener_ip.or_else(|| transport::ip_address(remote).and_then(source_address_for));
        let is_tcp = remote.iter().any(|part| matches!(part, Protocol::Tcp(_)));
        let is_loopback = transport::is_loopback(remote);

        let remote_ip = transport::canonical_ip(remote);
        self.0.insert(id, Connection { peer, local_ip, remote_ip, is_tcp, is_loopback, close_reason: None });
    }

    /// Stops tracking a connection. Returns the reason if this node closed it.
    pub(super) fn on_closed(&mut self, id: ConnectionId) -> Option<Failure> {
        self.0.remove(&id).and_then(|connection| connection.close_reason)
    }

    pub(super) fn remote_ip(&self, id: ConnectionId) -> Option<IpAddr> {
        self.0.get(&id)?.remote_ip
    }

    pub(super) fn ids_for_peer(&self, peer: PeerId) -> Vec<ConnectionId> {
        self.0.iter().filter(|(_, connection)| connection.peer == peer).map(|(id, _)| *id).collect()
    }

    /// Returns the connections whose local address is unknown or one of `addresses`.
    fn bound_to(&self, addresses: &HashSet<IpAddr>) -> Vec<ConnectionId> {
        self.0
            .iter()
            .filter(|(_, connection)| !connection.is_loopback)
            .filter(|(_, connection)| connection.local_ip.is_none_or(|ip| addresses.contains(&ip)))
            .map(|(id, _)| *id)
            .collect()
    }
}

impl Peers {
    /// Closes the connections of addresses that this machine has lost, and redials at once if it has gained one.
    pub(in crate::node) fn on_interface_changes(&mut self, ctx: &mut Context, changes: &[InterfaceChange]) {
        if let Some(keeper) = &mut self.table_keeper {
            keeper.on_interface_changes(&ctx.config, changes);
        }
        if changes.iter().any(|change| change.is_up) {
            self.redials.make_all_due();
        }

        let removed: HashSet<_> = changes.iter().filter(|change| !change.is_up).map(|change| change.address).collect();
        if !removed.is_empty() {
            for id in self.connections.bound_to(&removed) {
                self.force_close(ctx, id, Failure::Unreachable);
            }
        }
    }

    /// Handles two consecutive ping timeouts by closing the connection if it uses TCP.
    ///
    /// QUIC connections stay open, because rust-libp2p responds late to some pings over QUIC, and QUIC has its own
    /// timeout for connections that receive nothing.
    pub(super) fn on_ping_timeout(&mut self, ctx: &mut Context, peer: PeerId, id: ConnectionId) {
        ctx.emit(NodeEvent::PingFailed { peer });
        if ctx.config.policy.recovers_connections
            && self.connections.0.get(&id).is_some_and(|connection| connection.is_tcp && !connection.is_loopback)
        {
            self.force_close(ctx, id, Failure::TimedOut);
        }
    }

    /// Closes a peer's oldest connection at the limit. Otherwise, the dead ones of a peer that moves would lock it out.
    pub(super) fn make_room_for_reconnect(&mut self, ctx: &mut Context, peer: PeerId) {
        let open = self
            .connections
            .0
            .iter()
            .filter(|(_, open)| open.peer == peer && !open.is_loopback && open.close_reason.is_none());
        if open.clone().count() >= MAX_CONNECTIONS_PER_PEER as usize
            && let Some(oldest) = open.map(|(id, _)| *id).min()
        {
            self.force_close(ctx, oldest, Failure::ClosedHere);
        }
    }

    pub(super) fn force_close(&mut self, ctx: &mut Context, id: ConnectionId, reason: Failure) {
        if let Some(connection) = self.connections.0.get_mut(&id) {
            info!(
                target: log_target::DIAL,
                node = %ctx.local_peer_id,
                peer = %connection.peer,
                reason = reason.to_string(),
                "closing a connection"
            );
            connection.close_reason = Some(reason);
            ctx.swarm.close_connection(id);
        }
    }

    /// Closes the oldest idle connections while connections and dials use more than half of the open file limit.
    ///
    /// This runs after every event, because a dial may be waiting for the file of a connection that has become idle.
    pub(in crate::node) fn close_excess_idle_connections(&mut self, ctx: &mut Context) {
        if !ctx.config.policy.limits_connections {
            return;
        }
        let network = ctx.swarm.network_info();
        let counters = network.connection_counters();
        let in_use = (counters.num_established() + counters.num_pending_outgoing()) as usize;
        let excess = in_use.saturating_sub(self.closing.len() + open_files::connection_budget(2, usize::MAX));
        if excess == 0 {
            return;
        }

        let behaviour = ctx.swarm.behaviour();
        let is_needed = |peer: &PeerId, id: ConnectionId| {
            behaviour.keep_alive.as_ref().is_some_and(|keep_alive| keep_alive.keeps_connection(id))
                || behaviour.versions.as_ref().is_some_and(|versions| versions.0.has_open_request(peer))
        };
        let idle =
            behaviour.kad.idle_connections().filter(|(peer, id)| !self.closing.contains(id) && !is_needed(peer, *id));
        let oldest_first: BTreeSet<ConnectionId> = idle.map(|(_, id)| id).collect();
        for id in oldest_first.into_iter().take(excess) {
            info!(
                target: log_target::DIAL,
                node = %ctx.local_peer_id,
                connection = %id,
                "closing an idle connection near the open file limit"
            );
            if ctx.swarm.close_connection(id) {
                self.closing.insert(id);
            }
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::Multiaddr;

    use super::*;

    #[test]
    fn connections_are_found_by_their_local_address() {
        let mut connections = Connections::default();
        let address = |text: &str| text.parse::<Multiaddr>().expect("a multiaddr");
        let accepted = |local_ip: &str, remote: &str| ConnectedPoint::Listener {
            local_addr: address(local_ip),
            send_back_addr: address(remote),
        };
        let peer = PeerId::random();
        let [old, new, loopback] = [1, 2, 3].map(ConnectionId::new_unchecked);
        connections.on_opened(peer, old, &accepted("/ip4/10.0.0.1/tcp/1", "/ip4/10.0.0.9/tcp/5"));
        connections.on_opened(peer, new, &accepted("/ip4/10.0.0.2/tcp/1", "/ip4/10.0.0.9/tcp/6"));
        connections.on_opened(peer, loopback, &accepted("/ip4/127.0.0.1/tcp/1", "/ip4/127.0.0.1/tcp/7"));
        assert_eq!(connections.bound_to(&[IpAddr::from([10, 0, 0, 1])].into()), [old]);
        assert_eq!(connections.on_closed(old), None, "the remote peer closed the connection");
        assert_eq!(source_address_for([127, 0, 0, 1].into()), Some([127, 0, 0, 1].into()));
    }
}
