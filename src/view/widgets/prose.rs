//! Messages that mention commands. The commands are drawn in the accent color, or between backticks if color is off.

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::{
    canvas::{Canvas, padded, to_u16},
    line, text,
};
use crate::view::Scene;

/// A message made of plain text and commands.
///
/// Backticks mark a command only in text that kadscope itself has written, so text from peers and users cannot pose as
/// a command.
#[derive(Default)]
pub(crate) struct Prose(Vec<Piece>);

enum Piece {
    Text(String),
    Command(String),
}

impl Prose {
    /// Parses a literal that has its commands between backticks.
    pub(crate) fn new(markup: &'static str) -> Self {
        Self::default().markup(markup)
    }

    /// Like [`Self::new`], for text that is built at run time, such as a hint from the engine. `markup` must not
    /// contain text from a peer or the user.
    pub(crate) fn trusted(markup: &str) -> Self {
        Self::default().parse(markup)
    }

    pub(crate) fn plain(text: &str) -> Self {
        Self::default().text(text)
    }

    #[must_use]
    pub(crate) fn markup(self, markup: &'static str) -> Self {
        self.parse(markup)
    }

    fn parse(mut self, markup: &str) -> Self {
        for (index, piece) in markup.split('`').enumerate() {
            self = if index % 2 == 0 { self.text(piece) } else { self.command(piece) };
        }
        self
    }

    #[must_use]
    pub(crate) fn text(mut self, text: &str) -> Self {
        self.0.push(Piece::Text(text::escape(text).into_owned()));
        self
    }

    #[must_use]
    pub(crate) fn command(mut self, command: &str) -> Self {
        self.0.push(Piece::Command(text::escape(command).into_owned()));
        self
    }

    pub(crate) fn spans(&self, scene: &Scene, style: Style) -> Vec<Span<'static>> {
        let to_span = |piece: &Piece| match piece {
            Piece::Text(text) => Span::styled(text.clone(), style),
            Piece::Command(command) if scene.shows_color() => Span::styled(command.clone(), scene.theme.accent),
            Piece::Command(command) => Span::styled(format!("`{command}`"), style),
        };
        self.0.iter().map(to_span).collect()
    }

    pub(crate) fn wrap(&self, scene: &Scene, style: Style, width: usize) -> Vec<Line<'static>> {
        line::wrap(&self.spans(scene, style), width, usize::MAX)
    }

    pub(crate) fn height(&self, scene: &Scene, width: usize) -> u16 {
        to_u16(self.wrap(scene, Style::new(), width).len())
    }

    /// Writes the message at the top of a pane, and returns the number of its lines.
    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect, scene: &Scene, style: Style) -> u16 {
        let area = padded(area);
        let lines = line::wrap(&self.spans(scene, style), area.width.into(), area.height.into());
        let height = to_u16(lines.len());
        canvas.write_lines(area, lines);
        height
    }
}
