//! Mouse input.
//!
//! A click focuses and selects, a click on the selected row opens it, and the wheel scrolls. None of these discard
//! typed text.

use crate::ui::{
    Focus, Page, Pane, Row, ScrollArea, Ui,
    action::{ClickTarget, Effect},
    lists::movement::Movement,
};
use kadscope_engine::{
    dht::Timestamp,
    replay::PlayerCommand,
    state::{DemoNetwork, State},
};

impl Ui {
    pub(in crate::ui) fn on_click(&mut self, target: ClickTarget, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        let had_focus = !self.navigation.focus.is_at_prompt();
        if !matches!(target, ClickTarget::Candidate(_) | ClickTarget::Menu) {
            self.prompt.dismiss_completion();
        }

        match target {
            ClickTarget::Candidate(index) => self.prompt.select_candidate(index),
            // `keymap` has already translated a click on a hint into the key's action.
            ClickTarget::Menu | ClickTarget::KeyHint(_) | ClickTarget::Detail | ClickTarget::Overlay => {}
            ClickTarget::SeekBar(time) => {
                let offset = time.since(Timestamp::default());
                return Some(Effect::Play(PlayerCommand::SeekTime(offset)));
            }
            ClickTarget::Prompt => self.navigation.focus = Focus::Prompt,
            ClickTarget::CutNotice => self.open_page(Page::Notices, state, demo),
            ClickTarget::View(view) => self.show_view(view, state, demo),
            // These targets are covered while a page is open.
            ClickTarget::Pane(_) | ClickTarget::Row(..) | ClickTarget::Lookup(..)
                if !self.navigation.pages.is_empty() => {}
            ClickTarget::Pane(pane) => self.navigation.focus_pane(pane),
            ClickTarget::Row(pane, row, _)
                if had_focus && self.navigation.pane == pane && self.navigation.selected.get(&pane) == Some(&row) =>
            {
                return self.open_selection(state, demo);
            }
            ClickTarget::Row(pane, row, line) => {
                self.navigation.focus_pane(pane);
                self.select_row(row, state);
                self.navigation.clicked_line = line;
            }
            ClickTarget::Lookup(query, peer) => {
                self.navigation.focus_pane(Pane::Queries);
                self.select_row(Row::Query(query), state);
                self.open_page(Page::Query(query), state, demo);
                if let Some(peer) = peer {
                    self.select_page_row(Row::Peer(peer), None, state, demo);
                }
            }
            ClickTarget::Page => self.navigation.focus = Focus::Pane,
            ClickTarget::PageRow(row @ Row::Peer(peer), line) if self.is_awaiting_mark() => {
                self.navigation.focus = Focus::Pane;
                self.select_page_row(row, line, state, demo);
                return self.toggle_mark(peer, state);
            }
            ClickTarget::PageRow(row, _) if had_focus && self.selected_page_row() == Some(row) => {
                return self.open_selection(state, demo);
            }
            ClickTarget::PageRow(row, line) => {
                self.navigation.focus = Focus::Pane;
                self.select_page_row(row, line, state, demo);
            }
        }
        None
    }

    /// Scrolls the list under the pointer down by `rows`, or up if negative.
    pub(in crate::ui) fn on_scroll(&mut self, target: ClickTarget, rows: i32, state: &State, demo: &DemoNetwork) {
        // Enter advances a script only while the prompt has the focus, so scrolling over the script's picture must
        // leave the focus there.
        let is_picture = self.navigation.focus == Focus::Prompt && self.shown_script().is_some();
        let is_browsing_queries = self.navigation.pane == Pane::Queries && !self.navigation.focus.is_at_prompt();
        match target {
            ClickTarget::Pane(Pane::Queries) | ClickTarget::Lookup(..) | ClickTarget::Row(_, _, None)
                if self.is_chart_shown() =>
            {
                return self.scroll_chart(rows);
            }
            // The pointer is over the map or a figure rather than the list of queries, so there is nothing to scroll.
            ClickTarget::Pane(Pane::Queries) if !is_browsing_queries => return,
            ClickTarget::Pane(Pane::Buckets) | ClickTarget::Row(Pane::Buckets, ..) | ClickTarget::Lookup(..)
                if is_picture =>
            {
                return;
            }
            ClickTarget::Page | ClickTarget::PageRow(..) if is_picture => {
                self.move_selection(Movement::By(rows), state, demo);
                self.navigation.focus = Focus::Prompt;
                return;
            }
            ClickTarget::Pane(pane) | ClickTarget::Row(pane, _, Some(_)) => self.navigation.focus_pane(pane),
            ClickTarget::Page | ClickTarget::PageRow(..) => self.navigation.focus = Focus::Pane,
            ClickTarget::Lookup(..) if !self.navigation.pages.is_empty() => self.navigation.focus = Focus::Pane,
            // Scrolling down over a lookup opens the query's page, since only that page shows all of its rows.
            ClickTarget::Lookup(query, _) if rows > 0 => return self.open_page(Page::Query(query), state, demo),
            ClickTarget::Detail => return self.navigation.scroll.scroll_by(ScrollArea::Detail, rows),
            // Scroll one row at a time. The Command pane is so short that a larger step would skip notices.
            ClickTarget::Prompt | ClickTarget::CutNotice => {
                return self.navigation.scroll.scroll_by(ScrollArea::Notices, -rows.signum());
            }
            // A row target without a screen line is part of a map. Neither maps nor these other targets scroll.
            ClickTarget::Row(_, _, None)
            | ClickTarget::Lookup(..)
            | ClickTarget::Overlay
            | ClickTarget::Candidate(_)
            | ClickTarget::Menu
            | ClickTarget::View(_)
            | ClickTarget::KeyHint(_)
            | ClickTarget::SeekBar(_) => return,
        }
        self.move_selection(Movement::By(rows), state, demo);
    }

    /// Selects a row of the current pane. In the routing table, selecting a peer also opens its bucket.
    fn select_row(&mut self, row: Row, state: &State) {
        if self.navigation.pane == Pane::Buckets {
            self.navigation.open_bucket = match row {
                Row::Peer(peer) => state.buckets.bucket_containing(&peer).map(|bucket| bucket.cpl),
                _ => None,
            };
        }
        self.navigation.preselected = None;
        self.navigation.selected.insert(self.navigation.pane, row);
    }
}
