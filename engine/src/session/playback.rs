//! State of a replay: position, speed and timeline.

use std::{
    sync::Arc,
    time::{Duration, SystemTime},
};

use crate::{dht::Timestamp, recording::TimelineMark};

#[derive(Clone, PartialEq, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "each says something else")]
pub struct Replay {
    /// The time that is shown.
    pub now: Timestamp,
    /// Time of the first event.
    pub begin: Timestamp,
    /// Time of the last event, as far as it is known.
    pub end: Timestamp,
    /// Number of events before the time shown.
    pub event: u64,
    /// Number of events in total, as far as they are known.
    pub events: u64,
    pub playing: bool,
    /// Whether it is a lecture that is given again, press by press.
    pub is_lecture: bool,
    /// The socket, command or file of another process, if this is a window into one.
    pub place: Option<Arc<str>>,
    /// Whether its present is shown.
    pub is_live: bool,
    /// The connection to the node in another process, if there should be one.
    pub link: Option<Link>,
    /// Speed as a power of two.
    pub speed: i32,
    /// Whether the whole recording has been read.
    pub is_whole: bool,
    pub marks: Arc<Vec<TimelineMark>>,
    /// Microseconds per mark.
    pub mark: u64,
    /// The time of day wherever a run begins or the clock is set.
    pub clocks: Vec<(Timestamp, SystemTime)>,
}

impl Replay {
    /// Returns the moment at a time of day; between two runs, the start of the later one. `None` if it is before all.
    pub fn moment_at(&self, time: SystemTime) -> Option<Timestamp> {
        let run = self.clocks.iter().rposition(|(_, began)| *began <= time)?;
        let (at, began) = self.clocks[run];
        let next = self.clocks.get(run + 1).map_or(self.end, |(next, _)| *next);
        Some(at.after(time.duration_since(began).ok()?).min(next))
    }

    /// Returns whether the present would be shown if there were a connection.
    pub fn has_lost_node(&self) -> bool {
        self.is_live && self.link == Some(Link::Lost)
    }
}

/// A connection to a node that takes commands.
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
    /// Go to the next round of a lookup (true), or to the previous one.
    Round(bool),
    /// Go to the end of what the presenter's next press of a key did (true), or back by one press.
    Press(bool),
    /// Go to the next query (true), or to the previous one.
    Query(bool),
    /// Double the speed (true), or halve it.
    Speed(bool),
    /// Set the speed, a power of two.
    SpeedTo(i32),
    /// Go to a time.
    To(Duration),
    /// Go to a percentage of the recording.
    Part(u8),
    Start,
    End,
}
