//! The rows and columns of the lookup diagram, and how much detail fits into each cell.
//!
//! ```text
//! ●n88 ●n193 ●n7     names
//! ●● ●n7             glyphs, and the name of the peer on the path
//! ●●●                glyphs
//! ●(37)××            counts
//! ●●+37              the first glyphs, and the number of the others
//! ```

use std::ops::RangeInclusive;

use super::peer_state::PeerState;
use crate::view::widgets::text;
use kadscope_engine::dht::PeerId;

/// The columns before each grid column: a blank, the vertical line, and its branch.
const MIN_GAP: usize = 3;
const MAX_GAP: usize = 7;
/// Fewer equal glyphs than this are not shorter as a count.
const MIN_COUNTED: usize = 5;
/// A column is never narrower than this unless all of its cells are.
const MIN_TRUNCATED_WIDTH: usize = 5;

/// A peer in a cell.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Mark {
    pub(super) peer: PeerId,
    pub(super) state: PeerState,
    pub(super) name: String,
    /// The peer that returned this one first, or this node for a peer from its routing table.
    pub(super) referrer: Option<PeerId>,
    /// Whether the peer is on the highlighted chain of referrals.
    pub(super) is_on_path: bool,
}

impl Mark {
    fn glyph(&self) -> String {
        self.state.glyph().to_owned()
    }
}

/// The peers whose common prefix with the key has a length in some range.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct GridRow {
    pub(super) cpls: RangeInclusive<u16>,
    /// The number of running demo nodes in this row, or of real peers that the lookup knows.
    pub(super) node_count: usize,
    /// One cell per column.
    pub(super) cells: Vec<Vec<Mark>>,
}

impl GridRow {
    /// Returns the number of peers in the fullest cell, but at least 1.
    fn longest_cell(&self) -> usize {
        self.cells.iter().map(Vec::len).fold(1, usize::max)
    }

    /// Splits the row into as many rows as its peers need.
    fn split(&self, marks_per_cell: usize) -> impl Iterator<Item = Self> {
        (0..self.longest_cell()).step_by(marks_per_cell).map(move |first| {
            let cells = self.cells.iter().map(|cell| cell.iter().skip(first).take(marks_per_cell).cloned().collect());
            Self { cpls: self.cpls.clone(), node_count: self.node_count, cells: cells.collect() }
        })
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum ColumnKind {
    ThisNode,
    /// The peers that were queried in one hop or step.
    Requests,
    /// The peers that the next step queries.
    Next,
    /// The candidates or the result of a guess.
    Guess,
    Holders,
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct GridColumn {
    pub(super) kind: ColumnKind,
    pub(super) title: String,
    /// Replaces the title if the column is narrower than that.
    pub(super) short_title: String,
    pub(super) width: usize,
}

impl GridColumn {
    pub(super) fn new(kind: ColumnKind, title: impl Into<String>) -> Self {
        let title = title.into();
        Self { kind, short_title: title.clone(), title, width: 0 }
    }

    pub(super) fn fitting_title(&self) -> &str {
        if text::width(&self.title) <= self.width { &self.title } else { &self.short_title }
    }
}

/// How a cell shows its peers, from the widest form to the narrowest.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Detail {
    Names,
    PathName,
    Glyphs,
    Counts,
}

/// A part of a cell: one peer, or a count of several.
pub(super) struct Piece<'a> {
    /// The text, which may start with a separating blank.
    pub(super) text: String,
    /// The peer, or the first of those that are counted.
    pub(super) mark: &'a Mark,
    pub(super) kind: PieceKind,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum PieceKind {
    Peer,
    /// Several peers in the same state.
    Count,
    /// The peers that do not fit, whatever their states.
    Remainder,
}

pub(super) struct Grid {
    pub(super) columns: Vec<GridColumn>,
    /// The row that is farthest from the key comes first.
    pub(super) rows: Vec<GridRow>,
    /// The distance between two columns.
    pub(super) gap: usize,
}

impl Grid {
    pub(super) fn new(columns: Vec<GridColumn>, rows: Vec<GridRow>) -> Self {
        Self { columns, rows, gap: MIN_GAP }
    }

    /// Merges rows until at most `height` are left, starting with the outer ones.
    ///
    /// The contents of the rows do not matter, so a row keeps its place from one step to the next.
    pub(super) fn fit_height(&mut self, height: usize) {
        let mut index = 0;
        while self.rows.len() > height.max(1) {
            if index + 1 >= self.rows.len() {
                index = 0;
            }
            self.merge_into_next_row(index);
            index += 1;
        }
    }

    fn merge_into_next_row(&mut self, index: usize) {
        let outer = self.rows.remove(index);
        let row = &mut self.rows[index];
        row.cpls = *outer.cpls.start()..=*row.cpls.end();
        row.node_count += outer.node_count;
        for (cell, marks) in row.cells.iter_mut().zip(outer.cells) {
            cell.extend(marks);
        }
    }

    /// Gives each peer in one column a row of its own. Rows without such a peer are merged to fit into `height`.
    /// The peers of one cell are ordered by `rank`.
    pub(super) fn stack_column(&mut self, column: usize, height: usize, rank: impl Fn(&Mark) -> Option<usize>) {
        let stacked_height = |grid: &Self| grid.rows.iter().map(|row| row.cells[column].len().max(1)).sum::<usize>();
        while stacked_height(self) > height {
            let pairs = self.rows.windows(2).map(|pair| (pair[0].cells[column].len(), pair[1].cells[column].len()));
            let mergeable = pairs.enumerate().filter(|(_, (outer, inner))| *outer == 0 || *inner == 0);
            let Some((index, _)) = mergeable.min_by_key(|(_, (outer, inner))| outer + inner) else { break };
            self.merge_into_next_row(index);
        }

        for mut row in std::mem::take(&mut self.rows) {
            let cell = &mut row.cells[column];
            cell.sort_by_key(&rank);
            let further_marks = cell.split_off(cell.len().min(1));
            let blank_row = GridRow { cells: vec![Vec::new(); row.cells.len()], ..row.clone() };
            self.rows.push(row);
            for mark in further_marks {
                let mut continuation = blank_row.clone();
                continuation.cells[column].push(mark);
                self.rows.push(continuation);
            }
        }
    }

    /// Continues crowded cells in further rows, until all names fit into `width` or each has a row to itself.
    ///
    /// Returns the width that the names need.
    pub(super) fn wrap_cells(&mut self, width: usize) -> usize {
        let rows = std::mem::take(&mut self.rows);
        let mut marks_per_cell = rows.iter().map(GridRow::longest_cell).max().unwrap_or(1);
        loop {
            self.rows = rows.iter().flat_map(|row| row.split(marks_per_cell)).collect();
            let widths = (0..self.columns.len()).map(|column| self.titled_width(column, Detail::Names) + MIN_GAP);
            let needed = widths.sum::<usize>() - MIN_GAP;
            if needed <= width || marks_per_cell == 1 {
                return needed;
            }
            marks_per_cell -= 1;
        }
    }

    /// Returns the width that the grid needs for one glyph per peer, with the names of the peers on the path.
    pub(super) fn comfortable_width(&self) -> usize {
        let widths = (0..self.columns.len()).map(|column| self.titled_width(column, Detail::PathName) + MIN_GAP);
        widths.sum::<usize>() - MIN_GAP
    }

    /// Sets the widths of the columns so that they fit into `width`. Old columns lose their names first.
    pub(super) fn fit_width(&mut self, width: usize) {
        for column in 0..self.columns.len() {
            self.columns[column].width = self.titled_width(column, Detail::Names);
        }

        let order = self.order_of_shrinking();
        let steps: [fn(&Self, usize) -> usize; 4] = [
            |grid, column| grid.titled_width(column, Detail::PathName),
            |grid, column| grid.titled_width(column, Detail::Glyphs),
            |grid, column| grid.titled_width(column, Detail::Counts),
            Self::min_width,
        ];
        for narrower_width in steps {
            for &column in &order {
                // A guess cannot be made without the names of its candidates.
                if self.width() > width && self.columns[column].kind != ColumnKind::Guess {
                    self.columns[column].width = self.columns[column].width.min(narrower_width(self, column));
                }
            }
        }
        while self.width() > width && self.merge_last_requests() {}
        while self.width() > width && self.columns.len() > 2 {
            self.remove_column(1);
        }

        // Shrinking one wide column may have left room for the details of others.
        for detail in [Detail::Counts, Detail::Glyphs, Detail::PathName, Detail::Names] {
            for column in self.order_of_shrinking().into_iter().rev() {
                let wider = self.titled_width(column, detail).max(self.columns[column].width);
                if self.width() + wider - self.columns[column].width <= width {
                    self.columns[column].width = wider;
                }
            }
        }
        let gap_count = self.columns.len().saturating_sub(1).max(1);
        self.gap = (MIN_GAP + width.saturating_sub(self.width()) / gap_count).min(MAX_GAP);
    }

    /// Returns the indices of the columns, starting with the one whose names matter least.
    fn order_of_shrinking(&self) -> Vec<usize> {
        let mut order: Vec<usize> = (0..self.columns.len()).collect();
        order.sort_by_key(|column| match self.columns[*column].kind {
            ColumnKind::Requests => 0,
            ColumnKind::Holders => 1,
            ColumnKind::ThisNode => 2,
            ColumnKind::Next | ColumnKind::Guess => 3,
        });
        order
    }

    /// Merges the last two columns of requests, unless only two are left. Returns whether it did.
    fn merge_last_requests(&mut self) -> bool {
        let last = self.columns.iter().filter(|column| column.kind == ColumnKind::Requests).count();
        if last <= 2 {
            return false;
        }
        for row in &mut self.rows {
            let later = std::mem::take(&mut row.cells[last]);
            row.cells[last - 1].extend(later);
        }
        self.remove_column(last);

        let merged = &mut self.columns[last - 1];
        merged.title.push('+');
        merged.short_title.push('+');
        self.columns[last - 1].width = self.min_width(last - 1);
        true
    }

    fn remove_column(&mut self, column: usize) {
        self.columns.remove(column);
        for row in &mut self.rows {
            row.cells.remove(column);
        }
    }

    fn width(&self) -> usize {
        self.columns.iter().map(|column| column.width + self.gap).sum::<usize>() - self.gap
    }

    /// Returns how far a column is from the left edge of the grid.
    pub(super) fn offset(&self, column: usize) -> usize {
        self.columns[..column].iter().map(|column| column.width + self.gap).sum()
    }

    fn cells_width(&self, column: usize, detail: Detail) -> usize {
        self.rows.iter().map(|row| total_width(&pieces(&row.cells[column], detail))).max().unwrap_or(0)
    }

    fn titled_width(&self, column: usize, detail: Detail) -> usize {
        self.cells_width(column, detail).max(text::width(&self.columns[column].title))
    }

    fn min_width(&self, column: usize) -> usize {
        let cells = self.cells_width(column, Detail::Counts).min(MIN_TRUNCATED_WIDTH);
        cells.max(text::width(&self.columns[column].short_title))
    }

    /// Returns the contents of a cell in the most detailed form that fits into its column.
    pub(super) fn pieces(&self, row: usize, column: usize) -> Vec<Piece<'_>> {
        let cell = &self.rows[row].cells[column];
        let width = self.columns[column].width;
        let details = [Detail::Names, Detail::PathName, Detail::Glyphs, Detail::Counts];
        let fitting =
            details.into_iter().map(|detail| pieces(cell, detail)).find(|pieces| total_width(pieces) <= width);
        fitting.unwrap_or_else(|| truncated_pieces(cell, width))
    }
}

pub(super) fn total_width(pieces: &[Piece]) -> usize {
    pieces.iter().map(|piece| text::width(&piece.text)).sum()
}

fn pieces(cell: &[Mark], detail: Detail) -> Vec<Piece<'_>> {
    if detail == Detail::Counts {
        return counted_pieces(cell);
    }
    let mut pieces: Vec<Piece> = Vec::with_capacity(cell.len());
    let mut previous_has_name = false;
    for mark in cell {
        let has_name = detail == Detail::Names || detail == Detail::PathName && mark.is_on_path;
        let separator = if !pieces.is_empty() && (has_name || previous_has_name) { " " } else { "" };
        let name = if has_name { mark.name.as_str() } else { "" };
        pieces.push(Piece { text: format!("{separator}{}{name}", mark.state.glyph()), mark, kind: PieceKind::Peer });
        previous_has_name = has_name;
    }
    pieces
}

/// Returns as many glyphs as fit into `width` columns along with the number of the remaining peers.
fn truncated_pieces(cell: &[Mark], width: usize) -> Vec<Piece<'_>> {
    let mut marks: Vec<&Mark> = cell.iter().collect();
    marks.sort_by_key(|mark| (!mark.is_on_path, mark.state));
    let shown = width.saturating_sub(format!("+{}", cell.len()).len()).min(cell.len() - 1);

    let glyph = |mark| Piece { text: Mark::glyph(mark), mark, kind: PieceKind::Peer };
    let mut pieces: Vec<Piece> = marks[..shown].iter().copied().map(glyph).collect();
    pieces.push(Piece { text: format!("+{}", cell.len() - shown), mark: marks[shown], kind: PieceKind::Remainder });
    pieces
}

fn counted_pieces(cell: &[Mark]) -> Vec<Piece<'_>> {
    let mut marks: Vec<&Mark> = cell.iter().collect();
    marks.sort_by_key(|mark| (mark.is_on_path, mark.state));

    let mut pieces = Vec::new();
    for group in marks.chunk_by(|one, other| one.state == other.state && !other.is_on_path) {
        let glyph = group[0].state.glyph();
        if group.len() >= MIN_COUNTED {
            pieces.push(Piece { text: format!("{glyph}({})", group.len()), mark: group[0], kind: PieceKind::Count });
        } else {
            pieces.extend(group.iter().map(|mark| Piece { text: mark.glyph(), mark, kind: PieceKind::Peer }));
        }
    }
    pieces
}

#[cfg(test)]
mod tests {
    use super::*;

    fn cell(count: usize, state: PeerState) -> Vec<Mark> {
        let mark = |index| Mark {
            peer: PeerId::random(),
            state,
            name: format!("n{index}"),
            referrer: None,
            is_on_path: false,
        };
        (0..count).map(mark).collect()
    }

    /// Returns a grid with an empty column for this node, and these numbers of peers per row and step.
    fn grid(rows: &[&[usize]]) -> Grid {
        let mut columns = vec![GridColumn::new(ColumnKind::ThisNode, "")];
        columns.extend((1..=rows[0].len()).map(|step| GridColumn {
            short_title: step.to_string(),
            ..GridColumn::new(ColumnKind::Requests, format!("step {step}"))
        }));
        let row = |(cpl, counts): (u16, &&[usize])| GridRow {
            cpls: cpl..=cpl,
            node_count: 10,
            cells: [0].iter().chain(*counts).map(|count| cell(*count, PeerState::Responded)).collect(),
        };
        Grid::new(columns, (0..).zip(rows).map(row).collect())
    }

    fn joined(pieces: Vec<Piece>) -> String {
        pieces.into_iter().map(|piece| piece.text).collect()
    }

    fn first_row(mut grid: Grid, width: usize) -> Vec<String> {
        grid.fit_width(width);
        assert!(grid.width() <= width, "{} columns in {width}", grid.width());
        (1..grid.columns.len()).map(|column| joined(grid.pieces(0, column))).collect()
    }

    #[test]
    fn old_columns_lose_their_names_first() {
        let row = |width| first_row(grid(&[&[3, 3]]), width);
        assert_eq!(row(28), ["●n0 ●n1 ●n2", "●n0 ●n1 ●n2"]);
        assert_eq!(row(27), ["●●●", "●n0 ●n1 ●n2"]);
        assert_eq!(row(20), ["●●●", "●●●"]);
    }

    #[test]
    fn small_cell_keeps_its_name_in_a_crowded_column() {
        assert_eq!(first_row(grid(&[&[1], &[12]]), 16), ["●n0"]);
    }

    #[test]
    fn peers_are_counted_only_if_their_glyphs_do_not_fit() {
        assert_eq!(first_row(grid(&[&[37]]), 40), ["●".repeat(37)]);
        assert_eq!(first_row(grid(&[&[37]]), 39), ["●(37)"]);
    }

    #[test]
    fn crowded_cell_is_truncated_before_its_column_is_dropped() {
        let mut grid = grid(&[&[9]]);
        grid.rows[0].cells[1].extend(cell(9, PeerState::Failed));
        assert_eq!(first_row(grid, 9), ["●●+16"]);
    }

    #[test]
    fn peer_on_path_is_named_before_others() {
        let mut marks = cell(3, PeerState::Responded);
        marks[2].is_on_path = true;
        assert_eq!(joined(pieces(&marks, Detail::PathName)), "●● ●n2");
    }

    #[test]
    fn later_steps_share_a_column_if_space_runs_out() {
        let mut grid = grid(&[&[1, 1, 1, 1]]);
        grid.fit_width(13);
        let titles: Vec<&str> = grid.columns.iter().skip(1).map(GridColumn::fitting_title).collect();
        assert_eq!(titles, ["1", "2", "3+"]);
        assert_eq!(grid.rows[0].cells[3].len(), 2);
    }

    #[test]
    fn outer_rows_are_merged_whatever_they_contain() {
        for count in [0, 2] {
            let mut grid = grid(&[&[1], &[count], &[0], &[2], &[3]]);
            grid.fit_height(3);
            let cpls: Vec<_> = grid.rows.iter().map(|row| row.cpls.clone()).collect();
            assert_eq!(cpls, [0..=1, 2..=3, 4..=4]);
            assert_eq!(grid.rows[0].cells[1].len(), 1 + count);
            assert_eq!(grid.rows[0].node_count, 20);
        }
    }
}
