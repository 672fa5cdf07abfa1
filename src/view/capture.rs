//! Renders the screen for a file: as text, or as an SVG picture.

use ratatui::{
    Frame, Terminal,
    backend::TestBackend,
    buffer::{Buffer, Cell},
    layout::Rect,
    text::Line,
};

use super::{Palette, Scene, Theme, ascii, canvas::Canvas, draw, lookup, map, svg};
use kadscope_engine::command::Drawing;

/// The most lines of a picture without the screen around it.
const LINES: u16 = 32;

/// Renders the screen as it would look in a window of this size.
pub fn capture(scene: &Scene, drawing: Drawing, width: u16, height: u16) -> String {
    let buffer = |scene: &Scene, is_alone: bool| {
        if !is_alone {
            return drawn(width, height, |frame| _ = draw(frame, scene));
        }
        let mut picture = cut_out(width, |canvas, area| {
            let legend = draw_picture(canvas, Rect { height: area.height - 1, ..area }, scene);
            canvas.render_widget(legend, Rect { y: area.height - 1, height: 1, ..area });
        });
        ascii::replace(&mut picture, scene.theme.charset);
        picture
    };
    match drawing {
        Drawing::Text { is_alone } => lines(&buffer(scene, is_alone)),
        Drawing::Svg { is_light, is_alone } => {
            let palette = if is_light || scene.theme.is_light() { Palette::LIGHT } else { Palette::DARK };
            svg::of(&buffer(&Scene { theme: &Theme::color(), ..*scene }, is_alone), &palette)
        }
    }
}

fn lines(buffer: &Buffer) -> String {
    let mut text = String::new();
    for row in buffer.content.chunks(usize::from(buffer.area.width.max(1))) {
        let line: String = row.iter().map(Cell::symbol).collect();
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

fn drawn(width: u16, height: u16, draw: impl FnOnce(&mut Frame)) -> Buffer {
    let Ok(mut terminal) = Terminal::new(TestBackend::new(width, height));
    let Ok(frame) = terminal.draw(draw);
    frame.buffer.clone()
}

/// Draws only the picture of the followed lookup, or else of the routing table. Returns its legend.
pub(super) fn draw_picture(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Line<'static> {
    match scene.ui.followed(scene.state) {
        Some(query) => lookup::draw_picture(canvas, area, scene, query),
        None => map::draw_table(canvas, area, scene),
    }
}

/// Returns what is drawn in this many columns, without the empty room to its right and below it. Of several empty lines in a
/// row, also within a frame, one stays.
pub(super) fn cut_out(width: u16, draw: impl FnOnce(&mut Canvas, Rect)) -> Buffer {
    let whole = drawn(width, LINES, |frame| draw(&mut Canvas::new(frame), Rect::new(0, 0, width, LINES)));
    let end = |row: &[Cell]| {
        let last = row.iter().rposition(|cell| !cell.symbol().trim().is_empty());
        last.map_or(0, |last| row.len().min(last + super::text::width(row[last].symbol())))
    };
    let is_empty = |row: &[Cell]| row.iter().all(|cell| matches!(cell.symbol(), " " | "│" | "┃"));
    let mut rows: Vec<&[Cell]> = whole.content.chunks(usize::from(width.max(1))).collect();
    rows.dedup_by(|row, above| is_empty(row) && is_empty(above));
    rows.pop_if(|row| end(row) == 0);
    let columns = rows.iter().map(|row| end(row)).max().unwrap_or(0);
    let area = Rect::new(0, 0, columns.try_into().unwrap_or(width), rows.len().try_into().unwrap_or(LINES));
    Buffer { area, content: rows.iter().flat_map(|row| &row[..columns]).cloned().collect() }
}
