//! The diagram, the timeline and the page of a lookup.

use crossterm::event::KeyCode;
use kadscope::view::Colors;
use kadscope_engine::{
    event::{GroundTruth, NodeIndex, StoreCheck},
    state::queries::lookup::PeerStage,
};

use super::{
    simulation::{NODE_COUNT, QUERY, Simulation, lookup, number_of},
    *,
};

pub(crate) fn worlds() -> Vec<NamedWorld> {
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
        ("lookup-paused-panes", paused().with_pane(Pane::Peers)),
        ("lookup-bootstrap", bootstrap()),
        ("lookup-odd", invalid_responses()),
    ]
}

pub(crate) fn running() -> World {
    let mut simulation = Simulation::new(Kind::Closest, "greeting");
    simulation.run(6);
    simulation.into_page()
}

/// Returns a finished put, during which some peers failed and one did not acknowledge the value.
pub(crate) fn done() -> World {
    let mut simulation = Simulation::new(Kind::Put, "greeting");
    simulation.is_dead = |number| number % 9 == 0;
    simulation.run_to_end();
    let closest = simulation.closest_peers();
    simulation.store(&closest, Some(closest[3]));
    simulation.finish();
    simulation.into_page()
}

/// Returns the same put after three peers were asked what they actually hold.
fn checked() -> World {
    let mut world = done();
    let closest: Vec<PeerId> = lookup(&world).closest_responders().map(|peer| peer.id).collect();
    let held =
        vec![(closest[3], StoreCheck::Same), (closest[5], StoreCheck::Different), (closest[7], StoreCheck::Missing)];
    world.demo.set_holder(
        NodeIndex(number_of(&closest[3]).into()),
        RecordKind::Value,
        &lookup(&world).key.clone(),
        true,
    );
    world.apply(72.0, Event::StoreChecked { query: QUERY, checks: held });
    world
}

/// Returns a put that missed some of the true closest nodes. One of them is behind a partition.
pub(crate) fn scored() -> World {
    let key = Key::new("greeting");
    let mut world = demo_network(NODE_COUNT);
    let indices = world.demo.closest(&key.position(), 20, Some(&id(0)));
    let true_closest: Vec<PeerId> = indices.iter().map(|index| world.demo.nodes[*index].peer).collect();
    world.demo.conditions.partition_count = 2;
    world.demo.nodes[indices[4]].partition = 1;

    let hidden = [number_of(&true_closest[4]), number_of(&true_closest[9])];
    let mut simulation = Simulation::start(world, Kind::Put, key, 12);
    simulation.is_dead = |number| number % 23 == 0;
    simulation.is_hidden = Box::new(move |number| hidden.contains(&number));
    simulation.run_to_end();

    let mut holders = simulation.closest_peers();
    simulation.store(&holders, None);
    holders.push(id(0));
    for holder in &holders {
        simulation.world.demo.set_holder(NodeIndex(number_of(holder).into()), RecordKind::Value, &simulation.key, true);
    }
    let cut_off = vec![true_closest[4]];
    let truth = GroundTruth {
        closest: true_closest,
        cut_off,
        holders: holders.into_iter().collect(),
        ..GroundTruth::default()
    };
    simulation.world.apply(simulation.seconds, Event::Truth { query: QUERY, truth });
    simulation.finish();
    simulation.into_page()
}

pub(crate) fn not_found() -> World {
    let mut simulation = Simulation::new(Kind::Get, "nothing");
    simulation.run_to_end();
    simulation.finish();
    simulation.into_page()
}

fn without_peers() -> World {
    let mut simulation = Simulation::start(lonely(), Kind::Get, Key::new("greeting"), 0);
    simulation.finish();
    simulation.into_page()
}

fn stalled() -> World {
    let mut simulation = Simulation::new(Kind::Get, "greeting");
    simulation.is_hidden = Box::new(|_| true);
    simulation.run(5);
    simulation.into_page()
}

fn disjoint() -> World {
    let mut world = demo_network(NODE_COUNT);
    world.state.session.disjoint_paths = true;
    let mut simulation = Simulation::start(world, Kind::Get, Key::new("greeting"), 6);
    simulation.run(9);
    simulation.into_page()
}

/// Returns a paused lookup whose second step found no closer peer.
pub(crate) fn paused() -> World {
    let mut simulation = Simulation::paused(Kind::Get, "greeting");
    for _ in 0..2 {
        simulation.wait(12.0);
        simulation.step();
    }
    simulation.into_page()
}

/// Returns a bootstrap in its fourth lookup.
fn bootstrap() -> World {
    let mut simulation = Simulation::start(demo_network(NODE_COUNT), Kind::Bootstrap, Key::new(id(0).to_bytes()), 20);
    simulation.run_to_end();
    for round in 1..=3 {
        simulation.key = Key::new(id(310 + round).to_bytes());
        for peer in [round, round + 10, round + 20].map(id) {
            simulation.report(RpcKind::FindNode, peer, ASKED);
            simulation.respond(peer);
        }
        simulation.run(if round == 3 { 4 } else { 60 });
    }
    simulation.into_page()
}

/// Returns a lookup with invalid responses, a hostile error message, and a response that arrives after its end.
fn invalid_responses() -> World {
    let mut simulation = Simulation::start(demo_network(NODE_COUNT), Kind::Closest, Key::new("greeting"), 8);
    for number in 1..=5 {
        simulation.wait(0.001);
        simulation.report(RpcKind::FindNode, id(number), ASKED);
    }
    let responses = [
        answered(vec![id(1), id(40), id(41)]),
        Phase::Answered { closer: (1..60).map(id).collect(), unroutable: 3 },
        answered(vec![id(0), id(42)]),
        Phase::Failed { failure: Failure::Other("evil\u{202e}\u{1b}[2J words".to_owned()) },
    ];
    for (number, response) in (1..).zip(responses) {
        simulation.wait(0.003);
        simulation.report(RpcKind::FindNode, id(number), response);
    }

    simulation.wait(12.0);
    simulation.finish();
    simulation.wait(1.0);
    simulation.report(RpcKind::FindNode, id(5), answered(vec![id(50)]));
    simulation.into_page()
}

/// Returns the peers on a query's page, from top to bottom.
fn listed_peers(world: &World) -> Vec<PeerId> {
    let targets = world.drawn(120, 200).click_targets.into_iter();
    let rows = targets.filter_map(|(_, target)| match target {
        ClickTarget::PageRow(Row::Peer(peer), Some(_)) => Some(peer),
        _ => None,
    });
    rows.collect()
}

#[test]
fn scrolling_reaches_every_part_of_lookup_page() {
    let mut world = done();
    let end = world.clone().after(Action::SelectLast).screen(80, 24);

    // Moving down passes through the rows of the page, and then scrolls.
    let mut screens = vec![world.screen(80, 24)];
    while screens.last() != Some(&end) {
        assert!(screens.len() < 100, "the end was not reached\n{}", world.screen(80, 24));
        world.perform(Action::Move(4));
        screens.push(world.screen(80, 24));
    }
    for part in ["hop 1", "referred by", "acknowledged", "stored on  ", "key hash"] {
        assert!(screens.iter().any(|screen| screen.contains(part)), "{part}");
    }
}

#[test]
fn paused_lookup_shows_next_peers_and_reason_at_every_size() {
    let world = paused().at_prompt();
    for (width, height) in [(80, 20), (80, 24), (100, 30), (120, 40), (160, 48)] {
        let screen = world.screen(width, height);
        for text in ["query next", "▸", "responses added no peer to the"] {
            assert_shows(&screen, text);
        }
    }
}

#[test]
fn found_value_is_shown_before_next_step() {
    let mut simulation = Simulation::paused(Kind::Get, "greeting");
    let asked = simulation.next_peers();
    for peer in &asked {
        simulation.report(RpcKind::GetValue, *peer, ASKED);
        simulation.report(RpcKind::GetValue, *peer, answered(Vec::new()));
    }
    let mut world = simulation.world;
    world.apply(70.0, NodeEvent::RecordFound { query: QUERY, peer: Some(asked[0]), value: b"hello".to_vec() });

    let screen = world.screen(80, 24);
    let holder = world.name(&asked[0]);
    assert_shows(&screen, &format!("Found “hello” on {holder}."));
    assert_shows(line_with(&screen, &format!("■ {holder} ")), "has “hello”");
}

#[test]
fn all_counts_of_acknowledgments_agree() {
    let mut simulation = Simulation::new(Kind::Put, "greeting");
    simulation.run_to_end();
    let closest = simulation.closest_peers();
    simulation.store(&closest[..4], None);

    let screen = simulation.world.screen(120, 40);
    assert_shows(&screen, "stored on 4 of 4");
    assert_shows(&screen, "4 acknowledged so far");
    assert_hides(&screen, "acknowledged by 1");
}

#[test]
fn missed_peers_are_listed_once() {
    let world = scored().after(Action::SelectLast);
    for width in [80, 100, 160] {
        let screen = world.screen(width, 80);
        assert_eq!(screen.matches("behind a").count(), 1, "{screen}");
        assert_shows(line_with(&screen, "behind a"), "missed");
    }
}

#[test]
fn lookup_of_2000_peers_is_drawn() {
    let mut simulation = Simulation::new(Kind::Get, "greeting");
    for number in 1..=100 {
        simulation.report(RpcKind::FindNode, id(number), ASKED);
        simulation.report(RpcKind::FindNode, id(number), answered((0..20).map(|_| PeerId::random()).collect()));
    }
    let world = simulation.into_page();

    let known = lookup(&world).peers.len();
    assert!(known > 1_000, "{known}");
    assert_shows(&world.screen(160, 48), "↓ more");
}

#[test]
fn diagram_of_large_network_shows_key_and_responses() {
    let mut world = running().at_prompt();
    world.grow_demo_network(5_000);
    for (width, height) in [(80, 24), (160, 48)] {
        let queries = world.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        assert_shows(line_with(&queries, "◆ key"), "0001");
        assert_shows(&queries, "●");
    }
}

#[test]
fn rows_keep_their_order_from_start_to_result() {
    let after_responses = |count| {
        let mut simulation = Simulation::new(Kind::Closest, "greeting");
        simulation.run(count);
        listed_peers(&simulation.into_page())
    };
    let snapshots = [0, 1, 3, 6, 12, 24, usize::MAX].map(after_responses);

    for pair in snapshots.windows(2) {
        let kept: Vec<PeerId> = pair[1].iter().copied().filter(|peer| pair[0].contains(peer)).collect();
        assert_eq!(kept, pair[0]);
    }
}

#[test]
fn click_on_peer_in_diagram_opens_query_with_that_peer() {
    let mut world = paused().at_prompt().with_lookup_view(LookupView::Diagram);
    let targets = world.drawn(120, 40).click_targets;
    let peer = targets.iter().find_map(|(_, target)| match target {
        ClickTarget::Lookup(_, peer) => *peer,
        _ => None,
    });
    let peer = peer.expect("peers in the diagram should be clickable");

    world.perform(Action::Click(ClickTarget::Lookup(QUERY, Some(peer))));
    assert_eq!(world.ui.top_page(), Some(&Page::Query(QUERY)));
    assert_eq!(world.ui.selected_page_row(), Some(Row::Peer(peer)));
    world.perform(Action::Open);
    assert_eq!(world.ui.top_page(), Some(&Page::Peer(peer)));
}

#[test]
fn highlighted_path_leads_through_referrer_to_selected_peer() {
    let mut world = paused().with_lookup_view(LookupView::Diagram);
    let responders = lookup(&world).peers.values().filter(|peer| peer.stage == PeerStage::Responded);
    let referrals: Vec<(PeerId, PeerId)> = responders.filter_map(|peer| Some((peer.referrer?, peer.id))).collect();
    let referrers: BTreeSet<PeerId> = referrals.iter().map(|(referrer, _)| *referrer).collect();
    assert!(referrers.len() > 1, "the test needs different paths: {referrals:?}");

    for (index, (referrer, peer)) in referrals.iter().enumerate() {
        // Without a selection, the path leads to the closest peer that responded.
        if index > 0 {
            world = world.with_page_selection(Row::Peer(*peer));
        }
        let frame = world.draw(160, 200, &Theme::color());
        let is_path = |cell: &Cell| cell.fg == Colors::TERMINAL.accent() && "─╮╯┤┬┴┼├╰╭".contains(cell.symbol());
        let locate = |peer: &PeerId| frame.find_all(&format!("● {} ", world.name(peer)))[0];

        let end = locate(peer);
        let rows_with_path: Vec<u16> = (2..frame.buffer.area.height)
            .filter(|y| (locate(referrer).x..end.x).any(|x| is_path(&frame.buffer[(x, *y)])))
            .collect();
        let start = locate(referrer);
        assert!(rows_with_path.contains(&start.y), "{}", frame.text());
        assert!(rows_with_path.contains(&end.y), "{}", frame.text());

        let after_referrer = start.x + u16::try_from(world.name(referrer).len()).expect("names are short") + 3;
        assert!(is_path(&frame.buffer[(after_referrer, start.y)]), "{}", frame.text());
    }
}

#[test]
fn angle_brackets_sort_rows() {
    let mut world = not_found();
    let peers = lookup(&world).clone();
    let find = |peer: &PeerId| peers.peer(peer).expect("the peer should be part of the lookup");
    let queried = |world: &World| -> Vec<PeerId> {
        listed_peers(world).into_iter().filter(|peer| find(peer).requested_at.is_some()).collect()
    };
    let duration = |peer: &PeerId| Some(find(peer).completed_at?.since(find(peer).requested_at?));
    let closest_first: Vec<PeerId> = peers.peers.values().map(|peer| peer.id).collect();

    assert!(listed_peers(&world).iter().eq(closest_first.iter().rev()));
    world.press(KeyCode::Char('<'));
    assert_eq!(listed_peers(&world), closest_first);

    world.press(KeyCode::Char('>'));
    assert!(queried(&world).len() >= 20);
    assert!(queried(&world).is_sorted_by_key(|peer| find(peer).requested_at));

    world.press(KeyCode::Char('>'));
    assert!(queried(&world).iter().rev().is_sorted_by_key(duration));
}

#[test]
fn only_peers_that_responded_are_numbered_below_the_divider() {
    const DIVIDER: &str = "20 closest that responded";

    let mut world = done();
    let screen = world.screen(120, 200);
    let rows = screen.lines().skip_while(|line| !line.contains(DIVIDER)).skip(1);
    let rows: Vec<&str> = rows.take_while(|line| !line.contains("◆ key")).collect();
    let rank = |line: &&str| line.chars().skip(1).take(6).collect::<String>().trim().parse::<usize>().ok();
    assert!(rows.iter().filter_map(rank).eq((1..=20).rev()), "{screen}");

    let unnumbered: Vec<&&str> = rows.iter().filter(|line| rank(line).is_none()).collect();
    assert!(!unnumbered.is_empty() && unnumbered.iter().all(|line| line.contains("failed")), "{screen}");

    world.press(KeyCode::Char('<'));
    assert_hides(&world.screen(120, 200), DIVIDER);
}

#[test]
fn folded_rows_add_up_to_all_peers() {
    let world = running().at_prompt();
    for (width, height) in [(80, 24), (120, 36), (160, 48)] {
        let pane = world.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        let rows = pane.lines().skip_while(|line| !line.contains("you")).skip(1);
        let rows = rows.take_while(|line| !line.contains("◆ key")).filter(|line| !line.contains('╌'));
        let count = |line: &str| match line.split_once(" more") {
            Some((count, _)) => count.trim_start_matches(['│', ' ']).parse().expect("a fold starts with its count"),
            None => 1,
        };
        assert_eq!(rows.map(count).sum::<usize>(), lookup(&world).peers.len(), "{pane}");
    }
}

#[test]
fn eight_hops_with_long_names_fit_into_a_small_window() {
    let mut simulation = Simulation::start(lonely(), Kind::Closest, Key::new("greeting"), 0);
    let target = simulation.key.position();
    let mut chain: Vec<PeerId> = (1..=8).map(id).collect();
    chain.sort_by_key(|peer| std::cmp::Reverse(Position::from_peer(peer).distance(&target)));
    for (index, peer) in chain.iter().enumerate() {
        simulation.report(RpcKind::FindNode, *peer, ASKED);
        simulation.wait(0.01);
        simulation.report(RpcKind::FindNode, *peer, answered(chain.get(index + 1).copied().into_iter().collect()));
    }
    simulation.finish();

    let pane = simulation.world.draw(80, 24, &Theme::color()).pane_text(Pane::Queries);
    let [referrer, last] = [6, 7].map(|index| simulation.world.name(&chain[index]));
    assert_shows(&pane, "hash ↓");
    assert_shows(line_with(&pane, &format!("● {last}    8  {referrer}")), "responded");
}

/// Returns a lookup of a value among peers that know nobody else, none of which has responded yet.
fn get_from_three_peers() -> Simulation {
    let mut simulation = Simulation::start(demo_network(NODE_COUNT), Kind::Get, Key::new("greeting"), 3);
    for number in 1..=3 {
        simulation.report(RpcKind::GetValue, id(number), ASKED);
    }
    simulation
}

#[test]
fn headline_tells_missing_key_from_missing_responses() {
    let headline = |response: Phase| {
        let mut simulation = get_from_three_peers();
        for number in 1..=3 {
            simulation.report(RpcKind::GetValue, id(number), response.clone());
        }
        simulation.finish();
        simulation.world.draw(160, 48, &Theme::color()).pane_text(Pane::Queries)
    };

    assert_shows(&headline(answered(Vec::new())), "Not found: none of the 3 closest peers has a copy.");
    assert_shows(&headline(Phase::Failed { failure: Failure::Unreachable }), "Not found: no peer responded.");
}

#[test]
fn stuck_lookup_names_the_peer_that_it_is_waiting_for() {
    let mut simulation = get_from_three_peers();
    for number in 1..=2 {
        simulation.report(RpcKind::GetValue, id(number), answered(Vec::new()));
    }
    simulation.wait(6.5);

    let screen = simulation.world.screen(120, 36);
    assert_shows(&screen, "Waiting for n3: no response after 6 s.");
    assert_shows(line_with(&screen, "◐ n3"), "waiting 6 s");
}

#[test]
fn value_that_only_this_node_has_is_a_warning() {
    let mut simulation = get_from_three_peers();
    simulation.world.apply(70.0, NodeEvent::RecordFound { query: QUERY, peer: None, value: b"hello".to_vec() });
    for number in 1..=3 {
        simulation.report(RpcKind::GetValue, id(number), Phase::Failed { failure: Failure::NoListener });
    }
    simulation.finish();

    assert!(simulation.query().is_successful());
    let pane = simulation.world.draw(120, 36, &Theme::color()).pane_text(Pane::Queries);
    assert_shows(&pane, "! get greeting");
    assert_shows(&pane, "Found “hello” only on this node: no peer responded.");
}

#[test]
fn only_a_partition_during_the_query_explains_why_no_peer_responded() {
    for was_partitioned in [true, false] {
        let mut simulation = get_from_three_peers();
        simulation.world.demo.conditions.partition_count = if was_partitioned { 0 } else { 2 };
        for number in 1..=3 {
            simulation.world.demo.nodes[NodeIndex(number.into())].partition = (!was_partitioned).into();
            simulation.report(RpcKind::GetValue, id(number), Phase::Failed { failure: Failure::TimedOut });
        }
        let cut_off = if was_partitioned { (1..=3).map(id).collect() } else { Vec::new() };
        let truth = GroundTruth { cut_off, ..GroundTruth::default() };
        simulation.world.apply(simulation.seconds, Event::Truth { query: QUERY, truth });
        simulation.finish();

        let cause =
            if was_partitioned { "All of them were behind a partition." } else { "3 requests got no response." };
        assert_shows(&simulation.into_page().screen(160, 48), &format!("no peer responded. {cause}"));
    }
}

#[test]
fn holders_behind_a_partition_explain_a_failed_get() {
    let mut simulation = get_from_three_peers();
    for number in 1..=2 {
        simulation.report(RpcKind::GetValue, id(number), answered(Vec::new()));
    }
    simulation.report(RpcKind::GetValue, id(3), Phase::Failed { failure: Failure::TimedOut });
    let truth =
        GroundTruth { closest: vec![id(3)], holders: vec![id(3)], cut_off: vec![id(3)], ..GroundTruth::default() };
    simulation.world.apply(simulation.seconds, Event::Truth { query: QUERY, truth });
    simulation.finish();

    let screen = simulation.into_page().screen(160, 48);
    assert_shows(&screen, "Not found: n3 did not respond, and the other close peers have no copy.");
    assert_shows(&screen, "1 running node has it, but a partition was in the way.");
}

#[test]
fn query_page_works_out_distance_of_selected_peer_from_key() {
    let mut world = not_found();
    assert_hides(&world.screen(120, 40), "│ XOR");

    let target = lookup(&world).target;
    let second = lookup(&world).peers.values().nth(1).expect("the lookup should know many peers").id;
    world = world.with_page_selection(Row::Peer(second));
    for (width, height) in [(80, 24), (120, 40)] {
        let screen = world.screen(width, height);
        panes::assert_shows_xor(&screen, target, Position::from_peer(&second));
        assert_shows(&screen, "1 closer peer known");
    }
}

#[test]
fn peer_that_was_left_behind_is_shown_as_silent() {
    let mut simulation = Simulation::start(demo_network(NODE_COUNT), Kind::Closest, Key::new("greeting"), 2);
    simulation.is_hidden = Box::new(|_| true);
    simulation.report(RpcKind::FindNode, id(1), Phase::Dialing);
    simulation.run_to_end();
    simulation.wait(1.0);
    simulation.world.apply(simulation.seconds, Event::RequestSlow { query: QUERY, peer: id(1) });
    simulation.world.apply(simulation.seconds, Event::PeersLeftBehind { query: QUERY, peers: vec![id(1)] });
    simulation.finish();
    // The dial times out long after the lookup has ended.
    simulation.report(RpcKind::FindNode, id(1), Phase::Failed { failure: Failure::TimedOut });

    let world = simulation.into_page().with_lookup_view(LookupView::Diagram);
    let diagram = world.screen(160, 48);
    assert_shows(line_with(&diagram, "∅ n1"), "silent");
    assert_shows(&diagram, "without n1, which did not respond in time");

    let timeline = world.with_lookup_view(LookupView::Timeline).screen(160, 48);
    assert_shows(line_with(&timeline, "∅ n1"), "silent");
}

#[test]
fn diagram_names_silent_providers_and_says_that_it_widened() {
    let mut world = World::real(false);
    let query = QueryId(1);
    world.start_query(1.0, 1, Kind::Providers, "film");
    world.apply(1.0, Event::LookupWidened { query });
    for peer in (1..=3).map(id) {
        world.send(1.0, 1, RpcKind::GetProviders, peer, ASKED);
        world.apply(1.0, NodeEvent::ProviderFound { query, peer });
    }
    for peer in [id(1), id(2)] {
        world.send(1.1, 1, RpcKind::GetProviders, peer, answered(Vec::new()));
    }
    world.apply(2.0, Event::RequestSlow { query, peer: id(3) });
    world.apply(2.0, Event::PeersLeftBehind { query, peers: vec![id(3)] });
    world.finish_query(2.0, 1, 2, 0);

    let screen = world.screen(200, 55);
    assert_shows(&screen, &format!("Also announced by {}, which did not respond.", world.name(&id(3))));
    assert_shows(&screen, "widened");
}

#[test]
fn this_node_is_sorted_below_farther_peers() {
    let own = Position::from_peer(&id(0));
    let mut keys = (0..1_000).map(|number| Key::new(format!("key {number}")));
    let key = keys.find(|key| key.position().common_prefix(&own) == 2).expect("one key in eight should match");
    let mut simulation = Simulation::start(panes::demo_network_with_k(NODE_COUNT, 4), Kind::Closest, key.clone(), 3);
    simulation.run_to_end();
    simulation.finish();

    let distance = |peer: &PeerId| Position::from_peer(peer).distance(&key.position());
    let farthest = (1..=3).map(id).max_by_key(distance).expect("there are three peers");
    assert!(distance(&farthest) > distance(&id(0)), "the lookup should start with a farther peer");
    let pane =
        simulation.world.clone().with_pane(Pane::Queries).draw(120, 44, &Theme::color()).pane_text(Pane::Queries);
    let (above, _) = pane.split_once("@ you").expect("this node should have a row");
    assert_shows(above, &format!("● {} ", simulation.world.name(&farthest)));
}

#[test]
fn ranks_appear_only_below_their_title() {
    let world = done().with_pane(Pane::Queries);
    let has_rank = |row: &str| row.split_whitespace().nth(1) == Some("1") && row.contains('■');
    for width in [73, 100] {
        for height in 14..20 {
            let screen = world.screen(width, height);
            assert_eq!(screen.lines().any(has_rank), screen.contains("rank"), "{screen}");
        }
    }
}

#[test]
fn divider_also_counts_the_peers_below_it_that_did_not_respond() {
    let screen = done().at_prompt().screen(200, 70);
    let (_, below) = screen.split_once("20 closest that responded").expect("the diagram has a divider");
    let (rows, _) = below.split_once("◆ key  hash").expect("the diagram ends with the key");
    let failures = rows.matches("connection closed").count();
    assert_shows(&screen, &format!("20 closest that responded, {failures} that did not "));
}

#[test]
fn peer_that_took_nearly_all_of_the_time_is_named() {
    let mut world = World::real(false);
    world.start_query(1.0, 1, Kind::Closest, "greeting");
    for number in 1..=3 {
        world.send(1.0, 1, RpcKind::FindNode, id(number), ASKED);
    }
    for (number, seconds) in [(1, 1.1), (2, 1.2), (3, 6.0)] {
        world.send(seconds, 1, RpcKind::FindNode, id(number), answered(Vec::new()));
    }
    world.finish_query(6.0, 1, 3, 0);

    let sentence = format!("The query spent nearly all of its time waiting for {}.", world.name(&id(3)));
    assert_shows(&world.with_zoomed(Pane::Queries).screen(160, 48), &sentence);
}
