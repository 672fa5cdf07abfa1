//! What the chart says about a record after peers have come and gone.

use kadscope_engine::state::{
    Peer,
    records::holders::{Holding, Subject},
};

use super::{
    super::screens::*,
    network::{Network, Setup},
};
use crate::common::wait::wait_until_async;

const NEWCOMERS: [&str; 3] = ["carol", "dave", "erin"];

async fn play(network: &mut Network, steps: &[&str]) {
    for step in steps {
        network.play(step).await;
    }
}

/// Returns what alice sees some seconds from now.
fn alice_in(network: &Network, seconds: u64) -> World {
    let world = network.members["alice"].live();
    World { now: world.now.after(Duration::from_secs(seconds)), ..world }
}

fn queries(world: &World, width: u16, height: u16) -> String {
    world.draw(width, height, &Theme::color()).pane_text(Pane::Queries)
}

/// Lets three peers join after alice's command, and then ends bob with the step `exit`.
async fn outgrow(command: &str, kind: RecordKind, exit: &str) -> Network {
    let mut network = Network::start(Setup::Regular).await;
    // A peer that comes and goes sooner is only a visitor.
    play(&mut network, &["join alice", "join bob", "later", command]).await;

    let bob = network.members["bob"].peer();
    play(&mut network, &["join carol", "join dave", "join erin"]).await;
    // All nodes share this thread. While they join, a round trip can take longer than bob waits for his goodbye.
    network.await_everywhere(|state| state.has_bootstrapped && state.queries.running_count() == 0).await;
    network.play(exit).await;
    let has_settled = || {
        let world = alice_in(&network, 0);
        let holders =
            world.state.holders(Subject::new(kind, &Key::new("film")), world.ui.oracle(&world.demo), world.now);
        let was_reached =
            |name: &str| matches!(holders.get(&network.members[name].peer()), Holding::Copy | Holding::Sent);
        NEWCOMERS.into_iter().all(was_reached)
            && world.state.peers.get(&bob).is_some_and(Peer::is_gone)
            && world.state.queries.running_count() == 0
    };
    wait_until_async(has_settled, || queries(&alice_in(&network, 20), 120, 30)).await;
    network
}

#[tokio::test]
async fn leaves_say_who_knows_of_a_provider_now() {
    let network = outgrow("alice: provide film", RecordKind::Provider, "quit bob").await;
    let world = alice_in(&network, 20);
    for (width, height) in [(80, 24), (120, 30)] {
        let frame = world.draw(width, height, &Theme::color());
        assert_eq!(NEWCOMERS.map(|name| frame.leaf_mark(name)), ["▣"; 3]);
        assert_shows(&frame.pane_text(Pane::Queries), "bob left");
    }
    assert_shows(&world.with_pane(Pane::Nodes).screen(120, 30), "sent to all 3 known peers.");
}

#[tokio::test]
async fn leaves_say_where_a_value_has_spread() {
    let network = outgrow("alice: put film one", RecordKind::Value, "crash bob").await;
    let frame = alice_in(&network, 20).draw(120, 30, &Theme::color());
    assert_eq!(NEWCOMERS.map(|name| frame.leaf_mark(name)), ["■"; 3]);
    assert_eq!(frame.leaf_mark("bob"), "×");
}

#[tokio::test]
async fn failed_query_keeps_its_cause() {
    let mut network = Network::start(Setup::Regular).await;
    let steps = ["join alice", "join bob", "later", "alice: quorum 2", "alice: put foo bar", "quit bob"];
    play(&mut network, &steps).await;
    network.await_everywhere(|state| state.peers.iter().all(Peer::has_left)).await;

    let world = alice_in(&network, 20);
    assert_shows(&queries(&world.clone().with_pane(Pane::Queries), 80, 24), "quorum");
    assert_shows(&queries(&world, 80, 24), "quorum");
    assert_shows(&world.with_pane(Pane::Nodes).screen(80, 24), "only you, 1 gone");
}
