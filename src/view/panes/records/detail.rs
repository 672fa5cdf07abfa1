//! The explanation of a record: what is notable about it, its whole value, its history and its known copies.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use super::copies;
use crate::view::{
    Scene,
    widgets::{
        bits,
        detail::Detail,
        line::{self, part},
        names,
        page_writer::{Answer, PageWriter},
        prose::Prose,
        query_status, text,
        xor::{self, Operand},
    },
};
use kadscope_engine::{
    dht::{Kind, MAX_SHOWN, RecordOrigin, Reply, RpcKind, SignedValue, Timestamp, hex},
    format::{format_kind, format_omitted, pluralize, preview_value_with_limit, value_as_text},
    state::{
        Query,
        records::{NextResend, RecordArrival, RecordEntry, Replacement, Transfer, runs_upkeep},
    },
};

/// The minimum width at which the sections are laid out in two columns.
const MIN_WIDTH_FOR_COLUMNS: u16 = 74;
const COLUMN_GAP: u16 = 3;
/// The size in bytes of the largest value that is shown in the left column. A larger value spans the whole width.
const MAX_SHORT_VALUE: usize = 200;
const MAX_HISTORY_ROWS: usize = 8;
const MAX_PREVIEW_CHARS: usize = 24;

pub(super) fn detail(scene: &Scene, record: &RecordEntry, width: u16) -> Detail {
    let theme = scene.theme;
    let mut page = PageWriter::compact(scene, width);
    page.answer(&answer(scene, record));
    let is_long = record.size > MAX_SHORT_VALUE;
    if is_long {
        write_value(&mut page, scene, record);
    }

    let has_columns = width >= MIN_WIDTH_FOR_COLUMNS;
    let column_width = if has_columns { (width - COLUMN_GAP) / 2 } else { width };
    let mut left = PageWriter::compact(scene, column_width);
    if !is_long {
        write_value(&mut left, scene, record);
    }
    write_history(&mut left, scene, record);
    write_distance(&mut left, scene, record);
    let mut right = PageWriter::compact(scene, column_width);
    let legend = copies::write(&mut right, scene, record);
    write_facts(&mut right, scene, record);

    page.blank_line();
    if has_columns {
        page.lines.extend(line::side_by_side(left.lines, (column_width + COLUMN_GAP).into(), right.lines));
    } else {
        page.lines.extend(left.lines);
        page.blank_line();
        page.lines.extend(right.lines);
    }

    let key = &record.identity.key;
    let kind = if record.identity.provider().is_some() { "Provider record" } else { "Record" };
    let title = vec![
        part(
            0,
            format!("{kind} {}", text::escape_key(&scene.state.key_label(key), page.width / 2)),
            theme.strong_accent,
        ),
        part(1, format!("hash {}", bits::format_start(&key.position(), 12, scene.state.id_bits)), theme.quiet),
    ];
    Detail { title, lines: page.lines, legend }
}

pub(crate) fn answer(scene: &Scene, record: &RecordEntry) -> Answer {
    let Scene { state, now, .. } = *scene;
    if let Some(Replacement { publisher, at, .. }) = record.replacement.as_deref() {
        let when = at.map_or_default(|at| format!(" {}", text::format_ago(at, now)));
        let rule = if runs_upkeep(&state.session) {
            "The value that was put last wins."
        } else {
            "A node keeps the last value that it receives for a key, unless it validates such keys."
        };
        return Answer::new(
            format!("{} replaced your value{when}.", names::short(scene, publisher)),
            format!("This node no longer republishes yours. {rule}"),
        );
    }
    if state.is_unsent(record) {
        return Answer::new("No peer has received this record yet.", "It is sent as soon as a peer can store it.");
    }
    if record.is_expired(now) {
        return Answer::new(
            "Expired, but not yet dropped.",
            "libp2p-kad drops an expired record when it next reads it.",
        );
    }

    let expiry = record
        .expires_at
        .map_or("never expires".to_owned(), |at| format!("expires in {}", text::format_remaining(at.since(now))));
    match (record.identity.provider(), record.is_own(&state.session.peer)) {
        (Some(_), true) => Answer::new(
            "You provide this key.",
            format!("The record on this node {expiry}. Those on other peers expire unless they are republished."),
        ),
        (Some(provider), false) => Answer::new(
            format!("{} announced this key.", names::short(scene, &provider)),
            format!("This record {expiry}. Each provider's record has its own expiry."),
        ),
        (None, true) => {
            let expired = super::expired_copies(scene, record);
            let copies = expired
                .map_or("Copies on other peers expire unless they are republished.".to_owned(), |expired| {
                    format!("On other peers, {expired}.")
                });
            Answer::new("You published this value.", format!("The copy on this node {expiry}. {copies}"))
        }
        (None, false) => {
            let headline = match record.publisher.or(record.sender()) {
                Some(peer) => format!("This node stores this value for {}.", names::short(scene, &peer)),
                None => "This node stores this value.".to_owned(),
            };
            Answer::new(headline, format!("This copy {expiry}, unless a peer sends it again."))
        }
    }
}

/// Writes the whole value as text, or else in hex.
pub(crate) fn write_value(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    if record.identity.provider().is_some() {
        return;
    }
    page.heading(&format!("Value, {}", pluralize(record.size, "byte")));
    let Some(value) = record.value.as_deref() else {
        let reason = if record.size > MAX_SHOWN { "is too large to be shown here" } else { "was not reported" };
        let advice = scene.command_hint(" Use `get` to fetch it.");
        return page.advice(scene, &Prose::new("This value ").text(reason).text(".").markup(advice));
    };

    if let Some(signed) = SignedValue::decode(&record.identity.key, value) {
        return page.paragraph(&signed.describe(scene.state.wall_clock_at(scene.now)));
    }
    page.paragraph(&value_as_text(value).unwrap_or_else(|| hex(value)));
}

fn write_distance(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    let key = &record.identity.key;
    let operands =
        [Operand { name: "key", position: key.position() }, Operand { name: "you", position: scene.state.position }];
    page.heading("Distance");
    page.lines.extend(xor::lines(scene, operands, "", page.width));
}

fn write_facts(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    let Scene { state, now, .. } = *scene;
    page.heading("On this node");
    if record.identity.provider().is_none() {
        let publisher = record.publisher.map_or("not set".to_owned(), |peer| names::short_or_you(scene, &peer));
        page.field("publisher", &publisher);
    }
    page.optional_field("sender", record.sender().map(|peer| names::short(scene, &peer)));

    let resend = match state.records.schedule.next_resend(record, &state.session, now) {
        NextResend::At(at) => format!("in about {}", text::format_remaining(at.since(now))),
        NextResend::Unknown => "time not known".to_owned(),
        NextResend::Never => "not by this node".to_owned(),
    };
    page.field("republish", &resend);
}

/// Something that happened to a record. Its time is `None` if it was not observed.
struct HistoryEntry {
    at: Option<Timestamp>,
    arrow: Span<'static>,
    description: String,
}

fn write_history(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    let mut entries = arrivals(scene, record);
    entries.extend(transfers(scene, record));
    entries.extend(requests(scene, record));
    entries.sort_by_key(|entry| Reverse(entry.at));

    page.heading("History");
    for entry in entries.iter().take(MAX_HISTORY_ROWS) {
        let when = entry.at.map_or("earlier".to_owned(), |at| text::format_ago(at, scene.now));
        page.field_line(
            &when,
            Line::from(vec![entry.arrow.clone(), Span::raw(text::escape(&entry.description).into_owned())]),
        );
    }
    if entries.len() > MAX_HISTORY_ROWS {
        page.note(&format_omitted(entries.len() - MAX_HISTORY_ROWS));
    }
}

/// Returns the occasions on which the record was written to the store, newest first.
fn arrivals(scene: &Scene, record: &RecordEntry) -> Vec<HistoryEntry> {
    let replacement = record.replacement.as_deref();
    let to_entry = |arrival: &RecordArrival| {
        let replaced = replacement.filter(|replacement| replacement.at == Some(arrival.at));
        let sender =
            replaced.map(|replaced| replaced.publisher).or(arrival.sender).map(|peer| names::short(scene, &peer));
        let description = match (sender, arrival.origin, replaced) {
            (Some(sender), _, Some(Replacement { own_value: Some(value), .. })) => {
                format!("{sender} replaced your “{}”", preview_value_with_limit(value, MAX_PREVIEW_CHARS))
            }
            (Some(sender), _, Some(_)) => format!("{sender} replaced your value"),
            (Some(sender), RecordOrigin::Replicated, _) => format!("{sender} replicated it"),
            (Some(sender), _, _) => format!("{sender} sent it"),
            (None, RecordOrigin::Typed, _) if scene.state.session.program.is_some() => {
                "the program stored it".to_owned()
            }
            (None, RecordOrigin::Typed, _) => "you stored it here".to_owned(),
            (None, _, _) => "it was already here".to_owned(),
        };
        let arrow = Span::styled(if arrival.sender.is_some() { "← " } else { "  " }, scene.theme.accent);
        HistoryEntry { at: arrival.is_observed.then_some(arrival.at), arrow, description }
    };
    record.arrivals.iter().rev().map(to_entry).collect()
}

fn transfers<'a>(scene: &'a Scene, record: &'a RecordEntry) -> impl Iterator<Item = HistoryEntry> + 'a {
    record.transfers.iter().rev().map(|&(at, transfer)| {
        let arrow = match transfer {
            Transfer::HandedTo(_) => Span::styled("→ ", scene.theme.good),
            Transfer::IgnoredFrom(_) => Span::styled("← ", scene.theme.accent),
        };
        HistoryEntry { at: Some(at), arrow, description: transfer.describe(|peer| names::short(scene, peer)) }
    })
}

/// Returns the requests in which peers fetched the record, and this node's finished queries about its key.
fn requests(scene: &Scene, record: &RecordEntry) -> Vec<HistoryEntry> {
    let Scene { state, theme, .. } = *scene;
    let key = &record.identity.key;
    let kind = if record.identity.provider().is_some() { RpcKind::GetProviders } else { RpcKind::GetValue };

    let for_key =
        state.requests.newest_first().filter(|request| request.kind == kind && request.key.as_ref() == Some(key));
    let fetches =
        for_key.filter(|request| matches!(request.reply, Some(Reply::Value | Reply::Providers(_)))).map(|request| {
            HistoryEntry {
                at: Some(request.at),
                arrow: Span::styled("← ", theme.accent),
                description: format!("{} fetched it", names::short(scene, &request.peer)),
            }
        });
    // Skip the lookups and replications that upkeep runs, because `transfers` already adds their results to the
    // history.
    let is_listed = |query: &&Query| !query.is_upkeep || matches!(query.kind, Kind::Republish | Kind::Reprovide);
    let finished = state.queries.iter().filter(|query| query.key == *key && query.finished.is_some());
    let queries = finished.filter(is_listed).map(|query| HistoryEntry {
        at: query.finished,
        arrow: Span::styled("→ ", theme.good),
        description: format!("{} {}: {}", format_kind(query.kind), query.id, query_status::summary(scene, query)),
    });
    fetches.chain(queries).collect()
}
