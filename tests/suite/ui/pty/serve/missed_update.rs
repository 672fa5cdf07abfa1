//! js-libp2p servers, which drop the publisher of a record, miss updates from a data directory.
//!
//! No other kadscope node takes part, because its versions would decide.

use tempfile::TempDir;

use crate::{
    common::{
        assertions::assert_contains,
        child::Process,
        process::{combined_output, kadscope, loopback_args, run_kadscope},
        temp_dir,
        tools::node_js_command,
        wait::wait_until,
    },
    ui::pty::path_in,
};

struct Servers {
    addresses: Vec<String>,
    folder: TempDir,
    _processes: Vec<Process>,
}

impl Servers {
    fn start(count: usize) -> Option<Self> {
        let start = |_| Some(Process::start(node_js_command()?.arg("store.mjs")));
        let processes: Vec<Process> = (0..count).map(start).collect::<Option<_>>()?;
        let addresses = processes.iter().map(Process::read_line).collect();
        Some(Self { addresses, folder: temp_dir(), _processes: processes })
    }

    /// Runs commands on a client that knows only some of the servers, and returns its output.
    fn run(&self, servers: &[usize], options: &[&str], commands: &[&str]) -> String {
        let dials: Vec<String> = servers.iter().map(|index| format!("dial {}", self.addresses[*index])).collect();
        let lines: Vec<&str> = dials.iter().map(String::as_str).chain(commands.iter().copied()).collect();
        let output = run_kadscope(&loopback_args(&[&["--mode", "client", "--ready", "0"], options].concat()), &lines);
        assert!(output.status.success(), "{}", combined_output(&output));
        combined_output(&output)
    }

    /// Puts `value` under each of `keys` on all servers, from the data directory.
    fn publish(&self, keys: &[&str], value: &str) {
        let puts: Vec<String> = keys.iter().map(|key| format!("put {key} {value}")).collect();
        let puts: Vec<&str> = puts.iter().map(String::as_str).collect();
        let all: Vec<usize> = (0..self.addresses.len()).collect();
        self.run(&all, &["--data", &path_in(&self.folder, "data")], &puts);
    }

    /// Leaves a value on some servers, as if they had missed an update or someone else had put it.
    fn overwrite(&self, servers: &[usize], key: &str, value: &str) {
        self.run(servers, &[], &[&format!("put {key} {value}")]);
    }

    fn value(&self, server: usize, key: &str) -> String {
        self.run(&[], &[], &[&format!("ask {} {key}", self.addresses[server])])
    }

    /// Restarts the publisher, and runs it until it has put its value of `key` on the first server.
    fn restart_until_repaired(&self, key: &str, value: &str) {
        let mut command = kadscope();
        command.args(["run", "-", "--data", &path_in(&self.folder, "data")]).args(loopback_args(&["--mode", "server"]));
        command.args(self.addresses.iter().flat_map(|address| ["--peer", address]));
        let publisher = Process::start(&mut command);
        wait_until(|| self.value(0, key).contains(value), || self.value(0, key));
        assert_eq!(publisher.finish(), Some(0));
    }
}

#[test]
fn one_server_with_the_earlier_value_is_repaired_if_another_has_the_later_one() {
    let Some(servers) = Servers::start(2) else { return };
    let keys = ["/v/again", "/v/other", "/v/room"];
    servers.publish(&keys, "first");
    servers.publish(&keys, "second");
    servers.overwrite(&[0, 1], "/v/again", "first");
    servers.overwrite(&[0], "/v/other", "third");
    servers.overwrite(&[0], "/v/room", "first");

    servers.restart_until_repaired("/v/room", "second");
    assert_contains(&servers.value(0, "/v/again"), "first");
    assert_contains(&servers.value(0, "/v/other"), "third");
}

#[test]
fn restart_does_not_undo_a_write_that_most_servers_have() {
    let Some(servers) = Servers::start(4) else { return };
    let keys = ["/v/again", "/v/room"];
    servers.publish(&keys, "first");
    servers.publish(&keys, "second");
    servers.overwrite(&[0, 1, 2], "/v/again", "first");
    servers.overwrite(&[0], "/v/room", "first");

    servers.restart_until_repaired("/v/room", "second");
    for server in 0..3 {
        assert_contains(&servers.value(server, "/v/again"), "first");
    }
}
