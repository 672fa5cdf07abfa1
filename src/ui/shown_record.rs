//! The record that the main screen is about.

use super::Ui;
use kadscope_engine::{
    dht::{Key, Kind, Timestamp},
    event::RecordKind,
    state::{State, records::RecordEntry},
};

/// How many of the newest records are searched for one that a peer has sent.
const MAX_SEARCHED_RECORDS: usize = 100;

#[derive(Clone, PartialEq, Eq, Debug)]
pub struct ShownRecord {
    pub kind: RecordKind,
    pub key: Key,
    /// When the query started, or the record arrived.
    pub since: Timestamp,
}

impl Ui {
    /// Returns the record of the followed query. Before the first query, this is what a peer last stored or announced.
    pub fn shown_record(&self, state: &State) -> Option<ShownRecord> {
        let Some(query) = self.followed_query(state) else {
            return state.records.iter().take(MAX_SEARCHED_RECORDS).find_map(|(_, record)| received_record(record));
        };
        let shown =
            ShownRecord { kind: RecordKind::for_query(query.kind), key: query.key.clone(), since: query.started };
        (!matches!(query.kind, Kind::Closest | Kind::Bootstrap)).then_some(shown)
    }
}

fn received_record(record: &RecordEntry) -> Option<ShownRecord> {
    let since = record.changed_at.or(record.first_arrived_at).filter(|_| record.sender().is_some())?;
    let kind = if record.identity.provider().is_some() { RecordKind::Provider } else { RecordKind::Value };
    Some(ShownRecord { kind, key: record.identity.key.clone(), since })
}
