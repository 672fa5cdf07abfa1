//! What people type or press out of habit, and the first screen of the help.

use crossterm::event::KeyCode;
use kadscope::{
    report::{self, SessionView},
    ui::action::{AppAction, Effect},
};
use kadscope_engine::{command::Listing, session::UnfinishedWrites};
use tui_input::InputRequest;

use super::*;

fn type_text(world: &mut World, text: &str) {
    for character in text.chars() {
        world.press(KeyCode::Char(character));
    }
}

#[test]
fn id_page_passes_on_the_k_of_this_node() {
    for (mdns, expected) in [(false, "kadscope --peer 192.168.1.7:4001 --k 2"), (true, "Start it with --k 2")] {
        let mut world = World::real(mdns);
        world.apply(0.1, NodeEvent::Listening { address: multiaddr("/ip4/192.168.1.7/tcp/4001") });
        let mut world = world.with_typed("id").after(Action::Submit);
        assert_hides(&world.screen(160, 36), "--k");

        // Another program can have a k that kadscope would refuse.
        world.state.session.k = 25;
        assert_hides(&world.screen(160, 36), "--k");

        world.state.session.k = 2;
        assert_shows(&world.screen(160, 36), expected);
    }
}

#[test]
fn lists_of_peers_say_who_opened_each_connection() {
    let mut world = World::real(false);
    for (number, direction) in [(1, Direction::In), (2, Direction::Out)] {
        let address = multiaddr(&format!("/ip4/10.0.0.{number}/tcp/4001"));
        world.apply(0.5, NodeEvent::Connected { peer: id(number), direction, address });
    }
    let view = SessionView { state: &world.state, demo: &world.demo, now: timestamp(1.0), history_start: None };
    let listing = report::list(&Listing::Peers, view).expect("the peers are known");
    let table = world.with_zoomed(Pane::Peers).screen(120, 30);

    for text in [listing, table] {
        assert_shows(line_with(&text, "incoming"), &short_id(&id(1)));
        assert_shows(line_with(&text, "outgoing"), &short_id(&id(2)));
    }
}

#[test]
fn first_screen_of_help_has_commands_and_keys() {
    let demo = demo_network(40).after(Action::Help);
    let screen = demo.screen(120, 36);
    for text in
        ["put color blue", "providers film", "partition heal", "F3 Routing table", "F6 Network", "Alt-P", "Space"]
    {
        assert_shows(&screen, text);
    }
    let small = demo.screen(80, 24);
    assert_shows(small.lines().nth(3).unwrap_or_default(), "put color blue");
    assert_shows(&small, "providers film");

    assert_hides(&panes::lan(1..=3).after(Action::Help).screen(120, 36), "partition");
    assert_hides(&screen, "play or pause");
    assert_shows(&demo_network(40).in_replay().after(Action::Help).screen(120, 36), "play or pause");
}

#[test]
fn search_of_help_lists_the_command_first() {
    let screen = demo_network(40).after(Action::Help).with_filter("provide").screen(120, 36);
    let first_match = screen.lines().skip_while(|line| !line.contains("Commands")).nth(1);
    assert_shows(first_match.unwrap_or(&screen), "│ provide KEY");
}

#[test]
fn ctrl_u_clears_all_of_a_rejected_line() {
    let mut world = panes::lan(1..=3);
    type_text(&mut world, "ptu color red");
    world.press(KeyCode::Enter);
    world.perform(Action::Edit(InputRequest::DeleteFromStart));
    type_text(&mut world, "put color red");
    assert_eq!(world.ui.prompt().line(), "put color red");
}

#[test]
fn function_key_gives_the_arrows_to_its_pane_despite_typed_text() {
    let mut world = demo_network(40);
    world.press(KeyCode::F(2));
    type_text(&mut world, "j");
    assert_eq!(world.ui.focus(), Focus::Prompt);
    assert_shows(&world.screen(80, 24), "Ctrl-C clear");

    world.press(KeyCode::F(6));
    let selected = world.ui.selected_row(Pane::Nodes);
    world.press(KeyCode::Down);
    assert_ne!(world.ui.selected_row(Pane::Nodes), selected);
    assert_eq!((world.ui.focus(), world.ui.prompt().line()), (Focus::Pane, "j"));
}

#[test]
fn ctrl_c_asks_again_only_if_a_write_would_be_lost() {
    let mut putting = panes::lan(1..=3);
    assert_eq!(putting.clone().perform(Action::ClearOrQuit), Some(Effect::Quit));
    putting.perform(AppAction::ReportWrites(UnfinishedWrites { started: 1, ..UnfinishedWrites::default() }));

    let mut unsent = panes::lonely();
    unsent.apply(90.0, Event::RecordUnsent { key: Key::new("color"), kind: RecordKind::Value, query: None });
    let mut saved = unsent.clone().with_options(UiOptions { saves_records: true, ..UiOptions::default() });
    assert_eq!(saved.perform(Action::ClearOrQuit), Some(Effect::Quit));

    for (mut world, loss) in [(putting, "finish 1 write"), (unsent, "lose 1 record that no peer has yet")] {
        assert_eq!(world.perform(Action::ClearOrQuit), None);
        assert_shows(&world.screen(120, 36), &format!("press again to quit and {loss}"));
        assert_eq!(world.perform(Action::ClearOrQuit), Some(Effect::Quit));
    }
}

#[test]
fn completion_shows_the_command_that_enter_runs() {
    let history = vec!["quorum all".to_owned()];
    let mut world = panes::lonely().with_options(UiOptions { history, ..UiOptions::default() });
    type_text(&mut world, "q");
    assert_eq!(world.ui.prompt().suggestion().as_deref(), Some("uit"));
    type_text(&mut world, "uo");
    assert_eq!(world.ui.prompt().suggestion().as_deref(), Some("rum all"));
}

#[test]
fn commands_of_other_stores_name_the_equivalent() {
    for (line, advice) in [
        ("set a b", "`put KEY VALUE`"),
        ("KEYS", "cannot be listed"),
        ("ls", "`records`"),
        ("dump", "`records`"),
        ("where a", "`copies KEY`"),
        ("stop n1", "`kill NODE`"),
        ("step get a", "run `pause`"),
    ] {
        let mut world = panes::lonely().with_typed(line);
        world.press(KeyCode::Enter);
        assert_shows(&world.screen(120, 36), advice);
    }
}

#[test]
fn peers_return_to_the_top_of_their_list_without_the_focus() {
    let world = demo_network(200);
    let top = world.draw(120, 36, &Theme::color()).pane_text(Pane::Peers);
    let first_row = top.lines().nth(2).expect("the pane should have rows");

    let scrolled = world.with_pane(Pane::Peers).after(Action::SelectLast);
    assert_hides(&scrolled.screen(120, 36), first_row);
    assert_shows(&scrolled.after(Action::Back).screen(120, 36), first_row);
}

#[test]
fn own_address_is_not_broken_within_its_port() {
    let mut world = World::real(true);
    world.apply(0.1, NodeEvent::Listening { address: multiaddr("/ip4/192.168.100.200/tcp/40123") });
    assert_shows(&world.screen(80, 30), "/tcp/40123");
}

#[test]
fn temporary_peer_is_labeled_and_dropped_once_it_disconnects() {
    let mut world = panes::lan(1..=2);
    let address = multiaddr("/ip4/192.168.1.9/tcp/50000");
    world.apply(90.0, NodeEvent::Connected { peer: id(9), direction: Direction::In, address });
    let agent = "kadscope/0.1.0 (probe)".to_owned();
    world.apply(90.0, NodeEvent::Identified { peer: id(9), agent, protocols: Vec::new(), addresses: Vec::new() });
    assert_shows(line_with(&world.screen(160, 48), &world.name(&id(9))), "temporary");

    world.apply(91.0, NodeEvent::Disconnected { peer: id(9), failure: Failure::ClosedThere });
    assert_eq!(world.state.peers.len(), 2);
}

#[test]
fn lost_peer_is_unreachable_even_if_the_routing_table_says_connected() {
    let mut world = panes::lan(1..=1);
    world.apply(90.0, NodeEvent::Disconnected { peer: id(1), failure: Failure::ClosedThere });
    world.apply(91.0, NodeEvent::DialFailed { peer: id(1), failure: Failure::TimedOut });

    let screen = world.screen(120, 36);
    assert_shows(line_with(&screen, "1/20"), "× R1qcrM");
    assert_eq!(screen.matches("× R1qcrM").count(), 2, "in the list and the bucket\n{screen}");
    assert_eq!(world.draw(120, 36, &Theme::color()).leaf_mark("R1qcrM"), "×");
}

#[test]
fn help_offers_the_tour_only_in_a_demo_network() {
    assert_shows(&demo_network(30).after(Action::Help).screen(120, 36), "tour learn script");
    assert_hides(&World::real(true).after(Action::Help).screen(120, 36), "tour");
}

#[test]
fn demo_command_on_a_real_node_needs_a_demo_whatever_its_arguments() {
    for line in ["kill dave", "be", "latency soon"] {
        let screen = panes::lonely().with_typed(line).after(Action::Submit).screen(120, 30);
        assert_shows(&screen, "this command needs a demo network");
    }
}
