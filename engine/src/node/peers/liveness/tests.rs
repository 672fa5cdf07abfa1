use std::collections::HashSet;

use super::*;
use crate::testing::peer;

const SMALL_TABLE: u8 = 20;
const LARGE_TABLE: u8 = 100;

#[derive(Default)]
struct FakeTable {
    entries: Vec<PeerId>,
    connected: HashSet<PeerId>,
    is_offline: bool,
    is_paused: bool,
}

impl Table for FakeTable {
    fn peers(&mut self) -> Vec<PeerId> {
        self.entries.clone()
    }

    fn is_worth_dialing(&mut self, peer: &PeerId) -> bool {
        self.entries.contains(peer) && !self.connected.contains(peer) && !self.is_offline
    }

    fn is_cut_off(&mut self) -> bool {
        self.is_offline
    }

    fn is_paused(&self) -> bool {
        self.is_paused
    }

    fn is_large(&mut self) -> bool {
        is_large(self.entries.len())
    }
}

/// A node with its own clock, whose entries are `peer(1)`, `peer(2)` and so on. `peer(0)` is outside the table.
struct Node {
    liveness: Liveness,
    table: FakeTable,
    now: Instant,
}

impl Node {
    fn with_entries(count: u8) -> Self {
        let now = Instant::now();
        let table = FakeTable { entries: (1..=count).map(peer).collect(), ..FakeTable::default() };
        Self { liveness: Liveness::new(fastrand::Rng::with_seed(1), now), table, now }
    }

    fn poll(&mut self) -> Vec<Action> {
        let actions = self.liveness.poll(&mut self.table, self.now);
        for action in &actions {
            if let Action::Evict(evicted, _) = action {
                self.table.entries.retain(|entry| entry != evicted);
            }
        }
        actions
    }

    fn wait(&mut self, seconds: u64) -> Vec<Action> {
        let mut actions = Vec::new();
        for _ in 0..seconds {
            self.now += Duration::from_secs(1);
            actions.extend(self.poll());
        }
        actions
    }

    fn hear_from(&mut self, number: u8) -> Vec<Action> {
        self.liveness.on_response(peer(number), self.now);
        self.poll()
    }

    fn fail(&mut self, number: u8, failure: Failure) -> Vec<Action> {
        self.liveness.on_dial_failed(failed_dial(number, failure), self.now);
        self.poll()
    }

    fn fail_second_dial(&mut self, number: u8) -> Vec<Action> {
        let dial = FailedDial { is_second: true, ..failed_dial(number, Failure::TimedOut) };
        self.liveness.on_dial_failed(dial, self.now);
        self.poll()
    }

    fn request_rejoin(&mut self) -> Vec<Action> {
        self.liveness.rejoin.request();
        self.poll()
    }

    fn open_connection(&mut self) -> Vec<Action> {
        self.liveness.rejoin.on_dial_succeeded();
        self.hear_from(0)
    }
}

fn failed_dial(number: u8, failure: Failure) -> FailedDial {
    FailedDial { peer: peer(number), failure: Some(failure), addresses: Vec::new(), is_second: false }
}

fn checks(numbers: impl IntoIterator<Item = u8>) -> Vec<Action> {
    numbers.into_iter().map(|number| Action::Check(peer(number), Vec::new())).collect()
}

fn eviction(number: u8) -> Vec<Action> {
    vec![Action::Evict(peer(number), Vec::new())]
}

fn second_dial(number: u8) -> Vec<Action> {
    vec![Action::DialAgain(peer(number), Vec::new())]
}

#[test]
fn large_table_is_checked_every_15_to_25_seconds() {
    let mut node = Node::with_entries(SMALL_TABLE + 1);
    let times: Vec<u64> = (1..=3_600).filter(|_| !node.wait(1).is_empty()).collect();
    let gaps: HashSet<u64> = times.windows(2).map(|pair| pair[1] - pair[0]).collect();
    assert!(gaps.iter().all(|gap| (15..=25).contains(gap)), "{gaps:?}");
    assert!(gaps.len() > 5, "the interval should vary: {gaps:?}");
}

#[test]
fn small_paused_and_offline_tables_get_no_routine_checks() {
    let mut paused = Node::with_entries(LARGE_TABLE);
    paused.table.is_paused = true;
    let mut offline = Node::with_entries(LARGE_TABLE);
    offline.table.is_offline = true;

    for mut node in [Node::with_entries(SMALL_TABLE), paused, offline] {
        assert_eq!(node.wait(600), []);
    }
}

#[test]
fn check_goes_to_the_stalest_unconnected_entry() {
    let mut node = Node::with_entries(LARGE_TABLE);
    node.table.is_paused = true;
    for number in (1..=LARGE_TABLE).rev() {
        node.hear_from(number);
        node.wait(1);
    }
    node.table.is_paused = false;
    node.table.connected.insert(peer(LARGE_TABLE));
    node.fail(LARGE_TABLE - 1, Failure::ClosedThere);

    assert_eq!(node.wait(50)[..2], checks([LARGE_TABLE - 2, LARGE_TABLE - 3]));
}

#[test]
fn closed_port_earns_three_checks_after_the_next_response() {
    for size in [SMALL_TABLE, LARGE_TABLE] {
        let mut node = Node::with_entries(size);
        node.hear_from(0);
        assert_eq!(node.fail(1, Failure::Refused), eviction(1));
        assert_eq!(node.wait(10), []);
        assert_eq!(node.hear_from(0), checks(2..=4));
        assert_eq!(node.hear_from(0), []);
    }
}

#[test]
fn checks_lapse_if_no_entry_is_stale() {
    let mut node = Node::with_entries(3);
    node.hear_from(2);
    node.fail(3, Failure::ClosedThere);
    node.wait(29);
    assert_eq!(node.fail(1, Failure::Refused), eviction(1));
    assert_eq!(node.hear_from(0), []);

    node.wait(60);
    assert_eq!(node.hear_from(0), []);
}

#[test]
fn closed_port_needs_a_recent_response_from_another_peer() {
    let mut node = Node::with_entries(SMALL_TABLE);
    assert_eq!(node.fail(1, Failure::Refused), [], "no other peer was ever reached");
    node.hear_from(0);
    assert_eq!(node.fail(1, Failure::ClosedThere), [], "the peer is alive, but busy");

    node.wait(60);
    assert_eq!(node.fail(1, Failure::Refused), [], "the last response is too old");
    node.hear_from(1);
    assert_eq!(node.fail(1, Failure::Refused), [], "a response from the same peer is no evidence");
}

#[test]
fn small_table_evicts_a_silent_entry_at_the_next_response() {
    let mut node = Node::with_entries(SMALL_TABLE);
    node.hear_from(0);
    assert_eq!(node.fail(1, Failure::TimedOut), [], "the network may have gone down");
    assert_eq!(node.hear_from(0), [eviction(1), checks(2..=4)].concat());

    node.fail(2, Failure::TimedOut);
    node.wait(60);
    assert_eq!(node.hear_from(0), [], "this machine was offline");

    node.fail(3, Failure::Unreachable);
    node.liveness.on_interfaces_changed();
    assert_eq!(node.hear_from(0), []);
}

#[test]
fn large_table_evicts_a_silent_entry_after_a_second_dial() {
    let mut node = Node::with_entries(LARGE_TABLE);
    node.fail(1, Failure::TimedOut);
    assert_eq!(node.hear_from(0), [second_dial(1), checks(2..=4)].concat());

    assert_eq!(node.fail_second_dial(1), [], "the network may have gone down again");
    node.fail(1, Failure::TimedOut);
    assert_eq!(node.hear_from(0), [eviction(1), checks(5..=7)].concat());
}

#[test]
fn dial_from_the_outage_does_not_count_as_the_second() {
    let mut node = Node::with_entries(LARGE_TABLE);
    node.fail(1, Failure::TimedOut);
    node.hear_from(0);
    node.fail(1, Failure::TimedOut);
    assert_eq!(node.hear_from(0)[..1], second_dial(1));
}

#[test]
fn failed_addresses_are_dialed_until_the_peer_responds() {
    let address = |text: &str| text.parse::<Multiaddr>().expect("a multiaddr");
    let docker = address("/ip4/172.17.0.1/tcp/4001");
    let both = vec![docker.clone(), address("/ip4/10.0.0.5/tcp/4001")];
    let mut node = Node::with_entries(LARGE_TABLE);
    node.table.connected = (2..=LARGE_TABLE).map(peer).collect();
    for addresses in [both.clone(), vec![docker]] {
        node.liveness.on_dial_failed(FailedDial { addresses, ..failed_dial(1, Failure::Unreachable) }, node.now);
    }

    assert_eq!(node.hear_from(0), [Action::DialAgain(peer(1), both.clone())]);
    assert_eq!(node.wait(55), [Action::Check(peer(1), both)]);
    node.hear_from(1);
    assert_eq!(node.wait(55), checks([1]));
}

#[test]
fn large_table_rejoins_once_it_has_opened_a_connection() {
    let mut node = Node::with_entries(LARGE_TABLE);
    node.open_connection();
    assert_eq!(node.request_rejoin(), checks(1..=3));
    assert_eq!(node.request_rejoin(), []);
    assert_eq!(node.hear_from(0), [], "an open connection may respond late");
    assert!(!node.wait(600).contains(&Action::Rejoin));

    assert_eq!(node.open_connection(), [Action::Rejoin]);
    assert!(!node.wait(600).contains(&Action::Rejoin));
}

#[test]
fn at_most_one_rejoin_starts_per_minute() {
    for size in [SMALL_TABLE, LARGE_TABLE] {
        let mut node = Node::with_entries(size);
        assert!([node.request_rejoin(), node.open_connection()].concat().contains(&Action::Rejoin));
        assert!(![node.request_rejoin(), node.open_connection(), node.wait(59)].concat().contains(&Action::Rejoin));
        assert!(node.wait(1).contains(&Action::Rejoin));
    }
}

#[test]
fn small_table_rejoins_as_soon_as_it_is_online_and_running() {
    let mut node = Node::with_entries(SMALL_TABLE);
    node.table.is_offline = true;
    assert_eq!(node.request_rejoin(), []);
    node.table.is_offline = false;
    node.table.is_paused = true;
    assert_eq!(node.poll(), []);
    node.table.is_paused = false;
    assert_eq!(node.poll(), [Action::Rejoin]);
}

#[test]
fn small_table_rejoins_again_for_a_new_address_if_it_has_reached_nobody() {
    let mut node = Node::with_entries(SMALL_TABLE);
    node.liveness.rejoin.on_address_change(true);
    assert_eq!(node.poll(), [], "no address was lost");
    node.liveness.rejoin.on_address_change(false);
    assert_eq!(node.poll(), [Action::Rejoin]);

    node.liveness.rejoin.on_finished(0);
    node.liveness.rejoin.on_address_change(true);
    assert_eq!(node.poll(), [Action::Rejoin]);
}

#[test]
fn query_that_mostly_fails_requests_a_rejoin_in_a_large_table() {
    let cases = [
        (LARGE_TABLE, 2, 10, true),
        (LARGE_TABLE, 0, 9, false),
        (LARGE_TABLE, 3, 12, false),
        (LARGE_TABLE, 3, 13, true),
        (SMALL_TABLE, 0, 20, false),
    ];
    for (size, responses, failures, rejoins) in cases {
        let mut node = Node::with_entries(size);
        node.liveness.rejoin.on_query_finished(responses, failures, size.into());
        let actions = [node.poll(), node.open_connection()].concat();
        assert_eq!(actions.contains(&Action::Rejoin), rejoins, "{responses} responses and {failures} failures");
    }
}
