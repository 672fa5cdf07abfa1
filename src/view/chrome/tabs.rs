//! The tabs that switch between panes, and the function keys of the full-screen views.

use crate::{
    ui::{ClickTarget, Page, Pane, Ui, View},
    view::{
        Scene,
        widgets::canvas::{Canvas, to_u16},
    },
};
use ratatui::{layout::Rect, text::Span};
use strum::VariantArray;

/// The width of `F5 Log  F6 Network  F7 Records  F8 Requests`, with a blank on each side.
pub(crate) const PAGE_KEYS_WIDTH: u16 = 45;

fn name(pane: Pane) -> &'static str {
    match pane {
        Pane::Peers => "Peers",
        Pane::Buckets => "Table",
        Pane::Queries => "Queries",
        Pane::Nodes => "Network",
        Pane::Records => "Records",
        Pane::Requests => "Requests",
    }
}

fn short_name(pane: Pane) -> &'static str {
    match pane {
        Pane::Nodes => "Net",
        Pane::Records => "Recs",
        Pane::Requests => "Reqs",
        Pane::Peers | Pane::Buckets | Pane::Queries => name(pane),
    }
}

fn item_count(scene: &Scene, pane: Pane) -> usize {
    let state = scene.state;
    match pane {
        Pane::Peers => state.peers.len(),
        Pane::Buckets => state.buckets.entry_count(),
        Pane::Queries => state.queries.len(),
        Pane::Nodes => scene.demo.nodes.len(),
        Pane::Records => state.records.len(),
        Pane::Requests => {
            let count = state.requests.received_count().saturating_add(state.requests.sent_count());
            usize::try_from(count).unwrap_or(usize::MAX)
        }
    }
}

/// Draws the tabs of a window that shows one pane at a time.
pub(crate) fn draw_tabs(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let Scene { ui, theme, .. } = *scene;
    let has_room_for_counts = area.width >= if ui.pane().is_full_screen() { 56 } else { 40 };

    let mut x = area.x;
    for &pane in Pane::VARIANTS.iter().filter(|pane| !pane.is_full_screen() || ui.pane() == **pane) {
        if x > area.x {
            x = canvas.print(area, x, area.y, &[Span::styled("│", theme.frame)]).right();
        }
        let title = if !has_room_for_counts {
            short_name(pane).to_owned()
        } else if scene.hides.details {
            format!(" {} ", name(pane))
        } else {
            format!(" {} {} ", name(pane), item_count(scene, pane))
        };
        let style = if pane == ui.pane() { theme.selected } else { theme.quiet };
        let tab = canvas.print(area, x, area.y, &[Span::styled(title, style)]);
        canvas.add_click_target(tab, ClickTarget::Pane(pane));
        x = tab.right();
    }
}

/// Draws the function keys of the views that cover the main screen, at the right end of a line.
pub(crate) fn draw_page_keys(canvas: &mut Canvas, area: Rect, scene: &Scene) {
    let theme = scene.theme;
    let mut x = area.right().saturating_sub(PAGE_KEYS_WIDTH);
    for view in View::all() {
        let title = match view {
            View::Log => "Log ".to_owned(),
            View::Pane(pane) if pane.is_full_screen() => format!("{} ", name(pane)),
            View::Pane(_) => continue,
        };
        let key = format!(" F{} ", view.function_key());
        let width = to_u16(key.len() + title.len());
        let spans = if is_open(scene.ui, view) {
            [Span::styled(key, theme.selected), Span::styled(title, theme.selected)]
        } else {
            [Span::styled(key, theme.strong_accent), Span::styled(title, theme.quiet)]
        };
        let entry = canvas.print(area, x, area.y, &spans);
        canvas.add_click_target(entry, ClickTarget::View(view));
        x += width;
    }
}

fn is_open(ui: &Ui, view: View) -> bool {
    match view {
        View::Log => matches!(ui.top_page(), Some(Page::Notices | Page::Notice(_))),
        View::Pane(pane) => ui.top_page().is_none() && ui.pane() == pane,
    }
}
