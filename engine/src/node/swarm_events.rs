//! Dispatches swarm events to their handlers, and translates them into kadscope's events.

use std::{io, num::NonZeroU32};

use kadscope_tap::reason;
use libp2p::{
    TransportError,
    core::ConnectedPoint,
    kad, ping,
    swarm::{ConnectionId, ListenError, SwarmEvent},
};
use tokio::time::Instant;

use super::{
    ConnectedPeer, ListenFailure, Node, behaviour::BehaviourEvent, kademlia, statistics::Statistic, transport,
};
use crate::dht::{
    Change, ChangeCause, CommandReply, Direction, Event, Failure, Mode, NodeEvent, PeerId, RoutingChange, Rpc, Warning,
    plain_error_message, short_id,
};

impl Node {
    pub(super) fn on_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour_event(event),
            SwarmEvent::NewListenAddr { address, .. } => self.on_new_listen_address(address),
            SwarmEvent::ExpiredListenAddr { address, .. } => self.on_listen_addresses_expired(vec![address]),
            SwarmEvent::ListenerClosed { addresses, reason, .. } => {
                self.on_listen_addresses_expired(addresses);
                if let Err(error) = reason {
                    self.warn(Warning::ListenerClosed(plain_error_message(&error)));
                }
            }
            SwarmEvent::ListenerError { error, .. } => self.on_listener_error(&error),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, num_established, .. } => {
                self.on_connection_established(peer_id, connection_id, &endpoint, num_established);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, num_established, cause, .. } => {
                let local_reason = self.connections.on_closed(connection_id);
                if num_established == 0 {
                    let failure = local_reason.unwrap_or_else(|| {
                        reason::from_close_cause(cause.as_ref(), Some(self.config.policy.idle_timeout))
                    });
                    self.on_peer_disconnected(peer_id, failure);
                }
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error: ListenError::LocalPeerId { .. }, .. } => {
                self.on_incoming_refused(&send_back_addr);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.on_dial_failed(connection_id, peer_id, &error);
            }
            // Pending connections, other inbound failures and external address candidates are not reported.
            _ => {}
        }
    }

    fn on_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Kad(event) => self.on_kademlia_event(event),
            BehaviourEvent::Identify(event) => self.on_identify_event(event),
            // The `mdns` module receives the same announcements on its own socket.
            BehaviourEvent::Mdns(_) => {}
            BehaviourEvent::Ping(event) => self.on_ping_event(event),
            BehaviourEvent::Lent(event) => self.loans.on_event(event),
            BehaviourEvent::Limits(never) | BehaviourEvent::KeepAlive(never) => match never {},
        }
    }

    fn on_ping_event(&mut self, ping::Event { peer, connection, result }: ping::Event) {
        match result {
            Ok(rtt) => {
                if let Some(reached) = self.connected_peers.get_mut(&peer) {
                    reached.last_pong = Some(Instant::now());
                }
                self.on_peer_responded(peer);
                self.emit(NodeEvent::Rtt { peer, rtt });
            }
            Err(error) if is_ping_timeout(&error) => self.on_ping_timeout(peer, connection),
            // The peer does not support ping, or the connection broke, which is reported separately.
            Err(_) => {}
        }
    }

    fn on_connection_established(
        &mut self,
        peer: PeerId,
        id: ConnectionId,
        endpoint: &ConnectedPoint,
        num_established: NonZeroU32,
    ) {
        let address = endpoint.get_remote_address().clone();
        let replaces_older = self.connections.on_opened(peer, id, endpoint);
        if replaces_older {
            self.swarm.behaviour_mut().kad.resend_on_newest_connection(peer);
        }
        self.redials.on_connected(id, peer);
        self.keep_if_wanted(peer);
        self.on_peer_responded(peer);
        self.close_excess_idle_connections();

        if num_established.get() == 1 {
            let direction = if endpoint.is_dialer() { Direction::Out } else { Direction::In };
            self.connected_peers.insert(peer, ConnectedPeer::new(direction, address.clone()));
            self.report_statistic(|| Statistic::Connections(self.connected_peers.len()));
            if !transport::is_memory(&address) {
                self.report_statistic(|| Statistic::PeerConnected { peer, address: address.clone() });
            }
            self.emit(NodeEvent::Connected { peer, direction, address: address.clone() });
            self.schedule_table_report();
        }

        // `dial` commands must finish after the `Connected` event, because a script may use the peer right away.
        for command_id in self.dials.resolve(id, Some(peer)) {
            self.keep_dialed_peer(peer);
            let text = format!("connected to {} at {address}", short_id(&peer));
            self.finish_command(command_id, CommandReply::ok(text));
        }
    }

    fn on_peer_disconnected(&mut self, peer: PeerId, failure: Failure) {
        let reached = self.connected_peers.remove(&peer);
        self.report_statistic(|| Statistic::Connections(self.connected_peers.len()));
        if reached.as_ref().is_some_and(|reached| !transport::is_memory(&reached.address)) {
            self.report_statistic(|| Statistic::PeerDisconnected(peer));
        }

        let was_kept = self.release_peer(peer);
        if let Some(reached) = reached {
            if was_kept {
                self.redial_kept_peer(peer, &reached, &failure);
            } else {
                self.schedule_redial_after_disconnect(peer, &reached, &failure);
            }
        }

        self.emit(NodeEvent::Disconnected { peer, failure });
        self.schedule_table_report();
    }

    fn on_kademlia_event(&mut self, event: kademlia::Event) {
        match event {
            kademlia::Event::Kad(event) => self.on_kad_event(&event),
            kademlia::Event::QueryStarted { id, kind, key, known } => self.on_query_started(id, kind, key, known),
            kademlia::Event::ValueReturned { id, response_size: answer } => self.on_value_returned(id, answer),
            kademlia::Event::QueryProgressed { id, result } => self.on_query_progressed(id, &result),
            kademlia::Event::Rpc { id, rpc } => self.on_rpc(id, rpc),
            kademlia::Event::Stepped { step, contacted: asks } => {
                self.emit(Event::Stepped { step, queried_peers: asks });
            }
            kademlia::Event::QueryFinished { end, timed_out } => self.on_query_finished(end, timed_out),
        }
    }

    fn on_kad_event(&mut self, event: &kad::Event) {
        match *event {
            kad::Event::RoutingUpdated { peer, is_new_peer, old_peer, .. } => match (old_peer, is_new_peer) {
                (Some(evicted), _) => {
                    self.clear_pending(peer);
                    self.emit_routing_change(peer, Change::Evicted(evicted), Some(ChangeCause::NoAnswer));
                }
                (None, true) => {
                    let cause = self.insertion_cause(peer);
                    self.emit_routing_change(peer, Change::Inserted, Some(cause));
                    self.skip_full_bucket_refreshes();
                    self.unsent.on_new_server();
                }
                (None, false) => self.emit_routing_change(peer, Change::Updated, None),
            },
            kad::Event::RoutablePeer { peer, .. } => self.on_unroutable(peer),
            kad::Event::PendingRoutablePeer { peer, .. } => self.on_peer_pending(peer),
            kad::Event::ModeChanged { new_mode } => self.update_mode(kadscope_tap::convert_mode(new_mode)),
            kad::Event::UnroutablePeer { .. }
            | kad::Event::InboundRequest { .. }
            | kad::Event::OutboundQueryProgressed { .. } => {}
        }
    }

    pub(super) fn emit_routing_change(&mut self, peer: PeerId, change: Change, cause: Option<ChangeCause>) {
        let cpl = self.cpl(&peer);
        self.emit(NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change, cause })));
        self.schedule_table_report();
    }

    /// Stores the current mode, and reports it if it has changed.
    pub(super) fn update_mode(&mut self, mode: Mode) {
        if self.mode != mode {
            self.mode = mode;
            self.report_statistic(|| Statistic::Mode(mode));
            self.emit(NodeEvent::ModeChanged { mode });
        }
    }

    fn on_rpc(&mut self, id: Option<kad::QueryId>, mut rpc: Rpc) {
        rpc.query = id.and_then(|id| self.query_ids.get(id));
        self.requests.record(&rpc, Instant::now());
        if rpc.direction == Direction::In {
            // Only requests are reported as inbound, never responses.
            self.report_statistic(|| Statistic::RequestReceived);
            self.on_inbound_request(&rpc);
        }
        if let Some(id) = id {
            self.on_query_rpc(id, &rpc);
        }

        // A query that started without an observer has no ID, and its requests are not reported.
        if id.is_none() || rpc.query.is_some() {
            self.emit(NodeEvent::Rpc(rpc));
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

/// Converts an error from starting a listener. The innermost error describes the cause, while the outer ones only name
/// the layers of the transport.
pub(super) fn listen_error(error: &TransportError<io::Error>) -> ListenFailure {
    let error = match error {
        TransportError::Other(error) => error,
        TransportError::MultiaddrNotSupported(_) => return ListenFailure::UnsupportedAddress,
    };
    let mut inner: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    let text = plain_error_message(inner);
    ListenFailure::Other(if text.is_empty() { plain_error_message(error) } else { text })
}
