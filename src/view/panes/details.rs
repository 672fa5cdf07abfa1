//! Explanations of a selected peer or bucket, which appear below the list of queries.

pub(super) mod bucket;
pub(crate) mod membership;
pub(crate) mod peer;
mod queue;

use crate::{
    ui::{Pane, Row, lists::filter::Filter},
    view::{
        Scene,
        widgets::{detail::Detail, frame},
    },
};

/// Explains the selected row of the Peers pane or the routing table, if one of them has the focus.
pub(super) fn for_selection(scene: &Scene, width: u16) -> Option<Detail> {
    let scene = &scene.with_ids();
    let Scene { state, demo, ui, .. } = *scene;
    let pane = ui.pane();
    // An explanation could give away the answer to a quiz.
    if !matches!(pane, Pane::Peers | Pane::Buckets) || !frame::has_focus(scene, pane) || scene.hides.details {
        return None;
    }

    match ui.selected_row(pane)? {
        Row::Peer(id) => {
            let peer = state.peers.get(&id).filter(|peer| Filter::new(ui.filter(), state, demo).matches_peer(peer))?;
            Some(peer::detail(scene, peer, width))
        }
        Row::Bucket(_) => {
            let (_, cpl) = ui.bucket_rows(ui.anchor_for(pane), state, demo).current?;
            Some(bucket::detail(scene, cpl, width))
        }
        _ => None,
    }
}
