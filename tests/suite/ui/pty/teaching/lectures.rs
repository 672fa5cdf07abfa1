//! Lectures with `--present`, live and recorded, controlled with the keys of a presenter's remote.

use std::time::Duration;

use tempfile::TempDir;

use super::playback::{ScriptState, wait_for_change, wait_until_stable};
use crate::{
    common::{
        SESSION_TIMEOUT, temp_dir,
        terminal::{Terminal, key},
        wait::Deadline,
    },
    ui::pty::{path_in, write_file},
};

/// A presenter's remote sends this key to go forward.
const FORWARD: &str = key::PAGE_DOWN;
/// After a query has ended, a script ignores keys for 400 ms. With `--present`, the screen does not show this.
const PAUSE_BETWEEN_PRESSES: Duration = Duration::from_millis(450);
const GUESS_QUESTION: &str = "Which peers does the next step query?";

const LECTURE: &str = "\
    #!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7\n\
    # Where is it stored?\n\
    put greeting hello\n\
    # Now half of them stop.\n\
    kill holders:half:greeting\n\
    # The end.\n";

/// Presses a key until the screen shows `text`. Each press waits for the last, as one too many would run a command.
#[track_caller]
fn press_until(session: &mut Terminal, key: &str, text: &str) {
    // Digits are ignored, because clocks change without a key press.
    let read = |session: &Terminal| session.unwrapped_text().replace(|character: char| character.is_ascii_digit(), "");
    let deadline = Deadline::start();
    loop {
        let screen = wait_until_stable(PAUSE_BETWEEN_PRESSES, || read(session));
        if screen.contains(text) {
            return;
        }
        deadline.check(|| format!("{text:?} is missing from\n{}", session.contents()));
        // On a busy machine, the screen can stand still in the middle of a step. A recording only moves with a key.
        let is_live = screen.contains("╭ Script ");
        if is_live && ScriptState::from_screen(&screen).is_query_busy() {
            continue;
        }
        session.type_keys(key);
        wait_for_change(&screen, || read(session));
    }
}

/// Steps through the query of a live script until the screen shows `text`.
///
/// The key is pressed only while the query waits for it. A press just after the query has ended would run a command.
#[track_caller]
fn step_until(session: &mut Terminal, key: &str, text: &str) {
    let mut last_row = None;
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        last_row = session.wait_for_value(&format!("a step or {text:?}"), |screen| {
            if screen.contains(text) {
                return Some(None);
            }
            let state = ScriptState::from_screen(screen);
            let needs_key = state.paused_query.is_some() && !state.is_query_busy() && state.paused_query != last_row;
            needs_key.then_some(state.paused_query)
        });
        if last_row.is_none() {
            return;
        }
        session.type_keys(key);
    }
}

fn start_lecture(folder: &TempDir, script: &str, arguments: &[&str]) -> Terminal {
    let path = write_file(folder, "lecture.kad", script);
    let session = Terminal::start(&[&["demo", "--script", &path, "--present", "--latency", "0"], arguments].concat());
    session.wait_for("Where is it stored?");
    session
}

fn replay_lecture(recording: &str) -> Terminal {
    let session = Terminal::start(&["replay", recording, "--present"]);
    session.wait_for("Where is it stored?");
    session
}

#[track_caller]
fn wait_for_paused_query(session: &Terminal, command: &str) {
    session.wait_for_screen(&format!("{command:?} to be paused"), |screen| {
        screen.lines().any(|line| line.contains(&format!("‖ {command} ")) && line.contains("paused"))
    });
}

/// Plays [`LECTURE`] from its first command to its end, and checks that each result is shown.
fn finish_lecture(mut session: Terminal, key: &str) {
    session.type_keys(key);
    wait_for_paused_query(&session, "put greeting");
    if session.contents().contains("╭ Script ") {
        step_until(&mut session, key, "Now half of them stop.");
    } else {
        press_until(&mut session, key, "Now half of them stop.");
    }
    session.wait_for("put greeting: acknowledged by 4 of 4");
    press_until(&mut session, key, "The end.");
    session.wait_for("✓ stopped n");
    session.assert_hides("F2 ");
    session.quit();
}

#[test]
fn lecture_and_its_recording_advance_with_presenter_keys_and_show_results() {
    let folder = temp_dir();
    let recording = path_in(&folder, "lecture.jsonl");
    finish_lecture(start_lecture(&folder, LECTURE, &["--record", &recording]), FORWARD);

    for key in [FORWARD, key::ENTER] {
        let mut replay = replay_lecture(&recording);
        // The node's buckets appear without a key press.
        replay.wait_for("○ in your table");
        if key == FORWARD {
            // The remote's blank-screen button must not skip what follows.
            replay.type_keys("......");
            replay.wait_for("> ......");
        }
        finish_lecture(replay, key);
    }
}

/// A remote has no Esc key.
#[test]
fn page_opened_during_lecture_fills_screen_and_presenter_key_closes_it() {
    let folder = temp_dir();
    let mut session = start_lecture(&folder, LECTURE, &[]);
    press_until(&mut session, FORWARD, "Now half of them stop.");
    for (command, title) in [("buckets", "Routing table"), ("copies greeting", "Copies")] {
        session.run(command, title);
        session.assert_hides("F2 ");
    }
    // Otherwise, `kill` would have to wait for `copies`.
    session.wait_for("held by 4 of the 4 closest");
    press_until(&mut session, FORWARD, "The end.");
    session.wait_for("✓ stopped n");
    session.assert_hides("Copies");
    session.quit();
}

#[test]
fn presenter_key_leaves_guess_and_makes_step() {
    let folder = temp_dir();
    let script = LECTURE.replace("put greeting hello\n", "put greeting hello\n# Which are next?\nguess\n");
    let mut session = start_lecture(&folder, &script, &[]);
    press_until(&mut session, FORWARD, GUESS_QUESTION);
    session.assert_hides("F2 ");
    session.type_keys(FORWARD);
    session.wait_for("3 responded");
    for text in ["Now half of them stop.", "The end.", "the script has ended"] {
        press_until(&mut session, FORWARD, text);
    }
    session.wait_for_wrapped("to start over in this network, or restart kadscope for a fresh one");
    session.quit();
}

#[test]
fn presenter_keys_discard_only_what_the_blank_screen_button_has_typed() {
    let folder = temp_dir();
    let mut session = start_lecture(&folder, LECTURE, &[]);
    session.type_keys(&format!("be{FORWARD} n1"));
    session.wait_for("be n1");
    session.type_keys(&format!("{}.b.{FORWARD}", key::CTRL_U));
    wait_for_paused_query(&session, "put greeting");
    session.assert_hides(".b.");
    session.quit();
}

mod slow {
    use super::*;

    /// A teacher may show the recording of a rehearsal, and the class should still get to answer and to guess.
    #[test]
    #[ignore = "plays a whole lesson: cargo test -- --ignored slow::"]
    fn recording_of_lecture_shows_answers_but_no_next_step_to_guess() {
        let folder = temp_dir();
        let recording = path_in(&folder, "lecture.jsonl");
        let questions =
            "quiz holders How many nodes have it?\n# Now look for it.\nclosest tea\n# Which are next?\nguess\n";
        let script = LECTURE.replace("# Now half of them stop.\n", questions);
        let mut live = start_lecture(&folder, &script, &["--record", &recording]);
        for text in ["How many nodes have it?", "). Now look for it.", GUESS_QUESTION, "The end."] {
            press_until(&mut live, FORWARD, text);
        }
        // The last caption is recorded only once the last command has started.
        live.wait_for("✓ stopped n");
        live.quit();

        let mut replay = replay_lecture(&recording);
        for text in ["How many nodes have it?", "). Now look for it.", "Which are next?"] {
            press_until(&mut replay, FORWARD, text);
        }
        wait_for_paused_query(&replay, "closest tea");
        replay.assert_hides("▸ n");
        press_until(&mut replay, FORWARD, "The end.");
        replay.quit();
    }
}
