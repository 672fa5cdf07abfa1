//! What all panes have in common: the frame with its title and legend, the selection, and messages in place of rows.

use std::borrow::Cow;

use ratatui::{
    layout::Rect,
    style::Style,
    text::{Line, Span},
    widgets::{Block, BorderType},
};

use super::{
    canvas::{Canvas, LegendEntry, padded, to_u16},
    layout::Layout,
    line::{self, Part, part},
    list::{self, Overflow, RowWindow},
    text,
};
use crate::{
    ui::{ClickTarget, Pane, Row, Rows, View},
    view::{Charset, Scene},
};

/// In a small window, a pane that is shorter than this has no frame, which leaves two more rows for its content.
const MIN_FRAMED_HEIGHT: u16 = 5;
const TITLE_SEPARATOR: &str = " · ";

/// The meanings of the glyphs in a pane, most important first.
#[derive(Clone, Default, Debug)]
pub(crate) struct Legend(Vec<LegendEntry>);

impl Legend {
    pub(crate) fn push(&mut self, glyph: &'static str, style: Style, meaning: impl Into<String>) {
        self.push_span(Span::styled(glyph, style), meaning);
    }

    /// Adds an entry, unless the legend already explains this glyph.
    pub(crate) fn push_span(&mut self, glyph: Span<'static>, meaning: impl Into<String>) {
        let meaning = meaning.into();
        self.push_entry(LegendEntry { glyph, short_meaning: meaning.clone(), meaning });
    }

    pub(crate) fn push_entry(&mut self, entry: LegendEntry) {
        if self.0.iter().all(|other| other.glyph.content != entry.glyph.content) {
            self.0.push(entry);
        }
    }

    /// Adds an entry with a long and a short wording.
    pub(crate) fn push_either(&mut self, glyph: impl Into<Cow<'static, str>>, style: Style, [long, short]: [&str; 2]) {
        let glyph = Span::styled(glyph, style);
        self.push_entry(LegendEntry { glyph, meaning: long.to_owned(), short_meaning: short.to_owned() });
    }

    #[must_use]
    pub(crate) fn with(mut self, glyph: &'static str, style: Style, meaning: impl Into<String>) -> Self {
        self.push(glyph, style, meaning);
        self
    }

    /// Keeps the entries whose glyph is somewhere in `area`.
    #[must_use]
    pub(crate) fn drawn_in(mut self, canvas: &mut Canvas, area: Rect) -> Self {
        let buffer = canvas.frame.buffer_mut();
        let cells = || area.positions().filter_map(|position| buffer.cell(position));
        self.0.retain(|entry| cells().any(|cell| cell.symbol() == entry.glyph.content));
        self
    }

    /// Registers the entries as the glyphs of `area`, so that the `?` overlay can list them. Entries whose glyph is a
    /// word or a keyboard shortcut, such as `;`, are skipped.
    pub(crate) fn register(&self, canvas: &mut Canvas, area: Rect) {
        let is_word = |glyph: &Span| glyph.content.contains(|c: char| c.is_ascii_alphabetic() || c == ';');
        let entries = self.0.iter().filter(|entry| !is_word(&entry.glyph));
        canvas.glyphs.extend(entries.map(|entry| (area, entry.clone())));
    }

    /// Replaces each meaning with its short wording.
    #[must_use]
    pub(crate) fn shortened(mut self) -> Self {
        for entry in &mut self.0 {
            entry.meaning.clone_from(&entry.short_meaning);
        }
        self
    }

    /// Appends the entries of `other` whose glyphs are new.
    #[must_use]
    pub(crate) fn merged(mut self, other: Self) -> Self {
        for entry in other.0 {
            self.push_entry(entry);
        }
        self
    }

    /// Moves the entry of a glyph to the end, where it is left out first.
    #[must_use]
    pub(crate) fn ending_with(mut self, glyph: char) -> Self {
        self.0.sort_by_key(|entry| entry.glyph.content.starts_with(glyph));
        self
    }

    /// Returns each glyph with its meaning.
    pub(crate) fn entries(&self) -> impl Iterator<Item = (&Span<'static>, &str)> {
        self.0.iter().map(|entry| (&entry.glyph, entry.meaning.as_str()))
    }

    /// Returns a line with as many entries as fit into `width` columns, using the short meanings if necessary. An
    /// ellipsis stands for omitted entries, which the `?` overlay still lists.
    pub(crate) fn to_line(&self, scene: &Scene, width: usize) -> Line<'static> {
        // In ASCII, `…` would be replaced with a single period, which would look like one of the glyphs.
        let ellipsis = if scene.theme.charset == Charset::Unicode { " … " } else { " ... " };

        let entry_width = |glyph: &Span, meaning: &str| glyph.width() + text::width(meaning) + 3;
        let is_short = self.0.iter().map(|entry| entry_width(&entry.glyph, &entry.meaning)).sum::<usize>() > width;

        let mut line = Line::default();
        for (index, entry) in self.0.iter().enumerate() {
            let meaning = if is_short { &entry.short_meaning } else { &entry.meaning };
            let reserved = if index + 1 < self.0.len() { text::width(ellipsis.trim()) } else { 0 };
            if line.width() + entry_width(&entry.glyph, meaning) + reserved > width {
                if !line.spans.is_empty() {
                    let has_room = line.width() + text::width(ellipsis) <= width;
                    line.push_span(Span::styled(if has_room { ellipsis } else { ellipsis.trim() }, scene.theme.quiet));
                }
                break;
            }
            line.spans.extend([
                Span::raw(" "),
                entry.glyph.clone(),
                Span::styled(format!(" {meaning} "), scene.theme.quiet),
            ]);
        }
        line
    }
}

/// Returns whether the arrow keys move the selection in this pane.
pub(crate) fn has_focus(scene: &Scene, pane: Pane) -> bool {
    !scene.ui.focus().is_at_prompt() && scene.ui.pane() == pane && scene.ui.top_page().is_none()
}

/// Returns the line of the pane at which the user clicked the selected row, if it was selected with the mouse. Lists
/// keep the row on that line, so that it does not move away from the mouse pointer.
pub(crate) fn clicked_line(scene: &Scene, pane: Pane) -> Option<u16> {
    if scene.ui.pane() == pane { scene.ui.clicked_line() } else { None }
}

/// Returns the pane's filter, unless it is empty.
pub(crate) fn filter<'a>(scene: &Scene<'a>, pane: Pane) -> Option<&'a str> {
    Some(scene.ui.filter_for(pane)).filter(|filter| !filter.is_empty())
}

/// Returns the style that highlights a row, or `None` if the row is not selected or a page is open.
///
/// A bucket that has been opened to list its peers stays highlighted while one of those peers is selected.
pub(crate) fn selection_style(scene: &Scene, pane: Pane, row: Row) -> Option<Style> {
    let Scene { ui, theme, .. } = *scene;
    let is_selected = ui.selected_row(pane) == Some(row);
    let is_open_bucket = pane == Pane::Buckets && ui.open_bucket().map(Row::Bucket) == Some(row);
    if ui.top_page().is_some() {
        None
    } else if is_selected && has_focus(scene, pane) {
        Some(theme.selected)
    } else if is_selected || is_open_bucket {
        Some(theme.selected_unfocused)
    } else {
        None
    }
}

/// Returns the rows that fit into an area below a line of column titles.
pub(crate) fn visible_rows<T>(scene: &Scene, pane: Pane, area: Rect, rows: Rows<T>) -> RowWindow<(Row, T)> {
    let is_at_selection = rows.current.as_ref().map(|(row, _)| *row) == scene.ui.selected_row(pane);
    let line = if is_at_selection { clicked_line(scene, pane) } else { None };
    let height = usize::from(area.height.saturating_sub(1));
    list::window(rows.above, rows.current, rows.below, (height, line), |_| 1)
}

/// Draws the frame of a pane, and returns the area inside. The pane's function key is put in front of the title.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, mut title: Vec<Part>) -> Rect {
    if let Some(filter) = filter(scene, pane) {
        title.insert(title.len().min(1), part(1, format!("/{}", text::escape(filter)), scene.theme.active));
    }
    canvas.add_click_target(area, ClickTarget::Pane(pane));

    if !scene.hides.controls
        && let Some(name) = title.first_mut()
    {
        let view = View::Pane(pane);
        name.spans.insert(0, Span::styled(format!("F{} ", view.function_key()), scene.theme.strong_accent));
        if is_framed(canvas.layout, area) {
            let name_area = Rect { x: area.x + 2, width: to_u16(name.width()), height: 1, ..area };
            canvas.add_click_target(name_area.intersection(area), ClickTarget::View(view));
        }
    }
    draw_frame(canvas, area, scene, has_focus(scene, pane).into(), title)
}

/// Returns whether a pane that is `width` columns wide has room for its function key and all `parts` of a title.
pub(crate) fn fits_title(width: u16, parts: impl Iterator<Item = Part>) -> bool {
    let separator = text::width(TITLE_SEPARATOR);
    let used = "F2 ".len() + parts.map(|part| part.width() + separator).sum::<usize>();
    used <= title_width(width) + separator
}

/// Returns the width available for a title in a frame's top border: all but the corners and a space on each side.
fn title_width(frame_width: u16) -> usize {
    usize::from(frame_width).saturating_sub(4)
}

/// Whether a frame has the keyboard focus.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Emphasis {
    Normal,
    Focused,
}

impl From<bool> for Emphasis {
    fn from(has_focus: bool) -> Self {
        if has_focus { Self::Focused } else { Self::Normal }
    }
}

pub(crate) fn is_framed(layout: Layout, area: Rect) -> bool {
    let min_height = if layout.frames_everything() { 2 } else { MIN_FRAMED_HEIGHT };
    area.height >= min_height
}

/// Returns what the frame of a pane leaves of its `area`.
pub(crate) fn inside(layout: Layout, area: Rect) -> Rect {
    if is_framed(layout, area) { Block::bordered().inner(area) } else { area }
}

/// Draws a frame with a title, unless the window is too small for one, and returns the area inside.
pub(crate) fn draw_frame(canvas: &mut Canvas, area: Rect, scene: &Scene, emphasis: Emphasis, title: Vec<Part>) -> Rect {
    if !is_framed(canvas.layout, area) {
        return area;
    }
    let theme = scene.theme;
    let (border_type, style) = match emphasis {
        Emphasis::Normal => (BorderType::Rounded, theme.frame),
        Emphasis::Focused if theme.has_color => (BorderType::Rounded, theme.accent),
        Emphasis::Focused => (BorderType::Thick, theme.accent),
    };
    let block = Block::bordered().border_type(border_type).border_style(style);
    let inside = block.inner(area);
    canvas.render_widget(block, area);

    let title = line::fit(title, &Span::styled(TITLE_SEPARATOR, theme.quiet), title_width(area.width));
    print_on_border(canvas, area, area.x + 1, area.y, title.spans);
    inside
}

/// Writes text with a blank on each side into the top or bottom border of a frame.
pub(crate) fn print_on_border(canvas: &mut Canvas, frame: Rect, x: u16, y: u16, mut spans: Vec<Span>) {
    spans.insert(0, Span::raw(" "));
    spans.push(Span::raw(" "));
    canvas.print(padded(frame), x, y, &spans);
}

/// Writes text into the bottom border of a frame, and erases the rest of any legend that it covers.
pub(crate) fn replace_legend(canvas: &mut Canvas, frame: Rect, spans: Vec<Span>) {
    let y = frame.bottom() - 1;
    let end = frame.x + 3 + to_u16(spans.iter().map(Span::width).sum());
    print_on_border(canvas, frame, frame.x + 1, y, spans);

    let buffer = canvas.frame.buffer_mut();
    let Some(mut rule) = buffer.cell((frame.x, y)).cloned() else { return };
    rule.set_symbol(if rule.symbol() == "┗" { "━" } else { "─" });
    for x in end..padded(frame).right() {
        // A single rule can be one of the legend's glyphs.
        if buffer[(x, y)] == rule && buffer[(x + 1, y)] == rule {
            break;
        }
        buffer[(x, y)] = rule.clone();
    }
}

/// Writes a legend and a scroll hint into the bottom border of a frame.
pub(crate) fn draw_legend(canvas: &mut Canvas, area: Rect, scene: &Scene, legend: &Legend, overflow: Overflow) {
    legend.register(canvas, area);
    draw_statistics(canvas, area, scene, legend, overflow);
}

/// Like [`draw_legend`], but does not add the entries to the `?` overlay. This suits counts and other statistics.
pub(crate) fn draw_statistics(canvas: &mut Canvas, area: Rect, scene: &Scene, legend: &Legend, overflow: Overflow) {
    if !is_framed(canvas.layout, area) || area.width < 20 {
        return;
    }
    let border = padded(area);
    let y = area.bottom() - 1;
    let hint = if scene.hides.controls { overflow.omission_note() } else { overflow.hint() };
    let hint = hint.map_or_default(|hint| format!(" {hint} "));
    let hint_x = border.right().saturating_sub(to_u16(text::width(&hint)));

    let legend = legend.to_line(scene, hint_x.saturating_sub(border.x).into());
    canvas.print(border, border.x, y, &legend.spans);
    canvas.print(border, hint_x, y, &[Span::styled(hint, scene.theme.quiet)]);
}

/// Draws a horizontal rule with an optional title in the first line of `area`. If `area` is inside a frame, the rule is
/// connected to the side borders with `├` and `┤`.
pub(crate) fn draw_divider(canvas: &mut Canvas, area: Rect, scene: &Scene, title: Vec<Span>) {
    if area.is_empty() {
        return;
    }
    let rule = Span::styled("─".repeat(area.width.into()), scene.theme.frame);
    canvas.print(area, area.x, area.y, &[rule]);

    let buffer = canvas.frame.buffer_mut();
    for (x, light, heavy) in [(area.x.wrapping_sub(1), "├", "┠"), (area.right(), "┤", "┨")] {
        let Some(cell) = buffer.cell_mut((x, area.y)) else { continue };
        let junction = match cell.symbol() {
            "│" => light,
            "┃" => heavy,
            _ => continue,
        };
        cell.set_symbol(junction);
    }
    if !title.is_empty() {
        let frame = Rect { x: area.x.saturating_sub(1), width: area.width + 2, ..area };
        print_on_border(canvas, frame, frame.x + 1, area.y, title);
    }
}

/// Writes a note into the right end of the divider in the first line of `area`.
pub(crate) fn draw_note_on_divider(canvas: &mut Canvas, area: Rect, scene: &Scene, note: &str) {
    if !note.is_empty() {
        let note = format!(" {} ", text::truncate(note, area.width.saturating_sub(2).into()));
        let x = area.right().saturating_sub(to_u16(text::width(&note)));
        canvas.print(area, x, area.y, &[Span::styled(note, scene.theme.quiet)]);
    }
}

/// How much of a list a filter has searched.
#[derive(Clone, Copy, PartialEq, Eq, Debug)]
pub(crate) enum Searched {
    All,
    /// Only the rows near the selection, because the list is too long to search on every redraw.
    AroundSelection,
}

impl Searched {
    pub(crate) fn new(rows: usize, limit: usize) -> Self {
        if rows > limit { Self::AroundSelection } else { Self::All }
    }
}

/// Draws the message that no row matches the filter. `noun` says what a row is, such as "peer".
pub(crate) fn draw_no_match(canvas: &mut Canvas, area: Rect, scene: &Scene, noun: &str, searched: Searched) {
    let scope = match searched {
        Searched::All => "",
        Searched::AroundSelection => " near the selected row",
    };
    let filter = text::escape(scene.ui.filter());
    let message = format!("No {noun}{scope} matches “{filter}”. Press Esc to clear the filter.");
    draw_message(canvas, area, scene.theme.quiet, &message);
}

/// Writes a wrapped message, such as the reason why a pane is empty. Returns the number of its lines.
pub(crate) fn draw_message(canvas: &mut Canvas, area: Rect, style: Style, message: &str) -> u16 {
    let area = padded(area);
    let lines = text::wrap_limited(message, area.width.into(), area.height.into());
    let height = to_u16(lines.len());
    canvas.write_lines(area, lines.into_iter().map(|line| Line::styled(line, style)).collect());
    height
}
