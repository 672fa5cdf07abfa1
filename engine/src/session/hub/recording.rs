//! Starts and stops recordings, and tracks whether they are complete.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use parking_lot::MutexGuard;

use super::{
    Event, Hub, Preamble, RecordingEntry, RecordingOutput, RecordingWriter, STALL_TIMEOUT, Subscribers, WriteError,
    recent::snapshot_entries, snapshot,
};
use crate::{
    dht::Timestamp,
    event::{NodeRoles, Warning},
    recording::{
        RecordingFile, damaged_tail_path,
        messages::{NOT_RECORDING_MESSAGE, already_recording_message, recording_result, write_error_message},
    },
    state::State,
};

/// The settings of a recording that starts with the session.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordingOptions {
    pub path: PathBuf,
    /// Limit on the combined size of the file and its rotated predecessor, `FILE.1`.
    pub max_bytes: Option<u64>,
}

/// A recording in progress.
pub(super) struct Recording {
    pub(super) path: PathBuf,
    max_bytes: Option<u64>,
    pub(super) writer: RecordingWriter,
}

impl Hub {
    /// Returns the retained events of the last `period` as JSON Lines, in the format of a recording.
    pub(in crate::session) fn recent_events_as_json(&self, period: Duration) -> String {
        let (subscribers, preamble) = self.lock_with_preamble(Some(self.now().before(period)));
        // Encoding is slow, and must not block new events.
        drop(subscribers);
        preamble.into_text()
    }

    /// Starts to append events to a file.
    ///
    /// The recording begins with the retained events of the last `period`, or else with a snapshot of the current
    /// state. It continues in a new file if the old one is moved or truncated, or if the two files together would
    /// exceed `max_bytes`.
    ///
    /// # Errors
    /// Returns a message that explains why the recording cannot be started.
    pub fn start_recording(&self, path: &Path, period: Option<Duration>, max_bytes: Option<u64>) -> Result<(), String> {
        // The previous recording may still be writing to the same file, so wait for it.
        let closing_recording = self.subscribers().closing_recording.take();
        if let Some(thread) = closing_recording {
            let _ = thread.join();
        }
        if let Some(current_path) = self.recording_path() {
            return Err(already_recording_message(&current_path));
        }

        // Opening a pipe blocks until it has a reader, so the file is opened before the lock is taken.
        let describe_error = |error: io::Error| write_error_message(path, &error);
        let file = RecordingFile::open(path, max_bytes).map_err(describe_error)?;
        let on_error = {
            let hub = self.clone();
            let path = path.to_owned();
            move |error| hub.on_write_error(&path, error)
        };

        let since = period.map(|period| self.now().before(period));
        let (mut subscribers, preamble) = self.lock_with_preamble(since);
        let writer = RecordingWriter::new(RecordingOutput::File(file), preamble, on_error).map_err(describe_error)?;
        subscribers.recording = Some(Recording { path: path.to_owned(), max_bytes, writer });
        Ok(())
    }

    fn on_write_error(&self, path: &Path, error: WriteError) {
        let file = path.display().to_string();
        match error {
            WriteError::NeedsSnapshot(since) => self.rotate_recording(since),
            WriteError::Damaged(bytes) => {
                let moved_to = damaged_tail_path(path).display().to_string();
                self.emit(Event::Notice { warning: Warning::DamagedEnd { file, bytes, moved_to } });
            }
            WriteError::NoLocks => self.emit(Event::Notice { warning: Warning::NoLocks { file } }),
            WriteError::Overflow(lines) => self.on_events_lost(path, Warning::LinesLost { lines, file }),
            WriteError::ReaderClosed => self.on_events_lost(path, Warning::NoReader { file }),
            WriteError::FileDeleted => self.on_events_lost(path, Warning::FileDeleted { file }),
            WriteError::Failed(reason) => self.on_events_lost(path, Warning::NotWritten { file, reason }),
        }
    }

    /// Marks the recording as incomplete, and emits the warning. Every error but an overflow also ends the recording.
    fn on_events_lost(&self, path: &Path, warning: Warning) {
        let mut subscribers = self.subscribers();
        // If the recording was stopped in the meantime, its result has already been reported, so only emit the warning.
        if subscribers.recording.as_ref().is_some_and(|recording| recording.path == path) {
            subscribers.recording_warning = Some(warning.clone());
            if !matches!(warning, Warning::LinesLost { .. }) {
                subscribers.recording = None;
            }
        }
        drop(subscribers);

        self.emit(Event::Notice { warning });
    }

    /// Continues the recording in a new file if the current one was moved or truncated, or is full.
    ///
    /// The new file begins with the retained events after `since`, or else with a snapshot of the current state.
    pub fn rotate_recording(&self, since: Option<Timestamp>) {
        if self.subscribers().recording.is_none() {
            return;
        }

        let (subscribers, preamble) = self.lock_with_preamble(since);
        if !preamble.entries.is_empty()
            && let Some(recording) = &subscribers.recording
        {
            // If the writer is too busy to accept the snapshot, it requests another one.
            recording.writer.write(RecordingEntry::Snapshot(preamble));
        }
    }

    /// Locks the subscribers, and collects the retained events after `since` or else a snapshot of the current state.
    ///
    /// No event is emitted while the returned guard is held.
    pub(super) fn lock_with_preamble(&self, since: Option<Timestamp>) -> (MutexGuard<'_, Subscribers>, Preamble) {
        // As in `deliver`, the state must be locked before the subscribers.
        let node = self.observed_node();
        let observed = node.as_ref().map(|node| (node.peer, node.state.borrow()));
        let subscribers = self.subscribers();

        let now = self.now();
        let entries = match (since, &observed) {
            (Some(since), _) => subscribers.recent.since(since),
            (None, Some((peer, state))) => snapshot_entries(*peer, now, self.snapshot(state, now)).collect(),
            // The session has not started yet.
            (None, None) => Vec::new(),
        };
        let preamble = self.build_preamble(entries, &subscribers);
        (subscribers, preamble)
    }

    /// Returns the events that rebuild `state`, and a demo network's roles, faults and connected guests.
    pub(super) fn snapshot(&self, state: &State, now: Timestamp) -> Vec<Event> {
        let mut events = snapshot::to_events(state, now);

        let demo = self.0.demo.borrow();
        if **demo.roles() != NodeRoles::default() {
            events.push(Event::NodeRoles(Arc::clone(demo.roles())));
        }
        events.extend(demo.faults().cloned().map(Event::NetworkFaults));
        for (peer, guest) in demo.guests.iter().filter(|(_, guest)| !guest.is_unreachable) {
            events.push(Event::GuestJoined { peer: *peer, address: guest.address.clone() });
        }
        events
    }

    /// Returns the path of the recording in progress, if any.
    pub fn recording_path(&self) -> Option<PathBuf> {
        self.subscribers().recording.as_ref().map(|recording| recording.path.clone())
    }

    /// Returns the options with which another session can continue the current recording.
    pub fn recording_options(&self) -> Option<RecordingOptions> {
        let subscribers = self.subscribers();
        let Recording { path, max_bytes, .. } = subscribers.recording.as_ref()?;
        Some(RecordingOptions { path: path.clone(), max_bytes: *max_bytes })
    }

    /// Stops the recording. Another thread calls `on_closed` with the result once everything is written.
    ///
    /// # Errors
    /// Returns a message if nothing is being recorded, or if the thread cannot be spawned.
    pub(in crate::session) fn stop_recording(
        &self,
        on_closed: impl FnOnce(Result<String, String>) + Send + 'static,
    ) -> Result<(), String> {
        let mut subscribers = self.subscribers();
        let Some(Recording { path, writer, .. }) = subscribers.recording.take() else {
            return Err(NOT_RECORDING_MESSAGE.to_owned());
        };
        // The result passed to `on_closed` reports any missing events, so do not warn again on exit.
        subscribers.recording_warning = None;

        let close = {
            let path = path.clone();
            move || on_closed(recording_result(&path, writer.close(STALL_TIMEOUT)))
        };
        let thread = thread::Builder::new()
            .name("record off".to_owned())
            .spawn(close)
            .map_err(|error| write_error_message(&path, &error))?;
        subscribers.closing_recording = Some(thread);
        Ok(())
    }
}
