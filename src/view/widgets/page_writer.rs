//! Builds the lines of a page from headings, paragraphs and fields. A field is a label with a value beside it.

use std::{fmt::Display, ops::Range};

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::{line, prose::Prose, scroll::Continuations, text};
use crate::{
    ui::Row,
    view::{Scene, Theme},
};

/// The width of the label column of fields. A narrow page limits it to a third of its own width.
pub(crate) const LABEL_WIDTH: usize = 22;

/// The width of the label column in a detail area, which describes the selected row of a list.
const COMPACT_LABEL_WIDTH: usize = 12;

/// The opening paragraph of a page, detail area or overlay, which states its main point, such as "This node is not
/// listening."
pub(crate) struct Answer {
    /// One sentence, which is shown in bold.
    pub(crate) headline: String,
    pub(crate) explanation: String,
}

impl Answer {
    pub(crate) fn new(headline: impl Into<String>, explanation: impl Into<String>) -> Self {
        Self { headline: headline.into(), explanation: explanation.into() }
    }
}

pub(crate) struct PageWriter {
    pub(crate) lines: Vec<Line<'static>>,
    /// The selectable rows, each with the range of its lines.
    pub(crate) rows: Vec<(Row, Range<usize>)>,
    /// The lines that begin no entry, because they continue a wrapped one.
    pub(crate) continuations: Continuations,
    pub(crate) width: usize,
    label_width: usize,
    theme: Theme,
}

impl PageWriter {
    pub(crate) fn new(scene: &Scene, width: u16) -> Self {
        Self {
            lines: Vec::new(),
            rows: Vec::new(),
            continuations: Continuations::default(),
            width: width.into(),
            label_width: LABEL_WIDTH,
            theme: *scene.theme,
        }
    }

    /// Creates a writer with narrow labels, for a detail area.
    pub(crate) fn compact(scene: &Scene, width: u16) -> Self {
        Self { label_width: COMPACT_LABEL_WIDTH, ..Self::new(scene, width) }
    }

    /// Adds an answer as one paragraph: its headline in bold, followed by its explanation.
    pub(crate) fn answer(&mut self, answer: &Answer) {
        let headline = text::escape(&answer.headline);
        let paragraph = format!("{headline} {}", text::escape(&answer.explanation));
        let mut bold_left = headline.chars().filter(|c| *c != ' ').count();
        let start = self.lines.len();
        for mut bold in text::wrap(paragraph.trim_end(), self.width) {
            // Find where the bold headline ends in this line by counting characters. Spaces are not counted, because
            // wrapping drops some of them.
            let mut printed = bold.char_indices().filter(|(_, c)| *c != ' ');
            let end = printed.nth(bold_left).map_or(bold.len(), |(offset, _)| offset);
            let rest = bold.split_off(end);
            bold_left -= bold.chars().filter(|c| *c != ' ').count();
            self.lines.push(Line::from(vec![Span::styled(bold, self.theme.strong), Span::raw(rest)]));
        }
        self.continuations.add_entry(start..self.lines.len());
    }

    /// Adds a paragraph of secondary text.
    pub(crate) fn note(&mut self, note: &str) {
        let style = self.theme.quiet;
        self.add_entry(text::wrap_escaped(note, self.width).into_iter().map(|line| line.style(style)));
    }

    /// Adds a paragraph of secondary text that names a command.
    pub(crate) fn advice(&mut self, scene: &Scene, advice: &Prose) {
        self.add_entry(advice.wrap(scene, self.theme.quiet, self.width));
    }

    /// Adds a label, and one line beside it that is truncated if necessary.
    pub(crate) fn field_line(&mut self, label: &str, value: Line<'static>) {
        self.field_lines(label, vec![line::truncate(value, self.value_width())]);
    }

    /// Adds a selectable row. Its lines are not wrapped.
    pub(crate) fn row(&mut self, row: Row, lines: Vec<Line<'static>>) {
        let start = self.lines.len();
        self.add_entry(lines);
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
        self.add_entry(text::wrap_escaped(paragraph, self.width));
    }

    /// Adds a label, and a wrapped text beside it.
    pub(crate) fn field(&mut self, label: &str, value: &str) {
        self.field_lines(label, text::wrap_escaped(value, self.value_width()));
    }

    /// Adds a command, key or term, and its explanation beside it.
    pub(crate) fn definition(&mut self, term: &str, explanation: &str) {
        self.labeled(term, self.theme.accent, text::wrap_escaped(explanation, self.value_width()));
    }

    /// Adds a field, unless `value` is `None`.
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
        let start = self.lines.len();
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
        self.continuations.add_entry(start..self.lines.len());
    }

    /// Adds lines as a single entry. After a resize, the scroll position is restored by entry rather than by line.
    pub(crate) fn add_entry(&mut self, lines: impl IntoIterator<Item = Line<'static>>) {
        let start = self.lines.len();
        self.lines.extend(lines);
        self.continuations.add_entry(start..self.lines.len());
    }

    pub(crate) fn value_width(&self) -> usize {
        self.width - self.label_width.min(self.width / 3)
    }
}
