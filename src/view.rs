//! Draws the screen from `&State`, `&DemoNetwork` and `&Ui`.
//!
//! Nothing here changes state, waits, or reads the clock or the environment, except for the time zone.
//!
//! ```text
//!  kadscope  n0 · demo, 200 nodes · k 20 · α 3                      header
//! ╭ Tour ━━━━──────────────────────────────────────────────────╮    card, while a script plays
//! ╰────────────────────────────────────────────────────────────╯
//! ╭ F2 Peers ───────────╮╭ F4 Queries ─────────────────────────╮
//! │                     ││ the list of queries                 │
//! ╰─────────────────────╯├─────────────────────────────────────┤    body
//! ╭ F3 Routing table ───╮│ a lookup's diagram and timeline,    │
//! │                     ││ or else the map                     │
//! ╰─────────────────────╯╰─────────────────────────────────────╯
//! ╭ Command ───────────────────────────────────────────────────╮
//! │ the latest notices, and the prompt                         │    console
//! ╰────────────────────────────────────────────────────────────╯
//!  Tab next pane  F1 help  Ctrl-C quit                              footer
//! ```
//!
//! That is the stacked arrangement. `plan` has the others, and chooses among them.
//!
//! These terms are used throughout:
//!
//! - A *page*, such as the help or the log, opens over the panes.
//! - The *map* sorts nodes into a binary tree by their hashes. The manual and the screen call it the *tree*.
//! - A *diagram* is the map, or the drawing of a lookup with one row per peer.
//! - A *figure* is what the Queries pane shows, such as the chart, a lookup or an illustration that a script requests.
//! - A *picture* is whatever a script's caption is about: a pane, a page, a diagram or a figure. `#! show` chooses it.
//!   The first caption of the tour is about all panes.
//!
//! The modules form layers, each of which uses only those before it: `theme`, `scene`, `widgets`, `diagrams`, `panes`,
//! `pages`, `chrome`, `plan` and `export`.

mod chrome;
mod diagrams;
pub mod export;
mod pages;
mod panes;
mod plan;
pub mod scene;
mod theme;
mod widgets;

pub use chrome::card::{caption, recorded_caption};
pub(crate) use export::svg::escape as escape_xml;
pub use export::{
    capture::capture,
    svg::{Palette, render_svg},
};
pub use pages::help::{KEY_GROUPS, MOUSE_ACTIONS};
pub use plan::choose_figure;
pub use scene::Scene;
pub use theme::{Charset, Colors, Theme, Themes};
pub(crate) use widgets::text::width as display_width;
pub use widgets::{
    canvas::FrameInfo,
    figure::{Figure, LessonFigure},
};

use ratatui::{
    Frame,
    layout::Rect,
    text::{Line, Span},
};

use crate::ui::Ui;
use chrome::{card, console, footer, header, overlay::Overlay, presentation, tabs};
use plan::Plan;
use widgets::{
    areas::{Areas, PaneAreas},
    ascii,
    canvas::{Canvas, padded},
    frame::print_on_border,
    layout::{self, Arrangement},
};

/// The height that the overlay may take below a page or a single pane, even in a short window.
const MIN_OVERLAY_HEIGHT: u16 = 7;
/// The rows that a picture needs to show the peers that one step of a lookup queries.
const MIN_PICTURE_HEIGHT: u16 = 10;

/// Draws the whole screen.
pub fn draw(frame: &mut Frame, scene: &Scene) -> FrameInfo {
    let window = frame.area();
    let Plan { scene, layout, areas, panes, rows_for_long_result } = Plan::new(scene, window);
    let scene = &scene;
    let mut canvas = Canvas { rows_for_long_result, ..Canvas::new(frame, layout) };
    match (layout.arrangement, panes) {
        (Arrangement::TooSmall, _) => header::draw_too_small(&mut canvas, window, scene),
        (Arrangement::Presentation, _) => draw_presentation(&mut canvas, window, scene),
        (Arrangement::CaptionColumn, _) => draw_caption_column(&mut canvas, &areas, scene),
        (_, Some(panes)) => draw_all_panes(&mut canvas, &areas, &panes, scene),
        (_, None) => draw_single_body(&mut canvas, &areas, scene),
    }

    let drawn = FrameInfo { has_tabs: layout.has_tabs(), figure: layout.figure, ..canvas.drawn };
    scene.theme.apply_default_colors(frame.buffer_mut());
    ascii::replace(frame.buffer_mut(), scene.theme.charset);
    drawn
}

fn draw_presentation(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let overlay = Overlay::at_bottom(scene, canvas.layout.figure, window, window.height / 2);
    presentation::draw(canvas, overlay.as_ref().map_or(window, |overlay| overlay.area_above(window)), scene);
    if let Some(overlay) = overlay {
        overlay.draw(canvas, scene);
    }
}

fn draw_caption_column(canvas: &mut Canvas, areas: &Areas, scene: &Scene) {
    draw_top(canvas, &Areas { card: areas.side, ..*areas }, scene);
    draw_beside_caption(canvas, areas.body, scene);
    let overlay = Overlay::beside_pane(scene, canvas.layout.figure, &PaneAreas::columns(areas), areas.console);
    draw_bottom(canvas, areas, overlay, scene);
}

fn draw_all_panes(canvas: &mut Canvas, areas: &Areas, pane_areas: &PaneAreas, scene: &Scene) {
    draw_top(canvas, areas, scene);
    panes::draw_all(canvas, pane_areas, scene);
    draw_bottom(canvas, areas, Overlay::beside_pane(scene, canvas.layout.figure, pane_areas, areas.console), scene);
}

/// Draws a screen whose body is one page or one pane.
fn draw_single_body(canvas: &mut Canvas, areas: &Areas, scene: &Scene) {
    let room = areas.body.union(areas.console);
    let overlay = Overlay::at_bottom(
        scene,
        canvas.layout.figure,
        room,
        (room.height / 3).max(MIN_OVERLAY_HEIGHT).min(room.height),
    );
    let body = overlay.as_ref().map_or(areas.body, |overlay| overlay.area_above(areas.body));

    draw_top(canvas, areas, scene);
    let body = if canvas.layout.picture.is_some() { warn_of_short_window(canvas, body, scene) } else { body };
    match canvas.layout.picture {
        Some(pane) if !is_body_covered(scene.ui) => panes::draw(canvas, body, scene, pane),
        _ => draw_page_or_pane(canvas, body, scene),
    }
    draw_bottom(canvas, areas, overlay, scene);
}

fn draw_top(canvas: &mut Canvas, areas: &Areas, scene: &Scene) {
    header::draw(canvas, areas.header, scene);
    tabs::draw_tabs(canvas, areas.tabs, scene);
    card::draw(canvas, areas.card, scene, &footer::displaced_hints(areas.footer, scene));
}

/// Draws the console and the overlay. They come last, because the completion menu and the overlay cover
/// parts of the body.
fn draw_bottom(canvas: &mut Canvas, areas: &Areas, overlay: Option<Overlay>, scene: &Scene) {
    console::draw(canvas, areas, overlay.as_ref(), scene);
    if let Some(overlay) = overlay {
        overlay.draw(canvas, scene);
    }
}

/// Draws what the caption in the left column is about, and says so if it does not fit.
fn draw_beside_caption(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    match scene.ui.top_page() {
        Some(page) => pages::draw(canvas, area, scene, page),
        None => panes::draw_spotlight(canvas, area, scene),
    }
    if canvas.lacks_rows {
        let warning = "The picture needs more rows. Make the window taller.";
        let rule = Span::styled("─".repeat(area.width.into()), scene.theme.frame);
        canvas.print(padded(area), area.x + 1, area.bottom() - 1, &[rule]);
        print_on_border(canvas, area, area.x + 1, area.bottom() - 1, vec![Span::styled(warning, scene.theme.active)]);
    }
}

/// Says how many rows a caption's picture needs, if the window has too few. Returns the rest of the area.
fn warn_of_short_window(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let rows = canvas.frame.area().height;
    let needed = layout::MIN_SIZE_FOR_ALL_PANES.height;
    if rows >= needed || area.height >= MIN_PICTURE_HEIGHT {
        return area;
    }
    let message = format!(" The picture needs {needed} rows, and this window has {rows}. Make it taller.");
    canvas.write_above(area, vec![Line::styled(message, scene.theme.active)])
}

/// Draws the open page, or else the current pane.
fn draw_page_or_pane(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    match scene.ui.top_page() {
        Some(page) => pages::draw(canvas, area, scene, page),
        None => panes::draw(canvas, area, scene, scene.ui.pane()),
    }
}

/// Returns whether a page or a single pane takes the place of the three panes.
fn is_body_covered(ui: &Ui) -> bool {
    ui.top_page().is_some() || ui.is_zoomed() || ui.pane().is_full_screen()
}
