//! Typing, pasting and the mouse.

use serde_json::Value;
use vt100::MouseProtocolMode;

use crate::{
    common::{
        terminal::{MouseButton, Terminal, key, lock},
        wait::wait_until,
    },
    ui::pty::read_file,
};

#[test]
fn explorer_shows_typed_command_and_result() {
    let mut session = Terminal::start_small_demo();
    session.type_keys("put greeting hello");
    session.wait_for("put greeting hello");
    session.type_keys(key::ENTER);
    session.wait_for("acknowledged by");
    session.quit();
}

#[test]
fn mouse_selects_opens_scrolls_and_can_be_disabled() {
    const SELECTED_ROW: &str = "›○ n4 ";

    let mut session = Terminal::start_small_demo();
    wait_until(|| session.mouse_mode() == MouseProtocolMode::PressRelease, || "mouse input is off".to_owned());
    session.wait_for("Routing table · 11");
    session.type_keys("get a");
    session.use_mouse(MouseButton::Left, session.locate(" n4 "));
    session.use_mouse(MouseButton::Left, session.locate(SELECTED_ROW));
    session.wait_for("Peer n4 ");
    session.wait_for("n0> get a");

    // Esc closes the page, but keeps the typed line.
    session.type_keys(key::ESC);
    let row = session.locate(SELECTED_ROW);
    session.assert_shows("n0> get a");
    session.use_mouse(MouseButton::WheelUp, row);
    session.wait_until_hidden(SELECTED_ROW);

    session.type_keys(key::CTRL_C);
    session.type_line("mouse off");
    wait_until(|| session.mouse_mode() == MouseProtocolMode::None, || "mouse input is still on".to_owned());
    assert!(!lock(&session.output).reports_focus());
    session.type_line("mouse on");
    session.quit();
}

#[test]
fn history_search_finds_line_by_substring() {
    let mut session = Terminal::start_small_demo();
    session.run("get needle", "get needle: not found");
    session.type_line("help");
    session.type_keys(key::CTRL_R);
    session.type_keys("eedl");
    session.wait_for("history: eedl");
    session.type_keys(key::ENTER);
    session.wait_for("n0> get needle");
    session.type_keys(key::CTRL_C);
    session.quit();
}

#[test]
fn lines_typed_at_once_run_in_order() {
    let mut session = Terminal::start_small_demo_with(&["--record", "all.jsonl"], &[]);
    let lines: Vec<String> = (0..400).map(|index| format!("remove key{index}")).collect();
    session.type_line(&lines.join("\r"));

    let recording = || read_file(&session.home, "all.jsonl");
    wait_until(
        || recording().matches(r#""event":"command_finished""#).count() >= lines.len(),
        || format!("some commands did not run:\n{}", session.contents()),
    );
    let recorded_lines: Vec<Value> = recording()
        .lines()
        .map(|line| serde_json::from_str::<Value>(line).expect("the line should be JSON"))
        .filter(|event| event["event"] == "command")
        .map(|event| event["line"].clone())
        .collect();
    assert_eq!(recorded_lines, lines);
    session.terminate();
}

#[test]
fn pasted_lines_run_one_by_one() {
    let mut session = Terminal::start_small_demo();
    session.paste("put a b\nget a\nclosest a\n");
    session.wait_for("3 pasted lines left");
    session.assert_shows("put a b");
    session.assert_hides("get a ");
    for expected in ["2 pasted lines left", "get a: b (found", "closest a: 11 found"] {
        session.type_keys(key::ENTER);
        session.wait_for(expected);
    }
    session.quit();
}

#[test]
fn pasted_lines_about_same_key_run_one_after_another() {
    let mut session = Terminal::start(&["demo", "30", "--k", "4", "--expert", "--seed", "7", "--latency", "100ms"]);
    session.wait_for("demo, 30 nodes");
    session.paste("# my homework\nput a b\n```\nkill holders:2:a\nget a\n");
    session.type_keys(&key::ENTER.repeat(3));
    session.wait_for_in_any_frame("`get a` will run after `kill holders:2:a` finishes");
    session.wait_for("get a: b (found here and at 2 ");
    session.wait_until_hidden("will run after");
    session.type_line("# a note");
    session.quit();
}

#[test]
fn queued_command_is_shown_until_it_starts() {
    let mut session = Terminal::start(&["demo", "30", "--expert", "--seed", "7"]);
    session.wait_for("demo, 30 nodes");
    // The put waits for the silent nodes until it times out.
    session.type_line("kill --silent n1-n29");
    session.type_line("put a b");
    session.type_line("get a");
    session.type_line("quorum 2");
    session.wait_for("> quorum 2");
    session.wait_for("`get a` will run after `put a b` finishes");

    // Commands do not wait for each other while queries are paused.
    session.type_line("pause");
    session.wait_until_hidden("will run after");
    session.quit();
}

/// In tmux and over slow connections, Esc and the next key arrive together.
#[test]
fn escape_followed_at_once_by_command_closes_and_runs_it() {
    // Without colors, the focused pane has a thick border.
    let mut session = Terminal::start_small_demo_with(&[], &[("NO_COLOR", "1")]);
    let places = [("?", "Esc close"), (key::F2, "┏ F2 Peers"), ("/n3", "/n3")];
    for (index, (keys, marker)) in places.into_iter().enumerate() {
        let commands = [
            (format!("put key{index} value"), format!("put key{index}: acknowledged")),
            (format!("get key{index}"), format!("get key{index}: value")),
        ];
        for (line, result) in commands {
            session.type_keys(keys);
            session.wait_for(marker);
            session.run(&format!("{}{line}", key::ESC), &result);
            session.wait_until_hidden(marker);
            session.assert_hides("PAUSED");
        }
    }
    session.quit();
}

/// A screen reader reads every change on a terminal aloud.
#[test]
fn run_never_rewrites_lines_when_commands_are_typed() {
    let mut session = Terminal::start(&["run", "--demo", "3", "-"]);
    session.wait_for("type a command");
    // The progress line appears only if the program gets to run between the first second and the end of the wait.
    session.run("wait 7s", "ok: waited 7s");
    session.assert_shows("kadscope: wait 7s …");
    assert!(!session.bytes().contains(&0x1b), "{}", session.contents());
    session.quit();
}

#[test]
fn log_shows_a_change_that_was_made_from_another_node() {
    let mut session = Terminal::start_small_demo();
    session.run("partition n5-n8", "partitioned into 2");
    session.run("be n1", "n1>");
    session.run("heal", "the partition has ended");
    session.run("be n0", "n0>");
    session.run("log", "Notices, newest first");
    session.wait_for("the partition has ended");
    session.terminate();
}

#[test]
fn click_that_focuses_the_window_does_nothing_else() {
    let mut session = Terminal::start_small_demo();
    let label = session.locate("F5 Log");
    assert!(lock(&session.output).reports_focus());
    let place = format!("{};{}", label.column, label.row);
    session.type_keys(&format!("\x1b[I\x1b[<0;{place}M\x1b[<0;{place}mget a"));
    session.wait_for("n0> get a");
    session.assert_hides("╭ F5 Log");

    session.use_mouse(MouseButton::Left, label);
    session.wait_for("╭ F5 Log");
    session.terminate();
}

#[test]
fn click_on_a_result_focuses_the_prompt() {
    let mut session = Terminal::start_small_demo();
    session.run("put a b", "put a: acknowledged");
    session.type_keys(key::F2);
    session.wait_for("Esc back");
    session.use_mouse(MouseButton::Left, session.locate("put a: acknowledged"));
    session.wait_until_hidden("Esc back");
    session.assert_shows("↑↓ history");
    session.quit();
}

#[test]
fn right_and_middle_clicks_say_how_to_paste() {
    let mut session = Terminal::start_small_demo();
    for (button, typed, line) in [(1, "get a", "n0> get a"), (2, "b", "n0> get ab")] {
        session.type_keys(typed);
        session.wait_for(line);
        session.assert_hides("hold Shift");
        session.type_keys(&format!("\x1b[<{button};1;1M\x1b[<{button};1;1m"));
        session.wait_for("paste, hold Shift");
        session.assert_shows(line);
    }
    session.terminate();
}

#[test]
fn key_directly_after_esc_counts_as_alt() {
    // crossterm reads these as one Esc, just as it does an escape character that was written alone.
    const ALT: &str = "\x1b\x1b";

    let mut session = Terminal::start_small_demo();
    session.type_keys(&format!("put a one two{ALT}\x7f{ALT}bn{ALT}5"));
    session.wait_for("╭ F5 Log");
    session.assert_shows("n0> put a none  ");
    session.terminate();
}

#[test]
fn enter_restores_a_wiped_terminal_without_erasing_it() {
    let mut session = Terminal::start_small_demo();
    session.wait_for("Routing table · 11");
    let start = session.bytes().len();
    lock(&session.output).terminal.process(b"\x1b[2J");
    session.type_keys(key::ENTER);
    session.wait_for("F3 Routing table · 11");
    session.wait_for(" kadscope  n0");

    let written = String::from_utf8_lossy(&session.bytes()[start..]).into_owned();
    for erase in ["\x1b[2J", "\x1b[J", "\x1b[2K", "\x1b[K"] {
        assert!(!written.contains(erase), "{erase:?}");
    }
    session.quit();
}
