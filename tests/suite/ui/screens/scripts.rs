//! The tour, lessons and scripts: their card, their directives, and what they hide.

use kadscope::{
    ui::{action::Effect, lists::node_list::NodesView},
    view::Colors,
};
use kadscope_engine::event::{CommandId, CommandReply, NodeRoles};
use kadscope_engine::{command::ScriptVariable, dht::StoredRecord, replay::LinkState};

use super::{
    simulation::{NODE_COUNT, Simulation, lookup, number_of},
    *,
};
use crate::common::wait::Deadline;

pub(super) fn worlds() -> Vec<NamedWorld> {
    vec![
        ("tour-start", tour()),
        ("script-spotlight", lookups::scored().with_script(&["# These are your peers.", "#! show peers", "#! slide"])),
        ("script-guess", guessing()),
        ("script-bucket", showing_figure("bucket:0")),
        ("script-copies", showing_figure("copies")),
        ("script-hops", showing_figure("hops")),
    ]
}

/// Returns a script that shows a figure before its `get`. Copies last 30 seconds.
pub(super) fn showing_figure(name: &str) -> World {
    let mut world = lookups::scored().at_prompt();
    let key = Key::new("greeting");
    world.state.session.record_ttl = Duration::from_secs(30);
    for (index, seconds) in world.demo.closest(&key.position(), 20, None).into_iter().zip(1..) {
        let record =
            StoredRecord { expires_in: Some(Duration::from_secs(seconds)), ..StoredRecord::new(key.clone(), 5) };
        world.demo.on_value_stored(index, &record, world.now);
    }
    world.with_script(&["# Look.", &format!("#! show {name}"), "get greeting"])
}

pub(super) fn tour() -> World {
    let world = panes::demo_network_with_k(NODE_COUNT, 4);
    let script = Some(Script::tour(&world.state.position));
    world.with_options(UiOptions { script, ..UiOptions::default() })
}

fn guessing() -> World {
    let mut world = lookups::paused().at_prompt();
    world.perform(Action::Paste("guess".to_owned()));
    world.perform(Action::Submit);
    world
}

/// Performs an action, and returns the command line that it runs.
fn command_after(world: &mut World, action: Action) -> Option<String> {
    match world.perform(action) {
        Some(Effect::Run { line, .. }) => Some(line),
        _ => None,
    }
}

/// Returns every pane and page that could give an answer away, as text.
fn all_views(world: &World) -> String {
    let mut views = vec![world.clone(), world.clone().with_page(Page::Query(simulation::QUERY))];
    for pane in [Pane::Peers, Pane::Buckets, Pane::Queries, Pane::Nodes, Pane::Requests] {
        views.push(world.clone().with_zoomed(pane));
    }
    let mut screens: Vec<String> = views.iter().map(|view| view.screen(160, 48)).collect();
    screens.extend([world.screen(60, 15), world.clone().with_zoomed(Pane::Nodes).screen(250, 70)]);
    screens.join("\n")
}

#[test]
fn each_quiz_hides_its_answer_in_all_panes() {
    let world = lookups::scored().at_prompt();
    let open = all_views(&world);

    let mut leaks = Vec::new();
    for variable in ScriptVariable::ALL {
        let giveaways: &[&str] = match variable {
            ScriptVariable::Nodes => &["200 nodes", "200 running"],
            ScriptVariable::K => &["k 20", "16/20", "○ in your table", "20 closest"],
            ScriptVariable::Holders => &["stored on 20", "Stored on the 20", "held by you", "■"],
            ScriptVariable::Peers => &["87 peers", "Table 87", "16/20"],
            ScriptVariable::Far => &["100 nodes"],
            ScriptVariable::FarPeers => &["20/20+", "○ in your table"],
            ScriptVariable::Asked => &["By type"],
            // The query that this asks about has not started yet.
            ScriptVariable::Hops => &[],
        };
        let quiz = format!("quiz {} How many?", variable.word());
        let asking = world.clone().with_script(&[&quiz]);
        let hidden = all_views(&asking);
        assert_shows(&hidden, "How many?");
        for giveaway in giveaways {
            assert_shows(&open, giveaway);
            let lines = hidden.lines().filter(|line| line.contains(giveaway));
            leaks.extend(lines.map(|line| format!("{quiz} {line}")));
        }
    }
    assert!(leaks.is_empty(), "{leaks:#?}");
}

#[test]
fn quiz_about_counts_leaves_no_nodes_to_count() {
    for node_count in [12, 60] {
        let inside_map = |script: &[&str]| {
            let screen = demo_network(node_count).with_script(script).screen(120, 36);
            let (_, map) = screen.split_once("closer →").expect("the map should have a heading");
            // The map is right of the other panes.
            map.lines().flat_map(|line| line.chars().skip(50)).collect::<String>()
        };
        let open = inside_map(&["# Look.", "#! show map", "get a"]);
        assert!(open.contains(['•', '○', '●']), "{open}");
        let asking = inside_map(&["#! show map", "quiz far How many?"]);
        assert_shows(&asking, "?");
        assert!(!asking.contains(['•', '○', '●']), "{asking}");
    }
}

#[test]
fn quiz_hides_its_answer_as_soon_as_it_appears() {
    let mut world = demo_network(10).with_script(&["#! no-steps", "get a", "quiz nodes How many?"]);
    world.perform(Action::AdvanceScript);
    world.start_query(90.0, 1, Kind::Get, "a");
    world.finish_query(90.1, 1, 3, 0);
    assert_shows(&world.screen(80, 24), "10 nodes");

    world.now = timestamp(91.0);
    let screen = world.after(Action::Tick).screen(80, 24);
    assert_shows(&screen, "How many?");
    assert_hides(&screen, "10 nodes");
}

#[test]
fn quiz_about_hops_hides_the_route_of_a_running_query() {
    let mut world = lookups::running().at_prompt().in_replay();
    let map = |world: &World| world.clone().with_zoomed(Pane::Nodes).with_nodes_view(NodesView::Map).screen(160, 48);
    assert_shows(&map(&world), "You knew n");

    world.demo.caption.quiz = Some(ScriptVariable::Hops.word().to_owned());
    assert_hides(&map(&world), "You knew n");
}

#[test]
fn recorded_guess_hides_the_next_peers() {
    let mut world = lookups::paused().at_prompt().in_replay();
    assert_shows(&world.screen(120, 36), "▸ n");

    world.demo.caption.guess = true;
    assert_hides(&world.screen(120, 36), "▸ n");
}

#[test]
fn recorded_quiz_hides_last_result() {
    const RESULT: &str = "put greeting: acknowledged by 20";

    let replay = lookups::scored().at_prompt().in_replay();
    for mut world in [replay.clone(), replay.with_page(Page::Notices)] {
        assert_shows(&world.screen(160, 48), RESULT);
        world.demo.caption.quiz = Some(ScriptVariable::Holders.word().to_owned());
        assert_hides(&world.screen(160, 48), RESULT);
    }
}

#[test]
fn help_offers_no_tour_when_attached() {
    const DESCRIPTION: &str = "start the guided tour";

    let help = |world: World| world.with_page(Page::Help { topic: None }).screen(160, 200);
    assert_shows(&help(demo_network(10)), DESCRIPTION);

    let tapped = World::new(SessionInfo { program: Some("kv-store".to_owned()), ..SessionInfo::new(id(0)) });
    let playback = PlaybackState { link: Some(LinkState::Connected), ..PlaybackState::default() };
    for world in [tapped, demo_network(10)] {
        let screen = help(world.after(AppAction::SetSource(playback.clone().into())));
        assert_shows(&screen, "Record and script");
        assert_hides(&screen, DESCRIPTION);
    }
}

#[test]
fn guess_hides_next_peers_in_all_panes() {
    let open = all_views(&lookups::paused().at_prompt());
    let world = guessing();
    assert!(world.ui.is_guessing());
    let hidden = all_views(&world);

    for giveaway in ["▸", "closest so far"] {
        assert_shows(&open, giveaway);
        assert!(!hidden.contains(giveaway), "{}", line_with(&hidden, giveaway));
    }
}

#[test]
fn guess_shows_all_choices_in_a_small_window() {
    let world = guessing();
    let screen = world.screen(80, 20);
    for choice in &world.ui.guess().expect("a guess should be open").choices {
        assert_shows(&screen, &format!("· {} ", world.name(choice)));
    }
}

#[test]
fn guess_takes_a_typed_name_and_survives_a_typo() {
    let mut world = guessing().with_focus(Focus::Prompt).with_typed("nonsense").after(Action::Submit);
    assert_eq!(world.ui.focus(), Focus::Pane);

    let choice = world.ui.guess().expect("a guess should be open").choices[0];
    let name = world.name(&choice);
    world = guessing().with_focus(Focus::Prompt).with_typed(&name).after(Action::Submit);
    assert!(world.ui.guess().is_some_and(|guess| guess.marked.contains(&choice)));
}

#[test]
fn guess_lists_choices_by_name_and_sorts_them_after_the_answer() {
    let mut world = guessing();
    let guess = world.ui.guess().expect("a guess should be open").clone();
    let listed = |world: &World| -> Vec<PeerId> {
        let targets = world.drawn(160, 48).click_targets.into_iter();
        let rows = targets.filter_map(|(_, target)| match target {
            ClickTarget::PageRow(Row::Peer(peer), _) => Some(peer),
            _ => None,
        });
        rows.filter(|peer| guess.choices.contains(peer)).collect()
    };
    assert_eq!(listed(&world).len(), guess.choices.len());
    assert!(listed(&world).is_sorted_by_key(number_of));

    for peer in guess.choices.iter().filter(|peer| guess.is_correct(peer)) {
        world.perform(Action::Click(ClickTarget::PageRow(Row::Peer(*peer), None)));
    }
    let target = lookup(&world).target;
    assert!(listed(&world).iter().rev().is_sorted_by_key(|peer| Position::from_peer(peer).distance(&target)));
    assert_shows(&world.screen(160, 48), "matches the key and");
}

#[test]
fn progress_bar_of_tour_moves_with_every_enter() {
    let mut simulation = Simulation::idle(tour());
    let filled_columns = |world: &World| line_with(&world.screen(80, 24), "Tour").matches('━').count();

    let mut progress = vec![filled_columns(&simulation.world)];
    let succeeded = |id| Event::CommandFinished {
        command_id: CommandId(id),
        answer: CommandReply::ok("Stored on the 4 closest nodes"),
    };
    let mut next_query = 2;
    let deadline = Deadline::start();
    while !simulation.world.screen(80, 24).contains("That was the tour.") {
        deadline.check(|| simulation.world.screen(80, 24));
        for action in [Action::AdvanceScript, Action::Tick, Action::Tick, Action::Tick, Action::Tick] {
            let line = command_after(&mut simulation.world, action).unwrap_or_default();
            let seconds = simulation.seconds;
            match line.split(' ').collect::<Vec<_>>()[..] {
                ["pause"] => simulation.world.apply(seconds, Event::Paused),
                ["resume"] => simulation.world.apply(seconds, Event::Resumed),
                ["step"] => {
                    simulation.step();
                    if simulation.world.state.queries.iter().all(|query| query.finished.is_some()) {
                        simulation.world.apply(seconds, succeeded(1));
                    }
                }
                ["put", key, _] => simulation.start_query(Kind::Put, Key::new(key), 4),
                ["get" | "kill" | "be", key] => {
                    simulation.world.report_query(next_query, Key::new(key));
                    simulation.world.apply(seconds, succeeded(next_query));
                    next_query += 1;
                }
                _ => {}
            }
            simulation.wait(1.0);
        }

        let columns = filled_columns(&simulation.world);
        assert!(progress.last() < Some(&columns), "{progress:?}\n{}", simulation.world.screen(80, 24));
        progress.push(columns);
    }
    assert!(progress.len() > 10, "{progress:?}");
    let screen = simulation.world.screen(80, 24);
    assert_eq!(line_with(&screen, "Tour"), format!("╭ Tour {}╮", "━".repeat(72)), "the bar should be full");
}

#[test]
fn show_directive_dims_other_panes() {
    let bright_panes = |world: &World| -> Vec<Pane> {
        let frame = world.draw(120, 40, &Theme::color());
        let is_bright = |pane: &Pane| {
            let dim_colors = [Colors::TERMINAL.quiet, Colors::TERMINAL.frame()];
            let mut cells = frame.pane_area(*pane).positions().map(|position| &frame.buffer[position]);
            cells.any(|cell| cell.symbol() != " " && !dim_colors.contains(&cell.fg))
        };
        [Pane::Peers, Pane::Buckets, Pane::Queries].into_iter().filter(is_bright).collect()
    };
    let showing = |name: &str| busy().with_script(&["# Look.", &format!("#! show {name}"), "get greeting"]);
    let all = [Pane::Peers, Pane::Buckets, Pane::Queries];

    assert_eq!(bright_panes(&showing("peers")), [Pane::Peers]);
    assert_eq!(bright_panes(&showing("buckets")), [Pane::Buckets]);
    assert_eq!(bright_panes(&showing("queries")), [Pane::Queries]);
    assert_eq!(bright_panes(&showing("keyspace")), all);
    assert_eq!(bright_panes(&showing("xor")), [Pane::Buckets, Pane::Queries]);
    assert_eq!(bright_panes(&showing("buckets+queries")), [Pane::Buckets, Pane::Queries]);
    assert_eq!(bright_panes(&showing("peers+queries")), [Pane::Peers, Pane::Queries]);
    assert_eq!(bright_panes(&showing("all")), all);
    assert_eq!(bright_panes(&showing("unknown")), all);
    assert_eq!(bright_panes(&showing("peers").with_pane(Pane::Queries)), all, "a viewer can look around");

    assert_shows(&showing("keyspace").screen(120, 40), "○ in your table");
    assert_shows(&showing("xor").screen(120, 40), "XOR");
}

#[test]
fn no_steps_directive_runs_only_next_query_without_pausing() {
    let mut world = demo_network(10).with_script(&["#! no-steps", "get a", "get b"]);
    assert_eq!(command_after(&mut world, Action::AdvanceScript).as_deref(), Some("get a"));

    world.start_query(90.0, 1, Kind::Get, "a");
    world.finish_query(90.1, 1, 3, 0);
    for seconds in [91.0, 92.0] {
        world.now = timestamp(seconds);
        assert_eq!(command_after(&mut world, Action::Tick), None);
    }
    assert_eq!(command_after(&mut world, Action::AdvanceScript).as_deref(), Some("pause"));
}

#[test]
fn slide_directive_shows_caption_until_enter() {
    let mut world = demo_network(10).with_script(&["# Read this first.", "#! slide", "# Now fetch it.", "get a"]);
    let slide = world.screen(80, 24);
    assert_shows(&slide, "Read this first.");
    assert_shows(&slide, "press Enter to continue");
    assert_hides(&slide, "Now fetch it.");

    assert_eq!(command_after(&mut world, Action::AdvanceScript), None);
    let next = world.screen(80, 24);
    assert_hides(&next, "Read this first.");
    assert_shows(&next, "Now fetch it.");
    assert_eq!(world.ui.suggested_script_line(), Some("get a"));
}

#[test]
fn first_command_takes_enter_from_the_tour() {
    assert!(tour().with_typed("theme dark").after(Action::Submit).ui.is_tour_offered());
    let mut world = tour().after(Action::Paste("closest tea".to_owned())).after(Action::Submit);
    world.press(crossterm::event::KeyCode::Enter);
    assert!(world.ui.active_script().is_none());

    assert_shows(&world.clone().at_prompt().screen(80, 24), "tour starts the tour");
    assert_hides(&world.with_pane(Pane::Peers).screen(80, 24), "the tour");
}

#[test]
fn click_on_keyspace_figure_opens_no_page() {
    let mut world = tour();
    let target = *world.drawn(80, 24).click_target_at(50, 12).expect("the Queries pane should be clickable");
    world.perform(Action::Click(target));
    assert_eq!(world.ui.top_page(), None);
}

#[test]
fn paused_lesson_shows_the_normal_screen() {
    let script = Some(Script::lesson("# Look.\nquiz holders How many?", None));
    let lesson = lookups::scored().with_options(UiOptions { script, ..UiOptions::default() });
    let playing = lesson.screen(200, 40);
    let paused = lesson.after(Action::Paste("closest tea".to_owned())).after(Action::Submit).screen(200, 40);

    assert_shows(&paused, "Lesson paused.");
    assert_hides(&paused, "How many?");
    for text in ["time  result", "stored on 20 peers"] {
        assert_hides(&playing, text);
        assert_shows(&paused, text);
    }
}

#[test]
fn bucket_of_the_key_is_not_marked_while_a_guess_is_due() {
    for (next_line, is_marked) in [("guess", false), ("peers", true)] {
        let mut world = demo_network(NODE_COUNT).with_script(&["closest tea", next_line]);
        world.apply(69.0, Event::Paused);
        world.perform(Action::AdvanceScript);
        world.perform(Action::Tick);
        world.start_query(90.0, 1, Kind::Closest, "tea");
        let table = world.after(Action::Tick).draw(120, 40, &Theme::color()).pane_text(Pane::Buckets);
        assert_eq!(table.contains('◆'), is_marked, "{table}");
    }
}

#[test]
fn listing_gives_way_to_the_figure_of_the_next_caption() {
    let after_changes = |directive: &str| {
        let script = ["changes", "# Look.", directive, "#! slide"];
        let mut world = lookups::scored().at_prompt().with_script(&script);
        world.press(crossterm::event::KeyCode::Enter);
        world
    };
    assert_shows(&after_changes("#! show xor").screen(120, 40), "XOR distance");
    assert!(after_changes("").ui.top_page().is_some());
}

#[test]
fn list_of_copies_names_the_attackers_that_are_closer() {
    let mut world = showing_figure("copies");
    let sybils = world.demo.closest(&Key::new("greeting").position(), 2, None);
    world.demo.set_roles(&Arc::new(NodeRoles { sybils, ..NodeRoles::default() }));

    let screen = world.screen(200, 50);
    assert_shows(&screen, "2 attackers are closer. Each of the 20 closest honest nodes has a copy.");
    assert_eq!(
        screen.lines().filter(|line| line.contains("□ no copy") && line.contains("sybil")).count(),
        2,
        "{screen}"
    );
}
