//! Writes and plays recordings of sessions.
//!
//! ```text
//!   writing:  Event ──► writer ──► line (encode) ──► file or standard output
//!   playing:  file ──► source ──► reader ──► line (decode) ──┬─► cursor ──► player: seeks to any position
//!                                                            └─► stream: yields each event once
//! ```
//!
//! When the lines come from another process over a connection, [`LineStitcher`] removes the lines that are repeated after a
//! reconnect, and [`Spool`] stores the rest for the player.
//!
//! This module knows nothing about the state or the screen. The caller's [`Replayable`] applies the events.

mod append;
mod cursor;
mod error;
mod gzip;
pub mod line;
pub(crate) mod messages;
mod player;
mod reader;
mod recorded_file;
mod source;
mod spool;
mod stitcher;
mod stream;
mod writer;

pub use append::{AppendTarget, damaged_tail_path, open_for_append};
pub use cursor::{Milestone, Replayable};
pub use error::WriteError;
pub use player::{Overview, Player, PlayerPosition, TimelineMark};
pub use reader::{Problem, ProblemKind, ReadItem, RecordedEvent};
pub use recorded_file::RecordingFile;
pub use source::{OffsetReader, OpenError, is_recording_file};
pub use spool::Spool;
pub use stitcher::{Continuation, LineStitcher};
pub use stream::{StreamEntry, stream};
pub(crate) use writer::join_writer;
pub use writer::{Preamble, RecordingEntry, RecordingOutput, RecordingWriter};
