//! Writes and plays recordings of sessions.
//!
//! ```text
//!   writing:  Event ──► tape ──► line (encode) ──► file or standard output
//!   playing:  file ──► source ──► reader ──► line (decode) ──┬─► cursor ──► player: seeks to any position
//!                                                            └─► stream: yields each event once
//! ```
//!
//! When the lines come from another process over a connection, [`Seam`] removes the lines that are repeated after a
//! reconnect, and [`Spool`] stores the rest for the player.
//!
//! This module knows nothing about the state or the screen. The caller's [`Replayable`] applies the events.

mod append;
mod cursor;
mod gzip;
pub mod line;
mod player;
mod reader;
mod recorded_file;
mod seam;
mod source;
mod spool;
mod stream;
mod tape;

pub use append::{Appended, append, damaged};
pub use cursor::{Milestone, Replayable};
pub use player::{Overview, Player, TimelineMark};
pub use recorded_file::RecordedFile;
pub use seam::{Continuation, Seam};
pub use source::{Offset, Unreadable, is_recorded};
pub use spool::Spool;
pub use stream::{Entry, stream};
pub(crate) use tape::join_writer;
pub use tape::{Beginning, Out, Tape, TapeEntry, WriteError};
