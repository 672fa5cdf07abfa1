//! The map: around this node in the zoomed routing table, and around a key on `F6`.

use kadscope::ui::{action::AppAction, lists::node_list::NodesView};
use kadscope_engine::{
    dht::StoredRecord,
    event::{NodeIndex, NodeRoles},
};

use super::{panes::lan, simulation::Simulation, *};

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("map", table_map(demo_network(200))),
        ("map-lookup", table_map(lookups::scored())),
        ("map-selected", table_map(demo_network(200).with_selection(Pane::Buckets, Row::Bucket(5)))),
        ("map-k4", table_map(panes::demo_network_with_k(200, 4))),
        ("map-lonely", table_map(lonely())),
        ("map-two-peers", network_map(lan([1, 22]))),
        ("map-crawl", network_map(crawl::crawled_twice())),
        ("map-key", network_map(lookups::scored())),
        ("map-stopped", network_map(with_stopped_holders())),
    ]
}

fn with_stopped_holders() -> World {
    let mut world = small_put();
    for index in world.demo.closest(&Key::new("greeting").position(), 2, None) {
        world.demo.set_state(index, LifecycleState::Stopped);
    }
    world
}

fn table_map(world: World) -> World {
    world.with_zoomed(Pane::Buckets)
}

fn network_map(world: World) -> World {
    world.with_nodes_view(NodesView::Map)
}

/// Returns the numbers in the first branch of the routing table's map, from the top down.
fn first_bucket_counts(frame: &Frame) -> Vec<usize> {
    let target = ClickTarget::Row(Pane::Buckets, Row::Bucket(0), None);
    let (area, _) = frame.drawn.click_targets.iter().find(|(_, other)| *other == target).expect("a branch #0");
    frame.text_in(*area).split_whitespace().filter_map(|word| word.parse().ok()).collect()
}

/// Returns a demo network with small buckets, in which the closest nodes have received a value.
fn small_put() -> World {
    put_knowing(20)
}

/// Returns a put that has reached the closest nodes, because this node knew them.
fn complete_put() -> World {
    put_knowing(199)
}

fn put_knowing(peer_count: u16) -> World {
    let world = panes::demo_network_with_k(200, 4);
    let mut simulation = Simulation::start(world, Kind::Put, Key::new("greeting"), peer_count);
    simulation.run_to_end();
    simulation.store(&simulation.closest_peers(), None);
    simulation.finish();
    let Simulation { mut world, key, .. } = simulation;
    let closest = world.demo.closest(&key.position(), 4, None);
    for index in NodeIndex::range(0..world.demo.nodes.len()) {
        world.demo.set_holder(index, RecordKind::Value, &key, closest.contains(&index));
    }
    world
}

/// Returns the area that selects each node: its name, or else its mark, or else its pile.
fn node_areas(frame: &Frame) -> BTreeMap<PeerId, Rect> {
    let nodes = frame.drawn.click_targets.iter().filter_map(|(area, target)| match target {
        ClickTarget::Row(_, Row::Peer(peer), None) => Some((*peer, *area)),
        _ => None,
    });
    nodes.collect()
}

#[test]
fn each_peer_is_drawn_in_branch_of_its_bucket() {
    let world = table_map(demo_network(60));
    for (width, height) in [(80, 24), (120, 40), (250, 70)] {
        let frame = world.draw(width, height, &Theme::color());
        let mut branches = BTreeMap::new();
        for (area, target) in &frame.drawn.click_targets {
            if let ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), None) = target {
                branches.entry(*cpl).or_insert(*area);
            }
        }

        let nodes = node_areas(&frame);
        for entry in world.state.buckets.iter().flat_map(|bucket| &bucket.entries) {
            // A merged branch is known by its first bucket.
            let (_, area) = branches.range(..=world.cpl(&entry.peer)).next_back().expect("there should be a branch #0");
            assert!(area.contains(nodes[&entry.peer].as_position()), "{}\n{}", world.name(&entry.peer), frame.text());
        }
        let far_nodes = (1..60).filter(|number| world.cpl(&id(*number)) == 0).count();
        assert_eq!(first_bucket_counts(&frame), [far_nodes], "{}", frame.text());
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

    let inside = frame.text_in(frame.pane_area(Pane::Nodes).inner(ratatui::layout::Margin::new(1, 1)));
    let (_, piles) = inside.split_once("closer →").expect("the map should have a heading");
    assert_eq!(piles.matches(['•', '○', '●', '∅']).count(), crawl.counts.reachable, "{inside}");
    assert_eq!(piles.matches('×').count(), crawl.counts.unreachable, "{inside}");
}

#[test]
fn large_network_has_bars_and_keeps_nodes_that_matter() {
    let mut world = demo_network(200);
    // The largest window below has room for a dot for each of 10,000 nodes.
    world.grow_demo_network(12_000);
    let key = Key::new("greeting");
    world.start_query(70.0, 1, Kind::Put, "greeting");
    let holders = world.demo.closest(&key.position(), 20, Some(&id(0)));
    for index in &holders {
        world.demo.set_holder(*index, RecordKind::Value, &key, true);
    }
    let far_nodes = world.demo.count_running_with_cpl(&world.state.position, 0);

    for (width, height, legend) in [(80, 24, "█ nodes"), (250, 70, "█ • nodes")] {
        assert_shows(&table_map(world.clone()).screen(width, height), legend);
        assert_shows(&network_map(world.clone()).screen(width, height), "20 closest");
    }

    assert_eq!(first_bucket_counts(&table_map(world.clone()).draw(250, 70, &Theme::color())), [far_nodes, 20]);
    let network = network_map(world.clone()).draw(250, 70, &Theme::color());
    let nodes = node_areas(&network);
    for index in &holders {
        assert!(nodes.contains_key(&world.demo.nodes[*index].peer), "{index} is missing from\n{}", network.text());
    }
}

#[test]
fn lookup_changes_marks_but_moves_no_fork() {
    let mut simulation = Simulation::paused(Kind::Put, "greeting");
    let draw = |world: &World| network_map(world.clone()).draw(119, 40, &Theme::color());
    let before = draw(&simulation.world);
    assert_shows(&before.text(), "▸ next");
    assert_hides(&before.text(), "● responded");

    while simulation.query().finished.is_none() {
        simulation.step();
        let frame = draw(&simulation.world);
        assert_shows(&frame.text(), "● responded");
        assert_eq!(frame.find_all("┴"), before.find_all("┴"), "{}", frame.text());
    }
}

#[test]
fn path_of_finished_lookup_stays_when_its_holder_stops() {
    let [before, after] = [small_put(), with_stopped_holders()].map(|world| {
        let screen = network_map(world).screen(119, 40);
        let path = screen.lines().find(|line| line.contains("You knew")).expect("the map should have a path");
        path.split_whitespace().filter(|word| word.starts_with('n')).collect::<Vec<_>>().join(" ")
    });
    assert!(!before.is_empty());
    assert_eq!(after, before);
}

#[test]
fn first_sentence_says_whether_value_is_safe() {
    assert_shows(&network_map(small_put()).screen(80, 24), "“greeting” is on all 4 of its closest nodes.");

    let mut world = network_map(with_stopped_holders());
    assert_shows(&world.screen(80, 24), "“greeting” is on only 2 of its 4 closest running nodes.");
    for index in world.demo.closest(&Key::new("greeting").position(), 2, None) {
        world.demo.set_state(index, LifecycleState::Stopped);
    }
    assert_shows(&world.screen(80, 24), "“greeting” is lost");
}

#[test]
fn old_value_in_demo_is_not_counted_as_copy() {
    let mut world = network_map(small_put());
    let key = Key::new("greeting");
    let closest = world.demo.closest(&key.position(), 4, None);
    for (value, holders) in [("old", &closest[..]), ("new", &closest[..3])] {
        let record =
            StoredRecord { publisher: Some(id(0)), value: Some(value.into()), ..StoredRecord::new(key.clone(), 3) };
        for index in [NodeIndex::FIRST].iter().chain(holders) {
            world.demo.on_value_stored(*index, &record, world.now);
        }
    }

    let screen = world.screen(120, 36);
    assert_shows(&screen, "The latest value of “greeting” is on only 3 of its 4 closest nodes");
    assert_shows(&screen, "1 node has a different value.");
    assert_eq!(world.draw(120, 36, &Theme::color()).leaf_mark(&closest[3].to_string()), "≠");

    world.demo.on_value_stored(closest[0], &StoredRecord::new(key, 9), world.now);
    assert_shows(&world.screen(200, 55), "≠ you");
    world.demo.set_state(closest[0], LifecycleState::Stopped);
    assert_shows(&world.screen(200, 55), "An old value of “greeting” is on");
}

#[test]
fn replay_does_not_vouch_for_holder_that_the_put_missed() {
    let mut world = network_map(small_put()).in_replay();
    let key = Key::new("greeting");
    let put = world.ui.followed_query(&world.state).expect("there should be a query");
    let receivers = put.lookup_peers().filter(|peer| peer.store_status.is_some());
    let mut holders: Vec<PeerId> = receivers.map(|peer| peer.id).collect();
    world.demo.set_reported_holders(RecordKind::Value, &key, &holders);
    assert_shows(&world.screen(160, 48), "“greeting” is on only 2 of its 4 closest nodes");

    let missed = world.demo.closest(&key.position(), 1, None)[0];
    holders.push(world.demo.nodes[missed].peer);
    world.demo.set_reported_holders(RecordKind::Value, &key, &holders);
    let screen = world.screen(160, 48);
    assert_shows(&screen, "“greeting” was seen 20 s ago on 2 of its 4 closest nodes");
    assert_eq!(world.draw(160, 48, &Theme::color()).leaf_mark(&missed.to_string()), "?");
}

#[test]
fn unreachable_node_is_marked_and_not_among_closest() {
    let mut world = network_map(small_put());
    let key = Key::new("greeting");
    let closest = world.demo.closest(&key.position(), 1, None)[0];
    world.demo.set_holder(closest, RecordKind::Value, &key, false);
    world.demo.set_roles(&NodeRoles { unreachable: vec![closest], ..NodeRoles::default() }.into());

    let screen = world.screen(120, 36);
    assert_shows(&screen, "is on only 3 of its 4 closest reachable nodes");
    assert_eq!(world.draw(120, 36, &Theme::color()).leaf_mark(&closest.to_string()), "×");

    world.demo.set_holder(closest, RecordKind::Value, &key, true);
    assert_shows(&world.screen(160, 48), "but 1 copy is cut off");
}

#[test]
fn real_node_does_not_call_unchecked_copy_missing() {
    let mut world = lan([1, 22]);
    world.start_query(70.0, 1, Kind::Put, "color");
    for kind in [RpcKind::FindNode, RpcKind::PutValue] {
        world.send(70.0, 1, kind, id(1), ASKED);
        world.send(70.0, 1, kind, id(1), answered(Vec::new()));
    }
    world.finish_query(70.0, 1, 2, 0);
    world.now = timestamp(190.0);

    let screen = network_map(world).screen(120, 36);
    assert_shows(&screen, "“color” was seen 2 min ago on 1 of the 2 known peers");
    assert_shows(&screen, "1 close peer was not checked.");
    assert_shows(&screen, "you and 2 known peers");
    assert_hides(&screen, "□");
}

#[test]
fn search_for_peer_says_nothing_about_copies() {
    let search = |key| network_map(Simulation::start(panes::demo_network_with_k(200, 4), Kind::Closest, key, 20).world);
    let for_key = search(Key::new("greeting")).screen(120, 36);
    let for_peer = search(Key::new(id(5).to_bytes())).screen(120, 36);

    assert_shows(&for_peer, "The network around the peer “n5”.");
    for about_copies in ["held by no node", "not stored on any"] {
        assert_shows(&for_key, about_copies);
        assert_hides(&for_peer, about_copies);
    }
}

#[test]
fn closest_keeps_the_kind_of_record_of_its_key() {
    let mut world = network_map(panes::demo_network_with_k(200, 4));
    let key = Key::new("film");
    for index in world.demo.closest(&key.position(), 4, None) {
        world.demo.set_holder(index, RecordKind::Provider, &key, true);
    }
    for (number, kind) in [(1, Kind::Provide), (2, Kind::Closest)] {
        world.start_query(70.0, number, kind, "film");
        world.finish_query(70.0, number, 4, 0);
    }

    let screen = world.screen(120, 36);
    assert_shows(&screen, "4 nodes point to you");
    assert_shows(&screen, "Its 4 closest nodes point to you");
    assert!((80..=200).step_by(10).any(|width| world.screen(width, 55).contains("4 of 4 point to you")));

    // The short label has no room to say which four are meant.
    let closest = world.demo.closest(&key.position(), 1, None)[0];
    world.demo.set_state(closest, LifecycleState::Stopped);
    assert_shows(&world.screen(200, 55), "4 closest running");
    for width in (80..=200).step_by(10) {
        assert_hides(&world.screen(width, 55), "of 4 point to you");
    }
}

#[test]
fn wide_bracket_says_that_the_closest_point_to_the_provider() {
    let mut world = network_map(panes::demo_network_with_k(200, 20));
    let key = Key::new("film");
    for index in world.demo.closest(&key.position(), 20, None) {
        world.demo.set_holder(index, RecordKind::Provider, &key, true);
    }
    world.start_query(70.0, 1, Kind::Provide, "film");
    world.finish_query(70.0, 1, 20, 0);

    assert_shows(&world.screen(200, 55), "20 closest: all point to you");
}

#[test]
fn peers_that_got_a_value_after_the_put_are_holders() {
    let mut world = lan(1..=11);
    let key = Key::new("color");
    world.apply(70.0, NodeEvent::RecordStored(StoredRecord::new(key.clone(), 3).into()));
    world.start_query(70.0, 1, Kind::Put, "color");
    world.finish_query(70.0, 1, 0, 0);
    for number in 1..=11 {
        world.apply(80.0, Event::RecordHandedOver { key: key.clone(), peer: id(number) });
    }
    assert_shows(&network_map(world).screen(120, 36), "on all 11 known peers");
}

#[test]
fn first_screen_and_its_click_lead_to_the_same_tree() {
    let world = panes::demo_network_with_k(200, 4).with_script(&["# Look.", "#! show keyspace", "put greeting hello"]);
    assert_shows(&world.clone().after(Action::Explain).screen(120, 36), "The trunk spells the key's hash");

    let frame = world.draw(120, 36, &Theme::color());
    let pile = frame.find_all("••")[0];
    let target = frame.drawn.click_target_at(pile.x, pile.y).expect("a pile should be clickable");
    let screen = world.after(Action::Click(*target)).screen(120, 36);
    assert_shows(&screen, "F6 Network · around “greeting”");
    assert_shows(&screen, "◂ hash of “greeting”");
}

#[test]
fn figure_of_a_lesson_stays_until_the_user_starts_a_query() {
    let mut world = small_put().with_script(&["# Look.", "#! show copies", "get greeting"]);
    for (line, title) in [("kill n5", "F4 Queries · copies"), ("closest tea", "hash (↓ closer)")] {
        world.perform(Action::Paste(line.to_owned()));
        world.perform(Action::Submit);
        assert_shows(&world.screen(120, 36), title);
    }
}

#[test]
fn quiz_about_holders_keeps_tree_but_hides_copies() {
    let world = with_stopped_holders().with_script(&["#! show copies", "quiz holders How many?", "get greeting"]);
    let map = world.draw(120, 36, &Theme::color()).pane_text(Pane::Queries);
    assert_shows(&map, "◂ hash of “greeting”");
    let open = with_stopped_holders().with_script(&["# Look.", "#! show copies", "get greeting"]).screen(120, 36);
    for answer in ["■", "□", "is on only 2"] {
        assert_shows(&open, answer);
        assert_hides(&map, answer);
    }
}

#[test]
fn click_on_pile_selects_its_closest_node() {
    let world = network_map(small_put());
    let key = Key::new("greeting").position();
    let far_half = world.demo.nodes.iter().filter(|node| node.position.common_prefix(&key) == 0);
    let closest = far_half.min_by_key(|node| node.position.distance(&key)).expect("the half should have nodes");

    let frame = world.draw(120, 40, &Theme::color());
    let top = frame.find_all("••")[0];
    let expected = ClickTarget::Row(Pane::Nodes, Row::Peer(closest.peer), None);
    assert_eq!(frame.drawn.click_target_at(top.x, top.y), Some(&expected), "{}", frame.text());
}

#[test]
fn new_key_moves_list_to_its_closest_node() {
    let mut world = network_map(demo_network(200)).with_selection(Pane::Nodes, Row::Peer(id(0)));
    let next_frame = || AppAction::ClampScroll { max_scroll: 0 };
    world.start_query(70.0, 1, Kind::Put, "greeting");
    world.perform(next_frame());
    let closest = world.demo.closest(&Key::new("greeting").position(), 2, None);
    assert_eq!(world.ui.selected_row(Pane::Nodes), Some(Row::Peer(world.demo.nodes[closest[0]].peer)));

    world.perform(Action::Move(1));
    world.start_query(71.0, 2, Kind::Get, "greeting");
    world.perform(next_frame());
    assert_eq!(world.ui.selected_row(Pane::Nodes), Some(Row::Peer(world.demo.nodes[closest[1]].peer)));
}

#[test]
fn small_network_has_its_tree_below_the_lookup_rather_than_a_list_of_requests() {
    let world = Simulation::start(panes::demo_network_with_k(7, 2), Kind::Put, Key::new("greeting"), 20).world;
    assert_shows(&world.screen(200, 55), "all 7 nodes");
}

#[test]
fn large_window_has_map_at_fixed_place_below_browsed_lookup() {
    let started = Simulation::start(panes::demo_network_with_k(200, 4), Kind::Put, Key::new("greeting"), 20).world;
    let [before, after] =
        [started, complete_put()].map(|world| world.with_pane(Pane::Queries).draw(200, 55, &Theme::color()));
    assert_eq!(after.find_all("◆ key ").iter().filter(|position| position.x > 60).count(), 2, "{}", after.text());
    assert_eq!(after.find_all("all 200 nodes"), before.find_all("all 200 nodes"), "{}", after.text());
    assert_hides(&small_put().with_pane(Pane::Queries).screen(120, 34), "all 200 nodes");
}

#[test]
fn click_on_node_selects_it_and_enter_opens_it() {
    let maps = vec![network_map(demo_network(30)), table_map(demo_network(30)), network_map(crawl::crawled_twice())];
    for world in maps {
        let frame = world.draw(100, 30, &Theme::color());
        let nodes = node_areas(&frame);
        assert!(nodes.len() > 3, "{}", frame.text());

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
    assert_shows(&frame.text(), "no copy");

    // The three closest nodes of this world have no copy.
    let closest = world.demo.closest(&Key::new("greeting").position(), 20, Some(&id(0)));
    for (rank, index) in closest.into_iter().enumerate() {
        let glyph = frame.text_in(Rect { height: 1, ..nodes[&world.demo.nodes[index].peer] });
        let holder = if world.demo.nodes[index].partition == 0 { "■" } else { "▨" };
        assert_eq!(glyph.trim(), if rank < 3 { "□" } else { holder }, "{index}\n{}", frame.text());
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

#[test]
fn tree_below_a_lookup_has_a_sentence_only_for_news() {
    let mut world = complete_put();
    assert_hides(&world.screen(200, 55), "“greeting” is on");

    let holder = world.demo.closest(&Key::new("greeting").position(), 1, None)[0];
    world.demo.set_holder(holder, RecordKind::Value, &Key::new("greeting"), false);
    assert_shows(&world.screen(200, 55), "“greeting” is on only 3");
}

#[test]
fn overlay_explains_only_the_glyphs_that_are_drawn() {
    let screen = small_put().with_pane(Pane::Nodes).after(Action::Explain).screen(120, 36);
    let (_, overlay) = screen.split_once("Reading the tree").expect("the overlay is open");
    assert_shows(overlay, "■ has the value");
    assert_hides(overlay, "□");
}
