//! The screen agrees with itself in random sessions of a real demo network.

use std::collections::HashSet;

use fastrand::Rng;
use kadscope::ui::ChartStatus;
use kadscope_engine::{
    format::format_peer_count,
    glossary::GLOSSARY,
    state::{Query, demo::LifecycleState, queries::lookup::PeerStage},
};

use super::*;
use crate::common::NodeHarness;

const NODE_COUNT: usize = 40;
const KEYS: [&str; 3] = ["tea", "coffee", "milk"];
/// This window shows the whole page of any query.
const PAGE_SIZE: Size = (160, 260);
const MAIN_SIZES: [Size; 2] = [(80, 24), (120, 36)];

/// Whether a session has faults that make queries wait for real timeouts.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Timeouts {
    Avoided,
    Included,
}

fn random_query(rng: &mut Rng) -> String {
    let key = KEYS[rng.usize(..KEYS.len())];
    match rng.u8(..8) {
        0 | 1 => format!("put {key} {}", rng.u8(..)),
        2 | 3 => format!("get {key}"),
        4 => format!("provide {key}"),
        5 => format!("providers {key}"),
        6 => format!("copies {key}"),
        _ => format!("closest n{}", rng.usize(1..NODE_COUNT)),
    }
}

fn random_command(rng: &mut Rng, timeouts: Timeouts) -> String {
    let node = format!("n{}", rng.usize(1..NODE_COUNT));
    match rng.u8(..if timeouts == Timeouts::Included { 16 } else { 13 }) {
        0 => format!("ping {node}"),
        1 => format!("ask {node} {}", KEYS[0]),
        2 => format!("dial {node}"),
        3 | 4 => "kill random:4".to_owned(),
        5 => "liars 10%".to_owned(),
        13 => "kill --silent random:4".to_owned(),
        14 => "partition n30-n39".to_owned(),
        15 => "heal".to_owned(),
        _ => random_query(rng),
    }
}

fn to_world(network: &NodeHarness) -> World {
    let demo = network.demo.borrow().clone();
    World {
        unreported: None,
        state: network.state.clone(),
        demo,
        ui: Ui::default(),
        now: network.now(),
        events: Vec::new(),
    }
}

async fn run_session(seed: u64, command_count: usize, timeouts: Timeouts) {
    let mut rng = Rng::with_seed(seed);
    let k = [3, 8, 20][rng.usize(..3)];
    let mut network = NodeHarness::demo(NODE_COUNT, |config| config.k = k).await;
    network.wait_for_demo(|demo| demo.count(LifecycleState::Running) == NODE_COUNT).await;
    network.run_ok("latency 2ms").await;

    for _ in 0..command_count {
        network.run(&random_command(&mut rng, timeouts)).await;
        let world = to_world(&network);
        check_screens(&world);
        if let Some(query) = world.ui.followed_query(&world.state) {
            check_counts(&world, query);
        }
    }

    // Paused queries stay in flight, above the finished ones.
    network.run_ok("pause").await;
    let running = network.state.queries.running_count() + rng.usize(2..12);
    for index in network.state.queries.running_count()..running {
        network.submit(&format!("get key{index}")).await;
    }
    network.wait_for_state(|state| state.queries.running_count() >= running).await;
    let world = to_world(&network);
    check_screens(&world);
    let oldest = world.state.queries.iter().next_back().expect("there should be queries").id;
    check_screens(&world.clone().with_selection(Pane::Queries, Row::Query(oldest)));
    check_total_attempts(&world);
}

fn check_screens(world: &World) {
    for (width, height) in MAIN_SIZES {
        let frame = world.draw(width, height, &Theme::color());
        if matches!(frame.drawn.chart, ChartStatus::Shown { .. }) {
            let with_list = world.clone().with_pane(Pane::Queries);
            check_listed_queries(&with_list, &with_list.draw(width, height, &Theme::color()));
        } else {
            check_listed_queries(world, &frame);
        }
        check_names(world, &frame.text());
        check_glyphs(&frame.text());
    }
    check_peer_statuses(world);
    check_names(world, &world.clone().with_page(Page::Notices).screen(120, 60));
    for pane in [Pane::Nodes, Pane::Records, Pane::Requests] {
        check_glyphs(&world.clone().with_pane(pane).screen(120, 36));
    }
}

/// The routing table has as many slots with each status as the Peers pane has rows with that status and a bucket.
fn check_peer_statuses(world: &World) {
    let frame = world.clone().at_prompt().draw(160, 120, &Theme::color());
    let (peers, table) = (frame.pane_text(Pane::Peers), frame.pane_text(Pane::Buckets));
    for glyph in ['●', '○', '×', '∅'] {
        let rows = peers.lines().filter(|line| line.starts_with(&format!("│ {glyph} ")) && line.contains('#')).count();
        let slots: usize =
            table.lines().filter(|line| line.starts_with("│ #")).map(|line| line.matches(glyph).count()).sum();
        assert_eq!(rows, slots, "{glyph} in\n{peers}\n{table}");
    }
}

/// No running query is hidden while a finished one is listed, other than the one that is drawn.
fn check_listed_queries(world: &World, frame: &world::Frame) {
    let targets = frame.drawn.click_targets.iter().filter_map(|(_, target)| match target {
        ClickTarget::Row(Pane::Queries, Row::Query(id), _) => Some(*id),
        _ => None,
    });
    let listed: HashSet<QueryId> = targets.collect();
    let queries = &world.state.queries;
    let drawn = world.ui.followed_query(&world.state).map(|query| query.id);

    let hidden_running = queries.running().filter(|query| !listed.contains(&query.id)).count();
    if hidden_running > 0 {
        assert_shows(&frame.text(), &format!("{hidden_running} more in flight"));
        let mut finished = queries.iter().filter(|query| query.finished.is_some() && Some(query.id) != drawn);
        assert!(!finished.any(|query| listed.contains(&query.id)), "{}", frame.text());
    } else if listed.len() < queries.len() {
        assert_shows(&frame.text(), &format!("{} more done", queries.len() - listed.len()));
    }
}

/// The panes call demo nodes by their names, so no message may call one by its ID.
fn check_names(world: &World, screen: &str) {
    let words: HashSet<&str> = screen.split(|c: char| !c.is_ascii_alphanumeric()).collect();
    for (index, node) in world.demo.nodes.enumerate() {
        assert!(!words.contains(&*short_id(&node.peer)), "{index} is called by its ID in\n{screen}");
    }
}

fn check_glyphs(screen: &str) {
    let entries = || GLOSSARY.iter().flat_map(|section| &section.entries);
    // Lines, bars, charts and quotation marks need no explanation.
    let is_glyph =
        |c: &char| !c.is_ascii() && !matches!(c, '\u{2500}'..='\u{259f}' | '\u{2800}'..='\u{28ff}' | '“' | '”' | '–');
    let glyphs: BTreeSet<char> = screen.chars().filter(is_glyph).collect();
    for glyph in glyphs {
        let is_in_help = entries().any(|entry| entry.term.contains(glyph) || entry.definition.contains(glyph))
            || kadscope::keymap::BINDINGS.iter().any(|binding| binding.keys.contains(glyph));
        assert!(is_in_help, "{glyph} is not explained:\n{screen}");
    }
}

/// Returns the number that precedes `label` in a text, or 0 if the label does not follow a number.
fn count_before(text: &str, label: &str) -> usize {
    let mut numbers =
        text.match_indices(label).filter_map(|(end, _)| text[..end].split_whitespace().next_back()?.parse().ok());
    numbers.next().unwrap_or(0)
}

/// A query's page, its diagram, its row and its result have the same counts.
fn check_counts(world: &World, query: &Query) {
    let frame = world.clone().with_page(Page::Query(query.id)).draw(PAGE_SIZE.0, PAGE_SIZE.1, &Theme::color());
    let page = frame.text();
    check_glyphs(&page);
    let (_, rows) = page.split_once("hash (↓ closer)").expect("the page should have a diagram");
    let (rows, details) = rows.split_once("│ Details").expect("the page should have details");
    let counts = line_with(details, "│ requests ");
    let count = |label: &str| count_before(counts, label);

    let unfinished = count(" not needed") + count(" not awaited") + count(" abandoned") + count(" waiting");
    // The result of a store, or what has become of a copy, replaces the response in a peer's row.
    let responses = ["responded", "no value", "named no", "no copy", "has ", "other value", "points to", "provides"];
    let stores = ["stor", "was told"];
    let later_changes = ["now stopped", "left", "had it", "had another", "outdated"];
    let attacks = ["sybil°", "liar°", "discarded°"];
    let results: [(usize, &[&str]); 4] = [
        (count(" responded"), &[&responses[..], &stores, &later_changes, &attacks].concat()),
        (count(" failed"), &["failed", "timed out", "refused", "unreachable", "not running", "no address"]),
        (count(" not serving"), &["client", "other DHT"]),
        (unfinished, &["not needed", "too slow", "silent", "no response", "abandoned", "waiting", "connecting"]),
    ];
    let (before_results, _) =
        line_with(&page, "hash (↓ closer)").split_once("result").expect("the results have a title");
    let result_column = before_results.chars().count();
    // A holder that is gone has the same words as a peer that never responded.
    let peers = query.lookups.iter().flat_map(|lookup| lookup.peers.values());
    let responders =
        peers.filter(|peer| peer.stage == PeerStage::Responded).map(|peer| world.demo.shown_name(&peer.id));
    let gone_holders: Vec<_> = responders.flat_map(|name| [format!("∅ {name} "), format!("× {name} ")]).collect();
    let result_of = |line: &str| {
        let result: String = line.chars().skip(result_column).collect();
        let is_gone_holder = gone_holders.iter().any(|label| line.contains(label));
        if is_gone_holder { result.replace("silent", "left").replace("unreachable", "left") } else { result }
    };
    let queried =
        || rows.lines().skip(1).filter(|line| !["has it°", "@ you", "◆ key"].iter().any(|other| line.contains(other)));
    for (expected, words) in results {
        let has_word = |line: &&str| words.iter().any(|word| result_of(line).contains(word));
        assert_eq!(queried().filter(has_word).count(), expected, "rows with {words:?} in\n{page}");
    }
    assert_eq!(results.iter().map(|(count, _)| count).sum::<usize>(), count(" attempted"), "{page}");

    // A window of this size has the chart until the list has the focus.
    let main_frame = world.clone().with_pane(Pane::Queries).draw(250, 70, &Theme::color());
    let is_row = |target: &ClickTarget| matches!(target, ClickTarget::Row(_, Row::Query(id), _) if *id == query.id);
    let (area, _) = main_frame.drawn.click_targets.iter().find(|(_, target)| is_row(target)).expect("no row");
    let main_screen = main_frame.text();
    let row = main_screen.lines().nth(area.y.into()).expect("the row is on the screen");
    let row_label = if query.store_requests > 0 { " failed in lookup" } else { " failed" };
    assert_eq!(count_before(row, row_label), count(" failed"), "{row}\n{counts}");

    let result = query.format_result().unwrap_or_default();
    if result.contains(" did not respond, because") {
        assert_shows(&result, &format!(". {} did not respond", format_peer_count(count(" failed"))));
    } else if query.values.is_empty() && matches!(query.kind, Kind::Get | Kind::Closest) && query.responses > 0 {
        assert_eq!(count_before(&result, " failed"), count(" failed"), "{result}\n{counts}");
    }

    let duration = kadscope_engine::format::format_short_duration(query.elapsed(world.now));
    for line in [row, line_with(&page, "╭ Query"), line_with(&page, "│ time ")] {
        assert_shows(line, &duration);
    }
}

/// The dashboard counts the same attempts as the queries do.
fn check_total_attempts(world: &World) {
    let mut attempted = 0;
    for query in world.state.queries.iter() {
        let listed = world.state.requests.outbound.newest_first().filter(|request| request.query == Some(query.id));
        let checks = u32::try_from(query.outcome.unconfirmed.len()).expect("a query checks few peers");
        let count = query.counts(world.now).requests + query.store_requests + checks;
        assert_eq!(listed.count(), count as usize, "{:?}", query.format_result());
        attempted += count;
    }
    let dashboard = world.clone().with_pane(Pane::Requests).screen(160, 48);
    assert_shows(&dashboard, &format!("of {attempted} attempted"));
}

/// Runs commands in a network with k = 4, whether they succeed or not.
async fn network_after(commands: &[&str]) -> NodeHarness {
    let mut network = NodeHarness::demo(NODE_COUNT, |config| config.k = 4).await;
    network.wait_for_demo(|demo| demo.count(LifecycleState::Running) == NODE_COUNT).await;
    for command in commands {
        network.run(command).await;
    }
    network.wait_for_demo(|demo| demo.count(LifecycleState::Waiting) == 0).await;
    network
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_pane_agrees_with_the_result() {
    let cases: [(&[&str], [&str; 2]); 3] = [
        (
            &["put a \"dr. Who\"", "kill holders:2", "quorum all", "get a"],
            ["“dr. Who” from 3 of 4 required", "Got “dr. Who”, but the quorum requires 4"],
        ),
        (&["provide a", "unprovide a", "providers a"], ["only this node", "is the only provider."]),
        (&["put a b", "kill holders:all", "restart random:100%"], ["had it", "Earlier: stored on"]),
    ];
    for (commands, expected) in cases {
        let screen = to_world(&network_after(commands).await).with_pane(Pane::Queries).screen(200, 48);
        for text in expected {
            assert_shows(&screen, text);
        }
    }
}

#[tokio::test(flavor = "multi_thread")]
async fn queries_pane_follows_the_latest_round_of_copies() {
    let mut network = network_after(&["put a b", "copies a --every 5s"]).await;
    network.wait_for_state(|state| state.queries.iter().filter(|query| query.kind == Kind::Copies).count() > 1).await;

    let world = to_world(&network);

    let followed = world.ui.followed_query(&world.state).expect("a query should be drawn");
    assert_eq!((followed.kind, followed.is_from_command()), (Kind::Copies, false));
}

#[tokio::test(flavor = "multi_thread")]
async fn keyspace_figure_marks_every_running_liar() {
    let world = to_world(&network_after(&["liars 50", "kill random:10"]).await);
    let liars = world.demo.roles().liars.iter().map(|index| &world.demo.nodes[*index]);
    let running = liars.filter(|node| node.state == LifecycleState::Running).count();

    let screen = world.with_script(&["# Look.", "#! show keyspace", "get a"]).screen(120, 36);
    let (piles, _) = screen.split_once("△ liar").expect("the legend should explain liars");
    assert_eq!(piles.matches('△').count(), running, "{screen}");
}

/// Returns what the selected node knows by itself after the commands.
async fn without_ground_truth(commands: &[&str]) -> World {
    World { demo: DemoNetwork::default(), ..to_world(&network_after(commands).await) }
}

#[tokio::test(flavor = "multi_thread")]
async fn records_pane_does_not_count_discarded_or_expired_copies() {
    let attacked = to_world(&network_after(&["sybils a", "put a b"]).await);
    assert_shows(&attacked.with_pane(Pane::Records).screen(160, 48), "□ no copy");

    let mut expired = without_ground_truth(&["put a b"]).await;
    expired.now = expired.now.after(2 * expired.state.session.record_ttl);
    let screen = expired.with_pane(Pane::Records).screen(160, 48);
    assert_shows(&screen, "its copy has expired");
    assert_hides(&screen, "■ has it");
}

#[tokio::test(flavor = "multi_thread")]
async fn records_pane_follows_later_queries() {
    let records_after =
        async |commands: &[&str]| without_ground_truth(commands).await.with_pane(Pane::Records).screen(160, 48);

    let stopped = records_after(&["put a b", "kill holders:all", "get a"]).await;
    assert_eq!(stopped.matches("not running").count(), 4, "{stopped}");
    assert_hides(&stopped, "■ has it");

    assert_shows(&records_after(&["provide a", "be closest:1:a", "providers a"]).await, "points to a provider");

    let removed = records_after(&["put a b", "be closest:1:a", "remove a", "be n0", "get a"]).await;
    assert_eq!(removed.matches("returned b").count(), 3, "{removed}");
}

#[tokio::test(flavor = "multi_thread")]
async fn network_pane_names_the_holders_and_filters_by_its_legend() {
    let world = to_world(&network_after(&["put a b"]).await).with_pane(Pane::Nodes);
    assert!(world.screen(120, 36).matches("■ holds").count() >= 4, "{}", world.screen(120, 36));
    assert_shows(&world.with_filter("has it").screen(120, 36), &format!("5 of {NODE_COUNT} match"));

    let world = to_world(&network_after(&["partition n1 n2"]).await).with_pane(Pane::Nodes);
    assert_shows(&world.with_filter("cut off").screen(120, 36), &format!("2 of {NODE_COUNT} match"));
}

#[tokio::test(flavor = "multi_thread")]
async fn result_names_the_record_that_was_probably_meant() {
    let mut network = network_after(&["PUT_PROVIDER film", "PUT foo bar"]).await;
    network.assert_fails("GET film", "knows a provider for this key; try `providers film`").await;
    network.assert_fails("GET_PROVIDERS foo", "knows a value for this key; try `get foo`").await;
    network.assert_fails("GET Foo", "case-sensitive; try `get foo`").await;
    network.assert_fails("get user:*", "a DHT cannot be listed").await;
}

#[tokio::test(flavor = "multi_thread")]
async fn hashed_key_is_shown_as_typed() {
    let screen = to_world(&network_after(&["providers hash:film"]).await).screen(120, 36);
    assert_shows(&screen, "││ providers hash:film → none known");
}

mod slow {
    use super::*;

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "waits for silent peers: cargo test -- --ignored slow::"]
    async fn screen_agrees_with_itself_with_silent_peers_and_partitions() {
        futures::future::join_all((10..14).map(|seed| run_session(seed, 14, Timeouts::Included))).await;
    }

    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "keeps a core busy for long: cargo test -- --ignored slow::"]
    async fn screen_agrees_with_itself_in_random_sessions() {
        for seed in 0..3 {
            run_session(seed, 10, Timeouts::Avoided).await;
        }
    }
}
