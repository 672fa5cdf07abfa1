//! A wide, short window, such as the terminal panel of an editor.

use crossterm::event::KeyCode;
use kadscope_engine::event::{Caption, CommandId, CommandReply, verdict::OutcomeCode};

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

fn with_result(code: OutcomeCode, word_count: usize) -> World {
    let mut world = panes::lan(1..=2);
    let answer = CommandReply::new(code, format!("{}advice", "word ".repeat(word_count)));
    world.apply(80.0, Event::CommandFinished { command_id: CommandId(1), answer });
    world
}

#[test]
fn long_result_moves_no_border() {
    let frame = panel(&with_result(OutcomeCode::Ok, 100));
    assert_shows(&frame.text(), "(F5 shows all)");
    assert_shows(&frame.text(), "╭ Command");
    assert_eq!(frame.pane_area(Pane::Peers), panel(&panes::lan(1..=2)).pane_area(Pane::Peers));
}

#[test]
fn advice_after_a_failure_takes_the_frame_and_then_rows_of_the_lists() {
    let short = panel(&with_result(OutcomeCode::Failed, 10));
    assert_shows(&short.text(), "╭ Command");

    let longer = panel(&with_result(OutcomeCode::Failed, 40));
    assert_shows(&longer.text(), "advice");
    assert_eq!(longer.pane_area(Pane::Peers), short.pane_area(Pane::Peers));

    for (width, height, word_count, end) in
        [(147, 15, 90, "advice"), (110, 12, 50, "advice"), (110, 12, 90, "shows all")]
    {
        let frame = with_result(OutcomeCode::Failed, word_count).draw(width, height, &Theme::color());
        assert_shows(&frame.text(), end);
        assert_shows(&frame.pane_text(Pane::Peers), "│ ● ");
    }
}

fn replay() -> World {
    let source = kadscope::ui::Source::Recording(PlaybackState::default());
    demo_network(60).with_options(UiOptions { source, ..UiOptions::default() })
}

#[test]
fn replay_shows_its_caption_until_a_row_is_selected() {
    let mut world = replay();
    world.demo.caption = Caption { text: "A caption.".to_owned(), ..Caption::default() };
    assert_shows(&panel(&world).text(), "A caption.");

    world.press(KeyCode::Down);
    assert_shows(&panel(&world).text(), "F2 Peers");
    world.press(KeyCode::Esc);
    assert_shows(&panel(&world).text(), "A caption.");
}

#[test]
fn narrow_footer_of_a_replay_keeps_its_playback_keys() {
    assert_shows(&replay().screen(110, 12), "Space play  ←→ event  () query");
    assert_shows(&replay().screen(80, 24), "F1 help  Esc back");
}

#[test]
fn help_and_log_get_as_many_rows_as_the_network() {
    let world = panes::lan(1..=2);
    let network = panel(&world.clone().with_pane(Pane::Nodes)).pane_area(Pane::Nodes);
    for page in [Page::Help { topic: None }, Page::Notices] {
        let frame = panel(&world.clone().with_page(page));
        assert!(frame.drawn.click_targets.contains(&(network, ClickTarget::Page)), "{}", frame.text());
    }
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
    assert_eq!(pane_after_get(73, |world| world.after(Action::ShowView(View::Pane(Pane::Peers)))), Pane::Peers);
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

#[test]
fn click_on_a_cut_result_opens_the_log() {
    assert_eq!(click(&with_result(OutcomeCode::Ok, 100), "word").ui.top_page(), Some(&Page::Notices));
}
