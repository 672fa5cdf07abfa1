//! The demo nodes as a table, one row each.

use ratatui::{layout::Rect, style::Style, text::Line};

use super::{Measured, NodeList, Scene, are_holders_known, are_stats_known, rank};
use crate::{
    ui::{Pane, Row, node_list::SortKey},
    view::{
        canvas::Canvas,
        columns::{Columns, title},
    },
};
use kadscope_engine::{
    dht::{TAIL, tail},
    state::demo::{DemoNode, Life, Role},
};

/// Draws nodes, given by their numbers.
pub(super) fn draw(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    node_list: &NodeList,
    measured: &Measured,
    rows: Vec<(Row, usize)>,
) {
    let Scene { state, demo, theme, ui, .. } = *scene;
    let aim = measured.aim.as_ref();
    let place = aim.map_or(state.position, |aim| aim.position);
    let sort = ui.nodes.sorted(aim);
    let name = (2 + demo.nodes.len().saturating_sub(1).max(100).ilog10() as usize).max(5);
    let side = if demo.conditions.sides > 0 { 4 } else { 0 };
    let holds = if aim.is_some_and(|aim| are_holders_known(scene, aim)) { 7 } else { 0 };
    let count = |width| if are_stats_known(scene) { [width, width] } else { [0, 0] };

    let node = |number: &usize| &demo.nodes[*number];
    let is_me = |number: &usize| node(number).peer == state.session.peer;
    let style = |number: &usize| match node(number).life {
        _ if is_me(number) => theme.strong,
        Life::Alive => Style::new(),
        Life::Silent | Life::Dead | Life::Waiting => theme.quiet,
    };
    let runs = |n: &usize, count: usize| if node(n).life == Life::Alive { count.to_string() } else { "–".to_owned() };
    Columns::<usize>::styled(style)
        .text(title!(sort, SortKey::Node, "node"), [name, name], 0, |n, _| format!("n{n}"))
        .text("peer", [TAIL, TAIL], 1, |n, _| tail(&node(n).peer))
        .text(title!(sort, SortKey::Life, "state"), [9, 9], 2, |n, _| life(scene, node(n)))
        .text("", [3, 3], 3, |n, _| Line::styled(if is_me(n) { "you" } else { "" }, theme.strong))
        .number("side", [side, side], 5, |n, _| match node(n).side {
            0 => Line::default(),
            side => Line::styled(side.to_string(), theme.mark),
        })
        .number(title!(sort, SortKey::Near, "bits"), [5, 5], 6, |n, _| {
            node(n).position.common_prefix(&place).to_string()
        })
        .number("closest", [7, 7], 7, |n, _| rank(scene, &measured.closest, n))
        .text(title!(sort, SortKey::Holder, "key"), [holds, holds], 4, |n, _| {
            Line::styled(if node_list.holds(*n) { "■ holds" } else { "" }, theme.mark)
        })
        .number(title!(sort, SortKey::Table, "table"), count(6), 8, |n, _| runs(n, node(n).table))
        .number(title!(sort, SortKey::Connections, "conns"), count(6), 10, |n, _| runs(n, node(n).connections))
        .number(title!(sort, SortKey::Keys, "keys"), count(5), 9, |n, _| runs(n, node(n).holds))
        .number(title!(sort, SortKey::Served, "asked"), count(6), 11, |n, _| node(n).served.to_string())
        .draw(canvas, area, scene, Pane::Nodes, rows);
}

/// Returns a node's state as a glyph and a word.
fn life(scene: &Scene, node: &DemoNode) -> Line<'static> {
    let (theme, life) = (scene.theme, node.life);
    let (glyph, style) = match life {
        Life::Alive if matches!(node.role, Role::Sybil | Role::Liar) => ("▲", theme.bad),
        _ if node.oddity().is_some() => ("◌", theme.quiet),
        Life::Alive => ("●", theme.good),
        Life::Silent => ("◌", theme.mark),
        Life::Dead => ("×", theme.bad),
        Life::Waiting => ("…", theme.quiet),
    };
    Line::styled(format!("{glyph} {}", node.oddity().unwrap_or(life.text())), style)
}
