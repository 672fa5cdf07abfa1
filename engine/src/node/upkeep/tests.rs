//! Runs upkeep in a simulated network, through chosen histories and through random ones.

mod histories;
mod machine;
mod network;

use super::{
    PeerKind::{OtherProgram, Versioned},
    *,
};
use crate::{
    dht::{Direction, Version},
    node::version_protocol::{Item, MAX_ITEMS, Offer, Reply, Request},
};
use network::Network;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_hours(1);
/// The time between two changes to the network.
const PAUSE: Duration = Duration::from_secs(8);

fn settings(k: usize, republish_interval: Duration) -> Settings {
    Settings {
        k,
        max_records: 1_024,
        record_rules: RecordRules::Any,
        record_ttl: republish_interval * 3,
        republish_interval,
        replication_interval: republish_interval.min(HOUR),
        reprovide_interval: republish_interval,
        hands_over: true,
    }
}

fn start_with(settings: Settings, kinds: &[PeerKind]) -> Network {
    let mut network = Network::new(settings, 1);
    for kind in kinds {
        network.join(*kind);
    }
    network.run_for(PAUSE);
    network
}

fn start(kinds: &[PeerKind]) -> Network {
    start_with(settings(20, 22 * HOUR), kinds)
}

fn key() -> Key {
    Key::new("key0")
}

fn numbered_keys(count: usize) -> Vec<Key> {
    (0..count).map(|index| Key::new(format!("key{index}"))).collect()
}

impl Network {
    fn update(&mut self, writer: usize, value: &str) {
        self.put(writer, &key(), value);
        self.run_for(PAUSE);
    }

    fn fill(&mut self, count: usize) {
        for key in numbered_keys(count) {
            self.put(0, &key, "value");
        }
        self.run_for(PAUSE);
    }

    fn bring_back(&mut self, index: usize) {
        self.restart(index);
        self.run_for(PAUSE);
    }

    /// Returns what each running node holds, with `-` for nothing.
    fn copies(&mut self) -> Vec<String> {
        self.running().into_iter().map(|node| self.held(node, &key()).unwrap_or_else(|| "-".to_owned())).collect()
    }

    fn warnings(&self) -> Vec<&str> {
        let codes = self.reports.iter().filter_map(|report| match report {
            Report::Warning(warning) => Some(warning.code()),
            _ => None,
        });
        codes.collect()
    }
}

#[test]
fn value_that_arrives_after_a_greeting_is_passed_on() {
    let mut network = start(&[Versioned; 4]);
    network.move_to(0, Some(1));
    network.move_to(1, Some(1));
    network.update(0, "value");
    network.switch_off(0);
    assert_eq!(network.copies(), ["value", "-", "-"]);

    network.switch_off(1);
    network.bridge = Some(2);
    network.move_to(1, Some(1));
    network.run_for(PAUSE);
    assert_eq!(network.copies(), ["value"; 3]);
}

#[test]
fn late_put_does_not_undo_a_later_one() {
    let mut network = start(&[Versioned; 3]);
    network.late_link = Some((0, 2));
    network.update(0, "old");
    network.update(1, "new");
    assert_eq!(network.copies(), ["new"; 3]);
}

#[test]
fn put_goes_above_the_version_of_a_fast_clock_and_each_node_warns_once() {
    let mut network = start(&[Versioned; 2]);
    network.nodes[0].machine.clock += HOUR;
    network.update(0, "old");
    let writer = network.join(Versioned);
    network.update(writer, "new");
    assert_eq!(network.copies(), ["new"; 3]);
    assert_eq!(network.warnings(), ["clocks_differ"; 3]);
}

#[test]
fn publisher_that_yields_to_a_stale_majority_overwrites_no_replica() {
    let mut network = start(&[Versioned, Versioned, OtherProgram]);
    network.update(2, "old");
    network.switch_off(2);
    network.update(0, "new");
    network.switch_off(0);
    network.switch_off(1);
    for node in [2, 0, 1] {
        network.bring_back(node);
    }
    network.run_for(2 * HOUR);
    assert_eq!(network.copies()[1], "new");
}

#[test]
fn publisher_yields_only_to_a_peer_that_held_its_value() {
    let mut network = start(&[Versioned, Versioned, OtherProgram]);
    network.update(2, "stale");
    network.switch_off(2);
    network.update(0, "ours");
    network.switch_off(1);
    network.bring_back(2);
    assert_eq!(network.copies(), ["ours", "stale"]);
    network.run_for(23 * HOUR);
    assert_eq!(network.copies(), ["ours"; 2]);

    network.move_to(0, Some(1));
    network.update(2, "update");
    network.move_to(0, Some(0));
    network.run_for(23 * HOUR);
    assert_eq!(network.copies(), ["update"; 2]);
}

#[test]
fn holder_with_a_fast_clock_does_not_undo_another_programs_update() {
    let mut network = start(&[OtherProgram, Versioned, Versioned]);
    network.nodes[1].machine.clock += HOUR;
    network.update(0, "old");
    network.switch_off(1);
    network.update(0, "new");
    network.switch_off(0);
    network.bring_back(1);
    assert_eq!(network.copies(), ["new"; 2]);
}

#[test]
fn another_program_can_put_an_earlier_value_again() {
    let mut network = start(&[OtherProgram, Versioned, Versioned]);
    network.update(0, "on");
    network.switch_off(1);
    network.update(0, "off");
    network.switch_off(2);
    network.restart(1);
    network.update(0, "on");
    network.switch_off(0);
    network.bring_back(2);
    assert_eq!(network.copies(), ["on"; 2]);
}

#[test]
fn replica_follows_its_publisher_or_two_other_programs() {
    for absent in [&[0][..], &[1, 2]] {
        let mut network = start(&[OtherProgram, OtherProgram, OtherProgram, Versioned]);
        network.update(0, "old");
        network.move_to(3, Some(1));
        network.update(0, "new");
        for node in absent {
            network.switch_off(*node);
        }
        network.move_to(3, Some(0));
        network.run_for(PAUSE);
        assert_eq!(network.held(3, &key()).as_deref(), Some("new"), "without {absent:?}");
    }
}

#[test]
fn only_a_replica_that_was_away_loses_a_tie() {
    for absent in [1, 2] {
        let mut network = start(&[OtherProgram, OtherProgram, Versioned]);
        network.update(0, "old");
        network.switch_off(absent);
        network.update(0, "new");
        network.restart(absent);
        network.switch_off(0);
        network.run_for(PAUSE);
        assert_eq!(network.get(2, &key()).as_deref(), Some("new"), "node {absent} was away");
    }
}

#[test]
fn handover_leaves_room_for_puts_and_evicts_nothing() {
    let mut network = start(&[Versioned; 2]);
    network.fill(100);
    network.settings.max_records = 80;
    let newcomer = network.join(Versioned);
    network.run_for(MINUTE);
    assert_eq!(network.nodes[newcomer].machine.value_count(), 64);
    network.put(0, &Key::new("another"), "value");
    network.run_for(PAUSE);
    assert_eq!(network.nodes[newcomer].machine.value_count(), 65);
}

#[test]
fn old_value_does_not_return_after_a_short_lived_update() {
    let mut network = start(&[Versioned; 3]);
    network.update(0, "old");
    network.switch_off(2);
    network.nodes[0].upkeep.settings.record_ttl = MINUTE;
    network.update(0, "new");
    network.switch_off(0);
    network.run_for(MINUTE);
    network.bring_back(2);
    assert_eq!(network.copies(), ["-"; 2]);
}

#[test]
fn last_replica_does_not_go_to_another_program() {
    let mut network = start(&[Versioned; 2]);
    network.fill(1);
    assert_eq!(network.quit(0), 0);
    network.join(OtherProgram);
    assert_eq!(network.quit(1), 1);
    assert_eq!(network.copies(), ["-"]);
}

#[test]
fn nodes_that_leave_together_do_not_confirm_each_other() {
    let mut network = start(&[Versioned; 2]);
    network.fill(3);
    let node = &mut network.nodes[0];
    let now = node.machine.now;
    node.upkeep.stop(&mut node.machine, now);
    assert_eq!(network.quit(1), 3);
}

#[test]
fn exit_replaces_a_silent_peer_by_the_next_closest() {
    let mut network = start_with(settings(1, 22 * HOUR), &[Versioned; 3]);
    network.fill(20);
    network.late_link = Some((0, 1));
    assert_eq!(network.quit(0), 0);
    assert_eq!(network.nodes[2].machine.value_count(), 20);
}

#[test]
fn values_survive_when_six_of_eight_nodes_quit() {
    let mut network = start_with(settings(3, 22 * HOUR), &[Versioned; 8]);
    network.fill(30);
    for node in 0..6 {
        assert_eq!(network.quit(node), 0);
    }
    assert!(numbered_keys(30).iter().all(|key| network.get(7, key).is_some()));
}

#[test]
fn superseded_publisher_adopts_the_newer_value_instead_of_renewing() {
    let mut network = start_with(settings(3, MINUTE), &[Versioned; 8]);
    network.update(0, "old");
    network.switch_off(0);
    network.update(1, "new");
    network.run_for(MINUTE * 2);
    network.bring_back(0);
    assert_eq!(network.nodes[0].machine.renewals.len(), 0);
    assert_eq!(network.held(0, &key()).as_deref(), Some("new"));
}

#[test]
fn join_takes_few_requests_and_moves_each_value_once() {
    let mut network = start(&[Versioned; 5]);
    network.fill(1_000);
    network.request_count = 0;
    network.join(Versioned);
    network.run_for(MINUTE);
    assert!(network.request_count < 100, "{} requests", network.request_count);
    let sent = network.reports.iter().map(|report| match report {
        Report::Exchanged { direction: Direction::Out, count, .. } => *count,
        _ => 0,
    });
    assert_eq!(sent.sum::<usize>(), 1_000);
}

#[test]
fn paused_node_hands_over_after_it_resumes() {
    let mut network = start(&[Versioned; 2]);
    network.fill(1);
    network.switch_off(1);
    network.join(Versioned);
    for (is_paused, copy) in [(true, "-"), (false, "value")] {
        network.nodes[0].machine.is_paused = is_paused;
        network.run_for(PAUSE);
        assert_eq!(network.copies(), ["value", copy]);
    }
}

#[test]
fn peer_that_exceeds_its_rate_gets_no_response_for_a_while() {
    let mut network = start(&[Versioned; 2]);
    let peer = network.nodes[1].peer;
    let node = &mut network.nodes[0];
    let now = node.machine.now;
    let request = Request { clock: Version::OLDEST, items: vec![Item { key: key(), offer: None }; MAX_ITEMS] };
    let mut is_served = |time| node.upkeep.on_request(peer, request.clone(), &mut node.machine, time).is_some();
    assert!(!(0..1_000).all(|_| is_served(now)));
    assert!(is_served(now + PAUSE));
}

#[test]
fn provider_announces_to_newcomers_at_a_bounded_rate_unless_the_network_is_public() {
    for (hands_over, announcements) in [(true, 5), (false, 1)] {
        let mut network = start_with(Settings { hands_over, ..settings(50, 22 * HOUR) }, &[Versioned; 2]);
        network.provide(0, &key());
        for _ in 0..30 {
            network.run_for(Duration::from_secs(1));
            network.join(OtherProgram);
        }
        network.run_for(MINUTE);
        assert_eq!(network.nodes[0].machine.renewals.len(), announcements);
    }
}

#[test]
fn records_that_fall_due_together_are_paced() {
    let mut network = start_with(settings(20, MINUTE * 10), &[Versioned; 3]);
    network.fill(500);
    network.max_running_jobs = 0;
    network.run_for(MINUTE * 11);
    assert_eq!(network.nodes[0].machine.renewals.len(), 500);
    assert_eq!(network.max_running_jobs, MAX_RUNNING_JOBS);
}

#[test]
fn lasting_failure_is_reported_once_and_retried() {
    // The hourly rounds have failed several times before the values are due to be republished.
    let mut network = start_with(settings(20, 2 * HOUR), &[Versioned; 2]);
    network.fill(20);
    network.switch_off(1);
    network.run_for(HOUR * 3);
    assert_eq!(network.warnings(), ["not_republished"]);

    network.bring_back(1);
    assert_eq!(network.nodes[0].machine.renewals.len(), 20);
}

#[test]
fn canceled_put_leaves_the_value_of_the_network_alone() {
    let mut network = start(&[Versioned; 3]);
    network.update(0, "good");
    network.move_to(2, Some(1));
    network.update(2, "typo");
    network.nodes[2].machine.remove(&key());
    network.switch_off(2);
    network.bring_back(2);
    assert_eq!(network.copies(), ["good"; 3]);
}

#[test]
fn copy_of_unknown_version_yields_to_a_put_after_its_arrival() {
    let mut network = start(&[Versioned; 3]);
    network.update(0, "old");
    network.move_to(2, Some(1));
    network.nodes[2].machine.set_version(&key(), Version::UNKNOWN);
    network.update(0, "new");
    network.switch_off(0);
    network.move_to(2, Some(0));
    network.run_for(PAUSE);
    assert_eq!(network.copies(), ["new"; 2]);
}

#[test]
fn restarted_publisher_does_not_yield_to_an_unchecked_holder() {
    let mut network = start_with(settings(20, MINUTE), &[Versioned; 3]);
    network.update(1, "old");
    network.switch_off(1);
    network.update(0, "new");
    network.switch_off(0);
    network.switch_off(2);
    network.run_for(MINUTE);

    network.late_link = Some((0, 1));
    network.restart(1);
    network.bring_back(0);
    network.late_link = None;
    network.run_for(MINUTE);
    assert_eq!(network.copies(), ["new"; 2]);
}

#[test]
fn offer_without_a_ttl_is_declined() {
    let mut network = start(&[Versioned; 2]);
    network.update(0, "kept");
    let sender = network.nodes[0].peer;
    let network::Node { upkeep, machine, .. } = &mut network.nodes[1];
    let clock = Version::from_time(machine.clock);
    let stamp = Stamp::new(clock, b"new");
    let offer =
        Offer { stamp, publisher: None, ttl: Duration::ZERO, value: Some(b"new".to_vec()), is_publication: true };
    let request = Request { clock, items: vec![Item { key: key(), offer: Some(offer) }] };

    let now = machine.now;
    let response = upkeep.on_request(sender, request, machine, now).expect("the peer is within its rate");
    assert_eq!(response.items, [Reply::Declines]);
    assert_eq!(network.copies(), ["kept"; 2]);
}

/// Puts a value from a node that never reaches `skipped`, and lets that node quit.
fn put_from_script_and_quit(network: &mut Network, skipped: usize) {
    let script = network.join(Versioned);
    network.late_link = Some((script, skipped));
    network.put(script, &key(), "new");
    network.run_for(Duration::from_millis(500));
    network.quit(script);
}

#[test]
fn holders_bring_a_value_to_the_peer_that_its_departed_publisher_skipped() {
    // Each node is skipped once, so one of them is the closest to the key.
    for skipped in 0..4 {
        let mut network = start(&[Versioned; 4]);
        put_from_script_and_quit(&mut network, skipped);
        network.run_for(Duration::from_secs(3));
        assert_eq!(network.copies(), ["new"; 4], "node {skipped} was skipped");
    }
}

#[test]
fn turns_add_no_copy_that_a_later_put_would_miss() {
    let mut network = start_with(settings(3, 22 * HOUR), &[Versioned; 8]);
    let script = network.join(Versioned);
    network.put(script, &key(), "new");
    network.run_for(Duration::from_millis(500));
    network.switch_off(script);
    network.run_for(PAUSE);
    assert_eq!((0..8).filter(|node| network.held(*node, &key()).is_some()).count(), 3);
}

#[test]
fn only_one_holder_takes_its_turn() {
    const HOLDER_COUNT: usize = 10;

    let mut network = start(&[Versioned; HOLDER_COUNT]);
    let script = network.join(Versioned);
    network.put(script, &key(), "new");
    network.run_for(Duration::from_millis(500));
    network.quit(script);
    let before = network.request_count;
    network.run_for(PAUSE);
    assert_eq!(network.request_count - before, HOLDER_COUNT - 1);
}

#[test]
fn exit_starts_with_values_that_nobody_has_acknowledged() {
    let mut network = start(&[Versioned, OtherProgram]);
    network.fill(20);
    let peer = network.nodes[1].peer;
    let node = &mut network.nodes[0];
    node.upkeep.value_entry(&Key::new("key9")).expect("a stored value").witnesses.clear();
    node.upkeep.on_disconnected(&peer, &Failure::ClosedThere);

    node.upkeep.stop(&mut node.machine, network.now);
    node.upkeep.poll(&mut node.machine, network.now);
    let actions = node.upkeep.take_actions();
    assert!(matches!(&actions[0], Action::LookUp(job) if job.record.key == Key::new("key9")), "{actions:?}");
    assert_eq!(node.upkeep.unconfirmed_count(), 20);
    assert_eq!(node.upkeep.remaining_values(true).acknowledged, 19);
    node.upkeep.on_unreachable(&peer);
    assert_eq!(node.upkeep.remaining_values(true).acknowledged, 0);
}

#[test]
fn exit_does_not_wait_for_a_peer_that_has_left() {
    let mut network = start(&[Versioned, Versioned]);
    network.fill(1);
    let peer = network.nodes[1].peer;
    let node = &mut network.nodes[0];
    node.upkeep.offer_soon(peer, &key(), network.now);
    node.upkeep.on_unreachable(&peer);

    node.upkeep.stop(&mut node.machine, network.now);
    assert!(!node.upkeep.is_handing_over());
}
