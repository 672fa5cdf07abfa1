//! What a query has seen of its record on each node, and what has become of those copies since.

use std::collections::HashMap;

use super::status::{self, Mark, Status};
use crate::view::{Scene, widgets::query_status::quote_value};
use kadscope_engine::{
    dht::{Failure, Kind, PeerId},
    event::{RecordKind, StoreCheck},
    state::{
        FoundValue, Lookup, Query,
        queries::lookup::{LookupPeer, StoreStatus},
        records::{
            RecordIdentity,
            holders::{Holding, Subject},
        },
    },
};

const MAX_VALUE_WIDTH: usize = 18;

/// Returns the status of each node that has the record or was sent it, including this node.
pub(crate) fn record_statuses(scene: &Scene, query: &Query, lookup: &Lookup) -> HashMap<PeerId, Status> {
    if scene.hides.holders {
        return HashMap::new();
    }

    // The sources below go from the least to the most reliable, so later statuses overwrite earlier ones.
    let findings = Findings::new(scene, query);
    let mut statuses: HashMap<PeerId, Status> = findings.returned_values().collect();
    statuses.extend(lookup.peers.values().filter_map(|peer| Some((peer.id, findings.request_status(peer)?))));
    statuses.extend(findings.checked_copies());
    statuses.extend(findings.own_status().map(|status| (scene.state.session.peer, status)));

    let holders = scene.holders(Subject::new(RecordKind::for_query(query.kind), &query.key));
    for (peer, status) in statuses.iter_mut().filter(|(_, status)| status.mark == Mark::Holder) {
        if let Some(current) = findings.corrected_status(peer, holders.get(peer)) {
            *status = current;
        }
    }
    statuses
}

struct Findings<'a> {
    scene: &'a Scene<'a>,
    query: &'a Query,
    best_value: Option<&'a [u8]>,
    /// The status of a node that holds a provider record, such as "points to n0".
    pointer: Status,
}

impl<'a> Findings<'a> {
    fn new(scene: &'a Scene<'a>, query: &'a Query) -> Self {
        let provider = scene.providers(RecordKind::for_query(query.kind), &query.key).only();
        // Name the only known provider unless the query found others. An old query may have found providers that this
        // node has since forgotten.
        let provider = provider.filter(|only| query.providers.iter().all(|found| found == only));
        let best_value = query.best_value().map(|(value, _)| value);
        Self { scene, query, best_value, pointer: Status::pointing_to(scene, provider) }
    }

    /// Returns the nodes that have returned a value to a `get`.
    fn returned_values(&self) -> impl Iterator<Item = (PeerId, Status)> {
        let local_peer = self.scene.state.session.peer;
        self.query.values.iter().flat_map(move |FoundValue { value, holders }| {
            let mark = if Some(&value[..]) == self.best_value { Mark::Holder } else { Mark::OtherValue };
            let status = Status::new(mark, format!("has {}", quote_value(self.query, value, MAX_VALUE_WIDTH)));
            holders.iter().map(move |holder| (holder.unwrap_or(local_peer), status.clone()))
        })
    }

    /// Returns the status of a peer that was sent the record, or has returned a provider.
    fn request_status(&self, peer: &LookupPeer) -> Option<Status> {
        let query = self.query;
        // Asking a peer what it holds is more reliable than its acknowledgment.
        let check = query.store_checks.as_ref().and_then(|checks| checks.get(&peer.id));
        let may_have_arrived = matches!(peer.failure, Some(Failure::TimedOut | Failure::Closed | Failure::ClosedThere));
        let (mark, words) = match (check, peer.store_status) {
            (Some(StoreCheck::Same), _) => (Mark::Holder, "stored it"),
            (Some(StoreCheck::Different), _) => (Mark::OtherValue, "other value"),
            (None | Some(StoreCheck::Unknown), Some(StoreStatus::Failed)) if may_have_arrived => {
                (Mark::Unused, "unconfirmed")
            }
            (Some(StoreCheck::Missing), _) | (_, Some(StoreStatus::Failed | StoreStatus::NotSent)) => {
                (Mark::Failed, "not stored")
            }
            (_, Some(StoreStatus::Done)) if query.kind.is_provide() => return Some(self.pointer.clone()),
            (_, Some(StoreStatus::Done)) if query.unchecked.contains(&peer.id) => (Mark::Responded, "unchecked"),
            (_, Some(StoreStatus::Done)) => (Mark::Holder, "stored it"),
            (_, Some(StoreStatus::Pending)) if query.finished.is_some() => (Mark::Unused, "unconfirmed"),
            (_, Some(StoreStatus::Pending)) => (Mark::Waiting, "storing"),
            (_, None) => {
                let has_named_provider = query.kind == Kind::Providers && peer.has_record && !peer.is_late;
                return has_named_provider.then(|| self.pointer.clone());
            }
        };
        Some(Status::new(mark, words))
    }

    /// Returns the status of each peer that responded when the `copies` command requested the record from it.
    fn checked_copies(&self) -> impl Iterator<Item = (PeerId, Status)> {
        let query = self.query;
        let best = query.copies.as_ref().and_then(|copies| copies.best_value(&query.key, query.wall_clock_start));
        let responses = query.copies.iter().flat_map(|copies| &copies.closest).filter(|copy| copy.failure.is_none());
        responses.map(move |copy| {
            let has_other_value = copy.value.as_deref().zip(best).is_some_and(|(value, best)| value != best);
            let status = match (RecordKind::for_query(query.kind), copy.has_record) {
                _ if has_other_value => Status::new(Mark::OtherValue, "other value"),
                (RecordKind::Provider, true) => self.pointer.clone(),
                (RecordKind::Provider, false) => Status::naming_no_provider(Mark::Responded),
                (RecordKind::Value, true) => Status::new(Mark::Holder, "has a copy"),
                (RecordKind::Value, false) => Status::new(Mark::Responded, "no copy"),
            };
            (copy.peer, status)
        })
    }

    /// Returns the status of this node, if the query has stored or found the record here.
    fn own_status(&self) -> Option<Status> {
        let query = self.query;
        let has_published = query.store_requests > 0 || query.deferral.is_some();
        let keeps_original = has_published && self.scene.state.holds_own_copy(query);
        let was_found_here = query.copies.as_ref().is_some_and(|copies| copies.is_stored_locally)
            || query.providers.iter().any(|provider| self.held_record_of(*provider));
        (keeps_original || was_found_here).then(|| match RecordKind::for_query(query.kind) {
            RecordKind::Value => Status::new(Mark::Holder, "own copy"),
            RecordKind::Provider => self.pointer.clone(),
        })
    }

    /// Returns whether this node holds a provider's record, and already did when the query started.
    fn held_record_of(&self, provider: PeerId) -> bool {
        let record = self.scene.state.records.find(&RecordIdentity::new(self.query.key.clone(), Some(provider)));
        record.is_some_and(|record| record.first_arrived_at <= Some(self.query.started))
    }

    /// Returns an updated status, such as "now stopped" or "expired", for a node that the query counted as a holder.
    /// `holding` is what the node is known to hold now. Returns `None` if the original status still applies.
    ///
    /// The query may have ended long ago, and a peer that was sent an announcement may not have stored it.
    fn corrected_status(&self, peer: &PeerId, holding: Holding) -> Option<Status> {
        let Self { scene, query, .. } = *self;
        let is_announcement = query.kind.is_provide();
        let is_fresh = query.finished.is_none() && !is_announcement;
        if query.kind.stores()
            && let Some(mark) = status::attacker(scene, query, peer)
        {
            return Some(Status::new(mark, "discarded°"));
        }
        Some(match holding {
            _ if scene.has_stopped_since(peer, query) => Status::new(Mark::Lost, "now stopped"),
            _ if self.is_value_replaced() => Status::new(Mark::FormerHolder, "had it"),
            _ if is_announcement && scene.state.ignores_announcement(query, peer) => {
                Status::new(Mark::Responded, "ignores it")
            }
            _ if is_fresh || *peer == scene.state.session.peer => return None,
            Holding::Copy => return None,
            Holding::Nothing if is_announcement && !scene.demo.exists() => {
                Status::naming_no_provider(Mark::FormerHolder)
            }
            Holding::Gone => Status::new(Mark::Lost, "now gone"),
            Holding::OtherValue => Status::new(Mark::FormerHolder, "outdated"),
            Holding::Expired(_) => Status::new(Mark::FormerHolder, "expired"),
            _ if is_announcement => Status::new(Mark::Sent, "sent"),
            Holding::Sent | Holding::Nothing | Holding::Unchecked => Status::new(Mark::FormerHolder, "had it"),
        })
    }

    /// Returns whether, after the query ended, this node stored a value other than the one that the query found.
    fn is_value_replaced(&self) -> bool {
        let Some((found, finished)) = self.best_value.zip(self.query.finished) else { return false };
        let own = self.scene.state.records.find_value(&self.query.key);
        own.is_some_and(|own| own.changed_at > Some(finished) && own.value.as_deref() != Some(found))
    }
}
