//! The census page: what the last crawl found about the network as a whole.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use crate::{
    report::census::{CensusReport, PeerChanges, explain_omitted_crawl},
    ui::{MAX_CENSUS_PEERS, Row},
    view::{
        Scene,
        panes::nodes::crawl::{format_crawl_progress, no_crawl_message, reach_label},
        widgets::{names, page_writer::PageWriter, text},
    },
};
use kadscope_engine::{
    dht::PeerId,
    format::{count_to_f64, format_omitted},
    state::crawl::census::Census,
};

/// The maximum number of lines in a histogram.
const MAX_HISTOGRAM_LINES: usize = 12;
const COUNT_WIDTH: usize = 7;
const BAR_WIDTH: usize = 24;
/// The maximum number of peers that a list on a peer's page shows by name.
const MAX_NAMED_PEERS: usize = 20;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene) {
    let Some(report) = CensusReport::new(scene.state, |at| scene.format_time(at)) else {
        let omitted = explain_omitted_crawl(scene.state, scene.now);
        page.paragraph(omitted.as_deref().unwrap_or_else(|| no_crawl_message(scene)));
        return;
    };

    write_summary(page, scene, &report);
    write_failures(page, scene, &report);
    if let Some(changes) = &report.changes {
        write_changes(page, scene, changes);
    }
    for (title, counts) in report.histograms() {
        write_histogram(page, title, counts, scene.theme.good);
    }
    write_density(page, scene, &report.census);
}

fn write_summary(page: &mut PageWriter, scene: &Scene, report: &CensusReport) {
    page.field("crawl", &report.title);
    match &report.crawl.finished {
        Some((_, summary)) => page.field("peers", &summary.to_string()),
        None => page.field("peers", &format_crawl_progress(report.crawl, scene.now)),
    }
    page.optional_field("", report.caveat);
    let not_read = format!("not read{}", scene.command_hint("; use `crawl --tables`"));
    page.field("tables", report.tables.as_ref().unwrap_or(&not_read));
}

/// Writes why peers were not reached, or did not answer.
fn write_failures(page: &mut PageWriter, scene: &Scene, report: &CensusReport) {
    write_histogram(page, "Failures", &report.failures, scene.theme.bad);
    if report.failures.is_empty() && report.crawl.is_complete() {
        page.heading("Failures");
        page.paragraph("All discovered peers responded.");
    }
}

/// Writes which peers are new or lost since the previous crawl.
fn write_changes(page: &mut PageWriter, scene: &Scene, changes: &PeerChanges) {
    let PeerChanges { since, new_peers, lost_peers } = *changes;
    page.heading(&format!("Since the crawl {}", scene.format_when(since)));
    if new_peers.is_empty() && lost_peers.is_empty() {
        page.paragraph("no new or lost peers");
    }
    for (label, style, peers) in [("new", scene.theme.good, new_peers), ("lost", scene.theme.bad, lost_peers)] {
        for peer in peers.iter().take(MAX_CENSUS_PEERS) {
            let line = vec![Span::styled(format!(" {label:<6}"), style), Span::raw(names::full(scene, peer))];
            page.row(Row::Peer(*peer), vec![Line::from(line)]);
        }
        if peers.len() > MAX_CENSUS_PEERS {
            page.paragraph(&format_omitted(peers.len() - MAX_CENSUS_PEERS));
        }
    }
}

/// Writes a section with one bar per count. The bars are scaled to the highest count.
fn write_histogram(page: &mut PageWriter, title: &str, entries: &[(String, usize)], bar_style: Style) {
    if !entries.is_empty() {
        page.heading(title);
    }

    let max_count = entries.iter().map(|(_, count)| *count).max().unwrap_or(1).max(1);
    let name_width = page.width.saturating_sub(COUNT_WIDTH + BAR_WIDTH + 4);
    for (name, count) in entries.iter().take(MAX_HISTOGRAM_LINES) {
        let bar = "━".repeat((count * BAR_WIDTH).div_ceil(max_count));
        page.line(Line::from(vec![
            Span::raw(format!("{count:>COUNT_WIDTH$}  ")),
            Span::styled(format!("{bar:<BAR_WIDTH$}  "), bar_style),
            Span::raw(text::escape_truncated(name, name_width)),
        ]));
    }
    if entries.len() > MAX_HISTOGRAM_LINES {
        let omitted = entries.len() - MAX_HISTOGRAM_LINES;
        page.paragraph(&format!("{:COUNT_WIDTH$}  {}", "", format_omitted(omitted)));
    }
}

/// Writes a chart with one row per prefix length: how many peers share that many leading bits with this node, and how
/// many would be expected to if IDs were uniformly random.
fn write_density(page: &mut PageWriter, scene: &Scene, census: &Census) {
    if census.density.is_empty() {
        return;
    }
    page.heading("Density around this node");
    page.paragraph(
        "Each row shows a prefix length in bits, how many peers share that prefix with this node, and the expected \
         count.",
    );

    // The bars use a logarithmic scale, since each bit halves the expected count.
    let log_max = count_to_f64(census.reached.max(1)).log2() + 1.0;
    let bar_width = |count: f64| {
        let fraction = if count < 1.0 { 0.0 } else { (count.log2() + 1.0) / log_max };
        text::bar_columns((fraction * 30.0).round()).min(30)
    };
    for (bits, count, expected) in &census.density {
        let actual_width = bar_width(count_to_f64(*count));
        let expected_width = bar_width(*expected);
        let mut spans = vec![
            Span::raw(format!("{bits:>4}  {count:>6}  {expected:>8.1}  ")),
            Span::styled("━".repeat(actual_width), scene.theme.good),
        ];
        if expected_width > actual_width {
            spans.push(Span::styled("·".repeat(expected_width - actual_width), scene.theme.quiet));
        }
        page.line(Line::from(spans));
    }
}

/// Writes what the last crawl found about a peer, for that peer's page.
pub(crate) fn write_peer_section(page: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let Some(crawl) = scene.state.crawls.latest.as_deref() else { return };
    let Some(crawled_peer) = crawl.get(peer) else { return };
    let Some(number) = crawl.index_of(peer) else { return };

    let at = crawl.finished.as_ref().map_or(crawl.started_at, |(at, _)| *at);
    page.heading(&format!("In the crawl {}", scene.format_when(at)));
    page.field_lines("reached", vec![reach_label(scene, crawl, crawled_peer)]);
    page.optional_field("error", crawled_peer.failure.as_ref());
    page.optional_field("address", crawled_peer.address.as_ref());
    page.optional_field("agent", crawled_peer.agent.map(|agent| crawl.agents.get(agent)));
    page.optional_field(
        "protocols",
        crawled_peer.protocols.map(|protocols| crawl.protocols.get(protocols).replace('\n', ", ")),
    );

    if let Some(table) = &crawled_peer.table {
        let entries: Vec<PeerId> = table.iter().map(|number| crawl.peers[*number as usize].peer).collect();
        page.field("routing table", &names::format_list(scene, &entries, MAX_NAMED_PEERS));
    }
    if crawl.plan.read_tables {
        let known_by: Vec<PeerId> = crawl.referrers(number).map(|crawled_peer| crawled_peer.peer).collect();
        let name_list = match &known_by[..] {
            [] => String::new(),
            peers => format!(": {}", names::format_list(scene, peers, MAX_NAMED_PEERS)),
        };
        page.field("known by", &format!("{} of the tables read{name_list}", crawled_peer.in_degree));
    }
}
