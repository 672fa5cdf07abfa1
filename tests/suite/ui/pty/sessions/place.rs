//! The user's place in a scrolled chart or page.

use crate::common::{
    process::KADSCOPE_BIN,
    terminal::{MouseButton, Terminal, key, pty_size},
};

const DEMO: [&str; 9] = ["demo", "--ids", "1,4,7,10,11,13,14", "--bits", "4", "--k", "2", "--latency", "0"];

/// Starts a demo whose chart has more rows than fit.
fn start_with_long_chart() -> Terminal {
    let mut session = Terminal::start_with_size(pty_size(50, 160), KADSCOPE_BIN, &DEMO, &[]);
    session.wait_for("put 1000 hello");
    for key in 0..12 {
        session.run(&format!("put {key} v{key}"), &format!("✓ put {key:04b}:"));
    }
    session
}

/// Returns the title of the first query among the rows of the chart.
fn top_query(screen: &str) -> Option<String> {
    let (_, rest) = screen.split_once("✓ put ")?;
    Some(rest.chars().take(4).collect())
}

/// Waits until every key that was typed so far has had its frame.
fn wait_for_keys(session: &mut Terminal) {
    session.type_keys("marker");
    session.wait_for("> marker");
    session.type_keys(key::CTRL_U);
    session.wait_until_hidden("> marker");
}

fn resize(session: &mut Terminal, rows: u16, columns: u16) {
    session.resize(rows, columns);
    let prompt_row = usize::from(rows) - 4;
    session.wait_for_screen("the new size", |screen| screen.lines().skip(prompt_row).any(|line| line.ends_with('╯')));
    wait_for_keys(session);
}

#[test]
fn resize_keeps_the_top_of_a_scrolled_chart() {
    let mut session = start_with_long_chart();
    session.type_keys(&key::PAGE_UP.repeat(6));
    wait_for_keys(&mut session);
    let top = top_query(&session.contents()).expect("the chart has a query");

    for rows in [34, 56] {
        resize(&mut session, rows, 160);
        assert_eq!(top_query(&session.contents()).as_ref(), Some(&top), "{}", session.contents());
    }
    session.terminate();
}

#[test]
fn ctrl_and_the_wheel_do_not_scroll() {
    let mut session = start_with_long_chart();
    let position = session.locate("stored it");
    session.use_mouse(MouseButton::CtrlWheelUp, position);
    wait_for_keys(&mut session);
    session.assert_hides("↓ later");

    session.use_mouse(MouseButton::WheelUp, position);
    session.wait_for("↓ later");
    session.terminate();
}

/// Returns the start of the first term on a page. A line that begins an entry has its term right after the border.
fn top_term(screen: &str) -> String {
    let mut entries = screen.lines().filter_map(|line| line.strip_prefix("│ ")).filter(|line| !line.starts_with(' '));
    let term = entries.next().and_then(|line| line.split("  ").next()).expect("the page has entries");
    term.chars().take(12).collect()
}

#[test]
fn resize_keeps_the_top_entry_of_a_scrolled_page() {
    let mut session = Terminal::start_with_size(pty_size(30, 160), KADSCOPE_BIN, &DEMO, &[]);
    session.wait_for("put 1000 hello");
    session.run("help", "╭ F1 Help");
    session.type_keys(&key::PAGE_DOWN.repeat(12));
    wait_for_keys(&mut session);
    let term = top_term(&session.contents());

    for columns in [80, 120, 90] {
        resize(&mut session, 30, columns);
        assert_eq!(top_term(&session.contents()), term, "{}", session.contents());
    }
    session.terminate();
}
