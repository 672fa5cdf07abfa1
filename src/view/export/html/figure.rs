//! Renders the picture of a step as an HTML `<figure>`, in a wide version and in a narrow version for phones.

use std::fmt::Write as _;

use ratatui::{buffer::Buffer, layout::Size};

use crate::{
    ui::{Pane, Spotlight},
    view::{
        Scene, draw_page_or_pane,
        export::{capture, svg},
        is_body_covered,
        panes::{self, queries::chart::Chart},
        widgets::{figure::LessonFigure, frame::Legend},
    },
};
use kadscope_engine::event::Caption;

const WIDE_COLUMNS: u16 = 92;
/// The width of the narrow version. On a phone screen 390 pixels wide, it results in a font size of 11 pixels.
const NARROW_COLUMNS: u16 = 54;
/// The height at which lists and pages are drawn. It is generous because they cannot be scrolled once exported. Unused
/// rows are cropped.
const PAGE_HEIGHT: u16 = 120;
/// The height at which the map, or a pane that contains it, is drawn. The map fills whatever height it gets, so it
/// cannot be drawn at `PAGE_HEIGHT` and then cropped.
const MAP_HEIGHT: u16 = 24;
const LESSON_FIGURE_HEIGHT: u16 = 20;
const CHART_HEIGHT: u16 = 29;
const LOOKUP_HEIGHT: u16 = 20;

/// What a script wants to show with a caption, instead of the current lookup or the map.
#[derive(Clone, Copy)]
pub(super) enum Choice {
    /// A slide that has only text.
    Nothing,
    Pane(Pane),
    /// A figure of `#! show`, which may be the chart.
    LessonFigure,
}

impl Choice {
    pub(super) fn from_scene(scene: &Scene, caption: &Caption) -> Option<Self> {
        // Only a running script can choose a picture. Recordings do not store that choice.
        scene.ui.active_script()?;
        match scene.spotlight {
            _ if Chart::below_caption(scene, Size::new(WIDE_COLUMNS, CHART_HEIGHT)).is_some() => {
                Some(Self::LessonFigure)
            }
            None if caption.slide => Some(Self::Nothing),
            Some(Spotlight::Peers) => Some(Self::Pane(Pane::Peers)),
            Some(Spotlight::Buckets) => Some(Self::Pane(Pane::Buckets)),
            // A figure may have nothing to show yet, or be hidden during a quiz.
            Some(spotlight) if spotlight.is_figure() => {
                draw_lesson_figure(scene, WIDE_COLUMNS).map(|_| Self::LessonFigure)
            }
            _ => None,
        }
    }
}

/// A picture rendered at one of the two widths, with its legend.
struct Drawing {
    buffer: Buffer,
    legend: Legend,
}

/// Returns the HTML of the open page or pane, or else of the followed lookup, or else of the map.
pub(super) fn render(scene: &Scene) -> String {
    let Scene { state, ui, .. } = *scene;
    let figure = render_forms(|columns| draw_current(scene, columns));
    // If the caption is about both the routing table and a lookup, add the table above the diagram. Without a lookup,
    // the map is drawn, which already shows the routing table.
    let adds_table = scene.spotlight == Some(Spotlight::BucketsAndQueries) && ui.followed_query(state).is_some();
    if adds_table { render_choice(scene, Choice::Pane(Pane::Buckets)) + &figure } else { figure }
}

pub(super) fn render_choice(scene: &Scene, choice: Choice) -> String {
    match choice {
        Choice::Nothing => String::new(),
        Choice::Pane(pane) => render_forms(|columns| draw_pane(scene, pane, columns)),
        Choice::LessonFigure => {
            render_forms(|columns| draw_lesson_figure(scene, columns).unwrap_or_else(|| draw_current(scene, columns)))
        }
    }
}

/// Calls `draw` with the wide and the narrow width, and returns the HTML of both versions, or of just one if they are
/// identical. The style sheet shows the version that suits the reader's screen.
fn render_forms(draw: impl Fn(u16) -> Drawing) -> String {
    let wide = draw(WIDE_COLUMNS).to_html();
    let narrow = draw(NARROW_COLUMNS).to_html();
    if wide == narrow {
        return format!("<figure>{wide}</figure>\n");
    }
    format!("<figure class=wide>{wide}</figure>\n<figure class=narrow>{narrow}</figure>\n")
}

/// Returns whether a page or pane that a command has opened takes the place of the diagram.
pub(super) fn shows_page_or_pane(scene: &Scene) -> bool {
    let ui = scene.ui;
    match ui.top_page() {
        // A guess shows only the diagram of its lookup. A quiz omits the page too, because pages, unlike the panes, do
        // not hide its answer.
        Some(_) => !ui.is_guessing() && !scene.hides.details,
        None => is_body_covered(ui) && ui.pane() != Pane::Queries,
    }
}

fn draw_lesson_figure(scene: &Scene, columns: u16) -> Option<Drawing> {
    let mut legend = Legend::default();
    let chart_size = Size::new(columns, CHART_HEIGHT);
    if let Some(scene) = Chart::below_caption(scene, chart_size) {
        let buffer = capture::render_cropped(chart_size, |canvas, area| {
            legend = Chart::new(&scene, chart_size).map_or_default(|chart| chart.draw(canvas, area));
        });
        return Some(Drawing { buffer, legend });
    }

    let figure = LessonFigure::choose(scene, Size::new(columns, LESSON_FIGURE_HEIGHT))?;
    let size = Size::new(columns, if figure.is_text() { PAGE_HEIGHT } else { LESSON_FIGURE_HEIGHT });
    let buffer = capture::render_cropped(size, |canvas, area| legend = figure.draw(canvas, area, scene));
    Some(Drawing { buffer, legend })
}

fn draw_pane(scene: &Scene, pane: Pane, columns: u16) -> Drawing {
    let size = Size::new(columns, pane_height(pane));
    let buffer = capture::render_cropped(size, |canvas, area| panes::draw(canvas, area, scene, pane));
    Drawing { buffer, legend: Legend::default() }
}

fn pane_height(pane: Pane) -> u16 {
    if matches!(pane, Pane::Buckets | Pane::Nodes) { MAP_HEIGHT } else { PAGE_HEIGHT }
}

fn draw_current(scene: &Scene, columns: u16) -> Drawing {
    let ui = scene.ui;
    let mut legend = Legend::default();

    let buffer = if shows_page_or_pane(scene) {
        let size = Size::new(columns, if ui.top_page().is_some() { PAGE_HEIGHT } else { pane_height(ui.pane()) });
        capture::render_cropped(size, |canvas, area| draw_page_or_pane(canvas, area, scene))
    } else {
        let size =
            Size::new(columns, if ui.followed_query(scene.state).is_some() { LOOKUP_HEIGHT } else { MAP_HEIGHT });
        capture::render_cropped(size, |canvas, area| legend = capture::draw_lookup_or_map(canvas, area, scene))
    };
    Drawing { buffer, legend }
}

impl Drawing {
    fn to_html(&self) -> String {
        let mut html = format!("<div>{}</div><figcaption>", svg::render_inline(&self.buffer));
        for (glyph, meaning) in self.legend.entries() {
            let class = svg::color_class(glyph.style);
            // Few fonts have Braille characters. The SVG draws them as dots, which the legend imitates with colons.
            let glyph = svg::escape(&glyph.content.replace('⣿', "::"));
            let _ = write!(html, "<span><b class=\"{class}\">{glyph}</b> {}</span> ", svg::escape(meaning));
        }
        html + "</figcaption>"
    }
}
