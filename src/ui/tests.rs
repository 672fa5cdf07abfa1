//! How actions change the UI.

mod mouse;
mod nodes;
mod pages;
mod script;

use std::time::Duration;

use proptest::{prelude::*, sample::select};
use tui_input::InputRequest;

use super::{
    ClickTarget, Row,
    status_message::{ONLY_IN_RECORDINGS, StatusMessage},
    *,
};
use kadscope_engine::{
    command::{NameMatch, NodeCommand},
    dht::{
        Bucket, Cause, Direction, Entry, Event, Failure, Key, Kind, NodeEvent, Outcome, PeerId, QueryId, SessionInfo,
        Via,
    },
    state::{Query, demo::Life, find},
};

/// Returns a peer whose ID ends differently from all others.
fn peer(seed: u8) -> PeerId {
    let mut bytes = vec![0x12, 0x20];
    bytes.resize(34, seed);
    PeerId::from_bytes(&bytes).expect("a sha2-256 multihash")
}

fn empty() -> State {
    State::new(SessionInfo { mdns: true, ..SessionInfo::of(peer(0)) })
}

/// Returns a state with peers 1 to 9, of which 5 is connected and 1 to 3 are in bucket 2; query 1, a get that found a
/// value; and query 2, a running put.
fn state() -> State {
    let mut state = empty();
    let now = Timestamp::from(Duration::from_secs(1));
    let entry = |seed| Entry { peer: peer(seed), connected: false };
    let started = |id, kind, key: &str| {
        Event::Node(NodeEvent::QueryStarted {
            query: QueryId(id),
            kind,
            key: Key::new(key),
            cause: Cause::Command(id),
            known: Vec::new(),
        })
    };
    for seed in 1..10 {
        state.apply(
            &Event::Node(NodeEvent::PeerDiscovered { peer: peer(seed), via: Via::Kad, addresses: Vec::new() }),
            now,
        );
    }
    let address = "/memory/5".parse().expect("an address");
    for event in [
        Event::Node(NodeEvent::Connected { peer: peer(5), direction: Direction::Out, address }),
        Event::Node(NodeEvent::RoutingTable {
            buckets: vec![Bucket { cpl: 2, entries: vec![entry(1), entry(2), entry(3)], pending: false }],
        }),
        started(1, Kind::Get, "greeting"),
        Event::Node(NodeEvent::RecordFound { query: QueryId(1), peer: Some(peer(5)), value: b"hello".to_vec() }),
        Event::Node(NodeEvent::QueryFinished {
            query: QueryId(1),
            asked: 1,
            answered: 1,
            failed: 0,
            outcome: Outcome::default(),
        }),
        started(2, Kind::Put, "name"),
    ] {
        state.apply(&event, now);
    }
    state
}

fn play(ui: &mut Ui, state: &State, actions: impl IntoIterator<Item = Action>) -> Option<Effect> {
    let demo = DemoNetwork::default();
    actions.into_iter().map(|action| ui.update(action, state, &demo, Timestamp(0))).last().flatten()
}

fn on(pane: Pane) -> Ui {
    Ui { focus: Focus::Pane, pane, ..Ui::default() }
}

fn selected(pane: Pane, row: Row) -> Ui {
    Ui { selected: [(pane, row)].into(), ..on(pane) }
}

/// Returns the selected row of a pane.
fn at(ui: &Ui, pane: Pane) -> Option<Row> {
    ui.selected.get(&pane).copied()
}

fn type_in(ui: &mut Ui, state: &State, line: &str) -> Option<Effect> {
    play(ui, state, [Action::Paste(line.to_owned()), Action::Submit])
}

fn ids(state: &State) -> Vec<PeerId> {
    state.peers.iter().map(|peer| peer.id).collect()
}

#[test]
fn submitted_line_runs_and_joins_history() {
    let (mut ui, state) = (Ui::default(), state());
    let effect = type_in(&mut ui, &state, " get greeting ");
    let command = NodeCommand::Get { key: Key::new("greeting") };
    assert_eq!(effect, Some(Effect::Run { line: "get greeting".to_owned(), command: Command::Node(command) }));
    assert_eq!((ui.prompt.line(), ui.focus), ("", Focus::Prompt));
    assert_eq!(ui.prompt.history, ["get greeting"]);
    assert_eq!(type_in(&mut ui, &state, "  "), None);
    play(&mut ui, &state, [Action::ClearOrQuit]);
    assert_eq!(type_in(&mut ui, &state, "help put"), None);
    assert_eq!(ui.page().cloned(), Some(Page::Help { topic: Some("put".to_owned()) }));
}

#[test]
fn invalid_line_stays_for_correction() {
    let (mut ui, state) = (Ui::default(), state());
    assert_eq!(type_in(&mut ui, &state, "gte greeting"), None);
    assert_eq!(ui.prompt.line(), "gte greeting");
    assert!(ui.prompt.error.as_ref().is_some_and(|error| error.at == (0..3)));
    play(&mut ui, &state, [Action::Edit(InputRequest::DeletePrevChar)]);
    assert_eq!(ui.prompt.error, None);
    assert!(ui.prompt.history.is_empty());
}

#[test]
fn tab_completes_known_keys_and_peers() {
    let (mut ui, state) = (Ui::default(), state());
    play(&mut ui, &state, [Action::Paste("get gr".to_owned()), Action::Complete]);
    assert_eq!(ui.prompt.line(), "get greeting ");
    play(&mut ui, &state, [Action::ClearOrQuit, Action::Paste("forget ".to_owned()), Action::Complete]);
    assert_eq!(ui.prompt.candidates.len(), 9);
    play(&mut ui, &state, [Action::Back]);
    assert!(ui.prompt.candidates.is_empty() && ui.focus == Focus::Prompt);
}

#[test]
fn tab_cycles_through_panes_and_prompt() {
    let (mut ui, state) = (Ui::default(), state());
    let mut round = |action: &Action| {
        play(&mut ui, &state, [action.clone()]);
        (ui.focus, ui.pane)
    };
    let panes = [Pane::Peers, Pane::Buckets, Pane::Queries].map(|pane| (Focus::Pane, pane));
    let there = [0, 1, 2].map(|_| round(&Action::NextPane));
    assert_eq!(there, panes);
    assert_eq!(round(&Action::NextPane).0, Focus::Prompt);
    let mut back = [0, 1, 2].map(|_| round(&Action::PreviousPane));
    back.reverse();
    assert_eq!(back, panes);
    assert_eq!(round(&Action::PreviousPane).0, Focus::Prompt);
    assert_eq!(round(&Action::ToPane), (Focus::Pane, Pane::Peers));
}

#[test]
fn selection_moves_by_rows_and_follows_its_peer() {
    let (mut ui, mut state) = (on(Pane::Peers), state());
    let list = ids(&state);
    for (action, row) in [
        (Action::Move(1), 0),
        (Action::Move(1), 1),
        (Action::Move(-5), 0),
        (Action::Move(3), 3),
        (Action::Last, 8),
        (Action::Move(1), 8),
        (Action::MovePage(-1), 0),
        (Action::MovePage(1), 8),
        (Action::First, 0),
        (Action::Move(i32::MIN), 0),
        (Action::Move(2), 2),
    ] {
        play(&mut ui, &state, [action.clone()]);
        assert_eq!(at(&ui, Pane::Peers), Some(Row::Peer(list[row])), "{action:?}");
    }
    state.apply(&Event::Node(NodeEvent::DialFailed { peer: list[2], failure: Failure::Refused }), Timestamp::default());
    assert_eq!(ids(&state).last(), Some(&list[2]), "the peer moved to the end");
    play(&mut ui, &state, [Action::Move(-1)]);
    assert_eq!(at(&ui, Pane::Peers), Some(Row::Peer(list[8])), "the selection moved with the peer");
}

#[test]
fn actions_on_empty_lists_do_nothing() {
    let state = empty();
    for pane in [Pane::Peers, Pane::Buckets, Pane::Queries] {
        let mut ui = on(pane);
        for action in [Action::Open, Action::Move(1), Action::Last, Action::Open, Action::Copy] {
            assert_eq!(play(&mut ui, &state, [action]), None);
        }
        assert_eq!((at(&ui, Pane::Peers), ui.query(), ui.page().cloned()), (None, None, None));
        assert!(ui.remark.is_some());
    }
}

#[test]
fn vanished_selection_is_replaced_by_first_row() {
    let state = state();
    let mut ui = on(Pane::Peers);
    ui.selected = [
        (Pane::Peers, Row::Peer(peer(99))),
        (Pane::Buckets, Row::Bucket(99)),
        (Pane::Queries, Row::Query(QueryId(99))),
    ]
    .into();
    play(&mut ui, &state, [Action::Open]);
    assert_eq!(
        (ui.page().cloned(), at(&ui, Pane::Peers)),
        (None, Some(Row::Peer(peer(5)))),
        "the first Enter selects the row, but does not open it"
    );
    play(&mut ui, &state, [Action::First, Action::View(2), Action::Move(1), Action::View(3), Action::Move(1)]);
    assert_eq!(at(&ui, Pane::Peers), Some(Row::Peer(peer(5))));
    assert_eq!((ui.bucket(&state), ui.query()), (Some(0), Some(QueryId(2))));
}

#[test]
fn selection_moves_among_filtered_rows() {
    let (mut ui, state) = (on(Pane::Peers), state());
    let text = "connected".chars().map(|c| Action::Edit(InputRequest::InsertChar(c)));
    play(&mut ui, &state, [Action::Filter].into_iter().chain(text).chain([Action::Submit]));
    assert_eq!((ui.filter.as_str(), ui.focus), ("connected", Focus::Pane));
    play(&mut ui, &state, [Action::Move(1), Action::Move(1), Action::Last]);
    assert_eq!(at(&ui, Pane::Peers), Some(Row::Peer(peer(5))));
    play(&mut ui, &state, [Action::Back]);
    assert_eq!((ui.filter.as_str(), ui.focus), ("", Focus::Pane));
    let actions = [Action::Filter, Action::Paste("!!".to_owned()), Action::Move(1), Action::Open];
    play(&mut ui, &state, actions);
    assert_eq!((at(&ui, Pane::Peers), ui.page().cloned()), (None, None), "no row matches the filter");
    play(&mut ui, &state, [Action::Edit(InputRequest::DeletePrevChar)]);
    assert_eq!(ui.filter, "!");
    play(&mut ui, &state, [Action::View(3)]);
    assert_eq!(ui.filter, "", "the filter belonged to the other pane");
}

#[test]
fn escape_closes_one_thing_at_a_time() {
    let (mut ui, state) = (on(Pane::Buckets), state());
    play(&mut ui, &state, [Action::Move(1), Action::Open]);
    assert_eq!((ui.bucket(&state), ui.open_bucket), (Some(0), None), "it is empty");
    play(&mut ui, &state, [Action::Last, Action::Open, Action::Move(1), Action::Zoom, Action::Open]);
    assert_eq!((ui.bucket(&state), ui.open_bucket), (Some(2), Some(2)));
    assert_eq!(ui.page().cloned(), Some(Page::Peer(peer(2))));
    play(&mut ui, &state, [Action::Move(3), Action::Back]);
    assert_eq!((ui.page().cloned(), ui.open_bucket), (None, Some(2)));
    play(&mut ui, &state, [Action::Back]);
    assert_eq!((ui.open_bucket, ui.bucket(&state), ui.zoomed), (None, Some(2), true));
    play(&mut ui, &state, [Action::Back]);
    assert_eq!((ui.zoomed, ui.focus), (false, Focus::Pane));
    play(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.focus, Focus::Prompt);
    play(&mut ui, &state, [Action::Back]);
    assert_eq!((ui.focus, ui.pane), (Focus::Prompt, Pane::Buckets), "Esc at the prompt does nothing");
}

#[test]
fn selection_or_open_page_is_copied() {
    let state = state();
    let copied = |ui: Ui| match play(&mut ui.clone(), &state, [Action::Copy]) {
        Some(Effect::Copy(text)) => text,
        other => panic!("{other:?}"),
    };
    assert_eq!(copied(selected(Pane::Peers, Row::Peer(peer(3)))), peer(3).to_base58());
    let bucket = Ui { open_bucket: Some(2), ..selected(Pane::Buckets, Row::Peer(peer(1))) };
    assert_eq!(copied(bucket), peer(1).to_base58());
    assert_eq!(copied(selected(Pane::Queries, Row::Query(QueryId(1)))), "greeting");
    assert_eq!(copied(Ui { pages: vec![Page::Query(QueryId(1)).into()], ..Ui::default() }), "hello");
    assert_eq!(copied(Ui { pages: vec![Page::Query(QueryId(2)).into()], ..Ui::default() }), "name");
    assert_eq!(copied(Ui { pages: vec![Page::Peer(peer(7)).into()], ..Ui::default() }), peer(7).to_base58());
}

#[test]
fn quitting_demo_network_needs_second_press() {
    let (state, demo) = (state(), DemoNetwork::of(200));
    for quit in [Action::Quit, Action::ClearOrQuit] {
        let mut ui = Ui::default();
        assert_eq!(ui.update(quit.clone(), &state, &demo, Timestamp(0)), None);
        assert!(ui.quit_asked && ui.remark.is_some());
        assert_eq!(ui.update(Action::Redraw, &state, &demo, Timestamp(0)), Some(Effect::Redraw));
        assert!(!ui.quit_asked && ui.remark.is_none());
        assert_eq!(ui.update(quit.clone(), &state, &demo, Timestamp(0)), None);
        assert_eq!(ui.update(quit.clone(), &state, &demo, Timestamp(0)), Some(Effect::Quit));
        assert_eq!(
            Ui::default().update(quit.clone(), &state, &DemoNetwork::default(), Timestamp(0)),
            Some(Effect::Quit)
        );
        let mut replayed = Ui { replay: Some(Replay::default()), ..Ui::default() };
        assert_eq!(
            replayed.update(quit, &state, &demo, Timestamp(0)),
            Some(Effect::Quit),
            "quitting a replay loses nothing"
        );
    }
    let mut ui = Ui::default();
    ui.update(Action::Paste("get a".to_owned()), &state, &demo, Timestamp(0));
    assert_eq!(ui.update(Action::ClearOrQuit, &state, &demo, Timestamp(0)), None);
    assert!(ui.prompt.is_empty() && !ui.quit_asked);
    ui.update(Action::Paste("quit".to_owned()), &state, &demo, Timestamp(0));
    assert_eq!(ui.update(Action::Submit, &state, &demo, Timestamp(0)), Some(Effect::Quit), "the command quits at once");
}

#[test]
fn peer_is_found_by_name_id_and_tail() {
    let state = state();
    let mut demo = DemoNetwork::of(2);
    demo.push(peer(0));
    demo.push(peer(40));
    let id = |seed: u8| peer(seed).to_base58();
    let end = |seed: u8, length: usize| id(seed)[id(seed).len() - length..].to_owned();
    for (word, expected) in [
        ("n1".to_owned(), NameMatch::One(peer(40))),
        ("n001".to_owned(), NameMatch::One(peer(40))),
        ("n2".to_owned(), NameMatch::None),
        (id(3), NameMatch::One(peer(3))),
        (end(3, 6), NameMatch::One(peer(3))),
        (end(3, 4), NameMatch::One(peer(3))),
        (end(3, 3), NameMatch::None),
        (end(3, 6).to_lowercase() + "x", NameMatch::None),
        (end(40, 6), NameMatch::One(peer(40))),
        (end(0, 6), NameMatch::One(peer(0))),
        (end(99, 6), NameMatch::None),
        ("grün".to_owned(), NameMatch::None),
    ] {
        assert_eq!(find(&state, &demo, &word), expected, "{word}");
    }
}

#[test]
fn every_tail_on_screen_is_found() {
    let mut state = empty();
    for _ in 0..100 {
        let addresses = Vec::new();
        state.apply(
            &Event::Node(NodeEvent::PeerDiscovered { peer: PeerId::random(), via: Via::Kad, addresses }),
            Timestamp::default(),
        );
    }
    for peer in ids(&state) {
        let found = find(&state, &DemoNetwork::default(), &kadscope_engine::dht::tail(&peer));
        assert!(matches!(found, NameMatch::One(one) if one == peer) || matches!(found, NameMatch::Many(_)), "{peer}");
    }
}

/// Returns a demo network of `count` nodes, the last of which is stopped.
fn nodes(count: u8) -> DemoNetwork {
    let mut demo = DemoNetwork::of(count.into());
    for number in 0..count {
        demo.push(peer(number));
        demo.set_life(number.into(), if number + 1 < count { Life::Alive } else { Life::Dead });
    }
    demo
}

/// Returns any action, with numbers as keys produce them.
fn actions() -> impl Strategy<Value = Action> {
    use tui_input::InputRequest as Edit;
    prop_oneof![
        4 => select(vec![
            Action::Submit, Action::Earlier, Action::Later, Action::Complete, Action::ToPrompt, Action::NextPane,
            Action::PreviousPane, Action::Move(1), Action::Move(-1), Action::MovePage(1), Action::MovePage(-1),
            Action::First, Action::Last, Action::Open, Action::Back, Action::Zoom, Action::Filter, Action::Copy,
            Action::Freeze, Action::Help, Action::Explain, Action::NextPicture, Action::Search, Action::View(1), Action::View(2), Action::View(3), Action::View(4),
            Action::View(5), Action::Sort, Action::SortReversed, Action::Redraw, Action::Suspend, Action::ClearOrQuit,
            Action::Quit,
        ]),
        1 => select(vec![
            Edit::GoToPrevChar, Edit::GoToNextWord, Edit::GoToStart, Edit::DeletePrevChar, Edit::DeletePrevWord,
            Edit::DeleteTillEnd, Edit::Yank, Edit::InsertChar('n'), Edit::InsertChar('ü'), Edit::InsertChar('\u{301}'),
        ])
        .prop_map(Action::Edit),
        2 => (select(mouse::spots()), select(vec![-3, 0, 3])).prop_map(|(spot, rows)| match rows {
            0 => Action::Click(spot),
            rows => Action::Wheel(spot, rows),
        }),
        1 => select(vec!["get ", "closest n", "gre", "\"", "👨‍👩‍👧", "help"]).prop_map(|text| Action::Paste(text.to_owned())),
    ]
}

proptest! {
    #[test]
    fn random_actions_keep_selections_valid(actions in proptest::collection::vec(actions(), 0..60)) {
        let (mut ui, state, demo) = (Ui::default(), state(), nodes(5));
        for action in actions {
            ui.update(action, &state, &demo, Timestamp(0));
            prop_assert!(ui.prompt.line().is_char_boundary(ui.prompt.cursor()));
            for (pane, row) in &ui.selected {
                let exists = match (pane, row) {
                    (Pane::Peers | Pane::Buckets, Row::Peer(peer)) => state.peers.get(peer).is_some(),
                    (Pane::Buckets, Row::Bucket(cpl)) => *cpl < state.buckets.depth(),
                    (Pane::Queries, Row::Query(query)) => state.queries.get(*query).is_some(),
                    (Pane::Nodes, Row::Peer(peer)) => demo.number(peer).is_some(),
                    _ => false,
                };
                prop_assert!(exists, "{:?} in {:?}", row, pane);
            }
            let error = ui.prompt.error.as_ref();
            prop_assert!(error.is_none_or(|error| ui.prompt.line().get(error.at.clone()).is_some()));
        }
    }
}

#[test]
fn clear_hides_only_earlier_notices() {
    let (mut ui, mut state) = (Ui::default(), state());
    let warn = |state: &mut State, at| {
        let warning = kadscope_engine::dht::Warning::Recorded(format!("warning {at}"));
        state.apply(&Event::Notice { warning }, Timestamp(at));
    };
    warn(&mut state, 1_000_000);
    assert!(ui.notices(&state).next().is_some());
    play(&mut ui, &state, [Action::Paste("clear".to_owned()), Action::Submit]);
    assert_eq!((ui.notices(&state).count(), ui.prompt.line()), (0, ""));
    warn(&mut state, 2_000_000);
    assert_eq!(ui.notices(&state).count(), 1);
}
