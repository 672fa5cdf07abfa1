//! Plays a recording forwards and backwards, and seeks to any position in it.
//!
//! A background thread plays the whole file once and builds an index of up to [`MAX_CHECKPOINTS`] evenly spaced copies
//! of the state. To seek, the cursor restores the last checkpoint before the target and replays the events in between.
//! Memory use therefore depends on the size of the state, and not on the length of the recording.

use std::{
    fs::{File, Metadata},
    io::{self, Read as _},
    path::Path,
    sync::{Arc, Weak},
    thread::{self, JoinHandle},
    time::{Duration, Instant, SystemTime},
};

use parking_lot::Mutex;

use super::{
    cursor::{Checkpoint, Cursor, Milestone, Replayable},
    reader::{self, PositionedItem, Reader},
    source::{self, OffsetReader, OpenError},
};
use crate::{dht::Timestamp, files};

/// The number of leading bytes that are compared to detect that a file has been rewritten.
const FINGERPRINT_BYTES: u64 = 128;
const MAX_CHECKPOINTS: usize = 48;
/// A viewer keeps fewer, because it may run for days beside a busy node, and rarely seeks.
const MAX_CHECKPOINTS_WHILE_FOLLOWING: usize = 16;
/// The limit on the items of all checkpoints together. An identified peer takes almost 2 kB.
const MAX_CHECKPOINT_ITEMS: usize = 100_000;
/// This many checkpoints may be kept however large they are.
const MIN_CHECKPOINTS: usize = 4;
/// The initial number of events between two checkpoints. It doubles whenever there are too many checkpoints.
const INITIAL_CHECKPOINT_SPACING: u64 = 768;
const MAX_TIMELINE_MARKS: usize = 512;
/// The initial time that one timeline mark covers. It doubles whenever there are too many marks.
const INITIAL_MICROS_PER_MARK: u64 = 10_000;
/// Limit on the stored wall-clock times. A time of day can only be found in this many of the latest runs.
const MAX_CLOCK_READINGS: usize = 1_000;
/// The indexer publishes its progress after this many events.
const EVENTS_PER_UPDATE: u64 = 1_000;
/// How often the indexer checks a growing file for new events.
const GROWTH_POLL_INTERVAL: Duration = Duration::from_millis(50);
/// Each further player adds to that interval, up to this factor.
const MAX_POLL_SLOWDOWN: usize = 5;
/// How often a seek checks whether the indexer has reached its target.
const INDEX_POLL_INTERVAL: Duration = Duration::from_millis(1);

/// The most important thing that happened in one interval of the timeline. Later variants take precedence.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum TimelineMark {
    #[default]
    Nothing,
    /// A query started.
    Query,
    /// A peer became unreachable.
    Loss,
    /// A query failed.
    Failure,
    /// A command changed the demo network.
    NetworkChange,
}

impl TimelineMark {
    fn from_milestone(milestone: Milestone) -> Option<Self> {
        match milestone {
            Milestone { network_changed: true, .. } => Some(Self::NetworkChange),
            Milestone { query_failed: true, .. } => Some(Self::Failure),
            Milestone { peer_lost: true, .. } => Some(Self::Loss),
            Milestone { query_started: true, .. } => Some(Self::Query),
            _ => None,
        }
    }
}

/// The length and the timeline of the part of a recording that has been indexed.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Overview {
    /// The number of events indexed so far.
    pub event_count: u64,
    /// The time of the first event. A recording may start long after its session did.
    pub start: Timestamp,
    /// The time of the last event.
    pub end: Timestamp,
    /// Whether the indexer has reached the end of the recording.
    pub is_complete: bool,
    /// The timeline, in intervals of equal length that start at the first event.
    pub marks: Vec<TimelineMark>,
    /// The length of one interval of the timeline, in microseconds.
    pub micros_per_mark: u64,
    /// The wall-clock time at each point where a run starts or the system clock is adjusted.
    ///
    /// Timestamps cannot be converted without these, because they omit the gaps between runs.
    pub clocks: Vec<(Timestamp, SystemTime)>,
}

impl Overview {
    /// Creates the overview of a recording without events.
    pub(crate) fn empty() -> Self {
        Self { micros_per_mark: INITIAL_MICROS_PER_MARK, ..Self::default() }
    }

    /// Adds a mark to the timeline, halving the resolution as often as is needed to fit it in.
    pub(crate) fn add_mark(&mut self, at: Timestamp, mark: TimelineMark) {
        let offset_micros = at.0.saturating_sub(self.start.0);
        while offset_micros / self.micros_per_mark >= MAX_TIMELINE_MARKS as u64 {
            self.marks = self.marks.chunks(2).map(|pair| pair.iter().copied().max().unwrap_or_default()).collect();
            self.micros_per_mark = self.micros_per_mark.saturating_mul(2);
        }

        let index = usize::try_from(offset_micros / self.micros_per_mark).unwrap_or(0);
        if self.marks.len() <= index {
            self.marks.resize(index + 1, TimelineMark::Nothing);
        }
        self.marks[index] = self.marks[index].max(mark);
    }
}

/// How far a recording has been played.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct PlayerPosition {
    /// The number of events that have been applied.
    pub events: u64,
    /// The time of the last of those events.
    pub time: Timestamp,
}

/// A seekable recording that builds up a state of type `S`.
pub struct Player<S> {
    index: Arc<Mutex<Index<S>>>,
    indexer_thread: JoinHandle<()>,
    cursor: Cursor<S>,
    /// The file, if another process is still writing to it.
    followed: Option<FollowedFile>,
}

struct FollowedFile {
    file: Arc<File>,
    /// The first bytes of the file at the time it was opened.
    fingerprint: Vec<u8>,
}

impl<S: Replayable> Player<S> {
    /// Opens a recording, positioned before its first event.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is not a recording.
    pub fn open(path: &Path, initial_state: S) -> Result<Self, OpenError> {
        Self::open_with_progress(path, initial_state, &|_| ())
    }

    /// Like [`Self::open`], but calls `on_progress` with the number of bytes written while the file is decompressed.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read or is not a recording.
    pub fn open_with_progress(path: &Path, initial_state: S, on_progress: &dyn Fn(u64)) -> Result<Self, OpenError> {
        let file = source::open(path, on_progress)?;
        let index_reader = reader::read_ahead(Reader::from_file(&file))?;
        Ok(Self::spawn(Reader::from_file(&file), index_reader, None, initial_state)?)
    }

    /// Opens a recording that another process is still writing.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, or is not an uncompressed UTF-8 recording.
    pub fn follow(path: &Path, initial_state: S) -> Result<Self, OpenError> {
        let file = source::open_growing(path)?;
        let modified = file.metadata()?.modified().ok();
        let last_event_age = modified.and_then(|time| time.elapsed().ok()).unwrap_or_default();
        Self::follow_file(file, last_event_age, initial_state)
    }

    /// Plays an open file that is still being written, and whose last event happened `last_event_age` ago.
    ///
    /// # Errors
    /// Returns an error if the file cannot be read, or if the indexer thread cannot be spawned.
    pub fn follow_file(file: Arc<File>, last_event_age: Duration, initial_state: S) -> Result<Self, OpenError> {
        let cursor_reader = Reader::from_growing_file(&file);
        let index_reader = Reader::from_growing_file(&file);
        let mut player = Self::spawn(cursor_reader, index_reader, Some(last_event_age), initial_state)?;

        let fingerprint = read_fingerprint(&file)?;
        player.followed = Some(FollowedFile { file, fingerprint });
        Ok(player)
    }

    /// Creates a player and spawns its indexer. `last_event_age` must be `Some` exactly if the file is growing.
    fn spawn(
        cursor_reader: Reader,
        index_reader: impl Iterator<Item = PositionedItem> + Send + 'static,
        last_event_age: Option<Duration>,
        initial_state: S,
    ) -> io::Result<Self> {
        let cursor = Cursor::new(cursor_reader, initial_state.clone());
        let max_checkpoints = if last_event_age.is_some() { MAX_CHECKPOINTS_WHILE_FOLLOWING } else { MAX_CHECKPOINTS };
        let index = Arc::new(Mutex::new(Index::new(cursor.current.clone(), max_checkpoints)));

        let weak_index = Arc::downgrade(&index);
        let indexer_thread = thread::Builder::new().name("index".to_owned()).spawn(move || {
            Indexer::new(Cursor::new(index_reader, initial_state), last_event_age).run(&weak_index);
        })?;
        Ok(Self { index, indexer_thread, cursor, followed: None })
    }

    /// Limits the player to its part of the checkpoints and the polling, which `count` players share.
    pub fn share_budget(&self, count: usize) {
        self.index.lock().player_count = count.max(1);
    }

    /// Checks for events that have been appended to a followed file.
    pub fn poll_new_events(&mut self) {
        if self.followed.is_some() {
            self.cursor.poll_new_events();
        }
    }

    /// Estimates the current time of the process that writes the followed file.
    ///
    /// The estimate is the time of the last event plus its age, so adjustments of the system clock do not affect it.
    pub fn now(&self) -> Option<Timestamp> {
        self.followed.as_ref()?;
        let index = self.index.lock();
        let age = index.last_event_age + index.last_event_read_at.elapsed();
        Some(index.overview.end.after(age))
    }

    /// Returns `true` if `file` is the followed file.
    pub fn follows(&self, file: &Arc<File>) -> bool {
        self.followed.as_ref().is_some_and(|followed| Arc::ptr_eq(&followed.file, file))
    }

    /// Returns `true` if the followed file has been truncated, or replaced by a different file at `path`.
    pub fn is_replaced_by(&self, path: &Path) -> bool {
        let Some(FollowedFile { file, fingerprint }) = &self.followed else { return false };
        // Opening a pipe would block.
        let Some(path_metadata) = path.metadata().ok().filter(Metadata::is_file) else { return false };
        let Ok(file_metadata) = file.metadata() else { return false };
        let current_fingerprint = File::open(path).and_then(|current| read_fingerprint(&Arc::new(current)));

        // NTFS gives a new file the creation time of the one that has just had its name, so their IDs can be equal. A
        // new or truncated file may already have grown past the old length, so the first bytes are compared as well.
        files::file_id(&path_metadata) != files::file_id(&file_metadata)
            || path_metadata.len() < self.cursor.byte_offset()
            || current_fingerprint.is_ok_and(|current| !current.starts_with(fingerprint))
    }

    /// Returns the state at the current position.
    pub fn state(&self) -> &S {
        &self.cursor.current.state
    }

    pub fn position(&self) -> PlayerPosition {
        PlayerPosition { events: self.events_applied(), time: self.cursor.current.time }
    }

    /// Returns the length of the part of the file that has been applied.
    pub(crate) fn applied_bytes(&self) -> u64 {
        self.cursor.applied_bytes()
    }

    /// Returns the time of the next event, or `None` at the end of the recording.
    pub fn next_event_time(&self) -> Option<Timestamp> {
        self.cursor.next_event_time()
    }

    /// Returns the length and the timeline, as far as they have been indexed.
    pub fn overview(&self) -> Overview {
        self.index.lock().overview.clone()
    }

    /// Blocks until the whole recording has been indexed, and returns the time of its last event.
    pub fn wait_for_end_time(&self) -> Timestamp {
        self.wait_for_index(|_| false);
        self.index.lock().overview.end
    }

    /// Applies the next event. Returns `false` at the end of the recording.
    pub fn step(&mut self) -> bool {
        self.cursor.step().is_some()
    }

    /// Like [`Self::step`], but returns what the event means.
    pub(crate) fn step_to_milestone(&mut self) -> Option<Milestone> {
        self.cursor.step()
    }

    /// Seeks to the end of the recording.
    pub fn seek_to_end(&mut self) {
        self.seek_to_event(u64::MAX);
    }

    /// Seeks to the position after `count` events, or to the end if the recording is shorter.
    pub fn seek_to_event(&mut self, count: u64) {
        self.wait_for_index(|overview| overview.event_count >= count);
        self.restore_nearest(|checkpoint| checkpoint.events_applied <= count);
        while self.events_applied() < count && self.step() {}
    }

    /// Seeks to the position after all events up to and including `time`.
    pub fn seek_to_time(&mut self, time: Timestamp) {
        self.wait_for_index(|overview| overview.end > time);
        self.restore_nearest(|checkpoint| checkpoint.time <= time);
        while self.next_event_time().is_some_and(|next| next <= time) && self.step() {}
    }

    /// Seeks to the next milestone that matches `predicate`. Returns `false`, and stops at the end, if there is none.
    pub fn seek_next(&mut self, predicate: impl Fn(Milestone) -> bool) -> bool {
        while let Some(milestone) = self.cursor.step() {
            if predicate(milestone) {
                return true;
            }
        }
        false
    }

    /// Seeks to the previous milestone that matches `predicate`. Returns `false`, and stays in place, if there is none.
    pub fn seek_previous(&mut self, predicate: impl Fn(Milestone) -> bool) -> bool {
        let origin = self.events_applied();
        let mut segment_end = origin.saturating_sub(1);
        let segment_starts = self.index.lock().checkpoint_positions_before(segment_end);

        // Events can only be played forwards, so the segments between checkpoints are searched from last to first.
        for segment_start in segment_starts.into_iter().rev() {
            self.seek_to_event(segment_start);
            if let Some(position) = self.find_last_match(segment_end, &predicate) {
                self.seek_to_event(position);
                return true;
            }
            segment_end = segment_start;
        }

        self.seek_to_event(origin);
        false
    }

    /// Plays until `end` events have been applied, and returns the position after the last matching milestone.
    fn find_last_match(&mut self, end: u64, predicate: impl Fn(Milestone) -> bool) -> Option<u64> {
        let mut last_match = None;
        while self.events_applied() < end
            && let Some(milestone) = self.cursor.step()
        {
            if predicate(milestone) {
                last_match = Some(self.events_applied());
            }
        }
        last_match
    }

    fn events_applied(&self) -> u64 {
        self.cursor.current.events_applied
    }

    /// Blocks until `is_far_enough` holds or the indexer reaches the end. The indexer is faster than the cursor.
    fn wait_for_index(&self, is_far_enough: impl Fn(&Overview) -> bool) {
        let is_ready = |overview: &Overview| overview.is_complete || is_far_enough(overview);
        while !is_ready(&self.index.lock().overview) && !self.indexer_thread.is_finished() {
            thread::sleep(INDEX_POLL_INTERVAL);
        }
    }

    /// Restores the last checkpoint before a target, unless playing on from the current position is faster.
    fn restore_nearest(&mut self, is_before_target: impl Fn(&Checkpoint<S>) -> bool) {
        let nearest = self.index.lock().checkpoints.iter().rfind(|checkpoint| is_before_target(checkpoint)).cloned();
        let Some(checkpoint) = nearest else { return };

        let must_rewind = !is_before_target(&self.cursor.current);
        if must_rewind || checkpoint.events_applied > self.events_applied() {
            self.cursor.restore(checkpoint);
        }
    }
}

/// Reads the first bytes of a recording. They identify it because they include the time of its first line.
fn read_fingerprint(file: &Arc<File>) -> io::Result<Vec<u8>> {
    let mut fingerprint = Vec::new();
    OffsetReader::new(Arc::clone(file)).take(FINGERPRINT_BYTES).read_to_end(&mut fingerprint)?;
    Ok(fingerprint)
}

/// The results of the [`Indexer`], which it shares with the [`Player`].
struct Index<S> {
    checkpoints: Vec<Checkpoint<S>>,
    max_checkpoints: usize,
    /// How many players share the limits.
    player_count: usize,
    /// The number of events between two checkpoints.
    checkpoint_spacing: u64,
    overview: Overview,
    last_event_read_at: Instant,
    /// How old the last event already was when it was read.
    last_event_age: Duration,
}

impl<S: Replayable> Index<S> {
    fn new(first_checkpoint: Checkpoint<S>, max_checkpoints: usize) -> Self {
        Self {
            checkpoints: vec![first_checkpoint],
            max_checkpoints,
            player_count: 1,
            checkpoint_spacing: INITIAL_CHECKPOINT_SPACING,
            overview: Overview::empty(),
            last_event_read_at: Instant::now(),
            last_event_age: Duration::ZERO,
        }
    }

    /// Adds a checkpoint. If there are then too many, drops every other one and doubles the spacing.
    fn add_checkpoint(&mut self, checkpoint: Checkpoint<S>) {
        self.checkpoints.push(checkpoint);
        let item_count: usize = self.checkpoints.iter().map(|checkpoint| checkpoint.state.item_count()).sum();
        let is_heavy = item_count * self.player_count > MAX_CHECKPOINT_ITEMS;
        let limit = if is_heavy { MIN_CHECKPOINTS } else { self.max_checkpoints };
        // The first checkpoint has no state yet.
        if self.checkpoints.len() > (limit / self.player_count).max(2) {
            self.checkpoints = self.checkpoints.drain(..).step_by(2).collect();
            self.checkpoint_spacing *= 2;
        }
    }

    /// Returns the event count of every checkpoint that has fewer than `end` events before it, in ascending order.
    fn checkpoint_positions_before(&self, end: u64) -> Vec<u64> {
        self.checkpoints.iter().map(|checkpoint| checkpoint.events_applied).filter(|&count| count < end).collect()
    }
}

/// Plays a recording once on a background thread, and fills the [`Index`] as it goes.
struct Indexer<S, R> {
    cursor: Cursor<S, R>,
    is_growing: bool,
    /// The age of the last event in the file. It is zero once the indexer has caught up with the writer.
    last_event_age: Duration,
    first_event_time: Timestamp,
    /// The event count at which the next checkpoint is due.
    next_checkpoint_at: u64,
    /// Marks that have not been published yet. They are buffered so that the index is not locked for every event.
    pending_marks: Vec<(Timestamp, TimelineMark)>,
    pending_clocks: Vec<(Timestamp, SystemTime)>,
}

impl<S: Replayable, R: Iterator<Item = PositionedItem>> Indexer<S, R> {
    fn new(cursor: Cursor<S, R>, last_event_age: Option<Duration>) -> Self {
        Self {
            cursor,
            is_growing: last_event_age.is_some(),
            last_event_age: last_event_age.unwrap_or_default(),
            first_event_time: Timestamp::default(),
            next_checkpoint_at: INITIAL_CHECKPOINT_SPACING,
            pending_marks: Vec::new(),
            pending_clocks: Vec::new(),
        }
    }

    /// Runs until the player is dropped or, unless the file is growing, until the recording ends.
    fn run(mut self, index: &Weak<Mutex<Index<S>>>) {
        loop {
            let is_at_end = !self.step();
            let is_update_due = self.cursor.current.events_applied.is_multiple_of(EVENTS_PER_UPDATE);
            if !is_at_end && !is_update_due && !self.is_checkpoint_due() {
                continue;
            }

            let Some(index) = index.upgrade() else { return };
            self.publish(&index, is_at_end);

            if is_at_end {
                if !self.is_growing {
                    return;
                }
                // From now on, events are read right after they are written.
                self.last_event_age = Duration::ZERO;
                let slowdown = index.lock().player_count.min(MAX_POLL_SLOWDOWN);
                thread::sleep(GROWTH_POLL_INTERVAL * u32::try_from(slowdown).unwrap_or(1));
            }
        }
    }

    /// Applies the next event and buffers its milestones. Returns `false` if there is no further event yet.
    fn step(&mut self) -> bool {
        self.cursor.poll_new_events();
        let Some(milestone) = self.cursor.step() else { return false };

        let time = self.cursor.current.time;
        if self.cursor.current.events_applied == 1 {
            self.first_event_time = time;
        }
        if let Some(mark) = TimelineMark::from_milestone(milestone) {
            self.pending_marks.push((time, mark));
        }
        if let Some(wall_clock) = milestone.wall_clock {
            self.pending_clocks.push((time, wall_clock));
        }
        true
    }

    fn is_checkpoint_due(&self) -> bool {
        self.cursor.current.events_applied >= self.next_checkpoint_at
    }

    /// Writes the progress since the last call to the shared index.
    fn publish(&mut self, index: &Mutex<Index<S>>, is_at_end: bool) {
        let needs_checkpoint = if self.is_growing {
            // A checkpoint at the current end has no next line, so a cursor could not resume from it.
            self.is_checkpoint_due() && self.cursor.next_event_time().is_some()
        } else {
            self.is_checkpoint_due() || is_at_end
        };
        let current = &self.cursor.current;
        // The state may be large, so it is cloned before the lock is taken.
        let checkpoint = needs_checkpoint.then(|| current.clone());

        let mut index = index.lock();
        if current.events_applied > index.overview.event_count {
            index.last_event_read_at = Instant::now();
            index.last_event_age = self.last_event_age;
        }

        let overview = &mut index.overview;
        overview.event_count = current.events_applied;
        overview.start = self.first_event_time;
        overview.end = current.time;
        overview.is_complete = is_at_end;

        overview.clocks.append(&mut self.pending_clocks);
        let excess = overview.clocks.len().saturating_sub(MAX_CLOCK_READINGS);
        overview.clocks.drain(..excess);
        for (at, mark) in self.pending_marks.drain(..) {
            overview.add_mark(at, mark);
        }

        if let Some(checkpoint) = checkpoint {
            index.add_checkpoint(checkpoint);
            self.next_checkpoint_at = current.events_applied + index.checkpoint_spacing;
        }
    }
}
