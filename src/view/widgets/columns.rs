//! Lays out and draws tables, hiding the least important columns when space runs out.

use std::borrow::Cow;

use ratatui::{
    layout::{Alignment, Constraint, Layout, Rect},
    style::Style,
    text::{Line, Span, Text},
    widgets::{self, Table},
};

use super::{
    canvas::{Canvas, to_u16},
    frame, line, text,
};
use crate::{
    ui::{ClickTarget, Pane, Row, Sort, SortColumn},
    view::Scene,
};

/// Marks the selected row.
const POINTER: &str = "›";

#[derive(Clone, PartialEq, Eq, Debug)]
pub(crate) struct Column {
    /// Identifies the column in [`Columns::width`]. It is also the default title.
    name: &'static str,
    title: Cow<'static, str>,
    /// The column is hidden if less than this width is available.
    min_width: u16,
    max_width: u16,
    is_shown: bool,
    is_pinned: bool,
    expendability: u8,
    alignment: Alignment,
}

impl Column {
    pub(crate) fn text(name: &'static str) -> Self {
        let width = to_u16(name.len());
        Self {
            name,
            title: name.into(),
            min_width: width,
            max_width: width,
            is_shown: true,
            is_pinned: false,
            expendability: 0,
            alignment: Alignment::Left,
        }
    }

    pub(crate) fn number(name: &'static str) -> Self {
        Self { alignment: Alignment::Right, ..Self::text(name) }
    }

    pub(crate) fn title(self, title: impl Into<Cow<'static, str>>) -> Self {
        Self { title: title.into(), ..self }
    }

    /// Adds an arrow to the title while the list is sorted by `column`.
    pub(crate) fn sorts<C: SortColumn>(self, sort: Sort<C>, column: C) -> Self {
        Self { title: sorted_title(sort, column, &self.title).into(), ..self }
    }

    /// Sets a fixed width. By default, a column is as wide as its name.
    pub(crate) fn width(self, width: usize) -> Self {
        Self { min_width: to_u16(width), max_width: to_u16(width), ..self }
    }

    /// Lets the column grow if there is space left.
    pub(crate) fn up_to(self, width: usize) -> Self {
        Self { max_width: to_u16(width), ..self }
    }

    pub(crate) fn fill(self) -> Self {
        self.up_to(usize::MAX)
    }

    pub(crate) fn only_if(self, is_shown: bool) -> Self {
        Self { is_shown, ..self }
    }

    /// Sets how readily the column is hidden in a narrow table. The highest number goes first, and among equals the
    /// rightmost column. The default is 0.
    pub(crate) fn expendability(self, expendability: u8) -> Self {
        Self { expendability, ..self }
    }

    /// Keeps the column as if its expendability were 0.
    pub(crate) fn pinned_if(self, is_pinned: bool) -> Self {
        Self { is_pinned, ..self }
    }
}

/// Returns `title`, followed by an arrow for the sort direction if the list is currently sorted by `column`.
pub(crate) fn sorted_title<C: SortColumn>(sort: Sort<C>, column: C, title: &str) -> String {
    let arrow = sort.is_ascending(column).map(|is_ascending| if is_ascending { "▲" } else { "▼" });
    format!("{title}{}", arrow.unwrap_or_default())
}

/// Returns the width of each column, or 0 for a column that is hidden.
///
/// Columns first get their minimum widths in order of importance, and then share the remaining space in the same order.
fn fit(columns: &[Column], total_width: u16) -> Vec<u16> {
    let mut by_importance: Vec<usize> =
        (0..columns.len()).filter(|&index| columns[index].is_shown && columns[index].max_width > 0).collect();
    by_importance.sort_by_key(|&index| if columns[index].is_pinned { 0 } else { columns[index].expendability });

    let mut widths = vec![0; columns.len()];
    // Every column is counted with a gap after it, but the last column needs none.
    let mut remaining = total_width.saturating_add(1);
    for (rank, &index) in by_importance.iter().enumerate() {
        let min_width = if rank == 0 { columns[index].min_width.min(total_width) } else { columns[index].min_width };
        if min_width >= remaining {
            // Hide all remaining columns too, even if one would fit, because they are less important.
            break;
        }
        widths[index] = min_width;
        remaining -= min_width + u16::from(min_width > 0);
    }

    for index in by_importance {
        if columns[index].min_width > 0 && widths[index] > 0 {
            let extra = remaining.min(columns[index].max_width.saturating_sub(widths[index]));
            widths[index] += extra;
            remaining -= extra;
        }
    }
    widths
}

/// The layout of a visible column. `index` is its position among all columns, including hidden ones.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
struct Placement {
    index: usize,
    width: u16,
    /// Whether the column needs a second space before it, so that its title does not run into the previous title.
    is_indented: bool,
}

/// Lays out the visible columns with [`fit`], reserving room for at least two spaces between neighboring titles.
fn place(columns: &[Column], total_width: u16) -> Vec<Placement> {
    let fills = |column: &Column, width: u16| text::width(&column.title) >= usize::from(width);
    let mut reserved = 0;
    loop {
        let mut placements = Vec::with_capacity(columns.len());
        let mut previous_ends_at_edge = false;
        for (index, width) in fit(columns, total_width.saturating_sub(reserved)).into_iter().enumerate() {
            if width == 0 {
                continue;
            }
            let column = &columns[index];
            let touches =
                |side: Alignment| !column.title.is_empty() && (column.alignment == side || fills(column, width));
            placements.push(Placement { index, width, is_indented: previous_ends_at_edge && touches(Alignment::Left) });
            previous_ends_at_edge = touches(Alignment::Right);
        }
        if placements.iter().filter(|placement| placement.is_indented).count() <= usize::from(reserved) {
            return placements;
        }
        reserved += 1;
    }
}

/// The content of a table cell.
///
/// Plain text takes the style of its row, and is truncated; a `String` is also escaped.
/// Styled text is used as it is.
pub(crate) trait Cell {
    fn into_text(self, style: Style, width: usize) -> Text<'static>;
}

impl Cell for String {
    fn into_text(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::escape_truncated(&self, width), style)
    }
}

impl Cell for &'static str {
    fn into_text(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::truncate(self, width), style)
    }
}

impl Cell for Line<'static> {
    fn into_text(self, _: Style, _: usize) -> Text<'static> {
        self.into()
    }
}

impl Cell for Text<'static> {
    fn into_text(self, _: Style, _: usize) -> Text<'static> {
        self
    }
}

impl<C: Cell> Cell for Option<C> {
    fn into_text(self, style: Style, width: usize) -> Text<'static> {
        self.map_or_else(Text::default, |cell| cell.into_text(style, width))
    }
}

/// A key, which is truncated in the middle if it does not fit.
pub(crate) struct KeyText(pub(crate) String);

impl Cell for KeyText {
    fn into_text(self, style: Style, width: usize) -> Text<'static> {
        Text::styled(text::escape_key(&self.0, width), style)
    }
}

type CellRenderer<'a, T> = Box<dyn Fn(&T, usize, Style) -> Text<'static> + 'a>;

/// The columns of a table from left to right, each with a function that renders its cell for a row of type `T`.
pub(crate) struct Columns<'a, T> {
    style: Box<dyn Fn(&T) -> Style + 'a>,
    specs: Vec<Column>,
    cells: Vec<CellRenderer<'a, T>>,
}

impl<'a, T> Columns<'a, T> {
    pub(crate) fn new() -> Self {
        Self::styled(|_| Style::new())
    }

    /// Creates a table without columns, in which `style` chooses the style of each row's plain text.
    pub(crate) fn styled(style: impl Fn(&T) -> Style + 'a) -> Self {
        Self { style: Box::new(style), specs: Vec::new(), cells: Vec::new() }
    }

    /// Adds a column. `cell` is called with a row and the actual width of the column.
    pub(crate) fn with<C: Cell>(mut self, column: Column, cell: impl Fn(&T, usize) -> C + 'a) -> Self {
        self.specs.push(column);
        self.cells.push(Box::new(move |row, width, style| cell(row, width).into_text(style, width)));
        self
    }

    /// Returns the width that the column `name` gets when the table is drawn in `area`, or 0 if it is hidden.
    pub(crate) fn width(&self, name: &str, area: Rect) -> usize {
        let mut placements = place(&self.specs, area.width.saturating_sub(2)).into_iter();
        placements
            .find(|placement| self.specs[placement.index].name == name)
            .map_or(0, |placement| placement.width.into())
    }

    pub(crate) fn titles(&self, total_width: u16, style: Style) -> Line<'static> {
        self.join_cells(total_width, |index, width| self.specs[index].title.to_string().into_text(style, width))
    }

    /// Returns a row as a line.
    pub(crate) fn line(&self, total_width: u16, item: &T) -> Line<'static> {
        let style = (self.style)(item);
        self.join_cells(total_width, |index, width| self.cells[index](item, width, style))
    }

    /// Joins cells into a line, padding or truncating each to the width of its column.
    fn join_cells(&self, total_width: u16, cell: impl Fn(usize, usize) -> Text<'static>) -> Line<'static> {
        let mut spans: Vec<Span> = Vec::new();
        for Placement { index, width, is_indented } in place(&self.specs, total_width) {
            let Text { style, lines, .. } = cell(index, width.into());
            let line = line::truncate(lines.into_iter().next().unwrap_or_default(), width.into());
            let style = style.patch(line.style);

            let padding = usize::from(width).saturating_sub(line.width());
            let before = if self.specs[index].alignment == Alignment::Right { padding } else { 0 };
            let after = padding - before;
            spans.push(Span::raw(" ".repeat(before + usize::from(!spans.is_empty()) + usize::from(is_indented))));
            spans.extend(line.spans.into_iter().map(|span| Span::styled(span.content, style.patch(span.style))));
            spans.push(Span::raw(" ".repeat(after)));
        }
        Line::from(spans)
    }

    /// Draws rows of a pane below the column titles, with a pointer at the selected one.
    pub(crate) fn draw(&self, canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, rows: Vec<(Row, T)>) {
        let theme = scene.theme;
        let placements = place(&self.specs, area.width.saturating_sub(2));
        let [pointer_area, table_area] = Layout::horizontal([Constraint::Length(1), Constraint::Fill(1)]).areas(area);
        let title = |placement: &Placement| {
            let title = text::truncate(&self.specs[placement.index].title, placement.width.into());
            self.align(title.into_owned().into(), placement)
        };
        let header = widgets::Row::new(placements.iter().map(title)).style(theme.quiet);

        // The pointer column starts with an empty line, to skip the row of column titles.
        let mut pointer_lines = vec![Line::default()];
        let mut table_rows = Vec::with_capacity(rows.len());
        for (row, item) in rows {
            let style = (self.style)(&item);
            let cell = |placement: &Placement| {
                self.align(self.cells[placement.index](&item, placement.width.into(), style), placement)
            };
            let mut cells: Vec<Text> = placements.iter().map(cell).collect();
            let height = to_u16(cells.iter().map(Text::height).max().unwrap_or(1).max(1));

            let offset = to_u16(pointer_lines.len() - 1);
            let y = area.y.saturating_add(1).saturating_add(offset);
            let row_area = Rect { y, height, ..area }.intersection(area);
            canvas.add_click_target(row_area, ClickTarget::Row(pane, row, Some(offset)));

            let selection = frame::selection_style(scene, pane, row);
            pointer_lines.push(Line::styled(if selection.is_some() { POINTER } else { " " }, theme.strong_accent));
            pointer_lines.extend((1..height).map(|_| Line::default()));
            if selection == Some(theme.selected) {
                // The selection uses reverse video, which would turn differently colored cells into stripes.
                cells = cells.into_iter().map(without_colors).collect();
            }
            table_rows.push(widgets::Row::new(cells).height(height).style(selection.unwrap_or_default()));
        }

        canvas.write_lines(pointer_area, pointer_lines);
        let constraints =
            placements.iter().map(|placement| Constraint::Length(placement.width + u16::from(placement.is_indented)));
        canvas.render_widget(Table::new(table_rows, constraints).column_spacing(1).header(header), table_area);
    }

    fn align(&self, mut cell: Text<'static>, placement: &Placement) -> Text<'static> {
        let alignment = self.specs[placement.index].alignment;
        if placement.is_indented && alignment == Alignment::Left {
            for line in &mut cell.lines {
                line.spans.insert(0, Span::raw(" "));
            }
        }
        cell.alignment(alignment)
    }
}

fn without_colors(mut cell: Text<'static>) -> Text<'static> {
    cell.style = Style::new();
    for line in &mut cell.lines {
        line.style = Style::new();
        for span in &mut line.spans {
            span.style = Style::new();
        }
    }
    cell
}

#[cfg(test)]
mod tests {
    use super::*;

    fn columns() -> Vec<Column> {
        Columns::<()>::new()
            .with(Column::text("status").expendability(1).width(9), |(), _| "")
            .with(Column::text("peer").width(6).up_to(10), |(), _| "")
            .with(Column::text("agent").expendability(2).width(8).fill(), |(), _| "")
            .specs
    }

    #[test]
    fn least_important_column_is_left_out_first() {
        assert_eq!(fit(&columns(), 30), [9, 10, 9]);
        assert_eq!(fit(&columns(), 24), [9, 10, 0], "6 + 1 + 9 + 1 + 8 would be 25");
        assert_eq!(fit(&columns(), 15), [0, 10, 0]);
        assert_eq!(fit(&columns(), 3), [0, 3, 0], "the first column is always shown");
        assert_eq!(fit(&columns(), 0), [0, 0, 0]);
    }

    #[test]
    fn columns_with_blanks_never_exceed_width() {
        for total_width in 0..100 {
            let widths = fit(&columns(), total_width);
            let visible_columns = widths.iter().filter(|width| **width > 0).count();
            let used =
                widths.iter().sum::<u16>() + u16::try_from(visible_columns.saturating_sub(1)).expect("three at most");
            assert!(used <= total_width, "{used} of {total_width}");
        }
    }
}
