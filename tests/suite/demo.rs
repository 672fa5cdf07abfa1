//! Demo network commands: nodes are selected, stopped, partitioned and scored against the truth.

use std::{collections::BTreeSet, time::Duration};

use crate::common::{self, Watched, key};
use kadscope::ui::Script;
use kadscope_engine::{
    demo,
    dht::{Event, Kind, NodeEvent, PeerId, Phase, Position, QueryId, Rpc, RpcKind, Truth, without_peer},
    node::{Config, Policy},
    session::{self, Session},
    state::{
        Status,
        demo::{Holding, Life},
    },
};
use libp2p::identity::Keypair;

fn config(nodes: usize) -> demo::Config {
    demo::Config::new(nodes, 7, Config::new(Keypair::generate_ed25519()))
}

/// Types a line that must succeed. Returns its text.
async fn ok(network: &mut Watched, line: &str) -> String {
    let (ok, text) = network.line(line).await;
    assert!(ok, "{line}: {text}");
    text
}

/// Types a line that must fail. Returns its text.
async fn refused(network: &mut Watched, line: &str) -> String {
    let (ok, text) = network.line(line).await;
    assert!(!ok, "{line}: {text}");
    text
}

#[tokio::test]
async fn first_lookup_of_tour_has_several_hops() {
    for seed in 1..=5 {
        let mut network = Watched::demo_with(demo::Config { seed, ..config(60) }).await;
        let tour = Script::tour(&network.state.position, network.state.session.k);
        ok(&mut network, &tour.cue().expect("it begins with a command").line).await;
        let lookup = network.state.queries.iter().find_map(|query| query.lookup()).expect("it was a query");
        assert!(lookup.rounds() >= 2, "seed {seed}");
    }
}

/// Returns the numbers of the other nodes that hold a value.
fn others_holding(network: &Watched, name: &str) -> BTreeSet<usize> {
    let demo = network.demo.borrow();
    let me = demo.number(&network.state.session.peer);
    demo.holders(Holding::Value, &key(name)).filter(|number| Some(*number) != me).collect()
}

fn truth_of(network: &Watched, query: QueryId) -> Truth {
    let told = network.events.iter().find_map(|event| match event {
        Event::Truth { query: of, truth } if *of == query => Some(truth.clone()),
        _ => None,
    });
    told.expect("the truth is reported before a query ends")
}

fn last_query(network: &Watched) -> QueryId {
    network.state.queries.iter().map(|query| query.id).max().expect("a query")
}

#[tokio::test(flavor = "multi_thread")]
async fn invalid_demo_commands_are_refused_with_reason() {
    let mut network = Watched::demo_with(config(30)).await;
    assert_eq!(refused(&mut network, "kill n999").await, "kill: n999 does not exist: this network has n0 to n29");
    assert_eq!(refused(&mut network, "kill n0").await, "kill: n0 is selected: switch to another node first, with `be`");
    assert_eq!(
        refused(&mut network, "restart n0-n3").await,
        "restart: n0 is selected: switch to another node first, with `be`"
    );
    assert_eq!(refused(&mut network, "be n0").await, "be n0: n0 is already selected");
    assert_eq!(
        refused(&mut network, "partition n0-n29").await,
        "partition: this selects every node: leave at least one on the other side"
    );
    assert_eq!(refused(&mut network, "kill random:30").await, "kill: only 29 other nodes are running");
    assert_eq!(refused(&mut network, "heal").await, "heal: the network is not partitioned");
    let too_many = refused(&mut network, "spawn 1000000").await;
    assert!(too_many.starts_with("spawn: not enough memory: 1000000 more nodes would need about "), "{too_many}");
    let stranger = PeerId::random();
    assert!(refused(&mut network, &format!("kill {stranger}")).await.ends_with("is not a node of this demo network"));
    assert_eq!(ok(&mut network, "kill n3-n5").await, "stopped n3-n5");
    assert_eq!(refused(&mut network, "kill n4").await, "kill: n4 is not running");
    assert_eq!(refused(&mut network, "be n4").await, "be n4: n4 is not running: run `restart n4` first");
    assert_eq!(ok(&mut network, "kill --silent n4-n6").await, {
        "n6 no longer responds, but keeps its connections open; n4-n5 were not running"
    });
    assert_eq!(network.demo.borrow().living().count(), 26);
}

#[tokio::test(flavor = "multi_thread")]
async fn switching_back_shows_earlier_node_state() {
    let Session { task, mut observed, demo, mut commands } = common::start(session::Config::Demo(config(60)));
    let find = |word: &str| {
        word.parse().map_or(kadscope_engine::command::NameMatch::None, kadscope_engine::command::NameMatch::One)
    };
    let mut give = |line: &str| {
        let command = kadscope_engine::command::parse(line, &find).expect("a command");
        commands.give(line.to_owned(), command).expect("the inbox has room")
    };
    let mut state = observed.borrow_and_update().clone();
    state.wait_for(|state| state.buckets.entries() > 0).await.expect("it starts");
    give("put a hello");
    state.wait_for(|state| state.queries.iter().any(|query| query.finished.is_some())).await.expect("it runs");
    let first = state.borrow().session.peer;

    give("be n7");
    observed.changed().await.expect("another node is shown");
    let mut other = observed.borrow_and_update().clone();
    other.wait_for(|state| state.buckets.entries() > 0).await.expect("a snapshot comes");
    assert_eq!(other.borrow().session.peer, demo.borrow().nodes[7].peer);
    assert_eq!(other.borrow().queries.len(), 0, "it was not selected before");
    give("get a");
    let answered = |state: &kadscope_engine::state::State| state.queries.iter().any(|query| query.verdict.is_some());
    other.wait_for(|state| answered(state)).await.expect("it runs");

    give("be n0");
    observed.changed().await.expect("the first node is shown again");
    let again = observed.borrow_and_update().clone();
    assert_eq!(again.borrow().session.peer, first);
    let (verdicts, numbers): (Vec<_>, Vec<_>) = {
        let state = again.borrow();
        state.queries.iter().map(|query| (query.verdict.clone().map(|verdict| verdict.is_ok()), query.id)).unzip()
    };
    assert_eq!(verdicts, [Some(true)], "its earlier query is kept");
    let other_query = other.borrow().queries.iter().next().map(|query| query.id);
    assert_ne!(numbers.first().copied(), other_query, "query numbers are unique in the session");

    give("restart n7");
    let is_reported = |state: &kadscope_engine::state::State| {
        state.notices.newest_first().any(|notice| notice.what.said().starts_with("restarting n7 "))
    };
    again.clone().wait_for(|state| is_reported(state)).await.expect("the restart is reported");
    let mut demo = demo.clone();
    demo.wait_for(|demo| demo.nodes[7].life == Life::Alive).await.expect("it runs again");
    give("be n7");
    observed.changed().await.expect("another node is shown");
    let mut restarted = observed.borrow_and_update().clone();
    restarted.wait_for(|state| !state.listening.is_empty()).await.expect("a snapshot comes");
    assert_eq!(
        restarted.borrow().queries.iter().filter(|query| query.is_commanded()).count(),
        0,
        "a restarted node has no earlier queries"
    );
    drop(commands);
    task.await.expect("it ends").expect("in order");
}

#[tokio::test(flavor = "multi_thread")]
async fn truth_lists_closest_nodes_and_holders() {
    let mut network = Watched::demo_with(config(200)).await;
    ok(&mut network, "put greeting hello").await;
    let truth = truth_of(&network, last_query(&network));
    let (me, target) = (network.state.session.peer, Position::of(b"greeting"));
    let all: Vec<PeerId> = network.demo.borrow().nodes.iter().map(|node| node.peer).collect();
    let mut closest: Vec<PeerId> = all.iter().copied().filter(|peer| *peer != me).collect();
    closest.sort_by_key(|peer| Position::of_peer(peer).distance(&target));
    closest.truncate(20);
    assert_eq!(truth.closest, closest);
    let stored = network.state.queries.get(last_query(&network)).expect("kept").stored.clone();
    let others: BTreeSet<PeerId> = truth.holders.iter().copied().filter(|peer| *peer != me).collect();
    assert_eq!(others, stored, "exactly the acknowledging peers hold it");
    assert!(truth.holders.contains(&me), "this node holds it too");

    let killed: Vec<String> = stored.iter().take(8).map(|peer| peer.to_base58()).collect();
    ok(&mut network, &format!("kill {}", killed.join(" "))).await;
    let (found, text) = network.line("get greeting").await;
    assert!(found, "{text}");
    let truth = truth_of(&network, last_query(&network));
    assert_eq!(truth.holders.iter().filter(|peer| **peer != me).count(), 12);
    assert!(killed.iter().all(|dead| !truth.closest.iter().any(|peer| peer.to_base58() == *dead)));

    ok(&mut network, "provide talk").await;
    let truth = truth_of(&network, last_query(&network));
    let left = network.state.queries.get(last_query(&network)).expect("kept").stored.clone();
    assert_eq!(truth.holders.len(), left.len() + 1, "the query ends only when all announcements have arrived");
}

#[tokio::test(flavor = "multi_thread")]
async fn kill_holders_works_right_after_provide() {
    let mut network = Watched::demo(60, |node| node.k = 8).await;
    ok(&mut network, "latency 100ms").await; // delays the announcements
    for n in 0..2 {
        ok(&mut network, &format!("provide talk{n}")).await;
        ok(&mut network, "kill holders:2").await;
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn deselected_node_reports_no_query_end() {
    let mut network = Watched::demo(60, |node| node.k = 8).await;
    ok(&mut network, "latency 100ms").await;
    network.type_line("provide talk").await;
    let sent = |event: &Event| {
        matches!(event, Event::Node(NodeEvent::Rpc(Rpc { kind: RpcKind::AddProvider, phase: Phase::Asked { .. }, .. })))
    };
    network.until(sent).await;
    network.type_line("be n5").await;
    network.until(|event| matches!(event, Event::Looking { .. })).await;
    let from = network.events.len();
    network.wait(Duration::from_secs(1)).await;
    let ends = network.events[from..].iter().any(|event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. })));
    assert!(!ends, "the deselected node reports nothing more");
}

#[tokio::test(flavor = "multi_thread")]
async fn restarted_node_rejoins_with_empty_store() {
    let mut network = Watched::demo_with(config(100)).await;
    ok(&mut network, "put a 1").await;
    let holder = truth_of(&network, last_query(&network)).holders[0];
    let number = network.demo.borrow().number(&holder).expect("a node");
    let line = format!("n{number}");
    ok(&mut network, &format!("kill {line}")).await;
    assert_eq!(network.demo.borrow().nodes[number].life, Life::Dead);
    assert!(!network.demo.borrow().holders(Holding::Value, &key("a")).any(|at| at == number));
    ok(&mut network, &format!("restart {line}")).await;
    network.until_demo(|demo| demo.nodes[number].life == Life::Alive && demo.nodes[number].table >= 20).await;
    assert_eq!(network.demo.borrow().nodes[number].peer, holder, "it keeps its identity");
    assert_eq!(network.demo.borrow().nodes[number].holds, 0, "its store is empty");
    ok(&mut network, &format!("be {line}")).await;
    let (found, text) = network.line("get a").await;
    assert!(found, "the node has joined: {text}");
}

/// Until somebody needs a node, it does not run.
#[tokio::test(flavor = "multi_thread")]
async fn uncontacted_nodes_count_as_running() {
    let mut network = Watched::demo_with(config(2_000)).await;
    {
        let demo = network.demo.borrow();
        assert_eq!((demo.living().count(), demo.count(Life::Alive)), (2_000, 2_000));
        assert!(demo.nodes.iter().all(|node| node.table >= 20));
    }
    assert_eq!(ok(&mut network, "kill n1000-n1999").await, "stopped n1000-n1999");
    let text = ok(&mut network, "put a 1").await;
    assert!(text.starts_with("put a: acknowledged by 20 of 20 peers"), "{text}");
    let table = network.demo.borrow().nodes[7].table;
    select_node(&mut network, "n7").await;
    assert_eq!(network.state.buckets.entries(), table);
    assert!(refused(&mut network, "be n1000").await.ends_with("run `restart n1000` first"));
}

/// Whether it has fallen asleep meanwhile makes no difference.
#[tokio::test(flavor = "multi_thread")]
async fn idle_nodes_keep_requests_and_table() {
    let mut config = config(300);
    config.node.policy.idle = Duration::from_secs(1); // on a busy machine, less would close connections before their request
    let mut network = Watched::demo_with(config).await;
    let tables = |network: &Watched| network.demo.borrow().nodes.iter().map(|node| node.table).collect::<Vec<_>>();
    let before = tables(&network);
    ok(&mut network, "closest a").await;
    network.until_demo(|demo| demo.nodes.iter().all(|node| node.connections == 0)).await;
    network.wait(Duration::from_secs(4)).await;
    let text = ok(&mut network, "put a 1").await;
    assert!(text.ends_with("Stored at 20 of the true 20 closest nodes"), "{text}");
    assert_eq!((tables(&network), network.demo.borrow().count(Life::Alive)), (before, 300));
    let (number, served) = {
        let demo = network.demo.borrow();
        let most = demo.nodes.iter().enumerate().max_by_key(|(_, node)| node.served).expect("there are nodes");
        (most.0, most.1.served)
    };
    select_node(&mut network, &format!("n{number}")).await;
    assert_eq!(network.state.requests.served(), served);
    assert_eq!(network.state.buckets.entries(), tables(&network)[number]);
}

#[tokio::test(flavor = "multi_thread")]
async fn spawned_nodes_join_network() {
    let mut network = Watched::demo_with(config(60)).await;
    assert_eq!(ok(&mut network, "spawn 5").await, "starting n60-n64, which join by bootstrapping, 50 per second");
    network.until_demo(|demo| (60..65).all(|number| demo.nodes[number].table >= 20)).await;
    ok(&mut network, "be n64").await;
    ok(&mut network, "put from-a-newcomer x").await;
}

/// Without special handling, kad would bootstrap again, because the node knew too few peers at first.
#[tokio::test(flavor = "multi_thread")]
async fn joining_node_bootstraps_once() {
    let mut network = Watched::demo_with(demo::Config { latency: Duration::from_millis(20), ..config(60) }).await;
    ok(&mut network, "spawn 1").await;
    network.until_demo(|demo| demo.nodes.len() == 61 && demo.nodes[60].table >= 20).await; // during its first lookup
    ok(&mut network, "be n60").await;
    assert!(network.starts_no_query_for(Duration::from_secs(2)).await); // kad waits for half a second
}

#[tokio::test(flavor = "multi_thread")]
async fn network_forms_by_bootstrapping() {
    let mut network = Watched::demo_with(demo::Config { join: true, ..config(24) }).await;
    network.until_demo(|demo| !demo.is_building() && demo.nodes.iter().all(|node| node.table >= 20)).await;
    ok(&mut network, "put a 1").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn nodes_with_plain_policy_join_and_find_values() {
    let mut settings = config(24);
    settings.node.policy = Policy::PLAIN;
    let mut network = Watched::demo_with(settings).await;
    network.until_demo(|demo| !demo.is_building() && demo.nodes.iter().all(|node| node.table >= 20)).await;
    ok(&mut network, "put a 1").await;
    ok(&mut network, "be n23").await;
    ok(&mut network, "get a").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn partitioned_node_finds_nothing_until_heal() {
    let mut settings = config(40);
    settings.node.alpha = 20; // each silent peer takes ten seconds to time out
    let mut network = Watched::demo_with(settings).await;
    let hidden = ok(&mut network, "partition n0").await;
    assert_eq!(hidden, "n0 is cut off from all other nodes: `heal` reconnects them");
    let text = refused(&mut network, "closest nowhere").await;
    assert!(text.contains("No response "), "{text}");
    ok(&mut network, "heal").await;
    ok(&mut network, "closest nowhere").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn networks_with_same_seed_stay_separate() {
    let (mut one, mut other) = (Watched::demo_with(config(40)).await, Watched::demo_with(config(40)).await);
    ok(&mut one, "put secret x").await;
    let text = refused(&mut other, "get secret").await;
    assert!(text.contains("not found"), "{text}");
    ok(&mut one, "loss 100").await;
    ok(&mut other, "put public x").await;
    assert_eq!(other.demo.borrow().holders(Holding::Value, &key("secret")).count(), 0);
}

/// Switches to another node, and waits until its routing table is shown.
async fn switch(network: &mut Watched, line: &str) {
    let former = network.state.session.peer;
    ok(network, line).await;
    network.until_state(|state| state.session.peer != former && state.buckets.entries() > 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn holders_selects_nodes_with_last_queried_key() {
    let mut network = Watched::demo_with(config(60)).await;
    assert_eq!(
        refused(&mut network, "kill holders:10").await,
        "kill: holders:10 selects nodes by the key of the last query: run a query first"
    );
    assert!(refused(&mut network, "be far:1").await.starts_with("be: far:1 selects nodes by the key"));
    ok(&mut network, "provide talk").await; // announcements are not acknowledged and may still be in transit
    network.until_demo(|demo| demo.holders(Holding::Provider, &key("talk")).count() > 2).await; // including this node
    let refusal = refused(&mut network, "kill holders:60").await;
    assert!(refusal.starts_with("kill: only ") && refusal.contains(" know a provider of talk"), "{refusal}");
    ok(&mut network, "put greeting hello").await;
    let all = others_holding(&network, "greeting");
    ok(&mut network, "kill holders:10").await;
    let left = others_holding(&network, "greeting");
    assert_eq!(left.len() + 10, all.len());
    assert!(left.is_subset(&all) && network.demo.borrow().living().count() == 50);
    assert_eq!(
        refused(&mut network, "kill holders:60").await,
        format!("kill: only {} other nodes hold greeting", left.len())
    );

    switch(&mut network, "be holders:1").await;
    let me = network.demo.borrow().number(&network.state.session.peer).expect("a node");
    let others = others_holding(&network, "greeting");
    assert!(left.contains(&me) && !others.contains(&me), "n{me}");
    ok(&mut network, &format!("kill holders:{}", others.len())).await;
    assert_eq!(network.demo.borrow().nodes[me].life, Life::Alive);
    for none in ["kill holders:1", "kill holders:half"] {
        assert_eq!(refused(&mut network, none).await, "kill: no other node holds greeting", "{none}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn far_node_has_no_copy_and_half_of_holders_stop() {
    let mut network = Watched::demo_with(config(60)).await;
    ok(&mut network, "put greeting hello").await;
    let holders = others_holding(&network, "greeting");
    ok(&mut network, "kill holders:half").await;
    assert_eq!(others_holding(&network, "greeting").len(), holders.len() / 2);
    let target = Position::of(b"greeting");
    let closest = network.demo.borrow().closest(&target, 2, Some(&network.state.session.peer));
    ok(&mut network, "kill closest:2").await;
    assert!(closest.into_iter().all(|number| network.demo.borrow().nodes[number].life == Life::Dead));
    let holders = others_holding(&network, "greeting");
    let (me, demo) = (network.state.session.peer, network.demo.borrow().clone());
    let others = demo.living().filter(|(number, node)| node.peer != me && !holders.contains(number));
    let farthest = others.max_by_key(|(_, node)| node.position.distance(&target)).expect("there are some").1.peer;
    switch(&mut network, "be far:1").await;
    assert_eq!(network.state.session.peer, farthest);
    let refusal = refused(&mut network, "kill far:60").await;
    assert!(refusal.starts_with("kill: only ") && refusal.ends_with(" other running nodes lack greeting"), "{refusal}");
}

#[tokio::test(flavor = "multi_thread")]
async fn churn_follows_seed_and_keeps_node_count() {
    let mut gone = Vec::new();
    for _ in 0..2 {
        let mut network = Watched::demo_with(config(60)).await;
        ok(&mut network, "churn 600").await;
        let mut left = Vec::new();
        while left.len() < 15 {
            if let Event::NodeStopped { name, .. } =
                network.until(|event| matches!(event, Event::NodeStopped { .. })).await
            {
                left.push(name);
            }
        }
        ok(&mut network, "churn off").await;
        network.until_demo(|demo| demo.living().count() == 60).await;
        assert!(!left.contains(&"n0".to_owned()), "the selected node keeps running");
        gone.push(left);
    }
    assert_eq!(gone[0], gone[1]);
}

#[tokio::test(flavor = "multi_thread")]
async fn initial_tables_are_valid_and_lookups_find_closest() {
    let mut network = Watched::demo_with(config(300)).await;
    network.until_demo(|demo| demo.nodes.iter().all(|node| node.table >= 20)).await; // every node has reported its table
    for number in [0, 17, 299] {
        if number > 0 {
            ok(&mut network, &format!("be n{number}")).await;
            network.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
        }
        let (state, demo) = (&network.state, network.demo.borrow());
        let me = state.position;
        for cpl in 0..state.buckets.depth() {
            let Some(bucket) = state.buckets.get(cpl) else { continue };
            let there = demo.nodes.iter().filter(|node| node.position.common_prefix(&me) == cpl).count();
            assert_eq!(bucket.entries.len(), there.min(20), "n{number}, cpl {cpl}");
            for entry in &bucket.entries {
                let at = demo.number(&entry.peer).expect("a demo node");
                assert_eq!(demo.nodes[at].position.common_prefix(&me), cpl);
            }
        }
    }
    let (mut found, mut wanted) = (0, 0);
    for n in 0..30 {
        ok(&mut network, &format!("closest \"random {n}\"")).await;
        let query = network.state.queries.get(last_query(&network)).expect("kept");
        assert_eq!(query.kind, Kind::Closest);
        let truth = truth_of(&network, query.id);
        found += truth.closest.iter().filter(|peer| query.outcome.closest.contains(peer)).count();
        wanted += truth.closest.len();
    }
    assert!(found * 100 >= wanted * 99, "{found} of {wanted} true closest were found");
}

#[tokio::test(flavor = "multi_thread")]
async fn outside_node_joins_demo_network_over_tcp() {
    let mut network = Watched::demo_with(demo::Config { tcp: Some([127, 0, 0, 1].into()), ..config(20) }).await;
    let mut stranger = Watched::lonely(|config| config.peers = vec![network.address()]).await;
    stranger.until_table(10).await;
    ok(&mut network, "put a 1").await;
    let text = ok(&mut stranger, "get a").await;
    assert!(text.contains("found at 20 peers") || text.contains("found here and at"), "{text}");
    ok(&mut stranger, "put b 2").await;
    ok(&mut network, "be n7").await;
    network.until(|event| matches!(event, Event::Node(NodeEvent::RoutingTable { .. }))).await;
    ok(&mut network, "get b").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn outside_node_is_guest_and_not_scored() {
    let mut network = Watched::demo_with(demo::Config { tcp: Some([127, 0, 0, 1].into()), ..config(20) }).await;
    let mut stranger = Watched::lonely(|config| config.peers = vec![network.address()]).await;
    let guest = stranger.state.session.peer;
    network.until(|event| matches!(event, Event::GuestJoined { peer, .. } if *peer == guest)).await;
    stranger.until_table(10).await;
    let text = ok(&mut network, &format!("closest {guest}")).await;
    assert!(text.contains("Found 19 of the true 19 closest demo nodes"), "{text}");
    {
        let demo = network.demo.borrow();
        let (_, known) = demo.guests.iter().find(|(peer, _)| **peer == guest).expect("it is listed");
        assert!(known.agent.as_ref().is_some_and(|agent| agent.starts_with("kadscope/")) && !known.is_gone);
        assert_eq!(
            known.address,
            without_peer(stranger.address()),
            "its listen address, not the source address of the connection"
        );
        assert_eq!(demo.guests.iter().len(), 1, "demo nodes are not guests");
    }
    drop(stranger);
    let has_left = |event: &Event| matches!(event, Event::GuestLeft { peer, .. } if *peer == guest);
    while !network.events.iter().any(has_left) {
        network.line(&format!("closest {guest}")).await;
    }
    assert_eq!(network.demo.borrow().guests.present().count(), 0);
}

/// Returns life, connections, table size, record count and served requests of each node.
fn node_states(network: &Watched) -> Vec<(Life, usize, usize, usize, u64)> {
    let of = |node: &kadscope_engine::state::demo::DemoNode| {
        (node.life, node.connections, node.table, node.holds, node.served)
    };
    network.demo.borrow().nodes.iter().map(of).collect()
}

/// Returns the connected peers, the routing table, and which of these keys the selected node holds.
fn selected_state(network: &Watched, keys: &[&str]) -> (BTreeSet<PeerId>, BTreeSet<PeerId>, Vec<bool>) {
    let (state, demo) = (&network.state, network.demo.borrow());
    let connected = state.peers.iter().filter(|peer| peer.status == Status::Connected).map(|peer| peer.id).collect();
    let me = demo.number(&state.session.peer).expect("a node");
    (
        connected,
        network.table(),
        keys.iter().map(|name| demo.holders(Holding::Value, &key(name)).any(|at| at == me)).collect(),
    )
}

async fn select_node(network: &mut Watched, name: &str) {
    ok(network, &format!("be {name}")).await;
    network.until(|event| matches!(event, Event::Resumed)).await; // the last event of its snapshot
}

/// Configures a demo network whose connections stay open, so that results do not depend on timing.
fn config_without_idle_timeout(nodes: usize) -> demo::Config {
    let mut config = config(nodes);
    config.node.policy.idle = Duration::from_secs(60 * 60);
    config
}

#[tokio::test(flavor = "multi_thread")]
async fn selecting_idle_node_does_not_change_it() {
    let keys = ["a", "b", "c"];
    let mut network = Watched::demo_with(config_without_idle_timeout(60)).await;
    for key in keys {
        ok(&mut network, &format!("put {key} value")).await;
    }
    let at_rest = |demo: &kadscope_engine::state::DemoNetwork| {
        let with =
            |wanted: fn(&kadscope_engine::state::demo::DemoNode) -> usize| demo.nodes.iter().map(wanted).sum::<usize>();
        with(|node| node.connections) == 2 * demo.nodes[0].connections && with(|node| node.holds) == 3 * 21
    };
    network.until_demo(at_rest).await; // both ends of each connection are reported
    let before = node_states(&network);
    assert!(before[7].1 > 0, "n0 has queried it");
    select_node(&mut network, "n7").await;
    let (while_looked_at, seen) = (node_states(&network), selected_state(&network, &keys));
    assert_eq!((seen.0.len(), seen.1.len()), (before[7].1, before[7].2));
    network.wait(Duration::from_secs(1)).await;
    assert_eq!(selected_state(&network, &keys), seen);
    select_node(&mut network, "n0").await;
    let after = node_states(&network);
    assert_eq!(before, while_looked_at);
    assert_eq!(before, after);
    select_node(&mut network, "n7").await;
    assert_eq!(selected_state(&network, &keys), seen);
}

#[tokio::test(flavor = "multi_thread")]
async fn selecting_node_does_not_change_later_network_state() {
    let keys = ["a", "b", "c", "d"];
    let mut ends = Vec::new();
    for has_visit in [false, true] {
        // Few enough nodes for each lookup to query all of them.
        let mut network = Watched::demo_with(config_without_idle_timeout(20)).await;
        ok(&mut network, "put a 1").await;
        ok(&mut network, "put b 2").await;
        ok(&mut network, "provide talk").await;
        if has_visit {
            select_node(&mut network, "n7").await;
            network.wait(Duration::from_secs(1)).await;
            select_node(&mut network, "n0").await;
        }
        ok(&mut network, "get a").await;
        ok(&mut network, "put c 3").await;
        ok(&mut network, "providers talk").await;
        ok(&mut network, "put d 4").await;
        network.until_demo(|demo| demo.holders(Holding::Provider, &key("talk")).count() == 20).await;
        let mut all = vec![selected_state(&network, &keys)];
        let nodes = node_states(&network);
        for number in 1..20 {
            select_node(&mut network, &format!("n{number}")).await;
            all.push(selected_state(&network, &keys));
        }
        ends.push((nodes, all));
    }
    assert!(ends[0] == ends[1], "{ends:#?}");
}
