//! Where the user is and what is shown there: the focus, selections, open pages, filter and sort orders.

mod copy;
pub(super) mod mouse;
mod own_nodes;
pub(super) mod page_stack;

pub(super) mod selection;

use kadscope_engine::event::CommandId;
use std::collections::HashMap;

use super::{
    ChartScroll, ChartStatus, LookupView, OpenPage, Page, PagePlace, Pane, Row, ScrollArea, ScrollOffsets, Sort, Topic,
    Ui,
    lists::{
        crawl_list::CrawlColumn,
        lookup::LookupColumn,
        node_list::{NodeListState, NodesView},
        orders::ListOrders,
        requests::RequestsView,
    },
};

/// Where typed keys go.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default)]
pub enum Focus {
    #[default]
    Prompt,
    /// The pane in [`Ui::pane`], or the page that covers it.
    Pane,
    /// The filter input of the current pane or page.
    Filter,
    /// The history search.
    Search,
}

impl Focus {
    /// Returns whether keys go to the command line or its history search.
    pub fn is_at_prompt(self) -> bool {
        matches!(self, Self::Prompt | Self::Search)
    }
}

/// Whether the window shows one pane at a time, as tabs, and how the visible tab is picked.
///
/// While this is `Automatic`, typing a query switches to the Queries tab. Once the user picks a tab, it becomes
/// `Chosen`, and typing a query no longer switches tabs, except in a presentation.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
enum Tabs {
    /// The window shows all panes.
    #[default]
    None,
    Automatic,
    Chosen,
}

#[derive(Clone, Debug, Default)]
pub(super) struct Navigation {
    tabs: Tabs,
    pub(super) focus: Focus,
    /// The most recently focused pane.
    pub(super) pane: Pane,
    /// The pane to return to when a full-screen pane is closed.
    pub(super) previous_pane: Pane,
    /// The focus to restore when a full-screen pane is closed.
    focus_before_full_screen: Focus,
    /// The selected row of each pane.
    pub(super) selected: HashMap<Pane, Row>,
    /// The pane, Queries or Requests, in which a row was selected automatically when the pane gained the focus. That
    /// selection is cleared when the focus leaves, so that the pane shows its newest entry again.
    pub(super) preselected: Option<Pane>,
    /// The common prefix length of the open bucket. While a bucket is open, the selection moves among its peers.
    pub(super) open_bucket: Option<u16>,
    /// The line of the pane on which the selected row was clicked.
    pub(super) clicked_line: Option<u16>,
    /// The filter of the focused pane.
    pub(super) filter: String,
    /// The stack of pages that cover the panes, with the topmost page last.
    pub(super) pages: Vec<OpenPage>,
    /// The focus to restore when the last page is closed.
    focus_before_page: Focus,
    /// The running `table` command, if it was given an address without a peer ID. Its page opens only when the command
    /// has finished, because the peer is unknown until then.
    pub(super) pending_table: Option<CommandId>,
    /// The view and sort order of the Nodes pane.
    pub(super) nodes: NodeListState,
    pub(super) lookup_view: LookupView,
    pub(super) lookup_sort: Sort<LookupColumn>,
    pub(super) orders: ListOrders,
    pub(super) requests_view: RequestsView,
    pub(super) scroll: ScrollOffsets,
    pub(super) chart: ChartStatus,
    pub(super) chart_scroll: Option<ChartScroll>,
    /// Whether the overlay that explains the focused pane or page is open.
    pub(super) is_explaining: bool,
    pub(super) is_zoomed: bool,
    pub(super) is_frozen: bool,
}

impl Navigation {
    /// Focuses a pane and closes all pages. Switching panes also clears the filter and ends the zoom.
    pub(super) fn focus_pane(&mut self, pane: Pane) {
        let is_tab = !pane.is_full_screen();
        let is_return = self.pane.is_full_screen() && pane == self.previous_pane;
        if self.tabs == Tabs::Automatic && is_tab && !is_return {
            self.tabs = Tabs::Chosen;
        }

        if self.pane != pane {
            self.filter.clear();
            self.clicked_line = None;
            self.is_zoomed = false;
        }
        if !self.pane.is_full_screen() {
            self.previous_pane = self.pane;
            let focus = if self.pages.is_empty() { self.focus } else { self.focus_before_page };
            self.focus_before_full_screen = if focus.is_at_prompt() { Focus::Prompt } else { Focus::Pane };
        }

        self.pane = pane;
        self.pages.clear();
        self.focus = Focus::Pane;
    }

    pub(super) fn set_tabs(&mut self, has_tabs: bool) {
        if !has_tabs {
            self.tabs = Tabs::None;
        } else if self.tabs == Tabs::None {
            self.tabs = Tabs::Automatic;
        }
    }

    /// Closes a full-screen pane, and returns to the pane or the prompt from which it was opened.
    pub(super) fn close_full_screen_pane(&mut self) {
        let focus = if self.focus.is_at_prompt() { self.focus } else { self.focus_before_full_screen };
        self.focus_pane(self.previous_pane);
        self.focus = focus;
    }

    /// Moves the focus to the next of `panes`. The cycle starts and ends at the prompt.
    pub(super) fn focus_next_pane(&mut self, panes: impl Iterator<Item = &'static Pane>) {
        let next = match self.focus {
            Focus::Prompt => panes.copied().next(),
            _ => panes.copied().skip_while(|pane| *pane != self.pane).nth(1),
        };
        self.focus_pane(next.unwrap_or(self.pane));
        if next.is_none() {
            self.focus = Focus::Prompt;
        }
    }

    /// Closes everything that covers the Queries pane, where captions and lookups appear. If that pane is zoomed, it
    /// stays zoomed.
    pub(super) fn reveal_queries_pane(&mut self) {
        self.pages.clear();
        if self.pane.is_full_screen() {
            self.focus_pane(self.previous_pane);
        }
        if self.pane != Pane::Queries {
            self.is_zoomed = false;
        }
        self.pane = Pane::Queries;
        self.focus = Focus::Prompt;
    }

    /// Closes the pages and clears the filter that would hide a new query. The log stays, because it shows the result.
    pub(super) fn make_room_for_query(&mut self) {
        self.pages.retain(|open| open.page == Page::Notices);
        if self.tabs == Tabs::Automatic && !self.pane.is_full_screen() && !self.is_zoomed {
            self.pane = Pane::Queries;
        }
        if self.pane == Pane::Queries {
            self.filter.clear();
        }
    }

    /// Puts a page on top of the stack and focuses it. Typed text still goes to the prompt. If the same page is already
    /// in the stack, the older entry is removed.
    pub(super) fn push_page(&mut self, page: OpenPage) {
        if self.pages.is_empty() {
            self.focus_before_page = if self.focus.is_at_prompt() { Focus::Prompt } else { Focus::Pane };
        }

        self.pages.retain(|open| open.page != page.page);
        self.pages.push(page);
        self.focus = Focus::Pane;
    }

    /// Closes the top page.
    pub(super) fn close_page(&mut self) {
        self.pages.pop();
        if self.pages.is_empty() && !self.focus.is_at_prompt() {
            self.focus = self.focus_before_page;
        }
    }

    /// Closes the pages and clears the selections that belong to the previously selected node.
    pub(super) fn close_node_pages(&mut self) {
        self.selected.retain(|pane, _| !matches!(pane, Pane::Queries | Pane::Records | Pane::Requests));
        self.pages.retain(|open| {
            matches!(
                open.page,
                Page::Help { .. }
                    | Page::Glossary(_)
                    | Page::Peer(_)
                    | Page::Records(_)
                    | Page::Report { .. }
                    | Page::Notices
            )
        });
    }

    /// Closes the open bucket, and moves the selection from its peers back to the bucket itself.
    pub(super) fn close_bucket(&mut self) {
        if let Some(cpl) = self.open_bucket.take() {
            self.selected.insert(Pane::Buckets, Row::Bucket(cpl));
        }
    }

    /// Clamps the scroll offset of the top page. Only the view knows how long the page is.
    pub(super) fn clamp_scroll(&mut self, max: u16) {
        if let Some(open) = self.pages.last_mut() {
            open.scroll = open.scroll.min(max);
        }
    }

    pub(super) fn set_page_place(&mut self, place: PagePlace) {
        if let Some(open) = self.pages.last_mut() {
            open.scroll = place.scroll;
            open.place = Some(place);
        }
    }

    pub(super) fn active_filter_mut(&mut self) -> &mut String {
        self.pages.last_mut().map_or(&mut self.filter, |open| &mut open.filter)
    }

    /// Unfreezes the screen, so that the user sees the result of the command that is about to run.
    pub(super) fn unfreeze(&mut self) {
        self.is_frozen = false;
    }
}

impl Ui {
    /// Returns where typed keys go.
    pub fn focus(&self) -> Focus {
        self.navigation.focus
    }

    /// Returns the most recently focused pane. A small window shows only this pane.
    pub fn pane(&self) -> Pane {
        self.navigation.pane
    }

    /// Returns the selected row of a pane. The row may no longer be in the pane's list.
    pub fn selected_row(&self, pane: Pane) -> Option<Row> {
        self.navigation.selected.get(&pane).copied()
    }

    /// Returns the common prefix length of the open bucket.
    pub fn open_bucket(&self) -> Option<u16> {
        self.navigation.open_bucket
    }

    /// Returns the pages that cover the panes, with the topmost page last.
    pub fn pages(&self) -> &[OpenPage] {
        &self.navigation.pages
    }

    /// Returns the line of the pane on which the selected row was clicked. If this is `None`, the row is centered.
    pub fn clicked_line(&self) -> Option<u16> {
        self.navigation.clicked_line
    }

    /// Returns the text that rows of the focused pane must contain. An empty filter matches every row.
    pub fn filter(&self) -> &str {
        &self.navigation.filter
    }

    /// Returns how the followed lookup is shown.
    pub fn lookup_view(&self) -> LookupView {
        self.navigation.lookup_view
    }

    /// Returns the sort order of a lookup's peers.
    pub fn lookup_sort(&self) -> Sort<LookupColumn> {
        self.navigation.lookup_sort
    }

    /// Returns what the Nodes pane shows.
    pub fn nodes_view(&self) -> NodesView {
        self.navigation.nodes.view
    }

    /// Returns the sort order of the peers that a crawl found.
    pub fn crawl_sort(&self) -> Sort<CrawlColumn> {
        self.navigation.nodes.crawl_sort
    }

    /// Returns the sort orders of the peers, records, notices and routing table changes.
    pub fn orders(&self) -> ListOrders {
        self.navigation.orders
    }

    /// Returns what the Requests pane lists.
    pub fn requests_view(&self) -> RequestsView {
        self.navigation.requests_view
    }

    /// Returns how far the wheel has scrolled an area.
    pub fn scroll_offset(&self, area: ScrollArea) -> usize {
        self.navigation.scroll[area]
    }

    /// Returns the topic of the overlay that `?` opens, if it is open.
    pub fn explained_topic(&self) -> Option<Topic> {
        self.navigation.is_explaining.then(|| self.glossary_topic().unwrap_or(Topic::Screen))
    }

    /// Returns whether the pane fills the screen.
    pub fn is_zoomed(&self) -> bool {
        self.navigation.is_zoomed
    }

    /// Returns whether the screen is frozen while the node keeps running.
    pub fn is_frozen(&self) -> bool {
        self.navigation.is_frozen
    }
}
