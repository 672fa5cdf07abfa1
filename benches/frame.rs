//! Measures how long it takes to draw a frame of 160x48, with up to 100,000 peers or demo nodes.
//!
//! Run it with `cargo bench --bench frame`. The state is locked while a frame is drawn, so these are also the times for
//! which the screen can block the node.

#![expect(clippy::print_stdout, reason = "a benchmark prints its results")]

use std::{
    collections::BTreeMap,
    hint::black_box,
    time::{Duration, Instant},
};

use criterion::{BenchmarkGroup, Criterion, criterion_group, criterion_main, measurement::WallTime};
use kadscope::{
    ui::{
        ClickTarget, Page, Pane, Row, Ui, View,
        action::{Action, AppAction},
        lists::node_list::{NodeColumn, NodeList, NodesView},
    },
    view::{self, Figure, Theme, scene::Scene},
};
use kadscope_engine::{
    dht::{
        Bucket, Direction, Entry, Key, Kind, NodeEvent, Outcome, PeerId, Phase, Position, QueryId, RpcKind,
        SessionInfo, Stamp, Timestamp, Version, Via,
    },
    event::{CrawlPlan, Event, NodeIndex, RecordKind, VisitedPeer, Warning},
    state::{
        DemoNetwork, Query, State,
        demo::{DemoNode, LifecycleState},
        resolve_peer_name,
    },
    testing::{inbound_rpc, outbound_rpc, query_started},
};
use ratatui::{Terminal, backend::TestBackend};

/// The number of peers or nodes in the large cases.
const LARGE_COUNT: usize = 100_000;
const BUCKET_SIZE: usize = 20;
const FRAME_TIME: Timestamp = Timestamp(60_000_000);
/// An ID that is higher than those of the queries in [`node_with_peers`].
const LATEST_QUERY: QueryId = QueryId(1_000);

/// Everything that a frame is drawn from, and the terminal that it is drawn to.
struct Fixture {
    state: State,
    demo: DemoNetwork,
    theme: Theme,
    terminal: Terminal<TestBackend>,
}

impl Fixture {
    fn new(session: SessionInfo) -> Self {
        Self {
            state: State::new(session),
            demo: DemoNetwork::default(),
            theme: Theme::color(),
            terminal: Terminal::new(TestBackend::new(160, 48)).expect("a test backend does not fail"),
        }
    }

    fn apply(&mut self, event: impl Into<Event>) {
        self.state.apply(&event.into(), Timestamp(0));
    }

    /// Reports peers as discovered, and fills the routing table with the first of them.
    fn discover(&mut self, peers: impl Iterator<Item = PeerId>) {
        let mut buckets = BTreeMap::new();
        for (index, peer) in peers.enumerate() {
            let address = format!("/ip4/10.1.2.3/tcp/{}", 1 + index % 60_000).parse().expect("a valid multiaddr");
            self.apply(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: vec![address] });

            let cpl = self.state.position.common_prefix(&Position::from_peer(&peer));
            let bucket = buckets.entry(cpl).or_insert_with(|| Bucket { cpl, entries: Vec::new(), pending: false });
            if bucket.entries.len() < BUCKET_SIZE {
                bucket.entries.push(Entry { peer, connected: index % 3 == 0 });
            }
        }
        self.apply(NodeEvent::RoutingTable { buckets: buckets.into_values().collect() });
    }

    fn start_query(&mut self, query: QueryId, kind: Kind, key: Key, known: Vec<PeerId>) {
        self.apply(query_started(query, kind, key, known));
    }

    /// Runs a lookup in the demo network to its end. Each response has peers that share three more bits with the key.
    fn run_lookup(&mut self, query: QueryId, key: &Key) {
        let target = key.position();
        let known = self.state.buckets.iter().flat_map(|bucket| &bucket.entries).map(|entry| entry.peer).collect();
        self.start_query(query, Kind::Get, key.clone(), known);

        let mut now = Timestamp(0);
        loop {
            let lookup = self.state.queries.get(query).and_then(Query::lookup).expect("the query has started");
            let next = lookup.next_peers(now);
            if next.is_empty() {
                break;
            }
            for peer in &next {
                self.report_request(query, now, *peer, Phase::Asked { after_dial: false });
            }
            for peer in next {
                let cpl = Position::from_peer(&peer).common_prefix(&target);
                let count = (self.demo.nodes.len() >> (cpl + 3).min(20)).max(BUCKET_SIZE);
                let indices = self.demo.closest(&target, count, None).into_iter().rev().take(BUCKET_SIZE);
                let closer = indices.map(|index| self.demo.nodes[index].peer).filter(|other| *other != peer).collect();
                now = now.after(Duration::from_millis(10));
                self.report_request(query, now, peer, Phase::Answered { closer, unroutable: 0 });
            }
        }

        let Query { requests: asked, responses: answered, failures: failed, .. } =
            *self.state.queries.get(query).expect("the query has started");
        let finished = NodeEvent::QueryFinished { query, asked, answered, failed, outcome: Outcome::default() };
        self.state.apply(&finished.into(), now);
    }

    fn report_request(&mut self, query: QueryId, now: Timestamp, peer: PeerId, phase: Phase) {
        let rpc = outbound_rpc(Some(query), RpcKind::GetValue, peer, phase);
        self.state.apply(&NodeEvent::Rpc(rpc).into(), now);
    }

    /// Draws a frame. Returns the time for which the state was needed, which excludes the output to the terminal.
    fn draw(&mut self, ui: &Ui) -> Duration {
        let scene = Scene::new(&self.state, &self.demo, ui, &self.theme, FRAME_TIME);
        let mut elapsed = Duration::ZERO;
        let result = self.terminal.draw(|frame| {
            let start = Instant::now();
            black_box(view::draw(frame, &scene));
            elapsed = start.elapsed();
        });
        result.expect("a test backend does not fail");
        elapsed
    }

    fn assert_chart(&mut self, ui: &Ui) {
        let scene = Scene::new(&self.state, &self.demo, ui, &self.theme, FRAME_TIME);
        let result = self.terminal.draw(|frame| assert_eq!(view::draw(frame, &scene).figure, Figure::Chart));
        result.expect("a test backend does not fail");
    }

    fn perform(&self, ui: &mut Ui, action: Action) {
        black_box(ui.update(action, &self.state, &self.demo, Timestamp(0)));
    }

    /// Returns a new UI after some actions.
    fn ui_after(&self, actions: impl IntoIterator<Item = Action>) -> Ui {
        let mut ui = Ui::default();
        for action in actions {
            self.perform(&mut ui, action);
        }
        ui
    }

    /// Returns a UI in which a pane is focused and filtered.
    fn with_filter(&self, pane: Pane, filter: &str) -> Ui {
        self.ui_after([focus(pane), Action::Filter, Action::Paste(filter.to_owned()), Action::Submit])
    }

    /// Returns a UI in which the peer in the middle of the list is selected.
    fn with_middle_peer_selected(&self) -> Ui {
        let peer = self.state.peers.iter().nth(self.state.peers.len() / 2).expect("the list should not be empty");
        self.ui_after([select_peer(Pane::Peers, peer.id)])
    }
}

/// Returns a node in a real network, with 100 running queries.
fn node_with_peers(count: usize) -> Fixture {
    let mut fixture = Fixture::new(SessionInfo { mdns: true, ..SessionInfo::new(PeerId::random()) });
    fixture.discover(std::iter::repeat_with(PeerId::random).take(count));
    for id in 0..100 {
        fixture.start_query(QueryId(id), Kind::Get, Key::new(format!("key {id}")), Vec::new());
    }
    fixture
}

/// Returns the first node of a demo network, before any query.
fn demo_with_nodes(count: usize, k: usize) -> Fixture {
    let peers: Vec<PeerId> = std::iter::repeat_with(PeerId::random).take(count).collect();
    let mut fixture = Fixture::new(SessionInfo { nodes: count, k, ..SessionInfo::new(peers[0]) });
    fixture.demo = DemoNetwork::new(count);
    fixture.demo.started_count = count;
    fixture.demo.extend(peers.iter().copied().map(DemoNode::new));
    for index in 0..count {
        fixture.demo.set_state(NodeIndex(index), LifecycleState::Running);
    }

    // A node knows few distant nodes, and all of its neighbors.
    let neighbors = fixture.demo.closest(&fixture.state.position, 200, Some(&peers[0]));
    let known = (1..count.min(1_000)).chain(neighbors.into_iter().map(|index| index.0).filter(|index| *index >= 1_000));
    fixture.discover(known.map(|index| peers[index]));
    fixture
}

fn frame_group(criterion: &mut Criterion, sample_size: usize) -> BenchmarkGroup<'_, WallTime> {
    let mut group = criterion.benchmark_group("frame 160x48");
    group.measurement_time(Duration::from_secs(3)).sample_size(sample_size);
    group
}

fn focus(pane: Pane) -> Action {
    Action::Click(ClickTarget::Pane(pane))
}

fn select_peer(pane: Pane, peer: PeerId) -> Action {
    Action::Click(ClickTarget::Row(pane, Row::Peer(peer), None))
}

fn peer_list(criterion: &mut Criterion) {
    let mut group = frame_group(criterion, 50);
    for count in [100, LARGE_COUNT] {
        let mut fixture = node_with_peers(count);
        for (case, ui) in [
            ("top of the list", Ui::default()),
            ("middle of the list", fixture.with_middle_peer_selected()),
            ("a filter that nothing matches", fixture.with_filter(Pane::Peers, "no such peer")),
        ] {
            group.bench_function(format!("{count} peers, {case}"), |bencher| bencher.iter(|| fixture.draw(&ui)));
        }
    }
    group.finish();
}

fn named_peers(criterion: &mut Criterion) {
    let mut fixture = node_with_peers(5_000);
    let peers: Vec<PeerId> = fixture.state.peers.iter().map(|peer| peer.id).collect();
    for (number, peer) in peers.into_iter().enumerate() {
        let agent = format!("kadscope/0.1.0 name=user{number}");
        fixture.apply(NodeEvent::Identified { peer, agent, protocols: Vec::new(), addresses: Vec::new() });
    }

    let mut group = frame_group(criterion, 20);
    group.bench_function("5000 named peers", |bencher| bencher.iter(|| fixture.draw(&Ui::default())));
    group.finish();
}

/// Measures the chart of eight nodes, after a few requests and after many.
fn chart(criterion: &mut Criterion) {
    let mut group = frame_group(criterion, 50);
    for request_count in [21, 10_000] {
        let peers: Vec<PeerId> = std::iter::repeat_with(PeerId::random).take(7).collect();
        let mut fixture = Fixture::new(SessionInfo::new(PeerId::random()));
        fixture.discover(peers.iter().copied());
        let key = Key::new("color");
        fixture.apply(Event::WatchStarted { key: key.clone() });
        for (number, peer) in (0..request_count).zip(peers.iter().copied().cycle()) {
            let query = QueryId(number);
            fixture.start_query(query, Kind::Put, key.clone(), peers.clone());
            for phase in [Phase::Asked { after_dial: false }, Phase::Answered { closer: Vec::new(), unroutable: 0 }] {
                fixture.apply(NodeEvent::Rpc(outbound_rpc(Some(query), RpcKind::PutValue, peer, phase)));
            }
            fixture.apply(NodeEvent::QueryFinished {
                query,
                asked: 1,
                answered: 1,
                failed: 0,
                outcome: Outcome::default(),
            });
            fixture.apply(NodeEvent::Rpc(inbound_rpc(RpcKind::GetValue, peer, key.clone())));
            let stamp = Some(Stamp::new(Version(number + 1), &number.to_be_bytes()));
            fixture.apply(Event::WatchResponse { peer, stamp });
        }
        fixture.assert_chart(&Ui::default());
        let name = format!("chart of 8 nodes, {request_count} requests");
        group.bench_function(name, |bencher| bencher.iter(|| fixture.draw(&Ui::default())));
    }
    group.finish();
}

/// Measures the chart of the README's demo, after one lookup and after many.
fn demo_chart(criterion: &mut Criterion) {
    let mut group = frame_group(criterion, 50);
    let mut fixture = demo_with_nodes(200, 4);
    let key = Key::new("color");
    for index in fixture.demo.closest(&key.position(), 4, Some(&fixture.state.session.peer)) {
        fixture.demo.set_holder(index, RecordKind::Value, &key, true);
    }
    let mut queries = (0..).map(QueryId);
    for (case, request_count) in [("one lookup", 1), ("10000 requests", 10_000)] {
        while fixture.state.requests.sent_count() < request_count {
            fixture.run_lookup(queries.next().expect("the IDs do not end"), &key);
        }
        let ui = Ui::default();
        fixture.assert_chart(&ui);
        group.bench_function(format!("chart of 200 nodes, {case}"), |bencher| bencher.iter(|| fixture.draw(&ui)));
    }
    group.finish();
}

/// Measures the maps, a lookup and the list of nodes in a large demo network.
fn demo_network(criterion: &mut Criterion) {
    let mut group = frame_group(criterion, 50);
    let mut fixture = demo_with_nodes(LARGE_COUNT, BUCKET_SIZE);
    let mut measure = |fixture: &mut Fixture, case: &str, mut ui: Ui| {
        // A large list is sorted when a key is pressed or a tick arrives, not while it is drawn.
        fixture.perform(&mut ui, Action::Tick);
        let name = format!("{LARGE_COUNT} nodes, {case}");
        group.bench_function(&name, |bencher| bencher.iter(|| fixture.draw(&ui)));
        if ui.nodes_view() == NodesView::List {
            group
                .bench_function(name + ", a key", |bencher| bencher.iter(|| fixture.perform(&mut ui, Action::Move(1))));
        }
    };

    measure(&mut fixture, "idle map", Ui::default());
    for (case, actions) in [
        ("selected peer", vec![Action::ShowView(View::Pane(Pane::Peers)), Action::Move(5)]),
        ("selected peer, sorted by name", vec![Action::ShowView(View::Pane(Pane::Peers)), Action::SortByNextColumn]),
        ("selected bucket", vec![Action::ShowView(View::Pane(Pane::Buckets))]),
    ] {
        let ui = fixture.ui_after(actions);
        measure(&mut fixture, case, ui);
    }
    let ui = fixture.ui_after([focus(Pane::Buckets), Action::ToggleZoom]);
    measure(&mut fixture, "zoomed routing table", ui);

    let key = Key::new("greeting");
    for index in fixture.demo.closest(&key.position(), BUCKET_SIZE, Some(&fixture.state.session.peer)) {
        fixture.demo.set_holder(index, RecordKind::Value, &key, true);
    }
    fixture.run_lookup(LATEST_QUERY, &key);
    for (case, action) in [
        ("network map", focus(Pane::Nodes)),
        ("finished lookup", Action::FocusPrompt),
        ("finished lookup, timeline", Action::NextView),
        ("finished lookup, page", AppAction::OpenPage(Page::Query(LATEST_QUERY)).into()),
    ] {
        let ui = fixture.ui_after([action]);
        measure(&mut fixture, case, ui);
    }

    for (case, column, filter) in [
        ("by number", NodeColumn::Node, ""),
        ("by nearness", NodeColumn::Distance, ""),
        ("by connections", NodeColumn::Connections, ""),
        ("by nearness, filtered", NodeColumn::Distance, "n1"),
        ("a filter that nothing matches", NodeColumn::Distance, "no such node"),
    ] {
        let mut ui = fixture.with_filter(Pane::Nodes, filter);
        fixture.perform(&mut ui, Action::NextView);
        while NodeList::new(&ui, &fixture.state, &fixture.demo).sort.column != column {
            fixture.perform(&mut ui, Action::SortByNextColumn);
        }
        fixture.perform(&mut ui, select_peer(Pane::Nodes, fixture.demo.nodes[NodeIndex(5_000)].peer));
        measure(&mut fixture, case, ui);
    }

    let ui = fixture.ui_after([focus(Pane::Nodes)]);
    for index in (1..LARGE_COUNT).step_by(10) {
        fixture.demo.set_state(NodeIndex(index), LifecycleState::Stopped);
    }
    measure(&mut fixture, "network map, stopped nodes", ui.clone());
    for node in fixture.demo.nodes.iter_mut().step_by(2) {
        node.partition = 1;
    }
    fixture.demo.recount_partitions();
    measure(&mut fixture, "network map, partition", ui);
    group.finish();
}

fn crawl(criterion: &mut Criterion) {
    let mut fixture = node_with_peers(100);
    fixture.apply(Event::CrawlStarted(CrawlPlan { limit: 100_000, ..CrawlPlan::default() }));
    for agent in ["kubo/0.30.0", "js-libp2p/1.0.0", "go-libp2p/0.36"].into_iter().cycle().take(LARGE_COUNT) {
        fixture.apply(Event::Crawled(Box::new(VisitedPeer {
            peer: PeerId::random(),
            is_reachable: true,
            address: None,
            agent: Some(agent.to_owned()),
            protocols: Vec::new(),
            table: None,
            failure: None,
        })));
    }

    let mut group = frame_group(criterion, 20);
    for filter in ["", "kubo", "nobody"] {
        let ui = fixture.with_filter(Pane::Nodes, filter);
        let name = format!("{LARGE_COUNT} crawled peers, filter \"{filter}\"");
        group.bench_function(name, |bencher| bencher.iter(|| fixture.draw(&ui)));
    }
    group.finish();
}

/// Prints the longest time for which a frame, or a key that searches the peers, locks the state.
fn longest_lock(_: &mut Criterion) {
    let mut fixture = node_with_peers(LARGE_COUNT);
    let mut ui = fixture.with_middle_peer_selected();
    let mut longest_frame = Duration::ZERO;
    let mut longest_key = Duration::ZERO;
    for _ in 0..2_000 {
        longest_frame = longest_frame.max(fixture.draw(&ui));

        let start = Instant::now();
        black_box(resolve_peer_name(&fixture.state, &fixture.demo, "nobody"));
        fixture.perform(&mut ui, Action::Move(1));
        longest_key = longest_key.max(start.elapsed());
    }
    println!(
        "longest lock of 2,000, {LARGE_COUNT} peers: a frame {longest_frame:?}, a key and a search {longest_key:?}"
    );
}

/// Prints the time of a frame with 64 KiB of text in a notice, then also in the command line, and then in a key.
fn long_texts(_: &mut Criterion) {
    for (script, unit) in [("Latin", "x"), ("Latin words", "words "), ("Han", "漢"), ("combining marks", "e\u{301}")] {
        let text = unit.repeat((64 << 10) / unit.len());
        let mut fixture = node_with_peers(100);
        let measure = |fixture: &mut Fixture, case: &str, ui: &Ui| {
            let mut times: Vec<Duration> = (0..500).map(|_| fixture.draw(ui)).collect();
            times.sort();
            println!("500 frames, 64 KiB of {script} in {case}: median {:?}, longest {:?}", times[250], times[499]);
        };

        fixture.apply(Event::Notice { warning: Warning::Recorded(text.clone()) });
        measure(&mut fixture, "a notice", &Ui::default());

        let typing = fixture.ui_after([Action::Paste(text.clone())]);
        measure(&mut fixture, "a notice and the command line", &typing);

        fixture.start_query(LATEST_QUERY, Kind::Get, Key::new(text), Vec::new());
        measure(&mut fixture, "a notice and a key", &Ui::default());
    }
}

/// Prints how long it takes to copy a large state for a frozen screen, and to apply events afterwards.
fn freezing(_: &mut Criterion) {
    let mut state = node_with_peers(LARGE_COUNT).state;
    let peers: Vec<PeerId> = state.peers.iter().map(|peer| peer.id).collect();
    let mut longest_copy = Duration::ZERO;
    let mut longest_event = Duration::ZERO;
    for peer in peers.iter().step_by(5_000) {
        let start = Instant::now();
        let frozen = black_box(state.clone());
        longest_copy = longest_copy.max(start.elapsed());

        let start = Instant::now();
        state.apply(&connected(*peer), FRAME_TIME);
        longest_event = longest_event.max(start.elapsed());
        drop(frozen);
    }
    println!("longest of 20, {LARGE_COUNT} peers: freezing {longest_copy:?}, the next event {longest_event:?}");

    let start = Instant::now();
    for peer in peers.iter().cycle().take(500_000) {
        state.apply(&Event::Node(NodeEvent::Rtt { peer: *peer, rtt: Duration::from_millis(1) }), FRAME_TIME);
        state.apply(&connected(*peer), FRAME_TIME);
    }
    println!("1,000,000 events (Rtt, Connected), {LARGE_COUNT} peers: {:?}", start.elapsed());
}

fn connected(peer: PeerId) -> Event {
    let address = "/ip4/10.1.2.3/tcp/4001".parse().expect("a valid multiaddr");
    Event::Node(NodeEvent::Connected { peer, direction: Direction::Out, address })
}

criterion_group!(
    benches,
    peer_list,
    named_peers,
    chart,
    demo_chart,
    demo_network,
    crawl,
    longest_lock,
    long_texts,
    freezing
);
criterion_main!(benches);
