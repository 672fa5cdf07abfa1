//! When the nodes' records expire. kad itself only notices that when it next checks a record.

use std::collections::{BTreeMap, HashMap};

use tokio::time::Instant;

use crate::dht::{Key, PeerId};

/// The time of expiry; the number tells records with the same time apart.
type Expires = (Instant, u64);

/// The records of running nodes, by expiry. Their stores bound the number.
#[derive(Default)]
pub(super) struct Expiry {
    by_time: BTreeMap<Expires, Expiring>,
    by_node: HashMap<usize, HashMap<(Option<PeerId>, Key), Expires>>,
    count: u64,
}

/// A record of one node.
#[derive(PartialEq, Eq, Debug)]
pub(super) struct Expiring {
    pub(super) number: usize,
    /// None for a value.
    pub(super) provider: Option<PeerId>,
    pub(super) key: Key,
}

impl Expiry {
    /// Sets when a record expires, replacing an earlier time; none if it is gone, or never expires.
    pub(super) fn set(&mut self, at: Option<Instant>, number: usize, provider: Option<PeerId>, key: &Key) {
        if let Some(before) = self.by_node.get_mut(&number).and_then(|held| held.remove(&(provider, key.clone()))) {
            self.by_time.remove(&before);
        }
        let Some(at) = at else { return };
        self.count += 1;
        self.by_node.entry(number).or_default().insert((provider, key.clone()), (at, self.count));
        self.by_time.insert((at, self.count), Expiring { number, provider, key: key.clone() });
    }

    /// Removes all records of a node.
    pub(super) fn forget(&mut self, number: usize) {
        for when in self.by_node.remove(&number).unwrap_or_default().into_values() {
            self.by_time.remove(&when);
        }
    }

    /// Returns when the next record expires.
    pub(super) fn next(&self) -> Option<Instant> {
        self.by_time.first_key_value().map(|((at, _), _)| *at)
    }

    /// Removes and returns the records that have expired.
    pub(super) fn take(&mut self, now: Instant) -> Vec<Expiring> {
        let later = self.by_time.split_off(&(now, u64::MAX));
        let gone: Vec<Expiring> = std::mem::replace(&mut self.by_time, later).into_values().collect();
        for held in &gone {
            self.set(None, held.number, held.provider, &held.key);
        }
        gone
    }
}

#[cfg(test)]
mod tests {
    use std::time::Duration;

    use super::*;

    #[test]
    fn latest_expiry_counts() {
        let (mut expiry, start, key) = (Expiry::default(), Instant::now(), Key::new("a"));
        let provider = Some(PeerId::random());
        let at = |seconds| start + Duration::from_secs(seconds);
        expiry.set(Some(at(5)), 1, None, &key);
        expiry.set(Some(at(9)), 1, None, &key);
        expiry.set(Some(at(2)), 1, provider, &key);
        expiry.set(Some(at(3)), 2, None, &key);
        expiry.set(Some(at(4)), 3, None, &key);
        expiry.set(None, 2, None, &key);
        expiry.forget(3);
        assert_eq!(expiry.next(), Some(at(2)));
        assert_eq!(expiry.take(at(8)), [Expiring { number: 1, provider, key: key.clone() }]);
        assert_eq!(expiry.take(at(9)), [Expiring { number: 1, provider: None, key }]);
        assert_eq!(expiry.next(), None);
    }
}
