//! The panes of the main screen and the ways to display a lookup.

use strum::VariantArray;

/// A pane of the main screen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, VariantArray)]
pub enum Pane {
    #[default]
    Peers,
    /// The routing table.
    Buckets,
    Queries,
    /// The demo network. This pane and the following ones each take up the whole screen.
    Nodes,
    /// The node's record store.
    Records,
    /// The requests that the node has sent and received.
    Requests,
}

/// The panes that `F2` to `F8` show. `None` stands for the notices page.
pub const FUNCTION_KEY_VIEWS: [Option<Pane>; Pane::VARIANTS.len() + 1] = [
    Some(Pane::Peers),
    Some(Pane::Buckets),
    Some(Pane::Queries),
    None,
    Some(Pane::Nodes),
    Some(Pane::Records),
    Some(Pane::Requests),
];

impl Pane {
    /// Returns whether this pane takes up the whole screen.
    pub fn is_full_screen(self) -> bool {
        self.tab_group().len() == 1
    }

    /// Returns the panes that share the screen with this one, including itself, in tab order.
    pub fn tab_group(self) -> &'static [Self] {
        match self {
            Self::Peers | Self::Buckets | Self::Queries => &[Self::Peers, Self::Buckets, Self::Queries],
            Self::Nodes => &[Self::Nodes],
            Self::Records => &[Self::Records],
            Self::Requests => &[Self::Requests],
        }
    }
}

/// How the followed lookup is shown.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, VariantArray)]
pub enum LookupView {
    /// The peers, arranged by hop. If there is room, the bars of the timeline are drawn beside them.
    #[default]
    Diagram,
    /// The peers, each with a bar that shows when its request started and how long it took.
    Timeline,
    /// The lookup is hidden, which leaves more space for the list of queries.
    QueryTable,
}
