//! The guided tour of `demo`.

use super::playback::{Invitation, ScriptState, advance, wait_for_invitation};
use crate::{
    common::{
        SESSION_TIMEOUT,
        process::KADSCOPE_BIN,
        terminal::{Terminal, key, pty_size},
        wait::Deadline,
    },
    ui::pty::{
        PANE_TITLES,
        terminal::layout::{count_visible_peers, visible_buckets},
    },
};

/// A part of each caption of the tour, in order.
const CAPTIONS: [&str; 10] = [
    FIRST_CAPTION,
    "How do you get there?",
    "so quickly?",
    "sorted around you",
    "Every node has such buckets",
    "Can a different node find",
    "stop two of the nodes",
    "Can you still find the value?",
    "The value survived",
    LAST_CAPTION,
];
pub(super) const FIRST_CAPTION: &str = "yet you can find any value";
const LAST_CAPTION: &str = "That was the tour";
const OFFER_NOTICE: &str = "tour starts the tour";
const PAUSED_NOTICE: &str = "Tour paused.";
const MAX_PRESSES: usize = 25;

#[derive(Default)]
struct TourLog {
    captions: Vec<&'static str>,
    /// The state before each press of Enter.
    states: Vec<ScriptState>,
}

/// Starts the tour in a window of 120x36.
fn start_tour(nodes: &str, seed: &str) -> Terminal {
    let session = Terminal::start_with_size(
        pty_size(36, 120),
        KADSCOPE_BIN,
        &["demo", nodes, "--k", "4", "--seed", seed, "--latency", "0"],
        &[],
    );
    session.wait_for(&format!("demo, {nodes} nodes"));
    session
}

/// Presses Enter until the last caption appears. `on_caption` is called with the number of each new caption.
fn play_tour(mut session: Terminal, on_caption: impl Fn(&mut Terminal, usize)) -> TourLog {
    let mut log = TourLog::default();
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        assert!((1..=2).contains(&state.caption_lines.len()), "{}", session.contents());
        // The chart of the `get` takes the place of all panes.
        let is_about_get =
            ["Can you still find", "The value survived"].iter().any(|text| state.caption().contains(text));
        if is_about_get && !session.contents().contains("F2 Peers") {
            let screen = session.contents();
            assert!(screen.contains("“greeting”: ") || screen.contains("“message”: "), "{screen}");
        } else {
            assert_shows_all_panes(&session);
        }
        session.assert_hides("You knew ");

        let caption = CAPTIONS.into_iter().find(|caption| state.caption().contains(caption));
        if let Some(caption) = caption
            && log.captions.last() != Some(&caption)
        {
            log.captions.push(caption);
            if caption == LAST_CAPTION {
                session.quit();
                return log;
            }
            on_caption(&mut session, log.captions.len());
            continue;
        }

        advance(&mut session, &state);
        log.states.push(state);
        assert!(log.states.len() <= MAX_PRESSES, "the tour is too long: {:#?}", log.states);
    }
}

fn assert_tour_is_complete(nodes: &str, seed: &str) {
    let log = play_tour(start_tour(nodes, seed), |_, _| {});
    assert_eq!(log.captions, CAPTIONS, "seed {seed}");
    let steps = log.states.iter().filter(|state| state.invitation == Some(Invitation::Step)).count();
    assert!((2..=10).contains(&steps), "seed {seed}: {steps} steps");
}

#[track_caller]
fn assert_shows_all_panes(session: &Terminal) {
    for title in PANE_TITLES {
        session.assert_shows(title);
    }
}

/// Runs a command that the tour did not suggest, and checks that the card gives way to one line.
fn pause_tour(session: &mut Terminal, key: &str) {
    let notice = if session.unwrapped_text().contains(FIRST_CAPTION) { OFFER_NOTICE } else { PAUSED_NOTICE };
    session.run(&format!("closest {key}"), &format!("closest {key}: "));
    session.assert_shows(notice);
    session.assert_hides("╭ Tour");
    assert_shows_all_panes(session);
}

#[test]
fn first_screen_shows_all_four_panes() {
    for window in [pty_size(24, 80), pty_size(36, 120)] {
        let session = Terminal::start_with_size(window, KADSCOPE_BIN, &["demo", "--seed", "7"], &[]);
        session.wait_for("demo, 200 nodes");
        session.wait_for_wrapped(FIRST_CAPTION);
        assert_shows_all_panes(&session);
        session.quit();
    }
}

#[test]
fn tour_takes_at_most_25_presses_with_captions_of_two_lines() {
    assert_tour_is_complete("200", "7");
}

#[test]
fn lines_below_the_tree_mark_every_asked_node_until_the_switch() {
    play_tour(start_tour("200", "43"), |session, number| {
        let screen = session.contents();
        let hop_lines = screen.lines().filter_map(|line| line.split_once("├ ").or(line.split_once("╰ 3 ")));
        let marks: usize = hop_lines.map(|(_, line)| line.matches('●').count()).sum();
        let expected = match CAPTIONS[number - 1] {
            "so quickly?" => {
                session.wait_for_wrapped("You asked only 9 of");
                9
            }
            "Every node has such buckets" | "Can a different node find" => 9,
            _ => 0,
        };
        assert_eq!(marks, expected, "{screen}");
    });
}

#[test]
fn lines_keep_their_responses_while_the_leaves_point_to_the_next_step() {
    let mut session = start_tour("200", "43");
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(&session);
        if state.caption().contains("have all responded") {
            break;
        }
        advance(&mut session, &state);
    }

    let screen = session.contents();
    let hop_lines = screen.lines().filter_map(|line| line.split_once("├ ").or(line.split_once("╰ 3 ")));
    let marks: String = hop_lines.flat_map(|(_, line)| line.matches(['●', '▸'])).collect();
    assert_eq!(marks, "●".repeat(9), "{screen}");
    assert!(screen.lines().any(|line| line.matches('▸').count() == 4), "{screen}");
    session.quit();
}

#[test]
fn conclusion_says_why_put_stores_several_copies() {
    play_tour(start_tour("200", "43"), |session, number| {
        if CAPTIONS[number - 1] == "The value survived" {
            session.wait_for_wrapped(
                "Two holders are gone (×), but the other two still had it (■). That is why put stores 4",
            );
        }
    });
}

#[test]
fn own_command_pauses_tour_and_enter_continues_it() {
    let log = play_tour(start_tour("60", "7"), |session, number| {
        pause_tour(session, &format!("other{number}"));
        session.type_line(if number == 1 { "tour" } else { "" });
        session.wait_for_wrapped(CAPTIONS[number - 1]);
        session.assert_hides(PAUSED_NOTICE);
    });
    assert_eq!(log.captions, CAPTIONS);
}

#[test]
fn continued_tour_shows_its_own_lookup_again() {
    play_tour(start_tour("60", "7"), |session, number| {
        if CAPTIONS[number - 1] == "The value survived" {
            pause_tour(session, "other");
            session.assert_shows("“other”");
            session.type_keys(key::ENTER);
            session.wait_for_wrapped(CAPTIONS[number - 1]);
            session.assert_shows("“greeting”");
        }
    });
}

#[test]
fn suggested_command_continues_paused_tour() {
    let log = play_tour(start_tour("60", "7"), |session, number| {
        if session.contents().contains("get greeting   (press") {
            pause_tour(session, &format!("other{number}"));
            session.type_line("get greeting");
            session.wait_for_wrapped(CAPTIONS[number]);
            session.assert_hides(PAUSED_NOTICE);
        }
    });
    assert_eq!(log.captions, CAPTIONS);
}

/// The commands are typed at once, either as early as possible or after the first screen is complete.
#[test]
fn readme_commands_give_their_results_on_normal_screen() {
    for marker in ["n0>", "your hash"] {
        let mut session = Terminal::start(&["demo"]);
        session.wait_for(marker);
        session.type_keys("put color blue\rget color\r");
        session.wait_for("get color: blue (found here and at ");

        session.assert_hides("PAUSED");
        session.assert_hides("╭ Tour");
        assert_shows_all_panes(&session);
        let screen = session.contents();
        assert!(count_visible_peers(&screen) >= 3, "{screen}");
        assert!(visible_buckets(&screen).len() >= 5, "{screen}");

        // The result of `get` has pushed this one out of the Command pane.
        session.run("log", "put color: acknowledged by 4 of 4 peers");
        session.quit();
    }
}

#[test]
fn get_typed_during_tour_waits_for_put_of_same_key() {
    let mut session = Terminal::start(&["demo", "60", "--seed", "7", "--latency", "100ms"]);
    session.wait_for_wrapped(FIRST_CAPTION);
    session.run("", "put greeting hello   (press Enter to run it");
    session.type_keys("put greeting hello\rget greeting\r");
    session.type_keys(key::F5);
    session.wait_for("get greeting: hello (found here and at 20 peers");
    session.quit();
}

/// Plays the tour in a network, or in its own if that network opens without it. Returns which it was.
fn opens_with_tour(nodes: usize, k: usize) -> bool {
    let args = ["demo", &nodes.to_string(), "--k", &k.to_string(), "--seed", "7", "--latency", "0"];
    let mut session = Terminal::start_with_size(pty_size(36, 120), KADSCOPE_BIN, &args, &[]);
    session.wait_for(&format!(" nodes · k {k} "));
    session.wait_for("n0>");
    let has_tour = session.contents().contains("╭ Tour");
    if !has_tour {
        session.run("tour", "press Enter to start the tour");
        session.type_keys(key::ENTER);
        session.wait_for("demo, 200 nodes · k 4");
    }
    assert_eq!(play_tour(session, |_, _| {}).captions, CAPTIONS, "{args:?}");
    has_tour
}

#[test]
fn tour_offers_its_own_network_where_it_would_fail() {
    assert!(!opens_with_tour(5, 4));
    assert!(!opens_with_tour(60, 2));
}

mod slow {
    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn enter_finishes_the_tour_wherever_it_is_offered() {
        for k in [4, 20] {
            for nodes in (k + 1..=k + 4).chain([2 * k + 1, 200, 100_000]) {
                assert_eq!(super::opens_with_tour(nodes, k), nodes > 2 * k);
            }
        }
    }
    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn tour_is_complete_with_ten_seeds() {
        // A default test plays seed 7.
        for seed in (1..=10).filter(|seed| *seed != 7) {
            super::assert_tour_is_complete("200", &seed.to_string());
        }
    }
}

#[test]
fn readme_commands_show_every_holder_by_name_in_a_small_window() {
    let mut session = Terminal::start_with_size(pty_size(24, 80), KADSCOPE_BIN, &["demo"], &[]);
    session.wait_for("You know only 25");
    session.type_keys("put color blue\r");
    session.wait_for("put color = blue → stored on 4 peers");
    session.wait_for_screen("four holders with names", |screen| screen.matches("■ n").count() == 4);
    session.assert_shows(OFFER_NOTICE);
    assert_shows_all_panes(&session);
    session.type_keys("get color\r");
    session.wait_for("blue (found");
    session.wait_for_screen("four holders in a tree with names", |screen| {
        screen.matches("■ n").count() == 4 && screen.contains("hop 2") && screen.contains("get color → “blue”")
    });
    session.assert_shows(OFFER_NOTICE);
    session.terminate();
}

#[test]
fn tour_offers_to_start_over_only_if_its_own_key_is_stored() {
    let mut session = start_tour("200", "43");
    session.run("put color blue", "put color: acknowledged");
    session.type_line("tour");
    session.wait_for_wrapped(FIRST_CAPTION);

    session.run("put greeting hello", "put greeting: acknowledged");
    session.type_line("tour");
    session.wait_for("You have already stored the tour's key");
    session.wait_for("press Enter to start over");
    session.type_keys(key::ENTER);
    session.wait_for_wrapped(FIRST_CAPTION);
    session.run("", "□ closest");

    session.run("put greeting other", "put greeting: acknowledged");
    session.run("", "You have already stored the tour's key");
    session.terminate();
}

#[test]
fn typing_the_suggested_put_advances_the_tour() {
    let mut session = start_tour("200", "43");
    session.run("", "put greeting hello   (press");
    session.type_line("put greeting hello");
    session.wait_for_wrapped("so quickly?");
    session.terminate();
}

#[test]
fn tour_can_be_played_after_the_commands_of_the_readme() {
    let mut session = start_tour("200", "43");
    session.type_keys("put color blue\rbe far:1\rget color\r");
    session.wait_for("get color: blue (found at 4 peers");
    session.type_line("be n0");
    session.run("tour", "n0>  press Enter to continue");
    session.wait_for("◂ your hash");
    assert_eq!(play_tour(session, |_, _| {}).captions, CAPTIONS);
}

#[test]
fn counts_of_neighboring_piles_do_not_touch() {
    let session = Terminal::start_with_size(pty_size(30, 120), KADSCOPE_BIN, &["demo"], &[]);
    session.wait_for("You know only 25");
    session.wait_for("94 nodes");
    session.wait_for("Enter tour");
    for digit in 1..=9 {
        session.assert_hides(&format!("nodes {digit}"));
    }
}
