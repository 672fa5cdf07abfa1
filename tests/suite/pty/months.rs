//! A node that runs for months: rotated files, a clock that is set, and what else happens to a service.

use std::io::{BufRead as _, BufReader};

use super::{
    windows::{Served, signal},
    *,
};

fn read(node: &Served, name: &str) -> String {
    fs::read_to_string(node.folder.path().join(name)).unwrap_or_default()
}

fn wait_for(node: &Served, name: &str, words: &str) {
    wait_until(|| read(node, name).contains(words), || format!("no {words:?} in {name}:\n{}", read(node, name)));
}

/// Sends commands to a node, and does not wait for their results.
fn order(node: &Served, lines: &str) {
    use std::os::unix::net::UnixStream;
    let mut window = UnixStream::connect(node.socket()).expect("it listens");
    window.write_all(lines.as_bytes()).expect("it reads");
}

/// Renames a file, as log rotation does.
fn rotate(node: &Served, name: &str, to: &str) {
    let path = |name: &str| node.folder.path().join(name);
    fs::rename(path(name), path(to)).expect("can be renamed");
}

/// Checks that a recording begins with a node, and plays to its end.
fn check_playable(text: &str) {
    assert!(text.lines().next().is_some_and(|line| line.contains(r#""event":"session""#)), "{text}");
    assert!(text.ends_with('\n') && !text.contains('\0'), "{text}");
}

#[test]
fn rotated_files_continue_after_hangup() {
    let mut node = Served::start(&["--log", "log", "--record", "rec"]);
    wait_for(&node, "log", "DEBUG");
    order(&node, "put before 1\n");
    wait_for(&node, "rec", "before");
    rotate(&node, "log", "log.1");
    rotate(&node, "rec", "rec.1");
    signal(node.process.id(), "HUP");
    wait_until(|| node.folder.path().join("log").exists(), || node.notices());
    wait_for(&node, "rec", "session");
    order(&node, "put after 1\n");
    wait_for(&node, "rec", "after");
    assert!(read(&node, "rec.1").contains("before") && !read(&node, "rec.1").contains("after"));
    check_playable(&read(&node, "rec"));
    signal(node.process.id(), "HUP"); // nothing was moved
    order(&node, "put again 1\n");
    wait_for(&node, "rec", "again");
    assert_eq!(read(&node, "rec").matches(r#""event":"session""#).count(), 1);
    node.stop();
}

/// As `logrotate` does if it is given all files of the data folder.
#[test]
fn rotated_records_are_written_again() {
    let mut node = Served::start(&["--data", "data"]);
    order(&node, "put greeting hello\n");
    wait_for(&node, "data/records.jsonl", "greeting");
    rotate(&node, "data/records.jsonl", "data/records.jsonl.1");
    fs::write(node.folder.path().join("data/records.jsonl"), "").expect("can be written");
    wait_for(&node, "notices", "The node has written it again, with all of its records");
    node.stop();
    node.process = super::windows::serve(&node.folder, &["--data", "data"]);
    wait_until(|| node.notices().matches("listening on").count() == 2, || node.notices());
    order(&node, "get greeting\n");
    wait_for(&node, "notices", "get greeting: hello");
    node.stop();
}

#[test]
fn hangup_under_nohup_opens_files_again() {
    let start = r#"trap '' HUP; exec "$0" serve --no-mdns --listen /ip4/127.0.0.1/tcp/0 --log log 2>notices"#;
    let session = Session::start_program("sh", &["-c", start, PROGRAM], &[("KADSCOPE_LOG", "debug")]);
    let path = |name: &str| session.home.path().join(name);
    let read = |name: &str| fs::read_to_string(path(name)).unwrap_or_default();
    wait_until(|| read("notices").contains("listening on"), || read("notices"));
    for number in 0..2 {
        fs::rename(path("log"), path(&format!("log.{number}"))).expect("can be renamed");
        session.signal("HUP");
        wait_until(|| path("log").exists(), || read("notices"));
    }
    session.signal("TERM");
    let (status, _) = session.end();
    assert!(status.success());
}

#[test]
fn log_has_time_zone_of_tz_and_says_if_it_is_unknown() {
    let notices = |zone: &str| {
        let folder = tempfile::tempdir().expect("a folder");
        let path = folder.path().join("notices");
        let mut node = Command::new(PROGRAM);
        node.env("KADSCOPE_CONFIG", "").env("TZ", zone).stderr(fs::File::create(&path).expect("can be written"));
        let mut node = node.args(["serve", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]).spawn().expect("starts");
        let read = || fs::read_to_string(&path).unwrap_or_default();
        wait_until(|| read().contains("listening on"), read);
        signal(node.id(), "TERM");
        assert!(node.wait().expect("it ends").success());
        read()
    };
    let unknown = notices("Nowhere/Nothing");
    assert!(unknown.matches("times are in UTC").count() == 1 && unknown.contains(" +00:00 "), "{unknown}");
    if !Path::new("/usr/share/zoneinfo/Asia/Kathmandu").exists() {
        return crate::common::skip("this machine has no time zone files");
    }
    let known = notices("Asia/Kathmandu");
    assert!(known.lines().all(|line| line.contains(" +05:45 ")) && !known.contains("UTC"), "{known}");
}

#[test]
fn hangup_ends_node_that_has_terminal() {
    let session = Session::start(&["serve", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]);
    session.wait_for("listening on");
    session.signal("HUP");
    let (status, said) = session.end();
    assert!(status.success() && said.contains("stopped by SIGHUP"), "{said}");
}

#[test]
fn lines_have_time_and_mark_except_under_systemd() {
    let mut node = Served::start(&[]);
    order(&node, "put greeting hello\nget nothing\n");
    wait_for(&node, "notices", "get nothing: ");
    node.stop();
    let notices = node.notices();
    for (mark, words) in
        [("✓", "listening on"), (">", "put greeting hello"), ("✗", "get nothing: "), ("!", "stopped by SIGTERM")]
    {
        let line = notices.lines().find(|line| line.contains(&format!(" {mark} {words}")));
        let time = line.and_then(|line| line.split_once(mark)).unwrap_or_else(|| panic!("{notices}")).0;
        assert!(time.len() == "2026-03-01 14:05:09 +01:00 ".len() && time.starts_with("20"), "{notices}");
    }

    let file = fs::File::create(node.folder.path().join("journal")).expect("can be written");
    let stream = std::os::unix::fs::MetadataExt::ino(&file.metadata().expect("it is open"));
    let device = std::os::unix::fs::MetadataExt::dev(&file.metadata().expect("it is open"));
    let mut service = Command::new(PROGRAM);
    service.env("KADSCOPE_CONFIG", "").env("JOURNAL_STREAM", format!("{device}:{stream}")).stderr(file);
    let mut service = service.args(["serve", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]).spawn().expect("starts");
    wait_for(&node, "journal", "listening on");
    signal(service.id(), "TERM");
    assert!(service.wait().expect("it ends").success());
    assert!(read(&node, "journal").starts_with("✓ listening on"), "{}", read(&node, "journal"));
}

#[test]
fn moved_or_emptied_recording_continues_in_new_file() {
    let mut node = Served::start(&["--record", "rec"]);
    let mut window = Session::start(&["attach", &node.folder.path().join("rec").display().to_string()]);
    window.wait_for(" LIVE ");
    order(&node, "put first 1\n");
    wait_for(&node, "rec", "first");
    rotate(&node, "rec", "rec.1");
    wait_for(&node, "rec", "session");
    order(&node, "put second 1\n");
    wait_for(&node, "rec", "second");
    window.wait_for("put second");

    fs::copy(node.folder.path().join("rec"), node.folder.path().join("rec.2")).expect("can be copied");
    fs::File::create(node.folder.path().join("rec")).expect("can be emptied");
    order(&node, "put third 1\n");
    wait_for(&node, "rec", "third");
    window.wait_for("put third");
    check_playable(&read(&node, "rec"));
    let all = ["rec.1", "rec.2", "rec"].map(|name| read(&node, name)).concat();
    for key in ["first", "second", "third"] {
        assert!(all.contains(&format!(r#""line":"put {key} 1""#)), "{key}");
    }
    window.type_keys("\x03");
    window.end();
    node.stop();
    assert!(!node.notices().contains("recording stopped"), "{}", node.notices());
}

#[test]
fn deleted_socket_is_created_again_and_never_that_of_another_node() {
    let mut node = Served::start(&[]);
    fs::remove_file(node.socket()).expect("is there");
    wait_for(&node, "notices", "socket was deleted, and is created again");
    order(&node, "put greeting hello\n");
    wait_for(&node, "notices", "put greeting hello");

    let other = std::os::unix::net::UnixListener::bind(node.folder.path().join("other")).expect("the name is free");
    rotate(&node, "other", "socket");
    let moved = format!("{}.{}", node.socket(), node.process.id());
    wait_for(
        &node,
        "notices",
        &format!("another process has replaced {}: use `kadscope attach {moved}`", node.socket()),
    );
    assert!(Path::new(&moved).exists());
    node.stop();
    assert!(Path::new(&node.socket()).exists(), "it is the socket of another node");
    drop(other);
    node.process = super::windows::serve(&node.folder, &[]); // a refused connection: it is dead
    wait_until(|| node.notices().matches("listening on").count() == 2, || node.notices());
    node.stop();
}

#[test]
fn damaged_end_of_recording_is_set_aside() {
    for damage in ["\0".repeat(5_000), r#"{"t":12.5,"event":"rp"#.to_owned()] {
        let folder = tempfile::tempdir().expect("a folder");
        fs::write(folder.path().join("rec"), &damage).expect("can be written");
        let mut node = Served::start_in(folder, &["--record", "rec"]);
        wait_for(&node, "notices", &format!("rec ended in {} damaged bytes", damage.len()));
        node.stop();
        assert_eq!(read(&node, "rec.damaged"), damage);
        check_playable(&read(&node, "rec"));
    }
}

#[test]
fn limited_recording_keeps_two_files_within_its_size() {
    let mut node = Served::start(&["--record", "rec", "--record-max", "10MB"]);
    let long = "x".repeat(900_000);
    for number in 0..15 {
        order(&node, &format!("nonsense {number} {long}\n")); // a typed line is in the recording
        wait_until(
            || ["rec", "rec.1"].iter().any(|name| read(&node, name).contains(&format!("nonsense {number} "))),
            || node.notices(),
        );
    }
    node.stop();
    let files = ["rec.1", "rec"].map(|name| read(&node, name));
    for text in &files {
        check_playable(text);
    }
    assert!(files[0].len() > 900_000, "a smaller part would be of little use");
    assert!(files.iter().map(String::len).sum::<usize>() <= 10_000_000);
}

#[test]
fn window_shows_time_of_day_that_was_set_after_start() {
    let folder = tempfile::tempdir().expect("a folder");
    let clock = folder.path().join("clock");
    fs::write(&clock, "-1700000000").expect("can be written"); // as on a Raspberry Pi
    let mut node = Served::start_in(folder, &["--record", "rec"]);
    let mut window = Session::start(&["attach", &node.socket()]);
    window.wait_for(" LIVE ");
    assert!(node.notices().starts_with("197"), "{}", node.notices());
    fs::write(&clock, "0").expect("can be written");
    wait_for(&node, "rec", r#""event":"clock""#);
    order(&node, "put later 1\n");
    window.wait_for("put later 1");
    window.type_keys("\x1b[15~"); // F5 lists the notices
    window.wait_for("newest first");
    window.type_keys("\r\r"); // selects the newest, and opens it
    window.wait_for("into the session, at 20");
    assert!(!window.shows("expired") && !window.shows("restarted"), "{}", window.contents());
    window.type_keys("\x03quit\r");
    window.end();
    node.stop();
}

/// Returns the time that a window shows in its timeline, in seconds.
fn shown_time(window: &Session) -> Option<u64> {
    let text = window.contents();
    let (_, rest) = text.split_once("▶ 1×")?;
    let parts = rest.split_whitespace().next()?.split(':').map(|part| part.parse::<u64>().ok());
    parts.reduce(|before, part| Some(before? * 60 + part?))?
}

#[test]
fn idle_window_goes_on_with_few_frames() {
    let mut node = Served::start(&[]);
    wait_until(|| read(&node, "notices").contains("listening"), || node.notices());
    let mut window = Session::start(&["attach", &node.socket()]);
    window.wait_for(" LIVE ");
    wait_until(|| shown_time(&window).is_some(), || window.contents());
    let (start, before) = (shown_time(&window).expect("a time"), window.bytes().len());
    wait_until(|| shown_time(&window).is_some_and(|now| now >= start + 4), || window.contents());
    let written = window.bytes().len() - before;
    assert!(written < 4_000, "{written} bytes in four seconds"); // thirty frames per second are ten times as much
    window.type_keys("quit\r");
    window.end();
    node.stop();
}

#[test]
fn window_goes_to_any_time_it_has() {
    let mut node = Served::start(&[]);
    order(&node, "put early 1\n");
    wait_for(&node, "notices", "put early 1");
    let mut window = Session::start(&["attach", &node.socket()]);
    window.wait_for(" LIVE ");
    for (line, header) in [
        ("jump -1s", " PAST "),
        ("jump now", " LIVE "),
        ("jump 0s", " PAST "),
        ("jump 2h", " LIVE "),
        ("jump at 00:00", " PAST "),
    ] {
        window.type_keys(&format!("{line}\r"));
        window.wait_for(header);
    }
    window.wait_for("nothing is recorded before ");
    window.type_keys("quit\r");
    window.end();
    node.stop();
}

#[test]
fn recording_of_window_whose_file_was_deleted_is_reported() {
    let mut node = Served::start(&[]);
    let mut window = Session::start(&["attach", &node.socket()]);
    window.wait_for(" LIVE ");
    window.type_keys("record win.jsonl\r");
    window.wait_for(" REC ");
    fs::remove_file(window.home.path().join("win.jsonl")).expect("is there");
    window.wait_for("cannot write win.jsonl: the file was deleted or moved");
    window.type_keys("quit\r");
    window.end();
    node.stop();
}

#[test]
fn missing_room_for_window_names_folder_and_variable() {
    let mut node = Served::start(&[]);
    let window = Session::start_with(&["attach", &node.socket()], &[("TMPDIR", "/nowhere")]);
    let (status, said) = window.end();
    let said = said.split_whitespace().collect::<Vec<_>>().join(" ");
    assert!(said.contains("cannot keep its lines in /nowhere") && said.contains("TMPDIR"), "{said}");
    assert_eq!(status.exit_code(), 2);
    node.stop();
}

/// Prepares `kadscope attach` in the folder of a node.
fn attach(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(PROGRAM);
    command.env("KADSCOPE_CONFIG", "").arg("attach").args(arguments).current_dir(folder);
    command
}

#[test]
fn script_runs_one_command_on_node() {
    let mut node = Served::start(&[]);
    let folder = node.folder.path().to_owned();
    let run = |commands: &[&str]| {
        let output = attach(&folder, &[&["socket"], commands].concat()).output().expect("it starts");
        (output.status.code(), String::from_utf8_lossy(&output.stdout).into_owned())
    };
    let (code, said) = run(&["-c", "put greeting hello", "-c", "get greeting"]);
    assert_eq!(said.lines().count(), 2, "{said}");
    assert!(said.lines().last().is_some_and(|line| line.contains("hello")), "{said}");
    assert_eq!(code, Some(1), "no other peer keeps it: {said}");
    assert_eq!(run(&["-c", "get greeting"]).0, Some(0));
    assert_eq!(run(&["-c", "nonsense"]).0, Some(1));
    node.stop();
    assert_eq!(run(&["-c", "get greeting"]).0, Some(2));
}

#[test]
fn lines_leave_list_of_loop_alone() {
    let mut node = Served::start(&[]);
    fs::write(node.folder.path().join("keys"), "one\nremove a\ntwo\n").expect("can be written");
    let script = r#"while read key; do "$0" attach --lines socket | head -1 > /dev/null; echo "$key"; done < keys"#;
    let mut shell = Command::new("sh");
    shell.env("KADSCOPE_CONFIG", "").args(["-c", script, PROGRAM]).current_dir(node.folder.path());
    let output = shell.output().expect("there is a shell");
    assert_eq!(String::from_utf8_lossy(&output.stdout), "one\nremove a\ntwo\n");
    assert!(!node.notices().contains("remove"), "{}", node.notices());

    let keys = fs::File::open(node.folder.path().join("keys")).expect("is there");
    let mut whole =
        attach(node.folder.path(), &["--lines", "socket"]).stdin(keys).stdout(Stdio::piped()).spawn().expect("starts");
    wait_for(&node, "notices", "> remove a");
    let _ = whole.kill();
    let _ = whole.wait();

    let mut lines = attach(node.folder.path(), &["--lines", "socket"]);
    let mut lines =
        lines.stdin(Stdio::piped()).stdout(Stdio::piped()).stderr(Stdio::piped()).spawn().expect("it starts");
    lines.stdin.take().expect("a pipe").write_all(b"remove b\n").expect("it reads"); // a pipe has no start to compare with
    let mut said = String::new();
    BufReader::new(lines.stderr.take().expect("a pipe")).read_line(&mut said).expect("is text");
    assert_eq!(said, "kadscope: sent to the node: remove b\n");
    let _ = lines.kill();
    let _ = lines.wait();
    node.stop();
}

#[test]
fn lines_end_with_their_window_but_not_with_script() {
    let mut node = Served::start(&[]);
    let start = |first: &str| {
        let mut lines = attach(node.folder.path(), &["--lines", "socket"]);
        let mut lines = lines.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let mut input = lines.stdin.take().expect("a pipe");
        input.write_all(first.as_bytes()).expect("it reads"); // and closes it
        lines
    };
    let mut script = start("put of-script 1\n");
    let mut window = start(" \t \nput of-window 1\n");
    assert!(ended(&mut window).is_some(), "it runs on");
    wait_for(&node, "notices", "put of-window 1");
    assert!(script.try_wait().expect("it can be waited for").is_none(), "it has ended");
    let _ = script.kill();
    let _ = script.wait();
    node.stop();
}

#[test]
fn greeting_is_skipped_and_last_words_are_shown() {
    let mut node = Served::start(&[]);
    // as a login shell that sets the title of its terminal, which is no line of its own
    let greets = "echo Welcome; echo; printf '\\033]0;web\\007'; exec \"$0\" attach --lines \"$1\"";
    let mut window = Session::start(&["attach", "--", "sh", "-c", greets, PROGRAM, &node.socket()]);
    window.wait_for(" LIVE ");
    window.type_keys("quit\r");
    window.end();
    for (script, words) in [
        ("nonsense-command", "not found"),
        ("echo This account is closed.", "This account is closed."),
        ("exit 7", "exit status: 7"),
    ] {
        let (status, said) = Session::start(&["attach", "--", "sh", "-c", script]).end();
        assert!(said.contains(words) && status.exit_code() == 2, "{script}: {said}");
    }
    node.stop();
}

#[test]
fn owner_of_socket_is_named() {
    use std::os::unix::process::CommandExt as _;

    let mut node = Served::start(&[]);
    let open = std::os::unix::fs::PermissionsExt::from_mode(0o755);
    fs::set_permissions(node.folder.path(), open).expect("it is ours");
    let output = attach(Path::new("/"), &["--lines", &node.socket()]).uid(65_534).gid(65_534).output();
    node.stop();
    let said = match output {
        Ok(output) => String::from_utf8_lossy(&output.stderr).into_owned(),
        Err(error) => return crate::common::skip(&format!("another user cannot run the program: {error}")),
    };
    assert!(said.contains("this socket belongs to the user root, and only that user can open it"), "{said}");
}

#[test]
fn queries_continue_when_window_that_paused_them_is_gone() {
    let mut node = Served::start(&["--record", "rec"]);
    let mut window = Session::start(&["attach", &node.socket()]);
    window.wait_for(" LIVE ");
    window.type_keys("pause\r");
    window.wait_for(" PAUSED ");
    wait_for(&node, "notices", "paused the queries for all");
    window.type_keys("quit\r");
    window.end();
    wait_for(&node, "rec", r#""event":"resumed""#);
    assert!(node.notices().contains("is gone: they continue"), "{}", node.notices());
    node.stop();
}

/// Everything that happens to a node in months, within seconds: no event is lost, and no window.
#[test]
fn day_in_fast_motion_loses_no_event_and_no_window() {
    let mut node = Served::start(&["--record", "rec", "--log", "log"]);
    let path = |node: &Served, name: &str| node.folder.path().join(name);
    let mut window = Session::start(&["attach", &node.socket()]);
    let mut reader = Session::start(&["attach", &path(&node, "rec").display().to_string()]);
    for window in [&window, &reader] {
        window.wait_for(" LIVE ");
    }
    let (mut files, mut keys) = (Vec::new(), Vec::new());
    for round in 0..3 {
        for what in ["move", "hangup", "truncate", "clock", "socket", "restart"] {
            let key = format!("{what}-{round}");
            let kept = format!("rec.{key}");
            match what {
                "move" | "hangup" => {
                    rotate(&node, "rec", &kept);
                    if what == "hangup" {
                        rotate(&node, "log", &format!("log.{key}"));
                        signal(node.process.id(), "HUP");
                    }
                    wait_for(&node, "rec", "session");
                    files.push(kept);
                }
                "truncate" => {
                    fs::copy(path(&node, "rec"), path(&node, &kept)).expect("can be copied");
                    fs::File::create(path(&node, "rec")).expect("can be emptied");
                    files.push(kept);
                }
                "clock" => {
                    fs::write(path(&node, "clock"), format!("{}", (round + 1) * 100_000)).expect("can be written");
                }
                "socket" => {
                    fs::remove_file(node.socket()).expect("is there");
                    wait_until(|| Path::new(&node.socket()).exists(), || node.notices());
                }
                _ => {
                    node.stop();
                    node.process = super::windows::serve(&node.folder, &["--record", "rec", "--log", "log"]);
                    wait_until(|| node.notices().matches("listening on").count() == round + 2, || node.notices());
                }
            }
            order(&node, &format!("put {key} 1\n"));
            wait_for(&node, "rec", &format!("put {key} 1"));
            for window in [&window, &reader] {
                window.wait_for(&format!("put {key} 1"));
                window.wait_for(" LIVE ");
            }
            keys.push(key);
        }
    }
    node.stop();
    files.push("rec".to_owned());
    let texts: Vec<String> = files.iter().map(|name| read(&node, name)).collect();
    for text in &texts {
        check_playable(text);
    }
    for key in keys {
        assert!(texts.iter().any(|text| text.contains(&format!(r#""line":"put {key} 1""#))), "{key}");
    }
    for window in [&mut window, &mut reader] {
        window.type_keys("\x03quit\r");
    }
    window.end();
    reader.end();
}
