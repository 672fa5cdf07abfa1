//! How the number of nodes in a pile becomes its height.

use crate::view::{Charset, Theme};

/// The number of dots in a Braille character, which is also the number of heights of a block character (`▁` to `█`).
pub(super) const STEPS_PER_CELL: usize = 8;

/// The scale that all piles of a map share. It is always linear.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) enum Scale {
    /// One glyph per node, `stride` cells apart.
    Glyphs {
        per_row: usize,
        stride: usize,
    },
    Braille {
        width: usize,
        per_dot: usize,
    },
    Bars {
        per_row: usize,
    },
}

impl Scale {
    pub(super) fn nodes_per_row(self) -> usize {
        match self {
            Self::Glyphs { per_row, .. } | Self::Bars { per_row } => per_row,
            Self::Braille { width, per_dot } => width * STEPS_PER_CELL * per_dot,
        }
    }

    pub(super) fn rows(self, count: usize) -> usize {
        count.div_ceil(self.nodes_per_row())
    }

    pub(super) fn has_glyphs(self) -> bool {
        matches!(self, Self::Glyphs { .. })
    }
}

/// Returns the glyph for a full row of a bar. Without Unicode, it is a shade, because a full block would be converted
/// to the same ASCII character as a holder's `■`.
pub(super) fn bar_glyph(theme: &Theme) -> &'static str {
    if theme.charset == Charset::Unicode { "█" } else { "▒" }
}

/// Formats a count in at most four cells, rounded to thousands or millions if necessary, as in `13k`.
pub(super) fn format_compact(count: usize) -> String {
    match count {
        0..1_000 => count.to_string(),
        1_000..999_500 => format!("{}k", (count + 500) / 1_000),
        _ => format!("{}M", (count + 500_000) / 1_000_000),
    }
}
