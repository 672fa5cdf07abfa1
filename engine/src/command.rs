//! The command language, which is shared by the prompt, `-c`, scripts and lessons.
//!
//! [`COMMANDS`] defines the syntax of every command. This module only parses a line into a [`Command`]; other modules
//! run it.

mod complete;
mod context;
mod demo;
mod error;
mod format;
mod interpretation;
mod kubo;
mod parse;
mod pasted;
mod spec;
mod table;
mod variable;
mod watch_request;
mod words;

pub use complete::{Candidate, CandidateKind, Completion, CompletionSources, complete};
pub use context::{Context, placeholder_peer};
pub use demo::{DemoCommand, KeySelector, Newcomers, NodeSelector, PlainKey};
pub use error::ParseError;
pub use format::{format_argument, format_key};
pub use interpretation::{Interpretation, NameMatch};
pub use parse::{
    TypedKey, free_text_warning, full_width_hint, interpret, is_pacing_line, parse, parse_key, to_half_width, typed_key,
};
pub use pasted::{has_command, strip_decorations};
pub use spec::{
    CommandSpec, Effect, Group, Needs, OptionSpec,
    arguments::{MAX_CHURN_RATE, MIN_PEER_SUFFIX_LEN, SPEED_EXPONENTS, parse_node_index, parse_node_number},
};
pub(crate) use table::NO_LISTING;
pub use table::{COMMANDS, NEEDS_DEMO_MESSAGE, command_for_line, commands_mentioning, effect_of, needs_demo};
pub use variable::ScriptVariable;
pub use watch_request::WatchRequest;

use std::{fmt, path::PathBuf, time::Duration};

use crate::{
    dht::{Key, Multiaddr, PeerId, peer_id_from_address},
    event::{CrawlPlan, Quorum, RecordKind, verdict::OutcomeCode},
};

/// A parsed command line, classified by the component that runs it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    Node(NodeCommand),
    Demo(DemoCommand),
    Session(SessionCommand),
}

impl Command {
    /// Returns whether this is `pause`, `step` or `resume`.
    pub fn controls_stepping(&self) -> bool {
        matches!(self, Self::Node(NodeCommand::Pause | NodeCommand::Step { .. } | NodeCommand::Resume))
    }

    /// Returns `true` if the command sends a record to peers.
    pub fn is_write(&self) -> bool {
        matches!(
            self,
            Self::Node(NodeCommand::Put { .. } | NodeCommand::Provide { .. })
                | Self::Session(SessionCommand::PutFile { .. })
        )
    }

    /// Returns `true` if the command starts a query, possibly after reading a file.
    pub fn starts_query(&self) -> bool {
        match self {
            Self::Node(command) => command.is_query(),
            Self::Session(command) => {
                matches!(command, SessionCommand::PutFile { .. } | SessionCommand::GetToFile { .. })
            }
            Self::Demo(_) => false,
        }
    }
}

/// A command that a node runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeCommand {
    /// Fetch a value.
    Get { key: Key },
    /// Store a value at the closest peers. With `in_region`, also store it at all other peers in the region of the key.
    Put { key: Key, value: Vec<u8>, in_region: bool },
    /// Announce to the closest peers that this node provides a key. With `in_region`, also announce it to all other
    /// peers in the region of the key.
    Provide { key: Key, in_region: bool },
    /// Find the providers of a key.
    Providers { key: Key },
    /// Find the peers closest to a key.
    Closest {
        /// The bytes of the key or peer ID.
        key: Key,
    },
    /// Look up this node's own ID, and refresh the buckets.
    Bootstrap,
    /// Connect to a peer.
    Dial(DialTarget),
    /// Add a peer and its address to the routing table.
    Add {
        peer: PeerId,
        /// A demo network fills this in for its own nodes.
        address: Option<Multiaddr>,
    },
    /// Remove a peer from the routing table.
    Forget { peer: PeerId },
    /// Remove a record from this node's store.
    Remove { key: Key },
    /// Stop providing a key.
    Unprovide { key: Key },
    /// Set whether this node responds to other peers.
    Mode(ModeChoice),
    /// Set how many matching responses or acknowledgments a query needs to succeed.
    Quorum(Quorum),
    /// Pause this node's queries. The node still responds to other peers.
    Pause,
    /// Advance the paused queries.
    Step {
        /// The number of steps. A step begins once every request of the previous step has succeeded or failed.
        steps: u64,
    },
    /// Continue the paused queries.
    Resume,
    /// Query a single peer directly.
    Ask { target: DialTarget, query: DirectQuery },
    /// Ask the peers closest to a key whether they hold it, once or repeatedly.
    Copies {
        key: Key,
        kind: RecordKind,
        /// The interval between checks, or `None` to check only once.
        interval: Option<Duration>,
        /// Whether the command fails unless a provider is reached.
        needs_reachable: bool,
    },
    /// Stop the repeated checks of all keys.
    StopCopies,
    /// Ask connected peers to dial this node's public addresses.
    Reachable,
    /// Crawl the whole network.
    Crawl(CrawlPlan),
    /// Stop the crawl.
    StopCrawl,
}

/// A request that is sent to a single peer, without a lookup.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirectQuery {
    /// Check whether the peer responds, and measure the round-trip time.
    Ping,
    /// Ask the peer for the value, the providers and the closest peers of a key.
    Key(Key),
    /// Read the peer's routing table.
    Table,
}

impl NodeCommand {
    /// Returns `true` if the command starts a query.
    pub fn is_query(&self) -> bool {
        match self {
            Self::Get { .. }
            | Self::Put { .. }
            | Self::Provide { .. }
            | Self::Providers { .. }
            | Self::Closest { .. }
            | Self::Copies { .. }
            | Self::Bootstrap => true,
            Self::Dial(_)
            | Self::Add { .. }
            | Self::Forget { .. }
            | Self::Remove { .. }
            | Self::Unprovide { .. }
            | Self::Mode(_)
            | Self::Quorum(_)
            | Self::Pause
            | Self::Step { .. }
            | Self::Resume
            | Self::Ask { .. }
            | Self::StopCopies
            | Self::Reachable
            | Self::Crawl(_)
            | Self::StopCrawl => false,
        }
    }
}

/// The peer to dial or to query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DialTarget {
    /// Whichever peer listens on this address.
    Address(Multiaddr),
    /// A known peer, at any of its addresses.
    Peer(PeerId),
}

impl DialTarget {
    /// Returns the ID of the peer, if it is known before dialing.
    pub fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Address(address) => peer_id_from_address(address),
            Self::Peer(peer) => Some(*peer),
        }
    }
}

/// The format in which the screen is saved, as selected by the file extension.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ScreenFormat {
    Text {
        /// Whether to save only the diagram of the lookup or of the routing table.
        diagram_only: bool,
    },
    /// A color image.
    Svg {
        /// Whether the text is dark on a light background.
        is_light: bool,
        /// Whether to save only the diagram of the lookup or of the routing table.
        diagram_only: bool,
    },
}

/// The values of `mode` and `--mode`.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, strum::Display, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum ModeChoice {
    /// Respond to other peers.
    Server,
    /// Only send requests.
    Client,
    /// Become a server once an external address is confirmed.
    Auto,
}

/// What `expect` requires of the last command.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Expectation {
    /// The English verdict of the command, or a value that it found, contains this text.
    Text(String),
    /// The command has this outcome.
    Outcome(OutcomeCode),
    /// The command has any outcome except this one.
    NotOutcome(OutcomeCode),
}

/// A command that is run by the session (the user interface or the script runner) rather than by a node.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionCommand {
    /// Delay the next command.
    Wait { duration: Duration },
    /// Check the result of the last command.
    Expect(Expectation),
    /// Store the bytes of a file. The session reads the file, and sends a `put` to the node.
    PutFile { file: PathBuf, key: Key, in_region: bool },
    /// Fetch a value, and write its bytes.
    GetToFile { destination: Destination, key: Key },
    /// Start or stop a recording.
    Record {
        /// How far back to include events from before the recording starts.
        last: Option<Duration>,
        /// The file to record to, or `None` to stop recording.
        file: Option<PathBuf>,
    },
    /// Save the current state, along with the events of the period `last`.
    Export { file: PathBuf, last: Option<Duration> },
    /// Save the screen.
    Screen { file: PathBuf, format: ScreenFormat },
    /// Predict which peers the next step queries, then run the step. Without `peers`, the user picks them on screen.
    Guess { peers: Vec<PeerId> },
    /// Ask the viewer of a script to guess a number, then reveal it.
    Quiz { variable: ScriptVariable, text: String },
    /// Play a script on the screen.
    Script(ScriptCommand),
    /// Seek to a position in the recording that is being played.
    Jump { target: JumpTarget },
    /// Set the playback speed.
    Speed {
        /// The speed factor, as an exponent of two.
        exponent: i32,
    },
    /// Show something that the node knows.
    Show(Listing),
    /// Capture the mouse, or leave it to the terminal.
    Mouse { on: bool },
    /// Switch to a theme, or list the themes if no name is given.
    Theme { name: Option<String> },
    /// Remove the notices from the screen.
    Clear,
    /// Show help on all commands, or on one.
    Help { topic: Option<String> },
    /// Exit the program.
    Quit,
}

/// What a read-only command shows.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Listing {
    /// The received mDNS messages.
    Mdns,
    /// A node's store, by default that of the selected node.
    Records { node: Option<PeerId> },
    /// The peers that this node knows.
    Peers,
    /// This node's routing table.
    Buckets,
    /// The queries, and the followed lookup.
    Queries,
    /// All notices.
    Log,
    /// The demo network, or the last crawl.
    Network,
    /// The requests that the node has sent and received.
    Requests,
    /// The changes to the routing table.
    Changes(ChangeFilter),
    /// The built-in lessons.
    Lessons,
    /// This node's peer ID and addresses.
    Id,
    /// The results of a crawl for the network as a whole, or how crowded the region of a key is.
    Census { key: Option<Key> },
}

impl fmt::Display for Listing {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        let (spec, arguments) = match self {
            Self::Id => (const { table::spec("id") }, None),
            Self::Lessons => (const { table::spec("learn") }, None),
            Self::Peers => (const { table::spec("peers") }, None),
            Self::Buckets => (const { table::spec("buckets") }, None),
            Self::Queries => (const { table::spec("queries") }, None),
            Self::Log => (const { table::spec("log") }, None),
            Self::Network => (const { table::spec("network") }, None),
            Self::Requests => (const { table::spec("requests") }, None),
            Self::Mdns => (const { table::spec("mdns") }, None),
            Self::Records { node } => (const { table::spec("records") }, node.map(|peer| format!(" {peer}"))),
            Self::Changes(filter) => (const { table::spec("changes") }, Some(filter.to_string())),
            Self::Census { key } => (
                const { table::spec("census") },
                key.as_ref().map(|key| format!(" {}", format::format_lookup_target(key))),
            ),
        };
        write!(f, "{}{}", spec.name, arguments.unwrap_or_default())
    }
}

/// Where `get --output` writes a value.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Destination {
    File(PathBuf),
    Stdout,
}

/// Selects the routing table changes to show.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct ChangeFilter {
    /// How far back to look.
    pub period: Option<Duration>,
    /// The peer that a change must involve.
    pub peer: Option<PeerId>,
}

/// A command that controls the script that is played on screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScriptCommand {
    /// Play the script in this file.
    Play(PathBuf),
    /// Play the guided tour.
    Tour,
    /// Replace the demo network with that of the named lesson, and play the lesson.
    Lesson(String),
    /// Restart the current script.
    Restart,
    /// Stop the current script.
    Stop,
}

/// A position in a recording to seek to.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum JumpTarget {
    /// An offset from the start of the recording.
    At(Duration),
    /// A percentage of the length of the recording.
    Percent(u8),
    /// An offset backwards from the current position.
    Back(Duration),
    /// A local time of day, as the time since midnight. If it occurs more than once, the latest occurrence is used.
    TimeOfDay(Duration),
    /// The end of the recording, or the present if the node is still running.
    Now,
}
