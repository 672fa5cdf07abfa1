//! How the chart of a small network is drawn. `truth::talk` checks what it says of real nodes.

use kadscope::{ui::ScreenMode, view::QueriesFigure};
use kadscope_engine::{
    command::ScreenFormat,
    dht::{Digest, PROTOCOL, RecordOrigin, Stamp, StoredRecord, Version},
    testing::query_started_by,
};

use super::{small_network::with_peers, *};

pub(super) fn worlds() -> Vec<NamedWorld> {
    let mut world = with_peers(4);
    world.state.session.k = 2;
    put(&mut world, 60.0, 1, 2);
    world.crash(70.0, id(2));
    store(&mut world, 80.0, 1, "size", "large");
    world.start_query(87.0, 2, Kind::Get, "color");
    world.send(87.0, 2, RpcKind::GetValue, id(3), ASKED);
    vec![("chart", world)]
}

/// Runs a `put` of `color` that stores it on the first peers.
fn put(world: &mut World, seconds: f64, number: u64, peer_count: u16) {
    world.start_query(seconds, number, Kind::Put, "color");
    for kind in [RpcKind::FindNode, RpcKind::PutValue] {
        for peer in (1..=peer_count).map(id) {
            world.send(seconds, number, kind, peer, ASKED);
            world.send(seconds, number, kind, peer, answered(Vec::new()));
        }
    }
    world.finish_query(seconds, number, 2 * u32::from(peer_count), 0);
}

/// Lets a peer store a value here.
fn store(world: &mut World, seconds: f64, number: u16, key: &str, value: &str) {
    let (publisher, how) = (Some(id(number)), Some(RecordOrigin::Put));
    let record = StoredRecord {
        value: Some(value.into()),
        publisher,
        from: publisher,
        how,
        ..StoredRecord::new(Key::new(key), value.len())
    };
    world.receive(seconds, RpcKind::PutValue, id(number), Key::new(key), Some(Reply::Stored));
    world.apply(seconds + 0.001, NodeEvent::RecordStored(Box::new(record)));
}

fn respond(world: &mut World, seconds: f64, number: u16, held: Option<(u64, &str)>) {
    let stamp = held.map(|(version, value)| Stamp { version: Version(version), digest: Digest::new(value.as_bytes()) });
    world.apply(seconds, Event::WatchResponse { peer: id(number), stamp });
}

fn pane(world: &World, width: u16, height: u16) -> String {
    world.draw(width, height, &Theme::color()).pane_text(Pane::Queries)
}

fn has_chart(world: &World, width: u16, height: u16) -> bool {
    world.drawn(width, height).queries_figure == QueriesFigure::Chart
}

#[test]
fn five_nodes_fit_at_120x30_and_eight_at_160x45_whatever_the_key() {
    for (peer_count, width, height) in [(4, 120, 30), (7, 160, 45)] {
        let mut world = with_peers(peer_count);
        world.state.session.k = 2;
        for number in 1..=100 {
            world.start_query(80.0, number, Kind::Get, &format!("key{number}"));
            assert!(has_chart(&world, width, height), "{}", world.screen(width, height));
        }
    }
    assert!(!has_chart(&with_peers(1), 80, 24));
    assert!(!has_chart(&with_peers(8), 250, 70));
}

#[test]
fn gone_peers_give_up_their_leaves_before_the_chart_gives_way() {
    let mut world = with_peers(9);
    for number in 3..=9 {
        world.crash(20.0 + f64::from(number), id(number));
    }
    let frame = world.draw(120, 30, &Theme::color());
    assert_eq!(["user1", "user2", "user8", "user9"].map(|name| frame.leaf_mark(name)), ["●", "●", "×", "×"]);
}

#[test]
fn lookup_returns_when_the_user_looks_for_it() {
    let mut world = with_peers(2);
    put(&mut world, 80.0, 1, 2);
    assert!(has_chart(&world, 160, 45));
    assert!(has_chart(
        &world.clone().with_options(UiOptions { mode: ScreenMode::Presentation, ..UiOptions::default() }),
        160,
        45
    ));
    assert_shows(&world.clone().after(Action::Explain).screen(160, 45), "Reading the chart");
    let picture = view::capture(&world.scene(&Theme::color()), ScreenFormat::Text { diagram_only: true }, 120, 30);
    assert_shows(&picture, "user2 stored it");

    let frame = world.draw(160, 45, &Theme::color());
    let title = frame.find_all("put color = red")[0];
    let target = *frame.drawn.click_target_at(title.x, title.y).expect("a title is clickable");
    assert_eq!(world.clone().after(Action::Click(target)).ui.top_page(), Some(&Page::Query(QueryId(1))));

    let mut paused = world.clone();
    paused.apply(85.0, Event::Paused);
    assert!(!has_chart(&paused, 160, 45));
    assert!(!has_chart(&world.clone().with_lookup_view(LookupView::Timeline).at_prompt(), 160, 45));
    assert!(!has_chart(&world.clone().with_script(&["# A caption", "get a"]), 160, 45));
    assert!(!has_chart(&world.with_pane(Pane::Queries), 160, 45));
}

#[test]
fn put_folds_its_lookup_before_rows_scroll_off() {
    let mut world = with_peers(3);
    put(&mut world, 20.0, 1, 3);
    assert_eq!(pane(&world, 120, 30).matches("FIND_NODE").count(), 3);

    put(&mut world, 30.0, 2, 3);
    assert_shows(&pane(&world, 120, 30), "put color = red, after 3 FIND_NODE");
    assert_hides(&pane(&world, 120, 30), "↑ earlier");

    for number in 3..=6 {
        put(&mut world, 40.0, number, 3);
    }
    for height in 30..34 {
        assert_shows(line_with(&pane(&world, 120, height), "↑ earlier"), "✓ put color");
    }
}

#[test]
fn request_keeps_its_value_and_a_repeat_has_no_row() {
    let mut world = with_peers(2);
    for (seconds, value) in [(70.0, "1"), (80.0, "2"), (80.1, "2"), (80.2, "3")] {
        store(&mut world, seconds, 1, "room", value);
    }
    for (width, height) in [(80, 24), (160, 45)] {
        let pane = pane(&world, width, height);
        for title in ["user1 stored room = 1", "user1 changed room to 2", "user1 changed room to 3"] {
            assert_eq!(pane.matches(title).count(), 1, "{pane}");
        }
        assert_hides(&pane, "room = 2");
    }

    world.start_query(85.0, 1, Kind::Put, "color");
    world.apply(86.0, query_started_by(Cause::Automatic, QueryId(2), Kind::Republish, Key::new("color"), vec![id(1)]));
    for phase in [ASKED, answered(Vec::new())] {
        world.send(86.0, 2, RpcKind::PutValue, id(1), phase);
    }
    world.finish_query(86.0, 2, 1, 0);
    assert_hides(&(pane(&world, 80, 24) + &pane(&world, 160, 45)), "republish");
}

#[test]
fn long_run_is_one_row_and_temporary_clients_have_none() {
    let mut world = with_peers(2);
    store(&mut world, 20.0, 2, "first", "1");
    for number in 0..1_000 {
        store(&mut world, 30.0 + f64::from(number) / 100.0, 1, &format!("key{number}"), "1");
    }
    world.receive(80.0, RpcKind::GetValue, id(9), Key::new("first"), Some(Reply::Value));
    world.apply(80.0, panes::identified(id(9), "kadscope/0.2.0 (probe)", &[]));
    world.apply(80.0, NodeEvent::Disconnected { peer: id(9), failure: Failure::ClosedThere });

    let pane = pane(&world, 120, 30);
    assert_shows(&pane, "user2 stored first = 1");
    assert_shows(&pane, "user1 stored 1000 values");
    assert_hides(&pane, "fetched");
}

#[test]
fn change_has_a_row_unless_another_tells_of_it() {
    let mut world = with_peers(3);
    world.apply(30.0, Event::WatchStarted { key: Key::new("color") });
    for number in 0..=3 {
        respond(&mut world, 30.0, number, None);
    }
    put(&mut world, 40.0, 1, 2);
    for number in 0..=2 {
        respond(&mut world, 41.0, number, Some((1, "red")));
    }
    assert_hides(&pane(&world, 160, 45), "got a copy");

    respond(&mut world, 50.0, 3, Some((1, "red")));
    respond(&mut world, 60.0, 1, Some((2, "green")));
    respond(&mut world, 70.0, 2, None);
    respond(&mut world, 80.0, 3, Some((2, "green")));
    let pane = pane(&world, 200, 55);
    for text in [
        "user3 got a copy",
        "color changed ",
        "user3 got the new value",
        "user2 dropped a copy",
        "newer value",
        "get color reads it",
    ] {
        assert_shows(&pane, text);
    }
}

#[test]
fn own_update_has_no_row_besides_its_put() {
    let mut world = with_peers(2);
    world.apply(30.0, Event::WatchStarted { key: Key::new("color") });
    respond(&mut world, 30.0, 0, Some((1, "green")));
    // The store changes before the query starts.
    respond(&mut world, 39.999, 0, Some((2, "red")));
    put(&mut world, 40.0, 1, 2);
    assert_hides(&pane(&world, 160, 45), "color changed");
}

#[test]
fn bracket_names_its_nodes_if_it_spans_another() {
    let mut world = with_peers(5);
    world.state.session.k = 2;
    let key = Key::new("far").position();
    let mut numbers: Vec<u16> = (1..=5).collect();
    numbers.sort_by_key(|number| Position::from_peer(&id(*number)).distance(&key));
    world.crash(70.0, id(numbers[1]));
    world.start_query(80.0, 1, Kind::Get, "far");

    let label = format!("2 closest: user{}, user{}", numbers[2], numbers[0]);
    assert_shows(&pane(&world, 160, 45), &label);
    assert_shows(&world.with_pane(Pane::Nodes).screen(80, 24), &label);
}

#[test]
fn late_response_counts_for_the_tree() {
    let mut world = with_peers(5);
    world.state.session.k = 1;
    world.start_query(80.0, 1, Kind::Closest, "far");
    for number in 1..=3 {
        world.send(80.0, 1, RpcKind::FindNode, id(number), ASKED);
    }
    world.finish_query(80.0, 1, 0, 0);
    for number in 1..=3 {
        let rpc = kadscope_engine::testing::outbound_rpc(
            Some(QueryId(1)),
            RpcKind::FindNode,
            id(number),
            answered(Vec::new()),
        );
        world.apply(81.0, NodeEvent::Rpc(Rpc { late: true, ..rpc }));
    }
    let tree = world.with_pane(Pane::Nodes).draw(120, 30, &Theme::color());
    assert!(["user1", "user2", "user3"].iter().all(|name| tree.leaf_mark(name) != "•"), "{}", tree.text());
}

#[test]
fn zoomed_peers_show_who_is_a_client() {
    let mut world = with_peers(1);
    world.join(80.0, id(2), multiaddr("/ip4/10.0.0.2/tcp/4001"), "kadscope/0.2.0 name=script", &[]);
    world.join(80.0, id(3), multiaddr("/ip4/10.0.0.3/tcp/4001"), "kadscope/0.2.0 name=server", &[PROTOCOL]);
    assert_shows(line_with(&world.with_zoomed(Pane::Peers).screen(120, 30), "script"), "client");
}
