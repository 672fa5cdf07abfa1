//! The shortlist: all known peers, the closest to the key first. Only the visible rows are built.

use std::collections::{HashMap, HashSet};

use ratatui::{style::Style, text::Line};

use super::mark::HopMark;
use crate::view::{Scene, columns::Columns, lookup::oddities, names, script, text};
use kadscope_engine::{
    dht::{PeerId, Position, StoreCheck, TAIL, Timestamp, tail},
    state::{
        Lookup, Query,
        lookup::{Hop, Stage, Storing},
    },
};

/// Minimum width for showing failures and odd responses next to the peer.
const ROOMY: u16 = 84;

pub(super) struct HopTable<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    lookup: &'a Lookup,
    next: HashSet<PeerId>,
    columns: Columns<'a, HopRow<'a>>,
    width: u16,
}

struct HopRow<'a> {
    nth: usize,
    hop: &'a Hop,
    mark: HopMark,
    /// Whether the next step asks it, or sends it the record.
    is_next: bool,
}

impl<'a> HopTable<'a> {
    pub(super) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &'a Lookup, width: u16) -> Self {
        let next: HashSet<PeerId> = next(scene, query).into_iter().collect();
        let columns = columns(scene, query, lookup, &next, width);
        Self { scene, query, lookup, next, columns, width }
    }

    /// Returns the peers in the order of the rows.
    pub(super) fn peers(&self) -> impl Iterator<Item = PeerId> {
        self.lookup.hops.values().map(|hop| hop.peer)
    }

    /// Returns the first row to show in `height` rows: the top, or further down so that the next peers are visible, the
    /// closest first.
    pub(super) fn start(&self, height: usize) -> usize {
        let mut next = self.peers().enumerate().filter(|(_, peer)| self.next.contains(peer)).map(|(row, _)| row);
        let Some(first) = next.next() else { return 0 };
        (next.last().unwrap_or(first) + 1).saturating_sub(height).min(first)
    }

    /// Returns the titles, and above the numbers how many rows are hidden.
    pub(super) fn titles(&self, hidden: usize) -> Line<'static> {
        self.columns.titles(self.width, self.scene.theme.quiet, hidden)
    }

    pub(super) fn rows(&self, from: usize, height: usize) -> Vec<Line<'static>> {
        let row = |(nth, hop): (usize, &'a Hop)| {
            let is_next = self.next.contains(&hop.peer);
            let mark = HopMark::of(self.scene, self.query, self.lookup, hop, is_next);
            self.columns.line(self.width, &HopRow { nth, hop, mark, is_next })
        };
        self.lookup.hops.values().enumerate().skip(from).take(height).map(row).collect()
    }
}

fn columns<'a>(
    scene: &'a Scene<'a>,
    query: &'a Query,
    lookup: &'a Lookup,
    next: &HashSet<PeerId>,
    width: u16,
) -> Columns<'a, HopRow<'a>> {
    let Scene { state, demo, theme, now, .. } = *scene;
    let named = |peer: &PeerId| names::short(scene, peer);
    // which rule the lookup broke when it asked a peer
    let broken = state.broken_by(query).iter();
    let broken: HashMap<_, _> = broken.filter_map(|broken| Some((broken.peer()?, broken.text(named)))).collect();
    let has_notes = !broken.is_empty()
        || width >= ROOMY && lookup.hops.values().any(|hop| hop.failure.is_some() || !hop.odd.is_empty());
    let will_store = next.iter().any(|peer| lookup.hop(peer).is_some_and(|hop| hop.stage == Stage::Answered));
    let store_width = if query.stores > 0 || will_store { 14 } else { 0 };
    let (source, source_width) = if state.session.disjoint_paths { ("source ‹ start", 14) } else { ("source", 9) };
    let true_width = if query.truth.is_some() { 4 } else { 0 };
    let closest_of_all = ranks(scene, query, lookup);
    let name = match demo.nodes.len() {
        0 => 0,
        nodes => (nodes - 1).max(1).ilog10() as usize + 2,
    };
    let quiet = move |words: String| Line::styled(words, theme.quiet);
    let style =
        |row: &HopRow| if row.hop.asked.is_some() || row.mark == HopMark::Next { Style::new() } else { theme.quiet };
    Columns::<HopRow>::styled(style)
        .number("", [3, 3], 8, move |row, _| quiet((row.nth + 1).to_string()))
        .text("peer", [12, 12], 0, |row, _| {
            Line::styled(format!("{} {}", row.mark.glyph(), row.mark.word()), row.mark.style(theme))
        })
        .text("", [name, name.max(4)], 2, |row, _| demo.name(&row.hop.peer))
        .text("", [TAIL, TAIL], 1, |row, _| tail(&row.hop.peer))
        .number("bits", [4, 4], 0, |row, _| row.hop.cpl.to_string())
        .number("true", [true_width; 2], 3, move |row, _| {
            let rank = closest_of_all.get(&row.hop.peer).map_or_else(String::new, |nth| format!("#{nth}"));
            Line::styled(rank, theme.good)
        })
        .number("hop", [3, 3], 10, |row, _| row.hop.hop.to_string())
        .text(source, [source_width; 2], 4, move |row, _| quiet(source_of(scene, lookup, row.hop)))
        .number("asked at", [8, 8], 11, move |row, _| {
            quiet(row.hop.asked.map_or_else(String::new, |asked| text::duration(asked.since(lookup.started))))
        })
        .number("took", [6, 6], 5, move |row, _| took(row.hop, row.mark, now))
        .number("new", [8, 8], 9, |row, _| added(row.hop, row.mark))
        .text("store", [store_width; 2], 6, |row, _| stored(scene, query, row))
        .text("", [15, usize::MAX], if has_notes { 7 } else { 12 }, move |row, _| match broken.get(&row.hop.peer) {
            Some(broken) => Line::styled(text::clean(broken).into_owned(), theme.bad),
            None => note(scene, row.hop, row.mark),
        })
}

/// Returns the result of the store request to a peer.
fn stored(scene: &Scene, query: &Query, HopRow { hop, is_next, .. }: &HopRow) -> Line<'static> {
    let theme = scene.theme;
    let held = query.held.as_ref().and_then(|held| held.get(&hop.peer)); // as checked later
    let (glyph, word, style) = match (hop.store, held) {
        (Some(Storing::Failed), Some(StoreCheck::Same)) => ("■", "has it", theme.good),
        (Some(_), Some(StoreCheck::Other)) => ("✗", "other value", theme.bad),
        (Some(_), Some(StoreCheck::Nothing)) => ("✗", "no value", theme.bad),
        (Some(Storing::Done), _) if query.kind.is_provide() => ("■", "sent", theme.good),
        (Some(Storing::Done), _) => ("■", "acknowledged", theme.good),
        (Some(Storing::Asked), _) => ("□", "asked", theme.mark),
        (Some(Storing::Failed), _) => ("✗", "failed", theme.bad),
        (Some(Storing::NotSent), _) => ("✗", "not sent", theme.bad),
        (None, _) if hop.stage == Stage::Answered && *is_next => ("▸", "next", theme.strong),
        (None, _) => return Line::default(),
    };
    Line::styled(format!("{glyph} {word}"), style)
}

/// Returns the peer that returned this one first. With disjoint paths, also the peer of this node's table where the path
/// started.
fn source_of(scene: &Scene, lookup: &Lookup, hop: &Hop) -> String {
    let Some(source) = hop.source else { return "own table".to_owned() };
    let start = if scene.state.session.disjoint_paths { seed(lookup, hop) } else { source };
    let start = if start == source { String::new() } else { format!(" ‹ {}", names::short(scene, &start)) };
    names::short(scene, &source) + &start
}

/// Returns the peer of this node's table where the path to `hop` started, or the peer itself if it is in the table.
fn seed(lookup: &Lookup, hop: &Hop) -> PeerId {
    let mut at = hop;
    while let Some(source) = at.source.and_then(|source| lookup.hop(&source)) {
        if source.hop >= at.hop {
            break; // impossible: the source of a peer has a lower hop
        }
        at = source;
    }
    at.source.unwrap_or(at.peer)
}

/// Returns the ranks of the true closest peers among all running nodes. This node has a rank too, although no lookup
/// returns it.
fn ranks(scene: &Scene, query: &Query, lookup: &Lookup) -> HashMap<PeerId, usize> {
    let ours = scene.state.position.distance(&lookup.target);
    let closest = query.truth.iter().flat_map(|truth| truth.closest.iter().zip(1..));
    let rank = |(peer, nth): (&PeerId, usize)| {
        let is_behind_us = ours < Position::of_peer(peer).distance(&lookup.target);
        (*peer, nth + usize::from(is_behind_us))
    };
    closest.map(rank).collect()
}

/// Returns the peers that the next step asks, closest first: only while paused, if they can be predicted, and once the
/// responses to the last step have arrived. Before, other peers would be next.
pub(in crate::view) fn next(scene: &Scene, query: &Query) -> Vec<PeerId> {
    let is_known = !scene.state.session.disjoint_paths && !script::hides_next_step(scene);
    let is_paused = scene.state.paused.is_some() && query.finished.is_none();
    let has_all = query.lookup().is_some_and(|lookup| lookup.awaited_at(scene.now) == 0);
    if is_known && is_paused && has_all { query.next_asks(scene.now) } else { Vec::new() }
}

fn took(hop: &Hop, mark: HopMark, now: Timestamp) -> String {
    match (hop.asked, hop.ended) {
        (Some(asked), Some(ended)) => text::duration(ended.since(asked)),
        (Some(asked), None) if matches!(mark, HopMark::Dialing | HopMark::Asked) => text::duration(now.since(asked)),
        (Some(_), None) => "–".to_owned(),
        (None, _) => String::new(),
    }
}

fn added(hop: &Hop, mark: HopMark) -> String {
    match mark {
        HopMark::Answered | HopMark::Late if hop.named == 0 => "–".to_owned(),
        HopMark::Answered => format!("{} of {}", hop.added, hop.named),
        HopMark::Late if hop.failure.is_none() => format!("of {}", hop.named),
        _ => String::new(),
    }
}

fn note(scene: &Scene, hop: &Hop, mark: HopMark) -> Line<'static> {
    match &hop.failure {
        Some(failure) => Line::styled(text::clean(&failure.to_string()).into_owned(), scene.theme.bad),
        None if !hop.odd.is_empty() => Line::styled(oddities(&hop.odd), scene.theme.mark),
        None if mark == HopMark::Silent => Line::styled("waited 10 s", scene.theme.quiet),
        None => Line::default(),
    }
}
