//! The folder after kills, damage, edits and growth.

use super::*;

const ME: [u8; 3] = [0, 1, 2];

fn me() -> PeerId {
    PeerId::from_bytes(&ME).expect("an identity multihash")
}

fn user() -> User {
    User::this("kadscope serve", Some(Path::new("/run/kadscope/socket")))
}

fn open(folder: &Path) -> Data {
    Data::open(folder, &user()).expect("opens")
}

/// Opens a folder on a disk without locks.
fn open_without_locks(folder: &Path) -> Data {
    Data::open_locked(folder, &user(), |_| Ok(false)).expect("opens")
}

/// Returns the records in a folder, as they are listed.
fn listed(data: &Data) -> Vec<(CopyKind, String, Vec<u8>)> {
    data.records().map(|(kind, key, value)| (kind, key.to_string(), value.to_owned())).collect()
}

#[test]
fn changes_are_there_after_every_kill() {
    let folder = tempfile::tempdir().expect("a folder");
    let (a, b) = (Key::new("a"), Key::new([0xff, 0]));
    let mut data = open(&folder.path().join("new/folder"));
    data.put(&a, b"first").expect("is written");
    data.put(&a, &[0xff, 1]).expect("is written");
    data.put(&b, b"second").expect("is written");
    data.provide(&a).expect("is written");
    data.provide(&b).expect("is written");
    data.remove(CopyKind::Value, &b).expect("is written");
    data.remove(CopyKind::Provider, &a).expect("is written");
    data.sent(CopyKind::Value, &a, me()).expect("is written");
    let (value, provided) =
        ((CopyKind::Value, "a".to_owned(), vec![0xff, 1]), (CopyKind::Provider, b.to_string(), vec![]));
    assert_eq!(listed(&data), [value.clone(), provided.clone()]);
    let text = fs::read(data.file()).expect("is there");
    drop(data);
    // Whatever was written of the last line: the records before it are there, and nothing is reported.
    let last = text[..text.len() - 1].iter().rposition(|byte| *byte == b'\n').expect("has several lines") + 1;
    for end in last..=text.len() {
        fs::write(folder.path().join("records.jsonl"), &text[..end]).expect("writes");
        let mut data = open(folder.path());
        assert_eq!(listed(&data), [value.clone(), provided.clone()]);
        assert_eq!(data.take_warnings(), []);
        assert_eq!(data.last_sent(CopyKind::Value, &a, &me()).is_some(), end + 1 >= text.len());
        assert_eq!(data.last_sent(CopyKind::Value, &a, &PeerId::random()), None, "another peer has not sent it");
    }
}

#[test]
fn file_stays_short() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut data = open(folder.path());
    data.provide(&Key::new("a")).expect("is written");
    for _ in 0..20_000 {
        data.sent(CopyKind::Provider, &Key::new("a"), me()).expect("is written");
    }
    let length = fs::metadata(data.file()).expect("is there").len();
    assert!(length < 2 * SLACK, "{length}");
    drop(data);
    assert_eq!(listed(&open(folder.path())).len(), 1);
    assert!(fs::metadata(folder.path().join(RECORDS)).expect("is there").len() < 1_000);
}

#[test]
fn damaged_file_is_set_aside_and_the_rest_restored() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join(RECORDS);
    let (first, put) = (
        "{\"event\":\"data\",\"version\":1}\n",
        "{\"event\":\"put\",\"key\":{\"text\":\"a\"},\"value\":{\"text\":\"b\"}}\n",
    );
    for (nth, (text, line, left)) in (1..).zip([
        (format!("{first}{put}half a li\n{put}"), 3, 1),
        (format!("{first}{{\"event\":\"put\",\"key\":{put}"), 2, 0),
        (put.to_owned(), 1, 1),
        ("dear diary".to_owned(), 1, 0),
        ("\0".repeat(300), 1, 0),
        (String::new(), 1, 0),
    ]) {
        fs::write(&path, &text).expect("writes");
        let mut data = open(folder.path());
        let aside = folder.path().join(format!("records.damaged-{nth}.jsonl"));
        assert_eq!(fs::read_to_string(&aside).expect("is there"), text);
        let (file, aside) = (path.display().to_string(), aside.display().to_string());
        assert_eq!(data.take_warnings(), [Warning::Data(DataWarning::Damaged { file, line, aside })]);
        assert_eq!(listed(&data).len(), left, "{text}");
        drop(data);
        assert_eq!(open(folder.path()).take_warnings(), [], "it is whole again");
    }
}

#[test]
fn file_saved_by_an_editor_is_read() {
    let folder = tempfile::tempdir().expect("a folder");
    drop(open(folder.path()));
    let text = "{\"event\":\"data\",\"version\":1}\r\n{\"event\":\"provide\",\"key\":{\"text\":\"ü\"}}";
    let utf16: Vec<u8> = format!("\u{feff}{text}").encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [text.as_bytes(), format!("\u{feff}{text}\r\n").as_bytes(), &utf16] {
        fs::write(folder.path().join(RECORDS), bytes).expect("writes");
        let mut data = open(folder.path());
        assert_eq!((listed(&data).len(), data.take_warnings()), (1, vec![]));
    }
}

#[test]
fn later_version_is_refused_and_unchanged() {
    let folder = tempfile::tempdir().expect("a folder");
    let text = "{\"event\":\"data\",\"version\":2,\"more\":{}}\n{\"event\":\"unknown\"}\n";
    fs::write(folder.path().join(RECORDS), text).expect("writes");
    let said = Data::open(folder.path(), &user()).expect_err("is refused").to_string();
    assert!(said.contains("later version"), "{said}");
    assert_eq!(fs::read_to_string(folder.path().join(RECORDS)).expect("is there"), text);
}

#[test]
fn folder_has_one_user_at_a_time() {
    let folder = tempfile::tempdir().expect("a folder");
    let first = open(folder.path());
    let said = Data::open(folder.path(), &user()).expect_err("is in use").to_string();
    let [process, folder_name] = [std::process::id().to_string(), folder.path().display().to_string()];
    let socket = std::path::absolute("/run/kadscope/socket").expect("a path").display().to_string();
    assert_eq!(
        said,
        format!(
            "process {process} (`kadscope serve`) uses the data folder {folder_name}. Look into it with `kadscope \
             attach {socket}`, or give this node another folder"
        )
    );
    drop(first);
    open(folder.path());
}

/// What log rotation and people do to a file that is in use. On Windows, kadscope knows a file only by its age.
#[cfg(unix)]
#[test]
fn moved_or_changed_file_is_written_again() {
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
    for (name, change, is_kept) in changes {
        for is_idle in [true, false] {
            let folder = tempfile::tempdir().expect("a folder");
            let mut data = open(folder.path());
            data.put(&Key::new("a"), b"value").expect("is written");
            change(&data.file()).expect("changes it");
            if is_idle {
                data.check();
            } else {
                data.provide(&Key::new("b")).expect("is written");
            }
            let aside = is_kept.then(|| folder.path().join("records.replaced-1.jsonl").display().to_string());
            assert!(aside.as_ref().is_none_or(|aside| Path::new(aside).exists()), "{name}");
            let file = data.file().display().to_string();
            assert_eq!(data.take_warnings(), [Warning::Data(DataWarning::Replaced { file, aside })], "{name}");
            data.check();
            assert_eq!(data.take_warnings(), [], "{name}: it is whole again");
            drop(data);
            assert_eq!(listed(&open(folder.path())).len(), if is_idle { 1 } else { 2 }, "{name}");
        }
    }
}

#[test]
fn file_that_cannot_be_written_again_is_reported_once() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("data");
    let mut data = open(&path);
    data.provide(&Key::new("a")).expect("is written");
    fs::rename(&path, folder.path().join("unplugged")).expect("can be renamed");
    for _ in 0..3 {
        data.check();
    }
    assert!(matches!(&*data.take_warnings(), [Warning::Data(DataWarning::NotWritten { .. })]));
    data.put(&Key::new("b"), b"value").expect_err("the folder is gone");
    fs::rename(folder.path().join("unplugged"), &path).expect("can be renamed");
    data.put(&Key::new("b"), b"value").expect("is written");
    drop(data);
    assert_eq!(listed(&open(&path)).len(), 2);
}

#[test]
fn file_with_another_name_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    assert_eq!(open(folder.path()).take_warnings(), [], "a new folder lacks nothing");
    let file = folder.path().join(RECORDS);
    fs::rename(&file, folder.path().join("records.jsonl-20260301.gz")).expect("can be renamed");
    let (file, found) = (file.display().to_string(), "records.jsonl-20260301.gz".to_owned());
    assert_eq!(open(folder.path()).take_warnings(), [Warning::Data(DataWarning::Missing { file, found })]);
}

/// Windows locks on every disk.
#[cfg(unix)]
#[test]
fn nodes_that_share_folder_without_locks_lose_nothing() {
    let folder = tempfile::tempdir().expect("a folder");
    let [a, b, c, d] = ["a", "b", "c", "d"].map(Key::new);
    let mut first = open_without_locks(folder.path());
    assert_eq!(first.take_warnings(), [Warning::NoLocks { file: folder.path().display().to_string() }]);
    first.put(&a, b"first").expect("is written");
    let file = || files::identity(&fs::metadata(folder.path().join(RECORDS)).expect("is there"));
    let before = file();
    let mut second = open_without_locks(folder.path());
    assert!(before == file(), "a start replaces nothing");
    first.put(&b, b"first").expect("is written");
    second.put(&c, b"second").expect("is written");
    second.remove(CopyKind::Value, &a).expect("is written");
    first.put(&d, b"first").expect("is written");
    for _ in 0..3 {
        first.check();
        second.check();
    }
    let last = file();
    first.check();
    second.check();
    assert!(last == file(), "they agree");
    drop((first, second));
    let data = open(folder.path());
    for key in [&b, &c, &d] {
        assert!(data.value(key).is_some(), "{key}");
    }
}

#[test]
fn damaged_file_is_repaired_without_locks() {
    let folder = tempfile::tempdir().expect("a folder");
    let mut data = open_without_locks(folder.path());
    data.put(&Key::new("a"), b"b").expect("is written");
    let mut text = fs::read(data.file()).expect("is there");
    drop(data);
    text.extend(b"half a li\n");
    fs::write(folder.path().join(RECORDS), text).expect("writes");
    let damaged = |data: &mut Data| data.take_warnings().iter().any(|warning| matches!(warning, Warning::Data(_)));
    assert!(damaged(&mut open_without_locks(folder.path())));
    let mut data = open_without_locks(folder.path());
    assert!(!damaged(&mut data), "it is whole again");
    assert_eq!(data.value(&Key::new("a")), Some(&b"b"[..]));
}

/// The example has every line of version 1, and never changes.
#[test]
fn version_1_is_read() {
    let folder = tempfile::tempdir().expect("a folder");
    let golden = concat!(env!("CARGO_MANIFEST_DIR"), "/../tests/golden/data-1.jsonl");
    fs::copy(golden, folder.path().join(RECORDS)).expect("is there");
    let mut data = open(folder.path());
    assert_eq!(data.take_warnings(), []);
    let greeting = Key::new("greeting");
    assert_eq!(
        listed(&data),
        [
            (CopyKind::Value, Key::new([0, 0xff]).to_string(), vec![0xff, 0, 1, 0xab]),
            (CopyKind::Value, "greeting".to_owned(), b"hello\nworld".to_vec()),
            (CopyKind::Provider, "greeting".to_owned(), vec![]),
        ]
    );
    let sent = |kind| data.records.0[&(kind, greeting.clone())].sent.map(|sent| (sent.at, sent.by));
    assert_eq!(sent(CopyKind::Value), Some((1_767_225_600, me())));
    assert_eq!(sent(CopyKind::Provider), Some((1_767_312_000, me())));
    let golden = fs::read_to_string(golden).expect("is there");
    let written = fs::read_to_string(data.file()).expect("is there");
    assert!(written.lines().all(|line| golden.lines().any(|old| old == line)), "{written}");
}
