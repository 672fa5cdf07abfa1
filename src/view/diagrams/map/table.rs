//! The map around a node, whose boxes are the buckets of its routing table.

use std::{cmp::Ordering, collections::BTreeMap};

use ratatui::{layout::Rect, style::Style, text::Span};

use super::{
    BoxLabels, Dot, Map, MapBox,
    crowd::{Crowd, dot, fault_legend},
    lay_out,
};
use crate::{
    ui::{ClickTarget, Pane, Row},
    view::{
        Scene,
        widgets::{
            canvas::{Canvas, padded, split_top},
            frame::Legend,
            names,
            peer_status::StatusLabel,
        },
    },
};
use kadscope_engine::{
    dht::{PeerId, Position},
    format::pluralize,
    state::{Buckets, PeerStatus, demo::LifecycleState, peers::MAX_FILTERED_PEERS},
};

/// The peers of a table up to this size are labeled with their names.
const MAX_NAMED_ENTRIES: usize = 12;
/// From this height on, a line above the map says how to read it.
const MIN_HEIGHT_FOR_EXPLANATION: u16 = 11;

/// Draws the map of this node's routing table, and returns its legend. A click on a peer selects it in `pane`.
pub(crate) fn draw_own_table(canvas: &mut Canvas, area: Rect, scene: &Scene, pane: Pane) -> Legend {
    let Scene { state, demo, ui, theme, .. } = *scene;
    let (explanation, area) = split_top(area, u16::from(area.height >= MIN_HEIGHT_FOR_EXPLANATION));
    let wordings = [
        "Each box is one of your buckets, half the size of the one before. Positions inside a box are arbitrary.",
        "One box per bucket. Positions inside a box are arbitrary.",
        "One box per bucket; positions are arbitrary.",
    ];
    super::draw_explanation(canvas, padded(explanation), scene, &wordings);

    let mut highlights: BTreeMap<Position, Dot> = BTreeMap::new();
    for entry in state.buckets.iter().flat_map(|bucket| &bucket.entries) {
        let position = state.peers.position(&entry.peer);
        let has_stopped = demo.count(LifecycleState::Stopped) > 0 && scene.is_stopped(&entry.peer);
        let glyph = match StatusLabel::for_peer(scene, &entry.peer) {
            _ if has_stopped => Span::styled("×", theme.bad),
            _ if demo.are_partitioned(&entry.peer, &state.session.peer) => Span::styled("◌", theme.active),
            // Gray would be lost among the dots of the other nodes.
            label if label.style == theme.quiet => Span::raw(label.glyph),
            label => label.to_glyph(),
        };
        let label = (state.buckets.entry_count() <= MAX_NAMED_ENTRIES).then(|| names::short(scene, &entry.peer));
        highlights.insert(position, Dot { label, ..dot(entry.peer, position, glyph, pane) });
    }
    highlights.insert(state.position, super::own_dot(scene));

    let crowd = if demo.exists() {
        Crowd::Demo { demo, center: state.position }
    } else if state.peers.len() <= MAX_FILTERED_PEERS {
        Crowd::known(scene, &state.position)
    } else {
        Crowd::None
    };
    let selected = if ui.focus().is_at_prompt() { None } else { ui.selected_row(pane) };
    let map = Map { scene, center: state.position, crowd, highlights, selected };

    let mut has_shading = false;
    for map_box in lay_out(area, state.buckets.depth(), 0) {
        let mut labels = bucket_labels(&map, &map_box, &state.buckets, "in table");
        if pane == Pane::Buckets {
            let first = (*map_box.cpls.start()).min(state.buckets.depth() - 1);
            canvas.add_click_target(map_box.area, ClickTarget::Row(pane, Row::Bucket(first), None));
            if ui.selected_bucket(state).is_some_and(|cpl| map_box.cpls.contains(&cpl)) {
                labels.title[0].style = theme.selected;
                labels.border = theme.strong;
            }
        }
        has_shading |= map.draw_box(canvas, &map_box, labels);
    }

    let mut legend = Legend::default().with("○", Style::new(), "in your table");
    if state.peers.iter().any(|peer| peer.is_in_table && peer.status == PeerStatus::Connected) {
        legend.push("●", theme.good, "connected");
    }
    legend = legend.merged(fault_legend(scene));
    if demo.exists() {
        legend.push_either("·", theme.quiet, ["not in your table", "others"]);
    } else if state.peers.len() > state.buckets.entry_count() {
        legend.push("·", theme.quiet, "other peer");
    }
    if has_shading {
        legend.push("░", theme.frame, "many nodes");
    }
    legend
}

/// Draws the map of the routing table that another peer returned.
///
/// The returned legend omits the glyphs of the table's entries, which the caller explains.
pub(crate) fn draw_remote_table(
    canvas: &mut Canvas,
    area: Rect,
    scene: &Scene,
    owner: &PeerId,
    buckets: &Buckets,
) -> Legend {
    let Scene { state, demo, theme, .. } = *scene;
    let center = Position::from_peer(owner);

    let mut highlights: BTreeMap<Position, Dot> = BTreeMap::new();
    for entry in buckets.iter().flat_map(|bucket| &bucket.entries) {
        if entry.peer == state.session.peer {
            highlights.insert(state.position, super::own_dot(scene));
            continue;
        }
        let glyph = StatusLabel::for_remote_entry(scene, &entry.peer).to_glyph();
        let position = state.peers.position(&entry.peer);
        highlights.insert(position, dot(entry.peer, position, glyph, Pane::Peers));
    }
    let owner_dot = dot(*owner, center, Span::styled("◆", theme.mark), Pane::Peers);
    highlights.insert(center, Dot { label: Some(names::short(scene, owner)), ..owner_dot });

    let crowd = if demo.exists() { Crowd::Demo { demo, center } } else { Crowd::None };
    let map = Map { scene, center, crowd, highlights, selected: None };
    for map_box in lay_out(area, buckets.depth(), 0) {
        map.draw_box(canvas, &map_box, bucket_labels(&map, &map_box, buckets, "returned"));
    }

    let legend = Legend::default().with("◆", theme.mark, "that peer");
    if demo.exists() { legend.with("·", theme.quiet, "not returned").merged(fault_legend(scene)) } else { legend }
}

/// Returns the number and the prefix of a box's bucket, and how many of its nodes are in the table.
fn bucket_labels(map: &Map, map_box: &MapBox, buckets: &Buckets, verb: &str) -> BoxLabels {
    let scene = map.scene;
    let theme = scene.theme;
    let first = *map_box.cpls.start();
    let last = (*map_box.cpls.end()).min(buckets.depth() - 1);
    let number = match first.cmp(&last) {
        Ordering::Less => format!("#{first}–{last}"),
        Ordering::Equal => format!("#{first}"),
        Ordering::Greater => format!("#{first} and up"),
    };
    let mut title = vec![Span::styled(number, theme.accent), Span::raw(" ")];
    title.extend(map_box.prefix(scene, &map.center));

    let in_box = buckets.iter().filter(|bucket| map_box.cpls.contains(&bucket.cpl));
    let entries = in_box.flat_map(|bucket| &bucket.entries);
    let counts = if scene.hides_peer_counts() {
        Vec::new()
    } else if scene.demo.exists() {
        let has_stopped_nodes = scene.demo.count(LifecycleState::Stopped) > 0;
        let known = entries.filter(|entry| !has_stopped_nodes || !scene.is_stopped(&entry.peer)).count();
        // The owner of the table is in the innermost box, but not in its own table.
        let running = map.crowd.running(&map_box.cpls).saturating_sub(map_box.is_innermost().into());
        if known == 0 && running == 0 {
            vec![if map_box.is_innermost() { "no other nodes" } else { "no nodes" }.to_owned(), "0".to_owned()]
        } else {
            vec![format!("{known} of {running} {verb}"), format!("{known} of {running}"), known.to_string()]
        }
    } else {
        vec![pluralize(entries.count(), "peer")]
    };
    BoxLabels { title, counts, border: if map_box.is_innermost() { theme.accent } else { theme.frame } }
}
