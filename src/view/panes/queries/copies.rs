//! A lesson figure that lists the demo nodes that hold a value or should hold it, and shows when each copy expires.
//!
//! ```text
//! node  rank  copy       expires in
//! n14     #1  ■ has it   0:09 ━━━━━━━━━━━━────
//! n31     #2  □ no copy
//! n0          ■ has it   never                  publisher
//! ```

use std::time::Duration;

use ratatui::text::{Line, Span};

use crate::view::{
    Scene,
    widgets::{
        columns::{Column, Columns},
        detail::Detail,
        frame::Legend,
        names,
        page_writer::{Answer, PageWriter},
        text,
    },
};
use kadscope_engine::{
    dht::{Key, Kind},
    event::{NodeIndex, RecordKind},
    format::{count_to_f64, inflect, pluralize},
    state::{
        Query,
        demo::{DemoNode, DistanceOrder, NodeRole},
        records::holders::{Holding, Subject},
    },
};

/// The width of a remaining time such as `59:55`, and of the blank after it.
const TIME_WIDTH: usize = 6;
const MAX_GAUGE_WIDTH: usize = 30;
const MAX_KEY_WIDTH: usize = 24;

struct NodeRow {
    index: NodeIndex,
    /// The node's place among the k closest running nodes, counted from 1.
    rank: Option<usize>,
    holding: Holding,
}

pub(super) fn detail(scene: &Scene, key: &Key, width: u16) -> Detail {
    let rows = rows(scene, key);
    let columns = columns(scene, key);

    let mut page = PageWriter::compact(scene, width);
    page.answer(&answer(scene, key, &rows));
    page.blank_line();
    page.line(columns.titles(width, scene.theme.quiet));
    page.lines.extend(rows.iter().map(|row| columns.line(width, row)));

    let legend = Legend::default().with("#1", scene.theme.strong, "closest to the key, publisher aside");
    Detail { title: Vec::new(), lines: page.lines, legend }
}

/// Returns the running sybils and liars that are closer to the key than the last of the k closest honest nodes.
fn closer_attackers<'a>(
    scene: &Scene<'a>,
    key: &Key,
    last: Option<NodeIndex>,
) -> impl Iterator<Item = NodeIndex> + use<'a> {
    let demo = scene.demo;
    let nodes = demo.by_distance(key.position(), DistanceOrder::ClosestFirst, None);
    nodes
        .take_while(move |index| Some(*index) != last)
        .filter(move |index| attacker_label(&demo.nodes[*index]).is_some())
}

fn attacker_label(node: &DemoNode) -> Option<&'static str> {
    if matches!(node.role, NodeRole::Sybil | NodeRole::Liar) { node.role_label() } else { None }
}

/// Returns the k closest honest nodes, up to k closer attackers, all other holders, and the stopped recipients of the
/// last `put`, closest first.
fn rows(scene: &Scene, key: &Key) -> Vec<NodeRow> {
    let Scene { state, demo, .. } = *scene;
    let target = key.position();
    // A publisher sends the value to the k closest nodes other than itself.
    let publisher = demo.publishers(key).first().map(|index| demo.nodes[*index].peer);
    let closest = demo.closest(&target, state.session.k, publisher.as_ref());
    let known = scene.holders(Subject::new(RecordKind::Value, key));
    let holding = |index: NodeIndex| match demo.nodes[index].peer {
        peer if peer == state.session.peer => known.own.unwrap_or(Holding::Nothing),
        peer => known.get(&peer),
    };
    let nodes = known.peers.keys().chain([&state.session.peer]).filter_map(|peer| demo.index_of(peer));
    let holders = nodes.filter(|index| matches!(holding(*index), Holding::Copy | Holding::OtherValue));

    let puts = state.queries.iter().filter(|query| query.kind == Kind::Put && query.key == *key);
    let recipients = puts.max_by_key(|query| query.id).into_iter().flat_map(Query::stored_on);
    let stopped = recipients.filter(|peer| scene.is_stopped(peer)).filter_map(|peer| demo.index_of(&peer));

    let attackers = closer_attackers(scene, key, closest.last().copied()).take(state.session.k);
    let mut indices: Vec<NodeIndex> = closest.iter().copied().chain(holders).chain(stopped).chain(attackers).collect();
    indices.sort_by_cached_key(|index| demo.nodes[*index].position.distance(&target));
    indices.dedup();
    let to_row = |index| NodeRow {
        index,
        rank: closest.iter().position(|close| *close == index).map(|position| position + 1),
        holding: holding(index),
    };
    indices.into_iter().map(to_row).collect()
}

fn answer(scene: &Scene, key: &Key, rows: &[NodeRow]) -> Answer {
    let label = names::quoted_key(scene, key, MAX_KEY_WIDTH);
    let holder_count = rows.iter().filter(|row| row.holding == Holding::Copy).count();
    if holder_count == 0 {
        return Answer::new(format!("No node holds {label}."), "");
    }

    let ranked = || rows.iter().filter(|row| row.rank.is_some());
    let attackers = closer_attackers(scene, key, ranked().next_back().map(|row| row.index)).count();
    let closest = format!("{} closest{}", ranked().count(), if attackers > 0 { " honest" } else { "" });
    let mut explanation = match ranked().filter(|row| row.holding != Holding::Copy).count() {
        0 => format!("Each of the {closest} nodes has a copy."),
        missing => format!("Of the {closest} nodes, {missing} {} no copy.", inflect(missing, "has", "have")),
    };
    if attackers > 0 {
        let verb = inflect(attackers, "is", "are");
        explanation = format!("{} {verb} closer. {explanation}", pluralize(attackers, "attacker"));
    }
    let verb = inflect(holder_count, "holds", "hold");
    Answer::new(format!("{} {verb} {label}.", pluralize(holder_count, "node")), explanation)
}

fn columns<'a>(scene: &'a Scene<'a>, key: &'a Key) -> Columns<'a, NodeRow> {
    let Scene { demo, theme, .. } = *scene;
    let is_publisher = move |row: &NodeRow| demo.publishers(key).contains(&row.index);

    Columns::<NodeRow>::new()
        .with(Column::text("node").width(names::demo_name_width(scene) + 1), |row, _| {
            scene.demo.shown_node_name(row.index)
        })
        .with(Column::text("rank").expendability(3).width(5), |row, _| row.rank.map(|rank| format!("#{rank}")))
        .with(Column::text("copy").expendability(1).width(10), move |row, _| {
            if row.holding == Holding::Copy {
                Line::styled("■ has it", theme.mark)
            } else if row.holding == Holding::OtherValue {
                Line::styled("≠ outdated", theme.bad)
            } else if scene.is_stopped(&demo.nodes[row.index].peer) {
                Line::styled("× stopped", theme.bad)
            } else {
                Line::styled("□ no copy", theme.quiet)
            }
        })
        .with(
            Column::text("expires in").expendability(2).width(TIME_WIDTH + 6).up_to(TIME_WIDTH + MAX_GAUGE_WIDTH),
            move |row, width| match demo.value_expiry(row.index, key) {
                _ if attacker_label(&demo.nodes[row.index]).is_some() => Line::default(),
                Some(expires_at) => countdown(scene, expires_at.since(scene.now), width),
                None if is_publisher(row) => Line::raw("never"),
                None => Line::default(),
            },
        )
        .with(Column::text("role").expendability(4).title("").width(9), move |row, _| {
            if is_publisher(row) {
                "publisher"
            } else if let Some(label) = attacker_label(&demo.nodes[row.index]) {
                label
            } else if demo.started_after_record(row.index, RecordKind::Value, key) {
                "newcomer"
            } else {
                ""
            }
        })
}

/// Returns the time until a copy expires, followed by a gauge that shows this time as a fraction of the record TTL.
fn countdown(scene: &Scene, remaining: Duration, width: usize) -> Line<'static> {
    let gauge_width = width.saturating_sub(TIME_WIDTH);
    let fraction = remaining.as_secs_f64() / scene.state.session.record_ttl.as_secs_f64().max(1.0);
    let filled = text::bar_columns((fraction * count_to_f64(gauge_width)).ceil()).min(gauge_width);
    Line::from(vec![
        Span::raw(format!("{:TIME_WIDTH$}", text::format_remaining(remaining))),
        Span::styled("━".repeat(filled), scene.theme.active),
        Span::styled("─".repeat(gauge_width - filled), scene.theme.frame),
    ])
}
