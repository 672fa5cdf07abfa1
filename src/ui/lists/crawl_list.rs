//! The sorted and filtered list of peers that a crawl found.
//!
//! Rows are sorted lazily with a heap, so showing one screen of ten thousand peers takes a single pass instead of a
//! full sort.

use std::{
    cmp::Reverse,
    collections::{BTreeMap, BinaryHeap},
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
        filter::{matches_filter, matches_row, matches_word_start},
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
        // Also match the names in `state`, because the crawl records no name for this node or for peers that it did not
        // reach.
        let claims =
            state.peers.filter_candidates().take_while(|_| !filter.is_empty()).map(|peer| (peer.id, &peer.name));
        let names: BTreeMap<usize, &str> = claims
            .chain([(state.session.peer, &state.name)])
            .filter_map(|(peer, name)| Some((crawl.index_of(&peer)?, name.as_deref()?)))
            .collect();
        for (index, peer) in crawl.peers.iter().enumerate() {
            let matches_name = |term| names.get(&index).is_some_and(|name| matches_filter(term, name));
            if filter.is_empty() || matches_row(filter, |term| list.matches(peer, term, demo) || matches_name(term)) {
                list.entries.push(RankedPeer { rank: list.rank(peer), index });
            }
        }
        list
    }

    /// Returns whether the filter occurs in the peer's ID, name, agent, reachability or failure.
    fn matches(&self, crawled: &CrawledPeer, filter: &str, demo: &DemoNetwork) -> bool {
        matches_word_start(filter, crawled.reachability.label())
            || matches_word_start(filter, crawled.reachability.word())
            || matches_word_start(filter, crawled.reachability.said())
            || (crawled.peer == self.crawl.local_peer && matches_word_start(filter, "this node"))
            || crawled.failure.as_ref().is_some_and(|failure| matches_word_start(filter, &failure.to_string()))
            || crawled.agent.is_some_and(|agent| matches_filter(filter, self.crawl.agents.get(agent)))
            || crawled.name.as_ref().is_some_and(|name| matches_filter(filter, name))
            || demo.name(&crawled.peer).is_some_and(|name| matches_filter(filter, &name))
            || matches_filter(filter, crawled.base58_id())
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
        // `None` compares less than any entry, so without a current row all entries end up below the pivot.
        let pivot = if anchor == RowAnchor::Bottom { Some(RankedPeer::MAX) } else { current };

        // Growing these vectors on demand would copy megabytes several times per frame.
        let mut above = Vec::with_capacity(self.len());
        let mut below = Vec::with_capacity(self.len());
        above.extend(self.entries.iter().copied().filter(|entry| Some(*entry) < pivot));
        below.extend(self.entries.iter().copied().filter(|entry| Some(*entry) > pivot).map(Reverse));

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
        let entry = RankedPeer { rank: self.rank(&self.crawl.peers[index]), index };
        self.entries.contains(&entry).then_some(entry)
    }

    /// Returns a peer's rank in the current sort order. Lower ranks come first.
    fn rank(&self, peer: &CrawledPeer) -> u128 {
        let rank = match self.sort.column {
            CrawlColumn::Reachability => peer.reachability as u128,
            CrawlColumn::Distance => distance_rank(&peer.position.distance(&self.origin)),
            CrawlColumn::TableSize => descending_rank(peer.table.as_ref().map_or(0, |table| table.len() + 1)),
            CrawlColumn::InDegree => descending_rank(peer.in_degree as usize),
            CrawlColumn::Agent => peer.agent.map_or(u128::MAX, |agent| text_rank(self.crawl.agents.get(agent))),
        };
        self.sort.apply_direction(rank)
    }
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
