//! Tests of how a replay shows the lookups of another implementation.

use std::fs;

use kadscope::{
    ui::{
        Page, Ui,
        action::{Action, AppAction},
    },
    view::{self, Theme, scene::Scene},
};
use kadscope_engine::{dht::QueryId, recording::Player, replay::ReplayModel};
use ratatui::{Terminal, backend::TestBackend};

use super::{
    input::edited_example,
    manual::{example_log, without_lines},
};
use crate::common::assertions::{assert_contains, assert_not_contains};

/// Replays a log, and returns the screen with the page of its `put`.
fn screen_of_put(log: &str) -> String {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("node.jsonl");
    let (until_get, _) = log.split_once("{\"t\":2.00").expect("the log should have a get");
    fs::write(&path, until_get).expect("failed to write the log");

    let mut player = Player::open(&path, ReplayModel::default()).expect("the log should be a recording");
    while player.step() {}

    let state = player.state().state().expect("the log should have a session");
    let mut ui = Ui::default();
    let open_page = Action::App(AppAction::OpenPage(Page::Query(QueryId(1))));
    ui.update(open_page, state, player.state().demo(), player.position().time);
    let theme = Theme::color();
    let scene = Scene::new(state, player.state().demo(), &ui, &theme, player.position().time);

    let mut terminal = Terminal::new(TestBackend::new(160, 48)).expect("a test backend does not fail");
    terminal
        .draw(|frame| {
            view::draw(frame, &scene);
        })
        .expect("a test backend does not fail");
    terminal.backend().to_string()
}

#[test]
fn lookup_that_breaks_a_rule_has_no_check_mark_and_shows_the_skipped_peer() {
    let correct = screen_of_put(&example_log());
    assert_contains(&correct, "✓ put whale");
    assert_not_contains(&correct, "skipped");

    let screen = screen_of_put(&without_lines(&example_log(), &["\"rpc\"", "\"peer\":\"node1\""]));
    assert_not_contains(&screen, "✓");
    assert_contains(&screen, "✗ put whale");
    assert_contains(screen.lines().find(|line| line.contains("✗ node1")).unwrap_or_default(), "skipped");
    assert_contains(&screen, "Stored on 1 peer.");
}

#[test]
fn own_copy_is_shown_only_if_the_node_reports_it() {
    let screen = screen_of_put(&example_log());
    assert_contains(&screen, "Stored on the 2 closest peers.");
    assert_not_contains(&screen, "own copy");

    let screen = screen_of_put(&without_lines(&example_log(), &["STORE"]));
    assert_contains(&screen, "put whale: not stored on any peer");
    assert_not_contains(&screen, "kept here");

    let stored = "{\"t\":1,\"event\":\"record_stored\",\"key\":\"whale\",\"size\":1}\n{\"t\":1.02";
    let screen = screen_of_put(&edited_example(&[("{\"t\":1.02", stored)]));
    assert_contains(&screen, "Stored on the 2 closest peers and on this node.");
    assert_contains(&screen, "own copy");
}

#[test]
fn unclear_positions_cause_only_a_warning() {
    let screen =
        screen_of_put(&edited_example(&[("\"position\":\"c4\",\"bits\":8,", "\"position\":\"c4\",\"bits\":7,")]));

    assert_contains(&screen, "does not fit in the 7 bits");
    assert_contains(&screen, "put whale: acknowledged by 2 of 2 peers");
}

#[test]
fn routing_table_that_was_not_logged_is_not_called_empty() {
    let log = edited_example(&[
        (r#""known":["node3","node4"],"#, ""),
        (r#""asked":6,"answered":5,"failed":1"#, r#""asked":0,"answered":0,"failed":0"#),
    ]);
    let screen = screen_of_put(&without_lines(&log, &["\"rpc\""]));

    assert_contains(&screen, "put whale: not stored on any peer. No request was logged");
    assert_not_contains(&screen, "to query");
}
