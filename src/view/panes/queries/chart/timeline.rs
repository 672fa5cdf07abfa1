//! Chooses the things that the chart tells of, and puts them in the order of time.

use std::{cmp::Reverse, time::Duration};

use crate::view::{Scene, panes::queries::rows::without_successful_upkeep};
use kadscope_engine::{
    dht::{Direction, Key, Timestamp, WATCH_TIMEOUT},
    state::{
        Peer, Query,
        peers::turnover::{Turnover, TurnoverKind},
        previews::{Preview, preview},
        records::key_watch::CopyChange,
        requests::Incoming,
    },
};

/// More requests in a row from one peer share a row.
const MAX_SEPARATE_REQUESTS: usize = 3;
/// A watch can see a change this long before the request that tells of it arrives.
const MAX_LEAD: Duration = Duration::from_secs(1);

#[derive(Clone, Copy)]
pub(super) enum Entry<'a> {
    Query(&'a Query),
    Request(&'a Incoming),
    Turnover(&'a Turnover),
    Change(&'a CopyChange),
}

impl Entry<'_> {
    pub(super) fn at(self) -> Timestamp {
        match self {
            Self::Query(query) => query.started,
            Self::Request(incoming) => incoming.request.at,
            Self::Turnover(turnover) => turnover.at,
            Self::Change(change) => change.at,
        }
    }

    /// Returns whether the entry may share a title with the one before it.
    fn continues(self, earlier: Self) -> bool {
        let is_soon = self.at().since(earlier.at()) <= WATCH_TIMEOUT;
        match (self, earlier) {
            (Self::Request(incoming), Self::Request(earlier)) => {
                incoming.continues_run && incoming.request.peer == earlier.request.peer
            }
            (Self::Turnover(turnover), Self::Turnover(earlier)) => match (turnover.kind, earlier.kind) {
                (TurnoverKind::Joined, TurnoverKind::Joined) => true,
                (TurnoverKind::Handover { direction, .. }, TurnoverKind::Handover { direction: other, .. }) => {
                    direction == Direction::Out && other == Direction::Out
                }
                _ => false,
            },
            (Self::Change(change), Self::Change(earlier)) => {
                is_soon && change.peer != earlier.peer && change.key == earlier.key && change.digest == earlier.digest
            }
            _ => false,
        }
    }
}

pub(super) struct Timeline<'a> {
    /// The entries, newest first.
    entries: Vec<Entry<'a>>,
}

impl<'a> Timeline<'a> {
    /// Returns `None` if nothing has happened yet.
    pub(super) fn new(scene: &Scene<'a>) -> Option<Self> {
        let state = scene.state;
        // A routine query would come and go with all of its arrows.
        let mut queries = without_successful_upkeep(scene, state.queries.iter().collect());
        queries.retain(|query| !query.is_routine() || query.finished.is_some());
        let is_temporary = |incoming: &Incoming| {
            incoming.is_from_temporary_peer || state.peers.get(&incoming.request.peer).is_some_and(Peer::is_temporary)
        };
        let requests = state.requests.incoming.newest_first().filter(|incoming| !is_temporary(incoming));

        let mut entries: Vec<Entry> = queries.into_iter().map(Entry::Query).collect();
        entries.extend(requests.map(Entry::Request));
        entries.extend(state.turnover.newest_first().map(Entry::Turnover));
        let mut timeline = Self::sorted(entries);

        let told: Vec<Entry> = timeline.groups().filter(|group| !is_long_run(group)).flatten().copied().collect();
        let changes = state.key_watch.changes_newest_first().filter(|change| !is_told(scene, change, &told));
        timeline.entries.extend(changes.map(Entry::Change));
        (!timeline.entries.is_empty()).then(|| Self::sorted(timeline.entries))
    }

    fn sorted(mut entries: Vec<Entry<'a>>) -> Self {
        entries.sort_by_key(|entry| Reverse(entry.at()));
        Self { entries }
    }

    /// Returns the entries that share a title. Both the groups and their entries are newest first.
    pub(super) fn groups(&self) -> impl Iterator<Item = &[Entry<'a>]> {
        self.entries.chunk_by(|entry, earlier| entry.continues(*earlier)).flat_map(|chunk| {
            let is_short_run = matches!(chunk[0], Entry::Request(_)) && !is_long_run(chunk);
            chunk.chunks(if is_short_run { 1 } else { chunk.len() })
        })
    }
}

pub(super) fn requests<'a>(group: &[Entry<'a>]) -> impl Iterator<Item = &'a Incoming> + Clone {
    group.iter().filter_map(|entry| if let Entry::Request(incoming) = entry { Some(*incoming) } else { None })
}

pub(super) fn is_long_run(group: &[Entry]) -> bool {
    requests(group).map(|incoming| incoming.count).sum::<usize>() > MAX_SEPARATE_REQUESTS
}

/// Returns whether one of `entries`, at about the time of a change, already shows that its node has the new value.
fn is_told(scene: &Scene, change: &CopyChange, entries: &[Entry]) -> bool {
    let Some(digest) = change.digest else { return false };
    let is_own = change.peer == scene.state.session.peer;
    let is_recent = |end: Timestamp| change.at.since(end) <= WATCH_TIMEOUT;
    let is_same_key = |key: &Key| key.bytes() == change.key.bytes();
    let new_value = scene.state.previews.get(digest);
    let is_same_value = |value: Option<&Preview>| value.is_none() || value == new_value.as_ref();

    let first = entries.partition_point(|entry| entry.at().since(change.at) > MAX_LEAD);
    entries[first..].iter().any(|entry| match *entry {
        Entry::Query(query) if !is_same_key(&query.key) => false,
        Entry::Query(query) if !is_recent(query.finished.unwrap_or(scene.now)) => false,
        Entry::Query(query) if query.kind.stores() => {
            let has_reached = is_own || query.finished.is_none() || query.stored_at.contains(&change.peer);
            has_reached && !query.kind.is_provide() && is_same_value(query.sent_value.as_ref())
        }
        Entry::Query(query) => {
            let returned = query.value_returned_by(&change.peer);
            query.started <= change.at && returned.is_some_and(|value| is_same_value(Some(&preview(value))))
        }
        Entry::Request(Incoming { request, stored: Some(stored), .. }) => {
            is_recent(request.at)
                && (is_own || request.peer == change.peer)
                && request.key.as_ref().is_some_and(is_same_key)
                && is_same_value(stored.preview.as_ref())
        }
        Entry::Turnover(&Turnover { at, peer, kind: TurnoverKind::Handover { direction, .. } }) => {
            let is_recipient = if direction == Direction::In { is_own } else { peer == change.peer };
            is_recipient && is_recent(at) && !change.is_update
        }
        _ => false,
    })
}
