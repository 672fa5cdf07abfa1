//! Exports the current state as a JSON document: peers, routing table, queries with their lookups, demo network.

mod crawl;

use std::{fmt::Write as _, path::Path};

use serde_json::{Value, json};

use crate::{
    dht::{Direction, Failure, Key, PeerId, Reply, RpcKind, Timestamp, is_hostile},
    recording::line::VERSION,
    state::{
        DemoNetwork, Lookup, Peer, Query, RequestLog, State,
        lookup::Hop,
        records::{Again, KeptRecord},
        requests::mean,
    },
};

/// Returns the content for a file of this name: the last crawl as a table (`.csv`) or a graph (`.dot`), or the current
/// state as JSON, with `lines` of recent events if given.
///
/// # Errors
/// Returns an error if there was no crawl, or if a graph needs routing tables that the crawl did not read.
pub fn document(
    file: &Path,
    (state, demo, now): (&State, &DemoNetwork, Timestamp),
    lines: Option<&str>,
) -> Result<String, String> {
    let has_ending = |ending: &str| file.extension().is_some_and(|has| has.eq_ignore_ascii_case(ending));
    let crawl = state.crawls.last.as_deref().ok_or_else(|| {
        format!("export: {} not saved: there are no crawl results to export. Run `crawl` first", file.display())
    });
    if has_ending("csv") {
        crawl.map(|crawl| crawl::csv(crawl, demo))
    } else if has_ending("dot") {
        let crawl = crawl?;
        if crawl.plan.has_tables {
            Ok(crawl::dot(crawl, demo))
        } else {
            Err(format!(
                "export: {} not saved: this format shows routing tables, but the last crawl did not read any. Run \
                 `crawl --tables` first",
                file.display()
            ))
        }
    } else {
        Ok(export(state, demo, now, lines))
    }
}

/// Returns the current state as a JSON document, with `lines` of recent events if given.
fn export(state: &State, demo: &DemoNetwork, now: Timestamp, lines: Option<&str>) -> String {
    let session = &state.session;
    let name = |peer: &PeerId| demo.name(peer);
    let mut document = json!({
        "version": VERSION,
        "t": seconds(now),
        "peer": text(&session.peer),
        "name": name(&session.peer),
        "protocol": session.protocol,
        "k": session.k,
        "alpha": session.alpha,
        "mode": session.mode,
        "nodes": session.nodes,
        "quorum": state.quorum,
        "paused": state.paused.is_some(),
        "listening": state.listening,
        "requests_served": state.requests.served(),
        "peers": state.peers.iter().map(|peer| of_peer(peer, state, demo)).collect::<Vec<_>>(),
        "mdns": {
            "interfaces": state.mdns.interfaces,
            "ignored": state.mdns.ignored.iter().map(|(ignored, at)| json!({
                "from": ignored.from,
                "peer": ignored.peer.as_ref().map(text),
                "reason": ignored.reason,
                "at": seconds(*at),
            })).collect::<Vec<_>>(),
        },
        "buckets": state.buckets.iter().collect::<Vec<_>>(),
        "records": state.records.iter().map(|(_, record)| of_record(record, state, now)).collect::<Vec<_>>(),
        "gone": state.records.gone.iter().map(|past| json!({
            "key": &past.record.item.key,
            "provider": past.record.item.provider().as_ref().map(text),
            "why": past.why,
            "at": seconds(past.at),
        })).collect::<Vec<_>>(),
        "refused": state.records.refused.iter().map(|refused| json!({
            "key": &refused.item.key,
            "provider": refused.item.provider().as_ref().map(text),
            "from": text(&refused.from),
            "failure": refused.failure.code(),
            "at": seconds(refused.at),
        })).collect::<Vec<_>>(),
        "requests": of_requests(&state.requests),
        "changes": state.changes.newest_first(now, None).map(|(at, change)| json!({
            "peer": text(&change.peer),
            "cpl": change.cpl,
            "change": change.change.word(),
            "cause": json!(change.cause)["cause"],
            "other": change.other().as_ref().map(text),
            "at": seconds(*at),
        })).collect::<Vec<_>>(),
        "copies": crawl::of_copies(state),
        "crawl": crawl::of_crawl(state, demo),
        "queries": state.queries.iter().map(of_query).collect::<Vec<_>>(),
        "keys": state.keys.iter().collect::<Vec<_>>(),
        "network": demo.nodes.iter().zip(0..).map(|(node, number)| json!({
            "name": format!("n{number}"),
            "peer": text(&node.peer),
            "life": node.life.word(),
            "connections": node.connections,
            "table": node.table,
            "holds": node.holds,
            "served": node.served,
        })).collect::<Vec<Value>>(),
        "guests": demo.guests.iter().map(|(peer, guest)| json!({
            "peer": text(peer),
            "address": guest.address,
            "agent": guest.agent,
            "connected_to": guest.nodes.iter().map(|number| format!("n{number}")).collect::<Vec<_>>(),
            "gone": guest.is_gone,
        })).collect::<Vec<Value>>(),
    });
    if let Some(lines) = lines {
        let lines = lines.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok());
        document["lines"] = lines.collect();
    }
    let mut text = format!("{document:#}");
    if text.contains(is_hostile) {
        text = escaped(&text);
    }
    text.push('\n');
    text
}

/// Escapes characters that would move, hide or reorder text in a terminal. In the document, only line breaks can occur
/// outside of strings.
fn escaped(json: &str) -> String {
    let mut safe = String::with_capacity(json.len());
    for c in json.chars() {
        if is_hostile(c) && c != '\n' {
            for unit in c.encode_utf16(&mut [0; 2]) {
                let _ = write!(safe, "\\u{unit:04x}");
            }
        } else {
            safe.push(c);
        }
    }
    safe
}

fn of_peer(peer: &Peer, state: &State, demo: &DemoNetwork) -> Value {
    json!({
        "peer": peer.text,
        "name": demo.name(&peer.id),
        "cpl": peer.cpl,
        "status": peer.status.word(),
        "via": peer.via,
        "addresses": peer.addresses,
        "agent": peer.agent,
        "protocols": peer.protocols,
        "server": peer.server,
        "rtt_ms": peer.rtt.map(|rtt| rtt.as_secs_f64() * 1e3),
        "seen": peer.seen.map(seconds),
        "announced": state.mdns.peers.get(&peer.id).map(|heard| json!({
            "from": heard.from,
            "at": seconds(heard.at),
            "lapses": seconds(heard.lapses),
            "unusable": heard.unusable,
        })),
        "since": seconds(peer.since),
        "failure": peer.failure.as_ref().map(Failure::code),
        "reason": peer.failure.as_ref().map(ToString::to_string),
    })
}

fn of_record(record: &KeptRecord, state: &State, now: Timestamp) -> Value {
    let again = match state.records.stores.again(record, &state.session, now) {
        Again::At(at) => Some(seconds(at)),
        Again::Never => None,
    };
    json!({
        "key": &record.item.key,
        "provider": record.item.provider().as_ref().map(text),
        "size": record.size,
        "value": record.value.as_deref().map(of_bytes),
        "publisher": record.publisher.as_ref().map(text),
        "how": record.how(),
        "from": record.from().as_ref().map(text),
        "since": record.since.map(seconds),
        "came": record.came().map(seconds),
        "times": record.times,
        "expires": record.expires.map(seconds),
        "again_reckoned": again,
    })
}

fn of_requests(log: &RequestLog) -> Value {
    let of = |kind: RpcKind| {
        let [p50, p90, p99] = log.quantiles(kind).map(|time| time.map(|time| time.as_secs_f64() * 1e3));
        let connect = mean(log.took(kind).map(|took| took.connect.unwrap_or_default()));
        json!({
            "kind": kind,
            "in": log.total(Direction::In, kind),
            "out": log.total(Direction::Out, kind),
            "p50_ms": p50,
            "p90_ms": p90,
            "p99_ms": p99,
            "connect_mean_ms": connect.map(|time| time.as_secs_f64() * 1e3),
        })
    };
    json!({
        "kinds": RpcKind::ALL.map(of),
        "failed": log.failed(),
        "last": log.newest_first().map(|request| json!({
            "at": seconds(request.at),
            "peer": text(&request.peer),
            "kind": request.kind,
            "key": request.key,
            "answer": request.reply.map(Reply::word),
            "count": request.reply.and_then(Reply::count),
        })).collect::<Vec<_>>(),
    })
}

fn of_query(query: &Query) -> Value {
    json!({
        "query": query.id,
        "kind": query.kind,
        "key": &query.key,
        "cause": if query.is_commanded() { "command" } else { "automatic" },
        "started": seconds(query.started),
        "finished": query.finished.map(seconds),
        "asked": query.asked,
        "answered": query.answered,
        "failed": query.failed,
        "late": query.late,
        "ok": query.verdict.as_ref().map(|verdict| verdict.is_ok()),
        "outcome": query.verdict.as_ref().map(|verdict| verdict.code),
        "verdict": query.said(),
        "stored": peers(&query.stored),
        "values": query.values.iter().map(|(value, holders)| json!({
            "value": of_bytes(value),
            "holders": holders.iter().map(|holder| holder.as_ref().map(text)).collect::<Vec<_>>(),
        })).collect::<Vec<_>>(),
        "providers": peers(&query.providers),
        "more_providers": query.more_providers,
        "without_address": query.without_address,
        "truth": query.truth.as_ref().map(|truth| json!({
            "closest": peers(&truth.closest), "holders": peers(&truth.holders), "guests": peers(&truth.guests),
        })),
        "lookups": query.lookups.iter().map(of_lookup).collect::<Vec<_>>(),
    })
}

fn of_lookup(lookup: &Lookup) -> Value {
    json!({
        "key": &lookup.key,
        "rounds": lookup.rounds(),
        "stalls": lookup.stalls.iter().map(|at| seconds(*at)).collect::<Vec<_>>(),
        "hops": lookup.hops.values().map(of_hop).collect::<Vec<_>>(),
    })
}

fn of_hop(hop: &Hop) -> Value {
    json!({
        "peer": text(&hop.peer),
        "hop": hop.hop,
        "from": hop.source.as_ref().map(text),
        "stage": hop.stage.word(),
        "asked": hop.asked.map(seconds),
    })
}

fn of_bytes(bytes: &[u8]) -> Value {
    json!(Key::new(bytes)) // keys and values have the same form
}

fn peers<'a>(peers: impl IntoIterator<Item = &'a PeerId>) -> Vec<String> {
    peers.into_iter().map(text).collect()
}

fn text(peer: &PeerId) -> String {
    peer.to_base58()
}

#[expect(clippy::cast_precision_loss, reason = "microseconds of less than 285 years")]
fn seconds(at: Timestamp) -> f64 {
    at.0 as f64 / 1e6
}
