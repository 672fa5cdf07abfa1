//! The frame around a pane: its title, focus, legend and scroll hints, and the text of an empty pane.

use ratatui::{
    layout::{Margin, Rect},
    style::{Color, Modifier, Style},
    text::{Line, Span},
    widgets::{Block, BorderType},
};

use super::{
    Scene,
    canvas::Canvas,
    line::{self, Part, part},
    list::{self, RowWindow},
    text,
};
use crate::ui::{ClickTarget, Pane, Row, Rows};

/// Below this height, a pane has no frame, since the rows matter more.
const LEAST: u16 = 5;
/// Columns of the lower border that a legend leaves free.
const MORE: usize = 14;

/// Returns whether keys move the selection in this pane.
pub(super) fn has_focus(scene: &Scene, pane: Pane) -> bool {
    !scene.ui.focus.is_at_prompt() && scene.ui.pane == pane && scene.ui.pages.is_empty()
}

/// Returns the line in which the selected row of this pane was clicked, if it was.
pub(super) fn clicked_line(scene: &Scene, pane: Pane) -> Option<u16> {
    scene.ui.line.filter(|_| scene.ui.pane == pane)
}

/// Returns the text that rows of this pane must contain, if a filter is set.
pub(super) fn filter<'a>(scene: &Scene<'a>, pane: Pane) -> Option<&'a str> {
    Some(scene.ui.filter_of(pane)).filter(|filter| !filter.is_empty())
}

/// Returns the style of a row of this pane, if it is selected. An open bucket is, too, besides one of its peers.
pub(super) fn selection(scene: &Scene, pane: Pane, row: Row) -> Option<Style> {
    let Scene { ui, theme, .. } = *scene;
    let is_selected = ui.selected.get(&pane) == Some(&row);
    let is_open = pane == Pane::Buckets && ui.open_bucket.map(Row::Bucket) == Some(row);
    let style = if is_selected && has_focus(scene, pane) { theme.selected } else { theme.kept };
    (ui.pages.is_empty() && (is_selected || is_open)).then_some(style)
}

/// Returns the rows that fit into an area below the column titles.
pub(super) fn visible<T>(scene: &Scene, pane: Pane, area: Rect, rows: Rows<T>) -> RowWindow<(Row, T)> {
    let selected = scene.ui.selected.get(&pane);
    let line = clicked_line(scene, pane).filter(|_| rows.at.as_ref().map(|(row, _)| row) == selected);
    let height = usize::from(area.height.saturating_sub(1));
    list::window(rows.above, rows.at, rows.below, (height, line), |_| 1)
}

/// Draws the frame of a pane, and returns the area within it. At the end of the guided tour, a sentence says what is in it.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane, mut title: Vec<Part>) -> Rect {
    if let Some(filter) = filter(scene, pane) {
        title.insert(1.min(title.len()), part(1, format!("/{}", text::clean(filter)), scene.theme.mark));
    }
    canvas.mark(area, ClickTarget::Pane(pane));
    let inside = boxed(canvas, area, scene, has_focus(scene, pane), title);
    let about = match pane {
        Pane::Peers if scene.ui.introduces_panes() => {
            "The nodes that you know: a few far away, and nearly all that are close."
        }
        Pane::Buckets if scene.ui.introduces_panes() => "Those of them that you ask first. Each row has few places.",
        _ => return inside, // the queries have the last caption
    };
    let taken = say(canvas, inside, scene.theme.strong, about);
    Rect { y: inside.y + taken, height: inside.height - taken, ..inside }
}

/// Draws a frame, unless there is too little room for one, and returns the area within it.
pub(super) fn boxed(canvas: &mut Canvas, area: Rect, scene: &Scene, focused: bool, title: Vec<Part>) -> Rect {
    if area.height < LEAST {
        return area;
    }
    let (kind, style) =
        if focused { (BorderType::Thick, scene.theme.focus) } else { (BorderType::Plain, scene.theme.quiet) };
    let mut line = line::fit(title, " · ", usize::from(area.width).saturating_sub(6));
    line.spans.insert(0, if focused { Span::styled(" ▶ ", scene.theme.focus) } else { Span::raw(" ") });
    line.spans.push(Span::raw(" "));
    let block = Block::bordered().border_type(kind).border_style(style);
    let block = block.title_style(Style::new().remove_modifier(Modifier::DIM)).title(line);
    let inside = block.inner(area);
    canvas.render_widget(block, area);
    inside
}

/// Writes into the lower border of a frame: at the left a legend, at the right whether there are more rows.
pub(super) fn foot(canvas: &mut Canvas, area: Rect, scene: &Scene, legend: Line, [above, below]: [bool; 2]) {
    if area.height < LEAST || area.width < 20 {
        return;
    }
    let more = match (above, below) {
        (false, false) => "",
        (true, false) => " ↑ more ",
        (false, true) => " ↓ more ",
        (true, true) => " ↑↓ more ",
    };
    let more = Line::styled(more, scene.theme.quiet);
    let y = area.bottom() - 1;
    let width = |line: &Line| u16::try_from(line.width()).unwrap_or(u16::MAX);
    let right = Rect { x: area.right().saturating_sub(width(&more) + 2), y, width: width(&more), height: 1 };
    let room = right.x.saturating_sub(area.x + 3);
    let left = Rect { x: area.x + 2, y, width: width(&legend).min(room), height: 1 };
    canvas.render_widget(legend, left);
    canvas.render_widget(more, right);
}

/// Returns the meaning of marks as a legend, each mark in its style: as many as fit into a frame of this width.
pub(super) fn legend(scene: &Scene, width: u16, entries: &[(&'static str, Style, &str)]) -> Line<'static> {
    let mut spans: Vec<Span> = Vec::new();
    for (mark, style, words) in entries {
        let style = Style::new().fg(Color::Reset).remove_modifier(Modifier::DIM).patch(*style); // not that of the border
        let entry = [Span::styled(format!(" {mark} "), style), Span::styled(format!("{words} "), scene.theme.quiet)];
        let used: usize = spans.iter().chain(&entry).map(Span::width).sum();
        if used + MORE > usize::from(width) {
            break;
        }
        spans.extend(entry);
    }
    Line::from(spans)
}

/// Writes that the filter passes no row. `is_part` tells that only those around the selected one were checked.
pub(super) fn say_unmatched(canvas: &mut Canvas, area: Rect, scene: &Scene, what: &str, is_part: bool) {
    let among = if is_part { " in the rows around the selected one" } else { "" };
    let filter = text::clean(&scene.ui.filter);
    let words = format!("No {what}{among} matches “{filter}”. Press Esc to clear the filter.");
    say(canvas, area, scene.theme.quiet, &words);
}

/// Writes a text, such as why a pane is empty. Returns the number of its lines.
pub(super) fn say(canvas: &mut Canvas, area: Rect, style: Style, words: &str) -> u16 {
    let area = area.inner(Margin::new(1.min(area.width / 4), 0));
    let lines = text::wrap_to(words, area.width.into(), area.height.into());
    let taken = u16::try_from(lines.len()).unwrap_or(u16::MAX);
    let lines = lines.into_iter().map(|line| Line::styled(line, style)).collect::<Vec<_>>();
    canvas.write(area, lines);
    taken
}
