//! How the chart is drawn. `truth` checks what it says of real nodes.

mod piles;
mod reading;
mod rows;
mod stores;
mod timeouts;

use kadscope::{ui::ScreenMode, view::Figure};
use kadscope_engine::{
    command::ScreenFormat,
    dht::{Digest, PROTOCOL, RecordOrigin, Stamp, StoredRecord, Version},
    event::Receipt,
    testing::query_started_by,
};

use super::{small_network::with_peers, *};

pub(crate) fn worlds_with_piles() -> Vec<NamedWorld> {
    piles::worlds()
}

pub(crate) fn worlds() -> Vec<NamedWorld> {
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
    store_own_value(world, seconds);
    world.start_query(seconds, number, Kind::Put, "color");
    for kind in [RpcKind::FindNode, RpcKind::PutValue] {
        for peer in (1..=peer_count).map(id) {
            world.send(seconds, number, kind, peer, ASKED);
            world.send(seconds, number, kind, peer, answered(Vec::new()));
        }
    }
    let digest = Digest::new(b"red");
    for peer in (1..=peer_count).map(id) {
        world.apply(
            seconds,
            Event::ValueDelivered(Receipt { key: Key::new("color"), peer, digest, holds: Some(digest) }.into()),
        );
    }
    world.finish_query(seconds, number, 2 * u32::from(peer_count), 0);
}

fn store_own_value(world: &mut World, seconds: f64) {
    let record = StoredRecord {
        value: Some("red".into()),
        publisher: Some(id(0)),
        how: Some(RecordOrigin::Typed),
        ..StoredRecord::new(Key::new("color"), 3)
    };
    world.apply(seconds, NodeEvent::RecordStored(Box::new(record)));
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
    let outcome = match world.state.records.find_value(&record.key) {
        None => StoreOutcome::Stored,
        Some(held) if held.value.as_deref() == Some(value.as_bytes()) => StoreOutcome::Held,
        Some(_) => StoreOutcome::Replaced,
    };
    world.receive(seconds, RpcKind::PutValue, id(number), Key::new(key), Some(Reply::Stored));
    world.apply(seconds + 0.001, NodeEvent::RecordStored(Box::new(record)));
    world.report_arrival(seconds + 0.001, id(number), key, value, outcome);
}

fn respond(world: &mut World, seconds: f64, number: u16, held: Option<(u64, &str)>) {
    let stamp = held.map(|(version, value)| Stamp { version: Version(version), digest: Digest::new(value.as_bytes()) });
    world.apply(seconds, Event::WatchResponse { peer: id(number), stamp });
}

fn pane(world: &World, width: u16, height: u16) -> String {
    world.draw(width, height, &Theme::color()).pane_text(Pane::Queries)
}

fn has_chart(world: &World, width: u16, height: u16) -> bool {
    world.drawn(width, height).figure == Figure::Chart
}

/// Returns the world after the app has drawn a frame, and has reported it to the UI.
fn redrawn(world: World, width: u16, height: u16) -> World {
    let status = world.drawn(width, height).chart;
    world.after(AppAction::ReportChart(status))
}

#[test]
fn five_nodes_fit_at_80x24_and_eight_at_100x30_whatever_the_key() {
    for (peer_count, width, height) in [(4, 80, 24), (2, 147, 15), (7, 100, 30)] {
        let mut world = with_peers(peer_count);
        for number in 1..=100 {
            world.start_query(80.0, number, Kind::Get, &format!("key{number}"));
            assert!(has_chart(&world, width, height), "{}", world.screen(width, height));
            assert_hides(&pane(&world, width, height), "bits matched");
        }
    }
    assert!(!has_chart(&with_peers(7), 80, 24));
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
    assert_shows(&pane(&world, 120, 32), "put color = red, after 3 FIND_NODE");
    assert_hides(&pane(&world, 120, 32), "↑ earlier");

    for number in 3..=6 {
        put(&mut world, 40.0, number, 3);
    }
    for height in 30..34 {
        let chart = pane(&world, 120, height);
        let first_row =
            chart.lines().skip_while(|line| !line.contains("↑ earlier")).find(|line| line.contains(['✓', '▶']));
        assert_shows(first_row.unwrap_or(&chart), "✓ put color");
        assert_shows(&chart, "↑ earlier");
    }
}

#[test]
fn earlier_query_without_room_for_its_arrows_is_a_title_with_its_result() {
    let mut world = with_peers(4);
    put(&mut world, 20.0, 1, 4);
    world.start_query(30.0, 2, Kind::Get, "color");
    for peer in (1..=4).map(id) {
        world.send(30.0, 2, RpcKind::GetValue, peer, ASKED);
    }
    let chart = pane(&world, 80, 24);
    assert_shows(&chart, "put color = red → stored on 4 peers");
    assert_hides(&chart, "stored it");
}

#[test]
fn scrolled_rows_stay_until_the_next_command() {
    let mut world = with_peers(2);
    for number in 1..=9 {
        store(&mut world, 20.0 + 6.0 * f64::from(number), 1, "room", &number.to_string());
    }
    let present = pane(&world, 120, 30);
    let wheel = Action::Scroll(ClickTarget::Pane(Pane::Queries), -4);
    let by_wheel = redrawn(redrawn(world.clone(), 120, 30).after(wheel), 120, 30);
    let mut world = redrawn(redrawn(world, 120, 30).after(Action::MovePage(-1)), 120, 30);
    let scrolled = pane(&world, 120, 30);
    assert_eq!(pane(&by_wheel, 120, 30), scrolled);
    assert_shows(&present, "room to 9");
    assert_hides(&scrolled, "room to 9");
    assert_shows(&scrolled, "↓ later");
    assert_eq!(line_with(&scrolled, "◆ key"), line_with(&present, "◆ key"));

    store(&mut world, 90.5, 1, "room", "10");
    let rows = |pane: &str| -> Vec<String> {
        pane.lines().skip_while(|line| !line.contains("↑ earlier")).map(str::to_owned).collect()
    };
    assert_shows(&scrolled, "↑ earlier");
    assert_eq!(rows(&pane(&redrawn(world.clone(), 120, 30), 120, 30)), rows(&scrolled));

    let saved = world.clone().with_typed("screen chart.txt").after(Action::Submit);
    assert_shows(&pane(&saved, 120, 30), "↓ later");

    let world = world.with_typed("get room");
    assert_shows(&pane(&world, 120, 30), "↓ later");
    assert_shows(&pane(&world.after(Action::Submit), 120, 30), "room to 10");
}

#[test]
fn scrolling_ends_at_the_first_row() {
    let mut world = with_peers(2);
    for number in 1..=5 {
        put(&mut world, 20.0, number, 2);
    }
    for _ in 0..20 {
        world = redrawn(world, 120, 30).after(Action::MovePage(-1));
    }
    let first = pane(&world, 120, 30);
    assert_shows(&first, "joined");
    assert_hides(&first, "↑ earlier");
    assert_hides(&pane(&redrawn(world, 120, 30).after(Action::MovePage(1)), 120, 30), "joined");
}

/// Returns a peer that is closer to `color` than the first two.
fn closer_peer() -> PeerId {
    let key = Key::new("color").position();
    (5..200).map(id).min_by_key(|peer| Position::from_peer(peer).distance(&key)).expect("there are peers")
}

#[test]
fn headline_names_the_closest_peers_if_the_bracket_counts_others() {
    let mut world = with_peers(4);
    world.state.session.k = 2;
    let mut closest = world.clone();
    put(&mut closest, 80.0, 1, 2);
    assert_shows(&pane(&closest, 200, 55), "when the 2 closest peers had responded");

    world.join(70.0, closer_peer(), multiaddr("/ip4/10.0.0.9/tcp/4001"), "kadscope/0.2.0", &[PROTOCOL]);
    put(&mut world, 80.0, 1, 2);
    let chart = pane(&world, 200, 55);
    let headline = line_with(&chart, "when the 2 closest peers (");
    assert_shows(headline, "user1");
    assert_shows(headline, "user2");
}

#[test]
fn leaf_turns_gray_when_its_watch_ends() {
    let mut world = with_peers(2);
    put(&mut world, 20.0, 1, 2);
    world.apply(21.0, Event::WatchStarted { key: Key::new("color") });
    for number in 0..=2 {
        respond(&mut world, 21.0, number, Some((1, "red")));
    }
    let count_gray = |world: &World| {
        let theme = Theme::color();
        let frame = world.draw(160, 45, &theme);
        frame
            .find_all("has “red”")
            .into_iter()
            .filter(|at| frame.buffer[*at].fg == view::Colors::TERMINAL.quiet)
            .count()
    };
    assert_eq!(count_gray(&world), 0);
    assert_hides(&pane(&world, 160, 45), "Gray leaves");

    world.apply(60.0, Event::WatchEnded);
    assert_eq!(count_gray(&world), 2, "this node still knows its own store");
    assert_shows(&pane(&world, 160, 45), "Gray leaves are 30 s old.");
}

#[test]
fn request_keeps_its_value_and_a_repeat_has_no_row() {
    let mut world = with_peers(2);
    for (seconds, value) in [(70.0, "1"), (80.0, "2"), (80.1, "2"), (80.2, "3")] {
        store(&mut world, seconds, 1, "room", value);
    }
    for (width, height) in [(80, 26), (160, 45)] {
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
    assert_shows(&pane, "user1 stored 999 values");
    assert_shows(&pane, "user1 stored key999 = 1");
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
    store_own_value(&mut world, 39.998);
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
