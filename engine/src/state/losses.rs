//! Reports peers that become unreachable, and those that return. In a demo network, where dozens of nodes come and go,
//! they are only counted: its own view shows them.

use super::{State, Status, notices::What};
use crate::dht::{Change, Direction, Failure, Multiaddr, PeerId, RoutingChange, Timestamp};

impl State {
    pub(super) fn dial_failed(&mut self, peer: PeerId, failure: &Failure, now: Timestamp) -> bool {
        let is_lost = self.is_loss(&peer, failure);
        // A firewall is reported once, however many peers and dials it affects.
        let may_reveal_firewall = self.mdns.peers.contains_key(&peer) && self.firewall_diagnosis().is_none();
        let has_changed = self.peers.dial_failed(peer, failure.clone(), is_lost.then_some(now));
        if may_reveal_firewall
            && self.reports_losses()
            && let Some(diagnosis) = self.firewall_diagnosis()
        {
            self.notices.add(What::Bad(diagnosis.to_string()), now);
        }
        if is_lost {
            self.requests.pulse.now(now).lost += 1;
            if self.reports_losses() {
                self.notices.add(What::Lost { peers: vec![self.with_address(peer)], failure: failure.clone() }, now);
                self.note_entry(peer, Change::Lost, now);
            }
        }
        has_changed
    }

    pub(super) fn connected(&mut self, peer: PeerId, direction: Direction, at: Multiaddr, now: Timestamp) -> bool {
        let was_lost = self.peers.get(&peer).is_some_and(|known| known.lost.is_some());
        // the port of an incoming connection leads nowhere
        let place = if direction == Direction::Out { at.clone() } else { at.iter().take(1).collect() };
        let has_changed = self.peers.connected(peer, direction, at, now);
        if was_lost && self.reports_losses() {
            self.notices.add(What::Back { peers: vec![(peer, Some(place))] }, now);
            self.note_entry(peer, Change::Back, now);
        }
        has_changed
    }

    /// Records a change to an entry of the routing table that kad itself leaves as it is.
    fn note_entry(&mut self, peer: PeerId, change: Change, now: Timestamp) {
        if let Some(cpl) = self.buckets.bucket_of(&peer).map(|bucket| bucket.cpl) {
            self.changes.note(&RoutingChange { peer, cpl, change, cause: None }, now);
        }
    }

    /// Returns whether the loss of a peer was reported at this time.
    pub fn has_lost(&self, peer: &PeerId, at: Timestamp) -> bool {
        self.reports_losses() && self.peers.get(peer).is_some_and(|known| known.lost == Some(at))
    }

    fn reports_losses(&self) -> bool {
        !self.session.is_demo()
    }

    /// Returns whether a failed dial means that a peer is lost: it was seen before, other peers rely on it, and it was
    /// dialed.
    fn is_loss(&self, peer: &PeerId, failure: &Failure) -> bool {
        let is_in_table = || self.buckets.bucket_of(peer).is_some();
        failure.was_tried()
            && self.peers.get(peer).is_some_and(|known| {
                let was_there = known.seen.is_some() && known.lost.is_none() && known.status != Status::Connected;
                was_there && (known.server == Some(true) || is_in_table())
            })
    }

    fn with_address(&self, peer: PeerId) -> (PeerId, Option<Multiaddr>) {
        (peer, self.peers.get(&peer).and_then(|known| known.addresses.first().cloned()))
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;
    use crate::dht::{Bucket, Entry, Event, NodeEvent, PROTOCOL, SessionInfo};

    fn at(seconds: u64) -> Timestamp {
        Timestamp::from(Duration::from_secs(seconds))
    }

    /// Returns a node that knows these servers, each connected once before.
    fn node(nodes: usize, servers: &[PeerId]) -> State {
        let session = SessionInfo { nodes, ..SessionInfo::of(PeerId::random()) };
        let mut state = State::new(session);
        for peer in servers {
            let address: Multiaddr = "/ip4/10.0.0.5/tcp/4001".parse().expect("a multiaddr");
            let (agent, protocols, addresses) = (String::new(), vec![PROTOCOL.to_owned()], Vec::new());
            for event in [
                Event::Node(NodeEvent::Connected { peer: *peer, direction: Direction::Out, address }),
                Event::Node(NodeEvent::Identified { peer: *peer, agent, protocols, addresses }),
                Event::Node(NodeEvent::Disconnected { peer: *peer, failure: Failure::ClosedThere }),
            ] {
                state.apply(&event, at(1));
            }
        }
        state
    }

    fn said(state: &State) -> Vec<String> {
        state.notices.newest_first().map(|notice| notice.what.said()).collect()
    }

    #[test]
    fn lost_peer_is_reported_once_and_its_return() {
        let peer = PeerId::random();
        let mut state = node(0, &[peer]);
        let fails = Event::Node(NodeEvent::DialFailed { peer, failure: Failure::Refused });
        for seconds in [2, 30] {
            state.apply(&fails, at(seconds));
        }
        assert!(state.has_lost(&peer, at(2)));
        let [lost] = &said(&state)[..] else { panic!("{:?}", said(&state)) };
        assert!(lost.contains("/ip4/10.0.0.5/tcp/4001") && lost.contains("refused"), "{lost}");
        let address = Multiaddr::empty();
        state.apply(&Event::Node(NodeEvent::Connected { peer, direction: Direction::In, address }), at(40));
        assert!(said(&state)[0].contains("is back"), "{:?}", said(&state));
        let lost = state.requests.pulse.last(at(40), 10).flatten().map(|pulse| pulse.lost).sum::<u32>();
        assert_eq!(lost, 1);
    }

    #[test]
    fn changes_include_lost_entries() {
        let peer = PeerId::random();
        let mut state = node(0, &[peer]);
        let entries = vec![Entry { peer, connected: false }];
        let buckets = vec![Bucket { cpl: 3, entries, pending: false }];
        state.apply(&Event::Node(NodeEvent::RoutingTable { buckets }), at(1));
        state.apply(&Event::Node(NodeEvent::DialFailed { peer, failure: Failure::Refused }), at(2));
        state.apply(
            &Event::Node(NodeEvent::Connected { peer, direction: Direction::In, address: Multiaddr::empty() }),
            at(3),
        );
        let changes: Vec<Change> = state.changes.newest_first(at(3), None).map(|(_, what)| what.change).collect();
        assert_eq!(changes, [Change::Back, Change::Lost]);
    }

    #[test]
    fn peers_lost_together_are_one_notice() {
        let peers: Vec<PeerId> = (0..20).map(|_| PeerId::random()).collect();
        let mut state = node(0, &peers);
        for peer in &peers {
            state.apply(&Event::Node(NodeEvent::DialFailed { peer: *peer, failure: Failure::Unreachable }), at(2));
        }
        let [lost] = &said(&state)[..] else { panic!("{:?}", said(&state)) };
        assert!(lost.contains("20 peers"), "{lost}");
    }

    #[test]
    fn churn_of_a_demo_network_is_only_counted() {
        let peer = PeerId::random();
        let mut state = node(200, &[peer]);
        state.apply(&Event::Node(NodeEvent::DialFailed { peer, failure: Failure::NoListener }), at(2));
        assert!(said(&state).is_empty() && !state.has_lost(&peer, at(2)));
        assert_eq!(state.requests.pulse.now(at(2)).lost, 1);
    }

    #[test]
    fn peer_that_never_answered_is_no_loss() {
        let (client, stranger) = (PeerId::random(), PeerId::random());
        let mut state = node(0, &[]);
        let address = Multiaddr::empty();
        state.apply(&Event::Node(NodeEvent::Connected { peer: client, direction: Direction::In, address }), at(1));
        state.apply(&Event::Node(NodeEvent::Disconnected { peer: client, failure: Failure::ClosedThere }), at(1));
        state.apply(
            &Event::Node(NodeEvent::PeerDiscovered {
                peer: stranger,
                via: crate::dht::Via::Kad,
                addresses: Vec::new(),
            }),
            at(1),
        );
        for peer in [client, stranger] {
            state.apply(&Event::Node(NodeEvent::DialFailed { peer, failure: Failure::Refused }), at(2));
        }
        assert!(said(&state).is_empty(), "{:?}", said(&state));
    }

    #[test]
    fn peer_that_was_not_dialed_is_no_loss() {
        let peer = PeerId::random();
        let mut state = node(0, &[peer]);
        for failure in [Failure::NameServers, Failure::LinkLocal, Failure::NoTransport(Vec::new())] {
            state.apply(&Event::Node(NodeEvent::DialFailed { peer, failure }), at(2));
        }
        assert!(said(&state).is_empty(), "{:?}", said(&state));
    }
}
