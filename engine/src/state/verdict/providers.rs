//! Verdicts on announcing that this node provides a key, and on finding the peers that do.

use std::fmt::Write as _;

use super::{
    failed,
    failures::{Failures, overtime},
    ok,
    values::{none_has_it, not_sent, not_sent_to},
};
use crate::{
    dht::{Kind, PeerId, ProgramTraits, Verdict, peers, tail, tails, times, verdict::Code},
    state::{Query, State, lookup::Storing},
};

/// Providers listed.
const MAX_NAMED: usize = 5;

pub(super) fn provide(query: &Query, state: &State) -> Verdict {
    let unreached = query.hops().filter(|hop| hop.store == Some(Storing::Failed));
    let unreached = Failures::of(query.unstored, unreached.filter_map(|hop| hop.failure.as_ref()));
    let sent = query.stored.len();
    if sent == 0 {
        let why = match query.stores {
            0 => not_sent(query, state),
            answered => (Code::KeptHere, not_announced(answered as usize, &unreached)),
        };
        let to_none = if query.kind == Kind::Reprovide { "sent to none" } else { "noted here only" };
        return failed(to_none, why);
    }
    let mut text = match query.kind {
        Kind::Reprovide => format!("sent to {}", peers(sent)),
        _ => format!("told {} that this node has it (the protocol has no acknowledgment)", peers(sent)),
    };
    if unreached.count > 0 {
        let _ = write!(text, ", {} could not be reached again{}", unreached.count, unreached.reason());
    }
    text += &not_sent_to(query.unsent);
    let full = full(query);
    if full > 0 {
        let which = match (full, sent) {
            (1, 1) => "but it did not keep it: it has its".to_owned(),
            (n, sent) if n == sent => "but none of them kept it: they have their".to_owned(),
            (1, _) => "but 1 of them did not keep it: it has its".to_owned(),
            (n, _) => format!("but {n} of them did not keep it: they have their"),
        };
        let _ = write!(text, ", {which} maximum of {}", times(state.session.k, "provider"));
    }
    text += &ignored(query, state);
    let code = match full {
        _ if query.outcome.is_unused => Code::KeptHere,
        full if full == sent => Code::Refused,
        _ => Code::Ok,
    };
    Verdict { code, text: text + overtime(query) }
}

/// Returns how many peers dropped the announcement, because they keep the first k providers of a key. Only a demo network
/// knows it: the protocol has no acknowledgment.
pub(super) fn full(query: &Query) -> usize {
    let Some(truth) = &query.truth else { return 0 };
    let Some(knowing) = &truth.knowing else { return 0 };
    query.stored.iter().filter(|peer| truth.holders.contains(peer) && !knowing.contains(peer)).count()
}

/// Returns how many nodes know this node as the only provider. They leave it out of their responses to it. Only a demo
/// network knows it.
pub(super) fn known_alone(query: &Query) -> usize {
    let Some(truth) = query.truth.as_ref().filter(|_| query.providers.is_empty()) else { return 0 };
    let knowing = truth.knowing.as_deref().unwrap_or_default();
    if truth.holders.iter().all(|holder| knowing.contains(holder)) { knowing.len() } else { 0 }
}

/// Returns why an announcement reached none of the peers that responded.
fn not_announced(answered: usize, unreached: &Failures) -> String {
    match answered {
        _ if unreached.count > 0 => format!(
            "{} responded, but could not be reached again to announce it{}: `provide` it again",
            peers(answered),
            unreached.reason()
        ),
        1 => "1 peer responded, but its connection closed before the announcement: `provide` it again".to_owned(),
        n => format!("{n} peers responded, but their connections closed before the announcement: `provide` it again"),
    }
}

/// Returns which peers are known to ignore an announcement, since they do not report it themselves.
fn ignored(query: &Query, state: &State) -> String {
    let count = |ignores: fn(ProgramTraits, &[u8]) -> bool| {
        let is_ignored = |peer: &&PeerId| ignores(state.peers.program_traits(peer), query.key.bytes());
        query.stored.iter().filter(is_ignored).count()
    };
    let (js, go) = (count(ProgramTraits::misses_cid), count(ProgramTraits::finds_too_long));
    let has_no_address = state.program.external.as_ref().is_some_and(Vec::is_empty);
    if state.session.program.is_some() && (has_no_address || query.outcome.is_unused) {
        return ". The announcement contained no address of this node, so others find this node only through told peers \
            that have it in their routing table. Pass an address that others reach to `add_external_address` of the \
            swarm"
            .to_owned();
    }
    if query.outcome.is_unused && js + go < query.stored.len() {
        return ". The announcement contained no address at which other machines reach this node, so Go, JavaScript and \
            Python peers ignore it, and others return it only if this node is in their routing table. Set an address \
            with --external ADDR"
            .to_owned();
    }
    let ignore = |n: usize| if n == 1 { "ignores" } else { "ignore" };
    match (js, go) {
        (0, 0) => String::new(),
        (0, n) => {
            format!(". {n} of them (go-libp2p) {} it: the key is longer than 80 bytes. Use hash:TEXT", ignore(n))
        }
        (n, 0) => {
            format!(". {n} of them (js-libp2p) {} it: the key is not a sha2-256 multihash. Use hash:TEXT", ignore(n))
        }
        (js, go) => format!(
            ". {} of them (js-libp2p and go-libp2p) ignore it: the key is longer than 80 bytes, and not a sha2-256 \
             multihash. Use hash:TEXT",
            js + go
        ),
    }
}

pub(super) fn find(query: &Query, state: &State) -> Verdict {
    let me = state.session.peer;
    if let known @ 1.. = known_alone(query) {
        let know = if known == 1 { "knows" } else { "know" };
        return ok(format!(
            "this peer ({}) is the only provider. {} {know} it, but leave the peer that asks out of their responses",
            tail(&me),
            times(known, "node")
        ));
    }
    if query.providers.is_empty() {
        return failed("none known", none_has_it(query, state, "none returned a provider"));
    }
    let others: Vec<PeerId> = query.providers.iter().filter(|peer| **peer != me).copied().collect();
    let (n, named) = (others.len() + query.more_providers, tails(&others, MAX_NAMED, query.more_providers));
    let found = match (query.providers.contains(&me), n) {
        (true, 0) => format!("this peer ({})", tail(&me)),
        (true, _) => format!("this peer and {} ({named})", peers(n)),
        (false, _) => format!("{} ({named})", peers(n)),
    };
    if query.answered == 0 && n == 0 && state.session.program.is_some() {
        return failed(&found, none_has_it(query, state, ""));
    }
    let k = state.session.k;
    let is_cut = n + usize::from(query.providers.contains(&me)) >= k;
    let more = if is_cut { format!(". There may be more: many peers keep only {k} per key") } else { String::new() };
    ok(found + &more)
}
