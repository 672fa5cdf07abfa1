//! Converts the swarm's events.

use std::io;

use kadscope_tap::reason;
use libp2p::{
    TransportError,
    core::ConnectedPoint,
    kad, ping,
    swarm::{ConnectionId, ListenError, SwarmEvent},
};
use tokio::time::Instant;

use super::{CannotListen, Node, Reached, behaviour::BehaviourEvent, kademlia, statistics::Statistic, transport};
use crate::dht::{
    Answer, Change, ChangeCause, Direction, Event, Failure, Mode, NodeEvent, PeerId, RoutingChange, Rpc, Warning,
    in_words, tail,
};

impl Node {
    pub(super) fn on_swarm_event(&mut self, event: SwarmEvent<BehaviourEvent>) {
        match event {
            SwarmEvent::Behaviour(event) => self.on_behaviour_event(event),
            SwarmEvent::NewListenAddr { address, .. } => self.listening(address),
            SwarmEvent::ExpiredListenAddr { address, .. } => self.not_listening(vec![address]),
            SwarmEvent::ListenerClosed { addresses, reason, .. } => {
                self.not_listening(addresses);
                if let Err(error) = reason {
                    self.warn(Warning::ListenerClosed(in_words(&error)));
                }
            }
            SwarmEvent::ListenerError { error, .. } => self.on_listener_error(&error),
            SwarmEvent::ConnectionEstablished { peer_id, connection_id, endpoint, num_established, .. } => {
                self.connected(peer_id, connection_id, &endpoint, num_established.get() == 1);
            }
            SwarmEvent::ConnectionClosed { peer_id, connection_id, num_established, cause, .. } => {
                let closed_here = self.connections.closed(connection_id);
                if num_established == 0 {
                    let failure = || reason::of_closing(cause.as_ref(), Some(self.config.policy.idle));
                    self.parted(peer_id, closed_here.unwrap_or_else(failure));
                }
            }
            SwarmEvent::IncomingConnectionError { send_back_addr, error: ListenError::LocalPeerId { .. }, .. } => {
                self.on_incoming_refused(&send_back_addr);
            }
            SwarmEvent::OutgoingConnectionError { connection_id, peer_id, error } => {
                self.dial_failed(connection_id, peer_id, &error);
            }
            _ => {} // pending connections, inbound failures, candidates for external addresses: not shown
        }
    }

    fn on_behaviour_event(&mut self, event: BehaviourEvent) {
        match event {
            BehaviourEvent::Kad(event) => self.on_kademlia_event(event),
            BehaviourEvent::Identify(event) => self.identified(event),
            BehaviourEvent::Mdns(_) => {} // what it finds is also received in mdns.rs
            BehaviourEvent::Ping(ping::Event { peer, connection, result }) => match result {
                Ok(rtt) => {
                    if let Some(reached) = self.reached.get_mut(&peer) {
                        reached.heard = Some(Instant::now());
                    }
                    self.heard_from(peer);
                    self.say(NodeEvent::Rtt { peer, rtt });
                }
                Err(error) if is_silence(&error) => self.on_silence(peer, connection),
                Err(_) => {} // it does not support ping, or its connection broke, which is reported separately
            },
            BehaviourEvent::Lent(event) => self.loans.on_event(event),
            BehaviourEvent::Limits(never) | BehaviourEvent::KeepAlive(never) => match never {},
        }
    }

    fn connected(&mut self, peer: PeerId, id: ConnectionId, endpoint: &ConnectedPoint, first: bool) {
        let address = endpoint.get_remote_address().clone();
        if self.connections.opened(peer, id, endpoint) {
            self.swarm.behaviour_mut().kad.replace_older(peer);
        }
        self.redials.connected(id, peer);
        self.keep_if_wanted(peer);
        self.heard_from(peer);
        self.close_idle();
        if first {
            let direction = if endpoint.is_dialer() { Direction::Out } else { Direction::In };
            let (program, heard, has_no_identify, identified, serves_at) = Default::default();
            let (at, since) = (address.clone(), Instant::now());
            let reached =
                Reached { direction, address: at, program, since, heard, has_no_identify, identified, serves_at };
            self.reached.insert(peer, reached);
            self.statistic(|| Statistic::Connections(self.reached.len()));
            if !transport::is_memory(&address) {
                self.statistic(|| Statistic::Met { peer, address: address.clone() });
            }
            self.say(NodeEvent::Connected { peer, direction, address: address.clone() });
            self.table_changed();
        }
        for n in self.dials.resolve(id, Some(peer)) {
            self.keep_dialed_peer(peer);
            let text = format!("connected to {} at {address}", tail(&peer));
            self.done(n, Answer::ok(text)); // after `Connected`, since a script then looks for the peer
        }
    }

    fn parted(&mut self, peer: PeerId, failure: Failure) {
        let reached = self.reached.remove(&peer);
        self.statistic(|| Statistic::Connections(self.reached.len()));
        if reached.as_ref().is_some_and(|reached| !transport::is_memory(&reached.address)) {
            self.statistic(|| Statistic::Parted(peer));
        }
        let was_kept = self.release_peer(peer);
        if let Some(reached) = reached {
            if was_kept {
                self.redial_kept_peer(peer, &reached, &failure);
            } else {
                self.on_broken(peer, &reached, &failure);
            }
        }
        self.say(NodeEvent::Disconnected { peer, failure });
        self.table_changed();
    }

    fn on_kademlia_event(&mut self, event: kademlia::Event) {
        match event {
            kademlia::Event::Kad(event) => self.on_kad_event(&event),
            kademlia::Event::Started { id, kind, key, known } => self.on_query_started(id, kind, key, known),
            kademlia::Event::Given { id, answer } => self.on_value_returned(id, answer),
            kademlia::Event::Found { id, result } => self.on_query_progressed(id, &result),
            kademlia::Event::Rpc { id, rpc } => self.message(id, rpc),
            kademlia::Event::Stepped { step, asks } => self.say(Event::Stepped { step, asks }),
            kademlia::Event::Finished { end, timed_out } => self.on_query_finished(end, timed_out),
        }
    }

    fn on_kad_event(&mut self, event: &kad::Event) {
        match *event {
            kad::Event::RoutingUpdated { peer, is_new_peer, old_peer, .. } => match (old_peer, is_new_peer) {
                (Some(old), _) => {
                    self.clear_pending(peer);
                    self.routing(peer, Change::Evicted(old), Some(ChangeCause::NoAnswer));
                }
                (None, true) => {
                    let cause = self.why_inserted(peer);
                    self.routing(peer, Change::Inserted, Some(cause));
                    self.leave_out_full_buckets();
                    self.unsent.on_new_server();
                }
                (None, false) => self.routing(peer, Change::Updated, None),
            },
            kad::Event::RoutablePeer { peer, .. } => self.on_unroutable(peer),
            kad::Event::PendingRoutablePeer { peer, .. } => self.note_pending(peer),
            kad::Event::ModeChanged { new_mode } => self.mode_is(kadscope_tap::mode(new_mode)),
            kad::Event::UnroutablePeer { .. }
            | kad::Event::InboundRequest { .. }
            | kad::Event::OutboundQueryProgressed { .. } => {}
        }
    }

    /// Reports a change in the routing table.
    pub(super) fn routing(&mut self, peer: PeerId, change: Change, cause: Option<ChangeCause>) {
        let cpl = self.cpl(&peer);
        self.say(NodeEvent::RoutingChanged(Box::new(RoutingChange { peer, cpl, change, cause })));
        self.table_changed();
    }

    /// Reports the mode, if it has changed.
    pub(super) fn mode_is(&mut self, mode: Mode) {
        if self.mode != mode {
            self.mode = mode;
            self.statistic(|| Statistic::Mode(mode));
            self.say(NodeEvent::ModeChanged { mode });
        }
    }

    fn message(&mut self, id: Option<kad::QueryId>, mut rpc: Rpc) {
        rpc.query = id.and_then(|id| self.numbers.of(id));
        self.requests.note(&rpc, Instant::now());
        if rpc.direction == Direction::In {
            self.statistic(|| Statistic::Served); // only requests are incoming
            self.note_check(&rpc);
        }
        if let Some(id) = id {
            self.on_query_message(id, &rpc);
        }
        if id.is_none() || rpc.query.is_some() {
            self.say(NodeEvent::Rpc(rpc)); // queries that started without an observer are not reported
        }
    }
}

/// Returns whether a ping failed because nothing was received. libp2p hides the first failure in a row. From the second
/// on it opens a new stream, which then times out.
fn is_silence(failure: &ping::Failure) -> bool {
    match failure {
        ping::Failure::Timeout => true,
        ping::Failure::Unsupported => false,
        ping::Failure::Other { error } => reason::of_chain(error.as_ref()) == Failure::TimedOut,
    }
}

/// Returns why listening failed. Only the innermost error gives the reason; the outer ones name a transport's layers.
pub(super) fn listen_error(error: &TransportError<io::Error>) -> CannotListen {
    let error = match error {
        TransportError::Other(error) => error,
        TransportError::MultiaddrNotSupported(_) => return CannotListen::NotSpoken,
    };
    let mut inner: &(dyn std::error::Error + 'static) = error;
    while let Some(source) = inner.source() {
        inner = source;
    }
    let text = in_words(inner);
    CannotListen::Other(if text.is_empty() { in_words(error) } else { text })
}
