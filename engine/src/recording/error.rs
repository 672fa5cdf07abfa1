//! What can go wrong while a recording is written.

use crate::dht::Timestamp;

/// A condition that the writer reports. Most of them mean that some entries were not written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum WriteError {
    /// The program that was reading the output has closed it.
    ReaderClosed,
    FileDeleted,
    /// A write failed for the given reason.
    Failed(String),
    /// This many entries were dropped because they arrived faster than they could be written.
    Overflow(u64),
    /// The existing file ended in this many damaged bytes, which were moved to a separate file.
    Damaged(u64),
    /// The file system does not support locks, so another recording could write to the same file.
    NoLocks,
    /// A new file must be started, which requires a snapshot entry.
    ///
    /// If the old file was truncated, the snapshot must be followed by all events after the given time.
    NeedsSnapshot(Option<Timestamp>),
}
