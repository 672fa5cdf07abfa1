//! Words the engine's diagnosis of why a lookup failed, was slow, or is stuck.

use super::status::{self, Mark};
use crate::view::{
    Scene,
    widgets::{names, text},
};
use kadscope_engine::{
    dht::{Kind, PeerId},
    format::{inflect, lowercase_first, pluralize},
    state::{
        Lookup, Query,
        demo::NodeRole,
        diagnosis::query::{Delay, DelayKind, FailureCause, Refusal, Silence},
        queries::{
            lookup::{LookupPeer, PeerStage},
            query::StoreResult,
        },
    },
};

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
    let is_about_providers = query.kind == Kind::Providers;
    let with_location = |clause: String| Cause { clause, detail: locate_record(scene, query, lookup) };

    Some(match scene.state.diagnose_failure(query)? {
        FailureCause::Program(fault) => Cause { clause: lowercase_first(&fault.describe(query)), detail: None },
        FailureCause::Unconfirmed { departed } => {
            let verb = inflect(departed.len(), "has", "have");
            let detail =
                (!departed.is_empty()).then(|| format!("{} {verb} left.", names::in_sentence(scene, &departed)));
            Cause { clause: "no copy is confirmed".to_owned(), detail }
        }
        FailureCause::StoresFailed { failure, count } => {
            let reason = text::escape(&failure.to_string()).into_owned();
            Cause { clause: format!("{} failed ({reason})", pluralize(count, "store request")), detail: None }
        }
        FailureCause::NoResponse(silence) => {
            Cause { clause: "no peer responded".to_owned(), detail: Some(describe_silence(query, silence)) }
        }
        FailureCause::Captured { count, has_sybils } => {
            let noun = if has_sybils { "sybil" } else { "liar" };
            with_location(match count {
                1 => format!("the closest peer that you found is a {noun}°"),
                _ => format!("the {count} closest peers that you found are {noun}s°"),
            })
        }
        FailureCause::TimedOut => with_location("the lookup timed out".to_owned()),
        FailureCause::ClosestUnresponsive => with_location("the closest peers did not respond".to_owned()),
        FailureCause::SomeUnresponsive(peers) => {
            let names = names::in_sentence(scene, &peers);
            let finding = if is_about_providers { "named no provider" } else { "have no copy" };
            with_location(format!("{names} did not respond, and the other close peers {finding}"))
        }
        FailureCause::NotHeld { count } => with_location(match count {
            _ if is_about_providers => "no close peer returned a provider".to_owned(),
            1 => "the closest peer has no copy".to_owned(),
            _ => format!("none of the {count} closest peers has a copy"),
        }),
    })
}

/// Names the peers that were sent a value, and turned out not to have stored it.
pub(super) fn explain_refusals(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let found_with = |result: StoreResult| -> Vec<PeerId> {
        let honest = lookup.peers.values().map(|peer| peer.id).filter(|peer| !query.is_attacker(peer));
        honest.filter(|peer| query.store_result(peer).as_ref() == Some(&result)).collect()
    };

    let empty = found_with(StoreResult::Declined);
    if !empty.is_empty() {
        let cause = if scene.state.diagnose_refusal(query) == Some(Refusal::Full) {
            inflect(empty.len(), "its store may be full", "their stores may be full")
        } else {
            inflect(
                empty.len(),
                "its store may be full, or it cannot validate the key",
                "their stores may be full, or they cannot validate the key",
            )
        };
        return Some(format!("{} refused it: {cause}.", names::in_sentence(scene, &empty)));
    }
    let dissenting = found_with(StoreResult::KeptOther);
    (!dissenting.is_empty()).then(|| format!("{} kept a different value.", names::in_sentence(scene, &dissenting)))
}

fn describe_silence(query: &Query, silence: Silence) -> String {
    match silence {
        Silence::Partition => "All of them were behind a partition.°".to_owned(),
        Silence::PacketLoss { percent } => format!("The network lost {percent}% of its packets.°"),
        Silence::Unexplained => format!("{} got no response.", pluralize(query.requests as usize, "request")),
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

/// Says whom a lookup is waiting for, or waited for.
pub(super) fn explain_delay(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<String> {
    let Delay { peers, kind } = scene.state.diagnose_delay(query, lookup, scene.now)?;
    let names = if peers.len() > names::MAX_NAMED {
        format!("{} and {} others", names::short(scene, peers.first()?), peers.len() - 1)
    } else {
        names::in_sentence(scene, &peers)
    };

    // The headline already says if the peer that was looked for, or a provider, did not respond.
    let marked_providers = query.final_providers.iter().filter(|(presence, _)| presence.mark().is_some());
    let is_said = marked_providers.map(|(_, peer)| peer).chain(&query.target_peer).any(|peer| peers.contains(peer));
    let reason = if is_said { "" } else { ", which did not respond in time" };
    Some(match kind {
        DelayKind::Awaited(wait) => format!("Waiting for {names}: no response after {} s.", wait.as_secs()),
        DelayKind::Unresponsive(wait) => {
            format!("The lookup waited {} for {names}{reason}.", text::format_short_duration(wait))
        }
        DelayKind::LeftBehind { have_responded: true } => {
            format!("The lookup did not wait for {names}, which {} too slow.", inflect(peers.len(), "was", "were"))
        }
        DelayKind::LeftBehind { have_responded: false } => format!("The lookup went on without {names}{reason}."),
        DelayKind::Bottleneck => format!("The query spent nearly all of its time waiting for {names}."),
    })
}
