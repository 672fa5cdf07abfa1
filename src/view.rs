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
//! The modules form layers, each of which uses only those before it: `theme`, `scene`, `widgets`, `diagrams`, `panes`,
//! `pages`, `chrome` and `export`.
//!
//! A page, a zoomed pane or, in a small window, a caption's picture fills the whole body.
//! A wide, low window has the Queries pane on the right, and everything else on the left. Other windows smaller than
//! 80×20 show one pane at a time.

mod chrome;
mod diagrams;
pub mod export;
mod pages;
mod panes;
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
pub use scene::Scene;
pub use theme::{Charset, Colors, Theme, Themes};
pub use widgets::canvas::FrameInfo;
pub(crate) use widgets::text::width as display_width;

use ratatui::{
    Frame,
    layout::Rect,
    text::{Line, Span},
};

use crate::ui::{ClickTarget, Page, ScrollArea, Ui};
use chrome::{card, footer, header, menu, notices, overlay::Overlay, presentation, prompt, tabs};
use widgets::{
    ascii,
    canvas::{Canvas, padded, split_top},
    frame::{draw_frame, print_on_border},
    layout::{self, Areas, Heights, PaneAreas},
    line, picture,
};

/// The height that the overlay may take below a page, even in a low window.
const MIN_OVERLAY_HEIGHT: u16 = 7;
/// A lower pane cannot show the peers that a step of a lookup queries.
const MIN_PICTURE_HEIGHT: u16 = 10;
/// The lines that few results exceed, without and with a script's caption above them.
const LONG_NOTICE: u16 = 4;
const LONG_NOTICE_BELOW_CAPTION: u16 = 2;

/// Draws the whole screen.
pub fn draw(frame: &mut Frame, scene: &Scene) -> FrameInfo {
    let mut canvas = Canvas::new(frame);
    let window = canvas.frame.area();
    if layout::is_too_small(window) {
        header::draw_too_small(&mut canvas, window, scene);
    } else if presentation::is_shown(scene.ui) {
        let overlay = Overlay::at_bottom(scene, window, window.height / 2);
        presentation::draw(&mut canvas, overlay.as_ref().map_or(window, |overlay| overlay.area_above(window)), scene);
        if let Some(overlay) = overlay {
            overlay.draw(&mut canvas, scene);
        }
    } else {
        draw_main_screen(&mut canvas, window, scene);
    }

    let drawn = canvas.drawn;
    scene.theme.apply_default_colors(frame.buffer_mut());
    ascii::replace(frame.buffer_mut(), scene.theme.charset);
    drawn
}

/// Divides the window, and notes on the canvas what the panes must know about that.
fn arrange(canvas: &mut Canvas, window: Rect, scene: &Scene) -> Areas {
    let header = header::height(scene, window.width);
    let is_wide_and_low = layout::is_wide_and_low(window) && !scene.ui.is_presenting();
    canvas.drawn.has_tabs = !layout::shows_all_panes(window) && !is_wide_and_low;
    canvas.has_columns = is_wide_and_low && (!is_body_covered(scene.ui) || is_page_a_picture(scene));
    canvas.is_cramped = canvas.has_columns || canvas.drawn.has_tabs && !scene.ui.is_presenting();
    if canvas.has_columns {
        let card = card::height_in_column(scene, layout::side_width(window));
        return Areas::columns(window, Heights { header, card, notice: 0 }, card::has_caption(scene));
    }

    let is_picture = picture::enlarged_pane(scene, window).is_some() && layout::shows_all_panes(window);
    let card = card::height(scene, window);
    if is_wide_and_low && scene.ui.pane().is_full_screen() && scene.ui.top_page().is_none() {
        let notice = notices::height_below_picture(scene, window.width.saturating_sub(2));
        return Areas::for_full_screen_pane(window, Heights { header, card, notice });
    }
    let divide = |notice| {
        let heights = Heights { header, card, notice };
        if is_picture { Areas::for_picture(window, heights) } else { Areas::new(window, heights) }
    };
    let areas = divide(if is_picture {
        notices::height_below_picture(scene, window.width.saturating_sub(2))
    } else {
        notices::newest_height(scene, window.width.saturating_sub(4), window.height)
    });
    let long_notice = if card > 1 { LONG_NOTICE_BELOW_CAPTION } else { LONG_NOTICE };
    canvas.borrowed_rows = areas.body.height.saturating_sub(divide(long_notice).body.height);
    areas
}

fn draw_main_screen(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let areas = arrange(canvas, window, scene);
    let enlarged_pane = picture::enlarged_pane(scene, window);
    let shows_all_panes = layout::shows_all_panes(window) && enlarged_pane.is_none();
    let shares_side = canvas.has_columns && areas.card == areas.side;
    let is_list_focused = panes::is_list_focused(scene);

    header::draw(canvas, areas.header, scene);
    tabs::draw_tabs(canvas, areas.tabs, scene);
    if !(shares_side && is_list_focused) {
        card::draw(canvas, areas.card, scene);
    }
    let overlay = if canvas.has_columns || shows_all_panes && !is_body_covered(scene.ui) {
        let pane_areas =
            if canvas.has_columns { PaneAreas::columns(&areas) } else { panes::arrange(areas.body, window, scene) };
        if shares_side && !is_list_focused {
            draw_picture(canvas, areas.body, scene);
        } else {
            panes::draw_all(canvas, &pane_areas, scene);
        }
        Overlay::beside_pane(scene, &pane_areas, areas.console)
    } else {
        let room = areas.body.union(areas.console);
        let overlay = Overlay::at_bottom(scene, room, (room.height / 3).max(MIN_OVERLAY_HEIGHT).min(room.height));
        let body = overlay.as_ref().map_or(areas.body, |overlay| overlay.area_above(areas.body));
        let body = if enlarged_pane.is_some() { warn_of_low_window(canvas, body, scene) } else { body };
        match enlarged_pane {
            Some(pane) if !is_body_covered(scene.ui) => panes::draw(canvas, body, scene, pane),
            _ => draw_page_or_pane(canvas, body, scene),
        }
        overlay
    };
    footer::draw(canvas, areas.footer, scene);

    // The console comes last, because its completion menu covers the panes.
    let is_framed = shows_all_panes || canvas.has_columns && areas.console.height >= layout::FRAMED_CONSOLE_HEIGHT;
    let console = if is_framed { draw_console_frame(canvas, areas.console, scene) } else { areas.console };
    let (notices, prompt) = split_top(console, console.height.saturating_sub(1));
    // The cursor of a covered prompt would show through the overlay.
    if overlay.as_ref().is_none_or(|overlay| !overlay.covers(prompt)) {
        draw_console(canvas, notices, prompt, scene);
    }
    if let Some(overlay) = overlay {
        overlay.draw(canvas, scene);
    }
}

/// Draws what the caption in the left column is about, and says so if it does not fit.
fn draw_picture(canvas: &mut Canvas, area: Rect, scene: &Scene) {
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

/// Returns whether the open page shows a guess or the result of a command, and a caption may be about it.
fn is_page_a_picture(scene: &Scene) -> bool {
    matches!(scene.ui.top_page(), Some(Page::Query(_) | Page::Copies { .. } | Page::RoutingTable(_)))
        && card::has_caption(scene)
}

/// Says how many rows a caption's picture needs, if the window has too few. Returns the rest of the area.
fn warn_of_low_window(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let rows = canvas.frame.area().height;
    let needed = layout::MIN_SIZE_FOR_ALL_PANES.height;
    if rows >= needed || area.height >= MIN_PICTURE_HEIGHT {
        return area;
    }
    let message = format!(" The picture needs {needed} rows, and this window has {rows}. Make it taller.");
    canvas.write_above(area, vec![Line::styled(message, scene.theme.active)])
}

/// Draws the frame of the Command pane, and returns the area inside.
fn draw_console_frame(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Rect {
    let mut title = vec![line::part(0, "Command", scene.theme.strong)];
    if scene.ui.scroll_offset(ScrollArea::Notices) > 0 {
        title.push(line::part(1, "older notices", scene.theme.active));
    }
    let inside = draw_frame(canvas, area, scene, scene.ui.focus().is_at_prompt().into(), title);
    canvas.add_click_target(area, ClickTarget::Prompt);
    if !header::has_page_keys(canvas.frame.area().width) {
        tabs::draw_page_keys(canvas, padded(area), scene);
    }
    inside
}

/// Draws the latest notices, and the prompt with its completion menu.
fn draw_console(canvas: &mut Canvas, notices: Rect, prompt: Rect, scene: &Scene) {
    canvas.add_click_target(notices, ClickTarget::Notices);
    canvas.add_click_target(prompt, ClickTarget::Prompt);
    notices::draw(canvas, padded(notices), scene);
    prompt::draw(canvas, prompt, scene);
    menu::draw(canvas, prompt, scene);
}

/// Returns whether a page or a single pane takes the place of the three panes.
fn is_body_covered(ui: &Ui) -> bool {
    ui.top_page().is_some() || ui.is_zoomed() || ui.pane().is_full_screen()
}

/// Draws the open page, or else the current pane.
fn draw_page_or_pane(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    match scene.ui.top_page() {
        Some(page) => pages::draw(canvas, area, scene, page),
        None => panes::draw(canvas, area, scene, scene.ui.pane()),
    }
}
