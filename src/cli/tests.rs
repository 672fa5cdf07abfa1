//! Tests for command-line parsing and its error messages.

use std::{fs, time::Duration};

use super::{
    options::{DEFAULT_LISTEN_IPV4, DEFAULT_LISTEN_IPV6, parse_static_addresses},
    *,
};
use kadscope_engine::{
    command::ModeChoice,
    demo,
    dht::PROTOCOL,
    node::{self, RecordRules, SlowAfter},
    session,
};

fn parse_line(line: &str) -> Arguments {
    parse(line.split(' '), None).unwrap_or_else(|error| panic!("{line}: {error}"))
}

fn task(line: &str) -> Task {
    parse_line(line).into_plan(Input::Terminal).open().unwrap_or_else(|error| panic!("{line}: {error}"))
}

fn into_session(task: Task) -> session::Config {
    match task {
        Task::Explore(config) => config.session,
        Task::Run(config) => config.session,
        _ => panic!("the task does not start a session"),
    }
}

fn node_config(line: &str) -> node::Config {
    match into_session(task(line)) {
        session::Config::Node(node) => node,
        session::Config::Demo(demo) => demo.node,
    }
}

fn demo_config(line: &str) -> demo::Config {
    match into_session(task(line)) {
        session::Config::Demo(demo) => demo,
        session::Config::Node(_) => panic!("{line} does not start a demo network"),
    }
}

/// Returns the command line that the explorer suggests for starting the same demo network again.
fn rerun_command(line: &str) -> String {
    let Task::Explore(config) = task(line) else { panic!("{line} does not open the explorer") };
    config.rerun_command.expect("a demo network has a rerun command")
}

fn usage_error(line: &str) -> String {
    let error = parse(line.split(' '), None).expect_err(line);
    assert_eq!(error.exit_code(), 2, "{line}");
    error.to_string()
}

#[test]
fn argument_definitions_are_consistent() {
    Arguments::command().debug_assert();
}

/// Returns the output of `--help` for the program and for each subcommand, without wrapping.
fn help_texts() -> Vec<(String, String)> {
    let mut program = Arguments::command().term_width(0).disable_help_subcommand(true);
    program.build();
    let commands = program.get_subcommands().chain([&program]);
    commands.map(|command| (command.get_name().to_owned(), command.clone().render_help().to_string())).collect()
}

#[test]
fn short_help_fits_a_screen_and_long_help_has_everything() {
    let help = |args: &[&str]| parse([&["kadscope"], args].concat(), None).expect_err("help is an error").to_string();
    for command in [&[][..], &["demo"], &["learn"], &["inspect"], &["run"], &["compare"], &["serve"]] {
        let short = help(&[command, &["-h"]].concat());
        assert!(short.lines().count() <= 50 && !short.contains("--certificate"), "{short}");
        assert!(help(&[command, &["--help"]].concat()).contains("--theme"), "{command:?}");
    }

    let program = help(&["-h"]);
    assert!(program.lines().count() <= 42 && program.contains("Without a command"), "{program}");
    assert!(help(&["learn", "--help"]).contains("--certificate"));
}

/// Splits a shell command into words, up to the first pipe or redirection. Only double quotes are recognized.
fn shell_words(command: &str) -> Vec<&str> {
    let mut words = Vec::new();
    for (index, part) in command.split('"').enumerate() {
        let is_quoted = index % 2 == 1;
        if is_quoted {
            words.push(part);
        } else {
            words.extend(part.split_whitespace());
        }
    }
    words.into_iter().take_while(|word| !matches!(*word, "|" | ">")).collect()
}

#[test]
fn help_groups_options_under_headings() {
    for (name, help) in help_texts() {
        let expected = match name.as_str() {
            "kadscope" | "inspect" | "serve" => "Network, Identity and data, Kademlia, Recording, Display",
            "demo" | "learn" | "run" => "Demo network, Network, Identity and data, Kademlia, Recording, Display",
            "compare" => "Options for each run, Display",
            "check" => "Display, Exit status",
            _ => "Display",
        };

        let (_, options) = help.split_once("\nOptions:\n").unwrap_or_else(|| panic!("{name} has no options: {help}"));
        // Indented lines describe options, and lines with a comma are sentences.
        let headings: Vec<&str> = options
            .lines()
            .filter(|line| !line.starts_with(' ') && !line.contains(','))
            .filter_map(|line| line.strip_suffix(':'))
            .collect();
        assert_eq!(headings.join(", "), format!("{expected}, Examples"), "{name}");
    }
}

#[test]
fn help_ends_with_three_valid_examples() {
    for (name, help) in help_texts() {
        let (_, examples) = help.split_once("\nExamples:\n").unwrap_or_else(|| panic!("{name} has no examples"));
        let examples = examples.replace("\\\n", "");
        let examples: Vec<&str> = examples.trim_end().split("\n\n").collect();
        assert_eq!(examples.len(), 3, "{name}: {examples:?}");

        for example in examples {
            let last_line = example.lines().last().unwrap_or_default();
            let start = last_line.find("kadscope ").unwrap_or_else(|| panic!("no command in {example}"));
            let words = shell_words(&last_line[start..]);
            assert!(name == "kadscope" || words[1] == name, "{example} is not an example of {name}");
            parse(words, None).unwrap_or_else(|error| panic!("{example}: {error}"));
        }
    }
}

#[test]
fn default_is_server_with_mdns_on_any_port() {
    let node = node_config("kadscope");
    let (ipv4, ipv6) = node.listen.split_at(2);
    assert_eq!(ipv4, parse_static_addresses(&DEFAULT_LISTEN_IPV4));
    assert!(ipv6.is_empty() || ipv6 == parse_static_addresses(&DEFAULT_LISTEN_IPV6), "{ipv6:?}");
    assert_eq!(
        (node.k, node.alpha, node.mode, node.mdns.is_on(), node.demo_node_count),
        (20, 3, ModeChoice::Server, true, 0)
    );
    assert_eq!(node.protocol, PROTOCOL);
}

#[test]
fn demo_has_200_nodes_and_opens_no_port() {
    let demo = demo_config("kadscope demo");
    assert_eq!((demo.node_count, demo.node.demo_node_count), (200, 200));
    assert_eq!(demo.node.listen, []);
    assert!(!demo.has_user_seed);
    assert!(!demo.node.mdns.is_on());
    assert_eq!(demo.node.policy, node::Policy::DEMO);
    assert_eq!(node_config("kadscope demo 300 --plain").policy, node::Policy::PLAIN_DEMO);
    assert_eq!(node_config("kadscope").policy, node::Policy::REGULAR);
}

#[test]
fn demo_network_can_be_started_again() {
    let Task::Explore(app::Config { session: session::Config::Demo(demo), rerun_command: Some(line), .. }) =
        task("kadscope --k 4 demo 12 --latency 0")
    else {
        panic!("expected a demo network with a rerun command")
    };
    assert_eq!(line, format!("kadscope --k 4 demo 12 --latency 0 --seed {}", demo.seed));
    assert_eq!(demo_config(&line).seed, demo.seed);
    assert_eq!(rerun_command(&line), line, "an explicit seed is not changed");

    let without_digits = |line: &str| rerun_command(line).replace(char::is_numeric, "");
    assert_eq!(without_digits("kadscope demo --record a.jsonl --join"), "kadscope demo --join --k  --seed ");
    assert_eq!(
        without_digits("kadscope demo --record=a.jsonl --protocol=/it's;kad"),
        r"kadscope demo '--protocol=/it'\''s;kad' --k  --seed "
    );
}

#[test]
fn recording_changes_nothing_about_a_demo() {
    let plain = demo_config("kadscope demo");
    let recorded = demo_config("kadscope demo --record a.jsonl");
    assert_eq!(recorded.node.k, plain.node.k);
    assert_eq!(recorded.seed, plain.seed);
}

#[test]
fn typographic_dash_starts_an_option() {
    assert_eq!(node_config("kadscope demo —k 4").k, 4);
    assert_eq!(node_config("kadscope –k=5 demo").k, 5);

    let Task::Run(run) = task("kadscope run —demo 30 -c —demo") else { panic!("expected a headless run") };
    let ScriptSource::Inline(lines) = run.script else { panic!("expected inline commands") };
    assert_eq!(lines, ["—demo"], "an option value is not changed");
}

#[test]
fn last_value_of_repeated_option_wins() {
    let demo = demo_config("kadscope run --demo 30 --k 4 - --k 8 --demo 40");
    assert_eq!((demo.node_count, demo.node.k), (40, 8));
    let merged = node_config("kadscope --peer /ip4/10.0.0.1/tcp/1 --peer /ip4/10.0.0.2/tcp/1");
    assert_eq!(merged.peers.len(), 2, "repeatable options accumulate");
}

#[test]
fn tilde_is_expanded_in_option_values() {
    let home = std::env::home_dir().expect("a home");
    let arguments = parse(["kadscope", "--log=~/a.log"], None).expect("a path");
    assert_eq!(arguments.log_path(), Some(home.join("a.log").as_path()));
}

#[test]
fn options_work_before_and_after_demo() {
    for line in
        ["kadscope --k 4 demo 12 --seed 1", "kadscope demo 12 --seed 1 --k 4", "kadscope demo --k 4 --seed 1 12"]
    {
        let demo = demo_config(line);
        assert_eq!((demo.node_count, demo.seed, demo.has_user_seed, demo.node.k), (12, 1, true, 4), "{line}");
    }
    let merged = node_config("kadscope --listen /ip4/127.0.0.1/tcp/1 demo --listen /ip4/127.0.0.1/tcp/2");
    assert_eq!(
        (merged.listen.len(), merged.demo_node_count),
        (2, 200),
        "--listen takes one value, so `demo` is a command"
    );
    assert_eq!(node_config("kadscope --k 4 demo --k 5").k, 5, "the later value counts");
}

#[test]
fn demo_that_listens_accepts_outside_peers() {
    let demo = demo_config("kadscope demo 30 --tcp=127.0.0.1");
    assert_eq!((demo.node_count, demo.tcp_ip, demo.node.mdns.is_on()), (30, Some([127, 0, 0, 1].into()), false));
    let with_peer = node_config("kadscope demo --peer /ip4/127.0.0.1/tcp/4001 --listen /ip4/127.0.0.1/tcp/0");
    assert_eq!((with_peer.peers.len(), with_peer.listen.len()), (1, 1));
    assert_eq!(node_config("kadscope demo --peer /memory/7").peers.len(), 1);
}

#[test]
fn ipfs_defaults_to_client_without_mdns() {
    let ipfs = node_config("kadscope --network ipfs");
    assert_eq!((ipfs.mode, ipfs.mdns.is_on(), ipfs.protocol.as_str()), (ModeChoice::Client, false, PROTOCOL));
    assert_eq!(ipfs.record_rules, RecordRules::Ipfs);
    assert!(!ipfs.is_reachable);
    assert_eq!(node_config("kadscope --network ipfs --mode server").mode, ModeChoice::Server);
}

#[test]
fn bootstrap_option_replaces_ipfs_peers() {
    let peers = |line: &str| node_config(line).peers.iter().map(ToString::to_string).collect::<Vec<_>>();
    let built_in = peers("kadscope --network ipfs");
    assert_eq!(built_in.len(), 7);
    let ids = [
        "QmNnooDu7bfjPFoTZYxMNLWUQJyrVwtbZg5gBMjTezGAJN",
        "QmQCU2EcMqAqQPR2i9bChDtGNJchTbq5TbXJJ16u19uLTa",
        "QmbLHAnMoJPWSCR5Zhtx6BHJX9KiKNN6tpvbUcqanj75Nb",
        "QmcZf59bWwK5XFi76CZX8cbJ4BhTzzA3gU1ZjYZcYW3dwt",
    ];
    for (address, id) in built_in.iter().zip(ids) {
        assert_eq!(*address, format!("/dnsaddr/bootstrap.libp2p.io/p2p/{id}"));
    }
    assert!(built_in[4].starts_with("/dnsaddr/va1.bootstrap.libp2p.io/p2p/12D3KooWKnDdG3iXw9eT"), "{}", built_in[4]);
    assert!(built_in[5].starts_with("/ip4/104.131.131.82/tcp/4001/"), "{}", built_in[5]);
    assert!(built_in[6].contains("/quic-v1/"), "{}", built_in[6]);

    let other = "/ip4/10.0.0.1/tcp/4001";
    assert_eq!(peers(&format!("kadscope --network ipfs --bootstrap {other}")), [other]);
    assert_eq!(peers(&format!("kadscope run -c help --network ipfs --bootstrap {other} --bootstrap {other}")).len(), 2);
    assert_eq!(peers(&format!("kadscope --network ipfs --peer {other}")).len(), 8, "--peer adds");
}

#[test]
fn peers_from_file_are_added() {
    let folder = tempfile::tempdir().expect("create a temporary folder");
    let file = folder.path().join("peers.txt");
    fs::write(&file, "/ip4/10.0.0.1/tcp/4001\n/ip4/10.0.0.2/tcp/4001\n").expect("write the file");
    let list = format!("@{}", file.display());
    let other = "/ip4/10.0.0.3/tcp/4001";
    assert_eq!(node_config(&format!("kadscope --peer {list} --peer {other}")).peers.len(), 3);
    assert_eq!(node_config(&format!("kadscope --network ipfs --bootstrap {list}")).peers.len(), 2);

    fs::write(&file, "/ip4/10.0.0.1/tcp/4001\n10.0.0.2\n").expect("write the file");
    let message = usage_error(&format!("kadscope --peer {list}"));
    assert!(message.contains("peers.txt line 2: 10.0.0.2: "), "{message}");
}

#[test]
fn ipfs_lan_uses_mdns() {
    let lan = node_config("kadscope --network ipfs-lan");
    assert_eq!((lan.mode, lan.mdns.is_on(), lan.protocol.as_str()), (ModeChoice::Server, true, "/ipfs/lan/kad/1.0.0"));
    assert_eq!(lan.peers, []);
    assert_eq!(lan.record_rules, RecordRules::Ipfs);
    assert!(lan.is_reachable);
    assert_eq!(node_config("kadscope --network ipfs-lan --protocol /my/kad").protocol, "/my/kad");
}

#[test]
fn network_option_without_name_lists_networks() {
    for line in ["kadscope --network", "kadscope --no-mdns --network", "kadscope run --network"] {
        let arguments = parse_line(line);
        assert!(!arguments.needs_terminal(), "{line}");

        let Ok(Task::Print(list)) = arguments.into_plan(Input::Terminal).open() else {
            panic!("{line} does not print a list")
        };
        assert!(list.contains("\nipfs-lan     IPFS DHT for local networks"), "{list}");
        assert!(list.contains("6 bootstrap peers"), "{list}");
        assert!(list.contains("\ncalibration  Filecoin testnet (/fil/kad/"), "{list}");
    }
}

#[test]
fn public_networks_are_joined_as_client_without_mdns() {
    for (name, protocol, peers) in [
        ("filecoin", "/fil/kad/testnetnet/kad/1.0.0", 2),
        ("calibration", "/fil/kad/calibrationnet/kad/1.0.0", 2),
        ("celestia", "/celestia/celestia/kad/1.0.0", 6),
        ("mocha", "/celestia/mocha-5/kad/1.0.0", 3),
        ("polkadot", "/91b171bb158e2d3848fa23a9f1c25182fb8e20313b2c1eb49219da7a70ce90c3/kad", 3),
        ("kusama", "/b0a8d493285c2df73290dfb7e61f870f17b41801197a149ca93654499ea3dafe/kad", 4),
    ] {
        for line in [format!("kadscope --network {name}"), format!("kadscope inspect --network {name}")] {
            let node = node_config(&line);
            assert_eq!((node.protocol.as_str(), node.peers.len()), (protocol, peers), "{line}");
            assert_eq!((node.mode, node.mdns.is_on(), node.is_reachable), (ModeChoice::Client, false, false), "{line}");
            let is_celestia = protocol.starts_with("/celestia/");
            let rules = if is_celestia { RecordRules::Ipfs } else { RecordRules::Signed };
            assert_eq!(node.record_rules, rules, "{line}");
        }
    }
}

#[test]
fn inspect_is_client_without_port() {
    let node = node_config("kadscope --protocol /x/kad inspect /ip4/10.0.0.1/tcp/1 /ip4/10.0.0.2/tcp/1 --k 4");
    assert_eq!((node.mode, node.mdns.is_on(), node.is_reachable, node.k), (ModeChoice::Client, false, false, 4));
    assert_eq!((node.listen.len(), node.peers.len(), node.protocol.as_str()), (0, 2, "/x/kad"));
}

#[test]
fn public_networks_default_to_a_larger_alpha() {
    for (options, alpha) in
        [("ipfs", 10), ("polkadot --k 4", 4), ("ipfs --alpha 2", 2), ("ipfs --disjoint-paths", 3), ("ipfs-lan", 3)]
    {
        assert_eq!(node_config(&format!("kadscope --network {options}")).alpha, alpha, "{options}");
    }
}

#[test]
fn slow_peers_are_left_behind_by_default_except_in_demo_networks() {
    for (line, expected) in [
        ("kadscope", SlowAfter::Auto),
        ("kadscope inspect /ip4/127.0.0.1/tcp/1", SlowAfter::Auto),
        ("kadscope --slow-after off", SlowAfter::Off),
        ("kadscope demo", SlowAfter::Off),
        ("kadscope demo --plain", SlowAfter::Off),
        ("kadscope demo --slow-after 2s", SlowAfter::Fixed(Duration::from_secs(2))),
    ] {
        assert_eq!(node_config(line).slow_after, expected, "{line}");
    }
    assert!(usage_error("kadscope --slow-after 0s").contains("expected auto, off or a duration greater than zero"));
}

#[test]
fn alpha_is_at_most_k() {
    assert_eq!(node_config("kadscope --k 2").alpha, 2);
    assert_eq!(node_config("kadscope --alpha 20").alpha, 20);
}

#[test]
fn durations_accept_units() {
    let node = node_config("kadscope --record-ttl 90s --republish 5m");
    assert_eq!((node.record_ttl.as_secs(), node.republish_interval.as_secs()), (90, 300));
}

#[test]
fn tiny_republish_interval_is_raised() {
    assert_eq!(node_config("kadscope --republish 1ns").republish_interval.as_millis(), 100);
}

#[test]
fn metrics_port_defaults_to_loopback() {
    for (value, address) in [
        ("9464", "127.0.0.1:9464"),
        (":9464", "127.0.0.1:9464"),
        ("localhost:9464", "127.0.0.1:9464"),
        ("0.0.0.0:9464", "0.0.0.0:9464"),
        ("[::1]:9464", "[::1]:9464"),
    ] {
        let arguments = parse(["kadscope", "serve", "--metrics", value], None).expect(value);
        assert_eq!(arguments.options.metrics.map(|address| address.to_string()).as_deref(), Some(address));
    }
    assert_eq!(parse(["kadscope"], None).expect("valid").options.metrics, None);
}

#[test]
fn invalid_arguments_are_explained() {
    for (line, expected) in [
        ("kadscope --k 0", "k must be at least 1"),
        ("kadscope --k 21", "libp2p-kad has a fixed limit of 20"),
        ("kadscope --k many", "expected a number"),
        ("kadscope --alpha 0", "--alpha must be between 1 and 20"),
        ("kadscope --k 4 --alpha 5", "--alpha must be between 1 and 4"),
        ("kadscope demo 0", "node count must be at least 1"),
        ("kadscope demo 1000001", "at most 1000000"),
        ("kadscope demo 10001 --join", "--join and --tcp support at most 10000 nodes"),
        ("kadscope demo 301 --plain", "--plain supports at most 300 nodes"),
        ("kadscope run --demo 1000 --plain -c help", "--plain supports at most 300 nodes"),
        ("kadscope run --plain -c help", "add --demo"),
        ("kadscope demo x", "expected a node count"),
        ("kadscope demo --network ipfs", "--network cannot be used with demo"),
        ("kadscope --identity key demo", "--identity cannot be used with demo"),
        ("kadscope --data folder demo", "--data cannot be used with demo"),
        ("kadscope run --demo --data folder -c help", "--data cannot be used with demo"),
        ("kadscope demo --peer /ip4/127.0.0.1/tcp/4001", "add --tcp or --listen /ip4/127.0.0.1/tcp/0"),
        ("kadscope demo --tcp=127.0.0.1 --mdns", "start them with the --peer"),
        ("kadscope demo --tcp=nowhere", "invalid IP address"),
        ("kadscope --peer /memory/1 --peer /ip4/127.0.0.1/tcp/4001 demo 12", "--peer /ip4/127.0.0.1/tcp/4001"),
        ("kadscope --protocol ipfs/kad", "must start with a slash"),
        ("kadscope --metrics 0", "expected a port from 1 to 65535"),
        ("kadscope --metrics 127.0.0.1", "an address with a port"),
        ("kadscope serve --metrics example.org:9464", "an address with a port"),
        ("kadscope --listen 127.0.0.1:80", "expected a multiaddr"),
        ("kadscope --record-ttl soon", "expected a duration"),
        ("kadscope --republish 0s", "greater than zero"),
        ("kadscope --mode both", "server, client, auto"),
        ("kadscope --network bitcoin", "ipfs-lan"),
        ("kadscope --bootstrap /ip4/10.0.0.1/tcp/4001", "add --network"),
        ("kadscope demos", "demo"),
        ("kadscope inspect", "ADDR"),
        ("kadscope inspect 10.0.0.1", "the port is missing"),
        ("kadscope --identity key inspect /ip4/10.0.0.1/tcp/1", "a new peer ID each time"),
        ("kadscope --data folder inspect /ip4/10.0.0.1/tcp/1", "--data cannot be used with inspect"),
        ("kadscope inspect /ip4/10.0.0.1/tcp/1 --mode server", "always runs in client mode"),
    ] {
        let message = usage_error(line);
        assert!(message.contains(expected), "{line}: {message}");
    }
}

#[test]
fn only_demo_offers_tour() {
    let opening = |line: &str| match task(line) {
        Task::Explore(app::Config { script: opening, settings, .. }) => (opening, settings.is_presentation),
        Task::Show { settings, .. } => (None, settings.is_presentation),
        _ => panic!("{line} has no screen"),
    };
    assert_eq!(opening("kadscope demo"), (Some(StartupScript::Tour), false));
    assert_eq!(opening("kadscope demo --script a.txt"), (Some(StartupScript::File("a.txt".into())), false));
    assert_eq!(opening("kadscope demo --expert --present"), (None, true));
    assert_eq!(opening("kadscope --no-mdns"), (None, false));
    assert_eq!(opening("kadscope --present replay a.jsonl"), (None, true));
}

#[test]
fn tour_sets_k_unless_options_select_a_network() {
    assert_eq!(demo_config("kadscope demo").node.k, 4);
    assert_eq!(demo_config("kadscope demo 60 --latency 0").node.k, 4);

    let rerun = rerun_command("kadscope demo");
    assert!(rerun.starts_with("kadscope demo --k 4 --seed "), "{rerun}");
    assert_eq!(demo_config(&rerun).node.k, 4);
    assert_eq!(rerun_command(&rerun), rerun);

    for option in ["--k 7", "--alpha 7", "--seed 7", "--expert", "--plain", "--tcp 127.0.0.1", "--listen /memory/7"] {
        let line = format!("kadscope demo 60 {option}");
        let expected_k = if option == "--k 7" { 7 } else { 20 };
        assert_eq!(demo_config(&line).node.k, expected_k, "{option}");
        assert!(rerun_command(&line).starts_with(&line), "{option}");
    }
}

#[test]
fn shebang_configures_the_network() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    let network = |shebang: &str, extra_args: &str| {
        fs::write(file.path(), format!("{shebang}\r\nput a b\r\n")).expect("a temporary file");
        let line = format!("kadscope demo --script {} {extra_args}", file.path().display());
        match parse(line.split_whitespace(), None)
            .map(|arguments| into_session(arguments.into_plan(Input::Terminal).open().expect(&line)))
        {
            Ok(session::Config::Demo(demo)) => Ok((demo.node_count, demo.node.k, demo.seed)),
            Ok(session::Config::Node(_)) => panic!("{line} is no demo network"),
            Err(error) => Err(error.to_string()),
        }
    };
    let shebang = "#!/usr/bin/env -S kadscope run --demo 60 --k 4 --seed 7";
    assert_eq!(network(shebang, ""), Ok((60, 4, 7)));
    assert_eq!(network(&format!("\u{feff}{shebang}"), "--k 5 30"), Ok((30, 5, 7)), "typed options take precedence");
    assert_eq!(network("#!/bin/sh", "--seed 3"), Ok((200, 20, 3)));
    assert_eq!(
        network("#!/usr/bin/kadscope demo 50 --script", "--seed 3"),
        Ok((50, 20, 3)),
        "the file contains its own settings"
    );
    let message = network("#!/usr/bin/kadscope run --demo none", "").expect_err("no number");
    assert!(message.contains("line 1: "), "{message}");
    assert!(message.contains("none"), "{message}");
}

#[test]
fn tcp_takes_address_but_not_number() {
    let tcp = |line: &str| {
        let demo = demo_config(line);
        (demo.node_count, demo.tcp_ip.map(|ip| ip.to_string()))
    };
    let on_localhost = |nodes| (nodes, Some("127.0.0.1".to_owned()));
    assert_eq!(tcp("kadscope demo --tcp 127.0.0.1"), on_localhost(200));
    assert_eq!(tcp("kadscope demo --tcp=127.0.0.1 60"), on_localhost(60));
    assert_eq!(tcp("kadscope demo 60 --tcp 127.0.0.1"), on_localhost(60));
    assert_eq!(tcp("kadscope demo --tcp ::1"), (200, Some("::1".to_owned())));

    let args = ["kadscope", "demo", "--tcp", "60"].map(Into::into);
    assert_eq!(values::join_tcp_address(&args), args, "60 is the node count, not an address");
}

#[test]
fn attach_detects_its_target() {
    let shown = |line: &str| match task(line) {
        Task::Show { shown, .. } => shown,
        _ => panic!("{line} has no screen"),
    };
    let command = ["ssh", "host", "kadscope", "attach", "--lines", "a"].map(str::to_owned).to_vec();
    assert_eq!(
        shown("kadscope attach -- ssh host kadscope attach --lines a"),
        EventSource::Remote(AttachTarget::Command(command))
    );
    assert_eq!(shown("kadscope attach session.jsonl"), EventSource::LiveRecording("session.jsonl".into()));
    for line in ["kadscope attach", "kadscope attach a -- b", "kadscope attach --lines", "kadscope serve --read-only"] {
        assert!(parse(line.split(' '), None).is_err(), "{line}");
    }
}

#[test]
fn inspect_needs_an_address_for_a_network_without_bootstrap_peers() {
    let Err(error) = parse("kadscope inspect --network ipfs-lan".split(' '), None) else {
        panic!("the arguments should be refused");
    };
    assert!(error.to_string().contains("ipfs-lan has no bootstrap peers; pass the address"), "{error}");
    parse_line("kadscope inspect --network ipfs-lan /ip4/127.0.0.1/tcp/4001");
}

const SWARM_KEY_PATH: &str = "tests/keys/swarm.key";

#[test]
fn swarm_key_removes_quic_from_defaults_and_lists() {
    let list = tempfile::NamedTempFile::new().expect("create a temporary file");
    fs::write(&list, "/ip4/127.0.0.1/udp/1/quic-v1\n/ip4/127.0.0.1/tcp/1\n").expect("write the file");

    for command in ["kadscope", "kadscope run -c help"] {
        let node = node_config(&format!("{command} --swarm-key {SWARM_KEY_PATH} --peer @{}", list.path().display()));
        assert!(node.security.swarm_key.is_some(), "{command}");
        assert_eq!(node.peers, parse_static_addresses(&["/ip4/127.0.0.1/tcp/1"]));
        assert!(!node.listen.is_empty(), "{command}");
        assert!(!node.listen.iter().any(options::is_quic), "{:?}", node.listen);
    }

    let inspector = node_config(&format!("kadscope inspect /ip4/127.0.0.1/tcp/1 --swarm-key {SWARM_KEY_PATH}"));
    assert!(inspector.security.swarm_key.is_some());
}

#[test]
fn swarm_key_conflicts_with_quic_addresses_and_demo() {
    for option in ["--listen", "--external", "--peer", "--network ipfs-lan --bootstrap", "inspect"] {
        let error =
            usage_error(&format!("kadscope --swarm-key {SWARM_KEY_PATH} {option} /ip4/127.0.0.1/udp/1/quic-v1"));
        assert!(error.contains("quic-v1 cannot be used with a swarm key"), "{error}");
    }

    let error = usage_error(&format!("kadscope demo --swarm-key {SWARM_KEY_PATH}"));
    assert!(error.contains("--swarm-key cannot be used with demo"), "{error}");
}

#[test]
fn tcp_and_websocket_cannot_share_a_port() {
    for (first, second) in [
        ("/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/tcp/4001/ws"),
        ("/ip4/0.0.0.0/tcp/4001/ws", "/ip4/127.0.0.1/tcp/4001"),
        ("/ip6/::1/tcp/4001/ws", "/ip6/::1/tcp/4001/tls/ws"),
    ] {
        let error = usage_error(&format!("kadscope --listen {first} --listen {second}"));
        assert!(error.contains(&format!("--listen {first} and --listen {second} use the same port")), "{error}");
    }

    for (first, second) in [
        ("/ip4/0.0.0.0/tcp/0", "/ip4/0.0.0.0/tcp/0/ws"),
        ("/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/tcp/4002/ws"),
        ("/ip4/0.0.0.0/tcp/4001", "/ip4/0.0.0.0/udp/4001/quic-v1"),
        ("/ip4/0.0.0.0/tcp/4001", "/ip6/::/tcp/4001/ws"),
        ("/ip4/127.0.0.1/tcp/4001", "/ip4/127.0.0.2/tcp/4001/ws"),
    ] {
        assert_eq!(node_config(&format!("kadscope --listen {first} --listen {second}")).listen.len(), 2);
    }
}

#[test]
fn peer_can_be_a_host_and_a_port() {
    for line in ["kadscope --peer laptop:4001", "kadscope inspect laptop:4001"] {
        assert_eq!(node_config(line).peers, parse_static_addresses(&["/dns/laptop/tcp/4001"]));
    }
}

#[test]
fn habit_from_another_program_gets_the_line_that_works() {
    for (typed, corrected) in [
        ("--port 4001", "--listen /ip4/0.0.0.0/tcp/4001"),
        ("serve --listen=4001 --no-mdns", "serve --listen /ip4/0.0.0.0/tcp/4001 --no-mdns"),
        ("--listen 127.0.0.1:4001", "--listen /ip4/127.0.0.1/tcp/4001"),
        ("--listen localhost:4001", "--listen /ip4/127.0.0.1/tcp/4001"),
        ("--listen /ip4/laptop/udp/4001/quic-v1", "--listen /ip4/0.0.0.0/udp/4001/quic-v1"),
        ("/ip4/10.0.0.5/tcp/4001", "--peer /ip4/10.0.0.5/tcp/4001"),
        ("--port 1 laptop:4001", "--listen /ip4/0.0.0.0/tcp/1 --peer laptop:4001"),
        ("get color --peer laptop:4001", &format!("run -c {} --peer laptop:4001", rerun::shell_quote("get color"))),
    ] {
        let error = parse(format!("kadscope {typed}").split(' '), None).expect_err(typed);
        assert!(error.to_string().contains(&format!("run `kadscope {corrected}`")), "{error}");
        assert_eq!(error.exit_code(), 2);
    }
}

#[test]
fn suggested_command_keeps_the_meaning_of_its_arguments() {
    for (typed, line) in [
        (&["providers", "hash:a film"][..], r#"providers hash:"a film""#),
        (&["put", "k", "0x10", "apples"], r#"put k "0x10 apples""#),
        (&["put", "k", "0x10"], "put k 0x10"),
        (&["put", "k", "hash:a film"], r#"put k "hash:a film""#),
    ] {
        let error = parse([&["kadscope"], typed].concat(), None).expect_err(line).to_string();
        assert!(error.contains(&format!("run `kadscope run -c {}`", rerun::shell_quote(line))), "{error}");
    }
}

#[test]
fn wildcard_is_refused_as_an_external_address() {
    let error = parse(["kadscope", "--external", "0.0.0.0:4001"], None).expect_err("nobody can dial it").to_string();
    assert!(error.contains("only for listening"), "{error}");
}

#[test]
fn zero_latency_may_have_any_unit() {
    for zero in ["0", "0s", "0m", "0us"] {
        assert_eq!(demo_config(&format!("kadscope demo --latency {zero}")).latency, Duration::ZERO);
    }
}

#[test]
fn host_and_port_work_as_an_external_address_and_in_a_peer_file() {
    let file = tempfile::NamedTempFile::new().expect("create a temporary file");
    fs::write(&file, "10.0.0.1:4001\r\nlaptop:4001 # Bob\n[fd00::1]:4001\n").expect("write the file");
    let config = node_config(&format!("kadscope --external dht.example:4001 --peer @{}", file.path().display()));

    let addresses: Vec<String> = config.external.iter().chain(&config.peers).map(ToString::to_string).collect();
    let hosts = ["/dns/dht.example", "/ip4/10.0.0.1", "/dns/laptop", "/ip6/fd00::1"];
    assert_eq!(addresses, hosts.map(|host| format!("{host}/tcp/4001")));
}

#[test]
fn ids_conflict_with_any_other_size_but_the_default_of_run() {
    for size in ["", " --demo", " --demo 3", " --demo 200"] {
        assert_eq!(demo_config(&format!("kadscope run{size} --ids 00,01,10 -c id")).node_count, 3, "{size}");
    }
    for command in ["run -c id --demo 4", "demo 200"] {
        let error = usage_error(&format!("kadscope {command} --ids 00,01,10"));
        assert!(error.contains("--ids lists 3 nodes"), "{error}");
    }
}

#[test]
fn shebang_of_a_demo_serves_every_command_and_its_lists_append() {
    let script = tempfile::NamedTempFile::new().expect("failed to create a file");
    fs::write(&script, "#!/usr/bin/env -S kadscope demo 9 --k 3 --listen /memory/1 --script\nid")
        .expect("failed to write");
    for command in [&["run"][..], &["learn"], &["demo", "--script"]] {
        let path = script.path().to_string_lossy();
        let args = [&["kadscope"], command, &[&path, "--seed", "1", "--listen", "/memory/2"]].concat();
        let task =
            parse(args, None).expect("valid arguments").into_plan(Input::Terminal).open().expect("nothing is opened");
        let session::Config::Demo(demo) = into_session(task) else { panic!("{command:?} starts no demo") };
        assert_eq!((demo.node_count, demo.node.k, demo.node.listen.len()), (9, 3, 2), "{command:?}");
    }
}
