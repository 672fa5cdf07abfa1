//! Starts and ends recordings, and tracks what is missing in them.

use std::{
    io,
    path::{Path, PathBuf},
    sync::Arc,
    thread,
    time::Duration,
};

use parking_lot::MutexGuard;

use super::{
    super::program::{NOT_RECORDING, already_recording, not_written, recorded},
    Beginning, Event, Hub, Out, STALL_TIMEOUT, Subscribers, Tape, TapeEntry, WriteError,
    recent::known,
    snapshot,
};
use crate::{
    dht::{NodeRoles, PeerId, Timestamp, Warning},
    recording::{RecordedFile, damaged},
    state::{State, guests::Guest},
};

/// Where to record from the start.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct RecordTo {
    pub file: PathBuf,
    /// Bytes that the file and the one before it, `FILE.1`, may have together.
    pub max_bytes: Option<u64>,
}

pub(super) struct Recording {
    pub(super) path: PathBuf,
    pub(super) tape: Tape,
}

impl Hub {
    /// Returns the events within `last`, as far as they are kept, as lines of a recording.
    pub fn lines_of_last(&self, last: Duration) -> String {
        let (sinks, beginning) = self.lock_beginning(Some(self.now().before(last)));
        drop(sinks); // encoding takes a while
        beginning.text()
    }

    /// Records to a file, after its existing content. The recording begins with the events within `last`, as far as
    /// they are kept, or with the current state. It goes on in a new file if the old one is moved or emptied, or if both
    /// together would have more than `max_bytes`.
    ///
    /// # Errors
    /// Returns why the recording cannot be started.
    pub fn record(&self, path: &Path, last: Option<Duration>, max_bytes: Option<u64>) -> Result<(), String> {
        let ending = self.sinks().ending.take();
        if let Some(ending) = ending {
            let _ = ending.join(); // it may be the same file, and still be written
        }
        if let Some(recorded) = self.recording() {
            return Err(already_recording(&recorded));
        }
        let refused = |error: io::Error| not_written("record", path, &error);
        let file = RecordedFile::open(path, max_bytes).map_err(refused)?; // before locking: opening a pipe waits for a reader
        let (hub, here) = (self.clone(), path.to_owned());
        let trouble = move |trouble| {
            let continues = matches!(trouble, WriteError::Overflow(_));
            let file = here.display().to_string();
            let warning = match trouble {
                WriteError::NeedsSnapshot(since) => return hub.renew_recording(since),
                WriteError::Damaged(bytes) => {
                    let moved_to = damaged(&here).display().to_string();
                    return hub.say(Event::Notice { warning: Warning::DamagedEnd { file, bytes, moved_to } });
                }
                WriteError::NoLocks => return hub.say(Event::Notice { warning: Warning::NoLocks { file } }),
                WriteError::Overflow(lines) => Warning::LinesLost { lines, file },
                WriteError::ReaderClosed => Warning::NoReader { file },
                WriteError::FileDeleted => Warning::FileDeleted { file },
                WriteError::Failed(reason) => Warning::NotWritten { file, reason },
            };
            hub.misses(&here, warning.clone(), continues);
            hub.say(Event::Notice { warning });
        };
        let (mut sinks, beginning) = self.lock_beginning(last.map(|last| self.now().before(last)));
        let tape = Tape::new(Out::File(file), beginning, trouble).map_err(refused)?;
        sinks.file = Some(Recording { path: path.to_owned(), tape });
        Ok(())
    }

    /// Begins a new file if that of the recording was moved or emptied, or is full. It begins with all events after
    /// `since`, as far as they are kept, or with the current state.
    pub fn renew_recording(&self, since: Option<Timestamp>) {
        if self.sinks().file.is_none() {
            return;
        }
        let (sinks, beginning) = self.lock_beginning(since);
        if let Some(file) = sinks.file.as_ref().filter(|_| !beginning.entries.is_empty()) {
            file.tape.write(TapeEntry::Snapshot(beginning)); // if it is too busy, it asks again
        }
    }

    /// Returns the events after `since`, as far as they are kept, or the current state. No further event is reported while
    /// the guard is held.
    fn lock_beginning(&self, since: Option<Timestamp>) -> (MutexGuard<'_, Subscribers>, Beginning) {
        let observed = self.0.here.lock().clone();
        let observed = observed.as_ref().map(|(peer, state)| (*peer, state.borrow())); // locked before the sinks
        let sinks = self.sinks();
        let now = self.now();
        let entries = match (since, &observed) {
            (Some(since), _) => sinks.recent.since(since),
            (None, Some((peer, state))) => known(*peer, now, self.known(state, now)).collect(),
            (None, None) => Vec::new(), // nothing has happened yet
        };
        let beginning = self.beginning(entries, &sinks);
        (sinks, beginning)
    }

    /// Returns events that rebuild the current state: that of the node, and the guests that are still connected.
    pub(super) fn known(&self, state: &State, now: Timestamp) -> Vec<Event> {
        let mut events = snapshot::of(state, now);
        let demo = self.0.demo.borrow();
        let joined =
            |(peer, guest): (&PeerId, &Guest)| Event::GuestJoined { peer: *peer, address: guest.address.clone() };
        if **demo.roles() != NodeRoles::default() {
            events.push(Event::NodeRoles(Arc::clone(demo.roles())));
        }
        events.extend(demo.guests.iter().filter(|(_, guest)| !guest.is_gone).map(joined));
        events
    }

    /// Returns the file that is being recorded to, if any.
    pub fn recording(&self) -> Option<PathBuf> {
        self.sinks().file.as_ref().map(|recording| recording.path.clone())
    }

    /// Ends the recording. Once everything is written, `then` receives the answer.
    ///
    /// # Errors
    /// Returns an error if nothing is being recorded, or if no thread can be started.
    pub(in crate::session) fn stop_recording(
        &self,
        then: impl FnOnce(Result<String, String>) + Send + 'static,
    ) -> Result<(), String> {
        let mut sinks = self.sinks();
        let Some(Recording { path, tape, .. }) = sinks.file.take() else {
            return Err(NOT_RECORDING.to_owned());
        };
        sinks.missing = None; // `then` reports it
        let file = path.clone();
        let wait = move || then(recorded(&file, tape.close(STALL_TIMEOUT)));
        let waits = thread::Builder::new().name("record off".to_owned()).spawn(wait);
        sinks.ending = Some(waits.map_err(|error| not_written("record", &path, &error))?);
        Ok(())
    }

    /// Notes why a recording is incomplete, and drops it unless it continues.
    fn misses(&self, path: &Path, warning: Warning, continues: bool) {
        let mut sinks = self.sinks();
        if sinks.file.as_ref().is_none_or(|file| file.path != path) {
            return; // it has ended meanwhile, and that was reported
        }
        sinks.missing = Some(warning);
        if !continues {
            sinks.file = None;
        }
    }
}
