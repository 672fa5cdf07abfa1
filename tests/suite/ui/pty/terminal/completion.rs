//! Completion of arguments with Tab in real shells.

use std::fs;

use crate::{
    common::{
        process::clean_command,
        temp_dir,
        terminal::{Terminal, key, pty_size},
        tools::{has_tool, report_missing_tool, runs},
    },
    ui::pty::write_file,
};

/// Each pair is what the user types, and what Tab completes it to.
const COMPLETIONS: [(&str, &str); 11] = [
    ("learn cop", "learn copies "),
    ("--theme sun", "--theme sunset "),
    ("run --network cam", "run --network campus "),
    ("replay lec", "replay lectures/"),
    ("demo --record lectures/mon", "demo --record lectures/monday.jsonl "),
    ("demo --sc", "demo --script "),
    ("--theme=sun", "--theme=sunset "),
    ("--peer @lec", "--peer @lectures/"),
    ("--peer=@lectures/mon", "--peer=@lectures/monday.jsonl "),
    (r"replay my\ fi", r"replay my\ files/"),
    (r"replay my\ files/pe", r"replay my\ files/peers.txt "),
];

/// Starts a shell without the user's settings, and loads the completions as `completions --help` describes.
fn assert_completes(shell: &str, arguments: &[&str], load_command: &str) {
    if !has_tool(shell) {
        return;
    }
    let folder = temp_dir();
    for (subfolder, file) in [("lectures", "monday.jsonl"), ("my files", "peers.txt")] {
        fs::create_dir(folder.path().join(subfolder)).expect("failed to create the folder");
        write_file(&folder, &format!("{subfolder}/{file}"), "");
    }
    let config = write_file(&folder, "config.toml", "[themes.sunset]\n[networks.campus]\nprotocol = '/campus/kad'");

    let mut command = clean_command(shell);
    command.args(arguments).current_dir(&folder).env("TERM", "xterm").env("KADSCOPE_CONFIG", config);
    let mut terminal = Terminal::spawn(&mut command, pty_size(50, 200));
    terminal.type_line(&format!("{load_command}; echo lo''aded"));
    terminal.wait_for("\nloaded");

    for (typed, completed) in COMPLETIONS {
        terminal.type_keys(&format!("kadscope {typed}\t"));
        // The plus sign reveals whether the completion ends with a space.
        terminal.type_keys("+");
        terminal.wait_for(&format!("kadscope {completed}+"));
        terminal.type_keys(key::CTRL_U);
    }
}

#[test]
fn tab_completes_values_in_bash() {
    // macOS comes with bash 3.2, which has no `compopt` and cannot `source` a pipe.
    if !runs("bash", &["-c", "type compopt"]) {
        report_missing_tool("bash 4 or later");
        return;
    }
    assert_completes("bash", &["--norc", "--noprofile", "-i"], "source <(kadscope completions bash)");
}

#[test]
fn tab_completes_values_in_fish() {
    assert_completes("fish", &["--no-config", "-i"], "kadscope completions fish | source");
}

#[test]
fn tab_completes_values_in_zsh() {
    let load_command =
        "mkdir f; kadscope completions zsh > f/_kadscope; fpath=($PWD/f $fpath); autoload -U compinit; compinit -u";
    assert_completes("zsh", &["-f", "-i"], load_command);
}
