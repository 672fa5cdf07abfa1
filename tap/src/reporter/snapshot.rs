//! The events that a file or a window begins with.

use std::{collections::HashSet, time::Instant};

use libp2p::{
    PeerId,
    kad::{self, store::RecordStore},
};

use super::{Reporter, cause, identified, mode, provider_added};
use crate::{
    Key, NodeEvent, Obstacle, QueryCall, RecordOrigin, SessionInfo, StoredProvider, StoredRecord, Via,
    reader::{Reader, Report},
    stored,
    table::{entries, routing_table},
};

/// Records of each kind in a snapshot. Reading them takes some milliseconds, in which the program waits.
const MAX_RECORDS: usize = 4_096;

impl Reporter {
    /// Returns the events that lead to the present state, before these reports.
    pub(super) fn snapshot<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        me: PeerId,
        reader: &Reader,
        reports: &[Report],
    ) -> Vec<NodeEvent> {
        let session = self.session(kad, me);
        self.outlets.describe(session.clone());
        let mut events = vec![NodeEvent::Session(session)];
        events.extend(self.listening.iter().map(|address| NodeEvent::Listening { address: address.clone() }));
        events.push(self.external_addresses());
        let known = entries(kad).into_iter();
        if known.len() == 0 {
            events.extend(self.past.closed_connections()); // they show why the table is empty
        }
        events.extend(known.map(|(peer, addresses)| NodeEvent::PeerDiscovered { peer, via: Via::Kad, addresses }));
        events.extend(self.connected.iter().map(|(peer, (direction, address))| NodeEvent::Connected {
            peer: *peer,
            direction: *direction,
            address: address.clone(),
        }));
        events.extend(self.protocols.iter().map(identified));
        let serving =
            |(peer, obstacle): (&PeerId, &Option<Obstacle>)| NodeEvent::Serving { peer: *peer, obstacle: *obstacle };
        events.extend(self.servers.iter().map(serving));
        events.push(NodeEvent::RoutingTable { buckets: routing_table(kad, &me) });
        events.push(self.past.changes());
        self.read_store(kad.store_mut(), me, &mut events);
        events.extend(self.past.expiries().chain(self.past.queries()));
        let requests = self.requests.with_time(Instant::elapsed);
        events.push(NodeEvent::Requests(Box::new(requests)));
        let is_reported =
            |id| reports.iter().any(|report| matches!(report, Report::Started { id: new, .. } if *new == id));
        for (id, kind, key, known) in reader.running().filter(|(id, ..)| !is_reported(*id)) {
            let query = self.number(id);
            events.push(NodeEvent::QueryStarted { query, kind, key, cause: cause(kind, query), known });
            let ran = kad.query(&id).and_then(|query| query.stats().duration());
            events.extend(self.call(kad, id).map(|call| NodeEvent::QueryCalled(Box::new(QueryCall { ran, ..call }))));
        }
        events
    }

    pub(super) fn external_addresses(&self) -> NodeEvent {
        NodeEvent::ExternalAddresses { addresses: self.external.iter().cloned().collect() }
    }

    /// Adds the records in the store: at most some thousand of each kind, since the program waits meanwhile.
    fn read_store(&self, store: &impl RecordStore, me: PeerId, events: &mut Vec<NodeEvent>) {
        if !self.may_read_store {
            return events.push(NodeEvent::StoreUnread { more: 0, closed: true });
        }
        let how = Some(RecordOrigin::Held);
        let mut records = store.records();
        for record in records.by_ref().take(MAX_RECORDS) {
            let how = how.filter(|_| record.publisher == Some(me)); // who sent the others is not known
            events.push(NodeEvent::RecordStored(Box::new(StoredRecord { how, ..stored::record(&record, None) })));
            let ago = record.expires.and_then(|at| Instant::now().checked_duration_since(at));
            events.extend(ago.map(|ago| NodeEvent::CopyExpired { key: Key::new(record.key.to_vec()), ago }));
        }
        let more = records.size_hint().0; // exact for a `MemoryStore`
        let more = more.max(usize::from(records.next().is_some()));
        drop(records);
        if more > 0 {
            events.push(NodeEvent::StoreUnread { more, closed: false });
        }
        events.extend(store.provided().take(MAX_RECORDS).map(|record| {
            NodeEvent::ProviderAdded(Box::new(StoredProvider { how, ..stored::provider(&record, None) }))
        }));
        let announced: HashSet<_> = self.past.announcements().collect();
        events.extend(announced.into_iter().filter_map(|(key, peer)| provider_added(store, key, *peer, Some(*peer))));
    }

    /// Sets the first line for windows that open while the program does not poll its swarm.
    pub(crate) fn describe<S: RecordStore + Send + 'static>(&self, kad: &kad::Behaviour<S>, me: PeerId) {
        self.outlets.describe(self.session(kad, me));
    }

    fn session<S: RecordStore + Send + 'static>(&self, kad: &kad::Behaviour<S>, me: PeerId) -> SessionInfo {
        let protocol = kad.protocol_names().first().map(ToString::to_string);
        SessionInfo {
            protocol: protocol.unwrap_or_default(),
            mode: mode(kad.mode()),
            program: program(),
            up: Some(self.start.elapsed()),
            started: Some(self.started),
            ..SessionInfo::of(me)
        }
    }
}

/// Returns the name of this program.
fn program() -> Option<String> {
    Some(std::env::current_exe().ok()?.file_name()?.to_string_lossy().into_owned())
}
