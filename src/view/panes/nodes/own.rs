//! The Network pane of a viewer with several sources: their problems, a row for each, and their latest queries.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{Pane, lists::own_nodes::OwnColumn},
    view::{
        Scene,
        panes::queries::chart::question,
        widgets::{
            canvas::{Canvas, split_top, to_u16},
            columns::{Column, Columns},
            frame::{self, Legend},
            line::{self, part},
            list::Overflow,
            names, query_status, text,
        },
    },
};
use kadscope_engine::{
    dht::{Key, TAIL, short_id},
    event::RecordKind,
    format::{format_long_duration, pluralize},
    state::{
        own::{OwnNode, OwnNodes, OwnQuery},
        previews::preview,
        records::holders::{Holding, Subject},
    },
    time_of_day,
};

/// The queries keep this many rows, with their divider and their titles, however many nodes there are.
const MIN_QUERIES_HEIGHT: u16 = 5;
const MAX_NAME_WIDTH: usize = 20;
const MAX_KEY_WIDTH: usize = 20;
const MAX_VALUE_WIDTH: usize = 12;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { ui, theme, .. } = *scene;
    let own = &*scene.demo.own;
    let up_count = own.nodes.iter().filter(|node| node.is_up).count();
    let title = vec![
        part(0, "Your nodes", theme.strong),
        part(1, format!("{up_count} of {} up", own.nodes.len()), theme.quiet),
    ];
    let inside = frame::draw(canvas, area, scene, Pane::Nodes, title);
    let rest = canvas.write_above(inside, describe_problems(scene, inside));

    let reserved = if own.queries.is_empty() { 0 } else { MIN_QUERIES_HEIGHT.min(rest.height / 2) };
    let (top, bottom) = split_top(rest, to_u16(own.nodes.len() + 1).min(rest.height - reserved));
    let anchor = ui.anchor_for(Pane::Nodes);
    let nodes = frame::visible_rows(scene, Pane::Nodes, top, ui.own_node_rows(own, anchor));
    node_columns(scene, own).draw(canvas, top, scene, Pane::Nodes, nodes.rows);

    let mut overflow = nodes.overflow;
    if bottom.height > 1 {
        let title = if own.queries.is_empty() { "No queries on any of them yet" } else { "Latest queries" };
        frame::draw_divider(canvas, bottom, scene, vec![Span::styled(title, theme.strong)]);
        let list = split_top(bottom, 1).1;
        let queries = frame::visible_rows(scene, Pane::Nodes, list, ui.own_query_rows(own, anchor));
        overflow = Overflow { below: overflow.below || queries.overflow.below, ..overflow };
        if !queries.rows.is_empty() {
            query_columns(scene, own).draw(canvas, list, scene, Pane::Nodes, queries.rows);
        }
    }
    let legend = Legend::default().with("■", theme.mark, "has it").with("≠", theme.bad, "another value");
    let legend = legend.drawn_in(canvas, top).with(";", theme.strong_accent, "tree");
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

/// Returns the problems in at most a third of the area.
fn describe_problems(scene: &Scene, area: Rect) -> Vec<Line<'static>> {
    let style = scene.theme.bad.patch(scene.theme.strong);
    let problems = &scene.demo.own.problems;
    let limit = usize::from(area.height / 3).max(2);
    let mut lines: Vec<Line> = Vec::new();
    for (index, problem) in problems.iter().enumerate() {
        let sentence = Span::styled(text::escape(&problem.to_string()).into_owned(), style);
        let wrapped = line::wrap(&[sentence], area.width.saturating_sub(2).into(), 2);
        if !lines.is_empty() && lines.len() + wrapped.len() + usize::from(index + 1 < problems.len()) > limit {
            lines
                .push(Span::styled(format!("and {}", pluralize(problems.len() - index, "more problem")), style).into());
            break;
        }
        lines.extend(wrapped);
    }
    line::hanging_indent(" ", 1, Style::new(), lines)
}

fn name_width(own: &OwnNodes) -> usize {
    own.nodes
        .iter()
        .map(|node| text::width(&node.name))
        .max()
        .unwrap_or(0)
        .clamp("node▲".chars().count(), MAX_NAME_WIDTH)
}

fn node_columns<'a>(scene: &'a Scene<'a>, own: &'a OwnNodes) -> Columns<'a, usize> {
    let Scene { state, ui, theme, .. } = *scene;
    let sort = ui.own_sort();
    let node = |index: &usize| &own.nodes[*index];
    let style = move |index: &usize| match node(index).is_up {
        false => theme.quiet,
        true if *index == own.current => theme.strong_accent,
        true => Style::new(),
    };
    let columns = Columns::styled(style)
        .with(Column::text("node").sorts(sort, OwnColumn::Name).width(name_width(own)), move |index, _| {
            node(index).name.clone()
        })
        .with(Column::text("ID").expendability(4).width(TAIL), move |index, _| {
            node(index).state.as_ref().map(|_| Line::styled(short_id(&node(index).peer), theme.quiet))
        })
        .with(Column::number("up").sorts(sort, OwnColumn::Uptime).width(8), move |index, _| {
            describe_uptime(own, node(index))
        })
        .with(Column::number("table").sorts(sort, OwnColumn::Table).expendability(3).width(6), move |index, _| {
            node(index).live_state().map(|state| state.buckets.entry_count().to_string())
        })
        .with(Column::number("reaches").sorts(sort, OwnColumn::Reached).expendability(2).width(10), move |index, _| {
            let reach = own.reaches[*index];
            let style = if reach.is_cut_off() { theme.bad } else { Style::new() };
            node(index).live_state().map(|_| Line::styled(format!("{} of {}", reach.reached, reach.tried), style))
        });
    match ui.own_record(state, own) {
        Some((kind, key)) => with_copies(columns, scene, kind, key),
        None => columns,
    }
}

fn describe_uptime(own: &OwnNodes, node: &OwnNode) -> String {
    match node.history.runs.last().map(|run| own.age_of(run.started).as_secs()) {
        _ if node.fault.is_some() => "broken".to_owned(),
        _ if node.state.is_none() => "missing".to_owned(),
        Some(seconds @ ..60) if node.is_up => format!("{seconds} s"),
        Some(seconds) if node.is_up => format_long_duration(seconds),
        _ => "down".to_owned(),
    }
}

/// Adds what each node holds of a key, and until when.
fn with_copies<'a>(
    columns: Columns<'a, usize>,
    scene: &'a Scene<'a>,
    kind: RecordKind,
    key: Key,
) -> Columns<'a, usize> {
    let Scene { state, theme, .. } = *scene;
    let own = &*scene.demo.own;
    let title = format!("copy of {}", names::quoted_key(scene, &key, MAX_KEY_WIDTH));
    let holders = scene.holders(Subject::new(kind, &key));
    let expiry_key = key.clone();

    let copy = move |index: &usize, width: usize| {
        let node = &own.nodes[*index];
        let is_unreadable = node.live_state()?.program.is_store_unreadable;
        let records: Vec<_> = node.records(kind, &key).collect();
        let providers: Vec<_> = records.iter().filter_map(|record| record.identity.provider()).collect();
        let holding = if node.peer == state.session.peer { holders.own } else { Some(holders.get(&node.peer)) };
        let (glyph, style) =
            if holding == Some(Holding::OtherValue) { ("≠", theme.bad) } else { ("■", theme.mark) };
        let words = match records.first().map(|record| record.value.as_deref()) {
            None => return Some(Line::styled(if is_unreadable { "store not read" } else { "no copy" }, theme.quiet)),
            Some(_) if providers.contains(&node.peer) => return Some(Line::styled("★ provides it", theme.strong)),
            Some(_) if kind == RecordKind::Provider => format!("points to {}", names::in_sentence(scene, &providers)),
            Some(Some(value)) => format!("“{}”", preview(value)),
            Some(None) => "a large value".to_owned(),
        };
        Some(Line::styled(text::escape_truncated(&format!("{glyph} {words}"), width), style))
    };
    let expiry = move |index: &usize, _| {
        let node = &own.nodes[*index];
        let expiries = node.records(kind, &expiry_key).map(|record| record.expires_at);
        let last = expiries.max_by_key(|expiry| (expiry.is_none(), *expiry))?;
        Some(last.map_or_else(|| "never".to_owned(), |at| text::format_remaining(at.since(node.now))))
    };
    let copy_column = Column::text("copy").title(title).expendability(1).width(MAX_KEY_WIDTH).up_to(2 * MAX_KEY_WIDTH);
    columns.with(copy_column, copy).with(Column::text("expires").expendability(2).width(8), expiry)
}

fn query_columns<'a>(scene: &'a Scene<'a>, own: &'a OwnNodes) -> Columns<'a, &'a OwnQuery> {
    let theme = scene.theme;
    let on_node = move |listed: &OwnQuery| {
        let node = &own.nodes[listed.node];
        Scene { state: node.state.as_deref().unwrap_or(scene.state), now: node.now, ..*scene }
    };
    Columns::new()
        .with(Column::text("time").expendability(1).width(8), move |listed: &&OwnQuery, _| {
            Line::styled(time_of_day::format_time(listed.started), theme.quiet)
        })
        .with(Column::text("node").width(name_width(own)), move |listed, _| own.nodes[listed.node].name.clone())
        .with(Column::text("query").width(20).up_to(32), move |listed, width| {
            let scene = on_node(listed);
            let words = Span::raw(format!(" {}", question(&scene, &listed.query, MAX_VALUE_WIDTH)));
            line::truncate(Line::from(vec![query_status::glyph(&scene, &listed.query), words]), width)
        })
        .with(Column::text("result").width(20).fill(), move |listed, width| {
            line::truncate(
                Span::styled(query_status::summary(&on_node(listed), &listed.query), theme.quiet).into(),
                width,
            )
        })
}
