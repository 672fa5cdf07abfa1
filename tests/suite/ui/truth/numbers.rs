//! The sentences, rows and numbers of one lookup agree with each other.

use kadscope_engine::{format::format_short_duration, state::Query};

use super::{super::screens::*, checks::typed_queries, peers::world_of};
use crate::common::NodeHarness;

#[tokio::test]
async fn pane_omits_the_count_of_copies_if_only_the_publisher_was_missed() {
    let mut demo = NodeHarness::demo(60, |config| config.k = 4).await;
    demo.select_node("far:1:color").await;
    demo.run_ok("put color blue").await;
    demo.run_ok("provide color").await;
    demo.wait_for_demo(|demo| demo.holders(RecordKind::Provider, &Key::new("color")).count() == 5).await;
    demo.select_node("far:1:color").await;

    demo.assert_succeeds("get color", "Live copies: 5 other nodes").await;
    demo.assert_succeeds("providers color", "Live provider records").await;
    let screen = world_of(&demo).screen(200, 55);
    assert_shows(&screen, "(found at 4 peers");
    assert_hides(&screen, "Live ");
}

#[tokio::test]
async fn rows_that_would_look_like_the_key_give_their_match() {
    let mut demo = NodeHarness::demo(3_000, |config| config.k = 4).await;
    demo.run_ok("closest color").await;
    assert_shows(&world_of(&demo).screen(80, 24), " bits  ");
}

#[tokio::test]
async fn time_of_a_peer_includes_storing() {
    let mut demo = NodeHarness::demo(2, |_| {}).await;
    demo.run_ok("latency 20ms").await;
    demo.run_ok("put color blue").await;

    let world = world_of(&demo);
    let peer = typed_queries(&world).flat_map(Query::lookup_peers).next().expect("a peer was queried");
    let between =
        |start: Option<Timestamp>, end: Option<Timestamp>| end.expect("an end").since(start.expect("a start"));
    let total = between(peer.requested_at, peer.completed_at) + between(peer.store_started_at, peer.store_completed_at);
    assert_shows(&world.screen(120, 30), &format!("{}  stored it", format_short_duration(total)));
}

#[tokio::test]
async fn small_network_lists_every_queried_peer() {
    let mut demo = NodeHarness::demo(7, |config| config.k = 2).await;
    for key in ["a", "b", "c", "d", "e", "f"] {
        demo.run_ok(&format!("put {key} hello")).await;
        let world = world_of(&demo);
        let pane = world.draw(120, 30, &Theme::color()).pane_text(Pane::Queries);
        let query = world.ui.followed_query(&world.state).expect("a query has run");
        for peer in query.lookup_peers().filter(|peer| peer.requested_at.is_some()) {
            assert_shows(&pane, &format!(" {} ", world.name(&peer.id)));
        }
    }
}

#[tokio::test]
async fn silence_of_the_target_peer_is_reported_once() {
    let mut demo = NodeHarness::demo(12, |config| config.k = 4).await;
    demo.run_ok("partition n7").await;
    let result = demo.run_ok("closest n7").await;
    assert_eq!(result.matches("did not respond").count(), 1, "{result}");
    let pane = world_of(&demo).draw(250, 70, &Theme::color()).pane_text(Pane::Queries);
    assert_eq!(pane.matches("did not respond").count(), 1, "{pane}");
}
