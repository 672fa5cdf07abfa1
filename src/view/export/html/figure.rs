//! The diagram of a step, in a wide form and in a narrow one for phones.

use std::fmt::Write as _;

use ratatui::layout::Size;

use crate::{
    ui::{Pane, Spotlight},
    view::{
        Scene,
        diagrams::lookup,
        draw_page_or_pane,
        export::{capture, svg},
        is_body_covered,
        widgets::frame::Legend,
    },
};

const WIDE_COLUMNS: u16 = 92;
/// On a screen of 390 pixels, this many columns still have a font size of 11 pixels.
const NARROW_COLUMNS: u16 = 54;
/// Lists and pages cannot be scrolled, so they get many lines. The unused ones are cropped.
const PAGE_HEIGHT: u16 = 120;
/// The height of figures and panes with a map, which fills whatever height it gets.
const MAP_HEIGHT: u16 = 24;

/// Returns the HTML of both forms. The style sheet selects one of them.
pub(super) fn render(scene: &Scene) -> String {
    let wide = render_form(scene, WIDE_COLUMNS);
    let narrow = render_form(scene, NARROW_COLUMNS);
    if wide == narrow {
        return format!("<figure>{wide}</figure>\n");
    }
    format!("<figure class=wide>{wide}</figure>\n<figure class=narrow>{narrow}</figure>\n")
}

/// Returns whether a page or pane that a command has opened takes the place of the diagram.
pub(super) fn shows_page_or_pane(scene: &Scene) -> bool {
    let ui = scene.ui;
    match ui.top_page() {
        // Unlike the panes, pages do not hide the answer of a quiz.
        Some(_) => !ui.is_guessing() && scene.quiz().is_none(),
        None => is_body_covered(ui) && ui.pane() != Pane::Queries,
    }
}

/// Returns whether the script has asked for a figure of its own with `#! show`.
pub(super) fn shows_lesson_figure(scene: &Scene) -> bool {
    matches!(scene.ui.spotlight(scene.state), Some(Spotlight::Keyspace | Spotlight::Xor))
}

fn render_form(scene: &Scene, columns: u16) -> String {
    let ui = scene.ui;
    let mut legend = Legend::default();
    let followed = if shows_lesson_figure(scene) { None } else { ui.followed_query(scene.state) };

    let buffer = if shows_page_or_pane(scene) {
        let has_map = ui.top_page().is_none() && matches!(ui.pane(), Pane::Buckets | Pane::Nodes);
        let size = Size::new(columns, if has_map { MAP_HEIGHT } else { PAGE_HEIGHT });
        capture::render_cropped(size, |canvas, area| draw_page_or_pane(canvas, area, scene))
    } else if let Some(mut diagram) = followed.and_then(|query| lookup::Diagram::with_all_names(scene, query, columns))
    {
        if columns == WIDE_COLUMNS {
            diagram.spread(MAP_HEIGHT);
        }
        legend = diagram.legend();
        capture::render_cropped(diagram.size(), |canvas, area| diagram.draw(canvas, area))
    } else {
        let size = Size::new(columns, MAP_HEIGHT);
        capture::render_cropped(size, |canvas, area| legend = capture::draw_figure(canvas, area, scene))
    };

    let mut html = format!("<div>{}</div><figcaption>", svg::render_inline(&buffer));
    for (glyph, meaning) in legend.entries() {
        let class = svg::color_class(glyph.style);
        let glyph = svg::escape(&glyph.content);
        let _ = write!(html, "<span><b class=\"{class}\">{glyph}</b> {}</span> ", svg::escape(meaning));
    }
    html + "</figcaption>"
}
