//! The chart of a network that has more nodes than leaves.

use crossterm::event::KeyCode;
use kadscope_engine::event::NodeIndex;

use super::{
    super::{
        panes::demo_network_with_k,
        simulation::{QUERY, Simulation},
        *,
    },
    has_chart, pane, redrawn, with_peers,
};

pub(super) fn worlds() -> Vec<NamedWorld> {
    let mut stopped = put("color").world;
    for index in stopped.demo.closest(&Key::new("color").position(), 2, None) {
        stopped.demo.set_state(index, LifecycleState::Stopped);
    }
    vec![("chart-put", put("color").world), ("chart-stopped", stopped), ("chart-paused", paused().world)]
}

/// Runs a `put` among 200 nodes with k = 4.
fn put(key: &str) -> Simulation {
    let mut simulation = Simulation::start(demo_network_with_k(200, 4), Kind::Put, Key::new(key), 4);
    simulation.run_to_end();
    simulation.store(&simulation.closest_peers(), None);
    simulation.finish();
    simulation
}

/// Returns a `put` after its first step.
fn paused() -> Simulation {
    let mut world = demo_network_with_k(200, 4);
    world.apply(69.0, Event::Paused);
    let mut simulation = Simulation::start(world, Kind::Put, Key::new("color"), 4);
    simulation.step();
    simulation
}

fn with_query(mut world: World) -> World {
    world.start_query(80.0, 1, Kind::Get, "color");
    world
}

#[test]
fn real_network_gets_the_chart_only_with_a_small_k() {
    let mut class = with_query(with_peers(12));
    assert!(!has_chart(&class, 200, 55));
    class.state.session.k = 8;
    assert!(has_chart(&class, 200, 55));
}

#[test]
fn holder_in_a_pile_is_not_named_beside_you() {
    let mut world = with_query(demo_network_with_k(200, 4));
    let is_beside = |index: &NodeIndex| world.cpl(&world.demo.nodes[*index].peer) > 0;
    let holder = (1..200).map(NodeIndex).find(is_beside).expect("half of the nodes share a bit");
    world.demo.set_holder(holder, RecordKind::Value, &Key::new("color"), true);

    let chart = pane(&world, 160, 45);
    assert_shows(&chart, &format!("■ n{}", holder.0));
    assert_hides(line_with(&chart, "@ you"), "■");

    world.demo.set_publisher(holder, &Key::new("color"), true);
    assert_shows(&pane(&world, 160, 45), &format!("■ publisher n{}", holder.0));
}

#[test]
fn every_key_has_leaves_for_you_and_the_closest_and_an_arrow_per_request() {
    for number in 0..30 {
        let simulation = put(&format!("key{number}"));
        let world = &simulation.world;
        let frame = world.draw(160, 70, &Theme::color());
        let chart = frame.pane_text(Pane::Queries);
        let names = line_with(&chart, "@ you");
        for NodeIndex(index) in world.demo.closest(&simulation.key.position(), 4, Some(&id(0))) {
            assert_shows(names, &format!(" n{index} "));
        }

        let arrows: Vec<&str> = chart.lines().filter(|line| line.contains(['▶', '◀'])).collect();
        assert!(arrows.iter().all(|line| line.matches(['▶', '◀']).count() == 1), "{chart}");
        let counts = simulation.query().counts(world.now);
        assert_eq!(arrows.len(), counts.requests as usize + 4, "{chart}");
    }
}

#[test]
fn request_that_was_cut_off_has_an_arrow_only_if_it_was_sent() {
    let mut simulation = Simulation::start(demo_network_with_k(200, 4), Kind::Closest, Key::new("color"), 4);
    simulation.report(RpcKind::FindNode, id(150), Phase::Dialing);
    simulation.report(RpcKind::FindNode, id(151), ASKED);
    simulation.run_to_end();
    simulation.finish();

    let chart = pane(&simulation.world, 200, 70);
    assert_shows(&chart, "n151: sent, but not needed");
    assert_eq!(chart.matches(['▶', '◀']).count() + 1, simulation.query().lookup_requests() as usize, "{chart}");
}

#[test]
fn step_adds_arrows_to_a_paused_query() {
    let mut simulation = paused();
    let count_sent =
        |world: &World| pane(world, 160, 70).matches("▶●").count() + pane(world, 160, 70).matches("●◀").count();
    let next = simulation.next_peers().len();
    let before = count_sent(&simulation.world);
    assert_eq!(pane(&simulation.world, 160, 70).matches("is next").count(), next);

    simulation.step();
    assert_eq!(count_sent(&simulation.world), before + next);
}

#[test]
fn query_about_another_key_is_only_a_title_that_opens_it() {
    let mut world = put("color").world;
    assert_shows(&pane(&world, 160, 70), "stored it");
    world.start_query(85.0, 2, Kind::Get, "size");

    let frame = world.draw(160, 70, &Theme::color());
    assert_hides(&frame.pane_text(Pane::Queries), "stored it");
    let title = frame.find_all("✓ put color")[0];
    assert_eq!(frame.drawn.click_target_at(title.x, title.y), Some(&ClickTarget::Lookup(QUERY, None)));
}

#[test]
fn holder_names_the_peers_that_were_asked_because_of_it() {
    let mut world = with_query(demo_network_with_k(200, 4));
    world.send(80.0, 1, RpcKind::GetValue, id(1), ASKED);
    world.send(80.1, 1, RpcKind::GetValue, id(1), answered(vec![id(150)]));
    world.apply(80.1, NodeEvent::RecordFound { query: QUERY, peer: Some(id(1)), value: b"blue".to_vec() });
    world.send(80.1, 1, RpcKind::GetValue, id(150), ASKED);
    assert_shows(line_with(&pane(&world, 250, 70), "suggested n150"), "n1 had");
}

#[test]
fn smallest_chart_says_what_its_piles_and_gray_arrows_are() {
    let world = paused().world;
    assert_shows(line_with(&pane(&world, 80, 24), "@ you"), "other");
    assert_shows(&pane(&world, 120, 30), "─ also asked");
}

#[test]
fn closest_peer_without_the_value_says_so_once_the_get_has_ended() {
    let mut world = with_query(demo_network_with_k(200, 4));
    for (peer, closer) in [(id(1), vec![id(150)]), (id(150), Vec::new())] {
        world.send(80.0, 1, RpcKind::GetValue, peer, ASKED);
        world.send(80.0, 1, RpcKind::GetValue, peer, answered(closer));
    }
    world.apply(80.0, NodeEvent::RecordFound { query: QUERY, peer: Some(id(150)), value: b"blue".to_vec() });
    assert_shows(&pane(&world, 250, 70), "n1 suggested n150");
    world.finish_query(80.1, 1, 2, 0);
    assert_shows(&pane(&world, 250, 70), "n1 had no copy, suggested n150");
}

#[test]
fn stored_is_never_read_with_the_count_of_requests() {
    for length in 1..30 {
        let chart = pane(&put(&"k".repeat(length)).world, 80, 24);
        let rest = chart.split_once("→ stored ").map_or("", |(_, rest)| rest);
        assert!(rest.starts_with(['o', ' ', '│']), "{chart}");
    }
}

#[test]
fn other_queries_get_titles_as_far_as_the_chain_leaves_room() {
    let mut world = put("color").world;
    for number in 2..=12 {
        world.start_query(85.0, number, Kind::Get, &format!("key{number}"));
    }
    let tall = pane(&world, 160, 70);
    assert_eq!(tall.matches(" get key").count(), 12, "{tall}");
    assert_shows(&tall, "✓ put color → stored on 4 peers");

    let low = pane(&world, 80, 24);
    let titles = low.matches(" get key").count() - 1;
    assert_shows(&low, &format!("{} more running", 10 - titles));
}

#[test]
fn earlier_query_unfolds_when_it_is_scrolled_to() {
    let mut world = put("color").world;
    world.start_query(85.0, 2, Kind::Get, "color");
    assert_hides(&pane(&world, 160, 70), "stored it");

    let mut world = redrawn(world, 160, 70);
    world.press(KeyCode::PageUp);
    assert_eq!(pane(&redrawn(world, 160, 70), 160, 70).matches("stored it").count(), 4);
}

#[test]
fn running_query_says_whom_it_waits_for() {
    let mut world = with_query(demo_network_with_k(200, 4));
    world.send(87.0, 1, RpcKind::GetValue, id(1), ASKED);
    for (width, height) in WINDOW_SIZES {
        assert_shows(&pane(&world, width, height), "get color  waiting 3 s for n1");
    }
}
