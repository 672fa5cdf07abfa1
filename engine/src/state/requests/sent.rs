//! Follows every request that this node sends, and lists the latest.
//!
//! Each event is one [`Transition`], which the counters and the request's query consume. The list is not the query's,
//! because it must outlive that, and also has the requests of queries that were not observed.

use std::collections::VecDeque;

use super::progress::{Progress, SentStatus};
use crate::{
    dht::{Key, PeerId, Phase, QueryId, Rpc, RpcKind, Timestamp},
    state::{HashMap, push_bounded},
};

/// The number of requests to list. Older ones are only counted.
const MAX_LISTED: usize = 1_000;
/// The limit on open requests. It exceeds what all running queries can have in flight.
pub(super) const MAX_OPEN: usize = 20_000;

/// A request to another peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SentRequest {
    /// The sequence number among the observed requests. The first request has number 1.
    pub number: u64,
    pub peer: PeerId,
    pub kind: RpcKind,
    /// The requested key. Some recordings do not contain it.
    pub key: Option<Key>,
    pub query: Option<QueryId>,
    pub progress: Progress,
}

/// What one event has done to a request.
pub(in crate::state) struct Transition {
    /// This is `None` if the start of the request was not observed.
    pub(in crate::state) number: Option<u64>,
    pub(in crate::state) is_new: bool,
    /// Whether the event only confirms that the request has failed.
    pub(super) is_repeat: bool,
    /// The status until now, if a request of the same query and kind to this peer was open.
    pub(super) was: Option<SentStatus>,
    pub(in crate::state) progress: Progress,
}

#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub(super) struct Slot {
    query: Option<QueryId>,
    peer: PeerId,
    kind: RpcKind,
}

#[derive(Clone, Debug, Default)]
pub struct SentRequests {
    /// The requests, oldest first.
    entries: VecDeque<SentRequest>,
    /// The number and progress of each open request, even if it is no longer listed.
    pub(super) open: HashMap<Slot, (Option<u64>, Progress)>,
}

impl SentRequests {
    /// Returns the number of observed attempts, including those whose dial failed and those that are no longer listed.
    pub fn attempt_count(&self) -> u64 {
        self.entries.back().map_or(0, |request| request.number)
    }

    pub fn newest_first(&self) -> impl DoubleEndedIterator<Item = &SentRequest> + ExactSizeIterator {
        self.entries.iter().rev()
    }

    /// Returns the request with this sequence number, if it is listed.
    pub fn get(&self, number: u64) -> Option<&SentRequest> {
        self.entries.get(self.index_of(number)?)
    }

    /// Returns the kind of a query's open request to a peer, unless that stores a record.
    pub(in crate::state) fn open_kind(&self, query: QueryId, peer: PeerId) -> Option<RpcKind> {
        let kinds = [RpcKind::FindNode, RpcKind::GetValue, RpcKind::GetProviders];
        kinds.into_iter().find(|&kind| self.open.contains_key(&Slot { query: Some(query), peer, kind }))
    }

    fn index_of(&self, number: u64) -> Option<usize> {
        usize::try_from(number.checked_sub(self.entries.front()?.number)?).ok()
    }

    pub(super) fn record(&mut self, rpc: &Rpc, now: Timestamp) -> Transition {
        let slot = Slot { query: rpc.query, peer: rpc.peer, kind: rpc.kind };
        let open = self.open.remove(&slot);
        let was = open.as_ref().map(|(_, progress)| progress.status.clone());
        let is_new = match rpc.phase {
            Phase::Dialing | Phase::Asked { after_dial: false } => true,
            // A request can be dropped while its peer is being dialed, or redialed after its connection has closed.
            Phase::NotSent => open.is_none() && matches!(rpc.kind, RpcKind::PutValue | RpcKind::AddProvider),
            _ => false,
        };
        let (number, mut progress) =
            if is_new { self.start(slot, now) } else { open.unwrap_or_else(|| self.find_ended(slot, now)) };
        // A timeout can be seen before the node reports the end of the request.
        let has_failed = was.is_none() && matches!(progress.status, SentStatus::Failed(_));
        let is_repeat = has_failed && matches!(rpc.phase, Phase::Failed { .. } | Phase::NotSent);
        if !is_repeat {
            progress.advance(rpc, now);
        }

        let index = number.and_then(|number| self.index_of(number));
        if let Some(listed) = index.and_then(|index| self.entries.get_mut(index)) {
            listed.progress = progress.clone();
            if listed.key.is_none() {
                listed.key.clone_from(&rpc.key);
            }
        }
        if progress.is_open() {
            if self.open.len() >= MAX_OPEN {
                // With this many open requests, most of them will never get a response.
                self.open.clear();
            }
            self.open.insert(slot, (number, progress.clone()));
        }
        Transition { number, is_new, is_repeat, was, progress }
    }

    fn start(&mut self, Slot { query, peer, kind }: Slot, now: Timestamp) -> (Option<u64>, Progress) {
        let number = self.attempt_count() + 1;
        let request = SentRequest { number, peer, kind, key: None, query, progress: Progress::new(now) };
        push_bounded(&mut self.entries, request, MAX_LISTED);
        (Some(number), Progress::new(now))
    }

    /// Finds a request that goes on after its end, such as an announcement that is sent again.
    fn find_ended(&self, slot: Slot, now: Timestamp) -> (Option<u64>, Progress) {
        let is_same = |request: &&SentRequest| {
            request.query == slot.query && request.kind == slot.kind && request.peer == slot.peer
        };
        let listed = self.newest_first().find(is_same);
        listed.map_or((None, Progress::new(now)), |request| (Some(request.number), request.progress.clone()))
    }
}
