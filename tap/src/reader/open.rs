//! Requests that have neither been answered nor failed, and their outcome.

use libp2p::{
    PeerId,
    kad::{self, QueryId, store::RecordStore},
};

use super::{Reader, Report};
use crate::{Direction, Failure, Phase, Reply, Rpc, RpcKind};

/// A request that has neither been answered nor failed.
pub(super) struct Open {
    pub(super) progress: Progress,
    /// The phase of the query that made the request. A response after the end of that phase is late: kad ignores it.
    phase: u32,
}

/// How far such a request has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Progress {
    /// A connection is being opened for it.
    Dialing,
    /// Sent over a connection that was already open.
    Sent,
    /// Sent over a connection that was opened for it.
    SentAfterDial,
}

impl Reader {
    /// Returns the requests to a peer for whose responses a query waits.
    pub(crate) fn wanted_from(&self, peer: PeerId) -> Vec<(QueryId, RpcKind)> {
        let is_wanted = |((id, to, _), open): &(&(QueryId, PeerId, RpcKind), &Open)| {
            let is_current = self.active.get(id).is_some_and(|active| active.phase == open.phase);
            *to == peer && is_current
        };
        self.open.iter().filter(is_wanted).map(|((id, _, kind), _)| (*id, *kind)).collect()
    }

    /// Handles a new connection: kad has given the handler the requests that it kept for the peer. It keeps those of
    /// running queries only.
    pub(crate) fn connected<S: RecordStore + Send + 'static>(&mut self, kad: &kad::Behaviour<S>, peer: PeerId) {
        let mut left: Vec<(QueryId, RpcKind)> = Vec::new();
        for ((id, to, kind), open) in &mut self.open {
            if *to == peer && open.progress == Progress::Dialing && kad.query(id).is_some() {
                left.push((*id, *kind));
                open.progress = Progress::SentAfterDial;
            }
        }
        for (id, kind) in left {
            let late = !self.active.contains_key(&id);
            self.outcome(id, peer, kind, Phase::Asked { after_dial: true }, None, late);
        }
    }

    pub(super) fn await_answer(&mut self, id: QueryId, peer: PeerId, kind: RpcKind, progress: Progress) {
        let phase = self.active.get(&id).map_or(0, |active| active.phase);
        self.open.insert((id, peer, kind), Open { progress, phase });
    }

    /// Handles a failed dial, or the close of the last connection.
    pub(super) fn lost(&mut self, peer: PeerId, failure: &Failure) {
        let lost: Vec<(QueryId, PeerId, RpcKind)> =
            self.open.keys().filter(|(_, to, _)| *to == peer).copied().collect();
        for (id, peer, kind) in lost {
            self.answered(id, peer, kind, Phase::Failed { failure: failure.clone() }, None);
        }
        self.release();
    }

    /// Handles a response or a failure. `reply` tells what a response contained besides closer peers.
    fn answered(&mut self, id: QueryId, peer: PeerId, kind: RpcKind, phase: Phase, reply: Option<Reply>) {
        let open = self.open.remove(&(id, peer, kind));
        match (open, self.active.get_mut(&id)) {
            (Some(open), Some(active)) => {
                let late = open.phase != active.phase || active.is_ended;
                if let Phase::Answered { closer, .. } = &phase
                    && !late
                {
                    active.candidates.answer(peer);
                    active.candidates.hear(closer.iter().filter(|closer| Some(**closer) != self.me));
                }
                self.outcome(id, peer, kind, phase, reply, late);
            }
            (_, None) => self.outcome(id, peer, kind, phase, reply, true),
            (None, Some(_)) => {} // given up before: the dial of another connection failed
        }
    }

    fn outcome(&mut self, id: QueryId, peer: PeerId, kind: RpcKind, phase: Phase, reply: Option<Reply>, late: bool) {
        let key = self.active.get(&id).map(|active| active.key.clone());
        let rpc = Rpc { direction: Direction::Out, kind, phase, peer, key, query: None, late, reply };
        self.reports.push(Report::Rpc { id: Some(id), rpc });
    }

    /// Handles a response. kad does not compare its kind with the request's: any kind counts as a response to a lookup,
    /// but only a `PUT_VALUE` confirms that a value is stored.
    pub(super) fn on_response(&mut self, id: QueryId, peer: PeerId, kind: RpcKind, phase: Phase, reply: Option<Reply>) {
        if self.open.contains_key(&(id, peer, kind)) {
            return self.answered(id, peer, kind, phase, reply);
        }
        match self.presently_open(id, peer) {
            Some(RpcKind::PutValue) => {
                self.answered(id, peer, RpcKind::PutValue, Phase::Failed { failure: Failure::WrongMessage }, None);
            }
            asked => self.answered(id, peer, asked.unwrap_or(kind), phase, reply),
        }
    }

    /// Handles a failed request; kad does not say which one. Only an `ADD_PROVIDER` is sent and not open. Requests from
    /// before the first listener are not known.
    pub(super) fn on_request_error(&mut self, id: QueryId, peer: PeerId, failure: Failure) {
        let announcement = self.announced.contains(&id).then_some(RpcKind::AddProvider);
        let Some(kind) = self.presently_open(id, peer).or(announcement) else { return };
        self.answered(id, peer, kind, Phase::Failed { failure }, None);
    }

    /// Returns the kind of a peer's open request for a query; if there are several, one of the query's current phase.
    pub(crate) fn presently_open(&self, id: QueryId, peer: PeerId) -> Option<RpcKind> {
        let now = self.active.get(&id).map(|active| active.phase);
        let open = self.open.iter().filter(|((of, to, _), _)| *of == id && *to == peer);
        open.max_by_key(|(_, open)| Some(open.phase) == now).map(|((.., kind), _)| *kind)
    }

    /// Drops a query's requests that wait for a connection when their phase ends: kad forgets them, so they never
    /// leave.
    pub(super) fn forget_dials(&mut self, id: QueryId) {
        let never_left = self.open.extract_if(|(of, ..), open| *of == id && open.progress == Progress::Dialing);
        for ((_, peer, kind), _) in never_left.collect::<Vec<_>>() {
            self.outcome(id, peer, kind, Phase::NotSent, None, true);
        }
    }

    /// Reports the finished queries whose last request has left, or never will.
    pub(super) fn release(&mut self) {
        let released = self.ending.extract_if(.., |end| self.tags.iter().all(|(of, _)| *of != end.id));
        for ended in released.collect::<Vec<_>>() {
            let id = ended.id;
            self.active.remove(&id);
            self.reports.push(Report::Ended(ended));
            self.forget_dials(id);
        }
    }
}

#[cfg(test)]
mod tests {
    use libp2p::kad::{RecordKey, store::MemoryStore};

    use super::*;

    #[test]
    fn late_failure_of_a_request_from_before_the_reader_is_left_out() {
        let (me, peer) = (PeerId::random(), PeerId::random());
        let mut kad = kad::Behaviour::new(me, MemoryStore::new(me));
        let id = kad.get_record(RecordKey::new(b"greeting"));
        let mut reader = Reader::of_running(None, &mut kad);
        reader.on_request_error(id, peer, Failure::TimedOut);
        reader.active.clear(); // the query has ended
        reader.on_request_error(id, peer, Failure::TimedOut);
        assert!(reader.reports().is_empty());
    }
}
