//! What peers have lately done here: their requests other than `FIND_NODE`, each with the value that it has stored.

use std::{collections::VecDeque, time::Duration};

use super::ReceivedRequest;
use crate::{
    dht::{PeerId, Reply, RpcKind, Timestamp},
    state::{
        previews::{Preview, preview},
        records::RecordEntry,
    },
};

const MAX_ENTRIES: usize = 256;
/// A full log counts the first requests of a run that is this long, instead of dropping older entries for it.
const LONG_RUN: usize = 16;
/// Nobody types two commands within this time.
const TYPING_TIME: Duration = Duration::from_millis(500);
/// A `PUT_VALUE` and its value are reported separately, in either order, and within this time of each other.
const MAX_SKEW: Duration = Duration::from_secs(2);

#[derive(Clone, Debug)]
pub struct Incoming {
    pub request: ReceivedRequest,
    pub stored: Option<StoredValue>,
    /// The number of requests that the entry stands for.
    pub count: usize,
    /// Whether the peer also sent the previous request, and that was of the same kind or only a moment ago.
    pub continues_run: bool,
    /// Whether the sender is a client that another kadscope has created for a few direct requests.
    pub is_from_temporary_peer: bool,
}

#[derive(Clone, Debug)]
pub struct StoredValue {
    /// This is `None` for a value that is too large to be reported.
    pub preview: Option<Preview>,
    pub is_update: bool,
    arrived_at: Timestamp,
}

impl Incoming {
    /// Returns whether the peer has stored a value here, as far as kad can tell.
    pub fn is_store(&self) -> bool {
        self.request.kind == RpcKind::PutValue && matches!(self.request.reply, None | Some(Reply::Stored))
    }
}

#[derive(Clone, Debug, Default)]
pub struct IncomingLog {
    entries: VecDeque<Incoming>,
}

impl IncomingLog {
    pub fn newest_first(&self) -> impl Iterator<Item = &Incoming> {
        self.entries.iter().rev()
    }

    pub(super) fn push(&mut self, request: &ReceivedRequest) {
        if request.kind == RpcKind::FindNode {
            return;
        }
        if self.entries.len() == MAX_ENTRIES {
            self.make_room();
        }
        let continues_run = self.entries.back().is_some_and(|Incoming { request: last, .. }| {
            last.peer == request.peer && (last.kind == request.kind || request.at.since(last.at) < TYPING_TIME)
        });
        let request = request.clone();
        self.entries.push_back(Incoming {
            request,
            stored: None,
            count: 1,
            continues_run,
            is_from_temporary_peer: false,
        });
    }

    fn make_room(&mut self) {
        let is_in_run = |window: &[Incoming]| window.iter().all(|entry| entry.continues_run);
        match self.entries.make_contiguous().windows(LONG_RUN).position(is_in_run) {
            Some(index) => {
                self.entries[index].count += self.entries[index + 1].count;
                self.entries.remove(index + 1);
            }
            None => drop(self.entries.pop_front()),
        }
    }

    /// Gives the latest arrival of a value to the `PUT_VALUE` that it belongs to, once both have been reported.
    ///
    /// Beside a slow peer, a `put` sends its value twice. The second request then gets no entry.
    pub(in crate::state) fn match_arrival(&mut self, record: &RecordEntry) {
        let Some((sender, arrived_at)) = record.sender().zip(record.last_arrived_at()) else { return };
        let recent = self.entries.iter().enumerate().rev();
        let mut stores =
            recent.take_while(|(_, entry)| arrived_at.since(entry.request.at) <= MAX_SKEW).filter(|(_, entry)| {
                entry.is_store()
                    && entry.request.peer == sender
                    && entry.request.key.as_ref() == Some(&record.identity.key)
            });
        let Some((index, latest)) = stores.next() else { return };
        let previous = stores.next().and_then(|(index, entry)| Some((index, entry.stored.clone()?)));
        let is_matched = previous.as_ref().is_some_and(|(_, stored)| stored.arrived_at == arrived_at);
        if latest.stored.is_some() || is_matched || latest.request.at.since(arrived_at) > MAX_SKEW {
            return;
        }

        let is_update = record.changed_at == Some(arrived_at);
        if !is_update && let Some((previous, stored)) = previous {
            self.entries[previous].stored = Some(StoredValue { arrived_at, ..stored });
            self.entries.remove(index);
        } else {
            let preview = record.value.as_deref().map(preview);
            self.entries[index].stored = Some(StoredValue { preview, is_update, arrived_at });
        }
    }

    pub(in crate::state) fn mark_as_temporary(&mut self, peer: &PeerId) {
        for entry in self.entries.iter_mut().filter(|entry| entry.request.peer == *peer) {
            entry.is_from_temporary_peer = true;
        }
    }

    pub(super) fn clear(&mut self) {
        self.entries.clear();
    }
}
