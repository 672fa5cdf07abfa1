//! Commands that the tour and the lessons did not suggest.

use super::{
    lessons::{move_on, play_until},
    playback::{Invitation, wait_for_invitation},
    tour::FIRST_CAPTION,
};
use crate::{
    common::{
        temp_dir,
        terminal::{Terminal, key},
    },
    ui::pty::path_in,
};

/// Stops the nodes that hold the value or are about to, and checks that the next caption says so.
fn stop_holders(session: &mut Terminal) {
    session.run("kill closest:4:greeting", "interrupted: you stopped nodes");
    // This adds the publisher, unless it is the selected node.
    session.type_line("kill holders:all:greeting");
    session.run("", "press Enter to start over");
    session.wait_for_wrapped("You stopped nodes, so the rest of the");
    session.wait_for_wrapped("Press Enter to start over in a fresh network, or Esc to keep exploring");
}

#[test]
fn tour_starts_over_in_a_fresh_network_with_the_same_options() {
    let folder = temp_dir();
    let log = path_in(&folder, "log.txt");
    let mut session = Terminal::start(&["demo", "60", "--seed", "7", "--latency", "0", "--expert", "--log", &log]);
    session.wait_for("demo, 60 nodes");
    session.type_line("tour");
    play_until(&mut session, "stop two of the nodes");
    stop_holders(&mut session);
    session.type_keys(key::ENTER);
    session.wait_for_wrapped(FIRST_CAPTION);
    session.wait_for("n0 · demo, 60 nodes");
    session.quit();
}

#[test]
fn tour_among_the_liars_of_a_lesson_offers_a_fresh_network() {
    let mut session = Terminal::start(&["learn", "attack", "--latency", "0"]);
    play_until(&mut session, "How many nodes actually hold it");
    session.run("1", "confirmed the value");
    play_until(&mut session, "Can a lookup get past the liars");
    session.type_line("tour");
    session.wait_for_wrapped(FIRST_CAPTION);
    loop {
        let state = wait_for_invitation(&session);
        assert!(!state.caption().contains("The value survived"), "{}", session.contents());
        if state.caption().contains("You got an unexpected result") {
            break;
        }
        move_on(&mut session, &state);
    }
    session.type_keys(key::ENTER);
    session.wait_for_wrapped(FIRST_CAPTION);
    session.assert_hides("liars");
    session.quit();
}

#[test]
fn q_on_a_page_says_that_it_quits_and_how_to_close_the_page() {
    let mut session = Terminal::start_small_demo();
    session.type_keys(key::F5);
    session.type_keys("q");
    session.wait_for("Enter quits kadscope; Esc closes this page");
    session.type_keys(key::ESC);
    session.wait_for(">  put KEY VALUE");
    session.type_line("q");
    session.assert_succeeds();
}

#[test]
fn demo_lists_the_lessons_and_starts_one() {
    let mut session = Terminal::start_small_demo();
    session.run("learn", "Type `learn NAME`");
    session.run("learn cop\t", "Lesson: copies");
    session.quit();
}

#[test]
fn next_lesson_keeps_the_recording_and_the_mouse_setting() {
    let folder = temp_dir();
    let recording = path_in(&folder, "session.jsonl");
    let mut session = Terminal::start_small_demo();
    session.run(&format!("record {recording}"), "recording to");
    session.run("mouse off", "mouse off:");
    session.run("learn copies", "Lesson: copies");
    session.wait_for(" REC ");
    assert_eq!(session.mouse_mode(), vt100::MouseProtocolMode::None);
    session.quit();

    let events = std::fs::read_to_string(&recording).expect("failed to read the recording");
    assert!(events.contains("finds the 4 nodes closest to the key"));
}

mod slow {
    use super::*;

    fn stop_holders_at_each_step(arguments: &[&str]) {
        const MAX_STEPS: usize = 30;

        let mut session = Terminal::start(&[arguments, &["--latency", "0"]].concat());
        // Before the first Enter, a demo only offers its tour, which a command then closes.
        for step in usize::from(arguments[0] == "demo")..MAX_STEPS {
            let mut state = wait_for_invitation(&session);
            for _ in 0..step {
                move_on(&mut session, &state);
                state = wait_for_invitation(&session);
                if state.invitation == Some(Invitation::StartNextLesson) {
                    return session.quit();
                }
            }
            stop_holders(&mut session);
            session.run(
                "",
                if arguments[0] == "learn" { "put greeting hello   (press Enter" } else { "Enter to continue" },
            );
        }
        panic!("the script has more than {MAX_STEPS} steps");
    }

    #[test]
    #[ignore = "takes a minute: cargo test -- --ignored slow::"]
    fn tour_claims_no_success_after_its_holders_were_stopped() {
        stop_holders_at_each_step(&["demo", "--k", "4", "--seed", "43"]);
    }

    #[test]
    #[ignore = "takes a minute: cargo test -- --ignored slow::"]
    fn lesson_claims_no_success_after_its_holders_were_stopped() {
        stop_holders_at_each_step(&["learn", "copies"]);
    }
}
