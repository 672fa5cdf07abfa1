//! What the main screen shows in terminals of different sizes.

use crate::{
    common::{
        assertions::assert_facts,
        process::KADSCOPE_BIN,
        terminal::{Terminal, key, pty_size, unwrap_lines},
    },
    ui::pty::{PANE_TITLES, SMALL_DEMO},
};

/// Returns the rows of a pane in the left column, without its borders and its column headings.
fn left_pane_rows<'a>(screen: &'a str, title: &str) -> Vec<&'a str> {
    let lines = screen.lines().skip_while(|line| !line.contains(title)).skip(2);
    lines.map_while(|line| line.strip_prefix('│')?.split('│').next()).map(str::trim).collect()
}

pub(crate) fn count_visible_peers(screen: &str) -> usize {
    left_pane_rows(screen, "F2 Peers").iter().filter(|row| row.starts_with(['●', '○'])).count()
}

pub(crate) fn visible_buckets(screen: &str) -> Vec<u8> {
    let rows = left_pane_rows(screen, "F3 Routing table");
    rows.iter()
        .filter_map(|row| row.trim_start_matches('⋮').strip_prefix('#')?.split(' ').next()?.parse().ok())
        .collect()
}

/// Returns the screen after a `put` in the default demo network.
fn screen_after_put(rows: u16, columns: u16) -> String {
    let arguments = ["demo", "--seed", "7", "--expert"];
    let mut session = Terminal::start_with_size(pty_size(rows, columns), KADSCOPE_BIN, &arguments, &[]);
    session.wait_for("demo, 200 nodes");
    session.run("put greeting hello", "put greeting: acknowledged");
    session.wait_for("1 done");
    let screen = session.contents();
    session.quit();
    screen
}

#[test]
fn large_window_shows_ten_peers_and_all_buckets_after_put() {
    let screen = screen_after_put(36, 120);
    assert!(count_visible_peers(&screen) >= 10, "{screen}");
    assert_eq!(visible_buckets(&screen), [0, 1, 2, 3, 4, 5, 6, 7, 8, 9], "{screen}");
}

#[test]
fn small_window_shows_three_peers_all_non_empty_buckets_and_whole_result_after_put() {
    let screen = screen_after_put(24, 80);
    assert!(count_visible_peers(&screen) >= 3, "{screen}");
    assert_eq!(visible_buckets(&screen), [0, 1, 2, 3, 4, 5, 6, 7, 9], "{screen}");
    assert_facts(&unwrap_lines(&screen), "put greeting: acknowledged by 20 of 20 peers…the 20 closest nodes");
}

#[test]
fn terminal_without_size_defaults_to_80x24() {
    let session = Terminal::start_with_size(pty_size(0, 0), KADSCOPE_BIN, &SMALL_DEMO, &[]);
    for title in PANE_TITLES {
        session.wait_for(title);
    }
    assert_eq!(session.locate("Ctrl-C quit").row, 24);
    session.terminate();
}

#[test]
fn explorer_survives_any_terminal_size() {
    let mut session = Terminal::start_small_demo();
    for (rows, columns) in [(1, 1), (5, 20), (24, 80), (2, 300), (200, 3), (1, 1), (60, 200), (30, 100)] {
        session.resize(rows, columns);
        session.type_keys("x");
    }
    session.wait_for("xxxxxxxx");
    session.type_keys(key::CTRL_C);
    session.quit();
}

#[test]
fn crawl_and_probes_of_another_node_are_named() {
    let mut session = Terminal::start(&["demo", "30", "--expert", "--seed", "7", "--latency", "0ms"]);
    session.wait_for("demo, 30 nodes");
    session.type_line("crawl");
    session.wait_for("Crawl of ");
    session.type_line("be n9");
    session.wait_for("n9> ");
    session.wait_for(" · by n0");

    session.type_line("ask n0 a");
    session.wait_for("n0 on a: no value");
    session.type_line("be n0");
    session.wait_for("n0> ");
    session.type_keys(key::F8);
    session.wait_for("← probe ");
    session.quit();
}

#[test]
fn indic_text_leaves_no_stray_letters_and_shifts_no_border() {
    let mut session = Terminal::start_small_demo();
    let is_clean = |screen: &str| !screen.contains(|c| ('\u{0900}'..='\u{0bff}').contains(&c));
    let has_borders = |screen: &str| {
        let mut framed = screen.lines().filter(|line| line.starts_with('│'));
        framed.all(|line| line.ends_with(['│', '┤', '╮', '╯']))
    };
    for (index, text) in ["कक्षा नमस्ते", "வகுப்பு வணக்கம்", "ক্লাস নমস্কার"].into_iter().enumerate()
    {
        session.run(&format!("put {text}"), &format!("{} done", index + 1));
        session.wait_for_screen("straight borders", has_borders);
    }

    session.type_line("clear");
    session.type_line("help");
    session.wait_for("put color blue");
    session.wait_for_screen("no stray letters", is_clean);
    session.terminate();
}

#[test]
fn panel_of_an_editor_shows_all_panes_and_every_holder() {
    let mut session = Terminal::start_with_size(pty_size(15, 147), KADSCOPE_BIN, &["demo"], &[]);
    session.wait_for("your hash");
    session.type_keys("put color blue\nget color\n");
    session.wait_for("blue (found");
    session.wait_for_screen("four holders with names", |screen| screen.matches("■ n").count() == 4);
    for text in PANE_TITLES.into_iter().chain(["◆ key", "Found “blue”"]) {
        session.assert_shows(text);
    }
    session.run("network", "4 closest: all have it");
    session.terminate();
}

#[test]
fn headline_leaves_out_a_count_that_it_would_have_to_cut() {
    let arguments = ["demo", "8", "--k", "3", "--seed", "3", "--latency", "0"];
    let mut session = Terminal::start_with_size(pty_size(30, 100), KADSCOPE_BIN, &arguments, &[]);
    session.wait_for("press Enter to continue");
    session.run("put a b", "✓ put a:");
    session.run("be far:1", "switched to");
    for key in ["z", "zz", "zzz", "zzzz"] {
        let result = format!("get {key} → not found");
        session.run(&format!("get {key}"), &result);
        let screen = session.contents();
        assert!(!screen.lines().any(|line| line.contains(&result) && line.contains('…')), "{screen}");
    }
    session.terminate();
}
