//! The explanation of a bucket: how it would treat a new peer, its current peers drawn as a queue, and its history.

use std::time::Duration;

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::queue::Queue;
use crate::view::{
    Scene,
    widgets::{
        bits,
        detail::Detail,
        line::part,
        names,
        page_writer::{Answer, PageWriter},
        peer_status::{self, StatusLabel},
        prose::Prose,
        text,
    },
};
use kadscope_engine::{
    dht::{Bucket, Change, ChangeCause, Entry, PeerId, RoutingChange, Timestamp, kad_index},
    format::{format_omitted, inflect, pluralize},
    state::{Peer, PeerStatus},
};

const MAX_HISTORY_ROWS: usize = 8;
/// Changes of the same kind share a row of the history if they happened within this time.
const MERGE_WINDOW: Duration = Duration::from_secs(5);
/// The maximum number of peers to list by name. A longer list is replaced by a count, such as `4 peers`.
const MAX_NAMED: usize = 3;

pub(super) fn detail(scene: &Scene, cpl: u16, width: u16) -> Detail {
    let mut detail = overview(scene, cpl, width);
    let mut page = PageWriter::compact(scene, width);
    page.lines = detail.lines;
    page.heading("Range");
    write_range(&mut page, scene, cpl);
    detail.lines = page.lines;
    if scene.knows_all_nodes() {
        detail.legend.push("°", scene.theme.quiet, "demo only");
    }
    detail
}

/// Returns the bucket's state, its queue and its history, without the facts about its range.
pub(in crate::view::panes) fn overview(scene: &Scene, cpl: u16, width: u16) -> Detail {
    let Scene { state, theme, .. } = *scene;
    let bucket = state.buckets.get(cpl);
    let entries = bucket.map_or(&[][..], |bucket| &bucket.entries);

    let mut page = PageWriter::compact(scene, width);
    page.answer(&answer(scene, cpl, bucket));
    page.blank_line();
    page.lines.extend(Queue::new(scene, cpl, page.width).lines());
    if let Some(note) = bucket.and_then(|bucket| explain_failed_peers(scene, bucket)) {
        page.blank_line();
        page.note(&note);
    }
    page.heading("History");
    write_history(&mut page, scene, cpl);

    let mut legend = peer_status::legend(entries.iter().map(|entry| StatusLabel::for_peer(scene, &entry.peer)));
    if entries.len() < state.session.k {
        legend.push("·", theme.quiet, "free slot");
    }

    let title = vec![
        part(0, format!("Bucket #{cpl}"), theme.strong_accent),
        part(1, format!("{} of {}", entries.len(), pluralize(state.session.k, "slot")), theme.quiet),
        part(2, format!("{} of the keyspace", text::format_keyspace_share(cpl)), theme.quiet),
    ];
    Detail { title, lines: page.lines, legend }
}

fn answer(scene: &Scene, cpl: u16, bucket: Option<&Bucket>) -> Answer {
    let state = scene.state;
    let Some((bucket, oldest)) = bucket.and_then(|bucket| Some((bucket, bucket.entries.first()?))) else {
        return Answer::new("Empty.", "The first server with this prefix that this node connects to gets a slot.");
    };
    let oldest = names::short(scene, &oldest.peer);
    let free = state.session.k.saturating_sub(bucket.entries.len());

    if bucket.pending {
        let newcomer =
            state.buckets.pending(cpl).map_or("a peer".to_owned(), |pending| names::short(scene, &pending.peer));
        Answer::new(
            format!("Full, and {newcomer} is waiting."),
            format!(
                "Kademlia prefers old peers that still respond, so this node first dials {oldest}, the least recently connected."
            ),
        )
    } else if free > 0 {
        Answer::new(
            format!("Room for {}.", pluralize(free, "more peer")),
            "The next server with this prefix that this node connects to gets a slot at once.",
        )
    } else if bucket.entries.iter().all(|entry| peer_status::status(scene, &entry.peer) == PeerStatus::Connected) {
        let is_silent = |entry: &&Entry| state.peers.get(&entry.peer).is_some_and(Peer::is_silent);
        match bucket.entries.iter().filter(is_silent).count() {
            0 => Answer::new(
                "Full of connected peers.",
                "Newcomers are turned away, because Kademlia prefers old peers that still respond.",
            ),
            count => Answer::new(
                format!("Full, and {} {} silent.", pluralize(count, "peer"), inflect(count, "is", "are")),
                "Newcomers are turned away, because a peer keeps its slot for as long as it is connected.",
            ),
        }
    } else {
        let occasion = match (state.session.is_demo(), state.chosen_ids()) {
            (false, _) => "a newcomer needs a slot, this node",
            (true, None) => "this node dials a newcomer, it also",
            (true, Some(_)) => "this node dials a newcomer or meets a spawned one, it",
        };
        Answer::new(
            "Full.",
            format!(
                "When {occasion} dials {oldest}, the least recently connected peer, and evicts it only if it does not respond."
            ),
        )
    }
}

/// Explains why unreachable peers are still in a bucket, or returns `None` if there are no such peers.
///
/// If a pending peer is waiting for the first entry's slot, that entry is ignored, because it is about to be evicted.
fn explain_failed_peers(scene: &Scene, bucket: &Bucket) -> Option<String> {
    let state = scene.state;
    let staying = bucket.entries.iter().skip(bucket.pending.into());
    let failed: Vec<PeerId> = staying
        .filter(|entry| peer_status::status(scene, &entry.peer) == PeerStatus::Unreachable)
        .map(|entry| entry.peer)
        .collect();
    let cause = state.peers.get(failed.first()?).and_then(|peer| peer.last_failure.as_ref());
    let cause = cause.filter(|_| failed.len() == 1).map_or_default(|failure| format!(" ({failure})"));

    let rule = if state.session.is_demo() {
        "A demo node keeps a dead peer until a newcomer needs its slot; a regular node does not."
    } else if state.session.program.is_some() {
        "libp2p-kad keeps a dead peer until a newcomer needs its slot."
    } else {
        "A dead peer is evicted once another peer's response shows that this machine is online, unless you configured it."
    };
    let is_oldest_failed =
        bucket.entries.first().is_some_and(|entry| peer_status::status(scene, &entry.peer) == PeerStatus::Unreachable);
    let too = if bucket.pending && is_oldest_failed { " too" } else { "" };
    Some(format!("{} failed{too}{cause}. {rule}", format_peers(scene, &failed)))
}

fn format_peers(scene: &Scene, peers: &[PeerId]) -> String {
    if peers.len() > MAX_NAMED {
        return pluralize(peers.len(), "peer");
    }
    peers.iter().map(|peer| names::short(scene, peer)).collect::<Vec<_>>().join(", ")
}

/// Consecutive changes of the same kind.
struct ChangeGroup<'a> {
    at: Timestamp,
    change: &'a RoutingChange,
    peers: Vec<PeerId>,
}

fn write_history(page: &mut PageWriter, scene: &Scene, cpl: u16) {
    let log = &scene.state.routing_changes;
    let mut groups: Vec<ChangeGroup> = Vec::new();
    for (at, change) in log.newest_first(scene.now, None).filter(|(_, change)| change.cpl == cpl) {
        let is_alike = |group: &&mut ChangeGroup| {
            group.change.change == change.change
                && group.change.cause == change.cause
                && log.is_departure(group.at, group.change) == log.is_departure(*at, change)
                && group.at.since(*at) < MERGE_WINDOW
        };
        match groups.last_mut().filter(is_alike) {
            Some(group) if group.peers.contains(&change.peer) => {}
            Some(group) => group.peers.push(change.peer),
            None => groups.push(ChangeGroup { at: *at, change, peers: vec![change.peer] }),
        }
    }

    for group in groups.iter().take(MAX_HISTORY_ROWS) {
        let (verb, description) = describe_group(scene, group);
        let verb = Span::styled(format!("{:<13}", verb.content), verb.style);
        page.field_line(&text::format_ago(group.at, scene.now), Line::from(vec![verb, Span::raw(description)]));
    }
    match groups.len().saturating_sub(MAX_HISTORY_ROWS) {
        0 if log.evicted_count > 0 => page.note("Older changes are no longer retained."),
        0 if groups.is_empty() => page.note("No changes since kadscope began to watch this node."),
        0 => {}
        hidden => {
            let hint = scene.key_hint("; type `changes` to list them");
            page.advice(scene, &Prose::plain(&format_omitted(hidden)).markup(hint));
        }
    }
}

/// Returns the two parts of a history row: what happened, such as `added`, and to which peers and why, such as
/// `n3, n7: dialed by this node`.
fn describe_group(scene: &Scene, group: &ChangeGroup) -> (Span<'static>, String) {
    let theme = scene.theme;
    let peers = format_peers(scene, &group.peers);
    let other = group.change.other().map_or_default(|peer| names::short(scene, &peer));
    let (verb, style) = match group.change.change {
        Change::Evicted(_) => {
            return (Span::styled("evicted", theme.bad), format!("{other} did not respond; {peers} took its slot"));
        }
        Change::Inserted => ("added", theme.good),
        Change::Pending => ("pending", theme.active),
        Change::Full => ("turned away", theme.quiet),
        Change::Removed => ("removed", theme.bad),
        Change::Lost => ("failed", theme.bad),
        Change::Back => ("back", theme.good),
        Change::Updated => ("updated", Style::new()),
    };
    let reason = match group.change.cause {
        Some(ChangeCause::Probe(_)) => &format!(": dialing {other}"),
        Some(ChangeCause::Answered(_)) => &format!(": {other} responded (inferred)"),
        Some(ChangeCause::ItConnected) => ": connected to this node",
        Some(ChangeCause::WasDialed) => ": dialed by this node",
        Some(ChangeCause::Announced) => ": announced by mDNS",
        Some(ChangeCause::Added) => ": by a command or at startup",
        Some(ChangeCause::Room) => ": a slot became free",
        Some(ChangeCause::AllConnected) => ": all entries were connected",
        Some(ChangeCause::NotConnected) => ": not connected",
        Some(ChangeCause::AnotherWaits) => ": another peer was pending",
        Some(ChangeCause::NoServer) if scene.state.routing_changes.is_departure(group.at, group.change) => ": left",
        Some(ChangeCause::NoServer) => ": no longer a server",
        Some(ChangeCause::Forgotten) => ": by the forget command",
        Some(ChangeCause::Stopped) => ": could not be dialed",
        Some(ChangeCause::NoAnswer) | None => "",
    };
    (Span::styled(verb, style), format!("{peers}{reason}"))
}

fn write_range(page: &mut PageWriter, scene: &Scene, cpl: u16) {
    let Scene { state, demo, theme, .. } = *scene;
    let mut prefix = Line::from(bits::subtree_prefix(theme, &state.position, cpl, None));
    prefix.push_span(Span::styled(format!("…  libp2p-kad's index {}", kad_index(cpl)), theme.quiet));
    page.field_line("prefix", prefix);
    if let Some(ids) = state.short_ids() {
        let number = ids.bits().saturating_sub(cpl + 1);
        page.field("distances", &format!("{}; the paper's bucket {number}", bits::format_bucket_distances(ids, cpl)));
    }

    if scene.knows_all_nodes() {
        let running =
            demo.running_counts_by_cpl(&state.position).find(|(other, _)| *other == cpl).map_or(0, |(_, count)| count);
        let by_design = if running > state.session.k {
            format!("; by design, a bucket holds only {}", state.session.k)
        } else {
            String::new()
        };
        page.field("nodes°", &format!("{running} running{by_design}"));
    }
    page.field("policy", "libp2p-kad dials the oldest peer; the paper pings it");
}
