//! The page of a routing table read from a peer. It shows the buckets as a table and as a map, and then lists every
//! entry.

use std::collections::BTreeSet;

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use crate::{
    ui::Row,
    view::{
        Scene,
        diagrams::map,
        panes::buckets,
        widgets::{
            canvas::{self, to_u16},
            frame::Legend,
            names::{self, Label},
            page_writer::PageWriter,
            peer_status::{self, StatusLabel},
            text,
        },
    },
};
use kadscope_engine::{
    dht::{Bucket, Entry, MAX_K, Mode, PeerId, Position},
    event::{RemoteEntry, RemoteTable},
    state::{Buckets, PeerStatus, State, peers::tables::TableSnapshot},
};

const NAME_WIDTH: usize = 18;
const STATUS_WIDTH: usize = 15;
/// The maximum number of peers that are listed by name when two tables are compared.
const MAX_NAMED_PEERS: usize = 6;
const MAP_HEIGHT: u16 = 18;

pub(crate) fn write(page: &mut PageWriter, scene: &Scene, owner: &PeerId) {
    let read = scene.state.remote_tables.get(owner);
    if let Some((at, reason)) = scene.state.remote_tables.failed_read(owner) {
        let when = scene.format_when(*at);
        let retry = scene.command_hint(format!(" Run `table {}` to try again.", names::id(scene, owner)));
        page.paragraph(&match read.map(|read| scene.format_time(read.read_at)) {
            Some(before) => {
                format!("Could not refresh the table {when}: {reason}. Showing the table as of {before}.")
            }
            None => format!("Could not read the table {when}: {reason}.{retry}"),
        });
        page.blank_line();
    }
    let Some(read) = read else {
        if scene.state.remote_tables.failed_read(owner).is_none() {
            page.paragraph("Reading the table. This takes a few seconds, or up to 20 s if the peer does not respond.");
        }
        return;
    };

    let (added, removed) = read.changes();
    write_summary(page, scene, read, &added, &removed);

    page.heading("Buckets");
    let table = to_local_buckets(read);
    page.lines.extend(buckets::remote_lines(scene, &Position::from_peer(owner), &table, to_u16(page.width)));

    let legend = entry_legend(scene, &table);
    page.line(legend.to_line(scene, page.width));

    let width = to_u16(page.width);
    if map::fits(Rect::new(0, 0, width, MAP_HEIGHT)) && table.entry_count() > 0 {
        let mut map_legend = Legend::default();
        page.blank_line();
        page.lines.extend(canvas::render_lines(width, MAP_HEIGHT, |canvas, area| {
            map_legend = map::draw_remote_table(canvas, area, scene, owner, &table);
        }));
        page.line(map_legend.to_line(scene, page.width));
    }

    page.heading("Entries");
    let new_peers: BTreeSet<PeerId> = added.into_iter().collect();
    for bucket in &read.table.buckets {
        for entry in &bucket.entries {
            let line = entry_line(scene, bucket.cpl, entry, new_peers.contains(&entry.peer), page.width);
            page.row(Row::Peer(entry.peer), vec![line]);
        }
    }
    page.blank_line();
    page.paragraph(
        "These entries were reported by the peer and may be stale. Peers do not report pending entries or entries \
         without an address. The order and age of the entries are unknown.",
    );
}

fn write_summary(page: &mut PageWriter, scene: &Scene, read: &TableSnapshot, added: &[PeerId], removed: &[PeerId]) {
    let status = format!("{}, {}", scene.format_when(read.read_at), read.table.describe_completeness());
    page.field("read", &status);

    let local_peer = scene.state.session.peer;
    let membership =
        read.table.buckets.iter().find(|bucket| bucket.entries.iter().any(|entry| entry.peer == local_peer));
    let membership = membership.map(|bucket| format!("in bucket #{} of the peer's table", bucket.cpl));
    page.field("this node", &membership.unwrap_or_else(|| explain_absence(scene.state, &read.table)));

    let known: Vec<_> =
        read.table.entries().filter_map(|entry| peer_status::known_status(scene, &entry.peer)).collect();
    let gone = known.iter().filter(|status| **status == PeerStatus::Unreachable).count();
    let total = read.table.len();
    let known = known.len() - gone;
    let gone = if gone == 0 { String::new() } else { format!(", {gone} unreachable") };
    page.field("entries", &format!("{total} ({known} known to this node{gone})"));

    if let Some((previous_time, _)) = &read.previous {
        let added = names::format_list(scene, added, MAX_NAMED_PEERS);
        let removed = names::format_list(scene, removed, MAX_NAMED_PEERS);
        page.field("changes", &format_changes(&scene.format_time(*previous_time), &added, &removed));
    }
    if let Some((missing, gone)) = read.discrepancies() {
        let missing = names::format_list(scene, &missing, MAX_NAMED_PEERS);
        let gone = names::format_list(scene, &gone, MAX_NAMED_PEERS);
        page.field("true table", &format_true_table_diff(&missing, &gone));
    }
}

/// Says that `table` lacks this node, and where a server would belong.
fn explain_absence(state: &State, table: &RemoteTable) -> String {
    if table.used_open_connection {
        return "unknown, because the peer never returns the node that asks".to_owned();
    }
    let absence = "not in the peer's table";
    if state.session.mode != Mode::Server {
        return absence.to_owned();
    }
    let cpl = state.position.common_prefix(&state.peers.position(&table.peer));
    // A peer does not reveal its k, which may differ from this node's.
    let k = if state.session.is_demo() { state.session.k } else { MAX_K };
    let is_full = table.buckets.iter().any(|bucket| bucket.cpl == cpl && bucket.entries.len() >= k);
    format!("{absence}: you belong in its bucket #{cpl}{}", if is_full { ", which is full" } else { "" })
}

/// Converts a remote table to [`Buckets`] for drawing. Responses do not say which entries are connected.
fn to_local_buckets(read: &TableSnapshot) -> Buckets {
    let entry = |entry: &RemoteEntry| Entry { peer: entry.peer, connected: false };
    let buckets = read.table.buckets.iter().map(|bucket| {
        let entries = bucket.entries.iter().map(entry).collect();
        Bucket { cpl: bucket.cpl, entries, pending: false }
    });
    let mut table = Buckets::default();
    table.replace(buckets.collect());
    table
}

/// Explains the glyphs of the entries, which say what this node knows about each peer.
fn entry_legend(scene: &Scene, table: &Buckets) -> Legend {
    let entries = table.iter().flat_map(|bucket| &bucket.entries);
    peer_status::legend(entries.map(|entry| StatusLabel::for_remote_entry(scene, &entry.peer)))
}

fn entry_line(scene: &Scene, cpl: u16, entry: &RemoteEntry, is_new: bool, width: usize) -> Line<'static> {
    let status = StatusLabel::for_remote_entry(scene, &entry.peer).to_line();
    let padding = STATUS_WIDTH.saturating_sub(status.width());
    let name = text::truncate(&Label::full(scene, &entry.peer).fit(NAME_WIDTH), NAME_WIDTH).into_owned();
    let gap = NAME_WIDTH.saturating_sub(text::width(&name));

    let mut spans = vec![Span::raw(format!(" {cpl:>3}  {name}{}", " ".repeat(gap)))];
    spans.extend(status.spans.into_iter().map(|span| span.patch_style(status.style)));
    spans.push(Span::raw(" ".repeat(padding)));
    if is_new {
        spans.push(Span::styled("new  ", scene.theme.active));
    }
    if !scene.hides.technical_data {
        let addresses = entry.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        let address_width = width.saturating_sub(NAME_WIDTH + STATUS_WIDTH + 8);
        spans.push(Span::styled(text::escape_truncated(&addresses, address_width), scene.theme.quiet));
    }
    Line::from(spans)
}

fn format_changes(previous_time: &str, added: &str, removed: &str) -> String {
    match (added, removed) {
        ("", "") => format!("none since {previous_time}"),
        (added, "") => format!("since {previous_time}: added {added}"),
        ("", removed) => format!("since {previous_time}: removed {removed}"),
        (added, removed) => format!("since {previous_time}: added {added}; removed {removed}"),
    }
}

fn format_true_table_diff(missing: &str, extra: &str) -> String {
    match (missing, extra) {
        ("", "") => "matches the entries returned".to_owned(),
        (missing, "") => format!("also contains {missing}, which the peer did not return"),
        ("", extra) => format!("does not contain {extra}, which the peer returned"),
        (missing, extra) => format!(
            "also contains {missing}, which the peer did not return; does not contain {extra}, which the peer returned"
        ),
    }
}
