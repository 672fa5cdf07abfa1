//! Tests of copies that expire, are lost or are renewed, driven by explicit timestamps.

use std::{ops::RangeInclusive, time::Duration};

use super::*;
use crate::{
    dht::{Kind, NodeEvent, Outcome, Phase, QueryId, RpcKind, SessionInfo},
    event::{CopyReport, Event, PeerCopy},
    state::Query,
    testing::{at_secs, outbound_rpc, peer, query_started},
};

/// Creates a node whose copies expire after 20 seconds, and which republishes them every hour.
fn new_node() -> State {
    State::new(SessionInfo {
        record_ttl: Duration::from_secs(20),
        republish: Duration::from_secs(3_600),
        ..SessionInfo::new(peer(0))
    })
}

fn start_query(state: &mut State, id: u64, kind: Kind, seconds: u64) {
    let event = query_started(QueryId(id), kind, Key::new("a"), vec![]);
    state.apply(&Event::Node(event), at_secs(seconds));
}

fn finish_query(state: &mut State, id: u64, seconds: u64) {
    let event =
        NodeEvent::QueryFinished { query: QueryId(id), asked: 4, answered: 4, failed: 0, outcome: Outcome::default() };
    state.apply(&Event::Node(event), at_secs(seconds));
}

/// Simulates a `put` that stores the value at the peers with the given seeds.
fn run_put(state: &mut State, id: u64, seconds: u64, seeds: RangeInclusive<u8>) {
    start_query(state, id, Kind::Put, seconds);
    for phase in [Phase::Asked { after_dial: false }, Phase::Answered { closer: vec![], unroutable: 0 }] {
        for peer in seeds.clone().map(peer) {
            let rpc = outbound_rpc(Some(QueryId(id)), RpcKind::PutValue, peer, phase.clone());
            state.apply(&Event::Node(NodeEvent::Rpc(rpc)), at_secs(seconds));
        }
    }
    finish_query(state, id, seconds);
}

/// Simulates a `copies` command that checks peers 1 to 4, and returns its result message.
///
/// `holders` lists the seed of each peer that has the value, and the remaining TTL in seconds.
fn run_copies(state: &mut State, id: u64, seconds: u64, holders: &[(u8, u64)]) -> String {
    start_query(state, id, Kind::Copies, seconds);
    finish_query(state, id, seconds);

    let copy_at = |seed| match holders.iter().find(|(holder, _)| *holder == seed) {
        Some(&(_, ttl_secs)) => PeerCopy {
            has_record: true,
            value: Some(b"v".to_vec()),
            expires_in: Some(Duration::from_secs(ttl_secs)),
            ..PeerCopy::empty(peer(seed))
        },
        None => PeerCopy::empty(peer(seed)),
    };
    let closest = (1..=4).map(copy_at).collect();
    let copies = Box::new(CopyReport::new(RecordKind::Value, closest, false));
    let query = QueryId(id);
    state.apply(&Event::Copies { query, key: Key::new("a"), copies }, at_secs(seconds));
    state.queries.get(query).and_then(Query::format_result).expect("the query has finished").into()
}

fn expiry_message(state: &State, seconds: u64) -> Option<String> {
    let now = at_secs(seconds);
    state.holders(Subject::new(RecordKind::Value, &Key::new("a")), Oracle::None, now).describe_expired(now)
}

#[test]
fn sent_copies_expire_after_ttl() {
    let mut node = new_node();
    run_put(&mut node, 1, 10, 1..=4);
    assert_eq!(expiry_message(&node, 29), None);
    for (seconds, ago) in [(30, "just now"), (32, "2 s ago"), (95, "1 min ago"), (7_300, "2 h ago")] {
        assert_eq!(expiry_message(&node, seconds), Some(format!("all 4 copies expired {ago}")));
    }
    run_put(&mut node, 2, 25, 1..=1);
    assert_eq!(expiry_message(&node, 32).as_deref(), Some("3 of 4 copies expired 2 s ago"));
    let message = run_copies(&mut node, 3, 47, &[]);
    assert_eq!(message, "copies a: held by none of the 4 closest; all 4 copies expired 2 s ago");
}

#[test]
fn found_copies_expire_as_reported() {
    let mut node = new_node();
    assert_eq!(run_copies(&mut node, 1, 10, &[(1, 9), (2, 19), (3, 19)]).matches("expired").count(), 0);
    assert_eq!(expiry_message(&node, 21).as_deref(), Some("1 of 3 copies expired 1 s ago"));
    let message = run_copies(&mut node, 2, 22, &[(2, 7)]);
    assert!(
        message.ends_with("; 1 of 2 copies expired 2 s ago"),
        "the third copy was lost before it expired: {message}"
    );
    assert_eq!(expiry_message(&node, 31).as_deref(), Some("both copies expired 1 s ago"));
}

#[test]
fn copies_at_programs_that_ignore_ttl_do_not_count_as_expired() {
    let mut node = new_node();
    let identified =
        NodeEvent::Identified { peer: peer(1), agent: "kubo/0.34.1".to_owned(), protocols: vec![], addresses: vec![] };
    node.apply(&Event::Node(identified), at_secs(1));
    run_put(&mut node, 1, 10, 1..=2);
    assert_eq!(expiry_message(&node, 32).as_deref(), Some("1 of 2 copies expired 2 s ago"));
}

#[test]
fn expiry_is_unknown_after_unobserved_republish() {
    let select = |node: &mut State, seconds| {
        node.apply(&Event::NodeSelected { name: "n0".to_owned(), peer: peer(0), reason: None }, at_secs(seconds));
    };
    let mut node = new_node();
    run_put(&mut node, 1, 10, 1..=4);
    select(&mut node, 25);
    assert!(expiry_message(&node, 32).is_some(), "republished after an hour");
    select(&mut node, 3_700);
    assert_eq!(expiry_message(&node, 3_700), None);
}
