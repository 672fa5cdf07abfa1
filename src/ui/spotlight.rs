//! Highlights the panes that a script's caption refers to by dimming the others.

use super::Pane;

/// The panes to highlight. A script sets this for its next caption with the directive `#! show NAME`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Spotlight {
    /// Nothing is dimmed.
    All,
    Peers,
    Buckets,
    Queries,
    /// The Queries pane, showing all demo nodes by their distance to the next query's key.
    Keyspace,
    /// The routing table, and the Queries pane showing how the distance to a few peers is computed.
    Xor,
    /// The routing table, and the Queries pane showing the map or a lookup that starts from the table.
    #[strum(serialize = "buckets+queries")]
    BucketsAndQueries,
    #[strum(serialize = "peers+queries")]
    PeersAndQueries,
}

impl Spotlight {
    /// Returns whether `pane` is highlighted.
    pub fn includes(self, pane: Pane) -> bool {
        match self {
            Self::All => true,
            Self::Peers => pane == Pane::Peers,
            Self::Buckets => pane == Pane::Buckets,
            Self::Queries | Self::Keyspace => pane == Pane::Queries,
            Self::Xor | Self::BucketsAndQueries => pane != Pane::Peers,
            Self::PeersAndQueries => pane != Pane::Buckets,
        }
    }
}
