//! The screens tell a provider from the nodes that only point to it.

use kadscope_engine::state::Peer;

use super::{super::screens::*, checks::draw, peers::world_of};
use crate::common::NodeHarness;

const CID: &str = "bafkreifzjut3te2nhyekklss27nh3k72ysco7y32koao5eei66wof36n5e";

fn name(node: &NodeHarness) -> String {
    short_id(&node.state.session.peer)
}

fn lookup(node: &NodeHarness) -> String {
    draw(&world_of(node)).pane_text(Pane::Queries)
}

fn network_view(node: &NodeHarness) -> Frame {
    draw(&world_of(node).with_pane(Pane::Nodes))
}

/// Starts three nodes, of which the last provides `film`.
async fn start_with_provider() -> [NodeHarness; 3] {
    let alice = NodeHarness::start().await;
    let bob = NodeHarness::join(&[&alice], |_| {}).await;
    let mut carol = NodeHarness::join(&[&alice, &bob], |_| {}).await;
    carol.run_ok("provide film").await;

    let mut nodes = [alice, bob, carol];
    for node in &mut nodes {
        node.wait_for_state(|state| state.records.len() == 1 && state.buckets.entry_count() == 2).await;
    }
    nodes
}

#[tokio::test]
async fn provider_has_a_star_until_it_is_gone_or_withdraws() {
    let [mut alice, bob, carol] = Box::pin(start_with_provider()).await;
    assert_shows(line_with(&lookup(&carol), "@ you"), "provides it");
    assert_shows(line_with(&lookup(&carol), &format!("▣ {}", name(&bob))), "was told");

    alice.run_ok("providers film").await;
    assert_shows(line_with(&lookup(&alice), &format!("★ {}", name(&carol))), "provides it");
    assert_shows(line_with(&lookup(&alice), &format!("■ {}", name(&bob))), &format!("points to {}", name(&carol)));
    assert_hides(&lookup(&alice), "With fewer than");
    assert_shows(&network_view(&alice).text(), &format!("{} provides “film”.", name(&carol)));
    assert_eq!(network_view(&alice).leaf_mark(&name(&carol)), "★");

    alice.run_ok("provide film").await;
    alice.run_ok("providers film").await;
    assert_shows(line_with(&lookup(&alice), &format!("■ {}", name(&bob))), "points to a provider");
    assert_shows(&network_view(&alice).text(), &format!("You and {} provide “film”.", name(&carol)));

    alice.run_ok("unprovide film").await;
    carol.stop().await;
    alice.wait_for_state(|state| state.peers.including_hidden().any(Peer::has_left)).await;
    assert_hides(&lookup(&alice), "★");
    assert_hides(&network_view(&alice).text(), "★");
    assert_shows(&network_view(&alice).text(), "announced “film”, but is gone.");
}

#[tokio::test]
async fn distant_provider_is_no_fifth_holder() {
    let mut demo = NodeHarness::demo(60, |config| config.k = 4).await;
    demo.run_ok("provide film").await;
    assert_shows(&lookup(&demo), "points to you");
    demo.select_node("far:1").await;
    assert_shows(&draw(&world_of(&demo)).text(), "Type providers film to");

    demo.assert_succeeds("providers film", "Live provider records: 4 other nodes").await;
    assert_shows(&lookup(&demo), "named no provider");
    let world = world_of(&demo).with_pane(Pane::Nodes);
    for text in ["n0 provides “film”. Its 4 closest nodes point to it.", "4 nodes point to n0", "★ n0"] {
        assert_shows(&world.screen(120, 30), text);
    }
    assert_shows(line_with(&world.with_filter("provides").screen(80, 24), "★ provides"), "n0");

    demo.select_node("n0").await;
    demo.run_ok("unprovide film").await;
    demo.select_node("n1").await;
    demo.run_ok("providers film").await;
    assert_shows(&network_view(&demo).text(), "n0 no longer provides “film”.");
    assert_hides(&network_view(&demo).text(), "★");
}

#[tokio::test]
async fn counts_of_provider_records_agree_after_faults() {
    let mut demo = NodeHarness::demo(60, |config| config.k = 4).await;
    demo.run_ok("provide film").await;
    demo.select_node("n1").await;
    demo.run_ok("providers film").await;
    demo.run_ok("partition n1").await;
    assert_shows(&network_view(&demo).text(), "4 nodes point to n0 · 4 of them cut off");
    assert_shows(&network_view(&demo).text(), "but 4 copies are cut off");

    demo.select_node("n0").await;
    demo.run_ok("kill closest:4:film").await;
    demo.assert_succeeds("providers film", "Live provider records: this node only").await;
}

#[tokio::test]
async fn later_announcement_is_no_result_of_an_earlier_lookup() {
    let [mut alice, mut bob, _carol] = Box::pin(start_with_provider()).await;
    alice.run_err("providers song").await;
    bob.run_ok("provide song").await;
    alice.wait_for_state(|state| state.records.len() == 2).await;
    assert_shows(line_with(&lookup(&alice), &format!("★ {}", name(&bob))), "provides it now");
}

#[tokio::test]
async fn quiz_about_the_holders_hides_the_provider() {
    let mut demo = NodeHarness::demo(60, |config| config.k = 4).await;
    demo.run_ok("provide film").await;
    demo.select_node("far:1").await;
    demo.run_ok("providers film").await;
    let draw_with = |line: &str| draw(&world_of(&demo).with_script(&["# Look.", line]).with_pane(Pane::Nodes)).text();
    assert_shows(&draw_with("#! slide"), "★");
    assert_hides(&draw_with("quiz holders How many?"), "★");
}

#[tokio::test]
async fn announcement_keeps_what_was_confirmed() {
    let [_alice, _bob, mut carol] = Box::pin(start_with_provider()).await;
    carol.run_ok("copies --providers film").await;
    carol.run_ok("crawl").await;
    carol.assert_succeeds("provide film", "Announced to 2 of the 2 closest peers known from the crawl").await;
    assert_eq!(lookup(&carol).matches("points to you").count(), 2, "{}", lookup(&carol));
}

#[tokio::test]
async fn query_for_the_wrong_kind_of_record_names_the_right_one() {
    let [mut alice, _bob, _carol] = Box::pin(start_with_provider()).await;
    alice.run_ok("put color blue").await;
    alice.assert_fails("copies film", "try `copies --providers film`").await;
    alice.assert_fails("copies --providers color", "try `copies color`").await;
    alice.assert_fails(&format!("copies {CID}"), "use `copies --providers` to find peers").await;
    alice.assert_fails(&format!("providers /ipns/{}", id(1)), "`get` the name, and use the CID").await;

    let world = world_of(&alice).at_prompt();
    assert_shows(&world.clone().with_page(Page::Help { topic: None }).screen(80, 24), "PUT_PROVIDER");
    let mistyped = world.with_typed("PUT_PROVIDERS film").after(Action::Submit);
    assert_shows(&mistyped.screen(120, 30), "did you mean PUT_PROVIDER ");
}
