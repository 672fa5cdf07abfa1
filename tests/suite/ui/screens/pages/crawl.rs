//! Worlds with a crawl, or with the copies of a key.

use kadscope::ui::lists::node_list::NodesView;
use kadscope_engine::event::{
    CopyReport, CrawlCounts, CrawlEnd, CrawlPlan, CrawlSummary, PeerCopy, RecordKind, VisitedPeer,
};

use super::*;

const PEER_COUNT: u16 = 60;

/// Returns a node in a real network, with a few connections.
fn real_network() -> World {
    let mut world = World::real(false);
    world.apply(0.1, NodeEvent::Listening { address: multiaddr("/ip4/5.201.0.1/tcp/4001") });
    for number in 1..12 {
        let address = public_address(number);
        world.apply(0.5, NodeEvent::Connected { peer: id(number), direction: Direction::Out, address });
    }
    world
}

fn public_address(number: u16) -> Multiaddr {
    multiaddr(&format!("/ip4/5.98.0.{number}/tcp/4001"))
}

/// Returns a crawl result for a peer. Some are unreachable, were not dialed, or did not respond.
fn crawl_result(number: u16, has_tables: bool) -> VisitedPeer {
    let failure = match number % 12 {
        3 => Some(Failure::Refused),
        7 => Some(Failure::NotFollowed),
        10 => Some(Failure::TimedOut),
        _ => None,
    };
    let is_reachable = !matches!(number % 12, 3 | 7);
    let agent = match number % 5 {
        0 => "kubo/0.34.1/desktop",
        1 => "js-libp2p/3.0.0",
        2 => "kubo/0.22.0",
        _ => "rust-libp2p/0.57.1",
    };
    let table = (0..PEER_COUNT)
        .filter(|other| *other != number && (other * 7 + number * 3).is_multiple_of(4))
        .map(id)
        .collect();
    VisitedPeer {
        peer: id(number),
        address: if failure == Some(Failure::NotFollowed) { None } else { Some(public_address(number)) },
        is_reachable,
        agent: (is_reachable && failure.is_none()).then(|| agent.to_owned()),
        protocols: if is_reachable { vec!["/ipfs/kad/1.0.0".to_owned(), "/ipfs/id/1.0.0".to_owned()] } else { vec![] },
        table: (has_tables && is_reachable && failure.is_none()).then_some(table),
        failure,
    }
}

/// Returns a running crawl that has visited `peers` peers.
fn crawling(mut world: World, start: f64, peers: u16, has_tables: bool) -> World {
    world.apply(start, Event::CrawlStarted(CrawlPlan { read_tables: has_tables, ..CrawlPlan::default() }));
    for number in 1..peers {
        world.apply(start + f64::from(number) / 10.0, Event::Crawled(Box::new(crawl_result(number, has_tables))));
    }
    let unreachable = (1..peers).filter(|n| !crawl_result(*n, false).is_reachable).count();
    let done = usize::from(peers - 1);
    let counts = CrawlCounts {
        discovered: usize::from(PEER_COUNT) - 1,
        reachable: done - unreachable,
        unreachable,
        in_flight: (usize::from(PEER_COUNT) - 1 - done).min(8),
        requests: 3 * u64::from(peers),
    };
    world.apply(start + f64::from(peers) / 10.0, Event::Crawling(counts));
    world.with_nodes_view(NodesView::Crawl).with_pane(Pane::Peers).at_prompt()
}

/// Returns a finished crawl.
fn crawled(world: World, start: f64, peers: u16, has_tables: bool) -> World {
    let mut world = crawling(world, start, peers, has_tables);
    let crawl = world.state.crawls.latest.clone().expect("the crawl should have started");
    let counts = CrawlCounts { in_flight: 0, discovered: usize::from(peers) - 1, ..crawl.counts };
    let summary = CrawlSummary {
        counts,
        answered: crawl.responders().count(),
        elapsed: Duration::from_secs(6),
        end: CrawlEnd::Done,
    };
    world.apply(start + 6.0, Event::CrawlFinished(summary));
    world
}

/// Returns a finished crawl with an earlier one to compare with.
pub(crate) fn crawled_twice() -> World {
    crawled(crawled(real_network(), 10.0, 50, false), 40.0, PEER_COUNT, true)
}

/// Adds one round of `copies` with 20 peers. `change` receives the rank of each peer, and can edit its copy.
fn add_copies_round(
    world: &mut World,
    seconds: f64,
    query: u64,
    kind: RecordKind,
    change: impl Fn(u16, &mut PeerCopy),
) {
    world.start_query(seconds, query, kind.query_kind(), "greeting");
    let target = Key::new("greeting").position();
    let mut closest: Vec<u16> = (1..PEER_COUNT).collect();
    closest.sort_by_key(|number| Position::from_peer(&id(*number)).distance(&target));
    let held = closest.iter().take(20).zip(0..).map(|(number, rank)| {
        let peer = id(*number);
        let time_to_live = Duration::from_secs(3_600 + u64::from(rank) * 777);
        let mut copy = PeerCopy { has_record: true, ..PeerCopy::empty(peer) };
        match kind {
            RecordKind::Value => {
                copy.value = Some(b"hello world".to_vec());
                copy.expires_in = Some(time_to_live);
            }
            RecordKind::Provider => copy.providers = vec![id(5), id(9)],
        }
        change(rank, &mut copy);
        copy
    });
    let closest: Vec<PeerCopy> = held.collect();
    for copy in &closest {
        if let Some(index) = world.demo.index_of(&copy.peer) {
            world.demo.set_holder(index, kind, &Key::new("greeting"), copy.has_record);
        }
    }
    let unconfirmed = closest.iter().map(|copy| copy.peer).collect();
    let outcome = Outcome { unconfirmed, ..Outcome::default() };
    let ended =
        Event::Node(NodeEvent::QueryFinished { query: QueryId(query), asked: 24, answered: 22, failed: 2, outcome });
    world.apply(seconds + 0.2, ended);
    let providers = match kind {
        RecordKind::Value => vec![],
        RecordKind::Provider => vec![(id(5), None), (id(9), Some(Failure::Refused))],
    };
    let copies = Box::new(CopyReport { providers, ..CopyReport::new(kind, closest, false) });
    world.apply(seconds + 0.4, Event::Copies { query: QueryId(query), key: Key::new("greeting"), copies });
}

fn clear_copy(copy: &mut PeerCopy, failure: Option<Failure>) {
    copy.has_record = false;
    copy.value = None;
    copy.expires_in = None;
    copy.failure = failure;
    copy.providers.clear();
}

fn copies_page(mut world: World, rounds: u16) -> World {
    for n in 0..rounds {
        let seconds = 20.0 + f64::from(n) * 5.0;
        let query = u64::from(n) + 1;
        add_copies_round(&mut world, seconds, query, RecordKind::Value, |rank, copy| match rank {
            4 => copy.value = Some(b"goodbye".to_vec()),
            7 => clear_copy(copy, Some(Failure::TimedOut)),
            11 if n > 2 => clear_copy(copy, None),
            15 => copy.expires_in = None,
            17 => clear_copy(copy, None),
            _ => {}
        });
    }
    world.with_page(Page::Copies { key: Key::new("greeting"), kind: RecordKind::Value })
}

/// Returns several finished rounds, and one that still waits for a response.
fn copies_in_progress() -> World {
    let mut world = copies_page(real_network(), 3);
    world.start_query(82.0, 9, Kind::Copies, "greeting");
    world
}

fn providers_page(mut world: World) -> World {
    add_copies_round(&mut world, 20.0, 1, RecordKind::Provider, |rank, copy| match rank {
        3 => copy.providers = vec![id(9)],
        6 | 12 => clear_copy(copy, None),
        13 => clear_copy(copy, Some(Failure::Refused)),
        _ => {}
    });
    world.with_page(Page::Copies { key: Key::new("greeting"), kind: RecordKind::Provider })
}

pub(crate) fn worlds() -> Vec<NamedWorld> {
    let empty_page = Page::Copies { key: Key::new("greeting"), kind: RecordKind::Value };
    vec![
        ("crawl-empty", real_network().with_pane(Pane::Nodes)),
        ("crawl-running", crawling(real_network(), 80.0, 30, true).with_pane(Pane::Nodes)),
        ("crawl-ended", crawled_twice().with_pane(Pane::Nodes)),
        ("crawl-filtered", crawled_twice().with_pane(Pane::Nodes).with_filter("kubo")),
        ("crawl-no-match", crawled_twice().with_pane(Pane::Nodes).with_filter("zzz")),
        ("crawl-replay", crawled_twice().with_pane(Pane::Nodes).in_replay()),
        ("crawl-replay-empty", real_network().with_pane(Pane::Nodes).in_replay()),
        ("crawl-demo", crawled(demo_network(PEER_COUNT), 80.0, PEER_COUNT, true).with_pane(Pane::Nodes)),
        ("crawl-peer", crawled_twice().with_page(Page::Peer(id(5)))),
        ("crawl-peer-dead", crawled_twice().with_page(Page::Peer(id(3)))),
        ("census", crawled_twice().with_page(Page::Census)),
        ("census-running", crawling(real_network(), 80.0, 30, false).with_page(Page::Census)),
        ("census-empty", real_network().with_page(Page::Census)),
        ("census-replay", crawled_twice().with_page(Page::Census).in_replay()),
        ("copies-asking", real_network().with_page(empty_page.clone())),
        ("copies-once", copies_page(real_network(), 1)),
        ("copies-rounds", copies_page(real_network(), 9)),
        ("copies-in-progress", copies_in_progress()),
        ("copies-demo", copies_page(demo_network(PEER_COUNT), 1)),
        ("copies-providers", providers_page(real_network())),
        ("copies-replay", copies_page(real_network(), 3).in_replay()),
        ("copies-replay-empty", real_network().with_page(empty_page).in_replay()),
        ("glossary-crawl", crawled_twice().with_page(Page::Glossary(Topic::Crawl))),
        ("glossary-copies", copies_page(real_network(), 1).with_page(Page::Glossary(Topic::Copies))),
    ]
}

#[test]
fn map_does_not_count_another_value_as_a_copy() {
    let mut world = World::real(false);
    add_copies_round(&mut world, 20.0, 1, RecordKind::Value, |rank, copy| {
        if rank == 0 {
            copy.value = Some(b"outdated".to_vec());
        }
    });
    let map =
        world.after(Action::ShowView(View::Pane(Pane::Nodes))).draw(160, 48, &Theme::color()).pane_text(Pane::Nodes);
    assert_shows(&map, "1 node had a different value");
    assert_shows(&map, "on only 19 of its 20 closest known peers");
}

#[test]
fn map_says_that_a_crawl_does_not_ask_for_values() {
    let mut world = real_network();
    world.start_query(5.0, 1, Kind::Get, "greeting");
    world.finish_query(6.0, 1, 0, 0);
    let world = crawled(world, 10.0, 50, false).with_nodes_view(NodesView::Map).with_pane(Pane::Nodes);
    let map = world.draw(160, 48, &Theme::color());
    assert_shows(&map.pane_text(Pane::Nodes), "is not known to be stored anywhere");
    assert_shows(&map.pane_text(Pane::Nodes), "A crawl does not ask for values; `ask PEER KEY` does.");
}

#[test]
fn census_counts_the_peers_without_estimating_them() {
    let screen = crawled_twice().with_page(Page::Census).screen(120, 40);
    assert_shows(&screen, "Since the crawl 1 min ago");
    assert_hides(&screen, "estimate");
}

#[test]
fn copies_page_counts_the_responses_while_its_lookup_runs() {
    let mut world = copies_in_progress();
    for number in 1..=3 {
        world.send(88.0, 9, RpcKind::GetValue, id(number), ASKED);
    }
    world.send(89.0, 9, RpcKind::GetValue, id(1), answered(Vec::new()));
    assert_shows(&world.screen(120, 40), "1 peer responded, 2 awaited");
}
