//! Finds the visible rows of a long list.
//!
//! The window grows outward from the selected row, so a list of 100,000 rows costs no more than one screenful.

use std::collections::VecDeque;

use kadscope_engine::format::pluralize;

/// The visible rows.
#[derive(PartialEq, Eq, Debug)]
pub(crate) struct RowWindow<T> {
    /// The rows, ordered from top to bottom.
    pub(crate) rows: Vec<T>,
    pub(crate) overflow: Overflow,
}

/// Where a list has rows that are not visible.
#[derive(Clone, Copy, PartialEq, Eq, Debug, Default)]
pub(crate) struct Overflow {
    pub(crate) above: bool,
    pub(crate) below: bool,
    /// The total number of rows that are not visible, if it is known without walking the list.
    pub(crate) hidden: Option<usize>,
}

impl Overflow {
    /// Returns a hint such as `↓ 92 more`, unless all rows are visible.
    pub(crate) fn hint(self) -> Option<String> {
        let arrows = match (self.above, self.below) {
            (false, false) => return None,
            (true, false) => "↑",
            (false, true) => "↓",
            (true, true) => "↑↓",
        };
        Some(self.hidden.map_or_else(|| format!("{arrows} more"), |count| format!("{arrows} {count} more")))
    }

    /// Returns a note such as `92 rows omitted` for a list that cannot be scrolled, unless all rows are visible.
    pub(crate) fn omission_note(self) -> Option<String> {
        if !self.above && !self.below {
            return None;
        }
        let rows = self.hidden.map_or_else(|| "some rows".to_owned(), |count| pluralize(count, "row"));
        Some(format!("{rows} omitted"))
    }
}

/// Returns the rows that fit into `height` lines.
///
/// Up to `lead` lines (by default half the height) come from before the selected row, and the rest from after it. If
/// one side is too short, the other side fills the gap. A row that does not fit completely is omitted, unless it is
/// the selected row or the first one.
///
/// `before` must start next to the selected row and move away from it. `height_of` returns a row's number of lines.
pub(crate) fn window<T>(
    before: impl Iterator<Item = T>,
    selected: Option<T>,
    after: impl Iterator<Item = T>,
    (height, lead): (usize, Option<u16>),
    height_of: impl Fn(&T) -> usize,
) -> RowWindow<T> {
    let mut before = before.peekable();
    let mut after = after.peekable();
    let row_height = |row: &T| height_of(row).max(1);
    let mut rows = VecDeque::new();
    let mut remaining = height;

    if let Some(row) = selected.or_else(|| after.next_if(|row| row_height(row) > height && height > 0)) {
        remaining = remaining.saturating_sub(row_height(&row));
        rows.push_back(row);
    }

    let max_above = lead.map_or(height.saturating_sub(1) / 2, usize::from);
    let reserved_below = remaining.saturating_sub(max_above);
    while let Some(row) = before.next_if(|row| remaining >= reserved_below + row_height(row)) {
        remaining -= row_height(&row);
        rows.push_front(row);
    }
    while let Some(row) = after.next_if(|row| remaining >= row_height(row)) {
        remaining -= row_height(&row);
        rows.push_back(row);
    }
    // Earlier rows fill the lines that the later rows did not use.
    while let Some(row) = before.next_if(|row| remaining >= row_height(row)) {
        remaining -= row_height(&row);
        rows.push_front(row);
    }

    let overflow = Overflow { above: before.peek().is_some(), below: after.peek().is_some(), hidden: None };
    RowWindow { rows: rows.into(), overflow }
}

#[cfg(test)]
mod tests {
    use super::*;

    /// Returns the visible rows of the list `0..len`, and whether rows are hidden above and below them.
    fn visible_rows(len: i32, selected: Option<i32>, height: usize) -> (Vec<i32>, bool, bool) {
        let index = selected.unwrap_or(-1);
        let window = window((0..index.max(0)).rev(), selected, index + 1..len, (height, None), |_| 1);
        (window.rows, window.overflow.above, window.overflow.below)
    }

    #[test]
    fn list_without_selection_starts_at_top() {
        assert_eq!(visible_rows(10, None, 4), (vec![0, 1, 2, 3], false, true));
        assert_eq!(visible_rows(2, None, 4), (vec![0, 1], false, false));
        assert_eq!(visible_rows(2, None, 0), (vec![], false, true));
    }

    #[test]
    fn selected_row_is_in_middle_if_possible() {
        assert_eq!(visible_rows(10, Some(5), 4), (vec![4, 5, 6, 7], true, true));
        assert_eq!(visible_rows(10, Some(5), 5), (vec![3, 4, 5, 6, 7], true, true));
    }

    #[test]
    fn window_is_full_at_both_ends() {
        assert_eq!(visible_rows(10, Some(0), 4), (vec![0, 1, 2, 3], false, true));
        assert_eq!(visible_rows(10, Some(9), 4), (vec![6, 7, 8, 9], true, false));
    }

    #[test]
    fn selected_row_is_visible_at_any_height() {
        for height in 1..20 {
            for selected in 0..10 {
                let (rows, ..) = visible_rows(10, Some(selected), height);
                assert!(rows.contains(&selected), "{selected} at height {height}");
                assert_eq!(rows.len(), height.min(10));
            }
        }
    }

    #[test]
    fn clicked_row_stays_in_its_line() {
        for selected in 0..30_u16 {
            for line in 0..10.min(selected + 1) {
                let from = i32::from(selected - line);
                let window = window((0..selected).rev(), Some(selected), selected + 1..30, (10, Some(line)), |_| 1);
                let first = window.rows.first().map(|row| i32::from(*row));
                assert_eq!(first, Some(from.min(20)), "{selected} in line {line}");
            }
        }
    }

    #[test]
    fn tall_rows_never_exceed_height() {
        let rows = window((0..5).rev(), Some(5), 6..10, (9, None), |_| 2);
        assert_eq!(rows.rows, [3, 4, 5, 6]);
        let tall = window(std::iter::empty(), None, 0..3, (2, None), |_| 5);
        assert_eq!(tall.rows, [0]);
    }

    #[test]
    fn long_list_is_not_walked() {
        let walked = std::cell::Cell::new(0);
        let count = |_: &usize| walked.set(walked.get() + 1);
        let _ =
            window((0..50_000).rev().inspect(count), Some(50_000), (50_001..100_000).inspect(count), (40, None), |_| 1);
        assert!(walked.get() <= 42, "{}", walked.get());
    }
}
