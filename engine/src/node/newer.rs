//! Looks for a newer record of an IPNS name before this node sends one. Not all peers compare records, so an old one would
//! replace the newer: whoever republishes the name of a friend would do harm.

use libp2p::kad::store::RecordStore as _;

use super::{Node, RecordRules, perform::record_key, queries::FollowUp};
use crate::{
    dht::{
        Answer, CopyKind, Key, SignedValue, Warning,
        name::{Namespace, spoken},
        value_in_words,
        verdict::Code,
    },
    time_of_day,
};

pub(super) struct Comparison {
    key: Key,
    ours: Vec<u8>,
    /// The command that stores it, and whether in the whole region; none if it is republished.
    command: Option<(u64, bool)>,
    /// The newest record so far, if it is newer than ours.
    theirs: Option<Vec<u8>>,
}

impl Comparison {
    pub(super) fn note(&mut self, found: Vec<u8>) {
        if is_newer(&self.key, &found, self.theirs.as_ref().unwrap_or(&self.ours)) {
            self.theirs = Some(found);
        }
    }
}

fn is_newer(key: &Key, one: &[u8], other: &[u8]) -> bool {
    let rank = |value| SignedValue::of(key, value).map(|signed| signed.rank(Some(time_of_day::now())));
    rank(one) > rank(other)
}

impl RecordRules {
    /// Returns whether the records of this key are compared before one is sent.
    pub(super) fn compares(self, key: &[u8]) -> bool {
        self != Self::Any && key.starts_with(Namespace::Ipns.prefix().as_bytes())
    }
}

impl Node {
    /// Looks for a newer record. If there is none, ours is sent.
    pub(super) fn compare(&mut self, key: Key, ours: Vec<u8>, command: Option<(u64, bool)>) {
        let at = record_key(&key);
        self.start_for(FollowUp::Comparison(Comparison { key, ours, command, theirs: None }), |kad| kad.get_record(at));
    }

    /// Handles the end of a query that looked for a newer record.
    pub(super) fn end_comparison(&mut self, Comparison { key, ours, command, theirs }: Comparison) {
        let now = Some(time_of_day::now());
        let held = self.kad().store_mut().get(&record_key(&key)).map(|record| record.value.clone());
        let held = held.filter(|held| is_newer(&key, held, &ours)); // it may have come during the query
        if held.is_some() && command.is_none() {
            return; // ours was replaced
        }
        let newer = held.map(|held| ("this node holds", held)).or(theirs.map(|theirs| ("peers hold", theirs)));
        let newer = newer.map(|(who, value)| format!("{who} a newer record: {}", value_in_words(&key, &value, now)));
        match (newer.or_else(|| self.why_peers_refuse(&key, &ours)), command) {
            (None, Some((n, in_region))) => self.store(n, &key, ours, in_region),
            (None, None) => self.republish_compared(key),
            (Some(why), Some((n, _))) => {
                self.done(n, Answer::new(Code::Refused, format!("put {}: nothing sent: {why}", spoken(&key))));
            }
            (Some(why), None) => {
                self.kad().store_mut().note_outdated(&record_key(&key));
                self.cancel_unsent(CopyKind::Value, &key);
                self.warn(Warning::NotRepublished { key, why });
            }
        }
    }

    /// Returns why the peers of this network refuse a record, if they do.
    pub(super) fn why_peers_refuse(&self, key: &Key, value: &[u8]) -> Option<String> {
        let now = Some(time_of_day::now());
        match (self.config.records, SignedValue::of(key, value)) {
            (RecordRules::Signed | RecordRules::Ipfs, Some(signed)) if signed.flaw(now).is_some() => {
                Some(format!("peers refuse this record: {}", signed.in_words(now)))
            }
            (RecordRules::Ipfs, None) => {
                Some("servers of this network store only keys under /pk/ and /ipns/".to_owned())
            }
            _ => None,
        }
    }
}
