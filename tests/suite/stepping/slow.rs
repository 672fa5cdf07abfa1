//! Steps and silent peers, for as long as kad itself waits.

use super::*;

/// Steps through a command, with pauses longer than kad waits for a peer.
async fn check_slow_steps(command: NodeCommand, kind: RpcKind, fate: fn(usize) -> Fate, pause_between: Duration) {
    let mut network = Network::start(100, fate, |_| {}).await;
    pause(&mut network.node).await;
    let query = start_query(&mut network.node, command).await;
    while !ended(&network.node, query) {
        let (announced, asked) = step(&mut network.node, query).await;
        assert_eq!(announced, asked);
        assert!(asked.len() <= 20);
        network.node.wait(pause_between).await;
    }
    let query = network.node.state.queries.get(query).expect("the query has just ended").clone();
    network.arrived(kind, &query.key, query.stored.len()).await; // nobody waits for provider records
    assert_eq!(query.stored.len(), network.received(kind, &query.key), "{:?}", query.verdict);
    assert!(!query.stored.is_empty(), "{:?}", query.verdict);
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn put_survives_twelve_seconds_between_steps() {
    let command = NodeCommand::Put { key: key("slow"), value: b"value".to_vec(), in_region: false };
    check_slow_steps(command, RpcKind::PutValue, a_tenth_dead, Duration::from_secs(12)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn provide_survives_twelve_seconds_between_steps() {
    let command = NodeCommand::Provide { key: key("slow") };
    check_slow_steps(command, RpcKind::AddProvider, a_tenth_dead, Duration::from_secs(12)).await;
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn slowly_stepped_stores_survive_many_silent_peers() {
    let put = NodeCommand::Put { key: key("slow"), value: b"value".to_vec(), in_region: false };
    let provide = NodeCommand::Provide { key: key("slow") };
    let pause = Duration::from_secs(15);
    tokio::join!(
        check_slow_steps(put, RpcKind::PutValue, two_fifths_silent, pause),
        check_slow_steps(provide, RpcKind::AddProvider, two_fifths_silent, pause),
    );
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn query_of_silent_peers_ends_within_ninety_seconds() {
    let mut network = Network::start(30, |_| Fate::Silent, |_| {}).await;
    let (ok, said) = network.node.line("put lost value").await;
    assert!(!ok && said.contains("No response "), "{said}");
    let query = network.node.state.queries.iter().next().expect("the query has just ended");
    assert!(query.lasted(network.node.now()) < Duration::from_secs(90), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
#[expect(clippy::print_stdout, reason = "prints the duration with --nocapture")]
async fn query_with_several_phases_ends_within_ninety_seconds() {
    let mut silent = Vec::new();
    for _ in 0..9 {
        silent.push(ScriptedPeer::start(|_, _| Answer::Unfinished(Vec::new())).await);
    }
    // One lookup for this node's own ID, and one for each bucket farther than the closest filled one: at least five.
    let near = |me: PeerId| {
        let cpl = |peer: &PeerId| Position::of_peer(peer).common_prefix(&Position::of_peer(&me));
        silent.iter().any(|peer| cpl(&peer.peer) >= 4)
    };
    let (identity, _, address) =
        iter::repeat_with(new_peer).find(|(_, me, _)| near(*me)).expect("the iterator is endless");
    let mut config = kadscope_engine::node::Config::new(identity);
    config.listen = vec![address];
    config.table = Some(silent.into_iter().map(|peer| (peer.peer, peer.address)).collect());
    let mut node = Watched::node(config).await;
    node.send_command(NodeCommand::Bootstrap).await; // three peers at a time, ten seconds each: 30 s per lookup
    node.wait(Duration::from_secs(55)).await;
    let ended = |event: &Event| matches!(event, Event::Node(NodeEvent::QueryFinished { .. }));
    node.until(ended).await;
    let query = node.state.queries.iter().next().expect("the query has just ended").clone();
    let (took, lookups) = (query.lasted(node.now()), query.lookups.len());
    let said = query.said().expect("it has ended");
    println!("{lookups} lookups in {took:?}: {said}");
    assert!(
        lookups > 2 && took > Duration::from_secs(61),
        "more than one phase is needed: {lookups} lookups in {took:?}"
    );
    assert!(took < Duration::from_secs(90), "{took:?}");
    assert!(query.outcome.timed_out && said.contains("80 s in total"), "{said}");
}

#[tokio::test(flavor = "multi_thread")]
#[ignore = "waits for kad's real clock: cargo test -- --ignored slow::"]
async fn step_continues_without_silent_peers() {
    let mut network = Network::start(60, two_fifths_silent, |config| config.alpha = 10).await;
    let node = &mut network.node;
    pause(node).await;
    let query = start_query(node, NodeCommand::Closest { key: key("slow") }).await;
    let (_, first) = step(node, query).await;
    let (_, second) = step(node, query).await;
    let lookup = node.state.queries.get(query).and_then(|query| query.lookup()).expect("it has just been stepped");
    let is_open =
        |peer: &PeerId| lookup.hop(peer).is_some_and(|hop| matches!(hop.stage, Stage::Dialing | Stage::Asked));
    assert!(first.iter().any(is_open), "all have answered: {first:?}");
    assert!(first.iter().any(|peer| !is_open(peer)) && !second.is_empty(), "it did not wait: {first:?}, {second:?}");
}
