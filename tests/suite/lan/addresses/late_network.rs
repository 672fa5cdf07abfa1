//! Tests of a service that starts before its network is ready, so that addresses, name servers and hosts appear later.

use crate::{
    common::{child::Process, process::KADSCOPE_BIN},
    lan::{create_lan, net::Lan},
};

/// Starts kadscope on a host, with stderr redirected to stdout.
fn start_kadscope(lan: &Lan, host: usize, arguments: &[&str]) -> Process {
    let mut command = lan.command(host, "sh");
    command.args(["-c", r#"exec "$0" "$@" 2>&1"#, KADSCOPE_BIN]).args(arguments);
    Process::start(&mut command)
}

#[test]
fn service_waits_for_its_addresses() {
    let Some(lan) = create_lan(1) else { return };
    let loopback = "/ip4/127.0.0.1/tcp/4001";
    let late_tcp = "/ip4/10.99.0.9/tcp/4001";
    let late_quic = "/ip4/10.99.0.9/udp/4001/quic-v1";
    let listen = ["--no-mdns", "--listen", loopback, "--listen", late_tcp, "--listen", late_quic];
    let serve = start_kadscope(&lan, 1, &[&["serve", "--metrics", "10.99.0.9:9464"], &listen[..]].concat());
    serve.wait_for_all(&[
        "✓ listening on /ip4/127.0.0.1/tcp/4001",
        "/ip4/10.99.0.9/tcp/4001 is not available on this machine yet; the node will start listening once it is. To \
         listen on all addresses, use /ip4/0.0.0.0/tcp/4001",
        "10.99.0.9:9464 is not available on this machine yet",
    ]);

    let run = start_kadscope(&lan, 1, &["run", "--no-mdns", "--listen", "/ip4/10.99.0.9/tcp/4002", "-c", "quorum 1"]);
    run.wait_for("cannot listen on /ip4/10.99.0.9/tcp/4002: ");

    lan.run_ip(1, &["addr", "add", "10.99.0.9/24", "dev", "lan"]);
    serve.wait_for_all(&[
        &format!("✓ listening on {late_tcp}"),
        &format!("✓ listening on {late_quic}"),
        "✓ serving metrics at http://10.99.0.9:9464/metrics",
    ]);
    let other = start_kadscope(&lan, 1, &[&["serve"], &listen[..]].concat());
    other.wait_for("the port is in use by another program");
}

/// When the addresses appear, one is already covered by a wildcard listener, and the port of the other is taken.
#[test]
fn service_survives_listen_failure_on_late_address() {
    let Some(lan) = create_lan(1) else { return };
    let other = start_kadscope(&lan, 1, &["serve", "--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4003"]);
    other.wait_for("✓ listening on ");

    let wildcard = "/ip4/0.0.0.0/tcp/4001";
    let covered = "/ip4/10.99.0.9/tcp/4001";
    let taken = "/ip4/10.99.0.9/tcp/4003";
    let serve =
        start_kadscope(&lan, 1, &["serve", "--no-mdns", "--listen", wildcard, "--listen", covered, "--listen", taken]);
    serve.wait_for("/ip4/10.99.0.9/tcp/4003 is not available on this machine yet");

    lan.run_ip(1, &["addr", "add", "10.99.0.9/24", "dev", "lan"]);
    serve.wait_for_all(&[
        "✓ listening on /ip4/10.99.0.9/tcp/4001",
        "cannot listen on /ip4/10.99.0.9/tcp/4003: the port is in use by another program",
    ]);

    lan.run_ip(1, &["addr", "add", "10.99.0.10/24", "dev", "lan"]);
    serve.wait_for("✓ listening on /ip4/10.99.0.10/tcp/4001");
}

#[test]
fn bootstrap_peer_is_dialed_once_its_name_resolves() {
    let Some(lan) = create_lan(2) else { return };
    let server = start_kadscope(&lan, 2, &["serve", "--no-mdns", "--listen", "/ip4/10.99.0.2/tcp/4001"]);
    server.wait_for("listening on");
    lan.write_etc_file(1, "hosts", "127.0.0.1 localhost\n");
    lan.set_name_server(1, "10.99.0.2");
    let peers = ["--peer", "/dns4/friend/tcp/4001", "--peer", "/dnsaddr/boot.test"];
    let client = start_kadscope(&lan, 1, &[&["run", "--json", "--no-mdns"], &peers[..], &["-"]].concat());
    client.wait_for_all(&["bootstrap peer /dns4/friend/tcp/4001: ", "bootstrap peer /dnsaddr/boot.test: "]);

    let mut name_server = lan.start_helper(2, "names");
    name_server.send_line("");
    name_server.wait_for("serves");
    client.wait_for("/dnsaddr/boot.test: the DNS server returned no TXT record with addresses for _dnsaddr.boot.test");
    lan.write_etc_file(1, "hosts", "127.0.0.1 localhost\n10.99.0.2 friend\n");
    client.wait_for(r#""event":"connected""#);
}
