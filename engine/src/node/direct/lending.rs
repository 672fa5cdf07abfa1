//! The node lends a connection to a client whose own was refused. Kubo accepts 8 per IPv4 address, which a class behind
//! one router has used up.

use std::collections::HashMap;

use libp2p::request_response::{self, OutboundRequestId};
use tokio::sync::{mpsc, oneshot};

use super::{
    client::Identified,
    wire::{self, Request, Response},
};
use crate::{
    dht::{Failure, Multiaddr, PeerId, without_peer},
    node::Node,
};

/// The address of a connected peer, and what it has reported of itself.
type Connected = (Multiaddr, Option<Identified>);
type Reply = oneshot::Sender<Result<Response, Failure>>;

/// What a client wants from the node. If the peer is not connected, the sender is dropped.
pub(in crate::node) enum Loan {
    Connection(oneshot::Sender<Connected>),
    Request(Request, Reply),
}

/// The node's side.
pub(in crate::node) struct Loans {
    pub(in crate::node) lender: Lender,
    pub(in crate::node) wanted: mpsc::UnboundedReceiver<(PeerId, Loan)>,
    sent: HashMap<OutboundRequestId, Reply>,
}

impl Loans {
    pub(in crate::node) fn new() -> Self {
        let (lender, wanted) = mpsc::unbounded_channel();
        Self { lender: Lender(lender), wanted, sent: HashMap::new() }
    }

    pub(in crate::node) fn on_event(&mut self, event: request_response::Event<Request, Response>) {
        let Some((id, outcome)) = wire::outcome(event) else { return };
        let _ = self.sent.remove(&id).map(|reply| reply.send(outcome)); // the client may have given up
    }
}

/// The side of the clients.
#[derive(Clone)]
pub(in crate::node) struct Lender(mpsc::UnboundedSender<(PeerId, Loan)>);

impl Lender {
    pub(super) async fn connection(&self, peer: PeerId) -> Option<Connected> {
        let (reply, connected) = oneshot::channel();
        self.0.send((peer, Loan::Connection(reply))).ok()?;
        connected.await.ok()
    }

    pub(super) async fn ask(&self, peer: PeerId, request: Request) -> Result<Response, Failure> {
        let (reply, response) = oneshot::channel();
        let _ = self.0.send((peer, Loan::Request(request, reply))); // the node may have ended
        response.await.unwrap_or(Err(Failure::ClosedThere))
    }
}

impl Node {
    pub(in crate::node) fn lend(&mut self, peer: PeerId, loan: Loan) {
        let (Some(reached), Some(lent)) = (self.reached.get(&peer), self.swarm.behaviour_mut().lent.as_mut()) else {
            return;
        };
        match loan {
            Loan::Connection(reply) => {
                _ = reply.send((without_peer(reached.address.clone()), reached.identified.clone()));
            }
            Loan::Request(request, reply) => _ = self.loans.sent.insert(lent.send_request(&peer, request), reply),
        }
    }
}
