//! Looks for a newer record of an IPNS name before this node sends one. Not all peers compare records, so an old one would
//! replace the newer: whoever republishes the name of a friend would do harm.

use super::{Config, Node, RecordRules, perform::record_key, queries::FollowUp};
use crate::{
    dht::{
        Answer, DataWarning, Event, Key, SignedValue, Warning,
        name::{Namespace, spoken},
        verdict::Code,
    },
    time_of_day,
};

pub(super) struct Comparison {
    key: Key,
    ours: Vec<u8>,
    /// The command that stores it; none if it is republished.
    command: Option<u64>,
    /// The newest record so far, if it is newer than ours, and how many peers returned it.
    theirs: Option<(Vec<u8>, usize)>,
}

impl Comparison {
    pub(super) fn note(&mut self, found: Vec<u8>) {
        let now = Some(time_of_day::now());
        let rank = |value: &[u8]| SignedValue::of(&self.key, value).map(|signed| signed.rank(now));
        match &mut self.theirs {
            Some((theirs, peers)) if *theirs == found => *peers += 1,
            theirs => {
                if rank(&found) > rank(theirs.as_ref().map_or(&self.ours, |(theirs, _)| theirs)) {
                    self.theirs = Some((found, 1));
                }
            }
        }
    }
}

impl Config {
    /// Returns whether the records of this key are compared before one is sent.
    pub(super) fn is_compared(&self, key: &Key) -> bool {
        self.records != RecordRules::Any && key.bytes().starts_with(Namespace::Ipns.prefix().as_bytes())
    }
}

impl Node {
    /// Looks for a newer record. If there is none, ours is sent.
    pub(super) fn compare(&mut self, key: Key, ours: Vec<u8>, command: Option<u64>) {
        let at = record_key(&key);
        self.start_for(FollowUp::Comparison(Comparison { key, ours, command, theirs: None }), |kad| kad.get_record(at));
    }

    /// Handles the end of a query that looked for a newer record.
    pub(super) fn end_comparison(&mut self, Comparison { key, ours, command, theirs }: Comparison) {
        match (theirs, command) {
            (None, Some(n)) => self.store(n, &key, ours),
            (None, None) => self.republish_compared(key),
            (Some((theirs, _)), Some(n)) => {
                let newer = SignedValue::of(&key, &theirs).map(|newer| newer.to_string()).unwrap_or_default();
                let text = format!("put {}: nothing sent: peers hold a newer record: {newer}", spoken(&key));
                self.done(n, Answer::new(Code::Refused, text));
            }
            (Some((theirs, peers)), None) => {
                self.kad().store_mut().note_outdated(&record_key(&key));
                self.say(Event::Notice { warning: Warning::Data(DataWarning::Outdated { key, ours, theirs, peers }) });
            }
        }
    }
}
