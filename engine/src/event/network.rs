//! The network that a node was told to join.

use serde::{Deserialize, Serialize};

/// A network that was selected with `--network`.
#[derive(Clone, PartialEq, Eq, Debug, Serialize, Deserialize)]
pub struct SelectedNetwork {
    pub name: String,
    /// The network's own protocol, which `--protocol` may have overridden.
    pub protocol: String,
}
