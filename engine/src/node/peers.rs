//! The peers of a node: how they are discovered and dialed, and what happens when they connect or disconnect.

mod addresses;
mod connected_peer;
mod connections;
mod dial;
mod homes;
mod identify;
mod ipfs_nodes;
mod joining;
mod kept_peers;
mod liveness;
mod local_ports;
mod mdns;
mod names;
mod pending_dials;
mod redial;
mod refusals;
mod remembered;
mod returned;
mod table_keeper;
mod warnings;

pub(super) use connected_peer::{ConnectedPeer, ConnectionStatus, IdentifyInfo};
pub(super) use dial::dial_failure_reply;
pub(super) use homes::warn_of_added_home;
#[cfg(feature = "fuzzing")]
pub use mdns::fuzz_mdns_packet;
pub(super) use returned::SourcedAddress;

use std::collections::{HashMap, HashSet};

use kadscope_tap::reason;
use libp2p::{
    core::ConnectedPoint,
    ping,
    swarm::{ConnectionError, ConnectionId},
};
use tokio::time::Instant;

use super::{
    Config,
    context::Context,
    listeners::Listeners,
    routing::{Routing, table},
    statistics::Statistic,
    timing::{await_if_some, sleep_until_some},
    transport::{self, Diagnostics},
};
use crate::{
    dht::{AgentQuirks, ChangeCause, Direction, Failure, Multiaddr, NodeEvent, PeerId, Via, peer_id_from_address},
    event::CommandReply,
    format::Message,
};
use addresses::AddressBook;
use connections::Connections;
use ipfs_nodes::IpfsNodes;
use kept_peers::{DialedPeers, release_peer};
use local_ports::LocalPorts;
use mdns::{Mdns, MdnsEvent};
use names::{Names, ResolvedName};
use pending_dials::PendingDials;
use redial::Redials;
use remembered::RememberedPeers;
use table_keeper::TableKeeper;
use warnings::WarningState;

/// What a node knows about other peers, apart from its routing table.
#[derive(Default)]
pub(super) struct Peers {
    /// The connected peers. The way a peer is connected determines which of its addresses are usable.
    connected: HashMap<PeerId, ConnectedPeer>,
    connections: Connections,
    local_ports: LocalPorts,
    /// The idle connections that are being closed to free their files.
    closing: HashSet<ConnectionId>,
    address_book: AddressBook,
    pending_dials: PendingDials,
    dialed: DialedPeers,
    ipfs_nodes: IpfsNodes,
    redials: Redials,
    names: Names,
    remembered: RememberedPeers,
    /// This is `None` for a demo node.
    table_keeper: Option<Box<TableKeeper>>,
    /// The mDNS listener, or `None` if mDNS is disabled.
    mdns: Option<Box<Mdns>>,
    warnings: WarningState,
    diagnostics: Diagnostics,
}

/// A reason to call [`Peers::on_event`].
pub(super) enum PeersEvent {
    Mdns(MdnsEvent),
    RedialDue,
    IdentifyOverdue,
    NameResolved(ResolvedName),
    PortsClosed(Vec<ConnectionId>),
}

/// A connection that the swarm has established.
pub(super) struct OpenedConnection<'a> {
    pub(super) peer: PeerId,
    pub(super) id: ConnectionId,
    pub(super) endpoint: &'a ConnectedPoint,
    /// Whether the peer had no other connection.
    pub(super) is_first: bool,
}

/// A connection that the swarm has closed.
pub(super) struct ClosedConnection<'a> {
    pub(super) peer: PeerId,
    pub(super) id: ConnectionId,
    pub(super) cause: Option<&'a ConnectionError>,
    /// Whether the peer has no other connection.
    pub(super) was_last: bool,
    /// Whether the watch of a key was asking the peer, so that the connection cannot have been idle.
    pub(super) is_watched: bool,
}

impl Peers {
    pub(super) fn new(config: &Config) -> Self {
        Self { table_keeper: TableKeeper::new(config).map(Box::new), ..Self::default() }
    }

    /// Waits for a message from mDNS or a name server, or until a redial is due. This method is cancel safe.
    pub(super) async fn next_event(&mut self) -> PeersEvent {
        tokio::select! {
            event = await_if_some(self.mdns.as_deref_mut().map(Mdns::next_event)) => PeersEvent::Mdns(event),
            () = self.redials.wait_until_due() => PeersEvent::RedialDue,
            () = sleep_until_some(self.pending_dials.identify_deadline()) => PeersEvent::IdentifyOverdue,
            lookup = self.names.next_lookup() => PeersEvent::NameResolved(lookup),
            broken = self.local_ports.next_broken() => PeersEvent::PortsClosed(broken),
        }
    }

    pub(super) fn on_event(
        &mut self,
        ctx: &mut Context,
        listeners: &Listeners,
        routing: &mut Routing,
        event: PeersEvent,
    ) {
        match event {
            PeersEvent::Mdns(event) => self.on_mdns_event(ctx, routing, event),
            PeersEvent::RedialDue => self.dial_due_peers(ctx, listeners),
            PeersEvent::IdentifyOverdue => self.pending_dials.finish_overdue(ctx),
            PeersEvent::NameResolved(lookup) => self.on_name_resolved(ctx, &lookup),
            PeersEvent::PortsClosed(broken) => {
                // This is what the end of a process does to a TCP connection.
                for id in broken {
                    self.force_close(ctx, id, Failure::ClosedThere);
                }
            }
        }
    }

    /// Returns the peers that have at least one connection.
    pub(super) fn connected(&self) -> &HashMap<PeerId, ConnectedPeer> {
        &self.connected
    }

    /// Returns the known quirks of a connected peer's implementation.
    pub(super) fn quirks(&self, peer: &PeerId) -> AgentQuirks {
        self.connected.get(peer).map_or_default(|connected| connected.quirks)
    }

    pub(super) fn on_connection_established(
        &mut self,
        ctx: &mut Context,
        routing: &mut Routing,
        connection: &OpenedConnection<'_>,
    ) {
        let OpenedConnection { peer, id, endpoint, is_first } = *connection;
        let address = endpoint.get_remote_address().clone();
        self.connections.on_opened(peer, id, endpoint);
        if ctx.config.policy.extends_kad {
            self.local_ports.on_opened(id, &address);
        }
        if self.connected.get(&peer).is_some_and(ConnectedPeer::is_past_first_dial) {
            ctx.swarm.behaviour_mut().resend_on_newest_connection(peer);
            self.make_room_for_reconnect(ctx, peer);
        }
        self.warn_if_bootstrap_peer_replaced(ctx, id, peer);
        self.disprove_isolation(&address);
        if endpoint.is_dialer() {
            self.warnings.on_outbound_handshake();
        }
        self.redials.on_connected(id, peer);
        self.on_member_connected(id, peer);
        self.remembered.on_connected(id);
        self.keep_if_wanted(ctx, peer);
        if let Some(keeper) = &mut self.table_keeper {
            keeper.on_connected(connection);
        }

        // Only the user's addresses can lack a peer ID. One that has an ID was reported when it was dialed.
        if endpoint.is_dialer() && peer_id_from_address(&address).is_none() {
            ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: vec![address.clone()] });
        }
        if is_first {
            let direction = if endpoint.is_dialer() { Direction::Out } else { Direction::In };
            self.connected.insert(peer, ConnectedPeer::new(direction, address.clone()));
            ctx.kad().store_mut().on_peer_connected(peer);
            ctx.report_statistic(|| Statistic::Connections(self.connected.len()));
            if !transport::is_memory(&address) {
                ctx.report_statistic(|| Statistic::PeerConnected { peer, address: address.clone() });
            }
            ctx.emit(NodeEvent::Connected { peer, direction, address: address.clone() });
            routing.schedule_report();
        }

        for waiter in self.pending_dials.on_connected(id, peer) {
            self.keep_dialed_peer(ctx, peer);
            let text = Message::from("connected to ") + peer + format!(" at {address}");
            self.pending_dials.await_identify(peer, waiter, CommandReply::ok(text));
        }
    }

    /// Returns why the peer has disconnected, unless it has another connection.
    pub(super) fn on_connection_closed(
        &mut self,
        ctx: &mut Context,
        routing: &mut Routing,
        connection: &ClosedConnection<'_>,
    ) -> Option<Failure> {
        self.closing.remove(&connection.id);
        self.local_ports.on_closed(connection.id);
        let local_reason = self.connections.on_closed(connection.id);
        if !connection.was_last {
            return None;
        }
        let idle_timeout = ctx.config.policy.idle_timeout;
        let failure = local_reason.unwrap_or_else(|| reason::from_close_cause(connection.cause, Some(idle_timeout)));
        self.on_peer_disconnected(ctx, routing, connection, &failure);
        Some(failure)
    }

    fn on_peer_disconnected(
        &mut self,
        ctx: &mut Context,
        routing: &mut Routing,
        &ClosedConnection { peer, is_watched, .. }: &ClosedConnection<'_>,
        failure: &Failure,
    ) {
        if !failure.is_confinement() {
            self.pending_dials.finish_connected(ctx, routing, peer);
        }
        let connected = self.connected.remove(&peer);
        self.ipfs_nodes.excluded.remove(&peer);
        ctx.kad().store_mut().on_peer_disconnected(&peer);
        ctx.report_statistic(|| Statistic::Connections(self.connected.len()));
        if connected.as_ref().is_some_and(|connected| !transport::is_memory(&connected.address)) {
            ctx.report_statistic(|| Statistic::PeerDisconnected(peer));
        }

        let was_kept = release_peer(ctx, peer);
        if !failure.is_confinement()
            && let Some(connected) = connected
        {
            let has_left = connected.has_left(failure);
            if has_left {
                ctx.kad().store_mut().on_peer_gone(peer);
            }
            if has_left && !self.is_named(ctx, peer) && !self.redials.is_bootstrap(peer) {
                self.redials.forget(peer);
            } else if was_kept {
                self.redial_kept_peer(ctx, peer, &connected, failure);
            } else {
                let is_watched = is_watched && connected.forgotten_addresses.is_none();
                self.schedule_redial_after_disconnect(ctx, peer, &connected, failure, is_watched);
            }
        }

        self.hasten_redials_if_alone(ctx);
        ctx.emit(NodeEvent::Disconnected { peer, failure: failure.clone() });
        if failure.is_confinement() {
            self.on_parted(ctx, routing, peer, failure);
        }
        routing.schedule_report();
    }

    pub(super) fn on_ping_event(&mut self, ctx: &mut Context, ping::Event { peer, connection, result }: ping::Event) {
        match result {
            Ok(rtt) => {
                ctx.kademlia_mut().on_pong(peer, connection, rtt);
                if let Some(connected) = self.connected.get_mut(&peer) {
                    connected.last_pong = Some(Instant::now());
                }
                if let Some(keeper) = &mut self.table_keeper {
                    keeper.on_pong(peer);
                }
                ctx.emit(NodeEvent::Rtt { peer, rtt });
            }
            Err(error) if is_ping_timeout(&error) => self.on_ping_timeout(ctx, peer, connection),
            // The peer does not support ping, or the connection broke, which is reported separately.
            Err(_) => {}
        }
    }

    /// Undoes everything that would bring a peer back into the routing table, for the `forget` command.
    pub(super) fn forget(&mut self, ctx: &mut Context, peer: PeerId, addresses: Vec<Multiaddr>) {
        if let Some(connected) = self.connected.get_mut(&peer) {
            connected.forgotten_addresses = Some(addresses);
        }
        self.redials.forget(peer);
        self.remembered.forget(peer);
        self.forget_kept_peer(ctx, peer);
    }

    /// Immediately fills the slot that `removed` has left, with the pending peer or a connected server.
    ///
    /// kad does not remember the servers that it has rejected.
    fn fill_free_slot(&self, ctx: &mut Context, routing: &mut Routing, removed: &PeerId) {
        let cpl = table::cpl(ctx, removed);
        routing.promote_pending(ctx, cpl);

        for (peer, connected) in &self.connected {
            let is_candidate = !connected.server_addresses.is_empty() && connected.forgotten_addresses.is_none();
            if is_candidate && table::cpl(ctx, peer) == cpl && !table::contains(ctx, peer) {
                routing.add_peer(ctx, peer, &connected.server_addresses, ChangeCause::Room);
            }
        }
    }
}

/// Returns whether a ping failed because there was no response.
///
/// libp2p does not report the first of several consecutive failures. For later pings it opens a new stream, so the
/// timeout shows up as an error from opening that stream.
fn is_ping_timeout(failure: &ping::Failure) -> bool {
    match failure {
        ping::Failure::Timeout => true,
        ping::Failure::Unsupported => false,
        ping::Failure::Other { error } => reason::from_error_chain(error.as_ref()) == Failure::TimedOut,
    }
}
