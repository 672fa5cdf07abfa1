//! The routing table as the Kademlia paper draws it: one row per bucket, at its place in the keyspace.
//!
//! ```text
//!  equal bits 0 ──────────────────────────────────────────────────@────────── 1  known
//!           0  ●···─●·●·●─·●·──·─●··──                              │              20 of 102
//!           1                               ·●●●●─●●●─·●●─●··──●─··●│              20 of 49
//! ```

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{Scene, canvas::Canvas, cells::Window, pane, peers};
use crate::ui::{ClickTarget, Pane, Row};
use kadscope_engine::{
    dht::{Bucket, Entry, Position},
    state::{Buckets, Status},
};

/// Columns at the left (equal bits) and at the right (number of known peers).
const LEFT: u16 = 13;
const RIGHT: u16 = 15;
/// Minimum width of the keyspace between them.
const LEAST: u16 = 24;

/// The node whose table is drawn.
#[derive(Clone, Copy)]
pub(super) struct Owner<'a> {
    pub(super) position: Position,
    pub(super) buckets: &'a Buckets,
    /// Whether it is this node: then buckets can be selected.
    pub(super) is_us: bool,
}

/// Draws the rows of buckets.
pub(super) struct BucketTree<'a> {
    scene: &'a Scene<'a>,
    owner: Owner<'a>,
    /// The visible part of the keyspace: all of it, or the part around a selected bucket that would be too narrow.
    window: Window,
    cells: usize,
}

/// The content of a cell. If several meet, the last variant wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
enum Mark {
    /// Outside of the bucket.
    Nothing,
    /// No node is there.
    Empty,
    /// A running node that is not in the table.
    Absent,
    /// A stopped node; in another node's table also a peer that could not be reached.
    Dead,
    /// An entry of another node's table that this node does not know.
    Unknown,
    Known,
    Connected,
}

impl<'a> BucketTree<'a> {
    /// Returns the tree of this node's table, or `None` if there is no room.
    pub(super) fn new(scene: &'a Scene<'a>, width: u16) -> Option<Self> {
        Self::of(scene, Owner { position: scene.state.position, buckets: &scene.state.buckets, is_us: true }, width)
    }

    /// Returns the tree of any table, or `None` if there is no room.
    pub(super) fn of(scene: &'a Scene<'a>, owner: Owner<'a>, width: u16) -> Option<Self> {
        let cells = width.checked_sub(LEFT + RIGHT).filter(|cells| *cells >= LEAST)?;
        let whole = Window::new(owner.position, 0);
        let tree = Self { scene, owner, window: whole, cells: cells.into() };
        let narrow = tree.selected().filter(|cpl| tree.is_too_narrow(*cpl));
        let window = narrow.map_or(whole, |cpl| Window::new(owner.position, cpl));
        Some(Self { window, ..tree })
    }

    /// Returns the axis and all buckets.
    pub(super) fn lines(&self) -> Vec<Line<'static>> {
        let buckets = (0..self.owner.buckets.depth()).map(|cpl| self.bucket(cpl, None));
        std::iter::once(self.axis()).chain(buckets).collect()
    }

    /// Draws the buckets with these common prefix lengths.
    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect, buckets: &[(Row, u16)]) {
        let mut lines = vec![self.axis()];
        for ((row, cpl), line) in buckets.iter().zip(0..) {
            lines.push(self.bucket(*cpl, pane::selection(self.scene, Pane::Buckets, *row)));
            let spot = Rect { y: area.y.saturating_add(1 + line), height: 1, ..area }.intersection(area);
            canvas.mark(spot, ClickTarget::Row(Pane::Buckets, *row, Some(line)));
        }
        canvas.write(area, lines);
    }

    /// Returns the selected bucket.
    fn selected(&self) -> Option<u16> {
        self.scene.ui.bucket(self.scene.state).filter(|_| self.owner.is_us)
    }

    /// Returns whether a bucket has more entries than cells.
    fn is_too_narrow(&self, cpl: u16) -> bool {
        let entries = self.owner.buckets.get(cpl).map_or(0, |bucket| bucket.entries.len());
        let covers = Window::beside(self.owner.position, cpl).covers_of(&self.window, self.cells);
        covers.is_none_or(|covers| covers.end() - covers.start() + 1 < entries)
    }

    fn cell(&self, position: &Position) -> Option<usize> {
        self.window.cell(position, self.cells).map(|cell| cell.min(self.cells - 1))
    }

    /// Returns the titles, and between them the visible keyspace with the table's owner on it.
    fn axis(&self) -> Line<'static> {
        let theme = self.scene.theme;
        let mut cells = vec![Span::styled("─", theme.quiet); self.cells];
        if let Some(cell) = self.cell(&self.owner.position) {
            cells[cell] = Span::styled("@", theme.strong);
        }
        let ends = if self.window.bits() == 0 { ["0", "1"] } else { [" ", " "] };
        let mut spans = vec![Span::styled(format!(" equal bits {}", ends[0]), theme.quiet)];
        spans.extend(cells);
        let known = match self.owner.is_us {
            _ if self.scene.ui.asks_for_number() => "",
            true => "known",
            false => "returned",
        };
        spans.push(Span::styled(format!("{}  {known}", ends[1]), theme.quiet));
        Line::from(spans)
    }

    fn bucket(&self, cpl: u16, selection: Option<Style>) -> Line<'static> {
        let theme = self.scene.theme;
        let bucket = self.owner.buckets.get(cpl);
        let marks = self.marks(cpl, bucket);
        let pointer = if selection.is_some() { "›" } else { " " };
        let mut spans = vec![
            Span::styled(pointer, theme.strong),
            Span::styled(format!("{cpl:>10}"), selection.unwrap_or_default()),
            Span::raw("  "),
        ];
        let us = self.cell(&self.owner.position);
        spans.extend(marks.into_iter().enumerate().map(|(cell, mark)| match mark {
            Mark::Nothing if Some(cell) == us => Span::styled("│", theme.quiet),
            Mark::Nothing => Span::raw(" "),
            Mark::Empty => Span::styled("─", theme.quiet),
            Mark::Absent => Span::styled("·", Style::new()),
            Mark::Dead => Span::styled("×", theme.bad),
            Mark::Unknown => Span::styled("?", theme.quiet),
            Mark::Known if self.owner.is_us => Span::styled("●", Style::new()),
            Mark::Known => Span::styled("○", Style::new()),
            Mark::Connected => Span::styled("●", theme.good),
        }));
        if !self.scene.ui.asks_for_number() {
            spans.push(Span::raw(format!("  {}", self.known(cpl, bucket))));
        }
        Line::from(spans)
    }

    /// Returns the content of each cell of a bucket's row.
    fn marks(&self, cpl: u16, bucket: Option<&Bucket>) -> Vec<Mark> {
        let Scene { state, demo, .. } = *self.scene;
        let mut marks = vec![Mark::Nothing; self.cells];
        let Some(covers) = Window::beside(self.owner.position, cpl).covers_of(&self.window, self.cells) else {
            return marks;
        };
        marks[covers].fill(Mark::Empty);
        let mut put = |position: &Position, mark: Mark| {
            if let Some(cell) = self.cell(position) {
                marks[cell] = marks[cell].max(mark);
            }
        };
        for position in demo.one_in_each(&self.owner.position, cpl, |position| self.cell(position)) {
            put(&position, Mark::Absent);
        }
        for entry in bucket.into_iter().flat_map(|bucket| &bucket.entries) {
            put(&state.peers.position(&entry.peer), self.mark(entry));
        }
        marks
    }

    fn mark(&self, entry: &Entry) -> Mark {
        if self.owner.is_us {
            return match (self.scene.is_stopped(&entry.peer), entry.connected) {
                (true, _) => Mark::Dead,
                (false, true) => Mark::Connected,
                (false, false) => Mark::Known,
            };
        }
        match peers::status_of(self.scene, &entry.peer) {
            None => Mark::Unknown,
            Some(Status::Gone) => Mark::Dead,
            Some(Status::Known) => Mark::Known,
            Some(Status::Connected) => Mark::Connected,
        }
    }

    /// Returns how many nodes are known, and in a demo network of how many running ones.
    fn known(&self, cpl: u16, bucket: Option<&Bucket>) -> String {
        let Scene { demo, .. } = *self.scene;
        let entries = bucket.map_or(&[][..], |bucket| &bucket.entries);
        if !demo.exists() {
            return entries.len().to_string();
        }
        let dead = entries.iter().filter(|entry| self.scene.is_stopped(&entry.peer)).count();
        let (known, running) = (entries.len() - dead, demo.count_beside(&self.owner.position, cpl));
        format!("{known} of {running}")
    }
}
