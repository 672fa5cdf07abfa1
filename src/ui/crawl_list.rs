//! The peers found by a crawl as a sorted and filtered list. Only the rows that are read get sorted: showing a
//! screenful of ten thousand takes one pass, not a full sort.

use std::{cmp::Reverse, collections::BinaryHeap, iter};

use strum::VariantArray;

use super::{
    Pane, Place, Row, Rows, Sort, Ui,
    sort::{SortColumn, leading},
};
use kadscope_engine::{
    dht::Position,
    state::{
        DemoNetwork, State,
        crawl::{Crawl, CrawledPeer},
        filter::occurs,
    },
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum CrawlColumn {
    Reach,
    /// Distance to the key, or else to this node.
    #[default]
    Near,
    /// Number of entries in its routing table.
    Table,
    /// Number of routing tables that contain it.
    NamedBy,
    Agent,
}

impl SortColumn for CrawlColumn {
    fn rises(self) -> bool {
        matches!(self, Self::Reach | Self::Agent)
    }
}

/// The peers that match the filter.
pub struct CrawlList<'a> {
    crawl: &'a Crawl,
    sort: Sort<CrawlColumn>,
    /// The position of the key, or else of this node.
    pub to: Position,
    /// Sort value and number of each: the lowest value comes first, and among equals the lowest number.
    ranked: Vec<(u128, usize)>,
}

impl<'a> CrawlList<'a> {
    /// Returns the list with the user's filter and sort order.
    pub fn new(crawl: &'a Crawl, ui: &Ui, state: &State, demo: &DemoNetwork) -> Self {
        let to = ui.aim(state).map_or(state.position, |aim| aim.position);
        let mut list = Self { crawl, sort: ui.nodes.crawl_sort, to, ranked: Vec::new() };
        let filter = ui.filter_of(Pane::Nodes);
        let all = crawl.peers.iter().enumerate().filter(|(_, found)| list.matches(found, filter, demo));
        let mut ranked = Vec::with_capacity(crawl.peers.len());
        ranked.extend(all.map(|(number, found)| (list.rank(found), number)));
        list.ranked = ranked;
        list
    }

    /// Returns whether the filter occurs in what the list shows of a peer: ID, name, program, reachability or failure.
    fn matches(&self, found: &CrawledPeer, filter: &str, demo: &DemoNetwork) -> bool {
        filter.is_empty()
            || occurs(filter, found.reach.word())
            || occurs(filter, found.reach.said())
            || found.peer == self.crawl.me && occurs(filter, "this node")
            || found.failure.as_ref().is_some_and(|failure| occurs(filter, &failure.to_string()))
            || found.agent.is_some_and(|agent| occurs(filter, self.crawl.agents.get(agent)))
            || demo.name(&found.peer).is_some_and(|name| occurs(filter, &name))
            || occurs(filter, found.id())
    }

    /// Returns the number of listed peers.
    pub fn len(&self) -> usize {
        self.ranked.len()
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    pub fn rows(&self, place: Place) -> Rows<'a, &'a CrawledPeer> {
        let peers = &self.crawl.peers;
        let row = move |(_, number): (u128, usize)| (Row::Peer(peers[number].peer), &peers[number]);
        let at = if let Place::Row(Row::Peer(peer)) = place { self.crawl.number(&peer) } else { None };
        let at = at.map(|number| (self.rank(&peers[number]), number)).filter(|at| self.ranked.contains(at));
        let from = if place == Place::Bottom { Some((u128::MAX, usize::MAX)) } else { at }; // `None` is less than any row

        // With room for all: a vector that grows would copy its megabytes several times per frame.
        let (mut above, mut below) = (Vec::with_capacity(self.len()), Vec::with_capacity(self.len()));
        above.extend(self.ranked.iter().copied().filter(|row| Some(*row) < from));
        below.extend(self.ranked.iter().copied().filter(|row| Some(*row) > from).map(Reverse));
        let (mut above, mut below) = (BinaryHeap::from(above), BinaryHeap::from(below));
        let below = iter::from_fn(move || below.pop()).map(move |Reverse(next)| row(next));
        Rows::new(iter::from_fn(move || above.pop()).map(row), at.map(row), below)
    }

    /// Returns a peer's sort value: lower comes first, and ties are in the order of discovery.
    fn rank(&self, found: &CrawledPeer) -> u128 {
        let most_first = |count: usize| u128::MAX - count as u128;
        let rank = match self.sort.by {
            CrawlColumn::Reach => found.reach as u128,
            CrawlColumn::Near => leading(&found.position.distance(&self.to)),
            CrawlColumn::Table => most_first(found.table.as_ref().map_or(0, |table| table.len() + 1)),
            CrawlColumn::NamedBy => most_first(found.named_by as usize),
            CrawlColumn::Agent => found.agent.map_or(u128::MAX, |agent| first_letters(self.crawl.agents.get(agent))),
        };
        self.sort.rank(rank)
    }
}

/// Returns a number that sorts like the first 16 bytes of a text.
fn first_letters(text: &str) -> u128 {
    let mut bytes = [0; 16];
    for (place, byte) in bytes.iter_mut().zip(text.bytes()) {
        *place = byte;
    }
    u128::from_be_bytes(bytes)
}
