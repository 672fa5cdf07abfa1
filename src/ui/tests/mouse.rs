//! Mouse input.

use super::*;

/// Returns click targets that exist in the state of these tests.
pub(super) fn spots() -> Vec<ClickTarget> {
    let mut all = vec![
        ClickTarget::Prompt,
        ClickTarget::Notices,
        ClickTarget::View(6),
        ClickTarget::Page,
        ClickTarget::Menu,
        ClickTarget::Candidate(1),
    ];
    all.push(ClickTarget::Lookup(QueryId(1), None));
    all.extend([Pane::Peers, Pane::Buckets, Pane::Queries, Pane::Nodes].map(ClickTarget::Pane));
    all.extend((1..4).map(|seed| ClickTarget::Row(Pane::Peers, Row::Peer(peer(seed)), Some(seed.into()))));
    all.extend((0..3).map(|cpl| ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), Some(cpl))));
    all.push(ClickTarget::Row(Pane::Buckets, Row::Peer(peer(1)), Some(0)));
    all.extend([1, 2].map(|id| ClickTarget::Row(Pane::Queries, Row::Query(QueryId(id)), Some(0))));
    all.extend((0..5).map(|seed| ClickTarget::Row(Pane::Nodes, Row::Peer(peer(seed)), Some(seed.into()))));
    all.extend(
        [Row::Peer(peer(5)), Row::Notice(0), Row::SwitchTo(peer(3))].map(|row| ClickTarget::PageRow(row, Some(0))),
    );
    all
}

fn click(ui: &mut Ui, state: &State, spot: ClickTarget) -> Option<Effect> {
    ui.update(Action::Click(spot), state, &nodes(5), Timestamp(0))
}

#[test]
fn first_click_selects_and_second_opens() {
    let (mut ui, state) = (Ui::default(), state());
    ui.prompt.paste("get a");
    let third = ClickTarget::Row(Pane::Peers, Row::Peer(peer(3)), Some(7));
    click(&mut ui, &state, third);
    assert_eq!(
        (ui.focus, ui.pane, at(&ui, Pane::Peers), ui.line),
        (Focus::Pane, Pane::Peers, Some(Row::Peer(peer(3))), Some(7))
    );
    assert_eq!(ui.page(), None);
    click(&mut ui, &state, third);
    assert_eq!(ui.page().cloned(), Some(Page::Peer(peer(3))));
    click(&mut ui, &state, ClickTarget::Prompt);
    assert_eq!((ui.focus, ui.prompt.line()), (Focus::Prompt, "get a"), "the typed text is kept");
    play(&mut ui, &state, [Action::Back]);
    click(&mut ui, &state, third);
    assert_eq!(ui.page(), None, "the first click only moves the focus from the prompt to the pane");
    click(&mut ui, &state, ClickTarget::Pane(Pane::Queries));
    assert_eq!((ui.pane, ui.query(), at(&ui, Pane::Peers)), (Pane::Queries, None, Some(Row::Peer(peer(3)))));
    click(&mut ui, &state, ClickTarget::Row(Pane::Buckets, Row::Bucket(2), Some(2)));
    click(&mut ui, &state, ClickTarget::Row(Pane::Buckets, Row::Bucket(2), Some(2)));
    assert_eq!(ui.open_bucket, Some(2));
    click(&mut ui, &state, ClickTarget::Row(Pane::Queries, Row::Query(QueryId(1)), None));
    click(&mut ui, &state, ClickTarget::Row(Pane::Queries, Row::Query(QueryId(1)), None));
    assert_eq!(ui.page().cloned(), Some(Page::Query(QueryId(1))));
    play(&mut ui, &state, [Action::Back]);
    click(&mut ui, &state, ClickTarget::Notices);
    let notice = ui.notices(&state).next().expect("there is one").number;
    let row = ClickTarget::PageRow(Row::Notice(notice), Some(0));
    click(&mut ui, &state, row);
    assert_eq!((ui.page().cloned(), ui.page_row()), (Some(Page::Notices), Some(Row::Notice(notice))));
    click(&mut ui, &state, row);
    assert_eq!(ui.page().cloned(), Some(Page::Notice(notice)));
}

#[test]
fn third_click_on_node_switches_to_it() {
    let (mut ui, state) = (Ui { pane: Pane::Nodes, ..Ui::default() }, state());
    let row = ClickTarget::Row(Pane::Nodes, Row::Peer(peer(3)), Some(1));
    assert_eq!((click(&mut ui, &state, row), click(&mut ui, &state, row)), (None, None));
    assert_eq!(ui.page().cloned(), Some(Page::Peer(peer(3))));
    match click(&mut ui, &state, ClickTarget::PageRow(Row::SwitchTo(peer(3)), Some(0))) {
        Some(Effect::Run { line, .. }) => assert_eq!(line, "be n3"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn wheel_moves_selection_or_scrolls() {
    let (mut ui, state) = (Ui::default(), state());
    let demo = nodes(5);
    let wheel =
        |ui: &mut Ui, spot, rows| assert_eq!(ui.update(Action::Wheel(spot, rows), &state, &demo, Timestamp(0)), None);
    let all = ids(&state);
    wheel(&mut ui, ClickTarget::Pane(Pane::Peers), 3);
    wheel(&mut ui, ClickTarget::Row(Pane::Peers, Row::Peer(all[0]), Some(0)), 3);
    assert_eq!((ui.focus, at(&ui, Pane::Peers)), (Focus::Pane, Some(Row::Peer(all[3]))));
    wheel(&mut ui, ClickTarget::Pane(Pane::Peers), -3);
    assert_eq!(at(&ui, Pane::Peers), Some(Row::Peer(all[0])));
    wheel(&mut ui, ClickTarget::Prompt, 3);
    assert_eq!((ui.focus, at(&ui, Pane::Peers)), (Focus::Pane, Some(Row::Peer(all[0]))), "there is nothing to scroll");
    ui.update(Action::Help, &state, &demo, Timestamp(0));
    wheel(&mut ui, ClickTarget::Page, 3);
    assert_eq!(ui.scroll(), 3);
}

#[test]
fn click_on_hidden_row_does_nothing() {
    let (mut ui, state) = (Ui { pane: Pane::Nodes, ..Ui::default() }, state());
    let row = ClickTarget::Row(Pane::Nodes, Row::Peer(peer(3)), Some(1));
    for _ in 0..5 {
        assert_eq!(click(&mut ui, &state, row), None, "the opened page covers the row");
    }
    assert_eq!(ui.page().cloned(), Some(Page::Peer(peer(3))));
    click(&mut ui, &state, ClickTarget::PageRow(Row::Peer(peer(1)), Some(0)));
    assert_eq!(ui.page_row(), Some(Row::SwitchTo(peer(3))), "this page has no such row");
}

#[test]
fn click_inserts_candidate_or_closes_menu() {
    let (mut ui, state) = (Ui::default(), state());
    play(&mut ui, &state, [Action::Paste("p".to_owned()), Action::Complete]);
    click(&mut ui, &state, ClickTarget::Candidate(2));
    assert_eq!(ui.prompt.line(), "providers");
    click(&mut ui, &state, ClickTarget::Candidate(99));
    click(&mut ui, &state, ClickTarget::Menu);
    assert_eq!((ui.prompt.line(), ui.prompt.candidates.len()), ("providers", 7));
    click(&mut ui, &state, ClickTarget::Pane(Pane::Queries));
    assert_eq!((ui.prompt.line(), ui.prompt.candidates.len(), ui.pane), ("providers", 0, Pane::Queries));
}

/// The tour begins with the picture of a lookup that has not begun.
#[test]
fn click_on_lookup_without_query_opens_nothing() {
    let (mut ui, state) = (Ui::default(), state());
    for peer in [None, Some(peer(1))] {
        click(&mut ui, &state, ClickTarget::Lookup(QueryId(99), peer));
        assert_eq!((ui.focus, ui.page()), (Focus::Prompt, None));
    }
}
