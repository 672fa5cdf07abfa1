//! Plays lookups among near peers and one other, without a network.

use libp2p::{
    kad::{self, store::MemoryStore},
    swarm::ConnectionId,
};

use super::*;
use crate::dht::Position;
use crate::testing::{outbound_rpc, peer};
use Ending::{Complete, LeftBehindAt};

const SENT: Phase = Phase::Asked { after_dial: false };
const RESPONDED: Phase = Phase::Answered { closer: Vec::new(), unroutable: 0 };
/// The response time of a peer that is asleep, in milliseconds.
const NO_RESPONSE: u64 = 60_000;

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
enum Ending {
    Complete,
    /// The lookup ended without the peer after this many milliseconds.
    LeftBehindAt(u128),
}

struct Scenario {
    pacer: Pacer,
    round_trips: RoundTrips,
    id: QueryId,
    now: Instant,
}

impl Scenario {
    /// `pings` are the round trips of peer 1 in milliseconds. Peers 2 and 3 are near.
    fn new(slow_after: SlowAfter, alpha: usize, pings: &[u64]) -> Self {
        let mut round_trips = RoundTrips::default();
        for &millis in pings {
            round_trips.add_sample(peer(1), ConnectionId::new_unchecked(1), Duration::from_millis(millis));
        }
        let id = kad::Behaviour::new(peer(0), MemoryStore::new(peer(0))).get_closest_peers(peer(0));
        Self { pacer: Pacer::new(slow_after, alpha, true), round_trips, id, now: Instant::now() }
    }

    fn rpc(&mut self, peer: PeerId, phase: Phase) {
        let kind = RpcKind::FindNode;
        let rpc = outbound_rpc(None, kind, peer, phase);
        self.pacer.on_rpc(self.id, &rpc, self.now);
    }

    /// Starts a lookup, and lets the near peers respond.
    fn start(&mut self, known: &[PeerId], first_phase: Phase) {
        self.pacer.on_phase_started(self.id);
        self.pacer.allow_early_end(self.id, EarlyEnd::new(peer(0), &Key::new("a"), 20, Goal::AnyPeer, known));
        self.rpc(peer(1), first_phase);
        for near in [peer(2), peer(3)] {
            self.rpc(near, SENT);
            self.rpc(near, RESPONDED);
        }
    }

    /// Advances to the next actions. Returns none if `limit` comes first.
    fn next_actions(&mut self, limit: Instant) -> Vec<Action> {
        loop {
            let Decisions { actions, next_poll } = self.pacer.poll(&self.round_trips, self.now);
            if !actions.is_empty() || self.now == limit {
                return actions.into_iter().map(|(_, action)| action).collect();
            }
            self.now = next_poll.map_or(limit, |next| next.min(limit));
        }
    }

    fn look_up(&mut self, first_phase: Phase, response_millis: u64) -> Ending {
        let started_at = self.now;
        self.start(&[], first_phase);
        let actions = self.next_actions(started_at + Duration::from_millis(response_millis));
        if response_millis != NO_RESPONSE {
            self.pacer.on_heard(&peer(1));
        }
        if actions.is_empty() {
            self.rpc(peer(1), RESPONDED);
            return Complete;
        }
        assert_eq!(actions, [Action::ReportSlow(peer(1)), Action::End { left_behind: vec![peer(1)] }]);
        LeftBehindAt((self.now - started_at).as_millis())
    }
}

#[test]
fn lookup_waits_as_long_as_the_round_trip_of_its_peer_requires() {
    // Each row has the pings, and then the response time and the ending of consecutive lookups.
    for (name, pings, first_phase, lookups) in [
        ("near", &[1][..], SENT, &[(2, Complete), (900, Complete)][..]),
        ("distant", &[600], SENT, &[(1_200, Complete), (2_300, Complete)]),
        ("distant, with a dial", &[600], Phase::Dialing, &[(3_600, Complete), (NO_RESPONSE, LeftBehindAt(4_800))]),
        ("sleeping", &[1], SENT, &[(NO_RESPONSE, LeftBehindAt(1_000)), (NO_RESPONSE, LeftBehindAt(200))]),
        (
            "waking",
            &[1, 9_000],
            SENT,
            &[(9_000, LeftBehindAt(1_000)), (900, Complete), (NO_RESPONSE, LeftBehindAt(1_000))],
        ),
        ("distant sleeper", &[600], SENT, &[(NO_RESPONSE, LeftBehindAt(2_400)), (NO_RESPONSE, LeftBehindAt(200))]),
        ("distant, waking", &[600, 9_000], SENT, &[(9_000, LeftBehindAt(2_400)), (1_200, Complete)]),
        ("first contact", &[], Phase::Dialing, &[(3_600, LeftBehindAt(1_000))]),
        ("delays its pings", &[19_000], SENT, &[(NO_RESPONSE, LeftBehindAt(8_000))]),
    ] {
        let mut scenario = Scenario::new(SlowAfter::Auto, 3, pings);
        for &(response_millis, expected) in lookups {
            assert_eq!(scenario.look_up(first_phase.clone(), response_millis), expected, "{name}");
        }
    }
}

#[test]
fn fixed_threshold_ignores_the_round_trip() {
    let mut scenario = Scenario::new(SlowAfter::Fixed(Duration::from_millis(500)), 3, &[600]);
    assert_eq!(scenario.look_up(SENT, 1_200), LeftBehindAt(500));
}

#[test]
fn distant_peer_does_not_hold_up_the_next_request() {
    let mut scenario = Scenario::new(SlowAfter::Auto, 1, &[600]);
    let started_at = scenario.now;
    scenario.start(&[peer(4)], SENT);

    let actions = scenario.next_actions(started_at + PEER_TIMEOUT);
    assert_eq!(actions, [Action::SendAhead { peer: peer(4), kind: RpcKind::FindNode }]);
    assert_eq!(scenario.now - started_at, Duration::from_millis(200));
}

#[test]
fn last_candidates_are_dialed_once_the_closest_stop_changing() {
    let key = Key::new("a");
    let mut peers: Vec<PeerId> = (1..=5).map(peer).collect();
    peers.sort_by_key(|peer| Position::from_peer(peer).distance(&key.position()));
    let mut scenario = Scenario::new(SlowAfter::Auto, 1, &[]);
    scenario.pacer.on_phase_started(scenario.id);
    scenario.pacer.allow_early_end(scenario.id, EarlyEnd::new(peer(0), &key, 3, Goal::AnyPeer, &peers[1..]));
    let mut exchange = |asked: PeerId, closer: Vec<PeerId>| {
        let mut response = RESPONDED;
        if let Phase::Answered { closer: returned, .. } = &mut response {
            *returned = closer;
        }
        scenario.rpc(asked, SENT);
        scenario.rpc(asked, response);
        scenario.next_actions(scenario.now)
    };

    assert_eq!(exchange(peers[1], vec![peers[0]]), []);
    assert_eq!(exchange(peers[0], vec![peers[4]]), [Action::DialEarly(peers[2])]);
    assert_eq!(exchange(peers[4], Vec::new()), []);
}
