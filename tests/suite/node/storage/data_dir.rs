//! Tests of `--data`: the records that a node published survive a restart, no matter how its process ended.

use std::{
    collections::{BTreeSet, HashSet},
    fs,
    io::{BufRead as _, Write as _},
    path::Path,
    process::{Command, Output, Stdio},
    sync::Arc,
    thread,
    time::{Duration, SystemTime, UNIX_EPOCH},
};

use kadscope_engine::{
    data::{DataDir, Discovery, LockOwner, LockedDir, Network, SharedDataDir},
    dht::{Cause, Kind, NodeEvent, PROTOCOL, PeerId},
    event::{Event, RecordKind},
    node,
    state::{Query, State},
};
use libp2p::identity::Keypair;
use parking_lot::Mutex;
use serde_json::Value;

#[cfg(unix)]
use crate::common::process::kadscope;
use crate::common::{
    NodeHarness,
    assertions::{assert_contains, assert_not_contains},
    identity::new_identity,
    is_linux, key,
    pipe::read_pipe,
    process::{
        KADSCOPE_BIN, LOOPBACK_ARGS, RunToEnd as _, clean_command, combined_output, command_args, kadscope_command,
        stdout_text, wait_for_exit,
    },
    wait::wait_until_async,
};

const RECORDS_FILE: &str = "records.jsonl";
/// The first line of a records file that does not name its network.
const RECORDS_HEADER: &str = r#"{"event":"data","version":1}"#;
const ONE_HOUR: Duration = Duration::from_secs(3_600);

fn command_with_data(data_dir: &Path, args: &[&str]) -> Command {
    let mut command = kadscope_command(&LOOPBACK_ARGS, &[]);
    command.arg("--data").arg(data_dir).args(args);
    command
}

fn run_with_data(data_dir: &Path, args: &[&str], commands: &[&str]) -> Output {
    command_with_data(data_dir, args).args(command_args(commands)).run_to_end().expect("failed to run kadscope")
}

/// Starts a node with the given arguments, and returns the peer ID that it reports.
fn reported_peer_id(data_dir: &Path, args: &[&str]) -> String {
    let output = run_with_data(data_dir, &[args, &["--json"]].concat(), &["quorum 1"]);
    let stdout = stdout_text(&output);
    let Some(line) = stdout.lines().find(|line| line.contains("\"event\":\"session\"")) else {
        panic!("no session event in:\n{}", combined_output(&output))
    };
    let session: Value = serde_json::from_str(line).expect("the line should be JSON");
    session["peer"].as_str().expect("`peer` should be a string").to_owned()
}

/// Opens a data directory that is no longer in use.
pub(super) fn open_data(data_dir: &Path) -> DataDir {
    let owner = LockOwner::current_process("a test", None);
    LockedDir::new(data_dir, &owner, Network::new(None, PROTOCOL, None))
        .and_then(|locked| DataDir::open(locked, Discovery::Named))
        .unwrap_or_else(|error| panic!("{error}"))
}

fn open_shared_data(data_dir: &Path) -> SharedDataDir {
    Arc::new(Mutex::new(open_data(data_dir)))
}

/// Stops a node, and closes its data directory once the node has released it.
async fn stop_publisher(node: NodeHarness, data: SharedDataDir) {
    drop(node);
    wait_until_async(|| Arc::strong_count(&data) == 1, || "the node did not release its data directory".to_owned())
        .await;
    drop(data);
}

/// Writes a records file with the given lines after its header.
fn write_records_file(data_dir: &Path, lines: &[String]) {
    let contents = format!("{RECORDS_HEADER}\n{}\n", lines.join("\n"));
    fs::write(data_dir.join(RECORDS_FILE), contents).expect("failed to write the records file");
}

fn put_line(key: &str, value: &str) -> String {
    format!(r#"{{"event":"put","key":{{"text":"{key}"}},"value":{{"text":"{value}"}}}}"#)
}

fn provide_line(key: &str) -> String {
    format!(r#"{{"event":"provide","key":{{"text":"{key}"}}}}"#)
}

/// Returns a line stating that `publisher` sent a record some hours ago. `event` is `published` or `announced`.
fn sent_line(event: &str, key: &str, hours_ago: u32, publisher: PeerId) -> String {
    let now = SystemTime::now().duration_since(UNIX_EPOCH).expect("the clock should be after 1970");
    let sent_at = now.as_secs() - (hours_ago * ONE_HOUR).as_secs();
    format!(r#"{{"event":"{event}","key":{{"text":"{key}"}},"at":{sent_at},"by":"{publisher}"}}"#)
}

/// Returns the value that a node holds for a key, as text.
fn held_value(state: &State, name: &str) -> Option<String> {
    let value = state.records.find_value(&key(name))?.value.as_ref()?;
    Some(String::from_utf8_lossy(value).into_owned())
}

async fn wait_for_value(node: &mut NodeHarness, name: &str, expected: &str) {
    node.wait_for_state(|state| held_value(state, name).as_deref() == Some(expected)).await;
}

fn is_finished_republish(query: &Query) -> bool {
    query.kind == Kind::Republish && query.finished.is_some()
}

/// Starts a node that republishes its records every second, and waits until it is connected to `peer`.
async fn start_publisher(
    identity: &Keypair,
    data: SharedDataDir,
    peer: &NodeHarness,
    configure: impl FnOnce(&mut node::Config),
) -> NodeHarness {
    let mut node = NodeHarness::start_isolated(|config| {
        config.identity = identity.clone();
        config.data = Some(data);
        config.republish_interval = Duration::from_secs(1);
        config.peers = vec![peer.address()];
        configure(config);
    })
    .await;
    node.wait_for_table_size(1).await;
    node
}

/// Starts a process that stores one record after another, and kills it at a random moment. Returns the commands that it
/// reported as successful, without their values.
fn store_until_killed(data_dir: &Path, peer_address: &str, round: usize, rng: &mut fastrand::Rng) -> Vec<String> {
    let mut child = command_with_data(data_dir, &["--max-records", "100000", "--peer", peer_address, "-"])
        .stdin(Stdio::piped())
        .spawn()
        .expect("failed to start kadscope");

    let mut stdin = child.stdin.take().expect("stdin is piped");
    for i in 0..30 {
        let command = if i % 2 == 0 { format!("put k{round}-{i} value") } else { format!("provide k{round}-{i}") };
        // The process may exit before it has read everything.
        let _ = writeln!(stdin, "{command}");
    }

    let mut stdout = read_pipe(child.stdout.take()).lines().map_while(Result::ok);
    let mut lines: Vec<String> = stdout.by_ref().take(rng.usize(..12)).collect();

    // Kill the process either during startup or between two lines of output.
    let max_delay_micros = if lines.is_empty() { 200_000 } else { 5_000 };
    thread::sleep(Duration::from_micros(rng.u64(..max_delay_micros)));
    child.kill().expect("failed to kill kadscope");
    wait_for_exit(&mut child);

    lines.extend(stdout);
    let successes = lines.iter().filter_map(|line| line.strip_prefix("ok: ")?.split_once(':'));
    successes.map(|(command, _)| command.to_owned()).collect()
}

/// Repeatedly kills a process that is storing records. After each round, the data directory must still contain the
/// identity and every record that was reported as stored.
async fn assert_records_survive_kills(rounds: usize) {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let data_dir = dir.path().join("data");
    let peer = NodeHarness::start_isolated(|config| config.max_records = 100_000).await;
    let peer_address = peer.address().to_string();
    let mut rng = fastrand::Rng::new();

    let mut reported = BTreeSet::new();
    let mut previous_identity = None;
    for round in 0..rounds {
        reported.extend(store_until_killed(&data_dir, &peer_address, round, &mut rng));

        let data = open_data(&data_dir);
        let persisted: BTreeSet<String> = data
            .records()
            .map(
                |(kind, key, _)| {
                    if kind == RecordKind::Value { format!("put {key}") } else { format!("provide {key}") }
                },
            )
            .collect();
        assert!(reported.is_subset(&persisted), "lost in round {round}: {:?}", &reported - &persisted);

        let identity = fs::read(data.identity_path()).ok();
        if previous_identity.is_some() {
            assert!(identity == previous_identity, "the identity changed in round {round}");
        }
        previous_identity = identity;
    }
    assert!(reported.iter().any(|command| command.starts_with("put")), "{reported:?}");
    assert!(reported.iter().any(|command| command.starts_with("provide")), "{reported:?}");

    // A node without peers can find the values only in its data directory.
    let stored_keys = reported.iter().filter_map(|command| command.strip_prefix("put "));
    let gets: Vec<String> = stored_keys.take(20).map(|key| format!("get {key}")).collect();
    let gets: Vec<&str> = gets.iter().map(String::as_str).collect();
    let output = run_with_data(&data_dir, &["--max-records", "100000", "--ready", "0"], &gets);
    assert!(output.status.success(), "{}", combined_output(&output));
}

#[tokio::test(flavor = "multi_thread")]
async fn killed_process_loses_no_record_it_reported_as_stored() {
    assert_records_survive_kills(10).await;
}

mod slow {
    #[tokio::test(flavor = "multi_thread")]
    #[ignore = "starts 200 processes: cargo test -- --ignored slow::"]
    async fn process_killed_200_times_loses_no_record_it_reported_as_stored() {
        super::assert_records_survive_kills(200).await;
    }
}

#[tokio::test]
async fn overdue_records_are_republished_once_a_peer_is_reached() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let identity = new_identity();
    let local_peer = identity.public().to_peer_id();

    // Only `recent` was sent by this node recently enough not to be overdue. The peer has a copy of its value.
    let mut lines = Vec::new();
    for name in ["old", "recent", "never", "by another"] {
        lines.push(put_line(name, "v"));
        lines.push(provide_line(name));
    }
    lines.extend([
        sent_line("published", "old", 23, local_peer),
        sent_line("announced", "old", 13, local_peer),
        sent_line("published", "recent", 21, local_peer),
        sent_line("announced", "recent", 11, local_peer),
        sent_line("published", "by another", 1, PeerId::random()),
        sent_line("announced", "by another", 1, PeerId::random()),
    ]);
    write_records_file(dir.path(), &lines);

    let data = open_shared_data(dir.path());
    let mut peer = NodeHarness::start_isolated(|config| config.policy.runs_upkeep = false).await;
    peer.run("put recent v").await;
    let mut node = NodeHarness::start_isolated(|config| {
        config.identity = identity;
        config.data = Some(data.clone());
    })
    .await;
    node.wait_for_state(|state| state.records.iter().count() == 8).await;

    node.dial(&peer).await;
    peer.wait_for_state(|state| state.records.iter().count() == 8).await;
    node.run_ok("quorum 1").await;
    node.wait_for_state(|state| state.queries.running_count() == 0).await;

    let mut stores = Vec::new();
    for event in &node.events {
        if let Event::Node(NodeEvent::QueryStarted { kind, key, cause, .. }) = event
            && kind.stores()
        {
            assert_eq!(*cause, Cause::Automatic, "{key}");
            stores.push((key, *kind));
        }
    }
    let overdue_keys = ["old", "never", "by another"].map(key);
    let expected = overdue_keys.iter().flat_map(|key| [(key, Kind::Republish), (key, Kind::Reprovide)]);
    // Provider records are announced after every start.
    let recent = key("recent");
    let expected = expected.chain([(&recent, Kind::Reprovide)]);
    assert_eq!(stores.iter().copied().collect::<HashSet<_>>(), expected.collect());
    assert_eq!(stores.len(), 7, "each record should be sent only once");

    // The data directory has the new publication times.
    let data = data.lock();
    let is_recent = |time: SystemTime| time.elapsed().is_ok_and(|age| age < ONE_HOUR);
    let just_sent =
        data.records().filter(|(kind, key, _)| data.last_sent(*kind, key, &local_peer).is_some_and(is_recent));
    assert_eq!(just_sent.count(), 7);
}

#[tokio::test]
async fn journal_contains_only_the_nodes_own_records() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let data = open_shared_data(dir.path());
    let persisted_records = || -> Vec<String> {
        data.lock().records().map(|(_, key, value)| format!("{key} {}", String::from_utf8_lossy(value))).collect()
    };

    let mut node = NodeHarness::start_isolated(|config| config.data = Some(data.clone())).await;
    let mut peer = NodeHarness::join(&[&node], |_| {}).await;
    peer.wait_for_table_size(1).await;
    node.wait_for_table_size(1).await;

    peer.run_ok("put theirs 1").await;
    peer.run_ok("provide theirs").await;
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
        node.run_ok(line).await;
    }
    assert_eq!(persisted_records(), ["changed 2", "mine 1", "mine "]);

    // A record remains the node's own if a peer sends back the same value, but not if the peer replaces the value.
    peer.run_ok("put mine 1").await;
    peer.run_ok("put changed 3").await;
    assert_eq!(persisted_records(), ["mine 1", "mine "]);
}

#[tokio::test(flavor = "multi_thread")]
async fn outdated_value_from_restored_backup_is_not_republished() {
    for peer_has_versions in [false, true] {
        Box::pin(restore_backup(peer_has_versions)).await;
    }
}

async fn restore_backup(peer_has_versions: bool) {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let backup_dir = tempfile::tempdir().expect("failed to create a temp dir");
    let records_file = dir.path().join(RECORDS_FILE);
    let backup_file = backup_dir.path().join(RECORDS_FILE);
    let identity = new_identity();
    let mut peer = NodeHarness::start_isolated(|config| config.policy.runs_upkeep = peer_has_versions).await;

    // Take a backup, and then update `price`. If this run republished, the old value could arrive after the new one.
    let data = open_shared_data(dir.path());
    let mut node = start_publisher(&identity, data.clone(), &peer, |config| config.republish_interval = ONE_HOUR).await;
    for line in ["put price 10", "put rival 1", "put same 1"] {
        node.run_ok(line).await;
    }
    fs::copy(&records_file, &backup_file).expect("failed to create the backup");
    node.run_ok("put price 12").await;
    stop_publisher(node, data).await;

    // A different publisher overwrites `rival`. It has no peers at this point, so the result does not matter.
    peer.run("put rival 2").await;

    // Restore the backup and restart.
    fs::copy(&backup_file, &records_file).expect("failed to restore the backup");
    let data = open_shared_data(dir.path());
    let mut node = start_publisher(&identity, data, &peer, |_| {}).await;

    let is_outdated = |event: &Event| matches!(event, Event::Notice { warning } if warning.code() == "outdated_value");
    // The warning may precede the report of the routing table, in which case it has already been received.
    if !node.events.iter().any(is_outdated) {
        node.wait_for_event(is_outdated).await;
    }
    let Some(Event::Notice { warning }) = node.events.iter().find(|event| is_outdated(event)) else {
        unreachable!("only notices match")
    };
    assert_contains(
        &warning.to_string(),
        "the data directory has 10, but 1 peer has a newer value from this node (12)",
    );

    // The other publisher's update stands, and the third record is still republished every second.
    let republish_count = |state: &State, name: &str| {
        state.queries.iter().filter(|query| is_finished_republish(query) && query.key == key(name)).count()
    };
    wait_for_value(&mut node, "rival", "2").await;
    node.wait_for_state(|state| republish_count(state, "same") > 1).await;
    assert_eq!(republish_count(&node.state, "price"), 0);

    assert_eq!(held_value(&peer.state, "price").as_deref(), Some("12"));
    let result = peer.run_ok("get price").await;
    assert_contains(&result, "12");
    assert_not_contains(&result, "10");

    node.run_ok("put price 13").await;
    wait_for_value(&mut peer, "price", "13").await;
}

#[tokio::test]
async fn put_that_was_queued_by_an_older_release_is_dated_by_its_file() {
    for (age, winner) in [(Duration::ZERO, "queued"), (ONE_HOUR, "online")] {
        let mut peer = NodeHarness::start().await;
        peer.run_err("put room online").await;

        let dir = tempfile::tempdir().expect("failed to create a temp dir");
        write_records_file(dir.path(), &[put_line("room", "queued")]);
        let file = fs::File::options().write(true).open(dir.path().join(RECORDS_FILE)).expect("the file exists");
        file.set_modified(SystemTime::now() + Duration::from_secs(2) - age).expect("failed to date the file");
        drop(file);

        let mut node = start_publisher(&new_identity(), open_shared_data(dir.path()), &peer, |_| {}).await;
        wait_for_value(&mut node, "room", winner).await;
        wait_for_value(&mut peer, "room", winner).await;
    }
}

/// This simulates a peer that was offline when the newer value was stored.
#[tokio::test(flavor = "multi_thread")]
async fn older_value_at_a_peer_does_not_prevent_republishing() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let identity = new_identity();
    let mut peer = NodeHarness::start().await;

    let data = open_shared_data(dir.path());
    let mut node = start_publisher(&identity, data.clone(), &peer, |config| config.record_ttl = ONE_HOUR).await;
    node.run_ok("put price 10").await;
    stop_publisher(node, data).await;

    // Restart the node with a value that the peer has not seen.
    let local_peer = identity.public().to_peer_id();
    write_records_file(dir.path(), &[put_line("price", "12"), sent_line("published", "price", 0, local_peer)]);
    let data = open_shared_data(dir.path());
    let mut node = start_publisher(&identity, data, &peer, |config| config.record_ttl = 2 * ONE_HOUR).await;

    wait_for_value(&mut peer, "price", "12").await;
    node.wait_for_state(|state| state.queries.iter().any(is_finished_republish)).await;

    let notices: Vec<_> = node.state.notices.newest_first().map(|notice| notice.kind.text()).collect();
    let shows_internal_query = notices.iter().any(|notice| notice.starts_with("get price"));
    assert!(!shows_internal_query, "a query that the user did not start was reported: {notices:?}");
}

#[cfg(unix)]
#[test]
fn locked_data_directory_error_shows_process_and_socket() {
    use std::io::Read as _;

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let socket = dir.path().join("socket");
    let mut server = kadscope()
        .arg("serve")
        .args(LOOPBACK_ARGS)
        .arg("--data")
        .arg(dir.path())
        .arg("--socket")
        .arg(&socket)
        .stderr(Stdio::piped())
        .spawn()
        .expect("failed to start the server");

    let mut server_log = read_pipe(server.stderr.take());
    let mut line = String::new();
    while !line.contains("listening on") {
        line.clear();
        let len = server_log.read_line(&mut line).expect("failed to read stderr");
        assert!(len > 0, "the server exited before it was listening");
    }

    let output = combined_output(&run_with_data(dir.path(), &[], &["put a b"]));
    assert_contains(
        &output,
        &format!("process {} (`kadscope serve`) is already using the data directory", server.id()),
    );
    assert_contains(&output, &format!("`kadscope attach {}`", socket.display()));

    server.kill().expect("failed to kill the server");
    wait_for_exit(&mut server);
    let _ = server_log.read_to_string(&mut line);
}

/// Network drives may lack file locks, and USB sticks may lack hard links. `strace` makes the system calls fail as they
/// would there.
#[test]
fn file_systems_without_locks_or_links_can_be_used() {
    use crate::common::{report_skipped, tools::has_tool};

    if !is_linux("strace") || !has_tool("strace") {
        return;
    }
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let path = |name: &str| dir.path().join(name).display().to_string();

    // The first run creates the files, and the second one reopens them.
    for _ in 0..2 {
        let result = clean_command("strace")
            .args(["-f", "-o", &path("trace"), "-e", "trace=flock,link,linkat,renameat2"])
            .args(["-e", "inject=flock:error=ENOLCK", "-e", "inject=link,linkat,renameat2:error=EPERM"])
            .args([KADSCOPE_BIN, "run"])
            .args(LOOPBACK_ARGS)
            .args(["--ready", "0", "--data", &path("data"), "--record", &path("recording")])
            .args(command_args(&["put a b", "get a"]))
            .stdin(Stdio::null())
            .run_to_end();
        let output = combined_output(&result.expect("failed to run strace"));
        if output.contains("ptrace") {
            report_skipped("strace is not allowed here");
            return;
        }

        assert_contains(&output, "ok: get a");
        for name in ["data", "recording"] {
            assert_contains(&output, &format!("{} is on a file system that does not support locking", path(name)));
        }
    }

    assert_eq!(open_data(&dir.path().join("data")).records().count(), 1);
}

#[cfg(unix)]
#[test]
fn world_readable_private_key_causes_a_warning() {
    use std::os::unix::fs::PermissionsExt as _;

    const WARNING: &str = "can read the private key in";

    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let run_node = || combined_output(&run_with_data(dir.path(), &["--ready", "0"], &["quorum 1"]));
    assert_not_contains(&run_node(), WARNING);

    // Files on a USB stick typically have these permissions.
    let world_readable = fs::Permissions::from_mode(0o755);
    fs::set_permissions(dir.path().join("identity"), world_readable).expect("failed to set permissions");
    assert_contains(&run_node(), WARNING);
}

#[test]
fn identity_persists_unless_overridden_by_option() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let data_dir = dir.path().join("a/b");
    let key_file = dir.path().join("key").display().to_string();

    let explicit_id = reported_peer_id(&data_dir, &["--identity", &key_file]);
    assert!(!data_dir.join("identity").exists());

    let persisted_id = reported_peer_id(&data_dir, &[]);
    assert_ne!(explicit_id, persisted_id);

    assert_eq!(reported_peer_id(&data_dir, &[]), persisted_id);
    assert_eq!(reported_peer_id(&data_dir, &["--identity", &key_file]), explicit_id);
}

#[test]
fn first_command_sees_the_saved_records() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    run_with_data(dir.path(), &["--ready", "0"], &["put a b", "provide c"]);

    let output = run_with_data(dir.path(), &["--ready", "0"], &["records"]);

    assert_contains(&combined_output(&output), "1 value · 1 provider record");
}

#[test]
fn unusable_data_directory_is_rejected() {
    let assert_rejected = |data_dir: &Path, args: &[&str], expected: &str| {
        let output = run_with_data(data_dir, args, &["put a b"]);
        assert_eq!(output.status.code(), Some(2), "{}", combined_output(&output));
        assert_contains(&combined_output(&output), expected);
    };
    let dir = tempfile::tempdir().expect("failed to create a temp dir");

    // The directory is in use.
    let data = open_data(dir.path());
    assert_rejected(dir.path(), &[], "(`a test`) is already using the data directory");
    drop(data);

    // The path is a regular file.
    let file = dir.path().join("file");
    fs::write(&file, "").expect("failed to create the file");
    assert_rejected(&file, &[], "cannot use the data directory");

    // Another program has a file named `lock` there.
    let other = tempfile::tempdir().expect("failed to create a temp dir");
    let lock = other.path().join("lock");
    fs::write(&lock, "my own work").expect("failed to create the file");
    assert_rejected(other.path(), &[], "lock was not written by kadscope");
    assert_eq!(fs::read_to_string(&lock).expect("the file exists"), "my own work");
    assert_eq!(fs::read_dir(other.path()).expect("the directory exists").count(), 1);
}

#[test]
fn own_records_beyond_the_limit_are_loaded() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    write_records_file(dir.path(), &[put_line("a", "1"), put_line("b", "2")]);
    let output = run_with_data(dir.path(), &["--ready", "0", "--max-records", "1"], &["get a", "get b"]);
    assert!(output.status.success(), "{}", combined_output(&output));
}

#[test]
fn each_network_has_its_own_records_until_the_user_moves_them() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    let run = |protocol, line| {
        combined_output(&run_with_data(dir.path(), &["--ready", "0", "--protocol", protocol], &[line]))
    };
    run("/test/kad", "put price cheap");
    let output = run("/prod/kad", "get price");
    assert_contains(&output, "not ok: get price");
    run("/prod/kad", "put price dear");
    assert_contains(&run("/test/kad", "get price"), "cheap");
    assert_contains(&run("/prod/kad", "get price"), "dear");

    let advice = output.lines().find_map(|line| line.split_once("rename ")?.1.split_once(" to "));
    let (old, new) = advice.unwrap_or_else(|| panic!("no advice in: {output}"));
    assert_eq!(old, RECORDS_FILE);
    fs::rename(dir.path().join(old), dir.path().join(new)).expect("the file exists");
    assert_contains(&run("/prod/kad", "get price"), "cheap");
}

#[test]
fn journal_without_a_network_belongs_to_that_of_the_newest_cache() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    write_records_file(dir.path(), &[put_line("color", "red")]);
    for (hash, year) in [("0132857e2d09", 2002), ("ffffffffffff", 2001)] {
        let header = format!("{{\"version\":1,\"saved_at\":\"{year}-01-01T00:00:00Z\"}}\n");
        fs::write(dir.path().join(format!("peers-{hash}.jsonl")), header).expect("failed to write the file");
    }

    let get = |args: &[&str]| run_with_data(dir.path(), &[&["--ready", "0"], args].concat(), &["get color"]).status;
    assert!(!get(&["--protocol", "/other/kad"]).success());
    fs::remove_file(dir.path().join("peers-0132857e2d09.jsonl")).expect("the file exists");
    assert!(get(&[]).success());
}

#[test]
fn damaged_records_file_is_renamed_and_reported() {
    let dir = tempfile::tempdir().expect("failed to create a temp dir");
    fs::write(dir.path().join(RECORDS_FILE), "dear diary\n").expect("failed to write the records file");

    let output = run_with_data(dir.path(), &["--ready", "0"], &["quorum 1"]);

    let renamed = dir.path().join("records.damaged-1.jsonl");
    assert!(output.status.success(), "{}", combined_output(&output));
    assert_contains(&combined_output(&output), &format!("It was moved to {}", renamed.display()));
    assert_eq!(fs::read_to_string(renamed).expect("failed to read the renamed file"), "dear diary\n");
}

#[test]
fn put_fails_if_disk_is_full() {
    if !is_linux("mount namespaces") {
        return;
    }
    let script = r#"
        run() { "$0" run --no-mdns --listen /ip4/127.0.0.1/tcp/0 --data data "$@"; }
        run -c 'quorum 1'
        head -c 100000 /dev/zero >rest 2>/dev/null; truncate -s -8192 rest
        run -c "put large $(printf '%015000d' 1)" -c 'get large' -c 'put small 1'
        head -c 100000 /dev/zero >>rest 2>/dev/null
        run -c 'get small'
        cat data/records.jsonl"#;

    let Some(output) = crate::common::tools::run_with_mount(r#"mount -t tmpfs -o size=64k none "$1""#, script) else {
        return;
    };

    assert_contains(&output, "not ok: put: cannot write data/records.jsonl: No space left on device");
    assert_contains(&output, "not ok: get large");
    assert_contains(&output, "ok: get small: 1");
    // The failed put left nothing between the header and the next record.
    let next_record = r#"{"event":"put","key":{"text":"small"},"value":{"text":"1"},"version":"#;
    assert_contains(&output, &format!("\"network\":\"0132857e2d09\"}}\n{next_record}"));
}

#[test]
fn values_of_peers_leave_room_for_the_journal() {
    if !is_linux("mount namespaces") {
        return;
    }
    let script = r#"
        mkfifo in out; local="--listen /ip4/127.0.0.1/tcp/0"
        "$0" run $local --ready 0 --data data - <in >out 2>&1 &
        exec 3>in 4<out; read -r _ <&4; read -r _ address <&4
        for n in $(seq 80); do echo "put $n $(printf '%08000d' 1)"; done |
            "$0" run $local --mode client --peer "$address" - >/dev/null
        echo "put own $(printf '%08000d' 1)" >&3; exec 3>&-; cat <&4"#;

    let Some(output) = crate::common::tools::run_with_mount(r#"mount -t tmpfs -o size=512k none "$1""#, script) else {
        return;
    };
    assert_contains(&output, "cannot write data/received-");
    assert_contains(&output, "put own: kept here only");
}
