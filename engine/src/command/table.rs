//! The command table, which drives parsing, help, completion and the list in the manual.
//!
//! To add a command, add an entry here and a variant to [`NodeCommand`], [`DemoCommand`] or [`SessionCommand`].

use std::ops::Range;

use super::{
    Command::{self, Demo, Node, Session},
    CommandSpec, DemoCommand, DirectQuery, NodeCommand, ParseError, ScreenFormat, ScriptCommand, SessionCommand,
    pasted::command_words,
    spec::arguments::ArgumentReader,
};
use crate::{
    format::{find_similar, sanitize_input},
    glossary,
};

/// All commands, in the order in which the help lists them.
pub const COMMANDS: &[CommandSpec] = &[
    CommandSpec {
        name: "get",
        aliases: &["get_value"],
        arguments: "KEY",
        example: "get greeting",
        about: "fetch the value of a key",
        parse: parse_get,
    },
    CommandSpec {
        name: "put",
        aliases: &["put_value", "store"],
        arguments: "KEY VALUE",
        example: "put greeting hello world",
        about: "store a value on the closest peers",
        parse: parse_put,
    },
    CommandSpec {
        name: "provide",
        aliases: &["put_provider", "start_providing"],
        arguments: "KEY",
        example: "provide hash:greeting",
        about: "announce this node as a provider (at most k per key)",
        parse: |args| {
            let has_leading_option = args.eat_exact_flag("--region");
            let key = args.content_key()?;
            let in_region = has_leading_option || args.eat_exact_flag("--region");
            Ok(Node(NodeCommand::Provide { key, in_region }))
        },
    },
    CommandSpec {
        name: "providers",
        aliases: &["get_providers", "find_providers"],
        arguments: "KEY",
        example: "providers hash:greeting",
        about: "find the providers of a key",
        parse: |args| Ok(Node(NodeCommand::Providers { key: args.content_key()? })),
    },
    CommandSpec {
        name: "closest",
        aliases: &["get_closest_peers", "find_node", "lookup"],
        arguments: "KEY|PEER",
        example: "closest \"greeting\"",
        about: "find the peers closest to a key or a peer",
        parse: |args| Ok(Node(NodeCommand::Closest { key: args.key_or_peer()? })),
    },
    CommandSpec::simple("bootstrap", "look up this node's own ID and refresh its routing table", |_| {
        Ok(Node(NodeCommand::Bootstrap))
    }),
    CommandSpec {
        name: "dial",
        aliases: &["connect"],
        arguments: "MULTIADDR|PEER",
        example: "dial /ip4/127.0.0.1/tcp/4001",
        about: "connect to an address or a peer",
        parse: |args| Ok(Node(NodeCommand::Dial(args.dial_target()?))),
    },
    CommandSpec {
        name: "add",
        aliases: &["add_address"],
        arguments: "PEER MULTIADDR",
        example: "add 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN /ip4/127.0.0.1/tcp/4001",
        about: "add a peer and its address to the routing table",
        parse: |args| {
            let peer = args.peer()?;
            Ok(Node(NodeCommand::Add { peer, address: args.address_for(&peer)? }))
        },
    },
    CommandSpec {
        name: "forget",
        aliases: &["remove_peer"],
        arguments: "PEER",
        example: "forget 12D3KooWDpJ7As7BWAwRMfu1VU2WCqNjvq387JEYKDBj4kx6nXTN",
        about: "remove a peer from the routing table",
        parse: |args| Ok(Node(NodeCommand::Forget { peer: args.peer()? })),
    },
    CommandSpec {
        name: "remove",
        aliases: &["rm", "delete", "remove_record"],
        arguments: "KEY",
        example: "remove greeting",
        about: "remove a record from this node's store",
        parse: |args| Ok(Node(NodeCommand::Remove { key: args.record_key()? })),
    },
    CommandSpec {
        name: "unprovide",
        aliases: &["stop_providing"],
        arguments: "KEY",
        example: "unprovide hash:greeting",
        about: "stop providing a key",
        parse: |args| Ok(Node(NodeCommand::Unprovide { key: args.content_key()? })),
    },
    CommandSpec {
        name: "mode",
        aliases: &[],
        arguments: "server|client|auto",
        example: "mode client",
        about: "choose whether this node responds to other peers",
        parse: |args| Ok(Node(NodeCommand::Mode(args.mode()?))),
    },
    CommandSpec {
        name: "quorum",
        aliases: &[],
        arguments: "one|majority|all|N",
        example: "quorum majority",
        about: "set how many peers must return or store a value, at most k",
        parse: |args| Ok(Node(NodeCommand::Quorum(args.quorum()?))),
    },
    CommandSpec::simple("pause", "pause this node's queries; it still responds to other peers", |_| {
        Ok(Node(NodeCommand::Pause))
    }),
    CommandSpec {
        name: "step",
        aliases: &[],
        arguments: "[N]",
        example: "step 3",
        about: "advance paused queries by one step, or by N",
        parse: step,
    },
    CommandSpec {
        aliases: &["continue"],
        ..CommandSpec::simple("resume", "resume paused queries", |_| Ok(Node(NodeCommand::Resume)))
    },
    CommandSpec {
        name: "guess",
        aliases: &[],
        arguments: "[PEER]…",
        example: "guess",
        about: "predict which peers will be queried next, then step",
        parse: |args| Ok(Session(SessionCommand::Guess { peers: args.peers()? })),
    },
    CommandSpec {
        name: "ping",
        aliases: &[],
        arguments: "MULTIADDR|PEER",
        example: "ping /ip4/127.0.0.1/tcp/4001",
        about: "measure 5 round trips to a peer over a separate connection",
        parse: |args| Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Ping })),
    },
    CommandSpec {
        name: "ask",
        aliases: &[],
        arguments: "MULTIADDR|PEER KEY",
        example: "ask /ip4/127.0.0.1/tcp/4001 greeting",
        about: "query one peer for a key's value, providers and closer peers",
        parse: |args| {
            Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Key(args.content_key()?) }))
        },
    },
    CommandSpec {
        name: "table",
        aliases: &["routing_table"],
        arguments: "[MULTIADDR|PEER]",
        example: "table /ip4/127.0.0.1/tcp/4001",
        about: "show this node's routing table, or fetch a peer's",
        parse: |args| {
            if args.is_at_end() {
                return Ok(Session(SessionCommand::Buckets));
            }
            Ok(Node(NodeCommand::Ask { target: args.dial_target()?, query: DirectQuery::Table }))
        },
    },
    CommandSpec {
        name: "copies",
        aliases: &["holders"],
        arguments: "[--providers] [--reachable] KEY|off [--every DUR]",
        example: "copies greeting --every 30s",
        about: "check which of the closest peers hold a key",
        parse: |args| Ok(Node(args.copies()?)),
    },
    CommandSpec {
        name: "reachable",
        aliases: &[],
        arguments: "",
        example: "reachable",
        about: "ask peers to dial this node's public addresses",
        parse: |_| Ok(Node(NodeCommand::Reachable)),
    },
    CommandSpec {
        name: "crawl",
        aliases: &[],
        arguments: "[off] [--tables] [--parallel N] [--limit N]",
        example: "crawl --tables",
        about: "visit every reachable peer and show the whole network",
        parse: |args| Ok(Node(args.crawl()?)),
    },
    CommandSpec {
        name: "be",
        aliases: &["as", "attach"],
        arguments: "NODE [--disjoint-paths]",
        example: "be n7",
        about: "switch to another demo node and run commands on it",
        parse: |args| {
            Ok(Demo(DemoCommand::Be { node: args.node()?, disjoint_paths: args.eat_flag("--disjoint-paths") }))
        },
    },
    CommandSpec {
        name: "spawn",
        aliases: &[],
        arguments: "[--paused] [N]",
        example: "spawn 10",
        about: "start and bootstrap N new demo nodes (default: 1)",
        parse: |args| {
            let paused = args.eat_flag("--paused");
            Ok(Demo(DemoCommand::Spawn { count: args.optional_count("nodes")?.unwrap_or(1), paused }))
        },
    },
    CommandSpec {
        name: "kill",
        aliases: &[],
        arguments: "[--silent] NODE…",
        example: "kill n3-n9 holders:10",
        about: "stop demo nodes",
        parse: |args| Ok(Demo(DemoCommand::Kill { silent: args.eat_flag("--silent"), nodes: args.nodes()? })),
    },
    CommandSpec {
        name: "restart",
        aliases: &[],
        arguments: "NODE…",
        example: "restart n3-n9",
        about: "restart demo nodes with the same peer ID and an empty store",
        parse: |args| Ok(Demo(DemoCommand::Restart { nodes: args.nodes()? })),
    },
    CommandSpec {
        name: "churn",
        aliases: &[],
        arguments: "RATE|off",
        example: "churn 60",
        about: "replace RATE random nodes with new ones every minute",
        parse: |args| Ok(Demo(DemoCommand::Churn { per_minute: args.churn_rate()? })),
    },
    CommandSpec {
        name: "latency",
        aliases: &[],
        arguments: "DUR",
        example: "latency 150ms",
        about: "set the one-way latency between demo nodes",
        parse: |args| Ok(Demo(DemoCommand::Latency { one_way: args.duration()? })),
    },
    CommandSpec {
        name: "loss",
        aliases: &[],
        arguments: "PERCENT",
        example: "loss 5",
        about: "drop and retransmit PERCENT of writes between demo nodes",
        parse: |args| Ok(Demo(DemoCommand::Loss { percent: args.percent()? })),
    },
    CommandSpec {
        name: "partition",
        aliases: &["cut"],
        arguments: "NODE…",
        example: "partition n0-n99",
        about: "split demo nodes off into a separate network partition",
        parse: |args| Ok(Demo(DemoCommand::Partition { nodes: args.nodes()? })),
    },
    CommandSpec::simple("heal", "end the partition and deliver the delayed messages", |_| Ok(Demo(DemoCommand::Heal))),
    CommandSpec {
        name: "sybils",
        aliases: &[],
        arguments: "KEY [N]|off",
        example: "sybils greeting",
        about: "start N malicious demo nodes near a key to hide it (default: k)",
        parse: |args| Ok(Demo(args.sybils()?)),
    },
    CommandSpec {
        name: "liars",
        aliases: &[],
        arguments: "PERCENT|off",
        example: "liars 30",
        about: "make PERCENT of demo nodes lie about every key",
        parse: |args| Ok(Demo(DemoCommand::Liars { percent: args.percent_or_off()? })),
    },
    CommandSpec {
        name: "unreachable",
        aliases: &[],
        arguments: "PERCENT|off",
        example: "unreachable 90",
        about: "turn PERCENT of demo nodes into clients that cannot be dialed",
        parse: |args| Ok(Demo(DemoCommand::Unreachable { percent: args.percent_or_off()? })),
    },
    CommandSpec {
        name: "wait",
        aliases: &["sleep"],
        arguments: "DUR",
        example: "wait 2s",
        about: "in scripts: wait for DUR",
        parse: |args| Ok(Session(SessionCommand::Wait { duration: args.duration()? })),
    },
    CommandSpec {
        name: "expect",
        aliases: &[],
        arguments: "TEXT|[not] OUTCOME",
        example: "expect hello world",
        about: "in scripts: fail unless the last result has this text or outcome",
        parse: |args| Ok(Session(SessionCommand::Expect(args.expectation()?))),
    },
    CommandSpec {
        name: "quiz",
        aliases: &[],
        arguments: "nodes|k|holders|peers|far|far-peers|asked|hops TEXT",
        example: "quiz holders How many nodes hold the value now?",
        about: "in scripts: ask for a number, then reveal the answer",
        parse: |args| Ok(Session(SessionCommand::Quiz { variable: args.variable()?, text: args.text()? })),
    },
    CommandSpec {
        name: "record",
        aliases: &[],
        arguments: "FILE|off [--last DUR]",
        example: "record lecture.jsonl",
        about: "record events to FILE for `kadscope replay`",
        parse: |args| {
            let file = args.file_or_off()?;
            let last = if file.is_some() { args.last_option()? } else { None };
            Ok(Session(SessionCommand::Record { file, last }))
        },
    },
    CommandSpec {
        name: "export",
        aliases: &[],
        arguments: "FILE [--last DUR]",
        example: "export now.json",
        about: "save the current state as .json, or the last crawl as .csv or .dot",
        parse: |args| Ok(Session(SessionCommand::Export { file: args.file()?, last: args.last_option()? })),
    },
    CommandSpec {
        name: "screen",
        aliases: &["screenshot"],
        arguments: "FILE [--light] [--picture]",
        example: "screen lookup.svg",
        about: "save a screenshot as SVG (FILE.svg) or as plain text",
        parse: parse_screen,
    },
    CommandSpec {
        name: "script",
        aliases: &[],
        arguments: "FILE|again|off",
        example: "script lecture.txt",
        about: "play a script on screen; press Enter to advance",
        parse: |args| Ok(Session(SessionCommand::Script(args.script()?))),
    },
    CommandSpec::simple("tour", "start the guided tour of the demo network", |_| {
        Ok(Session(SessionCommand::Script(ScriptCommand::Tour)))
    }),
    CommandSpec {
        name: "jump",
        aliases: &["goto"],
        arguments: "DUR|-DUR|PERCENT|now|at TIME",
        example: "jump 1m30s",
        about: "go to a time or a percentage position in a recording",
        parse: |args| Ok(Session(SessionCommand::Jump { target: args.jump_target()? })),
    },
    CommandSpec {
        name: "speed",
        aliases: &[],
        arguments: "FACTOR",
        example: "speed 2",
        about: "in a recording: set the playback speed, from 1/8 to 64",
        parse: |args| Ok(Session(SessionCommand::Speed { exponent: args.speed()? })),
    },
    CommandSpec {
        name: "records",
        aliases: &[],
        arguments: "[NODE]",
        example: "records",
        about: "show the records stored on this node, or on NODE",
        parse: |args| Ok(Session(SessionCommand::Records { node: args.optional_peer()? })),
    },
    CommandSpec::simple("id", "show this node's peer ID and addresses", |_| Ok(Session(SessionCommand::Id))),
    CommandSpec::simple("peers", "show the peers that this node knows", |_| Ok(Session(SessionCommand::Peers))),
    CommandSpec::simple("buckets", "show this node's routing table, bucket by bucket", |_| {
        Ok(Session(SessionCommand::Buckets))
    }),
    CommandSpec::simple("queries", "show all queries and the selected query's lookup", |_| {
        Ok(Session(SessionCommand::Queries))
    }),
    CommandSpec::simple("log", "show all notices, newest first", |_| Ok(Session(SessionCommand::Log))),
    CommandSpec::simple("network", "show the nodes of the demo network, or the last crawl", |_| {
        Ok(Session(SessionCommand::Network))
    }),
    CommandSpec::simple("requests", "show the requests that this node sends and receives", |_| {
        Ok(Session(SessionCommand::Requests))
    }),
    CommandSpec {
        name: "changes",
        aliases: &[],
        arguments: "[DUR] [PEER]",
        example: "changes 5m",
        about: "show routing table changes and their causes",
        parse: |args| Ok(Session(SessionCommand::Changes(args.change_filter()?))),
    },
    CommandSpec {
        name: "census",
        aliases: &[],
        arguments: "[KEY]",
        example: "census",
        about: "summarize the last crawl, or the peer density around a key",
        parse: |args| Ok(Session(SessionCommand::Census { key: args.optional_key()? })),
    },
    CommandSpec::simple("mdns", "show incoming mDNS messages, including those that were ignored", |_| {
        Ok(Session(SessionCommand::Mdns))
    }),
    CommandSpec {
        name: "theme",
        aliases: &["colors"],
        arguments: "[terminal|dark|light|high-contrast|high-contrast-light|color-blind|NAME]",
        example: "theme light",
        about: "switch to a built-in theme, or one from the configuration file",
        parse: |args| Ok(Session(SessionCommand::Theme { name: args.optional_name() })),
    },
    CommandSpec {
        name: "mouse",
        aliases: &[],
        arguments: "on|off",
        example: "mouse off",
        about: "turn mouse capture on or off",
        parse: |args| Ok(Session(SessionCommand::Mouse { on: args.on_or_off()? })),
    },
    CommandSpec {
        aliases: &["cls"],
        ..CommandSpec::simple("clear", "clear the notices on the screen", |_| Ok(Session(SessionCommand::Clear)))
    },
    CommandSpec {
        name: "help",
        aliases: &["?", "h", "man"],
        arguments: "[COMMAND|TERM]",
        example: "help put",
        about: "list all keys and commands, or explain a command or term (e.g. bucket)",
        parse: |args| Ok(Session(SessionCommand::Help { topic: help_topic(args)? })),
    },
    CommandSpec {
        aliases: &["q", "exit", "bye"],
        ..CommandSpec::simple("quit", "quit immediately", |_| Ok(Session(SessionCommand::Quit)))
    },
];

fn parse_get(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let leading = args.output_option()?;
    let key = args.record_key()?;
    let destination = if leading.is_some() { leading } else { args.output_option()? };
    Ok(match destination {
        Some(destination) => Session(SessionCommand::GetToFile { destination, key }),
        None => Node(NodeCommand::Get { key }),
    })
}

/// The options must precede the key, because everything after it is the value.
fn parse_put(args: &mut ArgumentReader<'_>) -> Result<Command, ParseError> {
    let in_region = args.eat_exact_flag("--region");
    if !args.eat_exact_flag("--file") {
        return Ok(Node(NodeCommand::Put { key: args.record_key()?, value: args.value()?, in_region }));
    }

    args.syntax = Some("put --file PATH KEY");
    let file = args.file()?;
    let in_region = in_region || args.eat_exact_flag("--region");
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

/// Returns the command that a possibly incomplete line starts with, so that its syntax can be shown as a hint.
pub fn command_for_line(line: &str) -> Option<&'static CommandSpec> {
    find(command_words(line).next()?.raw)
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
const HABITS: [(&[&str], &str); 5] = [
    (&["set", "write"], "to store a value, use `put KEY VALUE`"),
    (&["del", "delete", "rm"], "to remove a value from this node, use `remove KEY`"),
    (&["keys", "ls", "list", "dump", "scan"], NO_LISTING),
    (&["where", "who", "holders"], "to see which peers hold a value, use `copies KEY`"),
    (&["stop", "shutdown"], "to stop a node of a demo network, use `kill NODE`; to exit, use `quit`"),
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
    } else if let Some(suggestion) = suggest(name) {
        format!("unknown command {input}; did you mean {}?", suggestion.name)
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
