//! Tests of `/dnsaddr` names that lead to WebSocket addresses, and of a DNS configuration that cannot be used.

use super::net::{Lan, LineProcess};
use crate::common::{assertions::assert_contains, process::combined_output};

const CHAIN: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/fullchain.pem");
const PRIVATE_KEY: &str = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/privkey.pem");

/// Dials an address from the first host, and returns everything that kadscope printed.
fn dial(lan: &Lan, address: &str) -> String {
    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--certificate", CHAIN, "-c", &format!("dial {address}")]);
    combined_output(&command.output().expect("failed to run kadscope"))
}

#[test]
fn dnsaddr_is_dialed_over_websocket() {
    let Some(lan) = super::create_lan(2) else { return };
    lan.set_name_server(1, "10.99.0.2");

    let mut command = lan.kadscope_command(1);
    command.args(["run", "--no-mdns", "--json", "--certificate", CHAIN, "--certificate", PRIVATE_KEY]);
    command.args(["--listen", "/ip4/127.0.0.1/tcp/4002/ws", "--listen", "/ip4/127.0.0.1/tcp/4003/wss", "-"]);
    let server = LineProcess::start(command);
    server.wait_for_all(&["/tcp/4002/ws", "/tcp/4003/wss"]);

    let mut name_server = LineProcess::start_helper(&lan, 2, "names");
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

#[test]
fn unusable_dns_configuration_is_reported() {
    let Some(lan) = super::create_lan(1) else { return };
    lan.write_etc_file(1, "resolv.conf", "# There is no name server.\n");

    for address in ["/dns4/host.example/tcp/4001", "/dnsaddr/host.example"] {
        assert_contains(&dial(&lan, address), "cannot read this machine's DNS configuration: no nameservers found");
    }
}
