//! Mouse input.

use super::*;

/// Returns click targets that exist in the state of these tests.
pub(super) fn click_targets() -> Vec<ClickTarget> {
    let mut targets = vec![
        ClickTarget::Prompt,
        ClickTarget::CutNotice,
        ClickTarget::View(View::Pane(Pane::Records)),
        ClickTarget::Page,
        ClickTarget::Menu,
        ClickTarget::Candidate(1),
    ];
    targets.push(ClickTarget::Lookup(QueryId(1), None));
    targets.extend([Pane::Peers, Pane::Buckets, Pane::Queries, Pane::Nodes].map(ClickTarget::Pane));
    targets.extend((1..4).map(|seed| ClickTarget::Row(Pane::Peers, Row::Peer(peer(seed)), Some(seed.into()))));
    targets.extend((0..3).map(|cpl| ClickTarget::Row(Pane::Buckets, Row::Bucket(cpl), Some(cpl))));
    targets.push(ClickTarget::Row(Pane::Buckets, Row::Peer(peer(1)), Some(0)));
    targets.extend([1, 2].map(|id| ClickTarget::Row(Pane::Queries, Row::Query(QueryId(id)), Some(0))));
    targets.extend((0..5).map(|seed| ClickTarget::Row(Pane::Nodes, Row::Peer(peer(seed)), Some(seed.into()))));
    targets.extend(
        [Row::Peer(peer(5)), Row::Notice(0), Row::SwitchTo(peer(3))].map(|row| ClickTarget::PageRow(row, Some(0))),
    );
    targets
}

fn click(ui: &mut Ui, state: &State, target: ClickTarget) -> Option<Effect> {
    update(ui, Action::Click(target), state, &demo_network(5))
}

#[test]
fn first_click_selects_and_second_opens() {
    let mut ui = Ui::default();
    let state = sample_state();
    perform(&mut ui, &state, [Action::Paste("get a".to_owned())]);
    let third = ClickTarget::Row(Pane::Peers, Row::Peer(peer(3)), Some(7));
    click(&mut ui, &state, third);
    assert_eq!(ui.focus(), Focus::Pane);
    assert_eq!(ui.pane(), Pane::Peers);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peer(3))));
    assert_eq!(ui.clicked_line(), Some(7));
    assert_eq!(ui.top_page(), None);
    click(&mut ui, &state, third);
    assert_eq!(ui.top_page().cloned(), Some(Page::Peer(peer(3))));
    click(&mut ui, &state, ClickTarget::Prompt);
    assert_eq!(ui.focus(), Focus::Prompt, "the typed text is kept");
    assert_eq!(ui.prompt().line(), "get a");
    perform(&mut ui, &state, [Action::Back]);
    click(&mut ui, &state, third);
    assert_eq!(ui.top_page(), None, "the first click only moves the focus from the prompt to the pane");
    click(&mut ui, &state, ClickTarget::Pane(Pane::Queries));
    assert_eq!(ui.pane(), Pane::Queries);
    assert_eq!(ui.selected_query(), None);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peer(3))));
    click(&mut ui, &state, ClickTarget::Row(Pane::Buckets, Row::Bucket(2), Some(2)));
    click(&mut ui, &state, ClickTarget::Row(Pane::Buckets, Row::Bucket(2), Some(2)));
    assert_eq!(ui.open_bucket(), Some(2));
    click(&mut ui, &state, ClickTarget::Row(Pane::Queries, Row::Query(QueryId(1)), None));
    click(&mut ui, &state, ClickTarget::Row(Pane::Queries, Row::Query(QueryId(1)), None));
    assert_eq!(ui.top_page().cloned(), Some(Page::Query(QueryId(1))));
    perform(&mut ui, &state, [Action::Back]);
    click(&mut ui, &state, ClickTarget::CutNotice);
    let notice =
        ui.visible_notices(&state, &DemoNetwork::default()).next().expect("the get should have left a notice").number;
    let row = ClickTarget::PageRow(Row::Notice(notice), Some(0));
    assert_eq!(ui.top_page().cloned(), Some(Page::Notices));
    assert_eq!(ui.selected_page_row(), Some(Row::Notice(notice)));
    click(&mut ui, &state, row);
    assert_eq!(ui.top_page().cloned(), Some(Page::Notice(notice)));
}

#[test]
fn switching_to_node_takes_two_clicks_on_its_page() {
    let mut ui = focused_on(Pane::Nodes);
    let state = sample_state();
    let row = ClickTarget::Row(Pane::Nodes, Row::Peer(peer(3)), Some(1));
    assert_eq!(click(&mut ui, &state, row), None);
    assert_eq!(click(&mut ui, &state, row), None);
    assert_eq!(ui.top_page().cloned(), Some(Page::Peer(peer(3))));
    let action = ClickTarget::PageRow(Row::SwitchTo(peer(3)), Some(0));
    assert_eq!(click(&mut ui, &state, action), None);
    match click(&mut ui, &state, action) {
        Some(Effect::Run { line, .. }) => assert_eq!(line, "be n3"),
        other => panic!("{other:?}"),
    }
}

#[test]
fn wheel_moves_selection_or_scrolls() {
    let mut ui = Ui::default();
    let state = sample_state();
    let demo = demo_network(5);
    let wheel = |ui: &mut Ui, target, rows| {
        assert_eq!(update(ui, Action::Scroll(target, rows), &state, &demo), None);
    };
    let peers = peer_ids(&state);
    wheel(&mut ui, ClickTarget::Pane(Pane::Peers), 3);
    wheel(&mut ui, ClickTarget::Row(Pane::Peers, Row::Peer(peers[0]), Some(0)), 3);
    assert_eq!(ui.focus(), Focus::Pane);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peers[3])));
    wheel(&mut ui, ClickTarget::Pane(Pane::Peers), -3);
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peers[0])));
    wheel(&mut ui, ClickTarget::Prompt, 3);
    assert_eq!(ui.focus(), Focus::Pane, "scrolling the notices does not move the focus");
    assert_eq!(ui.selected_row(Pane::Peers), Some(Row::Peer(peers[0])));
    update(&mut ui, Action::Help, &state, &demo);
    wheel(&mut ui, ClickTarget::Page, 3);
    assert_eq!(ui.page_scroll(), 3);
}

#[test]
fn click_on_hidden_row_does_nothing() {
    let mut ui = focused_on(Pane::Nodes);
    let state = sample_state();
    let row = ClickTarget::Row(Pane::Nodes, Row::Peer(peer(3)), Some(1));
    for _ in 0..5 {
        assert_eq!(click(&mut ui, &state, row), None, "the opened page covers the row");
    }
    assert_eq!(ui.top_page().cloned(), Some(Page::Peer(peer(3))));
    click(&mut ui, &state, ClickTarget::PageRow(Row::Peer(peer(1)), Some(0)));
    assert_eq!(ui.selected_page_row(), None, "this page has no such row");
}

#[test]
fn click_inserts_candidate_or_closes_menu() {
    let mut ui = Ui::default();
    let state = sample_state();
    perform(&mut ui, &state, [Action::Paste("p".to_owned()), Action::Complete]);
    click(&mut ui, &state, ClickTarget::Candidate(2));
    assert_eq!(ui.prompt().line(), "providers");
    click(&mut ui, &state, ClickTarget::Candidate(99));
    click(&mut ui, &state, ClickTarget::Menu);
    assert_eq!(ui.prompt().line(), "providers");
    assert_eq!(ui.prompt().candidates.len(), 7);
    click(&mut ui, &state, ClickTarget::Pane(Pane::Queries));
    assert_eq!(ui.prompt().line(), "providers");
    assert_eq!(ui.prompt().candidates.len(), 0);
    assert_eq!(ui.pane(), Pane::Queries);
}
