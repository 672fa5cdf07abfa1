//! The map: the network as Kademlia's binary tree, around a key or a node.
//!
//! ```text
//!   ╭─1─┴───0───╮
//!   │       ╭─1─┴───0───╮
//! •••••     │       ╭─0─┴─1─╮
//! •••••    •••      │       │
//! @ you    ● ■     ■ ■    ◆ key
//! ─────     ╰─3 closest╯
//!  1…      01…     000…
//! ```
//!
//! The trunk spells the bits of the center. At each bit, a branch leaves it with the nodes that first differ there, so a
//! branch is a bucket, and right is closer.
//!
//! `key` and `table` describe a scene as a `Tree`, and `layout` arranges that without looking at the scene.

mod census;
mod copies;
mod key;
mod layout;
mod mark;
mod table;
mod tree;

pub(crate) use key::KeyMap;
pub(crate) use mark::fault_legend;
pub(crate) use table::{draw_own_table, draw_remote_table};

use ratatui::{layout::Rect, text::Span};

use crate::view::{
    Scene,
    widgets::{
        canvas::{Canvas, split_top, to_u16},
        frame::Legend,
        line,
        page_writer::Answer,
        text,
    },
};
use tree::Tree;

/// From this height on, the answer always gets two lines, so that the tree does not move as its wording changes.
const MIN_HEIGHT_FOR_LONG_ANSWER: u16 = 20;

/// Returns whether an area is large enough for a map below one line of text.
pub(crate) fn fits(area: Rect) -> bool {
    area.width >= layout::MIN_SIZE.width && area.height > layout::MIN_SIZE.height
}

/// Draws the map around the key of the last query, or else around this node. Returns the legend.
pub(crate) fn draw_network(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    match scene.ui.sort_target(scene.state) {
        Some(target) => KeyMap::with_last_lookup(scene, target).draw(canvas, area),
        None => table::draw_in_network(canvas, area, scene),
    }
}

/// Writes the sentence above a tree, with its explanation if that fits. Returns the area below it.
fn draw_answer(canvas: &mut Canvas, area: Rect, scene: &Scene, answer: &Answer) -> Rect {
    let width = usize::from(area.width);
    let needs_two_lines = text::width(&answer.headline) > width && fits(split_top(area, 1).1);
    let height = if needs_two_lines || area.height >= MIN_HEIGHT_FOR_LONG_ANSWER { 2 } else { 1 };

    let mut lines = line::wrap(&[Span::styled(&answer.headline, scene.theme.strong)], width, height);
    let has_spare_line = lines.len() < height;
    let explanation = answer.explanation.clone();
    match lines.last_mut() {
        Some(last) if last.width() + text::width(&explanation) < width => last.push_span(format!(" {explanation}")),
        _ if has_spare_line => lines.push(line::truncate(explanation.into(), width)),
        _ => {}
    }
    let (top, rest) = split_top(area, to_u16(height));
    canvas.write_lines(top, lines);
    rest
}

/// Draws a tree, and returns its legend.
fn draw_tree(canvas: &mut Canvas, area: Rect, scene: &Scene, tree: &Tree) -> Legend {
    let figure = layout::arrange(tree, area.as_size(), scene.theme);
    for piece in &figure.pieces {
        canvas.print(area, area.x + to_u16(piece.x), area.y + to_u16(piece.y), &piece.line.spans);
    }
    for (target_area, target) in &figure.click_targets {
        let on_screen = Rect { x: area.x + target_area.x, y: area.y + target_area.y, ..*target_area };
        canvas.add_click_target(on_screen, *target);
    }
    figure.legend
}
