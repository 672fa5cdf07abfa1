//! Divides the area of a map into rows and columns, and chooses the scale of the piles.
//!
//! ```text
//! all 16 nodes          closer →    the heading
//!   ╭─1─┴───0───╮                   `top`, the row of the first fork
//! •••••     ╭─1─┴─0─╮               each further fork is `step` rows lower
//! •••••    •••      │
//! @ you    ● ■    ◆ key
//! ─────   ─────                     `ground`
//!  11       5     nodes             labels
//!         ■ n13                     names
//! ```

use std::{collections::BTreeSet, ops::Range};

use ratatui::{layout::Size, style::Style};

use super::{
    branches::{self, Branch},
    scale::Scale,
};
use crate::view::{
    Charset, Theme,
    diagrams::map::{
        mark::Mark,
        tree::{Center, MAX_NAMED_NODES, Prominence, Tree},
    },
    widgets::text,
};

/// The columns from one branch to the next. The minimum leaves room for a fork with its two bits.
const MIN_PITCH: usize = 6;
const PREFERRED_PITCH: usize = 10;
const MAX_PITCH: usize = 26;
/// The columns for the center and the titles of the labels, in a narrow map and in one of at least [`MIN_WIDE_WIDTH`].
const CENTER_WIDTHS: [usize; 2] = [8, 11];
const MIN_WIDE_WIDTH: usize = 74;
/// The rows below the last fork: one for marks, and one for a pile.
const MIN_ROOM: usize = 2;
const MAX_STEP: usize = 4;
const MAX_NAME_ROWS: usize = 5;
/// Slim piles are tried first, because their heights are easier to compare.
const SLIM_DOTS_PER_ROW: usize = 5;
const MIN_BRAILLE_WIDTH: usize = 3;
const MIN_HEIGHT_FOR_HEADING: usize = 8;
const MIN_HEIGHT_FOR_ALL_LABELS: usize = 11;
const MIN_HEIGHT_FOR_BLANK_ROW: usize = 24;
const MIN_HEIGHT_FOR_BUCKET_PREFIXES: usize = 26;

/// A row of text below the ground.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum LabelRow {
    Bucket,
    Prefix,
    Count,
    Entries,
    /// Sets the path of a lookup apart from the labels.
    Blank,
}

/// How much room is planned for the marks at the foot of a pile.
#[derive(Clone, Copy)]
enum Allowance {
    EveryNode,
    EveryKind,
    OneRow,
}

pub(super) struct Grid<'a> {
    pub(super) tree: &'a Tree,
    pub(super) theme: &'a Theme,
    pub(super) branches: Vec<Branch<'a>>,
    pub(super) labels: Vec<LabelRow>,
    pub(super) scale: Scale,
    pub(super) width: usize,
    pub(super) height: usize,
    pub(super) pitch: usize,
    pub(super) top: usize,
    pub(super) ground: usize,
    step: usize,
}

impl<'a> Grid<'a> {
    pub(super) fn new(tree: &'a Tree, size: Size, theme: &'a Theme) -> Self {
        let width = usize::from(size.width);
        let height = usize::from(size.height);
        let center_width = CENTER_WIDTHS[usize::from(width >= MIN_WIDE_WIDTH)].max(text::width(&badge(tree)));
        let branches_width = width - center_width;
        let top = usize::from(height >= MIN_HEIGHT_FOR_HEADING);
        let labels = label_rows(tree, branches_width, height);

        let is_small = tree.node_count() <= MAX_NAMED_NODES;
        // The buckets of a large table matter more than the names in them.
        let prefers_names = tree.is_around_key() || is_small;
        let preferred = branches_width / if prefers_names { PREFERRED_PITCH } else { MIN_PITCH };
        let rows = height - top - 1 - labels.len();
        let merge = |name_rows: usize| {
            branches::merge(tree, preferred, (branches_width / MIN_PITCH).min(rows - name_rows - MIN_ROOM))
        };

        let widest = merge(0);
        let branch_count = widest.len();
        let longest_list = widest.iter().map(Branch::named_count).max().unwrap_or(0).max(1);
        // A small network has no piles that need the room.
        let spare_rows = if is_small { rows - branch_count - MIN_ROOM } else { 0 };
        let share = if tree.is_around_key() && tree.path.is_none() { rows / 3 } else { rows.saturating_sub(3) / 3 };
        let max_name_rows = share.min(MAX_NAME_ROWS).max(spare_rows);
        let wanted_rows = (longest_list + usize::from(tree.path.is_some())).min(max_name_rows);
        let name_rows = match (fits_names(tree, branches_width / branch_count), &tree.path) {
            (true, _) if prefers_names => wanted_rows,
            (true, _) if rows >= branch_count + MIN_ROOM + 2 * longest_list => longest_list,
            (false, Some(_)) => wanted_rows.min(2),
            _ => 0,
        };
        let branches = merge(name_rows);
        let pitch = (branches_width / branches.len()).min(MAX_PITCH);

        // A small tree does not stretch to the bottom of a tall area.
        let largest = branches.iter().map(|branch| branch.count).max().unwrap_or(0);
        let ground = top + (rows - name_rows).min((branches.len() * MAX_STEP).max(largest / 2) + MIN_ROOM);
        let scale = Scale::Braille { width: 1 };
        let mut grid = Self { tree, theme, branches, labels, scale, width, height, pitch, top, ground, step: 1 };
        (grid.scale, grid.step) = grid.choose_scale();
        grid
    }

    /// Returns the most detailed scale at which all piles fit, and the steepest trunk that leaves room for them.
    fn choose_scale(&self) -> (Scale, usize) {
        let width = self.pile_width();
        let rows = self.ground - self.top;
        let max_step = ((rows - MIN_ROOM) / self.branches.len()).clamp(1, MAX_STEP);
        let mut scales = vec![
            Scale::Dots { per_row: self.foot_width().div_ceil(2).min(SLIM_DOTS_PER_ROW), stride: 2 },
            Scale::Dots { per_row: self.foot_width().div_ceil(2), stride: 2 },
            Scale::Dots { per_row: self.foot_width().min(3 * SLIM_DOTS_PER_ROW), stride: 1 },
            Scale::Dots { per_row: width, stride: 1 },
        ];
        if self.theme.charset == Charset::Unicode {
            scales.extend((MIN_BRAILLE_WIDTH..=width).step_by(2).map(|width| Scale::Braille { width }));
        }

        for allowance in [Allowance::EveryNode, Allowance::EveryKind, Allowance::OneRow] {
            for scale in &scales {
                let needs: Vec<usize> =
                    self.branches.iter().map(|branch| self.need(branch, *scale, allowance)).collect();
                let fits = |step: &usize| needs.iter().enumerate().all(|(index, need)| index * step + need < rows);
                if let Some(step) = (1..=max_step).rev().find(fits) {
                    return (*scale, step);
                }
            }
        }

        // A bar stands above the first row of marks, and leaves a row for its stem if it can.
        let bar_rows = |index: usize| (rows - index * max_step).saturating_sub(3).max(1);
        let with_bar = self.branches.iter().enumerate().filter(|(_, branch)| self.needs_bar(branch));
        let piles: Vec<_> = with_bar.map(|(index, branch)| (branch.count, bar_rows(index))).collect();
        (Scale::bars(&piles), max_step)
    }

    /// Returns whether a branch needs a bar. Its marks are enough if it has no other nodes, and no smaller branch has any.
    pub(super) fn needs_bar(&self, branch: &Branch) -> bool {
        self.branches.iter().any(|other| other.has_pile() && other.count <= branch.count)
    }

    /// Returns the rows that a branch needs below its fork.
    fn need(&self, branch: &Branch, scale: Scale, allowance: Allowance) -> usize {
        let lasting: Vec<_> = branch.nodes.iter().filter(|node| node.prominence > Prominence::Transient).collect();
        let own_rows = usize::from(lasting.iter().any(|node| node.mark == Mark::ThisNode));
        let rows_for = |(mark, count): (&Mark, &usize)| match (mark, allowance) {
            (Mark::InTable, Allowance::EveryNode) => count.div_ceil(self.foot_width()),
            _ => 1,
        };
        let tally_rows =
            if matches!(scale, Scale::Dots { .. }) { 0 } else { branch.tallies.iter().map(rows_for).sum() };
        let mark_rows = match allowance {
            Allowance::EveryNode => {
                own_rows + (lasting.len() - own_rows).div_ceil(self.marks_width(scale).div_ceil(2)) + tally_rows
            }
            Allowance::EveryKind => lasting.iter().map(|node| node.mark).collect::<BTreeSet<_>>().len() + tally_rows,
            Allowance::OneRow => 1,
        };
        let single_count = if matches!(allowance, Allowance::EveryNode) { lasting.len() } else { 0 };
        (mark_rows + scale.dot_rows(branch.count - single_count)).max(1 + scale.dot_rows(branch.count))
    }

    /// Returns the width of a pile. It is odd, so that the stem meets its middle.
    pub(super) fn pile_width(&self) -> usize {
        let gap = if self.pitch > PREFERRED_PITCH { 2 } else { 1 };
        (self.pitch - gap - 1) | 1
    }

    /// Returns the width of a row of marks. They are a blank apart, so those of two branches need two between them.
    pub(super) fn foot_width(&self) -> usize {
        self.pile_width().min(self.pitch - 2)
    }

    /// Limits a row of marks to as many nodes as a row of dots has, so that marks never make a pile lower.
    pub(super) fn marks_width(&self, scale: Scale) -> usize {
        match scale {
            Scale::Dots { per_row, .. } => self.foot_width().min(2 * per_row),
            _ => self.foot_width(),
        }
    }

    pub(super) fn columns(&self, index: usize) -> Range<usize> {
        index * self.pitch..index * self.pitch + self.pile_width()
    }

    pub(super) fn stem_x(&self, index: usize) -> usize {
        index * self.pitch + self.pile_width() / 2
    }

    /// Returns where something of this width starts if it is centered on a branch.
    pub(super) fn centered(&self, index: usize, width: usize) -> usize {
        index * self.pitch + (self.pile_width() + 1).saturating_sub(width) / 2
    }

    /// Returns the first column after the branches.
    pub(super) fn center_x(&self) -> usize {
        self.branches.len() * self.pitch
    }

    pub(super) fn fork_y(&self, index: usize) -> usize {
        self.top + index * self.step
    }

    pub(super) fn name_rows(&self) -> Range<usize> {
        self.ground + 1 + self.labels.len()..self.height
    }

    pub(super) fn has_names(&self) -> bool {
        fits_names(self.tree, self.pitch)
    }

    pub(super) fn trunk_style(&self) -> Style {
        if self.tree.center == Center::ThisNode { self.theme.accent } else { self.theme.mark }
    }
}

/// Returns the text at the end of the trunk.
pub(super) fn badge(tree: &Tree) -> String {
    match &tree.center {
        Center::Key(_) => " ◆ key ".to_owned(),
        Center::ThisNode => " @ you ".to_owned(),
        Center::Peer(name) => format!(" ◆ {name} "),
    }
}

fn fits_names(tree: &Tree, pitch: usize) -> bool {
    tree.name_width > 0 && text::width("■ ") + tree.name_width < pitch
}

fn label_rows(tree: &Tree, width: usize, height: usize) -> Vec<LabelRow> {
    use LabelRow::{Blank, Bucket, Count, Entries, Prefix};
    match (tree.is_around_key(), height) {
        (true, ..MIN_HEIGHT_FOR_HEADING) => vec![Prefix],
        (true, MIN_HEIGHT_FOR_BLANK_ROW..) if tree.path.is_some() => vec![Prefix, Count, Blank],
        (true, _) => vec![Prefix, Count],
        (false, ..MIN_HEIGHT_FOR_HEADING) => vec![Bucket],
        (false, MIN_HEIGHT_FOR_BUCKET_PREFIXES..) if tree.levels.len() < width / tree.levels.len() => {
            vec![Bucket, Prefix, Entries, Count]
        }
        (false, MIN_HEIGHT_FOR_ALL_LABELS..) => vec![Bucket, Entries, Count],
        (false, _) => vec![Bucket, Count],
    }
}
