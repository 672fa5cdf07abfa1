//! Warnings about the data directory, which keeps a node's records and peers across restarts.

use super::MdnsOffReason;
use crate::{
    dht::{Key, name::display_key},
    format::{inflect, pluralize, preview_value},
};

/// A problem with the directory given by `--data`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, strum::IntoStaticStr)]
pub enum DataWarning {
    /// The records file was damaged.
    #[error("{file} is damaged at line {line}. It was moved to {aside}, and all readable records were restored")]
    #[strum(serialize = "data_damaged")]
    Damaged {
        file: String,
        line: u64,
        /// The path to which the damaged file was moved.
        aside: String,
    },
    /// Another program moved or changed the records file while the node was running.
    #[error(
        "another program moved or changed {file}. The node has rewritten it with all its records. Exclude this file \
         from log rotation{}",
        .aside.as_ref().map_or_default(|aside| format!(". The changed file was moved to {aside}"))
    )]
    #[strum(serialize = "data_replaced")]
    Replaced {
        file: String,
        /// The path to which the changed file was moved, unless it was missing or empty.
        aside: Option<String>,
    },
    /// The records file is missing, but the directory contains what seems to be a renamed copy.
    #[error(
        "{file} is missing, so this node is starting without its saved records. They may be in {found} in the same \
         directory; to restore them, stop the node and rename that file"
    )]
    #[strum(serialize = "data_missing")]
    Missing { file: String, found: String },
    /// The records file was moved or changed, and rewriting it failed.
    #[error(
        "{file} was moved or changed and cannot be rewritten: {reason}. Records will be lost if the node stops now"
    )]
    #[strum(serialize = "data_not_written")]
    NotWritten { file: String, reason: String },
    /// Peers hold a newer value from this node than the data directory does.
    #[error(
        "{name} is not republished: the data directory has {}, but {peers} {} a newer value from this node ({}). This \
         can happen after restoring a backup. Run `put {name}` with the correct value, or `remove {name}` to delete \
         the local copy",
        preview_value(.ours), inflect(*.peers, "peer has", "peers have"), preview_value(.theirs), name = display_key(.key)
    )]
    #[strum(serialize = "outdated_value")]
    Outdated {
        key: Key,
        /// The value in the data directory.
        ours: Vec<u8>,
        /// The newer value.
        theirs: Vec<u8>,
        /// The number of peers that returned the newer value.
        peers: usize,
    },
    /// A file with other peers' records or with known peers cannot be read, in whole or in part.
    #[error(
        "cannot restore everything from {file}: {reason}. The file will be replaced{}. This node's own records are \
         not affected",
        .aside.as_ref().map_or_default(|aside| format!(", and a copy is kept as {aside}"))
    )]
    #[strum(serialize = "cache_unreadable")]
    CacheUnreadable { file: String, reason: String, aside: Option<String> },
    /// A file with other peers' records or with known peers cannot be written.
    #[error(
        "cannot write {file}: {reason}. Until that is fixed, this node may decline new values, and a restart may lose \
         known peers and their latest records"
    )]
    #[strum(serialize = "cache_not_written")]
    CacheNotWritten { file: String, reason: String },
    #[error("{} expired while this node was stopped; see --record-ttl", pluralize(*.count, "saved value"))]
    #[strum(serialize = "data_expired")]
    Expired { count: usize },
    /// An earlier release has left values of this network in files that this start does not use.
    #[error("{dir} also has {} that this start does not use. To reach {}, {remedy}", pluralize(*.count, "value"), inflect(*.count, "it", "them"))]
    #[strum(serialize = "data_unused")]
    UnusedValues { dir: String, count: usize, remedy: String },
    /// The directory has kept mDNS off, although no option says so.
    #[error("{}", MdnsOffReason::SavedNetwork)]
    #[strum(serialize = "data_without_mdns")]
    WithoutMdns,
    /// A start without mDNS would otherwise open the directory's local network to outsiders.
    #[error(
        "the data directory belongs to the local network {subnet}, so this node still refuses all others. To serve \
         them, use another directory, or add --move-data once, which gives them the saved values"
    )]
    #[strum(serialize = "data_confined")]
    Confined { subnet: String },
    #[error(
        "the data directory has moved, but its former peers will call this node again if its port is the same, and so \
         merge the two networks. To keep them apart, restart with another port in --listen"
    )]
    #[strum(serialize = "data_moved_with_port")]
    MovedWithPort,
    /// The directory has no records for this network, but has some for another.
    #[error(
        "{dir} has records only for another network, so check --network, --protocol and --swarm-key. \
         To use them here in place of whatever this node saves now, stop it and rename {}",
        .renames.iter().map(|(old, new)| format!("{old} to {new}")).collect::<Vec<_>>().join(", ")
    )]
    #[strum(serialize = "data_other_network")]
    OtherNetwork {
        dir: String,
        /// The present and the new name of each file.
        renames: Vec<(String, String)>,
    },
}
