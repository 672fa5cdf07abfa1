//! Highlights the panes that a script's caption refers to by dimming the others.

use super::Pane;
use crate::script::Spotlight;

impl Spotlight {
    /// Returns whether `pane` is highlighted.
    pub fn includes(self, pane: Pane) -> bool {
        match self {
            Self::All | Self::Keyspace => true,
            Self::Peers => pane == Pane::Peers,
            Self::Buckets => pane == Pane::Buckets,
            Self::Queries | Self::Copies | Self::Hops => pane == Pane::Queries,
            Self::Xor | Self::BucketsAndQueries | Self::Map | Self::Bucket(_) => pane != Pane::Peers,
            Self::PeersAndQueries => pane != Pane::Buckets,
        }
    }
}
