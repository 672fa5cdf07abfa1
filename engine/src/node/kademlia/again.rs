//! Repeats requests that were lost with their connection. Either side closes a connection after some idle time, and a
//! request that left just before is lost, although the peer runs. On a slow link or a busy machine this happens often.
//! kad would count the peer as failed, and leave it out of its results and of the peers where it stores.
//!
//! So this behaviour dials once more, and hands all open requests to the new connection. Meanwhile kad does not hear that the
//! old one closed. Requests are not repeated if the lost connection had been opened for them alone: then the peer itself
//! hung up.

use kadscope_tap::ToHandler;
use libp2p::{
    PeerId,
    core::ConnectedPoint,
    kad::{QueryId, QueryInfo},
    swarm::{ConnectionClosed, ConnectionId, FromSwarm, NetworkBehaviour as _, ToSwarm, dial_opts::DialOpts},
};

use super::{Kademlia, RequestId, in_flight::Delivery};
use crate::dht::RpcKind;

/// A closed connection that kad still takes to be open.
pub(super) struct Closed {
    id: ConnectionId,
    endpoint: ConnectedPoint,
}

impl Kademlia {
    /// Handles a closed connection. Returns whether its peer is dialed again, because it still owes a response.
    pub(super) fn redials(&mut self, closed: &ConnectionClosed<'_>) -> bool {
        let ConnectionClosed { peer_id: peer, connection_id: id, endpoint, remaining_established, .. } = *closed;
        if remaining_established > 0 {
            return false;
        }
        let wanted = self.tap.wanted_from(peer);
        let is_unanswered = |(id, to, kind): &RequestId| *to == peer && wanted.contains(&(*id, *kind));
        let mut unanswered: Vec<&mut Delivery> = self
            .open
            .iter_mut()
            .filter(|(request, _)| is_unanswered(request))
            .map(|(_, open)| &mut open.delivery)
            .filter(|delivery| matches!(delivery, Delivery::Sent | Delivery::SentAfterDial))
            .collect();
        let is_lost = unanswered.iter().any(|delivery| **delivery == Delivery::Sent);
        if is_lost {
            for delivery in &mut unanswered {
                **delivery = Delivery::Redialing;
            }
            self.closed.insert(peer, Closed { id, endpoint: endpoint.clone() });
            self.redial(peer);
        }
        is_lost
    }

    /// Dials a peer if its connection closed while kad takes it to be open. Returns whether that is so. (The swarm
    /// never dials a peer twice at the same time.)
    pub(super) fn redial(&mut self, peer: PeerId) -> bool {
        let Some(Closed { endpoint, .. }) = self.closed.get(&peer) else { return false };
        let address = endpoint.is_dialer().then(|| endpoint.get_remote_address().clone());
        let opts = DialOpts::peer_id(peer).addresses(address.into_iter().collect());
        self.out.push_back(ToSwarm::Dial { opts: opts.extend_addresses_through_behaviour().build() });
        true
    }

    /// Reports a closed connection to kad, if that was held back. `remaining_established` counts the peer's connections
    /// now.
    pub(super) fn admit_closing(&mut self, peer: PeerId, remaining_established: usize) {
        let Some(Closed { id: connection_id, endpoint }) = self.closed.remove(&peer) else { return };
        self.tap.on_swarm_event(FromSwarm::ConnectionClosed(ConnectionClosed {
            peer_id: peer,
            connection_id,
            endpoint: &endpoint,
            cause: None,
            remaining_established,
        }));
    }

    /// Rebuilds a request of a query's current phase, as kad makes it.
    pub(super) fn request_again(&self, query_id: QueryId, kind: RpcKind) -> Option<ToHandler> {
        let key = || self.tap.key(query_id).map(|key| key.bytes().to_vec());
        Some(match kind {
            RpcKind::FindNode => ToHandler::FindNodeReq { key: key()?, query_id },
            RpcKind::GetProviders => ToHandler::GetProvidersReq { key: key()?.into(), query_id },
            RpcKind::GetValue => ToHandler::GetRecord { key: key()?.into(), query_id },
            RpcKind::AddProvider => return None, // it has no response, so it is never repeated
            RpcKind::PutValue => match self.tap.query(&query_id)?.info() {
                QueryInfo::PutRecord { record, .. } => ToHandler::PutRecord { record: record.clone(), query_id },
                _ => return None,
            },
        })
    }
}
