//! The Network pane: a map of all nodes around a key, and a list of the nodes in the demo network or in the last crawl.

pub(crate) mod crawl;
mod guests;
mod own;

use std::ops::RangeInclusive;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{
        Pane, Row,
        lists::node_list::{NodeColumn, NodeList, NodesView, SortTarget},
    },
    view::{
        Scene,
        diagrams::map,
        widgets::{
            canvas::{Canvas, padded, split_left, to_u16},
            columns::{Column, Columns},
            frame::{self, Legend, Searched},
            line::{Part, part},
            list::Overflow,
            names, text,
        },
    },
};
use kadscope_engine::{
    dht::{TAIL, short_id},
    event::{NodeIndex, RecordKind},
    format::{inflect, pluralize},
    state::{
        demo::{DemoNode, LifecycleState, NodeRole},
        records::holders::{Providers, Subject},
    },
};

/// A key in the title is shortened to this many columns.
const MAX_KEY_WIDTH: usize = 24;
/// The minimum width at which the list is shown beside the map: a window of 120 columns, minus the pane's frame.
const MIN_WIDTH_FOR_BOTH: u16 = 118;
/// The width that the list needs for the `you` marker, the state column and the gaps between columns. It excludes the
/// node names and the column that says what each node holds.
const LIST_OVERHEAD: usize = 17;
/// The maximum width of the list beside the map, which is enough for all of its columns.
const MAX_LIST_WIDTH: u16 = 86;

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, demo, ui, .. } = *scene;
    if ui.lists_own_nodes(demo) {
        own::draw(canvas, area, scene);
        return;
    }
    if let Some(crawl) = ui.visible_crawl(state, demo) {
        crawl::draw(canvas, area, scene, crawl);
        return;
    }
    let node_list = NodeList::new(ui, state, demo);
    let inside = frame::draw(canvas, area, scene, Pane::Nodes, title(scene, &node_list));
    if demo.nodes.is_empty() {
        frame::draw_message(canvas, inside, scene.theme.quiet, &text::format_startup_progress(demo));
        return;
    }

    let rest = canvas.write_above(inside, guests::lines(scene, inside.width.into(), inside.height));
    let (legend, overflow) = draw_map_and_list(canvas, rest, scene, |canvas, area| {
        if node_list.is_empty() {
            frame::draw_no_match(canvas, area, scene, "node", Searched::All);
            return Overflow::default();
        }
        let window = frame::visible_rows(scene, Pane::Nodes, area, node_list.rows(ui.anchor_for(Pane::Nodes)));
        let hidden = Some(node_list.len().saturating_sub(window.rows.len()));
        draw_table(canvas, area, scene, &node_list, window.rows);
        Overflow { hidden, ..window.overflow }
    });
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

/// Draws the map, the list, or both, depending on the chosen view and the room.
fn draw_map_and_list(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    draw_list: impl FnOnce(&mut Canvas, Rect) -> Overflow,
) -> (Legend, Overflow) {
    let wants_map = scene.ui.nodes_view() == NodesView::Map && map::fits(padded(area));
    if wants_map && area.width >= MIN_WIDTH_FOR_BOTH {
        let min_list_width =
            to_u16(names::demo_name_width(scene).max(TAIL) + LIST_OVERHEAD + holding_widths(scene).start());
        let list_width = (area.width / 4).max(min_list_width).min(MAX_LIST_WIDTH);
        let (map_area, list_area) = split_left(area, area.width - list_width);
        (map::draw_network(canvas, padded(map_area), scene), draw_list(canvas, list_area))
    } else if wants_map && frame::filter(scene, Pane::Nodes).is_none() {
        (map::draw_network(canvas, padded(area), scene), Overflow::default())
    } else {
        (Legend::default(), draw_list(canvas, area))
    }
}

/// Returns the minimum and maximum width of the column that says what each demo node holds. For provider records, the
/// column has a short wording (`■ points`) and a long wording (`■ points to a provider`).
fn holding_widths(scene: &Scene) -> RangeInclusive<usize> {
    match scene.ui.sort_target(scene.state) {
        Some(target) if target.kind == RecordKind::Provider && scene.knows_all_nodes() => {
            text::width("★ provides")..=text::width("■ points to a provider")
        }
        _ => text::width("■ holds")..=text::width("■ holds"),
    }
}

fn title(scene: &Scene, node_list: &NodeList) -> Vec<Part> {
    let Scene { demo, theme, .. } = *scene;
    let target = node_list.target.as_ref();
    let mut title = vec![part(0, "Network", theme.strong), center_part(scene, 2, target)];

    if !scene.hides.peer_counts {
        if node_list.len() < demo.nodes.len() {
            title.push(part(1, format!("{} of {} match", node_list.len(), demo.nodes.len()), theme.quiet));
        }
        let lives = [
            (LifecycleState::Running, 3, theme.quiet),
            (LifecycleState::Silent, 5, theme.bad),
            (LifecycleState::Stopped, 4, theme.bad),
            (LifecycleState::Waiting, 6, theme.active),
        ];
        for (life, expendability, style) in lives {
            if demo.count(life) > 0 {
                title.push(part(expendability, format!("{} {}", demo.count(life), life.text()), style));
            }
        }
    }
    let guests = demo.guests.present().count();
    if guests > 0 {
        title.push(part(2, pluralize(guests, "guest"), theme.active));
    }

    if let Some(target) = target.filter(|target| target.peer.is_none())
        && !scene.hides.holders
    {
        push_holder_parts(&mut title, scene, node_list, target);
    }
    title
}

/// Appends how many nodes hold the target's record, and how many copies are outdated, cut off or expired.
fn push_holder_parts(title: &mut Vec<Part>, scene: &Scene, node_list: &NodeList, target: &SortTarget) {
    let Scene { demo, theme, .. } = *scene;
    let expired = scene.holders(Subject::new(target.kind, &target.key)).describe_expired(scene.now);
    if are_holders_known(scene, target) {
        // A text such as "2 of 5 copies expired" implies how many are left, so the count of holders can then be
        // dropped sooner from a title that is too long.
        let expendability = if expired.is_some() { 3 } else { 1 };
        let providers = scene.providers(target.kind, &target.key);
        let holders = counted_holders(scene, node_list, &providers);
        let summary = if providers.all().next().is_some() {
            format_pointers(scene, holders.len(), &providers)
        } else {
            format_holders(scene, node_list, target)
        };
        title.push(part(expendability, summary, theme.mark));

        let outdated = demo.dissenting_holders(target.kind, &target.key, None).len();
        if outdated > 0 {
            title.push(part(expendability, format!("{outdated} outdated"), theme.bad));
        }

        let is_cut_off =
            |index: &&NodeIndex| demo.are_partitioned(&demo.nodes[**index].peer, &scene.state.session.peer);
        let cut_off = holders.iter().filter(is_cut_off).count();
        if cut_off > 0 {
            title.push(part(expendability + 1, format!("{cut_off} of them cut off"), theme.active));
        }
    }
    if let Some(expired) = expired {
        title.push(part(1, expired, theme.active));
    }
}

/// Returns the part of the title that says what distances are measured from.
fn center_part(scene: &Scene, expendability: u8, target: Option<&SortTarget>) -> Part {
    match target {
        Some(SortTarget { peer: Some(peer), .. }) => {
            part(expendability, format!("around {}", names::short(scene, peer)), scene.theme.mark)
        }
        Some(target) => part(
            expendability,
            format!("around {}", names::quoted_key(scene, &target.key, MAX_KEY_WIDTH)),
            scene.theme.mark,
        ),
        None => part(
            expendability,
            format!("around {}", names::short(scene, &scene.state.session.peer)),
            scene.theme.accent,
        ),
    }
}

/// Returns a node's rank if it is among the closest.
fn rank<T: PartialEq>(closest: &[T], node: &T) -> Option<String> {
    closest.iter().position(|other| other == node).map(|index| (index + 1).to_string())
}

/// Returns whether the holders of a key are known. They always are in a live session, but a recording reports them only
/// when a query ends.
fn are_holders_known(scene: &Scene, target: &SortTarget) -> bool {
    are_stats_known(scene) || scene.demo.has_reported_holders(target.kind, &target.key)
}

/// Returns whether the statistics of the demo nodes, such as their connection and record counts, are known. Recordings
/// do not include them.
fn are_stats_known(scene: &Scene) -> bool {
    scene.ui.is_live()
}

fn is_held_locally(scene: &Scene, node_list: &NodeList) -> bool {
    scene.demo.index_of(&scene.state.session.peer).is_some_and(|index| node_list.is_holder(index))
}

/// Returns the holders that the title counts. A provider's own record counts only if it is among the k closest nodes.
fn counted_holders(scene: &Scene, node_list: &NodeList, providers: &Providers) -> Vec<NodeIndex> {
    let Scene { state, demo, .. } = *scene;
    let sender = Some(&state.session.peer).filter(|peer| providers.is_active(peer));
    let closest = demo.closest(&node_list.origin, state.session.k, sender);
    let is_pointer = |index: &&NodeIndex| closest.contains(index) || !providers.is_active(&demo.nodes[**index].peer);
    node_list.holders.iter().filter(is_pointer).copied().collect()
}

/// Says how many nodes hold a provider record for the key, as in "4 nodes point to n0".
fn format_pointers(scene: &Scene, count: usize, providers: &Providers) -> String {
    let pointee = names::pointee(scene, providers.only());
    format!("{} {} to {pointee}", pluralize(count, "node"), inflect(count, "points", "point"))
}

fn format_holders(scene: &Scene, node_list: &NodeList, target: &SortTarget) -> String {
    let subject = match target.kind {
        RecordKind::Value => "held",
        RecordKind::Provider => "provider record held",
    };
    match (node_list.holders.len(), is_held_locally(scene, node_list)) {
        (0, _) => format!("{subject} by no node"),
        (1, true) => format!("{subject} only by you"),
        (count, true) => format!("{subject} by you and {}", pluralize(count - 1, "other")),
        (count, false) => format!("{subject} by {}", pluralize(count, "node")),
    }
}

fn draw_table(canvas: &mut Canvas, area: Rect, scene: &Scene, node_list: &NodeList, rows: Vec<(Row, NodeIndex)>) {
    let Scene { state, demo, theme, .. } = *scene;
    let NodeList { sort, target, origin, .. } = node_list;
    // Without a key, distances are measured from this node. Exclude it then, because it would always rank first.
    let closest = demo.closest(origin, state.session.k, target.is_none().then_some(&state.session.peer));

    let name_width = names::demo_name_width(scene).max(5);
    let shows_holders = target.as_ref().is_some_and(|target| are_holders_known(scene, target)) && !scene.hides.holders;
    let shows_stats = are_stats_known(scene) && !scene.hides.details;

    let node = |index: &NodeIndex| &demo.nodes[*index];
    let is_this_node = |index: &NodeIndex| node(index).peer == state.session.peer;
    let row_style = |index: &NodeIndex| match node(index).state {
        _ if is_this_node(index) => theme.strong_accent,
        LifecycleState::Running => Style::new(),
        LifecycleState::Silent | LifecycleState::Stopped | LifecycleState::Waiting => theme.quiet,
    };
    let if_running = |index: &NodeIndex, count: usize| {
        if node(index).state == LifecycleState::Running { count.to_string() } else { "–".to_owned() }
    };

    let outdated = target.as_ref().map_or_default(|target| demo.dissenting_holders(target.kind, &target.key, None));
    let provided = target.as_ref().filter(|target| target.kind == RecordKind::Provider);
    let providers = provided.map_or_default(|target| scene.providers(target.kind, &target.key));
    let pointer = format!("■ points to {}", names::pointee(scene, providers.only()));
    let (holding_width, max_holding_width) = holding_widths(scene).into_inner();
    let holding = |index: &NodeIndex, width: usize| {
        let is_wide = text::width(&pointer) <= width;
        if outdated.contains(index) {
            Line::styled("≠ other", theme.bad)
        } else if providers.is_active(&node(index).peer) {
            Line::styled(if is_wide { "★ provides it" } else { "★ provides" }, theme.strong)
        } else if provided.is_some() && node_list.is_holder(*index) {
            Line::styled(if is_wide { pointer.clone() } else { "■ points".to_owned() }, theme.mark)
        } else if node_list.is_holder(*index) {
            Line::styled("■ holds", theme.mark)
        } else if closest.contains(index) && !node_list.holders.is_empty() {
            Line::styled("□ lacks", theme.active)
        } else {
            Line::default()
        }
    };

    Columns::<NodeIndex>::styled(row_style)
        .with(Column::text("node").sorts(*sort, NodeColumn::Node).width(name_width), |index, _| {
            demo.shown_node_name(*index)
        })
        .with(
            Column::text("marks").expendability(2).title("").width(3),
            |index, _| if is_this_node(index) { "you" } else { "" },
        )
        .with(Column::text("ID").expendability(7).width(TAIL), |index, _| {
            Line::styled(short_id(&node(index).peer), theme.quiet)
        })
        .with(Column::text("state").expendability(1).sorts(*sort, NodeColumn::Status).width(9), |index, _| {
            status(scene, node(index))
        })
        .with(Column::number("side").expendability(4).only_if(demo.conditions.partition_count > 0), |index, _| {
            Line::styled((node(index).partition + 1).to_string(), theme.active)
        })
        .with(Column::number("shared").expendability(5).sorts(*sort, NodeColumn::Distance).width(7), |index, _| {
            node(index).position.common_prefix(origin).to_string()
        })
        .with(Column::number("rank").expendability(6), |index, _| rank(&closest, index))
        .with(
            Column::text("key")
                .expendability(3)
                .sorts(*sort, NodeColumn::Holder)
                .width(holding_width)
                .up_to(max_holding_width)
                .only_if(shows_holders),
            holding,
        )
        .with(
            Column::number("table").expendability(8).sorts(*sort, NodeColumn::TableSize).width(6).only_if(shows_stats),
            |index, _| if_running(index, node(index).table_size),
        )
        .with(
            Column::number("conns")
                .expendability(10)
                .sorts(*sort, NodeColumn::Connections)
                .width(6)
                .only_if(shows_stats),
            |index, _| if_running(index, node(index).connection_count),
        )
        .with(
            Column::number("keys").expendability(9).sorts(*sort, NodeColumn::Keys).width(5).only_if(shows_stats),
            |index, _| if_running(index, node(index).record_count),
        )
        .with(
            Column::number("served")
                .expendability(11)
                .sorts(*sort, NodeColumn::RequestsServed)
                .width(7)
                .only_if(shows_stats),
            |index, _| node(index).requests_served.to_string(),
        )
        .draw(canvas, area, scene, Pane::Nodes, rows);
}

/// Returns a node's state as a glyph and a word.
fn status(scene: &Scene, node: &DemoNode) -> Line<'static> {
    let theme = scene.theme;
    let (glyph, style) = match node.state {
        LifecycleState::Running if node.role == NodeRole::Sybil => ("▲", theme.bad),
        LifecycleState::Running if node.role == NodeRole::Liar => ("△", theme.bad),
        LifecycleState::Running if node.role == NodeRole::Unreachable => ("×", theme.bad),
        _ if node.role_label().is_some() => ("○", theme.quiet),
        LifecycleState::Running => ("•", theme.quiet),
        LifecycleState::Silent => ("∅", theme.bad),
        LifecycleState::Stopped => ("×", theme.bad),
        LifecycleState::Waiting => ("…", theme.active),
    };
    let word = node.role_label().unwrap_or(node.state.text());
    Span::styled(format!("{glyph} {word}"), style).into()
}
