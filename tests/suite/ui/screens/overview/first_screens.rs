//! What a new user sees first: a node that is alone, and the start of the tour.

use crossterm::event::KeyCode;
use kadscope::ui::ScreenMode;
use kadscope_engine::event::{CommandId, CommandReply};

use super::{scripts::tour, *};

fn draw(world: &World) -> Frame {
    world.draw(80, 24, &Theme::color())
}

#[test]
fn lone_node_shows_the_same_four_buckets_in_its_tree_and_its_table() {
    for (width, height) in [(80, 24), (147, 15), (120, 30), (200, 55)] {
        let frame = lonely().draw(width, height, &Theme::color());
        let screen = frame.text();
        assert_eq!(frame.pane_text(Pane::Queries).matches("empty").count(), 4, "{screen}");
        assert_eq!(frame.pane_text(Pane::Buckets).matches("0/20").count(), 4, "{screen}");
        assert_eq!(screen.matches("kadscope demo").count(), 1, "{screen}");
        assert!(!frame.drawn.is_animated);
    }
    assert_shows(&lonely().screen(79, 24), "demo");
}

#[test]
fn failure_of_three_lines_moves_no_border_between_the_lists() {
    let mut world = lonely();
    let tops = |world: &World| [Pane::Buckets, Pane::Records].map(|pane| draw(world).pane_area(pane).y);
    let before = tops(&world);
    let answer = CommandReply::failed("word ".repeat(40));
    world.apply(80.0, Event::CommandFinished { command_id: CommandId(1), answer });
    assert_eq!(tops(&world), before);
}

#[test]
fn empty_buckets_displace_neither_a_diagnosis_nor_the_records() {
    let mut world = lonely();
    world.state.session.mdns = false;
    let frame = world.draw(80, 20, &Theme::color());
    assert_shows(&frame.pane_text(Pane::Peers), "/ipfs/kad/1.0.0.");
    assert_shows(&frame.text(), "╭ F7 Records");
}

#[test]
fn three_nodes_keep_the_records_whatever_their_buckets() {
    for first in 1..60 {
        assert_shows(&panes::lan(first..=first + 1).screen(80, 24), "╭ F7 Records");
    }
}

#[test]
fn commands_have_the_accent_color_or_else_backticks() {
    let world = lonely();
    let frame = draw(&world);
    assert_hides(&frame.text(), "`");
    let color = |text: &str| frame.buffer[frame.find_all(text)[0]].fg;
    assert_eq!(color("dial ADDRESS"), color("F2"));
    assert_shows(&world.draw(120, 30, &Theme::plain()).text(), "`dial ADDRESS`");
    assert_shows(&view::capture(&world.scene(&Theme::color()), TEXT_CAPTURE, 120, 30), "`dial ADDRESS`");
}

#[test]
fn backticks_in_other_text_are_not_markup() {
    for (mdns, pane) in [(false, Pane::Peers), (true, Pane::Queries)] {
        let mut world = World::real(mdns);
        world.apply(0.0, NodeEvent::Listening { address: multiaddr("/ip4/192.168.1.7/tcp/4001") });
        world.state.session.protocol = "/`quit`/kad".into();
        assert_shows(&draw(&world).pane_text(pane), "/`quit`/kad");
    }
}

#[test]
fn caption_names_help_and_quit_only_in_place_of_the_footer() {
    let world = tour();
    assert_shows(&world.screen(80, 24), "Esc leave  F1 help  Ctrl-C quit ╯");
    assert_shows(&world.screen(120, 30), "Esc leave ╯");

    let options =
        UiOptions { mode: ScreenMode::Presentation, script: world.ui.script().cloned(), ..UiOptions::default() };
    let presented = world.with_options(options);
    assert_hides(&presented.screen(80, 24), "F1 help");
    assert_hides(&presented.with_pane(Pane::Peers).screen(80, 24), "F1 help");
}

#[test]
fn offered_tour_takes_no_row_after_a_command() {
    let world = tour().with_typed("get a").after(Action::Submit);
    assert_eq!(draw(&world).pane_area(Pane::Peers).y, 1);
    assert_shows(&draw(&world).text(), "tour starts the tour");
}

#[test]
fn tree_of_the_key_comes_second_and_draws_the_known_peers_below_you() {
    let mut world = tour();
    world.press(KeyCode::Enter);
    assert_eq!(draw(&world).pane_area(Pane::Queries).width, 80);

    let frame = world.draw(100, 24, &Theme::color());
    let you = frame.find_all("@ you")[0];
    let below = frame.text_in(Rect::new(1, you.y + 1, 11, 5));
    let in_own_half = world.state.buckets.iter().filter(|bucket| bucket.cpl > 0).flat_map(|bucket| &bucket.entries);
    assert_eq!(below.matches('○').count(), in_own_half.count(), "{}", frame.text());
}

#[test]
fn first_explanation_defines_its_words() {
    let world = panes::demo_network_with_k(200, 4).after(Action::Explain);
    let overlay = |width, height| world.screen(width, height);
    for definition in ["bucket lists", "k: ", "α: "] {
        assert_shows(&overlay(120, 30), definition);
    }
    assert_shows(&overlay(120, 30), "010 is");
    assert_shows(&overlay(80, 24), "k: ");
}

#[test]
fn names_in_the_routing_table_stand_in_columns() {
    let table = panes::demo_network_with_k(200, 4).draw(160, 45, &Theme::color()).pane_text(Pane::Buckets);
    let columns = |line: &str| line.chars().enumerate().filter(|(_, c)| "●○×".contains(*c)).map(|(x, _)| x).collect();
    let full_rows: BTreeSet<Vec<usize>> = table.lines().filter(|line| line.contains("4/4")).map(columns).collect();
    assert_eq!(full_rows.len(), 1, "{table}");
}

#[test]
fn narrow_table_of_a_demo_has_pings_only_while_sorted_by_them() {
    let peers = |world: &World| world.draw(160, 45, &Theme::color()).pane_text(Pane::Peers);
    let mut world = tour();
    assert_hides(&peers(&world), "ping");
    assert_shows(&peers(&world.clone().with_zoomed(Pane::Peers)), "ping");

    world = world.with_pane(Pane::Peers);
    let is_sorted_by_ping = |_: &usize| {
        world.perform(Action::SortByNextColumn);
        peers(&world).contains("ping")
    };
    assert_eq!((0..4).filter(is_sorted_by_ping).count(), 1);
}

#[test]
fn query_has_its_number_only_while_the_pane_has_the_focus() {
    let mut world = panes::lan(1..=3);
    world.start_query(80.0, 77, Kind::Get, "color");
    assert_hides(&world.screen(160, 45), "#77");
    assert_shows(&world.with_pane(Pane::Queries).screen(160, 45), "#77");
}

#[test]
fn kubo_that_serves_only_its_lan_dht_is_explained_at_once() {
    let mut world = World::real(false);
    world.join(1.0, id(1), multiaddr("/ip4/10.0.0.1/tcp/4001"), "kubo/0.40.1", &["/ipfs/lan/kad/1.0.0"]);
    assert_shows(&world.screen(200, 55), "--network ipfs-lan");
}
