//! Describes the values that peers send, and what the store has done with them.

use libp2p::kad::Record;

use super::{HeldValue, Role};
use crate::{
    dht::{Digest, Key, PeerId, SignedValue},
    event::{Arrival, Delivery, StoreOutcome},
    format::format_beginning,
};

/// Describes a value that has not been stored yet.
pub(in crate::node) fn describe_arrival(key: &Key, value: &[u8], from: PeerId, delivery: Delivery) -> Box<Arrival> {
    let preview = SignedValue::decode(key, value).is_none().then(|| format_beginning(value));
    let digest = Digest::new(value);
    Box::new(Arrival { key: key.clone(), from, delivery, digest, preview, outcome: StoreOutcome::Declined })
}

pub(in crate::node) fn put_value_delivery(record: &Record, sender: PeerId) -> Delivery {
    if record.publisher.is_none_or(|publisher| publisher == sender) { Delivery::Put } else { Delivery::Replication }
}

/// Compares a value with those that the store held `before` and `after` it arrived.
pub(in crate::node) fn judge_arrival(
    digest: Digest,
    before: Option<HeldValue>,
    after: Option<HeldValue>,
) -> StoreOutcome {
    let is_same = |held: HeldValue| held.stamp.digest == digest;
    match (before, after) {
        (_, None) => StoreOutcome::Declined,
        (_, Some(kept @ HeldValue { role: Role::Replica { .. }, .. })) if !is_same(kept) => StoreOutcome::KeptOther,
        (_, Some(kept)) if !is_same(kept) => StoreOutcome::KeptOwn,
        (None, _) => StoreOutcome::Stored,
        (Some(earlier), _) if is_same(earlier) => StoreOutcome::Held,
        (Some(_), _) => StoreOutcome::Replaced,
    }
}
