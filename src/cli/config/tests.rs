//! Tests for the configuration file: its template, its error messages, and the precedence of command-line options.

use std::fs;

use super::*;
use crate::{
    app,
    cli::{Input, Task, parse},
};
use kadscope_engine::{
    command::ModeChoice,
    event::MdnsOffReason,
    node::{self, MdnsChoice, RecordRules},
    session,
};

/// Which settings of the template to enable.
#[derive(Clone, Copy, PartialEq, Eq)]
enum Uncomment {
    All,
    /// Settings that show their default value, as opposed to an example.
    Defaults,
}

fn uncommented_template(selection: Uncomment) -> String {
    let mut lines = Vec::new();
    let mut in_example = false;

    for line in TEMPLATE.lines() {
        if let Some(comment) = line.strip_prefix("# ") {
            in_example = comment.contains("Example:");
        } else if line.is_empty() {
            in_example = false;
        }

        let is_selected = selection == Uncomment::All || !in_example;
        match line.strip_prefix('#') {
            Some(setting) if is_selected && !setting.starts_with(' ') => lines.push(setting),
            _ => lines.push(""),
        }
    }
    lines.join("\n")
}

fn required(path: &Path) -> ConfigLocation {
    ConfigLocation { path: path.to_owned(), must_exist: true }
}

fn optional(path: &Path) -> ConfigLocation {
    ConfigLocation { path: path.to_owned(), must_exist: false }
}

/// Parses a command line together with a configuration file that contains `config`.
fn parse_line(line: &str, config: &str) -> Result<Arguments, clap::Error> {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), config).expect("write the file");
    parse(line.split(' '), Some(&required(file.path())))
}

fn task(line: &str, config: &str) -> Task {
    let arguments = parse_line(line, config).unwrap_or_else(|error| panic!("{line}: {error}"));
    arguments.into_plan(Input::Terminal).open().unwrap_or_else(|error| panic!("{line}: {error}"))
}

fn session_config(line: &str, config: &str) -> session::Config {
    match task(line, config) {
        Task::Explore(explore) => explore.session,
        Task::Run(run) => run.session,
        _ => panic!("{line} does not start a session"),
    }
}

fn node_config(line: &str, config: &str) -> node::Config {
    match session_config(line, config) {
        session::Config::Node(node) => node,
        session::Config::Demo(demo) => demo.node,
    }
}

fn parse_error(config: &str) -> String {
    let ConfigError { line_number, message } = ConfigFile::parse(config, Path::new("")).expect_err(config);
    format!("{line_number}: {message}")
}

#[test]
fn template_has_every_setting_with_its_default() {
    let all = uncommented_template(Uncomment::All);
    ConfigFile::parse(&all, Path::new("")).unwrap_or_else(|error| panic!("{error} in {all}"));

    let defaults = uncommented_template(Uncomment::Defaults);
    for line in ["kadscope", "kadscope demo", "kadscope inspect /ip4/127.0.0.1/tcp/1"] {
        let debug_text = |config: &str| {
            let identity = libp2p::identity::Keypair::ed25519_from_bytes([1; 32]).expect("a valid key");
            format!("{:?}", node::Config { identity, ..node_config(line, config) })
        };
        assert_eq!(debug_text(&defaults), debug_text(""), "{line}");
    }

    let options = [SectionName::Node.options(), SectionName::Demo.options()].concat();
    assert!(TEMPLATE.contains("#[demo]"), "the [demo] section is missing");
    // A section cannot have both `mdns` and `no-mdns`.
    for name in options.iter().filter_map(Arg::get_long).filter(|name| *name != "mdns") {
        assert!(TEMPLATE.contains(&format!("\n#{name} = ")), "{name} is missing");
    }
}

#[test]
fn command_line_overrides_file() {
    let config = "[node]\nk = 7\nno-mdns = true\npeer = ['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.2/tcp/1']\n[demo]\nk = 5\nnodes = 30";
    let settings = |line: &str| {
        let node = node_config(line, config);
        (node.k, node.mdns.is_on(), node.peers.len())
    };
    assert_eq!(settings("kadscope"), (7, false, 2));
    assert_eq!(settings("kadscope run -c help"), (7, false, 2));
    assert_eq!(settings("kadscope --k 9 --no-mdns=false --peer /ip4/10.0.0.3/tcp/1"), (9, true, 1));
    assert_eq!(settings("kadscope run --demo 10 -c help").0, 20, "`run --demo` does not use the configured k");

    let nodes = |line: &str| match session_config(line, config) {
        session::Config::Demo(demo) => (demo.node_count, demo.node.k),
        session::Config::Node(_) => panic!("no demo network"),
    };
    assert_eq!(nodes("kadscope demo"), (30, 5));
    assert_eq!(nodes("kadscope demo 40 --k=6"), (40, 6));
}

#[test]
fn mdns_is_off_by_default_with_named_peers_or_on_loopback() {
    use MdnsChoice::{Off, OffByDefault, On, OnByDefault};
    use MdnsOffReason::{Loopback, NamedPeers};

    let mine = "[networks.mine]\nprotocol = '/my/kad'\nbootstrap = ['10.0.0.1:1']";
    let key = concat!("[node]\nswarm-key = '", env!("CARGO_MANIFEST_DIR"), "/tests/keys/swarm.key'");
    for (line, config, expected) in [
        ("kadscope", "", OnByDefault),
        ("kadscope --network ipfs-lan", "", OnByDefault),
        ("kadscope --listen /ip4/127.0.0.1/tcp/0 --listen /ip4/10.0.0.2/tcp/0", "", OnByDefault),
        ("kadscope --listen /ip4/127.0.0.1/tcp/0 --listen /ip6/::1/tcp/0", "", OffByDefault(Loopback)),
        ("kadscope --peer 10.0.0.1:1", "", OffByDefault(NamedPeers)),
        ("kadscope --network ipfs-lan --bootstrap 10.0.0.1:1", "", OffByDefault(NamedPeers)),
        ("kadscope --network mine", mine, OffByDefault(NamedPeers)),
        ("kadscope --network mine", &format!("[node]\nmdns = true\n{mine}"), OffByDefault(NamedPeers)),
        ("kadscope", "[node]\npeer = '10.0.0.1:1'\nno-mdns = false", OffByDefault(NamedPeers)),
        ("kadscope --peer 10.0.0.1:1", key, On),
        ("kadscope --peer 10.0.0.1:1 --mdns", "[node]\nno-mdns = true", On),
        ("kadscope --peer 10.0.0.1:1 --no-mdns=false", "", On),
        ("kadscope --mdns run --no-mdns -c id", "", Off),
        ("kadscope --no-mdns", "[node]\nmdns = true", Off),
        ("kadscope --mdns=false", "", Off),
        ("kadscope --no-mdns --mdns", "", On),
        ("kadscope --no-mdns --no-mdns=false", "", On),
        ("kadscope --no-mdns=false --no-mdns", "", Off),
        ("kadscope --mdns=false run --mdns -c id", "", On),
        ("kadscope", "[node]\nmdns = false", Off),
        ("kadscope --network ipfs-lan", "[node]\nmdns = false", Off),
        ("kadscope --network ipfs --no-mdns=false", "", Off),
        ("kadscope demo --tcp=127.0.0.1 --no-mdns=false", "", Off),
        ("kadscope demo", "[demo]\ntcp = \"127.0.0.1\"\nmdns = true", Off),
    ] {
        assert_eq!(node_config(line, config).mdns, expected, "{line} with {config:?}");
    }
}

#[test]
fn file_overrides_the_defaults_of_a_public_network() {
    let node = node_config("kadscope --network ipfs", "[node]\nalpha = 5\nslow-after = 'off'");
    assert_eq!((node.alpha, node.slow_after), (5, kadscope_engine::node::SlowAfter::Off));
}

#[test]
fn file_is_merged_with_command_line() {
    let config = "theme = 'light'\n[node]\nk = 7\nalpha = 5\n[demo]\nnodes = 30\nplain = true";
    assert_eq!(node_config("kadscope --k 3", config).alpha, 3);
    assert_eq!(node_config("kadscope run -- x.txt", config).k, 7);
    assert!(matches!(task("kadscope demo --network", config), Task::Print(_)));

    let message = parse_line("kadscope demo 400", config).expect_err("too many plain nodes").to_string();
    assert!(message.contains("--plain supports at most 300 nodes"), "{message}");
    assert!(message.contains("some options were set in"), "{message}");

    for (line, theme) in [("kadscope --theme dark", "dark"), ("kadscope", "light")] {
        let Task::Explore(app::Config { settings, .. }) = task(line, config) else { panic!("no explorer") };
        assert_eq!(settings.theme, settings.themes.get(theme), "{line}");
    }

    let missing = required(Path::new("/nonexistent.toml"));
    assert!(parse(["kadscope"], Some(&missing)).is_err(), "a file that the user has chosen must exist");
}

#[test]
fn lookalike_characters_are_explained() {
    for (config, expected) in [
        (
            "theme =\u{a0}'dark'",
            "1: `theme =\u{a0}'dark'`: found a no-break space (U+00A0); replace it with a regular space",
        ),
        ("\ntheme = “dark”", "2: `theme = “dark”`: “ is a curly quote (U+201C); use \" instead"),
        (
            "```toml\ntheme = 'dark'\n```",
            "1: ````toml`: this is a Markdown code fence; remove both the opening and closing fences",
        ),
        ("tehme = 'x' # it’s", "1: `tehme = 'x' # it’s`: unknown field"),
    ] {
        let message = parse_error(config);
        assert!(message.starts_with(expected), "{message}");
    }
}

#[test]
fn latin_1_file_is_rejected_with_a_hint() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), b"# caf\xe9\n[node]\nk = 4\n").expect("write the file");
    let message = ConfigFile::load(&required(file.path())).expect_err("not UTF-8");
    assert!(message.ends_with(": not UTF-8 text; save the file as UTF-8"), "{message}");
}

#[test]
fn paths_are_relative_to_the_file() {
    let folder = tempfile::tempdir().expect("create a temporary folder");
    let path = folder.path().join("config.toml");
    fs::write(folder.path().join("peers.txt"), "/ip4/10.0.0.1/tcp/1\n").expect("write the file");
    fs::write(&path, "[node]\nidentity = 'node.key'\npeer = '@peers.txt'\nlog = 'Cargo.toml'").expect("write the file");

    let arguments = parse(["kadscope"], Some(&required(&path))).expect("its files are found");
    assert_eq!(arguments.log_path(), Some(Path::new("Cargo.toml")), "the file exists in the current folder");

    let Task::Explore(app::Config { session: session::Config::Node(node), .. }) =
        arguments.into_plan(Input::Terminal).open().expect("a key")
    else {
        panic!("no node")
    };
    assert!(folder.path().join("node.key").exists(), "the key is created next to the file");
    assert_eq!(node.peers.len(), 1);
}

#[test]
fn named_network_is_joined_as_a_whole() {
    let config = "[node]\nnetwork = 'mine'\nalpha = 2\n[networks.mine]\nprotocol = '/my/kad'\nbootstrap = ['/ip4/10.0.0.1/tcp/1']\nmode = 'client'";
    let mine = node_config("kadscope", config);
    assert_eq!((mine.protocol.as_str(), mine.mode, mine.peers.len()), ("/my/kad", ModeChoice::Client, 1));
    let other =
        node_config("kadscope --network ipfs-lan", &format!("{config}\n").replace("alpha", "protocol = '/x'\nalpha"));
    assert_eq!((other.protocol.as_str(), other.alpha, other.peers.len()), ("/ipfs/lan/kad/1.0.0", 2, 0));
    let Task::Print(list) = task("kadscope --network", config) else { panic!("only a list") };
    assert!(list.contains("\nmine         Defined in the configuration file (/my/kad, client mode"), "{list}");
}

#[test]
fn user_network_replaces_built_in_network() {
    let config = "[networks.celestia]\nprotocol = '/my/kad'\nbootstrap = ['/ip4/10.0.0.1/tcp/1']";
    let network = node_config("kadscope --network celestia", config);
    assert_eq!((network.protocol.as_str(), network.mode, network.peers.len()), ("/my/kad", ModeChoice::Server, 1));
    let Task::Print(list) = task("kadscope --network", config) else { panic!("only a list") };
    assert_eq!(list.matches("celestia ").count(), 1, "{list}");
}

#[test]
fn redefined_public_network_keeps_what_the_file_does_not_set() {
    let table = "[networks.ipfs]\nprotocol = '/ipfs/kad/1.0.0'\n";
    let settings = |line: &str, rest: &str| {
        let node = node_config(line, &format!("{table}{rest}"));
        (node.mode, node.record_rules, node.peers.len())
    };
    let built_in_peers = node_config("kadscope --network ipfs", "").peers.len();
    let bootstrap = "bootstrap = ['/ip4/10.0.0.1/tcp/1']\n";
    let key = concat!(env!("CARGO_MANIFEST_DIR"), "/tests/keys/swarm.key");

    assert_eq!(settings("kadscope --network ipfs", bootstrap), (ModeChoice::Client, RecordRules::Ipfs, 1));
    assert_eq!(
        settings("kadscope --network ipfs", "mode = 'server'"),
        (ModeChoice::Server, RecordRules::Ipfs, built_in_peers)
    );
    for rest in [format!("swarm-key = '{key}'"), format!("[node]\nnetwork = 'ipfs'\nswarm-key = '{key}'")] {
        let line = if rest.starts_with("[node]") { "kadscope" } else { "kadscope --network ipfs" };
        assert_eq!(settings(line, &rest), (ModeChoice::Server, RecordRules::Signed, 0), "{rest}");
    }
}

#[test]
fn inspected_network_may_be_set_in_file() {
    let config = "[inspect]\nnetwork = 'polkadot'";
    assert_eq!(node_config("kadscope inspect", config).peers.len(), 3);
}

#[test]
fn errors_name_line_setting_and_fix() {
    for (config, expected) in [
        ("theme = 'dark'\n\nmouse = 1", "3: `mouse = 1`: invalid type: integer `1`, expected a boolean"),
        ("them = 'dark'", "1: `them = 'dark'`: unknown field `them`, expected one of `theme`, `mouse`,"),
        ("theme = 'drak'", "1: `theme = 'drak'`: unknown theme; expected one of: terminal, dark, light, high-contrast"),
        ("[node]\nk = 30", "2: `k = 30`: k must be at most 20, because libp2p-kad"),
        ("[node]\nalpha = 0", "2: `alpha = 0`: --alpha must be between 1 and 20"),
        ("[node]\nrecord-tll = '1h'", "2: `record-tll = '1h'`: unknown setting; did you mean record-ttl?"),
        ("[node]\nfrob = 1", "unknown setting; expected one of: listen, peer, external,"),
        ("[node]\npeer = [1]", "2: `peer = [1]`: expected a quoted string"),
        ("[node]\npeer = ['10.0.0.1']", "the port is missing after 10.0.0.1; run `id`"),
        (&format!("theme = '{}'", "x".repeat(200_000)), "xxx…`: unknown theme"),
        ("[node]\nmove-data = true", "2: `move-data = true`: pass --move-data on the command line"),
        ("[node]\nno-mdns = 'yes'", "2: `no-mdns = 'yes'`: expected true or false"),
        (
            "[node]\nnetwork = 'mine'",
            "2: `network = 'mine'`: --network: unknown network mine; expected one of: ipfs, ipfs-lan",
        ),
        ("[node]\nnetwork = 'offce'\n[networks.office]\nprotocol = '/office/kad/1.0.0'", "did you mean office?"),
        ("[demo]\nidentity = 'key'", "2: `identity = 'key'`: --identity cannot be used with demo"),
        ("[demo]\nnodes = 'many'", "2: `nodes = 'many'`: expected a node count"),
        ("[networks.x]\nbootstrap = []", "1: `[networks.x]`: missing field `protocol`"),
        ("[networks.x]\nprotocol = 'x'", "2: `protocol = 'x'`: protocol name must start with a slash, as in /x"),
        ("[networks.x]\nprotocol = '/x'\nmode = 'no'", "3: `mode = 'no'`: expected one of: server, client, auto"),
        ("[themes.dark]\ntext = 'red'", "1: `[themes.dark]`: a theme named dark already exists"),
        ("[themes.x]\ntext = 'rose'", "2: `text = 'rose'`: expected a color"),
        ("[themes.x]\nfocus = 'red'", "2: `focus = 'red'`: expected one of: background"),
        ("theme = dark", "1: `theme = dark`:"),
        ("[node]\nrecord = 'a'\nrecord-ttl = 'soon'", "3: `record-ttl = 'soon'`: "),
        ("[demo]\nk = 4\nnodes = 0", "3: `nodes = 0`: node count must be at least 1"),
        ("[inspect]\nk = 10\nmode = 'server'", "3: `mode = 'server'`: inspect always runs in client mode"),
        ("[node]\nk = 2\nalpha = 3", "2: `k = 2`: --alpha must be between 1 and 2"),
        ("[node]\nnodes = 60", "2: `nodes = 60`: nodes belongs in the [demo] section"),
        ("[demo]\ntheme = 'dark'", "2: `theme = 'dark'`: this setting must come before the first section"),
        ("k = 4", "1: `k = 4`: unknown field `k`"),
    ] {
        let message = parse_error(config);
        assert!(message.contains(expected), "{config}: {message}");
    }
}

#[test]
fn file_is_read_with_any_encoding_but_must_exist_if_named() {
    let folder = tempfile::tempdir().expect("create a temporary folder");
    let path = folder.path().join("config.toml");
    assert!(ConfigFile::load(&optional(&path)).is_ok());
    let missing = format!("config.toml: {}", plain_error_message(&std::io::Error::from_raw_os_error(2)));
    let message = ConfigFile::load(&required(&path)).expect_err("the file is missing");
    assert!(message.contains(&missing), "{message}");

    let utf16: Vec<u8> = "\u{feff}theme = 'dark'\r\nmouse = false".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [utf16, b"\xef\xbb\xbftheme = 'dark'\r\nmouse = false\r\n".to_vec()] {
        fs::write(&path, bytes).expect("write the file");
        let config = ConfigFile::load(&required(&path)).expect("is read");
        assert_eq!(config.mouse(), Some(false));
        assert_eq!(config.theme, config.themes.get("dark"));
    }
    fs::write(&path, vec![b'#'; 2 << 20]).expect("write the file");
    assert!(ConfigFile::load(&required(&path)).is_err(), "too long");
}

#[test]
fn home_variable_in_path_suggests_tilde() {
    for path in ["$HOME/node.key", "${HOME}/node.key", "%USERPROFILE%/node.key"] {
        let ConfigError { line_number, message } =
            ConfigFile::parse(&format!("[node]\nidentity = \"{path}\""), Path::new("/etc")).expect_err(path);
        assert_eq!(line_number, 2);
        assert!(message.ends_with("variables are not expanded here; use ~/node.key instead"), "{message}");
    }
}

#[test]
fn empty_file_is_reported_only_if_required() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let empty_file = |location| ConfigFile::load(&location).expect("the file is valid").empty_file;
    assert_eq!(empty_file(required(file.path())).as_deref(), Some(file.path()));
    assert_eq!(empty_file(optional(file.path())), None);

    fs::write(file.path(), "# all defaults\n").expect("write the file");
    assert_eq!(empty_file(required(file.path())), None);
}

#[test]
fn network_has_its_own_swarm_key() {
    let dir = tempfile::tempdir().expect("a temporary folder");
    fs::copy("tests/keys/swarm.key", dir.path().join("mine.key")).expect("copy the key");
    let path = dir.path().join("config.toml");
    let config = "[node]\nswarm-key = 'mine.key'\n[networks.mine]\nprotocol = '/a/kad'\nswarm-key = 'mine.key'";
    fs::write(&path, config).expect("write the file");

    for (line, has_key) in [("kadscope", true), ("kadscope --network mine", true), ("kadscope --network ipfs", false)] {
        let arguments = parse(line.split(' '), Some(&required(&path))).unwrap_or_else(|error| panic!("{error}"));
        let Ok(Task::Explore(app::Config { session: session::Config::Node(node), .. })) =
            arguments.into_plan(Input::Terminal).open()
        else {
            panic!("{line} should start a node")
        };
        assert_eq!(node.security.swarm_key.is_some(), has_key, "{line}");
    }
}

#[test]
fn certificate_is_one_file_or_a_list() {
    for (value, is_expired) in
        [("'tests/keys/expired.pem'", true), ("['tests/keys/fullchain.pem', 'tests/keys/privkey.pem']", false)]
    {
        let arguments = parse_line("kadscope", &format!("[node]\ncertificate = {value}")).expect(value);
        let files = arguments.options.certificate_files;
        assert!(!files.is_empty(), "{value}");
        assert_eq!(files.expiry_warning().is_some(), is_expired, "{value}");
    }
}

#[test]
fn bootstrap_peer_may_be_a_host_and_port() {
    let network: Network = toml::from_str("protocol = '/lab'\nbootstrap = ['laptop:4001']").expect("valid TOML");
    let bootstrap = network.to_named_network("lab").ok().map(|network| network.bootstrap[0].to_string());
    assert_eq!(bootstrap.as_deref(), Some("/dns/laptop/tcp/4001"));
}
