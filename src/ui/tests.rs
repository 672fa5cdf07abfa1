//! How actions change the UI.

mod mouse;
mod nodes;
mod pages;
mod script;

use std::time::Duration;

use proptest::{prelude::*, sample::select};
use tui_input::InputRequest;

use super::{ClickTarget, Row, status_message::StatusMessage, *};
use crate::report::REPLAY_ONLY_MESSAGE;
use kadscope_engine::{
    command::{Context, NameMatch, NodeCommand, parse},
    dht::{Bucket, Cause, Direction, Entry, Failure, Key, Kind, NodeEvent, Outcome, PeerId, QueryId, SessionInfo, Via},
    event::{CommandId, Event, NodeIndex},
    replay::PlaybackState,
    state::{Query, demo::LifecycleState, resolve_peer_name},
    testing::{peer, query_started, query_started_by},
};

fn empty_state() -> State {
    State::new(SessionInfo { mdns: true, ..SessionInfo::new(peer(0)) })
}

fn peer_discovered(peer: PeerId) -> Event {
    Event::Node(NodeEvent::PeerDiscovered { peer, via: Via::Dial, addresses: Vec::new() })
}

/// Returns a state with peers 1 to 9. Peer 5 is connected, and peers 1 to 3 are in bucket 2.
///
/// Query 1 is a get that has found a value, and query 2 is a running put.
fn sample_state() -> State {
    let entries = (1..=3).map(|seed| Entry { peer: peer(seed), connected: false }).collect();
    let address = "/memory/5".parse().expect("the multiaddr should be valid");
    let get = QueryId(1);
    let events = [
        Event::Node(NodeEvent::Connected { peer: peer(5), direction: Direction::Out, address }),
        Event::Node(NodeEvent::RoutingTable { buckets: vec![Bucket { cpl: 2, entries, pending: false }] }),
        query_started(QueryId(1), Kind::Get, Key::new("greeting"), Vec::new()).into(),
        Event::Node(NodeEvent::RecordFound { query: get, peer: Some(peer(5)), value: b"hello".to_vec() }),
        Event::Node(NodeEvent::QueryFinished {
            query: get,
            asked: 1,
            answered: 1,
            failed: 0,
            outcome: Outcome::default(),
        }),
        query_started(QueryId(2), Kind::Put, Key::new("name"), Vec::new()).into(),
    ];

    let mut state = empty_state();
    for event in (1..=9).map(peer).map(peer_discovered).chain(events) {
        state.apply(&event, Duration::from_secs(1).into());
    }
    state
}

/// Applies an action, and returns its last effect other than saving the history.
fn update(ui: &mut Ui, action: Action, state: &State, demo: &DemoNetwork) -> Option<Effect> {
    let effects = ui.update(action, state, demo, Timestamp(0));
    effects.into_iter().rfind(|effect| !matches!(effect, Effect::SaveToHistory(_)))
}

/// Performs actions, and returns the effect of the last one.
fn perform(ui: &mut Ui, state: &State, actions: impl IntoIterator<Item = Action>) -> Option<Effect> {
    let demo = DemoNetwork::default();
    actions.into_iter().map(|action| update(ui, action, state, &demo)).last().flatten()
}

/// Returns a new UI after some actions in the sample state.
fn ui_after(actions: impl IntoIterator<Item = Action>) -> Ui {
    let mut ui = Ui::default();
    perform(&mut ui, &sample_state(), actions);
    ui
}

fn click_on_row(pane: Pane, row: Row) -> Action {
    Action::Click(ClickTarget::Row(pane, row, None))
}

fn focused_on(pane: Pane) -> Ui {
    ui_after([Action::Click(ClickTarget::Pane(pane))])
}

fn with_selection(pane: Pane, row: Row) -> Ui {
    ui_after([click_on_row(pane, row)])
}

fn with_page(page: Page) -> Ui {
    ui_after([AppAction::OpenPage(page).into()])
}

fn recording() -> Source {
    Source::Recording(PlaybackState::default())
}

fn submit(ui: &mut Ui, state: &State, line: &str) -> Option<Effect> {
    perform(ui, state, [Action::Paste(line.to_owned()), Action::Submit])
}

fn peer_ids(state: &State) -> Vec<PeerId> {
    state.peers.iter().map(|peer| peer.id).collect()
}

#[test]
fn submitted_line_runs_and_joins_history() {
    let mut ui = Ui::default();
    let state = sample_state();
    let effect = submit(&mut ui, &state, " get greeting ");
    let command = NodeCommand::Get { key: Key::new("greeting") };
    assert_eq!(effect, Some(Effect::Run { line: "get greeting".to_owned(), command: Command::Node(command) }));
    assert_eq!(ui.prompt().line(), "");
    assert_eq!(ui.focus(), Focus::Prompt);
    assert_eq!(ui.prompt().history, ["get greeting"]);
    assert_eq!(submit(&mut ui, &state, "  "), None);
    perform(&mut ui, &state, [Action::ClearOrQuit]);
    assert_eq!(submit(&mut ui, &state, "help put"), None);
    assert_eq!(ui.top_page().cloned(), Some(Page::Help { topic: Some("put".to_owned()) }));
}

#[test]
fn submitted_line_is_saved_once_before_it_runs() {
    let state = sample_state();
    let demo = DemoNetwork::default();
    let mut ui = ui_after([Action::Paste("quit".to_owned())]);
    let effects = ui.update(Action::Submit, &state, &demo, Timestamp(0));
    assert_eq!(effects, [Effect::SaveToHistory("quit".to_owned()), Effect::Quit]);
    assert_eq!(ui.update(Action::Tick, &state, &demo, Timestamp(0)), []);
}

/// The app sends these actions for every frame, so they fall between any two key presses.
#[test]
fn app_actions_keep_message_and_pending_confirmation() {
    let state = sample_state();
    let mut ui = ui_after([AppAction::SetRecording { is_recording: true }.into()]);
    assert_eq!(perform(&mut ui, &state, [Action::Quit]), None);

    let frame = [AppAction::SetRecording { is_recording: true }, AppAction::ClampScroll { max_scroll: 0 }];
    perform(&mut ui, &state, frame.map(Action::App));
    assert_eq!(ui.status_message(), Some(&StatusMessage::error("press again to quit and stop recording")));
    assert_eq!(perform(&mut ui, &state, [Action::Quit]), Some(Effect::Quit));
}

#[test]
fn invalid_line_moves_to_the_history() {
    let mut ui = Ui::default();
    let state = sample_state();
    assert_eq!(submit(&mut ui, &state, "gte greeting"), None);
    assert_eq!(ui.prompt().line(), "");
    assert!(ui.prompt().refused.as_ref().is_some_and(|refused| refused.error.span == (0..3)));
    assert_eq!(ui.prompt().history, ["gte greeting"]);
}

#[test]
fn tab_completes_known_keys_and_peers() {
    let mut ui = Ui::default();
    let state = sample_state();
    perform(&mut ui, &state, [Action::Paste("get gr".to_owned()), Action::Complete]);
    assert_eq!(ui.prompt().line(), "get greeting ");
    perform(&mut ui, &state, [Action::ClearOrQuit, Action::Paste("forget ".to_owned()), Action::Complete]);
    assert_eq!(ui.prompt().candidates.len(), 9);
    perform(&mut ui, &state, [Action::Back]);
    assert!(ui.prompt().candidates.is_empty());
    assert_eq!(ui.focus(), Focus::Prompt);
}

#[test]
fn tab_cycles_through_panes_and_prompt() {
    let mut ui = Ui::default();
    let state = sample_state();
    let mut focus_after = |action: &Action| {
        perform(&mut ui, &state, [action.clone()]);
        (ui.focus(), ui.pane())
    };
    let panes = [Pane::Peers, Pane::Buckets, Pane::Queries].map(|pane| (Focus::Pane, pane));
    let forward = [0, 1, 2].map(|_| focus_after(&Action::NextPane));
    assert_eq!(forward, panes);
    assert_eq!(focus_after(&Action::NextPane).0, Focus::Prompt);
    let mut backward = [0, 1, 2].map(|_| focus_after(&Action::PreviousPane));
    backward.reverse();
    assert_eq!(backward, panes);
    assert_eq!(focus_after(&Action::PreviousPane).0, Focus::Prompt);
    assert_eq!(focus_after(&Action::FocusPane), (Focus::Pane, Pane::Peers));
}

#[test]
fn selection_moves_by_rows_and_follows_its_peer() {
    let mut ui = focused_on(Pane::Peers);
    let mut state = sample_state();
    let list = peer_ids(&state);
    for (action, row) in [
        (Action::Move(1), 0),
        (Action::Move(1), 1),
        (Action::Move(-5), 0),
        (Action::Move(3), 3),
        (Action::SelectLast, 8),
        (Action::Move(1), 8),
        (Action::MovePage(-1), 0),
        (Action::MovePage(1), 8),
        (Action::SelectFirst, 0),
        (Action::Move(i32::MIN), 0),
        (Action::Move(2), 2),
    ] {
        perform(&mut ui, &state, [action.clone()]);
        assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(list[row])), "{action:?}");
    }
    state.apply(&Event::Node(NodeEvent::DialFailed { peer: list[2], failure: Failure::Refused }), Timestamp::default());
    assert_eq!(peer_ids(&state).last(), Some(&list[2]), "the peer moved to the end");
    perform(&mut ui, &state, [Action::Move(-1)]);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(list[8])), "the selection moved with the peer");
}

#[test]
fn actions_on_empty_lists_do_nothing() {
    let state = empty_state();
    for pane in [Pane::Peers, Pane::Buckets, Pane::Queries] {
        let mut ui = focused_on(pane);
        for action in [Action::Open, Action::Move(1), Action::SelectLast, Action::Open, Action::Copy] {
            assert_eq!(perform(&mut ui, &state, [action]), None);
        }
        assert_eq!(ui.selected_row(Pane::Peers), None);
        assert_eq!(ui.selected_query(), None);
        assert_eq!(ui.top_page().cloned(), None);
        assert!(ui.status_message().is_some());
    }
}

#[test]
fn vanished_selection_is_replaced_by_first_row() {
    let state = sample_state();
    let mut ui = ui_after([
        click_on_row(Pane::Buckets, Row::Bucket(99)),
        click_on_row(Pane::Queries, Row::Query(QueryId(99))),
        click_on_row(Pane::Peers, Row::Peer(peer(99))),
    ]);
    perform(&mut ui, &state, [Action::Open]);
    assert_eq!(ui.top_page().cloned(), None, "the first Enter selects the row, but does not open it");
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peer(5))));
    perform(
        &mut ui,
        &state,
        [Action::SelectFirst, Action::ShowView(View::Pane(Pane::Buckets)), Action::ShowView(View::Pane(Pane::Queries))],
    );
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peer(5))));
    assert_eq!(ui.selected_bucket(&state), Some(0));
    assert_eq!(ui.selected_query(), Some(QueryId(2)));
}

#[test]
fn selection_moves_among_filtered_rows() {
    let mut ui = focused_on(Pane::Peers);
    let state = sample_state();
    let text = "connected".chars().map(|c| Action::Edit(InputRequest::InsertChar(c)));
    perform(&mut ui, &state, [Action::Filter].into_iter().chain(text).chain([Action::Submit]));
    assert_eq!(ui.filter(), "connected");
    assert_eq!(ui.focus(), Focus::Pane);
    perform(&mut ui, &state, [Action::Move(1), Action::Move(1), Action::SelectLast]);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peer(5))));
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.filter(), "");
    assert_eq!(ui.focus(), Focus::Pane);
    let actions = [Action::Filter, Action::Paste("!!".to_owned()), Action::Move(1), Action::Open];
    perform(&mut ui, &state, actions);
    assert_eq!(ui.selected_row(Pane::Peers), None, "no row matches the filter");
    assert_eq!(ui.top_page().cloned(), None);
    perform(&mut ui, &state, [Action::Edit(InputRequest::DeletePrevChar)]);
    assert_eq!(ui.filter(), "!");
    perform(&mut ui, &state, [Action::ShowView(View::Pane(Pane::Queries))]);
    assert_eq!(ui.filter(), "", "the filter belonged to the other pane");
}

#[test]
fn escape_closes_one_thing_at_a_time() {
    let mut ui = focused_on(Pane::Buckets);
    let state = sample_state();
    perform(&mut ui, &state, [Action::Move(1), Action::Open]);
    assert_eq!(ui.selected_bucket(&state), Some(0), "it is empty");
    assert_eq!(ui.open_bucket(), None);
    perform(&mut ui, &state, [Action::SelectLast, Action::Open, Action::Move(1), Action::ToggleZoom, Action::Open]);
    assert_eq!(ui.selected_bucket(&state), Some(2));
    assert_eq!(ui.open_bucket(), Some(2));
    assert_eq!(ui.top_page().cloned(), Some(Page::Peer(peer(2))));
    perform(&mut ui, &state, [Action::Move(3), Action::Back]);
    assert_eq!(ui.top_page().cloned(), None);
    assert_eq!(ui.open_bucket(), Some(2));
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.open_bucket(), None);
    assert_eq!(ui.selected_bucket(&state), Some(2));
    assert!(ui.is_zoomed());
    perform(&mut ui, &state, [Action::Back]);
    assert!(!ui.is_zoomed());
    assert_eq!(ui.focus(), Focus::Pane);
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.focus(), Focus::Prompt);
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.focus(), Focus::Prompt, "Esc at the prompt does nothing");
    assert_eq!(ui.pane(), Pane::Buckets);
}

#[test]
fn selection_or_open_page_is_copied() {
    let state = sample_state();
    let copied = |ui: Ui| match perform(&mut ui.clone(), &state, [Action::Copy]) {
        Some(Effect::Copy(text)) => text,
        other => panic!("{other:?}"),
    };
    assert_eq!(copied(with_selection(Pane::Peers, Row::Peer(peer(3)))), peer(3).to_base58());
    let bucket = with_selection(Pane::Buckets, Row::Peer(peer(1)));
    assert_eq!(copied(bucket), peer(1).to_base58());
    assert_eq!(copied(with_selection(Pane::Queries, Row::Query(QueryId(1)))), "greeting");
    assert_eq!(copied(with_page(Page::Query(QueryId(1)))), "hello");
    assert_eq!(copied(with_page(Page::Query(QueryId(2)))), "name");
    assert_eq!(copied(with_page(Page::Peer(peer(7)))), peer(7).to_base58());
}

#[test]
fn quitting_demo_network_needs_second_press() {
    let state = sample_state();
    let demo = DemoNetwork::new(200);
    for quit in [Action::Quit, Action::ClearOrQuit] {
        let mut ui = Ui::default();
        assert_eq!(update(&mut ui, quit.clone(), &state, &demo), None);
        assert_eq!(ui.status.pending_confirmation, Some(Confirmation::Quit));
        assert!(ui.status_message().is_some());
        assert_eq!(update(&mut ui, Action::Redraw, &state, &demo), Some(Effect::Redraw));
        assert_eq!(ui.status.pending_confirmation, None);
        assert!(ui.status_message().is_none());
        assert_eq!(update(&mut ui, quit.clone(), &state, &demo), None);
        assert_eq!(update(&mut ui, quit.clone(), &state, &demo), Some(Effect::Quit));
        assert_eq!(
            update(&mut Ui::default(), quit.clone(), &empty_state(), &DemoNetwork::default()),
            Some(Effect::Quit)
        );
        let mut replayed = Ui::new(UiOptions { source: recording(), ..UiOptions::default() });
        assert_eq!(update(&mut replayed, quit, &state, &demo), Some(Effect::Quit), "quitting a replay loses nothing");
    }
    let mut ui = Ui::default();
    update(&mut ui, Action::Paste("get a".to_owned()), &state, &demo);
    assert_eq!(update(&mut ui, Action::ClearOrQuit, &state, &demo), None);
    assert!(ui.prompt().is_empty());
    assert_eq!(ui.status.pending_confirmation, None);
    update(&mut ui, Action::Paste("quit".to_owned()), &state, &demo);
    assert_eq!(update(&mut ui, Action::Submit, &state, &demo), Some(Effect::Quit), "the command quits at once");
}

#[test]
fn peer_is_found_by_name_id_and_tail() {
    let state = sample_state();
    let mut demo = DemoNetwork::new(2);
    demo.push(peer(0));
    demo.push(peer(40));
    let id = |seed: u8| peer(seed).to_base58();
    let suffix = |seed: u8, length: usize| id(seed)[id(seed).len() - length..].to_owned();
    for (word, expected) in [
        ("n1".to_owned(), NameMatch::One(peer(40))),
        ("n001".to_owned(), NameMatch::One(peer(40))),
        ("n2".to_owned(), NameMatch::None),
        (id(3), NameMatch::One(peer(3))),
        (suffix(3, 6), NameMatch::One(peer(3))),
        (suffix(3, 4), NameMatch::One(peer(3))),
        (suffix(3, 3), NameMatch::None),
        (suffix(3, 6).to_lowercase() + "x", NameMatch::None),
        (suffix(40, 6), NameMatch::One(peer(40))),
        (suffix(0, 6), NameMatch::One(peer(0))),
        (suffix(99, 6), NameMatch::None),
        ("grün".to_owned(), NameMatch::None),
    ] {
        assert_eq!(resolve_peer_name(&state, &demo, &word), expected, "{word}");
    }
}

#[test]
fn every_tail_on_screen_is_found() {
    let mut state = empty_state();
    for number in 1..=100 {
        state.apply(&peer_discovered(peer(number)), Timestamp::default());
    }
    for peer in (1..=100).map(peer) {
        let found = resolve_peer_name(&state, &DemoNetwork::default(), &kadscope_engine::dht::short_id(&peer));
        assert_eq!(found, NameMatch::One(peer));
    }
}

/// Returns a demo network of `count` nodes, the last of which is stopped.
fn demo_network(count: u8) -> DemoNetwork {
    let mut demo = DemoNetwork::new(count.into());
    for number in 0..count {
        demo.push(peer(number));
        demo.set_state(
            NodeIndex(number.into()),
            if number + 1 < count { LifecycleState::Running } else { LifecycleState::Stopped },
        );
    }
    demo
}

/// Generates any action that a key or the mouse can produce.
fn any_action() -> impl Strategy<Value = Action> {
    prop_oneof![
        4 => select(vec![
            Action::Submit, Action::HistoryPrevious, Action::HistoryNext, Action::Complete, Action::FocusPrompt, Action::NextPane,
            Action::PreviousPane, Action::Move(1), Action::Move(-1), Action::MovePage(1), Action::MovePage(-1),
            Action::SelectFirst, Action::SelectLast, Action::Open, Action::Back, Action::ToggleZoom, Action::Filter, Action::Copy,
            Action::ToggleFreeze, Action::Help, Action::Explain, Action::NextView, Action::SearchHistory,
            Action::SortByNextColumn, Action::ReverseSort, Action::Redraw, Action::Suspend, Action::ClearOrQuit,
            Action::Quit,
        ]),
        1 => select(View::all()).prop_map(Action::ShowView),
        1 => select(vec![
            InputRequest::GoToPrevChar, InputRequest::GoToNextWord, InputRequest::GoToStart,
            InputRequest::DeletePrevChar, InputRequest::DeletePrevWord, InputRequest::DeleteTillEnd, InputRequest::Yank,
            InputRequest::InsertChar('n'), InputRequest::InsertChar('ü'), InputRequest::InsertChar('\u{301}'),
        ])
        .prop_map(Action::Edit),
        2 => (select(mouse::click_targets()), select(vec![-3, 0, 3])).prop_map(|(target, rows)| match rows {
            0 => Action::Click(target),
            rows => Action::Scroll(target, rows),
        }),
        1 => select(vec!["get ", "closest n", "gre", "\"", "👨‍👩‍👧", "help"]).prop_map(|text| Action::Paste(text.to_owned())),
    ]
}

proptest! {
    #[test]
    fn random_actions_keep_selections_valid(actions in proptest::collection::vec(any_action(), 0..60)) {
        let mut ui = Ui::default();
        let state = sample_state();
        let demo = demo_network(5);
        for action in actions {
            update(&mut ui, action, &state, &demo);
            prop_assert!(ui.prompt().line().is_char_boundary(ui.prompt().cursor()));
            for (pane, row) in &ui.navigation.selected {
                let exists = match (pane, row) {
                    (Pane::Peers | Pane::Buckets, Row::Peer(peer)) => state.peers.get(peer).is_some(),
                    (Pane::Buckets, Row::Bucket(cpl)) => *cpl < state.buckets.depth(),
                    (Pane::Queries, Row::Query(query)) => state.queries.get(*query).is_some(),
                    (Pane::Nodes, Row::Peer(peer)) => demo.index_of(peer).is_some(),
                    _ => false,
                };
                prop_assert!(exists, "{:?} in {:?}", row, pane);
            }
            let refused = ui.prompt().refused.as_ref();
            prop_assert!(refused.is_none_or(|refused| refused.line.get(refused.error.span.clone()).is_some()));
        }
    }
}

#[test]
fn clear_hides_only_earlier_notices() {
    let mut ui = Ui::default();
    let mut state = sample_state();
    let warn = |state: &mut State, micros| {
        let warning = kadscope_engine::event::Warning::Recorded(format!("warning {micros}"));
        state.apply(&Event::Notice { warning }, Timestamp(micros));
    };
    warn(&mut state, 1_000_000);
    assert!(ui.visible_notices(&state, &DemoNetwork::default()).next().is_some());
    perform(&mut ui, &state, [Action::Paste("clear".to_owned()), Action::Submit]);
    assert_eq!(ui.visible_notices(&state, &DemoNetwork::default()).count(), 0);
    assert_eq!(ui.prompt().line(), "");
    warn(&mut state, 2_000_000);
    assert_eq!(ui.visible_notices(&state, &DemoNetwork::default()).count(), 1);
}

/// Returns the action with which the app reports that it has submitted a line.
fn report(line: &str, id: u64) -> Action {
    let command = parse(line, Context::syntax_only()).expect("the line should be valid");
    AppAction::ReportCommand(Box::new(command), CommandId(id)).into()
}
