//! Starting the explorer, and the errors that prevent it.

use std::{fs, net::TcpListener, os::unix::fs::PermissionsExt as _};

use crate::{
    common::{
        assertions::assert_contains,
        process::{KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _},
        temp_dir,
        terminal::Terminal,
    },
    ui::pty::{headless_command, path_in, read_file, run_to_error, write_file},
};

#[test]
fn explorer_opens_real_node() {
    let session = Terminal::start(&[&LOOPBACK_ARGS[..], &["--identity", "key"]].concat());
    session.wait_for("Peers");
    assert!(session.home.path().join("key").exists());
    session.quit();
}

#[test]
fn dumb_terminal_is_refused() {
    let (status, screen) = Terminal::start_with_env(&["demo", "12"], &[("TERM", "dumb")]).wait_for_end();
    assert_eq!(status.exit_code(), 2, "{screen}");
    assert_contains(&screen, "kadscope: TERM=dumb does not support the full-screen");
}

#[test]
fn missing_terminal_is_reported_in_one_line() {
    let output = headless_command(KADSCOPE_BIN, &["demo", "12"]).run_to_end().expect("failed to start");
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(output.stdout, b"");
    let stderr = String::from_utf8_lossy(&output.stderr);
    assert_eq!(stderr.lines().count(), 1, "{stderr}");
    assert!(stderr.starts_with("kadscope: standard input is not a terminal"), "{stderr}");
}

#[test]
fn invalid_arguments_exit_with_status_2() {
    for arguments in [&["--k", "21"][..], &["demo", "0"], &["--nonsense"]] {
        let output = headless_command(KADSCOPE_BIN, arguments).run_to_end().expect("failed to start");
        assert_eq!(output.status.code(), Some(2), "{arguments:?}");
        let stderr = String::from_utf8_lossy(&output.stderr);
        assert!(stderr.starts_with("error: "), "{arguments:?}: {stderr}");
    }
}

#[test]
fn unusable_identity_is_reported_and_kept() {
    const GARBAGE: &str = "my notes\x1b[2J";

    let folder = temp_dir();
    fs::create_dir(folder.path().join("folder")).expect("failed to create the folder");
    write_file(&folder, "garbage", GARBAGE);
    let locked = write_file(&folder, "locked", "locked away");
    fs::set_permissions(&locked, fs::Permissions::from_mode(0o000)).expect("failed to set permissions");
    let mut cases = vec![
        ("folder", "cannot read the identity"),
        ("garbage", "does not contain a usable libp2p private key"),
        ("no/key", "cannot create the identity file"),
    ];
    // Root can read the file despite its permissions.
    if fs::read(&locked).is_err() {
        cases.push(("locked", "cannot read the identity"));
    }

    for (name, expected) in cases {
        let identity = path_in(&folder, name);
        let message = run_to_error(&[&LOOPBACK_ARGS[..], &["--identity", &identity]].concat(), 2);
        assert_contains(&message, expected);
        assert_contains(&message, name);
    }
    assert_eq!(read_file(&folder, "garbage"), GARBAGE);
    assert!(folder.path().join("folder").is_dir());
    assert!(!folder.path().join("no").exists());
}

#[test]
fn port_in_use_is_reported_at_start() {
    let listener = TcpListener::bind("127.0.0.1:0").expect("failed to bind a port");
    let port = listener.local_addr().expect("the listener should have an address").port();
    let address = format!("/ip4/127.0.0.1/tcp/{port}");
    for arguments in [&["--no-mdns"][..], &["demo", "12"]] {
        let message = run_to_error(&[arguments, &["--listen", &address]].concat(), 3);
        assert_contains(&message, &address);
        assert_contains(&message, "in use");
    }
}

#[test]
fn high_latency_is_warned_of_even_in_the_tour() {
    let session = Terminal::start(&["demo", "--latency", "3s"]);
    session.wait_for_wrapped("Requests may time out; to slow a lookup down, use `pause` instead");
    session.terminate();
}
