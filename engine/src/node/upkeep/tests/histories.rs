//! Random histories with mixed TTLs, wrong clocks, late messages, partitions and another program.
//!
//! A put must beat every put that ended before it began, if the two share a holder with versions or the clocks are
//! right. The network itself asserts that no node sends another program a value that it has not put.

use std::{collections::BTreeMap, mem};

use super::{HOUR, MINUTE, PAUSE, network::Network, numbered_keys, settings};
use crate::{
    dht::Key,
    node::upkeep::{PeerKind, Settings},
};

const HISTORY_COUNT: u64 = 600;
/// Nodes 0 and 1 are the writers.
const OTHER_PROGRAM: usize = 2;

struct History {
    network: Network,
    keys: Vec<Key>,
    /// For each key, the values that no put is sure to have beaten.
    candidates: BTreeMap<Key, Vec<String>>,
    has_right_clocks: bool,
    has_crashed: bool,
}

impl History {
    fn new(seed: u64, hands_over: bool) -> Self {
        let k = if seed.is_multiple_of(3) { 20 } else { 3 };
        let republish_interval = if seed.is_multiple_of(2) { MINUTE } else { 22 * HOUR };
        let mut history = Self {
            network: Network::new(Settings { hands_over, ..settings(k, republish_interval) }, seed),
            keys: numbered_keys(2),
            candidates: BTreeMap::new(),
            has_right_clocks: seed % 5 < 2,
            has_crashed: false,
        };
        for index in 0..7 {
            history.join(if index == OTHER_PROGRAM { PeerKind::OtherProgram } else { PeerKind::Versioned });
        }
        history
    }

    fn join(&mut self, kind: PeerKind) {
        let network = &mut self.network;
        network.settings.record_ttl = network.settings.republish_interval * network.rng.u32(2..=4);
        let index = network.join(kind);
        if !self.has_right_clocks {
            network.nodes[index].machine.clock += HOUR * network.rng.u32(..5);
        }
    }

    fn put(&mut self, key: &Key, writers: &[usize]) {
        let network = &mut self.network;
        let candidates = self.candidates.entry(key.clone()).or_default();
        let mut holders: Vec<usize> = writers.iter().flat_map(|writer| network.closest(*writer, key)).collect();
        holders.retain(|holder| *holder != OTHER_PROGRAM && network.late_link.is_none_or(|(_, to)| to != *holder));
        let seen: Vec<String> = holders.iter().chain(writers).filter_map(|node| network.held(*node, key)).collect();
        candidates.retain(|earlier| !self.has_right_clocks && !seen.contains(earlier));

        for &writer in writers {
            let value = network.rng.u32(..).to_string();
            network.put(writer, key, &value);
            candidates.push(value);
        }
        network.run_for(PAUSE);
    }

    fn step(&mut self) {
        let running = self.network.running();
        let rng = &mut self.network.rng;
        let key = self.keys[rng.usize(..self.keys.len())].clone();
        let writer = rng.usize(..2);
        let holder = running[rng.usize(OTHER_PROGRAM..running.len())];
        match rng.u8(..9) {
            0 => self.put(&key, &[writer]),
            1 => self.put(&key, &[0, 1]),
            2 => {
                self.network.late_link = Some((writer, holder));
                self.put(&key, &[writer]);
                self.network.late_link = None;
                self.put(&key, &[1 - writer]);
            }
            3 => {
                let cut_off = &[writer, holder][..rng.usize(1..=2)];
                for &node in cut_off {
                    self.network.move_to(node, Some(1));
                }
                self.put(&key, &[0]);
                self.put(&key, &[1]);
                for &node in cut_off {
                    self.network.move_to(node, Some(0));
                }
            }
            4 | 5 => {
                let absent = if rng.bool() { holder } else { 1 - writer };
                self.network.switch_off(absent);
                self.put(&key, &[writer]);
                self.network.put(OTHER_PROGRAM, &Key::new("theirs"), &format!("without {absent}"));
                self.network.run_for(PAUSE);
                if !self.has_right_clocks {
                    self.network.nodes[absent].machine.lose_time(2 * PAUSE);
                }
                self.network.restart(absent);
            }
            action => {
                self.join(PeerKind::Versioned);
                self.network.run_for(PAUSE);
                let oldest = running[OTHER_PROGRAM + 1];
                // Copies that crash are only replaced at the next interval, so a second crash could take the last.
                if action == 6 && !mem::replace(&mut self.has_crashed, true) {
                    self.network.switch_off(oldest);
                } else {
                    self.network.quit(oldest);
                }
            }
        }
        self.network.run_for(PAUSE);
    }

    /// Returns whether every node gets the same value for each key, and no put is sure to have beaten that value.
    fn is_consistent(&mut self) -> bool {
        self.candidates.iter().all(|(key, candidates)| {
            let readers = self.network.running().into_iter().filter(|node| *node != OTHER_PROGRAM);
            let found: Vec<_> = readers.map(|node| self.network.get(node, key)).collect();
            found.iter().all(|value| *value == found[0])
                && found[0].as_ref().is_some_and(|value| candidates.contains(value))
        })
    }

    fn passes(mut self) -> bool {
        for _ in 0..9 {
            self.step();
        }
        let was_consistent = self.is_consistent();
        // With the short interval, a value outlives this only if it still has a publisher.
        self.network.run_for(5 * MINUTE);
        was_consistent && self.is_consistent()
    }
}

#[test]
fn last_value_put_survives_random_histories() {
    let failing: Vec<u64> = (0..HISTORY_COUNT).filter(|seed| !History::new(*seed, true).passes()).collect();
    assert_eq!(failing, [0; 0]);
}

#[test]
fn histories_fail_without_the_handover() {
    assert!((0..HISTORY_COUNT).any(|seed| !History::new(seed, false).passes()));
}
