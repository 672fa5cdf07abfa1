//! `kadscope attach`: viewers and scripts that connect to a running node.

use std::{
    fs::{self, File},
    io::{BufRead as _, Read, Write as _},
    os::unix::{fs::PermissionsExt as _, process::CommandExt as _},
    process::{Child, Command, Stdio},
};

use super::server::Server;
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        pipe::read_pipe,
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _, send_signal, wait_for_exit},
        report_skipped, temp_dir,
        terminal::{Terminal, key, unwrap_lines},
    },
    ui::pty::{headless_command, path_in, read_file, wait_for_file_text, write_file},
};

/// Prepares `kadscope attach --lines` for a node.
fn attach_lines(server: &Server) -> Command {
    let mut command = headless_command(KADSCOPE_BIN, &["attach", "--lines", &server.socket()]);
    command.stdout(Stdio::piped());
    command
}

/// Starts a program, writes `input` to it, and closes its standard input.
fn spawn_with_input(command: &mut Command, input: &str) -> Child {
    let mut child = command.stdin(Stdio::piped()).spawn().expect("failed to start");
    let mut stdin = child.stdin.take().expect("stdin should be piped");
    stdin.write_all(input.as_bytes()).expect("failed to write the input");
    child
}

/// Reads one line from a pipe, and closes it.
fn read_first_line(pipe: Option<impl Read + Send + 'static>) -> String {
    let mut line = String::new();
    read_pipe(pipe).read_line(&mut line).expect("failed to read a line");
    line
}

fn kill(mut child: Child) {
    child.kill().expect("failed to kill the program");
    wait_for_exit(&mut child);
}

#[test]
fn viewer_has_its_node_watch_the_shown_key() {
    let server = Server::start(&[]);
    let peer = Server::start(&["--peer", &server.address(), "--name", "bob"]);
    let mut viewer = server.attach();
    viewer.resize(30, 120);
    viewer.wait_for("Routing table · 1 peer");
    viewer.run("put greeting hello", "bob stored it");
    viewer.type_keys(key::F6);
    viewer.wait_for("“greeting” is on the only known peer");
    viewer.type_keys(key::ESC);

    peer.attach().run("remove greeting", "✓ remove greeting");
    viewer.wait_for("bob dropped a copy");
    viewer.wait_for("no copy");
}

#[test]
fn viewers_share_node_and_survive_its_restart() {
    let mut server = Server::start(&[]);
    let peer = Server::start(&["--peer", &server.address()]);
    let mut direct = server.attach();
    let mut piped = Terminal::start(&["attach", "--", KADSCOPE_BIN, "attach", "--lines", &server.socket()]);
    for viewer in [&direct, &piped] {
        viewer.wait_for(" LIVE ");
        viewer.wait_for("Routing table · 1");
        viewer.wait_for("1 connected");
    }
    // A peer that has dialed the node enters the routing table only after it has identified itself.
    direct.wait_for("Routing table · 1 peer");
    direct.type_line("put greeting hello");
    for viewer in [&direct, &piped] {
        viewer.wait_for("acknowledged by 1 of 1 peer");
        viewer.wait_for("put greeting = hello → stored");
    }
    direct.run(&format!("record {}", server.path("saved")), " REC ");

    // A stopped viewer must not block the node or other viewers.
    direct.send_signal("STOP");
    piped.run("get greeting", "found here and at 1 peer");
    direct.send_signal("CONT");
    direct.wait_for("found here and at 1 peer");

    server.stop();
    direct.wait_for(" NO CONNECTION ");
    direct.run("get greeting", "not sent: there is no connection");
    piped.wait_for("the node exited");

    server.restart(&["--peer", &peer.address()]);
    direct.wait_for(" LIVE ");
    // A viewer does not restart its command by itself.
    piped.type_keys(" ");
    for viewer in [&direct, &piped] {
        viewer.wait_for("the node was restarted");
        // The new process knows nothing of the earlier queries, and its bootstrap is hidden.
        viewer.wait_until_hidden(" done");
    }

    direct.type_keys(key::CTRL_C);
    direct.quit();
    let recording = server.read("saved");
    assert_contains(&recording, "acknowledged by 1 of 1");
    assert_contains(&recording, "the node was restarted");
    piped.quit();
    // This fails if a viewer has ended the node.
    server.stop();
}

#[test]
fn space_restarts_command_that_ended() {
    let server = Server::start(&["--read-only"]);
    let script = write_file(&server.folder, "pipe", r#"echo $$ > pid; exec "$0" attach --lines "$1""#);
    let mut viewer =
        Terminal::start(&["attach", "--", "sh", "-c", &format!(". {script}"), KADSCOPE_BIN, &server.socket()]);
    viewer.wait_for(" LIVE ");
    viewer.run("put greeting hello", "started with --read-only");

    let pid = read_file(&viewer.home, "pid");
    send_signal(pid.trim().parse().expect("the shell should have written the PID"), "TERM");
    viewer.wait_for(" NO CONNECTION ");
    viewer.wait_for("Press Space to restart it");
    assert_eq!(read_file(&viewer.home, "pid"), pid, "the command should not restart by itself");

    viewer.type_keys(" ");
    viewer.wait_for(" LIVE ");
    viewer.wait_for("no events were missed");
    viewer.quit();
}

#[test]
fn recording_is_followed_while_it_grows() {
    let folder = temp_dir();
    let start_node = |name: &str, seed: &str, line: &str| {
        let arguments = ["run", "--demo", "12", "--seed", seed, "--record", &path_in(&folder, name), "-"];
        let mut command = headless_command(KADSCOPE_BIN, &arguments);
        let node = command.stdin(Stdio::piped()).stdout(Stdio::null()).spawn().expect("failed to start");
        send_line(&node, line);
        wait_for_file_text(&folder, name, "query_finished");
        node
    };

    let first = start_node("a.jsonl", "1", "put early 1");
    let mut viewer = Terminal::start(&["attach", &path_in(&folder, "a.jsonl")]);
    viewer.wait_for(" LIVE ");
    viewer.wait_for("early");
    send_line(&first, "get later");
    viewer.wait_for("later");
    viewer.type_keys("{");
    viewer.wait_for(" PAST ");
    viewer.type_keys("}");
    viewer.wait_for(" LIVE ");

    let second = start_node("b.jsonl", "2", "put replaced 1");
    fs::rename(path_in(&folder, "b.jsonl"), path_in(&folder, "a.jsonl")).expect("failed to rename the recording");
    viewer.wait_for("replaced");
    viewer.type_keys(key::CTRL_C);
    viewer.wait_for_end();

    for mut node in [first, second] {
        // Waiting closes the node's input, which ends it.
        drop(node.stdin.take());
        let status = wait_for_exit(&mut node);
        assert!(status.code().is_some(), "{status}");
    }
}

fn send_line(node: &Child, line: &str) {
    let mut stdin = node.stdin.as_ref().expect("stdin should be piped");
    writeln!(stdin, "{line}").expect("failed to send the command");
}

/// Returns the time on the playback bar, in seconds.
fn playback_seconds(screen: &str) -> Option<u64> {
    let (_, rest) = screen.split_once("▶ 1×")?;
    let clock = rest.split_whitespace().next()?;
    clock.split(':').try_fold(0, |total, part| Some(total * 60 + part.parse::<u64>().ok()?))
}

#[test]
fn idle_viewer_draws_few_frames() {
    let mut server = Server::start(&[]);
    let viewer = server.attach();
    let start = viewer.wait_for_value("the clock", playback_seconds);
    let bytes_before = viewer.bytes().len();
    viewer.wait_for_screen("four seconds", |screen| playback_seconds(screen).is_some_and(|now| now >= start + 4));
    let written = viewer.bytes().len() - bytes_before;
    // Thirty frames per second would be ten times as much.
    assert!(written < 4_000, "{written} bytes in four seconds");
    viewer.quit();
    server.stop();
}

#[test]
fn viewer_jumps_between_the_past_and_the_present() {
    let mut server = Server::start(&[]);
    server.send("put early 1");
    server.wait_for_notice("put early: ");
    let mut viewer = server.attach();
    // Playback continues after a jump, and the viewer is live again as soon as it has passed the last event. Jumping
    // back to the start at the lowest speed keeps it in the past for at least eight seconds.
    viewer.type_line("speed 1/8");
    viewer.run("jump -1h", " PAST ");
    viewer.run("jump now", " LIVE ");
    viewer.run("jump 0s", " PAST ");
    viewer.run("jump 2h", " LIVE ");
    viewer.run("jump at 00:00", " PAST ");
    viewer.wait_for("nothing is recorded before ");
    viewer.quit();
    server.stop();
}

#[test]
fn viewer_reports_that_its_recording_was_deleted() {
    let mut server = Server::start(&[]);
    let mut viewer = server.attach();
    viewer.run("record win.jsonl", " REC ");
    fs::remove_file(viewer.home.path().join("win.jsonl")).expect("failed to remove the recording");
    viewer.wait_for("cannot write win.jsonl: the file was deleted or moved");
    viewer.quit();
    server.stop();
}

#[test]
fn missing_temporary_folder_is_named_with_its_variable() {
    let mut server = Server::start(&[]);
    let (status, screen) =
        Terminal::start_with_env(&["attach", &server.socket()], &[("TMPDIR", "/nowhere")]).wait_for_end();
    let message = unwrap_lines(&screen);
    assert_contains(&message, "cannot buffer events in /nowhere");
    assert_contains(&message, "TMPDIR");
    assert_eq!(status.exit_code(), 2);
    server.stop();
}

#[test]
fn queries_resume_when_viewer_that_paused_them_quits() {
    let mut server = Server::start(&["--record", "rec"]);
    let mut viewer = server.attach();
    viewer.run("pause", " PAUSED ");
    server.wait_for_notice("paused the queries for everyone");
    viewer.quit();
    server.wait_for_text("rec", r#""event":"resumed""#);
    server.wait_for_notice("has disconnected, so they have resumed");
    server.stop();
}

#[test]
fn login_banner_is_skipped() {
    let mut server = Server::start(&[]);
    // Like a login shell, the script also sets the terminal's title, which does not end with a line break.
    let script = r#"echo Welcome; echo; printf '\033]0;web\007'; exec "$0" attach --lines "$1""#;
    let viewer = Terminal::start(&["attach", "--", "sh", "-c", script, KADSCOPE_BIN, &server.socket()]);
    viewer.wait_for(" LIVE ");
    viewer.quit();
    server.stop();
}

#[test]
fn last_output_of_failed_command_is_shown() {
    for (script, expected) in [
        ("nonsense-command", "not found"),
        ("echo This account is closed.", "This account is closed."),
        ("exit 7", "exit status: 7"),
    ] {
        let (status, screen) = Terminal::start(&["attach", "--", "sh", "-c", script]).wait_for_end();
        assert_contains(&screen, expected);
        assert_eq!(status.exit_code(), 2, "{script}");
    }
}

#[test]
fn script_runs_commands_on_node() {
    let mut server = Server::start(&[]);
    let run = |arguments: &[&str], server: &Server| {
        let mut command = headless_command(KADSCOPE_BIN, &["attach", "socket"]);
        command.args(arguments).current_dir(server.folder.path()).run_to_end().expect("failed to start")
    };

    let output = run(&["-c", "put greeting hello", "-c", "get greeting"], &server);
    let stdout = String::from_utf8_lossy(&output.stdout);
    let lines: Vec<&str> = stdout.lines().collect();
    assert_eq!(lines.len(), 2, "{stdout}");
    assert_contains(lines[1], "hello");
    assert_eq!(output.status.code(), Some(1), "the put should fail without peers: {stdout}");

    assert_eq!(run(&["-c", "get greeting"], &server).status.code(), Some(0));
    assert_eq!(run(&["-c", "nonsense"], &server).status.code(), Some(1));
    server.stop();
    assert_eq!(run(&["-c", "get greeting"], &server).status.code(), Some(2));
}

#[test]
fn lines_end_when_output_is_closed() {
    let server = Server::start(&[]);
    let mut child = attach_lines(&server).spawn().expect("failed to start");
    assert_contains(&read_first_line(child.stdout.take()), r#""event":"session""#);
    wait_for_exit(&mut child);
}

#[test]
fn lines_do_not_consume_input_of_shell_loop() {
    const KEYS: &str = "one\nremove a\ntwo\n";

    let mut server = Server::start(&[]);
    let keys_path = write_file(&server.folder, "keys", KEYS);
    let script = r#"while read key; do "$0" attach --lines socket | head -1 > /dev/null; echo "$key"; done < keys"#;
    let mut shell = headless_command("sh", &["-c", script, KADSCOPE_BIN]);
    let output = shell.current_dir(server.folder.path()).run_to_end().expect("failed to start the shell");
    assert_eq!(String::from_utf8_lossy(&output.stdout), KEYS);
    assert_not_contains(&server.notices(), "remove");

    // A file that nobody has begun to read is meant for the node.
    let keys = File::open(keys_path).expect("failed to open the file");
    let child = attach_lines(&server).stdin(keys).spawn().expect("failed to start");
    server.wait_for_notice("> remove a");
    kill(child);

    // A pipe has no position that would reveal a loop, so each sent line is reported.
    let mut child = spawn_with_input(attach_lines(&server).stderr(Stdio::piped()), "remove b\n");
    assert_eq!(read_first_line(child.stderr.take()), "kadscope: sent to the node: remove b\n");
    kill(child);
    server.stop();
}

#[test]
fn lines_end_with_input_of_viewer_but_not_of_script() {
    let mut server = Server::start(&[]);
    let mut script = spawn_with_input(&mut attach_lines(&server), "put of-script 1\n");
    let mut viewer = spawn_with_input(&mut attach_lines(&server), " \t \nput of-viewer 1\n");
    wait_for_exit(&mut viewer);
    server.wait_for_notice("put of-viewer: ");
    assert_eq!(script.try_wait().expect("failed to wait for the program"), None);
    kill(script);
    server.stop();
}

#[test]
fn socket_is_private_and_wrong_paths_are_explained() {
    let server = Server::start(&[]);
    let socket = server.socket();
    let regular_file = server.path("notices");
    let serve_at = |path| [&["serve", "--socket", path][..], &LOOPBACK_ARGS].concat();
    for (arguments, expected) in [
        (serve_at(&socket), "another process is already listening on this socket"),
        (serve_at(&regular_file), "a file with this name already exists"),
        (vec!["attach", "--lines", &regular_file], "cannot connect"),
    ] {
        let output = headless_command(KADSCOPE_BIN, &arguments).run_to_end().expect("failed to start");
        assert_contains(&String::from_utf8_lossy(&output.stderr), expected);
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
    }
    assert_contains(&server.notices(), "listening on");
    let mode = fs::metadata(&socket).expect("the socket should exist").permissions().mode();
    assert_eq!(mode & 0o777, 0o600);
}

#[test]
fn events_of_a_command_are_printed_without_a_terminal() {
    let mut server = Server::start(&[]);
    let socket = server.socket();
    let mut command =
        headless_command(KADSCOPE_BIN, &["attach", "--lines", "--", KADSCOPE_BIN, "attach", "--lines", &socket]);
    let mut relay = spawn_with_input(command.stdout(Stdio::piped()), "");
    assert_contains(&read_first_line(relay.stdout.take()), r#""event":"session""#);
    assert!(wait_for_exit(&mut relay).success(), "a closed output is not an error");
    server.stop();
}

#[test]
fn owner_of_socket_is_named() {
    const UNPRIVILEGED_ID: u32 = 65_534;

    if !rustix::process::geteuid().is_root() {
        report_skipped("only root can run the program as another user");
        return;
    }

    let mut server = Server::start(&[]);
    fs::set_permissions(server.folder.path(), fs::Permissions::from_mode(0o755)).expect("failed to set permissions");
    let result = attach_lines(&server).current_dir("/").uid(UNPRIVILEGED_ID).gid(UNPRIVILEGED_ID).run_to_end();
    server.stop();
    match result {
        Ok(output) => assert_contains(
            &String::from_utf8_lossy(&output.stderr),
            "this socket can only be opened by its owner, root",
        ),
        Err(error) => report_skipped(&format!("another user cannot run the program: {error}")),
    }
}
