//! Decides when the picture that a caption describes gets the whole body of the screen.

use ratatui::layout::{Rect, Size};

use super::layout::{MIN_SIZE_FOR_ALL_PANES, WindowClass};
use crate::{
    script::Spotlight,
    ui::Pane,
    view::{Scene, chrome::card, panes::queries::chart::Chart},
};

/// The smallest window in which a picture has enough room beside the other panes.
const MIN_SIZE_FOR_SHARING: Size = Size::new(110, 30);

/// What surrounds a chart besides the caption: the header, the frame, the result and the prompt.
const CHART_MARGINS: Size = Size::new(4, 5);
/// With `--present`, only the legend and the result do.
const PRESENTED_CHART_MARGINS: Size = Size::new(2, 2);

/// Returns the scene with the chart, if its caption asks for one and the window has room below the longest that does.
pub(crate) fn with_chart<'a>(scene: &Scene<'a>, window: Rect) -> Scene<'a> {
    if !scene.ui.asks_for_chart() || WindowClass::new(window) != WindowClass::Large {
        return *scene;
    }
    let margins = if scene.ui.is_presenting() { PRESENTED_CHART_MARGINS } else { CHART_MARGINS };
    let height = window.height.saturating_sub(margins.height + card::height_above_chart(scene, window));
    Chart::below_caption(scene, Size::new(window.width - margins.width, height)).unwrap_or(*scene)
}

/// Returns the pane that a script's caption is about, if that pane should replace the others because the window is too
/// small to share.
pub(crate) fn enlarged_pane(scene: &Scene, window: Rect) -> Option<Pane> {
    let ui = scene.ui;
    let script = ui.shown_script()?;
    if scene.chart_size.is_some() {
        return Some(Pane::Queries);
    }
    let has_room = window.width >= MIN_SIZE_FOR_SHARING.width && window.height >= MIN_SIZE_FOR_SHARING.height;
    if has_room || !(ui.focus().is_at_prompt() || ui.is_guessing()) {
        return None;
    }
    if ui.is_guessing() {
        return Some(Pane::Queries);
    }
    match scene.spotlight? {
        // The tour's first slide keeps all panes visible, to introduce the screen that the user will work with.
        Spotlight::Map if script.is_offered_tour() && window.height >= MIN_SIZE_FOR_ALL_PANES.height => None,
        Spotlight::BucketsAndQueries | Spotlight::PeersAndQueries | Spotlight::All => None,
        Spotlight::Peers => Some(Pane::Peers),
        Spotlight::Buckets => Some(Pane::Buckets),
        _ => Some(Pane::Queries),
    }
}
