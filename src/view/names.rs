//! The names of peers on the screen.

use super::Scene;
use kadscope_engine::dht::{PeerId, some_names, tail};

/// Returns the name of a peer: that of its demo node, if any, and the end of its peer ID. Marks this node.
pub(super) fn full(scene: &Scene, peer: &PeerId) -> String {
    let called = called(scene, peer);
    if *peer == scene.state.session.peer { format!("{called} (this node)") } else { called }
}

/// Returns the same without marking this node.
pub(super) fn called(scene: &Scene, peer: &PeerId) -> String {
    match scene.demo.name(peer) {
        Some(name) => format!("{name} {}", tail(peer)),
        None => tail(peer),
    }
}

/// Returns the shortest name of a peer: that of its demo node, or else the end of its peer ID.
pub(super) fn short(scene: &Scene, peer: &PeerId) -> String {
    scene.demo.name(peer).unwrap_or_else(|| tail(peer))
}

/// Returns the short names of up to `most` peers, and the number of the others.
pub(super) fn several(scene: &Scene, peers: &[PeerId], most: usize) -> String {
    some_names(peers.iter().map(|peer| short(scene, peer)), most, 0)
}
