//! The Records pane: one row per record in this node's store, newest first by default. Below the list are the recently
//! removed or refused records, and an explanation of the selected record.

pub(crate) mod copies;
pub(crate) mod detail;
mod facts;

pub(crate) use facts::format_value;

use std::cmp::Reverse;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use crate::{
    ui::{MAX_FILTERED_RECORDS, Pane, Row, Sort, lists::orders::RecordColumn},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top, to_u16},
            columns::{Column, Columns, KeyText},
            frame::{self, Legend, Searched},
            line::{self, Part, part},
            names::{self, Label},
            prose::Prose,
            text,
        },
    },
};
use kadscope_engine::{
    dht::{PeerId, RemovalReason, Timestamp},
    format::count_to_f64,
    state::records::{
        NextResend, RecordCounts, RecordEntry, RecordIdentity, format_record_counts, format_record_name,
        holders::Holders,
    },
};

pub(crate) const EXPIRED_LABEL: &str = "expired, not yet dropped";
const SHORT_EXPIRED_LABEL: &str = "expired";
/// Shown for a local record that is waiting for a server. It replaces the expiry, since that column is always visible.
const NOT_SENT: &str = "not sent";

/// The minimum height inside the pane at which removed and refused records are shown.
const MIN_HEIGHT_FOR_HISTORY: u16 = 9;
/// Removed and refused records take at most an eighth of the pane.
const HISTORY_HEIGHT_DIVISOR: u16 = 8;
/// The minimum height inside the pane at which the selected record is explained.
const MIN_HEIGHT_FOR_DETAIL: u16 = 12;
/// The minimum height of the list, including its column titles, when a record is explained below it.
const MIN_LIST_HEIGHT: u16 = 4;
/// The width of the expiry column if it only shows times.
const TIME_WIDTH: usize = 8;
/// The width of the expiry column if a record has expired.
const EXPIRED_LABEL_WIDTH: usize = 24;
const MIN_WIDTH_FOR_EXPIRED_LABEL: u16 = 110;
/// The width of the expiry column if copies of a local value have expired at other peers.
const EXPIRED_COPIES_WIDTH: usize = 34;
const MIN_WIDTH_FOR_EXPIRED_COPIES: u16 = 70;
const BAR_FILLED: &str = "━";
const BAR_EMPTY: &str = "·";

pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, ui, theme, .. } = *scene;
    let inside = frame::draw(canvas, area, scene, Pane::Records, title(scene));
    if state.records.is_empty() {
        let list_area = draw_history(canvas, inside, scene);
        let message = if state.program.is_store_unreadable {
            "The program uses a custom store, which is not read by default. Enable `Tap::read_store` if the store \
             implements `records` and `provided`."
        } else if state.session.program.is_some() {
            "The store is empty."
        } else if ui.is_replay() {
            "The store is empty at this point in the recording."
        } else if state.stores_only_signed_values {
            "The store is empty. Use `provide KEY` to add a record. This network stores only signed values."
        } else {
            "The store is empty. Use `put KEY VALUE` or `provide KEY` to add a record. Other peers also store \
             records here when this node is among the closest to the key."
        };
        Prose::new(message).draw(canvas, list_area, scene, Style::new());
        return;
    }

    let mut rows = ui.record_rows(ui.anchor_for(Pane::Records), state, scene.demo);
    let first_row = if rows.current.is_none() { rows.below.next() } else { None };
    let explained = if has_detail(scene, inside) { rows.current.or(first_row).map(|(_, record)| record) } else { None };
    rows.below = Box::new(first_row.into_iter().chain(rows.below));

    let history = history_lines(scene, inside);
    let list_height = match explained {
        Some(_) => to_u16(1 + state.records.len())
            .max(inside.height / 4)
            .min(inside.height * 2 / 5 - to_u16(history.len()))
            .max(MIN_LIST_HEIGHT),
        None => inside.height - to_u16(history.len()),
    };
    let (list_area, rest) = split_top(inside, list_height);
    let detail_area = canvas.write_above(rest, history);

    let mut window = frame::visible_rows(scene, Pane::Records, list_area, rows);
    if window.rows.is_empty() {
        let searched = Searched::new(state.records.len(), MAX_FILTERED_RECORDS);
        return frame::draw_no_match(canvas, list_area, scene, "record", searched);
    }
    if frame::filter(scene, Pane::Records).is_none() {
        window.overflow.hidden = Some(state.records.len() - window.rows.len());
    }
    draw_rows(canvas, list_area, scene, window.rows, explained.is_some());

    let (legend, overflow) = match explained {
        Some(record) => {
            let list_note = window.overflow.hint().unwrap_or_default();
            detail::detail(&scene.with_ids(), record, padded(inside).width).draw(canvas, detail_area, scene, &list_note)
        }
        None => (Legend::default(), window.overflow),
    };
    let times = Legend::default().with(BAR_FILLED, theme.good, "TTL left").with(BAR_EMPTY, theme.quiet, "elapsed");
    let legend = legend.merged(times.with("~", theme.quiet, "estimated").drawn_in(canvas, list_area));
    frame::draw_legend(canvas, area, scene, &legend, overflow);
}

/// Returns whether the pane has an explanation of a record below the list. During a presentation or a script, the
/// explanation appears only if the user has selected a record.
fn has_detail(scene: &Scene, inside: Rect) -> bool {
    let is_record_selected = frame::has_focus(scene, Pane::Records) && scene.ui.selected_row(Pane::Records).is_some();
    inside.height >= MIN_HEIGHT_FOR_DETAIL && !scene.hides.details && (!scene.hides.extras || is_record_selected)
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
    draw_rows(canvas, list_area, scene, rows.collect(), false);
    canvas.drawn.max_scroll = to_u16(max_scroll);
}

/// Draws the recently removed and refused records at the bottom of `area`. Returns the remaining area above them.
fn draw_history(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let lines = history_lines(scene, area);
    let height = u16::try_from(lines.len()).unwrap_or(0);
    let [list_area, history_area] = Layout::vertical([Constraint::Fill(1), Constraint::Length(height)]).areas(area);
    canvas.write_lines(history_area, lines);
    list_area
}

/// Draws records as a table. If `has_detail` is true, the publisher column is omitted, because the explanation below
/// the table names the publisher.
fn draw_rows(canvas: &mut Canvas, area: Rect, scene: &Scene, rows: Vec<(Row, &RecordEntry)>, has_detail: bool) {
    let has_expired_record = rows.iter().any(|(_, record)| record.is_expired(scene.now));
    let has_expired_copies = rows.iter().any(|(_, record)| expired_copies(scene, record).is_some());
    let (expiry_width, max_expiry_width) = match (has_expired_copies, has_expired_record) {
        (true, _) if area.width >= MIN_WIDTH_FOR_EXPIRED_COPIES => (EXPIRED_COPIES_WIDTH, EXPIRED_COPIES_WIDTH),
        (_, true) if area.width >= MIN_WIDTH_FOR_EXPIRED_LABEL => (EXPIRED_LABEL_WIDTH, EXPIRED_LABEL_WIDTH),
        (_, true) => (TIME_WIDTH, EXPIRED_LABEL_WIDTH),
        (_, false) => (TIME_WIDTH, TIME_WIDTH),
    };
    let max_key_width = usize::from(area.width / 6).max(12);

    let Scene { state, now, .. } = *scene;
    let short_name = |peer: PeerId| names::short(scene, &peer);
    let claims_width = names::claims_width(scene);
    let sort = if scene.ui.top_page().is_none() { scene.ui.orders().records } else { Sort::default() };
    Columns::<&RecordEntry>::styled(|record| record_style(scene, record))
        .with(Column::text("key").sorts(sort, RecordColumn::Key).width(10).up_to(max_key_width), |record, _| {
            KeyText(scene.state.key_label(&record.identity.key))
        })
        .with(Column::text("value or provider").expendability(2).fill(), |record, width| {
            format_content(scene, record, width)
        })
        .with(
            Column::number("size")
                .expendability(5)
                .sorts(sort, RecordColumn::Size)
                .width(7)
                .pinned_if(sort.column == RecordColumn::Size),
            |record, _| record.identity.provider().is_none().then(|| format!("{} B", record.size)),
        )
        .with(
            Column::text("origin").expendability(3).width(18 + claims_width).up_to(22 + claims_width),
            |record, width| {
                let origin = if let Some(replacement) = &record.replacement {
                    Span::styled(format!("replaced by {}", short_name(replacement.publisher)), scene.theme.active)
                } else {
                    let origin = state.format_origin(record.origin(), record.sender().map(short_name).as_deref());
                    Span::styled(origin, record_style(scene, record))
                };
                line::truncate(origin.into(), width)
            },
        )
        .with(
            Column::text("publisher").expendability(6).width(10).up_to(12 + claims_width).only_if(!has_detail),
            |record, width| record.publisher.map(|peer| Label::short(scene, &peer).fit(width)),
        )
        .with(Column::text("TTL left").expendability(4).up_to(12), |record, width| ttl_bar(scene, record, width))
        .with(
            Column::number("expires")
                .expendability(1)
                .sorts(sort, RecordColumn::Expiry)
                .width(expiry_width)
                .up_to(max_expiry_width),
            |record, width| format_expiry(scene, record, width),
        )
        .with(Column::number("republish").expendability(7).width(9).only_if(scene.knows_settings()), |record, _| {
            match state.records.schedule.next_resend(record, &state.session, now) {
                NextResend::At(at) => format!("~{}", text::format_remaining(at.since(now))),
                NextResend::Unknown => "not known".to_owned(),
                NextResend::Never => "–".to_owned(),
            }
        })
        .draw(canvas, area, scene, Pane::Records, rows);
}

/// Returns a record's value or, for a provider record, a text such as `provided by n3`. That text becomes `(provider)`
/// if it does not fit in `width`.
pub(crate) fn format_content(scene: &Scene, record: &RecordEntry, width: usize) -> String {
    const PREFIX: &str = "provided by ";

    let Some(provider) = record.identity.provider() else { return format_value(record) };
    let name = names::NameFirst::new(scene, &provider, Label::short_or_you(scene, &provider));
    let sentence = PREFIX.to_owned() + &name.fit(width.saturating_sub(PREFIX.len()));
    if text::width(&sentence) <= width { sentence } else { "(provider)".to_owned() }
}

pub(crate) fn record_style(scene: &Scene, record: &RecordEntry) -> Style {
    if scene.state.is_unsent(record) {
        scene.theme.mark
    } else if record.is_highlighted(scene.now) {
        scene.theme.good.patch(scene.theme.strong)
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
        title.push(part(1, format_record_counts(values, providers), theme.quiet));
    }
    match scene.ui.orders().records {
        Sort { column: RecordColumn::Arrival, is_reversed: false } => {}
        Sort { column: RecordColumn::Arrival, is_reversed: true } => title.push(part(1, "oldest first", theme.quiet)),
        _ if records.len() > MAX_FILTERED_RECORDS => {
            title.push(part(1, format!("newest {MAX_FILTERED_RECORDS} sorted"), theme.active));
        }
        _ => {}
    }
    if !state.unsent_records.is_empty() {
        title.push(part(1, format!("{} waiting for a peer", state.unsent_records.len()), theme.mark));
    }
    if records.unlisted_count > 0 {
        title.push(part(2, format!("{} more, not listed", records.unlisted_count), theme.active));
    }
    title
}

/// Returns the remaining part of the TTL as a bar.
fn ttl_bar(scene: &Scene, record: &RecordEntry, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let Some(expires) = record.expires_at else {
        let are_copies_expired = remote_copies(scene, record).is_some_and(|copies| copies.are_all_expired());
        let glyph = if are_copies_expired { BAR_EMPTY } else { BAR_FILLED };
        return Line::styled(glyph.repeat(width), theme.quiet);
    };

    let ttl_secs = state.session.record_ttl.as_secs_f64().max(1.0);
    let fraction = text::round_up_remaining(expires.since(now)).as_secs_f64() / ttl_secs;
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
        Some(at) => text::format_remaining(at.since(scene.now)),
    }
}

/// Describes how many copies of this node's own value have expired on other peers, as in
/// `2 of 5 copies expired 10 s ago`. Returns `None` if no copy has expired.
pub(crate) fn expired_copies(scene: &Scene, record: &RecordEntry) -> Option<String> {
    remote_copies(scene, record)?.describe_expired(scene.now)
}

/// Returns what is known about a value's copies on other peers, or `None` unless `record` is this node's own value.
fn remote_copies(scene: &Scene, record: &RecordEntry) -> Option<Holders> {
    let is_own_value = record.expires_at.is_none() && record.identity.provider().is_none();
    is_own_value.then(|| scene.holders(record))
}

/// A record that was recently removed or refused.
struct HistoryEntry {
    at: Timestamp,
    marker: Span<'static>,
    description: String,
}

/// Returns one line for each record that was removed or refused within the last minute, and for a program's latest
/// rejected calls, newest first. The oldest lines are dropped if there is no room for them.
fn history_lines(scene: &Scene, area: Rect) -> Vec<Line<'static>> {
    let Scene { state, theme, now, .. } = *scene;
    if area.height < MIN_HEIGHT_FOR_HISTORY {
        return Vec::new();
    }

    let mut entries = Vec::new();
    // Skip this node's values that a peer has replaced, because their rows in the table already say `replaced by`.
    let is_marked =
        |identity: &RecordIdentity| state.records.find(identity).is_some_and(|record| record.replacement.is_some());
    for removed in state.records.recently_removed(now).filter(|removed| !is_marked(&removed.record.identity)) {
        let mut subject = item_name(scene, &removed.record.identity);
        let mut replaced_by = None;
        if removed.reason == Some(RemovalReason::Replaced) {
            subject = format!("{subject} “{}”", text::escape_truncated(&format_value(&removed.record), 20));
            replaced_by =
                state.records.replacement_for(removed).map(|arrival| arrival.sender.unwrap_or(state.session.peer));
        }
        let replaced_by = replaced_by.map(|peer| names::short_or_you(scene, &peer));
        let description = format_removal(
            &subject,
            removed.reason,
            replaced_by.as_deref(),
            &text::format_ago(removed.removed_at, now),
        );
        entries.push(HistoryEntry { at: removed.removed_at, marker: Span::styled(" - ", theme.quiet), description });
    }
    for (at, call) in &state.program.rejected_calls {
        let description = format!("{}: {call}", text::format_ago(*at, now));
        entries.push(HistoryEntry { at: *at, marker: Span::styled(" ✗ ", theme.bad), description });
    }
    let is_listed_as_call = |sender: PeerId| sender == state.session.peer && !state.program.rejected_calls.is_empty();
    for refused in state.records.recently_refused(now).filter(|refused| !is_listed_as_call(refused.sender)) {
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

/// Returns a record's name: its key, followed by the provider if there is one, as in `film (provider n3)`.
pub(crate) fn item_name(scene: &Scene, item: &RecordIdentity) -> String {
    let provider = item.provider().map(|peer| names::short(scene, &peer));
    let key = scene.state.key_label(&item.key);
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
    let replaced_by = replaced_by.map_or_default(|replaced_by| format!(" by {replaced_by}"));
    let suffix = if reason == Some(RemovalReason::Expired) { " (expired)" } else { "" };
    format!("{subject} {verb}{replaced_by} {ago}{suffix}")
}
