//! The configuration file: its template, its mistakes, and what has precedence over it.

use std::fs;

use super::*;
use crate::{
    app,
    cli::{Task, parse},
};
use kadscope_engine::{command::ModeChoice, node, session};

/// Returns the template with the settings in force: all, or only those that show a default.
fn template(has_examples: bool) -> String {
    let mut is_example = false;
    let lines = TEMPLATE.lines().map(|line| {
        let comment = line.strip_prefix("# ");
        is_example = match comment {
            Some(comment) => comment.contains("e.g."),
            None => is_example && !line.is_empty(),
        };
        let setting = line.strip_prefix('#').filter(|setting| !setting.starts_with(' '));
        setting.filter(|_| has_examples || !is_example).unwrap_or("")
    });
    lines.collect::<Vec<_>>().join("\n")
}

/// Starts this line with a configuration file.
fn started(line: &str, config: &str) -> Task {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), config).expect("can be written");
    let usual = UsualConfig { path: file.path().to_owned(), must_exist: true };
    let arguments = parse(line.split(' '), Some(&usual)).unwrap_or_else(|error| panic!("{line}: {error}"));
    arguments.task().expect("no identity file to fail")
}

fn session(line: &str, config: &str) -> session::Config {
    match started(line, config) {
        Task::Explore(app::Config { session, .. }) => session,
        Task::Run(run) => run.session,
        _ => {
            panic!("{line} starts nothing")
        }
    }
}

fn node(line: &str, config: &str) -> node::Config {
    match session(line, config) {
        session::Config::Node(node) => node,
        session::Config::Demo(demo) => demo.node,
    }
}

fn refusal(config: &str) -> String {
    let (line, why) = ConfigFile::parse(config, Path::new("")).expect_err(config);
    format!("{line}: {why}")
}

#[test]
fn template_has_every_setting_with_its_default() {
    ConfigFile::parse(&template(true), Path::new("")).unwrap_or_else(|error| panic!("{error:?} in {}", template(true)));
    let defaults = template(false);
    for line in ["kadscope", "kadscope demo", "kadscope inspect /ip4/127.0.0.1/tcp/1"] {
        let shown = |config: &str| {
            let node = node::Config {
                identity: libp2p::identity::Keypair::ed25519_from_bytes([1; 32]).expect("a key"),
                ..node(line, config)
            };
            format!("{node:?}")
        };
        assert_eq!(shown(&defaults), shown(""), "{line}");
    }
    let (node, demo) = TEMPLATE.split_once("#[demo]").expect("a section for each");
    let is_in = |text: &str, name: &str| text.contains(&format!("\n#{name} = "));
    for option in options_of("node").iter().chain(&options_of("demo")).filter_map(Arg::get_long) {
        assert!(is_in(node, option) || is_in(demo, option), "{option} is missing");
    }
}

#[test]
fn typed_options_have_precedence() {
    let config = "[node]\nk = 7\nno-mdns = true\npeer = ['/ip4/10.0.0.1/tcp/1', '/ip4/10.0.0.2/tcp/1']\n[demo]\nk = 5\nnodes = 30";
    let given = |line: &str| {
        let node = node(line, config);
        (node.k, node.mdns, node.peers.len())
    };
    assert_eq!(given("kadscope"), (7, false, 2));
    assert_eq!(given("kadscope run -c help"), (7, false, 2));
    assert_eq!(given("kadscope --k 9 --no-mdns=false --peer /ip4/10.0.0.3/tcp/1"), (9, true, 1));
    assert_eq!(given("kadscope run --demo 10 -c help").0, 20, "`run --demo` does not use the configured k");
    let nodes = |line: &str| match session(line, config) {
        session::Config::Demo(demo) => (demo.nodes, demo.node.k),
        session::Config::Node(_) => panic!("no demo network"),
    };
    assert_eq!((nodes("kadscope demo"), nodes("kadscope demo 40 --k=6")), ((30, 5), (40, 6)));
}

#[test]
fn file_does_not_disturb_what_is_typed() {
    let config = "theme = 'light'\n[node]\nk = 7\nalpha = 5\n[demo]\nnodes = 30\nplain = true";
    assert_eq!(node("kadscope --k 3", config).alpha, 3);
    assert_eq!(node("kadscope run -- x.txt", config).k, 7);
    assert!(matches!(started("kadscope demo --network", config), Task::Print(_)));
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), config).expect("can be written");
    let usual = UsualConfig { path: file.path().to_owned(), must_exist: true };
    let refused = parse("kadscope demo 400".split(' '), Some(&usual)).expect_err("too many plain nodes").to_string();
    assert!(
        refused.contains("--plain: at most 300 nodes") && refused.contains("together with the options in"),
        "{refused}"
    );
    for (line, theme) in [("kadscope --theme dark", "dark"), ("kadscope", "light")] {
        let Task::Explore(app::Config { settings, .. }) = started(line, config) else { panic!("no explorer") };
        assert_eq!(settings.theme, settings.themes.get(theme), "{line}");
    }
    let missing = UsualConfig { path: "/nonexistent.toml".into(), must_exist: true };
    assert!(parse(["kadscope"], Some(&missing)).is_err(), "KADSCOPE_CONFIG names it");
}

#[test]
fn characters_that_only_look_right_are_named() {
    for (config, said) in [
        (
            "theme =\u{a0}'dark'",
            "1: `theme =\u{a0}'dark'`: there is a no-break space (U+00A0): replace it with a normal one",
        ),
        ("\ntheme = “dark”", "2: `theme = “dark”`: “ is a curly quote (U+201C): use \" instead"),
        ("```toml\ntheme = 'dark'\n```", "1: ````toml`: this line is from Markdown: remove it, and the one at the end"),
        ("tehme = 'x' # it’s", "1: `tehme = 'x' # it’s`: unknown field"),
        ("[node]\nmdns = false", "2: `mdns = false`: mdns is on, unless you set no-mdns = true"),
    ] {
        assert!(refusal(config).starts_with(said), "{}", refusal(config));
    }
}

#[test]
fn latin_1_is_told_how_to_save() {
    let file = tempfile::NamedTempFile::new().expect("a temporary file");
    fs::write(file.path(), b"# caf\xe9\n[node]\nk = 4\n").expect("can be written");
    let why = ConfigFile::open(file.path(), true).expect_err("not UTF-8");
    assert!(why.ends_with(": not UTF-8 text; save the file as UTF-8"), "{why}");
}

#[test]
fn paths_are_relative_to_the_file() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("config.toml");
    fs::write(folder.path().join("peers.txt"), "/ip4/10.0.0.1/tcp/1\n").expect("can be written");
    fs::write(&path, "[node]\nidentity = 'node.key'\npeer = '@peers.txt'\nlog = 'Cargo.toml'").expect("can be written");
    let usual = UsualConfig { path, must_exist: true };
    let arguments = parse(["kadscope"], Some(&usual)).expect("its files are found");
    assert_eq!(arguments.log(), Some(&"Cargo.toml".into()), "it exists where the program starts");
    let Task::Explore(app::Config { session: session::Config::Node(node), .. }) = arguments.task().expect("a key")
    else {
        panic!("no node")
    };
    assert!(folder.path().join("node.key").exists() && node.peers.len() == 1);
}

#[test]
fn named_network_is_joined_as_a_whole() {
    let config = "[node]\nnetwork = 'mine'\nalpha = 2\n[networks.mine]\nprotocol = '/my/kad'\nbootstrap = ['/ip4/10.0.0.1/tcp/1']\nmode = 'client'";
    let mine = node("kadscope", config);
    assert_eq!((mine.protocol.as_str(), mine.mode, mine.peers.len()), ("/my/kad", ModeChoice::Client, 1));
    let other = node("kadscope --network ipfs-lan", &format!("{config}\n").replace("alpha", "protocol = '/x'\nalpha"));
    assert_eq!((other.protocol.as_str(), other.alpha, other.peers.len()), ("/ipfs/lan/kad/1.0.0", 2, 0));
    let Task::Print(list) = started("kadscope --network", config) else { panic!("only a list") };
    assert!(list.contains("\nmine         from the configuration file: /my/kad. Joins in client mode"), "{list}");
}

#[test]
fn own_network_replaces_built_in_one_of_same_name() {
    let config = "[networks.celestia]\nprotocol = '/my/kad'\nbootstrap = ['/ip4/10.0.0.1/tcp/1']";
    let own = node("kadscope --network celestia", config);
    assert_eq!((own.protocol.as_str(), own.mode, own.peers.len()), ("/my/kad", ModeChoice::Server, 1));
    let Task::Print(list) = started("kadscope --network", config) else { panic!("only a list") };
    assert_eq!(list.matches("celestia ").count(), 1, "{list}");
}

#[test]
fn inspected_network_may_be_set_in_file() {
    let config = "[inspect]\nnetwork = 'polkadot'";
    assert_eq!(node("kadscope inspect", config).peers.len(), 3);
}

#[test]
fn mistakes_name_line_field_and_remedy() {
    for (config, expected) in [
        ("theme = 'dark'\n\nmouse = 1", "3: `mouse = 1`: invalid type: integer `1`, expected a boolean"),
        ("them = 'dark'", "1: `them = 'dark'`: unknown field `them`, expected one of `theme`, `mouse`,"),
        ("theme = 'drak'", "1: `theme = 'drak'`: unknown theme; expected one of: terminal, dark, light, high-contrast"),
        ("[node]\nk = 30", "2: `k = 30`: at most 20: libp2p-kad"),
        ("[node]\nalpha = 0", "2: `alpha = 0`: --alpha must be 1 to 20"),
        ("[node]\nrecord-tll = '1h'", "2: `record-tll = '1h'`: unknown setting; did you mean record-ttl?"),
        ("[node]\nfrob = 1", "unknown setting; expected one of: listen, peer, external,"),
        ("[node]\npeer = [1]", "2: `peer = [1]`: expected a text in quotes"),
        ("[node]\npeer = ['10.0.0.1:80']", "expected a multiaddr"),
        ("[node]\nno-mdns = 'yes'", "2: `no-mdns = 'yes'`: expected true or false"),
        (
            "[node]\nnetwork = 'mine'",
            "2: `network = 'mine'`: --network: unknown network mine; expected one of: ipfs, ipfs-lan",
        ),
        ("[node]\nnetwork = 'offce'\n[networks.office]\nprotocol = '/office/kad/1.0.0'", "Did you mean office?"),
        ("[demo]\nidentity = 'key'", "2: `identity = 'key'`: --identity cannot be used with demo"),
        ("[demo]\nnodes = 'many'", "2: `nodes = 'many'`: expected a number of nodes"),
        ("[networks.x]\nbootstrap = []", "1: `[networks.x]`: missing field `protocol`"),
        ("[networks.x]\nprotocol = 'x'", "2: `protocol = 'x'`: a protocol name starts with a slash: /x"),
        ("[networks.x]\nprotocol = '/x'\nmode = 'no'", "3: `mode = 'no'`: expected one of: server, client, auto"),
        ("[themes.dark]\ntext = 'red'", "1: `[themes.dark]`: kadscope has a theme dark already"),
        ("[themes.x]\ntext = 'rose'", "2: `text = 'rose'`: expected a color"),
        ("[themes.x]\nfocus = 'red'", "2: `focus = 'red'`: expected one of: background"),
        ("theme = dark", "1: `theme = dark`:"),
        ("[node]\nrecord = 'a'\nrecord-ttl = 'soon'", "3: `record-ttl = 'soon'`: "),
        ("[demo]\nk = 4\nmdns = true", "3: `mdns = true`: also needs --tcp"),
        ("[demo]\nk = 4\nnodes = 0", "3: `nodes = 0`: a network needs"),
        ("[inspect]\nk = 10\nmode = 'server'", "3: `mode = 'server'`: inspect is always a client"),
        ("[node]\nk = 2\nalpha = 3", "2: `k = 2`: --alpha must be 1 to 2"),
        ("[node]\nnodes = 60", "2: `nodes = 60`: nodes belongs in the section [demo]"),
        ("[demo]\ntheme = 'dark'", "2: `theme = 'dark'`: this setting belongs above all sections"),
        ("k = 4", "1: `k = 4`: unknown field `k`"),
    ] {
        let said = refusal(config);
        assert!(said.contains(expected), "{config}: {said}");
    }
}

#[test]
fn file_is_read_with_any_encoding_but_must_exist_if_named() {
    let folder = tempfile::tempdir().expect("a folder");
    let path = folder.path().join("config.toml");
    assert!(ConfigFile::open(&path, false).is_ok());
    let missing = format!("config.toml: {}", in_words(&std::io::Error::from_raw_os_error(2)));
    assert!(ConfigFile::open(&path, true).expect_err("missing").contains(&missing));
    let utf16: Vec<u8> = "\u{feff}theme = 'dark'\r\nmouse = false".encode_utf16().flat_map(u16::to_le_bytes).collect();
    for bytes in [utf16, b"\xef\xbb\xbftheme = 'dark'\r\nmouse = false\r\n".to_vec()] {
        fs::write(&path, bytes).expect("can be written");
        let config = ConfigFile::open(&path, true).expect("is read");
        assert!(config.leaves_mouse() && config.theme == config.themes.get("dark"));
    }
    fs::write(&path, vec![b'#'; 2 << 20]).expect("can be written");
    assert!(ConfigFile::open(&path, true).is_err(), "too long");
}

#[test]
fn variable_in_path_names_short_form() {
    for path in ["$HOME/node.key", "${HOME}/node.key", "%USERPROFILE%/node.key"] {
        let (line, why) =
            ConfigFile::parse(&format!("[node]\nidentity = \"{path}\""), Path::new("/etc")).expect_err(path);
        assert_eq!(line, 2);
        assert!(why.ends_with("variables are not replaced here: write ~/node.key"), "{why}");
    }
}

#[test]
fn empty_file_is_noted_only_if_it_was_named() {
    let file = tempfile::NamedTempFile::new().expect("a file");
    let empty = |is_named| ConfigFile::open(file.path(), is_named).expect("has no mistake").empty;
    assert_eq!((empty(true).as_deref(), empty(false)), (Some(file.path()), None));
    std::fs::write(file.path(), "# all defaults\n").expect("can be written");
    assert_eq!(empty(true), None);
}
