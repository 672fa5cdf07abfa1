//! What each pane lists. The selection moves among these rows, and the view draws those around it.

use std::iter;

use super::{
    MAX_FILTERED, Pane, Row, StoredFilter, Ui,
    crawl_list::CrawlList,
    node_list::NodeList,
    rows::{Place, Rows},
};
use kadscope_engine::{
    dht::{Entry, QueryId},
    state::{
        DemoNetwork, Peer, Query, State, filter::occurs, peers::MAX_SEARCHED, records::KeptRecord,
        requests::ServedRequest,
    },
};

impl Ui {
    /// Returns the rows among which the selection moves.
    pub(super) fn rows<'a>(&'a self, place: Place, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, ()> {
        match (self.pane, self.open_bucket) {
            (Pane::Peers, _) => self.peers(place, state, demo).ids(),
            (Pane::Buckets, None) => self.buckets(place, state, demo).ids(),
            (Pane::Buckets, Some(cpl)) => self.bucket_peers(cpl, place, state, demo).ids(),
            (Pane::Queries, _) => self.queries(place, state).ids(),
            (Pane::Nodes, _) => match self.crawl_shown(state, demo) {
                None => NodeList::new(self, state, demo).rows(place).ids(),
                Some(Some(crawl)) => CrawlList::new(crawl, self, state, demo).rows(place).ids(),
                Some(None) => Rows::none(),
            },
            (Pane::Records, _) => self.records(place, state, demo).ids(),
            (Pane::Requests, _) => self.requests(place, state, demo).ids(),
        }
    }

    pub fn peers<'a>(&'a self, place: Place, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, &'a Peer> {
        let all = &state.peers;
        let row = |peer: &'a Peer| (Row::Peer(peer.id), peer);
        let at = if let Place::Row(Row::Peer(peer)) = place { all.get(&peer) } else { None };
        let rows = match at {
            Some(at) => Rows::new(all.before(&at.id).map(row), Some(row(at)), all.after(&at.id).map(row)),
            None if place == Place::Bottom => Rows::new(all.iter().rev().map(row), None, iter::empty()),
            None => Rows::new(iter::empty(), None, all.iter().map(row)),
        };
        let filter = self.filter_of(Pane::Peers);
        rows.filter(MAX_SEARCHED, move |peer| peer.matches(filter, demo))
    }

    /// Returns the buckets by their common prefix lengths, including empty ones between others. A filter passes those
    /// with a peer that it passes.
    pub fn buckets<'a>(&'a self, place: Place, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, u16> {
        let has_peer = |cpl: &u16| self.bucket_peers(*cpl, Place::Top, state, demo).below.next().is_some();
        let is_listed = |cpl: &u16| self.filter_of(Pane::Buckets).is_empty() || has_peer(cpl);
        Rows::of((0..state.buckets.depth()).filter(is_listed).map(|cpl| (Row::Bucket(cpl), cpl)), place)
    }

    /// Returns the peers in a bucket.
    pub fn bucket_peers<'a>(
        &'a self,
        cpl: u16,
        place: Place,
        state: &'a State,
        demo: &'a DemoNetwork,
    ) -> Rows<'a, &'a Entry> {
        let filter = self.filter_of(Pane::Buckets);
        let is_listed = |entry: &&Entry| match state.peers.get(&entry.peer) {
            Some(peer) => peer.matches(filter, demo),
            None => occurs(filter, &entry.peer.to_base58()),
        };
        let entries = state.buckets.get(cpl).into_iter().flat_map(|bucket| &bucket.entries);
        Rows::of(entries.filter(is_listed).map(|entry| (Row::Peer(entry.peer), entry)), place)
    }

    pub fn queries<'a>(&self, place: Place, state: &'a State) -> Rows<'a, &'a Query> {
        let all = state.queries.iter().filter(|query| query.matches(self.filter_of(Pane::Queries)));
        Rows::of(all.map(|query| (Row::Query(query.id), query)), place)
    }

    pub fn records<'a>(&'a self, place: Place, state: &'a State, demo: &'a DemoNetwork) -> Rows<'a, &'a KeptRecord> {
        let all = &state.records;
        let row = |(id, record)| (Row::Record(id), record);
        let at = if let Place::Row(Row::Record(id)) = place { all.get(id).map(|record| (id, record)) } else { None };
        let rows = match at {
            Some((id, _)) => Rows::new(all.above(id).map(row), at.map(row), all.below(id).map(row)),
            None if place == Place::Bottom => Rows::new(all.iter().rev().map(row), None, iter::empty()),
            None => Rows::new(iter::empty(), None, all.iter().map(row)),
        };
        let filter = StoredFilter::new(self.filter_of(Pane::Records), demo);
        rows.filter(MAX_FILTERED, move |record| filter.has_record(record))
    }

    pub fn requests<'a>(&self, place: Place, state: &'a State, demo: &DemoNetwork) -> Rows<'a, &'a ServedRequest> {
        let filter = StoredFilter::new(self.filter_of(Pane::Requests), demo);
        let all = state.requests.newest_first().filter(|request| filter.has_request(request));
        Rows::of(all.map(|request| (Row::Request(request.number), request)), place)
    }

    /// Returns the text that the rows of a pane must contain; if empty, all are listed.
    pub fn filter_of(&self, pane: Pane) -> &str {
        if self.pane == pane { &self.filter } else { "" }
    }

    /// Returns the place of a pane's selection: around it, the view draws the rows.
    pub fn place_in(&self, pane: Pane) -> Place {
        self.selected.get(&pane).copied().into()
    }

    /// Returns the selected query.
    pub fn query(&self) -> Option<QueryId> {
        if let Some(Row::Query(id)) = self.selected.get(&Pane::Queries) { Some(*id) } else { None }
    }

    /// Returns the open or selected bucket.
    pub fn bucket(&self, state: &State) -> Option<u16> {
        let selected = if let Some(Row::Bucket(cpl)) = self.selected.get(&Pane::Buckets) { Some(*cpl) } else { None };
        self.open_bucket.or(selected).filter(|cpl| *cpl < state.buckets.depth())
    }
}
