//! The pages that can cover the panes.

use super::{PagePlace, Pane, Row};
use kadscope_engine::{
    command::{ChangeFilter, Listing},
    dht::{Key, PeerId, QueryId},
    event::RecordKind,
    state::records::RecordId,
};

/// A detail view that covers the panes.
#[derive(Clone, PartialEq, Eq, Debug)]
pub enum Page {
    /// Help on one command or term, or on all keys, commands and terms if there is no topic.
    Help {
        topic: Option<String>,
    },
    /// The glossary of a topic.
    Glossary(Topic),
    Peer(PeerId),
    Query(QueryId),
    /// The routing table of a peer, as that peer reports it.
    RoutingTable(PeerId),
    Record(RecordId),
    /// The record store of another demo node.
    Records(PeerId),
    /// Shows which of the peers closest to a key hold its record.
    Copies {
        key: Key,
        kind: RecordKind,
    },
    /// Statistics of a crawl.
    Census,
    /// The output of a command that has no pane or page of its own.
    Report {
        listing: Listing,
        text: String,
    },
    /// Changes to the routing table.
    RoutingChanges(ChangeFilter),
    Mdns,
    Notices,
    /// The full text of the notice with this sequence number.
    Notice(u64),
}

/// A topic of the glossary.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Topic {
    Pane(Pane),
    /// The main screen as seen from the prompt, which usually means a diagram or map.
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
    pub selected_row: Option<Row>,
    /// The number of lines scrolled past the selected row. The view clamps this to the end of the page.
    pub scroll: u16,
    /// Where the last frame has shown the page.
    pub place: Option<PagePlace>,
    /// The screen line of the selected row if it was clicked. Otherwise the view centers the row.
    pub clicked_line: Option<u16>,
    /// The text that the entries of the help, the log or the routing table changes must contain.
    pub filter: String,
}

impl OpenPage {
    pub(super) fn scroll_by(&mut self, delta: i32) {
        let delta = delta.clamp(i16::MIN.into(), i16::MAX.into());
        self.scroll = self.scroll.saturating_add_signed(i16::try_from(delta).unwrap_or_default());
    }
}

impl From<Page> for OpenPage {
    fn from(page: Page) -> Self {
        Self { page, selected_row: None, scroll: 0, place: None, clicked_line: None, filter: String::new() }
    }
}
