//! The changes of the routing table and their causes: a page, and the latest ones below the buckets.

use std::time::Duration;

use ratatui::{layout::Rect, text::Line};

use super::{Scene, canvas::Canvas, line, names, text, writer::PageWriter};
use kadscope_engine::{
    dht::{ChangeCause, RoutingChange, Timestamp, table_change},
    state::changes::NO_CHANGES,
};

/// Changes listed on the page.
const MAX_LISTED: usize = 500;

pub(super) fn write(to: &mut PageWriter, scene: &Scene, within: Option<Duration>) {
    let Scene { state, now, .. } = *scene;
    let mut listed = state.changes.newest_first(now, within).take(MAX_LISTED).peekable();
    if let Some(why) = state.why_servers_are_left_out() {
        to.text(&why);
        to.blank();
    } else if listed.peek().is_none() {
        let why = state.why_program_has_no_peers().filter(|_| state.buckets.entries() == 0);
        return to.text(why.as_deref().unwrap_or(NO_CHANGES));
    }
    for (at, change) in listed {
        let lines = said(scene, change, to.width.saturating_sub(9));
        to.lines.extend(line::hanging(&format!("{:>7}  ", text::clock(*at)), 9, scene.theme.quiet, lines));
    }
    let is_inferred = |what: &RoutingChange| matches!(what.cause, Some(ChangeCause::Answered(_)));
    if state.changes.newest_first(now, within).take(MAX_LISTED).any(|(_, what)| is_inferred(what)) {
        to.blank();
        to.text("~ marks an inferred change: kad reports nothing when it drops a pending peer.");
    }
    match state.changes.dropped {
        0 => {}
        1 => to.text("1 older change is not kept"),
        n => to.text(&format!("{n} older changes are not kept")),
    }
}

/// Draws the latest changes below a title.
pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let title = Line::styled(" Routing table changes", scene.theme.strong);
    let width = usize::from(area.width).saturating_sub(10);
    let lines = |(at, change): &(Timestamp, RoutingChange)| {
        line::hanging(&format!(" {:>6}  ", text::clock(*at)), 9, scene.theme.quiet, said(scene, change, width))
    };
    let most = usize::from(area.height);
    let all = scene.state.changes.newest_first(scene.now, None).take(most).flat_map(lines);
    let lines: Vec<Line> = std::iter::once(title).chain(all).take(most).collect();
    canvas.write(area, lines);
}

fn said(scene: &Scene, what: &RoutingChange, room: usize) -> Vec<Line<'static>> {
    let other = what.other().map(|peer| names::short(scene, &peer));
    let words = table_change(what, &names::short(scene, &what.peer), other.as_deref());
    text::wrap(&words, room).into_iter().map(Line::from).collect()
}
