//! The list of a viewer's own nodes and of their latest queries.

use strum::VariantArray;

use super::sort::{SortColumn, descending_rank};
use crate::ui::{Pane, Row, RowAnchor, Rows, Sort, Ui};
use kadscope_engine::{
    dht::{Key, Kind, short_id},
    event::RecordKind,
    state::{
        DemoNetwork, State,
        filter::{matches_filter, matches_row},
        own::{OwnNodes, OwnQuery},
    },
};

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default, VariantArray)]
pub enum OwnColumn {
    #[default]
    Name,
    Uptime,
    Table,
    Reached,
}

impl SortColumn for OwnColumn {
    fn ascends_by_default(self) -> bool {
        self == Self::Name
    }
}

impl Ui {
    /// Returns whether the Network pane lists the viewer's own nodes, instead of the tree or the crawl of one.
    pub fn lists_own_nodes(&self, demo: &DemoNetwork) -> bool {
        demo.own.exist() && !self.navigation.nodes.has_left_own_nodes
    }

    pub fn own_sort(&self) -> Sort<OwnColumn> {
        self.navigation.nodes.own_sort
    }

    /// Returns the indices of the nodes that match the filter, in the user's order.
    pub fn own_node_rows(&self, own: &OwnNodes, anchor: RowAnchor) -> Rows<'static, usize> {
        Rows::split_at(self.listed_own_nodes(own).into_iter().map(|index| (Row::OwnNode(index), index)), anchor)
    }

    pub fn own_query_rows<'a>(&self, own: &'a OwnNodes, anchor: RowAnchor) -> Rows<'a, &'a OwnQuery> {
        Rows::split_at(self.listed_own_queries(own).map(|listed| (query_row(listed), listed)), anchor)
    }

    /// Returns the rows that the selection moves among: the nodes, and then the queries.
    pub(super) fn own_rows<'a>(&self, own: &'a OwnNodes, anchor: RowAnchor) -> Rows<'a, ()> {
        let nodes = self.listed_own_nodes(own).into_iter().map(Row::OwnNode);
        Rows::split_at(nodes.chain(self.listed_own_queries(own).map(query_row)).map(|row| (row, ())), anchor)
    }

    fn listed_own_nodes(&self, own: &OwnNodes) -> Vec<usize> {
        let is_match = |index: &usize| {
            let node = &own.nodes[*index];
            let words = [node.name.as_str(), &short_id(&node.peer), if node.is_up { "up" } else { "down" }];
            matches_row(self.filter_for(Pane::Nodes), |term| words.iter().any(|word| matches_filter(term, word)))
        };
        let sort = self.own_sort();
        let mut indices: Vec<usize> = (0..own.nodes.len()).filter(is_match).collect();
        indices.sort_by_cached_key(|index| {
            let node = &own.nodes[*index];
            let run = node.history.runs.last().filter(|_| node.is_up);
            let rank = match sort.column {
                OwnColumn::Name => 0,
                OwnColumn::Uptime => u128::MAX - run.map_or(0, |run| own.age_of(run.started).as_millis()),
                OwnColumn::Table => descending_rank(node.live_state().map_or(0, |state| state.buckets.entry_count())),
                OwnColumn::Reached => descending_rank(own.reaches[*index].reached),
            };
            (rank, node.name.to_lowercase())
        });
        sort.reverse_if_needed(&mut indices);
        indices
    }

    fn listed_own_queries<'a>(&self, own: &'a OwnNodes) -> impl Iterator<Item = &'a OwnQuery> {
        own.queries.iter().filter(|listed| {
            let node = &own.nodes[listed.node];
            let key = || node.state.as_ref().map_or_default(|state| state.key_label(&listed.query.key));
            let is_match =
                |term| [node.name.as_str(), listed.query.verb(), &key()].iter().any(|word| matches_filter(term, word));
            self.filter_for(Pane::Nodes).is_empty() || matches_row(self.filter_for(Pane::Nodes), is_match)
        })
    }

    /// Returns the record of the latest query of any node, or else the one that the current node shows.
    pub fn own_record(&self, state: &State, own: &OwnNodes) -> Option<(RecordKind, Key)> {
        let mut queries = own.queries.iter().map(|listed| &listed.query);
        let latest = queries.find(|query| !matches!(query.kind, Kind::Closest | Kind::Bootstrap));
        let record = latest.map(|query| (RecordKind::for_query(query.kind), query.key.clone()));
        record.or_else(|| self.shown_record(state).map(|shown| (shown.kind, shown.key)))
    }
}

pub(in crate::ui) fn query_row(listed: &OwnQuery) -> Row {
    Row::OwnQuery(listed.node, listed.query.started)
}
