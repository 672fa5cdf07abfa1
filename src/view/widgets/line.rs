//! Lines made of parts, of which the least important are dropped when space runs out.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::text;

#[derive(Clone)]
pub(crate) struct Part {
    /// How readily the part is dropped. The part with the highest number goes first, so 0 is for the most important.
    pub(crate) expendability: u8,
    pub(crate) spans: Vec<Span<'static>>,
}

impl Part {
    pub(crate) fn width(&self) -> usize {
        self.spans.iter().map(Span::width).sum()
    }
}

/// Returns a part with a single style.
pub(crate) fn part(expendability: u8, text: impl Into<String>, style: Style) -> Part {
    Part { expendability, spans: vec![Span::styled(text.into(), style)] }
}

/// Joins parts with `separator`, keeping their order, and drops the least important ones until the line fits into
/// `width` columns. If only one part is left and it is still too wide, it is truncated.
pub(crate) fn fit(mut parts: Vec<Part>, separator: &Span<'static>, width: usize) -> Line<'static> {
    let mut used: usize = parts.iter().map(|part| part.width() + separator.width()).sum();
    while used > width + separator.width() && parts.len() > 1 {
        let least_important = (0..parts.len()).max_by_key(|index| parts[*index].expendability).unwrap_or(0);
        used -= parts.remove(least_important).width() + separator.width();
    }

    let mut spans: Vec<Span> = Vec::with_capacity(parts.len() * 2);
    for part in parts {
        if !spans.is_empty() {
            spans.push(separator.clone());
        }
        spans.extend(part.spans);
    }
    truncate(Line::from(spans), width)
}

/// Shortens a line to `width` columns. It ends with an ellipsis if anything was removed.
pub(crate) fn truncate(mut line: Line<'static>, width: usize) -> Line<'static> {
    if line.width() <= width {
        return line;
    }
    let mut room = width;
    for span in std::mem::take(&mut line.spans) {
        if span.width() < room {
            room -= span.width();
            line.spans.push(span);
        } else {
            // The extra character forces the ellipsis even if this span alone would just fit.
            let shortened = text::truncate(&format!("{} ", span.content), room).into_owned();
            line.spans.push(Span::styled(shortened, span.style));
            break;
        }
    }
    line
}

/// Wraps styled text into at most `max_lines` lines, with an ellipsis if it is longer.
pub(crate) fn wrap(spans: &[Span], width: usize, max_lines: usize) -> Vec<Line<'static>> {
    let paragraph: String = spans.iter().map(|span| &*span.content).collect();
    let mut styled_chars = spans.iter().flat_map(|span| span.content.chars().map(|character| (character, span.style)));

    let mut style = Style::new();
    let mut lines = Vec::new();
    for wrapped in text::wrap_limited(paragraph.trim_end(), width, max_lines) {
        let mut line = Line::default();
        for character in wrapped.chars() {
            // Find the character in the original spans to recover its style, skipping the spaces that wrapping has
            // dropped. An ellipsis added by wrapping is not found there, and keeps the previous style.
            style = styled_chars.find(|(original, _)| *original == character).map_or(style, |(_, style)| style);
            match line.spans.last_mut() {
                Some(span) if span.style == style => span.content.to_mut().push(character),
                _ => line.push_span(Span::styled(character.to_string(), style)),
            }
        }
        lines.push(line);
    }
    lines
}

/// Puts a label in front of the first line, and indents the other lines by `indent` columns.
pub(crate) fn hanging_indent(
    label: &str,
    indent: usize,
    style: Style,
    mut lines: Vec<Line<'static>>,
) -> Vec<Line<'static>> {
    for (index, line) in lines.iter_mut().enumerate() {
        let prefix = if index == 0 { label.to_owned() } else { " ".repeat(indent) };
        line.spans.insert(0, Span::styled(prefix, style));
    }
    lines
}

/// Appends blanks to a line, or truncates it, so that it takes exactly `width` columns.
pub(crate) fn pad(line: Line<'static>, width: usize) -> Line<'static> {
    let Line { style, spans, .. } = truncate(line, width);
    let mut padded: Line = spans.into_iter().map(|span| Span::styled(span.content, style.patch(span.style))).collect();
    padded.push_span(" ".repeat(width.saturating_sub(padded.width())));
    padded
}

/// Arranges cells of `cell_width` columns in as many rows as they need.
pub(crate) fn grid(cells: &[Line<'static>], cell_width: usize, width: usize) -> Vec<Line<'static>> {
    let cells_per_row = (width / cell_width.max(1)).max(1);
    let join = |row: &[Line<'static>]| row.iter().flat_map(|cell| pad(cell.clone(), cell_width).spans).collect();
    cells.chunks(cells_per_row).map(join).collect()
}

/// Puts two columns of lines next to each other. The right one starts after `left_width` columns.
pub(crate) fn side_by_side(
    left: Vec<Line<'static>>,
    left_width: usize,
    right: Vec<Line<'static>>,
) -> Vec<Line<'static>> {
    let height = left.len().max(right.len());
    let mut left = left.into_iter();
    let mut right = right.into_iter();
    let join = |_| {
        let mut line = pad(left.next().unwrap_or_default(), left_width);
        let Line { style, spans, .. } = right.next().unwrap_or_default();
        line.spans.extend(spans.into_iter().map(|span| Span::styled(span.content, style.patch(span.style))));
        line
    };
    (0..height).map(join).collect()
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn least_important_part_is_dropped_first() {
        let fitted = |width| {
            let style = Style::new();
            let parts = vec![part(1, "who", style), part(2, "time", style), part(0, "FROZEN", style)];
            fit(parts, &Span::raw("  "), width).to_string()
        };
        assert_eq!(fitted(17), "who  time  FROZEN");
        assert_eq!(fitted(16), "who  FROZEN");
        assert_eq!(fitted(10), "FROZEN");
        assert_eq!(fitted(4), "FRO…");
        assert_eq!(fitted(0), "");
    }
}
