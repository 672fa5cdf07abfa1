//! Records, requests and routing table changes of real nodes: each is reported once, with its cause.

use std::{
    collections::{BTreeMap, BTreeSet},
    net::TcpListener,
    thread,
    time::Duration,
};

use kadscope_engine::{
    dht::{
        Change, ChangeCause, Direction, Event, Failure, Key, NodeEvent, PeerId, Phase, Position, RecordOrigin,
        RemovalReason, Reply, Rpc, RpcKind, Timestamp,
    },
    node,
    state::{DemoNetwork, State, Status, demo::Holding},
};
use libp2p::{identity::Keypair, multiaddr::Protocol};
use tokio::time::{sleep, timeout};

use crate::common::{
    TIME_LIMIT, Watched,
    hand::{GET_VALUE, KEY, PUT_VALUE, RECORD, ScriptedClient, field, kept_for, message, record},
    key,
};

/// Key of a stored record, and the provider for provider records.
type Stored = (Key, Option<PeerId>);

/// Returns the records listed in a state.
fn listed_records(state: &State) -> BTreeSet<Stored> {
    let listed_records: Vec<Stored> =
        state.records.iter().map(|(_, record)| (record.item.key.clone(), record.item.provider())).collect();
    let all: BTreeSet<Stored> = listed_records.iter().cloned().collect();
    assert_eq!(listed_records.len(), all.len(), "no record is listed twice");
    all
}

/// Returns the records that a demo node truly holds, and whether they are provider records.
fn true_records(demo: &DemoNetwork, state: &State, keys: &[Key]) -> BTreeSet<(Key, bool)> {
    let number = demo.number(&state.session.peer).expect("a demo node");
    let of = |what: Holding| keys.iter().filter(move |key| demo.holders(what, key).any(|holder| holder == number));
    let values = of(Holding::Value).map(|key| (key.clone(), false));
    values.chain(of(Holding::Provider).map(|key| (key.clone(), true))).collect()
}

/// Counts stored records by key and sender: as reported by store events, and as acknowledged in requests.
fn count_stored(events: &[Event]) -> [BTreeMap<(Key, PeerId), usize>; 2] {
    let (mut reported, mut answered) = (BTreeMap::new(), BTreeMap::new());
    for event in events {
        let came = match event {
            Event::Node(NodeEvent::RecordStored(record)) => {
                (record.how != Some(RecordOrigin::Held)).then_some((&record.key, record.from))
            }
            Event::Node(NodeEvent::ProviderAdded(record)) => {
                (record.how != Some(RecordOrigin::Held)).then_some((&record.key, record.from))
            }
            _ => None,
        };
        if let Some((key, Some(from))) = came {
            *reported.entry((key.clone(), from)).or_default() += 1;
        }
        if let Event::Node(NodeEvent::Rpc(Rpc {
            direction: Direction::In,
            key: Some(key),
            peer,
            reply: Some(Reply::Stored),
            ..
        })) = event
        {
            *answered.entry((key.clone(), *peer)).or_default() += 1;
        }
    }
    [reported, answered]
}

#[tokio::test]
async fn record_rows_match_store_after_switching_nodes() {
    let mut network = Watched::demo(24, |node| {
        (node.k, node.record_ttl, node.republish) = (4, Duration::from_secs(60), Duration::from_secs(2));
    })
    .await;
    let keys: Vec<Key> = (0..6).map(|n| key(&format!("key {n}"))).collect();
    for n in 0..6 {
        let line = if n % 2 == 0 { format!("put 'key {n}' value") } else { format!("provide 'key {n}'") };
        assert!(network.line(&line).await.0, "{line}");
    }
    for key in [&keys[0], &keys[2], &keys[0]] {
        let holders: Vec<usize> = network.demo.borrow().holders(Holding::Value, key).collect();
        let me = network.demo.borrow().number(&network.state.session.peer);
        let another =
            holders.into_iter().find(|number| *number > 0 && Some(*number) != me).expect("four nodes hold it");
        let left = network.now();
        network.type_line(&format!("be n{another}")).await;
        network.until(|event| matches!(event, Event::Looking { .. })).await;
        network.events.clear();
        network.until(|event| matches!(event, Event::Node(NodeEvent::Requests(_)))).await;
        let held = network.events.iter().filter(|event| match event {
            Event::Node(NodeEvent::RecordStored(record)) => record.how == Some(RecordOrigin::Held),
            Event::Node(NodeEvent::ProviderAdded(record)) => record.how == Some(RecordOrigin::Held),
            _ => false,
        });
        assert_eq!(held.count(), listed_records(&network.state).len(), "each record is reported once");
        let has_come = |at: Option<Timestamp>| at.is_some_and(|at| at > left);
        assert!(
            !network.state.records.iter().any(|(_, record)| has_come(record.came())),
            "held records are not highlighted as new"
        );
        let is_renewed = async {
            loop {
                network.until(|_| true).await;
                let [reported, answered] = count_stored(&network.events);
                let seen: BTreeSet<(Key, bool)> = listed_records(&network.state)
                    .into_iter()
                    .map(|(key, provider)| (key, provider.is_some()))
                    .collect();
                let is_so = seen == true_records(&network.demo.borrow(), &network.state, &keys);
                if !reported.is_empty() && reported == answered && is_so {
                    break; // new records are reported event by event
                }
            }
        };
        timeout(TIME_LIMIT, is_renewed).await.expect("the listed records match the store");
        let renewed = network.state.records.iter().filter(|(_, record)| has_come(record.came())).count();
        assert!(renewed > 0, "renewals are visible in the list");
    }
}

#[tokio::test]
async fn inspected_node_shows_same_state_as_selected() {
    let mut network = Watched::demo(24, |node| node.k = 4).await;
    assert!(network.line("put a value").await.0 && network.line("provide b").await.0);
    let number = network
        .demo
        .borrow()
        .holders(Holding::Value, &key("a"))
        .find(|number| *number > 0)
        .expect("four nodes hold it");
    let peer = network.demo.borrow().nodes[number].peer;
    network.look_into(Some(peer)).await;
    let is_there = |demo: &DemoNetwork| demo.inside.as_ref().is_some_and(|state| state.session.peer == peer);
    network.demo.wait_for(is_there).await.expect("the network runs");
    let inside = network.demo.borrow().inside.clone().expect("it is inspected");
    assert_eq!(listed_records(&inside).into_iter().map(|(key, _)| key).filter(|of| *of == key("a")).count(), 1);
    network.type_line(&format!("be n{number}")).await;
    network.until(|event| matches!(event, Event::Node(NodeEvent::Requests(_)))).await;
    network.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    assert_eq!(listed_records(&inside), listed_records(&network.state));
    let table = |state: &State| state.buckets.entries();
    assert_eq!((table(&inside), inside.requests.served()), (table(&network.state), network.state.requests.served()));

    let dead = if number == 1 { 2 } else { 1 };
    let other = network.demo.borrow().nodes[dead].peer;
    network.look_into(Some(other)).await;
    let is_other = |demo: &DemoNetwork| demo.inside.as_ref().is_some_and(|state| state.session.peer == other);
    network.demo.wait_for(is_other).await.expect("the network runs");
    network.type_line(&format!("kill n{dead}")).await;
    network.demo.wait_for(|demo| demo.inside.is_none()).await.expect("the network runs");
    network.type_line(&format!("restart n{dead}")).await;
    network.demo.wait_for(is_other).await.expect("its state is shown again");
    network.look_into(None).await;
    network.demo.wait_for(|demo| demo.inside.is_none()).await.expect("the network runs");
}

#[tokio::test]
async fn peer_pending_while_paused_is_reported_once() {
    let idle = Duration::from_millis(300);
    let mut node = Watched::lonely(|config| {
        config.k = 1;
        config.policy.max_kept_peers = 0;
        (config.policy.idle, config.policy.pending_timeout) = (idle, Duration::from_secs(1));
    })
    .await;
    let me = node.state.session.peer;
    let dead = distant_node(&me, idle).await;
    node.type_line(&format!("dial {}", dead.address())).await;
    let first = dead.state.session.peer;
    node.until(|event| matches!(event, Event::Node(NodeEvent::RoutingChanged(what)) if what.peer == first)).await;
    silence(dead).await;
    node.until(|event| matches!(event, Event::Node(NodeEvent::Disconnected { peer, .. }) if *peer == first)).await;
    let other = distant_node(&me, Duration::from_secs(60)).await;
    node.type_line(&format!("dial {}", other.address())).await;
    let is = |change: Change| move |event: &Event| matches!(event, Event::Node(NodeEvent::RoutingChanged(what)) if what.change == change);
    node.until(is(Change::Pending)).await;
    node.type_line("pause").await;
    node.until(|event| matches!(event, Event::Paused)).await;
    node.events.clear();
    node.wait(Duration::from_secs(2)).await;
    let tables =
        node.events.iter().filter(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).count();
    assert!(tables < 6, "it is reported only when it changes: {:?}", node.events);
    node.type_line("resume").await;
    let reported = |state: &State| -> Vec<Change> {
        state.changes.newest_first(Timestamp::default(), None).map(|(_, what)| what.change).collect()
    };
    node.until_state(|state| reported(state).contains(&Change::Evicted(first))).await;
    node.wait(Duration::from_secs(1)).await;
    let expected = [Change::Evicted(first), Change::Pending, Change::Inserted];
    assert_eq!(reported(&node.state), expected, "pending and evicted are each reported once");
}

/// Starts a node that stores records, and two that send them.
async fn start_holder(change: impl FnOnce(&mut node::Config)) -> (Watched, Watched, Watched) {
    let mut holder = Watched::lonely(change).await;
    let mut senders = Vec::new();
    for _ in 0..2 {
        let mut sender = Watched::lonely(|_| {}).await;
        assert!(sender.line(&format!("dial {}", holder.address())).await.0);
        sender.until_table(1).await;
        let peer = sender.state.session.peer;
        holder
            .until(|event| matches!(event, Event::Node(NodeEvent::Identified { peer: other, .. }) if *other == peer))
            .await;
        senders.push(sender);
    }
    let [one, two] = senders.try_into().ok().expect("two");
    (holder, one, two)
}

#[tokio::test(flavor = "multi_thread")]
async fn replaced_value_expires_by_its_own_ttl() {
    let mut holder = Watched::in_memory(|_| {}).await;
    let [one, two] = [ScriptedClient::connect(holder.address()).await, ScriptedClient::connect(holder.address()).await];
    let stored = |from| move |event: &Event| matches!(event, Event::Node(NodeEvent::RecordStored(record)) if record.from == Some(from));
    for (sender, value, seconds) in [(&one, b"one", 100), (&two, b"two", 1)] {
        let record = kept_for(&sender.me, seconds, record(b"a", value));
        sender.ask(message(PUT_VALUE, &[field(KEY, b"a".to_vec()), field(RECORD, record)])).await;
        holder.until(stored(sender.me)).await;
    }
    let is_replaced = |event: &Event| {
        matches!(event, Event::Node(NodeEvent::RecordExpired { why: Some(RemovalReason::Replaced), .. }))
    };
    assert_eq!(holder.events.iter().filter(|event| is_replaced(event)).count(), 1);
    let (_, record) = holder.state.records.iter().next().expect("one row");
    assert_eq!(
        (record.how(), record.publisher, record.value.as_deref()),
        (RecordOrigin::Put, Some(two.me), Some(&b"two"[..]))
    );
    assert_eq!(holder.state.records.len(), 1);
    let is_over = |holder: &Watched| {
        let (_, record) = holder.state.records.iter().next().expect("kad removes it only when it is requested");
        record.is_expired(holder.now())
    };
    while !is_over(&holder) {
        holder.wait(Duration::from_millis(100)).await; // expiry by this node's clock
    }
    two.ask(message(GET_VALUE, &[field(KEY, b"a".to_vec())])).await; // a request makes kad remove expired records
    let gone = holder.until(|event| matches!(event, Event::Node(NodeEvent::RecordExpired { .. }))).await;
    assert_eq!(gone, Event::Node(NodeEvent::RecordExpired { key: key("a"), why: Some(RemovalReason::Expired) }));
    assert!(holder.state.records.is_empty() && holder.state.records.gone.len() == 2);
}

#[tokio::test]
async fn refused_records_are_reported_with_sender() {
    let (mut holder, mut one, mut two) = start_holder(|config| (config.max_records, config.k) = (1, 1)).await;
    let (first, second) = (one.state.session.peer, two.state.session.peer);
    assert!(one.line("put a value").await.0);
    two.type_line("put b value").await;
    let refused = holder.until(|event| matches!(event, Event::Node(NodeEvent::RecordRefused { .. }))).await;
    assert_eq!(
        refused,
        Event::Node(NodeEvent::RecordRefused { key: key("b"), from: second, failure: Failure::StoreFull })
    );
    assert!(one.line("provide c").await.0);
    holder.until(|event| matches!(event, Event::Node(NodeEvent::ProviderAdded(record)) if record.peer == first)).await;
    two.type_line("provide c").await;
    let refused = holder.until(|event| matches!(event, Event::Node(NodeEvent::ProviderRefused { .. }))).await;
    let failure = Failure::TooManyProviders;
    assert_eq!(
        refused,
        Event::Node(NodeEvent::ProviderRefused { key: key("c"), from: second, failure }),
        "only k providers are kept"
    );
    let answered = |kind: RpcKind, reply: Reply| {
        holder.events.iter().any(|event| {
            matches!(
                event,
                Event::Node(NodeEvent::Rpc(rpc))
                    if (rpc.kind, rpc.peer, rpc.reply) == (kind, second, Some(reply))
            )
        })
    };
    assert!(answered(RpcKind::PutValue, Reply::Refused) && answered(RpcKind::AddProvider, Reply::Refused));
    assert_eq!((holder.state.records.counts(), holder.state.records.refused.len()), ([1, 1], 2));
}

#[tokio::test]
async fn records_removed_by_command_are_reported() {
    let mut node = Watched::lonely(|_| {}).await;
    node.line("put a value").await;
    node.line("provide b").await;
    let me = node.state.session.peer;
    let how = |(_, record): (_, &kadscope_engine::state::records::KeptRecord)| {
        (record.how(), record.expires, record.is_own(&me))
    };
    assert_eq!(node.state.records.iter().map(how).collect::<Vec<_>>(), [(RecordOrigin::Typed, None, true); 2]);
    node.type_line("remove a").await;
    let gone = node.until(|event| matches!(event, Event::Node(NodeEvent::RecordExpired { .. }))).await;
    assert_eq!(gone, Event::Node(NodeEvent::RecordExpired { key: key("a"), why: Some(RemovalReason::Removed) }));
    node.type_line("unprovide b").await;
    let gone = node.until(|event| matches!(event, Event::Node(NodeEvent::ProviderExpired { .. }))).await;
    assert_eq!(
        gone,
        Event::Node(NodeEvent::ProviderExpired { key: key("b"), peer: me, why: Some(RemovalReason::Removed) })
    );
    assert!(node.state.records.is_empty());
}

/// Starts a node whose position shares no leading bit with that of `of`.
async fn distant_node(of: &PeerId, idle: Duration) -> Watched {
    let far =
        |keys: &Keypair| Position::of_peer(&keys.public().to_peer_id()).common_prefix(&Position::of_peer(of)) == 0;
    let identity = std::iter::repeat_with(Keypair::generate_ed25519).find(far).expect("half of all keys match");
    Watched::lonely(|config| (config.identity, config.policy.idle) = (identity, idle)).await
}

/// Stops a node. Its port stays open, and closes each connection: so it may still run, and stays in routing tables.
async fn silence(node: Watched) {
    let port = node.address().iter().find_map(|part| if let Protocol::Tcp(port) = part { Some(port) } else { None });
    drop(node);
    let listener = loop {
        match TcpListener::bind(("127.0.0.1", port.expect("it listens"))) {
            Ok(listener) => break listener,
            Err(_) => sleep(Duration::from_millis(10)).await, // it is still stopping
        }
    };
    thread::spawn(move || listener.incoming().for_each(drop));
}

/// Starts a node with one entry per bucket, on which pending peers wait this long.
async fn node_with_small_buckets(pending_timeout: Duration) -> Watched {
    Watched::lonely(|config| {
        config.k = 1;
        config.policy.max_kept_peers = 0;
        (config.policy.idle, config.policy.pending_timeout) = (SHORT_IDLE, pending_timeout);
    })
    .await
}

/// Idle time after which connections close.
const SHORT_IDLE: Duration = Duration::from_millis(300);

/// Dials a peer. Returns the first routing table change reported for it.
async fn dial(node: &mut Watched, other: &Watched) -> (Change, ChangeCause) {
    node.type_line(&format!("dial {}", other.address())).await;
    next_change(node, other.state.session.peer).await
}

/// Returns the next routing table change reported for a peer, and its cause.
async fn next_change(node: &mut Watched, peer: PeerId) -> (Change, ChangeCause) {
    let about = |event: &Event| {
        matches!(
            event,
            Event::Node(NodeEvent::RoutingChanged(what))
                if what.peer == peer && what.change != Change::Updated
        )
    };
    let Event::Node(NodeEvent::RoutingChanged(what)) = node.until(about).await else { unreachable!("awaited") };
    assert_eq!(what.cpl, 0);
    (what.change, what.cause.expect("a cause is reported"))
}

async fn until_disconnected(node: &mut Watched, peer: PeerId) {
    let is_away = |state: &State| state.peers.get(&peer).is_none_or(|peer| peer.status != Status::Connected);
    node.until_state(is_away).await;
}

#[tokio::test]
async fn full_bucket_replaces_unresponsive_peer() {
    let mut node = node_with_small_buckets(Duration::from_secs(1)).await;
    let me = node.state.session.peer;
    let dead = distant_node(&me, SHORT_IDLE).await;
    let first = dead.state.session.peer;
    assert_eq!(dial(&mut node, &dead).await, (Change::Inserted, ChangeCause::WasDialed));
    silence(dead).await;
    until_disconnected(&mut node, first).await;
    let other = distant_node(&me, SHORT_IDLE).await;
    assert_eq!(dial(&mut node, &other).await, (Change::Pending, ChangeCause::Probe(first)));
    assert_eq!(next_change(&mut node, other.state.session.peer).await, (Change::Evicted(first), ChangeCause::NoAnswer));
}

#[tokio::test]
async fn full_bucket_keeps_responsive_peer() {
    let mut node = node_with_small_buckets(TIME_LIMIT).await;
    let me = node.state.session.peer;
    let old = distant_node(&me, SHORT_IDLE).await;
    let first = old.state.session.peer;
    assert_eq!(dial(&mut node, &old).await, (Change::Inserted, ChangeCause::WasDialed));
    until_disconnected(&mut node, first).await; // still running, but idle
    let newcomer = distant_node(&me, TIME_LIMIT).await;
    assert_eq!(dial(&mut node, &newcomer).await, (Change::Pending, ChangeCause::Probe(first)));
    let full = (Change::Full, ChangeCause::Answered(first));
    assert_eq!(next_change(&mut node, newcomer.state.session.peer).await, full, "kad does not report this");
    node.type_line(&format!("forget {first}")).await;
    assert_eq!(next_change(&mut node, first).await, (Change::Removed, ChangeCause::Forgotten));
    assert_eq!(node.state.changes.newest_first(node.now(), None).count(), 4);
}

#[tokio::test]
async fn request_totals_match_observed_requests() {
    let mut server = Watched::lonely(|config| config.max_records = 10_000).await;
    let mut client = Watched::lonely(|config| config.max_records = 10_000).await;
    assert!(client.line(&format!("dial {}", server.address())).await.0);
    client.until_table(1).await;
    for n in 0..180 {
        for line in ["get", "providers", "closest", "provide", "put"] {
            let value = if line == "put" { " value" } else { "" };
            client.line(&format!("{line} k{n}{value}")).await;
        }
    }
    let asked = |event: &&Event, way: Direction| {
        matches!(
            event,
            Event::Node(NodeEvent::Rpc(Rpc { direction, phase: Phase::Asked { .. }, .. }))
                if *direction == way
        )
    };
    let sent = client.events.iter().filter(|event| asked(event, Direction::Out)).count();
    assert!(sent > 1_000, "{sent}");
    while server.events.iter().filter(|event| asked(event, Direction::In)).count() < sent {
        server.until(|event| asked(&event, Direction::In)).await;
    }
    for kind in RpcKind::ALL {
        let of = |node: &Watched, way| {
            let matches_kind = |event: &&Event| {
                asked(event, way) && matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.kind == kind)
            };
            node.events.iter().filter(matches_kind).count() as u64
        };
        let (came, left) = (of(&server, Direction::In), of(&client, Direction::Out));
        assert!(came >= 180 && came == left, "{kind:?}: {came} of {left}");
        assert_eq!(server.state.requests.total(Direction::In, kind), came, "{kind:?}");
        assert_eq!(client.state.requests.total(Direction::Out, kind), left, "{kind:?}");
    }
    let log = &server.state.requests;
    assert_eq!((log.served(), log.newest_first().len()), (sent as u64, 1_000), "requests beyond the list are counted");
    assert!(log.newest_first().all(|request| request.reply.is_some()), "each request has its reply");
    let replies: BTreeSet<&str> = log.newest_first().filter_map(|request| Some(request.reply?.word())).collect();
    assert_eq!(replies, BTreeSet::from(["closer", "stored"]), "there are no other peers and no requested values");
    assert_eq!(log.top_askers(5), [(client.state.session.peer, 1_000)]);
    let timed: usize = RpcKind::ALL.map(|kind| client.state.requests.took(kind).len()).iter().sum();
    assert_eq!(timed as u64, sent as u64 - client.state.requests.total(Direction::Out, RpcKind::AddProvider));
}
