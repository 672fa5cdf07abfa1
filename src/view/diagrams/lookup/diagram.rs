//! The lookup diagram. Peers closer to the key are further down, and later hops are further right.
//!
//! ```text
//! ◆ 0011 0111 …  hash of “coffee”
//!   prefix     nodes           hop 1         hop 2     has it
//!   1             98  @ you ─╮
//!   01            57         ├─●n88 ●n193
//!   0010          12         ╰─●n154 ──────╮
//!   0011 0110      2                       ╰─●n26      ■n26
//! ```
//!
//! A row holds the nodes with one prefix: the first bits of the key, followed by one bit that differs.

use ratatui::{
    layout::{Rect, Size},
    text::Span,
};

use super::{
    contents,
    grid::{Grid, GridRow, Piece, PieceKind},
    peer_state::PeerState,
    referrals::{self, Referrer},
};
use crate::{
    ui::{ClickTarget, Row},
    view::{
        Scene,
        widgets::{
            bits,
            canvas::{Canvas, split_top, to_u16},
            frame::Legend,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{KEY_BITS, Kind, Position, truncate_chars},
    state::{Lookup, Query},
};

/// The length at which the key is cut, which leaves a CID whole.
const MAX_KEY_CHARS: usize = 60;
/// The prefixes are indented to line up with the key's bits, which follow its glyph.
const PREFIX_INDENT: usize = 2;
const PREFIX_TITLE: &str = "prefix";
/// Replaces the prefixes by their lengths in a narrow diagram.
const CPL_TITLE: &str = "shared";
/// Prefixes are shown only if they leave this many columns to the peers.
const MIN_GRID_WIDTH: usize = 26;
/// The width of the column of node counts, with a gap before it.
const COUNT_WIDTH: usize = 8;
/// A diagram that keeps all names shows prefixes and node counts only from this width on.
const MIN_WIDTH_FOR_NAMES_AND_PREFIXES: u16 = 70;

pub(crate) struct Diagram<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    key: Position,
    grid: Grid,
    referrers: Vec<Referrer>,
    /// The number of the key's bits that the longest prefix has, or `None` if only the prefix lengths are shown.
    prefix_bits: Option<u16>,
    has_counts: bool,
    has_key_line: bool,
    /// The number of lines from one row to the next.
    pitch: usize,
    width: usize,
}

impl<'a> Diagram<'a> {
    /// Lays out the diagram so that it fits into `size`.
    pub(crate) fn new(scene: &'a Scene<'a>, query: &'a Query, lookup: &Lookup, size: Size) -> Self {
        let width = usize::from(size.width);
        let height = usize::from(size.height);
        let mut grid = contents::build_grid(scene, query, lookup);

        let has_key_line = height >= 6;
        let grid_height = height.saturating_sub(1 + usize::from(has_key_line));
        grid.fit_height(grid_height);
        contents::add_candidate_hashes(&mut grid, scene, lookup, grid_height);
        let deepest = grid.rows.iter().rev().map(|row| *row.cpls.end()).find(|cpl| *cpl < KEY_BITS).unwrap_or(0);
        // The row of an exact match needs room for its label.
        let has_exact_match = grid.rows.last().is_some_and(|row| *row.cpls.start() == KEY_BITS);
        let prefix_bits = (deepest + 1).max(if has_exact_match { 9 } else { 6 });

        let mut diagram = Self {
            scene,
            query,
            key: lookup.target,
            grid,
            referrers: Vec::new(),
            prefix_bits: Some(prefix_bits)
                .filter(|count| PREFIX_INDENT + bits::width(*count) + MIN_GRID_WIDTH <= width),
            has_counts: false,
            has_key_line,
            pitch: 1,
            width,
        };
        let room = width.saturating_sub(diagram.grid_offset());
        diagram.has_counts = !scene.hides_peer_counts()
            && (diagram.grid.comfortable_width().max(MIN_GRID_WIDTH + 6) + COUNT_WIDTH <= room || room >= 80);
        diagram.grid.fit_width(width.saturating_sub(diagram.grid_offset()));
        diagram.referrers = referrals::choose_referrers(&mut diagram.grid);
        diagram
    }

    /// Lays out a diagram of any height, in which every peer has its name. Crowded cells take several lines.
    ///
    /// The diagram is wider than `width` if one name per line is still too much.
    pub(crate) fn with_all_names(scene: &'a Scene<'a>, query: &'a Query, width: u16) -> Option<Self> {
        let lookup = query.lookup()?;
        let mut diagram = Self::new(scene, query, lookup, Size::new(width, u16::MAX));
        if width < MIN_WIDTH_FOR_NAMES_AND_PREFIXES {
            diagram.prefix_bits = None;
            diagram.has_counts = false;
        }

        diagram.grid = contents::build_grid(scene, query, lookup);
        contents::add_candidate_hashes(&mut diagram.grid, scene, lookup, usize::MAX);
        let offset = diagram.grid_offset();
        let needed = diagram.grid.wrap_cells(diagram.width.saturating_sub(offset));
        diagram.width = diagram.width.max(offset + needed);
        diagram.grid.fit_width(diagram.width - offset);
        diagram.referrers = referrals::choose_referrers(&mut diagram.grid);
        Some(diagram)
    }

    pub(crate) fn size(&self) -> Size {
        Size::new(to_u16(self.width), self.height())
    }

    /// Puts a blank line between the rows if the diagram then still fits into `height` lines.
    pub(crate) fn spread(&mut self, height: u16) {
        self.pitch = 2;
        if self.height() > height {
            self.pitch = 1;
        }
    }

    pub(crate) fn height(&self) -> u16 {
        to_u16(usize::from(self.has_key_line) + 2 + self.grid.rows.len().saturating_sub(1) * self.pitch)
    }

    fn prefix_width(&self) -> usize {
        self.prefix_bits.map_or(CPL_TITLE.len(), |count| PREFIX_INDENT + bits::width(count))
    }

    /// Returns the number of columns left of the grid.
    fn grid_offset(&self) -> usize {
        self.prefix_width() + if self.has_counts { COUNT_WIDTH } else { 0 } + 2
    }

    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect) {
        let theme = self.scene.theme;
        let (key_line, rest) = split_top(area, self.has_key_line.into());
        let (titles, body) = split_top(rest, 1);
        let key = key_spans(self.scene, &self.key, self.prefix_bits.unwrap_or(8), &self.key_description(), self.width);
        canvas.print(key_line, area.x, area.y, &key);
        self.draw_titles(canvas, titles);

        let grid_x = body.x.saturating_add(to_u16(self.grid_offset()));
        for (point, junction) in referrals::route(&self.grid, &self.referrers, self.pitch) {
            let style = if junction.is_on_path { theme.accent } else { theme.frame };
            let x = grid_x.saturating_add(to_u16(point.x));
            canvas.print(body, x, body.y.saturating_add(to_u16(point.y)), &[Span::styled(junction.glyph(), style)]);
        }

        for (index, row) in self.grid.rows.iter().enumerate() {
            let y = body.y.saturating_add(to_u16(index * self.pitch));
            let is_continuation = index > 0 && self.grid.rows[index - 1].cpls == row.cpls;
            if !is_continuation {
                self.draw_row_label(canvas, body, y, row);
            }
            for column in 0..self.grid.columns.len() {
                let mut x = grid_x.saturating_add(to_u16(self.grid.offset(column)));
                for piece in self.grid.pieces(index, column) {
                    x = self.draw_piece(canvas, body, x, y, &piece);
                }
            }
        }
    }

    fn key_description(&self) -> String {
        let lookups = self.query.lookups.len();
        match self.query.kind {
            Kind::Bootstrap if lookups > 1 => format!("a random key (lookup {lookups})"),
            Kind::Bootstrap => "hash of this node's ID".to_owned(),
            _ if self.query.target_peer.is_some() => {
                format!("hash of {}", self.scene.demo.render(&self.query.format_target()))
            }
            _ => format!("hash of “{}”", truncate_chars(&self.scene.state.key_label(&self.query.key), MAX_KEY_CHARS)),
        }
    }

    fn draw_titles(&self, canvas: &mut Canvas, area: Rect) {
        let mut print = |offset: usize, title: &str| {
            let x = area.x.saturating_add(to_u16(offset));
            canvas.print(area, x, area.y, &[Span::styled(title, self.scene.theme.quiet)]);
        };
        match self.prefix_bits {
            Some(_) => print(PREFIX_INDENT, PREFIX_TITLE),
            None => print(0, CPL_TITLE),
        }
        if self.has_counts {
            let title = if self.scene.demo.exists() { "nodes°" } else { "known" };
            print(self.prefix_width() + COUNT_WIDTH - "nodes".len(), title);
        }
        for (index, column) in self.grid.columns.iter().enumerate() {
            print(self.grid_offset() + self.grid.offset(index), column.fitting_title());
        }
    }

    fn draw_row_label(&self, canvas: &mut Canvas, area: Rect, y: u16, row: &GridRow) {
        let theme = self.scene.theme;
        let first = *row.cpls.start();
        let last = *row.cpls.end();
        if self.prefix_bits.is_some() {
            canvas.print(area, area.x + to_u16(PREFIX_INDENT), y, &bits::range_prefix(theme, &self.key, &row.cpls));
        } else {
            let label = if first == last { first.to_string() } else { format!("{first}–{last}") };
            canvas.print(area, area.x, y, &[Span::raw(format!("{label:>0$}", CPL_TITLE.len()))]);
        }
        if self.has_counts && (row.node_count > 0 || self.scene.demo.exists()) {
            let count = Span::styled(format!("{:>COUNT_WIDTH$}", row.node_count), theme.quiet);
            canvas.print(area, area.x.saturating_add(to_u16(self.prefix_width())), y, &[count]);
        }
    }

    /// Draws one part of a cell, and returns the column after it. A single peer can be clicked.
    fn draw_piece(&self, canvas: &mut Canvas, clip: Rect, x: u16, y: u16, piece: &Piece) -> u16 {
        let Scene { state, ui, theme, .. } = *self.scene;
        let mark = piece.mark;
        let style = if piece.kind == PieceKind::Remainder {
            theme.quiet
        } else if piece.kind == PieceKind::Count {
            mark.state.style(theme)
        } else if ui.selected_page_row() == Some(Row::Peer(mark.peer)) {
            theme.selected
        } else if mark.is_on_path {
            mark.state.style(theme).patch(theme.strong)
        } else {
            mark.state.style(theme)
        };
        let word = piece.text.trim_start();
        let separator = &piece.text[..piece.text.len() - word.len()];
        let area = canvas.print(clip, x, y, &[Span::raw(separator), Span::styled(word, style)]);

        if piece.kind == PieceKind::Peer && mark.peer != state.session.peer {
            let target = match ui.top_page() {
                Some(_) => ClickTarget::PageRow(Row::Peer(mark.peer), None),
                None => ClickTarget::Lookup(self.query.id, Some(mark.peer)),
            };
            canvas.add_click_target(area, target);
        }
        area.right()
    }

    /// Returns the meanings of the glyphs that the diagram contains.
    pub(crate) fn legend(&self) -> Legend {
        let legend = self.legend_of_peers();
        if self.has_counts && self.scene.demo.exists() {
            legend.with("°", self.scene.theme.quiet, "demo only")
        } else {
            legend
        }
    }

    /// Returns the part of the legend that is the same at every width.
    pub(crate) fn legend_of_peers(&self) -> Legend {
        let theme = self.scene.theme;
        let marks = self.grid.rows.iter().flat_map(|row| row.cells.iter().flatten());
        let mut legend =
            PeerState::legend(marks.map(|mark| mark.state), contents::holder_label(self.query.kind), theme);
        if self.referrers.iter().any(|referrer| referrer.peer != self.scene.state.session.peer) {
            legend.push_either("─", theme.accent, ["referred (not forwarded)", "referred"]);
        }

        legend
    }
}

/// Returns the line with the first bits of a key's hash, and what the key is.
pub(super) fn key_spans(
    scene: &Scene,
    key: &Position,
    bit_count: u16,
    description: &str,
    width: usize,
) -> Vec<Span<'static>> {
    let theme = scene.theme;
    let bits = format!("{}…  ", bits::format_bits(key.bytes(), bit_count.next_multiple_of(4)));
    let description = text::escape_key(description, width.saturating_sub(PREFIX_INDENT + text::width(&bits)));
    vec![Span::styled("◆ ", theme.mark), Span::styled(bits, theme.strong), Span::styled(description, theme.quiet)]
}
