//! The panes, their order for Tab, their function keys, and the views of a lookup.

use strum::VariantArray;

/// A pane of the main screen.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug, Default, VariantArray)]
pub enum Pane {
    #[default]
    Peers,
    /// The routing table.
    Buckets,
    Queries,
    /// The demo network. This pane and those below replace all others.
    Nodes,
    /// The node's store.
    Records,
    /// Requests sent and received.
    Requests,
}

/// What `F2` to `F8` show; `None` stands for the notices.
pub const VIEWS: [Option<Pane>; Pane::VARIANTS.len() + 1] = [
    Some(Pane::Peers),
    Some(Pane::Buckets),
    Some(Pane::Queries),
    None,
    Some(Pane::Nodes),
    Some(Pane::Records),
    Some(Pane::Requests),
];

impl Pane {
    /// Returns whether it replaces all other panes.
    pub fn is_alone(self) -> bool {
        self.row().len() == 1
    }

    /// Returns the panes that are shown together with this one, including itself, in the order of Tab.
    pub fn row(self) -> &'static [Self] {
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
    /// The diagram, and the request timeline if there is room.
    #[default]
    Both,
    Timeline,
    Diagram,
    /// Not at all, which leaves the room to the list of queries.
    Off,
}
