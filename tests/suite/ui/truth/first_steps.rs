//! What a new user sees after the first few commands.

use kadscope_engine::state::{Peer, Query};

use super::{super::screens::*, checks::draw, peers::world_of};
use crate::common::NodeHarness;

const TREE_TITLE: &str = "├ all 200 nodes, by hash";

fn lookup(node: &NodeHarness) -> String {
    draw(&world_of(node)).pane_text(Pane::Queries)
}

/// Joins the lines of a pane, so that a sentence can be found wherever it wraps.
pub(super) fn unwrapped(pane: &str) -> String {
    pane.split(['│', '\n', ' ']).filter(|word| !word.is_empty()).collect::<Vec<_>>().join(" ")
}

async fn stop(leaver: NodeHarness, witness: &mut NodeHarness) -> String {
    let peer = leaver.state.session.peer;
    leaver.stop().await;
    witness.wait_for_state(|state| state.peers.get(&peer).is_some_and(Peer::has_left)).await;
    short_id(&peer)
}

#[tokio::test]
async fn tree_stands_still_below_the_lookups_in_a_laptop_window() {
    let mut demo = NodeHarness::demo(200, |config| config.k = 4).await;
    let mut rows = BTreeSet::new();
    for command in ["put color blue", "be far:1", "get color", "closest a", "provide b", "providers b", "bootstrap"] {
        demo.run_ok(command).await;
        let frame = world_of(&demo).draw(160, 45, &Theme::color());
        rows.extend(frame.find_all("by hash ─").iter().map(|position| position.y));
        if command == "get color" {
            let text = frame.pane_text(Pane::Queries);
            let lines: Vec<&str> = text.lines().collect();
            let divider = lines.iter().position(|line| line.starts_with(TREE_TITLE)).expect("the tree has a title");
            assert_shows(lines[divider - 1], "bits match the key");
            assert!(lines.len() - divider >= 14, "{text}");
            assert_hides(&world_of(&demo).screen(160, 43), TREE_TITLE);
        }
    }
    assert_eq!(rows.len(), 1, "{rows:?}");
}

#[tokio::test]
async fn twenty_real_nodes_with_small_buckets_have_a_tree_in_a_laptop_window() {
    let mut nodes = Vec::new();
    for _ in 0..19 {
        nodes.push(NodeHarness::start_isolated(|config| config.k = 4).await);
    }
    let mut alice = NodeHarness::join(&nodes.iter().collect::<Vec<_>>(), |config| config.k = 4).await;
    alice.wait_for_state(|state| state.peers.server_count() == 19).await;
    alice.run_ok("put color blue").await;
    assert_shows(&world_of(&alice).screen(160, 45), "├ you and 19 known peers, by hash");
}

#[tokio::test]
async fn provider_is_told_why_no_peer_names_it() {
    let mut demo = NodeHarness::demo(50, |config| config.k = 4).await;
    demo.run_ok("provide film").await;
    demo.run_ok("providers film").await;
    let advice = "Peers do not name you to yourself. To see their records, type `be far:1`";
    assert_shows(&unwrapped(&lookup(&demo)), advice);
    assert_shows(&world_of(&demo).after(Action::Explain).screen(160, 45), "The content stays on the provider");

    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    alice.run_ok("provide film").await;
    alice.run_ok("providers film").await;
    assert_shows(&unwrapped(&lookup(&alice)), "may leave out the provider that is asking, so ask from another node");
}

#[tokio::test]
async fn provider_stays_current_when_a_peer_that_points_to_it_leaves() {
    let mut bob = NodeHarness::start().await;
    let mut carol = NodeHarness::join(&[&bob], |_| {}).await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;
    bob.wait_for_state(|state| state.buckets.entry_count() == 2).await;
    bob.run_ok("provide song").await;
    carol.wait_for_state(|state| state.records.len() == 1).await;
    alice.wait_for_state(|state| state.records.len() == 1).await;
    alice.run_ok("providers song").await;

    let bob_name = short_id(&bob.state.session.peer);
    let f6 = draw(&world_of(&alice).with_pane(Pane::Nodes)).text();
    assert_shows(&f6, &format!("{bob_name} provides “song”. 2 other nodes kn"));

    stop(carol, &mut alice).await;
    assert_shows(&lookup(&alice), &format!("Provided by {bob_name}."));
    stop(bob, &mut alice).await;
    assert_shows(&lookup(&alice), "Earlier: provided by");
}

#[tokio::test]
async fn holder_that_leaves_is_gone_although_its_value_was_replaced() {
    let mut bob = NodeHarness::start().await;
    let carol = NodeHarness::join(&[&bob], |_| {}).await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;
    alice.run_ok("put foo old").await;
    alice.run_ok("get foo").await;

    bob.run_ok("put foo new").await;
    let is_replaced = |state: &State| {
        state.records.find_value(&Key::new("foo")).is_some_and(|record| record.value.as_deref() == Some(b"new"))
    };
    alice.wait_for_state(is_replaced).await;
    let name = stop(carol, &mut alice).await;
    assert_shows(line_with(&lookup(&alice), &format!("× {name}")), "left");
}

#[tokio::test]
async fn headline_and_tree_count_the_same_peers() {
    let mut peers = Vec::new();
    for _ in 0..4 {
        peers.push(NodeHarness::start().await);
    }
    let mut alice = NodeHarness::join(&peers.iter().collect::<Vec<_>>(), |_| {}).await;
    // A peer that leaves sooner is only a visitor.
    tokio::time::sleep(kadscope_engine::dht::GREETING_DELAY).await;
    alice.run_ok("put foo bar").await;
    for peer in peers.split_off(2) {
        stop(peer, &mut alice).await;
    }

    let f6 = draw(&world_of(&alice).with_pane(Pane::Nodes)).text();
    assert_shows(&f6, "on both known peers, and on this node.");
    assert_shows(&f6, "you and 2 peers, 2 gone, by hash");
}

#[tokio::test]
async fn peers_that_still_point_to_a_former_provider_do_not_know_that_it_has_stopped() {
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;
    alice.run_ok("provide film").await;
    alice.run_ok("copies --providers film").await;
    alice.run_ok("unprovide film").await;
    alice.wait_for_state(|state| state.records.is_empty()).await;

    let f6 = draw(&world_of(&alice).with_pane(Pane::Nodes)).text();
    assert_shows(line_with(&f6, "You no longer provide “film”."), "Both known peers pointed to you");
}

#[tokio::test]
async fn client_does_not_count_as_a_peer_without_a_copy() {
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    let _carol =
        NodeHarness::join(&[&alice], |config| config.mode = kadscope_engine::command::ModeChoice::Client).await;
    alice.wait_for_state(|state| state.peers.iter().any(|peer| peer.is_server == Some(false))).await;
    alice.run_ok("put foo bar").await;

    assert_hides(&draw(&world_of(&alice).with_pane(Pane::Nodes)).text(), "of the 2 known peers");
}

#[tokio::test]
async fn lone_node_warns_in_both_panes_and_draws_no_empty_axis() {
    let mut alice = NodeHarness::start().await;
    alice.run_err("put foo bar").await;
    alice.run_ok("get foo").await;
    let screen = draw(&world_of(&alice)).text();
    assert_shows(&screen, "! get foo: bar");
    assert_shows(&screen, "! get foo  ");

    let _bob = NodeHarness::join(&[&alice], |_| {}).await;
    let is_delivered = |query: &Query| query.acknowledgment_count() > 0 && query.finished.is_some();
    alice.wait_for_state(|state| state.queries.iter().any(is_delivered)).await;
    let world = world_of(&alice);
    let put = world.state.queries.iter().find(|query| is_delivered(query)).expect("the value was delivered");
    let queries = draw(&super::checks::with_query(&world, put)).pane_text(Pane::Queries);
    let has_bar = queries.contains(['━', '═']);
    assert_eq!(line_with(&queries, "hash (").contains("time"), has_bar, "{queries}");
}
