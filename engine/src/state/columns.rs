//! A time series of the last minutes, with one column per five seconds.

use std::{collections::VecDeque, time::Duration};

use super::push_latest;
use crate::dht::Timestamp;

/// Duration of a column; an idle screen changes no more often.
pub const COLUMN: Duration = Duration::from_secs(5);
/// Columns kept: five minutes.
pub const MAX_COLUMNS: usize = 60;

/// A time series; columns without entries are left out.
#[derive(Clone, Debug, Default)]
pub struct Columns<T> {
    /// Column number since the session's start, and content; oldest first.
    columns: VecDeque<(u64, T)>,
}

impl<T: Default> Columns<T> {
    /// Returns the current column, adding it if necessary.
    pub(super) fn now(&mut self, now: Timestamp) -> &mut T {
        let number = number(now);
        if self.columns.back().is_none_or(|(last, _)| *last < number) {
            push_latest(&mut self.columns, (number, T::default()), MAX_COLUMNS);
        }
        let last = self.columns.len() - 1;
        &mut self.columns[last].1
    }

    /// Returns the column of an earlier moment for late reports, or `None` if it is no longer kept.
    pub(super) fn at(&mut self, at: Timestamp) -> Option<&mut T> {
        let number = number(at);
        let place = self.columns.partition_point(|(other, _)| *other < number);
        if self.columns.get(place).is_none_or(|(other, _)| *other != number) {
            if self.columns.len() == MAX_COLUMNS {
                return None;
            }
            self.columns.insert(place, (number, T::default()));
        }
        self.columns.get_mut(place).map(|(_, column)| column)
    }

    pub fn is_empty(&self) -> bool {
        self.columns.is_empty()
    }

    /// Returns the latest `columns` columns, ending with the current one; `None` for those without entries.
    pub fn last(&self, now: Timestamp, columns: usize) -> impl Iterator<Item = Option<&T>> {
        let end = number(now) + 1;
        let first = end.saturating_sub(u64::try_from(columns).unwrap_or(u64::MAX));
        let at = self.columns.partition_point(|(number, _)| *number < first);
        let mut known = self.columns.range(at..).peekable();
        (first..end).map(move |wanted| known.next_if(|(number, _)| *number == wanted).map(|(_, of)| of))
    }

    /// Returns the newest entry before the latest `columns` columns.
    pub fn before(&self, now: Timestamp, columns: usize) -> Option<&T> {
        let first = (number(now) + 1).saturating_sub(u64::try_from(columns).unwrap_or(u64::MAX));
        self.columns.iter().rev().find(|(number, _)| *number < first).map(|(_, of)| of)
    }
}

fn number(at: Timestamp) -> u64 {
    u64::try_from(at.since(Timestamp::default()).as_micros() / COLUMN.as_micros()).unwrap_or(u64::MAX)
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn entries_are_grouped_by_five_seconds() {
        let mut columns = Columns::default();
        let at = |seconds| Timestamp::from(Duration::from_secs(seconds));
        let last =
            |columns: &Columns<u64>, now, n| columns.last(at(now), n).map(Option::<&u64>::copied).collect::<Vec<_>>();
        assert_eq!(last(&columns, 3, 2), [None]);
        for (seconds, n) in [(1, 10), (4, 30), (4, 20), (16, 5)] {
            *columns.now(at(seconds)) += n;
        }
        assert_eq!(last(&columns, 17, 4), [Some(60), None, None, Some(5)]);
        assert_eq!(last(&columns, 21, 2), [Some(5), None]);
        assert_eq!((columns.before(at(21), 2), columns.before(at(21), 1)), (Some(&60), Some(&5)));
        *columns.at(at(7)).expect("there is room") += 3; // reported late
        assert_eq!(last(&columns, 17, 4), [Some(60), Some(3), None, Some(5)]);
        *columns.now(at(2)) += 1; // a clock that runs backwards changes the newest column
        assert_eq!(last(&columns, 17, 1), [Some(6)]);
        (0..1_000).for_each(|seconds| *columns.now(at(seconds)) += 1);
        assert_eq!(columns.columns.len(), MAX_COLUMNS);
    }
}
