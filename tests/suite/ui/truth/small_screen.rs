//! The main screen of one to four real nodes.

use super::{super::screens::*, peers::world_of};
use crate::common::NodeHarness;

fn main_screen(node: &NodeHarness) -> Frame {
    world_of(node).at_prompt().draw(120, 30, &Theme::color())
}

#[tokio::test]
async fn three_nodes_keep_their_tree_at_120x30() {
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::join(&[&bob], |_| {}).await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;

    // The shape of the tree depends on the key.
    for number in 0..20 {
        alice.run_ok(&format!("put key{number} blue")).await;
        alice.wait_for_state(|state| state.queries.running_count() == 0).await;
        let frame = main_screen(&alice);
        assert_eq!(frame.leaf_mark("@ you"), "■", "{}", frame.text());
        for peer in [&bob, &carol].map(|node| short_id(&node.state.session.peer)) {
            assert_eq!(frame.leaf_mark(&peer), "■", "{}", frame.text());
            assert_shows(&frame.text(), &format!("{peer} stored it"));
        }
    }
}

#[tokio::test]
async fn address_in_the_header_displaces_no_setting() {
    let external = vec![multiaddr("/ip4/192.168.1.7/tcp/4001")];
    let mut node = NodeHarness::start_isolated(|config| config.external.clone_from(&external)).await;
    let before = world_of(&node).draw(80, 30, &Theme::color());
    assert_shows(line_with(&before.text(), "α 3"), "192.168.1.7:4001");
    assert_hides(&before.pane_text(Pane::Peers), "192.168.1.7");

    node.run_ok("pause").await;
    node.run_ok("quorum all").await;
    let with_badges = world_of(&node).draw(80, 30, &Theme::color());
    assert_shows(line_with(&with_badges.text(), "α 3"), "PAUSED");
    assert_eq!(with_badges.pane_area(Pane::Peers), before.pane_area(Pane::Peers));

    let custom = NodeHarness::start_isolated(|config| {
        config.external = external;
        config.protocol = "/my-class/kad/1.0.0".to_owned();
    });
    let frame = world_of(&custom.await).draw(80, 40, &Theme::color());
    assert_shows(line_with(&frame.text(), "α 3"), "/my-class/kad/1.0.0");
    assert_shows(&frame.pane_text(Pane::Peers), "/ip4/192.168.1.7/tcp/4001");
}

#[tokio::test]
async fn lone_node_lists_its_records_and_explains_its_buckets() {
    let mut node = NodeHarness::start().await;
    node.run_err("put color blue").await;
    node.run_err("provide film").await;
    let frame = main_screen(&node);
    let labels = frame.find_all("not sent");
    assert_eq!(labels.len(), 2, "{}", frame.text());
    // Green is the color of a success.
    node.run_ok("quorum all").await;
    let later = main_screen(&node);
    let green = later.buffer[later.find_all("✓")[0]].fg;
    for position in labels {
        assert_ne!(frame.buffer[position].fg, green);
    }

    let screen = world_of(&node).with_pane(Pane::Buckets).after(Action::SelectLast).screen(120, 30);
    assert_shows(&screen, "›#3");
    assert_shows(&screen, "Bucket #3");
}
