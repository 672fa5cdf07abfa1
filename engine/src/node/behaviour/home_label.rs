//! Lists a node's homes among its protocols.
//!
//! Identify thereby tells peers the homes before they exchange a value, and pushes any change.

use std::{
    collections::{HashMap, VecDeque},
    convert::Infallible,
    net::{IpAddr, Ipv4Addr},
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, PeerId, StreamProtocol,
    core::{
        Endpoint,
        transport::PortUse,
        upgrade::{DeniedUpgrade, ReadyUpgrade},
    },
    swarm::{
        ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm, NetworkBehaviour,
        NotifyHandler, SubstreamProtocol, ToSwarm, derive_prelude::Either, handler::ConnectionEvent,
    },
};

use crate::node::{
    home::{Gate, Label},
    transport,
};

const PREFIX: &str = "/kadscope/home/";

type Upgrade = Either<ReadyUpgrade<StreamProtocol>, DeniedUpgrade>;

pub(in crate::node) struct HomeLabel {
    gate: Gate,
    /// The peer of each connection, and its address unless it was dialed by name.
    connections: HashMap<ConnectionId, (PeerId, Option<IpAddr>)>,
    pending_events: VecDeque<ToSwarm<Infallible, Option<StreamProtocol>>>,
}

impl HomeLabel {
    pub(in crate::node) fn new(gate: Gate) -> Self {
        Self { gate, connections: HashMap::new(), pending_events: VecDeque::new() }
    }

    /// Gives every connection its present label.
    pub(in crate::node) fn update(&mut self) {
        for (&id, &(peer_id, ip)) in &self.connections {
            let event = self.protocol_for(&peer_id, ip);
            self.pending_events.push_back(ToSwarm::NotifyHandler { peer_id, handler: NotifyHandler::One(id), event });
        }
    }

    /// Removes the label from the protocols of a peer, and returns it. Only a confined node has one.
    pub(in crate::node) fn take(protocols: &mut Vec<StreamProtocol>) -> Option<Label> {
        let index = protocols.iter().position(|protocol| protocol.as_ref().starts_with(PREFIX))?;
        Some(Label::parse(&protocols.remove(index).as_ref()[PREFIX.len()..]))
    }

    fn new_handler(&mut self, id: ConnectionId, peer: PeerId, address: &Multiaddr) -> Handler {
        let localhost = transport::is_localhost(address).then_some(Ipv4Addr::LOCALHOST.into());
        let ip = transport::canonical_ip(address).or(localhost);
        self.connections.insert(id, (peer, ip));
        Handler(self.protocol_for(&peer, ip))
    }

    fn protocol_for(&self, peer: &PeerId, ip: Option<IpAddr>) -> Option<StreamProtocol> {
        let label = self.gate.lock().label_for(peer, ip);
        StreamProtocol::try_from_owned(format!("{PREFIX}{label}")).ok()
    }
}

impl NetworkBehaviour for HomeLabel {
    type ConnectionHandler = Handler;
    type ToSwarm = Infallible;

    fn handle_established_inbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        _: &Multiaddr,
        remote: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.new_handler(id, peer, remote))
    }

    fn handle_established_outbound_connection(
        &mut self,
        id: ConnectionId,
        peer: PeerId,
        remote: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(self.new_handler(id, peer, remote))
    }

    fn on_swarm_event(&mut self, event: FromSwarm<'_>) {
        if let FromSwarm::ConnectionClosed(closed) = event {
            self.connections.remove(&closed.connection_id);
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: Infallible) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, Option<StreamProtocol>>> {
        self.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

pub(in crate::node) struct Handler(Option<StreamProtocol>);

impl ConnectionHandler for Handler {
    type FromBehaviour = Option<StreamProtocol>;
    type ToBehaviour = Infallible;
    type InboundProtocol = Upgrade;
    type OutboundProtocol = DeniedUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Upgrade, ()> {
        let label = self.0.clone().map(ReadyUpgrade::new);
        SubstreamProtocol::new(label.map_or(Either::Right(DeniedUpgrade), Either::Left), ())
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<DeniedUpgrade, (), Infallible>> {
        Poll::Pending
    }

    fn on_behaviour_event(&mut self, label: Option<StreamProtocol>) {
        self.0 = label;
    }

    fn on_connection_event(&mut self, _: ConnectionEvent<'_, Upgrade, DeniedUpgrade>) {}
}
