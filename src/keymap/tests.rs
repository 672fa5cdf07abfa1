//! Tests of the key bindings.

use std::collections::HashSet;

use super::*;
use crate::{
    keymap::HintLabel,
    ui::{FUNCTION_KEY_VIEWS, Page, Pane, Script},
};
use kadscope_engine::{
    command::COMMANDS,
    dht::Timestamp,
    dht::{PeerId, QueryId, SessionInfo},
    session::playback::{PlaybackState, PlayerCommand},
    state::{DemoNetwork, State},
};

fn ui_with(focus: Focus, line: &str, page: Option<Page>) -> Ui {
    let mut ui = Ui { focus, pages: page.into_iter().map(Into::into).collect(), ..Ui::default() };
    ui.prompt.paste(line);
    ui
}

fn all_ui_states() -> Vec<Ui> {
    let mut all = Vec::new();
    for focus in [Focus::Prompt, Focus::Pane, Focus::Filter, Focus::Search] {
        for line in ["", "get a"] {
            for page in [None, Some(Page::Help { topic: None }), Some(Page::Notices), Some(Page::Query(QueryId(1)))] {
                for pane in [Pane::Peers, Pane::Nodes] {
                    let live = Ui { pane, ..ui_with(focus, line, page.clone()) };
                    all.push(Ui { replay: Some(PlaybackState::default()), ..live.clone() });
                    all.push(Ui {
                        replay: Some(PlaybackState { is_lecture: true, ..PlaybackState::default() }),
                        is_presenting: true,
                        ..live.clone()
                    });
                    all.push(Ui { script: Some(Script::new(&["get a"])), ..live.clone() });
                    all.push(live);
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
    let network = Ui { pane: Pane::Nodes, ..ui_with(Focus::Pane, "", None) };
    let replay = Ui { replay: Some(PlaybackState::default()), ..ui_with(Focus::Pane, "", None) };
    let lecture = Ui {
        replay: Some(PlaybackState { is_lecture: true, ..PlaybackState::default() }),
        is_presenting: true,
        ..ui_with(Focus::Prompt, "", None)
    };
    let looked_around = Ui { focus: Focus::Pane, ..lecture.clone() };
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
        (&typed, F(3), NONE, Some(Action::ShowView(2))),
        (&typed, Char('3'), ALT, Some(Action::ShowView(2))),
        (&typed, F(9), NONE, None),
        (&typed, Char('l'), CTRL, Some(Action::Redraw)),
        (&typed_in_panes, Down, NONE, Some(Action::HistoryNext)),
        (&typed_in_panes, Left, NONE, Some(Action::Edit(InputRequest::GoToPrevChar))),
        (&typed_in_panes, Enter, NONE, Some(Action::Submit)),
        (&typed_in_panes, Esc, NONE, Some(Action::Back)),
        (&panes, Down, NONE, Some(Action::Move(1))),
        (&panes, Char('j'), NONE, typed_char('j')),
        (&panes, Char('4'), NONE, typed_char('4')),
        (&panes, Char('+'), NONE, Some(Action::ToggleZoom)),
        (&panes, Char('>'), SHIFT, typed_char('>')),
        (&network, Char('>'), SHIFT, Some(Action::SortByNextColumn)),
        (&network, Char('<'), NONE, Some(Action::ReverseSort)),
        (&network, Enter, NONE, Some(Action::Open)),
        (&typed, F(6), NONE, Some(Action::ShowView(5))),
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
                normalize_key(&KeyEvent::new(*code, *held)),
                (*code, *held),
                "terminals report this key differently"
            );
        }
    }
}

#[test]
fn every_binding_is_reachable_and_described() {
    for binding in BINDINGS {
        let ui = all_ui_states().into_iter().find(|ui| active_bindings(ui).any(|other| std::ptr::eq(other, binding)));
        let ui = ui.expect("every binding should be active in some state");
        for (code, held, expected) in binding.chords {
            assert_eq!(press(*code, *held, &ui).as_ref(), Some(expected), "{}", binding.keys);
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
    available_hints(ui, state).iter().map(|hint| format!("{} {}", hint.key, <&str>::from(hint.label))).collect()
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
        [
            "↑↓ history",
            "Tab next pane",
            "? help",
            "Ctrl-C quit",
            "/ filter",
            "+ zoom",
            "= copy",
            "! freeze",
            "Alt-P pause queries"
        ]
    );

    let paused = State { paused: Some(0), ..idle_state() };
    assert_eq!(available_hints(&prompt, &paused)[0], Hint { key: "Space", label: HintLabel::Step });

    let typed = ui_with(Focus::Prompt, "get a", None);
    assert_eq!(hint_texts(&typed, &state), ["Enter run", "Tab complete", "↑↓ history", "Ctrl-C clear", "F1 help"]);

    let frozen = Ui { focus: Focus::Pane, pane: Pane::Queries, frozen: true, zoomed: true, ..Ui::default() };
    for hint in ["! unfreeze", "+ unzoom"] {
        assert!(hint_texts(&frozen, &state).iter().any(|text| text == hint), "{hint}");
    }

    let network = Ui { focus: Focus::Pane, pane: Pane::Nodes, ..Ui::default() };
    assert_eq!(hint_texts(&network, &state)[..5], ["↑↓ select", "Enter open", "Esc back", "Tab prompt", "? explain"]);

    let replay = Ui { replay: Some(PlaybackState::default()), ..network };
    assert_eq!(
        hint_texts(&replay, &state)[..8],
        ["Space play", "←→ event", "↑↓ select", "Enter open", "Esc back", "Tab prompt", "? explain", "Ctrl-C quit"]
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

    peer_page.pages[0].selected_row = Some(Row::SwitchTo(peer));
    assert_eq!(enter_hint(&peer_page).as_deref(), Some("Enter switch to"));
}

#[test]
fn there_is_always_one_hint_for_help() {
    let state = idle_state();
    for ui in all_ui_states() {
        let count = available_hints(&ui, &state).iter().filter(|hint| hint.label == HintLabel::Help).count();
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
                for replay in [None, Some(PlaybackState::default())] {
                    all.push(Ui {
                        focus,
                        pane,
                        pages: page.clone().into_iter().map(Into::into).collect(),
                        replay,
                        ..Ui::default()
                    });
                }
            }
        }
    }
    all
}

fn navigation_state(ui: &Ui) -> impl PartialEq + std::fmt::Debug + use<> {
    (ui.pane, ui.pages.clone(), ui.filter.clone(), [ui.frozen, ui.zoomed], ui.open_bucket, ui.nodes.sort)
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
                    None,
                    "{c:?} of {} in {place:?}",
                    spec.example
                );
            }
            assert_eq!(ui.prompt.line(), spec.example);
            assert_eq!(ui.focus, Focus::Prompt);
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
    let state = idle_state();
    let demo = DemoNetwork::new(20);
    for place in focusable_places() {
        for (line, filter) in [("", ""), ("get a", ""), ("", "n1"), ("get a", "n1")] {
            let mut ui = Ui { zoomed: true, filter: filter.to_owned(), open_bucket: Some(0), ..place.clone() };
            ui.prompt.paste(line);
            for nth in 1..=20 {
                let action = press(KeyCode::Esc, KeyModifiers::NONE, &ui).expect("Esc should always be bound");
                assert_eq!(ui.update(action, &state, &demo, Timestamp(0)), None);
                assert_eq!(ui.prompt.line(), line, "after {nth}, from {place:?}");
            }
            assert!(!ui.can_go_back(), "{ui:?}");
        }
    }
}

#[test]
fn each_view_has_its_function_key() {
    for (view, key) in (1..).zip(2..).take(FUNCTION_KEY_VIEWS.len()) {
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
