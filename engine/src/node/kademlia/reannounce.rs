//! Follows each announcement until its peer has read it, and resends it if its connection closes or is replaced first.
//!
//! As with any other request, the peer is redialed once. The query does not wait for any of that, because kad ends it
//! as soon as its announcements are on their way.

use std::io;

use kadscope_tap::{ToHandler, reason};
use libp2p::{
    PeerId,
    kad::{ConnectionType, KadPeer},
    swarm::{ConnectionClosed, ConnectionId, NotifyHandler, ToSwarm},
};

use super::{Event, Kademlia, RequestId, retry::redial_options};
use crate::dht::{Failure, Key, Phase};

/// An announcement that has been reported as sent.
pub(super) struct UnreadAnnouncement {
    key: Key,
    /// This is `None` while it waits to be resent.
    connection: Option<ConnectionId>,
    was_redialed: bool,
}

impl Kademlia {
    pub(super) fn send_announcement(&mut self, id: RequestId, key: Key, connection: ConnectionId) {
        let provider = KadPeer {
            node_id: self.local_peer_id,
            multiaddrs: self.external_addresses.as_slice().to_vec(),
            connection_ty: ConnectionType::Connected,
        };
        self.pending_events.push_back(ToSwarm::NotifyHandler {
            peer_id: id.peer,
            handler: NotifyHandler::One(connection),
            event: ToHandler::AddProvider { key: key.bytes().to_vec().into(), provider, query_id: id.query },
        });
        let new = UnreadAnnouncement { key, connection: None, was_redialed: false };
        self.unread.entry(id).or_insert(new).connection = Some(connection);
    }

    /// Returns the recipient of each announcement that is still on its way.
    pub(in crate::node) fn awaited_readers(&self) -> impl ExactSizeIterator<Item = &PeerId> {
        self.unread.keys().map(|id| &id.peer)
    }

    pub(super) fn on_announcement_ended(&mut self, id: RequestId, connection: ConnectionId, result: io::Result<()>) {
        let Some(announcement) = self.unread.get(&id) else { return };
        let key = announcement.key.clone();
        match result {
            Ok(()) => self.emit(Event::AnnouncementRead(key)),
            // The announcement will be resent when its connection has closed, or has been already.
            Err(error)
                if error.kind() == io::ErrorKind::NotConnected || announcement.connection != Some(connection) =>
            {
                return;
            }
            Err(error) => {
                self.emit_correction(id, Some(key), Phase::Failed { failure: reason::from_error_chain(&error) });
            }
        }
        self.unread.remove(&id);
    }

    pub(super) fn recover_announcements(&mut self, closed: &ConnectionClosed<'_>) {
        let peer = closed.peer_id;
        if let Some(newest) = self.connections.newest(&peer) {
            return self.resend_announcements(peer, newest, |connection| connection == Some(closed.connection_id));
        }
        self.fail_announcements(peer, &Failure::Closed, |announcement| announcement.was_redialed);
        for (_, announcement) in self.unread.iter_mut().filter(|(id, _)| id.peer == peer) {
            announcement.connection = None;
            announcement.was_redialed = true;
            self.pending_events.push_back(ToSwarm::Dial { opts: redial_options(peer, closed.endpoint) });
        }
    }

    /// Resends the announcements to `peer` whose connection `is_lost`.
    pub(super) fn resend_announcements(
        &mut self,
        peer: PeerId,
        newest: ConnectionId,
        is_lost: impl Fn(Option<ConnectionId>) -> bool,
    ) {
        let lost = self.unread.iter().filter(|(id, announcement)| id.peer == peer && is_lost(announcement.connection));
        let lost: Vec<(RequestId, Key)> = lost.map(|(id, announcement)| (*id, announcement.key.clone())).collect();
        for (id, key) in lost {
            self.send_announcement(id, key, newest);
        }
    }

    pub(super) fn fail_announcements(
        &mut self,
        peer: PeerId,
        failure: &Failure,
        predicate: impl Fn(&UnreadAnnouncement) -> bool,
    ) {
        let failed: Vec<_> =
            self.unread.extract_if(|id, announcement| id.peer == peer && predicate(announcement)).collect();
        for (id, announcement) in failed {
            self.emit_correction(id, Some(announcement.key), Phase::Failed { failure: failure.clone() });
        }
    }
}
