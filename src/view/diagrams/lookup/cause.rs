//! Why a lookup failed, was slow, or is stuck.

use std::time::Duration;

use super::status::{self, Mark};
use crate::view::{
    Scene,
    widgets::{names, text},
};
use kadscope_engine::{
    dht::{Failure, Kind, PEER_TIMEOUT, PeerId},
    event::{StoreCheck, verdict::OutcomeCode},
    format::{inflect, pluralize},
    state::{
        Lookup, Peer, Query,
        demo::NodeRole,
        queries::lookup::{LookupEnd, LookupPeer, PeerStage, StoreStatus},
        rank_by_count,
    },
};

/// The shortest wait that the narration mentions as a delay.
const NOTICEABLE_WAIT: Duration = Duration::from_secs(2);

/// Why a query did not get what it was looking for.
pub(super) struct Cause {
    /// The clause that follows the result after a colon, such as "no peer responded".
    pub(super) clause: String,
    /// A further sentence with details, such as "3 requests got no response."
    pub(super) detail: Option<String>,
}

/// Explains why no peer returned or took the record.
pub(super) fn explain_failure(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<Cause> {
    if query.requests == 0 || query.is_partly_observed() || query.finished_before_attach() {
        return None;
    }
    if let Some(clause) = query.verdict.as_ref().and_then(|verdict| verdict.text.diagnosis()) {
        return Some(Cause { clause, detail: None });
    }
    let recipients: Vec<PeerId> =
        lookup.peers.values().filter(|peer| peer.store_status.is_some()).map(|peer| peer.id).collect();
    if !recipients.is_empty() {
        return explain_unconfirmed_stores(scene, query, &recipients).or_else(|| explain_failed_stores(query, lookup));
    }
    let closest: Vec<PeerId> = lookup.closest_responders().map(|peer| peer.id).collect();
    if closest.is_empty() {
        let detail = explain_silence(query, lookup);
        return Some(Cause { clause: "no peer responded".to_owned(), detail: Some(detail) });
    }
    if !matches!(query.kind, Kind::Get | Kind::Providers) || lookup.peers.values().any(|peer| peer.has_record) {
        return None;
    }

    let attackers: Vec<Mark> = closest.iter().filter_map(|peer| status::attacker(scene, query, peer)).collect();
    let unresponsive = unresponsive_closest(lookup);
    let clause = if attackers.len() == closest.len() {
        let noun = if attackers.contains(&Mark::Sybil) { "sybil" } else { "liar" };
        match closest.len() {
            1 => format!("the closest peer that you found is a {noun}°"),
            count => format!("the {count} closest peers that you found are {noun}s°"),
        }
    } else if lookup.end_reason == Some(LookupEnd::TimedOut) {
        "the lookup timed out".to_owned()
    } else if lookup.end_reason == Some(LookupEnd::EndedEarly) {
        return None;
    } else if unresponsive.len() >= lookup.num_results {
        "the closest peers did not respond".to_owned()
    } else if !unresponsive.is_empty() {
        let finding = if query.kind == Kind::Providers { "named no provider" } else { "have no copy" };
        format!("{} did not respond, and the other close peers {finding}", names::in_sentence(scene, &unresponsive))
    } else if query.kind == Kind::Providers {
        "no close peer returned a provider".to_owned()
    } else if closest.len() == 1 {
        "the closest peer has no copy".to_owned()
    } else {
        format!("none of the {} closest peers has a copy", closest.len())
    };
    Some(Cause { clause, detail: locate_record(scene, query, lookup) })
}

/// Explains why a record counts as stored only locally although it was sent to `recipients`. Returns a cause only if
/// some peers acknowledged the record, or if all recipients have left.
///
/// A peer that was started to run a single command can quit in the middle of a store.
fn explain_unconfirmed_stores(scene: &Scene, query: &Query, recipients: &[PeerId]) -> Option<Cause> {
    if query.verdict.as_ref()?.code != OutcomeCode::StoredLocallyOnly {
        return None;
    }
    let have_left = recipients.iter().all(|peer| scene.state.peers.get(peer).is_some_and(Peer::has_left));
    let detail = have_left.then(|| {
        format!("{} {} left.", names::in_sentence(scene, recipients), inflect(recipients.len(), "has", "have"))
    });
    (have_left || !query.stored_at.is_empty()).then(|| Cause { clause: "no copy is confirmed".to_owned(), detail })
}

/// Gives the commonest failure if every store has failed, unless a check has since shown what the peers did.
fn explain_failed_stores(query: &Query, lookup: &Lookup) -> Option<Cause> {
    let is_checked = query.store_checks.iter().flatten().any(|(_, check)| *check != StoreCheck::Unknown);
    if !query.stored_at.is_empty() || is_checked {
        return None;
    }
    let failed = lookup.peers.values().filter(|peer| peer.store_status == Some(StoreStatus::Failed));
    let (failure, count) =
        rank_by_count(failed.filter_map(|peer| Some((peer.failure.as_ref()?, 1)))).into_iter().next()?;
    let reason = text::escape(&failure.to_string()).into_owned();
    Some(Cause { clause: format!("{} failed ({reason})", pluralize(count, "store request")), detail: None })
}

/// Names the peers that were sent a value, and turned out not to have stored it.
pub(super) fn explain_refusals(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let checks = query.store_checks.as_ref()?;
    // A peer that lost its connection or missed the version has refused nothing.
    let was_reached = |peer: &&LookupPeer| peer.failure != Some(Failure::Closed) && !query.unchecked.contains(&peer.id);
    let found_with = |check: StoreCheck| -> Vec<PeerId> {
        let reached = lookup.peers.values().filter(was_reached).map(|peer| peer.id);
        reached.filter(|peer| checks.get(peer) == Some(&check) && !query.is_attacker(peer)).collect()
    };

    let empty = found_with(StoreCheck::Missing);
    if !empty.is_empty() {
        let cause = inflect(empty.len(), "its store may be full, or it", "their stores may be full, or they");
        return Some(format!("{} refused it: {cause} cannot validate the key.", names::in_sentence(scene, &empty)));
    }
    let dissenting = found_with(StoreCheck::Different);
    (!dissenting.is_empty()).then(|| format!("{} kept a different value.", names::in_sentence(scene, &dissenting)))
}

/// Says which fault of a demo network has kept all peers from responding, or else how many requests were sent.
fn explain_silence(query: &Query, lookup: &Lookup) -> String {
    let is_cut_off = |peer: &PeerId| query.truth.as_ref().is_some_and(|truth| truth.cut_off.contains(peer));
    let queried: Vec<PeerId> =
        lookup.peers.values().filter(|peer| peer.requested_at.is_some()).map(|peer| peer.id).collect();
    if !queried.is_empty() && queried.iter().all(is_cut_off) {
        return "All of them were behind a partition.°".to_owned();
    }
    match query.truth.as_ref().map_or(0, |truth| truth.loss_percent) {
        0 => format!("{} got no response.", pluralize(query.requests as usize, "request")),
        loss => format!("The network lost {loss}% of its packets.°"),
    }
}

/// Says where the record is, which only a demo network knows.
fn locate_record(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let truth = query.truth.as_ref()?;
    let local_peer = scene.state.session.peer;
    let holders: Vec<PeerId> = truth.holders.iter().copied().filter(|peer| *peer != local_peer).collect();
    if holders.is_empty() {
        return truth.is_lost.then(|| "All nodes that held it have stopped.°".to_owned());
    }

    let subject = format!("{} {} it", pluralize(holders.len(), "running node"), inflect(holders.len(), "has", "have"));
    let queried = holders.iter().filter_map(|peer| lookup.peer(peer)?.requested_at).count();
    let cut_off = holders.iter().filter(|peer| truth.cut_off.contains(peer)).count();
    Some(if cut_off == holders.len() {
        format!("{subject}, but a partition was in the way.°")
    } else if cut_off > 0 {
        format!("{subject}, but a partition cut off {cut_off} of them.°")
    } else if crowded_out(scene, query, lookup).next().is_some() {
        format!("{subject}, but the liars crowded out the honest referrals.°")
    } else if queried > 0 {
        format!("{subject}, but the lookup queried only {queried}, without a response.°")
    } else {
        format!("{subject}, but the lookup never got there.°")
    })
}

/// Returns the servers that were queried but did not respond, and that are closer to the key than the kth closest
/// responder. If fewer than k peers responded, their distance does not matter.
pub(super) fn unresponsive_closest(lookup: &Lookup) -> Vec<PeerId> {
    let last = lookup.closest_responders().nth(lookup.num_results.saturating_sub(1)).map(|peer| peer.id);
    let closer = lookup.peers.values().take_while(|peer| Some(peer.id) != last);
    let is_unresponsive = |peer: &&LookupPeer| peer.requested_at.is_some() && peer.stage != PeerStage::Responded;
    closer.filter(is_unresponsive).filter(|peer| !peer.is_client()).map(|peer| peer.id).collect()
}

/// Returns up to α honest peers that liars crowded out: an honest peer referred the lookup to them, but they were never
/// queried. Returns nothing unless the query has finished and all of its closest responders are liars.
pub(super) fn crowded_out<'a>(
    scene: &Scene,
    query: &Query,
    lookup: &'a Lookup,
) -> impl Iterator<Item = &'a LookupPeer> {
    let role = |peer: &PeerId| status::attacker(scene, query, peer);
    let is_captured =
        query.finished.is_some() && lookup.closest_responders().all(|peer| role(&peer.id) == Some(Mark::Liar));
    // Look up the role of an unqueried peer in the demo network, because `query.truth` lists only liars that responded.
    let is_liar =
        |peer: &PeerId| scene.demo.index_of(peer).is_some_and(|node| scene.demo.nodes[node].role == NodeRole::Liar);
    let is_honest_referral = move |peer: &&LookupPeer| {
        peer.stage == PeerStage::Discovered
            && !is_liar(&peer.id)
            && peer.referrer.is_some_and(|referrer| role(&referrer).is_none())
    };
    lookup.peers.values().filter(is_honest_referral).take(if is_captured { lookup.alpha } else { 0 })
}

/// Returns the peers that held the lookup up, or are doing so now, starting with the longest wait.
pub(super) fn delaying_peers(scene: &Scene, lookup: &Lookup) -> Vec<PeerId> {
    if let Some(breakdown) = lookup.time_breakdown() {
        let is_noticeable = breakdown.wasted >= NOTICEABLE_WAIT && lookup.left_behind.is_empty();
        return if is_noticeable { breakdown.unresponsive_peers } else { scene.state.slow_peers(lookup) };
    }
    let mut awaited: Vec<_> = lookup.awaited_peers(scene.now).filter(|peer| is_overdue(scene, peer)).collect();
    awaited.sort_by_key(|peer| peer.store_started_at.or(peer.requested_at));
    awaited.into_iter().map(|peer| peer.id).collect()
}

fn is_overdue(scene: &Scene, peer: &LookupPeer) -> bool {
    peer.slow_at.is_some() || waited_for(scene, peer) >= NOTICEABLE_WAIT
}

fn waited_for(scene: &Scene, peer: &LookupPeer) -> Duration {
    peer.store_started_at.or(peer.requested_at).map_or(Duration::ZERO, |start| scene.now.since(start))
}

/// Says whom a lookup is waiting for, or waited for.
pub(super) fn explain_delay(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let peers = delaying_peers(scene, lookup);
    let longest = lookup.peer(peers.first()?)?;
    let names = if peers.len() > names::MAX_NAMED {
        format!("{} and {} others", names::short(scene, &longest.id), peers.len() - 1)
    } else {
        names::in_sentence(scene, &peers)
    };

    // The headline already says if the peer that was looked for, or a provider, did not respond.
    let marked_providers = query.final_providers.iter().filter(|(presence, _)| presence.mark().is_some());
    let is_said = marked_providers.map(|(_, peer)| peer).chain(&query.target_peer).any(|peer| peers.contains(peer));
    let reason = if is_said { "" } else { ", which did not respond in time" };
    let seconds = waited_for(scene, longest).as_secs();
    Some(if lookup.ended.is_none() {
        format!("Waiting for {names}: no response after {seconds} s.")
    } else if lookup.left_behind.is_empty() {
        let end = longest.completed_at.or(lookup.ended)?.min(lookup.ended?);
        let waited = text::format_short_duration(end.since(longest.requested_at?).min(PEER_TIMEOUT));
        format!("The lookup waited {waited} for {names}{reason}.")
    } else if peers.iter().filter_map(|peer| lookup.peer(peer)).all(LookupPeer::has_responded_late) {
        format!("The lookup did not wait for {names}, which {} too slow.", inflect(peers.len(), "was", "were"))
    } else {
        format!("The lookup went on without {names}{reason}.")
    })
}
