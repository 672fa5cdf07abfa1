//! Decides what is where on the screen, from the scene and the window alone.
//!
//! The first of these arrangements that applies is taken:
//!
//! | Window | Scene | Arrangement |
//! |---|---|---|
//! | under 20 columns or 5 rows | any | `TooSmall`: a request to enlarge the window |
//! | any | `--present`, at the prompt or in a guess | `Presentation`: a caption and one diagram |
//! | *large*: at least 80×20 | a caption is about one pane, and the window is under 110 columns or under 30 rows | `Picture`: that pane alone |
//! | large | any other | `Stacked`; a page or a zoomed pane covers the body |
//! | *wide and short*: at least 110×12, without `--present` | F6 to F8, a zoomed pane, or a page that no caption is about | `FullWidth`: that pane or page alone |
//! | wide and short | a caption, unless the user is browsing the peers or the buckets | `CaptionColumn`: the caption left, its picture right |
//! | wide and short | any other | `Columns`: the lists and the console left, Queries right |
//! | *small*: any other | any | `Tabs`: one pane at a time |
//!
//! `Picture` applies only to a live script, and only at the prompt or in a guess.

use ratatui::layout::{Rect, Size};

use super::{
    Scene,
    chrome::{card, header, notices, presentation},
    is_body_covered,
    panes::{
        self,
        queries::{
            chart::{Chart, room::Needs},
            figure::Space,
        },
    },
    widgets::{
        areas::{self, Areas, Heights, PaneAreas},
        canvas::padded,
        figure::Figure,
        frame,
        layout::{Arrangement, Layout, WindowClass},
        picture,
    },
};
use crate::ui::{Page, Pane};

/// The height of a command's result that the map allows for when it chooses its layout. Most results fit.
const LONG_NOTICE: u16 = 4;
/// Replaces `LONG_NOTICE` while a caption is shown.
const LONG_NOTICE_BELOW_CAPTION: u16 = 2;
/// What surrounds a chart besides the caption: the header, the frame, the result and the prompt.
const CHART_MARGINS: Size = Size::new(4, 5);
/// With `--present`, only the legend and the result do.
const PRESENTED_CHART_MARGINS: Size = Size::new(2, 2);

/// Where everything is in one frame.
pub(super) struct Plan<'a> {
    /// The scene, with the size of the chart if its caption has one.
    pub(super) scene: Scene<'a>,
    pub(super) layout: Layout,
    pub(super) areas: Areas,
    /// This is `None` unless the three main panes share the body.
    pub(super) panes: Option<PaneAreas>,
    /// The rows that a long result would take from the body.
    pub(super) rows_for_long_result: u16,
}

impl<'a> Plan<'a> {
    pub(super) fn new(scene: &Scene<'a>, window: Rect) -> Self {
        let scene = with_chart(scene, window);
        let layout = choose_layout(window, &scene);
        let notice = notice_height(window, &scene, layout.arrangement);
        let areas = divide(window, &scene, layout.arrangement, notice);
        let body_height = |notice: u16| divide(window, &scene, layout.arrangement, notice).body.height;
        let usual_height = body_height(0);
        let long_notice = if areas.card.height > 1 { LONG_NOTICE_BELOW_CAPTION } else { LONG_NOTICE };
        let rows_for_long_result = match layout.arrangement {
            Arrangement::Picture | Arrangement::Stacked => areas.body.height.saturating_sub(body_height(long_notice)),
            _ => 0,
        };
        let panes = match layout.arrangement {
            Arrangement::Stacked if !is_body_covered(scene.ui) => {
                let needs_address = !header::has_room_for_address(&scene, window.width);
                Some(panes::arrange(areas.body, usual_height, window, &scene, needs_address))
            }
            Arrangement::Columns => Some(PaneAreas::columns(&areas)),
            _ => None,
        };

        let mut plan = Self { scene, layout, areas, panes, rows_for_long_result };
        if let Some(area) = plan.figure_area() {
            let usual = Size::new(area.width, area.height + usual_height.saturating_sub(areas.body.height));
            plan.layout.figure = Figure::choose(&scene, Space { size: area.as_size(), usual });
            plan.layout.figure_size = usual;
        }
        plan
    }

    /// Returns the inside of the Queries pane, if that is on the screen.
    fn figure_area(&self) -> Option<Rect> {
        let Self { scene, layout, areas, .. } = self;
        let is_covered = is_body_covered(scene.ui);
        let is_current = scene.ui.top_page().is_none() && scene.ui.pane() == Pane::Queries;
        let pane = match (layout.arrangement, self.panes) {
            (_, Some(panes)) => Some(panes.queries),
            (Arrangement::TooSmall, _) => None,
            (Arrangement::Presentation, _) if !is_covered => {
                return Some(padded(presentation::figure_area(areas.body)));
            }
            (Arrangement::CaptionColumn, _) if scene.ui.top_page().is_none() => {
                panes::divide_spotlight(areas.body, scene).queries
            }
            _ if layout.picture.is_some() && !is_covered => {
                (layout.picture == Some(Pane::Queries)).then_some(areas.body)
            }
            _ => is_current.then_some(areas.body),
        };
        pane.map(|area| padded(frame::inside(*layout, area)))
    }
}

/// Returns the figure that the Queries pane has in a window of this size.
pub fn choose_figure(scene: &Scene, window: Size) -> Figure {
    Plan::new(scene, Rect::new(0, 0, window.width, window.height)).layout.figure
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
        WindowClass::Large => Arrangement::Stacked,
        WindowClass::WideAndShort if is_body_covered(ui) && !is_page_a_picture(scene) => Arrangement::FullWidth,
        WindowClass::WideAndShort if card::has_caption(scene) && !panes::is_list_browsed(scene) => {
            Arrangement::CaptionColumn
        }
        WindowClass::WideAndShort => Arrangement::Columns,
        WindowClass::Small => Arrangement::Tabs,
    };
    Layout { arrangement, class, picture, figure: Figure::Absent, figure_size: Size::default() }
}

/// Returns the lines that the newest notice needs, where it can take rows from the body.
fn notice_height(window: Rect, scene: &Scene, arrangement: Arrangement) -> u16 {
    match arrangement {
        Arrangement::Stacked => notices::newest_height(scene, window.width - 4, window.height),
        Arrangement::Picture | Arrangement::FullWidth => notices::height_below_picture(scene, window.width - 2),
        Arrangement::Presentation => notices::feedback_height(scene, window.width - 2),
        Arrangement::TooSmall | Arrangement::CaptionColumn | Arrangement::Columns | Arrangement::Tabs => 0,
    }
}

fn divide(window: Rect, scene: &Scene, arrangement: Arrangement, notice: u16) -> Areas {
    let heights = || Heights {
        header: header::height(scene, window.width),
        card: card::height(scene, window),
        notice,
        has_piles: Needs::new(&scene.for_chart()).is_some_and(|needs| needs.has_piles),
    };
    match arrangement {
        Arrangement::TooSmall => Areas::default(),
        Arrangement::Presentation => presentation::divide(window, scene, notice),
        Arrangement::Picture => Areas::picture(window, heights()),
        Arrangement::Stacked => Areas::stacked(window, heights()),
        Arrangement::FullWidth => Areas::full_width(window, heights()),
        Arrangement::CaptionColumn | Arrangement::Columns => divide_into_columns(window, scene),
        Arrangement::Tabs => Areas::tabs(window, card::height(scene, window)),
    }
}

fn divide_into_columns(window: Rect, scene: &Scene) -> Areas {
    let header = header::height(scene, window.width);
    let width = areas::side_width(window);
    let card = card::height_in_column(scene, width);
    let areas = Areas::columns(window, Heights { header, card, ..Heights::default() }, card::has_caption(scene));

    // The console keeps its size, so that the panes stay in place. It grows only if a failure's advice does not fit.
    let usual = areas.notices();
    if notices::problem_height(scene, usual.width - 2, window.height) <= usual.height {
        return areas;
    }
    let caption = if card::has_caption(scene) { card } else { 0 };
    areas.with_room_for_notice(notices::problem_height(scene, width - 2, window.height), caption)
}

/// Returns whether the open page shows a guess or the result of a command, and a caption may be about it.
fn is_page_a_picture(scene: &Scene) -> bool {
    matches!(scene.ui.top_page(), Some(Page::Query(_) | Page::Copies { .. } | Page::RoutingTable(_)))
        && card::has_caption(scene)
}
