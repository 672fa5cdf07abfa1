//! Plays a recording forwards and backwards, from any position.
//!
//! ```text
//!   index   plays the whole file once in the background, and keeps up to 64 frames: copies of the past, thinned out
//!   cursor  the current position: goes to the frame before its target, and plays the events in between
//! ```
//!
//! The memory needed depends on the size of the past, not on the length of the recording.

use std::{
    fs::File,
    io::{self, Read as _},
    path::Path,
    sync::{Arc, Weak},
    thread::{self, JoinHandle},
    time::{Duration, Instant, SystemTime},
};

use parking_lot::Mutex;

use super::{
    cursor::{Cursor, Frame, Milestone, Replayable},
    reader::{self, Next, Reader},
    source::{self, Offset, Unreadable},
};
use crate::{dht::Timestamp, files};

/// Bytes by which a recording is recognized.
const START: u64 = 128;
/// The maximum number of frames.
const MAX_FRAMES: usize = 64;
/// Events between two frames, at first.
const SPACING: u64 = 1_024;
/// The maximum number of marks in the timeline.
const MARKS: usize = 512;
/// The latest runs in which a time of day is found.
const MAX_CLOCKS: usize = 1_000;
/// The time that a mark covers at first, in microseconds.
const FIRST_MARK: u64 = 10_000;
/// Events after which the index reports its progress.
const BATCH: u64 = 1_000;
/// How often to look for new events in a file that grows.
const GROWS: Duration = Duration::from_millis(50);
/// How often to check the progress of the index.
const POLL: Duration = Duration::from_millis(1);

/// A mark in the timeline. If several events share one, the last of these variants wins.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord, Debug, Default)]
pub enum TimelineMark {
    #[default]
    Nothing,
    /// A query began.
    Query,
    /// A peer became unreachable.
    Loss,
    /// A query failed.
    Failure,
}

impl TimelineMark {
    fn of(moment: Milestone) -> Option<Self> {
        match moment {
            Milestone { failure: true, .. } => Some(Self::Failure),
            Milestone { loss: true, .. } => Some(Self::Loss),
            Milestone { query: true, .. } => Some(Self::Query),
            _ => None,
        }
    }
}

/// The length and the timeline of a recording.
#[derive(Clone, PartialEq, Debug, Default)]
pub struct Overview {
    /// Events read so far.
    pub events: u64,
    /// The time of the first one: a recording may begin long after its session.
    pub begin: Timestamp,
    /// The time of the last one.
    pub end: Timestamp,
    /// Whether the whole recording was read.
    pub is_whole: bool,
    /// The timeline, from `begin` on. All marks cover the same time.
    pub marks: Vec<TimelineMark>,
    /// The time that a mark covers, in microseconds.
    pub mark: u64,
    /// The time of day wherever a run begins or the clock is set. Times of a recording leave out the gaps between runs.
    pub clocks: Vec<(Timestamp, SystemTime)>,
}

struct Index<W> {
    frames: Vec<Frame<W>>,
    spacing: u64,
    overview: Overview,
    /// When the last event was read, and how old it was.
    heard: (Instant, Duration),
}

/// A recording that is being played.
pub struct Player<W> {
    index: Arc<Mutex<Index<W>>>,
    indexing: JoinHandle<()>,
    cursor: Cursor<W>,
    /// The file, if it still grows, and how it began.
    growing: Option<(Arc<File>, Vec<u8>)>,
}

impl<W: Replayable> Player<W> {
    /// Opens a recording at its beginning. `past` is what is known before the first event.
    ///
    /// # Errors
    /// Returns why it cannot be played.
    pub fn open(path: &Path, past: W) -> Result<Self, Unreadable> {
        Self::open_with_progress(path, past, &|_| ())
    }

    /// Opens a recording; `on_unpacked` is called with the number of bytes that have been unpacked.
    ///
    /// # Errors
    /// Returns why it cannot be played.
    pub fn open_with_progress(path: &Path, past: W, on_unpacked: &dyn Fn(u64)) -> Result<Self, Unreadable> {
        let file = source::open(path, on_unpacked)?;
        Ok(Self::start(Reader::new(&file, false), reader::ahead(Reader::new(&file, false))?, None, past)?)
    }

    /// Opens a recording to which another process still writes.
    ///
    /// # Errors
    /// Returns why it cannot be followed.
    pub fn follow(path: &Path, past: W) -> Result<Self, Unreadable> {
        let file = source::open_growing(path)?;
        let quiet = file.metadata()?.modified().ok().and_then(|written| written.elapsed().ok()).unwrap_or_default();
        Self::follow_file(file, quiet, past)
    }

    /// Plays a recording that grows, whose last event was this long ago.
    ///
    /// # Errors
    /// Returns why it cannot be followed.
    pub fn follow_file(file: Arc<File>, quiet: Duration, past: W) -> Result<Self, Unreadable> {
        let player = Self::start(Reader::new(&file, true), Reader::new(&file, true), Some(quiet), past)?;
        let start = start(&file)?;
        Ok(Self { growing: Some((file, start)), ..player })
    }

    /// Starts the index, which reads the same recording `ahead` of the cursor.
    fn start(
        reader: Reader,
        ahead: impl Iterator<Item = Next> + Send + 'static,
        quiet: Option<Duration>,
        past: W,
    ) -> io::Result<Self> {
        let cursor = Cursor::new(reader, past.clone());
        let overview = Overview { mark: FIRST_MARK, ..Overview::default() };
        let heard = (Instant::now(), Duration::ZERO);
        let index =
            Arc::new(Mutex::new(Index { frames: vec![cursor.here.clone()], spacing: SPACING, overview, heard }));
        let shared = Arc::downgrade(&index);
        let indexing = thread::Builder::new().name("index".to_owned());
        let indexing = indexing.spawn(move || play(Cursor::new(ahead, past), &shared, quiet))?;
        Ok(Self { index, indexing, cursor, growing: None })
    }

    /// Looks for new events at the end of a file that grows.
    pub fn look_again(&mut self) {
        if self.growing.is_some() {
            self.cursor.look_again();
        }
    }

    /// Returns the time of the other process, if the file grows: that of the last event, and how long ago it was. The time
    /// of day may be set meanwhile, and does not matter.
    pub fn now(&self) -> Option<Timestamp> {
        self.growing.as_ref()?;
        let index = self.index.lock();
        let (heard, age) = index.heard;
        Some(index.overview.end.after(age + heard.elapsed()))
    }

    /// Returns whether this is the file that grows.
    pub fn follows(&self, file: &Arc<File>) -> bool {
        self.growing.as_ref().is_some_and(|(growing, _)| Arc::ptr_eq(growing, file))
    }

    /// Returns whether the file that grows was replaced by the one at this path, or emptied. Meanwhile it may have more
    /// lines than before.
    pub fn is_replaced_by(&self, path: &Path) -> bool {
        let Some((file, began)) = &self.growing else { return false };
        let Ok((there, here)) = path.metadata().and_then(|there| Ok((there, file.metadata()?))) else { return false };
        files::identity(&there) != files::identity(&here)
            || here.len() < self.cursor.offset()
            || start(file).is_ok_and(|begins| !begins.starts_with(began))
    }

    /// Returns what is known at the current position.
    pub fn past(&self) -> &W {
        &self.cursor.here.past
    }

    /// Returns the number of events before the current position, and the time of the last of them.
    pub fn place(&self) -> (u64, Timestamp) {
        (self.cursor.here.events, self.cursor.here.at)
    }

    /// Returns the time of the next event.
    pub fn next_at(&self) -> Option<Timestamp> {
        self.cursor.next_at()
    }

    /// Returns the length and the timeline, as far as they have been read.
    pub fn overview(&self) -> Overview {
        self.index.lock().overview.clone()
    }

    /// Waits until the whole recording was read, and returns the time of the last event.
    pub fn end(&self) -> Timestamp {
        self.wait_until(|_| false);
        self.index.lock().overview.end
    }

    /// Plays the next event. Returns whether there was one.
    pub fn step(&mut self) -> bool {
        self.cursor.step().is_some()
    }

    pub fn to_end(&mut self) {
        self.to_event(u64::MAX);
    }

    /// Goes to the position after this many events, or to the end.
    pub fn to_event(&mut self, events: u64) {
        self.wait_until(|overview| overview.events >= events);
        self.go_before(|frame| frame.events <= events, self.cursor.here.events <= events);
        while self.cursor.here.events < events && self.step() {}
    }

    /// Goes to the position after all events up to this time.
    pub fn to_time(&mut self, at: Timestamp) {
        self.wait_until(|overview| overview.end > at);
        self.go_before(|frame| frame.at <= at, self.cursor.here.at <= at);
        while self.next_at().is_some_and(|next| next <= at) && self.step() {}
    }

    /// Plays up to the next moment of the wanted kind. Returns whether there is one.
    pub fn forward_to(&mut self, wanted: impl Fn(Milestone) -> bool) -> bool {
        while let Some(moment) = self.cursor.step() {
            if wanted(moment) {
                return true;
            }
        }
        false
    }

    /// Goes back to the last moment of the wanted kind before this one. Returns whether there is one.
    pub fn back_to(&mut self, wanted: impl Fn(Milestone) -> bool) -> bool {
        let here = self.cursor.here.events;
        let mut until = here.saturating_sub(1);
        let frames: Vec<_> =
            self.index.lock().frames.iter().map(|frame| frame.events).filter(|at| *at < until).collect();
        for start in frames.into_iter().rev() {
            self.to_event(start);
            let mut last = None;
            while self.cursor.here.events < until {
                match self.cursor.step() {
                    Some(moment) if wanted(moment) => last = Some(self.cursor.here.events),
                    Some(_) => {}
                    None => break,
                }
            }
            if let Some(last) = last {
                self.to_event(last);
                return true;
            }
            until = start;
        }
        self.to_event(here);
        false
    }

    /// Waits until the index has reached a position, or the end. It is faster than the cursor.
    fn wait_until(&self, is_far: impl Fn(&Overview) -> bool) {
        let is_there = |overview: &Overview| overview.is_whole || is_far(overview);
        while !is_there(&self.index.lock().overview) && !self.indexing.is_finished() {
            thread::sleep(POLL);
        }
    }

    /// Goes to the last frame that is early enough, unless continuing from here is faster.
    fn go_before(&mut self, is_early: impl Fn(&Frame<W>) -> bool, is_ahead: bool) {
        let here = self.cursor.here.events;
        let frame = self.index.lock().frames.iter().rev().find(|frame| is_early(frame)).cloned();
        if let Some(frame) = frame.filter(|frame| !is_ahead || frame.events > here) {
            self.cursor.go(frame);
        }
    }
}

/// Returns the first bytes of a recording, which contain the time of its first line.
fn start(file: &Arc<File>) -> io::Result<Vec<u8>> {
    let mut start = Vec::new();
    Offset::start(Arc::clone(file)).take(START).read_to_end(&mut start)?;
    Ok(start)
}

/// Plays a recording to its end, as long as its player exists. If it grows, there is no end, and the last event so far was
/// `quiet` ago.
fn play<W: Replayable>(
    mut cursor: Cursor<W, impl Iterator<Item = Next>>,
    index: &Weak<Mutex<Index<W>>>,
    quiet: Option<Duration>,
) {
    let (is_growing, mut age) = (quiet.is_some(), quiet.unwrap_or_default());
    let (mut moments, mut clocks, mut begin) = (Vec::new(), Vec::new(), Timestamp::default());
    let mut next_frame = SPACING;
    loop {
        cursor.look_again();
        let moment = cursor.step();
        if cursor.here.events == 1 {
            begin = cursor.here.at;
        }
        if let Some(mark) = moment.and_then(TimelineMark::of) {
            moments.push((cursor.here.at, mark));
        }
        clocks.extend(moment.and_then(|moment| Some((cursor.here.at, moment.clock?))));
        let is_whole = moment.is_none();
        if !is_whole && !cursor.here.events.is_multiple_of(BATCH) && cursor.here.events < next_frame {
            continue;
        }
        let Some(index) = index.upgrade() else { return };
        let has_frame = cursor.here.events >= next_frame && (cursor.next_at().is_some() || !is_growing);
        let frame = (has_frame || is_whole && !is_growing).then(|| cursor.here.clone());
        let mut index = index.lock();
        if cursor.here.events > index.overview.events {
            index.heard = (Instant::now(), age);
        }
        if is_whole {
            age = Duration::ZERO; // further events have just been written
        }
        let overview = &mut index.overview;
        overview.begin = begin;
        overview.clocks.append(&mut clocks);
        overview.clocks.drain(..overview.clocks.len().saturating_sub(MAX_CLOCKS));
        (overview.events, overview.end, overview.is_whole) = (cursor.here.events, cursor.here.at, is_whole);
        for (at, mark) in moments.drain(..) {
            overview.mark(at, mark);
        }
        if let Some(frame) = frame {
            index.keep(frame);
            next_frame = cursor.here.events + index.spacing;
        }
        if is_whole && !is_growing {
            return;
        }
        drop(index);
        if is_whole {
            thread::sleep(GROWS);
        }
    }
}

impl<W> Index<W> {
    /// Adds a frame. If there are too many, drops every other one.
    fn keep(&mut self, frame: Frame<W>) {
        self.frames.push(frame);
        if self.frames.len() > MAX_FRAMES {
            self.frames = self.frames.drain(..).step_by(2).collect();
            self.spacing *= 2;
        }
    }
}

impl Overview {
    fn mark(&mut self, at: Timestamp, mark: TimelineMark) {
        let at = at.0.saturating_sub(self.begin.0);
        while at / self.mark >= MARKS as u64 {
            self.marks = self.marks.chunks(2).map(|two| two.iter().copied().max().unwrap_or_default()).collect();
            self.mark = self.mark.saturating_mul(2);
        }
        let place = usize::try_from(at / self.mark).unwrap_or(0);
        if self.marks.len() <= place {
            self.marks.resize(place + 1, TimelineMark::Nothing);
        }
        self.marks[place] = self.marks[place].max(mark);
    }
}
