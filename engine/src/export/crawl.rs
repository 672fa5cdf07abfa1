//! Exports crawls as JSON, CSV or Graphviz, and the results of `copies` as JSON.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::{peer_id_string, peer_id_strings, to_seconds};
use crate::{
    dht::{Failure, PeerId, is_unsafe_char},
    event::CopyStatus,
    state::{
        DemoNetwork, State,
        crawl::{Crawl, CrawledPeer, Reachability},
        records::copies::{CopyRounds, RoundResult, RoundSummary},
    },
};

const CSV_HEADER: [&str; 10] =
    ["peer", "name", "reach", "address", "agent", "protocols", "table", "known_by", "failure", "claimed_name"];

/// The characters with which spreadsheets begin a formula, including their full-width forms.
const FORMULA_PREFIXES: [char; 8] = ['=', '+', '-', '@', '＝', '＋', '－', '＠'];
/// The characters after which a spreadsheet may begin a new cell, depending on its import settings.
const CELL_SEPARATORS: [char; 6] = [',', ';', ':', '|', ' ', '"'];

/// Returns the last crawl, or null if there was none.
pub(super) fn crawl_json(state: &State, demo: &DemoNetwork) -> Value {
    let Some(crawl) = state.crawls.latest.as_deref() else { return Value::Null };
    let finished = crawl.finished.as_ref();
    json!({
        "started": to_seconds(crawl.started_at),
        "finished": finished.map(|(at, _)| to_seconds(*at)),
        "outcome": finished.map(|(_, summary)| summary.end),
        "tables": crawl.plan.read_tables,
        "requests": crawl.counts.requests,
        "peers": crawl.peers.iter().map(|peer| crawled_peer_json(crawl, peer, demo)).collect::<Vec<_>>(),
        "came": crawl.changes.as_ref().map(|changes| peer_id_strings(&changes.new_peers)),
        "went": crawl.changes.as_ref().map(|changes| peer_id_strings(&changes.lost_peers)),
    })
}

fn crawled_peer_json(crawl: &Crawl, crawled: &CrawledPeer, demo: &DemoNetwork) -> Value {
    let table: Option<Vec<String>> = crawled
        .table
        .as_ref()
        .map(|table| table.iter().map(|index| peer_id_string(&crawl.peers[*index as usize].peer)).collect());
    json!({
        "peer": peer_id_string(&crawled.peer),
        "name": demo.name(&crawled.peer),
        "reach": reach_label(crawl, crawled),
        "address": crawled.address,
        "agent": crawled.agent.map(|agent| crawl.agents.get(agent)),
        "protocols": protocols(crawl, crawled),
        "table": table,
        "known_by": crawl.plan.read_tables.then_some(crawled.in_degree),
        "failure": crawled.failure.as_ref().map(|failure| failure.code()),
        "claimed_name": crawled.name,
    })
}

/// Returns which peers hold each key, with full details for the last round and a summary of every round.
pub(super) fn copies_json(state: &State) -> Vec<Value> {
    let key_json = |rounds: &CopyRounds| {
        json!({
            "key": rounds.key,
            "what": rounds.kind,
            "last": round_details_json(&rounds.latest),
            "rounds": rounds.summaries.iter().map(round_summary_json).collect::<Vec<_>>(),
        })
    };
    state.copy_history.iter().map(key_json).collect()
}

fn round_details_json(round: &RoundResult) -> Value {
    json!({
        "at": to_seconds(round.at),
        "query": round.query,
        "here": round.copies.is_stored_locally,
        "checks": round.copies.checks,
        "closest": round.copies.closest.iter().map(|copy| json!({
            "peer": peer_id_string(&copy.peer),
            "has": copy.has_record,
            "expires_in": copy.expires_in.map(|remaining| remaining.as_secs_f64()),
            "providers": peer_id_strings(&copy.providers),
            "failure": copy.failure.as_ref().map(Failure::code),
        })).collect::<Vec<_>>(),
    })
}

fn round_summary_json(round: &RoundSummary) -> Value {
    let mark_json = |(peer, mark): &(PeerId, CopyStatus)| json!({ "peer": peer_id_string(peer), "mark": mark });
    json!({
        "at": to_seconds(round.at),
        "held": round.holder_count,
        "answering": round.responder_count,
        "closest": round.iter().map(mark_json).collect::<Vec<_>>(),
    })
}

/// Returns a word for whether the peer was reached, or "walker" for the node that ran the crawl.
fn reach_label(crawl: &Crawl, crawled: &CrawledPeer) -> &'static str {
    if crawled.peer == crawl.local_peer { "walker" } else { crawled.reachability.word() }
}

fn protocols<'a>(crawl: &'a Crawl, crawled: &CrawledPeer) -> Vec<&'a str> {
    crawled.protocols.map_or_default(|set| crawl.protocols.get(set).split('\n').collect())
}

/// Formats a crawl as CSV (RFC 4180), with one row per peer.
pub(super) fn format_csv(crawl: &Crawl, demo: &DemoNetwork) -> String {
    let header = CSV_HEADER.map(str::to_owned);
    let rows = crawl.peers.iter().map(|peer| csv_row(crawl, peer, demo));
    encode_csv(std::iter::once(header).chain(rows))
}

fn csv_row(crawl: &Crawl, crawled: &CrawledPeer, demo: &DemoNetwork) -> [String; CSV_HEADER.len()] {
    [
        peer_id_string(&crawled.peer),
        demo.name(&crawled.peer).unwrap_or_default(),
        reach_label(crawl, crawled).to_owned(),
        crawled.address.as_ref().map_or_default(ToString::to_string),
        crawled.agent.map_or_default(|agent| crawl.agents.get(agent).to_owned()),
        protocols(crawl, crawled).join(" "),
        crawled.table.as_ref().map_or_default(|table| table.len().to_string()),
        if crawl.plan.read_tables { crawled.in_degree.to_string() } else { String::new() },
        crawled.failure.as_ref().map_or_default(|failure| failure.code().to_owned()),
        crawled.name.as_deref().unwrap_or_default().to_owned(),
    ]
}

/// Encodes rows as CSV that is safe to open in a spreadsheet.
fn encode_csv<const N: usize>(rows: impl IntoIterator<Item = [String; N]>) -> String {
    // Spreadsheets in many locales split cells at semicolons. The writer quotes every field that contains its comment
    // character, so declaring `;` as that character keeps such fields in one cell.
    let mut writer = csv::WriterBuilder::new().comment(Some(b';')).from_writer(Vec::new());
    for row in rows {
        writer.write_record(row.map(|field| escape_formulas(&field))).expect("all rows have the same length");
    }

    let bytes = writer.into_inner().expect("writing to a vector cannot fail");
    String::from_utf8(bytes).expect("all fields are UTF-8")
}

/// Inserts an apostrophe wherever a spreadsheet might see the start of a formula, and replaces control characters.
///
/// Peers choose their own agent strings, so fields are untrusted. The `csv` crate only quotes fields, which does not
/// stop spreadsheets from evaluating them.
pub fn escape_formulas(field: &str) -> String {
    let mut escaped = String::with_capacity(field.len());
    let mut may_start_cell = true;
    for c in field.chars() {
        if may_start_cell && FORMULA_PREFIXES.contains(&c) {
            escaped.push('\'');
        }
        escaped.push(if is_unsafe_char(c) { char::REPLACEMENT_CHARACTER } else { c });
        may_start_cell = CELL_SEPARATORS.contains(&c) || is_unsafe_char(c);
    }
    escaped
}

/// Formats a crawl as a Graphviz graph, with an edge from each peer to each entry of its routing table.
pub(super) fn format_dot(crawl: &Crawl, demo: &DemoNetwork) -> String {
    let mut graph = "digraph {\n".to_owned();
    for (index, crawled) in crawl.peers.iter().enumerate() {
        let name = demo.short_name(&crawled.peer);
        let style = if crawled.reachability == Reachability::Unreachable { ", style=dashed" } else { "" };
        let claim = crawled.name.as_ref().map(|name| name.replace('\\', r"\\").replace('"', "\\\""));
        let claim = claim.map_or_default(|name| format!(", claimed_name=\"{name}\""));
        let _ = writeln!(graph, "  p{index} [label=\"{name}\", tooltip=\"{}\"{style}{claim}];", crawled.peer);
    }
    for (index, crawled) in crawl.peers.iter().enumerate() {
        for neighbor in crawled.table.iter().flatten() {
            let _ = writeln!(graph, "  p{index} -> p{neighbor};");
        }
    }
    graph.push_str("}\n");
    graph
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn csv_cell_is_never_a_formula() {
        for (field, expected) in [
            ("kubo/0.32.1/abc-dirty", "kubo/0.32.1/abc-dirty"),
            ("=1+1", "'=1+1"),
            ("kubo;=1+1", "\"kubo;'=1+1\""),
            ("kubo,@SUM(A1)", "\"kubo,'@SUM(A1)\""),
            ("kubo;\"=1+1\"", "\"kubo;\"\"'=1+1\"\"\""),
            ("kubo\t-1", "kubo\u{fffd}'-1"),
            ("kubo ＝1+1", "kubo '＝1+1"),
        ] {
            assert_eq!(encode_csv([[field.to_owned()]]), format!("{expected}\n"));
        }
    }

    #[test]
    fn csv_quotes_only_where_needed() {
        let row = ["", "a b", "a;b", "a\r\nb", ""].map(str::to_owned);
        assert_eq!(encode_csv([row]), ",a b,\"a;b\",a\u{fffd}\u{fffd}b,\n");
    }
}
