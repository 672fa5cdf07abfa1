//! The session of libp2p's key-value store example, typed and piped.

use std::{
    fs,
    io::Write as _,
    path::Path,
    process::{Output, Stdio},
};

use kadscope_engine::dht::short_id;

use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_facts, has_facts},
    identity::new_identity,
    process::{LOOPBACK_ARGS, collect_output, kadscope, stderr_text, stdout_text},
    temp_dir,
    terminal::{Terminal, unwrap_lines},
};

const COMMANDS: [&str; 7] =
    ["GET 123", "PUT 123", "PUT 123 123456789", "GET 123", "PUT_PROVIDER 234", "GET_PROVIDERS 234", "GET 234"];
const ALONE: [&str; 7] = [
    "✗ get 123: not found…No peers…`dial`",
    "✗ put: missing value (usage: put KEY VALUE)",
    "✗ put 123: kept here only…No peers…will be sent",
    "! get 123: 123456789 (found here",
    "✗ provide 234: noted here only…No peers…will be sent",
    "✓ providers 234: this peer (OWN_ID)",
    "✗ get 234: not found…No peers",
];
const BESIDE_A_PEER: [&str; 7] = [
    "✗ get 123: not found…1 peer responded",
    "✗ put: missing value (usage: put KEY VALUE)",
    "✓ put 123: acknowledged by 1 of 1 peer",
    "✓ get 123: 123456789 (found here and at 1 peer",
    "✓ provide 234: told 1 peer…no reply is expected",
    "✓ providers 234: this peer (OWN_ID)",
    "✗ get 234: not found…1 peer responded…`providers 234`",
];

/// Saves a new identity, and returns the option for it and the results with their placeholders filled in.
fn prepare(dir: &Path, results: [&str; 7]) -> (String, [String; 7]) {
    let identity = new_identity();
    let path = dir.join("identity");
    fs::write(&path, identity.to_protobuf_encoding().expect("an Ed25519 key")).expect("failed to write");
    let own_id = short_id(&identity.public().to_peer_id());
    (format!("--identity={}", path.display()), results.map(|result| result.replace("OWN_ID", &own_id)))
}

fn pipe(args: &[&str], input: &str) -> Output {
    let mut command = kadscope();
    command.args(args).stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped());
    let mut child = command.spawn().expect("failed to start");
    child.stdin.take().expect("a pipe").write_all(input.as_bytes()).expect("failed to write");
    collect_output(child)
}

fn assert_piped(args: &[&str], results: [&str; 7]) {
    let dir = temp_dir();
    let (identity, results) = prepare(dir.path(), results);
    let output = pipe(&[args, &[&identity]].concat(), &COMMANDS.join("\n"));
    assert_contains(&stderr_text(&output), "reading commands from standard input");
    assert_eq!(output.status.code(), Some(1));
    let stdout = stdout_text(&output);
    let lines: Vec<&str> = stdout.lines().filter(|line| !line.starts_with("  ")).collect();
    assert_eq!(lines.len(), results.len(), "{stdout}");
    for (line, result) in lines.into_iter().zip(results) {
        assert_eq!(line.starts_with("not ok: "), result.starts_with('✗'), "{line}");
        assert_facts(line, result.trim_start_matches(['✓', '!', '✗']));
    }
}

fn assert_typed(args: &[&str], ready: &str, results: [&str; 7]) {
    let dir = temp_dir();
    let (identity, results) = prepare(dir.path(), results);
    let mut terminal = Terminal::start(&[args, &[&identity]].concat());
    terminal.wait_for(ready);
    for (command, result) in COMMANDS.into_iter().zip(results) {
        terminal.type_line(command);
        // A script fails, but the screen only warns about a record that is sent later.
        let result = if result.contains("will be sent") { result.replace('✗', "!") } else { result };
        terminal.wait_for_screen(&result, |screen| has_facts(&unwrap_lines(screen), &result));
    }
}

#[test]
fn alone() {
    assert_piped(&LOOPBACK_ARGS, ALONE);
    assert_typed(&LOOPBACK_ARGS, "listening on", ALONE);
}

#[tokio::test(flavor = "multi_thread")]
async fn piped_beside_a_peer() {
    let peer = NodeHarness::start().await;
    assert_piped(&[&LOOPBACK_ARGS[..], &["--peer", &peer.address().to_string()]].concat(), BESIDE_A_PEER);
}

#[tokio::test(flavor = "multi_thread")]
async fn typed_beside_a_peer() {
    let peer = NodeHarness::start().await;
    assert_typed(
        &[&LOOPBACK_ARGS[..], &["--peer", &peer.address().to_string()]].concat(),
        "1 connected",
        BESIDE_A_PEER,
    );
}

#[test]
fn demo_takes_piped_commands_but_a_lesson_does_not() {
    let output = pipe(&["demo", "5"], "PUT a b\nGET a\n");
    assert_eq!(output.status.code(), Some(0));
    assert_contains(&stdout_text(&output), "ok: get a: b");
    assert_contains(&stderr_text(&pipe(&["learn", "lookup"], "")), "standard input is not a terminal");
    assert_contains(&stderr_text(&pipe(&["run", "--demo", "-"], "")), "`kadscope run - --demo`");
}

#[test]
fn input_without_a_command_is_an_error() {
    let output = pipe(&LOOPBACK_ARGS, "# only a comment\n");
    assert_eq!(output.status.code(), Some(2));
    assert_contains(&stderr_text(&output), "standard input has no commands");
}

#[test]
fn tab_and_the_help_know_aliases() {
    let mut terminal = Terminal::start(&LOOPBACK_ARGS);
    terminal.wait_for("listening on");
    terminal.run("PUT_P\tfilm", "provide film: ");
    terminal.type_keys("\x1bOP/PUT_PROVIDER");
    terminal.wait_for("(also put_provider)");
}
