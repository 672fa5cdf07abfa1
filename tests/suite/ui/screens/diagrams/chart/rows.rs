//! Rows and headlines that could mislead.

use kadscope_engine::event::NodeIndex;

use super::{
    super::{
        panes::demo_network_with_k,
        simulation::{QUERY, Simulation},
        *,
    },
    has_chart, pane, put, store, with_peers,
};

#[test]
fn handover_of_another_key_is_only_a_title() {
    let mut world = with_peers(2);
    put(&mut world, 20.0, 1, 1);
    // A repair is followed by no exchange.
    world.apply(30.0, Event::RecordHandedOver { key: Key::new("size"), peer: id(2) });
    world.apply(40.0, Event::RecordHandedOver { key: Key::new("color"), peer: id(2) });
    world.apply(40.0, Event::ValuesExchanged { peer: id(2), direction: Direction::Out, count: 1 });
    assert_shows(&pane(&world, 160, 45), "user2 got it");

    world.start_query(50.0, 2, Kind::Get, "size");
    assert_shows(&pane(&world, 160, 45), "you sent copies of other keys");
    assert_hides(&pane(&world, 160, 45), "got it");
}

#[test]
fn queries_that_run_at_the_same_time_stay_whole() {
    let mut world = with_peers(3);
    world.start_query(80.0, 1, Kind::Get, "size");
    world.start_query(81.0, 2, Kind::Get, "color");
    for peer in (1..=3).map(id) {
        for number in [1, 2] {
            world.send(81.0, number, RpcKind::GetValue, peer, ASKED);
        }
    }

    let chart = pane(&world, 160, 45);
    assert_hides(&chart, "continued");
    assert_eq!(chart.matches(['▶', '◀']).count(), 3, "{chart}");
}

#[test]
fn fold_never_hides_a_change_of_the_shown_key() {
    let mut world = with_peers(2);
    put(&mut world, 20.0, 1, 2);
    for key in ["a", "b", "c"] {
        world.receive(80.0, RpcKind::GetValue, id(1), Key::new(key), Some(Reply::Closer(1)));
    }
    store(&mut world, 80.1, 1, "color", "green");
    assert_shows(&pane(&world, 160, 45), "user1 changed color to green");
}

#[test]
fn headline_no_longer_names_the_closest_peers_once_they_have_stopped() {
    let mut simulation = Simulation::start(demo_network_with_k(200, 2), Kind::Closest, Key::new("color"), 4);
    simulation.run_to_end();
    simulation.finish();
    assert_shows(&pane(&simulation.world, 160, 70), "→ the 2 closest peers are");

    for peer in simulation.closest_peers() {
        let index = simulation.world.demo.index_of(&peer).expect("a demo node");
        simulation.world.demo.set_state(index, LifecycleState::Stopped);
    }
    assert_shows(&pane(&simulation.world, 160, 70), "→ earlier: the 2 closest peers");
}

#[test]
fn stopped_nodes_do_not_count_toward_the_limits_of_the_chart() {
    let mut world = demo_network_with_k(9, 20);
    world.start_query(80.0, 1, Kind::Get, "color");
    assert!(!has_chart(&world, 160, 45));

    for index in [1, 2] {
        world.demo.set_state(NodeIndex(index), LifecycleState::Stopped);
    }
    let frame = world.draw(160, 45, &Theme::color());
    assert!(has_chart(&world, 160, 45), "{}", frame.text());
    for number in 3..9 {
        assert_ne!(frame.leaf_mark(&format!("n{number}")), "×");
    }
}

#[test]
fn what_was_not_seen_after_a_switch_is_no_failure() {
    let mut simulation = Simulation::start(demo_network_with_k(200, 4), Kind::Put, Key::new("color"), 4);
    for peer in simulation.next_peers() {
        simulation.report(RpcKind::FindNode, peer, ASKED);
    }
    let mut world = simulation.world;
    let outcome = Outcome { unseen: true, ..Outcome::default() };
    world.apply(85.0, NodeEvent::QueryFinished { query: QUERY, asked: 14, answered: 11, failed: 0, outcome });
    world.now = timestamp(86.0);

    let chart = pane(&world, 160, 70);
    assert_shows(&chart, "Its result is unknown");
    assert_eq!(chart.matches("not seen").count(), 3, "{chart}");
    for blame in ["no result", "timed out", "no peer responded", "✗"] {
        assert_hides(&chart, blame);
    }
}

#[test]
fn lookups_that_pass_by_share_a_row_and_do_not_read_as_failures() {
    let mut world = with_peers(3);
    put(&mut world, 20.0, 1, 3);
    for (seconds, peer) in [(40.0, 1), (60.0, 2)] {
        world.receive(seconds, RpcKind::GetValue, id(peer), Key::new("food"), Some(Reply::Closer(1)));
    }

    let chart = pane(&world, 160, 45);
    assert_shows(&chart, "user1, user2 asked for food");
    assert_hides(&chart, "not stored");
}
