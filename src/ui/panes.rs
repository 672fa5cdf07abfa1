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

/// What one of the keys `F2` to `F8` shows.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum View {
    Pane(Pane),
    Log,
}

impl View {
    /// Returns all views, in the order of their keys.
    pub fn all() -> Vec<Self> {
        let mut views: Vec<Self> = Pane::VARIANTS.iter().copied().map(Self::Pane).chain([Self::Log]).collect();
        views.sort_by_key(|view| view.function_key());
        views
    }

    /// Returns the number of the view's key, such as 6 for `F6`.
    pub fn function_key(self) -> u8 {
        match self {
            Self::Pane(Pane::Peers) => 2,
            Self::Pane(Pane::Buckets) => 3,
            Self::Pane(Pane::Queries) => 4,
            Self::Log => 5,
            Self::Pane(Pane::Nodes) => 6,
            Self::Pane(Pane::Records) => 7,
            Self::Pane(Pane::Requests) => 8,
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
