//! Draws the lines of the tree, and the texts that say what they are.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    figure::Figure,
    grid::{self, Grid},
    scale::Scale,
};
use crate::view::{
    diagrams::map::tree::Center,
    widgets::{bits, canvas::to_u16, text},
};

/// The label of the trunk has no more bits than this.
const MAX_LABEL_BITS: usize = 20;
/// The blanks between a text and whatever is to its left.
const TEXT_MARGIN: usize = 2;

/// Returns the column in which the trunk arrives at a fork, or at the center after the last one.
fn trunk_x(grid: &Grid, index: usize) -> usize {
    if index < grid.branches.len() { grid.stem_x(index) + grid.pitch / 2 } else { grid.center_x() + 3 }
}

/// Draws a fork, the stem down to the pile that starts in row `pile_top`, and the trunk down to the next fork.
pub(super) fn draw_fork(figure: &mut Figure, grid: &Grid, index: usize, pile_top: usize) {
    let Grid { tree, theme, .. } = *grid;
    let branch = &grid.branches[index];
    let stem_style = if branch.is_selected(tree) { theme.strong } else { theme.frame };
    let trunk_style = grid.trunk_style();
    let stem_x = grid.stem_x(index);
    let fork_x = trunk_x(grid, index);
    let next_x = trunk_x(grid, index + 1);
    let y = grid.fork_y(index);

    let shared_bits = bits::format_range(&tree.position, branch.cpls.clone());
    let other_bit = match shared_bits.as_str() {
        "0" => "1",
        "1" => "0",
        _ => "",
    };
    let shared_bits = text::truncate(&shared_bits, next_x - fork_x - 1).into_owned();
    let mut spans = vec![Span::styled("╭", stem_style)];
    spans.extend(edge(Span::styled(other_bit, theme.quiet), fork_x - stem_x - 1, stem_style));
    spans.push(Span::styled("┴", trunk_style));
    spans.extend(edge(Span::styled(shared_bits, theme.strong), next_x - fork_x - 1, trunk_style));
    spans.push(Span::styled("╮", trunk_style));
    figure.put(stem_x, y, spans);

    let stem = if branch.count == 0 && !tree.hides_counts { "╎" } else { "│" };
    for y in y + 1..pile_top {
        figure.put(stem_x, y, Span::styled(stem, stem_style));
    }
    let next_y = if index + 1 < grid.branches.len() { grid.fork_y(index + 1) } else { grid.ground - 1 };
    for y in y + 1..next_y {
        figure.put(next_x, y, Span::styled("│", trunk_style));
    }
}

/// Returns a horizontal line with a label in its middle.
pub(super) fn edge(label: Span<'static>, width: usize, style: Style) -> [Span<'static>; 3] {
    let rest = width - label.width();
    [Span::styled("─".repeat(rest / 2), style), label, Span::styled("─".repeat(rest.div_ceil(2)), style)]
}

/// Draws the end of the trunk, the heading, and the hash that the trunk spells.
pub(super) fn draw_center(figure: &mut Figure, grid: &Grid) {
    let badge = Span::styled(grid::badge(grid.tree), grid.theme.badge.patch(grid.trunk_style()));
    figure.put(grid.center_x(), grid.ground - 1, badge);
    if grid.top > 0 {
        draw_heading(figure, grid);
    }
    draw_hash(figure, grid);
}

fn draw_heading(figure: &mut Figure, grid: &Grid) {
    let Grid { tree, theme, width, .. } = *grid;
    let scope = &match grid.scale {
        Scale::Bars { is_logarithmic: true, .. } => format!("{} (log scale)", tree.scope),
        _ => tree.scope.clone(),
    };
    let direction = match &tree.center {
        Center::Key(_) => "closer to the key (XOR) →".to_owned(),
        Center::ThisNode => "closer to you (XOR) →".to_owned(),
        Center::Peer(name) => format!("closer to {name} (XOR) →"),
    };
    let [long, short] = if tree.node_count() <= 1 {
        ["", ""]
    } else if tree.is_around_key() || grid.branches.len() < tree.levels.len() {
        [", split by each bit of their hashes", ", split by hash bits"]
    } else {
        [", split by hash bits: each branch is a bucket", "; each branch is a bucket"]
    };
    let wordings = [
        (format!("{scope}{long}"), direction.as_str()),
        (format!("{scope}{short}"), &direction),
        (format!("{scope}{short}"), "closer →"),
        (scope.clone(), "closer →"),
    ];
    match wordings.into_iter().find(|(left, right)| text::width(left) + TEXT_MARGIN + text::width(right) <= width) {
        Some((left, right)) => {
            figure.put(0, 0, Span::styled(left, theme.quiet));
            figure.put(width - text::width(right), 0, Span::styled(right.to_owned(), theme.quiet));
        }
        None => figure.put(0, 0, Span::styled(text::truncate(scope, width).into_owned(), theme.quiet)),
    }
}

/// Labels the trunk in the empty corner above it, so that it is not mistaken for the route of a lookup.
fn draw_hash(figure: &mut Figure, grid: &Grid) {
    let Grid { tree, theme, .. } = *grid;
    let owner = match &tree.center {
        Center::Key(name) | Center::Peer(name) => format!("hash of {name}"),
        Center::ThisNode => "your hash".to_owned(),
    };
    let bit_count = tree.levels.len().next_multiple_of(4).min(MAX_LABEL_BITS);
    let hash = Span::styled(bits::format_bits(tree.position.bytes(), to_u16(bit_count)) + "…", theme.strong);
    let caption = |text: String| Span::styled(text, grid.trunk_style());
    let wordings: [Vec<Line>; 3] = [
        vec![vec![caption(format!("◂ {owner}: ")), hash.clone()].into()],
        vec![caption(format!("◂ {owner}")).into(), hash.into()],
        vec![caption(format!("◂ {owner}")).into()],
    ];

    let x = trunk_x(grid, 1) + TEXT_MARGIN;
    for lines in wordings {
        let end = x + lines[0].width();
        let fits = |(y, line): (usize, &Line)| figure.is_free(&(end.saturating_sub(line.width() + 1)..end), y);
        if end <= grid.width && (grid.top..).zip(&lines).all(fits) {
            for (y, line) in (grid.top..).zip(lines) {
                figure.put(end - line.width(), y, line);
            }
            return;
        }
    }
}
