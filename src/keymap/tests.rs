//! Tests of the key bindings.

use std::collections::HashSet;

use super::*;
use crate::{
    keymap::Does,
    ui::{Page, Pane, Script, VIEWS},
};
use kadscope_engine::{
    command::COMMANDS,
    dht::Timestamp,
    dht::{PeerId, QueryId, SessionInfo},
    session::playback::{PlayerCommand, Replay},
    state::{DemoNetwork, State},
};

fn ui(focus: Focus, line: &str, page: Option<Page>) -> Ui {
    let mut ui = Ui { focus, pages: page.into_iter().map(Into::into).collect(), ..Ui::default() };
    ui.prompt.paste(line);
    ui
}

fn situations() -> Vec<Ui> {
    let mut all = Vec::new();
    for focus in [Focus::Prompt, Focus::Pane, Focus::Filter, Focus::Search] {
        for line in ["", "get a"] {
            for page in [None, Some(Page::Help { topic: None }), Some(Page::Notices), Some(Page::Query(QueryId(1)))] {
                for pane in [Pane::Peers, Pane::Nodes] {
                    let live = Ui { pane, ..ui(focus, line, page.clone()) };
                    all.push(Ui { replay: Some(Replay::default()), ..live.clone() });
                    all.push(Ui {
                        replay: Some(Replay { is_lecture: true, ..Replay::default() }),
                        presents: true,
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
    action(&Event::Key(KeyEvent::new(code, held)), ui, None)
}

#[test]
fn key_action_depends_on_scope() {
    use InputRequest as Edit;
    use KeyCode::{BackTab, Char, Down, Enter, Esc, F, Left, Tab};
    const NONE: KeyModifiers = KeyModifiers::NONE;
    const CTRL: KeyModifiers = KeyModifiers::CONTROL;
    const ALT: KeyModifiers = KeyModifiers::ALT;
    const SHIFT: KeyModifiers = KeyModifiers::SHIFT;
    let empty = ui(Focus::Prompt, "", None);
    let typed = ui(Focus::Prompt, "get a", None);
    let panes = ui(Focus::Pane, "", None);
    let typed_in_panes = ui(Focus::Pane, "get a", None);
    let page = ui(Focus::Pane, "", Some(Page::Notices));
    let filter = ui(Focus::Filter, "", None);
    let network = Ui { pane: Pane::Nodes, ..ui(Focus::Pane, "", None) };
    let replay = Ui { replay: Some(Replay::default()), ..ui(Focus::Pane, "", None) };
    let lecture = Ui {
        replay: Some(Replay { is_lecture: true, ..Replay::default() }),
        presents: true,
        ..ui(Focus::Prompt, "", None)
    };
    let looked_around = Ui { focus: Focus::Pane, ..lecture.clone() };
    let typed_char = |c| Some(Action::Edit(Edit::InsertChar(c)));
    for (ui, code, held, expected) in [
        (&empty, Char('q'), NONE, typed_char('q')),
        (&empty, Char('?'), SHIFT, Some(Action::Explain)),
        (&panes, Char(';'), NONE, Some(Action::NextPicture)),
        (&empty, Char(' '), NONE, Some(Action::Step)),
        (&empty, Enter, NONE, Some(Action::ToPane)),
        (&empty, Down, NONE, Some(Action::Later)),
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
        (&typed, Char('d'), CTRL, Some(Action::Edit(Edit::DeleteNextChar))),
        (&typed, Char('B'), ALT | SHIFT, Some(Action::Edit(Edit::GoToPrevWord))),
        (&typed, Left, CTRL, Some(Action::Edit(Edit::GoToPrevWord))),
        (&typed, Char('x'), ALT, None),
        (&typed, Char('x'), CTRL, None),
        (&typed, F(1), NONE, Some(Action::Help)),
        (&typed, F(3), NONE, Some(Action::View(2))),
        (&typed, Char('3'), ALT, Some(Action::View(2))),
        (&typed, F(9), NONE, None),
        (&typed, Char('l'), CTRL, Some(Action::Redraw)),
        (&typed_in_panes, Down, NONE, Some(Action::Later)),
        (&typed_in_panes, Left, NONE, Some(Action::Edit(Edit::GoToPrevChar))),
        (&typed_in_panes, Enter, NONE, Some(Action::Submit)),
        (&typed_in_panes, Esc, NONE, Some(Action::Back)),
        (&panes, Down, NONE, Some(Action::Move(1))),
        (&panes, Char('j'), NONE, typed_char('j')),
        (&panes, Char('4'), NONE, typed_char('4')),
        (&panes, Char('+'), NONE, Some(Action::Zoom)),
        (&panes, Char('>'), SHIFT, typed_char('>')),
        (&network, Char('>'), SHIFT, Some(Action::Sort)),
        (&network, Char('<'), NONE, Some(Action::SortReversed)),
        (&network, Enter, NONE, Some(Action::Open)),
        (&typed, F(6), NONE, Some(Action::View(5))),
        (&page, Down, NONE, Some(Action::Move(1))),
        (&page, Char('q'), NONE, typed_char('q')),
        (&page, Char(':'), NONE, Some(Action::ToPrompt)),
        (&replay, Char(' '), NONE, Some(Action::Replay(PlayerCommand::Toggle))),
        (&replay, Char('n'), NONE, typed_char('n')),
        (&lecture, Enter, NONE, Some(Action::MovePage(1))),
        (&looked_around, Enter, NONE, Some(Action::Open)),
        (&filter, Char('q'), NONE, typed_char('q')),
        (&filter, Enter, NONE, Some(Action::Submit)),
        (&filter, Esc, NONE, Some(Action::Back)),
    ] {
        assert_eq!(press(code, held, ui), expected, "{code:?} {held:?} in {:?}", scopes(ui));
    }
}

#[test]
fn no_key_is_bound_twice_at_once() {
    for ui in situations() {
        let mut seen = HashSet::new();
        for (code, held, _) in active_bindings(&ui).flat_map(|binding| binding.chords) {
            assert!(seen.insert((code, held)), "{code:?} {held:?} in {:?}", scopes(&ui));
            assert_eq!(chord(&KeyEvent::new(*code, *held)), (*code, *held), "terminals report this key differently");
        }
    }
}

#[test]
fn every_binding_is_reachable_and_described() {
    for binding in BINDINGS {
        let ui = situations().into_iter().find(|ui| active_bindings(ui).any(|other| std::ptr::eq(other, binding)));
        let ui = ui.expect("some situation in which the row holds");
        for (code, held, expected) in binding.chords {
            assert_eq!(press(*code, *held, &ui).as_ref(), Some(expected), "{}", binding.keys);
        }
        assert!(!binding.keys.is_empty() && !binding.about.is_empty());
        assert_eq!(binding.chords.is_empty(), binding.keys == "any character");
    }
}

#[test]
fn release_is_ignored_and_paste_always_typed() {
    let release = KeyEvent::new_with_kind(KeyCode::Enter, KeyModifiers::NONE, KeyEventKind::Release);
    assert_eq!(action(&Event::Key(release), &ui(Focus::Prompt, "get a", None), None), None);
    let paste = Event::Paste("a".to_owned());
    for ui in situations() {
        assert_eq!(action(&paste, &ui, None), Some(Action::Paste("a".to_owned())));
        assert_eq!(action(&Event::Resize(80, 20), &ui, None), None);
    }
}

#[test]
fn footer_shows_active_keys() {
    let word = |hint: &Hint| format!("{} {}", hint.key, <&str>::from(hint.does));
    let state = State::new(SessionInfo::of(PeerId::random()));
    let words = |ui: &Ui| hints(ui, &state).iter().map(word).collect::<Vec<_>>();
    let prompt = ui(Focus::Prompt, "", None);
    let expected =
        ["↑↓ history", "Tab panes", "? help", "Ctrl-C quit", "/ filter", "+ zoom", "= copy", "! freeze", "Alt-P pause"];
    assert_eq!(words(&prompt), expected);
    let paused = State { paused: Some(0), ..state.clone() };
    assert_eq!(hints(&prompt, &paused)[0], Hint { key: "Space", does: Does::Step }, "while paused");
    let typed = ui(Focus::Prompt, "get a", None);
    let expected = ["Enter run", "Tab complete", "↑↓ history", "Ctrl-C clear", "F1 help"];
    assert_eq!(words(&typed), expected);
    let frozen = Ui { focus: Focus::Pane, pane: Pane::Queries, frozen: true, zoomed: true, ..Ui::default() };
    assert!(words(&frozen).contains(&"! unfreeze".to_owned()) && words(&frozen).contains(&"+ unzoom".to_owned()));
    let network = Ui { focus: Focus::Pane, pane: Pane::Nodes, ..Ui::default() };
    assert_eq!(words(&network)[..5], ["↑↓ select", "Enter open", "Esc back", "Tab prompt", "? explain"]);
    let replayed = Ui { replay: Some(Replay::default()), ..network };
    let expected =
        ["Space play", "←→ event", "↑↓ select", "Enter open", "Esc back", "Tab prompt", "? explain", "Ctrl-C quit"];
    assert_eq!(words(&replayed)[..8], expected, "the most important keys come first");
    let node = PeerId::random();
    let mut page = ui(Focus::Pane, "", Some(Page::Peer(node)));
    assert!(
        !words(&page).iter().any(|word| word.starts_with("Enter")),
        "the page has nothing to open: {:?}",
        words(&page)
    );
    page.pages[0].row = Some(Row::SwitchTo(node));
    assert!(words(&page).contains(&"Enter switch to".to_owned()));
    assert!(!words(&ui(Focus::Pane, "", Some(Page::Help { topic: None }))).contains(&"Enter open".to_owned()));
    for ui in situations() {
        let helps = hints(&ui, &state).iter().filter(|hint| hint.does == Does::Help).count();
        assert_eq!(helps, 1, "{:?}", words(&ui));
    }
}

/// Returns every focusable place, in the explorer and in a replay.
fn places() -> Vec<Ui> {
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
                for replay in [None, Some(Replay::default())] {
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

fn what_is_open(ui: &Ui) -> impl PartialEq + std::fmt::Debug + use<> {
    (ui.pane, ui.pages.clone(), ui.filter.clone(), [ui.frozen, ui.zoomed], ui.open_bucket, ui.nodes.sort)
}

#[test]
fn typing_command_has_no_side_effects() {
    let (state, demo) = (State::new(SessionInfo::of(PeerId::random())), DemoNetwork::of(20));
    for place in places() {
        for spec in COMMANDS {
            let mut ui = place.clone();
            for c in spec.example.chars() {
                let action = press(KeyCode::Char(c), KeyModifiers::NONE, &ui).expect("it is typed");
                assert_eq!(
                    ui.update(action, &state, &demo, Timestamp(0)),
                    None,
                    "{c:?} of {} in {place:?}",
                    spec.example
                );
            }
            assert_eq!((ui.prompt.line(), ui.focus), (spec.example, Focus::Prompt));
            assert_eq!(what_is_open(&ui), what_is_open(&place), "{}", spec.example);
        }
    }
}

#[test]
fn letters_and_digits_are_always_typed() {
    for ui in situations() {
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
    let (state, demo) = (State::new(SessionInfo::of(PeerId::random())), DemoNetwork::of(20));
    for place in places() {
        for (line, filter) in [("", ""), ("get a", ""), ("", "n1"), ("get a", "n1")] {
            let mut ui = Ui { zoomed: true, filter: filter.to_owned(), open_bucket: Some(0), ..place.clone() };
            ui.prompt.paste(line);
            for nth in 1..=20 {
                let action = press(KeyCode::Esc, KeyModifiers::NONE, &ui).expect("it goes back");
                assert_eq!(ui.update(action, &state, &demo, Timestamp(0)), None);
                assert_eq!(ui.prompt.line(), line, "after {nth}, from {place:?}");
            }
            assert!(!ui.has_way_back(), "{ui:?}");
        }
    }
}

#[test]
fn each_view_has_its_function_key() {
    for (view, key) in (1..).zip(2..).take(VIEWS.len()) {
        for (code, held) in
            [(KeyCode::F(key), KeyModifiers::NONE), (KeyCode::Char((b'0' + key).into()), KeyModifiers::ALT)]
        {
            assert_eq!(press(code, held, &Ui::default()), Some(Action::View(view)), "F{key}");
        }
    }
}

/// Terminals report Esc and the next key as that key with Alt, if both arrive together.
#[test]
#[cfg(unix)]
fn unbound_key_with_alt_is_escape_and_that_key() {
    let with_alt = |code| Event::Key(KeyEvent::new(code, KeyModifiers::ALT));
    let is_apart = |code, ui: &Ui| match &apart(with_alt(code), ui)[..] {
        [only] => *only != with_alt(code),
        both => both == [Event::Key(KeyCode::Esc.into()), Event::Key(code.into())],
    };
    let idle = ui(Focus::Pane, "", Some(Page::Notices));
    for code in [KeyCode::Char('g'), KeyCode::Char('b'), KeyCode::Enter, KeyCode::Char(' ')] {
        assert!(is_apart(code, &idle), "{code:?}");
    }
    for code in [KeyCode::Char('p'), KeyCode::Char('5'), KeyCode::Left, KeyCode::Backspace] {
        assert!(!is_apart(code, &idle), "{code:?}");
    }
    assert!(!is_apart(KeyCode::Char('b'), &ui(Focus::Prompt, "get a", None)), "moves by a word");
    assert!(is_apart(KeyCode::Char('p'), &ui(Focus::Filter, "", None)));
}
