//! A lecture with `--present`, live and as a recording, given with the keys of a presenter's remote control.

use super::*;

/// The presenter's key that goes on: `PageDown`.
const ON: &str = "\x1b[6~";

const LECTURE: &str = "\
    #!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7\n\
    # Where is it stored?\n\
    put greeting hello\n\
    # Now half of them stop.\n\
    kill holders:half:greeting\n\
    # The end.\n";

/// Presses a key until this is shown. One press too many would run the next command, so each waits for the one before.
fn press_until(session: &mut Session, key: &str, words: &str) {
    let deadline = Instant::now() + TIME_LIMIT;
    let screen = |session: &Session| lessons::without_digits(&session.text());
    loop {
        let text = lessons::settled(|| screen(session));
        if text.contains(&lessons::without_digits(words)) {
            return;
        }
        assert!(Instant::now() < deadline, "no {words:?} in\n{}", session.contents());
        // The next caption may follow a running step without a key. In a replay, the screen does not change.
        let runs = text.contains("and wait for") || text.contains("You sent the value");
        if runs && lessons::changes(|| screen(session), &text) {
            continue;
        }
        session.type_keys(key);
        lessons::changes(|| screen(session), &text); // without an effect, the key came too early
    }
}

/// Starts a lecture with this script in a folder, with further arguments.
fn start(folder: &TempDir, script: &str, arguments: &[&str]) -> Session {
    let file = folder.path().join("lecture.kad");
    fs::write(&file, script).expect("the folder is new");
    let file = file.to_str().expect("is text");
    Session::start(&[&["demo", "--script", file, "--present", "--latency", "0"], arguments].concat())
}

#[test]
fn lecture_and_its_recording_go_on_with_presenter_keys_and_show_results() {
    let folder = tempfile::tempdir().expect("a folder");
    let recording = folder.path().join("lecture.jsonl");
    let recording = recording.to_str().expect("is text");
    let mut live = start(&folder, LECTURE, &["--record", recording]);
    live.wait_for("Where is it stored?");
    press_until(&mut live, ON, "Now half of them stop.");
    live.wait_for("put greeting: acknowledged by 4 of 4");
    press_until(&mut live, ON, "The end.");
    live.wait_for("✓ stopped n");
    live.type_keys("quit\r");
    live.end();

    for key in [ON, "\r"] {
        let mut replay = Session::start(&["replay", recording, "--present"]);
        replay.wait_for("Where is it stored?");
        replay.wait_for("This is what @ knows now."); // without a key
        replay.type_keys(key);
        replay.wait_for("put greeting  paused");
        press_until(&mut replay, key, "Now half of them stop.");
        replay.wait_for("put greeting: acknowledged by 4 of 4");
        press_until(&mut replay, key, "The end.");
        replay.wait_for("✓ stopped n");
        assert!(!replay.shows("F2 "), "only the picture is shown: {}", replay.contents());
        replay.type_keys("quit\r");
        replay.end();
    }
}

/// What the room answered, and what it was to guess, must not be lost if the rehearsal is shown instead.
#[test]
fn recording_of_lecture_shows_answers_but_no_next_step_to_guess() {
    let folder = tempfile::tempdir().expect("a folder");
    let recording = folder.path().join("lecture.jsonl");
    let recording = recording.to_str().expect("is text");
    let question = "quiz holders How many nodes have it?\n# Now look for it.\nclosest tea\n# Which are next?\nguess\n";
    let script = LECTURE.replace("# Now half of them stop.\n", question);
    let mut live = start(&folder, &script, &["--record", recording]);
    live.wait_for("Where is it stored?");
    press_until(&mut live, ON, "How many nodes have it?");
    press_until(&mut live, ON, "). Now look for it.");
    press_until(&mut live, ON, "Which nodes does the next step ask?");
    press_until(&mut live, ON, "The end.");
    live.type_keys("quit\r");
    live.end();

    let mut replay = Session::start(&["replay", recording, "--present"]);
    replay.wait_for("Where is it stored?");
    press_until(&mut replay, ON, "How many nodes have it?");
    press_until(&mut replay, ON, "). Now look for it.");
    press_until(&mut replay, ON, "Which are next?");
    replay.wait_for("closest tea  paused");
    assert!(!replay.shows("▸n"), "the next nodes are shown: {}", replay.contents());
    press_until(&mut replay, ON, "The end.");
    replay.type_keys("quit\r");
    replay.end();
}

/// A remote control has no Esc.
#[test]
fn page_for_question_is_large_and_presenter_key_goes_on() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut session = start(&folder, LECTURE, &[]);
    session.wait_for("Where is it stored?");
    press_until(&mut session, ON, "Now half of them stop.");
    for (command, shown) in [("buckets", "Routing table"), ("copies greeting", "Copies")] {
        session.type_keys(&format!("{command}\r"));
        session.wait_for(shown);
        assert!(!session.shows("F2 "), "only the page is shown: {}", session.contents());
    }
    session.wait_for("held by 4 of the 4 closest"); // so that `kill` need not wait for it
    press_until(&mut session, ON, "The end.");
    session.wait_for("✓ stopped n");
    assert!(!session.shows("Copies"), "{}", session.contents());
    session.type_keys("quit\r");
    session.end();
}

#[test]
fn presenter_key_leaves_guess_and_makes_step() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = LECTURE.replace("put greeting hello\n", "put greeting hello\n# Which are next?\nguess\n");
    let mut session = start(&folder, &script, &[]);
    session.wait_for("Where is it stored?");
    press_until(&mut session, ON, "Which nodes does the next step ask?");
    assert!(!session.shows("F2 "), "only what is to be guessed is shown: {}", session.contents());
    session.type_keys(ON);
    session.wait_for("step 1");
    press_until(&mut session, ON, "Now half of them stop.");
    press_until(&mut session, ON, "The end.");
    press_until(&mut session, ON, "the script has ended");
    session.type_keys("quit\r");
    session.end();
}
