//! A talk with five named nodes and k = 2: a handover, an update, a crash and a newcomer.

use kadscope_engine::{
    command::Listing,
    state::{Query, State},
};

use super::{
    super::screens::*,
    begin,
    checks::{draw, list},
    first_steps::unwrapped,
    network::{Network, Setup},
    play_checked,
};
use crate::common::wait::wait_until_async;

const NAMES: [&str; 5] = ["alice", "bob", "carol", "dave", "erin"];

/// Starts the nodes, and returns their names by distance to the key `color`.
async fn start() -> (Network, [&'static str; 5]) {
    let network = begin(Setup::Sparse, &NAMES.map(|name| format!("join {name}"))).await;
    let key = Key::new("color").position();
    let mut names = NAMES;
    names.sort_by_key(|name| Position::from_peer(&network.members[*name].peer()).distance(&key));
    (network, names)
}

fn holds(state: &State, value: &str) -> bool {
    state.records.find_value(&Key::new("color")).is_some_and(|record| record.value.as_deref() == Some(value.as_bytes()))
}

/// Returns the Queries pane of a node as it will look in 20 seconds.
fn queries(network: &Network, name: &str) -> String {
    let world = network.members[name].live();
    let world = World { now: world.now.after(Duration::from_secs(20)), ..world };
    unwrapped(&world.draw(200, 55, &Theme::color()).pane_text(Pane::Queries))
}

async fn await_value(network: &Network, name: &str, value: &str) {
    wait_until_async(|| holds(&network.members[name].live().state, value), || format!("{name} lacks {value}")).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn closest_publisher_counts_among_the_holders() {
    let (mut network, [publisher, _, third, ..]) = start().await;
    for step in
        [format!("{publisher}: put color red"), format!("{third}: remove color"), format!("{publisher}: copies color")]
    {
        play_checked(&mut network, &step).await;
    }
    assert_shows(&queries(&network, publisher), "This node is one of the closest, and has it.");
    let results = list(&network.members[publisher].live(), &Listing::Queries);
    assert_shows(&results, "this node is one of the closest, and has it");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn update_reaches_holders_and_a_former_publisher_that_reads_it() {
    let (mut network, [holder, _, _, other, publisher]) = start().await;
    play_checked(&mut network, &format!("{publisher}: put color blue")).await;
    // The first publisher is not told of this, so its screen cannot be compared with the holders.
    network.play(&format!("{other}: put color green")).await;
    await_value(&network, holder, "green").await;
    assert_shows(&queries(&network, holder), &format!("{other} changed color to green"));

    network.play(&format!("{publisher}: get color")).await;
    let has_caught_up = || !holds(&network.members[publisher].live().state, "blue");
    wait_until_async(has_caught_up, || queries(&network, publisher)).await;

    let world = network.members[publisher].live();
    // A holder may have repaired the copy before the `get`.
    if world.ui.followed_query(&world.state).is_some_and(Query::differs_only_here) {
        assert_shows(&list(&world, &Listing::Queries), "This node's copy was older: blue");
        let lookup = unwrapped(&draw(&world.with_pane(Pane::Queries)).pane_text(Pane::Queries));
        assert_shows(&lookup, "Earlier: found “green”");
        assert_hides(&lookup, "This node has a different value");
    }
}

async fn await_text(network: &Network, name: &str, text: &str) {
    let shown = || unwrapped(&draw(&network.members[name].live().with_pane(Pane::Nodes)).text());
    wait_until_async(|| shown().contains(text), || format!("{name} lacks {text:?}: {}", shown())).await;
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn watch_repairs_an_own_copy_but_fetches_no_other() {
    let (mut network, [_, _, other, reader, publisher]) = start().await;
    network.play(&format!("{publisher}: put color blue")).await;
    network.play(&format!("{reader}: get color")).await;
    for name in [publisher, reader] {
        network.members[name].watch("color");
        await_text(&network, name, "“color” is on both of its closest").await;
    }

    network.play(&format!("{other}: put color green")).await;
    await_value(&network, publisher, "green").await;
    await_text(&network, reader, "A newer value of “color” is on").await;
    await_text(&network, reader, "; get color reads it.").await;
    assert!(network.members[reader].live().state.records.is_empty());
    assert_shows(&queries(&network, reader), "color changed ");
    network.play(&format!("{reader}: get color")).await;
    assert_shows(&queries(&network, reader), "color changed to green");
}

#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn watch_reports_only_changes_and_rests_during_a_pause() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "join carol", "alice: put color red"]).await;
    let await_events = async |network: &Network, name: &str, count: usize| {
        let recorded = || network.members["alice"].count_events(name);
        wait_until_async(|| recorded() == count, || format!("{} of {count} {name}", recorded())).await;
    };
    network.members["alice"].watch("color");
    await_events(&network, "watch_response", 3).await;

    network.play("crash carol").await;
    await_events(&network, "watch_timed_out", 1).await;
    network.play("alice: pause").await;
    await_events(&network, "watch_ended", 1).await;
    await_events(&network, "watch_", 6).await;

    network.play("alice: resume").await;
    await_events(&network, "watch_response", 5).await;
    network.members["alice"].watch("/ipns/name");
    await_events(&network, "watch_ended", 2).await;
    await_events(&network, "watch_started", 2).await;
}

/// A peer that redials the former identity of this node opens a second connection, and closes it at once.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn watch_outlasts_a_stray_connection() {
    let mut network = begin(Setup::Regular, &["join alice", "join bob", "bob: put color red"]).await;
    // Any response to a query would show again that bob is a server.
    let has_bootstrapped = || network.members["alice"].count_events("query_finished") > 0;
    wait_until_async(has_bootstrapped, || "alice has not bootstrapped".to_owned()).await;
    let address = network.members["alice"].live().state.listen_addresses[0].clone();
    network.play(&format!("bob: dial {address}/p2p/{}", PeerId::random())).await;

    let alice = &network.members["alice"];
    alice.watch("color");
    wait_until_async(|| alice.count_events("watch_response") == 2, || "bob is not asked".to_owned()).await;
}

/// `KADSCOPE_TALKS=10` repeats the talk with new identities.
#[tokio::test(flavor = "multi_thread", worker_threads = 1)]
async fn every_screen_is_true_throughout_a_talk() {
    for _ in 0..std::env::var("KADSCOPE_TALKS").map_or(1, |count| count.parse().expect("a number")) {
        let (mut network, [first, second, _, reader, publisher]) = start().await;
        network.has_watches = true;
        let steps = [
            format!("{publisher}: put color red"),
            format!("{reader}: get color"),
            format!("{publisher}: put color blue"),
            format!("{reader}: get color"),
            format!("quit {first}"),
            format!("crash {second}"),
            format!("{reader}: get color"),
            format!("join {second}"),
        ];
        for step in steps {
            play_checked(&mut network, &step).await;
        }
        await_value(&network, second, "blue").await;
        assert_hides(&queries(&network, reader), "× failed");
        let returned = network.members[second].live().state;
        let has_new_port = |state: &State| {
            state.peers.get(&returned.session.peer).is_none_or(|peer| peer.addresses == returned.listen_addresses)
        };
        network.await_everywhere(has_new_port).await;
        play_checked(&mut network, "join frank").await;
    }
}
