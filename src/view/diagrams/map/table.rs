//! The map around a node, whose branches are the buckets of its routing table.

use ratatui::layout::Rect;

use super::{
    arrange_and_draw,
    builder::{Source, TreeBuilder},
    draw_answer_and_tree, draw_tree,
    mark::Mark,
    tree::{Center, Tree},
};
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, split_top},
            frame::Legend,
            names,
            page_writer::Answer,
        },
    },
};
use kadscope_engine::{
    dht::{PeerId, Position},
    format::pluralize,
    state::{Buckets, PeerStatus},
};

/// From this height on, a blank line sets the empty tree apart from the text above it.
const MIN_HEIGHT_FOR_MARGIN: u16 = 9;

/// Draws the map of this node's routing table, and returns its legend. A click on a peer selects it in `pane`.
pub(crate) fn draw_own_table(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) -> Legend {
    draw_tree(canvas, area, scene, &own_table_tree(scene, pane))
}

pub(super) fn own_table_tree(scene: &Scene, pane: Pane) -> Tree {
    let Scene { state, ui, .. } = *scene;
    let source = if scene.knows_all_nodes() { Source::Demo } else { Source::KnownPeers };
    let mut tree = own_tree(scene, source, pane);
    if pane == Pane::Buckets {
        tree.selected_level = ui.selected_bucket(state);
        for (cpl, level) in (0..state.buckets.depth()).zip(&mut tree.levels) {
            level.on_branch_click = Some(ClickTarget::Row(pane, Row::Bucket(cpl), None));
        }
    }
    tree
}

/// Draws the map of a node that has no peers yet, with its first few buckets, all empty. Returns the legend.
pub(crate) fn draw_empty_table(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let mut tree = own_tree(scene, Source::None, Pane::Peers);
    tree.level_mut(scene.state.bucket_count() - 1);
    "peers will appear here".clone_into(&mut tree.scope);
    let (_, area) = split_top(area, (area.height >= MIN_HEIGHT_FOR_MARGIN).into());
    arrange_and_draw(canvas, area, scene, &tree, area.height)
}

/// Draws the map of all nodes that are known to exist, and marks those in this node's routing table. A sentence above
/// the map says how many of them the table has.
pub(super) fn draw_in_network(canvas: &mut Canvas, area: Rect, scene: &Scene) -> Legend {
    let source = Source::widest(scene);
    let tree = own_tree(scene, source, source.pane());
    draw_answer_and_tree(canvas, area, scene, &super::lead_with_crawl(scene, answer(scene, &tree), None), &tree)
}

/// Draws the map of the routing table that another peer returned, and returns its legend.
pub(crate) fn draw_remote_table(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    owner: &PeerId,
    buckets: &Buckets,
) -> Legend {
    let source = if scene.knows_all_nodes() { Source::Demo } else { Source::None };
    let center = Center::Peer(names::id(scene, owner));
    let builder = TreeBuilder::new(scene, source, center, Position::from_peer(owner), Pane::Peers);
    draw_tree(canvas, area, scene, &add_entries(scene, builder, buckets, Mark::InRemoteTable))
}

pub(super) fn own_tree(scene: &Scene, source: Source, pane: Pane) -> Tree {
    let builder = TreeBuilder::new(scene, source, Center::ThisNode, scene.state.position, pane);
    add_entries(scene, builder, &scene.state.buckets, Mark::InTable)
}

/// Marks the entries of a table. Those that are neither connected nor faulty get the `idle` mark.
fn add_entries(scene: &Scene, mut builder: TreeBuilder, buckets: &Buckets, idle: Mark) -> Tree {
    let state = scene.state;
    for entry in buckets.iter().flat_map(|bucket| &bucket.entries) {
        let peer = state.peers.get(&entry.peer);
        // This node knows only its own connections, and not those of another table's owner.
        let is_connected = idle == Mark::InTable && peer.is_some_and(|peer| peer.status == PeerStatus::Connected);
        let fault = builder.fault(&entry.peer).or_else(|| peer.and_then(Mark::for_peer_fault));
        builder.mark(entry.peer, fault.unwrap_or(if is_connected { Mark::Connected } else { idle }));
    }
    builder.finish(&[])
}

pub(super) fn answer(scene: &Scene, tree: &Tree) -> Answer {
    if tree.hides_counts {
        return Answer::new("Each branch is one bucket of your routing table.", "");
    }
    let others = if scene.knows_all_nodes() { pluralize(tree.node_count(), "other node") } else { tree.scope.clone() };
    let state = scene.state;
    let entries = state.buckets.iter().flat_map(|bucket| &bucket.entries);
    let is_counted =
        |id: &PeerId| tree.gone_count == 0 || !state.peers.get(id).is_some_and(Mark::has_left_or_is_unreachable);
    let headline = match entries.filter(|entry| is_counted(&entry.peer)).count() {
        0 if state.buckets.entry_count() == 0 => "Your routing table is empty.".to_owned(),
        0 => "Your routing table has only peers that are gone.".to_owned(),
        count if count + tree.gone_count < tree.node_count() => {
            format!("Your routing table has {count} of the {others}.")
        }
        1 | 2 => format!("Your routing table has the {others}."),
        _ => format!("Your routing table has all {others}."),
    };
    Answer::new(headline, format!("Each bucket has {}.", pluralize(state.session.k, "slot")))
}
