//! Checks for a newer IPNS record before this node publishes one.
//!
//! Not all peers compare records before storing them. Without this check, republishing someone else's name could
//! overwrite a newer record with an outdated one.

use libp2p::kad::store::RecordStore as _;
use tracing::info;

use super::{FollowUp, Queries, RecordScope};
use crate::{
    dht::{Key, SignedValue, describe_record_value, name::display_key},
    event::{CommandId, CommandReply, CopyKind, Warning, verdict::OutcomeCode},
    node::{RecordRules, context::Context, log_target, store::record_key},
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
    Put { command_id: CommandId, scope: RecordScope },
    Republish,
}

impl IpnsCheck {
    /// Returns the ID of the `put` command that waits for this check, if there is one.
    pub(super) fn command_id(&self) -> Option<CommandId> {
        match self.trigger {
            CheckTrigger::Put { command_id, .. } => Some(command_id),
            CheckTrigger::Republish => None,
        }
    }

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

impl Queries {
    /// Starts a lookup for a newer record. `ours` is published afterwards if none is found.
    pub(super) fn start_ipns_check(&mut self, ctx: &mut Context, key: Key, ours: Vec<u8>, trigger: CheckTrigger) {
        info!(
            target: log_target::QUERY,
            node = %ctx.local_peer_id,
            key = display_key(&key),
            "looking for a newer IPNS record"
        );
        let kad_key = record_key(&key);
        let check = IpnsCheck { key, ours, trigger, theirs: None };
        self.start_internal_query(ctx, FollowUp::IpnsCheck(check), |kad| kad.get_record(kad_key));
    }

    /// Publishes the checked record, or reports why it must not be published.
    pub(super) fn finish_ipns_check(&mut self, ctx: &mut Context, check: IpnsCheck) {
        let IpnsCheck { key, ours, trigger, theirs } = check;
        let now = Some(time_of_day::now());

        // A peer may have stored a newer record on this node while the lookup was running.
        let newer_local = ctx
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
            Some(format!("this node holds a newer record ({})", describe_record_value(&key, &value, now)))
        } else if let Some(value) = theirs {
            Some(format!("peers hold a newer record ({})", describe_record_value(&key, &value, now)))
        } else {
            rejection_reason(ctx, &key, &ours)
        };

        match (trigger, rejection) {
            (CheckTrigger::Put { command_id, scope }, None) => self.put_record(ctx, command_id, &key, ours, scope),
            (CheckTrigger::Put { command_id, .. }, Some(reason)) => {
                let text = format!("put {}: nothing sent: {reason}", display_key(&key));
                ctx.finish_command(command_id, CommandReply::new(OutcomeCode::Refused, text));
            }
            (CheckTrigger::Republish, None) => self.republish_ipns_record(ctx, key),
            (CheckTrigger::Republish, Some(reason)) => {
                // The reason describes the record's value, so it must not be logged.
                info!(
                    target: log_target::REPUBLISH,
                    node = %ctx.local_peer_id,
                    key = display_key(&key),
                    "not republishing an outdated or invalid IPNS record"
                );
                ctx.kad().store_mut().mark_outdated(&record_key(&key));
                self.cancel_unsent(ctx, CopyKind::Value, &key);
                ctx.warn(Warning::NotRepublished { key, why: reason });
            }
        }
    }
}

/// Returns the reason why peers on this network would reject a record, or `None` if they would accept it.
pub(super) fn rejection_reason(ctx: &Context, key: &Key, value: &[u8]) -> Option<String> {
    let now = Some(time_of_day::now());
    match (ctx.config.record_rules, SignedValue::decode(key, value)) {
        (RecordRules::Signed | RecordRules::Ipfs, Some(signed)) if signed.flaw(now).is_some() => {
            Some(format!("peers would reject this record ({})", signed.describe(now)))
        }
        (RecordRules::Ipfs, None) => Some("servers on this network only store keys under /pk/ and /ipns/".to_owned()),
        _ => None,
    }
}
