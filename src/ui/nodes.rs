//! The pane of the demo network, or of the peers found by a crawl: showing, hiding and sorting it.

use super::{Pane, Ui, node_list::NodesView};
use kadscope_engine::state::{DemoNetwork, State, crawl::Crawl};

impl Ui {
    /// Returns the crawl that the pane shows in place of demo nodes; `Some(None)` if none was made.
    pub fn crawl_shown<'a>(&self, state: &'a State, demo: &DemoNetwork) -> Option<Option<&'a Crawl>> {
        let is_shown = !demo.exists() || self.nodes.view == NodesView::Crawl;
        is_shown.then_some(state.crawls.last.as_deref())
    }

    pub(super) fn show_crawl(&mut self) {
        self.nodes.view = NodesView::Crawl;
        self.show_alone(Pane::Nodes);
    }

    /// Shows a pane that replaces all others, or hides it if it has the focus.
    pub(super) fn toggle_alone(&mut self, pane: Pane) {
        if self.pane == pane && !self.focus.is_at_prompt() && self.pages.is_empty() {
            self.leave_alone();
        } else {
            self.show_alone(pane);
        }
    }

    /// Shows a pane that replaces all others.
    pub(super) fn show_alone(&mut self, pane: Pane) {
        if !self.pane.is_alone() {
            self.former = self.pane;
        }
        self.go(pane);
    }

    /// Shows the other panes again.
    pub(super) fn leave_alone(&mut self) {
        self.go(self.former);
    }

    /// Sorts the list by the next column, or reverses its order.
    pub(super) fn sort(&mut self, reverse: bool, state: &State, demo: &DemoNetwork) {
        if self.crawl_shown(state, demo).is_some() {
            let sort = self.nodes.crawl_sort;
            self.nodes.crawl_sort = if reverse { sort.reversed() } else { sort.next() };
            return;
        }
        let sort = self.nodes.sorted(self.nodes.aim(self.query(), &state.queries).as_ref());
        self.nodes.sort = Some(if reverse { sort.reversed() } else { sort.next() });
    }
}
