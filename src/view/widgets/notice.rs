//! Formats a notice as wrapped lines, with a leading glyph for its tone: typed input, a success or a problem.

use super::{line, text};
use crate::view::theme::Theme;
use kadscope_engine::state::{
    State,
    notices::{NoticeKind, Tone},
};
use ratatui::{
    style::Style,
    text::{Line, Span},
};

/// What the glyph of a notice says.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum NoticeMark {
    Tone(Tone),
    /// A success for scripts, although no peer had the value, or a join is incomplete.
    Partial,
    /// A failure for scripts, although the record is sent as soon as there is a peer.
    Queued,
    /// A command that has neither a result nor a row in Queries yet.
    Running,
}

impl NoticeMark {
    pub(crate) fn new(state: &State, notice: &NoticeKind) -> Self {
        let query = match notice {
            NoticeKind::QueryFinished { query, .. } => state.queries.get(*query),
            _ => None,
        };
        match (query, notice.tone()) {
            (Some(query), Tone::Success) if query.is_partial_success() => Self::Partial,
            (Some(query), Tone::Problem) if query.is_queued_locally() => Self::Queued,
            (_, tone) => Self::Tone(tone),
        }
    }
}

/// Wraps a notice into at most `max_lines` lines. The first line starts with the glyph for `mark`, and the others are
/// indented.
pub(crate) fn notice_lines(
    theme: &Theme,
    message: &str,
    mark: NoticeMark,
    width: usize,
    max_lines: usize,
) -> Vec<Line<'static>> {
    let (glyph, style) = match mark {
        NoticeMark::Tone(tone @ Tone::Input) => (Span::styled(tone.symbol(), theme.quiet), theme.quiet),
        NoticeMark::Tone(tone @ Tone::Success) => (Span::styled(tone.symbol(), theme.good), Style::new()),
        NoticeMark::Tone(tone @ Tone::Problem) => (Span::styled(tone.symbol(), theme.bad), Style::new()),
        NoticeMark::Partial | NoticeMark::Queued => (Span::styled("!", theme.active), Style::new()),
        NoticeMark::Running => (Span::styled("◐", theme.active), Style::new()),
    };
    marked_lines(&glyph, message, style, width, max_lines)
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
