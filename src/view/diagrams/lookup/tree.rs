//! The part of the lookup diagram that has a column for each hop, and the line that follows one path of referrals.
//!
//! The names are inside this tree if there is room (left), and otherwise beside a compact tree (right):
//!
//! ```text
//! @ you                       •     @ you
//! │ ● n88                     │•    ● n88
//! ╰─● n154 ─╮                 ╰•╮   ● n154
//!           │ ● n7              │•  ● n7
//!           ╰─■ n90             ╰•  ■ n90
//! ```
//!
//! Lines for every referral would cross and be misread, so only the highlighted path has one.

use super::fold::Entry;
use kadscope_engine::dht::PeerId;

/// The blanks between any two columns of the diagram.
pub(super) const COLUMN_GAP: usize = 2;
/// The width that a hop needs in addition to a name: the glyph, a blank on each side of the name, and two cells of
/// line.
const NAMED_GAP: usize = 5;
/// Like `NAMED_GAP`, but for a tight tree, which has no blank after the name and only one cell of line.
const TIGHT_GAP: usize = 3;
const MAX_EXTRA_PITCH: usize = 3;

/// The horizontal positions of the hops.
#[derive(Clone, Copy, Debug)]
pub(super) struct TreeColumns {
    start: usize,
    hops: usize,
    /// The distance from one hop to the next.
    pitch: usize,
    /// The width of the names that follow the glyphs, or `None` if the names have a column of their own.
    name_width: Option<usize>,
}

impl TreeColumns {
    pub(super) fn compact(hops: usize) -> Self {
        Self { start: 0, hops, pitch: 2, name_width: None }
    }

    pub(super) fn named(hops: usize, name_width: usize) -> Self {
        Self { start: 0, hops, pitch: name_width + NAMED_GAP, name_width: Some(name_width) }
    }

    pub(super) fn tight(hops: usize, name_width: usize) -> Self {
        Self { pitch: name_width + TIGHT_GAP, ..Self::named(hops, name_width) }
    }

    /// Returns whether there is no room for a blank after a name.
    pub(super) fn is_tight(self) -> bool {
        self.name_width.is_some_and(|width| self.pitch < width + NAMED_GAP)
    }

    pub(super) fn starting_at(self, start: usize) -> Self {
        Self { start, ..self }
    }

    /// Spreads the hops apart, using at most `spare` extra cells. Returns the number of cells used.
    pub(super) fn widen(&mut self, spare: usize) -> usize {
        let gaps = if self.is_tight() { 0 } else { self.hops.saturating_sub(1) };
        let extra = spare.checked_div(gaps).unwrap_or(0).min(MAX_EXTRA_PITCH);
        self.pitch += extra;
        extra * gaps
    }

    pub(super) fn has_names(self) -> bool {
        self.name_width.is_some()
    }

    pub(super) fn width(self) -> usize {
        let label_width = self.name_width.map_or(1, |width| width + "● ".chars().count());
        self.glyph_x(self.hops.max(1)) - self.start + label_width + COLUMN_GAP
    }

    /// Returns the column of the glyphs of a hop.
    pub(super) fn glyph_x(self, hop: usize) -> usize {
        let first = if self.has_names() { self.arm_width() } else { "hop ".len() };
        self.start + first + (hop - 1) * self.pitch
    }

    /// Returns the column of the vertical line that leads to the peers of a hop.
    pub(super) fn trunk_x(self, hop: usize) -> usize {
        self.glyph_x(hop) - self.arm_width()
    }

    /// Returns the horizontal distance from a vertical line to the glyph that it leads to: 2 in `╰─●`, and 1 in `╰•`.
    fn arm_width(self) -> usize {
        if self.pitch > 3 && !self.is_tight() { 2 } else { 1 }
    }

    /// Returns the titles of the hops, each with its column.
    pub(super) fn titles(self) -> impl Iterator<Item = (usize, String)> {
        (1..=self.hops).map(move |hop| match (self.has_names(), hop) {
            (true, _) => (self.glyph_x(hop), format!("hop {hop}")),
            (false, 1) => (self.start, "hop 1".to_owned()),
            (false, _) => (self.glyph_x(hop), (hop % 10).to_string()),
        })
    }
}

/// The indexes of the lines that a path of referrals connects: first this node's line, and then that of the peer at
/// each hop. An index is `None` if the peer has no row.
pub(super) struct Path(Vec<Option<usize>>);

impl Path {
    pub(super) fn new(entries: &[Entry], peers: &[PeerId]) -> Self {
        let line_of = |id: &PeerId| entries.iter().position(|entry| matches!(entry, Entry::Peer(row) if row.id == *id));
        let own_line = entries.iter().position(|entry| matches!(entry, Entry::ThisNode));
        Self([own_line].into_iter().chain(peers.iter().map(line_of)).collect())
    }

    /// Returns each referral whose two ends are shown: its hop, the line of the referrer, and that of the peer.
    fn referrals(&self) -> impl Iterator<Item = (usize, usize, usize)> {
        (1..).zip(self.0.array_windows()).filter_map(|(hop, &[from, to])| Some((hop, from?, to?)))
    }

    /// Returns whether the path goes beyond this node's routing table.
    pub(super) fn has_referrals(&self) -> bool {
        self.referrals().any(|(hop, ..)| hop > 1)
    }

    /// Returns the pieces of the path in one line of the diagram, each with its x position. The piece that leaves a
    /// referrer starts at the referrer's glyph, so the caller must draw the glyph and the name on top of it.
    pub(super) fn pieces(&self, columns: TreeColumns, line: usize) -> Vec<(usize, String)> {
        let mut pieces = Vec::new();
        if !self.has_referrals() {
            return pieces;
        }
        for (hop, from, to) in self.referrals() {
            let x = columns.trunk_x(hop);
            let (leaving, arriving) = if from < to { ('╮', '╰') } else { ('╯', '╭') };
            if line == to {
                pieces.push((x, format!("{arriving}{}", "─".repeat(columns.glyph_x(hop) - x - 1))));
            } else if line == from && hop > 1 {
                let start = columns.glyph_x(hop - 1);
                pieces.push((start, format!("{}{leaving}", "─".repeat(x - start))));
            } else if (from.min(to)..from.max(to)).contains(&line) {
                pieces.push((x, "│".to_owned()));
            }
        }
        pieces
    }
}
