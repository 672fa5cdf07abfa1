//! Isolated test networks built from network namespaces and a bridge, and the processes that run in them.

use std::{
    env, fs,
    path::PathBuf,
    process::Command,
    sync::atomic::{AtomicUsize, Ordering},
};

use crate::common::{
    child::Process,
    process::{KADSCOPE_BIN, RunToEnd as _, clean_command},
    report_lan_skipped,
};

/// The environment variable that selects the helper program that `lan::helpers::helper_process` runs.
pub(super) const HELPER_ENV_VAR: &str = "KADSCOPE_TEST_PART";

/// An isolated network, which is removed on drop.
pub(crate) struct Lan {
    /// The namespace of the bridge, followed by one namespace per host.
    namespaces: Vec<String>,
}

impl Lan {
    /// Creates a network with one host per address. If namespaces cannot be created, this reports the test as skipped
    /// and returns `None`.
    pub(crate) fn new(addresses: &[String]) -> Option<Self> {
        static NEXT_NETWORK_ID: AtomicUsize = AtomicUsize::new(0);
        let id = format!("kadscope-{}-{}", std::process::id(), NEXT_NETWORK_ID.fetch_add(1, Ordering::Relaxed));
        let mut lan = Self { namespaces: Vec::new() };
        if let Err(reason) = lan.add_namespace(format!("{id}-hub")) {
            report_lan_skipped(&format!("network namespaces cannot be created: {reason}"));
            return None;
        }
        lan.connect_hosts(&id, addresses).expect("a permitted user can connect namespaces");
        Some(lan)
    }

    fn connect_hosts(&mut self, id: &str, addresses: &[String]) -> Result<(), String> {
        let hub = format!("{id}-hub");
        ip(&["-n", &hub, "link", "add", "bridge", "type", "bridge", "mcast_snooping", "0"])?;
        ip(&["-n", &hub, "link", "set", "bridge", "up"])?;

        for (host, address) in (1..).zip(addresses) {
            let name = format!("{id}-{host}");
            let port = format!("port{host}");
            self.add_namespace(name.clone())?;
            ip(&["-n", &hub, "link", "add", &port, "type", "veth", "peer", "name", "lan", "netns", &name])?;
            ip(&["-n", &hub, "link", "set", &port, "master", "bridge", "up"])?;
            // IPv6 addresses are usable only after duplicate address detection, unless it is off.
            let options: &[&str] = if address.contains(':') { &["nodad"] } else { &[] };
            ip(&[&["-n", &name, "addr", "add", address, "dev", "lan"][..], options].concat())?;
            ip(&["-n", &name, "link", "set", "lo", "up"])?;
            ip(&["-n", &name, "link", "set", "lan", "up"])?;
        }
        Ok(())
    }

    fn add_namespace(&mut self, name: String) -> Result<(), String> {
        ip(&["netns", "add", &name])?;
        self.namespaces.push(name);
        Ok(())
    }

    /// Returns the namespace of a host. Hosts are numbered from 1.
    pub(crate) fn namespace(&self, host: usize) -> &str {
        &self.namespaces[host]
    }

    /// Runs `ip` with these arguments in a host's namespace.
    pub(super) fn run_ip(&self, host: usize, arguments: &[&str]) {
        ip(&[&["-n", self.namespace(host)][..], arguments].concat()).expect("the namespace belongs to this test");
    }

    /// Makes a host use this name server.
    pub(super) fn set_name_server(&self, host: usize, server: &str) {
        self.write_etc_file(host, "resolv.conf", &format!("nameserver {server}\n"));
    }

    /// Writes a file in a host's `/etc`. Running programs see changes to existing files, but not new files.
    pub(super) fn write_etc_file(&self, host: usize, name: &str, text: &str) {
        let dir = etc_dir(self.namespace(host));
        fs::create_dir_all(&dir).expect("root can write to /etc/netns");
        fs::write(dir.join(name), text).expect("root can write to /etc/netns");
    }

    /// Disconnects a host without closing its connections, like a machine in standby.
    pub(super) fn unplug(&self, host: usize) {
        ip(&["-n", self.namespace(host), "link", "set", "lan", "down"]).expect("the host has a LAN interface");
    }

    /// Plugs or unplugs a host's cable at the bridge. The host's interface stays up, and keeps its address.
    pub(super) fn set_carrier(&self, host: usize, has_carrier: bool) {
        let state = if has_carrier { "up" } else { "down" };
        ip(&["-n", &self.namespaces[0], "link", "set", &format!("port{host}"), state]).expect("the host has a port");
    }

    /// Returns a command that runs a program on a host.
    pub(super) fn command(&self, host: usize, program: &str) -> Command {
        let mut command = clean_command("ip");
        command.args(["netns", "exec", self.namespace(host), program]);
        command
    }

    /// Starts a helper program (see `lan::helpers::helper_process`) on a host.
    pub(super) fn start_helper(&self, host: usize, helper: &str) -> Process {
        let test_binary = env::current_exe().expect("this test has a path");
        let mut command = self.command(host, &test_binary.to_string_lossy());
        Process::start(
            command.args(["lan::helpers::helper_process", "--exact", "--nocapture"]).env(HELPER_ENV_VAR, helper),
        )
    }

    pub(super) fn start(&self, host: usize, arguments: &[&str]) -> Process {
        Process::start(self.kadscope_command(host).args(arguments))
    }

    /// Returns a command that runs kadscope on a host.
    pub(super) fn kadscope_command(&self, host: usize) -> Command {
        self.command(host, KADSCOPE_BIN)
    }
}

impl Drop for Lan {
    fn drop(&mut self) {
        for name in &self.namespaces {
            let _ = ip(&["netns", "del", name]);
            let _ = fs::remove_dir_all(etc_dir(name));
        }
    }
}

/// Returns the directory whose files `ip netns exec` mounts over those in `/etc`.
fn etc_dir(namespace: &str) -> PathBuf {
    PathBuf::from("/etc/netns").join(namespace)
}

fn ip(arguments: &[&str]) -> Result<(), String> {
    let output = Command::new("ip").args(arguments).run_to_end().map_err(|error| format!("ip: {error}"))?;
    if output.status.success() { Ok(()) } else { Err(String::from_utf8_lossy(&output.stderr).trim().to_owned()) }
}
