//! The lookup diagram before any lookup: all nodes of the demo network in their rows, with the k closest to a key marked.

use ratatui::{layout::Rect, style::Style, text::Span};

use super::{
    diagram::key_spans,
    grid::{Grid, GridRow},
};
use crate::view::{
    Scene,
    widgets::{
        bits,
        canvas::{Canvas, split_top, to_u16},
        frame::Legend,
        text,
    },
};
use kadscope_engine::{
    dht::{KEY_BITS, Key, Position},
    event::NodeIndex,
    state::demo::LifecycleState,
};

const COUNT_WIDTH: usize = 8;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, key: &Key) -> Legend {
    let Scene { state, demo, theme, .. } = *scene;
    let target = key.position();
    let closest = demo.closest(&target, state.session.k, Some(&state.session.peer));

    let rows = demo.running_counts_by_cpl(&target).map(|(cpl, node_count)| GridRow {
        cpls: cpl..=cpl,
        node_count,
        cells: Vec::new(),
    });
    let mut grid = Grid::new(Vec::new(), rows.collect());
    let (header, body) = split_top(area, 2);
    grid.fit_height(body.height.into());
    let prefix_bits = grid.rows.last().map_or(0, |row| row.cpls.end() + 1).clamp(6, KEY_BITS);
    let prefix_width = 2 + bits::width(prefix_bits);
    let description = format!("hash of “{}”", scene.state.key_label(key));
    canvas.print(header, area.x, area.y, &key_spans(scene, &target, prefix_bits, &description, area.width.into()));
    let titles = format!("{:prefix_width$}{:>COUNT_WIDTH$}  ↓ closer to the key", "  prefix", "nodes");
    canvas.print(header, area.x, area.y + 1, &[Span::styled(titles, theme.quiet)]);

    let dots_x = area.x.saturating_add(to_u16(prefix_width + COUNT_WIDTH + 2));
    let dots_width = usize::from(area.right().saturating_sub(dots_x));
    // The closest nodes, the sybils and this node are drawn in front of the dots of their rows.
    let row_marks = |row: &GridRow| marks(scene, &target, row, &closest, dots_width);
    let dot_lines = |row: &GridRow| {
        let (spans, marked) = row_marks(row);
        let width = spans.iter().map(Span::width).sum::<usize>() + row.node_count.saturating_sub(marked);
        width.div_ceil(dots_width.max(1)).max(1)
    };
    let height = usize::from(body.height);
    let has_all_dots = grid.rows.iter().map(dot_lines).sum::<usize>() <= height;
    let row_height = |row: &GridRow| if has_all_dots { dot_lines(row) } else { 1 };
    let spaced_height = grid.rows.iter().map(|row| row_height(row).max(2)).sum::<usize>();
    let min_row_height = if spaced_height <= height + 1 { 2 } else { 1 };

    let mut y = body.y;
    for row in &grid.rows {
        canvas.print(body, area.x + 2, y, &bits::range_prefix(theme, &target, &row.cpls));
        let count = Span::styled(format!("{:>COUNT_WIDTH$}", row.node_count), theme.quiet);
        canvas.print(body, area.x.saturating_add(to_u16(prefix_width)), y, &[count]);

        let (spans, marked) = row_marks(row);
        let mut x = canvas.print(body, dots_x, y, &spans).right();
        let mut remaining = row.node_count.saturating_sub(marked);
        if dot_lines(row) > row_height(row) {
            canvas.print(body, x, y, &[Span::styled(format!("•({remaining})"), theme.quiet)]);
        } else {
            for line in y..y + to_u16(row_height(row)) {
                let count = remaining.min(body.right().saturating_sub(x).into());
                canvas.print(body, x, line, &[Span::styled("•".repeat(count), theme.quiet)]);
                remaining -= count;
                x = dots_x;
            }
        }
        y += to_u16(row_height(row).max(min_row_height));
    }

    let has_attackers = demo.sybils().next().is_some() || !demo.roles().liars.is_empty();
    let count = closest.len();
    let closest_label = if has_attackers {
        format!("the {count} closest honest nodes")
    } else {
        format!("the {count} closest to the key")
    };
    let mut legend = Legend::default();
    if demo.sybils().next().is_some() {
        legend.push("▲", theme.bad, "sybil");
    }
    legend.with("•", theme.quiet, "a node").with("■", theme.mark, closest_label)
}

/// Returns the marks for this node, the sybils and the `closest` nodes in a row, and how many nodes those are.
fn marks(
    scene: &Scene,
    target: &Position,
    row: &GridRow,
    closest: &[NodeIndex],
    width: usize,
) -> (Vec<Span<'static>>, usize) {
    let Scene { state, demo, theme, .. } = *scene;
    let is_in_row = |position: &Position| row.cpls.contains(&position.common_prefix(target));
    let mut spans = Vec::new();
    if is_in_row(&state.position) {
        spans.push(Span::styled("@ you ", theme.strong_accent));
    }

    let mut nodes: Vec<(NodeIndex, &str, Style)> = Vec::new();
    let running_sybils = demo.sybils().filter(|index| demo.nodes[*index].state == LifecycleState::Running);
    nodes.extend(running_sybils.map(|index| (index, "▲", theme.bad)));
    nodes.extend(closest.iter().map(|index| (*index, "■", theme.mark)));
    nodes.retain(|(index, ..)| is_in_row(&demo.nodes[*index].position));

    let marked = spans.len() + nodes.len();
    let names_width: usize = nodes.iter().map(|(index, glyph, _)| text::width(&format!("{glyph}{index} "))).sum();
    let has_names = names_width + row.node_count.saturating_sub(marked).min(COUNT_WIDTH) <= width;
    for (index, glyph, style) in nodes {
        let text = if has_names { format!("{glyph}{index} ") } else { glyph.to_owned() };
        spans.push(Span::styled(text, style.patch(theme.strong)));
    }
    (spans, marked)
}
