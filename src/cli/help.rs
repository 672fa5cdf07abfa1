//! The headings of `--help`, the options that `-h` keeps, and the examples at the end of each command's help.
//!
//! clap orders the headings by the first option that uses each, so the order of the fields in the argument structs
//! matters.

use clap::{Arg, Command};

pub(super) const DEMO_NETWORK: &str = "Demo network";
pub(super) const NETWORK: &str = "Network";
pub(super) const IDENTITY: &str = "Identity and data";
pub(super) const KADEMLIA: &str = "Kademlia";
pub(super) const RECORDING: &str = "Recording";
pub(super) const DISPLAY: &str = "Display";

/// The options under a heading that `-h` shows for each command. Options without a heading are always shown.
const COMMON_OPTIONS: [(&str, &[&str]); 6] = [
    ("kadscope", &["peer", "network", "data"]),
    ("demo", &["seed", "latency", "k"]),
    ("inspect", &["network", "protocol", "record"]),
    ("run", &["seed", "peer"]),
    ("compare", &["k", "alpha"]),
    ("serve", &["listen", "peer", "data", "metrics"]),
];
const MORE_HELP: &str = "Use --help to see all options.";

/// Limits `-h` to the common options of a command and of its subcommands. `--help` keeps everything.
pub(super) fn shorten(command: Command) -> Command {
    let common = COMMON_OPTIONS.iter().find(|(name, _)| *name == command.get_name()).map_or(&[][..], |(_, list)| list);
    let hide_unless_common = |arg: Arg| {
        let is_common = arg.get_long().is_none_or(|name| common.contains(&name));
        let is_shared = arg.get_help_heading().is_some() || arg.is_global_set();
        arg.hide_short_help(is_shared && !is_common)
    };
    let examples = command.get_after_help().map_or_default(ToString::to_string);
    // The program's own help needs the lines for its list of commands.
    let ending = if command.has_subcommands() { MORE_HELP.to_owned() } else { format!("{examples}\n\n{MORE_HELP}") };
    command.mut_args(hide_unless_common).after_help(ending).after_long_help(examples).mut_subcommands(shorten)
}

pub(super) const PROGRAM_ABOUT: &str = "\
A full-screen terminal explorer for the libp2p Kademlia DHT

Without a command, kadscope starts a node, finds its peers on the local network, and opens the explorer. \
Its prompt takes PUT, GET, PUT_PROVIDER, GET_PROVIDERS and more. \
If standard input is a pipe or a file, kadscope runs the commands there instead. \
To look around without a network, run `kadscope demo`.";

pub(super) const PROGRAM_EXAMPLES: &str = r#"Examples:
  # Take a guided tour of a demo network
  kadscope demo

  # Explore the public IPFS DHT
  kadscope --network ipfs

  # Store and retrieve a value without opening the explorer
  kadscope run --demo 60 -c "put greeting hello" -c "get greeting""#;

pub(super) const DEMO_EXAMPLES: &str = "\
Examples:
  # Take the guided tour
  kadscope demo

  # Skip the tour and start a reproducible network of 1000 nodes
  kadscope demo 1000 --expert --seed 7

  # Present a script to an audience
  kadscope demo --script lecture.kad --present";

pub(super) const LEARN_EXAMPLES: &str = "\
Examples:
  # List the lessons
  kadscope learn

  # Start the lesson on lookups
  kadscope learn lookup

  # Save the tour and all lessons as a website
  kadscope learn --html site";

pub(super) const INSPECT_EXAMPLES: &str = "\
Examples:
  # Inspect a network through one of its nodes
  kadscope inspect /ip4/10.0.0.5/tcp/4001

  # Inspect a network that uses its own protocol name
  kadscope inspect /ip4/10.0.0.5/tcp/4001 --protocol /myapp/kad/1.0.0

  # Inspect the public IPFS DHT and record the session
  kadscope inspect --network ipfs --record ipfs.jsonl";

pub(super) const RUN_EXAMPLES: &str = r#"Examples:
  # Store and retrieve a value in a demo network
  kadscope run --demo 60 -c "put greeting hello" -c "get greeting"

  # Run a script against a real peer and print the events as JSON Lines
  kadscope run interop.kad --peer /ip4/10.0.0.5/tcp/4001 --json

  # Save a script as a web page
  kadscope run lecture.kad --demo 60 --html lecture.html"#;

pub(super) const COMPARE_EXAMPLES: &str = r#"Examples:
  # Plot how the number of hops grows with the network
  kadscope compare --demo 50,500,5000 --plot hops --svg hops.svg -c "closest {word}"

  # Measure how alpha affects lookup time, and print the results as CSV
  kadscope compare --demo 2000 --k 4 --alpha 1,3 --latency 50ms --csv \
    -c "closest {word}"

  # Plot how often a value is still found after some of the nodes fail
  kadscope compare --k 4,20 --vary share=25,50,75 --svg plot.svg \
    -c "put {word} x" -c "kill random:{share}%" \
    -c "be random:1" -c "get {word}""#;

pub(super) const SERVE_EXAMPLES: &str = "\
Examples:
  # Run a node that `kadscope attach` can connect to
  kadscope serve --socket ~/node.socket

  # Keep the same port, identity and records across restarts
  kadscope serve --listen /ip4/0.0.0.0/tcp/4001 --data ~/kadscope-node

  # Serve Prometheus metrics and record up to 1 GB of events
  kadscope serve --metrics 9464 --record node.jsonl --record-max 1GB";

pub(super) const REPLAY_EXAMPLES: &str = r#"Examples:
  # Play a recording
  kadscope replay session.jsonl

  # Present a recording to an audience
  kadscope replay session.jsonl --present

  # Save a recording as a web page
  kadscope replay session.jsonl --html lookup.html --title "A lookup""#;

pub(super) const CHECK_EXAMPLES: &str = "\
Exit status:
  0  No rule is broken
  1  A lookup breaks a rule
  2  A file has no finished lookups with requests, or has unreadable lines or unclear positions

Examples:
  # Check an event log
  kadscope check student.jsonl

  # Check a running program
  my-node | kadscope check -

  # Summarize several event logs, applying the rules of the Kademlia paper
  kadscope check --rules paper --quiet alice.jsonl bob.jsonl";

pub(super) const ATTACH_EXAMPLES: &str = r#"Examples:
  # Attach to one or more nodes on this machine
  kadscope attach ~/node.socket

  # Run one command on the node and exit
  kadscope attach ~/node.socket -c "get greeting"

  # Attach to a node on another machine
  kadscope attach -- ssh -o BatchMode=yes HOST \
    kadscope attach --lines node.socket"#;

pub(super) const CONFIG_EXAMPLES: &str = "\
kadscope reads ~/.config/kadscope/config.toml by default.
On Windows, it reads %APPDATA%\\kadscope\\config.toml.
To change a setting, uncomment it and edit its value.

Examples:
  # Browse the settings
  kadscope config | less

  # Create the default configuration file
  mkdir -p ~/.config/kadscope
  kadscope config > ~/.config/kadscope/config.toml

  # Create a separate file to use with --config
  kadscope config > lab.toml";

pub(super) const COMPLETIONS_EXAMPLES: &str = "\
For bash, install the bash-completion package first.

For zsh, add these lines to ~/.zshrc:
  fpath=(~/.zfunc $fpath)
  autoload -Uz compinit && compinit

For PowerShell, add this line to $PROFILE:
  kadscope completions powershell | Out-String | Invoke-Expression

Examples:
  # Install completions for bash
  mkdir -p ~/.local/share/bash-completion/completions
  kadscope completions bash > \\
    ~/.local/share/bash-completion/completions/kadscope

  # Install completions for fish
  mkdir -p ~/.config/fish/completions
  kadscope completions fish > ~/.config/fish/completions/kadscope.fish

  # Install completions for zsh
  mkdir -p ~/.zfunc
  kadscope completions zsh > ~/.zfunc/_kadscope";

pub(super) const MAN_EXAMPLES: &str = "\
Examples:
  # Read the man page
  kadscope man | man -l -

  # Install it for the current user
  mkdir -p ~/.local/share/man/man1
  kadscope man > ~/.local/share/man/man1/kadscope.1

  # Convert it to HTML
  kadscope man | mandoc -T html > kadscope.html";
