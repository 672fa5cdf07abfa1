//! Pages over the panes: opening, closing, scrolling and selection.

use std::time::Duration;

use super::{
    Focus, Pane, Row, Rows, Ui,
    action::Effect,
    selection::{Step, stepped},
    timeline,
};
use kadscope_engine::{
    dht::{CopyKind, Key, PeerId, QueryId},
    state::{DemoNetwork, State, demo::Life, notices::What, records::RecordId},
};

/// Maximum number of new peers that the census lists, and of lost ones.
pub const MAX_CHANGED: usize = 50;

#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Page {
    /// All keys, commands and terms, or one command or term.
    Help {
        topic: Option<String>,
    },
    /// The glossary of a topic.
    Words(Topic),
    Peer(PeerId),
    Query(QueryId),
    /// The routing table of a peer, as that peer reports it.
    Table(PeerId),
    Record(RecordId),
    /// The store of another demo node.
    Records(PeerId),
    /// Which of the peers closest to a key hold it.
    Copies {
        key: Key,
        what: CopyKind,
    },
    /// Statistics of a crawl.
    Census,
    /// What `census KEY` has said.
    Region(Vec<String>),
    /// Changes to the routing table; with a duration, only those of the last such period.
    Changes(Option<Duration>),
    Mdns,
    Notices,
    /// One notice in full, by its number.
    Notice(u64),
}

/// A topic of the glossary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Topic {
    Pane(Pane),
    /// What is in front of somebody who types: mostly a picture.
    Screen,
    Lookup,
    /// Routing tables of other peers.
    Table,
    Copies,
    Crawl,
}

/// An open page with its selection and scroll position.
#[derive(Clone, PartialEq, Eq, Debug)]
pub struct OpenPage {
    pub page: Page,
    /// The selected row, if the page has rows.
    pub row: Option<Row>,
    /// Lines scrolled beyond what the selected row needs. The view limits it to the end of the page.
    pub scroll: u16,
    /// Line of the selected row, if it was clicked; otherwise the row is centered.
    pub line: Option<u16>,
    /// Text that the lines of help must contain.
    pub filter: String,
}

impl From<Page> for OpenPage {
    fn from(page: Page) -> Self {
        Self { page, row: None, scroll: 0, line: None, filter: String::new() }
    }
}

impl Ui {
    /// Returns the top page.
    pub fn page(&self) -> Option<&Page> {
        self.pages.last().map(|open| &open.page)
    }

    /// Returns how far the top page is scrolled beyond what the selected row needs.
    pub fn scroll(&self) -> u16 {
        self.pages.last().map_or(0, |open| open.scroll)
    }

    /// Returns the filter that `/` edits: that of the top page, or of the pane.
    pub fn typed_filter(&self) -> &str {
        self.pages.last().map_or(&self.filter, |open| &open.filter)
    }

    pub(super) fn typed_filter_mut(&mut self) -> &mut String {
        self.pages.last_mut().map_or(&mut self.filter, |open| &mut open.filter)
    }

    /// Returns the selected row of the top page.
    pub fn page_row(&self) -> Option<Row> {
        self.pages.last().and_then(|open| open.row)
    }

    /// Limits scrolling to the end of the page, which only the view knows.
    pub fn scrolled_at_most(&mut self, last: u16) {
        if let Some(open) = self.pages.last_mut() {
            open.scroll = open.scroll.min(last);
        }
    }

    /// Returns the demo node whose page is open: its state must be fetched.
    pub fn looks_into(&self, state: &State, demo: &DemoNetwork) -> Option<PeerId> {
        let (Some(Page::Peer(peer) | Page::Records(peer)), None) = (self.page(), &self.replay) else { return None };
        let runs = demo.number(peer).is_some_and(|number| demo.nodes[number].life == Life::Alive);
        (runs && *peer != state.session.peer).then_some(*peer)
    }

    /// Opens and focuses a page; typed text still goes to the prompt. If the page is already open below, it moves to
    /// the top. On the page of a peer, the first action is selected.
    pub(super) fn show(&mut self, page: Page, state: &State, demo: &DemoNetwork) {
        if self.pages.is_empty() {
            self.before_page = if self.focus.is_at_prompt() { Focus::Prompt } else { Focus::Pane };
        }
        self.pages.retain(|open| open.page != page);
        let row = if let Page::Peer(peer) = &page { self.offers(peer, state, demo).first().copied() } else { None };
        self.pages.push(OpenPage { row, ..OpenPage::from(page) });
        self.focus = Focus::Pane;
    }

    /// Closes the top page.
    pub(super) fn close_page(&mut self) {
        self.pages.pop();
        if self.pages.is_empty() && !self.focus.is_at_prompt() {
            self.focus = self.before_page;
        }
    }

    /// Opens a page. If the top page is of the same kind, closes that one instead.
    pub(super) fn toggle(&mut self, page: Page, state: &State, demo: &DemoNetwork) {
        let shown = self.page().map(std::mem::discriminant);
        if shown == Some(std::mem::discriminant(&page)) { self.close_page() } else { self.show(page, state, demo) }
    }

    /// Shows or hides the glossary of what has the focus, or help if that has none. At the prompt, the picture comes
    /// before the help.
    pub(super) fn explain(&mut self, state: &State, demo: &DemoNetwork) {
        let topic = match self.topic() {
            Some(Topic::Pane(Pane::Nodes)) if self.crawl_shown(state, demo).is_some() => Some(Topic::Crawl),
            None if self.pages.is_empty() => Some(Topic::Screen),
            topic => topic,
        };
        self.toggle(topic.map_or(Page::Help { topic: None }, Page::Words), state, demo);
    }

    /// Returns the glossary topic of what has the focus.
    pub fn topic(&self) -> Option<Topic> {
        match self.page() {
            Some(Page::Words(topic)) => Some(*topic),
            Some(Page::Query(_)) => Some(Topic::Lookup),
            Some(Page::Table(_)) => Some(Topic::Table),
            Some(Page::Copies { .. }) => Some(Topic::Copies),
            Some(Page::Census | Page::Region(_)) => Some(Topic::Crawl),
            Some(Page::Peer(_) | Page::Mdns) => Some(Topic::Pane(Pane::Peers)),
            Some(Page::Record(_) | Page::Records(_)) => Some(Topic::Pane(Pane::Records)),
            Some(Page::Changes(_)) => Some(Topic::Pane(Pane::Buckets)),
            Some(Page::Help { .. } | Page::Notices | Page::Notice(_)) => None,
            None if self.focus.is_at_prompt() => None,
            None => Some(Topic::Pane(self.pane)),
        }
    }

    /// Returns the actions for a peer: switch to it if it is a running demo node, ping it, read its routing table. In a
    /// replay, only a routing table that was read can be shown.
    pub fn offers(&self, peer: &PeerId, state: &State, demo: &DemoNetwork) -> Vec<Row> {
        if self.is_replay() || state.session.program.is_some() {
            return state.tables.of(peer).map(|_| Row::Table(*peer)).into_iter().collect();
        }
        if *peer == state.session.peer {
            return Vec::new();
        }
        let runs = demo.number(peer).is_some_and(|number| demo.nodes[number].life == Life::Alive);
        let be = runs.then_some(Row::SwitchTo(*peer));
        be.into_iter().chain([Row::Ping(*peer), Row::Table(*peer)]).collect()
    }

    /// Moves the selection on the page. Scrolls instead if that is at the end, or the page has no rows.
    pub(super) fn step_on_page(&mut self, step: Step, state: &State, demo: &DemoNetwork) {
        let rows = self.page_rows(state, demo);
        let is_guessing = self.is_guessing();
        let Some(open) = self.pages.last_mut() else { return };
        open.line = None;
        if is_guessing && open.row.is_none() && matches!(step, Step::By(_)) {
            open.row = rows.last().copied(); // the closest to the key
            return;
        }
        let is_at_end = open.row.is_some() && open.row.as_ref() == rows.last();
        match step {
            Step::By(by) if rows.is_empty() || open.scroll > 0 || by > 0 && is_at_end => {
                open.scroll = scrolled(open.scroll, by);
            }
            Step::By(_) => {
                open.row = stepped(step, open.row, |place| Rows::of(rows.iter().map(|row| (*row, ())), place));
            }
            Step::First => (open.row, open.scroll) = (rows.first().copied().or(open.row), 0),
            Step::Last => (open.row, open.scroll) = (rows.last().copied().or(open.row), u16::MAX),
        }
    }

    /// Selects a row of the page, if it exists.
    pub(super) fn select_on_page(&mut self, row: Row, line: Option<u16>, state: &State, demo: &DemoNetwork) {
        let has_it = self.page_rows(state, demo).contains(&row);
        if let Some(open) = self.pages.last_mut().filter(|_| has_it) {
            (open.row, open.scroll, open.line) = (Some(row), 0, line);
        }
    }

    /// Returns the selected row of the page, if it still exists.
    pub(super) fn selected_on_page(&self, state: &State) -> Option<Row> {
        let is_offer = |row: &Row| matches!(row, Row::SwitchTo(_) | Row::Ping(_) | Row::Table(_));
        self.page_row().filter(|row| is_offer(row) || self.listed_rows(state).contains(row))
    }

    /// Returns whether Enter opens something.
    pub fn has_something_to_open(&self, state: &State) -> bool {
        match self.page() {
            None => true,
            Some(Page::Peer(_)) => self.page_row().is_some(),
            Some(Page::Notice(number)) => query_of(*number, state).is_some(),
            Some(_) => !self.listed_rows(state).is_empty(),
        }
    }

    /// Returns the rows among which the selection moves.
    fn page_rows(&self, state: &State, demo: &DemoNetwork) -> Vec<Row> {
        match self.page() {
            Some(Page::Peer(peer)) => self.offers(peer, state, demo),
            _ => self.listed_rows(state),
        }
    }

    /// Returns the rows that the page lists, without actions.
    fn listed_rows(&self, state: &State) -> Vec<Row> {
        match self.page() {
            Some(Page::Table(peer)) => {
                let read = state.tables.of(peer);
                read.into_iter().flat_map(|read| read.table.entries()).map(|entry| Row::Peer(entry.peer)).collect()
            }
            Some(Page::Query(_)) if self.is_guessing() => {
                self.guess().into_iter().flat_map(|guess| &guess.choices).map(|peer| Row::Peer(*peer)).collect()
            }
            Some(Page::Query(id)) => {
                let lookup = state.queries.get(*id).and_then(|query| query.lookup());
                let rows = lookup.into_iter().flat_map(|lookup| timeline::sorted(lookup, self.timeline_sort, self.now));
                rows.map(|(_, hop)| Row::Peer(hop.peer)).collect()
            }
            Some(Page::Record(id)) => {
                let key = record_key(*id, state);
                let queries = state.queries.iter().filter(|query| Some(&query.key) == key);
                queries.map(|query| Row::Query(query.id)).collect()
            }
            Some(Page::Copies { key, what }) => {
                let last = state.copies.of(key, *what).map(|rounds| &rounds.last);
                let closest = last.into_iter().flat_map(|round| &round.copies.closest);
                let query = last.map(|round| Row::Query(round.query));
                closest.map(|copy| Row::Peer(copy.peer)).chain(query).collect()
            }
            Some(Page::Census) => {
                let changes = state.crawls.last.as_ref().and_then(|last| last.changes.as_ref());
                let listed = changes.into_iter().flatten().flat_map(|peers| peers.iter().take(MAX_CHANGED));
                listed.map(|peer| Row::Peer(*peer)).collect()
            }
            Some(Page::Mdns) => state.mdns.peers.keys().map(|peer| Row::Peer(*peer)).collect(),
            Some(Page::Notices) => self.notices(state).map(|notice| Row::Notice(notice.number)).collect(),
            _ => Vec::new(),
        }
    }

    /// Opens the selected row of the page. Returns what the app must do.
    pub(super) fn open_on_page(&mut self, state: &State, demo: &DemoNetwork) -> Option<Effect> {
        match (self.page()?, self.selected_on_page(state)) {
            (Page::Notice(number), _) => {
                let query = query_of(*number, state)?;
                self.show(Page::Query(query), state, demo);
            }
            _ if self.has_guessed_in_script() => self.close_page(),
            (_, Some(Row::Peer(peer))) if self.is_guessing() => return self.mark(peer, state),
            (_, Some(row)) => return self.open_row(row, state, demo),
            (_, None) if !self.listed_rows(state).is_empty() => {
                let first = if self.is_guessing() { Step::By(1) } else { Step::First };
                self.step_on_page(first, state, demo); // the next Enter opens it
            }
            _ => {}
        }
        None
    }

    /// Closes the pages about the node that was selected before, and clears selections of its records and requests.
    pub(super) fn leave_node(&mut self) {
        self.selected.retain(|pane, _| !matches!(pane, Pane::Records | Pane::Requests));
        self.pages.retain(|open| {
            matches!(
                open.page,
                Page::Help { .. } | Page::Words(_) | Page::Peer(_) | Page::Records(_) | Page::Region(_) | Page::Notices
            )
        });
    }
}

/// Returns the key of a record, also if that has left the store lately.
pub(super) fn record_key(id: RecordId, state: &State) -> Option<&Key> {
    let past = || state.records.past(id).map(|past| &past.record);
    state.records.get(id).or_else(past).map(|record| &record.item.key)
}

/// Returns the query whose result a notice reports.
fn query_of(number: u64, state: &State) -> Option<QueryId> {
    match state.notices.get(number)?.what {
        What::Ended { query, .. } => Some(query),
        _ => None,
    }
}

fn scrolled(scroll: u16, by: i32) -> u16 {
    let by = by.clamp(i16::MIN.into(), i16::MAX.into());
    scroll.saturating_add_signed(i16::try_from(by).unwrap_or_default())
}
