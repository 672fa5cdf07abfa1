//! The demo network as a sorted and filtered list.

use std::{collections::HashSet, iter, sync::Arc, time::Duration};

use strum::VariantArray;

use super::{
    Pane, Place, Row, Rows, Sort, Ui,
    crawl_list::CrawlColumn,
    sort::{SortColumn, leading},
};
use kadscope_engine::{
    dht::{Key, Kind, Position, QueryId, Timestamp},
    state::{DemoNetwork, Queries, Query, State, crawl::Crawl, demo::Holding, filter::occurs},
};

/// Filter word that finds the nodes holding the key.
const HOLDS: &str = "holds";

/// The most nodes that are filtered and sorted anew for each frame.
const MAX_LIVE: usize = 10_000;
/// For how long per node the order of more is kept. So sorting takes the same share of the time at any size.
const KEPT_PER_NODE: Duration = Duration::from_micros(30);

/// The listed nodes in their order.
#[derive(Debug)]
pub struct Order {
    /// The filter, the column and the key that it is for.
    of: (String, Sort<SortKey>, Position),
    numbers: Vec<usize>,
    /// The place of each node among them, by its number.
    places: Vec<Option<usize>>,
}

/// What the user does with the list.
#[derive(Clone, Debug, Default)]
pub struct NodeListState {
    /// The chosen sort order. By default, nodes are sorted by distance to the key if there is one, else by number.
    pub sort: Option<Sort<SortKey>>,
    pub view: NodesView,
    /// Sort order of the peers found by a crawl.
    pub crawl_sort: Sort<CrawlColumn>,
    /// The key of the latest query. It is kept when another node is selected, which does not know that query.
    pub aim: Option<SortTarget>,
    /// In a large network, the order that frames use, and until when.
    pub kept: Option<(Arc<Order>, Timestamp)>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NodesView {
    /// The map, with the list beside it in a wide window.
    #[default]
    Map,
    /// Only the list of the demo network's nodes.
    List,
    /// Only the list of the peers that a crawl found.
    Crawl,
}

impl NodesView {
    /// Returns the next view that has something to show.
    #[must_use]
    pub fn next(self, state: &State, demo: &DemoNetwork) -> Self {
        match self {
            Self::Map if demo.exists() => Self::List,
            Self::Map | Self::List if state.crawls.last.is_some() => Self::Crawl,
            Self::Map | Self::List | Self::Crawl => Self::Map,
        }
    }
}

/// The key to which nodes are compared, and what they can hold for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SortTarget {
    pub key: Key,
    pub position: Position,
    pub what: Holding,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum SortKey {
    #[default]
    Node,
    Life,
    /// Distance to the key, or else to this node.
    Near,
    /// Whether it holds the key; the closest holder first.
    Holder,
    /// Number of routing table entries.
    Table,
    Connections,
    /// Number of keys in its store.
    Keys,
    /// Number of requests received.
    Served,
}

impl SortColumn for SortKey {
    fn rises(self) -> bool {
        matches!(self, Self::Node | Self::Life)
    }
}

impl NodeListState {
    /// Returns the chosen sort order, or the default with this target.
    fn sorted(&self, aim: Option<&SortTarget>) -> Sort<SortKey> {
        let by = if aim.is_some() { SortKey::Near } else { SortKey::Node };
        self.sort.unwrap_or(Sort { by, is_reversed: false })
    }

    /// Returns the key to which nodes are compared: of the selected query, else of the latest typed one, else the one
    /// kept from another node. With `None`, they are compared to this node, as while a bootstrap is selected.
    fn aim(&self, selected: Option<QueryId>, queries: &Queries) -> Option<SortTarget> {
        let typed = |query: &&Query| query.is_commanded() && query.kind != Kind::Bootstrap;
        let query = selected.and_then(|id| queries.get(id)).or_else(|| queries.iter().find(typed));
        let Some(query) = query else { return self.aim.clone() };
        let position = query.lookup().map_or_else(|| query.key.position(), |lookup| lookup.target);
        let what = Holding::of(query.kind);
        (query.kind != Kind::Bootstrap).then(|| SortTarget { key: query.key.clone(), position, what })
    }
}

impl Ui {
    /// Returns the crawl that the pane shows in place of demo nodes; `Some(None)` if none was made.
    pub fn crawl_shown<'a>(&self, state: &'a State, demo: &DemoNetwork) -> Option<Option<&'a Crawl>> {
        let is_shown = !demo.exists() || self.nodes.view == NodesView::Crawl;
        is_shown.then_some(state.crawls.last.as_deref())
    }

    /// Returns the key to which nodes are compared, if any.
    pub fn aim(&self, state: &State) -> Option<SortTarget> {
        self.nodes.aim(self.query(), &state.queries)
    }

    /// Sorts the list of nodes or the timeline by the next column, or reverses its order.
    pub(super) fn sort(&mut self, reverse: bool, state: &State, demo: &DemoNetwork) {
        if self.pane != Pane::Nodes || self.page().is_some() {
            self.timeline_sort = self.timeline_sort.changed(reverse);
            return;
        }
        match self.crawl_shown(state, demo) {
            Some(_) => self.nodes.crawl_sort = self.nodes.crawl_sort.changed(reverse),
            None => self.nodes.sort = Some(self.nodes.sorted(self.aim(state).as_ref()).changed(reverse)),
        }
    }

    /// Filters and sorts the nodes of a large network if that is due, so that no frame has to.
    pub(super) fn keep_node_order(&mut self, state: &State, demo: &DemoNetwork) {
        let is_needed = demo.nodes.len() > MAX_LIVE && self.pane == Pane::Nodes;
        self.nodes.kept.take_if(|(_, until)| !is_needed || *until <= self.now);
        if is_needed {
            let later = self.now.after(KEPT_PER_NODE * u32::try_from(demo.nodes.len()).unwrap_or(u32::MAX));
            let until = self.nodes.kept.as_ref().map_or(later, |(_, until)| *until);
            self.nodes.kept = NodeList::new(self, state, demo).order.map(|order| (order, until));
        }
    }
}

/// The nodes that match the filter.
pub struct NodeList<'a> {
    demo: &'a DemoNetwork,
    pub sort: Sort<SortKey>,
    /// The key to which nodes are compared.
    pub aim: Option<SortTarget>,
    /// Its position, or else that of this node.
    pub to: Position,
    /// The nodes that hold it.
    pub holders: HashSet<usize>,
    /// None if all nodes are listed in an order that the demo network has: then only the rows that are read are looked at.
    order: Option<Arc<Order>>,
}

impl<'a> NodeList<'a> {
    /// Returns the list with the user's filter and sort order.
    pub fn new(ui: &Ui, state: &State, demo: &'a DemoNetwork) -> Self {
        let aim = ui.aim(state);
        let holders: HashSet<usize> = aim.iter().flat_map(|aim| demo.holders(aim.what, &aim.key)).collect();
        let sort = ui.nodes.sorted(aim.as_ref());
        let to = aim.as_ref().map_or(state.position, |aim| aim.position);
        let mut list = Self { demo, sort, aim, to, holders, order: None };
        let filter = ui.filter_of(Pane::Nodes);
        if filter.is_empty() && matches!(sort.by, SortKey::Node | SortKey::Near) {
            return list;
        }
        let of = (filter.to_owned(), sort, to);
        let kept = ui.nodes.kept.as_ref().filter(|(order, _)| order.of == of && order.places.len() <= demo.nodes.len());
        list.order = Some(kept.map_or_else(|| Arc::new(list.order(of)), |(order, _)| Arc::clone(order)));
        list
    }

    fn order(&self, of: (String, Sort<SortKey>, Position)) -> Order {
        let mut places = vec![None; self.demo.nodes.len()];
        let mut numbers: Vec<_> = (0..places.len()).filter(|number| self.matches(*number, &of.0)).collect();
        numbers.sort_by_cached_key(|number| self.rank(*number));
        for (place, number) in numbers.iter().enumerate() {
            places[*number] = Some(place);
        }
        Order { of, numbers, places }
    }

    /// Returns whether the filter occurs in what the list shows of a node: name, ID, status, or that it holds the key.
    fn matches(&self, number: usize, filter: &str) -> bool {
        filter.is_empty()
            || self.demo.nodes[number].matches(number, filter)
            || occurs(filter, HOLDS) && self.holds(number)
    }

    /// Returns the number of listed nodes.
    pub fn len(&self) -> usize {
        self.order.as_ref().map_or(self.demo.nodes.len(), |order| order.numbers.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns whether a node holds the key.
    pub fn holds(&self, number: usize) -> bool {
        self.holders.contains(&number)
    }

    /// Returns the listed nodes by their numbers.
    pub fn rows(&self, place: Place) -> Rows<'a, usize> {
        let demo = self.demo;
        let row = |number: usize| (Row::Peer(demo.nodes[number].peer), number);
        let at = if let Place::Row(Row::Peer(peer)) = place { demo.number(&peer) } else { None };
        let at = at.filter(|at| self.order.as_ref().is_none_or(|order| matches!(order.places.get(*at), Some(Some(_)))));
        match (place, at) {
            (Place::Bottom, _) => Rows::new(self.walk(None, false).map(row), None, iter::empty()),
            (_, Some(_)) => Rows::new(self.walk(at, false).map(row), at.map(row), self.walk(at, true).map(row)),
            (_, None) => Rows::new(iter::empty(), None, self.walk(None, true).map(row)),
        }
    }

    /// Returns all nodes downwards or upwards from one of them, or from the end of the list.
    fn walk(&self, from: Option<usize>, is_down: bool) -> Box<dyn Iterator<Item = usize> + 'a> {
        let counted = |from: Option<usize>, rises| -> Box<dyn Iterator<Item = usize>> {
            if rises {
                Box::new(from.map_or(0, |from| from + 1)..self.len())
            } else {
                Box::new((0..from.unwrap_or(self.len())).rev())
            }
        };
        let rises = is_down != self.sort.is_reversed;
        match self.order.clone() {
            Some(order) => {
                Box::new(counted(from.and_then(|from| order.places[from]), is_down).map(move |at| order.numbers[at]))
            }
            None if self.sort.by == SortKey::Near => Box::new(self.demo.by_distance(self.to, rises, from)),
            None => counted(from, rises),
        }
    }

    /// Returns a node's sort value: lower comes first, and ties are in the order of node numbers.
    fn rank(&self, number: usize) -> u128 {
        let node = &self.demo.nodes[number];
        let most_first = |count: usize| u128::MAX - count as u128;
        let rank = match self.sort.by {
            SortKey::Node => number as u128,
            SortKey::Life => node.life as u128,
            SortKey::Near => leading(&node.position.distance(&self.to)),
            SortKey::Holder => u128::from(!self.holds(number)) << 127 | leading(&node.position.distance(&self.to)) >> 1,
            SortKey::Table => most_first(node.table),
            SortKey::Connections => most_first(node.connections),
            SortKey::Keys => most_first(node.holds),
            SortKey::Served => u128::MAX - u128::from(node.served),
        };
        self.sort.rank(rank)
    }
}

#[cfg(test)]
mod tests;
