//! The lookup diagram before any lookup: all nodes of the demo network in their rows, with the k closest to a key marked.

use ratatui::{layout::Rect, text::Span};

use super::{
    diagram::key_spans,
    grid::{Grid, GridRow},
};
use crate::view::{
    Scene, bits,
    canvas::{Canvas, split_top, to_u16},
    pane::Legend,
};
use kadscope_engine::dht::{KEY_BITS, Key, name};

const COUNT_WIDTH: usize = 8;

pub(in crate::view) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, key: &Key) -> Legend {
    let Scene { state, demo, theme, .. } = *scene;
    let target = key.position();
    let closest = demo.closest(&target, state.session.k, Some(&state.session.peer));

    let rows =
        demo.counts_from(&target).map(|(cpl, node_count)| GridRow { cpls: cpl..=cpl, node_count, cells: Vec::new() });
    let mut grid = Grid::new(Vec::new(), rows.collect());
    let (header, body) = split_top(area, 2);
    grid.fit_height(body.height.into());
    let pitch = if 2 * grid.rows.len() <= usize::from(body.height) + 1 { 2 } else { 1 };

    let prefix_bits = grid.rows.last().map_or(0, |row| row.cpls.end() + 1).clamp(6, KEY_BITS);
    let prefix_width = 2 + bits::width(prefix_bits);
    let description = format!("hash of “{}”", name::spoken(key));
    canvas.print(header, area.x, area.y, &key_spans(scene, &target, prefix_bits, &description, area.width.into()));
    let titles = format!("{:prefix_width$}{:>COUNT_WIDTH$}", "  prefix", "nodes");
    canvas.print(header, area.x, area.y + 1, &[Span::styled(titles, theme.quiet)]);

    let dots_x = area.x.saturating_add(to_u16(prefix_width + COUNT_WIDTH + 2));
    let dots_width = usize::from(area.right().saturating_sub(dots_x));
    for (index, row) in grid.rows.iter().enumerate() {
        let y = body.y + to_u16(index * pitch);
        canvas.print(body, area.x + 2, y, &bits::range_prefix(theme, &target, &row.cpls));
        let count = Span::styled(format!("{:>COUNT_WIDTH$}", row.node_count), theme.quiet);
        canvas.print(body, area.x.saturating_add(to_u16(prefix_width)), y, &[count]);

        let mut spans = Vec::new();
        if row.cpls.contains(&state.position.common_prefix(&target)) {
            spans.push(Span::styled("@ you ", theme.strong_accent));
        }
        let in_row: Vec<usize> = closest
            .iter()
            .copied()
            .filter(|index| row.cpls.contains(&demo.nodes[*index].position.common_prefix(&target)))
            .collect();
        let others = row.node_count.saturating_sub(spans.len() + in_row.len());
        let names: String = in_row.iter().map(|index| format!("■n{index} ")).collect::<Vec<_>>().concat();
        let has_names = names.chars().count() + others.min(COUNT_WIDTH) <= dots_width;
        spans.push(Span::styled(
            if has_names { names } else { "■".repeat(in_row.len()) },
            theme.mark.patch(theme.strong),
        ));

        let first_line_room = dots_width.saturating_sub(spans.iter().map(Span::width).sum());
        let has_second_line = pitch > 1 && y + 1 < body.bottom();
        if others <= first_line_room + if has_second_line { dots_width } else { 0 } {
            let on_first_line = others.min(first_line_room);
            spans.push(Span::styled("•".repeat(on_first_line), theme.quiet));
            canvas.print(body, dots_x, y + 1, &[Span::styled("•".repeat(others - on_first_line), theme.quiet)]);
        } else {
            spans.push(Span::styled(format!("•({others})"), theme.quiet));
        }
        canvas.print(body, dots_x, y, &spans);
    }

    let closest_label = format!("the {} closest to the key", closest.len());
    Legend::default().with("•", theme.quiet, "a node").with("■", theme.mark, closest_label)
}
