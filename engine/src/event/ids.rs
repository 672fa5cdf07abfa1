//! The numbers that identify commands and demo nodes.

use std::{fmt, ops::Range};

use serde::{Deserialize, Serialize};

/// Identifies a command within a session. IDs increase in the order in which commands are submitted.
///
/// The default value precedes the ID of the first command.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Default, Serialize, Deserialize)]
#[serde(transparent)]
pub struct CommandId(pub u64);

impl CommandId {
    /// Returns the ID of the command that follows this one.
    #[must_use]
    pub fn next(self) -> Self {
        Self(self.0 + 1)
    }
}

impl fmt::Display for CommandId {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        self.0.fmt(f)
    }
}

/// The number of a demo node, starting at 0. It is displayed as the node's name, such as `n7`.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Hash, Debug, Serialize, Deserialize)]
#[serde(transparent)]
pub struct NodeIndex(pub usize);

impl NodeIndex {
    /// The node that is selected when a demo network starts.
    pub const FIRST: Self = Self(0);

    /// Returns the nodes whose numbers are in `numbers`.
    pub fn range(numbers: Range<usize>) -> impl DoubleEndedIterator<Item = Self> + ExactSizeIterator + Clone {
        numbers.map(Self)
    }
}

impl fmt::Display for NodeIndex {
    fn fmt(&self, f: &mut fmt::Formatter<'_>) -> fmt::Result {
        write!(f, "n{}", self.0)
    }
}
