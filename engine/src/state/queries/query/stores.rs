//! Says what has become of a query's record at each peer. Every result, headline and row asks here.

use std::collections::BTreeMap;

use super::Query;
use crate::{
    dht::{Failure, PeerId},
    event::StoreCheck,
    state::queries::lookup::StoreStatus,
};

/// What has become of a record that a query has sent, or tried to send, to a peer.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum StoreResult {
    /// The request has no result yet.
    Pending,
    /// The request was never sent, because its connection had closed.
    NotSent,
    Failed(Failure),
    /// The peer has acknowledged the value or was sent the announcement, and nothing else is known.
    Acknowledged,
    /// It has done so only after the query's result was given.
    AcknowledgedLate,
    /// It has acknowledged the value, but whether it holds it is in doubt.
    Unconfirmed,
    /// It is known to have stored the value, whether or not it has acknowledged that.
    Stored,
    /// It holds a different value instead.
    KeptOther,
    /// It holds no value under the key.
    Declined,
}

impl StoreResult {
    /// Returns whether the peer counts toward the quorum.
    pub fn is_stored(&self) -> bool {
        matches!(self, Self::Acknowledged | Self::Stored)
    }

    /// Returns whether the request has failed in a way that leaves open whether the value has arrived.
    pub fn may_have_arrived(&self) -> bool {
        matches!(self, Self::Failed(Failure::TimedOut | Failure::Closed | Failure::ClosedThere))
    }
}

/// What the recipients of a value have shown, apart from their responses.
#[derive(Clone, Debug, Default)]
pub(super) struct Evidence {
    /// What kadscope peers have replied to the version that followed the value.
    receipts: BTreeMap<PeerId, StoreCheck>,
    /// What the doubtful peers have returned when they were asked, once all have been.
    checks: Option<BTreeMap<PeerId, StoreCheck>>,
    /// The peers that have not responded to a request about versions.
    unversioned: Vec<PeerId>,
}

/// All that is known about one recipient.
#[derive(Clone, Copy)]
struct Facts<'a> {
    status: StoreStatus,
    /// Whether the query has counted an acknowledgment.
    is_counted: bool,
    failure: Option<&'a Failure>,
    receipt: Option<StoreCheck>,
    check: Option<StoreCheck>,
    is_being_checked: bool,
    lacks_version: bool,
}

impl Facts<'_> {
    fn judge(self) -> StoreResult {
        let finding = self.check.filter(|check| *check != StoreCheck::Unknown).or(self.receipt);
        match (finding, self.status) {
            (Some(StoreCheck::Same), _) => StoreResult::Stored,
            // A kadscope peer replaces its value only on the version. Without that, an old or missing value is no refusal.
            _ if self.is_counted && self.lacks_version => StoreResult::Unconfirmed,
            (Some(StoreCheck::Different), _) => StoreResult::KeptOther,
            // If the whole connection has closed, the value may never have arrived.
            (Some(StoreCheck::Missing), _) if self.failure != Some(&Failure::Closed) => StoreResult::Declined,
            _ if self.is_counted && self.is_being_checked => StoreResult::Unconfirmed,
            (_, StoreStatus::Failed) => StoreResult::Failed(self.failure.cloned().unwrap_or(Failure::Closed)),
            _ if self.is_counted => StoreResult::Acknowledged,
            (_, StoreStatus::Done) => StoreResult::AcknowledgedLate,
            (_, StoreStatus::NotSent) => StoreResult::NotSent,
            (_, StoreStatus::Pending) => StoreResult::Pending,
        }
    }
}

impl Query {
    /// Returns what has become of the query's record at a peer, or `None` if it was not a recipient.
    pub fn store_result(&self, peer: &PeerId) -> Option<StoreResult> {
        let known = self.lookups.iter().rev().find_map(|lookup| lookup.peer(peer));
        let is_counted = self.acknowledged_by.contains(peer);
        let status = known.and_then(|known| known.store_status).or(is_counted.then_some(StoreStatus::Done))?;
        let facts = Facts {
            status,
            is_counted,
            failure: known.and_then(|known| known.failure.as_ref()).filter(|_| status == StoreStatus::Failed),
            receipt: self.evidence.receipts.get(peer).copied(),
            check: self.check_of(peer),
            is_being_checked: self.has_pending_checks() && self.outcome.unconfirmed.contains(peer),
            lacks_version: self.evidence.unversioned.contains(peer),
        };
        Some(facts.judge())
    }

    /// Returns each recipient of the query's record with its result, in the order of their IDs.
    pub fn store_results(&self) -> impl Iterator<Item = (PeerId, StoreResult)> {
        let mut recipients = self.acknowledged_by.clone();
        recipients.extend(self.lookup_peers().filter(|peer| peer.store_status.is_some()).map(|peer| peer.id));
        recipients.into_iter().filter_map(|peer| Some((peer, self.store_result(&peer)?)))
    }

    /// Returns the peers that count as having stored the record.
    pub fn stored_on(&self) -> impl Iterator<Item = PeerId> {
        self.store_results().filter(|(_, result)| result.is_stored()).map(|(peer, _)| peer)
    }

    /// Counts the peers that have acknowledged the value or were sent the announcement, whatever they have done with it.
    pub fn acknowledgment_count(&self) -> usize {
        self.acknowledged_by.len()
    }

    /// Returns those peers, for what reports the protocol's view. For who has the record, use [`Self::store_result`].
    pub fn acknowledgers(&self) -> impl Iterator<Item = PeerId> {
        self.acknowledged_by.iter().copied()
    }

    pub(in crate::state) fn has_acknowledged(&self, peer: &PeerId) -> bool {
        self.acknowledged_by.contains(peer)
    }

    /// Returns whether a peer counts as having stored the record.
    pub fn is_stored_on(&self, peer: &PeerId) -> bool {
        self.store_result(peer).is_some_and(|result| result.is_stored())
    }

    /// Returns the peers that have not responded to a request about versions.
    pub fn unchecked(&self) -> &[PeerId] {
        &self.evidence.unversioned
    }

    /// Returns whether follow-up requests about the key to individual peers are still pending.
    pub fn has_pending_checks(&self) -> bool {
        !self.outcome.unconfirmed.is_empty() && self.evidence.checks.is_none() && self.copies.is_none()
    }

    pub(in crate::state) fn has_receipt(&self, peer: &PeerId) -> bool {
        self.evidence.receipts.contains_key(peer)
    }

    pub(in crate::state) fn check_of(&self, peer: &PeerId) -> Option<StoreCheck> {
        self.evidence.checks.as_ref()?.get(peer).copied()
    }

    /// Records a peer's reply to the version. A `put` that raises its version offers the value again, and by then, a
    /// newer one may have replaced it.
    pub(in crate::state) fn on_receipt(&mut self, peer: PeerId, holds: StoreCheck) {
        let receipt = self.evidence.receipts.entry(peer).or_insert(holds);
        if *receipt != StoreCheck::Same {
            *receipt = holds;
        }
    }

    pub(in crate::state) fn on_stores_checked(&mut self, checks: &[(PeerId, StoreCheck)]) {
        self.evidence.checks = Some(checks.iter().copied().collect());
    }

    pub(in crate::state) fn on_versions_unchecked(&mut self, peers: &[PeerId]) {
        self.evidence.unversioned = peers.to_vec();
    }
}

#[cfg(test)]
mod tests {
    use StoreCheck::{Different, Missing, Same, Unknown};
    use StoreResult::{
        Acknowledged, AcknowledgedLate, Declined, Failed, KeptOther, NotSent, Pending, Stored, Unconfirmed,
    };

    use super::*;

    #[test]
    fn findings_outrank_responses() {
        let sent = Facts {
            status: StoreStatus::Pending,
            is_counted: false,
            failure: None,
            receipt: None,
            check: None,
            is_being_checked: false,
            lacks_version: false,
        };
        let acknowledged = Facts { status: StoreStatus::Done, is_counted: true, ..sent };
        let reset = Facts { status: StoreStatus::Failed, failure: Some(&Failure::Reset), ..sent };
        let closed = Facts { failure: Some(&Failure::Closed), ..reset };
        let silent = Facts { lacks_version: true, ..acknowledged };
        for (case, facts, expected) in [
            ("no result yet", sent, Pending),
            ("dropped", Facts { status: StoreStatus::NotSent, ..sent }, NotSent),
            ("only acknowledged", acknowledged, Acknowledged),
            ("that, too late", Facts { is_counted: false, ..acknowledged }, AcknowledgedLate),
            ("its version is confirmed first", Facts { receipt: Some(Same), ..sent }, Stored),
            ("it holds a newer version", Facts { receipt: Some(Different), ..acknowledged }, KeptOther),
            (
                "declined, and no check",
                Facts { receipt: Some(Missing), check: Some(Unknown), ..acknowledged },
                Declined,
            ),
            ("declined, but found", Facts { receipt: Some(Missing), check: Some(Same), ..acknowledged }, Stored),
            ("a check is running", Facts { is_being_checked: true, ..acknowledged }, Unconfirmed),
            ("it got no response", Facts { check: Some(Unknown), ..acknowledged }, Acknowledged),
            ("it found nothing", Facts { check: Some(Missing), ..acknowledged }, Declined),
            ("no version, and nothing found", Facts { check: Some(Missing), ..silent }, Unconfirmed),
            ("no version, and an old value", Facts { check: Some(Different), ..silent }, Unconfirmed),
            ("no version, but found", Facts { check: Some(Same), ..silent }, Stored),
            ("no acknowledgment", reset, Failed(Failure::Reset)),
            ("that, but found", Facts { check: Some(Same), ..reset }, Stored),
            ("that, and nothing found", Facts { check: Some(Missing), ..reset }, Declined),
            ("no connection, and nothing found", Facts { check: Some(Missing), ..closed }, Failed(Failure::Closed)),
        ] {
            assert_eq!(facts.judge(), expected, "{case}");
        }
    }
}
