//! Arranges the tree of a join, which has a lane for each bucket, with its slots.
//!
//! ```text
//!             ╭─1─┴─0──╮
//!            106   ╭─1─┴─0──╮
//!            ⣿⣿⣿   ⣤⣤⣤      │
//! bucket     #0    #1     @ you
//! your table ●●●●  ●●··
//! ```

use std::{collections::BTreeMap, ops::Range};

use ratatui::text::Span;

use super::{
    columns::{self, Column, Shape},
    drawing::Drawing,
    forks,
    grid::Grid,
    labels,
    lanes::{Extras, Stature},
    pile,
    widths::{LaneCount, Widths},
};
use crate::view::{Theme, diagrams::map::tree::Tree, widgets::text};

const LEAST: Widths = Widths { left: 6, leaf: 8, pile: 5, right: 22 };
/// The rows of the buckets' numbers and of their slots.
const LABEL_ROWS: usize = 2;
const SLOTS_TITLE: &str = "your table";
const MAX_NAMED_NODES: usize = 4;
/// More slots are written as a number.
const MAX_DRAWN_SLOTS: usize = 8;

/// How many of the `k` slots of each bucket are taken.
pub(in crate::view::diagrams::map) struct Slots {
    pub(in crate::view::diagrams::map) k: usize,
    pub(in crate::view::diagrams::map) taken: BTreeMap<u16, usize>,
}

pub(in crate::view::diagrams::map) struct BucketLanes {
    pub(in crate::view::diagrams::map) width: usize,
    /// The last one is this node.
    columns: Vec<Column>,
    spans: Vec<Range<usize>>,
    /// Whether each bucket has the names of its nodes in place of a pile.
    has_names: bool,
}

impl BucketLanes {
    /// Gives each bucket a lane, as far as `width` allows.
    pub(in crate::view::diagrams::map) fn new(tree: &Tree, k: usize, width: usize) -> Self {
        let count = |piles: usize| LaneCount { leaves: 1, piles };
        let most = (1..width).take_while(|piles| LEAST.total(count(*piles)) <= width).count();
        let columns = columns::choose_buckets(tree, most);
        let count = count(columns.len() - 1);

        let names: Option<Vec<String>> = columns.iter().map(|column| list_nodes(tree, column)).collect();
        let for_names = names.and_then(|names| names.iter().map(|names| text::width(names) + 2).max());
        let for_slots = if k <= MAX_DRAWN_SLOTS { k + 2 } else { "20/20".len() + 2 };
        let pitches = for_names.into_iter().chain([for_slots, 0]).map(|pitch| pitch.max(LEAST.pile + 1));
        let mut wider = pitches.map(|pile| Widths { pile, left: LEAST.left.max(pile / 2), ..LEAST });
        let widths = wider.find(|widths| widths.total(count) <= width).unwrap_or(LEAST).grow(count, 0, width);

        let mut spans = Vec::new();
        let mut start = widths.left - (widths.pile - 2) / 2;
        for column in &columns {
            let pitch = if column.shape == Shape::Center { widths.leaf } else { widths.pile };
            spans.push(start..start + pitch - 1);
            start += pitch;
        }
        let has_names = for_names.is_some_and(|pitch| pitch <= widths.pile);
        Self { width: width.min(widths.total(count)), columns, spans, has_names }
    }

    /// Returns the columns of the lifelines, of which the last is this node's.
    pub(in crate::view::diagrams::map) fn lifelines(&self) -> Vec<usize> {
        self.spans.iter().map(|span| span.start + (span.len() - 1) / 2).collect()
    }

    /// Returns the index of a bucket's lifeline. The last bucket stands for all deeper ones.
    pub(in crate::view::diagrams::map) fn index_of(&self, cpl: u16) -> usize {
        let buckets = &self.columns[..self.columns.len() - 1];
        buckets.iter().rposition(|column| *column.cpls.start() <= cpl).unwrap_or(0)
    }

    fn grid<'a>(&self, tree: &'a Tree, stature: Stature, theme: &'a Theme) -> Grid<'a> {
        let mut grid = Grid::for_lanes(tree, theme, self.width, self.columns.clone(), self.spans.clone());
        grid.stand_on_ground(usize::from(stature.extras >= Extras::Heading), 1, stature.fork_rows);
        grid
    }

    pub(in crate::view::diagrams::map) fn height(&self, tree: &Tree, stature: Stature, theme: &Theme) -> usize {
        self.grid(tree, stature, theme).ground + LABEL_ROWS
    }

    pub(in crate::view::diagrams::map) fn arrange(
        &self,
        tree: &Tree,
        slots: &Slots,
        stature: Stature,
        theme: &Theme,
    ) -> Drawing {
        let grid = self.grid(tree, stature, theme);
        let mut drawing = Drawing::default();
        let tops: Vec<usize> =
            (0..grid.columns.len()).map(|index| self.draw_column(&mut drawing, &grid, index)).collect();
        forks::draw(&mut drawing, &grid, &tops, true);
        if !self.has_names
            && let Some(index) = grid.piles().next()
        {
            pile::add_unit(&mut drawing, &grid, index, tops[index]);
            drawing.legend = super::legend(&drawing, &grid);
        }

        for index in 0..grid.columns.len() - 1 {
            draw_bucket(&mut drawing, &grid, index, slots);
        }
        if drawing.is_free(&(0..SLOTS_TITLE.len() + 1), grid.ground + 1) {
            drawing.put(0, grid.ground, Span::styled("bucket", theme.quiet));
            drawing.put(0, grid.ground + 1, Span::styled(SLOTS_TITLE, theme.quiet));
        } else {
            let x = drawing.end_of_row(grid.ground + 1) + 1;
            drawing.put(x, grid.ground + 1, Span::styled(format!("◂ {SLOTS_TITLE}"), theme.quiet));
        }
        labels::draw_trunk_label(&mut drawing, &grid);
        if grid.top > 0 {
            labels::draw_heading(&mut drawing, &grid);
        }
        drawing
    }

    /// Draws what stands on the ground, and returns the row at which its stem ends.
    fn draw_column(&self, drawing: &mut Drawing, grid: &Grid, index: usize) -> usize {
        let Grid { tree, theme, ground, .. } = *grid;
        let column = &grid.columns[index];
        let words = match column.shape {
            Shape::Center => {
                drawing.put_centered(grid, index, ground, Span::styled(" @ you ", theme.accent.patch(theme.badge)));
                return ground;
            }
            Shape::Empty => {
                Span::styled(if grid.spans[index].len() >= "empty".len() { "empty" } else { "none" }, theme.quiet)
            }
            _ if self.has_names => Span::raw(list_nodes(tree, column).unwrap_or_default()),
            _ => return pile::draw(drawing, grid, index, ground..ground),
        };
        drawing.put_centered(grid, index, ground - 1, words);
        ground - 1
    }
}

/// Draws the number and the slots of a bucket, or of several that share a lane.
fn draw_bucket(drawing: &mut Drawing, grid: &Grid, index: usize, slots: &Slots) {
    let theme = grid.theme;
    let column = &grid.columns[index];
    let width = grid.spans[index].len();
    let first = *column.cpls.start();
    let is_single = first == *column.cpls.end();
    let range = format!("#{first}–{}", column.cpls.end());
    let number = match text::width(&range) {
        _ if is_single => format!("#{first}"),
        needed if needed <= width => range,
        _ => format!("#{first}+"),
    };
    let style = grid.bucket_style(index..index + 1).unwrap_or(theme.quiet);
    drawing.put_centered(grid, index, grid.ground, Span::styled(number, style.patch(theme.strong)));

    let taken: usize = slots.taken.range(column.cpls.clone()).map(|(_, count)| count).sum();
    let free = if is_single { slots.k.saturating_sub(taken) } else { 0 };
    let (taken, rest) = if taken + free <= width {
        ("●".repeat(taken), "·".repeat(free))
    } else {
        (taken.to_string(), if is_single && width >= "20/20".len() { format!("/{}", slots.k) } else { String::new() })
    };
    let spans = vec![Span::styled(taken, theme.good), Span::styled(rest, theme.quiet)];
    drawing.put_centered(grid, index, grid.ground + 1, spans);
}

/// Returns the names of a column's nodes, if it has only a few.
fn list_nodes(tree: &Tree, column: &Column) -> Option<String> {
    let nodes = if column.shape == Shape::Pile { column.nodes(tree) } else { Vec::new() };
    let mut names: Vec<&str> = nodes.iter().map(|(_, node)| node.name.word(usize::MAX)).collect();
    names.sort_by_key(|name| (name.len(), *name));
    (column.count <= MAX_NAMED_NODES && names.len() == column.count).then(|| names.join(" "))
}
