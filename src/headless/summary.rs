//! Lists and summaries as text, for what the explorer shows as panes and pages.

use std::{collections::HashSet, time::Duration};

use kadscope_engine::{
    dht::{
        Bucket, CopyMark, Direction, HeldCopy, Interface, MdnsReport, PeerId, QueryId, RpcKind, SignedValue, Timestamp,
        clock, mdns_interface, name::spoken, shown, table_change, times, visible,
    },
    state::{
        DemoNetwork, Peer, Query, State, Status,
        changes::NO_CHANGES,
        crawl::{
            census::{Census, NO_CRAWL, PARTIAL, census_tables, estimated_size},
            crawl_title,
        },
        demo::DemoNode,
        mdns::{INACTIVE, OFF},
        records::{KeptRecord, record_called, record_came, records_counts},
    },
};

/// Lines per list of the census; the export has all of them.
const MAX_LINES: usize = 50;

fn named(demo: &DemoNetwork, peer: &PeerId) -> String {
    demo.name(peer).unwrap_or_else(|| peer.to_string())
}

/// Lists what mDNS received.
pub(super) fn mdns(state: &State, _: &DemoNetwork, now: Timestamp) -> String {
    if !state.session.mdns {
        return OFF.to_owned();
    }
    let MdnsReport { interfaces, announcements, ignored } = state.mdns.report(now);
    let on = |on: &Interface| format!("{}/{}: {}", on.address, on.prefix, mdns_interface(on));
    let announced = announcements.iter().map(|announcement| {
        let reason = announcement.unusable.map(|reason| format!(": {reason}")).unwrap_or_default();
        let (ago, rest) = (announcement.ago.as_secs(), announcement.lapses_in.as_secs());
        format!("{} from {}, {ago} s ago, expires in {rest} s{reason}", announcement.peer, announcement.from)
    });
    let ignored = ignored.iter().map(|ignored| {
        let who = ignored.peer.map(|peer| format!(" ({peer})")).unwrap_or_default();
        format!("{}{who}: {}", ignored.from, ignored.reason)
    });
    let inactive = interfaces.is_empty().then(|| INACTIVE.to_owned()).into_iter();
    inactive.chain(interfaces.iter().map(on)).chain(announced).chain(ignored).collect::<Vec<_>>().join("\n")
}

/// Lists the store of the selected node.
///
/// # Errors
/// Returns an error if `node` is another node: it has to be selected first.
pub(super) fn records(
    state: &State,
    demo: &DemoNetwork,
    now: Timestamp,
    node: Option<PeerId>,
) -> Result<String, String> {
    if let Some(node) = node.filter(|node| *node != state.session.peer) {
        let who = named(demo, &node);
        return Err(format!(
            "records {who}: a script lists only the store of the selected node. Switch to {who} first: `be {who}`"
        ));
    }
    let line = |record: &KeptRecord| {
        let provider = record.item.provider().as_ref().map(|peer| named(demo, peer));
        let called = record_called(&spoken(&record.item.key), provider.as_deref());
        let from = record.from().as_ref().map(|peer| named(demo, peer));
        let came = record_came(record.how(), from.as_deref());
        let left = match record.expires.map(|at| at.since(now)) {
            None => "never expires".to_owned(),
            Some(Duration::ZERO) => "expired, not yet dropped".to_owned(),
            Some(left) => format!("expires in {} s", left.as_secs()),
        };
        format!("{called}: {came}, {left}")
    };
    let [values, providers] = state.records.counts();
    let lines = state.records.iter().map(|(_, record)| line(record));
    Ok(std::iter::once(records_counts(values, providers)).chain(lines).collect::<Vec<_>>().join("\n"))
}

/// Lists the peers that this node knows, connected ones first.
pub(super) fn peers(state: &State, demo: &DemoNetwork, _: Timestamp) -> String {
    let line = |peer: &Peer| {
        let status = if peer.status == Status::Connected { "connected" } else { "not connected" };
        let agent = peer.agent.as_deref().map(|agent| format!(", {agent}")).unwrap_or_default();
        format!("{}: {status}, cpl {}{agent}", named(demo, &peer.id), peer.cpl)
    };
    let mut lines = vec![times(state.peers.iter().count(), "peer")];
    lines.extend(state.peers.iter().map(line));
    lines.join("\n")
}

/// Lists the routing table of this node, a line per bucket.
pub(super) fn buckets(state: &State, demo: &DemoNetwork, _: Timestamp) -> String {
    let line = |bucket: &Bucket| {
        let peers: Vec<_> = bucket.entries.iter().map(|entry| named(demo, &entry.peer)).collect();
        format!("cpl {}, {} of {}: {}", bucket.cpl, peers.len(), state.session.k, peers.join(", "))
    };
    let mut lines = vec![times(state.buckets.entries(), "peer")];
    lines.extend(state.buckets.iter().filter(|bucket| !bucket.entries.is_empty()).map(line));
    lines.join("\n")
}

/// Lists the queries of this node, newest first.
pub(super) fn queries(state: &State, _: &DemoNetwork, _: Timestamp) -> String {
    let running = |query: &Query| format!("{} {}: not finished", query.kind.word(), query.called());
    let lines = state.queries.iter().rev().map(|query| query.said().unwrap_or_else(|| running(query)));
    let count =
        if state.queries.len() == 1 { "1 query".to_owned() } else { format!("{} queries", state.queries.len()) };
    std::iter::once(count).chain(lines).collect::<Vec<_>>().join("\n")
}

/// Lists the notices, newest first.
pub(super) fn log(state: &State, _: &DemoNetwork, _: Timestamp) -> String {
    let lines = state.notices.newest_first().map(|notice| format!("{} {}", clock(notice.at), notice.what.said()));
    lines.collect::<Vec<_>>().join("\n")
}

/// Lists the nodes of the demo network, or summarizes the last crawl if there is none.
pub(super) fn network(state: &State, demo: &DemoNetwork, now: Timestamp) -> String {
    if !demo.exists() {
        return census(state, demo, now);
    }
    let line = |(number, node): (usize, &DemoNode)| {
        let (life, holds) = (node.life.text(), times(node.holds, "key"));
        format!("n{number}: {life}, {} in its routing table, {holds} stored", times(node.table, "peer"))
    };
    let nodes = demo.nodes.iter().enumerate().map(line);
    std::iter::once(times(demo.nodes.len(), "node")).chain(nodes).collect::<Vec<_>>().join("\n")
}

/// Counts the requests sent and received.
pub(super) fn requests(state: &State, _: &DemoNetwork, now: Timestamp) -> String {
    let requests = state.requests.summary(now);
    let line = |kind: RpcKind| {
        let total = |way| requests.total(way, kind);
        format!("{}: {} in, {} out", kind.word(), total(Direction::In), total(Direction::Out))
    };
    RpcKind::ALL.map(line).join("\n")
}

/// Lists what each of the closest peers holds, as found by this query.
pub(super) fn copies(state: &State, demo: &DemoNetwork, query: QueryId) -> Vec<String> {
    let Some(rounds) = state.copies.iter().find(|rounds| rounds.last.query == query) else { return Vec::new() };
    let copies = &rounds.last.copies;
    let clock = state.time_of_day(rounds.last.at);
    let best = copies.best_value(&rounds.key, clock);
    let own = state.records.value_of(&rounds.key).and_then(|record| record.value.as_deref());
    let values = copies.closest.iter().filter_map(|copy| copy.value.as_deref()).chain(own.filter(|_| copies.here));
    let is_disputed = values.collect::<HashSet<_>>().len() > 1;
    let line = |(copy, rank): (&HeldCopy, usize)| {
        let why = copy.failure.as_ref().map(|failure| format!(": {failure}")).unwrap_or_default();
        let mark = CopyMark::of(copy, best);
        let said = |value: &Vec<u8>| match SignedValue::of(&rounds.key, value) {
            Some(signed) => (mark == CopyMark::HasOther).then(|| signed.in_short(clock)),
            None => is_disputed.then(|| shown(value)),
        };
        let value = copy.value.as_ref().and_then(said).map(|value| format!(": {value}")).unwrap_or_default();
        format!("  #{rank:<3} {} {}{value}{why}", named(demo, &copy.peer), mark.word(rounds.what))
    };
    copies.closest.iter().zip(1..).map(line).collect()
}

/// Returns a line with the number of entries not listed, if any.
fn more(all: usize) -> Option<String> {
    all.checked_sub(MAX_LINES).filter(|more| *more > 0).map(|more| format!("  and {more} more"))
}

/// Summarizes the last crawl.
pub(super) fn census(state: &State, demo: &DemoNetwork, _: Timestamp) -> String {
    let Some(crawl) = state.crawls.last.as_deref() else { return NO_CRAWL.to_owned() };
    let census = Census::of(crawl, &state.position);
    let ended = crawl.finished.as_ref().map(|(at, _)| clock(*at));
    let mut facts = vec![
        crawl_title(&clock(crawl.started), ended.as_deref(), None, crawl.known()),
        format!("{} reached", census.reached),
        format!("{} not reached", census.unreached),
    ];
    if census.waiting > 0 {
        facts.push(format!("{} not asked", census.waiting));
    }
    let mut lines = vec![facts.join(" · ")];
    if !crawl.is_whole() {
        lines.push(PARTIAL.to_owned());
    }
    lines.extend(census.estimate.map(estimated_size));
    if crawl.plan.has_tables {
        let [entries, dead] = census.entries;
        lines.push(census_tables(census.tables, entries, dead));
    }
    let failures = census.failures.iter().map(|(failure, count)| (failure.to_string(), *count));
    if let (Some(changes), Some(at)) = (&crawl.changes, state.crawls.ended_before()) {
        lines.push(format!("Since the crawl of {}", clock(at)));
        for (word, peers) in ["new", "lost"].into_iter().zip(changes) {
            let line = |peer: &PeerId| format!("  {word:<6}  {}", named(demo, peer));
            lines.extend(peers.iter().take(MAX_LINES).map(line));
            lines.extend(more(peers.len()));
        }
        if changes.iter().all(Vec::is_empty) {
            lines.push("  no peers new or lost".to_owned());
        }
    }
    for (title, counts) in [
        ("Programs", census.agents.clone()),
        ("Versions", census.versions.clone()),
        ("Protocols", census.protocols.clone()),
        ("Not reached, or no answer", failures.collect()),
    ] {
        if !counts.is_empty() {
            let line = |(name, count): &(String, usize)| format!("  {count:>6}  {}", visible(name).replace('\n', " "));
            lines.push(title.to_owned());
            lines.extend(counts.iter().take(MAX_LINES).map(line));
            lines.extend(more(counts.len()));
        }
    }
    lines.join("\n")
}

/// Lists the changes of the routing table, oldest first.
pub(super) fn changes(state: &State, demo: &DemoNetwork, now: Timestamp, last: Option<Duration>) -> String {
    let mut lines: Vec<String> = state
        .changes
        .newest_first(now, last)
        .map(|(_, change)| {
            let other = change.other().map(|peer| named(demo, &peer));
            table_change(change, &named(demo, &change.peer), other.as_deref())
        })
        .collect();
    lines.reverse();
    if lines.is_empty() { NO_CHANGES.to_owned() } else { lines.join("\n") }
}
