//! The tree that replaces a lookup once peers have come and gone, in a pane without room for the chart.

use kadscope_engine::{
    dht::StoredRecord,
    state::{Peer, records::holders::Subject},
};
use ratatui::style::Modifier;

use super::{
    super::screens::*,
    first_steps::unwrapped,
    network::{Network, Setup},
};
use crate::common::wait::wait_until_async;

const LOOKUP: &str = "hash (↓";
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
    assert_shows(&queries(&alice_in(&network, 60).with_pane(Pane::Queries), 80, 24), LOOKUP);

    let bob = network.members["bob"].peer();
    play(&mut network, &["join carol", "join dave", "join erin"]).await;
    // All nodes share this thread. While they join, a round trip can take longer than bob waits for his goodbye.
    network.await_everywhere(|state| state.has_bootstrapped && state.queries.running_count() == 0).await;
    network.play(exit).await;
    let has_settled = || {
        let world = alice_in(&network, 0);
        let holders =
            world.state.holders(Subject::new(kind, &Key::new("film")), world.ui.oracle(&world.demo), world.now);
        let query = world.ui.followed_query(&world.state).expect("alice has run a query");
        world.state.reached_newcomers(query, &holders).len() == NEWCOMERS.len()
            && world.state.peers.get(&bob).is_some_and(Peer::is_gone)
            && world.state.queries.running_count() == 0
    };
    wait_until_async(has_settled, || queries(&alice_in(&network, 20), 120, 30)).await;
    network
}

#[tokio::test]
async fn tree_says_who_knows_of_a_provider_now() {
    let network = outgrow("alice: provide film", RecordKind::Provider, "quit bob").await;
    let world = alice_in(&network, 20);
    let picture = view::capture(&world.scene(&Theme::color()), ScreenFormat::Text { diagram_only: true }, 86, 30);
    assert_shows(&picture, "▣");
    assert_hides(&picture, LOOKUP);

    for (width, height, list_rows) in [(80, 24, 2), (86, 30, 5)] {
        let frame = world.draw(width, height, &Theme::color());
        let pane = frame.pane_text(Pane::Queries);
        let sentence = "You provide “film”. It was also sent to carol, dave and erin, who joined later; bob has left.";
        assert_shows(&unwrapped(&pane), sentence);
        assert_shows(&pane, "you and 3 peers, 1 gone");
        assert_eq!(NEWCOMERS.map(|name| frame.leaf_mark(name)), ["▣"; 3]);
        assert_eq!(pane.matches(['✓', '←']).count(), list_rows, "{pane}");
        assert_hides(&pane, "bootstrap");
        assert!(!frame.buffer[frame.find_all("provide film  ")[0]].modifier.contains(Modifier::BOLD));
    }
    assert_shows(&queries(&world, 86, 45), LOOKUP);
    assert_shows(&world.clone().after(Action::Explain).screen(86, 30), "Reading the tree of a key");
    assert_shows(&world.clone().with_pane(Pane::Nodes).screen(120, 30), "sent to all 3 known peers.");

    let frame = world.draw(86, 30, &Theme::color());
    let leaf = frame.find_all("▣")[0];
    let target = *frame.drawn.click_target_at(leaf.x, leaf.y).expect("a leaf is clickable");
    assert_shows(&queries(&world.clone().after(Action::Click(target)), 86, 30), "├ Peer ");

    assert_lookup_stays(&world);
    assert_room_is_spent_on_present_nodes(&world);
}

fn assert_lookup_stays(world: &World) {
    let end = world.ui.followed_query(&world.state).and_then(|query| query.finished).expect("the query has ended");
    let browsing = world.clone().after(Action::ShowView(View::Pane(Pane::Queries)));
    assert_shows(&queries(&browsing, 120, 30), "bootstrap");
    let mut tapped = world.clone();
    tapped.state.session.program = Some("rust-libp2p".to_owned());

    for world in [
        &World { now: end.after(Duration::from_secs(9)), ..world.clone() },
        &world.clone().with_lookup_view(LookupView::Timeline),
        &world.clone().with_script(&["# A caption", "get a"]),
        &browsing,
        &tapped,
    ] {
        assert_shows(&queries(world, 86, 30), LOOKUP);
    }
}

fn assert_room_is_spent_on_present_nodes(world: &World) {
    let mut has_left_out_bob = false;
    for width in 24..50 {
        let screen = world.clone().with_pane(Pane::Queries).screen(width, 22);
        if screen.contains('┴') {
            assert_eq!(screen.lines().map(|line| line.matches("▣  ").count()).max(), Some(3), "{screen}");
            has_left_out_bob |= !screen.contains('×');
        } else {
            assert_shows(&screen, "◆ key");
        }
    }
    assert!(has_left_out_bob);
}

#[tokio::test]
async fn tree_says_where_a_value_has_spread_until_it_is_replaced() {
    let mut network = outgrow("alice: put film one", RecordKind::Value, "crash bob").await;
    let sentence = "“film” has spread to carol, dave and erin, who joined later; bob is unreachable.";
    assert_shows(&unwrapped(&queries(&alice_in(&network, 20), 80, 24)), sentence);

    play(&mut network, &["carol: remove film"]).await;
    let carol = short_id(&network.members["carol"].peer());
    play(&mut network, &[&format!("alice: ask {carol} film")]).await;
    assert_shows(&unwrapped(&queries(&alice_in(&network, 20), 80, 24)), "on only 2 of the 3 known peers");

    play(&mut network, &["dave: put film two"]).await;
    let pane = || queries(&alice_in(&network, 20), 80, 24);
    wait_until_async(|| pane().contains("Earlier: stored on 1 peer"), pane).await;
}

#[tokio::test]
async fn failed_query_keeps_its_lookup() {
    let mut network = Network::start(Setup::Regular).await;
    let steps = ["join alice", "join bob", "later", "alice: quorum 2", "alice: put foo bar", "quit bob"];
    play(&mut network, &steps).await;
    network.await_everywhere(|state| state.peers.iter().all(Peer::has_left)).await;

    let world = alice_in(&network, 20);
    let lookup = queries(&world.clone().with_pane(Pane::Queries), 80, 24);
    assert_shows(&lookup, LOOKUP);
    assert_shows(&lookup, "quorum");
    assert_shows(&queries(&world, 80, 24), "quorum");
    assert_shows(&world.with_pane(Pane::Nodes).screen(80, 24), "only you, 1 gone");
}

#[test]
fn peer_that_is_back_has_not_joined_later() {
    let mut world = lan(1..=2);
    world.apply(81.0, NodeEvent::Disconnected { peer: id(2), failure: Failure::TimedOut });
    world.apply(81.0, NodeEvent::DialFailed { peer: id(2), failure: Failure::TimedOut });
    world.apply(82.0, NodeEvent::RecordStored(StoredRecord::new(Key::new("foo"), 3).into()));
    world.start_query(82.0, 8, Kind::Put, "foo");
    for phase in [ASKED, answered(Vec::new())] {
        world.send(82.0, 8, RpcKind::PutValue, id(1), phase);
    }
    world.finish_query(82.0, 8, 1, 0);
    world.apply(90.0, NodeEvent::Connected { peer: id(2), direction: Direction::In, address: Multiaddr::empty() });
    world.apply(91.0, Event::RecordHandedOver { key: Key::new("foo"), peer: id(2) });

    world.now = world.now.after(Duration::from_secs(20));
    assert_shows(&unwrapped(&queries(&world, 80, 24)), "on both known peers");
}
