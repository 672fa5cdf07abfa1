//! Plain-text versions of the explorer's panes and pages, for commands such as `peers` and `buckets` in scripts.

use std::{collections::HashSet, time::Duration};

use kadscope_engine::{
    dht::{Direction, PeerId, QueryId, RpcKind, SignedValue, Timestamp, name::display_key},
    event::{CopyStatus, MdnsReport, format_mdns_counts},
    format::{describe_routing_change, escape_unsafe_chars, format_session_time, pluralize, preview_value},
    state::{
        DemoNetwork, PeerStatus, State,
        crawl::{
            CrawlChanges,
            census::{Census, NO_CRAWL_MESSAGE, PARTIAL_CRAWL_MESSAGE, format_size_estimate, format_table_summary},
            format_crawl_title,
        },
        peers::{
            changes::NO_CHANGES_MESSAGE,
            mdns::{MDNS_INACTIVE_MESSAGE, MDNS_OFF_MESSAGE},
        },
        records::{RecordCounts, RecordEntry, format_record_counts, format_record_name, format_record_origin},
    },
};

/// The number of entries at which each list in the census is truncated. `export` writes all of them.
const MAX_CENSUS_ENTRIES: usize = 50;

/// The selected node and the demo network at one point in time.
#[derive(Clone, Copy)]
pub(super) struct SessionView<'a> {
    pub(super) state: &'a State,
    pub(super) demo: &'a DemoNetwork,
    pub(super) now: Timestamp,
}

/// Returns the name of a demo node, or else the full peer ID.
fn peer_name(demo: &DemoNetwork, peer: &PeerId) -> String {
    demo.name(peer).unwrap_or_else(|| peer.to_string())
}

/// Lists the interfaces that mDNS uses and the announcements that it has received.
pub(super) fn format_mdns(SessionView { state, now, .. }: SessionView) -> String {
    if !state.session.mdns {
        return MDNS_OFF_MESSAGE.to_owned();
    }

    let MdnsReport { interfaces, announcements, ignored } = state.mdns.to_report(now);
    let mut lines = Vec::new();
    if interfaces.is_empty() {
        lines.push(MDNS_INACTIVE_MESSAGE.to_owned());
    }
    for interface in &interfaces {
        lines.push(format!("{}/{}: {}", interface.address, interface.prefix, format_mdns_counts(interface)));
    }

    for announcement in &announcements {
        let age = announcement.ago.as_secs();
        let ttl = announcement.expires_in.as_secs();
        let problem = announcement.unusable.map(|reason| format!(": {reason}")).unwrap_or_default();
        lines.push(format!(
            "{} from {}, {age} s ago, expires in {ttl} s{problem}",
            announcement.peer, announcement.from
        ));
    }

    for packet in &ignored {
        let peer = packet.peer.map(|peer| format!(" ({peer})")).unwrap_or_default();
        lines.push(format!("{}{peer}: {}", packet.from, packet.reason));
    }
    lines.join("\n")
}

/// Lists the records in the store of the selected node.
///
/// # Errors
/// Returns an error if `node` names any other node.
pub(super) fn format_records(view: SessionView, node: Option<PeerId>) -> Result<String, String> {
    let SessionView { state, demo, now } = view;
    if let Some(node) = node
        && node != state.session.peer
    {
        let name = peer_name(demo, &node);
        return Err(format!(
            "records {name}: a script can list only the selected node's records; run `be {name}` first"
        ));
    }

    let RecordCounts { values, providers } = state.records.counts();
    let mut lines = vec![format_record_counts(values, providers)];
    lines.extend(state.records.iter().map(|(_, record)| format_record(record, demo, now)));
    Ok(lines.join("\n"))
}

fn format_record(record: &RecordEntry, demo: &DemoNetwork, now: Timestamp) -> String {
    let provider = record.identity.provider().map(|peer| peer_name(demo, &peer));
    let title = format_record_name(&display_key(&record.identity.key), provider.as_deref());

    let sender = record.sender().map(|peer| peer_name(demo, &peer));
    let origin = format_record_origin(record.origin(), sender.as_deref());

    let expiry = match record.expires_at.map(|at| at.since(now)) {
        None => "never expires".to_owned(),
        Some(Duration::ZERO) => "expired, not yet dropped".to_owned(),
        Some(remaining) => format!("expires in {} s", remaining.as_secs()),
    };
    format!("{title}: {origin}, {expiry}")
}

/// Lists the peers that the node knows, with connected peers first.
pub(super) fn format_peers(SessionView { state, demo, .. }: SessionView) -> String {
    let mut lines = vec![pluralize(state.peers.iter().count(), "peer")];
    for peer in state.peers.iter() {
        let status = if peer.status == PeerStatus::Connected { "connected" } else { "not connected" };
        let agent = peer.agent.as_deref().map(|agent| format!(", {agent}")).unwrap_or_default();
        lines.push(format!("{}: {status}, cpl {}{agent}", peer_name(demo, &peer.id), peer.cpl));
    }
    lines.join("\n")
}

/// Lists the routing table, with one line for each bucket that is not empty.
pub(super) fn format_buckets(SessionView { state, demo, .. }: SessionView) -> String {
    let mut lines = vec![pluralize(state.buckets.entry_count(), "peer")];
    for bucket in state.buckets.iter().filter(|bucket| !bucket.entries.is_empty()) {
        let names: Vec<_> = bucket.entries.iter().map(|entry| peer_name(demo, &entry.peer)).collect();
        lines.push(format!("cpl {}, {} of {}: {}", bucket.cpl, names.len(), state.session.k, names.join(", ")));
    }
    lines.join("\n")
}

/// Lists the node's queries, newest first.
pub(super) fn format_queries(SessionView { state, .. }: SessionView) -> String {
    let heading = match state.queries.len() {
        1 => "1 query".to_owned(),
        count => format!("{count} queries"),
    };

    let mut lines = vec![heading];
    for query in state.queries.iter().rev() {
        lines.push(
            query
                .format_result()
                .unwrap_or_else(|| format!("{} {}: not finished", query.kind.word(), query.format_short_target())),
        );
    }
    lines.join("\n")
}

/// Lists the notices, newest first.
pub(super) fn format_log(SessionView { state, .. }: SessionView) -> String {
    let lines =
        state.notices.newest_first().map(|notice| format!("{} {}", format_session_time(notice.at), notice.kind.text()));
    lines.collect::<Vec<_>>().join("\n")
}

/// Lists the nodes of the demo network. In a real network, this summarizes the last crawl instead.
pub(super) fn format_network(view: SessionView) -> String {
    let demo = view.demo;
    if !demo.exists() {
        return format_census(view);
    }

    let mut lines = vec![pluralize(demo.nodes.len(), "node")];
    for (node_index, node) in demo.nodes.enumerate() {
        let status = node.state.text();
        let peers = pluralize(node.table_size, "peer");
        let keys = pluralize(node.record_count, "key");
        lines.push(format!("{node_index}: {status}, {peers} in its routing table, {keys} stored"));
    }
    lines.join("\n")
}

/// Lists how many requests of each kind the node has received and sent.
pub(super) fn format_requests(SessionView { state, now, .. }: SessionView) -> String {
    let requests = state.requests.snapshot(now);
    let lines = RpcKind::ALL.map(|kind| {
        let received = requests.total(Direction::In, kind);
        let sent = requests.total(Direction::Out, kind);
        format!("{}: {received} in, {sent} out", kind.word())
    });
    lines.join("\n")
}

/// Lists what each of the closest peers holds, according to `query`.
pub(super) fn format_copies(state: &State, demo: &DemoNetwork, query: QueryId) -> Vec<String> {
    let Some(rounds) = state.copy_history.iter().find(|rounds| rounds.latest.query == query) else { return Vec::new() };
    let copies = &rounds.latest.copies;
    let time_of_day = state.wall_clock_at(rounds.latest.at);
    let best_value = copies.best_value(&rounds.key, time_of_day);

    let mut distinct_values: HashSet<_> = copies.closest.iter().filter_map(|copy| copy.value.as_deref()).collect();
    if copies.is_stored_locally {
        distinct_values.extend(state.records.find_value(&rounds.key).and_then(|record| record.value.as_deref()));
    }
    let values_differ = distinct_values.len() > 1;

    let mut lines = Vec::new();
    for (copy, rank) in copies.closest.iter().zip(1_usize..) {
        let mark = CopyStatus::classify(copy, best_value);

        // A value is only shown if it helps to tell the copies apart.
        let value = copy.value.as_ref().and_then(|value| match SignedValue::decode(&rounds.key, value) {
            Some(signed) if mark == CopyStatus::HasOther => Some(signed.describe_briefly(time_of_day)),
            None if values_differ => Some(preview_value(value)),
            _ => None,
        });
        let value = value.map(|value| format!(": {value}")).unwrap_or_default();
        let failure = copy.failure.as_ref().map(|failure| format!(": {failure}")).unwrap_or_default();
        lines.push(format!("  #{rank:<3} {} {}{value}{failure}", peer_name(demo, &copy.peer), mark.label(rounds.kind)));
    }
    lines
}

/// Summarizes the last crawl.
pub(super) fn format_census(SessionView { state, demo, .. }: SessionView) -> String {
    let Some(crawl) = state.crawls.latest.as_deref() else { return NO_CRAWL_MESSAGE.to_owned() };
    let census = Census::from_crawl(crawl, &state.position);

    let finished_at = crawl.finished.as_ref().map(|(at, _)| format_session_time(*at));
    let mut heading = vec![
        format_crawl_title(
            &format_session_time(crawl.started_at),
            finished_at.as_deref(),
            None,
            crawl.discovered_count(),
        ),
        format!("{} reached", census.reached),
        format!("{} not reached", census.unreachable),
    ];
    if census.pending > 0 {
        heading.push(format!("{} not asked", census.pending));
    }

    let mut lines = vec![heading.join(" · ")];
    if !crawl.is_complete() {
        lines.push(PARTIAL_CRAWL_MESSAGE.to_owned());
    }
    if let Some(estimate) = census.estimated_size {
        lines.push(format_size_estimate(estimate));
    }
    if crawl.plan.read_tables {
        let [entries, dead_entries] = census.entry_counts;
        lines.push(format_table_summary(census.table_count, entries, dead_entries));
    }

    if let Some(CrawlChanges { new_peers, lost_peers }) = &crawl.changes
        && let Some(previous_crawl_at) = state.crawls.previous_finished_at()
    {
        lines.push(format!("Since the crawl of {}", format_session_time(previous_crawl_at)));
        for (label, peers) in [("new", new_peers), ("lost", lost_peers)] {
            push_truncated(&mut lines, peers, |peer| format!("  {label:<6}  {}", peer_name(demo, peer)));
        }
        if new_peers.is_empty() && lost_peers.is_empty() {
            lines.push("  no new or lost peers".to_owned());
        }
    }

    let failures: Vec<_> = census.failures.iter().map(|(failure, count)| (failure.to_string(), *count)).collect();
    push_counts(&mut lines, "Implementations", &census.agents);
    push_counts(&mut lines, "Versions", &census.versions);
    push_counts(&mut lines, "Protocols", &census.protocols);
    push_counts(&mut lines, "Unreachable or unresponsive", &failures);
    lines.join("\n")
}

/// Appends a titled list of names and their counts, unless it is empty.
fn push_counts(lines: &mut Vec<String>, title: &str, counts: &[(String, usize)]) {
    if !counts.is_empty() {
        lines.push(title.to_owned());
        push_truncated(lines, counts, |(name, count)| {
            format!("  {count:>6}  {}", escape_unsafe_chars(name).replace('\n', " "))
        });
    }
}

/// Appends a line for each of the first [`MAX_CENSUS_ENTRIES`] entries, and one that counts the rest.
fn push_truncated<T>(lines: &mut Vec<String>, entries: &[T], format_entry: impl Fn(&T) -> String) {
    lines.extend(entries.iter().take(MAX_CENSUS_ENTRIES).map(format_entry));
    if entries.len() > MAX_CENSUS_ENTRIES {
        lines.push(format!("  and {} more", entries.len() - MAX_CENSUS_ENTRIES));
    }
}

/// Lists the changes to the routing table, oldest first. `period` limits the list to recent changes.
pub(super) fn format_changes(SessionView { state, demo, now }: SessionView, period: Option<Duration>) -> String {
    let mut lines = Vec::new();
    for (_, change) in state.routing_changes.newest_first(now, period) {
        let other_peer = change.other().map(|peer| peer_name(demo, &peer));
        lines.push(describe_routing_change(change, &peer_name(demo, &change.peer), other_peer.as_deref()));
    }

    if lines.is_empty() {
        return NO_CHANGES_MESSAGE.to_owned();
    }
    lines.reverse();
    lines.join("\n")
}
