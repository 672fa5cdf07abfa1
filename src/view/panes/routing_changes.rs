//! The latest changes to the routing table, below the buckets and on their own page.

use std::collections::HashSet;

use crate::{
    ui::lists::peers::is_pending,
    view::{
        Scene,
        widgets::{canvas::Canvas, line, names, text},
    },
};
use kadscope_engine::{
    dht::{Change, RoutingChange, Timestamp},
    format::describe_routing_change,
    state::peers::changes::is_refusal,
};
use ratatui::{layout::Rect, text::Line};

/// If more peers than this are turned away in a row, they are only counted.
const MAX_LISTED_REFUSALS: usize = 3;

type Entry = (Timestamp, RoutingChange);

/// Draws the latest changes below a title.
pub(crate) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let title = Line::styled(" Routing table changes", scene.theme.strong);
    let changes: Vec<&Entry> = scene.state.routing_changes.newest_first(scene.now, None).collect();
    let width = usize::from(area.width).saturating_sub(1);
    let body = folded_rows(scene, &changes).flat_map(|(at, text)| row_lines(scene, at, &text, width));
    canvas.write_lines(area, std::iter::once(title).chain(body).take(area.height.into()).collect());
}

/// Returns the time and the text of each row, with one row for each long run of peers that met a full bucket.
pub(crate) fn folded_rows<'a>(
    scene: &'a Scene,
    changes: &'a [&'a Entry],
) -> impl Iterator<Item = (Timestamp, String)> + 'a {
    let is_foldable = |(_, change): &Entry| is_refusal(change) && !is_pending(&change.peer, change.cpl, scene.state);
    changes.chunk_by(move |a, b| is_foldable(a) && is_foldable(b)).flat_map(|run| {
        let turned_away = run.iter().filter(|(_, change)| change.change == Change::Full);
        let count = turned_away.map(|(_, change)| change.peer).collect::<HashSet<_>>().len();
        if count > MAX_LISTED_REFUSALS {
            vec![(run[0].0, format!("· turned away {count} peers: no room in their buckets"))]
        } else {
            run.iter().map(|(at, change)| (*at, format_change(scene, *at, change))).collect()
        }
    })
}

pub(crate) fn format_change(scene: &Scene, at: Timestamp, change: &RoutingChange) -> String {
    let other = change.other().map(|peer| names::short(scene, &peer));
    let is_departure = scene.state.routing_changes.is_departure(at, change);
    describe_routing_change(change, &names::short(scene, &change.peer), other.as_deref(), is_departure)
}

/// Wraps the text of a row beside its time.
pub(crate) fn row_lines(scene: &Scene, at: Timestamp, description: &str, width: usize) -> Vec<Line<'static>> {
    let has_clock = scene.recent_clock(at).is_some();
    let time_width = if has_clock { " 00:00:00".len() } else { " 59 min ago".len() };
    let time = format!("{:>time_width$}  ", scene.format_time(at));
    let lines = text::wrap(description, width.saturating_sub(time.len())).into_iter().map(Line::from).collect();
    line::hanging_indent(&time, time.len(), scene.theme.quiet, lines)
}
