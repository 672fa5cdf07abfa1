//! Short sessions in which a message proves less, or more, than it may seem to.

use std::sync::atomic::{AtomicBool, Ordering};

use super::{
    super::screens::*,
    begin,
    checks::{draw, typed_queries, with_query},
    network::{Network, Setup},
    play, play_checked,
};
use crate::common::{
    NodeHarness,
    scripted::{
        FIND_NODE, GET_VALUE, KEY_FIELD, PUT_VALUE, RECORD_FIELD, ScriptedPeer, ScriptedResponse, encode_field,
        encode_message, encode_record,
    },
    wait::wait_until_async,
};

/// Returns a pane of a node's latest query.
pub(super) fn query_view(network: &Network, member: &str, pane: Pane) -> String {
    let world = network.members[member].live();
    let query = typed_queries(&world).max_by_key(|query| query.id).expect("a query has run");
    draw(&with_query(&world, query).with_pane(pane)).text()
}

/// Returns F7 for a node's only value, or for its record of a provider.
pub(super) fn record_view(network: &Network, member: &str, provider: Option<&str>) -> String {
    let world = network.members[member].live();
    let provider = provider.map(|name| network.members[name].peer());
    let (id, _) = world
        .state
        .records
        .iter()
        .find(|(_, record)| record.identity.provider() == provider)
        .expect("the record is stored");
    draw(&world.clone().with_selection(Pane::Records, Row::Record(id))).text()
}

async fn play_providers(steps: &[&str]) -> Network {
    let network = begin(Setup::Regular, steps).await;
    let count = steps.iter().filter(|step| step.contains("provide ")).count();
    network.await_everywhere(|state| state.records.len() == count).await;
    network
}

async fn dial(network: &mut Network, peer: &ScriptedPeer) {
    network.names.insert(peer.peer, "scripted".to_owned());
    // It has no store that the screens could be compared with.
    network.silent_losers.insert(peer.peer);
    network.play(&format!("alice: dial {}", peer.address)).await;
    let is_added = || network.members["alice"].live().state.buckets.bucket_containing(&peer.peer).is_some();
    wait_until_async(is_added, || "the peer is not in the table".to_owned()).await;
}

#[tokio::test]
async fn empty_provider_list_leaves_an_announcement_as_sent() {
    let mut network = play_providers(&["join alice", "join bob", "alice: provide film"]).await;
    play_checked(&mut network, "alice: providers film").await;
    assert_shows(&query_view(&network, "alice", Pane::Queries), "named no other");
    assert_shows(&query_view(&network, "alice", Pane::Nodes), "was sent to the only known peer");
    assert_shows(&record_view(&network, "alice", Some("alice")), "(bob)  sent; returned none");
    assert_shows(&query_view(&network, "alice", Pane::Queries), "Peers may leave out the provider that is asking");

    play_checked(&mut network, "alice: unprovide film").await;
    play_checked(&mut network, "alice: providers film").await;
    assert_shows(&query_view(&network, "alice", Pane::Queries), "no close peer returned a provider");
}

#[tokio::test]
async fn copies_page_says_why_no_peer_was_checked() {
    let network = play(Setup::Regular, &["join alice", "alice: copies foo"]).await;
    let world =
        network.members["alice"].live().with_page(Page::Copies { key: Key::new("foo"), kind: RecordKind::Value });
    assert_eq!(draw(&world).text().matches("No peers to query").count(), 2);
}

#[tokio::test]
async fn only_direct_requests_say_which_provider_a_peer_knows() {
    let mut network =
        play_providers(&["join alice", "join bob", "join carol", "alice: provide film", "carol: provide film"]).await;
    play_checked(&mut network, "alice: providers film").await;
    for provider in ["alice", "carol"] {
        let f7 = record_view(&network, "alice", Some(provider));
        assert_eq!(f7.matches("  points to a provider").count(), 2, "{f7}");
        assert_eq!(f7.matches('■').count(), 3, "{f7}");
        assert_shows(&f7, "■ points to a provider");
    }
    for (line, count) in [("alice: ask @bob film", 1), ("alice: copies --providers film", 2)] {
        play_checked(&mut network, line).await;
        let f7 = record_view(&network, "alice", Some("carol"));
        assert_eq!(f7.matches("returned this provider").count(), count, "{f7}");
    }
}

#[tokio::test]
async fn sighting_of_a_provider_is_not_renewed() {
    let mut network =
        play_providers(&["join alice", "join bob", "join carol", "bob: provide film", "carol: provide film"]).await;
    for step in ["alice: copies --providers film", "bob: unprovide film", "alice: providers film"] {
        play_checked(&mut network, step).await;
    }
    let f7 = record_view(&network, "alice", Some("bob"));
    assert_shows(&f7, "(bob)    points to a provider");
    assert_hides(&f7, "returned this provider");

    play_checked(&mut network, "alice: ask @bob film").await;
    assert_shows(&record_view(&network, "alice", Some("bob")), "(bob)    returned another provider");
}

#[tokio::test]
async fn provider_that_has_responded_is_a_holder_in_every_view() {
    let mut network = play_providers(&["join alice", "join bob", "bob: provide film"]).await;
    play_checked(&mut network, "alice: providers film").await;
    let bob = short_id(&network.members["bob"].peer());
    assert_shows(&record_view(&network, "alice", Some("bob")), &format!("■ {bob} (bob)  points to a provider"));
}

#[tokio::test]
async fn copies_proves_an_absence_until_the_next_announcement() {
    let bob =
        ScriptedPeer::start_with_agent("test", |kind, _| ScriptedResponse::Bytes(encode_message(kind, &[]))).await;
    let mut network = begin(Setup::Regular, &["join alice"]).await;
    dial(&mut network, &bob).await;
    for (command, glyph, words) in [
        ("provide", "▣", "sent"),
        ("copies --providers", "□", "returned none"),
        ("providers", "□", "returned none"),
        ("provide", "▣", "sent"),
    ] {
        play_checked(&mut network, &format!("alice: {command} film")).await;
        let f7 = record_view(&network, "alice", Some("alice"));
        assert_shows(&f7, &format!("{glyph} {}  {words}", short_id(&bob.peer)));
        assert_hides(&f7, "Last seen");
        assert_hides(&f7, "provider_copies");
    }
    let f4 = query_view(&network, "alice", Pane::Queries);
    assert_shows(&f4, "✗ copies film ");
    assert_hides(&f4, "provider_copies");
}

#[tokio::test]
async fn copy_of_a_peer_that_has_left_was_confirmed_but_is_gone() {
    let network = play(Setup::Regular, &["join alice", "join bob", "alice: put foo bar", "later", "quit bob"]).await;
    assert_shows(&query_view(&network, "alice", Pane::Nodes), "No peer is known to have a copy now.");
    let f7 = record_view(&network, "alice", None);
    assert_shows(&f7, "(bob)  has left");
    assert_hides(&f7, "Last seen");
}

#[tokio::test]
async fn holder_that_does_not_respond_is_not_checked() {
    let has_responded = AtomicBool::new(false);
    let fields = [encode_field(KEY_FIELD, b"foo".to_vec()), encode_field(RECORD_FIELD, encode_record(b"foo", b"bar"))];
    let carol = ScriptedPeer::start_with_agent("test", move |kind, _| match kind {
        GET_VALUE if has_responded.swap(true, Ordering::Relaxed) => ScriptedResponse::Unfinished(Vec::new()),
        GET_VALUE | PUT_VALUE => ScriptedResponse::Bytes(encode_message(kind, &fields)),
        _ => ScriptedResponse::Bytes(encode_message(kind, &[])),
    })
    .await;
    let mut network = begin(Setup::Regular, &["join alice", "join bob"]).await;
    dial(&mut network, &carol).await;
    for step in ["alice: put foo bar", "alice: get foo", "alice: get foo"] {
        play_checked(&mut network, step).await;
    }
    assert_shows(&record_view(&network, "alice", None), &format!("? {}", short_id(&carol.peer)));
}

#[tokio::test]
async fn every_response_counts_and_an_age_is_true_of_all() {
    let steps = ["join alice", "join bob", "alice: put foo bar", "bob: remove foo", "alice: ask @bob foo"];
    assert_shows(&record_view(&play(Setup::Regular, &steps).await, "alice", None), "(bob)  has no copy");

    // After their greetings, the nodes do not compare their values again.
    let steps = ["join alice", "alice: put foo bar", "join bob", "await foo", "join carol", "await foo", "later"];
    let mut network = begin(Setup::Regular, &steps).await;
    assert_shows(&query_view(&network, "alice", Pane::Nodes), "min ago on both");
    play_checked(&mut network, "alice: ask @bob foo").await;
    assert_shows(&query_view(&network, "alice", Pane::Nodes), "was seen on both");
}

#[tokio::test]
async fn peer_that_ignores_a_key_is_neither_a_holder_nor_gone() {
    let js = ScriptedPeer::start_with_agent("js-libp2p/3.3.0", |kind, _| {
        ScriptedResponse::Bytes(if kind == FIND_NODE { encode_message(kind, &[]) } else { Vec::new() })
    })
    .await;
    let mut network = begin(Setup::Regular, &["join alice", "join bob"]).await;
    dial(&mut network, &js).await;
    for step in ["alice: provide film", "alice: providers film"] {
        play_checked(&mut network, step).await;
        assert_shows(&record_view(&network, "alice", Some("alice")), &format!("□ {}", short_id(&js.peer)));
    }
}

#[tokio::test]
async fn copies_are_compared_with_the_value_that_is_shown() {
    let steps = ["demo: put color red", "demo: be n5", "demo: put color blue", "demo: be n0", "demo: get color"];
    let network = play(Setup::Demo, &steps).await;
    assert_shows(&record_view(&network, "demo", None), "≠ n5");
    let f4 = query_view(&network, "demo", Pane::Queries);
    assert_shows(&f4, "has “blue”");
    assert_hides(&f4, "publisher, n0");
}

#[tokio::test]
async fn demo_does_not_know_the_stores_of_its_guests() {
    let mut network = Network::start(Setup::DemoWithGuests).await;
    network.play("join alice").await;
    network.play("alice: put foo bar").await;
    network.await_everywhere(|state| state.records.len() == 1 && state.buckets.entry_count() == 7).await;
    assert_shows(&record_view(&network, "demo", None), &format!("? {}", short_id(&network.members["alice"].peer())));
}

#[tokio::test]
async fn expired_copy_of_a_demo_node_is_no_copy() {
    let mut demo = NodeHarness::demo(3, |config| config.record_ttl = Duration::from_secs(3)).await;
    demo.run_ok("put foo bar").await;
    demo.select_node("n1").await;
    let has_expired = || demo.state.records.iter().all(|(_, record)| record.is_expired(demo.now()));
    wait_until_async(has_expired, || "the copy does not expire".to_owned()).await;
    let result = demo.run_ok("copies foo").await;
    assert_shows(&result, "held by ");
    assert_hides(&result, "this node holds a copy");
}

#[tokio::test]
async fn paused_lookup_has_reached_nobody() {
    let mut demo = NodeHarness::demo(7, |_| {}).await;
    demo.run_ok("pause").await;
    demo.submit("get foo").await;
    demo.wait_for_state(|state| state.queries.running_count() == 1).await;
    let world =
        World { state: demo.state.clone(), demo: demo.demo.borrow().clone(), now: demo.now(), ..World::real(false) };
    let f6 = draw(&world.with_pane(Pane::Nodes)).text();
    assert_shows(&f6, "▸ next");
    assert_hides(&f6, "The lookup reached");
}

#[tokio::test]
async fn visitors_leave_no_trace_but_their_records() {
    let steps = [
        "join alice",
        "join bob",
        "visit carol: provide film",
        "visit dave: closest film",
        "alice: providers film",
        "later",
    ];
    let network = play(Setup::Regular, &steps).await;
    let peers = draw(&network.members["alice"].live()).pane_text(Pane::Peers);
    assert_shows(&peers, "bob");
    assert_hides(&peers, "carol");
    assert_shows(&query_view(&network, "alice", Pane::Nodes), "and 1 known peer");
    assert_shows(&query_view(&network, "alice", Pane::Queries), "by carol, which left");
}

#[tokio::test]
async fn late_recording_does_not_guess_when_a_record_is_republished() {
    let network = play(Setup::Regular, &["join alice", "join bob", "later", "alice: put foo bar"]).await;
    let late = network.members["alice"].replayed().expect("the late recording has events");
    assert_shows(&draw(&late.with_pane(Pane::Records)).text(), "time not known");
    assert_shows(&record_view(&network, "alice", None), "in about 2");
}
