//! Divides the log into groups of entries that share a title.

use std::{
    cmp::Reverse,
    iter::{self, Peekable},
};

use super::{Entry, EntryKind, QueryRef, TurnoverKind};
use crate::{
    dht::{Direction, Key, PeerId, Timestamp},
    state::{HashMap, Peer, Query, State, queries::query::RequestReport},
};

/// More requests in a row from one peer share a title.
const MAX_SEPARATE_REQUESTS: usize = 3;

/// Neighboring entries of one kind, or a query with its requests.
#[derive(Clone, Debug)]
pub struct Group<'a> {
    /// The entries, oldest first. There is at least one.
    pub entries: Vec<&'a Entry>,
    pub query: Option<&'a Query>,
}

impl<'a> Group<'a> {
    /// Returns when a query or this part of it began, and otherwise the time of the newest entry.
    pub fn at(&self) -> Timestamp {
        match self.query {
            Some(_) if self.is_continued() || self.is_foreign() => self.entries[0].at,
            Some(query) => query.started,
            None => self.entries[self.entries.len() - 1].at,
        }
    }

    fn is_foreign(&self) -> bool {
        self.entries[0].query().is_some_and(QueryRef::is_foreign)
    }

    /// Returns the node that was observed at the time.
    pub fn node(&self) -> PeerId {
        self.entries[0].node
    }

    /// Returns whether this is a later part of a query, because something else has happened since its start.
    pub fn is_continued(&self) -> bool {
        matches!(self.entries[0].kind, EntryKind::Request(..))
    }

    pub fn requests(&self) -> impl Iterator<Item = (&'a Entry, RequestReport)> {
        self.entries.iter().filter_map(|&entry| Some((entry, self.report(entry)?)))
    }

    /// Returns what is known about the request of one of the entries.
    pub fn report(&self, entry: &Entry) -> Option<RequestReport> {
        let EntryKind::Request(_, request) = entry.kind else { return None };
        let report = self.query?.report(request)?;
        Some(if self.is_foreign() { RequestReport { started_at: entry.at, ..report } } else { report })
    }
}

impl State {
    /// Returns the groups of the log, newest first.
    pub fn log_groups(&self) -> impl Iterator<Item = Group<'_>> {
        self.log_groups_about(None)
    }

    /// Like [`Self::log_groups`], but a request that has changed `key` never shares its title.
    pub fn log_groups_about<'a>(&'a self, key: Option<&'a Key>) -> impl Iterator<Item = Group<'a>> {
        let mut shown = self.log.newest_first().filter(|entry| self.is_shown(entry)).peekable();
        let blocks = iter::from_fn(move || {
            let is_query = shown.peek()?.query().is_some();
            Some(if is_query { take_queries(&mut shown) } else { split_short_run(take_run(&mut shown, key)) })
        });
        blocks.flatten().filter_map(|mut entries| {
            entries.reverse();
            let query = match entries[0].query() {
                Some(query) => Some(self.logged_query(query)?),
                None => None,
            };
            Some(Group { entries, query })
        })
    }

    fn logged_query(&self, query: QueryRef) -> Option<&Query> {
        if query.selection == self.log.selection {
            self.queries.get(query.id)
        } else {
            self.log.earlier_queries.get(&query).map(AsRef::as_ref)
        }
    }

    fn is_shown(&self, entry: &Entry) -> bool {
        if self.log.retold.contains(entry) {
            return false;
        }
        let EntryKind::Received(received) = &entry.kind else { return true };
        let is_temporary =
            received.is_from_temporary_peer || self.peers.get(&received.from).is_some_and(Peer::is_temporary);
        // In a demo, such a request is already in the log as that of its sender, unless nobody has typed its query.
        let is_retold = received.is_from_snapshot && self.session.is_demo();
        !is_temporary && !is_retold && !received.is_repeat
    }
}

/// Takes the entries of queries that have run at the same time. Each query stays whole, and the newest comes first.
fn take_queries<'a>(entries: &mut Peekable<impl Iterator<Item = &'a Entry>>) -> Vec<Vec<&'a Entry>> {
    let mut groups = Vec::new();
    // The queries whose start has not been reached yet.
    let mut open: HashMap<QueryRef, Vec<&Entry>> = HashMap::default();
    while let Some(query) = entries.peek().and_then(|entry| entry.query())
        && let Some(entry) = entries.next()
    {
        open.entry(query).or_default().push(entry);
        if matches!(entry.kind, EntryKind::Query(_)) {
            groups.extend(open.remove(&query));
        }
        if open.is_empty() {
            break;
        }
    }
    groups.extend(open.into_values());
    groups.sort_by_key(|group| Reverse(group.last().map(|oldest| oldest.order())));
    groups
}

/// Takes the entries that may share a title with the first.
fn take_run<'a>(entries: &mut Peekable<impl Iterator<Item = &'a Entry>>, key: Option<&Key>) -> Vec<&'a Entry> {
    let stands_alone = |entry: &Entry| match (&entry.kind, key) {
        (EntryKind::Received(received), Some(key)) => received.has_changed(key),
        _ => false,
    };
    let mut run = Vec::from_iter(entries.next());
    if run.iter().chain(entries.peek()).filter(|entry| is_miss(entry)).count() == 2 {
        let node = run[0].node;
        run.extend(iter::from_fn(|| entries.next_if(|earlier| is_miss(earlier) && earlier.node == node)));
        return run;
    }
    while let Some(&last) = run.last()
        && let Some(earlier) =
            entries.next_if(|earlier| continues(last, earlier) && !stands_alone(last) && !stands_alone(earlier))
    {
        run.push(earlier);
    }
    run
}

fn is_miss(entry: &Entry) -> bool {
    matches!(&entry.kind, EntryKind::Received(received) if received.is_miss())
}

/// Returns whether an entry may share a title with the one before it.
fn continues(entry: &Entry, earlier: &Entry) -> bool {
    if let (EntryKind::Round(round), EntryKind::Round(earlier)) = (&entry.kind, &earlier.kind) {
        return round.is_routine() && earlier.is_routine() && (round.kind, &round.key) == (earlier.kind, &earlier.key);
    }
    if entry.node != earlier.node || !earlier.is_recent(entry.at) {
        return false;
    }
    match (&entry.kind, &earlier.kind) {
        (EntryKind::Received(received), EntryKind::Received(earlier)) => received.from == earlier.from,
        (EntryKind::Turnover(turnover), EntryKind::Turnover(earlier)) => matches!(
            (turnover.kind, earlier.kind),
            (TurnoverKind::Joined, TurnoverKind::Joined)
                | (
                    TurnoverKind::Handover { direction: Direction::Out, .. },
                    TurnoverKind::Handover { direction: Direction::Out, .. }
                )
        ),
        (EntryKind::Copy(change), EntryKind::Copy(earlier)) => {
            change.peer != earlier.peer && change.is_same_news(earlier) && change.kind == earlier.kind
        }
        _ => false,
    }
}

/// Gives each of a few received requests a group of its own, unless they have all missed.
fn split_short_run(run: Vec<&Entry>) -> Vec<Vec<&Entry>> {
    let request_count =
        |entry: &&Entry| if let EntryKind::Received(received) = &entry.kind { received.count } else { 0 };
    let is_short = (1..=MAX_SEPARATE_REQUESTS).contains(&run.iter().map(request_count).sum());
    if is_short && !run.iter().all(|entry| is_miss(entry)) {
        run.into_iter().map(|entry| vec![entry]).collect()
    } else {
        vec![run]
    }
}
