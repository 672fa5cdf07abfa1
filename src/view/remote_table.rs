//! The routing table of another peer, as that peer returned it: its buckets, as bars and in the keyspace, and its
//! entries.

use std::collections::BTreeSet;

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use super::{
    Scene, buckets,
    canvas::to_u16,
    capture, map, names,
    pane::Legend,
    peers::{self, StatusLabel},
    text,
    writer::PageWriter,
};
use crate::ui::Row;
use kadscope_engine::{
    dht::{Bucket, Entry, PeerId, RemoteEntry},
    state::{Buckets, Status, tables::ReadTable},
};

/// Columns of an entry's name.
const NAME: usize = 18;
/// Columns of its status.
const STATUS: usize = 13;
/// Peers listed by name in each difference.
const NAMED: usize = 6;
const MAP_HEIGHT: u16 = 14;

pub(super) fn write(to: &mut PageWriter, scene: &Scene, owner: &PeerId) {
    let read = scene.state.tables.of(owner);
    if let Some((at, why)) = scene.state.tables.unread(owner) {
        let at = text::clock(*at);
        to.text(&match read.map(|read| text::clock(read.at)) {
            Some(before) => {
                format!("Could not read the table again at {at}: {why}. Below is the table read at {before}.")
            }
            None => format!("Could not read the table at {at}: {why}. `table PEER` tries again."),
        });
        to.blank();
    }
    let Some(read) = read else {
        if scene.state.tables.unread(owner).is_none() {
            to.text("Reading the table. This takes seconds, or up to 20 s if the peer does not respond.");
        }
        return;
    };
    let changes = read.changes();
    summary(to, scene, read, &changes);
    to.title("Buckets (● known to this node)");
    let all = buckets_of(scene, read);
    let longest = all.iter().map(|bucket| bucket.entries.len()).max().unwrap_or(0);
    for bucket in all.iter() {
        to.line(bar(scene, bucket, longest, to.width));
    }
    let width = to_u16(to.width);
    if map::fits(Rect::new(0, 0, width, MAP_HEIGHT)) && all.entries() > 0 {
        let mut legend = Legend::default();
        to.blank();
        to.lines.extend(capture::render_lines(width, MAP_HEIGHT, |canvas, area| {
            legend = map::draw_remote_table(canvas, area, scene, owner, &all);
        }));
        to.line(legend.to_line(scene, to.width));
    }
    to.title("Entries");
    let new: BTreeSet<PeerId> = changes.0.into_iter().collect();
    for bucket in &read.table.buckets {
        for entry in &bucket.entries {
            let line = line(scene, bucket.cpl, entry, new.contains(&entry.peer), to.width);
            to.row(Row::Peer(entry.peer), vec![line]);
        }
    }
    to.blank();
    to.text(
        "As reported by the peer: entries may be stale. The peer does not report entries without an address, pending \
         entries, or the order and age of entries.",
    );
}

fn summary(to: &mut PageWriter, scene: &Scene, read: &ReadTable, (came, went): &(Vec<PeerId>, Vec<PeerId>)) {
    let told = format!("at {}, {}", text::clock(read.at), read.table.completeness());
    to.fact("read", &told);
    let me = scene.state.session.peer;
    let ours = read.table.buckets.iter().find(|bucket| bucket.entries.iter().any(|entry| entry.peer == me));
    let ours = ours.map(|bucket| format!("in its table, in bucket {}", bucket.cpl));
    to.fact("this node", &ours.unwrap_or_else(|| "not in its table".to_owned()));
    let known: Vec<_> = read.table.entries().filter_map(|entry| peers::known_status(scene, &entry.peer)).collect();
    let gone = known.iter().filter(|status| **status == Status::Gone).count();
    let (all, known) = (read.table.len(), known.len() - gone);
    let gone = if gone == 0 { String::new() } else { format!(", {gone} unreachable") };
    to.fact("entries", &format!("{all}, {known} known to this node{gone}"));
    if let Some((then, _)) = &read.before {
        let [came, went] = [came, went].map(|all| names::several(scene, all, NAMED));
        to.fact("changes", &table_changes(&text::clock(*then), &came, &went));
    }
    if let Some((untold, gone)) = read.against_truth() {
        let [untold, gone] = [&untold, &gone].map(|all| names::several(scene, all, NAMED));
        to.fact("true table", &table_truth(&untold, &gone));
    }
}

/// Converts the buckets to those of this node, for drawing. Entries count as connected if this node knows them and has
/// not failed to reach them.
fn buckets_of(scene: &Scene, read: &ReadTable) -> Buckets {
    let entry = |entry: &RemoteEntry| {
        let status = peers::known_status(scene, &entry.peer);
        Entry { peer: entry.peer, connected: status.is_some_and(|status| status != Status::Gone) }
    };
    let buckets = read.table.buckets.iter().map(|bucket| {
        let entries = bucket.entries.iter().map(entry).collect();
        Bucket { cpl: bucket.cpl, entries, pending: false }
    });
    let mut all = Buckets::default();
    all.replace(buckets.collect());
    all
}

/// Returns a bucket's entries as slots. A line marks k if some bucket has more: some implementations split buckets later.
fn bar(scene: &Scene, bucket: &Bucket, longest: usize, width: usize) -> Line<'static> {
    let theme = scene.theme;
    let k = scene.state.session.k;
    let capacity = longest.max(k).max(1);
    let slots_width = width.saturating_sub(32).min(capacity);

    let known = bucket.entries.iter().filter(|entry| entry.connected).count();
    let mut glyphs = vec![Span::styled("●", theme.good); known];
    glyphs.resize(bucket.entries.len(), Span::styled("○", theme.quiet));
    let mut slots = buckets::fit_slots(scene, &glyphs, capacity, slots_width);
    slots.retain(|span| span.width() > 0);
    if longest > k {
        slots.insert(k * slots_width / capacity, Span::styled("│", theme.strong));
    }

    let mut line = Line::from(Span::styled(format!("{:>4}", format!("#{}", bucket.cpl)), theme.accent));
    line.push_span(Span::styled(format!(" {:>7}  ", text::share(bucket.cpl)), theme.quiet));
    line.spans.extend(slots);
    line.push_span(Span::styled(format!("  {}/{k}", bucket.entries.len()), theme.quiet));
    line
}

fn line(scene: &Scene, cpl: u16, entry: &RemoteEntry, is_new: bool, width: usize) -> Line<'static> {
    let status = match peers::known_status(scene, &entry.peer) {
        _ if entry.peer == scene.state.session.peer => Line::styled("@ this node", scene.theme.strong_accent),
        Some(status) => StatusLabel::new(scene, status).to_line(),
        None => Line::styled("? unknown", scene.theme.quiet),
    };
    let padding = STATUS.saturating_sub(status.width());
    let name = text::cut(&names::full(scene, &entry.peer), NAME).into_owned();
    let gap = NAME.saturating_sub(text::width(&name));
    let mut spans = vec![Span::raw(format!(" {cpl:>3}  {name}{}", " ".repeat(gap)))];
    spans.extend(status.spans.into_iter().map(|span| span.patch_style(status.style)));
    spans.push(Span::raw(" ".repeat(padding)));
    if is_new {
        spans.push(Span::styled("new  ", scene.theme.active));
    }
    if !scene.ui.presents {
        let addresses = entry.addresses.iter().map(ToString::to_string).collect::<Vec<_>>().join(" ");
        let room = width.saturating_sub(NAME + STATUS + 8);
        spans.push(Span::styled(text::clean_cut(&addresses, room), scene.theme.quiet));
    }
    Line::from(spans)
}

fn table_changes(then: &str, came: &str, went: &str) -> String {
    match (came, went) {
        ("", "") => format!("none since {then}"),
        (came, "") => format!("since {then}: added {came}"),
        ("", went) => format!("since {then}: removed {went}"),
        (came, went) => format!("since {then}: added {came}; removed {went}"),
    }
}

fn table_truth(untold: &str, gone: &str) -> String {
    match (untold, gone) {
        ("", "") => "the same".to_owned(),
        (untold, "") => format!("also contains {untold}, which the peer did not return"),
        ("", gone) => format!("does not contain {gone}, which the peer returned"),
        (untold, gone) => format!(
            "also contains {untold}, which the peer did not return; does not contain {gone}, which the peer returned"
        ),
    }
}
