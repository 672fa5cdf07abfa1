//! Colors, character sets, and how output is written to the terminal.

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        process::KADSCOPE_BIN,
        temp_dir,
        terminal::{BEGIN_FRAME, END_FRAME, Terminal, key},
        wait::wait_until,
    },
    ui::pty::write_file,
};

/// Returns the parameters of every SGR sequence (`ESC [ … m`) that sets a color other than the default.
fn color_sequences(output: &str) -> Vec<&str> {
    output.split("\x1b[").skip(1).filter_map(sgr_parameters).filter(|parameters| sets_color(parameters)).collect()
}

fn sgr_parameters(sequence: &str) -> Option<&str> {
    let end = sequence.find(|character: char| !matches!(character, '0'..='9' | ';' | ':'))?;
    sequence[end..].starts_with('m').then(|| &sequence[..end])
}

fn sets_color(parameters: &str) -> bool {
    let mut codes = parameters.split([';', ':']).map(|code| code.parse::<u16>().unwrap_or(0));
    codes.any(|code| matches!(code, 30..=38 | 40..=48 | 58 | 90..=97 | 100..=107))
}

fn assert_has_colors(variables: &[(&str, &str)]) {
    let session = Terminal::start_small_demo_with(&[], variables);
    let has_colors = || !color_sequences(&String::from_utf8_lossy(&session.bytes())).is_empty();
    wait_until(has_colors, || format!("the screen has no colors with {variables:?}"));
    session.quit();
}

#[test]
fn no_color_disables_all_colors() {
    let mut session = Terminal::start_small_demo_with(&[], &[("NO_COLOR", "1")]);
    session.run("put greeting hello", "acknowledged by");
    session.type_keys("\t?");
    session.wait_for("Esc close");
    session.type_keys(key::CTRL_L);
    session.send_signal("TERM");
    let output = session.into_raw_output();
    assert_eq!(color_sequences(&output), Vec::<&str>::new());
}

#[test]
fn theme_in_configuration_file_overrides_no_color() {
    let folder = temp_dir();
    let config = write_file(&folder, "config.toml", "theme = 'dark'");
    assert_has_colors(&[("NO_COLOR", "1"), ("KADSCOPE_CONFIG", &config)]);
}

#[test]
fn empty_no_color_keeps_colors() {
    assert_has_colors(&[("NO_COLOR", "")]);
}

#[test]
fn non_utf8_locale_shows_only_ascii() {
    let arguments = ["demo", "60", "--k", "4", "--expert", "--seed", "1", "--latency", "10ms"];
    let mut session = Terminal::start_with_env(&arguments, &[("LC_ALL", "C")]);
    session.wait_for("Peers");
    session.run("put greeting grün", "acknowledged by 4 of 4");
    open_first_query(&mut session);
    session.send_signal("TERM");
    let output = session.into_raw_output();
    assert_eq!(output.chars().find(|character| !character.is_ascii()), None);
}

#[test]
fn ascii_option_replaces_symbols_but_not_text() {
    let mut session = Terminal::start_small_demo_with(&["--ascii"], &[]);
    session.run("put 城市 grün", "put 城市: acknowledged by");
    open_first_query(&mut session);
    session.type_keys("get grün");
    session.wait_for("get grün");
    let screen = session.contents();
    let symbol = screen.chars().find(|character| !character.is_ascii() && !"城市ü".contains(*character));
    assert_eq!(symbol, None, "{screen}");
    session.terminate();
}

fn open_first_query(session: &mut Terminal) {
    session.type_keys(&[key::F4, key::ENTER].concat());
    session.wait_for("Query #");
}

#[test]
fn every_frame_is_one_synchronized_update() {
    let mut session = Terminal::start_small_demo();
    session.type_line("quit");
    let output = session.into_raw_output();
    let begun = output.matches(BEGIN_FRAME).count();
    let ended = output.matches(END_FRAME).count();
    assert!(begun > 0);
    assert!(ended >= begun, "{begun} frames began, but only {ended} ended");
}

#[test]
fn progress_is_shown_only_in_the_foreground() {
    let line = format!("set -m; {KADSCOPE_BIN} run --demo 12 -c 'wait 3s' & wait");
    let background = Terminal::start_program("bash", &["-c", &line], &[]).into_raw_output();
    assert_contains(&background, "waited 3s");
    assert_not_contains(&background, "wait 3s: ");

    // The progress line is erased when the command ends, so the command must outlast the test.
    let foreground = Terminal::start(&["run", "--demo", "12", "-c", "wait 10m"]);
    foreground.wait_for("wait 10m: ");
    foreground.terminate();
}

#[test]
fn linux_console_gets_ascii_symbols() {
    let mut session = Terminal::start_small_demo_with(&[], &[("TERM", "linux")]);
    session.run("put greeting hello", "acknowledged by");
    let screen = session.contents();
    assert!(screen.is_ascii(), "{screen}");
    session.terminate();
}

#[test]
fn mouse_starts_off_in_gnu_screen_and_its_reports_are_never_typed() {
    let mut session = Terminal::start_small_demo_with(&[], &[("STY", "1234.pts-0.host")]);
    assert_eq!(session.mouse_mode(), vt100::MouseProtocolMode::None);
    session.run("mouse on", "mouse on:");
    assert_ne!(session.mouse_mode(), vt100::MouseProtocolMode::None);

    session.type_keys("\x1b\x1b[<0;2;1M\x1b[<0;2;1m");
    session.run("ping n3", "n3: connected");
    session.terminate();
}

#[test]
fn theme_command_says_that_it_is_not_saved() {
    let mut session = Terminal::start(&["demo", "3", "--expert"]);
    session.wait_for("n0>");
    session.type_keys("theme color-blind\r");
    session.wait_for("theme color-blind, for this session. To keep it");
}
