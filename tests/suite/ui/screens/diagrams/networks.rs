//! The view of the whole demo network on `F6`, and what the header says about that network.

use kadscope::ui::lists::node_list::{NodeColumn, NodesView};
use kadscope_engine::event::{
    AddressCheck, AddressReport, DialStatus, NetworkFaults, NodeIndex, NodeRoles, Reachability,
};

use super::*;

/// Returns a demo network that stores a value, with stopped, silent and partitioned nodes.
/// The three nodes closest to the key have no copy.
pub(crate) fn value_stored() -> World {
    value_stored_under("greeting")
}

fn value_stored_under(name: &str) -> World {
    let mut world = demo_network(200);
    let key = Key::new(name);
    for number in 0..200_u16 {
        let index = usize::from(number);
        let life = match number {
            3..=9 => LifecycleState::Stopped,
            12 => LifecycleState::Silent,
            199 => LifecycleState::Waiting,
            _ => LifecycleState::Running,
        };
        world.demo.set_state(NodeIndex(index), life);
        let node = &mut world.demo.nodes[NodeIndex(index)];
        node.partition = u32::from((20..30).contains(&number));
        if life == LifecycleState::Running {
            node.table_size = 60 + index % 30;
            node.connection_count = index % 7;
            node.requests_served = u64::from(number) * 3 % 11;
        }
    }
    for number in world.demo.closest(&key.position(), 23, Some(&id(0))).into_iter().skip(3) {
        world.demo.set_holder(number, RecordKind::Value, &key, true);
    }
    world.demo.set_holder(NodeIndex::FIRST, RecordKind::Value, &key, true);
    world.demo.conditions.latency = Duration::from_millis(50);
    world.demo.set_faults(&NetworkFaults { loss_percent: 10, churn_per_minute: 30, partitions: Vec::new() }.into());
    world.demo.conditions.partition_count = 2;
    world.start_query(70.0, 1, Kind::Put, name);
    world.finish_query(70.1, 1, 23, 0);
    let nearest = world.demo.closest(&key.position(), 2, Some(&id(0)))[1];
    let nearest = world.demo.nodes[nearest].peer;
    world.with_selection(Pane::Nodes, Row::Peer(nearest))
}

/// Returns the view before any query, when distances are measured from this node.
fn before_first_query() -> World {
    demo_network(200).with_pane(Pane::Nodes).at_prompt()
}

fn filtered(filter: &str) -> World {
    value_stored().with_nodes_sorted_by(NodeColumn::RequestsServed).after(Action::ReverseSort).with_filter(filter)
}

/// Returns a network with six guests. One has not identified itself, and one is unreachable.
fn with_guests() -> World {
    let mut world = before_first_query();
    for number in 0..6 {
        let peer = id(300 + number);
        let address = multiaddr(&format!("/ip4/192.168.1.{}/tcp/4001", 20 + number));
        let guests = &mut world.demo.guests;
        guests.on_connected(NodeIndex::FIRST, peer, address.clone());
        if number == 1 {
            guests.on_disconnected(NodeIndex::FIRST, &peer);
            guests.on_dial_failed(&peer);
        }
        if number > 0 {
            guests.on_identified(&peer, "js-libp2p/3.3.11".to_owned(), None, number != 4);
        }
        world.apply(80.0, Event::GuestJoined { peer, address });
    }
    world
}

/// Returns a network in which half of the nodes are still waiting to start.
fn building() -> World {
    let mut world = before_first_query();
    for index in 100..200 {
        world.demo.set_state(NodeIndex(index), LifecycleState::Waiting);
    }
    world.demo.started_count = 100;
    world
}

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("network-held", value_stored()),
        ("network-idle", before_first_query()),
        ("network-filtered", filtered("alive")),
        ("network-holders", filtered("holds")),
        ("network-no-match", filtered("zzz")),
        ("network-guests", with_guests()),
        ("network-building", building()),
        ("network-not-yet", panes::building().with_pane(Pane::Nodes).at_prompt()),
    ]
}

#[test]
fn narrow_title_keeps_number_of_holders() {
    let long_key = value_stored_under("a greeting to all who come here today");
    for width in [50, 70, 80, 88] {
        assert_shows(line_with(&long_key.screen(width, 24), "╭ F6 Network"), "held by you and 20 others");
    }
    assert_shows(line_with(&long_key.screen(88, 24), "╭ F6 Network"), "around \"a greeting");

    let screen = filtered("holds").screen(80, 24);
    assert_shows(&screen, "Network · /holds · 21 of 200 match · held by you and 20 others");
}

#[test]
fn header_shows_number_of_running_nodes() {
    let header = |world: &World| world.screen(120, 30).lines().next().unwrap_or_default().to_owned();
    let mut world = demo_network(20);
    assert_shows(&header(&world), "demo, 20 nodes ·");

    for number in 20..30 {
        world.demo.push(id(number));
    }
    assert_shows(&header(&world), "demo, 20 of 30 nodes up");

    for index in 20..30 {
        world.demo.set_state(NodeIndex(index), LifecycleState::Running);
    }
    assert_shows(&header(&world), "demo, 30 nodes ·");

    world.demo.set_state(NodeIndex(3), LifecycleState::Stopped);
    assert_shows(&header(&world), "demo, 29 of 30 nodes up");

    // A recording starts before it has listed its nodes.
    world.demo = DemoNetwork::new(20);
    world.demo.started_count = 20;
    assert_shows(&header(&world), "demo, 20 nodes ·");
}

#[test]
fn header_shows_kademlia_parameters_and_log_shows_where_k_does_not_apply() {
    const CAVEAT: &str = "20 in responses and bootstraps";

    for (k, alpha) in [(20, 3), (4, 3), (20, 10), (8, 5)] {
        let mut world = panes::demo_network_with_k(30, k);
        world.state.session.alpha = alpha;
        let screen = world.with_page(Page::Notices).screen(120, 30);
        assert_shows(line_with(&screen, "kadscope"), &format!("k {k} · α {alpha}"));
        assert_eq!(screen.contains(CAVEAT), k != 20, "{screen}");
    }
}

#[test]
fn large_network_shows_nodes_around_selection() {
    let mut world = before_first_query().with_filter("n1");
    world.grow_demo_network(10_000);
    world = world.with_nodes_sorted_by(NodeColumn::Distance);
    let selected = Row::Peer(world.demo.nodes[NodeIndex(1_500)].peer);

    let screen = world.with_selection(Pane::Nodes, selected).screen(160, 48);
    assert_shows(&screen, "›n1500");
    assert_shows(&screen, "of 10000 match");
}

#[test]
fn sybils_are_marked_in_list_and_map_also_in_ascii() {
    let mut world = before_first_query();
    world.demo.set_roles(&Arc::new(NodeRoles { sybils: vec![NodeIndex(198), NodeIndex(199)], ..NodeRoles::default() }));
    let list = world.clone().with_filter("sybil").with_nodes_view(NodesView::List);

    for (charset, glyph) in [(Charset::Unicode, '▲'), (Charset::Ascii, '^')] {
        let theme = Theme::color().with_charset(charset);
        let screen = list.draw(120, 40, &theme).text();
        for name in ["n198", "n199"] {
            assert_shows(line_with(&screen, name), &format!("{glyph} sybil"));
        }

        let map = world.draw(100, 40, &theme).pane_text(Pane::Nodes);
        assert_eq!(map.matches(glyph).count(), 3, "the map should have two sybils and their legend\n{map}");
    }
}

#[test]
fn header_shows_start_of_swarm_key_fingerprint() {
    let mut world = World::real(false);
    world.apply(0.0, Event::SwarmKey { fingerprint: "45fc986bbc9388a11d939df26f730f0c".to_owned() });
    assert_shows(&world.screen(80, 24), "swarm key 45fc986b ");
}

#[test]
fn node_is_called_reachable_only_on_its_own_network_or_after_a_check() {
    let connected_to = |peer_address: &str| {
        let mut world = World::real(false);
        world.apply(0.0, NodeEvent::Listening { address: multiaddr("/ip4/192.168.12.2/tcp/4001") });
        let address = multiaddr(peer_address);
        world.apply(1.0, NodeEvent::Connected { peer: id(1), direction: Direction::Out, address });
        world
    };
    let checked = |result| Event::Reachability {
        addresses: vec![AddressCheck { address: multiaddr("/ip4/5.12.0.2/tcp/4001"), result, why: None }],
    };
    assert_shows(&connected_to("/ip4/192.168.12.3/tcp/4001").screen(120, 40), "192.168.12.2:4001");

    let mut world = connected_to("/ip4/5.1.0.2/tcp/4001");
    assert_shows(&world.screen(120, 40), "192.168.12.2:4001");
    assert_hides(&world.screen(120, 40), "· reachable");

    world.apply(2.0, checked(Reachability::NotReachable));
    assert_shows(line_with(&world.screen(120, 40), "kadscope"), "not reachable");
    assert_hides(&world.screen(120, 40), "· reachable");

    world.apply(3.0, checked(Reachability::Reachable));
    assert_shows(line_with(&world.screen(120, 40), "· reachable"), "5.12.0.2:4001");

    // The header has no room for the address beside this protocol.
    world.state.session.protocol = "/a-long-name/kad/1.0.0".to_owned();
    for text in ["Others can reach you at", "/ip4/5.12.0.2/tcp/4001"] {
        assert_shows(&world.screen(120, 40), text);
    }
}

#[test]
fn page_of_peer_lists_result_of_each_address() {
    let mut world = World::real(false);
    world.apply(0.0, NodeEvent::PeerDiscovered { peer: id(1), via: Via::Kad, addresses: Vec::new() });
    let addresses = vec![
        AddressReport::from_failure(multiaddr("/ip4/5.11.0.2/tcp/4001"), Failure::TimedOut),
        AddressReport::new(multiaddr("/ip4/5.11.0.2/tcp/4002"), DialStatus::NotTried),
    ];
    world.apply(1.0, Event::PeerAddresses { peer: id(1), addresses });

    let screen = world.with_page(Page::Peer(id(1))).screen(120, 60);
    assert_shows(line_with(&screen, "/ip4/5.11.0.2/tcp/4001"), "timed out");
    assert_shows(line_with(&screen, "/ip4/5.11.0.2/tcp/4002"), "not tried");
}
