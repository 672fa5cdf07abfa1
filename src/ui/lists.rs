//! The rows of each pane. The selection moves among these rows, and the view draws the ones around it.

pub(crate) mod crawl_list;
pub(crate) mod lookup;
pub(super) mod movement;
pub mod node_list;
pub mod orders;
pub mod requests;
pub(super) mod rows;
pub(super) mod sort;

use std::{cell::RefCell, collections::HashMap, iter};

use super::{Pane, Row, RowAnchor, Rows, Ui};
use crawl_list::CrawlList;
use kadscope_engine::{
    dht::{Entry, MAX_SHOWN, PeerId, QueryId, hex, short_id},
    state::{
        DemoNetwork, Peer, Query, State,
        filter::matches_filter,
        peers::MAX_FILTERED_PEERS,
        records::RecordEntry,
        requests::{SentRequest, SentStatus},
    },
};
use node_list::NodeList;
use orders::{PeerColumn, RecordColumn};
use requests::ListedRequest;
use sort::Sort;

/// The number of records that a filter checks on each side of the selection. The limit keeps the time to draw a frame
/// below one millisecond.
pub const MAX_FILTERED_RECORDS: usize = 2_000;

impl Ui {
    /// Returns the selectable rows of the current pane.
    pub(super) fn pane_rows<'a>(&'a self, anchor: RowAnchor, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, ()> {
        match (self.navigation.pane, self.navigation.open_bucket) {
            (Pane::Peers, _) => self.peer_rows(anchor, state, demo).without_items(),
            (Pane::Buckets, None) => self.bucket_rows(anchor, state, demo).without_items(),
            (Pane::Buckets, Some(cpl)) => self.bucket_peer_rows(cpl, anchor, state, demo).without_items(),
            (Pane::Queries, _) => self.query_rows(anchor, state, demo).without_items(),
            (Pane::Nodes, _) => match self.visible_crawl(state, demo) {
                None => NodeList::new(self, state, demo).rows(anchor).without_items(),
                Some(Some(crawl)) => CrawlList::new(crawl, self, state, demo).rows(anchor).without_items(),
                Some(None) => Rows::empty(),
            },
            (Pane::Records, _) => self.record_rows(anchor, state, demo).without_items(),
            (Pane::Requests, _) => self.request_rows(anchor, state, demo).without_items(),
        }
    }

    /// Returns the number of rows in the current pane, before any filter.
    pub(super) fn pane_len(&self, state: &State, demo: &DemoNetwork) -> usize {
        match self.navigation.pane {
            Pane::Peers => state.peers.len(),
            Pane::Buckets => state.buckets.entry_count(),
            Pane::Queries => state.queries.len(),
            Pane::Nodes => match self.visible_crawl(state, demo) {
                None => demo.nodes.len(),
                Some(crawl) => crawl.map_or(0, |crawl| crawl.peers.len()),
            },
            Pane::Records => state.records.len(),
            Pane::Requests => ListedRequest::newest_first(&state.requests, self.navigation.requests_view).len(),
        }
    }

    /// Returns the peers. Only the first [`MAX_FILTERED_PEERS`] are listed unless they are sorted by status.
    pub fn peer_rows<'a>(&'a self, anchor: RowAnchor, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, &'a Peer> {
        let peers = &state.peers;
        let to_row = |peer: &'a Peer| (Row::Peer(peer.id), peer);
        let by_status = |anchor: RowAnchor| match anchor.peer().and_then(|id| peers.get(&id)) {
            Some(current) => {
                let above = peers.before(&current.id).map(to_row);
                let below = peers.after(&current.id).map(to_row);
                Rows::new(above, Some(to_row(current)), below)
            }
            None if anchor == RowAnchor::Bottom => Rows::new(peers.iter().rev().map(to_row), None, iter::empty()),
            None => Rows::new(iter::empty(), None, peers.iter().map(to_row)),
        };

        let orders = self.navigation.orders;
        let rows = match orders.peers {
            Sort { column: PeerColumn::Status, is_reversed: false } => by_status(anchor),
            Sort { column: PeerColumn::Status, is_reversed: true } => Rows::reversed(anchor, by_status),
            _ => {
                let mut sorted: Vec<&Peer> = peers.filter_candidates().collect();
                orders.sort_peers(&mut sorted, demo);
                Rows::split_at(sorted.into_iter().map(to_row), anchor)
            }
        };
        let filter = self.filter_for(Pane::Peers);
        rows.filter(MAX_FILTERED_PEERS, move |peer| peer.matches_filter(filter, demo))
    }

    /// Returns the buckets by common prefix length, including empty ones between others. A bucket matches the filter if
    /// any of its peers does.
    pub fn bucket_rows<'a>(&'a self, anchor: RowAnchor, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, u16> {
        let has_matching_peer =
            |cpl: &u16| self.bucket_peer_rows(*cpl, RowAnchor::Top, state, demo).below.next().is_some();
        let matches_filter = |cpl: &u16| self.filter_for(Pane::Buckets).is_empty() || has_matching_peer(cpl);
        let cpls = (0..state.bucket_count()).filter(matches_filter);
        Rows::split_at(cpls.map(|cpl| (Row::Bucket(cpl), cpl)), anchor)
    }

    /// Returns the peers in a bucket.
    pub fn bucket_peer_rows<'a>(
        &'a self,
        cpl: u16,
        anchor: RowAnchor,
        state: &'a State,
        demo: &'a DemoNetwork,
    ) -> Rows<'a, &'a Entry> {
        let filter = self.filter_for(Pane::Buckets);
        let matches_filter = |entry: &&Entry| match state.peers.get(&entry.peer) {
            Some(peer) => peer.matches_filter(filter, demo),
            None => matches_filter(filter, &entry.peer.to_base58()),
        };
        let entries = state.buckets.get(cpl).into_iter().flat_map(|bucket| &bucket.entries);
        Rows::split_at(entries.filter(matches_filter).map(|entry| (Row::Peer(entry.peer), entry)), anchor)
    }

    pub fn query_rows<'a>(&self, anchor: RowAnchor, state: &'a State, demo: &DemoNetwork) -> Rows<'a, &'a Query> {
        let matching = state.queries.iter().filter(|query| self.is_query_listed(query, state, demo));
        Rows::split_at(matching.map(|query| (Row::Query(query.id), query)), anchor)
    }

    /// Returns whether a query passes the filter of the Queries pane.
    pub fn is_query_listed(&self, query: &Query, state: &State, demo: &DemoNetwork) -> bool {
        let filter = self.filter_for(Pane::Queries);
        query.matches_filter(filter, |peer| demo.name(peer)) || state.typed_keys.matches_filter(&query.key, filter)
    }

    /// Returns the records. Only the newest [`MAX_FILTERED_RECORDS`] are listed unless they are sorted by arrival.
    pub fn record_rows<'a>(
        &'a self,
        anchor: RowAnchor,
        state: &'a State,
        demo: &'a DemoNetwork,
    ) -> Rows<'a, &'a RecordEntry> {
        let records = &state.records;
        let to_row = |(id, record)| (Row::Record(id), record);
        let by_arrival = |anchor: RowAnchor| {
            let current = match anchor {
                RowAnchor::Row(Row::Record(id)) => records.get(id).map(|record| (id, record)),
                _ => None,
            };
            match current {
                Some((id, _)) => Rows::new(
                    records.newer_than(id).map(to_row),
                    current.map(to_row),
                    records.older_than(id).map(to_row),
                ),
                None if anchor == RowAnchor::Bottom => Rows::new(records.iter().rev().map(to_row), None, iter::empty()),
                None => Rows::new(iter::empty(), None, records.iter().map(to_row)),
            }
        };

        let orders = self.navigation.orders;
        let rows = match orders.records {
            Sort { column: RecordColumn::Arrival, is_reversed: false } => by_arrival(anchor),
            Sort { column: RecordColumn::Arrival, is_reversed: true } => Rows::reversed(anchor, by_arrival),
            _ => {
                let mut sorted: Vec<_> = records.iter().take(MAX_FILTERED_RECORDS).collect();
                orders.sort_records(&mut sorted);
                Rows::split_at(sorted.into_iter().map(to_row), anchor)
            }
        };
        let filter = TextFilter::new(self.filter_for(Pane::Records), demo);
        rows.filter(MAX_FILTERED_RECORDS, move |record| {
            filter.matches_record(record) || state.typed_keys.matches_filter(&record.identity.key, filter.pattern)
        })
    }

    pub fn request_rows<'a>(
        &self,
        anchor: RowAnchor,
        state: &'a State,
        demo: &DemoNetwork,
    ) -> Rows<'a, ListedRequest<'a>> {
        let filter = TextFilter::new(self.filter_for(Pane::Requests), demo);
        let mut requests = ListedRequest::newest_first(&state.requests, self.navigation.requests_view);
        requests.retain(|request| {
            filter.matches_request(*request)
                || request.key().is_some_and(|key| state.typed_keys.matches_filter(key, filter.pattern))
        });
        Rows::split_at(requests.into_iter().map(|request| (request.row(), request)), anchor)
    }

    /// Returns the filter that applies to a pane. An empty filter matches every row.
    pub fn filter_for(&self, pane: Pane) -> &str {
        if self.navigation.pane == pane { &self.navigation.filter } else { "" }
    }

    /// Returns the anchor around which the view draws a pane's rows.
    pub fn anchor_for(&self, pane: Pane) -> RowAnchor {
        self.navigation.selected.get(&pane).copied().into()
    }

    /// Returns the selected query.
    pub fn selected_query(&self) -> Option<QueryId> {
        match self.navigation.selected.get(&Pane::Queries) {
            Some(Row::Query(id)) => Some(*id),
            _ => None,
        }
    }

    /// Returns the query whose lookup is shown.
    ///
    /// This is the selected query, or the one that a caption describes, or else the newest one that a command started,
    /// or else the newest one that the observed application started. Kademlia's automatic queries are skipped, because
    /// they would take over the view every few minutes.
    pub fn followed_query<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let newest = |predicate: fn(&Query) -> bool| {
            let all = state.queries.iter().filter(|query| predicate(query));
            all.max_by_key(|query| query.id)
        };
        let selected = self.selected_query().and_then(|id| state.queries.get(id));
        selected
            .or_else(|| self.described_query(state))
            .or_else(|| newest(Query::is_on_behalf_of_user).map(|query| latest_round(state, query)))
            .or_else(|| newest(|query| !query.kind.is_automatic() && !query.is_upkeep))
    }

    /// Returns the open or selected bucket.
    pub fn selected_bucket(&self, state: &State) -> Option<u16> {
        let selected = match self.navigation.selected.get(&Pane::Buckets) {
            Some(Row::Bucket(cpl)) => Some(*cpl),
            _ => None,
        };
        self.navigation.open_bucket.or(selected).filter(|cpl| *cpl < state.bucket_count())
    }
}

/// Returns the latest round of a `copies --every` query. Any other query is its own latest round.
fn latest_round<'a>(state: &'a State, query: &'a Query) -> &'a Query {
    if !query.kind.asks_each() {
        return query;
    }
    let rounds = state.queries.iter().filter(|round| round.kind == query.kind && round.key == query.key);
    rounds.max_by_key(|round| round.id).unwrap_or(query)
}

/// A filter for records and requests.
struct TextFilter<'a> {
    pattern: &'a str,
    demo: &'a DemoNetwork,
    /// Caches the result for each peer, since most entries come from the same few peers.
    peer_matches: RefCell<HashMap<PeerId, bool>>,
}

impl<'a> TextFilter<'a> {
    fn new(pattern: &'a str, demo: &'a DemoNetwork) -> Self {
        Self { pattern, demo, peer_matches: RefCell::default() }
    }

    /// Returns whether the pattern occurs in a record's key, value or origin, or in the name of a related peer.
    fn matches_record(&self, record: &RecordEntry) -> bool {
        let related_peers = || [record.identity.provider(), record.publisher, record.sender()];
        self.pattern.is_empty()
            || self.matches_bytes(record.identity.key.bytes())
            || self.matches_text(record.origin().word())
            || record.value.as_deref().is_some_and(|value| self.matches_bytes(value_prefix(value)))
            || related_peers().iter().flatten().any(|peer| self.matches_peer(peer))
    }

    /// Returns whether the pattern occurs in a request's kind, key or result, or in the name of its peer.
    fn matches_request(&self, request: ListedRequest) -> bool {
        let matches_result = || match request {
            ListedRequest::In(request) => request.reply.is_some_and(|reply| self.matches_text(reply.word())),
            ListedRequest::Out(SentRequest { status: SentStatus::Failed(failure), .. }) => {
                self.matches_text(&format!("failed {failure}"))
            }
            ListedRequest::Out(_) => false,
        };
        self.pattern.is_empty()
            || self.matches_text(request.kind().word())
            || matches_result()
            || request.key().is_some_and(|key| self.matches_bytes(key.bytes()))
            || self.matches_peer(request.peer())
    }

    fn matches_text(&self, text: &str) -> bool {
        matches_filter(self.pattern, text)
    }

    fn matches_bytes(&self, bytes: &[u8]) -> bool {
        match std::str::from_utf8(bytes) {
            Ok(text) => self.matches_text(text),
            Err(_) => self.matches_text(&hex(bytes)),
        }
    }

    fn matches_peer(&self, peer: &PeerId) -> bool {
        let name_matches =
            || self.matches_text(&short_id(peer)) || self.demo.label(peer).is_some_and(|name| self.matches_text(&name));
        *self.peer_matches.borrow_mut().entry(*peer).or_insert_with(name_matches)
    }
}

/// Returns as much of a value as a list shows and searches. Text is cut between two characters.
pub fn value_prefix(value: &[u8]) -> &[u8] {
    let is_continuation_byte = |index: usize| value.get(index).is_some_and(|byte| byte & 0xc0 == 0x80);
    let end = (MAX_SHOWN - 3..=MAX_SHOWN).rfind(|index| !is_continuation_byte(*index)).unwrap_or(MAX_SHOWN);
    &value[..end.min(value.len())]
}
