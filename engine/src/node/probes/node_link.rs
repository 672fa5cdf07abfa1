//! What a task that searches for a peer can request from its node.

use tokio::sync::{mpsc, oneshot};

use crate::{
    dht::{Failure, Multiaddr, PeerId},
    event::CommandReply,
    node::peers::{SourcedAddress, dial_failure_reply},
};

/// A message from a task to the node.
pub(in crate::node) enum SearchRequest {
    Addresses { peer: PeerId, reply_tx: oneshot::Sender<Vec<SourcedAddress>> },
    Dial { peer: PeerId, addresses: Vec<Multiaddr>, reply_tx: oneshot::Sender<CommandReply> },
    Lookup(LookupRequest),
}

/// A request to look up a peer. The lookup is no longer needed once the channel has closed.
pub(in crate::node) struct LookupRequest {
    pub(in crate::node) peer: PeerId,
    pub(in crate::node) update_tx: mpsc::UnboundedSender<LookupUpdate>,
}

pub(in crate::node) enum LookupUpdate {
    /// The node now knows these addresses of the peer.
    Addresses(Vec<SourcedAddress>),
    Ended(LookupEnd),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::node) enum LookupEnd {
    /// The lookup has run to its end.
    Finished,
    /// The node is connected to the peer, which knows its own addresses best.
    Connected,
    /// The lookup was not started, because queries are paused.
    Paused,
}

/// A task's handle to its node. If the node has shut down, requests fail or find nothing.
#[derive(Clone)]
pub(in crate::node) struct NodeLink(pub(super) mpsc::UnboundedSender<SearchRequest>);

impl NodeLink {
    /// Returns the addresses that the node knows for `peer`.
    pub(in crate::node) async fn addresses(&self, peer: PeerId) -> Vec<SourcedAddress> {
        let (reply_tx, reply_rx) = oneshot::channel();
        let _ = self.0.send(SearchRequest::Addresses { peer, reply_tx });
        reply_rx.await.unwrap_or_default()
    }

    /// Has the node dial `peer` at exactly these addresses, and returns the result for a `dial` command.
    pub(super) async fn dial(&self, peer: PeerId, addresses: Vec<Multiaddr>) -> CommandReply {
        let (reply_tx, reply_rx) = oneshot::channel();
        let _ = self.0.send(SearchRequest::Dial { peer, addresses, reply_tx });
        reply_rx.await.unwrap_or_else(|_| dial_failure_reply(&Failure::GivenUp))
    }

    pub(super) fn look_up(&self, peer: PeerId) -> mpsc::UnboundedReceiver<LookupUpdate> {
        let (update_tx, update_rx) = mpsc::unbounded_channel();
        let _ = self.0.send(SearchRequest::Lookup(LookupRequest { peer, update_tx }));
        update_rx
    }
}
