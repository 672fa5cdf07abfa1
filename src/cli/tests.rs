//! Tests of the command line and its error messages.

use std::fs;

use super::{
    options::{LISTEN, LISTEN_IPV6, addresses},
    *,
};
use kadscope_engine::{
    command::ModeChoice,
    dht::PROTOCOL,
    node::{self, RecordRules},
};

fn started(line: &str) -> session::Config {
    started_by(parse(line.split(' '), None).unwrap_or_else(|error| panic!("{line}: {error}")))
}

fn started_by(arguments: Arguments) -> session::Config {
    match arguments.task().expect("no identity file to fail") {
        Task::Explore(app::Config { session, .. }) => session,
        Task::Run(run) => run.session,
        _ => {
            panic!("this starts nothing")
        }
    }
}

fn node(line: &str) -> node::Config {
    match started(line) {
        session::Config::Node(node) => node,
        session::Config::Demo(demo) => demo.node,
    }
}

fn refusal(line: &str) -> String {
    let error = parse(line.split(' '), None).expect_err(line);
    assert_eq!(error.exit_code(), 2, "{line}");
    error.to_string()
}

#[test]
fn argument_definitions_are_consistent() {
    Arguments::command().debug_assert();
}

#[test]
fn default_is_server_with_mdns_on_any_port() {
    let node = node("kadscope");
    let (ipv4, ipv6) = node.listen.split_at(2);
    assert_eq!(ipv4, addresses(&LISTEN));
    assert!(ipv6.is_empty() || ipv6 == addresses(&LISTEN_IPV6), "{ipv6:?}");
    assert_eq!((node.k, node.alpha, node.mode, node.mdns, node.nodes), (20, 3, ModeChoice::Server, true, 0));
    assert_eq!(node.protocol, PROTOCOL);
}

#[test]
fn demo_has_200_nodes_and_opens_no_port() {
    let session::Config::Demo(demo) = started("kadscope demo") else { panic!("no demo network") };
    assert_eq!((demo.nodes, demo.node.nodes), (200, 200));
    assert!(demo.node.listen.is_empty() && !demo.seeded);
    assert!(!demo.node.mdns);
    assert_eq!(demo.node.policy, node::Policy::DEMO);
    assert_eq!(node("kadscope demo 300 --plain").policy, node::Policy::PLAIN);
    assert_eq!(node("kadscope").policy, node::Policy::PLAIN);
}

#[test]
fn obsolete_language_option_is_accepted() {
    for line in ["--lang en", "--lang en demo", "demo --lang en", "replay a --lang en-GB", "run -c help --lang en"] {
        assert!(parse(format!("kadscope {line}").split(' '), None).is_ok(), "{line}");
    }
    assert!(refusal("kadscope --lang tlh").contains("expected one of: en"));
}

#[test]
fn demo_network_can_be_started_again() {
    let again = |line: &str| match parse(line.split(' '), None).expect(line).task().expect("no identity file") {
        Task::Explore(app::Config { session: session::Config::Demo(demo), again, .. }) => (demo.seed, again),
        _ => panic!("{line} is no demo network"),
    };
    let (seed, line) = again("kadscope --k 4 demo 12 --latency 0");
    let line = line.expect("nobody named its seed");
    assert_eq!(line, format!("kadscope --k 4 demo 12 --latency 0 --seed {seed}"));
    assert_eq!(again(&line), (seed, Some(line.clone())), "a given seed is not changed");
    let line = |line: &str| again(line).1.expect("nobody named its seed").replace(char::is_numeric, "");
    assert_eq!(line("kadscope demo --record a.jsonl --tcp"), "kadscope demo --tcp --seed ");
    assert_eq!(
        line("kadscope demo --record=a.jsonl --protocol=/it's;kad"),
        r"kadscope demo '--protocol=/it'\''s;kad' --seed "
    );
}

#[test]
fn dash_of_an_editor_starts_an_option() {
    assert_eq!(node("kadscope demo —k 4").k, 4);
    assert_eq!(node("kadscope –k=5 demo").k, 5);
    let Task::Run(run) =
        parse(["kadscope", "run", "—demo", "30", "-c", "—demo"], None).expect("a command").task().expect("no key")
    else {
        panic!("it runs")
    };
    assert_eq!(run.script, Script::Given(vec!["—demo".to_owned()]), "a value stays");
}

#[test]
fn last_of_two_equal_options_wins() {
    let session::Config::Demo(demo) = started("kadscope run --demo 30 --k 4 - --k 8 --demo 40") else {
        panic!("no demo")
    };
    assert_eq!((demo.nodes, demo.node.k), (40, 8));
    let both = node("kadscope --peer /ip4/10.0.0.1/tcp/1 --peer /ip4/10.0.0.2/tcp/1");
    assert_eq!(both.peers.len(), 2, "those that may be repeated add up");
}

#[test]
fn home_folder_is_found_in_options() {
    let home = std::env::home_dir().expect("a home");
    let arguments = parse(["kadscope", "--log=~/a.log"], None).expect("a path");
    assert_eq!(arguments.log(), Some(&home.join("a.log")));
}

#[test]
fn options_work_before_and_after_demo() {
    for line in
        ["kadscope --k 4 demo 12 --seed 1", "kadscope demo 12 --seed 1 --k 4", "kadscope demo --k 4 --seed 1 12"]
    {
        let session::Config::Demo(demo) = started(line) else { panic!("no demo network") };
        assert_eq!((demo.nodes, demo.seed, demo.seeded, demo.node.k), (12, 1, true, 4), "{line}");
    }
    let both = node("kadscope --listen /ip4/127.0.0.1/tcp/1 demo --listen /ip4/127.0.0.1/tcp/2");
    assert_eq!((both.listen.len(), both.nodes), (2, 200), "--listen takes one value, so `demo` is a command");
    assert_eq!(node("kadscope --k 4 demo --k 5").k, 5, "the later value counts");
}

#[test]
fn demo_that_listens_accepts_outside_peers() {
    let session::Config::Demo(open) = started("kadscope demo 30 --tcp=127.0.0.1 --mdns") else {
        panic!("no demo network")
    };
    assert_eq!((open.nodes, open.tcp, open.node.mdns), (30, Some([127, 0, 0, 1].into()), true));
    assert!(!node("kadscope demo --tcp=127.0.0.1").mdns, "mDNS is off unless enabled");
    let met = node("kadscope demo --peer /ip4/127.0.0.1/tcp/4001 --listen /ip4/127.0.0.1/tcp/0");
    assert_eq!((met.peers.len(), met.listen.len()), (1, 1));
    assert_eq!(node("kadscope demo --peer /memory/7").peers.len(), 1);
}

#[test]
fn ipfs_defaults_to_client_without_mdns() {
    let quiet = node("kadscope --network ipfs");
    assert_eq!((quiet.mode, quiet.mdns, quiet.protocol.as_str()), (ModeChoice::Client, false, PROTOCOL));
    assert!(quiet.records == RecordRules::Ipfs && !quiet.is_reachable);
    assert_eq!(node("kadscope --network ipfs --mode server").mode, ModeChoice::Server);
}

#[test]
fn bootstrap_option_replaces_ipfs_peers() {
    let peers = |line: &str| node(line).peers.iter().map(ToString::to_string).collect::<Vec<_>>();
    let own = peers("kadscope --network ipfs");
    assert_eq!(own.len(), 7);
    let ids = [
        "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN",
        "QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa",
        "QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb",
        "QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt",
    ];
    for (address, id) in own.iter().zip(ids) {
        assert_eq!(*address, format!("/dnsaddr/bootstrap.libp2p.io/p2p/{id}"));
    }
    assert!(own[4].starts_with("/dnsaddr/va1.bootstrap.libp2p.io/p2p/12D3KooWKnDdG3iXw9eT"));
    assert!(own[5].starts_with("/ip4/104.131.131.82/tcp/4001/") && own[6].contains("/quic-v1/"));
    let other = "/ip4/10.0.0.1/tcp/4001";
    assert_eq!(peers(&format!("kadscope --network ipfs --bootstrap {other}")), [other]);
    assert_eq!(peers(&format!("kadscope run -c help --network ipfs --bootstrap {other} --bootstrap {other}")).len(), 2);
    assert_eq!(peers(&format!("kadscope --network ipfs --peer {other}")).len(), 8, "--peer adds");
}

#[test]
fn peers_from_file_are_added() {
    let folder = tempfile::tempdir().expect("a folder");
    let file = folder.path().join("peers.txt");
    std::fs::write(&file, "/ip4/10.0.0.1/tcp/4001\n/ip4/10.0.0.2/tcp/4001\n").expect("can be written");
    let (list, other) = (format!("@{}", file.display()), "/ip4/10.0.0.3/tcp/4001");
    assert_eq!(node(&format!("kadscope --peer {list} --peer {other}")).peers.len(), 3);
    assert_eq!(node(&format!("kadscope --network ipfs --bootstrap {list}")).peers.len(), 2);
    std::fs::write(&file, "/ip4/10.0.0.1/tcp/4001\n10.0.0.2\n").expect("can be written");
    assert!(refusal(&format!("kadscope --peer {list}")).contains("peers.txt line 2: 10.0.0.2: "));
}

#[test]
fn ipfs_lan_uses_mdns() {
    let lan = node("kadscope --network ipfs-lan");
    assert_eq!((lan.mode, lan.mdns, lan.protocol.as_str()), (ModeChoice::Server, true, "/ipfs/lan/kad/1.0.0"));
    assert!(lan.peers.is_empty() && lan.records == RecordRules::Ipfs && lan.is_reachable);
    assert_eq!(node("kadscope --network ipfs-lan --protocol /my/kad").protocol, "/my/kad");
}

#[test]
fn network_option_without_name_lists_networks() {
    for line in ["kadscope --network", "kadscope --no-mdns --network", "kadscope run --network"] {
        let arguments = parse(line.split(' '), None).expect(line);
        assert!(!arguments.needs_terminal(), "{line}");
        let Ok(Task::Print(said)) = arguments.task() else { panic!("{line} starts something") };
        assert!(said.contains("\nipfs-lan     IPFS nodes on private") && said.contains("6 bootstrap peers"), "{said}");
        assert!(said.contains("\ncalibration  the test network of Filecoin: /fil/kad/"), "{said}");
    }
}

#[test]
fn public_networks_are_joined_as_client_without_mdns() {
    for (name, protocol, peers) in [
        ("filecoin", "/fil/kad/testnetnet/kad/1.0.0", 2),
        ("calibration", "/fil/kad/calibrationnet/kad/1.0.0", 2),
        ("celestia", "/celestia/celestia/kad/1.0.0", 6),
        ("mocha", "/celestia/mocha-4/kad/1.0.0", 5),
        ("polkadot", "/91b171bb158e2d3848fa23a9f1c25182fb8e20313b2c1eb49219da7a70ce90c3/kad", 3),
        ("kusama", "/b0a8d493285c2df73290dfb7e61f870f17b41801197a149ca93654499ea3dafe/kad", 5),
    ] {
        for line in [format!("kadscope --network {name}"), format!("kadscope inspect --network {name}")] {
            let joined = node(&line);
            assert_eq!((joined.protocol.as_str(), joined.peers.len()), (protocol, peers), "{line}");
            assert_eq!((joined.mode, joined.mdns, joined.is_reachable), (ModeChoice::Client, false, false), "{line}");
            let is_celestia = protocol.starts_with("/celestia/");
            let rules = if is_celestia { RecordRules::Ipfs } else { RecordRules::Signed };
            assert_eq!(joined.records, rules, "{line}");
        }
    }
}

#[test]
fn inspect_is_client_without_port() {
    let node = node("kadscope --protocol /x/kad inspect /ip4/10.0.0.1/tcp/1 /ip4/10.0.0.2/tcp/1 --k 4");
    assert_eq!((node.mode, node.mdns, node.is_reachable, node.k), (ModeChoice::Client, false, false, 4));
    assert_eq!((node.listen.len(), node.peers.len(), node.protocol.as_str()), (0, 2, "/x/kad"));
}

#[test]
fn alpha_is_at_most_k() {
    assert_eq!(node("kadscope --k 2").alpha, 2);
    assert_eq!(node("kadscope --alpha 20").alpha, 20);
}

#[test]
fn durations_accept_units() {
    let node = node("kadscope --record-ttl 90s --republish 5m");
    assert_eq!((node.record_ttl.as_secs(), node.republish.as_secs()), (90, 300));
}

#[test]
fn metrics_are_for_this_machine_unless_address_says_otherwise() {
    for (typed, address) in [
        ("9464", "127.0.0.1:9464"),
        (":9464", "127.0.0.1:9464"),
        ("localhost:9464", "127.0.0.1:9464"),
        ("0.0.0.0:9464", "0.0.0.0:9464"),
        ("[::1]:9464", "[::1]:9464"),
    ] {
        let arguments = parse(["kadscope", "serve", "--metrics", typed], None).expect(typed);
        assert_eq!(arguments.options.metrics.map(|address| address.to_string()).as_deref(), Some(address));
    }
    assert_eq!(parse(["kadscope"], None).expect("valid").options.metrics, None);
}

#[test]
fn invalid_arguments_are_explained() {
    for (line, words) in [
        ("kadscope --k 0", "at least one peer"),
        ("kadscope --k 21", "libp2p-kad always uses 20"),
        ("kadscope --k many", "expected a number"),
        ("kadscope --alpha 0", "--alpha must be 1 to 20"),
        ("kadscope --k 4 --alpha 5", "--alpha must be 1 to 4"),
        ("kadscope demo 0", "at least one node"),
        ("kadscope demo 1000001", "at most 1000000"),
        ("kadscope demo 10001 --join", "--join and --tcp: at most 10000 nodes"),
        ("kadscope demo 301 --plain", "--plain: at most 300 nodes"),
        ("kadscope run --demo 1000 --plain -c help", "--plain: at most 300 nodes"),
        ("kadscope run --plain -c help", "add --demo"),
        ("kadscope demo x", "expected a number of nodes"),
        ("kadscope demo --network ipfs", "--network cannot be used with demo"),
        ("kadscope --identity key demo", "--identity cannot be used with demo"),
        ("kadscope --data folder demo", "--data cannot be used with demo"),
        ("kadscope run --demo --data folder -c help", "--data cannot be used with demo"),
        ("kadscope demo --peer /ip4/127.0.0.1/tcp/4001", "add --tcp, or --listen /ip4/127.0.0.1/tcp/0"),
        ("kadscope demo --mdns", "--tcp"),
        ("kadscope demo --tcp=nowhere", "invalid IP address"),
        ("kadscope --peer /memory/1 --peer /ip4/127.0.0.1/tcp/4001 demo 12", "--peer /ip4/127.0.0.1/tcp/4001"),
        ("kadscope --protocol ipfs/kad", "starts with a slash"),
        ("kadscope --metrics 0", "expected a port from 1 to 65535"),
        ("kadscope --metrics 127.0.0.1", "an address with a port"),
        ("kadscope serve --metrics example.org:9464", "an address with a port"),
        ("kadscope --listen 127.0.0.1:80", "expected a multiaddr"),
        ("kadscope --record-ttl soon", "expected a duration"),
        ("kadscope --republish 0s", "longer than zero"),
        ("kadscope --mode both", "server, client, auto"),
        ("kadscope --network bitcoin", "ipfs-lan"),
        ("kadscope --bootstrap /ip4/10.0.0.1/tcp/4001", "add --network"),
        ("kadscope demos", "demo"),
        ("kadscope inspect", "ADDR"),
        ("kadscope inspect 10.0.0.1:4001", "expected a multiaddr"),
        ("kadscope --identity key inspect /ip4/10.0.0.1/tcp/1", "a new peer ID each time"),
        ("kadscope --data folder inspect /ip4/10.0.0.1/tcp/1", "--data cannot be used with inspect"),
        ("kadscope inspect /ip4/10.0.0.1/tcp/1 --mode server", "always a client"),
    ] {
        let said = refusal(line);
        assert!(said.contains(words), "{line}: {said}");
    }
}

#[test]
fn only_demo_offers_tour() {
    let opening = |line: &str| match parse(line.split(' '), None).expect(line).task().expect("no identity file") {
        Task::Explore(app::Config { opening, settings, .. }) => (opening, settings.presents),
        Task::Show { settings, .. } => (None, settings.presents),
        _ => {
            panic!("{line} has no screen")
        }
    };
    assert_eq!(opening("kadscope demo"), (Some(Opening::Tour), false));
    assert_eq!(opening("kadscope demo --script a.txt"), (Some(Opening::File("a.txt".into())), false));
    assert_eq!(opening("kadscope demo --expert --present"), (None, true));
    assert_eq!(opening("kadscope --no-mdns"), (None, false));
    assert_eq!(opening("kadscope --present replay a.jsonl"), (None, true));
}

#[test]
fn tour_has_its_own_k_unless_options_name_a_network() {
    let network = |line: &str| match parse(line.split(' '), None).expect(line).task().expect("no identity file") {
        Task::Explore(app::Config { session: session::Config::Demo(demo), again, .. }) => {
            (demo.node.k, again.expect("a line"))
        }
        _ => panic!("{line} is no demo network"),
    };
    let (k, again) = network("kadscope demo");
    let seed = again.strip_prefix("kadscope demo --k 4 --seed ").expect(&again);
    assert_eq!((k, network(&format!("kadscope demo --k 4 --seed {seed}"))), (4, (4, again.clone())));
    assert_eq!(network("kadscope demo 60 --latency 0").0, 4);
    for line in ["--k 7", "--alpha 7", "--seed 7", "--expert", "--plain", "--tcp 127.0.0.1", "--listen /memory/7"] {
        let k = if line == "--k 7" { 7 } else { 20 };
        assert_eq!(network(&format!("kadscope demo 60 {line}")).0, k, "{line}");
    }
}

#[test]
fn first_line_of_script_sets_up_its_network() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let network = |first: &str, more: &str| {
        fs::write(file.path(), format!("{first}\r\nput a b\r\n")).expect("a temporary file");
        let line = format!("kadscope demo --script {} {more}", file.path().display());
        match parse(line.split_whitespace(), None).map(started_by) {
            Ok(session::Config::Demo(demo)) => Ok((demo.nodes, demo.node.k, demo.seed)),
            Ok(session::Config::Node(_)) => panic!("{line} is no demo network"),
            Err(error) => Err(error.to_string()),
        }
    };
    let first = "#!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7";
    assert_eq!(network(first, ""), Ok((60, 4, 7)));
    assert_eq!(network(&format!("\u{feff}{first}"), "--k 5 30"), Ok((30, 5, 7)), "typed options take precedence");
    assert_eq!(network("#!/bin/sh", "--seed 3"), Ok((200, 20, 3)));
    assert_eq!(
        network("#!/usr/bin/kadscope demo 50 --script", "--seed 3"),
        Ok((50, 20, 3)),
        "the file contains its own settings"
    );
    let refused = network("#!/usr/bin/kadscope run --demo none", "").expect_err("no number");
    assert!(refused.contains("line 1: ") && refused.contains("none"), "{refused}");
}

#[test]
fn tcp_takes_address_but_not_number() {
    let tcp = |line: &str| match started(line) {
        session::Config::Demo(demo) => (demo.nodes, demo.tcp.map(|ip| ip.to_string())),
        session::Config::Node(_) => panic!("{line} is no demo network"),
    };
    let here = |nodes| (nodes, Some("127.0.0.1".to_owned()));
    assert_eq!(tcp("kadscope demo --tcp 127.0.0.1"), here(200));
    assert_eq!(tcp("kadscope demo --tcp=127.0.0.1 60"), here(60));
    assert_eq!(tcp("kadscope demo 60 --tcp 127.0.0.1"), here(60));
    assert_eq!(tcp("kadscope demo --tcp ::1"), (200, Some("::1".to_owned())));
    let words = ["kadscope", "demo", "--tcp", "60"].map(Into::into);
    assert_eq!(values::joined(&words), words, "60 nodes, where others see this machine");
}

#[test]
fn attach_finds_out_what_to_look_into() {
    let shown = |line: &str| match parse(line.split(' '), None).expect(line).task().expect("no identity file") {
        Task::Show { shown, .. } => shown,
        _ => panic!("{line} has no screen"),
    };
    let command = ["ssh", "host", "kadscope", "attach", "--lines", "a"].map(str::to_owned).to_vec();
    assert_eq!(shown("kadscope attach -- ssh host kadscope attach --lines a"), Shown::Remote(Place::Command(command)));
    assert_eq!(shown("kadscope attach session.jsonl"), Shown::Growing("session.jsonl".into()));
    for wrong in ["kadscope attach", "kadscope attach a -- b", "kadscope attach --lines", "kadscope serve --read-only"]
    {
        assert!(parse(wrong.split(' '), None).is_err(), "{wrong}");
    }
}
