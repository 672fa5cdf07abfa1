//! Compares the result of a query with the demo network's ground truth.

use super::{
    Lookup, Query, State,
    lookup::{Hop, Stage},
};
use crate::dht::{Failure, PeerId, Position, Truth, times};

/// How close a query came to the true closest nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Score<'a> {
    /// The number of true closest nodes: k, or all nodes if there are fewer. A node is not counted if the query found a
    /// closer guest that displaces it.
    pub of: usize,
    /// The possible number of copies: k, or one per node if there are fewer.
    pub copies: usize,
    /// Whether the network has guests. They may hold copies too, but the ground truth covers only demo nodes.
    pub has_guests: bool,
    /// The group that the closest nodes were chosen from, such as `" honest nodes"`.
    pub among: &'static str,
    /// How many of the closest nodes responded.
    pub found: usize,
    /// The closest nodes that did not respond, closest first.
    pub missed: Vec<(PeerId, Why<'a>)>,
    /// How many of the closest nodes stored the value, or were sent the provider record.
    pub stored: usize,
    /// The number of running nodes that hold the record, excluding the querying node.
    pub holders: usize,
    /// Whether the querying node holds the record.
    pub here: bool,
    /// Whether the querying node is closer than the farthest of the closest nodes. kad never counts the querying node
    /// among the results or the recipients of a record.
    pub is_near: bool,
}

impl Score<'_> {
    /// Describes how many other nodes hold a copy, how many could, and whether this node holds one.
    pub fn copies_text(&self) -> String {
        let others = times(self.holders, if self.has_guests { "other demo node" } else { "other" });
        let local = if self.here { ", and this node" } else { "" };
        format!("{others} (k = {}){local}", self.copies)
    }
}

/// The reason why a query missed a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum Why<'a> {
    /// No response returned the node.
    Unheard,
    /// A response returned the node, but it was never queried.
    NotAsked,
    /// The node did not respond before the query finished.
    Silent,
    /// The node responded after the query had finished.
    Late,
    /// The request to the node failed.
    Failed(&'a Failure),
}

impl<'a> Why<'a> {
    /// Derives the reason from the node's entry in the lookup, if it has one.
    fn from_lookup_peer(peer: Option<&'a Hop>) -> Self {
        let Some(peer) = peer else { return Self::Unheard };
        if peer.stage == Stage::Heard {
            return Self::NotAsked;
        }
        match &peer.failure {
            Some(failure) => Self::Failed(failure),
            None if peer.late => Self::Late,
            None => Self::Silent,
        }
    }
}

/// Scores a finished query. Returns `None` if the ground truth is unknown, or if the query's end was not observed.
pub fn score<'a>(query: &'a Query, state: &State) -> Option<Score<'a>> {
    let truth = query.truth.as_ref()?;
    let lookup = query.lookup()?;
    if query.finished.is_none() || query.outcome.unseen {
        return None;
    }

    let closest = expected_closest(truth, lookup, state.session.k);
    let missed: Vec<_> = closest
        .iter()
        .filter(|peer| !lookup.has_response_from(peer))
        .map(|peer| (*peer, Why::from_lookup_peer(lookup.hop(peer))))
        .collect();

    let has_guests = !truth.guests.is_empty();
    let population = if has_guests {
        " demo nodes"
    } else if truth.lying.is_some() {
        " honest nodes"
    } else {
        " nodes"
    };
    let is_local_holder = truth.holders.contains(&state.session.peer);
    let local_distance = state.position.distance(&lookup.target);
    let farthest_distance = closest.last().map(|peer| Position::of_peer(peer).distance(&lookup.target));

    Some(Score {
        of: closest.len(),
        copies: truth.closest.len(),
        has_guests,
        among: population,
        found: closest.len() - missed.len(),
        missed,
        stored: closest.iter().filter(|peer| query.stored.contains(peer)).count(),
        holders: truth.holders.len() - usize::from(is_local_holder),
        here: is_local_holder,
        is_near: farthest_distance.is_some_and(|farthest| local_distance < farthest),
    })
}

/// Returns the closest demo nodes, except those that are displaced by a closer guest that responded to the lookup.
fn expected_closest(truth: &Truth, lookup: &Lookup, k: usize) -> Vec<PeerId> {
    let mut closest = truth.closest.clone();
    let found_guests: Vec<PeerId> =
        truth.guests.iter().copied().filter(|guest| lookup.has_response_from(guest)).collect();
    if found_guests.is_empty() {
        return closest;
    }

    closest.extend(&found_guests);
    closest.sort_by_cached_key(|peer| Position::of_peer(peer).distance(&lookup.target));
    closest.truncate(k);
    closest.retain(|peer| !found_guests.contains(peer));
    closest
}
