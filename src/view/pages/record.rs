//! The page of a record, and the records of another node.

use std::cmp::Reverse;

use ratatui::text::{Line, Span};

use crate::{
    ui::Row,
    view::{
        Scene,
        panes::records::{
            EXPIRED_LABEL, copies, detail, expired_copies, format_expiry, format_removal, format_value, item_name,
            record_style,
        },
        widgets::{names, page_writer::PageWriter, query_status, text},
    },
};
use kadscope_engine::{
    dht::{RecordOrigin, SignedValue, hex},
    format::{format_kind, format_omitted, pluralize, value_as_text},
    state::{
        Query,
        records::{NextResend, RecordEntry, RecordId, runs_upkeep},
    },
};

/// The maximum number of records on another node's page.
const MAX_LISTED_RECORDS: usize = 200;

pub(crate) fn title(scene: &Scene, id: RecordId) -> String {
    let records = &scene.state.records;
    let Some(record) = records.get(id).or_else(|| records.get_removed(id).map(|past| &past.record)) else {
        return "Record".to_owned();
    };
    let kind = if record.identity.provider().is_some() { "Provider record" } else { "Record" };
    format!("{kind} {}", text::escape_key(&scene.state.key_label(&record.identity.key), super::MAX_KEY_WIDTH))
}

/// Writes the page of a record.
pub(crate) fn write(page: &mut PageWriter, scene: &Scene, id: RecordId) {
    let Scene { state, now, .. } = *scene;
    let record = match (state.records.get(id), state.records.get_removed(id)) {
        (Some(record), _) => {
            page.answer(&detail::answer(scene, record));
            record
        }
        (None, Some(past)) => {
            let ago = text::format_ago(past.removed_at, now);
            page.paragraph(&format_removal(&item_name(scene, &past.record.identity), past.reason, None, &ago));
            &past.record
        }
        (None, None) => {
            page.paragraph("This record is no longer in the store, and its details have been discarded.");
            return;
        }
    };

    detail::write_value(page, scene, record);
    page.heading("Details");
    write_details(page, scene, record);
    if state.records.get(id).is_some() {
        write_schedule(page, scene, record);
    }
    if !scene.hides.details {
        copies::write(page, scene, record);
    }
    write_history(page, scene, record);
    write_queries(page, scene, record);
    write_other_formats(page, record);
}

fn write_history(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    page.heading("History");
    let arrivals = record.arrivals.iter().rev().map(|arrival| {
        let from = arrival.sender.map(|from| names::full(scene, &from));
        (arrival.is_observed.then_some(arrival.at), scene.state.format_origin(arrival.origin, from.as_deref()))
    });
    let transfers = record.transfers.iter().rev();
    let transfers = transfers.map(|(at, transfer)| (Some(*at), transfer.describe(|peer| names::full(scene, peer))));
    let mut entries: Vec<_> = arrivals.chain(transfers).collect();
    entries.sort_by_key(|(at, _)| Reverse(*at));

    for (at, description) in entries {
        page.field(&at.map_or("earlier, time unknown".to_owned(), |at| scene.format_time(at)), &description);
    }
    if record.expires_at.is_some() && !runs_upkeep(&scene.state.session) {
        page.blank_line();
        page.paragraph(
            "TTLs are sent in whole seconds. A copy sent in the last second before expiry has TTL 0, which means “no \
             expiry”. The receiver then stores the copy with a full new TTL.",
        );
    }
}

fn write_queries(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    page.heading("Queries for this key");
    let key_queries: Vec<&Query> =
        scene.state.queries.iter().filter(|query| query.key == record.identity.key).collect();
    if key_queries.is_empty() {
        page.paragraph("No recent queries.");
    }
    for query in key_queries {
        let key = text::escape_key(&names::target(scene, query), page.width / 4);
        let label = format!(" {} {} {key}: ", query.id, format_kind(query.kind));
        let max_width = page.width.saturating_sub(text::width(&label) + 2);
        let outcome = text::truncate(&query_status::outcome(scene, query), max_width).into_owned();
        let mut line = Line::from(query_status::glyph(scene, query));
        line.spans.extend([Span::raw(label), Span::raw(outcome)]);
        page.row(Row::Query(query.id), vec![line]);
    }
}

fn write_details(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    let key = scene.state.whole_key(&record.identity.key);
    let cid = record.identity.provider().and_then(|_| scene.state.format_cid(&record.identity.key));
    page.field("key", &key);
    page.optional_field("CID", cid.filter(|cid| *cid != key));
    page.field("position", &hex(record.identity.key.position().bytes()));
    if let Some(provider) = record.identity.provider() {
        page.field("provider", &names::full(scene, &provider));
    } else {
        let publisher = record.publisher.map(|publisher| names::full(scene, &publisher));
        let no_publisher = "none (not set, or removed by the sender's implementation)";
        page.field("publisher", publisher.as_deref().unwrap_or(no_publisher));
    }

    let from = record.sender().map(|from| names::full(scene, &from));
    page.field("origin", &scene.state.format_origin(record.origin(), from.as_deref()));
    if record.arrival_count > 0 {
        page.field(
            "",
            &format!("stored {}", pluralize(usize::try_from(record.arrival_count).unwrap_or(usize::MAX), "time")),
        );
    }

    let was_published_here = record.arrivals.iter().any(|arrival| arrival.origin == RecordOrigin::Typed);
    if was_published_here && record.identity.provider().is_none() && record.publisher.is_none() {
        page.paragraph(
            "This copy has no publisher. The copy replaced this node's own record, so this node has stopped \
             republishing the value.",
        );
    }
    let since = record.first_arrived_at.map(|since| text::format_ago(since, scene.now));
    page.field("stored", since.as_deref().unwrap_or("earlier, time unknown"));
}

/// Writes when a stored record expires and when it will be republished.
fn write_schedule(page: &mut PageWriter, scene: &Scene, record: &RecordEntry) {
    let Scene { state, now, .. } = *scene;

    let expiry = match record.expires_at {
        None => "never".to_owned(),
        Some(at) if at <= now => EXPIRED_LABEL.to_owned(),
        Some(at) => format!("in {}", text::format_remaining(at.since(now))),
    };
    page.field("expires", &expiry);
    page.optional_field("copies", expired_copies(scene, record));

    let resend = match state.records.schedule.next_resend(record, &state.session, now) {
        _ if state.is_unsent(record) => "as soon as a peer can store it; no peer has received it yet".to_owned(),
        NextResend::At(at) if runs_upkeep(&state.session) => {
            format!("in about {}", text::format_remaining(at.since(now)))
        }
        NextResend::At(at) => {
            format!(
                "in about {} (estimated, because kad does not expose its timers)",
                text::format_remaining(at.since(now))
            )
        }
        NextResend::Unknown if !scene.knows_settings() => "unknown (kad does not expose its interval)".to_owned(),
        NextResend::Unknown => "time not known".to_owned(),
        NextResend::Never => "–".to_owned(),
    };
    page.field("republish", &resend);
}

/// Writes the value in further formats: pretty-printed if it is a JSON object or array, and in hex unless the top of
/// the page already shows it in hex.
fn write_other_formats(page: &mut PageWriter, record: &RecordEntry) {
    let Some(value) = record.value.as_deref() else { return };
    let json: Option<serde_json::Value> = serde_json::from_slice(value).ok();
    if let Some(json) = json.filter(|json| json.is_object() || json.is_array()) {
        page.heading("Value as JSON");
        // The lines are truncated rather than wrapped, to keep their indentation.
        for line in format!("{json:#}").lines() {
            page.line(Line::raw(text::escape_truncated(line, page.width)));
        }
    }
    if value_as_text(value).is_some() || SignedValue::decode(&record.identity.key, value).is_some() {
        page.heading("Value in hex");
        page.paragraph(&hex(value));
    }
}

/// Writes the store of the node in `scene`, one line per record.
pub(crate) fn write_node_store(page: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    if state.records.is_empty() {
        page.paragraph("Its store is empty.");
        return;
    }
    for (_, record) in state.records.iter().take(MAX_LISTED_RECORDS) {
        let origin = scene
            .state
            .format_origin(record.origin(), record.sender().map(|from| names::short(scene, &from)).as_deref());
        let value = if record.identity.provider().is_none() { format_value(record) } else { String::new() };
        let label = format!(
            "{:>9}  {:<24}  {origin}  {value}",
            format_expiry(scene, record, 9),
            item_name(scene, &record.identity)
        );
        page.line(Line::styled(text::escape_truncated(&label, page.width), record_style(scene, record)));
    }
    if state.records.len() > MAX_LISTED_RECORDS {
        page.paragraph(&format_omitted(state.records.len() - MAX_LISTED_RECORDS));
    }
}
