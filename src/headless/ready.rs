//! Decides whether a script can start, or should keep waiting for its first peer.

use std::collections::HashSet;

use kadscope_engine::{
    event::Warning,
    session::Config,
    state::{PeerStatus, State, notices::NoticeKind},
};

/// Returns whether the node knows a peer that it can query.
///
/// A connection is not enough, because the peer may use another protocol. A response to a query also counts, because
/// not every peer reports its protocols.
pub(super) fn has_found_peer(state: &State) -> bool {
    state.peers.server_count() > 0 || state.queries.iter().any(|query| query.responses > 0)
}

/// The ways in which a node can find its first peer.
#[derive(Clone, Copy)]
pub(super) struct PeerSources {
    /// The number of distinct addresses that the node dials at startup.
    configured_peers: usize,
    /// Whether the node can discover other peers.
    has_discovery: bool,
}

impl PeerSources {
    /// Sources that are never exhausted, for when a peer may appear at any time.
    pub(super) const UNLIMITED: Self = Self { configured_peers: 0, has_discovery: true };

    pub(super) fn new(config: &Config) -> Self {
        match config {
            Config::Node(node) => {
                let addresses: HashSet<_> = node.peers.iter().collect();
                Self { configured_peers: addresses.len(), has_discovery: node.mdns }
            }
            Config::Demo(_) => Self { configured_peers: 0, has_discovery: false },
        }
    }

    /// Returns whether waiting is pointless: every configured peer is unreachable or does not serve this protocol, and
    /// no others can be discovered.
    ///
    /// A peer could still dial this node, but that cannot be predicted.
    pub(super) fn is_exhausted(self, state: &State) -> bool {
        if self.configured_peers == 0 || self.has_discovery {
            return false;
        }

        let non_servers = state
            .peers
            .iter()
            .filter(|peer| peer.status == PeerStatus::Connected && peer.is_server == Some(false))
            .count();
        let has_only_non_servers = state.peers.connected_count() == non_servers;
        has_only_non_servers && count_unreachable_addresses(state) + non_servers >= self.configured_peers
    }
}

fn count_unreachable_addresses(state: &State) -> usize {
    let addresses = state.notices.newest_first().filter_map(|notice| match &notice.kind {
        NoticeKind::Warning(Warning::PeerNotReached { address, .. }) => Some(address),
        _ => None,
    });
    addresses.collect::<HashSet<_>>().len()
}
