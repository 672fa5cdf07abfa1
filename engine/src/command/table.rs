//! The command table, which drives parsing, help, completion and the list in the manual.
//!
//! To add a command, add an entry here and a variant to [`NodeCommand`], [`DemoCommand`] or [`SessionCommand`].

use std::ops::Range;

use super::{
    Command::{self, Demo, Node, Session},
    CommandSpec, DemoCommand, DirectQuery, Effect, Group, Listing, Needs, NodeCommand, OptionSpec, ParseError,
    ScreenFormat, ScriptCommand, SessionCommand,
    pasted::command_words,
    spec::{arguments::ArgumentReader, command},
};
use crate::{
    dht::name::{parse_host_and_port, parse_typed_address},
    format::{escape, find_similar, sanitize_input},
    glossary,
};

const REGION: OptionSpec =
    OptionSpec { name: "--region", about: "also send to nearby peers to resist sybils (must precede KEY)" };
const LAST: OptionSpec = OptionSpec { name: "--last", about: "also include events from the last DUR" };

pub(super) const PROVIDERS: CommandSpec =
    command("providers", Group::Data, Needs::Node, "find the providers of a key", |args| {
        Ok(Node(NodeCommand::Providers { key: args.content_key()? }))
    })
    .arguments("KEY", "providers hash:greeting")
    .aliases(&["get_providers", "find_providers"]);

/// All commands, in the order in which completion offers them, and in which the help lists each group.
pub const COMMANDS: &[CommandSpec] = &[
    command("put", Group::Data, Needs::Node, "store a value on the closest peers", parse_put)
        .arguments("KEY VALUE", "put greeting hello world")
        .aliases(&["put_value", "store"])
        .options(&[OptionSpec { name: "--file", about: "store the bytes of a file: put --file PATH KEY" }, REGION]),
    command("get", Group::Data, Needs::Node, "fetch the value of a key", parse_get)
        .arguments("KEY", "get greeting")
        .aliases(&["get_value", "find_value"])
        .options(&[OptionSpec {
            name: "--output",
            about: "write the value to a file, or to - in scripts: get --output PATH KEY",
        }]),
    command("provide", Group::Data, Needs::Node, "announce this node as a provider (at most k per key)", |args| {
        let has_leading_option = args.eat_flag("--region");
        let key = args.content_key()?;
        let in_region = has_leading_option || args.eat_flag("--region");
        Ok(Node(NodeCommand::Provide { key, in_region }))
    })
    .arguments("KEY", "provide hash:greeting")
    .aliases(&["put_provider", "start_providing"])
    .options(&[REGION]),
    PROVIDERS,
    command("copies", Group::Inspect, Needs::Node, "check which of the closest peers hold a key", |args| {
        Ok(Node(args.copies()?))
    })
    .arguments("[--providers] [--reachable] KEY|off [--every DUR]", "copies greeting --every 30s")
    .aliases(&["holders"])
    .options(&[
        OptionSpec { name: "--providers", about: "check which of them know a provider, and dial the providers" },
        OptionSpec { name: "--reachable", about: "like --providers, but fail unless a provider is reached" },
        OptionSpec { name: "--every", about: "repeat the check at this interval, until `copies off`" },
    ]),
    command("id", Group::Manage, Needs::Nothing, "show this node's peer ID and addresses", |_| {
        Ok(Session(SessionCommand::Show(Listing::Id)))
    }),
    command("dial", Group::Manage, Needs::Node, "connect to an address or a peer", |args| {
        Ok(Node(NodeCommand::Dial(args.dial_target()?)))
    })
    .arguments("MULTIADDR|PEER", "dial /ip4/127.0.0.1/tcp/4001")
    .aliases(&["connect"])
    .effect(Effect::EditsTable),
    command(
        "bootstrap",
        Group::Manage,
        Needs::Node,
        "look up this node's own ID and refresh its routing table",
        parse_bootstrap,
    ),
    command(
        "add",
        Group::Manage,
        Needs::Node,
        "add a peer to the routing table; a demo node needs no address",
        |args| {
            let peer = args.peer()?;
            Ok(Node(NodeCommand::Add { peer, address: args.address_for(&peer)? }))
        },
    )
    .arguments("PEER MULTIADDR", "add 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN /ip4/127.0.0.1/tcp/4001")
    .aliases(&["add_address"])
    .effect(Effect::EditsTable),
    command("forget", Group::Manage, Needs::Node, "remove a peer from the routing table", parse_forget)
        .arguments("PEER", "forget 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN")
        .aliases(&["remove_peer"])
        .effect(Effect::EditsTable),
    command("remove", Group::Manage, Needs::Node, "remove a record from this node's store", |args| {
        Ok(Node(NodeCommand::Remove { key: args.record_key()? }))
    })
    .arguments("KEY", "remove greeting")
    .aliases(&["rm", "delete", "remove_record"]),
    command("unprovide", Group::Manage, Needs::Node, "stop providing a key", |args| {
        Ok(Node(NodeCommand::Unprovide { key: args.content_key()? }))
    })
    .arguments("KEY", "unprovide hash:greeting")
    .aliases(&["stop_providing"]),
    command("mode", Group::Manage, Needs::Node, "choose whether this node responds to other peers", |args| {
        Ok(Node(NodeCommand::Mode(args.mode()?)))
    })
    .arguments("server|client|auto", "mode client"),
    command("pause", Group::Step, Needs::Node, "pause this node's queries; it still responds to other peers", |_| {
        Ok(Node(NodeCommand::Pause))
    })
    .effect(Effect::ControlsStepping),
    command("step", Group::Step, Needs::Node, "advance paused queries by one step, or by N", step)
        .arguments("[N]", "step 3")
        .effect(Effect::ControlsStepping),
    command("guess", Group::Step, Needs::Node, "predict which peers will be queried next, then step", |args| {
        Ok(Session(SessionCommand::Guess { peers: args.peers()? }))
    })
    .arguments("[PEER]…", "guess"),
    command("resume", Group::Step, Needs::Node, "resume paused queries", |_| Ok(Node(NodeCommand::Resume)))
        .aliases(&["continue"])
        .effect(Effect::ControlsStepping),
    command("closest", Group::Inspect, Needs::Node, "find the peers closest to a key or a peer", |args| {
        Ok(Node(NodeCommand::Closest { key: args.key_or_peer()? }))
    })
    .arguments("KEY|PEER", "closest \"greeting\"")
    .aliases(&["get_closest_peers", "find_node", "lookup"]),
    command(
        "ping",
        Group::Inspect,
        Needs::Node,
        "measure 5 round trips to a peer over a separate connection",
        |args| Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Ping })),
    )
    .arguments("MULTIADDR|PEER", "ping /ip4/127.0.0.1/tcp/4001"),
    command(
        "ask",
        Group::Inspect,
        Needs::Node,
        "query one peer for a key's value, providers and closer peers",
        |args| Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Key(args.content_key()?) })),
    )
    .arguments("MULTIADDR|PEER KEY", "ask /ip4/127.0.0.1/tcp/4001 greeting"),
    command("table", Group::Inspect, Needs::Node, "show this node's routing table, or fetch a peer's", |args| {
        if args.is_at_end() {
            return Ok(Session(SessionCommand::Show(Listing::Buckets)));
        }
        Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Table }))
    })
    .arguments("[MULTIADDR|PEER]", "table /ip4/127.0.0.1/tcp/4001")
    .aliases(&["routing_table"]),
    command(
        "quorum",
        Group::Manage,
        Needs::Node,
        "set how many peers must return or store a value, at most k",
        |args| Ok(Node(NodeCommand::Quorum(args.quorum()?))),
    )
    .arguments("one|majority|all|N", "quorum majority"),
    command("crawl", Group::Inspect, Needs::Node, "visit every reachable peer and show the whole network", |args| {
        Ok(Node(args.crawl()?))
    })
    .arguments("[off] [--tables] [--parallel N] [--limit N]", "crawl --tables")
    .options(&[
        OptionSpec { name: "--tables", about: "also read each peer's routing table" },
        OptionSpec { name: "--parallel", about: "peers to query at a time [default: 128]" },
        OptionSpec { name: "--limit", about: "max peers to visit [default: 50,000]" },
    ]),
    command("be", Group::Demo, Needs::Demo, "switch to another node of the demo or the viewer", |args| {
        let (node, disjoint_paths) = args.with_flag("--disjoint-paths", ArgumentReader::node)?;
        Ok(Demo(DemoCommand::Be { node, disjoint_paths }))
    })
    .arguments("NODE [--disjoint-paths]", "be n7")
    .aliases(&["as", "attach"])
    .options(&[OptionSpec { name: "--disjoint-paths", about: "restart the node with disjoint lookup paths" }]),
    command(
        "spawn",
        Group::Demo,
        Needs::Demo,
        "start N nodes (default: 1); with --ids, `spawn n9` starts node 9",
        |args| args.spawn().map(Demo),
    )
    .arguments("[--paused] [--peer NODE] [N]", "spawn 10")
    .options(&[
        OptionSpec { name: "--paused", about: "do not join until you switch to the node and run `bootstrap`" },
        OptionSpec { name: "--peer", about: "join through this node only" },
    ])
    .effect(Effect::ChangesNetwork),
    command("kill", Group::Demo, Needs::Demo, "stop demo nodes", |args| {
        let (nodes, silent) = args.with_flag("--silent", ArgumentReader::nodes)?;
        Ok(Demo(DemoCommand::Kill { silent, nodes }))
    })
    .arguments("[--silent] NODE…", "kill n3-n9 holders:10")
    .options(&[OptionSpec { name: "--silent", about: "keep their connections open, but stop responding" }])
    .effect(Effect::ChangesNetwork),
    command(
        "restart",
        Group::Demo,
        Needs::Demo,
        "restart demo nodes with the same peer ID and an empty store",
        |args| Ok(Demo(DemoCommand::Restart { nodes: args.nodes()? })),
    )
    .arguments("NODE…", "restart n3-n9")
    .effect(Effect::ChangesNetwork),
    command("churn", Group::Demo, Needs::Demo, "replace RATE random nodes with new ones every minute", |args| {
        Ok(Demo(DemoCommand::Churn { per_minute: args.churn_rate()? }))
    })
    .arguments("RATE|off", "churn 60")
    .effect(Effect::ChangesNetwork),
    command("latency", Group::Demo, Needs::Demo, "set the one-way latency between demo nodes", |args| {
        Ok(Demo(DemoCommand::Latency { one_way: args.duration()? }))
    })
    .arguments("DUR", "latency 150ms")
    .effect(Effect::ChangesNetwork),
    command("loss", Group::Demo, Needs::Demo, "drop and retransmit PERCENT of writes between demo nodes", |args| {
        Ok(Demo(DemoCommand::Loss { percent: args.percent()? }))
    })
    .arguments("PERCENT", "loss 5")
    .effect(Effect::ChangesNetwork),
    command("partition", Group::Demo, Needs::Demo, "split demo nodes off into a separate network partition", |args| {
        Ok(Demo(DemoCommand::Partition { nodes: args.nodes()? }))
    })
    .arguments("NODE…", "partition n0-n99")
    .aliases(&["cut"])
    .effect(Effect::ChangesNetwork),
    command("heal", Group::Demo, Needs::Demo, "end the partition and deliver the delayed messages", |_| {
        Ok(Demo(DemoCommand::Heal))
    })
    .effect(Effect::ChangesNetwork),
    command(
        "sybils",
        Group::Demo,
        Needs::Demo,
        "start N malicious demo nodes near a key to hide it (default: k)",
        |args| Ok(Demo(args.sybils()?)),
    )
    .arguments("KEY [N]|off", "sybils greeting")
    .effect(Effect::ChangesNetwork),
    command("liars", Group::Demo, Needs::Demo, "make PERCENT of demo nodes lie about every key", |args| {
        Ok(Demo(DemoCommand::Liars { percent: args.percent_or_off()? }))
    })
    .arguments("PERCENT|off", "liars 30")
    .effect(Effect::ChangesNetwork),
    command(
        "unreachable",
        Group::Demo,
        Needs::Demo,
        "turn PERCENT of demo nodes into clients that cannot be dialed",
        |args| Ok(Demo(DemoCommand::Unreachable { percent: args.percent_or_off()? })),
    )
    .arguments("PERCENT|off", "unreachable 90")
    .effect(Effect::ChangesNetwork),
    command("record", Group::Script, Needs::Events, "record events to FILE for `kadscope replay`", |args| {
        let file = args.file_or_off()?;
        let last = if file.is_some() { args.last_option()? } else { None };
        Ok(Session(SessionCommand::Record { file, last }))
    })
    .arguments("FILE|off [--last DUR]", "record lecture.jsonl")
    .options(&[LAST])
    .effect(Effect::Captures),
    command(
        "export",
        Group::Script,
        Needs::Nothing,
        "save the current state as .json, or the last crawl as .csv or .dot",
        |args| Ok(Session(SessionCommand::Export { file: args.file()?, last: args.last_option()? })),
    )
    .arguments("FILE [--last DUR]", "export now.json")
    .options(&[LAST])
    .effect(Effect::Captures),
    command(
        "screen",
        Group::Script,
        Needs::Nothing,
        "save a screenshot as SVG (FILE.svg) or as plain text",
        parse_screen,
    )
    .arguments("FILE [--light] [--picture]", "screen lookup.svg")
    .aliases(&["screenshot"])
    .options(&[
        OptionSpec { name: "--light", about: "dark text on a light background, as in light themes" },
        OptionSpec { name: "--picture", about: "only the lookup diagram, the chart or the tree" },
    ])
    .effect(Effect::Captures),
    command("jump", Group::Script, Needs::Playback, "go to a time or a percentage position in a recording", |args| {
        Ok(Session(SessionCommand::Jump { target: args.jump_target()? }))
    })
    .arguments("DUR|-DUR|PERCENT|now|at TIME", "jump 1m30s")
    .aliases(&["goto"]),
    command(
        "speed",
        Group::Script,
        Needs::Playback,
        "in a recording: set the playback speed, from 1/8 to 64",
        |args| Ok(Session(SessionCommand::Speed { exponent: args.speed()? })),
    )
    .arguments("FACTOR", "speed 2"),
    command("tour", Group::Script, Needs::LocalDemo, "start the guided tour of the demo network", |_| {
        Ok(Session(SessionCommand::Script(ScriptCommand::Tour)))
    }),
    command("learn", Group::Script, Needs::Nothing, "list the lessons, or start one in a new demo network", |args| {
        Ok(Session(match args.optional_name() {
            Some(name) => SessionCommand::Script(ScriptCommand::Lesson(name)),
            None => SessionCommand::Show(Listing::Lessons),
        }))
    })
    .arguments("[distance|lookup|buckets|scale|copies|providers|expiry|churn|attack]", "learn distance"),
    command("script", Group::Script, Needs::Events, "play a script on screen; press Enter to advance", |args| {
        Ok(Session(SessionCommand::Script(args.script()?)))
    })
    .arguments("FILE|again|off", "script lecture.txt"),
    command("wait", Group::Script, Needs::Script, "in scripts: wait for DUR", |args| {
        Ok(Session(SessionCommand::Wait { duration: args.duration()? }))
    })
    .arguments("DUR", "wait 2s")
    .aliases(&["sleep"]),
    command(
        "expect",
        Group::Script,
        Needs::Script,
        "in scripts: fail unless the last result has this text or outcome",
        |args| Ok(Session(SessionCommand::Expect(args.expectation()?))),
    )
    .arguments("TEXT|[not] OUTCOME", "expect hello world"),
    command("quiz", Group::Script, Needs::Script, "in scripts: ask for a number, then reveal the answer", |args| {
        Ok(Session(SessionCommand::Quiz { variable: args.variable()?, text: args.text()? }))
    })
    .arguments(
        "nodes|k|holders|peers|far|far-peers|asked|hops TEXT",
        "quiz holders How many nodes hold the value now?",
    ),
    command("peers", Group::View, Needs::Nothing, "show the peers that this node knows", |_| {
        Ok(Session(SessionCommand::Show(Listing::Peers)))
    }),
    command("reachable", Group::Manage, Needs::Node, "ask peers to dial this node's public addresses", |_| {
        Ok(Node(NodeCommand::Reachable))
    }),
    command("buckets", Group::View, Needs::Nothing, "show this node's routing table, bucket by bucket", |_| {
        Ok(Session(SessionCommand::Show(Listing::Buckets)))
    }),
    command("queries", Group::View, Needs::Nothing, "show all queries and the selected query's lookup", |_| {
        Ok(Session(SessionCommand::Show(Listing::Queries)))
    }),
    command("log", Group::View, Needs::Nothing, "show all notices, newest first", |_| {
        Ok(Session(SessionCommand::Show(Listing::Log)))
    }),
    command("network", Group::View, Needs::Nothing, "show the nodes of a demo or a viewer, or the last crawl", |_| {
        Ok(Session(SessionCommand::Show(Listing::Network)))
    }),
    command("records", Group::View, Needs::Nothing, "show the records stored on this node, or on NODE", |args| {
        Ok(Session(SessionCommand::Show(Listing::Records { node: args.optional_peer()? })))
    })
    .arguments("[NODE]", "records"),
    command("requests", Group::View, Needs::Nothing, "show the requests that this node sends and receives", |_| {
        Ok(Session(SessionCommand::Show(Listing::Requests)))
    }),
    command("changes", Group::View, Needs::Nothing, "show routing table changes and their causes", |args| {
        Ok(Session(SessionCommand::Show(Listing::Changes(args.change_filter()?))))
    })
    .arguments("[DUR] [PEER]", "changes 5m"),
    command(
        "census",
        Group::Inspect,
        Needs::Nothing,
        "summarize the last crawl, or the peer density around a key",
        |args| Ok(Session(SessionCommand::Show(Listing::Census { key: args.optional_key()? }))),
    )
    .arguments("[KEY]", "census"),
    command(
        "mdns",
        Group::View,
        Needs::Nothing,
        "show incoming mDNS messages, including those that were ignored",
        |_| Ok(Session(SessionCommand::Show(Listing::Mdns))),
    ),
    command(
        "help",
        Group::Terminal,
        Needs::Nothing,
        "list all keys and commands, or explain a command or term (e.g. bucket)",
        |args| Ok(Session(SessionCommand::Help { topic: help_topic(args)? })),
    )
    .arguments("[COMMAND|TERM]", "help put")
    .aliases(&["?", "h", "man"]),
    command(
        "theme",
        Group::Terminal,
        Needs::Nothing,
        "switch to a built-in theme, or one from the configuration file",
        |args| Ok(Session(SessionCommand::Theme { name: args.optional_name() })),
    )
    .arguments("[terminal|dark|light|high-contrast|high-contrast-light|color-blind|NAME]", "theme light")
    .aliases(&["colors"]),
    command("mouse", Group::Terminal, Needs::Nothing, "turn mouse capture on or off", |args| {
        Ok(Session(SessionCommand::Mouse { on: args.on_or_off()? }))
    })
    .arguments("on|off", "mouse off"),
    command("clear", Group::Terminal, Needs::Nothing, "clear the notices on the screen", |_| {
        Ok(Session(SessionCommand::Clear))
    })
    .aliases(&["cls"]),
    command("quit", Group::Terminal, Needs::Nothing, "quit without asking for confirmation", |_| {
        Ok(Session(SessionCommand::Quit))
    })
    .aliases(&["q", "exit", "bye"]),
];

impl Group {
    pub fn commands(self) -> impl Iterator<Item = &'static CommandSpec> {
        COMMANDS.iter().filter(move |spec| spec.group == self)
    }
}

impl Command {
    pub fn needs(&self) -> Needs {
        command_for_line(&self.to_string()).map_or(Needs::Nothing, |spec| spec.needs)
    }
}

/// Looks up a command in a `const` block, which fails to compile if the table lacks it.
pub(super) const fn spec(name: &str) -> &'static CommandSpec {
    let mut remaining = COMMANDS;
    while let [spec, rest @ ..] = remaining {
        if is_equal(spec.name.as_bytes(), name.as_bytes()) {
            return spec;
        }
        remaining = rest;
    }
    panic!("add this command to `COMMANDS`");
}

const fn is_equal(left: &[u8], right: &[u8]) -> bool {
    match (left, right) {
        ([a, left @ ..], [b, right @ ..]) => *a == *b && is_equal(left, right),
        _ => left.is_empty() && right.is_empty(),
    }
}

fn parse_get(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let leading = args.output_option()?;
    let key = args.record_key()?;
    let destination = if leading.is_some() { leading } else { args.output_option()? };
    Ok(match destination {
        Some(destination) => Session(SessionCommand::GetToFile { destination, key }),
        None => Node(NodeCommand::Get { key }),
    })
}

fn parse_bootstrap(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    match args.words.peek() {
        Some(word) if word.raw.contains([':', '/']) => {
            Err(ParseError::new(word.span, "bootstrap: takes no address; to join through a peer, use `dial ADDRESS`"))
        }
        _ => Ok(Node(NodeCommand::Bootstrap)),
    }
}

/// The options must precede the key, because everything after it is the value.
fn parse_put(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let in_region = args.eat_flag("--region");
    if !args.eat_flag("--file") {
        return Ok(Node(NodeCommand::Put { key: args.record_key()?, value: args.value()?, in_region }));
    }

    args.syntax = Some("put --file PATH KEY");
    let file = args.file()?;
    let in_region = in_region || args.eat_flag("--region");
    Ok(Session(SessionCommand::PutFile { file, key: args.record_key()?, in_region }))
}

fn parse_screen(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let file = args.file()?;

    // `--light` may come before or after `--picture`.
    let light_comes_first = args.eat_flag("--light");
    let picture_only = args.eat_flag("--picture");
    let is_light = light_comes_first || args.eat_flag("--light");

    let is_svg = file.extension().is_some_and(|extension| extension.eq_ignore_ascii_case("svg"));
    let format = if is_svg {
        ScreenFormat::Svg { is_light, diagram_only: picture_only }
    } else {
        ScreenFormat::Text { diagram_only: picture_only }
    };
    Ok(Session(SessionCommand::Screen { file, format }))
}

pub fn effect_of(line: &str) -> Option<Effect> {
    command_for_line(line)?.effect
}

/// Returns the command that a possibly incomplete line starts with, so that its syntax can be shown as a hint.
pub fn command_for_line(line: &str) -> Option<&'static CommandSpec> {
    find(command_words(line).next()?.raw)
}

pub const NEEDS_DEMO_MESSAGE: &str = "this command needs a demo network; start one with `kadscope demo`";

/// Returns whether a line starts with a command for a demo network, whatever its arguments are.
pub fn needs_demo(line: &str) -> bool {
    command_for_line(line).is_some_and(|spec| spec.needs == Needs::Demo)
}

/// Finds a command by its name or one of its aliases, ignoring case.
pub(super) fn find(word: &str) -> Option<&'static CommandSpec> {
    COMMANDS.iter().find(|spec| spec.names().any(|name| name.eq_ignore_ascii_case(word)))
}

/// Returns the commands whose summary contains `word`.
pub fn commands_mentioning(word: &str) -> impl Iterator<Item = &'static CommandSpec> + '_ {
    COMMANDS.iter().filter(move |spec| glossary::contains_word(spec.about, word))
}

/// Returns the command that `word` is most likely a misspelling of.
pub(super) fn suggest(word: &str) -> Option<&'static CommandSpec> {
    find_similar(word, COMMANDS.iter().flat_map(CommandSpec::names)).and_then(find)
}

/// The characters that macOS produces for Option with a digit or `P` in terminals that do not send Option as Alt, each
/// with the command that is equivalent to the Alt shortcut.
const MAC_OPTION_KEYS: [(char, &str); 9] = [
    ('¡', "help"),
    ('™', "peers"),
    ('£', "buckets"),
    ('¢', "queries"),
    ('∞', "log"),
    ('§', "network"),
    ('¶', "records"),
    ('•', "requests"),
    ('π', "pause"),
];

/// Says why no command lists the keys of a DHT.
pub(crate) const NO_LISTING: &str = "a DHT cannot be listed or searched; `records` shows what this node stores";

/// The commands of other key-value stores and shells, each with what to do instead.
const HABITS: [(&[&str], &str); 8] = [
    (
        &["join"],
        "to join a network, `dial` one of its peers. To watch a join in a demo, type `spawn --paused`, `be NODE` and \
         `bootstrap`",
    ),
    (&["whoami"], "to see this node's ID and addresses, use `id`"),
    (&["set", "write"], "to store a value, use `put KEY VALUE`"),
    (&["del", "delete", "rm"], "to remove a value from this node, use `remove KEY`"),
    (&["keys", "ls", "list", "dump", "scan"], NO_LISTING),
    (&["where", "who", "holders"], "to see which peers hold a value, use `copies KEY`"),
    (&["cancel", "abort"], "queries end by themselves, unless they are paused (type `resume`)"),
    (
        &["stop", "shutdown"],
        "to stop a node of a demo network, use `kill NODE`; to exit, use `quit`. A node that you have attached to keeps \
         running, and SIGTERM stops it",
    ),
];

/// Builds the error for an unknown command, with a suggestion if the intent can be guessed.
pub(super) fn unknown_command(name: &str, span: Range<usize>) -> ParseError {
    let input = sanitize_input(name);
    let message = if name == "kadscope" {
        "this is a shell command; `quit` first, then run it in your shell".to_owned()
    } else if let Some(commands) = commands_for_option_keys(name) {
        let message = format!(
            "this terminal sends {input} for Option shortcuts; type the command instead: {}",
            commands.join(", ")
        );
        return ParseError { span, message, recommends_pages: !commands.contains(&"pause") };
    } else if let Some((_, advice)) = HABITS.iter().find(|(words, _)| words.contains(&&*name.to_ascii_lowercase())) {
        format!("unknown command {input}; {advice}")
    } else if parse_typed_address(name).or_else(|| parse_host_and_port(name)).is_some() {
        format!("unknown command; to connect to that address, use `dial {}`", escape(name))
    } else if let Some(suggestion) = suggest(name) {
        // The commands of libp2p's example, such as PUT_PROVIDER, look nothing like their short forms.
        match find_similar(name, suggestion.names()).filter(|alias| alias.contains('_')) {
            Some(alias) => {
                format!("unknown command {input}; did you mean {} ({})?", alias.to_uppercase(), suggestion.name)
            }
            None => format!("unknown command {input}; did you mean {}?", suggestion.name),
        }
    } else {
        format!("unknown command {input}; type `help` for a list")
    };
    ParseError::new(span, message)
}

/// Returns the equivalent commands if `text` consists entirely of characters in [`MAC_OPTION_KEYS`].
fn commands_for_option_keys(text: &str) -> Option<Vec<&'static str>> {
    if text.is_empty() {
        return None;
    }
    text.chars().map(|c| MAC_OPTION_KEYS.iter().find(|(key, _)| *key == c).map(|(_, command)| *command)).collect()
}

fn step(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    if let Some(word) = args.words.peek().filter(|word| find(word.unquoted()).is_some()) {
        let advice = "step: to step through a query, run `pause`, then the query, and then `step`";
        return Err(ParseError::new(word.span.clone(), advice.to_owned()));
    }
    Ok(Node(NodeCommand::Step { steps: args.optional_count("steps")?.unwrap_or(1) as u64 }))
}

/// Parses `forget`, which courses also use for a key.
fn parse_forget(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let has_word = !args.is_at_end();
    let peer = args.peer().map_err(|mut error| {
        if has_word {
            error.message.push_str(". To forget a key, use `remove KEY` or `unprovide KEY`");
        }
        error
    })?;
    Ok(Node(NodeCommand::Forget { peer }))
}

/// Parses the optional topic of `help`: a command, or a glossary term of one or more words.
fn help_topic(args: &mut ArgumentReader<'_>) -> Result<Option<String>, ParseError> {
    let Some(first) = args.words.next() else { return Ok(None) };
    if let Some(spec) = find(first.unquoted()) {
        return Ok(Some(spec.name.to_owned()));
    }

    let mut term = first.unquoted().to_owned();
    for word in &mut args.words {
        term.push(' ');
        term.push_str(word.unquoted());
    }

    // A term that is only mentioned somewhere is rejected if it looks like a mistyped command.
    let is_mentioned = !glossary::search(&term).is_empty() || commands_mentioning(&term).next().is_some();
    if glossary::has_term(&term) || is_function_key(&term) || (is_mentioned && suggest(&term).is_none()) {
        Ok(Some(term))
    } else {
        Err(unknown_command(first.unquoted(), first.span.clone()))
    }
}

/// Returns whether a help topic names a function key. The user interface explains those.
fn is_function_key(topic: &str) -> bool {
    matches!(topic.as_bytes(), [b'f' | b'F', b'2'..=b'8'])
}

#[cfg(test)]
mod tests;
