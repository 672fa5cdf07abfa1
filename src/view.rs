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
//! That is the stacked arrangement. `choose_layout` picks the first of these that applies:
//!
//! | Window | Scene | Arrangement |
//! |---|---|---|
//! | under 20 columns or 5 rows | any | `TooSmall`: a request to enlarge the window |
//! | any | `--present`, at the prompt or in a guess | `Presentation`: a caption and one diagram |
//! | *large*: at least 80×20 | a caption is about one pane, and the window is under 110 columns or under 30 rows | `Picture`: that pane alone |
//! | large | the zoomed Queries pane is too small for the chart, but the window is not | `BareChart`: the chart above the prompt |
//! | large | any other | `Stacked`; a page or a zoomed pane covers the body |
//! | *wide and short*: at least 110×12, without `--present` | F6 to F8, a zoomed pane, or a page that no caption is about | `FullWidth`: that pane or page alone |
//! | wide and short | a caption, unless the user is browsing the peers or the buckets | `CaptionColumn`: the caption left, its picture right |
//! | wide and short | any other | `Columns`: the lists and the console left, Queries right |
//! | *small*: any other | any | `Tabs`: one pane at a time |
//!
//! `Picture` applies only to a live script, and only at the prompt or in a guess.
//!
//! These terms are used throughout:
//!
//! - A *page*, such as the help or the log, opens over the panes.
//! - The *map* sorts nodes into a binary tree by their hashes. The manual and the screen call it the *tree*.
//! - A *diagram* is the map, or the drawing of a lookup with one row per peer.
//! - A *figure* is an illustration that a script requests, as with `#! show xor`. It replaces the usual contents of the
//!   Queries pane.
//! - A *picture* is whatever a script's caption is about: a pane, a page, a diagram or a figure. `#! show` chooses it.
//!   The first caption of the tour is about all panes.
//!
//! The modules form layers, each of which uses only those before it: `theme`, `scene`, `widgets`, `diagrams`, `panes`,
//! `pages`, `chrome` and `export`.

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
pub use widgets::canvas::{FrameInfo, QueriesFigure};
pub(crate) use widgets::text::width as display_width;

use ratatui::{
    Frame,
    layout::{Rect, Size},
    text::{Line, Span},
};

use crate::ui::{Page, Pane, Ui};
use chrome::{card, console, footer, header, notices, overlay::Overlay, presentation, tabs};
use panes::queries::chart::Chart;
use widgets::{
    areas::{self, Areas, Heights, PaneAreas},
    ascii,
    canvas::{Canvas, padded},
    frame::print_on_border,
    layout::{self, Arrangement, Layout, WindowClass},
    picture,
};

/// The height that the overlay may take below a page or a single pane, even in a short window.
const MIN_OVERLAY_HEIGHT: u16 = 7;
/// The rows that a picture needs to show the peers that one step of a lookup queries.
const MIN_PICTURE_HEIGHT: u16 = 10;
/// The height of a command's result that the map allows for when it chooses its layout. Most results fit.
const LONG_NOTICE: u16 = 4;
/// Replaces `LONG_NOTICE` while a caption is shown.
const LONG_NOTICE_BELOW_CAPTION: u16 = 2;
/// What surrounds a chart besides the caption: the header, the frame, the result and the prompt.
const CHART_MARGINS: Size = Size::new(4, 5);
/// With `--present`, only the legend and the result do.
const PRESENTED_CHART_MARGINS: Size = Size::new(2, 2);

/// Draws the whole screen.
pub fn draw(frame: &mut Frame, scene: &Scene) -> FrameInfo {
    let window = frame.area();
    let scene = &with_chart(scene, window);
    let layout = choose_layout(window, scene);
    let mut canvas = Canvas::new(frame, layout);
    draw_main_screen(&mut canvas, window, scene);

    let drawn = FrameInfo { has_tabs: layout.has_tabs(), ..canvas.drawn };
    scene.theme.apply_default_colors(frame.buffer_mut());
    ascii::replace(frame.buffer_mut(), scene.theme.charset);
    drawn
}

/// Returns the scene with the chart, if its caption asks for one and the window has room below the longest that does.
fn with_chart<'a>(scene: &Scene<'a>, window: Rect) -> Scene<'a> {
    if !scene.ui.asks_for_chart() || WindowClass::new(window) != WindowClass::Large {
        return *scene;
    }
    let margins = if scene.ui.is_presenting() { PRESENTED_CHART_MARGINS } else { CHART_MARGINS };
    let height = window.height.saturating_sub(margins.height + card::height_above_chart(scene, window));
    Chart::below_caption(scene, Size::new(window.width - margins.width, height)).unwrap_or(*scene)
}

fn choose_layout(window: Rect, scene: &Scene) -> Layout {
    let ui = scene.ui;
    let picture = picture::enlarged_pane(scene, window);
    let class = match WindowClass::new(window) {
        WindowClass::WideAndShort if ui.is_presenting() => WindowClass::Small,
        class => class,
    };
    let arrangement = match class {
        WindowClass::TooSmall => Arrangement::TooSmall,
        _ if presentation::is_shown(ui) => Arrangement::Presentation,
        WindowClass::Large if picture.is_some() => Arrangement::Picture,
        WindowClass::Large if is_chart_zoomed(ui) && Chart::needs_whole_window(window, scene) => Arrangement::BareChart,
        WindowClass::Large => Arrangement::Stacked,
        WindowClass::WideAndShort if is_body_covered(ui) && !is_page_a_picture(scene) => Arrangement::FullWidth,
        WindowClass::WideAndShort if card::has_caption(scene) && !panes::is_list_browsed(scene) => {
            Arrangement::CaptionColumn
        }
        WindowClass::WideAndShort => Arrangement::Columns,
        WindowClass::Small => Arrangement::Tabs,
    };
    Layout { arrangement, class, picture }
}

fn draw_main_screen(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    match canvas.layout.arrangement {
        Arrangement::TooSmall => header::draw_too_small(canvas, window, scene),
        Arrangement::Presentation => draw_presentation(canvas, window, scene),
        Arrangement::Picture => draw_enlarged_picture(canvas, window, scene),
        Arrangement::BareChart => draw_bare_chart(canvas, window, scene),
        Arrangement::Stacked => draw_stacked(canvas, window, scene),
        Arrangement::FullWidth => draw_full_width(canvas, window, scene),
        Arrangement::CaptionColumn => draw_caption_column(canvas, window, scene),
        Arrangement::Columns => draw_columns(canvas, window, scene),
        Arrangement::Tabs => draw_tabbed(canvas, window, scene),
    }
}

fn draw_presentation(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let overlay = Overlay::at_bottom(scene, window, window.height / 2);
    presentation::draw(canvas, overlay.as_ref().map_or(window, |overlay| overlay.area_above(window)), scene);
    if let Some(overlay) = overlay {
        overlay.draw(canvas, scene);
    }
}

fn draw_enlarged_picture(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let heights = measure(window, scene, notices::height_below_picture(scene, window.width - 2));
    canvas.rows_for_long_result = rows_for_long_result(window, heights, Areas::picture);
    draw_single_body(canvas, &Areas::picture(window, heights), scene);
}

fn draw_bare_chart(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let notice = notices::height_below_picture(scene, window.width - 2).max(1);
    let areas = Areas::picture(window, Heights { notice, ..Heights::default() });
    panes::queries::draw_bare(canvas, areas.body, scene);
    draw_bottom(canvas, &areas, Overlay::at_bottom(scene, window, window.height / 2), scene);
}

fn draw_stacked(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let heights = measure(window, scene, notices::newest_height(scene, window.width - 4, window.height));
    canvas.rows_for_long_result = rows_for_long_result(window, heights, Areas::stacked);
    let areas = Areas::stacked(window, heights);
    if is_body_covered(scene.ui) {
        draw_single_body(canvas, &areas, scene);
    } else {
        let needs_address = !header::has_room_for_address(scene, window.width);
        draw_all_panes(canvas, &areas, &panes::arrange(areas.body, window, scene, needs_address), scene);
    }
}

fn draw_full_width(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let heights = measure(window, scene, notices::height_below_picture(scene, window.width - 2));
    draw_single_body(canvas, &Areas::full_width(window, heights), scene);
}

fn draw_caption_column(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let areas = divide_into_columns(window, scene);
    draw_top(canvas, &Areas { card: areas.side, ..areas }, scene);
    draw_beside_caption(canvas, areas.body, scene);
    draw_bottom(canvas, &areas, Overlay::beside_pane(scene, &PaneAreas::columns(&areas), areas.console), scene);
}

fn draw_columns(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    let areas = divide_into_columns(window, scene);
    draw_all_panes(canvas, &areas, &PaneAreas::columns(&areas), scene);
}

fn draw_tabbed(canvas: &mut Canvas, window: Rect, scene: &Scene) {
    draw_single_body(canvas, &Areas::tabs(window, card::height(scene, window)), scene);
}

fn measure(window: Rect, scene: &Scene, notice: u16) -> Heights {
    Heights { header: header::height(scene, window.width), card: card::height(scene, window), notice }
}

/// Returns the rows that a long result would take from the body.
fn rows_for_long_result(window: Rect, heights: Heights, divide: fn(Rect, Heights) -> Areas) -> u16 {
    let notice = if heights.card > 1 { LONG_NOTICE_BELOW_CAPTION } else { LONG_NOTICE };
    divide(window, heights).body.height.saturating_sub(divide(window, Heights { notice, ..heights }).body.height)
}

fn divide_into_columns(window: Rect, scene: &Scene) -> Areas {
    let header = header::height(scene, window.width);
    let width = areas::side_width(window);
    let card = card::height_in_column(scene, width);
    let areas = Areas::columns(window, Heights { header, card, notice: 0 }, card::has_caption(scene));

    // The console keeps its size, so that the panes stay in place. It grows only if a failure's advice does not fit.
    let usual = areas.notices();
    if notices::problem_height(scene, usual.width - 2, window.height) <= usual.height {
        return areas;
    }
    let caption = if card::has_caption(scene) { card } else { 0 };
    areas.with_room_for_notice(notices::problem_height(scene, width - 2, window.height), caption)
}

fn draw_all_panes(canvas: &mut Canvas, areas: &Areas, pane_areas: &PaneAreas, scene: &Scene) {
    draw_top(canvas, areas, scene);
    panes::draw_all(canvas, pane_areas, scene);
    draw_bottom(canvas, areas, Overlay::beside_pane(scene, pane_areas, areas.console), scene);
}

/// Draws a screen whose body is one page or one pane.
fn draw_single_body(canvas: &mut Canvas, areas: &Areas, scene: &Scene) {
    let room = areas.body.union(areas.console);
    let overlay = Overlay::at_bottom(scene, room, (room.height / 3).max(MIN_OVERLAY_HEIGHT).min(room.height));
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

/// Draws the footer, the console and the overlay. They come last, because the completion menu and the overlay cover
/// parts of the body.
fn draw_bottom(canvas: &mut Canvas, areas: &Areas, overlay: Option<Overlay>, scene: &Scene) {
    footer::draw(canvas, areas.footer, scene);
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

/// Returns whether the open page shows a guess or the result of a command, and a caption may be about it.
fn is_page_a_picture(scene: &Scene) -> bool {
    matches!(scene.ui.top_page(), Some(Page::Query(_) | Page::Copies { .. } | Page::RoutingTable(_)))
        && card::has_caption(scene)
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

/// Returns whether a page or a single pane takes the place of the three panes.
fn is_body_covered(ui: &Ui) -> bool {
    ui.top_page().is_some() || ui.is_zoomed() || ui.pane().is_full_screen()
}

fn is_chart_zoomed(ui: &Ui) -> bool {
    ui.is_zoomed() && ui.pane() == Pane::Queries && ui.focus().is_at_prompt() && ui.top_page().is_none()
}

/// Draws the open page, or else the current pane.
fn draw_page_or_pane(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    match scene.ui.top_page() {
        Some(page) => pages::draw(canvas, area, scene, page),
        None => panes::draw(canvas, area, scene, scene.ui.pane()),
    }
}
