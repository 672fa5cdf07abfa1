//! The chart of a network that has more nodes than leaves.

use kadscope::ui::ScreenMode;
use kadscope_engine::event::NodeIndex;

use super::{
    super::{
        panes::demo_network_with_k,
        simulation::{QUERY, Simulation},
        *,
    },
    has_chart, pane, with_peers,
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
fn chart_depends_on_window_size_and_k() {
    let demo = with_query(demo_network_with_k(200, 4));
    assert!(has_chart(&demo, 160, 45));
    assert!(!has_chart(&demo, 120, 30));
    assert!(has_chart(
        &demo.clone().with_options(UiOptions { mode: ScreenMode::Presentation, ..UiOptions::default() }),
        120,
        30
    ));
    assert!(!has_chart(&with_query(demo_network_with_k(200, 20)), 250, 70));

    let mut huge = demo;
    huge.grow_demo_network(100_000);
    assert!(!has_chart(&huge, 160, 45));

    let mut class = with_query(with_peers(12));
    assert!(!has_chart(&class, 200, 55));
    class.state.session.k = 8;
    assert!(has_chart(&class, 200, 55));
}

#[test]
fn referrals_can_be_followed_by_name() {
    for number in 0..30 {
        let chart = pane(&put(&format!("key{number}")).world, 160, 70);
        let mut asked = Vec::new();
        let mut suggested = Vec::new();
        for line in chart.lines().filter(|line| line.contains(['▶', '◀'])) {
            let (_, response) = line.rsplit_once("  n").expect("a response begins with a name");
            let (number, words) = response.split_once(' ').expect("a response has words");
            let name = format!("n{number}");
            let (before, after) = line.split_once(['▶', '◀']).expect("the line has an arrow");
            let first_word =
                |text: String| text.split([' ', '│', '┊']).find(|word| !word.is_empty()).map(str::to_owned);
            let beyond_head = if line.contains('▶') {
                first_word(after.chars().skip(1).collect())
            } else {
                first_word(before.chars().rev().skip(1).collect()).map(|word| word.chars().rev().collect())
            };
            assert_eq!(beyond_head.as_ref(), Some(&name), "{chart}");

            let referrals = words.strip_prefix("suggested ").into_iter().flat_map(|names| names.split([',', ' ']));
            suggested.extend(referrals.filter(|word| word.starts_with('n')).map(str::to_owned));
            asked.push(name);
        }
        assert!(!suggested.is_empty() && suggested.iter().all(|name| asked.contains(name)), "{chart}");
        assert_hides(&chart, "via");
    }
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
    assert_shows(chart.lines().skip_while(|line| !line.contains("@ you")).nth(1).unwrap_or_default(), "no copy");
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
fn requests_that_were_cut_off_share_a_row() {
    let mut simulation = Simulation::start(demo_network_with_k(200, 4), Kind::Closest, Key::new("color"), 4);
    simulation.report(RpcKind::FindNode, id(150), Phase::Dialing);
    simulation.report(RpcKind::FindNode, id(151), ASKED);
    simulation.run_to_end();
    simulation.finish();

    let chart = pane(&simulation.world, 200, 70);
    assert_shows(&chart, "2 more were not needed");
    assert_eq!(chart.matches(['▶', '◀']).count() + 2, simulation.query().lookup_requests() as usize, "{chart}");
}

#[test]
fn tall_lookup_folds_its_dead_ends_and_keeps_its_path() {
    let world = put("color").world;
    let full = pane(&world, 160, 70);
    assert_shows(&full, "also suggested");
    assert_hides(&full, "folded");

    let folded = pane(&world, 160, 38);
    assert_shows(line_with(&folded, "put color"), "requests folded");
    assert_shows(&folded, "suggested");
    assert_eq!(folded.matches("stored it").count(), 4, "{folded}");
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
