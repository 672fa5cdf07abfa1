//! The rows of a list around a place in it. Nothing is looked at before it is needed, so a list of 100,000 rows costs no
//! more than a screenful.

use std::{iter, rc::Rc};

use kadscope_engine::{
    dht::{PeerId, QueryId},
    state::records::RecordId,
};

/// A selectable row, identified by what it shows: the selection follows it when the list moves.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Row {
    /// A peer in any list.
    Peer(PeerId),
    /// The bucket with this common prefix length.
    Bucket(u16),
    Query(QueryId),
    Record(RecordId),
    /// The received request with this number.
    Request(u64),
    /// The notice with this number.
    Notice(u64),
    /// On the page of a demo node: switch to it.
    SwitchTo(PeerId),
    /// On the page of a peer: ping it.
    Ping(PeerId),
    /// On the page of a peer: read its routing table.
    Table(PeerId),
}

/// A place in a list.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum Place {
    Top,
    /// At this row, or at the top if the list does not have it.
    Row(Row),
    Bottom,
}

impl From<Option<Row>> for Place {
    /// Returns the place of the selected row.
    fn from(selected: Option<Row>) -> Self {
        selected.map_or(Self::Top, Self::Row)
    }
}

type Side<'a, T> = Box<dyn Iterator<Item = (Row, T)> + 'a>;

/// The rows that the filter passes, each with what it shows.
pub struct Rows<'a, T> {
    /// The rows above the place, starting next to it.
    pub above: Side<'a, T>,
    /// The row at the place.
    pub at: Option<(Row, T)>,
    /// The rows below the place, starting next to it.
    pub below: Side<'a, T>,
}

impl<'a, T: 'a> Rows<'a, T> {
    pub(super) fn new(
        above: impl Iterator<Item = (Row, T)> + 'a,
        at: Option<(Row, T)>,
        below: impl Iterator<Item = (Row, T)> + 'a,
    ) -> Self {
        Self { above: Box::new(above), at, below: Box::new(below) }
    }

    pub(super) fn none() -> Self {
        Self::new(iter::empty(), None, iter::empty())
    }

    /// Returns the rows of a short list.
    pub(super) fn of(all: impl Iterator<Item = (Row, T)>, place: Place) -> Self {
        let mut above: Vec<_> = all.collect();
        let at = above.iter().position(|(row, _)| place == Place::Row(*row));
        let from = if place == Place::Bottom { above.len() } else { at.unwrap_or(0) };
        let mut below = above.split_off(from).into_iter();
        let at = at.and_then(|_| below.next());
        Self::new(above.into_iter().rev(), at, below)
    }

    /// Leaves out what does not pass. Of a long list, only `most` rows are checked on each side.
    pub(super) fn filter(self, most: usize, passes: impl Fn(&T) -> bool + 'a) -> Self {
        let at = self.at.filter(|(_, shown)| passes(shown));
        let passes = Rc::new(passes);
        let above = {
            let passes = Rc::clone(&passes);
            self.above.take(most).filter(move |(_, shown)| passes(shown))
        };
        Self::new(above, at, self.below.take(most).filter(move |(_, shown)| passes(shown)))
    }

    /// Returns the rows without what they show.
    pub(super) fn ids(self) -> Rows<'a, ()> {
        let id = |(row, _)| (row, ());
        Rows::new(self.above.map(id), self.at.map(id), self.below.map(id))
    }
}
