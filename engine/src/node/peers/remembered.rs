//! Rejoins the network through the peers that were in the routing table when the node last ran.
//!
//! Each of them is dialed at most once. A peer enters the routing table only if it responds, and is then treated like
//! any other entry.

use std::collections::{HashMap, HashSet, VecDeque};

use libp2p::swarm::{ConnectionId, dial_opts::DialOpts};
use tracing::info;

use super::Peers;
use crate::{
    data::cache::SavedPeer,
    dht::{MAX_K, Multiaddr, NodeEvent, PeerId, Via, strip_peer_id},
    node::{context::Context, home::Gate, log_target, message_size::MAX_REPORTED_ADDRESSES},
};

/// The number of peers that are dialed at startup. Another one is dialed for each that fails.
const STARTUP_DIALS: usize = 8;
/// The limit on remembered peers, which is about the size of a routing table on the public IPFS network.
const MAX_PEERS: usize = 256;

#[derive(Default)]
pub(super) struct RememberedPeers {
    /// The peers, starting with those that are most likely to be running.
    peers: Vec<SavedPeer>,
    /// The peers of the last run that have not been dialed.
    untried: VecDeque<SavedPeer>,
    dialing: HashMap<ConnectionId, PeerId>,
    /// The peers of the last run whose dial has failed.
    unreachable: HashSet<PeerId>,
}

impl RememberedPeers {
    pub(super) fn on_connected(&mut self, id: ConnectionId) {
        self.dialing.remove(&id);
    }

    /// Drops a peer that must not return to the routing table.
    pub(super) fn forget(&mut self, peer: PeerId) {
        self.peers.retain(|saved| saved.peer != peer);
        self.untried.retain(|saved| saved.peer != peer);
    }

    /// Adds a server that may say goodbye before the next save.
    pub(super) fn on_met(&mut self, peer: PeerId, addresses: &[Multiaddr]) {
        let addresses = addresses.iter().take(MAX_REPORTED_ADDRESSES).cloned().map(strip_peer_id).collect();
        self.peers.retain(|saved| saved.peer != peer);
        self.peers.insert(0, SavedPeer { peer, addresses });
        self.peers.truncate(MAX_PEERS);
    }

    /// Dials another peer if the failed dial was to a remembered one.
    pub(super) fn on_dial_failed(&mut self, ctx: &mut Context, id: ConnectionId) {
        if let Some(peer) = self.dialing.remove(&id) {
            self.unreachable.insert(peer);
            self.dial_next(ctx);
        }
    }

    fn dial_next(&mut self, ctx: &mut Context) {
        while let Some(SavedPeer { peer, addresses }) = self.untried.pop_front() {
            // Use a new port, because nodes that restart together dial each other at the same time.
            let opts = DialOpts::peer_id(peer).addresses(addresses.clone()).allocate_new_port().build();
            let id = opts.connection_id();
            // This fails if the peer is already connected or being dialed.
            if ctx.swarm.dial(opts).is_ok() {
                info!(target: log_target::DIAL, node = %ctx.local_peer_id, %peer, "dialing a peer of the last run");
                ctx.emit(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses });
                self.dialing.insert(id, peer);
                return;
            }
        }
    }
}

impl Peers {
    /// Dials some of the peers of the last run.
    pub(in crate::node) fn dial_remembered_peers(&mut self, ctx: &mut Context, mut peers: Vec<SavedPeer>) {
        peers.retain(|saved| saved.peer != ctx.local_peer_id);
        peers.truncate(MAX_PEERS);
        self.remembered.untried = peers.iter().cloned().collect();
        self.remembered.peers = peers;
        for _ in 0..STARTUP_DIALS {
            self.remembered.dial_next(ctx);
        }
    }

    /// Returns the peers for the next run: those in the routing table, connected ones first, and then earlier ones.
    ///
    /// Earlier peers matter because a table shrinks while a cluster shuts down, and stays empty while this machine is
    /// offline.
    pub(in crate::node) fn peers_to_remember(&mut self, ctx: &mut Context) -> Vec<SavedPeer> {
        let entries = kadscope_tap::table::entries(ctx.kad()).into_iter();
        let mut peers: Vec<SavedPeer> = entries
            .map(|(peer, addresses)| {
                let addresses = addresses.into_iter().take(MAX_REPORTED_ADDRESSES).map(strip_peer_id).collect();
                SavedPeer { peer, addresses }
            })
            .collect();
        peers.sort_by_key(|saved| !self.connected.contains_key(&saved.peer));

        // A failed dial says something about a peer only if this node can reach others.
        let is_online = peers.first().is_some_and(|saved| self.connected.contains_key(&saved.peer));
        let in_table: HashSet<PeerId> = peers.iter().map(|saved| saved.peer).collect();
        let earlier = self.remembered.peers.iter().filter(|saved| {
            let is_gone = is_online && self.remembered.unreachable.contains(&saved.peer);
            !is_gone && !in_table.contains(&saved.peer)
        });
        let wanted = if is_online { MAX_K } else { MAX_PEERS };
        peers.extend(earlier.take(wanted.saturating_sub(peers.len())).cloned());
        // The next run admits its saved peers anywhere, so they must be those of its homes.
        if let Some(homes) = ctx.gate.as_ref().map(Gate::lock).filter(|homes| homes.has_home()) {
            peers.retain(|saved| homes.knows(&saved.peer));
        }
        peers.truncate(MAX_PEERS);

        self.remembered.unreachable.retain(|peer| !in_table.contains(peer));
        self.remembered.peers.clone_from(&peers);
        peers
    }
}
