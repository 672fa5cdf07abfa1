//! Files that kadscope writes: user data survives every kind of file and every failure.
//! Tests that need root or a small file system are skipped without them.
#![cfg(unix)]

use std::{
    fs,
    io::{BufRead as _, BufReader, Write as _},
    os::unix::{
        fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink},
        process::CommandExt as _,
    },
    path::{Path, PathBuf},
    process::{Command, Output, Stdio},
    thread,
};

use crate::common::skip;
use kadscope_engine::files::{self, PUBLIC, WRITE_TIMEOUT};

const PROGRAM: &str = env!("CARGO_BIN_EXE_kadscope");
/// A user and group ID other than root's.
const OTHER_ID: u32 = 65_534;

/// Creates a device like `/dev/null`. Returns `None` if that is not permitted.
pub(crate) fn null_device(folder: &Path) -> Option<PathBuf> {
    let path = folder.join("null");
    let made = Command::new("mknod").arg(&path).args(["c", "1", "3"]).output().is_ok_and(|made| made.status.success());
    let is_usable = made && fs::write(&path, "").is_ok();
    if !is_usable {
        skip("creating a device needs root");
    }
    is_usable.then_some(path)
}

pub(crate) fn pipe(folder: &Path) -> PathBuf {
    let path = folder.join("pipe");
    assert!(Command::new("mkfifo").arg(&path).status().expect("there is mkfifo").success());
    path
}

fn names(folder: &Path) -> Vec<String> {
    let entries = fs::read_dir(folder).expect("lists").map(|entry| entry.expect("an entry").file_name());
    let mut names: Vec<_> = entries.map(|name| name.to_string_lossy().into_owned()).collect();
    names.sort();
    names
}

fn said(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

fn run(arguments: &[&str]) -> Output {
    Command::new(PROGRAM).arg("run").args(arguments).stdin(Stdio::null()).output().expect("starts")
}

#[test]
fn replaced_file_keeps_permissions_and_owner() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("now.json");
    fs::write(&path, "old, and longer").expect("writes");
    let is_root = chown(&path, Some(OTHER_ID), Some(OTHER_ID)).is_ok();
    fs::set_permissions(&path, fs::Permissions::from_mode(0o640)).expect("is the owner");
    files::replace(&path, b"new").expect("writes");
    let now = fs::metadata(&path).expect("is there");
    assert_eq!((fs::read(&path).expect("is there"), now.mode() & 0o7777), (b"new".to_vec(), 0o640));
    assert!(!is_root || (now.uid(), now.gid()) == (OTHER_ID, OTHER_ID));
    assert_eq!(names(folder.path()), ["now.json"]);
}

#[test]
fn symlink_stays_and_its_target_is_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let (path, dotfiles) = (folder.path().join("link"), folder.path().join("dotfiles"));
    fs::create_dir(&dotfiles).expect("a folder");
    symlink("dotfiles/second", &path).expect("a link");
    symlink("history", dotfiles.join("second")).expect("a link");
    for text in ["into a missing file", "into the same file"] {
        files::replace(&path, text.as_bytes()).expect("writes");
        assert_eq!(fs::read_to_string(dotfiles.join("history")).expect("is there"), text);
        assert!(fs::symlink_metadata(&path).expect("is there").is_symlink());
    }
    files::append(&path, PUBLIC, WRITE_TIMEOUT).expect("opens").write_all(b", and more").expect("writes");
    assert!(fs::read_to_string(&path).expect("is there").ends_with("file, and more"));
    assert_eq!(names(&dotfiles), ["history", "second"]);
}

#[test]
fn hard_links_show_new_text() {
    let folder = tempfile::tempdir().expect("a folder");
    let (one, other) = (folder.path().join("one"), folder.path().join("other"));
    fs::write(&one, "the old text").expect("writes");
    fs::hard_link(&one, &other).expect("another name");
    for text in ["new", "a text that is longer than the old one"] {
        files::replace(&one, text.as_bytes()).expect("writes");
        assert_eq!(fs::read_to_string(&other).expect("is there"), text);
    }
}

#[test]
fn device_is_written_but_not_replaced() {
    let folder = tempfile::tempdir().expect("a folder");
    let Some(path) = null_device(folder.path()) else { return };
    files::replace(&path, b"new").expect("the device accepts everything");
    files::append(&path, PUBLIC, WRITE_TIMEOUT)
        .expect("opens")
        .write_all(b"new")
        .expect("the device accepts everything");
    assert!(fs::metadata(&path).expect("is there").file_type().is_char_device());
}

#[test]
fn pipe_receives_whole_text() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = pipe(folder.path());
    let reader = thread::spawn({
        let path = path.clone();
        move || fs::read(path).expect("reads")
    });
    let text = b"more than a pipe holds\n".repeat(50_000);
    files::replace(&path, &text).expect("writes");
    assert!(reader.join().expect("reads") == text);
    assert!(fs::metadata(&path).expect("is there").file_type().is_fifo());
}

#[test]
fn screen_saved_to_stdout_keeps_other_output() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("out");
    let out = fs::File::create(&path).expect("writes");
    let (put, screen) = (["-c", "put a b"], ["-c", "screen /dev/stdout"]);
    let arguments = [&["run", "--demo", "2"][..], &put, &screen, &put].concat();
    let status = Command::new(PROGRAM).args(arguments).stdin(Stdio::null()).stdout(out).status().expect("starts");
    assert!(status.success());
    let text = fs::read_to_string(&path).expect("is text");
    assert_eq!(text.matches("ok: put a: acknowledged").count(), 2, "{text}");
    assert!(text.contains("ok: screen: saved /dev/stdout") && text.contains("n0>"), "{text}");
}

/// Like a single file that is mounted into a container.
#[test]
fn file_in_read_only_folder_is_written() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("now.txt");
    fs::write(&path, "old").expect("writes");
    let mut program = Command::new(PROGRAM);
    if chown(&path, Some(OTHER_ID), Some(OTHER_ID)).is_ok() {
        program.uid(OTHER_ID).gid(OTHER_ID); // root may write to any folder
    }
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o555)).expect("is the owner");
    program.args(["run", "--demo", "2", "-c"]).arg(format!("screen {}", path.display())).stdin(Stdio::null());
    match program.current_dir("/").output() {
        Ok(output) => assert!(output.status.success(), "{}", said(&output)),
        Err(error) => return skip(&format!("another user cannot run the program: {error}")),
    }
    assert!(fs::read_to_string(&path).expect("is there").contains("n0>"));
    fs::set_permissions(folder.path(), fs::Permissions::from_mode(0o755)).expect("is the owner");
    assert_eq!(names(folder.path()), ["now.txt"]);
}

#[cfg(target_os = "linux")]
#[test]
fn full_disk_keeps_old_text() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = r#"
        mount -t tmpfs -o size=64k none "$1" || exit 77
        cd "$1" && echo old >now.json && ln now.json linked && echo old >now.txt && head -c 57000 /dev/zero >rest
        "$0" run --demo 30 -c 'put a b' -c 'export now.json' -c 'screen now.txt'
        rm linked
        "$0" run --demo 30 -c 'put a b' -c 'export now.json'
        cat now.json now.txt; ls -A"#;
    let output = Command::new("unshare").args(["-rm", "sh", "-c", script, PROGRAM]).arg(folder.path()).output();
    let output = match output {
        Ok(output) if output.status.success() => output,
        other => return skip(&format!("no small file system can be mounted: {other:?}")),
    };
    let said = said(&output);
    assert_eq!(said.matches("export: cannot write now.json: No space left on device").count(), 2, "{said}");
    assert!(said.ends_with("old\nold\nnow.json\nnow.txt\nrest\n"), "{said}");
}

/// The system ends a process that exceeds its file size limit.
#[test]
fn process_killed_while_writing_leaves_old_text() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("now.json");
    fs::write(&path, "old").expect("writes");
    let script =
        format!("ulimit -c 0; ulimit -f 8; exec \"$0\" run --demo 30 -c 'put a b' -c 'export {}'", path.display());
    let output = Command::new("sh").args(["-c", &script, PROGRAM]).output().expect("there is sh");
    assert_eq!(output.status.code(), None, "a signal ended it: {}", said(&output));
    assert_eq!(fs::read_to_string(&path).expect("is there"), "old");
}

#[test]
fn second_process_cannot_record_to_same_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("lecture.jsonl").display().to_string();
    let mut first = Command::new(PROGRAM)
        .args(["run", "--demo", "3", "--record", &path, "-"])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("starts");
    let mut lines = BufReader::new(first.stdout.take().expect("is piped")).lines();
    assert!(lines.next().is_some(), "it prints its peer ID");
    let output = run(&["--demo", "3", "--record", &path, "-c", "put a b"]);
    let refused = format!("kadscope: record: cannot write {path}: a recording is being written to this file\n");
    assert_eq!((output.status.code(), said(&output)), (Some(2), refused));
    let mut input = first.stdin.take().expect("is piped");
    writeln!(input, "record off\nrecord {path}\nexport {path}\nput a b").expect("it reads"); // own file again
    drop(input);
    let verdicts: Vec<_> = lines.map(|line| line.expect("a line")).filter(|line| line.contains("ok: ")).collect();
    assert_eq!(verdicts.iter().filter(|line| line.starts_with("ok: ")).count(), 3, "{verdicts:?}");
    assert!(verdicts[2].starts_with("not ok: export: cannot write "), "{verdicts:?}");
    first.wait().expect("ends");
    assert_eq!(
        run(&["--demo", "3", "--record", &path, "-c", "put a b"]).status.code(),
        Some(0),
        "the file is available again"
    );
}

#[test]
fn pipe_without_reader_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = pipe(folder.path()).display().to_string();
    let reason = "no program reads from this pipe";
    let output = run(&["--demo", "2", "--record", &path, "-c", "put a b"]);
    assert_eq!(
        (output.status.code(), said(&output)),
        (Some(2), format!("kadscope: record: cannot write {path}: {reason}\n"))
    );
    let output = run(&["--demo", "2", "-c", &format!("export {path}"), "-c", &format!("screen {path}")]);
    assert_eq!(said(&output).matches(reason).count(), 2, "{}", said(&output));
}

#[cfg(target_os = "linux")]
#[test]
fn full_stdout_is_reported() {
    for arguments in [
        &["run", "--demo", "3", "--json", "-c", "put a b"][..],
        &["run", "--demo", "3", "-c", "put a b"],
        &["--network"],
    ] {
        let full = fs::OpenOptions::new().write(true).open("/dev/full").expect("Linux has /dev/full");
        let output = Command::new(PROGRAM).args(arguments).stdin(Stdio::null()).stdout(full).output().expect("starts");
        let reason = "kadscope: cannot write to standard output: No space left on device\n";
        assert_eq!((output.status.code(), said(&output)), (Some(1), reason.to_owned()), "{arguments:?}");
    }
}

#[cfg(target_os = "linux")]
#[test]
fn full_log_is_reported_once() {
    let output = Command::new(PROGRAM)
        .args(["run", "--demo", "3", "--log", "/dev/full", "-c", "put a b"])
        .env("KADSCOPE_LOG", "debug")
        .output()
        .expect("starts");
    let reason = "kadscope: the log is incomplete: /dev/full: No space left on device\n";
    assert_eq!((output.status.code(), String::from_utf8_lossy(&output.stderr).as_ref()), (Some(0), reason));
}
