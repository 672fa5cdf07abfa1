//! Pages over the panes.

use super::*;
use kadscope_engine::{
    event::{CommandId, CommandReply, ReplyDetail, Warning},
    replay::PlayerCommand,
    testing::query_started,
};

#[test]
fn each_view_has_a_command() {
    let state = sample_state();
    for (view, word) in
        View::all().into_iter().zip(["peers", "buckets", "queries", "log", "network", "records", "requests"])
    {
        let mut typed = Ui::default();
        let mut pressed = Ui::default();
        assert_eq!(submit(&mut typed, &state, word), None, "{word}");
        perform(&mut pressed, &state, [Action::ShowView(view)]);
        assert_eq!(typed.pane(), pressed.pane(), "{word}");
        assert_eq!(typed.top_page(), pressed.top_page(), "{word}");
        assert_eq!(typed.focus(), pressed.focus(), "{word}");
    }
}

#[test]
fn speed_works_only_in_recordings() {
    let mut ui = Ui::default();
    let state = sample_state();
    assert_eq!(submit(&mut ui, &state, "speed 2"), None);
    assert_eq!(ui.status_message(), Some(&StatusMessage::error(REPLAY_ONLY_MESSAGE)));
    perform(&mut ui, &state, [AppAction::SetSource(recording()).into()]);
    assert_eq!(submit(&mut ui, &state, "speed 2"), Some(Effect::Play(PlayerCommand::SetSpeed(1))));
}

#[test]
fn page_without_rows_scrolls() {
    let mut ui = focused_on(Pane::Queries);
    let state = sample_state();
    perform(&mut ui, &state, [Action::SelectFirst, Action::Open]);
    assert_eq!(
        ui.top_page().cloned(),
        Some(Page::Query(QueryId(2))),
        "the query sent no requests, so its page has no rows"
    );
    for (action, scroll) in [
        (Action::Move(2), 2),
        (Action::MovePage(1), 12),
        (Action::Move(-100), 0),
        (Action::SelectLast, u16::MAX),
        (Action::SelectFirst, 0),
    ] {
        perform(&mut ui, &state, [action]);
        assert_eq!(ui.page_scroll(), scroll);
    }
    perform(&mut ui, &state, [Action::SelectLast]);
    perform(&mut ui, &state, [AppAction::ClampScroll { max_scroll: 7 }.into()]);
    perform(&mut ui, &state, [Action::Move(-1)]);
    assert_eq!(ui.page_scroll(), 6);
    assert_eq!(ui.selected_query(), Some(QueryId(2)));
}

#[test]
fn enter_on_lookup_row_opens_its_peer() {
    let mut ui = focused_on(Pane::Queries);
    let mut state = sample_state();
    let known = (1..=4).map(peer).collect();
    let key = Key::new("greeting");
    let started = Event::Node(query_started(QueryId(7), Kind::Get, key, known));
    state.apply(&started, Timestamp::from(Duration::from_secs(2)));
    let rows: Vec<PeerId> = state
        .queries
        .get(QueryId(7))
        .and_then(Query::lookup)
        .expect("the query should be running")
        .peers
        .values()
        .rev()
        .map(|peer| peer.id)
        .collect();
    perform(&mut ui, &state, [Action::SelectFirst, Action::Open, Action::Open]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Query(QueryId(7))), "the first Enter selects the closest peer");
    assert_eq!(ui.selected_page_row(), Some(Row::Peer(rows[3])));
    perform(&mut ui, &state, [Action::Move(-1)]);
    assert_eq!(ui.selected_page_row(), Some(Row::Peer(rows[2])));
    assert_eq!(ui.page_scroll(), 0);
    perform(&mut ui, &state, [Action::Move(9), Action::Move(3)]);
    assert_eq!(ui.selected_page_row(), Some(Row::Peer(rows[3])), "after the last row, the page scrolls");
    assert_eq!(ui.page_scroll(), 3);
    perform(&mut ui, &state, [Action::Move(-2), Action::Move(-1), Action::Move(-1)]);
    assert_eq!(ui.selected_page_row(), Some(Row::Peer(rows[2])), "scrolling back selects the row again");
    assert_eq!(ui.page_scroll(), 0);
    assert_eq!(perform(&mut ui, &state, [Action::Copy]), Some(Effect::Copy(rows[2].to_base58())));
    perform(&mut ui, &state, [Action::Open]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Peer(rows[2])));
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Query(QueryId(7))), "the page has the same selection as before");
    assert_eq!(ui.selected_page_row(), Some(Row::Peer(rows[2])));
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.top_page(), None);
    assert_eq!(ui.focus(), Focus::Pane);
}

#[test]
fn notice_opens_in_full_then_its_query() {
    let mut ui = Ui::default();
    let state = sample_state();
    perform(&mut ui, &state, [Action::ShowView(View::Log), Action::Open]);
    let newest =
        ui.visible_notices(&state, &DemoNetwork::default()).next().expect("the get should have left a notice").number;
    assert_eq!(ui.top_page().cloned(), Some(Page::Notice(newest)));
    perform(&mut ui, &state, [Action::Open]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Query(QueryId(1))));
    perform(&mut ui, &state, [Action::Back, Action::Back, Action::Back]);
    assert_eq!(ui.top_page(), None, "Esc closes one page at a time and returns to the previous focus");
    assert_eq!(ui.focus(), Focus::Prompt);
}

#[test]
fn typed_query_is_followed_until_another_is_selected() {
    let mut ui = Ui::default();
    let mut state = sample_state();
    let followed = |ui: &Ui, state: &State| ui.followed_query(state).map(|query| query.id.0);
    assert_eq!(followed(&ui, &empty_state()), None);
    assert_eq!(followed(&ui, &state), Some(2), "the newest typed query is followed");
    let automatic =
        |id, kind| Event::Node(query_started_by(Cause::Automatic, QueryId(id), kind, Key::new("x"), Vec::new()));
    state.apply(&automatic(3, Kind::Closest), Timestamp::from(Duration::from_secs(2)));
    assert_eq!(followed(&ui, &state), Some(2), "an automatic query is not followed");
    perform(&mut ui, &state, [click_on_row(Pane::Queries, Row::Query(QueryId(3)))]);
    assert_eq!(followed(&ui, &state), Some(3), "a selected query is followed");
    submit(&mut ui, &state, "quorum 2");
    assert_eq!(followed(&ui, &state), Some(3));
    submit(&mut ui, &state, "get other");
    assert_eq!(ui.selected_query(), None, "the next typed query is followed");
    let mut alone = empty_state();
    alone.apply(&automatic(1, Kind::Closest), Timestamp::from(Duration::from_secs(2)));
    alone.apply(&automatic(2, Kind::Bootstrap), Timestamp::from(Duration::from_secs(3)));
    assert_eq!(followed(&ui, &alone), Some(1), "a tapped program's query is followed, but not kad's own bootstrap");
}

#[test]
fn help_can_be_searched() {
    let mut ui = Ui::default();
    let state = sample_state();
    let text = |text: &str| Action::Paste(text.to_owned());
    perform(&mut ui, &state, [Action::Filter, text("n7"), Action::Submit, Action::Help, Action::Filter, text("alpha")]);
    assert_eq!(ui.active_filter(), "alpha", "the pane keeps its own filter");
    assert_eq!(ui.filter(), "n7");
    perform(&mut ui, &state, [Action::Submit, Action::Back]);
    assert_eq!(ui.active_filter(), "", "Esc clears the page's filter first");
    assert!(ui.top_page().is_some());
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.active_filter(), "n7");
    assert!(ui.top_page().is_none());
}

#[test]
fn help_and_notices_can_be_toggled() {
    let mut ui = Ui::default();
    let state = sample_state();
    perform(&mut ui, &state, [Action::Help]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Help { topic: None }));
    perform(&mut ui, &state, [Action::ShowView(View::Log)]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Notices));
    perform(&mut ui, &state, [Action::ShowView(View::Log)]);
    assert_eq!(ui.top_page().cloned(), Some(Page::Help { topic: None }), "the help page is below");
    perform(&mut ui, &state, [Action::Help]);
    assert_eq!(ui.top_page().cloned(), None);
    assert_eq!(ui.focus(), Focus::Prompt);
    perform(&mut ui, &state, [Action::Help, Action::FocusPrompt]);
    assert!(ui.top_page().is_some(), "the open page stays open");
    assert_eq!(ui.focus(), Focus::Prompt);
    perform(&mut ui, &state, [Action::Back]);
    assert_eq!(ui.top_page().cloned(), None);
    assert_eq!(ui.focus(), Focus::Prompt);
    perform(&mut ui, &state, [Action::SearchHistory, Action::Help, Action::Back]);
    assert_eq!(ui.top_page().cloned(), None, "a search in the history focuses the prompt");
    assert_eq!(ui.focus(), Focus::Prompt);
}

#[test]
fn vanished_row_is_replaced_by_first_row() {
    let mut ui = Ui::default();
    let state = sample_state();
    let mut other_state = state.clone();
    let warning = Warning::Recorded("only in the other state".to_owned());
    other_state.apply(&Event::Notice { warning }, Duration::from_secs(2).into());
    perform(&mut ui, &other_state, [Action::ShowView(View::Log)]);
    let vanished = ui.selected_page_row();
    assert!(matches!(vanished, Some(Row::Notice(_))));
    perform(&mut ui, &state, [Action::Open]);
    assert_eq!(ui.pages().len(), 1);
    assert_ne!(ui.selected_page_row(), vanished, "the first is selected in its place");
}

#[test]
fn table_of_unreachable_address_is_not_awaited() {
    let mut ui = Ui::default();
    let mut state = sample_state();
    let now = Timestamp::from(Duration::from_secs(3));
    submit(&mut ui, &state, "table /ip4/10.0.0.1/tcp/4001");
    perform(&mut ui, &state, [report("table /ip4/10.0.0.1/tcp/4001", 8)]);
    state.apply(&Event::Command { command_id: CommandId(8), line: "table /ip4/10.0.0.1/tcp/4001".to_owned() }, now);
    let answer =
        CommandReply { detail: Some(ReplyDetail::Unreachable(None)), ..CommandReply::failed("could not connect") };
    state.apply(&Event::CommandFinished { command_id: CommandId(8), answer }, now);
    assert!(perform(&mut ui, &state, [Action::Tick]).is_none());
    assert!(ui.top_page().is_none());
    assert!(!ui.needs_ticks());
}

#[test]
fn table_of_address_is_shown_once_read() {
    let mut ui = Ui::default();
    let mut state = sample_state();
    let now = Timestamp::from(Duration::from_secs(3));
    let answer =
        CommandReply { detail: Some(ReplyDetail::TableRead(peer(5))), ..CommandReply::ok("2 entries returned") };
    let read = |id| Event::CommandFinished { command_id: CommandId(id), answer: answer.clone() };
    // The result of an earlier command must not open the page.
    state.apply(&read(7), now);
    assert!(submit(&mut ui, &state, "table /ip4/10.0.0.1/tcp/4001").is_some());
    perform(&mut ui, &state, [report("table /ip4/10.0.0.1/tcp/4001", 8)]);
    assert!(ui.needs_ticks());
    assert!(perform(&mut ui, &state, [Action::Tick]).is_none());
    assert!(ui.top_page().is_none());
    state.apply(&Event::Command { command_id: CommandId(8), line: "table /ip4/10.0.0.1/tcp/4001".to_owned() }, now);
    state.apply(&read(8), now);
    assert_eq!(perform(&mut ui, &state, [Action::Tick]), Some(Effect::Redraw));
    assert_eq!(ui.top_page().cloned(), Some(Page::RoutingTable(peer(5))));
    assert!(!ui.needs_ticks());
}
