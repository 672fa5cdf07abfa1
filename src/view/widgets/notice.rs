//! Formats a notice as wrapped lines, with a leading glyph for its tone: typed input, a success or a problem.

use super::{line, text};
use crate::view::theme::Theme;
use kadscope_engine::state::notices::Tone;
use ratatui::{
    style::Style,
    text::{Line, Span},
};

/// Wraps a notice into at most `max_lines` lines. The first line starts with the glyph for `tone`, and the others are
/// indented.
pub(crate) fn notice_lines(
    theme: &Theme,
    message: &str,
    tone: Tone,
    width: usize,
    max_lines: usize,
) -> Vec<Line<'static>> {
    let (glyph_style, style) = match tone {
        Tone::Input => (theme.quiet, theme.quiet),
        Tone::Success => (theme.good, Style::new()),
        Tone::Problem => (theme.bad, Style::new()),
    };
    marked_lines(&Span::styled(tone.symbol(), glyph_style), message, style, width, max_lines)
}

pub(crate) fn marked_lines(
    glyph: &Span,
    message: &str,
    style: Style,
    width: usize,
    max_lines: usize,
) -> Vec<Line<'static>> {
    let wrapped = text::wrap_limited(&text::escape(message), width.saturating_sub(2), max_lines);
    let lines = wrapped.into_iter().map(|line| Line::from(vec![Span::raw(" "), Span::styled(line, style)]));
    line::hanging_indent(&glyph.content, 1, glyph.style, lines.collect())
}
