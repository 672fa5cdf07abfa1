//! The latest news about each peer's copy of a record. It outlives the queries that brought it.
//!
//! News is always about the current value. When that changes, peers may have got the new one too, so nothing that was
//! seen before counts any longer.
//!
//! An empty list of providers proves absence only if it was sent to an identity that has not announced the key,
//! because rust-libp2p leaves out the requester.

use std::{borrow::Cow, collections::BTreeMap, sync::Arc, time::Duration};

use super::{Holding, NodeHolding, Subject};
use crate::{
    dht::{Digest, Key, Kind, PeerId, QueryId, RpcKind, Timestamp},
    event::{KeyReport, PeerCopy, RecordKind},
    state::{
        HashMap, Peer, Query, State,
        previews::preview,
        queries::{MAX_EXAMINED_QUERIES, lookup::PeerStage, query::StoreResult},
        records::RecordEntry,
    },
};

/// At this limit, only the records of the latest typed queries are kept, which are more than the listed ones.
const MAX_RECORDS: usize = 2_048;
const KEPT_QUERIES: u64 = 1_024;
/// This is enough for several generations of the k closest peers.
const MAX_PEERS: usize = 128;
/// No view names more providers than this. A popular key on IPFS has thousands.
const MAX_PROVIDERS: usize = 200;
const RETURNED_NONE: &str = "returned none";
/// TTLs are sent in whole seconds, so a copy can expire this much earlier than computed.
const TTL_RESOLUTION: Duration = Duration::from_secs(1);

#[derive(Clone, Debug, Default)]
pub struct Sightings {
    /// Clones of the state share the logs.
    logs: HashMap<(RecordKind, Digest), Arc<RecordLog>>,
    query_count: u64,
}

#[derive(Clone, Debug, Default)]
pub(super) struct RecordLog {
    pub(super) peers: BTreeMap<PeerId, Sighting>,
    /// When each provider was last named in a response, or for this node, when it last announced the key.
    pub(super) providers: BTreeMap<PeerId, Timestamp>,
    /// The current value, unless that is the one in this node's store.
    pub(super) found: Option<Fingerprint>,
    pub(super) changed_at: Timestamp,
    /// When this node last sent the record out with a full TTL.
    pub(super) published_at: Option<Timestamp>,
    /// When a peer last sent the record to this node, and so probably to others.
    pub(super) received_at: Option<Timestamp>,
    last_query: u64,
}

#[derive(Clone, Debug)]
pub(super) struct Sighting {
    pub(super) at: Timestamp,
    seen: NodeHolding,
    /// Whether the peer had the record at its last successful check.
    pub(super) had_record: bool,
    pub(super) expires_at: Option<Timestamp>,
    /// The value that the peer returned, or has reported to a watch.
    pub(super) value: Option<Fingerprint>,
    /// The providers that it returned to a direct request. The events of a lookup do not say who returned which.
    providers: Vec<PeerId>,
    /// When it was last sent this node's announcement.
    announced_at: Option<Timestamp>,
    /// Whether it returned no provider, but may have left out this node.
    is_inconclusive: bool,
}

impl Sighting {
    pub(super) fn new(at: Timestamp, holding: Holding, note: impl Into<Cow<'static, str>>) -> Self {
        Self {
            at,
            seen: NodeHolding::new(holding, note),
            had_record: matches!(holding, Holding::Copy | Holding::OtherValue),
            expires_at: None,
            value: None,
            providers: Vec::new(),
            announced_at: None,
            is_inconclusive: false,
        }
    }

    pub(super) fn with_value(self, value: Fingerprint) -> Self {
        Self { value: Some(value), ..self }
    }

    pub(super) fn holding(&self) -> Holding {
        self.seen.holding
    }

    pub(super) fn from_empty_response(at: Timestamp, kind: RecordKind) -> Self {
        match kind {
            RecordKind::Value => Self::new(at, Holding::Nothing, "has no copy"),
            RecordKind::Provider => Self { is_inconclusive: true, ..Self::new(at, Holding::Unchecked, RETURNED_NONE) },
        }
    }

    /// Turns an empty list of providers into proof of absence, unless the peer may have left out this node.
    fn concluded(self, may_have_announced: bool) -> Self {
        if self.is_inconclusive && !may_have_announced {
            Self::new(self.at, Holding::Nothing, RETURNED_NONE)
        } else {
            self
        }
    }

    fn from_providers(at: Timestamp, providers: Vec<PeerId>) -> Self {
        Self { providers, ..Self::new(at, Holding::Copy, "points to a provider") }
    }

    /// Returns what this says about one value or provider, and when that was so.
    pub(super) fn about(&self, subject: Subject) -> (Timestamp, NodeHolding) {
        if let Some((shown, value)) = subject.value.zip(self.value.as_ref()) {
            let holding = if value.is_in(shown) { Holding::Copy } else { Holding::OtherValue };
            return (self.at, NodeHolding { holding, ..self.seen.clone() });
        }
        match subject.provider {
            Some(provider) if !self.providers.is_empty() => {
                let which = if self.providers.contains(&provider) { "this" } else { "another" };
                (self.at, NodeHolding::new(Holding::Copy, format!("returned {which} provider")))
            }
            _ => (self.at, self.seen.clone()),
        }
    }

    /// Returns when the peer was sent this node's announcement, unless another provider is in question.
    pub(super) fn announcement(&self, subject: Subject, local_peer: PeerId) -> Option<(Timestamp, NodeHolding)> {
        let at = self.announced_at.filter(|_| subject.provider.is_none_or(|provider| provider == local_peer))?;
        Some((at, NodeHolding::new(Holding::Sent, if self.is_inconclusive { "sent; returned none" } else { "sent" })))
    }
}

#[derive(Clone, PartialEq, Eq, Debug)]
pub(super) struct Fingerprint {
    /// This is `None` for a value of which only a watch has told.
    pub(super) size: Option<usize>,
    pub(super) digest: Digest,
}

impl Fingerprint {
    fn new(value: &[u8]) -> Self {
        Self { size: Some(value.len()), digest: Digest::new(value) }
    }

    /// Of a large record, only the size is known.
    pub(super) fn is_in(&self, record: &RecordEntry) -> bool {
        let has_digest = |value: &[u8]| Digest::new(value) == self.digest;
        self.size.is_none_or(|size| size == record.size)
            && record.value.as_deref().map_or(self.size.is_some(), has_digest)
    }
}

impl RecordLog {
    pub(super) fn on_value_changed(&mut self, found: Option<Fingerprint>, at: Timestamp) {
        self.found = found;
        self.changed_at = at;
        self.peers.retain(|_, sighting| matches!(sighting.seen.holding, Holding::Copy | Holding::OtherValue));
        for sighting in self.peers.values_mut() {
            sighting.seen = NodeHolding::new(Holding::Unchecked, "not checked since an earlier value");
            sighting.value = None;
        }
    }

    /// Returns when the record was last published, received, or found with a new value or a provider.
    pub(super) fn last_news(&self) -> Option<Timestamp> {
        let times = [Some(self.changed_at), self.published_at, self.received_at];
        times.into_iter().flatten().chain(self.providers.values().copied()).max()
    }

    pub(super) fn is_current(&self, value: &[u8], own: Option<&RecordEntry>) -> bool {
        let value = Fingerprint::new(value);
        self.found
            .as_ref()
            .map_or_else(|| own.is_some_and(|record| value.is_in(record)), |found| found.digest == value.digest)
    }

    fn sighting_of(&self, value: &[u8], own: Option<&RecordEntry>, at: Timestamp) -> Sighting {
        let holding = if self.is_current(value, own) { Holding::Copy } else { Holding::OtherValue };
        let note = format!("returned {}", preview(value));
        Sighting::new(at, holding, note).with_value(Fingerprint::new(value))
    }

    fn add_providers<'a>(&mut self, providers: impl IntoIterator<Item = &'a PeerId>, at: Timestamp) {
        for provider in providers.into_iter().take(MAX_PROVIDERS) {
            if self.providers.len() < MAX_PROVIDERS || self.providers.contains_key(provider) {
                self.providers.insert(*provider, at);
            }
        }
    }

    pub(super) fn add(&mut self, peer: PeerId, mut sighting: Sighting) {
        self.add_providers(&sighting.providers, sighting.at);
        if let Some(earlier) = self.peers.get_mut(&peer) {
            let proves_less = match earlier.seen.holding {
                Holding::Nothing => sighting.is_inconclusive,
                Holding::Copy => sighting.announced_at.is_some(),
                _ => false,
            };
            if earlier.at > sighting.at || proves_less {
                earlier.announced_at = earlier.announced_at.max(sighting.announced_at);
                return;
            }
            sighting.had_record |= earlier.had_record && sighting.seen.holding == Holding::Unchecked;
            // A query that is saved again replaces its own announcement, which may have failed since.
            sighting.announced_at = sighting.announced_at.or(earlier.announced_at.filter(|at| *at < sighting.at));
            if sighting.seen.holding == Holding::Nothing {
                sighting.announced_at = None;
                // A copy that is missing before its expiry was lost, and must not be reported as expired.
                sighting.expires_at = earlier.expires_at.filter(|time| *time <= sighting.at.after(TTL_RESOLUTION));
            } else if sighting.seen.holding == earlier.seen.holding {
                sighting.expires_at = sighting.expires_at.or(earlier.expires_at.filter(|time| *time > sighting.at));
            }
        }
        self.peers.insert(peer, sighting);
        let worth = |sighting: &Sighting| (sighting.seen.holding == Holding::Copy, sighting.at);
        if self.peers.len() > MAX_PEERS
            && let Some((&least, _)) = self.peers.iter().min_by_key(|(_, sighting)| worth(sighting))
        {
            self.peers.remove(&least);
        }
    }
}

fn log_id(kind: RecordKind, key: &Key) -> (RecordKind, Digest) {
    (kind, Digest::new(key.bytes()))
}

fn record_kind(query: &Query) -> Option<RecordKind> {
    (!matches!(query.kind, Kind::Closest | Kind::Bootstrap)).then(|| RecordKind::for_query(query.kind))
}

impl Sightings {
    /// Returns `None` if there is no room. What the node does by itself never pushes out what the user has looked at.
    pub(super) fn get_or_insert(&mut self, kind: RecordKind, key: &Key) -> Option<&mut RecordLog> {
        let id = log_id(kind, key);
        let log =
            if self.logs.len() < MAX_RECORDS { self.logs.entry(id).or_default() } else { self.logs.get_mut(&id)? };
        Some(Arc::make_mut(log))
    }

    pub(in crate::state) fn on_query_started(&mut self, query: &Query) {
        let Some(kind) = record_kind(query) else { return };
        self.query_count += u64::from(!query.is_upkeep);
        let number = self.query_count;
        if !query.is_upkeep && self.logs.len() >= MAX_RECORDS {
            self.logs.retain(|_, log| log.last_query > number.saturating_sub(KEPT_QUERIES));
        }

        let Some(log) = self.get_or_insert(kind, &query.key) else { return };
        if !query.is_upkeep {
            log.last_query = number;
        }
        if query.kind == Kind::Put {
            log.on_value_changed(None, query.started);
        }
        if query.kind.stores() && query.kind != Kind::Replicate {
            log.published_at = Some(query.started);
        }
    }

    /// Returns whether a record is a value, and no other is known to have replaced it.
    pub(super) fn is_current_value(&self, record: &RecordEntry) -> bool {
        let log = self.logs.get(&log_id(RecordKind::Value, &record.identity.key));
        record.identity.provider().is_none()
            && log.and_then(|log| log.found.as_ref()).is_none_or(|found| found.is_in(record))
    }

    /// Remembers a value that leaves this node's store, because it is still the current one on the peers.
    pub(in crate::state) fn on_removed(&mut self, record: &RecordEntry) {
        if let Some(log) = self.logs.get_mut(&log_id(RecordKind::Value, &record.identity.key))
            && log.found.is_none()
        {
            Arc::make_mut(log).found = record.value.as_deref().map(Fingerprint::new);
        }
    }

    /// Handles a record that `sender` has sent to this node.
    pub(in crate::state) fn on_received(&mut self, record: &RecordEntry, sender: Option<&Peer>, now: Timestamp) {
        let Subject { kind, key, .. } = Subject::from(record);
        let Some(log) = self.logs.get_mut(&log_id(kind, key)).map(Arc::make_mut) else { return };
        let is_new = record.changed_at.or(record.first_arrived_at) == Some(now);
        if kind == RecordKind::Value && is_new && !log.found.take().is_some_and(|found| found.is_in(record)) {
            log.on_value_changed(None, now);
        }
        log.peers.retain(|_, sighting| sighting.seen.holding != Holding::Nothing);
        log.received_at = Some(now);

        // A server keeps the value that it publishes, and that copy never expires.
        if let Some(sender) = sender.filter(|peer| record.publisher == Some(peer.id) && peer.is_server == Some(true))
            && kind == RecordKind::Value
            && log.found.as_ref().is_none_or(|found| found.is_in(record))
        {
            log.peers.remove(&sender.id);
            log.add(sender.id, Sighting::new(now, Holding::Copy, "published the value"));
        }
    }
}

impl State {
    /// Returns the log of a record, including what the running queries and the watch have seen so far.
    pub(super) fn record_log(&self, subject: Subject, now: Timestamp) -> Cow<'_, RecordLog> {
        let log = self.sightings.logs.get(&log_id(subject.kind, subject.key));
        let mut log = log.map_or_else(Cow::default, |log| Cow::Borrowed(&**log));
        for query in self.queries.running().take(MAX_EXAMINED_QUERIES) {
            if record_kind(query) == Some(subject.kind) && query.key.bytes() == subject.key.bytes() {
                self.add_query(log.to_mut(), query, now);
            }
        }
        if subject.kind == RecordKind::Value && self.key_watch.responses(subject.key).next().is_some() {
            self.add_watch(log.to_mut(), &Key::new(subject.key.bytes()), now);
        }
        log
    }

    /// Saves what a finished query has seen. This is repeated when a follow-up has seen more.
    pub(in crate::state) fn save_sightings(&mut self, id: QueryId) {
        let Some(query) = self.queries.get(id).filter(|query| !query.outcome.unseen) else { return };
        let Some((kind, end)) = record_kind(query).zip(query.finished) else { return };
        let Some((id, mut log)) = self.sightings.logs.remove_entry(&log_id(kind, &query.key)) else { return };
        self.add_query(Arc::make_mut(&mut log), query, end);
        self.sightings.logs.insert(id, log);
    }

    /// Handles a peer that has confirmed this node's value outside a query.
    pub(in crate::state) fn on_copy_confirmed(&mut self, key: &Key, peer: PeerId, now: Timestamp) {
        let Some(record) = self.records.find_value(key) else { return };
        let can_expire = self.can_expire(&peer, record.publisher);
        let Some(log) = self.sightings.get_or_insert(RecordKind::Value, key) else { return };
        if log.found.as_ref().is_none_or(|found| found.is_in(record)) {
            let expires_at = record.expires_at.or(log.published_at.map(|at| at.after(self.session.record_ttl)));
            let expires_at = expires_at.filter(|time| can_expire && *time > now);
            log.add(peer, Sighting { expires_at, ..Sighting::new(now, Holding::Copy, "confirmed the value") });
        }
    }

    /// Saves what `ask` has seen.
    pub(in crate::state) fn save_key_report(&mut self, report: &KeyReport, now: Timestamp) {
        let KeyReport { peer, key, .. } = report;
        if *peer == self.session.peer {
            return;
        }
        let own = self.records.find_value(key);
        let log = self.record_log(Subject::new(RecordKind::Provider, key), now);
        let may_have_announced = self.may_have_announced(key, &log);
        if !report.unanswered.contains(&RpcKind::GetValue)
            && let Some(log) = self.sightings.get_or_insert(RecordKind::Value, key)
        {
            if own.is_none() && log.found.is_none() {
                log.found = report.value.as_deref().map(Fingerprint::new);
            }
            let sighting = match &report.value {
                Some(value) => log.sighting_of(value, own, now),
                None => Sighting::from_empty_response(now, RecordKind::Value),
            };
            log.add(*peer, sighting);
        }
        if !report.unanswered.contains(&RpcKind::GetProviders)
            && let Some(log) = self.sightings.get_or_insert(RecordKind::Provider, key)
        {
            let sighting = match report.providers[..] {
                [] => Sighting::from_empty_response(now, RecordKind::Provider).concluded(may_have_announced),
                _ => Sighting::from_providers(now, report.providers.clone()),
            };
            log.add(*peer, sighting);
        }
    }

    /// Returns whether a peer's implementation is known to discard the announcement of a query.
    pub fn ignores_announcement(&self, query: &Query, peer: &PeerId) -> bool {
        let quirks = self.peers.quirks(peer);
        let cannot_use_it = query.outcome.is_unused && quirks.provides_by_hash();
        !quirks.stores_providers_for(query.key.bytes()) || cannot_use_it
    }

    /// Returns whether peers may list this node as a provider. Another program may have announced the key unobserved.
    fn may_have_announced(&self, key: &Key, log: &RecordLog) -> bool {
        self.session.program.is_some()
            || log.providers.contains_key(&self.session.peer)
            || self.records.with_key(key).any(|record| record.identity.provider() == Some(self.session.peer))
    }

    fn can_expire(&self, holder: &PeerId, publisher: Option<PeerId>) -> bool {
        publisher != Some(*holder) && !self.peers.quirks(holder).ignores_ttl
    }

    /// Notes the providers that a query has found or announced. Those that peers no longer name are forgotten, except
    /// for this node, which they leave out.
    fn update_providers(&self, log: &mut RecordLog, query: &Query, end: Timestamp) {
        let has_full_list = match &query.copies {
            Some(copies) => copies.response_count() > 0,
            None => query.kind == Kind::Providers && query.finished.is_some() && query.responses > 0,
        };
        if has_full_list {
            log.providers.retain(|peer, at| *at > query.started || *peer == self.session.peer);
        }
        if query.kind.is_provide() {
            log.add_providers([&self.session.peer], end);
        }
        log.add_providers(&query.providers, end);
    }

    fn add_query(&self, log: &mut RecordLog, query: &Query, end: Timestamp) {
        self.update_providers(log, query, end);
        let own = self.records.find_value(&Key::new(query.key.bytes()));
        let is_overtaken = query.started < log.changed_at;
        // If upkeep finds a better value, it stores that.
        if let Some(best) = query.found_value()
            && !is_overtaken
            && !query.is_upkeep
            && !log.is_current(best, own)
        {
            log.on_value_changed(Some(Fingerprint::new(best)), query.started);
        }

        let returned = |value: &[u8]| log.sighting_of(value, own, end);
        let dated = |sighting: Sighting, holder: &PeerId, publisher, ttl: Option<Duration>| {
            let ttl = if self.can_expire(holder, publisher) { ttl } else { None };
            Sighting { expires_at: ttl.map(|ttl| end.after(ttl).after(TTL_RESOLUTION)), ..sighting }
        };
        let mut seen = lookup_sightings(query);
        for found in &query.values {
            let sighting = returned(&found.value);
            for holder in found.holders.iter().flatten() {
                let origin = query.origins.get(&Some(*holder));
                let (publisher, ttl) = origin.map_or((None, None), |origin| (origin.publisher, origin.expires_in));
                seen.insert(*holder, dated(sighting.clone(), holder, publisher, ttl));
            }
        }
        // A `get` of js-libp2p corrects the peers that have returned an old value, so its stores are the later news.
        if !is_overtaken {
            seen.extend(self.store_sightings(query, own, end));
        }
        for copy in query.copies.iter().flat_map(|copies| &copies.closest) {
            let sighting = copy
                .value
                .as_deref()
                .map_or_else(|| checked_sighting(copy, RecordKind::for_query(query.kind), end), returned);
            seen.insert(copy.peer, dated(sighting, &copy.peer, copy.publisher, copy.expires_in));
        }

        seen.remove(&self.session.peer);
        let may_have_announced = self.may_have_announced(&query.key, log);
        for (peer, sighting) in seen {
            // A failed request leaves no doubt about a peer that ignores the key.
            let is_unchecked = sighting.seen.holding == Holding::Unchecked;
            if is_unchecked
                && record_kind(query) == Some(RecordKind::Provider)
                && self.ignores_announcement(query, &peer)
            {
                continue;
            }
            if !is_overtaken || sighting.seen.holding == Holding::Copy {
                log.add(peer, sighting.concluded(may_have_announced));
            }
        }
    }

    fn announcement_sighting(&self, query: &Query, peer: &PeerId, end: Timestamp) -> Sighting {
        if self.ignores_announcement(query, peer) {
            return Sighting::new(end, Holding::Nothing, "ignores the announcement");
        }
        let announced_at = (!matches!(query.store_result(peer), Some(StoreResult::Failed(_)))).then_some(end);
        Sighting { announced_at, ..Sighting::new(end, Holding::Unchecked, "not checked") }
    }

    fn store_sightings(&self, query: &Query, own: Option<&RecordEntry>, end: Timestamp) -> Vec<(PeerId, Sighting)> {
        let own_expiry = own.and_then(|record| record.expires_at);
        let expiry = own_expiry.unwrap_or(query.started.after(self.session.record_ttl));
        let to_sighting = |peer: &PeerId, result: StoreResult| {
            let was_reached = query.has_acknowledged(peer) || query.outcome.unconfirmed.contains(peer);
            Some(match result {
                StoreResult::Pending | StoreResult::NotSent | StoreResult::AcknowledgedLate => return None,
                StoreResult::Failed(_) if !was_reached => return None,
                _ if query.is_attacker(peer) => Sighting::new(end, Holding::Nothing, "discarded the record"),
                _ if query.kind.is_provide() => self.announcement_sighting(query, peer, end),
                StoreResult::KeptOther => Sighting::new(end, Holding::OtherValue, "kept another value"),
                StoreResult::Declined => Sighting::new(end, Holding::Nothing, "did not store the value"),
                StoreResult::Failed(_) | StoreResult::Unconfirmed => {
                    Sighting::new(end, Holding::Unchecked, "did not confirm the value")
                }
                StoreResult::Acknowledged | StoreResult::Stored => Sighting {
                    expires_at: self.can_expire(peer, own.and_then(|record| record.publisher)).then_some(expiry),
                    ..Sighting::new(end, Holding::Copy, "acknowledged the value")
                },
            })
        };
        query.store_results().filter_map(|(peer, result)| Some((peer, to_sighting(&peer, result)?))).collect()
    }
}

/// Returns what the requests of a lookup show, apart from the values that they have found.
fn lookup_sightings(query: &Query) -> BTreeMap<PeerId, Sighting> {
    let mut seen = BTreeMap::new();
    for peer in query.lookup_peers().filter(|peer| !peer.is_client()) {
        let Some(at) = peer.completed_at.or(query.finished) else { continue };
        let is_too_slow =
            || query.lookup().is_some_and(|lookup| lookup.left_behind.contains(&peer.id) || lookup.is_silent(peer, at));
        let has_responded = peer.stage == PeerStage::Responded || peer.has_responded_late();
        let sighting = match (peer.stage, query.kind) {
            (PeerStage::Failed, _) => Sighting::new(
                at,
                Holding::Unchecked,
                peer.failure.as_ref().map_or_else(String::new, ToString::to_string),
            ),
            (_, Kind::Get | Kind::Providers) if has_responded && !peer.has_record => {
                Sighting::from_empty_response(at, RecordKind::for_query(query.kind))
            }
            (_, Kind::Providers) if has_responded => Sighting::from_providers(at, Vec::new()),
            // The value in a late response is not reported.
            (PeerStage::Dialing | PeerStage::Requested, _) if is_too_slow() => {
                Sighting::new(at, Holding::Unchecked, "did not respond in time")
            }
            _ => continue,
        };
        seen.insert(peer.id, sighting);
    }
    seen
}

/// Returns what `copies` has seen on a peer that returned no value.
fn checked_sighting(copy: &PeerCopy, kind: RecordKind, at: Timestamp) -> Sighting {
    match &copy.failure {
        Some(failure) => Sighting::new(at, Holding::Unchecked, failure.to_string()),
        None if copy.has_record => Sighting::from_providers(at, copy.providers.clone()),
        // On the open connection, the request comes from this node itself.
        None if kind == RecordKind::Provider && !copy.used_open_connection => {
            Sighting::new(at, Holding::Nothing, RETURNED_NONE)
        }
        None => Sighting::from_empty_response(at, kind),
    }
}
