//! Whole screens as text snapshots, and rules that hold for every screen at any size.

use std::{net::IpAddr, panic::catch_unwind, sync::Arc, time::Duration};

use kadscope::{
    ui::{Focus, Page, Pane, Row, Ui},
    view::{self, Scene, Theme},
};
use kadscope_engine::{
    command::{Known, NameMatch, parse},
    dht::{
        Announcement, Bucket, Cause, Change, Direction, Entry, Event, Failure, Ignored, Interface, Key, Kind,
        LAN_PROTOCOL, MdnsReport, Mode, Multiaddr, NodeEvent, Outcome, PROTOCOL, PeerId, Phase, Position, QueryId,
        RemoteEntry, RemoteTable, RoutingChange, Rpc, RpcKind, SessionInfo, StoreCheck, Timestamp, Unusable, Via,
        Warning, buckets_of, tail,
    },
    state::{DemoNetwork, State, demo::Life},
};
use ratatui::{Terminal, backend::TestBackend, buffer::Buffer, style::Color};

use crate::common::id;

mod colors;
mod crawl;
mod expired;
mod first;
mod lookups;
mod mouse;
mod networks;
mod replays;
mod stored;

/// Everything that a screen is drawn from.
#[derive(Clone)]
struct World {
    state: State,
    demo: DemoNetwork,
    ui: Ui,
    now: Timestamp,
    /// All events, for writing a recording.
    heard: Vec<(Timestamp, Event)>,
}

impl World {
    fn new(nodes: usize, mdns: bool) -> Self {
        let session = SessionInfo { nodes, mdns, ..SessionInfo::of(id(0)) };
        let heard = vec![(at(0.0), Event::Node(NodeEvent::Session(session.clone())))];
        Self { state: State::new(session), demo: DemoNetwork::default(), ui: Ui::default(), now: at(90.0), heard }
    }

    fn hear(&mut self, seconds: f64, event: impl Into<Event>) {
        let event = event.into();
        self.state.apply(&event, at(seconds));
        self.heard.push((at(seconds), event));
    }

    fn with(mut self, change: impl FnOnce(&mut Ui)) -> Self {
        change(&mut self.ui);
        self
    }

    /// Draws the screen. Returns it with the cursor position, if the cursor is shown.
    fn draw(&self, width: u16, height: u16, theme: &Theme) -> (Buffer, Option<(u16, u16)>) {
        let mut terminal = Terminal::new(TestBackend::new(width, height)).expect("a test backend does not fail");
        let Self { state, demo, ui, now, .. } = self;
        let scene = Scene { state, demo, ui, theme, now: *now };
        terminal.draw(|frame| _ = view::draw(frame, &scene)).expect("a test backend does not fail");
        let backend = terminal.backend();
        let cursor = backend.cursor_visible().then(|| backend.cursor_position());
        (backend.buffer().clone(), cursor.map(|at| (at.x, at.y)))
    }

    /// Returns the screen as lines of text.
    fn screen(&self, width: u16, height: u16) -> String {
        text_of(&self.draw(width, height, &Theme::color()).0)
    }
}

fn text_of(buffer: &Buffer) -> String {
    let lines = buffer.content.chunks(usize::from(buffer.area.width.max(1))).map(|row| {
        let mut line = String::new();
        let mut covered = 0; // remaining cells of a wide character
        for cell in row {
            if covered > 0 {
                covered -= 1;
                continue;
            }
            line.push_str(cell.symbol());
            covered = ratatui::text::Span::raw(cell.symbol()).width().saturating_sub(1);
        }
        line.trim_end().to_owned()
    });
    lines.collect::<Vec<_>>().join("\n")
}

fn at(seconds: f64) -> Timestamp {
    Timestamp::from(Duration::from_secs_f64(seconds))
}

fn memory(number: u16) -> Multiaddr {
    format!("/memory/{}", 1_000 + u32::from(number)).parse().expect("a multiaddr")
}

/// A node that has just started on a local network and has no peers.
fn lonely() -> World {
    let mut world = World::new(0, true);
    world.hear(0.1, NodeEvent::Listening { address: "/ip4/192.168.1.7/tcp/40123".parse().expect("a multiaddr") });
    world
}

/// Types `p` and presses Tab twice.
fn complete_p(ui: &mut Ui) {
    ui.prompt.paste("p");
    for _ in 0..2 {
        ui.prompt.complete(Known { keys: &mut std::iter::empty(), peers: &mut std::iter::empty() });
    }
}

/// A demo network that is starting.
fn building() -> World {
    let mut world = World::new(1_000, false);
    world.demo = DemoNetwork::of(1_000);
    world.demo.started = 119;
    world
}

/// An idle demo network as seen by n0: a filled routing table, a few connections, one unreachable peer.
fn demo_network(nodes: u16) -> World {
    let mut world = World::new(usize::from(nodes), false);
    world.demo = DemoNetwork::of(usize::from(nodes));
    world.demo.started = usize::from(nodes);
    for number in 0..nodes {
        world.demo.push(id(number));
        world.demo.set_life(number.into(), Life::Alive);
    }
    world.hear(0.1, NodeEvent::Listening { address: memory(0) });
    let mut buckets: Vec<Bucket> = Vec::new();
    for number in 1..nodes {
        let peer = id(number);
        world.hear(0.2, NodeEvent::PeerDiscovered { peer, via: Via::SameProcess, addresses: vec![memory(number)] });
        let connected = number % 7 == 1;
        if connected {
            connect(&mut world, number);
        }
        let cpl = Position::of_peer(&id(0)).common_prefix(&Position::of_peer(&peer));
        let at = buckets.iter().position(|bucket| bucket.cpl == cpl).unwrap_or_else(|| {
            buckets.push(Bucket { cpl, entries: Vec::new(), pending: false });
            buckets.len() - 1
        });
        if buckets[at].entries.len() < 20 {
            buckets[at].entries.push(Entry { peer, connected });
        } else {
            buckets[at].pending = true;
        }
    }
    if nodes > 5 {
        world.hear(50.0, NodeEvent::DialFailed { peer: id(5), failure: Failure::TimedOut });
        world.hear(
            60.0,
            NodeEvent::RoutingChanged(Box::new(RoutingChange {
                peer: id(3),
                cpl: 1,
                change: Change::Inserted,
                cause: None,
            })),
        );
    }
    world.hear(60.0, NodeEvent::RoutingTable { buckets });
    world
}

fn connect(world: &mut World, number: u16) {
    let peer = id(number);
    world.hear(40.0, NodeEvent::Connected { peer, direction: Direction::Out, address: memory(number) });
    let (agent, protocols) = ("kadscope/0.1.0".to_owned(), vec![PROTOCOL.to_owned()]);
    world.hear(40.1, NodeEvent::Identified { peer, agent, protocols, addresses: vec![] });
    let rtt = Duration::from_micros(310 * u64::from(number));
    world.hear(42.0 + f64::from(number), NodeEvent::Rtt { peer, rtt });
}

/// A local network with peers found by mDNS: one whose announcement expired, a client, one with hostile strings, one
/// that uses another DHT, and one that can be reached only through a relay.
fn local() -> World {
    let mut world = lonely();
    let agents = ["kadscope/0.1.0", "rust-libp2p/0.57.1", "evil\u{202e}\u{1b}[2J\u{200b}name", "漢字ノード/1.0"];
    for (number, agent) in (1..).zip(agents) {
        let peer = id(number);
        let address: Multiaddr = format!("/ip4/192.168.1.{}/tcp/4001", 10 + number).parse().expect("a multiaddr");
        world.hear(10.0, NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: vec![address.clone()] });
        world.hear(80.0, NodeEvent::Connected { peer, direction: Direction::Out, address });
        let protocols = if number == 2 { vec![] } else { vec![PROTOCOL.to_owned()] };
        world.hear(81.0, NodeEvent::Identified { peer, agent: agent.to_owned(), protocols, addresses: vec![] });
        world.hear(82.0, NodeEvent::Rtt { peer, rtt: Duration::from_micros(1_700 * u64::from(number)) });
    }
    world.hear(83.0, NodeEvent::Disconnected { peer: id(4), failure: Failure::Idle(Duration::from_secs(120)) });
    world.hear(84.0, Event::PeerExpired { peer: id(4) });
    let (peer, agent) = (id(5), "kubo/0.22.0".to_owned());
    let address: Multiaddr = "/ip4/192.168.1.15/tcp/4001".parse().expect("a multiaddr");
    world.hear(85.0, NodeEvent::Connected { peer, direction: Direction::In, address });
    let protocols = vec!["/ipfs/ping/1.0.0".to_owned(), LAN_PROTOCOL.to_owned()];
    world.hear(85.0, NodeEvent::Identified { peer, agent, protocols, addresses: vec![] });
    let relayed = format!("/ip4/192.168.1.15/tcp/4001/p2p/{}/p2p-circuit", id(5));
    let addresses = vec![relayed.parse().expect("a multiaddr")];
    world.hear(86.0, NodeEvent::PeerDiscovered { peer: id(6), via: Via::Dial, addresses });
    world.hear(86.0, NodeEvent::PeerDiscovered { peer: id(7), via: Via::Mdns, addresses: Vec::new() });
    world.hear(87.0, Event::Mdns(mdns_report()));
    world
}

/// The table of a demo node, read twice. In between, one peer was added and one removed. The true table has one more
/// peer and lacks one.
fn table_read_twice() -> World {
    let mut world = demo_network(60);
    let owner = id(7);
    let table = |numbers: &[u16]| {
        let entry = |number: &u16| RemoteEntry {
            peer: id(*number),
            addresses: vec![format!("/memory/{number}").parse().expect("a multiaddr")],
        };
        let (buckets, failure) = (buckets_of(&owner, numbers.iter().map(entry)), None);
        let (requests, took) = (8, Duration::from_micros(7_200));
        Event::RemoteTable(Arc::new(RemoteTable {
            peer: owner,
            buckets,
            requests,
            took,
            is_exact: true,
            contradictions: 0,
            failure,
        }))
    };
    let first: Vec<u16> = (0..50).filter(|number| *number != 7).collect();
    let then: Vec<u16> = (1..51).filter(|number| *number != 7).collect();
    let truth = then.iter().filter(|number| **number != 9).chain([&52]).map(|number| id(*number)).collect();
    world.hear(70.0, table(&first));
    world.hear(79.0, Event::TrueTable { peer: owner, entries: truth });
    world.hear(80.0, table(&then));
    world.with(|ui| ui.pages = vec![Page::Table(owner).into()])
}

/// The routing table contains only a Kubo node, which has queried this node for its own ID.
fn rejected_by_kubo() -> World {
    let mut world = lonely();
    let (peer, agent) = (id(1), "kubo/0.22.0/".to_owned());
    world.hear(80.0, NodeEvent::Identified { peer, agent, protocols: vec![PROTOCOL.to_owned()], addresses: vec![] });
    let cpl = Position::of_peer(&id(0)).common_prefix(&Position::of_peer(&peer));
    let entries = vec![Entry { peer, connected: true }];
    world.hear(80.1, NodeEvent::RoutingTable { buckets: vec![Bucket { cpl, entries, pending: false }] });
    let (direction, key) = (Direction::In, Some(Key::new(id(0).to_bytes())));
    let (kind, phase) = (RpcKind::FindNode, Phase::Asked { after_dial: false });
    world.hear(80.2, NodeEvent::Rpc(Rpc { direction, kind, phase, peer, key, query: None, late: false, reply: None }));
    world.hear(80.2, Event::Notice { warning: Warning::ReturnsNoPeers(peer) });
    world
}

/// What mDNS heard there: one announcement has expired, one contains only loopback addresses.
fn mdns_report() -> MdnsReport {
    let host = |number| IpAddr::from([192, 168, 1, 10 + number]);
    let interface = Interface { address: host(0), prefix: 24, asked: 7, heard: 20, answered: 26, answers: 61 };
    let lapses: [(u8, u64); 5] = [(1, 357), (2, 118), (3, 3_190), (4, 0), (7, 119)];
    let announcements = lapses.map(|(number, seconds)| Announcement {
        peer: id(number.into()),
        from: host(number),
        ago: Duration::from_secs(if seconds == 0 { 120 } else { 3 }),
        lapses_in: Duration::from_secs(seconds),
        unusable: (number == 7).then_some(Unusable::Loopback),
    });
    let useless: [(u8, Option<PeerId>, Unusable); 3] =
        [(7, Some(id(7)), Unusable::Loopback), (8, None, Unusable::NoTxt), (9, Some(id(0)), Unusable::Twin)];
    let ignored = useless.map(|(number, peer, reason)| Ignored { from: host(number), peer, reason });
    MdnsReport { interfaces: vec![interface], announcements: announcements.into(), ignored: ignored.into() }
}

fn start(world: &mut World, seconds: f64, n: u64, kind: Kind, key: &str) {
    let (query, key, known) = (QueryId(n), Key::new(key), (1..=3).map(id).collect());
    world.hear(seconds, Event::Command { n, line: format!("{} {key}", kind.word()) });
    world.hear(seconds, NodeEvent::QueryStarted { query, kind, key, cause: Cause::Command(n), known });
}

fn message(world: &mut World, seconds: f64, n: u64, kind: RpcKind, peer: PeerId, phase: Phase) {
    let rpc = Rpc {
        direction: Direction::Out,
        kind,
        phase,
        peer,
        key: None,
        query: Some(QueryId(n)),
        late: false,
        reply: None,
    };
    world.hear(seconds, NodeEvent::Rpc(rpc));
}

fn finish(world: &mut World, seconds: f64, n: u64, [asked, answered, failed]: [u32; 3]) {
    let query = QueryId(n);
    world.hear(seconds, NodeEvent::QueryFinished { query, asked, answered, failed, outcome: Outcome::default() });
}

/// A demo network in use: an automatic bootstrap, a successful put and get, a get without result, and a running lookup.
fn busy() -> World {
    let mut world = demo_network(30);
    let (query, key) = (QueryId(1), Key::new(id(0).to_bytes()));
    let (kind, cause, known) = (Kind::Bootstrap, Cause::Automatic, vec![]);
    world.hear(61.0, NodeEvent::QueryStarted { query, kind, key, cause, known });
    finish(&mut world, 61.2, 1, [24, 23, 1]);
    start(&mut world, 70.0, 2, Kind::Put, "greeting");
    for number in 1..=20 {
        message(&mut world, 70.0, 2, RpcKind::PutValue, id(number), Phase::Asked { after_dial: false });
    }
    for number in 1..=20 {
        message(&mut world, 70.0, 2, RpcKind::PutValue, id(number), Phase::Answered { closer: vec![], unroutable: 0 });
    }
    finish(&mut world, 70.016, 2, [23, 23, 0]);
    start(&mut world, 75.0, 3, Kind::Get, "greeting");
    for number in 1..=4 {
        world
            .hear(75.0, NodeEvent::RecordFound { query: QueryId(3), peer: Some(id(number)), value: b"hello".to_vec() });
    }
    finish(&mut world, 75.004, 3, [21, 20, 1]);
    start(&mut world, 80.0, 4, Kind::Get, "nothing");
    finish(&mut world, 80.1, 4, [20, 20, 0]);
    start(&mut world, 89.0, 5, Kind::Closest, "漢字");
    for number in 1..=3 {
        message(&mut world, 89.0, 5, RpcKind::FindNode, id(number), Phase::Dialing);
    }
    message(&mut world, 89.5, 5, RpcKind::FindNode, id(1), Phase::Answered { closer: vec![id(9)], unroutable: 0 });
    world
}

/// Focuses a pane, and selects a row there.
fn select(ui: &mut Ui, pane: Pane, row: Row) {
    (ui.focus, ui.pane) = (Focus::Pane, pane);
    ui.selected.insert(pane, row);
}

/// The same with a selected peer, a selected query, and an open bucket.
fn at_peers() -> World {
    busy().with(|ui| select(ui, Pane::Peers, Row::Peer(id(15))))
}

fn at_queries() -> World {
    busy().with(|ui| select(ui, Pane::Queries, Row::Query(QueryId(4))))
}

fn bucket_opened() -> World {
    busy().with(|ui| {
        select(ui, Pane::Buckets, Row::Peer(id(2)));
        ui.open_bucket = Some(0);
    })
}

fn with_error() -> World {
    busy().with(|ui| {
        ui.prompt.input = "putt greeting hello".into();
        ui.prompt.error = parse("putt greeting hello", &|_| NameMatch::None).err();
    })
}

fn filtered(filter: &str) -> World {
    busy().with(|ui| (ui.focus, ui.filter) = (Focus::Filter, filter.to_owned()))
}

fn page(page: Page) -> World {
    busy().with(|ui| (ui.focus, ui.pages) = (Focus::Pane, vec![page.into()]))
}

fn client() -> World {
    let mut world = local();
    world.hear(85.0, NodeEvent::ModeChanged { mode: Mode::Client });
    world
}

type Size = (u16, u16);
type NamedWorld = (&'static str, World);

/// Returns all worlds by name, with the one size at which their screens are compared.
fn sized_worlds() -> [(Size, Vec<NamedWorld>); 7] {
    [
        ((80, 24), worlds()),
        ((80, 24), networks::worlds()),
        ((80, 24), replays::worlds()),
        ((120, 40), first::worlds()),
        ((120, 40), first::trees()),
        ((160, 48), lookups::worlds()),
        ((160, 48), [stored::worlds(), crawl::worlds()].concat()),
    ]
}

/// The screens that test the layout, each with its second size.
const LAYOUTS: [(&str, Size); 15] = [
    ("busy", (160, 48)),
    ("local", (40, 12)),
    ("lonely", (20, 5)),
    ("table", (60, 15)),
    ("network-held", (160, 48)),
    ("replay-playing", (26, 9)),
    ("first-minute", (80, 24)),
    ("first-done", (250, 70)),
    ("first-presented", (100, 30)),
    ("tree", (80, 24)),
    ("tree-lookup", (250, 70)),
    ("lookup-done", (80, 24)),
    ("records-busy", (80, 24)),
    ("requests-busy", (40, 12)),
    ("crawl-ended", (80, 24)),
];

fn all_worlds() -> Vec<NamedWorld> {
    sized_worlds().into_iter().flat_map(|(_, worlds)| worlds).collect()
}

/// Returns the worlds of panes and simple pages by name.
fn worlds() -> Vec<(&'static str, World)> {
    vec![
        ("lonely", lonely()),
        ("building", building()),
        ("practice", demo_network(200)),
        ("local", local()),
        ("client", client()),
        ("busy", busy()),
        ("peers", at_peers()),
        ("queries", at_queries()),
        ("bucket", bucket_opened()),
        ("zoomed", at_peers().with(|ui| ui.zoomed = true)),
        ("frozen", busy().with(|ui| ui.frozen = true)),
        ("candidates", busy().with(complete_p)),
        ("filter", filtered("n1")),
        ("no-match", filtered("zzz")),
        ("error", with_error()),
        ("help", page(Page::Help { topic: None })),
        ("help-at-prompt", page(Page::Words(kadscope::ui::Topic::Screen))),
        ("peer", page(Page::Peer(id(1)))),
        ("query", page(Page::Query(QueryId(2)))),
        ("notices", page(Page::Notices)),
        ("turned-away", rejected_by_kubo()),
        ("table", table_read_twice()),
        ("mdns", local().with(|ui| ui.pages = vec![Page::Mdns.into()])),
    ]
}

/// All screens are compared before the test fails, so that one run writes every new snapshot.
#[test]
fn screens_match_snapshots() {
    let mut changed = Vec::new();
    for (size, worlds) in sized_worlds() {
        for (name, world) in worlds {
            let second = LAYOUTS.iter().filter(|(other, _)| *other == name).map(|(_, size)| *size);
            for (width, height) in std::iter::once(size).chain(second) {
                let (name, screen) = (format!("{name}_{width}x{height}"), world.screen(width, height));
                if catch_unwind(|| insta::assert_snapshot!(&*name, screen)).is_err() {
                    changed.push(name);
                }
            }
        }
    }
    assert!(changed.is_empty(), "changed screens: {changed:?}");
}

#[test]
fn drawing_at_any_size_does_not_panic() {
    let widths = (0..=120).step_by(7).chain([1, 2, 19, 20, 79, 80]);
    let heights = (0..=50).step_by(5).chain([1, 2, 3, 4, 19, 24]);
    let wide = heights.flat_map(|height| [3, 26, 80, 140].map(|width| (width, height)));
    let sizes: Vec<_> = widths.flat_map(|width| [2, 9, 24, 48].map(|height| (width, height))).chain(wide).collect();
    for (_, world) in all_worlds() {
        for (width, height) in &sizes {
            let _ = world.draw(*width, *height, &Theme::color());
        }
    }
}

#[test]
fn plain_theme_has_no_colors() {
    for (name, world) in all_worlds() {
        for (width, height) in [(160, 48), (80, 24), (40, 12)] {
            let (buffer, _) = world.draw(width, height, &Theme::plain());
            let colored = buffer.content.iter().find(|cell| cell.fg != Color::Reset || cell.bg != Color::Reset);
            assert_eq!(colored, None, "{name} at {width}x{height}");
        }
    }
}

#[test]
fn color_theme_changes_no_text_or_background() {
    for (name, world) in all_worlds() {
        let (color, _) = world.draw(120, 40, &Theme::color());
        let (plain, _) = world.draw(120, 40, &Theme::plain());
        assert_eq!(text_of(&color), text_of(&plain), "{name}");
        assert!(color.content.iter().all(|cell| cell.bg == Color::Reset), "{name}");
    }
}

#[test]
fn control_characters_from_peers_are_escaped() {
    let mut world = local();
    let evil = "x\u{202e}\u{1b}]0;owned\u{7}\u{200b}\u{feff}\u{e0041}";
    start(&mut world, 85.0, 1, Kind::Get, evil);
    world.hear(85.0, NodeEvent::RecordFound { query: QueryId(1), peer: Some(id(3)), value: evil.into() });
    finish(&mut world, 85.0, 1, [1, 1, 0]);
    world.hear(86.0, Event::Notice { warning: Warning::Recorded(evil.to_owned()) });
    world.hear(86.0, NodeEvent::DialFailed { peer: id(4), failure: Failure::Other(evil.to_owned()) });
    let (agent, protocols) = (format!("a\n{evil}"), vec![PROTOCOL.to_owned(), format!("/{evil}/1"), evil.into()]);
    world.hear(86.0, NodeEvent::Identified { peer: id(3), agent, protocols, addresses: vec![] });
    let mut world = world.with(|ui| {
        ui.prompt.input = evil.into();
        (ui.pane, ui.filter) = (Pane::Queries, evil.to_owned());
    });
    assert!(world.screen(240, 48).contains("a\\nx\\u{202e}\\u{"), "{}", world.screen(240, 48));
    let pages = [Page::Peer(id(3)), Page::Peer(id(4)), Page::Query(QueryId(1)), Page::Notices].map(Some);
    for page in std::iter::once(None).chain(pages) {
        world.ui.pages = page.into_iter().map(Into::into).collect();
        for (width, height) in [(160, 48), (80, 24), (40, 12)] {
            let screen = world.screen(width, height);
            let hostile = |c: &char| *c != '\n' && (c.is_control() || "\u{202e}\u{200b}\u{feff}\u{e0041}".contains(*c));
            assert_eq!(screen.chars().find(hostile), None, "{:?}\n{screen}", world.ui.page());
        }
    }
}

#[test]
fn ids_bucket_fill_and_outcomes_are_never_truncated() {
    for (width, height) in [(160, 48), (120, 40), (100, 30), (80, 24), (80, 20)] {
        let screen =
            at_peers().with(|ui| _ = ui.selected.insert(Pane::Queries, Row::Query(QueryId(3)))).screen(width, height);
        for what in [tail(&id(15)).as_str(), "/20", "Found: “hello”. n1, n2, n3 and n"] {
            assert!(screen.contains(what), "{what} at {width}x{height}\n{screen}");
        }
    }
    let narrow = |world: World| world.screen(40, 12);
    assert!(narrow(at_peers()).contains(&tail(&id(15))));
    assert!(narrow(at_peers().with(|ui| ui.pane = Pane::Buckets)).contains("/20"));
    assert!(narrow(at_queries()).contains("has it"), "{}", narrow(at_queries()));
}

#[test]
fn selected_row_is_always_visible() {
    for number in 1..30 {
        let world = busy().with(|ui| select(ui, Pane::Peers, Row::Peer(id(number))));
        for (width, height) in [(80, 20), (40, 12), (20, 5)] {
            let screen = world.screen(width, height);
            let row =
                screen.lines().find(|line| line.contains('›')).unwrap_or_else(|| panic!("no selected row:\n{screen}"));
            assert!(row.contains(&tail(&id(number))), "{screen}");
        }
    }
}

#[test]
fn cursor_is_where_next_character_goes() {
    let cursor = |line: &str| {
        let world = lonely().with(|ui| ui.prompt.input = line.into());
        world.draw(80, 24, &Theme::color()).1
    };
    assert_eq!(cursor(""), Some((3, 22)));
    assert_eq!(cursor("get a"), Some((8, 22)));
    assert_eq!(cursor("get 漢字"), Some((11, 22)));
    let (x, _) = cursor(&"漢".repeat(100)).expect("the cursor is shown");
    assert!((70..80).contains(&x), "{x}");
    let in_pane = lonely().with(|ui| ui.focus = Focus::Pane);
    assert_eq!(in_pane.draw(80, 24, &Theme::color()).1, Some((3, 22)), "letters go to the prompt from there, too");
}

#[test]
fn only_focused_frame_is_marked() {
    let focused = |focus: Focus, page: Option<Page>| {
        let screen = busy()
            .with(|ui| (ui.focus, ui.pages) = (focus, page.into_iter().map(Into::into).collect()))
            .screen(160, 48);
        let titles = screen.lines().flat_map(|line| line.split('▶').skip(1));
        titles.map(|title| title.split_whitespace().next().unwrap_or_default().to_owned()).collect::<Vec<_>>()
    };
    for page in [None, Some(Page::Notices)] {
        assert_eq!(focused(Focus::Prompt, page.clone()), ["Command"]);
        assert_eq!(focused(Focus::Search, page), ["Command"], "the search is typed in the command line");
    }
    assert_eq!(focused(Focus::Pane, None), ["Peers"]);
    assert_eq!(focused(Focus::Filter, None), ["Peers"], "the filter applies to its rows");
    assert_eq!(focused(Focus::Pane, Some(Page::Notices)), ["Log"], "the title begins with Log");
}

#[test]
fn last_table_line_is_never_cut_mid_phrase() {
    let mut said = std::collections::BTreeSet::new();
    for width in 80..=200 {
        let screen = busy().screen(width, 40);
        let at = screen.find("5 equal bits and more").unwrap_or_else(|| panic!("{width}\n{screen}"));
        let phrase = screen[at..].split('│').next().expect("split gives at least one part").trim();
        said.insert(phrase.to_owned());
    }
    let whole = ["", ", no known peer is this close", ", none this close"];
    assert_eq!(said, whole.map(|more| format!("5 equal bits and more: empty{more}")).into());
}

#[test]
fn reachable_node_with_seeded_key_is_warned() {
    let warns = |seeded, listens: &str| {
        let mut world = demo_network(200);
        world.demo.seeded = seeded;
        world.hear(1.0, NodeEvent::Listening { address: listens.parse().expect("a multiaddr") });
        world.screen(80, 24).contains("seeded keys: anyone can derive them")
    };
    assert!(warns(true, "/ip4/192.168.1.7/tcp/4001"));
    assert!(warns(true, "/ip6/2001:db8::7/udp/4001/quic-v1"));
    assert!(warns(true, "/ip4/0.0.0.0/tcp/4001"));
    assert!(!warns(false, "/ip4/192.168.1.7/tcp/4001"), "random keys cannot be derived");
    for near in ["/memory/7", "/ip4/127.0.0.1/tcp/4001", "/ip4/127.9.9.9/tcp/1", "/ip6/::1/tcp/4001"] {
        assert!(!warns(true, near), "{near}");
    }
}

#[test]
fn page_scrolled_too_far_shows_its_end() {
    let scrolled = |scroll| page(Page::Query(QueryId(2))).with(|ui| ui.pages[0].scroll = scroll).screen(60, 15);
    assert_eq!(scrolled(u16::MAX), scrolled(1_000));
    assert!(scrolled(u16::MAX).contains("equal bit"), "{}", scrolled(u16::MAX));
}

/// An idle screen is drawn once per second, but then hardly any cell is written to the terminal.
#[test]
fn idle_screen_rarely_changes() {
    let hour = World { now: at(3_630.0), ..lonely() };
    assert!(hour.screen(80, 24).contains("up 1 h"));
    let rest = World { now: at(1_020.0), ..demo_network(30) };
    let later = |seconds| World { now: at(seconds), ..rest.clone() }.screen(120, 40);
    let (now, then) = (later(1_020.0), later(1_021.0));
    assert!(now == then, "{now}\n{then}");
}

#[test]
fn long_list_shows_rows_around_selection() {
    let mut world = World::new(0, true);
    for _ in 0..20_000 {
        world.hear(1.0, NodeEvent::PeerDiscovered { peer: PeerId::random(), via: Via::Kad, addresses: vec![] });
    }
    let around: Vec<PeerId> = world.state.peers.iter().skip(9_999).take(3).map(|peer| peer.id).collect();
    let world = world.with(|ui| select(ui, Pane::Peers, Row::Peer(around[1])));
    let screen = text_of(&world.draw(160, 48, &Theme::plain()).0);
    assert!(around.iter().all(|peer| screen.contains(&tail(peer))), "{screen}");
}
