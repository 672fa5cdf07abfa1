//! The picture of a lookup: closeness down, time to the right.
//!
//! A row stands for the nodes that share so many leading bits with the key. It begins with the bits of these nodes: those
//! of the key, and one that differs. A column stands for a step. Each peer has one mark, in the column of the step that
//! asked it. What the next step asks, and who has the value, are columns of their own. While the queries run freely, each
//! hop counts as a step.

use std::collections::BTreeMap;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    grid::{Form, Grid, GridRow, Mark, Piece, pieces},
    mark::HopMark,
};
use crate::{
    ui::{ClickTarget, Row, guess::Guess},
    view::{Scene, canvas::Canvas, names, pane, text},
};
use kadscope_engine::{
    dht::{Kind, PeerId, Position},
    state::{
        Lookup, Query,
        lookup::{Hop, Storing},
    },
};

/// Peers have names in the picture if the lookup wants at most this many.
pub(super) const NAMED: usize = 6;
/// Titles of the first column: bits, or in narrow windows their number.
const BITS: &str = "begins with";
const EQUAL_BITS: &str = "equal bits";
/// Bits that the key of a peer shares with that peer itself.
const ALL_BITS: u16 = 256;
/// Columns of four bits and a blank.
const GROUP: usize = 5;
/// Columns that the marks need beside the bits.
const MARKS: usize = 40;
/// Below this width, the number of nodes is left out.
const ROOMY: usize = 50;

pub(super) struct Picture<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    key: Position,
    grid: Grid,
    /// Whether the first column has bits, and its width.
    has_bits: bool,
    bits: usize,
    /// The title of the number of nodes, unless it is left out.
    nodes: Option<&'static str>,
    /// Whether the key has a line of its own above the titles. If not, it takes the place of a title.
    has_key: bool,
    /// Lines from one row to the next.
    pitch: usize,
}

impl<'a> Picture<'a> {
    /// Returns the picture in at most this many columns and lines.
    pub(super) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &Lookup, width: u16, height: u16) -> Self {
        let (width, height) = (usize::from(width), usize::from(height));
        let mut grid = grid(scene, query, lookup);
        let closest = grid.rows.iter().rev().map(|row| *row.bits.end()).find(|bits| *bits < ALL_BITS).unwrap_or(0);
        let bits = usize::from(closest / 4 + 1) * GROUP;
        let bits = (bits - 1).max(BITS.len());
        let has_bits = width >= bits + MARKS;
        let has_key = has_bits && grid.rows.len() + 2 <= height;
        grid.fold(height.saturating_sub(1 + usize::from(has_key)));
        let nodes = if scene.demo.exists() { "nodes" } else { "heard of" };
        let mut picture = Self {
            scene,
            query,
            key: lookup.target,
            grid,
            has_bits,
            bits: if has_bits { bits } else { EQUAL_BITS.len() },
            nodes: (width >= ROOMY).then_some(nodes),
            has_key,
            pitch: 1,
        };
        picture.grid.fit(width.saturating_sub(picture.left()));
        picture
    }

    /// Fills more of the room, for an audience: with an empty line between the rows, and more blanks between the columns.
    pub(super) fn spread(mut self, width: u16, height: u16) -> Self {
        self.grid.spread(usize::from(width).saturating_sub(self.left()));
        let lines = usize::from(self.has_key) + self.grid.rows.len() * 2;
        self.pitch = if lines <= usize::from(height) { 2 } else { 1 };
        self
    }

    /// Returns the columns before the first step.
    fn left(&self) -> usize {
        self.bits + self.nodes.map_or(0, |title| title.len() + 2)
    }

    /// Returns the lines that it takes unless it is spread.
    pub(super) fn height(&self) -> u16 {
        u16::try_from(self.grid.rows.len() + 1 + usize::from(self.has_key)).unwrap_or(u16::MAX)
    }

    /// Draws it. Each mark of a single peer can be clicked: on the query's page, that selects the peer.
    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect) {
        let theme = self.scene.theme;
        let places: Vec<usize> = self.grid.places().into_iter().map(|from| self.left() + from).collect();
        let mut lines: Vec<Line> = Vec::new();
        if self.has_key {
            let name = format!(" …   the key {}", text::clean(&self.query.target()));
            let name = text::cut_middle(&name, usize::from(area.width).saturating_sub(self.bits)).into_owned();
            lines.push(Line::from(vec![Span::styled(self.key_bits(), theme.strong), Span::raw(name)]));
        }
        lines.push(self.titles(&places));
        let first = usize::from(area.y) + lines.len();
        for (row, y) in self.grid.rows.iter().zip((first..usize::from(area.bottom())).step_by(self.pitch)) {
            lines.resize(y - usize::from(area.y), Line::default());
            lines.push(self.row(canvas, area, row, &places, y));
        }
        canvas.write(area, lines);
    }

    /// Returns as many bits of the key as the first column has room for.
    fn key_bits(&self) -> String {
        let groups = (self.bits + 1) / GROUP;
        grouped(&self.key, u16::try_from(groups * 4).unwrap_or(u16::MAX))
    }

    fn titles(&self, places: &[usize]) -> Line<'static> {
        let theme = self.scene.theme;
        let (first, style) = match (self.has_bits, self.has_key) {
            (true, true) => (BITS.to_owned(), theme.quiet),
            (true, false) => (self.key_bits(), theme.strong),
            (false, _) => (EQUAL_BITS.to_owned(), theme.quiet),
        };
        let mut title = self.nodes.map_or(String::new(), |nodes| {
            let width = self.left().saturating_sub(text::width(&first));
            format!("{nodes:>width$}")
        });
        for (from, column) in places.iter().zip(&self.grid.columns) {
            title += &" ".repeat(from.saturating_sub(text::width(&first) + text::width(&title)));
            title += &column.title;
        }
        Line::from(vec![Span::styled(first, style), Span::styled(title.trim_end().to_owned(), theme.quiet)])
    }

    /// Returns a row, and marks what can be clicked in line `y` of the screen.
    fn row(&self, canvas: &mut Canvas, area: Rect, row: &GridRow, places: &[usize], y: usize) -> Line<'static> {
        let theme = self.scene.theme;
        let mut spans = self.begins_with(row);
        if let Some(title) = self.nodes {
            let nodes = if row.nodes == 0 && !self.scene.demo.exists() { String::new() } else { row.nodes.to_string() };
            let width = title.len() + 2;
            spans.push(Span::styled(format!("{nodes:>width$}"), theme.quiet));
        }
        let mut x = self.left();
        for ((from, column), cell) in places.iter().zip(&self.grid.columns).zip(&row.cells) {
            spans.push(Span::raw(" ".repeat(from.saturating_sub(x))));
            x = x.max(*from);
            for piece in pieces(cell, column.form, row.nodes) {
                let word = piece.text.trim_start();
                spans.push(Span::raw(" ".repeat(piece.text.len() - word.len())));
                spans.push(Span::styled(word.to_owned(), self.style(&piece)));
                if let Some(peer) = piece.peer.filter(|peer| *peer != self.scene.state.session.peer) {
                    let at = |x: usize| u16::try_from(x).unwrap_or(u16::MAX);
                    let spot = Rect { x: area.x.saturating_add(at(x)), y: at(y), width: at(piece.width()), height: 1 };
                    canvas.mark(spot.intersection(area), self.target(peer));
                }
                x += piece.width();
            }
        }
        Line::from(spans)
    }

    /// Returns what the nodes of a row begin with: the bits of the key, and dim one that differs.
    fn begins_with(&self, row: &GridRow) -> Vec<Span<'static>> {
        let theme = self.scene.theme;
        let (from, to) = (*row.bits.start(), *row.bits.end());
        let (same, other) = match self.has_bits {
            true if from == ALL_BITS => ("itself".to_owned(), String::new()),
            true if from == to => {
                let mut bits = grouped(&self.key, from + 1);
                let other = if bits.pop() == Some('0') { "1" } else { "0" };
                (bits, other.to_owned())
            }
            true if from == 0 => (String::new(), "others".to_owned()),
            true => (grouped(&self.key, from), " …".to_owned()), // but not like the rows below
            false if from == to => (format!("{from:>width$}", width = self.bits), String::new()),
            false => (format!("{:>width$}", format!("{from}–{to}"), width = self.bits), String::new()),
        };
        let blanks = " ".repeat(self.bits.saturating_sub(text::width(&same) + text::width(&other)));
        vec![Span::styled(same, theme.strong), Span::styled(other, theme.quiet), Span::raw(blanks)]
    }

    fn style(&self, piece: &Piece) -> Style {
        let Scene { ui, theme, .. } = *self.scene;
        let is_selected = piece.peer.is_some_and(|peer| ui.page_row() == Some(Row::Peer(peer)));
        if is_selected { theme.selected } else { piece.mark.style(theme) }
    }

    fn target(&self, peer: PeerId) -> ClickTarget {
        match self.scene.ui.page() {
            Some(_) => ClickTarget::PageRow(Row::Peer(peer), None),
            None => ClickTarget::Lookup(self.query.id, Some(peer)),
        }
    }

    /// Returns what its marks mean, as many as fit.
    pub(super) fn legend(&self, width: u16) -> Line<'static> {
        let theme = self.scene.theme;
        let mut meanings: Vec<(HopMark, String)> = Vec::new();
        let mut marks: Vec<HopMark> =
            self.grid.rows.iter().flat_map(|row| row.cells.iter().flatten()).map(|mark| mark.state).collect();
        marks.sort_unstable();
        marks.dedup();
        for mark in marks.into_iter().filter(|mark| *mark != HopMark::Me) {
            let word = match mark {
                HopMark::Holder => holder_word(self.query.kind),
                HopMark::Dialing => HopMark::Asked.word(),
                _ => mark.word(),
            };
            match meanings.iter_mut().find(|(other, _)| other.glyph() == mark.glyph()) {
                Some((_, words)) if words.ends_with(word) => {}
                Some((_, words)) => words.extend([" or ", word]),
                None => meanings.push((mark, word.to_owned())),
            }
        }
        let entries: Vec<_> =
            meanings.iter().map(|(mark, words)| (mark.glyph(), mark.style(theme), words.as_str())).collect();
        pane::legend(self.scene, width, &entries)
    }
}

/// Returns the first bits of a position in groups of four.
pub(super) fn grouped(position: &Position, bits: u16) -> String {
    let mut text = String::new();
    for nth in 0..bits.min(ALL_BITS) {
        if nth > 0 && nth % 4 == 0 {
            text.push(' ');
        }
        text.push(if position.bytes()[usize::from(nth / 8)] >> (7 - nth % 8) & 1 == 1 { '1' } else { '0' });
    }
    text
}

/// Returns what the peers in the last column have in common.
fn holder_word(kind: Kind) -> &'static str {
    match kind {
        Kind::Provide | Kind::Reprovide => "was told",
        Kind::Providers | Kind::ProviderCopies => "knows a provider",
        Kind::Closest => "closest",
        _ => "has it",
    }
}

/// Places this node, each peer that was asked, the next ones, and the holders.
fn grid(scene: &Scene, query: &Query, lookup: &Lookup) -> Grid {
    let form = if lookup.wanted <= NAMED { Form::Names } else { Form::Counts };
    let mut columns = vec![("you".to_owned(), form)];
    columns.extend((1..=lookup.steps.last).map(|step| (format!("step {step}"), form)));
    let mut marks: Vec<(usize, PeerId, HopMark)> = vec![(0, scene.state.session.peer, HopMark::Me)];
    let asked = lookup.hops.values().filter(|hop| hop.step > 0);
    let broken = scene.state.broken_by(query);
    let mark = |hop: &Hop| {
        let is_broken = broken.iter().any(|broken| broken.peer() == Some(hop.peer));
        if is_broken { HopMark::BreaksRule } else { HopMark::of(scene, query, lookup, hop, false) }
    };
    marks.extend(asked.map(|hop| (hop.step.into(), hop.peer, mark(hop))));
    let guess = scene.ui.guess().filter(|guess| guess.query == query.id);
    let next = match guess {
        Some(guess) if guess.is_open() => ("next?", guessed(guess), Form::Names),
        Some(guess) => ("your guess", guessed(guess), Form::Names),
        None => ("next", super::next(scene, query).into_iter().map(|peer| (peer, HopMark::Next)).collect(), form),
    };
    for (title, column, form) in [next, (holder_word(query.kind), holders(scene, query, lookup), form)] {
        if !column.is_empty() {
            marks.extend(column.into_iter().map(|(peer, mark)| (columns.len(), peer, mark)));
            columns.push((title.to_owned(), form));
        }
    }
    let mut rows = rows(scene, lookup, columns.len());
    let place = |peer: &PeerId| scene.state.peers.position(peer).distance(&lookup.target);
    let mut placed: Vec<_> = marks.into_iter().map(|(column, peer, mark)| (place(&peer), column, peer, mark)).collect();
    placed.sort_unstable_by_key(|(distance, column, ..)| (*distance, *column));
    for (distance, column, peer, mark) in placed {
        let name = if mark == HopMark::Me { String::new() } else { names::short(scene, &peer) };
        let row = rows.entry(distance.leading_zeros()).or_insert_with_key(|bits| empty_row(*bits, columns.len()));
        row.cells[column].push(Mark { peer, state: mark, name });
    }
    let mut rows: Vec<GridRow> = rows.into_values().collect();
    if !scene.demo.exists() {
        rows.retain(|row| row.cells.iter().any(|cell| !cell.is_empty()));
    }
    Grid::new(columns, lookup.steps.last.into(), rows)
}

/// Returns a row for each number of bits that nodes share with the key. In a demo network, rows of stopped nodes stay, so
/// that the others keep their places.
fn rows(scene: &Scene, lookup: &Lookup, columns: usize) -> BTreeMap<u16, GridRow> {
    let mut rows: BTreeMap<u16, GridRow> = BTreeMap::new();
    let others = lookup.hops.values().filter(|hop| scene.demo.number(&hop.peer).is_none());
    let dropped = lookup.dropped_at.iter().filter(|_| !scene.demo.exists());
    let all = scene.demo.counts_from(&lookup.target).chain(others.map(|hop| (hop.cpl, 1)));
    for (bits, count) in all.chain(dropped.map(|(bits, count)| (*bits, *count))) {
        rows.entry(bits).or_insert_with(|| empty_row(bits, columns)).nodes += count;
    }
    rows
}

fn empty_row(bits: u16, columns: usize) -> GridRow {
    GridRow { bits: bits..=bits, nodes: 0, cells: vec![Vec::new(); columns] }
}

/// Returns the peers of a guess: those to choose from, or once it is complete, which were right, wrong and missed.
fn guessed(guess: &Guess) -> Vec<(PeerId, HopMark)> {
    let has_marked = |peer: &PeerId| guess.peers.contains(peer);
    let others = guess.choices.iter().filter(|peer| !has_marked(peer));
    let mark = |peer: &PeerId| match (guess.is_open(), has_marked(peer), guess.is_right(peer)) {
        (true, true, _) => HopMark::Guessed,
        (true, false, _) => HopMark::Choice,
        (false, true, true) => HopMark::Right,
        (false, true, false) => HopMark::Wrong,
        (false, false, _) => HopMark::Missed,
    };
    let is_shown = |peer: &&PeerId| guess.is_open() || has_marked(peer) || guess.has_missed(peer);
    guess.peers.iter().chain(others).filter(is_shown).map(|peer| (*peer, mark(peer))).collect()
}

/// Returns the peers that have the value, or were asked to keep it, and this node if it has it.
fn holders(scene: &Scene, query: &Query, lookup: &Lookup) -> Vec<(PeerId, HopMark)> {
    let me = scene.state.session.peer;
    let best = query.best_value().map(|(value, _)| value);
    let found = query.values.iter().flat_map(|(value, holders)| {
        let mark = if Some(&value[..]) == best { HopMark::Holder } else { HopMark::OtherHolder };
        holders.iter().map(move |holder| (holder.unwrap_or(me), mark))
    });
    let stored = lookup.hops.values().filter_map(|hop| {
        let mark = match hop.store? {
            Storing::Done => HopMark::Holder,
            Storing::Asked => HopMark::Storing,
            Storing::Failed | Storing::NotSent => HopMark::Failed,
        };
        Some((hop.peer, mark))
    });
    let returned = lookup.hops.values().filter(|hop| hop.has_it && query.kind == Kind::Providers);
    let closest = lookup.closest().filter(|_| query.kind == Kind::Closest && query.finished.is_some());
    let copies = query.copies.iter().flat_map(|copies| &copies.closest).filter(|copy| copy.has);
    let own = (query.stores > 0).then_some(me);
    let others = returned.chain(closest).map(|hop| hop.peer).chain(copies.map(|copy| copy.peer)).chain(own);
    let mut all: BTreeMap<PeerId, HopMark> = found.chain(stored).collect();
    all.extend(others.map(|peer| (peer, HopMark::Holder)));
    for (peer, mark) in &mut all {
        if *mark == HopMark::Holder {
            let gone = scene.is_stopped(peer).then_some(HopMark::Gone);
            *mark = HopMark::of_liar(scene, query, peer).or(gone).unwrap_or(*mark);
        }
    }
    all.into_iter().collect()
}
