//! The keyspace before a lookup: all nodes of the demo network in their rows, with the k closest to a key marked.

use std::{iter, ops::RangeInclusive};

use ratatui::{layout::Rect, style::Style, text::Span};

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

/// The running nodes whose common prefix with the key has a length in some range.
struct PrefixRow {
    cpls: RangeInclusive<u16>,
    node_count: usize,
    /// How many of those nodes are liars, not counting this node.
    liar_count: usize,
}

/// Returns a row for each prefix length, farthest first. Outer rows are merged until at most `height` are left.
fn prefix_rows(scene: &Scene, target: &Position, height: usize) -> Vec<PrefixRow> {
    let counts = scene.demo.running_counts_by_cpl(target);
    let mut rows: Vec<PrefixRow> =
        counts.map(|(cpl, node_count)| PrefixRow { cpls: cpl..=cpl, node_count, liar_count: 0 }).collect();
    let mut index = 0;
    while rows.len() > height.max(1) {
        if index + 1 >= rows.len() {
            index = 0;
        }
        let outer = rows.remove(index);
        rows[index].cpls = *outer.cpls.start()..=*rows[index].cpls.end();
        rows[index].node_count += outer.node_count;
        index += 1;
    }

    let liars = scene.demo.roles().liars.iter().filter_map(|index| scene.demo.nodes.get(*index));
    for liar in liars.filter(|node| node.state == LifecycleState::Running && node.peer != scene.state.session.peer) {
        let cpl = liar.position.common_prefix(target);
        if let Some(row) = rows.iter_mut().find(|row| row.cpls.contains(&cpl)) {
            row.liar_count += 1;
        }
    }
    rows
}

/// Returns the line with the first bits of a key's hash, and what the key is.
fn key_spans(scene: &Scene, key: &Key, bit_count: u16, width: usize) -> Vec<Span<'static>> {
    let theme = scene.theme;
    let bits = format!("{}…  ", bits::format_bits(key.position().bytes(), bit_count.next_multiple_of(4)));
    let description = format!("hash of “{}”", scene.state.key_label(key));
    let description = text::escape_key(&description, width.saturating_sub(2 + text::width(&bits)));
    vec![Span::styled("◆ ", theme.mark), Span::styled(bits, theme.strong), Span::styled(description, theme.quiet)]
}

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, key: &Key) -> Legend {
    let Scene { state, demo, theme, .. } = *scene;
    let target = key.position();
    let closest = demo.closest(&target, state.session.k, Some(&state.session.peer));

    let (header, body) = split_top(area, 2);
    let rows = prefix_rows(scene, &target, body.height.into());
    let prefix_bits = rows.last().map_or(0, |row| row.cpls.end() + 1).clamp(6, KEY_BITS);
    let prefix_width = 2 + bits::width(prefix_bits);
    canvas.print(header, area.x, area.y, &key_spans(scene, key, prefix_bits, area.width.into()));
    let titles = format!("{:prefix_width$}{:>COUNT_WIDTH$}  ↓ closer to the key", "  prefix", "nodes");
    canvas.print(header, area.x, area.y + 1, &[Span::styled(titles, theme.quiet)]);

    let dots_x = area.x.saturating_add(to_u16(prefix_width + COUNT_WIDTH + 2));
    let dots_width = usize::from(area.right().saturating_sub(dots_x));
    // The closest nodes, the sybils and this node are drawn in front of the dots of their rows.
    let row_marks = |row: &PrefixRow| marks(scene, &target, row, &closest, dots_width);
    let dot_lines = |row: &PrefixRow| {
        let (spans, marked) = row_marks(row);
        let width = spans.iter().map(Span::width).sum::<usize>() + row.node_count.saturating_sub(marked);
        width.div_ceil(dots_width.max(1)).max(1)
    };
    let height = usize::from(body.height);
    let has_all_dots = rows.iter().map(dot_lines).sum::<usize>() <= height;
    let row_height = |row: &PrefixRow| if has_all_dots { dot_lines(row) } else { 1 };
    let spaced_height = rows.iter().map(|row| row_height(row).max(2)).sum::<usize>();
    let min_row_height = if spaced_height <= height + 1 { 2 } else { 1 };

    let mut y = body.y;
    for row in &rows {
        canvas.print(body, area.x + 2, y, &bits::range_prefix(theme, &target, &row.cpls));
        let count = Span::styled(format!("{:>COUNT_WIDTH$}", row.node_count), theme.quiet);
        canvas.print(body, area.x.saturating_add(to_u16(prefix_width)), y, &[count]);

        let (spans, marked) = row_marks(row);
        let mut x = canvas.print(body, dots_x, y, &spans).right();
        let honest_count = row.node_count.saturating_sub(marked + row.liar_count);
        let groups = [("△", theme.bad, row.liar_count), ("•", theme.quiet, honest_count)];
        if dot_lines(row) > row_height(row) {
            for (glyph, style, count) in groups.into_iter().filter(|(.., count)| *count > 0) {
                x = canvas.print(body, x, y, &[Span::styled(format!("{glyph}({count})"), style)]).right() + 1;
            }
        } else {
            let mut dots =
                groups.into_iter().flat_map(|(glyph, style, count)| iter::repeat_n(Span::styled(glyph, style), count));
            for line in y..y + to_u16(row_height(row)) {
                let spans: Vec<Span> = dots.by_ref().take(body.right().saturating_sub(x).into()).collect();
                canvas.print(body, x, line, &spans);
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
    if rows.iter().any(|row| row.liar_count > 0) {
        legend.push("△", theme.bad, "liar");
    }
    legend.with("•", theme.quiet, "a node").with("■", theme.mark, closest_label)
}

/// Returns the marks for this node, the sybils and the `closest` nodes in a row, and how many nodes those are.
fn marks(
    scene: &Scene,
    target: &Position,
    row: &PrefixRow,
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
