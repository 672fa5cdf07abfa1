//! Recordings: they replay to the same state, damaged ones are reported, and every position can be reached.

use std::{
    collections::{BTreeMap, BTreeSet},
    fs,
    io::Write as _,
    path::Path,
    sync::Arc,
    time::{Duration, Instant},
};

use fastrand::Rng;
use kadscope_engine::{
    command::{Command, node_number, parse},
    demo,
    dht::{Direction, Event, Failure, Multiaddr, NodeEvent, PeerId, RpcKind, SessionInfo, Timestamp, Warning},
    node,
    recording::{
        Milestone, Player, Replayable,
        line::{Derived, Encoder},
    },
    session::{self, Past, Progress, Session},
    state::{DemoNetwork, State, crawl::Crawl, demo::Life, find},
};
use libp2p::identity::Keypair;
use tokio::time::{sleep, timeout};

use crate::common::TIME_LIMIT;
#[cfg(unix)]
use {crate::common, kadscope_engine::dht::verdict::Code};

/// Commands to choose from at random.
const LINES: [&str; 20] = [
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

/// Returns random commands.
fn random_lines(lines: usize, seed: u64) -> Vec<String> {
    let mut rng = Rng::with_seed(seed);
    (0..lines).map(|_| rng.choice(&LINES).expect("some").replace("VALUE", &"long ".repeat(2_000))).collect()
}

/// State at the end of a session.
struct Known {
    state: State,
    /// Nodes of the demo network, and whether they run.
    nodes: Vec<(PeerId, bool)>,
}

fn nodes_of(demo: &DemoNetwork) -> Vec<(PeerId, bool)> {
    demo.nodes.iter().map(|node| (node.peer, node.life == Life::Alive)).collect()
}

/// Runs a session with these lines. Besides commands, `wait 20` waits 20 ms, `until replicate` waits for a query of
/// that kind, and `joined n3` waits until that node runs and has peers. Returns the state at the end.
async fn session(config: session::Config, lines: &[String], to: &Path) -> Known {
    let started = Instant::now();
    let file = fs::File::create(to).expect("can be written");
    let clock = Arc::new(move || Timestamp::from(started.elapsed()));
    let begun = session::start_with(config, clock, |hub| {
        hub.write_lines(file, |trouble| panic!("{trouble:?}")).map(|()| hub.progress())
    });
    let (Session { task, observed, demo, mut commands }, mut progress) = begun.expect("a thread");
    let state = || observed.borrow().borrow().clone();
    while demo.borrow().is_building() || state().listening.is_empty() {
        sleep(Duration::from_millis(10)).await;
    }
    for line in lines {
        if let Some(millis) = line.strip_prefix("wait ") {
            sleep(Duration::from_millis(millis.parse().expect("a number"))).await;
            continue;
        }
        if let Some(kind) = line.strip_prefix("until ") {
            let asked = async {
                while !state().queries.iter().any(|query| query.kind.word() == kind) {
                    sleep(Duration::from_millis(10)).await;
                }
            };
            timeout(TIME_LIMIT, asked).await.unwrap_or_else(|_| panic!("{line}"));
            continue;
        }
        if let Some(name) = line.strip_prefix("joined ") {
            let number = node_number(name).expect("a node");
            let mut demo = demo.clone();
            let has_joined =
                demo.wait_for(|demo| demo.nodes[number].life == Life::Alive && demo.nodes[number].table > 10);
            let _ = timeout(TIME_LIMIT, has_joined).await.unwrap_or_else(|_| panic!("{line}"));
            continue;
        }
        let (known, nodes) = (state(), demo.borrow().clone());
        let command =
            parse(line, &|word| find(&known, &nodes, word)).unwrap_or_else(|error| panic!("{line}: {error:?}"));
        let asks = matches!(command, Command::Node(_));
        let Ok(n) = commands.give(line.clone(), command) else { continue };
        loop {
            match timeout(TIME_LIMIT, progress.recv()).await.expect("in time").expect("it runs") {
                Progress::Ended(outcome) if outcome.n == n => break,
                Progress::Started(begun) if begun == n && asks && state().paused.is_some() => break,
                Progress::Ended(_) | Progress::Started(_) => {}
            }
        }
    }
    // joining nodes are reported as started before they run
    let mut joined = demo.clone();
    let joined = joined.wait_for(|demo| demo.nodes.iter().all(|node| node.life != Life::Waiting));
    let nodes = nodes_of(&timeout(TIME_LIMIT, joined).await.expect("in time").expect("it runs"));
    let hub = commands.hub.clone();
    drop(commands);
    let _ = timeout(TIME_LIMIT, task).await.expect("ends in time");
    let mut others = demo.clone();
    if demo.borrow().exists() {
        while timeout(TIME_LIMIT, others.changed()).await.expect("ends in time").is_ok() {} // until every node has stopped
    }
    let mut watched = observed.borrow().clone();
    watched.mark_unchanged();
    assert_eq!(hub.finish(TIME_LIMIT), session::Finish { is_printed: true, missing: None });
    assert!(!watched.has_changed().unwrap_or(false), "an event was reported after the end");
    Known { state: State::clone(&state()), nodes }
}

fn demo_config(nodes: usize, seed: u64) -> session::Config {
    session::Config::Demo(demo::Config::new(nodes, seed, node::Config::new(Keypair::generate_ed25519())))
}

fn isolated_config() -> session::Config {
    let listen = vec!["/ip4/127.0.0.1/tcp/0".parse().expect("a multiaddr")];
    session::Config::Node(node::Config { listen, mdns: false, ..node::Config::new(Keypair::generate_ed25519()) })
}

/// Checks that two states are equal.
fn check_same(live: &State, played: &State) {
    let of = |state: &State| {
        let State { session, listening, quorum, buckets, paused, requests, records, changes, .. } = state;
        let totals = [Direction::In, Direction::Out].map(|way| RpcKind::ALL.map(|kind| requests.total(way, kind)));
        let requests = (totals, requests.newest_first().collect::<Vec<_>>(), &requests.pulse);
        let records = (records.iter().collect::<Vec<_>>(), &records.gone, &records.refused, records.stores);
        let peers: Vec<_> = state.peers.iter().map(|peer| format!("{peer:?}")).collect();
        let notices: Vec<_> = state.notices.newest_first().map(|notice| (notice.at, notice.what.said())).collect();
        let keys: Vec<_> = state.keys.iter().map(|key| format!("{key:?}")).collect();
        let crawls = [&state.crawls.last, &state.crawls.before].map(|crawl| {
            let of = |crawl: &Crawl| format!("{:?} {:?} {:?}", crawl.finished, crawl.peers, crawl.changes);
            crawl.as_deref().map(of)
        });
        let copies: Vec<_> = state.copies.iter().collect();
        let rest = format!(
            "{session:?} {listening:?} {quorum:?} {buckets:?} {paused:?} {requests:?} {records:?} {changes:?} {crawls:?} {copies:?}"
        );
        (rest, peers, notices, keys)
    };
    let ((rest, peers, notices, keys), other) = (of(live), of(played));
    assert_eq!(rest, other.0);
    assert_eq!(notices, other.2);
    assert_eq!(keys, other.3);
    assert_eq!(peers.len(), other.1.len());
    for (live, played) in peers.iter().zip(&other.1) {
        assert_eq!(live, played);
    }
    assert_eq!(live.queries.len(), played.queries.len());
    for (live, played) in live.queries.iter().zip(played.queries.iter()) {
        assert_eq!(live.lookups, played.lookups, "{}", live.id);
        let rest = |query: &kadscope_engine::state::Query| {
            let query = kadscope_engine::state::Query { lookups: Vec::new(), ..query.clone() };
            format!("{query:?}")
        };
        assert_eq!(rest(live), rest(played));
    }
}

fn open_at_end(path: &Path) -> Player<Past> {
    let mut player = Player::open(path, Past::default()).expect("is a recording");
    player.to_end();
    player
}

#[tokio::test(flavor = "multi_thread")]
async fn random_sessions_replay_to_same_state() {
    let folder = tempfile::tempdir().expect("a folder");
    for seed in 0..6 {
        let path = folder.path().join(format!("{seed}.jsonl"));
        let (config, lines) = if seed == 5 {
            (isolated_config(), 5)
        } else {
            (demo_config(20 + 20 * usize::try_from(seed).expect("small"), seed), 25)
        };
        let live = session(config, &random_lines(lines, seed), &path).await;
        check_replay(&live, &path, seed);
    }
}

/// Checks that a recording leads to the live state, and to the same state at any event, from wherever one seeks to it.
fn check_replay(live: &Known, path: &Path, seed: u64) {
    let mut player = open_at_end(path);
    let end = player.place().0;
    check_same(&live.state, player.past().state().expect("a node is selected"));
    assert_eq!(live.nodes, nodes_of(player.past().demo()));
    let mut rng = Rng::with_seed(seed);
    for _ in 0..3 {
        let place = rng.u64(1..=end);
        let mut straight = Player::open(path, Past::default()).expect("is a recording");
        while straight.place().0 < place {
            assert!(straight.step());
        }
        player.to_event(place);
        let (expected, reached) = (straight.past().state(), player.past().state());
        check_same(expected.expect("a node is selected"), reached.expect("a node is selected"));
        assert_eq!(nodes_of(straight.past().demo()), nodes_of(player.past().demo()));
    }
}

/// Every kind of query, also while paused and after switching nodes.
const ALL_KINDS: &str = "put a b|get a|get nothing|provide a|providers a|closest a|closest n8|bootstrap|put long VALUE|\
    pause|get a|put x y|provide x|closest x|step|step 2|resume|pause|step|resume|remove a|unprovide a|mode client|\
    mode server|quorum 3|get nothing|put q r|quorum one|be n3|providers a|pause|get a|step|be n0|resume|be n3|resume|\
    latency 2ms|loss 5|partition n5-n9|put c d|heal|latency 0|loss 0|be n0|churn 600|wait 500|get a|churn off";

/// Nodes that are stopped, restarted and selected again, including nodes that joined later.
const RESTARTS: &str = "put a b|be n3|get a|put c d|be n0|get c|kill n3|get c|be n3|restart n3|joined n3|be n3|get c|\
    put e f|\
    be n4|kill n0 n3|restart n0|joined n0|be n0|get a|closest n3|spawn 2|joined n30|be n30|get a|joined n31|be n31|\
    kill n30|restart n30|joined n30|be n30|get e|be n0|kill --silent n31 n30|get a|restart n30-n31|joined n31|be n31|\
    put g h|restart n0|joined n0|be n0|get g";

async fn check_script_replay(script: &str, seed: u64) {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("session.jsonl");
    let lines = script.replace("VALUE", &"long ".repeat(2_000));
    let lines: Vec<String> = lines.split('|').map(str::to_owned).collect();
    let live = session(demo_config(30, seed), &lines, &path).await;
    check_replay(&live, &path, seed);
}

#[tokio::test(flavor = "multi_thread")]
async fn every_query_kind_pause_and_switch_is_replayed() {
    check_script_replay(ALL_KINDS, 0).await;
}

#[tokio::test(flavor = "multi_thread")]
async fn restarts_of_selected_nodes_are_replayed() {
    check_script_replay(RESTARTS, 1).await;
}

/// Includes queries that Kademlia starts on timers, in a network with short-lived records.
#[tokio::test(flavor = "multi_thread")]
async fn automatic_queries_are_replayed() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("clock.jsonl");
    let mut node = node::Config::new(Keypair::generate_ed25519());
    (node.record_ttl, node.republish) = (Duration::from_secs(30), Duration::from_secs(1));
    let config = session::Config::Demo(demo::Config::new(20, 3, node));
    // a holder replicates a value unless another one has: so only one is left running
    let lines = "put a b|provide a|until republish|until reprovide|be n1|kill n0 n2-n19|until replicate|restart n2|\
        wait 500|be n2|get a";
    let lines: Vec<String> = lines.split('|').map(str::to_owned).collect();
    let live = session(config, &lines, &path).await;
    check_replay(&live, &path, 3);
}

/// A world that only stores notices.
#[derive(Clone, Default)]
struct Memory(Vec<String>);

impl Replayable for Memory {
    fn apply(&mut self, event: Event, _: Timestamp) -> Milestone {
        let Event::Notice { warning: Warning::Recorded(text) } = event else { return Milestone::default() };
        let number: u64 = text.parse().unwrap_or(1);
        self.0.push(text);
        Milestone {
            query: number.is_multiple_of(1_000),
            round: number.is_multiple_of(10),
            failure: number.is_multiple_of(7_000),
            ..Milestone::default()
        }
    }

    fn add_notice(&mut self, text: String, _: Timestamp) {
        self.0.push(text);
    }
}

/// Writes a recording of numbered notices, one per millisecond.
fn write_notices(path: &Path, count: u64) {
    let mut file = std::io::BufWriter::new(fs::File::create(path).expect("can be written"));
    let mut encoder = Encoder::default();
    for n in 1..=count {
        let event = Event::Notice { warning: Warning::Recorded(n.to_string()) };
        file.write_all(encoder.lines(Timestamp(n * 1_000), &event, &Derived::Nothing)).expect("can be written");
    }
}

/// Returns the number of notices applied so far, and checks their order.
fn place(player: &Player<Memory>) -> u64 {
    let taken = &player.past().0;
    assert!(taken.iter().zip(1..).all(|(text, n): (_, u64)| *text == n.to_string()));
    assert_eq!(player.place().0, taken.len() as u64);
    taken.len() as u64
}

#[test]
fn player_reaches_any_event_and_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("numbers.jsonl");
    write_notices(&path, 100_000);
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    let mut rng = Rng::with_seed(1);
    for turn in 0..100 {
        let before = place(&player);
        match rng.u8(..6) {
            0 => {
                let to = rng.u64(..105_000);
                player.to_event(to);
                assert_eq!(place(&player), to.min(100_000));
            }
            1 => {
                let to = rng.u64(..105_000);
                player.to_time(Timestamp(to * 1_000 + 500));
                assert_eq!(place(&player), to.min(100_000));
            }
            2 => {
                let found = player.forward_to(|moment| moment.query);
                let expected = (before / 1_000 + 1) * 1_000;
                assert_eq!((found, place(&player)), (expected <= 100_000, expected.min(100_000)), "{turn}");
            }
            3 => {
                let found = player.back_to(|moment| moment.query);
                let expected = before.saturating_sub(1) / 1_000 * 1_000;
                assert_eq!(
                    (found, place(&player)),
                    (expected > 0, if expected > 0 { expected } else { before }),
                    "{turn}"
                );
            }
            4 => {
                player.back_to(|moment| moment.round);
            }
            _ => _ = player.step(),
        }
    }
    player.to_end();
    assert_eq!(place(&player), 100_000);
    let start = Instant::now();
    while !player.overview().is_whole && start.elapsed() < TIME_LIMIT {
        std::thread::sleep(Duration::from_millis(10));
    }
    let overview = player.overview();
    assert_eq!((overview.events, overview.end), (100_000, Timestamp(100_000_000)));
    assert!(overview.marks.len() <= 512 && overview.marks.contains(&kadscope_engine::recording::TimelineMark::Failure));
}

#[test]
fn gzipped_recording_plays_even_if_truncated() {
    let folder = tempfile::tempdir().expect("a folder");
    let (plain, zipped) = (folder.path().join("plain"), folder.path().join("packed"));
    write_notices(&plain, 5_000);
    fs::write(&zipped, gzip(&fs::read(&plain).expect("is there"))).expect("can be written");
    let mut player = Player::open(&zipped, Memory::default()).expect("is a recording");
    player.to_end();
    assert_eq!(place(&player), 5_000);
    let whole = fs::read(&zipped).expect("is there");
    fs::write(&zipped, &whole[..whole.len() / 2]).expect("can be written");
    let mut player = Player::open(&zipped, Memory::default()).expect("the first lines can be unpacked");
    player.to_end();
    assert!(player.place().0 > 100);
}

#[test]
fn recording_plays_with_any_encoding_and_line_ending() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("saved.jsonl");
    let clean: String = (1..=3).map(notice).collect();
    let utf16 = |text: &str, bytes: fn(u16) -> [u8; 2]| text.encode_utf16().flat_map(bytes).collect::<Vec<u8>>();
    let marked = format!("\u{feff}{clean}");
    for bytes in [
        clean.clone().into_bytes(),
        marked.clone().into_bytes(),
        format!("\n \n{clean}\n").into_bytes(),
        clean.replace('\n', "\r\n").into_bytes(),
        clean.replace('\n', "\r").into_bytes(),
        clean.replace('\n', "  \n").into_bytes(),
        format!("{}\u{feff}{}{}", notice(1), notice(2), notice(3)).into_bytes(),
        utf16(&marked, u16::to_le_bytes), // as Windows PowerShell redirects `run --json`
        utf16(&marked, u16::to_be_bytes),
        utf16(&clean.replace('\n', "\r\n"), u16::to_le_bytes),
    ] {
        for content in [&bytes, &gzip(&bytes)] {
            fs::write(&path, content).expect("can be written");
            let mut player = Player::open(&path, Memory::default()).expect("is a recording");
            player.to_end();
            assert_eq!(player.past().0, ["1", "2", "3"], "{:?}", String::from_utf8_lossy(&bytes));
        }
    }
}

#[test]
fn lines_after_gzip_member_are_played() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("both.jsonl.gz");
    for (rest, expected) in [
        (notice(3).into_bytes(), &["1", "2", "3"][..]),
        (gzip(notice(3).as_bytes()), &["1", "2", "3"]),
        (vec![0; 512], &["1", "2"]), // padding
    ] {
        let content = [gzip(notice(1).as_bytes()), gzip(notice(2).as_bytes()), rest].concat();
        fs::write(&path, content).expect("can be written");
        let mut player = Player::open(&path, Memory::default()).expect("is a recording");
        player.to_end();
        assert_eq!(player.past().0, expected);
    }
}

fn gzip(bytes: &[u8]) -> Vec<u8> {
    let mut writer = flate2::write::GzEncoder::new(Vec::new(), flate2::Compression::fast());
    writer.write_all(bytes).expect("memory takes all");
    writer.finish().expect("memory takes all")
}

#[test]
fn recording_in_manual_can_be_played() {
    let manual = include_str!("../../docs/events.md").replace("\r\n", "\n");
    let (_, after) = manual.split_once("<!-- lines -->\n").expect("they are there");
    let (lines, _) = after.split_once("<!-- end -->").expect("they end");
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("manual.jsonl");
    fs::write(&path, lines.trim_start()).expect("can be written");
    let player = open_at_end(&path);
    let state = player.past().state().expect("a node is selected");
    let query = state.queries.iter().next().expect("a query");
    assert!(query.verdict.as_ref().is_some_and(|verdict| verdict.is_ok()));
    assert_eq!(query.said().as_deref(), Some("get greeting: hello (found at 1 peer)"));
    assert_eq!(state.notices.newest_first().count(), 2, "there are no warnings");
}

fn notice(n: u64) -> String {
    format!("{{\"t\":{n},\"event\":\"notice\",\"text\":\"{n}\"}}\n")
}

/// Other languages write `20.0` for 20, `null` for a missing field, and `NaN`.
#[test]
fn line_with_one_bad_field_loses_only_that() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("foreign.jsonl");
    let lines = r#"{"t":0.0,"event":"session","version":1.0,"peer":"ME","protocol":"/ipfs/kad/1.0.0","k":20.0,"alpha":3,"mode":"server","nodes":0,"started":null}
{"t":1,"event":"query_started","query":1.0,"kind":"get","key":{"text":"a"},"cause":"command","n":1,"known":["OTHER"]}
{"t":1.1,"event":"rpc","direction":"out","kind":"GET_VALUE","phase":"asked","peer":"OTHER","query":1,"late":null}
{"t":1.2,"event":"rpc","direction":"out","kind":"GET_VALUE","phase":"answered","peer":"OTHER","query":1,"closer":null,"unroutable":NaN}
{"t":1.2,"event":"record_found","query":1,"peer":"OTHER","value":{"hex":"0g"}}
{"t":1.3,"event":"query_finished","query":1,"asked":1,"answered":1,"failed":0}
"#;
    let (me, other) = (
        "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN",
        "12D3KooWEyoppNCUx8Yx66oV9fJnriXwCcXwDDUA2kj6vnc6iDEp",
    );
    fs::write(&path, lines.replace("ME", me).replace("OTHER", other)).expect("can be written");
    let player = open_at_end(&path);
    let state = player.past().state().expect("a node");
    let query = state.queries.iter().next().expect("a query");
    let verdict = query.verdict.as_ref().expect("it has ended");
    assert!(verdict.is_ok() && verdict.text.contains("0g"), "{}", verdict.text);
    assert_eq!(query.lookup().expect("a lookup").hops.len(), 1);
    let said: Vec<_> = state.notices.newest_first().map(|notice| notice.what.said()).collect();
    assert!(said.iter().any(|said| said.starts_with("line 5: value: 0g is not pairs of hex digits")), "{said:?}");
}

/// Python writes an offset or no zone, and half a surrogate pair for a byte that is no text. Spreadsheets quote numbers.
#[test]
fn line_of_other_program_is_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("foreign.jsonl");
    let me = "12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN";
    let expected = humantime::parse_rfc3339("2026-12-23T03:57:44Z").expect("a time");
    for started in [
        "2026-12-23T03:57:44Z",
        "2026-12-23T05:57:44+02:00",
        "2026-12-23T05:57:44.000000+0200",
        "2026-12-22 22:27:44-05:30",
        "2026-12-23T03:57:44",
        "2026-12-23T03:57:44.000000",
    ] {
        let lines = format!(
            r#"{{"t":NaN,"event":"session","version":"1","peer":"{me}","protocol":"/ipfs/kad/1.0.0","k":"20","alpha":"3","mode":"Server ","nodes":"0","mdns":"False","started":"{started}",}},
{{"t":1,"event":"query_started","query":1,"kind":"get","key":{{"text":"caf\udce9 \ud83d\ude00"}},"cause":"command","n":1,"known":[]}}
{{"t":NaN,"event":"notice","text":"5"}}
"#
        );
        fs::write(&path, lines).expect("can be written");
        let player = open_at_end(&path);
        let state = player.past().state().expect("a node");
        assert_eq!((state.session.started, state.session.k), (Some(expected), 20), "{started}");
        let query = state.queries.iter().next().expect("a query");
        assert_eq!(query.key.to_string(), "caf\u{fffd} 😀");
        let said: Vec<_> = state.notices.newest_first().map(|notice| notice.what.said()).collect();
        assert_eq!(said, ["line 3: the field t is missing"]);
    }
}

#[test]
fn lines_before_first_event_are_skipped() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("late.jsonl");
    for (before, said) in [
        (&b"Starting the node ...\n"[..], &["line 1: column 1: expected value"][..]),
        (&[0; 4096], &["line 1: 4096 zeros skipped before it, as after a power cut"]),
        (b"\0\0\n\n", &["line 1: 2 zeros skipped before it, as after a power cut"]),
    ] {
        fs::write(&path, [before, notice(1).as_bytes()].concat()).expect("can be written");
        let mut player = Player::open(&path, Memory::default()).expect("is a recording");
        player.to_end();
        let mut lines = player.past().0.clone();
        lines.sort();
        assert_eq!(lines, [&["1"], said].concat());
    }
}

#[test]
fn script_given_as_recording_names_run() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.kad");
    fs::write(&path, "# A value is stored.\nput a b\n").expect("can be written");
    let why = session::replay(&path, false, &|_| ()).err().expect("is no recording").to_string();
    assert!(why.starts_with("this is a script, not a recording: `kadscope run FILE`"), "{why}");
}

#[test]
fn damaged_lines_are_reported_and_rest_plays() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("broken.jsonl");
    for (middle, said) in [
        (&b"{\"t\":1,\"event\":\"moonrise\"}\n"[..], "line 2 skipped: unknown event \"moonrise\""),
        (b"nonsense\n", "line 2: column 2: expected ident"),
        (b"\0\x01\n", "line 2: column 1: expected value"),
        (b"{\"t\":1,\"event\":\"notice\"}\n", "line 2: the field text is missing"),
        (b"{\"t\":1,\"event\":\"notice\",\"text\":\"gr\xfcn\"}\n", "gr\u{fffd}n"), // only the letter is lost
    ] {
        fs::write(&path, [notice(1).as_bytes(), middle, notice(3).as_bytes()].concat()).expect("can be written");
        let mut player = Player::open(&path, Memory::default()).expect("is a recording");
        player.to_end();
        assert_eq!(player.past().0, ["1", said, "3"]);
    }
    fs::write(&path, format!("{}\n{}", notice(1), notice(3).trim_end())).expect("can be written");
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    player.to_end();
    assert_eq!(player.past().0, ["1", "3"], "the last line needs no line ending");
    fs::write(&path, format!("{}{}", notice(1), &notice(3)[..20])).expect("can be written");
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    player.to_end();
    assert_eq!(player.past().0, ["1", "line 2 is cut off: the recording ends here"]);
}

#[test]
fn unknown_events_are_reported_once() {
    let manual = include_str!("../../docs/events.md").replace("\r\n", "\n");
    let (_, after) = manual.split_once("<!-- lines -->\n").expect("they are there");
    let first = after.trim_start().lines().next().expect("a line");
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("later.jsonl");
    let said = |lines: &[&str]| -> Vec<String> {
        fs::write(&path, lines.join("\n") + "\n").expect("can be written");
        let player = open_at_end(&path);
        let state = player.past().state().expect("a node is selected");
        state.notices.newest_first().map(|notice| notice.what.said()).collect()
    };
    let later = first.replace("\"version\":1", "\"version\":2");
    let text = "line 1: written by a newer kadscope (format version 2, but this one reads 1): unknown parts are \
                skipped";
    assert_eq!(said(&[&later]), [text]);
    let field = first.replace("\"event\"", "\"mood\":{\"good\":[1,null]},\"event\"");
    assert_eq!(said(&[&field]), [""; 0]);
    let (moon, sun) = ("{\"t\":1,\"event\":\"moonrise\",\"phase\":\"full\"}", "{\"t\":1,\"event\":\"sunrise\"}");
    let mut text = said(&[first, moon, moon, sun, moon]);
    text.sort();
    let unknown = |n: u8, name: &str| format!("line {n} skipped: unknown event \"{name}\"");
    assert_eq!(text, [unknown(2, "moonrise"), unknown(4, "sunrise")]);
    let sized = "{\"t\":1,\"event\":\"moonrise\",\"size\":\"big\"}";
    assert_eq!(said(&[first, sized]), [unknown(2, "moonrise")], "fields of unknown events are ignored");
    assert_eq!(said(&[moon, first]), [unknown(1, "moonrise")]);
}

#[test]
fn reports_repeat_after_seeking_back() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("unknown.jsonl");
    let unknown = "{\"t\":2,\"event\":\"moonrise\"}\n";
    fs::write(&path, format!("{}{}{unknown}{}", notice(1), notice(2), notice(3))).expect("can be written");
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    while player.step() {}
    let all = player.past().0.clone();
    player.to_event(1);
    while player.step() {}
    assert_eq!(player.past().0, all);
}

#[test]
fn gigabyte_long_line_is_skipped() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("long.jsonl");
    let mut file = fs::File::create(&path).expect("can be written");
    file.write_all(notice(1).as_bytes()).expect("can be written");
    file.set_len(1 << 30).expect("can be long"); // a sparse file
    let mut file = fs::OpenOptions::new().append(true).open(&path).expect("is there");
    file.write_all(format!("\n{}", notice(3)).as_bytes()).expect("can be written");
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    player.to_end();
    assert_eq!(player.past().0, ["1", "line 2 skipped: longer than 16 MiB", "3"]);
}

#[test]
fn other_files_are_refused_with_reason() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("file");
    let said = |path: &Path| match Player::open(path, Memory::default()) {
        Ok(_) => panic!("it was opened"),
        Err(error) => error.to_string(),
    };
    assert_eq!(said(folder.path()), "this is a folder");
    assert_eq!(said(&path), format!("cannot read the file: {}", crate::common::no_such_file()));
    fs::write(&path, "").expect("can be written");
    assert_eq!(said(&path), "the file is empty");
    fs::write(&path, [0x7f, b'E', b'L', b'F', 0, 1, 2, b'\n']).expect("can be written");
    assert_eq!(said(&path), "not a recording: line 1: column 1: expected value");
    fs::write(&path, [0x1f, 0x8b, 0, 0, 1, 2]).expect("can be written");
    assert!(said(&path).starts_with("the gzip file is damaged: "));
    for (content, expected) in [
        (&b"\x28\xb5\x2f\xfd\x24"[..], "it is packed with zstd: unpack it first (`unzstd FILE`)"),
        (b"\xfd7zXZ\0\0\x04", "it is packed with xz: unpack it first (`unxz FILE`)"),
        (b"{\r\n  \"alpha\": 3,\r\n", "this is an export, a picture or other JSON, "),
        (b"\xef\xbb\xbfpeer,name,reach,address\n", "this is an export, a picture or other JSON, "),
        (b"digraph {\n", "this is an export, a picture or other JSON, "),
        (b"<svg xmlns=\"http://www.w3.org/2000/svg\">", "this is an export, a picture or other JSON, "),
        (b"\xef\xbb\xbf\n", "the file is empty"),
    ] {
        for content in [content, &gzip(content)] {
            fs::write(&path, content).expect("can be written");
            let said = said(&path);
            let is_packed_twice = expected.starts_with("it is packed") && content.starts_with(&[0x1f, 0x8b]);
            assert!(said.starts_with(expected) || is_packed_twice, "{said}");
        }
    }
}

#[test]
fn million_character_id_is_refused_quickly() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("long.jsonl");
    let id = "1z".repeat(500_000); // decoding each would take half a minute
    let expired = format!("{{\"t\":2,\"event\":\"peer_expired\",\"peer\":\"{id}\"}}\n");
    let listening = format!("{{\"t\":2,\"event\":\"listening\",\"address\":\"/ip4/127.0.0.1/tcp/1/p2p/{id}\"}}\n");
    fs::write(&path, format!("{}{expired}{listening}{}", notice(1), notice(4))).expect("can be written");
    let mut player = Player::open(&path, Memory::default()).expect("is a recording");
    player.to_end();
    let said = &player.past().0;
    assert_eq!(said.len(), 4, "{said:?}");
    assert!(said[1].starts_with("line 2: peer: 1z1z") && said[2].starts_with("line 3: address: /ip4/"), "{said:?}");
}

/// More bytes than an unread pipe holds.
#[cfg(unix)]
const PIPE_OVERFLOW: usize = 200_000;

#[cfg(unix)]
#[tokio::test(flavor = "multi_thread")]
async fn record_off_does_not_block_while_writing() {
    use kadscope_engine::command::SessionCommand;

    let folder = tempfile::tempdir().expect("a folder");
    let pipe = folder.path().join("pipe");
    assert!(std::process::Command::new("mkfifo").arg(&pipe).status().expect("mkfifo").success());
    let (read, may_read) = std::sync::mpsc::channel();
    let reader = std::thread::spawn({
        let pipe = pipe.clone();
        move || {
            let mut pipe = fs::File::open(pipe).expect("a pipe");
            may_read.recv().expect("the test sends a signal");
            std::io::read_to_string(&mut pipe).expect("text")
        }
    });
    let Session { mut commands, .. } = common::start(isolated_config());
    let hub = commands.hub.clone();
    let mut progress = hub.progress();
    let mut perform_record = |file| {
        session::perform(
            &mut commands,
            "record".to_owned(),
            SessionCommand::Record { file, last: None },
            &|_, _| Ok(String::new()),
            &|_| String::new(),
        )
    };
    assert!(perform_record(Some(pipe)).answer.is_some_and(|answer| answer.is_ok()));
    assert!(matches!(progress.recv().await, Some(Progress::Ended(_))));
    hub.say(Event::Notice { warning: Warning::Recorded("long ".repeat(PIPE_OVERFLOW / 5)) });
    let given = perform_record(None);
    assert_eq!(given.answer, None, "the result comes once everything is written");
    assert!(progress.try_recv().is_err());
    read.send(()).expect("the reader waits");
    let Some(Progress::Ended(outcome)) = progress.recv().await else { panic!("it ends") };
    assert!(outcome.n == given.n && outcome.code == Code::Ok, "{outcome:?}");
    let all = reader.join().expect("it reads");
    assert!(all.len() > PIPE_OVERFLOW && all.ends_with("}\n"));
}

/// Returns the time, ID and success of each finished query.
fn finished_queries(path: &Path) -> Vec<(Timestamp, u64, bool)> {
    let file = fs::File::open(path).expect("is there");
    let text = std::io::read_to_string(flate2::read::GzDecoder::new(file)).expect("packed text");
    let lines = text.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
    let finished = lines.filter(|line| line["event"] == "query_finished");
    let read = finished.map(|line| {
        let at = Duration::try_from_secs_f64(line["t"].as_f64().expect("a time")).expect("a time");
        let query = line["query"].as_u64().expect("a number");
        (Timestamp::from(at + Duration::from_nanos(500)), query, line["ok"].as_bool().expect("a flag"))
    });
    read.collect()
}

/// Returns each query of the golden recordings as exported at the moment when it finished. One recording is of a demo
/// network, the other of a node with a js-libp2p peer and an unreachable one.
fn golden_queries() -> Vec<(String, serde_json::Value)> {
    let mut queries = Vec::new();
    for (name, count) in [("practice", 24), ("real", 17)] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join(format!("tests/golden/{name}.jsonl.gz"));
        let finished = finished_queries(&path);
        assert_eq!(finished.len(), count, "{name}");
        let mut player = Player::open(&path, Past::default()).expect("is a recording");
        for (at, id, ok) in finished {
            player.to_time(at);
            let world = player.past();
            let known = (world.state().expect("a node is observed"), world.demo(), at);
            let document = session::document(Path::new("now.json"), known, None).expect("JSON needs no crawl");
            let mut document: serde_json::Value = serde_json::from_str(&document).expect("JSON");
            let all = document["queries"].as_array_mut().expect("a list");
            let query = all.iter_mut().find(|query| query["query"] == id).expect("is kept").take();
            assert_eq!(query["ok"], ok, "{name} {id}, as in the recording");
            queries.push((format!("{name} {id}"), query));
        }
    }
    queries
}

/// This snapshot must not change: facts about old recordings do not depend on wording.
#[test]
fn golden_queries_keep_their_outcomes_and_counts() {
    let of = |(name, query): (String, serde_json::Value)| {
        let number = |field: &str| format!("{field} {}", query[field]);
        let count = |field: &str| format!("{field} {}", query[field].as_array().expect("a list").len());
        let all = |field: &str, part: &str| {
            let counts = query[field].as_array().expect("a list").iter();
            let counts = counts
                .map(|one| one[part].as_array().map_or_else(|| one[part].to_string(), |all| all.len().to_string()));
            format!("{field} [{}]", counts.collect::<Vec<_>>().join(" "))
        };
        let mut facts = vec![name, query["kind"].as_str().expect("a word").to_owned()];
        facts.push(query["outcome"].as_str().expect("a word").to_owned());
        facts.extend(["ok", "asked", "answered", "failed", "late"].map(number));
        facts.extend(["stored", "providers"].map(count));
        facts.extend(["more_providers", "without_address"].map(number));
        facts.extend([all("values", "holders"), all("lookups", "rounds")]);
        facts.join(", ")
    };
    insta::assert_snapshot!("golden_facts", golden_queries().into_iter().map(of).collect::<Vec<_>>().join("\n"));
}

#[test]
fn golden_queries_match_approved_sentences() {
    let said = |(name, query): (String, serde_json::Value)| {
        format!("{name}: {}", query["verdict"].as_str().expect("a sentence"))
    };
    insta::assert_snapshot!("golden_sentences", golden_queries().into_iter().map(said).collect::<Vec<_>>().join("\n"));
}

/// Adds the kind of each field within a JSON value, by its path.
fn add_fields(to: &mut BTreeMap<String, BTreeSet<&'static str>>, path: &str, value: &serde_json::Value) {
    use serde_json::Value;
    let kind = match value {
        Value::Null => "null",
        Value::Bool(_) => "flag",
        Value::Number(_) => "number",
        Value::String(_) => "text",
        Value::Array(all) => {
            for one in all {
                add_fields(to, &format!("{path}[]"), one);
            }
            "list"
        }
        Value::Object(all) => {
            for (name, one) in all {
                add_fields(to, &format!("{path}.{name}"), one);
            }
            return;
        }
    };
    to.entry(path.to_owned()).or_default().insert(kind);
}

/// Programs read these fields: lines may be added to this snapshot, but none may change.
#[test]
fn export_keeps_its_fields() {
    let mut fields = BTreeMap::new();
    for name in ["every-event.jsonl", "practice.jsonl.gz", "real.jsonl.gz"] {
        let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden").join(name);
        let mut player = Player::open(&path, Past::default()).expect("is a recording");
        for second in 0..60 {
            let at = Timestamp::from(Duration::from_secs(second));
            player.to_time(at);
            let world = player.past();
            let Some(state) = world.state() else { continue };
            let document = session::document(Path::new("now.json"), (state, world.demo(), at), None).expect("is JSON");
            add_fields(&mut fields, "", &serde_json::from_str(&document).expect("JSON"));
        }
    }
    let lines = fields.into_iter().map(|(path, kinds)| format!("{path}: {}", Vec::from_iter(kinds).join(" or ")));
    insta::assert_snapshot!("export_fields", lines.collect::<Vec<_>>().join("\n"));
}

#[test]
fn record_last_includes_earlier_events() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("late.jsonl");
    let record = format!("record {} --last 5m", path.display());
    let document = folder.path().join("now.json");
    let export = format!("export {} --last 5m", document.display());
    let script = ["put a b", "get nothing", &record, "get a", "record off", &export];
    let commands = script.iter().flat_map(|line| ["-c", line]);
    let run = std::process::Command::new(env!("CARGO_BIN_EXE_kadscope"))
        .args(["run", "--demo", "12", "--seed", "7"])
        .args(commands)
        .output()
        .expect("it runs");
    let said = String::from_utf8_lossy(&run.stdout).into_owned();
    assert!(said.contains(" lines to "), "{said}");

    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    player.to_time(Timestamp(u64::MAX));
    let state = player.past().state().expect("a node is selected");
    let queries: Vec<_> = state.queries.iter().filter_map(kadscope_engine::state::Query::said).collect();
    let of = |kind: &str| queries.iter().find(|said| said.starts_with(kind)).unwrap_or_else(|| panic!("{queries:?}"));
    assert!(of("put a").contains("acknowledged by 11 of 11") && of("get a").contains("get a: b"), "{queries:?}");
    assert!(of("get nothing").contains("not found"));
    assert_eq!(state.buckets.entries(), 11);
    let wrong = state.notices.newest_first().map(|notice| notice.what.said());
    assert!(!wrong.into_iter().any(|said| said.contains("line ")), "no line is damaged");

    let text = fs::read_to_string(&document).expect("is there");
    let document: serde_json::Value = serde_json::from_str(&text).expect("JSON");
    let lines = document["lines"].as_array().expect("the export contains recent events");
    let count_of = |event: &str| lines.iter().filter(|line| line["event"] == event).count();
    assert_eq!((count_of("query_started"), count_of("query_finished"), count_of("node_started")), (3, 3, 12));
}

#[test]
fn record_last_lists_nodes_running_then() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("late.jsonl");
    let record = format!("record {} --last 5m", path.display());
    let script = ["put a b", "kill n5", "spawn 1", &record, "record off"];
    let run = std::process::Command::new(env!("CARGO_BIN_EXE_kadscope"))
        .args(["run", "--demo", "12", "--seed", "7"])
        .args(script.iter().flat_map(|line| ["-c", line]))
        .output()
        .expect("it runs");
    assert!(run.status.success(), "{}", String::from_utf8_lossy(&run.stdout));

    let text = fs::read_to_string(&path).expect("can be read");
    let lines = text.lines().map(|line| serde_json::from_str::<serde_json::Value>(line).expect("JSON"));
    let (mut before, mut after) = (Vec::new(), Vec::new());
    let mut is_before = true;
    for line in lines {
        is_before &= line["event"] != "command";
        if let (Some(event @ ("node_started" | "node_stopped")), Some(name)) =
            (line["event"].as_str(), line["name"].as_str())
        {
            let listed = if is_before { &mut before } else { &mut after };
            listed.push(format!("{event} {name}"));
        }
    }
    before.sort_by_key(|line| line.rsplit('n').next().and_then(|number| number.parse::<u8>().ok()));
    assert_eq!(before, (0..12).map(|number| format!("node_started n{number}")).collect::<Vec<_>>());
    let (stopped, started) = after.split_first().expect("one stopped");
    assert_eq!(stopped, "node_stopped n5");
    // on a busy machine the new node may start only after recording has ended
    assert!(started.is_empty() || started == ["node_started n12"], "it is listed at most once: {started:?}");
}

#[test]
fn nodes_of_large_network_start_in_few_lines() {
    let folder = tempfile::tempdir().expect("a folder");
    let [early, late] = ["early.jsonl", "late.jsonl"].map(|name| folder.path().join(name));
    let record = format!("record {}", late.display());
    let run = std::process::Command::new(env!("CARGO_BIN_EXE_kadscope"))
        .args(["run", "--demo", "12000", "--seed", "7", "-c", "kill n5", "-c", "record off", "-c", &record])
        .args(["-c", "put a b", "--record"])
        .arg(&early)
        .output()
        .expect("it runs");
    assert!(run.status.success(), "{run:?}");
    for path in [early, late] {
        let lines = fs::read_to_string(&path).expect("can be read");
        let started = lines.lines().filter(|line| line.contains(r#""event":"network_started""#)).count();
        assert!((2..=3).contains(&started) && !lines.contains("node_started"), "{started}");
        let mut player = Player::open(&path, Past::default()).expect("is a recording");
        player.to_time(Timestamp(u64::MAX));
        let demo = player.past().demo();
        assert_eq!((demo.nodes.len(), demo.living().count()), (12_000, 11_999), "{}", path.display());
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn recording_during_start_lists_each_node_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("early.jsonl");
    let begun = session::start_with(demo_config(40, 7), Arc::new(Default::default), |hub| {
        Ok::<_, std::convert::Infallible>(hub.clone())
    });
    let Ok((Session { demo, task, .. }, hub)) = begun;
    hub.record(&path, None, None).expect("can be written");
    let is_known = |demo: &DemoNetwork| !demo.is_building() && demo.living().count() == 40;
    timeout(TIME_LIMIT, demo.clone().wait_for(is_known)).await.expect("in time").expect("it runs");
    let text = || fs::read_to_string(&path).expect("can be read");
    let started = || text().lines().filter(|line| line.contains(r#""event":"node_started""#)).count();
    let all = async {
        while started() < 40 {
            sleep(Duration::from_millis(10)).await;
        }
    };
    timeout(TIME_LIMIT, all).await.expect("every start is recorded");
    task.abort();
    assert_eq!(hub.finish(TIME_LIMIT).missing, None);
    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    player.to_time(Timestamp(u64::MAX));
    assert_eq!(player.past().demo().living().count(), 40);
    assert_eq!(started(), 40, "each node is listed once");
    assert!(text().starts_with("{\"t\":0.000000,\"event\":\"session\""), "it begins with the session");
}

#[test]
fn guests_join_and_leave_in_replay() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("guests.jsonl");
    let [me, near, far] = [1, 2, 3].map(|number| PeerId::from_bytes(&[0, 1, number]).expect("an identity multihash"));
    let address: Multiaddr = "/ip4/10.0.0.9/tcp/4001".parse().expect("a multiaddr");
    let mut events = vec![Event::Node(NodeEvent::Session(SessionInfo { nodes: 1, ..SessionInfo::of(me) }))];
    events.extend([near, far].map(|peer| Event::GuestJoined { peer, address: address.clone() }));
    events.push(Event::GuestLeft { peer: far, failure: Failure::Refused });
    let mut encoder = Encoder::default();
    let lines = events.iter().flat_map(|event| encoder.lines(Timestamp(0), event, &Derived::Nothing).to_vec());
    fs::write(&path, lines.collect::<Vec<u8>>()).expect("the folder is writable");

    let mut player = Player::open(&path, Past::default()).expect("is a recording");
    player.to_time(Timestamp(u64::MAX));
    let guests = &player.past().demo().guests;
    assert_eq!((guests.present().collect::<Vec<_>>(), guests.iter().len()), (vec![&near], 2));
    let state = player.past().state().expect("a node is selected");
    let said = state.notices.last().expect("a notice is shown").what.said();
    assert!(said.ends_with("is unreachable: connection refused"), "{said}");
}

/// On a slow machine, the first picture is recorded before the first caption.
#[tokio::test]
async fn lecture_with_late_caption_waits_for_the_first_press() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.jsonl");
    let me = PeerId::from_bytes(&[0, 1, 1]).expect("an identity multihash");
    let events = [
        Event::Node(NodeEvent::Session(SessionInfo { nodes: 1, ..SessionInfo::of(me) })),
        Event::Node(NodeEvent::Requests(Box::default())), // ends the snapshot
        Event::Node(NodeEvent::RoutingTable { buckets: Vec::new() }),
        Event::Caption { text: "1 of 1  Where is it stored?".to_owned(), guess: false },
        Event::Command { n: 1, line: "put greeting hello".to_owned() },
    ];
    let mut encoder = Encoder::default();
    let lines =
        (0..).zip(&events).flat_map(|(at, event)| encoder.lines(Timestamp(at), event, &Derived::Nothing).to_vec());
    fs::write(&path, lines.collect::<Vec<u8>>()).expect("the folder is writable");
    let playing = session::replay(&path, true, &|_| {}).expect("is a recording");
    let replay = playing.replay.borrow().clone();
    assert!(replay.is_lecture && !replay.playing);
    assert_eq!(playing.session.demo.borrow().caption, "1 of 1  Where is it stored?");
}

#[tokio::test]
async fn recording_without_captions_plays_by_itself_also_to_an_audience() {
    let path = Path::new(env!("CARGO_MANIFEST_DIR")).join("tests/golden/practice.jsonl.gz");
    for presents in [false, true] {
        let mut playing = session::replay(&path, presents, &|_| {}).expect("is a recording");
        let plays = playing.replay.wait_for(|replay| replay.playing && !replay.is_lecture);
        assert!(timeout(TIME_LIMIT, plays).await.is_ok());
    }
}
