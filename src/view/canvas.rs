//! The drawing area: the terminal's frame, and the click targets on it.

use ratatui::{
    Frame,
    layout::{Constraint, Layout, Position, Rect},
    style::Style,
    text::Line,
    widgets::{Paragraph, Widget},
};

use crate::ui::ClickTarget;

pub(super) struct Canvas<'a, 'b> {
    pub(super) frame: &'a mut Frame<'b>,
    /// Click targets, the one on top last.
    pub(super) spots: Vec<(Rect, ClickTarget)>,
}

/// What drawing a frame returns.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct Drawn {
    /// How many lines an open page can be scrolled. Only drawing shows how long it is.
    pub last_line: u16,
    /// Click targets. If two overlap, the later one is on top.
    pub spots: Vec<(Rect, ClickTarget)>,
}

impl Drawn {
    /// Returns the click target in a cell.
    pub fn spot_at(&self, column: u16, row: u16) -> Option<&ClickTarget> {
        let here = Position::new(column, row);
        self.spots.iter().rev().find_map(|(area, spot)| area.contains(here).then_some(spot))
    }
}

impl<'a, 'b> Canvas<'a, 'b> {
    pub(super) fn new(frame: &'a mut Frame<'b>) -> Self {
        Self { frame, spots: Vec::new() }
    }

    pub(super) fn render_widget(&mut self, widget: impl Widget, area: Rect) {
        self.frame.render_widget(widget, area);
    }

    pub(super) fn write(&mut self, area: Rect, lines: Vec<Line>) {
        self.render_widget(Paragraph::new(lines), area);
    }

    /// Writes lines at the top of an area. Returns the area below them.
    pub(super) fn write_above(&mut self, area: Rect, lines: Vec<Line>) -> Rect {
        let height = u16::try_from(lines.len()).unwrap_or(u16::MAX);
        let [above, below] = Layout::vertical([Constraint::Length(height), Constraint::Fill(1)]).areas(area);
        self.write(above, lines);
        below
    }

    /// Gives an area one style in place of those it has: reversed colors would make stripes.
    pub(super) fn set_one_style(&mut self, area: Rect, style: Style) {
        self.frame.buffer_mut().set_style(area, Style::reset().patch(style));
    }

    /// Adds a click target, on top of earlier ones.
    pub(super) fn mark(&mut self, area: Rect, spot: ClickTarget) {
        self.spots.push((area, spot));
    }
}
