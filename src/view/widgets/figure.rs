//! What the Queries pane shows. `panes::queries::figure` chooses and draws it.

/// The contents of the Queries pane.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub enum Figure {
    /// The pane is not on the screen.
    #[default]
    Absent,
    /// The explanation of the peer or bucket that is selected in another pane.
    Selection,
    /// A table of all queries.
    Table,
    Lesson(LessonFigure),
    Chart,
    /// The chart of a join.
    Join,
    /// A hint above the tree of this node, because no query is followed.
    Idle,
    /// The list of queries above one lookup, and below that its tree if there is room.
    Lookup,
    Timeline,
}

/// A figure that a script's caption requests.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum LessonFigure {
    Keyspace,
    Xor,
    Map,
    Bucket(u16),
    Copies,
    Countdown,
    Hops,
}

impl Figure {
    pub fn is_chart(self) -> bool {
        matches!(self, Self::Chart | Self::Join)
    }
}
