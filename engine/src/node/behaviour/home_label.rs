//! Lists a node's home among its protocols, for the peers on this machine only.
//!
//! Identify thereby tells them the home before they exchange a value, and pushes any change.

use std::{
    collections::{HashMap, VecDeque},
    convert::Infallible,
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

use crate::node::{home::Home, transport};

const PREFIX: &str = "/kadscope/home/";

type Label = Either<ReadyUpgrade<StreamProtocol>, DeniedUpgrade>;

#[derive(Default)]
pub(in crate::node) struct HomeLabel {
    label: Option<StreamProtocol>,
    local_connections: HashMap<ConnectionId, PeerId>,
    pending_events: VecDeque<ToSwarm<Infallible, StreamProtocol>>,
}

impl HomeLabel {
    pub(in crate::node) fn set_home(&mut self, home: Home) {
        let label = StreamProtocol::try_from_owned(format!("{PREFIX}{home}")).expect("the prefix starts with a slash");
        for (&id, &peer_id) in &self.local_connections {
            let handler = NotifyHandler::One(id);
            self.pending_events.push_back(ToSwarm::NotifyHandler { peer_id, handler, event: label.clone() });
        }
        self.label = Some(label);
    }

    /// Removes the label from the protocols of a peer, and returns its home.
    pub(in crate::node) fn take_home(protocols: &mut Vec<StreamProtocol>) -> Option<Home> {
        let index = protocols.iter().position(|protocol| protocol.as_ref().starts_with(PREFIX))?;
        Home::parse(protocols.remove(index).as_ref().strip_prefix(PREFIX)?)
    }

    fn new_handler(&mut self, id: ConnectionId, peer: PeerId, address: &Multiaddr) -> Handler {
        // A name such as `localhost` is not resolved here.
        if !transport::is_on_this_machine(address) && !transport::is_localhost(address) {
            return Handler(None);
        }
        self.local_connections.insert(id, peer);
        Handler(self.label.clone())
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
            self.local_connections.remove(&closed.connection_id);
        }
    }

    fn on_connection_handler_event(&mut self, _: PeerId, _: ConnectionId, event: Infallible) {
        match event {}
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<Infallible, StreamProtocol>> {
        self.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

pub(in crate::node) struct Handler(Option<StreamProtocol>);

impl ConnectionHandler for Handler {
    type FromBehaviour = StreamProtocol;
    type ToBehaviour = Infallible;
    type InboundProtocol = Label;
    type OutboundProtocol = DeniedUpgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = ();

    fn listen_protocol(&self) -> SubstreamProtocol<Label, ()> {
        let label = self.0.clone().map(ReadyUpgrade::new);
        SubstreamProtocol::new(label.map_or(Either::Right(DeniedUpgrade), Either::Left), ())
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ConnectionHandlerEvent<DeniedUpgrade, (), Infallible>> {
        Poll::Pending
    }

    fn on_behaviour_event(&mut self, label: StreamProtocol) {
        self.0 = Some(label);
    }

    fn on_connection_event(&mut self, _: ConnectionEvent<'_, Label, DeniedUpgrade>) {}
}
