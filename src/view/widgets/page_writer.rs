//! Builds the lines of a page from titles, paragraphs and labeled facts.

use std::{fmt::Display, ops::Range};

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::text;
use crate::{
    ui::Row,
    view::{Scene, Theme},
};

/// The width of the labels of facts, unless the page is very narrow.
pub(crate) const LABEL_WIDTH: usize = 22;

pub(crate) struct PageWriter {
    pub(crate) lines: Vec<Line<'static>>,
    /// The selectable rows, each with the range of its lines.
    pub(crate) rows: Vec<(Row, Range<usize>)>,
    pub(crate) width: usize,
    theme: Theme,
}

impl PageWriter {
    pub(crate) fn new(scene: &Scene, width: u16) -> Self {
        Self { lines: Vec::new(), rows: Vec::new(), width: width.into(), theme: *scene.theme }
    }

    /// Adds a selectable row. Its lines are not wrapped.
    pub(crate) fn row(&mut self, row: Row, lines: Vec<Line<'static>>) {
        let start = self.lines.len();
        self.lines.extend(lines);
        self.rows.push((row, start..self.lines.len()));
    }

    /// Adds a line without wrapping it.
    pub(crate) fn line(&mut self, line: Line<'static>) {
        self.lines.push(line);
    }

    pub(crate) fn blank_line(&mut self) {
        self.lines.push(Line::default());
    }

    /// Starts a section: a blank line, and the title followed by a rule.
    pub(crate) fn heading(&mut self, title: &str) {
        if !self.lines.is_empty() {
            self.blank_line();
        }
        let rule = "─".repeat(self.width.saturating_sub(text::width(title) + 1));
        self.lines.push(Line::from(vec![
            Span::styled(format!("{title} "), self.theme.strong),
            Span::styled(rule, self.theme.frame),
        ]));
    }

    /// Adds a paragraph, wrapped to the width of the page.
    pub(crate) fn paragraph(&mut self, paragraph: &str) {
        self.lines.extend(text::wrap_escaped(paragraph, self.width));
    }

    /// Adds a label, and a wrapped text beside it.
    pub(crate) fn field(&mut self, label: &str, value: &str) {
        self.field_lines(label, text::wrap_escaped(value, self.value_width()));
    }

    /// Adds a command, key or term, and its explanation beside it.
    pub(crate) fn definition(&mut self, term: &str, explanation: &str) {
        self.labeled(term, self.theme.accent, text::wrap_escaped(explanation, self.value_width()));
    }

    /// Adds a fact if there is a value.
    pub(crate) fn optional_field(&mut self, label: &str, value: Option<impl Display>) {
        if let Some(value) = value {
            self.field(label, &value.to_string());
        }
    }

    /// Adds a label, and one item per line beside it.
    pub(crate) fn list(&mut self, label: &str, items: &[impl Display]) {
        if items.is_empty() {
            self.field(label, "none");
        }
        for (index, item) in items.iter().enumerate() {
            self.field(if index == 0 { label } else { "" }, &item.to_string());
        }
    }

    /// Adds a label, and lines beside it that are not wrapped.
    pub(crate) fn field_lines(&mut self, label: &str, lines: Vec<Line<'static>>) {
        self.labeled(label, self.theme.quiet, lines);
    }

    fn labeled(&mut self, label: &str, label_style: Style, lines: Vec<Line<'static>>) {
        let label_width = self.width - self.value_width();
        let mut label = text::escape(label).into_owned();
        if !label.is_empty() && text::width(&label) >= label_width {
            self.lines.push(Line::styled(text::truncate(&label, self.width).into_owned(), label_style));
            label.clear();
        }
        for line in lines {
            let padding = " ".repeat(label_width - text::width(&label));
            let mut spans = vec![Span::styled(std::mem::take(&mut label), label_style), Span::raw(padding)];
            spans.extend(line.spans.into_iter().map(|span| span.patch_style(line.style)));
            self.lines.push(Line::from(spans));
        }
    }

    fn value_width(&self) -> usize {
        self.width - LABEL_WIDTH.min(self.width / 3)
    }
}
