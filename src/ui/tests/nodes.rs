//! Selection in the list of demo nodes.

use super::*;

/// Plays actions in a demo network.
fn play_in(ui: &mut Ui, demo: &DemoNetwork, actions: impl IntoIterator<Item = Action>) -> Option<Effect> {
    let state = state();
    actions.into_iter().map(|action| ui.update(action, &state, demo, Timestamp(0))).last().flatten()
}

#[test]
fn demo_network_opens_and_closes_from_every_pane() {
    let (mut ui, demo) = (on(Pane::Queries), nodes(5));
    let mut place = |action: &Action| {
        play_in(&mut ui, &demo, [action.clone()]);
        (ui.focus, ui.pane)
    };
    let network = Pane::Nodes;
    for (action, expected) in [
        (Action::View(5), (Focus::Pane, network)),
        (Action::View(5), (Focus::Pane, Pane::Queries)),
        (Action::View(5), (Focus::Pane, network)),
        (Action::NextPane, (Focus::Prompt, network)),
        (Action::View(5), (Focus::Pane, network)),
        (Action::PreviousPane, (Focus::Prompt, network)),
        (Action::ToPane, (Focus::Pane, network)),
        (Action::ToPrompt, (Focus::Prompt, network)),
        (Action::Back, (Focus::Prompt, Pane::Queries)),
        (Action::View(5), (Focus::Pane, network)),
        (Action::Filter, (Focus::Filter, network)),
        (Action::Submit, (Focus::Pane, network)),
        (Action::Back, (Focus::Pane, Pane::Queries)),
        (Action::Back, (Focus::Prompt, Pane::Queries)),
        (Action::View(5), (Focus::Pane, network)),
        (Action::View(1), (Focus::Pane, Pane::Peers)),
    ] {
        assert_eq!(place(&action), expected, "{action:?}");
    }
    play(&mut ui, &state(), [Action::View(5)]);
    assert_eq!(ui.pane, network, "without a demo network it shows what a crawl found");
}

#[test]
fn second_enter_on_node_switches_to_it() {
    let (mut ui, demo) = (Ui { frozen: true, ..Ui::default() }, nodes(5));
    ui.nodes.sort = Some(Sort::default());
    assert_eq!(play_in(&mut ui, &demo, [Action::View(5), Action::Open]), None);
    assert_eq!(
        ui.selected.get(&Pane::Nodes),
        Some(&Row::Peer(peer(0))),
        "without a selection, the first row is selected"
    );
    // returns the page that these actions and Enter open, and the line that another Enter runs
    let open = |ui: &mut Ui, actions: &[Action]| {
        assert_eq!(play_in(ui, &demo, actions.iter().cloned().chain([Action::Open])), None);
        let page = ui.page().cloned();
        let effect = play_in(ui, &demo, [Action::Open]);
        if ui.page().is_some() {
            play_in(ui, &demo, [Action::Back]);
        }
        (
            page,
            effect.map(|effect| match effect {
                Effect::Run { line, .. } => line,
                other => panic!("{other:?}"),
            }),
        )
    };
    let at = |number: u8, line: Option<&str>| (Some(Page::Peer(peer(number))), line.map(str::to_owned));
    let ping = format!("ping {}", peer(4));
    let down = Action::Move(1);
    assert_eq!(open(&mut ui, &[down.clone(), down.clone()]), at(2, Some("be n2")));
    assert!(!ui.frozen && ui.page().is_none(), "the result is visible");
    assert_eq!(open(&mut ui, &[Action::First]), at(0, None), "n0 is already selected");
    assert_eq!(
        open(&mut ui, &[Action::Last, Action::Move(3)]),
        at(4, Some(&ping)),
        "it does not run, and can be pinged"
    );
    assert_eq!(open(&mut ui, &[Action::SortReversed, Action::Move(1)]), at(3, Some("be n3")));
    assert_eq!(open(&mut ui, &[Action::Sort, Action::First]), at(0, None), "sorted by state, ascending");
    assert_eq!(open(&mut ui, &[Action::SortReversed, Action::First]), at(4, Some(&ping)), "stopped nodes come first");
    assert_eq!(play_in(&mut ui, &demo, [Action::Copy]), Some(Effect::Copy(peer(4).to_base58())));
    let filter = [Action::Filter, Action::Paste("alive".to_owned()), Action::Submit];
    assert_eq!(play_in(&mut ui, &demo, filter), None);
    assert_eq!(play_in(&mut ui, &demo, [Action::Copy]), None, "the stopped node is not listed");
    assert_eq!(open(&mut ui, &[down.clone(), down.clone()]), at(1, Some("be n1")));
    play_in(&mut ui, &demo, [Action::Back, Action::Filter, Action::Paste("zzz".to_owned()), down]);
    assert_eq!(ui.selected.get(&Pane::Nodes), None, "no row matches the filter");
}
