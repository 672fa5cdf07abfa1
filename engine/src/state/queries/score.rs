//! Compares the result of a query with the demo network's ground truth.

use super::lookup::{LookupPeer, PeerStage};
use crate::{
    dht::{Failure, PeerId, Position},
    event::GroundTruth,
    format::pluralize,
    state::{Lookup, Query, State},
};

/// How close a query came to the true closest nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct QueryScore<'a> {
    /// The number of true closest nodes: k, or all nodes if there are fewer. A node is not counted if the query found a
    /// closer guest that displaces it.
    pub closest_count: usize,
    /// Whether the network has guests. They may hold copies too, but the ground truth covers only demo nodes.
    pub has_guests: bool,
    /// The group that the closest nodes were chosen from, in the singular, such as `honest node`.
    population: &'static str,
    /// How many of the closest nodes responded.
    pub found: usize,
    /// The closest nodes that did not respond, closest first.
    pub missed: Vec<(PeerId, MissReason<'a>)>,
    /// How many of the closest nodes stored the value, or were sent the provider record.
    pub stored: usize,
    /// The number of running nodes that hold the record, excluding the querying node.
    pub holders: usize,
    /// Whether the querying node holds the record.
    pub is_local_holder: bool,
    /// Whether the querying node is closer than the farthest of the closest nodes. kad never counts the querying node
    /// among the results or the recipients of a record.
    pub is_local_among_closest: bool,
}

impl QueryScore<'_> {
    /// Names the group that the closest nodes were chosen from, in the number that fits their count.
    pub fn format_population(&self) -> String {
        format!("{}{}", self.population, if self.closest_count == 1 { "" } else { "s" })
    }

    /// Leaves out the records that providers keep of themselves. One of the closest nodes would hold it anyway.
    /// If no other record is left, they do count, because the query may have found them.
    #[must_use]
    pub fn without_providers(mut self, query: &Query, local_peer: &PeerId) -> Self {
        let Some(truth) = &query.truth else { return self };
        let is_distant_provider = |peer: &&PeerId| query.providers.contains(peer) && !truth.closest.contains(peer);
        if truth.holders.iter().all(|holder| is_distant_provider(&holder)) {
            return self;
        }
        for provider in truth.holders.iter().filter(is_distant_provider) {
            if provider == local_peer {
                self.is_local_holder = false;
            } else {
                self.holders = self.holders.saturating_sub(1);
            }
        }
        self
    }

    /// Describes how many other nodes hold a copy, and whether this node holds one.
    pub fn format_copies(&self) -> String {
        if self.holders == 0 {
            let holders = if self.is_local_holder { "this node only" } else { "none" };
            let caveat = if self.has_guests { " (guests not counted)" } else { "" };
            return format!("{holders}{caveat}");
        }

        let others = pluralize(self.holders, if self.has_guests { "other demo node" } else { "other node" });
        let local = if self.is_local_holder { "this node and " } else { "" };
        format!("{local}{others}")
    }
}

/// The reason why a query missed a node.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub enum MissReason<'a> {
    /// No response returned the node.
    NotDiscovered,
    /// A response returned the node, but it was never queried.
    NotQueried,
    /// The node did not respond before the query finished.
    NoResponse,
    /// The node responded after the query had finished.
    LateResponse,
    /// The request to the node failed.
    Failed(&'a Failure),
}

impl<'a> MissReason<'a> {
    /// Derives the reason from the node's entry in the lookup, if it has one.
    fn from_lookup_peer(peer: Option<&'a LookupPeer>) -> Self {
        let Some(peer) = peer else { return Self::NotDiscovered };
        if peer.stage == PeerStage::Discovered {
            return Self::NotQueried;
        }
        match &peer.failure {
            Some(failure) => Self::Failed(failure),
            None if peer.is_late => Self::LateResponse,
            None => Self::NoResponse,
        }
    }
}

/// Scores a finished query. Returns `None` if the ground truth is unknown, or if the query's end was not observed.
pub fn score_query<'a>(query: &'a Query, state: &State) -> Option<QueryScore<'a>> {
    let truth = query.truth.as_ref()?;
    let lookup = query.lookup()?;
    if query.finished.is_none() || query.outcome.unseen {
        return None;
    }

    let closest = expected_closest(truth, lookup, state.session.k);
    let missed: Vec<_> = closest
        .iter()
        .filter(|peer| !lookup.has_response_from(peer))
        .map(|peer| (*peer, MissReason::from_lookup_peer(lookup.peer(peer))))
        .collect();

    let has_guests = !truth.guests.is_empty();
    let population = if has_guests {
        "demo node"
    } else if truth.lying.is_some() {
        "honest node"
    } else {
        "node"
    };
    let is_local_holder = truth.holders.contains(&state.session.peer);
    let local_distance = state.position.distance(&lookup.target);
    let farthest_distance = closest.last().map(|peer| Position::from_peer(peer).distance(&lookup.target));

    Some(QueryScore {
        closest_count: closest.len(),
        has_guests,
        population,
        found: closest.len() - missed.len(),
        missed,
        stored: closest.iter().filter(|peer| query.is_stored_on(peer)).count(),
        holders: truth.holders.len() - usize::from(is_local_holder),
        is_local_holder,
        is_local_among_closest: farthest_distance.is_some_and(|farthest| local_distance < farthest),
    })
}

/// Returns the closest demo nodes, except those that are displaced by a closer guest that responded to the lookup.
fn expected_closest(truth: &GroundTruth, lookup: &Lookup, k: usize) -> Vec<PeerId> {
    let mut closest = truth.closest.clone();
    let found_guests: Vec<PeerId> =
        truth.guests.iter().copied().filter(|guest| lookup.has_response_from(guest)).collect();
    if found_guests.is_empty() {
        return closest;
    }

    closest.extend(&found_guests);
    closest.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&lookup.target));
    closest.truncate(k);
    closest.retain(|peer| !found_guests.contains(peer));
    closest
}
