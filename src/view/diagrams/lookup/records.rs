//! What a query has seen of its record on each node, and what has become of those copies since.
//!
//! A finished query's headline is history, and its rows are now. If they differ, the headline has to say so.

use std::collections::HashMap;

use super::status::{self, Mark, Status};
use crate::view::{Scene, widgets::query_status::quote_value};
use kadscope_engine::{
    dht::{Kind, PeerId},
    event::RecordKind,
    state::{
        FoundValue, Lookup, Peer, Query,
        queries::{
            lookup::{LookupPeer, PeerStage},
            query::StoreResult,
        },
        records::{
            RecordIdentity,
            holders::{Changes, Holders, Holding, Subject},
        },
    },
};

const MAX_VALUE_WIDTH: usize = 18;

/// Returns the status of each node that has the record or was sent it, including this node.
pub(crate) fn record_statuses(scene: &Scene, query: &Query, lookup: &Lookup) -> HashMap<PeerId, Status> {
    Findings::new(scene, query).map_or_default(|findings| findings.statuses(lookup))
}

/// Returns whether a finished query's headline no longer holds: a peer, copy or provider was lost, the value has changed or
/// spread, or a record has arrived that the query missed. Losses on the nodes in `admitted` do not count.
pub(crate) fn is_outdated(scene: &Scene, query: &Query, admitted: &[PeerId]) -> bool {
    let (Some(lookup), Some(_)) = (query.lookup(), query.finished) else { return false };
    if query.kind == Kind::Closest && query.target_peer.is_none() {
        let has_gone = |peer: &Peer| peer.is_gone() && peer.gone_at > query.finished;
        let is_lost = |peer: &PeerId| scene.is_stopped(peer) || scene.state.peers.get(peer).is_some_and(has_gone);
        return lookup.closest_responders().any(|peer| is_lost(&peer.id));
    }
    let Some(findings) = Findings::new(scene, query) else { return false };
    let Changes { is_value_replaced, has_arrival, has_spread, lost_providers, .. } = &findings.changes;
    let is_change = |peer: &PeerId, status: &Status| match status.mark {
        Mark::Lost | Mark::SilentHolder => !admitted.contains(peer),
        // A demo may know that the value was outdated even when the query found it.
        Mark::FormerHolder => findings.holders.get(peer) != Holding::OtherValue,
        _ => status.is_news,
    };
    // The headline of `providers` names the providers, and not the peers that point to them.
    let names_holders = query.kind != Kind::Providers;
    *is_value_replaced
        || *has_arrival
        || *has_spread
        || lost_providers.iter().any(|peer| !admitted.contains(peer))
        || (names_holders && findings.statuses(lookup).iter().any(|(peer, status)| is_change(peer, status)))
}

struct Findings<'a> {
    holders: Holders,
    changes: Changes,
    scene: &'a Scene<'a>,
    query: &'a Query,
    best_value: Option<&'a [u8]>,
    /// The status of a node that holds a provider record, such as "points to n0".
    pointer: Status,
}

impl<'a> Findings<'a> {
    /// Returns `None` if the query is not about a record, or a quiz hides its holders.
    fn new(scene: &'a Scene<'a>, query: &'a Query) -> Option<Self> {
        if scene.hides.holders || matches!(query.kind, Kind::Closest | Kind::Bootstrap) {
            return None;
        }
        let holders = scene.holders(Subject::new(RecordKind::for_query(query.kind), &query.key));
        let changes = scene.changes_since(query, &holders);
        let provider = scene.providers(RecordKind::for_query(query.kind), &query.key).only();
        // Name the only known provider unless the query found others. An old query may have found providers that this
        // node has since forgotten.
        let provider = provider.filter(|only| query.providers.iter().all(|found| found == only));
        let pointer = Status::pointing_to(scene, provider);
        Some(Self { holders, changes, scene, query, best_value: query.found_value(), pointer })
    }

    fn statuses(&self, lookup: &Lookup) -> HashMap<PeerId, Status> {
        // The sources below go from the least to the most reliable, so later statuses overwrite earlier ones.
        let mut statuses: HashMap<PeerId, Status> = self.returned_values().collect();
        statuses.extend(lookup.peers.values().filter_map(|peer| Some((peer.id, self.request_status(peer)?))));
        statuses.extend(self.checked_copies());
        statuses.extend(self.own_status().map(|status| (self.scene.state.session.peer, status)));

        for (peer, status) in &mut statuses {
            if let Some(current) = self.corrected_status(peer, status.mark) {
                *status = current;
            }
        }
        statuses.extend(self.new_holders(lookup).into_iter().map(|peer| (peer, Status::new_holder())));
        statuses
    }

    /// Returns the nodes that hold a value although the result says that they do not.
    fn new_holders(&self, lookup: &Lookup) -> Vec<PeerId> {
        let mut peers: Vec<PeerId> = match (self.query.kind, &self.query.copies) {
            (Kind::Get, _) if self.changes.has_arrival => {
                lookup.peers.values().filter(|peer| peer.stage == PeerStage::Responded).map(|peer| peer.id).collect()
            }
            (Kind::Copies, Some(copies)) if !self.changes.is_value_replaced => {
                let empty = copies.closest.iter().filter(|copy| !copy.has_record && copy.failure.is_none());
                empty.map(|copy| copy.peer).collect()
            }
            _ => return Vec::new(),
        };
        peers.retain(|peer| self.holders.get(peer) == Holding::Copy && !self.query.is_attacker(peer));
        if self.changes.has_arrival && self.holders.own == Some(Holding::Copy) {
            peers.push(self.scene.state.session.peer);
        }
        peers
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
        let Some(result) = query.store_result(&peer.id) else {
            let has_named_provider = query.kind == Kind::Providers && peer.has_record && !peer.is_late;
            return has_named_provider.then(|| self.pointer.clone());
        };
        let (mark, words) = match result {
            StoreResult::Acknowledged | StoreResult::AcknowledgedLate if query.kind.is_provide() => {
                return Some(self.pointer.clone());
            }
            StoreResult::Stored | StoreResult::Acknowledged | StoreResult::AcknowledgedLate => {
                (Mark::Holder, "stored it")
            }
            StoreResult::KeptOther => (Mark::OtherValue, "other value"),
            StoreResult::Pending if query.finished.is_none() => (Mark::Waiting, "storing"),
            StoreResult::Pending | StoreResult::Unconfirmed => (Mark::Unused, "unconfirmed"),
            result if result.may_have_arrived() => (Mark::Unused, "unconfirmed"),
            StoreResult::Declined | StoreResult::Failed(_) | StoreResult::NotSent => (Mark::Failed, "not stored"),
        };
        Some(Status::new(mark, words))
    }

    /// Returns the status of each peer that responded when the `copies` command requested the record from it.
    fn checked_copies(&self) -> impl Iterator<Item = (PeerId, Status)> {
        let query = self.query;
        let responses = query.copies.iter().flat_map(|copies| &copies.closest).filter(|copy| copy.failure.is_none());
        responses.map(move |copy| {
            let has_other_value = copy.value.as_deref().zip(self.best_value).is_some_and(|(value, best)| value != best);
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

    /// Returns whether this node held a provider's record when the query started.
    fn held_record_of(&self, provider: PeerId) -> bool {
        let records = &self.scene.state.records;
        let identity = RecordIdentity::new(self.query.key.clone(), Some(provider));
        let removed_since = records.removed.iter().rev().take_while(|removed| removed.removed_at > self.query.started);
        let mut held = records.find(&identity).into_iter().chain(removed_since.map(|removed| &removed.record));
        held.any(|record| *record.identity == identity && record.first_arrived_at <= Some(self.query.started))
    }

    /// Returns an updated status, such as "now stopped" or "expired", for a node on which the query has seen a record.
    /// Returns `None` if the status with this `mark` still applies.
    fn corrected_status(&self, node: &PeerId, mark: Mark) -> Option<Status> {
        let is_own = *node == self.scene.state.session.peer;
        let holding = if is_own { self.holders.own } else { Some(self.holding(node)) };
        match mark {
            Mark::Holder | Mark::OtherValue if is_own && self.changes.lacks_own_copy => Some(Status::former_holder()),
            Mark::Holder if is_own => self.changes.is_value_replaced.then(Status::former_holder),
            Mark::Holder => self.holder_status(node),
            Mark::OtherValue if !is_own && holding == Some(Holding::Gone) => self.holder_status(node),
            Mark::OtherValue if self.is_repaired(holding) => Some(Status::new_holder()),
            Mark::OtherValue if self.changes.is_value_replaced || holding == Some(Holding::Nothing) => {
                Some(Status::new(Mark::FormerHolder, "had another"))
            }
            _ => None,
        }
    }

    /// Returns whether a node that had another value when a finished query read it has since got the query's.
    fn is_repaired(&self, holding: Option<Holding>) -> bool {
        let has_read = self.query.finished.is_some() && !self.query.kind.stores() && !self.scene.knows_all_nodes();
        has_read && holding == Some(Holding::Copy) && !self.changes.is_value_replaced
    }

    /// Returns what a peer holds now. Once the value is replaced, `holders` no longer tracks the old value's peers.
    fn holding(&self, peer: &PeerId) -> Holding {
        let is_gone = self.changes.is_value_replaced && self.scene.state.peers.get(peer).is_some_and(Peer::is_gone);
        if is_gone { Holding::Gone } else { self.holders.get(peer) }
    }

    /// Returns what has become of a peer's copy, unless it is still there. A peer that was sent an announcement may
    /// never have stored it.
    fn holder_status(&self, peer: &PeerId) -> Option<Status> {
        let Self { scene, query, .. } = *self;
        let was_away = scene.state.peers.get(peer).is_some_and(|peer| peer.gone_at > Some(query.started));
        let is_announcement = query.kind.is_provide();
        let is_fresh = query.finished.is_none() && !is_announcement;
        if query.kind.stores()
            && let Some(mark) = status::attacker(scene, query, peer)
        {
            return Some(Status::new(mark, "discarded°"));
        }
        Some(match self.holding(peer) {
            _ if scene.is_stopped(peer) => Status::new(Mark::Lost, "now stopped"),
            Holding::Gone if self.changes.is_value_replaced => Status::for_gone_holder(scene, peer),
            _ if self.changes.is_value_replaced => Status::former_holder(),
            _ if is_announcement && scene.state.ignores_announcement(query, peer) => {
                Status::new(Mark::Responded, "ignores it")
            }
            _ if is_fresh => return None,
            Holding::Copy => return None,
            Holding::Nothing if is_announcement && !scene.knows_all_nodes() => {
                Status::naming_no_provider(Mark::FormerHolder)
            }
            Holding::Gone => Status::for_gone_holder(scene, peer),
            Holding::OtherValue => Status::new(Mark::FormerHolder, "outdated"),
            Holding::Expired(_) => Status::new(Mark::FormerHolder, "expired"),
            Holding::Nothing if was_away => Status::former_holder(),
            _ if is_announcement => Status::new(Mark::Sent, "was told"),
            Holding::Unchecked if self.changes.is_renewed && !was_away => Status::new(Mark::Responded, "unchecked"),
            Holding::Sent | Holding::Nothing | Holding::Unchecked => Status::former_holder(),
        })
    }
}
