//! What has happened to a record since a query for it ended.

use std::collections::BTreeSet;

use super::{Holders, Holding, Oracle, Provision, Subject, sightings::RecordLog};
use crate::{
    dht::{Key, PeerId, Timestamp},
    event::RecordKind,
    state::{Query, State},
};

/// The changes that a query's result cannot know of. [`Holders`] tells what has become of each peer's copy.
#[derive(Clone, Debug, Default)]
#[expect(clippy::struct_excessive_bools, reason = "the changes are independent")]
pub struct Changes {
    /// Whether a different value has replaced the one that the query found or stored.
    pub is_value_replaced: bool,
    /// Whether this node is known to hold no such record now.
    pub lacks_own_copy: bool,
    /// Whether a value or a provider has turned up that the query did not find.
    pub has_arrival: bool,
    /// Whether the record that the query stored has reached further peers.
    pub has_spread: bool,
    /// Whether a peer has sent the record again, and so probably to the other holders too.
    pub is_renewed: bool,
    /// The query's providers that have gone or withdrawn.
    pub lost_providers: Vec<PeerId>,
}

impl State {
    /// Returns no changes while the query is running. `holders` are those of the query's record.
    pub fn changes_since(&self, query: &Query, holders: &Holders, oracle: Oracle, now: Timestamp) -> Changes {
        let Some(end) = query.finished else { return Changes::default() };
        // The key of a query can have a reported position, which the keys of records do not.
        let key = Key::new(query.key.bytes());
        let subject = Subject::new(RecordKind::for_query(query.kind), &key);
        let log = self.record_log(subject, now);
        let has_demo_news =
            matches!(oracle, Oracle::Demo(demo) if demo.changed_at(subject.kind, &query.key) > Some(end));
        let has_news = has_demo_news || log.last_news() > Some(end);
        let lacks_own_copy = holders.own.is_none() && self.knows_own_record(&key);
        let mut changes = Changes { lacks_own_copy, is_renewed: log.received_at > Some(end), ..Changes::default() };

        if query.kind.stores() {
            let mut news = log.peers.iter().filter(|(peer, seen)| seen.at > end && !query.is_stored_on(peer));
            changes.has_spread = news.any(|(peer, _)| matches!(holders.get(peer), Holding::Copy | Holding::Sent));
        }
        if subject.kind == RecordKind::Provider {
            let providers = self.providers(&query.key, oracle, now);
            let reported = self.reported_providers(query);
            let has_new_provider = providers.with(Provision::Active).any(|peer| !reported.contains(&peer));
            changes.has_arrival = has_news && has_new_provider && !query.kind.stores();
            for peer in &query.live_providers {
                let held_record = query
                    .truth
                    .as_ref()
                    .is_none_or(|truth| truth.holders.contains(peer) || truth.guests.contains(peer));
                let is_lost = match providers.get(peer) {
                    Some(Provision::Active) => false,
                    // A demo also knows of withdrawals that came before the query.
                    Some(Provision::Withdrawn) => has_demo_news || holders.get(peer) != Holding::Copy,
                    Some(Provision::Gone) => true,
                    // The recording of a demo lacks the renewals on other nodes.
                    None => !matches!(oracle, Oracle::RecordedDemo(_)),
                };
                if held_record && is_lost {
                    changes.lost_providers.push(*peer);
                }
            }
        } else if query.has_value() {
            changes.is_value_replaced = self.is_value_replaced(query, holders, &log, has_demo_news);
        } else {
            changes.has_arrival =
                has_news && (holders.own.is_some() || holders.peers_with(Holding::Copy).next().is_some());
        }
        changes
    }

    /// Returns the providers that a query has found or announced.
    fn reported_providers(&self, query: &Query) -> BTreeSet<PeerId> {
        let checked = query.copies.iter().flat_map(|copies| &copies.closest).flat_map(|copy| &copy.providers);
        let announced = query.kind.is_provide().then_some(self.session.peer);
        query.providers.iter().chain(checked).copied().chain(announced).collect()
    }

    /// Returns the providers of a query that has just ended, except for those known to have gone or withdrawn.
    pub(in crate::state) fn live_providers(&self, query: &Query) -> Vec<PeerId> {
        let reported = self.reported_providers(query);
        if reported.is_empty() {
            return Vec::new();
        }
        let Some(end) = query.finished else { return Vec::new() };
        let known = self.providers(&query.key, Oracle::None, end);
        reported
            .into_iter()
            .filter(|peer| known.is_active(peer) && query.presence(peer, self).mark().is_none())
            .collect()
    }

    /// Returns whether the listed store tells what this node holds for a key. Another program may report its records
    /// late or never, so it must have reported this one.
    fn knows_own_record(&self, key: &Key) -> bool {
        let is_own_node = self.session.program.is_none() && self.has_snapshot;
        let was_reported = self.records.with_key(key).next().is_some()
            || self.records.removed.iter().any(|removed| removed.record.identity.key == *key);
        let is_listed = !self.program.is_store_unreadable && self.records.unlisted_count == 0;
        is_listed && (is_own_node || was_reported)
    }

    fn is_value_replaced(&self, query: &Query, holders: &Holders, log: &RecordLog, has_demo_news: bool) -> bool {
        let key = Key::new(query.key.bytes());
        let own = self.records.find_value(&key);
        let current_own = if holders.own == Some(Holding::Copy) { own } else { None };
        let was_written = has_demo_news || Some(log.changed_at) > query.finished;
        match query.found_value() {
            Some(found) if has_demo_news => current_own.is_none_or(|own| own.value.as_deref() != Some(found)),
            Some(found) => {
                let has_own_changed = own.is_some_and(|own| own.changed_at > query.finished);
                (was_written || has_own_changed) && !log.is_current(found, own)
            }
            // The events of a `put` lack its value, so only an unchanged copy on this node shows that it is the same.
            None => {
                let is_same = current_own.is_some_and(|own| own.changed_at.max(own.first_arrived_at) <= query.finished);
                was_written && !is_same && self.knows_own_record(&key)
            }
        }
    }
}
