//! Worlds with a lookup in a simulated network, whose peers always respond the same.

use std::collections::VecDeque;

use kadscope_engine::{dht::Truth, state::demo::Life};

use super::*;

/// Number of nodes in the simulated network.
const NODES: u16 = 200;

/// How the simulated peers behave.
#[derive(Clone, Copy)]
struct Network {
    /// Number of responses and failures before the screen is drawn.
    events: usize,
    /// Whether a peer fails to respond.
    dead: fn(u16) -> bool,
    /// Whether responses contain no closer peers.
    mute: bool,
}

const RESPONSIVE: Network = Network { events: usize::MAX, dead: |_| false, mute: false };

/// Returns the peers in a response: the 20 closest to the key among those that the peer knows.
fn returned_by(number: u16, key: &Key) -> Vec<PeerId> {
    let target = key.position();
    let mut known: Vec<PeerId> =
        (1..NODES).filter(|other| (other * 31 + number * 17).is_multiple_of(6)).map(id).collect();
    known.sort_by_key(|peer| Position::of_peer(peer).distance(&target));
    known.truncate(20);
    known
}

/// Starts a query with `known` initial peers.
fn begin(world: &mut World, seconds: f64, kind: Kind, key: &Key, known: u16) {
    let (query, key, cause) = (QueryId(1), key.clone(), Cause::Command(1));
    world.hear(seconds, Event::Command { n: 1, line: format!("{} {key}", kind.word()) });
    let known = (1..=known).map(id).collect();
    world.hear(seconds, NodeEvent::QueryStarted { query, kind, key, cause, known });
}

fn add_rpc(world: &mut World, seconds: f64, kind: RpcKind, key: &Key, peer: PeerId, phase: Phase) {
    let late = world.state.queries.get(QueryId(1)).is_some_and(|query| query.finished.is_some());
    let (direction, query, key) = (Direction::Out, Some(QueryId(1)), Some(key.clone()));
    world.hear(seconds, NodeEvent::Rpc(Rpc { direction, kind, phase, peer, key, query, late, reply: None }));
}

/// Runs a lookup for the given number of events. Returns the time of the last one.
fn play(world: &mut World, seconds: f64, key: &Key, network: Network) -> f64 {
    play_without(world, seconds, key, network, &[])
}

/// The same, but no peer returns the `hidden` ones.
fn play_without(world: &mut World, mut seconds: f64, key: &Key, network: Network, hidden: &[u16]) -> f64 {
    let hidden: Vec<PeerId> = hidden.iter().map(|number| id(*number)).collect();
    let numbers: Vec<PeerId> = (0..NODES).map(id).collect();
    let mut open: VecDeque<PeerId> = VecDeque::new();
    for _ in 0..network.events {
        let lookup =
            world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("the query has started");
        for peer in lookup.next(at(seconds)) {
            add_rpc(world, seconds, RpcKind::FindNode, key, peer, Phase::Asked { after_dial: false });
            open.push_back(peer);
        }
        let Some(peer) = open.pop_front() else { break };
        let number = numbers.iter().position(|known| *known == peer).unwrap_or_default();
        let number = u16::try_from(number).expect("200 fit");
        seconds += 0.002 + f64::from(number % 7) * 0.000_7;
        let mut closer = if network.mute { Vec::new() } else { returned_by(number, key) };
        closer.retain(|named| !hidden.contains(named));
        let phase = if (network.dead)(number) {
            Phase::Failed { failure: Failure::Closed }
        } else {
            Phase::Answered { closer, unroutable: 0 }
        };
        add_rpc(world, seconds, RpcKind::FindNode, key, peer, phase);
    }
    world.now = at(seconds + 0.001);
    seconds
}

fn end(world: &mut World, seconds: f64) {
    let query = world.state.queries.get(QueryId(1)).expect("the query has started");
    let counts = [query.asked, query.answered, query.failed];
    finish(world, seconds, 1, counts);
    world.now = at(seconds + 20.0);
}

fn with_query_page(world: World) -> World {
    world.with(|ui| (ui.focus, ui.pages) = (Focus::Pane, vec![Page::Query(QueryId(1)).into()]))
}

fn with_lookup(kind: Kind, key: &str, network: Network) -> (World, Key, f64) {
    let (mut world, key) = (demo_network(NODES), Key::new(key));
    begin(&mut world, 70.0, kind, &key, 20);
    let seconds = play(&mut world, 70.0, &key, network);
    (world, key, seconds)
}

pub(super) fn running() -> World {
    with_query_page(with_lookup(Kind::Closest, "greeting", Network { events: 6, ..RESPONSIVE }).0)
}

/// Peers that closed the stream, or that are known to acknowledge values without storing them, were checked.
pub(super) fn checked() -> World {
    let mut world = done();
    let lookup = world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("it has ended");
    let closest: Vec<PeerId> = lookup.closest().map(|hop| hop.peer).collect();
    let held = vec![(closest[3], StoreCheck::Same), (closest[5], StoreCheck::Other), (closest[7], StoreCheck::Nothing)];
    world.hear(72.0, Event::StoreChecked { query: QueryId(1), held });
    world
}

pub(super) fn done() -> World {
    let (mut world, key, seconds) =
        with_lookup(Kind::Put, "greeting", Network { dead: |number| number % 9 == 0, ..RESPONSIVE });
    let lookup = world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("the query has started");
    let closest: Vec<PeerId> = lookup.closest().map(|hop| hop.peer).collect();
    for peer in &closest {
        add_rpc(&mut world, seconds, RpcKind::PutValue, &key, *peer, Phase::Asked { after_dial: false });
    }
    for (nth, peer) in closest.iter().enumerate() {
        let phase = match nth {
            3 => Phase::Failed { failure: Failure::Reset },
            _ => Phase::Answered { closer: vec![], unroutable: 0 },
        };
        add_rpc(&mut world, seconds + 0.004, RpcKind::PutValue, &key, *peer, phase);
    }
    end(&mut world, seconds + 0.005);
    with_query_page(world)
}

/// A scored put that missed some peers: one behind a partition, one that no peer returned.
pub(super) fn scored() -> World {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    let closest = |world: &mut World, most| -> Vec<PeerId> {
        (0..usize::from(NODES)).for_each(|number| world.demo.set_life(number, Life::Alive));
        let near = world.demo.closest(&key.position(), most, Some(&id(0)));
        near.into_iter().map(|number| world.demo.nodes[number].peer).collect()
    };
    let all = closest(&mut world, 22);
    (world.demo.conditions.sides, world.demo.nodes[usize::from(number_of(&all[4]))].side) = (2, 1);
    begin(&mut world, 70.0, Kind::Put, &key, 12);
    let hidden = [number_of(&all[4]), number_of(&all[9])];
    let seconds = {
        let lost = Network { dead: |number| number % 23 == 0, ..RESPONSIVE };
        play_without(&mut world, 70.0, &key, lost, &hidden)
    };
    let lookup = world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("the query has started");
    let found: Vec<PeerId> = lookup.closest().map(|hop| hop.peer).collect();
    for peer in &found {
        add_rpc(&mut world, seconds, RpcKind::PutValue, &key, *peer, Phase::Asked { after_dial: false });
        let phase = Phase::Answered { closer: vec![], unroutable: 0 };
        add_rpc(&mut world, seconds + 0.003, RpcKind::PutValue, &key, *peer, phase);
    }
    let truth =
        Truth { closest: all[..20].to_vec(), holders: found.into_iter().chain([id(0)]).collect(), ..Truth::default() };
    world.hear(seconds + 0.004, Event::Truth { query: QueryId(1), truth });
    end(&mut world, seconds + 0.005);
    with_query_page(world)
}

fn number_of(peer: &PeerId) -> u16 {
    (0..NODES).find(|number| id(*number) == *peer).unwrap_or_default()
}

pub(super) fn not_found() -> World {
    let (mut world, _, seconds) = with_lookup(Kind::Get, "nothing", RESPONSIVE);
    end(&mut world, seconds + 0.001);
    with_query_page(world)
}

fn without_peers() -> World {
    let (mut world, key) = (lonely(), Key::new("greeting"));
    begin(&mut world, 70.0, Kind::Get, &key, 0);
    end(&mut world, 70.0);
    with_query_page(world)
}

fn stalled() -> World {
    with_query_page(with_lookup(Kind::Get, "greeting", Network { events: 5, mute: true, ..RESPONSIVE }).0)
}

fn disjoint() -> World {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    world.state.session.disjoint_paths = true;
    begin(&mut world, 70.0, Kind::Get, &key, 6);
    play(&mut world, 70.0, &key, Network { events: 9, ..RESPONSIVE });
    with_query_page(world)
}

fn paused() -> World {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    world.hear(69.0, Event::Paused);
    begin(&mut world, 70.0, Kind::Get, &key, 20);
    for step in 1..=2 {
        let seconds = 60.0 + 12.0 * f64::from(step);
        play(&mut world, seconds, &key, Network { events: 3, ..RESPONSIVE });
        world.hear(
            seconds,
            Event::Stepped { step: u64::try_from(step).expect("2 fits"), asks: vec![id(1), id(2), id(3)] },
        );
    }
    world.now = at(99.0);
    with_query_page(world)
}

pub(super) fn paused_panes() -> World {
    paused().with(|ui| ui.pages.clear())
}

fn bootstrap() -> World {
    let (mut world, mine) = (demo_network(NODES), Key::new(id(0).to_bytes()));
    begin(&mut world, 70.0, Kind::Bootstrap, &mine, 20);
    let mut seconds = play(&mut world, 70.0, &mine, RESPONSIVE);
    for nth in 1..=3_u16 {
        let key = Key::new(id(500 + nth).to_bytes());
        for number in [nth, nth + 10, nth + 20] {
            let ask = Phase::Asked { after_dial: false };
            add_rpc(&mut world, seconds, RpcKind::FindNode, &key, id(number), ask);
            let answer = Phase::Answered { closer: returned_by(number, &key), unroutable: 0 };
            add_rpc(&mut world, seconds + 0.002, RpcKind::FindNode, &key, id(number), answer);
        }
        seconds =
            play(&mut world, seconds + 0.003, &key, Network { events: if nth == 3 { 4 } else { 60 }, ..RESPONSIVE });
    }
    with_query_page(world)
}

/// Invalid responses, a peer that times out, and a response after the end of the lookup.
fn odd() -> World {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    begin(&mut world, 70.0, Kind::Closest, &key, 8);
    let ask = |world: &mut World, seconds, peer| {
        add_rpc(world, seconds, RpcKind::FindNode, &key, peer, Phase::Asked { after_dial: false });
    };
    (1..=5).for_each(|number| ask(&mut world, 70.0 + f64::from(number) * 0.001, id(number)));
    let answers = [(1, vec![id(1), id(40), id(41)], 0), (2, (1..60).map(id).collect(), 3), (3, vec![id(0), id(42)], 0)];
    for (number, closer, unroutable) in answers {
        let seconds = 70.01 + f64::from(number) * 0.003;
        add_rpc(&mut world, seconds, RpcKind::FindNode, &key, id(number), Phase::Answered { closer, unroutable });
    }
    let words = "evil\u{202e}\u{1b}[2J words".to_owned();
    add_rpc(&mut world, 70.5, RpcKind::FindNode, &key, id(4), Phase::Failed { failure: Failure::Other(words) });
    end(&mut world, 82.0);
    let late = Phase::Answered { closer: vec![id(50)], unroutable: 0 };
    add_rpc(&mut world, 83.0, RpcKind::FindNode, &key, id(5), late);
    with_query_page(world)
}

/// Returns the worlds with a lookup by name.
pub(super) fn worlds() -> Vec<(&'static str, World)> {
    vec![
        ("lookup-running", running()),
        ("lookup-done", done()),
        ("lookup-checked", checked()),
        ("lookup-not-found", not_found()),
        ("lookup-scored", scored()),
        ("lookup-nobody", without_peers()),
        ("lookup-stalled", stalled()),
        ("lookup-disjoint", disjoint()),
        ("lookup-paused", paused()),
        ("lookup-paused-panes", paused_panes()),
        ("lookup-bootstrap", bootstrap()),
        ("lookup-odd", odd()),
    ]
}

#[test]
fn scrolling_reaches_every_part_of_lookup_page() {
    let world = done();
    let shown = |scroll| world.clone().with(|ui| ui.pages[0].scroll = scroll).screen(80, 24);
    let all: Vec<String> = (0..400).step_by(5).map(shown).collect();
    for part in ["nodes  you", "acknowledged", "source", "stored at", "Equal bits"] {
        assert!(all.iter().any(|screen| screen.contains(part)), "{part}");
    }
    assert_eq!(all.last(), Some(&shown(u16::MAX)));
}

/// Beside the queries, every size shows which peers the next step queries, and why.
#[test]
fn paused_lookup_shows_next_peers_at_every_size() {
    for (width, height) in [(80, 20), (80, 24), (100, 30), (120, 40), (160, 48)] {
        let screen = paused_panes().with(|ui| ui.focus = Focus::Prompt).screen(width, height);
        for words in ["next", "▸", "Nothing closer."] {
            assert!(screen.contains(words), "{words} at {width}x{height}\n{screen}");
        }
    }
}

/// The holder of a value is marked as soon as its response has arrived, not at the next step.
#[test]
fn found_value_is_shown_before_next_step() {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    world.hear(69.0, Event::Paused);
    begin(&mut world, 70.0, Kind::Get, &key, 20);
    let first = world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("it runs").next(at(70.0));
    for peer in &first {
        add_rpc(&mut world, 70.0, RpcKind::GetValue, &key, *peer, Phase::Asked { after_dial: false });
        let answer = Phase::Answered { closer: Vec::new(), unroutable: 0 };
        add_rpc(&mut world, 70.1, RpcKind::GetValue, &key, *peer, answer);
    }
    let holder = first[0];
    world.hear(70.1, NodeEvent::RecordFound { query: QueryId(1), peer: Some(holder), value: b"hello".to_vec() });
    let screen = world.screen(80, 24);
    assert!(screen.contains(&format!("Found: “hello”. n{} has it.", number_of(&holder))), "{screen}");
    assert!(screen.contains("has it") && screen.contains('■'), "{screen}");
}

/// While values are being stored, no sentence says less than has been acknowledged.
#[test]
fn acknowledgments_are_counted_once() {
    let (mut world, key, seconds) = with_lookup(Kind::Put, "greeting", RESPONSIVE);
    let lookup = world.state.queries.get(QueryId(1)).and_then(|query| query.lookup()).expect("the query has started");
    let closest: Vec<PeerId> = lookup.closest().take(4).map(|hop| hop.peer).collect();
    for peer in &closest {
        add_rpc(&mut world, seconds, RpcKind::PutValue, &key, *peer, Phase::Asked { after_dial: false });
    }
    for peer in &closest {
        add_rpc(&mut world, seconds, RpcKind::PutValue, &key, *peer, Phase::Answered { closer: vec![], unroutable: 0 });
    }
    let screen = world.screen(120, 40);
    assert!(screen.contains("4 of 4 acknowledged") && screen.contains("acknowledged by 4"), "{screen}");
    assert!(!screen.contains("acknowledged by 1"), "{screen}");
}

#[test]
fn missed_peers_are_listed_once() {
    for width in [80, 100, 160] {
        let screen = scored().screen(width, 140);
        assert_eq!(screen.matches("missed: ").count(), 1, "{width} columns\n{screen}");
    }
}

#[test]
fn lookup_of_2000_peers_is_drawn() {
    let (mut world, key) = (demo_network(NODES), Key::new("greeting"));
    begin(&mut world, 70.0, Kind::Get, &key, 20);
    for number in 1..=100 {
        let closer = (0..20).map(|_| PeerId::random()).collect();
        add_rpc(&mut world, 70.0, RpcKind::FindNode, &key, id(number), Phase::Asked { after_dial: false });
        add_rpc(&mut world, 70.1, RpcKind::FindNode, &key, id(number), Phase::Answered { closer, unroutable: 0 });
    }
    let heard =
        world.state.queries.iter().next().and_then(|query| query.lookup()).map_or(0, |lookup| lookup.hops.len());
    let screen = text_of(&with_query_page(world).draw(160, 48, &Theme::plain()).0);
    assert!(heard > 1_000 && screen.contains("more"), "{heard}: {screen}");
}

#[test]
fn thousands_of_nodes_need_few_more_rows() {
    let (mut world, key, _) = with_lookup(Kind::Closest, "greeting", Network { events: 6, ..RESPONSIVE });
    for number in usize::from(NODES)..5_000 {
        world.demo.push(PeerId::random());
        world.demo.set_life(number, Life::Alive);
    }
    for (width, height) in [(80, 24), (160, 48)] {
        let screen = world.screen(width, height);
        assert!(screen.contains("0001 1000") && screen.contains('●'), "{key} {width}\n{screen}");
    }
}

/// A row is found again where it was, from the first request to the result.
#[test]
fn rows_of_picture_keep_their_places() {
    for (width, height) in [(80, 24), (100, 30), (120, 40)] {
        let mut before: Vec<(usize, String)> = Vec::new();
        for events in (0..60).step_by(3).chain([usize::MAX]) {
            let (mut world, _, seconds) = with_lookup(Kind::Closest, "greeting", Network { events, ..RESPONSIVE });
            if events == usize::MAX {
                end(&mut world, seconds + 0.1);
            }
            let screen = world.with(|ui| ui.lookup_view = kadscope::ui::LookupView::Diagram).screen(width, height);
            let begins = |line: &str| line.trim_start_matches(['│', ' ']).chars().take(10).collect::<String>();
            let is_row = |(_, line): &(usize, String)| line.starts_with("others") || line.starts_with(['0', '1']);
            let rows: Vec<_> = screen.lines().map(begins).enumerate().filter(is_row).collect();
            assert!(rows.len() > 4, "{screen}");
            assert!(before.is_empty() || before == rows, "after {events} events, at {width}x{height}\n{screen}");
            before = rows;
        }
    }
}

#[test]
fn click_on_mark_opens_lookup_with_that_peer() {
    use kadscope::ui::{ClickTarget, action::Action};
    let mut world = paused_panes();
    let mut terminal = Terminal::new(TestBackend::new(120, 40)).expect("a test backend does not fail");
    let mut spots = Vec::new();
    let World { state, demo, ui, now, .. } = &world;
    let scene = Scene { state, demo, ui, theme: &Theme::plain(), now: *now };
    terminal.draw(|frame| spots = view::draw(frame, &scene).click_targets).expect("a test backend does not fail");
    let mut marks = spots.into_iter().filter_map(|(_, spot)| match spot {
        ClickTarget::Lookup(_, Some(peer)) => Some((spot, peer)),
        _ => None,
    });
    let (spot, peer) = marks.next_back().expect("each mark can be clicked");
    world.ui.update(Action::Click(spot), &world.state, &world.demo, Timestamp(0));
    assert_eq!(
        (world.ui.page(), world.ui.page_row()),
        (Some(&Page::Query(QueryId(1))), Some(kadscope::ui::Row::Peer(peer)))
    );
    world.ui.update(Action::Open, &world.state, &world.demo, Timestamp(0));
    assert_eq!(world.ui.page(), Some(&Page::Peer(peer)));
}
