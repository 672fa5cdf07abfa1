//! The sources of a replay, played as one recording whose events are in the order of their times of day.

use std::{
    path::PathBuf,
    sync::{Arc, mpsc::Receiver},
    time::{Duration, SystemTime},
};

use super::{
    ReplayModel, SeekDirection,
    controls::Selection,
    model::placeholder_peer_id,
    seek_to_initial_state,
    slot::{self, Opened, Slot},
    source::Source,
};
use crate::{
    dht::Timestamp,
    event::NodeIndex,
    recording::{Milestone, Overview, TimelineMark},
    state::own::{OwnNode, OwnNodes},
};

/// A replay of several nodes begins when those that were started within this time of the first are up.
const STARTUP_TIME: Duration = Duration::from_secs(30);
/// The time that a node takes to report its initial state.
pub(super) const SNAPSHOT_TIME: Duration = Duration::from_millis(100);
/// A file cannot say that its node has crashed, but a node with peers pings them more often than this.
const MAX_QUIET_TIME: Duration = Duration::from_secs(45);

pub(super) struct Sources {
    slots: Vec<Slot>,
    pub(super) selection: Arc<Selection>,
    /// The time of day at which the shared timeline begins, if there are several sources.
    origin: Option<SystemTime>,
    /// The results of further attempts to open sources.
    arrivals: Option<Receiver<Opened>>,
}

impl Sources {
    pub(super) fn one(source: Source) -> Self {
        Self::new(vec![Slot { source: Some(source), ..Slot::new(0, PathBuf::new()) }], None, None)
    }

    /// At least one of the slots must have a source.
    pub(super) fn new(slots: Vec<Slot>, origin: Option<SystemTime>, arrivals: Option<Receiver<Opened>>) -> Self {
        let first = slots.iter().position(|slot| slot.source.is_some()).unwrap_or(0);
        let mut sources = Self { selection: Arc::new(Selection::new(slots.len(), first)), slots, origin, arrivals };
        sources.share_budget();
        sources.overview();
        sources
    }

    fn iter(&self) -> impl Iterator<Item = &Source> {
        self.slots.iter().filter_map(|slot| slot.source.as_ref())
    }

    fn iter_mut(&mut self) -> impl Iterator<Item = &mut Source> {
        self.slots.iter_mut().filter_map(|slot| slot.source.as_mut())
    }

    fn only(&mut self) -> Option<&mut Source> {
        if self.are_several() { None } else { self.iter_mut().next() }
    }

    pub(super) fn are_several(&self) -> bool {
        self.origin.is_some()
    }

    pub(super) fn are_live(&self) -> bool {
        self.iter().any(|source| source.live.is_some())
    }

    pub(super) fn current(&self) -> &Source {
        let selected = self.slots.get(self.selection.current()).and_then(|slot| slot.source.as_ref());
        selected.or_else(|| self.iter().next()).expect("a replay starts with a source, and never closes one")
    }

    fn share_budget(&self) {
        for (slot, remote) in self.slots.iter().zip(&self.selection.remotes) {
            let Some(source) = &slot.source else { continue };
            source.player.share_budget(self.slots.len());
            if let Some(node) = source.remote() {
                remote.get_or_init(|| node.clone());
            }
        }
    }

    /// Returns the number of events that have been applied.
    pub(super) fn event_count(&self) -> u64 {
        self.iter().map(|source| source.player.position().events).sum()
    }

    /// Returns the time of the last event that has been applied. A source is at its first event even before that is due.
    pub(super) fn time(&self) -> Timestamp {
        let begun = self.iter().filter(|source| source.player.position().events > 1);
        begun.map(Source::time).max().or_else(|| self.iter().map(Source::time).min()).unwrap_or_default()
    }

    pub(super) fn next_event_time(&self) -> Option<Timestamp> {
        self.iter().filter_map(Source::next_event_time).min()
    }

    /// Returns the present, unless the recordings have ended.
    pub(super) fn present(&self) -> Option<Timestamp> {
        match self.origin {
            None => self.current().player.now(),
            Some(origin) => self.are_live().then(|| origin.elapsed().unwrap_or_default().into()),
        }
    }

    /// Returns the displayed time on the timeline of one source. Its present does not depend on any clock.
    pub(super) fn own_time(&self, source: &Source, time: Timestamp, is_live: bool) -> Timestamp {
        if !self.are_several() {
            return time;
        }
        let present = source.player.now().filter(|_| is_live);
        present.unwrap_or_else(|| source.to_own(time).0).max(source.player.position().time)
    }

    /// Applies the next event.
    pub(super) fn step(&mut self) -> Option<Milestone> {
        let due = self.iter_mut().filter(|source| source.player.next_event_time().is_some());
        due.min_by_key(|source| source.next_event_time())?.player.step_to_milestone()
    }

    pub(super) fn move_by_events(&mut self, offset: i64) {
        if let Some(Source { player, .. }) = self.only() {
            player.seek_to_event(player.position().events.saturating_add_signed(offset).max(1));
            return;
        }
        let direction = if offset < 0 { SeekDirection::Backward } else { SeekDirection::Forward };
        for _ in 0..offset.unsigned_abs() {
            self.seek_to_milestone(direction, |_| true);
        }
    }

    pub(super) fn seek_to_milestone(&mut self, direction: SeekDirection, is_match: impl Fn(Milestone) -> bool + Copy) {
        if direction == SeekDirection::Forward {
            while self.step().is_some_and(|milestone| !is_match(milestone)) {}
            return;
        }
        if let Some(source) = self.only() {
            source.player.seek_previous(is_match);
            return;
        }
        let now = self.time();
        let find_previous = |source: &mut Source| {
            // The last event that a source has applied may be earlier than that of another, and so be the one.
            source.player.step();
            while source.player.seek_previous(is_match) {
                if source.time() < now {
                    return Some(source.time());
                }
            }
            None
        };
        let previous = self.iter_mut().filter_map(find_previous).max();
        self.seek_to_time(previous.unwrap_or(now));
    }

    pub(super) fn seek_to_time(&mut self, time: Timestamp) {
        self.iter_mut().for_each(|source| source.seek_to_time(time));
    }

    pub(super) fn seek_to_start(&mut self) {
        if let Some(source) = self.only() {
            seek_to_initial_state(&mut source.player);
            return;
        }
        let starts = self.iter().map(|source| source.to_shared(source.player.overview().start));
        let last = starts.filter(|start| *start < STARTUP_TIME.into()).max().unwrap_or_default();
        self.seek_to_time(last.after(SNAPSHOT_TIME));
    }

    pub(super) fn seek_to_end(&mut self) {
        self.iter_mut().for_each(|source| source.player.seek_to_end());
    }

    /// Blocks until all recordings have been indexed, and returns the time of their last event.
    pub(super) fn wait_for_end_time(&self) -> Timestamp {
        self.iter().map(|source| source.to_shared(source.player.wait_for_end_time())).max().unwrap_or_default()
    }

    /// Returns the length and the timeline of all sources, and aligns the runs that have been indexed since.
    pub(super) fn overview(&mut self) -> Overview {
        let Some(origin) = self.origin else { return self.current().player.overview() };
        let mut all = Overview { is_complete: true, clocks: vec![(Timestamp::default(), origin)], ..Overview::empty() };
        for source in self.iter_mut() {
            let overview = source.player.overview();
            source.align(&overview, origin);
            all.event_count += overview.event_count;
            all.end = all.end.max(source.to_shared(overview.end));
            all.is_complete &= overview.is_complete;
            for (index, mark) in (0..).zip(overview.marks).filter(|(_, mark)| *mark != TimelineMark::Nothing) {
                all.add_mark(source.to_shared(Timestamp(overview.start.0 + index * overview.micros_per_mark)), mark);
            }
        }
        all
    }

    pub(super) fn poll_new_events(&mut self) {
        self.iter_mut().for_each(|source| source.player.poll_new_events());
    }

    /// Takes the sources that have come up, and reopens those that were replaced. Returns whether one was replaced.
    pub(super) fn refresh(&mut self) -> bool {
        while let Some(opened) = self.arrivals.as_ref().and_then(|arrivals| arrivals.try_recv().ok()) {
            slot::admit(&mut self.slots, opened);
        }
        let replaced_count = self.iter_mut().map(Source::reopen_if_replaced).filter(|is_replaced| *is_replaced).count();
        self.share_budget();
        replaced_count > 0
    }

    /// Describes the nodes of several sources at the displayed time.
    pub(super) fn describe(&self, time: Timestamp, is_live: bool) -> Option<OwnNodes> {
        let wall = self.origin?.checked_add(time.since(Timestamp::default()))?;
        let nodes = self.slots.iter().enumerate().map(|(index, slot)| self.describe_slot(index, slot, time, is_live));
        Some(OwnNodes::new(nodes.collect(), self.selection.current(), wall))
    }

    fn describe_slot(&self, index: usize, slot: &Slot, time: Timestamp, is_live: bool) -> OwnNode {
        let model = slot.source.as_ref().map(|source| source.player.state());
        let known = model.and_then(ReplayModel::shared_state);
        let name = known.as_ref().and_then(|state| state.name.clone()).or_else(|| slot.name.clone());
        let mut node = OwnNode {
            name: name.unwrap_or_else(|| slot::file_name(&slot.path)),
            peer: known.as_ref().map_or_else(|| placeholder_peer_id(NodeIndex(index)), |state| state.session.peer),
            state: None,
            now: Timestamp::default(),
            is_up: false,
            quiet_for: None,
            fault: slot.fault.clone(),
            history: model.map_or_default(|model| Arc::clone(model.history())),
        };
        let Some(source) = slot.source.as_ref().filter(|source| is_live || source.time() <= time) else { return node };
        node.state = known;
        node.now = self.own_time(source, time, is_live);

        let is_at_end = source.player.next_event_time().is_none();
        let is_between_runs = !is_live && source.to_own(time).1.is_some_and(|next_run| node.now >= next_run);
        node.is_up = match source.remote() {
            Some(remote) if is_live || is_at_end => remote.is_connected(),
            None if is_at_end => {
                node.quiet_for = Some(node.now.since(source.player.position().time));
                node.quiet_for < Some(MAX_QUIET_TIME)
            }
            _ => !is_between_runs,
        };
        node
    }
}
