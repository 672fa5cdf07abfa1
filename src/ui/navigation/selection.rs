//! Moves and opens the selection, and sorts its list. A list is never iterated further than the selection moves.

use crate::ui::{
    Page, Pane, Row, Ui,
    action::Effect,
    lists::{
        movement::{Movement, row_after_move},
        requests::ListedRequest,
        sort::SortChange,
    },
};
use kadscope_engine::{
    command::{Command, DemoCommand, DialTarget, DirectQuery, NodeCommand},
    dht::PeerId,
    state::{DemoNetwork, State},
};

impl Ui {
    /// Moves the selection on the top page, or in the pane if no page is open.
    pub(in crate::ui) fn move_selection(&mut self, movement: Movement, state: &State, demo: &DemoNetwork) {
        if !self.navigation.pages.is_empty() {
            self.move_page_selection(movement, state, demo);
            return;
        }

        self.navigation.clicked_line = None;
        self.navigation.preselected = None;
        let selected = self.navigation.selected.get(&self.navigation.pane).copied();
        if let Some(row) = row_after_move(movement, selected, |anchor| self.pane_rows(anchor, state, demo)) {
            self.navigation.selected.insert(self.navigation.pane, row);
        } else {
            self.navigation.selected.remove(&self.navigation.pane);
        }
    }

    /// Returns the pane's selected row if it is still in the list.
    pub(super) fn valid_pane_selection(&self, state: &State, demo: &DemoNetwork) -> Option<Row> {
        self.pane_rows(self.anchor_for(self.navigation.pane), state, demo).current.map(|(row, ())| row)
    }

    /// Selects a row in the focused list if none is selected, so that Enter has something to open. This is the first
    /// row, except in the Queries pane, where it is the query whose lookup is shown.
    pub(in crate::ui) fn ensure_selection(&mut self, state: &State, demo: &DemoNetwork) {
        if self.navigation.focus.is_at_prompt() {
            return;
        }
        if let Some(page) = self.top_page() {
            if *page == Page::Notices && self.valid_page_selection(state, demo).is_none() {
                self.move_page_selection(Movement::First, state, demo);
            }
            return;
        }
        if self.pane_len(state, demo) == 0 || self.valid_pane_selection(state, demo).is_some() {
            return;
        }

        let pane = self.navigation.pane;
        let drawn_query =
            self.followed_query(state).filter(|_| pane == Pane::Queries).map(|query| Row::Query(query.id));
        let mut rows = self.pane_rows(drawn_query.into(), state, demo);
        let first_row = rows.current.take().or_else(|| rows.below.next());
        drop(rows);
        let Some((row, ())) = first_row else { return };
        self.navigation.selected.insert(pane, row);
        self.navigation.preselected = matches!(pane, Pane::Queries | Pane::Requests).then_some(pane);
    }

    /// Clears the automatic selection that `ensure_selection` made in Queries or Requests, once that pane has lost the
    /// focus.
    pub(in crate::ui) fn release_preselection(&mut self) {
        let navigation = &mut self.navigation;
        let has_left = |pane: &mut Pane| navigation.pane != *pane || navigation.focus.is_at_prompt();
        if let Some(pane) = navigation.preselected.take_if(has_left) {
            navigation.selected.remove(&pane);
        }
    }

    /// Keeps the newest request selected until the user selects another, so that the list does not fall behind.
    pub(in crate::ui) fn follow_newest_request(&mut self, state: &State) {
        let navigation = &mut self.navigation;
        let is_following = navigation.preselected == Some(Pane::Requests)
            && navigation.pages.is_empty()
            && navigation.filter.is_empty()
            && !navigation.is_frozen;
        if is_following && let Some(newest) = ListedRequest::newest(&state.requests, navigation.requests_view) {
            navigation.selected.insert(Pane::Requests, newest.row());
        }
    }

    /// Updates the target key of the Nodes pane. If the key has changed, the selection returns to the top of the list,
    /// where the closest nodes are by default.
    pub(in crate::ui) fn follow_key(&mut self, state: &State, demo: &DemoNetwork) {
        let target = self.navigation.nodes.target(self.selected_query(), &state.queries);
        let previous = self.navigation.nodes.target.as_ref().map(|previous| previous.position);
        let is_new = target.as_ref().is_some_and(|target| Some(target.position) != previous);
        self.navigation.nodes.target = target;
        if is_new && self.navigation.selected.remove(&Pane::Nodes).is_some() && self.navigation.pane == Pane::Nodes {
            self.navigation.clicked_line = None;
            self.ensure_selection(state, demo);
        }
    }

    /// Returns whether the pane has a row for Enter to open. This is cheap enough to call for every frame.
    pub(super) fn has_row_to_open(&self, state: &State, demo: &DemoNetwork) -> bool {
        match self.navigation.pane {
            _ if self.navigation.filter.is_empty() => self.pane_len(state, demo) > 0,
            Pane::Nodes => self.selected_row(Pane::Nodes).is_some(),
            _ => self.valid_pane_selection(state, demo).is_some(),
        }
    }

    /// Sorts the list that has the focus by its next column, or reverses its order.
    pub(in crate::ui) fn change_sort(&mut self, change: SortChange, state: &State, demo: &DemoNetwork) {
        let navigation = &mut self.navigation;
        let orders = &mut navigation.orders;
        match (navigation.pages.last().map(|open| &open.page), navigation.pane) {
            (Some(Page::Notices), _) => orders.notices = orders.notices.changed(change),
            (Some(Page::RoutingChanges(_)), _) => orders.changes = orders.changes.changed(change),
            (None, Pane::Peers) => orders.peers = orders.peers.changed(change),
            (None, Pane::Records) => orders.records = orders.records.changed(change),
            (None, Pane::Nodes) => self.change_node_sort(change, state, demo),
            _ => navigation.lookup_sort = navigation.lookup_sort.changed(change),
        }
    }

    /// Opens the selected row of the top page or the pane.
    pub(in crate::ui) fn open_selection(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if !self.navigation.pages.is_empty() {
            return self.open_page_selection(state, demo);
        }
        if let Some(row) = self.valid_pane_selection(state, demo) {
            return self.open_row(row, state, demo);
        }

        // Nothing is selected yet. Select the first row, so that the next Enter opens it.
        self.move_selection(Movement::First, state, demo);
        None
    }

    /// Opens the item in a row, or runs the row's action.
    pub(super) fn open_row(&mut self, row: Row, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let page = match row {
            Row::Peer(peer) => Page::Peer(peer),
            Row::Bucket(cpl) if state.buckets.get(cpl).is_none_or(|bucket| bucket.entries.is_empty()) => {
                return self.show_error("this bucket is empty");
            }
            Row::Bucket(cpl) => {
                self.navigation.open_bucket = Some(cpl);
                self.move_selection(Movement::First, state, demo);
                return None;
            }
            Row::Query(query) => Page::Query(query),
            Row::Record(record) => Page::Record(record),
            Row::Request(number) => Page::Peer(state.requests.get(number)?.peer),
            Row::SentRequest(number) => Page::Peer(state.requests.outbound.get(number)?.peer),
            Row::Notice(number) => Page::Notice(number),
            Row::SwitchTo(peer) => return self.switch_to_node(&peer, demo),
            Row::OwnNode(index) => return self.switch_to_own_node(index, &demo.own),
            Row::OwnQuery(..) => return self.open_own_query(row, &demo.own),
            Row::Ping(peer) => {
                self.navigation.unfreeze();
                return Some(direct_query_effect(peer, DirectQuery::Ping));
            }
            Row::ReadTable(peer) => {
                self.navigation.unfreeze();
                self.open_page(Page::RoutingTable(peer), state, demo);
                if self.is_replay() {
                    return None;
                }
                return Some(direct_query_effect(peer, DirectQuery::Table));
            }
        };
        self.open_page(page, state, demo);
        None
    }

    /// Switches to a demo node and closes all pages.
    fn switch_to_node(&mut self, peer: &PeerId, demo: &DemoNetwork) -> Option<Effect> {
        let node = demo.selector_of(peer)?;
        self.navigation.unfreeze();
        self.navigation.close_node_pages();
        self.navigation.pages.clear();

        let command = Command::Demo(DemoCommand::Be { node, disjoint_paths: false });
        self.release_script_query(&command);
        Some(Effect::from_command(command))
    }
}

fn direct_query_effect(peer: PeerId, query: DirectQuery) -> Effect {
    Effect::from_command(Command::Node(NodeCommand::Ask { target: DialTarget::Peer(peer), query }))
}
