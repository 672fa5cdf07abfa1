//! Tracks the node's own records that have not reached any peer yet. They are sent once a server is reachable.

use std::collections::BTreeSet;

use super::{MAX_RECORDS, RecordEntry};
use crate::{
    dht::{Key, Kind, QueryId},
    event::{RecordKind, RecordName, Verdict},
    state::{Query, State, queries::query::Deferral},
};

#[derive(Clone, Debug, Default)]
pub struct UnsentRecords(BTreeSet<RecordName>);

impl UnsentRecords {
    pub fn len(&self) -> usize {
        self.0.len()
    }

    pub fn is_empty(&self) -> bool {
        self.0.is_empty()
    }

    pub fn iter(&self) -> impl Iterator<Item = &RecordName> {
        self.0.iter()
    }

    pub(in crate::state) fn clear(&mut self) {
        self.0.clear();
    }

    /// Removes a record. Returns whether it was present.
    pub(in crate::state) fn remove(&mut self, kind: RecordKind, key: &Key) -> bool {
        self.0.remove(&RecordName { kind, key: key.clone() })
    }
}

impl State {
    /// Returns whether a record in the store is waiting for a server.
    pub fn is_unsent(&self, record: &RecordEntry) -> bool {
        let kind = match record.identity.provider() {
            None => RecordKind::Value,
            Some(provider) if provider == self.session.peer => RecordKind::Provider,
            Some(_) => return false,
        };
        self.unsent_records.0.contains(&RecordName { kind, key: record.identity.key.clone() })
    }

    pub(in crate::state) fn on_record_unsent(&mut self, kind: RecordKind, key: &Key, query: Option<QueryId>) -> bool {
        if self.unsent_records.len() < MAX_RECORDS {
            self.unsent_records.0.insert(RecordName { kind, key: key.clone() });
        }
        if let Some(query) = query {
            self.queries.update(query, |query| {
                // An automatic query queues its record again only if it was rejected.
                query.deferral = Some(if query.is_from_command() { Deferral::Queued } else { Deferral::Rejected });
            });
        }
        true
    }

    pub(in crate::state) fn on_record_sent(&mut self, kind: RecordKind, key: &Key, query: Option<QueryId>) -> bool {
        self.unsent_records.remove(kind, key);
        if let Some(query) = query {
            self.queries.update(query, |query| {
                // A repeated command reports its own result, which needs no explanation.
                if !query.is_from_command() {
                    query.deferral = Some(Deferral::Sent);
                }
            });
        }
        true
    }
}

/// Returns the sentence that a query's result adds about a deferred record.
pub(in crate::state) fn describe_deferral(query: &Query, verdict: &Verdict) -> Option<String> {
    let record = if matches!(query.kind, Kind::Provide | Kind::Reprovide) { "announcement" } else { "value" };
    match query.deferral? {
        // A peer may turn out to hold the value although its acknowledgment was lost.
        Deferral::Queued | Deferral::Rejected if verdict.is_ok() => None,
        Deferral::Queued => Some(format!("The {record} will be sent as soon as a peer can store it")),
        Deferral::Rejected => Some(format!("The {record} stays queued for another peer")),
        Deferral::Sent => Some(format!("The {record} was queued until a peer could store it")),
    }
}
