//! Tests the log with orders of events that real nodes produce only by chance.

use super::*;
use crate::{
    dht::{
        Cause, Digest, Direction, Key, Kind, NodeEvent, Outcome, Phase, Reply, Rpc, RpcKind, SessionInfo, Stamp,
        StoredRecord, Version,
    },
    event::{Arrival, CommandId, Delivery, Event, NetworkFaults, Receipt, StoreOutcome},
    state::{State, queries::query::Response},
    testing::{at_millis, at_secs, inbound_rpc, outbound_rpc, peer, query_started, query_started_by},
};

const OWN: u8 = 0;
const ALICE: u8 = 1;
const BOB: u8 = 2;
const ASKED: Phase = Phase::Asked { after_dial: false };

fn key() -> Key {
    Key::new("color")
}

fn new_state() -> State {
    State::new(SessionInfo::new(peer(OWN)))
}

fn apply(state: &mut State, seconds: u64, events: impl IntoIterator<Item = Event>) {
    for event in events {
        state.apply(&event, at_secs(seconds));
    }
}

fn answered(closer: &[u8]) -> Phase {
    Phase::Answered { closer: closer.iter().copied().map(peer).collect(), unroutable: 0 }
}

fn start_put(query: u64, value: &str) -> [Event; 2] {
    let stored = StoredRecord { value: Some(value.into()), ..StoredRecord::new(key(), value.len()) };
    let started = query_started(QueryId(query), Kind::Put, key(), vec![peer(ALICE), peer(BOB)]);
    [NodeEvent::RecordStored(stored.into()).into(), started.into()]
}

fn request(query: u64, kind: RpcKind, to: u8, phase: Phase) -> Event {
    NodeEvent::Rpc(outbound_rpc(Some(QueryId(query)), kind, peer(to), phase)).into()
}

fn finished(query: u64, asked: u32, answered: u32) -> Event {
    NodeEvent::QueryFinished { query: QueryId(query), asked, answered, failed: 0, outcome: Outcome::default() }.into()
}

fn put_value(from: u8) -> Event {
    NodeEvent::Rpc(Rpc { reply: Some(Reply::Stored), ..inbound_rpc(RpcKind::PutValue, peer(from), key()) }).into()
}

fn arrival(from: u8, value: &str, outcome: StoreOutcome) -> Event {
    let digest = Digest::new(value.as_bytes());
    let preview = Some(value.to_owned());
    let arrival = Arrival { key: key(), from: peer(from), delivery: Delivery::Put, digest, preview, outcome };
    Event::ValueReceived(arrival.into())
}

fn watched(node: u8, version: u64, value: &str) -> Event {
    Event::WatchResponse { peer: peer(node), stamp: Some(Stamp::new(Version(version), value.as_bytes())) }
}

/// Returns a state in which all three nodes hold `blue`, as a watch knows.
fn watching_state() -> State {
    let mut state = new_state();
    apply(&mut state, 1, [Event::WatchStarted { key: key() }]);
    apply(&mut state, 1, [OWN, ALICE, BOB].map(|node| watched(node, 1, "blue")));
    state
}

fn describe_entry(group: &Group, entry: &Entry) -> String {
    let name = |id: &PeerId| ["you", "alice", "bob"][(0..3).position(|node| peer(node) == *id).expect("a known node")];
    match &entry.kind {
        EntryKind::Query(_) => "query".to_owned(),
        EntryKind::Request(..) => {
            let request = group.report(entry).expect("the query has the request");
            let response = match &request.response {
                Response::Store(result) => format!("{result:?}"),
                response => format!("{response:?}"),
            };
            let variant = response.split([' ', '(']).next().unwrap_or_default();
            format!("{} {variant}{}", name(&request.to), if request.is_cut_off { " (cut off)" } else { "" })
        }
        EntryKind::Received(Received { from, value: Some(value), .. }) => {
            format!("{} sent {}: {}", name(from), value.preview.as_deref().unwrap_or_default(), value.outcome.word())
        }
        EntryKind::Received(received) => format!("{} sent {}", name(&received.from), received.kind.word()),
        EntryKind::Turnover(turnover) => format!("{} {:?}", name(&turnover.peer), turnover.kind),
        EntryKind::Copy(change) => format!("{} {:?}", name(&change.peer), change.kind),
        EntryKind::Demo(change) => format!("{} {:?}", change.count, change.kind),
        EntryKind::Round(round) => format!("{} {:?}", round.copies.len(), round.cause),
    }
}

/// Describes each group, oldest first.
fn groups(state: &State) -> Vec<String> {
    let describe =
        |group: Group| group.entries.iter().map(|entry| describe_entry(&group, entry)).collect::<Vec<_>>().join(", ");
    let mut groups: Vec<String> = state.log_groups().map(describe).collect();
    groups.reverse();
    groups
}

#[test]
fn request_of_a_peer_stands_between_the_arrows_of_a_waiting_put() {
    let mut state = new_state();
    apply(&mut state, 10, start_put(1, "blue"));
    apply(&mut state, 10, [ALICE, BOB].map(|to| request(1, RpcKind::FindNode, to, ASKED)));
    apply(&mut state, 10, [request(1, RpcKind::FindNode, ALICE, answered(&[]))]);
    apply(&mut state, 14, [NodeEvent::Rpc(inbound_rpc(RpcKind::GetValue, peer(ALICE), key())).into()]);
    apply(&mut state, 20, [ASKED, answered(&[])].map(|phase| request(1, RpcKind::PutValue, ALICE, phase)));
    apply(&mut state, 20, [finished(1, 3, 2)]);

    assert_eq!(groups(&state), ["query, alice Peers, bob Failed", "alice sent GET_VALUE", "alice Acknowledged"]);
    assert!(state.log_groups().next().is_some_and(|group| group.is_continued() && group.query.is_some()));
}

#[test]
fn lookup_of_a_put_ends_with_its_first_store() {
    let mut state = new_state();
    apply(&mut state, 10, start_put(1, "blue"));
    apply(
        &mut state,
        10,
        [request(1, RpcKind::FindNode, ALICE, ASKED), request(1, RpcKind::FindNode, BOB, Phase::Dialing)],
    );
    let dropped = Rpc { late: true, ..outbound_rpc(Some(QueryId(1)), RpcKind::FindNode, peer(BOB), Phase::NotSent) };
    apply(&mut state, 11, [NodeEvent::Rpc(dropped).into(), request(1, RpcKind::PutValue, ALICE, ASKED)]);
    assert_eq!(groups(&state), ["query, alice Unknown (cut off), bob NotSent (cut off), alice Awaited"]);
}

#[test]
fn acknowledgment_does_not_overrule_a_peer_that_kept_its_value() {
    let receipt =
        Receipt { key: key(), peer: peer(BOB), digest: Digest::new(b"blue"), holds: Some(Digest::new(b"red")) };
    let mut replies = [Event::ValueDelivered(receipt.into()), request(1, RpcKind::PutValue, BOB, answered(&[]))];
    for _ in 0..2 {
        let mut state = new_state();
        apply(&mut state, 10, start_put(1, "blue"));
        apply(&mut state, 10, [request(1, RpcKind::PutValue, BOB, ASKED)]);
        apply(&mut state, 10, replies.clone());
        apply(&mut state, 10, [finished(1, 1, 1)]);
        assert_eq!(groups(&state), ["query, bob KeptOther"]);
        replies.reverse();
    }
}

#[test]
fn program_knows_only_of_acknowledgments() {
    let mut state = State::new(SessionInfo { program: Some("my-node".to_owned()), ..SessionInfo::new(peer(OWN)) });
    apply(&mut state, 10, start_put(1, "blue"));
    apply(&mut state, 10, [ASKED, answered(&[])].map(|phase| request(1, RpcKind::PutValue, BOB, phase)));
    apply(&mut state, 10, [finished(1, 1, 1), put_value(ALICE)]);
    assert_eq!(groups(&state), ["query, bob Acknowledged", "alice sent PUT_VALUE"]);
}

#[test]
fn update_is_told_once_in_any_order() {
    let events =
        [put_value(BOB), arrival(BOB, "red", StoreOutcome::Replaced), watched(BOB, 2, "red"), watched(OWN, 2, "red")];
    // The store reports a value before the watch sees it there.
    for order in [[0, 1, 2, 3], [1, 0, 3, 2], [2, 0, 1, 3], [2, 1, 3, 0], [0, 2, 1, 3]] {
        let mut state = watching_state();
        apply(&mut state, 10, order.map(|index| events[index].clone()));
        assert_eq!(groups(&state), ["bob sent red: replaced"], "in the order {order:?}");
    }
}

#[test]
fn watch_that_lags_behind_several_puts_adds_nothing() {
    let mut state = watching_state();
    for value in ["red", "green", "blue"] {
        apply(&mut state, 10, [put_value(BOB), arrival(BOB, value, StoreOutcome::Replaced)]);
    }
    apply(&mut state, 11, [watched(BOB, 2, "red"), watched(BOB, 4, "blue")]);
    assert_eq!(groups(&state), ["bob sent red: replaced", "bob sent green: replaced", "bob sent blue: replaced"]);
}

#[test]
fn watch_that_skips_one_put_and_is_ahead_of_the_next_adds_nothing() {
    let mut state = watching_state();
    apply(&mut state, 10, [put_value(BOB), arrival(BOB, "red", StoreOutcome::Replaced)]);
    apply(&mut state, 11, [watched(BOB, 3, "green"), put_value(BOB), arrival(BOB, "green", StoreOutcome::Replaced)]);
    assert_eq!(groups(&state), ["bob sent red: replaced", "bob sent green: replaced"]);
}

#[test]
fn value_that_a_put_sends_twice_is_one_entry() {
    let mut state = new_state();
    apply(&mut state, 10, [put_value(BOB), arrival(BOB, "red", StoreOutcome::KeptOwn)]);
    apply(&mut state, 10, [arrival(BOB, "red", StoreOutcome::Replaced)]);
    apply(&mut state, 11, [arrival(BOB, "red", StoreOutcome::Held), put_value(BOB)]);
    assert_eq!(groups(&state), ["bob sent red: replaced"]);
}

#[test]
fn outdated_value_is_not_the_new_one() {
    let mut state = watching_state();
    apply(&mut state, 10, [watched(BOB, 3, "green")]);
    apply(&mut state, 12, [watched(ALICE, 2, "red")]);
    apply(&mut state, 14, [watched(ALICE, 3, "green")]);
    assert_eq!(groups(&state), ["bob Updated", "alice GotOutdated", "alice GotNewest"]);
}

#[test]
fn only_joins_within_seconds_share_a_title() {
    for (gap, expected) in [(1, &["alice Joined, bob Joined"][..]), (40, &["alice Joined", "bob Joined"])] {
        let mut state = new_state();
        state.log.on_turnover(peer(ALICE), TurnoverKind::Joined, at_secs(10));
        state.log.on_turnover(peer(BOB), TurnoverKind::Joined, at_secs(10 + gap));
        assert_eq!(groups(&state), expected);
    }
}

#[test]
fn flood_is_counted_and_pushes_nothing_out() {
    let mut state = new_state();
    apply(&mut state, 10, start_put(1, "blue"));
    let get = Event::from(NodeEvent::Rpc(inbound_rpc(RpcKind::GetValue, peer(BOB), key())));
    for millis in 0..10_000 {
        state.apply(&get, at_millis(11_000 + millis));
    }
    for query in 2..3_000 {
        let started = query_started_by(Cause::Automatic, QueryId(query), Kind::Replicate, key(), Vec::new());
        apply(&mut state, 30, [started.into(), request(query, RpcKind::PutValue, BOB, ASKED), finished(query, 1, 1)]);
    }

    assert_eq!(state.log.received().map(|(_, request)| request.count).sum::<usize>(), 10_000);
    assert_eq!(groups(&state)[0], "query");
    assert!(state.log.newest_first().count() < 300, "the log has {} entries", state.log.newest_first().count());
}

#[test]
fn peers_that_take_turns_push_out_neither_a_query_nor_a_join() {
    let mut state = new_state();
    apply(&mut state, 10, start_put(1, "blue"));
    state.log.on_exchange(peer(BOB), Direction::In, 1, at_secs(10));
    for (millis, from) in (11_000..21_000).zip([ALICE, BOB].into_iter().cycle()) {
        state.apply(&NodeEvent::Rpc(inbound_rpc(RpcKind::GetValue, peer(from), key())).into(), at_millis(millis));
    }

    assert_eq!(groups(&state)[..2], ["query", "bob Handover { direction: In, count: 1 }"]);
    assert_eq!(state.log.received().count(), MAX_RECEIVED);
}

#[test]
fn value_that_is_sent_twice_is_told_once_in_any_order() {
    let put = || put_value(BOB);
    let stored = || arrival(BOB, "blue", StoreOutcome::Stored);
    let held = || arrival(BOB, "blue", StoreOutcome::Held);
    for (case, events) in [
        ("in turn", vec![put(), stored(), put(), held()]),
        ("requests first", vec![put(), put(), stored(), held()]),
        ("reports first", vec![stored(), held(), put(), put()]),
        ("one report", vec![put(), put(), stored()]),
        ("that, in between", vec![put(), stored(), put()]),
    ] {
        let mut state = new_state();
        apply(&mut state, 10, events);
        assert_eq!(groups(&state), ["bob sent blue: stored"], "{case}");
    }
}

#[test]
fn watch_that_sees_a_value_before_its_version_adds_no_entry() {
    let mut state = new_state();
    apply(&mut state, 1, [Event::WatchStarted { key: key() }]);
    apply(&mut state, 1, [Event::WatchResponse { peer: peer(OWN), stamp: None }]);
    state.apply(&put_value(BOB), at_millis(10_000));
    state.apply(&watched(OWN, 0, "blue"), at_millis(10_001));
    state.apply(&arrival(BOB, "blue", StoreOutcome::Stored), at_millis(10_002));
    assert_eq!(groups(&state), ["bob sent blue: stored"]);
}

#[test]
fn log_is_bounded_across_selections() {
    let demo_state = |node: u8| State::new(SessionInfo { nodes: 3, ..SessionInfo::new(peer(node)) });
    let mut state = demo_state(OWN);
    for query in 0..2_000 {
        apply(&mut state, query, start_put(query, "blue"));
        apply(&mut state, query, (0..5).map(|_| request(query, RpcKind::FindNode, BOB, ASKED)));
        if query % 100 == 99 {
            let previous = std::mem::replace(&mut state, demo_state(ALICE));
            state.catch_up(&previous);
        }
    }

    assert_eq!(state.log.entries.len(), MAX_ENTRIES);
    assert_eq!(state.log.earlier_queries.len(), MAX_ENTRIES.div_ceil(6));
    let newest = state.log_groups().next().expect("the log is not empty");
    assert!(newest.query.is_some_and(|query| query.outcome.unseen && query.finished.is_some()));
    assert!(newest.requests().all(|(_, request)| request.response == Response::Unseen));
}

#[test]
fn initial_demo_nodes_are_no_news_and_a_mass_exit_is_one_entry() {
    let mut state = State::new(SessionInfo { nodes: 5_000, ..SessionInfo::new(peer(OWN)) });
    apply(&mut state, 0, [Event::Command { command_id: CommandId(0), line: "put color blue".to_owned() }]);
    apply(&mut state, 0, [Event::NodeStarted { name: "n1".to_owned(), peer: peer(1), decimal: false }]);
    apply(&mut state, 1, [Event::Command { command_id: CommandId(1), line: "kill 60%".to_owned() }]);
    let stopped = peer(1);
    apply(&mut state, 1, (1..=3_000).map(|index| Event::NodeStopped { name: format!("n{index}"), peer: stopped }));
    assert_eq!(groups(&state), ["3000 Stopped"]);
}

#[test]
fn churn_does_not_split_a_query() {
    let mut state = State::new(SessionInfo { nodes: 30, ..SessionInfo::new(peer(OWN)) });
    let faults = NetworkFaults { churn_per_minute: 60, ..NetworkFaults::default() };
    apply(&mut state, 1, [Event::Command { command_id: CommandId(1), line: "churn 60".to_owned() }]);
    apply(&mut state, 1, [Event::NetworkFaults(faults.into())]);
    apply(&mut state, 2, start_put(1, "blue"));
    apply(&mut state, 2, [Event::NodeStopped { name: "n6".to_owned(), peer: peer(6) }]);
    apply(&mut state, 2, [request(1, RpcKind::FindNode, ALICE, ASKED)]);
    assert_eq!(groups(&state), ["query, alice Awaited"]);
}
