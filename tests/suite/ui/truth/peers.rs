//! What the screen says about peers that are dialed, are full, stop responding, or stand close to a key.

use std::net::TcpListener;

use kadscope::report::{self, SessionView};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::GREETING_DELAY,
    format::format_session_time,
    node,
    state::Peer,
};

use super::{
    super::screens::*,
    checks::{draw, list, marked_leaves, typed_queries, with_query},
};
use crate::common::{
    NodeHarness,
    scripted::{FIND_NODE, ScriptedPeer, ScriptedResponse, encode_message},
};

/// Returns a node's screen, with its latest command's query selected.
pub(super) fn world_of(node: &NodeHarness) -> World {
    let world =
        World { state: node.state.clone(), demo: node.demo.borrow().clone(), now: node.now(), ..World::real(false) };
    let latest = typed_queries(&world).max_by_key(|query| query.id);
    latest.map_or_else(|| world.clone(), |query| with_query(&world, query))
}

fn find_key(is_suitable: impl Fn(&Position) -> bool) -> String {
    let mut keys = (0..u32::MAX).map(|number| format!("key{number}"));
    keys.find(|key| is_suitable(&Key::new(key.as_str()).position())).expect("some key is suitable")
}

#[tokio::test]
async fn holder_counts_itself_among_the_closest() {
    let mut holder = NodeHarness::start_isolated(|config| config.k = 2).await;
    let second = NodeHarness::join(&[&holder], |config| config.k = 2).await;
    let third = NodeHarness::join(&[&holder, &second], |config| config.k = 2).await;
    let mut publisher = NodeHarness::join(&[&holder, &second, &third], |config| config.k = 2).await;
    let own = holder.state.position;
    let depth = [&second, &third, &publisher].map(|node| node.state.position.common_prefix(&own)).into_iter().max();
    let key = find_key(|key| Some(key.common_prefix(&own)) > depth);

    publisher.run_ok(&format!("put {key} blue")).await;
    holder.wait_for_state(|state| state.records.len() == 1 && state.peers.server_count() == 3).await;
    holder.run_ok(&format!("get {key}")).await;

    let world = world_of(&holder);
    let f6 = draw(&world.clone().with_pane(Pane::Nodes)).text();
    assert_shows(&f6, "both of its closest known nodes, including this one");
    assert_hides(&f6, "□");
    assert_hides(&draw(&world.with_pane(Pane::Records)).text(), "□");
}

#[tokio::test]
async fn key_beyond_the_last_bucket_is_marked_beside_this_node() {
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    let own = alice.state.position;
    let key = find_key(|key| key.common_prefix(&own) > bob.state.position.common_prefix(&own));
    alice.run_ok(&format!("closest {key}")).await;
    assert_shows(line_with(&draw(&world_of(&alice)).pane_text(Pane::Buckets), "@ you"), "◆");
}

#[tokio::test]
async fn peer_that_is_left_behind_during_its_dial_is_silent_in_every_pane() {
    let bob = NodeHarness::start().await;
    // The system accepts connections to this port, as it does for a frozen process.
    let frozen = TcpListener::bind("127.0.0.1:0").expect("a port is free");
    let port = frozen.local_addr().expect("the socket is bound").port();
    let mut alice = NodeHarness::join(&[&bob], |config| config.slow_after = node::SlowAfter::Auto).await;
    alice.run_ok(&format!("add {} /ip4/127.0.0.1/tcp/{port}", id(7))).await;
    alice.assert_succeeds("closest color", "Did not wait for 1 of the").await;

    let world = world_of(&alice);
    for pane in [Pane::Peers, Pane::Buckets, Pane::Queries] {
        assert_shows(&draw(&world).pane_text(pane), &format!("∅ {}", world.name(&id(7))));
    }

    alice.run_ok("put color blue").await;
    alice.run_ok("get color").await;
    assert_shows(&draw(&world_of(&alice).with_pane(Pane::Nodes)).text(), "1 close peer did not respond.");
}

#[tokio::test]
async fn result_stays_when_a_peer_leaves() {
    let bob = NodeHarness::start_isolated(|config| config.name = Some("bob".to_owned())).await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    // A peer that leaves sooner is only a visitor.
    tokio::time::sleep(GREETING_DELAY).await;
    alice.run_ok("put color blue").await;

    let peer = bob.state.session.peer;
    bob.stop().await;
    alice.wait_for_state(|state| state.peers.get(&peer).is_some_and(Peer::has_left)).await;
    for (width, height) in [(80, 24), (147, 15), (120, 30)] {
        let screen = world_of(&alice).with_pane(Pane::Requests).screen(width, height);
        assert_shows(line_with(&screen, " left"), "bob");
        assert_shows(&screen, "acknowledged by 1 of 1");
    }
}

#[tokio::test]
async fn page_of_copies_says_that_nobody_responds_any_more() {
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    alice.run_ok("put color blue").await;
    alice.run_ok("copies color").await;
    let page = |node: &NodeHarness| {
        draw(&world_of(node).with_page(Page::Copies { key: Key::new("color"), kind: RecordKind::Value })).text()
    };
    assert_hides(&page(&alice), "no peer responds");

    bob.stop().await;
    alice.run_err("copies color").await;
    assert_shows(&page(&alice), "no peer responds");
}

#[tokio::test]
async fn crawl_leads_the_headline_until_the_next_query() {
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob], |_| {}).await;
    alice.run_ok("put color blue").await;
    alice.run_ok("crawl").await;
    for (width, height) in [(80, 24), (200, 55)] {
        let f6 = world_of(&alice).with_pane(Pane::Nodes).screen(width, height);
        assert_shows(&f6, "The crawl found 1 peer, and reached 1. “color”");
    }

    alice.run_ok("get color").await;
    let world = world_of(&alice).with_pane(Pane::Nodes);
    assert_hides(&draw(&world).text(), "The crawl found");

    let (ended, _) = world.state.crawls.latest.as_ref().and_then(|crawl| crawl.finished.as_ref()).expect("it ended");
    let screen = World { now: ended.after(Duration::from_secs(120)), ..world.clone() }.screen(200, 55);
    assert_shows(&screen, "from the crawl 2 min ago");
    let notice = world.state.notices.last().expect("the get has a result").kind.text();
    assert_shows(&notice, &format!("from the crawl at {}", format_session_time(*ended)));
}

#[tokio::test]
async fn news_since_a_crawl_wins_on_the_tree() {
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::join(&[&bob], |_| {}).await;
    let mut alice = NodeHarness::join(&[&bob, &carol], |_| {}).await;
    alice.run_ok("crawl").await;

    let peer = carol.state.session.peer;
    carol.stop().await;
    alice.wait_for_state(|state| state.peers.get(&peer).is_some_and(Peer::has_left)).await;
    alice.run_err("get color").await;
    let f6 = draw(&world_of(&alice).with_pane(Pane::Nodes));
    assert_eq!(f6.leaf_mark(&short_id(&peer)), "×", "{}", f6.text());
}

#[tokio::test]
async fn stopped_node_is_not_found() {
    let mut demo = NodeHarness::demo(8, |_| {}).await;
    demo.run_ok("closest n7").await;
    assert_shows(&draw(&world_of(&demo)).text(), "Found n7.");

    demo.run_ok("kill n7").await;
    demo.run_ok("closest n7").await;
    assert_shows(&draw(&world_of(&demo)).text(), "n7 is known, but did not respond.");
}

#[tokio::test]
async fn only_a_demo_lists_the_records_of_a_peer() {
    let bob = NodeHarness::start().await;
    let world = world_of(&NodeHarness::join(&[&bob], |_| {}).await);
    let peer = bob.state.session.peer;

    let view = SessionView { state: &world.state, demo: &world.demo, now: world.now, history_start: None };
    assert_shows(&report::list(&Listing::Records { node: Some(peer) }, view).expect_err("no list"), "`ask ");
    let page = draw(&world.with_page(Page::Records(peer))).text();
    assert_shows(&page, &format!("ask {} KEY", short_id(&peer)));
    assert_hides(&page, "has stopped");
}

#[tokio::test]
async fn dialed_address_was_reached() {
    let mut bob = NodeHarness::start().await;
    let carol = NodeHarness::join(&[&bob], |_| {}).await;
    bob.wait_for_table_size(1).await;
    let mut alice = NodeHarness::join(&[&carol, &bob], |_| {}).await;
    alice.run_ok("closest color").await;

    let page = draw(&world_of(&alice).with_page(Page::Peer(carol.state.session.peer))).text();
    assert_shows(&page, &format!("{}  reached", carol.state.listen_addresses[0]));
}

#[tokio::test]
async fn peer_at_an_address_without_an_id_is_found_by_dial() {
    let bob = NodeHarness::start().await;
    let carol = NodeHarness::start().await;
    let mut alice = NodeHarness::start_isolated(|config| config.peers = bob.state.listen_addresses.clone()).await;
    alice.run_ok(&format!("dial {}", carol.state.listen_addresses[0])).await;
    alice.wait_for_table_size(2).await;

    for peer in [&bob, &carol] {
        let page = draw(&world_of(&alice).with_page(Page::Peer(peer.state.session.peer))).text();
        assert_shows(line_with(&page, "found by"), "dial");
    }
}

#[tokio::test]
async fn lost_bootstrap_peer_is_kept_and_has_a_row() {
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::start_isolated(|config| config.peers = vec![bob.address()]).await;
    alice.wait_for_state(|state| state.peers.server_count() == 1).await;
    bob.crash();
    alice.wait_for_state(|state| state.peers.iter().any(|peer| peer.lost_at.is_some())).await;

    let world = world_of(&alice);
    assert_shows(&list(&world, &Listing::Changes(ChangeFilter { period: None, peer: None })), "but kept in bucket");
    assert_shows(line_with(&draw(&world).pane_text(Pane::Queries), "became unreachable"), "×");
}

#[tokio::test]
async fn peer_that_refused_a_value_is_no_copy() {
    let mut full = NodeHarness::start_isolated(|config| config.max_records = 1).await;
    NodeHarness::join(&[&full], |_| {}).await.run_ok("put size large").await;
    full.wait_for_state(|state| state.records.len() == 1).await;
    let bob = NodeHarness::start().await;
    let mut alice = NodeHarness::join(&[&bob, &full], |_| {}).await;
    alice.assert_succeeds("put color blue", "acknowledged by 1 of 2").await;

    let mut world = world_of(&alice).with_pane(Pane::Records).with_filter("color");
    world.now = world.now.after(2 * world.state.session.record_ttl);
    assert_shows(&draw(&world.after(Action::Move(1))).text(), "1 copy expired");
}

mod slow {
    use super::*;

    #[tokio::test]
    #[ignore = "slow"]
    async fn store_request_that_times_out_is_unconfirmed() {
        let deaf = ScriptedPeer::start(|kind, _| match kind {
            FIND_NODE => ScriptedResponse::Bytes(encode_message(kind, &[])),
            _ => ScriptedResponse::Unfinished(Vec::new()),
        })
        .await;
        let mut alice = NodeHarness::start_with_peers(std::slice::from_ref(&deaf)).await;
        alice.run_err("put color blue").await;

        let world = world_of(&alice);
        let frame = draw(&world);
        assert_shows(&frame.pane_text(Pane::Queries), "unconfirmed");
        assert_hides(&frame.pane_text(Pane::Queries), "not stored");
        assert!(marked_leaves(&world, &frame, "□").is_empty(), "{}", frame.text());
    }
}
