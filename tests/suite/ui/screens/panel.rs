//! A wide, low window, such as the terminal panel of an editor.

use crossterm::event::KeyCode;
use kadscope_engine::event::{CommandId, CommandReply};

use super::*;

fn panel(world: &World) -> Frame {
    world.draw(147, 15, &Theme::color())
}

fn click(world: &World, text: &str) -> World {
    let frame = panel(world);
    let at = frame.find_all(text)[0];
    let target = frame.drawn.click_target_at(at.x, at.y).unwrap_or_else(|| panic!("{text} is not clickable"));
    world.clone().after(Action::Click(*target))
}

fn with_caption(caption: &str) -> World {
    demo_network(60).with_script(&[&format!("# {caption}"), "get a"])
}

#[test]
fn clicks_reach_all_four_panes() {
    let world = panes::lan(1..=2);
    let on_peer = click(&world, &format!("{}  192.", short_id(&id(1))));
    assert_eq!(on_peer.ui.selected_row(Pane::Peers), Some(Row::Peer(id(1))));
    assert_eq!(click(&on_peer, "Command").ui.focus(), Focus::Prompt);
    assert_eq!(click(&world, "#0").ui.selected_row(Pane::Buckets), Some(Row::Bucket(0)));

    let on_queries = click(&world, "F4 Queries");
    assert_eq!(panel(&on_queries).pane_area(Pane::Queries).height, 14);
    let zoomed = panel(&click(&on_queries, "F4 Queries"));
    assert_eq!(zoomed.find_all("╭ F4 Queries")[0].x, 0);
    assert_eq!(click(&world, "F5 Log").ui.top_page(), Some(&Page::Notices));
}

#[test]
fn caption_gives_way_to_a_focused_list_and_to_the_overlay() {
    let mut world = with_caption("A caption.");
    assert_shows(&panel(&world).text(), "A caption.");
    assert_hides(&panel(&world).text(), "F2 Peers");

    let mut focused = world.clone().with_pane(Pane::Peers);
    focused.press(KeyCode::Char('?'));
    assert_shows(line_with(&panel(&focused).text(), "F2 Peers"), "Reading the peers");

    world.press(KeyCode::Char('?'));
    assert_shows(line_with(&panel(&world).text(), "╭ Reading"), "F4 Queries");
}

#[test]
fn long_caption_takes_the_frame_of_the_command_pane() {
    let screen = panel(&with_caption(&format!("{}end.", "word ".repeat(100)))).text();
    assert_shows(&screen, "end.");
    assert_shows(&screen, "n0>");
    assert_hides(&screen, "╭ Command");
}

#[test]
fn long_result_moves_no_border() {
    let mut world = panes::lan(1..=2);
    let before = panel(&world).pane_area(Pane::Peers);
    let answer = CommandReply::failed("word ".repeat(100));
    world.apply(80.0, Event::CommandFinished { command_id: CommandId(1), answer });
    assert_shows(&panel(&world).text(), "(F5 shows all)");
    assert_eq!(panel(&world).pane_area(Pane::Peers), before);
}

#[test]
fn hint_is_shortened_and_the_menu_is_whole() {
    assert_shows(&with_caption("A caption.").screen(110, 12), "get a   (press Enter to run it) ");
    let menu_width = |width, height| {
        let targets = panes::completion_menu().drawn(width, height).click_targets;
        targets.iter().find(|(_, target)| *target == ClickTarget::Menu).expect("the menu is open").0.width
    };
    assert_eq!(menu_width(110, 12), menu_width(110, 36));
}

#[test]
fn typed_query_brings_up_its_tab_unless_one_was_chosen() {
    let pane_after_get = |width: u16, prepare: fn(World) -> World| {
        let world = panes::lan(1..=2);
        let has_tabs = world.drawn(width, 15).has_tabs;
        prepare(world.after(AppAction::ReportLayout { has_tabs })).with_typed("get a").after(Action::Submit).ui.pane()
    };
    assert_eq!(pane_after_get(73, |world| world), Pane::Queries);
    assert_eq!(pane_after_get(73, |world| world.with_pane(Pane::Nodes).after(Action::Back)), Pane::Queries);
    assert_eq!(pane_after_get(73, |world| world.after(Action::ShowView(1))), Pane::Peers);
    assert_eq!(pane_after_get(147, |world| world), Pane::Peers);
}

#[test]
fn result_below_a_full_screen_pane_can_take_two_lines() {
    let mut world = panes::lan(1..=2).with_pane(Pane::Records);
    let answer = CommandReply::failed(format!("{}advice", "word ".repeat(40)));
    world.apply(80.0, Event::CommandFinished { command_id: CommandId(1), answer });
    assert_shows(&panel(&world).text(), "advice");
}

#[test]
fn tree_that_does_not_fit_asks_for_room_instead_of_a_crawl() {
    assert_shows(&panes::lan(1..=2).with_pane(Pane::Nodes).screen(110, 12), "The tree needs a larger window.");
}
