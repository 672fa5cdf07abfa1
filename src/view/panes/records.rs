//! The node's store: one row per record, the latest first. Below it are the records removed or refused lately.

use std::{cmp::Reverse, time::Duration};

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{MAX_FILTERED_RECORDS, Pane, Row},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, to_u16},
            columns::{Columns, KeyText},
            frame::{self, Legend, Searched},
            line::{Part, part},
            names, text,
        },
    },
};
use kadscope_engine::{
    dht::{Key, PeerId, Position, RemovalReason, SignedValue, Timestamp, hex, name},
    format::{count_to_f64, format_countdown, value_as_text},
    state::{
        State,
        records::{
            NextResend, RecordCounts, RecordEntry, RecordIdentity, copy_expiry::KnownCopies, format_record_counts,
            format_record_name, format_record_origin,
        },
    },
};

pub(crate) const EXPIRED_LABEL: &str = "expired, not yet dropped";
const SHORT_EXPIRED_LABEL: &str = "expired";
/// Shown for a local record that is waiting for a server. It replaces the expiry, since that column is always visible.
const NOT_SENT: &str = "not sent";

/// Removed and refused records are only shown if the inside of the pane is at least this high.
const MIN_HEIGHT_FOR_HISTORY: u16 = 9;
/// Removed and refused records take at most a quarter of the pane.
const HISTORY_HEIGHT_DIVISOR: u16 = 4;
/// The width of the expiry column if it only shows times.
const TIME_WIDTH: usize = 8;
/// The width of the expiry column if a record has expired.
const EXPIRED_LABEL_WIDTH: usize = 24;
const MIN_WIDTH_FOR_EXPIRED_LABEL: u16 = 110;
/// The width of the expiry column if copies of a local value have expired at other peers.
const EXPIRED_COPIES_WIDTH: usize = 34;
const MIN_WIDTH_FOR_EXPIRED_COPIES: u16 = 70;
/// Remaining times above this threshold are rounded up to a multiple of [`COARSE_STEP_SECS`].
const COARSE_STEP_THRESHOLD: Duration = Duration::from_secs(60);
const COARSE_STEP_SECS: u64 = 5;
const BAR_FILLED: &str = "━";
const BAR_EMPTY: &str = "·";

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, ui, theme, .. } = *scene;
    let inside = frame::draw(canvas, area, scene, Pane::Records, title(scene));
    let list_area = draw_history(canvas, inside, scene);
    if state.records.is_empty() {
        let message = if state.program.is_store_unreadable {
            "The program uses a custom store, which is not read by default. Enable `Tap::read_store` if the store \
             implements `records` and `provided`."
        } else if state.session.program.is_some() {
            "The store is empty."
        } else if ui.is_replay() {
            "The store is empty at this point in the recording."
        } else {
            "The store is empty. Use `put KEY VALUE` or `provide KEY` to add a record. Other peers also store \
             records here when this node is among the closest to the key."
        };
        frame::draw_message(canvas, list_area, Style::new(), message);
        return;
    }

    let rows = ui.record_rows(ui.anchor_for(Pane::Records), state, scene.demo);
    let window = frame::visible_rows(scene, Pane::Records, list_area, rows);
    if window.rows.is_empty() {
        frame::draw_no_match(
            canvas,
            list_area,
            scene,
            "record",
            Searched::new(state.records.len(), MAX_FILTERED_RECORDS),
        );
        return;
    }
    draw_rows(canvas, list_area, scene, window.rows);
    let legend = Legend::default()
        .with(BAR_FILLED, theme.good, "TTL left")
        .with(BAR_EMPTY, theme.quiet, "elapsed")
        .with("~", theme.quiet, "estimated");
    frame::draw_legend(canvas, area, scene, &legend, window.overflow);
}

/// Draws the store of the node in `scene` within the frame of a page. Also sets how far the page can be scrolled.
pub(crate) fn draw_node_store(canvas: &mut Canvas, inside: Rect, scene: &Scene) {
    let records = &scene.state.records;
    let list_area = draw_history(canvas, inside, scene);
    if records.is_empty() {
        frame::draw_message(canvas, list_area, Style::new(), "Its store is empty.");
        return;
    }

    let height = usize::from(list_area.height.saturating_sub(1));
    let max_scroll = records.len().saturating_sub(height);
    let first_visible = usize::from(scene.ui.page_scroll()).min(max_scroll);
    let rows = records.iter().skip(first_visible).take(height).map(|(id, record)| (Row::Record(id), record));
    draw_rows(canvas, list_area, scene, rows.collect());
    canvas.drawn.max_scroll = to_u16(max_scroll);
}

/// Draws removed and refused records at the bottom of an area. Returns the rest of it.
fn draw_history(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let lines = if area.height >= MIN_HEIGHT_FOR_HISTORY { history_lines(scene, area) } else { Vec::new() };
    let height = u16::try_from(lines.len()).unwrap_or(0);
    let [list_area, history_area] = Layout::vertical([Constraint::Fill(1), Constraint::Length(height)]).areas(area);
    canvas.write_lines(history_area, lines);
    list_area
}

fn draw_rows(canvas: &mut Canvas, area: Rect, scene: &Scene, rows: Vec<(Row, &RecordEntry)>) {
    let has_expired_record = rows.iter().any(|(_, record)| record.is_expired(scene.now));
    let has_expired_copies = rows.iter().any(|(_, record)| expired_copies(scene, record).is_some());
    let expiry_widths = match (has_expired_copies, has_expired_record) {
        (true, _) if area.width >= MIN_WIDTH_FOR_EXPIRED_COPIES => [EXPIRED_COPIES_WIDTH, EXPIRED_COPIES_WIDTH],
        (_, true) => [
            if area.width >= MIN_WIDTH_FOR_EXPIRED_LABEL { EXPIRED_LABEL_WIDTH } else { TIME_WIDTH },
            EXPIRED_LABEL_WIDTH,
        ],
        (_, false) => [TIME_WIDTH, TIME_WIDTH],
    };

    let Scene { state, now, .. } = *scene;
    let neighbors = Neighbors::new(state);
    let short_name = |peer: PeerId| names::short(scene, &peer);
    Columns::<&RecordEntry>::styled(|record| record_style(scene, record))
        .text("key", [10, usize::from(area.width / 6).max(12)], 0, |record, _| {
            KeyText(name::display_key(&record.identity.key))
        })
        .text("kind", [8, 8], 3, |record, _| if record.identity.provider().is_some() { "provider" } else { "value" })
        .text("value or provider", [10, usize::MAX], 2, |record, _| {
            record.identity.provider().map_or_else(|| format_value(record), short_name)
        })
        .number("size", [6, 6], 8, |record, _| record.identity.provider().is_none().then(|| record.size.to_string()))
        .text("origin", [17, 22], 4, |record, _| {
            format_record_origin(record.origin(), record.sender().map(short_name).as_deref())
        })
        .text("publisher", [9, 12], 7, |record, _| record.publisher.map(short_name))
        .text("rank", [9, 9], 6, |record, _| neighbors.format_rank(&record.identity.key))
        .text("TTL left", [8, 8], 5, |record, width| ttl_bar(scene, record, width))
        .number("expires", expiry_widths, 1, |record, width| format_expiry(scene, record, width))
        .number("resend", [8, 8], 9, |record, _| {
            match state.records.schedule.next_resend(record, &state.session, now) {
                NextResend::At(at) => format!("~{}", format_remaining(at.since(now))),
                NextResend::Never => "–".to_owned(),
            }
        })
        .draw(canvas, area, scene, Pane::Records, rows);
}

pub(crate) fn record_style(scene: &Scene, record: &RecordEntry) -> Style {
    if record.is_highlighted(scene.now) {
        scene.theme.good.patch(scene.theme.strong)
    } else if scene.state.is_unsent(record) {
        scene.theme.mark
    } else if record.is_expired(scene.now) {
        scene.theme.quiet
    } else {
        Style::new()
    }
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let records = &state.records;
    let mut title = vec![part(0, "Records", theme.strong)];
    if !records.is_empty() {
        let RecordCounts { values, providers } = records.counts();
        title.push(part(1, format_record_counts(values, providers), theme.strong));
    }
    if !state.unsent_records.is_empty() {
        title.push(part(1, format!("{} waiting for a server", state.unsent_records.len()), theme.mark));
    }
    if records.unlisted_count > 0 {
        title.push(part(2, format!("{} more, not listed", records.unlisted_count), theme.active));
    }
    title
}

/// Returns a value as text, or in hex.
pub(crate) fn format_value(record: &RecordEntry) -> String {
    let Some(value) = record.value.as_deref() else { return "…".to_owned() };
    let signed = SignedValue::decode(&record.identity.key, value).map(|signed| signed.to_string());
    signed.or_else(|| value_as_text(value)).unwrap_or_else(|| hex(value))
}

/// The positions of this node and of the peers in its table, computed once per frame.
pub(crate) struct Neighbors {
    local: Position,
    others: Vec<Position>,
    k: usize,
}

impl Neighbors {
    pub(crate) fn new(state: &State) -> Self {
        let entries = state.buckets.iter().flat_map(|bucket| &bucket.entries);
        let others = entries.map(|entry| state.peers.position(&entry.peer)).collect();
        Self { local: state.position, others, k: state.session.k }
    }

    /// Returns this node's rank by distance to `key`, where 1 is the closest.
    pub(crate) fn rank(&self, key: &Key) -> usize {
        let key = key.position();
        let local_distance = self.local.distance(&key);
        1 + self.others.iter().filter(|other| other.distance(&key) < local_distance).count()
    }

    /// Formats this node's rank. The number is only shown if the node is among the k closest.
    fn format_rank(&self, key: &Key) -> String {
        match self.rank(key) {
            rank if rank <= self.k => format!("#{rank} of {}", self.k),
            _ => "beyond k".to_owned(),
        }
    }
}

/// Returns the remaining part of the TTL as a bar.
fn ttl_bar(scene: &Scene, record: &RecordEntry, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let Some(expires) = record.expires_at else {
        let are_copies_expired = remote_copies(scene, record).is_some_and(|copies| copies.are_all_expired(now));
        let glyph = if are_copies_expired { BAR_EMPTY } else { BAR_FILLED };
        return Line::styled(glyph.repeat(width), theme.quiet);
    };

    let ttl_secs = state.session.record_ttl.as_secs_f64().max(1.0);
    let fraction = round_up_remaining(expires.since(now)).as_secs_f64() / ttl_secs;
    let filled = text::bar_columns((fraction * count_to_f64(width)).ceil()).min(width);
    let style = if record.is_highlighted(now) { theme.good.patch(theme.strong) } else { theme.good };
    Line::from(vec![
        Span::styled(BAR_FILLED.repeat(filled), style),
        Span::styled(BAR_EMPTY.repeat(width - filled), theme.quiet),
    ])
}

/// Returns the time until a record expires, in at most `max_width` columns.
pub(crate) fn format_expiry(scene: &Scene, record: &RecordEntry, max_width: usize) -> String {
    match record.expires_at {
        _ if scene.state.is_unsent(record) => NOT_SENT.to_owned(),
        None => {
            let copies = expired_copies(scene, record).filter(|label| text::width(label) <= max_width);
            copies.unwrap_or_else(|| "never".to_owned())
        }
        Some(at) if at <= scene.now => {
            let labels = [EXPIRED_LABEL, SHORT_EXPIRED_LABEL];
            labels.into_iter().find(|label| text::width(label) <= max_width).unwrap_or_default().to_owned()
        }
        Some(at) => format_remaining(at.since(scene.now)),
    }
}

/// Returns how many copies of this node's own value have expired at other peers; `None` if none has.
pub(crate) fn expired_copies(scene: &Scene, record: &RecordEntry) -> Option<String> {
    remote_copies(scene, record)?.describe_expired(scene.now)
}

/// Returns the copies of this node's own value at other peers.
fn remote_copies(scene: &Scene, record: &RecordEntry) -> Option<KnownCopies> {
    let is_own_value = record.expires_at.is_none() && record.identity.provider().is_none();
    is_own_value.then(|| scene.state.known_copies(&record.identity.key))
}

/// Rounds a remaining time up: to seconds below a minute, then to larger steps, so that an idle screen rarely changes.
fn round_up_remaining(remaining: Duration) -> Duration {
    let seconds = remaining.as_secs() + u64::from(remaining.subsec_nanos() > 0);
    let step = if remaining <= COARSE_STEP_THRESHOLD { 1 } else { COARSE_STEP_SECS };
    Duration::from_secs(seconds.div_ceil(step) * step)
}

/// Returns a remaining time as `0:42` or `1:25`, and from an hour on as `47 h`.
pub(crate) fn format_remaining(remaining: Duration) -> String {
    format_countdown(round_up_remaining(remaining))
}

/// A record that was recently removed or refused.
struct HistoryEntry {
    at: Timestamp,
    marker: Span<'static>,
    description: String,
}

/// Returns one line for each record that was removed or refused within the last minute, newest first, as far as they fit.
fn history_lines(scene: &Scene, area: Rect) -> Vec<Line<'static>> {
    let Scene { state, theme, now, .. } = *scene;
    let mut entries = Vec::new();
    for removed in state.records.recently_removed(now) {
        let mut subject = item_name(scene, &removed.record.identity);
        let mut replaced_by = None;
        if removed.reason == Some(RemovalReason::Replaced) {
            subject = format!("{subject} “{}”", text::escape_truncated(&format_value(&removed.record), 20));
            replaced_by =
                state.records.replacement_for(removed).map(|arrival| arrival.sender.unwrap_or(state.session.peer));
        }
        let replaced_by = replaced_by.map(|peer| names::short(scene, &peer));
        let description = format_removal(
            &subject,
            removed.reason,
            replaced_by.as_deref(),
            &text::format_ago(removed.removed_at, now),
        );
        entries.push(HistoryEntry { at: removed.removed_at, marker: Span::styled(" × ", theme.quiet), description });
    }
    for refused in state.records.recently_refused(now) {
        let sender = names::short(scene, &refused.sender);
        let subject = item_name(scene, &refused.identity);
        let ago = text::format_ago(refused.refused_at, now);
        let description = format!("{subject} from {sender} was refused {ago}: {}", refused.failure);
        entries.push(HistoryEntry { at: refused.refused_at, marker: Span::styled(" ✗ ", theme.bad), description });
    }
    entries.sort_by_key(|entry| Reverse(entry.at));
    entries.truncate(usize::from(area.height / HISTORY_HEIGHT_DIVISOR));

    let width = usize::from(area.width).saturating_sub(4);
    entries
        .into_iter()
        .map(|entry| {
            let description = text::escape_truncated(&entry.description, width);
            Line::from(vec![entry.marker, Span::styled(description, theme.quiet)])
        })
        .collect()
}

/// Returns the name of a value or a provider record.
pub(crate) fn item_name(scene: &Scene, item: &RecordIdentity) -> String {
    let provider = item.provider().map(|peer| names::short(scene, &peer));
    let key = name::display_key(&item.key);
    format_record_name(&text::escape_key(&key, 40), provider.as_deref())
}

pub(crate) fn format_removal(
    subject: &str,
    reason: Option<RemovalReason>,
    replaced_by: Option<&str>,
    ago: &str,
) -> String {
    let verb = match reason {
        Some(RemovalReason::Expired | RemovalReason::Removed) => "was removed",
        Some(RemovalReason::Replaced) => "was replaced",
        None => "disappeared",
    };
    let replaced_by = replaced_by.map(|replaced_by| format!(" by {replaced_by}")).unwrap_or_default();
    let suffix = if reason == Some(RemovalReason::Expired) { " (expired)" } else { "" };
    format!("{subject} {verb}{replaced_by} {ago}{suffix}")
}
