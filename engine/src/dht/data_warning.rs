//! Warnings about the folder with a node's own records.

use super::{Key, name::spoken, shown};

/// A problem with the folder of `--data`.
#[derive(Clone, PartialEq, Eq, Debug, thiserror::Error, strum::IntoStaticStr)]
pub enum DataWarning {
    /// The file with the records was damaged.
    #[error(
        "{file} is damaged at line {line}. It was set aside as {aside}, and the records that can still be read were \
         restored"
    )]
    #[strum(serialize = "data_damaged")]
    Damaged {
        file: String,
        line: u64,
        /// Where the damaged file is now.
        aside: String,
    },
    /// Another program moved or changed the file while the node ran.
    #[error(
        "another program moved or changed {file}. The node has written it again, with all of its records. Leave it \
         out of log rotation{}",
        .aside.as_ref().map(|aside| format!(". The changed file is {aside} now")).unwrap_or_default()
    )]
    #[strum(serialize = "data_replaced")]
    Replaced {
        file: String,
        /// Where the changed file is now, if it was there and not empty.
        aside: Option<String>,
    },
    /// There is no such file, but one that seems to be it under another name.
    #[error(
        "{file} is missing, so this node starts without its earlier records. {found} in the same folder may have \
         them: stop the node, and rename that file"
    )]
    #[strum(serialize = "data_missing")]
    Missing { file: String, found: String },
    /// The file was moved or changed, and cannot be written again.
    #[error(
        "{file} was moved or changed, and cannot be written again: {reason}. If the node ended now, its records would \
         be lost"
    )]
    #[strum(serialize = "data_not_written")]
    NotWritten { file: String, reason: String },
    /// Other peers hold a newer value of this node.
    #[error(
        "{name} is not republished: the data folder has {}, but {peers} {} a newer value of this node: {}. Perhaps a \
         backup was restored. `put {name}` with the right value publishes it; `remove {name}` drops the one in the \
         data folder",
        shown(.ours), if *.peers == 1 { "peer has" } else { "peers have" }, shown(.theirs), name = spoken(.key)
    )]
    #[strum(serialize = "outdated_value")]
    Outdated {
        key: Key,
        /// The value in the folder.
        ours: Vec<u8>,
        theirs: Vec<u8>,
        /// How many peers returned theirs.
        peers: usize,
    },
}
