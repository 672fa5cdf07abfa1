//! The last crawl, in place of the demo network: its progress, and one row per peer.

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::Line,
    widgets::LineGauge,
};

use super::{Canvas, Columns, Pane, Part, Scene, names, near, pane, part, rank, text};
use crate::{
    ui::crawl_list::{CrawlColumn, CrawlList},
    view::{census::no_crawl, columns::title},
};
use kadscope_engine::{
    dht::{TAIL, Timestamp, approximately, duration},
    state::crawl::{Crawl, CrawledPeer, PeerReach, crawl_title},
};

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, crawl: Option<&Crawl>) {
    let Scene { state, demo, ui, .. } = *scene;
    let Some(crawl) = crawl else {
        let title = vec![part(0, "Network", scene.theme.strong)];
        let inside = pane::draw(canvas, area, scene, Pane::Nodes, title);
        pane::say(canvas, inside, scene.theme.quiet, no_crawl(scene));
        return;
    };
    let crawl_list = CrawlList::new(crawl, ui, state, demo);
    let inside = pane::draw(canvas, area, scene, Pane::Nodes, title(scene, crawl, &crawl_list, area.width));
    let closest = crawl.closest(&crawl_list.to, state.session.k);
    let gauge = u16::from(crawl.finished.is_none());
    let [bar, list] = Layout::vertical([Constraint::Length(gauge), Constraint::Fill(1)]).areas(inside);
    progress(canvas, bar, scene, crawl);
    if crawl_list.is_empty() && ui.filter.is_empty() {
        pane::say(canvas, list, scene.theme.quiet, "No responses yet.");
        return;
    }
    if crawl_list.is_empty() {
        return pane::say_unmatched(canvas, list, scene, "node", false);
    }
    let window = pane::visible(scene, Pane::Nodes, list, crawl_list.rows(ui.place_in(Pane::Nodes)));

    let sort = ui.nodes.crawl_sort;
    let name = TAIL + if demo.exists() { 9 } else { 0 };
    let tables = |width| if crawl.plan.has_tables { [width, width] } else { [0, 0] };
    let entries = |found: &CrawledPeer| {
        let is_us = found.peer == state.session.peer;
        found.table.as_ref().map(|table| table.len()).or(is_us.then(|| state.buckets.entries()))
    };
    Columns::<&CrawledPeer>::styled(|found| if found.reach.is_reached() { Style::new() } else { scene.theme.quiet })
        .text("peer", [name, name], 0, |found, _| names::called(scene, &found.peer))
        .text(title!(sort, CrawlColumn::Reach, "reached"), [13, 13], 1, |found, _| reach(scene, crawl, found))
        .number(title!(sort, CrawlColumn::Near, "bits"), [5, 5], 3, |found, _| {
            found.position.common_prefix(&crawl_list.to).to_string()
        })
        .number("closest", [7, 7], 6, |found, _| rank(scene, &closest, &found.peer))
        .number(title!(sort, CrawlColumn::Table, "table"), tables(7), 4, |found, _| {
            entries(found).map_or_else(|| "–".to_owned(), |entries| entries.to_string())
        })
        .number(title!(sort, CrawlColumn::NamedBy, "known by"), tables(8), 5, |found, _| found.named_by.to_string())
        .text(title!(sort, CrawlColumn::Agent, "agent"), [10, usize::MAX], 2, |found, _| agent(scene, crawl, found))
        .draw(canvas, list, scene, Pane::Nodes, window.rows);
    pane::foot(canvas, area, scene, Line::styled(" `census` shows totals ", scene.theme.quiet), window.more);
}

fn progress(canvas: &mut Canvas, area: Rect, scene: &Scene, crawl: &Crawl) {
    if area.height == 0 {
        return;
    }
    let words = text::cut(&crawl_progress(crawl, scene.now), area.width.into()).into_owned();
    let gauge = LineGauge::default()
        .ratio((approximately(crawl.counts.done()) / approximately(crawl.counts.known.max(1))).clamp(0.0, 1.0))
        .label(words)
        .filled_symbol("━")
        .unfilled_symbol("─")
        .filled_style(scene.theme.good)
        .unfilled_style(scene.theme.quiet);
    canvas.render_widget(gauge, area);
}

fn title(scene: &Scene, crawl: &Crawl, crawl_list: &CrawlList, width: u16) -> Vec<Part> {
    let Scene { state, theme, ui, .. } = *scene;
    let ended = crawl.finished.as_ref().map(|(at, _)| text::clock(*at));
    let listed = (crawl_list.len() < crawl.peers.len()).then_some(crawl_list.len());
    let began = text::clock(crawl.started);
    let mut title = vec![
        part(0, crawl_title(&began, ended.as_deref(), listed, crawl.known()), theme.strong),
        part(3, format!("{} reached", crawl.counts.reachable), theme.good),
    ];
    if crawl.counts.unreachable > 0 {
        title.push(part(4, format!("{} not reached", crawl.counts.unreachable), theme.bad));
    }
    if crawl.finished.is_some() && crawl.waiting() > 0 {
        title.push(part(4, format!("{} not asked", crawl.waiting()), theme.mark));
    }
    title.push(near(scene, 5, ui.aim(state).as_ref(), width));
    title
}

/// Returns why a peer was not reached, or else its agent.
fn agent(scene: &Scene, crawl: &Crawl, found: &CrawledPeer) -> Line<'static> {
    let style = if found.reach.is_reached() { Style::new() } else { scene.theme.quiet };
    match (&found.failure, found.agent) {
        (Some(failure), _) => Line::styled(failure.to_string(), scene.theme.bad),
        (None, Some(agent)) => Line::styled(text::clean(crawl.agents.get(agent)).into_owned(), style),
        (None, None) => Line::default(),
    }
}

/// Returns whether a peer was reached, as a glyph and a word.
pub(in crate::view) fn reach(scene: &Scene, crawl: &Crawl, found: &CrawledPeer) -> Line<'static> {
    let theme = scene.theme;
    let (glyph, word, style) = match found.reach {
        _ if found.peer == scene.state.session.peer => ("@", "this node", theme.strong),
        _ if found.peer == crawl.me => ("@", "crawler", theme.strong),
        PeerReach::Answered => ("●", "answered", theme.good),
        PeerReach::Reached => ("◌", "no answer", theme.mark),
        PeerReach::Unreached => ("×", "not reached", theme.bad),
        PeerReach::Waiting => ("…", "not asked", theme.quiet),
    };
    Line::styled(format!("{glyph} {word}"), style)
}

pub(in crate::view) fn crawl_progress(crawl: &Crawl, now: Timestamp) -> String {
    let counts = crawl.counts;
    let left = crawl.time_left(now).map_or_else(String::new, |left| format!(" · about {} left", duration(left)));
    format!(
        "{} of {} asked · {} in progress · {} waiting · {} failed{left} ",
        counts.done(),
        counts.known,
        counts.under_way,
        counts.waiting(),
        counts.unreachable
    )
}
