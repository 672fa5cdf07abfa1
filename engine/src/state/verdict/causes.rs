//! Sentences after a result about what made it slow, or fail.

use std::time::Duration;

use crate::{
    dht::{Kind, Verdict, duration, tail, tails},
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
    main.into_iter().chain(loopback).collect()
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
    let expired = state.program.expired.get(&query.key).copied().or_else(|| state.records.expiry_of(&query.key))?;
    let end = query.finished.filter(|end| expired <= *end)?;
    Some(format!(
        "This node's copy expired {} {}",
        duration(end.since(expired)),
        if query.is_past() { "before" } else { "ago" }
    ))
}
