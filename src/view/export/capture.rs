//! Renders the screen, or one part of it, without a terminal: as text or as SVG.

use ratatui::{
    buffer::{Buffer, Cell},
    layout::{Rect, Size},
};

use super::svg;
use crate::{
    ui::{Pane, lists::node_list::NodesView},
    view::{
        Palette, Scene, Theme, choose_figure,
        diagrams::{lookup, map},
        draw,
        panes::queries::chart::Chart,
        widgets::{
            ascii,
            canvas::{Canvas, render, split_top, to_u16, visible_cells},
            figure::LessonFigure,
            frame::Legend,
            layout::Layout,
            text,
        },
    },
};
use kadscope_engine::command::ScreenFormat;

/// The height at which a diagram and its legend are drawn when captured on their own. Unused rows are cropped.
const FIGURE_HEIGHT: u16 = 32;
/// The height of a captured map or figure. It is less than `FIGURE_HEIGHT`, because the map fills whatever height it
/// gets and leaves nothing to crop.
const MAP_HEIGHT: u16 = 20;

/// Renders the whole screen, or only its diagram, at the given terminal size.
pub fn capture(scene: &Scene, drawing: ScreenFormat, width: u16, height: u16) -> String {
    let render_screen = |scene: &Scene| render(width, height, |frame| _ = draw(frame, scene));
    match drawing {
        ScreenFormat::Text { diagram_only } => {
            let scene = &Scene { is_text_capture: true, ..*scene };
            to_text(&if diagram_only { render_figure(scene, width, height) } else { render_screen(scene) })
        }
        ScreenFormat::Svg { is_light, diagram_only } => {
            let palette = if is_light || scene.theme.is_light() { Palette::LIGHT } else { Palette::DARK };
            let scene = &Scene { theme: &Theme::color(), ..*scene };
            svg::render_svg(
                &if diagram_only { render_figure(scene, width, height) } else { render_screen(scene) },
                &palette,
            )
        }
    }
}

/// Renders the diagram that a screen of this size shows.
fn render_figure(scene: &Scene, width: u16, height: u16) -> Buffer {
    let ui = scene.ui;
    let shows_chart = choose_figure(scene, Size::new(width, height)).is_chart();
    let shows_map = ui.top_page().is_none() && ui.pane() == Pane::Nodes && ui.nodes_view() == NodesView::Map;

    let mut buffer = render_cropped(Size::new(width, FIGURE_HEIGHT), |canvas, area| {
        let (figure, legend_line) = split_top(area, area.height - 1);
        let (compact_area, _) = split_top(figure, MAP_HEIGHT);
        let with_chart = if shows_chart { Chart::below_caption(scene, figure.as_size()) } else { None };
        let scene = with_chart.as_ref().unwrap_or(scene);
        let legend = if shows_map && map::fits(compact_area) {
            map::draw_network(canvas, compact_area, scene)
        } else if let Some(lesson_figure) = LessonFigure::choose(scene, compact_area.as_size()) {
            lesson_figure.draw(canvas, compact_area, scene)
        } else if shows_chart && let Some(chart) = Chart::new(&scene.for_chart(), figure.as_size()) {
            chart.draw(canvas, figure)
        } else {
            draw_lookup_or_map(canvas, figure, scene)
        };
        canvas.render_widget(legend.to_line(scene, width.into()), legend_line);
    });
    ascii::replace(&mut buffer, scene.theme.charset);
    buffer
}

fn to_text(buffer: &Buffer) -> String {
    let mut text = String::new();
    for row in buffer.content.chunks(usize::from(buffer.area.width.max(1))) {
        let line: String = visible_cells(row).into_iter().map(Cell::symbol).collect();
        text.push_str(line.trim_end());
        text.push('\n');
    }
    text
}

/// Draws the lookup diagram of the query that the Queries pane follows, or the map of the routing table if there is no
/// such query. Returns the legend of what was drawn.
pub(crate) fn draw_lookup_or_map(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let (compact_area, _) = split_top(area, MAP_HEIGHT);
    match scene.ui.followed_query(scene.state) {
        Some(query) => lookup::draw_diagram(canvas, area, scene, query),
        None if scene.state.buckets.entry_count() > 0 && map::fits(compact_area) => {
            map::draw_own_table(canvas, compact_area, scene, Pane::Peers)
        }
        None => Legend::default(),
    }
}

/// Renders a drawing without the blank space to its right and below it.
///
/// Several blank lines in a row are reduced to one, even inside a frame.
pub(crate) fn render_cropped(Size { width, height }: Size, draw: impl FnOnce(&mut Canvas, Rect)) -> Buffer {
    let area = Rect::new(0, 0, width, height);
    let buffer = render(width, height, |frame| draw(&mut Canvas::new(frame, Layout::for_figure(area)), area));

    let used_width = |row: &[Cell]| {
        let last = row.iter().rposition(|cell| !cell.symbol().trim().is_empty());
        last.map_or(0, |last| row.len().min(last + text::width(row[last].symbol())))
    };
    let is_blank = |row: &[Cell]| row.iter().all(|cell| matches!(cell.symbol(), " " | "│" | "┊" | "┃"));
    let mut rows: Vec<&[Cell]> = buffer.content.chunks(usize::from(width.max(1))).collect();
    rows.dedup_by(|row, above| is_blank(row) && is_blank(above));
    rows.pop_if(|row| used_width(row) == 0);

    let columns = rows.iter().map(|row| used_width(row)).max().unwrap_or(0);
    let content = rows.iter().flat_map(|row| &row[..columns]).cloned().collect();
    Buffer { area: Rect::new(0, 0, to_u16(columns), to_u16(rows.len())), content }
}
