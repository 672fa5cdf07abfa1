//! Files that the explorer writes: history, log, recordings, exports and screens.

use std::{fs, os::unix::fs::FileTypeExt as _, path::Path};

use super::{Session, wait_until};
use crate::{
    common::skip,
    files::{null_device, pipe},
};

const DEMO: [&str; 5] = ["demo", "12", "--expert", "--seed", "1"];

fn with_history(path: &Path) -> Session {
    let session = Session::start_with(&DEMO, &[("KADSCOPE_HISTORY", path.to_str().expect("is text"))]);
    session.wait_for("Peers");
    session
}

#[test]
fn history_of_killed_sessions_is_kept() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("history");
    let (mut one, mut other) = (with_history(&path), with_history(&path));
    for (is_one, line) in [(true, "get first"), (false, "get second"), (true, "get third")] {
        let session = if is_one { &mut one } else { &mut other };
        session.type_keys(&format!("{line}\r"));
        let is_kept = || fs::read_to_string(&path).is_ok_and(|lines| lines.ends_with(&format!("{line}\n")));
        wait_until(is_kept, || format!("{line} is not kept"));
    }
    one.signal("KILL");
    other.signal("KILL");
    assert_eq!(fs::read_to_string(&path).expect("is text"), "get first\nget second\nget third\n");
}

#[test]
fn unreadable_history_is_left_alone() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("history");
    std::os::unix::fs::symlink(&path, &path).expect("a link"); // a link to itself, which not even root can read
    let mut session = with_history(&path);
    session.wait_for("the command history is not saved: ");
    session.type_keys("get a\r");
    session.wait_for("get a: not found");
    assert!(!session.shows("the command history"), "it is reported once:\n{}", session.contents());
    session.type_keys("quit\r");
    session.end();
    assert!(fs::symlink_metadata(&path).expect("is there").is_symlink());
}

#[test]
fn history_device_is_not_replaced() {
    let folder = tempfile::tempdir().expect("a folder");
    let Some(path) = null_device(folder.path()) else { return };
    let mut session = with_history(&path);
    session.type_keys("get a\r");
    session.wait_for("get a: not found");
    session.type_keys("quit\r");
    session.end();
    assert!(fs::metadata(&path).expect("is there").file_type().is_char_device());
}

#[test]
fn full_log_leaves_screen_intact() {
    if !Path::new("/dev/full").exists() {
        return skip("there is no /dev/full here");
    }
    let session = Session::start_with(&[&DEMO[..], &["--log", "/dev/full"]].concat(), &[("KADSCOPE_LOG", "debug")]);
    session.wait_for("the log is incomplete: /dev/full: No space left on device");
    let written = String::from_utf8_lossy(&session.bytes()).into_owned();
    assert!(!written.contains("tracing"), "{written}");
    session.signal("TERM");
    session.end();
}

#[test]
fn explorer_does_not_write_files_to_own_terminal() {
    let mut session =
        Session::start_with(&[&DEMO[..], &["--log", "/dev/stderr"]].concat(), &[("KADSCOPE_LOG", "debug")]);
    session.wait_for("demo network of 12");
    session.type_keys("get a\r"); // an idle network logs nothing
    session.wait_for("the log is incomplete: /dev/stderr: the explorer uses this terminal");
    for (command, file) in [("record", "/dev/stdout"), ("export", "/dev/tty"), ("screen", "/dev/fd/2")] {
        session.type_keys(&format!("{command} {file}\r"));
        session.wait_for(&format!("{command}: cannot write {file}: the explorer uses this terminal"));
    }
    session.signal("TERM");
    session.end();
}

#[test]
fn pipe_without_reader_does_not_freeze_explorer() {
    let mut session = Session::demo();
    pipe(session.home.path());
    for command in ["record", "export", "screen"] {
        session.type_keys(&format!("{command} pipe\r"));
        session.wait_for(&format!("{command}: cannot write pipe: no program reads from this pipe"));
    }
    session.signal("TERM");
    let (status, _) = session.end();
    assert_eq!(status.exit_code(), 128 + 15);
}

#[test]
fn text_is_not_saved_as_image() {
    let mut session = Session::demo();
    session.type_keys("screen lookup.PNG\r");
    session.wait_for("lookup.PNG not saved: this format is not supported. Use a name that ends in .svg");
    session.type_keys("export now.json.gz\r");
    session.wait_for("now.json.gz not saved");
    assert!(["lookup.PNG", "now.json.gz"].iter().all(|name| !session.home.path().join(name).exists()));
    session.type_keys("quit\r");
    session.end();
}
