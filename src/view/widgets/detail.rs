//! The area below a list that explains its selected row.

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use super::{
    canvas::{Canvas, padded, split_top},
    frame::{self, Legend},
    line::{self, Part},
    list::Overflow,
};
use crate::{
    ui::{ClickTarget, ScrollArea},
    view::Scene,
};

/// From this height on, blank lines separate the sections even if not all lines fit.
const MIN_SPACIOUS_HEIGHT: u16 = 16;

pub(crate) struct Detail {
    pub(crate) title: Vec<Part>,
    pub(crate) lines: Vec<Line<'static>>,
    pub(crate) legend: Legend,
}

impl Detail {
    /// Draws a divider with the title, and the lines below it. `area` reaches from one side of the frame to the other.
    ///
    /// Returns the legend, and how many lines are hidden.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene) -> (Legend, Overflow) {
        let Self { title, mut lines, legend } = self;
        let title = line::fit(title, &Span::styled(" · ", scene.theme.quiet), area.width.saturating_sub(2).into());
        frame::draw_divider(canvas, area, scene, title.spans);
        canvas.add_click_target(area, ClickTarget::Detail);

        let (_, body) = split_top(area, 1);
        let height = usize::from(body.height);
        // A low area has no lines to spare between its sections.
        if lines.len() > height && body.height < MIN_SPACIOUS_HEIGHT {
            lines.retain(|line| !line.spans.is_empty());
        }
        let hidden = lines.len().saturating_sub(height);
        let first = scene.ui.scroll_offset(ScrollArea::Detail).min(hidden);
        canvas.drawn.scroll_limits[ScrollArea::Detail] = hidden;
        canvas.write_lines(padded(body), lines.into_iter().skip(first).take(height).collect());
        (legend, Overflow { above: first > 0, below: first < hidden, hidden: Some(hidden) })
    }
}
