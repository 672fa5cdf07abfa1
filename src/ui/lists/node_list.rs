//! The sorted and filtered list of demo nodes.

use std::{
    collections::{HashMap, HashSet},
    iter,
    sync::Arc,
    time::Duration,
};

use strum::VariantArray;

use super::{
    crawl_list::CrawlColumn,
    own_nodes::OwnColumn,
    sort::{SortChange, SortColumn, descending_rank, distance_rank},
};
use crate::{
    script::variables::RecordTarget,
    ui::{Pane, Row, RowAnchor, Rows, Sort, Ui},
};
use kadscope_engine::{
    dht::{Key, Kind, PeerId, Position, QueryId, Timestamp},
    event::{NodeIndex, RecordKind},
    state::{
        DemoNetwork, Queries, Query, State,
        crawl::Crawl,
        demo::DistanceOrder,
        filter::{matches_filter, matches_row, matches_word_start, terms},
        queries::lookup::PeerStage,
    },
};

/// The size of the largest network that is filtered and sorted for every frame. Larger ones use a cached order.
const MAX_UNCACHED_NODES: usize = 10_000;
/// How long a cached order stays valid, per node: 3 seconds for 100,000 nodes. Larger networks take longer to sort but
/// are sorted less often, so sorting takes about the same share of time at any size.
const ORDER_TTL_PER_NODE: Duration = Duration::from_micros(30);

/// The inputs that determine a [`NodeOrder`].
#[derive(PartialEq, Debug)]
struct OrderParams {
    filter: String,
    sort: Sort<NodeColumn>,
    origin: Position,
}

/// The result of filtering and sorting the nodes.
#[derive(Debug)]
struct NodeOrder {
    params: OrderParams,
    /// The index of the node in each row.
    node_by_row: Vec<NodeIndex>,
    /// The row of each node, or `None` if the filter hides the node.
    row_by_node: Vec<Option<usize>>,
}

impl NodeOrder {
    fn contains(&self, node_index: NodeIndex) -> bool {
        self.row_by_node.get(node_index.0).is_some_and(Option::is_some)
    }
}

/// A `NodeOrder` that is reused across frames.
#[derive(Clone, Debug)]
pub(in crate::ui) struct CachedOrder {
    order: Arc<NodeOrder>,
    expires_at: Timestamp,
}

/// The direction in which rows are iterated.
#[derive(Clone, Copy, PartialEq, Eq)]
enum RowDirection {
    Up,
    Down,
}

/// The user's settings for the node list.
#[derive(Clone, Debug, Default)]
pub(in crate::ui) struct NodeListState {
    /// The sort order that the user chose. By default, nodes are sorted by distance to the target key if there is one,
    /// and otherwise by index.
    pub(in crate::ui) sort: Option<Sort<NodeColumn>>,
    pub(in crate::ui) view: NodesView,
    /// Whether `view` is shown in place of the list of the viewer's own nodes.
    pub(in crate::ui) has_left_own_nodes: bool,
    pub(in crate::ui) own_sort: Sort<OwnColumn>,
    /// The sort order of the peers that a crawl found.
    pub(in crate::ui) crawl_sort: Sort<CrawlColumn>,
    /// The most recent target key. It is remembered so that the list keeps its order when the user switches to a node
    /// that has not run a query.
    pub(in crate::ui) target: Option<SortTarget>,
    /// The cached order of a large network.
    pub(in crate::ui) cached_order: Option<CachedOrder>,
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum NodesView {
    /// The map, with the list beside it if the terminal is wide enough.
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
            Self::Map | Self::List if state.crawls.latest.is_some() => Self::Crawl,
            Self::Map | Self::List | Self::Crawl => Self::Map,
        }
    }
}

/// The *target key*, from which the nodes' distances are measured, and the kind of record they may hold for it.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct SortTarget {
    pub key: Key,
    pub position: Position,
    pub kind: RecordKind,
    /// The peer being looked up, if the query is a `closest` for a peer ID. Such a lookup involves no record.
    pub peer: Option<PeerId>,
}

impl From<RecordTarget> for SortTarget {
    fn from(RecordTarget { kind, key }: RecordTarget) -> Self {
        Self { position: key.position(), key, kind, peer: None }
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum NodeColumn {
    #[default]
    Node,
    Status,
    /// The distance to the target key, or to this node if there is no key.
    Distance,
    /// Whether the node holds the key. The closest holder comes first.
    Holder,
    /// The number of routing table entries.
    TableSize,
    Connections,
    /// The number of keys in the node's store.
    Keys,
    /// The number of requests received.
    RequestsServed,
}

impl SortColumn for NodeColumn {
    fn ascends_by_default(self) -> bool {
        matches!(self, Self::Node | Self::Status)
    }
}

impl NodeListState {
    /// Returns the sort order that the user chose, or the default order for `target`.
    fn effective_sort(&self, target: Option<&SortTarget>) -> Sort<NodeColumn> {
        let column = if target.is_some() { NodeColumn::Distance } else { NodeColumn::Node };
        self.sort.unwrap_or(Sort { column, is_reversed: false })
    }

    /// Returns the target key, from which the nodes' distances are measured.
    ///
    /// The key comes from the selected query, or else from the latest query that a command started. If there is
    /// neither, as after switching nodes, the previous target is kept. `None` means that distances are measured from
    /// this node, for example while a bootstrap query is selected.
    pub(in crate::ui) fn target(&self, selected: Option<QueryId>, queries: &Queries) -> Option<SortTarget> {
        let is_keyed_command = |query: &&Query| query.is_from_command() && query.kind != Kind::Bootstrap;
        let query = selected.and_then(|id| queries.get(id)).or_else(|| queries.iter().find(is_keyed_command));
        let Some(query) = query else { return self.target.clone() };
        (query.kind != Kind::Bootstrap).then(|| self.target_of(query, queries))
    }

    /// Returns the sort target for the key of `query`.
    ///
    /// A `closest` query implies no kind of record, so the kind comes from another query for the same key, or else from
    /// the previous target. After `provide a` and `closest a`, the list still shows who holds provider records.
    fn target_of(&self, query: &Query, queries: &Queries) -> SortTarget {
        let is_closest = query.kind == Kind::Closest;
        let earlier = queries.iter().find(|other| other.key == query.key && other.kind != Kind::Closest);
        let kind = match (earlier, &self.target) {
            (Some(earlier), _) if is_closest => RecordKind::for_query(earlier.kind),
            (None, Some(previous)) if previous.key == query.key => previous.kind,
            _ => RecordKind::for_query(query.kind),
        };
        let position = query.lookup().map_or_else(|| query.key.position(), |lookup| lookup.target);
        let peer = if is_closest { query.target_peer } else { None };
        SortTarget { key: query.key.clone(), position, kind, peer }
    }
}

impl Ui {
    /// Returns `Some` if the pane shows a crawl instead of the demo nodes. The inner value is `None` if no crawl has
    /// run yet.
    pub fn visible_crawl<'a>(&self, state: &'a State, demo: &DemoNetwork) -> Option<Option<&'a Crawl>> {
        let is_shown = !demo.exists() || self.navigation.nodes.view == NodesView::Crawl;
        is_shown.then_some(state.crawls.latest.as_deref())
    }

    /// Returns the target key, if any. While a script's figure shows a key on the map, that key is the target, unless
    /// the user has selected a query.
    pub fn sort_target(&self, state: &State) -> Option<SortTarget> {
        if self.selected_query().is_none()
            && let Some(record) = self.active_script().and_then(|script| script.figure_record(state))
        {
            return Some(record.into());
        }
        self.navigation.nodes.target(self.selected_query(), &state.queries)
    }

    pub fn target_of(&self, query: &Query, state: &State) -> SortTarget {
        self.navigation.nodes.target_of(query, &state.queries)
    }

    /// Shows the next view of the Network pane. The list of a viewer's own nodes comes before the others.
    pub(in crate::ui) fn show_next_nodes_view(&mut self, state: &State, demo: &DemoNetwork) {
        let was_on_own_nodes = self.lists_own_nodes(demo);
        let nodes = &mut self.navigation.nodes;
        nodes.view = if was_on_own_nodes { NodesView::Map } else { nodes.view.next(state, demo) };
        nodes.has_left_own_nodes = was_on_own_nodes || nodes.view != NodesView::Map;
    }

    /// Sorts the list of nodes by the next column, or reverses its order.
    pub(in crate::ui) fn change_node_sort(&mut self, change: SortChange, state: &State, demo: &DemoNetwork) {
        if self.lists_own_nodes(demo) {
            self.navigation.nodes.own_sort = self.navigation.nodes.own_sort.changed(change);
        } else if self.visible_crawl(state, demo).is_some() {
            self.navigation.nodes.crawl_sort = self.navigation.nodes.crawl_sort.changed(change);
        } else {
            let current = self.navigation.nodes.effective_sort(self.sort_target(state).as_ref());
            self.navigation.nodes.sort = Some(current.changed(change));
        }
    }

    /// Refreshes the cached order of a large network if it is out of date, so that drawing a frame never has to sort.
    pub(in crate::ui) fn refresh_node_order(&mut self, state: &State, demo: &DemoNetwork) {
        if demo.nodes.len() <= MAX_UNCACHED_NODES || self.navigation.pane != Pane::Nodes {
            self.navigation.nodes.cached_order = None;
            return;
        }

        let expires_at = match &self.navigation.nodes.cached_order {
            Some(cached) if cached.expires_at > self.now => cached.expires_at,
            _ => {
                self.navigation.nodes.cached_order = None;
                let node_count = u32::try_from(demo.nodes.len()).unwrap_or(u32::MAX);
                self.now.after(ORDER_TTL_PER_NODE * node_count)
            }
        };
        self.navigation.nodes.cached_order =
            NodeList::new(self, state, demo).order.map(|order| CachedOrder { order, expires_at });
    }
}

/// The demo nodes that match the filter.
pub struct NodeList<'a> {
    demo: &'a DemoNetwork,
    pub sort: Sort<NodeColumn>,
    /// The target key, if any.
    pub target: Option<SortTarget>,
    /// The position from which distances are measured: the target key's, or this node's if there is no key.
    pub origin: Position,
    /// The indices of the nodes that hold the target key.
    pub holders: HashSet<NodeIndex>,
    /// The filtered and sorted rows, or `None` if the list is unfiltered and sorted by index or distance. The demo
    /// network can iterate in those orders directly, so only the rows that are read are visited.
    order: Option<Arc<NodeOrder>>,
}

impl<'a> NodeList<'a> {
    /// Creates the list with the user's filter and sort order.
    pub fn new(ui: &Ui, state: &State, demo: &'a DemoNetwork) -> Self {
        let target = ui.sort_target(state);
        let holders = target.iter().flat_map(|target| demo.holders(target.kind, &target.key)).collect();
        let sort = ui.navigation.nodes.effective_sort(target.as_ref());
        let origin = target.as_ref().map_or(state.position, |target| target.position);
        let mut list = Self { demo, sort, target, origin, holders, order: None };

        let filter = ui.filter_for(Pane::Nodes);
        if filter.is_empty() && matches!(sort.column, NodeColumn::Node | NodeColumn::Distance) {
            return list;
        }

        let params = OrderParams { filter: filter.to_owned(), sort, origin };
        let order = match &ui.navigation.nodes.cached_order {
            Some(CachedOrder { order, .. })
                if order.params == params && order.row_by_node.len() <= demo.nodes.len() =>
            {
                Arc::clone(order)
            }
            _ => Arc::new(list.compute_order(params, ui, state)),
        };
        list.order = Some(order);
        list
    }

    fn compute_order(&self, params: OrderParams, ui: &Ui, state: &State) -> NodeOrder {
        let marked: HashMap<&str, _> =
            terms(&params.filter).map(|term| (term, self.marked_as(term, ui, state))).collect();
        let is_match = |index: NodeIndex, term: &str| {
            self.demo.nodes[index].matches_filter(&self.demo.node_name(index), term)
                || marked[term].contains(&index)
                || matches_filter(term, &self.demo.shown_node_name(index))
                || self.demo.peer_by_name(term) == Some(self.demo.nodes[index].peer)
        };
        let node_count = self.demo.nodes.len();
        let mut node_by_row: Vec<_> = self.demo.nodes.indices().collect();
        node_by_row.retain(|index| matches_row(&params.filter, |term| is_match(*index, term)));
        node_by_row.sort_by_cached_key(|index| self.rank(*index));

        let mut row_by_node = vec![None; node_count];
        for (row, node_index) in node_by_row.iter().enumerate() {
            row_by_node[node_index.0] = Some(row);
        }
        NodeOrder { params, node_by_row, row_by_node }
    }

    /// Returns the nodes whose label in the list or in the map's legend matches the filter. For example, `holds` finds
    /// the holders of the target key, and `cut off` finds the nodes that a partition separates from this node.
    fn marked_as(&self, filter: &str, ui: &Ui, state: &State) -> HashSet<NodeIndex> {
        let demo = self.demo;
        let local_peer = &state.session.peer;
        let is_asked = |words: &[&str]| !filter.is_empty() && words.iter().any(|word| matches_word_start(filter, word));
        let is_cut_off = |index: &NodeIndex| demo.are_partitioned(&demo.nodes[*index].peer, local_peer);

        let mut nodes = HashSet::new();
        if is_asked(&["cut off"]) {
            nodes.extend(demo.nodes.indices().filter(is_cut_off));
        }
        let Some(target) = &self.target else { return nodes };

        if is_asked(&["holds", "has it", "has the value", "has the record"]) {
            nodes.extend(&self.holders);
        }
        if target.kind == RecordKind::Provider && is_asked(&["provides it", "points to"]) {
            let providers = state.providers(&target.key, ui.oracle(demo), ui.now());
            let words = |index: &NodeIndex| {
                if providers.is_active(&demo.nodes[*index].peer) { "provides it" } else { "points to" }
            };
            nodes.extend(self.holders.iter().filter(|index| is_asked(&[words(index)])));
        }
        if is_asked(&["has it, but cut off", "cut-off copy"]) {
            nodes.extend(self.holders.iter().copied().filter(is_cut_off));
        }
        if is_asked(&["lacks", "close, but no copy"]) {
            let closest = demo.closest(&target.position, state.session.k, Some(local_peer));
            nodes.extend(closest.into_iter().filter(|index| !self.is_holder(*index) && !is_cut_off(index)));
        }
        if is_asked(&["responded"])
            && let Some(query) = state.queries.iter().find(|query| query.key == target.key)
        {
            let responders = query.lookup_peers().filter(|peer| peer.stage == PeerStage::Responded);
            nodes.extend(responders.filter_map(|peer| demo.index_of(&peer.id)));
        }
        nodes
    }

    pub fn len(&self) -> usize {
        self.order.as_ref().map_or(self.demo.nodes.len(), |order| order.node_by_row.len())
    }

    pub fn is_empty(&self) -> bool {
        self.len() == 0
    }

    /// Returns whether a node holds the key.
    pub fn is_holder(&self, node_index: NodeIndex) -> bool {
        self.holders.contains(&node_index)
    }

    /// Returns the rows around `anchor`, each with the index of its node.
    pub fn rows(&self, anchor: RowAnchor) -> Rows<'a, NodeIndex> {
        let demo = self.demo;
        let to_row = |node_index: NodeIndex| (Row::Peer(demo.nodes[node_index].peer), node_index);
        let current = anchor
            .peer()
            .and_then(|peer| demo.index_of(&peer))
            .filter(|node_index| self.order.as_ref().is_none_or(|order| order.contains(*node_index)));

        let rows_towards = |direction| self.iter_from(current, direction).map(to_row);
        match current {
            Some(node_index) => {
                Rows::new(rows_towards(RowDirection::Up), Some(to_row(node_index)), rows_towards(RowDirection::Down))
            }
            None if anchor == RowAnchor::Bottom => Rows::new(rows_towards(RowDirection::Up), None, iter::empty()),
            None => Rows::new(iter::empty(), None, rows_towards(RowDirection::Down)),
        }
    }

    /// Iterates over the nodes beyond `start` in the given direction, or over all nodes if `start` is `None`.
    fn iter_from(&self, start: Option<NodeIndex>, direction: RowDirection) -> Box<dyn Iterator<Item = NodeIndex> + 'a> {
        let is_downward = direction == RowDirection::Down;
        if let Some(order) = self.order.clone() {
            let start_row = start.and_then(|node_index| order.row_by_node[node_index.0]);
            return Box::new(self.indices_from(start_row, is_downward).map(move |row| order.node_by_row[row]));
        }

        let is_ascending = is_downward != self.sort.is_reversed;
        if self.sort.column == NodeColumn::Distance {
            let order = if is_ascending { DistanceOrder::ClosestFirst } else { DistanceOrder::FarthestFirst };
            Box::new(self.demo.by_distance(self.origin, order, start))
        } else {
            Box::new(self.indices_from(start.map(|start| start.0), is_ascending).map(NodeIndex))
        }
    }

    /// Iterates over `0..self.len()` in either direction, from the index after `start`, or in full if `start` is
    /// `None`.
    fn indices_from(&self, start: Option<usize>, is_ascending: bool) -> Box<dyn Iterator<Item = usize>> {
        if is_ascending {
            let first = start.map_or(0, |start| start + 1);
            Box::new(first..self.len())
        } else {
            let end = start.unwrap_or(self.len());
            Box::new((0..end).rev())
        }
    }

    /// Returns a node's rank in the current sort order. Lower ranks come first, and ties are ordered by node index.
    fn rank(&self, node_index: NodeIndex) -> u128 {
        let node = &self.demo.nodes[node_index];
        let rank = match self.sort.column {
            NodeColumn::Node => node_index.0 as u128,
            NodeColumn::Status => node.state as u128,
            NodeColumn::Distance => distance_rank(&node.position.distance(&self.origin)),
            NodeColumn::Holder => {
                // The top bit puts the holders first, and the remaining bits order each group by distance.
                let group = u128::from(!self.is_holder(node_index));
                let distance = distance_rank(&node.position.distance(&self.origin));
                (group << 127) | (distance >> 1)
            }
            NodeColumn::TableSize => descending_rank(node.table_size),
            NodeColumn::Connections => descending_rank(node.connection_count),
            NodeColumn::Keys => descending_rank(node.record_count),
            NodeColumn::RequestsServed => u128::MAX - u128::from(node.requests_served),
        };
        self.sort.apply_direction(rank)
    }
}

#[cfg(test)]
mod tests;
