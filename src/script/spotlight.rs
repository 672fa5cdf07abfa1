//! The panes that a caption refers to.

use kadscope_engine::dht::KEY_BITS;

/// The panes to highlight. A script sets this for its next caption with the directive `#! show NAME`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::EnumString, strum::VariantNames)]
#[strum(serialize_all = "lowercase", ascii_case_insensitive)]
pub enum Spotlight {
    /// Nothing is dimmed.
    All,
    Peers,
    Buckets,
    Queries,
    /// All panes, with the map around the next query's key in the Queries pane.
    Keyspace,
    /// The routing table, and the Queries pane showing how the distance to a few peers is computed.
    Xor,
    /// The routing table, and the Queries pane showing the map or a lookup that starts from the table.
    #[strum(serialize = "buckets+queries")]
    BucketsAndQueries,
    #[strum(serialize = "peers+queries")]
    PeersAndQueries,
    /// The routing table, and the Queries pane showing it as a map.
    Map,
    /// The routing table, and the Queries pane explaining the bucket with this common prefix length.
    #[strum(serialize = "bucket:0")]
    Bucket(u16),
    /// The Queries pane, showing which demo nodes hold the last value, and for how long.
    Copies,
    /// The Queries pane, showing how many demo nodes are left as candidates after each hop of the last lookup.
    Hops,
}

impl Spotlight {
    /// Parses the argument of `#! show`.
    pub(super) fn from_name(name: &str) -> Option<Self> {
        match name.split_once(':') {
            Some((word, cpl)) if word.eq_ignore_ascii_case("bucket") => {
                cpl.parse().ok().filter(|cpl| *cpl < KEY_BITS).map(Self::Bucket)
            }
            _ => name.parse().ok(),
        }
    }

    /// Returns whether a figure takes the place of the lookup in the Queries pane.
    pub fn is_figure(self) -> bool {
        matches!(self, Self::Keyspace | Self::Xor | Self::Map | Self::Bucket(_) | Self::Copies | Self::Hops)
    }

    /// Returns whether this still applies while the caption's query runs. It does unless it would dim the query, or
    /// replace it with a figure that does not change.
    pub fn lasts_during_query(self) -> bool {
        !matches!(self, Self::Peers | Self::Buckets | Self::Keyspace | Self::Xor)
    }
}
