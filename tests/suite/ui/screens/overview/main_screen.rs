//! The main screen while queries run, and the screen for an audience.

use crossterm::event::KeyCode;
use kadscope::{ui::ScreenMode, view::Palette};
use kadscope_engine::{
    command::ScreenFormat,
    event::{CommandId, CommandReply},
    format::Message,
    testing::query_started_by,
};

use super::{
    simulation::{QUERY, lookup},
    *,
};
use kadscope_engine::event::NodeIndex;

pub(crate) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("main-running", lookups::running().at_prompt()),
        ("main-done", lookups::scored().at_prompt()),
        ("main-presented", presented(lookups::running())),
        ("main-three-queries", three_running_queries()),
    ]
}

fn presented(world: World) -> World {
    world.with_options(UiOptions { mode: ScreenMode::Presentation, ..UiOptions::default() })
}

fn three_running_queries() -> World {
    let mut world = lookups::running().at_prompt();
    for (number, kind, key) in [(2, Kind::Get, "name"), (3, Kind::Provide, "song")] {
        world.start_query(70.5, number, kind, key);
        world.send(70.5, number, RpcKind::FindNode, id(2), ASKED);
        world.send(70.6, number, RpcKind::FindNode, id(2), answered(vec![id(90)]));
    }
    world.now = timestamp(70.7);
    world
}

#[test]
fn three_running_queries_each_update_their_row() {
    let before = three_running_queries();
    let mut after = before.clone();
    for number in 1..=3 {
        after.send(70.7, number, RpcKind::FindNode, id(60), ASKED);
    }

    for (width, height) in WINDOW_SIZES {
        let old_list = before.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        let new_list = after.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        for query in ["closest greeting", "get name", "provide song"] {
            assert_ne!(line_with(&old_list, query), line_with(&new_list, query), "{width}x{height}");
        }
    }
}

#[test]
fn semicolon_cycles_through_views_of_lookup() {
    let mut world = lookups::scored().at_prompt();
    for (view, title) in
        [(LookupView::Diagram, "1 done"), (LookupView::Timeline, "timeline"), (LookupView::QueryTable, "table")]
    {
        assert_eq!(world.ui.lookup_view(), view);
        for (width, height) in WINDOW_SIZES {
            let screen = world.screen(width, height);
            assert_shows(&screen, &format!("Queries · {title}"));
            assert_shows(&screen, "put greeting");
            assert_eq!(
                screen.contains("◆ key  hash of “greeting”"),
                view != LookupView::QueryTable,
                "{view:?}\n{screen}"
            );
            let has_hops = screen.lines().any(|line| line.contains("hash ") && line.contains("hop 1"));
            assert_eq!(has_hops, view == LookupView::Diagram, "{view:?}\n{screen}");
            let says_way_back = screen.contains("; diagram") || screen.contains("; table, then diagram");
            assert_eq!(says_way_back, view != LookupView::Diagram, "{view:?}\n{screen}");
        }
        world.press(KeyCode::Char(';'));
    }
    assert_eq!(world.ui.lookup_view(), LookupView::Diagram);
}

#[test]
fn next_peers_are_not_named_repeatedly() {
    let world = lookups::paused().at_prompt().with_lookup_view(LookupView::Diagram);
    let next = world.name(&lookup(&world).next_peers(world.now)[0]);
    for (width, height) in WINDOW_SIZES {
        let queries = world.draw(width, height, &Theme::color()).pane_text(Pane::Queries);
        let mentions = queries.split(|c: char| !c.is_alphanumeric()).filter(|word| *word == next).count();
        assert!(mentions <= 2, "{next}\n{queries}");
    }
}

#[test]
fn screen_is_animated_only_while_a_query_runs() {
    let is_animated = |world: World| world.drawn(120, 40).is_animated;

    assert!(is_animated(lookups::running()));
    assert!(is_animated(lookups::running().at_prompt()));
    assert!(is_animated(presented(lookups::running())));

    assert!(!is_animated(lonely()));
    assert!(!is_animated(demo_network(30)));
    assert!(!is_animated(lookups::done()));
    assert!(!is_animated(lookups::done().at_prompt()));
    assert!(!is_animated(lookups::paused().at_prompt()));
    assert!(!is_animated(lookups::running().with_page(Page::Help { topic: None })), "no spinner is visible");

    assert!(!is_animated(lookups::running().in_replay()), "the replay has stopped");
}

#[test]
fn presentation_hides_addresses_agents_and_indices() {
    let world = presented(lookups::running());
    for (width, height) in WINDOW_SIZES {
        let screen = world.screen(width, height);
        for detail in ["/memory/", "kadscope/0", "/ipfs/kad", "255"] {
            assert_hides(&screen, detail);
        }
    }
}

#[test]
fn result_of_put_counts_nodes_that_stopped_later() {
    let mut world = presented(lookups::scored());
    assert_shows(&world.screen(100, 30), "Stored on the 20 closest reachable peers and on this node.");

    let holders = world
        .state
        .queries
        .get(QUERY)
        .expect("the query should have ended")
        .stored_on()
        .collect::<std::collections::BTreeSet<_>>();
    for (count, sentence) in [
        (1, "One of those peers has stopped."),
        (2, "2 of those peers have stopped."),
        (20, "All of those peers have stopped."),
    ] {
        for peer in holders.iter().take(count) {
            world.demo.set_state(NodeIndex(simulation::number_of(peer).into()), LifecycleState::Stopped);
        }
        assert_shows(&world.screen(100, 30), sentence);
    }
}

#[test]
fn audience_sees_only_result_and_cause_of_failure() {
    let screen = presented(lookups::not_found()).screen(100, 30);
    // The last line has the complete result, for the presenter.
    let (above_last_line, _) = screen.rsplit_once('\n').expect("the screen should have several lines");
    assert_shows(above_last_line, "Not found: none of the 20 closest peers has a copy.");
    assert_hides(above_last_line, "returned no value");
}

#[test]
fn saved_picture_is_light_in_light_theme() {
    let world = presented(lookups::scored());
    for (name, is_light) in [("light", true), ("high-contrast-light", true), ("dark", false), ("terminal", false)] {
        let theme = Theme::new(&colors::built_in(name));
        let picture =
            view::capture(&world.scene(&theme), ScreenFormat::Svg { is_light: false, diagram_only: false }, 100, 30);
        assert_eq!(picture.contains(Palette::LIGHT.background), is_light, "{name}");
    }
}

#[test]
fn typed_query_replaces_page_and_filter_of_earlier_one() {
    let world = lookups::done();
    let query = world.ui.followed_query(&world.state).expect("there should be a query").id;
    let filtered = world.with_pane(Pane::Queries).with_filter("no such query");
    let screen = filtered.screen(120, 36);
    assert_shows(&screen, "No query matches");
    assert_hides(&screen, "hash of");

    let world = filtered.after(AppAction::OpenPage(Page::Query(query)));
    let world = world.after(Action::Paste("get key9".to_owned())).after(Action::Submit);
    assert_eq!(world.ui.top_page(), None);
    assert_eq!(world.ui.filter(), "");
}

#[test]
fn result_that_does_not_fit_starts_with_its_warning() {
    let warning = Message::from("This is possibly a Sybil attack").into_warning();
    let answer = CommandReply::ok(Message::from("crawl: a long result. ".repeat(30)) + warning);
    let mut world = panes::lan(1..=3);
    world.apply(88.0, Event::CommandFinished { command_id: CommandId(1), answer });
    let newest = world.screen(80, 24);
    world.apply(89.0, Event::Command { command_id: CommandId(2), line: "get a".to_owned() });

    for screen in [newest, world.screen(80, 24)] {
        assert_shows(&screen, "✓ This is possibly a Sybil attack. crawl:");
        assert_shows(&screen, "(F5 shows all)");
    }
}

#[test]
fn title_names_bucket_map_until_first_query() {
    assert_shows(&panes::demo_network(40).screen(120, 36), "F4 Queries · none yet · your tree ─");
    assert_shows(&lookups::done().at_prompt().screen(120, 36), "hash (↓ closer)");
}

#[test]
fn disconnected_peer_has_no_ping() {
    let mut world = panes::lan(1..=1);
    world.apply(80.0, NodeEvent::Rtt { peer: id(1), rtt: Duration::from_millis(123) });
    assert_shows(&world.screen(120, 36), "123 ms");
    world.apply(85.0, NodeEvent::Disconnected { peer: id(1), failure: Failure::Closed });
    assert_hides(&world.screen(120, 36), "123 ms");
}

#[test]
fn ascii_glyphs_do_not_join_names() {
    for Fixture { name, world, snapshot_size: (width, height) } in FIXTURES.iter() {
        let screen = world.draw(*width, *height, &Theme::plain().with_charset(Charset::Ascii)).text();
        let is_joined = |word: &&str| {
            word.get(1..)
                .is_some_and(|rest| world.demo.peer_by_name(rest).is_some_and(|peer| world.name(&peer) == rest))
        };
        let joined = screen.split(|c: char| !c.is_ascii_alphanumeric()).find(is_joined);
        assert_eq!(joined, None, "{name}:\n{screen}");
    }
}

#[test]
fn routine_queries_leave_typed_ones_in_the_list() {
    let mut world = World::real(true);
    for number in 1..=30 {
        let query = QueryId(number);
        let (kind, cause) =
            if number % 15 == 1 { (Kind::Get, Cause::Command(number)) } else { (Kind::Bootstrap, Cause::Automatic) };
        let key = Key::new(format!("key{number}"));
        world.apply(1.0, query_started_by(cause, query, kind, key, vec![id(1)]));
        world.send(1.0, number, RpcKind::FindNode, id(1), ASKED);
        world.send(1.0, number, RpcKind::FindNode, id(1), answered(Vec::new()));
        world.finish_query(1.0, number, 1, 0);
    }

    let pane = world.at_prompt().draw(120, 36, &Theme::color()).pane_text(Pane::Queries);
    assert_shows(&pane, "get key1 ");
    assert_shows(&pane, "get key16");
}

#[test]
fn lone_node_offers_dial_once_it_has_heard_nobody_for_a_while() {
    let after = |seconds: u64| World { now: Duration::from_secs(seconds).into(), ..World::real(true) };
    assert_hides(&after(19).screen(120, 36), "multicast");
    assert_shows(&after(20).screen(120, 36), "Type dial ADDRESS if this network blocks multicast.");
}

#[test]
fn lone_node_looks_for_peers_and_logs_each_discovery_once() {
    let mut world = World::real(true);
    assert_shows(&world.screen(120, 36), "No other node yet");
    for number in [1, 2, 1] {
        world.apply(1.0, NodeEvent::PeerDiscovered { peer: id(number), via: Via::Mdns, addresses: Vec::new() });
    }

    assert_hides(&world.screen(120, 36), "mDNS discovered");
    assert_eq!(world.with_page(Page::Notices).screen(120, 36).matches("mDNS discovered").count(), 2);
}

#[test]
fn losses_share_a_line_despite_discoveries_between_them() {
    let mut world = World::real(true);
    for peer in [1, 2, 3].map(id) {
        world.apply(1.0, NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: Vec::new() });
        world.apply(1.0, NodeEvent::Connected { peer, direction: Direction::In, address: Multiaddr::empty() });
        world.apply(1.0, panes::identified(peer, "kadscope/0.1.0", &[kadscope_engine::dht::PROTOCOL]));
        world.apply(1.0, NodeEvent::Disconnected { peer, failure: Failure::ClosedThere });
        world.apply(1.0, NodeEvent::DialFailed { peer, failure: Failure::Refused });
    }
    world.now = timestamp(5.0);
    assert_eq!(line_with(&world.screen(120, 36), "✗ ").matches(", ").count(), 2);
    assert_eq!(world.with_page(Page::Notices).screen(120, 36).matches("lost 3 peers").count(), 1);
}

#[test]
fn movement_keys_accept_a_history_match() {
    for key in [KeyCode::Left, KeyCode::Right, KeyCode::Up, KeyCode::Down, KeyCode::Home, KeyCode::End, KeyCode::Tab] {
        let world = World::real(true).with_typed("get greeting").after(Action::Submit);
        let mut world = world.after(Action::SearchHistory).after(Action::Paste("gree".to_owned()));
        assert_eq!(world.press(key), None);
        assert_eq!((world.ui.focus(), world.ui.prompt().line()), (Focus::Prompt, "get greeting"), "{key}");
    }
}
