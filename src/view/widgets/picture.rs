//! Decides when the picture that a caption describes gets the whole body of the screen.

use ratatui::layout::{Rect, Size};

use super::layout::MIN_SIZE_FOR_ALL_PANES;
use crate::{script::Spotlight, ui::Pane, view::Scene};

/// The smallest window in which a picture has enough room beside the other panes.
const MIN_SIZE_FOR_SHARING: Size = Size::new(110, 30);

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
