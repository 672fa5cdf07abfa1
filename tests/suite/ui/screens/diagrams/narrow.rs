//! What a lookup and its explanation keep when room is short.

use super::{simulation::Simulation, *};

fn queries_pane(world: &World, width: u16, height: u16) -> String {
    world.draw(width, height, &Theme::color()).pane_text(Pane::Queries)
}

fn finished(kind: Kind, is_dead: fn(u16) -> bool) -> World {
    let mut simulation = Simulation::new(kind, "greeting");
    simulation.is_dead = is_dead;
    simulation.run_to_end();
    simulation.finish();
    simulation.world
}

#[test]
fn ranks_show_a_gap_where_there_is_no_divider() {
    let mut simulation = Simulation::paused(Kind::Closest, "foo");
    simulation.step();
    simulation.step();
    let short = queries_pane(&simulation.world, 100, 23);
    assert_shows(line_with(&short, "hop 1"), "rank");
    assert_shows(line_with(&short, "hop 1"), "via");

    let tall = queries_pane(&simulation.world, 120, 36);
    assert_shows(&tall, "20 closest");
    assert_hides(&tall, "rank");
}

#[test]
fn divider_above_failed_peers_counts_those_that_responded() {
    let world = finished(Kind::Closest, |number| number % 3 == 0);
    for width in [80, 100, 120] {
        let pane = queries_pane(&world, width, 36);
        assert_shows(line_with(&pane, "╌"), "20 closest ");
        assert_shows(line_with(&pane, "╌"), " that responded");
    }
}

#[test]
fn finished_lookup_suggests_no_missed_peer() {
    let pane = queries_pane(&finished(Kind::Closest, |number| number % 3 == 0), 200, 36);
    assert_shows(&pane, "1 close peer did not respond. ");
    assert_shows(&pane, " more ");
    assert_hides(&pane, "some closer");
}

#[test]
fn provider_results_are_shortened_before_hops_lose_their_names() {
    let world = finished(Kind::Providers, |_| false).with_pane(Pane::Queries);
    let narrow = queries_pane(&world, 43, 24);
    assert_shows(&narrow, "  no provider");
    assert_shows(&narrow, "hop 2");
    assert_shows(&queries_pane(&world, 160, 48), "named no provider");
    for term in ["no provider", "no other", "→", "★"] {
        assert!(kadscope_engine::glossary::has_term(term), "{term}");
    }
}

#[test]
fn overlay_lists_whole_meanings_of_glyphs_only() {
    let overlay = |mut world: World, (width, height): Size| {
        world.press(crossterm::event::KeyCode::Char('?'));
        let frame = world.draw(width, height, &Theme::color());
        let area = frame.drawn.click_targets.iter().find(|(_, target)| *target == ClickTarget::Overlay);
        frame.text_in(area.expect("the overlay is open").0)
    };
    let world = finished(Kind::Get, |number| number % 3 == 0);
    assert_shows(&overlay(world.clone(), (80, 24)), "╰─ path of referrals  ");
    assert_shows(&overlay(world.clone().with_pane(Pane::Nodes), (80, 24)), "● responded");

    let requests = overlay(world.with_pane(Pane::Requests), (120, 48));
    assert_shows(&requests, "→ out");
    for statistic in ["50%", "▼"] {
        assert_hides(&requests, statistic);
    }
}

#[test]
fn peers_that_were_only_mentioned_are_counted_as_heard_of() {
    let mut world = panes::lan(1..=2);
    assert_hides(&world.screen(80, 24), "heard of");
    for peer in (3..=7).map(id) {
        world.apply(80.0, NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses: Vec::new() });
    }
    assert_shows(&world.screen(80, 24), "Peers · 7 heard of");
}
