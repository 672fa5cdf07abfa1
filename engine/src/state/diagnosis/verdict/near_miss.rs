//! Names what the user may have meant when a query finds nothing, or looks for an unlikely key.

use crate::{
    command::{NO_LISTING, NameMatch, format_key},
    dht::{Kind, is_plain, name},
    event::RecordKind,
    format::sanitize_input,
    state::{Query, State, find::find_claims, queries::lookup::PeerStage},
};

/// Returns the command that does for another kind of record what `query` does, without its key.
fn counterpart(query: &Query, kind: RecordKind) -> &'static str {
    match (query.kind.asks_each(), kind) {
        (false, RecordKind::Value) => "get",
        (false, RecordKind::Provider) => "providers",
        (true, RecordKind::Value) => "copies",
        (true, RecordKind::Provider) => "copies --providers",
    }
}

/// Returns the kind of record that a query has looked for in vain.
fn missed_kind(query: &Query) -> Option<RecordKind> {
    let has_found_nothing = match query.kind {
        Kind::Get | Kind::Providers => query.values.is_empty() && query.providers.is_empty(),
        _ => query.copies.as_ref().is_some_and(|copies| copies.holder_count() == 0 && !copies.is_stored_locally),
    };
    has_found_nothing.then(|| RecordKind::for_query(query.kind))
}

/// Points to a record of this node that has the other kind, or whose key differs only in case.
pub(super) fn suggest(query: &Query, state: &State) -> Option<String> {
    let wants_providers = missed_kind(query)? == RecordKind::Provider;
    // An external program's queries cannot be repeated from here.
    if state.session.program.is_some() {
        return None;
    }

    let records = state.records.iter().map(|(_, record)| &record.identity);
    let mut similar = records.filter(|record| record.key.bytes().eq_ignore_ascii_case(query.key.bytes()));
    let Some(record) = similar.find(|record| record.key != query.key || record.provider().is_some() != wants_providers)
    else {
        let is_pattern = std::str::from_utf8(query.key.bytes()).is_ok_and(|key| key.contains('*'));
        return is_pattern.then(|| format!("A key is not a pattern: {NO_LISTING}"));
    };

    let (noun, kind) =
        if record.provider().is_some() { ("provider", RecordKind::Provider) } else { ("value", RecordKind::Value) };
    let command = counterpart(query, kind);
    let key = state.key_argument(RecordKind::Value, &record.key);
    Some(if record.key == query.key {
        let limit = if query.kind == Kind::Get {
            ". kadscope finds providers, but does not transfer their content"
        } else {
            ""
        };
        format!("This node knows a {noun} for this key; try `{command} {key}`{limit}")
    } else {
        format!("Keys are case-sensitive; try `{command} {key}`")
    })
}

/// Suggests the `hash:` form of a key if it is plain text and Go or JavaScript peers responded. Applications built on
/// those implementations announce content by its multihash, never by the text itself.
pub(super) fn suggest_hash(query: &Query, state: &State) -> Option<String> {
    let is_text = std::str::from_utf8(query.key.bytes()).is_ok_and(is_plain);
    let is_name = name::is_cid_text(&query.key) || is_ipns_path(query);
    if missed_kind(query)? != RecordKind::Provider || !is_text || is_name || state.session.program.is_some() {
        return None;
    }

    let mut responders = query.lookup_peers().filter(|peer| peer.stage == PeerStage::Responded);
    let has_hashing_peer = responders.any(|peer| state.peers.quirks(&peer.id).provides_by_hash());
    has_hashing_peer.then(|| {
        let command = counterpart(query, RecordKind::Provider);
        format!("Kubo and js-libp2p announce keys by hash; try `{command} hash:{}`", format_key(&query.key, None))
    })
}

/// Suggests the right command if a query about a value has a CID as its key.
pub(super) fn cid_hint(query: &Query) -> Option<String> {
    let advice = if query.kind == Kind::Put {
        "use `provide` to announce that this node has the content".to_owned()
    } else if missed_kind(query)? == RecordKind::Value {
        format!("use `{}` to find peers that have the content", counterpart(query, RecordKind::Provider))
    } else {
        return None;
    };
    name::is_cid_text(&query.key).then(|| format!("Values are not stored under CIDs; {advice}"))
}

/// Suggests the right key if a query has taken an IPNS name for a value's key or for content.
pub(super) fn ipns_hint(query: &Query) -> Option<String> {
    if missed_kind(query)? == RecordKind::Provider {
        let advice = "An IPNS name has no providers; `get` the name, and use the CID that it points to";
        return is_ipns_path(query).then(|| advice.to_owned());
    }
    let text = std::str::from_utf8(query.key.bytes()).ok()?;
    let command = counterpart(query, RecordKind::Value);
    let is_name = matches!(name::Name::parse(text), Some(name::Name::Peer(_)));
    is_name.then(|| {
        format!("To fetch the IPNS record of this name, use `{command} /ipns/{}`", text.trim_start_matches("/p2p/"))
    })
}

/// Gives the ID of a peer if `closest` has taken the name that it claims for a key.
pub(super) fn name_hint(query: &Query, state: &State) -> Option<String> {
    if query.kind != Kind::Closest || !state.typed_keys.is_bare_word(&query.key) {
        return None;
    }
    let name = std::str::from_utf8(query.key.bytes()).ok()?;
    let NameMatch::Claimed(peers) = find_claims(state, name) else { return None };
    let name = sanitize_input(name);
    Some(format!(
        "`{name}` was treated as a key; to find a peer that claims this name, use `closest {}`",
        peers.first()?
    ))
}

fn is_ipns_path(query: &Query) -> bool {
    query.key.bytes().starts_with(b"/ipns/")
}
