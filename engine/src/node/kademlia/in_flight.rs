//! The connections over which requests travel, so that a lost one can be sent again. The tap knows only what kad has sent.

use libp2p::{
    PeerId,
    swarm::{ConnectionHandler as _, ConnectionId, ToSwarm},
};

use super::{Handler, Kademlia, RequestId};
use crate::dht::{Failure, Key, Phase, RpcKind};

/// A request that has neither been answered nor failed.
pub(super) struct InFlight {
    pub(super) delivery: Delivery,
    pub(super) key: Option<Key>,
    /// The connections over which it was sent: several if it was repeated, none if it has not left.
    pub(super) sent_over: Vec<ConnectionId>,
}

/// How far such a request has come.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Delivery {
    /// A connection is being opened for it. kad keeps it.
    Dialing,
    /// Sent over a connection that was already open.
    Sent,
    /// That connection closed, and another is being opened.
    Redialing,
    /// Sent over a connection that was opened for it.
    SentAfterDial,
}

impl Kademlia {
    /// Returns whether a running query waits for a response, or a message has yet to leave.
    pub(super) fn is_waiting(&self) -> bool {
        !self.announcements.is_empty() || self.open.keys().any(|(id, ..)| self.running.contains_key(id))
    }

    /// Handles a new connection. kad has given the handler the requests that it kept for the peer; this adds the
    /// others, and drops further dials.
    pub(super) fn connected(&mut self, peer: PeerId, connection: ConnectionId, handler: &mut Handler) {
        self.out.retain(|event| !matches!(event, ToSwarm::Dial { opts } if opts.get_peer_id() == Some(peer)));
        self.read();
        let mut lost: Vec<(RequestId, Option<Key>)> = Vec::new();
        for (request, open) in self.open.iter_mut().filter(|((_, to, _), _)| *to == peer) {
            match open.delivery {
                Delivery::Redialing => lost.push((*request, open.key.clone())),
                Delivery::SentAfterDial if open.sent_over.is_empty() => {}
                _ => continue,
            }
            (open.delivery, open.sent_over) = (Delivery::SentAfterDial, vec![connection]);
        }
        for (request, key) in lost {
            if let Some(again) = self.request_again(request.0, request.2) {
                handler.on_behaviour_event(again);
            }
            self.correct(request, key, Phase::Asked { after_dial: true });
        }
        self.announce(peer, handler);
        self.release();
    }

    /// Handles a failed dial: what waited for it fails.
    pub(super) fn not_connected(&mut self, peer: PeerId, failure: &Failure) {
        let failed = Phase::Failed { failure: failure.clone() };
        self.end_redials(|(_, to, _)| *to == peer, &failed);
        for announcement in self.announcements.extract_if(.., |waiting| waiting.peer == peer).collect::<Vec<_>>() {
            let request = (announcement.id, peer, RpcKind::AddProvider);
            self.correct(request, Some(announcement.key), failed.clone());
        }
        self.release();
    }

    /// Ends requests that wait for another connection: their dial has failed, or their phase is over.
    pub(super) fn end_redials(&mut self, is_ended: impl Fn(&RequestId) -> bool, phase: &Phase) {
        let ended = self.open.extract_if(|request, open| is_ended(request) && open.delivery == Delivery::Redialing);
        for (request, open) in ended.collect::<Vec<_>>() {
            self.correct(request, open.key, phase.clone());
        }
    }
}
