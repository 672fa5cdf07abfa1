//! Selection in the list of demo nodes.

use super::*;
use crate::ui::lists::node_list::NodeList;

/// Performs actions in a demo network, and returns the effect of the last one.
fn perform_in_demo(ui: &mut Ui, demo: &DemoNetwork, actions: impl IntoIterator<Item = Action>) -> Option<Effect> {
    let state = sample_state();
    actions.into_iter().map(|action| update(ui, action, &state, demo)).last().flatten()
}

#[test]
fn demo_network_opens_and_closes_from_every_pane() {
    let mut ui = focused_on(Pane::Queries);
    let demo = demo_network(5);
    let mut focus_after = |action: &Action| {
        perform_in_demo(&mut ui, &demo, [action.clone()]);
        (ui.focus(), ui.pane())
    };
    let network = Pane::Nodes;
    for (action, expected) in [
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, network)),
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, Pane::Queries)),
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, network)),
        (Action::NextPane, (Focus::Prompt, network)),
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, network)),
        (Action::PreviousPane, (Focus::Prompt, network)),
        (Action::FocusPane, (Focus::Pane, network)),
        (Action::FocusPrompt, (Focus::Prompt, network)),
        (Action::Back, (Focus::Prompt, Pane::Queries)),
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, network)),
        (Action::Filter, (Focus::Filter, network)),
        (Action::Submit, (Focus::Pane, network)),
        (Action::Back, (Focus::Prompt, Pane::Queries)),
        (Action::ShowView(View::Pane(Pane::Nodes)), (Focus::Pane, network)),
        (Action::ShowView(View::Pane(Pane::Peers)), (Focus::Pane, Pane::Peers)),
    ] {
        assert_eq!(focus_after(&action), expected, "{action:?}");
    }
    perform(&mut ui, &sample_state(), [Action::ShowView(View::Pane(Pane::Nodes))]);
    assert_eq!(ui.pane(), network, "without a demo network, the pane shows the known or crawled peers");
}

#[test]
fn first_action_of_node_switches_to_it() {
    let mut ui = ui_after([Action::ToggleFreeze]);
    let demo = demo_network(5);
    perform_in_demo(&mut ui, &demo, [Action::ShowView(View::Pane(Pane::Nodes))]);
    while NodeList::new(&ui, &sample_state(), &demo).sort != Sort::default() {
        perform_in_demo(&mut ui, &demo, [Action::SortByNextColumn]);
    }
    assert!(ui.selected_row(Pane::Nodes).is_some(), "focusing the list selects a row");
    perform_in_demo(&mut ui, &demo, [Action::SelectFirst]);

    // Performs `actions` and presses Enter. Returns the page that opens, and the command that the page's first row
    // runs.
    let open = |ui: &mut Ui, actions: &[Action]| {
        assert_eq!(perform_in_demo(ui, &demo, actions.iter().cloned().chain([Action::Open])), None);
        let page = ui.top_page().cloned();
        assert_eq!(perform_in_demo(ui, &demo, [Action::Open]), None, "no action is preselected");
        let effect = perform_in_demo(ui, &demo, [Action::Move(1), Action::Open]);
        if ui.top_page().is_some() {
            perform_in_demo(ui, &demo, [Action::Back]);
        }
        let line = effect.map(|effect| match effect {
            Effect::Run { line, .. } => line,
            other => panic!("unexpected effect: {other:?}"),
        });
        (page, line)
    };
    let page_of = |number: u8, line: Option<&str>| (Some(Page::Peer(peer(number))), line.map(str::to_owned));
    let ping = format!("ping {}", peer(4));
    let down = Action::Move(1);
    assert_eq!(open(&mut ui, &[down.clone(), down.clone()]), page_of(2, Some("be n2")));
    assert!(!ui.is_frozen(), "the result is visible");
    assert!(ui.top_page().is_none(), "the result is visible");
    assert_eq!(open(&mut ui, &[Action::SelectFirst]), page_of(0, None), "n0 is already selected");
    assert_eq!(
        open(&mut ui, &[Action::SelectLast, Action::Move(3)]),
        page_of(4, Some(&ping)),
        "a stopped node can only be pinged"
    );
    assert_eq!(open(&mut ui, &[Action::ReverseSort, Action::Move(1)]), page_of(3, Some("be n3")));
    assert_eq!(
        open(&mut ui, &[Action::SortByNextColumn, Action::SelectFirst]),
        page_of(0, None),
        "sorted by state, ascending"
    );
    assert_eq!(
        open(&mut ui, &[Action::ReverseSort, Action::SelectFirst]),
        page_of(4, Some(&ping)),
        "stopped nodes come first"
    );
    assert_eq!(perform_in_demo(&mut ui, &demo, [Action::Copy]), Some(Effect::Copy(peer(4).to_base58())));
    let filter = [Action::Filter, Action::Paste("alive".to_owned()), Action::Submit];
    assert_eq!(perform_in_demo(&mut ui, &demo, filter), None);
    assert_eq!(ui.selected_row(Pane::Nodes), Some(Row::Peer(peer(0))), "the stopped node is not listed");
    assert_eq!(open(&mut ui, std::slice::from_ref(&down)), page_of(1, Some("be n1")));
    perform_in_demo(&mut ui, &demo, [Action::Back, Action::Filter, Action::Paste("zzz".to_owned()), down]);
    assert_eq!(ui.selected_row(Pane::Nodes), None, "no row matches the filter");
}
