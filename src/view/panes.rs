//! The panes of the main screen. They may use widgets and diagrams.

pub(super) mod buckets;
pub(super) mod details;
pub(super) mod nodes;
pub(super) mod peers;
mod previews;
pub(super) mod queries;
pub(super) mod records;
pub(super) mod requests;
pub(super) mod routing_changes;

use ratatui::layout::{Rect, Size};

use self::queries::chart::room::Needs;
use super::{
    Scene,
    widgets::{
        areas::{FRAME_HEIGHT, MIN_LIST_WIDTH, PaneAreas},
        canvas::{Canvas, split_left},
        frame,
        layout::MIN_SIZE_FOR_ALL_PANES,
    },
};
use crate::ui::{Focus, Pane, Script, Spotlight};

/// The Queries pane gets this many columns for a chart before the left column grows.
const ROOMY_CHART_WIDTH: u16 = 86;
/// In a narrower window, the lists beside a chart with piles do without their least important columns.
const MIN_WIDTH_FOR_LISTS_BESIDE_PILES: u16 = 90;
const LEFT_WIDTH_BESIDE_LEAVES: u16 = 27;
const LEFT_WIDTH_BESIDE_PILES: u16 = 21;

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) {
    match pane {
        Pane::Peers => peers::draw(canvas, area, scene),
        Pane::Buckets => buckets::draw(canvas, area, scene),
        Pane::Queries => queries::draw(canvas, area, scene),
        Pane::Nodes => nodes::draw(canvas, area, scene),
        Pane::Records => records::draw(canvas, area, scene),
        Pane::Requests => requests::draw(canvas, area, &scene.with_ids()),
    }
}

/// Returns whether the user is looking through the peers or the buckets.
pub(super) fn is_list_browsed(scene: &Scene) -> bool {
    let ui = scene.ui;
    let has_focus = frame::has_focus(scene, Pane::Peers) || frame::has_focus(scene, Pane::Buckets);
    let is_filtered = ui.focus() == Focus::Filter || !ui.filter().is_empty();
    // A replay starts with the focus on the Peers pane, so in a replay the focus alone does not show that the user is
    // browsing.
    let is_in_use = ui.selected_row(ui.pane()).is_some() || is_filtered || ui.explained_topic().is_some();
    has_focus && (is_in_use || !ui.is_replay())
}

/// Divides the body among the panes and the previews, with the Peers pane above the routing table.
///
/// `needs_address` is true if the header has no room for this node's address, so that the Peers pane should show it.
pub(super) fn arrange(body: Rect, usual_height: u16, window: Rect, scene: &Scene, needs_address: bool) -> PaneAreas {
    let width = left_width(Rect { height: usual_height, ..body }, scene);
    let areas = PaneAreas::new(body, width, peers::preferred_rows(scene), buckets::preferred_height(scene, width));
    previews::make_room(areas, scene, window, needs_address)
}

/// Returns the width of the left column, which gives way to the chart if the network then gets one. A caption may be
/// about what the column would lose.
fn left_width(body: Rect, scene: &Scene) -> u16 {
    let usual = PaneAreas::usual_left_width(body);
    let Some(needs) = Needs::new(&scene.for_chart()).filter(|_| !scene.hides.previews) else { return usual };
    let least = if needs.has_piles { LEFT_WIDTH_BESIDE_PILES } else { LEFT_WIDTH_BESIDE_LEAVES };
    let roomy = body.width.saturating_sub(ROOMY_CHART_WIDTH).clamp(MIN_LIST_WIDTH, usual);
    let fits = |left: &u16| needs.fits(Size::new(body.width - left - 4, body.height.saturating_sub(FRAME_HEIGHT)));
    let is_cramped = needs.has_piles && body.width < MIN_WIDTH_FOR_LISTS_BESIDE_PILES;
    (!is_cramped).then_some(roomy).into_iter().chain([least]).find(fits).unwrap_or(usual)
}

/// The panes that a caption is about.
pub(super) struct SpotlightAreas {
    list: Option<(Pane, Rect)>,
    pub(super) queries: Option<Rect>,
}

/// If the caption is about two panes and only one fits, that is the Queries pane while the script has a query in
/// progress, and the other pane otherwise.
pub(super) fn divide_spotlight(area: Rect, scene: &Scene) -> SpotlightAreas {
    let only_queries = SpotlightAreas { list: None, queries: Some(area) };
    let list = match scene.spotlight {
        Some(Spotlight::Peers | Spotlight::PeersAndQueries) => Pane::Peers,
        Some(Spotlight::Buckets | Spotlight::BucketsAndQueries) => Pane::Buckets,
        _ => return only_queries,
    };
    let has_queries = scene.spotlight.is_some_and(|spotlight| spotlight.includes(Pane::Queries));
    if has_queries && area.width >= MIN_SIZE_FOR_ALL_PANES.width {
        let (left, right) = split_left(area, MIN_LIST_WIDTH);
        SpotlightAreas { list: Some((list, left)), queries: Some(right) }
    } else if has_queries && scene.ui.script().is_some_and(Script::has_query) {
        only_queries
    } else {
        SpotlightAreas { list: Some((list, area)), queries: None }
    }
}

/// Draws only the panes that a caption is about.
pub(super) fn draw_spotlight(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let SpotlightAreas { list, queries } = divide_spotlight(area, scene);
    for (pane, area) in list.into_iter().chain(queries.map(|area| (Pane::Queries, area))) {
        draw(canvas, area, scene, pane);
    }
}

/// Draws the Peers pane, the routing table, the Queries pane and the previews. While a script plays, the panes that its
/// caption is not about are dimmed.
pub(super) fn draw_all(canvas: &mut Canvas, areas: &PaneAreas, scene: &Scene) {
    previews::draw(canvas, areas, scene);
    // The first caption of the tour is about the whole screen.
    let spotlight = if scene.ui.is_tour_offered() { Spotlight::All } else { scene.spotlight.unwrap_or(Spotlight::All) };
    for (pane, area) in [(Pane::Peers, areas.peers), (Pane::Buckets, areas.buckets), (Pane::Queries, areas.queries)] {
        draw(canvas, area, scene, pane);
        if !spotlight.includes(pane) {
            canvas.dim(area, scene.theme);
        }
    }
}
