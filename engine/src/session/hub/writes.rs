//! Counts what has become of the `put` and `provide` commands that were typed, so that none is lost in silence.

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct UnfinishedWrites {
    /// The writes that wait for the first peers, or for an earlier command on their key.
    pub waiting: usize,
    pub started: usize,
    /// Whether queries are paused, and no `resume` is on its way.
    pub are_paused: bool,
}

impl UnfinishedWrites {
    pub fn total(self) -> usize {
        self.waiting + self.started
    }
}

#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub struct WriteCounts {
    /// The writes that the node was too busy to start.
    pub refused: usize,
    /// The writes that have failed for any other reason.
    pub failed: usize,
    /// The writes that the user has chosen not to start.
    pub dropped: usize,
    /// The responses to writes, and to the lookups that a write can depend on. Only its growth has a meaning.
    pub responses: usize,
}
