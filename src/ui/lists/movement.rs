//! Moves a selection through the rows of a list.

use crate::ui::{Row, RowAnchor, Rows};

/// A movement of the selection.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(in crate::ui) enum Movement {
    /// Moves down by this many rows, or up if negative.
    By(i32),
    First,
    Last,
}

/// Returns the row that a movement leads to. If the selected row no longer exists, this is the first row.
pub(in crate::ui) fn row_after_move<'a>(
    movement: Movement,
    selected: Option<Row>,
    rows_around: impl Fn(RowAnchor) -> Rows<'a, ()>,
) -> Option<Row> {
    let first_row = || rows_around(RowAnchor::Top).below.next();
    let target = match movement {
        Movement::First => first_row(),
        Movement::Last => rows_around(RowAnchor::Bottom).above.next(),
        Movement::By(delta) => {
            let rows = rows_around(selected.into());
            let ahead = if delta < 0 { rows.above } else { rows.below };
            // If a filter hides the selected row, stop at the nearest visible one.
            let distance = if rows.current.is_some() { delta.unsigned_abs() } else { 1 };
            ahead.take(distance as usize).last().or(rows.current).or_else(first_row)
        }
    };
    target.map(|(row, ())| row)
}
