//! The commands of the demo network, and how they select nodes.

use std::{fmt, time::Duration};

use super::write::{typed, typed_duration, typed_or_off, word};
use crate::dht::{
    Key, PeerId, is_plain,
    name::{self, Name},
};

/// A command that the demo network runs.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum DemoCommand {
    /// Select this node. Commands then run on it.
    Be {
        /// A single node.
        node: Nodes,
        /// Whether it is started anew, to look up on disjoint paths.
        has_paths: bool,
    },
    /// Start new nodes, which join by bootstrapping.
    Spawn {
        /// At least 1.
        count: usize,
    },
    /// Stop nodes.
    Kill {
        /// Whether they keep their connections open, but stop responding.
        silent: bool,
        nodes: Vec<Nodes>,
    },
    /// Start nodes again with the same identity and an empty store. They join by bootstrapping.
    Restart { nodes: Vec<Nodes> },
    /// Let nodes leave and join at random.
    Churn {
        /// The average rate; `None` turns churn off.
        per_minute: Option<u32>,
    },
    /// Set the latency between two nodes.
    Latency { one_way: Duration },
    /// Set how many writes are lost, and sent again later.
    Loss {
        /// 0 to 100.
        percent: u8,
    },
    /// Disconnect nodes from all others, but not from each other.
    Partition { nodes: Vec<Nodes> },
    /// End the partition.
    Heal,
    /// Start sybils: nodes so close to a key that they hide it.
    Sybils {
        key: PlainKey,
        /// At least 1; `None` for k.
        count: Option<usize>,
    },
    /// Stop all sybils.
    EndSybils,
    /// Let this share of the nodes lie about all keys.
    Liars {
        /// 0 to 100.
        percent: u8,
    },
    /// Make this share of the nodes clients that cannot be dialed, as behind a router.
    Unreachable {
        /// 0 to 100.
        percent: u8,
    },
}

/// A key that was typed as plain text. Sybils hide no others: a position is the same in every network, and a CID, a peer ID,
/// or a record under `/ipns/` or `/pk/` may be in use in a real one.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct PlainKey(Key);

impl PlainKey {
    /// Returns `None` for a text that stands for more than itself, with or without quotes.
    pub fn of(text: &str) -> Option<Self> {
        let is_name = Name::of(text).is_some() || name::is_nearly_one(text) || name::is_damaged(text);
        (is_plain(text) && !text.starts_with("hash:") && !is_name).then(|| Self(Key::new(text)))
    }

    pub fn key(&self) -> &Key {
        &self.0
    }
}

/// Demo nodes, as a line selects them.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Nodes {
    /// `n7` or `n3-n9`, including the last.
    Range {
        first: usize,
        /// At least `first`.
        last: usize,
    },
    /// `random:10`: this many running nodes, at random.
    Random(usize),
    /// `random:half`: half of them, rounded up.
    RandomHalf,
    /// `holders:10`, or `holders:10:greeting` for another key than that of the last query.
    ByKey { which: ByKey, key: Option<Key> },
    /// The node with this peer ID.
    Peer(PeerId),
}

/// Running nodes, as a key selects them.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::Display)]
pub enum ByKey {
    /// This many that hold the key, at random.
    #[strum(to_string = "holders:{0}")]
    Holders(usize),
    /// Half of those that hold it, rounded up.
    #[strum(to_string = "holders:half")]
    HalfOfHolders,
    /// All that hold it.
    #[strum(to_string = "holders:all")]
    AllHolders,
    /// This many, the closest first, whether or not they hold it.
    #[strum(to_string = "closest:{0}")]
    Closest(usize),
    /// This many that do not hold it, the farthest first.
    #[strum(to_string = "far:{0}")]
    Far(usize),
}

impl Nodes {
    /// Returns whether it selects exactly one node.
    pub fn is_one(&self) -> bool {
        match self {
            Self::Range { first, last } => first == last,
            Self::Random(count)
            | Self::ByKey { which: ByKey::Holders(count) | ByKey::Closest(count) | ByKey::Far(count), .. } => {
                *count == 1
            }
            Self::RandomHalf | Self::ByKey { which: ByKey::HalfOfHolders | ByKey::AllHolders, .. } => false,
            Self::Peer(_) => true,
        }
    }
}

impl fmt::Display for Nodes {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Range { first, last } if first == last => write!(f, "n{first}"),
            Self::Range { first, last } => write!(f, "n{first}-n{last}"),
            Self::Random(count) => write!(f, "random:{count}"),
            Self::RandomHalf => f.write_str("random:half"),
            Self::ByKey { which, key: None } => which.fmt(f),
            Self::ByKey { which, key: Some(key) } => f.write_str(&word(&format!("{which}:{}", typed(key)))),
            Self::Peer(peer) => peer.fmt(f),
        }
    }
}

impl fmt::Display for DemoCommand {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        match self {
            Self::Be { node, has_paths } => write!(f, "be {node}{}", if *has_paths { " --disjoint-paths" } else { "" }),
            Self::Spawn { count: 1 } => f.write_str("spawn"),
            Self::Spawn { count } => write!(f, "spawn {count}"),
            Self::Kill { silent: true, nodes } => write!(f, "kill --silent {}", listed(nodes)),
            Self::Kill { silent: false, nodes } => write!(f, "kill {}", listed(nodes)),
            Self::Restart { nodes } => write!(f, "restart {}", listed(nodes)),
            Self::Churn { per_minute: Some(rate) } => write!(f, "churn {rate}"),
            Self::Churn { per_minute: None } => f.write_str("churn off"),
            Self::Latency { one_way } => write!(f, "latency {}", typed_duration(*one_way)),
            Self::Loss { percent } => write!(f, "loss {percent}"),
            Self::Partition { nodes } => write!(f, "partition {}", listed(nodes)),
            Self::Heal => f.write_str("heal"),
            Self::Sybils { key, count } => {
                write!(f, "sybils {}", typed_or_off(key.key()))?;
                count.map_or(Ok(()), |count| write!(f, " {count}"))
            }
            Self::EndSybils => f.write_str("sybils off"),
            Self::Liars { percent: 0 } => f.write_str("liars off"),
            Self::Liars { percent } => write!(f, "liars {percent}"),
            Self::Unreachable { percent: 0 } => f.write_str("unreachable off"),
            Self::Unreachable { percent } => write!(f, "unreachable {percent}"),
        }
    }
}

/// Returns nodes separated by spaces.
fn listed(nodes: &[Nodes]) -> String {
    nodes.iter().map(Nodes::to_string).collect::<Vec<_>>().join(" ")
}
