//! Draws an arrow, and puts its response into words. The chart of a key and that of a join share this.

use std::ops::Range;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
};

use super::arrows::{Arrow, Cargo, Importance, Outcome};
use crate::view::{
    Theme,
    widgets::{
        canvas::{Canvas, to_u16},
        text,
    },
};
use kadscope_engine::dht::RpcKind;

/// A line of text, and the column at which it starts.
pub(super) type Piece = (usize, Line<'static>);

pub(super) const HEAVY: &str = "━";

/// How an arrow is drawn.
pub(super) struct Shaft {
    pub(super) dash: &'static str,
    pub(super) style: Style,
    /// The style of the dot and the head, which the color of a frame would hide.
    tip_style: Style,
    /// The mark on the recipient's lifeline.
    pub(super) end: Option<Span<'static>>,
}

impl Shaft {
    /// Beside a chain, the other arrows are gray, or have the color of their result.
    pub(super) fn new(arrow: &Arrow, has_chain: bool, theme: &Theme) -> Self {
        let is_gray = arrow.is_gray(has_chain);
        let color = match (arrow.importance, arrow.outcome) {
            _ if is_gray => theme.frame,
            (Importance::Result, Outcome::Record) if has_chain => theme.mark,
            _ => color(arrow, theme),
        };
        let solid = if arrow.importance == Importance::Chain { HEAVY } else { "─" };
        let (dash, style, end) = match arrow.outcome {
            Outcome::Next => ("·", theme.active, None),
            Outcome::Awaited => ("╌", theme.active, None),
            Outcome::Unseen => ("─", theme.frame, None),
            Outcome::Failed => (solid, if is_gray { color } else { theme.bad }, Some(Span::styled("×", theme.bad))),
            Outcome::Record => (solid, color, Some(Span::styled("■", theme.mark))),
            Outcome::Other => {
                let response = Span::styled("●", if is_gray { theme.quiet } else { theme.good });
                (solid, color, arrow.is_in_lookup().then_some(response))
            }
        };
        let tip_style = if style == theme.frame { theme.quiet } else { style };
        Self { dash, style, tip_style, end }
    }

    pub(super) fn plain(dash: &'static str, style: Style, end: Option<Span<'static>>) -> Self {
        Self { dash, style, tip_style: style, end }
    }

    /// Returns the arrow from one column to another, which is at least two columns away.
    pub(super) fn draw(self, from: usize, to: usize) -> Piece {
        let dashes = self.dash.repeat(from.abs_diff(to).saturating_sub(2));
        let line = |left: &'static str, right: &'static str| {
            [Span::styled(left, self.tip_style), Span::styled(dashes, self.style), Span::styled(right, self.tip_style)]
        };
        if to > from {
            return (from, line("●", "▶").into_iter().chain(self.end).collect());
        }
        let line = line("◀", "●");
        (to + usize::from(self.end.is_none()), self.end.into_iter().chain(line).collect())
    }
}

pub(super) fn color(arrow: &Arrow, theme: &Theme) -> Style {
    match arrow.cargo {
        Cargo::Request(RpcKind::PutValue | RpcKind::AddProvider) | Cargo::Values(_) => theme.mark,
        Cargo::Request(_) => theme.accent,
    }
}

/// A response as a sentence that begins with the recipient's name.
pub(super) struct Response {
    name: Span<'static>,
    /// What follows the name, longest first.
    endings: Vec<Span<'static>>,
}

impl Response {
    pub(super) fn new(arrow: &Arrow, name: String, has_chain: bool, theme: &Theme) -> Self {
        let (separator, style) = match arrow.outcome {
            Outcome::Awaited => (":", theme.active),
            Outcome::Failed => (":", theme.bad),
            Outcome::Unseen => (":", theme.quiet),
            Outcome::Next => ("", theme.active),
            Outcome::Record => ("", theme.mark),
            Outcome::Other if arrow.importance == Importance::Chain => ("", Style::new()),
            Outcome::Other => ("", theme.quiet),
        };
        let name_style = match arrow.importance {
            Importance::Chain => theme.strong,
            _ if arrow.is_gray(has_chain) => theme.quiet,
            _ => Style::new(),
        };
        let endings = arrow.wordings.iter().map(|words| Span::styled(format!("{separator} {words}"), style));
        Self { name: Span::styled(name, name_style), endings: endings.collect() }
    }

    /// Returns the longest sentence that fits, or else only the name. The arrow's end still says how it went.
    pub(super) fn fit(&self, width: usize) -> Line<'static> {
        match self.endings.iter().find(|ending| self.name.width() + ending.width() <= width) {
            Some(ending) => Line::from(vec![self.name.clone(), ending.clone()]),
            None => Line::styled(text::truncate(&self.name.content, width).into_owned(), self.name.style),
        }
    }

    /// Puts the sentence at the head of an arrow, within the columns `free`. If a leftward arrow has room there only for
    /// a poor wording, the sentence stands behind its tail, and the head has the name, which may take any column.
    pub(super) fn at_head(&self, from: usize, to: usize, free: &Range<usize>) -> Vec<Piece> {
        let after = |x: usize| (x + 2, self.fit(free.end.saturating_sub(x + 2)));
        if to > from {
            return vec![after(to)];
        }
        let before = self.fit(to.saturating_sub(free.start + 1));
        let behind_tail = after(from);
        let is_in_words = |ending: &Span| !ending.content.contains('→') || before.width() >= behind_tail.1.width();
        if before.spans.get(1).is_some_and(is_in_words) {
            return vec![(to - 1 - before.width(), before)];
        }
        let name = Line::styled(text::truncate(&self.name.content, to).into_owned(), self.name.style);
        let mut pieces = vec![(to.saturating_sub(name.width() + 1), name)];
        if behind_tail.1.spans.len() > 1 {
            pieces.push(behind_tail);
        }
        pieces
    }
}

/// Returns the columns from the first of some pieces to the last.
pub(super) fn extent(pieces: &[Piece]) -> Range<usize> {
    let start = pieces.iter().map(|(x, _)| *x).min().unwrap_or(0);
    start..pieces.iter().map(|(x, line)| x + line.width()).max().unwrap_or(0)
}

pub(super) fn print(canvas: &mut Canvas, row: Rect, (x, line): Piece) {
    let spans: Vec<Span> = line.iter().map(|span| Span::styled(&*span.content, line.style.patch(span.style))).collect();
    canvas.print(row, row.x + to_u16(x), row.y, &spans);
}
