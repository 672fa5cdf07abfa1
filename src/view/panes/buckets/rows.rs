//! The rows of a routing table: either this node's own table, or a table read from a peer.

use std::{iter, ops::RangeInclusive, time::Duration};

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::key_bucket;
use crate::view::{
    Scene,
    widgets::{
        bits,
        canvas::to_u16,
        line,
        names::{self, Label, NameFirst},
        peer_status::StatusLabel,
        text,
    },
};
use kadscope_engine::{
    dht::{Bucket, Change, IdSpace, PeerId, Position, kad_index},
    state::{Buckets, State},
};

/// How long a slot is highlighted after a peer was inserted into it or removed from it.
const HIGHLIGHT_DURATION: Duration = Duration::from_secs(2);
/// This many empty buckets in a row share one row.
const MIN_FOLDED_RUN: usize = 4;
/// Prefixes are cut only after this many bits.
const MIN_PREFIX_BITS: u16 = 8;
/// If buckets have at most this many slots, their column asks for enough width to put a blank between the glyphs.
const MAX_SPACED_SLOTS: usize = 8;
/// The combined width of the two extra columns in the zoomed pane: libp2p-kad's index of each bucket, and the bucket's
/// share of the keyspace.
const EXTRA_COLUMNS_WIDTH: usize = 13;
/// One column each is taken by the selection pointer, and by the blanks before the slots and before the count.
const GAPS_WIDTH: usize = 3;

#[derive(Clone, Copy)]
pub(super) struct Table<'a> {
    buckets: &'a Buckets,
    owner: &'a Position,
    is_own: bool,
}

impl<'a> Table<'a> {
    pub(super) fn own(state: &'a State) -> Self {
        Self { buckets: &state.buckets, owner: &state.position, is_own: true }
    }

    fn is_lone(self, scene: &Scene) -> bool {
        self.is_own && scene.state.is_alone()
    }

    fn depth(self, scene: &Scene) -> u16 {
        if self.is_lone(scene) {
            return scene.state.bucket_count();
        }
        self.buckets.depth().max(scene.state.short_ids().map_or(1, IdSpace::bits))
    }

    /// Returns how many bits the prefixes have room for. Those beyond a run of empty buckets would crowd out the names.
    fn prefix_bits(self, scene: &Scene) -> u16 {
        let runs = if self.is_own && !scene.ui.is_zoomed() { empty_runs(scene) } else { Vec::new() };
        runs.first().map_or(u16::MAX, |run| MIN_PREFIX_BITS.max(*run.start())).min(self.depth(scene))
    }

    /// Returns the number of slots that a row needs room for, which is usually `k`.
    ///
    /// A bucket of a peer's table can have more than `k` entries, because some implementations split their buckets
    /// late. A `│` is then drawn after the first `k` entries, and takes up one more slot.
    fn capacity(self, k: usize) -> usize {
        let largest = self.largest_bucket();
        if largest > k && !self.is_own { largest + 1 } else { k }
    }

    fn largest_bucket(self) -> usize {
        self.buckets.iter().map(|bucket| bucket.entries.len()).max().unwrap_or(0)
    }

    fn number_width(self, scene: &Scene) -> usize {
        let [first, last] = [0, self.depth(scene) - 1].map(|cpl| text::width(&bucket_label(scene, cpl)));
        // With short IDs, the label ends in a range of distances. An extra space separates those digits from the bits
        // of the prefix.
        first.max(last) + usize::from(scene.state.short_ids().is_some())
    }

    fn count_width(self, scene: &Scene) -> usize {
        count_width(scene, self.capacity(scene.state.session.k))
    }

    /// Returns how much of `room` the peers get before the prefixes get any.
    fn least_peers_width(self, scene: &Scene, room: usize) -> usize {
        let slots = slots_width(self.capacity(scene.state.session.k));
        if self.is_lone(scene) {
            0
        } else if scene.state.short_ids().is_some() {
            // The range of distances already says what a bucket covers, so the peers' names matter more.
            peers_width(scene, self, room).max(slots)
        } else {
            slots
        }
    }
}

/// Returns the long runs of empty buckets in this node's table. An exercise with short IDs shows every bucket.
pub(super) fn empty_runs(scene: &Scene) -> Vec<RangeInclusive<u16>> {
    let state = scene.state;
    if state.short_ids().is_some() || scene.hides.peer_counts {
        return Vec::new();
    }
    let mut runs = Vec::new();
    let mut start = 0;
    for bucket in state.buckets.iter() {
        if (start..bucket.cpl).len() >= MIN_FOLDED_RUN {
            runs.push(start..=bucket.cpl - 1);
        }
        start = bucket.cpl + 1;
    }
    runs
}

pub(super) fn run_line(scene: &Scene, run: &RangeInclusive<u16>) -> Line<'static> {
    let theme = scene.theme;
    let key_mark = if key_bucket(scene).is_some_and(|cpl| run.contains(&cpl)) { " ◆" } else { "" };
    let words = format!(" #{}–{} are empty", run.start(), run.end());
    Line::from(vec![Span::styled(words, theme.quiet), Span::styled(key_mark, theme.mark)])
}

/// Returns the column titles and one row per bucket for a routing table read from a peer.
pub(crate) fn remote_lines(scene: &Scene, owner: &Position, buckets: &Buckets, width: u16) -> Vec<Line<'static>> {
    let table = Table { buckets, owner, is_own: false };
    let layout = TableLayout::new(scene, table, width);
    let rows = (0..table.depth(scene)).map(|cpl| bucket_line(scene, &layout, cpl));
    iter::once(Line::styled(layout.titles(), scene.theme.quiet)).chain(rows).collect()
}

/// The widths of the table's columns.
#[derive(Clone)]
pub(super) struct TableLayout<'a> {
    table: Table<'a>,
    number: usize,
    /// The width of the prefix column, or 0 if there is no room for that column.
    prefix: usize,
    slots: usize,
    count: usize,
    has_extra_columns: bool,
    /// The buckets whose rows show names.
    named: Vec<&'a Bucket>,
    /// The width of the names in each slot if they are aligned across the buckets, or else empty.
    name_columns: Vec<usize>,
}

impl<'a> TableLayout<'a> {
    pub(super) fn new(scene: &Scene, table: Table<'a>, width: u16) -> Self {
        let layout =
            Self::with_prefixes(scene, table, width).unwrap_or_else(|| Self::without_prefixes(scene, table, width));
        let named = named_buckets(scene, table, layout.slots);
        Self { name_columns: name_columns(scene, &named, layout.slots), named, ..layout }
    }

    /// Returns `None` if the prefixes would leave too little room for the peers.
    fn with_prefixes(scene: &Scene, table: Table<'a>, width: u16) -> Option<Self> {
        let number = table.number_width(scene);
        let count = table.count_width(scene);
        let room = usize::from(width).saturating_sub(number + count + GAPS_WIDTH);
        let prefix = (bits::width(table.prefix_bits(scene)) + 1).max("bucket, prefix".len().saturating_sub(number));
        if prefix + table.least_peers_width(scene, room) > room {
            return None;
        }

        let slots = peers_width(scene, table, room - prefix);
        let padding = (room - prefix - slots).min(2);
        let plain = Self { number, prefix: prefix + padding, slots, count, ..Self::empty(table) };
        Some(plain.with_extra_columns(scene, prefix, room).unwrap_or(plain))
    }

    /// Returns the layout of the zoomed pane, unless its extra columns do not fit into `room` beside the slots.
    fn with_extra_columns(&self, scene: &Scene, prefix: usize, room: usize) -> Option<Self> {
        let slots = slots_width(self.table.capacity(scene.state.session.k));
        let is_wanted = self.table.is_own && scene.ui.is_zoomed() && !scene.hides.technical_data;
        let fits = prefix + slots + EXTRA_COLUMNS_WIDTH <= room;
        (is_wanted && fits).then_some(Self { prefix, slots, has_extra_columns: true, ..self.clone() })
    }

    fn without_prefixes(scene: &Scene, table: Table<'a>, width: u16) -> Self {
        // To leave more room for names, these columns are only as wide as their current contents.
        let (number, count) = if names::claims_width(scene) > 0 {
            (table.number_width(scene) + text::width(" ◆"), count_width(scene, table.largest_bucket()))
        } else {
            (table.number_width(scene).max("bucket".len()), table.count_width(scene))
        };
        let room = usize::from(width).saturating_sub(number + count + GAPS_WIDTH);
        Self { number, slots: peers_width(scene, table, room), count, ..Self::empty(table) }
    }

    fn empty(table: Table<'a>) -> Self {
        Self {
            table,
            number: 0,
            prefix: 0,
            slots: 0,
            count: 0,
            has_extra_columns: false,
            named: Vec::new(),
            name_columns: Vec::new(),
        }
    }

    fn named_bucket(&self, cpl: u16) -> Option<&'a Bucket> {
        self.named.iter().copied().find(|bucket| bucket.cpl == cpl)
    }

    /// Returns the width of everything between the selection pointer and the slots: the bucket's label and prefix.
    fn label_width(&self) -> usize {
        self.number + self.prefix + 1
    }

    pub(super) fn shows_free_slots(&self, scene: &Scene, cpl: u16) -> bool {
        self.slots >= scene.state.session.k && self.named_bucket(cpl).is_none()
    }

    pub(super) fn titles(&self) -> String {
        let label = if self.prefix > 0 { "bucket, prefix  " } else { "bucket  " };
        let names = format!("{label:0$}peers", self.label_width());
        let mut titles = format!(" {names:0$}", self.label_width() + self.slots + 1 + self.count);
        if self.has_extra_columns {
            titles.push_str(" index  share");
        }
        titles
    }
}

fn entry_names<'a>(scene: &Scene<'a>, bucket: &Bucket) -> Vec<NameFirst<'a>> {
    bucket.entries.iter().map(|entry| NameFirst::new(scene, &entry.peer, Label::short(scene, &entry.peer))).collect()
}

/// Returns the width needed to list peers, as in `● n1 ● n25`, with names shortened to `name_width`.
fn names_width(names: &[NameFirst], name_width: usize) -> usize {
    row_width(names.iter().map(|name| text::width(&name.fit(name_width))))
}

/// Returns the width of a row of names, each with its glyph.
fn row_width(name_widths: impl IntoIterator<Item = usize>) -> usize {
    name_widths.into_iter().map(|width| width + text::width("●  ")).sum::<usize>().saturating_sub(1)
}

/// Returns the width to which the names of a bucket's peers are cut, so that they fit into `width` columns. Returns
/// `None` if not even their IDs fit.
fn name_width(names: &[NameFirst], width: usize) -> Option<usize> {
    let widest = names.iter().map(NameFirst::width).max().unwrap_or(0);
    (0..=widest).rfind(|&name_width| names_width(names, name_width) <= width)
}

/// Returns the buckets whose rows show names in a column of this width.
fn named_buckets<'a>(scene: &Scene, table: Table<'a>, width: usize) -> Vec<&'a Bucket> {
    let fits = |bucket: &&Bucket| {
        bucket.entries.len() * text::width("● n1") <= width && name_width(&entry_names(scene, bucket), width).is_some()
    };
    let named: Vec<&Bucket> = table.buckets.iter().filter(fits).collect();
    // With a small k, either all buckets show names or none does. Otherwise, a full bucket drawn as bare glyphs would
    // look emptier than a bucket with a few named peers.
    let is_mixed = scene.state.session.k <= MAX_SPACED_SLOTS && named.len() < table.buckets.iter().count();
    if is_mixed { Vec::new() } else { named }
}

/// Returns the width of the column of peers, which grows up to `room` if that lets a bucket show names.
fn peers_width(scene: &Scene, table: Table, room: usize) -> usize {
    let named = named_buckets(scene, table, room);
    let rows = named.iter().map(|bucket| entry_names(scene, bucket));
    let widths = rows.filter_map(|names| Some(names_width(&names, name_width(&names, room)?)));
    let least = slots_width(table.capacity(scene.state.session.k)).min(room);
    widths.fold(least.max(row_width(name_columns(scene, &named, room))), usize::max)
}

/// Returns the width of the widest name in each slot, or nothing if such columns do not fit into `width`.
fn name_columns(scene: &Scene, buckets: &[&Bucket], width: usize) -> Vec<usize> {
    let mut columns: Vec<usize> = Vec::new();
    for bucket in buckets {
        columns.resize(columns.len().max(bucket.entries.len()), 0);
        for (column, entry) in columns.iter_mut().zip(&bucket.entries) {
            *column = Label::short(scene, &entry.peer).width().max(*column);
        }
    }
    if row_width(columns.iter().copied()) <= width { columns } else { Vec::new() }
}

fn count_width(scene: &Scene, entry_count: usize) -> usize {
    format!("{entry_count}/{}+", scene.state.session.k).len()
}

/// Returns the columns that `k` slots take at full size.
fn slots_width(k: usize) -> usize {
    if k <= MAX_SPACED_SLOTS { 2 * k.max(1) - 1 } else { k }
}

/// Returns the label of a bucket: `#0`, or with short IDs `#0: 8–15`.
///
/// The range of distances avoids confusion, because most courses number the buckets from the other end.
fn bucket_label(scene: &Scene, cpl: u16) -> String {
    match scene.state.short_ids() {
        Some(ids) => format!("#{cpl}: {}", bits::format_bucket_distances(ids, cpl)),
        None => format!("#{cpl}"),
    }
}

pub(super) fn bucket_line(scene: &Scene, layout: &TableLayout, cpl: u16) -> Line<'static> {
    let Scene { state, theme, .. } = *scene;
    let bucket = layout.table.buckets.get(cpl);
    let k = state.session.k;

    let label = Span::styled(bucket_label(scene, cpl), theme.bucket(cpl).unwrap_or(theme.accent));
    let mut line = Line::from(vec![Span::raw(" "), label]);
    if layout.prefix > 0 {
        line.push_span(" ".repeat(layout.number + 2 - line.width()));
        let prefix = Line::from(bits::subtree_prefix(theme, layout.table.owner, cpl, state.short_ids()));
        line.spans.extend(line::truncate(prefix, layout.prefix - 1).spans);
    }
    let padding = 1 + layout.label_width() - line.width();
    if layout.table.is_own && key_bucket(scene) == Some(cpl) {
        let after = usize::from(padding > 1);
        line.push_span(" ".repeat(padding - 1 - after));
        line.push_span(Span::styled("◆", theme.mark));
        line.push_span(" ".repeat(after));
    } else {
        line.push_span(" ".repeat(padding));
    }

    if scene.hides.peer_counts {
        line.push_span(Span::styled("?", theme.quiet));
        return line;
    }
    line.spans.extend(slots(scene, layout, bucket, cpl));
    let entries = bucket.map_or(0, |bucket| bucket.entries.len());
    line.push_span(Span::styled(format!("{:>1$}", format!("{entries}/{k}"), layout.count), theme.quiet));
    line.push_span(Span::styled(if bucket.is_some_and(|bucket| bucket.pending) { "+" } else { " " }, theme.active));
    if layout.has_extra_columns {
        line.push_span(Span::styled(
            format!("{:>6}{:>7}", kad_index(cpl), text::format_keyspace_share(cpl)),
            theme.quiet,
        ));
    }
    line
}

/// Returns the table's last row, `@ you`, with the leading bits of this node's position. The prefixes of all buckets
/// derive from these bits.
///
/// The row also represents the unlisted buckets closest to this node, so it gets the `◆` if the key falls into one of
/// those buckets.
pub(super) fn own_line(scene: &Scene, layout: &TableLayout, width: u16) -> Line<'static> {
    let Scene { state, theme, .. } = *scene;
    let indent = if layout.prefix > 0 { layout.number + 2 } else { 1 };
    let key_mark = if key_bucket(scene) >= Some(state.bucket_count()) { " ◆" } else { "" };
    let room = usize::from(width).saturating_sub(indent + text::width("… @ you") + text::width(key_mark));
    let bit_count = layout.table.depth(scene).min(to_u16(room * 4 / 5));
    Line::from(vec![
        Span::raw(" ".repeat(indent)),
        Span::styled(bits::format_start(&state.position, bit_count, state.id_bits) + " ", theme.strong),
        Span::styled("@ you", theme.strong_accent),
        Span::styled(key_mark, theme.mark),
    ])
}

/// Returns the slots of a bucket, with those that have just changed highlighted.
fn slots(scene: &Scene, layout: &TableLayout, bucket: Option<&Bucket>, cpl: u16) -> Vec<Span<'static>> {
    let TableLayout { table, slots: width, .. } = *layout;
    let Scene { state, theme, now, .. } = *scene;
    let mut inserted: Vec<PeerId> = Vec::new();
    let mut removed = 0;
    for (_, change) in state
        .routing_changes
        .newest_first(now, Some(HIGHLIGHT_DURATION))
        .filter(|(_, change)| table.is_own && change.cpl == cpl)
    {
        match change.change {
            Change::Inserted | Change::Evicted(_) => inserted.push(change.peer),
            Change::Removed => removed += 1,
            _ => {}
        }
    }

    let mut glyphs: Vec<Span> = bucket
        .iter()
        .flat_map(|bucket| &bucket.entries)
        .map(|entry| {
            let label = if table.is_own {
                StatusLabel::for_peer(scene, &entry.peer)
            } else {
                StatusLabel::for_remote_entry(scene, &entry.peer)
            };
            let stress = if inserted.contains(&entry.peer) { scene.theme.strong } else { Style::new() };
            Span::styled(label.glyph, label.style.patch(stress))
        })
        .collect();
    if let Some(bucket) = layout.named_bucket(cpl) {
        return named_slots(scene, layout, bucket, glyphs);
    }

    if !table.is_own && glyphs.len() > state.session.k {
        glyphs.insert(state.session.k, Span::styled("│", theme.strong));
    }
    let free = state.session.k.saturating_sub(glyphs.len());
    glyphs.extend(vec![Span::styled("·", theme.bad.patch(theme.strong)); free.min(removed)]);
    fit_slots(scene, &glyphs, state.session.k, width)
}

/// Puts the name of each peer behind its glyph.
fn named_slots(scene: &Scene, layout: &TableLayout, bucket: &Bucket, glyphs: Vec<Span<'static>>) -> Vec<Span<'static>> {
    let names = entry_names(scene, bucket);
    let name_width = name_width(&names, layout.slots).unwrap_or(0);
    let mut line = Line::default();
    for (slot, (glyph, name)) in glyphs.into_iter().zip(&names).enumerate() {
        let name = name.fit(name_width);
        let padding = layout.name_columns.get(slot).map_or(0, |column| column - text::width(&name));
        line.spans.extend([glyph, Span::raw(format!(" {name}")), Span::raw(" ".repeat(padding + 1))]);
    }
    line.spans.pop();
    line::pad(line, layout.slots).spans
}

/// Lays out a bucket's `capacity` slots in exactly `width` columns: first `glyphs`, then a `·` for each free slot.
///
/// If the slots do not all fit, the free slots are omitted first, and then the last peers are replaced by `…`. The row
/// is never scaled down, so that a glyph always represents a single peer.
fn fit_slots(scene: &Scene, glyphs: &[Span<'static>], capacity: usize, width: usize) -> Vec<Span<'static>> {
    let free = Span::styled("·", scene.theme.frame);
    let capacity = capacity.max(glyphs.len()).max(1);
    if width >= capacity {
        let gap = if width >= 2 * capacity - 1 { " " } else { "" };
        let mut spans = Vec::new();
        for slot in 0..capacity {
            if slot > 0 {
                spans.push(Span::raw(gap));
            }
            spans.push(glyphs.get(slot).unwrap_or(&free).clone());
        }
        spans.push(Span::raw(" ".repeat(width - capacity - gap.len() * (capacity - 1))));
        return spans;
    }

    let mut spans = glyphs.to_vec();
    spans.resize(width, Span::raw(" "));
    if glyphs.len() > width
        && let Some(last) = spans.last_mut()
    {
        *last = Span::styled("…", scene.theme.quiet);
    }
    spans
}
