//! Writes the lines of a page: titles, text, and facts next to their names.

use std::{fmt::Display, ops::Range};

use ratatui::text::{Line, Span};

use super::{Scene, Theme, text};
use crate::ui::Row;

/// Maximum columns of the names of facts.
pub(super) const NAMES: usize = 22;

/// Collects the lines of a page.
pub(super) struct PageWriter {
    pub(super) lines: Vec<Line<'static>>,
    /// The selectable rows, with the lines of each.
    pub(super) rows: Vec<(Row, Range<usize>)>,
    pub(super) width: usize,
    theme: Theme,
}

impl PageWriter {
    pub(super) fn new(scene: &Scene, width: u16) -> Self {
        Self { lines: Vec::new(), rows: Vec::new(), width: width.into(), theme: *scene.theme }
    }

    /// Adds lines that already fit, as a selectable row.
    pub(super) fn row(&mut self, row: Row, lines: Vec<Line<'static>>) {
        let from = self.lines.len();
        self.lines.extend(lines);
        self.rows.push((row, from..self.lines.len()));
    }

    /// Adds a line that already fits.
    pub(super) fn line(&mut self, line: Line<'static>) {
        self.lines.push(line);
    }

    pub(super) fn blank(&mut self) {
        self.lines.push(Line::default());
    }

    /// Adds a title, after a blank line.
    pub(super) fn title(&mut self, title: &str) {
        if !self.lines.is_empty() {
            self.blank();
        }
        self.lines.push(Line::styled(title.to_owned(), self.theme.strong));
    }

    /// Adds text, wrapped to the width of the page.
    pub(super) fn text(&mut self, words: &str) {
        self.lines.extend(text::lines(words, self.width));
    }

    /// Adds a fact: its name, and next to it the wrapped text.
    pub(super) fn fact(&mut self, name: &str, words: &str) {
        self.facts(name, text::lines(words, self.beside()));
    }

    /// Adds a fact, if it is known.
    pub(super) fn known_fact(&mut self, name: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.fact(name, &value.to_string());
        }
    }

    /// Adds a fact with lines that already fit.
    pub(super) fn facts(&mut self, name: &str, lines: Vec<Line<'static>>) {
        let names = self.width.saturating_sub(self.beside());
        let mut name = Some(text::clean(name).into_owned()).filter(|name| !name.is_empty());
        if let Some(long) = name.take_if(|name| text::width(name) >= names) {
            self.lines.push(Line::styled(text::cut(&long, self.width).into_owned(), self.theme.quiet));
        }
        for line in lines {
            let name = name.take().unwrap_or_default();
            let gap = " ".repeat(names.saturating_sub(text::width(&name)));
            let mut spans = vec![Span::styled(name, self.theme.quiet), Span::raw(gap)];
            spans.extend(line.spans.into_iter().map(|span| span.patch_style(line.style)));
            self.lines.push(Line::from(spans));
        }
    }

    /// Returns the columns next to the names of facts.
    fn beside(&self) -> usize {
        self.width - NAMES.min(self.width / 3)
    }
}
