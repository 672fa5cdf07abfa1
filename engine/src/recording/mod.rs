//! Recordings of sessions: the line format, writing a recording, and playing it.
//!
//! ```text
//!   Event ──► tape ──► line::Encoder ──► file (append), standard output
//!   file ──► source ──► reader (line::read) ──► cursor ──► player: a moving position, and the `Replayable` up to there
//!                                          └──► stream: each event once, with its line
//! ```
//!
//! The lines of another process come through a connection: [`Seam`] joins them to those before, and a [`Spool`] keeps
//! them for the player.
//!
//! Does not know states or screens: the caller's [`Replayable`] applies the events.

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
