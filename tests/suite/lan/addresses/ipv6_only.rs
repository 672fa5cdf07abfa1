//! A machine that has only IPv6 addresses.

use crate::{
    common::{
        assertions::assert_contains,
        process::{RunToEnd as _, command_args, stdout_text},
    },
    lan::create_lan,
};

#[test]
fn hints_say_that_the_machine_has_only_ipv6() {
    let Some(lan) = create_lan(1) else { return };
    lan.run_ip(1, &["-4", "addr", "flush", "scope", "global"]);
    lan.run_ip(1, &["link", "add", "v6a", "type", "veth", "peer", "name", "v6b"]);
    lan.run_ip(1, &["addr", "add", "fd00::6/64", "dev", "v6a", "nodad"]);
    // macOS has this address on such a network, for its translator.
    lan.run_ip(1, &["addr", "add", "192.0.0.2/32", "dev", "v6a"]);
    for interface in ["v6a", "v6b"] {
        lan.run_ip(1, &["link", "set", interface, "up"]);
    }

    let commands = ["get a", "mdns", "dial /ip4/10.99.0.2/tcp/4001", "ping /ip4/10.99.0.2/tcp/4001"];
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--ready", "0", "--listen", "/ip6/fd00::6/tcp/0"]).args(command_args(&commands));
    let stdout = stdout_text(&command.run_to_end().expect("failed to run kadscope"));

    assert_eq!(stdout.lines().count(), commands.len(), "{stdout}");
    for line in stdout.lines() {
        assert_contains(line, "This machine has only IPv6 addresses");
    }
}
