//! Moves, opens and copies the selection. A list is never iterated further than the selection moves.

use crate::ui::{
    Page, Row, Ui,
    action::Effect,
    lists::{
        movement::{Movement, row_after_move},
        rows::record_key,
    },
    status_message::StatusMessage,
};
use kadscope_engine::{
    command::{Command, DemoCommand, DialTarget, DirectQuery, NodeCommand, NodeSelector, format_key},
    dht::{Key, PeerId, hex, short_id},
    state::{DemoNetwork, Query, State},
};

impl Ui {
    /// Moves the selection on the top page, or in the pane if no page is open.
    pub(in crate::ui) fn move_selection(&mut self, movement: Movement, state: &State, demo: &DemoNetwork) {
        if !self.navigation.pages.is_empty() {
            self.move_page_selection(movement, state, demo);
            return;
        }

        self.navigation.clicked_line = None;
        let selected = self.navigation.selected.get(&self.navigation.pane).copied();
        if let Some(row) = row_after_move(movement, selected, |anchor| self.pane_rows(anchor, state, demo)) {
            self.navigation.selected.insert(self.navigation.pane, row);
        } else {
            self.navigation.selected.remove(&self.navigation.pane);
        }
    }

    /// Returns the pane's selected row if it is still in the list.
    fn valid_pane_selection(&self, state: &State, demo: &DemoNetwork) -> Option<Row> {
        self.pane_rows(self.anchor_for(self.navigation.pane), state, demo).current.map(|(row, ())| row)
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
            Row::Notice(number) => Page::Notice(number),
            Row::SwitchTo(peer) => return self.switch_to_node(&peer, demo),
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

    /// Copies the selection, or the subject of the top page, to the clipboard.
    pub(in crate::ui) fn copy_selection(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let item = match (self.top_page(), self.valid_page_selection(state, demo)) {
            (Some(&(Page::Peer(peer) | Page::Records(peer))), _) | (_, Some(Row::Peer(peer))) => {
                Some(ClipboardItem::from_peer(peer))
            }
            (Some(Page::Query(id)), _) => state.queries.get(*id).map(ClipboardItem::from_query_result),
            (Some(Page::Record(id)), _) => record_key(*id, state).map(ClipboardItem::from_record_key),
            (Some(Page::Copies { key, .. }), _) => Some(ClipboardItem::from_record_key(key)),
            (Some(Page::Mdns | Page::RoutingTable(_) | Page::Census), _) => None,
            (Some(_), _) => return self.show_error("nothing to copy here"),
            (None, _) => self.valid_pane_selection(state, demo).and_then(|row| ClipboardItem::from_row(row, state)),
        };

        let Some(item) = item else {
            let is_bucket = self.navigation.pages.is_empty()
                && matches!(self.navigation.selected.get(&self.navigation.pane), Some(Row::Bucket(_)));
            let reason = if is_bucket {
                "a bucket is selected; open it and select a peer first"
            } else {
                "nothing selected: press ↓ to select a row"
            };
            return self.show_error(reason);
        };

        self.status.message = Some(StatusMessage::success(format!("copied the {}", item.description)));
        Some(Effect::Copy(item.text))
    }

    /// Switches to a demo node and closes all pages.
    fn switch_to_node(&mut self, peer: &PeerId, demo: &DemoNetwork) -> Option<Effect> {
        let node_index = demo.index_of(peer)?;
        self.navigation.unfreeze();
        self.navigation.pages.clear();

        let node = NodeSelector::Range { first: node_index, last: node_index };
        let command = Command::Demo(DemoCommand::Be { node, disjoint_paths: false });
        self.release_script_query(&command);
        Some(Effect::from_command(command))
    }
}

fn direct_query_effect(peer: PeerId, query: DirectQuery) -> Effect {
    Effect::from_command(Command::Node(NodeCommand::Ask { target: DialTarget::Peer(peer), query }))
}

/// Text to put on the clipboard.
struct ClipboardItem {
    /// Completes the status message "copied the …".
    description: String,
    text: String,
}

impl ClipboardItem {
    fn from_row(row: Row, state: &State) -> Option<Self> {
        match row {
            Row::Peer(peer) => Some(Self::from_peer(peer)),
            Row::Query(id) => state.queries.get(id).map(Self::from_query_target),
            Row::Record(id) => record_key(id, state).map(Self::from_record_key),
            Row::Request(number) => state.requests.get(number).map(|request| Self::from_peer(request.peer)),
            Row::Bucket(_) | Row::Notice(_) | Row::SwitchTo(_) | Row::Ping(_) | Row::ReadTable(_) => None,
        }
    }

    fn from_peer(peer: PeerId) -> Self {
        Self { description: format!("ID of peer {}", short_id(&peer)), text: peer.to_base58() }
    }

    fn from_record_key(key: &Key) -> Self {
        Self { description: "record's key".to_owned(), text: format_key(key) }
    }

    /// Copies the peer or key that a query looks for.
    fn from_query_target(query: &Query) -> Self {
        match query.target_peer {
            Some(peer) => Self::from_peer(peer),
            None => Self { description: format!("key of query {}", query.id), text: query.key.to_string() },
        }
    }

    /// Copies the value that a query found, or its target if it found none.
    fn from_query_result(query: &Query) -> Self {
        let Some((value, _)) = query.best_value() else { return Self::from_query_target(query) };
        let text = std::str::from_utf8(value).map_or_else(|_| hex(value), str::to_owned);
        Self { description: format!("value found by query {}", query.id), text }
    }
}
