//! The queries in flight, as kad lists them: which are new, the phase of each, and how many requests it has made.

use libp2p::{
    PeerId,
    kad::{self, AddProviderPhase, KBucketKey, PutRecordContext, QueryId, QueryInfo, store::RecordStore},
};

use super::{
    Active, Reader, Report,
    candidates::Candidates,
    translate::{phase, purpose, request},
};
use crate::{Key, Kind, MAX_K, RpcKind};

impl Reader {
    /// Notes the queries that kad has started, or the program. Before a poll, so that those are known that end in it.
    pub(crate) fn note_new<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>) {
        let new: Vec<QueryId> =
            kad.iter_queries().map(|query| query.id()).filter(|id| !self.active.contains_key(id)).collect();
        for id in new {
            let Some(query) = kad.query(&id) else { continue };
            self.me = self.me.or(publisher(query.info()));
            let (kind, key) = purpose(query.info());
            let request = request(query.info());
            self.began(kad, id, kind, key, request);
        }
    }

    pub(super) fn began<S: RecordStore + Send + 'static>(
        &mut self,
        kad: &mut kad::Behaviour<S>,
        id: QueryId,
        kind: Kind,
        key: Key,
        request: RpcKind,
    ) {
        let known = closest_known(kad, &key);
        let candidates = Candidates::new(key.position(), &known);
        let active = Active {
            kind,
            known: known.clone(),
            tagged: 0,
            before: [0; 3],
            phase: 0,
            is_ended: false,
            request,
            key: key.clone(),
            candidates,
        };
        self.active.insert(id, active);
        self.reports.push(Report::Started { id, kind, key, known });
    }

    /// Checks all queries in flight: reports new ones, notes new phases, and tags new requests.
    pub(super) fn walk<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>) {
        self.note_new(kad);
        let further: Vec<QueryId> = kad
            .iter_queries()
            .filter(|query| self.active.get(&query.id()).is_some_and(|active| phase(query.info()).0 != active.phase))
            .map(|query| query.id())
            .collect();
        for id in further {
            self.begin_phase(kad, id);
        }
        for query in kad.iter_queries() {
            let Some(active) = self.active.get_mut(&query.id()) else { continue };
            let requests = active.before[0] + query.stats().num_requests();
            for _ in active.tagged..requests {
                self.tags.push_back((query.id(), active.candidates.ask_next()));
            }
            active.tagged = active.tagged.max(requests);
        }
    }

    fn begin_phase<S: RecordStore + Send + 'static>(&mut self, kad: &mut kad::Behaviour<S>, id: QueryId) {
        self.forget_dials(id); // first, while the key is still the old phase's
        let Some(query) = kad.query(&id) else { return };
        let ((phase, before), request, key) = (phase(query.info()), request(query.info()), purpose(query.info()).1);
        let known = closest_known(kad, &key);
        let Some(active) = self.active.get_mut(&id) else { return };
        if request == RpcKind::FindNode {
            active.candidates = Candidates::new(key.position(), &known); // a bootstrap's next lookup
        } else {
            active.candidates.store();
        }
        active.phase = phase;
        active.is_ended = false;
        active.request = request;
        active.key = key;
        active.before = before.unwrap_or(active.before);
        self.reports.push(Report::NextPhase(id));
    }
}

/// Returns the peers that a lookup of a key starts with.
fn closest_known<S: RecordStore + Send + 'static>(kad: &mut kad::Behaviour<S>, key: &Key) -> Vec<PeerId> {
    let target = KBucketKey::new(key.bytes().to_vec());
    kad.get_closest_local_peers(&target).take(MAX_K).map(KBucketKey::into_preimage).collect()
}

/// Returns this node's peer ID, if a query contains it. kad does not tell it otherwise.
pub(crate) fn own_id<S: RecordStore + Send + 'static>(kad: &kad::Behaviour<S>) -> Option<PeerId> {
    kad.iter_queries().find_map(|query| publisher(query.info()))
}

fn publisher(info: &QueryInfo) -> Option<PeerId> {
    match info {
        QueryInfo::Bootstrap { peer, remaining: None, .. } => Some(*peer), // the others look for random positions
        QueryInfo::PutRecord { record, context: PutRecordContext::Publish, .. } => record.publisher,
        QueryInfo::AddProvider { phase: AddProviderPhase::AddProvider { provider_id, .. }, .. } => Some(*provider_id),
        _ => None,
    }
}
