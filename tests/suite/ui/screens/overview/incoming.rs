//! Requests from other peers in the Queries pane.

use kadscope_engine::dht::{RecordOrigin, StoredRecord};

use super::{panes::lan, *};

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![("incoming", stored_by_peer()), ("incoming-rate", busy_server())]
}

/// Returns a node on which a peer has just stored `123 = abc`.
fn stored_by_peer() -> World {
    let record = StoredRecord {
        value: Some(b"abc".to_vec()),
        publisher: Some(id(1)),
        from: Some(id(1)),
        how: Some(RecordOrigin::from_sender(Some(&id(1)), Some(&id(1)))),
        ..StoredRecord::new(Key::new("123"), 3)
    };
    let mut world = lan(1..=3);
    world.apply(88.0, NodeEvent::RecordStored(Box::new(record)));
    world.receive(88.0, RpcKind::PutValue, id(1), Key::new("123"), Some(Reply::Stored));
    world.report_arrival(88.0, id(1), "123", "abc", StoreOutcome::Stored);
    world
}

/// Returns a node that has served five requests per second for the last 30 seconds.
fn busy_server() -> World {
    let mut world = lan(1..=3);
    for index in 0..150_u16 {
        let seconds = 60.1 + f64::from(index) / 5.0;
        world.receive(seconds, RpcKind::GetValue, id(1 + index % 3), Key::new("123"), Some(Reply::Value));
    }
    world
}

/// Returns the pane in a window that is too low for the chart.
fn queries_pane(world: &World) -> String {
    world.draw(147, 15, &Theme::color()).pane_text(Pane::Queries)
}

#[test]
fn requests_of_peers_are_listed_for_two_minutes() {
    let mut world = stored_by_peer();
    world.receive(89.0, RpcKind::GetValue, id(2), Key::new("123"), Some(Reply::Value));

    let queries = queries_pane(&world);
    assert_shows(&queries, &format!("← {} stored 123 = abc", short_id(&id(1))));
    assert_shows(&queries, &format!("← {} fetched 123", short_id(&id(2))));

    world.now = timestamp(210.0);
    assert_hides(&queries_pane(&world), "←");
}

#[test]
fn busy_server_shows_rate_instead_of_requests() {
    let queries = queries_pane(&busy_server());
    assert_shows(&queries, "← 5 requests/s");
    assert_hides(&queries, "GET_VALUE");
    assert_hides(&queries, "fetched");
}

#[test]
fn find_node_requests_are_only_counted() {
    let mut world = lan(1..=3);
    for _ in 0..30 {
        world.receive(89.0, RpcKind::FindNode, id(1), Key::new(id(2).to_bytes()), Some(Reply::Closer(2)));
    }

    let queries = queries_pane(&world);
    assert_shows(&queries, "30 requests received");
    assert_hides(&queries, "←");
}

#[test]
fn requests_fill_lines_that_small_lookup_leaves_and_the_rest_is_counted() {
    let mut world = lan(1..=5);
    world.start_query(1.0, 1, Kind::Get, "a");
    world.finish_query(2.0, 1, 0, 0);
    for index in 0..8 {
        world.receive(10.0 + f64::from(index), RpcKind::GetValue, id(1), Key::new("123"), Some(Reply::Value));
    }

    // This pane is too narrow for the chart of six nodes.
    assert_eq!(world.screen(80, 31).matches("fetched 123").count(), 8);
    let small = queries_pane(&world);
    assert_shows(&small, &format!("{} more from peers", 8 - small.matches("fetched 123").count()));
}
