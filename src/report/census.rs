//! The contents of `census`, for both its page and its text.

use super::{SessionView, peer_name};
use kadscope_engine::{
    dht::{PeerId, Timestamp},
    format::{escape, format_ago, format_omitted},
    state::{
        State,
        crawl::{
            Crawl,
            census::{Census, NO_CRAWL_MESSAGE, PARTIAL_CRAWL_MESSAGE, format_table_summary},
            format_crawl_title,
        },
    },
};

/// The number of entries at which each list is truncated in text. `export` writes all of them.
const MAX_ENTRIES: usize = 50;

/// What the latest crawl says about the network as a whole.
pub struct CensusReport<'a> {
    pub crawl: &'a Crawl,
    pub census: Census,
    pub title: String,
    /// A warning that the crawl is incomplete.
    pub caveat: Option<&'static str>,
    /// The summary of the routing tables, if the crawl has read them.
    pub tables: Option<String>,
    /// The number of peers for each reason why they did not respond.
    pub failures: Vec<(String, usize)>,
    pub changes: Option<PeerChanges<'a>>,
}

/// The peers that are new or lost since the previous crawl.
pub struct PeerChanges<'a> {
    pub since: Timestamp,
    pub new_peers: &'a [PeerId],
    pub lost_peers: &'a [PeerId],
}

impl<'a> CensusReport<'a> {
    /// Returns `None` if there is no crawl.
    pub fn new(state: &'a State, format_time: impl Fn(Timestamp) -> String) -> Option<Self> {
        let crawl = state.crawls.latest.as_deref()?;
        let census = Census::from_crawl(crawl, &state.position);

        let started = format_time(crawl.started_at);
        let finished = crawl.finished.as_ref().map(|(at, _)| format_time(*at));
        let tables = || format_table_summary(census.table_count, census.entry_count, census.dead_entry_count);
        let changes = crawl.changes.as_ref().zip(state.crawls.previous_finished_at());
        Some(Self {
            crawl,
            title: format_crawl_title(&started, finished.as_deref(), None, crawl.discovered_count()),
            caveat: (!crawl.is_complete()).then_some(PARTIAL_CRAWL_MESSAGE),
            tables: crawl.plan.read_tables.then(tables),
            failures: census.failures.iter().map(|(failure, count)| (failure.to_string(), *count)).collect(),
            changes: changes.map(|(changes, since)| PeerChanges {
                since,
                new_peers: &changes.new_peers,
                lost_peers: &changes.lost_peers,
            }),
            census,
        })
    }

    /// Returns what the peers have reported about themselves, as titled lists of counts.
    pub fn histograms(&self) -> impl Iterator<Item = (&'static str, &[(String, usize)])> {
        let Census { agents, versions, protocols, .. } = &self.census;
        [("Implementations", &agents[..]), ("Versions", &versions[..]), ("Protocols", &protocols[..])].into_iter()
    }
}

/// Explains that the node's only crawl is older than the events that this process has received.
pub fn explain_omitted_crawl(state: &State, now: Timestamp) -> Option<String> {
    if state.crawls.latest.is_some() {
        return None;
    }
    let started_at = state.crawls.omitted_at?;
    Some(format!(
        "The last crawl started {}, before this history, so its results are not available. Run `crawl` again.",
        format_ago(started_at, now)
    ))
}

pub(super) fn format(view: SessionView) -> String {
    let SessionView { state, demo, now, .. } = view;
    let Some(report) = CensusReport::new(state, |at| view.format_time(at)) else {
        return explain_omitted_crawl(state, now).unwrap_or_else(|| NO_CRAWL_MESSAGE.to_owned());
    };

    let Census { reached, unreachable, pending, .. } = report.census;
    let not_asked = if pending > 0 { format!(" · {pending} not asked") } else { String::new() };
    let mut lines = vec![format!("{} · {reached} reached · {unreachable} not reached{not_asked}", report.title)];
    lines.extend(report.caveat.map(str::to_owned));
    lines.extend(report.tables.clone());

    if let Some(PeerChanges { since, new_peers, lost_peers }) = report.changes {
        lines.push(format!("Since the crawl of {}", view.format_time(since)));
        for (label, peers) in [("new", new_peers), ("lost", lost_peers)] {
            push_truncated(&mut lines, peers, |peer| format!("  {label:<6}  {}", peer_name(demo, peer)));
        }
        if new_peers.is_empty() && lost_peers.is_empty() {
            lines.push("  no new or lost peers".to_owned());
        }
    }

    let lists = report.histograms().chain([("Unreachable or unresponsive", &report.failures[..])]);
    for (title, counts) in lists.filter(|(_, counts)| !counts.is_empty()) {
        lines.push(title.to_owned());
        push_truncated(&mut lines, counts, |(name, count)| format!("  {count:>6}  {}", escape(name)));
    }
    lines.join("\n")
}

/// Appends a line for each of the first [`MAX_ENTRIES`] entries, and one that counts the rest.
fn push_truncated<T>(lines: &mut Vec<String>, entries: &[T], format_entry: impl Fn(&T) -> String) {
    lines.extend(entries.iter().take(MAX_ENTRIES).map(format_entry));
    if entries.len() > MAX_ENTRIES {
        lines.push(format!("  {}", format_omitted(entries.len() - MAX_ENTRIES)));
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use kadscope_engine::{dht::SessionInfo, event::Event, state::DemoNetwork};

    #[test]
    fn crawl_before_the_history_is_mentioned() {
        let now = Timestamp::from(Duration::from_mins(15));
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        state.apply(&Event::EarlierCrawl { ago: Duration::from_secs(600) }, now);

        let text = format(SessionView { state: &state, demo: &DemoNetwork::default(), now, history_start: Some(now) });
        assert!(text.starts_with("The last crawl started 10 min ago, before this history"), "{text}");
    }
}
