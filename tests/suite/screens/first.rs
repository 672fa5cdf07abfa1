//! The first screen, which shows a running lookup beside the queries.

use kadscope::{
    ui::{LookupView, Script},
    view::{Palette, Themes},
};
use kadscope_engine::command::Drawing;

use super::*;

pub(super) const SIZES: [(u16, u16); 5] = [(80, 24), (100, 30), (120, 40), (160, 48), (250, 70)];

pub(super) fn worlds() -> Vec<(&'static str, World)> {
    let at_prompt = |world: World| world.with(|ui| (ui.focus, ui.pages) = (Focus::Prompt, Vec::new()));
    let running = at_prompt(lookups::running());
    let done = at_prompt(lookups::scored());
    vec![
        ("first-running", running.clone()),
        ("first-done", done),
        (
            "first-minute",
            demo_network_with_nodes(200).with(|ui| ui.script = Some(Script::tour(&Key::new("me").position(), 4))),
        ),
        ("first-presented", running.clone().with(|ui| ui.presents = true)),
        ("first-three", with_three_queries(running)),
    ]
}

/// A demo network that has just started all its nodes.
fn demo_network_with_nodes(count: u16) -> World {
    let mut world = demo_network(count);
    world.demo = DemoNetwork::of(count.into());
    for number in 0..count {
        world.demo.push(id(number));
        world.demo.set_life(number.into(), Life::Alive);
    }
    world.demo.started = count.into();
    world
}

/// Routing tables as trees: of demo networks, with a lookup, with small buckets, and of a node without peers.
pub(super) fn trees() -> Vec<(&'static str, World)> {
    let zoomed = |world: World| {
        world.with(|ui| (ui.focus, ui.pane, ui.zoomed, ui.pages) = (Focus::Pane, Pane::Buckets, true, Vec::new()))
    };
    let mut small = demo_network_with_nodes(200);
    small.state.session.k = 4;
    vec![
        ("tree", zoomed(demo_network_with_nodes(200))),
        ("tree-lookup", zoomed(lookups::scored())),
        (
            "tree-narrow",
            zoomed(demo_network_with_nodes(200)).with(|ui| _ = ui.selected.insert(Pane::Buckets, Row::Bucket(5))),
        ),
        ("tree-k4", zoomed(small)),
        ("tree-lonely", zoomed(lonely())),
        ("tree-first", zoomed(at_keyspace_end(false))),
        ("tree-last", zoomed(at_keyspace_end(true))),
    ]
}

/// The demo network as seen by the first or last node in the keyspace.
fn at_keyspace_end(last: bool) -> World {
    let mut world = demo_network_with_nodes(200);
    let by_place = (0..200).max_by_key(|number| {
        let place = *Position::of_peer(&id(*number)).bytes();
        if last { place } else { place.map(|byte| !byte) }
    });
    let me = id(by_place.expect("there are 200 nodes"));
    let here = Position::of_peer(&me);
    world.state = State::new(SessionInfo { nodes: 200, ..SessionInfo::of(me) });
    let bucket = |cpl: u16| {
        let there = (0..200).map(id).filter(|peer| *peer != me && Position::of_peer(peer).common_prefix(&here) == cpl);
        let entries = there.take(20).map(|peer| Entry { peer, connected: false }).collect::<Vec<_>>();
        (!entries.is_empty()).then_some(Bucket { cpl, entries, pending: false })
    };
    world.hear(1.0, NodeEvent::RoutingTable { buckets: (0..16).filter_map(bucket).collect() });
    world
}

#[test]
fn buckets_are_drawn_at_true_keyspace_position() {
    for (width, height) in [(80, 24), (120, 40), (250, 70)] {
        let (_, world) = trees().swap_remove(0);
        let screen = world.screen(width, height);
        let axis = screen
            .lines()
            .find(|line| line.contains("equal bits 0") && line.contains('@'))
            .expect("an axis")
            .to_owned();
        let column = |line: &str, c| line.chars().position(|other| other == c);
        let own_column = column(&axis, '@').expect("this node is marked on the axis");
        for line in screen.lines().filter(|line| line.contains(" of ") && line.contains('─')) {
            let known: Vec<usize> =
                line.chars().enumerate().filter(|(at, c)| *at > 14 && *c == '●').map(|(at, _)| at).collect();
            assert!(
                known.iter().all(|at| *at < own_column) || known.iter().all(|at| *at >= own_column),
                "on one side of this node: {line}"
            );
        }
        assert!(screen.contains("of 98") || screen.contains("of 102") || screen.contains("20 of "), "{screen}");
    }
}

#[test]
fn tree_of_ten_thousand_nodes_is_drawn() {
    let (_, mut world) = trees().swap_remove(0);
    for number in 200..10_000 {
        world.demo.push(kadscope_engine::dht::PeerId::random());
        world.demo.set_life(number, Life::Alive);
    }
    for (width, height) in [(80, 24), (250, 70)] {
        let screen = world.screen(width, height);
        assert!(
            screen.contains("20 of 4") || screen.contains("20 of 5"),
            "one bucket covers half of all nodes\n{screen}"
        );
    }
}

/// Adds two running queries with one response each.
fn with_three_queries(mut world: World) -> World {
    for (number, kind, key) in [(2, Kind::Get, "name"), (3, Kind::Provide, "song")] {
        let (query, key, cause) = (QueryId(number), Key::new(key), Cause::Command(number));
        let known = (20..40).map(id).collect();
        world.hear(70.5, NodeEvent::QueryStarted { query, kind, key, cause, known });
        for phase in [Phase::Asked { after_dial: false }, Phase::Answered { closer: vec![id(90)], unroutable: 0 }] {
            message(&mut world, 70.6, number, RpcKind::FindNode, id(20), phase);
        }
    }
    world
}

#[test]
fn three_running_queries_each_update_their_row() {
    for (width, height) in SIZES.into_iter().skip(1) {
        let (_, mut world) = worlds().pop().expect("the world with three queries");
        let rows = |world: &World| -> Vec<String> {
            let screen = world.screen(width, height);
            let row = |key: &str| {
                let line = screen.lines().find(|line| line.contains(key) && line.contains("▸ #"));
                line.unwrap_or_else(|| panic!("{key} at {width}x{height}\n{screen}")).to_owned()
            };
            ["closest", "get", "provide"].map(row).into()
        };
        let before = rows(&world);
        for number in 1..=3 {
            message(&mut world, 70.7, number, RpcKind::FindNode, id(60), Phase::Asked { after_dial: false });
        }
        let after = rows(&world);
        assert!(before.iter().zip(&after).all(|(before, after)| before != after), "{before:#?}\n{after:#?}");
    }
}

#[test]
fn picture_key_cycles_through_lookup_pictures() {
    let (_, mut world) = worlds().swap_remove(1);
    let mut pictures = Vec::new();
    for picture in [LookupView::Both, LookupView::Timeline, LookupView::Diagram, LookupView::Off] {
        assert_eq!(world.ui.lookup_view, picture);
        let all = SIZES.map(|(width, height)| world.screen(width, height));
        let shows = |words: &str| all.iter().all(|screen| screen.contains(words));
        let hides = |words: &str| all.iter().all(|screen| !screen.contains(words));
        match picture {
            LookupView::Both => assert!(shows("nodes  you")),
            LookupView::Timeline => assert!(shows("● answered") && hides("nodes  you")),
            LookupView::Diagram => assert!(shows("nodes  you") && hides("source")),
            LookupView::Off => assert!(shows("outcome") && hides("nodes  you")),
        }
        pictures.push(all);
        world.ui.update(kadscope::ui::action::Action::NextPicture, &world.state, &world.demo, Timestamp(0));
    }
    assert_eq!(world.ui.lookup_view, LookupView::Both, "it starts again");
    pictures.dedup();
    assert_eq!(pictures.len(), 4, "every picture is different");
}

/// The next peers are marked in the picture, and named only in the header.
#[test]
fn next_peers_are_named_once() {
    let world = lookups::paused_panes();
    let lookup = world.state.queries.iter().next().and_then(|query| query.lookup()).expect("a lookup is paused");
    let next = world.demo.name(&lookup.next(world.now)[0]).expect("it is a demo node");
    for (width, height) in SIZES {
        let screen = world.clone().with(|ui| ui.lookup_view = LookupView::Diagram).screen(width, height);
        let all: Vec<&str> = screen.split_whitespace().filter(|word| *word == next).collect();
        let shown = screen.lines().skip(2).filter(|line| line.contains(&format!(" {next} "))).count();
        assert!(all.len() <= 2, "{next} at {width}x{height}, {shown}\n{screen}");
    }
}

#[test]
fn presentation_hides_addresses_agents_and_indices() {
    for (width, height) in SIZES {
        let (_, world) = worlds().swap_remove(3);
        let screen = world.screen(width, height);
        for hidden in ["/memory/", "kadscope/0", "/ipfs/kad", "255"] {
            assert!(!screen.contains(hidden), "{hidden} at {width}x{height}\n{screen}");
        }
    }
}

fn presented(world: World) -> World {
    world.with(|ui| (ui.focus, ui.pages, ui.presents) = (Focus::Prompt, Vec::new(), true))
}

#[test]
fn result_of_put_counts_nodes_that_stopped_later() {
    let mut world = presented(lookups::scored());
    assert!(world.screen(100, 30).contains("Stored. The 20 closest nodes that you found have it"));
    let stored = world.state.queries.get(QueryId(1)).expect("it has ended").stored.clone();
    let mut results = Vec::new();
    for peer in &stored {
        let number = world.demo.number(peer).expect("it is a demo node");
        world.demo.set_life(number, Life::Dead);
        results.push(world.screen(100, 30));
    }
    for (nth, words) in [(0, "had the value. 1 has stopped."), (1, "2 have stopped."), (19, "All have stopped.")] {
        assert!(results[nth].contains(words), "{words}\n{}", results[nth]);
    }
}

#[test]
fn audience_sees_only_first_sentence_of_failure() {
    let screen = presented(lookups::not_found()).screen(100, 30);
    let above = screen.rsplit_once('\n').expect("several lines").0; // the last line has the complete result
    assert!(above.contains("Not found.") && !above.contains("none has it"), "{screen}");
}

#[test]
fn saved_picture_is_light_in_light_theme() {
    let World { state, demo, ui, now, .. } = presented(lookups::scored());
    let themes = Themes::default();
    for (name, is_light) in [("light", true), ("high-contrast-light", true), ("dark", false), ("terminal", false)] {
        let theme = Theme::new(&themes.get(name).expect("it is built in"));
        let scene = Scene { state: &state, demo: &demo, ui: &ui, theme: &theme, now };
        let picture = view::capture(&scene, Drawing::Svg { is_light: false, is_alone: false }, 100, 30);
        assert_eq!(picture.contains(Palette::LIGHT.background), is_light, "{name}");
    }
}
