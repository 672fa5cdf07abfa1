//! What a server with a data directory keeps and reports if its disk or its clock fails.

#![cfg(unix)]

use std::{fs, path::PathBuf, process::Output};

use tempfile::TempDir;

use super::restarts::find_file;
use crate::common::{
    assertions::{assert_contains, assert_not_contains},
    child::Process,
    is_linux,
    process::{RunToEnd as _, combined_output, kadscope_command, loopback_args, run_kadscope},
    temp_dir,
    tools::run_with_mount,
};

/// A data directory, and the clock of its machine.
struct Machine(TempDir);

impl Machine {
    fn new() -> Self {
        Self(temp_dir())
    }

    fn command(&self, args: &[&str], lines: &[&str]) -> std::process::Command {
        let mut command = kadscope_command(&loopback_args(&["--data", "data", "--ready", "0"]), lines);
        command.args(args).current_dir(&self.0).env("KADSCOPE_TEST_CLOCK", "clock");
        command
    }

    /// Starts a server, and returns it with its address.
    fn start(&self) -> (Process, String) {
        let server = Process::start(&mut self.command(&["--json", "-"], &[]));
        let address = server.read_listen_address();
        (server, address)
    }

    fn list_records(&self) -> String {
        combined_output(&self.command(&[], &["records"]).run_to_end().expect("failed to run kadscope"))
    }

    fn set_clock(&self, days_ahead: i64) {
        let [next, clock] = ["clock.next", "clock"].map(|name| self.0.path().join(name));
        fs::write(&next, (days_ahead * 86_400).to_string()).expect("the directory is writable");
        fs::rename(next, clock).expect("the directory is writable");
    }

    fn file(&self, prefix: &str) -> PathBuf {
        find_file(&self.0.path().join("data"), prefix).unwrap_or_else(|| panic!("there is no {prefix} file"))
    }
}

fn run_client(server: &str, lines: &[&str]) -> Output {
    run_kadscope(&loopback_args(&["--mode", "client", "--peer", server]), lines)
}

#[test]
fn zeros_at_the_end_of_a_file_are_damage() {
    let machine = Machine::new();
    let (mut server, address) = machine.start();
    run_client(&address, &["put held-1 apple", "put held-2 pear"]);
    for line in ["put own-1 plum", "put own-2 fig"] {
        server.send_line(line);
        server.wait_for("command_finished");
    }
    drop(server);

    let files = ["received-", "records"].map(|prefix| machine.file(prefix));
    for path in &files {
        let mut bytes = fs::read(path).expect("the file exists");
        let length = bytes.len();
        bytes[length - 20..].fill(0);
        fs::write(path, bytes).expect("the file is writable");
    }
    let output = machine.list_records();
    assert_contains(&output, "apple");
    assert_contains(&output, "plum");
    for path in &files {
        let backup = path.with_extension("damaged-1.jsonl");
        assert!(fs::read(&backup).is_ok_and(|bytes| bytes.ends_with(&[0; 20])), "{output}");
        assert_contains(&output, &backup.file_name().expect("a file").to_string_lossy());
    }
}

#[test]
fn correcting_a_slow_clock_expires_nothing() {
    let machine = Machine::new();
    let assert_served_at = |address: &str, days_ahead| {
        machine.set_clock(days_ahead);
        assert_contains(&combined_output(&run_client(address, &["get color"])), "ok: get color: red");
    };

    let (server, address) = machine.start();
    run_client(&address, &["put color red"]);
    assert_served_at(&address, -3);
    assert_served_at(&address, 0);
    drop(server);

    // The clock is slow at a start, and is corrected first while the node is stopped, and then while it runs.
    for days_ahead in [-3, 0, -3] {
        machine.set_clock(days_ahead);
        assert_contains(&machine.list_records(), "red");
    }
    let (server, address) = machine.start();
    assert_served_at(&address, 0);

    machine.set_clock(3);
    assert_contains(&combined_output(&run_client(&address, &["get color"])), "not found");
    drop(server);
}

#[test]
fn values_that_expire_during_a_stop_are_counted_once() {
    let machine = Machine::new();
    let (server, address) = machine.start();
    run_client(&address, &["put a 1", "put b 2"]);
    assert_eq!(server.finish(), Some(0));

    machine.set_clock(3);
    assert_contains(&machine.list_records(), "2 saved values expired while this node was stopped; see --record-ttl");
    assert_not_contains(&machine.list_records(), "expired");
}

/// Runs a shell script on a small disk, beside a server that has the value `old`. `client` runs a script against that
/// server, `fill` fills the disk, and `stop` prints the server's exit status, and then its records after a restart.
fn run_beside_server(script: &str) -> Option<String> {
    let prelude = r#"
        mkfifo in out; local="--no-mdns --listen /ip4/127.0.0.1/tcp/0"
        "$0" run $local --data data - <in >out 2>&1 &
        server=$!; exec 3>in 4<out; read -r _ <&4; read -r _ address <&4
        client() { "$0" run $local --mode client --peer "$address" "$@"; echo "client: $?"; }
        ask() { echo "$1" >&3; while read -r line <&4; do case $line in *ok:*) echo "$line"; break;; esac; done; }
        fill() { head -c 2000000 /dev/zero >>filler 2>/dev/null; }
        stop() {
            exec 3>&-; cat <&4; wait $server; echo "server: $?"
            rm -f filler; "$0" run $local --data data -c records | sed 's/^/saved: /'
        }
        client -c "put old apple""#;
    is_linux("mount namespaces")
        .then(|| run_with_mount(r#"mount -t tmpfs -o size=1m none "$1""#, &format!("{prelude}\n{script}")))?
}

#[test]
fn value_that_cannot_be_written_is_declined() {
    let script = r#"fill; client -c "put new pear" -c "put old plum"; client -c "get old"; stop"#;
    let Some(output) = run_beside_server(script) else { return };
    assert_contains(&output, "not ok: put new: acknowledged by 0 of 1 peer");
    assert_contains(&output, "not ok: put old: acknowledged by 0 of 1 peer");
    assert_contains(&output, "ok: get old: apple");
    assert_contains(&output, "server: 0");
}

#[test]
fn change_that_is_only_in_memory_fails_the_exit() {
    let Some(output) = run_beside_server(r#"fill; client -c "put old apple" -c "provide film"; stop"#) else { return };
    assert_not_contains(&output, "not ok");
    assert_contains(&output, "server: 1");
}

#[test]
fn removed_value_stays_away_after_the_disk_has_recovered() {
    // A failed snapshot leaves the log that it has set aside.
    let script = r#"
        log=$(echo data/received-*); cp "$log" "$(echo "$log" | sed s/received/received-old/)"
        client -c "put kept pear"
        fill; ask "remove old"; rm filler; stop"#;
    let Some(output) = run_beside_server(script) else { return };
    assert_contains(&output, "server: 0");
    let saved: String = output.lines().filter(|line| line.starts_with("saved: ")).collect();
    assert_contains(&saved, "pear");
    assert_not_contains(&saved, "apple");
}
