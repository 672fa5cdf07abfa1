//! Opens and accepts the streams of an AutoNAT v2 client. The `reachability` part exchanges the messages.
//!
//! libp2p's own client checks each address only once, does not report a refusal, and announces what it confirms.

use std::{
    collections::VecDeque,
    task::{Context, Poll},
};

use libp2p::{
    Multiaddr, PeerId, Stream, StreamProtocol,
    core::{Endpoint, transport::PortUse, upgrade::ReadyUpgrade},
    swarm::{
        ConnectionDenied, ConnectionHandler, ConnectionHandlerEvent, ConnectionId, FromSwarm, NetworkBehaviour,
        NotifyHandler, SubstreamProtocol, ToSwarm, handler::ConnectionEvent,
    },
};
use tokio::sync::oneshot;

/// The protocol that AutoNAT servers offer.
pub(in crate::node) const DIAL_REQUEST_PROTOCOL: StreamProtocol = StreamProtocol::new("/libp2p/autonat/2/dial-request");
pub(super) const DIAL_BACK_PROTOCOL: StreamProtocol = StreamProtocol::new("/libp2p/autonat/2/dial-back");

/// Receives a stream. It is dropped if the stream cannot be opened.
type StreamSender = oneshot::Sender<Stream>;
type Upgrade = ReadyUpgrade<StreamProtocol>;
type HandlerEvent = ConnectionHandlerEvent<Upgrade, StreamSender, Box<Stream>>;

/// A stream that a server has opened after dialing this node.
#[derive(Debug)]
pub(in crate::node) struct DialBack {
    pub(in crate::node) peer: PeerId,
    pub(in crate::node) connection: ConnectionId,
    pub(in crate::node) stream: Box<Stream>,
}

#[derive(Default)]
pub(in crate::node) struct AutoNat {
    pending_events: VecDeque<ToSwarm<DialBack, StreamSender>>,
}

impl AutoNat {
    /// Opens a stream for a request to a server.
    pub(in crate::node) fn open_stream(
        &mut self,
        server: PeerId,
        connection: ConnectionId,
    ) -> oneshot::Receiver<Stream> {
        let (sender, receiver) = oneshot::channel();
        let handler = NotifyHandler::One(connection);
        self.pending_events.push_back(ToSwarm::NotifyHandler { peer_id: server, handler, event: sender });
        receiver
    }
}

impl NetworkBehaviour for AutoNat {
    type ConnectionHandler = Handler;
    type ToSwarm = DialBack;

    fn handle_established_inbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: &Multiaddr,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(Handler::new(Endpoint::Listener))
    }

    fn handle_established_outbound_connection(
        &mut self,
        _: ConnectionId,
        _: PeerId,
        _: &Multiaddr,
        _: Endpoint,
        _: PortUse,
    ) -> Result<Handler, ConnectionDenied> {
        Ok(Handler::new(Endpoint::Dialer))
    }

    fn on_swarm_event(&mut self, _: FromSwarm<'_>) {}

    fn on_connection_handler_event(&mut self, peer: PeerId, connection: ConnectionId, stream: Box<Stream>) {
        self.pending_events.push_back(ToSwarm::GenerateEvent(DialBack { peer, connection, stream }));
    }

    // No waker is needed: the node polls the swarm again after each call of `open_stream`.
    fn poll(&mut self, _: &mut Context<'_>) -> Poll<ToSwarm<DialBack, StreamSender>> {
        self.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }
}

/// The state is boxed, because each connection of a demo node reserves the space for this handler without using it.
pub(in crate::node) struct Handler(Box<HandlerState>);

struct HandlerState {
    role: Endpoint,
    pending_events: VecDeque<HandlerEvent>,
}

impl Handler {
    fn new(role: Endpoint) -> Self {
        Self(Box::new(HandlerState { role, pending_events: VecDeque::new() }))
    }
}

impl ConnectionHandler for Handler {
    type FromBehaviour = StreamSender;
    type ToBehaviour = Box<Stream>;
    type InboundProtocol = Upgrade;
    type OutboundProtocol = Upgrade;
    type InboundOpenInfo = ();
    type OutboundOpenInfo = StreamSender;

    fn listen_protocol(&self) -> SubstreamProtocol<Upgrade, ()> {
        SubstreamProtocol::new(ReadyUpgrade::new(DIAL_BACK_PROTOCOL), ())
    }

    fn poll(&mut self, _: &mut Context<'_>) -> Poll<HandlerEvent> {
        self.0.pending_events.pop_front().map_or(Poll::Pending, Poll::Ready)
    }

    fn on_behaviour_event(&mut self, sender: StreamSender) {
        let protocol = SubstreamProtocol::new(ReadyUpgrade::new(DIAL_REQUEST_PROTOCOL), sender);
        self.0.pending_events.push_back(ConnectionHandlerEvent::OutboundSubstreamRequest { protocol });
    }

    fn on_connection_event(&mut self, event: ConnectionEvent<'_, Upgrade, Upgrade, (), StreamSender>) {
        match event {
            // A dial-back over a connection that this node has opened would prove nothing.
            ConnectionEvent::FullyNegotiatedInbound(inbound) if self.0.role.is_listener() => {
                self.0.pending_events.push_back(ConnectionHandlerEvent::NotifyBehaviour(Box::new(inbound.protocol)));
            }
            ConnectionEvent::FullyNegotiatedOutbound(outbound) => {
                // The request may have timed out.
                let _ = outbound.info.send(outbound.protocol);
            }
            _ => {}
        }
    }
}
