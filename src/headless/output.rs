//! Standard output, written on a separate thread so that a slow reader blocks neither the node nor a signal.
//!
//! Nothing is dropped. What the reader has not taken yet waits in memory, and beyond a limit in a temporary file.

use std::{
    collections::VecDeque,
    io::{self, IsTerminal as _, Read as _, Write},
    sync::Arc,
    thread,
};

use parking_lot::{Condvar, Mutex};
use tokio::sync::watch;

use crate::stderr::erase_progress;
use kadscope_engine::{
    dht::plain_error_message,
    recording::{OffsetReader, Spool},
};

const MAX_BYTES_IN_MEMORY: usize = 8 << 20;
/// The limit for the temporary file. Only the events of a node with `--json` can pile up this far.
const MAX_BYTES_ON_DISK: u64 = 4 << 30;
/// The size of one write, which is the usual capacity of a pipe.
const CHUNK_BYTES: usize = 64 << 10;

/// A handle to standard output. Writing to it never waits for the reader.
#[derive(Clone)]
pub(super) struct Output(Arc<Shared>);

struct Shared {
    backlog: Mutex<Backlog>,
    has_backlog: Condvar,
    status: watch::Sender<Status>,
}

#[derive(Default)]
struct Status {
    unwritten_bytes: u64,
    failure: Option<OutputFailure>,
}

/// The reason why nothing more can be written.
#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) enum OutputFailure {
    ReaderClosed,
    Failed(String),
}

/// The bytes that wait for the reader. Those in memory come first.
#[derive(Default)]
struct Backlog {
    memory: VecDeque<u8>,
    file: Option<(Spool, OffsetReader)>,
}

impl Backlog {
    fn push(&mut self, bytes: &[u8]) -> Result<(), String> {
        if self.file.is_none() && self.memory.len() + bytes.len() <= MAX_BYTES_IN_MEMORY {
            self.memory.extend(bytes);
            return Ok(());
        }

        let (spool, _) = match &mut self.file {
            Some(file) => file,
            empty => {
                let spool = Spool::new().map_err(|error| error.to_string())?;
                let reader = OffsetReader::new(spool.file());
                empty.insert((spool, reader))
            }
        };
        if spool.bytes_written() > MAX_BYTES_ON_DISK {
            return Err("its reader is too far behind".to_owned());
        }
        spool.write_all(bytes).map_err(|error| plain_error_message(&error))
    }

    /// Moves the oldest bytes to `chunk`, and returns their number.
    fn pop(&mut self, chunk: &mut [u8]) -> io::Result<usize> {
        let length = match &mut self.file {
            Some((_, reader)) if self.memory.is_empty() => reader.read(chunk)?,
            _ => self.memory.read(chunk)?,
        };
        if length == 0 {
            self.file = None;
        }
        Ok(length)
    }
}

impl Output {
    pub(super) fn spawn(writer: impl Write + Send + 'static) -> io::Result<Self> {
        let status = watch::Sender::new(Status::default());
        let shared = Arc::new(Shared { backlog: Mutex::default(), has_backlog: Condvar::new(), status });

        let output = Self(Arc::clone(&shared));
        thread::Builder::new().name("output".to_owned()).spawn(move || {
            let error = shared.copy_to(writer);
            let is_closed = error.kind() == io::ErrorKind::BrokenPipe;
            shared.fail(if is_closed {
                OutputFailure::ReaderClosed
            } else {
                OutputFailure::Failed(plain_error_message(&error))
            });
        })?;
        Ok(output)
    }

    /// Queues bytes. They are discarded if the output has failed.
    pub(super) fn push(&self, bytes: &[u8]) {
        let mut backlog = self.0.backlog.lock();
        if self.failure().is_some() {
            return;
        }
        match backlog.push(bytes) {
            Ok(()) => self.0.status.send_modify(|status| status.unwritten_bytes += bytes.len() as u64),
            Err(reason) => self.0.fail(OutputFailure::Failed(reason)),
        }
        self.0.has_backlog.notify_one();
    }

    pub(super) fn failure(&self) -> Option<OutputFailure> {
        self.0.status.borrow().failure.clone()
    }

    /// Completes when nothing more can be written.
    pub(super) async fn failed(&self) {
        self.wait_until(|_| false).await;
    }

    /// Waits until the reader has nearly caught up, so that a script does not run far ahead of it.
    pub(super) async fn wait_for_room(&self) {
        self.wait_until(|unwritten| unwritten <= MAX_BYTES_IN_MEMORY as u64 / 2).await;
    }

    /// Waits until everything is written, however long that takes.
    pub(super) async fn flushed(&self) {
        self.wait_until(|unwritten| unwritten == 0).await;
    }

    /// Waits until the number of unwritten bytes meets a condition, or the output fails.
    async fn wait_until(&self, condition: impl Fn(u64) -> bool) {
        let mut status = self.0.status.subscribe();
        // This cannot fail, because `self` holds the sender.
        let _ = status.wait_for(|status| status.failure.is_some() || condition(status.unwritten_bytes)).await;
    }
}

impl Write for Output {
    fn write(&mut self, bytes: &[u8]) -> io::Result<usize> {
        self.push(bytes);
        Ok(bytes.len())
    }

    fn flush(&mut self) -> io::Result<()> {
        Ok(())
    }
}

impl Shared {
    /// Copies the backlog until that fails.
    fn copy_to(&self, mut writer: impl Write) -> io::Error {
        let mut chunk = vec![0; CHUNK_BYTES];
        loop {
            if let Err(error) = self.copy_chunk(&mut chunk, &mut writer) {
                return error;
            }
        }
    }

    fn copy_chunk(&self, chunk: &mut [u8], writer: &mut impl Write) -> io::Result<()> {
        let mut backlog = self.backlog.lock();
        let length = backlog.pop(chunk)?;
        if length == 0 {
            self.has_backlog.wait(&mut backlog);
            return Ok(());
        }
        drop(backlog);

        if io::stdout().is_terminal() {
            erase_progress();
        }
        writer.write_all(&chunk[..length])?;
        writer.flush()?;
        self.status.send_modify(|status| status.unwritten_bytes -= length as u64);
        Ok(())
    }

    /// Keeps the first failure.
    fn fail(&self, failure: OutputFailure) {
        self.status.send_modify(|status| {
            status.failure.get_or_insert(failure);
        });
    }
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn backlog_keeps_its_order_beyond_the_memory_limit() {
        let mut backlog = Backlog::default();
        let blocks = [vec![1; MAX_BYTES_IN_MEMORY - 1], vec![2; 10], vec![3; 1]];
        for block in &blocks {
            backlog.push(block).expect("the backlog should have room");
        }
        assert!(backlog.memory.len() <= MAX_BYTES_IN_MEMORY, "{} bytes are in memory", backlog.memory.len());

        let mut received = Vec::new();
        let mut chunk = vec![0; CHUNK_BYTES];
        while let length @ 1.. = backlog.pop(&mut chunk).expect("the backlog should be readable") {
            received.extend_from_slice(&chunk[..length]);
        }
        assert!(received == blocks.concat(), "the bytes were reordered or lost");
        assert!(backlog.file.is_none(), "the file should be released");
    }
}
