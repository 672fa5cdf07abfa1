//! The rows of the lookup diagram: which nodes get one, in which order, and how much each of them matters.

use std::{
    cmp::Reverse,
    collections::{HashMap, HashSet},
};

use super::{
    cause, closest_responder,
    records::record_statuses,
    referral_path,
    status::{Mark, Status},
};
use crate::{
    script::guess::Guess,
    ui::{
        Row,
        lists::lookup::{self as order, LookupColumn},
    },
    view::{Scene, widgets::query_status::next_peers},
};
use kadscope_engine::{
    dht::{Distance, Kind, PeerId},
    event::RecordKind,
    state::{
        Lookup, Query,
        queries::lookup::{LookupPeer, PeerStage},
    },
};

/// The maximum number of providers whose rows are raised to [`Importance::Path`], which makes them among the last to be
/// folded. More would crowd out the holders.
const MAX_FAVORED_PROVIDERS: usize = 2;

/// How much a row matters, from least to most. When lines run out, the least important rows are folded first.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) enum Importance {
    /// The row is always folded, because it would give a guess away.
    Concealed,
    /// The candidate does not matter yet, so it is folded even if there is room.
    Idle,
    Unqueried,
    Unneeded,
    Queried,
    Closest,
    /// The peer has the record, is being waited for, is next, leads a disjoint path, or failed among the closest.
    Notable,
    Path,
    /// The peer explains a failure or a delay.
    Cause,
    /// The peer is a choice in a guess. Choices are never folded, because folding starts with the farthest peers and
    /// would give the answer away.
    Choice,
}

#[derive(Clone, Debug)]
pub(super) struct PeerRow<'a> {
    pub(super) id: PeerId,
    pub(super) distance: Distance,
    /// What the lookup knows about the node, or `None` if the lookup never heard of the node.
    pub(super) peer: Option<&'a LookupPeer>,
    /// The peer's place among the k closest, from 1.
    pub(super) rank: Option<usize>,
    pub(super) status: Status,
    pub(super) importance: Importance,
    pub(super) is_below_divider: bool,
}

pub(super) struct Rows<'a> {
    pub(super) peers: Vec<PeerRow<'a>>,
    pub(super) is_search_over: bool,
    /// The long and the short label of the divider, if there is one.
    pub(super) divider: Option<[String; 2]>,
    /// Whether some rows below the divider are not among the k closest, such as failed peers. The short label, as in
    /// "4 closest", would then not match the number of rows.
    pub(super) needs_long_label: bool,
    /// The number of peers below the divider that were queried but failed to respond.
    failure_count: usize,
    /// The highlighted chain of referrals, starting with hop 1.
    pub(super) path: Vec<PeerId>,
    pub(super) own_status: Option<Status>,
    /// This node's distance to the key, if the rows are sorted by distance.
    pub(super) own_distance: Option<Distance>,
}

impl<'a> Rows<'a> {
    pub(super) fn new(scene: &Scene, query: &Query, lookup: &'a Lookup) -> Self {
        let mut records = record_statuses(scene, query, lookup);
        let path = path_to_result(scene, query, lookup, &records);
        let own_status = records.remove(&scene.state.session.peer);
        let next = next_peers(scene, query);
        let is_guessed = scene.hides.next_step && query.finished.is_none();

        let is_search_over = lookup.ended.is_some() || lookup.end_condition(scene.now).is_some();
        let hides_ranks = is_guessed || scene.hides.k;
        let ranked = if hides_ranks { Vec::new() } else { closest_peers(scene, lookup, is_search_over) };
        let boundary = ranked.get(lookup.num_results.saturating_sub(1)).copied();

        let mut peers = Vec::with_capacity(lookup.peers.len());
        for (distance, peer) in lookup.peers.iter() {
            let status = match (next.contains(&peer.id), records.remove(&peer.id)) {
                (true, _) if peer.stage == PeerStage::Responded => Status::new(Mark::Next, "store next"),
                (true, _) => Status::new(Mark::Next, "query next"),
                (false, Some(status)) => status,
                (false, None) => Status::for_request(scene, query, lookup, peer),
            };
            let rank = ranked.binary_search(distance).ok().map(|index| index + 1);
            peers.push(PeerRow { peer: Some(peer), rank, ..PeerRow::unknown(peer.id, *distance, status) });
        }
        let distance_to = |peer: &PeerId| scene.state.peers.position(peer).distance(&lookup.target);
        peers.extend(records.into_iter().map(|(id, status)| PeerRow::unknown(id, distance_to(&id), status)));

        let has_running_chains = scene.state.session.disjoint_paths && query.finished.is_none();
        let chain_ends = if has_running_chains { chain_ends(lookup) } else { Vec::new() };
        for row in &mut peers {
            row.is_below_divider = boundary.is_some_and(|boundary| row.distance <= boundary);
            let starts_chain = scene.state.session.disjoint_paths && row.hop() == Some(1) && row.was_queried();
            let is_on_path = starts_chain || path.contains(&row.id);
            row.importance = if is_on_path { Importance::Path } else { row.base_importance(is_guessed) };
            if chain_ends.contains(&row.id) {
                row.importance = row.importance.max(Importance::Notable);
            }
        }

        let mut rows = Self {
            needs_long_label: false,
            failure_count: 0,
            peers,
            is_search_over,
            divider: boundary.map(|_| divider_labels(lookup.num_results, is_search_over)),
            path,
            own_status,
            own_distance: Some(scene.state.position.distance(&lookup.target)),
        };
        rows.mark_causes(scene, query, lookup);
        rows.add_missed_nodes(scene, query, distance_to, boundary);
        if !Self::lists_all_peers(scene) {
            rows.hide_unneeded_peers(query);
        }
        rows.sort(scene, query, lookup);
        rows.mark_providers(scene, query);

        let unranked = || rows.peers.iter().filter(|row| row.is_below_divider && row.rank.is_none());
        rows.needs_long_label = unranked().next().is_some();
        rows.failure_count = unranked().filter(|row| row.was_queried()).count();
        if let Some(guess) = scene.guess(query) {
            rows.add_guess(scene, guess);
        }
        rows
    }

    /// Returns what follows the divider's long label if some peers below it did not respond.
    pub(super) fn format_failures(&self) -> Option<String> {
        let verb = if self.is_search_over { "" } else { " respond" };
        (self.failure_count > 0).then(|| format!("{} that did not{verb}", self.failure_count))
    }

    /// Returns whether to list even the peers that were never queried, or whose response was not needed. In a large
    /// network, they would only distract, so only the query's page lists them.
    fn lists_all_peers(scene: &Scene) -> bool {
        scene.ui.top_page().is_some() || scene.small_network_size().is_some() || scene.demo.ids.is_some()
    }

    /// Removes the peers that the lookup did not need. While the query runs, unqueried peers stay as idle rows.
    fn hide_unneeded_peers(&mut self, query: &Query) {
        self.peers.retain(|row| row.importance >= Importance::Cause || row.status.mark != Mark::NotNeeded);
        self.peers.retain(|row| query.finished.is_none() || row.importance != Importance::Unqueried);
        for row in self.peers.iter_mut().filter(|row| row.importance == Importance::Unqueried) {
            row.importance = Importance::Idle;
        }
    }

    fn find(&mut self, peer: &PeerId) -> Option<&mut PeerRow<'a>> {
        self.peers.iter_mut().find(|row| row.id == *peer)
    }

    /// Raises the importance of the peers that explain a delay or a failure, and marks those involved in a broken rule.
    fn mark_causes(&mut self, scene: &Scene, query: &Query, lookup: &Lookup) {
        let delaying_peers = scene.state.diagnose_delay(query, lookup, scene.now).map_or_default(|delay| delay.peers);
        let mut causes: Vec<(PeerId, Option<Status>)> = delaying_peers.into_iter().map(|peer| (peer, None)).collect();
        for (index, peer) in cause::crowded_out(scene, query, lookup).enumerate() {
            let Some(row) = self.find(&peer.id) else { continue };
            row.status = Status::new(Mark::CrowdedOut, "crowded out°");
            row.importance = if index == 0 { Importance::Cause } else { Importance::Closest };
            if index == 0
                && let Some(referrer) = peer.referrer
            {
                causes.push((referrer, None));
            }
        }
        for rule in scene.state.visible_violations(query) {
            causes.extend(rule.peer().map(|peer| (peer, Some(Status::new(Mark::Wrong, "broke rule")))));
            let is_unqueried = |peer: &&PeerId| lookup.peer(peer).is_some_and(|peer| peer.requested_at.is_none());
            let skipped = rule.expected_peers().iter().filter(is_unqueried);
            causes.extend(skipped.map(|peer| (*peer, Some(Status::new(Mark::Wrong, "skipped")))));
        }

        for (peer, status) in causes {
            let Some(row) = self.find(&peer) else { continue };
            row.importance = Importance::Cause;
            if let Some(status) = status {
                row.status = status;
            }
        }
    }

    /// Gives each active provider the status "provides it", unless its current status matters more, as that of an open
    /// or failed request does.
    fn mark_providers(&mut self, scene: &Scene, query: &Query) {
        let providers = scene.providers(RecordKind::for_query(query.kind), &query.key);
        let has_final_list = query.kind == Kind::Providers && query.finished.is_some();
        let status = |peer: &PeerId| {
            // The announcement may have come after the lookup.
            let is_unlisted = has_final_list && !query.providers.contains(peer);
            Status::new(Mark::Provider, if is_unlisted { "provides it now" } else { "provides it" })
        };
        let is_uneventful = |mark: Mark| {
            matches!(
                mark,
                Mark::Unused
                    | Mark::NotNeeded
                    | Mark::Responded
                    | Mark::Holder
                    | Mark::Sent
                    | Mark::FormerHolder
                    | Mark::TooSlow
            )
        };

        let rows = self.peers.iter_mut().filter(|row| providers.is_active(&row.id) && is_uneventful(row.status.mark));
        for (index, row) in rows.enumerate() {
            row.status = status(&row.id);
            if index < MAX_FAVORED_PROVIDERS && row.was_queried() {
                row.importance = row.importance.max(Importance::Path);
            }
        }
        if providers.is_active(&scene.state.session.peer) {
            self.own_status = Some(status(&scene.state.session.peer));
        }
    }

    /// Adds rows for the demo nodes that the lookup should have reached but did not. These are the holders if the
    /// lookup was looking for a record, and otherwise the nodes closest to the key.
    fn add_missed_nodes(
        &mut self,
        scene: &Scene,
        query: &Query,
        distance_to: impl Fn(&PeerId) -> Distance,
        boundary: Option<Distance>,
    ) {
        if scene.hides.holders {
            return;
        }
        let Some(truth) = &query.truth else { return };
        let has_found_record = query.values.iter().flat_map(|found| &found.holders).any(Option::is_some);
        if has_found_record || !query.providers.is_empty() || query.is_partly_observed() || query.requests == 0 {
            return;
        }

        let is_search = matches!(query.kind, Kind::Get | Kind::Providers);
        let words = if is_search { "has it°" } else { "missed°" };
        let publishers = scene.demo.publishers(&query.key);
        let missed = if is_search { &truth.holders } else { &truth.closest };
        for (index, id) in missed.iter().filter(|id| **id != scene.state.session.peer).enumerate() {
            let importance = match (is_search, index) {
                (true, 0) => Importance::Cause,
                (true, _) => Importance::Queried,
                (false, _) => Importance::Notable,
            };
            let is_publisher = is_search && scene.demo.index_of(id).is_some_and(|node| publishers.contains(&node));
            let status = Status::new(Mark::Missed, if is_publisher { "publisher°" } else { words });
            match self.find(id) {
                Some(row) if is_search && row.importance == Importance::Unqueried => {
                    row.status = status;
                    row.importance = importance;
                }
                Some(_) => {}
                None => {
                    let distance = distance_to(id);
                    let is_below_divider = boundary.is_some_and(|boundary| distance < boundary);
                    self.peers.push(PeerRow {
                        importance,
                        is_below_divider,
                        ..PeerRow::unknown(*id, distance, status)
                    });
                }
            }
        }
    }

    fn sort(&mut self, scene: &Scene, query: &Query, lookup: &Lookup) {
        let sort = scene.ui.lookup_sort();
        self.peers.sort_by_key(|row| Reverse(row.distance));
        order::sort(&mut self.peers, |row| row.peer, sort, |peer| query.time_spent_on(lookup, peer, scene.now));

        let is_farthest_first = sort.is_ascending(LookupColumn::Distance) == Some(false);
        if !is_farthest_first {
            self.own_distance = None;
            self.remove_divider();
        }
    }

    pub(super) fn remove_divider(&mut self) {
        self.divider = None;
        for row in &mut self.peers {
            row.is_below_divider = false;
        }
    }

    /// Marks the choices of a guess. Until the guess is complete, they are listed below the divider and sorted by name.
    fn add_guess(&mut self, scene: &Scene, guess: &Guess) {
        for choice in guess.choices_by_name(scene.demo) {
            let Some(index) = self.peers.iter().position(|row| row.id == choice) else { continue };
            if let Some(status) = Status::for_choice(guess, &choice) {
                self.peers[index].status = status;
            }
            self.peers[index].importance = Importance::Choice;
            if guess.is_incomplete() {
                let row = self.peers.remove(index);
                self.peers.push(PeerRow { is_below_divider: true, ..row });
            }
        }
        if guess.is_incomplete() {
            self.divider = Some(["choices, by name", "choices"].map(str::to_owned));
        }
    }
}

impl PeerRow<'_> {
    pub(super) fn unknown(id: PeerId, distance: Distance, status: Status) -> Self {
        let importance = Importance::Notable;
        Self { id, distance, peer: None, rank: None, status, importance, is_below_divider: false }
    }

    /// Returns the hop in which the lookup learned of the peer, from 1.
    pub(super) fn hop(&self) -> Option<usize> {
        self.peer.map(|peer| usize::from(peer.depth) + 1)
    }

    fn was_queried(&self) -> bool {
        self.peer.is_some_and(|peer| peer.requested_at.is_some())
    }

    fn base_importance(&self, is_guessed: bool) -> Importance {
        let is_unqueried = self.peer.is_some_and(|peer| peer.stage == PeerStage::Discovered);
        match self.status.mark {
            Mark::Unused if is_unqueried && is_guessed => Importance::Concealed,
            Mark::Holder
            | Mark::Sent
            | Mark::FormerHolder
            | Mark::OtherValue
            | Mark::Next
            | Mark::Waiting
            | Mark::Silent
            | Mark::SilentHolder
            | Mark::TooSlow => Importance::Notable,
            Mark::Failed | Mark::Lost if self.is_below_divider => Importance::Notable,
            _ if self.rank.is_some() => Importance::Closest,
            Mark::Unused if is_unqueried => Importance::Unqueried,
            Mark::Unused | Mark::NotNeeded => Importance::Unneeded,
            _ => Importance::Queried,
        }
    }
}

/// Returns the distances of the k closest peers that have responded, or may still do so.
fn closest_peers(scene: &Scene, lookup: &Lookup, is_search_over: bool) -> Vec<Distance> {
    let counts = |peer: &LookupPeer| match peer.stage {
        PeerStage::Responded => true,
        PeerStage::Failed => false,
        _ => !is_search_over && !lookup.is_silent(peer, scene.now),
    };
    let counted = lookup.peers.iter().filter(|(_, peer)| counts(peer));
    counted.map(|(distance, _)| *distance).take(lookup.num_results).collect()
}

/// Returns the closest peer that has responded in each chain of referrals.
fn chain_ends(lookup: &Lookup) -> Vec<PeerId> {
    let mut starts: HashSet<PeerId> = HashSet::new();
    let mut ends = Vec::new();
    for peer in lookup.peers.values().filter(|peer| peer.stage == PeerStage::Responded) {
        let is_new_chain = starts.insert(referral_path(lookup, peer)[0].id);
        if is_new_chain {
            ends.push(peer.id);
        }
    }
    ends
}

fn divider_labels(count: usize, is_search_over: bool) -> [String; 2] {
    let qualifier = if is_search_over { "that responded" } else { "so far" };
    [format!("{count} closest {qualifier}"), format!("{count} closest")]
}

/// Returns the chain of referrals to highlight, which is empty while the user is guessing the next step.
///
/// The chain leads to the selected peer. Without a selection, it leads to the closest peer that had the record, or
/// failing that, to the closest peer that has responded or will be queried next.
pub(crate) fn highlighted_path(scene: &Scene, query: &Query) -> Vec<PeerId> {
    let Some(lookup) = query.lookup() else { return Vec::new() };
    path_to_result(scene, query, lookup, &record_statuses(scene, query, lookup))
}

fn path_to_result(scene: &Scene, query: &Query, lookup: &Lookup, records: &HashMap<PeerId, Status>) -> Vec<PeerId> {
    if scene.hides.next_step && query.finished.is_none() {
        return Vec::new();
    }

    let next = next_peers(scene, query);
    let selected = match scene.ui.selected_page_row() {
        Some(Row::Peer(peer)) => lookup.peer(&peer),
        _ => None,
    };
    let had_record = |peer: &&LookupPeer| {
        records.get(&peer.id).is_some_and(|status| {
            matches!(status.mark, Mark::Holder | Mark::Sent | Mark::FormerHolder | Mark::Lost | Mark::SilentHolder)
        })
    };
    let responder = closest_responder(lookup).map(|peer| peer.id);

    let end = selected
        .or_else(|| lookup.peers.values().find(had_record))
        .or_else(|| lookup.peers.values().find(|peer| Some(peer.id) == responder || next.contains(&peer.id)));
    end.map_or_else(Vec::new, |end| referral_path(lookup, end).iter().map(|peer| peer.id).collect())
}
