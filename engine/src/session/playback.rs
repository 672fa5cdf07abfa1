//! The position, speed and timeline of a replay, and the commands that change them.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{dht::Timestamp, recording::TimelineMark};

/// The state of the player, as the user interface shows it.
#[derive(Clone, PartialEq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the flags are independent")]
pub struct Replay {
    /// The displayed time.
    pub now: Timestamp,
    /// The time of the first event.
    pub begin: Timestamp,
    /// The time of the last event read so far.
    pub end: Timestamp,
    /// The number of events before the displayed time.
    pub event: u64,
    /// The number of events read so far.
    pub events: u64,
    pub playing: bool,
    /// Whether the recording is a lecture, which advances one key press at a time.
    pub is_lecture: bool,
    /// The name of the socket, command or file that the events come from, if attached to another process.
    pub place: Option<Arc<str>>,
    /// Whether the player follows the latest events of the other process.
    pub is_live: bool,
    /// The state of the connection, if attached through a socket or a command.
    pub link: Option<Link>,
    /// The base-2 logarithm of the playback speed.
    pub speed: i32,
    /// Whether the whole recording has been read.
    pub is_whole: bool,
    pub marks: Arc<Vec<TimelineMark>>,
    /// The time that each timeline mark covers, in microseconds.
    pub mark: u64,
    /// The wall-clock time at each point where a run begins or the system clock was set.
    pub clocks: Vec<(Timestamp, SystemTime)>,
}

impl Replay {
    /// Converts a wall-clock time to a timestamp in the recording.
    ///
    /// A time between two runs maps to the start of the later run. Returns `None` for a time before the first run.
    pub fn moment_at(&self, time: SystemTime) -> Option<Timestamp> {
        let run_index = self.clocks.iter().rposition(|(_, started)| *started <= time)?;
        let (run_start, started) = self.clocks[run_index];
        let run_end = self.clocks.get(run_index + 1).map_or(self.end, |(next_start, _)| *next_start);
        let offset = time.duration_since(started).ok()?;
        Some(run_start.after(offset).min(run_end))
    }

    /// Returns whether the player follows a remote node whose connection is lost.
    pub fn has_lost_node(&self) -> bool {
        self.is_live && self.link == Some(Link::Lost)
    }
}

/// The state of the connection to a remote node.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Link {
    Connected,
    Lost,
}

/// A command to the player of a recording.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum PlayerCommand {
    /// Play or pause.
    Toggle,
    /// Move by this many events; negative is back.
    Events(i64),
    /// Go to the next round of a lookup (`true`), or to the previous one.
    Round(bool),
    /// Go forward (`true`) or back by the effect of one key press of the presenter.
    Press(bool),
    /// Go to the next query (`true`), or to the previous one.
    Query(bool),
    /// Double the speed (`true`), or halve it.
    Speed(bool),
    /// Set the speed to 2 raised to this power.
    SpeedTo(i32),
    /// Go to a time.
    To(Duration),
    /// Go to a percentage of the recording.
    Part(u8),
    Start,
    End,
}
