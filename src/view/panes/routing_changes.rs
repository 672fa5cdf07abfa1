//! The latest changes to the routing table, below the buckets.

use crate::view::{
    Scene,
    widgets::{canvas::Canvas, line, names, text},
};
use kadscope_engine::{
    dht::{RoutingChange, Timestamp},
    format::describe_routing_change,
};
use ratatui::{layout::Rect, text::Line};

/// Draws the latest changes below a title.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let title = Line::styled(" Routing table changes", scene.theme.strong);
    let width = usize::from(area.width).saturating_sub(10);
    let change_lines = |(at, change): &(Timestamp, RoutingChange)| {
        let lines = describe_change(scene, *at, change, width);
        line::hanging_indent(&format!(" {:>6}  ", text::format_session_time(*at)), 9, scene.theme.quiet, lines)
    };

    let height = usize::from(area.height);
    let body = scene.state.routing_changes.newest_first(scene.now, None).take(height).flat_map(change_lines);
    let lines: Vec<Line> = std::iter::once(title).chain(body).take(height).collect();
    canvas.write_lines(area, lines);
}

pub(crate) fn format_change(scene: &Scene, at: Timestamp, change: &RoutingChange) -> String {
    let other = change.other().map(|peer| names::short(scene, &peer));
    let is_departure = scene.state.routing_changes.is_departure(at, change);
    describe_routing_change(change, &names::short(scene, &change.peer), other.as_deref(), is_departure)
}

pub(crate) fn describe_change(
    scene: &Scene,
    at: Timestamp,
    change: &RoutingChange,
    width: usize,
) -> Vec<Line<'static>> {
    text::wrap(&format_change(scene, at, change), width).into_iter().map(Line::from).collect()
}
