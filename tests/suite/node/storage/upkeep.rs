//! Tests that the last value put is the value that real nodes return, while they join, leave and restart.

use std::time::{Duration, Instant};

use kadscope_engine::{
    dht::{Direction, Kind, NodeEvent, RpcKind, short_id},
    event::{Event, Tone},
    node::{Config, MAX_PEER_WAIT, Policy, SlowAfter},
    state::{PeerStatus, State, records::Transfer},
};

use super::restarts::Machine;
use crate::common::{NodeHarness, assertions::assert_contains, key, wait::Deadline};

pub(crate) fn holds(state: &State, name: &str, value: &str) -> bool {
    state.records.find_value(&key(name)).is_some_and(|record| record.value.as_deref() == Some(value.as_bytes()))
}

/// Gives a value to a server from a publisher that then leaves.
async fn publish_and_leave(server: &mut NodeHarness, line: &str, configure: impl FnOnce(&mut Config)) {
    let mut publisher = NodeHarness::start_isolated(configure).await;
    publisher.connect(server).await;
    publisher.run_ok(line).await;
    let peer = publisher.state.session.peer;
    publisher.stop().await;
    server
        .wait_for_state(|state| state.peers.get(&peer).is_some_and(|peer| peer.status != PeerStatus::Connected))
        .await;
}

/// Makes a node's values expire before those that were put earlier with the default TTL.
fn shorten_ttl(config: &mut Config) {
    config.record_ttl /= 2;
}

async fn wait_for_notice(node: &mut NodeHarness, text: &str) {
    node.wait_for_state(|state| state.notices.newest_first().any(|notice| notice.kind.text().contains(text))).await;
}

#[tokio::test]
async fn holder_that_missed_an_update_gets_it_and_does_not_undo_it() {
    let (mut stale, mut current) = (NodeHarness::start().await, NodeHarness::start().await);
    publish_and_leave(&mut stale, "put room old", |_| {}).await;
    publish_and_leave(&mut current, "put room new", shorten_ttl).await;

    stale.connect(&mut current).await;
    stale.wait_for_state(|state| holds(state, "room", "new")).await;
    let handed_over = Transfer::HandedTo(stale.state.session.peer);
    let has_handed_over = |state: &State| {
        let record = state.records.find_value(&key("room"));
        record.is_some_and(|record| record.transfers.iter().any(|(_, transfer)| *transfer == handed_over))
    };
    current.wait_for_state(has_handed_over).await;
    assert!(holds(&current.state, "room", "new"));
    let exchange = Event::ValuesExchanged { peer: stale.state.session.peer, direction: Direction::Out, count: 1 };
    current.wait_until(|node| node.events.contains(&exchange)).await;
}

#[tokio::test]
async fn get_leads_with_the_newest_value_that_meets_the_quorum() {
    let mut servers = Vec::new();
    for value in ["old", "old", "new"] {
        let mut server = NodeHarness::start_isolated(|config| config.policy.hands_over = false).await;
        let line = format!("put room {value}");
        publish_and_leave(&mut server, &line, |_| {}).await;
        servers.push(server);
    }
    let mut reader = NodeHarness::start().await;
    for server in &mut servers {
        reader.connect(server).await;
    }

    let result = reader.run_ok("get room").await;
    assert!(result.starts_with("get room: new "), "{result}");
    assert_contains(&result, "The first value has the newest version");
    reader.assert_succeeds("copies room", "have an older version").await;
    for (server, value) in servers.iter_mut().zip(["old", "old", "new"]) {
        server.run_ok("quorum 1").await;
        assert!(holds(&server.state, "room", value), "reading has changed a copy");
    }

    reader.run_ok("quorum 2").await;
    let result = reader.run_ok("get room").await;
    assert!(result.starts_with("get room: old "), "{result}");
    assert_contains(&result, "Only the first value meets the quorum");
}

#[tokio::test]
async fn value_outlives_the_nodes_that_held_it() {
    let (mut first, mut second) = (NodeHarness::start().await, NodeHarness::start().await);
    first.connect(&mut second).await;
    first.run_ok("put room 101").await;

    let mut newcomer = NodeHarness::start().await;
    newcomer.connect(&mut first).await;
    newcomer.connect(&mut second).await;
    first.stop().await;
    second.stop().await;
    newcomer.assert_succeeds("get room", "get room: 101").await;
}

#[tokio::test]
async fn node_says_if_it_could_not_hand_a_value_over() {
    let mut full = NodeHarness::start_isolated(|config| config.max_records = 0).await;
    for server in [None, Some(&mut full)] {
        let mut node = NodeHarness::start().await;
        if let Some(server) = server {
            node.connect(server).await;
        }
        node.run_err("put room 101").await;
        let events = node.stop().await;
        let is_warning =
            |event: &Event| matches!(event, Event::Notice { warning } if warning.code() == "not_handed_over");
        assert!(events.iter().any(is_warning), "{events:?}");
    }
}

#[tokio::test]
async fn holder_with_a_short_ttl_keeps_the_newer_value() {
    let mut stale = NodeHarness::start().await;
    let mut current = NodeHarness::start_isolated(|config| {
        config.record_ttl = Duration::from_secs(3_600);
        config.policy.hands_over = false;
    })
    .await;
    publish_and_leave(&mut stale, "put room old", |_| {}).await;
    publish_and_leave(&mut current, "put room new", shorten_ttl).await;

    stale.connect(&mut current).await;
    let ignored = Transfer::IgnoredFrom(stale.state.session.peer);
    let has_ignored = |state: &State| {
        let record = state.records.find_value(&key("room"));
        record.is_some_and(|record| record.transfers.iter().any(|(_, transfer)| *transfer == ignored))
    };
    current.wait_for_state(has_ignored).await;
    current.assert_succeeds("get room", "get room: new").await;
}

#[tokio::test]
async fn one_of_two_simultaneous_puts_wins_and_keeps_its_publisher() {
    let (mut first, mut second) = (NodeHarness::start().await, NodeHarness::start().await);
    first.connect(&mut second).await;
    first.submit("put room first").await;
    second.submit("put room second").await;

    let deadline = Deadline::start();
    loop {
        deadline.check(|| first.last_events());
        first.process_events_for(Duration::from_millis(50)).await;
        second.process_events_for(Duration::from_millis(50)).await;
        let is_winner = |node: &NodeHarness, value: &str| {
            let record = node.state.records.find_value(&key("room"));
            record.is_some_and(|record| record.is_own(&node.state.session.peer))
                && holds(&first.state, "room", value)
                && holds(&second.state, "room", value)
        };
        if is_winner(&first, "first") || is_winner(&second, "second") {
            break;
        }
    }
}

#[tokio::test]
async fn restored_copy_is_handed_to_a_new_node() {
    let mut machine = Machine::new();
    let mut holder = machine.start(|_| {}).await;
    publish_and_leave(&mut holder, "put room 101", |_| {}).await;
    machine.stop(holder).await;

    let mut holder = machine.start(|_| {}).await;
    let mut newcomer = NodeHarness::start().await;
    newcomer.connect(&mut holder).await;
    newcomer.wait_for_state(|state| holds(state, "room", "101")).await;
}

#[tokio::test]
async fn restarted_publisher_keeps_a_value_that_looks_older_than_the_one_it_replaced() {
    for configure in [|_: &mut Config| {}, shorten_ttl] {
        let (mut publisher_machine, mut holder_machine) = (Machine::new(), Machine::new());
        let mut publisher = publisher_machine.start(|_| {}).await;
        let mut holder = holder_machine.start(|_| {}).await;
        publisher.connect(&mut holder).await;
        publisher.run_ok("put room old").await;
        holder_machine.stop(holder).await;
        publisher_machine.stop(publisher).await;

        let mut publisher = publisher_machine.start(configure).await;
        let mut other = NodeHarness::start().await;
        publisher.connect(&mut other).await;
        publisher.run_ok("put room new").await;
        other.stop().await;
        publisher_machine.stop(publisher).await;

        let mut publisher = publisher_machine.start(configure).await;
        let mut holder = holder_machine.start(|_| {}).await;
        publisher.connect(&mut holder).await;
        holder.wait_for_state(|state| holds(state, "room", "new")).await;
    }
}

#[tokio::test]
async fn expired_provider_records_make_room() {
    let mut server = NodeHarness::start_isolated(|config| {
        config.max_records = 1;
        config.record_ttl = Duration::from_secs(1);
    })
    .await;
    let mut provider = NodeHarness::start().await;
    provider.connect(&mut server).await;
    provider.run_ok("provide first").await;
    server.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::ProviderExpired { .. }))).await;

    provider.run_ok("provide second").await;
    let is_answer =
        |event: &Event| matches!(event, Event::Node(NodeEvent::ProviderAdded(_) | NodeEvent::ProviderRefused { .. }));
    assert!(matches!(server.wait_for_event(is_answer).await, Event::Node(NodeEvent::ProviderAdded(_))));
}

/// Starts a node that stores values as libp2p-kad does.
async fn start_other_program() -> NodeHarness {
    NodeHarness::start_isolated(|config| config.policy = Policy::PLAIN_DEMO).await
}

#[tokio::test]
async fn joining_watching_and_leaving_send_another_program_no_replica() {
    let mut node = NodeHarness::start_isolated(|config| config.republish_interval = Duration::from_secs(1)).await;
    publish_and_leave(&mut node, "put updated old", |_| {}).await;
    publish_and_leave(&mut node, "put removed old", |_| {}).await;
    let mut other = start_other_program().await;
    publish_and_leave(&mut other, "put updated new", shorten_ttl).await;

    node.connect(&mut other).await;
    let sender = node.state.session.peer;
    let count = |other: &NodeHarness, kind: RpcKind| {
        other.state.requests.newest_first().filter(|request| request.peer == sender && request.kind == kind).count()
    };
    other.wait_until(|other| count(other, RpcKind::GetValue) >= 10).await;
    node.stop().await;
    other.wait_for_state(|state| state.peers.connected_count() == 0).await;
    assert_eq!(count(&other, RpcKind::PutValue), 0);
}

#[tokio::test]
async fn majority_chooses_among_the_values_of_other_programs() {
    let mut servers = Vec::new();
    for value in ["common", "common", "rare"] {
        let mut server = start_other_program().await;
        publish_and_leave(&mut server, &format!("put room {value}"), |_| {}).await;
        servers.push(server);
    }
    let mut reader = NodeHarness::start().await;
    for server in &mut servers {
        reader.connect(server).await;
    }

    let result = reader.run_ok("get room").await;
    assert!(result.starts_with("get room: common "), "{result}");
    assert_contains(&result, "the majority chose");
    reader.assert_succeeds("copies room", "disagrees with the majority").await;
}

#[tokio::test]
async fn queued_put_that_has_been_overtaken_says_so() {
    let mut offline = NodeHarness::start().await;
    offline.run_err("put room old").await;
    let mut server = NodeHarness::start().await;
    publish_and_leave(&mut server, "put room new", |_| {}).await;

    offline.connect(&mut server).await;
    wait_for_notice(&mut offline, "a later put has overtaken it").await;
    offline.assert_succeeds("get room", "get room: new (found here and at 1 peer").await;
    assert!(offline.state.unsent_records.is_empty());
}

#[tokio::test]
async fn removed_value_stays_away_after_a_restart_until_it_is_put_again() {
    let mut machine = Machine::new();
    let mut node = machine.start(|_| {}).await;
    let mut holder = NodeHarness::start().await;
    node.connect(&mut holder).await;
    node.run_ok("put removed 1").await;
    node.run_ok("remove removed").await;
    machine.stop(node).await;
    publish_and_leave(&mut holder, "put wanted 1", |_| {}).await;

    // Both keys are offered in one request.
    let mut node = machine.start(|_| {}).await;
    node.connect(&mut holder).await;
    node.wait_for_state(|state| holds(state, "wanted", "1")).await;
    assert!(!holds(&node.state, "removed", "1"));

    holder.run_ok("put removed 1").await;
    node.wait_for_state(|state| holds(state, "removed", "1")).await;
}

#[tokio::test]
async fn provider_announces_to_a_new_server() {
    let mut provider = NodeHarness::start().await;
    let mut first = NodeHarness::start().await;
    provider.connect(&mut first).await;
    provider.run_ok("provide film").await;
    let mut newcomer = NodeHarness::start().await;
    newcomer.connect(&mut provider).await;
    newcomer.wait_for_state(|state| state.records.counts().providers == 1).await;
}

#[tokio::test]
async fn notice_about_a_replaced_value_names_its_publisher() {
    let mut node = NodeHarness::start().await;
    let mut holder = NodeHarness::start().await;
    node.run_err("put room old").await;
    publish_and_leave(&mut holder, "put room new", |_| {}).await;
    let publisher = holder.state.records.find_value(&key("room")).and_then(|record| record.publisher);

    node.connect(&mut holder).await;
    wait_for_notice(&mut node, &format!("{} replaced the value", short_id(&publisher.expect("a publisher")))).await;
    let notice = node.state.notices.newest_first().find(|notice| notice.kind.text().contains("replaced the value"));
    assert_eq!(notice.map(|notice| notice.kind.tone()), Some(Tone::Success), "an update is not an error");
}

#[tokio::test]
async fn many_simultaneous_gets_return_the_newest_value() {
    const GET_COUNT: usize = 200;
    let mut reader = NodeHarness::start_isolated(|config| config.slow_after = SlowAfter::Off).await;
    let mut servers = Vec::new();
    for value in ["old", "old", "new"] {
        let mut server = NodeHarness::start_isolated(|config| config.policy.hands_over = false).await;
        publish_and_leave(&mut server, &format!("put room {value}"), |_| {}).await;
        servers.push(server);
    }
    for server in &mut servers {
        reader.connect(server).await;
    }

    let earliest_timeout = Instant::now() + MAX_PEER_WAIT;
    for _ in 0..GET_COUNT {
        reader.submit("get room").await;
    }
    let mut finished_count = 0;
    while finished_count < GET_COUNT {
        let Event::Node(NodeEvent::QueryFinished { query, .. }) = reader.wait_for_event(|_| true).await else {
            continue;
        };
        let Some(get) = reader.state.queries.get(query).filter(|query| query.kind == Kind::Get) else { continue };
        finished_count += 1;

        // On a starved machine, requests do time out. The result must then show that a holder was not heard.
        if get.best_value().is_none_or(|(value, _)| value != b"new") {
            assert!(Instant::now() >= earliest_timeout, "no request can have timed out yet: {get:?}");
            assert!(!get.unchecked().is_empty() || get.responses < 3, "{get:?}");
        }
    }
}

#[tokio::test]
async fn outdated_value_stays_outdated_after_a_restart_until_it_is_put_again() {
    let mut machine = Machine::new();
    let mut node = machine.start(|_| {}).await;
    let mut holder = NodeHarness::start().await;
    node.connect(&mut holder).await;
    node.run_ok("put room old").await;
    holder.crash();
    let mut witness = NodeHarness::start().await;
    publish_and_leave(&mut witness, "put room new", |config| config.record_ttl = Duration::from_secs(5)).await;
    witness.wait_for_state(|state| !holds(state, "room", "new")).await;
    node.connect(&mut witness).await;
    wait_for_notice(&mut node, "a later put replaced it").await;
    witness.crash();

    // The second start reads the compacted journal.
    for _ in 0..2 {
        machine.stop(node).await;
        node = machine.start(|_| {}).await;
        node.assert_fails("get room", "not found").await;
    }
    node.run_err("put room old").await;
    machine.stop(node).await;
    machine.start(|_| {}).await.assert_succeeds("get room", "get room: old").await;
}

mod slow {
    use super::*;

    #[tokio::test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn upkeep_leaves_the_queries_of_commands_in_the_list() {
        let mut publisher = NodeHarness::start().await;
        let mut holder = NodeHarness::start().await;
        publisher.connect(&mut holder).await;
        for index in 0..30 {
            publisher.run_ok(&format!("put key{index} value")).await;
        }
        // Only a peer without versions needs a query for each value.
        let mut newcomer = start_other_program().await;
        newcomer.connect(&mut publisher).await;
        publisher.wait_for_state(|state| state.records.iter().any(|(_, record)| !record.transfers.is_empty())).await;
        newcomer.wait_for_state(|state| state.records.len() == 30).await;
        publisher.run_ok("get key0").await;

        let finished = || publisher.state.queries.iter().filter(|query| query.finished.is_some());
        assert_eq!(finished().filter(|query| query.kind == Kind::Put).count(), 30);
        assert!(finished().filter(|query| query.is_upkeep).count() <= 6);
        assert!(publisher.state.queries.iter().all(|query| query.violations.is_empty()));
    }
}
