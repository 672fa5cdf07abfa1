//! Tests of recordings: a replay reproduces the live state, the player can seek to any position, and damaged files are
//! reported.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Write as _,
    path::{Path, PathBuf},
    process::Output,
    sync::Arc,
    time::{Duration, Instant, SystemTime},
};

use fastrand::Rng;
use kadscope_engine::{
    command::{Command, parse, parse_node_index},
    demo,
    dht::{Direction, Failure, Multiaddr, NodeEvent, PeerId, RpcKind, SessionInfo, Timestamp},
    event::{CommandId, Event, NodeIndex, Warning},
    export, node,
    recording::{
        Milestone, Player, Replayable, TimelineMark,
        line::{Derived, Encoder},
    },
    replay::{self, ReplayModel},
    session::{self, Progress, Session},
    state::{DemoNetwork, Query, State, demo::LifecycleState, resolve_peer_name},
};
use serde_json::Value;
use tokio::time::{sleep, timeout};

#[cfg(unix)]
use crate::common::wait::within_deadline;
use crate::common::{
    self,
    identity::new_identity,
    process::{RunToEnd as _, kadscope},
    test_timeout,
    wait::{Deadline, wait_until, wait_until_async},
};

const LOCAL_PEER: &str = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
const REMOTE_PEER: &str = "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp";

/// The commands that random sessions are made of.
const RANDOM_COMMANDS: [&str; 20] = [
    "put a b",
    "put long VALUE",
    "get a",
    "get nothing",
    "provide a",
    "providers a",
    "copies a",
    "copies --providers a",
    "crawl --tables",
    "closest a",
    "closest n8",
    "bootstrap",
    "quorum majority",
    "pause",
    "step 2",
    "resume",
    "be random:1",
    "be n0",
    "kill random:2",
    "spawn",
];

/// Replaces the placeholder `VALUE` in a command with a value of 10 kB.
fn expand_placeholder(line: &str) -> String {
    line.replace("VALUE", &"long ".repeat(2_000))
}

fn random_script(length: usize, seed: u64) -> Vec<String> {
    let mut rng = Rng::with_seed(seed);
    (0..length).map(|_| expand_placeholder(rng.choice(&RANDOM_COMMANDS).expect("the list is not empty"))).collect()
}

/// Splits a script whose lines are separated by `|`.
fn split_script(script: &str) -> Vec<String> {
    script.split('|').map(expand_placeholder).collect()
}

/// The state at the end of a live session.
struct FinalState {
    state: State,
    nodes: Vec<NodeLiveness>,
}

#[derive(Debug, PartialEq)]
struct NodeLiveness {
    peer: PeerId,
    is_alive: bool,
}

fn node_liveness(demo: &DemoNetwork) -> Vec<NodeLiveness> {
    demo.nodes
        .iter()
        .map(|node| NodeLiveness { peer: node.peer, is_alive: node.state == LifecycleState::Running })
        .collect()
}

/// Runs a script in a session that is recorded to `path`, and returns the final state.
///
/// Besides commands, the script may contain these directives:
///
/// - `wait 20` sleeps for 20 ms.
/// - `until replicate` waits for a query of that kind.
/// - `joined n3` waits until that node is running and has peers.
async fn record_session(config: session::Config, script: &[String], path: &Path) -> FinalState {
    let started = Instant::now();
    let file = fs::File::create(path).expect("failed to create file");
    let clock = Arc::new(move || Timestamp::from(started.elapsed()));
    let (Session { task, observed, demo, mut commands }, mut progress) = session::start(config, clock, |hub| {
        hub.start_json_output(file, |error| panic!("{error:?}")).map(|()| hub.subscribe_progress())
    })
    .expect("failed to start the writer thread");

    let state = || observed.current().borrow().clone();
    let has_started = || !demo.borrow().is_starting() && !state().listen_addresses.is_empty();
    wait_until_async(has_started, || "the session did not start".to_owned()).await;

    for line in script {
        if let Some(millis) = line.strip_prefix("wait ") {
            sleep(Duration::from_millis(millis.parse().expect("invalid duration"))).await;
        } else if let Some(kind) = line.strip_prefix("until ") {
            let has_query = || state().queries.iter().any(|query| query.kind.word() == kind);
            wait_until_async(has_query, || format!("`{line}` found no query")).await;
        } else if let Some(name) = line.strip_prefix("joined ") {
            let node_index = parse_node_index(name).expect("invalid node name");
            let mut demo = demo.clone();
            let joined = demo.wait_for(|demo| {
                let node = &demo.nodes[node_index];
                node.state == LifecycleState::Running && node.table_size > 10
            });
            let _ = timeout(test_timeout(), joined).await.unwrap_or_else(|_| panic!("`{line}` timed out"));
        } else {
            let current_state = state();
            let current_demo = demo.borrow().clone();
            let command = parse(
                line,
                current_demo.parser_context(&|word| resolve_peer_name(&current_state, &current_demo, word)),
            )
            .unwrap_or_else(|error| panic!("{line}: {error:?}"));
            let is_node_command = matches!(command, Command::Node(_));
            let Ok(command_id) = commands.submit(line.clone(), command) else { continue };

            // A query on a paused node cannot finish, so only its start is awaited.
            let deadline = Deadline::start();
            loop {
                deadline.check(|| format!("`{line}` has not ended"));
                match timeout(test_timeout(), progress.recv())
                    .await
                    .expect("timed out")
                    .expect("the session ended early")
                {
                    Progress::Ended(outcome) if outcome.command_id == command_id => break,
                    Progress::Started(id) if id == command_id && is_node_command && state().paused.is_some() => break,
                    Progress::Ended(_) | Progress::Started(_) => {}
                }
            }
        }
    }

    // A joining node is recorded as started before it runs, so wait until the live state has caught up.
    let mut demo_updates = demo.clone();
    let all_joined = demo_updates.wait_for(|demo| demo.nodes.iter().all(|node| node.state != LifecycleState::Waiting));
    let nodes =
        node_liveness(&timeout(test_timeout(), all_joined).await.expect("timed out").expect("the session ended early"));

    // Dropping the commands ends the session. The demo channel closes once every node has stopped.
    let hub = commands.hub.clone();
    drop(commands);
    let _ = timeout(test_timeout(), task).await.expect("timed out");
    if demo.borrow().exists() {
        let deadline = Deadline::start();
        while timeout(test_timeout(), demo_updates.changed()).await.expect("timed out").is_ok() {
            deadline.check(|| "the demo network is still running");
        }
    }

    let mut state_updates = observed.current();
    state_updates.mark_unchanged();
    assert_eq!(
        hub.finish(test_timeout()),
        session::ShutdownReport { is_output_complete: true, recording_warning: None }
    );
    assert!(!state_updates.has_changed().unwrap_or(false), "an event was reported after the end");

    FinalState { state: State::clone(&state()), nodes }
}

fn demo_config(nodes: usize, seed: u64) -> session::Config {
    session::Config::Demo(demo::Config::new(nodes, seed, node::Config::new(new_identity())))
}

fn isolated_config() -> session::Config {
    let listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("valid multiaddr")];
    session::Config::Node(node::Config { listen, mdns: node::MdnsChoice::Off, ..node::Config::new(new_identity()) })
}

/// Describes the parts of a state other than its queries, one line per item.
///
/// `State` does not implement `PartialEq`, so states are compared by these descriptions.
fn describe_state(state: &State) -> Vec<String> {
    let State {
        session,
        listen_addresses: listening,
        quorum,
        buckets,
        paused,
        requests,
        records,
        routing_changes: changes,
        ..
    } = state;
    let totals =
        [Direction::In, Direction::Out].map(|direction| RpcKind::ALL.map(|kind| requests.total(direction, kind)));

    let mut lines = vec![
        format!("session: {session:?}"),
        format!("listening: {listening:?}"),
        format!("quorum: {quorum:?}"),
        format!("buckets: {buckets:?}"),
        format!("paused: {paused:?}"),
        format!("changes: {changes:?}"),
        format!("request totals: {totals:?}"),
        format!("request pulse: {:?}", requests.activity),
        format!("removed records: {:?}", records.removed),
        format!("refused records: {:?}", records.refused),
        format!("stores: {:?}", records.schedule),
    ];
    lines.extend(requests.newest_first().map(|request| format!("request: {request:?}")));
    lines.extend(records.iter().map(|record| format!("record: {record:?}")));
    lines.extend(state.copy_history.iter().map(|copies| format!("copies: {copies:?}")));
    lines.extend(state.known_keys.iter().map(|key| format!("key: {key:?}")));
    lines.extend(state.peers.iter().map(|peer| format!("peer: {peer:?}")));
    lines.extend(state.notices.newest_first().map(|notice| format!("notice: {:?} {}", notice.at, notice.kind.text())));
    for (name, crawl) in [("last", &state.crawls.latest), ("previous", &state.crawls.previous)] {
        if let Some(crawl) = crawl {
            lines.push(format!("{name} crawl: {:?} {:?} {:?}", crawl.finished, crawl.peers, crawl.changes));
        }
    }
    lines
}

fn assert_same_state(expected: &State, actual: &State) {
    // Compare item by item, so that a failure shows only the first difference.
    let expected_lines = describe_state(expected);
    let actual_lines = describe_state(actual);
    for (expected, actual) in expected_lines.iter().zip(&actual_lines) {
        assert_eq!(expected, actual);
    }
    assert_eq!(expected_lines.len(), actual_lines.len());

    let without_lookups = |query: &Query| {
        let mut query = query.clone();
        query.lookups.clear();
        format!("{query:?}")
    };
    assert_eq!(expected.queries.len(), actual.queries.len());
    for (expected, actual) in expected.queries.iter().zip(actual.queries.iter()) {
        assert_eq!(expected.lookups, actual.lookups, "{}", expected.id);
        assert_eq!(without_lookups(expected), without_lookups(actual));
    }
}

/// Returns the text of all notices, newest first.
fn notice_texts(state: &State) -> Vec<String> {
    state.notices.newest_first().map(|notice| notice.kind.text()).collect()
}

fn golden_path(name: &str) -> PathBuf {
    Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name)
}

fn open_at_end(path: &Path) -> Player<ReplayModel> {
    let mut player = Player::open(path, ReplayModel::default()).expect("failed to open recording");
    player.seek_to_end();
    player
}

#[tokio::test(flavor = "multi_thread")]
async fn random_sessions_replay_to_same_state() {
    assert_random_sessions_replay(&[0, 5]).await;
}

/// Records and replays a random session per seed. Seeds below 5 use ever larger demo networks, and 5 uses a real node.
async fn assert_random_sessions_replay(seeds: &[u64]) {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    for &seed in seeds {
        let path = dir.path().join(format!("{seed}.jsonl"));
        let live = if seed == 5 {
            record_session(isolated_config(), &random_script(5, seed), &path).await
        } else {
            let node_count = 20 + 20 * usize::try_from(seed).expect("the seed is small");
            record_session(demo_config(node_count, seed), &random_script(25, seed), &path).await
        };
        assert_replay_matches(&live, &path, seed);
    }
}

/// Asserts that a recording replays to the live state, and that seeking to an event has the same result as playing up
/// to it.
fn assert_replay_matches(live: &FinalState, path: &Path, seed: u64) {
    let mut player = open_at_end(path);
    let event_count = player.position().events;
    assert_same_state(&live.state, player.state().state().expect("a node is selected"));
    assert_eq!(live.nodes, node_liveness(player.state().demo()));

    let mut rng = Rng::with_seed(seed);
    for _ in 0..3 {
        let target = rng.u64(1..=event_count);
        let mut sequential = Player::open(path, ReplayModel::default()).expect("failed to open recording");
        while sequential.position().events < target {
            assert!(sequential.step(), "the recording ended before event {target}");
        }
        player.seek_to_event(target);

        let expected = sequential.state().state().expect("a node is selected");
        let actual = player.state().state().expect("a node is selected");
        assert_same_state(expected, actual);
        assert_eq!(node_liveness(sequential.state().demo()), node_liveness(player.state().demo()));
    }
}

/// A script that runs every kind of query, including while paused and after switching nodes.
const ALL_QUERY_KINDS_SCRIPT: &str = "\
    put a b|get a|get nothing|provide a|providers a|closest a|closest n8|bootstrap|put long VALUE|\
    pause|get a|put x y|provide x|closest x|step|step 2|resume|pause|step|resume|remove a|unprovide a|mode client|\
    mode server|quorum 3|get nothing|put q r|quorum one|be n3|providers a|pause|get a|step|be n0|resume|be n3|resume|\
    latency 2ms|loss 5|partition n5-n9|put c d|heal|latency 0|loss 0|be n0|churn 600|wait 500|get a|churn off";

/// A script that stops, restarts and reselects nodes, including nodes that joined later.
const RESTART_SCRIPT: &str = "\
    put a b|be n3|get a|put c d|be n0|get c|kill n3|get c|be n3|restart n3|joined n3|be n3|get c|put e f|\
    be n4|kill n0 n3|restart n0|joined n0|be n0|get a|closest n3|spawn 2|joined n14|be n14|get a|joined n15|be n15|\
    kill n14|restart n14|joined n14|be n14|get e|be n0|kill --silent n15 n14|get a|restart n14-n15|joined n15|be n15|\
    put g h|restart n0|joined n0|be n0|get g";

async fn assert_script_replays(script: &str, seed: u64) {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("session.jsonl");
    let live = record_session(demo_config(14, seed), &split_script(script), &path).await;
    assert_replay_matches(&live, &path, seed);
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_shows_the_simulated_faults() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let cut_off = vec![vec![NodeIndex(3), NodeIndex(4)], vec![NodeIndex(7)]];
    for (script, partitions) in [("partition n3-n4|partition n7|loss 5", cut_off), ("loss 5|partition n3|heal", vec![])]
    {
        let path = dir.path().join(format!("{}.jsonl", partitions.len()));
        record_session(demo_config(12, 7), &split_script(script), &path).await;

        let faults = open_at_end(&path).state().demo().faults().cloned().expect("the faults should be recorded");

        assert_eq!((faults.loss_percent, &faults.partitions), (5, &partitions), "{script}");
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn replay_marks_changes_to_the_network_and_names_its_nodes() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    for (script, is_marked) in [("ping n3|heal", false), ("ping n3|kill n4", true)] {
        let path = dir.path().join(format!("{is_marked}.jsonl"));
        record_session(demo_config(12, 7), &split_script(script), &path).await;
        let player = open_at_end(&path);
        assert_eq!(player.overview().marks.contains(&TimelineMark::NetworkChange), is_marked, "{script}");

        let model = player.state();
        let state = model.state().expect("the recording should have a session");
        let texts: Vec<String> =
            state.notices.newest_first().map(|notice| model.demo().render(&notice.kind.message())).collect();
        assert!(texts.iter().any(|text| text.starts_with("n3: connected")), "{texts:?}");
    }
}

/// Kademlia republishes and replicates records on timers. Short intervals make those queries happen during the test.
#[tokio::test(flavor = "multi_thread")]
async fn automatic_queries_are_replayed() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("clock.jsonl");
    let mut node = node::Config::new(new_identity());
    node.republish_interval = Duration::from_secs(1);
    let config = session::Config::Demo(demo::Config::new(4, 3, node));

    // A holder skips replication if another holder has just done it, so the script leaves only one holder running.
    let script = "put a b|provide a|until republish|until reprovide|be n1|kill n0 n2-n3|until replicate|restart n2|\
        wait 500|be n2|get a";
    let live = record_session(config, &split_script(script), &path).await;
    assert_replay_matches(&live, &path, 3);
}

/// A minimal replay target that collects the text of each notice.
///
/// Notices whose text is a round number count as milestones, so that tests can seek to them.
#[derive(Clone, Default)]
struct NoticeLog(Vec<String>);

impl Replayable for NoticeLog {
    fn apply(&mut self, event: Event, _: Timestamp) -> Milestone {
        let Event::Notice { warning: Warning::Recorded(text) } = event else { return Milestone::default() };
        let number: u64 = text.parse().unwrap_or(1);
        self.0.push(text);
        Milestone {
            query_started: number.is_multiple_of(1_000),
            round_ended: number.is_multiple_of(10),
            query_failed: number.is_multiple_of(7_000),
            ..Milestone::default()
        }
    }

    fn add_notice(&mut self, text: String, _: Timestamp) {
        self.0.push(text);
    }
}

/// Writes a recording of numbered notices, one per millisecond.
fn write_notices(path: &Path, count: u64) {
    let mut file = std::io::BufWriter::new(fs::File::create(path).expect("failed to write file"));
    let mut encoder = Encoder::default();
    for number in 1..=count {
        let event = Event::Notice { warning: Warning::Recorded(number.to_string()) };
        file.write_all(encoder.encode(Timestamp(number * 1_000), &event, &Derived::Nothing))
            .expect("failed to write file");
    }
}

/// Returns the line of a recording that holds a numbered notice.
fn notice_line(number: u64) -> String {
    format!("{{\"t\":{number},\"event\":\"notice\",\"text\":\"{number}\"}}\n")
}

/// Plays a recording to its end and returns all notices, including those about damaged lines.
fn replay_notices(path: &Path) -> Vec<String> {
    let mut player = Player::open(path, NoticeLog::default()).expect("failed to open recording");
    player.seek_to_end();
    player.state().0.clone()
}

/// Returns the number of events played so far, after asserting that exactly those were applied, in order.
fn verified_position(player: &Player<NoticeLog>) -> u64 {
    let notices = &player.state().0;
    for (index, text) in notices.iter().enumerate() {
        assert_eq!(*text, (index + 1).to_string());
    }

    let position = player.position().events;
    assert_eq!(position, notices.len() as u64);
    position
}

#[test]
fn time_of_day_is_exact_in_each_run_although_the_node_starts_late() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("runs.jsonl");
    let peer = PeerId::random();
    // The start of each run, the time of its first event, and its node.
    let runs = [(100, 8, peer), (300, 5, peer), (500, 2, PeerId::random()), (700, 9, peer)];
    let mut lines = Vec::new();
    for (start, delay, peer) in runs {
        let started = Some(SystemTime::UNIX_EPOCH + Duration::from_secs(start));
        let event = NodeEvent::Session(SessionInfo { started, up: Some(Duration::ZERO), ..SessionInfo::new(peer) });
        let at = Timestamp(delay * 1_000_000);
        lines.extend_from_slice(Encoder::default().encode(at, &event.into(), &Derived::Nothing));
    }
    fs::write(&path, lines).expect("failed to write file");

    let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
    let mut moments = Vec::new();
    for (start, delay, peer) in runs {
        assert!(player.step());
        // A node keeps the notices of its earlier runs, so their times must stay right as well.
        moments.retain(|(_, _, earlier_peer)| *earlier_peer == peer);
        moments.push((player.position().time, SystemTime::UNIX_EPOCH + Duration::from_secs(start + delay), peer));
        for (at, expected, _) in &moments {
            assert_eq!(player.state().state().and_then(|state| state.wall_clock_at(*at)), Some(*expected));
        }
    }
}

#[test]
fn gzipped_recording_plays_even_if_truncated() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let plain = dir.path().join("plain");
    let gzip_path = dir.path().join("packed");
    write_notices(&plain, 5_000);
    fs::write(&gzip_path, gzip(&fs::read(&plain).expect("failed to read file"))).expect("failed to write file");

    let mut player = Player::open(&gzip_path, NoticeLog::default()).expect("failed to open recording");
    player.seek_to_end();
    assert_eq!(verified_position(&player), 5_000);

    let compressed = fs::read(&gzip_path).expect("failed to read file");
    fs::write(&gzip_path, &compressed[..compressed.len() / 2]).expect("failed to write file");
    let mut player = Player::open(&gzip_path, NoticeLog::default()).expect("the first lines should be readable");
    player.seek_to_end();
    let event_count = player.position().events;
    assert!(event_count > 100, "only {event_count} events were played");
}

#[test]
fn recording_plays_with_any_encoding_and_line_ending() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("saved.jsonl");
    let plain: String = (1..=3).map(notice_line).collect();
    let with_bom = format!("\u{feff}{plain}");
    let to_utf16 =
        |text: &str, to_bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(to_bytes).collect::<Vec<u8>>();

    for bytes in [
        plain.clone().into_bytes(),
        with_bom.clone().into_bytes(),
        format!("\n \n{plain}\n").into_bytes(),
        plain.replace('\n', "\r\n").into_bytes(),
        plain.replace('\n', "\r").into_bytes(),
        plain.replace('\n', "  \n").into_bytes(),
        format!("{}\u{feff}{}{}", notice_line(1), notice_line(2), notice_line(3)).into_bytes(),
        to_utf16(&with_bom, u16::to_le_bytes), // Windows PowerShell writes this when it redirects `run --json`.
        to_utf16(&with_bom, u16::to_be_bytes),
        to_utf16(&with_bom.replace('\n', "\r\n"), u16::to_le_bytes),
    ] {
        for content in [&bytes, &gzip(&bytes)] {
            fs::write(&path, content).expect("failed to write file");
            assert_eq!(replay_notices(&path), ["1", "2", "3"], "{:?}", String::from_utf8_lossy(&bytes));
        }
    }
}

#[test]
fn lines_after_gzip_member_are_played() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("both.jsonl.gz");
    for (rest, expected) in [
        (notice_line(3).into_bytes(), &["1", "2", "3"][..]),
        (gzip(notice_line(3).as_bytes()), &["1", "2", "3"]),
        (vec![0; 512], &["1", "2"]), // Trailing zeros are padding.
    ] {
        let content = [gzip(notice_line(1).as_bytes()), gzip(notice_line(2).as_bytes()), rest].concat();
        fs::write(&path, content).expect("failed to write file");
        assert_eq!(replay_notices(&path), expected);
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(bytes).expect("writing to memory cannot fail");
    writer.finish().expect("writing to memory cannot fail")
}

/// Returns the example recording from the manual.
fn manual_example() -> String {
    let manual = include_str!("../../../docs/reference/events.md").replace("\r\n", "\n");
    let (_, rest) = manual.split_once("<!-- lines -->\n").expect("the start marker is missing");
    let (example, _) = rest.split_once("<!-- end -->").expect("the end marker is missing");
    example.trim_start().to_owned()
}

#[test]
fn recording_in_manual_can_be_played() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("manual.jsonl");
    fs::write(&path, manual_example()).expect("failed to write file");

    let player = open_at_end(&path);
    let state = player.state().state().expect("a node is selected");
    let query = state.queries.iter().next().expect("the recording has a query");
    assert!(query.is_successful(), "{:?}", query.verdict);
    assert_eq!(query.best_value(), Some((&b"hello"[..], 1)));
    assert_eq!(state.notices.newest_first().count(), 2, "the example should cause no warnings");
}

/// JSON libraries of other languages write `20.0` for an integer, `null` for a missing field, and `NaN`.
#[test]
fn invalid_field_does_not_discard_rest_of_line() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("foreign.jsonl");
    let lines = r#"{"t":0.0,"event":"session","version":1.0,"peer":"ME","protocol":"/ipfs/kad/1.0.0","k":20.0,"alpha":3,"mode":"server","nodes":0,"started":null}
{"t":1,"event":"query_started","query":1.0,"kind":"get","key":{"text":"a"},"cause":"command","n":1,"known":["OTHER"]}
{"t":1.1,"event":"rpc","direction":"out","kind":"GET_VALUE","phase":"asked","peer":"OTHER","query":1,"late":null}
{"t":1.2,"event":"rpc","direction":"out","kind":"GET_VALUE","phase":"answered","peer":"OTHER","query":1,"closer":null,"unroutable":NaN}
{"t":1.2,"event":"record_found","query":1,"peer":"OTHER","value":{"hex":"0g"}}
{"t":1.3,"event":"query_finished","query":1,"asked":1,"answered":1,"failed":0}
"#;
    fs::write(&path, lines.replace("ME", LOCAL_PEER).replace("OTHER", REMOTE_PEER)).expect("failed to write file");

    let player = open_at_end(&path);
    let state = player.state().state().expect("a node is selected");
    let query = state.queries.iter().next().expect("the recording has a query");
    let verdict = query.verdict.as_ref().expect("the query has ended");
    assert!(verdict.is_ok(), "{}", verdict.text);
    assert!(verdict.text.contains("0g"), "{}", verdict.text);
    assert_eq!(query.lookup().expect("a query has a lookup").peers.len(), 1);

    let notices = notice_texts(state);
    assert!(notices.iter().any(|text| text.starts_with("line 5: value: 0g is not pairs of hex digits")), "{notices:?}");
}

/// Python writes times with a UTC offset or without a time zone, and a lone surrogate for a byte that is not valid
/// UTF-8. Spreadsheets put numbers in quotes.
#[test]
fn lines_written_by_other_tools_are_accepted() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("foreign.jsonl");
    let expected = humantime::parse_rfc3339("2026-12-23T03:57:44Z").expect("valid time");
    for started in [
        "2026-12-23T03:57:44Z",
        "2026-12-23T05:57:44+02:00",
        "2026-12-23T05:57:44.000000+0200",
        "2026-12-22 22:27:44-05:30",
        "2026-12-23T03:57:44",
        "2026-12-23T03:57:44.000000",
    ] {
        let lines = format!(
            r#"{{"t":NaN,"event":"session","version":"1","peer":"{LOCAL_PEER}","protocol":"/ipfs/kad/1.0.0","k":"20","alpha":"3","mode":"Server ","nodes":"0","mdns":"False","started":"{started}",}},
{{"t":1,"event":"query_started","query":1,"kind":"get","key":{{"text":"caf\udce9 \ud83d\ude00"}},"cause":"command","n":1,"known":[]}}
{{"t":NaN,"event":"notice","text":"5"}}
"#
        );
        fs::write(&path, lines).expect("failed to write file");

        let player = open_at_end(&path);
        let state = player.state().state().expect("a node is selected");
        assert_eq!(state.session.started, Some(expected), "{started}");
        assert_eq!(state.session.k, 20);
        let query = state.queries.iter().next().expect("the recording has a query");
        assert_eq!(query.key.to_string(), "caf\u{fffd} 😀");
        assert_eq!(notice_texts(state), ["line 3: missing field `t`"]);
    }
}

#[test]
fn lines_before_first_event_are_skipped() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("late.jsonl");
    for (preamble, warnings) in [
        (&b"Starting the node ...\n"[..], &["line 1: column 1: expected value"][..]),
        (&[0; 4096], &["line 1: skipped 4096 zeros at the start of the line, possibly left by a power failure"]),
        (b"\0\0\n\n", &["line 1: skipped 2 zeros at the start of the line, possibly left by a power failure"]),
    ] {
        fs::write(&path, [preamble, notice_line(1).as_bytes()].concat()).expect("failed to write file");
        let mut notices = replay_notices(&path);
        notices.sort();
        assert_eq!(notices, [&["1"], warnings].concat());
    }
}

#[test]
fn replaying_a_script_suggests_the_run_command() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("lecture.kad");
    fs::write(&path, "# A value is stored.\nput a b\n").expect("failed to write file");
    let error = replay::open(&path, false, &|_| ()).err().expect("a script is not a recording").to_string();
    assert!(error.starts_with("this is a script, not a recording; run it with `kadscope run FILE`"), "{error}");
}

#[test]
fn damaged_lines_are_reported_and_rest_plays() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("broken.jsonl");
    for (damaged_line, expected) in [
        (&b"{\"t\":1,\"event\":\"moonrise\"}\n"[..], "line 2 skipped: unknown event \"moonrise\""),
        (b"nonsense\n", "line 2: column 2: expected ident"),
        (b"\0\x01\n", "line 2: column 1: expected value"),
        (b"{\"t\":1,\"event\":\"notice\"}\n", "line 2: missing field `text`"),
        (b"{\"t\":1,\"event\":\"notice\",\"text\":\"gr\xfcn\"}\n", "gr\u{fffd}n"), // Only the invalid byte is lost.
    ] {
        fs::write(&path, [notice_line(1).as_bytes(), damaged_line, notice_line(3).as_bytes()].concat())
            .expect("failed to write file");
        assert_eq!(replay_notices(&path), ["1", expected, "3"]);
    }

    fs::write(&path, format!("{}\n{}", notice_line(1), notice_line(3).trim_end())).expect("failed to write file");
    assert_eq!(replay_notices(&path), ["1", "3"], "the last line needs no line ending");

    fs::write(&path, format!("{}{}", notice_line(1), &notice_line(3)[..20])).expect("failed to write file");
    assert_eq!(replay_notices(&path), ["1", "line 2 is truncated; the recording ends here"]);
}

#[test]
fn unknown_events_are_reported_once() {
    let example = manual_example();
    let header = example.lines().next().expect("the example is not empty");
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("later.jsonl");
    let notices_for = |lines: &[&str]| {
        fs::write(&path, lines.join("\n") + "\n").expect("failed to write file");
        notice_texts(open_at_end(&path).state().state().expect("a node is selected"))
    };

    // A newer format version causes a warning.
    let newer_header = header.replace("\"version\":1", "\"version\":2");
    let expected = "line 1: written by a newer kadscope (format version 2; this build supports 1), so unknown data is \
                    skipped";
    assert_eq!(notices_for(&[&newer_header]), [expected]);

    // An unknown field is ignored silently.
    let extended_header = header.replace("\"event\"", "\"mood\":{\"good\":[1,null]},\"event\"");
    assert_eq!(notices_for(&[&extended_header]), Vec::<String>::new());

    // Each kind of unknown event is reported at its first occurrence.
    let moonrise = r#"{"t":1,"event":"moonrise","phase":"full"}"#;
    let sunrise = r#"{"t":1,"event":"sunrise"}"#;
    let skipped = |line_number: u8, name: &str| format!("line {line_number} skipped: unknown event \"{name}\"");
    let mut notices = notices_for(&[header, moonrise, moonrise, sunrise, moonrise]);
    notices.sort();
    assert_eq!(notices, [skipped(2, "moonrise"), skipped(4, "sunrise")]);

    // The fields of an unknown event are not validated, and the event may precede the header.
    let with_invalid_size = r#"{"t":1,"event":"moonrise","size":"big"}"#;
    assert_eq!(notices_for(&[header, with_invalid_size]), [skipped(2, "moonrise")]);
    assert_eq!(notices_for(&[moonrise, header]), [skipped(1, "moonrise")]);
}

#[test]
fn warnings_are_repeated_after_seeking_back() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("unknown.jsonl");
    let unknown = "{\"t\":2,\"event\":\"moonrise\"}\n";
    fs::write(&path, format!("{}{}{unknown}{}", notice_line(1), notice_line(2), notice_line(3)))
        .expect("failed to write file");

    let mut player = Player::open(&path, NoticeLog::default()).expect("failed to open recording");
    while player.step() {}
    let first_pass = player.state().0.clone();

    player.seek_to_event(1);
    while player.step() {}
    assert_eq!(player.state().0, first_pass);
}

#[test]
fn gigabyte_long_line_is_skipped() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("long.jsonl");
    let mut file = fs::File::create(&path).expect("failed to write file");
    file.write_all(notice_line(1).as_bytes()).expect("failed to write file");
    // The file is sparse, so it takes almost no disk space.
    file.set_len(1 << 30).expect("failed to extend file");
    let mut file = fs::OpenOptions::new().append(true).open(&path).expect("failed to open file");
    file.write_all(format!("\n{}", notice_line(3)).as_bytes()).expect("failed to write file");
    assert_eq!(replay_notices(&path), ["1", "line 2 skipped: longer than 16 MiB", "3"]);
}

#[test]
fn files_that_are_not_recordings_are_refused_with_reason() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("file");
    let open_error = |path: &Path| match Player::open(path, NoticeLog::default()) {
        Ok(_) => panic!("{} was accepted as a recording", path.display()),
        Err(error) => error.to_string(),
    };
    let error_for = |content: &[u8]| {
        fs::write(&path, content).expect("failed to write file");
        open_error(&path)
    };

    assert_eq!(open_error(dir.path()), "this is a directory");
    assert_eq!(open_error(&path), format!("cannot read the file: {}", common::file_not_found_message()));
    assert_eq!(error_for(b""), "the file is empty");
    assert_eq!(error_for(b"\x7fELF\0\x01\x02\n"), "not a recording: line 1: column 1: expected value");

    let error = error_for(b"\x1f\x8b\0\0\x01\x02");
    assert!(error.starts_with("the gzip file is damaged: "), "{error}");

    let export_error = "not a recording: expected one JSON object per line, but this looks like an export";
    for (content, expected) in [
        (&b"\x28\xb5\x2f\xfd\x24"[..], "the file is compressed with zstd; decompress it first with `unzstd FILE`"),
        (b"\xfd7zXZ\0\0\x04", "the file is compressed with xz; decompress it first with `unxz FILE`"),
        (b"{\r\n  \"alpha\": 3,\r\n", export_error),
        (b"\xef\xbb\xbfpeer,name,reach,address\n", export_error),
        (b"digraph {\n", export_error),
        (b"<svg xmlns=\"http://www.w3.org/2000/svg\">", export_error),
        (b"\xef\xbb\xbf\n", "the file is empty"),
    ] {
        let error = error_for(content);
        assert!(error.starts_with(expected), "{error}");

        // The gzipped file gets the same message, except that a file compressed twice may fail with any error.
        let error = error_for(&gzip(content));
        let is_compressed_twice = expected.starts_with("the file is compressed");
        assert!(error.starts_with(expected) || is_compressed_twice, "{error}");
    }
}

#[test]
fn million_character_id_is_refused_quickly() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("long.jsonl");
    // Decoding an ID of this length would take half a minute.
    let id = "1z".repeat(500_000);
    let expired = format!("{{\"t\":2,\"event\":\"peer_expired\",\"peer\":\"{id}\"}}\n");
    let listening = format!("{{\"t\":2,\"event\":\"listening\",\"address\":\"/ip4/127.0.0.1/tcp/1/p2p/{id}\"}}\n");
    fs::write(&path, format!("{}{expired}{listening}{}", notice_line(1), notice_line(4)))
        .expect("failed to write file");

    let notices = replay_notices(&path);
    assert_eq!(notices.len(), 4, "{notices:?}");
    assert!(notices[1].starts_with("line 2: peer: 1z1z"), "{notices:?}");
    assert!(notices[2].starts_with("line 3: address: /ip4/"), "{notices:?}");
}

/// A number of bytes that exceeds the buffer of a pipe.
#[cfg(unix)]
const PIPE_OVERFLOW_BYTES: usize = 200_000;

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn record_off_does_not_block_while_writing() {
    use kadscope_engine::{command::SessionCommand, event::verdict::OutcomeCode};

    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let pipe = dir.path().join("pipe");
    let status = std::process::Command::new("mkfifo").arg(&pipe).status().expect("failed to run mkfifo");
    assert!(status.success(), "mkfifo failed: {status}");

    // Opening a pipe for reading blocks until it has a writer, but opening it for both never blocks.
    let placeholder = fs::OpenOptions::new().read(true).write(true).open(&pipe).expect("failed to open the pipe");
    let reader = fs::File::open(&pipe).expect("failed to open the pipe");
    drop(placeholder);

    let Session { mut commands, .. } = common::start_session(isolated_config());
    let hub = commands.hub.clone();
    let mut progress = hub.subscribe_progress();
    let mut perform_record = |file| {
        session::run_file_command(
            &mut commands,
            "record".to_owned(),
            SessionCommand::Record { file, last: None },
            export::Renderers { document: &|_, _| Ok(String::new()), screen: &|_| String::new() },
        )
    };

    let answer = perform_record(Some(pipe)).answer.expect("starting a recording should finish at once");
    assert!(answer.is_ok(), "{answer:?}");
    assert!(matches!(within_deadline("a result", progress.recv()).await, Some(Progress::Ended(_))));

    // Fill the pipe, so that `record off` cannot finish until the reader drains it.
    hub.emit(Event::Notice { warning: Warning::Recorded("long ".repeat(PIPE_OVERFLOW_BYTES / 5)) });
    let receipt = perform_record(None);
    assert_eq!(receipt.answer, None, "the result comes once everything is written");
    assert!(progress.try_recv().is_err());

    let recorded = std::io::read_to_string(reader).expect("failed to read the pipe");
    let Some(Progress::Ended(outcome)) = within_deadline("a result", progress.recv()).await else {
        panic!("`record off` did not finish")
    };
    assert_eq!(outcome.command_id, receipt.command_id);
    assert_eq!(outcome.code, OutcomeCode::Ok, "{outcome:?}");

    assert!(recorded.len() > PIPE_OVERFLOW_BYTES, "only {} bytes were written", recorded.len());
    assert!(recorded.ends_with("}\n"), "the last line is incomplete");
}

/// The main fields of a `query_finished` event.
struct FinishedQuery {
    time: Timestamp,
    id: u64,
    ok: bool,
}

/// Reads the finished queries from a gzipped recording, without using kadscope's own parser.
fn finished_queries(path: &Path) -> Vec<FinishedQuery> {
    let file = fs::File::open(path).expect("failed to open file");
    let text = std::io::read_to_string(flate2::read::GzDecoder::new(file)).expect("failed to decompress file");

    text.lines()
        .map(parse_json)
        .filter(|line| line["event"] == "query_finished")
        .map(|line| {
            let time = Duration::from_secs_f64(line["t"].as_f64().expect("`t` is a number"));
            FinishedQuery {
                // Round to the nearest microsecond.
                time: Timestamp::from(time + Duration::from_nanos(500)),
                id: line["query"].as_u64().expect("`query` is an integer"),
                ok: line["ok"].as_bool().expect("`ok` is a boolean"),
            }
        })
        .collect()
}

fn parse_json(text: &str) -> Value {
    serde_json::from_str(text).expect("valid JSON")
}

/// Returns the document that `export` would write.
fn export_json(state: &State, demo: &DemoNetwork, now: Timestamp) -> Value {
    let document = export::render_document(Path::new("now.json"), state, demo, now, None);
    parse_json(&document.expect("a JSON export needs no crawl"))
}

/// Returns each query of the golden recordings with a label, as exported at the moment it finished.
///
/// One recording is of a demo network. The other is of a node with one js-libp2p peer and one unreachable peer.
fn golden_queries() -> Vec<(String, Value)> {
    let mut queries = Vec::new();
    for (name, query_count) in [("practice", 24), ("real", 17)] {
        let path = golden_path(&format!("{name}.jsonl.gz"));
        let finished = finished_queries(&path);
        assert_eq!(finished.len(), query_count, "{name}");

        let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
        for FinishedQuery { time, id, ok } in finished {
            player.seek_to_time(time);
            let past = player.state();
            let mut document = export_json(past.state().expect("a node is selected"), past.demo(), time);

            let exported = document["queries"].as_array_mut().expect("`queries` is an array");
            let query = exported.iter_mut().find(|query| query["query"] == id).expect("the query is exported").take();
            assert_eq!(query["ok"], ok, "{name} {id} differs from the recording");
            queries.push((format!("{name} {id}"), query));
        }
    }
    queries
}

/// Formats the outcome and the counts of an exported query as one line.
fn format_query_facts(label: &str, query: &Value) -> String {
    let string = |field: &str| query[field].as_str().expect("the field is a string").to_owned();
    let array = |field: &str| query[field].as_array().expect("the field is an array");
    let value = |field: &str| format!("{field} {}", query[field]);
    let length = |field: &str| format!("{field} {}", array(field).len());
    let count_per_item = |field: &str, item_field: &str| {
        let counts: Vec<_> = array(field)
            .iter()
            .map(|item| match &item[item_field] {
                Value::Array(elements) => elements.len().to_string(),
                count => count.to_string(),
            })
            .collect();
        format!("{field} [{}]", counts.join(" "))
    };

    let mut facts = vec![label.to_owned(), string("kind"), string("outcome")];
    facts.extend(["ok", "asked", "answered", "failed", "late"].map(value));
    facts.extend(["stored", "providers"].map(length));
    facts.extend(["more_providers", "without_address"].map(value));
    facts.push(count_per_item("values", "holders"));
    facts.push(count_per_item("lookups", "rounds"));
    facts.join(", ")
}

/// Compares lines with a file that, unlike a snapshot, no command rewrites.
fn assert_promise_is_kept(name: &str, lines: &[String]) {
    let file = fs::read_to_string(golden_path(name)).expect("failed to read the file");
    let broken: Vec<&str> = file.lines().filter(|promised| !lines.iter().any(|line| line == promised)).collect();
    assert!(broken.is_empty(), "other programs depend on these lines:\n{}", broken.join("\n"));
    let new: Vec<&str> =
        lines.iter().map(String::as_str).filter(|line| !file.lines().any(|old| old == *line)).collect();
    assert!(new.is_empty(), "add these lines to tests/golden/{name}:\n{}", new.join("\n"));
}

#[test]
fn golden_queries_keep_their_outcomes_and_counts() {
    let lines: Vec<_> = golden_queries().iter().map(|(label, query)| format_query_facts(label, query)).collect();
    assert_promise_is_kept("golden_facts.txt", &lines);
}

#[test]
fn golden_sentences_match_snapshots() {
    let lines: Vec<_> = golden_queries()
        .iter()
        .map(|(label, query)| format!("{label}: {}", query["verdict"].as_str().expect("`verdict` is a string")))
        .collect();
    insta::assert_snapshot!("golden_sentences", lines.join("\n"));
}

/// Records the JSON type of `value` and of everything nested in it, keyed by path.
fn collect_field_types(types: &mut BTreeMap<String, BTreeSet<&'static str>>, path: &str, value: &Value) {
    let type_name = match value {
        Value::Null => "null",
        Value::Bool(_) => "flag",
        Value::Number(_) => "number",
        Value::String(_) => "text",
        Value::Array(items) => {
            for item in items {
                collect_field_types(types, &format!("{path}[]"), item);
            }
            "list"
        }
        Value::Object(fields) => {
            for (name, field) in fields {
                collect_field_types(types, &format!("{path}.{name}"), field);
            }
            return;
        }
    };
    types.entry(path.to_owned()).or_default().insert(type_name);
}

#[test]
fn export_keeps_its_fields() {
    let mut field_types = BTreeMap::new();
    let every_event = Path::new(env!("CARGO_MANIFEST_DIR")).join("engine/testdata/every-event.jsonl");
    for path in [every_event, golden_path("practice.jsonl.gz"), golden_path("real.jsonl.gz")] {
        let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
        for second in 0..60 {
            let now = Timestamp::from(Duration::from_secs(second));
            player.seek_to_time(now);
            let past = player.state();
            if let Some(state) = past.state() {
                collect_field_types(&mut field_types, "", &export_json(state, past.demo(), now));
            }
        }
    }

    let lines: Vec<_> = field_types
        .into_iter()
        .map(|(path, types)| format!("{path}: {}", Vec::from_iter(types).join(" or ")))
        .collect();
    assert_promise_is_kept("export_fields.txt", &lines);
}

/// Runs a script with `kadscope run` in a demo network of 12 nodes.
fn run_in_small_demo(script: &[&str]) -> Output {
    kadscope()
        .args(["run", "--demo", "12", "--seed", "7"])
        .args(script.iter().flat_map(|line| ["-c", line]))
        .run_to_end()
        .expect("failed to start the process")
}

#[test]
fn record_last_includes_earlier_events() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let recording_path = dir.path().join("late.jsonl");
    let export_path = dir.path().join("now.json");
    let record = format!("record {} --last 5m", recording_path.display());
    let export = format!("export {} --last 5m", export_path.display());

    let output = run_in_small_demo(&["put a b", "get nothing", &record, "get a", "record off", &export]);
    let stdout = String::from_utf8_lossy(&output.stdout);
    assert!(stdout.contains(" lines to "), "{stdout}");

    let mut player = Player::open(&recording_path, ReplayModel::default()).expect("failed to open recording");
    player.seek_to_time(Timestamp(u64::MAX));
    let state = player.state().state().expect("a node is selected");
    let verdicts: Vec<_> = state.queries.iter().filter_map(Query::format_result).collect();
    for (command, expected) in
        [("put a", "acknowledged by 11 of 11"), ("get a", "get a: b"), ("get nothing", "not found")]
    {
        let verdict = verdicts.iter().find(|verdict| verdict.starts_with(command));
        assert!(verdict.is_some_and(|verdict| verdict.contains(expected)), "{command}: {verdicts:?}");
    }
    assert_eq!(state.buckets.entry_count(), 11);
    let notices = notice_texts(state);
    assert!(!notices.iter().any(|text| text.contains("line ")), "a line is damaged: {notices:?}");

    let document = parse_json(&fs::read_to_string(&export_path).expect("failed to read file"));
    let lines = document["lines"].as_array().expect("the export should contain recent events");
    let count_events = |event: &str| lines.iter().filter(|line| line["event"] == event).count();
    assert_eq!(count_events("query_started"), 3);
    assert_eq!(count_events("query_finished"), 3);
    assert_eq!(count_events("node_started"), 12);
}

#[test]
fn record_last_starts_with_nodes_that_were_running_at_that_time() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("late.jsonl");
    let record = format!("record {} --last 5m", path.display());
    let output = run_in_small_demo(&["put a b", "kill n5", "spawn 1", &record, "record off"]);
    assert!(output.status.success(), "{}", String::from_utf8_lossy(&output.stdout));

    let lines: Vec<_> = fs::read_to_string(&path).expect("failed to read file").lines().map(parse_json).collect();
    let first_command = lines.iter().position(|line| line["event"] == "command").expect("a command is recorded");
    let (preamble, rest) = lines.split_at(first_command);

    let mut initial = node_events(preamble);
    initial.sort_by_key(|event| event.rsplit('n').next().and_then(|node_index| node_index.parse::<u8>().ok()));
    let expected: Vec<_> = (0..12).map(|node_index| format!("node_started n{node_index}")).collect();
    assert_eq!(initial, expected);

    let later = node_events(rest);
    let (stopped, started) = later.split_first().expect("a node was stopped");
    assert_eq!(stopped, "node_stopped n5");
    // On a busy machine, the new node may start only after the recording has ended.
    assert!(started.is_empty() || started == ["node_started n12"], "n12 should start at most once: {started:?}");
}

/// Returns the starts and stops of demo nodes, in the form `node_started n3`.
fn node_events(lines: &[Value]) -> Vec<String> {
    lines
        .iter()
        .filter_map(|line| match (line["event"].as_str(), line["name"].as_str()) {
            (Some(event @ ("node_started" | "node_stopped")), Some(name)) => Some(format!("{event} {name}")),
            _ => None,
        })
        .collect()
}

#[test]
fn start_of_large_network_is_recorded_in_few_lines() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let early = dir.path().join("early.jsonl");
    let late = dir.path().join("late.jsonl");
    let record = format!("record {}", late.display());
    let output = kadscope()
        .args(["run", "--demo", "12000", "--seed", "7", "-c", "kill n5", "-c", "record off", "-c", &record])
        .args(["-c", "put a b", "--record"])
        .arg(&early)
        .run_to_end()
        .expect("failed to start the process");
    assert!(output.status.success(), "{output:?}");

    for path in [early, late] {
        let text = fs::read_to_string(&path).expect("failed to read file");
        let started = text.lines().filter(|line| line.contains(r#""event":"network_started""#)).count();
        assert!((2..=3).contains(&started), "{started} network_started events");
        assert!(!text.contains("node_started"), "nodes should not be listed one by one");

        let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
        player.seek_to_time(Timestamp(u64::MAX));
        let demo = player.state().demo();
        assert_eq!(demo.nodes.len(), 12_000, "{}", path.display());
        assert_eq!(demo.running_nodes().count(), 11_999, "{}", path.display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_during_start_lists_each_node_once() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("early.jsonl");
    let result = session::start(demo_config(40, 7), Arc::new(Default::default), |hub| {
        Ok::<_, std::convert::Infallible>(hub.clone())
    });
    let Ok((Session { demo, task, .. }, hub)) = result;
    hub.start_recording(&path, None, None).expect("failed to write file");

    let is_ready = |demo: &DemoNetwork| !demo.is_starting() && demo.running_nodes().count() == 40;
    timeout(test_timeout(), demo.clone().wait_for(is_ready))
        .await
        .expect("timed out")
        .expect("the session ended early");

    let read_recording = || fs::read_to_string(&path).expect("failed to read file");
    let count_starts = || read_recording().lines().filter(|line| line.contains(r#""event":"node_started""#)).count();
    wait_until_async(|| count_starts() >= 40, || "every start should be recorded".to_owned()).await;
    task.abort();
    assert_eq!(hub.finish(test_timeout()).recording_warning, None);

    let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
    player.seek_to_time(Timestamp(u64::MAX));
    assert_eq!(player.state().demo().running_nodes().count(), 40);
    assert_eq!(count_starts(), 40, "each node is listed once");
    assert!(
        read_recording().starts_with("{\"t\":0.000000,\"event\":\"session\""),
        "the session event should come first"
    );
}

#[test]
fn guests_join_and_leave_in_replay() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("guests.jsonl");
    let staying = numbered_peer(2);
    let leaving = numbered_peer(3);
    let address: Multiaddr = "/ip4/10.0.0.9/tcp/4001".parse().expect("valid multiaddr");
    let events = [
        Event::Node(NodeEvent::Session(SessionInfo { nodes: 1, ..SessionInfo::new(numbered_peer(1)) })),
        Event::GuestJoined { peer: staying, address: address.clone() },
        Event::GuestJoined { peer: leaving, address },
        Event::GuestLeft { peer: leaving, failure: Failure::Refused },
    ];
    write_events(&path, events.iter().map(|event| (Timestamp(0), event)));

    let mut player = Player::open(&path, ReplayModel::default()).expect("failed to open recording");
    player.seek_to_time(Timestamp(u64::MAX));
    let guests = &player.state().demo().guests;
    assert_eq!(guests.present().collect::<Vec<_>>(), [&staying]);
    assert_eq!(guests.iter().len(), 2);

    let state = player.state().state().expect("a node is selected");
    let text = state.notices.last().expect("a notice is shown").kind.text();
    assert!(text.ends_with("is unreachable: connection refused"), "{text}");
}

fn numbered_peer(number: u8) -> PeerId {
    PeerId::from_bytes(&[0, 1, number]).expect("the bytes are an identity multihash")
}

fn write_events<'a>(path: &Path, events: impl Iterator<Item = (Timestamp, &'a Event)>) {
    let mut encoder = Encoder::default();
    let mut bytes = Vec::new();
    for (time, event) in events {
        bytes.extend_from_slice(encoder.encode(time, event, &Derived::Nothing));
    }
    fs::write(path, bytes).expect("failed to write file");
}

/// On a slow machine, the initial snapshot of the node is recorded before the first caption.
#[tokio::test]
async fn lecture_with_late_caption_waits_for_first_key_press() {
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("lecture.jsonl");
    let events = [
        Event::Node(NodeEvent::Session(SessionInfo { nodes: 1, ..SessionInfo::new(numbered_peer(1)) })),
        Event::Node(NodeEvent::Requests(Box::default())), // This event ends the snapshot.
        Event::Node(NodeEvent::RoutingTable { buckets: Vec::new() }),
        Event::Caption(kadscope_engine::event::Caption::plain("1 of 1  Where is it stored?").into()),
        Event::Command { command_id: CommandId(1), line: "put greeting hello".to_owned() },
    ];
    write_events(&path, (0..).map(Timestamp).zip(&events));

    let playback = replay::open(&path, true, &|_| {}).expect("failed to open recording");
    let replay = playback.playback.borrow().clone();
    assert!(replay.is_lecture, "a recording with captions is a lecture");
    assert!(!replay.is_playing, "a lecture should wait for a key press");
    assert_eq!(playback.demo.borrow().caption.text, "1 of 1  Where is it stored?");
}

#[tokio::test]
async fn recording_without_captions_autoplays_even_when_presenting() {
    let path = golden_path("practice.jsonl.gz");
    for is_presenting in [false, true] {
        let mut playback = replay::open(&path, is_presenting, &|_| {}).expect("failed to open recording");
        let started = playback.playback.wait_for(|replay| replay.is_playing && !replay.is_lecture);
        assert!(timeout(test_timeout(), started).await.is_ok(), "playback did not start");
    }
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    async fn random_sessions_in_larger_networks_replay_to_same_state() {
        assert_random_sessions_replay(&[1, 2, 3, 4]).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "replays a long session: cargo test -- --ignored slow::"]
    async fn restarts_of_selected_nodes_are_replayed() {
        assert_script_replays(RESTART_SCRIPT, 1).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "replays a long session: cargo test -- --ignored slow::"]
    async fn every_query_kind_pause_and_switch_is_replayed() {
        assert_script_replays(ALL_QUERY_KINDS_SCRIPT, 0).await;
    }

    #[test]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    fn player_seeks_to_any_event_time_or_milestone() {
        // The player thins out its checkpoints after about 65,000 events.
        const EVENT_COUNT: u64 = 70_000;

        let dir = tempfile::tempdir().expect("failed to create temp dir");
        let path = dir.path().join("numbers.jsonl");
        write_notices(&path, EVENT_COUNT);
        let mut player = Player::open(&path, NoticeLog::default()).expect("failed to open recording");

        let mut rng = Rng::with_seed(1);
        for iteration in 0..60 {
            let before = verified_position(&player);
            match rng.u8(..6) {
                0 => {
                    let target = rng.u64(..75_000);
                    player.seek_to_event(target);
                    assert_eq!(verified_position(&player), target.min(EVENT_COUNT));
                }
                1 => {
                    let target = rng.u64(..75_000);
                    player.seek_to_time(Timestamp(target * 1_000 + 500));
                    assert_eq!(verified_position(&player), target.min(EVENT_COUNT));
                }
                2 => {
                    let found = player.seek_next(|milestone| milestone.query_started);
                    let next_query = (before / 1_000 + 1) * 1_000;
                    assert_eq!(found, next_query <= EVENT_COUNT, "iteration {iteration}");
                    assert_eq!(verified_position(&player), next_query.min(EVENT_COUNT), "iteration {iteration}");
                }
                3 => {
                    let found = player.seek_previous(|milestone| milestone.query_started);
                    let previous_query = before.saturating_sub(1) / 1_000 * 1_000;
                    assert_eq!(found, previous_query > 0, "iteration {iteration}");
                    let expected = if found { previous_query } else { before };
                    assert_eq!(verified_position(&player), expected, "iteration {iteration}");
                }
                4 => {
                    player.seek_previous(|milestone| milestone.round_ended);
                }
                _ => {
                    player.step();
                }
            }
        }
        player.seek_to_end();
        assert_eq!(verified_position(&player), EVENT_COUNT);

        // The overview is built in the background.
        wait_until(|| player.overview().is_complete, || "the overview is incomplete".to_owned());
        let overview = player.overview();
        assert_eq!(overview.event_count, EVENT_COUNT);
        assert_eq!(overview.end, Timestamp(EVENT_COUNT * 1_000));
        assert!(overview.marks.len() <= 512, "{} marks", overview.marks.len());
        assert!(overview.marks.contains(&TimelineMark::Failure), "{:?}", overview.marks);
    }
}
