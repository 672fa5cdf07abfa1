//! The command language: a single table for the typed line, `-c`, scripts and lessons.
//!
//! A line is parsed into a [`Command`], which other modules run.

mod arguments;
mod complete;
mod copied;
mod demo;
mod figure;
mod parse;
mod spec;
mod table;
mod words;
mod write;

pub use arguments::{MAX_RATE, MIN_TAIL, SPEEDS, node_number};
pub use complete::{Candidate, Completion, Known, Offer, complete};
pub use copied::{bare_line, doubt, has_command};
pub use demo::{ByKey, DemoCommand, Nodes, PlainKey};
pub use figure::Figure;
pub use parse::{Meaning, NameMatch, ParseError, meaning, parse};
pub use spec::{Spec, explaining, hint};
pub use table::COMMANDS;
pub use write::typed;

use std::{path::PathBuf, time::Duration};

use crate::dht::{CopyKind, CrawlPlan, Key, Multiaddr, PeerId, Quorum, peer_of, verdict::Code};

/// A parsed line.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Command {
    /// For the node.
    Node(NodeCommand),
    /// For the demo network.
    Demo(DemoCommand),
    /// For the program around the node.
    Session(SessionCommand),
}

/// A command that a node runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeCommand {
    /// Fetch a value.
    Get { key: Key },
    /// Store a value at the closest peers, and perhaps at all others in the region of its key.
    Put { key: Key, value: Vec<u8>, in_region: bool },
    /// Announce to the closest peers that this node provides a key.
    Provide { key: Key },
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
    Add { peer: PeerId, address: Multiaddr },
    /// Remove a peer from the routing table.
    Forget { peer: PeerId },
    /// Remove a record from this node's store.
    Remove { key: Key },
    /// Stop providing a key.
    Unprovide { key: Key },
    /// Set whether this node responds to other peers.
    Mode(ModeChoice),
    /// Set how many equal responses or acknowledgments make a success.
    Quorum(Quorum),
    /// Pause this node's queries. It still responds to other peers.
    Pause,
    /// Advance the paused queries.
    Step {
        /// The number of steps. Each begins when all peers queried in the one before have responded or failed.
        steps: u64,
    },
    /// Continue the paused queries.
    Resume,
    /// Query a single peer directly.
    Ask { target: DialTarget, query: DirectQuery },
    /// Ask the peers closest to a key whether they hold it, once or repeatedly.
    Copies {
        key: Key,
        what: CopyKind,
        /// The time between two rounds; `None` means a single round.
        every: Option<Duration>,
    },
    /// Stop the repeated checks of all keys.
    EndCopies,
    /// Crawl the whole network.
    Crawl(CrawlPlan),
    /// Stop the crawl.
    EndCrawl,
}

/// A direct query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DirectQuery {
    /// Whether the peer responds, and how fast.
    Ping,
    /// What it knows of a key.
    Key(Key),
    /// Its routing table.
    Table,
}

impl NodeCommand {
    /// Returns whether it starts a query.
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
            | Self::EndCopies
            | Self::Crawl(_)
            | Self::EndCrawl => false,
        }
    }
}

/// The peer to dial or to query.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DialTarget {
    /// Any peer at this address.
    Address(Multiaddr),
    /// A known peer, at any of its addresses.
    Peer(PeerId),
}

impl DialTarget {
    /// Returns the peer, if it is known before dialing.
    pub fn peer(&self) -> Option<PeerId> {
        match self {
            Self::Address(address) => peer_of(address),
            Self::Peer(peer) => Some(*peer),
        }
    }
}

/// The format of a saved screen, which the file name's ending selects.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Drawing {
    Text {
        /// Whether only the picture of the lookup or of the routing table is saved.
        is_alone: bool,
    },
    /// A picture in color.
    Svg {
        /// Whether the text is dark on a light background.
        is_light: bool,
        is_alone: bool,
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
pub enum Expected {
    /// Its English verdict, or a value that it found, contains this text.
    Text(String),
    /// It has this outcome.
    Outcome(Code),
    /// It has any other outcome.
    NotOutcome(Code),
}

/// A command that the program around the node runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum SessionCommand {
    /// Wait.
    Wait { duration: Duration },
    /// Check the result of the last command.
    Expect(Expected),
    /// Start or stop a recording.
    Record {
        /// How much of the past to include.
        last: Option<Duration>,
        /// `None` stops the recording.
        file: Option<PathBuf>,
    },
    /// Save what is known now, including the events of this last period.
    Export { file: PathBuf, last: Option<Duration> },
    /// Save the screen.
    Screen { file: PathBuf, drawing: Drawing },
    /// Guess which peers the next step asks, then make the step. Without peers, they are selected on the screen.
    Guess { peers: Vec<PeerId> },
    /// Ask the viewer of a script for a number, then show it.
    Quiz { figure: Figure, text: String },
    /// Play a script on the screen.
    Script(ScriptCommand),
    /// Go to a moment of the recording that is being played.
    Jump { to: Moment },
    /// Set the speed at which it is played.
    Speed {
        /// As a power of two.
        power: i32,
    },
    /// Show what mDNS heard.
    Mdns,
    /// Show a node's store, by default that of the selected node.
    Records { node: Option<PeerId> },
    /// Show the peers that this node knows.
    Peers,
    /// Show its routing table.
    Buckets,
    /// Show the queries, and the followed lookup.
    Queries,
    /// Show all notices.
    Log,
    /// Show the demo network, or the last crawl.
    Network,
    /// Show the requests that the node has sent and received.
    Requests,
    /// Show the changes in the routing table, all of them or those of this last period.
    Changes { last: Option<Duration> },
    /// Show the results of a crawl for the network as a whole, or how crowded the region of a key is.
    Census { key: Option<Key> },
    /// Use the mouse, or leave it to the terminal.
    Mouse { on: bool },
    /// Without a name, lists the themes.
    Theme { name: Option<String> },
    /// Remove the notices from the screen.
    Clear,
    /// Show help on all commands, or on one.
    Help { topic: Option<String> },
    /// End the program.
    Quit,
}

/// What to do with a script on the screen.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum ScriptCommand {
    Play(PathBuf),
    /// Play the guided tour.
    Tour,
    /// Start over.
    Again,
    Off,
}

/// A moment of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Moment {
    /// The time since its start.
    At(Duration),
    /// The percentage of its length.
    Part(u8),
    /// This long before the moment that is shown.
    Back(Duration),
    /// A time of day in this machine's zone, as the time since midnight. The latest one counts.
    TimeOfDay(Duration),
    /// The end, or the present of a node that runs.
    Now,
}
