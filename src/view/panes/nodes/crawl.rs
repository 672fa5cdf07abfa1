//! The Network pane outside a demo network. It shows the last crawl and its progress or, if there has been no crawl,
//! the peers that this node knows.

use ratatui::{layout::Rect, style::Style, text::Line, widgets::LineGauge};

use super::{center_part, draw_map_and_list, rank};
use crate::{
    ui::{
        Pane,
        lists::crawl_list::{CrawlColumn, CrawlList},
    },
    view::{
        Scene,
        diagrams::map,
        widgets::{
            canvas::{Canvas, padded, split_top},
            columns::{Column, Columns},
            frame::{self, Searched},
            line::{Part, part},
            list::Overflow,
            names::{self, Label},
            prose::Prose,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{TAIL, Timestamp},
    format::{count_to_f64, format_short_duration},
    state::crawl::{Crawl, CrawledPeer, Reachability, census::NO_CRAWL_MESSAGE, format_crawl_title},
};

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, crawl: Option<&Crawl>) {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let Some(crawl) = crawl else {
        draw_known_peers(canvas, area, scene);
        return;
    };
    let crawl_list = CrawlList::new(crawl, ui, state, demo);
    let inside = frame::draw(canvas, area, scene, Pane::Nodes, title(scene, crawl, &crawl_list));

    let gauge_height = u16::from(crawl.finished.is_none());
    let (gauge_area, rest) = split_top(inside, gauge_height);
    draw_progress(canvas, padded(gauge_area), scene, crawl);
    let (mut legend, overflow) =
        draw_map_and_list(canvas, rest, scene, |canvas, area| draw_list(canvas, area, scene, crawl, &crawl_list));
    legend.push("census", theme.accent, "shows totals");
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

/// Draws the map of the peers that this node already knows, or else says how to crawl.
fn draw_known_peers(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, ui, theme, .. } = *scene;
    let title = vec![
        part(0, "Network", theme.strong),
        center_part(scene, 1, ui.sort_target(state).as_ref()),
        part(2, "no crawl yet", theme.quiet),
    ];
    let inside = frame::draw(canvas, area, scene, Pane::Nodes, title);

    let has_nodes = !state.peers.is_empty() || ui.sort_target(state).is_some();
    if !has_nodes || !map::fits(padded(inside)) {
        let message = if has_nodes { "The tree needs a larger window." } else { no_crawl_message(scene) };
        Prose::new(message).draw(canvas, inside, scene, Style::new());
        return;
    }
    let mut legend = map::draw_network(canvas, padded(inside), scene);
    if scene.suggests_commands() && !state.peers.is_empty() {
        legend.push_either("crawl", theme.accent, ["finds the rest of the network", "finds more"]);
    }
    frame::draw_legend(canvas, area, scene, &legend, Overflow::default());
}

fn draw_list(canvas: &mut Canvas, area: Rect, scene: &Scene, crawl: &Crawl, crawl_list: &CrawlList) -> Overflow {
    let Scene { state, demo, ui, .. } = *scene;
    if crawl_list.is_empty() && ui.filter().is_empty() {
        frame::draw_message(canvas, area, scene.theme.quiet, "No responses yet.");
        return Overflow::default();
    }
    if crawl_list.is_empty() {
        frame::draw_no_match(canvas, area, scene, "node", Searched::All);
        return Overflow::default();
    }
    let closest = crawl.closest(&crawl_list.origin, state.session.k);
    let window = frame::visible_rows(scene, Pane::Nodes, area, crawl_list.rows(ui.anchor_for(Pane::Nodes)));
    let overflow = Overflow { hidden: Some(crawl_list.len() - window.rows.len()), ..window.overflow };

    let sort = ui.crawl_sort();
    let name_width = TAIL + if demo.exists() { 9 } else { 0 };
    let table_size = |crawled: &CrawledPeer| crawled.table.as_ref().map(|table| table.len());

    let row_style =
        |crawled: &&CrawledPeer| if crawled.reachability.is_reached() { Style::new() } else { scene.theme.quiet };

    Columns::<&CrawledPeer>::styled(row_style)
        .with(
            Column::text("peer").width(name_width).up_to(name_width + names::claims_width(scene)),
            |crawled, width| Label::full_unmarked(scene, &crawled.peer).fit(width),
        )
        .with(
            Column::text("reached").expendability(1).sorts(sort, CrawlColumn::Reachability).width(13),
            |crawled, _| reach_label(scene, crawl, crawled),
        )
        .with(Column::number("shared").expendability(3).sorts(sort, CrawlColumn::Distance).width(7), |crawled, _| {
            crawled.position.common_prefix(&crawl_list.origin).to_string()
        })
        .with(Column::number("rank").expendability(6), |crawled, _| rank(&closest, &crawled.peer))
        .with(
            Column::number("table")
                .expendability(4)
                .sorts(sort, CrawlColumn::TableSize)
                .width(7)
                .only_if(crawl.plan.read_tables),
            |crawled, _| table_size(crawled).map_or_else(|| "–".to_owned(), |size| size.to_string()),
        )
        .with(
            Column::number("known by")
                .expendability(5)
                .sorts(sort, CrawlColumn::InDegree)
                .only_if(crawl.plan.read_tables),
            |crawled, _| crawled.in_degree.to_string(),
        )
        .with(Column::text("agent").expendability(2).sorts(sort, CrawlColumn::Agent).width(10).fill(), |crawled, _| {
            agent(scene, crawl, crawled)
        })
        .draw(canvas, area, scene, Pane::Nodes, window.rows);
    overflow
}

fn draw_progress(canvas: &mut Canvas, area: Rect, scene: &Scene, crawl: &Crawl) {
    if area.height == 0 {
        return;
    }
    let label = text::truncate(&format_crawl_progress(crawl, scene.now), area.width.into()).into_owned();
    let ratio = count_to_f64(crawl.counts.completed()) / count_to_f64(crawl.counts.discovered.max(1));
    let gauge = LineGauge::default()
        .ratio(ratio.clamp(0.0, 1.0))
        .label(label)
        .filled_symbol("━")
        .unfilled_symbol("─")
        .filled_style(scene.theme.accent)
        .unfilled_style(scene.theme.frame);
    canvas.render_widget(gauge, area);
}

fn title(scene: &Scene, crawl: &Crawl, crawl_list: &CrawlList) -> Vec<Part> {
    let Scene { state, theme, ui, .. } = *scene;
    let ended = crawl.finished.as_ref().map(|(at, _)| scene.format_time(*at));
    let listed = (crawl_list.len() < crawl.peers.len()).then_some(crawl_list.len());
    let started = scene.format_time(crawl.started_at);
    let mut title = vec![
        part(0, format_crawl_title(&started, ended.as_deref(), listed, crawl.discovered_count()), theme.strong),
        part(3, format!("{} reached", crawl.counts.reachable), theme.good),
    ];
    if crawl.local_peer != state.session.peer {
        title.insert(1, part(1, format!("by {}", names::short(scene, &crawl.local_peer)), theme.strong));
    }
    if crawl.counts.unreachable > 0 {
        title.push(part(4, format!("{} unreachable", crawl.counts.unreachable), theme.bad));
    }
    if crawl.finished.is_some() && crawl.pending_count() > 0 {
        title.push(part(4, format!("{} skipped", crawl.pending_count()), theme.active));
    }
    title.push(center_part(scene, 5, ui.sort_target(state).as_ref()));
    title
}

/// Returns why a peer was not reached, or else its agent.
fn agent(scene: &Scene, crawl: &Crawl, crawled: &CrawledPeer) -> Line<'static> {
    let style = if crawled.reachability.is_reached() { Style::new() } else { scene.theme.quiet };
    match (&crawled.failure, crawled.agent) {
        (Some(failure), _) => Line::styled(failure.to_string(), scene.theme.bad),
        (None, Some(agent)) => Line::styled(text::escape(crawl.agents.get(agent)).into_owned(), style),
        (None, None) => Line::default(),
    }
}

/// Returns whether a peer was reached, as a glyph and a word.
pub(crate) fn reach_label(scene: &Scene, crawl: &Crawl, crawled: &CrawledPeer) -> Line<'static> {
    let theme = scene.theme;
    let label = crawled.reachability.label();
    let (glyph, word, style) = match crawled.reachability {
        _ if crawled.peer == scene.state.session.peer => ("@", "this node", theme.strong_accent),
        _ if crawled.peer == crawl.local_peer => ("@", "crawler", theme.strong),
        Reachability::Responded => ("●", label, theme.good),
        Reachability::Unresponsive => ("∅", label, theme.active),
        Reachability::Unreachable => ("×", label, theme.bad),
        Reachability::Pending => ("…", label, theme.quiet),
    };
    Line::styled(format!("{glyph} {word}"), style)
}

pub(crate) fn format_crawl_progress(crawl: &Crawl, now: Timestamp) -> String {
    let counts = crawl.counts;
    let time_left = crawl
        .time_left(now)
        .map_or_else(String::new, |time_left| format!(" · about {} left", format_short_duration(time_left)));
    format!(
        "{} of {} done · {} in progress · {} waiting · {} failed{time_left} ",
        counts.completed(),
        counts.discovered,
        counts.in_flight.min(counts.discovered.saturating_sub(counts.completed())),
        counts.waiting(),
        counts.unreachable
    )
}

/// Returns the text to show if there is no crawl.
pub(crate) fn no_crawl_message(scene: &Scene) -> &'static str {
    if scene.state.session.program.is_some() {
        return "This program cannot crawl. Start a separate kadscope node and run `crawl` there.";
    }
    if scene.ui.is_replay() { "No crawl up to this point in the recording." } else { NO_CRAWL_MESSAGE }
}
