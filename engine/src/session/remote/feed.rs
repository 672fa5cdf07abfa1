//! Joins the lines of several connections to one node, with notices about what is missing.

use std::{
    fs::File,
    io::{self, BufRead as _, Write as _},
    sync::Arc,
    time::Duration,
};

use humantime::format_duration;

use super::connection::Lines;
use crate::{
    dht::{Answer, Event, Warning},
    recording::{
        Continuation, Seam, Spool, Unreadable,
        line::{Derived, Encoder},
    },
};

/// Bytes in the temporary folder, after which the timeline begins again: weeks of most nodes.
const MAX_BYTES: u64 = 4 << 30;

/// Writes lines without those that a new connection repeats.
pub(super) struct Feed {
    seam: Seam,
    to: Spool,
}

impl Feed {
    pub(super) fn new() -> Result<Self, Unreadable> {
        Ok(Self { seam: Seam::default(), to: Spool::new()? })
    }

    /// Returns the file with the lines.
    pub(super) fn file(&self) -> Arc<File> {
        self.to.file()
    }

    pub(super) fn is_full(&self) -> bool {
        self.to.written() >= MAX_BYTES
    }

    /// Begins a connection with its first line, and notes what is missing.
    pub(super) fn begin(&mut self, first: &[u8]) -> io::Result<()> {
        let continuation = self.seam.join(first);
        match continuation {
            Continuation::First | Continuation::Restarted => {}
            Continuation::Whole => self.tell("connected again; nothing is missing")?,
            Continuation::Gap(gap) => {
                let gap = format_duration(Duration::from_secs(gap.as_secs().max(1)));
                self.warn(format!("connected again; {gap} are missing"))?;
            }
        }
        if self.seam.is_new(first) {
            self.to.write_all(first)?;
        }
        if continuation == Continuation::Restarted {
            // after the first line, since a new peer ID has a log of its own
            self.tell("connected again; the node was restarted")?;
        }
        Ok(())
    }

    /// Copies lines until they end, or until the file is full.
    ///
    /// # Errors
    /// Returns why they cannot be written.
    pub(super) fn copy(&mut self, from: &mut Lines) -> io::Result<()> {
        let (mut chunk, mut line) = (Vec::new(), Vec::new());
        while !self.is_full() {
            line.clear();
            let is_whole = from.read_until(b'\n', &mut line).is_ok() && line.last() == Some(&b'\n');
            if is_whole && self.seam.is_new(&line) {
                chunk.extend_from_slice(&line);
            }
            let has_more = is_whole && from.buffer().contains(&b'\n');
            if !has_more {
                self.to.write_all(&chunk)?;
                chunk.clear();
            }
            if !is_whole {
                return Ok(());
            }
        }
        Ok(())
    }

    /// Adds a notice about a problem.
    pub(super) fn warn(&mut self, text: String) -> io::Result<()> {
        self.add(&Event::Notice { warning: Warning::Recorded(text) })
    }

    /// Adds a notice that is not about a problem.
    pub(super) fn tell(&mut self, text: &str) -> io::Result<()> {
        self.add(&Event::CommandFinished { n: 0, answer: Answer::ok(text) })
    }

    /// Adds an event of this process.
    fn add(&mut self, event: &Event) -> io::Result<()> {
        self.to.write_all(Encoder::default().lines(self.seam.latest(), event, &Derived::Nothing))
    }
}
