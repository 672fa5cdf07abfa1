//! Tests that the data directory survives kills, damage, outside edits and growth.

use std::fs;

use super::{journal::COMPACTION_SLACK_BYTES, *};

fn local_peer() -> PeerId {
    PeerId::from_bytes(&[0, 1, 2]).expect("an identity multihash")
}

fn owner() -> LockOwner {
    LockOwner::current_process("kadscope serve", Some(Path::new("/run/kadscope/socket")))
}

fn network() -> Network {
    Network::new(None, crate::dht::PROTOCOL, None)
}

fn try_open(dir: &Path) -> Result<DataDir, Error> {
    DataDir::open(LockedDir::new(dir, &owner(), network())?, Discovery::Named)
}

fn open(dir: &Path) -> DataDir {
    try_open(dir).expect("the directory can be opened")
}

/// Opens a directory as if its file system did not support locks.
fn open_without_locks(dir: &Path) -> DataDir {
    let locked = LockedDir::with_lock_fn(dir, &owner(), network(), |_| Ok(false)).expect("the directory is writable");
    DataDir::open(locked, Discovery::Named).expect("the directory can be opened")
}

/// Returns the kind, key and value of every record.
fn all_records(data: &DataDir) -> Vec<(RecordKind, String, Vec<u8>)> {
    data.records().map(|(kind, key, value)| (kind, key.to_string(), value.to_owned())).collect()
}

#[test]
fn changes_survive_kill_at_any_point() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let text_key = Key::new("a");
    let binary_key = Key::new([0xff, 0]);
    let mut data = open(&dir.path().join("new/folder"));
    data.put(&text_key, b"first", Version::OLDEST).expect("the journal is writable");
    data.put(&text_key, &[0xff, 1], Version::OLDEST).expect("the journal is writable");
    data.put(&binary_key, b"second", Version::OLDEST).expect("the journal is writable");
    data.provide(&text_key).expect("the journal is writable");
    data.provide(&binary_key).expect("the journal is writable");
    data.remove(RecordKind::Value, &binary_key).expect("the journal is writable");
    data.remove(RecordKind::Provider, &text_key).expect("the journal is writable");
    data.mark_sent(RecordKind::Value, &text_key, local_peer(), None).expect("the journal is writable");

    let expected =
        [(RecordKind::Value, "a".to_owned(), vec![0xff, 1]), (RecordKind::Provider, binary_key.to_string(), vec![])];
    assert_eq!(all_records(&data), expected);
    let text = fs::read(data.journal_path()).expect("the file exists");

    drop(data);

    // Wherever the last line is cut off, the records before it are restored without a warning.
    let last_line_start =
        text[..text.len() - 1].iter().rposition(|byte| *byte == b'\n').expect("has several lines") + 1;
    for end in last_line_start..=text.len() {
        fs::write(dir.path().join("records.jsonl"), &text[..end]).expect("the file is writable");
        let mut data = open(dir.path());
        assert_eq!(all_records(&data), expected);
        assert_eq!(data.take_warnings(), []);
        assert_eq!(data.last_sent(RecordKind::Value, &text_key, &local_peer()).is_some(), end + 1 >= text.len());
        assert_eq!(
            data.last_sent(RecordKind::Value, &text_key, &PeerId::random()),
            None,
            "another peer has not sent it"
        );
    }
}

#[test]
fn journal_is_compacted() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut data = open(dir.path());
    data.provide(&Key::new("a")).expect("the journal is writable");
    for _ in 0..20_000 {
        data.mark_sent(RecordKind::Provider, &Key::new("a"), local_peer(), None).expect("the journal is writable");
    }
    let length = fs::metadata(data.journal_path()).expect("the file exists").len();
    assert!(length < 2 * COMPACTION_SLACK_BYTES, "{length}");

    drop(data);
    assert_eq!(all_records(&open(dir.path())).len(), 1);
    let length = fs::metadata(dir.path().join(JOURNAL_FILE)).expect("the file exists").len();
    assert!(length < 1_000, "{length}");
}

#[test]
fn damaged_journal_is_backed_up_and_valid_lines_are_restored() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL_FILE);
    let header = "{\"event\":\"data\",\"version\":1}\n";
    let put = "{\"event\":\"put\",\"key\":{\"text\":\"a\"},\"value\":{\"text\":\"b\"}}\n";

    for (backup_number, (text, line, record_count)) in (1..).zip([
        (format!("{header}{put}half a li\n{put}"), 3, 1),
        (format!("{header}{{\"event\":\"put\",\"key\":{put}"), 2, 0),
        (put.to_owned(), 1, 1),
        ("dear diary".to_owned(), 1, 0),
        ("\0".repeat(300), 1, 0),
        (String::new(), 1, 0),
    ]) {
        fs::write(&path, &text).expect("the file is writable");
        let mut data = open(dir.path());

        let backup = dir.path().join(format!("records.damaged-{backup_number}.jsonl"));
        assert_eq!(fs::read_to_string(&backup).expect("the file exists"), text);
        let warning = DataWarning::Damaged { file: display_path(&path), line, aside: display_path(&backup) };
        assert_eq!(data.take_warnings(), [Warning::Data(warning)]);
        assert_eq!(all_records(&data).len(), record_count, "{text}");

        drop(data);
        assert_eq!(open(dir.path()).take_warnings(), [], "the journal has been repaired");
    }
}

#[test]
fn journal_in_utf16_without_its_mark_is_refused_and_stays() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join(JOURNAL_FILE);
    let bytes: Vec<u8> = r#"{"event":"data","version":1}"#.encode_utf16().flat_map(u16::to_le_bytes).collect();
    fs::write(&path, &bytes).expect("the file is writable");
    assert!(try_open(dir.path()).is_err_and(|error| error.to_string().ends_with("save the file as UTF-8")));
    assert_eq!(fs::read(&path).expect("the file exists"), bytes);
}

#[test]
fn journal_with_invalid_utf16_is_kept_as_damaged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let text = "\u{feff}{\"event\":\"data\",\"version\":1}\n{\"event\":\"provide\",\"key\":{\"text\":\"?\"}}\n";
    let units = text.encode_utf16().map(|unit| if unit == u16::from(b'?') { 0xd800 } else { unit });
    let bytes: Vec<u8> = units.flat_map(u16::to_le_bytes).collect();
    fs::write(dir.path().join(JOURNAL_FILE), &bytes).expect("the file is writable");
    drop(open(dir.path()));
    let backup = dir.path().join("records.damaged-1.jsonl");
    assert_eq!(fs::read(&backup).expect("the backup exists"), bytes);
    assert!(DataDir::is_data_file(&backup));
}

#[test]
fn file_saved_by_an_editor_is_read() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    drop(open(dir.path()));
    let text = "{\"event\":\"data\",\"version\":1}\r\n{\"event\":\"provide\",\"key\":{\"text\":\"ü\"}}";
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), format!("\u{feff}{text}\r\n").as_bytes(), &utf16] {
        fs::write(dir.path().join(JOURNAL_FILE), bytes).expect("the file is writable");
        let mut data = open(dir.path());
        assert_eq!(all_records(&data).len(), 1);
        assert_eq!(data.take_warnings(), []);
    }
}

#[test]
fn newer_version_is_rejected_and_left_unchanged() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let text = "{\"event\":\"data\",\"version\":2,\"more\":{}}\n{\"event\":\"unknown\"}\n";
    fs::write(dir.path().join(JOURNAL_FILE), text).expect("the file is writable");
    let message = try_open(dir.path()).expect_err("is refused").to_string();
    assert!(message.contains("newer version"), "{message}");
    assert_eq!(fs::read_to_string(dir.path().join(JOURNAL_FILE)).expect("the file exists"), text);
}

#[test]
fn directory_is_locked_while_open() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let first = open(dir.path());
    let message = try_open(dir.path()).expect_err("is in use").to_string();

    let pid = std::process::id();
    let dir_name = dir.path().display();
    let socket = std::path::absolute("/run/kadscope/socket").expect("a path").display().to_string();
    assert_eq!(
        message,
        format!(
            "process {pid} (`kadscope serve`) is already using the data directory {dir_name}. Attach to it with `kadscope \
             attach {socket}`, or choose a different folder"
        )
    );

    drop(first);
    open(dir.path());
}

/// Covers what log rotation and users do to a journal that is in use. It does not run on Windows, where kadscope can
/// only identify a file by its creation time.
#[cfg(unix)]
#[test]
fn moved_or_modified_journal_is_rewritten() {
    type Change = fn(&Path) -> io::Result<()>;
    let changes: [(&str, Change, bool); 6] = [
        ("delete", |file| fs::remove_file(file), false),
        ("move", |file| fs::rename(file, file.with_extension("jsonl.1")), false),
        (
            "move and create",
            |file| fs::rename(file, file.with_extension("jsonl.1")).and_then(|()| fs::write(file, "")),
            false,
        ),
        ("copy and truncate", |file| fs::write(file, ""), false),
        ("restore a backup", |file| fs::write(file, "{\"event\":\"data\",\"version\":1}\n"), true),
        (
            "restore another file",
            |file| {
                fs::copy(file, file.with_extension("new")).and_then(|_| fs::rename(file.with_extension("new"), file))
            },
            true,
        ),
    ];
    for (name, change, expects_backup) in changes {
        for is_idle in [true, false] {
            let dir = tempfile::tempdir().expect("a temporary directory");
            let mut data = open(dir.path());
            data.put(&Key::new("a"), b"value", Version::OLDEST).expect("the journal is writable");
            change(&data.journal_path()).expect("changes it");
            if is_idle {
                data.check_journal();
            } else {
                data.provide(&Key::new("b")).expect("the journal is writable");
            }
            let aside = expects_backup.then(|| dir.path().join("records.replaced-1.jsonl").display().to_string());
            assert!(aside.as_ref().is_none_or(|aside| Path::new(aside).exists()), "{name}");
            let file = data.journal_path().display().to_string();
            assert_eq!(data.take_warnings(), [Warning::Data(DataWarning::Replaced { file, aside })], "{name}");
            data.check_journal();
            assert_eq!(data.take_warnings(), [], "{name}: the journal has been repaired");

            drop(data);
            assert_eq!(all_records(&open(dir.path())).len(), if is_idle { 1 } else { 2 }, "{name}");
        }
    }
}

#[test]
fn failure_to_rewrite_is_reported_once() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let path = dir.path().join("data");
    let mut data = open(&path);
    data.provide(&Key::new("a")).expect("the journal is writable");
    fs::rename(&path, dir.path().join("unplugged")).expect("can be renamed");
    for _ in 0..3 {
        data.check_journal();
    }
    let warnings = data.take_warnings();
    assert!(matches!(&*warnings, [Warning::Data(DataWarning::NotWritten { .. })]), "{warnings:?}");
    data.put(&Key::new("b"), b"value", Version::OLDEST).expect_err("the folder is gone");
    fs::rename(dir.path().join("unplugged"), &path).expect("can be renamed");
    data.put(&Key::new("b"), b"value", Version::OLDEST).expect("the journal is writable");

    drop(data);
    assert_eq!(all_records(&open(&path)).len(), 2);
}

#[test]
fn rotated_journal_is_reported() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    assert_eq!(open(dir.path()).take_warnings(), [], "a new directory causes no warning");
    let file = dir.path().join(JOURNAL_FILE);
    fs::rename(&file, dir.path().join("records.jsonl-20260301.gz")).expect("can be renamed");

    let warning = DataWarning::Missing { file: display_path(&file), found: "records.jsonl-20260301.gz".to_owned() };
    assert_eq!(open(dir.path()).take_warnings(), [Warning::Data(warning)]);
}

/// This does not run on Windows, where every file system supports locking.
#[cfg(unix)]
#[test]
fn nodes_sharing_directory_without_locks_lose_nothing() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let [a, b, c, d] = ["a", "b", "c", "d"].map(Key::new);
    let mut first = open_without_locks(dir.path());
    assert_eq!(first.take_warnings(), [Warning::NoLocks { file: dir.path().display().to_string() }]);
    first.put(&a, b"first", Version::OLDEST).expect("the journal is writable");

    let journal_id = || files::file_id(&fs::metadata(dir.path().join(JOURNAL_FILE)).expect("the file exists"));
    let before = journal_id();
    let mut second = open_without_locks(dir.path());
    assert!(before == journal_id(), "opening must not replace the journal");

    first.put(&b, b"first", Version::OLDEST).expect("the journal is writable");
    second.put(&c, b"second", Version::OLDEST).expect("the journal is writable");
    second.remove(RecordKind::Value, &a).expect("the journal is writable");
    first.put(&d, b"first", Version::OLDEST).expect("the journal is writable");
    for _ in 0..3 {
        first.check_journal();
        second.check_journal();
    }

    let settled = journal_id();
    first.check_journal();
    second.check_journal();
    assert!(settled == journal_id(), "the nodes must stop replacing each other's journal");

    drop(first);
    drop(second);
    let data = open(dir.path());
    for key in [&b, &c, &d] {
        assert!(data.value(key).is_some(), "{key}");
    }
}

#[test]
fn damaged_file_is_repaired_without_locks() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let mut data = open_without_locks(dir.path());
    data.put(&Key::new("a"), b"b", Version::OLDEST).expect("the journal is writable");
    let mut text = fs::read(data.journal_path()).expect("the file exists");

    drop(data);
    text.extend(b"half a li\n");
    fs::write(dir.path().join(JOURNAL_FILE), text).expect("the file is writable");

    let has_data_warning =
        |data: &mut DataDir| data.take_warnings().iter().any(|warning| matches!(warning, Warning::Data(_)));
    assert!(has_data_warning(&mut open_without_locks(dir.path())));
    let mut data = open_without_locks(dir.path());
    assert!(!has_data_warning(&mut data), "the journal has been repaired");
    assert_eq!(data.value(&Key::new("a")), Some(&b"b"[..]));
}

/// The golden file has every kind of line in version 1 of the format, and must never change.
#[test]
fn version_1_is_read() {
    let dir = tempfile::tempdir().expect("a temporary directory");
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/testdata/data-1.jsonl");
    fs::copy(golden, dir.path().join(JOURNAL_FILE)).expect("the file exists");
    let mut data = open(dir.path());
    assert_eq!(data.take_warnings(), []);
    let greeting = Key::new("greeting");
    assert_eq!(
        all_records(&data),
        [
            (RecordKind::Value, Key::new([0, 0xff]).to_string(), vec![0xff, 0, 1, 0xab]),
            (RecordKind::Value, "greeting".to_owned(), b"hello\nworld".to_vec()),
            (RecordKind::Provider, "greeting".to_owned(), vec![]),
        ]
    );

    for (kind, unix_seconds) in [(RecordKind::Value, 1_767_225_600), (RecordKind::Provider, 1_767_312_000)] {
        let publication =
            data.journal.records().get(kind, &greeting).and_then(|record| record.publication).expect("was sent");
        assert_eq!(publication.unix_seconds, unix_seconds);
        assert_eq!(publication.publisher, local_peer());
    }

    let golden = fs::read_to_string(golden).expect("the file exists");
    let written = fs::read_to_string(data.journal_path()).expect("the file exists");
    // Only the network and the version of each value have been added, which older releases skip.
    let without_version = |line: &str| match line.split_once(r#"},"version":"#) {
        Some((fields, _)) => format!("{fields}}}}}"),
        None => line.to_owned(),
    };
    assert!(
        written.lines().skip(1).map(without_version).all(|line| golden.lines().any(|old| old == line)),
        "{written}"
    );
    assert_eq!(data.version(&greeting), Version(1_767_225_601_000));
}
