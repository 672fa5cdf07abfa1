//! A server that can be reached only through a forwarded port, which the user knows by a name.

use crate::lan::{create_lan, laptop::Laptop};

#[test]
fn crawl_trusts_a_typed_name_that_has_reached_its_peer() {
    let Some(lan) = create_lan(4) else { return };
    lan.write_etc_file(1, "hosts", "10.99.0.3 gateway\n");
    lan.run_ip(1, &["route", "add", "unreachable", "10.99.0.2"]);
    let server = Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/10.99.0.2/tcp/4001"]);
    server.wait_for("listening");
    let _other = Laptop::start(&lan, 4, &["--no-mdns", "--peer", "10.99.0.2:4001"]);
    server.wait_for("identified");
    let router = lan.start_helper(3, "router");
    router.wait_for("forwards");

    let client = ["--no-mdns", "--mode", "client"];
    let mut configured = Laptop::start(&lan, 1, &[&client[..], &["--peer", "gateway:4001"]].concat());
    configured.wait_for("identified");
    configured.expect("crawl", "2 peers found, 2 reached");

    let mut dialer = Laptop::start(&lan, 1, &client);
    dialer.expect("dial gateway:4001", "connected to");
    dialer.expect("crawl", "2 peers found, 2 reached");
}
