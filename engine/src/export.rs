//! Exports the current state as a JSON document: peers, routing table, queries with their lookups, and demo network.

mod crawl;
mod save;

pub use save::{DocumentRenderer, Renderers};

use std::{path::Path, time::Duration};

use serde_json::{Value, json};

use crate::{
    dht::{Direction, Failure, Key, PeerId, Reply, RpcKind, Timestamp},
    recording::line::VERSION,
    state::{
        DemoNetwork, FoundValue, Lookup, Peer, Query, RequestLog, State, queries::lookup::LookupPeer,
        records::RecordEntry, requests::mean,
    },
};
pub use crawl::escape_formulas;

/// Renders the document to export to `path`, in the format that its extension selects.
///
/// `.csv` gives the last crawl as a table, and `.dot` gives it as a graph. Any other extension gives the current state
/// as JSON, including `recent_events` (JSON Lines) if present.
///
/// # Errors
/// Returns an error if there was no crawl, or if a graph needs routing tables that the crawl did not read.
pub fn render_document(
    path: &Path,
    state: &State,
    demo: &DemoNetwork,
    now: Timestamp,
    recent_events: Option<&str>,
) -> Result<String, String> {
    let last_crawl = || {
        state.crawls.latest.as_deref().ok_or_else(|| {
            format!("export: {} not saved: there are no crawl results to export. Run `crawl` first", path.display())
        })
    };

    if has_extension(path, "csv") {
        return Ok(crawl::format_csv(last_crawl()?, demo));
    }
    if has_extension(path, "dot") {
        let crawl = last_crawl()?;
        if !crawl.plan.read_tables {
            return Err(format!(
                "export: {} not saved: this format requires routing tables, but the last crawl did not read any. Run \
                 `crawl --tables` first",
                path.display()
            ));
        }
        return Ok(crawl::format_dot(crawl, demo));
    }
    Ok(format_json(state, demo, now, recent_events))
}

fn has_extension(path: &Path, expected: &str) -> bool {
    path.extension().is_some_and(|actual| actual.eq_ignore_ascii_case(expected))
}

fn format_json(state: &State, demo: &DemoNetwork, now: Timestamp, recent_events: Option<&str>) -> String {
    let mut document = state_json(state, demo, now);
    if let Some(recent_events) = recent_events {
        document["lines"] = recent_events.lines().filter_map(|line| serde_json::from_str::<Value>(line).ok()).collect();
    }

    let mut json = Vec::new();
    for line in format!("{document:#}").lines() {
        // Writing to a `Vec` cannot fail.
        let _ = kadscope_tap::write_escaped(&mut json, line);
        json.push(b'\n');
    }
    String::from_utf8_lossy(&json).into_owned()
}

fn state_json(state: &State, demo: &DemoNetwork, now: Timestamp) -> Value {
    let session = &state.session;
    json!({
        "version": VERSION,
        "t": to_seconds(now),
        "peer": peer_id_string(&session.peer),
        "name": demo.name(&session.peer),
        "claimed_name": state.name,
        "protocol": session.protocol,
        "k": session.k,
        "alpha": session.alpha,
        "mode": session.mode,
        "nodes": session.nodes,
        "quorum": state.quorum,
        "paused": state.paused.is_some(),
        "listening": state.listen_addresses,
        "reachability": state.reachability,
        "requests_served": state.requests.received_count(),
        "peers": state.peers.including_hidden().map(|peer| peer_json(peer, state, demo)).collect::<Vec<_>>(),
        "peer_addresses": state.address_log.iter().map(|(peer, addresses)| json!({
            "peer": peer_id_string(&peer),
            "addresses": addresses,
        })).collect::<Vec<_>>(),
        "mdns": {
            "interfaces": state.mdns.interfaces,
            "ignored": state.mdns.ignored.iter().map(|(ignored, at)| json!({
                "from": ignored.from,
                "peer": ignored.peer.as_ref().map(peer_id_string),
                "reason": ignored.reason,
                "at": to_seconds(*at),
            })).collect::<Vec<_>>(),
        },
        "buckets": state.buckets.iter().collect::<Vec<_>>(),
        "records": state.records.iter().map(|(_, record)| record_json(record, state, now)).collect::<Vec<_>>(),
        "gone": state.records.removed.iter().map(|past| json!({
            "key": &past.record.identity.key,
            "provider": past.record.identity.provider().as_ref().map(peer_id_string),
            "why": past.reason,
            "at": to_seconds(past.removed_at),
        })).collect::<Vec<_>>(),
        "refused": state.records.refused.iter().map(|refused| json!({
            "key": &refused.identity.key,
            "provider": refused.identity.provider().as_ref().map(peer_id_string),
            "from": peer_id_string(&refused.sender),
            "failure": refused.failure.code(),
            "at": to_seconds(refused.refused_at),
        })).collect::<Vec<_>>(),
        "requests": requests_json(&state.requests),
        "changes": state.routing_changes.newest_first(now, None).map(|(at, change)| json!({
            "peer": peer_id_string(&change.peer),
            "cpl": change.cpl,
            "change": change.change.word(),
            "cause": json!(change.cause)["cause"],
            "other": change.other().as_ref().map(peer_id_string),
            "at": to_seconds(*at),
        })).collect::<Vec<_>>(),
        "copies": crawl::copies_json(state),
        "crawl": crawl::crawl_json(state, demo),
        "queries": state.queries.iter().map(query_json).collect::<Vec<_>>(),
        "keys": state.known_keys.iter().collect::<Vec<_>>(),
        "network": demo.nodes.enumerate().map(|(node_index, node)| json!({
            "name": demo.node_name(node_index),
            "peer": peer_id_string(&node.peer),
            "life": node.state.word(),
            "connections": node.connection_count,
            "table": node.table_size,
            "holds": node.record_count,
            "served": node.requests_served,
        })).collect::<Vec<Value>>(),
        "guests": demo.guests.iter().map(|(peer, guest)| json!({
            "peer": peer_id_string(peer),
            "address": guest.address,
            "agent": guest.agent,
            "connected_to": guest.nodes.iter().map(ToString::to_string).collect::<Vec<_>>(),
            "gone": guest.is_unreachable,
            "claimed_name": guest.name,
        })).collect::<Vec<Value>>(),
    })
}

fn peer_json(peer: &Peer, state: &State, demo: &DemoNetwork) -> Value {
    json!({
        "peer": peer.base58_id,
        "name": demo.name(&peer.id),
        "claimed_name": peer.name,
        "cpl": peer.cpl,
        "status": peer.status.word(),
        "via": peer.sources,
        "addresses": peer.addresses,
        "agent": peer.agent,
        "protocols": peer.protocols,
        "server": peer.is_server,
        "rtt_ms": peer.rtt.map(to_millis),
        "seen": peer.last_seen.map(to_seconds),
        "announced": state.mdns.announcements.get(&peer.id).map(|announcement| json!({
            "from": announcement.sender,
            "at": to_seconds(announcement.received_at),
            "lapses": to_seconds(announcement.expires_at),
            "unusable": announcement.unusable,
        })),
        "since": to_seconds(peer.discovered_at),
        "failure": peer.last_failure.as_ref().map(Failure::code),
        "reason": peer.last_failure.as_ref().map(ToString::to_string),
    })
}

fn record_json(record: &RecordEntry, state: &State, now: Timestamp) -> Value {
    // To programs, `null` means never, so it cannot stand for an unknown time.
    let next_republish = state.records.schedule.estimate(record, &state.session, now).map(to_seconds);
    json!({
        "key": &record.identity.key,
        "provider": record.identity.provider().as_ref().map(peer_id_string),
        "size": record.size,
        "value": record.value.as_deref().map(bytes_json),
        "publisher": record.publisher.as_ref().map(peer_id_string),
        "how": record.origin(),
        "from": record.sender().as_ref().map(peer_id_string),
        "since": record.first_arrived_at.map(to_seconds),
        "came": record.last_arrived_at().map(to_seconds),
        "times": record.arrival_count,
        "expires": record.expires_at.map(to_seconds),
        "again_reckoned": next_republish,
    })
}

fn requests_json(log: &RequestLog) -> Value {
    let kind_json = |kind: RpcKind| {
        let times = log.percentiles(kind);
        let p50 = times.map(|times| to_millis(times.p50));
        let p90 = times.map(|times| to_millis(times.p90));
        let p99 = times.map(|times| to_millis(times.p99));
        let mean_connect_time = mean(log.timings(kind).map(|timing| timing.connect.unwrap_or_default()));
        json!({
            "kind": kind,
            "in": log.total(Direction::In, kind),
            "out": log.total(Direction::Out, kind),
            "p50_ms": p50,
            "p90_ms": p90,
            "p99_ms": p99,
            "connect_mean_ms": mean_connect_time.map(to_millis),
        })
    };
    json!({
        "kinds": RpcKind::ALL.map(kind_json),
        "failed": log.failed_count(),
        "last": log.newest_first().map(|request| json!({
            "at": to_seconds(request.at),
            "peer": peer_id_string(&request.peer),
            "kind": request.kind,
            "key": request.key,
            "answer": request.reply.map(Reply::word),
            "count": request.reply.and_then(Reply::count),
        })).collect::<Vec<_>>(),
    })
}

fn query_json(query: &Query) -> Value {
    json!({
        "query": query.id,
        "kind": query.kind,
        "key": &query.key,
        "cause": if query.is_from_command() { "command" } else { "automatic" },
        "started": to_seconds(query.started),
        "finished": query.finished.map(to_seconds),
        "asked": query.requests,
        "answered": query.responses,
        "failed": query.failures,
        "late": query.late_responses,
        "ok": query.verdict.as_ref().map(|verdict| verdict.is_ok()),
        "outcome": query.verdict.as_ref().map(|verdict| verdict.code),
        "verdict": query.format_result().map(String::from),
        "stored": peer_id_strings(&query.acknowledgers().collect::<Vec<PeerId>>()),
        "values": query.values.iter().map(|FoundValue { value, holders }| json!({
            "value": bytes_json(value),
            "holders": holders.iter().map(|holder| holder.as_ref().map(peer_id_string)).collect::<Vec<_>>(),
        })).collect::<Vec<_>>(),
        "providers": peer_id_strings(&query.providers),
        "more_providers": query.dropped_providers,
        "without_address": query.providers_without_address,
        "truth": query.truth.as_ref().map(|truth| json!({
            "closest": peer_id_strings(&truth.closest),
            "holders": peer_id_strings(&truth.holders),
            "guests": peer_id_strings(&truth.guests),
        })),
        "lookups": query.lookups.iter().map(lookup_json).collect::<Vec<_>>(),
    })
}

fn lookup_json(lookup: &Lookup) -> Value {
    json!({
        "key": &lookup.key,
        "rounds": lookup.hop_count(),
        "stalls": lookup.stalls.iter().map(|at| to_seconds(*at)).collect::<Vec<_>>(),
        "hops": lookup.peers.values().map(lookup_peer_json).collect::<Vec<_>>(),
    })
}

fn lookup_peer_json(peer: &LookupPeer) -> Value {
    json!({
        "peer": peer_id_string(&peer.id),
        "hop": peer.depth,
        "from": peer.referrer.as_ref().map(peer_id_string),
        "stage": peer.stage.word(),
        "asked": peer.requested_at.map(to_seconds),
    })
}

fn bytes_json(bytes: &[u8]) -> Value {
    // Values are encoded in the same way as keys.
    json!(Key::new(bytes))
}

fn peer_id_strings<'a>(peers: impl IntoIterator<Item = &'a PeerId>) -> Vec<String> {
    peers.into_iter().map(peer_id_string).collect()
}

fn peer_id_string(peer: &PeerId) -> String {
    peer.to_base58()
}

fn to_millis(duration: Duration) -> f64 {
    duration.as_secs_f64() * 1e3
}

#[expect(clippy::cast_precision_loss, reason = "an f64 holds 285 years of microseconds exactly")]
fn to_seconds(at: Timestamp) -> f64 {
    at.0 as f64 / 1e6
}
