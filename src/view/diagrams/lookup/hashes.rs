//! The column of hashes, with as many bits as it takes to tell neighbors apart.

use ratatui::{style::Style, text::Span};

use crate::view::Theme;
use kadscope_engine::dht::Position;

const GROUP_BITS: u16 = 4;
/// The columns of one group, with the blank that follows it.
pub(super) const GROUP_WIDTH: usize = GROUP_BITS as usize + 1;
pub(super) const MIN_GROUPS: usize = 2;
/// This many groups tell the nodes of any real network apart.
const MAX_GROUPS: usize = 10;

/// For each two neighbors, the group of bits in which they first differ.
pub(super) struct Differences(Vec<usize>);

impl Differences {
    pub(super) fn new(mut positions: Vec<Position>) -> Self {
        positions.sort_unstable();
        positions.dedup();
        Self(positions.windows(2).map(|pair| usize::from(pair[0].common_prefix(&pair[1]) / GROUP_BITS)).collect())
    }

    /// Returns how many groups it takes to show all differences.
    pub(super) fn needed_groups(&self) -> usize {
        self.0.iter().map(|group| group + 1).fold(MIN_GROUPS, usize::max).min(MAX_GROUPS)
    }

    /// Chooses `shown` groups so that as many differences as possible are visible.
    pub(super) fn choose(&self, shown: usize) -> Hashes {
        let hidden_count = |skipped: &usize| {
            let is_hidden = |group: &&usize| **group >= shown && !(1 + skipped..shown + skipped).contains(group);
            self.0.iter().filter(is_hidden).count()
        };
        let skipped = (0..=self.needed_groups().saturating_sub(shown)).min_by_key(hidden_count).unwrap_or(0);
        Hashes { shown, skipped }
    }
}

/// Which groups of bits are shown: the first one, and the others after a gap.
#[derive(Clone, Copy, Debug)]
pub(super) struct Hashes {
    pub(super) shown: usize,
    skipped: usize,
}

impl Hashes {
    /// Leaves nothing out of a hash that differs from the key within the gap.
    pub(super) fn for_shared_bits(self, count: u16) -> Self {
        if usize::from(count / GROUP_BITS) > self.skipped { self } else { Self { skipped: 0, ..self } }
    }

    /// Returns the bits of a position, each in the style that `style_of` returns for its index.
    pub(super) fn spans(
        self,
        theme: &Theme,
        position: &Position,
        style_of: impl Fn(u16) -> Style,
    ) -> Vec<Span<'static>> {
        let mut spans = Vec::new();
        for column in 0..self.shown {
            let group = if column == 0 { 0 } else { column + self.skipped };
            match column {
                0 => {}
                1 if self.skipped > 0 => spans.push(Span::styled("…", theme.quiet)),
                _ => spans.push(Span::raw(" ")),
            }
            let first = u16::try_from(group).unwrap_or(0) * GROUP_BITS;
            for bit in first..first + GROUP_BITS {
                let is_set = position.bytes()[usize::from(bit / 8)] & (0x80 >> (bit % 8)) != 0;
                spans.push(Span::styled(if is_set { "1" } else { "0" }, style_of(bit)));
            }
        }
        spans
    }
}
