//! The page of a record, and the records of another node.

use ratatui::text::{Line, Span};

use super::{EXPIRED, Neighbors, Row, Scene, called, clock, expired_copies, left, look_at, record_gone, style};
use crate::view::{
    names, queries, text,
    writer::{NAMES, PageWriter},
};
use kadscope_engine::{
    dht::{RecordOrigin, SignedValue, as_text, hex, name, times},
    state::{
        Query,
        records::{Again, KeptRecord, RecordId, record_came},
    },
};

/// Records listed on another node's page.
const MAX_LISTED: usize = 200;

/// Writes the page of a record.
pub(in crate::view) fn write(to: &mut PageWriter, scene: &Scene, id: RecordId) {
    let Scene { state, now, .. } = *scene;
    let record = match (state.records.get(id), state.records.past(id)) {
        (Some(record), _) => record,
        (None, Some(past)) => {
            let ago = text::ago(past.at, now);
            to.text(&record_gone(&called(scene, &past.record.item), past.why, None, &ago));
            to.blank();
            &past.record
        }
        (None, None) => return to.text("This record has left the store, and its details were deleted."),
    };
    facts(to, scene, record);
    if state.records.get(id).is_some() {
        future(to, scene, record);
    }
    content(to, scene, record);
    to.title("History");
    for coming in record.comings.iter().rev() {
        let from = coming.from.map(|from| names::full(scene, &from));
        let when = if coming.was_seen { text::clock(coming.at) } else { "earlier, time unknown".to_owned() };
        to.fact(&when, &record_came(coming.how, from.as_deref()));
    }
    if record.expires.is_some() {
        to.blank();
        to.text(
            "TTLs are sent in whole seconds. A copy sent in the last second before expiry has TTL 0, which means “no \
             expiry”. The receiver then gives it a full new TTL.",
        );
    }
    to.title("Queries for this key");
    let lookups: Vec<&Query> = state.queries.iter().filter(|query| query.key == record.item.key).collect();
    if lookups.is_empty() {
        to.text("None in the list of queries.");
    }
    for query in lookups {
        let words = format!(" {} {} ", query.id, query.kind.word());
        let room = to.width.saturating_sub(words.len() + 2);
        let outcome = text::cut(&queries::outcome(scene, query), room).into_owned();
        let mut line = Line::from(queries::glyph(scene, query));
        line.spans.extend([Span::raw(words), Span::raw(outcome)]);
        to.row(Row::Query(query.id), vec![line]);
    }
}

fn facts(to: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    to.fact("key", &name::spoken(&record.item.key));
    to.fact("position", &hex(record.item.key.position().bytes()));
    if let Some(provider) = record.item.provider() {
        to.fact("provider", &names::full(scene, &provider));
    } else {
        to.fact("size", &record.size.to_string());
        let publisher = record.publisher.map(|publisher| names::full(scene, &publisher));
        let none = "none: sent without a publisher, or by a program that removes the publisher";
        to.fact("publisher", publisher.as_deref().unwrap_or(none));
    }
    let from = record.from().map(|from| names::full(scene, &from));
    to.fact("origin", &record_came(record.how(), from.as_deref()));
    if record.times > 0 {
        to.fact("", &format!("{} in total", times(usize::try_from(record.times).unwrap_or(usize::MAX), "time")));
    }
    let was_ours = record.comings.iter().any(|coming| coming.how == RecordOrigin::Typed);
    if was_ours && record.item.provider().is_none() && record.publisher.is_none() {
        to.text(
            "This copy has no publisher. It replaced this node's own record, so this node has stopped republishing it.",
        );
    }
    let since = record.since.map(|since| text::ago(since, scene.now));
    to.fact("stored", since.as_deref().unwrap_or("earlier, time unknown"));
}

/// Writes what will happen to a record in the store.
fn future(to: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    let Scene { state, now, .. } = *scene;
    let (rank, k) = (Neighbors::of(state).rank(&record.item.key), state.session.k);
    let rank = if rank <= k { format!("#{rank} of {k}") } else { format!("beyond k: #{rank} of the peers known here") };
    to.fact("rank", &rank);
    let lives = match record.expires {
        None => "never".to_owned(),
        Some(at) if at <= now => EXPIRED[0].to_owned(),
        Some(at) => format!("in {}", clock(at.since(now))),
    };
    to.fact("expires", &lives);
    to.known_fact("copies", expired_copies(scene, record));
    let again = match state.records.stores.again(record, &state.session, now) {
        _ if state.is_unsent(record) => "as soon as a server is reachable; no peer has received it yet".to_owned(),
        Again::At(_) if state.session.program.is_some() => "not known: kad does not reveal its interval".to_owned(),
        Again::At(at) => format!("in about {} (estimated: kad's timers cannot be read)", clock(at.since(now))),
        Again::Never => "–".to_owned(),
    };
    to.fact("resend", &again);
}

/// Writes the value in hex, and also as text or JSON if it is that.
fn content(to: &mut PageWriter, scene: &Scene, record: &KeptRecord) {
    let value = match record.value.as_deref() {
        _ if record.item.provider().is_some() => return,
        None => return to.text("The value is too long to show here: more than 1,024 bytes. `get` fetches it."),
        Some(value) => value,
    };
    to.blank();
    if let Some(signed) = SignedValue::of(&record.item.key, value) {
        to.fact("says", &signed.in_words(scene.state.time_of_day(scene.now)));
    }
    let json: Option<serde_json::Value> = serde_json::from_slice(value).ok();
    match (as_text(value), json.filter(|json| json.is_object() || json.is_array())) {
        (_, Some(json)) => {
            let room = to.width.saturating_sub(NAMES);
            let line = |line: &str| Line::raw(text::clean_cut(line, room)); // keeps its indentation
            to.facts("as JSON", format!("{json:#}").lines().map(line).collect());
        }
        (Some(text), None) => to.fact("as text", &text),
        (None, None) => {}
    }
    to.fact("in hex", &hex(value));
}

/// Writes the store of the node in `scene`, one line per record.
pub(in crate::view) fn write_of(to: &mut PageWriter, scene: &Scene) {
    let state = scene.state;
    if state.records.is_empty() {
        return to.text("Its store is empty.");
    }
    for (_, record) in state.records.iter().take(MAX_LISTED) {
        let came = record_came(record.how(), record.from().map(|from| names::short(scene, &from)).as_deref());
        let what = if record.item.provider().is_none() { look_at(record) } else { String::new() };
        let words = format!("{:>9}  {:<24}  {came}  {what}", left(scene, record, 9), called(scene, &record.item));
        to.line(Line::styled(text::clean_cut(&words, to.width), style(scene, record)));
    }
    if state.records.len() > MAX_LISTED {
        to.text(&format!("and {} more", state.records.len() - MAX_LISTED));
    }
}
