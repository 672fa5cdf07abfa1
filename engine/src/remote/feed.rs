//! Merges the events from successive connections to one node into a spool file, and adds notices about gaps.

use std::{
    fs::File,
    io::{self, BufRead as _, Write as _},
    sync::Arc,
    time::Duration,
};

use super::connection::EventReader;
use crate::{
    event::{CommandId, CommandReply, Event, Warning},
    format::format_exact_duration,
    recording::{
        Continuation, LineStitcher, OpenError, Spool,
        line::{Derived, Encoder},
    },
};

/// The size of the spool file at which the timeline starts over. Most nodes take weeks to reach it.
const MAX_SPOOL_BYTES: u64 = 4 << 30;

/// Writes events to a spool file, and skips those that a new connection repeats.
pub(super) struct Feed {
    seam: LineStitcher,
    spool: Spool,
    max_bytes: u64,
}

impl Feed {
    /// Creates one of `source_count` feeds, which share the limit on their size.
    pub(super) fn new(source_count: usize) -> Result<Self, OpenError> {
        Ok(Self {
            seam: LineStitcher::default(),
            spool: Spool::new()?,
            max_bytes: MAX_SPOOL_BYTES / source_count as u64,
        })
    }

    pub(super) fn file(&self) -> Arc<File> {
        self.spool.file()
    }

    pub(super) fn is_full(&self) -> bool {
        self.spool.bytes_written() >= self.max_bytes
    }

    /// Handles the first line of a new connection, and adds a notice that says whether events were missed.
    pub(super) fn on_connected(&mut self, first_line: &[u8]) -> io::Result<()> {
        let continuation = self.seam.on_connect(first_line);
        match continuation {
            Continuation::First | Continuation::Restarted => {}
            Continuation::Contiguous => self.info("reconnected; no events were missed")?,
            Continuation::Gap(gap) => {
                let gap = format_exact_duration(Duration::from_secs(gap.as_secs().max(1)));
                self.warn(format!("reconnected; missed {gap} of events"))?;
            }
        }

        if self.seam.accept_line(first_line) {
            self.spool.write_all(first_line)?;
        }

        // This notice must follow the first line, because a node with a new peer ID gets its own log.
        if continuation == Continuation::Restarted {
            self.info("reconnected; the node was restarted")?;
        }
        Ok(())
    }

    /// Copies lines until the connection ends or the spool file is full. `on_line` sees each line that is new.
    ///
    /// # Errors
    /// Returns an error if the spool file cannot be written. A read error counts as the end of the connection.
    pub(super) fn copy_from(&mut self, reader: &mut EventReader, on_line: impl Fn(&[u8])) -> io::Result<()> {
        let mut batch = Vec::new();
        let mut line = Vec::new();
        while !self.is_full() {
            line.clear();
            let is_complete = reader.read_until(b'\n', &mut line).is_ok() && line.ends_with(b"\n");
            if !is_complete {
                return self.spool.write_all(&batch);
            }
            if self.seam.accept_line(&line) {
                on_line(&line);
                batch.extend_from_slice(&line);
            }

            // Write the batch whenever the next read could block.
            if !reader.buffer().contains(&b'\n') {
                self.spool.write_all(&batch)?;
                batch.clear();
            }
        }
        Ok(())
    }

    /// Adds a warning to the timeline.
    pub(super) fn warn(&mut self, message: String) -> io::Result<()> {
        self.write_local_event(&Event::Notice { warning: Warning::Recorded(message) })
    }

    /// Adds an informational notice to the timeline.
    pub(super) fn info(&mut self, message: &str) -> io::Result<()> {
        self.write_local_event(&Event::CommandFinished { command_id: CommandId(0), answer: CommandReply::ok(message) })
    }

    /// Writes an event of this process, with the timestamp of the node's latest event.
    fn write_local_event(&mut self, event: &Event) -> io::Result<()> {
        self.spool.write_all(Encoder::default().encode(self.seam.latest(), event, &Derived::Nothing))
    }
}
