//! kadscope beside a real Kubo daemon, which listens on loopback and contacts nothing else.

mod slow;

use std::{env, fs, path::Path, process::Command};

use serde_json::{Value, json};
use tempfile::TempDir;

use crate::common::{
    child::Process,
    process::{RunToEnd as _, clean_command, loopback_args, run_kadscope, stdout_text},
    report_skipped, temp_dir,
    tools::runs,
};

struct Kubo {
    _daemon: Process,
    dir: TempDir,
    id: String,
    address: String,
}

impl Kubo {
    /// Returns `None` if the test must be skipped.
    fn start() -> Option<Self> {
        if !runs("ipfs", &["--version"]) {
            assert!(env::var_os("KADSCOPE_REQUIRE_KUBO").is_none(), "ipfs is not installed");
            report_skipped("Kubo's `ipfs` is not installed");
            return None;
        }
        let dir = temp_dir();
        run_ipfs(dir.path(), &["init", "--profile", "test"]);
        isolate(&dir.path().join("repo/config"));
        let daemon = Process::start(ipfs(dir.path()).arg("daemon"));
        daemon.wait_for("Daemon is ready");

        let id = run_ipfs(dir.path(), &["id", "--format", "<id>"]);
        let address = run_ipfs(dir.path(), &["id", "--format", "<addrs>"]);
        Some(Self { _daemon: daemon, dir, id, address })
    }

    fn run(&self, args: &[&str]) -> String {
        run_ipfs(self.dir.path(), args)
    }

    /// Returns the options that join the DHT which Kubo runs for private addresses.
    fn join_args(&self) -> Vec<&str> {
        loopback_args(&["--protocol", "/ipfs/lan/kad/1.0.0", "--ready", "2m", "--peer", &self.address])
    }

    /// Runs commands in a client, which holds no records of its own. Returns their results.
    fn run_client(&self, commands: &[&str]) -> String {
        stdout_text(&run_kadscope(&[&self.join_args()[..], &["--mode", "client"]].concat(), commands))
    }
}

fn ipfs(dir: &Path) -> Command {
    let mut command = clean_command("ipfs");
    command.current_dir(dir).env("IPFS_PATH", dir.join("repo")).env("IPFS_TELEMETRY", "off");
    command
}

fn run_ipfs(dir: &Path, args: &[&str]) -> String {
    let output = ipfs(dir).args(args).run_to_end().expect("failed to run ipfs");
    assert!(output.status.success(), "ipfs {args:?}: {output:?}");
    stdout_text(&output).trim().to_owned()
}

/// Turns off everything that reaches out. The `test` profile does only some of that, depending on the version.
fn isolate(path: &Path) {
    let text = fs::read_to_string(path).expect("failed to read the configuration");
    let mut config: Value = serde_json::from_str(&text).expect("the configuration is JSON");
    config["Addresses"] = json!({"API": "/ip4/127.0.0.1/tcp/0", "Swarm": ["/ip4/127.0.0.1/tcp/0"]});
    config["AutoConf"] = json!({"Enabled": false});
    config["AutoTLS"] = json!({"Enabled": false});
    config["Bootstrap"] = json!([]);
    config["DNS"] = json!({"Resolvers": {}});
    config["Discovery"] = json!({"MDNS": {"Enabled": false}});
    config["Ipns"]["DelegatedPublishers"] = json!([]);
    config["Routing"] = json!({"Type": "dht", "DelegatedRouters": [], "LoopbackAddressesOnLanDHT": true});
    config["Swarm"]["DisableNatPortMap"] = json!(true);
    fs::write(path, config.to_string()).expect("failed to write the configuration");
}
