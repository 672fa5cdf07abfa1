//! Builds snapshots. A snapshot is the sequence of events that brings a new sink up to the node's current state.

use std::{collections::HashSet, env, time::Instant};

use libp2p::{
    PeerId,
    kad::{self, store::RecordStore},
};

use super::{Reporter, history::Announcement, identified_event, provider_added_event, query_started_event};
use crate::{
    Key, NodeEvent, RecordOrigin, SessionInfo, Via, convert_mode,
    model::stored,
    reader::{Reader, Report, table},
};

/// The limit on values, and separately on the node's own provider records, in a snapshot. Reading this many blocks the
/// program for a few milliseconds.
const MAX_SNAPSHOT_RECORDS: usize = 4_096;

impl Reporter {
    /// Takes a snapshot. `upcoming_reports` are emitted right after it, so the queries that they start are left out.
    pub(super) fn snapshot<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        local_peer: PeerId,
        reader: &Reader,
        upcoming_reports: &[Report],
    ) -> Vec<NodeEvent> {
        let session = self.session_info(kad, local_peer);
        self.sinks.set_session(session.clone());

        let mut events = vec![NodeEvent::Session(session)];
        for address in self.listen_addresses.iter() {
            events.push(NodeEvent::Listening { address: address.clone() });
        }
        events.push(self.external_addresses_event());

        self.snapshot_peers(kad, &mut events);
        events.push(NodeEvent::RoutingTable { buckets: table::routing_table(kad, &local_peer) });
        events.push(self.history.routing_changes_event());

        if self.can_read_store {
            snapshot_values(kad.store_mut(), local_peer, &mut events);
            self.snapshot_providers(kad.store_mut(), &mut events);
        } else {
            events.push(NodeEvent::StoreUnread { more: 0, closed: true });
        }
        events.extend(self.history.expired_record_events());

        events.extend(self.history.finished_query_events());
        // This ends the snapshot, so all peers, buckets and records must precede it.
        events.push(NodeEvent::Requests(Box::new(self.requests.map_time(Instant::elapsed))));
        self.snapshot_running_queries(kad, reader, upcoming_reports, &mut events);
        events
    }

    fn snapshot_peers<S: RecordStore + Send + 'static>(
        &self,
        kad: &mut kad::Behaviour<S>,
        events: &mut Vec<NodeEvent>,
    ) {
        let table_entries = table::entries(kad);
        if table_entries.is_empty() {
            // Past connections can explain why the routing table is empty.
            events.extend(self.history.closed_connection_events());
        }
        for (peer, addresses) in table_entries {
            events.push(NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses });
        }
        for (&peer, connection) in &self.connections {
            events.push(connection.to_event(peer));
        }
        for (&peer, protocols) in &self.protocols {
            events.push(identified_event(peer, protocols.clone()));
        }
        for (&peer, &obstacle) in &self.servers {
            events.push(NodeEvent::Serving { peer, obstacle });
        }
    }

    fn snapshot_providers(&self, store: &impl RecordStore, events: &mut Vec<NodeEvent>) {
        for record in store.provided().take(MAX_SNAPSHOT_RECORDS) {
            let mut provider = stored::from_provider_record(&record, None);
            provider.how = Some(RecordOrigin::Held);
            events.push(NodeEvent::ProviderAdded(Box::new(provider)));
        }

        let unique_announcements: HashSet<_> = self.history.announcements().collect();
        for Announcement { key, provider } in unique_announcements {
            if let Some(event) = provider_added_event(store, key, *provider, Some(*provider)) {
                events.push(event);
            }
        }
    }

    fn snapshot_running_queries<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &kad::Behaviour<S>,
        reader: &Reader,
        upcoming_reports: &[Report],
        events: &mut Vec<NodeEvent>,
    ) {
        for (kad_id, query) in reader.active_queries() {
            if upcoming_reports.iter().any(|report| matches!(report, Report::Started { id, .. } if *id == kad_id)) {
                continue;
            }

            let id = self.query_ids.get_or_assign(kad_id);
            events.push(query_started_event(id, query.kind, query.key.clone(), query.initial_peers.clone(), None));
            if let Some(mut call) = self.query_call(kad, kad_id) {
                call.ran = kad.query(&kad_id).and_then(|kad_query| kad_query.stats().duration());
                events.push(NodeEvent::QueryCalled(Box::new(call)));
            }
        }
    }

    pub(super) fn external_addresses_event(&self) -> NodeEvent {
        NodeEvent::ExternalAddresses { addresses: self.external_addresses.iter().cloned().collect() }
    }

    /// Sets the session that is reported to sinks which open while the program is not polling its swarm.
    pub(crate) fn publish_session<S: RecordStore + Send + 'static>(&self, kad: &kad::Behaviour<S>, local_peer: PeerId) {
        self.sinks.set_session(self.session_info(kad, local_peer));
    }

    fn session_info<S: RecordStore + Send + 'static>(
        &self,
        kad: &kad::Behaviour<S>,
        local_peer: PeerId,
    ) -> SessionInfo {
        SessionInfo {
            protocol: kad.protocol_names().first().map_or_default(ToString::to_string),
            mode: convert_mode(kad.mode()),
            disjoint_paths: self.uses_disjoint_paths,
            program: executable_name(),
            up: Some(self.start.elapsed()),
            started: Some(self.start_time),
            ..SessionInfo::new(local_peer)
        }
    }
}

/// Adds the stored values to a snapshot, followed by a count of those that exceed the limit.
fn snapshot_values(store: &impl RecordStore, local_peer: PeerId, events: &mut Vec<NodeEvent>) {
    let mut records = store.records();
    for record in records.by_ref().take(MAX_SNAPSHOT_RECORDS) {
        // The origin is left open for the records of other publishers, because their sender is unknown.
        let is_own = record.publisher == Some(local_peer);
        let mut value = stored::from_record(&record, None);
        value.how = is_own.then_some(RecordOrigin::Held);
        events.push(NodeEvent::RecordStored(Box::new(value)));

        if let Some(expires) = record.expires
            && let Some(ago) = Instant::now().checked_duration_since(expires)
        {
            events.push(NodeEvent::CopyExpired { key: Key::new(record.key.to_vec()), ago });
        }
    }

    // The size hint is exact for a `MemoryStore`, but another store may always report zero.
    let (mut omitted, _) = records.size_hint();
    if records.next().is_some() {
        omitted = omitted.max(1);
    }
    if omitted > 0 {
        events.push(NodeEvent::StoreUnread { more: omitted, closed: false });
    }
}

fn executable_name() -> Option<String> {
    let path = env::current_exe().ok()?;
    Some(path.file_name()?.to_string_lossy().into_owned())
}
