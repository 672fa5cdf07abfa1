//! Shows routing table changes and their causes, on a page of their own and below the buckets.

use std::time::Duration;

use ratatui::{layout::Rect, text::Line};

use super::{Scene, canvas::Canvas, line, names, text, writer::PageWriter};
use kadscope_engine::{
    dht::{ChangeCause, RoutingChange, Timestamp, table_change},
    state::changes::NO_CHANGES,
};

const MAX_LISTED_CHANGES: usize = 500;

pub(super) fn write(page: &mut PageWriter, scene: &Scene, within: Option<Duration>) {
    let Scene { state, now, .. } = *scene;
    let mut changes = state.changes.newest_first(now, within).take(MAX_LISTED_CHANGES).peekable();
    if let Some(reason) = state.why_servers_are_left_out() {
        page.text(&reason);
        page.blank();
    } else if changes.peek().is_none() {
        let reason = if state.buckets.entries() == 0 { state.why_program_has_no_peers() } else { None };
        page.text(reason.as_deref().unwrap_or(NO_CHANGES));
        return;
    }

    for (at, change) in changes {
        let lines = describe_change(scene, change, page.width.saturating_sub(9));
        page.lines.extend(line::hanging(&format!("{:>7}  ", text::clock(*at)), 9, scene.theme.quiet, lines));
    }

    let is_inferred = |change: &RoutingChange| matches!(change.cause, Some(ChangeCause::Answered(_)));
    let has_inferred =
        state.changes.newest_first(now, within).take(MAX_LISTED_CHANGES).any(|(_, change)| is_inferred(change));
    if has_inferred {
        page.blank();
        page.text("~ marks an inferred change: kad reports nothing when it drops a pending peer.");
    }
    match state.changes.dropped {
        0 => {}
        1 => page.text("1 older change is not kept"),
        count => page.text(&format!("{count} older changes are not kept")),
    }
}

/// Draws the latest changes below a title.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let title = Line::styled(" Routing table changes", scene.theme.strong);
    let width = usize::from(area.width).saturating_sub(10);
    let change_lines = |(at, change): &(Timestamp, RoutingChange)| {
        let lines = describe_change(scene, change, width);
        line::hanging(&format!(" {:>6}  ", text::clock(*at)), 9, scene.theme.quiet, lines)
    };

    let height = usize::from(area.height);
    let body = scene.state.changes.newest_first(scene.now, None).take(height).flat_map(change_lines);
    let lines: Vec<Line> = std::iter::once(title).chain(body).take(height).collect();
    canvas.write(area, lines);
}

fn describe_change(scene: &Scene, change: &RoutingChange, width: usize) -> Vec<Line<'static>> {
    let other = change.other().map(|peer| names::short(scene, &peer));
    let description = table_change(change, &names::short(scene, &change.peer), other.as_deref());
    text::wrap(&description, width).into_iter().map(Line::from).collect()
}
