//! Exports a crawl and the copies of keys as JSON, and a crawl as a table or a graph.

use std::fmt::Write as _;

use serde_json::{Value, json};

use super::{seconds, text};
use crate::{
    dht::{CopyMark, PeerId, is_hostile},
    state::{
        DemoNetwork, State,
        copies::{CopyRounds, Round, RoundMarks},
        crawl::{Crawl, CrawledPeer, PeerReach},
    },
};

/// Returns the last crawl; null if there was none.
pub(super) fn of_crawl(state: &State, demo: &DemoNetwork) -> Value {
    let Some(crawl) = state.crawls.last.as_deref() else { return Value::Null };
    let finished = crawl.finished.as_ref();
    json!({
        "started": seconds(crawl.started),
        "finished": finished.map(|(at, _)| seconds(*at)),
        "outcome": finished.map(|(_, summary)| summary.end),
        "tables": crawl.plan.has_tables,
        "requests": crawl.counts.requests,
        "peers": crawl.peers.iter().map(|found| json!({
            "peer": text(&found.peer),
            "name": demo.name(&found.peer),
            "reach": reach(crawl, found),
            "address": found.address,
            "agent": found.agent.map(|agent| crawl.agents.get(agent)),
            "protocols": protocols(crawl, found),
            "table": found.table.as_ref().map(|table| table.iter().map(|number| {
                text(&crawl.peers[*number as usize].peer)
            }).collect::<Vec<_>>()),
            "known_by": crawl.plan.has_tables.then_some(found.named_by),
            "failure": found.failure.as_ref().map(|failure| failure.code()),
        })).collect::<Vec<_>>(),
        "came": crawl.changes.as_ref().map(|[came, _]| came.iter().map(text).collect::<Vec<_>>()),
        "went": crawl.changes.as_ref().map(|[_, went]| went.iter().map(text).collect::<Vec<_>>()),
    })
}

/// Returns which peers hold each key: the last round in full, and the marks of every round.
pub(super) fn of_copies(state: &State) -> Vec<Value> {
    let last = |round: &Round| {
        json!({
            "at": seconds(round.at),
            "query": round.query,
            "here": round.copies.here,
            "closest": round.copies.closest.iter().map(|copy| json!({
                "peer": text(&copy.peer),
                "has": copy.has,
                "expires_in": copy.expires_in.map(|left| left.as_secs_f64()),
                "providers": copy.providers.iter().map(text).collect::<Vec<_>>(),
                "failure": copy.failure.as_ref().map(crate::dht::Failure::code),
            })).collect::<Vec<_>>(),
        })
    };
    let marks = |round: &RoundMarks| {
        let mark = |(peer, mark): &(PeerId, CopyMark)| json!({ "peer": text(peer), "mark": mark });
        json!({
            "at": seconds(round.at),
            "held": round.held,
            "answering": round.answering,
            "closest": round.iter().map(mark).collect::<Vec<_>>(),
        })
    };
    let of_key = |rounds: &CopyRounds| {
        json!({
            "key": rounds.key,
            "what": rounds.what,
            "last": last(&rounds.last),
            "rounds": rounds.marks.iter().map(marks).collect::<Vec<_>>(),
        })
    };
    state.copies.iter().map(of_key).collect()
}

/// Returns whether a peer was reached, or that it is the node that crawled.
fn reach(crawl: &Crawl, found: &CrawledPeer) -> &'static str {
    if found.peer == crawl.me { "walker" } else { found.reach.word() }
}

fn protocols<'a>(crawl: &'a Crawl, found: &CrawledPeer) -> Vec<&'a str> {
    found.protocols.map(|set| crawl.protocols.get(set).split('\n').collect()).unwrap_or_default()
}

/// Returns a crawl as comma-separated values, one line per peer (RFC 4180).
pub(super) fn csv(crawl: &Crawl, demo: &DemoNetwork) -> String {
    let mut table = "peer,name,reach,address,agent,protocols,table,known_by,failure\n".to_owned();
    for found in &crawl.peers {
        let cells = [
            text(&found.peer),
            demo.name(&found.peer).unwrap_or_default(),
            reach(crawl, found).to_owned(),
            found.address.as_ref().map(ToString::to_string).unwrap_or_default(),
            found.agent.map(|agent| crawl.agents.get(agent).to_owned()).unwrap_or_default(),
            protocols(crawl, found).join(" "),
            found.table.as_ref().map(|table| table.len().to_string()).unwrap_or_default(),
            if crawl.plan.has_tables { found.named_by.to_string() } else { String::new() },
            found.failure.as_ref().map(|failure| failure.code().to_owned()).unwrap_or_default(),
        ];
        let line: Vec<String> = cells.iter().map(|cell| of_cell(cell)).collect();
        let _ = writeln!(table, "{}", line.join(","));
    }
    table
}

/// Returns a cell, quoted if needed. An agent is whatever a peer sends, so an apostrophe keeps spreadsheets from
/// reading a formula, even if they also split the text at semicolons, blanks or the like.
fn of_cell(text: &str) -> String {
    let (mut cell, mut may_start) = (String::with_capacity(text.len()), true);
    for c in text.chars() {
        if may_start && matches!(c, '=' | '+' | '-' | '@' | '＝' | '＋' | '－' | '＠') {
            cell.push('\'');
        }
        may_start = matches!(c, ',' | ';' | ':' | '|' | ' ' | '"') || is_hostile(c);
        cell.push(if is_hostile(c) { '\u{fffd}' } else { c });
    }
    if cell.contains([',', ';', '"']) { format!("\"{}\"", cell.replace('"', "\"\"")) } else { cell }
}

/// Returns a crawl as a Graphviz graph, with an edge from each peer to each entry of its routing table.
pub(super) fn dot(crawl: &Crawl, demo: &DemoNetwork) -> String {
    let mut graph = "digraph {\n".to_owned();
    for (number, found) in crawl.peers.iter().enumerate() {
        let name = demo.name(&found.peer).unwrap_or_else(|| crate::dht::tail(&found.peer));
        let style = if found.reach == PeerReach::Unreached { ", style=dashed" } else { "" };
        let _ = writeln!(graph, "  p{number} [label=\"{name}\", tooltip=\"{}\"{style}];", found.peer);
    }
    for (number, found) in crawl.peers.iter().enumerate() {
        for other in found.table.iter().flatten() {
            let _ = writeln!(graph, "  p{number} -> p{other};");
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
        for (text, cell) in [
            ("kubo/0.32.1/abc-dirty", "kubo/0.32.1/abc-dirty"),
            ("=1+1", "'=1+1"),
            ("kubo;=1+1", "\"kubo;'=1+1\""),
            ("kubo,@SUM(A1)", "\"kubo,'@SUM(A1)\""),
            ("kubo;\"=1+1\"", "\"kubo;\"\"'=1+1\"\"\""),
            ("kubo\t-1", "kubo\u{fffd}'-1"),
            ("kubo ＝1+1", "kubo '＝1+1"),
        ] {
            assert_eq!(of_cell(text), cell);
        }
    }
}
