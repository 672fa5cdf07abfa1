//! Reports peers that join, fall silent, become unreachable or come back.
//!
//! In a demo network, losses are only counted. Dozens of nodes come and go there, and the network view shows them.

use std::time::Duration;

use crate::{
    dht::{
        Change, ChangeCause, Direction, Failure, MAX_SMALL_NETWORK, Multiaddr, PeerId, Phase, RoutingChange, Rpc,
        RpcKind, Timestamp, Via, short_id,
    },
    state::{
        Lookup, Peer, PeerStatus, State,
        log::TurnoverKind,
        notices::{NoticeKind, Tone},
        peers::{LEFT, is_goodbye},
    },
};

/// A newcomer on the local network has announced and identified itself this soon after it has connected.
const JOIN_TIME: Duration = Duration::from_secs(10);

impl State {
    /// A peer that has said goodbye is lost at once, because it is no longer in the routing table and is not dialed.
    pub(in crate::state) fn on_disconnected(&mut self, peer: PeerId, failure: &Failure, now: Timestamp) -> bool {
        let has_changed = self.peers.on_disconnected(peer, failure.clone(), now);
        if self.reports_losses() && self.peers.take_goodbye(peer, failure, &self.session.protocol, now) {
            self.record_turnover(peer, TurnoverKind::Left, now);
            self.routing_changes.on_left(peer);
            self.on_dial_failed(peer, &Failure::Other(LEFT.to_owned()), now);
        }
        let may_be_visitor = self.session.program.is_none() && !failure.is_confinement();
        if self.reports_losses() && may_be_visitor && self.peers.hide_if_visitor(peer, now) {
            self.log.forget_visit(peer);
            self.notices.forget_visit(peer);
            self.peak_table_size = self.peak_table_size.saturating_sub(1).max(self.buckets.entry_count());
        }
        if self.peers.get(&peer).is_some_and(Peer::is_temporary) {
            self.log.mark_as_temporary(&peer);
        }
        self.peers.remove_if_temporary(peer);
        has_changed
    }

    pub(in crate::state) fn on_dial_failed(&mut self, peer: PeerId, failure: &Failure, now: Timestamp) -> bool {
        let is_lost = self.is_loss(&peer, failure);
        // A firewall is reported only once, however many peers and dials it affects.
        let may_reveal_firewall = self.mdns.announcements.contains_key(&peer) && self.firewall_diagnosis().is_none();
        let has_changed = self.peers.on_dial_failed(peer, failure.clone(), is_lost, now);

        if may_reveal_firewall
            && self.reports_losses()
            && let Some(diagnosis) = self.firewall_diagnosis()
        {
            self.notices.add(NoticeKind::Problem(diagnosis.to_string()), now);
        }

        if matches!(failure, Failure::PeerAway | Failure::PeerLocalOnly) {
            self.report_refusal(now);
        }
        if is_lost {
            self.requests.activity.current_mut(now).peers_lost += 1;
            if self.reports_losses() {
                self.peers.on_gone(peer, now);
                if !is_goodbye(failure) {
                    self.record_turnover(peer, TurnoverKind::Lost, now);
                }
                let address = self.peers.get(&peer).and_then(|peer| peer.addresses.first().cloned());
                self.notices.add(NoticeKind::PeersLost { peers: vec![(peer, address)], failure: failure.clone() }, now);
                self.record_reachability_change(peer, Change::Lost, now);
            }
        }
        has_changed
    }

    pub(in crate::state) fn on_connected(
        &mut self,
        peer: PeerId,
        direction: Direction,
        address: Multiaddr,
        now: Timestamp,
    ) -> bool {
        let was_lost = self.peers.get(&peer).is_some_and(|peer| peer.lost_at.is_some());
        let has_changed = self.peers.on_connected(peer, direction, address, now);

        if was_lost && self.reports_losses() {
            self.notices.add(NoticeKind::PeersReconnected { peers: vec![(peer, None)] }, now);
            self.record_reachability_change(peer, Change::Back, now);
            if self.record_turnover(peer, TurnoverKind::Back, now) {
                self.peers.mark_as_joined(peer);
            }
        }
        has_changed
    }

    /// A peer has joined if it enters the routing table by coming to this node, instead of being found by a lookup.
    pub(in crate::state) fn detect_join(&mut self, change: &RoutingChange, now: Timestamp) {
        let has_come = matches!(change.cause, Some(ChangeCause::ItConnected | ChangeCause::Announced));
        if change.change == Change::Inserted && has_come {
            self.report_join(change.peer, now);
        }
    }

    /// A server has joined even if its bucket is full, if it is on the local network or has come to a small one. Its
    /// announcement and its identify message arrive in either order.
    pub(in crate::state) fn detect_local_join(&mut self, id: PeerId, now: Timestamp) {
        let Some(peer) = self.peers.get(&id).filter(|peer| peer.status == PeerStatus::Connected) else { return };
        let is_new = peer.connected_at.is_some_and(|at| now.since(at) < JOIN_TIME);
        let has_come = peer.direction == Some(Direction::In)
            && now.since(peer.discovered_at) < JOIN_TIME
            && self.peers.server_count() <= MAX_SMALL_NETWORK;
        if is_new && peer.is_server == Some(true) && (has_come || peer.sources.contains(&Via::Mdns)) {
            self.report_join(id, now);
        }
    }

    fn report_join(&mut self, peer: PeerId, now: Timestamp) {
        if self.reports_losses() && self.peers.mark_as_joined(peer) {
            self.log.on_turnover(peer, TurnoverKind::Joined, now);
        }
    }

    /// Records that a peer has gone or is back, unless it is a stranger that a lookup has met. Returns whether it did.
    fn record_turnover(&mut self, peer: PeerId, kind: TurnoverKind, now: Timestamp) -> bool {
        let is_acquaintance = self.peers.get(&peer).is_some_and(Peer::is_acquaintance);
        if is_acquaintance {
            self.log.on_turnover(peer, kind, now);
        }
        is_acquaintance
    }

    pub(in crate::state) fn on_guest_joined(&mut self, peer: PeerId, now: Timestamp) -> bool {
        self.log.on_turnover(peer, TurnoverKind::Joined, now);
        self.notices.add(NoticeKind::GuestJoined(peer), now)
    }

    pub(in crate::state) fn on_guest_left(&mut self, peer: PeerId, failure: &Failure, now: Timestamp) -> bool {
        self.log.on_turnover(peer, TurnoverKind::Lost, now);
        let text = format!("guest {} left and is unreachable: {failure}", short_id(&peer));
        self.notices.add(NoticeKind::Turnover { tone: Tone::Problem, text }, now)
    }

    /// Makes a peer silent if a request to it has timed out, unless the lookup had already ended without it.
    pub(in crate::state) fn detect_timeout(&mut self, rpc: &Rpc, now: Timestamp) {
        let was_needed = !rpc.late || rpc.kind == RpcKind::PutValue;
        if was_needed && matches!(rpc.phase, Phase::Failed { failure: Failure::TimedOut }) {
            self.peers.on_no_response(rpc.peer, now);
        }
    }

    /// Logs that a peer in the routing table was lost or is back. kad leaves the entry as it is, and reports nothing.
    fn record_reachability_change(&mut self, peer: PeerId, change: Change, now: Timestamp) {
        if let Some(bucket) = self.buckets.bucket_containing(&peer) {
            self.routing_changes.record(&RoutingChange { peer, cpl: bucket.cpl, change, cause: None }, now);
        }
    }

    /// Returns whether the loss of `peer` was reported at exactly the time `at`.
    pub fn reported_loss_at(&self, peer: &PeerId, at: Timestamp) -> bool {
        self.reports_losses() && self.peers.get(peer).is_some_and(|peer| peer.lost_at == Some(at))
    }

    /// Returns the peers that a lookup did not wait for, except for those that had said goodbye.
    pub fn slow_peers(&self, lookup: &Lookup) -> Vec<PeerId> {
        let had_left =
            |id: &PeerId| self.peers.get(id).is_some_and(|peer| peer.has_left() && peer.gone_at <= lookup.ended);
        lookup.left_behind.iter().filter(|peer| !had_left(peer)).copied().collect()
    }

    fn reports_losses(&self) -> bool {
        !self.session.is_demo()
    }

    /// Returns whether a failed dial counts as the loss of a peer. It does if the dial was actually attempted, the peer
    /// used to be reachable, and other peers rely on it as a server.
    fn is_loss(&self, peer_id: &PeerId, failure: &Failure) -> bool {
        let Some(peer) = self.peers.get(peer_id) else { return false };
        let was_reachable = peer.last_seen.is_some() && peer.lost_at.is_none() && peer.status != PeerStatus::Connected;
        let is_server = || peer.is_server == Some(true) || self.buckets.bucket_containing(peer_id).is_some();
        failure.was_tried() && !failure.is_confinement() && was_reachable && is_server()
    }
}

#[cfg(test)]
mod tests {

    use super::*;
    use crate::{
        dht::{Bucket, Entry, NodeEvent, PROTOCOL, SessionInfo, Via},
        event::Event,
        testing::at_secs,
    };

    /// Creates the state of a node that was once connected to each of `servers`. `demo_nodes` is the size of its demo
    /// network, or 0 for a node outside of one.
    fn state_with_servers(demo_nodes: usize, servers: &[PeerId]) -> State {
        let session = SessionInfo { nodes: demo_nodes, ..SessionInfo::new(PeerId::random()) };
        let mut state = State::new(session);
        for &peer in servers {
            let address: Multiaddr = "/ip4/10.0.0.5/tcp/4001".parse().expect("the address should be valid");
            let protocols = vec![PROTOCOL.to_owned()];
            for event in [
                NodeEvent::Connected { peer, direction: Direction::Out, address },
                NodeEvent::Identified { peer, agent: String::new(), protocols, addresses: Vec::new() },
                NodeEvent::Disconnected { peer, failure: Failure::ClosedThere },
            ] {
                state.apply(&Event::Node(event), at_secs(1));
            }
        }
        state
    }

    fn dial_failed(peer: PeerId, failure: Failure) -> Event {
        Event::Node(NodeEvent::DialFailed { peer, failure })
    }

    fn inbound_connection(peer: PeerId) -> Event {
        Event::Node(NodeEvent::Connected { peer, direction: Direction::In, address: Multiaddr::empty() })
    }

    /// Returns the text of each notice, newest first.
    fn notice_texts(state: &State) -> Vec<String> {
        state.notices.newest_first().map(|notice| notice.kind.text()).collect()
    }

    #[track_caller]
    fn assert_no_notices(state: &State) {
        let notices = notice_texts(state);
        assert!(notices.is_empty(), "unexpected notices: {notices:?}");
    }

    #[test]
    fn loss_and_return_are_each_reported_once() {
        let peer = PeerId::random();
        let mut state = state_with_servers(0, &[peer]);

        state.apply(&dial_failed(peer, Failure::Refused), at_secs(2));
        state.apply(&dial_failed(peer, Failure::Refused), at_secs(30));
        assert!(state.reported_loss_at(&peer, at_secs(2)));
        let notices = notice_texts(&state);
        assert_eq!(notices.len(), 1, "{notices:?}");
        assert!(notices[0].contains("/ip4/10.0.0.5/tcp/4001"), "{notices:?}");
        assert!(notices[0].contains("refused"), "{notices:?}");

        state.apply(&inbound_connection(peer), at_secs(40));
        let notices = notice_texts(&state);
        assert!(notices[0].contains("is back"), "{notices:?}");
        let loss_count: u32 =
            state.requests.activity.recent(at_secs(40), 10).flatten().map(|sample| sample.peers_lost).sum();
        assert_eq!(loss_count, 1);
    }

    #[test]
    fn client_is_listed_after_leaving_only_if_it_stayed_a_while() {
        for (seconds, rows) in [(1, 0), (60, 1)] {
            let peer = PeerId::random();
            let mut state = state_with_servers(0, &[]);
            let identified = NodeEvent::Identified {
                peer,
                agent: "client".to_owned(),
                protocols: Vec::new(),
                addresses: Vec::new(),
            };
            state.apply(&inbound_connection(peer), at_secs(0));
            state.apply(&identified.into(), at_secs(0));
            state.apply(&NodeEvent::Disconnected { peer, failure: Failure::ClosedThere }.into(), at_secs(seconds));
            assert_eq!(state.peers.iter().count(), rows, "after {seconds} s");
        }
    }

    #[test]
    fn server_that_turns_into_a_client_has_left_if_it_is_gone_within_20_seconds() {
        let cases =
            [(16, Failure::TimedOut, true), (21, Failure::ClosedThere, false), (1, Failure::Unreachable, false)];
        for (seconds, failure, has_left) in cases {
            let peer = PeerId::random();
            let mut state = state_with_servers(0, &[peer]);
            let client =
                NodeEvent::Identified { peer, agent: String::new(), protocols: Vec::new(), addresses: Vec::new() };
            state.apply(&inbound_connection(peer), at_secs(2));
            state.apply(&client.into(), at_secs(100));
            state.apply(&NodeEvent::Disconnected { peer, failure }.into(), at_secs(100 + seconds));
            assert_eq!(state.peers.get(&peer).is_some_and(Peer::has_left), has_left, "after {seconds} s");
        }
    }

    #[test]
    fn only_the_newest_visitors_are_remembered() {
        let visitors: Vec<PeerId> = (0..5_000).map(|_| PeerId::random()).collect();
        let mut state = state_with_servers(0, &[]);
        for &peer in &visitors {
            state.apply(&inbound_connection(peer), at_secs(1));
            state.apply(&NodeEvent::Disconnected { peer, failure: Failure::ClosedThere }.into(), at_secs(1));
        }
        let remembered: Vec<PeerId> = state.peers.including_hidden().map(|peer| peer.id).collect();
        assert!(remembered == visitors[1_000..], "{} visitors are remembered", remembered.len());
    }

    /// A late viewer has not seen the entry join.
    #[test]
    fn check_of_an_entry_is_not_news() {
        let peer = PeerId::random();
        let mut state = state_with_servers(0, &[peer]);
        let buckets = vec![Bucket { cpl: 3, entries: vec![Entry { peer, connected: false }], pending: false }];
        state.apply(&NodeEvent::RoutingTable { buckets }.into(), at_secs(1));
        state.apply(&NodeEvent::PeerDiscovered { peer, via: Via::Mdns, addresses: Vec::new() }.into(), at_secs(1));

        let protocols = vec![PROTOCOL.to_owned()];
        for event in [
            NodeEvent::Connected { peer, direction: Direction::Out, address: Multiaddr::empty() },
            NodeEvent::Identified { peer, agent: String::new(), protocols, addresses: Vec::new() },
        ] {
            state.apply(&event.into(), at_secs(60));
        }
        assert_eq!(state.log.turnover().next(), None);
    }

    #[test]
    fn routing_changes_include_lost_entries() {
        let peer = PeerId::random();
        let mut state = state_with_servers(0, &[peer]);
        let entries = vec![Entry { peer, connected: false }];
        let buckets = vec![Bucket { cpl: 3, entries, pending: false }];

        state.apply(&Event::Node(NodeEvent::RoutingTable { buckets }), at_secs(1));
        state.apply(&dial_failed(peer, Failure::Refused), at_secs(2));
        state.apply(&inbound_connection(peer), at_secs(3));

        let changes: Vec<Change> =
            state.routing_changes.newest_first(at_secs(3), None).map(|(_, entry)| entry.change).collect();
        assert_eq!(changes, [Change::Back, Change::Lost]);
    }

    #[test]
    fn peers_lost_together_share_one_notice() {
        let peers: Vec<PeerId> = (0..20).map(|_| PeerId::random()).collect();
        let mut state = state_with_servers(0, &peers);

        for &peer in &peers {
            state.apply(&dial_failed(peer, Failure::Unreachable), at_secs(2));
        }

        let notices = notice_texts(&state);
        assert_eq!(notices.len(), 1, "{notices:?}");
        assert!(notices[0].contains("20 peers"), "{notices:?}");
    }

    #[test]
    fn churn_in_demo_network_is_only_counted() {
        let peer = PeerId::random();
        let mut state = state_with_servers(200, &[peer]);

        state.apply(&dial_failed(peer, Failure::NoListener), at_secs(2));

        assert_no_notices(&state);
        assert!(!state.reported_loss_at(&peer, at_secs(2)));
        assert_eq!(state.requests.activity.current_mut(at_secs(2)).peers_lost, 1);
    }

    #[test]
    fn peer_that_never_responded_is_not_lost() {
        let client = PeerId::random();
        let never_connected = PeerId::random();
        let mut state = state_with_servers(0, &[]);
        state.apply(&inbound_connection(client), at_secs(1));
        state.apply(&Event::Node(NodeEvent::Disconnected { peer: client, failure: Failure::ClosedThere }), at_secs(1));
        let discovered = NodeEvent::PeerDiscovered { peer: never_connected, via: Via::Kad, addresses: Vec::new() };
        state.apply(&Event::Node(discovered), at_secs(1));

        for peer in [client, never_connected] {
            state.apply(&dial_failed(peer, Failure::Refused), at_secs(2));
        }

        assert_no_notices(&state);
    }

    #[test]
    fn peer_that_was_not_dialed_is_not_lost() {
        let peer = PeerId::random();
        let mut state = state_with_servers(0, &[peer]);

        for failure in [Failure::NameServers, Failure::LinkLocal, Failure::NoTransport(Vec::new())] {
            state.apply(&dial_failed(peer, failure), at_secs(2));
        }

        assert_no_notices(&state);
    }
}
