//! Draws the leaves of the map. Each branch ends in a column, and a leaf is a column with at most one thing in it: a
//! single node, the key or node that the map is sorted around, or a part of the keyspace without nodes. A column with
//! several nodes is drawn by `pile`.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{
    columns::Shape,
    drawing::Drawing,
    grid::{Grid, LeafRow},
};
use crate::view::{
    diagrams::map::{
        mark::Mark,
        tree::{Center, Node},
    },
    widgets::{bits, names::Label, text},
};
use kadscope_engine::{dht::Position, state::NameUse};

/// Draws a column, and returns the row at which the branch that leads down to it must end.
pub(super) fn draw(drawing: &mut Drawing, grid: &Grid, index: usize) -> usize {
    if let Some(node) = grid.node_of(index) {
        draw_node(drawing, grid, index, node);
        return grid.ground - 1;
    }
    if grid.columns[index].shape == Shape::Center {
        draw_center(drawing, grid, index);
    } else if !grid.tree.hides_nodes {
        drawing.put_centered(grid, index, grid.ground, Span::styled("empty", grid.theme.quiet));
    }
    grid.ground
}

fn draw_node(drawing: &mut Drawing, grid: &Grid, index: usize, node: &Node) {
    let Grid { tree, theme, .. } = *grid;
    let mark = tree.drawn_mark(node);
    drawing.marks.insert(mark);
    drawing.put(grid.stem_x(index), grid.ground - 1, grid.glyph(index, mark));
    if tree.hides_names && node.mark == Mark::Plain {
        return;
    }

    let position = grid.columns[index].near.sample;
    let has_claim = node.name.claim.is_some() && grid.leaf_rows.contains(&LeafRow::Claim);
    for (y, row) in (grid.ground..).zip(&grid.leaf_rows) {
        let line = match row {
            LeafRow::Claim => Line::styled(format_claim(&node.name, grid.spans[index].len()), name_style(grid, node)),
            LeafRow::Id if has_claim => Line::styled(node.name.id.clone(), theme.quiet),
            LeafRow::Id if y == grid.ground => Line::styled(node.name.id.clone(), name_style(grid, node)),
            LeafRow::Id | LeafRow::TimeLeft => continue,
            LeafRow::ShortId(ids) => {
                let id = ids.id_of(&position);
                let is_repeated = node.name.id == ids.format(id) || grid.spans[index].len() < ids.bits().into();
                Line::styled(if is_repeated { format!("n{id}") } else { ids.format(id) }, theme.quiet)
            }
            LeafRow::Bits(_) | LeafRow::Distance(_) => format_position(grid, index, *row),
        };
        drawing.put_centered(grid, index, y, line);
    }
    drawing.on_click(grid.spans[index].clone(), grid.ground - 1..grid.ground + grid.leaf_rows.len(), node.on_click);
}

/// Returns the start of a leaf's hash, or its distance, if `row` shows one of them.
pub(super) fn format_position(grid: &Grid, index: usize, row: LeafRow) -> Line<'static> {
    let position = &grid.columns[index].near.sample;
    let center = &grid.tree.position;
    match row {
        LeafRow::Bits(count) => format_bits(grid, position, count),
        LeafRow::Distance(ids) if bits::format_distance(ids, center, center).len() + 2 <= grid.spans[index].len() => {
            Line::raw(bits::format_distance(ids, position, center))
        }
        LeafRow::Distance(ids) => Line::raw(ids.distance(position, center).to_string()),
        LeafRow::Claim | LeafRow::Id | LeafRow::ShortId(_) | LeafRow::TimeLeft => Line::default(),
    }
}

/// Returns a leaf's name, or its ID if it has none. A name that looks like something else is put in parentheses.
fn format_claim(label: &Label, width: usize) -> String {
    match (&label.claim, label.name_use) {
        (Some(name), NameUse::BesideId) => format!("({})", text::truncate(name, width - "()".len())),
        (name, _) => text::truncate(name.as_ref().unwrap_or(&label.id), width).into_owned(),
    }
}

pub(super) fn name_style(grid: &Grid, node: &Node) -> Style {
    if node.is_selected { grid.theme.selected } else { node.mark.style(grid.theme) }
}

fn draw_center(drawing: &mut Drawing, grid: &Grid, index: usize) {
    let Grid { tree, theme, .. } = *grid;
    let width = grid.spans[index].len();
    let badge = match &tree.center {
        Center::Key(_) => "◆ key".to_owned(),
        Center::ThisNode => "@ you".to_owned(),
        Center::Peer(name) => format!("◆ {name}"),
    };
    let badge = if text::width(&badge) + 2 <= width { format!(" {badge} ") } else { badge };
    drawing.put_centered(grid, index, grid.ground, Span::styled(badge, grid.trunk_style().patch(theme.badge)));

    for (y, row) in (grid.ground..).zip(&grid.leaf_rows).skip(1) {
        let line = match (row, &tree.center) {
            (LeafRow::Bits(count), _) if *count < width => format_bits(grid, &tree.position, *count),
            (LeafRow::ShortId(ids), _) if usize::from(ids.bits()) <= width => {
                Line::styled(ids.format(ids.id_of(&tree.position)), theme.strong)
            }
            (LeafRow::Distance(_), _) if width >= "◂ distance".chars().count() => {
                Line::styled("◂ distance", theme.quiet)
            }
            (LeafRow::Distance(_), _) => Line::styled("◂ XOR", theme.quiet),
            (LeafRow::Id, Center::Key(name)) if !tree.is_below_lookup => {
                Line::styled(text::truncate(name, width).into_owned(), theme.quiet)
            }
            _ => continue,
        };
        drawing.put_centered(grid, index, y, line);
    }
}

/// Returns the start of a hash. The bits that it shares with the center are bold.
fn format_bits(grid: &Grid, position: &Position, count: usize) -> Line<'static> {
    let shared = usize::from(position.common_prefix(&grid.tree.position)).min(count);
    Line::from(vec![
        Span::styled(bits::format_range(position, 0..shared), grid.theme.strong),
        Span::styled(bits::format_range(position, shared..count) + ellipsis(grid, count), grid.theme.quiet),
    ])
}

fn ellipsis(grid: &Grid, shown_bits: usize) -> &'static str {
    if shown_bits < grid.tree.id_bits.into() { "…" } else { "" }
}
