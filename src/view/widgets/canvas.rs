//! The drawing surface: a ratatui frame that also collects click targets.

use ratatui::{
    Frame, Terminal,
    backend::TestBackend,
    buffer::{Buffer, Cell},
    layout::{Position, Rect},
    style::Style,
    text::{Line, Span},
    widgets::{Paragraph, Widget},
};

use super::{figure::Figure, layout::Layout};
use crate::{
    ui::{ChartStatus, ClickTarget, PagePlace, ScrollOffsets},
    view::Theme,
};

/// What the event loop needs to know about a frame after drawing it.
#[derive(Clone, PartialEq, Eq, Debug, Default)]
pub struct FrameInfo {
    /// How far the open page can be scrolled, in lines. The length of a page is only known once it is drawn.
    pub max_scroll: u16,
    pub page_place: Option<PagePlace>,
    /// How far the mouse wheel can scroll each area other than the page, such as the notices.
    pub scroll_limits: ScrollOffsets,
    /// The clickable areas, in drawing order. If two overlap, the later one gets the click.
    pub click_targets: Vec<(Rect, ClickTarget)>,
    /// Whether the frame has a spinner, and must be drawn again soon even if no event arrives.
    pub is_animated: bool,
    /// Whether the window is so small that the panes are tabs.
    pub has_tabs: bool,
    pub figure: Figure,
    pub chart: ChartStatus,
}

impl FrameInfo {
    pub fn click_target_at(&self, column: u16, row: u16) -> Option<&ClickTarget> {
        let position = Position::new(column, row);
        self.click_targets.iter().rev().find(|(area, _)| area.contains(position)).map(|(_, target)| target)
    }
}

#[derive(Clone, Debug)]
pub(crate) struct LegendEntry {
    pub(super) glyph: Span<'static>,
    pub(super) meaning: String,
    /// A shorter wording of `meaning`, which is used if the whole legend does not fit otherwise.
    pub(super) short_meaning: String,
}

pub(crate) struct Canvas<'a, 'b> {
    pub(crate) frame: &'a mut Frame<'b>,
    pub(crate) layout: Layout,
    pub(crate) drawn: FrameInfo,
    /// The number of rows that the body has now, but would lose if the console had to show a long result. The map does
    /// not count on these rows when it chooses its layout.
    pub(crate) rows_for_long_result: u16,
    /// Whether a picture had too few rows for its essential content. In the `CaptionColumn` arrangement, the user is
    /// then asked to make the window taller.
    pub(crate) lacks_rows: bool,
    /// Whether the header has shown this node's address, so that the Peers pane need not.
    pub(crate) has_own_address: bool,
    /// The legend entries of the glyphs drawn so far, each with the area of its pane. The `?` overlay lists them.
    pub(crate) glyphs: Vec<(Rect, LegendEntry)>,
}

impl<'a, 'b> Canvas<'a, 'b> {
    pub(crate) fn new(frame: &'a mut Frame<'b>, layout: Layout) -> Self {
        Self {
            frame,
            layout,
            drawn: FrameInfo::default(),
            rows_for_long_result: 0,
            lacks_rows: false,
            has_own_address: false,
            glyphs: Vec::new(),
        }
    }

    pub(crate) fn render_widget(&mut self, widget: impl Widget, area: Rect) {
        self.frame.render_widget(widget, area);
    }

    pub(crate) fn write_lines(&mut self, area: Rect, lines: Vec<Line>) {
        self.render_widget(Paragraph::new(lines), area);
    }

    /// Writes lines at the top of an area, and returns the area below them.
    pub(crate) fn write_above(&mut self, area: Rect, lines: Vec<Line>) -> Rect {
        let (top, rest) = split_top(area, to_u16(lines.len()));
        self.write_lines(top, lines);
        rest
    }

    /// Writes spans on one line, starting at (`x`, `y`) and replacing the existing styles. Nothing is written outside
    /// of `clip`.
    ///
    /// Returns the area of the text.
    pub(crate) fn print(&mut self, clip: Rect, x: u16, y: u16, spans: &[Span]) -> Rect {
        let clip = clip.intersection(self.frame.area());
        let mut end = x;
        if clip.contains(Position::new(x, y)) {
            for span in spans {
                let room = usize::from(clip.right() - end);
                let style = Style::reset().patch(span.style);
                (end, _) = self.frame.buffer_mut().set_stringn(end, y, &span.content, room, style);
            }
        }
        Rect::new(x, y, end - x, 1)
    }

    /// Gives all cells in an area the same style, discarding their colors. If the colors were kept, a highlight in
    /// reverse video would turn them into a striped background.
    pub(crate) fn replace_style(&mut self, area: Rect, style: Style) {
        self.frame.buffer_mut().set_style(area, Style::reset().patch(style));
    }

    /// Turns everything in an area into secondary text, which is less prominent but still readable.
    pub(crate) fn dim(&mut self, area: Rect, theme: &Theme) {
        let area = area.intersection(self.frame.area());
        let buffer = self.frame.buffer_mut();
        for position in area.positions() {
            let cell = &mut buffer[position];
            if Some(cell.fg) != theme.frame.fg || theme.frame == theme.quiet {
                cell.set_style(Style::reset().patch(theme.quiet));
            }
        }
    }

    /// Adds a click target on top of the earlier ones.
    pub(crate) fn add_click_target(&mut self, area: Rect, target: ClickTarget) {
        self.drawn.click_targets.push((area, target));
    }
}

/// Converts a length to screen coordinates, saturating at their maximum.
pub(crate) fn to_u16(length: usize) -> u16 {
    u16::try_from(length).unwrap_or(u16::MAX)
}

/// Splits an area into its first `height` lines and the rest.
pub(crate) fn split_top(area: Rect, height: u16) -> (Rect, Rect) {
    let height = height.min(area.height);
    let top = Rect { height, ..area };
    let rest = Rect { y: area.y + height, height: area.height - height, ..area };
    (top, rest)
}

/// Splits an area into its first `width` columns and the rest.
pub(crate) fn split_left(area: Rect, width: u16) -> (Rect, Rect) {
    let width = width.min(area.width);
    let left = Rect { width, ..area };
    let rest = Rect { x: area.x + width, width: area.width - width, ..area };
    (left, rest)
}

/// Returns an area without its first and last column.
pub(crate) fn padded(area: Rect) -> Rect {
    if area.width < 4 { area } else { Rect { x: area.x + 1, width: area.width - 2, ..area } }
}

pub(crate) fn render(width: u16, height: u16, draw: impl FnOnce(&mut Frame)) -> Buffer {
    let Ok(mut terminal) = Terminal::new(TestBackend::new(width, height));
    let Ok(frame) = terminal.draw(draw);
    frame.buffer.clone()
}

/// Renders a drawing as lines, so that it can be scrolled as a part of a page.
pub(crate) fn render_lines(width: u16, height: u16, draw: impl FnOnce(&mut Canvas, Rect)) -> Vec<Line<'static>> {
    let area = Rect::new(0, 0, width, height);
    let buffer = render(width, height, |frame| draw(&mut Canvas::new(frame, Layout::for_figure(area)), area));
    let to_span = |cell: &Cell| Span::styled(cell.symbol().to_owned(), cell.style());
    buffer
        .content
        .chunks(usize::from(width.max(1)))
        .map(|row| visible_cells(row).into_iter().map(to_span).collect())
        .collect()
}

/// Returns the cells of a row, without those that a wide character covers.
pub(crate) fn visible_cells(row: &[Cell]) -> Vec<&Cell> {
    let mut cells = Vec::new();
    let mut column = 0;
    while let Some(cell) = row.get(column) {
        cells.push(cell);
        column += Span::raw(cell.symbol()).width().max(1);
    }
    cells
}
