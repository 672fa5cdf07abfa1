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

use ratatui::layout::Rect;

use super::{
    Scene,
    widgets::{canvas::Canvas, layout::PaneAreas},
};
use crate::ui::{Pane, Spotlight};

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) {
    match pane {
        Pane::Peers => peers::draw(canvas, area, scene),
        Pane::Buckets => buckets::draw(canvas, area, scene),
        Pane::Queries => {
            queries::draw(canvas, area, scene, details::for_selection(scene, area.width.saturating_sub(4)));
        }
        Pane::Nodes => nodes::draw(canvas, area, scene),
        Pane::Records => records::draw(canvas, area, scene),
        Pane::Requests => requests::draw(canvas, area, scene),
    }
}

/// Draws the peers, the routing table and the queries in two columns. A script dims those that it is not about.
pub(super) fn draw_all(canvas: &mut Canvas, body: Rect, scene: &Scene) -> PaneAreas {
    let table_height = buckets::preferred_height(scene, PaneAreas::left_width(body));
    let areas = PaneAreas::new(body, peers::preferred_rows(scene), table_height);
    let areas = previews::make_room(areas, scene, canvas.frame.area());
    previews::draw(canvas, &areas, scene);
    let spotlight = scene.spotlight.unwrap_or(Spotlight::All);
    for (pane, area) in [(Pane::Peers, areas.peers), (Pane::Buckets, areas.buckets), (Pane::Queries, areas.queries)] {
        draw(canvas, area, scene, pane);
        if !spotlight.includes(pane) {
            canvas.dim(area, scene.theme);
        }
    }
    areas
}
