//! What has happened to a record since a query for it ended.

use super::{Holders, Holding, Oracle, Provision, Subject, sightings::RecordLog};
use crate::{
    dht::{Key, PeerId, Timestamp},
    event::RecordKind,
    state::{Query, State},
};

/// The changes that a query's result cannot know of. [`Holders`] tells what has become of each peer's copy.
#[derive(Clone, Debug, Default)]
pub struct Changes {
    /// Whether a different value has replaced the one that the query found or stored.
    pub is_value_replaced: bool,
    /// Whether this node is known to hold no such record now.
    pub lacks_own_copy: bool,
    /// Whether a value or a provider has turned up that the query did not find.
    pub has_arrival: bool,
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
        let mut changes = Changes { lacks_own_copy, ..Changes::default() };

        if subject.kind == RecordKind::Provider {
            let providers = self.providers(&query.key, oracle, now);
            let reported = query.reported_providers(self.session.peer);
            let has_new_provider = providers.with(Provision::Active).any(|peer| !reported.contains(&peer));
            changes.has_arrival = has_news && has_new_provider && !query.kind.stores();
            changes.lost_providers = query.live_providers().filter(|peer| !providers.is_active(peer)).collect();
        } else if query.kind.stores() || query.found_value().is_some() {
            changes.is_value_replaced = self.is_value_replaced(query, holders, &log, has_demo_news);
        } else {
            changes.has_arrival =
                has_news && (holders.own.is_some() || holders.peers_with(Holding::Copy).next().is_some());
        }
        changes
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
        let current_own = own.filter(|_| holders.own == Some(Holding::Copy));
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
