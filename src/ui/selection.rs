//! The selection: moving, opening and copying it. A list is never walked further than the selection moves.

use super::{Page, Pane, Place, Row, Rows, Ui, action::Effect, pages::record_key, status_message::StatusMessage};
use kadscope_engine::{
    command::{Command, DemoCommand, DialTarget, DirectQuery, NodeCommand, Nodes, typed},
    dht::{Key, PeerId, hex, tail},
    state::{DemoNetwork, Query, State},
};

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Step {
    /// Rows down; negative is up.
    By(i32),
    First,
    Last,
}

impl Ui {
    /// Moves the selection on the page or in the pane.
    pub(super) fn step(&mut self, step: Step, state: &State, demo: &DemoNetwork) {
        if !self.pages.is_empty() {
            return self.step_on_page(step, state, demo);
        }
        self.line = None;
        let selected = self.selected.get(&self.pane).copied();
        match stepped(step, selected, |place| self.rows(place, state, demo)) {
            Some(row) => _ = self.selected.insert(self.pane, row),
            None => _ = self.selected.remove(&self.pane),
        }
    }

    /// Returns the selected row of the pane, if it is listed.
    fn selected_row(&self, state: &State, demo: &DemoNetwork) -> Option<Row> {
        self.rows(self.place_in(self.pane), state, demo).at.map(|(row, ())| row)
    }

    /// Opens the selected row, on the page or in the pane. Returns what the app must do.
    pub(super) fn open(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        if !self.pages.is_empty() {
            return self.open_on_page(state, demo);
        }
        if let Some(row) = self.selected_row(state, demo) {
            return self.open_row(row, state, demo);
        }
        self.step(Step::First, state, demo); // the next Enter opens it
        None
    }

    /// Opens what a row shows, or does what it offers. Returns what the app must do.
    pub(super) fn open_row(&mut self, row: Row, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let page = match row {
            Row::Peer(peer) => Page::Peer(peer),
            Row::Bucket(cpl) if state.buckets.get(cpl).is_none_or(|bucket| bucket.entries.is_empty()) => {
                return self.refuse("this bucket is empty");
            }
            Row::Bucket(cpl) => {
                self.open_bucket = Some(cpl);
                self.step(Step::First, state, demo);
                return None;
            }
            Row::Query(query) => Page::Query(query),
            Row::Record(record) => Page::Record(record),
            Row::Request(number) => Page::Peer(state.requests.get(number)?.peer),
            Row::Notice(number) => Page::Notice(number),
            Row::SwitchTo(peer) => return self.be(&peer, demo),
            Row::Ping(peer) => {
                self.frozen = false; // the result must be visible
                return Some(ask(peer, DirectQuery::Ping));
            }
            Row::Table(peer) => {
                self.frozen = false;
                self.show(Page::Table(peer), state, demo);
                return (!self.is_replay()).then(|| ask(peer, DirectQuery::Table));
            }
        };
        self.show(page, state, demo);
        None
    }

    /// Copies the selection, or what the page shows.
    pub(super) fn copy(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let copied = match (self.page(), self.selected_on_page(state)) {
            (Some(&(Page::Peer(peer) | Page::Records(peer))), _) | (_, Some(Row::Peer(peer))) => Some(peer_id(peer)),
            (Some(Page::Query(query)), _) => state.queries.get(*query).map(value_or_target),
            (Some(Page::Record(id)), _) => record_key(*id, state).map(key_of_record),
            (Some(Page::Copies { key, .. }), _) => Some(key_of_record(key)),
            (Some(Page::Mdns | Page::Table(_) | Page::Census), _) => None,
            (Some(_), _) => return self.refuse("nothing to copy here"),
            (None, _) => self.selected_row(state, demo).and_then(|row| copied(row, state)),
        };
        let Some((what, text)) = copied else {
            let is_bucket = self.pages.is_empty() && matches!(self.selected.get(&self.pane), Some(Row::Bucket(_)));
            return self.refuse(if is_bucket {
                "this is a bucket: open it and select a peer first"
            } else {
                "nothing selected: press ↓ to select a row"
            });
        };
        self.remark = Some(StatusMessage::good(format!("copied the {what}")));
        Some(Effect::Copy(text))
    }

    /// Switches to a demo node, and closes all pages.
    fn be(&mut self, peer: &PeerId, demo: &DemoNetwork) -> Option<Effect> {
        let number = demo.number(peer)?;
        self.frozen = false; // the result must be visible
        self.pages.clear();
        let node = Nodes::Range { first: number, last: number };
        let command = Command::Demo(DemoCommand::Be { node, has_paths: false });
        self.leave_query(&command);
        Some(Effect::typed(command))
    }

    /// Selects the open bucket again, in place of one of its peers.
    pub(super) fn close_bucket(&mut self) {
        if let Some(cpl) = self.open_bucket.take() {
            self.selected.insert(Pane::Buckets, Row::Bucket(cpl));
        }
    }
}

/// Returns the row to which a step leads: the first, if the selected one no longer exists.
pub(super) fn stepped<'a>(step: Step, selected: Option<Row>, rows: impl Fn(Place) -> Rows<'a, ()>) -> Option<Row> {
    let first = || rows(Place::Top).below.next();
    let row = match step {
        Step::First => first(),
        Step::Last => rows(Place::Bottom).above.next(),
        Step::By(by) => {
            let rows = rows(selected.into());
            let further = if by < 0 { rows.above } else { rows.below };
            let by = if rows.at.is_some() { by.unsigned_abs() } else { 1 }; // a filter may hide the selected row
            further.take(by as usize).last().or(rows.at).or_else(first)
        }
    };
    row.map(|(row, ())| row)
}

fn ask(peer: PeerId, query: DirectQuery) -> Effect {
    Effect::typed(Command::Node(NodeCommand::Ask { target: DialTarget::Peer(peer), query }))
}

/// Returns what is copied of a row in a pane.
fn copied(row: Row, state: &State) -> Option<(String, String)> {
    match row {
        Row::Peer(peer) => Some(peer_id(peer)),
        Row::Query(query) => state.queries.get(query).map(target),
        Row::Record(record) => record_key(record, state).map(key_of_record),
        Row::Request(number) => state.requests.get(number).map(|request| peer_id(request.peer)),
        Row::Bucket(_) | Row::Notice(_) | Row::SwitchTo(_) | Row::Ping(_) | Row::Table(_) => None,
    }
}

/// Returns what can be copied of a peer: its name in a sentence, and its text.
fn peer_id(peer: PeerId) -> (String, String) {
    (format!("ID of peer {}", tail(&peer)), peer.to_base58())
}

fn key_of_record(key: &Key) -> (String, String) {
    ("key of the record".to_owned(), typed(key))
}

/// Returns the target of a query: a key, or a peer.
fn target(query: &Query) -> (String, String) {
    query.peer.map_or_else(|| (format!("key of query {}", query.id), query.key.to_string()), peer_id)
}

/// Returns the value that a query found, or else its target.
fn value_or_target(query: &Query) -> (String, String) {
    let Some((value, _)) = query.best_value() else { return target(query) };
    let text = std::str::from_utf8(value).map_or_else(|_| hex(value), str::to_owned);
    (format!("value that query {} found", query.id), text)
}
