//! Mouse input: a click focuses and selects, a click on the selection opens it, the wheel scrolls. Typed text stays.

use super::{Focus, Page, Pane, Row, Ui, action::Effect, selection::Step};
use kadscope_engine::{
    dht::{PeerId, QueryId, Timestamp},
    session::playback::PlayerCommand,
    state::{DemoNetwork, State},
};

/// What a place on the screen stands for: the view records it while drawing, and a click looks it up.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum ClickTarget {
    Prompt,
    /// A candidate for completion, by its index.
    Candidate(usize),
    /// The menu of candidates, outside of any.
    Menu,
    Notices,
    /// An entry of the bar with the function keys, by the number of its view.
    View(u8),
    /// A hint in the footer, by its key.
    Key(&'static str),
    /// A moment on the timeline of a recording.
    Moment(Timestamp),
    /// A pane, outside of any row.
    Pane(Pane),
    /// A row of a pane, and its line if it is in a list.
    Row(Pane, Row, Option<u16>),
    /// The picture of a query's lookup, or a peer in it; a click opens the query's page, with that peer selected.
    Lookup(QueryId, Option<PeerId>),
    /// The open page, outside of any row.
    Page,
    /// A row of the open page, and its line if it is in a list.
    PageRow(Row, Option<u16>),
}

impl Ui {
    pub(super) fn click(&mut self, spot: ClickTarget, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let had_focus = !self.focus.is_at_prompt();
        if !matches!(spot, ClickTarget::Candidate(_) | ClickTarget::Menu) {
            self.prompt.settle();
        }
        match spot {
            ClickTarget::Candidate(nth) => self.prompt.put_candidate(nth),
            ClickTarget::Menu | ClickTarget::Key(_) => {} // `keymap` turns a click on a key into its action
            ClickTarget::Moment(at) => return Some(Effect::Play(PlayerCommand::To(at.since(Timestamp::default())))),
            ClickTarget::Prompt => self.focus = Focus::Prompt,
            ClickTarget::Notices => self.show(Page::Notices, state, demo),
            ClickTarget::View(number) => self.view(number, state, demo),
            ClickTarget::Pane(_) | ClickTarget::Row(..) | ClickTarget::Lookup(..) if !self.pages.is_empty() => {} // hidden by a page
            ClickTarget::Pane(pane) => self.go(pane),
            ClickTarget::Row(pane, row, _)
                if had_focus && self.pane == pane && self.selected.get(&pane) == Some(&row) =>
            {
                return self.open(state, demo);
            }
            ClickTarget::Row(pane, row, line) => {
                self.go(pane);
                self.select(row, state);
                self.line = line;
            }
            ClickTarget::Lookup(query, peer) => {
                self.go(Pane::Queries);
                self.select(Row::Query(query), state);
                self.show(Page::Query(query), state, demo);
                if let Some(peer) = peer {
                    self.select_on_page(Row::Peer(peer), None, state, demo);
                }
            }
            ClickTarget::Page => self.focus = Focus::Pane,
            ClickTarget::PageRow(row, _) if had_focus && self.page_row() == Some(row) => return self.open(state, demo),
            ClickTarget::PageRow(row, line) => {
                self.focus = Focus::Pane;
                self.select_on_page(row, line, state, demo);
            }
        }
        None
    }

    /// Scrolls by rows; negative is up.
    pub(super) fn wheel(&mut self, spot: ClickTarget, rows: i32, state: &State, demo: &DemoNetwork) {
        match spot {
            ClickTarget::Pane(pane) | ClickTarget::Row(pane, _, Some(_)) => self.go(pane),
            ClickTarget::Page | ClickTarget::PageRow(..) => self.focus = Focus::Pane,
            ClickTarget::Row(_, _, None) | ClickTarget::Lookup(..) // a chart, which does not scroll
            | ClickTarget::Prompt | ClickTarget::Candidate(_) | ClickTarget::Menu | ClickTarget::Notices | ClickTarget::View(_)
            | ClickTarget::Key(_) | ClickTarget::Moment(_) => return,
        }
        self.step(Step::By(rows), state, demo);
    }

    fn select(&mut self, row: Row, state: &State) {
        if self.pane == Pane::Buckets {
            let peer = if let Row::Peer(peer) = row { Some(peer) } else { None };
            self.open_bucket = peer.and_then(|peer| state.buckets.bucket_of(&peer)).map(|bucket| bucket.cpl);
        }
        self.selected.insert(self.pane, row);
    }
}
