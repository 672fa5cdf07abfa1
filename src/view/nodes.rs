//! The demo network: every node with its state, how close it is to the key of the last query, and whether it holds that
//! key. It replaces all panes. Only the visible rows of the list are built.

pub(super) mod crawl;
mod guests;

use ratatui::{layout::Rect, style::Style, text::Line};

use super::{
    Scene,
    bucket_tree::BucketTree,
    buckets,
    canvas::Canvas,
    columns::{Columns, title},
    line::{Part, part},
    names, pane, text,
};
use crate::ui::{
    Pane, Row,
    node_list::{NodeList, NodesView, SortKey, SortTarget},
};
use kadscope_engine::{
    dht::{TAIL, tail, times},
    state::demo::{DemoNode, Holding, Life, Role},
};

/// Columns of a key in the title, but at most a fifth of its width.
const MAX_KEY: u16 = 32;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, demo, ui, .. } = *scene;
    if let Some(shown) = ui.crawl_shown(state, demo) {
        return crawl::draw(canvas, area, scene, shown);
    }
    let node_list = NodeList::new(ui, state, demo);
    let inside = pane::draw(canvas, area, scene, Pane::Nodes, title(scene, &node_list, area.width));
    if demo.nodes.is_empty() {
        pane::say(canvas, inside, scene.theme.quiet, &text::building(demo));
        return;
    }
    let list = canvas.write_above(inside, guests::lines(scene, inside.width.into(), inside.height));
    if ui.nodes.view == NodesView::Tree
        && let Some(tree) = BucketTree::new(scene, list.width)
    {
        buckets::draw_tree(canvas, list, scene, &tree);
        return pane::foot(canvas, area, scene, buckets::tree_legend(scene, area.width), [false, false]);
    }
    if node_list.is_empty() {
        return pane::say_unmatched(canvas, list, scene, "node", false);
    }
    let window = pane::visible(scene, Pane::Nodes, list, node_list.rows(ui.place_in(Pane::Nodes)));
    draw_table(canvas, list, scene, &node_list, window.rows);
    pane::foot(canvas, area, scene, Line::default(), window.more);
}

fn title(scene: &Scene, node_list: &NodeList, width: u16) -> Vec<Part> {
    let Scene { demo, theme, .. } = scene;
    let aim = node_list.aim.as_ref();
    let said = |life: Life| format!("{} {}", demo.count(life), life.text());
    let all = demo.nodes.len().max(demo.wanted);
    let listed = node_list.len();
    let listed = if listed < demo.nodes.len() { format!("{listed} of ") } else { String::new() };
    let mut title =
        vec![part(0, format!("Network {listed}{all}"), theme.strong), part(3, said(Life::Alive), theme.good)];
    let others = [(Life::Silent, 5, theme.mark), (Life::Dead, 4, theme.bad), (Life::Waiting, 6, theme.quiet)];
    for (life, priority, style) in others.into_iter().filter(|(life, ..)| demo.count(*life) > 0) {
        title.push(part(priority, said(life), style));
    }
    let guests = demo.guests.present().count();
    if guests > 0 {
        title.push(part(2, times(guests, "guest"), theme.mark));
    }
    title.push(near(scene, 2, aim, width));
    let expired = aim.and_then(|aim| expired(scene, node_list, aim));
    let priority = if expired.is_some() { 3 } else { 1 }; // what has expired also tells who does not hold it
    let holders = aim.filter(|aim| are_holders_known(scene, aim)).map(|aim| holders(scene, node_list, aim));
    title.extend(holders.map(|words| part(priority, words, theme.mark)));
    title.extend(expired.map(|words| part(1, words, theme.mark)));
    title.extend(conditions(scene).map(|words| part(7, words, theme.mark)));
    title
}

/// Returns what the nodes are measured against, for the title: a key, or the position of this node.
fn near(scene: &Scene, priority: u8, aim: Option<&SortTarget>, width: u16) -> Part {
    let near = match aim {
        Some(aim) => text::clean_cut(&aim.key.to_string(), MAX_KEY.min(width / 5).into()),
        None => names::short(scene, &scene.state.session.peer),
    };
    part(priority, format!("near {near}"), scene.theme.strong)
}

/// Returns the rank of a node among the closest.
fn rank<T: PartialEq>(scene: &Scene, closest: &[T], node: &T) -> Line<'static> {
    let rank = closest.iter().position(|other| other == node);
    Line::styled(rank.map(|nth| format!("#{}", nth + 1)).unwrap_or_default(), scene.theme.good)
}

/// Returns whether the holders of a key are known. A recording contains them only for the end of a query.
fn are_holders_known(scene: &Scene, aim: &SortTarget) -> bool {
    are_stats_known(scene) || scene.demo.knows_holders(aim.what, &aim.key)
}

/// Returns whether the load and the stores of the nodes are known: recordings do not contain them.
fn are_stats_known(scene: &Scene) -> bool {
    scene.ui.replay.is_none()
}

/// Returns how many nodes hold the key, with this node's copy apart.
fn holders(scene: &Scene, node_list: &NodeList, aim: &SortTarget) -> String {
    let (one, more) = match aim.what {
        Holding::Value => ("holds it", "hold it"),
        Holding::Provider => ("knows providers", "know providers"),
    };
    match count_holders(scene, node_list) {
        (0, true) => format!("only this node {one}"),
        (others, true) => format!("{others} and this node {more}"),
        (1, false) => format!("1 {one}"),
        (others, false) => format!("{others} {more}"),
    }
}

/// Returns how many other nodes hold the key, and whether this node does.
fn count_holders(scene: &Scene, node_list: &NodeList) -> (usize, bool) {
    let me = scene.demo.number(&scene.state.session.peer);
    let here = me.is_some_and(|number| node_list.holds(number));
    (node_list.holders.len() - usize::from(here), here)
}

/// Returns how many copies have expired. `None` if none has, or if more nodes hold the value than this node knows: then
/// another node has stored it again.
fn expired(scene: &Scene, node_list: &NodeList, aim: &SortTarget) -> Option<String> {
    let copies = scene.state.known_copies(&aim.key);
    let is_current = count_holders(scene, node_list).0 <= copies.unexpired(scene.now);
    copies.expired(scene.now).filter(|_| is_current && aim.what == Holding::Value)
}

/// Returns the simulated conditions between the nodes, if any are set.
pub(super) fn conditions(scene: &Scene) -> Option<String> {
    let lines = scene.demo.conditions;
    let mut said = Vec::new();
    if !lines.latency.is_zero() {
        said.push(format!("latency {}", text::duration(lines.latency)));
    }
    if lines.loss > 0 {
        said.push(format!("loss {} %", lines.loss));
    }
    if lines.churn > 0 {
        said.push(format!("churn {}/min", lines.churn));
    }
    if lines.sides > 0 {
        said.push(format!("partitioned into {}", lines.sides));
    }
    if let sybils @ 1.. = scene.demo.sybils().count() {
        said.push(times(sybils, "sybil"));
    }
    let roles = scene.demo.roles();
    let all = scene.demo.nodes.len().saturating_sub(roles.sybils.len()).max(1);
    for (some, what) in [(&roles.liars, "liars"), (&roles.unreachable, "unreachable")] {
        if !some.is_empty() {
            said.push(format!("{} % {what}", (some.len() * 100 + all / 2) / all));
        }
    }
    (!said.is_empty()).then(|| said.join(" · "))
}

/// Draws nodes, given by their numbers.
fn draw_table(canvas: &mut Canvas, area: Rect, scene: &Scene, node_list: &NodeList, rows: Vec<(Row, usize)>) {
    let Scene { state, demo, theme, .. } = *scene;
    let NodeList { sort, aim, to, .. } = node_list;
    // Measured against its own position, this node would be the closest itself. For a key, every node has its rank,
    // whichever node is selected.
    let closest = demo.closest(to, state.session.k, aim.is_none().then_some(&state.session.peer));
    let name = (2 + demo.nodes.len().saturating_sub(1).max(100).ilog10() as usize).max(5);
    let side = if demo.conditions.sides > 0 { 4 } else { 0 };
    let holds = if aim.as_ref().is_some_and(|aim| are_holders_known(scene, aim)) { 7 } else { 0 };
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
        .number(title!(sort, SortKey::Near, "bits"), [5, 5], 6, |n, _| node(n).position.common_prefix(to).to_string())
        .number("closest", [7, 7], 7, |n, _| rank(scene, &closest, n))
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
