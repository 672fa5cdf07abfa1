//! The names of peers on the screen.

use crate::view::Scene;
use kadscope_engine::{
    dht::{PeerId, short_id},
    format::{format_peer_count, list_names},
    state::Query,
};

/// A sentence lists at most this many peers by name, and otherwise gives their number.
pub(crate) const MAX_NAMED: usize = 4;

/// Returns a peer's demo node name, if any, and the end of its peer ID. The local node is marked as such.
pub(crate) fn full(scene: &Scene, peer: &PeerId) -> String {
    let name = full_unmarked(scene, peer);
    if *peer == scene.state.session.peer { format!("{name} (this node)") } else { name }
}

/// Returns a peer's demo node name, if any, and the end of its peer ID.
pub(crate) fn full_unmarked(scene: &Scene, peer: &PeerId) -> String {
    match scene.demo.label(peer) {
        Some(name) => format!("{name} {}", short_id(peer)),
        None => short_id(peer),
    }
}

/// Returns the shortest name of a peer: that of its demo node, or else the end of its peer ID.
pub(crate) fn short(scene: &Scene, peer: &PeerId) -> String {
    scene.demo.short_name(peer)
}

/// Returns the short name, followed by the one that the node claims. The ID comes first, so that it is never cut off.
pub(crate) fn with_claimed(scene: &Scene, peer: &PeerId) -> String {
    let state = scene.state;
    let claimed = if *peer == state.session.peer {
        state.name.as_deref()
    } else {
        state.peers.get(peer).and_then(|peer| peer.name.as_deref())
    };
    let short = short(scene, peer);
    match claimed {
        Some(claimed) => format!("{short} ({claimed})"),
        None => short,
    }
}

/// Returns the short names of up to `limit` peers, and the number of the others.
pub(crate) fn format_list(scene: &Scene, peers: &[PeerId], limit: usize) -> String {
    list_names(peers.iter().map(|peer| short(scene, peer)), limit, 0)
}

/// Lists a few peers by name, or gives the number of many.
pub(crate) fn in_sentence(scene: &Scene, peers: &[PeerId]) -> String {
    if peers.len() > MAX_NAMED {
        return format_peer_count(peers.len());
    }
    let names: Vec<String> = peers.iter().map(|peer| short(scene, peer)).collect();
    match names.split_last() {
        Some((last, [])) => last.clone(),
        Some((last, others)) => format!("{} and {last}", others.join(", ")),
        None => "no peers".to_owned(),
    }
}

/// Returns the width of the longest name of a demo node, or of the title "peer".
pub(crate) fn demo_name_width(scene: &Scene) -> usize {
    format!("n{}", scene.demo.nodes.len().saturating_sub(1)).len().max("peer".len())
}

/// Returns the short name of a peer, or "you" for this node.
pub(crate) fn short_or_you(scene: &Scene, peer: &PeerId) -> String {
    if *peer == scene.state.session.peer { "you".to_owned() } else { short(scene, peer) }
}

/// Returns the key or the peer that a query looks for.
pub(crate) fn target(scene: &Scene, query: &Query) -> String {
    scene.demo.render(&scene.state.target_label(query))
}
