//! Draws the ruler, which says how many bits each lane of the chart has in common with the key.
//!
//! ```text
//! bits matched  ─ 0 ─   1   2   3+   ── 6 ──   8
//! ```

use std::ops::RangeInclusive;

use ratatui::text::{Line, Span};

use super::drawing::Drawing;
use crate::view::{Theme, widgets::text};

const LABEL: &str = "bits matched";
const LABEL_GAP: usize = 2;

/// What the ruler says about one lane.
pub(super) struct Tick {
    pub(super) x: usize,
    /// The common prefix lengths of the lane's nodes. They differ only in a pile of several branches.
    pub(super) cpls: RangeInclusive<u16>,
    pub(super) is_on_chain: bool,
}

pub(super) fn draw(drawing: &mut Drawing, y: usize, width: usize, ticks: &[Tick], theme: &Theme) {
    for run in ticks.chunk_by(|tick, next| tick.cpls == next.cpls) {
        let (first, last) = (&run[0], &run[run.len() - 1]);
        let suffix = if first.cpls.start() == first.cpls.end() { "" } else { "+" };
        let style = if run.iter().any(|tick| tick.is_on_chain) { theme.strong_accent } else { theme.quiet };
        let number = Span::styled(format!("{}{suffix}", first.cpls.start()), style);

        let Some(dashes) = (last.x - first.x + 1).checked_sub(number.width() + 2).filter(|dashes| *dashes >= 2) else {
            drawing.put(first.x.midpoint(last.x) - (number.width() - 1) / 2, y, number);
            continue;
        };
        let before = Span::styled(format!("{} ", "─".repeat(dashes / 2)), theme.frame);
        let after = Span::styled(format!(" {}", "─".repeat(dashes.div_ceil(2))), theme.frame);
        drawing.put(first.x, y, Line::from(vec![before, number, after]));
    }

    if drawing.is_free(&(0..LABEL.len() + LABEL_GAP), y) {
        drawing.put(0, y, LABEL);
    } else {
        let end = drawing.end_of_row(y);
        // The pointer keeps the label from being read with the last number alone.
        let mut labels = ["◂ bits matched", LABEL].into_iter();
        let label = labels.find(|label| end + text::width(label) < width).unwrap_or("bits");
        drawing.put((end + LABEL_GAP).min(width.saturating_sub(text::width(label))), y, label);
    }
}
