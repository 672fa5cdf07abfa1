//! Compares the log, which the chart draws, with what the nodes' stores have held.

use kadscope::view::Figure;
use kadscope_engine::{
    dht::{Digest, Direction},
    event::StoreOutcome,
    state::{
        Query,
        demo::{LifecycleState, NodeRole},
        log::{DemoChangeKind, Entry, EntryKind, Received, TurnoverKind},
        previews::preview,
        queries::query::{RequestReport, Response, Stage, StoreResult},
    },
};

use super::{
    super::screens::*,
    begin,
    checks::{self, Comparison},
    network::{Network, Setup, Truth},
    play_checked,
};

/// A value that a node's store has held.
struct Held {
    key: Key,
    value: String,
    from: Option<String>,
}

impl Held {
    fn digest(&self) -> Digest {
        Digest::new(self.value.as_bytes())
    }
}

fn history(network: &Network, node: &PeerId, key: &Key) -> Vec<Held> {
    let events = network.stored_values(node).into_iter();
    let held = events.filter_map(|event| {
        let value = event["value"]["text"].as_str()?.to_owned();
        let from = event["from"].as_str().map(str::to_owned);
        Some(Held { key: serde_json::from_value(event["key"].clone()).ok()?, value, from })
    });
    held.filter(|held| held.key == *key).collect()
}

fn require(is_true: bool, entry: &Entry) -> Comparison {
    if is_true { Ok(()) } else { Err(format!("this entry is false: {entry:#?}")) }
}

pub(super) fn compare(live: &World, replay: &World, truth: &Truth, network: &Network) -> Comparison {
    let entries = |world: &World| world.state.log.newest_first().cloned().collect::<Vec<_>>();
    checks::compare("the replay's entries", &entries(replay), &entries(live))?;
    if !entries(live).is_sorted_by(|later, earlier| later.at >= earlier.at) {
        return Err(format!("the entries are out of order: {:#?}", entries(live)));
    }
    compare_counts(live)?;
    if live.demo.exists() { compare_demo(live, truth) } else { compare_regular(live, network) }
}

/// The requests of each query must add up to the counts of its result.
fn compare_counts(world: &World) -> Comparison {
    for query in checks::typed_queries(world).filter(|query| query.finished.is_some() && !query.has_gaps) {
        let is_part = |other: &Query| other.id == query.id && other.started == query.started;
        let parts = world.state.log_groups().filter(|group| group.query.is_some_and(is_part));
        let stages: Vec<Stage> =
            parts.flat_map(|group| group.requests().map(|(_, request)| request.stage).collect::<Vec<_>>()).collect();
        let hops = stages.iter().filter(|stage| matches!(stage, Stage::Hop(_))).count();
        let stores = stages.iter().filter(|stage| **stage == Stage::Store).count();
        let expected = (query.lookup_requests() as usize, query.store_requests as usize);
        checks::compare(&format!("the requests of query {}", query.id), &(hops, stores), &expected)?;
    }
    Ok(())
}

fn compare_regular(world: &World, network: &Network) -> Comparison {
    let own = world.state.session.peer;
    for group in world.state.log_groups() {
        for entry in &group.entries {
            let is_true = match (&entry.kind, group.query) {
                (EntryKind::Request(..), Some(query)) => {
                    group.report(entry).is_none_or(|request| is_request_true(&request, query, network))
                }
                (EntryKind::Received(received), _) => is_received_true(received, &own, network),
                (EntryKind::Copy(change), _) => change.digest.is_none_or(|digest| {
                    history(network, &change.peer, &change.key).iter().any(|held| held.digest() == digest)
                }),
                _ => true,
            };
            require(is_true, entry)?;
        }
    }
    Ok(())
}

fn is_request_true(request: &RequestReport, query: &Query, network: &Network) -> bool {
    if !network.has_recorded(&request.to) {
        return true;
    }
    let history = || history(network, &request.to, &query.key).into_iter();
    match &request.response {
        Response::Store(result) if result.is_stored() && request.kind == RpcKind::PutValue => {
            history().any(|held| Some(held.digest()) == query.sent_digest)
        }
        Response::Store(StoreResult::KeptOther) => history().any(|held| Some(held.digest()) != query.sent_digest),
        Response::Value(Some(text)) => history().any(|held| preview(held.value.as_bytes()) == *text),
        _ => true,
    }
}

fn is_received_true(received: &Received, own: &PeerId, network: &Network) -> bool {
    let Some((key, value)) = received.key.as_ref().zip(received.value.as_ref()) else {
        // Among kadscope nodes, the store reports on every value.
        return received.kind != RpcKind::PutValue || received.reply != Some(Reply::Stored);
    };
    let is_sent = |held: &Held| held.digest() == value.digest && value.preview == Some(preview(held.value.as_bytes()));
    let here = history(network, own, key);
    let is_outcome_true = match value.outcome {
        StoreOutcome::Stored | StoreOutcome::Replaced => {
            here.iter().any(|held| is_sent(held) && held.from == Some(received.from.to_string()))
        }
        StoreOutcome::Held => here.iter().any(is_sent),
        StoreOutcome::KeptOwn => here.iter().any(|held| !is_sent(held) && held.from.is_none()),
        StoreOutcome::KeptOther => here.iter().any(|held| !is_sent(held) && held.from.is_some()),
        StoreOutcome::Declined => !here.iter().any(is_sent),
    };
    is_outcome_true && history(network, &received.from, key).iter().any(is_sent)
}

/// A demo reports the events of only one node, so each entry is compared with the present, unless a later one is about
/// the same thing.
fn compare_demo(world: &World, truth: &Truth) -> Comparison {
    let mut changed_nodes = BTreeSet::new();
    let mut written_keys = BTreeSet::new();
    let has_removal = world.state.notices.newest_first().any(|notice| notice.kind.text().contains("remove"));
    for group in world.state.log_groups() {
        for entry in group.entries.iter().rev() {
            let is_true = match (&entry.kind, group.query) {
                (EntryKind::Demo(change), _) if change.kind != DemoChangeKind::CutOff => {
                    let nodes = change.nodes.iter().map(|index| &world.demo.nodes[*index]);
                    let latest: Vec<_> = nodes.filter(|node| changed_nodes.insert(node.peer)).collect();
                    let has_started = change.kind == DemoChangeKind::Started;
                    latest.iter().all(|node| (node.state == LifecycleState::Running) == has_started)
                }
                // `life` checks these.
                (EntryKind::Round(round), _) => {
                    changed_nodes.extend(round.copies.iter().map(|copy| copy.peer));
                    true
                }
                (EntryKind::Request(..), Some(query)) if let Some(request) = group.report(entry) => {
                    let is_outdated =
                        has_removal || changed_nodes.contains(&request.to) || written_keys.contains(&query.key);
                    is_outdated || is_demo_request_true(world, &request, query, truth)
                }
                (EntryKind::Query(_), Some(query)) if query.kind == Kind::Put => {
                    written_keys.insert(query.key.clone());
                    true
                }
                _ => true,
            };
            require(is_true, entry)?;
        }
    }
    Ok(())
}

fn is_demo_request_true(world: &World, request: &RequestReport, query: &Query, truth: &Truth) -> bool {
    let Some(index) = world.demo.index_of(&request.to) else { return true };
    let record = truth.get(&request.to).and_then(|node| node.records.find_value(&query.key));
    let value = record.and_then(|record| record.value.as_deref());
    match &request.response {
        Response::Store(_) if request.kind != RpcKind::PutValue => true,
        Response::Store(result) if result.is_stored() && query.is_attacker(&request.to) => {
            value.is_none() && world.demo.nodes[index].role != NodeRole::Honest
        }
        Response::Store(result) if result.is_stored() => value.is_some() && value.map(Digest::new) == query.sent_digest,
        Response::Value(Some(text)) => value.map(preview).as_ref() == Some(text),
        Response::Peers { closer: Some(closer), .. } => {
            let target = query.lookup().expect("a query has a lookup").target;
            let distance = |peer: &PeerId| Position::from_peer(peer).distance(&target);
            query.kind == Kind::Bootstrap || distance(closer) < distance(&request.to)
        }
        _ => true,
    }
}

async fn play_all(network: &mut Network, steps: &[impl AsRef<str>]) {
    for step in steps {
        Box::pin(play_checked(network, step.as_ref())).await;
    }
}

/// Starts alice and bob, each of which watches the value that its screen shows.
async fn watching_pair(first_command: &str) -> Network {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", first_command]).await;
    network.has_watches = true;
    checks::check_all(&mut network).await;
    network
}

/// Returns the values that a node was sent with `PUT_VALUE` and what became of them, oldest first.
fn received_values(world: &World) -> Vec<(String, StoreOutcome)> {
    let values = world.state.log.received().filter_map(|(_, received)| received.value.as_ref());
    let mut values: Vec<_> =
        values.map(|value| (value.preview.as_deref().unwrap_or_default().to_owned(), value.outcome)).collect();
    values.reverse();
    values
}

fn chart(world: &World) -> String {
    let frame = world.draw(200, 55, &Theme::color());
    let pane = frame.pane_text(Pane::Queries);
    assert_eq!(frame.drawn.figure, Figure::Chart, "{pane}");
    pane
}

fn count_entries(world: &World, is_counted: impl Fn(&EntryKind) -> bool) -> usize {
    world.state.log.newest_first().filter(|entry| is_counted(&entry.kind)).count()
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn put_after_a_handover_has_its_own_value() {
    let mut network = begin(Setup::Regular, &["join bob", "join carol", "bob: put color blue", "quit carol"]).await;
    network.play("join alice").await;
    network.await_everywhere(|state| state.records.find_value(&Key::new("color")).is_some()).await;
    play_checked(&mut network, "bob: put color red").await;

    let alice = network.members["alice"].live();
    assert_eq!(received_values(&alice), [("red".to_owned(), StoreOutcome::Replaced)]);
    assert_shows(&chart(&alice), "bob changed color to red");
    let handover = TurnoverKind::Handover { direction: Direction::In, count: 1 };
    assert_eq!(alice.state.log.turnover().filter(|turnover| turnover.kind == handover).count(), 1);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn racing_puts_say_who_kept_what() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "join carol"]).await;
    network.has_watches = true;
    play_all(&mut network, &["race color", "race color", "race shape"]).await;

    let mut kept_count = 0;
    for member in network.members.values() {
        let world = member.live();
        kept_count += received_values(&world).iter().filter(|(_, outcome)| !outcome.is_stored()).count();
        let puts = world.state.log.received().filter(|(_, put)| put.key == Some(Key::new("shape")));
        let stored_count = puts.filter(|(_, put)| put.is_stored()).count();
        assert!(chart(&world).matches("you stored it").count() <= stored_count, "{}", chart(&world));
        for notice in world.state.notices.newest_first() {
            assert_hides(&notice.kind.text(), "store is full");
        }
    }
    assert!(kept_count > 0, "no node has declined a value in three races");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn each_update_appears_once() {
    let mut network = watching_pair("alice: put color v0").await;
    let values = ["v1", "v2", "v3", "v4", "v5"];
    play_all(&mut network, &values.map(|value| format!("bob: put color {value}"))).await;

    assert_eq!(
        received_values(&network.members["alice"].live()),
        values.map(|value| (value.to_owned(), StoreOutcome::Replaced))
    );
    for member in network.members.values() {
        assert_eq!(count_entries(&member.live(), |kind| matches!(kind, EntryKind::Copy(_))), 0);
    }
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn value_with_the_same_beginning_is_a_change() {
    let beginning = "x".repeat(30);
    let steps = ["join alice", "join bob", &format!("alice: put color {beginning}1")];
    let mut network = Network::start(Setup::Regular).await;
    for step in steps {
        network.play(step).await;
    }
    network.play(&format!("bob: put color {beginning}2")).await;

    let alice = network.members["alice"].live();
    assert_shows(&chart(&alice), "bob changed color to xxx");
    let expected = preview(format!("{beginning}1").as_bytes()).to_string();
    assert_eq!(received_values(&alice), [(expected, StoreOutcome::Replaced)]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn demo_keeps_its_log_when_another_node_is_selected() {
    let commands = ["put color blue", "be far:1", "kill holders:1", "get color", "spawn", "partition n7", "heal"];
    let mut network = Network::start(Setup::Demo).await;
    network.has_watches = true;
    let steps = commands.map(|command| format!("demo: {command}"));
    let (until_get, rest) = steps.split_at(4);
    play_all(&mut network, until_get).await;

    // The bar of a replay takes a row, so the two charts differ in their empty rows.
    let live = network.members["demo"].live();
    let World { state, demo, ui, .. } = network.members["demo"].replayed().expect("the session is recorded");
    let replayed = chart(&World { state, demo, ui, ..live.clone() });
    let words = |chart: &str| {
        chart
            .split_whitespace()
            .filter(|word| word.contains(char::is_alphanumeric))
            .map(str::to_owned)
            .collect::<Vec<_>>()
    };
    assert_eq!(words(&replayed), words(&chart(&live)), "{replayed}\n{}", chart(&live));
    assert_shows(&replayed, "n0: put color = blue");

    network.has_watches = false;
    play_all(&mut network, rest).await;

    let world = network.members["demo"].live();
    let mut rows = Vec::new();
    for group in world.state.log_groups() {
        match (&group.entries[0].kind, group.query) {
            (EntryKind::Query(_), Some(query)) => {
                let sender =
                    if group.node() == world.state.session.peer { "you".to_owned() } else { world.name(&group.node()) };
                rows.push(format!("{sender}: {}", query.verb()));
            }
            (EntryKind::Demo(change), _) => rows.push(format!("{} {:?}", change.count, change.kind)),
            (EntryKind::Round(round), _) => rows.push(format!("{} {:?}", round.copies.len(), round.cause)),
            _ => {}
        }
    }
    assert_eq!(rows, ["0 Healed", "1 CutOff", "1 Join", "you: get", "1 Stop", "n0: put"]);
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn sybil_has_not_stored_the_value_that_it_acknowledged() {
    let mut network = Network::start(Setup::Demo).await;
    for step in ["demo: sybils color", "demo: put color blue"] {
        network.play(step).await;
    }

    let truth = network.truth().await;
    let world = network.members["demo"].live();
    assert_eq!(compare_demo(&world, &truth), Ok(()));
    assert_eq!(chart(&world).matches(": discarded it").count(), 2, "{}", chart(&world));
    assert_eq!(chart(&world).matches(" stored it").count(), 0, "{}", chart(&world));
}
