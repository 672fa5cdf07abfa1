//! Keeps the reader in sync with kad's list of running queries, their phases and their request counts.

use libp2p::{
    PeerId,
    kad::{self, AddProviderPhase, KBucketKey, PutRecordContext, QueryId, QueryInfo, store::RecordStore},
};

use super::{ActiveQuery, Reader, Report, UnsentRequest, candidates::Candidates, translate};
use crate::{Key, Kind, MAX_K, RpcKind, model::query::QueryCounts};

impl Reader {
    /// Starts tracking the queries that the program or kad has started since the last call.
    ///
    /// This should be called before each poll, so that a query which ends in that poll is already known.
    pub(crate) fn detect_new_queries<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>) {
        let new_ids: Vec<QueryId> =
            kad.iter_queries().map(|query| query.id()).filter(|id| !self.queries.contains_key(id)).collect();

        for id in new_ids {
            let Some(query) = kad.query(&id) else { continue };
            let info = query.info();
            self.local_peer = self.local_peer.or(local_peer_in_query(info));

            let (kind, key) = translate::kind_and_key(info);
            let request_kind = translate::request_kind(info);
            self.track_query(kad, id, kind, key, request_kind);
        }
    }

    pub(super) fn track_query<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        id: QueryId,
        kind: Kind,
        key: Key,
        request_kind: RpcKind,
    ) {
        let initial_peers = closest_local_peers(kad, &key);
        let query = ActiveQuery {
            kind,
            key: key.clone(),
            initial_peers: initial_peers.clone(),
            queued_requests: 0,
            earlier_counts: QueryCounts::default(),
            phase: 0,
            phase_finished: false,
            request_kind,
            candidates: Candidates::new(key.position(), &initial_peers),
        };
        self.queries.insert(id, query);
        self.reports.push(Report::Started { id, kind, key, known: initial_peers });
    }

    /// Catches up with everything that has changed in kad's running queries.
    pub(super) fn sync_queries<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>) {
        self.detect_new_queries(kad);
        self.detect_new_phases(kad);
        self.queue_new_requests(kad);
    }

    fn detect_new_phases<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>) {
        let mut advanced = Vec::new();
        for kad_query in kad.iter_queries() {
            if let Some(query) = self.queries.get(&kad_query.id())
                && query.phase != translate::phase_index(kad_query.info())
            {
                advanced.push(kad_query.id());
            }
        }

        for id in advanced {
            self.start_next_phase(kad, id);
        }
    }

    fn queue_new_requests<S: RecordStore + Send + 'static>(&mut self, kad: &kad::Behaviour<S>) {
        for kad_query in kad.iter_queries() {
            let id = kad_query.id();
            let Some(query) = self.queries.get_mut(&id) else { continue };

            let total_requests = query.earlier_counts.requests + kad_query.stats().num_requests();
            while query.queued_requests < total_requests {
                let predicted_peer = query.candidates.contact_next();
                self.unsent.push_back(UnsentRequest { query: id, predicted_peer });
                query.queued_requests += 1;
            }
        }
    }

    fn start_next_phase<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>, id: QueryId) {
        // This must come first, so that the abandoned requests are reported with the key of their own phase.
        self.abandon_dials(id);

        let Some(kad_query) = kad.query(&id) else { return };
        let Some(query) = self.queries.get_mut(&id) else { return };
        let info = kad_query.info();
        let (_, key) = translate::kind_and_key(info);

        query.key = key;
        query.phase = translate::phase_index(info);
        query.phase_finished = false;
        query.request_kind = translate::request_kind(info);
        if let Some(counts) = translate::finished_lookup_counts(info) {
            query.earlier_counts = counts;
        }

        let initial_peers = closest_local_peers(kad, &query.key);
        if query.request_kind == RpcKind::FindNode {
            // A bootstrap has moved on to its next lookup.
            query.candidates = Candidates::new(query.key.position(), &initial_peers);
        } else {
            query.candidates.start_store_phase();
        }
        self.reports.push(Report::NextPhase(id));
    }
}

/// Returns the peers from the routing table that a lookup of `key` starts from.
fn closest_local_peers<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, key: &Key) -> Vec<PeerId> {
    let target = KBucketKey::new(key.bytes().to_vec());
    kad.get_closest_local_peers(&target).take(MAX_K).map(KBucketKey::into_preimage).collect()
}

/// Looks for the local peer ID in the running queries. kad has no accessor for it.
pub(crate) fn infer_local_peer<S: RecordStore + Send + 'static>(kad: &kad::Behaviour<S>) -> Option<PeerId> {
    kad.iter_queries().find_map(|query| local_peer_in_query(query.info()))
}

fn local_peer_in_query(info: &QueryInfo) -> Option<PeerId> {
    match info {
        // Only the first lookup of a bootstrap targets the local peer. The later ones target random positions.
        QueryInfo::Bootstrap { peer, remaining: None, .. } => Some(*peer),
        QueryInfo::PutRecord { record, context: PutRecordContext::Publish, .. } => record.publisher,
        QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { provider_id, .. }, .. } => Some(*provider_id),
        _ => None,
    }
}
