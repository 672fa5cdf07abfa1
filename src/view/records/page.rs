//! The page of a record, and the records of another node.

use ratatui::text::{Line, Span};

use super::{
    EXPIRED_LABEL, Neighbors, Row, Scene, clock, expired_copies, format_expiry, format_removal, format_value,
    item_name, record_style,
};
use crate::view::{
    names, queries, text,
    writer::{LABEL_WIDTH, PageWriter},
};
use kadscope_engine::{
    dht::{RecordOrigin, SignedValue, as_text, hex, name, times},
    state::{
        Query,
        records::{Again, KeptRecord, RecordId, record_came},
    },
};

/// The maximum number of records on another node's page.
const MAX_LISTED_RECORDS: usize = 200;

/// Writes the page of a record.
pub(in crate::view) fn write(page: &mut PageWriter, scene: &Scene, id: RecordId) {
    let Scene { state, now, .. } = *scene;
    let record = match (state.records.get(id), state.records.past(id)) {
        (Some(record), _) => record,
        (None, Some(past)) => {
            let ago = text::ago(past.at, now);
            page.text(&format_removal(&item_name(scene, &past.record.item), past.why, None, &ago));
            page.blank();
            &past.record
        }
        (None, None) => {
            page.text("This record has left the store, and its details were deleted.");
            return;
        }
    };

    write_details(page, scene, record);
    if state.records.get(id).is_some() {
        write_schedule(page, scene, record);
    }
    write_value(page, scene, record);
    write_history(page, scene, record);
    write_queries(page, scene, record);
}

fn write_history(page: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    page.title("History");
    for arrival in record.comings.iter().rev() {
        let from = arrival.from.map(|from| names::full(scene, &from));
        let when = if arrival.was_seen { text::clock(arrival.at) } else { "earlier, time unknown".to_owned() };
        page.fact(&when, &record_came(arrival.how, from.as_deref()));
    }
    if record.expires.is_some() {
        page.blank();
        page.text(
            "TTLs are sent in whole seconds. A copy sent in the last second before expiry has TTL 0, which means “no \
             expiry”. The receiver then gives it a full new TTL.",
        );
    }
}

fn write_queries(page: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    page.title("Queries for this key");
    let key_queries: Vec<&Query> = scene.state.queries.iter().filter(|query| query.key == record.item.key).collect();
    if key_queries.is_empty() {
        page.text("None in the list of queries.");
    }
    for query in key_queries {
        let label = format!(" {} {} ", query.id, query.kind.word());
        let max_width = page.width.saturating_sub(label.len() + 2);
        let outcome = text::cut(&queries::outcome(scene, query), max_width).into_owned();
        let mut line = Line::from(queries::glyph(scene, query));
        line.spans.extend([Span::raw(label), Span::raw(outcome)]);
        page.row(Row::Query(query.id), vec![line]);
    }
}

fn write_details(page: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    page.fact("key", &name::spoken(&record.item.key));
    page.fact("position", &hex(record.item.key.position().bytes()));
    if let Some(provider) = record.item.provider() {
        page.fact("provider", &names::full(scene, &provider));
    } else {
        page.fact("size", &record.size.to_string());
        let publisher = record.publisher.map(|publisher| names::full(scene, &publisher));
        let no_publisher = "none: sent without a publisher, or by a program that removes the publisher";
        page.fact("publisher", publisher.as_deref().unwrap_or(no_publisher));
    }

    let from = record.from().map(|from| names::full(scene, &from));
    page.fact("origin", &record_came(record.how(), from.as_deref()));
    if record.times > 0 {
        page.fact("", &format!("{} in total", times(usize::try_from(record.times).unwrap_or(usize::MAX), "time")));
    }

    let was_published_here = record.comings.iter().any(|arrival| arrival.how == RecordOrigin::Typed);
    if was_published_here && record.item.provider().is_none() && record.publisher.is_none() {
        page.text(
            "This copy has no publisher. It replaced this node's own record, so this node has stopped republishing it.",
        );
    }
    let since = record.since.map(|since| text::ago(since, scene.now));
    page.fact("stored", since.as_deref().unwrap_or("earlier, time unknown"));
}

/// Writes what will happen to a record in the store.
fn write_schedule(page: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    let Scene { state, now, .. } = *scene;
    let rank = Neighbors::new(state).rank(&record.item.key);
    let k = state.session.k;
    let rank = if rank <= k { format!("#{rank} of {k}") } else { format!("beyond k: #{rank} of the peers known here") };
    page.fact("rank", &rank);

    let expiry = match record.expires {
        None => "never".to_owned(),
        Some(at) if at <= now => EXPIRED_LABEL.to_owned(),
        Some(at) => format!("in {}", clock(at.since(now))),
    };
    page.fact("expires", &expiry);
    page.known_fact("copies", expired_copies(scene, record));

    let resend = match state.records.stores.again(record, &state.session, now) {
        _ if state.is_unsent(record) => "as soon as a server is reachable; no peer has received it yet".to_owned(),
        Again::At(_) if state.session.program.is_some() => "not known: kad does not reveal its interval".to_owned(),
        Again::At(at) => format!("in about {} (estimated: kad's timers cannot be read)", clock(at.since(now))),
        Again::Never => "–".to_owned(),
    };
    page.fact("resend", &resend);
}

/// Writes the value in hex, and also as text or JSON if it is that.
fn write_value(page: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    if record.item.provider().is_some() {
        return;
    }
    let Some(value) = record.value.as_deref() else {
        page.text("The value is too long to show here: more than 1,024 bytes. `get` fetches it.");
        return;
    };

    page.blank();
    if let Some(signed) = SignedValue::of(&record.item.key, value) {
        page.fact("says", &signed.in_words(scene.state.time_of_day(scene.now)));
    }
    let json: Option<serde_json::Value> = serde_json::from_slice(value).ok();
    match (as_text(value), json.filter(|json| json.is_object() || json.is_array())) {
        (_, Some(json)) => {
            let max_width = page.width.saturating_sub(LABEL_WIDTH);
            // The lines are truncated rather than wrapped, to keep their indentation.
            let line = |line: &str| Line::raw(text::clean_cut(line, max_width));
            page.facts("as JSON", format!("{json:#}").lines().map(line).collect());
        }
        (Some(text), None) => page.fact("as text", &text),
        (None, None) => {}
    }
    page.fact("in hex", &hex(value));
}

/// Writes the store of the node in `scene`, one line per record.
pub(in crate::view) fn write_of(page: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    if state.records.is_empty() {
        page.text("Its store is empty.");
        return;
    }
    for (_, record) in state.records.iter().take(MAX_LISTED_RECORDS) {
        let origin = record_came(record.how(), record.from().map(|from| names::short(scene, &from)).as_deref());
        let value = if record.item.provider().is_none() { format_value(record) } else { String::new() };
        let label = format!(
            "{:>9}  {:<24}  {origin}  {value}",
            format_expiry(scene, record, 9),
            item_name(scene, &record.item)
        );
        page.line(Line::styled(text::clean_cut(&label, page.width), record_style(scene, record)));
    }
    if state.records.len() > MAX_LISTED_RECORDS {
        page.text(&format!("and {} more", state.records.len() - MAX_LISTED_RECORDS));
    }
}
