//! Replaces a lookup with the tree of its key once peers have come or gone, if the pane has no room for both.

use std::time::Duration;

use ratatui::layout::Rect;

use super::{draw_lists, list_heights::ListHeights};
use crate::{
    ui::LookupView,
    view::{
        Scene,
        diagrams::map::CurrentMap,
        widgets::{
            canvas::{Canvas, QueriesFigure, padded, split_top},
            frame::Legend,
        },
    },
};
use kadscope_engine::{
    dht::{GREETING_DELAY, Kind, MAX_SMALL_NETWORK},
    event::RecordKind,
    state::{
        Query,
        log::{Turnover, TurnoverKind},
        records::{holders::Subject, runs_upkeep},
    },
};

/// How long a result keeps its lookup in any case, so that the user can read it.
const FRESH_FOR: Duration = Duration::from_secs(10);
/// The rows that the queries and the incoming requests share.
const LIST_ROWS: u16 = 5;
const FEW_LIST_ROWS: u16 = 2;
const MIN_HEIGHT_FOR_ALL_LIST_ROWS: u16 = 18;

/// Draws the lists and the tree, and returns the legend. Draws nothing, and returns `None`, if the lookup stays.
pub(super) fn replace_lookup(canvas: &mut Canvas, area: Rect, scene: &Scene, query: &Query) -> Option<Legend> {
    if !may_replace(scene) || !is_outdated(scene, query) {
        return None;
    }
    let list_rows = if area.height >= MIN_HEIGHT_FOR_ALL_LIST_ROWS { LIST_ROWS } else { FEW_LIST_ROWS };
    let heights = ListHeights::with_total(scene, area, query, list_rows);
    let map = CurrentMap::fit(scene, query, padded(split_top(area, heights.total()).1))?;

    canvas.drawn.queries_figure = QueriesFigure::Tree;
    let rest = draw_lists(canvas, area, scene, Some(query), &heights);
    Some(map.draw(canvas, padded(rest), scene))
}

/// Returns whether this is a node in a small real network, and neither the user nor a script has chosen the picture.
fn may_replace(scene: &Scene) -> bool {
    let Scene { state, ui, .. } = *scene;
    let is_chosen = ui.selected_query().is_some() || ui.lookup_view() == LookupView::Timeline;
    let is_scripted = ui.active_script().is_some() || scene.hides.previews;
    runs_upkeep(&state.session) && state.buckets.entry_count() < MAX_SMALL_NETWORK && !is_chosen && !is_scripted
}

/// Returns whether a peer has come or gone since a query stored or found a record that is still the same.
fn is_outdated(scene: &Scene, query: &Query) -> bool {
    let Some(end) = query.finished.filter(|end| scene.now.since(*end) >= FRESH_FOR) else { return false };
    let is_about_record = matches!(query.kind, Kind::Put | Kind::Get | Kind::Providers) || query.kind.is_provide();
    let is_news = |entry: &Turnover| match entry.kind {
        // Until then, the peer may be a script that is only visiting.
        TurnoverKind::Joined => scene.now.since(entry.at) > GREETING_DELAY,
        kind => !kind.is_handover(),
    };
    if !is_about_record || !query.is_successful() || !scene.state.log.turnover_since(end).any(is_news) {
        return false;
    }
    let holders = scene.holders(Subject::new(RecordKind::for_query(query.kind), &query.key));
    !scene.changes_since(query, &holders).is_value_replaced
}
