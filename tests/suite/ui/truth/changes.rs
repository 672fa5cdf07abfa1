//! What the screen says about a finished query after its record has changed.

use kadscope_engine::{command::ModeChoice, state::Peer};

use super::{
    super::screens::*,
    begin,
    checks::{draw, marked_leaves, typed_queries},
    evidence::{query_view, record_view},
    network::{Network, Setup},
    peers::world_of,
    play_checked,
    rows::{lookup_text, row_of},
};
use crate::common::{NodeHarness, wait::wait_until_async};

const PREFIX: &str = "Earlier: ";

/// Returns the lookup of a node's first query of some kind.
fn lookup(network: &Network, member: &str, kind: Kind) -> String {
    let world = network.members[member].live();
    let queries = typed_queries(&world).filter(|query| query.kind == kind);
    lookup_text(&world, queries.min_by_key(|query| query.id).expect("the query has run"))
}

/// Waits until one of Alice's lookups is marked as history, and has `words` in the row of `node`.
async fn await_history(network: &Network, kind: Kind, node: &str, words: &str) {
    let (peer, _) = network.names.iter().find(|(_, name)| *name == node).expect("the node was started");
    let read = || lookup(network, "alice", kind);
    let is_shown =
        || read().contains(PREFIX) && row_of(&network.members["alice"].live(), &read(), peer).contains(words);
    wait_until_async(is_shown, read).await;
}

async fn play_all(network: &mut Network, steps: &[&str]) {
    for step in steps {
        play_checked(network, step).await;
    }
}

#[tokio::test]
async fn headline_becomes_history_when_a_peer_is_lost() {
    for (loss, word) in [("crash bob", "unreachable"), ("quit bob", "left")] {
        let mut network = begin(Setup::Regular, &["join alice", "join bob", "bob: provide film", "bob: put a b"]).await;
        play_all(&mut network, &["alice: providers film", "alice: copies a"]).await;
        assert_hides(&lookup(&network, "alice", Kind::Providers), PREFIX);
        assert_hides(&lookup(&network, "alice", Kind::Copies), PREFIX);
        assert_shows(&record_view(&network, "alice", Some("bob")), "announced this key");

        play_checked(&mut network, loss).await;
        await_history(&network, Kind::Providers, "bob", word).await;
        await_history(&network, Kind::Copies, "bob", word).await;
        assert_shows(&lookup(&network, "alice", Kind::Providers), "Earlier: provided by ");

        play_checked(&mut network, "alice: providers film").await;
        assert_hides(&query_view(&network, "alice", Pane::Queries), PREFIX);
        assert_hides(&query_view(&network, "alice", Pane::Queries), "went on without");
    }
}

#[tokio::test]
async fn headline_becomes_history_when_a_missed_record_arrives() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "alice: get a", "alice: providers film"]).await;
    assert_hides(&lookup(&network, "alice", Kind::Get), PREFIX);
    play_all(&mut network, &["bob: put a b", "bob: provide film"]).await;
    await_history(&network, Kind::Get, "bob", "has it now").await;
    await_history(&network, Kind::Providers, "bob", "provides it now").await;
}

#[tokio::test]
async fn headline_becomes_history_when_a_record_spreads() {
    let steps = ["join alice", "join bob", "alice: put a b", "alice: provide film", "alice: copies a"];
    let mut network = begin(Setup::Regular, &steps).await;
    assert_hides(&lookup(&network, "alice", Kind::Put), PREFIX);
    play_checked(&mut network, "join carol").await;
    await_history(&network, Kind::Put, "bob", "stored it").await;
    await_history(&network, Kind::Provide, "bob", "was told").await;
}

#[tokio::test]
async fn own_row_follows_the_store() {
    let steps = ["join alice", "join bob", "alice: put a b", "alice: get a", "alice: provide film"];
    let mut network = begin(Setup::Regular, &steps).await;
    play_all(&mut network, &["alice: remove a", "alice: unprovide film"]).await;
    for kind in [Kind::Put, Kind::Get, Kind::Provide] {
        await_history(&network, kind, "alice", "had it").await;
    }

    play_checked(&mut network, "alice: get a").await;
    assert_shows(&lookup(&network, "alice", Kind::Put), "stored it");
}

#[tokio::test]
async fn only_a_different_value_is_a_change() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "alice: put color red"]).await;
    assert_shows(&draw(&network.members["bob"].live()).text(), "get color to fetch its value");
    play_all(&mut network, &["alice: put color red", "bob: put color red"]).await;
    assert_hides(&lookup(&network, "alice", Kind::Put), PREFIX);

    play_checked(&mut network, "bob: put color blue").await;
    await_history(&network, Kind::Put, "bob", "had it").await;
    await_history(&network, Kind::Put, "alice", "had it").await;
    let world = network.members["alice"].live();
    assert_eq!(marked_leaves(&world, &draw(&world), "■"), [network.members["bob"].peer()].into());
    assert_shows(&world.screen(110, 12), PREFIX);
}

#[tokio::test]
async fn restarted_demo_node_is_shown_with_what_it_holds() {
    let mut network = begin(Setup::Demo, &["demo: put a b", "demo: kill holders:1"]).await;
    assert_hides(&lookup(&network, "demo", Kind::Put), PREFIX);
    play_checked(&mut network, "demo: restart random:1").await;
    assert_shows(&lookup(&network, "demo", Kind::Put), "had it");
    assert_shows(&lookup(&network, "demo", Kind::Put), PREFIX);
}

#[tokio::test]
async fn withdrawal_before_a_query_is_no_change() {
    let mut demo = NodeHarness::demo(3, |_| {}).await;
    demo.run_ok("provide film").await;
    demo.select_node("n1").await;
    demo.run_ok("provide film").await;
    demo.run_ok("unprovide film").await;
    demo.select_node("n2").await;
    demo.assert_succeeds("providers film", "2 peers").await;
    assert_shows(&draw(&world_of(&demo)).text(), "Provided by ");
}

#[tokio::test]
async fn renewed_announcement_is_no_change() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "bob: provide film"]).await;
    play_all(&mut network, &["alice: providers film", "later", "bob: provide film"]).await;
    let mut world = network.members["alice"].live();
    world.now = world.now.after(world.state.session.record_ttl).before(Duration::from_secs(240));
    assert_shows(&draw(&world).text(), "→ provided by ");
}

#[tokio::test]
async fn newcomer_that_names_no_provider_has_no_record() {
    let steps = ["join alice", "join bob", "bob: provide film", "bob: unprovide film", "join carol"];
    let mut network = begin(Setup::Regular, &steps).await;
    play_checked(&mut network, "alice: providers film").await;
    assert_shows(line_with(&record_view(&network, "alice", Some("bob")), "(carol)"), "□");
}

#[tokio::test]
async fn peer_outside_the_table_is_in_both_the_tree_and_the_list_of_copies() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "bob: provide film"]).await;
    play_checked(&mut network, "alice: providers film").await;
    // The moment between a connection and its identify message is too short to be caught.
    let mut world = network.members["alice"].live();
    let address = multiaddr("/ip4/127.0.0.1/tcp/1");
    world.state.apply(&NodeEvent::Connected { peer: id(7), direction: Direction::In, address }.into(), world.now);
    super::checks::assert_views_agree(&world);
}

#[tokio::test]
async fn chart_stays_when_a_node_restarts() {
    let steps = ["join alice", "join bob", "join carol", "later", "quit carol", "join dave", "alice: put a b"];
    let network = begin(Setup::Regular, &steps).await;
    let world = network.members["alice"].live();
    assert_shows(&world.screen(120, 30), "dave stored it");
}

#[tokio::test]
async fn expiry_reaches_every_view() {
    let ttl = Duration::from_secs(3_600);
    let mut bob = NodeHarness::start_isolated(|config| config.record_ttl = ttl).await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    bob.wait_for_table_size(1).await;
    for line in ["put a b", "copies a"] {
        bob.run_ok(line).await;
    }
    let mut world = world_of(&bob);
    world.now = world.now.after(2 * ttl);
    let page = draw(&world.with_page(Page::Copies { key: Key::new("a"), kind: RecordKind::Value })).text();
    assert_shows(&page, "had it");
    assert_hides(&page, "■ has it");

    alice.run_ok("get a").await;
    let mut world = world_of(&alice);
    world.now = world.now.after(2 * alice.state.session.record_ttl);
    let queries = draw(&world).pane_text(Pane::Queries);
    assert_shows(line_with(&queries, "@ you"), "had it");
    assert_shows(&queries, "not checked since");
}

#[tokio::test]
async fn copies_forgets_a_provider_that_nobody_names() {
    let mut bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |config| config.mode = ModeChoice::Client).await;
    bob.run("provide film").await;
    alice.run_ok("providers film").await;
    assert_shows(&draw(&world_of(&alice)).text(), "provides it");

    bob.run_ok("unprovide film").await;
    alice.run_err("copies --providers film").await;
    assert_hides(&draw(&world_of(&alice)).text(), "provides it");
}

#[tokio::test]
async fn put_names_the_cause_of_its_missing_copies() {
    let full = NodeHarness::start_isolated(|config| config.max_records = 1).await;
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&full, &bob, &carol], |_| {}).await;
    alice.run_ok("put a b").await;
    alice.run_ok("put c d").await;
    assert_shows(&world_of(&alice).screen(250, 70), "its store may be full");

    let crashed = carol.state.session.peer;
    carol.crash();
    alice.wait_for_state(|state| state.peers.get(&crashed).is_some_and(Peer::is_gone)).await;
    alice.run_ok("quorum 3").await;
    alice.assert_fails("put a b", "knows only 2 reachable servers").await;
}

#[tokio::test]
async fn empty_records_make_room_for_the_address() {
    let alice = NodeHarness::start_isolated(|config| "/myapp/kad/1.0.0".clone_into(&mut config.protocol)).await;
    // A loopback address is not worth showing.
    let mut world = world_of(&alice);
    world.state.listen_addresses = vec![multiaddr("/ip4/192.168.1.7/tcp/40001")];
    assert_shows(&world.draw(120, 30, &Theme::color()).pane_text(Pane::Peers), "192.168.1.7");
}

#[tokio::test]
async fn vanished_peer_is_described_in_every_view() {
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::join(&[&bob], |_| {}).await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;
    let [peer, owner] = [&bob, &carol].map(|node| node.state.session.peer);
    alice.run_ok(&format!("table {owner}")).await;

    let mut world = world_of(&alice);
    world.fill_routing_table(60.0, []);
    world.apply(61.0, NodeEvent::Disconnected { peer, failure: Failure::TimedOut });
    assert_shows(&draw(&world).pane_text(Pane::Peers), &format!("○ {}", world.name(&peer)));

    bob.crash();
    alice.wait_for_state(|state| state.peers.get(&peer).is_some_and(Peer::is_gone)).await;
    assert_shows(&world_of(&alice).with_page(Page::RoutingTable(owner)).screen(160, 100), "× unreachable  /ip4");
}

#[test]
fn requests_of_a_program_are_not_counted_from_its_start() {
    let world = World::new(SessionInfo { program: Some("my-node".to_owned()), ..SessionInfo::new(id(0)) });
    assert_shows(&draw(&world.with_pane(Pane::Requests)).text(), "while the program was observed");
}
