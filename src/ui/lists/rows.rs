//! Lazy iteration over the rows of a list, outwards from an anchor.
//!
//! Rows are only visited when they are needed, so a list of 100,000 rows costs no more than one screen of them.

use std::{iter, rc::Rc};

use kadscope_engine::{
    dht::{Key, PeerId, QueryId, Timestamp},
    state::{State, records::RecordId},
};

/// A selectable row. It is identified by its content, so the selection follows it when the list changes.
#[derive(Clone, Copy, PartialEq, Eq, Hash, Debug)]
pub enum Row {
    /// A peer in any list.
    Peer(PeerId),
    /// The bucket with this common prefix length.
    Bucket(u16),
    Query(QueryId),
    Record(RecordId),
    /// The inbound request with this sequence number.
    Request(u64),
    /// The outbound request with this sequence number.
    SentRequest(u64),
    /// The notice with this sequence number.
    Notice(u64),
    /// The action on a demo node's page that switches to the node.
    SwitchTo(PeerId),
    /// The action on a peer's page that pings the peer.
    Ping(PeerId),
    /// The action on a peer's page that reads the peer's routing table.
    ReadTable(PeerId),
    /// The viewer's own node with this index.
    OwnNode(usize),
    /// The query that has started on that node at this time.
    OwnQuery(usize, Timestamp),
}

/// The point in a list from which its rows are iterated.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub enum RowAnchor {
    Top,
    /// This row, or the top if the list does not contain it.
    Row(Row),
    Bottom,
}

impl RowAnchor {
    /// Returns the peer if the anchor is a peer's row.
    pub(in crate::ui) fn peer(self) -> Option<PeerId> {
        match self {
            Self::Row(Row::Peer(peer)) => Some(peer),
            _ => None,
        }
    }
}

impl From<Option<Row>> for RowAnchor {
    /// Anchors a list at the selected row, or at the top if nothing is selected.
    fn from(selected: Option<Row>) -> Self {
        selected.map_or(Self::Top, Self::Row)
    }
}

type RowIter<'a, T> = Box<dyn Iterator<Item = (Row, T)> + 'a>;

/// The rows around an anchor, each paired with the item it shows.
pub struct Rows<'a, T> {
    /// The rows above the anchor, nearest first.
    pub above: RowIter<'a, T>,
    /// The row at the anchor.
    pub current: Option<(Row, T)>,
    /// The rows below the anchor, nearest first.
    pub below: RowIter<'a, T>,
}

impl<'a, T: 'a> Rows<'a, T> {
    pub(in crate::ui) fn new(
        above: impl Iterator<Item = (Row, T)> + 'a,
        current: Option<(Row, T)>,
        below: impl Iterator<Item = (Row, T)> + 'a,
    ) -> Self {
        Self { above: Box::new(above), current, below: Box::new(below) }
    }

    pub(in crate::ui) fn empty() -> Self {
        Self::new(iter::empty(), None, iter::empty())
    }

    /// Collects all rows and splits them at `anchor`. This is only suitable for short lists.
    pub(in crate::ui) fn split_at(rows: impl Iterator<Item = (Row, T)>, anchor: RowAnchor) -> Self {
        let mut above: Vec<_> = rows.collect();
        let anchor_index = above.iter().position(|(row, _)| anchor == RowAnchor::Row(*row));
        let split_index = if anchor == RowAnchor::Bottom { above.len() } else { anchor_index.unwrap_or(0) };

        let mut below = above.split_off(split_index).into_iter();
        let current = if anchor_index.is_some() { below.next() } else { None };
        Self::new(above.into_iter().rev(), current, below)
    }

    /// Keeps the rows whose item satisfies `predicate`, checking at most `limit` rows on each side of the anchor.
    pub(in crate::ui) fn filter(self, limit: usize, predicate: impl Fn(&T) -> bool + 'a) -> Self {
        let current = self.current.filter(|(_, item)| predicate(item));

        let predicate = Rc::new(predicate);
        let filter_side = |side: RowIter<'a, T>| {
            let predicate = Rc::clone(&predicate);
            side.take(limit).filter(move |(_, item)| predicate(item))
        };
        Self::new(filter_side(self.above), current, filter_side(self.below))
    }

    /// Returns the rows of a list in the opposite order. `rows_around` returns them in their usual order.
    pub(in crate::ui) fn reversed(anchor: RowAnchor, rows_around: impl Fn(RowAnchor) -> Self) -> Self {
        let at_row =
            matches!(anchor, RowAnchor::Row(_)).then(|| rows_around(anchor)).filter(|rows| rows.current.is_some());
        let opposite_end = if anchor == RowAnchor::Bottom { RowAnchor::Top } else { RowAnchor::Bottom };
        let Self { above, current, below } = at_row.unwrap_or_else(|| rows_around(opposite_end));
        Self { above: below, current, below: above }
    }

    /// Discards the items, so that lists of different types can be handled alike.
    pub(super) fn without_items(self) -> Rows<'a, ()> {
        let drop_item = |(row, _)| (row, ());
        Rows::new(self.above.map(drop_item), self.current.map(drop_item), self.below.map(drop_item))
    }
}

/// Returns the key of a record, even if the record was recently removed from the store.
pub(in crate::ui) fn record_key(id: RecordId, state: &State) -> Option<&Key> {
    let removed_record = || state.records.get_removed(id).map(|past| &past.record);
    state.records.get(id).or_else(removed_record).map(|record| &record.identity.key)
}
