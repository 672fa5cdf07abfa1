//! Pause, step and resume: each step queries the announced peers and no others, while requests are still answered.

mod slow;

use std::{collections::BTreeSet, iter, sync::Arc, time::Duration};

use crate::common::hand::{
    ADD_PROVIDER, Answer, FIND_NODE, GET_PROVIDERS, GET_VALUE, KEY, PROVIDERS, PUT_VALUE, RECORD, ScriptedClient,
    ScriptedPeer, field, message, named, record,
};
use crate::common::settled::{Fate, Network, new_peer};
use crate::common::{TIME_LIMIT, Watched, key};
use kadscope_engine::{
    command::NodeCommand,
    dht::{Cause, Direction, Event, NodeEvent, PeerId, Position, QueryId, RpcKind},
    state::lookup::Stage,
};
use tokio::{sync::mpsc, time::timeout};

fn a_tenth_dead(number: usize) -> Fate {
    if number % 10 == 3 { Fate::Dead } else { Fate::Alive }
}

async fn pause(node: &mut Watched) {
    assert!(node.line("pause").await.0);
}

/// Starts a query and returns its ID.
async fn start_query(node: &mut Watched, command: NodeCommand) -> QueryId {
    node.send_command(command).await;
    match node
        .until(|event| matches!(event, Event::Node(NodeEvent::QueryStarted { cause: Cause::Command(_), .. })))
        .await
    {
        Event::Node(NodeEvent::QueryStarted { query, .. }) => query,
        event => panic!("only QueryStarted events match: {event:?}"),
    }
}

/// Makes one step. Returns the peers announced for it and the peers queried.
async fn step(node: &mut Watched, query: QueryId) -> (BTreeSet<PeerId>, BTreeSet<PeerId>) {
    let announced = node.state.next_asks(node.now()).into_iter().find(|(id, _)| *id == query);
    node.send_command(NodeCommand::Step { steps: 1 }).await;
    let stepped = node.until(|event| matches!(event, Event::Stepped { .. })).await;
    let Event::Stepped { asks, .. } = stepped else { panic!("only Stepped events match: {stepped:?}") };
    (announced.map(|(_, peers)| peers.into_iter().collect()).unwrap_or_default(), asks.into_iter().collect())
}

/// Steps through a query until only its stores remain, then waits until all idle connections have closed.
async fn step_until_it_stores(node: &mut Watched, query: QueryId) {
    let ends = |node: &Watched| {
        let lookup = node.state.queries.get(query).and_then(|query| query.lookup());
        lookup.and_then(|lookup| lookup.ends(node.now()))
    };
    while ends(node).is_none() {
        step(node, query).await;
        wait_for_responses(node, query).await;
    }
    while node.state.peers.connected_count() > 0 {
        node.until(|event| matches!(event, Event::Node(NodeEvent::Disconnected { .. }))).await;
    }
}

/// Waits until all queried peers have responded or failed.
async fn wait_for_responses(node: &mut Watched, query: QueryId) {
    while node.state.queries.get(query).is_some_and(|query| {
        let lookup = query.lookup().expect("a query has a lookup");
        let open = |stage| matches!(stage, Stage::Dialing | Stage::Asked);
        query.finished.is_none()
            && (lookup.hops.values().any(|hop| open(hop.stage))
                || lookup.hops.values().any(|hop| hop.store == Some(kadscope_engine::state::lookup::Storing::Asked)))
    }) {
        node.until(|event| matches!(event, Event::Node(NodeEvent::Rpc(_)))).await;
    }
}

fn ended(node: &Watched, query: QueryId) -> bool {
    node.state.queries.get(query).is_some_and(|query| query.finished.is_some())
}

#[tokio::test(flavor = "multi_thread")]
async fn each_step_queries_exactly_announced_peers() {
    for (k, alpha) in [(20, 1), (20, 3), (20, 10), (4, 1), (4, 3), (4, 10)] {
        let set = |config: &mut kadscope_engine::node::Config| (config.k, config.alpha) = (k, alpha);
        let mut network = Network::start(120, a_tenth_dead, set).await;
        let node = &mut network.node;
        pause(node).await;
        for number in 0..17 {
            let query = start_query(node, NodeCommand::Closest { key: key(&format!("key {number}")) }).await;
            let mut steps = 0;
            while !ended(node, query) {
                let lookup = node.state.queries.get(query).and_then(|query| query.lookup());
                let most =
                    if lookup.is_some_and(kadscope_engine::state::Lookup::is_stalled) { k.max(alpha) } else { alpha };
                let (announced, asked) = step(node, query).await;
                assert_eq!(announced, asked, "k {k}, α {alpha}, {query}, step {steps}");
                assert!(asked.len() <= most, "k {k}, α {alpha}: {} asked at once", asked.len());
                wait_for_responses(node, query).await;
                steps += 1;
                assert!(steps < 500, "the lookup does not end");
            }
        }
    }
}

fn two_fifths_silent(number: usize) -> Fate {
    if number % 5 < 2 { Fate::Silent } else { Fate::Alive }
}

#[tokio::test(flavor = "multi_thread")]
async fn verdict_counts_only_stores_that_arrived() {
    // keeps idle connections open, so that none closes while kad times out silent peers
    let mut network = Network::start(60, two_fifths_silent, |config| config.policy.idle = TIME_LIMIT).await;
    for (line, kind) in [("put live value", RpcKind::PutValue), ("provide live", RpcKind::AddProvider)] {
        let (ok, said) = network.node.line(line).await;
        assert!(ok, "{said}");
        let query = network.node.state.queries.iter().next().expect("the query has just ended").clone();
        network.arrived(kind, &query.key, query.stored.len()).await;
        assert_eq!(query.stored.len(), network.received(kind, &query.key), "{said}");
        assert!(query.stored.len() > 10, "{said}");
    }
}

/// Sends a thousand requests of all types from ten parallel clients. Of 200 `PUT_VALUE`, 100 do not fit into the
/// store; `ADD_PROVIDER` has no response.
async fn send_thousand_requests(node: &mut Watched) {
    let from = node.events.len();
    let mut askers = Vec::new();
    for _ in 0..10 {
        askers.push(ScriptedClient::connect(node.address()).await);
    }
    let (answered, mut answers) = mpsc::unbounded_channel();
    for (at, asker) in askers.into_iter().enumerate() {
        let (asker, answered) = (Arc::new(asker), answered.clone());
        tokio::spawn(async move {
            for number in 0..20 {
                let key = move |word: &str| field(KEY, format!("{word}{at}.{number}").into_bytes());
                let me = field(PROVIDERS, named(&asker.me.to_bytes(), &[]));
                let put = field(RECORD, record(format!("theirs{at}.{number}").as_bytes(), b"value"));
                for request in [
                    message(GET_VALUE, &[field(KEY, b"mine1".to_vec())]),
                    message(ADD_PROVIDER, &[key("film"), me]),
                    message(GET_PROVIDERS, &[key("film")]),
                    message(FIND_NODE, &[key("place")]),
                ] {
                    let _ = answered.send(!asker.ask(request).await.is_empty());
                }
                // kad resets the stream of a refused store without waking it, so its response must not be awaited here.
                let (asker, answered) = (Arc::clone(&asker), answered.clone());
                tokio::spawn(async move {
                    answered.send(!asker.ask(message(PUT_VALUE, &[key("x"), put])).await.is_empty())
                });
            }
        });
    }
    let mut answered_count = 0;
    while answered_count < 700 {
        let answer = timeout(TIME_LIMIT, answers.recv()).await.expect("in time");
        answered_count += usize::from(answer.expect("requests are running"));
    }
    let asked = |node: &Watched| {
        let since = node.events[from..].iter();
        since
            .filter(|event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.direction == Direction::In))
            .count()
    };
    while asked(node) < 1_000 {
        node.until(|event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.direction == Direction::In)).await;
    }
    node.wait(Duration::from_millis(200)).await;
    while let Ok(answer) = answers.try_recv() {
        answered_count += usize::from(answer);
    }
    assert_eq!((asked(node), answered_count), (1_000, 700), "200 have no response and 100 are refused");
}

/// Starts a node that knows no peers and has room for 100 more records.
async fn nearly_full() -> Watched {
    let (.., address) = new_peer();
    let mut node = Watched::lonely(|config| (config.listen, config.max_records) = (vec![address], 200)).await;
    for number in 0..100 {
        node.line(&format!("put mine{number} value")).await;
    }
    node
}

#[tokio::test(flavor = "multi_thread")]
async fn paused_node_answers_requests_but_sends_none() {
    let mut node = nearly_full().await;
    let (_, peer, address) = new_peer();
    assert!(node.line(&format!("add {peer} {address}")).await.0); // a peer to query
    pause(&mut node).await;
    start_query(&mut node, NodeCommand::Get { key: key("not asked for while paused") }).await;
    let from = node.events.len();
    send_thousand_requests(&mut node).await;
    let has_outbound = node.events[from..]
        .iter()
        .any(|event| matches!(event, Event::Node(NodeEvent::Rpc(rpc)) if rpc.direction == Direction::Out));
    assert!(!has_outbound, "a paused node sends no requests");
    let (ok, said) = node.line("resume").await;
    assert!(ok, "{said}");
    node.until(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
}

#[tokio::test]
async fn invalid_pause_step_and_resume_are_explained() {
    let mut node = Watched::lonely(|_| {}).await;
    for (line, ok, words) in [
        ("step", false, "not paused"),
        ("resume", false, "not paused"),
        ("pause", true, "queries wait"),
        ("pause", false, "already paused"),
        ("step", false, "no query is running"),
        ("resume", true, "resumed"),
    ] {
        let (has_succeeded, said) = node.line(line).await;
        assert_eq!(has_succeeded, ok, "{line}: {said}");
        assert!(said.contains(words), "{line}: {said}");
    }
}

/// Long enough for a response, but soon over.
const SOON_IDLE: Duration = Duration::from_millis(500);

#[tokio::test(flavor = "multi_thread")]
async fn stores_arrive_after_lookup_connections_closed() {
    for (command, kind) in [
        (NodeCommand::Provide { key: key("talk") }, RpcKind::AddProvider),
        (NodeCommand::Put { key: key("greeting"), value: b"hello".to_vec(), in_region: false }, RpcKind::PutValue),
    ] {
        let mut network = Network::start(100, |_| Fate::Alive, |config| config.policy.idle = SOON_IDLE).await;
        let node = &mut network.node;
        pause(node).await;
        let query = start_query(node, command).await;
        step_until_it_stores(node, query).await;
        step(node, query).await;
        node.send_command(NodeCommand::Resume).await;
        node.until(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
        let query = node.state.queries.get(query).expect("the query has just ended").clone();
        assert_eq!(query.stored.len(), 20, "{:?}", query.verdict);
        network.arrived(kind, &query.key, 20).await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn peers_lost_before_storing_are_counted() {
    let node = kadscope_engine::node::Config::new(libp2p::identity::Keypair::generate_ed25519());
    let mut settings = kadscope_engine::demo::Config::new(60, 7, node);
    settings.node.policy.idle = SOON_IDLE;
    let mut node = Watched::demo_with(settings).await;
    pause(&mut node).await;
    let query = start_query(&mut node, NodeCommand::Provide { key: key("talk") }).await;
    step_until_it_stores(&mut node, query).await;
    let lookup = node.state.queries.get(query).and_then(|query| query.lookup()).expect("the query has a lookup");
    let gone: Vec<String> = lookup.closest().take(3).map(|hop| hop.peer.to_base58()).collect();
    assert!(node.line(&format!("kill {}", gone.join(" "))).await.0);
    step(&mut node, query).await;
    node.until(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }))).await;
    let query = node.state.queries.get(query).expect("the query is kept");
    let said = query.said().expect("it has ended");
    assert!(query.verdict.as_ref().is_some_and(|verdict| verdict.is_ok()), "{said}");
    let parts = ["told 17 peers that this node has it (", "), 3 could not be reached again ("];
    assert!(parts.iter().all(|part| said.contains(part)), "{said}");
}
