//! A js-libp2p server, which drops the publisher of a record, sleeps through an update from a data directory.

use tempfile::TempDir;

use super::{path_in, server::Server, writes::ask};
use crate::common::{
    assertions::assert_contains,
    child::Process,
    process::{combined_output, kadscope, loopback_args, run_kadscope},
    temp_dir,
    tools::node_js_command,
    wait::wait_until,
};

const WEBSOCKET: [&str; 2] = ["--listen", "/ip4/127.0.0.1/tcp/0/ws"];

struct Servers {
    js: Process,
    js_address: String,
    kadscope: Server,
    folder: TempDir,
}

impl Servers {
    fn start() -> Option<Self> {
        let js = Process::start(node_js_command()?.arg("store.mjs"));
        let js_address = js.read_line();
        let kadscope = Server::start(&[&WEBSOCKET[..], &["--peer", &js_address]].concat());
        Some(Self { js, js_address, kadscope, folder: temp_dir() })
    }

    fn publisher_args(&self) -> [String; 4] {
        ["--data".to_owned(), path_in(&self.folder, "data"), "--peer".to_owned(), self.kadscope.address()]
    }

    fn publish(&self, lines: &[&str]) {
        let args = self.publisher_args();
        let output = run_kadscope(&loopback_args(&args.each_ref().map(String::as_str)), lines);
        assert!(output.status.success(), "{}", combined_output(&output));
    }

    fn js_value(&self, key: &str) -> String {
        ask(&self.kadscope, &format!("ask {} {key}", self.js_address))
    }

    /// Repeats a put until it reaches the other server too, which js-libp2p takes into its table only after a ping.
    fn put_with_js(&mut self, key: &str, value: &str) {
        let has_arrived = || {
            self.js.send_line(&format!("{key} {value}"));
            self.js.wait_for("stored");
            ask(&self.kadscope, "records").lines().any(|line| line.contains(key) && line.contains(value))
        };
        wait_until(has_arrived, || format!("{key} has not reached the other server"));
    }
}

#[test]
fn publisher_replaces_only_the_earlier_value_that_nobody_has_put_again() {
    let Some(mut servers) = Servers::start() else { return };
    let dial = format!("dial {}", servers.js_address);
    servers.publish(&[&dial, "put /v/again first", "put /v/other first", "put /v/room first"]);
    servers.js.send_signal("STOP");
    servers.publish(&["put /v/again second", "put /v/other second", "put /v/room second"]);
    servers.js.send_signal("CONT");
    assert_contains(&servers.js_value("/v/room"), "first");
    servers.put_with_js("/v/again", "first");
    servers.put_with_js("/v/other", "third");

    let mut command = kadscope();
    command.args(["run", "-"]).args(loopback_args(&["--mode", "server"])).args(servers.publisher_args());
    let publisher = Process::start(&mut command);
    wait_until(|| servers.js_value("/v/room").contains("second"), || servers.js_value("/v/room"));
    assert_eq!(publisher.finish(), Some(0));
    assert_contains(&servers.js_value("/v/again"), "first");
    assert_contains(&servers.js_value("/v/other"), "third");
}
