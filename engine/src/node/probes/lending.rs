//! Lets a client borrow the node's connection to a peer that accepts no second one. The peer may be behind a firewall,
//! or be Kubo, whose 8 connections per IPv4 address a class behind a single router quickly uses up.

use std::{collections::HashMap, time::Duration};

use tokio::sync::{mpsc, oneshot};

use crate::{
    dht::{Direction, Failure, Multiaddr, PeerId, strip_peer_id},
    node::{
        context::Context,
        exchanges::ExchangeId,
        home::Ruling,
        peers::{IdentifyInfo, Peers},
        transport,
        wire::{self, DirectRequest, Response},
    },
};

/// What the node knows about a peer that it is connected to.
pub(super) struct ConnectionInfo {
    pub(super) address: Multiaddr,
    pub(super) direction: Direction,
    pub(super) identified: Option<IdentifyInfo>,
    pub(super) round_trip: Option<Duration>,
    is_away: bool,
}

type ResponseSender = oneshot::Sender<Result<Response, Failure>>;

/// A message from a client to the node. If the peer is not connected, the node drops the reply channel.
pub(in crate::node) struct LoanRequest {
    peer: PeerId,
    kind: LoanKind,
}

enum LoanKind {
    /// Asks whether there is a connection to borrow.
    Connection(oneshot::Sender<ConnectionInfo>),
    /// Sends a request over the node's connection.
    Send(DirectRequest, ResponseSender),
}

/// The node's end of the channel, and the requests that it has sent on behalf of clients.
pub(super) struct Loans {
    lender: Lender,
    request_rx: mpsc::UnboundedReceiver<LoanRequest>,
    in_flight: HashMap<ExchangeId, ResponseSender>,
}

impl Loans {
    pub(super) fn new() -> Self {
        let (tx, rx) = mpsc::unbounded_channel();
        Self { lender: Lender(tx), request_rx: rx, in_flight: HashMap::new() }
    }

    /// Returns a handle for a new client.
    pub(super) fn lender(&self) -> Lender {
        self.lender.clone()
    }

    /// Waits for the next request from a client. This method is cancel safe.
    pub(super) async fn next_request(&mut self) -> Option<LoanRequest> {
        self.request_rx.recv().await
    }

    pub(super) fn on_request(&mut self, ctx: &mut Context, peers: &Peers, LoanRequest { peer, kind }: LoanRequest) {
        let Some(connected) = peers.connected().get(&peer) else { return };
        let round_trip = ctx.kademlia().round_trip(&peer);
        let gate = ctx.gate.as_ref().zip(transport::canonical_ip(&connected.address));
        let is_away = gate.is_some_and(|(gate, ip)| gate.lock().judge_stranger(ip) == Ruling::Away);
        let Some(behaviour) = ctx.swarm.behaviour_mut().lent.as_mut() else { return };

        match kind {
            LoanKind::Connection(reply_tx) => {
                let address = strip_peer_id(connected.address.clone());
                let _ = reply_tx.send(ConnectionInfo {
                    address,
                    direction: connected.direction,
                    identified: connected.identified.clone(),
                    round_trip,
                    is_away,
                });
            }
            LoanKind::Send(request, reply_tx) => {
                let request_id = behaviour.send_request(peer, request);
                self.in_flight.insert(request_id, reply_tx);
            }
        }
    }

    /// Forwards a response or failure to the client that is waiting for it.
    pub(super) fn on_event(&mut self, event: wire::Event) {
        if let wire::Event::Finished { id, result, .. } = event
            && let Some(reply_tx) = self.in_flight.remove(&id)
        {
            // The client may have timed out.
            let _ = reply_tx.send(result.map_err(wire::to_failure));
        }
    }
}

/// A handle through which clients use the node's connections.
#[derive(Clone)]
pub(in crate::node) struct Lender(mpsc::UnboundedSender<LoanRequest>);

impl Lender {
    /// Returns a handle that finds no connection.
    pub(super) fn disconnected() -> Self {
        Self(mpsc::unbounded_channel().0)
    }

    /// Returns `None` if the node has no connection to `peer` that it can lend.
    pub(super) async fn connection_info(&self, peer: PeerId) -> Option<ConnectionInfo> {
        let (reply_tx, reply_rx) = oneshot::channel();
        self.0.send(LoanRequest { peer, kind: LoanKind::Connection(reply_tx) }).ok()?;
        reply_rx.await.ok()
    }

    /// Returns whether the node and a connected peer have left their home together. The peer refuses a temporary ID then.
    pub(super) async fn is_away_with(&self, peer: PeerId) -> bool {
        self.connection_info(peer).await.is_some_and(|connection| connection.is_away)
    }

    pub(super) async fn send_request(&self, peer: PeerId, request: DirectRequest) -> Result<Response, Failure> {
        let (reply_tx, reply_rx) = oneshot::channel();
        // If the node has shut down, this drops `reply_tx`, which is reported as a closed connection below.
        let _ = self.0.send(LoanRequest { peer, kind: LoanKind::Send(request, reply_tx) });
        reply_rx.await.unwrap_or(Err(Failure::ClosedThere))
    }
}
