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
    text,
};
use crate::{
    ui::{ClickTarget, ScrollArea},
    view::Scene,
};

/// An area at least this tall keeps the blank lines between its sections, even if the content then has to scroll.
const MIN_SPACIOUS_HEIGHT: u16 = 16;

pub(crate) struct Detail {
    pub(crate) title: Vec<Part>,
    pub(crate) lines: Vec<Line<'static>>,
    pub(crate) legend: Legend,
}

impl Detail {
    /// Draws a divider with the title, and the lines below it. `area` must span the inside of the pane's frame.
    ///
    /// `list_note` is written at the right end of the divider, and says how many rows of the list above are out of
    /// view. Returns the legend, and which of the detail's own lines are out of view.
    pub(crate) fn draw(self, canvas: &mut Canvas, area: Rect, scene: &Scene, list_note: &str) -> (Legend, Overflow) {
        let Self { title, mut lines, legend } = self;
        let note_width = if list_note.is_empty() { 0 } else { text::width(list_note) + 3 };
        let title_width = usize::from(area.width).saturating_sub(note_width + 2);
        let title = line::fit(title, &Span::styled(" · ", scene.theme.quiet), title_width);
        frame::draw_divider(canvas, area, scene, title.spans);
        frame::draw_note_on_divider(canvas, area, scene, list_note);
        canvas.add_click_target(area, ClickTarget::Detail);

        let (_, body) = split_top(area, 1);
        let height = usize::from(body.height);
        // If the content overflows a short area, drop the blank lines between its sections.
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
