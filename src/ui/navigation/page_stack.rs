//! The stack of pages that cover the panes, with their selection and scrolling.

use std::mem;

use crate::ui::lists::filter::Filter;
use crate::ui::{
    Pane, Row, Rows, Ui,
    action::Effect,
    lists::{
        lookup,
        movement::{Movement, row_after_move},
        rows::record_key,
    },
    page::{Page, Topic},
};
use kadscope_engine::{
    command::Listing,
    dht::{PeerId, QueryId},
    state::{DemoNetwork, Notice, State, demo::LifecycleState, notices::NoticeKind},
};

/// The maximum number of new peers, and of lost peers, that the census lists.
pub const MAX_CENSUS_PEERS: usize = 50;

impl Ui {
    /// Returns the top page.
    pub fn top_page(&self) -> Option<&Page> {
        self.navigation.pages.last().map(|open| &open.page)
    }

    /// Returns the number of lines that the top page is scrolled past its selected row.
    pub fn page_scroll(&self) -> u16 {
        self.navigation.pages.last().map_or(0, |open| open.scroll)
    }

    /// Returns the filter that `/` edits: the top page's, or the pane's if no page is open.
    pub fn active_filter(&self) -> &str {
        self.navigation.pages.last().map_or(&self.navigation.filter, |open| &open.filter)
    }

    /// Returns the selected row of the top page.
    pub fn selected_page_row(&self) -> Option<Row> {
        self.navigation.pages.last().and_then(|open| open.selected_row)
    }

    /// Returns the running demo node whose page is open, so that the app can fetch its state.
    pub fn inspected_node(&self, state: &State, demo: &DemoNetwork) -> Option<PeerId> {
        if !self.is_live() {
            return None;
        }
        let (Page::Peer(peer) | Page::Records(peer)) = self.top_page()? else { return None };
        (is_running_demo_node(peer, demo) && *peer != state.session.peer).then_some(*peer)
    }

    /// Opens and focuses a page.
    pub(in crate::ui) fn open_page(&mut self, page: Page, state: &State, demo: &DemoNetwork) {
        let is_log = page == Page::Notices;
        self.navigation.push_page(page.into());
        if is_log && !self.is_presenting() {
            self.move_page_selection(Movement::First, state, demo);
        }
    }

    /// Opens a page, or closes the top page if it is of the same kind.
    pub(in crate::ui) fn toggle_page(&mut self, page: Page, state: &State, demo: &DemoNetwork) {
        let is_same_kind = self.top_page().is_some_and(|top| mem::discriminant(top) == mem::discriminant(&page));
        if is_same_kind {
            self.navigation.close_page();
        } else {
            self.open_page(page, state, demo);
        }
    }

    /// Handles `?` by opening the overlay that explains the focused pane or page. If the overlay was already open, this
    /// opens the glossary instead. On a page that has no glossary topic, it toggles the help.
    pub(in crate::ui) fn explain(&mut self, was_open: bool, state: &State, demo: &DemoNetwork) {
        let topic = match self.glossary_topic() {
            Some(Topic::Pane(Pane::Nodes))
                if self.visible_crawl(state, demo).is_some() && !self.lists_own_nodes(demo) =>
            {
                Some(Topic::Crawl)
            }
            None if self.navigation.pages.is_empty() => Some(Topic::Screen),
            topic => topic,
        };
        if topic.is_some() && !was_open && !matches!(self.top_page(), Some(Page::Glossary(_))) {
            self.navigation.is_explaining = true;
        } else {
            self.toggle_page(topic.map_or(Page::Help { topic: None }, Page::Glossary), state, demo);
        }
    }

    /// Returns the glossary topic for the focused element.
    pub fn glossary_topic(&self) -> Option<Topic> {
        match self.top_page() {
            Some(Page::Glossary(topic)) => Some(*topic),
            Some(Page::Query(_)) => Some(Topic::Lookup),
            Some(Page::RoutingTable(_)) => Some(Topic::Table),
            Some(Page::Copies { .. }) => Some(Topic::Copies),
            Some(Page::Census | Page::Report { listing: Listing::Census { .. }, .. }) => Some(Topic::Crawl),
            Some(Page::Peer(_) | Page::Mdns) => Some(Topic::Pane(Pane::Peers)),
            Some(Page::Record(_) | Page::Records(_)) => Some(Topic::Pane(Pane::Records)),
            Some(Page::RoutingChanges(_)) => Some(Topic::Pane(Pane::Buckets)),
            Some(Page::Report { .. } | Page::Help { .. } | Page::Notices | Page::Notice(_)) => None,
            None if self.navigation.focus.is_at_prompt() => None,
            None => Some(Topic::Pane(self.navigation.pane)),
        }
    }

    /// Returns the actions on a peer's page: switching to it if it is a running demo node, pinging it, and reading its
    /// routing table. A replay can only show a table that was already read.
    pub fn peer_actions(&self, peer: &PeerId, state: &State, demo: &DemoNetwork) -> Vec<Row> {
        if self.is_replay() || state.session.program.is_some() {
            return state.remote_tables.get(peer).map(|_| Row::ReadTable(*peer)).into_iter().collect();
        }
        if *peer == state.session.peer {
            return Vec::new();
        }

        let mut actions = Vec::new();
        if is_running_demo_node(peer, demo) {
            actions.push(Row::SwitchTo(*peer));
        }
        actions.extend([Row::Ping(*peer), Row::ReadTable(*peer)]);
        actions
    }

    /// Moves the selection on the top page. Scrolls instead if the page has no rows or the last one is selected.
    pub(super) fn move_page_selection(&mut self, movement: Movement, state: &State, demo: &DemoNetwork) {
        let rows = self.page_rows(state, demo);
        let is_guessing = self.is_guessing();
        let Some(open) = self.navigation.pages.last_mut() else { return };
        open.clicked_line = None;

        // The selection in a lookup starts at the last row, which is the closest to the key.
        let is_lookup = matches!(open.page, Page::Query(_)) && !is_guessing && !rows.is_empty();
        if is_lookup && open.selected_row.is_none() && matches!(movement, Movement::By(_)) {
            open.selected_row = rows.last().copied();
            return;
        }

        let is_at_end = open.selected_row.is_some() && open.selected_row.as_ref() == rows.last();
        // A record's page shows the value above its selectable rows. Scroll through the value instead of jumping to the
        // first row.
        let is_reading_value = matches!(open.page, Page::Record(_)) && open.selected_row.is_none();
        match movement {
            Movement::By(delta)
                if rows.is_empty() || is_reading_value || open.scroll > 0 || (delta > 0 && is_at_end) =>
            {
                open.scroll_by(delta);
            }
            Movement::By(_) => {
                let rows_around = |anchor| Rows::split_at(rows.iter().map(|row| (*row, ())), anchor);
                open.selected_row = row_after_move(movement, open.selected_row, rows_around);
            }
            Movement::First => {
                open.selected_row = rows.first().copied().or(open.selected_row);
                open.scroll = 0;
            }
            Movement::Last => {
                open.selected_row = rows.last().copied().or(open.selected_row);
                open.scroll = u16::MAX;
            }
        }
    }

    /// Selects a row of the top page, if the page has that row.
    pub(in crate::ui) fn select_page_row(&mut self, row: Row, line: Option<u16>, state: &State, demo: &DemoNetwork) {
        if self.page_rows(state, demo).contains(&row)
            && let Some(open) = self.navigation.pages.last_mut()
        {
            open.selected_row = Some(row);
            open.scroll = 0;
            open.clicked_line = line;
        }
    }

    /// Returns the selected row of the top page, if that row still exists.
    pub(super) fn valid_page_selection(&self, state: &State, demo: &DemoNetwork) -> Option<Row> {
        let is_action = |row: &Row| matches!(row, Row::SwitchTo(_) | Row::Ping(_) | Row::ReadTable(_));
        self.selected_page_row().filter(|row| is_action(row) || self.content_rows(state, demo).contains(row))
    }

    /// Returns whether pressing Enter would open anything.
    pub fn can_open(&self, state: &State, demo: &DemoNetwork) -> bool {
        match self.top_page() {
            None => self.has_row_to_open(state, demo),
            Some(Page::Peer(_)) => self.selected_page_row().is_some(),
            Some(Page::Notice(number)) => query_for_notice(*number, state).is_some(),
            Some(_) => !self.content_rows(state, demo).is_empty(),
        }
    }

    /// Returns whether the focused pane or the top page has rows that could be selected, filtered or sorted.
    pub fn has_rows(&self, state: &State, demo: &DemoNetwork) -> bool {
        match self.top_page() {
            None => self.pane_len(state, demo) > 0,
            Some(Page::Notices) => self.visible_notices(state, demo).next().is_some(),
            Some(Page::RoutingChanges(filter)) => state.routing_changes.matching(self.now, *filter).next().is_some(),
            Some(_) => !self.page_rows(state, demo).is_empty(),
        }
    }

    /// Returns the notices that the Log lists, filtered and sorted.
    pub fn log_rows<'a>(&self, state: &'a State, demo: &DemoNetwork) -> Vec<&'a Notice> {
        let filter = Filter::new(self.active_filter(), state, demo);
        let is_match =
            |notice: &&Notice| self.active_filter().is_empty() || filter.matches_message(&notice.kind.message());
        let mut notices: Vec<&Notice> = self.visible_notices(state, demo).filter(is_match).collect();
        self.navigation.orders.sort_notices(&mut notices);
        notices
    }

    /// Returns all selectable rows of the top page.
    fn page_rows(&self, state: &State, demo: &DemoNetwork) -> Vec<Row> {
        match self.top_page() {
            Some(Page::Peer(peer)) => self.peer_actions(peer, state, demo),
            _ => self.content_rows(state, demo),
        }
    }

    /// Returns the rows of the top page, excluding actions.
    fn content_rows(&self, state: &State, demo: &DemoNetwork) -> Vec<Row> {
        match self.top_page() {
            Some(Page::RoutingTable(peer)) => {
                let entries = state.remote_tables.get(peer).into_iter().flat_map(|remote| remote.table.entries());
                entries.map(|entry| Row::Peer(entry.peer)).collect()
            }
            Some(Page::Query(_)) if self.is_guessing() => {
                self.guess().into_iter().flat_map(|guess| guess.choices_by_name(demo)).map(Row::Peer).collect()
            }
            Some(Page::Query(id)) => {
                let Some(query) = state.queries.get(*id) else { return Vec::new() };
                let Some(shown) = query.lookup() else { return Vec::new() };
                let mut peers: Vec<_> = shown.peers.values().rev().collect();
                lookup::sort(
                    &mut peers,
                    |peer| Some(*peer),
                    self.navigation.lookup_sort,
                    |peer| query.time_spent_on(shown, peer, self.now),
                );
                peers.into_iter().map(|peer| Row::Peer(peer.id)).collect()
            }
            Some(Page::Record(id)) => {
                let key = record_key(*id, state);
                let queries = state.queries.iter().filter(|query| Some(&query.key) == key);
                queries.map(|query| Row::Query(query.id)).collect()
            }
            Some(Page::Copies { key, kind }) => {
                let last_round = state.copy_history.get(key, *kind).map(|rounds| &rounds.latest);
                let closest = last_round.into_iter().flat_map(|round| &round.copies.closest);
                let query_row = last_round.map(|round| Row::Query(round.query));
                closest.map(|copy| Row::Peer(copy.peer)).chain(query_row).collect()
            }
            Some(Page::Census) => {
                let changes = state.crawls.latest.as_ref().and_then(|crawl| crawl.changes.as_ref());
                let groups = changes.into_iter().flat_map(|changes| [&changes.new_peers, &changes.lost_peers]);
                let listed = groups.flat_map(|peers| peers.iter().take(MAX_CENSUS_PEERS));
                listed.map(|peer| Row::Peer(*peer)).collect()
            }
            Some(Page::Mdns) => state.mdns.announcements.keys().map(|peer| Row::Peer(*peer)).collect(),
            Some(Page::Notices) => {
                self.log_rows(state, demo).into_iter().map(|notice| Row::Notice(notice.number)).collect()
            }
            _ => Vec::new(),
        }
    }

    /// Opens the selected row of the top page.
    pub(super) fn open_page_selection(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match (self.top_page()?, self.valid_page_selection(state, demo)) {
            (Page::Notice(number), _) => {
                let query = query_for_notice(*number, state)?;
                self.open_page(Page::Query(query), state, demo);
            }
            _ if self.is_script_guess_complete() => self.navigation.close_page(),
            (_, Some(Row::Peer(peer))) if self.is_guessing() => return self.toggle_mark(peer, state),
            (_, Some(row)) => return self.open_row(row, state, demo),
            (_, None) if !self.content_rows(state, demo).is_empty() => {
                // Nothing is selected yet. Select a row, so that the next Enter opens it.
                let is_lookup = matches!(self.top_page(), Some(Page::Query(_)));
                let movement = if is_lookup { Movement::By(1) } else { Movement::First };
                self.move_page_selection(movement, state, demo);
            }
            _ => {}
        }
        None
    }
}

/// Returns the query whose result a notice reports.
fn query_for_notice(number: u64, state: &State) -> Option<QueryId> {
    match state.notices.get(number)?.kind {
        NoticeKind::QueryFinished { query, .. } => Some(query),
        _ => None,
    }
}

fn is_running_demo_node(peer: &PeerId, demo: &DemoNetwork) -> bool {
    demo.index_of(peer).is_some_and(|node_index| demo.nodes[node_index].state == LifecycleState::Running)
}
