//! Suggests the `hash:` form of a key when a `providers` query finds none.

use crate::{
    command::format_key,
    dht::{Kind, is_plain, name},
    state::{Query, State, queries::lookup::PeerStage},
};

/// Returns the suggestion if the key is plain text and Go or JavaScript peers responded. Applications built on those
/// implementations announce content by its multihash, never by the text itself.
pub(super) fn suggest_hash(query: &Query, state: &State) -> Option<String> {
    let is_text = std::str::from_utf8(query.key.bytes()).is_ok_and(is_plain);
    if query.kind != Kind::Providers || !is_text || name::is_cid_text(&query.key) {
        return None;
    }

    // An external program's queries cannot be repeated from here.
    if state.session.program.is_some() {
        return None;
    }

    let mut responders = query.lookup_peers().filter(|peer| peer.stage == PeerStage::Responded);
    let has_hashing_peer = responders.any(|peer| state.peers.program_traits(&peer.id).provides_by_hash());
    has_hashing_peer.then(|| {
        format!("Kubo and js-libp2p announce keys by hash; try `providers hash:{}`", format_key(&query.key, None))
    })
}
