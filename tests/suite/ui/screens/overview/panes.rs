//! The basic worlds, and what the panes and simple pages show in them.

use std::net::IpAddr;

use kadscope_engine::{
    dht::{LAN_PROTOCOL, Mode, PROTOCOL},
    event::{
        Announcement, IgnoredResponse, MdnsInterface, MdnsReport, NodeIndex, RemoteEntry, RemoteTable, UnusableReason,
        Warning, group_into_buckets,
    },
    testing::query_started_by,
};

use super::*;

pub(crate) fn worlds() -> Vec<NamedWorld> {
    let filtered = |filter| busy().with_filter(filter).with_focus(Focus::Filter);
    vec![
        ("lonely", lonely()),
        ("building", building()),
        ("idle", demo_network(200)),
        ("lan", lan(1..=3)),
        ("local", mixed_lan()),
        ("client", client()),
        ("busy", busy()),
        ("peers", peer_selected()),
        ("queries", query_selected()),
        ("bucket", bucket_opened()),
        ("zoomed", peer_selected().with_zoomed(Pane::Peers)),
        ("frozen", busy().after(Action::ToggleFreeze)),
        ("candidates", completion_menu()),
        ("filter", filtered("n1")),
        ("no-match", filtered("zzz")),
        ("error", mistyped_command()),
        ("help", busy().with_page(Page::Help { topic: None })),
        ("help-at-prompt", busy().with_page(Page::Glossary(Topic::Screen))),
        ("peer", busy().with_page(Page::Peer(id(1)))),
        ("query", busy().with_page(Page::Query(QueryId(2)))),
        ("notices", busy().with_page(Page::Notices)),
        ("rejected-by-kubo", rejected_by_kubo()),
        ("table", remote_table_read_twice()),
        ("mdns", mixed_lan().with_page(Page::Mdns)),
    ]
}

fn memory_address(number: u16) -> Multiaddr {
    multiaddr(&format!("/memory/{}", 1_000 + number))
}

fn lan_address(number: u16) -> Multiaddr {
    multiaddr(&format!("/ip4/192.168.1.{}/tcp/4001", 10 + number % 200))
}

pub(crate) fn identified(peer: PeerId, agent: &str, protocols: &[&str]) -> NodeEvent {
    let protocols = protocols.iter().map(ToString::to_string).collect();
    NodeEvent::Identified { peer, agent: agent.to_owned(), protocols, addresses: Vec::new() }
}

/// Returns a node that has just started on a local network, and has no peers.
pub(crate) fn lonely() -> World {
    let mut world = World::real(true);
    world.apply(0.1, NodeEvent::Listening { address: multiaddr("/ip4/192.168.1.7/tcp/40123") });
    world
}

/// Returns a demo network whose nodes are still starting.
pub(crate) fn building() -> World {
    let mut world = World::new(SessionInfo { nodes: 1_000, ..SessionInfo::new(id(0)) });
    world.demo = DemoNetwork::new(1_000);
    world.demo.started_count = 119;
    world
}

/// Returns an idle demo network as n0 sees it, with a filled routing table, a few connections and an unreachable peer.
pub(crate) fn demo_network(node_count: u16) -> World {
    demo_network_with_k(node_count, 20)
}

pub(crate) fn demo_network_with_k(node_count: u16, k: usize) -> World {
    let mut world = World::new(SessionInfo { nodes: node_count.into(), k, ..SessionInfo::new(id(0)) });
    world.demo = DemoNetwork::new(node_count.into());
    world.demo.started_count = node_count.into();
    for number in 0..node_count {
        world.demo.push(id(number));
        world.demo.set_state(NodeIndex(number.into()), LifecycleState::Running);
    }
    world.apply(0.1, NodeEvent::Listening { address: memory_address(0) });

    let mut entries = Vec::new();
    for number in 1..node_count {
        let peer = id(number);
        let address = memory_address(number);
        let connected = number % 7 == 1;
        world.apply(0.2, NodeEvent::PeerDiscovered { peer, via: Via::SameProcess, addresses: vec![address.clone()] });
        if connected {
            let rtt = Duration::from_micros(310 * u64::from(number));
            world.apply(40.0, NodeEvent::Connected { peer, direction: Direction::Out, address });
            world.apply(40.1, identified(peer, "kadscope/0.1.0", &[PROTOCOL]));
            world.apply(42.0 + f64::from(number), NodeEvent::Rtt { peer, rtt });
        }
        entries.push(Entry { peer, connected });
    }

    let insertion = RoutingChange { peer: id(3), cpl: 1, change: Change::Inserted, cause: None };
    world.apply(50.0, NodeEvent::DialFailed { peer: id(5), failure: Failure::TimedOut });
    world.apply(60.0, NodeEvent::RoutingChanged(Box::new(insertion)));
    world.fill_routing_table(60.0, entries);
    world
}

/// Connects a peer that was there before this node started.
fn connect_by_mdns(world: &mut World, number: u16, agent: &str, protocols: &[&str]) {
    let peer = id(number);
    world.join(1.0, peer, lan_address(number), agent, protocols);
    world.apply(82.0, NodeEvent::Rtt { peer, rtt: Duration::from_micros(1_700 * u64::from(number)) });
}

/// Returns a local network in which mDNS found these peers. All of them are connected and in the routing table.
pub(crate) fn lan(numbers: impl IntoIterator<Item = u16>) -> World {
    let mut world = lonely();
    let mut entries = Vec::new();
    for number in numbers {
        connect_by_mdns(&mut world, number, "kadscope/0.1.0", &[PROTOCOL]);
        entries.push(Entry { peer: id(number), connected: true });
    }
    world.fill_routing_table(82.0, entries);
    world
}

/// Returns a local network with unusual peers: a client, one with a hostile agent, one whose announcement has expired,
/// one that serves another DHT, one behind a relay, and one without an address.
pub(crate) fn mixed_lan() -> World {
    let mut world = lonely();
    connect_by_mdns(&mut world, 1, "kadscope/0.1.0", &[PROTOCOL]);
    connect_by_mdns(&mut world, 2, "rust-libp2p/0.57.1", &[]);
    connect_by_mdns(&mut world, 3, "evil\u{202e}\u{1b}[2J\u{200b}name", &[PROTOCOL]);
    connect_by_mdns(&mut world, 4, "漢字ノード/1.0", &[PROTOCOL]);
    world.apply(83.0, NodeEvent::Disconnected { peer: id(4), failure: Failure::Idle(Duration::from_secs(120)) });
    world.apply(84.0, Event::PeerExpired { peer: id(4) });

    world.apply(85.0, NodeEvent::Connected { peer: id(5), direction: Direction::In, address: lan_address(5) });
    world.apply(85.0, identified(id(5), "kadscope/0.1.0", &["/ipfs/ping/1.0.0", LAN_PROTOCOL]));

    let relayed = multiaddr(&format!("{}/p2p/{}/p2p-circuit", lan_address(5), id(5)));
    world.apply(86.0, NodeEvent::PeerDiscovered { peer: id(6), via: Via::Dial, addresses: vec![relayed] });
    world.apply(86.0, NodeEvent::PeerDiscovered { peer: id(7), via: Via::Mdns, addresses: Vec::new() });
    world.apply(87.0, Event::Mdns(mdns_report()));
    world
}

/// Returns what mDNS received in [`mixed_lan`]. One announcement has expired, and one has only loopback addresses.
fn mdns_report() -> MdnsReport {
    let host = |number: u8| IpAddr::from([192, 168, 1, 10 + number]);
    let announcement = |number: u8, remaining_seconds: u64, unusable| Announcement {
        peer: id(number.into()),
        from: host(number),
        ago: Duration::from_secs(if remaining_seconds == 0 { 120 } else { 3 }),
        expires_in: Duration::from_secs(remaining_seconds),
        unusable,
    };
    MdnsReport {
        loopback: None,
        blocked: false,
        interfaces: vec![MdnsInterface {
            address: host(0),
            prefix: 24,
            local_queries: 7,
            remote_queries: 20,
            own_responses: 26,
            peer_responses: 61,
        }],
        announcements: vec![
            announcement(1, 357, None),
            announcement(2, 118, None),
            announcement(3, 3_190, None),
            announcement(4, 0, None),
            announcement(7, 119, Some(UnusableReason::Loopback)),
        ],
        ignored: vec![
            IgnoredResponse { from: host(7), peer: Some(id(7)), reason: UnusableReason::Loopback },
            IgnoredResponse { from: host(8), peer: None, reason: UnusableReason::NoTxt },
            IgnoredResponse { from: host(9), peer: Some(id(0)), reason: UnusableReason::DuplicateIdentity },
        ],
    }
}

fn client() -> World {
    let mut world = mixed_lan();
    world.apply(85.0, NodeEvent::ModeChanged { mode: Mode::Client });
    world
}

/// Returns the page with another node's routing table, which gained one peer and lost one between two readings. The true
/// table differs from the second reading by two peers.
fn remote_table_read_twice() -> World {
    let owner = id(7);
    let peers = |numbers: std::ops::Range<u16>| numbers.filter(|number| *number != 7);
    let reading = |numbers| {
        let entries = peers(numbers)
            .map(|number| RemoteEntry { peer: id(number), addresses: vec![multiaddr(&format!("/memory/{number}"))] });
        Event::RemoteTable(Arc::new(RemoteTable {
            peer: owner,
            buckets: group_into_buckets(&owner, entries),
            requests: 8,
            elapsed: Duration::from_micros(7_200),
            is_exact: true,
            contradictions: 0,
            used_open_connection: false,
            failure: None,
        }))
    };
    let true_entries = peers(1..51).filter(|number| *number != 9).chain([52]).map(id).collect();

    let mut world = demo_network(60);
    world.apply(70.0, reading(0..50));
    world.apply(79.0, Event::TrueTable { peer: owner, entries: true_entries });
    world.apply(80.0, reading(1..51));
    world.with_page(Page::RoutingTable(owner))
}

#[test]
fn table_that_lacks_this_server_says_where_it_belongs() {
    let mut world = remote_table_read_twice();
    assert_shows(&world.screen(120, 36), "you belong in its bucket #0, which is full");
    world.state.session.k = 50;
    assert_shows(&world.screen(120, 36), "you belong in its bucket #0  ");
    world.state.session.mode = Mode::Client;
    assert_hides(&world.screen(120, 36), "you belong");
}

/// Returns a node whose only peer is a Kubo node, which has just checked this node's routing table.
fn rejected_by_kubo() -> World {
    let peer = id(1);
    let mut world = lonely();
    world.apply(80.0, identified(peer, "kubo/0.22.0/", &[PROTOCOL]));
    world.fill_routing_table(80.1, [Entry { peer, connected: true }]);
    world.receive(80.2, RpcKind::FindNode, peer, Key::new(id(0).to_bytes()), None);
    world.apply(80.2, Event::Notice { warning: Warning::ReturnsNoPeers(peer) });
    world
}

/// Returns a demo network with an automatic bootstrap, a successful put and get, a failed get, and a running lookup.
pub(crate) fn busy() -> World {
    let mut world = demo_network(30);
    let bootstrap =
        query_started_by(Cause::Automatic, QueryId(1), Kind::Bootstrap, Key::new(id(0).to_bytes()), Vec::new());
    world.apply(61.0, bootstrap);
    world.finish_query(61.2, 1, 23, 1);

    world.start_query(70.0, 2, Kind::Put, "greeting");
    for phase in [ASKED, answered(Vec::new())] {
        for number in 1..=20 {
            world.send(70.0, 2, RpcKind::PutValue, id(number), phase.clone());
        }
    }
    world.finish_query(70.016, 2, 23, 0);

    world.start_query(75.0, 3, Kind::Get, "greeting");
    for peer in (1..=4).map(id) {
        world.apply(75.0, NodeEvent::RecordFound { query: QueryId(3), peer: Some(peer), value: b"hello".to_vec() });
    }
    world.finish_query(75.004, 3, 20, 1);

    world.start_query(80.0, 4, Kind::Get, "nothing");
    world.finish_query(80.1, 4, 20, 0);

    world.start_query(89.0, 5, Kind::Closest, "漢字");
    for number in 1..=3 {
        world.send(89.0, 5, RpcKind::FindNode, id(number), Phase::Dialing);
    }
    world.send(89.5, 5, RpcKind::FindNode, id(1), answered(vec![id(9)]));
    world
}

fn peer_selected() -> World {
    busy().with_selection(Pane::Peers, Row::Peer(id(15)))
}

fn query_selected() -> World {
    busy().with_selection(Pane::Queries, Row::Query(QueryId(4)))
}

pub(crate) fn bucket_opened() -> World {
    busy().with_selection(Pane::Buckets, Row::Peer(id(2)))
}

/// Returns the screen after typing `p` and pressing Tab twice.
pub(crate) fn completion_menu() -> World {
    busy().with_typed("p").after(Action::Complete).after(Action::Complete)
}

fn mistyped_command() -> World {
    busy().with_typed("putt greeting hello").after(Action::Submit)
}

#[test]
fn control_characters_from_peers_are_escaped() {
    const HOSTILE: &str = "x\u{202e}\u{1b}]0;owned\u{7}\u{200b}\u{feff}\u{e0041}";

    let mut world = mixed_lan();
    world.start_query(85.0, 1, Kind::Get, HOSTILE);
    world.apply(85.0, NodeEvent::RecordFound { query: QueryId(1), peer: Some(id(3)), value: HOSTILE.into() });
    world.finish_query(85.0, 1, 1, 0);
    world.apply(86.0, Event::Notice { warning: Warning::Recorded(HOSTILE.to_owned()) });
    world.apply(86.0, NodeEvent::DialFailed { peer: id(4), failure: Failure::Other(HOSTILE.to_owned()) });
    world.apply(86.0, identified(id(3), &format!("a\n{HOSTILE}"), &[PROTOCOL, &format!("/{HOSTILE}/1"), HOSTILE]));
    world.receive(86.0, RpcKind::PutValue, id(3), Key::new(HOSTILE), Some(Reply::Stored));
    // Pasting would drop the control characters, but a line from the history file keeps them.
    let options = UiOptions { history: vec![HOSTILE.to_owned()], ..UiOptions::default() };
    let world = world.with_options(options).after(Action::HistoryPrevious);
    assert_eq!(world.ui.prompt().line(), HOSTILE);

    let zoomed_peers = world.clone().with_zoomed(Pane::Peers);
    assert_shows(&zoomed_peers.screen(240, 48), "a\\nx\\u{202e}\\u{");

    let mut views = vec![zoomed_peers, world.clone().with_pane(Pane::Queries).with_filter(HOSTILE)];
    for page in [Page::Peer(id(3)), Page::Peer(id(4)), Page::Query(QueryId(1)), Page::Notices] {
        views.push(world.clone().with_page(page));
    }
    views.push(world.with_pane(Pane::Nodes));

    let is_hostile = |c: &char| *c != '\n' && (c.is_control() || "\u{202e}\u{200b}\u{feff}\u{e0041}".contains(*c));
    for view in views {
        for (width, height) in [(160, 48), (80, 24), (40, 12)] {
            let screen = view.screen(width, height);
            assert_eq!(screen.chars().find(is_hostile), None, "{screen}");
        }
    }
}

#[test]
fn names_bucket_counts_and_results_are_never_truncated() {
    let world =
        peer_selected().with_selection(Pane::Queries, Row::Query(QueryId(3))).with_pane(Pane::Peers).at_prompt();
    for (width, height) in [(160, 48), (120, 40), (100, 30), (80, 24), (80, 20)] {
        let screen = world.screen(width, height);
        for text in ["● n15 ", "15/20", "Found “hello” on n1, n2, n3 and n4."] {
            assert_shows(&screen, text);
        }
    }

    assert_shows(&peer_selected().screen(40, 12), "● n15 ");
    assert_shows(&lan([1]).screen(40, 12), &short_id(&id(1)));
    assert_shows(&busy().with_pane(Pane::Buckets).screen(40, 12), "15/20");
    assert_shows(&query_selected().screen(40, 12), "not found");
}

#[test]
fn selected_row_is_always_visible() {
    let mut world = busy();
    for number in 1..30 {
        world = world.with_selection(Pane::Peers, Row::Peer(id(number)));
        for (width, height) in [(80, 20), (40, 12), (20, 5)] {
            assert_shows(line_with(&world.screen(width, height), "›"), &format!(" n{number} "));
        }
    }
}

#[test]
fn long_list_shows_rows_around_selection() {
    let mut world = World::real(true);
    for _ in 0..20_000 {
        world.apply(1.0, NodeEvent::PeerDiscovered { peer: PeerId::random(), via: Via::Kad, addresses: Vec::new() });
    }
    let neighbors: Vec<PeerId> = world.state.peers.iter().skip(9_999).take(3).map(|peer| peer.id).collect();

    let screen = world.with_selection(Pane::Peers, Row::Peer(neighbors[1])).screen(160, 48);
    for peer in &neighbors {
        assert_shows(&screen, &short_id(peer));
    }
}

#[test]
fn cursor_is_where_next_character_goes() {
    let cursor = |world: World| world.draw(80, 24, &Theme::color()).cursor.expect("the cursor should be shown");
    let cursor_after = |line: &str| cursor(lonely().with_typed(line));

    assert_eq!(cursor_after(""), (4, 22).into());
    assert_eq!(cursor_after("get a"), (9, 22).into());
    assert_eq!(cursor_after("get 漢字"), (12, 22).into());
    let after_long_line = cursor_after(&"漢".repeat(100));
    assert!((70..79).contains(&after_long_line.x), "{after_long_line}");
    assert_eq!(cursor(lonely().with_pane(Pane::Peers)), (4, 22).into(), "letters go to the prompt from a pane too");
}

#[test]
fn reachable_node_with_seeded_key_is_warned() {
    let is_warned = |seeded: bool, address: &str| {
        let mut world = demo_network(10);
        world.demo.has_user_seed = seeded;
        world.apply(1.0, NodeEvent::Listening { address: multiaddr(address) });
        world.screen(80, 24).contains("seeded keys: anyone can derive them")
    };

    for reachable in ["/ip4/192.168.1.7/tcp/4001", "/ip6/2001:db8::7/udp/4001/quic-v1", "/ip4/0.0.0.0/tcp/4001"] {
        assert!(is_warned(true, reachable), "{reachable}");
    }
    for local in ["/memory/7", "/ip4/127.0.0.1/tcp/4001", "/ip4/127.9.9.9/tcp/1", "/ip6/::1/tcp/4001"] {
        assert!(!is_warned(true, local), "{local}");
    }
    assert!(!is_warned(false, "/ip4/192.168.1.7/tcp/4001"), "random keys cannot be derived");
}

#[test]
fn page_scrolled_too_far_shows_its_end() {
    let world = busy().with_page(Page::Query(QueryId(2))).after(Action::SelectLast);
    assert_eq!(world.ui.page_scroll(), u16::MAX);
    let scrolled_to = |max_scroll| world.clone().after(AppAction::ClampScroll { max_scroll }).screen(60, 15);
    assert_eq!(scrolled_to(u16::MAX), scrolled_to(1_000));
    assert_shows(&scrolled_to(u16::MAX), "key hash");
}

/// An idle screen is drawn once per second, and should then write nothing to the terminal.
#[test]
fn idle_screen_rarely_changes() {
    assert_shows(&World { now: timestamp(3_630.0), ..lonely() }.screen(80, 24), "up 1 h");

    let screen_at = |seconds| World { now: timestamp(seconds), ..demo_network(30) }.screen(120, 40);
    assert_eq!(screen_at(1_020.0), screen_at(1_021.0));
}

#[test]
fn peer_page_works_out_xor_distance() {
    for number in [1, 15, 22] {
        let world = busy().with_page(Page::Peer(id(number)));
        let screen = world.screen(80, 24);
        let cpl = world.cpl(&id(number));

        assert_shows_xor(&screen, world.state.position, Position::from_peer(&id(number)));
        assert_shows(line_with(&screen, &format!("↑ {cpl} shared bit")), &format!("bucket #{cpl}"));
    }
}

/// Asserts that three consecutive lines show the first bytes of two hashes, and of their XOR.
#[track_caller]
pub(crate) fn assert_shows_xor(screen: &str, first: Position, second: Position) {
    let bits = |byte: u8| format!("  {:04b} {:04b} ", byte >> 4, byte & 0xf);
    let first = first.bytes()[0];
    let second = second.bytes()[0];

    let lines: Vec<&str> = screen.lines().collect();
    let xor = format!("XOR{}", bits(first ^ second));
    let index = lines.iter().position(|line| line.replace("   ", "  ").contains(&xor));
    let index = index.unwrap_or_else(|| panic!("{xor:?} is missing from\n{screen}"));
    assert_shows(lines[index - 2], &bits(first));
    assert_shows(lines[index - 1], &bits(second));
}
