//! The commands that list what a node knows, such as `peers` and `census`.
//!
//! `run` and `attach -c` print these lists. The explorer shows a list on a plain page unless it has a pane for it.

pub mod census;
pub mod key_names;
pub mod mdns;

use std::time::Duration;

use crate::lessons;
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{Direction, PeerId, RpcKind, Timestamp, name::display_key_among},
    format::{
        Message, describe_routing_change, format_ago, format_long_duration, format_session_time, pluralize,
        preview_value,
    },
    session::with_time_of_day,
    state::{
        DemoNetwork, Notice, PeerStatus, State,
        peers::changes::{NO_CHANGES_MESSAGE, NO_MATCHING_CHANGES_MESSAGE},
        records::{RecordCounts, RecordEntry, format_record_counts, format_record_name},
    },
    time_of_day,
};

pub const REPLAY_ONLY_MESSAGE: &str =
    "`jump` and `speed` work only in a recording; open one with `kadscope replay FILE`";

/// The selected node and the demo network at one point in time.
#[derive(Clone, Copy)]
pub struct SessionView<'a> {
    pub state: &'a State,
    pub demo: &'a DemoNetwork,
    pub now: Timestamp,
    /// The time of the oldest known event, if the node runs in another process.
    pub history_start: Option<Timestamp>,
}

impl SessionView<'_> {
    /// Returns the view for a list that reaches back to `start`, rather than to the oldest known event.
    fn starting_at(self, start: Timestamp) -> Self {
        Self { history_start: self.history_start.and(Some(start)), ..self }
    }

    /// Appends a line that says how far back a list reaches, if it may lack older entries.
    fn with_history_start(self, list: String) -> String {
        let Some(start) = self.history_start else { return list };
        format!("{list}\nhistory starts at {} ({})", self.format_time(start), format_ago(start, self.now))
    }

    /// Formats the time of day, or the time since the session began if the former is not known.
    fn format_time(self, at: Timestamp) -> String {
        self.state.wall_clock_at(at).map_or_else(|| format_session_time(at), time_of_day::format_time)
    }
}

/// Formats a listing as plain text.
///
/// # Errors
/// Returns the reason if the node does not have the data.
pub fn list(listing: &Listing, view: SessionView) -> Result<String, String> {
    let text = match listing {
        Listing::Id => format_id(view.state),
        Listing::Lessons => lessons::format_list().trim_end().to_owned(),
        Listing::Peers => format_peers(view),
        Listing::Buckets => format_buckets(view),
        Listing::Requests => format_requests(view),
        Listing::Network => format_network(view),
        Listing::Mdns => mdns::format(view),
        Listing::Records { node } => return format_records(view, *node),
        Listing::Queries => view.with_history_start(format_queries(view)),
        Listing::Log => view.starting_at(view.state.history_start().notices).with_history_start(format_log(view)),
        Listing::Changes(filter) => {
            view.starting_at(view.state.history_start().changes).with_history_start(format_changes(view, *filter))
        }
        Listing::Census { key: None } => view.with_history_start(census::format(view)),
        Listing::Census { key: Some(key) } => {
            let lines = view.state.format_key_census(key);
            let reason = |reason| census::explain_omitted_crawl(view.state, view.now).unwrap_or(reason);
            return lines.map(|lines| view.with_history_start(lines.join("\n"))).map_err(reason);
        }
    };
    Ok(text)
}

/// Returns the name of a demo node, or else the full peer ID.
pub fn peer_name(demo: &DemoNetwork, peer: &PeerId) -> String {
    demo.name(peer).unwrap_or_else(|| peer.to_string())
}

/// Formats the node's peer ID, followed by a line for each listen address.
pub fn format_id(state: &State) -> String {
    let peer = state.session.peer;
    let mut lines = vec![format!("peer {peer}")];
    lines.extend(state.listen_addresses.iter().map(|address| format!("listening {address}/p2p/{peer}")));
    lines.join("\n")
}

/// Lists the records in the store of the selected node.
fn format_records(view: SessionView, node: Option<PeerId>) -> Result<String, String> {
    let SessionView { state, demo, now, .. } = view;
    if let Some(node) = node
        && node != state.session.peer
    {
        let name = peer_name(demo, &node);
        let advice = match demo.index_of(&node) {
            Some(_) => format!("run `be {name}` first"),
            None => format!("to check one key on a real peer, use `ask {name} KEY`"),
        };
        return Err(format!("records {name}: a script can list only the selected node's records; {advice}"));
    }

    let RecordCounts { values, providers } = state.records.counts();
    let mut lines = vec![format_record_counts(values, providers)];
    lines.extend(state.records.iter().map(|(_, record)| format_record(record, state, demo, now)));
    Ok(lines.join("\n"))
}

const MAX_EXPIRY_IN_SECONDS: Duration = Duration::from_secs(120);

fn format_record(record: &RecordEntry, state: &State, demo: &DemoNetwork, now: Timestamp) -> String {
    let provider = record.identity.provider().map(|peer| peer_name(demo, &peer));
    let title = format_record_name(&display_key_among(&record.identity.key, demo.ids), provider.as_deref());

    let sender = record.sender().map(|peer| peer_name(demo, &peer));
    let origin = state.format_origin(record.origin(), sender.as_deref());

    let expiry = match record.expires_at.map(|at| at.since(now)) {
        None => "never expires".to_owned(),
        Some(Duration::ZERO) => "expired, not yet dropped".to_owned(),
        Some(remaining) if remaining < MAX_EXPIRY_IN_SECONDS => format!("expires in {} s", remaining.as_secs()),
        Some(remaining) => format!("expires in {}", format_long_duration(remaining.as_secs())),
    };
    let value = record.value.as_deref().map_or_default(|value| format!(", value {}", preview_value(value)));
    let cid =
        provider.and_then(|_| state.format_cid(&record.identity.key)).map_or_default(|cid| format!(", CID {cid}"));
    format!("{title}: {origin}, {expiry}{value}{cid}")
}

/// Lists the peers that the node knows, with connected peers first.
fn format_peers(SessionView { state, demo, now, .. }: SessionView) -> String {
    let mut lines = vec![count_peers(state.peers.iter().count(), state, now)];
    for peer in state.peers.iter() {
        let status = match peer.status {
            PeerStatus::Connected => "connected",
            _ if peer.has_left() => "not connected (it has left)",
            _ if peer.refusal().is_some() => "not connected (refused)",
            PeerStatus::Unreachable => "not connected (unreachable)",
            PeerStatus::Known => "not connected",
        };
        let direction = peer.format_direction().map_or_default(|direction| format!(", {direction}"));
        let agent = peer.agent.as_deref().map_or_default(|agent| format!(", {agent}"));
        let claim = peer.name.as_deref().map_or_default(|name| format!(", claims the name {name}"));
        let role = peer.other_role(now).map_or_default(|role| format!(", {role}"));
        lines.push(format!("{}: {status}, cpl {}{direction}{agent}{claim}{role}", peer_name(demo, &peer.id), peer.cpl));
    }
    lines.join("\n")
}

/// Lists the routing table, with one line for each bucket that is not empty.
fn format_buckets(SessionView { state, demo, now, .. }: SessionView) -> String {
    let mut lines = vec![count_peers(state.buckets.entry_count(), state, now)];
    for bucket in state.buckets.iter().filter(|bucket| !bucket.entries.is_empty()) {
        let names: Vec<_> = bucket.entries.iter().map(|entry| peer_name(demo, &entry.peer)).collect();
        lines.push(format!("cpl {}, {} of {}: {}", bucket.cpl, names.len(), state.session.k, names.join(", ")));
    }
    lines.join("\n")
}

fn count_peers(count: usize, state: &State, now: Timestamp) -> String {
    let note = if state.is_joining(now) { " so far, because this node is still joining" } else { "" };
    pluralize(count, "peer") + note
}

/// Lists the node's queries, newest first.
fn format_queries(SessionView { state, demo, .. }: SessionView) -> String {
    let mut lines = vec![pluralize(state.queries.len(), "query")];
    for query in state.queries.iter().rev() {
        let unfinished = || Message::from(query.kind.word()) + " " + query.format_short_target() + ": not finished";
        let result = query.format_result().unwrap_or_else(unfinished);
        lines.push(demo.render_for_script(&with_time_of_day(result, state)));
    }
    lines.join("\n")
}

/// Lists the notices, newest first.
fn format_log(view: SessionView) -> String {
    let SessionView { state, demo, .. } = view;
    let to_line = |notice: &Notice| {
        let message = with_time_of_day(notice.kind.message(), state);
        format!("{} {}", view.format_time(notice.at), demo.render_for_script(&message))
    };
    state.notices.newest_first().map(to_line).collect::<Vec<_>>().join("\n")
}

/// Lists the nodes of the demo network. In a real network, this summarizes the last crawl instead.
fn format_network(view: SessionView) -> String {
    let demo = view.demo;
    if !demo.exists() {
        return view.with_history_start(census::format(view));
    }

    let mut lines = vec![pluralize(demo.nodes.len(), "node")];
    for (node_index, node) in demo.nodes.enumerate() {
        let status = node.state.text();
        let peers = pluralize(node.table_size, "peer");
        let keys = pluralize(node.record_count, "key");
        lines.push(format!("{}: {status}, {peers} in its routing table, {keys} stored", demo.node_name(node_index)));
    }
    lines.join("\n")
}

/// Lists how many requests of each kind the node has received and sent.
fn format_requests(SessionView { state, now, .. }: SessionView) -> String {
    let requests = state.requests.snapshot(now);
    let lines = RpcKind::ALL.map(|kind| {
        let received = requests.total(Direction::In, kind);
        let sent = requests.total(Direction::Out, kind);
        format!("{}: {received} in, {sent} out", kind.word())
    });
    lines.join("\n")
}

/// Lists the changes to the routing table, oldest first. Those of a node in another process have their times.
fn format_changes(view: SessionView, filter: ChangeFilter) -> String {
    let SessionView { state, demo, now, .. } = view;
    let mut lines = Vec::new();
    for (at, change) in state.routing_changes.matching(now, filter) {
        let other_peer = change.other().map(|peer| peer_name(demo, &peer));
        let is_departure = state.routing_changes.is_departure(*at, change);
        let line = describe_routing_change(change, &peer_name(demo, &change.peer), other_peer.as_deref(), is_departure);
        lines.push(if view.history_start.is_some() { format!("{line} (at {})", view.format_time(*at)) } else { line });
    }

    if lines.is_empty() {
        return if filter.peer.is_some() { NO_MATCHING_CHANGES_MESSAGE } else { NO_CHANGES_MESSAGE }.to_owned();
    }
    lines.reverse();
    lines.join("\n")
}
