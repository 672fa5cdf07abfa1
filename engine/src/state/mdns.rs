//! Results of mDNS: interfaces, announced peers and ignored messages.

use std::{
    collections::{BTreeMap, VecDeque},
    net::IpAddr,
};

use crate::dht::{Announcement, Ignored, Interface, MdnsReport, PeerId, Timestamp, Unusable};

pub const OFF: &str = "mDNS is off: start without --no-mdns, or run a demo network with --tcp --mdns.";
pub const INACTIVE: &str = "mDNS is not active on any interface so far. It starts within seconds, unless this \
    machine has no IPv4 address except loopback. The notices report problems.";

/// Ignored messages kept: the latest per sender and reason.
const MAX_IGNORED: usize = 20;

#[derive(Clone, Debug, Default)]
pub struct Mdns {
    /// The interfaces on which it listens.
    pub interfaces: Vec<Interface>,
    /// Announced peers, including those that have expired recently.
    pub peers: BTreeMap<PeerId, Heard>,
    /// Ignored messages and when they last arrived, latest first.
    pub ignored: VecDeque<(Ignored, Timestamp)>,
    /// When the latest report arrived. This node's own queries cause one every 15 seconds.
    pub reported_at: Timestamp,
}

/// A peer's latest announcement.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub struct Heard {
    /// The sender's address.
    pub from: IpAddr,
    pub at: Timestamp,
    /// When the announcement expires.
    pub lapses: Timestamp,
    /// Why none of its addresses can be dialed, if so.
    pub unusable: Option<Unusable>,
}

impl Mdns {
    pub(super) fn reported(&mut self, report: &MdnsReport, now: Timestamp) {
        self.reported_at = now;
        self.interfaces.clone_from(&report.interfaces);
        for announced in &report.announcements {
            let (from, unusable) = (announced.from, announced.unusable);
            let heard = Heard { from, at: now.before(announced.ago), lapses: now.after(announced.lapses_in), unusable };
            self.peers.insert(announced.peer, heard);
        }
        for ignored in &report.ignored {
            self.ignored.retain(|(known, _)| known != ignored);
            self.ignored.push_front((ignored.clone(), now));
            self.ignored.truncate(MAX_IGNORED);
        }
    }

    /// Returns a report with everything known now.
    pub fn report(&self, now: Timestamp) -> MdnsReport {
        let announcement = |(peer, heard): (&PeerId, &Heard)| Announcement {
            peer: *peer,
            from: heard.from,
            ago: now.since(heard.at),
            lapses_in: heard.lapses.since(now),
            unusable: heard.unusable,
        };
        MdnsReport {
            interfaces: self.interfaces.clone(),
            announcements: self.peers.iter().map(announcement).collect(),
            ignored: self.ignored.iter().rev().map(|(ignored, _)| ignored.clone()).collect(),
        }
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::{
        dht::{Event, NodeEvent, SessionInfo, Via},
        state::State,
    };

    /// Returns a node that knows a peer announced for a minute, and that peer.
    fn heard() -> (State, PeerId) {
        let (mut state, peer) = (State::new(SessionInfo::of(PeerId::random())), PeerId::random());
        let from = IpAddr::from([10, 0, 0, 9]);
        let (ago, lapses_in) = (Duration::from_secs(1), Duration::from_secs(60));
        let announcements = vec![Announcement { peer, from, ago, lapses_in, unusable: None }];
        let ignored = vec![Ignored { from, peer: None, reason: Unusable::NoTxt }];
        state.apply(
            &Event::Node(NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: Vec::new() }),
            Timestamp(5_000_000),
        );
        let report = MdnsReport { interfaces: Vec::new(), announcements, ignored };
        state.apply(&Event::Mdns(report), Timestamp(6_000_000));
        (state, peer)
    }

    #[test]
    fn report_restores_what_is_known() {
        let (state, peer) = heard();
        let now = Timestamp(36_000_000);
        let report = state.mdns.report(now);
        let announced = &report.announcements[0];
        assert_eq!((announced.peer, announced.ago.as_secs(), announced.lapses_in.as_secs()), (peer, 31, 30));
        let mut again = Mdns::default();
        again.reported(&report, now);
        assert_eq!((again.peers, again.ignored.len()), (state.mdns.peers, 1));
    }

    #[test]
    fn expired_peer_is_marked_and_forgotten_one_removed() {
        let (mut state, peer) = heard();
        state.apply(&Event::PeerExpired { peer }, Timestamp(66_000_000));
        assert!(state.peers.get(&peer).is_some_and(|peer| peer.lapsed) && state.mdns.peers.contains_key(&peer));
        state.apply(&Event::PeerForgotten { peer }, Timestamp(126_000_000));
        assert!(state.peers.get(&peer).is_none() && state.mdns.peers.is_empty());
    }

    #[test]
    fn announcements_are_cleared_when_node_is_selected() {
        let (mut state, peer) = heard();
        let looking = Event::Looking { name: "n0".to_owned(), peer: state.session.peer };
        state.apply(&looking, Timestamp(9_000_000));
        assert_eq!((state.mdns.peers.len(), state.peers.announced_count()), (0, 0));
        assert!(state.peers.get(&peer).is_some(), "the peer is still known");
    }
}
