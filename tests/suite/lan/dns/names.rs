//! Tests of dialing DNS names, and of a DNS configuration that cannot be used.

use serde_json::Value;

use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        child::Process,
        fixed_peer_id,
        process::{RunToEnd as _, combined_output},
    },
    lan::{create_lan, laptop::Laptop, net::Lan},
};

const CHAIN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/fullchain.pem");
const PRIVATE_KEY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/privkey.pem");
const SWARM_KEY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/swarm.key");

/// Dials an address from the first host, and returns everything that kadscope printed.
fn dial(lan: &Lan, address: &str) -> String {
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--certificate", CHAIN, "-c", &format!("dial {address}")]);
    combined_output(&command.run_to_end().expect("failed to run kadscope"))
}

#[test]
fn dnsaddr_is_dialed_over_websocket() {
    let Some(lan) = create_lan(2) else { return };
    lan.set_name_server(1, "10.99.0.2");

    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--json", "--certificate", CHAIN, "--certificate", PRIVATE_KEY]);
    command.args(["--listen", "/ip4/127.0.0.1/tcp/4002/ws", "--listen", "/ip4/127.0.0.1/tcp/4003/wss", "-"]);
    let server = Process::start(&mut command);
    server.wait_for_all(&["/tcp/4002/ws", "/tcp/4003/wss"]);

    let mut name_server = lan.start_helper(2, "names");
    for (name, address) in [
        ("plain", "/ip4/127.0.0.1/tcp/4002/ws"),
        ("nested", "/dnsaddr/secure.example"),
        ("secure", "/ip4/127.0.0.1/udp/4001/webrtc-direct"),
        ("secure", "/dns4/localhost/tcp/4003/wss"),
        ("unnamed", "/ip4/127.0.0.1/tcp/4003/wss"),
        ("cycle", "/dnsaddr/cycle.example"),
    ] {
        name_server.send_line(&format!("_dnsaddr.{name}.example dnsaddr={address}"));
    }
    name_server.send_line("");
    name_server.wait_for("serves");

    // The certificate is valid only for the name, so it is accepted only if the name was kept.
    for (name, expected) in [
        ("plain", "ok: connected to"),
        ("nested", "ok: connected to"),
        ("unnamed", "the certificate is not for this name"),
        ("cycle", "no TXT record with addresses"),
    ] {
        assert_contains(&dial(&lan, &format!("/dnsaddr/{name}.example")), expected);
    }
}

/// Starts a node on the first host that listens on loopback port 4001.
fn start_server(lan: &Lan, options: &[&str]) -> Process {
    let server =
        lan.start(1, &[&["run", "--no-mdns", "--json", "--listen", "/ip4/127.0.0.1/tcp/4001", "-"], options].concat());
    server.wait_for("/tcp/4001");
    server
}

/// Starts a name server for the first host. Each record is a name and its data, separated by a space.
fn start_name_server(lan: &Lan, records: &[String]) -> Process {
    lan.set_name_server(1, "10.99.0.2");
    let mut name_server = lan.start_helper(2, "names");
    for record in records {
        name_server.send_line(record);
    }
    name_server.send_line("");
    name_server.wait_for("serves");
    name_server
}

#[test]
fn dnsaddr_rejects_peer_that_its_record_does_not_name() {
    let Some(lan) = create_lan(2) else { return };
    let replaced = fixed_peer_id(1);
    let stopped = fixed_peer_id(2);
    let (_server, _) = start_remote_server(&lan, "/ip4/10.99.0.2");
    let records = [
        format!("_dnsaddr.peers.example dnsaddr=/ip4/10.99.0.2/tcp/4001/p2p/{replaced}"),
        format!("_dnsaddr.peers.example dnsaddr=/ip4/10.99.0.2/tcp/4009/p2p/{stopped}"),
    ];
    let _name_server = start_name_server(&lan, &records);

    assert_contains(&dial(&lan, "/dnsaddr/peers.example"), "unexpected peer ID");

    // The stranger at one record's address says nothing about the other peers of the same name.
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns"]);
    for peer in [replaced, stopped] {
        command.args(["-c", &format!("dial /dnsaddr/peers.example/p2p/{peer}")]);
    }
    let output = combined_output(&command.run_to_end().expect("failed to run kadscope"));
    assert_contains(&output, "unexpected peer ID");
    assert_contains(&output, "connection refused");
}

#[test]
fn quic_records_do_not_crowd_out_tcp_in_private_network() {
    let Some(lan) = create_lan(2) else { return };
    let _server = start_server(&lan, &["--swarm-key", SWARM_KEY]);
    // At most 16 addresses are dialed. A chain of names puts the TCP address last, and keeps each response small.
    let mut records = vec!["_dnsaddr.n4.example dnsaddr=/ip4/127.0.0.1/tcp/4001".to_owned()];
    for level in 0..4 {
        let prefix = format!("_dnsaddr.n{level}.example dnsaddr=");
        records.extend((1..=4).map(|port| format!("{prefix}/ip4/127.0.0.1/udp/{port}/quic-v1")));
        records.push(format!("{prefix}/dnsaddr/n{}.example", level + 1));
    }
    let _name_server = start_name_server(&lan, &records);

    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--swarm-key", SWARM_KEY, "-c", "dial /dnsaddr/n0.example"]);
    assert_contains(&combined_output(&command.run_to_end().expect("failed to run kadscope")), "ok: connected to");
}

/// Starts a node on the second host. Returns it, and the part of its address that follows the host.
fn start_remote_server(lan: &Lan, ip: &str) -> (Process, String) {
    let server = lan.start(2, &["run", "--no-mdns", "--json", "--listen", &format!("{ip}/tcp/4001"), "-"]);
    let session: Value = serde_json::from_str(&server.wait_for(r#""event":"session""#)).expect("the event is JSON");
    server.wait_for(r#""event":"listening""#);
    (server, format!("/tcp/4001/p2p/{}", session["peer"].as_str().expect("the session has a peer ID")))
}

/// Makes the first host send the packets for `ip` to a machine that does not exist.
fn drop_packets(lan: &Lan, ip: &str) {
    lan.run_ip(1, &["neigh", "add", ip, "lladdr", "02:00:00:00:00:99", "dev", "lan"]);
}

#[test]
fn name_is_dialed_at_all_of_its_addresses() {
    let Some(lan) = create_lan(2) else { return };
    drop_packets(&lan, "10.99.0.9");
    let _stranger = start_server(&lan, &[]);
    let (_server, suffix) = start_remote_server(&lan, "/ip4/10.99.0.2");
    let records =
        ["silent.example 10.99.0.9", "silent.example 10.99.0.2", "taken.example 127.0.0.1", "taken.example 10.99.0.2"];
    let _name_server = start_name_server(&lan, &records.map(str::to_owned));

    for name in ["silent", "taken"] {
        assert_contains(&dial(&lan, &format!("/dns4/{name}.example{suffix}")), "ok: connected to");
    }
}

#[test]
fn name_is_reached_over_either_ip_version() {
    let Some(lan) = create_lan(2) else { return };
    for host in [1, 2] {
        lan.run_ip(host, &["addr", "add", &format!("fd99::{host}/64"), "dev", "lan", "nodad"]);
    }
    drop_packets(&lan, "10.99.0.9");
    drop_packets(&lan, "fd99::9");
    let (_over_ipv4, ipv4_suffix) = start_remote_server(&lan, "/ip4/10.99.0.2");
    let (_over_ipv6, ipv6_suffix) = start_remote_server(&lan, "/ip6/fd99::2");
    let records = ["four.example 10.99.0.2", "four.example fd99::9", "six.example 10.99.0.9", "six.example fd99::2"];
    let _name_server = start_name_server(&lan, &records.map(str::to_owned));

    assert_contains(&dial(&lan, &format!("/dns/four.example{ipv4_suffix}")), "ok: connected to");
    assert_contains(&dial(&lan, &format!("/dns/six.example{ipv6_suffix}")), "ok: connected to");
}

#[test]
fn reply_without_an_answer_fails_the_dial() {
    let Some(lan) = create_lan(2) else { return };
    let _name_server = start_name_server(&lan, &["odd.example additional=10.99.0.2".to_owned()]);

    for protocol in ["dns", "dns4"] {
        assert_contains(&dial(&lan, &format!("/{protocol}/odd.example/tcp/4001")), "not ok: could not connect");
    }
}

#[test]
fn unusable_dns_configuration_is_reported() {
    let Some(lan) = create_lan(1) else { return };
    lan.write_etc_file(1, "resolv.conf", "# There is no name server.\n");

    for address in ["/dns4/host.example/tcp/4001", "/dnsaddr/host.example"] {
        assert_contains(&dial(&lan, address), "cannot read this machine's DNS configuration: no nameservers found");
    }
}

#[test]
fn name_resolves_although_a_faster_server_denies_it() {
    let Some(lan) = create_lan(3) else { return };
    let _server = start_remote_server(&lan, "/ip4/10.99.0.2");
    let _name_server = start_name_server(&lan, &["dht.corp.example 10.99.0.2".to_owned()]);
    let mut router = lan.start_helper(3, "names");
    router.send_line("");
    router.wait_for("serves");
    lan.write_etc_file(1, "resolv.conf", "nameserver 10.99.0.2\nnameserver 10.99.0.3\n");

    assert_contains(&dial(&lan, "dht.corp.example:4001"), "ok: connected to");
    assert_contains(&dial(&lan, "other.corp.example:4001"), "does not exist");
}

#[test]
fn own_name_is_checked_at_its_public_address() {
    let Some(lan) = create_lan(2) else { return };
    let _name_server = start_name_server(&lan, &["dht.example 5.6.7.8".to_owned()]);
    lan.write_etc_file(1, "hosts", "127.0.1.1 dht.example\n");

    let mut node = Laptop::start(&lan, 1, &["--no-mdns", "--external", "/dns4/dht.example/tcp/4001"]);
    node.expect("reachable", "not checked: no connected peer offers AutoNAT");
}

#[test]
fn loopback_referrals_are_followed_only_if_the_name_leads_to_this_machine() {
    let Some(lan) = create_lan(2) else { return };
    lan.write_etc_file(1, "hosts", "127.0.0.1 localhost\n127.0.1.1 debian\n10.99.0.1 server\n");
    lan.write_etc_file(2, "hosts", "127.0.0.1 localhost\n10.99.0.1 server\n");
    let _hidden = start_server(&lan, &[]);
    let server =
        Laptop::start(&lan, 1, &["--no-mdns", "--listen", "/ip4/0.0.0.0/tcp/4002", "--peer", "localhost:4001"]);
    server.wait_for("identified");
    let run = |host: usize, name: &str, line: &str| {
        let mut command = lan.kadscope_command(host);
        command.args(["run", "--json", "--no-mdns", "--mode", "client", "--peer", &format!("{name}:4002"), "-c", line]);
        combined_output(&command.run_to_end().expect("failed to run kadscope"))
    };

    for name in ["localhost", "debian", "server"] {
        assert_contains(&run(1, name, "closest a"), "2 found");
    }
    let events = run(2, "server", "closest a");
    assert_contains(&events, "1 found");
    for local in ["/ip4/127.0.0.1/tcp/4001/", "/ip4/127.0.0.1/tcp/4001\"", "/ip4/127.0.0.1/tcp/4002\"", "localhost"] {
        assert_not_contains(&events, local);
    }

    // `table` shows a response as it was sent.
    let events = run(2, "server", "table server:4002");
    assert_contains(&events, "/ip4/127.0.0.1/tcp/4001\"");
    assert_not_contains(&events, "localhost");
}

#[test]
fn name_that_the_system_knows_resolves_despite_a_silent_server() {
    let Some(lan) = create_lan(2) else { return };
    let _server = start_remote_server(&lan, "/ip4/10.99.0.2");
    drop_packets(&lan, "10.99.0.9");
    lan.set_name_server(1, "10.99.0.9");

    // Only the system reads this as 10.99.0.2. It stands for a name from one of its other sources, such as mDNS.
    assert_contains(&dial(&lan, "/dns4/10.99.2/tcp/4001"), "ok: connected to");
}
