//! Passes every event to the state it belongs to, and then to recordings and to scripts that wait for commands.
//!
//! ```text
//!   node ──► Event ──► State::apply ──► Derived ──► tapes: --json, --record
//!   the program itself ──┘                     └──► Progress of commands
//! ```
//!
//! Reporting an event never waits for a file or a reader. Only starting a recording and ending the session do.

mod progress;
mod recent;
mod recording;
mod turns;

use std::{
    collections::{HashMap, HashSet},
    io,
    sync::Arc,
    thread::JoinHandle,
    time::{Duration, SystemTime},
};

use parking_lot::{Mutex, MutexGuard};
use tokio::sync::{mpsc, watch};

use super::{Clock, snapshot};
use crate::{
    command::Command,
    dht::{Answer, Event, NodeEvent, PeerId, SessionInfo, StartedNodes, Timestamp, Warning},
    recording::{Beginning, Out, Tape, TapeEntry, WriteError, line::Derived},
    state::{
        DemoNetwork, State,
        demo::{DemoNode, Life},
    },
    time_of_day,
};
use progress::Listeners;
use recent::Recent;
use recording::Recording;

pub use progress::{CommandOutcome, Progress};
pub use recording::RecordTo;
pub(super) use turns::{Dispatch, NoRoom};

/// By how much the time of day must differ from the expected one to count as set. Clocks drift a little.
const SET_BY: Duration = Duration::from_secs(2);

/// How long a file may stall before it is abandoned.
const STALL_TIMEOUT: Duration = Duration::from_secs(2);

/// How printing and recording ended.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Finish {
    /// Whether all lines were printed; true if there was nothing to print.
    pub is_printed: bool,
    /// Why the recording is incomplete, unless `record off` has reported it.
    pub missing: Option<Warning>,
}

/// Distributes the events of a session.
#[derive(Clone)]
pub struct Hub(Arc<HubState>);

struct HubState {
    clock: Clock,
    /// The system time when the clock was 0.
    started: SystemTime,
    demo: watch::Receiver<DemoNetwork>,
    /// The time of day when the clock was 0, according to the last look.
    dated: Mutex<SystemTime>,
    /// The observed node.
    here: Mutex<Option<(PeerId, watch::Sender<Arc<State>>)>>,
    /// Demo nodes that stopped since the last call of `Hub::stopped`.
    stopped: Mutex<HashSet<PeerId>>,
    sinks: Mutex<Subscribers>,
}

/// The receivers of events.
#[derive(Default)]
struct Subscribers {
    recent: Recent,
    /// Standard output, for `--json`.
    lines: Option<Tape>,
    /// The file that is being recorded to.
    file: Option<Recording>,
    /// Windows in other processes.
    windows: Vec<Tape>,
    /// The previous recording, which may still be written.
    ending: Option<JoinHandle<()>>,
    /// The last warning about lines missing in the file.
    missing: Option<Warning>,
    listeners: Listeners,
    /// Demo nodes whose start was reported, which happens a moment after they run.
    started: HashSet<PeerId>,
    /// How many of the first nodes started together.
    settled: usize,
    /// The highest number of a command whose start was reported.
    begun: u64,
}

impl Hub {
    pub(super) fn new(clock: Clock, demo: watch::Receiver<DemoNetwork>) -> Self {
        let (here, stopped, sinks) = (Mutex::default(), Mutex::default(), Mutex::default());
        let started = whole_millis(time_of_day::now() - Duration::from_micros(clock().0));
        let dated = Mutex::new(started);
        Self(Arc::new(HubState { clock, started, demo, dated, here, stopped, sinks }))
    }

    /// Returns a hub without a network, for tests.
    pub fn of_nothing(clock: Clock) -> Self {
        Self::new(clock, watch::channel(DemoNetwork::default()).1)
    }

    /// Subscribes to the progress of commands.
    pub fn progress(&self) -> mpsc::UnboundedReceiver<Progress> {
        self.sinks().listeners.progress()
    }

    /// Subscribes to warnings.
    pub fn warnings(&self) -> mpsc::UnboundedReceiver<Warning> {
        self.sinks().listeners.warnings()
    }

    /// Writes every event from now on as a line; `trouble` is called on errors.
    ///
    /// # Errors
    /// Returns an error if no thread can be started.
    pub fn write_lines(
        &self,
        to: impl io::Write + Send + 'static,
        trouble: impl Fn(WriteError) + Send + 'static,
    ) -> io::Result<()> {
        self.sinks().lines = Some(Tape::new(Out::Stream(Box::new(to)), Beginning::default(), trouble)?);
        Ok(())
    }

    /// Writes the lines of the last minutes to a window, and then those of every event. If the window falls behind, its
    /// lines end; it can connect again.
    ///
    /// # Errors
    /// Returns an error if no thread can be started.
    pub fn add_window(&self, to: impl io::Write + Send + 'static) -> io::Result<()> {
        let mut sinks = self.sinks();
        let mut before = sinks.recent.since(Timestamp::default());
        before.retain(|entry| !matches!(entry, TapeEntry::Event { event: Event::Clock { .. }, .. })); // the last one counts
        if let Some(TapeEntry::Event { peer, .. }) = before.last() {
            let (event, derived) = (Event::Clock { time: whole_millis(time_of_day::now()) }, Derived::Nothing);
            before.push(TapeEntry::Event { peer: *peer, at: self.now(), event, derived });
        }
        let tape = Tape::new(Out::Stream(Box::new(to)), self.beginning(before, &sinks), |_| ())?;
        sinks.windows.push(tape);
        Ok(())
    }

    /// Ends the printed lines and the recording, both after the same event, and waits until they are written. Gives
    /// up on the printed lines if none is written for `time_limit`.
    pub fn finish(&self, time_limit: Duration) -> Finish {
        self.end_crawl();
        let (lines, file, ending) = {
            let mut sinks = self.sinks(); // both under one lock: nodes may still report events
            (sinks.lines.take(), sinks.file.take(), sinks.ending.take())
        };
        if let Some(ending) = ending {
            let _ = ending.join(); // a panic has printed its message
        }
        let cut_short = file.and_then(|Recording { path, tape, .. }| {
            tape.close(STALL_TIMEOUT).is_none().then(|| Warning::Incomplete { file: path.display().to_string() })
        });
        let missing = self.sinks().missing.take().or(cut_short);
        Finish { is_printed: lines.is_none_or(|tape| tape.close(time_limit).is_some()), missing }
    }

    /// Reports the partial result of a running crawl, because the program ends.
    fn end_crawl(&self) {
        let here = self.0.here.lock().clone();
        let now = self.now();
        let summary = here.and_then(|(_, state)| state.borrow().crawls.running().map(|crawl| crawl.stopped(now)));
        if let Some(summary) = summary {
            self.say(Event::CrawlFinished(summary));
        }
    }

    /// Reports if the time of day was set since the last call.
    pub fn check_time_of_day(&self) {
        let time = whole_millis(time_of_day::now());
        let start = time - Duration::from_micros(self.now().0);
        let mut dated = self.0.dated.lock();
        let differs_by = start.duration_since(*dated).unwrap_or_else(|earlier| earlier.duration());
        if differs_by >= SET_BY {
            *dated = start;
            drop(dated);
            self.say(Event::Clock { time });
        }
    }

    /// Reports an event of the program itself, as if it came from the observed node.
    pub fn say(&self, event: Event) {
        let here = self.0.here.lock().clone();
        if let Some((peer, state)) = here {
            self.deliver(peer, &state, event);
        }
    }

    /// Reports the result of a command that the program handled itself.
    pub(super) fn end(&self, n: u64, answer: Answer) -> Answer {
        self.say(Event::CommandFinished { n, answer: answer.clone() });
        answer
    }

    /// Sends a command, and registers it if it is done only after more than its query. If it has to wait for its turn,
    /// returns the line that it waits for.
    pub(super) fn give(
        &self,
        n: u64,
        line: &str,
        command: &Command,
        in_turn: bool,
        dispatch: Dispatch,
    ) -> Result<Option<String>, NoRoom> {
        let listeners = &mut self.sinks().listeners; // no event is reported meanwhile
        let waits_for = listeners.turns.give(n, line, command, in_turn, dispatch)?;
        if let Command::Node(command) = command {
            listeners.expect_completion(n, command);
        }
        Ok(waits_for)
    }

    /// Returns the highest number of a command whose start was reported.
    pub(super) fn begun(&self) -> u64 {
        self.sinks().begun
    }

    /// Returns the session info with the system time of its start.
    pub(super) fn dated(&self, session: &SessionInfo) -> SessionInfo {
        SessionInfo { started: Some(self.0.started), ..session.clone() }
    }

    pub(super) fn set_observed(&self, peer: PeerId, state: watch::Sender<Arc<State>>) {
        *self.0.here.lock() = Some((peer, state));
    }

    /// Returns the demo nodes that stopped since the last call.
    pub(super) fn stopped(&self) -> HashSet<PeerId> {
        std::mem::take(&mut self.0.stopped.lock())
    }

    /// Applies an event to its state, and passes it on to all receivers.
    pub(super) fn deliver(&self, peer: PeerId, state: &watch::Sender<Arc<State>>, mut event: Event) {
        let now = self.now();
        if let Event::Node(NodeEvent::Session(session)) = &mut event {
            *session = self.dated(session);
        }
        if let Event::NodeStopped { peer, .. } = &event {
            self.0.stopped.lock().insert(*peer);
        }
        state.send_if_modified(|state| {
            let state = Arc::make_mut(state); // copied only if a frozen screen keeps it
            let mut sinks = self.sinks();
            if sinks.recent.needs_part(now) {
                let known = if matches!(event, Event::Node(NodeEvent::Session(_))) {
                    Vec::new()
                } else {
                    self.known(state, now)
                };
                sinks.recent.begin(peer, now, known);
            }
            let event = state.complete(event);
            let changed = state.apply(&event, now);
            let derived = sinks.listeners.derive(state, &event);
            let entry = || TapeEntry::Event { peer, at: now, event: event.clone(), derived: derived.clone() };
            for tape in sinks.lines.iter().chain(sinks.file.iter().map(|file| &file.tape)) {
                tape.write(entry()); // the tape counts what it loses
            }
            sinks.windows.retain(|tape| tape.write(entry()));
            match &event {
                Event::Command { n, .. } => sinks.begun = sinks.begun.max(*n),
                Event::NodeStarted { peer, .. } => _ = sinks.started.insert(*peer),
                Event::NetworkStarted(started) => sinks.settled = started.peers.len(),
                _ => {}
            }
            sinks.recent.note(peer, now, event, derived);
            changed
        });
    }

    /// Returns the time since the session's start; in a replay, the time that is shown.
    pub fn now(&self) -> Timestamp {
        (self.0.clock)()
    }

    fn sinks(&self) -> MutexGuard<'_, Subscribers> {
        self.0.sinks.lock()
    }

    /// Adds the demo nodes that ran before these events. If a node starts or stops in them, its first such event
    /// decides. Otherwise it must be running now, and its start must have been reported.
    fn beginning(&self, entries: Vec<TapeEntry>, sinks: &Subscribers) -> Beginning {
        let (mut ran_before, mut settles) = (HashMap::new(), false);
        for entry in &entries {
            let TapeEntry::Event { event, .. } = entry else { continue };
            let (peer, ran) = match event {
                Event::NetworkStarted(_) => {
                    settles = true; // it is the first event about nodes
                    continue;
                }
                Event::NodeStarted { peer, .. } => (peer, false),
                Event::NodeStopped { peer, .. } => (peer, !settles),
                _ => continue,
            };
            ran_before.entry(*peer).or_insert(ran); // only the first event counts
        }
        let demo = self.0.demo.borrow();
        let is_told =
            |number: usize, peer| if number < sinks.settled { !settles } else { sinks.started.contains(peer) };
        let mut running: Vec<StartedNodes> = Vec::new();
        for (number, DemoNode { peer, life, .. }) in demo.nodes.iter().enumerate() {
            let runs = || *life == Life::Alive && is_told(number, peer);
            if !ran_before.get(peer).copied().unwrap_or_else(runs) {
                continue;
            }
            match running.last_mut() {
                Some(last) if last.first + last.peers.len() == number => last.peers.push(*peer),
                _ => running.push(StartedNodes { first: number, peers: vec![*peer] }),
            }
        }
        Beginning { entries, running }
    }
}

/// Truncates a time to milliseconds, the precision of recorded lines.
fn whole_millis(time: SystemTime) -> SystemTime {
    let since = time.duration_since(SystemTime::UNIX_EPOCH).unwrap_or_default();
    SystemTime::UNIX_EPOCH + Duration::from_millis(u64::try_from(since.as_millis()).unwrap_or(u64::MAX))
}

#[cfg(test)]
mod tests;
