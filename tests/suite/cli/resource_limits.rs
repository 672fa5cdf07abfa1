//! Behavior under limits on open files and memory: kadscope reduces its concurrency, and explains the limit if that is
//! not enough.

#![cfg(unix)]

use std::{
    io::BufRead as _,
    process::{Command, Output, Stdio},
};

use crate::common::{
    assertions::assert_starts_with,
    child::Process,
    is_linux,
    pipe::read_pipe,
    process::{KADSCOPE_BIN, RunToEnd as _, clean_command, loopback_args, stdout_text, wait_for_exit},
    report_skipped,
    tools::{has_tool, run_with_mount, runs},
};

/// `ulimit` options that do not affect these tests: they only disable core dumps.
const NO_FILE_LIMIT: &str = "-c 0";

/// Builds a `kadscope run` command that runs under the given `ulimit` options.
fn kadscope_with_ulimit(ulimit: &str, arguments: &[&str]) -> Command {
    let mut command = clean_command("sh");
    command.args(["-c", &format!("ulimit {ulimit} && exec \"$@\""), "sh", KADSCOPE_BIN, "run"]).args(arguments);
    command.stdin(Stdio::null());
    command
}

/// Runs `commands` in a DHT client that knows one peer.
fn run_client(ulimit: &str, peer: &str, commands: &[&str]) -> Output {
    kadscope_with_ulimit(ulimit, &loopback_args(&["--mode", "client", "--peer", peer]))
        .args(commands.iter().flat_map(|line| ["-c", line]))
        .run_to_end()
        .expect("failed to start the process")
}

/// Starts a demo network that listens on TCP. Returns its process and its address.
fn start_demo(node_count: &str) -> (Process, String) {
    start_demo_with_latency(node_count, "0")
}

fn start_demo_with_latency(node_count: &str, latency: &str) -> (Process, String) {
    let arguments = ["--demo", node_count, "--tcp=127.0.0.1", "--latency", latency, "-"];
    let process = Process::start(&mut kadscope_with_ulimit(NO_FILE_LIMIT, &arguments));
    let address = process.wait_for("listening /").replace("listening ", "");
    (process, address)
}

/// Crawls a network that has more nodes than the crawling process may open files.
fn assert_crawl_reaches_every_peer(node_count: &str, ulimit: &str, crawl: &str) {
    let (_network, address) = start_demo(node_count);
    let dir = tempfile::tempdir().expect("failed to create temp dir");
    let path = dir.path().join("peers.csv");
    let export = format!("export {}", path.display());
    let output = run_client(ulimit, &address, &["bootstrap", crawl, "put greeting hello", &export]);

    let stdout = String::from_utf8(output.stdout).expect("the output should be UTF-8");
    // Only the export says why a peer failed.
    let peers = std::fs::read_to_string(&path).unwrap_or_default();
    let failed_peers: Vec<&str> = peers.lines().filter(|row| !row.contains(",answered,")).collect();
    let summary = format!("{node_count} peers found, {node_count} reached. ");
    assert!(stdout.contains(&summary), "{ulimit}: {stdout}{failed_peers:#?}");
    assert!(stdout.contains("acknowledged by 20 of 20"), "{ulimit}: {stdout}");
    assert_eq!(output.status.code(), Some(0), "{ulimit}: {stdout}");
}

#[test]
fn crawl_reaches_every_peer_under_low_file_limit() {
    assert_crawl_reaches_every_peer("70", "-n 64", "crawl");
}

/// The `put` overlaps the automatic bootstrap, and together they want more connections than there are files.
#[test]
fn simultaneous_lookups_wait_for_free_files() {
    let (_network, address) = start_demo("50");
    let options = loopback_args(&["--mode", "client", "--alpha", "20"]);
    let output = kadscope_with_ulimit("-n 32", &options)
        .args(["--slow-after", "off", "--peer", &address, "-c", "put greeting hello"])
        .run_to_end()
        .expect("failed to start the process");
    assert_starts_with(&stdout_text(&output), "ok: put greeting: acknowledged by 20 of 20 peers");
}

#[test]
fn announcements_arrive_although_idle_connections_are_closed() {
    let (_network, address) = start_demo("24");
    let keys = ["a", "b", "c", "d"];
    let commands = [keys.map(|key| format!("provide {key}")), keys.map(|key| format!("copies --providers {key}"))];
    let commands: Vec<&str> = commands.iter().flatten().map(String::as_str).collect();
    let stdout = stdout_text(&run_client("-n 40", &address, &commands));
    assert_eq!(stdout.matches("20 of the 20 closest").count(), keys.len(), "{stdout}");
}

#[test]
fn crawl_reports_file_limit_when_no_descriptor_is_left() {
    use std::io::Write as _;

    // The standard streams occupy all descriptors below this limit, whichever other files the process closes.
    const MAX_FILES: u64 = 3;

    if !is_linux("prlimit") || !has_tool("prlimit") {
        return;
    }

    let (_network, address) = start_demo("5");
    let (address, peer) = address.rsplit_once("/p2p/").expect("the address ends with a peer ID");

    let mut client = kadscope_with_ulimit(NO_FILE_LIMIT, &loopback_args(&["--mode", "client", "-"]))
        .stdin(Stdio::piped())
        .stdout(Stdio::piped())
        .spawn()
        .expect("failed to start the process");
    let mut lines = read_pipe(client.stdout.take()).lines().map_while(Result::ok);
    lines.find(|line| line.starts_with("listening ")).expect("the server should be listening");

    let lowered =
        Command::new("prlimit").args([format!("--nofile={MAX_FILES}"), format!("--pid={}", client.id())]).run_to_end();
    assert!(lowered.is_ok_and(|output| output.status.success()), "failed to lower the limit");

    let commands = format!("add {peer} {address}\ncrawl\n");
    client.stdin.take().expect("the stream is piped").write_all(commands.as_bytes()).expect("failed to write");

    let output = lines.collect::<Vec<_>>().join("\n");
    assert!(output.contains("not queried"), "{output}");
    assert!(!output.contains("unreachable"), "{output}");
    assert!(output.contains(&format!("open file limit of {MAX_FILES} reached")), "{output}");
    assert_eq!(wait_for_exit(&mut client).code(), Some(1), "{output}");
}

#[test]
fn demo_network_that_exceeds_file_limit_is_refused() {
    let output = kadscope_with_ulimit("-n 64", &["--demo", "400", "--tcp=127.0.0.1", "-c", "help"])
        .run_to_end()
        .expect("failed to start the process");
    let stderr = String::from_utf8(output.stderr).expect("the output should be UTF-8");
    assert!(
        stderr.contains("400 more nodes over TCP would need about 820 files, but this system allows 64"),
        "{stderr}"
    );
    assert_eq!(output.status.code(), Some(3));
}

#[test]
fn demo_nodes_wait_until_memory_is_available() {
    // The script fakes /proc/meminfo in a private mount namespace, and reports more memory after the first warning.
    let mount = r#"cd "$1" && echo "MemAvailable: 5000 kB" > free && mount --bind free /proc/meminfo"#;
    let script = r#"
        "$0" run --demo 30 -c 'put a b' 2>&1 | while read -r line; do
            echo "$line"; echo "MemAvailable: 5000000 kB" > free
        done"#;
    let Some(stdout) = run_with_mount(mount, script) else { return };

    let [warning, result] = stdout.lines().collect::<Vec<_>>()[..] else { panic!("{stdout}") };
    assert!(warning.starts_with("kadscope: not enough free memory"), "{stdout}");
    assert!(result.starts_with("ok: put a: acknowledged by 20 of 20"), "{stdout}");
}

mod slow {
    #[test]
    #[ignore = "takes minutes: cargo test -- --ignored slow::"]
    fn crawl_of_tables_reaches_every_peer_under_low_soft_limit() {
        super::assert_crawl_reaches_every_peer("257", "-Sn 256", "crawl --tables");
    }

    #[test]
    #[ignore = "waits for distant peers: cargo test -- --ignored slow::"]
    fn copies_asks_distant_peers_in_turns_under_low_file_limit() {
        let (_network, address) = super::start_demo_with_latency("24", "700ms");
        let stdout = super::stdout_text(&super::run_client("-n 28", &address, &["copies a"]));
        assert!(stdout.contains("#20 "), "{stdout}");
        assert!(!stdout.contains("open file limit"), "{stdout}");
    }
}

#[test]
fn runs_with_its_process_group_outside_the_pid_namespace() {
    let unshare = ["--map-root-user", "--pid", "--fork"];
    if !runs("unshare", &[&unshare[..], &["true"]].concat()) {
        return report_skipped("PID namespaces are not available");
    }
    let output = clean_command("unshare")
        .args(unshare)
        .args([KADSCOPE_BIN, "run", "--demo", "5", "-c", "put a b"])
        .run_to_end()
        .expect("failed to start the process");
    assert!(output.status.success(), "{output:?}");
}
