//! Tests that real nodes report each record, request and routing table change exactly once, with its cause.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::TcpListener,
    thread,
    time::Duration,
};

use kadscope_engine::{
    command::ModeChoice,
    dht::{
        Change, ChangeCause, Direction, Failure, Key, NodeEvent, PeerId, Phase, Position, RecordOrigin, RemovalReason,
        Reply, RoutingChange, Rpc, RpcKind, Timestamp,
    },
    event::{Event, NodeIndex, RecordKind},
    node::Config as NodeConfig,
    state::{DemoNetwork, PeerStatus, State, records::RecordCounts},
};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use tokio::time::timeout;

use crate::common::{
    NodeHarness,
    identity::new_identity,
    key,
    scripted::{
        GET_VALUE, KEY_FIELD, PUT_VALUE, RECORD_FIELD, ScriptedClient, encode_field, encode_message, encode_record,
        with_publisher_and_ttl,
    },
    test_timeout,
    wait::{Deadline, wait_until_async},
};

/// An idle timeout that closes connections soon after their last use.
const SHORT_IDLE_TIMEOUT: Duration = Duration::from_millis(300);

/// Identifies a record in a node's store.
#[derive(Debug, PartialEq, Eq, PartialOrd, Ord)]
struct StoreEntry {
    key: Key,
    /// The provider, if this is a provider record.
    provider: Option<PeerId>,
}

/// Returns the records listed in `state`, and asserts that none is listed twice.
fn listed_records(state: &State) -> BTreeSet<StoreEntry> {
    let mut entries = BTreeSet::new();
    for (_, record) in state.records.iter() {
        let entry = StoreEntry { key: record.identity.key.clone(), provider: record.identity.provider() };
        assert!(entries.insert(entry), "the record for {} is listed twice", record.identity.key);
    }
    entries
}

/// Returns whether the selected demo node lists exactly those of `keys` that it really holds.
fn list_matches_store(network: &NodeHarness, keys: &[Key]) -> bool {
    let listed = listed_records(&network.state);
    let listed_values: BTreeSet<_> =
        listed.iter().filter(|entry| entry.provider.is_none()).map(|entry| &entry.key).collect();
    let listed_providers: BTreeSet<_> =
        listed.iter().filter(|entry| entry.provider.is_some()).map(|entry| &entry.key).collect();

    let demo = network.demo.borrow();
    let node_index = demo.index_of(&network.state.session.peer).expect("the selected node is a demo node");
    let held_keys = |holding: RecordKind| -> BTreeSet<&Key> {
        keys.iter().filter(|key| demo.holders(holding, key).any(|holder| holder == node_index)).collect()
    };

    listed_values == held_keys(RecordKind::Value) && listed_providers == held_keys(RecordKind::Provider)
}

/// The number of records received from other peers, by key and sender, as seen in two kinds of event.
#[derive(Default)]
struct StoreCounts {
    /// Counted from `RecordStored` and `ProviderAdded` events.
    reported: BTreeMap<(Key, PeerId), usize>,
    /// Counted from inbound requests whose reply was `Stored`.
    acknowledged: BTreeMap<(Key, PeerId), usize>,
}

impl StoreCounts {
    fn from_events(events: &[Event]) -> Self {
        let mut counts = Self::default();
        for event in events {
            let (map, key, sender) = match event {
                Event::Node(NodeEvent::RecordStored(record)) if !is_initial_record(event) => {
                    (&mut counts.reported, &record.key, record.from)
                }
                Event::Node(NodeEvent::ProviderAdded(record)) if !is_initial_record(event) => {
                    (&mut counts.reported, &record.key, record.from)
                }
                Event::Node(NodeEvent::Rpc(Rpc {
                    direction: Direction::In,
                    key: Some(key),
                    peer,
                    reply: Some(Reply::Stored),
                    ..
                })) => (&mut counts.acknowledged, key, Some(*peer)),
                _ => continue,
            };
            if let Some(sender) = sender {
                *map.entry((key.clone(), sender)).or_default() += 1;
            }
        }
        counts
    }
}

/// Returns whether an event reports a record that the node already held when it was selected.
fn is_initial_record(event: &Event) -> bool {
    match event {
        Event::Node(NodeEvent::RecordStored(record)) => record.how == Some(RecordOrigin::Held),
        Event::Node(NodeEvent::ProviderAdded(record)) => record.how == Some(RecordOrigin::Held),
        _ => false,
    }
}

fn count_records_received_after(state: &State, time: Timestamp) -> usize {
    state.records.iter().filter(|(_, record)| record.last_arrived_at().is_some_and(|received| received > time)).count()
}

/// Returns the index of a demo node that holds the value of `key`, other than n0 and the selected node.
fn other_holder(network: &NodeHarness, key: &Key) -> NodeIndex {
    let demo = network.demo.borrow();
    let selected = demo.index_of(&network.state.session.peer);
    let mut holders = demo.holders(RecordKind::Value, key);
    holders
        .find(|&node_index| node_index > NodeIndex::FIRST && Some(node_index) != selected)
        .expect("four nodes hold the value")
}

fn is_inspecting(demo: &DemoNetwork, peer: PeerId) -> bool {
    demo.inspected_state.as_ref().is_some_and(|state| state.session.peer == peer)
}

#[tokio::test]
async fn record_list_matches_store_after_switching_nodes() {
    // Republishing follows the clock, so a round must be cheap enough to end before the next one on a busy machine.
    let mut network = NodeHarness::demo(12, |config| {
        config.k = 4;
        config.republish_interval = Duration::from_secs(5);
    })
    .await;
    let keys: Vec<Key> = (0..6).map(|index| key(&format!("key {index}"))).collect();
    for index in 0..6 {
        let line = if index % 2 == 0 { format!("put 'key {index}' value") } else { format!("provide 'key {index}'") };
        network.run_ok(&line).await;
    }

    let mut lists = BTreeSet::new();
    for key in [&keys[0], &keys[2], &keys[0]] {
        let holder = other_holder(&network, key);
        let switched_at = network.now();
        network.submit(&format!("be {holder}")).await;
        network.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
        network.events.clear();

        // The initial snapshot lists each record once, and does not highlight any as new.
        network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Requests(_)))).await;
        let initial_records = network.events.iter().filter(|event| is_initial_record(event)).count();
        assert_eq!(initial_records, listed_records(&network.state).len());
        assert_eq!(count_records_received_after(&network.state, switched_at), 0);

        // Republished records arrive one event at a time, so wait for a moment when everything agrees.
        let wait_for_republish = async {
            loop {
                network.wait_for_event(|_| true).await;
                let counts = StoreCounts::from_events(&network.events);
                let list_matches = list_matches_store(&network, &keys);
                if list_matches && !counts.reported.is_empty() && counts.reported == counts.acknowledged {
                    break;
                }
            }
        };
        timeout(test_timeout(), wait_for_republish).await.expect("the listed records should match the store");

        let republished = count_records_received_after(&network.state, switched_at);
        assert!(republished > 0, "republished records should be visible in the list");
        lists.insert(listed_records(&network.state));
    }
    assert!(lists.len() > 1, "the nodes must hold different records, or a stale list would pass");
}

#[tokio::test]
async fn inspecting_and_selecting_a_node_show_the_same_state() {
    let mut network = NodeHarness::demo(24, |config| config.k = 4).await;
    network.run_ok("put a value").await;
    network.run_ok("provide b").await;

    let holder = other_holder(&network, &key("a"));
    let holder_id = network.demo.borrow().nodes[holder].peer;
    network.inspect(Some(holder_id)).await;
    network.demo.wait_for(|demo| is_inspecting(demo, holder_id)).await.expect("the network should be running");
    let inspected = network.demo.borrow().inspected_state.clone().expect("a node is being inspected");
    assert_eq!(listed_records(&inspected).iter().filter(|entry| entry.key == key("a")).count(), 1);

    network.submit(&format!("be {holder}")).await;
    network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Requests(_)))).await;
    network.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    let selected = &network.state;
    assert_eq!(listed_records(&inspected), listed_records(selected));
    assert_eq!(inspected.buckets.entry_count(), selected.buckets.entry_count());
    assert_eq!(inspected.requests.received_count(), selected.requests.received_count());

    // The state of an inspected node disappears when the node is killed, and returns when it restarts.
    let victim = NodeIndex(if holder == NodeIndex(1) { 2 } else { 1 });
    let victim_id = network.demo.borrow().nodes[victim].peer;
    network.inspect(Some(victim_id)).await;
    network.demo.wait_for(|demo| is_inspecting(demo, victim_id)).await.expect("the network should be running");
    network.submit(&format!("kill {victim}")).await;
    network.demo.wait_for(|demo| demo.inspected_state.is_none()).await.expect("the network should be running");
    network.submit(&format!("restart {victim}")).await;
    network.demo.wait_for(|demo| is_inspecting(demo, victim_id)).await.expect("the network should be running");

    network.inspect(None).await;
    network.demo.wait_for(|demo| demo.inspected_state.is_none()).await.expect("the network should be running");
}

#[tokio::test]
async fn peer_pending_while_paused_is_reported_once() {
    let mut node = start_node_with_small_buckets(Duration::from_secs(1)).await;
    let local_id = node.state.session.peer;

    // Fill the bucket with a peer that then stops responding.
    let incumbent = start_distant_node(&local_id, SHORT_IDLE_TIMEOUT).await;
    let incumbent_id = incumbent.state.session.peer;
    node.submit(&format!("dial {}", incumbent.address())).await;
    node.wait_for_event(|event| routing_change(event).is_some_and(|routing| routing.peer == incumbent_id)).await;
    make_unresponsive(incumbent).await;
    node.wait_for_event(
        |event| matches!(event, Event::Node(NodeEvent::Disconnected { peer, .. }) if *peer == incumbent_id),
    )
    .await;

    let newcomer = start_distant_node(&local_id, Duration::from_secs(60)).await;
    node.submit(&format!("dial {}", newcomer.address())).await;
    node.wait_for_event(|event| routing_change(event).is_some_and(|routing| routing.change == Change::Pending)).await;

    let newcomer_id = newcomer.state.session.peer;
    node.wait_for_event(|event| matches!(event, Event::EvictionScheduled { peer, due_in } if *peer == newcomer_id && *due_in <= Duration::from_secs(1))).await;

    // Stay paused for longer than the pending timeout.
    node.submit("pause").await;
    node.wait_for_event(|event| matches!(event, Event::Paused)).await;
    node.events.clear();
    node.process_events_for(Duration::from_secs(2)).await;
    let table_reports =
        node.events.iter().filter(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).count();
    assert!(table_reports < 6, "the table should be reported only when it changes: {:?}", node.events);

    node.submit("resume").await;
    let changes = |state: &State| -> Vec<Change> {
        let all = state.routing_changes.newest_first(Timestamp::default(), None).map(|(_, routing)| routing.change);
        // The dial of the incumbent may fail before or after its eviction.
        all.filter(|change| *change != Change::Lost).collect()
    };
    node.wait_for_state(|state| changes(state).contains(&Change::Evicted(incumbent_id))).await;
    node.process_events_for(Duration::from_secs(1)).await;
    assert_eq!(changes(&node.state), [Change::Evicted(incumbent_id), Change::Pending, Change::Inserted]);
}

fn routing_change(event: &Event) -> Option<&RoutingChange> {
    match event {
        Event::Node(NodeEvent::RoutingChanged(routing)) => Some(routing),
        _ => None,
    }
}

/// Starts a node that is connected to `holder`, and waits until `holder` has identified it.
async fn start_sender(holder: &mut NodeHarness) -> NodeHarness {
    // A handover would offer a refused value a second time.
    let mut sender = NodeHarness::join(&[holder], |config| config.policy.hands_over = false).await;
    sender.wait_for_table_size(1).await;

    let sender_id = sender.state.session.peer;
    holder
        .wait_for_event(|event| matches!(event, Event::Node(NodeEvent::Identified { peer, .. }) if *peer == sender_id))
        .await;
    sender
}

#[tokio::test(flavor = "multi_thread")]
async fn replacement_value_expires_by_its_own_ttl() {
    let mut holder = NodeHarness::start_in_memory(|_| {}).await;
    let alice = ScriptedClient::connect(holder.address()).await;
    let bob = ScriptedClient::connect(holder.address()).await;

    // kad discards a record that expires before it is stored, so even the short TTL must outlast a stall.
    for (sender, value, ttl_secs) in [(&alice, b"one", 100), (&bob, b"two", 6)] {
        let record = with_publisher_and_ttl(&sender.peer_id, ttl_secs, encode_record(b"a", value));
        sender
            .request(encode_message(
                PUT_VALUE,
                &[encode_field(KEY_FIELD, b"a".to_vec()), encode_field(RECORD_FIELD, record)],
            ))
            .await;

        let is_stored = |event: &Event| {
            let Event::Node(NodeEvent::RecordStored(record)) = event else { return false };
            record.from == Some(sender.peer_id)
        };
        holder.wait_for_event(is_stored).await;
    }

    let is_replaced = |event: &Event| {
        matches!(event, Event::Node(NodeEvent::RecordExpired { why: Some(RemovalReason::Replaced), .. }))
    };
    assert_eq!(holder.events.iter().filter(|event| is_replaced(event)).count(), 1);
    assert_eq!(holder.state.records.len(), 1);
    let (_, record) = holder.state.records.iter().next().expect("there is one record");
    assert_eq!(record.origin(), RecordOrigin::Put);
    assert_eq!(record.publisher, Some(bob.peer_id));
    assert_eq!(record.value.as_deref(), Some(&b"two"[..]));

    // A request drops an expired record, but the node's periodic check of its store may come first.
    let deadline = Deadline::start();
    while holder.state.records.iter().any(|(_, record)| !record.is_expired(holder.now())) {
        deadline.check(|| holder.last_events());
        holder.process_events_for(Duration::from_millis(100)).await;
    }
    bob.request(encode_message(GET_VALUE, &[encode_field(KEY_FIELD, b"a".to_vec())])).await;

    let expiry = Event::Node(NodeEvent::RecordExpired { key: key("a"), why: Some(RemovalReason::Expired) });
    if !holder.events.contains(&expiry) {
        holder.wait_for_event(|event| *event == expiry).await;
    }
    assert!(holder.state.records.is_empty());
    assert_eq!(holder.state.records.removed.len(), 2);
}

#[tokio::test]
async fn refused_records_are_reported_with_sender() {
    let mut holder = NodeHarness::start_isolated(|config| {
        config.max_records = 1;
        config.k = 1;
    })
    .await;
    let mut alice = start_sender(&mut holder).await;
    let mut bob = start_sender(&mut holder).await;
    let alice_id = alice.state.session.peer;
    let bob_id = bob.state.session.peer;

    // The store has room for only one value.
    alice.run_ok("put a value").await;
    bob.submit("put b value").await;
    let event = holder.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RecordRefused { .. }))).await;
    let expected = NodeEvent::RecordRefused { key: key("b"), from: bob_id, failure: Failure::StoreFull, call: None };
    assert_eq!(event, Event::Node(expected));

    // The store keeps only k providers per key.
    alice.run_ok("provide c").await;
    holder
        .wait_for_event(
            |event| matches!(event, Event::Node(NodeEvent::ProviderAdded(record)) if record.peer == alice_id),
        )
        .await;
    bob.submit("provide c").await;
    let event = holder.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::ProviderRefused { .. }))).await;
    let expected =
        NodeEvent::ProviderRefused { key: key("c"), from: bob_id, failure: Failure::TooManyProviders, call: None };
    assert_eq!(event, Event::Node(expected));

    for kind in [RpcKind::PutValue, RpcKind::AddProvider] {
        let is_refusal = |event: &Event| {
            let Event::Node(NodeEvent::Rpc(rpc)) = event else { return false };
            rpc.kind == kind && rpc.peer == bob_id && rpc.reply == Some(Reply::Refused)
        };
        assert!(holder.events.iter().any(is_refusal), "no refused {kind:?} request was reported");
    }
    assert_eq!(holder.state.records.counts(), RecordCounts { values: 1, providers: 1 });
    assert_eq!(holder.state.records.refused.len(), 2);
}

#[tokio::test]
async fn records_removed_by_command_are_reported() {
    let mut node = NodeHarness::start().await;
    node.run("put a value").await;
    node.run("provide b").await;

    let local_id = node.state.session.peer;
    assert_eq!(node.state.records.iter().count(), 2);
    for (_, record) in node.state.records.iter() {
        assert_eq!(record.origin(), RecordOrigin::Typed);
        assert_eq!(record.expires_at, None);
        assert!(record.is_own(&local_id), "{record:?}");
    }

    node.submit("remove a").await;
    let event = node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::RecordExpired { .. }))).await;
    assert_eq!(event, Event::Node(NodeEvent::RecordExpired { key: key("a"), why: Some(RemovalReason::Removed) }));

    node.submit("unprovide b").await;
    let event = node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::ProviderExpired { .. }))).await;
    assert_eq!(
        event,
        Event::Node(NodeEvent::ProviderExpired { key: key("b"), peer: local_id, why: Some(RemovalReason::Removed) })
    );
    assert!(node.state.records.is_empty());
}

/// Starts a node that belongs in the farthest bucket of `peer`: their common prefix length is 0.
async fn start_distant_node(peer: &PeerId, idle_timeout: Duration) -> NodeHarness {
    let position = Position::from_peer(peer);
    let is_distant =
        |keypair: &Keypair| Position::from_peer(&keypair.public().to_peer_id()).common_prefix(&position) == 0;
    let identity = std::iter::repeat_with(new_identity).find(is_distant).expect("half of all keys match");

    NodeHarness::start_isolated(|config| {
        config.identity = identity;
        config.policy.idle_timeout = idle_timeout;
    })
    .await
}

/// Replaces a node with a listener that closes every connection.
///
/// Because the port stays open, other nodes cannot tell that the node has stopped, and keep it in their routing tables.
async fn make_unresponsive(node: NodeHarness) {
    let port = node.address().iter().find_map(|protocol| match protocol {
        Protocol::Tcp(port) => Some(port),
        _ => None,
    });
    let port = port.expect("the node should listen on TCP");
    node.crash();

    // Binding fails until the node has released the port.
    let mut listener = None;
    let try_bind = || {
        listener = TcpListener::bind(("127.0.0.1", port)).ok();
        listener.is_some()
    };
    wait_until_async(try_bind, || format!("port {port} is still in use")).await;
    let listener = listener.expect("the port is bound");
    thread::spawn(move || listener.incoming().for_each(drop));
}

/// Gives each bucket a single slot, and lets idle connections close quickly.
fn use_small_buckets(config: &mut NodeConfig, pending_timeout: Duration) {
    config.k = 1;
    config.policy.max_kept_peers = 0;
    config.policy.idle_timeout = SHORT_IDLE_TIMEOUT;
    config.policy.pending_timeout = pending_timeout;
}

/// Starts a node whose buckets have a single slot.
async fn start_node_with_small_buckets(pending_timeout: Duration) -> NodeHarness {
    NodeHarness::start_isolated(|config| use_small_buckets(config, pending_timeout)).await
}

/// Dials a peer. Returns the first routing table change reported for it.
async fn dial(node: &mut NodeHarness, other: &NodeHarness) -> (Change, ChangeCause) {
    node.submit(&format!("dial {}", other.address())).await;
    next_change(node, other.state.session.peer).await
}

/// Returns the next routing table change reported for a peer, and its cause.
async fn next_change(node: &mut NodeHarness, peer: PeerId) -> (Change, ChangeCause) {
    let concerns_peer = |routing: &RoutingChange| routing.peer == peer && routing.change != Change::Updated;
    let event = node.wait_for_event(|event| routing_change(event).is_some_and(concerns_peer)).await;

    let routing = routing_change(&event).expect("the event is a routing table change");
    assert_eq!(routing.cpl, 0);
    (routing.change, routing.cause.expect("a cause is reported"))
}

async fn until_disconnected(node: &mut NodeHarness, peer: PeerId) {
    let is_disconnected =
        |state: &State| state.peers.get(&peer).is_none_or(|peer| peer.status != PeerStatus::Connected);
    node.wait_for_state(is_disconnected).await;
}

#[tokio::test]
async fn full_bucket_replaces_unresponsive_peer() {
    let mut node = start_node_with_small_buckets(Duration::from_secs(1)).await;
    let local_id = node.state.session.peer;

    let incumbent = start_distant_node(&local_id, SHORT_IDLE_TIMEOUT).await;
    let incumbent_id = incumbent.state.session.peer;
    assert_eq!(dial(&mut node, &incumbent).await, (Change::Inserted, ChangeCause::WasDialed));
    make_unresponsive(incumbent).await;
    until_disconnected(&mut node, incumbent_id).await;

    let newcomer = start_distant_node(&local_id, SHORT_IDLE_TIMEOUT).await;
    assert_eq!(dial(&mut node, &newcomer).await, (Change::Pending, ChangeCause::Probe(incumbent_id)));
    assert_eq!(
        next_change(&mut node, newcomer.state.session.peer).await,
        (Change::Evicted(incumbent_id), ChangeCause::NoAnswer)
    );
}

#[tokio::test]
async fn full_bucket_keeps_responsive_peer() {
    // Any other connection would change the bucket. Peers never dial a client, and this node redials no lost peers.
    let mut node = NodeHarness::start_isolated(|config| {
        use_small_buckets(config, test_timeout());
        config.mode = ModeChoice::Client;
        config.policy.recovers_connections = false;
    })
    .await;
    let local_id = node.state.session.peer;

    let incumbent = start_distant_node(&local_id, SHORT_IDLE_TIMEOUT).await;
    let incumbent_id = incumbent.state.session.peer;
    assert_eq!(dial(&mut node, &incumbent).await, (Change::Inserted, ChangeCause::WasDialed));
    // The insertion triggers a bootstrap, which connects to the incumbent once more.
    node.wait_for_event(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
    // The incumbent keeps running. Only its idle connection closes.
    until_disconnected(&mut node, incumbent_id).await;

    let newcomer = start_distant_node(&local_id, test_timeout()).await;
    assert_eq!(dial(&mut node, &newcomer).await, (Change::Pending, ChangeCause::Probe(incumbent_id)));
    // kad has no event for a rejected newcomer, so kadscope has to infer this change.
    let change = next_change(&mut node, newcomer.state.session.peer).await;
    assert_eq!(change, (Change::Full, ChangeCause::Answered(incumbent_id)));

    node.submit(&format!("forget {incumbent_id}")).await;
    assert_eq!(next_change(&mut node, incumbent_id).await, (Change::Removed, ChangeCause::Forgotten));
    assert_eq!(node.state.routing_changes.newest_first(node.now(), None).count(), 4);
}

/// Returns the RPC if the event reports a new request in the given direction.
fn as_request(event: &Event, direction: Direction) -> Option<&Rpc> {
    match event {
        Event::Node(NodeEvent::Rpc(rpc @ Rpc { phase: Phase::Asked { .. }, .. })) if rpc.direction == direction => {
            Some(rpc)
        }
        _ => None,
    }
}

fn requests(node: &NodeHarness, direction: Direction) -> impl Iterator<Item = &Rpc> {
    node.events.iter().filter_map(move |event| as_request(event, direction))
}

mod slow {
    use super::*;

    #[tokio::test]
    #[ignore = "runs 750 queries: cargo test -- --ignored slow::"]
    async fn request_totals_match_observed_requests() {
        // Each key takes seven requests.
        const KEY_COUNT: u64 = 150;

        let configure = |config: &mut NodeConfig| {
            config.max_records = 10_000;
            // A handover would add a lookup for the key whose `put` is running at that moment.
            config.policy.hands_over = false;
        };
        let mut server = NodeHarness::start_isolated(configure).await;
        let mut client = NodeHarness::join(&[&server], configure).await;
        client.wait_for_table_size(1).await;

        for round in 0..KEY_COUNT {
            for command in ["get", "providers", "closest", "provide"] {
                client.run(&format!("{command} k{round}")).await;
            }
            client.run(&format!("put k{round} value")).await;
        }

        let sent = requests(&client, Direction::Out).count();
        assert!(sent > 1_000, "the test needs more requests than the log holds, but sent {sent}");
        let deadline = Deadline::start();
        while requests(&server, Direction::In).count() < sent {
            deadline.check(|| server.last_events());
            server.wait_for_event(|event| as_request(event, Direction::In).is_some()).await;
        }

        for kind in RpcKind::ALL {
            let inbound = requests(&server, Direction::In).filter(|rpc| rpc.kind == kind).count() as u64;
            let outbound = requests(&client, Direction::Out).filter(|rpc| rpc.kind == kind).count() as u64;
            assert!(inbound >= KEY_COUNT, "{kind:?}: only {inbound} requests arrived");
            assert_eq!(inbound, outbound, "{kind:?}");
            assert_eq!(server.state.requests.total(Direction::In, kind), inbound, "{kind:?}");
            assert_eq!(client.state.requests.total(Direction::Out, kind), outbound, "{kind:?}");
        }

        // The log lists only the latest 1,000 requests, but counts all of them.
        let log = &server.state.requests;
        assert_eq!(log.received_count(), sent as u64);
        assert_eq!(log.newest_first().len(), 1_000);
        assert_eq!(log.top_senders(Timestamp(0), 5), [(client.state.session.peer, 1_000)]);

        // Each key is requested before it is stored, so no reply contains a record.
        assert!(log.newest_first().all(|request| request.reply.is_some()), "every request should have a reply");
        let replies: BTreeSet<&str> = log.newest_first().filter_map(|request| Some(request.reply?.word())).collect();
        assert_eq!(replies, BTreeSet::from(["closer", "stored"]));

        // Every request is timed except ADD_PROVIDER, which has no response.
        let log = &client.state.requests;
        let timed: usize = RpcKind::ALL.iter().map(|&kind| log.timings(kind).len()).sum();
        assert_eq!(timed as u64, sent as u64 - log.total(Direction::Out, RpcKind::AddProvider));
    }
}
