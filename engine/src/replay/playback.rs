//! The position, speed and timeline of a replay, and the commands that change them.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{dht::Timestamp, recording::TimelineMark};

/// The state of the player, as the user interface shows it.
#[derive(Clone, PartialEq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct PlaybackState {
    /// The displayed time.
    pub now: Timestamp,
    /// The time of the first event.
    pub begin: Timestamp,
    /// The time of the last event read so far.
    pub end: Timestamp,
    /// The number of events before the displayed time.
    pub event_index: u64,
    /// The number of events read so far.
    pub event_count: u64,
    pub is_playing: bool,
    /// Whether the recording is a lecture, which advances one key press at a time.
    pub is_lecture: bool,
    /// The name of the socket, command or file that the events come from, if attached to another process.
    pub source_name: Option<Arc<str>>,
    /// Whether the player follows the latest events of the other process.
    pub is_live: bool,
    /// The state of the connection, if attached through a socket or a command.
    pub link: Option<LinkState>,
    /// The base-2 logarithm of the playback speed.
    pub speed_exponent: i32,
    /// Whether the whole recording has been read.
    pub is_fully_read: bool,
    pub marks: Arc<Vec<TimelineMark>>,
    /// The time that each timeline mark covers, in microseconds.
    pub micros_per_mark: u64,
    /// The wall-clock time at each point where a run begins or the system clock was set.
    pub wall_clock_anchors: Vec<(Timestamp, SystemTime)>,
}

impl PlaybackState {
    /// Converts a wall-clock time to a timestamp in the recording.
    ///
    /// A time between two runs maps to the start of the later run. Returns `None` for a time before the first run.
    pub fn timestamp_at(&self, time: SystemTime) -> Option<Timestamp> {
        let run_index = self.wall_clock_anchors.iter().rposition(|(_, started)| *started <= time)?;
        let (run_start, started) = self.wall_clock_anchors[run_index];
        let run_end = self.wall_clock_anchors.get(run_index + 1).map_or(self.end, |(next_start, _)| *next_start);
        let offset = time.duration_since(started).ok()?;
        Some(run_start.after(offset).min(run_end))
    }

    /// Returns whether the player follows a remote node whose connection is lost.
    pub fn is_disconnected(&self) -> bool {
        self.is_live && self.link == Some(LinkState::Lost)
    }
}

/// The state of the connection to a remote node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LinkState {
    Connected,
    Lost,
}

/// A command to the player of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlayerCommand {
    /// Play or pause.
    TogglePlay,
    /// Move by this many events; negative is back.
    Events(i64),
    /// Go to the next or previous round of a lookup.
    Round(SeekDirection),
    /// Move by the effect of one key press of the presenter.
    Press(SeekDirection),
    /// Go to the next or previous query.
    Query(SeekDirection),
    /// Double the speed.
    Faster,
    /// Halve the speed.
    Slower,
    /// Set the speed to 2 raised to this power.
    SetSpeed(i32),
    /// Go to a time.
    SeekTime(Duration),
    /// Go to a percentage of the recording.
    SeekPercent(u8),
    Start,
    End,
    /// Show the source with this index.
    Select(usize),
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum SeekDirection {
    Forward,
    Backward,
}
