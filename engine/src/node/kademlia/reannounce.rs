//! Resends an announcement whose connection closed or was replaced before the peer had accepted its stream.
//!
//! As with any other request, the peer is redialed once. The query does not wait for that, because kad ends it as soon
//! as its announcements are on their way.

use kadscope_tap::{FromHandler, reason};
use libp2p::{
    PeerId,
    swarm::{ConnectionClosed, ConnectionId, NotifyHandler, ToSwarm},
};

use super::{Kademlia, RequestId, retry::redial_options};
use crate::dht::{Failure, Key, Phase, RpcKind};

/// An announcement that has been reported as sent.
pub(super) struct UnacceptedAnnouncement {
    key: Key,
    /// This is `None` while it waits to be resent.
    connection: Option<ConnectionId>,
    was_redialed: bool,
}

impl Kademlia {
    pub(super) fn track_announcement(&mut self, id: RequestId, key: Key, connection: ConnectionId) {
        let new = UnacceptedAnnouncement { key, connection: None, was_redialed: false };
        self.unaccepted.entry(id).or_insert(new).connection = Some(connection);
    }

    /// Returns whether `event` is an error of an announcement that will be resent, or has been.
    pub(super) fn absorb_announcement_error(
        &mut self,
        peer: PeerId,
        connection: ConnectionId,
        event: &FromHandler,
    ) -> bool {
        let FromHandler::QueryError { query_id: query, error } = event else { return false };
        let id = RequestId { query: *query, peer, kind: RpcKind::AddProvider };
        let Some(announcement) = self.unaccepted.get(&id) else { return false };
        let is_resent = reason::is_closing(error) || announcement.connection != Some(connection);
        if !is_resent {
            self.unaccepted.remove(&id);
        }
        is_resent
    }

    pub(super) fn recover_announcements(&mut self, closed: &ConnectionClosed<'_>) {
        let peer = closed.peer_id;
        if closed.remaining_established > 0 {
            return self.resend_announcements(peer, |connection| connection == Some(closed.connection_id));
        }
        self.fail_announcements(peer, &Failure::Closed, |announcement| announcement.was_redialed);
        for (_, announcement) in self.unaccepted.iter_mut().filter(|(id, _)| id.peer == peer) {
            announcement.connection = None;
            announcement.was_redialed = true;
            self.pending_events.push_back(ToSwarm::Dial { opts: redial_options(peer, closed.endpoint) });
        }
    }

    /// Resends the announcements to `peer` whose connection `is_lost`.
    pub(super) fn resend_announcements(&mut self, peer: PeerId, is_lost: impl Fn(Option<ConnectionId>) -> bool) {
        for (id, announcement) in &self.unaccepted {
            if id.peer == peer && is_lost(announcement.connection) {
                let event = self.announcement_message(id.query, &announcement.key);
                self.pending_events.push_back(ToSwarm::NotifyHandler {
                    peer_id: peer,
                    handler: NotifyHandler::Any,
                    event,
                });
            }
        }
    }

    pub(super) fn fail_announcements(
        &mut self,
        peer: PeerId,
        failure: &Failure,
        predicate: impl Fn(&UnacceptedAnnouncement) -> bool,
    ) {
        let failed: Vec<_> =
            self.unaccepted.extract_if(|id, announcement| id.peer == peer && predicate(announcement)).collect();
        for (id, announcement) in failed {
            self.emit_correction(id, Some(announcement.key), Phase::Failed { failure: failure.clone() });
        }
    }
}
