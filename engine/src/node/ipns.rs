//! Checks for a newer IPNS record before this node publishes one.
//!
//! Not all peers compare records before storing them. Without this check, republishing someone else's name could
//! overwrite a newer record with an outdated one.

use libp2p::kad::store::RecordStore as _;

use super::{Node, RecordRules, commands::record_key, queries::FollowUp};
use crate::{
    dht::{
        CommandReply, CopyKind, Key, SignedValue, Warning, describe_record_value,
        name::{Namespace, display_key},
        verdict::OutcomeCode,
    },
    time_of_day,
};

/// The state of a lookup for a newer version of an IPNS record.
pub(super) struct IpnsCheck {
    key: Key,
    ours: Vec<u8>,
    trigger: CheckTrigger,
    /// The newest record found so far, if it is newer than `ours`.
    theirs: Option<Vec<u8>>,
}

/// The reason why an IPNS record is about to be published.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum CheckTrigger {
    Put { command_id: u64, in_region: bool },
    Republish,
}

impl IpnsCheck {
    pub(super) fn on_record_found(&mut self, found: Vec<u8>) {
        if is_newer(&self.key, &found, self.theirs.as_ref().unwrap_or(&self.ours)) {
            self.theirs = Some(found);
        }
    }
}

fn is_newer(key: &Key, candidate: &[u8], current: &[u8]) -> bool {
    let rank = |value| SignedValue::decode(key, value).map(|signed| signed.rank(Some(time_of_day::now())));
    rank(candidate) > rank(current)
}

impl RecordRules {
    /// Returns whether a record for `key` may only be published after a check for newer versions.
    pub(super) fn requires_ipns_check(self, key: &[u8]) -> bool {
        self != Self::Any && key.starts_with(Namespace::Ipns.prefix().as_bytes())
    }
}

impl Node {
    /// Starts a lookup for a newer record. `ours` is published afterwards if none is found.
    pub(super) fn start_ipns_check(&mut self, key: Key, ours: Vec<u8>, trigger: CheckTrigger) {
        let kad_key = record_key(&key);
        let check = IpnsCheck { key, ours, trigger, theirs: None };
        self.start_internal_query(FollowUp::IpnsCheck(check), |kad| kad.get_record(kad_key));
    }

    /// Publishes the checked record, or reports why it must not be published.
    pub(super) fn finish_ipns_check(&mut self, check: IpnsCheck) {
        let IpnsCheck { key, ours, trigger, theirs } = check;
        let now = Some(time_of_day::now());

        // A peer may have stored a newer record on this node while the lookup was running.
        let newer_local = self
            .kad()
            .store_mut()
            .get(&record_key(&key))
            .map(|record| record.value.clone())
            .filter(|stored| is_newer(&key, stored, &ours));
        if newer_local.is_some() && trigger == CheckTrigger::Republish {
            // The record has been replaced, so there is nothing left to republish.
            return;
        }

        let rejection = if let Some(value) = newer_local {
            Some(format!("this node holds a newer record: {}", describe_record_value(&key, &value, now)))
        } else if let Some(value) = theirs {
            Some(format!("peers hold a newer record: {}", describe_record_value(&key, &value, now)))
        } else {
            self.rejection_reason(&key, &ours)
        };

        match (trigger, rejection) {
            (CheckTrigger::Put { command_id, in_region }, None) => self.put_record(command_id, &key, ours, in_region),
            (CheckTrigger::Put { command_id, .. }, Some(reason)) => {
                let text = format!("put {}: nothing sent: {reason}", display_key(&key));
                self.finish_command(command_id, CommandReply::new(OutcomeCode::Refused, text));
            }
            (CheckTrigger::Republish, None) => self.republish_ipns_record(key),
            (CheckTrigger::Republish, Some(reason)) => {
                self.kad().store_mut().mark_outdated(&record_key(&key));
                self.cancel_unsent(CopyKind::Value, &key);
                self.warn(Warning::NotRepublished { key, why: reason });
            }
        }
    }

    /// Returns the reason why peers on this network would reject a record, or `None` if they would accept it.
    pub(super) fn rejection_reason(&self, key: &Key, value: &[u8]) -> Option<String> {
        let now = Some(time_of_day::now());
        match (self.config.record_rules, SignedValue::decode(key, value)) {
            (RecordRules::Signed | RecordRules::Ipfs, Some(signed)) if signed.flaw(now).is_some() => {
                Some(format!("peers refuse this record: {}", signed.describe(now)))
            }
            (RecordRules::Ipfs, None) => {
                Some("servers of this network store only keys under /pk/ and /ipns/".to_owned())
            }
            _ => None,
        }
    }
}
