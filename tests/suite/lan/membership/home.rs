//! By default, a node talks only to this machine and to its homes, and both sides of a refusal learn why.

use std::fs;

use tempfile::TempDir;

use super::one_network::{run_script, start_stranger};
use crate::{
    common::{
        assertions::{assert_contains, assert_not_contains},
        temp_dir,
    },
    lan::{Laptop, create_lan, net::Lan, start_tui},
};

const PORT: [&str; 2] = ["--listen", "/ip4/0.0.0.0/tcp/4001"];
const LOCAL_ONLY: &str = "refused: the peer serves only its own network, and only its user can change that";
const OFFICE_ROUTER: &str = "02:00:00:00:00:0a";
const CAFE_ROUTER: &str = "02:00:00:00:00:0b";

/// Gives a host a gateway with this MAC address. To the host, another one means another network.
fn set_router(lan: &Lan, host: usize, mac: &str) {
    lan.run_ip(host, &["neigh", "replace", "10.99.0.254", "lladdr", mac, "dev", "lan"]);
    lan.run_ip(host, &["route", "replace", "default", "via", "10.99.0.254"]);
}

/// Takes a running node to a network with the same addresses and another router.
fn move_to(lan: &Lan, host: usize, node: &Laptop, mac: &str) {
    lan.unplug(host);
    node.wait_for("interface_down");
    lan.run_ip(host, &["link", "set", "lan", "up"]);
    set_router(lan, host, mac);
}

/// Returns a node and its mate on the first two hosts, which have met in the office and share the value `secret`.
fn start_colleagues(lan: &Lan) -> (Laptop, Laptop) {
    for host in [1, 2] {
        set_router(lan, host, OFFICE_ROUTER);
    }
    let mut node = Laptop::start(lan, 1, &PORT);
    let mate = Laptop::start(lan, 2, &PORT);
    node.wait_for("identified");
    mate.wait_for("identified");
    node.expect("put secret apple", "1 of 1 peer");
    (node, mate)
}

/// Returns a network in which the first two hosts are neighbors, and the third is in another subnet.
fn lan_with_outsider() -> Option<Lan> {
    let lan = Lan::new(&["10.99.0.1/24", "10.99.0.2/24", "10.98.0.3/24"].map(String::from))?;
    for (host, subnet) in [(1, "10.98.0.0/24"), (2, "10.98.0.0/24"), (3, "10.99.0.0/24")] {
        lan.run_ip(host, &["route", "add", subnet, "dev", "lan"]);
    }
    Some(lan)
}

/// Returns a data directory of the first host that has met the second, and has the value `secret`.
fn directory_with_home(lan: &Lan) -> (TempDir, String) {
    let dir = temp_dir();
    let path = dir.path().display().to_string();
    let _mate = start_stranger(lan, 2);
    let (is_ok, output) = run_script(lan, 1, &["--data", &path], &["put secret apple"]);
    assert!(is_ok, "{output}");
    (dir, path)
}

fn wait_for_warning(node: &Laptop, code: &str) -> String {
    let notice = node.wait_for_line(&format!(r#""code":"{code}""#));
    notice["text"].as_str().expect("a notice has a text").to_owned()
}

#[test]
fn caller_from_another_subnet_is_refused_and_both_sides_learn_why() {
    let Some(lan) = lan_with_outsider() else { return };
    let quic = "/ip4/10.99.0.1/udp/4001/quic-v1";
    let mut node = Laptop::start(&lan, 1, &[&PORT[..], &["--listen", quic]].concat());
    node.wait_for_all(&["/ip4/10.99.0.1/tcp/4001", quic]);
    node.run("put secret apple");

    let mut outsider = Laptop::start(&lan, 3, &["--no-mdns"]);
    for address in ["10.99.0.1:4001", quic] {
        assert_eq!(outsider.run(&format!("dial {address}")), format!("could not connect: {LOCAL_ONLY}"));
        outsider.expect(&format!("ask {address} secret"), LOCAL_ONLY);
        let ping = outsider.run(&format!("ping {address}"));
        assert!(ping.starts_with("could not connect"), "{ping}");
        assert!(ping.ends_with(LOCAL_ONLY), "{ping}");
    }
    let (is_ok, output) = run_script(&lan, 3, &["--no-mdns", "--peer", "10.99.0.1:4001"], &["get secret"]);
    assert!(!is_ok, "{output}");
    assert_contains(&output, &format!("No peers to query: {LOCAL_ONLY}"));

    let log = node.run("log");
    assert_eq!(log.matches("refused a connection from 10.98.0.3").count(), 1, "{log}");
    assert_contains(&log, "restart with --no-mdns");
    assert_not_contains(&log, "--move-data");
}

#[test]
fn referrals_to_another_subnet_are_dropped_with_advice_that_works() {
    let Some(lan) = lan_with_outsider() else { return };
    let distant = Laptop::start(&lan, 3, &[&PORT[..], &["--no-mdns"]].concat());
    distant.wait_for("listening");
    let neighbor = Laptop::start(&lan, 2, &[&PORT[..], &["--mdns", "--peer", "10.98.0.3:4001"]].concat());
    neighbor.wait_for("identified");
    let mut node = Laptop::start(&lan, 1, &[]);
    node.wait_for("identified");

    node.expect("put secret apple", "acknowledged by 1 of 1 peer");
    node.expect("get color", "were dropped. To join their network, start kadscope with --peer 10.99.0.2:4001");
    node.expect("dial 10.98.0.3:4001", "is outside the local network");
    node.expect("ping 10.98.0.3:4001", "round trip");
    drop(node);
    assert_contains(&run_script(&lan, 1, &["--peer", "10.99.0.2:4001"], &["closest color"]).1, "2 found");
}

#[test]
fn group_elsewhere_admits_only_its_members_until_one_of_them_dials_a_stranger() {
    let Some(lan) = create_lan(3) else { return };
    let (mut node, mut mate) = start_colleagues(&lan);

    move_to(&lan, 1, &node, CAFE_ROUTER);
    move_to(&lan, 2, &mate, CAFE_ROUTER);
    assert_contains(
        &wait_for_warning(&node, "other_local_network"),
        "is not this node's home, so it keeps its 1 value.",
    );
    mate.wait_for_line(r#""away":true"#);
    node.expect("dial 10.99.0.2:4001", "10.99.0.0/24 is still no home");

    let mut stranger = Laptop::start(&lan, 3, &PORT);
    let id = stranger.wait_for("session")["peer"].as_str().expect("a peer ID").to_owned();
    stranger.wait_for_line(r#""failure":"peer_away""#);
    let dial = format!("dial {}", &id[id.len() - 6..]);
    let advice = format!("Its user can admit you with `{dial}`");
    stranger.expect("get secret", &advice);
    stranger.expect("dial 10.99.0.1:4001", &advice);
    let named = ["--listen", "/ip4/0.0.0.0/tcp/4002", "--peer", "10.99.0.1:4001"];
    assert_contains(&run_script(&lan, 3, &named, &["get secret"]).1, "`dial 10.99.0.3:4002`");
    node.expect("put color red", "1 of 1 peer");
    node.expect("copies color", "held by 1 of the 1 closest");

    let (is_ok, output) = run_script(&lan, 1, &["--no-mdns", "--peer", "127.0.0.1:4001"], &["get secret"]);
    assert!(!is_ok, "{output}");
    assert_contains(&output, "a node on this machine refused this node");
    assert_contains(&output, "`kadscope attach` reaches it");
    assert_eq!(node.run("log").matches("is not this node's home").count(), 1);

    assert_contains(&stranger.run("peers"), "not connected (refused)");

    node.process.send_line(&dial);
    node.wait_for_all(&[
        "10.99.0.0/24 is now a home too, so its peers get this node's 2 values",
        "other homes will get that network's values",
        r#""away":false"#,
    ]);
    stranger.wait_for("record_stored");
    assert_contains(&wait_for_warning(&mate, "home_moved"), "10.99.0.0/24 is now a home too");
    mate.expect("dial 10.99.0.3:4001", "connected to");
    mate.expect("put color blue", "2 of 2 peers");
}

#[test]
fn group_that_stays_accepts_a_new_router() {
    let Some(lan) = create_lan(3) else { return };
    let (node, mate) = start_colleagues(&lan);

    for host in [1, 2] {
        set_router(&lan, host, CAFE_ROUTER);
    }
    for member in [&node, &mate] {
        wait_for_warning(member, "home_moved");
    }
    assert_contains(&run_script(&lan, 3, &[], &["put color red"]).1, "2 of 2 peers");
}

#[test]
fn container_is_refused_with_advice_that_works() {
    let Some(lan) = create_lan(3) else { return };
    lan.run_ip(3, &["link", "del", "lan"]);
    for line in [
        "link add docker0 type bridge mcast_snooping 0",
        "addr add 172.17.0.1/16 dev docker0",
        "link set docker0 up",
        &format!("link add veth0 type veth peer name lan netns {}", lan.namespace(3)),
        "link set veth0 master docker0 up",
    ] {
        lan.run_ip(1, &line.split(' ').collect::<Vec<_>>());
    }
    lan.run_ip(3, &["addr", "add", "172.17.0.2/16", "dev", "lan"]);
    lan.run_ip(3, &["link", "set", "lan", "up"]);
    let node = Laptop::start(&lan, 1, &PORT);
    node.wait_for_line("/ip4/172.17.0.1/tcp/4001");
    let in_container = |command| run_script(&lan, 3, &["--peer", "172.17.0.1:4001"], &[command]).1;

    assert_contains(&in_container("put secret apple"), LOCAL_ONLY);
    let warning = wait_for_warning(&node, "outside_caller");
    assert_contains(&warning, "`docker run --network host`");
    assert_contains(&warning, " --mdns");
    assert_not_contains(&warning, "--no-mdns");

    node.process.finish();
    let node = Laptop::start(&lan, 1, &[&PORT[..], &["--mdns"]].concat());
    node.wait_for_line("/ip4/172.17.0.1/tcp/4001");
    assert_contains(&in_container("put secret apple"), "1 of 1 peer");
}

#[test]
fn terminals_that_have_met_no_other_machine_keep_their_values_elsewhere() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let mut first = Laptop::start(&lan, 1, &[]);
    let second = Laptop::start(&lan, 1, &[]);
    first.wait_for("identified");
    first.expect("put secret apple", "1 of 1 peer");
    second.wait_for("record_stored");

    move_to(&lan, 1, &first, CAFE_ROUTER);
    for terminal in [&first, &second] {
        terminal.wait_for_line(r#""away":true"#);
    }
    let mut stranger = start_stranger(&lan, 2);
    stranger.wait_for_line(r#""failure":"peer_away""#);
    assert_not_contains(&stranger.run("records"), "apple");
}

#[test]
fn script_that_succeeds_says_once_that_a_node_has_refused_it() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let (_dir, path) = directory_with_home(&lan);
    set_router(&lan, 1, CAFE_ROUTER);
    let entry_point = Laptop::start(&lan, 1, &[&PORT[..], &["--data", &path]].concat());
    entry_point.wait_for_line(r#""away":true"#);
    let neighbor = start_stranger(&lan, 2);
    neighbor.wait_for_line(r#""failure":"peer_away""#);

    let (_, output) = run_script(&lan, 2, &[], &["dial 10.99.0.1:4001", "put secret pear", "get secret"]);
    assert_contains(&output, "ok: put secret: acknowledged by 1 of 1 peer");
    assert_eq!(output.matches("A node of another network refused this one, and was not asked.").count(), 1, "{output}");
}

#[test]
fn directory_that_was_only_used_alone_keeps_its_values_elsewhere() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let dir = temp_dir();
    let path = dir.path().display().to_string();
    run_script(&lan, 1, &["--data", &path, "--ready", "0"], &["put secret apple"]);

    set_router(&lan, 1, CAFE_ROUTER);
    let mut stranger = start_stranger(&lan, 2);
    let node = Laptop::start(&lan, 1, &["--data", &path]);
    let warning = wait_for_warning(&node, "other_local_network");
    for advice in ["`dial` a new peer", "--move-data", "--mdns"] {
        assert_contains(&warning, advice);
    }
    stranger.wait_for_line(r#""failure":"peer_away""#);
    assert_not_contains(&stranger.run("records"), "apple");
}

#[test]
fn script_that_is_away_does_not_pass_off_its_own_copy() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let (_dir, path) = directory_with_home(&lan);
    let get = || run_script(&lan, 1, &["--data", &path, "--ready", "0"], &["get secret"]);
    let (is_ok, output) = get();
    assert!(is_ok, "{output}");

    set_router(&lan, 1, CAFE_ROUTER);
    let (is_ok, output) = get();
    assert!(!is_ok, "{output}");
    assert_contains(&output, "apple");
}

#[test]
fn node_with_neighbors_is_not_advised_to_leave_them() {
    let Some(lan) = lan_with_outsider() else { return };
    let (node, _mate) = start_colleagues(&lan);
    let (_, output) = run_script(&lan, 3, &["--peer", "10.99.0.1:4001"], &["get secret"]);
    assert_contains(&output, LOCAL_ONLY);
    assert_contains(&wait_for_warning(&node, "outside_caller"), "restart this node and its peers with --mdns");
}

#[test]
fn address_to_share_is_on_the_link_of_the_peers() {
    let Some(lan) = create_lan(2) else { return };
    for line in [
        "link add nat type veth peer name host",
        "addr add 10.0.3.15/24 dev nat",
        "link set nat up",
        "link set host up",
        "route add default via 10.0.3.2",
    ] {
        lan.run_ip(1, &line.split(' ').collect::<Vec<_>>());
    }
    let node = Laptop::start(&lan, 1, &[]);
    assert_eq!(node.wait_for("lan_address")["address"], "10.0.3.15");
    let _mate = start_stranger(&lan, 2);
    node.wait_for_line(r#""event":"lan_address","address":"10.99.0.1""#);
}

#[test]
fn directory_keeps_its_home_until_it_is_moved() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let (dir, path) = directory_with_home(&lan);
    for file in fs::read_dir(&dir).expect("the directory exists").flatten() {
        let contents = fs::read(file.path()).expect("the file is readable");
        assert_not_contains(&String::from_utf8_lossy(&contents), OFFICE_ROUTER);
    }

    set_router(&lan, 1, CAFE_ROUTER);
    let mut stranger = start_stranger(&lan, 2);
    let explorer = start_tui(&lan, 1, &["--data", &path]);
    explorer.wait_for(" away from home ");
    stranger.wait_for_line(r#""failure":"peer_away""#);
    assert_not_contains(&stranger.run("records"), "apple");
    explorer.quit();

    let moved = Laptop::start(&lan, 1, &["--data", &path, "--move-data"]);
    stranger.wait_for("record_stored");
    assert_eq!(moved.process.finish(), Some(0));
    drop(stranger);
    let _newcomer = start_stranger(&lan, 2);
    assert_contains(&run_script(&lan, 1, &["--data", &path], &["put color red"]).1, "1 of 1 peer");
}

#[test]
fn directory_with_a_home_serves_outsiders_only_after_a_move() {
    let Some(lan) = lan_with_outsider() else { return };
    let (_dir, path) = directory_with_home(&lan);
    let start = |options: &[&str]| Laptop::start(&lan, 1, &[&PORT[..], &["--data", &path], options].concat());
    let read = || run_script(&lan, 3, &["--no-mdns", "--peer", "10.99.0.1:4001"], &["get secret"]).1;

    for options in [&["--no-mdns"][..], &["--external", "10.99.0.1:4001"]] {
        let node = start(options);
        assert_contains(&wait_for_warning(&node, "data_confined"), "add --move-data once");
        node.wait_for_line(r#""listening","address":"/ip4/10.99.0.1/"#);
        assert_contains(&read(), LOCAL_ONLY);
        assert_contains(&wait_for_warning(&node, "outside_caller"), "--no-mdns --move-data");
        node.process.finish();
    }

    let node = start(&["--no-mdns", "--move-data"]);
    assert_contains(&wait_for_warning(&node, "data_moved_with_port"), "another port");
    node.process.finish();
    let node = start(&["--no-mdns"]);
    node.wait_for_line("/ip4/10.99.0.1/tcp/4001");
    assert_contains(&read(), "get secret: apple");
}

#[test]
fn terminals_of_one_machine_share_their_home() {
    let Some(lan) = create_lan(2) else { return };
    set_router(&lan, 1, OFFICE_ROUTER);
    let (_dir, path) = directory_with_home(&lan);
    let mut first = Laptop::start(&lan, 1, &["--data", &path]);
    let second = Laptop::start(&lan, 1, &[]);
    assert_not_contains(&second.wait_for("identified").to_string(), "/kadscope/home");
    second.wait_for("record_stored");

    // The second terminal has never met another machine.
    set_router(&lan, 1, CAFE_ROUTER);
    second.wait_for_line(r#""away":true"#);

    let stranger = Laptop::start(&lan, 2, &PORT);
    stranger.wait_for_line("/ip4/10.99.0.2/tcp/4001");
    first.expect("dial 10.99.0.2:4001", "connected to");
    assert_contains(&wait_for_warning(&second, "home_moved"), "10.99.0.0/24");
}

#[test]
fn peer_that_refuses_one_address_is_reached_at_another() {
    let Some(lan) = create_lan(2) else { return };
    // At the node's second address, the caller comes from a subnet that the node does not have.
    lan.run_ip(2, &["addr", "add", "10.98.0.2/24", "dev", "lan"]);
    lan.run_ip(1, &["addr", "add", "10.98.0.1/32", "dev", "lan"]);
    lan.run_ip(1, &["route", "add", "10.98.0.0/24", "dev", "lan"]);
    let node = Laptop::start(&lan, 1, &PORT);
    let id = node.wait_for("session")["peer"].as_str().expect("a peer ID").to_owned();
    node.wait_for_all(&["/ip4/10.98.0.1/tcp/4001", "/ip4/10.99.0.1/tcp/4001"]);

    let lines = ["10.98.0.1", "10.99.0.1"].map(|ip| format!("add {id} /ip4/{ip}/tcp/4001"));
    for _ in 0..5 {
        let (_, output) = run_script(&lan, 2, &["--no-mdns", "--ready", "0"], &[&lines[0], &lines[1], "put color red"]);
        assert_contains(&output, "acknowledged by 1 of 1 peer");
    }
}

#[test]
fn named_network_still_spans_private_subnets() {
    let Some(lan) = lan_with_outsider() else { return };
    let network = ["--network", "ipfs-lan"];
    let server = Laptop::start(&lan, 3, &[&PORT[..], &network].concat());
    server.wait_for_line("/ip4/10.98.0.3/tcp/4001");
    let mut node = Laptop::start(&lan, 1, &network);
    node.expect("dial 10.98.0.3:4001", "connected to");
    node.expect("dial 5.1.0.2:4001", "is outside the local network");
}
