//! `--data`: what a node published is there again after a restart, however its process ended.

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    io::{BufRead as _, BufReader, Write as _},
    path::Path,
    process::{Command, Output, Stdio},
    sync::Arc,
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use kadscope_engine::{
    data::{Data, SharedData, User},
    dht::{Cause, CopyKind, Event, Key, Kind, PeerId},
    state::{Query, State},
};
use libp2p::identity::Keypair;
use parking_lot::Mutex;

use crate::common::{Watched, key};

fn kadscope(folder: &Path, arguments: &[&str]) -> Command {
    let mut command = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    command.env("KADSCOPE_CONFIG", "").args(["run", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--data"]);
    command.arg(folder).args(arguments).stdin(Stdio::null()).stdout(Stdio::piped()).stderr(Stdio::piped());
    command
}

fn run(folder: &Path, arguments: &[&str]) -> Output {
    kadscope(folder, arguments).output().expect("starts")
}

fn said(output: &Output) -> String {
    format!("{}{}", String::from_utf8_lossy(&output.stdout), String::from_utf8_lossy(&output.stderr))
}

/// Returns the peer ID of a node that is started with these arguments.
fn peer_id(folder: &Path, arguments: &[&str]) -> String {
    let output = run(folder, &[arguments, &["--json", "-c", "quorum 1"]].concat());
    let text = String::from_utf8_lossy(&output.stdout).into_owned();
    let session =
        text.lines().find(|line| line.contains("\"event\":\"session\"")).unwrap_or_else(|| panic!("{}", said(&output)));
    let session: serde_json::Value = serde_json::from_str(session).expect("is JSON");
    session["peer"].as_str().expect("is text").to_owned()
}

/// Opens a folder that no process uses any more.
fn open(folder: &Path) -> Data {
    Data::open(folder, &User::this("a test", None)).unwrap_or_else(|error| panic!("{error}"))
}

fn shared(folder: &Path) -> SharedData {
    Arc::new(Mutex::new(open(folder)))
}

/// Kills processes at random moments while they store one record after another. Checks after each that everything which
/// was reported as done is there, and the identity.
async fn kill_while_storing(moments: usize) {
    let folder = tempfile::tempdir().expect("a folder");
    let folder = folder.path().join("data");
    let other = Watched::lonely(|config| config.max_records = 100_000).await;
    let address = other.address().to_string();
    let mut random = fastrand::Rng::new();
    let (mut done, mut identity) = (BTreeSet::new(), None);
    for moment in 0..moments {
        let mut child = kadscope(&folder, &["--max-records", "100000", "--peer", &address, "-"])
            .stdin(Stdio::piped())
            .spawn()
            .expect("starts");
        let mut input = child.stdin.take().expect("is piped");
        for n in 0..30 {
            // it may be dead before it reads all
            let (command, value) = if n % 2 == 0 { ("put", " value") } else { ("provide", "") };
            let _ = writeln!(input, "{command} k{moment}-{n}{value}");
        }
        let mut lines = BufReader::new(child.stdout.take().expect("is piped")).lines().map_while(Result::ok);
        let mut reported: Vec<String> = lines.by_ref().take(random.usize(..12)).collect();
        let pause = if reported.is_empty() { 200_000 } else { 5_000 }; // while it starts, or between two lines
        thread::sleep(Duration::from_micros(random.u64(..pause)));
        child.kill().expect("it runs");
        child.wait().expect("ends");
        reported.extend(lines);
        let stored = reported.iter().filter_map(|line| line.strip_prefix("ok: ")?.split_once(':'));
        done.extend(stored.map(|(command, _)| command.to_owned()));
        let data = open(&folder);
        let kept: BTreeSet<String> = data
            .records()
            .map(|(kind, key, _)| format!("{} {key}", if kind == CopyKind::Value { "put" } else { "provide" }))
            .collect();
        assert!(done.is_subset(&kept), "moment {moment}: {:?} are lost", done.difference(&kept));
        let now = fs::read(data.identity()).ok();
        assert!(identity.is_none() || identity == now, "the identity stays");
        identity = now;
    }
    assert!(
        done.iter().any(|done| done.starts_with("put")) && done.iter().any(|done| done.starts_with("provide")),
        "{done:?}"
    );
    let gets: Vec<String> =
        done.iter().filter_map(|done| Some(format!("get {}", done.strip_prefix("put ")?))).collect();
    let gets: Vec<&str> = gets.iter().take(20).flat_map(|get| ["-c", get]).collect();
    let output = run(&folder, &[&["--max-records", "100000", "--ready", "0"], &*gets].concat());
    assert!(output.status.success(), "a node without peers has them: {}", said(&output));
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_process_loses_nothing_it_reported() {
    kill_while_storing(10).await;
}

mod slow {
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "starts 200 processes: cargo test -- --ignored slow::"]
    async fn process_killed_at_200_moments_loses_nothing_it_reported() {
        super::kill_while_storing(200).await;
    }
}

#[tokio::test]
async fn overdue_records_are_republished_once_a_peer_is_reached() {
    let folder = tempfile::tempdir().expect("a folder");
    let identity = Keypair::generate_ed25519();
    let me = identity.public().to_peer_id();
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let sent = |event: &str, key: &str, hours: u64, by: PeerId| {
        format!(
            "{{\"event\":\"{event}\",\"key\":{{\"text\":\"{key}\"}},\"at\":{},\"by\":\"{by}\"}}\n",
            now - hours * 3_600
        )
    };
    let mut text = "{\"event\":\"data\",\"version\":1}\n".to_owned();
    for key in ["old", "recent", "never", "by another"] {
        let put = format!("{{\"event\":\"put\",\"key\":{{\"text\":\"{key}\"}},\"value\":{{\"text\":\"v\"}}}}\n");
        let provide = format!("{{\"event\":\"provide\",\"key\":{{\"text\":\"{key}\"}}}}\n");
        text.extend([put, provide]);
    }
    text += &(sent("published", "old", 23, me) + &sent("announced", "old", 13, me));
    text += &(sent("published", "recent", 21, me) + &sent("announced", "recent", 11, me));
    text +=
        &(sent("published", "by another", 1, PeerId::random()) + &sent("announced", "by another", 1, PeerId::random()));
    fs::write(folder.path().join("records.jsonl"), text).expect("writes");

    let data = shared(folder.path());
    let mut other = Watched::lonely(|_| ()).await;
    let mut node = Watched::lonely(|config| (config.identity, config.data) = (identity, Some(data.clone()))).await;
    node.until_state(|state| state.records.iter().count() == 8).await;
    assert!(node.line(&format!("dial {}", other.address())).await.0);
    let is_store = |query: &&Query| query.kind.stores();
    let finished = |query: &&Query| query.finished.is_some();
    node.until_state(|state| state.queries.iter().filter(is_store).filter(finished).count() == 6).await;
    other.until_state(|state| state.records.iter().count() == 6).await;
    let sent: Vec<_> = node.state.queries.iter().filter(is_store).collect();
    assert!(sent.iter().all(|query| query.cause == Cause::Automatic));
    let expected = ["old", "never", "by another"].map(key);
    let expected = expected.iter().flat_map(|key| [(key, Kind::Republish), (key, Kind::Reprovide)]);
    assert_eq!(sent.iter().map(|query| (&query.key, query.kind)).collect::<HashSet<_>>(), expected.collect());
    assert_eq!(sent.len(), 6, "each is sent once");
    let data = data.lock();
    let is_recent = |at: SystemTime| at.elapsed().is_ok_and(|age| age < Duration::from_secs(3_600));
    let noted = data.records().filter(|(kind, key, _)| data.last_sent(*kind, key, &me).is_some_and(is_recent));
    assert_eq!(noted.count(), 6);
}

#[tokio::test]
async fn folder_has_own_records_only() {
    let folder = tempfile::tempdir().expect("a folder");
    let data = shared(folder.path());
    let mut node = Watched::lonely(|config| config.data = Some(data.clone())).await;
    let mut other = Watched::lonely(|_| ()).await;
    assert!(other.line(&format!("dial {}", node.address())).await.0);
    other.until_table(1).await;
    node.until_table(1).await;
    for line in ["put theirs 1", "provide theirs"] {
        assert!(other.line(line).await.0, "{line}");
    }
    for line in [
        "put mine 1",
        "put changed 1",
        "put changed 2",
        "put removed 1",
        "remove removed",
        "provide mine",
        "provide removed",
        "unprovide removed",
    ] {
        assert!(node.line(line).await.0, "{line}");
    }
    let kept = || {
        let data = data.lock();
        let text = |(_, key, value): (CopyKind, &Key, &[u8])| format!("{key} {}", String::from_utf8_lossy(value));
        data.records().map(text).collect::<Vec<_>>()
    };
    assert_eq!(kept(), ["changed 2", "mine 1", "mine "]);
    // A copy that comes back without its publisher is still this node's value. Another value replaces it.
    assert!(other.line("put mine 1").await.0);
    assert!(other.line("put changed 3").await.0);
    assert_eq!(kept(), ["mine 1", "mine "]);
}

/// Opens a folder as soon as the node that used it has ended.
async fn reopened(folder: &Path) -> SharedData {
    let folder = folder.to_owned();
    tokio::task::spawn_blocking(move || shared(&folder)).await.expect("no panic")
}

#[tokio::test(flavor = "multi_thread")]
async fn outdated_value_of_restored_backup_is_held_back() {
    let (folder, backup) = (tempfile::tempdir().expect("a folder"), tempfile::tempdir().expect("a folder"));
    let [file, saved] = [&folder, &backup].map(|folder| folder.path().join("records.jsonl"));
    let identity = Keypair::generate_ed25519();
    let mut other = Watched::lonely(|config| config.policy.retries_unsent = false).await;
    let address = other.address();
    let start = async |data: SharedData| {
        let mut node = Watched::lonely(|config| {
            (config.identity, config.data) = (identity.clone(), Some(data));
            (config.republish, config.peers) = (Duration::from_secs(1), vec![address.clone()]);
        })
        .await;
        node.until_table(1).await;
        node
    };
    let held = |key: &str| {
        let key = crate::common::key(key);
        move |state: &State| Some(String::from_utf8_lossy(state.records.value_of(&key)?.value.as_ref()?).into_owned())
    };

    let mut node = start(shared(folder.path())).await;
    for line in ["put price 10", "put rival 1", "put same 1"] {
        assert!(node.line(line).await.0, "{line}");
    }
    fs::copy(&file, &saved).expect("can be copied");
    assert!(node.line("put price 12").await.0);
    drop(node);
    other.line("put rival 2").await; // another publisher, without peers
    drop(reopened(folder.path()).await);
    fs::copy(&saved, &file).expect("can be copied");

    let mut node = start(reopened(folder.path()).await).await;
    let is_outdated = |event: &Event| matches!(event, Event::Notice { warning } if warning.code() == "outdated_value");
    let Event::Notice { warning } = node.until(is_outdated).await else { unreachable!("it is a notice") };
    let said = warning.to_string();
    assert!(said.contains("the data folder has 10, but 1 peer has a newer value of this node: 12"), "{said}");
    other.until_state(|state| held("rival")(state).as_deref() == Some("1")).await; // republished after a second
    let republished = |state: &State| {
        let again = state.queries.iter().filter(|query| query.kind == Kind::Republish && query.finished.is_some());
        again.map(|query| query.key.clone()).collect::<Vec<_>>()
    };
    node.until_state(|state| republished(state).iter().filter(|key| **key == crate::common::key("same")).count() > 1)
        .await;
    assert!(!republished(&node.state).contains(&crate::common::key("price")));
    assert_eq!(held("price")(&other.state).as_deref(), Some("12"));
    let (ok, said) = other.line("get price").await;
    assert!(ok && said.contains("12") && !said.contains("10"), "the outdated value is not returned: {said}");
    assert!(node.line("put price 13").await.0);
    other.until_state(|state| held("price")(state).as_deref() == Some("13")).await;
}

/// It was away when the newer value was stored.
#[tokio::test(flavor = "multi_thread")]
async fn older_value_of_a_peer_holds_nothing_back() {
    const HOUR: Duration = Duration::from_secs(3_600);
    let folder = tempfile::tempdir().expect("a folder");
    let identity = Keypair::generate_ed25519();
    let mut other = Watched::lonely(|_| ()).await;
    let address = other.address();
    let start = async |ttl: Duration| {
        let data = reopened(folder.path()).await;
        let mut node = Watched::lonely(|config| {
            (config.identity, config.data, config.record_ttl) = (identity.clone(), Some(data), ttl);
            (config.republish, config.peers) = (Duration::from_secs(1), vec![address.clone()]);
        })
        .await;
        node.until_table(1).await;
        node
    };
    let mut node = start(HOUR).await; // its value expires as if it had been stored an hour ago
    assert!(node.line("put price 10").await.0);
    drop(node);
    drop(reopened(folder.path()).await);
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("after 1970").as_secs();
    let (key, by) = (r#""key":{"text":"price"}"#, identity.public().to_peer_id());
    let newer = format!(
        "{{\"event\":\"data\",\"version\":1}}\n{{\"event\":\"put\",{key},\"value\":{{\"text\":\"12\"}}}}\n\
         {{\"event\":\"published\",{key},\"at\":{now},\"by\":\"{by}\"}}\n"
    );
    fs::write(folder.path().join("records.jsonl"), newer).expect("writes");
    let mut node = start(2 * HOUR).await;
    let price = crate::common::key("price");
    let has_newer =
        |state: &State| state.records.value_of(&price).is_some_and(|held| held.value.as_deref() == Some(b"12"));
    other.until_state(has_newer).await;
    let is_sent = |query: &Query| query.kind == Kind::Republish && query.finished.is_some();
    node.until_state(|state| state.queries.iter().any(is_sent)).await;
    let said: Vec<_> = node.state.notices.newest_first().map(|notice| notice.what.said()).collect();
    assert!(!said.iter().any(|said| said.starts_with("get price")), "nobody typed this: {said:?}");
}

#[cfg(unix)]
#[test]
fn process_that_uses_folder_is_named_with_its_socket() {
    use std::io::Read as _;

    let folder = tempfile::tempdir().expect("a folder");
    let socket = folder.path().join("socket");
    let mut serve = Command::new(env!("CARGO_BIN_EXE_kadscope"));
    serve.env("KADSCOPE_CONFIG", "").args(["serve", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0", "--data"]);
    serve.arg(folder.path()).arg("--socket").arg(&socket).stderr(Stdio::piped());
    let mut serve = serve.spawn().expect("starts");
    let mut log = BufReader::new(serve.stderr.take().expect("is piped"));
    let mut line = String::new();
    while !line.contains("listening on") {
        line.clear();
        assert!(log.read_line(&mut line).is_ok_and(|read| read > 0), "it has ended");
    }
    let output = said(&run(folder.path(), &["-c", "put a b"]));
    let words = format!("process {} (`kadscope serve`) uses the data folder", serve.id());
    assert!(output.contains(&words) && output.contains(&format!("`kadscope attach {}`", socket.display())), "{output}");
    serve.kill().expect("it runs");
    serve.wait().expect("ends");
    let _ = log.read_to_string(&mut line);
}

/// A network drive without locks, a USB stick without links: `strace` makes the system calls fail as they do there.
#[cfg(target_os = "linux")]
#[test]
fn odd_disks_can_be_used() {
    let folder = tempfile::tempdir().expect("a folder");
    let at = |name: &str| folder.path().join(name).display().to_string();
    for start in 0..2 {
        let mut command = Command::new("strace");
        command.args(["-f", "-o", &at("trace"), "-e", "trace=flock,link,linkat,renameat2"]);
        command.args(["-e", "inject=flock:error=ENOLCK", "-e", "inject=link,linkat,renameat2:error=EPERM"]);
        command.args([env!("CARGO_BIN_EXE_kadscope"), "run", "--no-mdns", "--listen", "/ip4/127.0.0.1/tcp/0"]);
        command.args([
            "--ready",
            "0",
            "--data",
            &at("data"),
            "--record",
            &at("recording"),
            "-c",
            "put a b",
            "-c",
            "get a",
        ]);
        let output = match command.env("KADSCOPE_CONFIG", "").stdin(Stdio::null()).output() {
            Ok(output) => said(&output),
            Err(error) => return crate::common::skip(&format!("there is no strace: {error}")),
        };
        if output.contains("ptrace") {
            return crate::common::skip("strace is not allowed here");
        }
        assert!(output.contains("ok: get a"), "{output}");
        for name in ["data", "recording"] {
            assert!(output.contains(&format!("{} is on a disk without locks", at(name))), "start {start}: {output}");
        }
    }
    assert_eq!(open(&folder.path().join("data")).records().count(), 1);
}

#[cfg(unix)]
#[test]
fn key_that_everybody_can_read_is_reported() {
    let folder = tempfile::tempdir().expect("a folder");
    let start = || said(&run(folder.path(), &["--ready", "0", "-c", "quorum 1"]));
    let warning = "can read the private key in";
    assert!(!start().contains(warning));
    let everybody = std::os::unix::fs::PermissionsExt::from_mode(0o755); // as on a USB stick
    fs::set_permissions(folder.path().join("identity"), everybody).expect("it is ours");
    let output = start();
    assert!(output.contains(warning), "{output}");
}

#[test]
fn identity_stays_unless_another_is_typed() {
    let folder = tempfile::tempdir().expect("a folder");
    let (data, file) = (folder.path().join("a/b"), folder.path().join("key"));
    let file = file.to_str().expect("is text");
    let first = peer_id(&data, &["--identity", file]);
    assert!(!data.join("identity").exists());
    let second = peer_id(&data, &[]);
    assert_ne!(first, second);
    assert_eq!((peer_id(&data, &[]), peer_id(&data, &["--identity", file])), (second, first));
}

#[test]
fn folder_that_cannot_be_used_is_refused() {
    let folder = tempfile::tempdir().expect("a folder");
    let refused = |folder: &Path, arguments: &[&str]| {
        let output = run(folder, &[arguments, &["-c", "put a b"]].concat());
        assert_eq!(output.status.code(), Some(2), "{}", said(&output));
        said(&output)
    };
    let data = open(folder.path());
    assert!(refused(folder.path(), &[]).contains("(`a test`) uses the data folder"));
    drop(data);
    let file = folder.path().join("file");
    fs::write(&file, "").expect("writes");
    assert!(refused(&file, &[]).contains("cannot use the data folder"));
    let output = run(folder.path(), &["--ready", "0", "-c", "put a b", "-c", "put b b"]);
    assert!(said(&output).contains("put a"), "{}", said(&output));
    let said = refused(folder.path(), &["--max-records", "1"]);
    assert!(said.contains("has 2 records of this node, more than --max-records 1 allows"), "{said}");
}

#[test]
fn damaged_file_is_set_aside_and_named() {
    let folder = tempfile::tempdir().expect("a folder");
    fs::write(folder.path().join("records.jsonl"), "dear diary\n").expect("writes");
    let output = run(folder.path(), &["--ready", "0", "-c", "quorum 1"]);
    let aside = folder.path().join("records.damaged-1.jsonl");
    assert!(
        output.status.success() && said(&output).contains(&format!("set aside as {}", aside.display())),
        "{}",
        said(&output)
    );
    assert_eq!(fs::read_to_string(aside).expect("is there"), "dear diary\n");
}

#[cfg(target_os = "linux")]
#[test]
fn record_is_refused_if_disk_is_full() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = r#"
        mount -t tmpfs -o size=64k none "$1" && cd "$1" || exit 77
        run() { "$0" run --no-mdns --listen /ip4/127.0.0.1/tcp/0 --data data "$@"; }
        run -c 'quorum 1'
        head -c 100000 /dev/zero >rest 2>/dev/null; truncate -s -8192 rest
        run -c "put large $(printf '%015000d' 1)" -c 'get large' -c 'put small 1'
        head -c 100000 /dev/zero >>rest 2>/dev/null
        run -c 'get small'
        cat data/records.jsonl"#;
    let mut command = Command::new("unshare");
    command.env("KADSCOPE_CONFIG", "").args(["-rm", "sh", "-c", script, env!("CARGO_BIN_EXE_kadscope")]);
    let output = match command.arg(folder.path()).output() {
        Ok(output) if output.status.success() => said(&output),
        other => return crate::common::skip(&format!("no small file system can be mounted: {other:?}")),
    };
    for expected in [
        "not ok: put: cannot write data/records.jsonl: No space left on device",
        "not ok: get large",
        "cannot use the data folder data: ",
        "\"version\":1}\n{\"event\":\"put\",\"key\":{\"text\":\"small\"},\"value\":{\"text\":\"1\"}}\n",
    ] {
        assert!(output.contains(expected), "{expected}: {output}");
    }
}
