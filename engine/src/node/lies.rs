//! Malicious nodes for demonstrating attacks. A liar acknowledges `PUT_VALUE` requests without storing anything, never
//! returns a record, and only refers requesters to other liars.
//!
//! **A node can only lie if it cannot communicate with other processes.** A node that listens only on memory addresses
//! has no other transport, so its responses never leave the process. [`ResponseForger::new`] checks this for every node,
//! regardless of how it was started. Nothing in this module is public, so only the demo network can create liars.

use std::{collections::HashMap, sync::Arc};

use kadscope_tap::{FromHandler, ToHandler};
use libp2p::{
    Multiaddr, PeerId,
    kad::{ConnectionType, KadPeer, RecordKey},
};
use parking_lot::RwLock;

use super::Config;
use crate::dht::{Direction, Key, MAX_K, Phase, Position, Reply, Rpc, RpcKind};

/// The set of nodes in a demo network that are currently lying. Clones share the same set.
#[derive(Clone, Debug, Default)]
pub(crate) struct LiarSet(Arc<RwLock<HashMap<PeerId, LiarContact>>>);

#[derive(Debug)]
struct LiarContact {
    position: Position,
    address: Multiaddr,
}

impl LiarSet {
    /// Replaces the set of liars.
    pub(crate) fn set(&self, liars: impl Iterator<Item = (PeerId, Multiaddr)>) {
        let contacts =
            liars.map(|(peer, address)| (peer, LiarContact { position: Position::from_peer(&peer), address }));
        *self.0.write() = contacts.collect();
    }
}

/// Forges a node's responses while the node is a member of a [`LiarSet`].
pub(super) struct ResponseForger {
    me: PeerId,
    liars: LiarSet,
}

/// A forged response, with the kind and key of the request that it belongs to.
pub(super) struct ForgedResponse {
    /// The message to send, or `None` if this kind of request has no response.
    pub(super) message: Option<ToHandler>,
    pub(super) kind: RpcKind,
    pub(super) key: Key,
}

impl ForgedResponse {
    /// Describes the request for this node's events. Nothing was stored, and at most closer peers were returned.
    pub(super) fn to_rpc(&self, peer: PeerId) -> Rpc {
        let reply = match &self.message {
            Some(
                ToHandler::FindNodeRes { closer_peers, .. }
                | ToHandler::GetRecordRes { closer_peers, .. }
                | ToHandler::GetProvidersRes { closer_peers, .. },
            ) => Reply::Closer(closer_peers.len()),
            _ => Reply::Ignored,
        };
        Rpc {
            direction: Direction::In,
            kind: self.kind,
            phase: Phase::Asked { after_dial: false },
            peer,
            key: Some(self.key.clone()),
            query: None,
            late: false,
            reply: Some(reply),
        }
    }
}

impl ResponseForger {
    /// Returns `None` if the node can communicate with another process, because such a node must never lie.
    pub(super) fn new(config: &Config, liars: LiarSet) -> Option<Self> {
        config.is_isolated().then(|| Self { me: config.identity.public().to_peer_id(), liars })
    }

    pub(super) fn is_lying(&self) -> bool {
        self.liars.0.read().contains_key(&self.me)
    }

    /// Forges the response to a request. Returns `None` if this node is currently honest or the event is no request.
    pub(super) fn forge_response(&self, requester: &PeerId, request: &FromHandler) -> Option<ForgedResponse> {
        if !self.is_lying() {
            return None;
        }

        let closer_peers = |key: &[u8]| self.closest_liars(requester, &Position::from_preimage(key));
        let to_key = |key: &RecordKey| Key::new(key.to_vec());
        let (kind, key, message) = match request {
            FromHandler::FindNodeReq { key, request_id } => {
                let message = ToHandler::FindNodeRes { closer_peers: closer_peers(key), request_id: *request_id };
                (RpcKind::FindNode, Key::new(&key[..]), message)
            }
            FromHandler::GetRecord { key, request_id } => {
                let message = ToHandler::GetRecordRes {
                    record: None,
                    closer_peers: closer_peers(key.as_ref()),
                    request_id: *request_id,
                };
                (RpcKind::GetValue, to_key(key), message)
            }
            FromHandler::GetProvidersReq { key, request_id } => {
                let message = ToHandler::GetProvidersRes {
                    closer_peers: closer_peers(key.as_ref()),
                    provider_peers: Vec::new(),
                    request_id: *request_id,
                };
                (RpcKind::GetProviders, to_key(key), message)
            }
            FromHandler::PutRecord { record, request_id } => {
                let message = ToHandler::PutRecordRes {
                    key: record.key.clone(),
                    value: record.value.clone(),
                    request_id: *request_id,
                };
                (RpcKind::PutValue, to_key(&record.key), message)
            }
            FromHandler::AddProvider { key, .. } => {
                return Some(ForgedResponse { message: None, kind: RpcKind::AddProvider, key: to_key(key) });
            }
            _ => return None,
        };
        Some(ForgedResponse { message: Some(message), kind, key })
    }

    /// Returns the other liars that are closest to `target`, as many as an honest node would return.
    fn closest_liars(&self, requester: &PeerId, target: &Position) -> Vec<KadPeer> {
        let liars = self.liars.0.read();
        let mut closest: Vec<_> = liars
            .iter()
            .filter(|(peer, _)| **peer != self.me && *peer != requester)
            .map(|(peer, liar)| (liar.position.distance(target), peer, &liar.address))
            .collect();
        if closest.len() > MAX_K {
            closest.select_nth_unstable(MAX_K);
            closest.truncate(MAX_K);
        }
        closest.sort_unstable();

        closest
            .into_iter()
            .map(|(_, peer, address)| KadPeer {
                node_id: *peer,
                multiaddrs: vec![address.clone()],
                connection_ty: ConnectionType::Connected,
            })
            .collect()
    }
}

#[cfg(test)]
mod tests {
    use libp2p::identity::Keypair;

    use super::*;

    #[test]
    fn only_isolated_nodes_lie() {
        let addresses = |text: &str| vec![text.parse().expect("a multiaddr")];
        let isolated = Config { listen: addresses("/memory/1"), ..Config::new(Keypair::generate_ed25519()) };
        let me = isolated.identity.public().to_peer_id();
        let liars = LiarSet::default();
        liars.set([(me, isolated.listen[0].clone())].into_iter());
        let is_lying =
            |config: &Config| ResponseForger::new(config, liars.clone()).is_some_and(|forger| forger.is_lying());
        assert!(is_lying(&isolated));

        let tcp = addresses("/ip4/127.0.0.1/tcp/0");
        let quic = addresses("/ip6/::1/udp/0/quic-v1");
        let memory_and_tcp = [addresses("/memory/1"), tcp.clone()].concat();
        for config in [
            // A node without listen addresses has all transports.
            Config { listen: Vec::new(), ..isolated.clone() },
            Config { listen: tcp.clone(), ..isolated.clone() },
            Config { listen: memory_and_tcp, ..isolated.clone() },
            Config { peers: quic, ..isolated.clone() },
            Config { external: tcp, ..isolated.clone() },
            Config { mdns: crate::node::MdnsChoice::On, ..isolated.clone() },
        ] {
            assert!(!is_lying(&config), "{config:?}");
        }
    }
}
