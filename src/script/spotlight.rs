//! The panes that a caption refers to.

/// The panes to highlight. A script sets this for its next caption with the directive `#! show NAME`.
#[derive(Clone, Copy, PartialEq, Eq, Debug, strum::EnumString, strum::VariantNames)]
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
