//! Sentences after a result about what else happened: what made it slow or fail, and whether its key seems attacked.

use std::time::Duration;

use super::failures::not_dialable;
use crate::{
    dht::{Kind, RegionStored, Verdict, duration, tail, tails, times},
    state::{Query, State},
};

/// How long a lookup must have waited in vain for a user to wonder.
const NOTICED: Duration = Duration::from_secs(2);
/// Peers that a sentence names.
const MAX_NAMED: usize = 3;

pub(super) fn of(query: &Query, verdict: &Verdict, state: &State) -> Vec<String> {
    let main = if verdict.is_ok() { delay(query, state) } else { expired_copy(query, state) };
    let mut failed = query.hops().filter(|hop| hop.failure.is_some() && !hop.is_client());
    let loopback =
        failed.find_map(|hop| state.loopback_only(&hop.peer).map(|what| format!("{} {what}", tail(&hop.peer))));
    let hidden = not_dialable(query, state).filter(|_| query.asked > 1); // of a single peer, the result says it
    let alarm = state.crowd_of(query).and_then(|crowd| crowd.alarm());
    [region(query), stale_entries(query, state), main, loopback.or(hidden), alarm].into_iter().flatten().collect()
}

fn region(query: &Query) -> Option<String> {
    let RegionStored { bits, found, acknowledged } = query.region?;
    let region = format!("the region ({})", times(bits.into(), "equal bit"));
    let caveat = if query.truth.as_ref().is_some_and(|truth| truth.lying.is_some()) { ", honest or not" } else { "" };
    Some(match found {
        0 => format!("No other peer was found in {region}"),
        _ => format!("Also acknowledged by {acknowledged} of {found} more in {region}{caveat}"),
    })
}

/// Counts the requests of a successful `get` that led nowhere. Other results list their failures.
fn stale_entries(query: &Query, state: &State) -> Option<String> {
    let in_vain = (query.failed as usize).saturating_sub(query.hops().filter(|hop| hop.is_client()).count());
    (query.kind == Kind::Get && !query.values.is_empty() && in_vain > 0 && state.session.is_demo())
        .then(|| format!("{in_vain} of {} requests went to nodes that are stopped or unreachable", query.asked))
}

fn delay(query: &Query, state: &State) -> Option<String> {
    let lasted = query.finished?.since(query.started);
    let spent = query.lookup().filter(|_| lasted >= NOTICED && state.paused.is_none())?.time_spent()?;
    let who = tails(&spent.silent, MAX_NAMED, 0);
    (spent.in_vain >= NOTICED).then(|| format!("{}, because {who} did not respond", duration(lasted)))
}

fn expired_copy(query: &Query, state: &State) -> Option<String> {
    if query.kind != Kind::Get || !query.values.is_empty() || !state.is_tapped() {
        return None;
    }
    let known = || Some((state.records.expiry_of(&query.key)?, Duration::ZERO));
    let ((at, ago), end) = (state.program.expired.get(&query.key).copied().or_else(known)?, query.finished?);
    let ago = (ago + end.since(at)).checked_sub(at.since(end))?;
    Some(format!("This node's copy expired {} {}", duration(ago), if query.is_past() { "before" } else { "ago" }))
}
