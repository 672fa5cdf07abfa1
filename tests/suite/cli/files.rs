//! Tests that writing a file never destroys user data, whatever the type of the file and however the write fails.
//!
//! Tests that need root or a small file system are skipped where those are unavailable.
#![cfg(unix)]

use std::{
    fs,
    io::{BufRead as _, Write as _},
    os::unix::{
        fs::{FileTypeExt as _, MetadataExt as _, PermissionsExt as _, chown, symlink},
        process::CommandExt as _,
    },
    path::Path,
    process::Stdio,
    thread,
};

use kadscope_engine::files::{self, DEFAULT_FILE_MODE, WRITE_TIMEOUT};

use crate::common::{
    assertions::{assert_contains, assert_ends_with, assert_starts_with},
    files::{create_named_pipe, create_null_device},
    is_linux,
    pipe::read_pipe,
    process::{
        KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _, clean_command, collect_output, combined_output, kadscope,
        kadscope_command, run_kadscope, wait_for_exit,
    },
    report_skipped,
    tools::run_with_mount,
};

/// The user and group ID of `nobody`.
const NOBODY_ID: u32 = 65_534;

fn sorted_file_names(dir: &Path) -> Vec<String> {
    let entries = fs::read_dir(dir).expect("failed to list the directory");
    let mut names: Vec<_> = entries
        .map(|entry| entry.expect("failed to read a directory entry").file_name().to_string_lossy().into_owned())
        .collect();
    names.sort();
    names
}

fn read_file(path: &Path) -> String {
    fs::read_to_string(path).unwrap_or_else(|error| panic!("failed to read {}: {error}", path.display()))
}

fn set_mode(path: &Path, mode: u32) {
    fs::set_permissions(path, fs::Permissions::from_mode(mode)).expect("failed to set permissions");
}

#[test]
fn replaced_file_keeps_permissions_and_owner() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("now.json");
    fs::write(&path, "old, and longer").expect("failed to create the file");
    let is_root = chown(&path, Some(NOBODY_ID), Some(NOBODY_ID)).is_ok();
    set_mode(&path, 0o640);

    files::replace(&path, b"new", DEFAULT_FILE_MODE).expect("failed to replace the file");

    let metadata = fs::metadata(&path).expect("the file should exist");
    assert_eq!(read_file(&path), "new");
    assert_eq!(metadata.mode() & 0o7777, 0o640);
    if is_root {
        assert_eq!(metadata.uid(), NOBODY_ID);
        assert_eq!(metadata.gid(), NOBODY_ID);
    }
    assert_eq!(sorted_file_names(dir.path()), ["now.json"]);
}

#[test]
fn new_files_with_values_are_private() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let commands = ["put a b", "record off", "record second.jsonl", "export state.json"];
    let mut command = kadscope_command(&["--demo", "5", "--record", "first.jsonl"], &commands);
    let output = command.current_dir(&dir).run_to_end().expect("failed to run kadscope");
    assert!(output.status.success(), "{}", combined_output(&output));

    for name in ["first.jsonl", "second.jsonl", "state.json"] {
        let mode = fs::metadata(dir.path().join(name)).expect("the file was saved").mode();
        assert_eq!(mode & 0o777, 0o600, "{name}");
    }
}

#[test]
fn writing_to_symlink_updates_its_target_and_keeps_the_link() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let link = dir.path().join("link");
    let dotfiles = dir.path().join("dotfiles");
    fs::create_dir(&dotfiles).expect("failed to create the directory");
    symlink("dotfiles/second", &link).expect("failed to create the first link");
    symlink("history", dotfiles.join("second")).expect("failed to create the second link");

    for contents in ["into a missing file", "into the same file"] {
        files::replace(&link, contents.as_bytes(), DEFAULT_FILE_MODE).expect("failed to replace the file");
        assert_eq!(read_file(&dotfiles.join("history")), contents);
        assert!(fs::symlink_metadata(&link).expect("the link should exist").is_symlink());
    }

    let mut file = files::open_append(&link, DEFAULT_FILE_MODE, WRITE_TIMEOUT).expect("failed to open the file");
    file.write_all(b", and more").expect("failed to append");
    drop(file);
    assert_ends_with(&read_file(&link), "file, and more");
    assert_eq!(sorted_file_names(&dotfiles), ["history", "second"]);
}

#[test]
fn replacing_a_file_updates_its_hard_links() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let original = dir.path().join("one");
    let link = dir.path().join("other");
    fs::write(&original, "the old text").expect("failed to create the file");
    fs::hard_link(&original, &link).expect("failed to create the link");

    for contents in ["new", "a text that is longer than the old one"] {
        files::replace(&original, contents.as_bytes(), DEFAULT_FILE_MODE).expect("failed to replace the file");
        assert_eq!(read_file(&link), contents);
    }
}

#[test]
fn device_is_written_but_not_replaced() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let Some(path) = create_null_device(dir.path()) else { return };

    files::replace(&path, b"new", DEFAULT_FILE_MODE).expect("failed to write to the device");
    let mut device = files::open_append(&path, DEFAULT_FILE_MODE, WRITE_TIMEOUT).expect("failed to open the device");
    device.write_all(b"new").expect("failed to append to the device");
    drop(device);

    assert!(fs::metadata(&path).expect("the device should exist").file_type().is_char_device());
}

#[test]
fn named_pipe_receives_all_data() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = create_named_pipe(dir.path());
    let reader = thread::spawn({
        let path = path.clone();
        move || fs::read(path).expect("failed to read from the pipe")
    });

    let sent = b"more than a pipe holds\n".repeat(50_000);
    files::replace(&path, &sent, DEFAULT_FILE_MODE).expect("failed to write to the pipe");

    let received = reader.join().expect("the reader panicked");
    assert!(received == sent, "sent {} bytes, but received {} different ones", sent.len(), received.len());
    assert!(fs::metadata(&path).expect("the pipe should exist").file_type().is_fifo());
}

#[test]
fn saving_screen_to_stdout_keeps_other_output() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("out");
    let stdout_file = fs::File::create(&path).expect("failed to create the file");

    let status = kadscope_command(&["--demo", "2"], &["put a b", "screen /dev/stdout", "put a b"])
        .stdout(stdout_file)
        .spawn()
        .map(|mut child| wait_for_exit(&mut child))
        .expect("failed to run kadscope");

    assert!(status.success(), "{status}");
    let stdout = read_file(&path);
    assert_eq!(stdout.matches("ok: put a: acknowledged").count(), 2, "{stdout}");
    assert_contains(&stdout, "ok: screen: saved /dev/stdout");
    assert_contains(&stdout, "n0>");
}

/// This is the situation of a single file that is mounted into a container.
#[test]
fn file_in_read_only_directory_can_be_written() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("now.txt");
    fs::write(&path, "old").expect("failed to create the file");

    let mut command = kadscope_command(&["--demo", "2"], &[&format!("screen {}", path.display())]);
    let is_root = chown(&path, Some(NOBODY_ID), Some(NOBODY_ID)).is_ok();
    if is_root {
        // Root could write to the directory regardless of its permissions.
        command.uid(NOBODY_ID).gid(NOBODY_ID);
    }
    set_mode(dir.path(), 0o555);

    let output = match command.current_dir("/").run_to_end() {
        Ok(output) => output,
        Err(error) => {
            report_skipped(&format!("another user cannot run the program: {error}"));
            return;
        }
    };

    assert!(output.status.success(), "{}", combined_output(&output));
    assert_contains(&read_file(&path), "n0>");
    set_mode(dir.path(), 0o755);
    assert_eq!(sorted_file_names(dir.path()), ["now.txt"]);
}

#[test]
fn file_left_by_a_start_as_root_is_named_with_its_owner() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    if chown(dir.path(), Some(NOBODY_ID), Some(NOBODY_ID)).is_err() {
        report_skipped("only root can act as another user");
        return;
    }
    let data = dir.path().display().to_string();
    let command = || kadscope_command(&[&LOOPBACK_ARGS[..], &["--data", &data]].concat(), &["id"]);
    assert!(command().run_to_end().expect("failed to run kadscope").status.success());

    for file in ["lock", "records.jsonl", "identity"] {
        let Ok(output) = command().uid(NOBODY_ID).gid(NOBODY_ID).current_dir("/").run_to_end() else {
            report_skipped("another user cannot run the program");
            return;
        };
        assert_contains(&combined_output(&output), &format!("{file}: Permission denied. It belongs to root"));
        chown(dir.path().join(file), Some(NOBODY_ID), Some(NOBODY_ID)).expect("root can give a file away");
    }

    chown(dir.path(), Some(0), Some(0)).expect("root can take a directory");
    fs::set_permissions(dir.path(), fs::Permissions::from_mode(0o700)).expect("root can protect its directory");
    let output = command().uid(NOBODY_ID).gid(NOBODY_ID).current_dir("/").run_to_end().expect("it has run before");
    assert_contains(&combined_output(&output), &format!("{data} belongs to root"));
}

#[test]
fn full_disk_leaves_old_contents_intact() {
    if !is_linux("mount namespaces") {
        return;
    }
    let script = r#"
        echo old >now.json && ln now.json linked && echo old >now.txt && head -c 57000 /dev/zero >rest
        "$0" run --demo 30 -c 'put a b' -c 'export now.json' -c 'screen now.txt'
        rm linked
        "$0" run --demo 30 -c 'put a b' -c 'export now.json'
        cat now.json now.txt; ls -A"#;

    let Some(output) = run_with_mount(r#"mount -t tmpfs -o size=64k none "$1""#, script) else { return };

    assert_eq!(output.matches("export: cannot write now.json: No space left on device").count(), 2, "{output}");
    assert_ends_with(&output, "old\nold\nnow.json\nnow.txt\nrest\n");
}

#[test]
fn process_killed_while_writing_leaves_old_contents_intact() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("now.json");
    fs::write(&path, "old").expect("failed to create the file");

    // The kernel kills a process that exceeds its file size limit.
    let script =
        format!("ulimit -c 0; ulimit -f 8; exec \"$0\" run --demo 30 -c 'put a b' -c 'export {}'", path.display());
    let output = clean_command("sh").args(["-c", &script, KADSCOPE_BIN]).run_to_end().expect("failed to run sh");

    assert_eq!(output.status.code(), None, "a signal should have killed the process: {}", combined_output(&output));
    assert_eq!(read_file(&path), "old");
}

#[test]
fn second_process_cannot_record_to_same_file() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = dir.path().join("lecture.jsonl").display().to_string();
    let run_second_process = || run_kadscope(&["--demo", "3", "--record", &path], &["put a b"]);

    let mut first_process = kadscope_command(&["--demo", "3", "--record", &path, "-"], &[])
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("failed to start kadscope");
    let mut stdout = read_pipe(first_process.stdout.take()).lines();
    assert!(stdout.next().is_some(), "the first process should print its peer ID");

    let output = run_second_process();
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(
        combined_output(&output),
        format!("kadscope: record: cannot write {path}: a recording is being written to this file\n")
    );

    // The first process may record to its own file again, but it may not export to that file.
    let mut stdin = first_process.stdin.take().expect("stdin is piped");
    writeln!(stdin, "record off\nrecord {path}\nexport {path}\nput a b").expect("failed to write to stdin");
    drop(stdin);
    let results: Vec<_> =
        stdout.map(|line| line.expect("failed to read stdout")).filter(|line| line.contains("ok: ")).collect();
    assert_eq!(results.iter().filter(|line| line.starts_with("ok: ")).count(), 3, "{results:?}");
    assert_starts_with(&results[2], "not ok: export: cannot write ");

    wait_for_exit(&mut first_process);
    assert_eq!(run_second_process().status.code(), Some(0), "the file should be available again");
}

#[test]
fn named_pipe_without_reader_is_rejected() {
    const REASON: &str = "no process is reading from this pipe";

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = create_named_pipe(dir.path()).display().to_string();

    let output = run_kadscope(&["--demo", "2", "--record", &path], &["put a b"]);
    assert_eq!(output.status.code(), Some(2));
    assert_eq!(combined_output(&output), format!("kadscope: record: cannot write {path}: {REASON}\n"));

    let output =
        combined_output(&run_kadscope(&["--demo", "2"], &[&format!("export {path}"), &format!("screen {path}")]));
    assert_eq!(output.matches(REASON).count(), 2, "{output}");
}

#[test]
fn failure_to_write_stdout_is_reported() {
    if !is_linux("/dev/full") {
        return;
    }
    for args in [
        &["run", "--demo", "3", "--json", "-c", "put a b"][..],
        &["run", "--demo", "3", "-c", "put a b"],
        &["--network"],
    ] {
        let full_device = fs::OpenOptions::new().write(true).open("/dev/full").expect("failed to open /dev/full");

        let output = collect_output(
            kadscope().args(args).stdout(full_device).stderr(Stdio::piped()).spawn().expect("failed to run kadscope"),
        );

        assert_eq!(output.status.code(), Some(1), "{args:?}");
        let expected = "kadscope: cannot write to standard output: No space left on device\n";
        assert_eq!(combined_output(&output), expected, "{args:?}");
    }
}

#[test]
fn failure_to_write_log_is_reported_once() {
    if !is_linux("/dev/full") {
        return;
    }
    let output = kadscope_command(&["--demo", "3", "--log", "/dev/full"], &["put a b"])
        .env("KADSCOPE_LOG", "debug")
        .run_to_end()
        .expect("failed to run kadscope");

    assert_eq!(output.status.code(), Some(0));
    assert_eq!(
        String::from_utf8_lossy(&output.stderr),
        "kadscope: the log is incomplete: /dev/full: No space left on device\n"
    );
}

#[test]
fn commands_do_not_overwrite_the_files_of_the_node() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = |name: &str| dir.path().join(name).display().to_string();
    let (data, key, log, peers) = (path("data"), path("key"), path("log"), path("peers.csv"));
    fs::write(&peers, "/ip4/127.0.0.1/tcp/1\n").expect("failed to write the list");
    let run_node = |args: &[&str], command: &str| {
        let args = [&LOOPBACK_ARGS[..], &["--log", &log], args].concat();
        combined_output(&run_kadscope(&args, &["put k v", command]))
    };

    let identity = path("data/identity");
    run_node(&["--data", &data], "id");
    let private_key = fs::read(&identity).expect("the node should have saved its key");
    for (args, file, role) in [
        (&["--data", &data][..], &identity, "a file of the data directory"),
        (&[], &identity, "a file of the data directory"),
        (&["--identity", &key], &key, "the identity file"),
        (&[], &key, "a private key"),
        (&[], &log, "the log"),
    ] {
        for command in [format!("get --output {file} k"), format!("export {file}"), format!("record {file}")] {
            assert_contains(&run_node(args, &command), &format!("cannot write {file}: it is {role}"));
        }
    }
    assert_eq!(fs::read(&identity).expect("the key should still exist"), private_key);

    let list = format!("@{peers}");
    assert_contains(&run_node(&["--peer", &list], &format!("screen {peers}")), "it is a list of peers");
    // This passes the guard, and fails only because the node has not crawled anything.
    assert_contains(&run_node(&["--peer", &list], &format!("export {peers}")), "there are no crawl results to export");
}

#[test]
fn check_skips_a_later_line_of_any_length() {
    let dir = crate::common::temp_dir();
    let path = dir.path().join("long.jsonl").display().to_string();
    run_kadscope(&["--demo", "5", "--record", &path], &["closest a"]);
    let recorded = fs::read_to_string(&path).expect("the recording exists");
    let long_line = format!("\n{}\n", "x".repeat(65 << 20));
    fs::write(&path, recorded.replacen('\n', &long_line, 1)).expect("the file is writable");

    let output = combined_output(&kadscope().args(["check", &path]).run_to_end().expect("failed to run kadscope"));
    assert_contains(&output, "line 2 skipped: longer than 16 MiB");
    assert_contains(&output, "1 lookup");
}

#[test]
fn check_refuses_an_endless_line() {
    let output = kadscope().args(["check", "/dev/zero"]).run_to_end().expect("failed to run kadscope");
    assert_contains(&combined_output(&output), "line 1 cannot be read: it is longer than 64 MiB");
    assert_eq!(output.status.code(), Some(2));
}
