//! The rows of each pane. The selection moves among these rows, and the view draws those near the selected row.

pub(crate) mod crawl_list;
pub(crate) mod filter;
pub(crate) mod lookup;
pub(super) mod movement;
pub mod node_list;
pub mod orders;
pub mod own_nodes;
pub(crate) mod peers;
pub mod requests;
pub(super) mod rows;
pub(super) mod sort;

use std::iter;

use super::{Pane, Row, RowAnchor, Rows, Ui};
use crawl_list::CrawlList;
use filter::Filter;
use kadscope_engine::{
    dht::{Entry, MAX_SHOWN, QueryId},
    state::{DemoNetwork, Peer, Query, State, peers::MAX_FILTERED_PEERS, records::RecordEntry},
};
use node_list::NodeList;
use orders::{PeerColumn, RecordColumn};
use requests::ListedRequest;
use sort::Sort;

/// The number of records that a filter checks on each side of the selection. Every frame checks them again.
pub const MAX_FILTERED_RECORDS: usize = 2_000;

impl Ui {
    /// Returns the selectable rows of the current pane.
    pub(super) fn pane_rows<'a>(&'a self, anchor: RowAnchor, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, ()> {
        match (self.navigation.pane, self.navigation.open_bucket) {
            (Pane::Peers, _) => self.peer_rows(anchor, state, demo).without_items(),
            (Pane::Buckets, None) => self.bucket_rows(anchor, state, demo).without_items(),
            (Pane::Buckets, Some(cpl)) => self.bucket_peer_rows(cpl, anchor, state, demo).without_items(),
            (Pane::Queries, _) => self.query_rows(anchor, state, demo).without_items(),
            (Pane::Nodes, _) if self.lists_own_nodes(demo) => self.own_rows(&demo.own, anchor),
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
            Pane::Nodes if self.lists_own_nodes(demo) => demo.own.nodes.len() + demo.own.queries.len(),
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
        let by_status =
            |anchor: RowAnchor| match anchor.peer().and_then(|id| peers.get(&id)).filter(|peer| !peer.is_hidden()) {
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
        let filter = Filter::new(self.filter_for(Pane::Peers), state, demo);
        rows.filter(MAX_FILTERED_PEERS, move |peer| filter.matches_peer(peer))
    }

    /// Returns the buckets in order of common prefix length, including empty ones. A bucket matches the filter if any
    /// of its peers does.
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
        let filter = Filter::new(self.filter_for(Pane::Buckets), state, demo);
        let matches_filter = |entry: &&Entry| match state.peers.get(&entry.peer) {
            Some(peer) => filter.matches_peer(peer),
            None => filter.matches_name(&entry.peer),
        };
        let entries = state.buckets.get(cpl).into_iter().flat_map(|bucket| &bucket.entries);
        Rows::split_at(entries.filter(matches_filter).map(|entry| (Row::Peer(entry.peer), entry)), anchor)
    }

    pub fn query_rows<'a>(&self, anchor: RowAnchor, state: &'a State, demo: &DemoNetwork) -> Rows<'a, &'a Query> {
        let filter = Filter::new(self.filter_for(Pane::Queries), state, demo);
        let matching = state.queries.iter().filter(|query| filter.matches_query(query));
        Rows::split_at(matching.map(|query| (Row::Query(query.id), query)), anchor)
    }

    /// Returns whether a query passes the filter of the Queries pane.
    pub fn is_query_listed(&self, query: &Query, state: &State, demo: &DemoNetwork) -> bool {
        Filter::new(self.filter_for(Pane::Queries), state, demo).matches_query(query)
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
        let filter = Filter::new(self.filter_for(Pane::Records), state, demo);
        rows.filter(MAX_FILTERED_RECORDS, move |record| filter.matches_record(record))
    }

    pub fn request_rows<'a>(
        &self,
        anchor: RowAnchor,
        state: &'a State,
        demo: &DemoNetwork,
    ) -> Rows<'a, ListedRequest<'a>> {
        let filter = Filter::new(self.filter_for(Pane::Requests), state, demo);
        let mut requests = ListedRequest::newest_first(&state.requests, self.navigation.requests_view);
        requests.retain(|request| filter.matches_request(*request, self.now));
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

    /// Returns the *followed* query, whose lookup is shown. This is the first of the following that exists:
    ///
    /// 1. The selected query.
    /// 2. The query that the current caption describes.
    /// 3. The newest query that a command started.
    /// 4. The newest query that the observed application started.
    ///
    /// Kademlia's automatic queries are skipped, because they would take over the view every few minutes.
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

/// Returns the part of a value that a list shows and that its filter searches: at most the first [`MAX_SHOWN`] bytes,
/// without splitting a UTF-8 character.
pub fn value_prefix(value: &[u8]) -> &[u8] {
    let is_continuation_byte = |index: usize| value.get(index).is_some_and(|byte| byte & 0xc0 == 0x80);
    let end = (MAX_SHOWN - 3..=MAX_SHOWN).rfind(|index| !is_continuation_byte(*index)).unwrap_or(MAX_SHOWN);
    &value[..end.min(value.len())]
}
