//! Keeps a node on a local network from entering the public IPFS DHT, whose protocol name is also kadscope's default.
//!
//! mDNS finds a Kubo server nearby, and its responses would lead every lookup and value to public peers. It is known by
//! the second DHT that it serves. Once the user has chosen such a peer, all of them are admitted.

use std::collections::{HashMap, HashSet};

use libp2p::{
    identify,
    swarm::{ConnectionId, StreamUpgradeError},
};

use super::Peers;
use crate::{
    dht::{LAN_PROTOCOL, PROTOCOL, PeerId},
    event::Event,
    node::{context::Context, kademlia::Screening},
};

#[derive(Default)]
pub(super) struct IpfsNodes {
    are_wanted: bool,
    /// The peers that the user has passed to `add`.
    added: HashSet<PeerId>,
    /// The connected peers that are excluded, with their latest identify message.
    pub(super) excluded: HashMap<PeerId, (ConnectionId, identify::Info)>,
}

impl Peers {
    /// Decides whether kad may use a peer whose identify has ended. This must precede all else that follows from it.
    pub(in crate::node) fn screen(&mut self, ctx: &mut Context, event: &identify::Event) {
        let (peer, connection, info) = match event {
            _ if !ctx.config.screens_ipfs_nodes() => return,
            identify::Event::Received { peer_id, connection_id, info } => (*peer_id, *connection_id, info),
            // After any other error, the peer may yet identify itself. If it does not, its connection's timer admits it.
            identify::Event::Error { peer_id, error: StreamUpgradeError::NegotiationFailed, .. }
                if !self.ipfs_nodes.excluded.contains_key(peer_id) =>
            {
                ctx.kademlia_mut().set_verdict(*peer_id, Screening::Admitted);
                return;
            }
            _ => return,
        };

        let serves_both = serves(info, LAN_PROTOCOL) && serves(info, PROTOCOL);
        self.ipfs_nodes.are_wanted |= serves_both && self.is_chosen(ctx, peer);
        // Kubo starts as a client of the public DHT, and may become a server at any time.
        let is_excluded = serves(info, LAN_PROTOCOL) && !self.ipfs_nodes.are_wanted;
        ctx.kademlia_mut().set_verdict(peer, if is_excluded { Screening::Excluded } else { Screening::Admitted });

        if is_excluded {
            self.ipfs_nodes.excluded.insert(peer, (connection, info.clone()));
        } else {
            self.ipfs_nodes.excluded.remove(&peer);
        }
        if serves_both {
            ctx.emit(Event::IpfsNode { peer, is_excluded });
        }
    }

    /// Returns whether a peer that has been screened is a server of this node's DHT.
    pub(in crate::node) fn is_admitted_server(&self, ctx: &Context, peer: &PeerId, info: &identify::Info) -> bool {
        serves(info, &ctx.config.protocol) && !self.ipfs_nodes.excluded.contains_key(peer)
    }

    /// Returns the identify event of an excluded peer that the user's choice has admitted since.
    pub(in crate::node) fn next_readmitted(&self, ctx: &Context) -> Option<identify::Event> {
        let (peer, (connection, info)) = self.ipfs_nodes.excluded.iter().find(|(peer, (_, info))| {
            self.ipfs_nodes.are_wanted || (serves(info, PROTOCOL) && self.is_chosen(ctx, **peer))
        })?;
        Some(identify::Event::Received { peer_id: *peer, connection_id: *connection, info: info.clone() })
    }

    pub(in crate::node) fn on_added_by_user(&mut self, peer: PeerId) {
        self.ipfs_nodes.added.insert(peer);
    }

    fn is_chosen(&self, ctx: &Context, peer: PeerId) -> bool {
        self.is_named(ctx, peer) || self.ipfs_nodes.added.contains(&peer)
    }
}

fn serves(info: &identify::Info, protocol: &str) -> bool {
    info.protocols.iter().any(|served| *served == protocol)
}
