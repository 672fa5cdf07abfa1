//! The map of the keyspace: around this node in the zoomed routing table, and around a key on `F6`.

use kadscope::ui::lists::node_list::NodesView;

use super::{panes::lan, *};
use kadscope_engine::event::NodeIndex;

pub(super) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("map", table_map(demo_network(200))),
        ("map-lookup", table_map(lookups::scored())),
        ("map-selected", table_map(demo_network(200).with_selection(Pane::Buckets, Row::Bucket(5)))),
        ("map-k4", table_map(panes::demo_network_with_k(200, 4))),
        ("map-lonely", table_map(lonely())),
        ("map-two-peers", network_map(lan([1, 22]))),
        ("map-crawl", network_map(crawl::crawled_twice())),
        ("map-key", network_map(lookups::scored())),
    ]
}

fn table_map(world: World) -> World {
    world.with_zoomed(Pane::Buckets)
}

fn network_map(world: World) -> World {
    world.with_nodes_view(NodesView::Map)
}

/// Returns the area of each node on a map that can be clicked.
fn node_areas(frame: &Frame) -> BTreeMap<PeerId, Rect> {
    let nodes = frame.drawn.click_targets.iter().filter_map(|(area, target)| match target {
        ClickTarget::Row(_, Row::Peer(peer), None) => Some((*peer, *area)),
        _ => None,
    });
    nodes.collect()
}

#[test]
fn each_peer_is_drawn_in_box_of_its_bucket() {
    let world = table_map(demo_network(60));
    for (width, height) in [(80, 24), (120, 40), (250, 70)] {
        let frame = world.draw(width, height, &Theme::color());
        let mut boxes = BTreeMap::new();
        for (area, target) in &frame.drawn.click_targets {
            if let ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), None) = target {
                boxes.entry(*cpl).or_insert(*area);
            }
        }

        let nodes = node_areas(&frame);
        for entry in world.state.buckets.iter().flat_map(|bucket| &bucket.entries) {
            // The last box also holds all deeper buckets.
            let (_, area) = boxes.range(..=world.cpl(&entry.peer)).next_back().expect("there should be a box #0");
            assert!(area.contains(nodes[&entry.peer].as_position()), "{}\n{}", world.name(&entry.peer), frame.text());
        }
        let far_nodes = (1..60).filter(|number| world.cpl(&id(*number)) == 0).count();
        assert_shows(&frame.text_in(boxes[&0]), &format!("20 of {far_nodes} in table"));
    }
}

#[test]
fn two_peers_are_named_on_every_map() {
    let world = lan([1, 22]);
    let maps = vec![
        (world.clone(), Pane::Queries),
        (table_map(world.clone()), Pane::Buckets),
        (network_map(world), Pane::Nodes),
    ];
    for (world, pane) in maps {
        for (width, height) in [(80, 24), (120, 36)] {
            let map = world.draw(width, height, &Theme::color()).pane_text(pane);
            assert_shows(&map, "@ you");
            assert_shows(&map, &short_id(&id(1)));
            assert_shows(&map, &short_id(&id(22)));
        }
    }
}

#[test]
fn map_of_crawl_tells_reached_from_unreached_peers() {
    let world = network_map(crawl::crawled_twice());
    let crawl = world.state.crawls.latest.clone().expect("the crawl should have finished");
    let frame = world.draw(100, 40, &Theme::color());

    let glyphs: Vec<String> = node_areas(&frame).values().map(|area| frame.text_in(*area)).collect();
    let count = |glyph: &str| glyphs.iter().filter(|other| other.starts_with(glyph)).count();
    assert_eq!(count("○"), crawl.counts.reachable, "{}", frame.text());
    assert_eq!(count("×"), crawl.counts.unreachable, "{}", frame.text());
}

#[test]
fn large_network_is_shaded_and_keeps_nodes_that_matter() {
    let mut world = demo_network(200);
    world.grow_demo_network(10_000);
    let key = Key::new("greeting");
    world.start_query(70.0, 1, Kind::Put, "greeting");
    let holders = world.demo.closest(&key.position(), 20, Some(&id(0)));
    for index in &holders {
        world.demo.set_holder(*index, RecordKind::Value, &key, true);
    }
    let far_nodes = world.demo.count_running_with_cpl(&world.state.position, 0);

    for (width, height) in [(80, 24), (250, 70)] {
        let table = table_map(world.clone()).screen(width, height);
        assert_shows(&table, "░ many nodes");
        assert_shows(&table, &format!("20 of {far_nodes} in table"));

        let network = network_map(world.clone()).draw(width, height, &Theme::color());
        let nodes = node_areas(&network);
        assert_shows(&network.text(), "░░░");
        for index in &holders {
            let area = nodes.get(&world.demo.nodes[*index].peer);
            assert!(area.is_some(), "holder {index} is missing from\n{}", network.text());
        }
    }
}

#[test]
fn nodes_keep_their_places() {
    let mut world = network_map(lookups::done());
    let places = |world: &World| -> BTreeMap<PeerId, _> {
        let areas = node_areas(&world.draw(119, 40, &Theme::color()));
        areas.into_iter().map(|(peer, area)| (peer, area.as_position())).collect()
    };
    let before = places(&world);
    assert!(before.len() > 100, "{}", world.screen(120, 40));

    world.now = timestamp(200.0);
    world.demo.set_state(NodeIndex(30), LifecycleState::Stopped);
    world = world.with_selection(Pane::Nodes, Row::Peer(id(31)));
    assert_eq!(places(&world), before);
}

#[test]
fn click_on_node_selects_it_and_enter_opens_it() {
    let maps = vec![network_map(demo_network(30)), table_map(demo_network(30)), network_map(crawl::crawled_twice())];
    for world in maps {
        let frame = world.draw(100, 30, &Theme::color());
        let nodes = node_areas(&frame);
        assert!(nodes.len() > 20, "{}", frame.text());

        for (peer, area) in nodes {
            let mut world = world.clone().without_selection();
            let target = frame.drawn.click_target_at(area.x, area.y).expect("the node should be clickable");
            world.perform(Action::Click(*target));
            assert_eq!(world.ui.selected_row(world.ui.pane()), Some(Row::Peer(peer)));
            assert_eq!(world.ui.top_page(), None);

            world.perform(Action::Open);
            assert_eq!(world.ui.top_page(), Some(&Page::Peer(peer)));
        }
    }
}

#[test]
fn close_nodes_without_copy_stand_out() {
    let world = network_map(networks::value_stored());
    let frame = world.draw(100, 40, &Theme::color());
    let nodes = node_areas(&frame);
    assert_shows(&frame.text(), "□ no copy");

    // The three closest nodes of this world have no copy.
    let closest = world.demo.closest(&Key::new("greeting").position(), 20, Some(&id(0)));
    for (rank, index) in closest.into_iter().enumerate() {
        let glyph = frame.buffer[nodes[&world.demo.nodes[index].peer].as_position()].symbol();
        let holder = if world.demo.nodes[index].partition == 0 { "■" } else { "▨" };
        assert_eq!(glyph, if rank < 3 { "□" } else { holder }, "{index}\n{}", frame.text());
    }
}

#[test]
fn partition_is_shown_on_map_and_in_count_of_holders() {
    let mut world = network_map(lookups::scored());
    let query = world.ui.followed_query(&world.state).expect("there should be a query");
    let key = query.key.clone();
    let holders = world.demo.closest(&key.position(), 6, Some(&id(0)));
    for holder in &holders {
        world.demo.set_holder(*holder, RecordKind::Value, &key, true);
    }
    for node in world.demo.nodes.iter_mut() {
        node.partition = 0;
    }
    world.demo.conditions.partition_count = 0;
    assert_hides(&world.screen(160, 48), "cut off");

    for holder in &holders[3..] {
        world.demo.nodes[*holder].partition = 1;
    }
    world.demo.recount_partitions();
    let screen = world.screen(160, 48);
    assert_shows(&screen, "3 of them cut off");
    assert_shows(&screen, "▨ has it, but cut off");
}
