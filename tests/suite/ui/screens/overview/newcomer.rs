//! Words and numbers that a newcomer could misread.

use kadscope_engine::event::NodeIndex;

use super::{super::*, small_network::with_peers};

#[test]
fn line_about_a_peer_leaves_before_later_results() {
    let mut world = with_peers(0);
    world.join(
        80.0,
        id(1),
        multiaddr("/ip4/10.0.0.2/tcp/4001"),
        "kadscope/0.4.0 name=bob",
        &[kadscope_engine::dht::PROTOCOL],
    );
    let console = |world: &World| world.screen(120, 30).split_once("╭ Command").expect("a console").1.to_owned();
    assert_shows(&console(&world), "bob joined");

    for number in 1..=2 {
        world.start_query(85.0, number, Kind::Get, "color");
        world.finish_query(85.0, number, 0, 0);
    }
    assert_hides(&console(&world), "bob joined");
}

#[test]
fn peer_that_got_an_announcement_was_told() {
    let mut world = with_peers(1);
    world.start_query(80.0, 1, Kind::Provide, "film");
    world.send(80.0, 1, RpcKind::AddProvider, id(1), ASKED);
    world.finish_query(80.0, 1, 1, 0);
    let screen = world.screen(120, 30);
    assert_shows(screen.lines().skip_while(|line| !line.contains("◆ key")).nth(1).unwrap_or_default(), "was told");
}

#[test]
fn title_of_peers_sets_the_table_apart_from_hearsay() {
    let mut world = with_peers(2);
    world.start_query(80.0, 1, Kind::Closest, "color");
    world.send(80.0, 1, RpcKind::FindNode, id(1), ASKED);
    world.send(80.0, 1, RpcKind::FindNode, id(1), answered((10..20).map(id).collect()));
    assert_shows(&world.screen(160, 45), "12 heard of · 2 in table");
}

#[test]
fn help_says_why_a_request_takes_longer_than_the_latency() {
    let world = demo_network(20).with_page(Page::Help { topic: Some("latency".to_owned()) });
    assert_shows(&world.screen(200, 55), "four times as long");
}

#[test]
fn store_of_a_running_node_is_loading() {
    let mut world = demo_network(20).with_page(Page::Records(id(2)));
    assert_shows(&world.screen(120, 30), "Loading");
    world.demo.set_state(NodeIndex(2), LifecycleState::Stopped);
    assert_shows(&world.screen(120, 30), "This node has stopped");
}

#[test]
fn list_of_lessons_fits_a_page_in_80_columns() {
    for line in kadscope::lessons::format_list().lines() {
        assert!(line.len() <= 76, "{line}");
    }
}

#[test]
fn routing_table_folds_a_run_of_empty_buckets_and_keeps_its_names() {
    let mut world = demo_network(200);
    let deep = (1..200).map(id).max_by_key(|peer| world.cpl(peer)).expect("there are peers");
    let far = (1..200).map(id).find(|peer| world.cpl(peer) == 0).expect("half of the peers share no bit");
    let entry = |peer| Entry { peer, connected: false };
    world.fill_routing_table(80.0, [entry(far), entry(deep)]);

    let table = world.draw(120, 30, &Theme::color()).pane_text(Pane::Buckets);
    assert_shows(&table, &format!("#1–{} are empty", world.cpl(&deep) - 1));
    assert_shows(&table, &world.name(&deep));
    assert_hides(&table, "#2 ");
}
