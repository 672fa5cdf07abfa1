//! The state of mDNS discovery: interfaces, announced peers and ignored messages.

use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
};

use crate::{
    dht::{PeerId, Timestamp},
    event::{Announcement, IgnoredResponse, MdnsInterface, MdnsReport, UnusableReason},
};

pub const MDNS_INACTIVE_MESSAGE: &str = "mDNS is not active on any interface yet. mDNS normally starts within \
                                         seconds, but without an IPv4 network, only in a node that listens on \
                                         0.0.0.0. Check the notices for errors.";

/// The number of ignored messages to retain. Only the latest one is kept for each sender and reason.
const MAX_IGNORED: usize = 20;

#[derive(Clone, Debug, Default)]
pub struct MdnsState {
    /// The interfaces on which mDNS is listening.
    pub interfaces: Vec<MdnsInterface>,
    /// The loopback interface, while mDNS works only there.
    pub loopback: Option<MdnsInterface>,
    pub is_blocked: bool,
    /// When a query from this machine was first heard.
    pub first_query_at: Option<Timestamp>,
    /// The latest announcement of each peer, including announcements that expired recently.
    pub announcements: BTreeMap<PeerId, ReceivedAnnouncement>,
    /// The ignored messages and when each last arrived, newest first.
    pub ignored: VecDeque<(IgnoredResponse, Timestamp)>,
    /// When the latest report arrived. The node's own mDNS queries cause a report at least every 30 seconds.
    pub reported_at: Timestamp,
}

/// An announcement that was received from a peer.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct ReceivedAnnouncement {
    /// The sender's address.
    pub sender: IpAddr,
    pub received_at: Timestamp,
    /// When the announcement expires.
    pub expires_at: Timestamp,
    /// Why none of the announced addresses can be dialed, or `None` if one can.
    pub unusable: Option<UnusableReason>,
}

impl MdnsState {
    pub(in crate::state) fn apply_report(&mut self, report: &MdnsReport, now: Timestamp) {
        self.reported_at = now;
        self.interfaces.clone_from(&report.interfaces);
        self.loopback = report.loopback;
        self.is_blocked = report.blocked;
        if report.interfaces.iter().chain(&report.loopback).any(|interface| interface.local_queries > 0) {
            self.first_query_at.get_or_insert(now);
        }

        for announcement in &report.announcements {
            let received = ReceivedAnnouncement {
                sender: announcement.from,
                received_at: now.before(announcement.ago),
                expires_at: now.after(announcement.expires_in),
                unusable: announcement.unusable,
            };
            self.announcements.insert(announcement.peer, received);
        }

        for message in &report.ignored {
            self.ignored.retain(|(earlier, _)| earlier != message);
            self.ignored.push_front((message.clone(), now));
            self.ignored.truncate(MAX_IGNORED);
        }
    }

    /// Returns a report from which the current state can be restored.
    pub fn to_report(&self, now: Timestamp) -> MdnsReport {
        let announcements = self.announcements.iter().map(|(peer, received)| Announcement {
            peer: *peer,
            from: received.sender,
            ago: now.since(received.received_at),
            expires_in: received.expires_at.since(now),
            unusable: received.unusable,
        });
        MdnsReport {
            interfaces: self.interfaces.clone(),
            loopback: self.loopback,
            blocked: self.is_blocked,
            announcements: announcements.collect(),
            ignored: self.ignored.iter().rev().map(|(message, _)| message.clone()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        dht::{NodeEvent, SessionInfo, Via},
        event::Event,
        state::State,
    };

    /// Returns a node that has received an announcement with a lifetime of one minute, and the announced peer.
    fn node_with_announced_peer() -> (State, PeerId) {
        let mut state = State::new(SessionInfo::new(PeerId::random()));
        let peer = PeerId::random();
        let from = IpAddr::from([10, 0, 0, 9]);
        let announcements = vec![Announcement {
            peer,
            from,
            ago: Duration::from_secs(1),
            expires_in: Duration::from_secs(60),
            unusable: None,
        }];
        let ignored = vec![IgnoredResponse { from, peer: None, reason: UnusableReason::NoTxt }];
        state.apply(
            &Event::Node(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: Vec::new() }),
            Timestamp(5_000_000),
        );
        let report = MdnsReport { announcements, ignored, ..MdnsReport::default() };
        state.apply(&Event::Mdns(report), Timestamp(6_000_000));
        (state, peer)
    }

    #[test]
    fn report_restores_state() {
        let (state, peer) = node_with_announced_peer();
        let now = Timestamp(36_000_000);
        let report = state.mdns.to_report(now);
        let announcement = &report.announcements[0];
        assert_eq!(announcement.peer, peer);
        assert_eq!(announcement.ago.as_secs(), 31);
        assert_eq!(announcement.expires_in.as_secs(), 30);

        let mut restored = MdnsState::default();
        restored.apply_report(&report, now);
        assert_eq!(restored.announcements, state.mdns.announcements);
        assert_eq!(restored.ignored.len(), 1);
    }

    #[test]
    fn expired_peer_is_marked_and_forgotten_one_removed() {
        let (mut state, peer) = node_with_announced_peer();
        state.apply(&Event::PeerExpired { peer }, Timestamp(66_000_000));
        assert_eq!(state.peers.get(&peer).map(|peer| peer.is_mdns_expired), Some(true));
        assert!(state.mdns.announcements.contains_key(&peer));

        state.apply(&Event::PeerForgotten { peer }, Timestamp(126_000_000));
        assert!(state.peers.get(&peer).is_none());
        assert!(state.mdns.announcements.is_empty());
    }

    #[test]
    fn announcements_are_cleared_when_node_is_selected() {
        let (mut state, peer) = node_with_announced_peer();
        let looking = Event::NodeSelected { name: "n0".to_owned(), peer: state.session.peer, reason: None };
        state.apply(&looking, Timestamp(9_000_000));
        assert_eq!(state.mdns.announcements.len(), 0);
        assert_eq!(state.peers.announced_count(), 0);
        assert!(state.peers.get(&peer).is_some(), "the peer is still known");
    }
}
