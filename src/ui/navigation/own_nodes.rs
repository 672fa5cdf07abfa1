//! Switches among the nodes of a viewer with several sources.

use crate::ui::{Effect, Focus, Page, Pane, Row, Ui, lists::own_nodes::query_row};
use kadscope_engine::{replay::PlayerCommand, state::own::OwnNodes};

impl Ui {
    /// Lets the four panes show one of the nodes.
    pub(in crate::ui) fn switch_to_own_node(&mut self, index: usize, own: &OwnNodes) -> Option<Effect> {
        let node = own.nodes.get(index)?;
        if node.state.is_none() {
            return self.show_error(format!("{} has not been up yet", node.name));
        }
        self.navigation.unfreeze();
        self.navigation.close_node_pages();
        self.navigation.pages.clear();
        self.navigation.chart_scroll = None;
        self.status.cleared_at = None;
        self.navigation.focus_pane(Pane::Queries);
        self.navigation.focus = Focus::Prompt;
        Some(Effect::Play(PlayerCommand::Select(index)))
    }

    /// Switches to the node of a query, and opens that query.
    pub(in crate::ui) fn open_own_query(&mut self, row: Row, own: &OwnNodes) -> Option<Effect> {
        let listed = own.queries.iter().find(|listed| query_row(listed) == row)?;
        if listed.is_from_earlier_run {
            let name = &own.nodes[listed.node].name;
            return self.show_error(format!("{name} has restarted since; `jump` back to open this query"));
        }
        let effect = self.switch_to_own_node(listed.node, own)?;
        self.navigation.focus_pane(Pane::Nodes);
        self.navigation.push_page(Page::Query(listed.query.id).into());
        Some(effect)
    }
}
