//! Tables: what each column shows, which columns fit, how wide each is, and the drawing itself.

use ratatui::{
    layout::{Alignment, Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span, Text},
    widgets::{self, Table},
};

use super::{Scene, canvas::Canvas, line, pane, text};
use crate::ui::{ClickTarget, Pane, Row};

/// Marks the selected row.
const POINTER: &str = "›";

#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(super) struct Column {
    pub(super) title: &'static str,
    /// Minimum width: with less room, the column is left out.
    pub(super) least: u16,
    /// Maximum width; `u16::MAX` takes all remaining room.
    pub(super) most: u16,
    /// The column with priority 0 is left out last.
    pub(super) priority: u8,
    /// Whether cells are aligned at the right, as numbers are.
    pub(super) right: bool,
}

/// Returns the width of each column, 0 if it is left out. Columns get their minimum widths in order of priority, and
/// then the remaining room in the same order.
pub(super) fn fit(columns: &[Column], room: u16) -> Vec<u16> {
    let mut order: Vec<usize> = (0..columns.len()).filter(|at| columns[*at].most > 0).collect();
    order.sort_by_key(|at| columns[*at].priority);
    let mut widths = vec![0; columns.len()];
    let mut left = room.saturating_add(1); // the last column has no blank after it
    for (nth, &at) in order.iter().enumerate() {
        let least = if nth == 0 { columns[at].least.min(room) } else { columns[at].least };
        if least >= left {
            break; // a less important column must not take the room of a more important one
        }
        widths[at] = least;
        left -= least + u16::from(least > 0);
    }
    for at in order.into_iter().filter(|at| columns[*at].least > 0) {
        if widths[at] > 0 {
            let more = left.min(columns[at].most.saturating_sub(widths[at]));
            widths[at] += more;
            left -= more;
        }
    }
    widths
}

/// What a row shows in a column: words in the style of the row, or a line with its own. Words are made harmless, and cut
/// to the width.
pub(super) trait Cell {
    fn in_row(self, style: Style, width: usize) -> Text<'static>;
}

impl Cell for String {
    fn in_row(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::clean_cut(&self, width), style)
    }
}

impl Cell for &'static str {
    fn in_row(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::cut(self, width), style)
    }
}

impl Cell for Line<'static> {
    fn in_row(self, _: Style, _: usize) -> Text<'static> {
        self.into()
    }
}

/// Several lines.
impl Cell for Text<'static> {
    fn in_row(self, _: Style, _: usize) -> Text<'static> {
        self
    }
}

impl<C: Cell> Cell for Option<C> {
    fn in_row(self, style: Style, width: usize) -> Text<'static> {
        self.map_or_else(Text::default, |cell| cell.in_row(style, width))
    }
}

/// A key, of which the beginning and the end are shown if it is long.
pub(super) struct KeyText(pub(super) String);

impl Cell for KeyText {
    fn in_row(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::clean_key(&self.0, width), style)
    }
}

type CellOf<'a, T> = Box<dyn Fn(&T, usize, Style) -> Text<'static> + 'a>;

/// The columns of a table from left to right, each with what it shows of a row `T`.
pub(super) struct Columns<'a, T> {
    style: Box<dyn Fn(&T) -> Style + 'a>,
    list: Vec<Column>,
    cells: Vec<CellOf<'a, T>>,
}

impl<'a, T> Columns<'a, T> {
    pub(super) fn new() -> Self {
        Self::styled(|_| Style::new())
    }

    /// Starts a table whose rows have styles.
    pub(super) fn styled(style: impl Fn(&T) -> Style + 'a) -> Self {
        Self { style: Box::new(style), list: Vec::new(), cells: Vec::new() }
    }

    /// Adds a column with its minimum and maximum width; with 0, it is left out. `cell` gets a row and the width.
    pub(super) fn text<C: Cell>(
        mut self,
        title: &'static str,
        widths: [usize; 2],
        priority: u8,
        cell: impl Fn(&T, usize) -> C + 'a,
    ) -> Self {
        let [least, most] = widths.map(|width| u16::try_from(width).unwrap_or(u16::MAX));
        self.list.push(Column { title, least, most, priority, right: false });
        self.cells.push(Box::new(move |row, width, style| cell(row, width).in_row(style, width)));
        self
    }

    /// Adds a column that is aligned at the right, as numbers are.
    pub(super) fn number<C: Cell>(
        self,
        title: &'static str,
        widths: [usize; 2],
        priority: u8,
        cell: impl Fn(&T, usize) -> C + 'a,
    ) -> Self {
        let mut columns = self.text(title, widths, priority, cell);
        columns.list.last_mut().expect("just added").right = true;
        columns
    }

    /// Returns the width of a column in an area, 0 if it is left out.
    pub(super) fn width(&self, title: &str, area: Rect) -> usize {
        let widths = fit(&self.list, area.width.saturating_sub(2));
        self.list.iter().zip(widths).find(|(column, _)| column.title == title).map_or(0, |(_, width)| width.into())
    }

    /// Returns the titles as a line. `replace` gets each title and its width, and may return another text for it.
    pub(super) fn titles(
        &self,
        room: u16,
        style: Style,
        replace: impl Fn(&str, usize) -> Option<String>,
    ) -> Line<'static> {
        self.joined(room, |index, width| {
            let title = self.list[index].title;
            replace(title, width).unwrap_or_else(|| title.to_owned()).in_row(style, width)
        })
    }

    /// Returns a row as a line.
    pub(super) fn line(&self, room: u16, item: &T) -> Line<'static> {
        let style = (self.style)(item);
        self.joined(room, |at, width| self.cells[at](item, width, style))
    }

    /// Joins cells to a line, each as wide as its column.
    fn joined(&self, room: u16, cell: impl Fn(usize, usize) -> Text<'static>) -> Line<'static> {
        let mut spans: Vec<Span> = Vec::new();
        for (at, width) in fit(&self.list, room).into_iter().enumerate().filter(|(_, width)| *width > 0) {
            let Text { style, lines, .. } = cell(at, width.into());
            let line = line::truncate(lines.into_iter().next().unwrap_or_default(), width.into());
            let (style, gap) = (style.patch(line.style), usize::from(width).saturating_sub(line.width()));
            let (before, after) = if self.list[at].right { (gap, 0) } else { (0, gap) };
            spans.push(Span::raw(" ".repeat(before + usize::from(!spans.is_empty()))));
            spans.extend(line.spans.into_iter().map(|span| Span::styled(span.content, style.patch(span.style))));
            spans.push(Span::raw(" ".repeat(after)));
        }
        Line::from(spans)
    }

    /// Draws rows of a pane below the column titles, with a pointer at the selected one.
    pub(super) fn draw(&self, canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, rows: Vec<(Row, T)>) {
        let theme = scene.theme;
        let widths = fit(&self.list, area.width.saturating_sub(2));
        let [pointers, table] = Layout::horizontal([Constraint::Length(1), Constraint::Fill(1)]).areas(area);
        let shown = || (0..widths.len()).filter(|at| widths[*at] > 0);
        let aligned = |cell: Text<'static>, at: usize| {
            cell.alignment(if self.list[at].right { Alignment::Right } else { Alignment::Left })
        };
        let title = |at: usize| aligned(text::cut(self.list[at].title, widths[at].into()).into(), at);
        let header = widgets::Row::new(shown().map(title)).style(theme.quiet);
        let mut pointer = vec![Line::default()];
        let rows = rows.into_iter().map(|(row, item)| {
            let style = (self.style)(&item);
            let cell = |at: usize| aligned(self.cells[at](&item, widths[at].into(), style), at);
            let cells: Vec<Text> = shown().map(cell).collect();
            let height = cells.iter().map(Text::height).max().unwrap_or(1).max(1);
            let height = u16::try_from(height).unwrap_or(u16::MAX);
            let line = u16::try_from(pointer.len() - 1).unwrap_or(u16::MAX);
            let spot = Rect { y: area.y.saturating_add(1).saturating_add(line), height, ..area }.intersection(area);
            canvas.on_click(spot, ClickTarget::Row(pane, row, Some(line)));

            let selection = pane::selection_style(scene, pane, row);
            pointer.push(Line::styled(if selection.is_some() { POINTER } else { " " }, theme.strong_accent));
            pointer.extend((1..height).map(|_| Line::default()));
            let is_uniform = selection == Some(theme.selected); // reversed colors would make stripes
            let cells = cells.into_iter().map(|cell| if is_uniform { without_colors(cell) } else { cell });
            widgets::Row::new(cells).height(height).style(selection.unwrap_or_default())
        });
        let rows: Vec<_> = rows.collect();
        canvas.write(pointers, pointer);
        let constraints = shown().map(|at| Constraint::Length(widths[at]));
        canvas.render_widget(Table::new(rows, constraints).column_spacing(1).header(header), table);
    }
}

fn without_colors(mut cell: Text<'static>) -> Text<'static> {
    cell.style = Style::new();
    for line in &mut cell.lines {
        line.style = Style::new();
        line.spans.iter_mut().for_each(|span| span.style = Style::new());
    }
    cell
}

/// Returns the title of a column that the list can be sorted by, with an arrow if it is.
macro_rules! title {
    ($sort:expr, $column:expr, $word:literal) => {
        match $sort.rises($column) {
            None => $word,
            Some(true) => concat!($word, "▲"),
            Some(false) => concat!($word, "▼"),
        }
    };
}
pub(super) use title;

#[cfg(test)]
mod tests {
    use super::*;

    const COLUMNS: [Column; 3] = [
        Column { title: "status", least: 9, most: 9, priority: 1, right: false },
        Column { title: "peer", least: 6, most: 10, priority: 0, right: false },
        Column { title: "agent", least: 8, most: u16::MAX, priority: 2, right: false },
    ];

    #[test]
    fn least_important_column_is_left_out_first() {
        assert_eq!(fit(&COLUMNS, 30), [9, 10, 9]);
        assert_eq!(fit(&COLUMNS, 24), [9, 10, 0], "6 + 1 + 9 + 1 + 8 would be 25");
        assert_eq!(fit(&COLUMNS, 15), [0, 10, 0]);
        assert_eq!(fit(&COLUMNS, 3), [0, 3, 0], "the first column is always shown");
        assert_eq!(fit(&COLUMNS, 0), [0, 0, 0]);
    }

    #[test]
    fn columns_with_blanks_never_exceed_width() {
        for room in 0..100 {
            let widths = fit(&COLUMNS, room);
            let shown = widths.iter().filter(|width| **width > 0).count();
            let used = widths.iter().sum::<u16>() + u16::try_from(shown.saturating_sub(1)).expect("three at most");
            assert!(used <= room, "{used} of {room}");
        }
    }
}
