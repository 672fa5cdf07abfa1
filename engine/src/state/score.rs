//! Compares the result of a query with what the demo network knows to be true.

use super::{
    Query, State,
    lookup::{Hop, Stage},
};
use crate::dht::{Failure, PeerId, Position, Truth, times};

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Score<'a> {
    /// Number of truly closest nodes: k, or all if there are fewer. Nodes displaced by a guest that was found do not
    /// count.
    pub of: usize,
    /// Possible number of copies: k, or one per node.
    pub copies: usize,
    /// Whether there are guests. The truth covers only demo nodes, and guests may hold copies too.
    pub has_guests: bool,
    /// Among which nodes they are the closest.
    pub among: &'static str,
    /// How many of the closest nodes responded.
    pub found: usize,
    /// The other closest nodes, closest first.
    pub missed: Vec<(PeerId, Why<'a>)>,
    /// How many of the closest nodes stored it, or were sent a provider record.
    pub stored: usize,
    /// Running nodes that hold it, without the querying node.
    pub holders: usize,
    /// Whether the querying node holds it.
    pub here: bool,
    /// Whether the querying node is closer than the last of the closest: kad neither returns it nor stores there.
    pub is_near: bool,
}

impl Score<'_> {
    /// Returns how many other nodes hold a copy, out of how many, and whether this node does.
    pub fn copies_text(&self) -> String {
        let others = times(self.holders, if self.has_guests { "other demo node" } else { "other" });
        format!("{others} (k = {}){}", self.copies, if self.here { ", and this node" } else { "" })
    }
}

/// Why a query missed a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Why<'a> {
    /// No response contained it.
    Unheard,
    /// A response contained it, but it was not queried.
    NotAsked,
    /// It did not respond before the end.
    Silent,
    /// It responded after the end.
    Late,
    Failed(&'a Failure),
}

impl Why<'_> {
    fn of(hop: Option<&Hop>) -> Why<'_> {
        match hop {
            None => Why::Unheard,
            Some(Hop { stage: Stage::Heard, .. }) => Why::NotAsked,
            Some(hop) if hop.late && hop.failure.is_none() => Why::Late,
            Some(Hop { failure: Some(failure), .. }) => Why::Failed(failure),
            Some(_) => Why::Silent,
        }
    }
}

/// Returns the score of a finished query; `None` if the truth is not known, or the query ended unobserved.
pub fn score<'a>(query: &'a Query, state: &State) -> Option<Score<'a>> {
    let (truth, lookup) = (query.truth.as_ref()?, query.lookup()?);
    if query.finished.is_none() || query.outcome.unseen {
        return None;
    }
    let me = state.session.peer;
    let answered = |peer: &&PeerId| lookup.hop(peer).is_some_and(|hop| hop.stage == Stage::Answered);
    let closest = displaced(truth, state.session.k, &lookup.target, answered);
    let missed = closest.iter().filter(|peer| !answered(peer));
    let missed: Vec<_> = missed.map(|peer| (*peer, Why::of(lookup.hop(peer)))).collect();
    let here = truth.holders.contains(&me);
    let place = |peer: &PeerId| Position::of_peer(peer).distance(&lookup.target);
    Some(Score {
        of: closest.len(),
        copies: truth.closest.len(),
        has_guests: !truth.guests.is_empty(),
        among: match truth {
            Truth { guests, .. } if !guests.is_empty() => " demo nodes",
            Truth { lying: Some(_), .. } => " honest nodes",
            _ => " nodes",
        },
        found: closest.len() - missed.len(),
        missed,
        stored: closest.iter().filter(|peer| query.stored.contains(peer)).count(),
        holders: truth.holders.len() - usize::from(here),
        here,
        is_near: closest.last().is_some_and(|last| state.position.distance(&lookup.target) < place(last)),
    })
}

/// Returns the closest demo nodes, without those displaced by a closer guest that was found.
fn displaced(truth: &Truth, k: usize, target: &Position, is_found: impl Fn(&&PeerId) -> bool) -> Vec<PeerId> {
    let guests: Vec<&PeerId> = truth.guests.iter().filter(is_found).collect();
    if guests.is_empty() {
        return truth.closest.clone();
    }
    let mut all: Vec<PeerId> = truth.closest.iter().chain(guests.iter().copied()).copied().collect();
    all.sort_by_cached_key(|peer| Position::of_peer(peer).distance(target));
    all.truncate(k);
    all.retain(|peer| !guests.contains(&peer));
    all
}
