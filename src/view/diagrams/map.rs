//! The map: the network as Kademlia's binary tree, around a key or a node.
//!
//! ```text
//!   ╭1─┴───0───╮
//!  11     ╭─1──┴────0────╮
//! •••••   4        ╭─0──┴1─╮
//! •••••  •●••   ╭1┴0╮      ╎
//!               ■   ■      ╎
//! @ you        n7  n13   ◆ key
//!             ╰2 closest╯
//! ```
//!
//! The *center* is the key or node that the map is drawn around, and the *trunk* is the line from the root to the
//! center. At every fork, the half that matches the center's bit goes right, so the trunk spells out the center's bits
//! and the nodes are ordered by XOR distance, with the closest on the right. These terms are also used throughout:
//!
//! - A *level* is a branch off the trunk: all nodes with the same common prefix length (CPL) with the center. If the
//!   center is a node, each level corresponds to one of its buckets.
//! - A *leaf* is a single node, drawn with its name. A *pile* is a group of neighboring nodes, drawn below their count.
//! - A *mark* is a node's role or state, shown by its glyph. A *fault* is a mark for a problem, such as having stopped.
//! - The *bracket* spans the k closest nodes to a key.
//! - The *route* is the chain of referrals that the lookup diagram highlights.
//! - The *answer* is the text above the tree: a headline, and an optional explanation.
//!
//! `key` and `table` describe a scene as a `Tree`, and `layout` arranges the `Tree` without looking at the scene.

mod buckets;
mod builder;
mod copies;
mod key;
mod layout;
mod leaves;
mod mark;
mod table;
mod tree;

pub(crate) use buckets::BucketTree;
pub(crate) use key::KeyMap;
pub(crate) use layout::{
    lanes::{Extras, Lane, Stature},
    widths::{LaneCount, MAX_NAMED_LEAVES, Widths},
};
pub(crate) use leaves::{Leaves, count_nodes, fit_name};
pub(crate) use table::{draw_empty_table, draw_own_table, draw_remote_table};

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use crate::ui::Pane;
use crate::view::{
    Scene,
    widgets::{
        canvas::{Canvas, padded, split_top, to_u16},
        frame::{self, Legend},
        line,
        page_writer::Answer,
        text,
    },
};
use kadscope_engine::{dht::Kind, format::format_peer_count, state::Query};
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

/// Draws a divider that has the map's heading, and below it the map for `query`. Returns the legend.
pub(crate) fn draw_below_lookup(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Legend {
    let (tree, answer) = match query.kind {
        Kind::Bootstrap => (table::own_table_tree(scene, Pane::Peers), None),
        _ => KeyMap::for_query(scene, query).build(),
    };
    let tree = Tree { has_divider: true, ..tree };

    let (divider, rest) = split_top(area, 1);
    let (title, note) = tree.heading(padded(divider).width.saturating_sub(2).into());
    frame::draw_divider(canvas, divider, scene, vec![Span::raw(title)]);
    frame::draw_note_on_divider(canvas, divider, scene, note);
    match answer {
        Some(answer) => draw_answer_and_tree(canvas, padded(rest), scene, &answer, &tree),
        None => draw_tree(canvas, padded(rest), scene, &tree),
    }
}

/// Puts the result of a crawl in front of `answer`, if the crawl is on the screen and has ended after `query`.
fn lead_with_crawl(scene: &Scene, answer: Answer, query: Option<&Query>) -> Answer {
    let crawl = scene.ui.visible_crawl(scene.state, scene.demo).flatten();
    let Some((ended, summary)) = crawl.and_then(|crawl| crawl.finished.as_ref()) else { return answer };
    if query.is_some_and(|query| query.finished.is_none_or(|finished| finished > *ended)) {
        return answer;
    }
    let found = format_peer_count(summary.counts.discovered);
    let reached = summary.counts.reachable;
    Answer { headline: format!("The crawl found {found}, and reached {reached}. {}", answer.headline), ..answer }
}

/// Draws the answer's headline, its explanation if there is room, and the tree below them. Returns the legend.
fn draw_answer_and_tree(canvas: &mut Canvas, area: Rect, scene: &Scene, answer: &Answer, tree: &Tree) -> Legend {
    let width = usize::from(area.width);
    let needs_two_lines = text::width(&answer.headline) > width && fits(split_top(area, 1).1);
    let height = if needs_two_lines || area.height >= MIN_HEIGHT_FOR_LONG_ANSWER { 2 } else { 1 };

    let (top, rest) = split_top(area, to_u16(height));
    canvas.write_lines(top, answer_lines(scene, answer, width, height));
    arrange_and_draw(canvas, rest, scene, tree, least_height(canvas, area, tree))
}

/// Wraps the answer's headline into at most `height` lines, and adds its explanation if there is room.
fn answer_lines(scene: &Scene, answer: &Answer, width: usize, height: usize) -> Vec<Line<'static>> {
    let mut lines = line::wrap(&[Span::styled(&answer.headline, scene.theme.strong)], width, height);
    let has_spare_line = lines.len() < height;
    let explanation = answer.explanation.clone();
    match lines.last_mut() {
        Some(last) if last.width() + text::width(&explanation) < width => last.push_span(format!(" {explanation}")),
        _ if has_spare_line => lines.push(line::truncate(explanation.into(), width)),
        _ => {}
    }
    lines
}

/// Draws a tree, and returns its legend.
fn draw_tree(canvas: &mut Canvas, area: Rect, scene: &Scene, tree: &Tree) -> Legend {
    arrange_and_draw(canvas, area, scene, tree, least_height(canvas, area, tree))
}

/// Returns the height that the tree would still have if a longer caption or result took rows away from `area`. One row
/// is subtracted for the answer, even if the map has none, except below a lookup, where an answer is rare.
fn least_height(canvas: &Canvas, area: Rect, tree: &Tree) -> u16 {
    area.height.saturating_sub(canvas.rows_for_long_result + u16::from(!tree.has_divider))
}

fn arrange_and_draw(canvas: &mut Canvas, area: Rect, scene: &Scene, tree: &Tree, least_height: u16) -> Legend {
    let room = layout::Room { size: area.as_size(), least_height };
    draw_pieces(canvas, area, layout::arrange(tree, room, scene.theme))
}

fn draw_pieces(canvas: &mut Canvas, area: Rect, drawing: layout::Drawing) -> Legend {
    for piece in &drawing.pieces {
        let spans: Vec<Span> =
            piece.line.iter().map(|span| Span::styled(&*span.content, piece.line.style.patch(span.style))).collect();
        canvas.print(area, area.x + to_u16(piece.x), area.y + to_u16(piece.y), &spans);
    }
    for (target_area, target) in &drawing.click_targets {
        let on_screen = Rect { x: area.x + target_area.x, y: area.y + target_area.y, ..*target_area };
        canvas.add_click_target(on_screen, *target);
    }
    drawing.legend
}
