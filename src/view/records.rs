//! The node's store: one row per record, the latest first. Below it are the records removed or refused lately.

mod page;

pub(super) use page::{write, write_of};

use std::time::Duration;

use ratatui::{
    layout::{Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span},
};

use super::{
    Scene,
    canvas::Canvas,
    columns::{Columns, KeyText},
    line::{Part, part},
    names,
    pane::{self, Legend, Searched},
    text,
};
use crate::ui::{MAX_FILTERED, Pane, Row};
use kadscope_engine::{
    dht::{Key, PeerId, Position, RemovalReason, SignedValue, approximately, as_text, hex, name},
    state::{
        State,
        copy_expiry::KnownCopies,
        records::{Again, Item, KeptRecord, record_called, record_came, records_counts},
    },
};

const EXPIRED: [&str; 2] = ["expired, not yet dropped", "expired"];
/// Replaces the expiry of an own record that is waiting for a server. That column is shown at every width.
const NOT_SENT: &str = "not sent";

/// Minimum height within the frame for removed and refused records.
const TALL: u16 = 9;
/// They take at most the height divided by this.
const SHARE: u16 = 4;
/// Width of the column with the remaining time: for a time, and for the words if it has expired.
const TIME: usize = 8;
const OVER: usize = 24;
/// Minimum width for showing those words in full.
const WIDE: u16 = 110;
/// Width of that column if copies of an own value have expired, and the minimum width for showing that.
const COPIES: usize = 34;
const ROOM: u16 = 70;
/// Above a minute, the remaining time is shown in steps of this many seconds.
const MINUTE: Duration = Duration::from_secs(60);
const STEP: u64 = 5;
/// The full and the empty part of a bar.
const FULL: &str = "━";
const GONE: &str = "·";

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { state, ui, theme, .. } = *scene;
    let inside = pane::draw(canvas, area, scene, Pane::Records, title(scene));
    let list = draw_past(canvas, inside, scene);
    if state.records.is_empty() {
        let words = if state.program.is_store_closed {
            "The program has a store of its own, which is not read. `Tap::read_store` allows it, if the store's `records` \
             and `provided` work."
        } else if state.session.program.is_some() {
            "The store is empty."
        } else if ui.is_replay() {
            "The store is empty at this point of the recording."
        } else {
            "The store is empty. `put KEY VALUE` and `provide KEY` store a record here. Other peers send records when \
             this node is among the closest to their keys."
        };
        pane::draw_message(canvas, list, Style::new(), words);
        return;
    }
    let rows = ui.records(ui.place_in(Pane::Records), state, scene.demo);
    let window = pane::visible_rows(scene, Pane::Records, list, rows);
    if window.rows.is_empty() {
        return pane::draw_no_match(canvas, list, scene, "record", Searched::new(state.records.len(), MAX_FILTERED));
    }
    draw_rows(canvas, list, scene, window.rows);
    let legend = Legend::default().with(FULL, theme.good, "TTL left").with(GONE, theme.quiet, "elapsed").with(
        "~",
        theme.quiet,
        "estimated",
    );
    pane::draw_legend(canvas, area, scene, &legend, window.overflow);
}

/// Draws the store of the node in `scene` within the frame of a page. Returns how many lines it can be scrolled.
pub(super) fn draw_of(canvas: &mut Canvas, inside: Rect, scene: &Scene) {
    let records = &scene.state.records;
    let above = draw_past(canvas, inside, scene);
    if records.is_empty() {
        pane::draw_message(canvas, above, Style::new(), "Its store is empty.");
        return;
    }
    let height = usize::from(above.height.saturating_sub(1));
    let last = records.len().saturating_sub(height);
    let from = usize::from(scene.ui.scroll()).min(last);
    let rows = records.iter().skip(from).take(height).map(|(id, record)| (Row::Record(id), record));
    draw_rows(canvas, above, scene, rows.collect());
    canvas.drawn.max_scroll = u16::try_from(last).unwrap_or(u16::MAX);
}

/// Draws removed and refused records at the bottom of an area. Returns the rest of it.
fn draw_past(canvas: &mut Canvas, room: Rect, scene: &Scene) -> Rect {
    let past = if room.height >= TALL { past(scene, room) } else { Vec::new() };
    let height = u16::try_from(past.len()).unwrap_or(0);
    let [list, below] = Layout::vertical([Constraint::Fill(1), Constraint::Length(height)]).areas(room);
    canvas.write(below, past);
    list
}

fn draw_rows(canvas: &mut Canvas, area: Rect, scene: &Scene, rows: Vec<(Row, &KeptRecord)>) {
    let is_over = rows.iter().any(|(_, record)| record.is_expired(scene.now));
    let are_copies_over = rows.iter().any(|(_, record)| expired_copies(scene, record).is_some());
    let expires = match (are_copies_over, is_over) {
        (true, _) if area.width >= ROOM => [COPIES, COPIES],
        (_, true) => [if area.width >= WIDE { OVER } else { TIME }, OVER],
        (_, false) => [TIME, TIME],
    };
    let Scene { state, now, .. } = *scene;
    let neighbors = Neighbors::of(state);
    let short = |peer: PeerId| names::short(scene, &peer);
    Columns::<&KeptRecord>::styled(|record| style(scene, record))
        .text("key", [10, usize::from(area.width / 6).max(12)], 0, |record, _| KeyText(name::spoken(&record.item.key)))
        .text("kind", [8, 8], 3, |record, _| if record.item.provider().is_some() { "provider" } else { "value" })
        .text("value or provider", [10, usize::MAX], 2, |record, _| {
            record.item.provider().map_or_else(|| look_at(record), short)
        })
        .number("size", [6, 6], 8, |record, _| record.item.provider().is_none().then(|| record.size.to_string()))
        .text("origin", [17, 22], 4, |record, _| record_came(record.how(), record.from().map(short).as_deref()))
        .text("publisher", [9, 12], 7, |record, _| record.publisher.map(short))
        .text("rank", [9, 9], 6, |record, _| neighbors.said(&record.item.key))
        .text("TTL left", [8, 8], 5, |record, width| life(scene, record, width))
        .number("expires", expires, 1, |record, width| left(scene, record, width))
        .number("resend", [8, 8], 9, |record, _| match state.records.stores.again(record, &state.session, now) {
            Again::At(at) => format!("~{}", clock(at.since(now))),
            Again::Never => "–".to_owned(),
        })
        .draw(canvas, area, scene, Pane::Records, rows);
}

fn style(scene: &Scene, record: &KeptRecord) -> Style {
    match record {
        lit if lit.is_lit(scene.now) => scene.theme.good.patch(scene.theme.strong),
        unsent if scene.state.is_unsent(unsent) => scene.theme.mark,
        over if over.is_expired(scene.now) => scene.theme.quiet,
        _ => Style::new(),
    }
}

fn title(scene: &Scene) -> Vec<Part> {
    let Scene { state, theme, .. } = *scene;
    let records = &state.records;
    let mut title = vec![part(0, "Records", theme.strong)];
    if !records.is_empty() {
        let [values, providers] = records.counts();
        title.push(part(1, records_counts(values, providers), theme.strong));
    }
    if !state.unsent.is_empty() {
        title.push(part(1, format!("{} waiting for a server", state.unsent.len()), theme.mark));
    }
    if records.unlisted > 0 {
        title.push(part(2, format!("{} more, not listed", records.unlisted), theme.active));
    }
    title
}

/// Returns a value as text, or in hex.
fn look_at(record: &KeptRecord) -> String {
    let Some(value) = record.value.as_deref() else { return "…".to_owned() };
    let signed = SignedValue::of(&record.item.key, value).map(|signed| signed.to_string());
    signed.or_else(|| as_text(value)).unwrap_or_else(|| hex(value))
}

/// The positions of this node and of the peers in its table, computed once per frame.
struct Neighbors {
    us: Position,
    others: Vec<Position>,
    k: usize,
}

impl Neighbors {
    fn of(state: &State) -> Self {
        let entries = state.buckets.iter().flat_map(|bucket| &bucket.entries);
        let others = entries.map(|entry| state.peers.position(&entry.peer)).collect();
        Self { us: state.position, others, k: state.session.k }
    }

    /// Returns the rank of this node among them, the closest to a key first.
    fn rank(&self, key: &Key) -> usize {
        let key = key.position();
        let ours = self.us.distance(&key);
        1 + self.others.iter().filter(|other| other.distance(&key) < ours).count()
    }

    /// Returns that rank as text, if it is within the k closest.
    fn said(&self, key: &Key) -> String {
        match self.rank(key) {
            rank if rank <= self.k => format!("#{rank} of {}", self.k),
            _ => "beyond k".to_owned(),
        }
    }
}

/// Returns the remaining part of the TTL as a bar.
fn life(scene: &Scene, record: &KeptRecord, width: usize) -> Line<'static> {
    let Scene { state, theme, now, .. } = *scene;
    let Some(expires) = record.expires else {
        let are_copies_over = copies(scene, record).is_some_and(|copies| copies.are_all_expired(now));
        return Line::styled(if are_copies_over { GONE } else { FULL }.repeat(width), theme.quiet);
    };
    let whole = state.session.record_ttl.as_secs_f64().max(1.0);
    let share = stepped(expires.since(now)).as_secs_f64() / whole;
    let full = text::bar_columns((share * approximately(width)).ceil()).min(width);
    let style = if record.is_lit(now) { theme.good.patch(theme.strong) } else { theme.good };
    Line::from(vec![Span::styled(FULL.repeat(full), style), Span::styled(GONE.repeat(width - full), theme.quiet)])
}

/// Returns the time until a record expires, in at most `room` columns.
fn left(scene: &Scene, record: &KeptRecord, room: usize) -> String {
    match record.expires {
        _ if scene.state.is_unsent(record) => NOT_SENT.to_owned(),
        None => {
            let copies = expired_copies(scene, record).filter(|words| text::width(words) <= room);
            copies.unwrap_or_else(|| "never".to_owned())
        }
        Some(at) if at <= scene.now => {
            EXPIRED.iter().find(|words| text::width(words) <= room).unwrap_or(&"").to_string()
        }
        Some(at) => clock(at.since(scene.now)),
    }
}

/// Returns how many copies of this node's own value have expired at other peers; `None` if none has.
fn expired_copies(scene: &Scene, record: &KeptRecord) -> Option<String> {
    copies(scene, record)?.expired(scene.now)
}

/// Returns the copies of this node's own value at other peers.
fn copies(scene: &Scene, record: &KeptRecord) -> Option<KnownCopies> {
    let is_own_value = record.expires.is_none() && record.item.provider().is_none();
    is_own_value.then(|| scene.state.known_copies(&record.item.key))
}

/// Rounds a remaining time up: to seconds below a minute, then to larger steps, so that an idle screen rarely changes.
fn stepped(left: Duration) -> Duration {
    let seconds = left.as_secs() + u64::from(left.subsec_nanos() > 0);
    let step = if left <= MINUTE { 1 } else { STEP };
    Duration::from_secs(seconds.div_ceil(step) * step)
}

/// Returns a remaining time as `0:42` or `1:25`, and from an hour on as `47 h`.
pub(super) fn clock(left: Duration) -> String {
    let seconds = stepped(left).as_secs();
    if seconds >= 3_600 { text::long(seconds) } else { format!("{}:{:02}", seconds / 60, seconds % 60) }
}

/// Returns the records removed or refused within the last minute, the newest first, as far as there is room.
fn past(scene: &Scene, room: Rect) -> Vec<Line<'static>> {
    let Scene { state, theme, now, .. } = *scene;
    let ago = |at| text::ago(at, now);
    let gone = state.records.just_gone(now).map(|past| {
        let mut what = called(scene, &past.record.item);
        let mut by = None;
        if past.why == Some(RemovalReason::Replaced) {
            what = format!("{what} “{}”", text::clean_cut(&look_at(&past.record), 20));
            by = state.records.after(past).map(|coming| coming.from.unwrap_or(state.session.peer));
        }
        let by = by.map(|by| names::short(scene, &by));
        let words = record_gone(&what, past.why, by.as_deref(), &ago(past.at));
        (past.at, "×", theme.quiet, words)
    });
    let refused = state.records.just_refused(now).map(|refused| {
        let from = names::short(scene, &refused.from);
        let (what, ago) = (called(scene, &refused.item), ago(refused.at));
        (refused.at, "✗", theme.bad, format!("{what} from {from} was refused {ago}: {}", refused.failure))
    });
    let mut all: Vec<_> = gone.chain(refused).collect();
    all.sort_by_key(|(at, ..)| std::cmp::Reverse(*at));
    let width = usize::from(room.width).saturating_sub(4);
    let line = |(_, glyph, style, words): (_, &'static str, Style, String)| {
        let words = text::clean_cut(&words, width);
        Line::from(vec![Span::styled(format!(" {glyph} "), style), Span::styled(words, theme.quiet)])
    };
    all.into_iter().take((room.height / SHARE).into()).map(line).collect()
}

/// Returns the name of a value or a provider record.
fn called(scene: &Scene, item: &Item) -> String {
    let provider = item.provider().map(|peer| names::short(scene, &peer));
    let key = name::spoken(&item.key);
    record_called(&text::clean_key(&key, 40), provider.as_deref())
}

fn record_gone(what: &str, why: Option<RemovalReason>, by: Option<&str>, ago: &str) -> String {
    let did = match why {
        Some(RemovalReason::Expired | RemovalReason::Removed) => "was removed",
        Some(RemovalReason::Replaced) => "was replaced",
        None => "disappeared",
    };
    let by = by.map(|by| format!(" by {by}")).unwrap_or_default();
    let reason = if why == Some(RemovalReason::Expired) { ": expired" } else { "" };
    format!("{what} {did}{by} {ago}{reason}")
}
