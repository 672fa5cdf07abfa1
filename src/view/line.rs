//! A line of several parts, of which the least important are left out if there is no room; lines with a label.

use ratatui::{
    style::Style,
    text::{Line, Span},
};

use super::text;

pub(super) struct Part {
    /// The part with priority 0 is left out last.
    pub(super) priority: u8,
    pub(super) spans: Vec<Span<'static>>,
}

/// Returns a part with one style.
pub(super) fn part(priority: u8, text: impl Into<String>, style: Style) -> Part {
    Part { priority, spans: vec![Span::styled(text.into(), style)] }
}

/// Returns a line of as many parts as fit, in their order, with `gap` between them. If even the most important part is
/// too long, it is cut.
pub(super) fn fit(mut parts: Vec<Part>, gap: &'static str, room: usize) -> Line<'static> {
    let width = |part: &Part| part.spans.iter().map(Span::width).sum::<usize>();
    let gap_width = text::width(gap);
    let mut used = parts.iter().map(|part| width(part) + gap_width).sum::<usize>();
    while used > room + gap_width && parts.len() > 1 {
        let last = (0..parts.len()).max_by_key(|at| parts[*at].priority).unwrap_or(0);
        used -= width(&parts.remove(last)) + gap_width;
    }
    let mut spans: Vec<Span> = Vec::with_capacity(parts.len() * 2);
    for part in parts {
        spans.extend((!spans.is_empty()).then_some(Span::raw(gap)));
        spans.extend(part.spans);
    }
    cut(Line::from(spans), room)
}

/// Returns the line if it fits, else its beginning in one style.
pub(super) fn cut(line: Line<'static>, room: usize) -> Line<'static> {
    if line.width() <= room {
        return line;
    }
    let style = line.spans.first().map_or(line.style, |span| line.style.patch(span.style));
    let whole: String = line.spans.iter().map(|span| span.content.as_ref()).collect();
    Line::styled(text::cut(&whole, room).into_owned(), style)
}

/// Puts a label before the first of these lines, and `indent` blanks before the others.
pub(super) fn hanging(label: &str, indent: usize, style: Style, mut lines: Vec<Line<'static>>) -> Vec<Line<'static>> {
    for (nth, line) in lines.iter_mut().enumerate() {
        line.spans.insert(0, Span::styled(if nth == 0 { label.to_owned() } else { " ".repeat(indent) }, style));
    }
    lines
}

#[cfg(test)]
mod tests {
    use super::*;

    #[test]
    fn least_important_part_is_left_out() {
        let parts = || {
            let style = Style::new();
            vec![part(1, "who", style), part(2, "time", style), part(0, "FROZEN", style)]
        };
        let fitted = |room| fit(parts(), "  ", room).to_string();
        assert_eq!(fitted(17), "who  time  FROZEN");
        assert_eq!(fitted(16), "who  FROZEN");
        assert_eq!(fitted(10), "FROZEN");
        assert_eq!(fitted(4), "FRO…");
        assert_eq!(fitted(0), "");
    }
}
