//! Nodes on a laptop whose default route leads through a VPN tunnel.

use std::path::Path;

use crate::{
    common::report_lan_skipped,
    lan::{create_lan, laptop::Laptop, net::Lan},
};

const TUNNEL_ADDRESS: &str = "10.8.0.2";

/// Returns a network of two hosts, the first with a full-tunnel VPN. Returns `None` if the test must be skipped.
fn lan_with_vpn() -> Option<Lan> {
    if !Path::new("/dev/net/tun").exists() {
        report_lan_skipped("this system has no /dev/net/tun");
        return None;
    }
    let lan = create_lan(2)?;
    lan.run_ip(1, &["tuntap", "add", "tun0", "mode", "tun"]);
    lan.run_ip(1, &["addr", "add", &format!("{TUNNEL_ADDRESS}/24"), "dev", "tun0"]);
    lan.run_ip(1, &["link", "set", "tun0", "up"]);
    lan.run_ip(1, &["route", "add", "default", "dev", "tun0"]);
    Some(lan)
}

#[test]
fn demo_network_listens_on_the_local_network_instead_of_the_tunnel() {
    let Some(lan) = lan_with_vpn() else { return };
    let lecturer = Laptop::start(&lan, 1, &["--demo", "5", "--tcp"]);
    let listening = lecturer.wait_for("listening");
    let address = listening["address"].as_str().expect("the address is a string");
    assert!(address.starts_with("/ip4/10.99.0.1/tcp/"), "{address}");

    let mut student = Laptop::start(&lan, 2, &["--slow-after", "off", "--peer", address]);
    student.wait_for("identified");
    student.expect("put foo bar", "acknowledged by 5 of 5 peers");
}

#[test]
fn demo_network_on_the_tunnel_advises_the_address_that_peers_see() {
    let Some(lan) = lan_with_vpn() else { return };
    let student = Laptop::start(&lan, 2, &["--no-mdns", "--listen", "/ip4/10.99.0.2/tcp/4001"]);
    student.wait_for("listening");
    let tcp = format!("--tcp={TUNNEL_ADDRESS}");
    let lecturer = Laptop::start(&lan, 1, &["--demo", "5", &tcp, "--peer", "/ip4/10.99.0.2/tcp/4001"]);

    let notice = lecturer.wait_for("notice");
    assert_eq!(notice["code"], "seen_at_other_interface", "{notice}");
    let text = notice["text"].as_str().expect("the text is a string");
    assert!(text.ends_with("restart with --tcp=10.99.0.1"), "{text}");
}

#[test]
fn id_offers_the_local_network_before_the_tunnel() {
    let Some(lan) = lan_with_vpn() else { return };
    // The tunnel's address is the first to be reported.
    let tunnel = format!("/ip4/{TUNNEL_ADDRESS}/tcp/0");
    let mut laptop = Laptop::start(&lan, 1, &["--no-mdns", "--listen", &tunnel, "--listen", "/ip4/10.99.0.1/tcp/0"]);
    laptop.wait_for_all(&["/ip4/10.99.0.1/tcp/", &format!("/ip4/{TUNNEL_ADDRESS}/tcp/")]);

    let id = laptop.run("id");
    let first_address = id.lines().nth(1).unwrap_or_default();
    assert!(first_address.starts_with("listening /ip4/10.99.0.1/"), "{id}");
}
