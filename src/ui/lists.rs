//! What each pane lists. The selection moves among these rows, and the view draws those around it.

use std::{cell::RefCell, collections::HashMap, iter};

use super::{Pane, Place, Row, Rows, Ui, crawl_list::CrawlList, node_list::NodeList};
use kadscope_engine::{
    dht::{Entry, PeerId, QueryId, hex, tail},
    state::{
        DemoNetwork, Peer, Query, State, filter::occurs, peers::MAX_SEARCHED, records::KeptRecord,
        requests::ServedRequest,
    },
};

/// Records that a filter checks on each side of the selection, so that a frame stays within a millisecond.
pub const MAX_FILTERED: usize = 2_000;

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

    /// Returns the query whose lookup is shown: the selected one, else the newest typed one, else the newest that the
    /// observed program started. Those that Kademlia starts by itself would take the place every few minutes.
    pub fn followed<'a>(&self, state: &'a State) -> Option<&'a Query> {
        let newest = |is_it: fn(&Query) -> bool| {
            let all = state.queries.iter().filter(|query| is_it(query));
            all.max_by_key(|query| query.id)
        };
        let selected = self.query().and_then(|id| state.queries.get(id));
        selected.or_else(|| newest(Query::is_on_behalf_of_user)).or_else(|| newest(|query| !query.kind.is_automatic()))
    }

    /// Returns the open or selected bucket.
    pub fn bucket(&self, state: &State) -> Option<u16> {
        let selected = if let Some(Row::Bucket(cpl)) = self.selected.get(&Pane::Buckets) { Some(*cpl) } else { None };
        self.open_bucket.or(selected).filter(|cpl| *cpl < state.buckets.depth())
    }
}

/// Filters records and requests. Whether a peer matches is checked once per peer, since few peers send much.
struct StoredFilter<'a> {
    text: &'a str,
    demo: &'a DemoNetwork,
    named: RefCell<HashMap<PeerId, bool>>,
}

impl<'a> StoredFilter<'a> {
    fn new(text: &'a str, demo: &'a DemoNetwork) -> Self {
        Self { text, demo, named: RefCell::default() }
    }

    /// Returns whether the text occurs in a record's key, value or origin, or in the name of one of its peers.
    fn has_record(&self, record: &KeptRecord) -> bool {
        self.text.is_empty()
            || self.is_in_bytes(record.item.key.bytes())
            || self.is_in(record.how().word())
            || record.value.as_deref().is_some_and(|value| self.is_in_bytes(value))
            || [record.item.provider(), record.publisher, record.from()].iter().flatten().any(|peer| self.names(peer))
    }

    /// Returns whether the text occurs in a request's kind, key or reply, or in the name of its sender.
    fn has_request(&self, request: &ServedRequest) -> bool {
        self.text.is_empty()
            || self.is_in(request.kind.word())
            || request.reply.is_some_and(|reply| self.is_in(reply.word()))
            || request.key.as_ref().is_some_and(|key| self.is_in_bytes(key.bytes()))
            || self.names(&request.peer)
    }

    fn is_in(&self, text: &str) -> bool {
        occurs(self.text, text)
    }

    fn is_in_bytes(&self, bytes: &[u8]) -> bool {
        match std::str::from_utf8(bytes) {
            Ok(text) => self.is_in(text),
            Err(_) => self.is_in(&hex(bytes)),
        }
    }

    fn names(&self, peer: &PeerId) -> bool {
        let is_named = || self.is_in(&tail(peer)) || self.demo.name(peer).is_some_and(|name| self.is_in(&name));
        *self.named.borrow_mut().entry(*peer).or_insert_with(is_named)
    }
}
