//! Suggests the `hash:` form of a key when a `providers` query finds none.

use crate::{
    command::typed,
    dht::{Kind, is_plain, name},
    state::{Query, State, lookup::Stage},
};

/// Returns the suggestion if the key is plain text and Go or JavaScript peers responded. Applications built on those
/// implementations announce content by its multihash, never by the text itself.
pub(super) fn suggest_hash(query: &Query, state: &State) -> Option<String> {
    let is_text = std::str::from_utf8(query.key.bytes()).is_ok_and(is_plain);
    if query.kind != Kind::Providers || !is_text || name::is_text_of_cid(&query.key) {
        return None;
    }

    // An external program's queries cannot be repeated from here.
    if state.session.program.is_some() {
        return None;
    }

    let mut responders = query.hops().filter(|peer| peer.stage == Stage::Answered);
    let has_hashing_peer = responders.any(|peer| state.peers.program_traits(&peer.peer).provides_by_hash());
    has_hashing_peer
        .then(|| format!("Kubo and js-libp2p announce a key by its hash: try `providers hash:{}`", typed(&query.key)))
}
