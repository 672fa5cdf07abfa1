//! Logs what a demo network reports about the copies of the record that it follows.

use std::{
    collections::{BTreeMap, BTreeSet},
    time::Duration,
};

use super::{DemoChangeKind, Entry, EntryKind, Log, MAX_ENTRIES, QueryRef, Received};
use crate::{
    dht::{Cause, Key, PeerId, Reply, RpcKind, Timestamp},
    event::{CopyCause, CopyChanges, CopyEffect, RecordKind},
    state::{Query, State},
};

/// Copies that no sender has numbered belong together within this time.
const MAX_SPREAD: Duration = Duration::from_secs(1);
/// A copy is sought among this many entries, which span the longest round.
const MAX_SEARCHED: usize = 256;
/// A round has about k copies, but a recording may claim more.
const MAX_COPIES: usize = 256;

/// The copies that one query has sent, or that have changed at the same time for the same reason.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct Round {
    pub key: Key,
    pub kind: RecordKind,
    pub cause: CopyCause,
    pub from: Option<PeerId>,
    /// The provider whose records have expired.
    pub provider: Option<PeerId>,
    number: Option<u64>,
    /// There is at least one.
    pub copies: Vec<RoundCopy>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct RoundCopy {
    pub peer: PeerId,
    pub effect: CopyEffect,
    pub is_publisher: bool,
}

impl Round {
    /// Returns whether a periodic job has left the same nodes with the same record.
    pub fn is_routine(&self) -> bool {
        let routine = match self.cause {
            CopyCause::Republish => CopyEffect::Renewed,
            CopyCause::Replication => CopyEffect::Unchanged,
            _ => return false,
        };
        self.copies.iter().all(|copy| copy.effect == routine)
    }

    /// Returns whether `later`, which came `delay` after this round began, is a part of it.
    fn includes(&self, later: &Self, delay: Duration) -> bool {
        let is_alike = delay <= MAX_SPREAD && (self.from.is_some() || self.copies[0].effect == later.copies[0].effect);
        (self.cause, self.from, self.number, self.kind) == (later.cause, later.from, later.number, later.kind)
            && (&self.key, self.provider) == (&later.key, later.provider)
            && (self.number.is_some() || is_alike)
    }
}

/// What the rounds tell already, so that no other entry has to.
#[derive(Clone, Debug, Default)]
pub(super) struct Retold {
    record: Option<(RecordKind, Key)>,
    /// The automatic queries of selected nodes.
    queries: BTreeSet<QueryRef>,
    /// The nodes whose start or stop is about to be reported again.
    nodes: BTreeMap<PeerId, DemoChangeKind>,
}

impl Retold {
    /// Returns whether a request brings a copy of the followed record.
    pub(super) fn is_followed(&self, request: &Received) -> bool {
        let kind = match request.kind {
            RpcKind::PutValue => RecordKind::Value,
            RpcKind::AddProvider => RecordKind::Provider,
            _ => return false,
        };
        self.record.as_ref().is_some_and(|record| record.0 == kind && Some(&record.1) == request.key.as_ref())
    }

    pub(super) fn contains(&self, entry: &Entry) -> bool {
        if let EntryKind::Received(request) = &entry.kind {
            let is_noted = request.kind == RpcKind::AddProvider && request.reply == Some(Reply::Stored);
            return request.is_followed && (request.is_stored() || is_noted);
        }
        entry.query().is_some_and(|query| self.queries.contains(&query))
    }

    pub(super) fn take_node(&mut self, node: &PeerId, kind: DemoChangeKind) -> bool {
        self.nodes.remove(node) == Some(kind)
    }
}

impl Log {
    /// Returns the rounds that began after `time`, newest first.
    pub fn rounds_since(&self, time: Timestamp) -> impl Iterator<Item = &Round> {
        let later = self.entries.iter().rev().take_while(move |entry| entry.at > time);
        later.filter_map(|entry| if let EntryKind::Round(round) = &entry.kind { Some(round) } else { None })
    }

    fn push_round(&mut self, round: Round, now: Timestamp) {
        let index = self.entries.iter().enumerate().rev().take(MAX_SEARCHED).find_map(|(index, entry)| {
            matches!(&entry.kind, EntryKind::Round(earlier) if earlier.includes(&round, now.since(entry.at)))
                .then_some(index)
        });
        let Some(index) = index else { return self.push(now, EntryKind::Round(round)) };
        if let EntryKind::Round(earlier) = self.kind_mut(index) {
            let copy = round.copies[0];
            if earlier.copies.len() < MAX_COPIES && earlier.copies.iter().all(|other| other.peer != copy.peer) {
                earlier.copies.push(copy);
            }
        }
    }
}

impl State {
    pub(in crate::state) fn log_copy_changes(&mut self, changes: &CopyChanges, now: Timestamp) -> bool {
        let CopyChanges { ref key, kind, cause, from, round: number, .. } = *changes;
        let log = &mut *self.log;
        log.retold.record = Some((kind, key.clone()));
        let is_from_here = from == Some(log.node);
        // A typed query has its own entries.
        if cause == CopyCause::Followed || (cause == CopyCause::Put && (is_from_here || from.is_none())) {
            return true;
        }

        if is_from_here {
            let is_job = |query: &&Query| query.cause == Cause::Automatic && query.kind.stores() && query.key == *key;
            let job = self.queries.iter().filter(is_job).max_by_key(|query| query.id);
            let job = job.map(|query| log.reference(query.id));
            log.retold.queries.extend(job);
            if log.retold.queries.len() > MAX_ENTRIES {
                log.retold.queries.pop_first();
            }
        }
        for copy in changes.copies.iter().take(MAX_COPIES) {
            if matches!(cause, CopyCause::Stop | CopyCause::Join) && log.retold.nodes.len() < MAX_COPIES {
                let kind = if cause == CopyCause::Stop { DemoChangeKind::Stopped } else { DemoChangeKind::Started };
                log.retold.nodes.insert(copy.peer, kind);
            }
            let copies = vec![RoundCopy { peer: copy.peer, effect: copy.effect, is_publisher: copy.is_publisher }];
            let provider = copy.provider.filter(|_| cause == CopyCause::Expiry);
            log.push_round(Round { key: key.clone(), kind, cause, from, provider, number, copies }, now);
        }
        true
    }
}
