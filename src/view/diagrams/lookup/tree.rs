//! The columns of hops, and the lines that show who referred whom.
//!
//! ```text
//! @ you                                @
//! ├─● n88                     n88      ├●
//! ╰─● n154 ──╮                n154     ╰●╮
//!    via n88 │ ● n7           n7         │●
//!   via n154 ╰─■ n90          n90        ╰■
//! ```
//!
//! Lines for every referral would cross and be misread, so only the peers on the highlighted path have them.

use ratatui::text::Span;

use super::fold::Entry;
use crate::view::Theme;
use kadscope_engine::dht::PeerId;

/// The columns between the end of a name and the next hop's glyph are never fewer than this, so that "via" fits.
const NAMED_GAP: usize = 7;
const MAX_EXTRA_PITCH: usize = 3;

/// Where the hops are.
#[derive(Clone, Copy, Debug)]
pub(super) struct TreeColumns {
    start: usize,
    hops: usize,
    /// The distance from one hop to the next.
    pub(super) pitch: usize,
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

    pub(super) fn starting_at(self, start: usize) -> Self {
        Self { start, ..self }
    }

    /// Moves the hops apart, and returns how many of the `spare` columns that took.
    pub(super) fn widen(&mut self, spare: usize) -> usize {
        let gaps = self.hops.saturating_sub(1);
        let extra = spare.checked_div(gaps).unwrap_or(0).min(MAX_EXTRA_PITCH);
        self.pitch += extra;
        extra * gaps
    }

    pub(super) fn has_names(self) -> bool {
        self.name_width.is_some()
    }

    pub(super) fn width(self) -> usize {
        let label_width = self.name_width.map_or(1, |width| width + "● ".chars().count());
        self.glyph_x(self.hops.max(1)) - self.start + label_width + 1
    }

    /// Returns the column of the glyphs of a hop.
    pub(super) fn glyph_x(self, hop: usize) -> usize {
        let first = if self.has_names() { 2 } else { "hop ".len() };
        self.start + first + (hop - 1) * self.pitch
    }

    /// Returns the column of the vertical line that leads to the peers of a hop.
    pub(super) fn trunk_x(self, hop: usize) -> usize {
        self.glyph_x(hop) - if self.pitch > 3 { 2 } else { 1 }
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

/// The lines from one referrer to the peers that it returned first.
struct Trunk {
    hop: usize,
    /// `None` stands for this node.
    referrer: Option<PeerId>,
    /// The line of the referrer.
    from: usize,
    top: usize,
    bottom: usize,
    /// The line of the next peer on the highlighted path.
    path_to: Option<usize>,
}

pub(super) struct Tree(Vec<Trunk>);

impl Tree {
    pub(super) fn new(entries: &[Entry], path: &[PeerId]) -> Self {
        let line_of = |id: &PeerId| entries.iter().position(|entry| matches!(entry, Entry::Peer(row) if row.id == *id));
        let referrers = [None].into_iter().chain(path.iter().copied().map(Some));

        let trunk = |(hop, referrer): (usize, Option<PeerId>)| {
            let own_line = || entries.iter().position(|entry| matches!(entry, Entry::ThisNode));
            let from = referrer.as_ref().map_or_else(own_line, line_of)?;
            let first = entries.iter().position(|entry| is_referred_by(entry, referrer))?;
            let last = entries.iter().rposition(|entry| is_referred_by(entry, referrer))?;
            let path_to = path.get(hop - 1).and_then(line_of);
            Some(Trunk { hop, referrer, from, top: first.min(from), bottom: last.max(from), path_to })
        };
        Self((1..).zip(referrers).filter_map(trunk).collect())
    }

    pub(super) fn has_referrals(&self) -> bool {
        self.0.iter().any(|trunk| trunk.referrer.is_some())
    }

    /// Returns the pieces of all lines in one line of the diagram, each with its column. The name of a referrer is
    /// meant to be drawn over the start of its line.
    pub(super) fn pieces(
        &self,
        theme: &Theme,
        columns: TreeColumns,
        line: usize,
        entry: &Entry,
    ) -> Vec<(usize, Span<'static>)> {
        // The index has one bit each for up, down, left and right.
        const JUNCTIONS: [&str; 16] = [" ", "│", "│", "│", "─", "╯", "╮", "┤", "─", "╰", "╭", "├", "─", "┴", "┬", "┼"];

        let style = |is_on_path: bool| if is_on_path { theme.accent } else { theme.frame };
        let mut pieces = Vec::new();
        for trunk in self.0.iter().filter(|trunk| (trunk.top..=trunk.bottom).contains(&line)) {
            let x = columns.trunk_x(trunk.hop);
            let is_start = line == trunk.from && trunk.hop > 1;
            let is_end = is_referred_by(entry, trunk.referrer);
            let is_on_path = trunk.path_to.is_some_and(|to| (to.min(trunk.from)..=to.max(trunk.from)).contains(&line));

            let directions = [line > trunk.top, line < trunk.bottom, is_start, is_end];
            let index = directions.iter().rev().fold(0, |index, is_set| index * 2 + usize::from(*is_set));
            pieces.push((x, Span::styled(JUNCTIONS[index], style(is_on_path))));
            if is_start {
                let start = columns.glyph_x(trunk.hop - 1);
                pieces.push((start, Span::styled("─".repeat(x - start), style(is_on_path))));
            }
            if is_end {
                let branch = "─".repeat(columns.glyph_x(trunk.hop) - x - 1);
                pieces.push((x + 1, Span::styled(branch, style(trunk.path_to == Some(line)))));
            }
        }
        pieces
    }
}

fn is_referred_by(entry: &Entry, referrer: Option<PeerId>) -> bool {
    matches!(entry, Entry::Peer(row) if row.peer.is_some_and(|peer| peer.referrer == referrer))
}
