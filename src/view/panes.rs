//! How each pane is drawn, its tab, and its function key.

use ratatui::{
    layout::Rect,
    text::{Line, Span},
};

use super::{Scene, buckets, canvas::Canvas, nodes, peers, queries, records, requests};
use crate::ui::{ClickTarget, Focus, Page, Pane, Ui, VIEWS};

pub(super) fn draw(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) {
    match pane {
        Pane::Peers => peers::draw(canvas, area, scene),
        Pane::Buckets => buckets::draw(canvas, area, scene),
        Pane::Queries => queries::draw(canvas, area, scene),
        Pane::Nodes => nodes::draw(canvas, area, scene),
        Pane::Records => records::draw(canvas, area, scene),
        Pane::Requests => requests::draw(canvas, area, scene),
    }
}

/// Returns the title of a pane's tab and function key, the same for little room, and the number that the tab shows.
pub(super) fn tab(Scene { state, demo, .. }: &Scene, pane: Pane) -> (&'static str, &'static str, usize) {
    match pane {
        Pane::Peers => ("Peers", "Peers", state.peers.len()),
        Pane::Buckets => ("Table", "Table", state.buckets.entries()),
        Pane::Queries => ("Queries", "Queries", state.queries.len()),
        Pane::Nodes => ("Network", "Net", demo.nodes.len()),
        Pane::Records => ("Records", "Recs", state.records.len()),
        Pane::Requests => ("Requests", "Reqs", usize::try_from(state.requests.served()).unwrap_or(usize::MAX)),
    }
}

/// Draws only the title of a pane, with the number of its rows.
pub(super) fn draw_title(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) {
    let (title, _, count) = tab(scene, pane);
    let count = if scene.ui.asks_for_number() { String::new() } else { count.to_string() };
    canvas.render_widget(Line::styled(format!(" {title} {count}"), scene.theme.quiet), area);
    canvas.mark(area, ClickTarget::Pane(pane));
}

/// Draws the bar with the function keys of the panes and pages. Each entry can be clicked.
pub(super) fn draw_keys(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    if area.is_empty() {
        return;
    }
    let mut x = area.x + 1;
    for (pane, view) in VIEWS.into_iter().zip(1..) {
        let title = pane.map_or("Log", |pane| tab(scene, pane).0);
        let key = format!("F{} ", view + 1);
        let width = u16::try_from(key.len() + title.len()).unwrap_or(0);
        let entry = Rect { x, width, ..area }.intersection(area);
        let line = if is_open(scene.ui, pane) {
            Line::styled(key + title, scene.theme.badge)
        } else {
            Line::from(vec![Span::styled(key, scene.theme.strong), Span::raw(title)])
        };
        canvas.mark(entry, ClickTarget::View(view));
        canvas.render_widget(line, entry);
        x += width + 2; // and the gap
    }
}

/// Returns whether a pane, or the notices if it is none, has the focus or covers the others.
fn is_open(ui: &Ui, pane: Option<Pane>) -> bool {
    match (ui.page(), pane) {
        (Some(open), None) => matches!(open, Page::Notices | Page::Notice(_)),
        (None, Some(pane)) => ui.pane == pane && (pane.is_alone() || ui.zoomed || ui.focus != Focus::Prompt),
        (Some(_), Some(_)) | (None, None) => false,
    }
}
