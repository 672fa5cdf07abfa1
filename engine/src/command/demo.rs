//! Commands that control the demo network, and the selectors with which they choose nodes.

use std::{fmt, time::Duration};

use super::format::{format_duration, format_key, format_key_avoiding_off, quote_if_needed};
use crate::dht::{
    Key, PeerId,
    id_space::key_bits,
    is_plain,
    name::{self, Name},
};

/// A command that the demo network runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DemoCommand {
    /// Select the node on which subsequent commands run.
    Be {
        /// A selector that matches exactly one node.
        node: NodeSelector,
        /// Whether to restart the node with lookups over disjoint paths.
        disjoint_paths: bool,
    },
    /// Start new nodes, which join by bootstrapping.
    Spawn {
        nodes: Newcomers,
        /// Whether the nodes only get their first peers, and wait for a `bootstrap` command.
        paused: bool,
        /// The only node that they know at first, instead of a few random ones.
        contact: Option<Box<NodeSelector>>,
    },
    /// Stop nodes.
    Kill {
        /// Whether the nodes keep their connections open and only stop responding.
        silent: bool,
        nodes: Vec<NodeSelector>,
    },
    /// Restart nodes with the same identity and an empty store. They rejoin by bootstrapping.
    Restart { nodes: Vec<NodeSelector> },
    /// Make nodes leave and join at random.
    Churn {
        /// The average rate, or `None` to turn churn off.
        per_minute: Option<u32>,
    },
    /// Set the latency between any two nodes.
    Latency { one_way: Duration },
    /// Set the share of writes that are lost and retransmitted later.
    Loss {
        /// A percentage from 0 to 100.
        percent: u8,
    },
    /// Disconnect nodes from all others, but not from each other.
    Partition { nodes: Vec<NodeSelector> },
    /// End the partition.
    Heal,
    /// Start sybils, which are nodes so close to a key that they hide it from lookups.
    Sybils {
        key: PlainKey,
        /// The number of sybils, which is at least 1. The default is k.
        count: Option<usize>,
    },
    /// Stop all sybils.
    StopSybils,
    /// Make a share of the nodes lie about all keys.
    Liars {
        /// A percentage from 0 to 100.
        percent: u8,
    },
    /// Turn a share of the nodes into clients that cannot be dialed, as if they were behind a NAT.
    Unreachable {
        /// A percentage from 0 to 100.
        percent: u8,
    },
}

/// The nodes that `spawn` starts.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Newcomers {
    /// A number of nodes, which is at least 1.
    Count(usize),
    /// The node with this ID, in a network with chosen IDs.
    Id(usize),
}

/// A key that was typed as plain text.
///
/// Sybils may only hide such keys. A key has the same position in every network, and a CID, a peer ID, or a record
/// under `/ipns/` or `/pk/` may be in use in a real one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlainKey(Key);

impl PlainKey {
    /// Creates a key from plain text. Returns `None` if `text` has or resembles a special meaning, even in quotes.
    pub fn new(text: &str) -> Option<Self> {
        let is_name = Name::parse(text).is_some() || name::resembles_name(text) || name::is_malformed_id(text);
        if is_name || !is_plain(text) || text.starts_with("hash:") {
            return None;
        }
        Some(Self(Key::new(text)))
    }

    pub fn key(&self) -> &Key {
        &self.0
    }
}

/// Selects one or more demo nodes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum NodeSelector {
    /// `n7` or `n3-n9`: an inclusive range of [node numbers](crate::state::DemoNetwork::node_number).
    Range {
        first: usize,
        /// The last number, which is never less than `first`.
        last: usize,
    },
    /// `random:10`: a random sample of the running nodes.
    Random(usize),
    /// `random:half`: a random half of the running nodes, rounded up.
    RandomHalf,
    /// `random:25%`: a random percentage of the running nodes, rounded up.
    RandomPercent(u8),
    /// `holders:10` or `holders:10:greeting`: nodes chosen by a key, which defaults to that of the last query.
    ByKey { selector: KeySelector, key: Option<Key> },
    /// The node with this peer ID.
    Peer(PeerId),
}

/// Selects running nodes by their relation to a key.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
pub enum KeySelector {
    /// A random sample of the nodes that hold the key.
    #[strum(to_string = "holders:{0}")]
    Holders(usize),
    /// Half of the nodes that hold the key, rounded up.
    #[strum(to_string = "holders:half")]
    HalfOfHolders,
    /// A percentage of the nodes that hold the key, rounded up.
    #[strum(to_string = "holders:{0}%")]
    HoldersPercent(u8),
    /// All nodes that hold the key.
    #[strum(to_string = "holders:all")]
    AllHolders,
    /// The nodes closest to the key, whether or not they hold it.
    #[strum(to_string = "closest:{0}")]
    Closest(usize),
    /// Like [`Self::Closest`], but a percentage of all candidates, rounded up.
    #[strum(to_string = "closest:{0}%")]
    ClosestPercent(u8),
    /// The nodes farthest from the key, among those that do not hold it.
    #[strum(to_string = "far:{0}")]
    Far(usize),
    /// Like [`Self::Far`], but a percentage of all candidates, rounded up.
    #[strum(to_string = "far:{0}%")]
    FarPercent(u8),
}

impl NodeSelector {
    /// Returns `true` if the selector matches exactly one node.
    pub fn is_single(&self) -> bool {
        match self {
            Self::Range { first, last } => first == last,
            Self::Random(count)
            | Self::ByKey {
                selector: KeySelector::Holders(count) | KeySelector::Closest(count) | KeySelector::Far(count),
                ..
            } => *count == 1,
            Self::RandomHalf | Self::RandomPercent(_) | Self::ByKey { .. } => false,
            Self::Peer(_) => true,
        }
    }

    /// Returns `true` if the number of nodes is given as a percentage.
    pub(super) fn is_percentage(&self) -> bool {
        matches!(
            self,
            Self::RandomPercent(_)
                | Self::ByKey {
                    selector: KeySelector::HoldersPercent(_)
                        | KeySelector::ClosestPercent(_)
                        | KeySelector::FarPercent(_),
                    ..
                }
        )
    }
}

impl fmt::Display for NodeSelector {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range { first, last } if first == last => write!(f, "n{first}"),
            Self::Range { first, last } => write!(f, "n{first}-n{last}"),
            Self::Random(count) => write!(f, "random:{count}"),
            Self::RandomHalf => f.write_str("random:half"),
            Self::RandomPercent(percent) => write!(f, "random:{percent}%"),
            Self::ByKey { selector, key: None } => selector.fmt(f),
            Self::ByKey { selector: by_key, key: Some(key) } => {
                let key = key_bits(key).map_or_else(|| format_key(key, None), str::to_owned);
                let selector = format!("{by_key}:{key}");
                f.write_str(&quote_if_needed(&selector))
            }
            Self::Peer(peer) => peer.fmt(f),
        }
    }
}

impl fmt::Display for DemoCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Be { node, disjoint_paths: true } => write!(f, "be {node} --disjoint-paths"),
            Self::Be { node, disjoint_paths: false } => write!(f, "be {node}"),
            Self::Spawn { nodes, paused, contact } => {
                f.write_str(if *paused { "spawn --paused" } else { "spawn" })?;
                if let Some(contact) = contact {
                    write!(f, " --peer {contact}")?;
                }
                match nodes {
                    Newcomers::Count(1) => Ok(()),
                    Newcomers::Count(count) => write!(f, " {count}"),
                    Newcomers::Id(id) => write!(f, " n{id}"),
                }
            }
            Self::Kill { silent: true, nodes } => write!(f, "kill --silent {}", format_selectors(nodes)),
            Self::Kill { silent: false, nodes } => write!(f, "kill {}", format_selectors(nodes)),
            Self::Restart { nodes } => write!(f, "restart {}", format_selectors(nodes)),
            Self::Churn { per_minute: Some(rate) } => write!(f, "churn {rate}"),
            Self::Churn { per_minute: None } => f.write_str("churn off"),
            Self::Latency { one_way } => write!(f, "latency {}", format_duration(*one_way)),
            Self::Loss { percent } => write!(f, "loss {percent}"),
            Self::Partition { nodes } => write!(f, "partition {}", format_selectors(nodes)),
            Self::Heal => f.write_str("heal"),
            Self::Sybils { key, count } => {
                write!(f, "sybils {}", format_key_avoiding_off(key.key()))?;
                if let Some(count) = count {
                    write!(f, " {count}")?;
                }
                Ok(())
            }
            Self::StopSybils => f.write_str("sybils off"),
            Self::Liars { percent: 0 } => f.write_str("liars off"),
            Self::Liars { percent } => write!(f, "liars {percent}"),
            Self::Unreachable { percent: 0 } => f.write_str("unreachable off"),
            Self::Unreachable { percent } => write!(f, "unreachable {percent}"),
        }
    }
}

/// Formats selectors as a space-separated list.
fn format_selectors(selectors: &[NodeSelector]) -> String {
    selectors.iter().map(NodeSelector::to_string).collect::<Vec<_>>().join(" ")
}
