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
        widgets::{names, query_status::next_peers},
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
    let holders = holders(scene, query, lookup);
    if !holders.is_empty() && !scene.hides_holders() {
        columns.push((GridColumn::new(ColumnKind::Holders, holder_label(query.kind)), holders));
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
        let title = if guess.is_incomplete() { "next?" } else { "your guess" };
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
fn highlighted_path(scene: &Scene, lookup: &Lookup, next: &[PeerId]) -> Vec<PeerId> {
    let selected = match scene.ui.selected_page_row() {
        Some(Row::Peer(peer)) if !scene.ui.is_guessing() => lookup.peer(&peer),
        _ => None,
    };
    let responder = closest_responder(lookup).map(|hop| hop.id);
    let closest = || lookup.peers.values().find(|hop| Some(hop.id) == responder || next.contains(&hop.id));
    let closest_queried = || lookup.peers.values().find(|hop| hop.step > 0);
    let end: Option<&LookupPeer> = selected.or_else(closest).or_else(closest_queried);
    end.map_or_else(Vec::new, |end| referral_path(lookup, end).iter().map(|hop| hop.id).collect())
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
        } else if scene.is_stopped(peer) {
            *state = PeerState::Stopped;
        }
    }
    holders.into_iter().collect()
}
