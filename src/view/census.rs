//! The census page: what the last crawl found about the network as a whole.

use ratatui::text::{Line, Span};

use super::{
    Scene, names,
    nodes::crawl::{crawl_progress, reach},
    text,
    writer::PageWriter,
};
use crate::ui::{MAX_CHANGED, Row};
use kadscope_engine::{
    dht::{PeerId, approximately},
    state::crawl::{
        Crawl,
        census::{Census, NO_CRAWL, PARTIAL, census_tables, estimated_size},
        crawl_title,
    },
};

/// Lines per list.
const MAX_LINES: usize = 12;
/// Columns of a count.
const COUNT: usize = 7;
/// Columns of a bar.
const BAR: usize = 24;
/// Peers listed by name on a peer's page.
const MAX_NAMED: usize = 20;

/// Returns the text to show if there is no crawl.
pub(super) fn no_crawl(scene: &Scene) -> &'static str {
    if scene.state.session.program.is_some() {
        return "Only kadscope itself crawls: run it beside this program, and type `crawl` there.";
    }
    if scene.ui.is_replay() { "No crawl up to this point of the recording." } else { NO_CRAWL }
}

pub(super) fn write(to: &mut PageWriter, scene: &Scene) {
    let Some(crawl) = scene.state.crawls.last.as_deref() else {
        return to.text(no_crawl(scene));
    };
    let census = Census::of(crawl, &scene.state.position);
    summary(to, scene, crawl, &census);
    failures(to, scene, crawl, &census);
    changes(to, scene, crawl);
    counts(to, scene, "Programs", &census.agents);
    counts(to, scene, "Versions", &census.versions);
    counts(to, scene, "Protocols", &census.protocols);
    density(to, scene, &census);
}

fn summary(to: &mut PageWriter, scene: &Scene, crawl: &Crawl, census: &Census) {
    let ended = crawl.finished.as_ref().map(|(at, _)| text::clock(*at));
    let title = crawl_title(&text::clock(crawl.started), ended.as_deref(), None, crawl.known());
    to.fact("crawl", &title);
    match &crawl.finished {
        Some((_, summary)) => to.fact("peers", &summary.to_string()),
        None => to.fact("peers", &crawl_progress(crawl, scene.now)),
    }
    if !crawl.is_whole() {
        to.fact("", PARTIAL);
    }
    to.known_fact("estimate", census.estimate.map(estimated_size));
    let [entries, dead] = census.entries;
    let tables = census_tables(census.tables, entries, dead);
    to.fact("tables", if crawl.plan.has_tables { &tables } else { "not read: use `crawl --tables`" });
}

/// Writes why peers were not reached, or did not answer.
fn failures(to: &mut PageWriter, scene: &Scene, crawl: &Crawl, census: &Census) {
    let failures = census.failures.iter().map(|(failure, count)| (failure.to_string(), *count));
    counts(to, scene, "Not reached, or no answer", &failures.collect::<Vec<_>>());
    if census.failures.is_empty() && crawl.is_whole() {
        to.title("Not reached, or no answer");
        to.text("Every peer that was found was reached, and answered.");
    }
}

/// Writes which peers are new or lost since the previous crawl.
fn changes(to: &mut PageWriter, scene: &Scene, crawl: &Crawl) {
    let (Some([came, went]), Some(at)) = (&crawl.changes, scene.state.crawls.ended_before()) else { return };
    to.title(&format!("Since the crawl of {}", text::clock(at)));
    if came.is_empty() && went.is_empty() {
        to.text("no peers new or lost");
    }
    for (word, style, peers) in [("new", scene.theme.good, came), ("lost", scene.theme.bad, went)] {
        for peer in peers.iter().take(MAX_CHANGED) {
            let line = vec![Span::styled(format!(" {word:<6}"), style), Span::raw(names::full(scene, peer))];
            to.row(Row::Peer(*peer), vec![Line::from(line)]);
        }
        if peers.len() > MAX_CHANGED {
            to.text(&format!("and {} more", peers.len() - MAX_CHANGED));
        }
    }
}

/// Writes counts with bars, the longest for the highest count.
fn counts(to: &mut PageWriter, scene: &Scene, title: &str, all: &[(String, usize)]) {
    if !all.is_empty() {
        to.title(title);
    }
    let most = all.iter().map(|(_, count)| *count).max().unwrap_or(1).max(1);
    let room = to.width.saturating_sub(COUNT + BAR + 4);
    for (name, count) in all.iter().take(MAX_LINES) {
        let bar = "━".repeat((count * BAR).div_ceil(most));
        to.line(Line::from(vec![
            Span::raw(format!("{count:>COUNT$}  ")),
            Span::styled(format!("{bar:<BAR$}  "), scene.theme.good),
            Span::raw(text::clean_cut(name, room)),
        ]));
    }
    if let Some(more) = all.len().checked_sub(MAX_LINES).filter(|more| *more > 0) {
        to.text(&format!("{:COUNT$}  and {more} more", ""));
    }
}

/// Writes how many peers share how many leading bits with this node, and how many would by chance.
fn density(to: &mut PageWriter, scene: &Scene, census: &Census) {
    if census.density.is_empty() {
        return;
    }
    to.title("Density around this node");
    to.text(
        "Columns: number of leading bits, peers that share at least that many with this node, and such peers expected \
         by chance.",
    );
    let most = approximately(census.reached.max(1)).log2() + 1.0;
    let length = |count: f64| {
        let part = if count < 1.0 { 0.0 } else { (count.log2() + 1.0) / most };
        text::bar_columns((part * 30.0).round()).min(30)
    };
    for (bits, count, expected) in &census.density {
        let (have, wanted) = (length(approximately(*count)), length(*expected));
        let mut spans = vec![
            Span::raw(format!("{:>4}  {:>6}  {:>8.1}  ", *bits, *count, *expected)),
            Span::styled("━".repeat(have), scene.theme.good),
        ];
        if wanted > have {
            spans.push(Span::styled("·".repeat(wanted - have), scene.theme.quiet));
        }
        to.line(Line::from(spans));
    }
}

/// Writes what the last crawl found about a peer, for that peer's page.
pub(super) fn write_of(to: &mut PageWriter, scene: &Scene, peer: &PeerId) {
    let Scene { state, .. } = *scene;
    let Some(crawl) = state.crawls.last.as_deref() else { return };
    let (Some(found), Some(number)) = (crawl.get(peer), crawl.number(peer)) else { return };
    let at = crawl.finished.as_ref().map_or(crawl.started, |(at, _)| *at);
    to.title(&format!("In the crawl of {}", text::clock(at)));
    to.facts("reached", vec![reach(scene, crawl, found)]);
    to.known_fact("why not connected", found.failure.as_ref());
    to.known_fact("address", found.address.as_ref());
    to.known_fact("agent", found.agent.map(|agent| crawl.agents.get(agent)));
    to.known_fact("protocols", found.protocols.map(|protocols| crawl.protocols.get(protocols).replace('\n', ", ")));
    if let Some(table) = &found.table {
        let entries: Vec<PeerId> = table.iter().map(|number| crawl.peers[*number as usize].peer).collect();
        to.fact("routing table", &names::several(scene, &entries, MAX_NAMED));
    }
    if crawl.plan.has_tables {
        let known_by: Vec<PeerId> = crawl.known_by(number).map(|found| found.peer).collect();
        let whose = match &known_by[..] {
            [] => String::new(),
            peers => format!(": {}", names::several(scene, peers, MAX_NAMED)),
        };
        to.fact("known by", &format!("{} of the tables read{whose}", found.named_by));
    }
}
