//! Tests that a crawl finds every reachable peer, gives a reason for each failure, and leaves the network unchanged.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    time::Duration,
};

use kadscope_engine::{
    demo,
    dht::{Direction, Failure, Multiaddr, NodeEvent, PeerId, Position, RpcKind},
    event::{CrawlEnd, CrawlSummary, Event, VisitedPeer},
    recording::Player,
    replay::ReplayModel,
    state::{
        crawl::{CrawlChanges, census::Census},
        demo::LifecycleState,
    },
};
use serde_json::Value;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_ends_with, assert_not_contains},
    default_node_config, key,
    process::{run_kadscope, stdout_text},
    scripted::{CLOSER_PEERS_FIELD, ScriptedPeer, ScriptedResponse, encode_field, encode_message, encode_peer},
    static_network::{NodeCondition, StaticNetwork},
};
#[cfg(unix)]
use crate::common::{
    pipe::read_pipe,
    process::{kadscope, wait_for_exit},
};

/// Runs a crawl that must succeed. Returns the text of its result and its summary.
async fn crawl_ok(network: &mut NodeHarness, line: &str) -> (String, CrawlSummary) {
    let result = network.run_ok(line).await;
    (result, last_summary(network))
}

/// Runs a crawl to its end, whether or not it succeeds, and returns its summary.
async fn run_crawl(network: &mut NodeHarness, line: &str) -> CrawlSummary {
    network.run(line).await;
    last_summary(network)
}

fn last_summary(network: &NodeHarness) -> CrawlSummary {
    let crawl = network.state.crawls.latest.as_ref().expect("a crawl should have started");
    let (_, summary) = crawl.finished.as_ref().expect("the crawl should have finished");
    *summary
}

/// Returns the report of every peer that has been visited since the events were last cleared.
fn crawled_peers(network: &NodeHarness) -> Vec<VisitedPeer> {
    network
        .events
        .iter()
        .filter_map(|event| match event {
            Event::Crawled(report) => Some((**report).clone()),
            _ => None,
        })
        .collect()
}

async fn wait_for_crawled_peers(network: &mut NodeHarness, count: usize) {
    for _ in 0..count {
        network.wait_for_event(|event| matches!(event, Event::Crawled(_))).await;
    }
}

fn demo_peers_with(network: &NodeHarness, life: LifecycleState) -> BTreeSet<PeerId> {
    network.demo.borrow().nodes.iter().filter(|node| node.state == life).map(|node| node.peer).collect()
}

#[tokio::test(flavor = "multi_thread")]
async fn crawl_finds_every_peer_and_its_exact_routing_table() {
    let mut network = NodeHarness::demo(60, |config| config.k = 8).await;
    let mut actual_tables = BTreeMap::new();
    for node_index in (0..60).rev() {
        network.run_ok(&format!("be n{node_index}")).await;
        // Until the switch is complete, a routing table may still come from the previous node.
        network.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
        network.wait_for_routing_table().await;
        actual_tables.insert(network.state.session.peer, network.routing_table());
    }
    let local_table = actual_tables.remove(&network.state.session.peer).expect("every node was selected once");
    network.events.clear();

    let (result, summary) = crawl_ok(&mut network, "crawl --tables").await;

    assert_eq!(summary.counts.discovered, 59, "{result}");
    assert_eq!(summary.counts.reachable, 59, "{result}");
    assert_eq!(summary.answered, 59, "{result}");
    assert_eq!(summary.end, CrawlEnd::Done);

    let mut crawled_tables: BTreeMap<PeerId, BTreeSet<PeerId>> = BTreeMap::new();
    for report in crawled_peers(&network) {
        assert!(report.is_reachable, "{report:?}");
        assert_eq!(report.failure, None, "{report:?}");
        assert!(report.agent.as_deref().is_some_and(|agent| agent.starts_with("kadscope")), "{report:?}");
        crawled_tables.insert(report.peer, report.table.iter().flatten().copied().collect());
    }
    assert_eq!(crawled_tables, actual_tables);

    let crawl = network.state.crawls.latest.as_ref().expect("the crawl should be stored");
    for (peer, table) in &actual_tables {
        let index = crawl.index_of(peer).expect("the peer should have been found");
        let in_degree = actual_tables.values().filter(|table| table.contains(peer)).count();
        assert_eq!(crawl.peers[index].in_degree as usize, in_degree);
        assert_eq!(crawl.referrers(index).count(), in_degree);
        assert_eq!(crawl.peers[index].table.as_ref().map(|table| table.len()), Some(table.len()));
    }

    // A crawl emits its own events instead of RPC events, and it sends no request to the crawling node.
    let is_crawl_rpc = |event: &&Event| match event {
        Event::Node(NodeEvent::Rpc(rpc)) => rpc.direction == Direction::Out || rpc.kind == RpcKind::FindNode,
        _ => false,
    };
    assert_eq!(network.events.iter().filter(is_crawl_rpc).count(), 0);
    assert_eq!(network.routing_table(), local_table);
    assert_eq!(network.demo.borrow().guests.iter().len(), 0, "the crawler should not count as a guest");
}

#[tokio::test(flavor = "multi_thread")]
async fn second_crawl_reports_unreachable_peers_and_changes() {
    // The crawler and all nodes share one process. On a busy machine, visiting all peers at once or using the default
    // idle timeout would make connections to running peers time out.
    let mut config = demo::Config::new(50, 7, default_node_config());
    config.node.policy.idle_timeout = Duration::from_secs(600);
    let mut network = NodeHarness::start_demo_with_config(config).await;
    run_crawl(&mut network, "crawl --parallel 8").await;
    let first_crawl = network.state.crawls.latest.as_ref().expect("the crawl should be stored");
    assert_eq!(first_crawl.changes, None, "the first crawl has nothing to compare with");

    network.run_ok("kill random:15").await;
    network.run_ok("spawn 5").await;
    network.wait_for_demo(|demo| demo.running_nodes().count() == 40).await;
    // A node counts as running before it has bootstrapped, but a crawl finds it only after it has contacted its peers.
    network.wait_for_demo(|demo| demo.nodes.iter().skip(50).all(|node| node.table_size >= 20)).await;
    network.events.clear();
    let (result, summary) = crawl_ok(&mut network, "crawl --tables --parallel 8").await;

    let dead = demo_peers_with(&network, LifecycleState::Stopped);
    let mut alive = demo_peers_with(&network, LifecycleState::Running);
    alive.remove(&network.state.session.peer);
    let newcomers: BTreeSet<_> = network.demo.borrow().nodes.iter().skip(50).map(|node| node.peer).collect();

    // The crawl may miss a running node only if that node is in no routing table.
    let reports = crawled_peers(&network);
    let table_entries: Vec<PeerId> = reports.iter().flat_map(|report| report.table.iter().flatten()).copied().collect();
    let reached: BTreeSet<_> = reports.iter().filter(|report| report.is_reachable).map(|report| report.peer).collect();
    let missed = &alive - &reached;
    assert!(reached.is_subset(&alive), "a stopped node was reached: {result}");
    assert!(!table_entries.iter().any(|peer| missed.contains(peer)), "a known node was missed: {result}");
    assert!(missed.len() < 5, "{} nodes were missed: {result}", missed.len());

    // Stopped nodes are reported as unreachable.
    let unreachable: Vec<PeerId> =
        reports.iter().filter(|report| report.failure == Some(Failure::NoListener)).map(|report| report.peer).collect();
    assert_eq!(unreachable.len(), summary.counts.unreachable, "{result}");
    assert!(unreachable.iter().all(|peer| dead.contains(peer)), "a running node was unreachable: {result}");
    assert!(unreachable.len() > 10, "{result}");
    assert_contains(&result, &format!("{} reached, {} unreachable", reached.len(), unreachable.len()));

    // The changes list the nodes that joined and left since the first crawl.
    let second_crawl = network.state.crawls.latest.clone().expect("the crawl should be stored");
    let CrawlChanges { new_peers: joined, lost_peers: left } =
        second_crawl.changes.as_ref().expect("the second crawl should report changes");
    assert_eq!(joined.iter().copied().collect::<BTreeSet<_>>(), &newcomers - &missed);
    let expected_left = dead.union(&missed).filter(|peer| !newcomers.contains(peer)).copied().collect();
    assert_eq!(left.iter().copied().collect::<BTreeSet<_>>(), expected_left);

    let partial = run_crawl(&mut network, "crawl --limit 10").await;
    assert_eq!(partial.end, CrawlEnd::Limit);
    let changes = network.state.crawls.latest.as_ref().and_then(|crawl| crawl.changes.clone());
    assert_eq!(
        changes,
        Some(CrawlChanges { new_peers: vec![], lost_peers: vec![] }),
        "unvisited peers should not count as having left"
    );

    // The census agrees with the individual reports.
    let census = Census::from_crawl(&second_crawl, &network.state.position);
    assert_eq!(census.reached, reached.len());
    assert_eq!(census.unreachable, unreachable.len());
    assert_eq!(census.pending, 0);
    assert_eq!(census.failures, [(Failure::NoListener, unreachable.len())]);
    assert_eq!(census.table_count, reached.len());
    let stale_entries = table_entries.iter().filter(|peer| unreachable.contains(peer)).count();
    assert_eq!([census.entry_count, census.dead_entry_count], [table_entries.len(), stale_entries]);
    assert_eq!(census.density.first().map(|(cpl, count, _)| (*cpl, *count)), Some((0, reached.len())));
}

/// Starts a peer that responds to every request with 20 new random peer IDs, none of which can be reached.
async fn start_peer_with_fake_entries() -> ScriptedPeer {
    ScriptedPeer::start(|message_type, local_peer| {
        let fake_peers: Vec<_> = (0..20)
            .map(|_| {
                encode_field(
                    CLOSER_PEERS_FIELD,
                    encode_peer(&PeerId::random().to_bytes(), &[unused_address(local_peer)]),
                )
            })
            .collect();
        ScriptedResponse::Bytes(encode_message(message_type, &fake_peers))
    })
    .await
}

/// Returns an encoded memory address at which nothing listens.
fn unused_address(peer: PeerId) -> Vec<u8> {
    let id_suffix = peer.to_bytes()[30..38].try_into().expect("the slice has eight bytes");
    let port = u64::from_be_bytes(id_suffix) | (1 << 60);
    format!("/memory/{port}").parse::<Multiaddr>().expect("valid multiaddr").to_vec()
}

#[tokio::test(flavor = "multi_thread")]
async fn limit_stops_crawl_of_endless_fake_peers() {
    for (line, limit) in
        [("crawl --limit 30", 30), ("crawl --tables --limit 30", 30), ("crawl --limit 1 --parallel 1", 1)]
    {
        let peer = start_peer_with_fake_entries().await;
        let mut node = NodeHarness::start_with_peers(&[peer]).await;

        let (result, summary) = crawl_ok(&mut node, line).await;

        assert_eq!(summary.end, CrawlEnd::Limit, "{line}: {result}");
        assert!(summary.counts.discovered <= limit, "{line}: {result}");
        assert_eq!(summary.answered, 1, "{line}: {result}");
        assert_contains(&result, "limit");

        let reports = crawled_peers(&node);
        assert_eq!(reports.len(), summary.counts.discovered, "{line}: each peer should be reported once");
        let crawl = node.state.crawls.latest.as_ref().expect("the crawl should be stored");
        for report in reports {
            let stored = crawl.get(&report.peer).expect("every visited peer should be stored");
            assert_eq!(stored.reachability.is_reached(), report.is_reachable, "{line}");
        }
        assert!(crawl.peers.len() <= 2 * limit + 1, "{line}: {} peers are stored", crawl.peers.len());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn stopped_crawl_keeps_partial_results() {
    let every_fourth_silent =
        |node_index| if node_index % 4 == 1 { NodeCondition::Silent } else { NodeCondition::Alive };
    let mut network = StaticNetwork::start(40, every_fourth_silent, |_| {}).await;
    let node = &mut network.node;
    node.run_err("crawl off").await;

    node.submit("crawl --parallel 2").await;
    wait_for_crawled_peers(node, 3).await;
    // Only one crawl can run at a time.
    node.run_err("crawl").await;

    node.submit("crawl off").await;
    node.wait_for_event(|event| matches!(event, Event::CrawlFinished(_))).await;
    node.wait_for_event(|event| matches!(event, Event::CommandFinished { .. })).await;

    let summary = last_summary(node);
    let reported = crawled_peers(node).len();
    assert_eq!(summary.end, CrawlEnd::Stopped);
    assert!(!summary.is_ok(), "{summary:?}");
    assert!(reported >= 3, "only {reported} peers were reported");
    assert_eq!(summary.counts.completed(), reported);
    assert!(summary.counts.waiting() > 0, "{summary:?}");
}

#[tokio::test(flavor = "multi_thread")]
async fn switching_nodes_stops_crawl_with_partial_results() {
    let config =
        demo::Config { latency: Duration::from_millis(100), ..demo::Config::new(60, 7, default_node_config()) };
    let mut network = NodeHarness::start_demo_with_config(config).await;
    network.submit("crawl --parallel 2").await;
    wait_for_crawled_peers(&mut network, 3).await;

    network.submit("be n9").await;

    let event = network.wait_for_event(|event| matches!(event, Event::CrawlFinished(_))).await;
    let Event::CrawlFinished(summary) = event else { unreachable!("only `CrawlFinished` matches the predicate") };
    assert_eq!(summary.end, CrawlEnd::Stopped);
    assert_eq!(summary.counts.completed(), crawled_peers(&network).len());

    // The newly selected node can start its own crawl.
    network.wait_for_event(|event| matches!(event, Event::NodeSelected { .. })).await;
    crawl_ok(&mut network, "crawl").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn lookups_are_scored_only_against_a_complete_crawl() {
    const PEER_COUNT: usize = 12;

    // Unlike a demo network, this one has no ground truth, which would take precedence over a crawl.
    let mut network = StaticNetwork::start(PEER_COUNT + 1, |_| NodeCondition::Alive, |config| config.k = 4).await;
    let node = &mut network.node;

    let (_, result) = node.run("closest a").await;
    assert_not_contains(&result, "crawl");

    run_crawl(node, "crawl --limit 3").await;
    let (_, result) = node.run("closest a").await;
    assert_not_contains(&result, "crawl");

    run_crawl(node, "crawl").await;
    let (_, result) = node.run("closest a").await;
    assert_contains(&result, "Found 4 of the 4 closest peers known from the crawl at ");
    assert_contains(&result, "(12 peers reached)");

    let target = key("a").position();
    let crawl = node.state.crawls.latest.as_ref().expect("the crawl should be stored");
    let mut by_distance: Vec<PeerId> = crawl.peers.iter().map(|peer| peer.peer).collect();
    by_distance.retain(|peer| *peer != node.state.session.peer);
    by_distance.sort_by_cached_key(|peer| Position::from_peer(peer).distance(&target));
    assert_eq!(by_distance.len(), PEER_COUNT);

    let score = node.state.queries.iter().find_map(|query| query.crawl_closest.as_ref());
    assert_eq!(score.expect("the lookup should be scored").closest, by_distance[..4]);
}

#[tokio::test(flavor = "multi_thread")]
async fn crawl_without_known_peers_fails() {
    let mut node = NodeHarness::start().await;

    let result = node.run_err("crawl").await;

    assert!(node.state.crawls.latest.is_none(), "no crawl should have started: {result}");
}

#[tokio::test(flavor = "multi_thread")]
async fn crawl_reaches_peers_over_tcp_and_quic() {
    let quic_address: Multiaddr = "/ip4/127.0.0.1/udp/0/quic-v1".parse().expect("valid multiaddr");
    let tcp_peer = NodeHarness::start().await;
    let quic_peer = NodeHarness::start_isolated(|config| config.listen = vec![quic_address.clone()]).await;
    let mut node = NodeHarness::start_isolated(|config| config.listen.push(quic_address)).await;
    for peer in [&tcp_peer, &quic_peer] {
        node.dial(peer).await;
    }
    // A peer counts as a server once it has been identified.
    node.wait_for_state(|state| state.peers.server_count() == 2).await;

    let (result, summary) = crawl_ok(&mut node, "crawl --tables").await;

    assert_eq!(summary.counts.reachable, 2, "{result}");
}

#[test]
fn crawl_is_exported_and_replayed() {
    const NAME_COLUMN: usize = 1;
    const REACH_COLUMN: usize = 2;
    const TABLE_COLUMN: usize = 6;
    const FAILURE_COLUMN: usize = 8;

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = |name: &str| dir.path().join(name).display().to_string();
    let read_file = |name: &str| fs::read_to_string(path(name)).expect("failed to read the export");

    let output = run_kadscope(
        &["--demo", "30", "--seed", "7", "--record", &path("a.jsonl")],
        &[
            "kill n3",
            "put a v",
            "crawl --tables",
            "copies a",
            "census",
            &format!("export {}", path("a.csv")),
            &format!("export {}", path("a.dot")),
            &format!("export {}", path("a.json")),
        ],
    );
    assert!(output.status.success(), "{output:?}");

    // The CSV file has one row per peer.
    let csv = read_file("a.csv");
    let rows: Vec<Vec<&str>> = csv.lines().map(|line| line.split(',').collect()).collect();
    let (header, rows) = rows.split_first().expect("the CSV file should have a header");
    assert_eq!(
        *header,
        ["peer", "name", "reach", "address", "agent", "protocols", "table", "known_by", "failure", "claimed_name"]
    );
    assert_eq!(rows.len(), 30, "{csv}");

    let rows_with_reach = |reach: &str| rows.iter().filter(|row| row[REACH_COLUMN] == reach).collect::<Vec<_>>();
    assert_eq!(rows_with_reach("answered").len(), 28, "{csv}");
    assert_eq!(rows_with_reach("walker").len(), 1, "{csv}");
    let unreachable = rows_with_reach("unreachable");
    assert_eq!(unreachable.len(), 1, "{csv}");
    assert_eq!(unreachable[0][NAME_COLUMN], "n3");
    assert_eq!(unreachable[0][FAILURE_COLUMN], "no_listener");

    // The graph has one edge per routing table entry.
    let entry_count: usize = rows.iter().filter_map(|row| row[TABLE_COLUMN].parse::<usize>().ok()).sum();
    assert_ne!(rows_with_reach("walker")[0][TABLE_COLUMN], "", "the crawling server has a table too");
    assert!(entry_count > 200, "the tables have only {entry_count} entries");
    assert_eq!(read_file("a.dot").matches(" -> ").count(), entry_count);

    let json: Value = serde_json::from_str(&read_file("a.json")).expect("the export should be JSON");
    assert_eq!(json["crawl"]["peers"].as_array().map(Vec::len), Some(30));
    let queried_peers = json["copies"][0]["last"]["closest"].as_array().map(Vec::len);
    assert_eq!(queried_peers, Some(21), "expected 20 peers that responded, and the stopped one");

    // Replaying the recording restores the same results.
    let mut player =
        Player::open(path("a.jsonl").as_ref(), ReplayModel::default()).expect("failed to open the recording");
    player.seek_to_end();
    let state = player.state().state().expect("a node should be selected");
    let crawl = state.crawls.latest_finished().expect("the crawl should have been replayed");
    assert_eq!(crawl.peers.len(), 30);
    assert_eq!(crawl.responders().count(), 28);
    let replayed_tables = crawl.peers.iter().filter_map(|peer| peer.table.as_ref());
    assert_eq!(replayed_tables.map(|table| table.len()).sum::<usize>(), entry_count);
    let history = state.copy_history.iter().next().expect("the copies should have been replayed");
    assert_eq!(history.latest.copies.response_count(), 20);
}

/// Crawl results belong to the whole network, so whichever node is selected sees the latest crawl.
#[test]
fn crawl_results_are_shared_between_demo_nodes() {
    let output = run_kadscope(
        &["--demo", "30", "--k", "4"],
        &["crawl", "be n5", "census", "kill n3", "crawl", "be n0", "census"],
    );

    let stdout = stdout_text(&output);
    assert!(output.status.success(), "{stdout}");
    let census_titles: Vec<&str> = stdout.lines().filter(|line| line.starts_with("ok: Crawl of ")).collect();
    assert_eq!(census_titles.len(), 2, "{stdout}");
    assert_ends_with(census_titles[0], "29 reached · 0 not reached");
    assert_ends_with(census_titles[1], "28 reached · 1 not reached");
}

#[test]
fn crawl_in_script_stops_at_timeout() {
    let args = ["--demo", "100", "--latency", "200ms", "--timeout", "4s", "--json"];

    let output = run_kadscope(&args, &["crawl --parallel 2"]);

    assert_eq!(output.status.code(), Some(1));
    assert_contains(&String::from_utf8_lossy(&output.stderr), "stopping the crawl after 4s; raise --timeout");
    let stdout = stdout_text(&output);
    let last_line_containing = |text: &str| {
        stdout.lines().rfind(|line| line.contains(text)).unwrap_or_else(|| panic!("{text} is not in:\n{stdout}"))
    };
    assert_contains(last_line_containing(r#""event":"crawl_finished""#), r#""outcome":"stopped""#);

    // The timeout submits a second command, so the crawl is identified by its command ID.
    let command_finished = last_line_containing(r#""event":"command_finished","n":1,"#);
    assert_contains(command_finished, "Stopped: ");
    assert_contains(command_finished, r#""ok":false"#);
}

#[cfg(unix)]
#[test]
fn interrupted_crawl_keeps_partial_results() {
    use std::{io::BufRead as _, process::Stdio};

    let count_crawled = |lines: &[String]| lines.iter().filter(|line| line.contains(r#""event":"crawled""#)).count();

    let mut child = kadscope()
        .args(["run", "--demo", "100", "--latency", "200ms", "--json", "-c", "crawl --parallel 2"])
        .stdout(Stdio::piped())
        .spawn()
        .expect("failed to start kadscope");
    let stdout = read_pipe(child.stdout.take());
    let mut stdout = stdout.lines().map(|line| line.expect("failed to read stdout"));

    // Interrupt the crawl after its third peer.
    let mut lines = Vec::new();
    while count_crawled(&lines) < 3 {
        lines.push(stdout.next().expect("kadscope exited before it had crawled three peers"));
    }
    crate::common::process::send_signal(child.id(), "INT");

    lines.extend(stdout);
    assert_eq!(wait_for_exit(&mut child).code(), Some(130));

    let crawled = count_crawled(&lines);
    assert!((3..99).contains(&crawled), "the signal should arrive during the crawl, but {crawled} peers were crawled");
    let summaries: Vec<Value> = lines
        .iter()
        .filter(|line| line.contains(r#""event":"crawl_finished""#))
        .map(|line| serde_json::from_str(line).expect("the line should be JSON"))
        .collect();
    assert_eq!(summaries.len(), 1, "{lines:?}");
    assert_eq!(summaries[0]["outcome"], "stopped");
    assert_eq!(summaries[0]["reachable"], crawled);
}
