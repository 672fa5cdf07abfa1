//! Tests of the key bindings.

use std::collections::HashSet;

use super::*;
use crate::{
    keymap::HintLabel,
    ui::{
        ClickTarget, Page, Pane, ScreenMode, Script, Source, UiOptions, View, action::AppAction,
        lists::node_list::NodeList,
    },
};
use kadscope_engine::{
    command::COMMANDS,
    dht::{Bucket, Entry, NodeEvent, PeerId, QueryId, SessionInfo, Timestamp},
    event::NodeIndex,
    replay::{PlaybackState, PlayerCommand},
    state::{DemoNetwork, State, demo::LifecycleState},
};

/// Applies actions to a UI whose node is idle.
fn after(mut ui: Ui, actions: impl IntoIterator<Item = Action>) -> Ui {
    let state = idle_state();
    for action in actions {
        ui.update(action, &state, &DemoNetwork::default(), Timestamp(0));
    }
    ui
}

/// Returns a new UI in which a pane is focused.
fn ui_in_pane(options: UiOptions, pane: Pane) -> Ui {
    after(Ui::new(options), [Action::Click(ClickTarget::Pane(pane))])
}

/// Types a line, opens a page, and then moves the focus.
fn navigate(ui: Ui, focus: Focus, line: &str, page: Option<Page>) -> Ui {
    let mut actions = vec![Action::Paste(line.to_owned())];
    actions.extend(page.map(|page| Action::App(AppAction::OpenPage(page))));
    actions.push(match focus {
        Focus::Prompt => Action::FocusPrompt,
        Focus::Pane => Action::FocusPane,
        Focus::Filter => Action::Filter,
        Focus::Search => Action::SearchHistory,
    });
    after(ui, actions)
}

fn ui_with(focus: Focus, line: &str, page: Option<Page>) -> Ui {
    navigate(Ui::default(), focus, line, page)
}

fn replay_options() -> UiOptions {
    UiOptions { source: Source::Recording(PlaybackState::default()), ..UiOptions::default() }
}

fn lecture_options() -> UiOptions {
    let source = Source::Recording(PlaybackState { is_lecture: true, ..PlaybackState::default() });
    UiOptions { source, mode: ScreenMode::Presentation, ..UiOptions::default() }
}

fn all_ui_states() -> Vec<Ui> {
    let script_options = UiOptions { script: Some(Script::new(&["get a"])), ..UiOptions::default() };
    let sessions = [replay_options(), lecture_options(), script_options, UiOptions::default()];

    let mut all = Vec::new();
    for focus in [Focus::Prompt, Focus::Pane, Focus::Filter, Focus::Search] {
        for line in ["", "get a"] {
            for page in [None, Some(Page::Help { topic: None }), Some(Page::Notices), Some(Page::Query(QueryId(1)))] {
                for pane in [Pane::Peers, Pane::Nodes] {
                    for options in sessions.clone() {
                        all.push(navigate(ui_in_pane(options, pane), focus, line, page.clone()));
                    }
                }
            }
        }
    }
    all
}

fn press(code: KeyCode, held: KeyModifiers, ui: &Ui) -> Option<Action> {
    action_for_event(&Event::Key(KeyEvent::new(code, held)), ui, None)
}

#[test]
fn key_action_depends_on_scope() {
    use KeyCode::{BackTab, Char, Down, Enter, Esc, F, Left, Tab};
    const NONE: KeyModifiers = KeyModifiers::NONE;
    const CTRL: KeyModifiers = KeyModifiers::CONTROL;
    const ALT: KeyModifiers = KeyModifiers::ALT;
    const SHIFT: KeyModifiers = KeyModifiers::SHIFT;
    let empty = ui_with(Focus::Prompt, "", None);
    let typed = ui_with(Focus::Prompt, "get a", None);
    let panes = ui_with(Focus::Pane, "", None);
    let typed_in_panes = ui_with(Focus::Pane, "get a", None);
    let page = ui_with(Focus::Pane, "", Some(Page::Notices));
    let filter = ui_with(Focus::Filter, "", None);
    let network = ui_in_pane(UiOptions::default(), Pane::Nodes);
    let replay = Ui::new(replay_options());
    let lecture = Ui::new(lecture_options());
    let looked_around = ui_in_pane(lecture_options(), Pane::Peers);
    let typed_char = |c| Some(Action::Edit(InputRequest::InsertChar(c)));
    for (ui, code, held, expected) in [
        (&empty, Char('q'), NONE, typed_char('q')),
        (&empty, Char('?'), SHIFT, Some(Action::Explain)),
        (&panes, Char(';'), NONE, Some(Action::NextView)),
        (&empty, Char(' '), NONE, Some(Action::Step)),
        (&empty, Enter, NONE, Some(Action::FocusPane)),
        (&empty, Down, NONE, Some(Action::HistoryNext)),
        (&typed, Char('?'), NONE, typed_char('?')),
        (&typed, Char(' '), NONE, typed_char(' ')),
        (&typed, Char('Ä'), SHIFT, typed_char('Ä')),
        (&empty, Tab, NONE, Some(Action::NextPane)),
        (&typed, Tab, NONE, Some(Action::Complete)),
        (&panes, BackTab, SHIFT, Some(Action::PreviousPane)),
        (&panes, Tab, SHIFT, Some(Action::PreviousPane)),
        (&typed, Enter, NONE, Some(Action::Submit)),
        (&empty, Char('c'), CTRL, Some(Action::ClearOrQuit)),
        (&empty, Char('d'), CTRL, Some(Action::Quit)),
        (&typed, Char('d'), CTRL, Some(Action::Edit(InputRequest::DeleteNextChar))),
        (&typed, Char('B'), ALT | SHIFT, Some(Action::Edit(InputRequest::GoToPrevWord))),
        (&typed, Left, CTRL, Some(Action::Edit(InputRequest::GoToPrevWord))),
        (&typed, Char('x'), ALT, None),
        (&typed, Char('x'), CTRL, None),
        (&typed, F(1), NONE, Some(Action::Help)),
        (&typed, F(3), NONE, Some(Action::ShowView(View::Pane(Pane::Buckets)))),
        (&typed, Char('3'), ALT, Some(Action::ShowView(View::Pane(Pane::Buckets)))),
        (&typed, F(9), NONE, None),
        (&typed, Char('l'), CTRL, Some(Action::Redraw)),
        (&typed_in_panes, Down, NONE, Some(Action::Move(1))),
        (&typed_in_panes, Left, NONE, Some(Action::Edit(InputRequest::GoToPrevChar))),
        (&typed_in_panes, Enter, NONE, Some(Action::Submit)),
        (&typed_in_panes, Esc, NONE, Some(Action::Back)),
        (&panes, Down, NONE, Some(Action::Move(1))),
        (&panes, Char('j'), NONE, typed_char('j')),
        (&panes, Char('4'), NONE, typed_char('4')),
        (&panes, Char('+'), NONE, Some(Action::ToggleZoom)),
        (&panes, Char('>'), SHIFT, Some(Action::SortByNextColumn)),
        (&network, Char('>'), SHIFT, Some(Action::SortByNextColumn)),
        (&network, Char('<'), NONE, Some(Action::ReverseSort)),
        (&network, Enter, NONE, Some(Action::Open)),
        (&typed, F(6), NONE, Some(Action::ShowView(View::Pane(Pane::Nodes)))),
        (&page, Down, NONE, Some(Action::Move(1))),
        (&page, Char('q'), NONE, typed_char('q')),
        (&page, Char(':'), NONE, Some(Action::FocusPrompt)),
        (&replay, Char(' '), NONE, Some(Action::Replay(PlayerCommand::TogglePlay))),
        (&replay, Char('n'), NONE, typed_char('n')),
        (&lecture, Enter, NONE, Some(Action::MovePage(1))),
        (&looked_around, Enter, NONE, Some(Action::Open)),
        (&filter, Char('q'), NONE, typed_char('q')),
        (&filter, Enter, NONE, Some(Action::Submit)),
        (&filter, Esc, NONE, Some(Action::Back)),
    ] {
        assert_eq!(press(code, held, ui), expected, "{code:?} {held:?} in {:?}", active_scopes(ui));
    }
}

#[test]
fn no_key_is_bound_twice_at_once() {
    for ui in all_ui_states() {
        let mut seen = HashSet::new();
        for (code, held, _) in active_bindings(&ui).flat_map(|binding| binding.chords) {
            assert!(seen.insert((code, held)), "{code:?} {held:?} in {:?}", active_scopes(&ui));
            assert_eq!(
                normalize_key(&KeyEvent::new(*code, *held), Platform::CURRENT),
                (*code, *held),
                "terminals report this key differently"
            );
        }
    }
}

#[test]
fn every_binding_is_reachable_and_described() {
    let ui_states = all_ui_states();
    for binding in BINDINGS {
        let ui = ui_states.iter().find(|ui| active_bindings(ui).any(|other| std::ptr::eq(other, binding)));
        let ui = ui.expect("every binding should be active in some state");
        for (code, held, expected) in binding.chords {
            assert_eq!(press(*code, *held, ui).as_ref(), Some(expected), "{}", binding.keys);
        }
        assert!(!binding.keys.is_empty());
        assert!(!binding.description.is_empty());
        assert_eq!(binding.chords.is_empty(), binding.keys == "any character");
    }
}

#[test]
fn release_is_ignored_and_paste_always_typed() {
    let release = KeyEvent::new_with_kind(KeyCode::Enter, KeyModifiers::NONE, KeyEventKind::Release);
    assert_eq!(action_for_event(&Event::Key(release), &ui_with(Focus::Prompt, "get a", None), None), None);
    let paste = Event::Paste("a".to_owned());
    for ui in all_ui_states() {
        assert_eq!(action_for_event(&paste, &ui, None), Some(Action::Paste("a".to_owned())));
        assert_eq!(action_for_event(&Event::Resize(80, 20), &ui, None), None);
    }
}

/// Returns the hints that the footer can choose from, such as `Ctrl-C quit`.
fn hint_texts(ui: &Ui, state: &State) -> Vec<String> {
    available_hints(ui, state, &DemoNetwork::default())
        .iter()
        .map(|hint| format!("{} {}", hint.key, <&str>::from(hint.label)))
        .collect()
}

fn idle_state() -> State {
    State::new(SessionInfo::new(PeerId::random()))
}

#[test]
fn hints_name_active_keys() {
    let state = idle_state();
    let prompt = ui_with(Focus::Prompt, "", None);
    assert_eq!(
        hint_texts(&prompt, &state),
        ["Tab next pane", "? explain", "Ctrl-C quit", "+ zoom", "! freeze", "Alt-P pause queries", "F1 help"]
    );

    let paused = State { paused: Some(0), ..idle_state() };
    assert_eq!(
        available_hints(&prompt, &paused, &DemoNetwork::default())[0],
        Hint { key: "Space", label: HintLabel::Step }
    );

    let typed = ui_with(Focus::Prompt, "get a", None);
    assert_eq!(hint_texts(&typed, &state), ["Enter run", "Tab complete", "Ctrl-C clear", "F1 help"]);

    let frozen = after(ui_in_pane(UiOptions::default(), Pane::Queries), [Action::ToggleFreeze, Action::ToggleZoom]);
    for hint in ["! unfreeze", "+ unzoom"] {
        assert!(hint_texts(&frozen, &state).iter().any(|text| text == hint), "{hint}");
    }

    let network = ui_in_pane(UiOptions::default(), Pane::Nodes);
    assert_eq!(hint_texts(&network, &state)[..3], ["Esc back", "Tab prompt", "? explain"]);

    let replay = ui_in_pane(replay_options(), Pane::Nodes);
    assert_eq!(
        hint_texts(&replay, &state)[..6],
        ["Space play", "←→ event", "Esc back", "Tab prompt", "? explain", "Ctrl-C quit"]
    );
}

#[test]
fn enter_has_hint_only_if_page_has_something_to_open() {
    let state = idle_state();
    let enter_hint = |ui: &Ui| hint_texts(ui, &state).into_iter().find(|text| text.starts_with("Enter"));
    assert_eq!(enter_hint(&ui_with(Focus::Pane, "", Some(Page::Help { topic: None }))), None);

    let peer = PeerId::random();
    let mut peer_page = ui_with(Focus::Pane, "", Some(Page::Peer(peer)));
    assert_eq!(enter_hint(&peer_page), None);

    let mut demo = DemoNetwork::new(1);
    demo.push(peer);
    demo.set_state(NodeIndex::FIRST, LifecycleState::Running);
    peer_page.update(Action::SelectFirst, &state, &demo, Timestamp(0));
    assert_eq!(enter_hint(&peer_page).as_deref(), Some("Enter switch to"));
}

#[test]
fn there_is_always_one_hint_for_help() {
    let state = idle_state();
    for ui in all_ui_states() {
        let count = available_hints(&ui, &state, &DemoNetwork::default())
            .iter()
            .filter(|hint| hint.label == HintLabel::Help)
            .count();
        assert_eq!(count, 1, "{:?}", hint_texts(&ui, &state));
    }
}

/// Returns every focusable place, in the explorer and in a replay.
fn focusable_places() -> Vec<Ui> {
    let pages = [
        None,
        Some(Page::Notices),
        Some(Page::Help { topic: None }),
        Some(Page::Peer(PeerId::random())),
        Some(Page::Query(QueryId(1))),
    ];
    let mut all = Vec::new();
    for focus in [Focus::Prompt, Focus::Pane] {
        for pane in [Pane::Peers, Pane::Buckets, Pane::Queries, Pane::Nodes] {
            for page in pages.clone() {
                for options in [UiOptions::default(), replay_options()] {
                    all.push(navigate(ui_in_pane(options, pane), focus, "", page.clone()));
                }
            }
        }
    }
    all
}

fn navigation_state(ui: &Ui) -> impl PartialEq + std::fmt::Debug + use<> {
    let node_sort = NodeList::new(ui, &idle_state(), &DemoNetwork::default()).sort;
    (
        ui.pane(),
        ui.pages().to_vec(),
        ui.filter().to_owned(),
        [ui.is_frozen(), ui.is_zoomed()],
        ui.open_bucket(),
        node_sort,
    )
}

#[test]
fn typing_command_has_no_side_effects() {
    let state = idle_state();
    let demo = DemoNetwork::new(20);
    for place in focusable_places() {
        for spec in COMMANDS {
            let mut ui = place.clone();
            for c in spec.example.chars() {
                let action = press(KeyCode::Char(c), KeyModifiers::NONE, &ui).expect("the character should be typed");
                assert_eq!(
                    ui.update(action, &state, &demo, Timestamp(0)),
                    [],
                    "{c:?} of {} in {place:?}",
                    spec.example
                );
            }
            assert_eq!(ui.prompt().line(), spec.example);
            assert_eq!(ui.focus(), Focus::Prompt);
            assert_eq!(navigation_state(&ui), navigation_state(&place), "{}", spec.example);
        }
    }
}

#[test]
fn letters_and_digits_are_always_typed() {
    for ui in all_ui_states() {
        for c in ('a'..='z').chain('A'..='Z').chain('0'..='9').chain(['ä', '漢']) {
            assert_eq!(
                press(KeyCode::Char(c), KeyModifiers::NONE, &ui),
                Some(Action::Edit(InputRequest::InsertChar(c)))
            );
        }
    }
}

#[test]
fn repeated_escape_returns_to_prompt_and_keeps_line() {
    let mut state = idle_state();
    let peer = PeerId::random();
    let bucket = Bucket { cpl: 0, entries: vec![Entry { peer, connected: false }], pending: false };
    state.apply(&NodeEvent::RoutingTable { buckets: vec![bucket] }.into(), Timestamp(0));
    let demo = DemoNetwork::new(20);

    for place in focusable_places() {
        for (line, filter) in [("", ""), ("get a", ""), ("", "n1"), ("get a", "n1")] {
            let options = if place.is_replay() { replay_options() } else { UiOptions::default() };
            let mut ui = ui_in_pane(options, Pane::Buckets);
            for action in [Action::SelectFirst, Action::Open, Action::ToggleZoom] {
                ui.update(action, &state, &demo, Timestamp(0));
            }
            assert_eq!(ui.open_bucket(), Some(0));

            let pane = Action::Click(ClickTarget::Pane(place.pane()));
            ui = after(ui, [pane, Action::Filter, Action::Paste(filter.to_owned()), Action::Submit]);
            ui = navigate(ui, place.focus(), line, place.top_page().cloned());
            for nth in 1..=20 {
                let action = press(KeyCode::Esc, KeyModifiers::NONE, &ui).expect("Esc should always be bound");
                assert_eq!(ui.update(action, &state, &demo, Timestamp(0)), []);
                assert_eq!(ui.prompt().line(), line, "after {nth}, from {place:?}");
            }
            assert!(!ui.can_go_back(), "{ui:?}");
        }
    }
}

#[test]
fn each_view_has_its_function_key() {
    for (view, key) in View::all().into_iter().zip(2..) {
        assert_eq!(view.function_key(), key);
        for (code, held) in
            [(KeyCode::F(key), KeyModifiers::NONE), (KeyCode::Char((b'0' + key).into()), KeyModifiers::ALT)]
        {
            assert_eq!(press(code, held, &Ui::default()), Some(Action::ShowView(view)), "F{key}");
        }
    }
}

/// Terminals report Esc and the next key as that key with Alt, if both arrive together.
#[test]
#[cfg(unix)]
fn unbound_key_with_alt_is_escape_and_that_key() {
    let with_alt = |code| Event::Key(KeyEvent::new(code, KeyModifiers::ALT));
    let is_split = |code, ui: &Ui| match &split_escape_prefix(with_alt(code), ui)[..] {
        [only] => *only != with_alt(code),
        both => both == [Event::Key(KeyCode::Esc.into()), Event::Key(code.into())],
    };
    let idle = ui_with(Focus::Pane, "", Some(Page::Notices));
    for code in [KeyCode::Char('g'), KeyCode::Char('b'), KeyCode::Enter, KeyCode::Char(' ')] {
        assert!(is_split(code, &idle), "{code:?}");
    }
    for code in [KeyCode::Char('p'), KeyCode::Char('5'), KeyCode::Left, KeyCode::Backspace] {
        assert!(!is_split(code, &idle), "{code:?}");
    }
    assert!(!is_split(KeyCode::Char('b'), &ui_with(Focus::Prompt, "get a", None)), "moves by a word");
    assert!(is_split(KeyCode::Char('p'), &ui_with(Focus::Filter, "", None)));
}

#[test]
fn line_feed_runs_only_a_line_with_text() {
    let line_feed = |line| press(KeyCode::Char('j'), KeyModifiers::CONTROL, &ui_with(Focus::Prompt, line, None));
    assert_eq!(line_feed("get a"), Some(Action::Submit));
    assert_eq!(line_feed(""), None);
}

#[test]
fn alt_gr_on_windows_is_the_character_that_it_produces() {
    let ctrl_alt = KeyModifiers::CONTROL | KeyModifiers::ALT;
    for code in ['?', '@', 'Ą'].map(KeyCode::Char) {
        let key = KeyEvent::new(code, ctrl_alt);
        assert_eq!(normalize_key(&key, Platform::Windows), (code, KeyModifiers::NONE));
        assert_eq!(normalize_key(&key, Platform::Unix), (code, ctrl_alt));
    }
}

#[test]
fn every_key_that_moves_the_cursor_accepts_a_match() {
    use InputRequest::{GoToEnd, GoToNextChar, GoToNextWord, GoToPrevChar, GoToPrevWord, GoToStart};

    let typed = [Action::Paste("get a".to_owned()), Action::Submit];
    let searching = after(after(Ui::default(), typed), [Action::SearchHistory, Action::Paste("get".to_owned())]);
    for (code, modifiers, action) in BINDINGS.iter().flat_map(|binding| binding.chords) {
        if matches!(
            action,
            Action::Edit(GoToStart | GoToEnd | GoToPrevChar | GoToNextChar | GoToPrevWord | GoToNextWord)
        ) {
            let ui = after(searching.clone(), press(*code, *modifiers, &searching));
            assert_eq!((ui.focus(), ui.prompt().line()), (Focus::Prompt, "get a"), "{modifiers} {code}");
        }
    }
}
