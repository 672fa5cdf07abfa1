//! Decides which peers the lookup diagram shows, and in which row and column.

use std::collections::BTreeMap;

use super::{
    closest_responder,
    grid::{ColumnKind, Grid, GridColumn, GridRow, Mark},
    peer_state::PeerState,
    referral_path,
};
use crate::{
    ui::{Row, player::guess::Guess},
    view::{
        Scene,
        widgets::{ascii, bits, names, query_status::next_peers, text},
    },
};
use kadscope_engine::{
    dht::{Kind, PeerId},
    event::StoreCheck,
    state::{
        FoundValue, Lookup, Query,
        queries::lookup::{LookupPeer, StoreStatus},
    },
};

/// The hashes of a guess's candidates are cut after this many bits, which tell the nodes of any real network apart.
const MAX_CANDIDATE_BITS: u16 = 32;

/// A column and its peers.
type ColumnContents = (GridColumn, Vec<(PeerId, PeerState)>);

/// Places this node, every peer that was queried, the peers of the next step, and the holders of the record.
pub(super) fn build_grid(scene: &Scene, query: &Query, lookup: &Lookup) -> Grid {
    let me = scene.state.session.peer;
    let next = next_peers(scene, query);

    let mut columns = vec![(GridColumn::new(ColumnKind::ThisNode, ""), vec![(me, PeerState::ThisNode)])];
    columns.extend(request_columns(scene, query, lookup));
    columns.extend(skipped_column(scene, query, lookup));
    columns.extend(next_column(scene, query, lookup, &next));
    if !scene.hides_holders() {
        columns.extend(holder_columns(scene, query, lookup));
    }

    let path = highlighted_path(scene, lookup, &next);
    let mut rows = empty_rows(scene, lookup, columns.len());
    for (index, (column, peers)) in columns.iter().enumerate() {
        let mut peers: Vec<_> = peers
            .iter()
            .map(|(peer, state)| (scene.state.peers.position(peer).distance(&lookup.target), *peer, *state))
            .collect();
        peers.sort_unstable_by_key(|(distance, ..)| *distance);

        let has_referrals = matches!(column.kind, ColumnKind::Requests | ColumnKind::Next);
        for (distance, peer, state) in peers {
            let hop = if has_referrals { lookup.peers.get(&distance) } else { None };
            let name = match column.kind {
                ColumnKind::ThisNode => " you".to_owned(),
                _ if peer == me => "you".to_owned(),
                _ => names::short(scene, &peer),
            };
            let name = format!("{}{name}", ascii::name_separator(state.glyph(), scene.theme.charset));
            let is_on_path = column.kind == ColumnKind::ThisNode || hop.is_some() && path.contains(&peer);
            let referrer = hop.map(|hop| hop.referrer.unwrap_or(me));
            let cpl = distance.leading_zeros();
            let row = rows.entry(cpl).or_insert_with(|| empty_row(cpl, columns.len()));
            row.cells[index].push(Mark { peer, state, name, referrer, is_on_path });
        }
    }

    let mut rows: Vec<GridRow> = rows.into_values().collect();
    if !scene.demo.exists() {
        rows.retain(|row| row.cells.iter().any(|cell| !cell.is_empty()));
    }
    Grid::new(columns.into_iter().map(|(column, _)| column).collect(), rows)
}

/// Gives each candidate of a guess a line of its own, and writes the start of its hash below that of the key.
///
/// If `height` lines are too few for that, the candidates are only put in order.
pub(super) fn add_candidate_hashes(grid: &mut Grid, scene: &Scene, lookup: &Lookup, height: usize) {
    let Some(column) = grid.columns.iter().position(|column| column.kind == ColumnKind::Guess) else { return };
    let Some(guess) = scene.ui.guess() else { return };
    // An order by distance would give the answer away.
    let rank = |mark: &Mark| guess.choices.iter().position(|choice| *choice == mark.peer);
    for row in &mut grid.rows {
        row.cells[column].sort_by_key(rank);
    }
    let marks: Vec<&Mark> = grid.rows.iter().flat_map(|row| &row.cells[column]).collect();
    if marks.len() > height {
        return;
    }

    let position = |mark: &Mark| scene.state.peers.position(&mark.peer);
    let mut positions: Vec<_> = marks.iter().map(|mark| position(mark)).chain([lookup.target]).collect();
    positions.sort_unstable();
    positions.dedup();
    let shared_bits = positions.windows(2).map(|pair| pair[0].common_prefix(&pair[1])).max().unwrap_or(0);
    let bit_count = (shared_bits + 1).next_multiple_of(4).min(MAX_CANDIDATE_BITS);
    let title = grid.columns[column].title.clone();
    let name_width = marks.iter().map(|mark| text::width(&mark.name)).fold(text::width(&title), usize::max);

    let key_bits = bits::format_bits(lookup.target.bytes(), bit_count);
    grid.columns[column] = GridColumn::new(ColumnKind::Guess, format!("{title:name_width$} ◆{key_bits}"));
    for mark in grid.rows.iter_mut().flat_map(|row| &mut row.cells[column]) {
        mark.name = format!("{:name_width$} {}", mark.name, bits::format_bits(position(mark).bytes(), bit_count));
    }
    grid.stack_column(column, height, rank);
}

/// Returns one column per step if the lookup was stepped through, and one per hop otherwise.
fn request_columns(scene: &Scene, query: &Query, lookup: &Lookup) -> Vec<ColumnContents> {
    let is_stepped = lookup.steps.was_paused();
    let mut by_number: BTreeMap<u16, Vec<(PeerId, PeerState)>> = BTreeMap::new();
    for hop in lookup.peers.values().filter(|hop| hop.step > 0) {
        let number = if is_stepped { hop.step } else { hop.depth.saturating_add(1) };
        by_number.entry(number).or_default().push((hop.id, PeerState::new(scene, query, lookup, hop)));
    }

    let unit = if is_stepped { "step" } else { "hop" };
    let column = |number: u16| GridColumn {
        short_title: number.to_string(),
        ..GridColumn::new(ColumnKind::Requests, format!("{unit} {number}"))
    };
    by_number.into_iter().map(|(number, peers)| (column(number), peers)).collect()
}

/// Returns the column of the peers that the lookup should have queried, but never did.
fn skipped_column(scene: &Scene, query: &Query, lookup: &Lookup) -> Option<ColumnContents> {
    let skipped = lookup.peers.values().filter(|hop| PeerState::is_skipped(scene, query, hop));
    let peers: Vec<_> = skipped.map(|hop| (hop.id, PeerState::Skipped)).collect();
    (!peers.is_empty()).then(|| (GridColumn::new(ColumnKind::Next, "skipped"), peers))
}

/// Returns the column of a guess, or else of the peers that the next step queries.
fn next_column(scene: &Scene, query: &Query, lookup: &Lookup, next: &[PeerId]) -> Option<ColumnContents> {
    if let Some(guess) = scene.ui.guess().filter(|guess| guess.query == query.id) {
        let title = if guess.is_incomplete() { "next?" } else { "guess" };
        return Some((GridColumn::new(ColumnKind::Guess, title), guessed_peers(guess)));
    }
    if next.is_empty() {
        return None;
    }
    // After the lookup, the next step sends the record to peers that are already in the diagram.
    let kind = if lookup.end_condition(scene.now).is_some() { ColumnKind::Holders } else { ColumnKind::Next };
    Some((GridColumn::new(kind, "next"), next.iter().map(|peer| (*peer, PeerState::Next)).collect()))
}

/// Returns the peers that led to the selected peer, or else to the closest one that has responded or is next.
/// For a lookup that is stepped through, see [`stepped_path`].
fn highlighted_path(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> Vec<PeerId> {
    let selected = match scene.ui.selected_page_row() {
        Some(Row::Peer(peer)) if !scene.ui.is_guessing() => lookup.peer(&peer),
        _ => None,
    };
    if selected.is_none() && lookup.steps.was_paused() {
        return stepped_path(scene, lookup, next);
    }
    let responder = closest_responder(lookup).map(|hop| hop.id);
    let closest = || lookup.peers.values().find(|hop| Some(hop.id) == responder || next.contains(&hop.id));
    let closest_queried = || lookup.peers.values().find(|hop| hop.step > 0);
    let end: Option<&LookupPeer> = selected.or_else(closest).or_else(closest_queried);
    end.map_or_else(Vec::new, |end| referral_path(lookup, end).iter().map(|hop| hop.id).collect())
}

/// Returns the closest peer that each step learned of from the step before, and the peer that referred to it.
///
/// Unlike the path to the closest peer, this never changes for steps that the viewer has already seen. With disjoint
/// paths in a demo network, it follows honest peers, because the paths that reach a liar lead nowhere.
fn stepped_path(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> Vec<PeerId> {
    let next_step = lookup.steps.last + 1;
    let step_of = |hop: &LookupPeer| if hop.step == 0 && next.contains(&hop.id) { next_step } else { hop.step };
    let referrer_step = |hop: &LookupPeer| hop.referrer.and_then(|peer| lookup.peer(&peer)).map_or(0, |peer| peer.step);

    let is_dead_end = |hop: &LookupPeer| {
        let node = scene.demo.index_of(&hop.id).map(|index| &scene.demo.nodes[index]);
        scene.state.session.disjoint_paths && node.is_some_and(|node| !node.is_honest_server())
    };

    let mut path = Vec::new();
    for step in 1..=next_step {
        let hops = lookup.peers.values().filter(|hop| step_of(hop) == step && referrer_step(hop) + 1 == step);
        if let Some(hop) = hops.min_by_key(|hop| is_dead_end(hop)) {
            path.push(hop.id);
            path.extend(hop.referrer);
        }
    }
    path
}

/// Returns a row for each common prefix length that some node has with the key.
///
/// In a demo network, a row stays when all of its nodes stop, so that the other rows keep their places.
fn empty_rows(scene: &Scene, lookup: &Lookup, column_count: usize) -> BTreeMap<u16, GridRow> {
    let demo = scene.demo;
    let mut counts: Vec<(u16, usize)> = demo.running_counts_by_cpl(&lookup.target).collect();
    if !demo.exists() {
        counts.extend(lookup.peers.values().map(|hop| (hop.cpl, 1)));
        counts.extend(lookup.dropped_by_cpl.iter().map(|(cpl, count)| (*cpl, *count)));
    } else if demo.guests.iter().len() > 0 {
        counts.extend(lookup.peers.values().filter(|hop| demo.guests.contains(&hop.id)).map(|hop| (hop.cpl, 1)));
    }

    let mut rows: BTreeMap<u16, GridRow> = BTreeMap::new();
    for (cpl, count) in counts {
        rows.entry(cpl).or_insert_with(|| empty_row(cpl, column_count)).node_count += count;
    }
    rows
}

fn empty_row(cpl: u16, column_count: usize) -> GridRow {
    GridRow { cpls: cpl..=cpl, node_count: 0, cells: vec![Vec::new(); column_count] }
}

/// Returns the candidates of an open guess, or the right, wrong and missed peers of a complete one.
fn guessed_peers(guess: &Guess) -> Vec<(PeerId, PeerState)> {
    let mut peers = Vec::new();
    for peer in &guess.marked {
        let state = if guess.is_incomplete() {
            PeerState::Guessed
        } else if guess.is_correct(peer) {
            PeerState::GuessedRight
        } else {
            PeerState::GuessedWrong
        };
        peers.push((*peer, state));
    }
    for peer in guess.choices.iter().filter(|peer| !guess.marked.contains(peer)) {
        if guess.is_incomplete() {
            peers.push((*peer, PeerState::Choice));
        } else if guess.has_missed(peer) {
            peers.push((*peer, PeerState::Missed));
        }
    }
    peers
}

/// Returns what the peers in the last column of a query's diagram have in common.
pub(super) fn holder_label(kind: Kind) -> &'static str {
    match kind {
        Kind::Provide | Kind::Reprovide => "notified",
        Kind::Providers | Kind::ProviderCopies => "has record",
        Kind::Closest => "closest",
        _ => "has it",
    }
}

/// Returns the column of the holders, and another for attackers that only pretended to store the value.
fn holder_columns(scene: &Scene, query: &Query, lookup: &Lookup) -> impl Iterator<Item = ColumnContents> {
    let is_put = matches!(query.kind, Kind::Put | Kind::Republish | Kind::Replicate);
    let (attackers, holders): (Vec<_>, Vec<_>) = holders(scene, query, lookup)
        .into_iter()
        .partition(|(_, state)| is_put && matches!(state, PeerState::Sybil | PeerState::Liar));
    [(holder_label(query.kind), holders), ("discarded", attackers)]
        .into_iter()
        .filter(|(_, peers)| !peers.is_empty())
        .map(|(title, peers)| (GridColumn::new(ColumnKind::Holders, title), peers))
}

/// Returns the nodes that hold the record or were sent it, including this node.
fn holders(scene: &Scene, query: &Query, lookup: &Lookup) -> Vec<(PeerId, PeerState)> {
    let me = scene.state.session.peer;
    let mut holders: BTreeMap<PeerId, PeerState> = BTreeMap::new();

    let best_value = query.best_value().map(|(value, _)| value);
    for FoundValue { value, holders: peers } in &query.values {
        let state = if Some(&value[..]) == best_value { PeerState::Holder } else { PeerState::OtherValue };
        holders.extend(peers.iter().map(|peer| (peer.unwrap_or(me), state)));
    }
    for hop in lookup.peers.values() {
        let state = match hop.store_status {
            Some(StoreStatus::Done) => PeerState::Holder,
            Some(StoreStatus::Pending) => PeerState::Storing,
            Some(StoreStatus::Failed | StoreStatus::NotSent) => PeerState::Failed,
            None if hop.has_record && query.kind == Kind::Providers => PeerState::Holder,
            None => continue,
        };
        holders.insert(hop.id, state);
    }
    // Asking a peer what it holds is more reliable than its acknowledgment.
    for (peer, check) in query.store_checks.iter().flatten() {
        let state = match check {
            StoreCheck::Same => PeerState::Holder,
            StoreCheck::Different => PeerState::OtherValue,
            StoreCheck::Missing => PeerState::Failed,
            StoreCheck::Unknown => continue,
        };
        holders.insert(*peer, state);
    }
    if query.kind == Kind::Closest && query.finished.is_some() {
        holders.extend(lookup.closest_responders().map(|hop| (hop.id, PeerState::Holder)));
    }
    if let Some(copies) = &query.copies {
        holders.extend(copies.closest.iter().filter(|copy| copy.has_record).map(|copy| (copy.peer, PeerState::Holder)));
    }
    if query.store_requests > 0 && scene.state.holds_own_copy(query) {
        holders.insert(me, PeerState::Holder);
    }

    for (peer, state) in holders.iter_mut().filter(|(_, state)| **state == PeerState::Holder) {
        if let Some(attacker) = PeerState::for_attacker(scene, query, peer) {
            *state = attacker;
        } else if scene.has_stopped_since(peer, query) {
            *state = PeerState::Stopped;
        }
    }
    holders.into_iter().collect()
}
