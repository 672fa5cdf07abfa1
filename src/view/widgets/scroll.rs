//! The scroll position of a page: it follows the selected row, and the user can scroll further from there.

use std::ops::Range;

use ratatui::{
    layout::Rect,
    text::Line,
    widgets::{Scrollbar, ScrollbarOrientation, ScrollbarState},
};

use super::{
    canvas::{Canvas, to_u16},
    list::Overflow,
};
use crate::{
    ui::{ClickTarget, PagePlace, Row},
    view::Scene,
};

/// The numbers of the lines that continue an entry, in ascending order.
#[derive(Default)]
pub(crate) struct Continuations(Vec<usize>);

impl Continuations {
    pub(crate) fn add_entry(&mut self, lines: Range<usize>) {
        self.0.extend(lines.skip(1));
    }

    fn entry_at(&self, line: usize) -> usize {
        line - self.0.partition_point(|continuation| *continuation <= line)
    }

    fn first_line_of(&self, entry: usize) -> usize {
        self.0.iter().fold(entry, |line, continuation| line + usize::from(*continuation <= line))
    }
}

#[derive(Clone, Copy)]
pub(crate) struct Scrolled {
    pub(crate) first_line: usize,
    /// The first line when the page is scrolled to its end.
    max_first_line: usize,
    /// The first visible line after scrolling to the selected row, before the user's own scroll offset is added.
    anchor: usize,
    height: usize,
}

impl Scrolled {
    /// Computes the scroll position of a page with `line_count` lines, of which `height` are visible. `selected` is the
    /// range of lines that the selected row occupies.
    pub(crate) fn new(scene: &Scene, line_count: usize, selected: Option<Range<usize>>, height: u16) -> Self {
        let height = usize::from(height);
        let max_first_line = line_count.saturating_sub(height);
        let clicked_line = scene.ui.pages().last().and_then(|page| page.clicked_line);
        let anchor = selected.map_or(0, |lines| {
            // A clicked row stays under the mouse pointer. Any other selected row starts in the middle of the area, or
            // higher if its last lines would be cut off.
            let centered = (height / 2).min(height.saturating_sub(lines.len()));
            let lines_above = clicked_line.map_or(centered, usize::from).min(height.saturating_sub(1));
            lines.start.saturating_sub(lines_above).min(max_first_line)
        });
        let first_line = anchor.saturating_add(scene.ui.page_scroll().into()).min(max_first_line);
        Self { first_line, max_first_line, anchor, height }
    }

    /// Keeps the top entry in view if the page has another size than in the last frame, and records the new place.
    pub(crate) fn keep_place(&mut self, canvas: &mut Canvas, scene: &Scene, area: Rect, wraps: &Continuations) {
        let size = (area.width, area.height);
        let last_place = scene.ui.pages().last().filter(|page| page.scroll > 0).and_then(|page| page.place);
        if let Some(place) = last_place.filter(|place| place.size != size) {
            self.first_line = wraps.first_line_of(place.entry).clamp(self.anchor, self.max_first_line);
        }
        let scroll = to_u16(self.first_line - self.anchor);
        canvas.drawn.page_place = Some(PagePlace { size, entry: wraps.entry_at(self.first_line), scroll });
    }

    /// Makes the lines of a row clickable, and highlights them if the row is selected.
    pub(crate) fn add_row(&self, canvas: &mut Canvas, area: Rect, scene: &Scene, row: Row, lines: Range<usize>) {
        let visible = lines.start.max(self.first_line)..lines.end.min(self.first_line + self.height);
        if visible.is_empty() {
            return;
        }
        let line = to_u16(visible.start - self.first_line);
        let row_area = Rect { y: area.y + line, height: to_u16(visible.len()), ..area };
        canvas.add_click_target(row_area, ClickTarget::PageRow(row, Some(line)));

        if scene.ui.selected_page_row() == Some(row) {
            let theme = scene.theme;
            let pointer = Rect { x: area.x.saturating_sub(1), width: 1, height: 1, ..row_area };
            canvas.write_lines(pointer, vec![Line::styled("›", theme.strong_accent)]);
            canvas.replace_style(
                row_area,
                if scene.ui.focus().is_at_prompt() { theme.selected_unfocused } else { theme.selected },
            );
        }
    }

    /// Draws the scrollbar if one is needed, and records in `canvas` how far the page can be scrolled. Returns whether
    /// there are lines out of view above and below.
    pub(crate) fn finish(&self, canvas: &mut Canvas, scrollbar_area: Rect, scene: &Scene) -> Overflow {
        canvas.drawn.max_scroll = to_u16(self.max_first_line - self.anchor);

        let area = scrollbar_area.intersection(canvas.frame.area());
        if self.max_first_line > 0 && !area.is_empty() && !scene.hides.controls {
            let scrollbar = Scrollbar::new(ScrollbarOrientation::VerticalRight)
                .begin_symbol(None)
                .end_symbol(None)
                .track_symbol(None)
                .thumb_symbol("▐")
                .thumb_style(scene.theme.frame);
            let mut state = ScrollbarState::new(self.max_first_line + 1)
                .position(self.first_line)
                .viewport_content_length(self.height);
            canvas.frame.render_stateful_widget(scrollbar, area, &mut state);
        }
        Overflow { above: self.first_line > 0, below: self.first_line < self.max_first_line, hidden: None }
    }
}
