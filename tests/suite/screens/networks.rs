//! Worlds with the view of the whole demo network.

use std::time::Duration;

use kadscope::{
    ui::{Sort, node_list::SortKey},
    view::Charset,
};
use kadscope_engine::{dht::NodeRoles, state::demo::Holding};

use super::*;

/// A demo network that stores a value, with stopped, silent and partitioned nodes.
pub(super) fn held() -> World {
    held_by("greeting")
}

fn held_by(name: &str) -> World {
    let mut world = demo_network(200);
    let key = Key::new(name);
    for number in 0..200_u16 {
        let at = usize::from(number);
        let life = match number {
            3..=9 => Life::Dead,
            12 => Life::Silent,
            199 => Life::Waiting,
            _ => Life::Alive,
        };
        world.demo.set_life(at, life);
        let node = &mut world.demo.nodes[at];
        node.side = u32::from((20..30).contains(&number));
        if life == Life::Alive {
            (node.table, node.connections, node.served) = (60 + at % 30, at % 7, u64::from(number) * 3 % 11);
        }
    }
    for number in world.demo.closest(&key.position(), 23, Some(&id(0))).into_iter().skip(3) {
        world.demo.holds(number, Holding::Value, &key, true);
    }
    world.demo.holds(0, Holding::Value, &key, true);
    (world.demo.conditions.latency, world.demo.conditions.loss) = (Duration::from_millis(50), 10);
    (world.demo.conditions.churn, world.demo.conditions.sides) = (30, 2);
    start(&mut world, 70.0, 1, Kind::Put, name);
    finish(&mut world, 70.1, 1, [23, 23, 0]);
    let nearest = world.demo.closest(&key.position(), 2, Some(&id(0)))[1];
    let nearest = world.demo.nodes[nearest].peer;
    world.with(|ui| {
        (ui.focus, ui.pane) = (Focus::Pane, Pane::Nodes);
        ui.selected.insert(Pane::Nodes, Row::Peer(nearest));
        ui.nodes.sort = None; // with a key, sorted by distance to it
    })
}

/// No query yet, so nodes are sorted by distance to this node. The prompt has the focus.
fn at_first() -> World {
    demo_network(200).with(|ui| ui.pane = Pane::Nodes)
}

fn filtered(filter: &str) -> World {
    held().with(|ui| {
        filter.clone_into(&mut ui.filter);
        ui.nodes.sort = Some(Sort { by: SortKey::Served, is_reversed: true });
    })
}

/// Six guests: one is not identified, one is unreachable.
fn visited() -> World {
    let mut world = at_first();
    for number in 0..6 {
        let (peer, address) = (id(300 + number), format!("/ip4/192.168.1.{}/tcp/4001", 20 + number));
        let address: Multiaddr = address.parse().expect("a multiaddr");
        let guests = &mut world.demo.guests;
        guests.met(0, peer, address.clone());
        if number == 1 {
            guests.parted(0, &peer);
            guests.unreached(&peer);
        }
        if number > 0 {
            guests.identified(&peer, "js-libp2p/3.3.11".to_owned(), None, number != 4);
        }
        world.hear(80.0, Event::GuestJoined { peer, address });
    }
    world
}

/// Half of the nodes are still waiting to start.
fn building() -> World {
    let mut world = at_first();
    (100..200).for_each(|number| world.demo.set_life(number, Life::Waiting));
    world.demo.started = 100;
    world
}

/// Returns the worlds with the demo network by name.
pub(super) fn worlds() -> Vec<(&'static str, World)> {
    vec![
        ("network-held", held()),
        ("network-at-first", at_first()),
        ("network-filtered", filtered("alive")),
        ("network-holders", filtered("holds")),
        ("network-no-match", filtered("zzz")),
        ("network-visited", visited()),
        ("network-building", building()),
        ("network-not-yet", super::building().with(|ui| ui.pane = Pane::Nodes)),
    ]
}

#[test]
fn narrow_title_keeps_number_of_holders() {
    let title = |world: &World, width| {
        let screen = world.screen(width, 24);
        screen.lines().find(|line| line.starts_with('┏')).unwrap_or_default().to_owned()
    };
    let long = held_by("a greeting to all who come here today");
    for (width, expected) in [
        (50, "Network 200 · 20 and this node hold it"),
        (70, "Network 200 · near a greeting to… · 20 and this node hold it"),
        (80, "Network 200 · near a greeting to a… · 20 and this node hold it"),
        (88, "Network 200 · 191 running · near a greeting to al… · 20 and this node hold it"),
    ] {
        assert!(title(&long, width).contains(expected), "{}", title(&long, width));
    }
    let listed = filtered("holds");
    assert!(title(&listed, 80).contains("Network 21 of 200 · /holds"), "{}", title(&listed, 80));
    assert!(title(&listed, 80).contains("20 and this node hold it"), "{}", title(&listed, 80));
}

#[test]
fn header_shows_number_of_running_nodes() {
    let says = |world: &World, words: &str| {
        let screen = world.screen(120, 30);
        let header = screen.lines().next().unwrap_or_default();
        assert!(header.ends_with(words), "{header}");
    };
    let mut world = demo_network(20);
    says(&world, "demo network of 20");
    for number in 20..30 {
        world.demo.push(id(number));
    }
    says(&world, "demo network of 20");
    (20..30).for_each(|number| world.demo.set_life(number, Life::Alive));
    says(&world, "demo network of 30");
    world.demo.set_life(3, Life::Dead);
    says(&world, "demo network of 29");
    world.demo = DemoNetwork::of(20);
    world.demo.started = 20;
    says(&world, "demo network of 20"); // as in a recording that has not listed its nodes yet
}

#[test]
fn header_shows_nonstandard_kademlia_parameters() {
    let header = |k, alpha| {
        let mut world = demo_network(200);
        (world.state.session.k, world.state.session.alpha) = (k, alpha);
        world.screen(120, 30).lines().nth(1).unwrap_or_default().to_owned()
    };
    assert!(!header(20, 3).contains("instead"));
    assert!(header(4, 3).contains(" k 4, but 20 in responses, in bootstrap, at lookup start "));
    assert!(header(20, 10).contains(" α 10 instead of 3 "));
    assert!(header(8, 5).contains(" α 5 instead of 3; k 8, but 20 in responses, in bootstrap, at lookup start "));
}

#[test]
fn large_network_shows_nodes_around_selection() {
    let mut world = at_first();
    for number in 200..10_000 {
        world.demo.push(PeerId::random());
        world.demo.set_life(number, Life::Alive);
    }
    let middle = world.demo.nodes[5_000].peer;
    let world = world.with(|ui| {
        ui.selected.insert(Pane::Nodes, Row::Peer(middle));
        ui.nodes.sort = Some(Sort { by: SortKey::Near, is_reversed: false });
        ui.filter = "n1".to_owned();
    });
    let screen = text_of(&world.draw(160, 48, &Theme::plain()).0);
    assert!(screen.contains("n1") && screen.contains("of 10000"), "{screen}");
}

#[test]
fn nodes_that_lie_are_marked_also_in_ascii() {
    let mut world = at_first().with(|ui| "sybil".clone_into(&mut ui.filter));
    world.demo.set_roles(&Arc::new(NodeRoles { sybils: vec![198, 199], ..NodeRoles::default() }));
    for (charset, mark) in [(Charset::Unicode, '▲'), (Charset::Ascii, '^')] {
        let screen = text_of(&world.draw(120, 40, &Theme::color().with_charset(charset)).0);
        let is_marked = |line: &&str| line.contains(&format!("{mark} sybil")) && line.contains(" n19");
        assert_eq!(screen.lines().filter(is_marked).count(), 2, "{screen}");
    }
}
