//! The lines of the lookup diagram, which show who referred whom.
//!
//! ```text
//! @ you ─╮
//!        ├─●n88 ●n193
//!        ╰─●n154 ─────╮
//!                     ├─●n90
//!                     ╰─●n162
//! ```
//!
//! Drawing every referral would be unreadable. Each column gets the lines of a single referrer, which stands at the right
//! end of its own cell. Where possible, that is a peer on the highlighted path.

use std::{cmp::Reverse, collections::BTreeMap};

use super::grid::{self, Grid, Mark};
use kadscope_engine::dht::PeerId;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct CellIndex {
    row: usize,
    column: usize,
}

/// A position in characters and lines, from the top left corner of the grid.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug)]
pub(super) struct Point {
    pub(super) x: usize,
    pub(super) y: usize,
}

/// The peer whose referrals are drawn into one column.
#[derive(Clone, Copy, Debug)]
pub(super) struct Referrer {
    pub(super) peer: PeerId,
    cell: CellIndex,
    into_column: usize,
}

/// The directions in which lines leave one character cell.
#[derive(Clone, Copy, Default, Debug)]
pub(super) struct Junction {
    directions: u8,
    pub(super) is_on_path: bool,
}

impl Junction {
    const UP: u8 = 0b0001;
    const DOWN: u8 = 0b0010;
    const LEFT: u8 = 0b0100;
    const RIGHT: u8 = 0b1000;

    pub(super) fn glyph(self) -> &'static str {
        const BY_DIRECTIONS: [&str; 16] =
            [" ", "│", "│", "│", "─", "╯", "╮", "┤", "─", "╰", "╭", "├", "─", "┴", "┬", "┼"];
        BY_DIRECTIONS[usize::from(self.directions)]
    }
}

fn marks_in(grid: &Grid, column: usize) -> impl Iterator<Item = (CellIndex, &Mark)> {
    let rows = grid.rows.iter().enumerate();
    rows.flat_map(move |(row, cells)| cells.cells[column].iter().map(move |mark| (CellIndex { row, column }, mark)))
}

/// Chooses a referrer for each column, and orders the cells so that lines start and end at the right peers.
pub(super) fn choose_referrers(grid: &mut Grid) -> Vec<Referrer> {
    let referrers: Vec<Referrer> = (1..grid.columns.len()).filter_map(|column| referrer_for(grid, column)).collect();
    for row in &mut grid.rows {
        for (column, cell) in row.cells.iter_mut().enumerate() {
            let incoming =
                referrers.iter().find(|referrer| referrer.into_column == column).map(|referrer| referrer.peer);
            cell.sort_by_key(|mark| {
                let has_outgoing_line =
                    referrers.iter().any(|referrer| referrer.peer == mark.peer && referrer.cell.column == column);
                (has_outgoing_line, mark.referrer != incoming)
            });
        }
    }
    referrers
}

fn referrer_for(grid: &Grid, column: usize) -> Option<Referrer> {
    let referrals = |peer: PeerId| marks_in(grid, column).filter(|(_, mark)| mark.referrer == Some(peer)).count();
    let on_path = |column: usize| marks_in(grid, column).filter(|(_, mark)| mark.is_on_path);
    let path_continues = (column..grid.columns.len()).any(|later| on_path(later).next().is_some());

    // Rows and cells are still in their first order here: the last row is the closest, and so is the first of a cell.
    let direct_referrer = on_path(column)
        .filter_map(|(cell, mark)| {
            Some((cell.row, on_path(column - 1).find(|(_, by)| mark.referrer == Some(by.peer))?))
        })
        .min_by_key(|(row, _)| Reverse(*row));

    let (cell, mark) = if let Some((_, referrer)) = direct_referrer {
        referrer
    } else if path_continues {
        // The path crosses the gap before this column, and lines of another referrer would merge with it.
        (0..column)
            .rev()
            .find_map(|earlier| on_path(earlier).find(|(_, mark)| referrals(mark.peer) > 0))
            .filter(|(cell, _)| (cell.column + 1..column).all(|between| on_path(between).next().is_none()))?
    } else {
        marks_in(grid, column - 1).max_by_key(|(_, mark)| (referrals(mark.peer), mark.is_on_path))?
    };
    (referrals(mark.peer) > 0).then_some(Referrer { peer: mark.peer, cell, into_column: column })
}

/// Returns the characters of all lines, for a grid whose rows are `pitch` lines apart.
pub(super) fn route(grid: &Grid, referrers: &[Referrer], pitch: usize) -> BTreeMap<Point, Junction> {
    let mut junctions = BTreeMap::new();
    for referrer in referrers {
        let from = referrer.cell;
        let cell_end = grid.offset(from.column) + grid::total_width(&grid.pieces(from.row, from.column));
        let first_trunk = grid.offset(from.column + 1) - 2;
        let last_trunk = grid.offset(referrer.into_column) - 2;
        let start = Point { x: (cell_end + 1).min(first_trunk - 1), y: from.row * pitch };
        let lane = free_lane(grid, referrer, pitch);

        for (to, mark) in marks_in(grid, referrer.into_column).filter(|(_, mark)| mark.referrer == Some(referrer.peer))
        {
            let y = to.row * pitch;
            let corners = [
                start,
                Point { x: first_trunk, y: start.y },
                Point { x: first_trunk, y: lane },
                Point { x: last_trunk, y: lane },
                Point { x: last_trunk, y },
                Point { x: last_trunk + 1, y },
            ];
            for pair in corners.windows(2) {
                connect(&mut junctions, pair[0], pair[1], mark.is_on_path);
            }
        }
    }
    junctions
}

/// Returns the line on which a referral crosses the columns between its ends: the closest one that has no peers there.
fn free_lane(grid: &Grid, referrer: &Referrer, pitch: usize) -> usize {
    let between = referrer.cell.column + 1..referrer.into_column;
    let start = referrer.cell.row * pitch;
    let is_free =
        |y: &usize| !y.is_multiple_of(pitch) || grid.rows[y / pitch].cells[between.clone()].iter().all(Vec::is_empty);
    let lines = 0..=(grid.rows.len() - 1) * pitch;
    lines.filter(is_free).min_by_key(|y| (y.abs_diff(start), *y < start)).unwrap_or(start)
}

/// Adds a horizontal or vertical line.
fn connect(junctions: &mut BTreeMap<Point, Junction>, one: Point, other: Point, is_on_path: bool) {
    let mut add = |point: Point, direction: u8| {
        let junction = junctions.entry(point).or_default();
        junction.directions |= direction;
        junction.is_on_path |= is_on_path;
    };
    let first = one.min(other);
    let last = one.max(other);
    for x in first.x..last.x {
        add(Point { x, ..first }, Junction::RIGHT);
        add(Point { x: x + 1, ..first }, Junction::LEFT);
    }
    for y in first.y..last.y {
        add(Point { y, ..first }, Junction::DOWN);
        add(Point { y: y + 1, ..first }, Junction::UP);
    }
}
