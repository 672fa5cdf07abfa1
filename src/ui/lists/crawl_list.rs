//! The sorted and filtered list of peers that a crawl found.
//!
//! Rows are sorted lazily with a heap, so showing one screen of ten thousand peers takes a single pass instead of a
//! full sort.

use std::{
    cmp::{Ordering, Reverse},
    collections::BinaryHeap,
    iter,
};

use strum::VariantArray;

use super::sort::{SortColumn, descending_rank, distance_rank};
use crate::ui::{Pane, Row, RowAnchor, Rows, Sort, Ui};
use kadscope_engine::{
    dht::Position,
    state::{
        DemoNetwork, State,
        crawl::{Crawl, CrawledPeer},
        filter::{matches_filter, matches_row, terms},
    },
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum CrawlColumn {
    Reachability,
    /// The distance to the target key, or to this node if there is no key.
    #[default]
    Distance,
    /// The number of entries in the peer's routing table.
    TableSize,
    /// The number of routing tables that contain the peer.
    InDegree,
    Agent,
}

impl SortColumn for CrawlColumn {
    fn ascends_by_default(self) -> bool {
        matches!(self, Self::Reachability | Self::Agent)
    }
}

/// A peer's position in the sort order. Peers of equal rank are ordered by discovery.
#[derive(Clone, Copy, PartialEq, Eq, PartialOrd, Ord)]
struct RankedPeer {
    rank: u128,
    /// The peer's index in [`Crawl::peers`].
    index: usize,
}

impl RankedPeer {
    /// A value that sorts after every peer.
    const MAX: Self = Self { rank: u128::MAX, index: usize::MAX };
}

/// The crawled peers that match the filter.
pub(crate) struct CrawlList<'a> {
    crawl: &'a Crawl,
    sort: Sort<CrawlColumn>,
    /// The position from which distances are measured: the target key's, or this node's if there is no key.
    pub(crate) origin: Position,
    /// The matching peers, not yet sorted.
    entries: Vec<RankedPeer>,
}

impl<'a> CrawlList<'a> {
    /// Creates the list with the user's filter and sort order.
    pub(crate) fn new(crawl: &'a Crawl, ui: &Ui, state: &State, demo: &DemoNetwork) -> Self {
        let origin = ui.sort_target(state).map_or(state.position, |target| target.position);
        let entries = Vec::with_capacity(crawl.peers.len());
        let mut list = Self { crawl, sort: ui.crawl_sort(), origin, entries };

        let filter = ui.filter_for(Pane::Nodes);
        let used_terms = terms(filter).filter(|term| !term.is_empty());
        let results: Vec<(&str, Vec<bool>)> = used_terms.map(|term| (term, search(crawl, term, state, demo))).collect();
        for index in 0..crawl.peers.len() {
            let is_match = |term: &str| results.iter().any(|(searched, matches)| matches[index] && *searched == term);
            if filter.is_empty() || matches_row(filter, is_match) {
                list.entries.push(RankedPeer { rank: list.rank(index), index });
            }
        }
        list
    }

    pub(crate) fn len(&self) -> usize {
        self.entries.len()
    }

    pub(crate) fn is_empty(&self) -> bool {
        self.entries.is_empty()
    }

    /// Returns the rows around `anchor`.
    pub(crate) fn rows(&self, anchor: RowAnchor) -> Rows<'a, &'a CrawledPeer> {
        let current = self.find_entry(anchor);
        let pivot = if anchor == RowAnchor::Bottom { Some(RankedPeer::MAX) } else { current };

        // Growing these vectors on demand would copy megabytes several times per frame.
        let mut above = Vec::with_capacity(self.len());
        let mut below = Vec::with_capacity(self.len());
        for entry in &self.entries {
            match pivot.map_or(Ordering::Greater, |pivot| entry.cmp(&pivot)) {
                Ordering::Less => above.push(*entry),
                Ordering::Equal => {}
                Ordering::Greater => below.push(Reverse(*entry)),
            }
        }

        let peers = &self.crawl.peers;
        let to_row = move |entry: RankedPeer| {
            let crawled = &peers[entry.index];
            (Row::Peer(crawled.peer), crawled)
        };
        Rows::new(
            into_descending(above).map(to_row),
            current.map(to_row),
            into_descending(below).map(move |Reverse(entry)| to_row(entry)),
        )
    }

    /// Returns the entry at `anchor`, if the anchor is a peer that matches the filter.
    fn find_entry(&self, anchor: RowAnchor) -> Option<RankedPeer> {
        let index = self.crawl.index_of(&anchor.peer()?)?;
        let entry = RankedPeer { rank: self.rank(index), index };
        self.entries.contains(&entry).then_some(entry)
    }

    /// Returns a peer's rank in the current sort order. Lower ranks come first.
    fn rank(&self, index: usize) -> u128 {
        let peer = &self.crawl.peers[index];
        let (position, reachability) = &self.crawl.places[index];
        let rank = match self.sort.column {
            CrawlColumn::Reachability => *reachability as u128,
            CrawlColumn::Distance => distance_rank(&position.distance(&self.origin)),
            CrawlColumn::TableSize => descending_rank(peer.table.as_ref().map_or(0, |table| table.len() + 1)),
            CrawlColumn::InDegree => descending_rank(peer.in_degree as usize),
            CrawlColumn::Agent => peer.agent.map_or(u128::MAX, |agent| text_rank(self.crawl.agents.get(agent))),
        };
        self.sort.apply_direction(rank)
    }
}

/// Returns for each crawled peer whether it matches `term`, also by a name that the crawl has not recorded: that of
/// this node, of a demo node, or of a peer that it did not reach.
fn search(crawl: &Crawl, term: &str, state: &State, demo: &DemoNetwork) -> Vec<bool> {
    let claims = state.peers.filter_candidates().map(|peer| (peer.id, &peer.name));
    let claimants = claims
        .chain([(state.session.peer, &state.name)])
        .filter(|(_, name)| name.as_deref().is_some_and(|name| matches_filter(term, name)))
        .map(|(peer, _)| peer);
    let demo_peers = crawl.peers.iter().map(|crawled| crawled.peer).take_while(|_| demo.exists());
    let demo_nodes = demo_peers.filter(|peer| demo.name(peer).is_some_and(|name| matches_filter(term, &name)));

    let mut results = crawl.search(term);
    for index in claimants.chain(demo_nodes).filter_map(|peer| crawl.index_of(&peer)) {
        results[index] = true;
    }
    results
}

/// Yields the items from greatest to least, sorting only as many as are consumed.
fn into_descending<T: Ord>(items: Vec<T>) -> impl Iterator<Item = T> {
    let mut heap = BinaryHeap::from(items);
    iter::from_fn(move || heap.pop())
}

/// Returns a number that sorts like the first 16 bytes of `text`.
fn text_rank(text: &str) -> u128 {
    let mut prefix = [0; 16];
    let len = text.len().min(prefix.len());
    prefix[..len].copy_from_slice(&text.as_bytes()[..len]);
    u128::from_be_bytes(prefix)
}
