//! Runs upkeep in a simulated network, through random histories and through chosen ones.

mod network;

use std::collections::BTreeMap;

use super::*;
use network::Network;

const MINUTE: Duration = Duration::from_secs(60);
const HOUR: Duration = Duration::from_secs(60 * 60);
/// The time between two changes to the network.
const PAUSE: Duration = Duration::from_secs(8);
/// A `put` this close to the republication of an older value may lose to it, which is a documented limit.
const RACE_WINDOW: Duration = Duration::from_secs(4);
const HISTORY_COUNT: u64 = 1_000;

fn settings(k: usize, republish_interval: Duration) -> Settings {
    Settings {
        local_peer: PeerId::random(),
        k,
        record_rules: RecordRules::Any,
        record_ttl: republish_interval * 3,
        republish_interval,
        replication_interval: republish_interval.min(HOUR),
        reprovide_interval: republish_interval,
        hands_over: true,
    }
}

fn start_network(settings: Settings, seed: u64, node_count: usize) -> Network {
    let mut network = Network::new(settings, seed);
    for _ in 0..node_count {
        network.join();
    }
    network.run_for(PAUSE);
    network
}

fn numbered_keys(count: usize) -> Vec<Key> {
    (0..count).map(|index| Key::new(format!("key{index}"))).collect()
}

/// A random sequence of puts by nodes 0 and 1, and of changes to the network.
struct History {
    network: Network,
    keys: Vec<Key>,
    /// For each key, when it was last put, and the values of the puts at that time.
    last_puts: BTreeMap<Key, (Instant, Vec<Vec<u8>>)>,
    has_crashed: bool,
}

impl History {
    fn put(&mut self, writers: &[usize]) {
        let key = self.keys[self.network.rng.usize(..self.keys.len())].clone();
        let values: Vec<Vec<u8>> = writers.iter().map(|_| self.network.rng.u32(..).to_string().into()).collect();
        for (writer, value) in writers.iter().zip(&values) {
            self.network.put(*writer, &key, value);
        }
        self.last_puts.insert(key, (self.network.now, values));
    }

    fn step(&mut self) {
        let running = self.network.running();
        let writer = self.network.rng.usize(..2);
        let oldest_holder = running[2];
        match self.network.rng.u8(..8) {
            0 | 1 => self.put(&[writer]),
            2 => self.put(&[0, 1]),
            action @ (3 | 4) => {
                let sleeper = running[self.network.rng.usize(..running.len())];
                self.network.suspend(sleeper);
                self.network.run_for(PAUSE);
                self.put(&[usize::from(sleeper == 0)]);
                self.network.run_for(PAUSE);
                if action == 3 {
                    self.network.wake(sleeper);
                } else {
                    self.network.reconnect(sleeper);
                }
            }
            action => {
                self.network.join();
                self.network.run_for(PAUSE);
                // Copies that crash are only replaced at the next interval, so a second crash could take the last.
                if action == 5 && !mem::replace(&mut self.has_crashed, true) {
                    self.network.crash(oldest_holder);
                } else {
                    self.network.quit(oldest_holder);
                }
            }
        }
        self.network.run_for(PAUSE);
    }

    /// Returns whether every node gets the same value for each key, and that value is the last one put.
    fn is_consistent(&mut self) -> bool {
        self.last_puts.iter().all(|(key, (put_at, values))| {
            let is_race = |at: &Instant| *at + RACE_WINDOW > *put_at && *at < *put_at + RACE_WINDOW;
            let races =
                self.network.renewals.iter().filter(|(at, record)| is_race(at) && record.key.as_ref() == key.bytes());
            let allowed: Vec<Vec<u8>> = races.map(|(_, record)| &record.value).chain(values).cloned().collect();

            let found: Vec<_> = self.network.running().into_iter().map(|node| self.network.get(node, key)).collect();
            found.iter().all(|value| *value == found[0])
                && found[0].as_ref().is_some_and(|value| allowed.contains(value))
        })
    }
}

/// Returns the seeds whose histories end with an old value or none.
fn failing_seeds(has_guard: bool, hands_over: bool) -> impl Iterator<Item = u64> {
    (0..HISTORY_COUNT).filter(move |seed| {
        let republishes = seed % 2 == 1;
        let k = if seed % 3 == 0 { 20 } else { 3 };
        let settings = Settings { hands_over, ..settings(k, if republishes { MINUTE } else { 22 * HOUR }) };
        let mut network = start_network(settings, *seed, 6);
        network.has_guard = has_guard;

        let mut history = History { network, keys: numbered_keys(2), last_puts: BTreeMap::new(), has_crashed: false };
        for _ in 0..9 {
            history.step();
        }
        if !history.is_consistent() {
            return true;
        }
        // A value outlives its TTL only if it still has a publisher.
        if republishes {
            history.network.run_for(settings.record_ttl + PAUSE);
        }
        !history.is_consistent()
    })
}

#[test]
fn last_value_put_survives_random_histories() {
    assert_eq!(failing_seeds(true, true).collect::<Vec<_>>(), [0; 0]);
}

#[test]
fn histories_fail_without_the_guard_or_the_handover() {
    assert!(failing_seeds(false, true).next().is_some(), "no history needs the guard");
    assert!(failing_seeds(true, false).next().is_some(), "no history needs the handover");
}

#[test]
fn values_survive_when_six_of_eight_nodes_quit() {
    let mut network = start_network(settings(3, 22 * HOUR), 1, 8);
    let keys = numbered_keys(30);
    for key in &keys {
        network.put(0, key, b"value");
    }
    network.run_for(PAUSE);
    for node in 0..6 {
        network.quit(node);
    }
    assert!(keys.iter().all(|key| network.get(7, key).is_some()));
}

#[test]
fn superseded_publisher_adopts_the_newer_value_when_it_wakes() {
    let mut network = start_network(settings(3, MINUTE), 1, 8);
    let key = Key::new("price");
    network.put(0, &key, b"old");
    network.run_for(PAUSE);
    network.suspend(0);
    network.put(1, &key, b"new");
    network.run_for(MINUTE * 2);
    network.wake(0);
    network.run_for(MINUTE * 2);

    assert!(network.renewals.iter().all(|(_, record)| record.value == b"new"));
    assert_eq!(network.get(0, &key), Some(b"new".to_vec()));
}

#[test]
fn join_costs_at_most_two_senders_per_value() {
    let mut network = start_network(settings(20, 22 * HOUR), 1, 5);
    for key in numbered_keys(200) {
        network.put(0, &key, b"value");
    }
    network.run_for(PAUSE);
    network.request_count = 0;
    network.join();
    network.run_for(MINUTE);
    // The publisher is a sender of some values, and queries five peers before it sends each of them.
    assert!((200..=900).contains(&network.request_count), "{} requests", network.request_count);
}

#[test]
fn records_that_fall_due_together_are_paced() {
    let mut network = start_network(settings(20, MINUTE * 10), 1, 3);
    for key in numbered_keys(500) {
        network.put(0, &key, b"value");
    }
    network.run_for(PAUSE);
    network.max_running_jobs = 0;
    network.run_for(MINUTE * 11);
    assert_eq!(network.renewals.len(), 500);
    assert_eq!(network.max_running_jobs, MAX_RUNNING_JOBS);
}

#[test]
fn lasting_failure_is_reported_once_and_retried() {
    // The hourly rounds have failed several times before the values are due to be republished.
    let mut network = start_network(settings(20, 2 * HOUR), 1, 2);
    for key in numbered_keys(20) {
        network.put(0, &key, b"value");
    }
    network.run_for(PAUSE);
    network.suspend(1);
    network.run_for(HOUR * 3);
    let is_warning = |report: &&Report| matches!(report, Report::Warning(Warning::NotRepublished { .. }));
    assert_eq!(network.reports.iter().filter(is_warning).count(), 1);

    network.wake(1);
    network.run_for(PAUSE);
    assert_eq!(network.renewals.len(), 20);
}
