//! Going back through the steps of the tour, a lesson or a lecture.

use super::{
    lessons::move_on,
    playback::{Invitation, ScriptState, wait_for_invitation},
};
use crate::{
    common::{
        SESSION_TIMEOUT, temp_dir,
        terminal::{BEGIN_FRAME, MouseButton, Position, Terminal, key},
        wait::Deadline,
    },
    ui::pty::{path_in, read_file, write_file},
};

/// Plays a script to its end, and returns each of its steps.
fn play(session: &mut Terminal) -> Vec<ScriptState> {
    let mut steps = Vec::new();
    let deadline = Deadline::after(SESSION_TIMEOUT);
    loop {
        deadline.check(|| session.contents());
        let state = wait_for_invitation(session);
        steps.push(state.clone());
        if state.invitation == Some(Invitation::StartNextLesson) {
            return steps;
        }
        move_on(session, &state);
    }
}

#[track_caller]
fn wait_for_step(session: &Terminal, expected: &ScriptState, steps_back: usize) {
    let marker = if steps_back == 0 { "Esc leave".to_owned() } else { format!("─ {steps_back} step") };
    session.wait_for(&marker);
    let shown = ScriptState::from_screen(&session.contents());
    assert_eq!(shown.caption(), expected.caption(), "{steps_back} steps back");
    assert_eq!(shown.paused_query, expected.paused_query, "{steps_back} steps back");
}

fn retrace(arguments: &[&str], ready_marker: &str, expected_commands: &[&str]) {
    let folder = temp_dir();
    let recording = path_in(&folder, "events.jsonl");
    let mut session = Terminal::start(&[arguments, &["--latency", "0", "--record", &recording]].concat());
    session.wait_for_wrapped(ready_marker);
    let steps = play(&mut session);

    for (steps_back, step) in steps.iter().rev().enumerate().skip(1) {
        session.type_keys(key::PAGE_UP);
        wait_for_step(&session, step, steps_back);
    }
    session.assert_hides("PageUp");

    session.resize(40, 150);
    for (steps_back, step) in steps.iter().rev().enumerate().rev().skip(1) {
        session.type_keys(if steps_back % 2 == 0 { key::PAGE_DOWN } else { key::ENTER });
        wait_for_step(&session, step, steps_back);
    }
    session.quit();

    let events = read_file(&folder, "events.jsonl");
    let commands: Vec<&str> = events
        .split("\"line\":\"")
        .skip(1)
        .filter_map(|rest| rest.split([' ', '"']).next())
        .filter(|name| !["pause", "step", "resume"].contains(name))
        .collect();
    assert_eq!(commands, expected_commands);
}

#[test]
fn tour_is_retraced_as_it_was_shown() {
    retrace(&["demo", "--k", "4", "--seed", "43"], "You know only 25 (○)", &["put", "be", "kill", "get"]);
}

#[test]
fn lesson_is_retraced_as_it_was_shown() {
    retrace(&["learn", "copies"], "hash of “", &["put", "kill", "be", "get", "kill", "get"]);
}

#[test]
fn typing_returns_a_lecture_to_the_present() {
    let folder = temp_dir();
    let path = write_file(&folder, "lecture.kad", "# Before: {nodes}.\nkill n3\n# After: {nodes}.\n");
    for options in [&[][..], &["--present"]] {
        let mut session = Terminal::start(&[&["demo", "12", "--script", &path], options].concat());
        session.wait_for("Before: 12.");
        session.run("", "After: 11.");
        session.assert_shows("PageUp previous");
        session.type_keys(key::PAGE_UP);
        session.wait_for("Before: 12.");
        session.type_keys("ge");
        session.wait_for("n0> ge");
        session.assert_shows("After: 11.");
        session.terminate();
    }
}

#[test]
fn mouse_loses_no_place_in_a_lecture() {
    const ON_PICTURE: Position = Position { column: 97, row: 15 };
    const MOUSE_HINT: &str = "mouse off";

    let folder = temp_dir();
    let path = write_file(&folder, "lecture.kad", "# Before: {nodes}.\nkill n3\n# After: {nodes}.\n");
    let mut session = Terminal::start(&["demo", "12", "--script", &path]);
    session.wait_for("Before: 12.");
    session.use_mouse(MouseButton::WheelDown, ON_PICTURE);
    session.run("", "After: 11.");

    session.type_keys(key::PAGE_UP);
    session.wait_for("Before: 12.");
    session.use_mouse(MouseButton::Right, ON_PICTURE);
    session.wait_for(MOUSE_HINT);
    session.assert_shows("Before: 12.");
    session.run("", "After: 11.");
    session.assert_hides(MOUSE_HINT);
}

#[test]
fn cursor_is_hidden_while_enter_rewrites_the_screen() {
    const HIDE_CURSOR: &str = "\x1b[?25l";
    const SHOW_CURSOR: &str = "\x1b[?25h";

    let mut session = Terminal::start_small_demo();
    let start = session.bytes().len();
    session.run("put color blue", "acknowledged");

    let output = String::from_utf8_lossy(&session.bytes()[start..]).into_owned();
    let rewrite = output.split(BEGIN_FRAME).find_map(|frame| frame.split_once(" kadscope "));
    let (before_logo, after_logo) = rewrite.expect("a frame has written the header again");
    assert!(before_logo.rfind(HIDE_CURSOR) > before_logo.rfind(SHOW_CURSOR), "{before_logo:?}");
    assert!(after_logo.contains(SHOW_CURSOR), "{after_logo:?}");
}
