//! Checks for a newer IPNS record before this node publishes one.
//!
//! Not all peers compare records before storing them. Without this check, republishing someone else's name could
//! overwrite a newer record with an outdated one.

use libp2p::kad::store::RecordStore as _;
use tracing::info;

use super::{FollowUp, Queries, RecordScope};
use crate::{
    dht::{Key, SignedValue, describe_record_value, name::display_key},
    event::{CommandId, CommandReply, verdict::OutcomeCode},
    node::{RecordRules, context::Context, log_target, store::record_key},
    time_of_day,
};

/// A `put` that is waiting for a lookup of newer versions of its IPNS record.
pub(super) struct IpnsCheck {
    pub(super) command_id: CommandId,
    pub(super) scope: RecordScope,
    pub(super) key: Key,
    pub(super) ours: Vec<u8>,
    /// The records that the lookup has found so far.
    pub(super) found: Vec<Vec<u8>>,
}

impl Queries {
    pub(super) fn start_ipns_check(&mut self, ctx: &mut Context, check: IpnsCheck) {
        info!(
            target: log_target::QUERY,
            node = %ctx.local_peer_id,
            key = display_key(&check.key),
            "looking for a newer IPNS record"
        );
        let key = record_key(&check.key);
        self.start_internal_query(ctx, FollowUp::IpnsCheck(check), |kad| kad.get_record(key));
    }

    /// Publishes the checked record, or reports why it must not be published.
    pub(super) fn finish_ipns_check(&mut self, ctx: &mut Context, check: IpnsCheck) {
        let IpnsCheck { command_id, scope, key, ours, found } = check;
        let handled = match objection(ctx, &key, &ours, found.iter().map(Vec::as_slice)) {
            None => self.put_record(ctx, command_id, &key, ours, scope),
            Some(reason) => {
                let text = format!("put {}: nothing sent: {reason}", display_key(&key));
                CommandReply::new(OutcomeCode::Refused, text).into()
            }
        };
        ctx.on_command_handled(command_id, handled);
    }
}

/// Returns why `ours` must not be published, given the records that a lookup has `found`.
pub(super) fn objection<'a>(
    ctx: &mut Context,
    key: &Key,
    ours: &[u8],
    found: impl Iterator<Item = &'a [u8]>,
) -> Option<String> {
    let now = Some(time_of_day::now());
    let rank = |value: &[u8]| SignedValue::decode(key, value).map(|signed| signed.rank(now));

    // A peer may have stored a newer record on this node while the lookup was running, so check the store too.
    if let Some(held) = ctx.kad().store_mut().get(&record_key(key)).filter(|held| rank(&held.value) > rank(ours)) {
        return Some(format!("this node holds a newer record ({})", describe_record_value(key, &held.value, now)));
    }
    match found.max_by_key(|value| rank(value)).filter(|newest| rank(newest) > rank(ours)) {
        Some(newest) => Some(format!("peers hold a newer record ({})", describe_record_value(key, newest, now))),
        None => rejection_reason(ctx, key, ours),
    }
}

/// Returns the reason why peers on this network would reject a record, or `None` if they would accept it.
pub(super) fn rejection_reason(ctx: &Context, key: &Key, value: &[u8]) -> Option<String> {
    let now = Some(time_of_day::now());
    match (ctx.config.record_rules, SignedValue::decode(key, value)) {
        (RecordRules::Signed | RecordRules::Ipfs, Some(signed)) if signed.flaw(now).is_some() => {
            Some(format!("peers would reject this record ({})", signed.describe(now)))
        }
        (RecordRules::Ipfs, None) => Some(
            "servers on this network only store keys under /pk/ and /ipns/. The rest of the key must be a peer ID, and \
             the value must be that peer's public key or an IPNS record that it has signed"
                .to_owned(),
        ),
        _ => None,
    }
}
