//! How the number of nodes in a branch becomes the height of its pile.

use crate::view::widgets::text;
use kadscope_engine::format::count_to_f64;

/// The dots of a Braille character, and the steps of a block character.
pub(super) const STEPS_PER_CELL: usize = 8;
/// With a larger pile, linear bars would leave most branches flat.
const MAX_LINEAR_COUNT: usize = 2_000;

/// The scale that all piles of a map share.
#[derive(Clone, Copy, PartialEq, Debug)]
pub(super) enum Scale {
    /// One glyph per node, `stride` columns apart.
    Dots {
        per_row: usize,
        stride: usize,
    },
    /// One Braille dot per node.
    Braille {
        width: usize,
    },
    Bars {
        is_logarithmic: bool,
        rows_per_unit: f64,
    },
}

impl Scale {
    /// Returns the tallest bars that fit, given the number of nodes and of rows for each.
    pub(super) fn bars(piles: &[(usize, usize)]) -> Self {
        let is_logarithmic = piles.iter().any(|(count, _)| *count > MAX_LINEAR_COUNT);
        let limits = piles.iter().map(|(count, rows)| count_to_f64(*rows) / units((*count).max(1), is_logarithmic));
        Self::Bars { is_logarithmic, rows_per_unit: limits.fold(f64::INFINITY, f64::min) }
    }

    /// Returns the rows that the dots for some nodes take. A bar needs none, because marks may cover it.
    pub(super) fn dot_rows(self, count: usize) -> usize {
        match self {
            Self::Dots { per_row, .. } => count.div_ceil(per_row),
            Self::Braille { width } => count.div_ceil(width * STEPS_PER_CELL),
            Self::Bars { .. } => 0,
        }
    }

    /// Returns the height of a bar, in eighths of a row.
    pub(super) fn bar_steps(self, count: usize) -> usize {
        match self {
            Self::Bars { is_logarithmic, rows_per_unit } if count > 0 => {
                let rows = units(count, is_logarithmic) * rows_per_unit;
                text::bar_columns((rows * count_to_f64(STEPS_PER_CELL)).round()).max(1)
            }
            _ => 0,
        }
    }
}

fn units(count: usize, is_logarithmic: bool) -> f64 {
    if is_logarithmic { count_to_f64(count).ln_1p() } else { count_to_f64(count) }
}

/// Formats a count in at most four columns, rounding it to thousands if necessary.
pub(super) fn format_compact(count: usize) -> String {
    match count {
        0..1_000 => count.to_string(),
        1_000..999_500 => format!("{}k", (count + 500) / 1_000),
        _ => format!("{}M", (count + 500_000) / 1_000_000),
    }
}
