//! Limits the memory that a viewer can tie up in the process that it watches.
//!
//! One round of republishes can queue more than a healthy viewer on a slow link reads in a minute, so a small backlog
//! is held against a viewer only once it has stopped reading. A viewer that is dropped reconnects, and gets a snapshot.

use std::{
    io::{self, ErrorKind, Write},
    sync::{
        Arc,
        atomic::{AtomicUsize, Ordering::Relaxed},
    },
    time::Duration,
};

/// The write timeout to set on a viewer's socket. A viewer that reads nothing for this long has stalled.
pub const VIEWER_STALL_TIMEOUT: Duration = Duration::from_secs(5);
const MAX_STALLED_BYTES: usize = 8_000_000;
const MAX_BYTES: usize = 64_000_000;

/// The number of bytes that are queued for one viewer.
#[derive(Clone, Default)]
pub struct Backlog(Arc<AtomicUsize>);

/// The part of a [`Backlog`] that one queued item takes, until this is dropped.
pub struct Charge {
    backlog: Backlog,
    bytes: usize,
}

impl Backlog {
    /// Counts an item. Returns `None` if the viewer must be dropped instead.
    #[must_use]
    pub fn charge(&self, bytes: usize) -> Option<Charge> {
        // An item that is refused stays counted, so that the writer gives up too.
        let total = self.0.fetch_add(bytes, Relaxed) + bytes;
        (total <= MAX_BYTES).then(|| Charge { backlog: self.clone(), bytes })
    }

    /// Wraps a viewer's socket, so that writes fail once the viewer is too far behind. That frees its queue.
    pub fn limit<W: Write>(&self, socket: W) -> impl Write + use<W> {
        LimitedWriter { socket, backlog: self.clone() }
    }

    fn exceeds(&self, bytes: usize) -> bool {
        self.0.load(Relaxed) > bytes
    }
}

impl Drop for Charge {
    fn drop(&mut self) {
        self.backlog.0.fetch_sub(self.bytes, Relaxed);
    }
}

struct LimitedWriter<W> {
    socket: W,
    backlog: Backlog,
}

impl<W: Write> Write for LimitedWriter<W> {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        let mut limit = MAX_BYTES;
        while !self.backlog.exceeds(limit) {
            match self.socket.write(bytes) {
                Err(error) if error.kind() == ErrorKind::WouldBlock => limit = MAX_STALLED_BYTES,
                result => return result,
            }
        }
        Err(io::Error::other("the viewer is too far behind"))
    }

    fn flush(&mut self) -> io::Result<()> {
        self.socket.flush()
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// A socket whose writes time out this many times before one succeeds.
    struct Stalling(usize);

    impl Write for Stalling {
        fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
            if self.0 == 0 {
                return Ok(bytes.len());
            }
            self.0 -= 1;
            Err(ErrorKind::WouldBlock.into())
        }

        fn flush(&mut self) -> io::Result<()> {
            Ok(())
        }
    }

    #[test]
    fn viewer_is_dropped_only_if_it_is_far_behind_or_behind_and_stalled() {
        for (megabytes, stalls, is_kept) in [(8, 100, true), (9, 1, false), (64, 0, true), (65, 0, false)] {
            let backlog = Backlog::default();
            drop(backlog.charge(MAX_BYTES));
            let charge = backlog.charge(megabytes * 1_000_000);
            assert_eq!(charge.is_some(), megabytes <= 64);

            let result = backlog.limit(Stalling(stalls)).write(b"a line\n");
            assert_eq!(result.is_ok(), is_kept, "{megabytes} MB and {stalls} stalls");
        }
    }
}
