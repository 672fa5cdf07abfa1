//! The part of the screen that a script's caption is about. The other panes are dimmed.

use super::Pane;

/// In a script, the line `#! show NAME` sets this for the next caption.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::EnumString)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Spotlight {
    /// Nothing is dimmed.
    All,
    Peers,
    Buckets,
    Queries,
    /// The Queries pane, which shows all demo nodes by their distance to the key of the next query.
    Keyspace,
    /// The Queries pane, which works out the distance to some peers, and the routing table.
    Xor,
    /// The routing table, and the Queries pane with the map or a lookup that starts from it.
    #[strum(serialize = "buckets+queries")]
    BucketsAndQueries,
    #[strum(serialize = "peers+queries")]
    PeersAndQueries,
}

impl Spotlight {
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
