//! The limits of open files and memory: less at a time, and a sentence if even that is too much.

#![cfg(unix)]

use std::{
    collections::BTreeSet,
    io::{BufRead as _, BufReader},
    process::{Child, Command, Output, Stdio},
};

const KADSCOPE: &str = env!("CARGO_BIN_EXE_kadscope");

/// Returns `kadscope run`, with the limit of open files that these options of `ulimit` set.
fn limited(ulimit: &str, arguments: &[&str]) -> Command {
    let mut command = Command::new("sh");
    command.args(["-c", &format!("ulimit {ulimit} && exec \"$@\""), "sh", KADSCOPE, "run"]).args(arguments);
    command.env("KADSCOPE_CONFIG", "").stdin(Stdio::null());
    command
}

/// Runs commands in a client that knows one peer. Returns what it printed, and its exit code.
fn client(ulimit: &str, peer: &str, commands: &[&str]) -> (String, Option<i32>) {
    let node = ["--no-mdns", "--mode", "client", "--listen", "/ip4/127.0.0.1/tcp/0", "--peer", peer];
    let commands: Vec<&str> = commands.iter().flat_map(|line| ["-c", line]).collect();
    let Output { status, stdout, .. } = limited(ulimit, &[&node[..], &commands].concat()).output().expect("it starts");
    (String::from_utf8(stdout).expect("is text"), status.code())
}

/// A demo network over TCP in its own process, which ends on drop.
struct Network {
    process: Child,
    address: String,
}

impl Network {
    fn start(nodes: &str) -> Self {
        let arguments = ["--demo", nodes, "--tcp=127.0.0.1", "--latency", "0", "-"];
        let mut command = limited("-c 0", &arguments); // a limit that does not matter here
        let mut process = command.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
        let lines = BufReader::new(process.stdout.take().expect("it is a pipe")).lines();
        let mut lines = lines.map(|line| line.expect("a line"));
        let address = lines.find_map(|line| line.strip_prefix("listening ").map(str::to_owned)).expect("it listens");
        Self { process, address }
    }
}

impl Drop for Network {
    fn drop(&mut self) {
        let _ = self.process.kill();
        let _ = self.process.wait();
    }
}

#[test]
fn crawl_reaches_every_peer_with_few_files() {
    let network = Network::start("400");
    for (ulimit, crawl) in [("-Sn 256", "crawl --tables"), ("-n 64", "crawl")] {
        let (said, status) = client(ulimit, &network.address, &["bootstrap", crawl, "put greeting hello"]);
        assert!(said.contains("400 peers found, 400 reached. "), "{ulimit}: {said}");
        assert!(said.contains("acknowledged by 20 of 20"), "{ulimit}: {said}");
        assert_eq!(status, Some(0), "{ulimit}: {said}");
    }
}

/// The limit that leaves a process no file to open: the system gives each the lowest free number, and these end there.
#[cfg(target_os = "linux")]
fn limit_of_full(process: &Child) -> u64 {
    let read = || -> BTreeSet<u64> {
        let open = std::fs::read_dir(format!("/proc/{}/fd", process.id())).expect("it runs");
        open.flatten().filter_map(|file| file.file_name().to_str()?.parse().ok()).collect()
    };
    let mut open = read();
    // Some are open for a moment only.
    while let Some(now) = Some(read()).filter(|now| *now != open) {
        open = now;
    }
    (0..=open.len() as u64).find(|number| !open.contains(number)).expect("one of so many is free")
}

#[test]
#[cfg(target_os = "linux")]
fn limit_is_named_if_no_file_is_left() {
    use rustix::process::{Pid, Resource, Rlimit, prlimit};
    use std::io::Write as _;

    let network = Network::start("5");
    let (address, peer) = network.address.rsplit_once("/p2p/").expect("it has a peer ID");
    let mut client = limited("-c 0", &["--no-mdns", "--mode", "client", "--listen", "/ip4/127.0.0.1/tcp/0", "-"]);
    let mut client = client.stdin(Stdio::piped()).stdout(Stdio::piped()).spawn().expect("it starts");
    let mut lines = BufReader::new(client.stdout.take().expect("it is a pipe")).lines().map_while(Result::ok);
    lines.find(|line| line.starts_with("listening ")).expect("it listens");

    let files = limit_of_full(&client);
    let limit = Rlimit { current: Some(files), maximum: Some(files) };
    prlimit(Some(Pid::from_child(&client)), Resource::Nofile, limit).expect("limits can be lowered");
    let commands = format!("add {peer} {address}\ncrawl\n");
    client.stdin.take().expect("it is a pipe").write_all(commands.as_bytes()).expect("it reads");
    let said: Vec<String> = lines.collect();
    let said = said.join("\n");
    assert!(said.contains("not queried") && !said.contains("unreachable"), "{said}");
    assert!(said.contains(&format!("only {files} open files are allowed")), "{said}");
    assert_eq!(client.wait().expect("it ends").code(), Some(1), "{said}");
}

#[test]
fn demo_network_that_needs_more_files_is_refused() {
    let refused = limited("-n 64", &["--demo", "400", "--tcp=127.0.0.1", "-c", "help"]).output().expect("it starts");
    let said = String::from_utf8(refused.stderr).expect("is text");
    assert!(said.contains("400 more nodes over TCP would need about 820, and this system allows 64"), "{said}");
    assert_eq!(refused.status.code(), Some(3));
}

#[test]
fn demo_nodes_wait_for_memory() {
    let folder = tempfile::tempdir().expect("a folder");
    let script = r#"cd "$1" && echo "MemAvailable: 5000 kB" > free && mount --bind free /proc/meminfo || exit 1
        "$0" run --demo 30 -c 'put a b' 2>&1 | while read -r line; do
            echo "$line"; echo "MemAvailable: 5000000 kB" > free
        done"#;
    let output = Command::new("unshare").args(["-rm", "sh", "-c", script, KADSCOPE]).arg(folder.path()).output();
    let said = match output {
        Ok(output) if output.status.success() => String::from_utf8(output.stdout).expect("is text"),
        other => return crate::common::skip(&format!("the free memory cannot be replaced: {other:?}")),
    };
    let [warning, result] = said.lines().collect::<Vec<_>>()[..] else { panic!("{said}") };
    assert!(warning.starts_with("kadscope: too little memory is free"), "{said}");
    assert!(result.starts_with("ok: put a: acknowledged by 20 of 20"), "{said}");
}
